"""`topoctl mirror` when its connection to the target breaks at chosen requests."""
import contextlib
import signal
import socket
import threading
import unittest

from harness.codes import Op
from harness.server import Topod
from harness.wire import WireClient

from .test_mirror import Mirror
from .tool import DEADLINE, make_path


class Breaker:
    """Stands before a server. Each of `breaks` is an operation, whether the server still carries
    it out, and what happens before the client learns that its connection is gone."""

    def __init__(self, server, breaks):
        host, port = server.address.rsplit(':', 1)
        self.server, self.breaks = (host, int(port)), list(breaks)
        self.is_done = threading.Event()
        self.listener = socket.create_server(('127.0.0.1', 0))
        self.address = f'127.0.0.1:{self.listener.getsockname()[1]}'
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, _ = self.listener.accept()
                threading.Thread(target=self.relay, args=(client,), daemon=True).start()

    def relay(self, client):
        def frame_of(end):
            length = end.recv(4, socket.MSG_WAITALL)
            if len(length) < 4:
                raise ConnectionError
            return length + end.recv(int.from_bytes(length, 'big'), socket.MSG_WAITALL)

        # Nobody watches the target, so each request has one answer.
        with client, socket.create_connection(self.server) as server, contextlib.suppress(OSError):
            while True:
                request = frame_of(client)
                if self.breaks and int.from_bytes(request[8:12], 'big') == self.breaks[0][0]:
                    break
                server.sendall(request)
                client.sendall(frame_of(server))
            _, is_carried_out, meanwhile = self.breaks.pop(0)
            if is_carried_out:
                server.sendall(request)
                frame_of(server)
            meanwhile()
            if not self.breaks:
                self.is_done.set()


class Losses(unittest.TestCase):

    def test_its_own_write_is_known_after_a_second_lost_answer(self):
        with Topod() as source, Topod() as target, WireClient(source) as old:
            make_path(old, '/tree/a', b'one')
            breaks = [(Op.SET_DATA, True, lambda: old.delete('/tree/a')),
                      (Op.DELETE, False, lambda: old.create('/tree/a', b'three'))]
            with contextlib.closing(Breaker(target, breaks)) as breaker, \
                    Mirror(source, breaker, '/tree') as mirror:
                mirror.await_complete()
                old.set_data('/tree/a', b'two')
                self.assertTrue(breaker.is_done.wait(DEADLINE))
                mirror.signal(signal.SIGUSR2)
                ended, err = mirror.end()
            self.assertTrue(ended['equal'], err)
