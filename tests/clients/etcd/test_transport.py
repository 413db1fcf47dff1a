"""etcd's Go client with large concurrent requests, watch fragments and require-leader."""

import pathlib

from go_client.build import GoProgram
from harness.ensemble import Ensemble
from harness.tap import TapCase

from .serving import EtcdCase, await_writes


class Transport(EtcdCase, TapCase):

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.program = GoProgram(pathlib.Path(__file__).parent / 'transport')
        cls.addClassCleanup(cls.program.remove)

    def _take(self, line):
        if line == '# cut the member off':
            self.cut_off()
        return super()._take(line)

    def test_concurrent_large_puts_on_one_connection_succeed(self):
        self.run_program(self.program.path, self.endpoints, 'largeputs')

    def test_fragments_fit_the_receive_limit_of_a_client(self):
        self.run_program(self.program.path, self.endpoints, 'fragments')

    def check_require_leader(self, choose_member):
        # The hold outlasts the client's deadline, so only require-leader can end its calls.
        with Ensemble(3, config={'failoverHoldMs': 600_000}) as ensemble:
            await_writes(ensemble.members)
            member = choose_member(ensemble)
            self.cut_off = lambda: [other.pause() for other in ensemble.others(member)]
            self.run_program(self.program.path, member.address, 'requireleader')

    def test_require_leader_fails_on_a_follower_that_is_cut_off(self):
        self.check_require_leader(lambda ensemble: ensemble.others(ensemble.leader())[0])

    def test_require_leader_fails_on_a_leader_that_is_cut_off(self):
        self.check_require_leader(Ensemble.leader)
