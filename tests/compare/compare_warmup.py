"""The warm-up of all comparisons: the measured loads are repeated until their rate stops rising.

A JVM needs minutes for that on a small machine, and noise can hide its slow progress. Its compiler
threads must therefore have become quiet as well.
"""

import contextlib
import pathlib
import statistics
import time
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import compare_servers
from compare_goals import number_text

WINDOW = 2  # The last so many passes are compared with as many before them.
# A steep fall means that something else took the machine, which would hide a rise.
CHANGE_MIN, CHANGE_MAX = 0.85, 1.05
COMPILER_SHARE_MAX = 0.05
SECONDS_MAX = 300
PASS_SECONDS = 4  # Shorter passes would show more noise than progress.

Rates = dict[str, float]


class Pass(NamedTuple):
    rates: Rates
    compiler_share: float  # of the servers' CPU time


def compiler_seconds(pids: Sequence[int]) -> float:
    """The CPU time of HotSpot's compiler threads, which is 0 for other programs."""
    nanoseconds = 0
    for pid in pids:
        for thread in pathlib.Path(f'/proc/{pid}/task').iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if 'CompilerThre' in (thread / 'comm').read_text():
                    nanoseconds += int((thread / 'schedstat').read_text().split()[0])
    return nanoseconds / 1e9


def is_warm(passes: list[Pass]) -> bool:
    def rate(some: list[Pass]) -> float:
        return statistics.geometric_mean(value for one in some for value in one.rates.values())

    earlier, latest = passes[-2 * WINDOW:-WINDOW], passes[-WINDOW:]
    if len(earlier) < WINDOW or any(0 in one.rates.values() for one in earlier + latest):
        return False
    return (CHANGE_MIN <= rate(latest) / rate(earlier) <= CHANGE_MAX
            and statistics.mean(one.compiler_share for one in latest) <= COMPILER_SHARE_MAX)


def warm_up(title: str, pids: Sequence[int], run_loads: Callable[[], Rates]) -> None:
    """Repeats `run_loads`, which returns the rate of each load by name, and prints all rates."""
    passes: list[Pass] = []
    began = time.monotonic()
    while not is_warm(passes) and time.monotonic() < began + SECONDS_MAX:
        compiler_s, total_s = compiler_seconds(pids), compare_servers.cpu_seconds(pids)
        rates = run_loads()
        passes.append(Pass(rates, max(0, compiler_seconds(pids) - compiler_s)
                           / (compare_servers.cpu_seconds(pids) - total_s)))
    state = 'warm' if is_warm(passes) else '**still not warm**'
    print(f'{title} is {state} after {time.monotonic() - began:.0f} s. Rates of each pass:')
    for name in passes[0].rates:
        print(f'- {name}:', *(number_text(one.rates[name]) for one in passes))
    if any(one.compiler_share for one in passes):
        print("- the JIT compiler's share of the CPU time:",
              *(f'{one.compiler_share:.0%}' for one in passes))
    print(flush=True)


def topobench_rates(setting: Any, servers: Sequence[Any], workload: Sequence[object]) -> Rates:
    report = setting.bench(*workload, '--servers', ','.join(server.address for server in servers),
                           '--warmup', 0, '--seconds', PASS_SECONDS)
    return {str(workload[0]): report['throughput']}


def warm_zookeeper(setting: Any, servers: Sequence[Any], workload: Sequence[object]) -> None:
    """Warms one server or an ensemble with a workload of topobench, unless it is a topod."""
    if servers[0].is_apache:
        warm_up('ZooKeeper', [server.pid for server in servers],
                lambda: topobench_rates(setting, servers, workload))
