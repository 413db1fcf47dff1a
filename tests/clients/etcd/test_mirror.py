"""`etcdctl make-mirror` repeats each revision of its source as one transaction."""

import subprocess
import unittest

from harness.awaiting import await_that
from harness.cases import TESTS_APACHE
from harness.server import Topod

from .serving import (ENVIRONMENT, EtcdServer, JsonCall, await_writes, command_line, encoded,
                      etcdctl)

BATCH = 100  # The source accepts 128 operations in a transaction.


@unittest.skipIf(TESTS_APACHE, 'ZooKeeper does not serve the etcd API')
class LargeDeletions(unittest.TestCase):

    def start_mirror(self, config):
        self.source = self.enterContext(EtcdServer())
        self.target = self.enterContext(Topod(config=config))
        await_writes([self.target])
        etcdctl(self.source.address, 'put', '/app/kept', 'x', check=True)
        self.mirror = self.enterContext(subprocess.Popen(
            command_line(self.source.address, 'make-mirror', '--prefix=/app', self.target.address),
            env=ENVIRONMENT, text=True, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE))
        self.addCleanup(self.mirror.kill)
        self.await_count(1)

    def count(self):
        answer = JsonCall(self.target.address, '/kv/range', key=encoded('/app/'),
                          range_end=encoded('/app0'), count_only=True).answer()
        return int(answer.get('count', 0))

    def await_count(self, count):
        await_that(lambda: self.count() == count or self.mirror.poll() is not None,
                   f'the target has {count} keys')
        if self.mirror.poll() is not None:
            self.fail(f'the mirror has ended: {self.mirror.stderr.read()}')

    def put_and_delete(self, count):
        for first in range(0, count, BATCH):
            puts = [{'request_put': {'key': encoded(f'/app/old/{number}')}}
                    for number in range(first, first + BATCH)]
            answer = JsonCall(self.source.address, '/kv/txn', success=puts).answer()
            self.assertTrue(answer['succeeded'])
        self.await_count(1 + count)
        deleted = etcdctl(self.source.address, 'del', '--prefix', '/app/old/')
        self.assertEqual(deleted.stdout, f'{count}\n')

    def test_the_mirror_goes_on_when_the_limit_is_raised(self):
        self.start_mirror({'maxTxnOps': 5000})
        for count in 200, 5000:
            self.put_and_delete(count)
            self.await_count(1)
        etcdctl(self.source.address, 'put', '/app/later', 'x', check=True)
        self.await_count(2)

    def test_the_mirror_ends_with_the_error_of_etcd_at_the_default_limit(self):
        self.start_mirror({})
        self.put_and_delete(200)
        _, errors = self.mirror.communicate(timeout=120)
        self.assertIn('etcdserver: too many operations in txn request', errors)
        self.assertEqual(self.count(), 201)
