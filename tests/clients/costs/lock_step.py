"""Servers under callgrind that run one at a time, and only while their clients wait.

lock_step.c stops each server's clock and event loop. `Servers.settle` then runs the loops in a
fixed order, and lets a WAL thread write only when all loops are idle, as if the disks were slower
than the network. A workload therefore causes the same turns and batches on any machine. Periodic
work, such as checkpoints and heartbeats, happens only when `Servers.tick` advances the clock.
"""

from __future__ import annotations

import collections
import contextlib
import enum
import os
import pathlib
import re
import select
import shutil
import socket
import ssl
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import Any

from harness.awaiting import DEADLINE_S, await_that
from harness.server import LOOPBACK, ServerError, Topod, free_ports
from harness.wire import four_letter
from local_certificates import EnsembleKeys

TICKS_A_SECOND = 20  # see kTickMs
TICKS_MAX = 30 * TICKS_A_SECOND
STEPS_MAX = 100_000
# Valgrind cannot reserve the default size of the database.
CONFIG = {'mapBytes': 256 << 20, 'maxClientCnxns': 0, 'tickTime': 3000, 'initLimit': 10,
          'syncLimit': 5, '4lw.commands.whitelist': 'srvr', 'secureClientPortAddress': LOOPBACK}
OPENSSL_CONFIG = '''openssl_conf = modules
modules::ssl_conf = ssl
ssl::system_default = policy
policy::Groups = X25519
'''
# The trace has the name and the first argument of each system call.
SYSTEM_CALL = re.compile(r'SYSCALL\[[\d,]+\]\(\s*\d+\) (?:sys_)?(\w+)(?: ?\( ?(\w+))?')
# Only lock_step.c calls ppoll. The others enter the kernel only under Valgrind, which has no vDSO.
UNCOUNTED = ('ppoll', 'time', 'gettimeofday')


class Command(enum.Enum):
    RUN_LOOP = b'l'
    RUN_WAL = b'w'
    TICK = b't'
    BEGIN_COUNT = b'b'
    END_COUNT = b'e'


class SteppedTopod(Topod):
    def __init__(self, servers: Servers, number: int, config: dict[str, Any]) -> None:
        super().__init__(config=config)
        self.servers = servers
        self.port = config['secureClientPort']
        self.trace = self.folder / 'trace'
        (self.data_dir / 'myid').write_text(f'{number}\n')

    def launch(self) -> None:
        self.commands, theirs = socket.socketpair()
        self.commands.settimeout(DEADLINE_S)
        gate = os.eventfd(0, os.EFD_SEMAPHORE)
        self.descriptors = {'LOCK_STEP_SOCKET': str(theirs.fileno()), 'LOCK_STEP_GATE': str(gate)}
        command = ['valgrind', '--tool=callgrind', '--instr-atstart=no', '--vgdb=no',
                   '--trace-syscalls=yes', f'--log-file={self.trace}',
                   f'--callgrind-out-file={self.folder}/profile', self.binary,
                   '--config', self._write_config({'dataDir': self.data_dir} | self.config)]
        with theirs, open(gate, 'rb'), open(self.log_path, 'ab') as log:
            self.process = subprocess.Popen(
                command, env=self.servers.environment | self.descriptors, stdin=subprocess.DEVNULL,
                stdout=log, stderr=log, pass_fds=(theirs.fileno(), gate))

    def close(self) -> None:
        if self.process:
            self.commands.close()
        super().close()

    def new_socket(self) -> ClientSocket:
        return ClientSocket(self.servers)

    def order(self, command: Command) -> bool:
        """Returns whether the command had an effect, once that effect is complete."""
        self.commands.sendall(command.value)
        return self.await_answer()

    def await_answer(self) -> bool:
        answer = self.commands.recv(1)
        if not answer:
            raise ServerError(self._complaint('has ended'))
        if answer[0]:
            await_that(self._is_asleep, 'all threads of the server sleep', poll_s=0.0002)
        return bool(answer[0])

    def _is_asleep(self) -> bool:
        """It looks twice, because a thread may wake another one that was already examined."""
        def look() -> list[list[bytes]]:
            return [re.findall(rb'(?:State|ctxt_switches):\s+(\w+)', (task / 'status').read_bytes())
                    for task in pathlib.Path(f'/proc/{self.pid}/task').iterdir()]

        try:
            threads = look()
            return all(thread[0] == b'S' for thread in threads) and threads == look()
        except (FileNotFoundError, ProcessLookupError):  # A thread has just ended.
            return False

    def begin_count(self) -> None:
        self.order(Command.BEGIN_COUNT)
        self.trace_start = self.trace.stat().st_size

    def end_count(self, profile: pathlib.Path) -> collections.Counter[str]:
        """Returns the instructions and each system call, and saves the profile and the trace."""
        trace = self.trace.read_bytes()[self.trace_start:].decode(errors='replace')
        self.order(Command.END_COUNT)
        dump, = self.folder.glob('profile.*')
        # Callgrind's summary is wrong after a restart of instrumentation. Its totals are right.
        profile.write_text(re.sub(r'\nsummary: \d+', '', dump.read_text()))
        dump.unlink()
        profile.with_suffix('.trace').write_text(trace)
        counts = collections.Counter(
            name for name, first in SYSTEM_CALL.findall(trace) if name not in UNCOUNTED
            and not (name in ('read', 'write') and first in self.descriptors.values()))
        counts['instructions'] = int(profile.read_text().rpartition('\ntotals:')[2])
        return counts


