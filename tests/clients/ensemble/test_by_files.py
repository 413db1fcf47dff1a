"""Files that are edited as ZooKeeper's operators do it, and one server after the other restarted.

Clients write all the time. Whom the files add becomes a member. All else stays as the data have it,
and topoctl doctor says by which command it becomes as the files say.
"""

import urllib.request

from harness.server import LOOPBACK, free_ports
from harness.wire import WireClient

from .by_files import FilesCase, await_that, voters


class Edits(FilesCase):

    def setUp(self):
        super().setUp()
        self.config['skipACL'] = 'yes'

    def follow_doctor(self, command):
        self.assertIn(f'if the file is right: topoctl {command}', self.doctor())
        self.tool(*command.split(), '--yes')

    def test_one_becomes_three(self):
        self.found([1])
        self.edit([1, 2, 3])
        self.check(voters(1, 2, 3))

    def test_three_become_five(self):
        self.found([1, 2, 3])
        self.edit([1, 2, 3, 4, 5], order=[5, 2, 4, 1, 3])
        self.check(voters(1, 2, 3, 4, 5))
        self.assertNotIn('differs', self.doctor())

    def test_three_become_five_whose_new_machines_come_last(self):
        self.found([1, 2, 3])
        self.edit([1, 2, 3, 4, 5], order=[3, 1, 2, 4, 5])
        self.check(voters(1, 2, 3, 4, 5))

    def test_an_observer_joins(self):
        self.found([1, 2, 3])
        self.edit([1, 2, 3, 4], observers=[4])
        self.check(voters(1, 2, 3) | {4: 'observer'})

    def test_five_become_three(self):
        self.found([1, 2, 3, 4, 5])
        self.edit([1, 2, 3], order=[2, 3, 1])
        for number in (4, 5):
            self.members[number].stop()
        self.writer.await_progress(20)
        self.assertEqual(self.agreed(), voters(1, 2, 3, 4, 5))
        self.follow_doctor('member remove 4 5')
        self.check(voters(1, 2, 3))

    def test_one_is_replaced(self):
        self.found([1, 2, 3])
        self.edit([1, 2, 4], order=[1, 4, 2])
        self.members[3].stop()
        # The leader is one now whose file was edited.
        self.await_agreed(voters(1, 2, 3, 4))
        self.follow_doctor('member remove 3')
        self.check(voters(1, 2, 4))

    def test_one_turns_into_an_observer(self):
        self.found([1, 2, 3])
        self.edit([1, 2, 3], order=[3, 1, 2], observers=[3])
        self.assertEqual(self.agreed(), voters(1, 2, 3))
        self.follow_doctor('member demote 3')
        self.check(voters(1, 2) | {3: 'observer'})

    def test_all_get_other_addresses_and_ports_for_their_peers(self):
        self.found([1, 2, 3])
        for number in (1, 2, 3):
            self.give_ports(number, host='localhost', keeps_client_port=True)
        self.edit([1, 2, 3], order=[2, 1, 3])
        self.assertIn('if the file is right: topoctl member move 1=', self.doctor())
        self.tool('member', 'move', *(f'{one}={self.lines[one]}' for one in (1, 2, 3)))
        self.check(voters(1, 2, 3))
        self.assertNotIn('differs', self.doctor())

    def test_one_gets_another_port_for_its_clients(self):
        self.found([1, 2, 3])
        self.lines[2] = f'{self.lines[2].rpartition(":")[0]}:{free_ports(1)[0]}'
        self.edit([1, 2, 3])
        self.check(voters(1, 2, 3))
        self.assertIn('if the file is right: topoctl member move 2=', self.doctor())

    def test_a_file_that_differs_is_told_in_the_log_and_by_a_metric(self):
        self.found([1, 2, 3])
        port, = free_ports(1)
        self.config |= {'metricsProvider.httpHost': LOOPBACK, 'metricsProvider.httpPort': port}
        for listed, differs in (([1, 2, 3], 0), ([1, 2], 1)):
            self.edit(listed, order=[1])
            with urllib.request.urlopen(f'http://{LOOPBACK}:{port}/metrics') as page:
                self.assertIn(f'\ntopod_file_differs {differs}\n', page.read().decode())
        self.await_log(1, 'differsIn=3')


