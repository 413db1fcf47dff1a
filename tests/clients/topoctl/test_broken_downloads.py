"""A download of the history or of a backup that is cut off or damaged on its way."""

import base64
import io
import json
import os
import pty
import socket
import socketserver
import ssl
import subprocess
import threading
import unittest

from etcd.serving import await_writes
from harness.administered import AdministeredTopod
from harness.awaiting import await_that
from harness.server import LOOPBACK
from harness.wire import WireClient
from joining.test_authorities import FAKETIME, with_clock

from .test_history import NO_GAPS, await_base, history_files, write
from .tool import DEADLINE, run_tool, topoctl_binary


def dechunked(body):
    stream, chunks = io.BytesIO(body), []
    while size := int(stream.readline(), 16):
        chunks.append(stream.read(size + 2)[:size])
    return b''.join(chunks)


class Relay(socketserver.ThreadingTCPServer):
    """Passes on one request for each connection. `damage` rewrites the messages of a download."""

    daemon_threads = True

    def on_connect(self):
        pass

    def __init__(self, server):
        super().__init__((LOOPBACK, 0), None)
        self.server, self.damage, self.seen = server, list, []
        self.front = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.front.load_cert_chain(server.admin.both)
        self.back = ssl.create_default_context(cafile=str(server.authority.certificate))
        self.back.load_cert_chain(server.admin.both)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, connection, _):
        self.on_connect()
        with self.front.wrap_socket(connection, server_side=True) as client, \
                self.back.wrap_socket(self.connect(), server_hostname='localhost') as server:
            request = client.recv(1 << 16)
            server.sendall(request)
            answer = server.makefile('rb').read()
            if request.startswith(b'POST'):
                self.seen = [json.loads(line) for line
                             in dechunked(answer.split(b'\r\n\r\n', 1)[1]).splitlines()]
                answer = b'HTTP/1.1 200 OK\r\n\r\n' + b''.join(
                    json.dumps(one, separators=(',', ':')).encode() + b'\n'
                    for one in self.damage(self.seen))
            client.sendall(answer)
            client.unwrap()

    def connect(self):
        return socket.create_connection((LOOPBACK, self.server.secure_port))

    def handle_error(self, *_):
        """topoctl may close a connection at any time."""


