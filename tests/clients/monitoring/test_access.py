"""What four-letter commands and HTTP paths show, by the credentials of the client that asks."""

import http.client
import json
import re
import socket
import ssl

from harness.awaiting import await_that
from harness.server import LOOPBACK, Topod, free_ports
from joining.machines import MachinesCase
from local_certificates import Authority
from topoctl.tool import DEADLINE

from .members import METRICS_WITHOUT_LOOP, STATUS_WITHOUT_LOOP, once_loop_answers
from .test_prometheus import promtool

WORDS = ('conf cons crst dirs dump envi gtmk hash isro lcks leas mntr past ruok srst srvr stat '
         'stmk wchc wche wchp wchs').split()
OPEN_WORDS = {'ruok', 'isro', 'srvr', 'mntr'}
# These are the path, the name and the address of the application.
PRIVATE = re.compile(r'payroll|treasurer|sid=|address="|/127\.0\.0\.1:\d+\[')
TOKEN = {'Authorization': 'Bearer scraper'}
INIT_LIST = 'srvr,stat,ruok,isro,envi,mntr,conf,wchs,dirs,cons,hash,past,wchc'


def context_of(ca, certificate=None):
    context = ssl.create_default_context(cafile=ca)
    if certificate:
        context.load_cert_chain(certificate)
    return context


def word(port, name, context=None):
    with socket.create_connection((LOOPBACK, port), DEADLINE) as plain:
        with context.wrap_socket(plain, server_hostname=LOOPBACK) if context else plain as stream:
            stream.sendall(name.encode() + (bytes(8) if name == 'stmk' else b''))
            return stream.makefile().read()


def answered(port, context=None):
    return {name for name in WORDS if 'is not executed' not in word(port, name, context)}


def connect(port, context=None):
    if context:
        return http.client.HTTPSConnection(LOOPBACK, port, timeout=DEADLINE, context=context)
    return http.client.HTTPConnection(LOOPBACK, port, timeout=DEADLINE)


def ask(connection, path, headers=None):
    def once():
        connection.request('GET', path, headers={'User-Agent': 'test'} | (headers or {}))
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    return once_loop_answers(
        once, lambda answer: answer[1] == STATUS_WITHOUT_LOOP or METRICS_WITHOUT_LOOP in answer[1])


def fetch(port, path, context=None, headers=None):
    connection = connect(port, context)
    try:
        return ask(connection, path, headers)
    finally:
        connection.close()


class AccessCase(MachinesCase):

    def serve(self, *options, settings=(), authorities=()):
        """Starts a server with every HTTP port and command, and an application that uses it."""
        self.server = self.machine()
        self.server.init(*options)
        self.ca = self.files(self.server, 'first') / 'ca.pem'
        self.plain, self.secure, self.admin = free_ports(3)
        store = self.folder / 'trusted.pem'
        store.write_text(''.join(path.read_text() for path in (self.ca, *authorities)))
        self.https_ca = Authority(self.folder / 'https')
        keys = self.https_ca.issue('server').both
        config = re.sub(r'(?m)^(4lw|sslQuorum).*\n', '', self.server.config.read_text())
        self.server.config.write_text(config)
        self.server.restart_with(
            '4lw.commands.whitelist=*', f'metricsProvider.httpHost={LOOPBACK}',
            f'metricsProvider.httpPort={self.plain}', f'metricsProvider.httpsPort={self.secure}',
            f'metricsProvider.ssl.trustStore.location={store}', f'admin.serverPort={self.admin}',
            f'ssl.quorum.keyStore.location={keys}', f'ssl.quorum.trustStore.location={store}',
            *settings)
        application = self.kazoo([self.server], self.files(self.server, 'treasurer'), 'treasurer')
        application.create('/payroll/locks', makepath=True)
        application.get('/payroll', watch=lambda _: None)
        application.Lock('/payroll/locks').acquire()
        for name in 'zookeeper_limits', 'zookeeper_stats':
            application.create(f'/zookeeper/quota/payroll/{name}', b'count=100,bytes=-1',
                               makepath=True)

    def client(self, name, *options):
        """Returns a context with a new certificate, which trusts all ports of the server."""
        context = context_of(self.ca, self.files(self.server, name, *options) / f'{name}.pem')
        context.load_verify_locations(self.https_ca.certificate)
        return context


