"""Text that clients choose cannot control a terminal, forge a line or run a command."""

import json
import pathlib
import re
import subprocess
import tempfile
import unittest

from harness import records
from harness.awaiting import await_that
from harness.codes import Flags, Perms
from harness.server import Topod, topod_binary
from harness.wire import WireClient

from .text import SHELL_NAMES, UNPRINTABLE, OnTerminal, decoded, pasted
from .tool import DEADLINE, ToolCase, make_path, write_topology

# The worst that a valid path, readable text, a JSON string and arbitrary bytes can hold. Each of
# them begins with MARK.
MARK = 'mark'
NAME = 'mark\u202e\u2066\u2028'
TEXT = NAME + '\rhidden\r\n'
STRING = NAME + '\x1b]0;title\x07\x1b[31m\x7f\x9b2J\r\nforged'
BYTES = STRING + '\udc9b\udcff\udce2\udc80'
KEYSPACE = f'/vitess/global/keyspaces/{NAME}'
FORMATS = ('table', 'text', 'json')


def encoded(text):
    return text.encode(errors='surrogateescape')


def field(number, text):
    """A short string field of a protobuf message."""
    return bytes([number << 3 | 2, len(encoded(text))]) + encoded(text)


class PrintableCase(unittest.TestCase):

    def assert_printable(self, text):
        self.assertIn(MARK, text)
        self.assertNotRegex(text, UNPRINTABLE)
        self.assertNotRegex(text, '(?m)^forged')


