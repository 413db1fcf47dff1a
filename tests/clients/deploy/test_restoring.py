"""The manual's commands that restore an ensemble on Kubernetes, with real data and no cluster.

`kubectl exec` runs its command here, in a folder for each pod's volume. The other commands of
kubectl are compared with the manifest.
"""

import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from harness.ensemble import Ensemble
from harness.server import REPOSITORY, Topod
from harness.wire import WireClient
from topoctl.tool import topoctl_binary

from .test_kubernetes import CELL

VOLUME = '/var/lib/topod'
# kubectl -n topo exec -i POD -- sh -ec COMMAND; what else is asked is noted.
KUBECTL = f"""#!/usr/bin/python3
import json, os, sys
volumes, words = os.environ['VOLUMES'], sys.argv[3:]
if words[0] == 'exec':
    command = words[-1].replace({VOLUME!r}, volumes + '/' + words[2])
    os.execvp(words[4], [*words[4:-1], command])
with open(volumes + '/asked', 'a') as asked:
    asked.write(json.dumps(words) + '\\n')
"""


class Restoring(unittest.TestCase):

    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix='restoring-'))
        self.folder = pathlib.Path(folder)
        text = (REPOSITORY / 'conf/docs/backup-restore.md').read_text()
        section = text.split('### On Kubernetes')[1].split('\n## ')[0]
        self.commands = ''.join(re.findall(r'```sh\n(.*?)```', section, re.S))

    def run_commands(self):
        """Returns what kubectl was asked besides: lists of words, with the manifest's names."""
        tools = self.folder / 'tools'
        tools.mkdir()
        (tools / 'kubectl').write_text(KUBECTL)
        (tools / 'kubectl').chmod(0o755)
        (tools / 'topoctl').symlink_to(topoctl_binary())
        environment = {**os.environ, 'PATH': f'{tools}:{os.environ["PATH"]}',
                       'VOLUMES': str(self.folder)}
        subprocess.run(['bash', '-ec', self.commands], check=True, timeout=300, cwd=self.folder,
                       capture_output=True, env=environment)
        return [json.loads(line) for line in (self.folder / 'asked').read_text().splitlines()]

    def test_all_begin_with_the_same_data(self):
        pods = CELL.pods()
        with Ensemble(len(pods)) as ensemble:
            with WireClient(ensemble[1]) as client:
                client.create('/kept', b'data')
                client.sync()
            for member in ensemble.members:
                member.stop()
            for pod, member in zip(pods, ensemble.members):
                shutil.copytree(member.data_dir, self.folder / pod / 'data')
        asked = self.run_commands()
        self.check_names(asked)
        for number, pod in enumerate(pods, 1):
            data = self.folder / pod / 'data'
            self.assertEqual((data / 'myid').read_text().strip(), str(number))
            self.assertTrue((data.parent / 'data.old').is_dir())
        with Topod(data_dir=self.folder / pods[0] / 'data') as server, WireClient(server) as client:
            self.assertEqual(client.get_data('/kept')[0], b'data')

    def check_names(self, asked):
        name = CELL.stateful_set['metadata']['name']
        self.assertEqual(CELL.setting('dataDir'), f'{VOLUME}/data')
        for words in asked:
            if words[0] in ('scale', 'patch', 'rollout'):
                self.assertIn(name, words)
            if words[0] == 'wait':
                key, value = words[-1].split('=')
                self.assertEqual(CELL.labels[key], value)
        (patch,) = [json.loads(words[-1]) for words in asked if words[0] == 'patch']
        self.assertEqual(patch['spec']['replicas'], CELL.spec['replicas'])
        (container,) = patch['spec']['template']['spec']['containers']
        self.assertEqual(container['name'], CELL.container['name'])
        # A probe would end what does not answer.
        probes = {key for key in CELL.container if key.endswith('Probe')}
        self.assertEqual({key for key in container if container[key] is None}, probes)
        self.assertEqual(asked[-1], ['apply', '-k', CELL.folder.name])
