"""What the tests of migrations share."""

import collections
import contextlib
import json
import socket
import threading
import unittest

from harness import records
from harness.codes import Flags
from harness.wire import WireClient
from topoctl.test_mirror import Mirror
from topoctl.tool import run_tool


def next_number(client, path):
    """Takes the next sequence number of a znode."""
    name = client.create(f'{path}/next-', flags=Flags.SEQUENTIAL)
    client.delete(name)
    return int(name.rpartition('-')[2])


def count_up(client, path, count):
    pair = [records.create(f'{path}/x'), records.delete(f'{path}/x')]
    for done in range(0, count, 1000):
        client.multi(*pair * min(1000, count - done))


def set_counter(client, path, value):
    client.set_data(f'{path}/./counter', b'%d' % value)


def cut_over(source, target, *arguments, code=0):
    return run_tool('mirror', '--cut-over', source.address, target.address, *arguments, code=code)


def opcode_of(request):
    return int.from_bytes(request[4:8], 'big')


def last_json(answer):
    return json.loads(answer.out.splitlines()[-1])


class MigrationCase(unittest.TestCase):

    def start(self, server):
        """Returns the started server, which has a connection in `client`."""
        self.enterContext(server)
        server.client = self.enterContext(WireClient(server))
        return server

    def mirror(self, *arguments):
        """Returns a mirror whose first copy is complete."""
        mirror = self.enterContext(Mirror(*arguments))
        mirror.await_complete()
        return mirror

    def relay(self, server):
        return self.enterContext(contextlib.closing(Relay(server)))


class Relay:
    """Forwards frames, counts the requests by opcode, and breaks connections on demand."""

    def __init__(self, server):
        self.server = server
        self.requests = collections.Counter()
        self.cuts = 0
        # Either function may return None, which breaks the connection.
        self.edit_request = self.edit_reply = lambda frame: frame
        self._frames_left = -1
        self._lock = threading.Lock()
        self._listener = socket.create_server(('127.0.0.1', 0))
        self.address = f'127.0.0.1:{self._listener.getsockname()[1]}'
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def cut_after(self, frames):
        """Drops the request or reply that follows so many others, unless a cut is pending."""
        with self._lock:
            if self._frames_left < 0:
                self._frames_left = frames

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                near, _ = self._listener.accept()
                threading.Thread(target=self._serve, args=(near,), daemon=True).start()

    def _serve(self, near):
        with near, contextlib.suppress(OSError), \
                socket.create_connection((self.server.host, self.server.port)) as far:
            replies = threading.Thread(target=self._carry, args=(far, near, False), daemon=True)
            replies.start()
            self._carry(near, far, True)
            replies.join()

    def _carry(self, source, target, is_request):
        with contextlib.suppress(OSError), source.makefile('rb') as frames:
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while len(length := frames.read(4)) == 4 and not length.isalpha():
                frame = frames.read(int.from_bytes(length, 'big'))
                with self._lock:
                    self._frames_left -= 1
                    if self._frames_left == -1:
                        self.cuts += 1
                        break
                    if is_request:
                        self.requests[opcode_of(frame)] += 1
                frame = (self.edit_request if is_request else self.edit_reply)(frame)
                if frame is None:
                    break
                target.sendall(length + frame)
        for end in source, target:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
