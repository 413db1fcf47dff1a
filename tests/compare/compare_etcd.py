"""What tools/compare etcd measures: the same calls to topod and to Debian's etcd, one server each,
with every write made durable. h2load sends most of them, from Debian's package nghttp2-client: one
call over and over, as many at once as the figure says. Locks and watches need a client that reads
its answers. The sides take turns; medians are printed. With --against another topod is a third
side, and in brackets stand the least and the greatest ratio to it in a round.
"""

from __future__ import annotations

import re
import select
import statistics
import subprocess
import tempfile
import threading
import time
from typing import Any, Callable, NamedTuple

import compare_servers
from compare_etcd_client import Connection, field, numbers_in
from etcd.serving import EtcdServer, await_writes

TABLETS = 1_000
WATCHERS = 1_000
HEARD_WITHIN_S = 10
SHARED = 20  # connections that have all watchers between them
EVENT_BYTES_MAX = 65_536
LOCKERS = 16
FILLERS = 4
OPERATIONS_MAX = 100  # of one transaction; etcd takes 128
LOCKS = '/vitess/global/keyspaces'
VALUE = b'x' * 100
DESCEND, MOD = 2, 3  # as etcd numbers them


class Keys(NamedTuple):
    title: str
    folder: bytes
    end: bytes

    def name(self, number: int) -> bytes:
        return b'%b/zone1-%010d%b' % (self.folder, number, self.end)


# As Vitess names them; and without a directory for each.
TABLET_KEYS = Keys('tablets', b'/vitess/zone1/tablets', b'/Tablet')
FLAT_KEYS = Keys('keys in one directory', b'/keys', b'')


def put(key: bytes) -> bytes:
    return field(1, key) + field(2, VALUE)


def prefix(folder: bytes) -> bytes:
    return field(1, folder + b'/') + field(2, folder + b'0')


class Figure(NamedTuple):
    title: str
    measure: Callable[[Any, int], float]  # of a server, for so many seconds: how many in a second


def load(address: str, method: str, message: bytes, connections: int, streams: int,
         *limits: object) -> float:
    """Calls per second."""
    with tempfile.NamedTemporaryFile() as body:
        body.write(b'\0' + len(message).to_bytes(4, 'big') + message)
        body.flush()
        done = subprocess.run(
            ['h2load', '-c', str(connections), '-m', str(streams), '-d', body.name,
             '-H', 'content-type: application/grpc', '-H', 'te: trailers', *map(str, limits),
             f'http://{address}/etcdserverpb.{method}'],
            capture_output=True, text=True, check=False, timeout=600)
    rate = re.search(r'finished in .*?, ([\d.]+) req/s', done.stdout)
    if done.returncode != 0 or rate is None or ' 0 failed, 0 errored' not in done.stdout:
        raise compare_servers.BenchmarkError(f'h2load: {done.stdout}{done.stderr}')
    return float(rate[1])


def calls(method: str, message: bytes, connections: int,
          streams: int) -> Callable[[Any, int], float]:
    return lambda server, seconds: load(server.address, method, message, connections, streams,
                                        '-D', seconds)


def lock_and_unlock(connection: Connection, folder: bytes) -> None:
    """As Vitess does it, when nobody else wants the lock."""
    lease = numbers_in(connection.call('Lease/LeaseGrant', field(1, 30)))[2]
    key = folder + b'/locks/' + str(lease).encode()
    is_missing = field(3, key) + field(4, 0)  # its version is 0
    connection.call('KV/Txn', field(1, is_missing) + field(2, field(2, put(key) + field(3, lease))))
    connection.call('KV/Range', prefix(folder + b'/locks') + field(3, 1) + field(5, DESCEND)
                    + field(6, MOD))
    connection.call('Lease/LeaseRevoke', field(1, lease))