class Output(PrintableCase, ToolCase):

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        write_topology(cls.server)
        cls.owner = client = cls.enterClassContext(WireClient(cls.server, timeout_ms=60_000))
        client.auth('digest', encoded(BYTES) + b':secret')
        make_path(client, f'/data/{NAME}', encoded(TEXT))
        make_path(client, '/data/json', json.dumps([STRING]).encode())
        make_path(client, '/data/bytes', encoded(BYTES))
        make_path(client, f'/other/{NAME}', b'other')
        make_path(client, f'{KEYSPACE}/Keyspace', field(8, STRING))
        make_path(client, f'{KEYSPACE}/shards/{NAME}/Shard')
        make_path(client, '/vitess/zone1/tablets/zone1-0000000999/Tablet',
                  field(2, STRING) + field(5, STRING) + field(6, STRING))
        make_path(client, f'/{NAME}')
        make_path(client, f'/zookeeper/quota/{NAME}/zookeeper_limits', b'count=1,bytes=-1')
        make_path(client, f'/zookeeper/quota/{NAME}/zookeeper_stats', b'count=0,bytes=0')
        make_path(client, f'{KEYSPACE}/locks')
        holder = {'Action': STRING, 'HostName': STRING, 'UserName': STRING}
        client.create(f'{KEYSPACE}/locks/', json.dumps(holder).encode(),
                      flags=Flags.EPHEMERAL_SEQUENTIAL)
        client.create('/acl', acl=[records.Acl(Perms.READ, 'digest', BYTES + ':hash'),
                                   *records.OPEN_ACL])
        for path in (BYTES, BYTES.replace('\n', '')):
            client.exchange(records.exists('/' + path, True))

    def setUp(self):
        super().setUp()
        self.owner.ping()

    def shown(self, *arguments):
        with OnTerminal(self.server, *arguments) as tool:
            return tool.read()

    def test_nothing_unprintable_reaches_a_terminal(self):
        for command in (
                ['ls', '/data'], ['ls', '-l', '/data'], ['tree', '--values', '/data'],
                ['get', f'/data/{NAME}'], ['get', '/data/json'], ['get', f'{KEYSPACE}/Keyspace'],
                ['stat', '/acl'], ['acl', 'get', '/acl'], ['find', '/data'], ['du', '/data'],
                ['locks'], ['keyspaces'], ['shards'], ['tablets'], ['validate'], ['doctor'],
                ['diff', '/data', '/other'], ['rm', '-r', '--dry-run', '/data'],
                ['export', '/data'], ['four', 'wchp'], ['four', 'wchc'], ['four', 'dump'],
                ['get', '/absent/' + BYTES], ['ls', '--' + BYTES]):
            for output in FORMATS:
                with self.subTest(command=command, output=output):
                    self.assert_printable(self.shown('-o', output, *command))

    def test_output_for_people_is_escaped_in_a_pipe_too(self):
        for command in (['ls', '-l', '/data'], ['tree', '--values', '/data'], ['show', NAME],
                        ['locks', 'break', '--dry-run', KEYSPACE], ['diff', '/data', '/other'],
                        ['put', f'/other/{NAME}', 'other'], ['validate']):
            with self.subTest(command=command):
                self.assert_printable(decoded(self.tool(*command, code=None).stdout))

    def test_only_topoctl_chooses_colours(self):
        shown = self.shown('--color', 'always', 'locks', 'break', '--dry-run', KEYSPACE)
        self.assert_printable(shown)
        shown = self.shown('--color', 'always', 'tree', '--values', '/data')
        self.assertIn('\x1b[2m', shown)
        self.assert_printable(re.sub('\x1b\\[[02]m', '', shown))

    def test_watch_escapes_paths_and_values(self):
        for output in FORMATS:
            with OnTerminal(self.server, '-o', output, 'watch', '-r', '/data', '-n', '1') as tool:
                def has_seen_a_change():
                    self.owner.set_data(f'/data/{NAME}', encoded(TEXT))
                    return tool.process.poll() is not None
                await_that(has_seen_a_change, 'watch has printed a change')
                self.assert_printable(tool.read())

    def test_top_and_record_escape_the_names_of_clients(self):
        def top_names_the_client():
            self.owner.exchange(records.exists(f'/data/{NAME}'))
            return MARK in self.tool('top').out
        await_that(top_names_the_client, 'top names the client')
        for output in FORMATS:
            self.assert_printable(self.shown('-o', output, 'top', '--rounds', '1'))
        self.assert_printable(self.shown('record'))
        with OnTerminal(self.server, 'top') as tool:
            self.assert_printable(tool.read('q quits').replace('\x1b[H\x1b[J', ''))

    def test_a_lock_holder_is_escaped_for_those_who_wait(self):
        with OnTerminal(self.server, 'lock', KEYSPACE, '--', 'true') as tool:
            self.assert_printable(tool.read('forged)\n'))

    def test_a_prompt_is_escaped(self):
        with OnTerminal(self.server, 'acl', 'set', f'/data/{NAME}', 'world:anyone:r') as tool:
            self.assert_printable(tool.read('[y/N]'))

    def test_scripts_read_exact_names_and_data(self):
        path = f'/data/{NAME}'
        self.assertEqual(self.tool('get', path).stdout, encoded(TEXT))
        self.assertIn(NAME, self.tool('ls', '/data').out.split('\n'))
        self.assertIn(path, self.tool('find', '/data').out.split('\n'))
        self.assertIn(path, self.tool('tree', '-o', 'text', '/data').out.split('\n'))
        self.assertIn(f'\n{NAME}\t', self.tool('ls', '-l', '-o', 'text', '/data').out)
        self.assertIn(NAME, self.tool('ls', '-o', 'json', '/data').out)
        self.assertIn(NAME, self.tool('export', '/data').out)
        self.assertIn(encoded(BYTES.replace('\n', '')), self.tool('four', 'wchp').stdout)

    def test_raw_bytes_and_json_values_are_exact_on_a_terminal(self):
        self.assertEqual(self.shown('get', '--raw', '/data/bytes'), BYTES)
        shown = self.shown('get', '-o', 'json', f'/data/{NAME}')
        self.assertEqual(json.loads(shown)['value'], TEXT)
        self.assertEqual(json.loads(self.shown('export', '/data'))['znodes'],
                         self.tool('export', '/data').json['znodes'])


