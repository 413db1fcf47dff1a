"""The base of the tests that run pods."""

import atexit
import base64
import functools
import json
import os
import pathlib
import re
import select
import shutil
import subprocess
import sys
import tempfile
import unittest

from deploy.test_image import unpack
from deploy.test_package import build
from harness import network
from harness.proxy import Proxy

from .chart import NAMESPACE
from .cluster import Cluster
from .node import secret_files
from .real_cluster import RealCluster

UPLOAD = ('sh', '-c', 'cat > /tmp/part && mv /tmp/part /tmp/upload.topod')
KAZOO_TIMEOUT_S = 10
# Writes until its input closes, and answers each line of input after its next write. It then prints
# the acknowledged writes that are missing, the number of acknowledged ones, and the longest pause.
# A hundred writes append to one znode, because doctor warns about a client that adds thousands.
WRITER = """
import json, select, sys, time
from kazoo.client import KazooClient
from kazoo.exceptions import KazooException
retry = {'max_tries': -1, 'max_delay': 0.5}
client = KazooClient(sys.argv[1], connection_retry=retry, command_retry=retry)
client.start(600)
client.retry(client.ensure_path, '/writer')
written, longest, last = set(), 0, time.monotonic()
while True:
    is_asked = select.select([sys.stdin], [], [], 0.05)[0]
    path = f'/writer/{len(written) // 100}'
    try:
        client.ensure_path(path)
        numbers, stat = client.get(path)
        client.set(path, numbers + b' %d' % len(written), stat.version)
    except KazooException:
        continue
    written.add(len(written))
    longest, last = max(longest, time.monotonic() - last), time.monotonic()
    if is_asked:
        if not sys.stdin.readline():
            break
        print(flush=True)
client.retry(client.sync, '/writer')
lost = written - {int(number) for name in client.retry(client.get_children, '/writer')
                  for number in client.retry(client.get, f'/writer/{name}')[0].split()}
print(json.dumps([sorted(lost), len(written), longest]))
"""


@functools.cache
def image_root():
    directory = tempfile.mkdtemp(prefix='image-')
    atexit.register(shutil.rmtree, directory)
    return unpack(build(directory, '--image'), pathlib.Path(directory))


@unittest.skipUnless(os.geteuid() == 0 and network.available(), 'pods need root and namespaces')
class Case(unittest.TestCase):

    is_real = True
    pod_network = network.Network

    def setUp(self):
        self.cluster = (RealCluster if self.is_real else Cluster)(image_root(), self.pod_network)
        self.addCleanup(self.cluster.close)
        if self.is_real:
            self.cluster.start()

    def members_job(self, name):
        prefix = f'{name}-members-'
        (job,) = [each['metadata']['name'] for each in self.cluster.list('Job')
                  if each['metadata']['name'].startswith(prefix)]
        return job

    def helm(self, name, **values):
        """Like `helm upgrade --install --wait --wait-for-jobs`."""
        self.cluster.helm(name, values)
        self.assertTrue(self.cluster.await_job(self.members_job(name)), self.cluster.logs())
        self.cluster.await_ready(name)

    def run_job(self, name, cron_job, succeeds=True, **environment):
        self.cluster.create_job(name, cron_job, **environment)
        self.assertEqual(self.cluster.await_job(name), succeeds, self.cluster.job_log(name))
        return self.cluster.job_log(name)

    def start_upload(self, name):
        self.cluster.create_job('upload', f'{name}-restore', BACKUP='upload')
        self.cluster.await_that(lambda: 'upload.topod' in self.cluster.job_log('upload'), 'the job')
        return self.cluster.job_pods('upload')[0]

    def topoctl(self, pod, *words, code=0):
        done = self.cluster.pods[pod].run('topoctl', *words)
        output, errors = (each.decode(errors='replace') for each in (done.stdout, done.stderr))
        self.assertEqual(done.returncode, code, output + errors)
        return output

    def voters(self, pod):
        members = json.loads(self.topoctl(pod, 'member', 'list', '-o', 'json'))
        self.assertTrue(all(each['votes'] for each in members), members)
        return [each['id'] for each in members]

    def assert_healthy(self, pod):
        """A busy machine may cause findings about its speed, but no others."""
        self.topoctl(pod, 'status', '--wait', '180')
        findings = json.loads(self.cluster.pods[pod].run('topoctl', 'doctor', '-o', 'json').stdout)
        of_speed = {'disk.slow', 'disk.low', 'requests.slow', 'server.busy', 'members.far'}
        self.assertEqual([each for each in findings if each['severity'] in ('warning', 'problem')
                          and each['id'] not in of_speed], [])

    def assert_waiting(self, pods):
        """The members have given their reason, and would by now have bootstrapped."""
        def is_waiting(name):
            pod = self.cluster.pods.get(name)
            metrics = pod and pod.get(7000, '/metrics')
            uptime = metrics and re.search(r'\ntopod_uptime_seconds (\S+)', metrics[1])
            return uptime and float(uptime[1]) > 7 and 'waiting for members with data' in pod.log()
        self.cluster.await_that(lambda: all(map(is_waiting, pods)), 'waiting members')
        for name in pods:
            self.assertFalse(self.cluster.pods[name].is_ready())
            self.assertTrue(self.cluster.pods[name].probe('liveness'))

    def secret(self, name, files):
        self.cluster.apply({'kind': 'Secret', 'metadata': {'name': name}, 'data': {
            key: base64.b64encode(content).decode() for key, content in files.items()}})

    def credentials(self, secret):
        """Returns the paths of the CA, the certificate and the key in a Secret."""
        files = secret_files(self.cluster.find('Secret', secret))
        paths = [self.cluster.directory / f'{secret}-{name}'
                 for name in ('ca.crt', 'tls.crt', 'tls.key')]
        for path in paths:
            path.write_bytes(files[path.name.removeprefix(f'{secret}-')])
        return list(map(str, paths))

    def etcdctl(self, host, secret, *words):
        options = dict(zip(('--cacert', '--cert', '--key'), self.credentials(secret)))
        done = subprocess.run(
            self.cluster.node.client('/usr/bin/etcdctl', f'--endpoints=https://{host}:2181',
                                     '--dial-timeout=60s', '--command-timeout=60s',
                                     *(f'{key}={path}' for key, path in options.items()), *words),
            capture_output=True, text=True, timeout=300, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def start_writer(self, name, secret=None):
        hosts = [f'{name}-{index}.{name}.{NAMESPACE}:2181' for index in range(3)]
        files = self.credentials(secret) if secret else ()
        options = [f'--tls-{kind}={file}' for kind, file in zip(('ca', 'cert', 'key'), files)]
        # As the manual advises, only the proxy lists the pods.
        proxy = self.enterContext(
            Proxy(','.join(hosts), *options, prefix=self.cluster.node.client()))
        writer = self.enterContext(subprocess.Popen(
            self.cluster.node.client(sys.executable, '-c', WRITER, proxy.address), text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        self.addCleanup(writer.kill)
        self.await_write(writer)
        return writer

    def await_write(self, writer):
        print(file=writer.stdin, flush=True)
        self.cluster.await_that(lambda: select.select([writer.stdout], [], [], 0)[0], 'a write')
        self.assertEqual(writer.stdout.readline(), '\n')

    def assert_no_write_lost(self, writer):
        lost, written, longest = json.loads(writer.communicate(timeout=600)[0])
        print(f'{written} writes, and the longest pause took {longest:.1f} s', file=sys.stderr)
        self.assertEqual(lost, [])
        self.assertLess(longest, KAZOO_TIMEOUT_S, 'the client has waited at an outdated address')
