"""The event loop touches no file, so a file system that hangs delays no read and no command."""

import os
import re
import shutil
import signal
import subprocess
import unittest

from harness import records
from harness.awaiting import await_log, await_that
from harness.cases import BASE_CONFIG
from harness.ensemble import Ensemble
from harness.server import STOP_DEADLINE, Topod, free_port
from harness.wire import WireClient, four_letter
from monitoring.members import MonitoredMember, get
from wire.test_four_letter import ALL_WORDS, STMK_TAIL

# A path as an argument, or a descriptor of a file. Standard error is the test's own log file.
TOUCHES_A_FILE = re.compile(r'"/|AT_FDCWD|\b(?!2<)\d+</')
FIRST_SEGMENT = '0000000000000001.seg'
LARGE = bytes(900_000)
LARGE_WRITES_MAX = 400
# Longer than every periodic task of the loop: the flight recorder has the longest, with 5 s.
HANG_MS = 6_000


def ask_everything(server, status_port, metrics_port):
    for word in ALL_WORDS + ['past']:
        four_letter(server, word, STMK_TAIL if word == 'stmk' else b'')
    routes = re.findall(r'href="([^"]+)"', get(status_port, '/commands')[1])
    answers = [get(status_port, route) for route in routes + ['/healthz', '/readyz']]
    return [status for status, _ in answers + [get(metrics_port, '/metrics')]]


def uptime_ms(server):
    return int(re.search(r'zk_uptime\t(\d+)', four_letter(server, 'mntr'))[1])


class SystemCallsTest(unittest.TestCase):
    maxDiff = None

    def trace(self, member):
        """Attaches to the main thread, which runs the loop. Returns a function that detaches."""
        calls, messages = member.folder / 'calls', member.folder / 'strace'
        with open(messages, 'wb') as output:
            strace = subprocess.Popen(['strace', '-y', '-s', '0', '-o', calls,
                                       '-p', str(member.pid)], stderr=output)

        def detach():
            strace.terminate()
            strace.wait(STOP_DEADLINE)
            return calls.read_text().splitlines() if calls.exists() else []
        self.addCleanup(detach)
        await_that(lambda: 'attached' in messages.read_text() or strace.poll() is not None,
                   'strace attaches')
        if strace.poll() is not None:
            self.skipTest(f'processes cannot be traced here: {messages.read_text()}')
        return detach

    @unittest.skipUnless(shutil.which('strace'), 'needs strace')
    def test_commands_routes_a_snapshot_and_a_reload_touch_no_file(self):
        ensemble = self.enterContext(Ensemble(
            3, config={'logRetainBytes': 0, 'checkpointIntervalMs': 100},
            make_member=MonitoredMember))
        leader = ensemble.leader()
        behind, other = ensemble.others(leader)
        behind.stop()
        with WireClient(leader) as client:
            client.create('/large')
            for _ in range(LARGE_WRITES_MAX):
                if not (leader.data_dir / 'wal' / FIRST_SEGMENT).exists():
                    break
                client.set_data('/large', LARGE)
        await_that(lambda: not any((member.data_dir / 'wal' / FIRST_SEGMENT).exists()
                                   for member in (leader, other)), 'the logs are trimmed')
        # A start reads files, so the trace begins after it, and before the snapshot can.
        leader.pause()
        other.pause()
        behind.launch()
        await_that(behind.port_file.exists, 'its loop runs')
        detach_behind = self.trace(behind)
        other.resume()
        leader.resume()
        detach_leader = self.trace(leader)
        ensemble.await_all_serve()
        self.assertIn('receiving a snapshot', behind.log_text())
        await_that(lambda: not (behind.data_dir / 'tree.1').exists(), 'the old tree is removed')

        began_ms = uptime_ms(behind)
        for member in behind, leader:
            with WireClient(member) as client:
                client.set_data('/large', b'small')
                client.get_data('/large', watch=True)
                statuses = ask_everything(member, member.status_port, member.metrics_port)
            self.assertEqual(set(statuses), {200})
            member.process.send_signal(signal.SIGHUP)
            await_log(member, 'configuration reloaded')
        await_that(lambda: uptime_ms(behind) > began_ms + HANG_MS, 'the timers have run', poll_s=1)
        for calls in detach_behind(), detach_leader():
            self.assertTrue(any(call.startswith('epoll_wait') for call in calls))
            self.assertEqual([call for call in calls if TOUCHES_A_FILE.search(call)], [])


@unittest.skipUnless(os.geteuid() == 0 and shutil.which('bindfs') and os.path.exists('/dev/fuse'),
                     'needs root, bindfs and FUSE')
class StoppedFileSystemTest(unittest.TestCase):

    def test_reads_and_commands_are_answered_while_a_write_waits(self):
        status_port, metrics_port = free_port(), free_port()
        server = Topod(config=BASE_CONFIG | {'admin.serverPort': status_port,
                                             'metricsProvider.httpPort': metrics_port,
                                             'metricsProvider.httpHost': '127.0.0.1'})
        self.addCleanup(server.close)
        backing = server.folder / 'backing'
        backing.mkdir()
        daemon = subprocess.Popen(['bindfs', '-f', '-o', 'attr_timeout=0,entry_timeout=0', backing,
                                   server.data_dir], stderr=subprocess.DEVNULL)
        self.addCleanup(daemon.wait, STOP_DEADLINE)
        # A mount namespace that another test makes meanwhile keeps the mount, and so the daemon.
        self.addCleanup(daemon.kill)
        await_that(lambda: server.data_dir.is_mount() or daemon.poll() is not None, 'bindfs mounts')
        if not server.data_dir.is_mount():
            self.skipTest('FUSE cannot be mounted')
        self.addCleanup(subprocess.run, ['umount', server.data_dir], check=True)
        self.addCleanup(server.kill)
        self.addCleanup(daemon.send_signal, signal.SIGCONT)
        server.start()
        reader = self.enterContext(WireClient(server))
        writer = self.enterContext(WireClient(server))
        writer.create('/a', b'before')

        daemon.send_signal(signal.SIGSTOP)
        os.waitpid(daemon.pid, os.WUNTRACED)
        xid = writer.send(records.set_data('/a', b'after'))
        began_ms = uptime_ms(server)

        def has_served_throughout():
            self.assertEqual(reader.get_data('/a')[0], b'before')
            self.assertEqual(set(ask_everything(server, status_port, metrics_port)), {200})
            return uptime_ms(server) > began_ms + HANG_MS
        await_that(has_served_throughout, 'the timers have run', poll_s=0.5)
        daemon.send_signal(signal.SIGCONT)
        writer.receive_reply(xid)
        self.assertEqual(reader.get_data('/a')[0], b'after')
