"""A gRPC client without threads or timers. It compresses its headers, as real clients do."""

import collections
import struct
import sys
from typing import Any

from harness.server import REPOSITORY
from harness.wire import RawConnection

sys.path.append(str(REPOSITORY / 'tests/compare'))

import compare_etcd_client as http2  # noqa: E402 (the path must be set first)

field, numbers_in, CallError = http2.field, http2.numbers_in, http2.CallError
INDEXED, ADD_TO_TABLE, FIRST_DYNAMIC_INDEX = 0x80, 0x40, 62
PREFIX = struct.Struct('>xI')


class GrpcClient(RawConnection):
    def __init__(self, server: Any) -> None:
        super().__init__(server)
        self.stream = -1
        self.header_table: list[tuple[str, str]] = []
        self.bodies: dict[int, bytearray] = collections.defaultdict(bytearray)
        self.ended: set[int] = set()
        settings = struct.pack('>HI', http2.INITIAL_WINDOW_SIZE, http2.WINDOW)
        credit = struct.pack('>I', http2.WINDOW - http2.FIRST_WINDOW)
        self.send_raw(http2.PREFACE + http2.frame(http2.SETTINGS, 0, 0, settings)
                      + http2.frame(http2.WINDOW_UPDATE, 0, 0, credit))

    def _header(self, name: str, value: str) -> bytes:
        if (name, value) in self.header_table:
            return bytes([INDEXED | FIRST_DYNAMIC_INDEX + self.header_table.index((name, value))])
        self.header_table.insert(0, (name, value))
        return bytes([ADD_TO_TABLE]) + http2.header(name.encode(), value.encode())[1:]

    def begin(self, path: str, messages: list[bytes], ends: bool = True) -> list[int]:
        """Begins one call for each message, all in one write, and returns their streams."""
        headers = {':method': 'POST', ':scheme': 'https', ':path': path, ':authority': 'topod',
                   'content-type': 'application/grpc', 'te': 'trailers'}
        frames, streams = b'', []
        for message in messages:
            self.stream += 2
            streams.append(self.stream)
            block = b''.join(self._header(*header) for header in headers.items())
            frames += http2.frame(http2.HEADERS, http2.END_HEADERS, self.stream, block)
            frames += http2.frame(http2.DATA, http2.END_STREAM if ends else 0, self.stream,
                                  PREFIX.pack(len(message)) + message)
        self.send_raw(frames)
        return streams

    def next_message(self, stream: int) -> bytes:
        size, = PREFIX.unpack(self._take(stream, PREFIX.size))
        return self._take(stream, size)

    def call(self, path: str, *messages: bytes) -> list[bytes]:
        return [self.next_message(stream) for stream in self.begin(path, [*messages])]

    def _take(self, stream: int, size: int) -> bytes:
        body = self.bodies[stream]
        while len(body) < size:
            if stream in self.ended:
                raise CallError('the server has ended the call')
            self._receive()
        taken = bytes(body[:size])
        del body[:size]
        return taken

    def _receive(self) -> None:
        length, kind, flags, stream = struct.unpack('>IBBI', b'\0' + self.receive_exactly(9))
        payload = self.receive_exactly(length)
        if kind == http2.DATA:
            self.bodies[stream] += payload
        elif kind == http2.HEADERS and flags & http2.END_STREAM:
            self.ended.add(stream)
        elif kind in (http2.SETTINGS, http2.PING) and not flags & http2.ACK:
            self.send_raw(http2.frame(kind, http2.ACK, 0, payload if kind == http2.PING else b''))
