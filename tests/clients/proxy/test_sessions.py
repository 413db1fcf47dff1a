"""What a client of the proxy sees on the wire while members come and go."""

import json
import socket
import unittest

from etcd.serving import etcdctl
from harness import records
from harness.awaiting import await_log, await_that
from harness.codes import EventType, Flags
from harness.ensemble import HASTY_CONFIG, Ensemble
from harness.proxy import Proxy
from harness.wire import Closed, RawConnection, RequestFailed, WireClient, four_letter

CONNECTION_LOSS = -4
HTTP2_START = b'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0'


class ProxyCase(unittest.TestCase):

    voters, config = 3, {}

    def setUp(self):
        self.ensemble = self.enterContext(Ensemble(self.voters, config=self.config))
        self.proxy = self.enterContext(Proxy(self.ensemble.hosts))
        self.client = self.connect()
        self.lock = self.client.create('/lock-', flags=Flags.EPHEMERAL_SEQUENTIAL)

    def connect(self, server=None, **arguments):
        return self.enterContext(WireClient(server or self.proxy, **arguments))

    def used(self):
        address = await_that(self.proxy.member, 'the log names a member')
        return next(one for one in self.ensemble.members if one.address == address)

    def assert_holds_lock(self, client=None):
        client = client or self.client
        self.assertEqual(client.stat(self.lock).ephemeral_owner, client.session_id)

    def assert_closed(self, connection):
        with self.assertRaises(Closed):
            while True:
                connection.receive_exactly(1)


class MemberList(ProxyCase):

    def test_clients_that_follow_it_stay_at_the_proxy(self):
        data, stat = self.client.get_data('/zookeeper/config')
        self.assertEqual(stat.data_length, len(data))
        lines = [line for line in data.split(b'\n') if line.startswith(b'server.')]
        self.assertEqual([line.count(b';') for line in lines], [0, 0, 0])
        listed = etcdctl(self.proxy.address, 'member', 'list', '-w', 'json', check=True).stdout
        self.assertEqual([url for member in json.loads(listed)['members']
                          for url in member.get('clientURLs', [])],
                         [f'http://{self.proxy.address}'])


class Moving(ProxyCase):

    def test_changes_during_a_move_fire_the_watches(self):
        # On a busy machine the proxy may move at any time, and a write through it could fail.
        direct = self.connect(self.ensemble[1])
        for path in ('/data', '/parent', '/quiet'):
            direct.create(path)
        self.client.sync()
        self.client.get_data('/data', watch=True)
        self.client.get_data('/quiet', watch=True)
        self.client.get_children('/parent', watch=True)
        self.client.exchange(records.exists('/new', watch=True))
        frozen = self.used()
        other = self.connect(self.ensemble.others(frozen)[0])
        frozen.pause()
        other.set_data('/data', b'x')
        other.create('/parent/child')
        other.create('/new')
        self.client.sync()
        self.assertCountEqual(self.client.take_event_pairs(), [
            (EventType.DATA_CHANGED, '/data'), (EventType.CHILDREN_CHANGED, '/parent'),
            (EventType.CREATED, '/new')])
        other.delete('/quiet')
        self.client.sync()
        self.assertEqual(self.client.take_event_pairs(), [(EventType.DELETED, '/quiet')])
        self.assertGreaterEqual(self.proxy.metric('sessions_resumed_total'), 1)
        self.assertGreaterEqual(self.proxy.metric('member_changes_total'), 1)

    def test_grpc_is_closed_when_its_member_is_left(self):
        grpc = self.enterContext(RawConnection(self.proxy))
        grpc.send_raw(HTTP2_START)
        self.assertEqual(grpc.receive_exactly(9)[3], 4, 'a SETTINGS frame')
        self.used().pause()
        self.assert_closed(grpc)
        self.assert_holds_lock()

    def test_a_session_that_its_client_has_resumed_moves_too(self):
        resumed = self.connect(**self.client.credentials)
        self.assert_closed(self.client)
        self.used().kill()
        resumed.delete(self.lock)
        self.assertEqual(resumed.get_children('/'), ['zookeeper'])

    def test_a_persistent_watch_closes_its_connection_but_keeps_its_session(self):
        self.client.add_watch('/', 1)
        self.used().kill()
        self.assert_closed(self.client)
        self.assert_holds_lock(self.connect(**self.client.credentials))
        self.assertEqual(self.proxy.metric('sessions_disconnected_total'), 1)
        await_log(self.proxy, 'a session that has used addWatch cannot move')


