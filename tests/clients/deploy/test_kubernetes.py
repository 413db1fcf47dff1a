"""The Kubernetes manifests: their parts fit together, and topod accepts what they render.

These tests need no root. The suite `pods` runs the manifests in namespaces.
"""

import json
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

import yaml

from harness.earlier import VERSION
from harness.server import REPOSITORY

from .check import check, members

MANIFESTS = REPOSITORY / 'conf' / 'kubernetes'
PROMETHEUS = REPOSITORY / 'conf' / 'prometheus'
POD_ADDRESS = '127.0.0.1'


class Manifest:
    """One folder, the documents of its topod.yaml by kind."""

    def __init__(self, name):
        self.folder = MANIFESTS / name
        documents = list(yaml.safe_load_all((self.folder / 'topod.yaml').read_text()))
        self.kustomization = yaml.safe_load((self.folder / 'kustomization.yaml').read_text())
        self.services = [each for each in documents if each['kind'] == 'Service']
        one = {each['kind']: each for each in documents if each['kind'] != 'Service'}
        self.budget = one['PodDisruptionBudget']
        self.stateful_set = one['StatefulSet']
        self.spec = self.stateful_set['spec']
        self.pod = self.spec['template']['spec']
        self.labels = self.spec['template']['metadata']['labels']
        (self.container,) = self.pod['containers']
        (self.identity,) = self.pod['initContainers']
        self.config = (self.folder / 'topod.cfg').read_text()

    @property
    def headless(self):
        return next(each for each in self.services if each['spec'].get('clusterIP') == 'None')

    def pods(self):
        return [f'{self.stateful_set["metadata"]["name"]}-{i}'
                for i in range(self.spec['replicas'])]

    def setting(self, key):
        return re.search(rf'^{re.escape(key)}=(.*)$', self.config, re.MULTILINE).group(1)

    def ports(self):
        return {each['name']: each['containerPort'] for each in self.container['ports']}

    def rendered(self, folder, pod):
        """(configuration, myid) as the init container makes them, below `folder` for /."""
        def below(text):
            return re.sub(r'/(etc|run|var)/', rf'{folder}/\1/', text)
        for mount in self.identity['volumeMounts']:
            (folder / mount['mountPath'][1:]).mkdir(parents=True, exist_ok=True)
        (folder / 'etc/topod/topod.cfg').write_text(self.config)
        environment = {'PATH': '/usr/bin:/bin', 'POD_NAME': pod, 'POD_ADDRESS': POD_ADDRESS,
                       'POD_NAMESPACE': 'topo'}
        wanted = {each['name'] for each in self.identity['env']}
        assert wanted == environment.keys() - {'PATH'}, wanted
        subprocess.run([*self.identity['command'], *map(below, self.identity['args'])],
                       env=environment, check=True, timeout=60)
        config = below(self.container['args'][1])
        with open(config, encoding='utf-8') as text:
            return text.read(), (folder / 'var/lib/topod/data/myid').read_text()


CELL, GLOBAL = Manifest('cell'), Manifest('global')
BOTH = (CELL, GLOBAL)


