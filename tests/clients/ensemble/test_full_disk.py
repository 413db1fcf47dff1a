"""A full disk: on the leader another one leads, on a follower nobody notices. On all of them reads,
sessions and deletes go on, and with space everything comes back by itself.

A server's data lie in a file system of their own, so this needs the right to mount (root). It is
tmpfs, or what DISK_FS names: xfs or btrfs, in a file.
"""

import os
import pathlib
import subprocess
import tempfile
import unittest
import urllib.error
import urllib.request

from harness import records
from harness.awaiting import await_log, await_that
from harness.codes import Err
from harness.ensemble import Ensemble
from harness.server import LOOPBACK, Topod, free_port
from harness.wire import WireClient
from topoctl.tool import run_tool

from .writer import WINDOW, Writer

DISK_FS = os.environ.get('DISK_FS', 'tmpfs')
DISK_MIB = 400
OWN_MIB = 400  # of other file systems, which take some of it for themselves
# Each is 900 kB; the log and the tree have prepared some of their space before the disk is full.
WRITES_MAX = 600 if DISK_FS == 'tmpfs' else 1_000
DATA = b'x' * 900_000
# Of short ones, and how many are under way at once.
SHORT_WRITES_MAX = 1_000_000
UNDER_WAY = 500


def can_mount():
    with tempfile.TemporaryDirectory() as folder:
        done = subprocess.run(['mount', '-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', folder],
                              capture_output=True, check=False)
        if done.returncode == 0:
            subprocess.run(['umount', folder], check=True)
        return done.returncode == 0


def lacks_space(server):
    """By the last that it has said of it."""
    text = server.log_text()
    return text.rfind('the disk is full') > text.rfind('disk space is available again')


class Disk:
    """The file system that a server's data lie in."""

    def __init__(self, server, kind=DISK_FS):
        self.folder = pathlib.Path(server.data_dir)
        files = {path: path.read_text() for path in self.folder.iterdir()}
        if kind == 'tmpfs':
            what = ['-t', 'tmpfs', '-o', f'size={DISK_MIB}m', 'tmpfs']
        else:
            image = self.folder.with_suffix('.img')
            subprocess.run(['truncate', '-s', f'{DISK_MIB + OWN_MIB}M', image], check=True)
            subprocess.run([f'mkfs.{kind}', image], check=True, stdout=subprocess.DEVNULL)
            what = ['-o', 'loop', image]
        subprocess.run(['mount', *what, self.folder], check=True)
        for path, text in files.items():
            path.write_text(text)

    def unmount(self):
        subprocess.run(['umount', self.folder], check=True)

    @property
    def ballast(self):
        return self.folder / 'lost+found'

    def fill(self):
        with open(self.ballast, 'wb') as file:
            size, step = 0, 1 << 27
            while step >= 4096:
                try:
                    os.posix_fallocate(file.fileno(), size, step)
                    size += step
                except OSError:
                    step //= 2

    def free(self):
        self.ballast.unlink()


