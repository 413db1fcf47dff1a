"""etcdctl by TLS: a certificate says who it is, to etcd's clients as to others."""

import pathlib
import tempfile

from harness.awaiting import await_that
from harness.cases import differs_in_ensemble
from harness.codes import Perms
from harness.records import Acl
from harness.server import free_port
from local_certificates import Authority
from topoctl.tool import run_tool

from .serving import EtcdCase, etcdctl, start_etcdctl


@differs_in_ensemble('its members would need a port each')
class Tls(EtcdCase):

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory(prefix='etcd-tls-'))
        authority = Authority(pathlib.Path(folder))
        cls.ca = authority.certificate
        cls.tablet, cls.stranger = authority.issue('tablet'), authority.issue('stranger')
        cls.secure_port = free_port()
        cls.config = EtcdCase.config | {
            'secureClientPort': cls.secure_port,
            'ssl.trustStore.location': cls.ca,
            'ssl.keyStore.location': authority.issue('server').both}
        super().setUpClass()

    def connecting_as(self, who):
        own = (f'--cert={who.certificate}', f'--key={who.key}') if who else ()
        return f'https://127.0.0.1:{self.secure_port}', f'--cacert={self.ca}', *own

    def etcdctl_as(self, who, *arguments):
        return etcdctl(*self.connecting_as(who), *arguments)

    def test_a_certificate_opens_what_is_closed_to_others(self):
        self.connect().create(self.root, b'secret', acl=[Acl(Perms.ALL, 'x509', 'CN=tablet')])
        self.assertEqual(self.etcdctl_as(self.tablet, 'get', self.root).stdout,
                         f'{self.root}\nsecret\n')
        self.assertEqual(self.etcdctl_as(self.tablet, 'put', self.root, 'new').stdout, 'OK\n')
        refused = self.etcdctl_as(self.stranger, 'put', self.root, 'other')
        self.assertIn('permission denied', refused.stderr)

    def test_topoctl_names_the_certificates_of_a_holder_and_a_waiter(self):
        def listed(*command):
            return run_tool('--servers', self.server.address, *command, '-o', 'json').json

        start_etcdctl(self, *self.connecting_as(self.tablet), 'lock', self.root).stdout.readline()
        start_etcdctl(self, *self.connecting_as(self.stranger), 'lock', self.root)
        await_that(lambda: listed('locks', self.root)[0]['waiters'], 'the second client waits')
        lock, = listed('locks', self.root)
        logins = {one['session']: one['login'] for one in lock['holders'] + lock['waiters']}
        self.assertEqual(list(logins.values()), ['x509:CN=tablet', 'x509:CN=stranger'])
        self.assertEqual({one['session']: one['login'] for one in listed('sessions')
                          if one['session'] in logins}, logins)

    def test_nobody_without_a_certificate_gets_in(self):
        # It would go on trying.
        refused = self.etcdctl_as(None, '--command-timeout=2s', 'get', '/')
        self.assertNotEqual(refused.returncode, 0)
