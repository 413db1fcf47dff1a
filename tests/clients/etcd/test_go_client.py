"""etcd's own Go client: a program of ours makes the calls of Vitess's etcd2 plug-in.

The program is built once. Each of its groups of checks is a test.
"""

import pathlib

from go_client.build import GoProgram
from harness.tap import TapCase

from .serving import EtcdCase, EtcdServer

SOURCES = pathlib.Path(__file__).parent / 'program'


def new_program(case):
    """Builds it; a class or a test removes it at its end."""
    program = GoProgram(SOURCES)
    getattr(case, 'addClassCleanup' if isinstance(case, type) else 'addCleanup')(program.remove)
    return program


class GoClient(EtcdCase, TapCase):

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.program = new_program(cls)

    def run_group(self, group, *others):
        self.run_program(self.program.path, ' '.join([self.endpoints, *others]), group)

    def test_directories(self):
        self.run_group('directories')

    def test_files(self):
        self.run_group('files')

    def test_leases(self):
        self.run_group('leases')

    def test_locks(self):
        self.run_group('locks')

    def test_the_service_lock(self):
        self.run_group('lockservice')

    def test_the_service_lock_is_that_of_etcd(self):
        with EtcdServer() as etcd:
            self.run_program(self.program.path, etcd.address, 'lockservice')

    def test_refusals(self):
        self.run_group('refusals')

    def test_watches(self):
        self.run_group('watches')

    def test_differences(self):
        """The same random requests to topod and to etcd."""
        with EtcdServer() as etcd:
            self.run_group('differences', etcd.address)
