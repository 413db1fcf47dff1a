"""What a deployment permits and refuses, with ensembles of one server on loopback."""

import pathlib
import shutil
import unittest

from harness.awaiting import await_that
from harness.server import LOOPBACK
from joining.machines import MachinesCase
from topoctl.tool import DEADLINE, run_tool

IDENTITY = '/zookeeper/config/cluster'
REGISTRY = '/zookeeper/config/cells'
FAKETIME = next(pathlib.Path('/usr/lib').glob('*/faketime/libfaketime.so.1'), None)


class DeploymentCase(MachinesCase):

    def setUp(self):
        super().setUp()
        self.top = self.machine()

    def invite_cell(self, name, machine, *more, **named):
        return self.top.tool('invite', '--new-cell', name, '--cell-servers', machine.address, *more,
                             **named)

    def create_cell(self, machine, invitation, *more, **named):
        return run_tool('init', '--global', self.top.door, '--address', LOOPBACK, *machine.place,
                        *more, stdin=invitation, **named)

    def cell(self, name):
        machine = self.machine()
        self.create_cell(machine, self.invite_cell(name, machine).stdout)
        return machine

    def await_refused(self, machine, files):
        await_that(lambda: self.as_client(machine, files, 'four', 'ruok', code=None).code != 0,
                   'the client is refused')


