"""A write or flush of the log that fails ends the process, unless it only lacks space. Nothing is
acknowledged after it, and what was acknowledged before is there at the next start."""

import errno
import re
import select
import signal
import unittest

from harness import records
from harness.awaiting import await_log, await_that
from harness.cases import BASE_CONFIG
from harness.codes import Err
from harness.ensemble import Ensemble
from harness.server import STOP_DEADLINE
from harness.slow_disk import SlowDiskMember, SlowDiskTopod
from harness.wire import Closed, WireClient, four_letter

WRITES = 200
LOG = '/wal/'
SLOW_MS = 300
HANGS_MS = 3_600_000


def await_end(server):
    """The exit status of a process that ends by itself."""
    status = server.process.wait(STOP_DEADLINE)
    server.process = None
    return status


class FailingDiskTest(unittest.TestCase):

    def assert_ended_by_its_disk(self, server):
        self.assertEqual(await_end(server), -signal.SIGABRT)
        self.assertNotIn('stack trace', server.log_text())
        self.assertRegex(server.log_text(),
                         'error log: fatal error, exiting why="(write|sync) '
                         f'{re.escape(str(server.data_dir))}{LOG}[^:]*: Input/output error"\n')

    @staticmethod
    def count_answers(client, xids):
        """How many of these are acknowledged before the connection ends."""
        answered = 0
        try:
            for xid in xids:
                if client.receive_reply(xid).err:
                    raise AssertionError(f'write {xid} is refused')
                answered += 1
        except (Closed, ConnectionError):
            pass
        return answered

    def test_of_one_server(self):
        server = SlowDiskTopod(config=BASE_CONFIG)
        self.addCleanup(server.close)
        server.start()
        with WireClient(server) as client:
            client.create('/a')
            for number in range(WRITES):
                client.create(f'/a/{number:06}')
            server.fail(errno.EIO, LOG)
            xids = client.send_all([records.create(f'/a/{WRITES + number:06}')
                                    for number in range(WRITES)])
            self.assertEqual(self.count_answers(client, xids), 0)
        self.assert_ended_by_its_disk(server)
        server.recover()
        server.start()
        with WireClient(server) as client:
            present = sorted(client.get_children('/a'))
            self.assertGreaterEqual(len(present), WRITES)
            self.assertEqual(present, [f'{number:06}' for number in range(len(present))])
            client.create('/a/goes-on')

    def test_of_one_member_of_three(self):
        ensemble = Ensemble(3, make_member=SlowDiskMember)
        self.addCleanup(ensemble.close)
        ensemble.start()
        for name in ('leader', 'follower'):
            with self.subTest(name):
                leader = ensemble.leader()
                failing = leader if name == 'leader' else ensemble.others(leader)[0]
                with WireClient(failing) as own, WireClient(ensemble.others(failing)[0]) as other:
                    own.create(f'/{name}')
                    failing.fail(errno.EIO, LOG)
                    xids = own.send_all([records.create(f'/{name}/{number:06}')
                                         for number in range(WRITES)])
                    # In one session and without a pause.
                    for number in range(WRITES):
                        other.create(f'/{name}/other-{number:06}')
                    # A member answers what is durable on its own disk.
                    self.assertEqual(self.count_answers(own, xids), 0)
                self.assert_ended_by_its_disk(failing)
                failing.recover()
                failing.start()
                with WireClient(failing) as client:
                    client.sync()
                    present = set(client.get_children(f'/{name}'))
                self.assertLessEqual({f'other-{number:06}' for number in range(WRITES)}, present)


class NoSpaceTest(unittest.TestCase):
    """No durable write succeeds, although the file system reports free space, as under a quota."""

    def test_a_write_waits_unacknowledged_and_the_server_restarts(self):
        server = SlowDiskTopod(config=BASE_CONFIG)
        self.addCleanup(server.close)
        server.start()
        with WireClient(server) as writer, WireClient(server) as other:
            writer.create('/a', b'old')
            server.fail(errno.EDQUOT, str(server.data_dir))
            xid = writer.send(records.set_data('/a', b'new'))
            await_log(server, 'the reserve is used up')
            self.assertEqual(other.exchange(records.create('/b')).err, Err.SYSTEM_ERROR)
            self.assertEqual(other.get_data('/a')[0], b'old')
            self.assertEqual(select.select([writer.socket], [], [], 0)[0], [])
            server.recover()
            self.assertEqual(writer.receive_reply(xid).err, 0)
            await_that(lambda: other.exchange(records.create('/b')).err == 0, 'writes resume')
        server.kill()
        server.fail(errno.ENOSPC, str(server.data_dir))
        # Here even the fsync fails by which a start makes sure of the log that it has read.
        server.launch()
        await_log(server, 'the start waits')
        server.recover()
        server.await_start()
        with WireClient(server) as client:
            self.assertEqual(client.get_data('/a')[0], b'new')


class SlowDiskTest(unittest.TestCase):

    def setUp(self):
        self.server = SlowDiskTopod(config=BASE_CONFIG | {'fsync.warningthresholdms': SLOW_MS - 1})
        self.addCleanup(self.server.close)
        self.server.start()
        self.writer = self.enterContext(WireClient(self.server))
        self.writer.create('/a', b'old')

    def test_reads_go_on_while_a_write_hangs_and_it_is_not_acknowledged(self):
        reader = self.enterContext(WireClient(self.server))
        self.server.slow_down(HANGS_MS)
        self.writer.send(records.set_data('/a', b'new'))
        for _ in range(100):
            self.assertEqual(reader.get_data('/a')[0], b'old')
        self.assertEqual(four_letter(self.server, 'ruok'), 'imok')
        self.assertEqual(select.select([self.writer.socket], [], [], 0)[0], [])

    def test_a_slow_write_is_logged_and_counted(self):
        self.server.slow_down(SLOW_MS)
        self.writer.set_data('/a', b'new')
        await_log(self.server, 'slow fsync')
        metrics = dict(line.split('\t') for line in four_letter(self.server, 'mntr').splitlines())
        self.assertGreaterEqual(float(metrics['zk_max_fsynctime']), SLOW_MS)
