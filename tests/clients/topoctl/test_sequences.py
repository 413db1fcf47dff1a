"""topoctl: a copy goes on with the numbers of sequential names."""

import json
import pathlib
import tempfile

from harness.codes import Flags
from harness.server import Apache, Topod
from harness.wire import WireClient

from .tool import ToolCase, run_tool

TAKEN = 7
MADE = 10


class Sequences(ToolCase):
    """A queue of ten whose first seven elements were taken."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        with WireClient(cls.server) as client:
            client.create('/app', b'')
            client.create('/app/queue', b'')
            client.create('/app/emptied', b'')
            for number in range(MADE):
                client.create('/app/queue/job-', b'', flags=Flags.SEQUENTIAL)
                client.create('/app/emptied/job-', b'', flags=Flags.SEQUENTIAL)
                client.delete(f'/app/emptied/job-{number:010}')
            for number in range(TAKEN):
                client.delete(f'/app/queue/job-{number:010}')

    def next_name(self, queue, server=None):
        with WireClient(server or self.server) as client:
            return client.create(f'{queue}/job-', b'', flags=Flags.SEQUENTIAL)

    def check(self, target, server=None):
        for queue in ('queue', 'emptied'):
            self.assertEqual(self.next_name(f'{target}/{queue}', server),
                             f'{target}/{queue}/job-{MADE:010}')

    def test_after_a_copy_the_next_element_comes_after_the_last(self):
        plan = self.tool('copy', '/app', '/copied', '--dry-run', '-o', 'json').json
        self.assertEqual({one['path']: one['next'] for one in plan['counts']},
                         {'/copied/queue': MADE, '/copied/emptied': MADE})
        self.tool('copy', '/app', '/copied')
        self.tool('diff', '--counts', '/app', '/copied')
        # Again: there is nothing left to do, and the numbers stay.
        self.assertEqual(self.tool('copy', '/app', '/copied', '-o', 'json').json['counts'], [])
        self.check('/copied')
        found = self.tool('diff', '-q', '--counts', '/app/emptied', '/copied/emptied',
                          '-o', 'json', code=7)
        self.assertEqual(found.json[0]['difference'], 'count')

    def test_after_a_copy_to_apache_too(self):
        with Apache() as other:
            self.tool('copy', '/app', f'{other.address}/copied')
            self.check('/copied', other)
            # And back, from its Stat.
            self.tool('copy', f'{other.address}/copied', '/back')
            self.assertEqual(self.next_name('/back/queue'), f'/back/queue/job-{MADE + 1:010}')

    def test_through_a_file_and_through_a_folder(self):
        with tempfile.TemporaryDirectory() as folder:
            for name, options in (('file', []), ('folder', ['--dir'])):
                self.tool('export', '/app', pathlib.Path(folder, name), *options)
                self.tool('import', pathlib.Path(folder, name), f'/from-{name}')
                self.check(f'/from-{name}')

    def test_through_a_backup(self):
        with tempfile.TemporaryDirectory() as folder, Topod() as source, Topod() as target:
            env = {'TOPOCTL_SERVERS': source.address}
            run_tool('copy', f'{self.server.address}/app', '/app', env=env)
            source.stop()
            backup = pathlib.Path(folder, 'backup')
            run_tool('backup', '--data-dir', source.data_dir, backup)
            source.start()
            run_tool('import', backup, '/', env={'TOPOCTL_SERVERS': target.address})
            self.check('/app', target)

    def test_a_file_that_says_nothing_of_it_is_read_all_the_same(self):
        export = self.tool('export', '/app').json
        for node in export['znodes']:
            del node['stat']
        self.tool('import', '-', '/unsaid', stdin=json.dumps(export).encode())
        self.assertEqual(self.next_name('/unsaid/emptied'), '/unsaid/emptied/job-0000000000')

    def test_a_queue_that_is_closed_afterwards(self):
        export = self.tool('export', '/app').json
        for node in export['znodes']:
            if node['path'] == '/emptied':
                node['acl'] = ['world:anyone:r']
        self.tool('import', '-', '/closed', stdin=json.dumps(export).encode())
        closed = self.tool('stat', '/closed/emptied', '-o', 'json').json
        self.assertEqual((closed['acl'], closed['cversion']), (['world:anyone:r'], 2 * MADE))

    def test_a_number_that_is_far_away_is_carried_over(self):
        export = self.tool('export', '/app').json
        for node in export['znodes']:
            if node['path'] == '/queue':
                node['stat']['cversion'] = 10_000_000
        self.tool('import', '-', '/far', stdin=json.dumps(export).encode())
        self.assertEqual(self.next_name('/far/queue'), '/far/queue/job-0005000001')

    def test_where_counting_is_forbidden_it_is_said(self):
        self.tool('put', '--acl', 'world:anyone:ra', '/kept/emptied')
        stat = {'cversion': 5, 'numChildren': 1}
        export = {'format': 'topoctl export 1',
                  'znodes': [{'path': '', 'encoding': 'text', 'value': '', 'stat': stat}]}
        done = self.tool('import', '-', '/kept/emptied', '-o', 'json', code=7,
                         stdin=json.dumps(export).encode())
        self.assertIn('/kept/emptied: the next sequential child gets number 0, ', done.err)
        self.assertIn('permission denied', done.err)
        self.assertEqual(done.json['lowCounts'], [{'path': '/kept/emptied', 'next': 0}])
