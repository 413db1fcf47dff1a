"""topoctl client --read-only and --backup: what such a certificate can do, and that it stays so."""

import json
import subprocess

from harness.awaiting import await_that
from kazoo.exceptions import NoAuthError
from topoctl.tool import DEADLINE, run_tool

from .machines import MachinesCase


def etcdctl(machine, files, *words, stdin=''):
    (own,) = (path for path in files.iterdir() if path.name != 'ca.pem')
    return subprocess.run(
        ['etcdctl', f'--endpoints=https://{machine.address}', f'--cacert={files / "ca.pem"}',
         f'--cert={own}', f'--key={own}', '--dial-timeout=120s', '--command-timeout=120s',
         *map(str, words)],
        input=stdin, capture_output=True, text=True, timeout=DEADLINE, check=False)


def listed(machine):
    return {one['name']: (one['access'], one['state'])
            for one in machine.tool('client', '-o', 'json').json}


class Access(MachinesCase):

    def assert_only_reads(self, machine, files):
        await_that(lambda: self.as_client(machine, files, 'ls', '/', code=None).code == 0,
                   'the server uses the CA of this certificate')
        self.as_client(machine, files, 'put', '/written', 'x', code=5)

    def test_the_download_of_a_backup_certificate_restores_an_ensemble(self):
        machine = self.machine()
        machine.init()
        machine.tool('put', '/owner', 'shop')
        saved = self.folder / 'saved.topod'
        files = self.files(machine, 'nightly', '--backup')
        done = etcdctl(machine, files, 'snapshot', 'save', saved)
        self.assertEqual(done.returncode, 0, done.stderr)
        run_tool('restore', '--check', saved)
        self.as_client(machine, files, 'backup', self.folder / 'taken.topod')
        restored = self.machine()
        restored.init('--from-backup', self.folder / 'taken.topod',
                      '--authority', machine.folder / 'authority.pem')
        self.assertEqual(self.as_client(restored, files, 'get', '/owner').out.strip(), 'shop')
        self.assertEqual(listed(restored)['nightly'], ('backup', 'valid'))

    def test_refused_writes_and_downloads_are_audited(self):
        machine = self.machine()
        machine.init()
        log = self.folder / 'audit.log'
        machine.restart_with('audit.enable=true', f'auditFile={log}', 'auditFormat=json')
        files = self.files(machine, 'reader', '--read-only')
        kazoo = self.kazoo([machine], files, 'reader')
        self.assertRaises(NoAuthError, kazoo.create, '/' + 'z' * 5_000, b'secret')
        saved = self.folder / 'saved'
        for words in (['put', '/a', 'secret'], ['get', '/a'], ['del', 'b'], ['txn'],
                      ['lease', 'grant', 60], ['snapshot', 'save', saved]):
            etcdctl(machine, files, *words, stdin='\nput /new x\n\n\n')
        etcdctl(machine, self.files(machine, 'nightly', '--backup'), 'snapshot', 'save', saved)
        await_that(lambda: 'CN=nightly' in log.read_text(), 'the download is audited')

        def lines_of(name):
            return [(one['operation'], one.get('znode'), one['result'])
                    for one in map(json.loads, log.read_text().splitlines())
                    if f'x509:CN={name}' in one.get('users', ()) and one['ip'] == '127.0.0.1']

        self.assertEqual(lines_of('nightly'), [('backup', None, 'success')])
        self.assertEqual(lines_of('reader'), [(*one, 'failure') for one in (
            ('create', '/' + 'z' * 1_023), ('setData', '/a'), ('delete', '/%%etcd/b'),
            ('multiOperation', None), ('leaseGrant', None), ('backup', None))])
        self.assertNotIn('secret', log.read_text())

    def test_a_download_has_the_latest_write_or_is_refused(self):
        first, second, third = self.three()
        files = self.files(first, 'nightly', '--backup')
        third.restart_with('checkpointIntervalMs=60000')
        for value in ('old', 'new'):
            first.tool('put', '/app', value)
            saved = self.folder / f'{value}.topod'
            self.as_client(third, files, 'backup', saved)
            self.assertEqual(run_tool('get', '/app', '--from', saved).out.strip(), value)
        first.kill()
        second.kill()
        stale = self.folder / 'stale.topod'
        # The member may notice the loss before or during the request.
        self.assertRegex(self.as_client(third, files, 'backup', stale, code=3).err,
                         'no quorum|no leader')
        self.assertFalse(stale.exists())

    def test_renewal_rekey_and_revocation_keep_the_restriction(self):
        machine = self.machine()
        machine.init()
        first = self.files(machine, 'app', '--read-only')
        self.assert_only_reads(machine, self.files(machine, 'app'))
        machine.tool('rekey')
        self.assert_only_reads(machine, first)
        machine.tool('rekey', '--finish')
        self.assertEqual(listed(machine), {'app': ('read-only', 'locked out')})
        renewed = self.files(machine, 'app')
        self.assert_only_reads(machine, renewed)
        machine.tool('client', 'app', '--revoke')
        self.assertEqual(listed(machine), {'app': ('read-only', 'revoked')})
        self.assertIn('revoked', self.as_client(machine, renewed, 'ls', '/', code=5).err)
        self.assert_only_reads(machine, self.files(machine, 'app'))
        self.assertEqual(listed(machine), {'app': ('read-only', 'valid')})
        self.as_client(machine, self.files(machine, 'app', '--read-write'), 'put', '/written', 'x')

    def test_no_name_is_listed_with_less_access_than_it_has(self):
        machine = self.machine()
        machine.init('--passwords')
        out = ('--out', self.folder)
        self.files(machine, 'app')
        self.files(machine, 'web', '--password')
        for name in ('app', 'web'):
            self.assertIn(f'first run topoctl client {name} --revoke',
                          machine.tool('client', name, '--read-only', *out, code=6).err)
        machine.tool('client', 'app', '--revoke')
        self.assert_only_reads(machine, self.files(machine, 'app', '--read-only', '--days', 20))
        self.assertIn('a password cannot be restricted',
                      machine.tool('client', 'app', '--password', *out, code=6).err)
        for other in ('--password', '--backup', '--revoke'):
            machine.tool('client', 'new', '--read-only', other, code=2)
        self.assertEqual(listed(machine), {'app': ('read-only', 'expiring'),
                                           'web': ('read-write', 'password only')})
