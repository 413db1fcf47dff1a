"""The same interface as cluster.py, with the real Helm, API server, controllers and scheduler.

`tools/setup kubernetes` installs them, and KUBERNETES=oldest selects the oldest supported version.
They run inside the test's network. Only the kubelet, DNS and volumes are stand-ins.
"""

import http.client
import json
import os
import pathlib
import signal
import subprocess
import time

from harness.awaiting import await_that
from harness.network import Network

from .chart import CHART, NAMESPACE, Refused
from .cluster import Cluster
from .node import GATEWAY

from external_programs import KUBERNETES, is_installed  # The harness has put it on the path.

HOME = KUBERNETES[os.environ.get('KUBERNETES', 'newest')]
# The DNS cache and the delay of the readiness probe, which outlasts it, are shorter by this factor.
SPEED = 5
GROUPS = {'StatefulSet': 'apis/apps/v1', 'Job': 'apis/batch/v1', 'CronJob': 'apis/batch/v1',
          'PodDisruptionBudget': 'apis/policy/v1', 'Deployment': 'apis/apps/v1',
          'EndpointSlice': 'apis/discovery.k8s.io/v1'}
PROXY_PORT = 8001
ZONES = 'aaabbbccc'


class RealCluster(Cluster):

    poll_s = 0.7

    def __init__(self, image, network):
        assert is_installed(HOME), f'{HOME} is missing. Run tools/setup kubernetes.'
        super().__init__(image, network)
        self.node.endpoints = self._endpoints
        self.node.dns_cache_s = 30 / SPEED  # CoreDNS keeps an answer for 30 s.
        self._programs, self._reported = [], {}
        self._environment = {'PATH': f'{HOME}/bin:{os.environ["PATH"]}',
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
        os.chmod(self._environment['KUBECONFIG'], 0o600)
        services = 'fd01::/112' if ':' in self.node.gateway else '10.96.0.0/16'
        self._spawn('etcd', '--unsafe-no-fsync')
        self._spawn('kube-apiserver', '--etcd-servers=http://127.0.0.1:2379', '--cert-dir=.',
                    '--token-auth-file=tokens', '--service-account-key-file=accounts.key',
                    '--service-account-signing-key-file=accounts.key', '--service-account-issuer=t',
                    f'--service-cluster-ip-range={services}',
                    f'--advertise-address={self.node.gateway}',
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

    def stop_control_plane(self):
        for program in self._programs:
            program.kill()
            program.wait()

    def _is_up(self):
        try:
            return self._ask('GET', 'api/v1/namespaces/default')
        except (OSError, AssertionError):
            return False

    def _ask(self, method, path, body=None, content='application/json'):
        connection = http.client.HTTPConnection('127.0.0.1', PROXY_PORT)
        with Network.new_socket(self.node.network, GATEWAY) as connection.sock:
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

    def run(self, *command):
        program = self._spawn(*command)
        self.await_that(lambda: program.poll() is not None, f'the end of {command}')
        output = (self.directory / f'{command[0]}.log').read_text()
        if program.returncode:
            raise Refused(output)
        # Helm cancels its watch of a finished Job, and logs that if an event was being read.
        lines = [line for line in output.lower().splitlines()
                 if 'watch stream: context canceled' not in line]
        assert not any('warning' in line for line in lines), output
        return output

    def run_helm(self, *words):
        return self.run('helm', '--namespace', NAMESPACE, *words)

    def kubectl(self, *words):
        return self.run('kubectl', '--namespace', NAMESPACE, *words)

    def helm(self, name, values, chart=CHART):
        (self.directory / 'values.json').write_text(json.dumps(values))
        self.run_helm('upgrade', '--install', name, chart, '--values', 'values.json')

    def roll_back(self, name, revision):
        self.run_helm('rollback', name, str(revision))

    def uninstall(self, name):
        self.run_helm('uninstall', name)
        self.await_that(lambda: not self.job_pods(name), 'the end of the pods')

    def await_job(self, name):
        def outcomes():
            conditions = self.find('Job', name)['status'].get('conditions', [])
            return {each['type'] for each in conditions} & {'Complete', 'Failed'}
        return 'Complete' in self.await_that(outcomes, f'the end of the job {name}')

    def job_pods(self, name):
        return [pod for pod in self.pods.values() if pod.name.startswith(f'{name}-')]

    def job_log(self, name):
        return ''.join(pod.log() for pod in self.job_pods(name))

    def lose_volumes(self, *pods):
        for name in pods:
            self.delete('PersistentVolumeClaim', f'data-{name}')
            self.delete('Pod', name)
        self.step()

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

    def _endpoints(self, service):
        return [address for each in self.list('EndpointSlice')
                if each['metadata']['labels']['kubernetes.io/service-name'] == service
                for endpoint in each['endpoints'] or [] if endpoint['conditions']['ready']
                for address in endpoint['addresses']]

    @staticmethod
    def _counts_as_ready(pod):
        """Applies the delay and the failure threshold of the readiness probe."""
        probe, now = pod.spec['containers'][0].get('readinessProbe'), time.monotonic()
        if not probe:
            return pod.is_ready()
        if pod.is_ready() and now - pod.started_at >= probe.get('initialDelaySeconds', 0) / SPEED:
            pod.last_ready_at = now
        return (pod.last_ready_at is not None and
                now - pod.last_ready_at < probe['periodSeconds'] * probe['failureThreshold'])

    def _report(self, pod):
        code, (container,) = pod.exit_code, pod.spec['containers']
        state = {'running': {}} if code is None else {'terminated': {'exitCode': code}}
        status = {'phase': {None: 'Running', 0: 'Succeeded'}.get(code, 'Failed'),
                  'podIP': pod.address, 'podIPs': [{'ip': pod.address}],
                  'containerStatuses': [{'name': container['name'], 'state': state}],
                  'conditions': [{'type': 'Ready', 'status': str(self._counts_as_ready(pod))}]}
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
                    if not self.pods[name].has_run_pre_stop():
                        continue
                    self.node.stop(name)
                self._ask('DELETE', self._path('Pod', name) + '?gracePeriodSeconds=0')
            elif manifest['spec'].get('nodeName'):
                self._report(self.pods.get(name) or self.node.start(manifest))
        super().step()

    def is_rolled_out(self, stateful_set):
        status, replicas = stateful_set['status'], stateful_set['spec']['replicas']
        return (status.get('observedGeneration') == stateful_set['metadata']['generation'] and
                status['replicas'] == status.get('updatedReplicas') == replicas and
                status.get('readyReplicas') == replicas)
