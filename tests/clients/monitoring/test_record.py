"""What a server writes down about itself, by the word `past`, in its files and by HTTP."""

import base64
import hashlib
import json
import subprocess
import unittest

from harness import records
from harness.awaiting import await_that
from harness.codes import Flags
from harness.ensemble import Ensemble
from harness.server import Topod, free_port
from harness.wire import WireClient, four_letter

from .members import get


def lines_of(text):
    return [json.loads(line) for line in text.splitlines() if line.strip()]


def past(server, argument=' 0\n'):
    return lines_of(four_letter(server, 'past', argument.encode()))


def events(lines):
    """Without those that a busy machine causes."""
    return [line['event'] for line in lines
            if line.get('event') not in (None, 'paused', 'flush.slow')]


def on_disk(server):
    """Whole lines: the server may be writing."""
    text = (server.data_dir / 'record').read_text()
    return [line for line in text.splitlines() if line.endswith('}')]


def used(lines, who, measure):
    return sum(client.get(measure, 0) for line in lines if 'look' not in line
               for client in line.get('clients', []) if client['who'] == who)


class Record(unittest.TestCase):

    def test_after_a_kill_it_goes_on_and_has_the_minute_before(self):
        with Topod(config={'logLevel': 'error'}) as server:
            with WireClient(server) as client:
                for number in range(20):
                    client.create(f'/n{number}')
            await_that(lambda: any('"znodes":24' in line for line in on_disk(server)),
                       'the unfinished minute is in the file')
            server.restart(graceful=False)
            server.restart()
            lines = past(server)
            self.assertEqual(events(lines), ['start', 'start', 'stop', 'start'])
            self.assertEqual(used(lines, '127.0.0.1', 'znodes'), 20)
            self.assertEqual(used(lines, '127.0.0.1', 'requests'), 21)
            self.assertEqual(used(lines, '127.0.0.1', 'left'), 1)
            self.assertEqual(lines[0]['file'], str(server.data_dir / 'record'))
            self.assertEqual(events(past(server, '')), events(lines))
            self.assertEqual(events(past(server, f' {lines[0]["now"] + 3_600_000}\r\n')), [])
            self.assertIn('past takes a time', four_letter(server, 'past', b' 03:00\n'))

    def test_a_download_has_no_data_password_hash_or_deep_path(self):
        port = free_port()
        config = {'admin.serverPort': port, 'metricsPathDepth': 2, 'audit.enable': 'true'}
        with Topod(config=config) as server, WireClient(server) as client:
            client.auth('digest', b'report:sesame')
            for path in '/a', '/a/b', '/a/b/hidden', '/a/b/hidden/leaf':
                client.create(path, b'payload')
            for _ in range(200):
                client.get_data('/a/b/hidden/leaf')
            await_that(lambda: any('"path":"/a/b"' in line and 'digest:report' in line
                                   for line in on_disk(server)), 'the reads are in the file')
            status, text = get(port, '/record')
            self.assertEqual(status, 200)
            self.assertIn('"who":"127.0.0.1 digest:report"', text)
            digest = base64.b64encode(hashlib.sha1(b'report:sesame').digest()).decode()
            for secret in 'sesame', digest[:10], 'payload', 'hidden':
                self.assertNotIn(secret, text + four_letter(server, 'past'))

    def test_failures_are_recorded_with_their_clients_and_a_lock_wait_with_its_path(self):
        def failures():
            return {(one['what'], one.get('op')): one
                    for line in past(server) if 'look' not in line
                    for one in line.get('failures', [])}

        lock = '/a/b/c/commerce/locks'
        with Topod(config={'jute.maxbuffer': 10_000}) as server, WireClient(server) as client:
            for end in 2, 4, 6, 15, len(lock):
                client.create(lock[:end])
            for _ in range(2):
                client.create(f'{lock}/lock-', flags=Flags.EPHEMERAL_SEQUENTIAL)
            client.create('/a/b/c/closed', acl=records.READ_ONLY_ACL)
            client.exchange(records.set_data('/a/b/c/closed', b''))
            await_that(lambda: ('noAuth', 'setData') in failures(), 'the denial is recorded')
            self.assertEqual(failures()['noAuth', 'setData']['path'], '/a/b/c')
            self.assertRegex(server.log_text(), 'denied a request.*path=/a/b/c/closed')
            with WireClient(server) as large:
                large.auth('digest', b'report:sesame')
                large.send(records.set_data('/a/b', b'x' * 20_000))
                await_that(lambda: ('tooLarge', 'setData') in failures(), 'the size is recorded')
            failure = failures()['tooLarge', 'setData']
            self.assertEqual((failure['who'], failure['path']), ('127.0.0.1 digest:report', '/a/b'))
            self.assertGreater(failure['bytes'], 20_000)
            wait = await_that(lambda: past(server)[-1].get('lockWait'), 'the wait is recorded')
            self.assertEqual((wait['path'], wait['waiters'], int(wait['holder'], 16)),
                             (lock, 1, client.session_id))

    def test_several_locks_are_recorded_but_only_one_queue_that_may_be_an_election(self):
        def recorded():
            line = past(server)[-1]
            waits = [line.get('lockWait', {}), *line.get('moreLockWaits', [])]
            return [wait.get('path') for wait in waits]

        with Topod() as server, WireClient(server) as client:
            for queue in '/scheduler', '/master', '/locks', '/mutex':
                client.create(queue)
                for _ in range(2):
                    client.create(f'{queue}/lock-', flags=Flags.EPHEMERAL_SEQUENTIAL)
            await_that(lambda: '/mutex' in recorded(), 'the last wait is recorded')
            self.assertEqual(recorded(), ['/locks', '/mutex', '/scheduler'])

    def test_a_whitelist_without_the_word_closes_both_ways(self):
        port = free_port()
        with Topod(config={'admin.serverPort': port, '4lw.commands.whitelist': 'ruok'}) as server:
            self.assertIn('not in the whitelist', four_letter(server, 'past'))
            self.assertEqual(get(port, '/record')[0], 403)

    def test_a_start_that_fails_is_written_down_but_not_beside_a_server_that_runs(self):
        with Topod() as server, Topod() as other:
            def start_on(port):
                words = [server.binary, '--data-dir', server.data_dir, '--client-port', str(port),
                         '--client-address', server.host]
                self.assertEqual(subprocess.run(words, capture_output=True).returncode, 1)
            await_that(lambda: (server.data_dir / 'record').exists() and on_disk(server), 'a line')
            start_on(0)
            server.stop()
            start_on(other.port)
            server.start()
            self.assertEqual(events(past(server)), ['start', 'stop', 'start.failed', 'start'])

    def test_a_member_without_a_quorum_tells_whom_it_has_lost(self):
        with Ensemble(3) as ensemble:
            ensemble.await_all_serve()
            leader = ensemble.leader()
            last, other = ensemble.others(leader)
            await_that(lambda: any(line.get('serving') for line in past(last)), 'it has told so')
            ids = {past(member)[0]['server'] for member in (leader, other)}
            leader_id = past(leader)[0]['server']
            other.kill()
            leader.kill()
            await_that(lambda: leader_id in [line.get('previous') for line in past(last)],
                       'it has lost its leader')
            await_that(lambda: past(last)[-1].get('role') == 'looking', 'a look without a leader')
            lines = past(last)
            self.assertEqual({line['member'] for line in lines if line.get('event') == 'link.lost'},
                             ids)
            self.assertGreater(lines[-1]['noLeaderMs'], 0)
