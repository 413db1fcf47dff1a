"""topoctl restore --from-zookeeper: a server of ZooKeeper that was killed goes on as topod."""

import base64
import hashlib
import json
import pathlib
import random
import shutil
import struct
import tempfile
import threading
import unittest

from kazoo.client import KazooClient

from etcd.serving import etcdctl
from harness import records
from harness.awaiting import await_that
from harness.codes import Flags, Perms
from harness.ensemble import Ensemble
from harness.records import OPEN_ACL, Acl
from harness.server import Apache, Topod
from harness.wire import Closed, WireClient, four_letter

from .tool import run_tool

SUPER = b'super:test'
SUPER_DIGEST = 'super:' + base64.b64encode(hashlib.sha1(SUPER).digest()).decode()
# Nothing is removed while two servers are compared, and no session ends.
COMMON = {'DigestAuthenticationProvider.superDigest': SUPER_DIGEST, 'maxSessionTimeout': 600_000,
          'znode.container.checkIntervalMs': 86_400_000}
SESSION_TIMEOUT_MS = 600_000
SNAPSHOTS = 6
LOG_HEADER_BYTES = 16
WRITERS = 4
DEADLINE_S = 120
# Each is held by a znode that stays: ZooKeeper 3.8 cannot start from a snapshot that was written
# while a list came into use.
LISTS = (OPEN_ACL,
         (Acl(Perms.READ, 'world', 'anyone'), Acl(Perms.ALL, 'digest', 'somebody:hash')),
         (Acl(Perms.ALL, 'ip', '127.0.0.1'),))


def random_write(rng, top):
    """Over few names, so that each is made, changed and deleted all the time."""
    path = f'{top}/{rng.randrange(6)}' + rng.choice(['', '/x', '/x/y'])
    acl = rng.choice(LISTS)
    data = rng.randbytes(rng.randrange(50))
    return rng.choice([
        lambda: records.create(path, data, acl),
        lambda: records.create(path, data, acl),
        lambda: records.create(path, data, acl, Flags.EPHEMERAL),
        lambda: records.create(f'{top}/s-', data, acl, Flags.SEQUENTIAL),
        lambda: records.create_container(path, data, acl),
        lambda: records.create_ttl(path, 3_600_000, data, acl),
        lambda: records.set_data(path, data),
        lambda: records.set_acl(path, acl),
        lambda: records.delete(path),
        lambda: records.delete(path),
        lambda: records.multi([records.create(f'{path}m', data), records.set_data(top, data),
                               records.delete(f'{path}m')]),
    ])()


def write_until_killed(server, number, closes_sessions):
    """Keeps the server busy with several requests at once."""
    rng = random.Random(number)
    top = f'/top{number}'
    try:
        while True:
            with WireClient(server, timeout_ms=SESSION_TIMEOUT_MS) as client:
                client.auth('digest', SUPER)
                client.exchange(records.create(top))
                for _ in range(20):
                    for xid in client.send_all([random_write(rng, top) for _ in range(30)]):
                        client.receive_reply(xid)
                if closes_sessions:
                    client.exchange(records.close_session())
    except (Closed, OSError):
        pass


def snapshots_of(data_dir):
    found = [path for path in data_dir.glob('version-2/snapshot.*') if path.suffix != '.tmp']
    return sorted(found, key=lambda path: int(path.name.split('.')[1], 16))


def logs_of(data_dir):
    return sorted(data_dir.glob('version-2/log.*'), key=lambda path: int(path.suffix[1:], 16))


def end_of_records(log):
    """Where its last whole transaction ends."""
    data, end = log.read_bytes() + bytes(2 * LOG_HEADER_BYTES), LOG_HEADER_BYTES
    while True:
        length = struct.unpack_from('>i', data, end + 8)[0]
        if length <= 0 or data[end + 12 + length:end + 13 + length] != b'B':
            return end
        end += 13 + length


def kill_under_load(server):
    """Fills it, and kills it while it writes to its log, some snapshots after the beginning."""
    with WireClient(server, timeout_ms=SESSION_TIMEOUT_MS) as client:
        client.auth('digest', SUPER)
        client.create('/lists')
        for number, acl in enumerate(LISTS):
            client.create(f'/lists/{number}', b'', acl)
        client.create('/zookeeper/quota/lists')
        client.create('/zookeeper/quota/lists/zookeeper_limits', b'count=100,bytes=-1')
        client.create('/zookeeper/quota/lists/zookeeper_stats', b'count=4,bytes=0')
    writers = [threading.Thread(target=write_until_killed, args=(server, number, number % 2 == 0))
               for number in range(WRITERS)]
    for writer in writers:
        writer.start()
    await_that(lambda: len(snapshots_of(server.data_dir)) >= SNAPSHOTS, 'there are snapshots')
    server.kill()
    for writer in writers:
        writer.join()


