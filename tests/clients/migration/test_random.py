"""Random trees are mirrored under random writes and lost connections. kazoo then compares them.

MIRROR_SEEDS is the number of seeds for each pair of servers, and SEED_OFFSET moves them.
"""

import os
import random
import signal

from kazoo.client import KazooClient
from kazoo.security import OPEN_ACL_UNSAFE, READ_ACL_UNSAFE, make_acl

from harness.server import Apache, Topod
from topoctl.test_mirror import Mirror
from topoctl.tool import DEADLINE

from .tools import MigrationCase

FIRST_SEED = 1 + int(os.environ.get('SEED_OFFSET', 0))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get('MIRROR_SEEDS', 3)))
# Some of these names sort between another one and its children.
NAMES = ('a', 'a-', 'a.b', 'a b', 'b', 'ü', 'zookeeper', 'keeper', '0000000001')
ACLS = (OPEN_ACL_UNSAFE, *([*OPEN_ACL_UNSAFE, make_acl('digest', f'{user}:aGFzaA==', read=True)]
                           for user in ('one', 'two')))


class RandomWriter:

    def __init__(self, client, root, dice):
        self.client, self.dice = client, dice
        self.paths = [client.create(root)]
        self.ephemerals = []
        self.read_only = []
        self.deleted = set()

    def value(self):
        return self.dice.choice((None, b'', self.dice.randbytes(8), self.dice.randbytes(3000)))

    def create(self, path, **options):
        return self.client.create(path, self.value(), self.dice.choice(ACLS), **options)

    def delete(self, path):
        self.client.delete(path, recursive=True)
        gone = {one for one in self.paths + self.ephemerals if f'{one}/'.startswith(f'{path}/')}
        self.deleted |= gone
        self.paths = [one for one in self.paths if one not in gone]
        self.ephemerals = [one for one in self.ephemerals if one not in gone]

    def add_read_only_tree(self):
        """No other write touches these znodes."""
        self.read_only.append(self.create(f'{self.paths[0]}/sealed'))
        for _ in range(20):
            parent = self.dice.choice(self.read_only)
            self.read_only.append(self.create(f'{parent}/n', sequence=True))
            self.client.delete(self.create(f'{self.dice.choice(self.read_only)}/gone'))
        for path in self.read_only:
            self.client.set_acls(path, READ_ACL_UNSAFE)

    def write(self):
        path = self.dice.choice(self.paths[-5:] if self.dice.random() < 0.3 else self.paths)
        child = f'{path}/{self.dice.choice(NAMES)}'
        kind = self.dice.randrange(20)
        if kind < 8:
            if child in self.paths + self.ephemerals:
                self.delete(child)
            (self.paths if kind else self.ephemerals).append(self.create(child, ephemeral=not kind))
        elif kind < 10:
            self.paths.append(self.create(f'{path}/job-', sequence=True))
        elif kind < 11:
            self.client.delete(self.create(f'{path}/lock-', sequence=True, ephemeral=True))
        elif kind < 12:
            with self.client.transaction() as transaction:
                transaction.create(f'{path}/brief')
                transaction.set_data(path, b'in a transaction')
                transaction.delete(f'{path}/brief')
        elif kind < 15:
            self.client.set(path, self.value())
        elif kind < 18:
            self.client.set_acls(path, self.dice.choice(ACLS))
        elif path != self.paths[0]:
            self.delete(path)
            if kind == 19:
                self.paths.append(self.create(path))


def contents(client, path, keeps_null):
    data, stat = client.get(path)
    if stat.ephemeralOwner:
        return {}
    found = {path: (data if keeps_null else data or b'',
                    client.get_acls(path)[0] or OPEN_ACL_UNSAFE)}
    for name in client.get_children(path):
        found |= contents(client, f'{path}/{name}', keeps_null)
    return found


class RandomCase(MigrationCase):

    def kazoo(self, server):
        client = KazooClient(server.address, timeout=60)
        client.start(DEADLINE)
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        return client

    def check_both_ways(self, other, keeps_null=True):
        servers = self.enterContext(other), self.enterContext(Topod())
        clients = {server: self.kazoo(server) for server in servers}
        for source, target in servers, reversed(servers):
            for seed in SEEDS:
                with self.subTest(source=source.name, seed=seed):
                    writer = RandomWriter(clients[source], f'/{source.name}{seed}',
                                          random.Random(seed))
                    polls = seed % 3 == 0
                    self.mirror_under_faults(source, target, writer, polls)
                    self.compare(writer, clients[target], keeps_null, polls)

    def mirror_under_faults(self, source, target, writer, polls):
        relays = self.relay(source), self.relay(target)
        for _ in range(200):
            writer.write()
        writer.add_read_only_tree()
        options = ['--poll', '--look-every', 0.05] if polls else []
        with Mirror(*relays, writer.paths[0], '--timeout', DEADLINE, *options) as mirror:
            for _ in range(30):
                mirror.await_report(lambda _: True)
                writer.dice.choice(relays).cut_after(writer.dice.randrange(150))
                for _ in range(writer.dice.randrange(40)):
                    writer.write()
            # These cuts hit the cut-over.
            for relay in relays:
                relay.cut_after(writer.dice.randrange(2 * len(writer.paths)))
            mirror.signal(signal.SIGUSR2)
            self.assertTrue(mirror.end()[0]['equal'])
        self.assertGreater(min(relay.cuts for relay in relays), 0)

    def compare(self, writer, copy, keeps_null, polls):
        expected = contents(writer.client, writer.paths[0], keeps_null)
        self.assertCountEqual(expected, writer.paths + writer.read_only)
        self.assertEqual(contents(copy, writer.paths[0], keeps_null), expected)
        for path in writer.paths:
            old, new = (client.create(f'{path}/next-', sequence=True)
                        for client in (writer.client, copy))
            # A mirror may miss that a znode was created again, which restarts its counter.
            may_skip = polls or path in writer.deleted
            (self.assertGreaterEqual if may_skip else self.assertEqual)(new, old)


class Random(RandomCase):

    def test_between_zookeeper_and_topod(self):
        self.check_both_ways(Apache())
