"""Doctor and the shipped alerts name the client and the path of what clients suffer."""

import contextlib
import json
import unittest

from harness import records
from harness.awaiting import await_that
from harness.codes import Flags
from harness.server import LOOPBACK, Topod, free_port
from harness.wire import WireClient
from topoctl.tool import doctors_findings, make_path, run_tool

from .test_new_ensemble import OF_THE_MACHINE, POLL_S, PrometheusAsPrinted
from .test_prometheus import RULES


class ClientFailures(unittest.TestCase):

    def start(self, **settings):
        port = free_port()
        self.server = self.enterContext(Topod(config={
            'metricsProvider.httpPort': port, 'metricsProvider.httpHost': LOOPBACK,
            '4lw.commands.whitelist': '*', 'maxSessionTimeout': 600_000} | settings))
        job = {'job_name': 'topod',
               'static_configs': [{'targets': [f'{LOOPBACK}:{port}'], 'labels': {'ensemble': 'e'}}]}
        self.prometheus = self.enterContext(contextlib.closing(
            PrometheusAsPrinted(f'scrape_configs: [{json.dumps(job)}]\n', RULES)))
        return self.enterContext(WireClient(self.server, timeout_ms=600_000))

    def warnings(self):
        return [one for one in doctors_findings(self.server.address) if one['severity'] != 'good']

    def await_warning(self, provoke):
        """Repeats the fault until doctor warns, and returns its only warning."""
        def warnings():
            provoke()
            return self.warnings()

        found, = await_that(warnings, 'doctor warns', poll_s=POLL_S)
        self.assertEqual(found['client'], LOOPBACK)
        return found

    def await_summary(self, name):
        def summaries():
            return [one['annotations']['summary'] for one in self.prometheus.ask('alerts')['alerts']
                    if one['labels']['alertname'] == name]

        return await_that(summaries, name, poll_s=POLL_S)[0]

    def test_writes_over_a_quota(self):
        client = self.start(enforceQuota='true')
        make_path(client, '/team')
        make_path(client, '/zookeeper/quota/team/zookeeper_limits',
                  b'count=-1,bytes=-1=;countHardLimit=1')
        make_path(client, '/zookeeper/quota/team/zookeeper_stats', b'count=0,bytes=0')

        def refusals():
            self.assertEqual(client.exchange(records.create('/team/more')).err, -125)
            return [one for one in self.warnings() if one['id'] == 'requests.limited']

        found, = await_that(refusals, 'doctor warns', poll_s=POLL_S)
        self.assertIn(f'from {LOOPBACK}, such as create on /team/more: quota', found['what'])
        self.assertIn(f'(quota). The main client is {LOOPBACK}, at /team/more.',
                      self.await_summary('TopodClientsRefused'))

    def test_a_lock_holder_that_keeps_hanging(self):
        make_path(self.start(tickTime=200), '/locks/job')

        def hang():
            with WireClient(self.server, timeout_ms=3_000) as holder:
                holder.create('/locks/job/lock-', flags=Flags.EPHEMERAL_SEQUENTIAL)
                holder.receive_until_closed()

        found = self.await_warning(hang)
        self.assertEqual(found['id'], 'sessions.lost')
        self.assertTrue(found['what'].endswith(' at /locks/job'), found['what'])
        await_that(lambda: hang() or 'TopodClientLosesSessions' in self.prometheus.alerts(),
                   'the alert')
        self.assertIn('at /locks/job.', self.await_summary('TopodClientLosesSessions'))

    def test_a_listing_near_the_limit_counts_unless_topoctl_reads_it(self):
        client = self.start()
        client.create('/queue')
        for _ in range(9):
            client.multi(*100 * [records.create('/queue/' + 990 * 'x', flags=Flags.SEQUENTIAL)])
        run_tool('--servers', self.server.address, 'ls', '/queue')
        # The server reports this refusal together with, or after, a failure of that listing.
        self.assertEqual(client.exchange(records.create('/queue/a', acl=[])).err, -114)
        await_that(lambda: self.prometheus.query('topod_client_failures'), 'the refusal is scraped')
        self.assertEqual(self.prometheus.alerts() - OF_THE_MACHINE, set())

        found = self.await_warning(lambda: client.get_children('/queue'))
        self.assertEqual(found['id'], 'replies.large')
        self.assertIn('getChildren on /queue has 882', found['what'])
        self.assertIn(f'{LOOPBACK} of e gets replies for /queue',
                      self.await_summary('TopodLargeReplies'))
