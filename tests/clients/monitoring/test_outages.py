"""A leader falls silent: what the metrics, the log and doctor say about the pause of writes."""

import time
import unittest

from harness.awaiting import await_log, await_that
from harness.ensemble import Ensemble
from harness.wire import WireClient
from topoctl.tool import run_tool

from .members import MonitoredMember, metrics

# An outage begins with the last heartbeat, and the next one is missed only 400 ms later.
SUSPECTED_AFTER_S = 0.4
REPORTED_FROM_S = 3
# Between the clocks of the log, the metrics and doctor.
ROUNDING_MS = 250


def all_findings(answer):
    return [one for cause in answer.json for one in (cause, *cause['with'])]


class Outages(unittest.TestCase):

    def setUp(self):
        # Links stay open, and clients are held, for longer than the test takes.
        self.ensemble = self.enterContext(Ensemble(
            3, config={'syncLimit': 1_200, 'failoverHoldMs': 600_000}, make_member=MonitoredMember))
        self.ensemble.await_links()
        self.leader = self.ensemble.leader()
        self.followers = self.ensemble.others(self.leader)

    def doctor(self, members, *words):
        return all_findings(run_tool('--servers', ','.join(one.address for one in members),
                                     'doctor', '-o', 'json', *words, code=None))

    def assert_began_with(self, finding, outage_start_s):
        self.assertAlmostEqual(finding['from'], outage_start_s * 1000, delta=ROUNDING_MS)

    def test_a_frozen_leader_is_suspected_evicted_and_the_pause_is_reported(self):
        self.leader.pause()
        for follower in self.followers:
            await_log(follower, 'the leader is silent')
            await_log(follower, 'writes can be committed again')
        await_that(lambda: any('the silent leader was evicted' in follower.log_text()
                               for follower in self.followers), 'the eviction is logged')
        self.leader.kill()
        told = [metrics(follower) for follower in self.followers]
        self.assertGreaterEqual(sum(one['topod_leader_evictions_total'] for one in told), 1)
        for one in told:
            self.assertGreaterEqual(one['topod_leader_suspicions_total'], 1)
            self.assertGreaterEqual(one['topod_last_write_outage_seconds'], SUSPECTED_AFTER_S)
            self.assertGreaterEqual(one['topod_write_outage_seconds_total'],
                                    one['topod_last_write_outage_seconds'])
            self.assertEqual(one['topod_current_write_outage_seconds'], 0)
        shortest = min(told, key=lambda one: one['topod_last_write_outage_seconds'])
        # On a busy machine the election may be slow enough to count as a lost quorum.
        pause = next(one for one in self.doctor(self.followers, '--since', '-5m')
                     if 'pauseMs' in one['numbers'] or one['id'] == 'quorum.lost')
        self.assert_began_with(pause, shortest['topod_last_write_outage_start_time_seconds'])

    def test_a_gap_without_a_quorum_is_dated_from_the_silence(self):
        dead, left = self.followers
        dead.kill()
        with WireClient(left) as client:
            client.create('/last')
        self.leader.pause()
        frozen_at = time.time()
        await_that(lambda: metrics(left)['topod_current_write_outage_seconds']
                   > REPORTED_FROM_S + 1, 'the gap is long', poll_s=0.2)
        start_s = metrics(left)['topod_last_write_outage_start_time_seconds']
        self.assertLess(start_s, frozen_at + SUSPECTED_AFTER_S)
        now = run_tool('--servers', left.address, '--request-timeout', 3, 'doctor', '-o', 'json',
                       code=7)
        gap, = [one for one in all_findings(now) if one['id'] == 'quorum.unseen']
        self.assertIsNone(gap['to'])
        self.assert_began_with(gap, start_s)

        self.leader.resume()
        dead.start()
        await_log(left, 'writes can be committed again')
        self.assertGreater(metrics(left)['topod_write_outage_seconds_total'], REPORTED_FROM_S)
        for words in ('--since', '-5m'), ('--between', '-5m', '-0s'):
            gap, = [one for one in self.doctor(self.ensemble.members, *words)
                    if one['id'] == 'quorum.lost']
            self.assertGreater(gap['numbers']['noLeaderMs'], REPORTED_FROM_S * 1000)
            self.assert_began_with(gap, start_s)
