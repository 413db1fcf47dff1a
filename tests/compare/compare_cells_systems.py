"""The ensembles of `tools/compare cells`, with one member in each host of a `CellNetwork`.

topod and Apache ZooKeeper run with the timing of ZooKeeper's sample configuration, and etcd with
its defaults.
"""

import contextlib
import http.client
import os
import pathlib
import re
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import Any, NamedTuple

import compare_servers
import compare_warmup
from compare_cells_clients import CLIENT_ERRORS, Client, Endpoint, EtcdClient, ZooKeeperClient
from compare_etcd_client import Connection, field, numbers_in
from harness.awaiting import await_that
from harness.cells import CellNetwork
from harness.network import CLIENT_PORT, ELECTION_PORT, PEER_PORT
from harness.wire import four_letter

# Go would send the traffic between members to a proxy that the environment names.
ENVIRONMENT = {key: value for key, value in os.environ.items()
               if not key.lower().endswith('_proxy') and not key.startswith(('ETCD', 'TOPOCTL'))}
METRICS_PORT = 7000
DISK_BYTES = 4 << 30  # The image is sparse.


class Status(NamedTuple):
    is_leader: bool
    epoch: int


class System:
    """A running ensemble. As a context manager it starts all members and kills them in the end."""

    name = ''
    closes_connections = True  # a member without a quorum disconnects its clients
    # topod's followers become more patient after each replaced leader, so it starts afresh.
    is_reusable = True

    def __init__(self, setting: Any, size: int, has_own_disks: bool = False) -> None:
        self.has_own_disks = has_own_disks
        self.setting = setting
        self.members = range(1, size + 1)
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        self._cleanup = contextlib.ExitStack()

    def __enter__(self) -> 'System':
        with contextlib.ExitStack() as stack:
            self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
            self.network = stack.enter_context(contextlib.closing(CellNetwork(len(self.members))))
            if self.has_own_disks:
                for member in self.members:
                    stack.enter_context(self._own_disk(member))
            stack.callback(self._kill_all)
            for member in self.members:
                self.start(member)
            self.warm_up()
            self._cleanup = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._cleanup.close()

    def _kill_all(self) -> None:
        for process in self.processes.values():
            process.kill()
            process.wait()

    @contextlib.contextmanager
    def _own_disk(self, member: int) -> Iterator[None]:
        disk, image = self.folder / f'disk{member}', self.folder / f'image{member}'
        disk.mkdir()
        with open(image, 'wb') as file:
            file.truncate(DISK_BYTES)
        compare_servers.output_of(['mkfs.ext4', image])
        compare_servers.output_of(['mount', '-o', 'loop', image, disk])
        try:
            (disk / 'data').mkdir(mode=0o700)
            (self.folder / str(member)).symlink_to(disk / 'data')
            yield
        finally:
            compare_servers.output_of(['umount', disk])

    @contextlib.contextmanager
    def stalled_disk(self, member: int) -> Iterator[None]:
        """Freezes the member's file system, because a preloaded library would not affect etcd."""
        disk = self.folder / f'disk{member}'
        if not disk.is_mount():
            raise compare_servers.BenchmarkError(f'{disk} is not a separate file system')
        try:
            compare_servers.output_of(['fsfreeze', '--freeze', disk])
            yield
        finally:
            compare_servers.output_of(['fsfreeze', '--unfreeze', disk])

    def endpoint(self, member: int) -> Endpoint:
        return Endpoint(self.network.address(member), CLIENT_PORT)

    def spawn(self, member: int, command: list[str]) -> 'subprocess.Popen[bytes]':
        """Runs a command on the member's host, with its output in the member's log."""
        with open(self.folder / f'{member}.log', 'ab') as log, self.network.inside(member):
            return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                    env=ENVIRONMENT, cwd=self.folder)

    def start(self, member: int) -> None:
        data = self.folder / str(member)
        data.mkdir(mode=0o700, exist_ok=True)
        self.processes[member] = self.spawn(member, self.server_command(member, data))

    def leader(self) -> tuple[int, int]:
        """Waits until all members serve under one leader. Returns the leader and its epoch."""
        def find() -> tuple[int, int] | None:
            leaders = []
            for member in self.members:
                if self.processes[member].poll() is not None:
                    log = (self.folder / f'{member}.log').read_text(errors='replace')
                    raise compare_servers.BenchmarkError(f'{self.name} has ended: {log[-2000:]}')
                try:
                    with self.network.inside(member):
                        status = self.status(member)
                except CLIENT_ERRORS:
                    return None
                if status.is_leader:
                    leaders.append((member, status.epoch))
            return leaders[0] if len(leaders) == 1 else None

        found: tuple[int, int] = await_that(find, f'{self.name} has a leader', poll_s=0.05)
        return found

    def leader_seen_by(self, member: int) -> int | None:
        """Returns the system's id of that leader, 0 for no leader, or None if it does not tell."""
        return None

    def warm_up(self) -> None:
        """Runs before the links have any delay."""
        with self.network.inside(self.leader()[0]):
            compare_warmup.warm_up(self.name, [one.pid for one in self.processes.values()],
                                   self.warming_rates)

    def warming_rates(self) -> compare_warmup.Rates:
        raise NotImplementedError

    def server_command(self, member: int, data: pathlib.Path) -> list[str]:
        raise NotImplementedError

    def status(self, member: int) -> Status:
        raise NotImplementedError

    def client(self, member: int, session_s: int) -> Client:
        raise NotImplementedError

    def load_command(self, member: int, seconds: float) -> list[str]:
        """Writes to the member as fast as it answers."""
        raise NotImplementedError

    def move_command(self, leader: int, successor: int) -> list[str] | None:
        return None


