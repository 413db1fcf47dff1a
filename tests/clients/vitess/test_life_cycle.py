"""The life cycle of a keyspace under a steady writer, with a fault during each operation."""

import concurrent.futures
import json
import signal

from harness.awaiting import await_that
from harness.server import LOOPBACK, free_ports
from local_cell import CellError
from local_vitess import alias_of

from . import faults
from .case import CREATE, MOVE, POLL_S, SHARDED, SPLIT, VitessCase, log

# Most operations need all cells, and wait until the cell is back.
CUT_S = 5
# At the writer's pace, this many inserts take longer than Vitess's sessions and leases last.
OUTAGE_INSERTS = 350


class Etcd2(VitessCase):

    def test_life_cycle(self):
        self.assert_healthy()
        self.reparent('Planned', 101)
        self.assert_healthy()
        self.back_up_and_restore()
        self.replace_the_primary()
        self.alter_table()
        self.lose_the_primary()
        self.move_tables()
        self.reshard()

    def rows_of(self, uid):
        """A tablet has no rows while it is restoring."""
        try:
            printed = self.vitess.vtctl('ExecuteFetchAsDBA', '--json', alias_of(uid),
                                        'select id from orders')
        except CellError:
            return 0
        return len(json.loads(printed)['rows'])

    def back_up_and_restore(self):
        self.operate('Backup', alias_of(200))
        log('vtbackup')
        web, mysql = free_ports(2)
        self.under_faults(lambda: self.vitess.run(
            'vtbackup', *self.vitess.topology, *self.vitess.backup_flags, '--init-keyspace=shop',
            '--init-shard=0', f'--bind-address={LOOPBACK}', f'--port={web}',
            f'--mysql-port={mysql}'))
        self.assertRegex(self.vitess.vtctl('GetBackups', 'shop/0'), r'(?s)zone2-.*vtbackup')
        self.operate('RestoreFromBackup', alias_of(200))
        self.await_restored(200)

    def await_restored(self, uid):
        written = len(self.writer.acknowledged)
        await_that(lambda: self.rows_of(uid) >= written, 'the restored tablet has all rows',
                   poll_s=POLL_S)
        self.assert_healthy()

    def replace_the_primary(self):
        """The primary is dead: Vitess may hang in demoting a live one that has pending writes."""
        self.table['vtorc'].end(signal.SIGTERM)
        self.table['mysql-101'].end()
        self.reparent('Emergency', 100)
        self.remove_tablet(101)
        self.table['vtorc'].launch()
        self.vitess.add_tablets('shop', {102: '0'}, '--restore-from-backup')
        self.await_restored(102)

    def alter_table(self):
        migration = '0a1b2c3d_0000_4000_8000_000000000001'

        def alter():
            self.vitess.vtctl('ApplySchema', '--ddl-strategy=vitess', f'--uuid={migration}',
                              '--migration-context=test',
                              '--sql=alter table orders add column price int', 'shop')
            self.await_equal(lambda: [one['status'] for one in json.loads(self.vitess.vtctl(
                'OnlineDDL', 'show', '--json', 'shop', migration))['migrations']], ['COMPLETE'])
        log('Online DDL')
        self.under_faults(alter)
        self.assertIn('price', self.vitess.sql('show create table orders'))
        self.assert_healthy()

    def lose_the_primary(self):
        def fail_over():
            self.table['mysql-100'].end()
            await_that(lambda: self.vitess.primary('shop/0') not in (0, 100),
                       'VTOrc has elected another primary', poll_s=POLL_S)
        log('failover by VTOrc')
        self.under_faults(fail_over)
        self.remove_tablet(100)
        self.assert_healthy()

    def remove_tablet(self, uid):
        self.table.remove(f'vttablet-{uid}')
        self.table.remove(f'mysql-{uid}')
        self.vitess.vtctl('DeleteTablets', '--allow-primary', alias_of(uid))

    def create(self, workflow):
        self.operate(*CREATE[workflow], before_retry=lambda: self.vitess.vtctl(*workflow, 'cancel'))
        self.await_copied(workflow)
        self.assert_healthy()

    def switch(self, workflow, types):
        self.operate(*workflow, 'switchtraffic', f'--tablet-types={types}')
        self.assert_healthy()

    def move_tables(self):
        self.add_sales({110: '0'})
        self.create(MOVE)
        self.switch(MOVE, 'replica,rdonly,primary')
        self.vitess.vtctl(*MOVE, 'complete')
        self.assert_healthy()

    def traffic(self):
        return {shard['shard']: shard['traffic']
                for shard in self.topoctl('shards', 'sales', '-o', 'json').json}

    def reshard(self):
        self.vitess.vtctl('ApplyVSchema', '--vschema', json.dumps(SHARDED), 'sales')
        self.add_shards('sales', {120: '-80', 220: '80-'})
        self.create(SPLIT)
        reads = ['rdonly', 'replica']
        everything = ['primary', *reads]
        self.assertEqual(self.traffic(), {'0': everything, '-80': [], '80-': []})
        self.switch(SPLIT, 'replica,rdonly')
        self.assertEqual(self.traffic(), {'0': ['primary'], '-80': reads, '80-': reads})
        self.switch(SPLIT, 'primary')
        self.assertEqual(self.traffic(), {'0': [], '-80': everything, '80-': everything})
        self.vitess.vtctl(*SPLIT, 'complete')
        self.assert_healthy()


class Zk2(Etcd2):
    plugin = 'zk2'


class CutOffCell(Etcd2):

    def disturb(self, operation):
        with faults.cut_off(self.table, 'zone2'):
            concurrent.futures.wait([operation], timeout=CUT_S)

    def alter_table(self):
        super().alter_table()
        errors = list(self.writer.errors)
        with faults.cut_off(self.table, 'zone2'):
            self.writer.await_inserts(OUTAGE_INSERTS)
        self.assertEqual(self.writer.errors, errors)
        self.assert_healthy()
