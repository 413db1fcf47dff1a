"""Watches that start in the past, on new ensembles of three members."""

import re
import unittest

from harness.cases import TESTS_APACHE
from harness.ensemble import Ensemble
from harness.tap import TapCase

from .serving import EtcdServer, await_writes
from .test_go_client import program_path

DAY_MS = 86_400_000
# Without periodic checkpoints, the test knows which writes a killed member replays. The removal of
# an empty directory would make a revision that etcd does not have.
CONFIG = {'checkpointIntervalMs': DAY_MS, 'znode.container.checkIntervalMs': DAY_MS}


@unittest.skipIf(TESTS_APACHE, 'ZooKeeper does not serve the etcd API')
class NewEnsembleCase(TapCase):
    """Gives each test a new ensemble, whose members the program can stop, kill and start."""

    @classmethod
    def setUpClass(cls):
        """The class has no shared server."""

    @classmethod
    def tearDownClass(cls):
        """The class has no shared server."""

    def setUp(self):
        self.ensemble = self.enterContext(Ensemble(3, config=CONFIG))
        await_writes(self.ensemble.members)

    def _take(self, line):
        if request := re.fullmatch(r'# (stop|kill) members ([\d ]+)', line):
            for index in request[2].split():
                member = self.ensemble.members[int(index)]
                member.stop() if request[1] == 'stop' else member.kill()
            if self.ensemble.alive:
                self.ensemble.leader()
                self.ensemble.await_all_serve()
        elif line == '# start all members':
            self.ensemble.start().await_all_serve()
        return super()._take(line)


class History(NewEnsembleCase):

    def test_resumed_watches_get_the_events_of_etcd(self):
        with EtcdServer() as etcd:
            self.run_program(program_path(), f'{self.ensemble.hosts} {etcd.address}', 'history')

    def test_a_watch_can_start_at_the_first_read(self):
        self.run_program(program_path(), self.ensemble.hosts, 'newcluster')