def all_znodes(server):
    """Data, lists and Stats by path. Servers show their own in /zookeeper/config."""
    found = {}
    with WireClient(server) as client:
        client.auth('digest', SUPER)
        paths = ['/']
        while paths:
            path = paths.pop()
            found[path] = client.get_data(path), client.get_acl(path)
            paths += [path.rstrip('/') + '/' + name for name in client.get_children(path)]
    del found['/zookeeper/config']
    return found


def content_of(folder):
    return {path.relative_to(folder): (path.stat().st_mtime_ns, path.read_bytes())
            for path in folder.rglob('*') if path.is_file()}


class Moved(unittest.TestCase):

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix='topoctl-'))
        self.addCleanup(shutil.rmtree, self.folder)

    def apache(self, **config):
        server = Apache(config=COMMON | {'snapCount': 300} | config)
        self.addCleanup(server.close)
        return server

    def test_everything_is_as_in_the_restarted_original_and_clients_go_on(self):
        old = self.apache()
        old.start()
        port = old.port
        client = KazooClient(old.address, timeout=SESSION_TIMEOUT_MS / 1000)
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        client.start()
        client.create('/lock', b'mine', ephemeral=True)
        session = client.client_id[0]
        kill_under_load(old)
        before = content_of(old.data_dir)
        answer = run_tool('restore', '--from-zookeeper', old.data_dir, '--data-dir',
                          self.folder / 'new', '-o', 'json')
        self.assertEqual(content_of(old.data_dir), before)
        self.assertIn('snapshot.', answer.json['snapshot'])

        old.port = None  # the client must not find it again
        old.start()
        new = Topod(data_dir=self.folder / 'new', config=COMMON)
        self.addCleanup(new.close)
        new.port = port
        new.start()
        auth = self.folder / 'auth'
        auth.write_text(f'digest:{SUPER.decode()}\n')
        run_tool('--auth-file', auth, 'diff', '--ephemerals', '--counts', f'{old.address}/',
                 f'{new.address}/')
        expected, found = all_znodes(old), all_znodes(new)
        self.assertGreater(len(expected), 50)
        self.assertEqual(found, expected)

        client.retry(client.set, '/lock', b'still mine')
        self.assertEqual(client.client_id[0], session)
        self.assertEqual(client.exists('/lock').ephemeralOwner, session)
        with WireClient(new) as other:
            next_name = other.create('/top1/s-', flags=Flags.SEQUENTIAL)
        with WireClient(old) as other:
            self.assertEqual(other.create('/top1/s-', flags=Flags.SEQUENTIAL), next_name)
        put = etcdctl(new.address, 'put', '/key', 'value', '-w', 'json')
        self.assertLess(json.loads(put.stdout)['header']['revision'], 2 ** 53)

    def test_packed_snapshots_are_read_too(self):
        for method in 'gz', 'snappy':
            old = self.apache(**{'snapshot.compression.method': method})
            old.start()
            kill_under_load(old)
            answer = run_tool('restore', '--from-zookeeper', old.data_dir, '--check', '-o', 'json')
            self.assertTrue(answer.json['snapshot'].endswith(f'.{method}'), answer.json)
            pathlib.Path(answer.json['snapshot']).unlink()
            again = run_tool('restore', '--from-zookeeper', old.data_dir, '--check', '-o', 'json')
            self.assertEqual(again.json | {'snapshot': ''}, answer.json | {'snapshot': ''})


