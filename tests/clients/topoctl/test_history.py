"""topoctl history, revert, and the options --at and --from."""

import base64
import fcntl
import gzip
import hashlib
import os
import pathlib
import pty
import re
import subprocess
import tempfile
import time
import unittest

from etcd.serving import await_writes, etcdctl
from harness import records
from harness.awaiting import await_that
from harness.codes import Flags, Perms
from harness.ensemble import Ensemble
from harness.server import Topod
from harness.wire import WireClient

from .tool import DEADLINE, PATIENT, ToolCase, make_path, run_tool, topoctl_binary

MIB = 1 << 20
# On a busy machine, a burst of writes could otherwise outrun the archiver.
NO_GAPS = {'logRetainBytes': 1 << 30}


def history_files(server, kind):
    return sorted(path for path in (server.data_dir / 'history').glob(f'{kind}-*')
                  if not path.name.endswith('.new'))


def segments(server):
    return (server.data_dir / 'wal').glob('*.seg')


def await_base(server):
    await_that(lambda: history_files(server, 'base'), 'the server has written a base')


def at(server, zxid):
    return '--at', hex(zxid), '--data-dir', server.data_dir


def stat_if_there(client, path):
    """This is one request, because the server may remove a container between two."""
    request = records.exists(path)
    reply = client.exchange(request)
    return None if reply.err else records.decode_body(request.op, reply.body)


def write(client, path, data):
    """Returns the zxid of the write."""
    make_path(client, path, data)
    return client.set_data(path, data).mzxid


class HistoryCase(ToolCase):

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        await_base(cls.server)
        await_writes([cls.server])

    def setUp(self):
        super().setUp()
        self.root = '/' + self._testMethodName
        self.zk = self.client()
        self.zk.create(self.root)
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def now(self):
        return at(self.server, write(self.zk, '/tick', b''))

    def history(self, *words):
        return self.tool('history', '--data-dir', self.server.data_dir, *words)

    def etcd(self, *words):
        done = etcdctl(self.server.address, *words)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def lease(self):
        return self.etcd('lease', 'grant', '600').split()[1]


