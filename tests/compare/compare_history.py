"""`tools/compare history`: what the history costs and how fast it answers, beside the targets.

Three days at 10 writes a second are written faster than that, but slowly enough for the archiver.
They are updates of 100,000 records that resemble Vitess's tablets. libfaketime advances the
server's clock from 72 hours ago to the present meanwhile. A missed target does not change the exit
status.
"""

import contextlib
import http.cookiejar
import json
import pathlib
import random
import re
import statistics
import subprocess
import tempfile
import threading
import time
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

import compare_figures
import compare_servers
from compare_bounds import pipeline, report, session
from compare_goals import print_header, print_row, verdict
from harness import records
from harness.administered import AdministeredTopod
from harness.awaiting import await_that
from harness.server import Topod

MIB = 1 << 20
EMPTY_MIB, WINDOW_MIB, ANSWER_SECONDS = 40, 200, 10
LOADED_MB = 3 * 175  # ZooKeeper's directory with 1,000,000 znodes of 100 bytes
THROUGHPUT_RATIO, P99_RATIO = 0.98, 1.05
WRITES = 72 * 3600 * 10
RECORDS = 100_000
HOURS = 72
STEPS = 4 * HOURS  # of the clock
REMOTE_RATIO, FURTHER_RATIO, MEMORY_RATIO = 1.3, 0.1, 1.1
ANSWER_ROUNDS = 5
FULL_SIZE = 1_000_000
SHRINK_SECONDS = 40  # the WAL and the database have given back what a burst needed
PACED_RATE = 10_000


def disk_bytes(directory: pathlib.Path) -> int:
    done = subprocess.run(['du', '-sB1', directory], capture_output=True, text=True, check=False)
    return int(done.stdout.split()[0])


def tablet(number: int, chance: random.Random) -> bytes:
    return (f'zone1-{number:010} vttablet-{number}.zone1.example.net grpc:15999 vt:15000 commerce '
            f'{number % 256:02x}- {chance.choice(("primary", "replica", "rdonly"))} '
            f'{chance.getrandbits(48):012x}').encode()


def measure_sizes(setting: Any) -> None:
    with Topod(binary=setting.topod) as server:
        time.sleep(3)
        report('empty data directory', disk_bytes(server.data_dir) / MIB, 'MiB', EMPTY_MIB)
        setting.bench_server(server, 'load', '--znodes', setting.znodes, '--value-size', 100)
        print_row(f'{setting.znodes:,} znodes, right after the load',
                  f'{disk_bytes(server.data_dir) / 1e6:,.0f} MB', '', '')
        time.sleep(SHRINK_SECONDS)
        parts = ', '.join(f'{name} {disk_bytes(server.data_dir / name) / 1e6:,.0f}'
                          for name in ('tree.1', 'wal', 'history'))
        report(f'the same at rest ({parts})', disk_bytes(server.data_dir) / 1e6, 'MB', LOADED_MB)


