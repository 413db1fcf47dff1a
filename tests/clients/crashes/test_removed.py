"""Data directories that are gone, or that are none."""

import json
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from harness import records
from harness.codes import Err
from harness.ensemble import Ensemble
from harness.server import Topod
from harness.wire import WireClient
from topoctl.tool import run_tool


class RemovedTest(unittest.TestCase):

    def test_a_server_whose_data_are_removed_takes_no_more_and_gives_what_it_has(self):
        with Topod() as server, WireClient(server) as client:
            client.create('/kept', b'value')
            # The rename comes first, because rmtree fails if the server adds a file meanwhile.
            shutil.rmtree(server.data_dir.rename(server.folder / 'removed'))
            write = records.set_data('/kept', b'value')
            Ensemble.await_that(lambda: client.exchange(write).err == Err.SYSTEM_ERROR,
                                'writes are refused')
            self.assertIn('data directory was removed', server.log_text())
            # For whoever comes to save them, too.
            saved = json.loads(run_tool('--servers', server.address, 'export', '/', '-').stdout)
            self.assertIn('/kept', [znode['path'] for znode in saved['znodes']])

    def test_a_backup_is_no_data_directory(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix='backup-')))
        with Topod() as server:
            run_tool('backup', '--data-dir', server.data_dir, folder / 'backup')
        started = subprocess.run(
            [server.binary, '--data-dir', folder / 'backup', '--client-port', '0'],
            capture_output=True, text=True, timeout=60, check=False)
        self.assertEqual(started.returncode, 1, started.stderr)
        self.assertIn('topoctl restore', started.stderr)
