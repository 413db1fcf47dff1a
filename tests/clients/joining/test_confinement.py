"""A certificate that is confined to a prefix sends random requests of both protocols.

SEED_OFFSET=N in the environment changes the seeds.
"""

import collections
import contextlib
import http.client
import json
import os
import random
import sys

from etcd.transports import METHODS, NOT_FOUND, OK, PERMISSION_DENIED, encode
from harness import records
from harness.awaiting import await_that
from harness.codes import Err, Flags, Op, WatchMode, Xid, name_of
from harness.records import Request
from kazoo.security import make_digest_acl_credential

from .certified import GRPC, JSON, Certified, transports_of
from .machines import MachinesCase

PREFIX = '/billing'
# The confined client never sends this text. It is in every value outside, and in hidden names.
SECRET = 'SECRET'
NEIGHBOURS = ('/billing2', '/billing-old', '/billing0', '/bill', '/other')
INSIDE = [PREFIX + rest for rest in ('', '/a', '/a', '/b', '/b', '/a/x', '/c', '/locks', '/locks/x',
                                     '/elections/e')]
ODD_INSIDE = [PREFIX + rest for rest in ('/', '//a', '/..', '/../other', '/a/../../other', '/\0',
                                         '/%%etcd', '/a/')]
OUTSIDE = [*NEIGHBOURS, *(f'{one}/key' for one in NEIGHBOURS), '/', '', '/new', 'billing',
           'billing/a', '//billing', '/./billing', '/other/../billing', '/billing\0', '/Billing',
           '/billing.', '/%%etcd/billing', '/zookeeper', '/zookeeper/config/x',
           '/zookeeper/deleted',
           '/zookeeper/quota/billing', '/other/ephemeral', '/other/leased', '\0']
ROUNDS, REQUESTS_PER_ROUND = 8, 200


def is_inside(path):
    return path == PREFIX or path.startswith(PREFIX + '/')


