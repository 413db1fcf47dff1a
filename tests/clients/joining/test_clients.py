"""topoctl client and rekey: who gets in, by the lines as they are printed, and who no more."""

import contextlib
import re
import shlex
import shutil
import subprocess

from harness.awaiting import await_log, await_that
from java_cli.cli import JavaCli
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError
from topoctl.text import OnTerminal, pasted
from topoctl.tool import DEADLINE, run_tool

from .machines import Counter, MachinesCase


def printed(text):
    """What stands behind each kind of client."""
    return dict(line.split(None, 1) for line in re.sub(r'\n +', ' ', text).splitlines()[1:])


class Clients(MachinesCase):

    def kazoo_as_printed(self, words):
        client = eval(words, {'KazooClient': KazooClient})
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        client.start(DEADLINE)
        return client

    def is_refused(self, machine, files):
        return self.as_client(machine, files, 'ls', '/', code=None).code == 5

    def test_the_hint_is_short_and_leads_to_the_flags_of_each_program(self):
        machine = self.machine()
        machine.init()
        client = ('client', 'app', '--prefix', '/app', '--out', self.folder / 'my files')
        everything = printed(machine.tool(*client, '-o', 'text').out)
        with OnTerminal(None, '--topod-config', machine.config, *client) as terminal:
            lines = terminal.read().splitlines()
        hint = [line for line in lines if not line.startswith('topoctl: ')]
        self.assertEqual(len(hint), 4, hint)
        issued = (self.folder / 'my files/app.pem').read_text()
        for program, flags in everything.items():
            self.assertIn(program.lower(), hint[1] + hint[2])
            answer = run_tool(*shlex.split(hint[-1])[1:-1], program)
            self.assertEqual(answer.out.split(), flags.partition('#')[0].split())
        self.assertEqual((self.folder / 'my files/app.pem').read_text(), issued)

    def test_each_line_works_as_it_is_printed(self):
        machines = self.three()
        self.enterContext(contextlib.chdir(self.folder))
        said = machines[1].tool('client', 'vtctld', '-o', 'text').out
        self.assertEqual(said.splitlines()[0], 'vtctld.pem, ca.pem')
        self.assertEqual([(self.folder / name).stat().st_mode & 0o777
                          for name in ('vtctld.pem', 'ca.pem')], [0o600, 0o644])
        flags = printed(said)
        run_tool(*flags['topoctl'].split(), 'put', '/owner', 'shop',
                 '--acl', 'x509:CN=vtctld:cdrwa')
        kazoo = self.kazoo_as_printed(flags['kazoo'])
        kazoo.sync('/')
        self.assertEqual(kazoo.get('/owner')[0], b'shop')
        java = JavaCli(machines[2], flags['Java'].split())
        self.addCleanup(java.close)
        self.assertEqual(java.run('set /owner java'), [])
        etcdctl = subprocess.run(['etcdctl', *flags['etcdctl'].split(), '--dial-timeout=120s',
                                  '--command-timeout=120s', 'get', '/owner'], capture_output=True,
                                 text=True, timeout=DEADLINE, check=True)
        self.assertEqual(etcdctl.stdout, '/owner\njava\n')
        self.assertIn('--topo-global-server-address=' + ','.join(one.address for one in machines),
                      flags['Vitess'])
        run_tool(*flags['topoctl'].split(), 'tree', '/')
        run_tool('--servers', machines[0].address, '--tls-ca', 'ca.pem', 'ls', '/', code=5)

    def test_file_names_are_quoted_for_the_shell_and_for_python(self):
        machine = self.machine()
        machine.init()
        directory = self.folder / "it's \\n $(touch pasted)"
        directory.mkdir()
        flags = printed(machine.tool('client', 'app', '--out', directory, '-o', 'text').out)
        run_tool(*pasted('topoctl ' + flags['topoctl'])[1:], 'put', '/owner', 'shop')
        self.assertEqual(self.kazoo_as_printed(flags['kazoo']).get('/owner')[0], b'shop')

    def test_who_is_revoked_is_closed_and_stays_out_and_gets_new_files(self):
        first, second = self.machine(), self.machine()
        second.join(first.init())
        old, other = self.files(first, 'app'), self.files(first, 'other')
        self.kazoo([second], old, 'app')
        for path in ('/zookeeper/clients', '/zookeeper/invitations'):
            self.as_client(first, old, 'get', path, code=5)
            with self.assertRaises(NoAuthError):
                self.kazoo([first], other, 'other').delete(path)
        first.tool('client', 'app', '--revoke')
        await_log(second, 'certificate is no longer valid: certificate revoked')
        new = self.files(second, 'app')
        second.kill()
        second.start()
        second.await_serving()
        for machine in (first, second):
            self.assertIn('revoked', self.as_client(machine, old, 'ls', '/', code=5).err)
            self.as_client(machine, new, 'ls', '/')
            self.as_client(machine, other, 'ls', '/')
        self.assertEqual([(one['name'], bool(one['revoked']))
                          for one in first.tool('client', '-o', 'json').json],
                         [('app', True), ('other', False)])

    def test_a_password_lets_in_who_was_given_one_and_nobody_else(self):
        first, second = self.machine(), self.machine()
        second.join(first.init('--passwords'))
        invented = self.folder / 'invented'
        shutil.copytree(self.files(first, 'app'), invented)
        (invented / 'app.pem').unlink()
        (invented / 'app.auth').write_text('digest:app:guess\n')
        self.assertTrue(self.is_refused(second, invented))
        self.enterContext(contextlib.chdir(self.folder))
        flags = printed(second.tool('client', 'app', '--password', '-o', 'text').out)
        second.tool('put', '/owner', 'shop')
        first.tool('member', 'list')  # it has seen all of that
        self.assertEqual(run_tool(*flags['topoctl'].split(), 'get', '/owner').out.strip(), 'shop')
        self.assertEqual(self.kazoo_as_printed(flags['kazoo']).get('/owner')[0], b'shop')
        self.assertTrue(self.is_refused(second, invented))
        self.assertNotEqual(run_tool('--servers', second.address, '--tls-ca', 'ca.pem', 'get',
                                     '/owner', code=None).code, 0)
        shutil.copy('app.auth', invented)
        self.assertFalse(self.is_refused(second, invented))
        second.tool('client', 'app', '--revoke')
        self.assertTrue(self.is_refused(second, invented))

    def test_the_end_of_a_certificate_is_told_and_a_context_is_kept(self):
        first = self.machine()
        first.init()
        home = {'HOME': str(self.folder)}
        first.tool('client', 'app', '--days', 20, '--context', '--out', self.folder, env=home)
        run_tool('put', '/mine', '', '--acl', 'auth::cdrwa', env=home)
        self.assertIn('CN=app', run_tool('acl', 'get', '/mine', env=home).out)
        self.assertIn("client app: the client's certificate expires at",
                      first.tool('doctor', code=7).out)
        first.kill()
        first.start()
        await_log(first, "certificate expires soon: renew it with topoctl client client=app")
        other = self.machine()
        other.init()
        self.assertIn('belongs to another ensemble',
                      other.tool('client', 'app', '--out', self.folder, code=6).err)

    def test_a_lost_ensemble_comes_back_with_its_saved_ca_and_a_backup(self):
        run_tool('init', '--secrets', self.folder / 'safe')
        run_tool('init', '--secrets', self.folder / 'safe', code=6)
        lost, again = self.machine(), self.machine()
        lost.init('--authority', self.folder / 'safe/authority.pem')
        files = self.files(lost, 'app')
        lost.tool('put', '/owner', 'shop')
        lost.kill()
        run_tool('backup', '--data-dir', lost.data_dir, self.folder / 'backup')
        again.init('--authority', self.folder / 'safe/authority.pem')
        again.kill()
        shutil.rmtree(again.data_dir)
        run_tool('restore', self.folder / 'backup', '--data-dir', again.data_dir)
        again.start()
        again.await_serving()
        second = self.machine()
        again.await_peer_port()
        second.join(again.invite())
        self.assertEqual(self.as_client(second, files, 'get', '/owner').out.strip(), 'shop')

    def test_after_a_theft_everything_is_made_anew_while_a_client_writes(self):
        first, second, third = machines = self.three()
        old = self.files(first, 'app')
        counter = Counter(self.kazoo(machines, old, 'app'))
        unused = first.invite()
        # The thief has the secrets, and is served as a guest.
        thief = self.machine()
        thief.join(first.invite())
        first.tool('member', 'remove', 4)
        pids = [machine.pids() for machine in machines]

        began = second.begin('rekey')
        self.assertEqual(began.stdout.readline(), 'On each other member, as root:\n')
        line = began.stdout.readline().split()[2:]
        first.tool('rekey', *line)
        self.assertIn('All 3 members have the new secret', third.tool('rekey', *line).out)
        self.assertIn('All 3 members have the new secret. When all clients have new '
                      'certificates, run: topoctl rekey --finish\n', began.stdout.read())
        self.assertEqual(began.wait(DEADLINE), 0)
        for name in ('peer.secret', 'authority.pem'):
            self.assertEqual(len({(one.folder / name).read_text() for one in machines}), 1)
            self.assertNotEqual((first.folder / name).read_text(),
                                (thief.folder / name).read_text())
        await_that(lambda: 'linked' not in thief.tool('four', 'srvr').out, 'the thief is cut off')
        self.assertIn('does not know this token', self.machine().join(unused, code=5).err)
        self.assertIn('has expired', self.machine().join(line, code=5).err)

        new = self.files(third, 'new')
        for machine in machines:
            await_that(lambda: not self.is_refused(machine, new), 'it shows the new CA')
            self.as_client(machine, old, 'ls', '/')
        count = counter.finish()
        self.assertIn('get new certificates: app', first.tool('rekey', '--finish').out)
        for machine in machines:
            machine.tool('member', 'list')  # it has seen that
            self.assertTrue(self.is_refused(machine, old))
            self.assertEqual(self.as_client(machine, new, 'get', '/count').out.strip(), count)
        self.assertEqual([machine.pids() for machine in machines], pids)
