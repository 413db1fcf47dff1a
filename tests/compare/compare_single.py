"""What tools/compare single measures: one topod, one ZooKeeper and one ClickHouse Keeper take turns
under the same loads. A separate run under strace counts their fsyncs."""

from __future__ import annotations

import copy
import os
import pathlib
import re
import statistics
import subprocess
import tempfile
import time
from typing import Any

import compare_figures
import compare_servers
from compare_goals import number_text
from harness.wire import WireClient

SIDES = ('topod', 'baseline', 'keeper')
# Each load has a workload, connections, and requests in flight on each. The embedded Keeper serves
# at most 64 connections.
LOADS = (('reads', 16, 16), ('reads', 48, 1), ('writes', 1, 1), ('writes', 48, 16),
         ('mixed', 16, 16))
TRACED_WRITES = 200
QUIET_SECONDS_MAX = 30


def is_synchronous(pid: int, descriptor: str) -> bool:
    """A write to a file with O_DSYNC includes its fsync."""
    info = pathlib.Path(f'/proc/{pid}/fdinfo/{descriptor}')
    flags = re.search(r'flags:\s*(\d+)', info.read_text()) if info.exists() else None
    return bool(flags and int(flags[1], 8) & os.O_DSYNC)


def run_when_quiet(measurement: Any, side: str) -> Any:
    """The previous server may still be writing a snapshot."""
    measurement.warm_up(side)
    for _ in range(QUIET_SECONDS_MAX):
        before = compare_servers.busy_seconds()
        time.sleep(1)
        if compare_servers.busy_seconds() - before < 0.1:
            break
    return measurement.run(side)


def fsyncs_per_write(setting: Any, side: str) -> float:
    with (setting.server(side) as server, WireClient(server) as client,
          tempfile.NamedTemporaryFile('r') as trace):
        client.create('/traced')
        with subprocess.Popen(['strace', '-f', '-e', 'trace=fsync,fdatasync,pwrite64',
                               '-o', trace.name, '-p', str(server.pid)],
                              stderr=subprocess.PIPE) as strace:
            assert b'attached' in strace.stderr.readline(), 'strace cannot attach to the server'
            for _ in range(TRACED_WRITES):
                client.set_data('/traced', b'value')
            strace.terminate()
            strace.communicate()
        calls = re.findall(r'(sync|pwrite64)\((\d+)', trace.read())
        return sum(name == 'sync' or is_synchronous(server.pid, descriptor)
                   for name, descriptor in calls) / TRACED_WRITES


def run(setting: Any, rounds: int) -> None:
    setting = copy.copy(setting)
    setting.sides = SIDES
    rows = [['operations per second; CPU time of each, µs', *map(setting.label, SIDES)],
            ['---', *('--:' for _ in SIDES)],
            ['fsyncs for each write of one client',
             *(f'{fsyncs_per_write(setting, side):.2f}' for side in SIDES)]]
    for workload, connections, window in LOADS:
        arguments = workload, '--connections', connections, '--window', window
        with compare_figures.Throughput(setting, arguments) as measurement:
            found = [[run_when_quiet(measurement, side) for side in SIDES] for _ in range(rounds)]
        rows.append([f'{workload}, {connections} × {window}'])
        for values in zip(*found):
            rate = statistics.median(one['throughput'] for one in values)
            cpu_us = statistics.median(10 * one['cpu_seconds'] for one in values)
            rows[-1].append(f'{number_text(rate)}; {number_text(cpu_us)}')
    for row in rows:
        print('|', ' | '.join(row), '|')
