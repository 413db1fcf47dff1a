"""A real Prometheus reads three members: alerts fire, and the dashboard shows something."""

import json
import logging
import math
import pathlib
import re
import shutil
import subprocess
import tempfile
import threading
import unittest
import urllib.error
import urllib.parse
import urllib.request

from kazoo.client import KazooClient

from harness.ensemble import Ensemble
from harness.server import LOOPBACK, REPOSITORY, free_port, topod_binary
from topoctl.tool import topoctl_binary

from .members import MonitoredMember, get

# Members die under its clients on purpose.
logging.getLogger('kazoo').setLevel(logging.CRITICAL)

CONF = REPOSITORY / 'conf'
RULES = (CONF / 'prometheus/topod_alerts.yml').read_text()
SLOW_MS = 600
LOCK = '/vitess/global/keyspaces/commerce/locks'
# test_new_ensemble.py checks these, which need TLS, etcd clients, a backup or history.
OTHER_PANELS = re.compile('_tls_|_etcd_|_backup_|_history_')


def at_test_speed(rules):
    """The rules with windows and patience of seconds; conditions and limits stay as they are.

    The disk's limits are the exception, because a test machine's disk may be slow or full.
    """
    rules = re.sub(r'for: \w+', 'for: 2s', re.sub(r'\[\d+m\]', '[5s]', rules))
    if rules.count('> 0.05\n') != 1:
        raise AssertionError('the limit of TopodSlowDisk is not where this test expects it')
    return rules.replace('> 0.05\n', '> 0.2\n').replace(' * 2^30', ' * 2^15')


class Prometheus:
    """A Prometheus of its own on loopback, with the repository's configuration at test speed."""

    def __init__(self, targets, rules=None, proxies=()):
        self.proxies = list(proxies)
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix='prometheus-'))
        self.port = free_port()
        (self.folder / 'prometheus.yml').write_text(self.configuration(targets))
        (self.folder / 'topod_alerts.yml').write_text(rules or at_test_speed(RULES))
        self.log = open(self.folder / 'log', 'wb')
        self.process = subprocess.Popen(
            ['prometheus', '--config.file=prometheus.yml', '--storage.tsdb.path=data',
             f'--web.listen-address={LOOPBACK}:{self.port}', '--query.lookback-delta=5s'],
            cwd=self.folder, stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log)

    def configuration(self, targets):
        text = (CONF / 'prometheus/prometheus.yml').read_text()
        jobs = iter([targets, self.proxies])
        text = re.sub(r'targets: \[.*\]', lambda _: f'targets: {json.dumps(next(jobs))}', text)
        return re.sub(r'_interval: \w+', '_interval: 500ms', text)

    def close(self):
        self.process.kill()
        self.process.wait()
        self.log.close()
        shutil.rmtree(self.folder, ignore_errors=True)

    def ask(self, path, **parameters):
        url = f'http://{LOOPBACK}:{self.port}/api/v1/{path}?{urllib.parse.urlencode(parameters)}'
        with urllib.request.urlopen(url, timeout=60) as answer:
            return json.load(answer)['data']

    def query(self, expression):
        """What is found: pairs of labels and value. Nothing yet while it starts."""
        try:
            return [(one['metric'], float(one['value'][1]))
                    for one in self.ask('query', query=expression)['result']]
        except urllib.error.HTTPError as error:
            if error.code != 503:
                raise AssertionError(f'{expression}: {error.read().decode()}') from None
            return []
        except OSError:
            return []

    def firing(self):
        """The alerts that fire: pairs of name and instance (or ensemble)."""
        return {(alert['labels']['alertname'],
                 alert['labels'].get('instance', alert['labels'].get('ensemble')))
                for alert in self.ask('alerts')['alerts'] if alert['state'] == 'firing'}


class Load:
    """Clients that write, read and contend for one lock until they are told to stop."""

    def __init__(self, hosts, **options):
        self.stopping = threading.Event()
        self.clients = [KazooClient(hosts, timeout=60, **options) for _ in range(2)]
        self.threads = [threading.Thread(target=self._work, args=(client, f'/load/{i}'), daemon=True)
                        for i, client in enumerate(self.clients)]

    def start(self):
        for client in self.clients:
            client.start(60)
        for path in LOCK, '/load':
            self.clients[0].retry(self.clients[0].ensure_path, path)
        for thread in self.threads:
            thread.start()

    def _work(self, client, path):
        client.retry(client.ensure_path, path)
        lock = client.Lock(LOCK, path)
        while not self.stopping.is_set():
            try:
                # Without a timeout kazoo goes on trying on a client that has been stopped.
                if not lock.acquire(timeout=2):
                    continue
                client.set(path, b'x' * 100)
                client.get(path, watch=lambda event: None)
                client.get_children('/load')
                lock.release()
                self.stopping.wait(0.01)
            except Exception:  # a member has died under it: on with the next one
                self.stopping.wait(0.05)

    def stop(self):
        self.stopping.set()
        for client in self.clients:
            client.stop()  # whatever waits for an answer ends
        for thread in self.threads:
            if thread.is_alive():
                thread.join(20)
        for client in self.clients:
            client.close()


def promtool(*arguments, cwd=None, told=''):
    """Fails if promtool does."""
    done = subprocess.run(['promtool', *arguments], cwd=cwd, input=told, capture_output=True,
                          text=True, timeout=180)
    if done.returncode != 0:
        raise AssertionError(f'promtool {arguments}: {done.stdout}{done.stderr}')


