"""A member whose disk is a thousand times slower than the others', or hangs."""

import unittest

from harness.ensemble import Ensemble
from harness.slow_disk import SlowDiskMember
from harness.wire import WireClient
from topoctl.tool import run_tool

from .writer import WINDOW, Writer

SLOW_MS = 1_000
HANGS_MS = 5_000


class SlowDiskTest(unittest.TestCase):

    def setUp(self):
        self.ensemble = Ensemble(3, make_member=SlowDiskMember)
        self.addCleanup(self.ensemble.close)
        self.ensemble.start()
        self.leader = self.ensemble.leader()

    def start_writer(self, member):
        writer = Writer(member, f'/w{member.number}')
        self.addCleanup(writer.close)
        writer.start()
        return writer

    def await_writes(self, writer, count):
        enough = writer.answered + count
        self.ensemble.await_that(lambda: writer.failure or writer.answered >= enough,
                                 'writes are answered')

    def check_all_have(self, writer):
        count = writer.finish() // 2
        for member in self.ensemble.members:
            with WireClient(member) as client:
                client.sync()
                self.assertEqual(len(client.get_children(f'{writer.base}/children')), count)

    def test_a_leader_whose_disk_hangs_is_replaced_without_a_disconnect(self):
        writer = self.start_writer(self.ensemble.others(self.leader)[0])
        self.await_writes(writer, 4 * WINDOW)
        self.leader.slow_down(HANGS_MS)
        self.ensemble.await_that(
            lambda: any(other.mode() == 'leader' for other in self.ensemble.others(self.leader)),
            'another one leads')
        self.await_writes(writer, 4 * WINDOW)
        # It hands over first, and writes down why afterwards.
        self.ensemble.await_that(
            lambda: 'the log does not become durable' in self.leader.log_text(), 'it says why')
        self.leader.slow_down(0)
        self.ensemble.await_that(lambda: self.leader.mode() == 'follower', 'it follows')
        self.check_all_have(writer)

    def test_a_follower_whose_disk_hangs_leaves_and_the_tools_name_its_disk(self):
        stalled, other = self.ensemble.others(self.leader)
        writer = self.start_writer(self.leader)
        stalled.slow_down(600_000)
        self.addCleanup(stalled.kill)
        self.ensemble.await_that(
            lambda: 'the log does not become durable' in stalled.log_text(), 'it leaves')
        self.await_writes(writer, 4 * WINDOW)
        writer.finish()
        servers = '--servers', self.ensemble.hosts
        self.assertIn(f'server {stalled.number} has been unable to fsync its WAL',
                      run_tool(*servers, 'member', 'can-stop', other.number, code=7).out)
        self.assertIn('disk.slow', run_tool(*servers, 'doctor', '-o', 'json', code=None).out)

    def test_a_slow_follower_holds_up_nobody_else(self):
        slow = self.ensemble.others(self.leader)[0]
        elections = self.leader.figures()['election_count']
        slow.slow_down(SLOW_MS)
        writer = self.start_writer(self.leader)
        # If each window waited for that disk, it could not lag by more than one.
        lag = f'learner_lag_{slow.number}'
        self.ensemble.await_that(
            lambda: writer.failure or int(self.leader.figures()[lag]) > 4 * WINDOW, 'it lags')
        self.assertEqual(self.leader.figures()['election_count'], elections)
        self.assertEqual(slow.mode(), 'follower')
        slow.slow_down(0)
        self.check_all_have(writer)
