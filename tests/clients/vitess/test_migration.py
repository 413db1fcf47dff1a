"""The migration of conf/docs/migration.md from a current etcd, and the workflow locks that a dead
vtctld leaves before and after it."""

import signal

from harness.awaiting import await_that
from harness.server import topod_binary
from local_cell import CellError
from local_deployment import PLACEMENT, Deployment
from local_processes import Process, ProcessTable, start
from local_vitess import USER, alias_of, topology_flags

from . import faults
from .case import ALERTS_OF_PAST_FAULTS, CREATE, MOVE, POLL_S, VitessCase, command_in
from .on_etcd import ETCDCTL, etcdctl, start_etcd, start_vitess

LOCK = '/vitess/global/internal/named_locks/sales/move'


class Migration(VitessCase):

    def start(self):
        table = ProcessTable(self.directory)
        self.old = start_etcd(table, 'old')
        start_vitess(table, dict.fromkeys(PLACEMENT, self.old))
        Deployment(table).create(topod_binary())
        return table

    def test_a_workflow_begins_on_etcd_and_ends_on_topod(self):
        self.excused_alerts |= ALERTS_OF_PAST_FAULTS
        self.add_sales({110: '0'})
        self.vitess.vtctl(*CREATE[MOVE])
        self.await_copied(MOVE)
        self.kill_vtctld(self.freeze_vtctld_with_the_lock(self.old))
        self.copy()
        self.cut_over()
        self.assertEqual([finding['where'].rpartition('/')[0] for finding in self.findings()],
                         [f'{LOCK}/locks'])
        self.break_the_lock('permanent')

        switch = self.freeze_vtctld_with_the_lock(self.table['proxy'].address)
        self.assertEqual(self.holders(), [('WorkflowSwitchTraffic', 'connected')])
        await_that(lambda: self.prometheus.query('min(topod_lock_abandoned) == 0'),
                   'a member vouches for the holder', poll_s=POLL_S)
        self.assertEqual(self.troubles(), [])
        self.kill_vtctld(switch)
        self.break_the_lock('abandoned')

        self.vitess.vtctl(*MOVE, 'switchtraffic')
        self.vitess.vtctl(*MOVE, 'complete')
        self.assert_healthy()

    def freeze_vtctld_with_the_lock(self, endpoints):
        """vtctld freezes while it waits behind another key, which is then deleted."""
        etcdctl(endpoints, 'put', f'{LOCK}/locks/first', 'a test')
        switch = self.pool.submit(self.vitess.vtctl, *MOVE, 'switchtraffic')
        await_that(lambda: 'WorkflowSwitchTraffic' in etcdctl(endpoints, 'get', '--prefix', LOCK),
                   'vtctld waits for the lock')
        self.table['vtctld'].pause()
        etcdctl(endpoints, 'del', f'{LOCK}/locks/first')
        return switch

    def kill_vtctld(self, command):
        with faults.killed(self.table['vtctld']):
            self.assertRaises(CellError, command.result)

    def holders(self):
        return [(holder['reason'], holder['state']) for lock in self.locks()
                if lock['path'] == LOCK for holder in lock['holders']]

    def break_the_lock(self, state):
        self.await_equal(self.holders, [('WorkflowSwitchTraffic', state)])
        self.assertIn(f'({state})', self.topoctl('locks', 'break', '--dry-run', LOCK).out)
        self.await_equal(self.alerts, {'TopodLockAbandoned'})
        self.await_equal(lambda: [(one['id'], one['where']) for one in self.troubles()],
                         [('lock.abandoned', LOCK)])
        self.shell(command_in(self.troubles()[0]['advice']))
        self.assert_healthy()

    def copy(self):
        keys = self.deployment.keys
        for name in PLACEMENT:
            members = self.deployment.members(name)
            for member in members:
                with open(self.directory / member.name / 'topod.cfg', 'a') as config:
                    config.write('maxTxnOps=50000\n')
            faults.restart_in_turn(self.deployment, name)
            words = ['make-mirror', f'--endpoints={self.old}', f'--prefix=/vitess/{name}',
                     f'--dest-cacert={keys}/ca.pem', f'--dest-cert={keys}/vitess.pem',
                     f'--dest-key={keys}/vitess.pem', '--dest-insecure-transport=false',
                     members[0].address]
            self.table.add(Process(f'mirror-{name}', '', 0, [str(ETCDCTL), *words],
                                   '\0'.join(words), f'{self.directory}/mirror.log')).launch()
        self.await_mirrors()
        with faults.killed(self.table['global-1']), faults.frozen(self.table['zone1-1']):
            self.vitess.vtctl('PlannedReparentShard', '--new-primary', alias_of(101), 'shop/0')
        self.await_mirrors()
        with faults.cut_off(self.table, 'zone2'):
            self.vitess.vtctl('RebuildVSchemaGraph')
            self.writer.await_inserts()
        faults.restart_in_turn(self.deployment, 'global')

    def differences(self, name):
        """A mirror exits if a write fails, and is then started again."""
        self.table[f'mirror-{name}'].launch()
        export = self.directory / f'{name}.json'
        export.write_text(etcdctl(self.old, 'get', '--prefix', f'/vitess/{name}', '-w', 'json'))
        done = self.topoctl(*([] if name == 'global' else ['--cell', name]), 'diff',
                            '--ignore-acls', f'file:{export}', f'/vitess/{name}', code=None)
        self.assertIn(done.code, (0, 4, 7), done.err)
        if done.code == 4:
            return [done.err]
        # The abandoned lock is expected to differ, because its copy has no lease.
        return [line for line in done.out.splitlines()
                if '/' in line and 'internal' not in line] if done.code else []

    def await_mirrors(self):
        for name in PLACEMENT:
            faults.await_members(self.deployment, name)
            self.await_equal(lambda name=name: self.differences(name), [])

    def cut_over(self):
        proxy = self.deployment.start_proxy(USER)
        processes = self.table.named('vt')
        self.table['vtorc'].end(signal.SIGTERM)
        list(self.pool.map(lambda process: process.end(signal.SIGTERM), processes))
        self.await_mirrors()
        for process in self.table.named('mirror', 'etcd'):
            self.table.remove(process.name)
        self.deployment.assign_proxy_ports()
        for process in processes:
            process.command = [word for word in process.command if not word.startswith('--topo-g')]
            process.command += topology_flags('etcd2', proxy.address)
        start(*processes)
        self.writer.await_inserts()
        self.await_equal(lambda: len(self.findings()), 1)
