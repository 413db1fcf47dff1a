"""topoctl when something is wrong: arguments, servers, permissions, a death in the middle."""

import contextlib
import json
import os
import pathlib
import socket
import subprocess
import tempfile
import threading
import time

from harness import records
from harness.codes import Perms
from harness.records import Acl
from harness.server import Topod, free_port

from .test_options import COMMANDS
from .tool import ToolCase, make_path, run_tool, topoctl_binary


class Failures(ToolCase):

    def test_wrong_usage_is_one_sentence_and_code_2(self):
        for arguments, says in (([], 'a command is missing'),
                                (['nonsense'], 'there is no command nonsense'),
                                (['cell', 'nonsense'], 'there is no command nonsense'),
                                (['get'], 'path is required'),
                                (['get', 'relative'], 'a path must start with /'),
                                (['ls', '/', '/', '/'], 'not expected'),
                                (['ls', '--nonsense', '/'], '--nonsense'),
                                (['ls', '/', '-o', 'xml'], 'xml'),
                                (['--request-timeout', 'soon', 'ls', '/'], 'soon'),
                                (['put', '/a//b', 'x'], 'invalid path'),
                                (['put', '/a/./b', 'x'], 'invalid path'),
                                (['lock', '/a/..', '--', 'true'], 'invalid path'),
                                (['copy', '/zookeeper', '/a//b'], 'invalid path'),
                                (['--root', 'vitess', 'cells'], 'a path must start with /'),
                                (['locks', 'brake', '/a'], 'there is no command brake'),
                                (['watch', '/', '--timeout', '-1'], '-1'),
                                (['watch', '/', '-n', '-1'], '-1'),
                                (['du', '--top', '-1'], '-1'),
                                (['tablets', '-t', 'bogus'], 'unknown tablet type BOGUS'),
                                (['help', 'nonsense'], 'there is no command nonsense'),
                                (['--config', '/dev/null', '--context', 'x', 'ls', '/'], 'no context x'),
                                (['put', '-f', '', '/x'], 'the file name is empty'),
                                ):
            answer = self.tool(*arguments, code=2)
            self.assertEqual(answer.out, '', arguments)
            self.assertEqual(answer.err.count('\n'), 1, answer.err)
            self.assertIn(says, answer.err)

    def test_help_is_there_for_every_command_with_examples(self):
        overview = self.tool('--help').out
        self.assertLessEqual(len(overview.splitlines()), 23)
        self.assertLessEqual(max(map(len, overview.splitlines())), 80)
        self.assertEqual(self.tool('help').out, overview)
        self.assertIn('Exit codes:', self.tool('help', 'exit-codes').out)
        listed = self.tool('help', 'commands').out.splitlines()[1:]
        commands = [line.split('  ')[1] for line in listed]
        self.assertGreater(len(commands), 50)
        for command in commands:
            self.assertRegex(overview, f' {command.split()[0]}[,\n]')
            text = self.tool(*command.split(), '--help').out
            self.assertEqual(self.tool('help', *command.split()).out, text)
            self.assertIn('Examples:\n', text, command)
            self.assertNotRegex(text, 'Excludes:|Needs:')
            self.assertIn(f'topoctl {command}', text)
            for line in text.splitlines():
                self.assertLessEqual(len(line), 110, line)

    def test_named_servers_come_before_a_default_toposphere_and_after_a_named_one(self):
        nobody = f'127.0.0.1:{free_port()}'
        with tempfile.NamedTemporaryFile('w') as config:
            config.write(f'default = away\n[away]\nservers = {nobody}\n'
                         f'[here]\nservers = {self.server.address}\n')
            config.flush()
            named = ['--config', config.name]
            # Where nobody answers, all of the time is waited for.
            in_vain = [*named, '--request-timeout', '0.3']
            self.tool(*named, 'ls', '/')
            self.tool(*in_vain, '--sphere', 'away', 'ls', '/', code=3)
            self.tool(*in_vain, 'ls', '/', env={'TOPOCTL_SPHERE': 'away'}, code=3)
            self.tool(*named, '--sphere', 'away', '--servers', self.server.address, 'ls', '/')
            self.tool(*named, '--sphere', 'here', 'ls', '/', env={'TOPOCTL_SERVERS': nobody})

    def test_completion_is_valid_bash_and_knows_the_commands(self):
        script = self.tool('completion', 'bash').stdout
        subprocess.run(['bash', '-n'], input=script, check=True)
        probe = script + b'\nCOMP_WORDS=(topoctl t); COMP_CWORD=1; _topoctl; echo ${COMPREPLY[*]}\n'
        words = subprocess.run(['bash'], input=probe, capture_output=True, check=True).stdout.split()
        self.assertIn(b'tree', words)
        self.assertNotIn(b'ls', words)

    def test_every_command_is_completed_without_a_complaint(self):
        lines = ''.join(f'try {command} {last}\n'
                        for command in COMMANDS for last in ("''", '-', '/'))
        done = subprocess.run(['bash', '-u'], input=f'''{self.tool('completion', 'bash').out}
            topoctl() {{ {topoctl_binary()} "$@"; }}
            compopt() {{ :; }}
            try() {{ COMP_WORDS=(topoctl "$@") COMP_CWORD=$#; _topoctl; }}
            {lines} try completion z; echo "${{COMPREPLY[*]}}"''', capture_output=True, text=True,
                              env={'PATH': os.environ['PATH'],
                                   'TOPOCTL_SERVERS': self.server.address})
        self.assertEqual((done.stdout, done.stderr), ('zsh\n', ''))

    def test_a_poor_environment_is_enough(self):
        usual = {command: self.tool(*command.split(), '--help').out for command in COMMANDS}
        cells = self.tool('ls', '-l', '/', '-o', 'json').json
        # As in a container, for another user, and where a language is set that is not installed.
        for env in {}, {'HOME': '/' + 300 * 'x'}, {'LC_ALL': 'xx_XX.UTF-8', 'TERM': 'none'}:
            def said(*words):
                return subprocess.run([topoctl_binary(), '--servers', self.server.address, *words],
                                      env=env, capture_output=True, check=True, text=True).stdout
            self.assertEqual({command: said(*command.split(), '--help') for command in COMMANDS},
                             usual)
            self.assertEqual(json.loads(said('ls', '-l', '/', '-o', 'json')), cells)

    def test_completion_asks_the_servers_that_the_line_names(self):
        make_path(self.client(), '/completed/one')
        make_path(self.client(), '/completed/$(touch ran) x')
        host, port = self.server.address.split(':')
        script = self.tool('completion', 'bash').out + f'topoctl() {{ {topoctl_binary()} "$@"; }}\n'
        # Who types waits for a second; a busy disk may take longer for the session.
        script = script.replace('--request-timeout 1 ', '--request-timeout 60 ')
        # As bash takes the words apart.
        for named in (f'--servers {host} : {port},{host} : {port}', f'--servers = {host} : {port}'):
            line = f'topoctl {named} ls /completed/o'
            probe = (f'{script}COMP_WORDS=({line}); COMP_CWORD={len(line.split()) - 1}\n'
                     '_topoctl; echo ${COMPREPLY[*]}\n')
            done = subprocess.run(['bash'], input=probe, capture_output=True, check=True, text=True,
                                  env={'PATH': os.environ['PATH'], 'HOME': '/nonexistent'})
            self.assertEqual(done.stdout, '/completed/one\n', done.stderr)
        with tempfile.TemporaryDirectory() as folder:
            probe = (f'{script}COMP_WORDS=(topoctl --servers {host} : {port} ls /completed/); '
                     'COMP_CWORD=6\n_topoctl; printf "%s\\n" "${COMPREPLY[@]}"\n')
            done = subprocess.run(['bash'], input=probe, capture_output=True, check=True, text=True,
                                  cwd=folder, env={'PATH': os.environ['PATH'], 'HOME': folder})
            self.assertEqual(done.stdout, '/completed/\\$\\(touch\\ ran\\)\\ x\n/completed/one\n')
            self.assertEqual(os.listdir(folder), [])

    def test_unreachable_servers_are_code_3_within_the_time(self):
        began = time.monotonic()
        answer = run_tool('--servers', f'127.0.0.1:{free_port()}', '--request-timeout', '3', 'ls',
                          '/', code=3)
        self.assertIn('is it running', answer.err)
        self.assertIn('refused', answer.err)
        self.assertLess(time.monotonic() - began, 30)

    def test_a_server_that_accepts_and_says_nothing_is_code_3(self):
        with socket.create_server(('127.0.0.1', 0)) as silent:
            run_tool('--servers', f'127.0.0.1:{silent.getsockname()[1]}', '--request-timeout', '0.5',
                     'ls', '/', code=3)

    def test_a_server_that_hangs_leaves_time_for_the_others(self):
        with socket.create_server(('127.0.0.1', 0)) as hung:
            hangs = f'127.0.0.1:{hung.getsockname()[1]}'
            # Which one is tried first is chance.
            for _ in range(4):
                run_tool('--servers', f'{hangs},{self.server.address}', '--request-timeout', '10',
                         'ls', '/')

    def test_a_server_that_is_down_does_not_matter_if_another_serves(self):
        servers = f'127.0.0.1:{free_port()},{self.server.address}'
        for _ in range(3):
            run_tool('--servers', servers, 'ls', '/')

    def test_without_permission_is_code_5_and_credentials_help(self):
        client = self.client()
        client.auth('digest', b'op:secret')
        client.call(records.create('/closed', b'x', (Acl(Perms.ALL, 'auth', ''),)))
        self.assertIn('permission denied', self.tool('get', '/closed', code=5).err)
        with tempfile.NamedTemporaryFile('w', suffix='.auth') as auth:
            auth.write('# operator\ndigest:op:secret\n')
            auth.flush()
            self.assertEqual(self.tool('--auth-file', auth.name, 'get', '/closed').out, 'x\n')
            with tempfile.NamedTemporaryFile('w') as config:
                config.write(f'default = here\n[here]\nservers = {self.server.address}\n'
                             f'auth-file = {auth.name}\n')
                config.flush()
                named = run_tool('get', '/closed', env={'TOPOCTL_CONFIG': config.name})
                self.assertEqual(named.out, 'x\n')
                run_tool('--config', config.name, '--sphere', 'here', 'get', '/closed')
                run_tool('--config', config.name, 'copy', '/closed', 'here:/closed-copy')
                # A toposphere that is named has its own credentials, whichever is chosen.
                run_tool('--config', config.name, '--servers', self.server.address, 'diff',
                         'here:/closed', 'here:/closed-copy')

    def test_a_file_that_an_option_names_and_that_is_not_there_is_wrong_usage(self):
        for arguments in (['--auth-file', '/nonexistent', 'ls', '/'],
                          ['--config', '/nonexistent', 'ls', '/'],
                          ['--auth-file', '/nonexistent', 'status'],
                          ['put', '/x', '-f', '/nonexistent']):
            self.assertIn('/nonexistent', self.tool(*arguments, code=2).err)

    def test_credentials_that_are_refused_are_code_5_every_time(self):
        with tempfile.NamedTemporaryFile('w') as auth:
            auth.write('nonsense:x\n')
            auth.flush()
            for _ in range(20):
                self.assertIn('do not accept these credentials',
                              self.tool('--auth-file', auth.name, 'put', '/x', 'x', code=5).err)
            # A server whose refusal is lost with the connection that it closes.
            with dying_server() as address:
                run_tool('--servers', address, '--request-timeout', '3', '--auth-file', auth.name,
                         'ls', '/', code=5)

    def test_a_watch_that_has_seen_too_little_is_no_success(self):
        for count in (['-n', '1'], ['--count', '2']):
            answer = self.tool('watch', *count, '--timeout', '0.1', '/', code=1)
            self.assertIn('0 of', answer.err)
        self.tool('watch', '--timeout', '0.1', '/')

    def test_one_znode_that_may_not_be_read_does_not_hide_the_others(self):
        client = self.client()
        client.auth('digest', b'op:secret')
        make_path(client, '/part/open/x', b'x')
        make_path(client, '/vitess/global/keyspaces/commerce/Keyspace')
        make_path(client, '/vitess/global/cells')
        for path in ('/part/closed', '/vitess/global/keyspaces/closed'):
            client.call(records.create(path, b'x', (Acl(Perms.ALL, 'auth', ''),)))
        for command in (['tree', '/part'], ['find', '/part'], ['du', '/part'], ['ls', '-l', '/part'],
                        ['locks', '/part']):
            answer = self.tool(*command, code=5)
            self.assertIn('/part/closed was skipped', answer.err)
            if command[0] != 'locks':
                self.assertIn('open', answer.out)
        for command in (['keyspaces'], ['shards'], ['show', 'commerce'], ['locks']):
            answer = self.tool(*command, code=5)
            self.assertIn('/vitess/global/keyspaces/closed was skipped', answer.err)
        self.assertIn('commerce', self.tool('keyspaces', code=5).out)
        self.assertIn('closed was skipped', self.tool('validate', code=5).err)
        # What is to be whole is not written in part.
        self.tool('export', '/part', code=5)
        self.tool('copy', '/part', '/part-copy', code=5)
        self.tool('tree', '/part/closed', code=5)

    def test_a_server_that_dies_in_the_middle_is_code_3(self):
        with dying_server() as address:
            run_tool('--servers', address, '--request-timeout', '2', 'put', '/a', 'x', code=3)

    def test_a_value_that_is_too_long_names_the_limit_and_is_not_written(self):
        with tempfile.NamedTemporaryFile() as file, Topod(config={'jute.maxbuffer': 30000}) as small:
            for servers, size, limit in ((self.server, 1 << 20, 1048575), (small, 30000, 30000)):
                file.seek(0)
                file.write(size * b'x')
                file.flush()
                env = {'TOPOCTL_SERVERS': servers.address}
                run_tool('put', '/long', 'x', env=env)
                for arguments in (['/long'], ['--create', '/long/new']):
                    said = run_tool('put', *arguments, '-f', file.name, env=env, code=2).err
                    self.assertIn(f'{limit} at most (jute.maxbuffer)', said)
                    self.assertIn(f'{arguments[-1]}: ', said)
                stat = run_tool('stat', '/long', '-o', 'json', env=env).json
                self.assertEqual((stat['version'], stat['numChildren']), (0, 0))

    def test_a_copy_with_a_value_that_is_too_long_names_it_and_does_nothing(self):
        with Topod(config={'jute.maxbuffer': 30000}) as small:
            for name, size in (('a', 5), ('b', 40000), ('c', 5)):
                self.tool('put', f'/copied/{name}', '-f', '-', stdin=size * b'x')
            said = self.tool('copy', '/copied', f'{small.address}/copied', code=2).err
            self.assertIn('/copied/b: ', said)
            self.assertIn('nothing was done', said)
            run_tool('get', '/copied', env={'TOPOCTL_SERVERS': small.address}, code=4)
            # What it asks itself is shorter, whatever the limit.
            self.tool('copy', '/copied/a', f'{small.address}/a')
            run_tool('export', '/', env={'TOPOCTL_SERVERS': small.address})

    def test_names_that_are_no_utf8_do_not_harm_a_terminal(self):
        client = self.client()
        client.create('/strange', b'\x1b]0;title\x07\xff')
        for command in (['get', '/strange'], ['tree', '-v', '/strange'], ['ls', '-l', '/']):
            self.assertNotIn('\x1b', self.tool(*command).out)
        self.tool('tree', '-v', '/strange', '-o', 'json').json

    def test_a_full_disk_is_not_a_success(self):
        if not pathlib.Path('/dev/full').exists():
            self.skipTest('no /dev/full')
        with open('/dev/full', 'wb') as full:
            done = subprocess.run([topoctl_binary(), '--servers', self.server.address, 'ls', '/'],
                                  stdout=full, stderr=subprocess.PIPE)
        self.assertEqual(done.returncode, 1)


@contextlib.contextmanager
def dying_server():
    """The address of a server that answers the handshake and dies with the first request."""
    with socket.create_server(('127.0.0.1', 0)) as listener:
        thread = threading.Thread(target=die_in_the_middle, args=(listener,))
        thread.start()
        try:
            yield f'127.0.0.1:{listener.getsockname()[1]}'
        finally:
            # It must have ended before another test's listener gets the same descriptor.
            listener.shutdown(socket.SHUT_RDWR)
            thread.join()


def die_in_the_middle(listener):
    while True:
        try:
            connection, _ = listener.accept()
        except OSError:
            return
        with connection:
            connection.settimeout(5)
            try:
                connection.recv(4096)
                connection.sendall(bytes.fromhex('00000025' '00000000' '00007530' '0000000000000001')
                                   + bytes.fromhex('00000010') + bytes(16) + b'\x00')
                connection.recv(4096)
            except OSError:
                pass
