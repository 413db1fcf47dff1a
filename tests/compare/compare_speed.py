"""`tools/compare speed`: CPU time, throughput and latency of three members with mutual TLS.

Each of topod's protocols runs beside its warm peer, or beside the topod of --against. Every product
has its own ensemble and its own generator (tests/modules/etcd/speed), and they take turns. The CPU
time is that of all three members, from the start of a load until they are quiet again.
"""

import argparse
import contextlib
import json
import math
import pathlib
import select
import statistics
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NamedTuple

import compare_peers
from compare_goals import number_text, print_header, print_row, verdict
from compare_peers import ETCD, MEMBERS, ZOOKEEPER, Cluster, Product
from compare_servers import QUIET_CORES_MAX, BenchmarkError, busy_seconds, cpu_seconds

ROUNDS = 3
SECONDS = 1.5
WARMUP_SECONDS = 0.7  # of each load in each pass
REPLY_SECONDS_MAX = 180
QUIET_CORES, QUIET_SECONDS, QUIET_SAMPLES_MAX = 0.2, 0.05, 40
BURST, BURST_WAIT_GOAL_S = 'burst', 0.25
OBSERVERS, OBSERVER_COUNTS = 'observers', (0, 2)
PROTOCOLS = {'zookeeper': False, 'etcd': True}  # by `Product.uses_etcd_api`


class Load(NamedTuple):
    title: str
    action: str
    connections: int = 1
    window: int = 1
    at_follower: bool = False  # Otherwise the first connection goes to the leader.
    cpu_goal: float = 3  # Goals are topod's advantage over the peer.
    etcd_cpu_goal: float | None = None
    latency_goal: float = 0


LOADS = {
    'reads-1x1': Load('reads, 1 × 1', 'read'),
    'reads-16x16': Load('reads, 16 × 16', 'read', 16, 16),
    'reads-100x1': Load('reads, 100 × 1', 'read', 100),
    'writes-1x1': Load('writes, 1 × 1, at the leader', 'write', cpu_goal=2, latency_goal=1.5),
    'writes-follower': Load('writes, 1 × 1, at a follower', 'write', at_follower=True, cpu_goal=2,
                            latency_goal=1.5),
    'writes-64x1': Load('writes, 64 × 1', 'write', 64),
    'writes-64x16': Load('writes, 64 × 16', 'write', 64, 16),
    'locks': Load('lock and unlock, 16 × 1', 'lock', 16),
    'list': Load('listing 3,000 tablets, 16 × 1', 'list', 16, etcd_cpu_goal=5),
    'watched': Load('a write that {watchers:,} connections watch', 'watched-write'),
}


class Sample(NamedTuple):
    cpu_s: float  # for one operation
    rate: float
    median_s: float
    busiest_s: float = 0  # the CPU time of the ensemble's busiest thread, for one operation


class Burst(NamedTuple):
    other_write_s: float
    delivered_s: float  # infinite if a write failed or an event was missing
    cpu_s: float


BURST_TITLES = ("another client's longest write", 'time until all events have arrived',
                'CPU time of the members')