class WithoutLogin(AccessCase):

    def test_no_command_and_no_path_names_a_client_or_a_path(self):
        self.serve('--passwords', settings=['metricsProvider.ssl.need.client.auth=false'])
        port, anonymous, known = self.server.port, context_of(self.ca), self.client('known')
        self.assertEqual(answered(port, anonymous), OPEN_WORDS)
        self.assertEqual(answered(port, known), set(WORDS))
        self.assertIn('append cons to 4lw.commands.whitelist', word(port, 'cons', anonymous))
        self.assertIn('zk_payroll_quota', word(port, 'mntr', known))
        self.assertIn('zk_znode_count', word(port, 'mntr', anonymous))
        for name in WORDS:
            self.assertNotRegex(word(port, name, anonymous), PRIVATE, name)

        for where in port, self.secure:
            for label in 'client="treasurer"', 'key="payroll"', 'path="/payroll', 'address="':
                await_that(lambda: label in fetch(where, '/metrics', known)[1], label)
        self.assertNotRegex(fetch(port, '/metrics', anonymous)[1], PRIVATE)
        for where, context in (self.plain, None), (self.secure, anonymous):
            status, page = fetch(where, '/metrics', context)
            self.assertEqual(status, 200)
            self.assertIn('\ntopod_serving 1\n', page)
            self.assertIn('httpTokenFile', page)
            self.assertNotRegex(page, PRIVATE)
        promtool('check', 'metrics', told=fetch(self.plain, '/metrics?zookeeper=false')[1])

        self.assertEqual(fetch(self.admin, '/record')[0], 403)
        self.assertEqual(fetch(self.admin, '/readyz')[0], 200)
        for name in 'cons', 'stat', 'dump', 'wchc', 'wchp', 'conf', 'stat_reset', 'crst':
            refusal = json.loads(fetch(self.admin, f'/commands/{name}')[1])
            self.assertEqual(set(refusal), {'command', 'error'})
            self.assertIn('without a login', refusal['error'])
        offered = re.findall(r'href="([^"]+)"', fetch(self.admin, '/commands')[1])
        self.assertLessEqual({'/commands/monitor', '/commands/leader'}, set(offered))
        for path in offered:
            page = fetch(self.admin, path)[1]
            self.assertIsNone(json.loads(page)['error'])
            self.assertNotRegex(page, PRIVATE, path)

    def test_a_token_is_a_login(self):
        tokens = self.folder / 'tokens'
        tokens.touch(mode=0o600)
        tokens.write_text('scraper\n')
        self.serve('--passwords', settings=[f'httpTokenFile={tokens}'])
        self.assertEqual(fetch(self.plain, '/metrics')[0], 401)
        self.assertIn('key="payroll"', fetch(self.plain, '/metrics', headers=TOKEN)[1])
        self.assertIn('/payroll', fetch(self.admin, '/commands/wchp', headers=TOKEN)[1])
        self.assertEqual(fetch(self.admin, '/record', headers=TOKEN)[0], 200)

    def test_a_certificate_is_no_login_where_only_passwords_are(self):
        self.serve('--passwords')
        known = self.client('known')
        config = self.server.config
        config.write_text(config.read_text().replace('x509,digest', 'digest'))
        self.server.restart_with()
        self.assertEqual(answered(self.server.port, known), OPEN_WORDS)
        page = fetch(self.server.port, '/metrics', known)[1]
        self.assertIn('\ntopod_serving 1\n', page)
        self.assertNotRegex(page, PRIVATE)
        self.assertIn('zk_payroll_quota', self.server.tool('four', 'mntr').out)

    def test_only_a_name_that_the_operator_has_written_opens_a_command(self):
        users = self.folder / 'users'
        users.touch(mode=0o600)
        users.write_text('app:secret\n')
        digest = {'enforce.auth.enabled': 'true', 'enforce.auth.schemes': 'digest'}
        sasl = {'sessionRequireClientSASLAuth': 'true', 'saslPasswordFile': users}
        for rule, listed, expected in (
                (digest, None, OPEN_WORDS), (sasl, '*', OPEN_WORDS),
                (digest, INIT_LIST, OPEN_WORDS),
                (digest, INIT_LIST + ',conf', OPEN_WORDS | {'conf'}),
                (sasl, '*,cons', OPEN_WORDS | {'cons', 'lcks', 'leas'}),
                (digest, 'stat,mntr', {'stat', 'mntr', 'srvr'}),
                (digest | {'enforce.auth.schemes': 'ip'}, '*', set(WORDS)), ({}, '*', set(WORDS))):
            config = rule | ({'4lw.commands.whitelist': listed} if listed else {})
            with self.subTest(config), Topod(config=config) as server:
                self.assertEqual(answered(server.port), expected)


