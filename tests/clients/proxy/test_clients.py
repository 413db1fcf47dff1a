"""Real clients keep their locks and watches through the proxy, whatever happens to a member."""

import unittest

from harness import network
from harness.awaiting import await_that
from proxy.holders import NAMES, Scene


@unittest.skipUnless(network.available(), 'network namespaces need root')
class Holders(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.scene = Scene()
        cls.addClassCleanup(cls.scene.close)
        cls.locks = cls.scene.start().locks(cls.scene.ensemble[1])

    def survive(self, kind, member):
        scene = self.scene
        other = scene.ensemble.others(member)[0]
        with scene.failure(kind, member):
            scene.change_watched(other)
            scene.await_progress()
            await_that(lambda: scene.used_member() is not member, 'the proxy has moved')
        self.assertEqual([holder.lost for holder in scene.holders], [None] * len(NAMES),
                         scene.proxy.log_text()[-2000:])
        self.assertEqual(len(self.locks), len(NAMES))
        self.assertEqual(scene.locks(other), self.locks)

    def test_the_member_in_use_freezes(self):
        self.survive('frozen', self.scene.used_member())

    def test_the_member_in_use_goes_silent(self):
        self.survive('silent', self.scene.used_member())

    def test_the_member_in_use_is_killed(self):
        self.survive('killed', self.scene.used_member())

    def test_a_rolling_restart(self):
        for member in self.scene.ensemble.members:
            self.survive('stopped', member)