class Servers:
    """One server or an ensemble, with mutual TLS everywhere. `members` begins with the leader."""

    def __init__(self, count: int, stack: contextlib.ExitStack) -> None:
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix='costs-'))
        if os.environ.get('KEEP') == '1':
            print(f'\nThe profiles are kept in {self.folder}.')
        else:
            stack.callback(shutil.rmtree, self.folder)
        keys = EnsembleKeys(self.folder / 'keys')
        self.context = keys.context()
        library = self.folder / 'lock_step.so'
        subprocess.run(['cc', '-O2', '-Wall', '-Werror', '-shared', '-fPIC', '-o', library,
                        pathlib.Path(__file__).with_suffix('.c')], check=True)
        # The host's settings for OpenSSL and malloc must not reach the servers.
        policy = self.folder / 'openssl.cnf'
        policy.write_text(OPENSSL_CONFIG)
        self.environment = {'PATH': os.environ['PATH'], 'OPENSSL_CONF': str(policy),
                            'LD_PRELOAD': str(library),
                            'LOCK_STEP_TIME': str((int(time.time()) // 60 + 1) * 60)}
        ports, numbers = free_ports(3 * count), range(1, count + 1)
        config = CONFIG | dict(line.split('=', 1) for line in keys.settings())
        if count > 1:
            config |= {f'server.{n}': f'{LOOPBACK}:{ports.pop()}:{ports.pop()}' for n in numbers}
        self.members = [SteppedTopod(self, n, config | {'secureClientPort': ports.pop()})
                        for n in numbers]
        for member in self.members:
            stack.callback(member.close)
            member.launch()
        for member in self.members:
            member.await_answer()
        self.tick_until(lambda: all('feature level raised' in member.log_text()
                                    for member in self.members))
        self.members = sorted(self.members,
                              key=lambda member: 'Mode: follower' in four_letter(member, 'srvr'))

    def settle(self) -> bool:
        """Runs the servers until they have nothing to do. Returns whether they did anything."""
        for step in range(STEPS_MAX):
            loops = [member.order(Command.RUN_LOOP) for member in self.members]
            if not any(loops) and not any(member.order(Command.RUN_WAL) for member in self.members):
                return step > 0
        raise ServerError('the servers do not become idle')

    def tick(self, count: int = 1) -> None:
        for _ in range(count):
            for member in self.members:
                member.order(Command.TICK)
            self.settle()

    def tick_until(self, holds: Callable[[], Any]) -> None:
        for _ in range(TICKS_MAX):
            if holds():
                return
            self.tick()
        raise ServerError(f'the servers make no progress:\n{self.members[0].log_text()[-4000:]}')

    @contextlib.contextmanager
    def counting(self, name: str) -> Iterator[collections.Counter[str]]:
        """At the end of the block, the counter has the sums over all threads of all members."""
        counts: collections.Counter[str] = collections.Counter()
        self.settle()
        for member in self.members:
            member.begin_count()
        try:
            yield counts
            self.settle()
        finally:
            for index, member in enumerate(self.members):
                counts.update(member.end_count(self.folder / f'{name}.{index}.callgrind'))


class ClientSocket:
    """A TLS socket that runs the servers whenever it would block."""

    def __init__(self, servers: Servers) -> None:
        self.servers = servers
        self.tls = servers.context.wrap_socket(socket.socket(), server_hostname=LOOPBACK,
                                               do_handshake_on_connect=False)
        self.setsockopt, self.close = self.tls.setsockopt, self.tls.close

    def settimeout(self, _seconds: float) -> None:
        """Waiting is bounded by the servers' clock instead."""

    def connect(self, address: tuple[str, int]) -> None:
        self.tls.connect(address)
        self.tls.setblocking(False)
        self._complete(self.tls.do_handshake)

    def sendall(self, data: bytes) -> None:
        while data:
            data = data[self._complete(self.tls.send, data):]

    def recv(self, size: int) -> bytes:
        return self._complete(self.tls.recv, size)

    def _complete(self, operation: Callable[..., Any], *arguments: Any) -> Any:
        for _ in range(STEPS_MAX):
            with contextlib.suppress(ssl.SSLWantReadError, ssl.SSLWantWriteError):
                return operation(*arguments)
            self.servers.tick_until(self._progresses)
        raise ServerError('the servers work, but do not answer')

    def _progresses(self) -> bool:
        """If the servers are idle, bytes may still be on their way through the kernel."""
        return bool(self.servers.settle() or select.select([self.tls], [], [], 0.25)[0]
                    or self.servers.settle())
