"""topoctl member on the machines of members: the secret of these permits it, newcomers tell where
they are, and one goes on alone when a majority is gone."""

import hmac
import re
import signal
import socket
import subprocess
import unittest
from pathlib import Path

from ensemble.changing import CONFIG_PATH, ChangingEnsemble
from ensemble.changing_server import await_changeable
from harness.awaiting import DEADLINE_S, await_log, await_that
from harness.ensemble import Ensemble
from harness.server import REPOSITORY
from harness.wire import RequestFailed, WireClient

from .tool import PATIENT, run_tool, topoctl_binary


class ChangesCase(unittest.TestCase):

    def begin(self, voters=3):
        self.ensemble = ChangingEnsemble(voters)
        self.addCleanup(self.ensemble.close)
        self.ensemble.start()
        self.ensemble.await_first_configuration()

    def member(self, *words, through=1, code=0):
        """As somebody who works on that member's machine, without a password."""
        server = self.ensemble[through]
        return run_tool('--servers', server.address, 'member', *words,
                        '--topod-config', server.folder / 'zoo.cfg', code=code)

    def tool(self, *words, code=None):
        return run_tool('--servers', self.ensemble[1].address, *words, code=code)

    def add(self, *numbers):
        for number in numbers:
            self.ensemble.newcomer(number).launch()
        return self.member('add', *numbers)


class OnAMachineOfAMember(ChangesCase):

    def test_servers_are_added_by_their_numbers_and_known_before(self):
        self.begin()
        newcomer = self.ensemble.newcomer(4)
        newcomer.launch()
        newcomer.await_start()
        self.ensemble.await_that(lambda: 'guest' in self.tool('status').out, 'it is a guest')
        found = self.tool('doctor').out
        self.assertIn('server 4: the server replicates the data but is not a member', found)
        self.assertIn('topoctl member add 4', found)
        self.add(5)
        self.member('add', 4)
        self.assertEqual(self.ensemble.voters(), [1, 2, 3, 4, 5])
        self.assertNotIn('guest', self.tool('status').out)
        self.assertIn('differs for server 4', self.tool('doctor').out)
        refused = self.member('remove', 4, 5, code=2)
        self.assertIn('with 5 voters two may fail', refused.err)
        self.member('remove', 4, 5, '--yes')
        self.assertEqual(self.ensemble.voters(), [1, 2, 3])

    def test_newcomers_bring_their_cells_unless_the_command_names_one(self):
        self.begin()
        self.member('move', 'cell.1=a', 'cell.2=a', 'cell.3=a')
        for number in (4, 5):
            newcomer = self.ensemble.newcomer(number)
            newcomer.config[f'cell.{number}'] = 'a'
            newcomer.launch()
        self.ensemble.change('add', 4, 5, 'cell.5=b')
        listed = self.tool('member', 'list', '-o', 'json').json
        self.assertEqual([one.get('cell') for one in listed], ['a', 'a', 'a', 'a', 'b'])
        self.assertNotIn('cells.unnamed', self.tool('doctor', '-o', 'json').out)

    def test_another_secret_permits_nothing(self):
        self.begin(1)
        folder = self.ensemble[1].folder
        (folder / 'other').write_text('a guess\n')
        (folder / 'other').chmod(0o600)
        (folder / 'other.cfg').write_text(f'peerSecretFile={folder}/other\n')
        (folder / 'none.cfg').write_text(f'peerSecretFile={folder}/none\n')
        line = self.ensemble.newcomer(9).line
        for config, words in (('other.cfg', 'you are not authorized'),
                              ('none.cfg', 'Run this as a user')):
            refused = self.tool('member', 'add', line, '--yes', '--topod-config',
                                folder / config, code=5)
            self.assertIn(words, refused.err)

    def test_a_secret_that_the_peer_port_does_not_use_permits_nothing(self):
        self.begin(1)
        server = self.ensemble[1]
        secret = Path(server.config['peerSecretFile'])
        old = secret.read_bytes().strip()
        unreadable = secret.with_name('next')
        server.config['peerSecretNextFile'] = unreadable
        server.restart()

        def authenticate(text):
            with WireClient(server) as client:
                client.auth('operator', hmac.digest(text, b'operator', 'sha256').hex().encode())

        secret.write_text('the new secret')
        unreadable.mkdir(0o700)
        server.process.send_signal(signal.SIGHUP)
        await_log(server, 'cannot load the new peer secrets')
        await_log(server, 'configuration reloaded')
        authenticate(old)
        self.assertRaisesRegex(RequestFailed, 'auth_failed', authenticate, b'the new secret')

    def test_who_does_not_run_is_not_waited_for_for_ever(self):
        self.begin(1)
        refused = self.member('add', 7, '--wait', 1, code=3)
        self.assertIn('does not know the address of server 7', refused.err)
        self.assertEqual(self.ensemble.voters(), [1])

    def start_adding(self, number):
        """Returns once `member add` waits for this server."""
        server = self.ensemble[1]
        waiting = self.enterContext(subprocess.Popen(
            [topoctl_binary(), *PATIENT, '--servers', server.address, 'member', 'add', str(number),
             '--wait', str(DEADLINE_S), '--topod-config', server.folder / 'zoo.cfg'],
            stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True))
        self.addCleanup(waiting.kill)
        self.assertIn(f'Waiting until server {number} is connected', waiting.stderr.readline())
        return waiting

    def test_the_wait_for_a_server_ends_when_another_client_adds_it(self):
        """The chart's Job and its keeper both add the new pods."""
        self.begin()
        newcomer = self.ensemble.newcomer(4)
        waiting = self.start_adding(4)
        self.member('add', newcomer.line.replace(':participant', ':observer'), through=2)
        self.assertIn('another client changed the membership', waiting.stderr.read())
        self.assertEqual(waiting.wait(), 6)

    def test_the_wait_for_a_server_outlasts_a_restart_of_the_asked_member(self):
        self.begin()
        newcomer, asked = self.ensemble.newcomer(4), self.ensemble[1]
        waiting = self.start_adding(4)
        asked.kill()
        with socket.create_server((asked.host, asked.port)) as listener:
            listener.settimeout(DEADLINE_S)

            def is_asked():
                with listener.accept()[0] as connection:
                    return connection.recv(4) == b'srvr'
            await_that(is_asked, 'topoctl asks the absent member')
        asked.start()
        newcomer.launch()
        errors = waiting.stderr.read()
        self.assertEqual(waiting.wait(), 0, errors)
        self.assertEqual(self.ensemble.voters(), [1, 2, 3, 4])

    def test_a_single_server_gets_an_address(self):
        self.ensemble = ChangingEnsemble(1)
        self.addCleanup(self.ensemble.close)
        line = self.ensemble[1].config.pop('server.1')
        self.ensemble.start()
        await_changeable(self.ensemble[1])
        self.member('move', f'1={line}')
        self.assertEqual(self.ensemble.voters(), [1])


