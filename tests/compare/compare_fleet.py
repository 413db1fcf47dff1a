"""`tools/compare fleet` and `idle-proxies`: three members with mutual TLS serve a large Vitess.

The imitated Vitess has three cells, four keyspaces, and one tablet of each shard in each cell. The
measured ensemble is the global one, and also serves the cell that has all vtgates:

- Every tablet and vtgate has a global connection. Each primary watches its Shard record, and reads
  1.2 global records a second, as its throttler would.
- The cell's third of the tablets have a second connection, and watch a SrvKeyspace. The primaries
  among them read 0.8 records of the cell a second.
- Each vtgate also has a second connection. It watches the SrvVSchema and every SrvKeyspace, and
  lists the cell's tablets once a minute. With zk2, that takes one read for each tablet.
- 100 more clients hold a lock throughout. Sessions and leases last 30 s.
- Only with topod, every tablet and vtgate has a proxy, which probes a member on its own connection.

A separate process locks a shard and updates its record 20 times a second, through each member in
turn, whether or not earlier updates have finished. Nobody competes for those locks. A sample runs
from the moment at which it was due until the record is written, including any retries.

The clients in tests/modules/etcd/fleet send the requests of the plug-ins zk2 and etcd2, but are
much lighter. They discard long answers, and send the reads of a list 32 in one write. They connect
directly, so they do not follow a proxy that leaves a living member. After a dropped connection they
resume their sessions, which the real zk2 does only behind the proxy. At most 64 of the proxies'
probes connect at a time.
"""

import argparse
import collections
import contextlib
import json
import math
import select
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

import compare_peers
import compare_servers
from compare_goals import print_header, print_row, verdict
from compare_peers import ETCD, TOPOD, TOPOD_ETCD, ZOOKEEPER, Cluster, Product

TABLETS_PER_VTGATE = 10
# The name, title and seconds of each phase. The last one outlasts a session.
PHASES = (('steady', 'steady load', 10), ('vschema', 'a VSchema of 500 KB', 5),
          ('reparents', '100 reparents at once', 5), ('failover', 'the leader is killed', 35))
SETTLE_SECONDS = 3
IDLE_SECONDS = 40
ANSWER_SECONDS_MAX = 600
ADVANTAGE_MIN = 3
IDLE_SHARE_MAX = 0.15

P99 = 'a shard lock and its update: p99 of the whole run, ms'
LOST = 'sessions or leases lost'
UNSERVED = 'clients that are not served at the end'

Figures = dict[str, float]


def add_options(parser: argparse.ArgumentParser) -> None:
    def size(text: str) -> int:
        if int(text) < TABLETS_PER_VTGATE:
            raise argparse.ArgumentTypeError(f'must be at least {TABLETS_PER_VTGATE}')
        return int(text)

    group = parser.add_argument_group('options of fleet and idle-proxies')
    group.add_argument('--tablets', type=size, default=5_000,
                       help='of fleet, which has a tenth as many vtgates (%(default)s)')
    group.add_argument('--plugin', choices=('zk2', 'etcd2'), help='of fleet (both)')
    group.add_argument('--proxies', type=size, default=5_000, help='of idle-proxies (%(default)s)')


class Role:
    """One process of the Go program."""

    def __init__(self, name: str, process: subprocess.Popen[str]) -> None:
        self.name, self.process = name, process

    def answer(self) -> Any:
        output = self.process.stdout
        if select.select([output], [], [], ANSWER_SECONDS_MAX)[0] and (line := output.readline()):
            return json.loads(line)
        raise compare_servers.BenchmarkError(f'the clients of the role {self.name} do not answer')

    def ask(self, command: str) -> Any:
        print(command, file=self.process.stdin, flush=True)
        return self.answer()


Starter = Callable[..., contextlib.AbstractContextManager[Role]]


