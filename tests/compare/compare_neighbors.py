"""`tools/compare neighbors`: how long a quiet client waits while another floods the ensemble.

Each of topod's protocols runs beside its warm peer, or beside the topod of --against, on three
members with mutual TLS. The flood has its own process and certificate. It runs at a lower priority,
so that the quiet client measures the servers, and not its own wait for a core.
"""

import argparse
import contextlib
import statistics
import sys
from collections.abc import Iterator
from typing import Any, NamedTuple

import compare_peers
import compare_speed
import compare_vitess
from compare_goals import number_text, print_header, print_row, verdict
from compare_peers import ETCD, MEMBERS, ZOOKEEPER, Cluster, Keys, Product
from compare_speed import BURST, PROTOCOLS, ROUNDS, Generator, Side, in_turns, time_text

# A flood runs for so long before anything is measured. It then counts as the only writer.
ONSET_SECONDS = 1.2
HELD_SESSIONS, HELD_SECONDS = 30, 6  # Their timeout is 4 s.
DISTANT, DISTANT_ROUND_TRIP_S = 'distant', 0.070
VITESS = 'vitess'
RATE_GOAL = 0.9  # of the rate of the topod in --against


class Flood(NamedTuple):
    title: str
    operation: str
    connections: int
    window: int
    # The quiet client's operation. The goal is a multiple of a time, which `of` names.
    quiet: str = 'quiet-write'
    statistic: str = 'mean_s'
    goal: float = 1
    of: str = 'peer'  # or 'idle', 'one' operation of the flood, or 's'

    @property
    def needs_etcd_api(self) -> bool:
        return self.of != 'peer'


FLOODS = {
    'writes': Flood('writes, 30 × 500', 'write', 30, 500, goal=0.2),
    'large-writes': Flood('writes of 500 KB, 6 × 8', 'large-write', 6, 8, goal=0.2),
    'reads': Flood('reads, 300 × 64', 'read', 300, 64),
    'large-reads': Flood('reads of 500 KB, 30 × 8', 'large-read', 30, 8),
    'sessions': Flood('new connections with sessions, 300 at a time', 'session', MEMBERS, 100),
    'pages': Flood('paged ranges, 1 × 20: its listing', 'page', 1, 20, 'list', goal=3, of='idle'),
    'many-pages': Flood('paged ranges, 1 × 1,000: its longest renewal', 'page', 1, 1000, 'renew',
                        'longest_s', goal=0.1, of='s'),
    'transactions': Flood('heavy transactions, 1 × 20', 'heavy-txn', 1, 20, goal=2, of='one'),
    'read-transactions': Flood('the same without a put', 'heavy-read', 1, 20, goal=2, of='one'),
}
WARMING = ('writes', 'large-writes', 'reads', 'large-reads', 'sessions')


class Sample(NamedTuple):
    quiet_s: float
    reference_s: float  # the quiet request, or one request of the flood, on an idle ensemble
    rate: float  # of the flood, before the quiet client begins
    lost: float  # sessions or leases of the quiet client


