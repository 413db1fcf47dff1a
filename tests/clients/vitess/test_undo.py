"""Each mistake is made with vtctldclient, and followed by the undo that `history` offers. Either
inserts succeed again after the printed steps, or the undo is refused and changes nothing."""

import json
import re

from harness.awaiting import await_that
from ui.site import PageCase

from .case import CREATE, MOVE, SHARDED, SPLIT, VitessCase, command_in, log

SERVED = '/vitess/zone1/keyspaces/shop/SrvKeyspace'
NOWHERE = {'rules': [{'from_table': name, 'to_tables': ['shop.no_such_table']}
                     for name in ('orders', 'shop.orders')]}


class UndoCase(VitessCase):

    def changes(self, *words):
        return self.topoctl('history', '-r', '/vitess', '-o', 'json', *words).json

    def mistake(self, title, *words):
        """Returns the undo of the newest event with this title."""
        log(' '.join(words))
        known = {one['zxid'] for one in self.changes()}
        self.vitess.vtctl(*words)

        def offered():
            return [one for one in self.changes() if one['zxid'] not in known]
        await_that(lambda: any(re.match(title, one['event']) for one in offered()),
                   lambda: f'{title} is among {[one["event"] for one in offered()]}', poll_s=1)
        return [one['undo'] for one in offered() if re.match(title, one['event'])][-1]

    def await_failing(self):
        errors = len(self.writer.errors)
        await_that(lambda: len(self.writer.errors) > errors, 'an insert fails')

    def assert_serving(self):
        self.writer.await_inserts()
        self.assertEqual(self.writer.lost_rows(), set())

    def undo(self, command):
        self.await_failing()
        return self.follow(self.shell(command))

    def follow(self, said):
        log(said)
        for rebuild in re.findall('afterwards: .* run (vtctldclient .*)', said):
            self.shell(rebuild)
        self.start_tablets(said)
        self.assert_serving()
        return said

    def start_tablets(self, said):
        for uid in re.findall(r'-0*(\d+)', ''.join(re.findall('register again: (.*)', said))):
            self.restart_tablet(uid)
        for aliases in re.findall('unless they still run: (.*)', said):
            for uid in re.findall(r'-0*(\d+)', aliases):
                if not self.table[f'vttablet-{uid}'].pids():
                    self.restart_tablet(uid)

    def refused(self, command):
        """Returns the reason."""
        def own_writes():
            return [one['zxid'] for one in self.changes()
                    if 'x509:CN=vitess' not in one['identities'] and one['via'] != 'cleanup']
        before = own_writes()
        reason = self.shell(command + ' --skip-changed', code=6).splitlines()[-1]
        log(self.shell(command, code=6))
        self.assertIn('only --force overrides', reason)
        self.assertEqual(own_writes(), before)
        self.assert_serving()
        return reason