@unittest.skipUnless(can_mount(), 'file systems cannot be mounted here')
class FullDiskTest(unittest.TestCase):

    def setUp(self):
        self.ensemble = Ensemble(3)
        self.addCleanup(self.ensemble.close)
        self.disks = {}
        for member in self.ensemble.members:
            self.disks[member.number] = disk = Disk(member)
            self.addCleanup(disk.unmount)
            self.addCleanup(member.kill)
        self.ensemble.start()

    def fill(self, member, client):
        self.disks[member.number].fill()
        self.use_up_space(member, client)

    def use_up_space(self, member, client):
        """Writes until this member says that there is none.

        The tree must grow: the log goes on in segments that it no longer needs. The last write may
        be refused, if a member with space is late for the new leader.
        """
        for number in range(len(client.get_children('/large')), WRITES_MAX):
            if lacks_space(member):
                return
            if error := client.exchange(records.create(f'/large/{number}', DATA)).err:
                self.assertEqual(error, Err.SYSTEM_ERROR)
                self.assertIn('the disk is full', member.log_text())
                return
            self.keep_in_step(member)
        self.fail(f'{WRITES_MAX} writes, and the disk of {member.number} has still space')

    def keep_in_step(self, *members):
        """Who falls far behind needs a whole tree, and a full disk has no space for that."""
        for member in members:
            with WireClient(member) as client:
                client.sync()

    def test_of_the_leader(self):
        full = self.ensemble.leader()
        other = self.ensemble.others(full)[0]
        with WireClient(full) as own, WireClient(other) as client:
            client.create('/large', b'')
            self.fill(full, client)

            def another_leads():
                if self.ensemble.leader() is not full:
                    return True
                # A checkpoint may have freed log before the others have voted.
                self.use_up_space(full, client)
                return False

            self.ensemble.await_that(another_leads, 'another one leads')
            self.ensemble.await_all_serve()
            self.ensemble.await_that(
                lambda: client.exchange(records.set_data('/large', b'')).err == 0,
                'those with space are a quorum')
            writer = Writer(other, '/w')
            self.addCleanup(writer.close)
            writer.start()
            self.ensemble.await_that(
                lambda: writer.failure or writer.answered >= 4 * WINDOW, 'the others go on')
            writer.finish()
            self.assertEqual(own.get_data('/large/0')[0], DATA)
            own.set_data('/large', b'what the others have room for')
            self.disks[full.number].free()
            self.ensemble.await_that(lambda: not lacks_space(full), 'there is space')

    def test_of_a_follower(self):
        leader = self.ensemble.leader()
        full = self.ensemble.others(leader)[0]
        with WireClient(full) as own, WireClient(leader) as client:
            client.create('/large', b'')
            elections = leader.figures()['election_count']
            self.fill(full, client)
            writer = Writer(leader, '/w')
            self.addCleanup(writer.close)
            writer.start()
            self.ensemble.await_that(
                lambda: writer.failure or writer.answered >= 4 * WINDOW, 'the others go on')
            writer.finish()
            self.assertEqual(leader.figures()['election_count'], elections)
            own.set_data('/large', b'what the others have room for')
            self.assertEqual(own.get_data('/large/0')[0], DATA)
            self.disks[full.number].free()
            self.ensemble.await_that(lambda: not lacks_space(full), 'there is space')

    def test_of_a_follower_that_needs_a_whole_tree_makes_it_wait_for_space(self):
        leader = self.ensemble.leader()
        full = self.ensemble.others(leader)[0]
        full.stop()
        first_segment = min((leader.data_dir / 'wal').glob('*.seg'))
        with WireClient(leader) as client:
            client.create('/large', b'')
            for number in range(20):
                client.create(f'/large/{number}', DATA)
            await_that(lambda: client.exchange(records.set_data('/large', DATA)).err == 0
                       and not first_segment.exists(), 'the leader drops what the follower lacks')
        disk = self.disks[full.number]
        disk.fill()
        # Some of the snapshot fits, so one of its writes is short.
        os.truncate(disk.ballast, disk.ballast.stat().st_size - (1 << 20))
        full.launch()
        await_log(full, lambda text: 'discarded a received snapshot' in text or not full.is_alive())
        self.assertRegex(full.log_text(), 'discarded a received snapshot.*No space left')

        def first_finding():
            return run_tool('--servers', self.ensemble.hosts, 'doctor', code=7).out.splitlines()[0]

        await_that(lambda: "no room for the leader's snapshot of about" in first_finding(),
                   first_finding)
        self.disks[full.number].free()
        self.ensemble.await_all_serve()
        with WireClient(full) as own:
            self.assertEqual(own.get_data('/large')[0], DATA)

    def test_of_all_members_leaves_them_deletes_and_sessions_and_deletes_make_space(self):
        leader = self.ensemble.leader()
        with WireClient(leader) as client:
            client.create('/large', b'')
            for disk in self.disks.values():
                disk.fill()
            written = fill_with_data(client, lambda: self.keep_in_step(*self.ensemble.members))
            for member in self.ensemble.members:
                with WireClient(member) as fresh:
                    self.assertEqual(fresh.exchange(records.delete(f'/large/{written}')).err, 0)
                    written -= 1
        with WireClient(self.ensemble.members[0]) as client:
            delete_data(client, range(written // 2))
            self.ensemble.await_that(
                lambda: client.exchange(records.set_data('/large', DATA)).err == 0,
                'the disks are as full as before, but there is space within the files')


def fill_with_data(client, after_each=lambda: None):
    """Until a write is refused; returns the number of the last one that was not."""
    for number in range(len(client.get_children('/large')), WRITES_MAX):
        error = client.exchange(records.create(f'/large/{number}', DATA)).err
        if error:
            if error != Err.SYSTEM_ERROR:
                raise AssertionError(f'write {number} was refused with {error}')
            return number - 1
        after_each()
    raise AssertionError(f'{WRITES_MAX} writes, and there is still space')


def delete_data(client, numbers):
    for number in numbers:
        error = client.exchange(records.delete(f'/large/{number}')).err
        if error:
            raise AssertionError(f'delete {number} was refused with {error}')


def exchange_all(client, requests):
    """Sends them all, then returns their errors."""
    client.send_all(requests)
    return [client.receive_reply().err for _ in requests]


@unittest.skipUnless(can_mount(), 'file systems cannot be mounted here')
class OneServerTest(unittest.TestCase):

    def setUp(self):
        self.admin_port = free_port()
        self.server = Topod(config={'admin.serverPort': self.admin_port,
                                    '4lw.commands.whitelist': '*', 'maxSessionTimeout': 60_000})
        self.addCleanup(self.server.close)
        self.disk = Disk(self.server)
        self.addCleanup(self.disk.unmount)
        self.addCleanup(self.server.kill)
        self.server.start()

    def tool(self, *arguments, **named):
        return run_tool('--servers', self.server.address, *arguments, **named)

    def test_the_history_survives_low_space_and_yields_to_a_full_disk(self):
        def has_history(kind):
            return any((self.disk.folder / 'history').glob(f'{kind}-*[0-9]'))

        await_that(lambda: has_history('base'), 'the first base')
        with WireClient(self.server) as client:
            for name in ('/a', '/b'):
                client.create(name, os.urandom(len(DATA)))
        self.server.restart()
        await_that(lambda: has_history('log'), 'the writes are archived')
        with open(self.disk.ballast, 'wb') as ballast:
            os.posix_fallocate(ballast.fileno(), 0, 200 << 20)
        await_log(self.server, 'the history is paused')
        self.assertTrue(has_history('base') and has_history('log'))
        with WireClient(self.server) as client:
            # A checkpoint may free space before the archiver sees the full disk, so writes go on.
            def has_yielded():
                for _ in range(WRITES_MAX):
                    if client.exchange(records.create(f'/{client.stat("/").cversion}', DATA)).err:
                        break
                return not has_history('base')
            await_that(has_yielded, 'the history is removed')

    def test_a_wal_without_a_next_segment_does_not_wait_for_the_checkpoint_interval(self):
        def segments():
            return sorted((self.disk.folder / 'wal').glob('*.seg'))

        self.server.config['checkpointIntervalMs'] = 3_600_000
        self.server.restart()
        await_that(lambda: len(segments()) == 2, 'the second segment is prepared')
        first = segments()[0]
        with WireClient(self.server) as client:
            client.create('/large', b'')
            self.disk.fill()
            for _ in range(first.stat().st_size // len(DATA) + 2):
                client.set_data('/large', DATA)
            await_that(lambda: not first.exists(), 'the first segment is reused')

    def ready(self):
        try:
            with urllib.request.urlopen(f'http://{LOOPBACK}:{self.admin_port}/readyz') as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()

    def assert_says(self, refuses_writes):
        """What the server and its tools say is what is so now."""
        status, text = self.ready()
        self.assertEqual((status, 'all writes except deletes are refused' in text),
                         (200, refuses_writes), text)
        self.assertEqual(self.tool('status', '-o', 'json').json[0]['refusesWrites'],
                         refuses_writes)
        self.assertEqual(', no writes' in self.tool('status').out, refuses_writes)
        # While writes are accepted, the exit code depends on how much space is left.
        findings = self.tool('doctor', code=None)
        self.assertIn(findings.code, [7] if refuses_writes else [0, 7])
        self.assertEqual('refuses all writes except deletes' in findings.out, refuses_writes)

    def fill_for_good(self, client):
        """As fill_with_data; None if it has found space again, as it may behind a checkpoint."""
        def times_found():
            return self.server.log_text().count('disk space is available again')

        before = times_found()
        written = fill_with_data(client)
        try:
            self.assert_says(refuses_writes=True)
            refused = self.tool('put', f'/large/{written + 1}', '-f', '-', stdin=DATA, code=1).err
        except AssertionError:
            if times_found() == before:
                raise
            return None
        self.assertIn('a disk or its memory is full: run `topoctl doctor`', refused)
        return written

    def test_filled_by_clients_is_emptied_by_clients_without_a_restart(self):
        with WireClient(self.server) as client:
            client.create('/large', b'')
            self.assert_says(refuses_writes=False)
            written = await_that(lambda: self.fill_for_good(client), 'the disk stays full')
            self.assertEqual(client.get_data(f'/large/{written}')[0], DATA)
        # Comes anew, as everybody must who wants to delete something.
        self.tool('rm', f'/large/{written}')
        with WireClient(self.server) as client:
            delete_data(client, range(written // 2))
            self.await_space(client, DATA)
            self.assert_says(refuses_writes=False)
            # So it goes on, and a restart finds all of it.
            delete_data(client, range(written // 2, written))
        self.server.restart(graceful=False)
        with WireClient(self.server) as client:
            self.assertEqual(client.get_children('/large'), ['again'])

    def await_space(self, client, data):
        await_that(lambda: client.exchange(records.create('/large/again', data)).err == 0,
                   lambda: f'there is space; {self.server.log_text()[-2000:]}')

    def fill_and_empty_fast(self, data):
        """Many requests are under way at any time, also when the disk is found to be full."""
        with WireClient(self.server) as client:
            client.create('/large', b'')
            self.disk.fill()
            names = []
            for first in range(0, SHORT_WRITES_MAX, UNDER_WAY):
                some = [f'/large/{number}' for number in range(first, first + UNDER_WAY)]
                errors = exchange_all(client, [records.create(name, data) for name in some])
                names += [name for name, error in zip(some, errors) if not error]
                if any(errors):
                    break
            self.assertEqual(set(errors) | {0}, {0, Err.SYSTEM_ERROR}, f'after {len(names)}')
            oldest = names[:len(names) // 2]
            for first in range(0, len(oldest), UNDER_WAY):
                some = oldest[first:first + UNDER_WAY]
                errors = exchange_all(client, [records.delete(name) for name in some])
                self.assertEqual(set(errors), {0}, f'delete {first} and on')
            self.await_space(client, data)

    def test_of_small_znodes_is_emptied_as_fast_as_it_was_filled(self):
        self.fill_and_empty_fast(b'x' * 300)

    def test_of_znodes_of_several_rows_is_emptied_as_fast_as_it_was_filled(self):
        self.fill_and_empty_fast(b'x' * 3_000)


@unittest.skipUnless(can_mount(), 'file systems cannot be mounted here')
class SmallerThanTheTree(unittest.TestCase):

    def test_the_space_that_is_free_after_a_restart_is_used(self):
        """XFS wants as much free space as it is asked for, though the file may have it already."""
        server = Topod(config={'logRetainBytes': 0, 'maxSessionTimeout': 60_000})
        self.addCleanup(server.close)
        disk = Disk(server, 'xfs')
        self.addCleanup(disk.unmount)
        self.addCleanup(server.kill)
        server.start()
        with WireClient(server) as client:
            client.create('/large')
            for number in range(200):
                client.create(f'/large/{number}', DATA)
        server.stop()
        space = os.statvfs(server.data_dir)
        with open(disk.ballast, 'wb') as file:
            os.posix_fallocate(file.fileno(), 0, space.f_bavail * space.f_bsize - 100 * 2**20)
        server.start()
        with WireClient(server) as client:
            for number in range(20):
                client.create(f'/{number}', DATA)
