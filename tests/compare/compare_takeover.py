"""What tools/compare takeover measures: topod replaces three ZooKeeper servers, and hands back.

A client with a session of 30 s writes every 5 ms, and tries the next server every 100 ms. A pause
is the longest time between two of its acknowledgements. ZooKeeper's cold start is the time from the
start of its three JVMs to the next acknowledgement. The memory is the peak of one topoctl.
"""

from __future__ import annotations

import itertools
import os
import pathlib
import statistics
import tempfile
import time
from typing import Any

from kazoo.client import KazooClient
from kazoo.retry import KazooRetry

import compare_servers
from takeover.machines import CURRENT, Machine, Writer

SMALL_ZNODES = 100_000
SESSION_TIMEOUT_S = 30
Values = dict[str, float]


def on_all(machines: list[Machine], verb: str) -> float:
    """Runs a takeover command on all machines at once, and returns its peak memory in MiB."""
    peaks = []
    for process in [machine.begin(verb) for machine in machines]:
        said = process.stdout.read()
        _, status, usage = os.wait4(process.pid, 0)
        if status != 0:
            raise compare_servers.BenchmarkError(f'takeover {verb} failed: {said}')
        peaks.append(usage.ru_maxrss / 1024)
    return max(peaks)


def measure_switch(machines: list[Machine], writer: Writer, verb: str) -> Values:
    writer.await_more()
    first = len(writer.times) - 1
    memory = on_all(machines, verb)
    writer.await_more()
    pause = max(later - earlier for earlier, later in itertools.pairwise(writer.times[first:]))
    return {f'write pause of {verb}, s': pause, f'memory of {verb}, MiB': memory}


def cold_start_s(machines: list[Machine], writer: Writer) -> float:
    for machine in machines:
        machine.kill('java')
    began = time.monotonic()
    for machine in machines:
        machine.start_zookeeper()
    writer.await_more()
    return next(moment for moment in writer.times if moment > began) - began


def run_round(setting: Any, machines: list[Machine], znodes: int) -> Values:
    for machine in machines:
        (machine.data_dir / 'myid').write_text(str(machine.number))
        machine.configure({f'server.{one.number}': one.line() for one in machines})
        machine.start_zookeeper()
    for machine in machines:
        machine.await_product('zookeeper')
    hosts = ','.join(machine.address for machine in machines)
    setting.bench('load', '--znodes', znodes, '--value-size', 100, '--batch', 1,
                  '--connections', 16, '--window', 16, '--servers', hosts)
    client = KazooClient(hosts, timeout=SESSION_TIMEOUT_S,
                         connection_retry=KazooRetry(max_tries=-1, backoff=1, max_jitter=0))
    client.start()
    writer = Writer(client)
    try:
        expected_ms = machines[0].prepare('-o', 'json').json['pauseMs']
        for machine in machines[1:]:
            machine.prepare('--secret-file', machines[0].topod / 'peer.secret')
        values = {'pause that prepare expects, s': expected_ms / 1000}
        values |= measure_switch(machines, writer, 'start')
        values |= measure_switch(machines, writer, 'back')
        values["ZooKeeper's cold start, s"] = cold_start_s(machines, writer)
        writer.stop()
        found = set(client.get_children('/load'))
        lost = [path for path, _ in writer.acknowledged if path.removeprefix('/load/') not in found]
        if lost or client.client_id[0] != writer.session:
            raise compare_servers.BenchmarkError(f'the session or {len(lost)} writes were lost')
        return values
    finally:
        writer.stop()
        client.stop()


def run(setting: Any, rounds: int) -> None:
    # The tests' harness looks for topoctl beside it.
    os.environ['TOPOD'] = str(setting.topod)
    compare_servers.installed(compare_servers.ZOOKEEPER)
    for znodes in sorted({min(SMALL_ZNODES, setting.znodes), setting.znodes}):
        found = []
        for _ in range(rounds):
            with tempfile.TemporaryDirectory() as folder:
                machines = [Machine(pathlib.Path(folder), number, CURRENT, ['-Xmx2g'])
                            for number in (1, 2, 3)]
                try:
                    found.append(run_round(setting, machines, znodes))
                finally:
                    for machine in machines:
                        machine.close()
        print(f'| a takeover with {znodes:,} znodes | median | all rounds |\n|---|--:|---|')
        for title in found[0]:
            values = [each[title] for each in found]
            print(f'| {title} | {statistics.median(values):.1f} | '
                  f'{", ".join(f"{value:.1f}" for value in values)} |', flush=True)
