"""The objects that the chart renders."""

import pathlib
import subprocess
import tempfile
import unittest

import yaml

from harness.earlier import VERSION
from harness.server import REPOSITORY
from external_programs import KUBERNETES_PACKAGES

from .chart import CHART, MANIFESTS, Refused, generated_files, render, render_files
from .cluster import annotation
from .node import secret_files, selects

GLOBAL, CELL = 'topod-global', 'topod-zone1'
OPERATOR = ['monitoring.coreos.com/v1']


def of_kind(objects, kind):
    return {name: each for (its_kind, name), each in objects.items() if its_kind == kind}


def pod_templates(objects):
    for each in objects.values():
        spec = each.get('spec', {})
        if template := spec.get('jobTemplate', {}).get('spec', spec).get('template'):
            yield template


def tasks(objects, hook=''):
    return [job['spec']['template']['spec']['containers'][0]['args'][0]
            for job in of_kind(objects, 'Job').values() if annotation(job, 'hook') == hook]


class Values(unittest.TestCase):

    def test_the_grace_period_can_be_set(self):
        members = render(GLOBAL, {'terminationGracePeriodSeconds': 120})['StatefulSet', GLOBAL]
        self.assertEqual(members['spec']['template']['spec']['terminationGracePeriodSeconds'], 120)

    def test_bad_values_are_refused_by_name(self):
        for name, values in {
            'replicas': {'replicas': 4},
            'replica': {'replica': 3},
            'cell': {'cell': 'a\nbeginsEmpty=true'},
            'terminationGracePeriodSeconds': {'terminationGracePeriodSeconds': 5},
            'spread': {'spread': 'racks'},
            'storage.size': {'storage': {'size': 10}},
            'resources.limits.memory': {'resources': {'limits': {'memory': '2GB'}}},
            'backup.keep': {'backup': {'keep': 0}},
            'backup.schedule': {'backup': {'schedule': 'nightly'}},
            'image.tag': {'image': {'tag': 0.2}},
            'tls.issuerRef': {'tls': {'issuerRef': {'kind': 'Issuer'}}},
            'tls.clientDuration': {'tls': {'clientDuration': '10y'}},
            'securityContext.runAsUser': {'securityContext': {'runAsUser': 0}},
            'settings.logLevel': {'settings': {'logLevel': 'info\nbeginsEmpty=true'}},
            'settings.beginsEmpty': {'settings': {'beginsEmpty': True}},
            'settings.zookeeper.clientPort': {'settings': {'zookeeper.clientPort': 2182}},
        }.items():
            with self.subTest(name), self.assertRaisesRegex(Refused, name):
                render(GLOBAL, values)
        with self.assertRaisesRegex(Refused, 'The release name 1.2'):
            render('1.2')

    def test_the_chart_and_the_example_have_the_version_of_the_project(self):
        chart = yaml.safe_load((CHART / 'Chart.yaml').read_text())
        self.assertEqual((chart['version'], chart['appVersion']), (VERSION, VERSION))
        self.assertIn(f'image: topod:{VERSION}\n',
                      (MANIFESTS / 'examples/proxy-sidecar.yaml').read_text())

    def test_placement_and_image_apply_to_members_and_jobs(self):
        values = {'nodeSelector': {'zone': 'a'}, 'tolerations': [{'operator': 'Exists'}],
                  'priorityClassName': 'high'}
        templates = list(pod_templates(render(CELL, {
            **values, 'image': {'repository': 'example.com:5000/topod', 'pullSecrets': ['pull']},
            'securityContext': dict.fromkeys(('runAsUser', 'runAsGroup', 'fsGroup'))})))
        self.assertEqual(len(templates), 6)
        for pod in (each['spec'] for each in templates):
            self.assertEqual({key: pod[key] for key in values}, values)
            self.assertEqual(pod['imagePullSecrets'], [{'name': 'pull'}])
            self.assertEqual(pod['containers'][0]['image'], f'example.com:5000/topod:{VERSION}')
            self.assertNotIn('runAsUser', pod['securityContext'])

    def test_every_object_names_its_namespace(self):
        objects = render(GLOBAL, {'tls': {'issuerRef': {'name': 'ca'}}}, api_versions=OPERATOR)
        objects |= render(GLOBAL, revision=2, cluster=render(GLOBAL).values())
        self.assertEqual({each['metadata'].get('namespace') for each in objects.values()}, {'topo'})

    def test_the_oldest_accepted_kubernetes_is_tested(self):
        minor = KUBERNETES_PACKAGES['oldest'][0].split('.')[1]
        self.assertIn(f"kubeVersion: '>=1.{minor}.0-0'", (CHART / 'Chart.yaml').read_text())

    def test_the_notes_name_the_service_and_the_secret(self):
        notes = render_files(CELL)['NOTES.txt']
        self.assertRegex(notes, f'{CELL}-client.topo.svc:2181, .* the Secret {CELL}-client')

    def test_the_generated_files_are_current(self):
        for path, text in generated_files().items():
            self.assertEqual(path.read_text(), text, 'Run python3 -m pods.chart in tests/clients.')


