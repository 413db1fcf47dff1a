"""`tools/compare reconnect`: thousands of clients with mutual TLS lose one of three members.

The member is killed, so all of its clients reconnect at the same moment. The Go program in
reconnect/ runs the clients of all products. Each loss has a new ensemble, which is first warmed
with clients that reconnect without a pause.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import math
import pathlib
import statistics
import subprocess
import sys
import time
from typing import Any, NamedTuple

import compare_peers
import compare_servers
from compare_goals import print_header, print_row, verdict
from compare_peers import ENVIRONMENT, MEMBERS, Cluster, Product, secure_address
from compare_warmup import PASS_SECONDS, Rates
from go_client.build import GoProgram

CLIENTS = 5_000
SESSION_SECONDS = 30
ROLES = ('follower', 'leader')


class Result(NamedTuple):
    last_s: float
    median_s: float
    cpu_s: float
    expired: int
    elections: int


TITLES = {'last_s': 'all of its clients are served again after, s',
          'median_s': 'half of them after, s', 'cpu_s': 'CPU time of the other two members, s',
          'expired': 'sessions lost', 'elections': 'elections'}


def add_options(parser: argparse.ArgumentParser) -> None:
    group = parser.add_argument_group('options of reconnect')
    group.add_argument('--lose', nargs='+', choices=ROLES, default=ROLES,
                       help='the role of the member that is killed (each in turn)')


def reconnection_rate(cluster: Cluster, command: list[Any]) -> Rates:
    output = compare_servers.output_of([*command, f'-warm={PASS_SECONDS}s', *cluster.addresses()])
    return {'reconnections': int(output) / PASS_SECONDS}


def lose_member(cluster: Cluster, role: str, command: list[Any]) -> Result:
    members = cluster.members
    leader, epoch = cluster.leadership()
    lost = next(member for member in members if (member is leader) == (role == 'leader'))
    others = [member for member in members if member is not lost]
    command = [*map(str, command), *map(secure_address, [lost, *others])]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=ENVIRONMENT) as clients:
        def next_line() -> str:
            if line := clients.stdout.readline():
                return line
            raise compare_servers.BenchmarkError(f'the clients failed: {" ".join(command)}')

        try:
            next_line()
            time.sleep(compare_servers.PAUSE_SECONDS)
            if cluster.leadership() != (leader, epoch):
                raise compare_servers.BenchmarkError('the leader changed before the measurement')
            cpu_before_s, lost_at = cluster.cpu_seconds(), time.time()
            cluster.kill(lost)
            waits = [at - lost_at for at in json.loads(next_line())]
            cpu_s = cluster.cpu_seconds() - cpu_before_s
            expired = int(next_line())
        finally:
            clients.kill()
    waits += [math.inf] * (math.ceil(CLIENTS / MEMBERS) - len(waits))  # never served again
    if min(waits) < 0:
        raise compare_servers.BenchmarkError('a client lost its connection before the measurement')
    return Result(max(waits), statistics.median(waits), cpu_s, expired,
                  cluster.leadership()[1] - epoch)


def print_table(role: str, results: dict[Product, list[Result]]) -> None:
    """Times are medians of the rounds, and counts are their sums."""
    def total(product: Product, field: str) -> float:
        values = [getattr(result, field) for result in results[product]]
        return statistics.median(values) if field.endswith('_s') else sum(values)

    print_header(f'a {role} is lost', *(product.title for product in results))
    for field, title in TITLES.items():
        digits = 2 if field.endswith('_s') else 0
        print_row(title, *(f'{total(product, field):.{digits}f}' for product in results))
    own = [product for product in results if product.side == 'topod']
    others = [product for product in results if product not in own]
    if own and others:
        is_met = all(
            total(product, 'expired') == 0 and (role == 'leader' or not total(product, 'elections'))
            and all(total(product, 'last_s') < total(other, 'last_s') for other in others)
            for product in own)
        print(f'\nGoal: {verdict(is_met)}\n')


def run(setting: Any, arguments: Any) -> None:
    products = compare_peers.products(setting)
    group = compare_peers.select_group(setting, arguments)
    program = GoProgram(pathlib.Path(__file__).parent / 'reconnect')
    with contextlib.ExitStack() as stack:
        stack.callback(program.remove)
        keys = stack.enter_context(compare_peers.temporary_keys())
        print(f'{CLIENTS} clients, sessions of {SESSION_SECONDS} s, key exchange {group}\n')
        command = [program.path, f'-clients={CLIENTS}', f'-session={SESSION_SECONDS}s',
                   f'-group={compare_peers.GROUPS[group]}', *keys.client_flags()]
        for role in arguments.lose:
            results: dict[Product, list[Result]] = {product: [] for product in products}
            for _ in range(arguments.rounds or 1):
                for product in products:
                    compare_servers.pause()
                    own = [*command, f'-etcd={product.uses_etcd_api}']
                    with compare_peers.running(setting, product, keys) as cluster:
                        cluster.warm_up(lambda: reconnection_rate(cluster, own))
                        result = lose_member(cluster, role, own)
                    print(f'{role}, {product.title}: {result}', file=sys.stderr, flush=True)
                    results[product].append(result)
            print_table(role, results)