def dashboard_queries(of_proxies=False):
    """Each query about the servers or the proxies, its variables filled in, by its panel's title."""
    dashboard = json.loads((CONF / 'grafana/topod.json').read_text())
    for panel in dashboard['panels']:
        for target in panel.get('targets', []):
            expression = target['expr'].replace('$__rate_interval', '5s')
            if ('proxy' in expression) == of_proxies:
                yield panel['title'], re.sub(r'\$(ensemble|instance)', '.*', expression)


class PrometheusTest(unittest.TestCase):

    def setUp(self):
        self.ensemble = Ensemble(3, make_member=MonitoredMember)
        load = Load(self.ensemble.hosts)
        # After the members have ended: kazoo waits only 10 s for the end of a session, and who has
        # lost its quorum would say nothing to that.
        self.addCleanup(load.stop)
        self.addCleanup(self.ensemble.close)
        self.ensemble.start()
        self.prometheus = Prometheus([member.metrics_address for member in self.ensemble.members])
        self.addCleanup(self.prometheus.close)
        load.start()
        self.ensemble.await_that(lambda: len(self.prometheus.query('topod_serving == 1')) == 3,
                                 'three members are scraped')

    def await_firing(self, alert):
        self.ensemble.await_that(lambda: alert in self.prometheus.firing(), f'{alert} fires')

    def test_promtool_has_nothing_to_say_about_our_metrics(self):
        for member in self.ensemble.members:
            # ZooKeeper's own names are older than the naming rules.
            status, text = get(member.metrics_port, '/metrics?zookeeper=false')
            self.assertEqual(status, 200)
            self.assertGreater(text.count('\ntopod_'), 100)
            promtool('check', 'metrics', told=text)

    def test_every_query_of_the_dashboard_finds_something(self):
        queries = [query for query in dashboard_queries() if not OTHER_PANELS.search(query[1])]
        self.assertGreater(len(queries), 40)
        for title, expression in queries:
            self.ensemble.await_that(
                lambda: any(not math.isnan(value)
                            for _, value in self.prometheus.query(expression)),
                f'"{title}" shows something: {expression}')

    def test_a_slow_disk_is_told_and_nothing_else(self):
        self.ensemble.await_that(lambda: not self.prometheus.firing(), 'all is well')
        slow, other = self.ensemble.others(self.ensemble.leader())
        slow.slow_down(SLOW_MS)
        self.await_firing(('TopodSlowDisk', slow.metrics_address))
        # With a second slow disk, every quorum has one.
        other.slow_down(SLOW_MS)
        # Of what the machine does to the others meanwhile, nothing lasts.
        self.ensemble.await_that(
            lambda: {name for name, _ in self.prometheus.firing()} == {
                'TopodSlowDisk', 'TopodSlowWrites'}, 'only the slow writes fire as well')
        slow.slow_down(0)
        other.slow_down(0)
        self.ensemble.await_that(lambda: not self.prometheus.firing(), 'it ends with its cause')

    def test_a_member_that_dies_is_told_and_so_is_a_lost_quorum(self):
        leader = self.ensemble.leader()
        dead, last = self.ensemble.others(leader)
        dead.kill()
        self.await_firing(('TopodDown', dead.metrics_address))
        self.await_firing(('TopodQuorumAtRisk', 'global'))
        # A leader that the machine holds up is missed for a moment.
        self.ensemble.await_that(
            lambda: {name for name, _ in self.prometheus.firing()} & {
                'TopodQuorumAtRisk', 'TopodNoLeader'} == {'TopodQuorumAtRisk'},
            'there still is a leader')
        last.kill()
        self.await_firing(('TopodNoLeader', 'global'))
        self.await_firing(('TopodNotServing', leader.metrics_address))
        leader.kill()
        self.await_firing(('TopodNoMetrics', 'global'))
        self.assertNotIn(('TopodNoLeader', 'global'), self.prometheus.firing())


class RulesTest(unittest.TestCase):

    def test_configuration_and_rules_are_valid(self):
        promtool('check', 'config', 'prometheus.yml', cwd=CONF / 'prometheus')
        promtool('check', 'rules', 'topod_alerts.yml', cwd=CONF / 'prometheus')

    def test_each_alert_fires_for_its_cause_at_its_time(self):
        with tempfile.TemporaryDirectory() as folder:
            shutil.copy(CONF / 'prometheus/topod_alerts.yml', folder)
            for name in ('alerts_test.yml', 'backup_alert_test.yml', 'leak_alert_test.yml',
                         'proxy_alerts_test.yml'):
                shutil.copy(pathlib.Path(__file__).with_name(name), folder)
                promtool('test', 'rules', name, cwd=folder)

    def test_the_rules_ask_for_metrics_that_the_dashboard_or_topod_knows(self):
        # Many metrics exist only during their fault, so no scrape has all names.
        programs = topod_binary().read_bytes() + topoctl_binary().read_bytes()
        shown = ' '.join(expression for of_proxies in (False, True)
                         for _, expression in dashboard_queries(of_proxies))
        for name in set(re.findall(r'\b(?:topod|process)_[a-z_]+', RULES + shown)):
            stem = re.sub(r'_(bucket|sum|count)$', '', name)
            known = any(f'{one}\0'.encode() in programs for one in (name, stem))
            # These are put together from parts.
            composed = re.fullmatch(r'topod_(client|path)_(requests|received_bytes)_total', name)
            self.assertTrue(known or composed, name)
