"""Each kind of record is damaged under a running Vitess. `validate` must name the record, and print
a command after which inserts succeed again."""

import json
import re

from harness.awaiting import await_that

from .case import CREATE, MOVE, SHARDED, SPLIT, VitessCase, command_in, log

GLOBAL, CELL = '/vitess/global', '/vitess/zone1'
SRV_VSCHEMA, SRV_KEYSPACE = f'{CELL}/SrvVSchema', f'{CELL}/keyspaces/sales/SrvKeyspace'
TO_NOWHERE = {
    'routing_rules': {'rules': [{'from_table': 'shop.orders', 'to_tables': ['nowhere.orders']}]},
    'shard_routing_rules': {
        'rules': [{'from_keyspace': 'shop', 'to_keyspace': 'nowhere', 'shard': '0'}]},
    'keyspace_routing_rules': {'rules': [{'from_keyspace': 'shop', 'to_keyspace': 'nowhere'}]},
    'mirror_rules': {
        'rules': [{'from_table': 'shop.orders', 'to_table': 'nowhere.orders', 'percent': 100}]}}
# vtgate ignores shard rules by default, and never mirrors a write.
BREAK_INSERTS = ('routing_rules', 'keyspace_routing_rules')


class Damage(VitessCase):

    def read(self, path):
        return self.topoctl('get', path).json

    def edit(self, path, **fields):
        self.topoctl('put', path, '--json', json.dumps(self.read(path) | fields))

    def cure(self, path, cause, breaks_inserts=True):
        log(f'{path}: {cause}')
        if breaks_inserts:
            errors = len(self.writer.errors)
            await_that(lambda: len(self.writer.errors) > errors, 'an insert fails')
        findings = self.topoctl('validate', '-o', 'json', code=7).json
        named = [one for one in findings if one['where'] == path and cause in one['what']]
        self.assertTrue(named, findings)
        advice = named[0]['advice']
        if history := re.search(r'topoctl history [^`]*', advice):
            advice = re.findall(r': topoctl .*undo .*', self.shell(history[0]))[-1]
        self.shell(command_in(advice))
        self.await_equal(self.findings, [])
        self.writer.await_inserts()

    def test_validate_names_the_cause_and_its_cure(self):
        self.vitess.vtctl('UpdateThrottlerConfig', '--threshold=100', 'shop')
        self.assert_healthy()
        # VTOrc would repair some of the damage before `validate` has seen it.
        self.table['vtorc'].end()
        self.damage_the_copies()
        self.damage_the_rules()
        self.damage_the_shard()
        self.table['vtorc'].launch()
        self.damage_a_move()
        self.damage_a_reshard()
        self.damage_the_vschema()
        self.assert_healthy()

    def damage_the_copies(self):
        for field, rules in TO_NOWHERE.items():
            self.edit(SRV_VSCHEMA, **{field: rules})
            self.cure(SRV_VSCHEMA, field, field in BREAK_INSERTS)
        self.edit(SRV_VSCHEMA, keyspaces={})
        self.cure(SRV_VSCHEMA, 'no VSchema')
        self.topoctl('rm', SRV_VSCHEMA)
        self.cure('cell zone1', 'no SrvVSchema', False)
        path = f'{CELL}/keyspaces/shop/SrvKeyspace'
        self.edit(path, partitions=self.read(path)['partitions'][1:])
        self.cure(path, 'PRIMARY')
        self.topoctl('rm', path)
        self.cure(f'{CELL}/keyspaces/shop', 'no SrvKeyspace')
        self.edit(path, throttler_config={})
        self.cure(path, 'throttler', False)
        self.topoctl('put', path, 'not a record')
        self.cure(path, 'not a valid SrvKeyspace', False)

    def damage_the_rules(self):
        for field, path in {'routing_rules': 'RoutingRules',
                            'shard_routing_rules': 'ShardRoutingRules',
                            'keyspace_routing_rules': 'routing_rules/keyspace/Rules'}.items():
            self.vitess.vtctl('Apply' + field.title().replace('_', ''),
                              '--rules', json.dumps(TO_NOWHERE[field]))
            self.cure(f'{GLOBAL}/{path}', 'nowhere', field in BREAK_INSERTS)

    def damage_the_shard(self):
        shard = f'{GLOBAL}/keyspaces/shop/shards/0/Shard'
        self.vitess.vtctl('SetShardTabletControl', '--denied-tables=orders', 'shop/0', 'primary')
        self.vitess.vtctl('RefreshStateByShard', 'shop/0')
        self.cure(shard, 'denies writes')
        self.vitess.vtctl('SetShardTabletControl', '--denied-tables=orders', 'shop/0', 'replica')
        self.cure(shard, 'denies replica reads', False)
        self.vitess.vtctl('SourceShardAdd', 'shop/0', '1', 'old/0')
        self.vitess.vtctl('RefreshStateByShard', 'shop/0')
        self.cure(shard, 'source shard')
        self.edit(shard, is_primary_serving=False)
        self.cure(shard, 'not marked as serving', False)
        self.topoctl('rm', shard)
        self.cure(shard, 'does not exist', False)
        self.topoctl('rm', f'{GLOBAL}/keyspaces/shop/Keyspace')
        self.cure(f'{GLOBAL}/keyspaces/shop', 'no Keyspace', False)
        self.topoctl('rm', f'{GLOBAL}/cells/zone1/CellInfo')
        self.cure(shard, 'no CellInfo', False)
        self.topoctl('rm', f'{CELL}/keyspaces/shop/shards/0/ShardReplication')
        tablet = f'{CELL}/tablets/zone1-0000000100/Tablet'
        self.cure(tablet, 'does not list', False)
        self.edit(tablet, shard='1')
        self.cure(shard, 'belongs to shop/1', False)
        self.edit(tablet, port_map={})
        self.cure(tablet, 'no gRPC port')
        self.topoctl('rm', tablet)
        self.assertIn('restart that vttablet', self.findings()[0]['advice'])
        self.restart_tablet(100)
        self.await_equal(self.findings, [])
        self.edit(tablet, type='REPLICA')
        self.cure(shard, 'reports its type as REPLICA', False)

    def damage_a_move(self):
        self.add_sales({110: '0'})
        self.vitess.vtctl(*CREATE[MOVE])
        self.await_copied(MOVE)
        before = self.read(f'{GLOBAL}/RoutingRules')
        self.vitess.vtctl(*MOVE, 'switchtraffic')
        self.vitess.vtctl('ApplyRoutingRules', '--rules', json.dumps(before))
        self.cure(f'{GLOBAL}/keyspaces/shop/shards/0/Shard', 'denies writes')
        self.vitess.vtctl(*MOVE, 'complete')

    def damage_a_reshard(self):
        self.vitess.vtctl('ApplyVSchema', '--vschema', json.dumps(SHARDED), 'sales')
        self.add_shards('sales', {120: '-80', 220: '80-'})
        self.vitess.vtctl(*CREATE[SPLIT])
        self.await_copied(SPLIT)
        before = self.read(SRV_KEYSPACE)
        self.vitess.vtctl(*SPLIT, 'switchtraffic')
        self.edit(SRV_KEYSPACE, **before)
        self.assertIn('which shards have the current rows', self.findings()[0]['advice'])
        self.cure(SRV_KEYSPACE, 'shard 0, which does not serve')
        self.vitess.vtctl('SetShardIsPrimaryServing', 'sales/0', 'true')
        self.cure('keyspace sales', 'exactly once', False)
        partitions = self.read(SRV_KEYSPACE)['partitions']
        last = partitions[0]['shard_references'].pop()
        self.edit(SRV_KEYSPACE, partitions=partitions)
        self.cure(SRV_KEYSPACE, 'exactly one shard')
        first, = partitions[0]['shard_references']
        partitions[0] |= {'shard_references': [first, last],
                          'shard_tablet_controls': [first | {'query_service_disabled': True}]}
        self.edit(SRV_KEYSPACE, partitions=partitions)
        self.vitess.vtctl('RefreshStateByShard', 'sales/-80')
        self.cure(SRV_KEYSPACE, 'disables')

    def damage_the_vschema(self):
        path = f'{GLOBAL}/keyspaces/sales/VSchema'
        sequence = {'auto_increment': {'column': 'id', 'sequence': 'no_ids'}}
        for cause, fields in {
                'no sharded VSchema': {'sharded': False},
                'undefined vindex': {'vindexes': {}},
                'no primary vindex': {'tables': {'orders': {}}},
                'sequence': {'tables': {'orders': SHARDED['tables']['orders'] | sequence}}}.items():
            self.edit(path, **fields)
            self.vitess.vtctl('RebuildVSchemaGraph')
            self.cure(path, cause)
