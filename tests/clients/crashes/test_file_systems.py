"""File systems that differ from ext4: large sectors and FUSE; and full ones of each kind.

Each test mounts its own, so it needs root, the file system in the kernel, and its tools.
"""

import functools
import os
import shutil
import subprocess
import unittest

from etcd.serving import etcdctl
from harness import records
from harness.awaiting import await_log, await_that
from harness.cases import BASE_CONFIG
from harness.codes import Err
from harness.server import STOP_DEADLINE, Topod, topod_binary
from harness.slow_disk import SlowDiskTopod
from harness.wire import WireClient, four_letter
from topoctl.tool import run_tool

IMAGE_MIB = 500
LARGE = b'x' * 900_000
LARGE_WRITES_MAX = 600
WAITS = 'cannot be written until the disk has free space'


def run(*command):
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


@unittest.skipIf(os.geteuid() != 0, 'needs to mount')
class OnOwnFileSystem(unittest.TestCase):
    server_type = Topod

    def setUp(self):
        self.server = self.server_type(config=BASE_CONFIG)
        self.addCleanup(self.server.close)
        self.disk = self.server.folder / 'disk'
        self.disk.mkdir()
        self.server.data_dir = self.disk / 'data'

    def run_or_skip(self, *command):
        if not shutil.which(command[0]):
            self.skipTest(f'{command[0]} is not installed')
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            self.skipTest(f'this disk is not supported here: {done.stderr}')
        return done.stdout.strip()

    def mount_image(self, *mkfs, sector_bytes=512):
        image = self.server.folder / 'image'
        run('truncate', '-s', f'{IMAGE_MIB}M', image)
        device = self.run_or_skip('losetup', '--find', '--show', '--sector-size', str(sector_bytes),
                                  image)
        self.addCleanup(run, 'losetup', '--detach', device)
        self.run_or_skip(*mkfs, device)
        self.run_or_skip('mount', device, self.disk)
        self.addCleanup(run, 'umount', self.disk)
        self.addCleanup(self.server.kill)


class LargeSectorsTest(OnOwnFileSystem):
    server_type = SlowDiskTopod

    def setUp(self):
        super().setUp()
        self.mount_image('mkfs.xfs', '-b', 'size=16384', sector_bytes=16_384)
        self.written = {}

    def write_and_crash(self):
        """Also checks that all earlier writes are there."""
        self.server.start()
        with WireClient(self.server) as client:
            self.assertEqual({path: client.get_data(path)[0] for path in self.written},
                             self.written)
            for size in (0, 100, 5_000, 16_384, 70_000):
                path = f'/{len(self.written)}'
                self.written[path] = os.urandom(size)
                client.create(path, self.written[path])
        self.server.kill()

    def move_data(self, target):
        shutil.move(self.server.data_dir, target)
        self.server.data_dir = target

    def test_writes_survive_restarts_and_a_backup_fits_there(self):
        self.write_and_crash()
        self.write_and_crash()
        self.server.start()
        run_tool('backup', '--data-dir', self.server.data_dir, self.disk / 'backup')

    def test_a_kernel_that_does_not_report_the_alignment(self):
        self.server.environment = {'NO_STATX': '1'}
        self.write_and_crash()
        self.write_and_crash()

    def test_a_log_moves_between_sector_sizes(self):
        outside = self.server.data_dir = self.server.folder / 'outside'
        self.write_and_crash()
        for target in (self.disk / 'data', outside, self.disk / 'data'):
            self.move_data(target)
            self.write_and_crash()
        self.write_and_crash()