def with_flipped_bit(messages, index):
    result = messages[index]['result']
    blob = bytearray(base64.b64decode(result['blob']))
    blob[len(blob) // 2] ^= 1
    return [*messages[:index], {'result': result | {'blob': base64.b64encode(blob).decode()}},
            *messages[index + 1:]]


class BrokenDownloads(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(AdministeredTopod(config=NO_GAPS))
        await_base(cls.server)
        await_writes([cls.server])
        for value in (b'archived', b'logged'):
            with WireClient(cls.server) as client:
                for number in range(12):
                    write(client, f'/filler{number}', os.urandom(100_000))
                write(client, '/key', value)
            if value == b'archived':
                cls.server.restart()

    def setUp(self):
        self.relay = self.enterContext(Relay(self.server))
        self.addCleanup(self.relay.shutdown)

    def tool(self, *words, **named):
        return run_tool(*self.server.remote(self.relay.server_address[1]), *words, **named)

    def damages(self):
        """For a sample of the messages that were seen: cut off before it, lose it, corrupt it."""
        count = len(self.relay.seen)
        for at in sorted({1, 2, count // 3, count // 2, count - 3, count - 2, count - 1}):
            yield f'cut at {at}', lambda all, at=at: all[:at]
            yield f'lost {at}', lambda all, at=at: all[:at] + all[at + 1:]
            if at < count - 1:
                yield f'flipped {at}', lambda all, at=at: with_flipped_bit(all, at)

    def test_a_damaged_history_gives_an_error_and_no_value(self):
        self.assertEqual(self.tool('get', '/key', '--at', '0s').out, 'logged\n')
        sent = {one['result'].get('file') for one in self.relay.seen}
        self.assertLess({file.name for file in history_files(self.server, '*')}, sent)
        for name, self.relay.damage in list(self.damages()):
            with self.subTest(name):
                said = self.tool('get', '/key', '--at', '0s', code=None)
                self.assertIn(said.code, (1, 3), said.err)
                self.assertEqual(said.out, '')
                self.assertIn(self.tool('history', '/key', code=None).code, (1, 3))

    def test_a_damaged_backup_in_a_pipe_gives_an_error(self):
        backup = self.tool('backup', '-', env={'TMPDIR': '/nonexistent'}).stdout
        self.assertEqual(run_tool('get', '/key', '--from', '-', stdin=backup).out, 'logged\n')
        for name, self.relay.damage in list(self.damages()):
            with self.subTest(name):
                self.assertIn('cut off or corrupted', self.tool('backup', '-', code=1).err)

    def test_stalled_downloads_hold_up_neither_writes_nor_backups(self):
        with WireClient(self.server) as client:
            for _ in range(20):
                write(client, '/filler0', os.urandom(1_000_000))
            for _ in range(8):
                connection = self.relay.connect()
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
                stalled = self.enterContext(
                    self.relay.back.wrap_socket(connection, server_hostname='localhost'))
                stalled.sendall(b'POST /v3/topod/history HTTP/1.1\r\nContent-Length: 2\r\n\r\n{}')
                self.assertIn(b' 200 ', stalled.recv(20))
            write(client, '/other', b'written')
        self.assertIn('as many clients as it can',
                      run_tool(*self.server.remote(), 'history', '/key', code=1).err)
        run_tool(*self.server.remote(), 'backup', '-')
        self.doCleanups()
        await_that(lambda: run_tool(*self.server.remote(), 'history', '/key', code=None).code == 0,
                   'the server has noticed that the clients are gone')

    @unittest.skipUnless(FAKETIME, 'libfaketime is not installed')
    def test_a_long_download_is_not_taken_for_a_clock_step(self):
        clock = self.server.folder / 'clock'

        def set_clock(offset):
            clock.with_suffix('.new').write_text(offset)
            clock.with_suffix('.new').rename(clock)

        # For topoctl, a minute passes between its start and the download.
        set_clock('-60')
        self.relay.on_connect = lambda: set_clock('+0')
        said = self.tool('get', '/', '--at', '0s', code=None, env=with_clock(
            FAKETIME_TIMESTAMP_FILE=str(clock), FAKETIME_NO_CACHE='1'))
        self.assertRegex(said.err, 'as of|too early')

    def test_the_next_server_replaces_one_whose_download_is_cut_off(self):
        self.relay.damage = lambda messages: messages[:5]
        servers = f'{LOOPBACK}:{self.relay.server_address[1]},{LOOPBACK}:{self.server.secure_port}'
        said = run_tool('--servers', servers, *self.server.remote()[2:], 'get', '/key',
                        '--at', '0s')
        self.assertEqual(said.out, 'logged\n')

    def test_a_terminal_shows_the_progress_and_no_file_is_left(self):
        temporary = self.server.folder / 'temporary'
        temporary.mkdir()
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        subprocess.run([topoctl_binary(), *self.server.remote(), 'get', '/key', '--at', '0s'],
                       env={'TMPDIR': temporary}, stdout=subprocess.DEVNULL, stderr=theirs,
                       timeout=DEADLINE, check=True)
        shown = b''
        while b'as of' not in shown:
            shown += os.read(ours, 1 << 16)
        self.assertRegex(shown, b'downloading the history: 1.. MiB of .*replaying the history')
        self.assertEqual(list(temporary.iterdir()), [])
        said = run_tool(*self.server.remote(), 'history', '/key', env={'TMPDIR': '/nonexistent'},
                        code=1)
        self.assertIn('name another directory in TMPDIR', said.err)
