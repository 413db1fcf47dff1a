"""topoctl: what somebody is told who mistypes, looks in the wrong place, or finds nothing."""

import pathlib
import tempfile

from harness.codes import Flags

from .tool import ToolCase, make_path


class Mistakes(ToolCase):

    def setUp(self):
        super().setUp()
        with self.client() as client:
            make_path(client, '/vitess/global/keyspaces/old/locks')

    def test_a_keyspace_without_its_record_is_found(self):
        with self.client() as client:
            make_path(client, '/vitess/global/keyspaces/shop/Keyspace')
            make_path(client, '/vitess/global/keyspaces/shop/shards/80-')
        found = self.tool('validate', '-o', 'json', code=7).json
        keyspaces = '/vitess/global/keyspaces'
        self.assertEqual({one['where'] for one in found},
                         {f'{keyspaces}/old', f'{keyspaces}/shop/shards/80-'})
        self.tool('rm', '-r', '/vitess/global/keyspaces/shop')

    def test_a_cell_without_an_address_is_named(self):
        self.tool('put', '--json', '/vitess/global/cells/lost/CellInfo', '{"root": "/lost"}')
        self.addCleanup(self.tool, 'rm', '-r', '/vitess/global/cells')
        for command in (['ls', '/'], ['doctor'], ['get', '/']):
            answer = self.tool('--cell', 'lost', *command, code=1)
            self.assertIn('cell lost has no address', answer.err)
        self.assertIn('has no address', self.tool('cells', '--check', code=7).out)
        self.assertIn('cell lost was skipped', self.tool('tablets', code=3).err)

    def test_who_names_what_is_not_there_is_told_where_to_look(self):
        for command, list_command in ((['shards', 'odl'], 'keyspaces'),
                                      (['show', 'odl'], 'keyspaces'),
                                      (['tablets', '-k', 'odl'], 'keyspaces'),
                                      (['--cell', 'zone9', 'tablets'], 'cells'),
                                      (['cell', 'update', 'zone9', '--cell-root', '/x'], 'cells'),
                                      (['cell', 'delete', '--force', 'zone9'], 'cells')):
            self.assertIn(f'(`topoctl {list_command}` lists them)', self.tool(*command, code=4).err)
        self.assertIn('its shards: topoctl shards old\n', self.tool('show', 'old/0', code=4).err)
        self.assertIn('CellInfo, ', self.tool('find', '--type', 'cel', code=2).err)

    def test_a_path_behind_each_server_is_refused(self):
        here = self.server.address
        for target in (f'{here}/copy,{here}/copy', f'{here}/copy,{here}'):
            self.assertIn(f'{target} has a server after the path',
                          self.tool('copy', '/vitess', target, code=2).err)
            self.tool('diff', '/vitess', target, code=2)
        self.assertNotIn('copy', self.tool('ls', '/').out)

    def test_a_file_that_was_taken_for_a_znode_is_named(self):
        with tempfile.TemporaryDirectory(prefix='topoctl-') as folder:
            path = pathlib.Path(folder) / 'vitess.json'
            self.tool('export', '/vitess', path)
            self.assertIn(f'file:{path}', self.tool('diff', path, '/vitess', code=4).err)
            self.assertIn('no differences', self.tool('diff', f'file:{path}', '/vitess').err)

    def test_locks_say_where_they_were_looked_for(self):
        with self.client() as client:
            make_path(client, '/jobs/locks')
            client.create('/jobs/locks/lock-', flags=Flags.EPHEMERAL_SEQUENTIAL)
            said = self.tool('locks')
            self.assertEqual(said.out, '')
            self.assertIn('below /vitess/global; `topoctl locks /` searches everything', said.err)
            self.assertEqual(self.tool('locks', '/').err, '')
            self.assertIn('/jobs', self.tool('locks', '/').out)

    def test_nothing_says_that_it_is_nothing(self):
        for command, sentence in ((['cells'], 'there are no cells in /vitess/global'),
                                  (['shards', 'old'], 'keyspace old has no shards'),
                                  (['tablets', '-t', 'spare'], 'there are no tablets of type'),
                                  (['find', '/vitess', '--name', 'x'], 'nothing in /vitess matches'),
                                  (['ls', '/vitess/global/keyspaces/old/locks'], 'has no children'),
                                  (['get', '/vitess'], '/vitess has no data')):
            answer = self.tool(*command)
            self.assertEqual((answer.out, answer.err.count('\n')), ('', 1))
            self.assertIn(sentence, answer.err)
            # Programs read what they always did.
            for output in ('json', 'text'):
                self.assertEqual(self.tool(*command, '-o', output).err, '')
