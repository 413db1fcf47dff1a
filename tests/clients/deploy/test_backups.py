"""Backups as they are taken every night: by systemd's timer and by Kubernetes' CronJob."""

import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import time
import unittest

import yaml

from deployment.machines import FILTERED
from harness.awaiting import await_that
from harness.ensemble import Ensemble
from harness.server import REPOSITORY, Topod, topod_binary
from harness.wire import WireClient
from topoctl.tool import topoctl_binary

from .test_kubernetes import CELL

CONF = REPOSITORY / 'conf'
KEEP = CONF / 'backup' / 'topod-keep-backup'
UNITS = CONF / 'systemd'


class Case(unittest.TestCase):
    """A folder whose `bin` has the programs by their names."""

    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix='backups-'))
        self.folder = pathlib.Path(folder)
        self.backups = self.folder / 'backups'
        self.backups.mkdir()
        programs = self.folder / 'bin'
        programs.mkdir()
        for program in (topod_binary(), topoctl_binary(), KEEP):
            (programs / program.name).symlink_to(program)
        self.environment = {'PATH': f'{programs}:/usr/bin:/bin'}

    def run_words(self, *words, code=0):
        done = subprocess.run(list(map(str, words)), env=self.environment, capture_output=True,
                              text=True, timeout=300, check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done.stdout + done.stderr


class Kept(Case):

    def names(self):
        return sorted(path.name for path in self.backups.iterdir())

    def make(self, server):
        self.run_words('topoctl', 'backup', '--data-dir', server.data_dir, self.backups / 'new')

    def test_the_last_ones_stay_and_can_be_restored(self):
        for name in ('2020-01-01T000000Z', '2020-01-02T000000Z'):
            (self.backups / name).mkdir()
        (self.backups / 'of-mine').mkdir()
        with Topod() as server:
            with WireClient(server) as client:
                client.create('/kept', b'by topod')
            server.stop()
            self.make(server)
        self.run_words('topod-keep-backup', self.backups, 2)
        oldest, newest, mine = self.names()
        self.assertEqual((oldest, mine), ('2020-01-02T000000Z', 'of-mine'))
        self.run_words('topoctl', 'restore', self.backups / newest, '--data-dir',
                       self.folder / 'restored')
        with Topod(data_dir=self.folder / 'restored') as server, WireClient(server) as client:
            self.assertEqual(client.get_data('/kept')[0], b'by topod')

    def test_one_that_cannot_be_restored_removes_none(self):
        (self.backups / '2020-01-01T000000Z').mkdir()
        with Topod() as server:
            self.make(server)
        (data,) = (path for path in (self.backups / 'new').rglob('*.mdb'))
        data.write_bytes(data.read_bytes()[:5_000])
        done = subprocess.run(['topod-keep-backup', self.backups, '1'], env=self.environment,
                              capture_output=True, timeout=300, check=False)
        self.assertNotEqual(done.returncode, 0)
        self.assertEqual(self.names(), ['2020-01-01T000000Z', 'new'])

    def test_a_number_that_would_keep_none_is_refused(self):
        for number in ('0', '-1', 'all'):
            self.run_words('topod-keep-backup', self.backups, number, code=2)


class Systemd(Case):

    def commands(self):
        """What the service runs, for the data directory and the folder of this test."""
        unit = (UNITS / 'topod-backup@.service').read_text()
        keep = re.search('^Environment=KEEP=(.*)$', unit, re.MULTILINE).group(1)
        for line in re.findall('^ExecStart(?:Pre)?=(.*)$', unit, re.MULTILINE):
            line = line.replace('/var/lib/topod-backups/%I', str(self.backups))
            yield line.replace('/var/lib/%I', str(self.folder / 'data')).replace('${KEEP}', keep)

    def test_the_service_makes_a_backup_night_after_night(self):
        with Topod(data_dir=self.folder / 'data'):
            (self.backups / 'new').mkdir()  # of an attempt that was broken off
            for command in self.commands():
                self.run_words(FILTERED, UNITS / 'topod-backup@.service', *command.split())
        self.assertTrue((self.folder / 'data/backup-times').exists())
        (backup,) = self.backups.iterdir()
        self.run_words('topoctl', 'restore', '--check', backup)

    def test_the_service_fails_before_it_prunes_if_the_member_has_no_quorum(self):
        with Ensemble() as ensemble:
            (self.folder / 'data').symlink_to(ensemble[1].data_dir)
            for member in ensemble.others(ensemble[1]):
                member.kill()
            await_that((self.folder / 'data/no-quorum').exists, 'the quorum is lost')
            _, take, _ = self.commands()
            self.assertIn('no quorum', self.run_words(*take.split(), code=1))
        self.assertEqual(list(self.backups.iterdir()), [])

    @unittest.skipUnless(shutil.which('systemd-analyze'), 'there is no systemd-analyze here')
    def test_systemd_finds_no_fault_in_the_units(self):
        text = (UNITS / 'topod-backup@.service').read_text()
        for program in ('topoctl', 'topod-keep-backup'):
            text = text.replace(f'\nExecStart={program} ',
                                f'\nExecStart={self.folder}/bin/{program} ')
        (self.folder / 'topod-backup@topod.service').write_text(text)
        shutil.copy(UNITS / 'topod-backup@.timer', self.folder / 'topod-backup@topod.timer')
        said = self.run_words('systemd-analyze', 'verify', '--man=no',
                              self.folder / 'topod-backup@topod.service',
                              self.folder / 'topod-backup@topod.timer')
        self.assertEqual(said, '')


class Kubernetes(Case):

    def manifest(self, name):
        folder = CONF / 'kubernetes' / name
        documents = {each['kind']: each
                     for each in yaml.safe_load_all((folder / 'backup.yaml').read_text())}
        (server,) = [each for each in yaml.safe_load_all((folder / 'topod.yaml').read_text())
                     if each['kind'] == 'StatefulSet']
        return documents, server

    def test_the_parts_fit_together_and_to_the_server(self):
        for name in ('cell', 'global'):
            parts, server = self.manifest(name)
            pod = parts['CronJob']['spec']['jobTemplate']['spec']['template']['spec']
            member = f'{server["metadata"]["name"]}-0'
            with self.subTest(name):
                for rule in parts['Role']['rules']:
                    self.assertEqual(rule['resourceNames'], [member])
                account = parts['ServiceAccount']['metadata']['name']
                self.assertEqual(pod['serviceAccountName'], account)
                self.assertEqual(parts['RoleBinding']['subjects'],
                                 [{'kind': 'ServiceAccount', 'name': account}])
                self.assertEqual(parts['RoleBinding']['roleRef']['name'],
                                 parts['Role']['metadata']['name'])
                (volume,) = pod['volumes']
                self.assertEqual(volume['persistentVolumeClaim']['claimName'],
                                 parts['PersistentVolumeClaim']['metadata']['name'])
                take, _, fetch = pod['initContainers']
                self.assertIn(member, take['command'])
                self.assertTrue(fetch['args'][0].startswith(f'{member}:'))
                image = server['spec']['template']['spec']['containers'][0]['image']
                images = {each['image'] for each in [*pod['initContainers'], *pod['containers']]}
                self.assertIn(image, images)

    def test_its_steps_make_a_backup(self):
        """Here `kubectl exec` and `kubectl cp` have nothing to cross."""
        parts, _ = self.manifest('cell')
        pod = parts['CronJob']['spec']['jobTemplate']['spec']['template']['spec']
        take, clean, fetch = pod['initContainers']
        (keep,) = pod['containers']
        volume = self.folder / 'lib'

        def here(word):
            word = word.replace('/backups', str(self.backups))
            return word.replace('/var/lib/topod', str(volume))
        with Topod(data_dir=volume / 'data'):
            for _ in range(2):  # the second finds what the first has left
                self.run_words(*map(here, take['args']))
                self.run_words(*map(here, clean['command']))
                _, source = fetch['args'][0].split(':')
                self.run_words('cp', '-r', here(source), here(fetch['args'][1]))
                self.run_words(*keep['command'], *map(here, keep['args']))
                await_that(lambda now=int(time.time()): int(time.time()) > now,
                           'the next second, for they are named so')
        for backup in self.backups.iterdir():
            self.run_words('topoctl', 'restore', '--check', backup)

    def test_the_restore_procedure_of_the_manual(self):
        """Each pod is a directory, in which `kubectl exec` runs its command."""
        script = (CONF / 'kubernetes/restore.sh').read_text()
        kubectl = ('kubectl() { shift 2; if [ $1 = exec ]; then (cd $3; shift 4; "$@"); '
                   'else echo $1; printf "%s\\t" "$@" >> asked; printf "\\0" >> asked; fi; }')
        script = f'cd {self.folder}\n{kubectl}\n' + script.replace('/var/lib/topod', '.')
        ensemble = Ensemble()
        for index, member in enumerate(ensemble.members):
            member.data_dir = self.folder / f'topod-zone1-{index}/data'
            member.data_dir.mkdir(parents=True)
            member.set_number(member.number)
        first = self.enterContext(ensemble)[1]

        def stop():
            for member in ensemble.members:
                member.stop()

        def restore(backup, code=0):
            self.run_words('sh', '-c', script, 'sh', 'salvage', 'topod-zone1')
            said = self.run_words('sh', '-c', script, 'sh', 'restore', 'topod-zone1', 'cell',
                                  'salvage-0.topod', backup, code=code)
            self.assertEqual('apply' in said.split(), code == 0)
            ensemble.start()
            with WireClient(first) as client:
                result = client.get_data('/key')[0], client.set_data('/', b'').mzxid
            stop()
            return result

        with WireClient(first) as client:
            client.create('/key', b'night')
        stop()
        nightly = first.data_dir.with_name('backup')
        self.run_words('topoctl', 'backup', '--data-dir', first.data_dir, nightly)
        self.run_words('topoctl', 'backup', '--from', nightly, self.folder / 'night.topod')
        (self.folder / 'empty.topod').touch()
        ensemble.start()
        with WireClient(first) as client:
            client.set_data('/key', b'noon')
        stop()
        values, zxids = zip(restore(''), restore('empty.topod', 2), restore('night.topod'))
        self.assertEqual(values, (b'noon', b'noon', b'night'))
        self.assertEqual(list(zxids), sorted(zxids))
        calls = (self.folder / 'asked').read_text().split('\t\0')[:-1]
        self.check_names([call.split('\t') for call in calls])

    def check_names(self, asked):
        name = CELL.stateful_set['metadata']['name']
        self.assertEqual(CELL.setting('dataDir'), '/var/lib/topod/data')
        for words in asked:
            if words[0] in ('scale', 'patch', 'rollout'):
                self.assertIn(name, words)
            if words[0] == 'wait':
                key, value = words[-1].split('=')
                self.assertEqual(CELL.labels[key], value)
        patch = next(json.loads(words[-1]) for words in asked if words[0] == 'patch')
        self.assertEqual(patch['spec']['replicas'], CELL.spec['replicas'])
        (container,) = patch['spec']['template']['spec']['containers']
        self.assertEqual(container['name'], CELL.container['name'])
        # A probe would end what does not answer.
        probes = {key for key in CELL.container if key.endswith('Probe')}
        self.assertEqual({key for key in container if container[key] is None}, probes)
        self.assertEqual(asked[-1], ['apply', '-k', CELL.folder.name])