class Broken(unittest.TestCase):
    """One killed server's directory, broken in several ways."""

    @classmethod
    def setUpClass(cls):
        cls.old = Apache(config=COMMON | {'snapCount': 300})
        cls.addClassCleanup(cls.old.close)
        cls.old.start()
        kill_under_load(cls.old)
        cls.whole = run_tool('restore', '--from-zookeeper', cls.old.data_dir, '--check',
                             '-o', 'json').json

        # It may have been killed before the first write into a new file.
        newest = logs_of(cls.old.data_dir)[-1]
        if end_of_records(newest) == LOG_HEADER_BYTES:
            newest.unlink()

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix='topoctl-'))
        self.addCleanup(shutil.rmtree, self.folder)
        self.data_dir = self.folder / 'old'
        shutil.copytree(self.old.data_dir, self.data_dir)

    def check(self, *options, code=0):
        return run_tool('restore', '--from-zookeeper', self.data_dir, '--check', '-o', 'json',
                        *options, code=code)

    def test_a_snapshot_that_was_cut_short_is_named_and_the_one_before_serves(self):
        # The newest one was perhaps not finished.
        newest = pathlib.Path(self.check().json['snapshot'])
        newest.write_bytes(newest.read_bytes()[:1000])
        answer = self.check()
        self.assertIn(f'{newest} is left out: at byte 1000: it is cut short', answer.err)
        self.assertEqual(answer.json | {'snapshot': ''}, self.whole | {'snapshot': ''})

    def test_a_copy_of_a_single_snapshot_will_do(self):
        copy = self.folder / 'before the upgrade'
        copy.write_bytes(pathlib.Path(self.check().json['snapshot']).read_bytes())
        target = self.folder / 'new'
        answer = run_tool('restore', '--from-zookeeper', copy, '--data-dir', target)
        self.assertIn('does not give its starting zxid', answer.err)
        with Topod(data_dir=target) as new, WireClient(new) as client:
            self.assertEqual(client.get_children('/lists'), ['0', '1', '2'])
            # The snapshot may lack writes, so its sessions are not kept.
            self.assertIn('expires all sessions', answer.err)
            self.assertEqual(etcdctl(new.address, 'put', '/key', 'value').stdout, 'OK\n')
            self.assertLess(client.stat('/key').czxid, 2 ** 53)
            self.assertIn('zk_ephemerals_count\t0\n', four_letter(new, 'mntr'))

    def test_the_rest_of_an_interrupted_write_is_named_and_left_out(self):
        for later in snapshots_of(self.data_dir)[1:]:  # they may show the last change
            later.unlink()
        newest = logs_of(self.data_dir)[-1]
        with open(newest, 'r+b') as log:
            log.truncate(end_of_records(newest) - 5)
        answer = self.check()
        self.assertIn(f'{newest}, byte ', answer.err)
        self.assertIn('is cut short', answer.err)
        self.assertEqual(int(answer.json['zxid'], 16), int(self.whole['zxid'], 16) - 1)

    def test_a_folder_without_a_log_is_not_taken_for_that_of_the_log(self):
        other = self.folder / 'other'
        other.mkdir()
        refused = self.check('--zookeeper-log-dir', other, code=4)
        self.assertIn(f'{other} holds no log', refused.err)

    def test_damage_within_the_log_is_refused_unless_it_is_asked_for(self):
        snapshot, *later = snapshots_of(self.data_dir)
        for path in later:
            path.unlink()
        log = logs_of(self.data_dir)[1]
        with open(log, 'r+b') as file:
            file.seek(500)
            file.write(b'damage')
        refused = self.check(code=1)
        self.assertIn(f'{log}, byte ', refused.err)
        target = self.folder / 'new'
        run_tool('restore', '--from-zookeeper', self.data_dir, '--data-dir', target, code=1)
        self.assertFalse(target.exists())
        answer = self.check('--discard-damaged')
        self.assertIn('is left out', answer.err)
        self.assertFalse(answer.json['keepsSessions'])
        self.assertLess(int(answer.json['zxid'], 16), int(self.whole['zxid'], 16))

    def test_what_is_none_of_zookeepers_is_named(self):
        self.data_dir = self.folder / 'other'
        self.data_dir.mkdir()
        (self.data_dir / 'notes').write_text('none')
        self.assertIn('holds no snapshot and no log of ZooKeeper', self.check(code=4).err)
        self.data_dir = self.folder / 'missing'
        self.assertIn(str(self.data_dir), self.check(code=4).err)

    def test_logs_that_lie_elsewhere_are_asked_for(self):
        logs = self.folder / 'logs' / 'version-2'
        logs.mkdir(parents=True)
        for log in logs_of(self.data_dir):
            log.rename(logs / log.name)
        self.assertIn('--zookeeper-log-dir', self.check(code=4).err)
        answer = self.check('--zookeeper-log-dir', logs.parent)
        self.assertEqual(answer.json | {'snapshot': ''}, self.whole | {'snapshot': ''})

    def test_voters_that_have_their_own_copies_found_an_ensemble(self):
        new = Ensemble(3)
        self.addCleanup(new.close)
        for member in new.members:
            run_tool('restore', '--from-zookeeper', self.data_dir, '--data-dir', member.data_dir)
        new.start()
        new.await_all_serve()
        with WireClient(new.leader()) as client:
            self.assertEqual(client.get_children('/lists'), ['0', '1', '2'])
