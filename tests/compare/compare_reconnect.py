"""`tools/compare reconnect`: thousands of clients with mutual TLS lose one of three members.

The member is killed, so all of its clients reconnect at the same moment. The Go program in fleet/
runs the clients of all products. topod and Apache ZooKeeper have the timing of ZooKeeper's sample
configuration, and etcd its defaults plus pre-vote. The links between members use no TLS.
"""

from __future__ import annotations

import contextlib
import json
import math
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

import compare_servers
import compare_tls
import local_certificates
from compare_cells_clients import CLIENT_ERRORS
from compare_cells_systems import ENVIRONMENT, Status, Topod, ZooKeeper, etcd_identity
from compare_goals import print_header, print_row, verdict
from etcd.serving import await_writes
from go_client.build import GoProgram
from harness.awaiting import await_that
from harness.server import LOOPBACK, Server, free_ports

CLIENTS = 5_000
SESSION_SECONDS = 30
MEMBERS = 3
ROLES = ('follower', 'leader')
TICKS = {'tickTime': 2000, 'initLimit': 10, 'syncLimit': 5}
# ZooKeeper's own setting against a storm of handshakes is off by default.
APACHE_CONFIG = {'netty.server.outstandingHandshake.limit': 100}
# The IANA numbers of the groups that every supported version of Go has.
GROUPS = {'X25519': 29, 'prime256v1': 23, 'secp384r1': 24, 'secp521r1': 25}


class Product(NamedTuple):
    title: str
    side: str  # as in `Setting.sides`, or 'etcd'
    uses_etcd_api: bool


PRODUCTS = (Product('topod', 'topod', False), Product('topod, etcd API', 'topod', True),
            Product('ZooKeeper', 'baseline', False), Product('etcd', 'etcd', True))


class Result(NamedTuple):
    last_s: float
    median_s: float
    cpu_s: float
    expired: int
    elections: int


TITLES = {'last_s': 'all of its clients are served again after, s',
          'median_s': 'half of them after, s', 'cpu_s': 'CPU time of the other two members, s',
          'expired': 'sessions lost', 'elections': 'elections'}


class Keys(NamedTuple):
    ca: pathlib.Path
    server: local_certificates.Certificate
    client: local_certificates.Certificate


class EtcdMember(Server):
    """One member of Debian's etcd. The plain port only answers the benchmark's status requests."""

    name = 'etcd'

    def __init__(self, number: int, peers: list[str], keys: Keys) -> None:
        super().__init__()
        self.number, self.peers, self.keys = number, peers, keys
        self.port, self.config['secureClientPort'] = free_ports(2)

    def _prepare(self) -> tuple[list[str], dict[str, str]]:
        own = self.peers[self.number]
        clients = f'http://{self.address},https://{secure_address(self)}'
        return ['etcd', f'--name={self.number}', f'--data-dir={self.data_dir}', '--pre-vote',
                '--logger=zap', f'--listen-peer-urls={own}', f'--initial-advertise-peer-urls={own}',
                '--initial-cluster=' + ','.join(f'{i}={url}' for i, url in enumerate(self.peers)),
                f'--listen-client-urls={clients}', f'--advertise-client-urls={clients}',
                f'--cert-file={self.keys.server.certificate}', f'--key-file={self.keys.server.key}',
                '--client-cert-auth', f'--trusted-ca-file={self.keys.ca}'], ENVIRONMENT

    def _serves(self) -> bool:
        return status_of(self) is not None


def secure_address(member: Any) -> str:
    return f'{member.host}:{member.config["secureClientPort"]}'


def status_of(member: Any) -> Status | None:
    """None while the member has no leader."""
    if isinstance(member, EtcdMember):
        try:
            own, leader, term = etcd_identity(member.address)
        except CLIENT_ERRORS:
            return None
        return Status(own == leader, term) if leader else None
    status = member.status()
    if 'Mode' not in status:
        return None
    shift = (ZooKeeper if member.is_apache else Topod).epoch_shift
    return Status(status['Mode'] == 'leader', int(status['Zxid'], 16) >> shift)


