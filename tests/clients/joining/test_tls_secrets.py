"""Certificates whose key is in a second file, as in a Kubernetes TLS Secret."""

import os
import signal
import socket
import ssl
import subprocess

from harness.awaiting import await_log, await_that
from harness.server import LOOPBACK, topod_binary
from tls.certificates import openssl
from topoctl.tool import DEADLINE, run_tool

from .machines import MachinesCase

PKCS1 = ('genrsa', '-traditional')
SEC1 = ('ecparam', '-genkey', '-name', 'prime256v1')
PKCS8 = ('genpkey', '-algorithm', 'ed25519')
# The extensions of a CA from cert-manager. Helm's genCA adds the extended key usages.
CA = ('basicConstraints=critical,CA:TRUE',
      'keyUsage=critical,digitalSignature,keyEncipherment,keyCertSign')
HELM_CA = (*CA, 'extendedKeyUsage=serverAuth,clientAuth')
LEAF = ('basicConstraints=critical,CA:FALSE', f'subjectAltName=IP:{LOOPBACK}')


class TlsSecrets(MachinesCase):

    def pair(self, name, extensions, issuer=None, key=SEC1, chain=()):
        """Writes tls.crt and tls.key into a new directory, and returns the first."""
        crt = self.folder / name / 'tls.crt'
        crt.parent.mkdir()
        openssl(*key, '-out', crt.with_suffix('.key'))
        crt.with_suffix('.key').chmod(0o440)
        signer = ('-CA', issuer, '-CAkey', issuer.with_suffix('.key')) if issuer else ()
        openssl('req', '-x509', '-config', '/dev/null', '-key', crt.with_suffix('.key'), *signer,
                '-subj', f'/CN={name}', '-days', 365, '-out', crt,
                *(word for one in extensions for word in ('-addext', one)))
        crt.write_text(''.join(one.read_text() for one in (crt, *chain)))
        return crt

    def mount(self, crt):
        """Switches both files at once, as the kubelet does."""
        secret = self.folder / 'secret'
        if not secret.exists():
            secret.mkdir()
            for name in ('tls.crt', 'tls.key'):
                (secret / name).symlink_to(f'..data/{name}')
        (secret / '..new').symlink_to(crt.parent)
        (secret / '..new').rename(secret / '..data')
        return secret / 'tls.crt'

    def configured(self, *settings):
        machine = self.machine()
        machine.folder.mkdir()
        secret = machine.folder / 'peer.secret'
        secret.write_text('what only members know\n')
        secret.chmod(0o600)
        machine.config.write_text('\n'.join([
            f'dataDir={machine.data_dir}', f'secureClientPort={machine.port}',
            f'secureClientPortAddress={LOOPBACK}', f'peerSecretFile={secret}', *settings, '']))
        return machine

    def serving(self, *settings):
        machine = self.configured(*settings)
        machine.start()
        machine.await_serving()
        return machine

    def ls(self, machine, ca, crt, code=0):
        return run_tool('--servers', machine.address, '--tls-ca', ca, '--tls-cert', crt, 'ls', '/',
                        code=code)

    def server_name(self, machine, ca, crt):
        """The common name of the server's certificate, verified up to a root."""
        context = ssl.create_default_context(cafile=ca)
        context.load_cert_chain(crt, crt.with_suffix('.key'))
        with socket.create_connection((LOOPBACK, machine.port), DEADLINE) as plain, \
                context.wrap_socket(plain, server_hostname=LOOPBACK) as secure:
            return secure.getpeercert()['subject'][0][0][1]

    def test_servers_and_clients_read_each_key_format(self):
        ca = self.pair('ca', CA)
        for key in (PKCS1, SEC1, PKCS8):
            with self.subTest(key[0]):
                crt = self.pair(key[0], LEAF, ca, key)
                machine = self.serving(f'ssl.keyStore.location={crt}',
                                       f'ssl.trustStore.location={ca}')
                self.ls(machine, ca, crt)

    def test_a_renewal_is_loaded_once_both_files_match(self):
        ca = self.pair('ca', CA)
        first, second, third = (self.pair(name, LEAF, ca) for name in ('first', 'second', 'third'))
        crt = self.mount(first)
        machine = self.serving(f'ssl.keyStore.location={crt}', f'ssl.trustStore.location={ca}')
        self.mount(second)
        os.kill(machine.pids()[0], signal.SIGHUP)
        await_that(lambda: self.server_name(machine, ca, first) == 'second', 'the swap is seen')
        # No signal follows: the change of the key file alone must cause a reload.
        third.with_suffix('.key').rename(second.with_suffix('.key'))
        await_log(machine, f'{crt} with {crt.with_suffix(".key")} has a private key that does not')
        self.assertEqual(self.server_name(machine, ca, first), 'second')
        third.rename(second)
        os.kill(machine.pids()[0], signal.SIGHUP)
        await_that(lambda: self.server_name(machine, ca, first) == 'third', 'the pair is loaded')

    def test_errors_name_both_files(self):
        crt = self.pair('ca', CA)
        key = crt.with_suffix('.key')

        def assert_refused(words):
            for setting in ('authorityFile', 'ssl.keyStore.location'):
                machine = self.configured(f'{setting}={crt}', f'ssl.trustStore.location={crt}')
                ended = subprocess.run([topod_binary(), '--config', machine.config], text=True,
                                       capture_output=True, timeout=DEADLINE)
                self.assertIn(f'{setting}: {words}', ended.stderr)

        key.chmod(0o444)
        assert_refused(f'{key}, the key file of {crt}, holds a private key that others can read')
        key.unlink()
        missing = f'{crt} has no private key, and {key} cannot be read'
        assert_refused(missing)
        self.assertIn(missing, self.ls(self.machine(), crt, crt, code=2).err)

    def test_the_ca_of_helm_or_cert_manager_signs(self):
        for ca in (self.pair('helm', HELM_CA, key=PKCS1), self.pair('manager', CA)):
            with self.subTest(ca.parent.name):
                machine = self.serving(f'authorityFile={ca}')
                self.as_client(machine, self.files(machine, 'vitess'), 'ls', '/')
                outside = self.pair(f'of-{ca.parent.name}', LEAF, ca)
                self.ls(machine, ca, outside)
                self.server_name(machine, ca, outside)
                before = ca.read_text()
                self.assertIn('nothing was changed', machine.tool('rekey', code=6).err)
                self.assertEqual(ca.read_text(), before)

    def test_the_issuers_of_an_intermediate_ca_are_sent_but_not_trusted(self):
        root = self.pair('root', CA)
        upper = self.pair('upper', CA, root)
        ca = self.pair('issuing', CA, upper, chain=(upper, root))
        machine = self.serving(f'authorityFile={ca}')
        self.as_client(machine, self.files(machine, 'vitess'), 'ls', '/')
        inside = self.pair('inside', LEAF, ca, chain=(ca,))
        self.ls(machine, root, inside)
        self.server_name(machine, root, inside)
        for issuer in (root, upper):
            stranger = self.pair(f'of-{issuer.parent.name}', LEAF, issuer, chain=(issuer,))
            self.assertNotEqual(self.ls(machine, root, stranger, code=None).code, 0)

    def test_init_and_join_take_the_key_along(self):
        ca = self.pair('ca', HELM_CA, key=PKCS1)
        first, second = self.machine(), self.machine()
        line = first.init('--authority', ca)
        first.restart_with(f'authorityFile={ca}')
        first.await_peer_port()
        second.join(line)
        self.ls(second, ca, self.pair('client', LEAF, ca))
