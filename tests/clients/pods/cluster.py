"""A stand-in for Helm, the API server and the controllers of StatefulSets and Jobs.

Nothing runs in the background: the controllers take a step whenever a test waits.
"""

import copy
import itertools
import pathlib
import signal
import tempfile

from harness.awaiting import await_that

from . import chart
from .node import Node

DEADLINE_S = 600


def annotation(manifest, name):
    return manifest['metadata'].get('annotations', {}).get(f'helm.sh/{name}', '')


class Cluster:

    poll_s = 0.1

    def __init__(self, image):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix='cluster-'))
        self.node = Node(self.directory, image, self.find)
        self.pods = self.node.pods
        self._objects, self._releases = {}, {}
        self._uids = itertools.count()

    def close(self):
        self.node.close()

    def find(self, kind, name):
        return self._objects.get((kind, name))

    def list(self, kind):
        return [each for each in self._objects.values() if each['kind'] == kind]

    def apply(self, manifest):
        key = manifest['kind'], manifest['metadata']['name']
        old, new = self._objects.get(key), copy.deepcopy(manifest)
        if old and (old.get('immutable') or key[0] == 'Job'):
            assert all(old.get(part) == new.get(part) for part in ('data', 'spec')), key
            return
        new['metadata']['uid'] = old['metadata']['uid'] if old else next(self._uids)
        self._objects[key] = new

    def delete(self, kind, name):
        if kind == 'Pod':
            self.node.stop(name, signal.SIGKILL)
        else:
            del self._objects[kind, name]

    def helm(self, name, values):
        """Installs or upgrades a release, and does not wait for its pods."""
        revisions = self._releases.setdefault(name, [{}])
        objects = chart.render(name, values, revision=len(revisions),
                               cluster=self._objects.values())
        self._replace(revisions, objects, 'pre-upgrade' if revisions[1:] else 'pre-install')

    def roll_back(self, name, revision):
        self._replace(self._releases[name], self._releases[name][revision], 'pre-rollback')

    def uninstall(self, name):
        self._replace(self._releases.pop(name), {}, 'pre-delete')
        self.step()

    def _replace(self, revisions, objects, event):
        for key in sorted(objects, key=lambda key: key[0] == 'Job'):
            if event in annotation(objects[key], 'hook'):
                self.apply(objects[key])
                if key[0] == 'Job':
                    assert self.await_job(key[1]), self.logs()
                    self.delete(*key)
        for key, each in revisions[-1].items():
            is_kept = annotation(each, 'hook') or annotation(each, 'resource-policy')
            if key not in objects and not is_kept:
                self.delete(*key)
        for each in objects.values():
            if not annotation(each, 'hook'):
                self.apply(each)
        revisions.append(objects)

    def _start(self, name, owner, volumes=(), **spec):
        template = owner['spec']['template']
        self.node.start({
            'metadata': {**template['metadata'], 'name': name}, 'template': template,
            'owner': owner['metadata']['uid'],
            'spec': {**template['spec'], **spec,
                     'volumes': [*template['spec']['volumes'], *volumes]}})

    def _pods_of(self, owner):
        return [pod for pod in self.pods.values()
                if pod.manifest.get('owner') == owner['metadata']['uid']]

    def _step_stateful_set(self, owner):
        spec = owner['spec']
        names = [f'{owner["metadata"]["name"]}-{index}' for index in range(spec['replicas'])]
        pods = self._pods_of(owner)
        outdated = [pod.name for pod in pods if pod.manifest['template'] != spec['template']]
        surplus = [pod.name for pod in pods if pod.name not in names]
        if outdated and not surplus and all(pod.is_ready() for pod in pods):
            surplus = [max(outdated)]
        for name in surplus:
            self.node.stop(name)
        for name in names:
            if name not in self.pods:
                (template,) = spec['volumeClaimTemplates']
                volume = template['metadata']['name']
                claim = f'{volume}-{name}'
                self.apply({'kind': 'PersistentVolumeClaim', 'metadata': {'name': claim}})
                self._start(name, owner, subdomain=spec['serviceName'], volumes=[
                    {'name': volume, 'persistentVolumeClaim': {'claimName': claim}}])
        owner['status'] = {'isRolledOut': not outdated and not surplus}

    def _step_job(self, job):
        spec, codes = job['spec'], [pod.exit_code for pod in self._pods_of(job)]
        (rule,) = spec['podFailurePolicy']['rules']
        if None in codes or 'status' in job:
            return
        if 0 in codes:
            job['status'] = {'conditions': [{'type': 'Complete'}]}
        elif set(codes) & set(rule['onExitCodes']['values']) or len(codes) > spec['backoffLimit']:
            job['status'] = {'conditions': [{'type': 'Failed'}]}
        else:
            self._start(f'{job["metadata"]["name"]}-{len(codes)}', job)

    def step(self):
        owners = {each['metadata']['uid'] for each in self._objects.values()}
        for pod in list(self.pods.values()):
            if 'owner' in pod.manifest and pod.manifest['owner'] not in owners:
                self.node.stop(pod.name)
        for each in self.list('StatefulSet'):
            self._step_stateful_set(each)
        for each in self.list('Job'):
            self._step_job(each)
        self.step_node()

    def step_node(self):
        self.node.services = self.list('Service')
        for pod in self.pods.values():
            pod.step()

    def is_rolled_out(self, stateful_set):
        return stateful_set['status']['isRolledOut']

    def logs(self):
        return ''.join(f'\n--- {name}\n{pod.log()[-2500:]}' for name, pod in self.pods.items())

    def await_that(self, holds, what):
        return await_that(lambda: self.step() or holds(), lambda: what + self.logs(), DEADLINE_S,
                          self.poll_s)

    def await_job(self, name):
        """Returns whether the Job has succeeded."""
        def outcomes():
            conditions = self.find('Job', name).get('status', {}).get('conditions', [])
            return {each['type'] for each in conditions} & {'Complete', 'Failed'}
        return 'Complete' in self.await_that(outcomes, f'the end of the job {name}')

    def await_ready(self, name):
        def is_ready():
            stateful_set = self.find('StatefulSet', name)
            pods = [self.pods.get(f'{name}-{index}')
                    for index in range(stateful_set['spec']['replicas'])]
            return self.is_rolled_out(stateful_set) and all(pod and pod.is_ready() for pod in pods)
        self.await_that(is_ready, f'ready pods of {name}')

    def job_pods(self, name):
        return [pod for pod in self.pods.values() if pod.name.startswith(f'{name}-')]

    def job_log(self, name):
        return ''.join(pod.log() for pod in self.job_pods(name))

    def create_job(self, name, cron_job, **environment):
        spec = copy.deepcopy(self.find('CronJob', cron_job)['spec']['jobTemplate']['spec'])
        spec['template']['spec']['containers'][0]['env'] += [
            {'name': key, 'value': value} for key, value in environment.items()]
        self.apply({'apiVersion': 'batch/v1', 'kind': 'Job', 'metadata': {'name': name},
                    'spec': spec})

    def lose_volumes(self, *pods):
        for name in pods:
            self.delete('PersistentVolumeClaim', f'data-{name}')
            self.delete('Pod', name)
        self.step()