class BeforeMembersChange(FilesCase):
    """The data have no configuration: those of the first release, or any in their first moments."""

    def setUp(self):
        super().setUp()
        self.config['featureLevelMax'] = 1

    def test_longer_lists_stop_nothing_and_count_once_the_level_allows_it(self):
        self.found([1, 2, 3])
        self.edit([1, 2, 3, 4, 5])
        self.await_log(1, 'lists other voters, weights or groups than the stored membership')
        self.assertRegex(self.doctor(), 'takes precedence: servers 1,2,3(.|\n)*featureLevelMax')
        self.config['featureLevelMax'] = 3
        self.edit([1, 2, 3, 4, 5], order=[4, 2, 5, 1, 3])
        self.check(voters(1, 2, 3, 4, 5))

    def test_files_are_edited_and_the_level_is_raised_in_one_round(self):
        self.found([1, 2, 3])
        self.config['featureLevelMax'] = 3
        self.edit([1, 2, 3, 4, 5], order=[2, 3, 1, 5, 4])
        self.check(voters(1, 2, 3, 4, 5))

    def test_a_voter_whose_file_calls_it_an_observer_goes_on_voting(self):
        self.found([1, 2, 3])
        self.edit([1, 2, 3], observers=[3])
        self.members[1].stop()
        self.writer.await_progress(20)
        self.check_writes()


class SingleServers(FilesCase):
    """Their data do not know where they are: they have served without a server line, which makes
    them server 1, or at feature level 1."""

    def serve_alone(self, number, *paths):
        member = self.launch(number, [] if number == 1 else [number])
        await_that(member.mode, f'{number} serves')
        with WireClient(member) as client:
            for path in paths:
                client.create(path)
        member.kill()

    def check_all_vote_and_have(self, path):
        self.await_agreed(voters(1, 2, 3))
        self.await_all_serve()
        for member in self.running():
            with WireClient(member) as client:
                client.sync()
                self.assertIn(path[1:], client.get_children('/'))

    def test_one_serves_when_the_others_have_answered_and_they_get_its_data(self):
        self.serve_alone(1, '/kept')
        for number in (1, 2):
            self.launch(number, [1, 2, 3])
        self.await_log(2, 'an existing ensemble knows this server')
        self.await_log(1, 'has data from when it was standalone')
        self.assertIsNone(self.members[1].mode())
        self.assertIn('waits until the other configured voters confirm', self.doctor())
        self.launch(3, [1, 2, 3])
        self.check_all_vote_and_have('/kept')

    def test_of_two_none_serves_until_one_is_emptied(self):
        self.serve_alone(1, '/kept', '/more')
        self.config['featureLevelMax'] = 1
        self.serve_alone(3)
        del self.config['featureLevelMax']
        for number in (1, 2, 3):
            self.launch(number, [1, 2, 3])
        self.await_log(2, 'an existing ensemble knows this server')
        await_that(lambda: any('another ensemble' in one.log_text() for one in self.running()),
                   'they refuse each other')
        await_that(lambda: all('Own data' in self.members[one].status() for one in (1, 3)),
                   'both wait')
        self.assertEqual([one.mode() for one in self.running()], [None] * 3)
        self.assertRegex(self.doctor(), f'{self.members[3].address}.*has separate data')
        self.lose_disk(3)
        self.launch(3, [1, 2, 3])
        self.check_all_vote_and_have('/kept')

    def test_one_with_data_of_the_first_release_stays_the_only_voter_until_it_is_allowed_more(self):
        self.config['featureLevelMax'] = 1
        self.serve_alone(1, '/kept')
        for number in (1, 2, 3):
            self.launch(number, [1, 2, 3])
        self.await_all_serve()
        self.assertRegex(self.doctor(), 'takes precedence: servers 1\\b')
        self.config['featureLevelMax'] = 3
        for number in (1, 2, 3):
            self.launch(number, [1, 2, 3])
        self.check_all_vote_and_have('/kept')