def add_options(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group('options of neighbors, besides --protocols and --watchers')
    rows = [*FLOODS, BURST, DISTANT]
    group.add_argument('--floods', nargs='+', choices=[*rows, VITESS], default=rows,
                       metavar='FLOOD',
                       help=f'{", ".join(rows)} (all of these; {DISTANT} needs --against), or '
                            f'{VITESS}: a real reparent beside a confined tenant')
    group.add_argument('--one-certificate', action='store_true',
                       help="give the flood the quiet client's certificate")


class Neighbors(Side):
    """One product's ensemble with its quiet client."""

    def __init__(self, cluster: Cluster, command: list[str], keys: Keys, is_same: bool) -> None:
        super().__init__(cluster, [*command, *keys.client_flags()])
        self.flood_command = ['nice', *command, *keys.client_flags(as_neighbor=not is_same)]
        self.generator.ask('connect', connections=MEMBERS)
        self.generator.ask('fill')
        self.generator.ask('fill-for-floods')

    def follower(self) -> int:
        return (self.cluster.members.index(self.cluster.leader()) + 1) % MEMBERS

    @contextlib.contextmanager
    def flooding(self, flood: Flood) -> Iterator[Generator]:
        with contextlib.closing(self.start_generator(self.flood_command)) as generator:
            generator.ask('start-flood', operation=flood.operation, member=self.follower(),
                          connections=flood.connections, window=flood.window)
            generator.ask('count-flood', seconds=ONSET_SECONDS)
            yield generator
        self.cpu_seconds_once_quiet()

    def rate(self, flood: Flood, seconds: float) -> float:
        with self.flooding(flood) as generator:
            return rate_of(generator, seconds)

    def beside(self, flood: Flood, seconds: float) -> Sample:
        """The quiet client uses the members that the flood uses."""
        place = {'member': self.follower(), 'connections': min(flood.connections, MEMBERS)}
        reference = self.generator.ask(
            'quiet', operation=flood.operation if flood.of == 'one' else flood.quiet,
            seconds=seconds / 2, **place)
        holds_sessions = flood.operation == 'session'
        self.generator.ask('hold-sessions', connections=HELD_SESSIONS * holds_sessions)
        with self.flooding(flood) as generator:
            rate = rate_of(generator, seconds)
            quiet = self.generator.ask('quiet', operation=flood.quiet, **place,
                                       seconds=max(seconds, HELD_SECONDS * holds_sessions))
        return Sample(quiet[flood.statistic], reference['mean_s'], rate,
                      self.generator.ask('release-sessions')['failures'])


def rate_of(generator: Generator, seconds: float) -> float:
    reply = generator.ask('count-flood', seconds=seconds)
    return reply['operations'] / reply['seconds']


def medians(samples: list[Sample]) -> Sample:
    return Sample(*map(statistics.median, zip(*samples)))._replace(
        lost=sum(sample.lost for sample in samples))


def sample_text(sample: Sample) -> str:
    lost = f'; **{sample.lost:g} sessions lost**' if sample.lost else ''
    return (f'{time_text(sample.quiet_s)}; {time_text(sample.reference_s)}; '
            f'{number_text(sample.rate)}/s{lost}')


def rate_goal_text(own: float, other: float) -> str:
    ratio = own / other if other else float('inf')
    return f'rate × {ratio:.2f}, at least {RATE_GOAL}: {verdict(ratio >= RATE_GOAL)}'


def goal_text(flood: Flood, samples: dict[Product, Sample]) -> str:
    (product, own), *others = samples.items()
    if product.side != 'topod' or (flood.of == 'peer' and not others):
        return ''
    if others and others[0][0].side == 'other':
        return rate_goal_text(own.rate, others[0][1].rate)
    unit = others[0][1].quiet_s if flood.of == 'peer' else 1 if flood.of == 's' else own.reference_s
    ratio = own.quiet_s / unit
    return (f'{ratio:.2f} × {flood.of}, at most {flood.goal:g}: '
            f'{verdict(ratio <= flood.goal and not own.lost)}')


def compare_floods(sides: dict[Product, Neighbors], floods: list[Flood], arguments: Any) -> None:
    print_header('flood', *(f'{product.title}: beside it; idle; its rate' for product in sides),
                 'goal')
    for flood in floods:
        rounds: dict[Product, list[Sample]] = {product: [] for product in sides}
        for product in in_turns(list(sides), arguments.rounds or ROUNDS):
            rounds[product].append(sides[product].beside(flood, arguments.seconds))
        samples = {product: medians(all_rounds) for product, all_rounds in rounds.items()}
        print_row(flood.title, *map(sample_text, samples.values()), goal_text(flood, samples))
    print()


@contextlib.contextmanager
def running(setting: Any, arguments: Any, products: list[Product], command: list[str],
            round_trip_s: float = 0) -> Iterator[dict[Product, Neighbors]]:
    with compare_peers.temporary_keys() as keys, contextlib.ExitStack() as stack:
        sides = {}
        for product in products:
            cluster = stack.enter_context(
                compare_peers.running(setting, product, keys, round_trip_s=round_trip_s))
            side = sides[product] = Neighbors(cluster, command, keys, arguments.one_certificate)
            stack.callback(side.close)
            if product in (ZOOKEEPER, ETCD):
                cluster.warm_up(lambda: {name: side.rate(FLOODS[name], 1) for name in WARMING})
            print(f'{product.title} is ready: pids {",".join(map(str, cluster.pids))} '
                  f'leader {cluster.leader().pid}', file=sys.stderr, flush=True)
        yield sides


def compare(setting: Any, arguments: Any, uses_etcd_api: bool, command: list[str]) -> None:
    products = [product for product in compare_peers.products(setting)
                if product.uses_etcd_api == uses_etcd_api]
    floods = [flood for name, flood in FLOODS.items()
              if name in arguments.floods and (uses_etcd_api or not flood.needs_etcd_api)]
    if floods or BURST in arguments.floods:
        with running(setting, arguments, products, command) as sides:
            if floods:
                compare_floods(sides, floods, arguments)
            if BURST in arguments.floods:
                for side in sides.values():
                    side.generator.ask('watch', connections=arguments.watchers)
                compare_speed.compare_bursts(sides, arguments)
    if DISTANT in arguments.floods and setting.against and not uses_etcd_api:
        print(f'The members are {DISTANT_ROUND_TRIP_S * 1000:g} ms apart:\n')
        with running(setting, arguments, products, command, DISTANT_ROUND_TRIP_S) as sides:
            compare_floods(sides, [FLOODS['writes'], FLOODS['large-writes']], arguments)


def run(setting: Any, arguments: Any) -> None:
    group = compare_peers.select_group(setting, arguments)
    command = [str(compare_peers.build_go_program(setting, 'speed')),
               f'-group={compare_peers.GROUPS[group]}']
    print(f'Medians of {arguments.rounds or ROUNDS} rounds of {arguments.seconds:g} s. Unless a '
          "row says otherwise, it has the mean time of the quiet client's write. For transactions, "
          '"idle" is the time of one of them.\n')
    for protocol in arguments.protocols:
        compare(setting, arguments, PROTOCOLS[protocol], command)
    if VITESS in arguments.floods:
        compare_vitess.run_beside_tenant(setting, arguments.rounds or ROUNDS, ['nice', *command])
