"""Who and what the proxy refuses."""

import os
import socket
import subprocess
import sys
import unittest

from harness.awaiting import await_log
from harness.proxy import Proxy
from harness.server import LOOPBACK, Apache, Topod
from harness.wire import RawConnection, WireClient
from topoctl.tool import DEADLINE, run_tool

ALLOWED, STRANGER = 64_001, 64_002
# Prints the answer to ruok. Python is loaded first, because it may be closed to other users.
ASK = '''import os, socket, sys
os.setuid(int(sys.argv[1]))
own = socket.socket()
own.connect((b"127.0.0.1", int(sys.argv[2])))
try:
    own.sendall(b"ruok")
    print(own.recv(4).decode(), end="")
except ConnectionError:
    pass
'''


class Guards(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Topod(config={'4lw.commands.whitelist': '*'}))
        cls.proxy = cls.enterClassContext(Proxy(cls.server.address, '--allow-user', ALLOWED))

    def ask_as(self, user):
        return subprocess.run([sys.executable, '-c', ASK, str(user), str(self.proxy.port)],
                              capture_output=True, text=True, check=True, timeout=DEADLINE).stdout

    @unittest.skipUnless(os.geteuid() == 0, 'other users need root')
    def test_only_allowed_users_connect(self):
        self.assertEqual(self.ask_as(0), 'imok')
        self.assertEqual(self.ask_as(ALLOWED), 'imok')
        self.assertEqual(self.ask_as(STRANGER), '')
        await_log(self.proxy, f'add --allow-user {STRANGER}')

    def test_bad_input_closes_only_its_connection(self):
        with WireClient(self.proxy) as bystander:
            for first_bytes in (b'GET /v3/kv/range HTTP/1.1\r\n\r\n', b'\x16\x03\x01\x02\x00\x01',
                                b'\0\0\0\0', b'\0\0\0\3abc', b'\0\xff\xff\xff', b'PRI nonsense'):
                with RawConnection(self.proxy) as stranger:
                    stranger.send_raw(first_bytes)
                    self.assertEqual(stranger.receive_until_closed(), b'', first_bytes)
            for later_bytes in (b'\x7f\xff\xff\xff', b'\xff\xff\xff\xff', b'\0\0\0\3abc'):
                with WireClient(self.proxy) as client:
                    client.send_raw(later_bytes)
                    self.assertEqual(client.receive_until_closed(), b'', later_bytes)
            bystander.create('/still')
        await_log(self.proxy, 'the client uses TLS; connect to the proxy in plain text')

    def test_unsafe_options_are_refused(self):
        servers = ('--servers', self.server.address)
        for options, complaint in (
                ((), 'does not use default servers'),
                ((*servers, '--listen', '0.0.0.0:2180'), 'must be a loopback address'),
                ((*servers, '--listen', '2180'), 'needs an IP address and a port'),
                ((*servers, '--allow-user', 'no such user'), 'there is no user'),
                ((*servers, '--cell', 'zone1'), 'it serves all cells'),
                (('--servers', self.server.data_dir / 'operator'), 'the superuser')):
            self.assertIn(complaint, run_tool('proxy', *options, code=2).err)
        taken = run_tool('proxy', *servers, '--listen', self.proxy.address, code=1)
        self.assertIn(f'cannot listen on {self.proxy.address}', taken.err)

    def test_servers_that_require_a_login_are_served(self):
        config = {'enforce.auth.enabled': 'true', 'enforce.auth.schemes': 'digest'}
        with Topod(config=config) as server, Proxy(server.address) as proxy:
            with WireClient(proxy) as client:
                client.auth('digest', b'user:password')
                client.create('/own')
                server.restart()
                self.assertIn('own', client.get_children('/'))
            self.assertNotIn('password', proxy.log_text())
            self.assertIn('name all members in --servers', proxy.log_text())

    def test_a_port_alone_means_loopback_for_clients_and_all_addresses_for_metrics(self):
        class ShortProxy(Proxy):
            def _prepare(self):
                command, environment = super()._prepare()
                for option in ('--listen', '--metrics'):
                    place = command.index(option) + 1
                    command[place] = command[place].removeprefix(LOOPBACK)
                return command, environment
        with ShortProxy(self.server.address) as proxy, WireClient(proxy):
            self.assertEqual(proxy.metric('connections'), 1)
            socket.create_connection(('127.0.0.2', proxy.metrics_port)).close()
            self.assertIn(f'address={LOOPBACK}:{proxy.port}', proxy.log_text())

    def test_a_server_without_the_etcd_api_is_named_as_such(self):
        for server in (Topod(config={'featureLevelMax': 2}), Apache()):
            with server, Proxy(server.address) as proxy:
                await_log(proxy, 'the proxy needs the etcd API')
