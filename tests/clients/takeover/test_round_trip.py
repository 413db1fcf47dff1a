"""A current ZooKeeper becomes topod and ZooKeeper again, under kazoo and Curator."""

from external_programs import ZOOKEEPER
from harness.awaiting import await_that
from harness.codes import Perms
from harness.records import Acl
from harness.wire import WireClient
from programs.java import java_driver
from released.write_sample import write_kinds

from .machines import CURRENT, SUPER, TakeoverCase, all_znodes

# These change while the trees are compared. The writer checks /load itself.
BUSY = ('/load',)


class RoundTrip(TakeoverCase):

    class_path = CURRENT

    def fill(self, machine, root):
        with WireClient(machine, timeout_ms=600_000) as client:
            client.auth('digest', SUPER)
            write_kinds(client, root)
            client.create(f'{root}/locked', b'secret', [Acl(Perms.READ, 'digest', 'app:hash')])
            client.create(f'/zookeeper/quota{root}')
            client.create(f'/zookeeper/quota{root}/zookeeper_limits', b'count=1000,bytes=-1')

    def hold_locks(self, machines, name):
        """Returns a function that checks the sessions, the locks and the watches of new clients."""
        curator = java_driver(self, 'CuratorDriver', ZOOKEEPER,
                              ','.join(one.address for one in machines),
                              flags=['-Dcurator-default-session-timeout=120000'])
        curator.ask('startRecipes')
        kazoo = self.kazoo(machines)
        lock = kazoo.Lock(f'/locks/{name}')
        lock.acquire()
        watched = f'/watched/{name}'
        curator.ask('put', watched, 'first')
        curator.ask('watch', watched)
        sessions = curator.ask('session'), kazoo.client_id[0]

        def check(value, holdings):
            await_that(lambda: kazoo.connected, 'kazoo has reconnected')
            curator.ask('put', '/cached/value', value)
            curator.await_result(value, 'cached', '/cached/value')
            curator.await_result(holdings, 'holdings')
            self.assertEqual((curator.ask('session'), kazoo.client_id[0]), sessions)
            self.assertEqual(kazoo.exists(f'/locks/{name}/{lock.node}').ephemeralOwner, sessions[1])
            # Each watch is set before a switch, and fires after it.
            changes = int(curator.ask('changes'))
            kazoo.set(watched, value.encode())
            curator.await_result(changes + 1, 'changes')
            curator.ask('watch', watched)
        return check

    def assert_equal_on_all(self, machines, expected):
        self.assertGreater(len(expected), 30)
        for machine in machines:
            self.assertEqual(all_znodes(machine, BUSY), expected, f'server {machine.number}')

    def test_nothing_is_lost_in_either_direction(self):
        # Snapshots are frequent, so each server converts another one.
        machines = self.ensemble({'dataLogDir': 'logs', 'snapCount': 100,
                                  'extendedTypesEnabled': 'true'})
        self.fill(machines[0], '/first')
        check_old = self.hold_locks(machines, 'old')
        check_old('one', 'mutex latch')
        writers = [self.writer(machines), self.writer(machines[::-1])]
        before = all_znodes(machines[0], BUSY)
        self.assertRegex(self.prepare(machines).out, r'pause for about \d.*may expire: 0')
        self.assertEqual(all_znodes(machines[0], BUSY), before)

        self.switch(machines)
        # A LeaderLatch keeps its znode through a reconnection.
        self.assert_equal_on_all(machines, before)
        check_old('two', 'mutex latch')
        self.fill(machines[1], '/second')
        check_new = self.hold_locks(machines, 'new')
        check_new('three', '- -')
        writers.append(self.writer(machines))
        for machine in machines:
            self.assertNotIn('diverged', (machine.topod / 'topod.log').read_text())
            self.assertEqual(list(machine.topod.glob('data/damaged-*')), [])
        old_files = [machine.zookeepers_files() for machine in machines]
        await_that(lambda: {'/latch', '/selector'} == {
            path for path, ((_, stat), _) in all_znodes(machines[0], BUSY).items()
            if path in ('/latch', '/selector') and stat.num_children == 2}, 'both Curators queue')
        before = all_znodes(machines[0], BUSY)

        self.go_back(machines)
        self.assert_equal_on_all(machines, before)
        check_old('four', 'mutex latch')
        check_new('five', '- -')
        for files in old_files:
            for path, content in files.items():
                if path.name != 'log.7fffffffffffffff':
                    kept = path.parent / 'before-topod-1' / path.name
                    self.assertEqual(kept.read_bytes(), content)

        before = all_znodes(machines[0], BUSY)
        self.switch(machines)
        self.assert_equal_on_all(machines, before)
        check_old('six', 'mutex latch')
        check_new('seven', '- -')
        for writer in writers:
            self.assert_nothing_lost(writer)
