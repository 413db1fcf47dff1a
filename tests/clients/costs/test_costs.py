"""Counts the servers' instructions and system calls for each operation, and checks their bounds.

Each workload runs one round before the count, so setup, handshakes and first allocations are left
out. KEEP=1 keeps each member's profile for callgrind_annotate, and its trace of system calls.
"""

import contextlib
import platform
import unittest
from collections.abc import Callable
from typing import Any

from harness import records
from harness.codes import Flags, WatchMode
from harness.wire import WireClient

from .grpc_client import GrpcClient, field, numbers_in
from .lock_step import TICKS_A_SECOND, Servers

# Upper bounds for one operation, summed over all members. Keep them about 5 % above the counts.
BOUNDS = """
workload              instructions    send receive epoll_wait epoll_ctl   futex   other
sequential_reads            24_200     1.1     1.1        2.1       1.1       0       0
pipelined_reads             11_200   0.017   0.017      0.033     0.017       0       0
etcd_list                3_360_000    15.8     1.1        2.1       1.1       0       0
watched_writes             871_000    0.54   0.011       0.13     0.016   0.011   0.016
etcd_watched_writes        210_000    0.54   0.005       0.14     0.011   0.011   0.026
idle_proxies                34_200     2.1       0        1.1         0   0.027     2.4
write_at_leader            300_000     7.4    13.7       29.4       4.2     6.3     9.5
write_at_follower          334_000     8.4    15.8       33.6       4.2     6.3     9.5
pipelined_writes            83_000    0.16    0.28       0.56     0.068   0.099    0.17
lock                       750_000    17.9    32.6       69.3       9.5    12.6    18.9
etcd_get                   114_000     3.2     5.3       10.5       1.1       0       0
"""
# The instructions are those of Debian 12 on x86-64. Other compilers and libraries get more room.
IS_REFERENCE = (platform.machine() == 'x86_64'
                and platform.freedesktop_os_release().get('VERSION_CODENAME') == 'bookworm')
INSTRUCTION_ALLOWANCE = 1 if IS_REFERENCE else 1.5
# A whole count may have so many more calls of a kind, for a contended mutex or a growing heap.
STRAY_CALLS = 8
COLUMN_OF = {'sendto': 'send', 'sendmsg': 'send', 'sendmmsg': 'send', 'recvfrom': 'receive',
             'recvmsg': 'receive', 'epoll_pwait': 'epoll_wait'}

RECORD = b'r' * 100
BATCH = 64
TABLETS = 3_000
WATCHERS = 100
BURST = 200
PROXIES = 50
RANGE, PUT = '/etcdserverpb.KV/Range', '/etcdserverpb.KV/Put'
RANGE_COUNT_FIELD = 4


def bounds_of(workload: str) -> dict[str, float]:
    rows = {name: cells for name, *cells in map(str.split, BOUNDS.strip().splitlines())}
    bounds = dict(zip(rows['workload'], map(float, rows[workload]), strict=True))
    bounds['instructions'] *= INSTRUCTION_ALLOWANCE
    return bounds


def row(title: str, values: dict[str, float]) -> str:
    return f'  {title:9}' + ''.join(f'{value:13_.{0 if column == "instructions" else 3}f}'
                                    for column, value in values.items())


def keys_below(directory: bytes) -> bytes:
    return field(1, directory + b'/') + field(2, directory + b'0')


class CostCase(unittest.TestCase):
    member_count: int

    @classmethod
    def setUpClass(cls) -> None:
        cls.servers = Servers(cls.member_count, cls.enterClassContext(contextlib.ExitStack()))

    def connect(self, kind: type, member: int = -1) -> Any:
        """In an ensemble, the default is a follower."""
        return self.enterContext(kind(self.servers.members[member]))

    def pipeline(self, client: WireClient, requests: list[records.Request]) -> None:
        for xid in client.send_all(requests):
            self.assertEqual(client.receive_reply(xid).err, 0)

    def check(self, unit: str, run_round: Callable[[], Any], rounds: int, each: int = 1) -> None:
        """`each` is the number of operations in a round, and `unit` says what one of them is."""
        workload = self.id().rpartition('.test_')[2]
        run_round()
        with self.servers.counting(workload) as counts:
            for _ in range(rounds):
                run_round()
        bounds = bounds_of(workload)
        costs, others = dict.fromkeys(bounds, 0.0), []
        for name, count in counts.most_common():
            column, cost = COLUMN_OF.get(name, name), count / (rounds * each)
            if column not in costs:
                column = 'other'
                others.append(f'{name} {cost:.2g}')
            costs[column] += cost
        print(f'\n{workload}, for {unit}', ' ' * 11 + ''.join(f'{name:>13}' for name in bounds),
              f'{row("counted", costs)}  {", ".join(others)}', row('at most', bounds),
              sep='\n', flush=True)
        self.assertTrue(costs['instructions'] and costs['send'], 'nothing was counted')
        slack = STRAY_CALLS / (rounds * each)
        if exceeded := [column for column in bounds if costs[column] > bounds[column] + slack]:
            self.fail(f'{workload} exceeds its bounds for: {", ".join(exceeded)}')