def add_options(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group('options of speed')
    rows = [*LOADS, BURST, OBSERVERS]
    group.add_argument('--rows', nargs='+', choices=rows, default=rows, metavar='ROW',
                       help=f'{", ".join(rows)} (all)')
    group.add_argument('--protocols', nargs='+', choices=PROTOCOLS, default=list(PROTOCOLS))
    group.add_argument('--watchers', type=int, default=1000,
                       help='connections that watch, in the rows watched and burst (%(default)s)')


def thread_seconds(pids: Iterable[int]) -> dict[str, float]:
    """The CPU time of each thread of these processes."""
    seconds = {}
    for pid in pids:
        for thread in pathlib.Path(f'/proc/{pid}/task').iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                seconds[thread.name] = int((thread / 'schedstat').read_text().split()[0]) / 1e9
    return seconds


class Generator:
    """A running process of tests/modules/etcd/speed."""

    def __init__(self, command: list[str], product: Product, addresses: Iterable[str]) -> None:
        self.title = product.title
        self.process = subprocess.Popen(
            [*command, f'-etcd={product.uses_etcd_api}', *addresses],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0, env=compare_peers.ENVIRONMENT)

    def ask(self, action: str, **fields: Any) -> dict[str, float]:
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.write(json.dumps({'action': action, **fields}).encode() + b'\n')
        patience = REPLY_SECONDS_MAX + fields.get('seconds', 0)
        if select.select([self.process.stdout], [], [], patience)[0]:
            if line := self.process.stdout.readline():
                return json.loads(line)
        raise BenchmarkError(f'{self.title}: the generator failed in the step {action}')

    def close(self) -> None:
        with self.process:
            self.process.kill()


class Side:
    """One product's ensemble and clients."""

    def __init__(self, cluster: Cluster, command: list[str]) -> None:
        self.cluster, self.command = cluster, command
        self.generator = self.start_generator(command)

    def start_generator(self, command: list[str]) -> Generator:
        """Its clients use only the voters."""
        return Generator(command, self.cluster.product,
                         map(compare_peers.secure_address, self.cluster.members[:MEMBERS]))

    def close(self) -> None:
        self.generator.close()
        for member in self.cluster.alive:
            self.cluster.kill(member)

    def prepare(self, loads: dict[str, Load], watchers: int) -> None:
        self.generator.ask('connect', connections=max(load.connections for load in loads.values()))
        self.generator.ask('fill')
        if 'watched' in loads:
            self.generator.ask('watch', connections=watchers)
        self.cluster.warm_up(lambda: {name: self.measure(load, WARMUP_SECONDS).rate
                                      for name, load in loads.items()})

    def cpu_seconds_once_quiet(self) -> float:
        """Deferred work counts for the load that caused it, and stays out of the next turn."""
        used = self.cluster.cpu_seconds()
        for _ in range(QUIET_SAMPLES_MAX):
            time.sleep(QUIET_SECONDS)
            before, used = used, self.cluster.cpu_seconds()
            if used - before < QUIET_CORES * QUIET_SECONDS:
                break
        return used

    def measure(self, load: Load, seconds: float) -> Sample:
        member = (self.cluster.members.index(self.cluster.leader()) + load.at_follower) % MEMBERS
        before, threads_before = self.cluster.cpu_seconds(), thread_seconds(self.cluster.pids)
        reply = self.generator.ask(load.action, connections=load.connections, window=load.window,
                                   member=member, seconds=seconds)
        cpu_s = self.cpu_seconds_once_quiet() - before
        busiest_s = max(used - threads_before.get(thread, 0)
                        for thread, used in thread_seconds(self.cluster.pids).items())
        return Sample(cpu_s / reply['operations'], reply['operations'] / reply['seconds'],
                      reply['median_s'], busiest_s / reply['operations'])

    def burst(self) -> Burst:
        """The other client has its own process, so that it does not queue behind the watchers."""
        with contextlib.closing(self.start_generator(self.command)) as other:
            other.ask('connect', connections=1)
            other.ask('start-probe')
            try:
                sample = self.measure(Load('', BURST), 0)
            except BenchmarkError as error:
                print(error, file=sys.stderr, flush=True)
                sample = Sample(math.inf, 0, math.inf)
            return Burst(other.ask('stop-probe')['longest_s'], sample.median_s, sample.cpu_s)


def in_turns(products: list[Product], rounds: int) -> Iterator[Product]:
    for number in range(rounds):
        yield from reversed(products) if number % 2 else products


def time_text(seconds: float) -> str:
    if math.isinf(seconds):
        return 'failed'
    unit, scale = ('s', 1) if seconds >= 1 else ('ms', 1e3) if seconds >= 1e-3 else ('µs', 1e6)
    return f'{number_text(seconds * scale)} {unit}'


def sample_text(samples: list[Sample]) -> str:
    cpu_s, rate, median_s, busiest_s = map(statistics.median, zip(*samples))
    return (f'{time_text(cpu_s)}; {number_text(rate)}/s; {time_text(median_s)}; '
            f'{time_text(busiest_s)}')


def advantage_cells(load: Load, own: list[Sample], other: list[Sample], peer: Product) -> list[str]:
    cpu, rate, latency = zip(*((b.cpu_s / a.cpu_s, a.rate / b.rate, b.median_s / a.median_s)
                               for a, b in zip(own, other)))
    cells = [f'{statistics.median(ratios):.2f} ({min(ratios):.2f}–{max(ratios):.2f})'
             for ratios in (cpu, rate, latency)]
    if peer not in (ZOOKEEPER, ETCD):
        return [*cells, '']
    goals = (('CPU', cpu, peer == ETCD and load.etcd_cpu_goal or load.cpu_goal),
             ('latency', latency, load.latency_goal))
    return [*cells, '; '.join(f'{name} {goal:g}: {verdict(statistics.median(ratios) >= goal)}'
                              for name, ratios, goal in goals if goal)]


@contextlib.contextmanager
def warning_if_disturbed(sides: Iterable[Side]) -> Iterator[None]:
    pids = [pid for side in sides for pid in (*side.cluster.pids, side.generator.process.pid)]
    before, began = busy_seconds() - cpu_seconds(pids), time.monotonic()
    yield
    cores = (busy_seconds() - cpu_seconds(pids) - before) / (time.monotonic() - began)
    if cores > QUIET_CORES_MAX:
        print(f'warning: other processes or the hypervisor took {cores:.1f} cores in the next row',
              file=sys.stderr, flush=True)


def compare_loads(sides: dict[Product, Side], loads: list[Load], arguments: Any) -> None:
    is_pair = len(sides) == 2
    print_header('load', *(f'{product.title}: CPU; throughput; median; busiest thread'
                           for product in sides),
                 *(['× CPU', '× throughput', '× latency', 'goal'] if is_pair else []))
    for load in loads:
        samples: dict[Product, list[Sample]] = {product: [] for product in sides}
        with warning_if_disturbed(sides.values()):
            for product in in_turns(list(sides), arguments.rounds or ROUNDS):
                samples[product].append(sides[product].measure(load, arguments.seconds))
        print_row(load.title.format(watchers=arguments.watchers),
                  *map(sample_text, samples.values()),
                  *(advantage_cells(load, *samples.values(), list(sides)[1]) if is_pair else []))
    print()


def compare_bursts(sides: Mapping[Product, Side], arguments: Any) -> None:
    """Ends a peer after one burst, which takes it long, and any product whose burst has failed."""
    def summary(values: list[float]) -> str:
        spread = f' ({time_text(min(values))} to {time_text(max(values))})' if values[1:] else ''
        return time_text(statistics.median(values)) + spread

    bursts: dict[Product, list[Burst]] = {product: [] for product in sides}
    for product in in_turns(list(sides), arguments.rounds or ROUNDS):
        if sides[product].cluster.alive:
            bursts[product].append(burst := sides[product].burst())
            if product in (ZOOKEEPER, ETCD) or math.isinf(burst.delivered_s):
                sides[product].close()
    print_header(f'1,000 writes at once that {arguments.watchers:,} connections watch',
                 *(product.title for product in sides))
    for index, title in enumerate(BURST_TITLES):
        print_row(title, *(summary([one[index] for one in rounds]) for rounds in bursts.values()))
    for product, rounds in bursts.items():
        if product.side == 'topod':
            is_met = (statistics.median(one.other_write_s for one in rounds) <= BURST_WAIT_GOAL_S
                      and math.isfinite(rounds[-1].delivered_s))
            print(f"\nGoal of {BURST_WAIT_GOAL_S} s for another client's write: {verdict(is_met)}")
    print()


def compare(setting: Any, arguments: Any, products: list[Product], command: list[str]) -> None:
    loads = {name: load for name, load in LOADS.items() if name in arguments.rows}
    # A burst is too long to repeat, so its two kinds of work warm the servers for it.
    warming = loads | {name: LOADS[name] for name in ('writes-64x16', 'watched')
                       if BURST in arguments.rows}
    with compare_peers.temporary_keys() as keys, contextlib.ExitStack() as stack:
        sides = {}
        for product in products:
            cluster = stack.enter_context(compare_peers.running(setting, product, keys))
            sides[product] = Side(cluster, [*command, *keys.client_flags()])
            stack.callback(sides[product].close)
            sides[product].prepare(warming, arguments.watchers)
            print(f'{product.title} is ready: pids {",".join(map(str, cluster.pids))} '
                  f'leader {cluster.leader().pid}', file=sys.stderr, flush=True)
        if loads:
            compare_loads(sides, list(loads.values()), arguments)
        if BURST in arguments.rows:
            compare_bursts(sides, arguments)


def compare_observers(setting: Any, arguments: Any, command: list[str]) -> None:
    """The observers have no clients, so the difference is what replicating to them costs."""
    loads = {name: LOADS[name] for name in ('writes-1x1', 'writes-64x1', 'writes-64x16')}
    with compare_peers.temporary_keys() as keys, contextlib.ExitStack() as stack:
        sides = []
        for count in OBSERVER_COUNTS:
            cluster = stack.enter_context(
                compare_peers.running(setting, compare_peers.TOPOD, keys, observers=count))
            sides.append(Side(cluster, [*command, *keys.client_flags()]))
            stack.callback(sides[-1].close)
            sides[-1].prepare(loads, 0)
        print_header("topod's busiest thread, for one write",
                     *(f'{count} observers' for count in OBSERVER_COUNTS))
        for load in loads.values():
            rounds = [[side.measure(load, arguments.seconds).busiest_s for side in sides]
                      for _ in range(arguments.rounds or ROUNDS)]
            print_row(load.title, *(time_text(statistics.median(one)) for one in zip(*rounds)))


def run(setting: Any, arguments: Any) -> None:
    if arguments.watchers < 1:
        raise BenchmarkError('--watchers must be at least 1')
    group = compare_peers.select_group(setting, arguments)
    command = [str(compare_peers.build_go_program(setting, 'speed')),
               f'-group={compare_peers.GROUPS[group]}']
    print(f'Medians of {arguments.rounds or ROUNDS} rounds of {arguments.seconds:g} s, with the '
          f"key exchange {group}. CPU is for one operation, and each × is topod's advantage.\n")
    for protocol in arguments.protocols if arguments.rows != [OBSERVERS] else ():
        compare(setting, arguments, [product for product in compare_peers.products(setting)
                                     if product.uses_etcd_api == PROTOCOLS[protocol]], command)
    if OBSERVERS in arguments.rows and 'topod' in setting.sides:
        compare_observers(setting, arguments, command)
