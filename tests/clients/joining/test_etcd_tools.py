"""curl and etcdctl against the TLS client port of an ensemble that `topoctl init` has made."""

import base64
import hashlib
import http.client
import json
import os
import shutil
import socket
import ssl
import subprocess
import unittest

from etcd.serving import etcdctl
from harness.awaiting import await_that
from harness.server import LOOPBACK

from .machines import MachinesCase

HTTP_VERSIONS = {'--http1.1': '1.1', '--http2': '2'}


@unittest.skipUnless(shutil.which('curl') and shutil.which('etcdctl'), 'needs curl and etcdctl')
class EtcdTools(MachinesCase):

    def certificate(self, machine, name, *more):
        files = self.files(machine, name, *more)
        self.ca, self.own = files / 'ca.pem', files / f'{name}.pem'

    def etcdctl(self, machine, *words, **named):
        done = etcdctl(f'https://{machine.address}', f'--cacert={self.ca}', f'--cert={self.own}',
                       f'--key={self.own}', *words, **named)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def curl(self, machine, path, version, *more):
        """The status and the body."""
        done = subprocess.run(
            ['curl', '-sS', '--noproxy', '*', '--compressed', version, '--cacert', self.ca,
             '--cert', self.own, '-w', '\n%{http_version} %{http_code}', *more,
             f'https://{machine.address}{path}'], capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, 0, done.stderr)
        body, _, last = done.stdout.rpartition('\n')
        self.assertEqual(last.split()[0], HTTP_VERSIONS[version])
        return int(last.split()[1]), body

    def test_members_metrics_and_probes_with_and_without_a_quorum(self):
        first, *others = self.three()
        self.certificate(first, 'prometheus', '--read-only')
        for machine in others:
            await_that(lambda: self.curl(machine, '/readyz', '--http2')[0] == 200, 'it is ready')
            status = json.loads(self.etcdctl(machine, 'endpoint', 'status', '-w', 'json'))
            self.assertFalse(status[0]['Status'].get('isLearner'))
        members = json.loads(self.etcdctl(first, 'member', 'list', '-w', 'json'))['members']
        self.assertEqual([one['peerURLs'] for one in members],
                         [[f'https://{machine.door}'] for machine in (first, *others)])
        for version in HTTP_VERSIONS:
            status, page = self.curl(first, '/metrics', version)
            self.assertEqual(status, 200)
            for line in 'topod_serving 1', 'etcd_server_has_leader 1':
                self.assertIn(f'\n{line}\n', page)
            self.assertIn('"header"',
                          self.curl(first, '/v3/kv/range', version, '-d', '{"key":"L2s="}')[1])
            put = self.curl(first, '/v3/kv/put', version, '-d', '{"key":"L2s="}')
            self.assertEqual(put[0], 403)

        for machine in others:
            machine.kill()
        await_that(lambda: '\ntopod_serving 0\n' in self.curl(first, '/metrics', '--http2')[1],
                   'the quorum is lost')
        for version in HTTP_VERSIONS:
            self.assertEqual(
                [self.curl(first, path, version)[0] for path in
                 ('/metrics', '/livez', '/health?serializable=true', '/readyz', '/health')],
                [200, 200, 200, 503, 503])

    def test_a_scrape_is_no_client_of_etcd(self):
        machine = self.machine()
        machine.init()
        self.certificate(machine, 'prometheus')
        for version in HTTP_VERSIONS:
            page = self.curl(machine, '/metrics', version)[1]
            self.assertIn('\ntopod_etcd_connections 0\n', page)
            self.assertNotIn('\ntopod_etcd_calls_total', page)

    def begin_download(self, machine):
        """A connection that has read the start of a backup, and reads no more."""
        context = ssl.create_default_context(cafile=self.ca)
        context.load_cert_chain(self.own)
        connection = http.client.HTTPSConnection(LOOPBACK, machine.port, context=context,
                                                 timeout=120)
        self.addCleanup(connection.close)
        connection.connect()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        connection.request('POST', '/v3/maintenance/snapshot', '{}')
        response = connection.getresponse()
        self.addCleanup(response.close)
        return response

    def test_a_download_says_when_only_its_hash_remains(self):
        machine = self.machine()
        machine.init()
        self.certificate(machine, 'writer')
        writer = self.kazoo([machine], self.own.parent, 'writer')
        stat = writer.create('/large', os.urandom(500_000), include_data=True)[1]
        self.certificate(machine, 'nightly', '--backup')
        *data, last = [json.loads(line)['result'] for line in self.begin_download(machine)]
        self.assertEqual(['remaining_bytes' in message for message in data + [last]],
                         [True] * (len(data) - 1) + [False, False])
        remaining = [int(message.get('remaining_bytes', 0)) for message in data]
        self.assertEqual(remaining, sorted(set(remaining), reverse=True))
        content = b''.join(base64.b64decode(message['blob']) for message in data)
        self.assertEqual(hashlib.sha256(content).digest(), base64.b64decode(last['blob']))
        self.assertEqual(data[0]['version'], '3.6.0')
        self.assertEqual(set(data[0]['header']),
                         {'cluster_id', 'member_id', 'revision', 'raft_term'})
        self.assertGreaterEqual(int(data[0]['header']['revision']), stat.czxid)

    def test_a_download_waits_for_its_reader_and_ends_when_the_reader_goes(self):
        machine = self.machine()
        machine.init()
        self.certificate(machine, 'writer')
        writer = self.kazoo([machine], self.own.parent, 'writer')
        for number in range(24):  # more than the buffers of two sockets hold
            writer.create(f'/large{number}', os.urandom(1_000_000))
        self.assertEqual(self.begin_download(machine).status, 403)

        self.certificate(machine, 'nightly', '--backup')
        stalled = [self.begin_download(machine) for _ in range(2)]
        self.assertEqual([response.status for response in stalled], [200, 200])
        self.assertIn(b'already sending', self.begin_download(machine).read())
        writer.create('/meanwhile')
        for response in stalled:
            response.close()
        await_that(lambda: machine.log_text().count('backup is incomplete') == 2, machine.log_text)

        file = self.folder / 'snapshot'
        self.etcdctl(machine, 'snapshot', 'save', str(file))
        content = file.read_bytes()
        self.assertGreater(len(content), 24_000_000)
        self.assertEqual(content[-32:], hashlib.sha256(content[:-32]).digest())
