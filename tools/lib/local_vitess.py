"""A real Vitess on loopback: MySQL, vttablets, vtctld, VTOrc and vtgate, on any topology server."""
import concurrent.futures
import json
import os
import pathlib
import shlex
import shutil
import tempfile

from external_programs import MYSQL, VITESS, step
from local_cell import CellError
from local_deployment import CELLS
from local_ports import LOOPBACK, free_ports
from local_processes import (Process, ProcessTable, as_user, end_processes, output_of, start,
                             wait_until)

PLUGINS = ('etcd2', 'zk2')
# Vitess and MySQL refuse to run as root.
USER = 'nobody' if os.geteuid() == 0 else ''
KEYSPACE = 'shop'
# The first digit of a tablet's uid is the number of its cell. The second tablet of zone1
# acknowledges the primary's writes while zone2 is down.
TABLETS = (100, 101, 200)
SCHEMA = 'create table orders (id bigint not null auto_increment primary key, item varchar(100))'
# Without fsyncs, the data survives the crash of a process, but not that of the machine.
MYSQL_SETTINGS = f'''
bind-address = {LOOPBACK}
innodb_buffer_pool_size = 32M
innodb_redo_log_capacity = 8M
innodb_doublewrite = OFF
innodb_flush_method = nosync
innodb_use_native_aio = OFF
sync_binlog = 0
'''


def cell_of(uid: int) -> str:
    return f'zone{uid // 100}'


def alias_of(uid: int) -> str:
    return f'{cell_of(uid)}-{uid:010}'


def topology_flags(plugin: str, address: str) -> list[str]:
    return [f'--topo-implementation={plugin}', f'--topo-global-server-address={address}',
            '--topo-global-root=/vitess/global']