class Reading(HistoryCase):

    def test_writes_of_both_protocols_are_listed_with_their_diffs(self):
        path = self.root + '/key'
        self.zk.create(path, b'one')
        self.etcd('put', path, 'two')
        self.zk.exchange(records.set_data(path, b'refused', version=7))
        self.zk.create(path + '/child')
        self.zk.delete(path + '/child')
        self.zk.set_acl(path, records.READ_ONLY_ACL)
        self.zk.delete(path)
        changes = self.history(path, '-o', 'json').json
        self.assertEqual([(one['operation'], one['via'], one['lines']) for one in changes], [
            ('create', 'zookeeper', ['+one']), ('set', 'etcd', ['-one', '+two']),
            ('set-acl', 'zookeeper', ['-world:anyone:cdrwa', '+world:anyone:r']),
            ('delete', 'zookeeper', ['-two'])])
        self.assertEqual({tuple(one['identities']) for one in changes}, {('ip:127.0.0.1',)})
        for since in (changes[1]['zxid'], changes[1]['time']):
            later = [one for one in changes if int(one['zxid'], 16) > int(changes[1]['zxid'], 16)
                     and (since.startswith('0x') or one['time'] != since)]
            self.assertEqual(self.history(path, '--since', since, '-o', 'json').json, later)
        self.assertEqual(len(self.history(path, '-r', '-o', 'text').out.splitlines()), 6)

    def test_ephemerals_and_locks_need_all(self):
        holder = self.client()
        holder.create(self.root + '/locks')
        holder.create(self.root + '/locks/mine', flags=Flags.EPHEMERAL)
        holder.close_session()

        def listed(*words):
            return [(one['operation'], one['path'][len(self.root):], one['via'])
                    for one in self.history(*words, '-o', 'json').json]

        self.assertEqual(listed(self.root, '-r'), [('create', '', 'zookeeper')])
        mine = [('create', '/locks/mine', 'zookeeper'), ('delete', '/locks/mine', 'session-close')]
        self.assertEqual(listed(self.root, '-r', '--all')[2:], mine)
        self.assertEqual(listed(self.root + '/locks/mine'), mine)

    def test_a_key_that_gets_a_lease_stays_listed(self):
        lease = self.lease()
        self.etcd('put', self.root + '/key', 'permanent')
        self.etcd('put', self.root + '/key', 'leased', '--lease', lease)
        self.etcd('lease', 'revoke', lease)
        changes = self.history(self.root, '-r', '-o', 'json').json[1:]
        self.assertEqual([(one['operation'], one['lines'][-1]) for one in changes],
                         [('create', '+permanent'), ('set', '+leased'), ('delete', '-leased')])

    def test_diff_shows_a_deleted_empty_key_and_one_line_of_many(self):
        lines = b''.join(b'%d\n' % number for number in range(2100))
        make_path(self.zk, self.root + '/key/long', lines)
        past = self.now()
        self.etcd('del', self.root + '/key')
        self.zk.set_data(self.root + '/key/long', lines.replace(b'1000', b'new'))
        found = self.tool('diff', self.root, *past, '-o', 'json', code=7).json
        self.assertEqual([one['lines'] for one in found], [
            ['-(empty)', '+(null)'], [' 998', ' 999', '-1000', '+new', ' 1001', ' 1002']])

    def test_no_secret_and_no_control_character_is_printed(self):
        user = self.client()
        user.auth('digest', b'ann\n\x1b[2J:hunter2')
        user.create(self.root + '/a', b'\x1b[2J\nline')
        user.set_acl(self.root + '/a', records.CREATOR_ACL)
        secret = base64.b64encode(hashlib.sha1(b'ann\n\x1b[2J:hunter2').digest()).decode()
        for form, lines in (('table', None), ('text', 2), ('json', None)):
            out = self.history(self.root + '/a', '-o', form).out
            self.assertIn('digest:ann', out)
            for unwanted in (secret, 'hunter2', '\x1b', 'ann\n'):
                self.assertNotIn(unwanted, out)
            if lines:
                self.assertEqual(len(out.splitlines()), lines)

    def test_past_reads_print_what_the_same_commands_printed_then(self):
        make_path(self.zk, self.root + '/a/b', b'old')
        self.zk.create(self.root + '/gone', b'', flags=Flags.EPHEMERAL)
        commands = [('get', self.root + '/a/b', '-o', 'json'), ('ls', self.root),
                    ('ls', '-l', self.root, '-o', 'json'), ('tree', '-v', self.root)]
        then = [self.tool(*words).out for words in commands]
        exported = self.tool('export', self.root).json['znodes']
        past = self.now()
        self.zk.set_data(self.root + '/a/b', b'new')
        self.zk.delete(self.root + '/gone')
        self.zk.create(self.root + '/newer')
        backup = self.folder / 'past.topod'
        self.tool('backup', backup, *past)
        for option in (past, ('--from', backup)):
            self.assertEqual([self.tool(*words, *option).out for words in commands], then)
            said = self.tool('export', self.root, *option)
            self.assertEqual((said.json['znodes'], said.json['zxid']), (exported, past[1]))
            self.assertRegex(said.err, f'^topoctl: as of 2\\S+Z, zxid {past[1]}\n$')
            self.assertEqual(self.tool('diff', self.root, *option, '-o', 'text', code=7).out,
                             'data\t/a/b\nonly-right\t/newer\n')
            self.tool('get', self.root + '/newer', *option, code=4)
        self.tool('restore', '--check', backup)

    def test_a_time_includes_the_writes_stamped_with_it(self):
        self.zk.set_data(self.root, b'old')
        stamp_ms = self.zk.stat(self.root).mtime
        await_that(lambda: time.time() * 1000 > stamp_ms + 2, 'the clock has moved on')
        self.zk.set_data(self.root, b'new')
        when = self.history(self.root, '-o', 'json').json[1]['time']
        for moment, value in ((when, 'old\n'), ('0s', 'new\n')):
            said = self.tool('get', self.root, '--at', moment, '--data-dir', self.server.data_dir)
            self.assertEqual(said.out, value)

    def test_points_outside_the_window_and_bad_input_are_refused(self):
        for moment, code, text in (
                ('2d', 1, 'too early; the history begins at 2'),
                ('0x7000000000000000', 1, 'the history ends at 2'),
                ('2999-01-01T00:00:00Z', 2, 'in the future'), ('', 2, 'empty'),
                *((bad, 2, 'is not a ') for bad in ('5', '5x', 'm', '0x', '99999999999d'))):
            with self.subTest(moment):
                said = self.tool('get', '/', '--at', moment, '--data-dir', self.server.data_dir,
                                 code=code)
                self.assertIn(text, said.err)
                self.assertEqual(said.out, '')
        self.tool('history', '/', '--data-dir', self.folder, code=4)
        self.tool('get', '/', '--at', '1s', '--from', 'x', code=2)
        self.tool('diff', '/', code=2)

    def test_the_history_of_the_local_server_is_not_taken_for_that_of_other_servers(self):
        with Topod(config={'historyDays': 0}) as other:
            config = self.folder / 'other.cfg'
            config.write_text(f'dataDir={other.data_dir}\nclientPort={other.port}\n')
            words = ('--topod-config', config, 'get', '/', '--at', '0s')
            self.assertIn('as of', self.tool(*words).err)
            self.assertIn('has no history', run_tool(*words, code=1).err)
            said = run_tool('--servers', other.address, 'get', '/', *self.now())
            self.assertIn('was not reached', said.err)

    def test_a_directory_that_a_server_names_is_used_only_if_it_is_of_that_ensemble(self):
        with Topod(self.folder / 'data') as other:
            await_that(lambda: run_tool('--servers', other.address, 'history', '/',
                                        code=None).code == 0, 'the directory is found')
            # This is what a tunnel to a server with the same path looks like.
            other.data_dir.rename(self.folder / 'moved')
            await_that(lambda: self.tool('backup', self.folder / 'b.topod', '--at', '0s',
                                         code=None).code == 0, 'there is a history')
            run_tool('restore', self.folder / 'b.topod', '--data-dir', other.data_dir)
            with Topod(other.data_dir) as impostor:
                await_base(impostor)
            said = run_tool('--servers', other.address, 'history', '/', code=2)
            self.assertIn('--admin', said.err)
            other.kill()


