"""The base of the tests that run a whole Vitess under a steady writer and a Prometheus."""

import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import unittest

from harness.awaiting import await_that
from harness.server import REPOSITORY, topod_binary
from local_cell import CellError
from local_deployment import PLACEMENT, Deployment
from local_processes import ProcessTable, start
from local_vitess import Vitess, alias_of
from monitoring.test_new_ensemble import OF_THE_MACHINE as ALERTS_OF_THE_MACHINE
from monitoring.test_new_ensemble import PrometheusAsPrinted
from monitoring.test_prometheus import RULES
from topoctl.tool import OF_THE_MACHINE, run_tool

from . import faults
from .writer import Writer

POLL_S = 0.5
# These alerts rightly remember the injected faults for many minutes.
ALERTS_OF_PAST_FAULTS = {'TopodRestarts', 'TopodLeaderChanges', 'TopodSessionsLost'}
SHARDED = {'sharded': True, 'vindexes': {'hash': {'type': 'xxhash'}},
           'tables': {'orders': {'column_vindexes': [{'column': 'id', 'name': 'hash'}]}}}
MOVE = ('MoveTables', '--target-keyspace=sales', '--workflow=move')
SPLIT = ('Reshard', '--target-keyspace=sales', '--workflow=split')
CREATE = {MOVE: (*MOVE, 'create', '--cells=zone1,zone2',
                 '--source-keyspace=shop', '--tables=orders'),
          SPLIT: (*SPLIT, 'create', '--cells=zone1,zone2',
                  '--source-shards=0', '--target-shards=-80,80-')}


def log(text):
    print(time.strftime('%T'), text, file=sys.stderr, flush=True)


def command_in(advice):
    """The shell command with which this advice ends."""
    return re.search(r'(?:: |run )((?:topoctl|vtctldclient) .*)', advice)[1]


class UnhurriedPrometheus(PrometheusAsPrinted):

    def configuration(self, targets):
        return super().configuration(targets).replace('500ms', '2s')


