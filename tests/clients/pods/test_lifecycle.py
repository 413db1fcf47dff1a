"""An ensemble from the chart, from its installation to the loss of all volumes."""

import itertools
import json
import os
import subprocess
import tarfile
import time

from harness.server import REPOSITORY
from topoctl.tool import topoctl_binary

from .case import UPLOAD, Case
from .chart import CHART, NAMESPACE, Refused

NAME = 'topod-global'
PODS = [f'{NAME}-{index}' for index in range(5)]
CLIENT = f'{NAME}-client'
OLD_DATA = REPOSITORY / 'tests/clients/released/samples/e28a8b9/single.tar.xz'


class Installation(Case):

    is_real = 'KUBERNETES' in os.environ  # The quick tier uses the stand-in.

    def test_a_client_reaches_the_ensemble_by_every_name_and_only_with_a_certificate(self):
        self.helm(NAME)
        self.assertEqual(self.voters(PODS[0]), [1, 2, 3])
        self.assert_healthy(PODS[0])
        if self.is_real:
            zones = [self.cluster.pods[name].spec['nodeName'][0] for name in PODS[:3]]
            self.assertEqual(sorted(zones), ['a', 'b', 'c'])
        for host in (CLIENT, NAME, f'{PODS[1]}.{NAME}'):
            for suffix in ('', '.topo', '.topo.svc', '.topo.svc.cluster.local'):
                self.etcdctl(host + suffix, CLIENT, 'put', '/key', host)
                self.assertIn(host, self.etcdctl(CLIENT, CLIENT, 'get', '/key'))
        ca, _, _ = self.credentials(CLIENT)
        for options, code in (([], 3), (['--tls-ca', ca], 5)):
            done = subprocess.run(
                self.cluster.node.client(topoctl_binary(), '--servers', f'{CLIENT}:2181', *options,
                                         '--request-timeout', '1', 'get', '/key'),
                capture_output=True, timeout=300, check=False)
            self.assertEqual((done.returncode, done.stdout), (code, b''), done.stderr)


