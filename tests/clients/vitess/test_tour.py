"""`tools/toposphere up --vitess`, and the things that it suggests trying."""

import re
import subprocess

from harness.server import LOOPBACK
from local_processes import find_pids

from .case import VitessCase


class Tour(VitessCase):

    def assert_loopback_only(self):
        pids = {pid for process in self.table.named() for pid in process.pids()}
        listeners = [line.split()[4] for line in
                     subprocess.check_output(['ss', '-Hltunp'], text=True).splitlines()
                     if pids & set(map(int, re.findall(r'pid=(\d+)', line)))]
        self.assertGreater(len(listeners), len(self.table.named()))
        self.assertEqual({address.rpartition(':')[0] for address in listeners}, {LOOPBACK})

    def assert_watches_are_counted(self):
        watches = self.topoctl('--cell', 'zone1', 'watches', '-o', 'json').json
        self.assertIn('/vitess/zone1/SrvVSchema', {watch['path'] for watch in watches})
        for metric in 'topod_watches', 'topod_watch_events_total':
            self.assertTrue(self.prometheus.query(f'{metric}{{ensemble="local/zone1"}} > 0'))

    def test_inserts_survive_a_reparent_and_the_loss_of_a_cell(self):
        mysql = re.search(r'^  (\S+/mysql .*)', self.printed, re.MULTILINE)[1]
        self.assertIn('orders', self.shell(f'{mysql} -e "show tables"'))
        self.assert_healthy()
        self.assert_loopback_only()
        self.assert_watches_are_counted()
        self.reparent('Planned', 101)
        self.assert_healthy()

        errors = list(self.writer.errors)
        self.toposphere('kill', 'zone2')
        self.assertRegex(self.toposphere('status'), r'mysql-200 +zone2 +down')
        self.writer.await_inserts(30)
        self.assertEqual(self.writer.errors, errors)
        self.toposphere('start', 'zone2')
        self.assert_healthy()

        data = self.vitess.data
        self.toposphere('down')
        self.assertEqual(find_pids(f'{self.directory}/') + find_pids(f'{data}/'), [])
        self.assertFalse(self.directory.exists() or data.exists())
