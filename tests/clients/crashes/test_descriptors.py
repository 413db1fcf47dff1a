"""A server that runs out of file descriptors waits, and loses nothing."""

import concurrent.futures
import resource
import subprocess
import tempfile
import unittest

from harness.awaiting import await_log, await_that
from harness.server import Topod, topod_binary
from harness.wire import WireClient

VALUE = b'x' * 1_000_000
WRITES = 70  # These writes exceed one WAL segment.


class RunningServer(unittest.TestCase):

    def setUp(self):
        """Takes all descriptors away, and writes until the WAL has to open a file."""
        pool = self.enterContext(concurrent.futures.ThreadPoolExecutor())
        self.server = self.enterContext(Topod(config={'historyDays': 0}))
        self.reader = self.enterContext(WireClient(self.server))
        writer = self.enterContext(WireClient(self.server))
        writer.create('/value')
        self.acknowledged = 0
        self.limits = resource.prlimit(self.server.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(self.server.pid, resource.RLIMIT_NOFILE, (3, self.limits[1]))
        self.writing = pool.submit(self.write, writer)
        await_that(lambda: 'out of file descriptors' in self.server.log_text()
                   or not self.server.is_alive(), 'the server reports the shortage')
        self.assertTrue(self.server.is_alive(), self.server.log_text())

    def write(self, client):
        for _ in range(WRITES):
            client.set_data('/value', VALUE)
            self.acknowledged += 1

    def assert_writes_are_kept(self):
        self.server.start()
        with WireClient(self.server) as client:
            self.assertGreaterEqual(client.stat('/value').version, self.acknowledged)

    def test_reads_continue_and_writes_resume(self):
        self.assertLess(self.reader.stat('/value').version, WRITES)
        resource.prlimit(self.server.pid, resource.RLIMIT_NOFILE, self.limits)
        self.writing.result()
        await_log(self.server, 'file descriptors are available again')
        self.server.kill()
        self.assert_writes_are_kept()

    def test_sigterm_ends_the_wait(self):
        self.assertEqual(self.server.stop(), 0, self.server.log_text())
        self.assertIsNotNone(self.writing.exception())
        self.assert_writes_are_kept()


class Startup(unittest.TestCase):

    def test_a_low_limit_is_reported(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix='descriptors-'))
        for limit in (6, 12, 40):
            started = subprocess.run(
                ['prlimit', f'--nofile={limit}', topod_binary(), '--data-dir', folder,
                 '--client-port', '0'], capture_output=True, text=True, timeout=60, check=False)
            self.assertEqual(started.returncode, 1, started.stderr)
            self.assertIn('Raise the open-file limit', started.stderr)
