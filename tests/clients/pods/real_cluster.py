"""The same interface as cluster.py, with the real Helm, API server, controllers and scheduler.

KUBERNETES_BIN names a directory with helm, etcd, kube-apiserver, kube-controller-manager and
kube-scheduler. They run inside the test's network. Only the kubelet, DNS and volumes are stand-ins.
"""

import http.client
import json
import os
import pathlib
import signal
import subprocess

from harness.awaiting import await_that

from .chart import CHART, NAMESPACE, Refused
from .cluster import Cluster
from .node import GATEWAY

BINARIES = os.environ.get('KUBERNETES_BIN')
GROUPS = {'StatefulSet': 'apis/apps/v1', 'Job': 'apis/batch/v1', 'CronJob': 'apis/batch/v1',
          'PodDisruptionBudget': 'apis/policy/v1'}
PROXY_PORT = 8001
ZONES = 'aaabbbccc'


class RealCluster(Cluster):

    poll_s = 0.7

    def __init__(self, image):
        super().__init__(image)
        self.node.dns_cache_s = 30  # This is the default of CoreDNS in Kubernetes.
        self._programs, self._reported = [], {}
        self._environment = {'PATH': f'{BINARIES}:{os.environ["PATH"]}',
                             'HOME': str(self.directory),
                             'KUBECONFIG': str(self.directory / 'kubeconfig')}

    def _spawn(self, *command):
        with open(self.directory / f'{command[0]}.log', 'wb') as log:
            self._programs.append(subprocess.Popen(
                [*self.node.enter(GATEWAY), *command], cwd=self.directory, env=self._environment,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        return self._programs[-1]

    def start(self):
        subprocess.run(['openssl', 'genrsa', '-out', self.directory / 'accounts.key'], check=True)
        (self.directory / 'tokens').write_text('token,admin,admin,system:masters\n')
        pathlib.Path(self._environment['KUBECONFIG']).write_text(json.dumps({
            'clusters': [{'name': 'c', 'cluster': {'server': 'https://127.0.0.1:6443',
                                                   'insecure-skip-tls-verify': True}}],
            'users': [{'name': 'u', 'user': {'token': 'token'}}], 'current-context': 'c',
            'contexts': [{'name': 'c', 'context': {'cluster': 'c', 'user': 'u'}}]}))
        self._spawn('etcd', '--unsafe-no-fsync')
        self._spawn('kube-apiserver', '--etcd-servers=http://127.0.0.1:2379', '--cert-dir=.',
                    '--token-auth-file=tokens', '--service-account-key-file=accounts.key',
                    '--service-account-signing-key-file=accounts.key', '--service-account-issuer=t',
                    '--service-cluster-ip-range=10.96.0.0/16', '--advertise-address=10.99.0.1',
                    '--disable-admission-plugins=TaintNodesByCondition')
        self._spawn('kubectl', 'proxy', f'--port={PROXY_PORT}', '--disable-filter')
        await_that(self._is_up, 'the start of the API server', poll_s=0.5)
        options = ['--kubeconfig=kubeconfig', '--leader-elect=false', '--secure-port=0']
        self._spawn('kube-controller-manager', *options, '--flex-volume-plugin-dir=plugins',
                    '--controllers=*,-node-lifecycle-controller')
        self._spawn('kube-scheduler', *options)
        self._ask('POST', 'api/v1/namespaces', {'metadata': {'name': NAMESPACE, 'labels': {
            f'pod-security.kubernetes.io/{mode}': 'restricted' for mode in ('enforce', 'warn')}}})
        for index, zone in enumerate(ZONES):
            self._ask('POST', 'api/v1/nodes', {
                'metadata': {'name': f'{zone}{index}', 'labels': {
                    'kubernetes.io/hostname': f'{zone}{index}',
                    'topology.kubernetes.io/zone': zone}},
                'status': {'allocatable': {'cpu': '8', 'memory': '32Gi', 'pods': '100'},
                           'conditions': [{'type': 'Ready', 'status': 'True'}]}})

    def close(self):
        for program in self._programs:
            program.kill()
            program.wait()
        super().close()

    def _is_up(self):
        try:
            return self._ask('GET', 'api/v1/namespaces/default')
        except (OSError, AssertionError):
            return False

    def _ask(self, method, path, body=None, content='application/json'):
        connection = http.client.HTTPConnection('127.0.0.1', PROXY_PORT)
        with self.node.network.new_socket(GATEWAY) as connection.sock:
            connection.sock.connect(('127.0.0.1', PROXY_PORT))
            connection.request(method, f'/{path}', body and json.dumps(body),
                               {'Content-Type': content})
            response = connection.getresponse()
            answer = response.read()
        assert not response.getheader('Warning'), response.getheader('Warning')
        if response.status == 404:
            return None
        assert response.status < 300, answer
        return json.loads(answer)

    @staticmethod
    def _path(kind, name=''):
        return f'{GROUPS.get(kind, "api/v1")}/namespaces/{NAMESPACE}/{kind.lower()}s/{name}'

    def find(self, kind, name):
        return self._ask('GET', self._path(kind, name))

    def list(self, kind):
        return self._ask('GET', self._path(kind))['items']

    def apply(self, manifest):
        path = self._path(manifest['kind'], manifest['metadata']['name'])
        self._ask('PATCH', f'{path}?fieldManager=test&force=true&fieldValidation=Strict',
                  {'apiVersion': 'v1', **manifest}, 'application/apply-patch+yaml')

    def delete(self, kind, name):
        self._ask('DELETE', f'{self._path(kind, name)}?propagationPolicy=Background')
        if kind == 'Pod':
            self.node.stop(name, signal.SIGKILL)

    def run_helm(self, *words):
        helm = self._spawn('helm', '--namespace', NAMESPACE, *words)
        self.await_that(lambda: helm.poll() is not None, 'the end of helm')
        output = (self.directory / 'helm.log').read_text()
        if helm.returncode:
            raise Refused(output)
        assert 'warning' not in output.lower(), output

    def helm(self, name, values):
        (self.directory / 'values.json').write_text(json.dumps(values))
        self.run_helm('upgrade', '--install', name, CHART, '--values', 'values.json')

    def roll_back(self, name, revision):
        self.run_helm('rollback', name, str(revision))

    def uninstall(self, name):
        self.run_helm('uninstall', name)
        self.await_that(lambda: not self.job_pods(name), 'the end of the pods')

    def create_job(self, name, cron_job, **environment):
        """Uses the commands of the manual."""
        command = f'kubectl -n {NAMESPACE} create job --from=cronjob/{cron_job} {name}'
        for key, value in environment.items():
            command += (f' --dry-run=client -o yaml | kubectl set env --local -f - {key}={value}'
                        f' -o yaml | kubectl -n {NAMESPACE} create -f -')
        assert self._spawn('sh', '-c', command).wait(timeout=300) == 0, command

    def _provision(self, claim):
        path, spec = f'api/v1/persistentvolumes/{claim["metadata"]["uid"]}', claim['spec']
        if not self._ask('GET', path):
            self._ask('POST', 'api/v1/persistentvolumes', {
                'metadata': {'name': claim['metadata']['uid']},
                'spec': {'capacity': spec['resources']['requests'], 'hostPath': {'path': '/unused'},
                         'accessModes': spec['accessModes'],
                         'claimRef': {key: claim['metadata'][key]
                                      for key in ('name', 'namespace', 'uid')}}})

    def _report(self, pod):
        code, (container,) = pod.exit_code, pod.spec['containers']
        state = {'running': {}} if code is None else {'terminated': {'exitCode': code}}
        status = {'phase': {None: 'Running', 0: 'Succeeded'}.get(code, 'Failed'),
                  'podIP': pod.address, 'podIPs': [{'ip': pod.address}],
                  'containerStatuses': [{'name': container['name'], 'state': state}],
                  'conditions': [{'type': 'Ready', 'status': str(pod.is_ready())}]}
        if self._reported.get(pod.number) != json.dumps(status):
            self._reported[pod.number] = json.dumps(status)
            status['conditions'][0]['lastTransitionTime'] = subprocess.check_output(
                ['date', '-u', '+%FT%TZ'], text=True).strip()
            self._ask('PATCH', self._path('Pod', pod.name) + '/status', {'status': status},
                      'application/merge-patch+json')

    def step(self):
        for claim in self.list('PersistentVolumeClaim'):
            if claim['status']['phase'] == 'Pending':
                self._provision(claim)
        manifests = {each['metadata']['name']: each for each in self.list('Pod')}
        for name, pod in list(self.pods.items()):
            if 'uid' in pod.manifest['metadata'] and name not in manifests:
                self.node.stop(name)
        for name, manifest in manifests.items():
            if 'deletionTimestamp' in manifest['metadata']:
                if name in self.pods:
                    self.node.stop(name)
                self._ask('DELETE', self._path('Pod', name) + '?gracePeriodSeconds=0')
            elif manifest['spec'].get('nodeName'):
                self._report(self.pods.get(name) or self.node.start(manifest))
        self.step_node()

    def is_rolled_out(self, stateful_set):
        status, replicas = stateful_set['status'], stateful_set['spec']['replicas']
        return (status.get('observedGeneration') == stateful_set['metadata']['generation'] and
                status['replicas'] == status.get('updatedReplicas') == replicas)