class Creating(DeploymentCase):

    def setUp(self):
        super().setUp()
        self.line = self.top.init('--deployment', 'prod')

    def test_a_token_does_only_what_it_was_issued_for(self):
        machine = self.machine()
        invitation = self.invite_cell('zone1', machine).stdout
        self.assertIn('creates a cell', machine.join([self.top.door], stdin=invitation, code=2).err)
        self.assertIn('adds a member', self.create_cell(machine, self.line[1].encode(), code=2).err)
        self.create_cell(machine, invitation)
        self.assertIn('was used by', self.create_cell(self.machine(), invitation, code=5).err)
        self.assertNotEqual((machine.folder / 'peer.secret').read_text(),
                            (self.top.folder / 'peer.secret').read_text())
        self.assertFalse((machine.folder / 'new-cell').exists())
        self.assertEqual(self.top.tool('cells', '-o', 'json').json[0]['root'], '/vitess/zone1')

    def test_a_cell_is_reached_after_a_mirror_has_overwritten_its_record(self):
        cell = self.cell('zone1')
        cell.tool('put', '/name', 'zone1')
        old = f'{self.machine().address},{self.machine().address}'
        self.top.tool('put', '--json', '/vitess/global/cells/zone1/CellInfo',
                      f'{{"server_address": "{old}", "root": "/vitess/zone1"}}')
        self.assertEqual(self.top.tool('--cell', 'zone1', 'get', '/name').out.strip(), 'zone1')
        self.assertIn(f'cells update --cell-servers {cell.address} zone1',
                      self.top.tool('--request-timeout', 5, 'validate', code=7).out)

    def test_a_context_is_saved_in_the_file_that_is_read(self):
        first, second = self.folder / 'first.conf', self.folder / 'second.conf'
        first.touch()
        self.top.tool('client', 'app', '--out', self.folder, '--save-context', '--config', first)
        run_tool('--config', first, 'ls', '/')
        named = {'TOPOCTL_CONFIG': str(second), 'HOME': str(self.folder)}
        run_tool('--servers', self.top.address, '--tls-ca', self.folder / 'ca.pem',
                 '--tls-cert', self.folder / 'app.pem', 'save-context', env=named)
        run_tool('--context', 'prod', 'ls', '/', env=named)
        self.assertFalse((self.folder / '.config').exists())

    def test_a_name_is_claimed_once(self):
        first, second = self.machine(), self.machine()
        invitations = [self.invite_cell('zone1', first).stdout for _ in range(2)]
        self.create_cell(first, invitations[0])
        self.assertIn('already served', self.create_cell(second, invitations[1], code=6).err)
        self.assertEqual(list(second.folder.iterdir()), [])
        self.invite_cell('zone1', first, code=6)
        self.assertEqual(self.invite_cell('zone1', first, '--ensure').out, '')
        self.invite_cell('zone1', second, '--ensure', code=6)
        self.top.tool('cell', 'delete', 'zone1')
        self.create_cell(second, self.invite_cell('zone1', second).stdout)

    def test_an_interrupted_creation_goes_on_without_a_token(self):
        machine = self.machine()
        machine.folder.mkdir()
        (machine.folder / 'peer.secret').mkdir()
        self.create_cell(machine, self.invite_cell('zone1', machine).stdout, code=1)
        (machine.folder / 'peer.secret').rmdir()
        self.assertTrue(self.create_cell(machine, b'', '--ensure', '-o', 'json').json['changed'])
        self.top.tool('status', '--cells')
        self.top.tool('cells', '--check')

    def test_an_unfinished_first_tree_is_made_again(self):
        machine = self.machine()
        machine.folder.mkdir()
        (machine.folder / 'peer.secret').mkdir()
        self.create_cell(machine, self.invite_cell('zone1', machine).stdout, code=1)
        (machine.folder / 'peer.secret').rmdir()
        # As a kill leaves it while the tree is written.
        (machine.data_dir / 'restored.new').mkdir()
        saved = machine.folder / 'new-cell'
        saved.write_text(saved.read_text().replace('"hasData": true', '"hasData": false'))
        self.create_cell(machine, b'')
        self.top.tool('status', '--cells')

    def test_a_token_for_an_existing_server_registers_its_cell_or_fails(self):
        machine = self.cell('zone1')
        self.assertIn('is a server of zone1', self.invite_cell('zone2', machine, code=6).err)
        invitation = self.invite_cell('zone2', self.machine()).stdout
        self.assertRegex(self.create_cell(machine, invitation, '--ensure', code=6).err,
                         'prod/zone1.*prod/zone2')
        files = self.files(self.top, 'billing')
        self.top.tool('cell', 'delete', 'zone1')
        self.top.tool('client', 'billing', '--revoke')
        self.create_cell(machine, self.invite_cell('zone1', machine).stdout, '--ensure')
        self.await_refused(machine, files)
        self.assertEqual(len(self.top.tool('status', '--cells', '-o', 'json').json), 2)

    def test_a_new_cell_has_the_revocations_from_its_first_start(self):
        files = self.files(self.top, 'billing')
        self.top.tool('client', 'billing', '--revoke', '--cells')
        self.as_client(self.cell('zone1'), files, 'ls', '/', code=5)

    def test_ensure_starts_a_stopped_server_and_refuses_a_different_one(self):
        def ensure(*options, **named):
            return run_tool('init', '--ensure', *self.top.place, '-o', 'json', *options, **named)
        self.assertFalse(ensure('--deployment', 'prod').json['changed'])
        self.top.kill()
        self.assertTrue(ensure().json['changed'])
        for options in (('--deployment', 'test'), ('--in-cell', 'zone9'), ('--names', 'a.example'),
                        ('--global', self.top.door)):
            self.assertIn('Nothing was changed', ensure(*options, code=6).err)
        self.top.join([self.machine().door], '--ensure', code=6)
        run_tool('init', '--ensure', *self.machine().place, code=4)

    def test_ensure_renews_what_expires_but_not_what_is_revoked(self):
        def ensure(*options, **named):
            return self.top.tool('client', 'app', '--ensure', '--out', self.folder, '-o', 'json',
                                 *options, **named)
        self.assertTrue(ensure('--days', 10).json['changed'])
        self.assertTrue(ensure().json['changed'])
        self.assertFalse(ensure().json['changed'])
        ensure('--read-only', code=6)
        self.top.tool('client', 'app', '--revoke')
        self.assertIn('is revoked', ensure(code=6).err)


