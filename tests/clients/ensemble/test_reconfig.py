"""What clients hear of `reconfig`, of a single member and of three: answers, errors and watches."""

import unittest

from kazoo.client import KazooClient
from kazoo.exceptions import BadArgumentsError, BadVersionError, NoAuthError

from harness import records
from harness.codes import Err, EventType, Perms
from harness.ensemble import Member
from harness.server import free_ports
from harness.slow_disk import SlowDiskMember
from harness.wire import RequestFailed, WireClient

from .changing import CONFIG_PATH, SUPER, ChangingEnsemble
from .changing_server import OBSERVER, await_changeable, line_of

HELD_MS = 3_000


def version_in(text):
    return int(text.decode().rsplit('version=', 1)[1], 16)


class ReconfigCase(unittest.TestCase):
    """Each test leaves the members as they were."""

    voters = 3
    reconfig_enabled = None  # the key is not set
    make_member = Member

    @classmethod
    def setUpClass(cls):
        cls.ensemble = ChangingEnsemble(cls.voters, make_member=cls.make_member)
        cls.addClassCleanup(cls.ensemble.close)
        if cls.reconfig_enabled:
            for member in cls.ensemble.members:
                member.config['reconfigEnabled'] = cls.reconfig_enabled
        cls.ensemble.start()
        cls.ensemble.await_first_configuration()
        if cls.reconfig_enabled != 'false':
            await_changeable(cls.ensemble.members[0])

    def connect(self, user=SUPER, member=None):
        client = WireClient(member or self.ensemble.members[-1])
        self.addCleanup(client.close)
        if user:
            client.auth('digest', user.encode())
        return client

    def assert_refused(self, client, err, **request):
        """Nothing has changed, either."""
        before = client.get_data(CONFIG_PATH)
        with self.assertRaises(RequestFailed) as refused:
            client.call(records.reconfig(**request))
        self.assertEqual(refused.exception.err, err, request)
        self.assertEqual(client.get_data(CONFIG_PATH), before)


class Answers:
    """For any number of voters."""

    def kazoo(self, user=None):
        client = KazooClient(self.ensemble.hosts, timeout=60, auth_data=[('digest', user)] if user else None)
        client.start(60)
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        return client

    def test_kazoo_adds_an_observer_and_takes_it_away(self):
        client = self.kazoo(SUPER)
        line = line_of(OBSERVER)
        text, stat = client.reconfig(joining=line, leaving=None, new_members=None)
        self.assertIn(line, text.decode().splitlines())
        self.assertEqual(version_in(text), stat.mzxid)
        self.assertEqual(client.get(CONFIG_PATH), (text, stat))
        text, _ = client.reconfig(joining=None, leaving=str(OBSERVER), new_members=None)
        self.assertNotIn(line, text.decode())

    def test_kazoo_names_all_members(self):
        client = self.kazoo(SUPER)
        before, _ = client.get(CONFIG_PATH)
        lines = before.decode().splitlines()[:-1]
        line = line_of(OBSERVER)
        text, _ = client.reconfig(joining=None, leaving=None, new_members='\n'.join([*lines, line]),
                                  from_config=version_in(before))
        self.assertIn(line, text.decode())
        text, _ = client.reconfig(joining=None, leaving=None, new_members=','.join(lines))
        self.assertEqual(text.decode().splitlines()[:-1], lines)

    def test_strangers_are_told_what_is_wrong_with_their_request_first(self):
        client = self.kazoo()
        line = line_of(OBSERVER)
        with self.assertRaises(NoAuthError):
            client.reconfig(joining=line, leaving=None, new_members=None)
        with self.assertRaises(BadArgumentsError):
            client.reconfig(joining='some thing', leaving=None, new_members=None)
        later = version_in(client.get(CONFIG_PATH)[0]) + 1
        with self.assertRaises(BadVersionError):
            client.reconfig(joining=line, leaving=None, new_members=None, from_config=later)

    def test_what_cannot_be_is_refused_and_changes_nothing(self):
        client = self.connect()
        own = self.ensemble.config['server.1']
        peers = own.split(':participant')[0]
        everybody = ','.join(str(member.number) for member in self.ensemble.members)
        for request in ({'joining': 'server.9=nonsense'}, {'joining': 'server.x=a:1:2;3'},
                        {'joining': f'server.9={peers};{free_ports(1)[0]}'},
                        {'joining': 'server.9=a:1:2'}, {'leaving': 'two'}, {'leaving': everybody},
                        {'members': ''}, {'members': line_of(1)}):
            self.assert_refused(client, Err.BAD_ARGUMENTS, **request)
        self.assert_refused(client, Err.BAD_VERSION, config_id=1,
                            joining=line_of(OBSERVER))

    def test_voters_that_do_not_run_are_not_taken(self):
        self.assert_refused(self.connect(), Err.NEW_CONFIG_NO_QUORUM,
                            joining=line_of(9, 'participant'))

    def test_the_watch_comes_before_the_answer(self):
        client = self.connect()
        client.get_data(CONFIG_PATH, watch=True)
        client.call(records.reconfig(joining=line_of(OBSERVER)))
        self.assertEqual([(event.type, event.path) for event in client.events],
                         [(EventType.DATA_CHANGED, CONFIG_PATH)])
        client.call(records.reconfig(leaving=str(OBSERVER)))


