"""What tools/compare joining measures: a fourth server joins three that hold many znodes.

The time is that from the start of its process, with an empty directory, until `topoctl member add`
says that it votes. Meanwhile clients of all three write at a fixed pace, as they do for a while
before; what those writes wait is compared. Medians of the rounds are printed.
"""

from __future__ import annotations

import json
import os
import signal
import statistics
import subprocess
import time
from typing import Any, Callable

import compare_servers
from ensemble.changing import ChangingEnsemble

PACE = 1_000  # writes per second
BEFORE_SECONDS = 10
SECONDS_MAX = 900
Values = dict[str, float]


def writes_while(setting: Any, hosts: str, do: Callable[[], None]) -> Values:
    """What writes at that pace wait from the beginning of `do` to its end."""
    command = setting.command('writes', '--connections', 16, '--window', 1000, '--rate', PACE,
                              '--warmup', setting.warmup, '--seconds', SECONDS_MAX,
                              '--servers', hosts)
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          text=True) as writer:
        try:
            time.sleep(setting.warmup)
            do()
            writer.send_signal(signal.SIGINT)
            report, _ = writer.communicate(timeout=SECONDS_MAX)
        finally:
            writer.kill()
    if writer.returncode != 0:
        raise compare_servers.BenchmarkError(f'the writes failed: {report}')
    return json.loads(report)['latency_us']


def run_round(setting: Any, ensemble: ChangingEnsemble, number: int) -> Values:
    others = compare_servers.pause()
    hosts = ensemble.hosts
    before = writes_while(setting, hosts, lambda: time.sleep(BEFORE_SECONDS))
    newcomer = ensemble.newcomer(number)
    seconds = 0.0

    def join() -> None:
        nonlocal seconds
        began = time.monotonic()
        newcomer.launch()
        ensemble.change('add', newcomer.line, '--wait', SECONDS_MAX)
        seconds = time.monotonic() - began

    meanwhile = writes_while(setting, hosts, join)
    ensemble.change('remove', number)
    ensemble.destroy(number)
    return {'joined after, s': seconds,
            'p50 of writes before, ms': before['p50'] / 1000,
            'p50 of writes meanwhile, ms': meanwhile['p50'] / 1000,
            'p99 of writes before, ms': before['p99'] / 1000,
            'p99 of writes meanwhile, ms': meanwhile['p99'] / 1000,
            'longest write before, ms': before['max'] / 1000,
            'longest write meanwhile, ms': meanwhile['max'] / 1000,
            'cores that others kept busy': others}


def run(setting: Any, rounds: int) -> None:
    # For topoctl, which the tests' harness looks for beside it.
    os.environ['TOPOD'] = str(setting.topod)
    ensemble = ChangingEnsemble(3)
    try:
        ensemble.start()
        ensemble.await_first_configuration()
        setting.bench('load', '--znodes', setting.znodes, '--value-size', 100, '--batch', 1,
                      '--connections', 16, '--window', 16, '--servers', ensemble.hosts)
        first = len(ensemble.members) + 1
        found = [run_round(setting, ensemble, first + i) for i in range(rounds)]
    finally:
        ensemble.close()
    print(f'| a server joins three with {setting.znodes:,} znodes | median | all rounds |')
    print('|---|--:|---|')
    for title in found[0]:
        values = [each[title] for each in found]
        print(f'| {title} | {statistics.median(values):.1f} | '
              f'{", ".join(f"{value:.1f}" for value in values)} |')