class Secrets(unittest.TestCase):

    def setUp(self):
        self.first = render(GLOBAL)
        self.cluster = self.first.values()

    def without(self, name):
        return [each for key, each in self.first.items() if key != ('Secret', name)]

    def test_neither_an_upgrade_nor_a_second_installation_replaces_one(self):
        secrets = of_kind(self.first, 'Secret').values()
        self.assertEqual([each['immutable'] for each in secrets], [True] * 4)
        for revision in (1, 2):
            again = render(GLOBAL, revision=revision, cluster=self.cluster)
            self.assertEqual(of_kind(again, 'Secret'), {})

    def test_an_upgrade_reissues_a_certificate_but_no_ca_or_peer_secret(self):
        for name in ('topod-ca', f'{GLOBAL}-peer'):
            with self.assertRaisesRegex(Refused, f'The Secret {name} is missing'):
                render(GLOBAL, revision=2, cluster=self.without(name))
        upgrade = render(GLOBAL, revision=2, cluster=self.without(f'{GLOBAL}-client'))
        self.assertEqual(list(of_kind(upgrade, 'Secret')), [f'{GLOBAL}-client'])

    def test_the_dry_run_of_an_upgrade_neither_misses_nor_creates_one(self):
        self.assertEqual(of_kind(render(GLOBAL, revision=2), 'Secret'), {})

    def test_an_issuer_gives_vitess_ten_years_also_with_reused_values(self):
        for given, expected in ((None, '87600h'), ('8760h', '8760h')):
            objects = render(CELL, {'tls': {'issuerRef': {'name': 'ca'}, 'clientDuration': given}})
            self.assertEqual(objects['Certificate', f'{CELL}-client']['spec']['duration'], expected)

    def test_no_installation_creates_a_ca_that_is_still_in_use(self):
        with self.assertRaisesRegex(Refused, f'would not fit the StatefulSet {GLOBAL}'):
            render(CELL, cluster=self.without('topod-ca'))
        with self.assertRaisesRegex(Refused, f'would not fit the Secret {GLOBAL}-admin'):
            render(GLOBAL, cluster=[self.first['Secret', f'{GLOBAL}-admin']])

    def test_a_cell_uses_the_ca_of_the_first_release(self):
        secrets = of_kind(render(CELL, {'cell': 'zone1'}, cluster=self.cluster), 'Secret')
        self.assertEqual(sorted(secrets), [f'{CELL}-admin', f'{CELL}-client', f'{CELL}-peer'])
        with tempfile.NamedTemporaryFile() as ca:
            ca.write(secret_files(self.first['Secret', 'topod-ca'])['tls.crt'])
            ca.flush()
            subprocess.run(['openssl', 'verify', '-purpose', 'sslclient', '-CAfile', ca.name],
                           input=secret_files(secrets[f'{CELL}-client'])['tls.crt'], check=True,
                           capture_output=True, timeout=60)

    def test_without_create_secrets_the_output_is_reproducible(self):
        values = {'createSecrets': False, 'tls': {'issuerRef': {'name': 'ca'}}}
        objects = render(GLOBAL, values)
        self.assertEqual(objects, render(GLOBAL, values))
        self.assertEqual(of_kind(objects, 'Secret'), {})


