"""What people type from zkCli, etcdctl and kubectl works, or is answered with a suggestion."""

import pathlib
import re
import socket
import subprocess
import tempfile

from harness.server import Topod, free_port
from harness.wire import server_zxid

from .text import OnTerminal
from .tool import DEADLINE, PATIENT, ToolCase, run_tool, topoctl_binary, write_topology

# Each prints the same as topoctl's own form. SERVER stands for the server's address.
ALIASES = {
    '-server SERVER ls /a': 'ls /a',
    '--endpoints SERVER get /a': 'get /a',
    '--endpoints=http://SERVER get /a': 'get /a',
    'get /a --endpoints http://SERVER/,SERVER': 'get /a',
    '--server zk://SERVER get /a': 'get /a',
    '--command-timeout=90s get /a': 'get /a',
    '--request-timeout 2m get /a': 'get /a',
    '--request-timeout 60000ms get /a': 'get /a',
    'get /a -w json': 'get /a -o json',
    'get -w table /a': 'get /a',
    '--write-out=json ls /a': 'ls /a -o json',
    'cat /a': 'get /a',
    'ls -R /a': 'find /a',
    'ls /a -R': 'find /a',
    'getAcl /a': 'acl get /a',
    'version': '--version',
    'ruok': 'four ruok',
    'members': 'member list',
    'member ls': 'member list',
    'member -o json ls': 'member list -o json',
    'get nodes': 'member list',
    'get cells': 'cells',
    'get keyspaces': 'keyspaces',
    'get shards -o text': 'shards -o text',
    'get tablets -k commerce': 'tablets -k commerce',
    'delete --dry-run /a/b': 'rm --dry-run /a/b',
    'del --dry-run /a/b': 'rm --dry-run /a/b',
    'deleteall --dry-run /a': 'rm -r --dry-run /a',
    'rmr --dry-run /a': 'rm -r --dry-run /a',
    'rm -R --dry-run /a': 'rm -r --dry-run /a',
    'help delete': 'rm --help',
    'member rm --help': 'member remove --help',
    'endpoint status --help': 'status --help',
    'endpoint health --help': 'status --help',
    'cluster-info --help': 'status --help',
    'snapshot save --help': 'backup --help',
    'snapshot restore --help': 'restore --help',
    'snapshot status /nonexistent': 'restore --check /nonexistent',
    '--cacert /nonexistent ls /': '--tls-ca /nonexistent ls /',
    '--cert=/nonexistent ls /': '--tls-cert /nonexistent ls /',
    '--key /nonexistent ls /': '--tls-key /nonexistent ls /',
    '--sphere nowhere ls /': '--context nowhere ls /',
}

SUGGESTIONS = {
    'create /new x': 'topoctl put --create',
    'create -e /new': 'topoctl put --create',
    'set /a': 'topoctl put --update',
    'setAcl /a world:anyone:r': 'topoctl acl set',
    'get -s /a': 'topoctl stat',
    'ls -s /a': 'topoctl stat',
    'get -w /a': 'topoctl watch',
    'addWatch /a': 'topoctl watch -r',
    'getEphemerals': 'topoctl find --ephemeral',
    'getAllChildrenNumber /a': 'topoctl du',
    'reconfig -remove 3': 'topoctl member',
    'config': 'topoctl member list',
    'addauth digest me:secret': '--auth-file',
    'connect host:2181': '--servers',
    '-timeout 5000 ls /': '--request-timeout',
    'cons': 'topoctl sessions',
    'get --prefix /a': 'topoctl tree --values',
    'get /a --keys-only': 'topoctl find',
    'get /a --rev=5': 'topoctl get --at',
    'get /a --print-value-only': 'topoctl get --raw',
    'del --prefix /a': 'topoctl rm -r',
    'del /a/b --prefix': 'topoctl rm -r',
    'watch --prefix /a': 'topoctl watch -r',
    'put /a x --lease=1f': 'topoctl put --ttl',
    'lease list': 'topoctl sessions',
    'member update 1': 'topoctl member move',
    'move-leader 2': 'topoctl leader move',
    'make-mirror host:2181': 'topoctl mirror',
    'alarm list': 'topoctl doctor',
    'health': 'topoctl doctor',
    'user add me': 'topoctl client',
    'endpoint hashkv': 'topoctl status',
    '--user=me:secret get /a': '--auth-file',
    '--user me:secret del /a/b': '--auth-file',
    'rm -rf /a': '--yes',
    'cp /a /c': 'topoctl copy',
    'mv /a /c': 'topoctl copy',
    'describe commerce': 'topoctl show',
    'apply -f x.json': 'topoctl import',
    'drain 1': 'topoctl member can-stop',
    'tablets --namespace zone1': '--cell',
    # Typos
    'staus': 'topoctl status',
    'docter': 'topoctl doctor',
    'sess': 'topoctl sessions',
    'LS /': 'topoctl ls',
    'delte /a/b': 'topoctl rm',
    'getacl /a': 'topoctl acl get',
    'help tabelts': 'topoctl tablets',
    'member lsit': 'topoctl member list',
    'acl gte /a': 'topoctl acl get',
    'locks brake /a': 'topoctl locks break',
    'rm --recursve /a': '--recursive',
    'rm -r --dryrun /a': '--dry-run',
    '--severs SERVER ls /': '--servers',
    '-servers SERVER ls /': '--servers',
    'get --ouput json': '--output',
}


