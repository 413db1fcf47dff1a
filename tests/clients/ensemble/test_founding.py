"""Never an empty tree in the place of one with data, and never two: whichever disks are lost, and
whoever comes back."""

from harness.wire import WireClient
from topoctl.tool import run_tool

from .by_files import FilesCase, await_that, voters


class Founding(FilesCase):

    def setUp(self):
        super().setUp()
        self.config['skipACL'] = 'yes'

    def test_a_founder_that_lost_its_disk_begins_no_empty_tree_though_nobody_calls_it(self):
        self.found([1])
        for number in (2, 3):
            self.launch(number, [1, 2, 3])
        file = self.members[1].folder / 'zoo.cfg'
        added = self.tool('member', 'add', 2, 3, '--topod-config', file)
        self.assertIn(f'Wrote beginsEmpty=false into {file}', added.err + added.out)
        self.assertTrue(file.read_text().endswith('\nbeginsEmpty=false\n'))
        # Until its next start.
        self.await_log(1, 'would start with an empty tree if it lost its disk')
        self.assertIn('would start with an empty tree if it lost its disk', self.doctor())
        self.writer.finish()
        for member in self.running():
            member.kill()
        self.lose_disk(1)
        self.config['beginsEmpty'] = 'false'
        founder = self.launch(1, [1])
        self.await_log(1, 'waiting for members with data')
        self.assertIsNone(founder.mode())
        for number in (2, 3):
            self.members[number].launch()
        self.check_writes()
        self.assertNotIn('would start with an empty tree', self.doctor())

    def test_emptied_former_members_found_nothing_beside_those_who_call_them(self):
        self.found([1, 2, 3])
        self.launch(4, [1, 2, 3, 4], observers=[4])
        self.tool('member', 'add', 4, '--yes')
        self.tool('member', 'promote', 4, '--yes')
        self.tool('member', 'remove', 1, 2, 3, '--yes')
        self.writer.finish()
        for number in (1, 2, 3):
            self.lose_disk(number)
        for number in (1, 2, 3):
            self.launch(number, [1, 2, 3])
        self.check_writes()
        self.assertEqual(self.agreed(), voters(4))

    def test_a_majority_that_was_given_up_serves_no_more_when_it_returns(self):
        self.found([1, 2, 3])
        self.writer.finish()
        for member in self.running():
            member.stop()
        survivor = self.members[2]
        run_tool('member', 'recover', '--data-dir', survivor.data_dir, '--lost', '1,3', '--yes')
        lost = [self.launch(number, [1, 2, 3]) for number in (1, 3)]
        self.await_all_serve()
        survivor.start()

        def await_given_up():
            for member in lost:
                await_that(lambda: 'Given up' in member.status() and not member.mode(),
                           f'{member.number} knows that it was given up')

        await_given_up()
        self.await_log(1, 'this server has stopped serving')
        self.assertIn('replaced by another one through topoctl member recover', self.doctor())
        with WireClient(survivor) as client:
            client.create('/later')
        # With an empty disk it joins the new ensemble; with its own it remembers what it was told.
        self.lose_disk(3)
        lost.pop().start()
        survivor.stop()
        self.members[3].stop()
        self.launch(1, [1, 2, 3])
        await_given_up()
