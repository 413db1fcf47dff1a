"""What init and join say when they cannot, and that nothing has changed then."""

import concurrent.futures
import os
import socket
import ssl
import threading

from harness.awaiting import await_log, await_that
from harness.server import LOOPBACK, free_port
from local_certificates import Authority
from topoctl.tool import run_tool

from .machines import MachinesCase


class Refusals(MachinesCase):

    def refused(self, line, code, *more, **named):
        newcomer = self.machine()
        said = newcomer.join(line, *more, code=code, **named).err
        self.assertEqual([path for path in newcomer.folder.rglob('*') if path.is_file()], [])
        return said.removeprefix('topoctl: ').strip()

    def test_the_unused_second_port_avoids_the_client_port(self):
        def pair():
            with socket.socket() as probe:
                port = free_port()
                return probe.connect_ex((LOOPBACK, port + 1000)) != 0 and (port, port + 1000)
        machine = self.machine()
        peer_port, client_port = await_that(pair, 'both ports are free')
        machine.place = (*machine.place[:2], '--client-port', client_port, '--peer-port', peer_port)
        machine.init()
        self.assertIn(f':{peer_port}:{client_port + 1};', machine.config.read_text())

    def test_each_message_names_the_next_step(self):
        first = self.machine()
        door, token = first.init()
        self.assertEqual(first.join([door, token], code=6).err,
                         f'topoctl: this machine already has a server: {first.config}. To let '
                         'others join it: topoctl invite\n')
        run_tool('init', *first.place, code=6)
        self.assertEqual(self.refused([door, token[:-1]], 2),
                         'the token has the wrong length: 43 characters, not 44. Copy the command '
                         'again')
        self.assertEqual(self.refused([door, token[:-1] + ('a' if token[-1] != 'a' else 'b')], 2),
                         'the token has a wrong character. Copy the command again')
        nobody = f'{LOOPBACK}:{free_port()}'
        self.assertEqual(self.refused([nobody, token], 3),
                         f'{nobody} cannot be reached: Connection refused')
        self.assertIn('no interrupted join to resume', self.refused([], 2))
        self.assertEqual(self.refused([door, token], 2, '--number', 1),
                         'server 1 is already a member: choose another --number')
        other_door, other_token = self.machine().init()
        self.assertEqual(self.refused([door, other_token], 5),
                         f'{door} does not know this token: it is not a member of the ensemble '
                         'that issued the token, or a rekey has cancelled the token. '
                         'Run topoctl invite again')
        self.assertIn('does not know this token',
                      first.tool('rekey', other_door, other_token, code=5).err)
        self.assertIn('server 7 is not a member', first.tool('invite', '--replace', 7, code=4).err)
        self.assertIn('only server', first.tool('leave', '--yes', code=2).err)
        self.assertEqual(first.tool('invite', '--list', '-o', 'json').json[0]['machines'], 2)
        first.tool('invite', '--cancel')
        self.assertEqual(self.refused([door, token], 5),
                         f'{door}: this token has expired or was cancelled. To get a new one, '
                         'run topoctl invite on a member')

    def test_a_port_that_is_taken_is_told_by_whom(self):
        machine = self.machine()
        self.enterContext(socket.create_server((LOOPBACK, machine.port)))
        self.assertRegex(run_tool('init', *machine.place, code=1).err,
                         rf'port {machine.port} is in use by \S+ \(process {os.getpid()}\): choose '
                         'another with --client-port')

    def test_without_a_quorum_nobody_is_let_in(self):
        first, second, third = self.three()
        line = first.invite()
        third.kill()
        self.assertIn('server 3 is down: start or remove it first',
                      first.tool('rekey', code=3).err)
        second.kill()
        self.assertEqual(self.refused(line, 3, wait=0),
                         f'{first.door} has no quorum, so no server can join. '
                         'Run topoctl doctor there')
        # Who has time is let in when the quorum is back.
        refusals = first.log_text().count('refused a join request')
        with concurrent.futures.ThreadPoolExecutor(1) as beside:
            joining = beside.submit(self.machine().join, line)
            await_log(first, lambda log: log.count('refused a join request') > refusals)
            second.start()
            third.start()
            joining.result()

    def test_who_stands_between_gets_nothing(self):
        first = self.machine()
        _, token = first.init()
        inward = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        inward.load_cert_chain(Authority(self.folder).issue('between').both)
        onward = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        onward.check_hostname, onward.verify_mode = False, ssl.CERT_NONE
        listener = self.enterContext(socket.create_server((LOOPBACK, 0)))
        answers = []

        def stand_between():
            to_member = socket.create_connection((LOOPBACK, first.peer_port))
            with inward.wrap_socket(listener.accept()[0], server_side=True) as newcomer, \
                    onward.wrap_socket(to_member) as member:
                knock = newcomer.recv(4096)
                member.sendall(knock)
                answers.append(member.recv(4096))
                newcomer.sendall(knock)

        between = threading.Thread(target=stand_between, daemon=True)
        between.start()
        self.assertIn('does not know this token',
                      self.refused([f'{LOOPBACK}:{listener.getsockname()[1]}', token], 5))
        between.join()
        self.assertEqual(answers, [b''])
        await_log(first, 'it wants to join, and has no token of this ensemble')
        self.assertEqual(first.tool('invite', '--list', '-o', 'json').json[0]['usedBy'], [])

    def test_with_a_ca_of_ones_own_each_machine_brings_its_certificate(self):
        authority = Authority(self.folder)
        first, second = self.machine(), self.machine()
        line = first.init('--key-store', authority.issue('server').both,
                          '--trust-store', authority.certificate)
        self.assertEqual(self.refused(line, 2),
                         "this ensemble uses your own CA: give this machine's "
                         'certificate with --key-store')
        second.join(line, '--key-store', authority.issue('second').both)
        run_tool('--servers', second.address, '--tls-ca', authority.certificate,
                 '--tls-cert', authority.issue('app').both, 'put', '/owner', 'shop')
        self.assertIn('from your own CA', second.tool('client', 'app', code=2).err)
