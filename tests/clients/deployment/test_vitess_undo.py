"""Undo of Vitess's records across three ensembles, with locks, outages and wrong clocks.
vitess/test_undo.py makes the mistakes with the real Vitess."""

import json
import os
import shlex
from unittest import mock

from joining.test_authorities import with_clock

from .test_paths import WorkstationCase

CELLS = ('zone1', 'zone2')
KEYSPACE = '/vitess/global/keyspaces/shop'
SHARD, VSCHEMA = f'{KEYSPACE}/shards/0/Shard', f'{KEYSPACE}/VSchema'
RULES = '/vitess/global/RoutingRules'
ORDERS, WRONG = {'tables': {'orders': {}}}, {'tables': {'wrong': {}}}
SERVED = {'partitions': [{'served_type': kind, 'shard_references': [{'name': '0'}]}
                         for kind in ('PRIMARY', 'REPLICA', 'RDONLY')]}


def alias(cell):
    return {'cell': cell, 'uid': 1}


def tablet_of(cell):
    return f'/vitess/{cell}/tablets/{cell}-0000000001/Tablet'


class ShopCase(WorkstationCase):

    def setUp(self):
        super().setUp()
        self.put(f'{KEYSPACE}/Keyspace', {})
        self.apply_vschema(ORDERS)
        self.reparent('zone1')
        for cell in CELLS:
            self.put(f'/vitess/{cell}/keyspaces/shop/SrvKeyspace', SERVED)
            self.put(f'/vitess/{cell}/keyspaces/shop/shards/0/ShardReplication',
                     {'nodes': [{'tablet_alias': alias(cell)}]})
        self.ctl('validate')
        self.healthy = self.records()

    def put(self, path, record):
        self.ctl('put', '--json', path, json.dumps(record))

    def edit(self, path, **fields):
        self.put(path, self.ctl('get', path).json | fields)

    def zxid(self, path):
        return self.ctl('stat', path, '-o', 'json').json['mzxid']

    def records(self):
        return {name + one['path']: one['value'] for name in ('global', *CELLS)
                for one in self.ctl('export', '--decode', f'/vitess/{name}').json['znodes']
                if 'type' in one}

    def apply_vschema(self, vschema):
        self.put(VSCHEMA, vschema)
        for cell in CELLS:
            self.put(f'/vitess/{cell}/SrvVSchema', {'keyspaces': {'shop': vschema}})

    def reparent(self, primary):
        for cell in CELLS:
            self.put(tablet_of(cell), {'alias': alias(cell), 'keyspace': 'shop', 'shard': '0',
                                       'type': 'PRIMARY' if cell == primary else 'REPLICA'})
        self.put(SHARD, {'primary_alias': alias(primary), 'is_primary_serving': True})

    def delete_keyspace(self):
        for cell in CELLS:
            self.ctl('rm', '-r', os.path.dirname(tablet_of(cell)))
            self.ctl('rm', '-r', f'/vitess/{cell}/keyspaces/shop')
        self.ctl('rm', '-r', KEYSPACE)

    def lock(self, path, action):
        """Returns a function that releases the lock."""
        self.top.tool('acl', 'set', '-r', '/vitess', 'world:anyone:cdrwa')
        client = self.kazoo([self.top], self.files(self.top, action), action)
        key = client.create(f'{path}/locks/', json.dumps({'Action': action}).encode(),
                            ephemeral=True, sequence=True, makepath=True)
        return lambda: client.delete(key)

    def refused(self, *words):
        before = self.records()
        said = self.ctl(*words, code=6)
        self.assertEqual(self.records(), before)
        return said.err


