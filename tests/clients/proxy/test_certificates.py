"""The proxy with certificates of the operator's own CA."""

import os
import pathlib
import shutil
import tempfile
import unittest

from harness.awaiting import await_log, await_that
from harness.codes import Flags
from harness.proxy import Proxy
from harness.server import Topod, free_port
from harness.wire import WireClient
from local_certificates import Authority

DAY_S = 86_400


class Certificates(unittest.TestCase):

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.authority = Authority(self.folder)
        self.port = free_port()

    def start_server(self, keys):
        return self.enterContext(Topod(config={
            'secureClientPort': self.port, 'ssl.keyStore.location': keys.both,
            'ssl.trustStore.location': self.authority.certificate, 'ssl.clientAuth': 'need'}))

    def start_proxy(self, hosts, keys, **named):
        return self.enterContext(Proxy(
            ','.join(f'{host}:{self.port}' for host in hosts),
            '--tls-ca', self.authority.certificate, '--tls-cert', keys.both, **named))

    def test_the_expiry_is_announced_until_the_files_are_renewed(self):
        self.start_server(self.authority.issue('member'))
        keys = self.authority.issue('vitess', days=10)
        proxy = self.start_proxy(['127.0.0.1'], keys)
        client = self.enterContext(WireClient(proxy))
        lock = client.create('/lock', flags=Flags.EPHEMERAL)

        def days_left():
            return round(proxy.metric('certificate_expiry_seconds', cell=None) / DAY_S)
        await_log(proxy, 'the certificate or its CA expires soon')
        self.assertEqual(days_left(), 10)
        shutil.copy(self.authority.issue('renewed', days=365).both, keys.both)
        await_that(lambda: days_left() == 365, 'the metric follows the file')
        await_that(lambda: proxy.metric('sessions_resumed_total'), 'the session uses the new one')
        self.assertEqual(client.stat(lock).ephemeral_owner, client.session_id)

    @unittest.skipUnless(os.geteuid() == 0, 'a hosts file of its own needs root')
    def test_a_member_that_takes_the_address_of_another_one_is_used(self):
        hosts = self.folder / 'hosts'
        hosts.write_text('127.0.0.1 one.localhost two.localhost\n')
        server = self.start_server(self.authority.issue('one', names=('DNS:one.localhost',)))
        proxy = self.start_proxy(
            ['one.localhost', 'two.localhost'], self.authority.issue('vitess'),
            prefix=('unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/hosts && exec "$@"',
                    hosts))
        client = self.enterContext(WireClient(proxy))
        server.config['ssl.keyStore.location'] = self.authority.issue(
            'two', names=('DNS:two.localhost',)).both
        server.restart()
        client.ping()
        WireClient(proxy).close()
