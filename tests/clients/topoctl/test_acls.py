"""topoctl acl: who may do what, read, set and copied; no password on any command line."""

import base64
import hashlib
import os
import pathlib
import pty
import socket
import socketserver
import struct
import tempfile
import threading

from harness.codes import Err
from harness.server import Topod
from harness.wire import WireClient

from .tool import ToolCase, make_path, run_tool, topoctl_binary

PASSWORD = 'sesame: 1'
HASH = base64.b64encode(hashlib.sha1(f'vitess:{PASSWORD}'.encode()).digest()).decode()
ENTRY = f'digest:vitess:{HASH}:cdrwa'
OPEN = 'world:anyone:cdrwa'


class Earlier(socketserver.ThreadingTCPServer):
    """A server as ZooKeeper was before 3.7: who asks it who he is hears that it cannot say it, and
    is disconnected. The rest is passed on to `server`.
    """

    daemon_threads = True
    WHO_AM_I = 107

    def __init__(self, server):
        super().__init__(('127.0.0.1', 0), None)
        self.behind = (server.host, server.port)

    def finish_request(self, request, _):
        with socket.create_connection(self.behind) as server:
            threading.Thread(target=self.answer, args=(server, request), daemon=True).start()
            frames = request.makefile('rb')
            is_first = True
            while length := frames.read(4):
                frame = frames.read(*struct.unpack('>i', length))
                xid, operation = struct.unpack('>ii', frame[:8])
                if not is_first and operation == self.WHO_AM_I:
                    request.sendall(struct.pack('>iiqi', 16, xid, 0, Err.UNIMPLEMENTED))
                    frames.read(4)  # what comes now is lost
                    return
                server.sendall(length + frame)
                is_first = False

    @staticmethod
    def answer(server, client):
        try:
            while data := server.recv(1 << 16):
                client.sendall(data)
        except OSError:  # the client has been disconnected
            pass


