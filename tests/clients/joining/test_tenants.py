"""Confined clients that leak, beside a client that must not notice."""

import contextlib
import copy

from etcd.transports import OK
from harness import records
from harness.awaiting import await_that
from harness.codes import Err, Flags
from harness.wire import Closed

from .certified import GRPC, Certified
from .machines import MachinesCase

CAP = 64 << 20
BATCH = 500
BATCHES_MAX = 1_000


class Tenants(MachinesCase):

    def serve(self, machines):
        self.server = machines[-1]
        self.billing = Certified.issued(self, self.server, 'billing', '--prefix', '/billing')
        self.other = Certified.issued(self, self.server, 'other')
        self.server.tool('put', '/billing', '')

    def serve_with_little_memory(self):
        machine = self.machine()
        machine.init()
        machine.restart_with(f'maxMemoryBytes={CAP}')
        self.serve([machine])

    def leak(self, client, request):
        """Sends numbered requests until one fails for lack of memory, and returns its error."""
        for first in range(0, BATCH * BATCHES_MAX, BATCH):
            xids = client.send_all([request(number) for number in range(first, first + BATCH)])
            errors = {client.receive_reply(xid).err for xid in xids} - {Err.OK, Err.NO_NODE}
            if errors:
                return errors.pop()
        self.fail('nothing was refused')

    def grants(self, client):
        with client.open(GRPC, 'LeaseGrant', {'ttl': 3600}) as call:
            list(call)
            return call.code == OK

    def findings(self):
        found = self.server.tool('doctor', '-o', 'json', code=None).json
        return {(one['id'], one['where']) for one in found}

    def leases(self):
        rows = self.server.tool('sessions', '-o', 'json').json
        return {int(row['session'], 16): row for row in rows if row['kind'] == 'lease'}

    def assert_others_are_served(self):
        small = Certified.issued(self, self.server, 'small', '--prefix', '/small')
        for client, path in (self.other, '/other'), (small, '/small'):
            with client.session() as session:
                session.create(path, bytes(100_000))
                session.get_data(path, watch=True)
            self.assertTrue(self.grants(client))
        self.assertIn(('prefix.share', '/billing'), self.findings())
        await_that(lambda: 'prefix=/billing' in self.server.log_text(), 'the log names the prefix')

    def test_its_data_is_refused_first_and_it_can_still_delete(self):
        self.serve_with_little_memory()
        with self.billing.session() as client:
            error = self.leak(client, lambda n: records.create(f'/billing/{n}', bytes(2_000)))
        self.assertEqual(error, Err.SYSTEM_ERROR)
        self.assert_others_are_served()
        with self.billing.session() as client:
            for number in range(2_000):
                client.delete(f'/billing/{number}')
            await_that(lambda: not client.exchange(records.create('/billing/more', b'x')).err,
                       'the tenant has room again')

    def test_it_cannot_fill_one_member_through_another(self):
        machines = self.three()
        for machine in machines:
            machine.restart_with(f'maxMemoryBytes={CAP}')
        self.serve(machines)
        elsewhere = copy.copy(self.billing)
        elsewhere.port = machines[0].port
        with contextlib.suppress(Closed, OSError):
            for _ in range(BATCH * BATCHES_MAX):
                self.enterContext(self.billing.session(timeout_ms=60_000))
        with elsewhere.session() as client:
            self.leak(client, lambda n: records.create(f'/billing/{n}', bytes(200)))
        self.assert_others_are_served()

    def test_new_connections_get_it_no_more_watches(self):
        self.serve_with_little_memory()
        for number in range(20):
            client = self.enterContext(self.billing.session())
            error = self.leak(client, lambda n: records.exists(f'/billing/{number}-{n}', True))
            self.assertEqual(error, Err.THROTTLED_OP)
        self.assert_others_are_served()

    def test_a_revocation_frees_its_leases_and_sessions(self):
        self.serve(self.three())
        shared = Certified.issued(self, self.server, 'reports', '--prefix', '/billing')
        owners = {name: client.call('LeaseGrant', ttl=3600)['id'] for name, client in
                  (('billing', self.billing), ('reports', shared), ('other', self.other))}
        self.billing.call('Put', key=b'/billing/leased', lease=owners['billing'])
        listed = self.leases()
        self.assertEqual({name: (listed[lease]['prefix'], listed[lease]['keys'])
                          for name, lease in owners.items()},
                         {'billing': ('/billing', 1), 'reports': ('/billing', 0), 'other': ('', 0)})
        self.assertEqual([listed[lease]['user'] for lease in owners.values()], list(owners))
        holders = {}
        for name, client in ('billing', self.billing), ('other', self.other):
            holders[name] = self.enterContext(client.session(timeout_ms=60_000))
            holders[name].create(f'/billing/{name}', flags=Flags.EPHEMERAL)
        for name in 'billing', 'reports':
            self.server.tool('client', name, '--revoke')
            del owners[name]
            await_that(lambda: set(self.leases()) == set(owners.values()), 'its lease is gone')
            self.assertEqual(holders['other'].get_children('/billing'), ['other'])

    def test_the_revocation_of_an_unconfined_client_frees_its_long_leases_later(self):
        machine = self.machine()
        machine.init()
        machine.restart_with('maxSessionTimeout=6000')
        self.serve([machine])
        self.other.call('LeaseGrant', ttl=3600)
        kept = self.billing.call('LeaseGrant', ttl=3600)['id']
        machine.tool('client', 'other', '--revoke')
        await_that(lambda: set(self.leases()) == {kept}, 'its lease is gone')

    def test_a_hard_quota_binds_it_without_a_setting(self):
        machine = self.machine()
        machine.init()
        self.serve([machine])
        for path in '/billing', '/shop':
            said = machine.tool('quota', 'set', path, '--znodes', '10', '--bytes', '1 kB')
            self.assertIn('enforceQuota=true', said.err)
        with self.billing.session() as client:
            errors = (client.exchange(records.create(f'/billing/{n}')).err for n in range(20))
            self.assertEqual(list(errors), 9 * [Err.OK] + 11 * [Err.QUOTA_EXCEEDED])
        with self.billing.open(GRPC, 'Put', {'key': b'/billing/0', 'value': bytes(2_000)}) as call:
            self.assertEqual(list(call), [])
        unenforced = [subject for name, subject in self.findings() if name == 'quota.unenforced']
        self.assertEqual(unenforced, ['/shop'])