class Administering(DeploymentCase):

    def setUp(self):
        super().setUp()
        self.top.init('--deployment', 'prod')
        self.zone1, self.zone2 = self.cell('zone1'), self.cell('zone2')
        self.admin = self.files(self.top, 'alice', '--admin')

    def as_admin(self, *words, **named):
        return self.as_client(self.top, self.admin, *words,
                              env={'XDG_CACHE_HOME': str(self.folder / 'cache')}, **named)

    def test_an_ordinary_client_can_neither_administer_nor_hide_a_cell(self):
        files = self.files(self.top, 'app')
        for words in (('client',), ('client', 'alice', '--revoke'), ('cells', 'sync'),
                      ('put', REGISTRY, ''), ('put', IDENTITY, '')):
            self.as_client(self.top, files, *words, code=5)
        self.assertIn('stays in the registry',
                      self.as_client(self.top, files, 'cell', 'delete', 'zone1').err)
        self.as_admin('client', 'app', '--revoke', '--cells')
        self.await_refused(self.zone1, files)
        self.as_admin('cell', 'delete', 'zone1')
        self.assertNotIn('zone1', self.as_admin('get', REGISTRY).out)
        self.as_admin('cell', 'add', 'zone1', '--cell-servers', self.zone1.address,
                      '--cell-root', '/vitess/zone1')
        self.assertIn('zone1', self.as_admin('get', REGISTRY).out)

    def test_administrators_can_revoke_their_own_name(self):
        revoked = self.as_admin('client', 'alice', '--revoke', '--cells')
        self.assertEqual(revoked.out,
                         'alice is revoked: its certificates and password no longer work.\n')
        self.assertIn('your own certificate', revoked.err)
        for machine in (self.top, self.zone1, self.zone2):
            self.assertIn('revoked', self.as_client(machine, self.admin, 'ls', '/', code=5).err)

    def test_a_second_deployment_with_the_same_ca_gets_a_warning(self):
        made = run_tool('init', '--address', LOOPBACK, *self.machine().place,
                        '--deployment', 'test', '--authority', self.top.folder / 'authority.pem')
        self.assertIn('become the superuser of test/global', made.err)

    def test_the_cells_are_reached_while_the_global_ensemble_is_down(self):
        self.as_admin('status', '--cells')
        files = self.files(self.top, 'billing')
        self.top.kill()
        short = ('--request-timeout', 10)
        rows = self.as_admin(*short, 'status', '--cells', '-o', 'json', code=7).json
        self.assertEqual([(row['ensemble'], row['runs']) for row in rows],
                         [('global', False), ('zone1', True), ('zone2', True)])
        self.assertIn('cached registry', self.as_admin(*short, '--cell', 'zone1', 'ls', '/').err)
        self.assertIn('NOT in global.',
                      self.as_admin(*short, 'client', 'billing', '--revoke', code=7).out)
        self.await_refused(self.zone2, files)
        self.zone1.kill()
        self.zone2.kill()
        self.as_admin(*short, 'doctor', '--cells', code=3)

    @unittest.skipUnless(FAKETIME, 'libfaketime is not installed')
    def test_a_revocation_does_not_depend_on_the_clock_of_the_workstation(self):
        def with_clock(offset, machine, *words):
            return run_tool('--topod-config', machine.config, *words, env=clock(offset))

        def clock(offset):
            return {'LD_PRELOAD': str(FAKETIME), 'FAKETIME': offset, 'DONT_FAKE_MONOTONIC': '1',
                    'ASAN_OPTIONS': 'verify_asan_link_order=0'}
        files = self.folder / 'early'
        with_clock('+1h', self.zone1, 'client', 'early', '--out', files)
        self.as_client(self.top, self.admin, 'client', 'early', '--revoke', env=clock('-1h'))
        for machine in (self.top, self.zone1, self.zone2):
            self.await_refused(machine, files)
        self.as_client(self.top, self.admin, 'client', 'late', '--revoke', env=clock('+2d'))
        self.as_client(self.zone1, self.files(self.top, 'late'), 'ls', '/')

    def test_a_named_local_server_outranks_the_default_context_also_for_a_cell(self):
        home = {'XDG_CONFIG_HOME': str(self.folder / 'home')}
        self.as_client(self.top, self.admin, 'save-context', env=home)
        prod, self.top = self.top, self.machine()
        self.top.init('--deployment', 'test')
        self.cell('zone1')
        for machine, name in ((self.top, 'test'), (prod, 'prod'), (self.zone1, 'prod')):
            self.assertIn(f'deployment {name}\nname zone1',
                          machine.tool('--cell', 'zone1', 'get', IDENTITY, env=home).out)

    def test_a_restored_cell_keeps_its_name_and_gets_the_revocations_back(self):
        files = self.files(self.top, 'billing')
        backup = self.folder / 'zone1.topod'
        self.as_admin('--cell', 'zone1', 'backup', backup)
        self.as_admin('client', 'billing', '--revoke', '--cells')
        self.zone1.kill()
        shutil.rmtree(self.zone1.folder)
        restore = ('init', '--address', LOOPBACK, *self.zone1.place, '--from-backup', backup,
                   '--authority', self.top.folder / 'authority.pem')
        for wrong, name in ((('--deployment', 'prod'), 'global'),
                            (('--revocations-from', self.zone2.data_dir), 'zone2')):
            self.assertRegex(run_tool(*restore, *wrong, code=6).err, f'prod/zone1.*prod/{name}')
        run_tool(*restore)
        self.as_client(self.zone1, files, 'ls', '/')
        self.assertEqual(self.as_admin('cells', 'sync', '-o', 'json').json['updated'], ['zone1'])
        self.await_refused(self.zone1, files)

    def test_a_revocation_in_one_cell_reaches_all_and_a_readmission_holds(self):
        files = self.files(self.top, 'billing')
        self.assertIn('NOT in', self.zone1.tool('client', 'billing', '--revoke').out)
        self.top.tool('cells', 'sync')
        for machine in (self.top, self.zone2):
            self.await_refused(machine, files)
        files = self.files(self.top, 'billing')
        self.assertEqual(self.top.tool('cells', 'sync', '-o', 'json').json['updated'], [])
        for machine in (self.top, self.zone1, self.zone2):
            self.as_client(machine, files, 'ls', '/')

    def test_a_cell_is_not_moved_to_another_ensemble_by_mistake(self):
        update = ('cell', 'update', 'zone2', '--cell-servers', self.zone1.address)
        self.assertRegex(self.as_admin(*update, code=6).err, 'prod/zone2.*prod/zone1')
        self.as_admin(*update[:-1], f'{self.zone2.address},{self.zone1.address}', code=6)
        self.as_admin(*update, '--force')
        self.assertEqual(len(self.as_admin('status', '--cells', '-o', 'json').json), 2)

    def test_a_backup_of_another_cell_is_reverted_only_on_request(self):
        backup = self.folder / 'zone1.topod'
        self.zone1.tool('put', '/owner', 'zone1')
        self.top.tool('--cell', 'zone1', 'backup', backup)
        revert = ('--cell', 'zone2', 'revert', '/owner', '--from', backup, '--yes')
        self.top.tool(*revert, code=6)
        self.zone2.tool('get', '/owner', code=4)
        self.assertRegex(self.top.tool(*revert, '--other-ensemble').err, 'prod/zone1.*prod/zone2')
        self.assertEqual(self.zone2.tool('get', '/owner').out.strip(), 'zone1')

    def test_revocations_reach_a_cell_that_lags_in_a_second_rotation(self):
        def rekey(machine, source, **named):
            return machine.tool('rekey', '--authority', source.folder / 'authority.pem', **named)
        self.top.tool('rekey')
        rekey(self.zone1, self.top)
        rekey(self.zone2, self.top)
        self.top.tool('rekey', '--finish', '--yes')
        files = self.files(self.top, 'billing')
        self.top.tool('rekey')
        rekey(self.zone1, self.top)
        self.assertIn('not a successor', rekey(self.zone1, self.zone2, code=6).err)
        self.top.tool('client', 'billing', '--revoke', '--cells')
        self.await_refused(self.zone2, files)
        self.assertIn('still accepted in zone2',
                      self.top.tool('rekey', '--finish', '--yes', code=7).out)
        self.as_client(self.zone2, self.admin, 'ls', '/', code=5)
        rekey(self.zone2, self.top)
        self.top.tool('rekey', '--finish')

    def test_a_wiped_cell_is_found(self):
        self.top.tool('put', '/vitess/global/keyspaces/shop/Keyspace', '--json', '{}')
        self.zone1.tool('put', '/vitess/zone1/SrvVSchema', '--json', '{}')
        (finding,) = self.top.tool('validate', '-o', 'json', code=7).json
        self.assertEqual(finding['where'], 'cell zone2')
        self.assertIn(finding['what'], self.top.tool('doctor', '--cells', code=7).out)


