"""The database file and its backups follow the size of the live data."""

import shutil
import unittest

from etcd.serving import etcdctl
from harness import records
from harness.awaiting import await_log
from harness.cases import BASE_CONFIG
from harness.server import Topod
from harness.wire import WireClient
from topoctl.tool import run_tool

MIB = 1 << 20
SECRET = b'deleted value ' * 60_000
COUNT = 60


def size_of(folder):
    return sum(file.stat().st_size for file in folder.rglob('*'))


class DiskUseTest(unittest.TestCase):

    def setUp(self):
        self.server = Topod(config=BASE_CONFIG)
        self.addCleanup(self.server.close)
        self.server.start()
        self.tree = self.server.data_dir / 'tree.1'

    def load_and_delete(self, deleted=COUNT):
        with WireClient(self.server) as client:
            client.create('/kept', b'kept')
            for number in range(COUNT):
                client.create(f'/{number}', SECRET)
        self.server.restart()
        self.assertGreater(size_of(self.tree), COUNT * len(SECRET))
        with WireClient(self.server) as client:
            for number in range(deleted):
                self.assertEqual(client.exchange(records.delete(f'/{number}')).err, 0)

    def assert_is_small_and_whole(self):
        self.assertLess(size_of(self.tree), 8 * MIB)
        with WireClient(self.server) as client:
            client.create('/later')
        self.server.restart(graceful=False)
        with WireClient(self.server) as client:
            self.assertEqual(set(client.get_children('/')), {'zookeeper', 'kept', 'later'})

    def test_a_running_server_returns_the_space_of_deleted_znodes(self):
        self.load_and_delete()
        await_log(self.server, 'compacted the on-disk database')
        self.assert_is_small_and_whole()

    def test_a_start_returns_it(self):
        self.load_and_delete()
        self.server.restart()
        self.assert_is_small_and_whole()

    @unittest.skipUnless(shutil.which('etcdctl'), 'etcdctl is not installed')
    def test_defrag_has_freed_space_when_it_returns(self):
        self.load_and_delete(COUNT // 3)
        before = size_of(self.tree)
        etcdctl(self.server.address, 'defrag', check=True)
        self.assertLess(size_of(self.tree), before - COUNT // 4 * len(SECRET))

    @unittest.skipUnless(shutil.which('etcdctl'), 'etcdctl is not installed')
    def test_defrag_fails_if_it_cannot(self):
        self.load_and_delete(COUNT // 3)
        self.tree.with_suffix('.1.new').write_text('in the way')
        done = etcdctl(self.server.address, 'defrag')
        self.assertNotEqual(done.returncode, 0)
        self.assertIn('no space was freed', done.stderr)
        await_log(self.server, 'cannot compact the on-disk database')

    def test_a_backup_directory_holds_only_live_data(self):
        self.load_and_delete(COUNT // 3)
        self.server.restart()
        for name in ('running', 'stopped'):
            backup = self.server.folder / name
            run_tool('backup', '--data-dir', self.server.data_dir, backup)
            self.assertLess(size_of(backup), COUNT * 3 // 4 * len(SECRET))
            self.server.stop()
        run_tool('restore', '--data-dir', self.server.folder / 'restored', backup)

    def test_doctor_names_the_size_of_quarantined_files(self):
        def doctor():
            return run_tool('--servers', self.server.address, 'doctor', code=None)

        before = doctor()
        self.assertNotIn('damaged-N', before.out)
        self.server.stop()
        (self.server.data_dir / 'damaged-1' / 'tree.1').mkdir(parents=True)
        (self.server.data_dir / 'damaged-1' / 'tree.1' / 'data.mdb').write_bytes(bytes(3 * MIB))
        self.server.start()
        after = doctor()
        self.assertRegex(' '.join(after.out.split()),
                         f'damaged-N directories in {self.server.data_dir} take 3(.0)? MiB')
        self.assertEqual(after.code, before.code)
