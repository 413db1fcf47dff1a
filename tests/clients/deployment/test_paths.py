"""In a deployment, a path names its ensemble."""

import json
import re
import shlex
import shutil

from harness.awaiting import await_that
from topoctl.tool import run_tool

from .test_guards import DeploymentCase

NOTE = '/vitess/zone1/note'


class WorkstationCase(DeploymentCase):
    are_all_up = True

    def setUp(self):
        super().setUp()
        self.top.init('--deployment', 'prod')
        self.zone1, self.zone2 = self.cell('zone1'), self.cell('zone2')
        self.environment = {'HOME': str(self.folder)}
        self.as_client(self.top, self.files(self.top, 'alice', '--admin'), 'save-context',
                       env=self.environment)
        for cell in ('global', 'zone1', 'zone2'):
            await_that(lambda: not self.ctl('--cell', cell, 'get', '/', '--at=0s', code=None).code,
                       'the member has a history')

    def ctl(self, *words, **named):
        """An explicit timeout would make topoctl wait for a killed server to start."""
        return run_tool(*words, env=self.environment, is_patient=self.are_all_up, **named)

    def kill(self, machine):
        self.are_all_up = False
        machine.kill()

    def last_undo(self, *words):
        """The words of the last command that `history` prints."""
        return shlex.split(re.findall(': topoctl (.*undo .*)', self.ctl('history', *words).err)[-1])