class FuseTest(OnOwnFileSystem):

    def test_each_acknowledged_write_follows_an_fsync_request(self):
        """With direct_io the kernel sends none for O_DSYNC."""
        if not shutil.which('bindfs') or not os.path.exists('/dev/fuse'):
            self.skipTest('needs bindfs and FUSE')
        backing, trace = self.server.folder / 'backing', self.server.folder / 'trace'
        backing.mkdir()
        with open(trace, 'wb') as output:
            daemon = subprocess.Popen(['bindfs', '-d', '-o', 'direct_io', backing, self.disk],
                                      stdout=output, stderr=output)
        self.addCleanup(daemon.wait, STOP_DEADLINE)
        # A mount namespace that another test makes meanwhile keeps the mount, and so the daemon.
        self.addCleanup(daemon.kill)
        await_that(lambda: self.disk.is_mount() or daemon.poll() is not None, 'bindfs mounts')
        if not self.disk.is_mount():
            self.skipTest(f'FUSE cannot be mounted: {trace.read_text()}')
        self.addCleanup(run, 'umount', self.disk)
        self.addCleanup(self.server.kill)
        # Only the log is there: LMDB cannot map a file with direct_io.
        self.server.data_dir = self.server.folder / 'data'
        self.server.config['dataLogDir'] = self.disk / 'log'
        self.server.start()
        with WireClient(self.server) as client:
            for number in range(20):
                before = trace.read_text().count('opcode: FSYNC (')
                client.create(f'/{number}')
                self.assertGreater(trace.read_text().count('opcode: FSYNC ('), before)


class OnFullFileSystem(OnOwnFileSystem):

    def start_on(self, kind):
        self.mount_image(f'mkfs.{kind}')
        self.server.start()
        self.client = self.enterContext(WireClient(self.server))
        self.client.create('/kept', b'kept')
        self.ballast = self.disk / 'ballast'
        self.await_spare_segment()

    def await_spare_segment(self):
        wal = self.server.data_dir / 'wal'
        await_that(lambda: len(list(wal.glob('*.seg'))) == 2, 'the next segment is prepared')

    def sync(self):
        """After a writeback, the next write to a mapped page needs space again."""
        run('sync', '-f', self.disk)

    def fill(self):
        with open(self.ballast, 'wb') as file:
            size, step = 0, 1 << 27
            while step >= 4096:
                try:
                    os.posix_fallocate(file.fileno(), size, step)
                    size += step
                except OSError:
                    step //= 2
        self.sync()

    def write_until_refused(self):
        for number in range(LARGE_WRITES_MAX):
            if error := self.client.exchange(records.create(f'/{number}', LARGE)).err:
                self.assertEqual(error, Err.SYSTEM_ERROR)
                return number
        self.fail('no write is refused')

    def assert_reads_go_on_and_writes_return(self):
        self.assertEqual(self.client.get_data('/kept')[0], b'kept')
        self.ballast.unlink()
        self.sync()
        await_that(lambda: self.client.exchange(records.set_data('/kept', b'again')).err == 0,
                   'writes are accepted again')
        self.server.restart(graceful=False)
        with WireClient(self.server) as client:
            self.assertEqual(client.get_data('/kept')[0], b'again')

    def take_snapshot(self):
        run('btrfs', 'subvolume', 'snapshot', '-r', self.disk, self.disk / 'snapshot')

    def copy_data(self):
        """Since coreutils 9, the copy shares the blocks where the file system can."""
        run('cp', '-a', '--reflink=auto', self.server.data_dir, self.disk / 'copy')

    def await_own_reserve(self):
        reserve = self.server.data_dir / 'wal' / 'space-reserve'

        def is_own():
            extents = subprocess.run(['filefrag', '-v', reserve], check=True, capture_output=True,
                                     text=True).stdout
            return 'unwritten' in extents and 'shared' not in extents

        await_that(is_own, 'the reserve shares no blocks')