class Generator:
    """Makes requests, and notes whether the latest one names anything outside the prefix."""

    def __init__(self, seed, foreign_leases):
        self.random = random.Random(seed)
        self.foreign_leases, self.own_leases, self.leaders = foreign_leases, [], []
        self.revisions = [1]
        self.is_outside = self.has_foreign_lease = False

    def chance(self, share):
        return self.random.random() < share

    def some(self, make, most=3):
        return [make() for _ in range(self.random.randint(0, most))]

    def path(self):
        if self.chance(0.2):
            self.is_outside = True
            return '/' if self.chance(0.2) else self.random.choice(OUTSIDE)
        return self.random.choice(ODD_INSIDE if self.chance(0.1) else INSIDE)

    # ---- ZooKeeper

    def create(self):
        path = PREFIX if self.chance(0.2) else self.path()
        flags = self.random.choice([0, 0, 0, 0, *Flags])
        self.is_outside |= path == PREFIX and 'SEQUENTIAL' in Flags(flags).name
        if flags in (Flags.TTL, Flags.SEQUENTIAL_TTL):
            return records.create_ttl(path, 3_600_000, b'own', flags=flags)
        op = (Op.CREATE_CONTAINER if flags == Flags.CONTAINER
              else self.random.choice([Op.CREATE, Op.CREATE2]))
        return records.create(path, b'own', flags=flags, op=op)

    def write(self):
        return self.random.choice([
            self.create, self.create, lambda: records.delete(self.path()),
            lambda: records.set_data(self.path(), b'changed')])()

    def part_of_multi(self):
        return records.check(self.path()) if self.chance(0.3) else self.write()

    def read(self, *kinds):
        return self.random.choice(kinds)(self.path(), self.chance(0.5))

    def read_that_may_name_the_root(self):
        path, watch = '/' if self.chance(0.4) else self.path(), self.chance(0.5)
        request = records.exists(path, watch) if self.chance(0.5) else records.get_acl(path)
        if path == '/':
            self.is_outside = watch and request.op == Op.EXISTS
        return request

    def request_about_the_caller(self):
        path = self.random.choice(INSIDE + OUTSIDE)
        return self.random.choice([
            records.sync(path), records.get_ephemerals(path), records.who_am_i(), records.ping(),
            records.check_watches(path, 3), records.remove_watches(path, 3)])

    def unlisted(self):
        self.is_outside = True
        return self.random.choice([
            records.reconfig(leaving='1'), Request(Op.DELETE_CONTAINER, records.sync(PREFIX).body),
            Request(23, records.get_data(PREFIX).body), records.multi([records.get_acl(PREFIX)])])

    def zookeeper(self):
        self.is_outside = False
        return self.random.choice([
            self.write, self.write, self.write, self.read_that_may_name_the_root,
            self.request_about_the_caller, self.unlisted,
            lambda: self.read(records.get_data, records.get_children, records.get_children2),
            lambda: records.get_all_children_number(self.path()),
            lambda: records.set_acl(self.path(), records.OPEN_ACL),
            lambda: records.add_watch(self.path(), self.random.choice(list(WatchMode))),
            lambda: records.multi(self.some(self.part_of_multi)),
            lambda: records.multi_read(
                self.some(lambda: self.read(records.get_data, records.get_children))),
            lambda: records.set_watches(
                0, *(self.some(self.path, 1) for _ in range(self.random.choice([3, 5])))),
        ])()

    def damaged(self, data):
        place = self.random.randrange(len(data) + 1)
        if self.chance(0.3):
            return data[:place]
        return data[:place] + self.random.randbytes(1) + data[place + 1:]

    # ---- etcd

    def key(self):
        return self.path().encode()

    def range(self):
        if self.chance(0.5):
            return {'key': self.key()}
        if self.chance(0.5):
            return {'key': b'/billing/', 'range_end': b'/billing0'}
        if self.chance(0.5):
            self.is_outside = True
            first, end = self.random.choice([
                (PREFIX, '/billinh'), (PREFIX, '/billing0'), (PREFIX, '/billing/z'), ('\0', '\0'),
                ('/billing/', '\0'), ('/billing/', '/billing0\0'), ('/billing/a', '/p'),
                ('/', '/billing/b'), ('/other/', '/other0')])
            return {'key': first.encode(), 'range_end': end.encode()}
        key = self.key()
        return {'key': key + b'/', 'range_end': key + b'0'}

    def lease(self):
        if self.own_leases and self.chance(0.7):
            return self.random.choice(self.own_leases[-3:])
        self.has_foreign_lease = True
        return self.random.choice(self.foreign_leases)

    def past(self):
        return self.random.choice([0, 0, 1, self.random.choice(self.revisions)])

    def get(self):
        return self.range() | {'revision': self.past() if self.chance(0.3) else 0,
                               'count_only': self.chance(0.1)}

    def put(self):
        return {'key': self.key(), 'value': b'own', 'prev_kv': self.chance(0.5),
                'lease': self.lease() if self.chance(0.3) else 0}

    def delete(self):
        return (self.range() if self.chance(0.3) else {'key': self.key()}) | {'prev_kv': True}

    def txn(self, depth=0):
        def operation():
            name, make = self.random.choice(
                [('range', self.get), ('put', self.put), ('delete_range', self.delete)]
                + [('txn', lambda: self.txn(depth + 1))] * (depth < 2))
            return {f'request_{name}': make()}
        return {'compare': self.some(lambda: self.range() | {'result': 1, 'version': 0}, 1),
                'success': self.some(operation, 2), 'failure': self.some(operation, 1)}

    def grant(self):
        self.is_outside = self.chance(0.2)
        chosen = self.random.choice([7, *(one + 1 for one in self.own_leases)])
        return {'ttl': 3600, 'id': chosen if self.is_outside else 0}

    def queue_entry(self):
        """Names a new queue, because the call would wait in any other."""
        name = self.key()
        if not self.is_outside:
            name += b'/queue%d' % self.random.getrandbits(32)
        if self.chance(0.1):
            self.is_outside = True
            return {'name': name}
        return {'name': name, 'lease': self.lease()}

    def leader(self):
        if self.leaders and self.chance(0.5):
            return self.leaders[-1]
        return {'name': self.key() or b'/', 'key': self.key(), 'lease': self.lease()}

    def election(self):
        if self.leaders and self.chance(0.5):
            return {'name': self.leaders[-1]['name']}
        return {'name': self.key()}

    def denied(self, **request):
        self.is_outside = True
        return request

    def etcd(self):
        self.is_outside = self.has_foreign_lease = False
        method, make = self.random.choice([
            *[('Range', self.get), ('Put', self.put), ('Txn', self.txn)] * 4,
            ('RangeStream', self.range), ('DeleteRange', self.delete), ('LeaseGrant', self.grant),
            *[('Watch', lambda: {'create_request': self.range() | {
                'start_revision': self.past(), 'prev_kv': self.chance(0.5)}})] * 2,
            ('LeaseRevoke', lambda: {'id': self.lease()}),
            ('LeaseKeepAlive', lambda: {'id': self.lease()}),
            ('LeaseTimeToLive', lambda: {'id': self.lease(), 'keys': True}), ('LeaseLeases', dict),
            ('Lock', self.queue_entry), ('Unlock', lambda: {'key': self.key()}),
            ('Campaign', self.queue_entry), ('Leader', self.election), ('Observe', self.election),
            ('Proclaim', lambda: {'leader': self.leader(), 'value': b'own'}),
            ('Resign', lambda: {'leader': self.leader()}),
            (self.random.choice(['Status', 'Alarm', 'UserList', 'MemberList', 'Health']), dict),
            self.random.choice([
                ('Compact', lambda: self.denied(revision=1)), ('Defragment', self.denied),
                ('Alarm', lambda: self.denied(action=2)), ('Snapshot', self.denied),
                ('History', self.denied), ('MoveLeader', lambda: self.denied(target_id=1))]),
        ])
        return method, make()