class Paths(WorkstationCase):

    def test_a_registered_cell_without_its_record_is_a_problem(self):
        self.ctl('rm', '-r', '/vitess/global/cells/zone2')
        for command in (['validate'], ['doctor', '--cells']):
            self.assertRegex(self.ctl(*command, code=7).out, 'problem.*zone2.*has no CellInfo')
        self.ctl(*self.last_undo('/vitess/global/cells/zone2/CellInfo'), '-y')
        self.ctl('validate')

    def test_a_printed_zxid_names_its_cell(self):
        def last_zxid(*options):
            return self.ctl('history', NOTE, '-o', 'text', *options).out.split('\n')[-2].split()[1]
        self.ctl('put', NOTE, 'good')
        good = last_zxid()
        for options in ((), ('--cell', 'zone1')):
            self.ctl('put', NOTE, 'bad')
            bad = last_zxid(*options)
            stat = self.ctl('stat', NOTE, '-o', 'json').json
            self.assertEqual(bad, f'{stat["mzxid"]}@{stat["ensemble"]}')
            self.assertEqual(self.ctl('get', NOTE, '--at', good).out, 'good\n')
            self.assertIn(bad, self.ctl('history', NOTE, '--since', good, *options).out)
            self.assertIn(bad, self.ctl('undo', good, '--yes', code=6).err)
            self.ctl('--cell', 'zone2', 'undo', bad, '--yes', code=2)
            self.ctl('undo', bad, '--yes', *options)
            self.assertEqual(self.ctl('get', NOTE).out, 'good\n')

    def test_a_cell_knows_its_own_zxids_from_those_of_others(self):
        self.ctl('put', NOTE, 'good')
        self.ctl('put', NOTE, 'bad')
        listing = ('history', NOTE, '-o', 'json')
        good, bad = (change['zxid'] for change in self.ctl(*listing).json)
        foreign = bad.replace('@zone1', '@global')
        for source in ((), ('--data-dir', self.zone1.data_dir)):
            tool = self.ctl if source else self.zone1.tool
            self.assertEqual(tool(*listing, *source).json[-1]['zxid'], bad)
            self.assertEqual(tool('get', NOTE, '--at', good, *source).out, 'good\n')
            tool('get', NOTE, '--at', foreign, *source, code=2)
        self.zone1.tool('undo', foreign, '--yes', code=4)
        self.zone1.tool('undo', NOTE, '--at', foreign, '--yes', code=2)
        for words in (['rm', NOTE], listing, ['undo', bad.partition('@')[0], '--yes']):
            self.zone1.tool('--cell', 'global', *words, code=2)
        self.zone1.tool('undo', bad, '--yes')
        self.assertEqual(self.ctl('get', NOTE).out, 'good\n')
        self.zone1.kill()
        self.assertEqual(self.zone1.tool('get', NOTE, '--at', bad).out, 'bad\n')

    def copy_of_data_dir(self, machine, name):
        """The server is stopped, so that no file changes during the copy."""
        machine.kill()
        copy = shutil.copytree(machine.data_dir, self.folder / name,
                               ignore=shutil.ignore_patterns('operator'))
        machine.start()
        machine.await_serving()
        return copy

    def test_undo_reads_the_data_directory_of_the_cell_that_a_zxid_names(self):
        self.ctl('put', NOTE, 'good')
        stale = self.copy_of_data_dir(self.zone1, 'stale')
        self.ctl('put', NOTE, 'bad')
        bad = self.ctl('history', NOTE, '-o', 'json').json[-1]['zxid']
        for path in ([NOTE], []):
            undo = ('undo', bad, *path, '--yes', '--data-dir')
            for data_dir in (self.zone1.data_dir, self.zone2.data_dir, self.top.data_dir, stale,
                             self.folder / 'missing'):
                shown = self.ctl(*undo, data_dir, '--dry-run')
                self.assertIn(NOTE, shown.out)
                self.assertEqual('is read from its servers' in shown.err,
                                 data_dir != self.zone1.data_dir, shown.err)
        self.assertRegex(self.ctl('--cell', 'zone1', *undo, self.zone2.data_dir, code=6).err,
                         r'but (\S+) belongs to .* of a server at \1, or remove --data-dir')
        self.ctl(*undo, self.zone1.data_dir)
        self.assertEqual(self.ctl('get', NOTE).out, 'good\n')

    def test_undo_ignores_the_data_directory_of_another_deployments_cell_with_the_same_name(self):
        self.ctl('put', NOTE, 'good')
        self.ctl('put', NOTE, 'bad')
        self.top = self.machine()
        self.top.init('--deployment', 'staging')
        other = self.cell('zone1')
        await_that(lambda: not other.tool('get', '/', '--at=0s', code=None).code,
                   'the member has a history')
        bad = self.ctl('history', NOTE, '-o', 'json').json[-1]['zxid']
        said = self.ctl('undo', bad, '--yes', '--data-dir', other.data_dir)
        self.assertIn('the directory belongs to another ensemble', said.err)
        self.assertEqual(self.ctl('get', NOTE).out, 'good\n')

    def test_every_data_command_reaches_the_cell(self):
        self.ctl('put', NOTE, 'first')
        first = self.ctl('stat', NOTE, '-o', 'json').json['mzxid']
        exported = self.ctl('export', '/vitess/zone1').stdout
        for command in (['ls'], ['tree'], ['find'], ['du'], ['history', '-r'],
                        ['acl', 'get', '-r']):
            self.assertIn('note', self.ctl(*command, '/vitess/zone1').out)
        for restore in (lambda: self.ctl('revert', NOTE, '--at', first, '-y'),
                        lambda: self.ctl(*self.last_undo(NOTE), '-y'),
                        lambda: self.ctl('import', '--overwrite', '-', stdin=exported)):
            self.top.tool('put', NOTE, 'second')
            self.assertEqual(self.ctl('get', NOTE, '--at', first).out, 'first\n')
            self.assertIn('+second', self.ctl('diff', NOTE, '--at', first, code=7).out)
            restore()
            self.assertEqual(self.zone1.tool('get', NOTE).out, 'first\n')
        self.ctl('copy', NOTE, '/vitess/zone2/note')
        self.assertEqual(self.zone2.tool('get', '/vitess/zone2/note').out, 'first\n')
        self.ctl('diff', '--ignore-acls', NOTE, '/vitess/zone2/note')
        self.ctl('lock', NOTE, '--', 'true')
        self.ctl('locks', NOTE, '/vitess/zone2/note')
        self.ctl('rm', '-r', NOTE)
        self.zone1.tool('get', NOTE, code=4)
        self.assertEqual(self.ctl('ls', '/vitess').out, 'global\n')

    def test_an_explicit_cell_wins_and_data_in_the_global_ensemble_stays_reachable(self):
        self.ctl('put', NOTE, 'zone1')
        self.ctl('--cell', 'zone2', 'put', NOTE, 'zone2')
        self.ctl('put', '/vitess/zone10', 'no cell')
        self.assertEqual(self.ctl('--cell', 'global', 'put', NOTE, 'global').err, '')
        said = self.ctl('get', NOTE)
        self.assertEqual(said.out, 'global\n')
        self.assertIn('cell zone1 has the same root', said.err)
        self.assertEqual(self.last_undo(NOTE)[:2], ['--cell', 'global'])
        self.assertEqual(self.zone2.tool('get', NOTE).out, 'zone2\n')
        self.ctl('rm', NOTE)
        self.assertEqual(self.ctl('get', NOTE).out, 'zone1\n')
        self.ctl('--cell', 'global', 'get', '/vitess/zone10')

    def test_a_root_that_two_ensembles_have_needs_a_cell(self):
        self.ctl('put', '--json', '/vitess/global/cells/zone2/CellInfo',
                 json.dumps({'server_address': self.zone2.address, 'root': '/vitess/zone1/'}))
        for words in (('put', NOTE, 'x'), ('history', NOTE)):
            self.assertIn('zone1 and zone2 both have', self.ctl(*words, code=2).err)

    def test_a_cell_is_reached_while_the_global_ensemble_is_down(self):
        self.ctl('put', NOTE, 'first')
        self.kill(self.top)
        self.assertEqual(self.ctl('get', NOTE).out, 'first\n')
        self.ctl('get', '/other', code=3)
        self.assertIn('+first', self.ctl('history', '-r', '/vitess', code=3).out)


