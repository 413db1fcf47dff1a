"""The number of series stays small however many paths applications lock."""

import types
import unittest

from harness.codes import Flags
from harness.server import LOOPBACK, Topod, free_port
from harness.wire import WireClient

from .members import metrics

USERS = 300


class LockSeries(unittest.TestCase):

    def series_after_locking(self, queue):
        """Each user takes one short lock. Returns the lock series, which must count them all."""
        port = free_port()
        config = {'metricsProvider.httpPort': port, 'metricsProvider.httpHost': LOOPBACK}
        with Topod(config=config) as server, WireClient(server) as client:
            paths = [queue.format(user) for user in range(USERS)]
            parents = {path.rpartition('/')[0] for path in paths}
            for directory in sorted({'/app', *parents, *paths}):
                client.create(directory)
            for path in paths:
                client.delete(client.create(f'{path}/lock-', flags=Flags.EPHEMERAL_SEQUENTIAL))
            client.create('/later')
            scraped = metrics(types.SimpleNamespace(metrics_port=port))
        series = {name: value for name, value in scraped.items() if name.startswith('topod_lock_')}
        self.assertEqual(sum(series[name] for name in series if 'end="released"' in name), USERS)
        return series

    def test_the_locks_of_one_directory_have_one_label(self):
        series = self.series_after_locking('/app/user{}')
        self.assertEqual(series['topod_lock_wait_seconds_count{path="/app"}'], USERS)
        self.assertLess(len(series), 120)

    def test_locks_in_separate_directories_have_few_labels(self):
        self.assertLess(len(self.series_after_locking('/app/user{}/locks')), 1_000)