class FullDiskTest(OnFullFileSystem):
    """Gets a test for each row of FULL_DISKS and each way to fill the disk."""

    def assert_serves_a_new_session(self, written):
        with WireClient(self.server) as fresh:
            for number in range(written):
                self.assertEqual(fresh.get_data(f'/{number}')[0], LARGE)
            self.assertEqual(fresh.exchange(records.delete(f'/{written - 1}')).err, 0)

    def survive(self, kind, share, is_filled_by_others):
        self.start_on(kind)
        for name in ('/old-1', '/old-2'):
            self.client.create(name, LARGE)
        if share:
            share(self)
        self.await_own_reserve()
        if is_filled_by_others:
            self.fill()
        else:
            run('fallocate', '-l', '120M', self.ballast)
        written = self.write_until_refused()
        self.assertEqual(self.client.get_data('/kept')[0], b'kept')
        self.assert_serves_a_new_session(written)

        self.server.restart(graceful=False)
        self.client = self.enterContext(WireClient(self.server))
        self.assertEqual(self.client.exchange(records.delete('/old-1')).err, 0)
        self.assertEqual(set(self.client.get_children('/')),
                         {'zookeeper', 'kept', 'old-2', *map(str, range(written - 1))})
        self.assert_reads_go_on_and_writes_return()
        self.server.stop()
        run(topod_binary(), '--verify', '--data-dir', self.server.data_dir)
        self.assertNotIn('fatal', self.server.log_text())


FULL_DISKS = {
    'ext4': ('ext4', None),
    'ext4_after_a_copy': ('ext4', OnFullFileSystem.copy_data),
    'xfs': ('xfs', None),
    'xfs_after_a_copy': ('xfs', OnFullFileSystem.copy_data),
    'btrfs': ('btrfs', None),
    'btrfs_after_a_copy': ('btrfs', OnFullFileSystem.copy_data),
    'btrfs_after_a_snapshot': ('btrfs', OnFullFileSystem.take_snapshot),
}
for disk_name, row in FULL_DISKS.items():
    for filler in ('others', 'clients'):
        setattr(FullDiskTest, f'test_{disk_name}_filled_by_{filler}',
                functools.partialmethod(FullDiskTest.survive, *row, filler == 'others'))


