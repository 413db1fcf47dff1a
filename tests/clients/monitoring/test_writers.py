"""The flight recorder counts the failed writes of both protocols for their client."""

import json
import unittest

from etcd.serving import JsonCall, await_writes, encoded
from harness import records
from harness.awaiting import await_that
from harness.server import LOOPBACK, Topod
from harness.wire import WireClient, four_letter


class FailedWrites(unittest.TestCase):

    def setUp(self):
        self.server = self.enterContext(Topod(config={'4lw.commands.whitelist': '*'}))
        await_writes([self.server])

    def assert_is_recorded(self, fail, operation, path):
        def writers():
            for _ in range(50):
                fail()
            return [writer for line in four_letter(self.server, 'past').splitlines()
                    for writer in json.loads(line).get('writers', [])]

        writer = await_that(writers, 'a writer is recorded', poll_s=0.2)[0]
        self.assertGreaterEqual(writer.pop('failed'), 100)
        self.assertEqual(writer, {'who': LOOPBACK, 'op': operation, 'path': path})

    def etcd(self, path, **request):
        return JsonCall(self.server.address, path, **request).answer()

    def test_a_multi_with_a_part_that_fails(self):
        client = self.enterContext(WireClient(self.server, timeout_ms=60_000))
        self.assert_is_recorded(lambda: client.exchange(records.multi([records.delete('/job')])),
                                'multi', '/job')

    def test_a_put_with_an_unknown_lease(self):
        self.assert_is_recorded(lambda: self.etcd('/kv/put', key=encoded('/app/me'), lease=7),
                                'Put', '/app/me')

    def test_a_transaction_whose_comparison_fails(self):
        key = encoded('/app/leader')
        self.assert_is_recorded(
            lambda: self.etcd('/kv/txn', compare=[{'key': key, 'target': 'VERSION', 'version': 5}],
                              success=[{'request_put': {'key': key}}]), 'Txn', '/app/leader')
