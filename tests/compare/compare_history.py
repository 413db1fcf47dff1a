"""`tools/compare history`: what the history costs and how fast it answers, beside the targets.

Three days at 10 writes a second are written faster than that, but slowly enough for the archiver.
They are updates of 100,000 records that resemble Vitess's tablets. Their timestamps lie closer
together than real ones, which saves up to two bytes per write. A missed target does not change the
exit status.
"""

import pathlib
import random
import statistics
import subprocess
import time
from typing import Any

import compare_figures
import compare_servers
from compare_bounds import pipeline, report, session
from compare_goals import print_header, print_row, verdict
from harness import records
from harness.awaiting import await_that
from harness.server import Topod

MIB = 1 << 20
EMPTY_MIB, WINDOW_MIB, ANSWER_SECONDS = 40, 200, 10
LOADED_MB = 3 * 175  # ZooKeeper's directory with 1,000,000 znodes of 100 bytes
THROUGHPUT_RATIO, P99_RATIO = 0.98, 1.05
WRITES = 72 * 3600 * 10
RECORDS = 100_000
WRITES_PER_PAUSE = 50_000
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


def measure_window(setting: Any) -> None:
    chance = random.Random(1)
    count, writes = (size * setting.znodes // FULL_SIZE for size in (RECORDS, WRITES))
    paths = [f'/tablets/zone1-{number:010}' for number in range(count)]
    with Topod(binary=setting.topod) as server, session(server) as client:
        client.create('/tablets')
        pipeline(client, (records.create(path, tablet(number, chance))
                          for number, path in enumerate(paths)), window=200)
        for done in range(0, writes, WRITES_PER_PAUSE):
            numbers = chance.choices(range(count), k=min(WRITES_PER_PAUSE, writes - done))
            pipeline(client, (records.set_data(paths[number], tablet(number, chance))
                              for number in numbers), window=200)
            time.sleep(0.2)
        last = client.set_data(paths[0], b'last').mzxid
        client.close_session()
        server.restart()  # which archives the rest
        history = server.data_dir / 'history'
        await_that(lambda: any(int(path.name.split('-')[2], 16) >= last and path.suffix != '.new'
                               for path in history.glob('log-*')), 'every write is archived')
        if len(list(history.glob('base-*'))) != 1:
            raise compare_servers.BenchmarkError('the history has a gap: use a quieter machine')
        report(f'history of {writes:,} writes', disk_bytes(history) / MIB, 'MiB', WINDOW_MIB)
        for title, words in (('get --at', ['get', paths[0], '--at', hex(last - 1)]),
                             ('history', ['history', paths[0]])):
            began = time.monotonic()
            subprocess.run([setting.topoctl, *words, '--data-dir', server.data_dir],
                           check=True, capture_output=True)
            report(f'`topoctl {title}`, replaying all of them on {count:,} znodes',
                   time.monotonic() - began, 's', ANSWER_SECONDS, digits=1)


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
        median = statistics.median(ratios)
        print_row(f'{title}, relative to `historyDays=0`',
                  f'{median:.3f} ({min(ratios):.2f}–{max(ratios):.2f})', str(target),
                  verdict(median >= target if target < 1 else median <= target))

    compare('write throughput', THROUGHPUT_RATIO, [*compare_figures.MANY], 'throughput')
    compare(f'p99 at {PACED_RATE:,} writes a second', P99_RATIO,
            [*compare_figures.MANY, '--rate', PACED_RATE], 'latency_us', 'p99')


def run(setting: Any, arguments: Any) -> None:
    print_header('history', 'measured', 'target', '')
    measure_sizes(setting)
    measure_window(setting)
    measure_cost(setting, arguments.rounds or 7)