class Vitess:

    def __init__(self, table: ProcessTable):
        self.table = table
        self._link = table.directory / 'vitess'

    @property
    def data(self) -> pathlib.Path:
        """The data is outside the clone: USER must reach it, and a socket's path must be short."""
        return self._link.readlink()

    @property
    def environment(self) -> dict[str, str]:
        return {'VTDATAROOT': str(self.data), 'VTROOT': str(VITESS), 'VT_MYSQL_ROOT': str(MYSQL),
                'EXTRA_MY_CNF': f'{self.data}/extra.cnf', 'HOME': str(self.data),
                'TMPDIR': str(self.data), 'PATH': f'{MYSQL}/bin:/usr/bin:/bin'}

    @property
    def topology(self) -> list[str]:
        return [flag for flag in self.table['vtctld'].command if flag.startswith('--topo-')]

    @property
    def backup_flags(self) -> list[str]:
        return ['--backup-storage-implementation=file',
                f'--file-backup-storage-root={self.data}/backups']

    @property
    def mysql_command(self) -> list[str]:
        return [f'{MYSQL}/bin/mysql', '--no-defaults', '-h', LOOPBACK,
                '-P', str(self.table['vtgate'].port)]

    def run(self, program: str, *arguments: object) -> str:
        return output_of(VITESS / 'bin' / program, *arguments, env=self.environment, cwd='/',
                         **as_user(USER))

    def vtctl(self, *words: object) -> str:
        return output_of(self.table.directory / 'bin/vtctldclient', *words)

    def sql(self, statement: str) -> str:
        return output_of(*self.mysql_command, '--batch', '--skip-column-names', '-e', statement)

    def _add(self, name: str, cell: str, port: int, *flags: str) -> Process:
        marker = f'--pid-file={self.data}/{name}.pid'
        command = [f'{VITESS}/bin/{name.partition("-")[0]}', marker, '--log-format=text',
                   f'--bind-address={LOOPBACK}', *flags]
        return self.table.add(Process(name, cell, port, command, marker,
                                      f'{self.table.directory}/{name}.log', self.environment, USER))

    def start_vtctld(self, topology: list[str]) -> None:
        """This is the first step. All later processes take their topology flags from vtctld."""
        self._link.symlink_to(tempfile.mkdtemp(prefix='toposphere-', dir='/var/tmp'))
        settings = self.data / 'extra.cnf'
        settings.write_text(MYSQL_SETTINGS)
        for path in (settings, self.data) if USER else ():
            shutil.chown(path, USER)
        web, grpc = free_ports(2)
        client = self.table.directory / 'bin/vtctldclient'
        client.parent.mkdir(exist_ok=True)
        client.write_text(f'#!/bin/sh\nexec {shlex.quote(f"{VITESS}/bin/vtctldclient")} '
                          f'--server {LOOPBACK}:{grpc} "$@"\n')
        client.chmod(0o755)
        try:
            start(self._add('vtctld', '', grpc, *topology, *self.backup_flags, f'--port={web}',
                            f'--grpc-port={grpc}', f'--grpc-bind-address={LOOPBACK}',
                            '--service-map=grpc-vtctld'))
        except PermissionError as error:
            raise CellError(f'the user {USER or os.geteuid()} may not run {error.filename}. Set '
                            'TOPOD_CACHE to a directory that every user can read') from error

    def _create_mysql(self, uid: int) -> None:
        self.run('mysqlctl', f'--tablet-uid={uid}',
                 f'--mysql-port={self.table[f"mysql-{uid}"].port}', 'init')

    def add_tablets(self, keyspace: str, shards: dict[int, str], *flags: str) -> None:
        """Starts a MySQL server and a vttablet for each uid in `shards`."""
        for uid, port in zip(shards, free_ports(len(shards))):
            home = f'{self.data}/vt_{uid:010}'
            marker = f'--defaults-file={home}/my.cnf'
            log = self.table.directory / f'mysql-{uid}.log'
            log.write_text(f'MySQL logs to {home}/error.log\n')
            self.table.add(Process(f'mysql-{uid}', cell_of(uid), port,
                                   [f'{MYSQL}/bin/mysqld', marker, f'--basedir={MYSQL}'], marker,
                                   str(log), self.environment, USER))
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(self._create_mysql, shards))
        tablets = []
        for uid, shard in shards.items():
            web, grpc = free_ports(2)
            tablets.append(self._add(
                f'vttablet-{uid}', cell_of(uid), web, *self.topology, *self.backup_flags,
                f'--port={web}', f'--grpc-port={grpc}', f'--grpc-bind-address={LOOPBACK}',
                f'--tablet-hostname={LOOPBACK}', f'--tablet-path={alias_of(uid)}',
                f'--init-keyspace={keyspace}', f'--init-shard={shard}',
                '--init-tablet-type=replica', '--health-check-interval=1s',
                '--service-map=grpc-queryservice,grpc-tabletmanager,grpc-updatestream', *flags))
        start(*tablets)

    def primary(self, shard: str) -> int:
        """Returns the uid of the primary of KEYSPACE/SHARD, or 0."""
        alias = json.loads(self.vtctl('GetShard', shard))['shard']['primary_alias']
        return int(alias['uid']) if alias else 0

    def create_shop(self) -> None:
        with step(f'Starting {len(TABLETS)} MySQL servers and their vttablets'):
            self.vtctl('CreateKeyspace', '--durability-policy=semi_sync', KEYSPACE)
            self.add_tablets(KEYSPACE, dict.fromkeys(TABLETS, '0'))
        with step(f'Electing a primary, and creating the table {KEYSPACE}.orders'):
            self.vtctl('PlannedReparentShard', '--new-primary', alias_of(TABLETS[0]),
                       '--wait-replicas-timeout=2m', f'{KEYSPACE}/0')
            wait_until(lambda: self.primary(f'{KEYSPACE}/0'), 'the shard has no primary')
            self.vtctl('ApplySchema', '--sql', SCHEMA, KEYSPACE)
            self.vtctl('ApplyVSchema', '--vschema', '{"tables": {"orders": {}}}', KEYSPACE)
        with step('Starting VTOrc and vtgate'):
            orc, web, sql = free_ports(3)
            start(self._add('vtorc', '', orc, *self.topology, f'--port={orc}', f'--cell={CELLS[0]}',
                            '--instance-poll-time=1s', '--topo-information-refresh-duration=3s'),
                  self._add('vtgate', CELLS[0], sql, *self.topology, f'--port={web}',
                            f'--cell={CELLS[0]}', f'--cells-to-watch={",".join(CELLS)}',
                            f'--mysql-server-port={sql}', f'--mysql-server-bind-address={LOOPBACK}',
                            '--mysql-auth-server-impl=none', '--tablet-types-to-wait=PRIMARY',
                            '--tablet-refresh-interval=2s', '--enable-buffer',
                            '--buffer-max-failover-duration=10s',
                            '--buffer-min-time-between-failovers=20s'))
            self.await_writable()

    def await_writable(self) -> None:
        def is_writable() -> bool:
            try:
                self.sql('delete from orders where id < 0')
            except CellError:
                return False
            return True
        wait_until(is_writable, f'vtgate takes no writes; see the logs in {self.table.directory}',
                   poll_s=0.5)

    def end(self) -> None:
        """Also ends the MySQL servers that Vitess itself has started, such as vtbackup's."""
        for process in self.table.named('vt'):
            process.end()
        if self._link.is_symlink():
            end_processes(f'\0--defaults-file={self.data}/')

    def remove_data(self) -> None:
        if self._link.is_symlink() and self.data.exists():
            shutil.rmtree(self.data)
