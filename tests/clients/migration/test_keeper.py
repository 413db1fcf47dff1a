"""topoctl against a real ClickHouse Keeper."""

import signal
import struct

from harness import records
from harness.codes import Op, Perms, WatchMode
from harness.keeper import Keeper
from harness.server import Topod
from topoctl.tool import make_path, run_tool

from . import test_random
from .tools import MigrationCase, count_up, cut_over, next_number


class Random(test_random.RandomCase):

    def test_between_keeper_and_topod(self):
        self.check_both_ways(Keeper(), keeps_null=False)


class Commands(MigrationCase):

    def setUp(self):
        self.keeper, self.topod = self.start(Keeper()), self.start(Topod())

    def add_updated_queue(self, server, path, counter):
        """On Keeper, each update raises the cversion of the queue, but not its counter."""
        make_path(server.client, f'{path}/child')
        count_up(server.client, path, counter - 1)
        server.client.multi(*[records.set_data(f'{path}/child', b'x')] * 999)

    def test_data_commands_work(self):
        def tool(*words):
            return run_tool('--servers', self.keeper.address, *words)
        tool('put', '/app/deep/a', 'x' * 5000)
        self.assertEqual(tool('get', '/app/deep/a').out.strip(), 'x' * 5000)
        self.assertEqual(tool('ls', '/app').out.split(), ['deep'])
        self.assertEqual(tool('stat', '/app', '-o', 'json').json['acl'], ['world:anyone:cdrwa'])
        tool('copy', '/app', '/copy')
        tool('diff', '--counts', '/app', '/copy')
        tool('rm', '-r', '/app')
        self.assertNotIn('app', self.keeper.client.get_children('/'))

    def test_a_copy_has_the_exact_counters_and_leaves_the_source_alone(self):
        counters = 1, 2, 5, 6, 21, 22, 1000, 30_000
        for counter in counters:
            self.add_updated_queue(self.keeper, f'/{counter}', counter)
        self.keeper.client.add_watch('/', WatchMode.PERSISTENT_RECURSIVE)
        run_tool('copy', f'{self.keeper.address}/', f'{self.topod.address}/')
        self.keeper.client.sync()
        self.assertEqual(self.keeper.client.events, [])
        self.assertNotIn('keeper', self.topod.client.get_children('/'))
        for server in self.topod, self.keeper:
            self.assertEqual([next_number(server.client, f'/{one}') for one in counters],
                             [*counters])

    def test_a_counter_from_zookeepers_converted_data_is_not_halved(self):
        """The converter sets the cversion to the counter, which the relay imitates."""
        self.keeper.client.create('/queue')
        count_up(self.keeper.client, '/queue', 1000)
        native, converted = (struct.pack('>iiiq', 0, cversion, 0, 0) for cversion in (2000, 1000))
        relay = self.relay(self.keeper)
        relay.edit_reply = lambda frame: frame.replace(native, converted)
        (queue,) = run_tool('--servers', relay.address, 'export', '/queue').json['znodes']
        self.assertEqual((queue['stat']['cversion'], queue['counter']), (1000, 1000))

    def test_without_permission_to_create_a_counter_is_never_too_low(self):
        self.add_updated_queue(self.keeper, '/queue', 10)
        self.keeper.client.set_acl('/queue', [records.Acl(Perms.READ, 'world', 'anyone')])
        export = run_tool('--servers', self.keeper.address, 'export', '/queue').json
        self.assertGreaterEqual(export['znodes'][0]['counter'], 10)

    def test_updates_do_not_hide_a_low_counter_in_the_target(self):
        for command in ['copy'], ['mirror', '--cut-over']:
            path = f'/{command[0]}'
            self.add_updated_queue(self.keeper, path, 3)
            self.add_updated_queue(self.topod, path, 100)
            run_tool(*command, self.topod.address + path, self.keeper.address + path)
            self.assertEqual(next_number(self.keeper.client, path), 100)

    def test_a_counter_that_cannot_be_found_in_the_target_is_a_difference(self):
        for server, counter in (self.keeper, 3), (self.topod, 100):
            self.add_updated_queue(server, '/queue', counter)
            server.client.set_acl('/queue', [records.Acl(Perms.READ, 'world', 'anyone')])
        sides = f'{self.topod.address}/queue', f'{self.keeper.address}/queue'
        for command in ['copy'], ['mirror', '--cut-over']:
            self.assertIn('gets an unknown number', run_tool(*command, *sides, code=7).err)
        self.assertIn('at most', run_tool('diff', '--counts', *sides, code=7).out)

    def test_two_keepers_are_told_from_one(self):
        cut_over(self.keeper, self.start(Keeper()), '--overwrite')
        self.assertIn('same servers', cut_over(self.keeper, self.relay(self.keeper), code=2).err)

    def test_an_acl_entry_that_keeper_drops_is_a_difference(self):
        acl = [*records.OPEN_ACL, records.Acl(Perms.READ, 'ip', '127.0.0.1')]
        self.topod.client.create('/app', acl=acl)
        for command in ['copy'], ['mirror', '--cut-over']:
            done = run_tool(*command, f'{self.topod.address}/app',
                            f'{self.keeper.address}/{command[0]}', code=7)
            self.assertIn('stored another ACL', done.err)

    def test_containers_of_a_backup_become_persistent(self):
        self.topod.client.create_container('/box')
        backup = self.topod.folder / 'one.topod'
        self.topod.stop()
        run_tool('backup', '--data-dir', self.topod.data_dir, backup)
        done = run_tool('--servers', self.keeper.address, 'import', backup, '-o', 'json')
        self.assertIn('containers', done.json['notCarriedOver'])
        self.assertIn('box', self.keeper.client.get_children('/'))

    def test_small_directories_are_scanned_with_multi_reads(self):
        for number in range(200):
            make_path(self.keeper.client, f'/app/{number}/child')
        relay = self.relay(self.keeper)
        mirror = self.mirror(relay, self.topod, '--look-every', 1000)
        relay.requests.clear()
        mirror.signal(signal.SIGUSR2)
        self.assertTrue(mirror.end()[0]['equal'])
        self.assertLess(relay.requests.total(), 50, relay.requests)

    def test_a_keeper_without_persistent_watches_is_polled(self):
        self.add_updated_queue(self.keeper, '/queue', 10)
        flags = b'\0\0\0\3' + self.keeper.client.get_data('/keeper/feature_flags')[0]
        relay = self.relay(self.keeper)
        relay.edit_reply = lambda frame: frame.replace(flags, b'\0\0\0\3\x80\0\0')
        self.assertIn('has no recursive watches', cut_over(relay, self.topod).err)
        self.assertEqual(relay.requests[Op.ADD_WATCH] + relay.requests[Op.MULTI_READ], 0)
        self.assertEqual(next_number(self.topod.client, '/queue'), 10)