class Reverting(HistoryCase):

    config = HistoryCase.config | {'znode.container.checkIntervalMs': 100}

    def revert(self, *words, path='', code=0):
        return self.tool('revert', self.root + path, *words, code=code)

    def test_data_acls_and_kinds_return_and_newer_znodes_stay_without_delete(self):
        acl = (records.Acl(Perms.ALL, 'ip', '127.0.0.1'),)
        self.zk.create(self.root + '/dir', b'', acl)
        self.zk.create(self.root + '/dir/n-', b'1', acl, Flags.SEQUENTIAL)
        self.zk.delete(self.root + '/dir/n-0000000000')
        self.zk.create(self.root + '/dir/n-', b'2', acl, Flags.SEQUENTIAL)
        self.zk.create(self.root + '/changed', b'old', acl)
        self.zk.create(self.root + '/null', None)
        past = self.now()
        self.tool('rm', '-r', self.root + '/dir')
        self.zk.set_data(self.root + '/changed', b'new')
        self.zk.set_acl(self.root + '/changed', records.OPEN_ACL)
        self.zk.set_data(self.root + '/null', b'')
        make_path(self.zk, self.root + '/newer/locks')
        plan = 'create 2, update 2, set-acl 2, remove 0; 1 newer znodes stay'
        self.assertIn(plan, self.revert(*past, '--dry-run').out)
        self.assertIn('Use --yes', self.revert(*past, code=2).err)
        self.assertIn(plan, self.revert(*past, '--yes').out)
        self.assertEqual(self.tool('diff', self.root, *past, '-o', 'text', code=7).out,
                         'only-right\t/newer\nonly-right\t/newer/locks\n')
        self.assertIsNone(self.zk.get_data(self.root + '/null')[0])
        self.assertEqual(self.zk.stat(self.root + '/changed').version, 2)
        self.assertEqual(self.zk.create(self.root + '/dir/n-', flags=Flags.SEQUENTIAL),
                         self.root + '/dir/n-0000000002')
        self.assertTrue(self.revert(*past, '--yes', '--delete', '-o', 'json').json['done'])
        self.tool('diff', self.root, *past)
        self.assertIn('needs no change', self.revert(*past, '--delete').out)

    def test_a_backup_restores_one_znode_with_its_ancestors_in_one_transaction(self):
        make_path(self.zk, self.root + '/a/b/c', b'c')
        self.zk.create(self.root + '/a/sibling')
        self.zk.set_data(self.root + '/a', b'a')
        self.tool('backup', self.folder / 'backup.topod', *self.now())
        self.tool('rm', '-r', self.root + '/a')
        self.revert('--from', self.folder / 'backup.topod', '--yes', path='/a/b/c')
        self.assertEqual(self.zk.get_children(self.root + '/a'), ['b'])
        (a, a_stat), (c, c_stat) = (self.zk.get_data(self.root + one) for one in ('/a', '/a/b/c'))
        self.assertEqual((a, c, a_stat.czxid), (b'a', b'c', c_stat.czxid))

    def test_ephemerals_and_locks_are_never_touched(self):
        for name in ('/was-ephemeral', '/still-ephemeral'):
            self.zk.create(self.root + name, b'old', flags=Flags.EPHEMERAL)
        make_path(self.zk, self.root + '/taken/child')
        make_path(self.zk, self.root + '/shard/Shard', b'')
        past = self.now()
        self.zk.delete(self.root + '/was-ephemeral')
        self.zk.set_data(self.root + '/still-ephemeral', b'new')
        self.tool('rm', '-r', self.root + '/taken')
        self.zk.create(self.root + '/taken', b'new', flags=Flags.EPHEMERAL)
        self.zk.delete(self.root + '/shard/Shard')
        self.zk.create(self.root + '/shard/locks')
        lock = self.zk.create(self.root + '/shard/locks/', b'me', flags=Flags.EPHEMERAL_SEQUENTIAL)
        spared = [self.root + one for one in ('/was-ephemeral', '/still-ephemeral', '/taken',
                                              '/shard/locks')] + [lock]
        stats = [stat_if_there(self.zk, path) for path in spared]
        for path in ('', '/shard', '/shard/Shard'):
            self.assertIn(f'the lock on {self.root}/shard is held by me',
                          self.revert(*past, '--yes', path=path, code=6).err)
        self.assertIsNone(stat_if_there(self.zk, self.root + '/shard/Shard'))
        self.assertIn('create 1, update 0, set-acl 0, remove 0; 2 znodes are skipped',
                      self.revert(*past, '--yes', '--delete', '--force').out)
        self.assertEqual([stat_if_there(self.zk, path) for path in spared], stats)
        self.revert(*past, '--yes', '--force', path='/was-ephemeral', code=4)
        self.tool('revert', '/zookeeper/config', *past, '--yes', code=2)

    def await_cleanup(self):
        """Returns when the server has deleted every container that is empty now."""
        for _ in range(2):  # the first scan may have begun earlier
            self.zk.create_container('/witness')
            self.zk.delete(self.zk.create('/witness/child'))
            await_that(lambda: 'witness' not in self.zk.get_children('/'), 'it is deleted')

    def test_a_value_stays_although_its_znode_came_back_as_a_container(self):
        etcd, curator = self.root + '/etcd', self.root + '/curator'
        for path in (etcd, curator):
            self.zk.create(path, b'settings')
        past, backup = self.now(), self.folder / 'backup.topod'
        self.tool('backup', backup, *past)
        for command in (('revert', self.root, '--yes', *past),
                        ('revert', self.root, '--yes', '--from', backup),
                        ('import', backup, '/', '--overwrite')):
            for path in (etcd, curator):
                self.zk.delete(path)
            lease = self.lease()
            self.etcd('put', etcd + '/instance', 'address', '--lease', lease)
            self.zk.create_container(curator)
            self.zk.create(curator + '/instance', flags=Flags.EPHEMERAL)
            self.assertNotRegex(self.tool(*command).err, 'container|cluster')
            self.assertIn('needs no change', self.revert(*past).out)
            self.etcd('lease', 'revoke', lease)
            self.zk.delete(curator + '/instance')
            self.await_cleanup()
            self.assertEqual([self.zk.get_data(path)[0] for path in (etcd, curator)],
                             [b'settings'] * 2)

    def test_a_ttl_node_is_named_until_it_can_be_replaced(self):
        path = self.zk.create(self.root + '/a', b'same')
        past = self.now()
        self.zk.delete(path)
        self.zk.create_ttl(path, 3_600_000, b'same')
        self.zk.create(path + '/child')
        self.assertIn(f'{path} is now a TTL node', self.revert(*past, '--yes', code=1).err)
        self.zk.delete(path + '/child')
        self.assertIn('create 1, update 0, set-acl 0, remove 1',
                      self.revert(*past, '--yes', path='/a').out)
        self.assertIn('needs no change', self.revert(*past).out)

    def test_a_container_that_cannot_be_made_persistent_is_an_error(self):
        acl = (records.Acl(Perms.ALL & ~Perms.WRITE, 'world', 'anyone'),)
        path = self.zk.create(self.root + '/a', b'same', acl)
        past = self.now()
        self.zk.delete(path)
        self.zk.create_container(path, b'same', acl)
        self.zk.create(path + '/child')
        self.assertRegex(self.revert(*past, '--yes', code=1).err,
                         f'{path} is now a container.*permission denied')

    def test_a_newer_key_above_older_ones_needs_delete(self):
        keys = [self.root + '/leased', self.root + '/directory']
        self.etcd('put', keys[0], 'old', '--lease', self.lease())
        for key in keys:
            self.etcd('put', key + '/below', 'old')
        past = self.now()
        for key in keys:
            self.etcd('put', key, 'newer')
        self.assertIn('needs no change', self.revert(*past, '--yes').out)
        self.revert(*past, '--yes', '--delete')
        self.assertEqual([self.zk.get_data(key)[0] for key in keys], [None, None])

    def test_tablets_queues_and_a_znode_named_locks_return_in_one_transaction(self):
        vitess_acl = (records.Acl(Perms.ALL & ~Perms.WRITE, 'world', 'anyone'),)
        for name in ('/tablets', '/queue', '/locks'):
            self.zk.create(self.root + name, b'', vitess_acl)
        for prefix in ('/tablets/zone1-', '/queue/item-'):
            self.zk.delete(self.zk.create(f'{self.root}{prefix}0000000000'))
            self.zk.create(f'{self.root}{prefix}0000000001')
        past = self.now()
        self.tool('rm', '-r', self.root)
        self.assertNotIn('several transactions', self.revert(*past, '--yes').err)
        self.tool('diff', self.root, *past)
        znodes = self.tool('export', self.root).json['znodes']
        self.assertEqual(len({one['stat']['czxid'] for one in znodes}), 1)
        self.assertEqual(self.zk.stat(self.root + '/tablets').cversion, 1)
        self.assertEqual(self.zk.create(self.root + '/queue/', flags=Flags.SEQUENTIAL),
                         self.root + '/queue/0000000002')

    def test_a_partial_revert_names_the_zxid_that_completes_it(self):
        path = self.zk.create(self.root + '/a')
        past = self.now()
        self.zk.set_acl(path, records.READ_ONLY_ACL)
        advice = f'Run the command again with `--at {past[1]}`'
        self.assertRegex(self.revert(*past, '--yes', code=5).err,
                         f'partly reverted. {advice}.*\n.*incomplete. {advice}')

    def test_a_backup_of_another_cluster_gets_a_warning(self):
        backup = self.folder / 'other.topod'
        with Topod() as other:
            with WireClient(other) as client:
                client.create(self.root, b'other')
            other.stop()
            run_tool('backup', '--data-dir', other.data_dir, backup)
        self.assertIn('is from another cluster', self.revert('--from', backup, '--dry-run').err)

    def ask(self, past, meanwhile, answer):
        """Runs revert on a terminal, and returns its exit code and standard error."""
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        errors = self.folder / 'errors'
        with open(errors, 'wb') as err:
            tool = subprocess.Popen(
                [topoctl_binary(), *PATIENT, '--servers', self.server.address, 'revert', self.root,
                 *past], stdin=theirs, stdout=subprocess.DEVNULL, stderr=err)
        os.close(theirs)
        self.addCleanup(tool.wait)
        self.addCleanup(tool.kill)
        await_that(lambda: '[y/N]' in errors.read_text(), errors.read_text)
        meanwhile()
        os.write(ours, answer)
        return tool.wait(DEADLINE), errors.read_text()

    def test_a_write_after_the_plan_was_shown_is_a_conflict(self):
        path, other = self.root + '/a', self.root + '/b'
        for one in (path, other):
            self.zk.create(one, b'old')
        past = self.now()
        self.zk.delete(other)

        def replace():
            self.zk.delete(path)
            self.zk.create(path, b'theirs')

        replace()
        for meanwhile, answer, code in ((lambda: None, b'n\n', 1), (replace, b'y\n', 6),
                                        (lambda: self.zk.set_data(path, b'theirs'), b'y\n', 6)):
            ended, errors = self.ask(past, meanwhile, answer)
            self.assertEqual(ended, code, errors)
            self.assertIn('nothing was changed', errors)
            self.assertEqual(self.zk.get_data(path)[0], b'theirs')
            self.assertIsNone(stat_if_there(self.zk, other))
        self.assertEqual(self.ask(past, lambda: self.zk.create(self.root + '/c'), b'y\n')[0], 0)
        self.assertEqual([self.zk.get_data(one)[0] for one in (path, other)], [b'old', b'old'])

    def test_a_write_just_before_the_transaction_is_a_conflict(self):
        paths = [f'{self.root}/{number}{"x" * 2000}' for number in range(100)]
        for path in paths:
            self.zk.create(path, b'old')
        past = self.now()
        for path in paths:
            self.zk.set_data(path, b'new')
        # The plan does not fit into the pipe, so the command stands between planning and writing.
        ours, theirs = os.pipe()
        fcntl.fcntl(ours, fcntl.F_SETPIPE_SZ, 4096)
        with open(ours, 'rb', buffering=0) as plan, subprocess.Popen(
                [topoctl_binary(), *PATIENT, '--servers', self.server.address, 'revert', self.root,
                 *past, '--yes'], stdout=theirs, stderr=subprocess.PIPE) as tool:
            os.close(theirs)
            plan.read(1)
            self.zk.set_data(paths[50], b'theirs')
            plan.readall()
            self.assertIn(b'nothing was changed', tool.communicate(timeout=DEADLINE)[1])
        self.assertEqual(tool.returncode, 6)
        self.assertEqual([self.zk.get_data(paths[i])[0] for i in (0, 50)], [b'new', b'theirs'])