class VitessCase(unittest.TestCase):
    plugin = 'etcd2'
    maxDiff = None

    def setUp(self):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix='vitess-'))
        self.addCleanup(self.clean_up)
        self.table = self.start()
        self.deployment, self.vitess = Deployment(self.table), Vitess(self.table)
        self.writer = self.enterContext(Writer(self.table['vtgate'].port))
        self.pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        printed = self.deployment.on_member('global-1', 'client', 'prometheus', '--read-only',
                                            '--out', self.directory / 'prometheus', '-o', 'text')
        self.prometheus = UnhurriedPrometheus(printed[printed.index('scrape_configs:'):], RULES)
        self.addCleanup(self.prometheus.close)
        self.excused_alerts = set(ALERTS_OF_THE_MACHINE)
        self._turns = itertools.count()

    def start(self):
        self.printed = self.toposphere('up', '--vitess', '--plugin', self.plugin,
                                       '--binary', topod_binary())
        return ProcessTable(self.directory)

    def clean_up(self):
        keeps = os.environ.get('KEEP') == '1'
        if ProcessTable(self.directory).path.exists():
            self.toposphere('down', *(['--keep'] if keeps else []))
        if not keeps:
            shutil.rmtree(self.directory, ignore_errors=True)

    def toposphere(self, *words):
        return subprocess.check_output(
            [sys.executable, REPOSITORY / 'tools/toposphere', '--dir', self.directory, *words],
            text=True)

    def topoctl(self, *words, **named):
        return run_tool(*words, env=self.deployment.environment, **named)

    def shell(self, command, code=0):
        """Runs a printed command, and confirms the question that `undo` would ask."""
        log(f'$ {command[:200]}')
        done = subprocess.run(
            ['bash', '-c', re.sub(r'\bundo\b', 'undo --yes', command)], text=True, timeout=300,
            env=self.deployment.environment | {'PATH': f'{self.directory}/bin:/usr/bin:/bin'},
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.assertEqual(done.returncode, code, f'{command}\n{done.stdout}')
        return done.stdout

    def await_equal(self, read, wanted):
        seen = []

        def is_equal():
            seen.append(read())
            if len(seen) % 20 == 0:
                log(f'still waiting for {wanted}: {seen[-1]}')
            return seen[-1] == wanted
        await_that(is_equal, lambda: f'{wanted} is expected, but not {seen[-1]}', poll_s=POLL_S)

    def findings(self):
        return self.topoctl('validate', '-o', 'json', code=None).json

    def troubles(self):
        found = self.topoctl('doctor', '--cells', '-q', '-o', 'json', code=None).json
        return [one for one in found if one['id'] not in OF_THE_MACHINE]

    def alerts(self):
        """Pending alerts count too."""
        return {labels['alertname']
                for labels, _ in self.prometheus.query('ALERTS')} - self.excused_alerts

    def locks(self):
        return self.topoctl('locks', '-o', 'json').json

    def clear_locks(self):
        """Every lock must end by itself, or be reported with a command that breaks it."""
        def remaining():
            locks = self.locks()
            for finding in self.troubles() if locks else ():
                if finding['id'] == 'lock.abandoned':
                    self.shell(command_in(finding['advice']))
            return locks
        self.await_equal(remaining, [])

    def assert_healthy(self):
        self.writer.await_inserts()
        self.assertEqual(self.writer.lost_rows(), set())
        self.clear_locks()
        self.await_equal(self.findings, [])
        self.await_equal(self.troubles, [])
        self.await_equal(lambda: len(self.prometheus.query('topod_serving == 1')), 9)
        self.await_equal(self.alerts, set())
        log(f'healthy: {len(self.writer.acknowledged)} inserts, {len(self.writer.errors)} failed')

    def disturb(self, operation):
        """While the operation runs, the member in use is killed in one ensemble and frozen in
        another, and the third has a rolling restart. The ensembles change places at each call."""
        names = list(PLACEMENT)
        turn = next(self._turns) % len(names)
        first, second, third = names[turn:] + names[:turn]
        with faults.killed(faults.member_in_use(self.deployment, first)), \
                faults.frozen(faults.member_in_use(self.deployment, second)):
            faults.restart_in_turn(self.deployment, third)
            concurrent.futures.wait([operation])

    def under_faults(self, action, before_retry=lambda: None):
        """Vitess gives up if a write is unanswered. The operator then repeats the command once the
        members are back, and that must succeed."""
        self.excused_alerts |= ALERTS_OF_PAST_FAULTS
        operation = self.pool.submit(action)
        self.disturb(operation)
        for ensemble in PLACEMENT:
            faults.await_members(self.deployment, ensemble)
        try:
            return operation.result()
        except CellError as error:
            log(f'repeating after: {error}')
        self.clear_locks()
        with contextlib.suppress(CellError):
            before_retry()
        return action()

    def operate(self, *words, **named):
        log(' '.join(words))
        return self.under_faults(lambda: self.vitess.vtctl(*words), **named)

    def reparent(self, kind, uid):
        self.operate(f'{kind}ReparentShard', '--new-primary', alias_of(uid), 'shop/0')
        self.await_equal(lambda: self.vitess.primary('shop/0'), uid)

    def restart_tablet(self, uid):
        self.table[f'vttablet-{uid}'].end()
        start(self.table[f'vttablet-{uid}'])

    def add_shards(self, keyspace, shards):
        """VTOrc elects their primaries."""
        self.vitess.add_tablets(keyspace, shards)
        await_that(lambda: all(self.vitess.primary(f'{keyspace}/{shard}')
                               for shard in shards.values()),
                   'the new shards have primaries', poll_s=POLL_S)

    def add_sales(self, shards):
        self.vitess.vtctl('CreateKeyspace', 'sales')
        self.add_shards('sales', shards)
        self.vitess.vtctl('RebuildKeyspaceGraph', 'sales')

    def await_copied(self, workflow):
        def states():
            shown, = json.loads(self.vitess.vtctl(*workflow, 'show'))['workflows']
            return {(stream['state'], bool(stream['position']))
                    for shard in shown['shard_streams'].values() for stream in shard['streams']}
        self.await_equal(states, {('Running', True)})
