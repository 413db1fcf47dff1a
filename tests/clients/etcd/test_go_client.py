"""etcd's own Go client, in a program of ours.

The program is built once. Each of its groups of checks is a test.
"""

import atexit
import functools
import pathlib

from go_client.build import GoProgram
from harness.tap import TapCase

from .serving import EtcdCase, EtcdServer

SOURCES = pathlib.Path(__file__).parent / 'program'


@functools.cache
def program_path():
    """Builds the program at the first call. It is removed when the interpreter exits."""
    program = GoProgram(SOURCES)
    atexit.register(program.remove)
    return program.path


class GoClient(EtcdCase, TapCase):

    def run_group(self, group):
        self.run_program(program_path(), self.endpoints, group)

    def test_directories(self):
        self.run_group('directories')

    def test_leases(self):
        self.run_group('leases')

    def test_locks(self):
        self.run_group('locks')

    def test_the_service_lock(self):
        self.run_group('lockservice')

    def test_the_service_lock_is_that_of_etcd(self):
        with EtcdServer() as etcd:
            self.run_program(program_path(), etcd.address, 'lockservice')

    def test_lock_keys_keep_their_names(self):
        self.run_group('locknames')

    def test_lock_keys_keep_their_names_in_etcd(self):
        with EtcdServer() as etcd:
            self.run_program(program_path(), etcd.address, 'locknames')

    def test_one_transaction_replaces_a_lock(self):
        self.run_group('replacedlock')

    def test_one_transaction_replaces_a_lock_in_etcd(self):
        with EtcdServer() as etcd:
            self.run_program(program_path(), etcd.address, 'replacedlock')

    def test_revisions_that_do_not_exist(self):
        self.run_group('revisions')

    def test_refusals(self):
        self.run_group('refusals')

    def test_watches(self):
        self.run_group('watches')


class RandomRequests(EtcdCase, TapCase):
    # The removal of an empty directory would make a revision that etcd does not have.
    config = {'znode.container.checkIntervalMs': 86_400_000}

    def test_differences(self):
        """The same random requests to topod and to etcd."""
        with EtcdServer() as etcd:
            self.run_program(program_path(), f'{self.endpoints} {etcd.address}', 'differences')