class Parts:

    manifest = None

    def test_everything_selects_the_pods_and_them_alone(self):
        affinity = self.manifest.pod['affinity']['podAntiAffinity']
        (term,) = affinity['requiredDuringSchedulingIgnoredDuringExecution']
        selectors = [each['spec']['selector'] for each in self.manifest.services]
        selectors += [each['matchLabels'] for each in (
            self.manifest.budget['spec']['selector'], self.manifest.spec['selector'],
            term['labelSelector'])]
        self.assertEqual(selectors, len(selectors) * [self.manifest.labels])

    def test_members_are_the_pods_under_their_names(self):
        service = self.manifest.headless['metadata']['name']
        self.assertEqual(self.manifest.spec['serviceName'], service)
        self.assertEqual(members(self.manifest.config), [1, 2, 3])
        for number, pod in enumerate(self.manifest.pods(), 1):
            host, peer_port, _ = self.manifest.setting(f'server.{number}').split(':')
            self.assertEqual(host, f'{pod}.{service}.POD_NAMESPACE.svc')
            self.assertEqual(int(peer_port), self.manifest.ports()['peer'])

    def test_members_find_each_other_before_they_are_ready(self):
        self.assertIs(self.manifest.headless['spec']['publishNotReadyAddresses'], True)
        self.assertEqual(self.manifest.spec['podManagementPolicy'], 'Parallel')

    def test_ports_are_those_of_the_configuration(self):
        ports = self.manifest.ports()
        self.assertEqual({'client': ports['client'], 'http': ports['http'],
                          'metrics': ports['metrics']},
                         {'client': int(self.manifest.setting('clientPort')),
                          'http': int(self.manifest.setting('admin.serverPort')),
                          'metrics': int(self.manifest.setting('metricsProvider.httpPort'))})
        for service in self.manifest.services:
            for port in service['spec']['ports']:
                self.assertEqual(ports[port['targetPort']], port['port'])

    def test_probes_ask_where_the_status_is_served(self):
        self.assertEqual(self.manifest.setting('admin.serverAddress'), 'POD_ADDRESS')
        probes = {name: self.manifest.container[f'{name}Probe']['httpGet']
                  for name in ('startup', 'liveness', 'readiness')}
        self.assertEqual(probes, {
            'startup': {'path': '/healthz', 'port': 'http'},
            'liveness': {'path': '/healthz', 'port': 'http'},
            'readiness': {'path': '/readyz', 'port': 'http'}})
        startup = self.manifest.container['startupProbe']
        self.assertGreaterEqual(startup['periodSeconds'] * startup['failureThreshold'], 300)

    def test_every_mount_has_its_volume_and_every_volume_is_mounted(self):
        volumes = {each['name'] for each in self.manifest.pod['volumes']}
        volumes |= {each['metadata']['name'] for each in self.manifest.spec['volumeClaimTemplates']}
        for container in (self.manifest.container, self.manifest.identity):
            mounts = container['volumeMounts']
            self.assertEqual({each['name'] for each in mounts}, volumes)
            self.assertEqual(len({each['mountPath'] for each in mounts}), len(mounts))

    def test_a_changed_configuration_restarts_the_pods(self):
        """Kustomize ends the map's name in a hash, and puts it where the pods name the map."""
        (generator,) = self.manifest.kustomization['configMapGenerator']
        self.assertEqual(generator['files'], ['topod.cfg'])
        volumes = {each['name']: each for each in self.manifest.pod['volumes']}
        self.assertEqual(volumes['config']['configMap']['name'], generator['name'])
        self.assertNotIn('generatorOptions', self.manifest.kustomization)
        self.assertEqual(self.manifest.spec['updateStrategy']['type'], 'RollingUpdate')

    def test_people_can_write_temporary_files(self):
        mounts = {each['mountPath']: each for each in self.manifest.container['volumeMounts']}
        self.assertFalse(mounts['/tmp'].get('readOnly', False))

    def test_what_is_written_lies_in_a_volume(self):
        mounts = {each['name']: each['mountPath']
                  for each in self.manifest.container['volumeMounts']}
        self.assertTrue(self.manifest.setting('dataDir').startswith(mounts['data'] + '/'))
        self.assertTrue(self.manifest.setting('peerSecretFile').startswith(mounts['peer'] + '/'))
        self.assertTrue(self.manifest.container['args'][1].startswith(mounts['run'] + '/'))

    def test_secrets_are_not_for_others(self):
        secrets = [each['secret'] for each in self.manifest.pod['volumes'] if 'secret' in each]
        self.assertEqual(len(secrets), 2)
        for secret in secrets:
            self.assertEqual(secret['defaultMode'] & 0o007, 0)
        # Its group is the process's.
        context = self.manifest.pod['securityContext']
        self.assertEqual(context['fsGroup'], context['runAsGroup'])

    def test_pods_need_no_rights(self):
        context = self.manifest.pod['securityContext']
        self.assertIs(context['runAsNonRoot'], True)
        self.assertIn(f'\nUSER {context["runAsUser"]}:{context["runAsGroup"]}\n',
                      (MANIFESTS / 'Containerfile').read_text())
        for container in (self.manifest.container, self.manifest.identity):
            self.assertEqual(container['securityContext'], {
                'allowPrivilegeEscalation': False, 'readOnlyRootFilesystem': True,
                'capabilities': {'drop': ['ALL']}})

    def test_a_minority_is_down_at_a_time(self):
        self.assertEqual(self.manifest.budget['spec']['maxUnavailable'], 1)
        self.assertGreaterEqual(self.manifest.pod['terminationGracePeriodSeconds'], 30)

    def test_the_grace_period_is_far_below_that_of_a_karpenter_node(self):
        self.assertLessEqual(self.manifest.pod['terminationGracePeriodSeconds'], 900)

    def test_a_pod_is_not_ready_before_dns_caches_have_its_new_address(self):
        self.assertGreater(self.manifest.container['readinessProbe']['initialDelaySeconds'], 30)

    def test_a_hung_server_is_restarted_without_the_long_grace_period(self):
        for name in ('startupProbe', 'livenessProbe'):
            self.assertLessEqual(self.manifest.container[name]['terminationGracePeriodSeconds'], 60)


