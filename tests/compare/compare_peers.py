"""Three members of topod, ZooKeeper or etcd, with mutual TLS for clients and between members.

    with temporary_keys() as keys, running(setting, ZOOKEEPER, keys) as cluster:
        cluster.warm_up(run_loads)

topod has the settings that `topoctl init` writes. It and ZooKeeper have the timing of ZooKeeper's
sample configuration, and etcd has its defaults. Each member also has a plain port, which only the
benchmark's status requests use.
"""

import contextlib
import functools
import pathlib
import secrets
import tempfile
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import compare_servers
import compare_tls
import compare_warmup
import external_programs
import local_certificates
from compare_cells_clients import CLIENT_ERRORS
from compare_cells_systems import ENVIRONMENT, Status, Topod, ZooKeeper, etcd_identity
from etcd.serving import await_writes
from harness.awaiting import await_that
from harness.ensemble import Ensemble
from harness.server import LOOPBACK, Server, free_ports
from harness.slow_links import SlowLinksEnsemble

MEMBERS = 3
CONFIG = {'tickTime': 2000, 'initLimit': 10, 'syncLimit': 5, 'sslQuorum': 'true'}
# The IANA numbers of the choices of --group, as Go's tls.CurveID takes them.
GROUPS = {'X25519': 29, 'P-256': 23, 'P-384': 24, 'P-521': 25}


class Product(NamedTuple):
    """A server and the protocol that its clients speak."""

    title: str
    side: str  # 'topod', 'zookeeper', 'etcd', or 'other' for the topod of --against
    uses_etcd_api: bool


TOPOD = Product('topod', 'topod', False)
TOPOD_ETCD = Product('topod, etcd API', 'topod', True)
ZOOKEEPER = Product('ZooKeeper', 'zookeeper', False)
ETCD = Product('etcd', 'etcd', True)
OTHER = Product('other topod', 'other', False)
OTHER_ETCD = Product('other topod, etcd API', 'other', True)


def products(setting: Any) -> list[Product]:
    """Those that --only selects. The topod of --against replaces both peers."""
    by_side = {'topod': [TOPOD, TOPOD_ETCD],
               'baseline': [OTHER, OTHER_ETCD] if setting.against else [ZOOKEEPER, ETCD]}
    return [product for side in setting.sides for product in by_side[side]]


class Keys(NamedTuple):
    ca: pathlib.Path
    server: local_certificates.Certificate  # topod issues its own from `authority`
    client: local_certificates.Certificate
    neighbor: local_certificates.Certificate  # of another client
    authority: pathlib.Path
    peer_secret: pathlib.Path

    def client_flags(self, as_neighbor: bool = False) -> list[str]:
        """The flags by which the Go programs take a client's files."""
        client = self.neighbor if as_neighbor else self.client
        return [f'-ca={self.ca}', f'-certificate={client.certificate}', f'-key={client.key}']


@contextlib.contextmanager
def temporary_keys() -> Iterator[Keys]:
    with tempfile.TemporaryDirectory() as directory:
        folder = pathlib.Path(directory)
        authority = local_certificates.Authority(folder)
        keys = Keys(authority.certificate, authority.issue('server'), authority.issue('client'),
                    authority.issue('neighbor'), folder / 'authority.pem', folder / 'peer.secret')
        for path, text in ((keys.authority, (folder / 'ca.key').read_text() + keys.ca.read_text()),
                           (keys.peer_secret, secrets.token_hex(32))):
            path.touch(mode=0o600)
            path.write_text(text)
        yield keys


def select_group(setting: Any, arguments: Any) -> str:
    """Makes OpenSSL use the key exchange of --group, or else X25519, and returns its name."""
    group = arguments.group or 'X25519'
    compare_tls.select_group(setting, group)
    return group


def build_go_program(setting: Any, package: str) -> pathlib.Path:
    """Builds tests/modules/etcd/PACKAGE into --directory, unless it is up to date there."""
    program: pathlib.Path = setting.directory / 'bin' / package
    try:
        external_programs.run_go('etcd', 'build', *external_programs.GO_FLAGS, '-o', str(program),
                                 f'./{package}')
    except external_programs.SetupError as error:
        raise compare_servers.BenchmarkError(str(error)) from None
    return program


class EtcdMember(Server):
    name = 'etcd'

    def __init__(self, number: int, peers: list[str], keys: Keys) -> None:
        super().__init__()
        self.number, self.peers, self.keys = number, peers, keys
        self.port, self.config['secureClientPort'], self.http_port = free_ports(3)

    def _prepare(self) -> tuple[list[str], dict[str, str]]:
        own = self.peers[self.number]
        clients = f'http://{self.address},https://{secure_address(self)}'
        tls = (f'cert-file={self.keys.server.certificate}', f'key-file={self.keys.server.key}',
               'client-cert-auth', f'trusted-ca-file={self.keys.ca}')
        return [compare_servers.etcd_program('server'), f'--name={self.number}',
                f'--data-dir={self.data_dir}',
                f'--listen-peer-urls={own}', f'--initial-advertise-peer-urls={own}',
                '--initial-cluster=' + ','.join(f'{i}={url}' for i, url in enumerate(self.peers)),
                f'--listen-client-urls={clients}', f'--advertise-client-urls={clients}',
                # etcd recommends this. Otherwise gRPC over TLS passes through Go's HTTP server.
                f'--listen-client-http-urls=http://{self.host}:{self.http_port}',
                # etcd keeps every revision, so large writes can exceed its default quota of 2 GiB.
                f'--quota-backend-bytes={8 << 30}',
                *(f'--{prefix}{flag}' for prefix in ('', 'peer-') for flag in tls)], ENVIRONMENT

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


