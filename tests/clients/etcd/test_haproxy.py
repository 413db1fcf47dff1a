"""The shipped HAProxy sample, between etcd's client and three TLS members of which one freezes."""

import contextlib
import grp
import http.client
import json
import os
import pwd
import shutil
import signal
import ssl
import subprocess
import unittest

from harness.awaiting import await_that
from harness.server import REPOSITORY, free_ports
from joining.machines import MachinesCase

from .serving import ENVIRONMENT, command_line, etcdctl

SAMPLE = REPOSITORY / 'conf/haproxy/haproxy.cfg'
HAPROXY = shutil.which('haproxy', path=os.environ['PATH'] + ':/usr/sbin')
SECTIONS = ('GLOBAL', 'ZONE1', 'ZONE2')


@unittest.skipUnless(HAPROXY, "Debian's haproxy is not installed")
class Sample(MachinesCase):

    def setUp(self):
        super().setUp()
        self.members = self.three()
        status_port, *self.ports = free_ports(1 + len(SECTIONS))
        settings = {'STATUS_PORT': str(status_port),
                    'RUN_AS_USER': pwd.getpwuid(os.geteuid()).pw_name,
                    'RUN_AS_GROUP': grp.getgrgid(os.getegid()).gr_name}
        settings |= {f'{section}_PORT': str(port) for section, port in zip(SECTIONS, self.ports)}
        # All members have the same status port, so each gets its own loopback address.
        self.routes = {}
        for number, member in enumerate(self.members, 1):
            host = f'127.0.1.{number}'
            self.routes[member] = f'{host}:{member.port}'
            member.restart_with(f'admin.serverPort={status_port}', f'admin.serverAddress={host}')
            settings |= {f'{section}_{number}': self.routes[member] for section in SECTIONS}
        self.members[0].tool('status', '--wait')
        self.keys = files = self.files(self.members[0], 'vitess')
        self.tls = (f'--cacert={files}/ca.pem', f'--cert={files}/vitess.pem',
                    f'--key={files}/vitess.pem')
        self.start('haproxy', [HAPROXY, '-db', '-f', SAMPLE], settings)

    def start(self, name, words, environment):
        with open(self.folder / name, 'wb') as output:
            process = subprocess.Popen(words, env=environment, stdin=subprocess.DEVNULL,
                                       stdout=output, stderr=output)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    def output(self, name):
        return (self.folder / name).read_text()

    def put(self, port, value):
        """A write fails if its connection is closed, and Vitess's caller then repeats it too."""
        await_that(lambda: etcdctl(f'https://127.0.0.1:{port}', *self.tls, 'put', '/key',
                                   value).returncode == 0, lambda: self.output('haproxy'))

    def member_in_use(self):
        """The member to which HAProxy is connected, once there is only one."""
        def is_connected(member):
            return subprocess.check_output(
                ['ss', '-Htn', 'state', 'established', 'dst', self.routes[member]])
        used = list(filter(is_connected, self.members))
        return used[0] if len(used) == 1 else None

    def test_a_member_at_its_connection_limit_keeps_its_clients_and_gets_no_new_ones(self):
        first = self.members[0]
        first.restart_with('maxCnxns=8')
        context = ssl.create_default_context(cafile=self.keys / 'ca.pem')
        context.load_cert_chain(self.keys / 'vitess.pem')

        def connect(port):
            connection = http.client.HTTPSConnection('127.0.0.1', port, context=context)
            self.addCleanup(connection.close)
            return connection

        def member_behind(connection):
            connection.request('POST', '/v3/maintenance/status', '{}')
            return json.load(connection.getresponse())['header']['member_id']

        def reach_first():
            connection = connect(self.ports[0])
            with contextlib.suppress(OSError):
                if member_behind(connection) == own_id:
                    return connection
            connection.close()
            return None

        def fill():
            with contextlib.suppress(OSError):
                member_behind(connect(first.port))
            return 'global/member1 is stopping' in self.output('haproxy')
        own_id = member_behind(connect(first.port))
        old = await_that(reach_first, 'HAProxy prefers the first member')
        await_that(fill, lambda: self.output('haproxy'))
        self.assertNotEqual(member_behind(connect(self.ports[0])), own_id)
        self.assertEqual(member_behind(old), own_id)

    def test_a_watch_and_writes_continue_while_the_member_in_use_is_frozen(self):
        for port in self.ports:
            self.put(port, 'before')
        # Vitess sets no keepalive, so only HAProxy can end the connection of this watch.
        self.start('watch', command_line(f'https://127.0.0.1:{self.ports[0]}', *self.tls,
                                         '--keepalive-time=0', 'watch', '/key'), ENVIRONMENT)

        def is_watching():
            self.put(self.ports[0], 'watched')
            return 'watched' in self.output('watch')
        await_that(is_watching, 'the watch sees a write')
        (pid,) = await_that(self.member_in_use, 'only the watch is connected').pids()
        os.kill(pid, signal.SIGSTOP)
        for port in self.ports:
            self.put(port, f'through {port}')
            await_that(lambda: f'through {port}' in self.output('watch'),
                       lambda: self.output('watch') + self.output('haproxy'))
