"""An LMDB library with another file format is refused before any data is touched."""

import os
import subprocess
import unittest

from harness.server import STOP_DEADLINE, Topod
from harness.slow_disk import slow_disk_variables
from topoctl.tool import run_tool


class LmdbVersionTest(unittest.TestCase):

    def test_both_programs_name_the_library_and_leave_the_data_alone(self):
        server = Topod()
        self.addCleanup(server.close)
        for version in ('1.0.0', '0.9.90'):
            with self.subTest(version):
                variables = slow_disk_variables('') | {'LMDB_VERSION': version}
                done = subprocess.run(
                    [server.binary, '--data-dir', server.data_dir, '--client-port', '0',
                     '--client-address', server.host],
                    env=os.environ | variables, capture_output=True, text=True,
                    timeout=STOP_DEADLINE, check=False)
                self.assertEqual(done.returncode, 1)
                tool = run_tool('backup', '--data-dir', server.data_dir, server.folder / 'backup',
                                env=variables, code=1)
                for text in (done.stderr, tool.err):
                    self.assertIn(f'the LMDB library has version {version}', text)
                    self.assertNotRegex(text, 'damaged|corrupt')
                self.assertEqual(list(server.data_dir.iterdir()), [])
