"""Logins by SASL: who gets in, as whom, and what those see who do not."""

import hashlib
import os
import signal
import struct
from unittest import mock

from c_client.secure import SecureProgram
from harness import records
from harness.awaiting import DEADLINE_S, await_log, await_that
from harness.codes import Err
from harness.server import Topod
from harness.tap import TapCase
from harness.wire import Closed
from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import NoAuthError
from kazoo.security import make_acl
from topoctl.tool import run_tool

from .java import log_in
from .kdc import REALM, Kdc

# Longer than a client or the server may get no processor.
SESSION_TIMEOUT_S = 60
DIGEST_REALM = 'zk-sasl-md5'
URI = f'zookeeper/{DIGEST_REALM}'
NULL_TOKEN = struct.pack('>i', -1)
# Names as people should not have them. The first is that of a server's JAAS file.
PASSWORDS = {'bob': 'b"ob', 'al"i,ce\\': 's,e=c "r\\et', 'zoë': 'pässword', 'super': 'root'}


def quoted(text):
    return '"' + text.replace('\\', '\\\\').replace('"', '\\"') + '"'


def write_private(path, text):
    path.touch(mode=0o600)
    path.write_text(text, encoding='utf-8')
    return path


def serve(case, config, environment=None):
    """A server for all tests of the class."""
    server = Topod(config=config, environment=environment)
    case.addClassCleanup(server.close)
    return server


def md5(*parts):
    return hashlib.md5(b':'.join(part if isinstance(part, bytes) else part.encode()
                                 for part in parts))


def digest_response(challenge, user, password, **more):
    """What a client answers to `challenge`."""
    fields = dict(field.split('=', 1) for field in challenge.decode().split(','))
    nonce = fields['nonce'].strip('"')
    a1 = [md5(user, DIGEST_REALM, password).digest(), nonce, 'cnonce']
    if 'authzid' in more:
        a1.append(more['authzid'])
    proof = md5(md5(*a1).hexdigest(), nonce, '00000001', 'cnonce', 'auth',
                md5('AUTHENTICATE', URI).hexdigest()).hexdigest()
    said = {'username': user, 'realm': DIGEST_REALM, 'nonce': nonce, 'cnonce': 'cnonce',
            'digest-uri': URI, **more}
    text = ','.join(f'{name}={quoted(value)}' for name, value in said.items())
    return f'{text},nc=00000001,qop=auth,response={proof}'.encode()


class SaslCase(TapCase):

    def log_in(self, client, user, password, **more):
        """The reply to the last token of a login by DIGEST-MD5."""
        challenge = client.call(records.sasl(b''))
        return client.exchange(records.sasl(digest_response(challenge, user, password, **more)))

    def topoctl(self, login, *words, **more):
        """Run with this line as its credentials."""
        auth = write_private(self.server.folder / 'auth', f'{login}\n')
        return run_tool('--servers', f'localhost:{self.server.port}', '--auth-file', auth, *words,
                        **more)

    def kazoo(self, **options):
        client = KazooClient(self.server.address, timeout=SESSION_TIMEOUT_S, sasl_options=options)
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        return client