class FullXfsTest(OnFullFileSystem):

    def start_without_any_reserve(self):
        self.start_on('xfs')
        self.server.kill()
        self.copy_data()
        self.server.data_dir = self.disk / 'copy'
        self.fill()
        self.server.launch()
        await_log(self.server, 'waiting for disk space')
        self.server.await_start()

    def test_a_copy_without_any_reserve_starts_and_serves_once_there_is_space(self):
        self.start_without_any_reserve()
        self.assertEqual(four_letter(self.server, 'ruok'), 'imok')
        tool = ('--servers', self.server.address, '--request-timeout', '1s')
        self.assertIn('its disk is full', run_tool(*tool, 'get', '/kept', code=3).err)
        said = run_tool(*tool, 'doctor', code=7).out
        self.assertIn('no space for a single log entry', said.splitlines()[0])
        self.assertNotIn('peer ports', said)
        self.ballast.unlink()
        await_log(self.server, 'disk space is available again')
        with WireClient(self.server) as client:
            self.assertEqual(client.get_data('/kept')[0], b'kept')
            client.set_data('/kept', b'again')

    def test_read_only_mode_needs_no_space(self):
        self.server.config['readonlymode.enabled'] = 'true'
        self.start_without_any_reserve()
        await_that(lambda: four_letter(self.server, 'isro') == 'ro', 'read-only mode begins')
        with WireClient(self.server, read_only=True) as reader:
            self.assertEqual(reader.get_data('/kept')[0], b'kept')
            self.assertEqual(reader.exchange(records.create('/b')).err, Err.NOT_READ_ONLY)
        said = run_tool('--servers', self.server.address, '--request-timeout', '1s', 'doctor',
                        code=7).out
        self.assertIn('are full', said.splitlines()[0])
        self.assertNotIn('start enough members', said)
        self.ballast.unlink()
        await_log(self.server, 'disk space is available again')
        with WireClient(self.server) as client:
            client.set_data('/kept', b'again')
        self.assertEqual(four_letter(self.server, 'isro'), 'rw')

    def delete_most_on_a_full_disk(self):
        """A compaction then needs about 70 MiB, of which the file's step has 24 to 52."""
        self.server.config['logRetainBytes'] = 0
        self.start_on('xfs')
        for number in range(200):
            self.client.create(f'/{number}', LARGE)
        self.server.restart()
        self.fill()
        with WireClient(self.server) as client:
            for number in range(140):
                client.delete(f'/{number}')
        self.fill()

    def test_a_compaction_uses_the_space_of_the_files_step(self):
        self.delete_most_on_a_full_disk()
        os.truncate(self.ballast, self.ballast.stat().st_size - (55 << 20))
        await_log(self.server, 'compacted the on-disk database')

    @unittest.skipUnless(shutil.which('etcdctl'), 'etcdctl is not installed')
    def test_no_compaction_takes_the_last_space_while_a_copy_shares_the_blocks(self):
        self.delete_most_on_a_full_disk()
        self.server.stop()
        self.ballast.unlink()
        await_that(lambda: shutil.disk_usage(self.disk).free > 10 << 20, 'the space is free')
        self.copy_data()
        self.fill()
        os.truncate(self.ballast, max(0, self.ballast.stat().st_size - (100 << 20)))
        self.server.start()
        self.assertIn('no space was freed', etcdctl(self.server.address, 'defrag').stderr)
        await_log(self.server, 'a snapshot or a copy shares its blocks')
        self.assertIn('zk_compaction_frees_bytes\t0\n', four_letter(self.server, 'mntr'))
        self.assertNotIn('compacted the on-disk database', self.server.log_text())
        shutil.rmtree(self.disk / 'copy')
        await_log(self.server, 'compacted the on-disk database')

    def test_scattered_deletes_return_their_space(self):
        self.server.config['logRetainBytes'] = 0
        self.start_on('xfs')
        batches = [range(first, first + 500) for first in range(0, 90_000, 500)]
        for batch in batches:
            self.client.multi(*(records.create(f'/{number}', bytes(1_000)) for number in batch))
        for batch in batches:
            self.client.multi(*(records.delete(f'/{number}') for number in batch
                                if number % 10 >= 3))
        await_log(self.server, 'compacted the on-disk database')
        self.server.restart(graceful=False)
        with WireClient(self.server) as client:
            self.assertEqual(len(client.get_children('/')), 27_002)

    def test_doctor_says_what_a_compaction_lacks(self):
        self.delete_most_on_a_full_disk()
        await_that(lambda: 'no room to compact' in run_tool(
            '--servers', self.server.address, 'doctor', code=None).out, 'doctor reports it')
        self.ballast.unlink()
        await_log(self.server, 'compacted the on-disk database')

    @unittest.skipUnless(shutil.which('etcdctl'), 'etcdctl is not installed')
    def test_defrag_fails_on_a_full_disk_where_it_frees_nothing(self):
        self.start_on('xfs')
        self.fill()
        self.write_until_refused()
        self.assertIn('no space was freed', etcdctl(self.server.address, 'defrag').stderr)

    def test_a_backup_directory_says_when_it_keeps_free_pages(self):
        self.mount_image('mkfs.xfs')
        self.server.data_dir = self.server.folder / 'data'
        self.server.start()
        self.ballast = self.disk / 'ballast'
        self.fill()
        os.truncate(self.ballast, self.ballast.stat().st_size - (8 << 20))
        backup = ('backup', '--data-dir', self.server.data_dir)
        self.assertIn('free pages', run_tool(*backup, self.disk / 'tight').err)
        run_tool('restore', '--data-dir', self.server.folder / 'restored', self.disk / 'tight')
        self.ballast.unlink()
        await_that(lambda: shutil.disk_usage(self.disk).free > 100 << 20, 'the space is free')
        self.assertNotIn('free pages', run_tool(*backup, self.disk / 'roomy').err)


