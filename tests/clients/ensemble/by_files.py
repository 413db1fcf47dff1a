"""Servers whose files are edited as ZooKeeper's operators do it, while a client writes."""

import pathlib
import shutil
import tempfile
import unittest

from harness.ensemble import ENSEMBLE_CONFIG, Ensemble, Member
from harness.server import LOOPBACK, free_ports
from harness.wire import WireClient
from topoctl.tool import run_tool
from upgrade.roving import RovingWriter

from .changing import has_first_configuration

await_that = Ensemble.await_that


def voters(*numbers):
    return dict.fromkeys(numbers, 'participant')


class FilesCase(unittest.TestCase):
    """`config` holds what all files say beside their server lines."""

    def setUp(self):
        self.lines = {}
        for number in range(1, 7):
            self.give_ports(number)
        self.members = {}
        # By it newcomers are let in before the others' files name them.
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        secret = folder / 'secret'
        secret.write_text('what only members know\n')
        secret.chmod(0o600)
        self.config = ENSEMBLE_CONFIG | {'peerSecretFile': secret}

    def give_ports(self, number, host=LOOPBACK, keeps_client_port=False):
        peers, election, clients = free_ports(3)
        if keeps_client_port:
            clients = self.client_port(number)
        self.lines[number] = f'{host}:{peers}:{election}:participant;{LOOPBACK}:{clients}'

    def client_port(self, number):
        return int(self.lines[number].rpartition(':')[2])

    def launch(self, number, listed, observers=()):
        """With a file that names these servers."""
        config = dict(self.config)
        for one in listed:
            role = 'observer' if one in observers else 'participant'
            config[f'server.{one}'] = self.lines[one].replace('participant', role)
        member = self.members.get(number)
        if member is None:
            member = self.members[number] = Member(number, config)
            self.addCleanup(member.close)
            self.addCleanup(member.kill)
        elif member.is_alive():
            member.stop()
        member.config = config
        member.port = self.client_port(number)
        member.launch()
        return member

    def lose_disk(self, number):
        member = self.members[number]
        member.kill()
        shutil.rmtree(member.data_dir)
        member.data_dir.mkdir()
        member.set_number(number)

    def running(self):
        return [member for member in self.members.values() if member.is_alive()]

    def await_all_serve(self):
        await_that(lambda: all(one.mode() for one in self.running()), 'they serve')

    def await_log(self, number, text):
        await_that(lambda: text in self.members[number].log_text(), f'{number} logs: {text}')

    def agreed(self):
        """What the ensemble has agreed on: role by number."""
        serving = next((one for one in self.members.values() if one.mode()), None)
        if serving is None:
            return {}
        with WireClient(serving) as client:
            lines = client.get_data('/zookeeper/config')[0].decode().split('\n')
        return {int(line[len('server.'):line.index('=')]): line.split(';')[0].rpartition(':')[2]
                for line in lines if line.startswith('server.')}

    def await_agreed(self, expected):
        await_that(lambda: self.agreed() == expected,
                   lambda: f'they agree on {expected}, not {self.agreed()}')

    def tool(self, *words, code=0):
        hosts = ','.join(member.address for member in self.running())
        return run_tool('--servers', hosts, *words, code=code)

    def doctor(self):
        return self.tool('doctor', code=None).out

    def write(self):
        self.writer = RovingWriter(self.running(), '/writer', rest_s=0.002)
        self.addCleanup(self.writer.close)
        self.writer.start()

    def found(self, listed):
        for number in listed:
            self.launch(number, listed)
        self.await_all_serve()
        if self.config.get('featureLevelMax') != 1:
            await_that(lambda: all(map(has_first_configuration, self.running())),
                       'the first configuration')
        self.write()

    def edit(self, listed, order=None, **named):
        """The same file on all of them, restarted in this order. Writes go on after each."""
        for number in order or listed:
            member = self.launch(number, listed, **named)
            await_that(member.mode, f'{number} serves')
            self.writer.members = self.running()
            self.writer.await_progress(20)

    def check_writes(self):
        self.writer.finish()
        self.await_all_serve()
        for member in self.running():
            with WireClient(member) as client:
                client.sync()
                self.writer.check(client)

    def check(self, expected):
        self.await_agreed(expected)
        self.writer.await_progress(20)
        self.check_writes()
