"""What tools/compare mirror measures: the first copy and the cut-over of `topoctl mirror`.

After the first copy, a client changes 1% of the znodes. The cut-over lasts from the signal, which
follows the last write at once, to the exit. Abandoned sessions expire meanwhile. A first round
warms the servers, and is not counted.
"""

from __future__ import annotations

import os
import signal
import statistics
import time
from typing import Any

import compare_figures
import compare_servers
from harness import records
from harness.codes import Flags
from harness.wire import WireClient
from topoctl.test_mirror import Mirror

ZNODES = 100_000
ROOT = '/tree'
ABANDONED_SESSIONS = 20


class Place:
    """An operand of the mirror."""

    def __init__(self, servers: list[Any], path: str) -> None:
        self.address = ','.join(server.address for server in servers) + path


def load(server: Any, znodes: int, is_nested: bool) -> None:
    """In a nested tree, every second znode is a directory with one child, as for a tablet."""
    with WireClient(server) as client:
        client.create(ROOT)
        for directory in range(znodes // 1000):
            client.create(f'{ROOT}/{directory}')
            client.multi(*(records.create(f'{ROOT}/{directory}/{number}{tail}', os.urandom(100))
                           for number in range(500) for tail in ('', '/a' if is_nested else 'a')))


def run_round(source: list[Any], target: Place, znodes: int) -> tuple[float, float, float]:
    began = time.monotonic()
    with Mirror(Place(source, ROOT), target) as mirror:
        mirror.await_complete()
        copy_s = time.monotonic() - began
        memory = compare_servers.resident_bytes(mirror.process.pid)['RssAnon']
        for number in range(ABANDONED_SESSIONS):
            with WireClient(source[0], timeout_ms=4000 + 250 * number) as client:
                client.create(f'{ROOT}/member-', flags=Flags.EPHEMERAL_SEQUENTIAL)
        with WireClient(source[0]) as client:
            for number in range(znodes // 100):
                client.set_data(f'{ROOT}/{number // 10}/{number % 10}', os.urandom(100))
        began = time.monotonic()
        mirror.signal(signal.SIGUSR2)
        mirror.end()
        return copy_s, time.monotonic() - began, memory / znodes


def run(setting: Any, rounds: int) -> None:
    # The tests' harness looks for topoctl beside it.
    os.environ['TOPOD'] = str(setting.topod)
    znodes = min(ZNODES, setting.znodes)

    def make(side: str) -> Any:
        if side == 'keeper':
            return setting.server(side)
        return setting.ensemble(side, compare_figures.EnsembleThroughput.TICKS)

    print(f'| {znodes:,} znodes | first copy, s | cut-over, s | bytes per znode |\n'
          '|---|--:|--:|--:|')
    for *sides, is_nested in (('baseline', 'topod', False), ('baseline', 'topod', True),
                              ('topod', 'baseline', False), ('keeper', 'topod', False)):
        with compare_servers.running(sides, make) as running:
            source, target = (getattr(one, 'members', [one]) for one in running.values())
            load(source[0], znodes, is_nested)
            found = [run_round(source, Place(target, f'/copy{number}'), znodes)
                     for number in range(rounds + 1)]
        print('|', ' to '.join(map(setting.label, sides)) + ', nested' * is_nested, '|',
              *(f'{statistics.median(values):.1f} ({min(values):.1f}–{max(values):.1f}) |'
                for values in zip(*found[1:])), flush=True)