class FullBtrfsTest(OnFullFileSystem):

    def setUp(self):
        super().setUp()
        self.start_on('btrfs')

    def test_a_server_starts_there(self):
        self.server.stop()
        self.fill()
        self.server.start()
        with WireClient(self.server) as client:
            self.assertEqual(client.get_data('/kept')[0], b'kept')

    def test_filled_by_clients_after_a_snapshot(self):
        run('fallocate', '-l', '120M', self.ballast)
        self.take_snapshot()
        self.write_until_refused()
        self.assertEqual(self.client.get_data('/0')[0], LARGE)
        with WireClient(self.server) as fresh:
            self.assertEqual(fresh.exchange(records.delete('/0')).err, 0)

    def test_a_quota_refuses_writes_until_it_is_raised(self):
        """The disk still reports free space, and writes fail with EDQUOT."""
        self.run_or_skip('btrfs', 'quota', 'enable', self.disk)
        run('btrfs', 'quota', 'rescan', '-W', self.disk)
        run('btrfs', 'qgroup', 'limit', '250M', self.disk)
        written = self.write_until_refused()
        self.assertGreater(shutil.disk_usage(self.disk).free, 100 << 20)
        self.assertEqual(self.client.get_data('/kept')[0], b'kept')
        self.server.restart(graceful=False)
        with WireClient(self.server) as client:
            for number in range(written):
                self.assertEqual(client.get_data(f'/{number}')[0], LARGE)
            self.assertEqual(client.exchange(records.delete('/0')).err, 0)
            run('btrfs', 'qgroup', 'limit', 'none', self.disk)
            await_that(lambda: client.exchange(records.create('/later', LARGE)).err == 0,
                       'writes are accepted again')
        self.server.stop()
        run(topod_binary(), '--verify', '--data-dir', self.server.data_dir)

    def restart_with_copied_lock_table(self):
        """A copy-on-write lock.mdb behaves as any does on older kernels."""
        self.server.stop()
        lock, = self.server.data_dir.glob('tree.*/lock.mdb')
        shutil.copy(lock, self.disk / 'copy')
        (self.disk / 'copy').rename(lock)
        self.server.start()
        self.client = self.enterContext(WireClient(self.server))

    def test_a_lock_table_that_needs_space_waits_for_it(self):
        self.restart_with_copied_lock_table()
        self.fill()

        def waits():
            self.client.exchange(records.set_data('/kept', b'kept'))
            self.sync()
            return WAITS in self.server.log_text()

        await_that(waits, 'a checkpoint waits')
        self.write_until_refused()
        refusal = run_tool('backup', '--data-dir', self.server.data_dir,
                           self.server.folder / 'backup', code=1)
        self.assertIn('its disk is full or failing', refusal.err)
        self.assert_reads_go_on_and_writes_return()

    def test_a_server_whose_lock_table_needs_space_stops(self):
        self.restart_with_copied_lock_table()
        self.fill()
        self.write_until_refused()
        self.sync()
        process = self.server.process
        self.server.stop()
        self.assertEqual(process.returncode, 0)


class NoInodesTest(OnOwnFileSystem):

    @unittest.skipUnless(shutil.which('etcdctl'), 'etcdctl is not installed')
    def test_a_compaction_waits_for_inodes(self):
        # With these settings, the server removes no file meanwhile.
        self.server.config.update(historyDays=0, logRetainBytes=1 << 30)
        self.mount_image('mkfs.ext4', '-N', '200')
        self.server.start()
        with WireClient(self.server) as client:
            for number in range(60):
                client.create(f'/{number}', LARGE)
        self.server.restart()
        with WireClient(self.server) as client:
            client.create('/kept')
            small_files = []
            while os.statvfs(self.disk).f_favail > 2:
                small_files.append(self.disk / str(len(small_files)))
                small_files[-1].touch()
            for number in range(60):
                client.delete(f'/{number}')
        self.assertIn('inodes', etcdctl(self.server.address, 'defrag').stderr)
        self.assertEqual(list(self.server.data_dir.glob('*.new')), [])
        self.assertIn('lacks the inodes to compact',
                      run_tool('--servers', self.server.address, 'doctor', code=7).out)
        for path in small_files:
            path.unlink()
        await_log(self.server, 'compacted the on-disk database')
