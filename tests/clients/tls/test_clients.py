"""Real clients that connect by TLS. Some of them wait on their socket and do not look at what their
TLS library still holds: with two answers in one record they would be seconds late."""

import pathlib
import re
import struct

from c_client.secure import SecureProgram
from go_client.build import GoProgram
from harness.tap import TapCase
from harness.wire import connect_request
from java_cli.cli import JavaCli
from kazoo.exceptions import NoAuthError

from .secure_case import DEADLINE, SecureCase

READS = 50


class Records(SecureCase):

    PING = struct.pack('>iii', 8, -2, 11)
    PONG_BYTES = 20

    def records_of_pongs(self, read_only):
        """Their sizes, after many pings at once: OpenSSL gives one record at a time."""
        client = self.certificates.client
        context = self.context(client.certificate, client.key)
        with context.wrap_socket(self.plain(), server_hostname='localhost') as secure:
            request = connect_request(read_only=read_only)
            secure.sendall(struct.pack('>i', len(request)) + request)
            self.assertTrue(secure.recv(1 << 16))
            secure.sendall(self.PING * READS)
            sizes = []
            while sum(sizes) < READS * self.PONG_BYTES:
                sizes.append(len(secure.recv(1 << 16)))
                self.assertGreater(sizes[-1], 0)
            return sizes

    def test_each_answer_has_its_own(self):
        self.assertEqual(self.records_of_pongs(False), [self.PONG_BYTES] * READS)

    def test_answers_share_them_for_who_connects_as_the_go_client_does(self):
        self.assertLess(len(self.records_of_pongs(None)), READS / 2)


class Kazoo(SecureCase):

    def setUp(self):
        super().setUp()
        self.client = self.kazoo()

    def test_reads_sent_at_once_are_answered_at_once(self):
        self.client.create(self.root, b'data')
        answers = [self.client.get_async(self.root) for _ in range(READS)]
        for answer in answers:
            self.assertEqual(answer.get(timeout=DEADLINE)[0], b'data')

    def test_an_event_and_a_reply_of_one_turn_both_arrive(self):
        event = self.client.handler.event_object()
        self.client.create(self.root)
        self.client.get(self.root, watch=lambda _: event.set())
        self.client.set_async(self.root, b'new').get(timeout=DEADLINE)
        self.assertTrue(event.wait(DEADLINE))

    def test_a_megabyte_there_and_back(self):
        data = bytes(range(250)) * 4000
        self.client.create_async(self.root, data).get(timeout=DEADLINE)
        self.assertEqual(self.client.get_async(self.root).get(timeout=DEADLINE)[0], data)

    def test_a_word_is_answered_at_once(self):
        # The command method of kazoo 2.11 passes the port as the host name.
        connect = self.client.handler.create_connection
        self.client.handler.create_connection = lambda peer, **options: connect(
            peer, **options | {'hostname': peer[0]})
        self.assertEqual(self.client.command(b'ruok'), 'imok')
        self.assertRegex(self.client.command(b'mntr'), r'zk_tls_certificate_expiry_seconds_client')

    def test_a_session_is_kept_over_a_reconnect(self):
        self.client.create(self.root, ephemeral=True)
        session = self.client.client_id[0]
        self.server.restart()
        self.assertEqual(self.client.retry(self.client.get, self.root)[1].ephemeralOwner, session)

    def test_a_client_is_who_its_certificate_says(self):
        self.client.create(self.root, acl=[self.acl('x509', 'CN=tablet 1,O=Shop')])
        self.assertEqual(self.client.get(self.root)[0], b'')

    def test_a_list_may_name_it_as_openssl_prints_it(self):
        other = self.kazoo(self.certificates.authority.issue('other', subject='/O=Shop/CN=other'))
        for number, subject in enumerate(['O = Shop, CN = tablet 1', '/O=Shop/CN=tablet 1',
                                          'cn=tablet 1, o=Shop']):
            path = f'{self.root}{number}'
            with self.subTest(subject):
                self.client.create(path, acl=[self.acl('x509', subject)])
                self.client.set(path, b'mine')
                self.assertEqual(self.client.get_acls(path)[0], [self.acl('x509', subject)])
                with self.assertRaises(NoAuthError):
                    other.get(path)

    @staticmethod
    def acl(scheme, name):
        from kazoo.security import make_acl
        return make_acl(scheme, name, all=True)


class Java(SecureCase):

    def test_the_command_line(self):
        store = self.certificates.client
        options = {
            'client.secure': 'true',
            'clientCnxnSocket': 'org.apache.zookeeper.ClientCnxnSocketNetty',
            'ssl.keyStore.location': store.store, 'ssl.keyStore.password': store.password,
            'ssl.trustStore.location': self.certificates.ca}
        cli = JavaCli(self.server, [f'-Dzookeeper.{key}={value}' for key, value in options.items()])
        self.addCleanup(cli.close)
        self.assertEqual(cli.run('create /java data'), ['Created /java'])
        self.assertEqual(cli.run('get -w /java'), ['data'])
        data = 'x' * 900_000
        self.assertEqual(cli.run(f'set /java {data}'), [])
        cli.wait_for_event('NodeDataChanged', '/java')
        self.assertEqual(cli.run('get /java'), [data])
        self.assertTrue(any(re.search('x509.*CN=tablet 1,O=Shop', line)
                            for line in cli.run('whoami')))


class Go(SecureCase, TapCase):

    def test_as_vitess_dials(self):
        program = GoProgram(pathlib.Path(__file__).parent / 'program')
        self.addCleanup(program.remove)
        client = self.certificates.client
        self.run_program(program.path, f'localhost:{self.server.port}', str(self.certificates.ca),
                         str(client.certificate), str(client.key))


class C(SecureCase, TapCase):

    config = {'maxSessionTimeout': 600_000}  # ms; the program says why

    def test_as_the_library_dials(self):
        program = SecureProgram()
        self.addCleanup(program.remove)
        client = self.certificates.client
        self.run_program(program.path, 'tls', self.server.address,
                         f'{self.certificates.ca},{client.certificate},{client.key}',
                         'x509:CN=tablet 1,O=Shop')
