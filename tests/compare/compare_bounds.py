"""`tools/compare bounds`: the heaviest requests that the limits allow, each beside its target.

`topobench quiet` reads one znode while a case runs. A turn is the processor time that the server's
event loop used between two of its replies, so other load on the machine hardly changes it. All
sizes scale with --znodes, but the results per znode need the full size to be meaningful. A missed
target does not change the exit status.
"""

import base64
import contextlib
import http.client
import json
import pathlib
import resource
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import compare_servers
from compare_etcd_client import CallError, Connection, field
from compare_goals import print_header, print_row, throughput_ratio, verdict
from etcd.serving import await_writes
from harness import records
from harness.awaiting import await_that
from harness.codes import Flags, WatchMode
from harness.ensemble import Ensemble
from harness.server import Topod, free_port
from harness.wire import Closed, RawConnection, RequestFailed, WireClient
from harness.wire import connect_request, four_letter

FAN_OUT_CPU_MS = 1_500
TURN_MS = 20
READ_US, CHANGE_US = 1, 2  # per key that one entry reads, and per znode that it changes
ENTRIES_BEFORE_WRITE = 4_200
SMALL_DIRECTORY_BYTES, INDEXED_DIRECTORY_BYTES = 238, 265
TOPOCTL_MIB, TOPOCTL_LISTINGS = 64, 3
THROUGHPUT_RATIO = 0.95

FULL_SIZE = 1_000_000
BATCH = 1_000
SMALL_DIRECTORY = 500  # children; from 512 on, a directory has an index
VALUE = b'x' * 100
LISTED_NAME_BYTES = 13
FAILED_MULTI = b'\xff\xff\xff\xff\x00'  # the start of its reply
QUIET_ROOT = '/topobench-quiet'
LONG_SESSION_MS, SHORT_SESSION_MS = 1_200_000, 4_000
CONFIG = {'maxClientCnxns': 0, 'maxSessionTimeout': LONG_SESSION_MS, '4lw.commands.whitelist': '*'}
ENSEMBLE_CONFIG = CONFIG | {'tickTime': 2000, 'initLimit': 10, 'syncLimit': 5,
                            'failoverHoldMs': 2_000}
CLIENT_ERRORS = (CallError, Closed, RequestFailed, OSError)
IDLE_SHARE, IDLE_SAMPLE_S, IDLE_SAMPLES_MAX = 0.2, 0.1, 600
DESCEND, MOD = 2, 3  # etcd's numbers for a sort order and a sort target


def path_of(number: int, directory: str = '/big') -> str:
    return f'{directory}/z{number:08}'


def key_range(first: int, end: int, directory: str = '/big') -> bytes:
    return (field(1, path_of(first, directory).encode())
            + field(2, path_of(end, directory).encode()))


def count_txn(keys: int, times: int, with_put: bool, directory: str = '/big') -> bytes:
    count = field(2, field(1, key_range(0, keys, directory) + field(9, 1)))
    return count * times + (field(2, field(2, field(1, b'/put'))) if with_put else b'')


def report(title: str, value: float, unit: str, target: float, digits: int = 0) -> None:
    print_row(title, f'{value:,.{digits}f} {unit}'.strip(), f'{target:,.0f} {unit}'.strip(),
              verdict(round(value, digits) <= target))


def session(server: Any) -> Any:
    return WireClient(server, timeout_ms=LONG_SESSION_MS)


def receive_success(client: Any) -> None:
    reply = client.receive_reply()
    if reply.err or reply.body.startswith(FAILED_MULTI):
        raise CallError(f'a request was refused: {reply.err or "a multi failed"}')


def pipeline(client: Any, requests: Iterable[Any], window: int) -> None:
    """Keeps up to `window` requests outstanding; their replies must fit the socket's buffer."""
    outstanding = 0
    for request in requests:
        if outstanding == window:
            receive_success(client)
            outstanding -= 1
        client.send(request)
        outstanding += 1
    for _ in range(outstanding):
        receive_success(client)