class CellParts(Parts, unittest.TestCase):
    manifest = CELL


class GlobalParts(Parts, unittest.TestCase):
    manifest = GLOBAL


class Spread(unittest.TestCase):

    def test_the_pods_of_one_are_not_those_of_the_other(self):
        self.assertNotEqual(CELL.labels, GLOBAL.labels)

    def test_the_global_topology_is_spread_over_zones_and_a_cell_stays_in_one(self):
        for manifest in BOTH:
            affinity = manifest.pod['affinity']['podAntiAffinity']
            (term,) = affinity['requiredDuringSchedulingIgnoredDuringExecution']
            self.assertEqual(term['topologyKey'], 'kubernetes.io/hostname')
        (spread,) = GLOBAL.pod['topologySpreadConstraints']
        self.assertEqual(spread, {
            'topologyKey': 'topology.kubernetes.io/zone', 'maxSkew': 1, 'minDomains': 3,
            'whenUnsatisfiable': 'DoNotSchedule', 'labelSelector': {'matchLabels': GLOBAL.labels}})
        self.assertNotIn('topologySpreadConstraints', CELL.pod)
        self.assertEqual(len({GLOBAL.setting(f'cell.{number}') for number in (1, 2, 3)}), 3)
        near = CELL.pod['affinity']['podAffinity']
        (preferred,) = near['preferredDuringSchedulingIgnoredDuringExecution']
        self.assertEqual(preferred['podAffinityTerm']['topologyKey'], 'topology.kubernetes.io/zone')
        self.assertEqual(preferred['podAffinityTerm']['labelSelector']['matchLabels'], CELL.labels)
        self.assertEqual(len({CELL.setting(f'cell.{number}') for number in (1, 2, 3)}), 1)

    def test_nothing_depends_on_how_the_zones_of_the_cluster_are_called(self):
        for manifest in BOTH:
            self.assertNotIn('nodeSelector', manifest.pod)
            self.assertNotIn('nodeAffinity', manifest.pod['affinity'])

    def test_prometheus_finds_the_pods_and_knows_which_ensemble_is_which(self):
        text = (PROMETHEUS / 'prometheus.yml').read_text()
        # What is commented out, and no prose.
        text = re.sub(r'^    #(?! \S)', '    ', text, flags=re.MULTILINE)
        job, proxies = yaml.safe_load(text)['scrape_configs']
        self.assertEqual(job['kubernetes_sd_configs'], [{'role': 'pod'}])
        # Debian's promtool is built without Kubernetes; the rest it can judge.
        with tempfile.TemporaryDirectory(prefix='prometheus-') as folder:
            shutil.copy(PROMETHEUS / 'topod_alerts.yml', folder)
            config = pathlib.Path(folder) / 'prometheus.yml'
            config.write_text(text.replace('    kubernetes_sd_configs:\n      - role: pod\n', ''))
            subprocess.run(['promtool', 'check', 'config', config], check=True, timeout=60,
                           capture_output=True)
        for manifest in BOTH:
            found = {'__meta_kubernetes_pod_container_port_name': 'metrics'}
            for name, value in manifest.labels.items():
                found['__meta_kubernetes_pod_label_' + re.sub(r'\W', '_', name)] = value
            self.assertIn('metrics', manifest.ports())
            keep, ensemble, _ = job['relabel_configs']
            self.assertEqual(keep['regex'], ';'.join(found[each] for each in keep['source_labels']))
            self.assertEqual(ensemble['target_label'], 'ensemble')
            self.assertEqual([found[each] for each in ensemble['source_labels']],
                             [manifest.stateful_set['metadata']['name']])
        examples = PROMETHEUS.parent / 'kubernetes/examples'
        pod = yaml.safe_load((examples / 'proxy-sidecar.yaml').read_text())['spec']['template']
        (port,) = pod['spec']['initContainers'][0]['ports']
        self.assertEqual(proxies['relabel_configs'][0]['regex'], f'{port["name"]};Running')
        monitor = yaml.safe_load((examples / 'proxy-monitor.yaml').read_text())
        (endpoint,) = monitor['spec']['podMetricsEndpoints']
        self.assertEqual(endpoint['port'], port['name'])
        self.assertIn({'targetLabel': 'job', 'replacement': proxies['job_name']},
                      endpoint['relabelings'])