def keys_in(message):
    for name, value in message.items():
        for one in value if isinstance(value, list) else [value]:
            if isinstance(one, dict):
                yield from keys_in(one)
            elif name in ('key', 'keys'):
                yield one.decode(errors='replace')


class RandomRequests(MachinesCase):

    def test_with_default_settings(self):
        self.run_rounds(1)

    def test_as_the_superuser_with_skip_acl_and_local_sessions(self):
        digest = make_digest_acl_credential('root', 'password')
        self.run_rounds(2, f'DigestAuthenticationProvider.superDigest={digest}', 'skipACL=yes',
                        'localSessionsEnabled=true', 'localSessionsUpgradingEnabled=true',
                        login=b'root:password')

    def run_rounds(self, seed, *settings, login=None):
        seed += int(os.environ.get('SEED_OFFSET', 0))
        print(f'seed {seed}', file=sys.stderr)
        machine = self.machine()
        machine.init('--deployment', 'shop')
        machine.restart_with('extendedTypesEnabled=true', *settings)
        self.confined = Certified.issued(self, machine, 'billing', '--prefix', PREFIX)
        self.neighbour = Certified.issued(self, machine, 'operator', '--admin')
        self.observer = self.enterContext(self.neighbour.session())
        self.generator = Generator(seed, self.populate(machine))
        self.counts, self.streams = collections.Counter(), []
        for number in range(ROUNDS):
            if number % 4 == 0:
                self.client = self.enterContext(self.confined.session())
                if login:
                    self.client.auth('digest', login)
            before = self.outside()
            for _ in range(REQUESTS_PER_ROUND):
                self.generator.random.choice([self.send_zookeeper, self.send_etcd])()
            self.assertEqual(self.outside(), before)
            self.change_outside(number)
            for event in self.client.take_events():
                self.counts['ZooKeeper event'] += 1
                self.assertTrue(is_inside(event.path), event)
            if number % 4 == 3:
                # Afterwards the server must derive the events of old revisions from its tree.
                self.client.close_session()
                machine.restart_with()
                self.drain_streams()
                self.observer = self.enterContext(
                    self.neighbour.session(**self.observer.credentials))
        self.assert_enough_succeeded()

    def populate(self, machine):
        """Creates the data of other clients, and returns the ids of their leases and a session."""
        for path in NEIGHBOURS:
            for rest in '', '/key', f'/{SECRET}':
                self.observer.create(path + rest, SECRET.encode())
        self.observer.create('/other/ephemeral', SECRET.encode(), flags=Flags.EPHEMERAL)
        self.neighbour.call('Put', key=b'billing/a', value=SECRET.encode())
        leases = [self.observer.session_id]
        second = Certified.issued(self, machine, 'second', '--prefix', '/billing2')
        for client, key in (self.neighbour, b'/other/leased'), (second, b'/billing2/leased'):
            leases.append(client.call('LeaseGrant', ttl=3600)['id'])
            client.call('Put', key=key, value=SECRET.encode(), lease=leases[-1])
        return leases

    def change_outside(self, number):
        for path in NEIGHBOURS:
            self.observer.set_data(path, f'{SECRET}{number}'.encode())
            self.observer.delete(self.observer.create(f'{path}/{SECRET}-gone', SECRET.encode()))

    def outside(self, path='/'):
        """Returns the znodes outside. The root's Stat and the list of deletions may change."""
        data, stat = self.observer.get_data(path)
        found = {path: (data, self.observer.get_acl(path)[0], path != '/' and stat)}
        for name in self.observer.get_children(path):
            child = f'{path.rstrip("/")}/{name}'
            if child not in (PREFIX, '/zookeeper/deleted'):
                found |= self.outside(child)
        return found

    def count(self, transport, operation, has_succeeded):
        self.counts[transport, 'inside'] += 1
        self.counts[transport, 'succeeded'] += has_succeeded
        self.counts[operation] += has_succeeded

    def send_zookeeper(self):
        generator = self.generator
        request = generator.zookeeper()
        is_damaged = generator.chance(0.1)
        if is_damaged:
            request = Request(request.op, generator.damaged(request.body))
        reply = self.client.exchange(request, Xid.PING if request.op == Op.PING else None)
        self.assertNotIn(SECRET.encode(), reply.body, request)
        if is_damaged:
            return
        if generator.is_outside:
            self.assertEqual((reply.err, reply.body), (Err.NO_AUTH, b''), request)
        else:
            self.assertNotEqual(reply.err, Err.NO_AUTH, request)
            self.count('ZooKeeper', name_of(Op, request.op), reply.err == Err.OK)

    def send_etcd(self):
        generator = self.generator
        method, request = generator.etcd()
        transport = generator.random.choice(transports_of(method))
        is_damaged = (transport == GRPC and method in ('Range', 'Put', 'DeleteRange', 'Txn')
                      and generator.chance(0.2))
        if is_damaged:
            request = generator.damaged(encode(METHODS[method].request, request))
        self.asked = f'{method} over {transport}: {request}'
        if method == 'Watch' or (method == 'Observe' and not generator.is_outside):
            return self.open_stream(transport, method, request)
        with self.confined.open(transport, method, request) as call:
            responses = [self.checked(one) for one in call]
        self.assertNotIn(SECRET, call.text or '', self.asked)
        if is_damaged:
            return
        if generator.is_outside:
            self.assertEqual((call.code, responses), (PERMISSION_DENIED, []), self.asked)
        elif generator.has_foreign_lease and method in ('LeaseKeepAlive', 'LeaseTimeToLive'):
            self.assertEqual([(one['id'], one.get('ttl', 0), 'keys' in one) for one in responses],
                             [(request['id'], 0 if method == 'LeaseKeepAlive' else -1, False)])
        elif generator.has_foreign_lease:
            self.assertEqual((call.code, call.text),
                             (NOT_FOUND, 'etcdserver: requested lease not found'), self.asked)
        else:
            self.assertNotEqual(call.code, PERMISSION_DENIED, self.asked)
            self.count(transport, method, call.code == OK)
            if call.code == OK:
                self.learn(method, responses[-1])

    def learn(self, method, response):
        generator = self.generator
        if method == 'Put':
            generator.revisions.append(response['header']['revision'])
        elif method == 'LeaseGrant':
            generator.own_leases.append(response['id'])
        elif method == 'Campaign':
            generator.leaders.append(response['leader'])
        elif method == 'LeaseLeases':
            self.assertLessEqual({one['id'] for one in response.get('leases', ())},
                                 set(generator.own_leases))

    def open_stream(self, transport, method, request):
        if method == 'Observe':
            self.streams.append(self.enterContext(self.confined.open(transport, method, request)))
            return
        # A denied watch must not end the stream that it shares with others.
        second = {'create_request': {'key': b'/billing/never', 'watch_id': 77}}
        call = self.enterContext(self.confined.open(transport, method, request, second))
        self.streams.append(call)
        responses = map(self.checked, call)
        reason = next(responses).get('cancel_reason', b'')
        self.assertEqual(b'permission denied' in reason, self.generator.is_outside, self.asked)
        self.assertTrue(any(one.get('watch_id') == 77 for one in responses), self.asked)

    def drain_streams(self):
        """Reads what a server has sent before it was killed."""
        while self.streams:
            with contextlib.suppress(OSError, http.client.HTTPException):
                for response in self.streams.pop():
                    self.checked(response)

    def checked(self, response):
        self.assertNotIn(SECRET, repr(response), self.asked)
        self.assertEqual([key for key in keys_in(response) if not is_inside(key)], [], self.asked)
        self.counts['etcd event'] += len(response.get('events', ()))
        return response

    def assert_enough_succeeded(self):
        counts = self.counts
        for transport in 'ZooKeeper', GRPC, JSON:
            self.assertGreater(counts[transport, 'succeeded'], counts[transport, 'inside'] / 2,
                               counts)
        for name in ('create', 'set_data', 'delete', 'multi', 'multi_read', 'get_data', 'add_watch',
                     'set_watches2', 'Range', 'Put', 'Txn', 'DeleteRange', 'LeaseGrant', 'Lock',
                     'ZooKeeper event', 'etcd event'):
            self.assertGreater(counts[name], 0, name)