class Jobs(unittest.TestCase):

    def test_only_an_installation_bootstraps(self):
        first = render(GLOBAL)
        self.assertEqual(tasks(first), ['bootstrap'])
        self.assertEqual(tasks(render(GLOBAL, {'bootstrap': False})), ['scale'])
        self.assertEqual(tasks(render(GLOBAL, revision=2, cluster=first.values())), ['scale'])
        self.assertIs(first['CronJob', f'{GLOBAL}-restore']['spec']['suspend'], True)

    def test_members_are_removed_before_their_pods_and_scaling_restarts_no_pod(self):
        five = render(GLOBAL, {'replicas': 5})
        three = render(GLOBAL, revision=2, cluster=five.values())
        self.assertEqual(tasks(three, 'pre-upgrade,pre-rollback'), ['shrink'])
        self.assertEqual(three['StatefulSet', GLOBAL]['spec']['template'],
                         five['StatefulSet', GLOBAL]['spec']['template'])

    def test_argo_cd_repeats_the_members_job_and_runs_no_other(self):
        keys = ('argocd.argoproj.io/hook', 'argocd.argoproj.io/hook-delete-policy')
        hooks = {name.split('-')[2]: list(map(job['metadata']['annotations'].get, keys))
                 for name, job in of_kind(render(GLOBAL), 'Job').items()}
        self.assertEqual(hooks, {'members': ['Sync', 'BeforeHookCreation'],
                                 'shrink': ['Skip', None]})

    def test_unreadable_members_stop_a_scale_down_but_no_other_rollback(self):
        """The real topoctl would wait a minute before it fails, so functions replace it and DNS."""
        for answer, code in (('Address: fd00::4', 1), ('timed out', 1), ('NXDOMAIN', 0)):
            script = f'topoctl() {{ return 3; }}; nslookup() {{ echo {answer}; }}; . "$0"'
            done = subprocess.run(
                ['busybox', 'sh', '-c', script, CHART / 'jobs.sh', 'shrink'], capture_output=True,
                env={'PATH': '/usr/bin:/bin', 'NAME': GLOBAL, 'NAMESPACE': 'topo', 'REPLICAS': '3',
                     'DOMAIN': 'example'}, timeout=60, check=False)
            self.assertEqual(done.returncode, code, done.stderr)

    def test_no_member_is_removed_while_a_remaining_one_lags(self):
        script = """sleep() { :; }; topoctl() { case "$*" in
            *list*) echo "server.4=$NAME-3.example:2888" ;;
            *can-stop*) echo "$ANSWER"; return 7 ;;
            *remove*) echo removed >&3 ;;
            esac; }; exec 3>&1; . "$0"
            """
        for answer, code in (('server 2 is at least 3.0 s behind the leader', 10),
                             ('server 2 is unavailable', 0)):
            with tempfile.TemporaryDirectory() as folder:
                jobs = pathlib.Path(folder, 'jobs.sh')
                jobs.write_text((CHART / 'jobs.sh').read_text().replace('/tmp', folder))
                done = subprocess.run(
                    ['busybox', 'sh', '-c', script, jobs, 'shrink'], capture_output=True,
                    env={'PATH': '/usr/bin:/bin', 'NAME': GLOBAL, 'NAMESPACE': 'topo',
                         'REPLICAS': '3', 'DOMAIN': 'example', 'ANSWER': answer},
                    timeout=60, check=False)
            self.assertEqual((done.returncode, b'removed' in done.stdout), (code, code == 0))


