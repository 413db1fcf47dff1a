"""A real Prometheus monitors an ensemble as `topoctl init` and `join` leave it."""

import json
import math
import shutil
import socket

from etcd.serving import etcdctl
from harness.awaiting import await_that
from harness.server import LOOPBACK
from joining.machines import MachinesCase
from kazoo.exceptions import ConnectionLoss, NoAuthError
from kazoo.security import READ_ACL_UNSAFE
from topoctl.tool import DEADLINE

from .test_prometheus import RULES, Load, Prometheus, at_test_speed, dashboard_queries

HEADER = '''\
global: {scrape_interval: 500ms, evaluation_interval: 500ms}
rule_files: [topod_alerts.yml]
'''
POLL_S = 0.2
# These depend on the disk of the test machine.
OF_THE_MACHINE = {'TopodSlowDisk', 'TopodDiskLow'}


class PrometheusAsPrinted(Prometheus):
    """Its targets are the scrape configuration that `topoctl client` printed."""

    def configuration(self, targets):
        return HEADER + targets

    def alerts(self):
        """Pending or firing, after each rule has been evaluated twice more."""
        def rules():
            return self.ask('rules')['groups'][0]['rules']

        for _ in range(2):
            before = rules()[-1]['lastEvaluation']
            await_that(lambda: rules()[-1]['lastEvaluation'] != before, 'an evaluation',
                       poll_s=POLL_S)
        if [rule['health'] for rule in rules()] != ['ok'] * RULES.count('- alert:'):
            raise AssertionError(f'a rule is missing or fails: {rules()}')
        return {rule['name'] for rule in rules() if rule['alerts']}


class NewEnsembleTest(MachinesCase):

    def setUp(self):
        super().setUp()
        self.machines = self.three()
        printed = self.machines[0].tool('client', 'prometheus', '--read-only',
                                        '--out', self.folder, '-o', 'json').json
        self.scrape_configs = printed['prometheus'] + '\n'
        self.app = self.files(self.machines[0], 'app')

    def monitor(self, rules, targets=3):
        self.prometheus = PrometheusAsPrinted(self.scrape_configs, rules)
        self.addCleanup(self.prometheus.close)
        self.await_series('topod_serving == 1', targets)

    def await_series(self, expression, count):
        await_that(lambda: len(self.prometheus.query(expression)) == count,
                   lambda: f'{count} of {expression}: {self.prometheus.ask("targets")}',
                   poll_s=POLL_S)

    def alerts(self):
        return self.prometheus.alerts() - OF_THE_MACHINE

    def await_alerts(self, *names):
        await_that(lambda: self.alerts() == set(names), lambda: f'{names}: {self.alerts()}')

    def etcdctl(self, *words, **named):
        own = self.app / 'app.pem'
        return etcdctl(f'https://{self.machines[0].address}', '--cacert', self.app / 'ca.pem',
                       '--cert', own, '--key', own, *words, **named)

    def test_no_alert_fires_and_every_panel_has_data(self):
        pids = [machine.pids() for machine in self.machines]
        self.monitor(RULES)
        self.await_alerts()
        own = str(self.app / 'app.pem')
        load = Load(','.join(machine.address for machine in self.machines), use_ssl=True,
                    ca=str(self.app / 'ca.pem'), certfile=own, keyfile=own)
        self.addCleanup(load.stop)
        load.start()
        self.assertEqual(self.etcdctl('put', '/key', 'value').returncode, 0)
        self.assertIn('lease not found', self.etcdctl('lease', 'revoke', '1').stderr)
        self.machines[1].tool('backup', self.folder / 'backup')
        for title, expression in dashboard_queries():
            await_that(lambda: any(not math.isnan(value)
                                   for _, value in self.prometheus.query(expression)),
                       f'"{title}" has data: {expression}', poll_s=POLL_S)
        self.await_alerts()
        expiry = self.prometheus.query('topod_tls_client_certificate_expiry_seconds > 300 * 86400')
        self.assertEqual({labels['client'] for labels, _ in expiry}, {'app', 'prometheus'})
        self.assertEqual([machine.pids() for machine in self.machines], pids)

    def test_a_member_that_is_not_scraped_pages_only_when_it_fails(self):
        missing = self.machines[2]
        self.scrape_configs = self.scrape_configs.replace(f', "{missing.address}"', '')
        self.monitor(at_test_speed(RULES), targets=2)
        self.await_alerts()
        missing.kill()
        await_that(lambda: 'TopodQuorumAtRisk' in self.alerts(), 'the page')

    def test_failures_of_clients_and_files_raise_alerts_and_are_recorded(self):
        first, second, third = self.machines
        revoked = self.files(first, 'revoked')
        first.tool('client', 'revoked', '--revoke')
        client = self.kazoo([first], self.app, 'app')
        client.create('/closed', acl=READ_ACL_UNSAFE)
        self.monitor(RULES)
        self.await_alerts()

        for _ in range(12):
            self.assertRaises(NoAuthError, client.set, '/closed', b'')
            self.as_client(first, revoked, 'ls', '/', code=5)
        with socket.create_connection((LOOPBACK, first.port), DEADLINE) as plain:
            plain.sendall(b'ruok')
            self.assertEqual(plain.recv(1), b'')
        self.assertRaises(ConnectionLoss, client.set, '/closed', b'x' * 3_000_000)
        (second.folder / 'peer.secret').chmod(0o644)
        self.await_alerts('TopodHandshakesRefused', 'TopodRequestsDenied', 'TopodRequestsTooLarge',
                          'TopodRestartWouldFail')

        def failures():
            lines = map(json.loads, first.tool('four', 'past').out.splitlines())
            return {(one['what'], one['who'], one.get('op'), one.get('path'))
                    for line in lines for one in line.get('failures', [])}

        app = f'{LOOPBACK} x509:CN=app'
        wanted = {('noAuth', app, 'setData', '/closed'), ('tooLarge', app, 'setData', '/closed'),
                  ('tls.certificate', f'{LOOPBACK} x509:CN=revoked', None, None),
                  ('tls.not_tls', LOOPBACK, None, None)}
        await_that(lambda: failures() >= wanted, failures, poll_s=POLL_S)

        self.assertIn('permission denied', self.etcdctl('put', '/closed', 'value').stderr)
        self.assertNotEqual(self.etcdctl('put', '/large', input='x' * 1_900_000).returncode, 0)
        wanted = {('noAuth', app, 'Put', '/closed'), ('tooLarge', app, None, None)}
        await_that(lambda: failures() >= wanted, failures, poll_s=POLL_S)

        # A server that is preparing a WAL segment at this moment would exit instead.
        await_that(lambda: not list(third.data_dir.glob('wal/*.new')), 'the WAL is idle')
        shutil.move(third.data_dir, third.folder / 'removed')
        await_that(lambda: 'TopodDataDirectoryLost' in self.alerts(), 'the page')
