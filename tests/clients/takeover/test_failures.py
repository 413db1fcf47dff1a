"""What an operator can get wrong in a takeover, and what can fail in it."""

import os
import pty
import signal
import socket
import subprocess

from harness.awaiting import await_that
from harness.proxy import Proxy
from harness.server import LOOPBACK, free_ports
from harness.wire import WireClient
from topoctl.tool import DEADLINE, topoctl_binary

from .machines import POLL_S, TakeoverCase, all_znodes


def await_progress(machine, text):
    log = machine.topod / 'takeover.log'
    await_that(lambda: log.exists() and text in log.read_text(), machine.logs, poll_s=POLL_S)


class BeforeTheSwitch(TakeoverCase):

    def test_nothing_stops_until_all_voters_agree(self):
        machines = first, second, third = self.ensemble()
        servers = [machine.pids('java') for machine in machines]
        self.assertIn('takeover prepare', first.takeover('start', code=4).err)
        self.prepare(machines[:2])
        third.prepare()

        for said in self.on_all(machines[:2], 'start', '--wait', 3, code=7):
            self.assertRegex(said, 'nothing was stopped.*takeover start` on servers? .*3')

        waiting = [machine.begin('start') for machine in machines]
        await_progress(first, 'Server 3 has another peer secret')
        await_progress(third, 'Server 1 has another peer secret')
        waiting[2].send_signal(signal.SIGINT)
        self.finished(third, waiting[2], -signal.SIGINT)
        self.assertIn('ZooKeeper serves', second.takeover('abort').out)
        self.assertIn('aborted, and nothing was stopped', self.finished(second, waiting[1], 1))

        # The znode of a command that has died must let nobody pass.
        third.prepare('--secret-file', first.topod / 'peer.secret')
        killed = third.begin('start')
        await_progress(third, 'takeover start` on server 2')
        killed.kill()
        waiting[1] = second.begin('start')
        await_progress(second, 'Waiting for server 3 to confirm')
        self.assertEqual([machine.pids('java') for machine in machines], servers)

        waiting[2] = third.begin('start')
        for each in zip(machines, waiting):
            self.assertIn('topod serves', self.finished(*each))

    def test_an_edited_configuration_is_noticed(self):
        machines = first, *_ = self.ensemble()
        self.prepare(machines)
        text = first.config.read_text()
        first.config.write_text(text + 'maxClientCnxns=7\n')
        self.assertIn('settings have changed', first.takeover('start', code=6).err)
        first.config.write_text(text.replace('server.3', '#'))
        self.assertIn('runs with the voters 1, 2, 3', first.prepare(code=6).err)
        first.config.write_text(text + 'dataLogDir=elsewhere\n')
        self.assertIn('Undo that edit', first.prepare(code=6).err)
        self.assertEqual(first.product(), 'zookeeper')

    def test_a_stopped_voter_and_the_plan_of_another_server_are_noticed(self):
        first, second, third = self.ensemble()
        third.kill('java')
        for machine in first, second:
            machine.await_product('zookeeper')
        self.assertIn('cannot be reached on server 3', first.prepare().err)
        self.assertIn(f'is running with {third.config}. Start it', third.prepare(code=4).err)
        self.assertIn('has not taken over', first.takeover('finish', code=4).err)
        second.topod = first.topod
        self.assertIn(f'plan for the server of {first.config}', second.prepare(code=6).err)

    def test_commands_and_ports_that_cannot_work_are_refused_in_time(self):
        server = self.standalone()
        self.assertIn('No such file', server.takeover('prepare', server.home / 'no.cfg',
                                                      code=None).err)
        script = server.home / 'zkServer.sh'
        stop, start = f'sh {server.home}/stop', f'{script} start'

        def prepare(stop, start, code=2):
            return server.takeover('prepare', server.config, '--stop-command', stop,
                                   '--start-command', start, code=code).err
        self.assertRegex(prepare(f'{stop}; fi', 'true'), 'syntax is wrong.*--stop-command')
        self.assertRegex(prepare('no-such-program stop', 'true'), 'is missing.*--stop-command')
        self.assertRegex(prepare(stop, start), 'zkServer.sh is missing.*--start-command')
        self.assertRegex(prepare(stop, f"sh -c '{start}'"), 'zkServer.sh is missing')
        with socket.create_server((LOOPBACK, 0)) as other:
            overrides = self.folder / 'overrides'
            overrides.write_text(f'metricsProvider.httpPort={other.getsockname()[1]}\n')
            self.assertIn('another program', server.prepare('--settings', overrides, code=6).err)
        overrides.write_text('dataDir=/elsewhere\n')
        self.assertIn('cannot change dataDir', server.prepare('--settings', overrides, code=2).err)
        self.assertEqual(server.product(), 'zookeeper')

        script.write_text('#!/bin/sh\nexit 3\n')
        script.chmod(0o755)
        prepare(f'cd / && UNUSED=1 {stop}', start, code=0)
        self.switch([server])
        script.rename(server.home / 'removed')
        self.assertIn('Correct startCommand', server.takeover('back', code=2).err)
        self.assertEqual(server.product(), 'topod')
        (server.home / 'removed').rename(script)
        plan = server.topod / 'takeover.plan'
        plan.write_text(plan.read_text().replace('.jar\n', '-removed.jar\n'))
        self.assertIn('-removed.jar, which is gone', server.takeover('back', code=2).err)
        self.assertIn('start` did not start it (exit status 3)',
                      server.takeover('back', '--yes', code=1).err)
        self.boot([server])