def write_window(server: Any, clock: pathlib.Path, paths: list[str], writes: int) -> int:
    """Returns the zxid of the last write."""
    chance = random.Random(1)
    with session(server) as client:
        client.create('/tablets')
        pipeline(client, (records.create(path, tablet(number, chance))
                          for number, path in enumerate(paths)), window=200)
        for step in reversed(range(STEPS)):
            set_clock(clock, step * HOURS * 3600 // STEPS)
            numbers = chance.choices(range(len(paths)), k=writes // STEPS)
            pipeline(client, (records.set_data(paths[number], tablet(number, chance))
                              for number in numbers), window=200)
            time.sleep(0.04)
        last: int = client.set_data(paths[0], b'last').mzxid
        client.close_session()
    return last


def set_clock(clock: pathlib.Path, seconds_ago: int) -> None:
    draft = clock.with_suffix('.new')
    draft.write_text(f'-{seconds_ago}\n')
    draft.rename(clock)


def run_measured(*command: object) -> tuple[float, float]:
    """Returns the seconds that a command took, and its peak resident MiB."""
    with tempfile.NamedTemporaryFile('r') as usage:
        began = time.monotonic()
        subprocess.run(['time', '-o', usage.name, '-f', '%M', *map(str, command)], check=True,
                       capture_output=True)
        return time.monotonic() - began, int(usage.read()) / 1024


def print_ratios(title: str, ratios: list[float], target: float) -> None:
    median = statistics.median(ratios)
    print_row(title, f'{median:.3f} ({min(ratios):.2f}–{max(ratios):.2f})', str(target),
              verdict(median >= target if target == THROUGHPUT_RATIO else median <= target))


@contextlib.contextmanager
def web_ui(setting: Any, server: Any) -> Iterator[Callable[[str], float]]:
    """Gives a function that returns the seconds for the timeline of a path's last hour."""
    with subprocess.Popen([setting.topoctl, *server.remote(), 'ui'], stdout=subprocess.PIPE,
                          stderr=subprocess.DEVNULL, text=True) as process:
        assert process.stdout
        address = process.stdout.readline().strip()
        base = address[:address.index('/enter/')]
        browser = urllib.request.build_opener(
            urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))

        def ask(path: str) -> float:
            began = time.monotonic()
            query = f'ensemble=global&path={path}&recursive=1&since=3600'
            if not json.load(browser.open(f'{base}/api/history?{query}'))['groups']:
                raise compare_servers.BenchmarkError(f'the timeline of {path} is empty')
            return time.monotonic() - began

        def is_connected() -> bool:
            try:
                return bool(browser.open(f'{base}/api/node?ensemble=global&path=/'))
            except OSError:
                return False

        try:
            browser.open(address)
            await_that(is_connected, 'the web UI has connected')
            yield ask
        finally:
            process.terminate()


def slowest_write(server: Any, meanwhile: Callable[[], object]) -> float:
    """In milliseconds, of a client that writes every 5 ms."""
    task = threading.Thread(target=meanwhile)
    slowest = 0.0
    with session(server) as client:
        task.start()
        while task.is_alive():
            began = time.monotonic()
            client.set_data('/tablets', b'')
            slowest = max(slowest, time.monotonic() - began)
            time.sleep(0.005)
    return 1000 * slowest


def measure_answers(setting: Any, server: Any, path: str, last: int) -> None:
    local = (setting.topoctl, '--servers', server.address)
    # A workstation has its own disk. On the server's, the download would delay the fsyncs.
    remote = ('env', 'TMPDIR=/dev/shm', setting.topoctl, *server.remote())
    status = pathlib.Path(f'/proc/{server.process.pid}/status').read_text()
    server_mib = int(re.findall(r'VmRSS:\s*(\d+)', status)[0]) / 1024
    for title, words in (('history', ['history', path]),
                         ('get --at', ['get', path, '--at', hex(last - 1)])):
        rounds = [(run_measured(*local, *words), run_measured(*remote, *words))
                  for _ in range(ANSWER_ROUNDS)]
        seconds = statistics.median(here[0] for here, _ in rounds)
        report(f'`topoctl {title}` on a member, replaying all writes', seconds, 's', ANSWER_SECONDS,
               digits=1)
        print_ratios('the same over the network, relative to that',
                     [there[0] / here[0] for here, there in rounds], REMOTE_RATIO)
    print_ratios(f'peak memory of `get --at`, relative to the {server_mib:.0f} MiB of the server',
                 [here[1] / server_mib for here, _ in rounds], MEMORY_RATIO)
    with web_ui(setting, server) as ask, session(server) as client:
        print_ratios('the first timeline in the web UI, relative to `get --at` on a member',
                     [ask(path) / seconds], REMOTE_RATIO)
        for asked in (path, '/tablets'):
            ratios = []
            for _ in range(ANSWER_ROUNDS):
                client.set_data(path, b'again')
                ratios.append(ask(asked) / seconds)
            print_ratios(f'a further timeline of {asked}, likewise', ratios, FURTHER_RATIO)
    for title, command in (('a local replay', local), ('a download and its replay', remote)):
        slowest = slowest_write(server, lambda: run_measured(*command, 'history', path))
        print_row(f'slowest write during {title}', f'{slowest:.0f} ms', '', '')


def measure_window(setting: Any) -> None:
    count, writes = (size * setting.znodes // FULL_SIZE for size in (RECORDS, WRITES))
    paths = [f'/tablets/zone1-{number:010}' for number in range(count)]
    # The library without locks sometimes gives a thread the real time.
    library = next(pathlib.Path('/usr/lib').glob('*/faketime/libfaketimeMT.so.1'), None)
    if library is None:
        raise compare_servers.BenchmarkError('libfaketime is not installed')
    # A fourth day keeps the server from writing a second base, so every answer replays all writes.
    server = AdministeredTopod(binary=setting.topod, config={'historyDays': 4})
    clock = server.folder / 'clock'
    set_clock(clock, HOURS * 3600)
    server.environment = {'LD_PRELOAD': str(library), 'FAKETIME_DONT_FAKE_MONOTONIC': '1',
                          'FAKETIME_TIMESTAMP_FILE': str(clock), 'FAKETIME_NO_CACHE': '1',
                          'FAKETIME_FORCE_MONOTONIC_FIX': '0', 'NO_FAKE_STAT': '1'}
    with server:
        last = write_window(server, clock, paths, writes)
        server.environment = {}
        server.restart()  # which archives the rest
        history = server.data_dir / 'history'
        await_that(lambda: any(int(path.name.split('-')[2], 16) >= last and path.suffix != '.new'
                               for path in history.glob('log-*')), 'every write is archived')
        if len(list(history.glob('base-*'))) != 1:
            raise compare_servers.BenchmarkError('the history has a gap: use a quieter machine')
        report(f'history of {writes:,} writes to {count:,} znodes', disk_bytes(history) / MIB,
               'MiB', WINDOW_MIB)
        measure_answers(setting, server, paths[0], last)


def measure_cost(setting: Any, rounds: int) -> None:
    def run(days: int, *options: object) -> Any:
        compare_servers.pause()
        with Topod(binary=setting.topod, config={'historyDays': days}) as server:
            return setting.bench_server(server, 'writes', '--seconds', setting.seconds,
                                        '--warmup', setting.warmup, *options)

    def compare(title: str, target: float, options: list[object], *keys: str) -> None:
        ratios = []
        for number in range(rounds):
            values = {days: run(days, *options) for days in ((3, 0), (0, 3))[number % 2]}
            for key in keys:
                values = {days: value[key] for days, value in values.items()}
            ratios.append(values[3] / values[0])
        print_ratios(f'{title}, relative to `historyDays=0`', ratios, target)

    compare('write throughput', THROUGHPUT_RATIO, [*compare_figures.MANY], 'throughput')
    compare(f'p99 at {PACED_RATE:,} writes a second', P99_RATIO,
            [*compare_figures.MANY, '--rate', PACED_RATE], 'latency_us', 'p99')


def run(setting: Any, arguments: Any) -> None:
    print_header('history', 'measured', 'target', '')
    measure_sizes(setting)
    measure_window(setting)
    measure_cost(setting, arguments.rounds or 7)
