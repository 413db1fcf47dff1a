"""etcd's Go client with the addresses of all members, while they are killed."""

import itertools

from harness.ensemble import Ensemble
from harness.tap import TapCase

from .serving import await_writes
from .test_go_client import program_path


class Failover(TapCase):

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        await_writes(cls.server.members)

    @classmethod
    def new_server(cls):
        return EnsembleOfEtcd(3)

    def _take(self, line):
        if line == '# kill the leader':
            self.killed = self.server.leader()
            self.killed.kill()
        elif line == '# kill the next one':
            self.killed = next(self.in_turn)
            self.killed.kill()
        elif line == '# start it again':
            self.killed.start()
        return super()._take(line)

    def test_each_write_happens_once(self):
        self.run_program(program_path(), self.server.hosts, 'failover')

    def test_watches_go_on_wherever_they_were(self):
        self.in_turn = itertools.cycle(self.server.members)
        self.run_program(program_path(), self.server.hosts, 'resuming')


class EnsembleOfEtcd(Ensemble):
    """With what a test expects of a server."""

    def is_alive(self):
        return bool(self.alive)

    def stop(self):
        for member in self.members:
            member.stop()