class OneMember(Answers, ReconfigCase):
    voters = 1
    reconfig_enabled = 'true'


class ThreeMembers(Answers, ReconfigCase):
    make_member = SlowDiskMember
    reconfig_enabled = 'true'

    def test_the_second_of_two_changes_at_once_is_to_be_repeated(self):
        leader = self.ensemble.leader()
        clients = [self.connect(member=leader) for _ in range(2)]
        followers = self.ensemble.others(leader)
        # Their disks hold the first change up. If they were paused, the leader would step down.
        for follower in followers:
            follower.slow_down(HELD_MS)
            self.addCleanup(follower.recover)
        asked = [client.send(records.reconfig(joining=line_of(OBSERVER + i)))
                 for i, client in enumerate(clients)]
        self.ensemble.await_that(lambda: int(leader.figures()['outstanding_requests']) >= 2,
                                 'both have been read')
        for follower in followers:
            follower.recover()
        answers = [client.receive_reply(xid).err for client, xid in zip(clients, asked)]
        self.assertEqual(sorted(answers), [Err.RECONFIG_IN_PROGRESS, Err.OK])
        self.connect().call(records.reconfig(leaving=f'{OBSERVER},{OBSERVER + 1}'))


class Permission(ReconfigCase):
    voters = 1

    def test_who_may_write_the_configuration_may_change_the_members(self):
        line = line_of(OBSERVER)
        self.assert_refused(self.connect('u:p'), Err.RECONFIG_DISABLED, joining=line)
        client = self.connect()
        acl, _ = client.get_acl(CONFIG_PATH)
        writers = records.Acl(Perms.WRITE, 'digest', 'u:Jq7wMyA/w2Vd5WIDAKdu4OIIFEQ=')
        client.set_acl(CONFIG_PATH, [*acl, writers])
        writer = self.connect('u:p')
        writer.call(records.reconfig(joining=line))
        client.set_acl(CONFIG_PATH, acl)
        self.assert_refused(writer, Err.RECONFIG_DISABLED, leaving=str(OBSERVER))
        client.call(records.reconfig(leaving=str(OBSERVER)))


class Disabled(ReconfigCase):
    voters = 1
    reconfig_enabled = 'false'

    def test_not_even_the_super_user_changes_the_members(self):
        self.assert_refused(self.connect(), Err.RECONFIG_DISABLED,
                            joining=line_of(OBSERVER))


class WithoutAddress(unittest.TestCase):

    def test_others_cannot_join_a_server_that_nobody_could_find(self):
        ensemble = ChangingEnsemble(1)
        self.addCleanup(ensemble.close)
        (server,) = ensemble.members
        server.config.pop('server.1')
        ensemble.start()
        await_changeable(server)
        with WireClient(server) as client:
            client.auth('digest', SUPER.encode())
            with self.assertRaises(RequestFailed) as refused:
                client.call(records.reconfig(joining=line_of(2, 'participant')))
            self.assertEqual(refused.exception.err, Err.UNIMPLEMENTED)