class Lifecycle(Case):

    def secrets(self):
        return {each['metadata']['name']: each['data'] for each in self.cluster.list('Secret')
                if not each['metadata']['name'].startswith('sh.helm')}

    def lose_all_volumes(self):
        """Uses the command of the manual, for which no preStop hook may wait.

        kubectl's own wait never ends if an object is recreated under its name before the watch
        begins (Kubernetes issue 135562).
        """
        old_pods = [self.cluster.pods[name] for name in PODS[:3]]
        self.cluster.kubectl('delete', 'pvc,pod', '--wait=false', '-l',
                             f'app.kubernetes.io/name=topod,app.kubernetes.io/instance={NAME}')
        self.cluster.await_that(
            lambda: all(self.cluster.pods.get(pod.name) is not pod for pod in old_pods),
            'the end of the old pods')
        self.assert_waiting(PODS[:3])

    def value_and_zxid(self):
        self.cluster.await_ready(NAME)
        self.assertEqual(self.voters(PODS[0]), [1, 2, 3])
        put = json.loads(self.etcdctl(CLIENT, CLIENT, 'put', '/other', 'x', '-w', 'json'))
        return self.topoctl(PODS[2], 'get', '--raw', '/key'), put['header']['revision']

    def test_upgrade_lost_volume_and_scaling_lose_no_write(self):
        self.helm(NAME)
        secrets = self.secrets()
        writer = self.start_writer(NAME, CLIENT)
        values = {'settings': {'historyDays': 7, 'maxMemoryBytes': 1_000_000_000}}
        self.helm(NAME, **values)
        for name in PODS[:3]:
            config = self.cluster.pods[name].run('cat', '/run/topod/topod.cfg').stdout
            self.assertIn(b'\nmaxMemoryBytes=1000000000\n', config)

        self.await_write(writer)
        self.cluster.lose_volumes(PODS[0])
        self.cluster.await_ready(NAME)
        self.assert_healthy(PODS[0])

        addresses = [self.cluster.pods[name].address for name in PODS[:3]]
        # The second time, pods 3 and 4 return with the volumes of removed members.
        for _ in range(2):
            self.await_write(writer)
            self.helm(NAME, replicas=5, **values)
            self.assertEqual(self.voters(PODS[4]), [1, 2, 3, 4, 5])
            self.assert_healthy(PODS[4])
            self.await_write(writer)
            self.helm(NAME, replicas=3, **values)
            self.assertEqual(self.voters(PODS[0]), [1, 2, 3])
        self.assert_healthy(PODS[0])
        self.assertEqual([self.cluster.pods[name].address for name in PODS[:3]], addresses)
        self.assert_no_write_lost(writer)
        self.assertEqual(self.secrets(), secrets)

        preview = self.cluster.run_helm('upgrade', NAME, CHART, '--dry-run=client')
        self.assertNotIn('kind: Secret', preview)
        self.cluster.delete('Secret', f'{NAME}-peer')
        with self.assertRaisesRegex(Refused, f'The Secret {NAME}-peer is missing'):
            self.cluster.helm(NAME, values)

    def test_a_rollback_removes_members_first_and_keeps_a_renewed_certificate(self):
        self.helm(NAME)
        self.cluster.delete('Secret', CLIENT)
        self.helm(NAME, replicas=7)
        secrets = self.secrets()
        self.cluster.roll_back(NAME, 1)
        self.cluster.await_ready(NAME)
        self.assertEqual(self.voters(PODS[0]), [1, 2, 3])
        self.assertEqual(self.secrets(), secrets)

    def test_backup_total_loss_and_restore(self):
        self.helm(NAME)
        self.topoctl(PODS[0], 'put', '/key', 'monday')
        monday = self.run_job('monday', f'{NAME}-backup').split('/backups/')[-1].split()[0]
        self.topoctl(PODS[0], 'put', '/key', 'tuesday')
        second = int(time.time())
        self.cluster.await_that(lambda: int(time.time()) > second, 'another name for the backup')
        self.run_job('tuesday', f'{NAME}-backup')
        metrics = ''.join(self.cluster.pods[name].get(7000, '/metrics')[1] for name in PODS[:3])
        self.assertRegex(metrics, r'\ntopod_last_backup_time_seconds [1-9]')
        results = [self.value_and_zxid()]
        self.assertIn('these pods have data', self.run_job('early', f'{NAME}-restore', False))

        self.lose_all_volumes()
        self.assertIn('restore', self.topoctl(PODS[0], 'doctor', code=7))
        self.assertIn(monday, self.run_job('typo', f'{NAME}-restore', False, BACKUP='sunday'))
        self.run_job('newest', f'{NAME}-restore')
        results.append(self.value_and_zxid())
        self.assert_healthy(PODS[0])
        # The restore is not repeated for a member that loses its volume later.
        self.topoctl(PODS[0], 'put', '/key', 'wednesday')
        self.cluster.lose_volumes(PODS[2])
        results.append(self.value_and_zxid())

        self.cluster.uninstall(NAME)
        for name in PODS[:3]:
            self.cluster.delete('PersistentVolumeClaim', f'data-{name}')
        self.cluster.helm(NAME, {})
        self.assertFalse(self.cluster.await_job(self.members_job(NAME)))
        self.assertIn(f'kubectl -n {NAMESPACE} create job --from=cronjob/{NAME}-restore',
                      self.cluster.job_log(self.members_job(NAME)))
        self.assert_waiting(PODS[:3])
        self.run_job('older', f'{NAME}-restore', BACKUP=monday)
        results.append(self.value_and_zxid())

        values, zxids = zip(*results)
        self.assertEqual(values, ('tuesday', 'tuesday', 'wednesday', 'monday'))
        self.assertEqual(list(zxids), sorted(zxids))

    def test_no_upgrade_or_rollback_creates_a_topology_even_without_the_backup_volume(self):
        self.helm(NAME)
        self.lose_all_volumes()
        self.cluster.helm(NAME, {'backup': {'keep': 5}})
        self.cluster.delete('PersistentVolumeClaim', f'{NAME}-backups')
        self.cluster.await_that(
            lambda: not self.cluster.find('PersistentVolumeClaim', f'{NAME}-backups'), 'the loss')
        self.cluster.roll_back(NAME, 1)
        self.assertFalse(self.cluster.await_job(self.members_job(NAME)))
        self.assertIn('only helm install may', self.cluster.job_log(self.members_job(NAME)))
        self.assert_waiting(PODS[:3])

    def test_a_backup_of_the_first_release_is_restored_into_a_new_installation(self):
        old = self.cluster.directory / 'old'
        with tarfile.open(OLD_DATA) as data:
            data.extractall(old)
        backup = subprocess.check_output([topoctl_binary(), 'backup', '--data-dir', old / '1', '-'],
                                         timeout=300)
        self.cluster.helm(NAME, {'bootstrap': False, 'replicas': 5})
        self.start_upload(NAME).run(*UPLOAD, stdin=backup)
        self.assertTrue(self.cluster.await_job('upload'), self.cluster.logs())
        self.cluster.await_ready(NAME)
        self.assertEqual(self.voters(PODS[0]), [1, 2, 3, 4, 5])
        self.assertGreater(len(self.topoctl(PODS[4], 'ls', '/').split()), 1)
        self.etcdctl(CLIENT, CLIENT, 'put', '/key', 'value')

    def test_the_last_member_is_salvaged_and_an_interrupted_restore_continues(self):
        self.helm(NAME)
        self.run_job('night', f'{NAME}-backup')
        self.topoctl(PODS[1], 'put', '/key', 'after the backup')
        self.cluster.delete('Pod', PODS[1])  # The backup of a restarted member has every write.
        self.cluster.await_ready(NAME)
        self.cluster.lose_volumes(PODS[0], PODS[2])
        self.cluster.await_that(
            lambda: PODS[0] in self.cluster.pods and 'waiting' in self.cluster.pods[PODS[0]].log(),
            'the empty member')
        empty, salvage = (self.cluster.pods[name].run('topoctl', 'backup', '-')
                          for name in PODS[:2])
        self.assertEqual((empty.returncode, empty.stdout), (1, b''), empty.stderr)
        self.assertEqual(salvage.returncode, 0, salvage.stderr)
        self.lose_all_volumes()

        job = self.start_upload(NAME)
        # Without a peer connection to two of the new voters, the seed cannot hand over.
        for name, port in itertools.product(PODS[1:3], ('sport', 'dport')):
            subprocess.run([*self.cluster.node.enter(job.number), 'ip', 'rule', 'add', 'to',
                            self.cluster.pods[name].address, 'ipproto', 'tcp', port, '2888',
                            'blackhole'], check=True, timeout=60)
        job.run(*UPLOAD, stdin=salvage.stdout)
        self.cluster.await_that(self.cluster.pods[PODS[0]].is_ready, 'a member with data')
        job.stop()
        self.assertTrue(self.cluster.await_job('upload'), self.cluster.logs())
        self.assertEqual(self.value_and_zxid()[0], 'after the backup')