def fill(client: Any, directory: str, count: int, flags: int) -> None:
    """Encodes one multi and replaces the leading digits of its paths, which is much faster."""
    client.create(directory)
    template = records.multi([records.create(f'{directory}/z#####{i:03}', VALUE, flags=flags)
                              for i in range(BATCH)])
    pipeline(client, (template._replace(body=template.body.replace(b'#####', b'%05d' % batch))
                      for batch in range(count // BATCH)), window=4)


def loop_seconds(server: Any) -> float:
    return int(pathlib.Path(f'/proc/{server.pid}/schedstat').read_text().split()[0]) / 1e9


def await_idle(server: Any) -> None:
    for _ in range(IDLE_SAMPLES_MAX):
        before = loop_seconds(server)
        time.sleep(IDLE_SAMPLE_S)
        if loop_seconds(server) - before < IDLE_SHARE * IDLE_SAMPLE_S:
            return


def http_call(host: str, port: int, path: str, body: str | None = None) -> None:
    with contextlib.closing(http.client.HTTPConnection(host, port, timeout=300)) as connection:
        connection.request('GET' if body is None else 'POST', path, body)
        response = connection.getresponse()
        text = response.read()
        if response.status != 200:
            raise CallError(f'{path}: {response.status} {text[:100]!r}')


@contextlib.contextmanager
def watching_connections(server: Any, count: int, watch: Any) -> Iterator[None]:
    """Opens sessions that each send the request `watch` and then never read."""
    with contextlib.ExitStack() as stack:
        for first in range(0, count, 100):
            batch = [stack.enter_context(RawConnection(server))
                     for _ in range(min(100, count - first))]
            for connection in batch:
                connection.send_frame(connect_request(LONG_SESSION_MS))
            for connection in batch:
                connection.receive_frame()
                connection.send_frame((1).to_bytes(4, 'big') + int(watch.op).to_bytes(4, 'big')
                                      + watch.body)
            for connection in batch:
                connection.receive_frame()
        yield


class Bystander(threading.Thread):
    """Keeps a short session alive at one member, and reconnects as a client library would."""

    def __init__(self, member: Any) -> None:
        super().__init__(daemon=True)
        self.member = member
        self.client = WireClient(member, timeout_ms=SHORT_SESSION_MS)
        self.credentials = self.client.credentials
        self.stopping = threading.Event()
        self.has_expired = False
        self.start()

    def run(self) -> None:
        while not self.has_expired:
            is_last = self.stopping.wait(0.2)
            try:
                self.client.sync()
                if is_last:
                    self.client.close_session()
                    break
            except CLIENT_ERRORS:
                self.client.close()
                with contextlib.suppress(*CLIENT_ERRORS):
                    self.client = WireClient(self.member, timeout_ms=SHORT_SESSION_MS,
                                             **self.credentials)
                    self.has_expired = self.client.answer.timeout_ms <= 0
        self.client.close()

    def finish(self) -> bool:
        """Returns whether the session has survived."""
        self.stopping.set()
        self.join(60)
        return not self.has_expired and not self.is_alive()


class Cases:
    """Runs cases against one server, which may be the leader of an ensemble."""

    def __init__(self, setting: Any, server: Any) -> None:
        self.setting = setting
        self.server = server
        self.size: int = setting.znodes

    def scaled(self, count: int) -> int:
        return max(1, count * self.size // FULL_SIZE)

    def etcd(self, method: str, message: bytes) -> None:
        with contextlib.closing(Connection(self.server.address)) as connection:
            connection.call(method, message)

    def beside_quiet_client(self, action: Callable[[], object], *options: str) -> Any:
        command = self.setting.command('quiet', '--servers', self.server.address, '--seconds', 3600,
                                       '--server-pid', self.server.pid, *options)
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as quiet:
            try:
                with session(self.server) as client:
                    await_that(lambda: not client.exchange(records.exists(QUIET_ROOT)).err
                               or quiet.poll() is not None, 'topobench quiet has begun')
                    client.close_session()
                action()
            finally:
                quiet.send_signal(signal.SIGINT)
                output = quiet.communicate()[0]
        if quiet.returncode != 0:
            raise CallError(output.decode().strip())
        return json.loads(output)

    def turn(self, title: str, action: Callable[[], object], entry_size: int = 0,
             target_us: int = CHANGE_US, may_be_refused: bool = False) -> None:
        """Reports the longest turn; for one large entry, per key or znode of `entry_size`."""
        def run() -> None:
            nonlocal title, entry_size
            try:
                action()
            except CallError:
                if not may_be_refused:
                    raise
                title, entry_size = f'{title} (refused)', 0
            await_idle(self.server)

        try:
            await_idle(self.server)
            turn_us = self.beside_quiet_client(run)['server']['cpu_us_between_reads_max']
        except CLIENT_ERRORS as error:
            print_row(title, f'failed: {error}', '', verdict(False))
            return
        if entry_size:
            report(f'{title}: one entry of {turn_us / 1e3:,.0f} ms', turn_us / entry_size,
                   'µs each', target_us, digits=1)
        else:
            report(title, turn_us / 1e3, 'ms', TURN_MS)

    def bytes_per_znode(self, title: str, target: int, load: Callable[[], object]) -> None:
        before = compare_servers.resident_bytes(self.server.pid)['VmRSS']
        load()
        after = compare_servers.settled_resident_bytes(self.server, seconds=10)['VmRSS']
        report(f'memory per znode of 100 bytes, {title}', (after - before) / self.size, 'bytes',
               target)

    def topoctl(self, listed_names: int, *words: str) -> None:
        """The peak is sampled, because a child's ru_maxrss starts at the size of its parent."""
        command = [self.setting.topoctl, '--servers', self.server.address, *words]
        peak_kib, began = 0, time.monotonic()
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
            status = pathlib.Path(f'/proc/{process.pid}/status')
            while process.poll() is None:
                after_name = status.read_text().partition('VmHWM:')[2]
                peak_kib = int(after_name.split()[0]) if after_name else peak_kib
                time.sleep(0.005)
        title = f'peak memory of `topoctl {" ".join(words)}` ({time.monotonic() - began:.0f} s)'
        if process.returncode != 0:
            print_row(title, f'failed with status {process.returncode}', '', verdict(False))
            return
        report(title, peak_kib / 1024, 'MiB',
               TOPOCTL_MIB + TOPOCTL_LISTINGS * listed_names * LISTED_NAME_BYTES / 2**20)

    def small_directories(self) -> None:
        def load() -> None:
            template = records.multi([records.create('/tree/d#####'), *(
                records.create(f'/tree/d#####/z{i:08}', VALUE) for i in range(SMALL_DIRECTORY))])
            with session(self.server) as client:
                client.create('/tree')
                bodies = (template.body.replace(b'#####', b'%05d' % i) for i in range(directories))
                pipeline(client, (template._replace(body=body) for body in bodies), window=4)

        directories = self.size // SMALL_DIRECTORY
        self.bytes_per_znode(f'directories of {SMALL_DIRECTORY}', SMALL_DIRECTORY_BYTES, load)
        for words in ('export /tree', 'du /tree', 'tree /tree', 'rm -r /tree'):
            self.topoctl(SMALL_DIRECTORY + directories, *words.split())

    def reads(self, client: Any) -> None:
        size, some = self.size, self.scaled(20_000)
        self.turn(f'getChildren of {size:,}',
                  lambda: pipeline(client, [records.get_children('/big')], 1))
        self.turn('a page of 500 keys',
                  lambda: self.etcd('KV/Range', key_range(0, size) + field(3, 500)))
        self.turn('ten keys', lambda: self.etcd('KV/Range', key_range(size // 2, size // 2 + 10)))
        self.turn(f'a sorted range of {size:,} keys with limit 1', lambda: self.etcd(
            'KV/Range', key_range(0, size) + field(3, 1) + field(5, DESCEND) + field(6, MOD)))
        reads = records.multi_read([records.get_data(path_of(i)) for i in range(some)])
        self.turn(f'multiRead of {some:,}', lambda: pipeline(client, [reads], 1))
        keys = self.scaled(50_000)  # about as many as fit the gateway's limit of 8 MiB
        body = json.dumps({name: base64.b64encode(path_of(number).encode()).decode()
                           for name, number in (('key', 0), ('range_end', keys))})
        self.turn(f'a JSON range of {keys:,} keys',
                  lambda: http_call(self.server.host, self.server.port, '/v3/kv/range', body))

    def transaction(self, keys: int, times: int, with_put: bool, directory: str = '/big') -> None:
        kind = 'a txn with a put' if with_put else 'a read-only txn'
        message = count_txn(keys, times, with_put, directory)
        self.turn(f'{kind} that counts {times} x {keys:,} keys',
                  lambda: self.etcd('KV/Txn', message), keys * times, READ_US,
                  may_be_refused=keys * times > FULL_SIZE)

    def writes(self) -> None:
        def send_together() -> None:
            for client in clients:
                client.send(multi)
            for client in clients:
                receive_success(client)

        multi = records.multi([records.set_data(path_of(i), VALUE)
                               for i in range(min(3_000, self.size))])
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(session(self.server)) for _ in range(100)]
            self.turn('100 multis of 3,000 at once', send_together)
        self.turn('a key of 2,000 components',
                  lambda: self.etcd('KV/Put', field(1, b'/d' * 2_000)))

    def watchers(self, client: Any) -> None:
        def write(count: int) -> None:
            pipeline(client, [records.set_data('/watched/a', VALUE)] * count, count)

        client.create('/watched')
        client.create('/watched/a')
        count = self.scaled(10_000)
        with contextlib.ExitStack() as stack:
            for number in range(count):
                if number % 500 == 0:
                    etcd = stack.enter_context(contextlib.closing(Connection(self.server.address)))
                prefix = field(1, b'/other/%d/' % number) + field(2, b'/other/%d0' % number)
                stream = etcd.begin('Watch/Watch', field(1, prefix), ends=False)
                while not etcd.messages(stream):
                    etcd.receive()
            self.turn(f'1,000 writes beside {count:,} watches of other prefixes',
                      lambda: write(1_000))
        count = self.scaled(3_000)
        with watching_connections(self.server, count, records.add_watch(
                '/watched', WatchMode.PERSISTENT_RECURSIVE)):
            self.turn(f'1,000 writes with {count:,} recursive watchers', lambda: write(1_000))
            before = loop_seconds(self.server)
            write(1_000)
            await_idle(self.server)
            report('the same again: CPU time of the event loop',
                   (loop_seconds(self.server) - before) * 1e3, 'ms', FAN_OUT_CPU_MS)
        count = min(self.scaled(19_000), resource.getrlimit(resource.RLIMIT_NOFILE)[0] - 500)
        with watching_connections(self.server, count, records.get_data('/watched/a', True)):
            self.turn(f'mntr with {count:,} connections', lambda: four_letter(self.server, 'mntr'))
            self.turn(f'one write that fires {count:,} watches', lambda: write(1))

    def many_watches(self, admin_port: int) -> None:
        def watch(first: int, end: int) -> None:
            pipeline(client, (records.set_watches(client.last_zxid, data=[
                path_of(i) for i in range(start, min(end, start + 10_000))])
                for start in range(first, end, 10_000)), window=1)

        some = self.scaled(100_000)
        with session(self.server) as client:
            client.sync()
            watch(0, some)
            self.turn(f'/commands/watches_by_path of {some:,}', lambda: http_call(
                self.server.host, admin_port, '/commands/watches_by_path'))
            watch(some, self.size)
            self.turn(f'wchp of {self.size:,}', lambda: four_letter(self.server, 'wchp'))
            self.turn(f'a connection with {self.size:,} watches closes', client.close)

    def delete_range(self, first: int, count: int, detail: str = '') -> None:
        self.turn(f'a delete range of {count:,} keys{detail}',
                  lambda: self.etcd('KV/DeleteRange', key_range(first, first + count)), count)

    def large_directory(self, admin_port: int) -> None:
        with session(self.server) as client:
            self.bytes_per_znode('one directory', INDEXED_DIRECTORY_BYTES,
                                 lambda: fill(client, '/big', self.size, Flags.PERSISTENT))
            self.topoctl(self.size, 'du', '/big')
            self.reads(client)
            self.transaction(self.size, 1, with_put=False)
            self.transaction(self.size, 2, with_put=True)
            self.transaction(self.scaled(20_000), 127, with_put=True)
            self.writes()
            self.many_watches(admin_port)
            self.watchers(client)
        unwatched = self.scaled(400_000)
        self.delete_range(0, unwatched, f' of {self.size:,}')
        with contextlib.closing(Connection(self.server.address)) as watcher:
            stream = watcher.begin('Watch/Watch', field(1, key_range(0, self.size)), ends=False)
            while not watcher.messages(stream):
                watcher.receive()
            self.delete_range(unwatched, self.scaled(499_000), ' with a watcher')

    def flood(self) -> None:
        command = self.setting.command('writes', '--servers', self.server.address, '--seconds', 60,
                                       '--connections', 32, '--window', 1_000)
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as flood:
            try:
                time.sleep(1)
                quiet = self.beside_quiet_client(lambda: time.sleep(4), '--writes')
            finally:
                flood.send_signal(signal.SIGINT)
        entries = quiet['entries_before_write']
        report(f'entries before a quiet write under a flood, median (max {entries["max"]:,}; '
               f'the write takes {quiet["write_latency_us"]["p50"] / 1e3:.0f} ms)',
               entries['p50'], '', ENTRIES_BEFORE_WRITE)


def epoch_of(ensemble: Any) -> int:
    return int(ensemble.leader().zxid() >> compare_servers.TOPOD_EPOCH_SHIFT)


def three_members(setting: Any, ensemble: Any) -> None:
    """Large entries, and the elections and sessions that they cost."""
    await_writes(ensemble.members)
    cases = Cases(setting, ensemble.leader())
    print_row('**three members, at the leader**', '', '', '')
    cases.flood()
    size, deleted = cases.size, cases.scaled(400_000)
    with session(cases.server) as client:
        fill(client, '/ephemeral', size, Flags.EPHEMERAL)
        fill(client, '/big', deleted + -deleted % BATCH, Flags.PERSISTENT)
        epoch = epoch_of(ensemble)
        bystanders = [Bystander(member) for member in ensemble.members]
        cases.turn(f'getEphemerals of {size:,}',
                   lambda: pipeline(client, [records.get_ephemerals('/')], 1))
        cases.transaction(size, 1, with_put=True, directory='/ephemeral')
        cases.delete_range(0, deleted)
        cases.turn(f'the end of a session with {size:,} ephemerals', client.close_session, size)
    for member in ensemble.members:
        await_idle(member)
    lost = sum(not bystander.finish() for bystander in bystanders)
    report('elections that these entries cost', epoch_of(ensemble) - epoch, '', 0)
    report(f'sessions of {SHORT_SESSION_MS // 1000} s that they cost, of three', lost, '', 0)


def run(setting: Any) -> None:
    files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    print_header('case (times are the longest turn)', 'topod', 'at most', '')
    with Topod(binary=setting.topod, config=CONFIG) as server:
        Cases(setting, server).small_directories()
    admin_port = free_port()
    admin = {'admin.enableServer': 'true', 'admin.serverAddress': '127.0.0.1',
             'admin.serverPort': admin_port}
    with Topod(binary=setting.topod, config=CONFIG | admin) as server:
        await_writes([server])
        Cases(setting, server).large_directory(admin_port)
    with Ensemble(3, config=ENSEMBLE_CONFIG, binary=setting.topod) as ensemble:
        three_members(setting, ensemble)
    for workload in ('reads', 'writes') if setting.against else ():
        ratio = throughput_ratio(setting, workload, members=1)
        print_row(f'small {workload} on one server, as a share of --against', f'{ratio:.2f}',
                  f'at least {THROUGHPUT_RATIO}', verdict(ratio >= THROUGHPUT_RATIO))