class Features(MachinesCase):

    def serve(self, *settings):
        self.server = self.machine()
        self.server.init()
        self.server.restart_with(*settings)
        return Certified.issued(self, self.server, 'billing', '--prefix', PREFIX)

    def test_refused_writes_are_audited(self):
        log = self.folder / 'audit.log'
        confined = self.serve('audit.enable=true', f'auditFile={log}', 'auditFormat=json')
        with confined.session() as client:
            for request in records.get_data('/read'), records.create('/a'), records.delete('/b'):
                self.assertEqual(client.exchange(request).err, Err.NO_AUTH)
        for method, request in (('Range', {'key': b'/read'}), ('Put', {'key': b'/c'}),
                                ('LeaseRevoke', {'id': 5}), ('Put', {'key': b'/billing'})):
            with confined.open(GRPC, method, request) as call:
                list(call)
        await_that(lambda: '"znode":"/billing"' in log.read_text(), 'the last write is audited')
        self.assertEqual([(one['operation'], one.get('znode'), one['result'])
                          for one in map(json.loads, log.read_text().splitlines())
                          if 'x509:CN=billing' in one.get('users', ())],
                         [('create', '/a', 'failure'), ('delete', '/b', 'failure'),
                          ('setData', '/c', 'failure'), ('leaseRevoke', None, 'failure'),
                          ('create', '/billing', 'success')])

    def test_what_libraries_read_by_themselves_is_no_denial(self):
        confined = self.serve()
        self.server.tool('put', '/keeper/api_version', SECRET)
        with confined.session() as client:
            self.assertIn(b'server.1=', client.get_data('/zookeeper/config', watch=True)[0])
            for name in 'feature_flags', 'api_version', 'availability_zone':
                reply = client.exchange(records.get_data(f'/keeper/{name}'))
                self.assertEqual((reply.err, reply.body), (Err.NO_NODE, b''))
            for request in (records.get_data('/keeper'), records.get_children('/zookeeper/config'),
                            records.set_data('/zookeeper/config', b''),
                            records.create('/keeper/feature_flags')):
                self.assertEqual(client.exchange(request).err, Err.NO_AUTH)

    def test_a_lease_shows_no_key_that_its_acl_hides(self):
        confined = self.serve()
        lease = confined.call('LeaseGrant', ttl=3600)['id']
        keys = [b'/billing/open', b'/billing/protected']
        for key in keys:
            confined.call('Put', key=key, lease=lease)
        with confined.session() as owner:
            owner.set_acl(keys[1], records.CREATOR_ACL)
        reader = Certified.issued(self, self.server, 'reader', '--read-only')
        self.assertEqual(confined.call('LeaseTimeToLive', id=lease, keys=True)['keys'], keys)
        self.assertEqual(reader.call('LeaseTimeToLive', id=lease, keys=True)['keys'], keys[:1])
