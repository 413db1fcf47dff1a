"""The leases that a client keeps alive count as its sessions, so that a leak is noticed."""

import json
import unittest

from etcd.serving import LeaseClient, await_writes
from harness.awaiting import await_that
from harness.server import LOOPBACK, Topod, free_ports
from harness.wire import four_letter

from .members import metrics

GAUGE = f'topod_client_leases{{address="{LOOPBACK}"}}'


class KeptLeases(unittest.TestCase):

    def setUp(self):
        port, = free_ports(1)
        self.server = self.enterContext(Topod(config={'4lw.commands.whitelist': '*',
                                                      'metricsProvider.httpHost': LOOPBACK,
                                                      'metricsProvider.httpPort': port}))
        self.server.metrics_port = port
        await_writes([self.server])
        self.client = self.enterContext(LeaseClient(self.server.address))

    def test_a_lease_counts_once_from_its_first_renewal_to_its_end(self):
        first, second, _ = (self.client.grant() for _ in range(3))
        self.assertNotIn(GAUGE, metrics(self.server))
        for lease in first, second, first:
            self.client.keep_alive(lease)
        self.assertEqual(metrics(self.server)[GAUGE], 2)
        with LeaseClient(self.server.address) as other:
            other.keep_alive(first)
            self.assertEqual(metrics(self.server)[GAUGE], 2)
        await_that(lambda: metrics(self.server)[GAUGE] == 1, 'the other connection has closed')
        self.client.revoke(second)
        self.assertNotIn(GAUGE, metrics(self.server))

    def test_the_flight_recorder_counts_them_as_sessions(self):
        leases = [self.client.grant() for _ in range(20)]

        def recorded_sessions():
            for lease in leases:
                self.client.keep_alive(lease)
            return [client.get('sessions')
                    for line in four_letter(self.server, 'past').splitlines()
                    for client in json.loads(line).get('clients', [])]

        await_that(lambda: 20 in recorded_sessions(), recorded_sessions, poll_s=0.2)