class Rendered(unittest.TestCase):

    def test_the_configuration_of_every_pod_is_accepted(self):
        for manifest in BOTH:
            for number, pod in enumerate(manifest.pods(), 1):
                with self.subTest(pod), tempfile.TemporaryDirectory(prefix='pod-') as name:
                    config, myid = manifest.rendered(pathlib.Path(name), pod)
                    self.assertEqual(myid, f'{number}\n')
                    self.assertIn(f'admin.serverAddress={POD_ADDRESS}\n', config)
                    done = check(config, number, ['/run/secrets/topod'])
                    self.assertEqual(done.returncode, 0, done.stderr)
                    self.assertNotIn('warn ', done.stderr)

    def test_a_pod_that_came_by_scaling_tells_where_it_is(self):
        for manifest in BOTH:
            name = manifest.stateful_set['metadata']['name']
            with self.subTest(name), tempfile.TemporaryDirectory(prefix='pod-') as folder:
                config, myid = manifest.rendered(pathlib.Path(folder), f'{name}-4')
                self.assertEqual(myid, '5\n')
                service = manifest.headless['metadata']['name']
                self.assertTrue(config.endswith(
                    f'\nserver.5={name}-4.{service}.topo.svc:2888:3888:observer\n'
                    f'cell.5={manifest.setting("cell.2")}\n'), config)
                self.assertEqual(members(config), [1, 2, 3, 5])
                done = check(config, 5, ['/run/secrets/topod'])
                self.assertEqual(done.returncode, 0, done.stderr)

    def test_a_configuration_with_the_short_names_of_earlier_releases_still_works(self):
        manifest = Manifest('cell')
        manifest.config = manifest.config.replace('.POD_NAMESPACE.svc:', ':')
        with tempfile.TemporaryDirectory(prefix='pod-') as folder:
            config, _ = manifest.rendered(pathlib.Path(folder), 'topod-zone1-3')
        self.assertIn('\nserver.4=topod-zone1-3.topod-zone1:2888:3888:observer\n', config)


@unittest.skipUnless(shutil.which('kubectl'), 'there is no kubectl here')
class Kustomized(unittest.TestCase):
    """What `kubectl apply -k` would send."""

    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix='kustomize-'))
        self.folder = pathlib.Path(folder)

    def pod_template(self, folder):
        done = subprocess.run(['kubectl', 'kustomize', folder], capture_output=True, text=True,
                              timeout=60, check=True)
        (stateful_set,) = [each for each in yaml.safe_load_all(done.stdout)
                           if each['kind'] == 'StatefulSet']
        return stateful_set['spec']['template']

    def test_a_changed_configuration_changes_the_pods_and_nothing_else_does(self):
        for manifest in BOTH:
            copy = self.folder / manifest.folder.name
            shutil.copytree(manifest.folder, copy)
            before = self.pod_template(manifest.folder)
            self.assertEqual(self.pod_template(copy), before)
            with open(copy / 'topod.cfg', 'a', encoding='utf-8') as config:
                config.write('logLevel=debug\n')
            self.assertNotEqual(self.pod_template(copy), before)

    def test_an_overlay_can_name_the_registry_and_the_tag(self):
        shutil.copytree(CELL.folder, self.folder / 'cell')
        for image, expected in (({'newName': 'example.com/topod'}, f'example.com/topod:{VERSION}'),
                                ({'newTag': 'mine'}, 'topod:mine')):
            (self.folder / 'kustomization.yaml').write_text(
                yaml.safe_dump({'bases': ['cell'], 'images': [{'name': 'topod', **image}]}))
            pod = self.pod_template(self.folder)['spec']
            self.assertEqual({each['image'] for each in pod['containers'] + pod['initContainers']},
                             {expected})

    def test_registry_and_zone_can_be_named(self):
        version = json.loads(subprocess.check_output(['kubectl', 'version', '--client', '-ojson']))
        if version['clientVersion']['minor'] == '20':
            self.skipTest('inline patches need kubectl 1.21')
        copy = self.folder / 'cell'
        shutil.copytree(CELL.folder, copy)
        path = copy / 'kustomization.yaml'
        text, patches, commented = path.read_text().partition('#patches:')
        path.write_text(text.replace('    #newName', '    newName') + patches[1:]
                        + commented.replace('\n#', '\n'))
        pod = self.pod_template(copy)['spec']
        self.assertEqual(pod['nodeSelector'], {'topology.kubernetes.io/zone': 'europe-west4-a'})
        for container in pod['containers'] + pod['initContainers']:
            self.assertTrue(container['image'].startswith('registry.example.com/topod:'))