class TypedValues(WorkstationCase):

    def test_authors_and_times_are_understood_or_refused(self):
        self.environment['TZ'] = 'UTC'
        self.ctl('put', '/hello', 'x')
        printed = self.ctl('history', '/hello', '-o', 'text').out.split('\t')[4]
        for author in (printed, 'CN = alice', 'x509:CN = alice'):
            self.assertIn('/hello', self.ctl('history', '/hello', '--by', author).out)
        self.assertRegex(self.ctl('history', '/hello', '--by', 'bob').err,
                         '--by excluded 1 change, such as those by .*x509:CN=alice')
        written = self.ctl('history', '/hello', '-o', 'json').json[0]['time']
        since, until = (f'{(int(written[11:13]) + hours) % 24}:30' for hours in (-1, 2))
        for start in (since, '1h'):
            self.assertIn('/hello', self.ctl('history', '/hello', '--since', start,
                                             '--until', until).out)
        self.assertIn(
            'between 2026-01-05T15:00:00Z and 2026-01-05T16:30:00Z; --until excluded 1 later',
            self.ctl('history', '/hello', '--since', '2026-01-05 15:00', '--until', '16:30').err)
        seconds = int(self.top.config.stat().st_mtime)
        for words in (('history', '--since'), ('history', '--until'), ('get', '--at')):
            self.assertIn(f'write @{seconds}', self.ctl(*words, f'{seconds}000', '/', code=2).err)

    def test_invite_recognizes_a_member_and_refuses_an_age(self):
        for host in ('root@127.0.0.1', self.top.address):
            said = self.top.tool('invite', '--for', host, '--ensure', '-o', 'json')
            self.assertEqual(said.json, {'changed': False})
        self.assertIn('--minutes', self.top.tool('invite', '--for', '5m', '--ensure', code=2).err)

    def test_a_context_is_added_to_a_file_from_windows(self):
        files, config = self.files(self.top, 'bob'), self.folder / 'config'
        for encoding in ('utf-16', 'utf-8-sig'):
            config.write_bytes('# contexts\r\n'.encode(encoding))
            self.as_client(self.top, files, '--config', config, 'save-context')
            run_tool('--config', config, 'ls', '/')

    def test_a_command_without_paths_ignores_a_chroot(self):
        words = ('--context', 'prod', 'member', 'can-stop', 1, '--servers')
        self.assertEqual(self.ctl(*words, f'{self.top.address}/app', code=None).code,
                         self.ctl(*words, self.top.address, code=None).code)