class Copies(ShopCase):

    def test_commands_in_quick_succession_are_undone_one_by_one_with_their_copies(self):
        self.apply_vschema(WRONG)
        between, first = self.records(), self.last_undo(VSCHEMA)
        self.apply_vschema({})
        plan = self.ctl(*self.last_undo('-r', '/vitess'), '-y', '-o', 'json').json
        self.assertEqual([one['ensemble'] for one in plan['writes']], ['global', *CELLS])
        self.assertEqual((self.records(), plan['nextSteps']), (between, []))
        self.ctl(*first, '-y')
        self.assertEqual(self.records(), self.healthy)

    def test_a_copy_that_has_changed_since_needs_a_rebuild(self):
        good = self.zxid(VSCHEMA)
        self.apply_vschema(WRONG)
        self.assertIn('no effect in zone1, zone2 until you run vtctldclient RebuildVSchemaGraph',
                      self.ctl('revert', VSCHEMA, '--at', good, '--dry-run').err)
        self.assertIn('is a copy', self.refused(*self.last_undo('/vitess/zone1/SrvVSchema'), '-y'))
        self.edit('/vitess/zone2/SrvVSchema', keyspaces={'shop': WRONG, 'new': {}})
        self.assertIn('no effect in zone2 until', self.ctl(*self.last_undo(VSCHEMA), '-y').err)
        self.assertEqual([path for path, value in self.records().items()
                          if value != self.healthy[path]], ['zone2/SrvVSchema'])

    def test_a_cell_on_the_global_ensemble_is_included(self):
        self.ctl('cell', 'add', 'zone3', '--cell-servers', self.top.address,
                 '--cell-root', '/vitess/zone3')
        self.put('/vitess/zone3/SrvVSchema', {'keyspaces': {'shop': ORDERS}})
        self.apply_vschema(WRONG)
        self.put('/vitess/zone3/SrvVSchema', {'keyspaces': {'shop': WRONG}})
        self.ctl(*self.last_undo(VSCHEMA), '-y')
        self.ctl('validate')

    def test_global_locks_guard_the_cells(self):
        served = '/vitess/zone1/keyspaces/shop/SrvKeyspace'
        self.edit(served, throttler_config={'enabled': True})
        self.edit(tablet_of('zone2'), tags={'rack': 'a'})
        for path, locked in ((served, KEYSPACE), (tablet_of('zone2'), os.path.dirname(SHARD))):
            release = self.lock(locked, f'Lock{len(path)}')
            self.assertIn(f'the lock on {locked} is held',
                          self.refused(*self.last_undo(path), '-y'))
            release()
            self.ctl(*self.last_undo(path), '-y')
        self.assertEqual(self.records(), self.healthy)
        self.kill(self.top)
        self.assertIn('cannot be checked', self.ctl(*self.last_undo(served), '-y', code=3).err)
        self.ctl(*self.last_undo(served), '-y', '--force')


