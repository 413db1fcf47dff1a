"""`tools/compare cells`: an ensemble across three cells, and what clients notice when one fails.

The round trips are 20 ms between cells A and B, 40 ms between B and C, and 70 ms between A and C.
Each scenario begins with the leader in A; five members have a second one in A and in B. Beside
every member, a client holds a lock with a session of 4 s and sends a write every 20 ms. A pause is
the longest time between two acknowledgements at the worst of the healthy members. At the end of a
scenario, every member must have every acknowledged write; only a lost write fails the run.
"""

import argparse
import collections
import contextlib
import functools
import itertools
import math
import os
import signal
import statistics
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

import compare_servers
from compare_cells_clients import CLIENT_ERRORS, Client, Writer
from compare_cells_systems import SYSTEMS, System
from compare_goals import print_header, print_row, throughput_ratio, verdict
from harness import cells as cell_network

SESSION_S = 4
# For calls outside the measurement, and where a session's expiry would close the connection first.
LONG_SESSION_S = 30
OUTAGE_MAX_S = 20  # a longer outage is not waited for
RECOVERY_MAX_S = 90
SETTLE_S = 0.5
WARMUP_S = 4  # topod has noticed the new round trips by then
LATENCY_SAMPLES = 15
LOSS = 0.05
NARROW_BITS_PER_S, NARROW_LOSS, LARGE_BYTES = 10_000_000, 0.01, 1_000_000
BACKLOG_BITS_PER_S, BACKLOG_WRITES = 3_000_000, 8
QUEUE_S = 0.1  # of the narrow link in the scenarios with a backlog or a token bucket
BRIEF_FREEZE_S = 0.7
BURST_BYTES, WRITES_AFTER_BURST = 32_000_000, 4
THROTTLED_S, UNTHROTTLED_S = 0.08, 0.02  # as a CPU limit of 0.2 does it, with its period of 100 ms
THROUGHPUT_RATIO = 0.97

Values = dict[str, float]


class Goal(NamedTuple):
    key: str
    title: str
    at_most: float
    digits: int = 2


GOALS = (
    Goal('dark', "pause of writes: the leader's cell goes dark, s", 0.8),
    Goal('frozen', "pause: the leader's process freezes, s", 0.8),
    Goal('deaf', 'pause: the leader can send but not receive, s', 1.2),
    Goal('star', "pause: only one member's links work, s", 1.2),
    Goal('write B', 'write at the near follower, ms', 25, 0),
    Goal('write C', 'write at the far follower, ms', 75, 0),
    Goal('sync B', 'sync and read at the near follower, ms', 25, 0),
    Goal('sync C', 'sync and read at the far follower, ms', 75, 0),
    Goal('move', 'pause: the leader is moved, s', 0.25),
    Goal('stop', 'pause: the leader is stopped, s', 0.25),
    Goal('stop elections', 'elections when the leader is stopped', 1, 0),
    Goal('lag-freeze', 'pause: the leader freezes for 0.7 s while a member lags, s', 1.5),
    Goal('lag-evict', 'pause: it freezes until an election begins, while a member lags, s', 1.5),
    Goal('backlog-stop', 'pause: the leader is stopped with a backlog to all followers, s', 1),
    Goal('lag-stop', 'pause: the leader is stopped with a backlog to one follower, s', 1),
    Goal('lag-move', 'a lagging member learns of a leader move after, s', 1),
    Goal('slowdown elections', "elections when the leader's link slows to 10 Mbit/s", 0, 0),
    Goal('follower-disk', "a follower's disk stalls: its clients are told after, s", 3),
    Goal('leader-disk', "the leader's disk stalls: its clients are told after, s", 3),
    Goal('disconnects', 'a cut-off member disconnects its clients after, s', 3),
    Goal('serves again', 'that member serves again after the repair, s', 1),
    Goal('narrow elections', 'elections with 1 MB writes at 10 Mbit/s and 1 % loss', 0, 0),
    Goal('narrow failures', 'of four such writes, failed', 0, 0),
    Goal('loss elections', 'elections under 5 % packet loss', 0, 0),
    Goal('load elections', 'elections under full load', 0, 0),
    Goal('throttled elections', 'elections under full load with a throttled CPU', 0, 0),
    Goal('lost locks', 'sessions and their locks lost in healthy cells, in all', 0, 0),
    Goal('lost connections', 'connections lost in healthy cells, in all', 0, 0),
    Goal('lost writes', 'acknowledged writes lost, in all', 0, 0),
)


