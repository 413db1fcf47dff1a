"""Every copy carries sequence counters over, or fails."""

import json

from etcd.serving import await_writes
from harness import records
from harness.codes import Err, Flags, Op, Perms, WatchMode
from harness.ensemble import Ensemble
from harness.server import Apache, Topod
from harness.wire import WireClient
from topoctl.test_history import await_base
from topoctl.tool import make_path, run_tool

from .tools import MigrationCase, count_up, cut_over, next_number, set_counter

# A Stat shows the last three as 0, 0 and 5.
LARGE = (1_050_000, 2**31 - 1, 2**31, 2**40, 2**40 + 5)


class Counters(MigrationCase):

    def setUp(self):
        self.source = self.start(Topod())
        await_writes([self.source])
        await_base(self.source)

    def add_queues(self, *values):
        for value in values:
            make_path(self.source.client, f'/app/{value}')
            set_counter(self.source.client, f'/app/{value}', value)

    def assert_counters(self, client, root, values):
        self.assertEqual([next_number(client, f'{root}/{value}') for value in values], [*values])

    def copy_in_every_way(self, target, code=0):
        """Returns what each command has printed, by the root that it has written."""
        source = f'{self.source.address}/app'
        export = run_tool('--servers', self.source.address, 'export', '/app').stdout
        return {
            '/mirror': run_tool('mirror', '--cut-over', source, f'{target}/mirror', code=code),
            '/copy': run_tool('copy', source, f'{target}/copy', code=code),
            '/import': run_tool('--servers', target, 'import', '-', '/import', stdin=export,
                                code=code)}

    def test_topod_sets_any_counter_with_one_write_and_keeps_it(self):
        self.add_queues(*LARGE)
        ensemble = self.enterContext(Ensemble())
        await_writes(ensemble.members)
        relay = self.relay(ensemble.others(ensemble.leader())[0])
        watcher = self.enterContext(WireClient(relay.server))
        watcher.add_watch('/', WatchMode.PERSISTENT_RECURSIVE)
        roots = self.copy_in_every_way(relay.address)
        self.assertEqual((relay.requests[Op.SET_DATA], relay.requests[Op.MULTI]),
                         (len(roots) * len(LARGE), 0))
        self.assertEqual(len([event for event in watcher.take_events()
                              if not event.path.startswith('/zookeeper')]),
                         len(roots) * (1 + len(LARGE)))
        for member in ensemble.members:
            member.kill()
        ensemble.start()
        for member, root in zip(ensemble.members, roots):
            with WireClient(member) as client:
                self.assert_counters(client, root, LARGE)

    def test_other_servers_count_up_with_progress(self):
        self.add_queues(3, 60_000)
        for target in Apache(), Topod(config={'featureLevelMax': 6}):
            self.enterContext(target)
            for root, done in self.copy_in_every_way(target.address).items():
                with self.subTest(target=target.name, root=root), WireClient(target) as client:
                    self.assertRegex(done.err, rf'counted up: {root}/60000 is at \d+ of 60000')
                    self.assert_counters(client, root, (3, 60_000))

    def test_a_counter_beyond_zookeepers_range_is_a_difference(self):
        self.add_queues(2**31)
        for root, done in self.copy_in_every_way(self.start(Apache()).address, code=7).items():
            self.assertIn(f'{root}/{2**31}: the next sequential child gets number 0, ', done.err)
            self.assertNotIn('equals', done.out)

    def test_a_counter_that_an_acl_keeps_low_is_a_difference(self):
        self.add_queues(5)
        acl = [records.Acl(Perms.ALL & ~Perms.DELETE, 'world', 'anyone')]
        self.source.client.set_acl('/app/5', acl)
        for target in Topod(), Apache():
            make_path(self.start(target).client, '/app/5')
            target.client.set_acl('/app/5', acl)
            done = cut_over(self.source, target, code=7)
            self.assertIn('number 0, but in the source it is 5: permission denied', done.err)

    def test_a_dry_run_tells_of_low_counters_and_of_counting_up(self):
        self.add_queues(60_000, 2**31)
        for target, code in (Topod(), 0), (Apache(), 7), (Topod(config={'featureLevelMax': 6}), 7):
            self.start(target)
            done = run_tool('-o', 'json', 'copy', '--dry-run', f'{self.source.address}/app',
                            f'{target.address}/app', code=code)
            self.assertEqual([one['path'] for one in done.json['lowCounts']],
                             [f'/app/{2**31}'] if code else [])
            for text in 'created and deleted 60000 times', 'counting up ends at 2147483647':
                self.assertEqual(text in done.err, code != 0, done.err)
            self.assertEqual(target.client.get_children('/'), ['zookeeper'])

    def test_counting_up_avoids_the_names_of_existing_children(self):
        self.add_queues(9)
        names = ['topoctl-counts', 'topoctl-counts1']
        for name in names:
            self.source.client.create(f'/app/9/{name}')
        target = self.start(Apache())
        for root in self.copy_in_every_way(target.address):
            self.assertCountEqual(target.client.get_children(f'{root}/9'), names)
            self.assertEqual(next_number(target.client, f'{root}/9'), 11)

    def test_a_higher_counter_in_the_target_stays(self):
        self.add_queues(5)
        target = self.start(Topod())
        make_path(target.client, '/app/5')
        count_up(target.client, '/app/5', 9)
        cut_over(self.source, target)
        self.assertEqual(next_number(target.client, '/app/5'), 9)

    def test_undo_restores_the_counter_of_an_empty_queue(self):
        client, path = self.source.client, f'/app/{2**40}'
        self.add_queues(2**40)
        before = hex(client.last_zxid)
        data = client.get_data(path)[0]
        client.delete(path)
        deletion = hex(client.last_zxid)
        undo = '--servers', self.source.address, 'undo', '--yes'
        # An undo that is interrupted before the counter leaves this.
        client.create(path, data)
        run_tool(*undo, deletion)
        self.assertEqual(next_number(client, path), 2**40)
        client.delete(path)
        run_tool(*undo, hex(client.last_zxid))
        self.assertEqual(next_number(client, path), 2**40 + 1)
        client.delete(path)
        deletion = hex(client.last_zxid)
        client.create(path, data)
        run_tool(*undo, f'{deletion}..{client.last_zxid:#x}')
        self.assertEqual(next_number(client, path), 2**40 + 2)
        client.delete(path)
        run_tool(*undo, '/app', '--at', before)
        self.assertEqual(next_number(client, path), 2**40)

    def test_undo_leaves_out_only_the_counters_of_vitess(self):
        client = self.source.client
        make_path(client, '/app/keyspaces/shop/Keyspace')
        queues = '/app/keyspaces/shop/jobs', '/app/tablets/jobs', '/app/box'
        client.create_container('/app/box', b'')
        for path in '/app/keyspaces/shop/locks', *queues:
            make_path(client, f'{path}/settings')
            set_counter(client, path, 70)
        before = hex(client.last_zxid)
        tool = '--servers', self.source.address, '-o', 'json'
        run_tool(*tool, 'rm', '-r', '--yes', '/app')
        done = run_tool(*tool, 'undo', '--yes', '--force', '/app', '--at', before)
        self.assertCountEqual([one['path'] for one in done.json['counts']], queues)
        self.assertEqual([next_number(client, path) for path in queues], [70] * len(queues))

    def test_attribute_paths_need_the_permission_to_read(self):
        client = self.source.client
        client.create('/persistent')
        client.create('/ephemeral', flags=Flags.EPHEMERAL)
        client.create_container('/container')
        client.create_ttl('/ttl', 10**9)
        for name in 'persistent', 'ephemeral', 'container', 'ttl':
            self.assertEqual(client.get_data(f'/{name}/./type'),
                             (name.encode(), client.stat(f'/{name}')))
        client.set_acl('/ttl', [records.Acl(Perms.WRITE, 'world', 'anyone')])
        for request, error in ((records.get_data('/ttl/./type'), Err.NO_AUTH),
                               (records.get_data('/ttl/./counter'), Err.NO_AUTH),
                               (records.get_data('/missing/./type'), Err.NO_NODE),
                               (records.set_data('/ttl/./type', b'5'), Err.BAD_ARGUMENTS)):
            self.assertEqual(client.exchange(request).err, error)

    def test_a_bad_counter_in_a_file_is_refused(self):
        export = run_tool('--servers', self.source.address, 'export', '/').json
        for value in -1, 1.5, '7', None, 2**63:
            export['znodes'][0]['counter'] = value
            done = run_tool('--servers', self.source.address, 'import', '-', '/bad', code=2,
                            stdin=json.dumps(export).encode())
            self.assertIn('"counter" must be', done.err)