class ZooKeeper(System):
    name = 'zookeeper'
    epoch_shift = 32
    settings = ['admin.enableServer=false']

    def program(self) -> list[str]:
        return compare_servers.zookeeper_command('-Xmx1g', '-XX:+UseSerialGC')

    def warming_rates(self) -> compare_warmup.Rates:
        return compare_warmup.topobench_rates(
            self.setting, [self.endpoint(member) for member in self.members],
            ('create-delete', '--connections', len(self.members), '--window', 16))

    def server_command(self, member: int, data: pathlib.Path) -> list[str]:
        (data / 'myid').write_text(f'{member}\n')
        config = data.with_suffix('.cfg')
        config.write_text('\n'.join([
            'tickTime=2000', 'initLimit=10', 'syncLimit=5', f'dataDir={data}',
            f'clientPort={CLIENT_PORT}', *self.settings,
            *(f'server.{other}={self.network.address(other)}:{PEER_PORT}:{ELECTION_PORT}'
              for other in self.members), '']))
        return [*self.program(), str(config)]

    def status(self, member: int) -> Status:
        text = four_letter(self.endpoint(member), 'srvr', deadline_s=5)
        zxid = re.search(r'Zxid: (\w+)', text)
        if not zxid or 'Mode: ' not in text:
            raise ConnectionError('the member does not serve')
        return Status('Mode: leader' in text, int(zxid[1], 16) >> self.epoch_shift)

    def client(self, member: int, session_s: int) -> Client:
        return ZooKeeperClient(self.endpoint(member), session_s)

    def load_command(self, member: int, seconds: float) -> list[str]:
        return list(self.setting.command(
            'writes', '--servers', self.endpoint(member).address, '--window', 256,
            '--seconds', seconds, '--warmup', 0, '--root', f'/load{member}', '--keep'))


class Topod(ZooKeeper):
    name = 'topod'
    is_reusable = False
    epoch_shift = compare_servers.TOPOD_EPOCH_SHIFT
    # Nothing outside the namespaces can reach the members, so anybody may move the leader.
    settings = ['peerAuth=none', 'reconfigEnabled=true', 'skipACL=yes',
                f'metricsProvider.httpPort={METRICS_PORT}']

    def program(self) -> list[str]:
        return [str(self.setting.topod), '--config']

    def warm_up(self) -> None:
        """topod is measured right after its start."""

    def leader_seen_by(self, member: int) -> int | None:
        connection = http.client.HTTPConnection(self.endpoint(member).host, METRICS_PORT, 60)
        with self.network.inside(member), contextlib.closing(connection):
            connection.request('GET', '/metrics')
            metrics = connection.getresponse().read()
        return int(re.findall(rb'\ntopod_leader_id\S* (\d+)', metrics)[0])

    def move_command(self, leader: int, successor: int) -> list[str] | None:
        return [str(self.setting.topoctl), '--servers', self.endpoint(leader).address,
                'leader', 'move', str(successor)]


def etcd_identity(address: str) -> tuple[int, int, int]:
    """The member's id, its leader's id and the term."""
    with contextlib.closing(Connection(address)) as connection:
        reply = connection.call('Maintenance/Status', b'')
    header, status = numbers_in(reply[2:2 + reply[1]]), numbers_in(reply)
    return header[2], status.get(4, 0), status.get(6, 0)


class Etcd(System):
    name = 'etcd'
    closes_connections = False

    def warming_rates(self) -> compare_warmup.Rates:
        count, end = 0, time.monotonic() + compare_warmup.PASS_SECONDS
        with contextlib.closing(Connection(self.endpoint(1).address)) as connection:
            while time.monotonic() < end:
                connection.call('KV/Put', field(1, b'/warm'))
                count += 1
        return {'puts': count / compare_warmup.PASS_SECONDS}

    def server_command(self, member: int, data: pathlib.Path) -> list[str]:
        peers = {other: f'http://{self.network.address(other)}:{PEER_PORT}'
                 for other in self.members}
        clients = f'http://{self.endpoint(member).address}'
        return [compare_servers.etcd_program('server'), f'--name={member}', f'--data-dir={data}',
                '--initial-cluster=' + ','.join(f'{name}={url}' for name, url in peers.items()),
                f'--listen-peer-urls={peers[member]}', f'--listen-client-urls={clients}',
                f'--initial-advertise-peer-urls={peers[member]}',
                f'--advertise-client-urls={clients}']

    def status(self, member: int) -> Status:
        own, leader, term = etcd_identity(self.endpoint(member).address)
        if not leader:
            raise ConnectionError('the member has no leader')
        return Status(own == leader, term)

    def leader_seen_by(self, member: int) -> int | None:
        with self.network.inside(member):
            return etcd_identity(self.endpoint(member).address)[1]

    def client(self, member: int, session_s: int) -> Client:
        return EtcdClient(self.endpoint(member), session_s)

    def load_command(self, member: int, seconds: float) -> list[str]:
        message = field(1, b'/load') + field(2, b'x' * 100)
        body = self.folder / f'put{member}'
        body.write_bytes(b'\0' + len(message).to_bytes(4, 'big') + message)
        return ['h2load', '-c', '16', '-m', '256', '-D', str(round(seconds)), '-d', str(body),
                '-H', 'content-type: application/grpc', '-H', 'te: trailers',
                f'http://{self.endpoint(member).address}/etcdserverpb.KV/Put']

    def move_command(self, leader: int, successor: int) -> list[str] | None:
        with self.network.inside(successor):
            successor_id = etcd_identity(self.endpoint(successor).address)[0]
        return [compare_servers.etcd_program('etcdctl'),
                f'--endpoints={self.endpoint(leader).address}', 'move-leader', f'{successor_id:x}']


SYSTEMS = {system.name: system for system in (Topod, ZooKeeper, Etcd)}
