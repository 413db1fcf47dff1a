"""A cell on Kubernetes is scaled from three members to five and back, as the manual describes.

There is no cluster here: each pod is a process with an address of its own on this machine, with the
configuration that its init container makes, and with its volume, which outlives it.
"""

import re
import unittest

from ensemble.changing import ChangingEnsemble, has_first_configuration
from harness.ensemble import MemberOfEnsemble
from harness.server import Topod, free_ports
from harness.wire import WireClient
from topoctl.tool import run_tool
from upgrade.roving import RovingWriter

from .test_kubernetes import POD_ADDRESS, Manifest

PODS = 5
SECRET = 'run/secrets/topod/secret'


class Pod(MemberOfEnsemble, Topod):
    """`number` is that of the member; the pod's own begins at 0. `ports`: free ones, by those that
    the manifest has."""

    def __init__(self, manifest, number, ports):
        super().__init__(number, {})
        self.manifest, self.ports = manifest, ports
        self.host = self.host_of(number - 1)
        self.port = int(ports['2181'])
        self.topod_config = self.folder / 'run/topod/topod.cfg'

    @staticmethod
    def host_of(pod):
        return f'127.0.0.{11 + int(pod)}'

    def here(self, config):
        """What the pod would find, on this machine."""
        config = re.sub(r'=/(run|var)/', rf'={self.folder}/\1/', config)
        config = re.sub(r'topod-zone1-(\d)\.topod-zone1', lambda pod: self.host_of(pod[1]), config)
        config = re.sub(r'(?<=[=:])(\d{4})(?=:|$)', lambda port: self.ports.get(port[1], port[1]),
                        config, flags=re.MULTILINE)
        # Everywhere would be at the addresses of the other pods, too.
        config = config.replace('quorumListenOnAllIPs=true', 'quorumListenOnAllIPs=false')
        config = config.replace(f'admin.serverAddress={POD_ADDRESS}',
                                f'admin.serverAddress={self.host}')
        return f'{config}metricsProvider.httpHost={self.host}\n'

    def _prepare(self):
        config, _ = self.manifest.rendered(self.folder, f'topod-zone1-{self.number - 1}')
        self.topod_config.write_text(self.here(config))
        secret = self.folder / SECRET
        secret.parent.mkdir(parents=True, exist_ok=True)
        secret.write_text('a secret\n')
        secret.chmod(0o440)
        self.port_file.unlink(missing_ok=True)
        return [self.binary, '--config', self.topod_config, '--client-address', self.host,
                '--port-file', self.port_file], None


class Scaling(unittest.TestCase):

    def setUp(self):
        manifest = Manifest('cell')
        ports = dict(zip(('2181', '2888', '3888', '8080', '7000'), map(str, free_ports(5))))
        self.pods = [Pod(manifest, number, ports) for number in range(1, PODS + 1)]
        for pod in self.pods:
            self.addCleanup(pod.close)

    def scale(self, replicas):
        """As kubectl: the last pods go, or come back with the volumes that they had."""
        for pod in reversed(self.pods[replicas:]):
            if pod.is_alive():
                self.assertEqual(pod.stop(), 0, pod.log_text()[-2000:])
        started = [pod for pod in self.pods[:replicas] if not pod.is_alive()]
        for pod in started:
            pod.launch()
        for pod in started:
            pod.await_start()

    def topoctl(self, *words):
        """In the first pod."""
        pod = self.pods[0]
        return run_tool('--servers', pod.address, *words, '--topod-config', pod.topod_config)

    def voters(self):
        listed = run_tool('--servers', self.pods[0].address, 'member', 'list', '-o', 'json').json
        return [one['id'] for one in listed if one['votes']]

    def test_three_become_five_and_three_and_five_again(self):
        self.scale(3)
        writer = RovingWriter(self.pods[:3], '/writer')
        self.addCleanup(writer.close)
        writer.start()
        ChangingEnsemble.await_that(lambda: has_first_configuration(self.pods[0]),
                                    'the ensemble has agreed on its members')
        for _ in range(2):
            self.scale(5)
            self.assertEqual(self.voters(), [1, 2, 3])
            self.topoctl('member', 'add', 4, 5)
            self.assertEqual(self.voters(), [1, 2, 3, 4, 5])
            writer.await_progress()
            self.topoctl('member', 'remove', 4, 5, '--yes')
            self.scale(3)
            writer.await_progress()
        writer.finish()
        for pod in self.pods[:3]:
            with WireClient(pod) as client:
                client.sync()
                self.assertEqual(len(client.get_children('/writer')), writer.acknowledged)
