"""Clients try to fill the memory of a server that runs under RLIMIT_DATA."""

import base64
import http.client
import itertools
import json
import re
import shutil
import signal
import subprocess
import unittest

from etcd.serving import etcdctl
from harness import records
from harness.awaiting import await_log, await_that
from harness.codes import Err, Flags, Perms
from harness.ensemble import Ensemble, Member
from harness.server import Topod, topod_binary
from harness.wire import Closed, WireClient, four_letter

MIB = 1 << 20
LARGE = b'x' * 100_000
LIMIT_REACHED = 'the memory limit is reached'
NO_SPACE = 'etcdserver: mvcc: database space exceeded'


class Capped:
    """Runs a server under `cap_mib`, as a container would."""

    cap_mib = 300

    def _prepare(self):
        command, environment = super()._prepare()
        return ['prlimit', f'--data={self.cap_mib * MIB}', '--core=0', *command], environment


class CappedTopod(Capped, Topod):
    pass


class CappedMember(Capped, Member):
    pass


def metric(server, name):
    lines = four_letter(server, 'mntr').splitlines()
    return int(dict(line.split('\t', 1) for line in lines)[f'zk_{name}'])


def topoctl(server, *arguments):
    program = topod_binary().parents[1] / 'tools/ctl/topoctl'
    return subprocess.run([program, '--servers', server.address, *arguments], text=True,
                          capture_output=True, timeout=300)


def flood(client, requests, window, most):
    """Sends `window` requests at a time. Returns how many succeeded, and the first error."""
    done = 0
    while done < most:
        xids = client.send_all(list(itertools.islice(requests, window)))
        errors = [error for xid in xids if (error := client.receive_reply(xid).err)]
        done += window - len(errors)
        if errors:
            return done, errors[0]
    raise AssertionError(f'none of {done} requests was refused')


def fill(client, root='/large'):
    client.create(root)
    creates = (records.create(f'{root}/{i}', LARGE) for i in itertools.count())
    return flood(client, creates, 20, 4_000)


def coded(text):
    return base64.b64encode(text.encode()).decode()


class MemoryCase(unittest.TestCase):

    def start(self, cap_mib=300, config=None):
        self.server = CappedTopod(config=config)
        self.server.cap_mib = cap_mib
        self.enterContext(self.server)
        await_log(self.server, 'feature level raised')

    def connect(self, server=None):
        return self.enterContext(WireClient(server or self.server))

    def connect_etcd(self):
        connection = http.client.HTTPConnection(self.server.host, self.server.port, timeout=180)
        self.addCleanup(connection.close)
        return connection

    def await_writes(self, server):
        client = self.connect(server)
        create = records.create('/again', LARGE, flags=Flags.SEQUENTIAL)
        await_that(lambda: not client.exchange(create).err, 'writes are admitted again')

    def fill_for_good(self, client):
        """Fills /large until the server stays full after its checkpoint, which counts too."""
        client.create('/large')
        large = itertools.repeat(records.create('/large/', LARGE, flags=Flags.SEQUENTIAL))
        while flood(client, large, 1, 4_000)[0]:
            await_that(lambda: metric(self.server, 'memory_used_bytes_buffers') < len(LARGE),
                       'a checkpoint')

    def assert_recovers(self, root):
        """The server starts under the same cap, takes deletes, and then takes writes again."""
        self.server.restart(graceful=False)
        removed = topoctl(self.server, 'rm', '-r', root)
        self.assertEqual(removed.returncode, 0, removed.stderr)
        self.await_writes(self.server)


def ask(connection, path, **request):
    connection.request('POST', f'/v3{path}', json.dumps(request), {'Connection': 'keep-alive'})
    return json.load(connection.getresponse())


def first_refusal(answers):
    for answer in answers:
        if 'error' in answer:
            return answer['error']
    raise AssertionError('nothing was refused')