class Passwords(SaslCase):

    @classmethod
    def setUpClass(cls):
        server = serve(cls, {'superUser.1': 'zoë'})
        users = dict(PASSWORDS)
        jaas = write_private(server.folder / 'jaas.conf', (
            '/* as Apache has it */ Server {\n'
            '  org.apache.zookeeper.server.auth.DigestLoginModule required\n'
            f'    user_bob={quoted(users.pop("bob"))};\n}};\n'))
        cls.passwords = write_private(server.folder / 'passwords', '# who may log in\n' + ''.join(
            f'{user}:{password}\n' for user, password in users.items()))
        server.config |= {'jaasFile': jaas, 'saslPasswordFile': cls.passwords}
        cls.server = server.start()

    def test_javas_client_is_who_it_logs_in_as(self):
        logins = {f'user{i}': login for i, login in enumerate(PASSWORDS.items())}
        logins |= {'wrong': ('bob', 'bob'), 'unknown': ('eve', 'b"ob')}
        jaas = write_private(self.server.folder / 'client.conf', ''.join(
            f'{name} {{ org.apache.zookeeper.server.auth.DigestLoginModule required '
            f'username={quoted(user)} password={quoted(password)}; }};\n'
            for name, (user, password) in logins.items()))
        ended = log_in(self.server, jaas, logins, **{'file.encoding': 'UTF-8'})
        for name, (user, _) in logins.items():
            if name in ('wrong', 'unknown'):
                self.assertEqual(ended[name], 'AuthFailed', name)
            else:
                expected = f'SaslAuthenticated ip:127.0.0.1 sasl:{user}'
                expected += f' super:{user}' if user in ('zoë', 'super') else ''
                self.assertEqual(ended[name], expected)

    def test_kazoo_owns_what_it_creates_for_itself(self):
        bob = self.kazoo(mechanism='DIGEST-MD5', username='bob', password=PASSWORDS['bob'])
        bob.start(DEADLINE_S)
        bob.create('/bob', b'mine', acl=[make_acl('auth', '', all=True)])
        self.assertEqual([(acl.id.scheme, acl.id.id) for acl in bob.get_acls('/bob')[0]],
                         [('sasl', 'bob')])
        nobody = KazooClient(self.server.address, timeout=SESSION_TIMEOUT_S)
        self.addCleanup(nobody.close)
        self.addCleanup(nobody.stop)
        nobody.start(DEADLINE_S)
        with self.assertRaises(NoAuthError):
            nobody.get('/bob')
        self.assertEqual(bob.get('/bob')[0], b'mine')

    def test_the_c_client_is_who_it_logs_in_as(self):
        program = SecureProgram()
        self.addCleanup(program.remove)
        given = self.server.folder / 'given'
        for user, password in PASSWORDS.items():
            write_private(given, f'{password}\n')
            login = (self.server.address, 'DIGEST-MD5', DIGEST_REALM, user, given)
            self.run_program(program.path, 'login', *login, f'sasl:{user}')
        write_private(given, 'wrong\n')
        self.run_program(program.path, 'refusal', *login)

    def test_who_begins_with_the_challenge_of_an_earlier_login_gets_another(self):
        """As libsasl2 does at the second login of a process."""
        old = self.connect().call(records.sasl(b''))
        client = self.connect()
        challenge = client.call(records.sasl(digest_response(old, 'bob', PASSWORDS['bob'])))
        self.assertNotEqual(challenge, old)
        reply = client.exchange(records.sasl(digest_response(challenge, 'bob', PASSWORDS['bob'])))
        self.assertEqual(reply.err, Err.OK)

    def test_topoctl_is_who_it_logs_in_as(self):
        for number, (user, password) in enumerate(PASSWORDS.items()):
            path = f'/topoctl{number}'
            self.topoctl(f'sasl:{user}:{password}', 'put', path, 'x', '--acl', 'auth::cdrwa')
            listed = self.topoctl(f'sasl:{user}:{password}', 'acl', 'get', path, '-o', 'json').json
            self.assertEqual(listed, [{'path': path, 'acl': [f'sasl:{user}:cdrwa']}])
        refused = self.topoctl('sasl:bob:wrong', 'get', '/', code=5)
        self.assertIn('do not accept these credentials', refused.err)

    def test_a_wrong_password_is_answered_with_an_error_and_a_null_token(self):
        for user, password in (('bob', 'wrong'), ('eve', 'b"ob')):
            client = self.connect()
            reply = self.log_in(client, user, password)
            self.assertEqual((reply.zxid, reply.err, reply.body), (0, Err.AUTH_FAILED, NULL_TOKEN))
            with self.assertRaises(Closed):
                client.receive()
        self.assertIn('refused a SASL login reason="the password is wrong"',
                      self.server.log_text())
        self.assertNotIn('b"ob', self.server.log_text())

    def test_nobody_is_who_he_only_asks_to_be(self):
        reply = self.log_in(self.connect(), 'bob', PASSWORDS['bob'], authzid='super')
        self.assertEqual(reply.err, Err.AUTH_FAILED)
        reply = self.log_in(self.connect(), 'bob', PASSWORDS['bob'], authzid='bob')
        self.assertEqual(reply.err, Err.OK)

    def test_requests_behind_a_login_are_made_by_who_logged_in(self):
        client = self.connect()
        challenge = client.call(records.sasl(b''))
        client.send_all([
            records.sasl(digest_response(challenge, 'bob', PASSWORDS['bob'])),
            records.create('/behind', b'', acl=[records.Acl(31, 'auth', '')]),
            records.get_acl('/behind')])
        replies = [client.receive_reply() for _ in range(3)]
        self.assertEqual([reply.err for reply in replies], [Err.OK] * 3)
        self.assertIn(b'sasl', replies[2].body)

    def test_a_new_user_can_log_in_without_a_restart(self):
        self.assertEqual(self.log_in(self.connect(), 'new', 'comer').err, Err.AUTH_FAILED)
        # Counted before the change, for the server may find it by itself before it is told.
        read = self.server.log_text().count('reloaded the login files')
        with open(self.passwords, 'a', encoding='utf-8') as file:
            file.write('new:comer\n')
        self.server.process.send_signal(signal.SIGHUP)
        # Refused attempts would crowd the log, in which other tests look for theirs.
        await_log(self.server, lambda text: text.count('reloaded the login files') > read)
        await_that(lambda: self.log_in(self.connect(), 'new', 'comer').err == Err.OK,
                   'it may log in')


class Tolerance(SaslCase):
    """allowSaslFailedClients."""

    @classmethod
    def setUpClass(cls):
        server = serve(cls, {'allowSaslFailedClients': 'true'})
        server.config['saslPasswordFile'] = write_private(server.folder / 'passwords', 'bob:bob\n')
        cls.server = server.start()

    def test_who_cannot_log_in_is_nobody(self):
        client = self.connect()
        reply = self.log_in(client, 'bob', 'wrong')
        self.assertEqual((reply.err, reply.body), (Err.OK, NULL_TOKEN))
        self.assertEqual(client.call(records.who_am_i()), [('ip', '127.0.0.1')])

    def test_kazoo_does_not_try_for_ever(self):
        client = self.kazoo(mechanism='DIGEST-MD5', username='bob', password='wrong')
        states = []
        client.add_listener(states.append)
        client.start_async()  # start() raises when the session ends before it looks
        await_that(lambda: KazooState.LOST in states, 'the session is lost')


