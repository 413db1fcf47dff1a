"""The Kustomize directories, used as the manual describes."""

import re
import shutil
import subprocess

import yaml

from topoctl.tool import topoctl_binary

from .case import Case
from .chart import MANIFESTS

NAME = 'topod-zone1'
PODS = [f'{NAME}-{index}' for index in range(5)]


class Kustomize(Case):

    def setUp(self):
        super().setUp()
        self.cell = shutil.copytree(MANIFESTS / 'cell', self.cluster.directory / 'cell')
        secrets = self.cluster.directory / 'secrets'
        subprocess.run([topoctl_binary(), 'init', '--secrets', secrets], check=True, timeout=60,
                       capture_output=True)
        self.secret(f'{NAME}-peer', {'secret': (secrets / 'peer.secret').read_bytes()})
        self.secret(f'{NAME}-tls', {'authority.pem': (secrets / 'authority.pem').read_bytes()})
        self.apply()

    def apply(self, file='topod.cfg', pattern='$^', replacement=''):
        path = self.cell / file
        path.write_text(re.sub(pattern, replacement, path.read_text(), flags=re.MULTILINE))
        output = subprocess.check_output(['kubectl', 'kustomize', self.cell], timeout=60)
        for manifest in yaml.safe_load_all(output):
            self.cluster.apply(manifest)
        self.cluster.await_ready(NAME)

    def test_scaling_loses_no_write_and_lost_volumes_cause_no_empty_topology(self):
        writer = self.start_writer(NAME)
        self.apply('topod.cfg', '^#beginsEmpty', 'beginsEmpty')
        for _ in range(2):
            self.await_write(writer)
            self.apply('topod.yaml', 'replicas: 3', 'replicas: 5')
            self.assertEqual(self.voters(PODS[0]), [1, 2, 3])
            self.topoctl(PODS[0], 'member', 'add', '4', '5')
            self.assertEqual(self.voters(PODS[0]), [1, 2, 3, 4, 5])
            self.assert_healthy(PODS[0])
            self.await_write(writer)
            self.topoctl(PODS[0], 'member', 'remove', '4', '5', '--yes')
            self.apply('topod.yaml', 'replicas: 5', 'replicas: 3')
        self.assert_no_write_lost(writer)
        self.cluster.lose_volumes(*PODS[:3])
        self.assert_waiting(PODS[:3])

    def test_tls_is_enabled_in_one_rollout_and_the_documented_names_verify(self):
        self.topoctl(PODS[0], 'put', '/key', 'value')
        self.apply('topod.cfg', '^clientPort=.*|^#(?=secure|sslQuorum|authority|certificateNames)')
        self.assert_healthy(PODS[0])
        self.topoctl(PODS[0], 'client', 'vitess', '--out', '/tmp')
        ca, own = (self.cluster.pods[PODS[0]].run('cat', f'/tmp/{name}.pem').stdout
                   for name in ('ca', 'vitess'))
        self.secret('vitess', {'ca.crt': ca, 'tls.crt': own, 'tls.key': own})
        for host in (f'{NAME}-client', f'{PODS[1]}.{NAME}'):
            for suffix in ('', '.topo', '.topo.svc', '.topo.svc.cluster.local'):
                self.assertIn('value', self.etcdctl(host + suffix, 'vitess', 'get', '/key'))
