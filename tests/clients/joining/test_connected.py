"""The certificates of connected clients: their revocation, their expiry, and their old CAs."""

import http.client
import socket
import ssl
import subprocess
import types

from harness import records
from harness.awaiting import await_log, await_that
from harness.server import LOOPBACK
from harness.wire import Closed, WireClient
from topoctl.tool import DEADLINE

from .machines import MachinesCase
from .test_rekey import await_figure, figure

PRESENTED = 'topod_tls_presented_certificate_expiry_seconds'
DAY_S = 86_400


def tls_context(files, name):
    context = ssl.create_default_context(cafile=files / 'ca.pem')
    context.load_cert_chain(files / f'{name}.pem')
    return context


class ConnectedCase(MachinesCase):

    def sessions(self, machine, files, name, count=1):
        context = tls_context(files, name)
        server = types.SimpleNamespace(
            host=LOOPBACK, port=machine.port,
            new_socket=lambda: context.wrap_socket(socket.socket(), server_hostname=LOOPBACK))
        return [self.enterContext(WireClient(server)) for _ in range(count)]

    def assert_closed(self, sessions):
        for session in sessions:
            with self.assertRaises((Closed, OSError)):
                session.exists('/')


class Revoking(ConnectedCase):

    def test_no_connection_is_served_when_the_command_returns(self):
        first, *_ = machines = self.three()
        stolen, other = self.files(first, 'app'), self.files(first, 'other')
        first.tool('put', '/record', '')
        revoked = [one for machine in machines for one in self.sessions(machine, stolen, 'app', 40)]
        kept = [one for machine in machines for one in self.sessions(machine, other, 'other', 40)]
        watcher = subprocess.Popen(
            ['etcdctl', f'--endpoints=https://{machines[2].address}', '--dial-timeout=120s',
             f'--cacert={stolen}/ca.pem', f'--cert={stolen}/app.pem', f'--key={stolen}/app.pem',
             'watch', '/record', '--rev', '1'], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.addCleanup(watcher.communicate)
        self.addCleanup(watcher.kill)
        self.assertEqual(watcher.stdout.readline(), b'PUT\n')
        for session in revoked:
            session.send_all([records.set_data('/record', b'stolen')] * 50)

        self.assertEqual(first.tool('client', 'app', '--revoke', '--cells', '-o', 'json').json,
                         {'name': 'app', 'revoked': True})
        kept[0].sync()
        version = kept[0].stat('/record').version
        for machine in machines:
            self.assertNotRegex(machine.tool('four', 'mntr').out, r'tls_presented_.* app\n')
        for session in revoked:
            session.receive_until_closed()
        self.assertEqual(kept[0].set_data('/record', b'kept').version, version + 1)
        for session in kept:
            session.ping()

    def test_a_handshake_that_began_before_the_revocation_is_not_served(self):
        machine = self.machine()
        machine.init()
        context = tls_context(self.files(machine, 'app'), 'app')
        incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        client = context.wrap_bio(incoming, outgoing, server_hostname=LOOPBACK)
        link = self.enterContext(socket.create_connection((LOOPBACK, machine.port), DEADLINE))
        while True:
            try:
                client.do_handshake()
                break
            except ssl.SSLWantReadError:
                link.sendall(outgoing.read())
                incoming.write(link.recv(65_536))
        machine.tool('client', 'app', '--revoke')
        client.write(b'ruok')
        link.sendall(outgoing.read())
        incoming.write(link.recv(65_536))
        self.assertRaisesRegex(ssl.SSLError, 'revoked|EOF', client.read)

    def test_members_that_do_not_confirm_are_named(self):
        first, _, third = self.three()
        first.tool('status', '--wait')
        first.tool('leader', 'move', 1)
        files = self.files(first, 'app')
        sessions = self.sessions(third, files, 'app')
        third.pause()
        revoked = first.tool('--request-timeout', 10, 'client', 'app', '--revoke', '--cells',
                             code=7)
        self.assertEqual(revoked.out, 'app is revoked, but may still be served by server 3.\n')
        third.resume()
        sessions[0].receive_until_closed()
        third.kill()
        self.assertRegex(first.tool('client', 'app', '--revoke', '--cells').err,
                         'server 3 has not confirmed .* when it rejoins')

    def test_a_retired_ca_loses_all_connections_and_a_refusal_names_them(self):
        machine = self.machine()
        machine.init('--deployment', 'prod')
        old = self.sessions(machine, self.files(machine, 'app'), 'app', 30)
        machine.tool('rekey')
        await_figure(machine, 'tls_old_ca_connections', 30)
        self.assertIn('from an old CA: app at 127.0.0.1 (30 to server 1 of global)',
                      machine.tool('rekey', '--finish', code=2).err)
        new = self.sessions(machine, self.files(machine, 'app'), 'app')
        machine.tool('rekey', '--finish', '--yes')
        self.assert_closed(old)
        new[0].ping()

    def test_finish_waits_for_clients_that_are_about_to_reconnect(self):
        machine = self.machine()
        machine.init('--deployment', 'prod')
        (old,) = self.sessions(machine, self.files(machine, 'app'), 'app')
        machine.tool('rekey')
        await_figure(machine, 'tls_old_ca_connections', 1)
        self.files(machine, 'app')
        finish = machine.begin('rekey', '--finish')
        self.assertIn('Waiting for the connections', finish.stderr.readline())
        old.close()
        self.assertEqual(finish.wait(DEADLINE), 0)


class Expiring(ConnectedCase):

    def scrape(self, machine, files):
        link = http.client.HTTPSConnection(LOOPBACK, machine.port, timeout=DEADLINE,
                                           context=tls_context(files, 'prometheus'))
        link.request('GET', '/metrics')
        lines = link.getresponse().read().decode().splitlines()
        link.close()
        return {line.split('"')[1]: float(line.split()[-1])
                for line in lines if line.startswith(PRESENTED)}

    def findings(self, machine):
        return [one['what'] for one in machine.tool('doctor', '-o', 'json', code=None).json
                if one['id'] == 'certificate.ends']

    def test_a_renewal_hides_no_certificate_that_is_still_in_use(self):
        first, second = self.machine(), self.machine()
        second.join(first.init())
        scraper = self.files(first, 'prometheus', '--read-only')
        (old,) = self.sessions(second, self.files(first, 'app', '--days', 2), 'app')
        renewed = self.files(first, 'app')
        self.sessions(second, renewed, 'app')
        await_log(second, 'let the client reconnect client=app address=127.0.0.1')
        self.assertLessEqual(self.scrape(second, scraper)['app'], 2 * DAY_S)
        (finding,) = self.findings(first)
        self.assertIn('is still in use at 127.0.0.1', finding)
        self.assertNotIn('tls_presented', self.as_client(second, renewed, 'four', 'mntr').out)
        old.close()
        await_that(lambda: self.scrape(second, scraper)['app'] > 300 * DAY_S, 'the old one is gone')
        self.assertEqual(self.findings(first), [])
        await_that(lambda: figure(second, 'non_mtls_remote_conn_count') == 1,
                   'only the connection that asks is counted as plain, after those of the scrapes')
