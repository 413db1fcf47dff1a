"""tools/cell, as somebody uses it who plays with an ensemble for the first time."""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
import unittest

from kazoo.client import KazooClient

from etcd.serving import etcdctl
from harness import burden
from harness.server import REPOSITORY, topod_binary

DEADLINE_S = 180


class CellTest(unittest.TestCase):

    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix='cell-'))
        self.folder = pathlib.Path(folder) / 'cell'
        self.addCleanup(self.run_cell, 'down')

    def run_cell(self, *words):
        # Who is paused is what is tested: --burdened neither stops these servers nor lets them go.
        return subprocess.run([sys.executable, REPOSITORY / 'tools' / 'cell', *words,
                               '--dir', str(self.folder)], capture_output=True, text=True,
                              timeout=DEADLINE_S, check=False, env=os.environ | {burden.MARK: ''})

    def cell(self, *words):
        """What the command prints; it must succeed."""
        done = self.run_cell(*words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def refused(self, *words):
        """What a command complains about that must fail."""
        done = self.run_cell(*words)
        self.assertEqual(done.returncode, 1, done.stdout)
        return done.stderr

    def members(self):
        """(state, role, pid) of each member, by number."""
        rows = [re.split(r' {2,}', line) for line in self.cell('list').splitlines()[1:-1]]
        return {int(row[0]): (row[1], row[2] if row[1] == 'running' else '',
                              int(row[-1]) if row[-1].isdigit() else None) for row in rows}

    def await_roles(self, *roles):
        """Returns the members as soon as those that run have these roles, in any order."""
        give_up = time.monotonic() + DEADLINE_S
        while True:
            members = self.members()
            if sorted(role for _, role, _ in members.values() if role) == sorted(roles):
                return members
            self.assertLess(time.monotonic(), give_up, members)

    def test_up_prints_the_exports_that_point_topoctl_at_the_cell(self):
        up = self.run_cell('up', '1', '--binary', str(topod_binary()))
        self.assertEqual(up.returncode, 0, up.stderr)
        script = up.stderr + 'echo "${PATH%%:*}"; cat "$TOPOCTL_CONFIG"'
        shown = subprocess.run(['sh', '-ec', script], capture_output=True, text=True,
                               timeout=DEADLINE_S, check=True)
        directory, *config = shown.stdout.splitlines()
        self.assertEqual(directory, str(REPOSITORY / 'build/release/tools/ctl'))
        self.assertIn(f'servers = {up.stdout.strip()}', config)

    def test_etcd_keys_need_not_be_paths(self):
        hosts = self.cell('up', '--binary', str(topod_binary())).strip()
        etcdctl(hosts, 'put', 'foo', 'bar', check=True)
        self.assertEqual(etcdctl(hosts, 'lock', 'mylock', 'echo', 'held').stdout, 'held\n')

    def test_a_tour(self):
        hosts = self.cell('up', '3', '--observers', '1', '--binary', str(topod_binary())).strip()
        self.assertEqual(hosts.count(','), 3)
        members = self.await_roles('leader', 'follower', 'follower', 'observer')
        leader = next(number for number, row in members.items() if row[1] == 'leader')
        client = KazooClient(hosts=hosts, timeout=60)
        client.start(DEADLINE_S)
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        client.create('/a', b'before')

        self.cell('kill', str(leader))
        self.assertEqual(self.members()[leader][0], 'down')
        self.assertIn('does not run', self.refused('pause', str(leader)))
        self.await_roles('leader', 'follower', 'observer')
        self.cell('start', str(leader))
        members = self.await_roles('leader', 'follower', 'follower', 'observer')
        self.assertEqual(members[leader][:2], ('running', 'follower'))
        self.assertIn('runs already', self.refused('start', str(leader)))
        self.assertEqual(self.members()[leader][2], members[leader][2])

        follower = next(n for n, row in members.items() if row[1] == 'follower')
        self.cell('pause', str(follower))
        self.assertEqual(self.members()[follower][0], 'paused')
        self.cell('resume', str(follower))
        self.cell('stop', str(follower))
        self.assertIn('stopped', self.cell('logs', str(follower)))
        self.assertEqual(self.cell('up').strip(), hosts)
        self.assertEqual(client.retry(client.get, '/a')[0], b'before')

        self.assertIn('there is an ensemble', self.refused('up', '5'))
        self.assertIn('no member 9', self.refused('kill', '9'))
        client.stop()
        pids = [pid for _, _, pid in self.members().values()]
        self.cell('down')
        for pid in pids:
            self.assertFalse(pathlib.Path(f'/proc/{pid}/exe').exists(), f'{pid} is left behind')
        self.assertFalse(self.folder.exists())
        self.assertIn('no ensemble', self.refused('list'))

    def test_a_cell_that_cannot_start_leaves_nothing_running(self):
        complaint = self.refused('up', '--set', 'tickTime=never', '--binary', str(topod_binary()))
        self.assertIn('tickTime', complaint)
        self.assertEqual({state for state, _, _ in self.members().values()}, {'down'})