class OneServer(MemoryCase):

    def test_large_znodes(self):
        self.start()
        client = self.connect()
        taken, error = fill(client)
        self.assertEqual(error, Err.SYSTEM_ERROR)
        self.assertGreater(taken * len(LARGE), 150 * MIB)
        self.assertIn(LIMIT_REACHED, self.server.log_text())
        self.assertNotIn('the disk is full', self.server.log_text())
        # A value may be replaced and a lock taken, however often.
        for i in range(0, taken - 40, 20):
            for xid in client.send_all([records.set_data(f'/large/{i + k}', LARGE)
                                        for k in range(20)]):
                self.assertEqual(client.receive_reply(xid).err, 0)
        lock = records.create('/large/lock', flags=Flags.EPHEMERAL)
        await_that(lambda: not client.exchange(lock).err, 'the reserve admits a lock')
        self.assert_recovers('/large')

    def test_doctor_names_what_holds_the_memory(self):
        self.start(config={'maxMemoryBytes': 0})
        client = self.connect()
        client.create('/large')
        for i in range(200):
            client.create(f'/large/{i}', LARGE)
        self.assertEqual(metric(self.server, 'memory_limit_bytes'), 0)
        path = self.server.folder / 'zoo.cfg'
        path.write_text(path.read_text().replace('Bytes=0', f'Bytes={32 * MIB}'))
        self.server.process.send_signal(signal.SIGHUP)
        await_log(self.server, LIMIT_REACHED)
        await_that(lambda: metric(self.server, 'memory_used_bytes_buffers') < MIB, 'a checkpoint')
        findings = json.loads(topoctl(self.server, 'doctor', '--output=json').stdout)
        by_id = {finding.get('id'): finding for finding in findings}
        self.assertEqual(by_id['memory.full']['numbers']['largest'], 'znodes')
        self.assertNotIn('disk.full', by_id)
        self.assertIn('memory', topoctl(self.server, 'put', '/more', 'x').stderr)
        # The cap is far below the data, and an operator can still connect and delete.
        self.assertEqual(topoctl(self.server, 'rm', '-r', '/large').returncode, 0)
        self.await_writes(self.server)

    def reload_cap(self, mib):
        path = self.server.folder / 'zoo.cfg'
        path.write_text(re.sub(r'(?<=maxMemoryBytes=)\d+', str(mib * MIB), path.read_text()))
        before = len(self.server.log_text())
        self.server.process.send_signal(signal.SIGHUP)
        await_log(self.server, lambda text: 'changed=maxMemoryBytes' in text[before:])

    def test_a_reloaded_cap_resizes_replies_and_the_history(self):
        self.start(cap_mib=2048, config={'maxMemoryBytes': 128 * MIB})
        etcdctl(self.server.address, 'put', '/first', 'x', check=True)
        self.reload_cap(2048)
        client = self.connect()
        client.create('/large')
        for i in range(140):
            client.create(f'/large/{i}', LARGE)
        listing = (self.server.address, '--command-timeout=100s', 'get', '--prefix', '/large/')
        answer = etcdctl(*listing)
        self.assertEqual(answer.stdout.count('/large/'), 140, answer.stderr)
        self.assertGreater(metric(self.server, 'memory_used_bytes_history'), 140 * len(LARGE))
        self.reload_cap(128)
        self.assertLess(metric(self.server, 'memory_used_bytes_history'), 3 * MIB)
        self.assertIn('too long', etcdctl(*listing).stderr)

    def test_small_znodes(self):
        self.start(cap_mib=128)
        client = self.connect()
        client.create('/small')
        multis = (records.multi([records.create(f'/small/{i}-{k}') for k in range(500)])
                  for i in itertools.count())
        taken, error = flood(client, multis, 20, 4_000)
        self.assertEqual(error, Err.SYSTEM_ERROR)
        # Scattered deletes free no page of the tree, and end the refusals all the same.
        for i in range(taken - 20):
            client.multi(*(records.delete(f'/small/{i}-{k}') for k in range(0, 500, 2)))
        self.await_writes(self.server)
        self.assert_recovers('/small')

    def test_a_flood_leaves_the_reserve_for_the_failovers_of_others(self):
        self.start(cap_mib=128)
        flooder, vitess = self.connect(), self.connect()
        vitess.create('/shard', b'zone1-9')
        self.fill_for_good(flooder)
        for flags in Flags.SEQUENTIAL, Flags.EPHEMERAL_SEQUENTIAL:
            small = records.create('/large/' + 'n' * 500, flags=flags)
            flood(flooder, itertools.repeat(small), 20, 100_000)
        self.assertEqual(flooder.exchange(small).err, Err.SYSTEM_ERROR)
        for i in range(200):
            vitess.create('/shard/locks')
            lock = vitess.create('/shard/locks/', b'j' * 1_000, flags=Flags.EPHEMERAL_SEQUENTIAL)
            vitess.set_data('/shard', b'zone1-%d' % i)
            vitess.delete(lock)
            vitess.delete('/shard/locks')
        for request in (records.create_container('/mutex'),
                        records.set_acl('/large', records.READ_ONLY_ACL)):
            self.assertEqual(vitess.exchange(request).err, 0)
        self.assertEqual(vitess.exchange(records.create('/data', b'x')).err, Err.SYSTEM_ERROR)

    def test_the_nospace_runbook_of_etcd(self):
        self.start(cap_mib=128)
        self.fill_for_good(self.connect())

        def run(*words):
            return etcdctl(self.server.address, *words, check=True).stdout

        self.assertIn(f'Error: {NO_SPACE}\n', etcdctl(self.server.address, 'put', '/k', 'v').stderr)
        self.assertIn('alarm:NOSPACE', run('alarm', 'list'))
        self.assertIn('alarm:NOSPACE', run('endpoint', 'status'))
        run('del', '--prefix', '/large/')
        status = json.loads(run('endpoint', 'status', '-w', 'json'))[0]['Status']
        run('compact', str(status['header']['revision']))
        run('defrag')
        run('alarm', 'disarm')
        self.await_writes(self.server)
        self.assertNotIn('NOSPACE', run('endpoint', 'status') + run('alarm', 'list'))

    def assert_deletes_scattered_keys(self, cap_mib, count):
        """No two of the keys share a page of the stored tree."""
        self.start(cap_mib=cap_mib)
        ask(self.connect_etcd(), '/kv/range', key=coded('/k'))
        client = self.connect()
        for prefix in range(3):
            client.create(f'/{prefix}')
        creates = (records.create(f'/{i % 3}/{i:05}', b'v' * 1_300) for i in itertools.count())
        while flood(client, creates, 30, 100_000)[0]:
            await_that(lambda: metric(self.server, 'memory_used_bytes_buffers') < len(LARGE),
                       'a checkpoint')
        end = sorted(client.get_children('/1'))[count]
        self.assert_deletes_at_the_limit('/1/', f'/1/{end}', count)

    def assert_deletes_keys_written_together(self, cap_mib, tail):
        self.start(cap_mib=cap_mib)
        etcd = self.connect_etcd()
        for first in range(0, 5_000, 50):
            puts = [{'request_put': {'key': coded(f'/p/{i}{tail}'), 'value': coded('v' * 1_000)}}
                    for i in range(first, first + 50)]
            self.assertNotIn('error', ask(etcd, '/kv/txn', success=puts))
        self.fill_for_good(self.connect())
        self.assert_deletes_at_the_limit('/p/', '/p0', 5_000)

    def assert_deletes_at_the_limit(self, key, end, count):
        etcd = self.connect_etcd()
        self.assertEqual(ask(etcd, '/kv/put', key=coded('/k')).get('error'), NO_SPACE)
        answer = ask(etcd, '/kv/deleterange', key=coded(key), range_end=coded(end))
        self.assertEqual(answer.get('deleted'), str(count), answer)
        self.await_writes(self.server)
        self.assertEqual(self.server.stop(), 0)

    def test_a_prefix_of_scattered_keys(self):
        self.assert_deletes_scattered_keys(128, 7_000)

    def test_a_prefix_of_scattered_keys_under_a_small_cap(self):
        self.assert_deletes_scattered_keys(64, 2_500)

    def test_the_largest_admitted_prefix_of_keys_that_were_written_together(self):
        """Their rows fill more pages than the free memory holds, unless emptied ones are reused."""
        self.start()
        client = self.connect()
        for prefix in range(10):
            client.create(f'/{prefix}')
        creates = (records.create(f'/{i // 10_000 % 10}/{i * 7_919 % 1_000_003}', b'v' * 1_800)
                   for i in itertools.count())
        flood(client, creates, 100, 200_000)
        etcd = self.connect_etcd()
        answers = (ask(etcd, '/kv/deleterange', key=coded('/0'), range_end=coded(f'/{end}'))
                   for end in range(9, 0, -1))
        self.assertGreaterEqual(int(next(one for one in answers if 'deleted' in one)['deleted']),
                                50_000)
        self.assertEqual(self.server.stop(), 0)

    def test_a_prefix_of_deep_keys(self):
        self.assert_deletes_keys_written_together(128, '/a/b/c/d/e/f')

    def test_a_prefix_of_keys_with_directories_under_a_small_cap(self):
        self.assert_deletes_keys_written_together(64, '/Tablet')

    def test_updates_of_a_znode_with_a_long_acl(self):
        self.start(cap_mib=128)
        ask(self.connect_etcd(), '/kv/range', key=coded('/k'))
        client = self.connect()
        readers = [records.Acl(Perms.READ, 'x509', f'CN=vtgate-{i}') for i in range(200)]
        client.create('/k', b'0', acl=[records.Acl(Perms.WRITE, 'world', 'anyone'), *readers])
        for _ in range(40):
            for xid in client.send_all([records.set_data('/k', b'1')] * 500):
                self.assertEqual(client.receive_reply(xid).err, 0)
        self.assertEqual(metric(self.server, 'memory_used_bytes_other'), 0)

    def test_a_fragmented_heap_counts_until_its_data_is_deleted(self):
        self.start(cap_mib=500)
        client = self.connect()
        client.create('/old')
        creates = (records.create(f'/old/{i}', b'x' * 3_000) for i in itertools.count())
        taken, _ = flood(client, creates, 100, 200_000)
        # The holes are too small to be returned to the system, or to hold a large value.
        for i in range(0, taken - 300, 200):
            client.multi(*(records.delete(f'/old/{i + k}') for k in range(0, 200, 2)))
        self.await_writes(self.server)
        client.create('/large')
        large = records.create('/large/', LARGE, flags=Flags.SEQUENTIAL)
        self.assertEqual(flood(client, itertools.repeat(large), 1, 4_000)[1], Err.SYSTEM_ERROR)
        self.assertGreater(metric(self.server, 'memory_used_bytes_other'), 0)
        self.assertEqual(topoctl(self.server, 'rm', '-r', '/old').returncode, 0)
        self.await_writes(self.server)

    def test_ephemeral_znodes_of_one_session(self):
        self.start(cap_mib=128)
        client = self.connect()
        multi = records.multi([records.create('/e', flags=Flags.EPHEMERAL_SEQUENTIAL)] * 500)
        self.assertEqual(flood(client, itertools.repeat(multi), 4, 4_000)[1], Err.SYSTEM_ERROR)
        client.close_session()
        self.server.restart(graceful=False)
        self.await_writes(self.server)

    def test_deep_keys(self):
        self.start(cap_mib=128)
        etcd = self.connect_etcd()
        refusal = first_refusal(ask(etcd, '/kv/put', key=coded(f'/deep/{i}' + '/d' * 1_000))
                                for i in range(2_000))
        self.assertEqual(refusal, NO_SPACE)
        self.server.restart(graceful=False)
        etcd = self.connect_etcd()
        for i in range(100):
            answer = ask(etcd, '/kv/deleterange', key=coded(f'/deep/{i}' + '/d' * 1_000))
            self.assertEqual(answer.get('deleted'), '1', answer)
        self.await_writes(self.server)

    def test_a_delete_range_that_would_not_fit_is_refused(self):
        self.start(cap_mib=128)
        client = self.connect()
        client.create('/keys')
        # The keys of one prefix lie in all pages of the stored tree.
        multis = (records.multi([records.create(f'/keys/{k:03}-{i}', b'v') for k in range(500)])
                  for i in itertools.count())
        flood(client, multis, 4, 4_000)
        etcd = self.connect_etcd()
        for end in 500, 256, 128, 64, 32, 16, 8, 4, 2, 1:
            answer = ask(etcd, '/kv/deleterange', key=coded('/keys/'),
                         range_end=coded(f'/keys/{end:03}'))
            if 'error' not in answer:
                break
            self.assertIn('topoctl rm -r', answer['error'])
        self.assertLess(end, 500)
        self.assertGreater(int(answer['deleted']), 1_000)
        # The largest range that is admitted survives its checkpoint.
        self.assertEqual(self.server.stop(), 0)
        self.server.start()

    def test_watches_leave_room_for_writers_and_other_watchers(self):
        self.start()
        reader = self.connect()
        watches = (records.exists(f'/{i}-{"w" * 1_000}', watch=True) for i in itertools.count())
        for _ in range(400):
            xids = reader.send_all(list(itertools.islice(watches, 500)))
            if Err.THROTTLED_OP in [reader.receive_reply(xid).err for xid in xids]:
                break
        else:
            self.fail('no watch was refused')
        other = self.connect()
        other.create('/written', LARGE)
        other.get_data('/written', watch=True)
        self.assertIn('watches have used up their share', self.server.log_text())

    def test_watches_of_etcd(self):
        self.start()
        for i in range(500):
            etcd = self.connect_etcd()
            request = {'create_request': {'key': coded(f'/{i}' + 'w' * 500_000)}}
            etcd.request('POST', '/v3/watch', json.dumps(request))
            response = etcd.getresponse()
            self.addCleanup(response.close)
            result = json.loads(response.readline())['result']
            if result.get('canceled'):
                break
        self.assertIn('memory', result.get('cancel_reason', ''))
        self.connect().create('/written', LARGE)

    def test_leases_use_up_the_reserve_but_leave_sessions(self):
        self.start(cap_mib=64)
        self.fill_for_good(self.connect())
        # Each connection gets a share, until a new one gets nothing.
        for _ in range(100):
            etcd = self.connect_etcd()
            if 'error' in ask(etcd, '/lease/grant', TTL=3_600):
                break
            refusal = first_refusal(ask(etcd, '/lease/grant', TTL=3_600) for _ in range(1_000))
            self.assertEqual(refusal, NO_SPACE)
            etcd.close()
        else:
            self.fail('the reserve has no end')
        self.assert_recovers('/large')

    def test_sessions(self):
        self.start(cap_mib=64)
        client = self.connect()
        taken, _ = fill(client)
        with self.assertRaises(Closed):
            for i in range(50_000):
                WireClient(self.server).close()
                if i % 1_000 == 0:
                    client.ping()
        await_log(self.server, 'no memory for a new session')
        self.server.restart(graceful=False)
        client = self.enterContext(WireClient(self.server, **client.credentials))
        for i in range(taken - 20):
            client.delete(f'/large/{i}')
        await_that(lambda: not metric(self.server, 'memory_full'), 'memory is free')
        self.await_writes(self.server)

    def test_a_replay_writes_checkpoints(self):
        self.start(cap_mib=2_000, config={'logRetainBytes': 256 * MIB})
        self.connect().create('/large')
        self.server.stop()
        tree, early_tree = self.server.data_dir / 'tree.1', self.server.folder / 'early-tree'
        shutil.copytree(tree, early_tree)
        self.server.start()
        client = self.connect()
        for i in range(280):
            client.create(f'/large/{i}', LARGE)
        self.server.kill()
        # The next start finds no checkpoint of these writes.
        shutil.rmtree(tree)
        early_tree.rename(tree)
        self.server.cap_mib = 80
        for _ in range(2):
            self.server.start()
            self.assertEqual(len(self.connect().get_children('/large')), 280)
            self.server.kill()
        self.assertGreater(int(re.findall(r'replayed=(\d+)', self.server.log_text())[2]), 280)


