"""topoctl member: who the members are, and changing them while they serve."""

import base64
import hashlib
import unittest

from harness.ensemble import Ensemble, MemberOfEnsemble
from harness.server import LOOPBACK, Apache, free_ports

from .tool import run_tool

SUPER = 'super:test'
SUPER_DIGEST = 'super:' + base64.b64encode(hashlib.sha1(SUPER.encode()).digest()).decode()


class ApacheMember(MemberOfEnsemble, Apache):
    """One of an ensemble of ZooKeeper's servers."""


class MembersOfTopod(unittest.TestCase):

    def test_they_are_listed_as_they_are_configured(self):
        with Ensemble(2, 1) as ensemble:
            members = run_tool('--servers', ensemble.hosts, 'member', 'list', '-o', 'json').json
            self.assertEqual([(one['id'], one['votes']) for one in members],
                             [(1, True), (2, True), (3, False)])
            self.assertEqual([one['clients'] for one in members],
                             [member.address for member in ensemble.members])
            lines = run_tool('--servers', ensemble.hosts, 'member', 'list', '--lines').out
            for number in (1, 2, 3):
                key = f'server.{number}'
                self.assertIn(f'{key}={ensemble.config[key]}\n', lines)


class MembersOfZookeeper(unittest.TestCase):
    """Each test leaves three voters."""

    @classmethod
    def setUpClass(cls):
        cls.ensemble = Ensemble(3, make_member=ApacheMember, config={
            'reconfigEnabled': 'true', 'DigestAuthenticationProvider.superDigest': SUPER_DIGEST})
        cls.addClassCleanup(cls.ensemble.close)
        cls.ensemble.start()
        cls.follower = cls.ensemble.others(cls.ensemble.leader())[0]
        cls.line = cls.ensemble.config[f'server.{cls.follower.number}']

    def member(self, *arguments, auth=f'digest:{SUPER}\n', **named):
        return run_tool('--servers', self.ensemble.hosts, '--auth-file', '-', 'member', *arguments,
                        stdin=auth.encode(), **named)

    def voters(self):
        return [one['id'] for one in self.member('list', '-o', 'json').json if one['votes']]

    def test_a_voter_observes_and_votes_again(self):
        number = self.follower.number
        self.assertIn('fault tolerance drops', self.member('demote', number, code=2).err)
        self.assertEqual(self.voters(), [1, 2, 3])
        self.member('demote', number, '--yes')
        self.assertNotIn(number, self.voters())
        self.member('promote', number)
        self.assertEqual(self.voters(), [1, 2, 3])
        self.assertIn('unchanged', self.member('promote', number).out)

    def test_a_member_leaves_and_joins_again(self):
        number = self.follower.number
        self.member('remove', number, '--yes')
        self.assertNotIn(number, self.voters())
        self.member('add', f'{number}={self.line}')
        self.assertEqual(self.voters(), [1, 2, 3])

    def test_voters_that_do_not_run_are_waited_for_and_not_taken(self):
        ports = free_ports(9)
        new = [f'{4 + i}={LOOPBACK}:{ports[3 * i]}:{ports[3 * i + 1]};{ports[3 * i + 2]}'
               for i in range(3)]
        refused = self.member('add', *new, '--wait', '1', code=3)
        self.assertIn('have not caught up', refused.err)
        self.assertEqual(self.voters(), [1, 2, 3])

    def test_strangers_change_nothing(self):
        refused = self.member('demote', self.follower.number, '--yes', auth='digest:a:b\n', code=5)
        self.assertIn('requires the superuser', refused.err)
