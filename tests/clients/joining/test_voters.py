"""After servers join and leave, the number of voters is the largest odd number possible."""

import concurrent.futures

from harness.awaiting import await_that

from .machines import MachinesCase


def voters_seen_by(machine):
    return {number for number, votes in machine.members().items() if votes}


class Voters(MachinesCase):

    def grown_to(self, count):
        """The machines by their numbers."""
        machines = dict(enumerate(self.three(), 1))
        for number in range(4, count + 1):
            machines[number] = self.machine()
            machines[number].join(machines[1].invite())
        return machines

    def leader_seen_by(self, machine):
        status = machine.tool('status', '-o', 'json', code=None).json
        return next(one['id'] for one in status if one.get('role') == 'leader')

    def test_the_standby_votes_when_the_leader_leaves(self):
        machines = self.grown_to(4)
        leader = self.leader_seen_by(machines[1])
        self.assertIn('Server 4 is now a voter.', machines.pop(leader).tool('leave').out)
        self.assertEqual(voters_seen_by(machines[4]), set(machines))
        machines[min(machines)].kill()
        machines[4].await_serving()
        await_that(lambda: machines[4].tool('put', '/after', 'x', code=None).code == 0, 'a write')

    def test_the_standby_votes_when_a_lost_server_is_removed(self):
        machines = self.grown_to(4)
        machines[2].kill()
        machines[1].await_serving()
        machines[1].tool('member', 'remove', 2)
        self.assertEqual(machines[1].members(), {1: True, 3: True, 4: True})

    def test_five_shrink_to_one(self):
        machines = self.grown_to(5)
        for wanted in (3, 3, 1, 1):
            leaver = min(voters_seen_by(machines[max(machines)]))
            machines.pop(leaver).tool('leave', '--yes')
            self.assertEqual(len(voters_seen_by(machines[max(machines)])), wanted)

    def test_of_two_servers_that_leave_at_once_the_second_needs_consent(self):
        machines = self.grown_to(4)
        with concurrent.futures.ThreadPoolExecutor() as threads:
            answers = list(threads.map(lambda number: machines[number].tool('leave', code=None),
                                       (1, 2)))
        self.assertEqual(sorted(one.code for one in answers), [0, 2], [one.err for one in answers])
        self.assertEqual(len(voters_seen_by(machines[3])), 3)

    def test_the_server_list_after_two_leaves_at_once_has_only_members(self):
        machines = self.grown_to(3)
        with concurrent.futures.ThreadPoolExecutor() as threads:
            notes = ''.join(threads.map(lambda number: machines[number].tool('leave', '--yes').err,
                                        (1, 2)))
        self.assertIn(f'Prometheus: {machines[3].address}\n', notes)

    def test_a_frozen_standby_replaces_no_voter_without_consent(self):
        machines = self.grown_to(4)
        machines[4].pause()
        await_that(lambda: any(f'{word} 4: ' in machines[1].tool('four', 'srvr').out
                               for word in ('Silent', 'Lost')), 'the silence is noticed')
        refused = machines[2].tool('--request-timeout', 20, 'leave', code=2)
        self.assertIn('fault tolerance drops', refused.err)
        self.assertEqual(voters_seen_by(machines[1]), {1, 2, 3})

    def test_the_last_voter_stays_while_its_standby_is_down(self):
        machines = self.grown_to(3)
        machines[3].tool('leave', '--yes')
        (voter,) = voters_seen_by(machines[1])
        machines[3 - voter].kill()
        await_that(lambda: f'Lost {3 - voter}: ' in machines[voter].tool('four', 'srvr').out,
                   'the loss is noticed')
        self.assertIn(f'server {3 - voter}, the standby, is down',
                      machines[voter].tool('leave', '--yes', code=2).err)

    def test_a_server_that_is_down_is_the_one_that_stops_voting(self):
        machines = self.grown_to(5)
        machines[2].kill()
        machines[3].await_serving()
        machines[3].tool('leave', '--yes')
        self.assertEqual(machines[1].members(), {1: True, 2: False, 4: True, 5: True})

    def test_an_observer_that_the_operator_chose_stays_one(self):
        machines = self.grown_to(4)
        machines[1].tool('member', 'demote', 4)
        self.assertIn('when the next server joins', self.machine().join(machines[1].invite()).out)
        machines[2].tool('leave')
        self.assertEqual(machines[1].members(), {1: True, 3: True, 4: False, 5: True})
        self.machine().join(machines[1].invite('--replace', 4))
        machines[3].tool('leave', '--yes')
        self.assertEqual(len(voters_seen_by(machines[1]) & {1, 5}), 1)
        self.assertFalse(machines[1].members()[6])

    def test_an_observer_that_an_earlier_version_let_join_is_a_standby(self):
        machines = self.grown_to(4)
        machines[1].tool('put', '/zookeeper/standby', '')
        machines[2].tool('leave')
        self.assertEqual(voters_seen_by(machines[1]), {1, 3, 4})

    def test_a_server_that_has_left_is_dialed_no_more(self):
        machines = self.grown_to(4)
        gone = machines.pop(1)
        gone.tool('leave')
        for machine in machines.values():
            await_that(lambda m=machine: 'Peer 1:' not in m.tool('four', 'srvr').out,
                       'server 1 is not listed')
        machines[4].kill()
        machines[4].start()
        await_that(lambda: 'Mode: ' in (said := machines[4].tool('four', 'srvr', code=None).out)
                   and 'Peer 1:' not in said, 'nor after a restart, though its file names it')
