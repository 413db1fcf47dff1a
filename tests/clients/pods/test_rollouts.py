"""Rollouts and scaling keep the quorum, with Helm's hooks and without them."""

import subprocess

from harness import earlier
from harness.server import REPOSITORY

from .case import Case
from .chart import CHART, NAMESPACE, Refused, render
from .node import Ipv6Network

NAME = 'topod-global'
PODS = [f'{NAME}-{index}' for index in range(7)]
CLIENT = f'{NAME}-client'


class RolloutCase(Case):

    def take_down(self, name):
        self.cluster.node.pending.add(name)
        self.cluster.delete('Pod', name)
        self.cluster.await_that(lambda: name in self.cluster.pods, 'the pending pod')

    def await_waiting(self, pod):
        self.cluster.await_that(lambda: pod.log().count('This pod waits') > 1, 'the preStop hook')

    def await_rollout(self, is_done=lambda: True):
        """Fails if two of the three members are ever stopped."""
        def is_rolled_out():
            pods = [self.cluster.pods.get(name) for name in PODS[:3]]
            self.assertGreater(sum(bool(pod and pod.get(8080, '/healthz')) for pod in pods), 1)
            return is_done() and self.cluster.is_rolled_out(self.cluster.find('StatefulSet', NAME))
        self.cluster.await_that(is_rolled_out, 'the rollout')


class Rollouts(RolloutCase):

    def test_a_restart_waits_while_a_member_is_down(self):
        self.helm(NAME)
        writer = self.start_writer(NAME, CLIENT)
        self.take_down(PODS[0])
        self.cluster.kubectl('rollout', 'restart', 'statefulset', NAME)
        self.await_waiting(self.cluster.pods[PODS[2]])
        self.await_write(writer)
        self.cluster.node.pending.clear()
        self.await_rollout()
        self.assert_no_write_lost(writer)

    def test_a_deleted_leader_waits_while_its_followers_cannot_reach_each_other(self):
        self.helm(NAME)
        leader, one, other = (self.cluster.pods[name] for name in PODS[:3])
        leader.run('topoctl', 'leader', 'move', '1')
        self.cluster.node.network.cut_off(one.number, [other.number])
        self.cluster.kubectl('delete', 'pod', '--wait=false', PODS[0])
        self.await_waiting(leader)
        self.assertIn('cannot reach each other', leader.log())
        self.cluster.node.network.heal()
        self.await_rollout(lambda: leader not in self.cluster.pods.values())

    def test_an_upgrade_repairs_the_last_pod_and_a_forced_one_any_other(self):
        self.helm(NAME)
        self.take_down(PODS[2])
        self.cluster.helm(NAME, {})
        self.cluster.node.pending.clear()
        self.cluster.await_ready(NAME)

        self.take_down(PODS[0])
        last = self.cluster.pods[PODS[2]]
        self.cluster.helm(NAME, {'forceUpgrade': True, 'podAnnotations': {'repaired': 'yes'}})
        self.await_waiting(last)
        self.take_down(PODS[0])
        self.assertIn('repaired', self.cluster.find('Pod', PODS[0])['metadata']['annotations'])
        last.run('kill', '1')
        self.cluster.await_that(lambda: last not in self.cluster.pods.values(), 'the stop')

    def test_the_released_chart_is_upgraded_in_place_but_not_while_a_member_is_down(self):
        commit, released = earlier.RELEASES['0.2.0'], self.cluster.directory / 'released.tgz'
        try:
            earlier.require(commit)
        except earlier.NoHistory as error:
            self.skipTest(str(error))
        subprocess.run(['git', 'archive', '--prefix=topod/', '-o', released,
                        f'{commit}:conf/kubernetes/chart'], cwd=REPOSITORY, check=True, timeout=60)
        self.cluster.helm(NAME, {}, released)
        self.assertTrue(self.cluster.await_job(self.members_job(NAME)))
        self.cluster.await_ready(NAME)
        writer = self.start_writer(NAME, CLIENT)
        upgrade = ('upgrade', NAME, CHART, '--reuse-values')

        self.take_down(PODS[0])
        with self.assertRaisesRegex(Refused, f'{NAME}-quorum-check'):
            self.cluster.run_helm(*upgrade)
        self.assertIn('server 1 is unavailable', self.cluster.job_log(f'{NAME}-quorum-check'))
        self.cluster.node.pending.clear()
        self.cluster.await_ready(NAME)
        self.cluster.run_helm(*upgrade)
        self.await_rollout()
        self.assert_no_write_lost(writer)
        self.assert_healthy(PODS[0])


class KubectlOnIpv6(RolloutCase):

    pod_network = Ipv6Network

    def test_two_deleted_pods_take_turns_and_all_pods_can_be_stopped(self):
        self.helm(NAME)
        deleted = {self.cluster.pods[name] for name in PODS[:2]}
        self.cluster.kubectl('delete', 'pod', '--wait=false', *PODS[:2])
        self.await_rollout(lambda: deleted.isdisjoint(self.cluster.pods.values()))

        self.take_down(PODS[0])
        self.cluster.kubectl('scale', 'statefulset', NAME, '--replicas=0')
        self.cluster.await_that(lambda: self.cluster.pods.keys().isdisjoint(PODS), 'the stop')

    def apply(self, replicas):
        """kubectl gets no namespace, and prunes nothing."""
        self.cluster.run('sh', '-c', f'helm template {NAME} "$0" -n {NAMESPACE} --set '
                         f'createSecrets=false,replicas={replicas} | kubectl apply -f -', CHART)
        self.cluster.await_ready(NAME)
        # A Job that still runs could do the work of the next step.
        for job in self.cluster.list('Job'):
            self.assertTrue(self.cluster.await_job(job['metadata']['name']), self.cluster.logs())
        self.cluster.await_that(lambda: self.voters(PODS[0]) == list(range(1, replicas + 1)),
                                f'{replicas} voters')

    def test_scaling_back_by_a_majority_leaves_no_dead_voter(self):
        for (kind, _), each in render(NAME).items():
            if kind == 'Secret':
                self.cluster.apply(each)
        self.apply(3)
        writer = self.start_writer(NAME, CLIENT)
        for replicas in (7, 3, 7):
            self.apply(replicas)
            self.await_write(writer)
        self.assert_no_write_lost(writer)
