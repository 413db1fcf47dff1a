"""Every topoctl command that `validate` prints is run as printed, and removes its finding.

The cell has its own server, so a command that goes to the global one fails. The advice for a stale
list of members is tested in joining/test_advice.py, and that for a cell behind a proxy in
deployment/test_proxied_cells.py.
"""

import json
import re

from harness.server import Topod

from .text import pasted
from .tool import ToolCase, run_tool

GLOBAL, CELL = '/vitess/global', '/vitess/zone1'
CELL_INFO = f'{GLOBAL}/cells/zone1/CellInfo'
REPLICATION = f'{CELL}/keyspaces/shop/shards/0/ShardReplication'


def alias(uid):
    return {'cell': 'zone1', 'uid': uid}


def tablet_path(uid):
    return f'{CELL}/tablets/zone1-{uid:010}/Tablet'


def listing(*uids):
    return {'nodes': [{'tablet_alias': alias(uid)} for uid in uids]}


class Advice(ToolCase):

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.cell = cls.enterClassContext(Topod(config=cls.config))

    def setUp(self):
        super().setUp()
        for path in (GLOBAL, CELL):
            self.addCleanup(self.at, path, 'rm', '-r')
        self.put(CELL_INFO, {'server_address': self.cell.address, 'root': CELL})
        self.put(f'{GLOBAL}/keyspaces/shop/Keyspace', {})
        self.put(f'{GLOBAL}/keyspaces/shop/shards/0/Shard', {})
        self.put(f'{CELL}/SrvVSchema', {})
        self.put(f'{CELL}/keyspaces/shop/SrvKeyspace', {})
        self.put_tablet(1)
        self.put(REPLICATION, listing(1))
        self.assertEqual(self.findings(), [])

    def server_of(self, path):
        return self.cell if path.startswith(CELL) else self.server

    def at(self, path, *command, **named):
        return run_tool('--servers', self.server_of(path).address, *command, path, **named)

    def put(self, path, record):
        self.at(path, 'put', '--json', '-f', '-', stdin=json.dumps(record).encode())

    def put_tablet(self, uid, shard='0'):
        self.put(tablet_path(uid), {'alias': alias(uid), 'keyspace': 'shop', 'shard': shard,
                                    'type': 'REPLICA'})

    def findings(self):
        return self.tool('validate', '-o', 'json', code=None).json

    def command_for(self, what, program='topoctl'):
        """The words of the command in the first finding, which must be about `what`."""
        finding = self.findings()[0]
        self.assertIn(what, finding['what'])
        return pasted(re.search(f'{program} .*', finding['advice'])[0])[1:]

    def follow(self, what, blanks=None):
        """Runs that command with its placeholders filled in, which must leave no finding."""
        self.tool(*[(blanks or {}).get(word, word) for word in self.command_for(what)])
        self.assertEqual(self.findings(), [])

    def test_a_directory_without_its_record_is_removed(self):
        for path in (f'{GLOBAL}/cells/old', f'{GLOBAL}/cells_aliases/old',
                     f'{GLOBAL}/keyspaces/old', f'{GLOBAL}/keyspaces/shop/shards/old',
                     f'{CELL}/tablets/zone1-0000000009'):
            with self.subTest(path=path):
                self.at(path, 'put', '-f', '-')
                self.follow('the directory has no')

    def test_the_tablet_of_a_deleted_shard_is_removed(self):
        self.put_tablet(2, shard='gone')
        self.follow('its shard shop/gone does not exist')

    def test_the_serving_graph_of_a_deleted_keyspace_is_removed(self):
        self.put(f'{CELL}/keyspaces/gone/SrvKeyspace', {})
        self.follow('keyspace gone no longer exists')

    def test_a_corrupt_record_is_restored(self):
        for path in (f'{GLOBAL}/keyspaces/shop/Keyspace', f'{GLOBAL}/routing_rules/keyspace/Rules',
                     f'{CELL}/keyspaces/shop/SrvKeyspace'):
            with self.subTest(path=path):
                self.at(path, 'put', '-f', '-', stdin=b'\xff\xff')
                self.at(path, *[word for word in self.command_for('are not a valid')[:-1]
                                if word != '--cell=zone1'],
                        '--yes', '--data-dir', self.server_of(path).data_dir)
                self.assertEqual(self.findings(), [])

    def test_unlisted_tablets_are_added(self):
        self.put_tablet(2)
        self.put_tablet(3)
        self.follow('does not list this tablet')
        self.at(REPLICATION, 'rm')
        self.follow('does not list this tablet')

    def test_adding_a_tablet_overwrites_no_later_change(self):
        self.put_tablet(2)
        command = self.command_for('does not list this tablet')
        self.put(REPLICATION, listing(1, 3))
        self.tool(*command, code=6)

    def test_an_unreadable_cell_gets_its_address_and_root(self):
        blanks = {'HOST:PORT,...': self.cell.address, 'PATH': CELL}
        for record in ({'server_address': 'no:such:address', 'root': CELL}, {'root': CELL},
                       {'server_address': self.cell.address}, {}):
            with self.subTest(record=record):
                self.put(CELL_INFO, record)
                self.follow('cannot be read', blanks)

    def test_the_commands_of_vitess_have_their_arguments(self):
        """The suite vitess runs such commands."""
        self.put(REPLICATION, listing(1, 2))
        self.assertEqual(self.command_for('which has no record', 'vtctldclient'),
                         ['ShardReplicationFix', 'zone1', 'shop/0'])
        self.put(REPLICATION, listing(1))
        self.at(f'{CELL}/SrvVSchema', 'rm')
        self.assertEqual(self.command_for('no SrvVSchema', 'vtctldclient'), ['RebuildVSchemaGraph'])
        self.at(f'{CELL}/keyspaces/shop/SrvKeyspace', 'rm')
        self.assertEqual(self.command_for('no SrvKeyspace', 'vtctldclient'),
                         ['RebuildKeyspaceGraph', '--cells=zone1', 'shop'])