def leader_of(members: list[Any]) -> tuple[Any, int]:
    """Waits for a leader, and returns it with its epoch or term."""
    def find() -> tuple[Any, int] | None:
        statuses = ((member, status_of(member)) for member in members)
        return next(((member, status.epoch) for member, status in statuses
                     if status and status.is_leader), None)

    return await_that(find, 'the members have a leader')


@contextlib.contextmanager
def running(setting: Any, product: Product, keys: Keys) -> Iterator[list[Any]]:
    if product.side == 'etcd':
        peers = [f'http://{LOOPBACK}:{port}' for port in free_ports(MEMBERS)]
        members = [EtcdMember(number, peers, keys) for number in range(MEMBERS)]
    else:
        members = setting.ensemble(product.side, TICKS).members
        for member in members:
            compare_tls.add_secure_port(member, keys.server, keys.ca, 'need')
            member.config |= APACHE_CONFIG if member.is_apache else {}
    with contextlib.ExitStack() as stack:
        for member in members:
            stack.callback(member.close)
            member.launch()
        for member in members:
            member.await_start()
        if product.side == 'topod':
            await_writes(members)
        yield members


def lose_member(members: list[Any], role: str, command: list[Any]) -> Result:
    leader, epoch = leader_of(members)
    lost = next(member for member in members if (member is leader) == (role == 'leader'))
    others = [member for member in members if member is not lost]
    cpu = compare_servers.CpuShare([member.pid for member in others], 0, 0)
    command = [*map(str, command), *map(secure_address, [lost, *others])]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=ENVIRONMENT) as fleet:
        def next_line() -> str:
            if line := fleet.stdout.readline():
                return line
            raise compare_servers.BenchmarkError(f'the clients failed: {" ".join(command)}')

        try:
            next_line()
            time.sleep(compare_servers.PAUSE_SECONDS)
            if leader_of(members) != (leader, epoch):
                raise compare_servers.BenchmarkError('the leader changed before the measurement')
            cpu_before_s, lost_at = cpu.used_seconds(), time.time()
            lost.kill()
            waits = [at - lost_at for at in json.loads(next_line())]
            cpu_s = cpu.used_seconds() - cpu_before_s
            expired = int(next_line())
        finally:
            fleet.kill()
    waits += [math.inf] * (math.ceil(CLIENTS / MEMBERS) - len(waits))  # never served again
    if min(waits) < 0:
        raise compare_servers.BenchmarkError('a client lost its connection before the measurement')
    return Result(max(waits), statistics.median(waits), cpu_s, expired,
                  leader_of(others)[1] - epoch)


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
    products = [
        product._replace(title=setting.label('baseline')) if product.side == 'baseline' else product
        for product in PRODUCTS
        if ('topod' if product.side == 'topod' else 'baseline') in setting.sides]
    program = GoProgram(pathlib.Path(__file__).parent / 'fleet')
    with contextlib.ExitStack() as stack:
        stack.callback(program.remove)
        authority = local_certificates.Authority(
            pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory())))
        keys = Keys(authority.certificate, authority.issue('server'), authority.issue('client'))
        # All products get the group that the host's OpenSSL prefers, if Go has it.
        group = compare_tls.key_exchange_group(setting)
        group = group if group in GROUPS else 'X25519'
        print(f'{CLIENTS} clients, sessions of {SESSION_SECONDS} s, key exchange {group}\n')
        command = [program.path, f'-clients={CLIENTS}', f'-session={SESSION_SECONDS}s',
                   f'-group={GROUPS[group]}', f'-ca={keys.ca}',
                   f'-certificate={keys.client.certificate}', f'-key={keys.client.key}']
        for role in ROLES:
            results: dict[Product, list[Result]] = {product: [] for product in products}
            for _ in range(arguments.rounds or 1):
                for product in products:
                    compare_servers.pause()
                    with running(setting, product, keys) as members:
                        result = lose_member(members, role,
                                             [*command, f'-etcd={product.uses_etcd_api}'])
                    print(f'{role}, {product.title}: {result}', file=sys.stderr, flush=True)
                    results[product].append(result)
            print_table(role, results)
