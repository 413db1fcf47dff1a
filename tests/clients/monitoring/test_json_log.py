"""The server and the proxy log JSON lines, whatever they have to say."""

import ctypes
import datetime
import json
import signal
import socket
import unittest

from harness import records
from harness.awaiting import await_log, await_that
from harness.proxy import Proxy
from harness.server import LOOPBACK, ServerError, Topod
from harness.wire import WireClient
from joining.machines import MachinesCase

from .test_record import events, past

JSON = {'logFormat': 'json'}


def entries(log):
    """Every line must be an object that begins with the same keys."""
    parsed = [json.loads(line) for line in log.splitlines()]
    for entry in parsed:
        if (list(entry)[:4] != ['time', 'level', 'component', 'message']
                or datetime.datetime.fromisoformat(entry['time']).tzinfo != datetime.UTC):
            raise AssertionError(entry)
    return parsed


class JsonProxy(Proxy):

    def __init__(self, servers, *options):
        super().__init__(servers, '--log-format', 'json', *options)

    def _serves(self):
        return '"message":"started"' in self.log_text()


class JsonLogCase(unittest.TestCase):

    def entry(self, server, message):
        return next(one for one in entries(server.log_text()) if message in one['message'])

    def failed_start(self, server):
        self.addCleanup(server.close)
        self.assertRaises(ServerError, server.start)
        return server


class ServerLog(JsonLogCase):

    def test_remarks_clients_and_the_audit_log_are_json_and_the_record_has_its_events(self):
        with Topod(config=JSON | {'audit.enable': 'true', 'misspelt': 1}) as server:
            with WireClient(server) as client:
                client.create('/"ü\\', acl=records.READ_ONLY_ACL)
                client.exchange(records.set_data('/"ü\\', b''))
            await_log(server, 'denied a request')
            self.assertIn('start', events(past(server)))
            server.stop()
            denied = self.entry(server, 'denied a request')
            self.assertEqual((denied['level'], denied['path'], denied['times']),
                             ('info', '/"ü\\', 1))
            self.assertEqual(self.entry(server, 'misspelt')['level'], 'warn')
            self.assertEqual(self.entry(server, 'operation=create')['component'], 'audit')
            self.assertEqual(self.entry(server, 'shutting down')['signal'], signal.SIGTERM)

    def test_an_error_in_the_configuration(self):
        server = self.failed_start(Topod(config={'tickTime': 'soon'} | JSON))
        error = self.entry(server, 'tickTime: expected')
        self.assertEqual((error['level'], error['component']), ('error', 'config'))

    def test_a_failed_start(self):
        taken = self.enterContext(socket.create_server((LOOPBACK, 0)))
        server = self.failed_start(Topod(config=JSON | {'clientPort': taken.getsockname()[1]}))
        self.assertIn('Address already in use', self.entry(server, 'failed to start')['why'])

    def test_a_crash(self):
        with Topod(config=JSON) as server:
            ctypes.CDLL(None).tgkill(server.pid, server.pid, signal.SIGABRT)
            await_that(lambda: not server.is_alive(), 'the server ends')
            self.assertRegex(self.entry(server, 'crashed')['message'], r'\n\S*topod\(\+0x')

    def test_an_unknown_format_is_refused(self):
        server = self.failed_start(Topod(config={'logFormat': 'xml'}))
        self.assertIn('logFormat: expected text or json, not "xml"', server.log_text())


class ProxyLog(JsonLogCase):

    def test_its_fields_are_json_fields(self):
        with Topod() as server, JsonProxy(server.address) as proxy, WireClient(proxy):
            await_log(proxy, 'using a member')
            self.assertEqual(self.entry(proxy, 'using a member')['address'], server.address)

    def test_errors_of_the_start(self):
        for options, message in ((('--tls-ca', '/nonexistent/ca.pem'), '/nonexistent/ca.pem'),
                                 (('--allow-user', 'no such'), 'there is no user'),
                                 (('--misspelt',), '--misspelt')):
            with self.subTest(message):
                proxy = self.failed_start(JsonProxy(f'{LOOPBACK}:1', *options))
                self.assertEqual(self.entry(proxy, message)['level'], 'error')


class OnTheMachine(MachinesCase):

    def setUp(self):
        super().setUp()
        self.member = self.machine()
        self.member.init()
        self.member.kill()
        (self.member.folder / 'topod.log').write_text('')
        self.member.config.write_text(self.member.config.read_text() + '\nlogFormat=json\n')

    def test_member_restart_starts_a_server_with_a_json_log(self):
        self.member.tool('member', 'restart', '--force')
        self.member.await_serving()
        self.member.kill()
        self.assertIn('start', {one['component'] for one in entries(self.member.log_text())})

    def test_doctor_reads_why_the_start_failed(self):
        with socket.create_server((LOOPBACK, self.member.port)):
            self.member.start()
            await_that(lambda: not self.member.pids() and 'failed' in self.member.log_text(),
                       'the start fails')
        for record in self.member.data_dir.glob('record*'):  # Only the log is left to tell.
            record.unlink()
        found = self.member.tool('doctor', '-o', 'json', code=None).json
        self.assertRegex(''.join(one['what'] for one in found if one['id'] == 'start.failed'),
                         'Address already in use', found)
