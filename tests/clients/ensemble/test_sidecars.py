"""Members reach each other through TCP proxies that delay or damage their frames."""

import contextlib
import queue
import socket
import struct
import threading
import time
import unittest

from harness.ensemble import Ensemble
from harness.wire import WireClient

HEADER_BYTES = 12
MARK = b'the length of this frame is damaged'


class Sidecar:
    """Forwards peer frames to one port. One frame with MARK is damaged for each of `damages`."""

    def __init__(self, target, damages):
        self.delay_s = 0
        self._target, self._damages = target, damages
        self._closed = threading.Event()
        self._listener = socket.create_server(('127.0.0.1', 0))
        self.port = self._listener.getsockname()[1]
        self._sockets = [self._listener]
        self._spawn(self._accept)

    @staticmethod
    def _spawn(function, *arguments):
        def run():
            with contextlib.suppress(OSError):
                function(*arguments)
        threading.Thread(target=run, daemon=True).start()

    def _accept(self):
        while not self._closed.is_set():
            near, far = self._listener.accept()[0], socket.socket()
            self._sockets += [near, far]
            if far.connect_ex(self._target):
                near.close()
                continue
            for source, sink in (near, far), (far, near):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                frames = queue.SimpleQueue()
                self._spawn(self._read, source, frames)
                self._spawn(self._write, sink, frames)

    def _read(self, source, frames):
        with contextlib.suppress(OSError), source.makefile('rb') as stream:
            while len(header := stream.read(HEADER_BYTES)) == HEADER_BYTES:
                payload = stream.read(struct.unpack_from('>I', header)[0])
                if MARK in payload and self._damages.acquire(blocking=False):
                    header = b'\1' + header[1:]
                frames.put((time.monotonic() + self.delay_s, header + payload))
        frames.put(None)

    def _write(self, sink, frames):
        for due, frame in iter(frames.get, None):
            self._closed.wait(due - time.monotonic())
            sink.sendall(frame)
        sink.shutdown(socket.SHUT_RDWR)

    def close(self):
        self._closed.set()
        for one in self._sockets:
            with contextlib.suppress(OSError):
                one.shutdown(socket.SHUT_RDWR)
            one.close()


class Sidecars(unittest.TestCase):

    def setUp(self):
        # At level 1, each member takes the addresses from its own file. syncLimit never passes.
        self.ensemble = Ensemble(3, config={'featureLevelMax': 1, 'syncLimit': 1_200})
        self.addCleanup(self.ensemble.close)
        self.damages = threading.Semaphore(0)
        self.sidecars = []
        for member in self.ensemble.members:
            key = f'server.{member.number}'
            host, port, rest = member.config[key].split(':', 2)
            sidecar = Sidecar((host, int(port)), self.damages)
            self.addCleanup(sidecar.close)
            self.sidecars.append(sidecar)
            for other in self.ensemble.members:
                if other is not member:
                    other.config[key] = f'127.0.0.1:{sidecar.port}:{rest}'
        self.ensemble.start()
        self.leader = self.ensemble.leader()

    def test_the_round_trip_follows_the_delay_between_the_proxies(self):
        key = f'peer_round_trip_us_{self.ensemble.others(self.leader)[0].number}'
        for delay_s, is_distant in (0.05, True), (0, False):
            for sidecar in self.sidecars:
                sidecar.delay_s = delay_s
            self.ensemble.await_that(
                lambda: (int(self.leader.figures().get(key, 0)) >= 100_000) == is_distant,
                f'the round trip shows a delay of {delay_s} s')

    def test_a_follower_recovers_from_a_damaged_frame_length(self):
        self.damages.release()
        with WireClient(self.leader) as client:
            client.create('/marked', MARK)
        for member in self.ensemble.members:
            with WireClient(member) as client:
                client.sync()
                self.assertIn('marked', client.get_children('/'))
        self.assertFalse(self.damages.acquire(blocking=False), 'no frame was damaged')