def resealed(archive, change):
    """An archive file with other contents and a valid checksum."""
    stream = gzip.compress(change(gzip.decompress(archive[:-32])))
    stream += bytes(-len(stream) % 512)
    return stream + hashlib.sha256(stream).digest()


class Interruptions(unittest.TestCase):

    def get(self, server, zxid, code=0):
        return run_tool('--servers', server.address, 'get', '/key', *at(server, zxid), code=code)

    def values(self, server, code=0):
        changes = run_tool('--servers', server.address, 'history', '/key', '--data-dir',
                           server.data_dir, '-o', 'json', code=code).json
        return [one['lines'][-1] if 'lines' in one else one['operation'] for one in changes]

    def fill_segment(self, server, client, is_empty=False):
        """Writes until the server has archived everything before this call.

        If the segment is empty, this also waits until the whole segment is archived.
        """
        begun = write(client, '/filler', b'')
        count = max(segments(server)).stat().st_size // MIB
        zxids = [client.set_data('/filler', bytes(MIB - 1000)).mzxid for _ in range(count + 2)]
        wanted = zxids[count - 1] if is_empty else begun
        await_that(lambda: any(int(path.name.split('-')[2], 16) >= wanted
                               for path in history_files(server, 'log')), 'the log is archived')

    def test_recycled_segments_corrupt_files_and_gaps(self):
        server = self.enterContext(Topod(config={'logRetainBytes': 20 * MIB,
                                                 'maxSessionTimeout': 600_000}))
        await_base(server)
        with WireClient(server, timeout_ms=600_000) as client:
            client.create('/key', b'first')
            first = client.stat('/key').mzxid
            # The first segment may be archived in two files, and must not be recycled between them.
            self.fill_segment(server, client, is_empty=True)
            for _ in range(8):
                if int(min(segments(server)).stem, 16) <= 2:
                    self.fill_segment(server, client)
            self.assertGreater(int(min(segments(server)).stem, 16), 2)
            second = client.set_data('/key', b'second').mzxid
        self.assertEqual([self.get(server, one).out for one in (first, second - 1, second)],
                         ['first\n', 'first\n', 'second\n'])
        self.assertEqual(self.values(server), ['+first', '+second'])

        log = next(path for path in history_files(server, 'log')
                   if int(path.name.split('-')[2], 16) >= first)
        base = history_files(server, 'base')[0]
        for path, change, text in (
                (log, lambda old: old[:100] + bytes([old[100] ^ 1]) + old[101:], log.name),
                (log, lambda old: old[:-512], log.name),
                (log, lambda old: resealed(old, lambda raw: raw.replace(b'first', b'FIRST')),
                 "differs from the server's digest"),
                (base, lambda old: old[:50] + bytes([old[50] ^ 1]) + old[51:], base.name)):
            with self.subTest(text):
                intact = path.read_bytes()
                path.write_bytes(change(intact))
                try:
                    said = self.get(server, first, code=1)
                    self.assertEqual(self.values(server, code=1), ['gap'])
                finally:
                    path.write_bytes(intact)
                self.assertIn(text, said.err)
                self.assertIn('the history begins at', said.err)
                self.assertEqual(said.out, '')

        # The server finds that the WAL no longer continues its history, and writes a new base.
        server.stop()
        self.assertEqual(self.get(server, second).out, 'second\n')
        for path in history_files(server, 'log'):
            if path > log:
                path.unlink()
        server.start()
        await_that(lambda: len(history_files(server, 'base')) == 2, 'a base ends the gap')
        with WireClient(server) as client:
            third = client.set_data('/key', b'third').mzxid
        self.assertEqual([self.get(server, one).out for one in (first, third)],
                         ['first\n', 'third\n'])
        self.assertEqual(self.values(server), ['+first', 'gap', '+third'])
        gap = re.search(r'gap from \S+, zxid (\w+), to \S+, zxid (\w+):',
                        self.get(server, second - 1, code=1).err)
        self.assertTrue(first <= int(gap[1], 16) < second <= int(gap[2], 16))

    def test_an_entry_that_only_a_failed_leader_has_logged_is_never_shown(self):
        ensemble = self.enterContext(Ensemble())
        leader = ensemble.leader()
        followers = ensemble.others(leader)
        await_base(leader)
        with WireClient(leader, timeout_ms=60_000) as client:
            client.create('/key', b'committed')
            client.create('/later')
            for follower in followers:
                follower.pause()
            client.send(records.set_data('/key', b'truncated'))
            await_that(lambda: any(b'truncated' in path.read_bytes()
                                   for path in segments(leader)),
                       'the leader has logged the write')
            for follower in followers:
                follower.process.kill()  # `kill` would first let it read the proposal
            for member in (leader, *followers):
                member.kill()
        self.assertEqual(self.values(leader), ['+committed'])
        stopped = run_tool('--servers', leader.address, 'get', '/key', '--at', '0s',
                           '--data-dir', leader.data_dir, code=1)
        self.assertIn('the history ends at', stopped.err)
        for follower in followers:
            follower.launch()
        for follower in followers:
            follower.await_start()
        with WireClient(ensemble.leader()) as client:
            last = client.set_data('/key', b'afterwards').mzxid
        leader.start()
        ensemble.await_all_serve()
        self.assertEqual(self.values(leader), ['+committed', '+afterwards'])
        self.assertEqual(self.get(leader, last - 1).out, 'committed\n')