class DuringTheSwitch(TakeoverCase):

    def test_a_voter_that_cannot_stop_zookeeper_sends_all_back_with_their_sessions(self):
        machines = first, _, third = self.ensemble()
        writer = self.writer(machines)
        self.prepare(machines)
        stop = (third.home / 'stop').read_text()
        (third.home / 'stop').write_text('exit 5')
        outputs = self.on_all(machines, 'start', code=1)
        self.assertIn('its stop command exited with 5', outputs[2])
        self.assertRegex(outputs[0], 'runs ZooKeeper again: topod found no leader')
        for machine in machines:
            machine.await_product('zookeeper')
            self.assertEqual(list((machine.topod / 'data').iterdir()), [])
        self.assertEqual(list(first.data_dir.glob('version-2/before-topod*')), [])
        writer.await_more()

        (third.home / 'stop').write_text(stop)
        self.switch(machines)
        self.assert_nothing_lost(writer)

    def test_a_dropped_terminal_does_not_strand_the_command(self):
        machines = first, *others = self.ensemble()
        self.prepare(machines)
        terminal, line = pty.openpty()
        command = subprocess.Popen(['setsid', '--ctty', '--wait', topoctl_binary(), 'takeover',
                                    'start', '--dir', first.topod],
                                   stdin=line, stdout=line, stderr=line)
        self.addCleanup(command.kill)
        os.close(line)
        await_progress(first, 'Waiting for')
        os.close(terminal)
        again = first.begin('start')
        self.assertIn('Waiting for another takeover command', again.stdout.readline())
        self.on_all(others, 'start')
        command.wait(DEADLINE)
        await_progress(first, "s after ZooKeeper's stop")
        self.assertIn('topod serves as server 1.', self.finished(first, again))