def locks(clients: int) -> Callable[[Any, int], float]:
    def measure(server: Any, seconds: int) -> float:
        taken = []
        end = time.monotonic() + seconds

        def work(number: int) -> None:
            connection = Connection(server.address)
            count = 0
            while time.monotonic() < end:
                lock_and_unlock(connection, f'{LOCKS}/{number}'.encode())
                count += 1
            connection.close()
            taken.append(count)

        threads = [threading.Thread(target=work, args=(number,)) for number in range(clients)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        if len(taken) != clients:
            raise compare_servers.BenchmarkError(f'{server.name}: a client has failed')
        return sum(taken) / seconds

    return measure


def watched_puts(connections: int) -> Callable[[Any, int], float]:
    """Puts in a second, each of which all watchers hear of before the next one.

    They look for its value in what comes, and at nothing else, for they are not what is measured.
    """
    def measure(server: Any, seconds: int) -> float:
        key = b'/watched'
        writer = Connection(server.address)
        writer.call('KV/Put', put(key))
        watchers = [Connection(server.address) for _ in range(connections)]
        for watcher in watchers:
            for _ in range(WATCHERS // connections):
                stream = watcher.begin('Watch/Watch', field(1, field(1, key)), ends=False)
                while not watcher.messages(stream):
                    watcher.receive()
        with select.epoll() as ready:
            sockets = {watcher.socket.fileno(): watcher.socket for watcher in watchers}
            for number in sockets:
                ready.register(number, select.EPOLLIN)
            count = 0
            began = time.monotonic()
            while time.monotonic() < began + seconds:
                value = b'the value of put %09d' % count
                writer.call('KV/Put', field(1, key) + field(2, value))
                heard = 0
                ends = dict.fromkeys(sockets, b'')  # where a value may have begun
                while heard < WATCHERS:
                    changed = ready.poll(HEARD_WITHIN_S)
                    if not changed:
                        raise compare_servers.BenchmarkError(f'{server.name}: {heard} heard')
                    for number, _ in changed:
                        received = ends[number] + sockets[number].recv(EVENT_BYTES_MAX)
                        heard += received.count(value)
                        ends[number] = received[1 - len(value):]
                count += 1
            took = time.monotonic() - began
        for connection in [writer, *watchers]:
            connection.close()
        return count / took

    return measure


ONE_KEY = field(1, TABLET_KEYS.name(0))
FIGURES = (
    Figure('puts, one at a time', calls('KV/Put', put(TABLET_KEYS.name(0)), 1, 1)),
    Figure('puts, 16 connections x 16', calls('KV/Put', put(TABLET_KEYS.name(0)), 16, 16)),
    Figure('ranges of one key, one at a time', calls('KV/Range', ONE_KEY, 1, 1)),
    Figure('ranges of one key, 16 connections x 16', calls('KV/Range', ONE_KEY, 16, 16)),
    Figure(f'ranges of {TABLETS:,} tablets, 4 connections x 1',
           calls('KV/Range', prefix(TABLET_KEYS.folder), 4, 1)),
    Figure('locks taken and given back, one at a time', locks(1)),
    Figure(f'locks taken and given back, {LOCKERS} at once', locks(LOCKERS)),
    Figure(f'puts of which {WATCHERS:,} clients hear, one at a time', watched_puts(WATCHERS)),
    Figure(f'puts of which {WATCHERS:,} watches of {SHARED} clients hear, one at a time',
           watched_puts(SHARED)),
)


def fill(server: Any, count: int, keys: Keys = TABLET_KEYS) -> None:
    def write(first: int) -> None:
        connection = Connection(server.address)
        for start in range(first, count, FILLERS * OPERATIONS_MAX):
            numbers = range(start, min(start + OPERATIONS_MAX, count))
            puts = (field(2, field(2, put(keys.name(number)))) for number in numbers)
            connection.call('KV/Txn', b''.join(puts))
        connection.close()

    threads = [threading.Thread(target=write, args=(i * OPERATIONS_MAX,)) for i in range(FILLERS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    connection = Connection(server.address)
    counted = connection.call('KV/Range', prefix(keys.folder) + field(9, 1))
    connection.close()
    if numbers_in(counted)[4] != count:
        raise compare_servers.BenchmarkError(f'{server.name} has not taken all keys')


def new_servers(setting: Any) -> dict[str, Any]:
    config = {'maxClientCnxns': 0}
    servers = {'topod': compare_servers.Topod(binary=setting.topod, config=config),
               'etcd': EtcdServer()}
    if setting.against:
        servers['other'] = compare_servers.Topod(binary=setting.against, config=config)
    return servers


def prepare(server: Any, count: int, keys: Keys = TABLET_KEYS) -> None:
    if not isinstance(server, EtcdServer):
        await_writes([server])
    fill(server, count, keys)


def measure_round(figure: Figure, server: Any, seconds: int) -> tuple[float, float]:
    """How many in a second, and the processor time of one."""
    compare_servers.pause()
    used = compare_servers.CpuShare([server.pid], 0, 0).used_seconds
    before = used()
    rate = figure.measure(server, seconds)
    return rate, (used() - before) / (rate * seconds)


def ratio_text(ours: list[float], theirs: list[float]) -> str:
    ratios = [one / other for one, other in zip(ours, theirs)]
    return f'{statistics.median(ratios):.2f} ({min(ratios):.2f}-{max(ratios):.2f})'


def measure_calls(setting: Any, rounds: int) -> None:
    servers = new_servers(setting)
    seconds = max(1, round(setting.seconds))
    rates: dict[tuple[str, str], list[float]] = {}
    cpu: dict[tuple[str, str], list[float]] = {}
    with compare_servers.running(servers, servers.get):
        for server in servers.values():
            prepare(server, TABLETS)
        for number in range(rounds):
            for figure in FIGURES:
                for side in servers if number % 2 == 0 else reversed(servers):
                    rate, cost = measure_round(figure, servers[side], seconds)
                    rates.setdefault((figure.title, side), []).append(rate)
                    cpu.setdefault((figure.title, side), []).append(cost)
    heads = ['topod', 'etcd', 'topod has', 'its processor time for one']
    if setting.against:
        heads += ['the other topod', 'topod has', 'its processor time for one']
    print(f'| | {" | ".join(heads)} |\n|---|{"--:|" * len(heads)}')
    for title, _ in FIGURES:
        ours, theirs = (statistics.median(rates[title, side]) for side in ('topod', 'etcd'))
        cost, their_cost = (statistics.median(cpu[title, side]) for side in ('topod', 'etcd'))
        row = (f'| {title}, per second | {ours:,.0f} | {theirs:,.0f} | {ours / theirs:.1f}x '
               f'| {cost / their_cost:.2f} of etcd\'s |')
        if setting.against:
            row += (f' {statistics.median(rates[title, "other"]):,.0f} '
                    f'| {ratio_text(rates[title, "topod"], rates[title, "other"])} '
                    f'| {ratio_text(cpu[title, "topod"], cpu[title, "other"])} |')
        print(row, flush=True)


def measure_memory(setting: Any, keys: Keys) -> None:
    """One after the other, and each in peace: what it has taken once it has come to rest."""
    memory = {}
    for side, server in new_servers(setting).items():
        with server:
            prepare(server, setting.znodes, keys)
            memory[side] = compare_servers.settled_resident_bytes(server)
    for kind, name in {'VmRSS': 'memory', 'RssAnon': 'without what the system can drop'}.items():
        ours, theirs, *others = (memory[side][kind] for side in memory)
        print(f'| {name} with {setting.znodes:,} {keys.title}, MB | {ours / 1e6:,.0f} '
              f'| {theirs / 1e6:,.0f} | {ours / theirs:.2f} | |'
              + ''.join(f' {other / 1e6:,.0f} | {ours / other:.2f} | |' for other in others))


def run(setting: Any, rounds: int) -> None:
    measure_calls(setting, rounds)
    for keys in TABLET_KEYS, FLAT_KEYS:
        measure_memory(setting, keys)