class AccessControlLists(ToolCase):

    def setUp(self):
        super().setUp()
        self.root = '/' + self.id().rsplit('.', 1)[-1]
        with WireClient(self.server) as client:
            make_path(client, f'{self.root}/a/b')
            make_path(client, f'{self.root}/c')
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix='topoctl-'))
        self.folder = pathlib.Path(folder)
        self.password_file = self.folder / 'password'
        self.password_file.write_text(PASSWORD + '\n')
        self.auth_file = self.folder / 'auth'
        self.auth_file.write_text(f'digest:vitess:{PASSWORD}\n')

    def lists(self, path=None, *words):
        found = self.tool('acl', 'get', '-r', path or self.root, '-o', 'json', *words).json
        return {one['path'].removeprefix(self.root): one['acl'] for one in found}

    def set(self, path, *words, **named):
        return self.tool('acl', 'set', path, '--user', 'vitess:cdrwa', '--password-file',
                         self.password_file, *words, **named)

    def test_a_preview_changes_nothing(self):
        plan = self.set(self.root, '-r', '--dry-run', '-o', 'json').json
        self.assertEqual([(one['path'], one['was'], one['becomes']) for one in plan['changes']],
                         [(self.root + path, [OPEN], [ENTRY]) for path in ('', '/a', '/c', '/a/b')])
        self.assertEqual(set(map(tuple, self.lists().values())), {(OPEN,)})

    def test_the_password_opens_what_its_hash_protects(self):
        self.set(f'{self.root}/a', '-r', 'world:anyone:r')
        lists = self.lists(None, '--auth-file', self.auth_file)
        self.assertEqual(lists['/a/b'], ['world:anyone:r', ENTRY])
        self.assertEqual(lists['/c'], [OPEN])
        self.tool('put', f'{self.root}/a/b', 'x', code=5)
        self.tool('--auth-file', self.auth_file, 'put', f'{self.root}/a/b', 'x')
        # To others the hash is not shown.
        self.assertEqual(self.lists()['/a'], ['world:anyone:r', 'digest:vitess:x:cdrwa'])

    def test_a_password_is_read_as_windows_saves_it(self):
        for encoding in 'utf-16', 'utf-8-sig':
            self.password_file.write_bytes(f'\r\n{PASSWORD}\r\n \r\n'.encode(encoding))
            self.set(f'{self.root}/a')
            self.assertEqual(self.lists(None, '--auth-file', self.auth_file)['/a'], [ENTRY])
            self.tool('--auth-file', self.auth_file, 'acl', 'set', f'{self.root}/a', OPEN)

    def test_a_password_is_asked_for_and_not_shown(self):
        for second, code in ((PASSWORD, 0), ('another', 2)):
            process, terminal = pty.fork()
            if process == 0:
                os.execv(topoctl_binary(), ['topoctl', '--servers', self.server.address, 'acl',
                                            'set', f'{self.root}/c', '--user', 'vitess:cdrwa'])
            shown = b''
            for word in (PASSWORD, second):
                while not shown.endswith((b'vitess: ', b'the password: ')):
                    shown += os.read(terminal, 1)
                os.write(terminal, word.encode() + b'\n')
                shown += os.read(terminal, 1)
            while True:
                try:
                    shown += os.read(terminal, 1000)
                except OSError:  # it has ended
                    break
            os.close(terminal)
            self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(process, 0)[1]), code, shown)
            self.assertNotIn(b'sesame', shown)

    def test_a_password_as_an_argument_is_refused_and_not_repeated(self):
        for words in (['--user', 'vitess:sesame:cdrwa'], ['digest:vitess:sesame:cdrwa']):
            answer = self.tool('acl', 'set', self.root, *words, code=2)
            self.assertNotIn('sesame', answer.err)

    def test_lists_are_copied_from_a_znode_a_tree_and_an_export(self):
        make = 'ip:127.0.0.1:cdrwa'
        self.tool('acl', 'set', f'{self.root}/a', make)
        self.tool('acl', 'copy', f'{self.root}/a', f'{self.root}/c')
        self.assertEqual(self.lists()['/c'], [make])
        export = self.folder / 'export.json'
        self.tool('export', self.root, export)
        self.tool('acl', 'set', '-r', self.root, OPEN)
        self.assertEqual(set(map(tuple, self.lists().values())), {(OPEN,)})
        self.tool('acl', 'copy', '-r', f'file:{export}', f'{self.root}/a')
        self.assertEqual(self.lists(), {'': [OPEN], '/a': [make], '/a/b': [OPEN], '/c': [OPEN]})
        self.tool('acl', 'copy', '-r', self.root, f'{self.root}')
        self.tool('acl', 'copy', '-r', f'{self.root}/a', f'{self.root}/c')
        self.assertEqual(self.lists()['/c'], [make])

    def test_who_gives_away_the_last_right_is_told(self):
        err = self.tool('acl', 'set', f'{self.root}/c', 'world:anyone:r').err
        self.assertIn('only the superuser', err)

    def test_who_would_shut_himself_out_is_asked_first(self):
        path = f'{self.root}/c'
        for answer, code, left in ((b'n', 1, OPEN), (b'y', 0, 'sasl:bob:cdrwa')):
            process, terminal = pty.fork()
            if process == 0:
                os.execv(topoctl_binary(), ['topoctl', '--servers', self.server.address, 'acl',
                                            'set', path, 'sasl:bob:cdrwa', 'world:anyone:r'])
            shown = b''
            while not shown.endswith(b'[y/N] '):
                shown += os.read(terminal, 1)
            self.assertIn(b'you (ip:127.0.0.1) cannot change it again', shown)
            os.write(terminal, answer + b'\n')
            self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(process, 0)[1]), code)
            os.close(terminal)
            self.assertEqual(self.lists(path)['/c'][0], left)

    def test_so_is_who_puts_such_a_list_on_what_exists(self):
        told = self.tool('put', f'{self.root}/c', 'x', '--acl', 'sasl:bob:cdrwa',
                         '--acl', 'world:anyone:rw').err
        self.assertIn('you (ip:127.0.0.1) cannot change it again', told)

    def test_a_server_that_cannot_say_who_asks_is_no_obstacle(self):
        with Earlier(self.server) as earlier:
            threading.Thread(target=earlier.serve_forever, daemon=True).start()
            address = f'127.0.0.1:{earlier.server_address[1]}'
            try:
                done = run_tool('--servers', address, 'acl', 'set', f'{self.root}/c',
                                'ip:127.0.0.1:cdrwa')
            finally:
                earlier.shutdown()
        self.assertEqual(done.err, '')
        self.assertEqual(self.lists()['/c'], ['ip:127.0.0.1:cdrwa'])

    def test_what_servers_keep_for_themselves_stays(self):
        with Topod() as server:
            plan = run_tool('--servers', server.address, 'acl', 'set', '-r', '--dry-run', '/',
                            'world:anyone:r', '-o', 'json').json
        self.assertEqual([one['path'] for one in plan['changes']], ['/'])