class Adopting(DeploymentCase):

    def setUp(self):
        super().setUp()
        self.top.init()
        self.zone1 = self.machine()
        self.zone1.init('--authority', self.top.folder / 'authority.pem')
        for name, machine in (('zone1', self.zone1), ('local', self.top)):
            self.top.tool('cell', 'add', name, '--cell-servers', machine.address,
                          '--cell-root', f'/vitess/{name}')

    def test_commands_name_the_cells_that_they_do_not_cover(self):
        findings = self.top.tool('doctor', '-o', 'json', code=7).json
        self.assertEqual([one['numbers'] for one in findings if one['id'] == 'cells.unchecked'],
                         [{'cells': 'zone1'}])
        self.assertEqual(len(self.top.tool('status', '--cells', '-o', 'json').json), 2)
        self.assertIn('NOT in zone1.', self.top.tool('client', 'app', '--revoke').out)
        self.top.tool('client', 'app', '--revoke', '--cells', code=7)
        for options in ((), ('--finish',)):
            self.assertIn('not cover the cells zone1.', self.top.tool('rekey', *options).err)

    def test_only_its_own_superuser_makes_an_ensemble_honour_administrators(self):
        self.top.tool('client', 'alice', '--admin', '--out', self.folder, code=2)
        self.assertIn('become its superuser', self.top.tool('cells', 'adopt', 'prod', code=2).err)
        self.assertIn('zone1 was not registered',
                      self.top.tool('cells', 'adopt', 'prod', '--yes', code=7).err)
        admin = self.files(self.top, 'alice', '--admin')
        self.as_client(self.top, admin, 'client')
        self.assertIn('not part of deployment',
                      self.as_client(self.top, admin, 'status', '--cells', code=7).err)

        def is_only_a_client():
            self.as_client(self.zone1, admin, 'put', '/probe', 'x')
            self.as_client(self.zone1, admin, 'put', IDENTITY, 'x', code=5)
            self.as_client(self.zone1, admin, 'backup', self.folder / 'stolen.topod', code=5)
        is_only_a_client()
        self.zone1.tool('cells', 'adopt', 'prod', '--as', 'zone1', '--yes')
        self.zone1.tool('cells', 'adopt', 'prod', '--yes', code=6)
        for is_changed in (True, False):
            self.assertEqual(self.top.tool('cells', 'adopt', 'prod', '-o', 'json').json,
                             {'cluster': 'prod/global', 'cells': ['local', 'zone1'],
                              'changed': is_changed})
        self.assertEqual(len(self.as_client(self.top, admin, 'backup', '--cells', self.folder,
                                            '-o', 'json').json), 2)
        self.zone1.tool('cells', 'adopt', 'prod', '--undo', '--yes')
        is_only_a_client()

        # --as is forgotten, and the mistake is repaired.
        self.zone1.tool('cells', 'adopt', 'prod', '--yes')
        self.assertIn('without --as', self.top.tool('cells', 'adopt', 'prod', code=7).err)
        self.zone1.tool('cells', 'adopt', 'prod', '--undo', '--yes')
        self.zone1.tool('cells', 'adopt', 'prod', '--as', 'zone1', '--yes')
        self.top.tool('cells', 'adopt', 'prod')
        self.top.tool('status', '--cells')