class Demand(SaslCase):
    """sessionRequireClientSASLAuth."""

    @classmethod
    def setUpClass(cls):
        server = serve(cls, {'sessionRequireClientSASLAuth': 'true'})
        server.config['saslPasswordFile'] = write_private(server.folder / 'passwords', 'bob:bob\n')
        cls.server = server.start()

    def test_only_who_has_logged_in_is_served(self):
        client = self.connect()
        self.assertEqual(self.log_in(client, 'bob', 'bob').err, Err.OK)
        self.assertEqual(client.get_children('/'), ['zookeeper'])
        reply = self.connect().exchange(records.exists('/'))
        self.assertEqual(reply.err, Err.AUTH_REQUIRED)

    def test_a_failed_login_is_told_what_is_required(self):
        reply = self.log_in(self.connect(), 'bob', 'wrong')
        self.assertEqual((reply.err, reply.body),
                         (Err.AUTH_REQUIRED, NULL_TOKEN))


class Kerberos(SaslCase):

    @classmethod
    def setUpClass(cls):
        cls.kdc = Kdc()
        cls.addClassCleanup(cls.kdc.close)
        cls.kdc.start()
        service = cls.kdc.add('server.keytab', 'zookeeper/localhost', 'zookeeper/127.0.0.1')
        cls.clients = cls.kdc.add('clients.keytab', 'alice/host1.example.com', 'root')
        cls.server = serve(cls, {'saslKeytab': service, 'superUser': f'root@{REALM}'},
                           cls.kdc.environment).start()

    def test_javas_client_is_its_principal(self):
        logins = {'alice': f'alice/host1.example.com@{REALM}', 'root': f'root@{REALM}'}
        jaas = write_private(self.kdc.folder / 'client.conf', ''.join(
            f'{name} {{ com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true '
            f'storeKey=true useTicketCache=false keyTab="{self.clients}" '
            f'principal="{principal}"; }};\n'
            for name, principal in logins.items()))
        ended = log_in(self.server, jaas, logins, **{
            'java.security.krb5.conf': self.kdc.config,
            'zookeeper.server.principal': f'zookeeper/localhost@{REALM}'})
        self.assertEqual(ended, {
            'alice': f'SaslAuthenticated ip:127.0.0.1 sasl:{logins["alice"]}',
            'root': f'SaslAuthenticated ip:127.0.0.1 sasl:{logins["root"]} super:{logins["root"]}'})

    def test_kazoo_is_its_principal_whoever_it_asks_to_be(self):
        with mock.patch.dict(os.environ, self.kdc.environment):
            self.kdc.log_in('alice/host1.example.com', self.clients)
            client = self.kazoo(mechanism='GSSAPI', authorization_id=f'root@{REALM}')
            client.start(DEADLINE_S)
            client.create('/alice', b'', acl=[make_acl('auth', '', all=True)])
            self.assertEqual([(acl.id.scheme, acl.id.id) for acl in client.get_acls('/alice')[0]],
                             [('sasl', f'alice/host1.example.com@{REALM}')])

    def test_the_c_client_is_its_principal(self):
        program = SecureProgram()
        self.addCleanup(program.remove)
        self.kdc.log_in('alice/host1.example.com', self.clients)
        self.run_program(program.path, 'login', self.server.address, 'GSSAPI', 'localhost', '', '',
                         f'sasl:alice/host1.example.com@{REALM}',
                         env={**os.environ, **self.kdc.environment})

    def test_topoctl_is_its_principal(self):
        self.kdc.log_in('alice/host1.example.com', self.clients)
        self.topoctl('kerberos:', 'put', '/topoctl', 'x', '--acl', 'auth::cdrwa',
                     env=self.kdc.environment)
        listed = self.topoctl('kerberos:', 'acl', 'get', '/topoctl', '-o', 'json',
                              env=self.kdc.environment).json
        self.assertEqual(listed[0]['acl'], [f'sasl:alice/host1.example.com@{REALM}:cdrwa'])
        without = self.kdc.environment | {'KRB5CCNAME': str(self.kdc.folder / 'none')}
        refused = self.topoctl('kerberos:', 'get', '/', env=without, code=5)
        self.assertIn('Kerberos login failed: No Kerberos credentials available', refused.err)

    def test_what_is_no_ticket_is_refused(self):
        client = self.connect()
        reply = client.exchange(records.sasl(b'\x60\x03abc'))
        self.assertEqual((reply.err, reply.body), (Err.AUTH_FAILED, NULL_TOKEN))

    def test_there_are_no_logins_by_password(self):
        reply = self.connect().exchange(records.sasl(b''))
        self.assertEqual((reply.err, reply.body), (Err.AUTH_FAILED, NULL_TOKEN))
