"""topobench, the load generator beside topoctl: what it makes below --root, and what it leaves alone."""

import json
import os
import pathlib
import re
import signal
import subprocess
import time

from harness import records
from harness.awaiting import await_that
from harness.server import topod_binary

from .tool import DEADLINE, ToolCase

WORKLOADS = ('reads', 'writes', 'mixed', 'multi', 'children', 'create-delete', 'locks',
             'contended-locks', 'sessions', 'watches', 'idle', 'load')


def binary():
    return topod_binary().parents[1] / 'tools' / 'bench' / 'topobench'


def run(server, workload, *options):
    few = ['--connections', '2', '--znodes', '100', '--json']
    if workload != 'load':  # which ends when it is done, and fails when its seconds are over
        few += ['--seconds', '0.2', '--warmup', '0']
    return subprocess.run([binary(), workload, '--servers', server.address, *few, *options],
                          capture_output=True, text=True, timeout=DEADLINE)


def is_pending(pid):
    """Whether a signal for the process has not been taken yet."""
    status = pathlib.Path(f'/proc/{pid}/status').read_text()
    return int(re.search(r'^ShdPnd:\s*(\w+)', status, re.MULTILINE)[1], 16) != 0


class Topobench(ToolCase):

    def test_help_gives_the_defaults_of_each_workload(self):
        for workload, znodes in ('reads', 1_000), ('load', 100_000):
            text = run(self.server, workload, '--help').stdout
            self.assertIn(f'number of znodes to work on (default: {znodes})\n', text)
            self.assertLessEqual(max(map(len, text.splitlines())), 110, text)

    def test_the_quiet_client_counts_the_entries_of_others_before_its_writes(self):
        client = self.client()
        client.create('/beside-quiet')
        with subprocess.Popen([binary(), 'quiet', '--servers', self.server.address, '--writes',
                               '--server-pid', str(self.server.pid), '--seconds', '3600', '--json'],
                              stdout=subprocess.PIPE) as quiet:
            self.addCleanup(quiet.kill)
            await_that(lambda: not client.exchange(records.exists('/topobench-quiet')).err,
                       'the quiet client has begun')
            # Deep pipelines of writes are bound to fall between one of its reads and its write.
            while client.stat('/topobench-quiet').version < 200:
                for xid in client.send_all([records.set_data('/beside-quiet', b'')] * 500):
                    client.receive_reply(xid)
            quiet.send_signal(signal.SIGINT)
            report = json.loads(quiet.communicate(timeout=DEADLINE)[0])
        self.assertEqual(quiet.returncode, 0)
        self.assertGreaterEqual(report['write_latency_us']['count'], 200)
        self.assertIn(report['entries_before_write']['max'], range(1, 1_000_000))
        self.assertGreater(report['server']['cpu_us_between_reads_max'], 0)

    def test_a_root_that_somebody_else_made_is_refused_and_stays(self):
        client = self.client()
        client.create('/vitess', b'')
        client.create('/vitess/global', b'irreplaceable')
        before = client.stat('/vitess')
        for workload in WORKLOADS:
            for options in ([], ['--keep']):
                done = run(self.server, workload, '--root', '/vitess', *options)
                self.assertEqual(done.returncode, 1, workload)
                self.assertEqual(done.stdout, '', workload)
                self.assertIn('/vitess exists and was not made by topobench', done.stderr)
            self.assertEqual(client.get_data('/vitess/global')[0], b'irreplaceable')
            self.assertEqual(client.stat('/vitess'), before)

    def test_timeout_ends_it_with_results_and_without_leftovers(self):
        client = self.client()
        for pace in ([], ['--rate', '1000']):
            with self.subTest(pace):
                self.interrupt(client, pace)

    def interrupt(self, client, pace):
        bench = subprocess.Popen(
            [binary(), 'writes', '--servers', self.server.address, '--znodes', '1', '--warmup', '0',
             '--seconds', '600', '--json', '--root', '/interrupted', *pace],
            stdout=subprocess.PIPE, start_new_session=True)
        deadline = time.monotonic() + DEADLINE
        while not self.is_written_to(client):
            self.assertLess(time.monotonic(), deadline)
        # As timeout does it: its child, then its group.
        os.kill(bench.pid, signal.SIGTERM)
        while is_pending(bench.pid):  # or both would be one
            pass
        os.killpg(bench.pid, signal.SIGTERM)
        results = json.loads(bench.communicate(timeout=DEADLINE)[0])
        self.assertEqual((bench.returncode, results['errors']), (0, {}))
        self.assertNotIn('interrupted', client.get_children('/'))

    @staticmethod
    def is_written_to(client):
        if 'interrupted' not in client.get_children('/'):
            return False
        return any(client.stat(f'/interrupted/{name}').version
                   for name in client.get_children('/interrupted'))

    def test_its_own_root_is_made_anew_each_time_and_deleted_at_last(self):
        client = self.client()
        for workload in WORKLOADS:
            for options in (['--keep'], ['--keep'], []):
                done = run(self.server, workload, '--root', '/topobench', *options)
                self.assertEqual(done.returncode, 0, f'{workload}: {done.stdout}{done.stderr}')
                self.assertEqual(json.loads(done.stdout)['errors'], {}, workload)
            if workload != 'load':  # which leaves its znodes there
                self.assertNotIn('topobench', client.get_children('/'), workload)
