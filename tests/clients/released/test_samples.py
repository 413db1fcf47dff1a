"""Data that servers of earlier commits wrote are opened whole: samples/ has some of each release.

`write_sample.py COMMIT` writes another, which is tested as the others are.
"""

import json
import pathlib
import re
import shutil
import tarfile
import tempfile
import unittest

from deploy.check import check
from harness.codes import Flags
from harness.earlier import RELEASES, formats
from harness.ensemble import Ensemble
from harness.server import Topod
from harness.wire import WireClient
from topoctl.tool import run_tool

from .contents import PASSWORD, UNHURRIED_CONFIG, all_znodes, reattach, session_of

# Commented out in the sample configurations. Files that keys name are not here, but for the secret,
# nor can there be ports that need them; and no file has servers in two places.
UNUSED = re.compile(r'^#(?=[\w.]+=)(?!(?!peerSecretFile)\S+=/etc/)'
                    r'(?!dynamicConfigFile|secureClientPort|metricsProvider\.httpsPort)',
                    re.MULTILINE)
SAMPLES = sorted((pathlib.Path(__file__).parent / 'samples').iterdir())
FIRST_WITH_HISTORY = '0.1.4'
# Lists deleted keys for etcd's watches, including those that a restore deletes.
DELETED_KEYS = '/zookeeper/deleted/0'


class Samples(unittest.TestCase):

    maxDiff = None

    def unpack(self, sample, name):
        """(folder with a data directory for each server, what is in them)."""
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix='sample-'))
        with tarfile.open(sample / f'{name}.tar.xz') as archive:
            archive.extractall(folder)
        return pathlib.Path(folder), json.loads((sample / f'{name}.json').read_text())

    def check_znodes(self, server, expected):
        found = all_znodes(server)
        self.assertEqual(found.keys(), expected['znodes'].keys())
        for path, znode in expected['znodes'].items():
            self.assertEqual(found[path], znode, path)

    def check_restored(self, server, expected):
        """A restore deletes the ephemeral znodes, adds its mark, and changes nothing else."""
        mark = {'/zookeeper/restored', '/zookeeper/restored/from'}
        found = all_znodes(server)
        gone = {path for path, znode in expected['znodes'].items()
                if znode['stat']['ephemeral_owner']}
        # From feature level 4 on, an expired lease also takes its empty directories along.
        gone |= {path for path in expected['znodes'].keys() - found.keys()
                 if path.endswith(('/etcd/locks', '/etcd/recipe', '/etcd/recipe/locks'))}
        parents = {path.rpartition('/')[0] for path in gone | mark}
        self.assertEqual(set(found), expected['znodes'].keys() - gone | mark)
        if DELETED_KEYS in found:
            with WireClient(server) as client:
                client.auth('digest', f'super:{PASSWORD}'.encode())
                self.assertIn(b'/stored/etcd/leased', client.get_data(DELETED_KEYS)[0])
        for path in found.keys() - mark - {DELETED_KEYS}:
            of_children = ('cversion', 'num_children', 'pzxid') if path in parents else ()
            znode = expected['znodes'][path]
            stat = znode['stat'] | {key: found[path]['stat'][key] for key in of_children}
            self.assertEqual(found[path], znode | {'stat': stat}, path)

    def check_sessions(self, server, expected):
        """Their clients return, however long it took, and find what was theirs."""
        for session in expected['sessions']:
            with reattach(server, session) as client:
                self.assertEqual(session_of(client), session)
                client.close_session()
        with WireClient(server) as client:
            client.sync()
            for session in expected['sessions']:
                for path in session['ephemerals']:
                    parent, _, name = path.rpartition('/')
                    self.assertNotIn(name, client.get_children(parent))

    def test_a_single_server_finds_everything(self):
        for sample in SAMPLES:
            with self.subTest(sample.name):
                folder, expected = self.unpack(sample, 'single')
                with Topod(data_dir=folder / '1', config=dict(UNHURRIED_CONFIG)) as server:
                    self.check_znodes(server, expected)
                    with WireClient(server) as client:
                        for prefix, name in expected['next'].items():
                            self.assertEqual(client.create(prefix, flags=Flags.SEQUENTIAL), name)
                            client.delete(name)
                    self.check_sessions(server, expected)

    def test_a_backup_is_restored_and_an_export_compared(self):
        for sample in SAMPLES:
            with self.subTest(sample.name):
                folder, expected = self.unpack(sample, 'single')
                run_tool('restore', folder / 'backup', '--data-dir', folder / 'restored')
                with Topod(data_dir=folder / 'restored', config=dict(UNHURRIED_CONFIG)) as server:
                    self.check_restored(server, expected)
                with Topod(data_dir=folder / '1', config=dict(UNHURRIED_CONFIG)) as server:
                    credentials = folder / 'credentials'
                    credentials.write_text(f'digest:super:{PASSWORD}\n')
                    credentials.chmod(0o600)
                    run_tool('--auth-file', credentials, 'diff', f'file:{folder}/export.json',
                             f'{server.address}/stored')

    def test_a_history_is_replayed_and_a_backup_file_restored(self):
        for commit in list(RELEASES.values())[list(RELEASES).index(FIRST_WITH_HISTORY):]:
            with self.subTest(commit):
                folder, expected = self.unpack(SAMPLES[0].with_name(commit), 'single')
                restored = folder / 'restored'
                run_tool('restore', folder / 'backup.topod', '--data-dir', restored)
                # The restored directory has no old WAL, so only the history has this value.
                shutil.copytree(folder / '1/history', restored / 'history')
                created = hex(expected['znodes']['/stored/text']['stat']['czxid'])
                for data in (folder / '1', restored):
                    past = run_tool('get', '/stored/text', '--at', created, '--data-dir', data)
                    self.assertEqual(past.out.strip(), 'first')
                with Topod(data_dir=restored, config=dict(UNHURRIED_CONFIG)) as server:
                    self.check_restored(server, expected)

    def test_a_configuration_with_every_key_is_accepted(self):
        for sample in SAMPLES:
            with self.subTest(sample.name):
                text = (sample / 'topod.cfg').read_text()
                done = check(UNUSED.sub('', text), 1, ['/etc/topod'])
                self.assertEqual(done.returncode, 0, done.stderr)

    def test_every_member_of_an_ensemble_finds_everything(self):
        for sample in SAMPLES:
            with self.subTest(sample.name):
                folder, expected = self.unpack(sample, 'ensemble')
                ensemble = Ensemble(3, config=UNHURRIED_CONFIG)
                self.addCleanup(ensemble.close)
                for member in ensemble.members:
                    member.data_dir = folder / str(member.number)
                ensemble.start()
                for member in ensemble.members:
                    self.check_znodes(member, expected)
                self.check_sessions(ensemble[2], expected)
                for member in ensemble.members:
                    self.assertEqual(member.figures()['digest_mismatches_count'], '0')
                    self.assertEqual(list(member.data_dir.glob('damaged-*')), [])

    def test_there_is_a_sample_of_every_release(self):
        self.assertEqual(set(RELEASES.values()) - {sample.name for sample in SAMPLES}, set(),
                         'tests/clients/released/write_sample.py COMMIT adds one')

    def test_there_is_a_sample_of_what_is_written_today(self):
        """A format that is released without one could be broken unnoticed."""
        written = [json.loads((sample / 'formats.json').read_text()) for sample in SAMPLES]
        self.assertIn(formats(), written, 'tests/clients/released/write_sample.py COMMIT adds one')
