"""The released binary on data of a newer one: it opens them, or refuses them with a sentence."""

import unittest

from harness import earlier
from harness.awaiting import await_that
from harness.server import Topod
from harness.wire import WireClient
from released import marks
from released.test_newer import refusal
from topoctl.test_backup_files import history_files, put
from topoctl.tool import run_tool


class WayBack(unittest.TestCase):

    def test_history_and_small_segments_survive_a_downgrade(self):
        released = earlier.build_or_skip()[1] / earlier.TOPOD
        with Topod(config={'featureLevelMax': 1}) as server:
            await_that(lambda: history_files(server, 'base'), 'the first base')
            put(server, '/new', b'1')
            server.stop()
            current, server.binary, server.config = server.binary, released, {}
            server.start()
            written = put(server, '/released', b'2')
            with WireClient(server) as client:
                for _ in range(40):  # past both small segments
                    client.set_data('/released', bytes(1_000_000))
                self.assertEqual(client.get_data('/new')[0], b'1')
            server.stop()
            server.binary = current
            server.start()
            past = run_tool('get', '/released', '--at', hex(written), '--data-dir', server.data_dir)
            self.assertEqual(past.out.strip(), '2')

    def test_each_version_that_is_newer_is_refused(self):
        binary = earlier.build_or_skip()[1] / earlier.TOPOD
        for mark in marks.ALL:
            with self.subTest(mark.__name__), Topod(binary=binary) as server:
                server.kill()
                mark(server.data_dir)
                status, said = refusal(binary, server.data_dir)
                self.assertNotEqual(status, 0)
                self.assertRegex(said, r'newer topod|version \d+ of the log is not known')
