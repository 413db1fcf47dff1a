"""The loop writes a lone record to the log itself, by AIO. Whatever the disk or the kernel makes of
that, it is as if the log's thread had met it."""

import errno
import pathlib
import select
import signal
import unittest

from harness import records
from harness.awaiting import await_log, await_that
from harness.cases import BASE_CONFIG
from harness.ensemble import Ensemble
from harness.server import STOP_DEADLINE
from harness.slow_disk import SlowDiskTopod
from harness.wire import Closed, WireClient, four_letter

FOR_EVER_MS = 3_600_000
SLOW_MS = 300


class LoneWriteTest(unittest.TestCase):

    def start(self, aio):
        self.server = SlowDiskTopod(config=BASE_CONFIG | {'fsync.warningthresholdms': SLOW_MS - 1})
        self.addCleanup(self.server.close)
        self.met = self.server.folder / 'met'
        self.server.environment = {'AIO': aio, 'AIO_MET': str(self.met)}
        self.server.start()
        self.writer = self.connect()
        self.writer.create('/a', b'0')
        self.answered = 0

    def connect(self):
        return self.enterContext(WireClient(self.server))

    def write_until_the_loop_does(self):
        """The log's thread may be busy, and then it writes. Returns the xid of the last write."""
        def has_met():
            nonlocal xid
            if select.select([self.writer.socket], [], [], 0)[0] and not self.met.exists():
                self.assertEqual(self.writer.receive_reply(xid).err, 0)
                self.answered += 1
                xid = send()
            return self.met.exists()

        def send():
            return self.writer.send(records.set_data('/a', b'%d' % (self.answered + 1)))

        xid = send()
        await_that(has_met, 'the loop writes')
        return xid

    def test_reads_go_on_while_the_disk_keeps_the_loop_and_nothing_is_acknowledged(self):
        self.start('alone')
        reader = self.connect()
        self.server.slow_down(FOR_EVER_MS)
        self.write_until_the_loop_does()
        for _ in range(100):
            self.assertEqual(reader.get_data('/a')[0], b'%d' % self.answered)
        self.assertEqual(four_letter(self.server, 'ruok'), 'imok')
        self.assertEqual(select.select([self.writer.socket], [], [], 0)[0], [])

    def test_slow_ones_are_counted_and_warned_of_and_the_thread_takes_over(self):
        self.start('alone')
        self.server.slow_down(SLOW_MS)
        xid = self.write_until_the_loop_does()
        self.assertEqual(self.writer.receive_reply(xid).err, 0)
        await_log(self.server, 'a flush took long')
        figures = dict(line.split('\t') for line in four_letter(self.server, 'mntr').splitlines())
        self.assertGreaterEqual(float(figures['zk_max_fsynctime']), SLOW_MS)
        slow = 1
        for _ in range(20):
            self.met.unlink(missing_ok=True)
            self.writer.set_data('/a', b'later')
            slow += self.met.exists()
        self.assertLessEqual(slow, 3)

    def test_one_that_fails_ends_the_process_and_is_not_acknowledged(self):
        self.start('alone')
        self.server.fail(errno.EIO, '/wal/')
        xid = self.write_until_the_loop_does()
        with self.assertRaises((Closed, ConnectionError)):
            self.writer.receive_reply(xid)
        self.assertEqual(self.server.process.wait(STOP_DEADLINE), -signal.SIGABRT)
        self.assertRegex(self.server.log_text(), 'why="write .*/wal/.*: Input/output error"')
        self.server.recover()
        self.server.restart(graceful=False)
        self.assertEqual(self.connect().get_data('/a')[0], b'%d' % self.answered)

    def test_a_leader_does_without_aio_which_would_hide_its_death(self):
        def has_aio(member):
            return '/[aio]' in pathlib.Path(f'/proc/{member.pid}/maps').read_text()

        def only_followers_have_it():
            leader = ensemble.leader()
            return all(has_aio(member) != (member is leader) for member in ensemble.alive)

        with Ensemble(3) as ensemble:
            if not any(map(has_aio, ensemble.members)):
                self.skipTest('this kernel refuses AIO')
            await_that(only_followers_have_it, 'the leader ends its AIO')
            ensemble.leader().kill()
            await_that(only_followers_have_it, 'the next one does')

    def test_without_aio_all_is_written_and_all_are_answered(self):
        for aio in ('unknown', 'refused'):
            with self.subTest(aio):
                self.start(aio)
                watchers = [self.connect() for _ in range(10)]
                for number in range(300):
                    for watcher in watchers:
                        watcher.get_data('/a', watch=True)
                    self.writer.set_data('/a', b'%d' % number)
                for watcher in watchers:
                    watcher.ping()
                    self.assertEqual(len(watcher.take_events()), 300)
                self.server.restart(graceful=False)
                self.assertEqual(self.connect().get_data('/a')[0], b'299')
