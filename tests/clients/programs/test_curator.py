"""A current Curator with its default settings. Any unhandled error ends its driver."""

from external_programs import ZOOKEEPER
from harness.awaiting import await_that

from . import case
from .java import java_driver
from .monitored import silence


class Tests:

    def connect(self, hosts=None):
        client = java_driver(self, 'CuratorDriver', ZOOKEEPER, hosts or self.hosts,
                             flags=self.java_flags)
        client.await_result('true', 'isSettled')
        return client

    def start_recipes(self):
        """Returns the client that holds the mutex and the latch, and the one that waits."""
        first, second = self.connect(), self.connect()
        first.ask('startRecipes')
        first.await_result('mutex latch', 'holdings')
        second.ask('startRecipes')
        for queue in ('/selector', '/latch'):
            second.await_result(2, 'countChildren', queue)
        return first, second

    @case.unpaused
    def test_a_rolling_restart_is_silent(self):
        with silence(self) as restart_members:
            first, second = self.start_recipes()
            restart_members()
            first.await_result('mutex latch', 'holdings')
            self.assertEqual(second.ask('holdings'), '- -')

    def test_recipes_go_on_when_the_leader_is_killed(self):
        clients = first, second = self.start_recipes()
        sessions = [client.ask('session') for client in clients]
        first.ask('put', '/cached/setting', 'before')
        second.await_result('before', 'cached', '/cached/setting')
        self.assertEqual(first.ask('increment'), '1')

        self.kill(self.leader())

        first.ask('put', '/cached/setting', 'after')
        second.await_result('after', 'cached', '/cached/setting')
        self.assertEqual(second.ask('increment'), '2')
        first.await_result('mutex latch', 'holdings')
        self.assertEqual(second.ask('holdings'), '- -')
        first.ask('release')
        second.await_result('mutex latch', 'holdings')
        for client, session in zip(clients, sessions):
            client.await_result('true', 'isSettled')
            self.assertEqual(client.ask('session'), session)


class Directly(Tests, case.Directly):

    def test_the_tracker_learns_every_member_from_one_and_follows_a_join(self):
        given = self.members[0]
        client = self.connect(given.address)
        self.assertEqual(client.ask('connectString'), ','.join(self.client_addresses()))
        self.add_member()
        client.await_result(','.join(self.client_addresses()), 'connectString')
        self.kill(given)
        client.ask('put', '/written', 'through another member')
        client.await_result('true', 'isSettled')


class BehindProxy(Tests, case.BehindProxy):

    def test_the_tracker_stays_with_the_proxy_through_a_join_and_a_reconnect(self):
        client = self.connect()
        self.assertEqual(client.ask('connectString'), self.hosts)
        session = client.ask('session')
        self.add_member()
        reconnections = int(client.ask('reconnections'))
        self.proxy.restart()
        await_that(lambda: int(client.ask('reconnections')) > reconnections, 'Curator reconnects')
        client.ask('put', '/written', 'after the reconnect')
        client.await_result('true', 'isSettled')
        self.assertEqual((client.ask('connectString'), client.ask('session')),
                         (self.hosts, session))


class ConfinedTests(Tests):

    client_options = ('--prefix', '/app')

    def setUp(self):
        super().setUp()
        self.members[0].tool('put', '/app', '')
        self.hosts += '/app'

    def test_a_session_counts_as_no_denial(self):
        self.connect().ask('put', '/written', 'inside')
        self.assertEqual(self.denials(), 0)


class Confined(ConfinedTests, case.Directly):

    def test_the_tracker_follows_a_join(self):
        client = self.connect()
        self.add_member()
        client.await_result(','.join(self.client_addresses()) + '/app', 'connectString')


class ConfinedBehindProxy(ConfinedTests, case.BehindProxy):
    pass
