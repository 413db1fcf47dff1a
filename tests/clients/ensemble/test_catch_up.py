"""A follower that was away for many writes, and one whose disk was wiped, while writes go on.

CATCH_UP_WRITES says how many (20,000; the full check has 1,000,000). With FIGURES=1 the time it
took, the memory it needed and what the others' writers felt is printed.
"""

import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import time
import unittest

from harness.ensemble import Ensemble
from harness.server import topod_binary

WRITES = int(os.environ.get('CATCH_UP_WRITES', '20000'))
# So that all of them are more than a leader keeps in memory, which is 16 MB.
VALUE_BYTES = max(100, 25_000_000 // WRITES)
CATCH_UP_DEADLINE = 300 + WRITES / 5_000
PACE = 1_000  # writes per second while somebody catches up
# More transactions than topobench needs before it measures: it deletes 1,000 znodes, makes them
# anew and opens some sessions.
PREPARATION = 2_500


def command(members, seconds, *options):
    """Of writes to these members for so long."""
    topobench = topod_binary().parents[1] / 'tools/bench/topobench'
    return [topobench, 'writes', '--servers', ','.join(member.address for member in members),
            '--value-size', str(VALUE_BYTES), '--seconds', str(seconds), '--warmup', '0', '--json',
            '--keep', '--session-timeout', '120000', *map(str, options)]


def write(members, seconds, *options):
    """topobench's report."""
    done = subprocess.run(command(members, seconds, *options), capture_output=True, text=True,
                          timeout=300)
    if done.returncode != 0:
        raise AssertionError(f'topobench: {done.stderr}')
    return json.loads(done.stdout)


class PacedWriter:
    """Writes at a steady pace until told to stop. It never rests: who catches up must do so while
    what it needs leaves the leader's memory."""

    def __init__(self, members):
        self.process = subprocess.Popen(
            command(members, CATCH_UP_DEADLINE, '--rate', PACE), stdout=subprocess.PIPE, text=True)

    def finish(self):
        """The p99 in microseconds."""
        self.process.send_signal(signal.SIGINT)
        report, _ = self.process.communicate(timeout=300)
        if self.process.returncode != 0:
            raise AssertionError(f'topobench: {report}')
        return json.loads(report)['latency_us']['p99']

    def close(self):
        self.process.kill()
        self.process.communicate()


class CatchUpTest(unittest.TestCase):

    def test_after_many_writes_and_with_a_wiped_disk(self):
        with Ensemble(3) as ensemble:
            leader = ensemble.leader()
            away, other = ensemble.others(leader)
            before_us = write([leader, other], 1, '--rate', PACE)['latency_us']['p99']
            away.kill()
            missed = self.write_many(leader, other)
            behind = self.catch_up(leader, away, other)
            away.kill()
            self.wipe(away.data_dir)
            wiped = self.catch_up(leader, away, other)
            self.assert_same(ensemble)
            if os.environ.get('FIGURES') == '1':
                print(f'\np99 of {PACE} writes a second before: {before_us} us\n'
                      f'{missed} writes behind: {behind}\nwiped disk: {wiped}', file=sys.stderr)

    def write_many(self, leader, other):
        """At least WRITES more transactions than before; how many more."""
        first = leader.zxid()
        for _ in range(1_000):
            write([leader, other], 1, '--connections', 64, '--window', 16)
            if leader.zxid() - first >= WRITES:
                return leader.zxid() - first
        raise AssertionError('so many writes take too long')

    @staticmethod
    def wipe(data_dir):
        for path in sorted(data_dir.rglob('*'), reverse=True):
            if path.name == 'myid':
                continue
            path.rmdir() if path.is_dir() else path.unlink()

    def catch_up(self, leader, away, other):
        """Starts the member; returns how long it took and what it cost, in words."""
        first = leader.zxid()
        writer = PacedWriter([leader, other])
        self.addCleanup(writer.close)
        # However fast the member is: topobench fails if it is ended before it has measured.
        Ensemble.await_that(lambda: leader.zxid() - first > PREPARATION, 'writes go on')
        started = time.monotonic()
        away.launch()
        Ensemble.await_that(lambda: self.is_near(leader, away), 'it has caught up',
                            CATCH_UP_DEADLINE)
        seconds = time.monotonic() - started
        peak = re.search(r'VmHWM:\s+(\d+) kB', pathlib.Path(f'/proc/{away.pid}/status').read_text())
        p99_us = writer.finish()
        return f'{seconds:.2f} s, peak {int(peak[1]) // 1024} MiB, p99 of the writes {p99_us} us'

    @staticmethod
    def is_near(leader, away):
        """Whether it serves, and has nearly all."""
        status = away.status()
        # It shows its zxid before it serves, but no mode.
        return 'Mode' in status and leader.zxid() - int(status['Zxid'], 16) < PACE // 2

    def assert_same(self, ensemble):
        Ensemble.await_that(lambda: len({member.zxid() for member in ensemble.members}) == 1,
                            'all are at the same transaction')
        for name in ('znode_count', 'approximate_data_size'):
            values = {member.figures().get(name) for member in ensemble.members}
            self.assertEqual(len(values), 1, f'{name}: {values}')