def wait_until(holds: Callable[[], object], seconds: float) -> bool:
    end = time.monotonic() + seconds
    while not holds():
        if time.monotonic() > end:
            return False
        time.sleep(0.01)
    return True


class Trial:
    """One scenario on a running ensemble. Each scenario is the method of its name."""

    _numbers = itertools.count()

    def __init__(self, system: System, duration: float) -> None:
        self.system = system
        self.network = system.network
        self.duration = duration
        self.directory = f'/trial{next(self._numbers)}'
        self.leader, self.epoch = system.leader()
        self.cells: dict[str, list[int]] = self.network.place(self.leader)
        self.healthy = set(system.members)
        self.writers: dict[int, Writer] = {}

    def connect(self, member: int, session_s: int = LONG_SESSION_S) -> Client:
        client = self.system.client(member, session_s)

        def try_to_connect() -> bool:
            with contextlib.suppress(*CLIENT_ERRORS), self.network.inside(member):
                client.connect()
                return True
            return False

        if not wait_until(try_to_connect, RECOVERY_MAX_S):
            raise compare_servers.BenchmarkError(f'{self.system.name}: cannot connect to {member}')
        return client

    def run(self, scenario: str) -> Values:
        with contextlib.closing(self.connect(self.leader)) as client:
            client.write(self.directory)
        try:
            for member in self.system.members:
                is_cut_off = scenario == 'cut-off' and member in self.cells['C']
                is_long = is_cut_off or scenario in DISK_SCENARIOS
                session_s = LONG_SESSION_S if is_long else SESSION_S
                with self.network.inside(member):
                    self.writers[member] = Writer(self.connect(member, session_s),
                                                  f'{self.directory}/m{member}')
            time.sleep(WARMUP_S)
            values: Values = getattr(self, scenario.replace('-', '_'))()
            self.repair()
            time.sleep(SETTLE_S)
            values[f'{scenario} elections'] = self.system.leader()[1] - self.epoch
            return values | self.losses()
        finally:
            for writer in self.writers.values():
                writer.stopping.set()

    def repair(self) -> None:
        self.network.heal()
        for member, process in self.system.processes.items():
            if process.poll() is None:
                process.send_signal(signal.SIGCONT)
            else:
                self.system.start(member)
        if not self.await_writes(set(self.writers), RECOVERY_MAX_S):
            raise compare_servers.BenchmarkError(f'{self.system.name} has not recovered')

    def losses(self) -> Values:
        written = {one.key for writer in self.writers.values() for one in writer.acknowledgements}
        everywhere = written | {writer.lock_key for writer in self.writers.values()}
        for member in self.system.members:
            with contextlib.closing(self.connect(member)) as client:
                everywhere &= client.keys(self.directory)
        healthy = [self.writers[member] for member in self.healthy]
        return {'lost writes': len(written - everywhere),
                'lost locks': sum(writer.lock_key not in everywhere for writer in healthy),
                'lost connections': sum(len(writer.disconnections) for writer in healthy)}

    def await_writes(self, members: set[int], seconds: float) -> bool:
        """Waits until each member has acknowledged a write that was sent after this call."""
        now = time.monotonic()
        return wait_until(
            lambda: all(self.writers[member].has_written_since(now) for member in members), seconds)

    def pause(self, faulty: list[int], fault: Callable[[], object], hold_s: float = 0) -> float:
        self.healthy -= set(faulty)
        began = time.monotonic()
        fault()
        if not self.await_writes(self.healthy, OUTAGE_MAX_S):
            return math.inf
        time.sleep(max(SETTLE_S, began + hold_s - time.monotonic()))
        return max(self.writers[member].longest_pause(began, time.monotonic())
                   for member in self.healthy)

    def signal_leader(self, number: int) -> None:
        self.system.processes[self.leader].send_signal(number)

    def latency(self) -> Values:
        def median_ms(call: Callable[[str], None], keys: list[str]) -> float:
            times = []
            for key in keys:
                began = time.monotonic()
                call(key)
                times.append(1e3 * (time.monotonic() - began))
            return statistics.median(times)

        values = {}
        for cell in 'BC':
            keys = [f'{self.directory}/{cell}{i}' for i in range(LATENCY_SAMPLES)]
            with contextlib.closing(self.connect(self.cells[cell][0])) as client:
                values[f'write {cell}'] = median_ms(client.write, keys)
                values[f'sync {cell}'] = median_ms(client.read_latest, keys)
        return values

    def dark(self) -> Values:
        """The cell stays dark for longer than a session, so that its return can do harm."""
        cell = self.cells['A']
        return {'dark': self.pause(cell, lambda: self.network.isolate(cell), SESSION_S + 1)}

    def frozen(self) -> Values:
        return {'frozen': self.pause([self.leader], lambda: self.signal_leader(signal.SIGSTOP))}

    def deaf(self) -> Values:
        links = [link for link in self.network.links() if link[1] == self.leader]
        return {'deaf': self.pause([self.leader], lambda: self.network.drop(links))}

    def star(self) -> Values:
        links = [link for link in self.network.links() if self.cells['B'][0] not in link]
        return {'star': self.pause([self.leader], lambda: self.network.drop(links))}

    def move(self) -> Values:
        command = self.system.move_command(self.leader, self.cells['B'][0])
        if not command:
            return {}
        pause = self.pause([], lambda: self.system.spawn(self.leader, command or []).wait(60))
        if self.system.leader()[0] == self.leader:
            print(f'{self.system.name}: `{" ".join(command)}` did not move the leader',
                  file=sys.stderr)
            return {'move': math.nan}
        return {'move': pause}

    def stop(self) -> Values:
        def stop_leader() -> None:
            self.signal_leader(signal.SIGTERM)
            self.system.processes[self.leader].wait(60)

        return {'stop': self.pause([self.leader], stop_leader)}

    def cut_off(self) -> Values:
        member = self.cells['C'][0]
        writer, values = self.writers[member], {}
        began = time.monotonic()
        self.pause([member], lambda: self.network.isolate([member]), SESSION_S + 1)
        if self.system.closes_connections:
            wait_until(lambda: writer.disconnections, began + OUTAGE_MAX_S - time.monotonic())
            values['disconnects'] = min(writer.disconnections, default=math.inf) - began
        repaired = time.monotonic()
        self.repair()
        first = next(one for one in writer.acknowledgements if one.received > repaired)
        return values | {'serves again': first.received - repaired}

    def narrow(self) -> Values:
        """Two large writes at the leader, and one in each other cell."""
        self.network.narrow(NARROW_BITS_PER_S)
        self.network.drop(self.network.links_between_cells(), NARROW_LOSS)
        failures = 0
        for number, cell in enumerate('AABC'):
            with contextlib.closing(self.connect(self.cells[cell][0])) as client:
                try:
                    client.write(f'{self.directory}-large{number}', os.urandom(LARGE_BYTES))
                except CLIENT_ERRORS:
                    failures += 1
        return {'narrow failures': failures}

    def links_from_leader(self) -> list[tuple[int, int]]:
        return [link for link in self.network.links() if link[0] == self.leader]

    def make_lag(self, senders: Iterable[int]) -> int:
        """Narrows the links from `senders` to the member in C. Returns it once it lacks 8 MB."""
        far = self.cells['C'][0]
        self.healthy.remove(far)
        self.network.narrow(BACKLOG_BITS_PER_S, [(one, far) for one in senders], queue_s=QUEUE_S)
        with contextlib.closing(self.connect(self.leader)) as client:
            for number in range(BACKLOG_WRITES):
                client.write(f'{self.directory}-large{number}', os.urandom(LARGE_BYTES))
        return far

    @contextlib.contextmanager
    def large_writes(self, count: int) -> Iterator[Client]:
        """Sends writes of 1 MB to the leader without waiting for the replies."""
        with contextlib.closing(self.connect(self.leader)) as client:
            with contextlib.suppress(*CLIENT_ERRORS):
                for number in range(count):
                    client.begin_write(f'{self.directory}-large{number}', os.urandom(LARGE_BYTES))
            yield client

    def freeze_with_lag(self, wait: Callable[[], object]) -> float:
        def freeze() -> None:
            self.signal_leader(signal.SIGSTOP)
            wait()
            self.signal_leader(signal.SIGCONT)

        self.make_lag(self.system.members)
        return self.pause([self.leader], freeze)

    def lag_freeze(self) -> Values:
        return {'lag-freeze': self.freeze_with_lag(lambda: time.sleep(BRIEF_FREEZE_S))}

    def await_leader_change(self, member: int, previous: int) -> bool:
        return wait_until(lambda: self.system.leader_seen_by(member) != previous, OUTAGE_MAX_S)

    def lag_evict(self) -> Values:
        """The leader returns during the election, however long the system takes to begin one."""
        previous = self.system.leader_seen_by(self.leader)
        if previous is None:
            return {}
        return {'lag-evict': self.freeze_with_lag(
            functools.partial(self.await_leader_change, self.cells['B'][0], previous))}

    def backlog_stop(self) -> Values:
        self.network.narrow(BACKLOG_BITS_PER_S, self.links_from_leader(), queue_s=QUEUE_S)
        with self.large_writes(BACKLOG_WRITES):
            time.sleep(SETTLE_S)
            return {'backlog-stop': self.stop()['stop']}

    def lag_stop(self) -> Values:
        """Only the leader's link is narrow. Otherwise the pause would be the transfer time."""
        self.make_lag([self.leader])
        return {'lag-stop': self.stop()['stop']}

    def lag_move(self) -> Values:
        """The time counts from the moment at which the former leader steps down."""
        command = self.system.move_command(self.leader, self.cells['B'][0])
        previous = self.system.leader_seen_by(self.leader)
        if not command or previous is None:
            return {}
        far = self.make_lag(self.system.members)
        with self.system.spawn(self.leader, command):
            if not self.await_leader_change(self.leader, previous):
                return {'lag-move': math.nan}
            moved = time.monotonic()
            has_learned = self.await_leader_change(far, previous)
            return {'lag-move': time.monotonic() - moved if has_learned else math.inf}

    def slowdown(self) -> Values:
        """The leader's token bucket runs empty in the middle of pipelined writes.

        The links have no delay, because TCP would otherwise not reach full speed within the burst.
        """
        self.network.remove_delays()
        links = self.links_from_leader()
        self.network.narrow(NARROW_BITS_PER_S, links, BURST_BYTES, QUEUE_S)
        count = BURST_BYTES // LARGE_BYTES // len(links) + WRITES_AFTER_BURST
        with self.large_writes(count) as client, contextlib.suppress(*CLIENT_ERRORS):
            written: list[str] = []
            end = time.monotonic() + OUTAGE_MAX_S
            while len(written) + len(client.errors) < count and time.monotonic() < end:
                written += client.acknowledged(SETTLE_S)
        self.await_writes(self.healthy, OUTAGE_MAX_S)
        return {}

    def stall(self, member: int) -> float:
        """Returns the time until the member's client gets an error, a disconnect or a new reply."""
        writer = self.writers[member]
        self.healthy.remove(member)
        with self.system.stalled_disk(member):
            began = time.monotonic()
            is_told = wait_until(
                lambda: writer.has_written_since(began)
                or max(writer.disconnections + writer.client.errors, default=0) > began,
                OUTAGE_MAX_S)
            return time.monotonic() - began if is_told else math.inf

    def follower_disk(self) -> Values:
        return {'follower-disk': self.stall(self.cells['B'][0])}

    def leader_disk(self) -> Values:
        return {'leader-disk': self.stall(self.leader)}

    def loss(self) -> Values:
        self.network.drop(self.network.links_between_cells(), LOSS)
        time.sleep(self.duration)
        return {}

    @contextlib.contextmanager
    def full_load(self) -> Iterator[None]:
        loads = [self.system.spawn(first, self.system.load_command(first, self.duration + 60))
                 for first, *_ in self.cells.values()]
        try:
            yield
            if any(load.poll() is not None for load in loads):
                print(f'warning: the load on {self.system.name} ended early', file=sys.stderr)
        finally:
            for load in loads:
                load.kill()
                load.wait()

    def load(self) -> Values:
        with self.full_load():
            time.sleep(self.duration)
        return {}

    def throttled(self) -> Values:
        with self.full_load():
            end = time.monotonic() + self.duration
            while time.monotonic() < end:
                for number, seconds in ((signal.SIGSTOP, THROTTLED_S),
                                        (signal.SIGCONT, UNTHROTTLED_S)):
                    for process in self.system.processes.values():
                        process.send_signal(number)
                    time.sleep(seconds)
        return {}


