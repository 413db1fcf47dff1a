"""Who is refused, and that the log says why: clients often cannot."""

import contextlib
import ssl
import subprocess

from harness.awaiting import await_log

from .secure_case import DEADLINE, SecureCase, SecureServer


class Refusals(SecureCase):

    @classmethod
    def settings(cls):
        return {'ssl.crl': 'true', 'ssl.crlFile': cls.certificates.revoked}

    def assert_refused(self, context, *logged):
        self.assertEqual(self.word(context), b'')
        self.wait_for_log('refused a client', *logged)
        self.assert_serves()

    def test_an_expired_certificate(self):
        expired = self.certificates.authority.issue('expired', days=0)
        self.assert_refused(self.context(expired.certificate, expired.key),
                            'certificate has expired', 'CN=expired', 'issuer="CN=local CA"')

    def test_one_that_is_not_valid_yet(self):
        certificate, key = self.certificates.from_the_future('future')
        self.assert_refused(self.context(certificate, key),
                            'certificate is not yet valid', 'CN=future')

    def test_one_of_another_authority(self):
        other = type(self.certificates.authority)(self.certificates.folder / 'other', 'other CA')
        stranger = other.issue('stranger')
        self.assert_refused(self.context(stranger.certificate, stranger.key),
                            'unable to get local issuer certificate', 'CN=stranger', 'other CA')

    def test_none(self):
        self.assert_refused(self.context(), 'reason=no_certificate')

    def test_a_protocol_that_is_too_old(self):
        client = self.certificates.client
        context = self.context(client.certificate, client.key)
        context.set_ciphers('ALL:@SECLEVEL=0')
        context.minimum_version = ssl.TLSVersion.TLSv1
        context.maximum_version = ssl.TLSVersion.TLSv1_1
        self.assert_refused(context, 'reason=protocol', 'unsupported protocol')

    def test_a_revoked_certificate_and_its_connection(self):
        thief = self.certificates.authority.issue('thief')
        client = self.kazoo(thief)
        lost = client.handler.event_object()
        client.add_listener(lambda _: lost.set())
        self.certificates.revoke(thief.certificate)
        self.server.process.send_signal(1)
        self.assertTrue(lost.wait(DEADLINE))
        self.wait_for_log('is no longer valid: certificate revoked')
        self.assert_refused(self.context(thief.certificate, thief.key), 'certificate revoked',
                            'CN=thief')

    def test_a_presented_certificate_that_expires_soon_is_logged(self):
        self.kazoo(self.certificates.authority.issue('brief', '/O=Shop/CN=brief', days=2))
        self.wait_for_log("a connected client's certificate expires soon", 'client=brief')

    def test_who_was_signed_by_a_revoked_authority(self):
        with self.new_lists():
            below = self.certificates.authority_below('below')
        client = below.issue('leaf')
        chain = below.folder / 'chain.pem'
        chain.write_text(client.certificate.read_text() + below.certificate.read_text())
        context = self.context(chain, client.key)
        self.assertEqual(self.word(context), b'imok')
        with self.new_lists():
            self.certificates.revoke(below.certificate)
        self.assert_refused(context, 'certificate revoked', 'CN=leaf')

    @contextlib.contextmanager
    def new_lists(self):
        """What is revoked meanwhile counts at the end."""
        # Counted before the change, for the server may find it by itself before it is told.
        told = self.server.log_text().count('loaded new TLS keys')
        yield
        self.server.process.send_signal(1)
        await_log(self.server, lambda text: text.count('loaded new TLS keys') > told)

    def test_nobody_who_leaves_when_he_is_through(self):
        """As a probe does. After ten failures its whole address would be slowed down."""
        client = self.certificates.client
        context = self.context(client.certificate, client.key)
        for _ in range(20):
            with self.plain() as connection:
                context.wrap_socket(connection, server_hostname='localhost').close()
        self.assert_serves()
        self.assertNotIn('aborted the handshake', self.server.log_text())

    def test_a_client_that_speaks_no_tls(self):
        with self.plain() as connection:
            connection.sendall(b'ruok')
            self.assertEqual(connection.recv(100), b'')
        self.wait_for_log('reason=not_tls')


class PlainPort(SecureCase):
    """A port that knows no TLS, or both."""

    @classmethod
    def settings(cls):
        return {'clientPort': 0}

    def test_tls_is_refused(self):
        self.assertEqual(self.word(self.context()), b'')
        self.wait_for_log('first bytes are a TLS handshake, but this is a plain-text port')

    def test_unless_it_is_configured(self):
        with SecureServer(self.certificates, {'clientPort': 0, 'client.portUnification': 'true',
                                              'ssl.clientAuth': 'want'}) as server:
            type(self).server, before = server, self.server
            try:
                self.assertEqual(self.word(self.context()), b'imok')
                self.assert_serves()
                with self.plain() as connection:
                    connection.sendall(b'ruok')
                    self.assertEqual(connection.recv(100), b'imok')
            finally:
                type(self).server = before


class Starting(SecureCase):

    def test_without_keys_it_names_the_key_to_set(self):
        server = SecureServer(self.certificates, {'ssl.keyStore.location': ''})
        self.addCleanup(server.close)
        with self.assertRaisesRegex(Exception, 'ssl.keyStore.location: expected'):
            server.start()

    def test_a_check_finds_files_that_cannot_be_used(self):
        keys = self.certificates
        config = self.server.folder / 'checked.cfg'
        good = {'dataDir': self.server.data_dir, 'secureClientPort': 0,
                'ssl.keyStore.location': keys.server.both, 'ssl.trustStore.location': keys.ca,
                'admin.serverPort': 0, 'admin.forceHttps': 'true',
                'ssl.quorum.keyStore.location': keys.server.both,
                'ssl.quorum.trustStore.location': keys.ca}
        # Without the HTTP status a server starts all the same.
        for key, path, starts in ((None, None, True), ('ssl.keyStore.location', keys.ca, False),
                                  ('ssl.quorum.keyStore.location', keys.ca, True),
                                  ('httpTokenFile', self.server.folder / 'none', False)):
            lines = good | ({key: path} if key else {})
            config.write_text(''.join(f'{name}={value}\n' for name, value in lines.items()))
            checked = subprocess.run([self.server.binary, '--config', config, '--check'],
                                     capture_output=True, text=True, timeout=DEADLINE)
            self.assertEqual(checked.returncode == 0, starts, checked.stderr)
            self.assertIn(str(path or ''), checked.stderr)
