"""Bases, archived logs and backup files of every version of their formats are still read.

Each directory of archives/ has the `history` of a new server, and a backup file of the state at the
end of that history. The server ran `write` and then `change` of write_sample.py on /stored.
"""

import pathlib
import shutil
import tempfile
import unittest

from harness.server import Topod
from harness.wire import WireClient
from topoctl.tool import run_tool

ARCHIVES = sorted((pathlib.Path(__file__).parent / 'archives').iterdir())


class Archives(unittest.TestCase):

    def restore(self, sample):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        manifest = run_tool('restore', sample / 'backup.topod', '--data-dir', folder / 'data',
                            '-o', 'json').json
        return folder / 'data', manifest

    def test_a_backup_file_is_restored(self):
        for sample in ARCHIVES:
            with self.subTest(sample.name), Topod(data_dir=self.restore(sample)[0]) as server:
                with WireClient(server) as client:
                    self.assertEqual(client.get_data('/stored/text')[0], b'third')

    def test_the_history_replays_to_the_digest_of_the_backup(self):
        for sample in ARCHIVES:
            with self.subTest(sample.name):
                data, manifest = self.restore(sample)
                shutil.copytree(sample / 'history', data / 'history')
                replayed = run_tool('backup', data.parent / 'replayed.topod', '--data-dir', data,
                                    '--at', manifest['zxid'], '-o', 'json').json
                self.assertEqual(replayed['digest'], manifest['digest'])