class Recovery(ChangesCase):

    def recover(self, number, *words, code=0):
        return run_tool('member', 'recover', '--data-dir', self.ensemble[number].data_dir, *words,
                        code=code)

    def test_one_goes_on_alone_and_gets_others(self):
        self.begin()
        with WireClient(self.ensemble[2]) as client:
            client.create('/kept', b'data')
            client.sync()
        lost, survivor = [self.ensemble[1], self.ensemble[3]], self.ensemble[2]
        survivor.stop()
        self.assertEqual(self.recover(2, '--show', '-o', 'json').json['members'], [1, 2, 3])
        refused = self.recover(2, '--lost', '1,3', '--yes', code=6)
        self.assertIn('still responds at', refused.err)
        for member in lost:
            member.kill()
        self.assertIn('servers are a majority', self.recover(2, '--lost', '1', code=2).err)
        self.assertIn('not a member', self.recover(2, '--lost', '1,9', code=2).err)
        self.assertIn('belongs to server 2', self.recover(2, '--lost', '1,2', code=2).err)
        refused = self.recover(2, '--lost', '1,3', code=2)
        self.assertRegex(refused.err, 'nothing was changed: .*Use --yes ')
        manual = (REPOSITORY / 'conf/docs/backup-restore.md').read_text()
        as_printed = re.search('`topoctl member recover --data-dir [^ ]+ (--lost .*?)`', manual)[1]
        self.recover(2, *as_printed.split())

        survivor.start()
        with WireClient(survivor) as client:
            self.assertEqual(client.get_data('/kept')[0], b'data')
            client.create('/later')
            self.assertNotIn(b'server.1=', client.get_data(CONFIG_PATH)[0])
        # With its old data it belongs to an ensemble that is no more.
        lost[0].launch()
        self.ensemble.await_that(lambda: 'its ensemble was replaced' in lost[0].log_text(),
                                 'it is refused')
        lost[0].kill()
        for number in (4, 5):
            self.ensemble.newcomer(number).launch()
        self.member('add', 4, 5, through=2)
        self.assertEqual(self.ensemble.voters(), [2, 4, 5])


class RecoveryWithLogElsewhere(Recovery):
    """The log lies in a dataLogDir, as on a disk of its own."""

    def begin(self, voters=3):
        self.ensemble = ChangingEnsemble(voters)
        self.addCleanup(self.ensemble.close)
        for member in self.ensemble.members:
            member.config['dataLogDir'] = member.folder / 'log-disk'
        self.ensemble.start()
        self.ensemble.await_first_configuration()


class BeforeMembersChange(unittest.TestCase):

    def test_a_majority_that_is_gone_is_mended_by_a_backup(self):
        # With a higher level it would agree on its members a moment after it has started.
        with Ensemble(3, config={'featureLevelMax': 1}) as ensemble:
            for member in ensemble.members:
                member.stop()
            refused = run_tool('member', 'recover', '--data-dir', ensemble[1].data_dir, '--lost',
                               '2,3', code=2)
            self.assertIn('topoctl restore', refused.err)
