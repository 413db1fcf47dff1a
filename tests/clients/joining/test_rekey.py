"""topoctl rekey: old CAs are trusted until --finish, and no member waits for another."""

import contextlib
import http.client
import json
import shutil
import socket
import ssl

from harness.awaiting import await_log, await_that
from harness.server import LOOPBACK, free_ports
from topoctl.test_locks import Terminal
from topoctl.tool import DEADLINE, PATIENT, run_tool, topoctl_binary

from .machines import MachinesCase


def figure(machine, name):
    lines = dict(line.split('\t') for line in machine.tool('four', 'mntr').out.splitlines() if line)
    return int(lines.get('zk_' + name, -1))


def await_figure(machine, name, value):
    await_that(lambda: figure(machine, name) == value, f'{name} is {value}')


def servers_with_retired_ca(machine):
    findings = machine.tool('doctor', '-o', 'json', code=None).json
    return [one['servers'] for one in findings if one['id'] == 'ca.retired']


class Rekey(MachinesCase):

    def gets_in(self, machine, files):
        return self.as_client(machine, files, 'ls', '/', code=None).code == 0

    def new_files(self, machine, name):
        """Returns when the server uses the CA that has signed them."""
        files = self.files(machine, name)
        await_that(lambda: self.gets_in(machine, files), 'the server uses the new CA')
        return files

    def begin_rekey(self, machine):
        began = machine.begin('rekey')
        began.stdout.readline()
        return began, began.stdout.readline().split()[2:]

    def await_complete(self, machines):
        for machine in machines:
            await_that(lambda: not (machine.folder / 'peer.secret.rekey').exists(), 'it is done')
            await_that(lambda: not machine.rekey_pids(), 'the background process has exited')
            self.assertEqual((machine.folder / 'peer.next').read_text(), '')
        for name in ('peer.secret', 'authority.pem'):
            self.assertEqual(len({(one.folder / name).read_text() for one in machines}), 1)

    def test_every_old_ca_is_trusted_until_finish(self):
        machine = self.machine()
        machine.init()
        clients = [self.files(machine, 'c0')]
        for number in range(1, 7):
            machine.tool('rekey')
            clients.append(self.new_files(machine, f'c{number}'))
        self.assertIn('--finish first', machine.tool('rekey', code=6).err)
        self.assertEqual([self.gets_in(machine, files) for files in clients], [True] * 7)
        self.assertEqual([one['oldCa'] for one in machine.tool('client', '-o', 'json').json],
                         [True] * 6 + [False])
        machine.tool('rekey', '--finish')
        self.assertEqual([self.gets_in(machine, files) for files in clients], [False] * 6 + [True])
        machine.tool('client', 'c0', '--out', clients[0])
        self.assertTrue(self.gets_in(machine, clients[0]))

    def test_finish_names_the_clients_before_it_acts(self):
        machine = self.machine()
        machine.init('--passwords')
        old = self.files(machine, 'app')
        password = self.files(machine, 'web', '--password')
        self.kazoo([machine], self.files(machine, 'renewed'), 'renewed')
        machine.tool('rekey')
        self.new_files(machine, 'renewed')
        await_figure(machine, 'tls_old_ca_connections', 1)
        self.assertRegex(machine.tool('client').out, r'app .* topod \w+ \(old\)')
        saved = (machine.folder / 'authority.pem').read_text()
        self.assertEqual(machine.tool('rekey', '--finish', '--dry-run', '-o', 'json').json,
                         {'shutOut': ['app'], 'oldCaConnections': 1, 'dryRun': True,
                          'oldCaClients': [{'name': 'renewed', 'address': LOOPBACK,
                                            'member': 'server 1', 'connections': 1}]})
        terminal = Terminal(topoctl_binary(), *PATIENT, '--topod-config', machine.config,
                            'rekey', '--finish')
        self.addCleanup(terminal.close)
        terminal.await_text('[y/N]')
        self.assertIn('from the new CA: app; and it closes 1 connection', terminal.text)
        terminal.type('n\n')
        self.assertEqual(terminal.process.wait(DEADLINE), 1)
        self.assertTrue(self.gets_in(machine, old))
        self.assertEqual((machine.folder / 'authority.pem').read_text(), saved)

        in_script = machine.tool('rekey', '--finish', '-o', 'json')
        self.assertEqual(in_script.json['shutOut'], ['app'])
        self.assertIn('from the new CA: app', in_script.err)
        await_figure(machine, 'tls_retired_cas', 0)
        self.assertFalse(self.gets_in(machine, old))
        self.assertTrue(self.gets_in(machine, password))
        self.assertRegex(machine.tool('client').out, r'app .* topod \w+ \(retired\)')

    def test_a_retired_ca_is_not_trusted_again_after_a_restore(self):
        machine = self.machine()
        machine.init()
        old = self.files(machine, 'app')
        run_tool('backup', '--data-dir', machine.data_dir, self.folder / 'backup')
        machine.tool('rekey')
        new = self.files(machine, 'new')
        machine.tool('rekey', '--finish')
        machine.kill()
        shutil.rmtree(machine.data_dir)
        run_tool('restore', self.folder / 'backup', '--data-dir', machine.data_dir)
        machine.start()
        machine.await_serving()
        self.assertEqual([self.gets_in(machine, files) for files in (old, new)], [False, True])

    def test_a_loop_over_the_members_ends_and_doctor_names_files_with_a_retired_ca(self):
        first, second, third = machines = self.three()
        old = self.files(first, 'app')
        root = (old / 'ca.pem').read_text()
        began, line = self.begin_rekey(first)
        self.assertIn('1 of 3 members have the new secret. Waiting for servers 2, 3.',
                      began.stderr.readline())
        self.assertEqual(json.loads(second.tool('rekey', *line, '-o', 'json').out),
                         {'members': 3, 'done': False, 'missing': [3]})
        await_that(lambda: '2 of 3 members have the new secret. Waiting for server 3.'
                   in began.stderr.readline(), 'the initiator names the last one')
        second.tool('rekey', '--finish', code=6)
        third.tool('rekey', *line)
        self.assertEqual(began.wait(DEADLINE), 0)
        self.await_complete(machines)
        new = self.files(first, 'new')
        for machine in machines:
            await_that(lambda: self.gets_in(machine, new), 'it uses the new CA')
        self.assertEqual(servers_with_retired_ca(first), [])

        self.assertIn('--finish on servers 2, 3', first.tool('rekey', '--finish').err)
        self.assertNotIn(root, (first.folder / 'authority.pem').read_text())
        await_that(lambda: servers_with_retired_ca(first) == [[2], [3]], 'doctor names both')
        second.tool('rekey', '--finish')
        await_that(lambda: servers_with_retired_ca(first) == [[3]], 'doctor names the last one')

        _, line = self.begin_rekey(third)
        for machine in (first, second):
            machine.tool('rekey', *line)
        self.await_complete(machines)
        self.assertNotIn(root, (first.folder / 'authority.pem').read_text())
        self.assertEqual([self.gets_in(third, files) for files in (old, new)], [False, True])

    def test_it_completes_after_the_initiator_is_killed_and_machines_restart(self):
        first, second, third = machines = self.three()
        before = (first.folder / 'peer.secret').read_text()
        began, line = self.begin_rekey(first)
        began.kill()
        second.tool('rekey', *line)
        second.kill()
        second.tool('rekey', '--resume')  # as its systemd unit does
        second.start()
        second.await_serving()
        first.kill()
        first.begin_join([], '--run')  # as a container does
        first.await_serving()
        third.await_serving()
        third.tool('rekey', *line)
        self.await_complete(machines)
        self.assertNotEqual((first.folder / 'peer.secret').read_text(), before)
        second.tool('rekey', '--resume')
        self.assertEqual(second.rekey_pids(), [])

    def test_of_two_that_were_begun_the_one_that_all_members_get_completes(self):
        first, second, third = machines = self.three()
        began, line = self.begin_rekey(first)
        other, _ = self.begin_rekey(second)
        for machine in (second, third):
            machine.tool('rekey', *line)
        self.assertEqual((began.wait(DEADLINE), other.wait(DEADLINE)), (0, 6))
        self.await_complete(machines)

    def test_an_open_https_connection_loses_a_revoked_certificate(self):
        machine = self.machine()
        machine.init()
        files = self.files(machine, 'app')
        machine.kill()
        (port,) = free_ports(1)
        with open(machine.config, 'a') as config:
            config.write(f'metricsProvider.httpsPort={port}\nmetricsProvider.httpHost={LOOPBACK}\n')
        machine.start()
        await_log(machine, 'by HTTPS')
        machine.await_serving()
        anonymous = ssl.create_default_context()
        for _ in range(30):
            with socket.create_connection((LOOPBACK, port), DEADLINE) as failing:
                self.assertRaises(ssl.SSLError, anonymous.wrap_socket, failing,
                                  server_hostname=LOOPBACK)
        context = ssl.create_default_context(cafile=files / 'ca.pem')
        context.load_cert_chain(files / 'app.pem')
        connection = self.enterContext(contextlib.closing(
            http.client.HTTPSConnection(LOOPBACK, port, timeout=DEADLINE, context=context)))

        def status():
            connection.request('GET', '/metrics', headers={'Connection': 'keep-alive'})
            with connection.getresponse() as response:
                response.read()
                return response.status

        await_that(lambda: status() == 200, 'the metrics are served')
        machine.tool('client', 'app', '--revoke')
        await_that(lambda: status() == 401, 'the certificate is refused')