class Facts(ShopCase):

    def test_no_command_restores_a_former_primary_without_force(self):
        shard, tablet = self.zxid(SHARD), self.zxid(tablet_of('zone1'))
        self.ctl('export', '/vitess/zone1', self.folder / 'zone1.json')
        self.ctl('backup', self.folder / 'global.topod')
        self.ctl('copy', '/vitess/global', '/saved')
        self.reparent('zone2')
        undo = self.last_undo('-r', '/vitess')
        for words in ((*undo, '-y'), ('revert', KEYSPACE, '--at', shard, '-y'),
                      ('revert', '/vitess/zone1', '--at', tablet, '-y'),
                      ('revert', KEYSPACE, '--from', self.folder / 'global.topod', '-y'),
                      ('import', '--overwrite', self.folder / 'zone1.json'),
                      ('copy', '--overwrite', f'file:{self.folder}/zone1.json', 'zone1:'),
                      ('copy', '--overwrite', '/saved', '/vitess/global')):
            self.assertIn('PlannedReparentShard --new-primary=zone1-0000000001 shop/0',
                          self.refused(*words))
        self.zone1.tool('undo', self.zxid(tablet_of('zone1')), '-y', code=6)
        self.assertEqual(len(self.ctl(*undo, '-n', '-o', 'json', code=6).json['refused']), 3)
        self.ctl(*undo, '-y', '--force')
        self.assertEqual(self.records(), self.healthy)

    def test_other_fields_and_other_roots_are_restored(self):
        self.edit(SHARD, vtorc_state={'disable_emergency_reparent': True})
        self.ctl(*self.last_undo(SHARD), '-y')
        self.assertEqual(self.records(), self.healthy)
        path = '/app/tablets/one/Tablet'
        for kind in ('PRIMARY', 'REPLICA'):
            self.put(path, {'type': kind})
        self.ctl(*self.last_undo(path), '-y')
        self.assertEqual(self.ctl('get', path).json, {'type': 'PRIMARY'})

    def test_an_edited_export_and_another_ensembles_values_are_imported(self):
        path = tablet_of('zone2')
        exported = self.ctl('export', '--decode', path).stdout
        self.ctl('import', '--overwrite', '-', stdin=exported.replace(b'REPLICA', b'RDONLY'))
        self.assertEqual(self.ctl('get', path).json['type'], 'RDONLY')
        self.ctl('import', '-', '/old/Tablet', stdin=exported)
        self.ctl('copy', '--overwrite', '/old/Tablet', path)
        self.assertEqual(self.records(), self.healthy)

    def test_rules_that_a_workflow_wrote_are_facts(self):
        release = self.lock(KEYSPACE, 'SwitchReads')
        self.put(RULES, {'rules': [{'from_table': 'orders@replica', 'to_tables': ['shop.orders']}]})
        release()
        self.assertIn('SwitchReads', self.refused(*self.last_undo(RULES), '-y'))

    def test_a_deleted_shard_returns_only_with_its_last_primary(self):
        early, exported = self.zxid(SHARD), self.folder / 'shop.json'
        self.ctl('export', KEYSPACE, exported)
        self.reparent('zone2')
        self.delete_keyspace()
        for words in (('revert', KEYSPACE, '--at', early, '-y'), ('import', exported)):
            self.assertIn('Undo only the deletion', self.refused(*words))

    def test_a_cell_with_tablets_keeps_its_record_also_while_it_is_down(self):
        path = '/vitess/global/cells/zone2/CellInfo'
        self.edit(path, root='/wrong')
        self.ctl(*self.last_undo(path), '-y')
        creation = self.ctl('stat', path, '-o', 'json').json['czxid']
        self.edit(path, server_address='127.0.0.1:1')
        self.assertIn(f'UpdateCellInfo --server-address={self.zone2.address} zone2',
                      self.refused(*self.last_undo(path), '-y'))
        self.kill(self.zone2)
        said = self.ctl('undo', f'{creation}..{self.zxid(path)}', path, '-y', code=6)
        self.assertIn('may have tablets', said.err)

    def test_a_deleted_tablet_is_not_restored(self):
        self.ctl('rm', tablet_of('zone2'))
        self.assertIn('Restart the vttablet', self.refused(*self.last_undo('-r', '/vitess'), '-y'))


