"""topoctl and topobench with servers that speak TLS."""

import json
import pathlib
import subprocess
import sys
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.server import REPOSITORY, Topod, free_port, topod_binary
from local_certificates import Authority

from .tool import DEADLINE, ToolCase, run_tool, topoctl_binary

# Where all of the time is waited: so long, for the last attempt says why.
BRIEF = ('--request-timeout', '10')
OPERATOR = 'x509:CN=operator,O=Shop'


class Tls(ToolCase):
    """A server with a port for each, whose certificate has its address and no name."""

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory(prefix='tls-'))
        cls.folder = pathlib.Path(folder)
        authority = Authority(cls.folder / 'ours')
        cls.ca = authority.certificate
        cls.operator = authority.issue('operator', subject='/O=Shop/CN=operator')
        cls.expired = authority.issue('expired', days=0)
        server = authority.issue('server', names=('IP:127.0.0.1',))
        cls.others = Authority(cls.folder / 'theirs', 'another CA')
        cls.secure_port = free_port()
        cls.config = ToolCase.config | {
            'secureClientPort': cls.secure_port, 'ssl.keyStore.location': server.both,
            'ssl.trustStore.location': cls.ca}
        super().setUpClass()
        cls.secure = f'127.0.0.1:{cls.secure_port}'

    def options(self, ca=None, own=None, servers=None):
        own = own or self.operator
        return ('--servers', servers or self.secure, '--tls-ca', ca or self.ca,
                '--tls-cert', own.certificate, '--tls-key', own.key)

    def refused(self, code, *arguments):
        answer = run_tool('get', '/', *BRIEF, *arguments, code=code)
        self.assertEqual(answer.out, '')
        return answer.err

    def test_all_commands_speak_it(self):
        run_tool(*self.options(), 'put', '/tls/a', 'x')
        self.assertEqual(run_tool(*self.options(), 'get', '/tls/a').out, 'x\n')
        self.assertEqual(run_tool(*self.options(), 'four', 'ruok').out, 'imok\n')
        (status,) = run_tool(*self.options(), 'status', '-o', 'json').json
        self.assertEqual((status['address'], status['role']), (self.secure, 'standalone'))
        run_tool(*self.options(), 'doctor', code=None)
        self.assertIn('"event":"start"', run_tool(*self.options(), 'record').out)
        held = run_tool(*self.options(), 'lock', '/tls', '--', topoctl_binary(), *self.options(),
                        'locks', '/tls', '-o', 'json').json
        self.assertEqual([entry['holders'][0]['server'] for entry in held], [self.secure])

    def test_the_configuration_file_has_it_for_a_toposphere_and_for_a_cell(self):
        config = self.folder / 'topoctl.conf'
        config.write_text(f'default = here\n[here]\nservers = {self.secure}\nroot = /sphere\n'
                          f'tls-ca = {self.ca}\ntls-cert = {self.operator.both}\n'
                          '[here/plain]\n')
        env = {'TOPOCTL_CONFIG': str(config)}
        run_tool('put', '/sphere/x', 'y', env=env)
        for cell, servers in (('closed', self.secure), ('plain', self.server.address)):
            run_tool('cell', 'add', cell, '--cell-servers', servers, '--cell-root', '/', env=env)
            self.assertEqual(run_tool('--cell', cell, 'get', '/sphere/x', env=env).out, 'y\n')
        # What the command line says counts.
        self.assertIn('not signed by any CA in', run_tool(
            '--tls-ca', self.others.certificate, 'get', '/sphere/x', env=env, code=5).err)

    def test_servers_without_tls_have_a_section_of_their_own(self):
        config = self.folder / 'two.conf'
        with Topod() as other:
            config.write_text(f'default = here\n[old]\nservers = {other.address}\n'
                              f'[here]\nservers = {self.secure}\n'
                              f'tls-ca = {self.ca}\ntls-cert = {self.operator.both}\n')
            env = {'TOPOCTL_CONFIG': str(config)}
            run_tool('--sphere', 'old', 'put', '/moved', 'x', env=env)
            run_tool('copy', 'old:/moved', 'here:/moved', env=env)
            self.assertEqual(run_tool('get', '/moved', env=env).out, 'x\n')
            # Named by their address they are taken for some of the default toposphere.
            self.assertIn('a plain-text port', run_tool(
                *BRIEF, 'copy', f'{other.address}/moved', 'here:/other', env=env, code=3).err)

    def test_a_server_that_does_not_prove_itself_is_not_spoken_with(self):
        said = self.refused(5, *self.options(ca=self.others.certificate))
        self.assertIn("the server's certificate is not signed by any CA in "
                      f'{self.others.certificate}',
                      said)
        elsewhere = f'localhost:{self.secure_port}'
        self.assertIn("the server's certificate is not valid for localhost",
                      self.refused(5, *self.options(servers=elsewhere)))
        status = run_tool(*self.options(ca=self.others.certificate), 'status', code=3)
        self.assertIn('not signed by any CA in', status.err)
        self.assertIn('unknown', status.out)

    def test_a_refused_certificate_is_told(self):
        self.assertIn('the server rejected the client certificate: it has expired',
                      self.refused(5, *self.options(own=self.expired)))
        stranger = self.others.issue('stranger')
        self.assertIn('it does not trust the CA that signed it',
                      self.refused(5, *self.options(own=stranger)))
        without = ('--servers', self.secure, '--tls-ca', self.ca)
        self.assertIn('the server requires a client certificate',
                      self.refused(5, *without))
        self.assertIn('the server requires a client certificate',
                      run_tool(*without, 'four', 'ruok', code=3).err)

    def test_a_port_of_the_other_kind_is_told(self):
        with ThreadPoolExecutor() as pool:
            plain = pool.submit(self.refused, 3, *self.options(servers=self.server.address))
            closed = pool.submit(self.refused, 3, '--servers', self.secure)
        self.assertIn('a plain-text port', plain.result())
        self.assertIn('give the CA of', closed.result())
        for word in ('srvr', 'hash', 'xxxx'):
            said = run_tool('--servers', self.secure, 'four', word, code=1).err
            self.assertIn('if this is a TLS port, give the CA', said)

    def test_a_certificate_that_has_expired_is_what_is_to_be_mended(self):
        found = run_tool(*self.options(own=self.expired), 'doctor', '-o', 'json', code=3).json
        self.assertEqual([one['advice'] for one in found],
                         ['fix the certificate, then run `topoctl doctor` again'])

    def test_wrong_files_are_wrong_usage(self):
        self.assertIn('--tls-ca', self.refused(2, '--tls-cert', self.operator.certificate))
        self.assertIn('there is no file', self.refused(2, '--tls-ca', self.folder / 'nowhere'))
        self.assertIn('has no certificate', self.refused(2, '--tls-ca', self.operator.key))
        self.assertIn('has no private key', self.refused(
            2, '--tls-ca', self.ca, '--tls-cert', self.operator.certificate))
        self.assertIn('does not belong', self.refused(
            2, '--tls-ca', self.ca, '--tls-cert', self.operator.certificate,
            '--tls-key', self.expired.key))

    def test_files_are_read_as_windows_saves_them(self):
        for encoding in ('utf-16', 'utf-8-sig'):
            ca, own = self.folder / 'windows.ca', self.folder / 'windows.pem'
            for copy, original in ((ca, self.ca), (own, self.operator.both)):
                copy.write_text(original.read_text(), encoding=encoding, newline='\r\n')
            run_tool('--servers', self.secure, '--tls-ca', ca, '--tls-cert', own, 'get', '/')

    def test_keys_may_come_out_of_a_pipe(self):
        # The same server twice: a connection to each.
        command = ('exec "$0" --servers "$1" --tls-ca "$2" --tls-cert "$3" --tls-key <(cat "$4") '
                   'diff /zookeeper "$1,$1/zookeeper"')
        done = subprocess.run(
            ['bash', '-c', command, topoctl_binary(), self.secure, self.ca,
             self.operator.certificate, self.operator.key],
            capture_output=True, text=True, timeout=DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_what_is_new_below_a_znode_of_ours_is_ours(self):
        top = '/protected'
        run_tool(*self.options(), 'put', top, '', '--acl', 'auth::cdrwa')
        run_tool(*self.options(), 'put', f'{top}/a/b', 'x')
        for path in (top, f'{top}/a', f'{top}/a/b'):
            shown = json.loads(run_tool(*self.options(), 'stat', path, '-o', 'json').out)
            self.assertEqual(shown['acl'], [f'{OPERATOR}:cdrwa'])
        self.tool('get', f'{top}/a/b', code=5)

    def test_a_subject_may_be_written_as_openssl_prints_it(self):
        for number, subject in enumerate(('/O=Shop/CN=operator', 'O = Shop, CN = operator',
                                          'CN=operator, O=Shop')):
            path = f'/spelled{number}'
            run_tool(*self.options(), 'put', path, 'x')
            done = run_tool(*self.options(), 'acl', 'set', path, f'x509:{subject}:cdrwa')
            self.assertEqual(done.err, '')
            self.assertEqual(run_tool(*self.options(), 'get', path).out, 'x\n')
            self.tool('get', path, code=5)

    def test_topobench_speaks_it(self):
        topobench = topoctl_binary().parents[1] / 'bench' / 'topobench'
        done = subprocess.run(
            [topobench, 'reads', '--seconds', '0.2', '--warmup', '0', '--json',
             *map(str, self.options())], capture_output=True, text=True, timeout=DEADLINE,
            check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        done = subprocess.run([topobench, 'reads', '--servers', self.secure], timeout=DEADLINE,
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn('give the CA', done.stderr)


class ClosedCell(unittest.TestCase):
    """tools/cell up --tls"""

    def test_it_lets_topoctl_in_and_nobody_without_a_certificate(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix='cell-'))
        self.addCleanup(self.cell, folder, 'down')
        up = self.cell(folder, 'up', '--tls', '--binary', topod_binary())
        self.assertEqual(up.returncode, 0, up.stderr)
        servers, export = up.stdout.splitlines()
        name, config = export.removeprefix('export ').split('=')
        members = run_tool('status', '-o', 'json', env={name: config}).json
        self.assertEqual([member['address'] for member in members], servers.split(','))
        self.assertEqual(sorted(member['role'] for member in members),
                         ['follower', 'follower', 'leader'])
        run_tool('--servers', servers, '--request-timeout', '1', 'get', '/', code=3)
        run_tool('--servers', servers, '--tls-ca', f'{folder}/cell/keys/ca.pem', 'get', '/',
                 code=5)

    @staticmethod
    def cell(folder, *words):
        return subprocess.run([sys.executable, REPOSITORY / 'tools' / 'cell', '--dir',
                               f'{folder}/cell', *words], capture_output=True, text=True,
                              timeout=DEADLINE, check=False)