class Certificates(AccessCase):

    HTTPS = ('admin.forceHttps=true', 'admin.needClientAuth=true')

    def test_a_revoked_one_is_refused_also_on_an_open_connection(self):
        other = Authority(self.folder / 'other')
        self.serve(settings=[*self.HTTPS, 'metricsProvider.ssl.need.client.auth=false'],
                   authorities=[other.certificate])
        context = self.client('scraper')
        namesake = context_of(self.ca, other.issue('scraper').both)
        namesake.load_verify_locations(self.https_ca.certificate)
        targets = {self.secure: '/metrics', self.admin: '/commands/srvr'}
        kept = {port: connect(port, context) for port in targets}
        for port, path in targets.items():
            self.addCleanup(kept[port].close)
            kept[port].connect()
            kept[port].auto_open = False
            self.assertEqual(ask(kept[port], path)[0], 200)
        self.server.tool('client', 'scraper', '--revoke')
        for port, path in targets.items():
            status, text = ask(kept[port], path)
            self.assertEqual(status, 401)
            self.assertIn('revoked', text)
            self.assertRaisesRegex(ssl.SSLError, 'REVOKED', fetch, port, path, context)
            self.assertEqual(fetch(port, path, namesake)[0], 200)

    def test_a_confined_one_learns_only_whether_the_server_serves(self):
        self.serve(settings=self.HTTPS)
        files = self.files(self.server, 'billing', '--prefix', '/billing')
        context = context_of(self.ca, files / 'billing.pem')
        context.load_verify_locations(self.https_ca.certificate)
        self.assertEqual(answered(self.server.port, context), {'ruok', 'isro', 'srvr'})
        for port, path in ((self.server.port, '/metrics'), (self.secure, '/metrics'),
                           (self.admin, '/record')):
            status, text = fetch(port, path, context)
            self.assertEqual(status, 403)
            self.assertIn('confined to a prefix', text)
        self.assertCountEqual(
            re.findall(r'/commands/(\w+)', fetch(self.admin, '/commands', context)[1]),
            ['ruok', 'is_read_only', 'server_stats'])
        self.assertIn('confined', fetch(self.admin, '/commands/monitor', context)[1])
        for words in ['sessions'], ['top'], ['doctor']:
            said = self.as_client(self.server, files, *words, code=None)
            self.assertNotEqual(said.code, 0)
            self.assertIn('confined to a prefix', said.out + said.err)


class Topoctl(MachinesCase):

    COMMANDS = (['status'], ['status', '--wait'], ['top'], ['sessions'], ['record'],
                ['member', 'can-stop', 1])

    def trouble(self, said):
        return {one['id'] for one in said.json if one['severity'] in ('problem', 'warning')}

    def test_it_works_with_a_certificate_and_says_what_a_password_cannot_do(self):
        machines = self.three('--passwords')
        machines[0].tool('status', '--wait')
        certificate = self.files(machines[0], 'ops', '--read-only')
        for words in self.COMMANDS:
            self.assertNotIn('login', machines[1].tool(*words).err)
            self.assertNotIn('login', self.as_client(machines[1], certificate, *words).err)
        expected = self.trouble(machines[1].tool('doctor', '-o', 'json', code=None))
        self.assertNotIn('server.unasked', expected)

        password = self.files(machines[0], 'web', '--password')
        members = machines[0].tool('status', '-o', 'json').json
        roles = {one['address']: one['role'] for one in members}
        follower = next(one for one in machines if roles[one.address] == 'follower')
        for words, code in ((['status'], 0), (['top'], 0), (['top', '--at', '-1m'], 5),
                            (['sessions'], 5), (['record'], 1), (['four', 'cons'], 1),
                            (['member', 'can-stop', 1], 7)):
            with self.subTest(words):
                said = self.as_client(follower, password, *words, code=code)
                self.assertIn('needs a login', said.out + said.err)
        said = self.as_client(follower, password, 'doctor', '-o', 'json', code=7)
        self.assertIn('needs a login', said.out)
        # A busy test machine may add findings about its speed.
        self.assertEqual(self.trouble(said) - expected - {'disk.slow', 'members.far'},
                         {'server.unasked'})

        next(one for one in machines if one is not follower).kill()
        await_that(lambda: self.as_client(follower, password, 'status', code=None).code == 7,
                   'status reports the missing member')

    def test_on_a_member_it_works_although_the_others_withhold_their_configuration(self):
        secret = self.folder / 'peer.secret'
        secret.touch(mode=0o600)
        secret.write_text('ab' * 32)
        machines = [self.machine() for _ in range(3)]
        lines = [f'server.{number}={one.door}:{number};{one.address}'
                 for number, one in enumerate(machines, 1)]
        for number, one in enumerate(machines, 1):
            one.data_dir.mkdir(parents=True)
            one.config.write_text('\n'.join([
                f'dataDir={one.data_dir}', f'serverId={number}', f'peerSecretFile={secret}',
                'initLimit=30', 'syncLimit=30', 'maxSessionTimeout=60000',
                'enforce.auth.enabled=true', 'enforce.auth.schemes=digest', *lines, '']))
            one.start()
        machines[0].await_serving()
        self.assertEqual(len(machines[0].tool('status', '--wait', '-o', 'json').json), 3)
        self.assertIn('locks of Vitess were not checked',
                      machines[0].tool('member', 'can-stop', 2).err)
        said = machines[0].tool('doctor', '-o', 'json', code=None)
        self.assertFalse(self.trouble(said) & {'server.unasked', 'server.alone', 'settings.differ',
                                               'file.other_members', 'quorum.lost', 'quorum.thin'})
        self.assertIn('good.quorum', {one['id'] for one in said.json})
        self.assertCountEqual(
            [one['servers'] for one in said.json if one['id'] == 'server.unasked'], [[2], [3]])
