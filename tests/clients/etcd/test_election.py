"""The Election service, over gRPC and JSON."""

import select
import signal
import ssl

from harness.awaiting import await_that
from harness.codes import Perms
from harness.records import Acl
from harness.tap import TapCase
from joining.machines import MachinesCase

from .serving import EtcdCase, EtcdServer, JsonCall, encoded, keys_by_age, start_etcdctl
from .test_go_client import program_path
from .test_history import NewEnsembleCase

DENIED = 'etcdserver: permission denied'


class Election(EtcdCase, TapCase):

    def call(self, path, **request):
        return JsonCall(self.server.address, path, **request)

    def campaign(self, name, value):
        lease = self.call('/lease/grant', TTL=600).answer()['ID']
        return self.call('/election/campaign', name=encoded(name), value=encoded(value),
                         lease=lease)

    def await_candidates(self, count):
        await_that(lambda: len(keys_by_age(self.server.address, f'{self.root}/')) == count,
                   f'the election has {count} candidates')

    def assert_waits(self, stream):
        self.assertEqual(select.select([stream], [], [], 0)[0], [])

    def test_the_service_and_the_go_recipe_exclude_each_other(self):
        self.run_program(program_path(), self.endpoints, 'candidates')

    def test_the_service_and_the_go_recipe_exclude_each_other_in_etcd(self):
        with EtcdServer() as etcd:
            self.run_program(program_path(), etcd.address, 'candidates')

    def test_a_waiting_candidate_gets_an_error_when_its_lease_expires(self):
        self.run_program(program_path(), self.server.address, 'expiring')

    def test_the_service_and_etcdctl_exclude_each_other(self):
        leader = self.campaign(self.root, 'first').answer()['leader']
        listener = start_etcdctl(self, self.endpoints, 'elect', '--listen', self.root)
        self.assertEqual([listener.stdout.readline() for _ in range(2)][1], 'first\n')
        second = start_etcdctl(self, self.endpoints, 'elect', self.root, 'second')
        self.await_candidates(2)
        third = self.campaign(self.root, 'third')
        self.await_candidates(3)
        self.assert_waits(second.stdout)

        self.call('/election/resign', leader=leader).answer()
        key, value = (second.stdout.readline().strip() for _ in range(2))
        self.assertEqual(value, 'second')
        shown = self.call('/election/leader', name=encoded(self.root)).answer()['kv']
        self.assertEqual((shown['key'], shown['value']), (encoded(key), encoded('second')))
        self.assert_waits(third.connection.sock)

        second.send_signal(signal.SIGINT)  # etcdctl resigns.
        self.assertEqual([third.answer()['leader']['key']],
                         [encoded(key) for key in keys_by_age(self.server.address, self.root)])

    def test_acls_restrict_candidates_and_observers(self):
        leader = self.campaign(self.root, 'secret').answer()['leader']
        key, = keys_by_age(self.server.address, f'{self.root}/')
        client = self.connect()
        client.set_acl(key, [Acl(Perms.ALL, 'ip', '127.0.0.2')])
        client.set_acl(self.root, [Acl(Perms.READ, 'world', 'anyone')])
        self.assertEqual(self.campaign(self.root, 'other').answer().get('message'), DENIED)
        for method in 'proclaim', 'resign':
            answer = self.call(f'/election/{method}', leader=leader).answer()
            self.assertEqual(answer.get('message'), DENIED, method)
        for method in 'leader', 'observe':
            answer = self.call(f'/election/{method}', name=encoded(self.root)).answer()
            self.assertIn(DENIED, str(answer), method)
            self.assertNotIn(encoded('secret'), str(answer), method)
        self.assertEqual(len(client.get_children(self.root)), 1)


class InEnsemble(NewEnsembleCase):

    def compare_with_etcd(self, protocol, member):
        with EtcdServer() as etcd:
            self.run_program(program_path(), f'{protocol} {member.address} {etcd.address}',
                             'elections')

    def test_random_steps_over_grpc_get_the_answers_of_etcd(self):
        self.compare_with_etcd('grpc', self.ensemble.others(self.ensemble.leader())[0])

    def test_random_steps_over_json_get_the_answers_of_etcd(self):
        self.compare_with_etcd('json', self.ensemble.leader())

    def test_candidates_and_observers_outlast_the_leader_of_the_ensemble(self):
        leader = self.ensemble.leader()
        self.ensemble.members.sort(key=lambda member: member is not leader)
        self.run_program(program_path(), self.ensemble.hosts, 'electionfailover')


class Certificates(MachinesCase):

    def caller(self, machine, name, *options):
        files = self.files(machine, name, *options)
        context = ssl.create_default_context(cafile=files / 'ca.pem')
        context.load_cert_chain(files / f'{name}.pem')
        return lambda path, **request: JsonCall(machine.address, path, context, **request).answer()

    def test_a_read_only_certificate_can_only_see_the_leader(self):
        machine = self.machine()
        machine.init()
        writer = self.caller(machine, 'writer')
        reader = self.caller(machine, 'reader', '--read-only')
        name, value = encoded('/post'), encoded('writer')
        lease = writer('/lease/grant', TTL=600)['ID']
        leader = writer('/election/campaign', name=name, value=value, lease=lease)['leader']
        for method, request in (('campaign', {'name': name, 'lease': lease}),
                                ('campaign', {'name': name}),
                                ('proclaim', {'leader': leader}), ('resign', {'leader': leader})):
            self.assertEqual(reader(f'/election/{method}', **request).get('message'), DENIED,
                             method)
        self.assertEqual(reader('/election/leader', name=name)['kv']['value'], value)
        self.assertEqual(reader('/election/observe', name=name)['result']['kv']['value'], value)
