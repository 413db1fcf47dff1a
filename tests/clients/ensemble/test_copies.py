"""A member's machine is cloned. The copy gives up its vote for good; the original never does."""

import os
import shutil
import unittest
import unittest.mock

from harness import burden
from harness.awaiting import await_log
from harness.ensemble import Ensemble, Member
from harness.server import LOOPBACK, START_DEADLINE, free_ports
from harness.wire import WireClient
from topoctl.tool import run_tool

EXIT_DAMAGED = 3


def setUpModule():
    # An original that is silent for a second loses its link to the copy, and then nobody can tell.
    unittest.enterModuleContext(unittest.mock.patch.dict(os.environ, {burden.MARK: ''}))


class CopiesTest(unittest.TestCase):

    def setUp(self):
        self.ensemble = Ensemble(3)
        self.addCleanup(self.ensemble.close)
        self.ensemble.start()
        self.leader = self.ensemble.leader()
        self.original, self.third = self.ensemble.others(self.leader)
        with WireClient(self.original) as client:
            client.create('/before')

    def clone(self, member, keeps_address=False):
        """Of a member that is stopped or paused."""
        config = dict(member.config)
        port = member.port
        if not keeps_address:
            port, peers, elections = free_ports(3)
            config[f'server.{member.number}'] = f'{LOOPBACK}:{peers}:{elections};{LOOPBACK}:{port}'
        copy = Member(member.number, config)
        self.addCleanup(copy.close)
        copy.port = port
        shutil.copytree(member.data_dir, copy.data_dir, dirs_exist_ok=True)
        return copy

    def clone_running(self, member):
        member.pause()
        copy = self.clone(member)
        member.resume()
        with WireClient(member) as client:  # the others have heard it again
            client.create('/after')
        self.ensemble.await_all_serve()
        self.ensemble.await_links()
        return copy

    def check_exits(self, copy):
        copy.launch()
        self.assertEqual(copy.process.wait(START_DEADLINE), EXIT_DAMAGED)
        copy.kill()  # the harness forgets the process

    def test_the_copy_exits_and_does_not_start_again(self):
        copy = self.clone_running(self.original)
        self.third.stop()
        self.check_exits(copy)
        self.assertIn('this server is a copy of a running member', copy.log_text())
        await_log(self.leader, 'runs on a copy of its data directory')
        with WireClient(self.original) as client:
            client.create('/acknowledged')

        self.leader.kill()
        self.original.kill()
        self.third.launch()
        self.check_exits(copy)
        self.assertIn('has given up its vote', copy.log_text())

        self.original.start()
        self.ensemble.await_all_serve()
        with WireClient(self.third) as client:
            client.sync()
            self.assertIn('acknowledged', client.get_children('/'))
        saved = copy.folder / 'saved'
        run_tool('backup', '--data-dir', copy.data_dir / 'damaged-1', saved)
        self.assertTrue((saved / 'manifest.json').exists())

    def test_a_copy_that_ignores_the_mark_has_no_vote(self):
        copy = self.clone_running(self.original)
        self.check_exits(copy)
        (copy.data_dir / 'copied').unlink()
        copy.launch()
        await_log(copy, 'stop one of the two')
        self.assertEqual(copy.log_text().count('waiting for a member that still has it'), 1)

    def test_the_original_does_not_give_up_when_the_copy_came_first(self):
        self.original.stop()
        copy = self.clone(self.original)
        copy.start()
        self.ensemble.await_that(lambda: copy.figures()['linked_peers'] == '2', 'it is linked')
        self.original.launch()
        await_log(self.original, 'stop one of the two')
        self.assertTrue(copy.is_alive())
        copy.kill()
        self.original.await_start()
        self.assertEqual(self.original.figures()['votes'], '1')

    def test_a_machine_that_moves_with_its_address_keeps_its_vote(self):
        self.original.kill()
        moved = self.clone(self.original, keeps_address=True)
        moved.start()
        self.assertEqual(moved.figures()['votes'], '1')
