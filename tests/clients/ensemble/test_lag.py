"""Maintenance commands while one member is behind on a narrow link."""

import os
import subprocess

from deploy.test_kubernetes import CELL
from harness import records
from harness.awaiting import DEADLINE_S, await_that
from harness.proxy import Proxy
from harness.slow_links import SlowLinksEnsemble
from harness.wire import WireClient
from topoctl.tool import topoctl_binary

from .test_maintenance import WITH_SUPERUSER, MaintenanceCase, as_superuser

DELAY_S = 0.01
# The backlog needs two minutes, so the member lags until the test widens the link.
NARROW_BYTES_PER_S, BACKLOG_WRITES, WRITE_BYTES = 200_000, 24, 1_000_000


class LagCase(MaintenanceCase):
    config = WITH_SUPERUSER

    def setUp(self):
        self.ensemble = self.enterContext(SlowLinksEnsemble(DELAY_S, config=self.config))
        self.ensemble.await_links()
        self.tool('status', '--wait')
        self.leader = self.ensemble.leader()
        self.near, self.far = self.ensemble.others(self.leader)
        self.behind = rf'server {self.far.number} is .*at least \d+\.\d s behind the leader'

    def write_backlog(self):
        """Returns the zxid of the last write."""
        self.ensemble.narrow(self.far, NARROW_BYTES_PER_S)
        with WireClient(self.leader) as client:
            for number in range(BACKLOG_WRITES):
                client.send(records.create(f'/large{number}', os.urandom(WRITE_BYTES)))
            return max(client.receive_reply().zxid for _ in range(BACKLOG_WRITES))


class Lag(LagCase):

    def start_on(self, member, command):
        """Starts a command whose topoctl talks to this member."""
        process = self.enterContext(subprocess.Popen(
            command, stdout=subprocess.PIPE, text=True,
            env={'PATH': f'{topoctl_binary().parent}:{os.environ["PATH"]}',
                 'TOPOCTL_SERVERS': member.address}))
        self.addCleanup(process.kill)
        return process

    def test_every_command_says_how_far_the_member_is_behind(self):
        self.write_backlog()
        for member in (self.near, self.leader):
            self.assertRegex(self.tool('member', 'can-stop', member.number, code=7).out,
                             self.behind)
        self.tool('member', 'can-stop', self.far.number, '--wait', DEADLINE_S)
        self.assertRegex(self.tool('status', '--wait', 0, code=7).err, self.behind)
        self.assertGreater(int(self.leader.figures()[f'learner_behind_ms_{self.far.number}']), 1000)
        status = self.tool('status', '-o', 'json')
        self.assertRegex(status.err, self.behind)
        self.assertGreater(status.json[self.far.number - 1]['lagMs'], 1000)
        diagnosis = self.tool('doctor', '-o', 'json', code=None).out
        self.assertIn('server.lags', diagnosis)
        self.assertNotIn('good.quorum', diagnosis)
        self.assertRegex(as_superuser(self.leader, 'leader', 'move', self.far.number, code=1).err,
                         f'not moved: {self.behind}')
        self.assertRegex(as_superuser(self.leader, 'leader', 'move', self.near.number).err,
                         f'{self.behind}, so its clients must use other members')

    def test_steady_writes_are_no_lag(self):
        writer = self.start_writer(self.leader)
        self.tool('member', 'can-stop', self.near.number, '--wait', DEADLINE_S)
        self.tool('status', '--wait', DEADLINE_S)
        writer.finish()

    def test_a_rolling_restart_waits_for_the_member_on_the_narrow_link(self):
        self.tool('member', 'can-stop', self.far.number)
        self.far.stop()
        last = self.write_backlog()
        self.far.launch()
        gate = self.start_on(self.leader, ['topoctl', 'status', '--wait'])
        await_that(lambda: 'behind' in self.tool('member', 'can-stop', self.near.number,
                                                 code=7).out, 'the refusal names the lag')
        self.assertIsNone(gate.poll())
        self.ensemble.narrow(self.far, None)
        self.assertEqual(gate.wait(DEADLINE_S), 0)
        self.assertGreaterEqual(self.far.zxid(), last)
        self.ensemble.narrow(self.far, NARROW_BYTES_PER_S)
        writer = self.start_writer(self.far)
        for member in (self.near, self.leader):
            self.tool('member', 'can-stop', member.number, '--wait', DEADLINE_S)
            member.stop()
            self.await_writes(writer)
            member.start()
            self.tool('status', '--wait')
        writer.finish()

    def test_a_pod_delays_its_stop_only_for_a_lagging_member(self):
        command = CELL.container['lifecycle']['preStop']['exec']['command']
        last = self.write_backlog()
        hook = self.start_on(self.near, command)
        self.assertRegex(hook.stdout.readline(), self.behind)
        self.assertEqual(self.start_on(self.far, command).wait(DEADLINE_S), 0)
        self.assertIsNone(hook.poll())
        self.ensemble.narrow(self.far, None)
        self.assertEqual(hook.wait(DEADLINE_S), 0)
        self.assertGreaterEqual(self.far.zxid(), last)
        self.far.stop()
        self.assertEqual(self.start_on(self.near, command).wait(DEADLINE_S), 0)


class LagBehindProxy(LagCase):
    # The proxy needs gRPC. The links of the first leader still pass through the relays.
    config = {'featureLevelMax': 7}

    def test_a_proxy_takes_its_sessions_to_a_current_member(self):
        proxy = self.enterContext(Proxy(self.far.address))
        with WireClient(proxy) as client:
            self.assertEqual(proxy.member(), self.far.address)
            last = self.write_backlog()
            client.sync()
            self.assertLess(self.far.zxid(), last)
            self.assertIn('the member is seconds behind its leader', proxy.log_text())
