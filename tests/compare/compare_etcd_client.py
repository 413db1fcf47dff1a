"""A client of etcd's API that costs little, so that a comparison measures the servers: it knows
just enough of HTTP/2 and protobuf to make calls and to read their answers.
"""

from __future__ import annotations

import socket
import struct

PREFACE = b'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'
DATA, HEADERS, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
INITIAL_WINDOW_SIZE = 4
WINDOW = 2**31 - 1
FIRST_WINDOW = 65_535
FRAME_BYTES_MAX = 16_384


class CallError(Exception):
    """The server has refused a call, or closed the connection."""


def varint(number: int) -> bytes:
    written = bytearray()
    while number > 0x7f:
        written.append(number & 0x7f | 0x80)
        number >>= 7
    return bytes([*written, number])


def field(number: int, value: bytes | int) -> bytes:
    """A field of bytes or a number, as protobuf writes it."""
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def numbers_in(message: bytes) -> dict[int, int]:
    """The fields that are numbers."""
    found = {}
    place = 0

    def read() -> int:
        nonlocal place
        number = shift = 0
        while True:
            byte = message[place]
            place += 1
            number |= (byte & 0x7f) << shift
            shift += 7
            if byte < 0x80:
                return number

    while place < len(message):
        tag = read()
        value = read()
        if tag & 7 == 0:
            found[tag >> 3] = value
        else:
            place += value
    return found


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return struct.pack('>I', len(payload))[1:] + struct.pack('>BBI', kind, flags, stream) + payload


def header(name: bytes, value: bytes) -> bytes:
    return b'\0' + bytes([len(name)]) + name + bytes([len(value)]) + value


class Connection:
    def __init__(self, address: str) -> None:
        host, port = address.rsplit(':', 1)
        self.socket = socket.create_connection((host, int(port)), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.sendall(
            PREFACE + frame(SETTINGS, 0, 0, struct.pack('>HI', INITIAL_WINDOW_SIZE, WINDOW))
            + frame(WINDOW_UPDATE, 0, 0, struct.pack('>I', WINDOW - FIRST_WINDOW)))
        self.next_stream = 1
        self.credit = FIRST_WINDOW
        self.stream_window = FIRST_WINDOW
        self.stream_used = 0  # of that window, by the last stream
        self.unread = b''
        self.bodies: dict[int, bytearray] = {}
        self.ended: set[int] = set()

    def begin(self, method: str, message: bytes, ends: bool = True) -> int:
        """Begins a call, and returns its stream."""
        stream = self.next_stream
        self.next_stream += 2
        self.bodies[stream] = bytearray()
        headers = b''.join([
            header(b':method', b'POST'), header(b':scheme', b'http'),
            header(b':path', f'/etcdserverpb.{method}'.encode()), header(b':authority', b'etcd'),
            header(b'content-type', b'application/grpc'), header(b'te', b'trailers')])
        body = b'\0' + struct.pack('>I', len(message)) + message
        self.stream_used = 0
        frames = [frame(HEADERS, END_HEADERS, stream, headers)]
        for place in range(0, len(body), FRAME_BYTES_MAX):
            is_last = ends and place + FRAME_BYTES_MAX >= len(body)
            part = body[place:place + FRAME_BYTES_MAX]
            while min(self.credit, self.stream_window - self.stream_used) < len(part):
                self.socket.sendall(b''.join(frames))
                frames.clear()
                self.receive()
            self.credit -= len(part)
            self.stream_used += len(part)
            frames.append(frame(DATA, END_STREAM if is_last else 0, stream, part))
        self.socket.sendall(b''.join(frames))
        return stream

    def receive(self) -> None:
        """Waits until something comes, and takes it."""
        received = self.socket.recv(1 << 18)
        if not received:
            raise CallError('the server has closed the connection')
        unread = self.unread + received
        place = 0
        while len(unread) - place >= 9:
            length = int.from_bytes(unread[place:place + 3], 'big')
            if len(unread) - place < 9 + length:
                break
            kind, flags, stream = struct.unpack_from('>BBI', unread, place + 3)
            self._take(kind, flags, stream, unread[place + 9:place + 9 + length])
            place += 9 + length
        self.unread = unread[place:]

    def _take(self, kind: int, flags: int, stream: int, payload: bytes) -> None:
        if kind == DATA and stream in self.bodies:
            self.bodies[stream] += payload
        elif kind == WINDOW_UPDATE and stream == 0:
            self.credit += struct.unpack('>I', payload)[0]
        elif kind == WINDOW_UPDATE and stream == self.next_stream - 2:
            self.stream_used -= struct.unpack('>I', payload)[0]
        elif kind in (SETTINGS, PING) and not flags & ACK:
            settings = dict(struct.iter_unpack('>HI', payload)) if kind == SETTINGS else {}
            self.stream_window = settings.get(INITIAL_WINDOW_SIZE, self.stream_window)
            self.socket.sendall(frame(kind, ACK, 0, payload if kind == PING else b''))
        elif kind == GOAWAY:
            raise CallError(f'the server goes away: {payload[8:]!r}')
        if kind in (DATA, HEADERS) and flags & END_STREAM:
            self.ended.add(stream)

    def messages(self, stream: int) -> list[bytes]:
        """Those that have come in this call since the last time."""
        body = self.bodies[stream]
        messages = []
        while len(body) >= 5:
            end = 5 + int.from_bytes(body[1:5], 'big')
            if len(body) < end:
                break
            messages.append(bytes(body[5:end]))
            del body[:end]
        return messages

    def call(self, method: str, message: bytes) -> bytes:
        """One message, and its answer."""
        stream = self.begin(method, message)
        while stream not in self.ended:
            self.receive()
        self.ended.remove(stream)
        answers = self.messages(stream)
        del self.bodies[stream]
        if not answers:
            raise CallError(f'{method} was refused')
        return answers[0]

    def close(self) -> None:
        self.socket.close()
