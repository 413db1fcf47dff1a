"""The clients of `tools/compare cells`: one interface for ZooKeeper's protocol and etcd's API.

A client talks to one member, and must be created and used inside that member's network namespace.
"""

import contextlib
import re
import select
import threading
import time
from typing import Any, NamedTuple, Protocol

import compare_servers  # noqa: F401 (puts the harness on the path)
from compare_etcd_client import CallError, Connection, field, numbers_in
from harness import records
from harness.codes import Err, Flags
from harness.wire import Closed, RequestFailed, WireClient

CLIENT_ERRORS = (CallError, Closed, RequestFailed, OSError)
WRITE_PERIOD_S = 0.02


class Endpoint(NamedTuple):
    host: str
    port: int

    @property
    def address(self) -> str:
        return f'{self.host}:{self.port}'


class Client(Protocol):
    errors: list[float]  # the times at which `acknowledged` saw a write fail

    def connect(self) -> None:
        """Opens a connection. The session or lease of an earlier one is kept if it still exists."""

    def close(self) -> None:
        """Closes the connection, but not the session."""

    def write(self, key: str, value: bytes = b'') -> None:
        """Creates a key and waits for the acknowledgement."""

    def lock(self, key: str) -> None:
        """Creates a key that is deleted when the session or lease expires."""

    def read_latest(self, key: str) -> None:
        """A linearizable read."""

    def keys(self, directory: str) -> set[str]:
        """A linearizable listing."""

    def begin_write(self, key: str, value: bytes = b'') -> None:
        """Sends a write without waiting, and keeps the session or lease alive."""

    def acknowledged(self, wait_s: float) -> list[str]:
        """Waits for a reply at most so long. Returns the keys that were newly acknowledged."""


class ZooKeeperClient:
    def __init__(self, endpoint: Endpoint, session_s: int) -> None:
        self.endpoint = endpoint
        self.session_s = session_s
        self.errors: list[float] = []
        self.wire: Any = None
        self.credentials: dict[str, object] = {}
        self.pending: dict[int, str] = {}

    def connect(self) -> None:
        self.pending = {}
        timeout_ms = self.session_s * 1000
        self.wire = WireClient(self.endpoint, timeout_ms=timeout_ms, **self.credentials)
        if self.wire.answer.timeout_ms <= 0:
            self.close()
            self.credentials = {}
            self.wire = WireClient(self.endpoint, timeout_ms=timeout_ms)
        self.credentials = self.wire.credentials

    def close(self) -> None:
        if self.wire:
            self.wire.close()

    def write(self, key: str, value: bytes = b'') -> None:
        self.wire.create(key, value)

    def lock(self, key: str) -> None:
        self.wire.create(key, flags=Flags.EPHEMERAL)

    def read_latest(self, key: str) -> None:
        self.wire.sync()
        self.wire.get_data(key)

    def keys(self, directory: str) -> set[str]:
        self.wire.sync()
        return {f'{directory}/{name}' for name in self.wire.get_children(directory)}

    def begin_write(self, key: str, value: bytes = b'') -> None:
        self.pending[self.wire.send(records.create(key, value))] = key

    def acknowledged(self, wait_s: float) -> list[str]:
        # The connection's own deadline could expire between a frame's length and its body.
        if not self.wire.has_unread() and not select.select([self.wire.socket], [], [], wait_s)[0]:
            return []
        reply = self.wire.receive_reply()
        key = self.pending.pop(reply.xid)
        if reply.err == Err.OK:
            return [key]
        self.errors.append(time.monotonic())
        return []


class EtcdClient:
    def __init__(self, endpoint: Endpoint, session_s: int) -> None:
        self.endpoint = endpoint
        self.session_s = session_s
        self.errors: list[float] = []
        self.connection: Connection
        self.pending: dict[int, str] = {}
        self.lease = 0
        self.renewed = 0.0

    def connect(self) -> None:
        self.pending = {}
        self.connection = Connection(self.endpoint.address)

    def close(self) -> None:
        if hasattr(self, 'connection'):
            self.connection.close()

    def write(self, key: str, value: bytes = b'') -> None:
        self.connection.call('KV/Put', field(1, key.encode()) + field(2, value))

    def lock(self, key: str) -> None:
        granted = self.connection.call('Lease/LeaseGrant', field(1, self.session_s))
        self.lease = numbers_in(granted)[2]
        self.connection.call('KV/Put', field(1, key.encode()) + field(3, self.lease))

    def read_latest(self, key: str) -> None:
        self.connection.call('KV/Range', field(1, key.encode()))

    def keys(self, directory: str) -> set[str]:
        name = directory.encode()
        reply = self.connection.call('KV/Range', field(1, name + b'/') + field(2, name + b'0'))
        return {key.decode() for key in re.findall(re.escape(name) + rb'/[\w-]+', reply)}

    def begin_write(self, key: str, value: bytes = b'') -> None:
        stream = self.connection.begin('KV/Put', field(1, key.encode()) + field(2, value))
        self.pending[stream] = key
        if self.lease and time.monotonic() > self.renewed + self.session_s / 3:
            self.renewed = time.monotonic()
            self.connection.begin('Lease/LeaseKeepAlive', field(1, self.lease))

    def acknowledged(self, wait_s: float) -> list[str]:
        connection = self.connection
        if select.select([connection.socket], [], [], wait_s)[0]:
            connection.receive()
        keys = []
        while connection.ended:
            stream = connection.ended.pop()
            key = self.pending.pop(stream, None)
            if connection.bodies.pop(stream, None) and key:
                keys.append(key)
            elif key:
                self.errors.append(time.monotonic())
        return keys


class Acknowledgement(NamedTuple):
    key: str
    sent: float
    received: float


class Writer(threading.Thread):
    """Holds a lock and writes new keys at a fixed pace, whether or not earlier ones are answered.

    A writer that waited for each reply would measure its own timeout: etcd drops the writes that
    it has forwarded to a silent leader.
    """

    def __init__(self, client: Client, prefix: str) -> None:
        super().__init__(daemon=True)
        self.client = client
        self.prefix = prefix
        self.lock_key = f'{prefix}-lock'
        self.acknowledgements: list[Acknowledgement] = []
        self.disconnections: list[float] = []
        self.stopping = threading.Event()
        self._sent: dict[str, float] = {}
        client.lock(self.lock_key)
        self.start()

    def run(self) -> None:
        while not self.stopping.is_set():
            try:
                self._write()
            except CLIENT_ERRORS:
                self.disconnections.append(time.monotonic())
                self._reconnect()
        self.client.close()

    def _write(self) -> None:
        key = f'{self.prefix}-{len(self._sent)}'
        self._sent[key] = began = time.monotonic()
        self.client.begin_write(key)
        while (left := began + WRITE_PERIOD_S - time.monotonic()) > 0:
            for done in self.client.acknowledged(left):
                self.acknowledgements.append(
                    Acknowledgement(done, self._sent[done], time.monotonic()))

    def _reconnect(self) -> None:
        while not self.stopping.wait(WRITE_PERIOD_S):
            self.client.close()
            with contextlib.suppress(*CLIENT_ERRORS):
                return self.client.connect()

    def has_written_since(self, moment: float) -> bool:
        return bool(self.acknowledgements) and self.acknowledgements[-1].sent > moment

    def longest_pause(self, begin: float, end: float) -> float:
        times = [begin, *(one.received for one in self.acknowledgements
                          if begin < one.received < end), end]
        return max(later - earlier for earlier, later in zip(times, times[1:]))