@contextlib.contextmanager
def serving(setting: Any, arguments: Any, product: Product, tablets: int,
            vtgates: int) -> Iterator[tuple[Cluster, Starter]]:
    """Yields an ensemble, and a function that starts a role and waits until it is ready."""
    @contextlib.contextmanager
    def start(name: str, *flags: str) -> Iterator[Role]:
        command = [program, *keys.client_flags(), f'-group={group}', f'-tablets={tablets}',
                   f'-vtgates={vtgates}', f'-etcd={product.uses_etcd_api}', *flags, name,
                   *cluster.addresses()]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True) as process:
            try:
                role = Role(name, process)
                role.answer()
                yield role
            finally:
                process.kill()

    program = compare_peers.build_go_program(setting, 'fleet')
    group = compare_peers.GROUPS[compare_peers.select_group(setting, arguments)]
    compare_servers.pause()
    with (compare_peers.temporary_keys() as keys,
          compare_peers.running(setting, product, keys) as cluster):
        yield cluster, start


def read_meters(cluster: Cluster, roles: list[Role]) -> collections.Counter[str]:
    """Everything here only grows, so the difference of two readings describes an interval."""
    meters: collections.Counter[str] = collections.Counter()
    for role in roles:
        meters.update(role.ask('count'))
    meters.update(seconds=time.monotonic(), servers=cluster.cpu_seconds(),
                  clients=compare_servers.cpu_seconds(role.process.pid for role in roles))
    return meters


def begin_load(cluster: Cluster, roles: list[Role]) -> collections.Counter[str]:
    for role in roles:
        role.ask('begin')
    time.sleep(SETTLE_SECONDS)
    return read_meters(cluster, roles)


def resident_mb(cluster: Cluster) -> float:
    return max(compare_servers.resident_bytes(pid)['VmRSS'] for pid in cluster.pids) / 1e6


def percentile_ms(latencies: list[float], percent: int) -> float:
    """Work that never finished has the latency 0, and counts as infinitely slow."""
    ordered = sorted(latency or math.inf for latency in latencies)
    return 1000 * ordered[math.ceil(len(ordered) * percent / 100) - 1]


def measure(cluster: Cluster, locks: Role, roles: list[Role]) -> Figures:
    """`roles` has the processes, and then their proxies if there are any."""
    first_epoch = cluster.leadership()[1]
    readings, peak_mb = [begin_load(cluster, roles)], 0.0
    for name, _, seconds in PHASES:
        victim = cluster.leader() if name == 'failover' else None
        locks.ask(name)
        if victim:
            cluster.kill(victim)
        for _ in range(4 * seconds):
            time.sleep(0.25)
            peak_mb = max(peak_mb, resident_mb(cluster))
        readings.append(read_meters(cluster, roles))
    measured = locks.ask('end')
    final = collections.Counter(roles[0].ask('end')) - readings[0]
    final.update(measured['counters'])
    latencies = measured['latencies']
    steady, whole = readings[1] - readings[0], readings[-1] - readings[0]
    return {
        P99: percentile_ms([one for name, _, _ in PHASES for one in latencies[name]], 99),
        **{f'p99, {title}, ms': percentile_ms(latencies[name], 99) for name, title, _ in PHASES},
        'median, steady load, ms': percentile_ms(latencies['steady'], 50),
        'the slowest of the 100 reparents, ms': percentile_ms(latencies['burst'], 100),
        LOST: final['lost'],
        UNSERVED: final['unserved'],
        'connections dropped': final['dropped'],
        'elections': cluster.leadership()[1] - first_epoch,
        'searches by proxies before the leader is killed': readings[-2]['searches'],
        'searches by proxies afterwards': (readings[-1] - readings[-2])['searches'],
        'vtgates that got the VSchema within its phase': readings[2]['SrvVSchema'],
        'reads of primaries, steady load, per second': steady['reads'] / steady['seconds'],
        'lists, steady load, per second': steady['lists'] / steady['seconds'],
        'CPU of all members, steady load, % of a core': 100 * steady['servers'] / steady['seconds'],
        'CPU of all members, whole run, % of a core': 100 * whole['servers'] / whole['seconds'],
        'CPU of the clients, whole run, % of a core': 100 * whole['clients'] / whole['seconds'],
        'peak resident memory of a member, MB': peak_mb,
    }


