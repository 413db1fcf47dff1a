"""topoctl member restart, for servers that topoctl itself has started."""

import json

from topoctl.tool import DEADLINE

from .machines import MachinesCase


class Restart(MachinesCase):

    def test_members_that_restart_together_take_turns(self):
        machines = self.three()
        before = [machine.pids() for machine in machines]
        for command in [machine.begin('member', 'restart') for machine in machines]:
            out, err = command.communicate(timeout=DEADLINE)
            self.assertEqual(command.returncode, 0, err)
            self.assertIn('has caught up', out)
        for machine, pids in zip(machines, before):
            self.assertNotIn(machine.pids(), ([], pids))
        record = map(json.loads, machines[0].tool('record').out.splitlines())
        events = sorted((line['t'], line['event']) for line in record
                        if line.get('event') in ('start', 'stop'))
        self.assertEqual([name for _, name in events[-6:]], 3 * ['stop', 'start'])

    def test_it_waits_for_a_member_that_is_down(self):
        first, second, _ = self.three()
        before = first.pids()
        second.kill()
        self.assertIn('was not restarted', first.tool('member', 'restart', '--wait', 0, code=7).err)
        waiting = first.begin('member', 'restart')
        self.assertIn('Server 1 waits', waiting.stderr.readline())
        self.assertEqual(first.pids(), before)
        second.tool('member', 'restart', '--wait', '10m')
        self.assertEqual(waiting.wait(DEADLINE), 0)
        self.assertNotEqual(first.pids(), before)

    def test_a_suspended_member_restarts_after_the_time_of_an_election(self):
        *_, third = self.three()
        before = third.pids()
        third.pause()
        restart = third.begin('--request-timeout', 1, 'member', 'restart')
        # The reason varies, because the other two may still be electing a leader.
        self.assertIn('Server 3 waits', restart.stderr.readline())
        self.assertEqual(restart.wait(DEADLINE), 0)
        self.assertNotIn(third.pids(), ([], before))

    def test_a_server_keeps_running_unless_it_can_and_should_restart(self):
        machine = self.machine()
        machine.init()
        before, settings = machine.pids(), machine.config.read_text()
        self.assertIn('--force', machine.tool('member', 'restart', code=7).err)
        self.assertFalse(
            machine.tool('member', 'restart', '--if-upgraded', '-o', 'json').json['changed'])
        for line in ('tickTime=soon', f'digestUsersFile={self.folder}/missing',
                     f'dataLogDir={self.folder}/elsewhere'):
            machine.config.write_text(f'{settings}\n{line}\n')
            machine.tool('member', 'restart', code=2)
        self.assertEqual(machine.pids(), before)
        machine.config.write_text(settings)
        machine.tool('member', 'restart', '--force')
        self.assertNotEqual(machine.pids(), before)
        machine.restart_with()
        self.assertIn('neither systemd nor topoctl',
                      machine.tool('member', 'restart', '--force', code=2).err)