class Commands(ToolCase):

    def advice(self, command, pattern):
        """The words of each command in the advice that begins with the pattern."""
        text = decoded(self.tool(command, code=7).stdout)
        self.assertNotRegex(text, UNPRINTABLE)
        return [pasted(found) for found in re.findall(f'Next: .*?({pattern} .*)', text)]

    def setUp(self):
        super().setUp()
        write_topology(self.server)
        self.addCleanup(self.tool, 'rm', '-r', '/vitess')

    def test_validate_names_exactly_the_znodes_to_remove(self):
        client = self.client()
        expected = []
        for name in SHELL_NAMES:
            keyspace = f'/vitess/global/keyspaces/{name}'
            tablet = f'/vitess/zone1/tablets/{name}'
            serving = f'/vitess/zone1/keyspaces/gone {name}/SrvKeyspace'
            for path in (keyspace, tablet + '/Tablet', serving):
                make_path(client, path)
            expected += [['topoctl', 'rm', '-r', keyspace],
                         ['topoctl', 'rm', '-r', '--cell=zone1', tablet],
                         ['topoctl', 'rm', '--cell=zone1', serving]]
        self.assertCountEqual(self.advice('validate', 'topoctl rm'), expected)

    def test_a_suggested_command_works_for_any_name(self):
        client = self.client()
        for name in SHELL_NAMES:
            with self.subTest(name=name):
                make_path(client, f'/vitess/global/keyspaces/{name}/Keyspace')
                make_path(client, f'/vitess/global/keyspaces/{name}/shards/0/Shard')
                error = self.tool('show', '--', f'{name}/absent', code=4).err
                words = pasted(re.search('topoctl shards .*', error)[0])
                shards = self.tool('-o', 'json', *words[1:]).json
                self.assertEqual([shard['keyspace'] for shard in shards], [name])

                make_path(client, f'/vitess/global/cells/{name}/CellInfo', field(2, '/cell'))
                error = self.tool('--cell', name, 'ls', '/', code=1).err
                command = re.search('topoctl cells update .*', error)[0]
                self.tool(*pasted(command.replace('HOST:PORT,...', self.server.address))[1:])
                self.tool('--cell', name, 'ls', '/')

    def test_doctor_quotes_the_path_of_a_quota(self):
        client = self.client()
        name = "it's $(touch pasted)"
        make_path(client, f'/{name}')
        make_path(client, f'/zookeeper/quota/{name}/zookeeper_limits', b'count=1,bytes=-1')
        make_path(client, f'/zookeeper/quota/{name}/zookeeper_stats', b'count=0,bytes=0')
        self.assertEqual(self.advice('doctor', 'topoctl du'), [['topoctl', 'du', f'/{name}']])

    def test_commands_of_vitess_are_quoted(self):
        client = self.client()
        name = '-a $(touch pasted)'
        make_path(client, f'/vitess/global/keyspaces/{name}/Keyspace')
        make_path(client, f'/vitess/global/keyspaces/{name}/shards/0/Shard', b'\x38\x01')  # serving
        make_path(client, f'/vitess/zone1/keyspaces/{name}/shards')
        make_path(client, '/vitess/zone1/tablets/zone1-0000000999/Tablet',
                  field(5, name) + field(6, '0'))
        self.assertIn(['vtctldclient', 'RebuildKeyspaceGraph', '--cells=zone1', '--', name],
                      self.advice('validate', 'vtctldclient'))
        self.assertIn(['vtctldclient', 'PlannedReparentShard', '--', f'{name}/0'],
                      self.advice('validate', 'vtctldclient'))


class Logs(PrintableCase):

    def audited(self, audit_format, file=None):
        """The audit file after some changes, or the server's log if there is no such file."""
        config = {'audit.enable': 'true', 'auditFormat': audit_format, 'logLevel': 'info'}
        with Topod(config=config | ({'auditFile': file} if file else {})) as server:
            file = file or server.log_path
            with WireClient(server) as client:
                client.auth('digest', encoded(BYTES) + b':secret')
                client.exchange(records.create('/' + BYTES))
                client.exchange(records.create('/' + STRING))
                client.create('/' + NAME, acl=[records.Acl(Perms.ALL, 'digest', BYTES + ':h')])
                client.create('/last')
            await_that(lambda: file.exists() and b'/last' in file.read_bytes(),
                       'the last change is audited')
            text = decoded(file.read_bytes())
        self.assert_printable(text)
        return text

    def test_the_audit_log_escapes_paths_users_and_acls(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for file in (directory / 'audit', None):
            self.assertIn('\tznode=/mark\\xe2\\x80\\xae\\xe2\\x81\\xa6\\xe2\\x80\\xa8\t',
                          self.audited('zookeeper', file))

    def test_the_audit_log_in_json_keeps_exact_values(self):
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for file in (directory / 'audit', None):
            lines = re.findall('{"time".*', self.audited('json', file))
            paths = {json.loads(line).get('znode') for line in lines}
            self.assertLessEqual({'/' + NAME, '/' + STRING}, paths)

    def test_the_server_escapes_its_command_line_and_configuration(self):
        for arguments in (['--' + BYTES], ['--check', '--config', '/absent/' + BYTES],
                          ['--verify', '--data-dir', '/absent/' + NAME]):
            with self.subTest(arguments=arguments):
                run = subprocess.run([topod_binary(), *arguments], stdout=subprocess.PIPE,
                                     stderr=subprocess.STDOUT, timeout=DEADLINE)
                self.assertNotEqual(run.returncode, 0)
                self.assertIn(MARK, decoded(run.stdout))
                self.assertNotRegex(decoded(run.stdout), UNPRINTABLE)
