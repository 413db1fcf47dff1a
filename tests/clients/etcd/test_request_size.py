"""How much a client of etcd may send, and what tells the operator of the limit."""

import unittest

from harness.awaiting import await_that
from harness.cases import TESTS_APACHE
from harness.server import Topod

from .serving import etcdctl


@unittest.skipIf(TESTS_APACHE, "ZooKeeper has no clients of etcd's")
class RequestSize(unittest.TestCase):

    def assert_limit(self, server, limit):
        value = 'v' * (limit - 100)
        self.assertEqual(etcdctl(server.address, 'put', '/large', input=value).stdout, 'OK\n')
        self.assertTrue(etcdctl(server.address, 'get', '/large').stdout == f'/large\n{value}\n')
        refused = etcdctl(server.address, 'put', '/large', input='v' * limit)
        self.assertIn('Error: etcdserver: request is too large\n', refused.stderr)
        line = f'raise jute.maxbuffer on all servers limit={limit} peer=127.0.0.1'
        await_that(lambda: line in server.log_text(), server.log_text)

    def test_the_default_is_that_of_etcd(self):
        with Topod() as server:
            self.assert_limit(server, 1536 * 1024)

    def test_the_setting_counts_even_if_it_is_the_default_of_zookeeper(self):
        with Topod(config={'jute.maxbuffer': 1048575}) as server:
            self.assert_limit(server, 1048575)