class Habits(ToolCase):

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        write_topology(cls.server)

    def setUp(self):
        super().setUp()
        self.tool('rm', '-r', '/a', code=None)
        self.tool('put', '/a/b', 'child')
        self.tool('put', '/a', 'parent')

    def typed(self, line, code=None):
        words = line.replace('SERVER', self.server.address).split()
        patient = () if 'timeout' in line else PATIENT
        done = subprocess.run([topoctl_binary(), *patient, *words], capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, timeout=DEADLINE, check=False,
                              env={'HOME': '/nonexistent', 'TOPOCTL_SERVERS': self.server.address})
        if code is not None:
            self.assertEqual(done.returncode, code, (line, done.stderr))
        return done.returncode, done.stdout, done.stderr

    def test_an_alias_does_the_same_as_the_own_form(self):
        for habit, own in ALIASES.items():
            with self.subTest(habit):
                expected = self.typed(own)
                self.assertNotRegex(expected[2], 'there is no (command|option)')
                self.assertEqual(self.typed(habit), expected)

    def test_anything_else_gets_a_suggestion_and_does_nothing(self):
        before = server_zxid(self.server)
        for habit, meant in SUGGESTIONS.items():
            with self.subTest(habit):
                _, out, err = self.typed(habit, code=2)
                self.assertIn(f'did you mean `{meant}`?', err)
                self.assertEqual((out, err.count('\n')), ('', 1))
                self.assertNotIn('secret', err)
        self.assertEqual(server_zxid(self.server), before)

    def test_suggested_commands_and_options_exist(self):
        for meant in set(SUGGESTIONS.values()):
            if meant.startswith('topoctl '):
                usage = self.tool(*re.sub(' -.*', '', meant).split()[1:], '--help').out
                for option in re.findall(r' (-\S+)', meant):
                    self.assertRegex(usage, rf'\n  (-\w,)?{option}\b', meant)

    def test_what_has_no_equivalent_says_where_to_look(self):
        for habit, advice in (('logs', 'journalctl -u topod'), ('defrag', 'automatically'),
                              ('shell', 'has no shell'), ('xyzzy', 'see `topoctl --help`'),
                              ('ls --xyzzy', 'see `topoctl ls --help`'),
                              (100_000 * 'x', 'see `topoctl --help`')):
            self.assertIn(advice, self.typed(habit, code=2)[2])

    def test_no_alias_does_more_than_the_original(self):
        self.typed('set /missing x', code=4)
        self.typed('set -v 999 /a x', code=6)
        self.typed('delete /a', code=6)
        self.typed('del /a', code=6)
        self.typed('del /a/b /a/c', code=2)
        self.typed('delete -v 999 /a/b', code=6)
        self.assertEqual(self.tool('tree', '-v', '/a', '-o', 'text').out,
                         '/a\tparent\n/a/b\tchild\n')
        self.typed('set /a new', code=0)
        self.assertEqual(self.tool('get', '/a').out, 'new\n')
        self.typed('delete /a/b', code=0)
        self.typed('put /a/c/d', code=0)
        self.typed('deleteall /a', code=0)
        self.tool('get', '/a', code=4)

    def test_values_are_not_translated(self):
        for value in (['delete'], ['-5'], ['--', '--endpoints'], ['--', '-v']):
            self.tool('put', '/a', *value)
            self.assertEqual(self.tool('get', '/a').out, f'{value[-1]}\n')
        self.tool('put', '/a/--key')
        self.assertEqual(self.tool('find', '/a', '--name', '--key').out, '/a/--key\n')
        self.assertEqual(self.tool('lock', '/job', '--', 'echo', '-w', 'json').out, '-w json\n')

    def test_a_context_is_named_by_option_or_environment(self):
        with tempfile.TemporaryDirectory() as directory:
            config = pathlib.Path(directory) / 'config'
            config.write_text(f'[here]\nservers = {self.server.address}\n')
            away = {'TOPOCTL_CONFIG': str(config), 'TOPOCTL_SERVERS': f'127.0.0.1:{free_port()}'}
            for option in ('--context', '--sphere'):
                run_tool('get', '/a', option, 'here', env=away)
            for variable in ('TOPOCTL_CONTEXT', 'TOPOCTL_SPHERE'):
                run_tool('get', '/a', env=away | {variable: 'here'})
        self.assertNotIn('--sphere', self.tool('help', 'options').out)

    def test_a_recursive_removal_asks_on_a_terminal_and_only_there(self):
        self.tool('put', '/asked/child')
        for answer, code in (('n', 1), ('', 1), ('y', 0)):
            self.tool('get', '/asked/child')
            with OnTerminal(self.server, 'rm', '-r', '/asked') as tool:
                self.assertIn('2 znodes', tool.read('[y/N]'))
                with open(tool.terminal, 'w', closefd=False) as keyboard:
                    keyboard.write(f'{answer}\n')
                self.assertEqual(tool.process.wait(DEADLINE), code)
        self.tool('get', '/asked', code=4)
        for words in (['-r', '--yes', '/asked'], ['-r', '--dry-run', '/asked'], ['/asked/child']):
            self.tool('put', '/asked/child')
            with OnTerminal(self.server, 'rm', *words) as tool:
                self.assertNotIn('[y/N]', tool.read())
                self.assertEqual(tool.process.wait(DEADLINE), 0)
        self.assertEqual(self.tool('rm', '-r', '/asked', stdin=b'n\n').err, '')
        self.tool('get', '/asked', code=4)

    def test_a_chroot_is_put_in_front_of_the_path(self):
        inside = f'--servers {self.server.address},{self.server.address}/a'
        self.assertEqual(self.typed(f'{inside} get /b', code=0)[1], 'child\n')
        self.assertEqual(self.typed(f'{inside} get /', code=0)[1], 'parent\n')
        self.assertEqual(self.typed(f'{inside}/ ls', code=0)[1], self.tool('ls', '/a').out)
        self.assertRegex(self.typed(f'{inside} put --sequential /', code=0)[1], r'^/a/\d{10} ')
        self.typed(f'{inside} rm -r /vitess', code=4)
        self.typed(f'{inside} sessions', code=0)
        for command in ('copy /b /c', 'import /dev/null', 'cells', '--cell zone1 ls /'):
            self.assertIn('not support a chroot', self.typed(f'{inside} {command}', code=2)[2])

    def test_bad_server_addresses_are_explained(self):
        for servers, advice in (('https://SERVER', '--tls-ca'), ('ftp://SERVER', 'http, https'),
                                ('http://', 'no host'), ('http://me:secret@SERVER', '--auth-file'),
                                ('SERVER/a,SERVER', 'the last server'), ('SERVER/a//b', 'invalid')):
            err = self.typed(f'--servers {servers} ls /', code=2)[2]
            self.assertIn(advice, err)
            self.assertNotIn('secret', err)
        for servers, advice in ((f'http://{self.server.address}', 'remove the URL scheme'),
                                (f'{self.server.address}/a', 'remove the chroot')):
            self.assertIn(advice, run_tool('ls', env={'TOPOCTL_SERVERS': servers}, code=2).err)


class ClosedPorts(ToolCase):

    def start(self, servers, *words):
        process = subprocess.Popen([topoctl_binary(), '--servers', servers, *words, 'ls', '/'],
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                                   env={'HOME': '/nonexistent'})
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def test_only_an_explicit_timeout_or_a_running_server_is_waited_for(self):
        late = Topod(config={'clientPort': (port := free_port())})
        self.addCleanup(late.close)
        closed = f'127.0.0.1:{port},127.0.0.1:{free_port()}'
        patient = self.start(closed, '--request-timeout', str(DEADLINE))
        with socket.create_server(('127.0.0.1', 0)) as electing:
            electing.settimeout(DEADLINE)
            waiting = self.start(f'{closed},127.0.0.1:{electing.getsockname()[1]}')
            electing.accept()[0].close()
        hasty = self.start(closed)
        self.assertEqual(hasty.wait(DEADLINE), 3)
        self.assertIn('Connection refused', hasty.stderr.read())
        # It started earlier with the same timeout.
        self.assertIsNone(waiting.poll())
        late.start()
        self.assertEqual(patient.wait(DEADLINE), 0)