class Mistakes(UndoCase, PageCase):

    def test_each_undo_either_repairs_or_is_refused(self):
        self.writer.await_inserts()
        wrong = json.dumps({'require_explicit_routing': True, 'sharded': True})
        said = self.undo(self.mistake('VSchema of shop changed: 3 ensembles, 3 records',
                                      'ApplyVSchema', '--vschema', wrong, 'shop'))
        said += self.undo(self.mistake('routing rules changed: 3 ensembles, 3 records',
                                       'ApplyRoutingRules', '--rules', json.dumps(NOWHERE)))
        self.assertNotIn('afterwards', said)
        self.reparent_and_go_back()
        self.delete_the_shard()
        self.delete_the_keyspace_and_undo_in_the_browser()
        self.delete_tablets()
        self.assert_healthy()

    def test_a_keyspace_returns_after_a_vttablet_has_created_an_empty_one(self):
        def intent():
            return [self.vitess.vtctl(command, 'shop') for command in ('GetKeyspace', 'GetVSchema')]
        before = list(map(json.loads, intent()))
        self.writer.await_inserts()
        command = self.mistake('keyspace shop deleted', 'DeleteKeyspace', '--recursive', 'shop')
        self.await_failing()
        self.restart_tablet(101)
        self.await_equal(lambda: self.topoctl('get', SERVED, code=None).code, 0)
        self.await_equal(self.locks, [])
        self.follow(self.shell(command))
        self.assertEqual(list(map(json.loads, intent())), before)
        self.assert_healthy()
        self.assertEqual(self.vitess.primary('shop/0'), 100)
        self.table['mysql-100'].end()
        self.table['vttablet-100'].end()
        self.await_equal(lambda: self.vitess.primary('shop/0') in (101, 200), True)
        self.assert_serving()

    def reparent_and_go_back(self):
        command = self.mistake('shard shop/0 reparented to zone2-0000000200: 3 ensembles',
                               'PlannedReparentShard', '--new-primary=zone2-200', 'shop/0')
        for zxids in re.findall(r'[0-9a-fx.]+@zone\d', command):
            self.refused(f'topoctl undo {zxids}')
        self.shell(command_in(self.refused(command)))
        self.await_equal(lambda: self.vitess.primary('shop/0'), 100)
        self.assert_healthy()

    def delete_the_shard(self):
        command = self.mistake('shard shop/0 deleted: 3 ensembles, 6 records',
                               'DeleteShards', '--recursive', '--even-if-serving', 'shop/0')
        self.table['vttablet-100'].end()
        self.undo(command)
        self.assert_healthy()

    def delete_the_keyspace_and_undo_in_the_browser(self):
        title = 'keyspace shop deleted: 3 ensembles, 10 records'
        page = self.page(self.site('--write', environment=self.deployment.environment))
        self.mistake(title, 'DeleteKeyspace', '--recursive', 'shop')
        self.await_failing()
        page.await_text(f'{title} by x509:CN=vitess')
        page.ask('[...document.querySelectorAll(".events li")]'
                 f'.find(one => one.innerText.includes("{title}")).querySelector(".undo").click()')
        page.await_text('Ensemble zone2')
        page.ask('document.querySelector("dialog .danger").click()')
        page.await_text('The changes were undone')
        self.start_tablets(page.ask('document.querySelector("dialog .next").innerText'))
        self.assert_healthy()

    def delete_tablets(self):
        command = self.mistake('tablet zone2-0000000200 deleted', 'DeleteTablets', 'zone2-200')
        self.assertIn('Restart the vttablet zone2-0000000200', self.refused(command))
        self.restart_tablet(200)
        self.assert_healthy()
        self.refused(self.mistake('tablet zone1-0000000100 deleted: 2 ensembles',
                                  'DeleteTablets', '--allow-primary', 'zone1-100'))
        self.await_equal(lambda: self.vitess.primary('shop/0') in (101, 200), True)
        self.restart_tablet(100)


class MistakesWithZk2(Mistakes):
    plugin = 'zk2'


class Workflows(UndoCase):

    def switch_and_go_back(self, workflow, name):
        self.await_copied(workflow)
        command = self.mistake(f'workflow {name} ran SwitchWrites: 3 ensembles',
                               *workflow, 'switchtraffic')
        self.refused('topoctl undo ' + ','.join(re.findall(r'[0-9a-fx.]+@zone1', command)))
        reason = self.refused(command)
        self.assertEqual(command_in(reason), f'vtctldclient {" ".join(workflow)} reversetraffic')
        self.shell(command_in(reason))
        self.assert_serving()
        self.await_copied(workflow)
        self.vitess.vtctl(*workflow, 'switchtraffic')

    def test_switched_traffic_is_not_undone(self):
        self.add_sales({110: '0'})
        listing = self.mistake('VSchema of sales changed', *CREATE[MOVE])
        rules = '/vitess/global/RoutingRules'
        unswitched = self.topoctl('stat', rules, '-o', 'json').json['mzxid']
        self.topoctl('export', '/vitess/global', self.directory / 'global.json')
        self.switch_and_go_back(MOVE, 'sales.move')
        self.undo(self.mistake('routing rules changed: 3 ensembles',
                               'ApplyRoutingRules', '--rules', json.dumps(NOWHERE)))
        self.refused(self.mistake('workflow sales.move ran DropSources',
                                  *MOVE, 'complete'))
        self.assertIn('workflow has ended',
                      self.topoctl('revert', rules, '--at', unswitched, '-y', code=6).err)
        self.assertIn(f'{rules} belongs to a workflow', self.topoctl(
            'import', '--overwrite', self.directory / 'global.json', code=6).err)
        self.refused(listing)

        sharding = self.mistake('VSchema of sales changed',
                                'ApplyVSchema', '--vschema', json.dumps(SHARDED), 'sales')
        self.add_shards('sales', {120: '-80', 220: '80-'})
        self.vitess.vtctl(*CREATE[SPLIT])
        self.switch_and_go_back(SPLIT, 'sales.split')
        self.assertIn('no longer be sharded', self.refused(sharding))
        self.undo(self.mistake('keyspace sales deleted: 3 ensembles',
                               'DeleteKeyspace', '--recursive', 'sales'))
        self.assert_healthy()
