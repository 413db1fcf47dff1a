"""ClickHouse moves from its Keeper to topod, and back."""

import signal

from harness.keeper import Keeper, python_with_chdb
from topoctl.test_mirror import Mirror
from topoctl.tool import run_tool

from . import case
from .driver import DRIVERS, Driver
from .monitored import silence

TABLES = ('orders', 'users')
CONFIG = """<clickhouse><zookeeper>{nodes}</zookeeper>
<keeper_map_path_prefix>/maps</keeper_map_path_prefix>
<openSSL><client><certificateFile>{folder}/app.pem</certificateFile>
  <privateKeyFile>{folder}/app.pem</privateKeyFile><caConfig>{folder}/ca.pem</caConfig>
  <loadDefaultCAFile>false</loadDefaultCAFile><verificationMode>strict</verificationMode>
</client></openSSL></clickhouse>"""
NODE = '<node><host>{}</host><port>{}</port><secure>{:d}</secure></node>'


class Context:
    """A side of a mirror."""

    def __init__(self, name):
        self.address = f'{name}:'


class WithClickHouse:

    def start_clickhouse(self, hosts, is_secure=False, root=''):
        nodes = ''.join(NODE.format(*host.split(':'), is_secure) for host in hosts.split(','))
        nodes += root and f'<root>{root}</root>'
        (self.folder / 'clickhouse.xml').write_text(CONFIG.format(nodes=nodes, folder=self.folder))
        self.clickhouse = Driver(self, [*python_with_chdb(), DRIVERS / 'use_clickhouse.py',
                                        self.folder / 'clickhouse', self.folder / 'clickhouse.xml'])

    def create_tables(self):
        self.rows, self.next_serial = {}, 0
        self.clickhouse.ask('CREATE DATABASE shop')
        for table in TABLES:
            self.clickhouse.ask(f'CREATE TABLE shop.{table} (key UInt64, value UInt64) '
                                f"ENGINE = KeeperMap('/{table}') PRIMARY KEY key")

    def use_clickhouse(self):
        """Checks all rows, and then inserts, updates and deletes some under the next serial id."""
        for table in TABLES:
            self.clickhouse.await_result(
                ' '.join(f'{key} {value}' for key, value in sorted(self.rows.items())),
                f'SELECT * FROM shop.{table} ORDER BY key')
        serial = int(self.clickhouse.ask("SELECT generateSerialID('ids')"))
        self.assertEqual(serial, self.next_serial)
        self.next_serial += 1
        for table in TABLES:
            self.clickhouse.ask(f'INSERT INTO shop.{table} '
                                f'SELECT number, {serial} FROM numbers({serial * 50}, 100)')
            self.clickhouse.ask(f'ALTER TABLE shop.{table} DELETE WHERE key = {serial}')
        self.rows |= dict.fromkeys(range(serial * 50, serial * 50 + 100), serial)
        del self.rows[serial]


class Tests(WithClickHouse):

    def start_mirror(self, source, target, *options):
        mirror = self.enterContext(Mirror(Context(source), Context(target), *options,
                                          '--config', self.folder / 'contexts'))
        mirror.await_complete()
        return mirror

    def cut_over(self, mirror):
        self.clickhouse.ask('close')
        mirror.signal(signal.SIGUSR2)
        self.assertTrue(mirror.end()[0]['equal'])

    @case.unpaused
    def test_a_rolling_restart_is_silent(self):
        with silence(self) as restart_members:
            self.start_clickhouse(self.hosts, is_secure=self.hosts == self.servers)
            self.create_tables()
            self.use_clickhouse()
            restart_members()
            self.use_clickhouse()

    def test_tables_and_a_serial_counter_move_to_topod_and_back(self):
        keeper = self.enterContext(Keeper())
        (self.folder / 'contexts').touch()
        for name, options in (('old', [keeper.address]),
                              ('new', [self.servers, *self.tls_options])):
            run_tool('--config', self.folder / 'contexts', '--servers', *options,
                     'save-context', name)
        self.start_clickhouse(keeper.address)
        self.create_tables()
        self.use_clickhouse()
        mirror = self.start_mirror('old', 'new')
        self.use_clickhouse()
        self.cut_over(mirror)

        mirror = self.start_mirror('new', 'old', '--overwrite')
        self.start_clickhouse(self.hosts, is_secure=self.hosts == self.servers)
        self.use_clickhouse()
        self.kill(self.leader())
        self.use_clickhouse()
        self.cut_over(mirror)

        self.start_clickhouse(keeper.address)
        self.use_clickhouse()


class Directly(Tests, case.Directly):
    pass


class BehindProxy(Tests, case.BehindProxy):
    pass


class ConfinedTests(WithClickHouse):

    client_options = ('--prefix', '/clickhouse')

    def test_tables_work_inside_the_prefix_through_a_failover(self):
        self.members[0].tool('put', '/clickhouse', '')
        self.start_clickhouse(self.hosts, is_secure=self.hosts == self.servers, root='/clickhouse')
        self.create_tables()
        self.use_clickhouse()
        self.assertEqual(self.denials(), 0)
        self.kill(self.leader())
        self.use_clickhouse()


class Confined(ConfinedTests, case.Directly):
    pass


class ConfinedBehindProxy(ConfinedTests, case.BehindProxy):
    pass