def print_table(title: str, results: dict[Product, Figures]) -> None:
    def text(value: float) -> str:
        return f'{value:,.{1 if isinstance(value, float) and value < 100 else 0}f}'

    print_header(title, *(product.title for product in results))
    for row in next(iter(results.values())):
        print_row(row, *(text(figures[row]) for figures in results.values()))
    print()


def run(setting: Any, arguments: Any) -> None:
    tablets, vtgates = arguments.tablets, arguments.tablets // TABLETS_PER_VTGATE
    results: dict[Product, Figures] = {}
    for product in compare_peers.products(setting):
        if arguments.plugin not in (None, 'etcd2' if product.uses_etcd_api else 'zk2'):
            continue
        has_proxies = product not in (ZOOKEEPER, ETCD)
        with (serving(setting, arguments, product, tablets, vtgates) as (cluster, start),
              contextlib.ExitStack() as stack):
            with start('populate'):
                # The fleet connects first, because its handshakes already warm the servers.
                roles = [stack.enter_context(start('processes'))]
            with start('warm') as warm:
                cluster.warm_up(lambda: warm.ask('pass'))
            if has_proxies:
                roles.append(stack.enter_context(start('proxies')))
            locks = stack.enter_context(start('locks', f'-proxied={has_proxies}'))
            results[product] = measure(cluster, locks, roles)
        print(f'{product.title}: p99 {results[product][P99]:.0f} ms', file=sys.stderr, flush=True)
    print_table(f'{tablets:,} tablets and {vtgates:,} vtgates', results)
    for own, peer in ((TOPOD, ZOOKEEPER), (TOPOD_ETCD, ETCD)):
        if own in results and peer in results:
            advantage = results[peer][P99] / results[own][P99]
            is_met = advantage >= ADVANTAGE_MIN and results[own][LOST] + results[own][UNSERVED] == 0
            print(f"{peer.title}'s p99 is {advantage:.1f} times topod's. Goal: at least "
                  f'{ADVANTAGE_MIN} times, and topod loses nothing: {verdict(is_met)}\n')


def run_idle(setting: Any, arguments: Any) -> None:
    results: dict[Product, Figures] = {}
    is_met = False
    for product in (TOPOD, compare_peers.OTHER) if setting.against else (TOPOD,):
        with (serving(setting, arguments, product, arguments.proxies, 0) as (cluster, start),
              start('proxies') as proxies):
            leader = cluster.leader()
            pids = sorted(cluster.pids, key=lambda pid: pid != leader.pid)
            first = begin_load(cluster, [proxies])
            before = [compare_servers.cpu_seconds([pid]) for pid in pids]
            time.sleep(IDLE_SECONDS)
            used = read_meters(cluster, [proxies]) - first
            shares = [(compare_servers.cpu_seconds([pid]) - earlier) / used['seconds']
                      for pid, earlier in zip(pids, before)]
            results[product] = {
                **{f'CPU of {member}, % of a core': 100 * share for member, share
                   in zip(('the leader', 'a follower', 'the other follower'), shares)},
                'CPU of the proxies, % of a core': 100 * used['clients'] / used['seconds'],
                **{f'{name} per second': used[name] / used['seconds']
                   for name in ('heartbeats', 'checks', 'views')},
                'searches for another member': used['searches'],
                'resident memory of a member, MB': resident_mb(cluster),
            }
        if product == TOPOD:
            is_met = max(shares) <= IDLE_SHARE_MAX and not used['searches']
    print_table(f'{arguments.proxies:,} idle proxies', results)
    print(f'Goal: at most {100 * IDLE_SHARE_MAX:.0f} % for each member, and no searches: '
          f'{verdict(is_met)}\n')