class Deletions(ShopCase):

    def test_one_event_spans_a_cell_whose_clock_is_hours_ahead(self):
        with mock.patch.dict(os.environ, with_clock(FAKETIME='+2h')):
            self.zone2.restart_with()
        self.delete_keyspace()
        self.ctl('put', '/vitess/zone1/note', 'stays')
        title = 'keyspace shop deleted: 3 ensembles, 9 records'
        self.assertIn(title, self.ctl('history', '-r', '/vitess').out)
        undo, = {one['undo'] for one in self.ctl('history', '-r', '/vitess', '-o', 'json').json
                 if one['operation'] == 'delete'}
        self.assertIn('unless they still run: zone1-0000000001, zone2-0000000001',
                      self.ctl(*shlex.split(undo)[1:], '-y').err)
        self.assertEqual(self.records(), self.healthy)
        self.ctl('get', '/vitess/zone1/note')

    def test_the_same_command_finishes_a_cell_that_was_down(self):
        self.delete_keyspace()
        whole = self.last_undo('-r', '/vitess')
        self.kill(self.zone1)
        self.assertIn('changes of zone1 are missing', self.ctl('history', '-r', '/vitess').err)
        partial = self.last_undo('-r', '/vitess')
        for undo in (whole, partial):
            self.assertIn('done in global, zone2, and not in zone1',
                          self.ctl(*undo, '-y', code=3).err)
        # VTOrc must not find a replica before the primary.
        self.ctl('get', tablet_of('zone2'), code=4)
        self.edit(SHARD, primary_term_start_time='2026-01-01T00:00:00Z')
        self.zone1.restart_with()
        self.assertCountEqual(*(self.ctl(*undo, '-n', '-o', 'json').json['writes']
                                for undo in (whole, partial)))
        self.ctl(*partial, '-y')
        self.assertEqual(self.records().keys(), self.healthy.keys())
        self.ctl('validate')

    def test_a_shard_waits_for_a_cell_whose_part_has_failed(self):
        self.edit(tablet_of('zone2'), tags={'large': 'x' * 100_000})
        before, settings = self.records(), self.zone2.config.read_text()
        self.delete_keyspace()
        undo = self.last_undo('-r', '/vitess')
        self.zone2.restart_with('jute.maxbuffer=65536')
        said = self.ctl(*undo, '-y', '-o', 'json', code=None)
        self.assertNotEqual(said.code, 0)
        self.assertIn('done in zone1, and not in global (not begun), zone2 (', said.err)
        self.assertEqual({one['ensemble'] for one in said.json['writes'] if one['done']}, {'zone1'})
        self.zone2.config.write_text(settings)
        self.zone2.restart_with()
        self.ctl(*undo, '-y')
        self.assertEqual(self.records(), before)

    def test_a_copy_without_its_shards_is_rebuilt_and_a_path_narrows_the_undo(self):
        self.put('/vitess/zone2/keyspaces/shop/SrvKeyspace',
                 {'partitions': [{'served_type': 'PRIMARY'}]})
        self.delete_keyspace()
        undo = self.last_undo('-r', '/vitess')
        plan = self.ctl(*undo[:2], VSCHEMA, '-n', '-o', 'json').json
        self.assertEqual([one['path'] for one in plan['writes']], [KEYSPACE, VSCHEMA])
        self.assertIn('no effect in zone2 until you run vtctldclient RebuildKeyspaceGraph shop',
                      self.ctl(*undo, '-y').err)

    def test_the_listed_zxid_of_a_cell_never_reaches_another_ensemble(self):
        def listed(*words):
            return [one['zxid']
                    for one in self.ctl('history', '-r', '/vitess', '-o', 'json', *words).json]
        for name, value in (('zone1', 'a'), ('zone1', 'b'), ('global', 'c')):
            self.ctl('put', f'/vitess/{name}/note', value)
        first, second, third = listed()[-3:]
        self.assertEqual(listed('--since', first, '--until', third), [second, third])
        self.assertEqual(self.ctl('get', '/vitess/zone1/note', '--at', first).out, 'a\n')
        self.ctl('get', '/vitess/global/note', '--at', first, code=2)
        self.ctl('--cell', 'zone2', 'undo', second, '-y', code=2)
        self.ctl('undo', f'{first}..{second}', '-y')
        self.ctl('get', '/vitess/zone1/note', code=4)

    def test_a_conflict_in_the_last_ensemble_stops_the_first(self):
        zxids = []
        for name in ('global', 'zone2'):
            self.ctl('put', f'/vitess/{name}/note', 'wrong')
            zxids.append(f'{self.zxid(f"/vitess/{name}/note")}@{name}')
        self.ctl('put', '/vitess/zone2/note', 'later')
        self.assertIn('has changed since', self.ctl('undo', ','.join(zxids), '-y', code=6).err)
        self.ctl('undo', f'{zxids[0]},0x1@zone9', '-y', code=4)
        for typed in ('', ',', '0x1@', '0x2,0x1', '0x1,0x2@zone1', '@zone1'):
            self.ctl('undo', typed, '-y', code=2)
        self.ctl('get', '/vitess/global/note')
