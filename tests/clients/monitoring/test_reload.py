"""Keys and tokens are reloaded after a read has failed, without another change of their files."""

import contextlib
import http.client
import pathlib
import resource
import signal
import ssl
import tempfile
import unittest

from harness.awaiting import await_log, await_that
from harness.server import LOOPBACK, Topod, free_ports
from harness.wire import WireClient
from local_certificates import Authority


class ReloadTest(unittest.TestCase):

    def setUp(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix='reload-')))
        self.authority = Authority(folder / 'ca')
        self.keys, self.tokens = folder / 'server.pem', folder / 'tokens'
        self.write_files('old')
        self.secure_port, self.status_port = free_ports(2)
        self.server = Topod(config={
            'secureClientPort': self.secure_port, 'secureClientPortAddress': LOOPBACK,
            'ssl.keyStore.location': self.keys, 'ssl.clientAuth': 'none',
            'admin.serverPort': self.status_port, 'httpTokenFile': self.tokens})
        self.addCleanup(self.server.close)
        self.server.start()
        # The WAL writer must have prepared its next segment, because a failed open is fatal there.
        await_that(lambda: len(list(self.server.data_dir.glob('wal/*.seg'))) > 1, 'a spare segment')
        with WireClient(self.server) as client:
            client.create('/after-the-spare')

    def write_files(self, name):
        pem = self.authority.issue(name).both.read_text()
        for path, text in ((self.keys, pem), (self.tokens, name)):
            path.touch(mode=0o600)
            path.write_text(text)

    def status_with(self, token):
        link = http.client.HTTPConnection(LOOPBACK, self.status_port, timeout=60)
        with contextlib.closing(link):
            link.request('GET', '/commands', headers={'Authorization': f'Bearer {token}'})
            return link.getresponse().status

    def test_files_are_loaded_once_they_can_be_opened_again(self):
        self.assertEqual(self.status_with('old'), 200)
        process = self.server.process
        limits = resource.prlimit(process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        self.write_files('new')
        process.send_signal(signal.SIGHUP)
        await_log(self.server, 'cannot load the new TLS keys')
        await_log(self.server, 'cannot load the new tokens')
        await_log(self.server, 'would not survive a restart')

        resource.prlimit(process.pid, resource.RLIMIT_NOFILE, limits)
        process.send_signal(signal.SIGHUP)
        await_log(self.server, 'loaded new TLS keys')
        await_log(self.server, 'loaded new tokens')
        await_log(self.server, 'usable again')
        served = ssl.get_server_certificate((LOOPBACK, self.secure_port))
        self.assertIn(served, self.keys.read_text())
        self.assertEqual((self.status_with('old'), self.status_with('new')), (401, 200))