DISK_SCENARIOS = ('follower-disk', 'leader-disk')
QUICK_SCENARIOS = ('latency', 'dark', 'frozen', 'deaf', 'star', 'move', 'stop', 'cut-off',
                   'narrow', 'lag-freeze', 'lag-evict', 'backlog-stop', 'lag-stop', 'lag-move',
                   'slowdown', *DISK_SCENARIOS)
LONG_SCENARIOS = ('loss', 'load', 'throttled')


def add_options(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group('options of cells')
    group.add_argument('--scenarios', nargs='+', choices=QUICK_SCENARIOS + LONG_SCENARIOS,
                       default=QUICK_SCENARIOS, metavar='NAME',
                       help=f'{", ".join(QUICK_SCENARIOS)} (the default); '
                            f'{", ".join(LONG_SCENARIOS)}')
    group.add_argument('--systems', nargs='+', choices=SYSTEMS, default=list(SYSTEMS))
    group.add_argument('--members', nargs='+', type=int, choices=(3, 5), default=[3, 5])
    group.add_argument('--duration', type=float, default=600,
                       help=f'seconds for each of {", ".join(LONG_SCENARIOS)} (%(default)s)')


def measure(make: Callable[[bool], System], scenarios: list[str], duration: float) -> Values:
    """Returns the sum of the losses, and the median of every other value."""
    samples = collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        system = None
        for scenario in scenarios:
            needs_disks = scenario in DISK_SCENARIOS
            if system is None or not system.is_reusable or system.has_own_disks != needs_disks:
                stack.close()
                system = stack.enter_context(make(needs_disks))
            values = Trial(system, duration).run(scenario)
            print(f'{system.name}, {len(system.members)} members, {scenario}: '
                  + ', '.join(f'{key} {value:.3g}' for key, value in values.items()),
                  file=sys.stderr, flush=True)
            for key, value in values.items():
                samples[key].append(value)
    return {key: sum(values) if key.startswith('lost ') else statistics.median(values)
            for key, values in samples.items()}


def text_of(value: float | None, digits: int) -> str:
    if value is None:
        return ''
    if math.isnan(value):
        return 'failed'
    return f'over {OUTAGE_MAX_S}' if math.isinf(value) else f'{value:.{digits}f}'


def print_table(size: int, results: dict[str, Values]) -> None:
    print_header(f'{size} members', *results, 'goal', '')
    for goal in GOALS:
        if any(goal.key in values for values in results.values()):
            ours = results.get('topod', {}).get(goal.key)
            print_row(goal.title,
                      *(text_of(values.get(goal.key), goal.digits) for values in results.values()),
                      f'{goal.at_most:g}',
                      '' if ours is None else verdict(round(ours, goal.digits) <= goal.at_most))
    print()


def run(setting: Any, arguments: argparse.Namespace) -> None:
    if os.geteuid() != 0 or not cell_network.available():
        raise compare_servers.BenchmarkError(
            'cells needs network namespaces and /dev/net/tun: run it as root')
    lost_writes = 0.0
    for size in arguments.members:
        # Among three members, a star leaves the leader its quorum.
        scenarios = [name for name in arguments.scenarios if name != 'star' or size > 3
                     for _ in range(arguments.rounds or 1)]
        results = {name: measure(functools.partial(SYSTEMS[name], setting, size),
                                 scenarios, arguments.duration)
                   for name in arguments.systems}
        print_table(size, results)
        lost_writes += results.get('topod', {}).get('lost writes', 0)
    if setting.against:
        ratio = throughput_ratio(setting, 'writes', members=3)
        print_header('3 members on loopback', 'topod', 'goal', '')
        print_row('writes per second, as a share of --against', f'{ratio:.2f}',
                  f'at least {THROUGHPUT_RATIO}', verdict(ratio >= THROUGHPUT_RATIO))
    if lost_writes:
        raise compare_servers.BenchmarkError(f'topod lost {lost_writes:.0f} acknowledged writes')