class Replacing(MachinesCase):

    def test_a_machine_with_the_old_address_keeps_the_id_and_the_names(self):
        first, _, third = self.three('--names', 'cell.example')
        first.tool('put', '/owner', 'shop')
        third.kill()
        shutil.rmtree(third.folder)
        self.assertIn('invite --replace 3', third.join(first.invite(), code=6).err)
        self.assertFalse(third.config.exists())
        joined = third.join(first.invite('--replace', 3), '--number', 3, '-o', 'json').json
        self.assertEqual((joined['server'], joined['votes']), (3, True))
        self.assertIn('zk_votes\t1', third.tool('four', 'mntr').out)
        self.assertIn('certificateNames=cell.example', third.config.read_text())
        self.assertEqual(third.tool('get', '/owner').out.strip(), 'shop')


class GeneralRules(MachinesCase):

    def test_a_rate_limit_that_is_left_on_one_member_is_named_twice(self):
        first, _, third = self.three()
        third.restart_with('maxRequestsPerSecondPerAddress=20', 'tickTime=3000')
        first.tool('status', '--wait')
        client = self.kazoo([third], self.files(first, 'app'), 'app')

        def findings():
            for read in [client.exists_async('/') for _ in range(40)]:
                read.get(timeout=DEADLINE)
            return {one['id']: one for one in first.tool('doctor', '-q', '-o', 'json', code=7).json}
        found = await_that(lambda: 'requests.limited' in (now := findings()) and now, 'it is seen')
        self.assertEqual(found['requests.limited']['servers'], [3])
        self.assertIn('delayed', found['requests.limited']['what'])
        self.assertEqual(found['settings.differ']['what'],
                         'the members differ in maxRequestsPerSecondPerAddress: 20 on server 3; '
                         'the default on server 1, 2')

    def test_the_gate_waits_for_a_member_and_for_nothing_else(self):
        first, _, third = self.three()
        third.kill()
        self.assertIn('server 3', first.tool('status', '--wait', 0, code=7).err)
        gate = first.begin('status', '--wait')
        third.restart_with('maxClientCnxns=77')
        self.assertEqual(gate.wait(DEADLINE), 0)
        first.tool('doctor', code=7)