class Cluster:
    """A running ensemble. Its members are servers of the harness, with `pid` and `start`."""

    def __init__(self, product: Product, members: list[Any]) -> None:
        self.product, self.members = product, members
        self._killed_cpu_s = 0.0

    @property
    def alive(self) -> list[Any]:
        return [member for member in self.members if member.process]

    @property
    def pids(self) -> list[int]:
        return [member.pid for member in self.alive]

    def addresses(self) -> list[str]:
        """The TLS addresses of the running members, with the leader's first."""
        leader = self.leader()
        return [secure_address(member)
                for member in sorted(self.alive, key=lambda member: member is not leader)]

    def cpu_seconds(self) -> float:
        """The CPU time of all members so far, including those that `kill` has ended."""
        return self._killed_cpu_s + compare_servers.cpu_seconds(self.pids)

    def leadership(self) -> tuple[Any, int]:
        """Waits for a leader, and returns it with its epoch or term."""
        def find() -> tuple[Any, int] | None:
            statuses = ((member, status_of(member)) for member in self.alive)
            return next(((member, status.epoch) for member, status in statuses
                         if status and status.is_leader), None)

        return await_that(find, 'the members have a leader', poll_s=0.05)

    def leader(self) -> Any:
        return self.leadership()[0]

    def kill(self, member: Any) -> None:
        self._killed_cpu_s += compare_servers.cpu_seconds([member.pid])
        member.kill()

    def warm_up(self, run_loads: Callable[[], compare_warmup.Rates]) -> None:
        """Warms a peer until its rates stop rising. topod gets a single pass."""
        if self.product in (ZOOKEEPER, ETCD):
            compare_warmup.warm_up(self.product.title, self.pids, run_loads)
        else:
            run_loads()


def zookeeper_members(keys: Keys) -> list[Any]:
    members: list[Any] = Ensemble(MEMBERS, config=CONFIG,
                                  make_member=compare_servers.ApacheMember).members
    for member in members:
        compare_tls.add_secure_port(member, keys.server, keys.ca, 'need')
        member.config |= {key.replace('ssl.', 'ssl.quorum.'): value
                          for key, value in member.config.items() if key.startswith('ssl.')}
    return members


def topod_ensemble(binary: pathlib.Path, keys: Keys, round_trip_s: float, observers: int) -> Any:
    make = functools.partial(SlowLinksEnsemble, round_trip_s / 2) if round_trip_s else Ensemble
    ensemble = make(MEMBERS, observers, binary=binary, config=CONFIG | {
        'authorityFile': keys.authority, 'peerSecretFile': keys.peer_secret,
        'jute.maxbuffer': 1677721, 'secureClientPortAddress': LOOPBACK})
    members = ensemble.members
    ports = free_ports(len(members))
    for member, own_port in zip(members, ports):
        del member.config['failoverHoldMs']  # The harness is more patient than the default.
        member.config['secureClientPort'] = own_port
        for other, port in zip(members, ports):
            member.config[f'server.{other.number}'] += f';{LOOPBACK}:{port}'
    return ensemble


@contextlib.contextmanager
def running(setting: Any, product: Product, keys: Keys, config: dict[str, object] | None = None,
            round_trip_s: float = 0, observers: int = 0) -> Iterator[Cluster]:
    """Starts an empty ensemble. `config` has further zoo.cfg keys, which etcd ignores.

    Only topod can have observers, or a round trip between its members. With a round trip, it does
    not serve the etcd API.
    """
    with contextlib.ExitStack() as stack:
        if product == ETCD:
            peers = [f'https://{LOOPBACK}:{port}' for port in free_ports(MEMBERS)]
            members = [EtcdMember(number, peers, keys) for number in range(MEMBERS)]
        elif product == ZOOKEEPER:
            members = zookeeper_members(keys)
        else:
            binary = setting.topod if product.side == 'topod' else setting.against
            ensemble = topod_ensemble(binary, keys, round_trip_s, observers)
            members = stack.enter_context(contextlib.closing(ensemble)).members
        for member in members:
            stack.callback(member.close)
            member.config |= config or {}
            member.launch()
        for member in members:
            member.await_start()
        if product not in (ZOOKEEPER, ETCD) and not round_trip_s:
            await_writes(members)
        yield Cluster(product, members)
