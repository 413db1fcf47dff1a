"""The history from a workstation: with an admin certificate, in cells, and without a quorum."""

import json
import re
import shlex

from harness.awaiting import await_that
from topoctl.tool import run_tool

from .test_guards import DeploymentCase

TABLET = '/vitess/zone1/tablets/zone1-0000000100'


class FromAWorkstation(DeploymentCase):

    def setUp(self):
        super().setUp()
        self.line = self.top.init('--deployment', 'prod')
        self.admin = self.files(self.top, 'alice', '--admin')
        self.await_history(self.top)

    def await_history(self, machine):
        await_that(lambda: self.as_client(machine, self.admin, 'get', '/', '--at', '0s',
                                          code=None).code == 0, 'the member has a history')

    def as_admin(self, *words, **named):
        return self.as_client(self.top, self.admin, *words, **named)

    def test_a_mistake_in_a_cell_is_found_read_and_undone(self):
        zone1 = self.cell('zone1')
        self.await_history(zone1)
        record = json.dumps({'alias': {'cell': 'zone1', 'uid': 100}, 'keyspace': 'shop'})
        in_cell = ('--cell', 'zone1')
        self.as_admin(*in_cell, 'put', f'{TABLET}/Tablet', '--json', record)
        tablets = self.as_admin('tablets').out
        self.assertIn('shop', tablets)
        self.as_admin('put', '/later', 'x')
        moment = self.as_admin('stat', '/later', '-o', 'json').json['mzxid']
        self.as_admin('backup', '--cells', self.folder / 'backups')
        vtctld = self.files(self.top, 'vtctld')
        zone1.tool('acl', 'set', '-r', '/vitess', 'world:anyone:cdrwa')
        self.as_client(zone1, vtctld, 'rm', '-r', TABLET)

        listed = self.as_admin(*in_cell, 'history', '-r', '/vitess', '--by', 'vtctld')
        self.assertEqual(len(re.findall('delete .* by x509:CN=vtctld', listed.out)), 2)
        self.assertIn('no changes', self.as_admin('--cell', 'global', 'history', '-r', TABLET).err)
        self.assertEqual(self.as_admin('tablets', '--at', moment).out, tablets)
        created = self.as_admin(*in_cell, 'history', f'{TABLET}/Tablet', '-o', 'json').json[0]
        self.assertEqual(self.as_admin(*in_cell, 'tablets', '--at', created['zxid']).out, tablets)
        self.as_admin(*in_cell, 'backup', self.folder / 'then.topod', '--at', created['zxid'])
        top, cell = sorted((self.folder / 'backups').iterdir())
        both = ('--from', self.folder / 'then.topod', '--from', top)
        self.assertEqual(run_tool('tablets', *both).out, tablets)
        in_cell_from = (*in_cell, 'ls', '/vitess', '--from')
        self.assertEqual(run_tool(*in_cell_from, cell).out, 'zone1\n')
        self.assertIn('holds the data of prod/global, but --cell names zone1',
                      run_tool(*in_cell_from, top, code=6).err)
        self.assertIn('holds the data of prod/zone1',
                      run_tool('--cell', 'zone2', 'ls', '/', '--from', cell, code=6).err)
        self.assertIn('cell zone1 was not checked', run_tool('validate', '--from', top).out)
        self.assertNotIn('not checked',
                         run_tool('validate', '--from', top, '--from', cell, code=None).out)

        run_tool(*shlex.split(re.search('to undo [^:]*: topoctl (.*)', listed.err)[1]), '--yes')
        self.assertIn('shop', self.as_admin('tablets').out)
        self.as_admin(*in_cell, 'rm', '-r', TABLET)
        self.as_admin(*in_cell, 'revert', TABLET, '--at', created['zxid'], '--yes')
        self.assertIn('shop', self.as_admin('tablets').out)

    def test_a_deleted_cell_is_still_read_and_its_undo_warns_of_the_registry(self):
        zone1 = self.cell('zone1')
        self.await_history(zone1)
        self.as_admin('cell', 'update', 'zone1', '--cell-servers', zone1.address, '--proxy-port', 1)
        self.as_admin('put', '/later', 'x')
        moment = self.as_admin('stat', '/later', '-o', 'json').json['mzxid']
        self.as_admin('cell', 'delete', 'zone1', '--force')
        self.assertIn('in prod/zone1', self.as_admin('tablets', '--at', moment).err)
        then = self.as_admin('history', '/later', '-o', 'json').json[-1]['time']
        self.assertIn('in prod/zone1',
                      self.as_admin('--cell', 'zone1', 'tablets', '--at', then).err)
        self.assertIn('there is no cell zone9',
                      self.as_admin('--cell', 'zone9', 'tablets', '--at', then, code=4).err)
        listed = self.as_admin('history', '-r', '/', '--since', moment)
        self.assertIn('set /zookeeper/config/cells', listed.out)
        said = run_tool(*shlex.split(re.search('to undo [^:]*: topoctl (.*)', listed.err)[1]), '-y')
        self.assertIn("cell zone1, but not the deployment's registry", said.err)

    def test_a_cell_that_has_moved_to_a_shared_ensemble(self):
        zone1, zone2 = self.cell('zone1'), self.cell('zone2')
        for machine in (zone1, zone2):
            self.await_history(machine)
        self.as_admin('put', '/later', 'x')
        then = self.as_admin('history', '/later', '-o', 'json').json[-1]['time']
        self.as_admin('cell', 'delete', 'zone2', '--force')
        self.as_admin('cell', 'add', 'zone2', '--cell-servers', zone1.address,
                      '--cell-root', '/vitess/zone2')
        for selection in ((), ('--cell', 'zone2')):
            said = self.as_admin(*selection, 'tablets', '--at', then, code=None)
            self.assertIn('cell zone2 has moved to prod/zone1', said.err)
            self.assertNotEqual(said.code, 0)
        self.as_admin('--cell', 'zone2', 'put', '/vitess/zone2/note', 'shared')
        self.as_admin('--cell', 'zone2', 'backup', self.folder / 'shared.topod')
        self.assertEqual(run_tool('--cell', 'zone2', 'get', '/vitess/zone2/note', '--from',
                                  self.folder / 'shared.topod').out, 'shared\n')

    def test_a_member_with_a_short_history_is_passed_over(self):
        self.as_admin('put', '/key', 'old')
        old = self.as_admin('stat', '/key', '-o', 'json').json['mzxid']
        self.as_admin('put', '/key', 'new')
        second = self.machine()
        second.join(self.line)
        second.tool('put', '/key', 'newer')
        second.restart_with('historyDays=0')
        await_that(lambda: not (second.data_dir / 'history').exists(), 'the history is deleted')
        second.kill()
        second.config.write_text(second.config.read_text().replace('historyDays=0', ''))
        second.restart_with()
        self.await_history(second)
        words = ('get', '/key', '--at', old)
        self.assertIn(f'{second.address}: that point is too early',
                      self.as_client(second, self.admin, *words, code=1).err)
        both = ('--servers', f'{second.address},{self.top.address}', '--tls-ca',
                self.admin / 'ca.pem', '--tls-cert', self.admin / 'alice.pem')
        self.assertEqual(run_tool(*both, *words).out, 'old\n')
        self.assertEqual(len(run_tool(*both, 'history', '/key', '-o', 'json').json), 3)

    def test_only_an_admin_gets_the_history_and_every_attempt_is_audited(self):
        log = self.folder / 'audit.log'
        self.top.restart_with('audit.enable=true', f'auditFile={log}', 'auditFormat=json')
        for name, *more in (('writer',), ('reader', '--read-only'), ('nightly', '--backup')):
            files = self.files(self.top, name, *more)
            for words in (('history', '/'), ('get', '/', '--at', '0s')):
                said = self.as_client(self.top, files, *words, code=5)
                self.assertIn('client NAME --admin', said.err)
        self.as_admin('history', '/')

        def audited():
            return [(next(user for user in one['users'] if user.startswith('x509:')), one['result'])
                    for one in map(json.loads, log.read_text().splitlines())
                    if one['operation'] == 'history']
        await_that(lambda: len(audited()) == 7, audited)
        self.assertEqual(set(audited()), {
            ('x509:CN=alice', 'success'),
            *((f'x509:CN={name}', 'failure') for name in ('writer', 'reader', 'nightly'))})
        self.top.tool('client', 'alice', '--revoke')
        await_that(lambda: self.as_admin('history', '/', code=None).code != 0, 'it is revoked')

    def test_any_member_with_a_quorum_answers_and_no_other(self):
        second, third = self.machine(), self.machine()
        for machine in (second, third):
            machine.join(self.line)
            self.await_history(machine)
        for number in range(10):
            self.as_admin('put', '/key', number)
            self.assertEqual(self.as_client((second, third)[number % 2], self.admin, 'get', '/key',
                                            '--at', '0s').out, f'{number}\n')
        piped = second.tool('backup', '-', env={'TMPDIR': '/nonexistent'}).stdout
        self.assertEqual(run_tool('get', '/key', '--from', '-', stdin=piped).out, '9\n')
        self.top.kill()
        second.kill()
        said = self.as_client(third, self.admin, 'get', '/key', '--at', '0s', code=3)
        self.assertEqual(said.out, '')
