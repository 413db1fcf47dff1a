"""What ends a cut-over, what it reads, and how it is repeated."""

import itertools
import shutil
import signal
import threading

from harness import records
from harness.codes import Flags, Op, Perms
from harness.server import Apache, Topod
from harness.wire import WireClient
from topoctl.tool import DEADLINE, make_path, run_tool

from .tools import MigrationCase, count_up, cut_over, last_json, next_number, opcode_of

OTHER_ACL = [*records.OPEN_ACL, records.Acl(Perms.READ, 'ip', '127.0.0.1')]
SYNC_REPLY = b'\0\0\0\1/'


class CutOver(MigrationCase):

    def setUp(self):
        self.source = self.start(Topod(config={'znode.container.checkIntervalMs': 10}))
        self.target = self.start(Topod())
        self.old, self.new = self.source.client, self.target.client
        make_path(self.old, '/app/a', b'one')

    def mirror_with(self, write, *arguments):
        """Returns a mirror, and an event. While that is set, `write` is called in each phase
        of a cut-over, so no pause of this process looks like the end of the writes."""
        relay, is_writing = self.relay(self.source), threading.Event()
        mirror = self.mirror(relay, self.target, '--look-every', 1000, *arguments)

        def edit_reply(frame):
            if is_writing.is_set() and frame[16:] == SYNC_REPLY:
                write()
            return frame
        relay.edit_reply = edit_reply
        is_writing.set()
        return mirror, is_writing

    def assert_cuts_over(self, mirror):
        mirror.signal(signal.SIGUSR2)
        self.assertTrue(mirror.end()[0]['equal'])
        run_tool('diff', f'{self.source.address}/app', f'{self.target.address}/app')

    def fail_cut_over(self, mirror):
        mirror.signal(signal.SIGUSR2)
        report = mirror.await_report(lambda report: 'equal' in report)
        self.assertFalse(report['equal'])
        return report['reason']

    def test_ending_sessions_and_reaped_containers_are_no_writes(self):
        holders = [self.enterContext(WireClient(self.source)) for _ in range(30)]
        for number, holder in enumerate(holders):
            holder.create_container(f'/app/lock{number}')
            holder.create(f'/app/lock{number}/held-', flags=Flags.EPHEMERAL_SEQUENTIAL)

        def end_a_session():
            self.old.exists(f'/app/lock{len(holders) - 1}', watch=True)
            holders.pop().close_session()
            self.old.receive()  # The container is gone.
        mirror, _ = self.mirror_with(end_a_session, '--timeout', 0.05)
        mirror.signal(signal.SIGUSR2)
        self.assertTrue(mirror.await_report(lambda report: 'equal' in report)['equal'])
        self.assertNotIn('lock29', self.new.get_children('/app'))

    def test_a_mirrored_path_may_itself_be_reaped(self):
        self.old.create_container('/locks')
        self.old.create('/locks/held', flags=Flags.EPHEMERAL)
        mirror = self.mirror(self.source, self.target, '/app', '/locks')
        self.old.exists('/locks', watch=True)
        self.old.delete('/locks/held')
        self.old.receive()
        self.assert_cuts_over(mirror)
        self.assertNotIn('locks', self.new.get_children('/'))
        rollback = self.mirror(self.target, self.source, '--overwrite', '/app', '/locks')
        self.new.create('/locks')
        self.assert_cuts_over(rollback)
        self.assertIn('locks', self.old.get_children('/'))
        cut_over(self.source, self.target, '--overwrite', '/missing', code=4)

    def test_a_zookeeper_that_returns_empty_ends_the_mirror(self):
        source = self.start(Apache())
        make_path(source.client, '/app/a', b'one')
        mirror = self.mirror(source, self.target)
        source.kill()
        shutil.rmtree(source.data_dir / 'version-2')
        source.start()
        self.assertIn('it has lost data or was restored', mirror.end(code=1)[1])
        self.assertEqual(self.new.get_data('/app/a')[0], b'one')

    def test_a_reaped_path_is_followed_through_a_restart_and_its_return(self):
        self.old.create_container('/locks')
        self.old.create('/locks/held', flags=Flags.EPHEMERAL)
        mirror = self.mirror(self.source, self.target, '/app', '/locks')
        self.new.exists('/locks', watch=True)
        self.old.delete('/locks/held')
        self.new.receive()
        self.source.restart()
        mirror.await_quiet()
        with WireClient(self.source) as client:
            client.create('/locks', b'again')
        self.assert_cuts_over(mirror)
        self.assertEqual(self.new.get_data('/locks')[0], b'again')

    def test_on_topod_the_type_tells_a_client_from_the_servers(self):
        for number in range(100):
            count_up(self.old, self.old.create(f'/app/a/{number}', b''), 1)
            self.old.create_ttl(f'/app/ttl{number}', 10**9, b'data')
        numbers = itertools.count()
        mirror, _ = self.mirror_with(lambda: self.old.delete(f'/app/a/{next(numbers)}'),
                                     '--timeout', 0.05)
        self.assertRegex(self.fail_cut_over(mirror), r'/app/a/\d+ \(deleted\)')
        mirror.process.kill()
        # A client's deletion of a TTL node looks like its expiry.
        mirror, _ = self.mirror_with(lambda: self.old.delete(f'/app/ttl{next(numbers)}'),
                                     '--timeout', 0.05, '--overwrite')
        mirror.signal(signal.SIGUSR2)
        ended, err = mirror.end()
        self.assertTrue(ended['equal'])
        self.assertNotIn('disappeared', err)

    def test_on_zookeeper_an_empty_parent_is_taken_for_a_container(self):
        self.source = self.start(Apache())
        old = self.source.client
        for number in range(100):
            make_path(old, f'/app/{number}', b'')
            count_up(old, f'/app/{number}', 1)
        numbers = itertools.count()
        mirror, _ = self.mirror_with(lambda: old.delete(f'/app/{next(numbers)}'), '--timeout', 0.05)
        mirror.signal(signal.SIGUSR2)
        self.assertIn('That is normal for containers', mirror.end()[1])

    def test_the_mirrors_own_write_is_known_after_a_second_lost_reply(self):
        relay, is_done = self.relay(self.target), threading.Event()
        mirror = self.mirror(self.source, relay)

        def lose_reply(_):
            relay.edit_reply = lambda frame: frame
            self.old.delete('/app/a')

        def edit_request(frame):
            if opcode_of(frame) == Op.SET_DATA and b'two' in frame:
                relay.edit_reply = lose_reply
            if opcode_of(frame) != Op.DELETE or is_done.is_set():
                return frame
            self.old.create('/app/a', b'three')
            return is_done.set()
        relay.edit_request = edit_request
        with WireClient(self.source) as client:
            client.set_data('/app/a', b'two')
        self.assertTrue(is_done.wait(DEADLINE))
        self.assert_cuts_over(mirror)

    def test_one_tree_under_two_addresses_is_refused(self):
        one, twin = self.start(Apache()), self.start(Apache())
        for server in one, twin:
            make_path(server.client, '/app/a', b'one')
        cut_over(one, twin)  # Equal zxids alone prove nothing.
        for server in one, self.source:
            mirror = 'mirror', '--cut-over', '--overwrite', f'{self.relay(server).address}/app/a'
            for path in '/app', '/app/a', '/app/a/below':
                self.assertIn('are the same servers',
                              run_tool(*mirror, server.address + path, code=2).err)
            run_tool(*mirror, f'{server.address}/apart')

    def test_plain_ephemerals_are_no_writes(self):
        numbers = itertools.count()

        def register():
            path = self.old.create(f'/app/reader{next(numbers)}', flags=Flags.EPHEMERAL)
            self.old.set_data(path, b'alive')
        self.assert_cuts_over(self.mirror_with(register, '--timeout', 0.05)[0])
        self.assertGreater(next(numbers), 0)

    def test_every_kind_of_writer_fails_it_and_it_can_be_repeated(self):
        for number in range(100):
            count_up(self.old, self.old.create(f'/app/a/{number}', b'a claimed job'), 1)
        numbers = itertools.count()
        for name, write in {
            'data': lambda: self.old.set_data('/app/a', b'two'),
            'ACL': lambda: self.old.set_acl('/app/a', OTHER_ACL),
            'deletion': lambda: self.old.delete(f'/app/a/{next(numbers)}'),
            'lock': lambda: self.old.create('/app/a/lock-', flags=Flags.EPHEMERAL_SEQUENTIAL),
            'target': lambda: self.new.set_data('/app/a', b'early'),
        }.items():
            with self.subTest(name):
                mirror, is_writing = self.mirror_with(write, '--timeout', 0.05, '--overwrite')
                self.assertIn('is still being written to, most recently /app/a',
                              self.fail_cut_over(mirror))
                is_writing.clear()
                mirror.await_quiet()
                mirror.signal(signal.SIGUSR1)
                mirror.await_report(lambda report: 'compared' in report)
                self.assert_cuts_over(mirror)
                self.assertEqual(next_number(self.new, '/app/a'), next_number(self.old, '/app/a'))

    def test_the_mirror_outlasts_an_unreachable_target(self):
        mirror = self.mirror(self.source, self.target, '--timeout', 0.05)
        self.target.kill()
        self.assertIn(self.target.address, self.fail_cut_over(mirror))
        self.old.set_data('/app/a', b'two')
        self.target.start()
        mirror.await_quiet()
        self.assert_cuts_over(mirror)

    def test_after_a_long_outage_new_sessions_catch_up(self):
        relays = self.relay(self.source), self.relay(self.target)
        mirror = self.mirror(*relays, '--look-every', 1000, '--timeout', DEADLINE)

        def admit_only_a_new_session(relay):
            def edit_request(frame):
                # A ConnectRequest for a new session has neither a zxid nor a session id.
                if frame[:12] + frame[16:24] != bytes(20):
                    return None
                relay.edit_request = relay.edit_reply = lambda frame: frame
                return frame
            relay.edit_request, relay.edit_reply = edit_request, lambda frame: None
        for relay in relays:
            admit_only_a_new_session(relay)
        self.old.delete('/app/a')
        count_up(self.old, self.old.create('/app/queue'), 3)
        mirror.await_quiet()
        self.assert_cuts_over(mirror)
        self.assertEqual(next_number(self.new, '/app/queue'), 3)

    def test_it_reads_only_what_has_changed_and_finds_what_no_event_tells(self):
        for number in range(300):
            self.old.create(f'/app/{number}', b'value')
            make_path(self.old, f'/app/a/{number}/small/directories', b'value')
        relays = self.relay(self.source), self.relay(self.target)
        mirror = self.mirror(*relays, '--overwrite', '--look-every', 1000)
        for relay in relays:
            relay.requests.clear()
        self.old.set_acl('/app/1', OTHER_ACL)
        self.new.set_acl('/app/2', OTHER_ACL)
        self.new.set_data('/app/3', b'other')
        self.new.delete('/app/4')
        self.new.create('/app/5/extra')
        self.old.set_acl('/app/a/1/small', OTHER_ACL)
        self.old.set_acl('/app/a/2/small/directories', OTHER_ACL)
        self.new.multi(records.delete('/app/a/3/small/directories'),
                       records.create('/app/a/3/small/renamed'))
        self.assert_cuts_over(mirror)
        for relay in relays:
            self.assertLess(relay.requests.total(), 100, relay.requests)

    def test_a_server_may_refuse_long_multi_reads(self):
        source = self.start(Topod(config={'jute.maxbuffer': 2000}))
        for number in range(200):
            make_path(source.client, f'/app/{number:050}')
        cut_over(source, self.target)
        self.assertEqual(len(self.new.get_children('/app')), 200)

    def test_null_data_is_carried_over_without_a_conflict(self):
        self.old.create('/null', None)
        self.new.create('/null', b'')
        cut_over(self.source, self.target)
        self.assertIsNone(self.new.get_data('/null')[0])

    def test_the_summary_names_what_is_not_carried_over(self):
        self.old.set_data('/app/a', b'two')
        self.old.create('/app/held', flags=Flags.EPHEMERAL)
        copy = 'copy', f'{self.source.address}/app', f'{self.target.address}/copy'
        for done in cut_over(self.source, self.target, '/app'), run_tool('-o', 'table', *copy):
            self.assertIn('not carried over: the data versions of 1 znode, 1 ephemeral', done.err)
            self.assertIn('containers and TTL nodes', done.err)
        for summary in (last_json(cut_over(self.source, self.target, '/app', '-o', 'json')),
                        run_tool('-o', 'json', *copy).json):
            self.assertLessEqual({'versions', 'containers', 'ttls'}, {*summary['notCarriedOver']})

    def test_only_keepers_own_znodes_are_left_out_of_a_directory_named_keeper(self):
        for name in 'feature_flags', 'api_version', 'mine':
            make_path(self.old, f'/keeper/{name}')
        for command in ['mirror', '--cut-over'], ['copy']:
            done = run_tool(*command, f'{self.source.address}/', f'{self.target.address}/')
            self.assertIn('/keeper/feature_flags is not copied', done.err)
            self.assertEqual(self.new.get_children('/keeper'), ['mine'])

    def test_addresses_have_the_forms_of_servers(self):
        old, port = self.source.address, self.source.port
        for number, form in enumerate((f'zk://{old}/app', f'http://{old},http://{old}/app/',
                                       f'{old}, localhost:{port}/app')):
            for command in ['mirror', '--cut-over'], ['copy']:
                path = f'/{command[0]}{number}'
                run_tool(*command, form, f'zk://{self.target.address}{path}')
                self.assertEqual(self.new.get_data(f'{path}/a')[0], b'one')
        config = self.source.folder / 'topoctl.conf'
        config.write_text(f'[old]\nservers = {old}\n')
        run_tool('diff', 'old://', f'{old}/', env={'TOPOCTL_CONFIG': str(config)})
        for form, what in ((f'https://{old}', '--tls-ca'), (f'ftp://{old}', 'scheme'),
                           (f'zk://user:secret@{old}', '--auth-file'), ('./x', 'no servers'),
                           (f'{old}/zookeeper/quota', 'belongs to the servers')):
            done = run_tool('mirror', form, self.target.address, code=2)
            self.assertIn(what, done.err)
            self.assertNotIn('secret', done.err)
