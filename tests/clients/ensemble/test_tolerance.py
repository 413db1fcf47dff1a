"""Five voters keep every write, and take new ones, while two of them are silent."""

import unittest

from harness.ensemble import Ensemble
from harness.wire import WireClient

# syncLimit outlasts the test, so only the followers' suspicion can replace a silent leader.
CONFIG = {'syncLimit': 1_200}


class Tolerance(unittest.TestCase):

    def test_five_voters_outlast_two_silent_leaders(self):
        with Ensemble(5, config=CONFIG) as ensemble:
            ensemble.await_links()
            for name in ('first', 'second'):
                leader = ensemble.leader()
                with WireClient(leader) as client:
                    client.create(f'/{name}')
                leader.pause()
            with WireClient(ensemble.leader()) as client:
                client.create('/third')
                self.assertCountEqual(client.get_children('/'),
                                      ['first', 'second', 'third', 'zookeeper'])