class ConnectionLimit(ProxyCase):

    config = {'maxClientCnxns': 6}

    def test_new_clients_overflow_to_other_members_and_the_old_ones_stay(self):
        self.client.add_watch('/', 1)  # a move would close this connection
        first = self.used()
        clients = [self.connect() for _ in range(8)]
        self.assertIsNot(self.used(), first)
        self.assert_holds_lock()
        for client in clients:
            client.ping()

    def test_the_clients_of_a_kept_member_move_when_it_fails(self):
        first = self.used()
        while self.used() is first:
            self.connect()
        first.pause()
        self.assert_holds_lock()


class OneMember(ProxyCase):

    voters = 1

    def test_an_oversized_write_fails_and_the_session_stays(self):
        with self.assertRaises(RequestFailed) as failure:
            self.client.set_data(self.lock, bytes(2 << 20))
        self.assertEqual(failure.exception.err, CONNECTION_LOSS)
        self.assert_holds_lock()
        self.assertEqual(self.proxy.metric('unanswered_writes_total', outcome='unknown'), 1)
        await_log(self.proxy, "may exceed the member's jute.maxbuffer")

    def test_a_client_that_does_not_read_takes_little_memory_and_stalls_nobody(self):
        self.client.create('/large', bytes(500_000))
        greedy = self.connect()
        greedy.send_all([records.get_data('/large')] * 400)
        for _ in range(200):
            self.assert_holds_lock()
        for _ in range(400):
            self.assertEqual(greedy.receive_reply().err, 0)
        with open(f'/proc/{self.proxy.pid}/status') as status:
            peak = next(int(line.split()[1]) for line in status if line.startswith('VmHWM'))
        with open(f'/proc/{self.proxy.pid}/maps') as maps:
            if 'san.so' not in maps.read():
                self.assertLess(peak, 40 * 1024, 'KiB, for 200 MB of replies')

    def test_a_client_that_gives_up_on_a_silent_member_is_counted(self):
        start = len(self.proxy.log_text())
        self.used().pause()
        await_log(self.proxy, lambda text: 'not confirmed its quorum in time' in text[start:])
        self.client.close()
        await_log(self.proxy, 'the client gave up while it waited for a member')
        self.assertEqual(self.proxy.metric('sessions_disconnected_total'), 1)
        self.used().resume()
        await_log(self.proxy, 'the member serves again')

    def test_the_log_blames_a_client_that_has_paused_and_not_the_members(self):
        paused = self.connect(timeout_ms=1)
        await_log(self.proxy, f'session={paused.session_id:#x} why="nothing has arrived from the')

    def test_a_client_that_ends_with_unread_replies_is_forgotten(self):
        self.client.create('/large', bytes(1_000_000))
        greedy = self.connect()
        greedy.send_all([records.get_data('/large')] * 200)
        greedy.receive_reply()
        for _ in range(200):
            self.assert_holds_lock()
        greedy.close()
        await_that(lambda: self.proxy.metric('connections') == 1, 'the connection is freed')

    def test_four_letter_commands_and_a_half_closed_client_are_answered(self):
        self.assertEqual(four_letter(self.proxy, 'ruok'), 'imok')
        xid = self.client.send(records.create('/last'))
        self.client.socket.shutdown(socket.SHUT_WR)
        self.assertEqual(self.client.receive_reply(xid).err, 0)
        self.assert_closed(self.client)


class WithoutQuorum(ProxyCase):

    config = HASTY_CONFIG

    def test_no_ping_is_answered_and_the_session_returns_with_the_quorum(self):
        grpc = self.enterContext(RawConnection(self.proxy))
        grpc.send_raw(HTTP2_START)
        grpc.receive_exactly(9)
        survivor = self.used()
        for member in self.ensemble.others(survivor):
            member.kill()
        self.assert_closed(grpc)
        survivor.kill()
        self.client.send(records.ping(), xid=-2)
        # The proxy has handled the ping when it has accepted a later connection.
        waiting = self.enterContext(RawConnection(self.proxy))
        waiting.send_raw(HTTP2_START)
        await_that(lambda: self.proxy.metric('connections') == 2, 'the new client is accepted')
        self.assertEqual(self.proxy.metric('searching'), 1)
        self.assertFalse(self.client.has_unread())
        self.ensemble.start()
        self.assertEqual(self.client.receive_reply().xid, -2)
        self.assert_holds_lock()
        waiting.receive_exactly(9)