class AfterTheSwitch(TakeoverCase):

    def setUp(self):
        super().setUp()
        self.machines = self.ensemble()
        self.load = self.writer(self.machines)
        self.prepare(self.machines)
        self.switch(self.machines)
        self.load.await_more()

    def test_zookeeper_cannot_start_and_an_abort_is_refused(self):
        first = self.machines[0]
        self.assertIn('takeover back', first.takeover('abort', code=6).err)
        self.assertIn('already been stopped', first.prepare(code=6).err)
        for machine in self.machines:
            machine.kill('topod')
        self.assertIn('takeover back', first.takeover('abort', code=6).err)
        for machine in self.machines:
            machine.start_zookeeper()
        for machine in self.machines:
            await_that(lambda: 'invalid magic number' in (machine.home / 'log').read_text()
                       and not machine.pids('java'), machine.logs, poll_s=POLL_S)
        self.switch(self.machines)
        self.assert_nothing_lost(self.load)

    def test_the_way_back_works_one_by_one_while_topod_is_down_and_a_member_lags(self):
        first, second, third = self.machines
        first.kill('topod')
        self.load.await_more()
        second.kill('topod')
        third.kill('topod')
        self.assertIn('Run the same command on servers 2, 3', first.takeover('back').out)
        self.assertIn('ZooKeeper serves', second.takeover('back').out)
        self.load.await_more()
        self.assertIn('ZooKeeper serves', third.takeover('back').out)
        self.assertIn('ZooKeeper serves', third.takeover('back').out)
        self.assert_nothing_lost(self.load)
        self.assertEqual(all_znodes(first), all_znodes(third))

    def test_a_machine_that_has_returned_alone_joins_again(self):
        first, second, third = self.machines
        self.assertFalse(first.takeover('back', '-o', 'json').json['serves'])
        self.load.await_more()
        self.assertIn('this server joins them', first.takeover('start').out)
        first.tool('status', '--wait')
        second.kill('topod')
        self.load.await_more()
        self.go_back([first, third])
        self.assert_nothing_lost(self.load)

    def test_a_member_without_its_data_returns_only_after_the_others(self):
        first, *others = self.machines
        first.kill('topod')
        subprocess.run(['rm', '-r', first.topod / 'data'], check=True)
        self.assertIn('Return on the other voters first', first.takeover('back', code=6).err)
        self.assertEqual(first.pids('java'), [])

        # Without a leader, the restarted member stays empty.
        for machine in others:
            machine.kill('topod')
        server = first.start_topod()
        await_that(first.status, first.logs, poll_s=POLL_S)
        self.assertIn('it has none yet', first.takeover('back', code=6).err)
        self.assertIsNone(server.poll())

        self.go_back(others)
        self.go_back([first])
        self.assert_nothing_lost(self.load)
        self.assertEqual(all_znodes(first), all_znodes(others[0]))

    def test_other_voters_are_refused_before_anything_stops(self):
        first = self.machines[0]
        server = first.pids('topod')
        first.tool('member', 'remove', 3, '--yes')
        self.assertRegex(first.takeover('back', code=6).err, 'voters 1, 2, but .* names 1, 2, 3')
        self.assertEqual(first.pids('topod'), server)

    def test_a_proxy_and_a_moved_member_need_consent(self):
        first, _, third = self.machines
        with Proxy(first.address) as proxy:
            WireClient(proxy).close()
            self.assertRegex(first.takeover('back', code=2).err, 'topoctl proxy.*--yes')
        third.quorum_port, third.election_port = free_ports(2)
        first.tool('member', 'move', f'server.3={third.line()}', '--yes')
        self.assertIn('server 3 must be reachable at the earlier address',
                      first.takeover('back', code=2).err)
        self.assertEqual(first.product(), 'topod')

    def test_a_member_that_missed_the_return_is_sent_back_and_edits_are_listed(self):
        first, *others = self.machines
        with (first.topod / 'topod.cfg').open('a') as config:
            config.write('maxClientCnxns=77\n')
        first.kill('topod')
        self.go_back(others)
        refused = first.takeover('start', code=6)
        self.assertIn('The other voters run ZooKeeper', refused.out)
        self.assertIn('takeover back', refused.err)
        self.go_back([first])
        outputs = self.on_all(self.machines, 'start')
        self.assertIn('settings of its last run: maxClientCnxns.', outputs[0])
        self.assertNotIn('last run', outputs[1])
        self.assert_nothing_lost(self.load)

    def test_after_finish_only_younger_sessions_expire(self):
        first = self.machines[0]

        def notes():
            return [one['id'] for one in first.tool('doctor', '-o', 'json', code=None).json]
        self.assertIn('takeover.unfinished', notes())
        self.assertTrue(first.takeover('finish', '-o', 'json').json['changed'])
        self.assertFalse(self.machines[1].takeover('finish', '-o', 'json').json['changed'])
        self.assertNotIn('takeover.unfinished', notes())
        young = self.enterContext(WireClient(first, timeout_ms=600_000))
        server = first.pids('topod')
        self.assertRegex(first.takeover('back', code=2).err, 'random password.*1 in all.*--yes')
        self.assertEqual(first.pids('topod'), server)

        self.go_back(self.machines, '--yes')
        self.assert_nothing_lost(self.load)
        with WireClient(first, **young.credentials) as resumed:
            self.assertEqual(resumed.session_id, 0)