class Surroundings(unittest.TestCase):

    def test_only_the_own_pods_reach_the_peer_port_and_nobody_the_status_port(self):
        source = {'podSelector': {'matchLabels': {'app': 'vitess'}}}
        objects = render(GLOBAL, {'networkPolicy': {'clients': [source]}})
        rules = objects['NetworkPolicy', GLOBAL]['spec']['ingress']

        def ports(pod):
            return {port['port'] for rule in rules for port in rule['ports'] if any(
                selects(each.get('podSelector', {}).get('matchLabels', {}), pod)
                for each in rule['from'])}
        for pod in pod_templates(objects):
            self.assertEqual(ports(pod), {2181, 2888, 7000})
        for pod in pod_templates(render(CELL)):
            is_keeper = pod['spec']['containers'][0]['args'] == ['keep']
            self.assertEqual(ports(pod), {2181, 7000} if is_keeper else {7000})
        self.assertEqual(ports({'metadata': {'labels': {'app': 'vitess'}}}), {2181, 7000})

    def test_monitoring_follows_the_operator_and_has_the_alerts_once(self):
        def kinds(values, api_versions):
            objects = render(GLOBAL, values, api_versions=api_versions)
            return {kind for kind in ('PodMonitor', 'PrometheusRule') if (kind, GLOBAL) in objects}
        self.assertEqual(kinds({}, []), set())
        self.assertEqual(kinds({}, OPERATOR), {'PodMonitor', 'PrometheusRule'})
        self.assertEqual(kinds({'cell': 'zone1'}, OPERATOR), {'PodMonitor'})
        self.assertEqual(kinds({'monitoring': {'rules': True, 'podMonitor': False}}, []),
                         {'PrometheusRule'})

    def test_a_release_pages_while_prometheus_has_none_of_its_pods(self):
        for key in ('rules', 'podMonitor'):
            objects = render(CELL, {'monitoring': {key: False}}, api_versions=OPERATOR)
            self.assertNotIn(('PrometheusRule', f'{CELL}-absent'), objects)
        objects = render(CELL, {'cell': 'zone1'}, api_versions=OPERATOR)
        firing = [{'labels': f'{{ensemble="topo/{CELL}"}}', 'value': 1}]
        test = {'interval': '1m', 'input_series': [
            {'series': f'up{{job="topod",ensemble="topo/{name}"}}', 'values': values}
            for name, values in ((GLOBAL, '1x90'), (CELL, '1x10 stale _x70 1x8'))
        ], 'promql_expr_test': [
            {'expr': 'count by (ensemble) (ALERTS{alertstate="firing",severity="page"})',
             'eval_time': f'{minute}m', 'exp_samples': samples}
            for minute, samples in ((10, []), (15, firing), (80, firing), (85, []))]}
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, content in (('rules', objects['PrometheusRule', f'{CELL}-absent']['spec']),
                              ('test', {'rule_files': ['rules'], 'tests': [test]})):
            (folder / name).write_text(yaml.safe_dump(content))
        subprocess.run(['promtool', 'test', 'rules', folder / 'test'], check=True, timeout=60)

    def test_every_component_of_the_operator_example_has_the_certificate(self):
        spec = yaml.safe_load((MANIFESTS / 'examples/vitess-operator.yaml').read_text())['spec']
        (keyspace,), flags = spec['keyspaces'], spec['extraVitessFlags']
        (pool,) = keyspace['partitionings'][0]['equal']['shardTemplate']['tabletPools']
        self.assertEqual(pool['vttablet']['vtbackupExtraFlags'], flags)
        for component in (spec['vitessDashboard'], spec['cells'][0]['gateway'], pool,
                          keyspace['vitessOrchestrator']):
            (mount,), (volume,) = component['extraVolumeMounts'], component['extraVolumes']
            self.assertEqual(volume, {'name': mount['name'],
                                      'secret': {'secretName': f'{GLOBAL}-client'}})
            self.assertEqual({path.rpartition('/')[0] for path in flags.values()},
                             {mount['mountPath']})

    def test_the_alert_rules_are_those_of_the_project_with_advice_for_pods(self):
        def expressions(rules):
            return [each['expr'].strip() for each in rules['groups'][0]['rules']]
        rules = render(GLOBAL, api_versions=OPERATOR)['PrometheusRule', GLOBAL]['spec']
        original = yaml.safe_load((REPOSITORY / 'conf/prometheus/topod_alerts.yml').read_text())
        self.assertEqual(expressions(rules), expressions(original))
        self.assertNotRegex(yaml.safe_dump(rules), 'systemctl|journalctl')
        with tempfile.NamedTemporaryFile('w') as file:
            yaml.safe_dump(rules, file)
            subprocess.run(['promtool', 'check', 'rules', file.name], check=True, timeout=60,
                           capture_output=True)
