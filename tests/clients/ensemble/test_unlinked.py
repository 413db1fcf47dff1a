"""Two followers cannot reach each other, so their leader must neither stop nor be removed."""

import unittest

from harness import network
from harness.awaiting import DEADLINE_S, await_that
from harness.network import Network, NetworkEnsemble
from topoctl.tool import run_tool

from .changing import SUPER
from .test_maintenance import WITH_SUPERUSER


@unittest.skipUnless(network.available(), 'network namespaces need root')
class Unlinked(unittest.TestCase):

    def tool(self, *words, code=0):
        return run_tool('--servers', self.ensemble.hosts, '--auth-file', '-', *words, code=code,
                        stdin=f'digest:{SUPER}\n'.encode(),
                        within=('ip', 'netns', 'exec', self.ensemble.network.name(4)))

    def await_output(self, text, *words):
        def answer():
            done = self.tool(*words, code=None)
            return text in done.out + done.err and done
        return await_that(answer, f'{words} says "{text}"')

    def test_every_command_counts_a_link_that_is_still_open_but_silent(self):
        config = WITH_SUPERUSER | {'reconfigEnabled': 'true', 'syncLimit': 2000}
        self.ensemble = self.enterContext(
            NetworkEnsemble(3, config, lambda count: Network(count + 1)))
        self.tool('doctor', '--wait', code=None)
        leader = self.ensemble.leader()
        one, other = (member.number for member in self.ensemble.others(leader))
        self.ensemble.network.cut_off(one, [other])
        why = f'servers {one} and {other} cannot reach each other'
        self.assertEqual(self.await_output(why, 'member', 'can-stop', leader.number).code, 7)
        self.assertNotIn('good.quorum', self.await_output(why, 'doctor', '-o', 'json').out)
        self.await_output('link.lost', 'doctor', '-o', 'json')
        for change in ('remove', 'demote'):
            self.tool('member', change, leader.number, '--yes', '--wait', 0, code=3)
        self.assertEqual(self.tool('member', 'list').out.count('voter'), 3)
        self.ensemble.network.heal()
        self.tool('member', 'can-stop', leader.number, '--wait', DEADLINE_S)