class Members(MemoryCase):

    def test_the_smallest_voter_decides(self):
        ensemble = self.enterContext(Ensemble(make_member=CappedMember))
        small = ensemble.others(ensemble.leader())[0]
        small.cap_mib = 128
        small.restart()
        large = ensemble.others(small)
        taken, error = fill(self.connect(large[0]))
        self.assertEqual(error, Err.SYSTEM_ERROR)
        self.assertLess(taken * len(LARGE), 64 * MIB)
        self.assertIn(LIMIT_REACHED, small.log_text())
        await_log(large[0], 'another voter has reached its memory limit')
        self.assertEqual(topoctl(large[1], 'rm', '-r', '/large').returncode, 0)
        for member in ensemble.members:
            self.await_writes(member)

    def test_a_snapshot_replaces_a_tree_that_fills_the_memory(self):
        ensemble = self.enterContext(Ensemble(make_member=CappedMember,
                                              config={'logRetainBytes': 0}))
        leader = ensemble.leader()
        client = self.connect(leader)
        client.create('/large')
        for i in range(1_600):
            client.create(f'/large/{i}', LARGE)
        away = ensemble.others(leader)[0]
        self.connect(away).sync()
        away.stop()
        # More than the leader keeps in memory and in its log.
        for i in range(2_500):
            client.set_data(f'/large/{i % 1_600}', b'y' * len(LARGE))
        away.start()
        self.assertIn('the old one is freed first', away.log_text())
        self.assertEqual(away.log_text().count('loaded'), 2, 'it was not started a third time')
        self.assertEqual(self.connect(away).get_data('/large/1599')[0][:1], b'y')
