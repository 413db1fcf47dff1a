"""Certificates from an issuer, and the examples for Vitess."""

import re
import subprocess
import tempfile

import yaml

from deployment.machines import manual

from .case import UPLOAD, Case
from .chart import MANIFESTS, render
from .node import Ipv6Network, secret_files

GLOBAL, CELL = 'topod-global', 'topod-zone1'


class Certificates(Case):

    def openssl(self, *words):
        subprocess.run(['openssl', 'req', '-x509', '-nodes', '-newkey', 'ec', '-pkeyopt',
                        'ec_paramgen_curve:P-256', *words], cwd=self.cluster.directory, check=True,
                       capture_output=True, timeout=60)

    def issue(self, spec, days):
        """Writes the Secret that cert-manager would write for a Certificate."""
        usage = ','.join(f'{side}Auth' for side in ('server', 'client')
                         if f'{side} auth' in spec['usages'])
        names = ','.join(f'DNS:{name}' for name in spec.get('dnsNames', []))
        self.openssl('-CA', 'ca.crt', '-CAkey', 'ca.key', '-out', 'tls.crt', '-keyout', 'tls.key',
                     '-subj', f'/CN={spec["commonName"]}' if 'commonName' in spec else '/',
                     '-days', str(days), '-addext', 'basicConstraints=critical,CA:FALSE',
                     '-addext', f'extendedKeyUsage={usage}',
                     *(['-addext', f'subjectAltName=critical,{names}'] if names else []))
        self.secret(spec['secretName'], {name: self.read(name)
                                         for name in ('tls.crt', 'tls.key', 'ca.crt')})

    def read(self, name):
        return (self.cluster.directory / name).read_bytes()

    def test_the_secrets_serve_as_they_are_and_a_renewal_needs_no_restart(self):
        self.openssl('-subj', '/CN=issuer', '-days', '999', '-out', 'ca.crt', '-keyout', 'ca.key')
        objects = render(CELL, {'tls': {'issuerRef': {'name': 'issuer'}}})
        for (kind, _), each in objects.items():
            if kind == 'Certificate':
                self.issue(each['spec'], int(each['spec'].get('duration', '2160h')[:-1]) // 24)
        self.helm(CELL, cell='zone1', tls={'serverSecret': f'{CELL}-tls'})
        self.assertIsNone(self.cluster.find('Secret', 'topod-ca'))
        self.etcdctl(f'{CELL}-client.topo.svc', f'{CELL}-client', 'put', '/a', 'b')
        self.assert_healthy(f'{CELL}-0')
        self.run_job('night', f'{CELL}-backup')

        pod = self.cluster.pods[f'{CELL}-1']
        starts = pod.starts
        # Like Vitess, this client never reads its Secret again.
        client = objects['Certificate', f'{CELL}-client']['spec']
        self.issue(client, 20)
        self.secret('previous', secret_files(self.cluster.find('Secret', f'{CELL}-client')))
        writer = self.start_writer(CELL, 'previous')
        self.issue(client, 900)
        self.issue(objects['Certificate', f'{CELL}-tls']['spec'], 200)

        def is_renewed():
            metrics = pod.get(7000, '/metrics')[1]
            seconds = re.findall(r'\ntopod_tls_certificate_expiry_seconds\S* (\S+)', metrics)
            return min(map(float, seconds)) > 100 * 86400
        self.cluster.await_that(is_renewed, 'the renewed certificate')
        self.assertEqual(pod.starts, starts)
        for secret in ('previous', f'{CELL}-client'):
            self.etcdctl(f'{CELL}-1.{CELL}', secret, 'put', '/a', 'b')

        def would_alert():
            metrics = ''.join(self.cluster.pods[f'{CELL}-{index}'].get(7000, '/metrics')[1]
                              for index in range(3))
            return any(float(seconds) <= 20 * 86400 for seconds in re.findall(
                r'\ntopod_tls_presented_certificate_expiry_seconds\S*vitess\S* (\S+)', metrics))
        self.cluster.await_that(would_alert, 'the expiry of the certificate in use')
        self.assert_no_write_lost(writer)

    def test_the_ca_is_replaced_in_three_rounds_and_the_previous_certificate_keeps_working(self):
        self.helm(CELL, cell='zone1')
        old = secret_files(self.cluster.find('Secret', 'topod-ca'))
        self.openssl('-subj', '/CN=new CA', '-days', '999', '-out', 'ca.crt', '-keyout', 'ca.key')
        new = {'tls.crt': self.read('ca.crt'), 'tls.key': self.read('ca.key')}
        for number, authorities in enumerate(([old, new], [new, old], [new]), 1):
            self.secret(f'ca-{number}', {**authorities[0], 'tls.crt': b''.join(
                each['tls.crt'] for each in authorities)})
            previous = self.cluster.find('Secret', f'{CELL}-client')
            self.secret(f'client-{number}', secret_files(previous))
            for name in ('client', 'admin'):
                self.cluster.delete('Secret', f'{CELL}-{name}')
            self.helm(CELL, cell='zone1', tls={'caSecret': f'ca-{number}'})
            for secret in (f'client-{number}', f'{CELL}-client'):
                self.etcdctl(f'{CELL}-client', secret, 'put', '/a', 'b')
        self.assert_healthy(f'{CELL}-0')


class DeploymentOnIpv6(Case):

    pod_network = Ipv6Network

    def example(self, name):
        return yaml.safe_load((MANIFESTS / 'examples' / name).read_text())

    def follow(self, heading):
        """Runs the commands of a section of kubernetes.md, as bash expands them."""
        (script,) = manual(heading, 'kubernetes.md')
        asked = subprocess.check_output(
            ['bash', '-ec', 'exec 3>&1; helm() { echo "$@" >&3; }; kubectl() { helm "${@:3}"; }\n'
             + script], cwd=self.enterContext(tempfile.TemporaryDirectory()), text=True)
        for verb, name, *words in map(str.split, asked.splitlines()):
            if verb == 'install':
                self.helm(name, **dict(re.findall(r'--set (\w+)=(\S+)', ' '.join(words))))
            elif verb == 'exec':
                self.topoctl(name, *words[2:])
            else:
                self.assertEqual(verb, 'get')
                self.assertTrue(self.cluster.find(name.title(), words[0]))

    def test_one_certificate_reaches_both_ensembles_directly_and_through_the_sidecar(self):
        self.follow('1. Install the ensembles')
        spec = self.example('vitess-operator.yaml')['spec']
        secret = spec['vitessDashboard']['extraVolumes'][0]['secret']['secretName']
        self.assertEqual({path.split('/')[-1] for path in spec['extraVitessFlags'].values()},
                         set(self.cluster.find('Secret', secret)['data']))
        servers = {GLOBAL: spec['globalLockserver'], CELL: spec['cells'][0]['lockserver']}
        for name, server in servers.items():
            host = server['external']['address'].removesuffix(':2181')
            self.etcdctl(host, secret, 'put', '/who', name)

        for heading in '2. Connect Vitess', '3. Keep backups', '4. Monitor':
            self.follow(heading)

        deployment = self.example('proxy-sidecar.yaml')
        deployment['spec']['replicas'] = 0
        self.cluster.apply(deployment)
        spec = deployment['spec']['template']['spec']
        pod = self.cluster.node.start({'metadata': {'name': 'vtgate'}, 'spec': {
            **spec, 'initContainers': [], 'containers': spec['initContainers']}})
        self.cluster.await_that(lambda: pod.is_ready() and pod.probe('startup'), 'the proxy')

        def read(port):
            return pod.run('topoctl', '--servers', f'127.0.0.1:{port}', '--request-timeout', '60',
                           'get', '--raw', '/who').stdout.decode()
        self.assertEqual((read(2180), read(2191)), (GLOBAL, CELL))

        # The keeper copies a revocation to a cell that has missed it.
        def revocations(name):
            metrics = self.cluster.pods[f'{name}-0'].get(7000, '/metrics')[1]
            return re.search(r'\ntopod_\w*revocation\w*\S* (\S+)', metrics)[1]
        before = revocations(GLOBAL)
        self.topoctl(f'{GLOBAL}-0', 'client', 'reports', '--out', '/tmp')
        members = [self.cluster.pods[f'{CELL}-{index}'].number for index in range(3)]
        for number in members:
            self.cluster.node.network.unplug(number)
        self.topoctl(f'{GLOBAL}-0', 'client', 'reports', '--revoke', '--cells', code=7)
        for number in members:
            self.cluster.node.network.plug(number)
        self.cluster.await_that(lambda: revocations(CELL) == revocations(GLOBAL) != before,
                                'the revocation in the cell')


class Vitess(Case):

    def test_a_cell_refuses_the_backup_of_the_global_ensemble(self):
        self.helm(GLOBAL)
        self.helm(CELL, cell='zone1')
        self.topoctl(f'{CELL}-0', 'cells', 'adopt', 'prod', '--as', 'zone1', '--yes')
        self.topoctl(f'{GLOBAL}-0', 'cells', 'adopt', 'prod', '--yes')
        self.run_job('night', f'{CELL}-backup')
        backup = self.cluster.pods[f'{GLOBAL}-0'].run('topoctl', 'backup', '-').stdout
        self.cluster.lose_volumes(*(f'{CELL}-{index}' for index in range(3)))
        self.start_upload(CELL).run(*UPLOAD, stdin=backup)
        self.assertFalse(self.cluster.await_job('upload'))
        self.assertIn('the backup is of prod/global', self.cluster.job_log('upload'))

    def test_a_member_issues_a_certificate_as_the_manual_says(self):
        self.helm(GLOBAL)
        # This entry names no host for clients.
        third = f'{GLOBAL}-2.{GLOBAL}.topo.svc.cluster.local'
        self.topoctl(f'{GLOBAL}-0', 'member', 'move', f'3={third}:2888:3888;;2181')
        (script,) = manual('Certificates and Secrets', 'kubernetes.md')
        done = self.cluster.pods[f'{GLOBAL}-0'].run('sh', '-c', script.split("'")[1])
        self.assertIn(f'{third}:2181', done.stderr.decode())
        subprocess.run(['tar', 'x'], input=done.stdout, cwd=self.cluster.directory, check=True)
        ca, certificate = self.cluster.directory / 'ca.pem', self.cluster.directory / 'reports.pem'
        subprocess.run(self.cluster.node.client(
            '/usr/bin/etcdctl', f'--endpoints=https://{GLOBAL}-client.topo:2181', f'--cacert={ca}',
            f'--cert={certificate}', f'--key={certificate}', '--dial-timeout=60s',
            '--command-timeout=60s', 'get', '/a'), check=True, timeout=300)