class OneServer(CostCase):
    member_count = 1

    def test_sequential_reads(self) -> None:
        client = self.connect(WireClient)
        path = client.create('/sequential', RECORD)
        self.check('a read', lambda: client.get_data(path), 200)

    def test_pipelined_reads(self) -> None:
        client = self.connect(WireClient)
        reads = [records.get_data(client.create('/pipelined', RECORD))] * BATCH
        self.check(f'one of {BATCH} reads', lambda: self.pipeline(client, reads), 20, BATCH)

    def test_etcd_list(self) -> None:
        client = self.connect(GrpcClient)
        puts = [field(1, b'/vitess/zone1/tablets/zone1-%010d/Tablet' % number) + field(2, RECORD)
                for number in range(TABLETS)]
        for first in range(0, TABLETS, BATCH):
            client.call(PUT, *puts[first:first + BATCH])

        def list_tablets() -> None:
            answer, = client.call(RANGE, keys_below(b'/vitess/zone1/tablets'))
            self.assertEqual(numbers_in(answer)[RANGE_COUNT_FIELD], TABLETS)

        self.check(f'a list of {TABLETS} tablets', list_tablets, 10)

    def test_watched_writes(self) -> None:
        writer = self.connect(WireClient)
        paths = [f'/watched/{number}' for number in range(BURST)]
        self.pipeline(writer, [records.create(path) for path in ['/watched', *paths]])
        watchers = [self.connect(WireClient) for _ in range(WATCHERS)]
        for watcher in watchers:
            watcher.add_watch('/watched', WatchMode.PERSISTENT_RECURSIVE)

        def burst() -> None:
            self.pipeline(writer, [records.set_data(path, RECORD) for path in paths])
            for watcher in watchers:
                self.assertEqual([watcher.receive().path for _ in paths], paths)

        self.check(f'one of {BURST} writes with {WATCHERS} watchers', burst, 1, BURST)

    def test_etcd_watched_writes(self) -> None:
        writer = self.connect(GrpcClient)
        puts = [field(1, b'/keys/%d' % number) + field(2, RECORD) for number in range(BURST)]
        watchers = [self.connect(GrpcClient) for _ in range(WATCHERS)]
        for watcher in watchers:
            watcher.begin('/etcdserverpb.Watch/Watch', [field(1, keys_below(b'/keys'))], ends=False)
            watcher.next_message(watcher.stream)

        def burst() -> None:
            writer.call(PUT, *puts)
            for watcher in watchers:
                events = 0
                while events < BURST:
                    events += watcher.next_message(watcher.stream).count(RECORD)

        self.check(f'one of {BURST} writes with {WATCHERS} watchers', burst, 1, BURST)


class IdleServer(CostCase):
    """The clock runs here, so the server must have no deferred work from other workloads."""

    member_count = 1

    def test_idle_proxies(self) -> None:
        proxies = [self.connect(GrpcClient) for _ in range(PROXIES)]
        for proxy in proxies:
            proxy.begin('/topod.Proxy/Heartbeats', [b''])
        self.servers.settle()

        def pass_two_seconds() -> None:
            self.servers.tick(2 * TICKS_A_SECOND)
            for proxy in proxies:
                self.assertTrue(proxy.next_message(proxy.stream).startswith(field(1, 1)))

        self.check(f"a second of one of {PROXIES} proxies, with its share of the server's timers",
                   pass_two_seconds, 2, 2 * PROXIES)


class ThreeMembers(CostCase):
    member_count = 3

    def test_write_at_leader(self) -> None:
        client = self.connect(WireClient, member=0)
        path = client.create('/leader')
        self.check('a lone write', lambda: client.set_data(path, RECORD), 50)

    def test_write_at_follower(self) -> None:
        client = self.connect(WireClient)
        path = client.create('/follower')
        self.check('a lone write', lambda: client.set_data(path, RECORD), 50)

    def test_pipelined_writes(self) -> None:
        client = self.connect(WireClient)
        paths = [f'/record{number}' for number in range(BATCH)]
        self.pipeline(client, [records.create(path) for path in paths])
        writes = [records.set_data(path, RECORD) for path in paths]
        self.check(f'one of {BATCH} writes', lambda: self.pipeline(client, writes), 10, BATCH)

    def test_lock(self) -> None:
        client = self.connect(WireClient)
        client.create('/locks')

        def lock_and_unlock() -> None:
            path = client.create('/locks/', RECORD, flags=Flags.EPHEMERAL_SEQUENTIAL)
            client.get_children2('/locks')
            client.delete(path)

        self.check('a lock and its release', lock_and_unlock, 25)

    def test_etcd_get(self) -> None:
        client = self.connect(GrpcClient)
        key = field(1, b'/vitess/global/keyspaces/commerce/shards/0/Shard')
        client.call(PUT, key + field(2, RECORD))
        self.check('a linearizable get',
                   lambda: self.assertIn(RECORD, client.call(RANGE, key)[0]), 100)
