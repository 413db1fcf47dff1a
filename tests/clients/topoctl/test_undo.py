"""topoctl undo, and the options with which history selects changes."""

import fcntl
import json
import os
import pty
import random
import re
import shlex
import subprocess

from harness import records
from harness.awaiting import await_that
from harness.codes import Flags

from .test_history import HistoryCase, stat_if_there, write
from .tool import DEADLINE, PATIENT, make_path, run_tool, topoctl_binary


class Undoing(HistoryCase):
    """No test names a data directory, as in the README's quick start."""

    config = HistoryCase.config | {'znode.container.checkIntervalMs': 50,
                                   'extendedTypesEnabled': 'true'}

    def mark(self):
        return hex(write(self.zk, '/tick', b''))

    def printed(self, *words):
        """The words of the first command that `history` prints."""
        said = run_tool('--servers', self.server.address, 'history', *words)
        return shlex.split(re.search('to undo [^:]*: topoctl (.*)', said.err)[1])

    def undo(self, *words, code=0):
        return run_tool(*self.printed(*words), '--yes', code=code)

    def tree(self):
        return [(one['path'], one['encoding'], one.get('value'), one['acl'])
                for one in self.tool('export', self.root).json['znodes']]

    def value(self, name):
        return self.zk.get_data(self.root + name)[0]

    def last_zxid(self, path):
        return self.tool('history', path, '-o', 'json').json[-1]['zxid']

    def test_the_printed_command_undoes_random_changes_exactly(self):
        seed = int(os.environ.get('SEED', random.randrange(1 << 32)))
        print(f'SEED={seed}')
        chance = random.Random(seed)
        acls = [records.OPEN_ACL, [*records.OPEN_ACL, *records.READ_ONLY_ACL]]

        def change():
            path = self.root + ''.join(f'/{chance.choice("ab")}'
                                       for _ in range(chance.randint(1, 3)))
            data = chance.choice([None, b'', b'x', chance.randbytes(5)])
            create = records.create(path, data, chance.choice(acls))
            self.zk.exchange(chance.choice([
                create, create, records.delete(path), records.set_data(path, data),
                records.set_acl(path, chance.choice(acls)),
                records.multi([records.delete(path), create]),
                records.multi([create, records.create(path + '/in', data)])]))

        for _ in range(12):
            for _ in range(20):
                change()
            before, since = self.tree(), self.mark()
            self.zk.set_data(self.root, chance.randbytes(5))
            for _ in range(chance.choice([3, 40])):
                change()
            command = self.printed('-r', self.root, '--since', since)
            run_tool(*command, '--yes')
            self.assertEqual(self.tree(), before)
            self.assertIn('nothing to undo', run_tool(*command, '--yes').out)

    def test_a_busy_neighbour_causes_no_conflict_and_keeps_its_writes(self):
        for name in ('/busy', '/gone', '/gone/child'):
            self.zk.create(self.root + name, name.encode())
        since = self.mark()
        other = self.client()
        other.auth('digest', b'worker:secret')
        self.zk.auth('digest', b'intern:secret')
        for name in ('/gone/child', '/gone'):
            self.zk.delete(self.root + name)
            other.set_data(self.root + '/busy', b'during')
        command = self.printed('-r', self.root, '--since', since, '--by', 'intern')
        other.set_data(self.root + '/busy', b'after')
        said = run_tool(*command, '--dry-run', '-o', 'json').json
        self.assertEqual([step['path'] for step in said['steps']],
                         [self.root + '/gone', self.root + '/gone/child'])
        self.assertIn('Use --yes', run_tool(*command, code=2).err)
        self.assertIsNone(stat_if_there(self.zk, self.root + '/gone'))
        run_tool(*command, '--yes')
        self.assertEqual([self.value(name) for name in ('/busy', '/gone/child')],
                         [b'after', b'/gone/child'])

    def test_a_znode_that_has_changed_since_is_refused_with_its_author(self):
        for name in ('/a', '/b'):
            self.zk.create(self.root + name, b'good')
        since = self.mark()
        self.zk.multi(*(records.set_data(self.root + name, b'bad') for name in ('/a', '/b')))
        command = self.printed('-r', self.root, '--since', since)
        other = self.client()
        other.auth('digest', b'colleague:secret')
        later = hex(other.set_data(self.root + '/b', b'theirs').mzxid)
        said = run_tool(*command, '--yes', code=6)
        self.assertRegex(said.err, f'/b has changed since: set by digest:colleague .*zxid {later}')
        self.assertEqual(self.value('/a'), b'bad')
        said = run_tool(*command, '--yes', '-o', 'json', code=6)
        self.assertEqual([one['path'] for one in said.json['conflicts']], [self.root + '/b'])
        run_tool(*command, '--yes', '--skip-changed')
        self.assertEqual((self.value('/a'), self.value('/b')), (b'good', b'theirs'))
        self.tool('undo', later, '--yes')
        run_tool(*command, '--yes')
        self.assertEqual(self.value('/b'), b'good')

    def test_a_write_between_two_listed_changes_is_not_lost(self):
        since = self.mark()
        other = self.client()
        self.zk.auth('digest', b'intern:secret')
        for client, value in ((self.zk, b'1'), (other, b'theirs'), (self.zk, b'2')):
            client.set_data(self.root, value)
        self.assertIn('set by ip:127.0.0.1',
                      self.undo(self.root, '--since', since, '--by', 'digest:intern', code=6).err)

    def test_a_create_is_undone_unless_others_have_built_on_it(self):
        path = self.root + '/new'
        self.zk.create(path)
        created = self.last_zxid(path)
        self.zk.create(path + '/locks')
        self.zk.create(path + '/theirs')
        self.assertRegex(self.tool('undo', created, path, '--yes', code=6).err,
                         f'has the child {path}/theirs, which stays: create by ip:')
        self.zk.delete(path + '/theirs')
        self.tool('undo', int(created, 16), '--yes')
        self.assertIsNone(stat_if_there(self.zk, path))
        self.zk.create(path)
        self.tool('undo', created, '--yes', code=6)

    def test_missing_ancestors_come_back_as_they_were(self):
        self.zk.create(self.root + '/a', b'parent', [*records.OPEN_ACL, *records.READ_ONLY_ACL])
        self.zk.create(self.root + '/a/b', b'child')
        before = self.tree()
        self.tool('rm', '-r', self.root + '/a')
        self.tool('undo', self.last_zxid(self.root + '/a/b'), self.root + '/a/b', '--yes')
        self.assertEqual(self.tree(), before)

    def test_an_ephemeral_in_place_of_an_ancestor_is_a_conflict(self):
        parent = self.root + '/parent'
        make_path(self.zk, parent + '/a/b')
        since = self.mark()
        self.zk.set_data(self.root, b'bad')
        self.zk.delete(parent + '/a/b')
        command = self.printed('-r', self.root, '--since', since)
        self.tool('rm', '-r', parent)
        other = self.client()
        other.auth('digest', b'worker:secret')
        other.create(parent, flags=Flags.EPHEMERAL)
        self.assertRegex(run_tool(*command, '--yes', code=6).err,
                         f'{parent} is now an ephemeral .*: create by digest:worker')
        run_tool(*command, '--yes', '--skip-changed')
        self.assertEqual(self.value(''), b'')
        other.delete(parent)
        run_tool(*command, '--yes')
        self.assertEqual(self.zk.get_children(parent + '/a'), ['b'])

    def test_a_znode_that_is_replaced_during_a_large_undo_stays(self):
        since = self.mark()
        self.zk.multi(*(records.create(f'{self.root}/{number}') for number in range(1_500)))
        command = self.printed('-r', self.root, '--since', since)
        # The warning about several transactions follows the plan, and blocks on this full pipe.
        errors, theirs = os.pipe()
        os.write(theirs, bytes(fcntl.fcntl(theirs, fcntl.F_GETPIPE_SZ)))
        with open(errors, 'rb') as errors, subprocess.Popen(
                [topoctl_binary(), *PATIENT, *command, '--yes'], stdout=subprocess.PIPE,
                stderr=theirs) as tool:
            os.close(theirs)
            self.addCleanup(tool.kill)
            for _ in range(1 + 1_500):
                tool.stdout.readline()
            self.zk.multi(records.delete(self.root + '/0'),
                          records.create(self.root + '/0', b'theirs'))
            self.assertIn(b'/0 was deleted and created again', errors.read())
            self.assertEqual(tool.wait(DEADLINE), 6)
        self.assertEqual(self.value('/0'), b'theirs')
        self.assertIn('/0 has changed since: create by', run_tool(*command, '--yes', code=6).err)
        run_tool(*command, '--yes', '--skip-changed')
        self.assertEqual(self.zk.get_children(self.root), ['0'])

    def test_an_undo_that_was_interrupted_before_its_acls_is_completed(self):
        path = self.root + '/key'
        self.zk.create(path, b'good')
        before, since = self.tree(), self.mark()
        self.zk.set_data(path, b'bad')
        self.zk.set_acl(path, [*records.OPEN_ACL, *records.READ_ONLY_ACL])
        command = self.printed(path, '--since', since)
        self.zk.set_data(path, b'good')
        run_tool(*command, '--yes')
        self.assertEqual(self.tree(), before)

    def test_a_deleted_queue_continues_its_numbers(self):
        queue = self.root + '/queue'
        self.zk.create(queue)
        self.zk.set_data(queue, b'')
        names = [self.zk.create(queue + '/n', flags=Flags.SEQUENTIAL) for _ in range(5)]
        for name in names[:3]:
            self.zk.delete(name)
        since = self.mark()
        self.tool('rm', '-r', queue)
        self.undo('-r', queue, '--since', since)
        self.assertGreater(self.zk.create(queue + '/n', flags=Flags.SEQUENTIAL), names[-1])

    def test_locks_stop_an_undo_and_ephemerals_are_left_alone(self):
        since = self.mark()
        self.zk.set_data(self.root, b'bad')
        make_path(self.zk, self.root + '/locks')
        self.zk.create(self.root + '/locks/', b'{}', flags=Flags.EPHEMERAL_SEQUENTIAL)
        self.assertIn('is held by', self.undo(self.root, '--since', since, code=6).err)
        command = self.printed('-r', '--all', self.root, '--since', since)
        said = run_tool(*command, '--yes', '--force', '--skip-changed')
        self.assertIn('belongs to a session', said.err)
        self.assertEqual(self.value(''), b'')
        self.assertEqual(len(self.zk.get_children(self.root + '/locks')), 1)

    def test_etcd_keys_by_their_names_and_revisions(self):
        def keys():
            return self.etcd('get', '--prefix', 'stolon')

        for key in ('stolon/cluster', 'stolon/cluster/keeper', 'stolon/x/y'):
            self.etcd('put', key, key.upper())
        before = keys()
        for words in (('del', '--prefix', 'stolon'), ('del', 'stolon/cluster'),
                      ('put', 'stolon/new/deep/key', 'x'),
                      ('put', 'stolon/x/y', 'leased', '--lease', self.lease())):
            with self.subTest(words):
                revision = re.search(r'"revision":(\d+)', self.etcd(*words, '-w', 'json'))[1]
                self.assertEqual(self.tool('get', 'stolon/x/y', '--at', int(revision) - 1).out,
                                 'STOLON/X/Y\n')
                self.assertEqual(self.tool('history', '-r', 'stolon/', '--until', revision,
                                           '-o', 'json').json[-1]['zxid'], hex(int(revision)))
                self.tool('undo', revision, '--yes')
                self.assertEqual(keys(), before)
                self.assertEqual(self.tool('find', 'stolon', '--ephemeral').out, '')
        # The key was a container for a while, and must outlive its last child.
        self.etcd('del', 'stolon/cluster/keeper')
        self.zk.create_container(self.root + '/c')
        self.zk.delete(self.zk.create(self.root + '/c/d'))
        await_that(lambda: not stat_if_there(self.zk, self.root + '/c'), 'containers are removed')
        self.assertIn('STOLON/CLUSTER\n', keys())
        self.etcd('put', '/escape\x1b', 'odd')
        self.assertEqual(self.tool('get', '/escape\x1b', '--at', '0s').out, 'odd\n')
        self.assertIn('must start with /', self.tool('get', 'vitess/global', code=2).err)

    def test_protected_znodes_are_never_open_meanwhile(self):
        self.zk.auth('digest', b'eve:secret')
        own = [records.OPEN_ACL[0]._replace(scheme='auth', id='')]
        for path in ('/secret', '/secret/child'):
            self.zk.create(self.root + path, b'hidden', own)
        since = self.mark()
        for path in ('/secret/child', '/secret'):
            self.zk.delete(self.root + path)
        command = self.printed('-r', self.root, '--since', since)
        self.assertIn('would be open to all', run_tool(*command, '--yes', code=5).err)
        (self.folder / 'auth').write_text('digest:eve:secret')
        run_tool(*command, '--yes', '--auth-file', self.folder / 'auth')
        self.assertEqual(self.value('/secret/child'), b'hidden')

    def test_a_lock_directory_goes_with_its_parent_if_the_undo_empties_it(self):
        since = self.mark()
        make_path(self.zk, self.root + '/new/locks/entry')
        self.undo('-r', self.root, '--since', since)
        self.assertEqual(self.zk.get_children(self.root), [])

    def test_the_servers_own_znodes_are_skipped(self):
        zxid = self.zk.set_data('/zookeeper', b'set').mzxid
        self.assertIn('belongs to the servers', self.tool('undo', zxid, '--yes').err)
        self.assertEqual(self.zk.get_data('/zookeeper')[0], b'set')

    def test_a_key_that_expired_with_a_lease_comes_back_with_the_range(self):
        key, lease = self.root + '/key', self.lease()
        self.etcd('put', key, 'permanent')
        self.etcd('put', key, 'permanent', '--lease', lease)
        self.etcd('lease', 'revoke', lease)
        _, put, expiry = self.tool('history', key, '-o', 'json').json
        self.assertEqual(put['lines'], [' (the key now has a lease)'])
        self.assertIn('begin the range', self.tool('undo', expiry['zxid'], code=4).err)
        self.tool('undo', f'{put["zxid"]}..{expiry["zxid"]}', '--yes')
        self.assertEqual(self.value('/key'), b'permanent')

    def test_revert_at_the_bad_change_names_the_undo(self):
        bad = hex(self.zk.set_data(self.root, b'bad').mzxid)
        said = self.tool('revert', self.root, '--at', bad)
        self.tool(*shlex.split(re.search('To undo it: topoctl (.*)', said.err)[1]), '--yes')
        self.assertEqual(self.value(''), b'')

    def test_a_path_with_shell_syntax_stays_one_word(self):
        path = self.root + "/a b';$(false)`x`"
        self.zk.create(path)
        line = re.search('to undo this: topoctl (.*)', self.tool('history', path).err)[1]
        subprocess.run(['bash', '-c', f'"$0" --servers "$1" {line} --yes', topoctl_binary(),
                        self.server.address], check=True, capture_output=True, timeout=DEADLINE)
        self.assertIsNone(stat_if_there(self.zk, path))

    def test_bad_ranges_change_nothing(self):
        zxid = self.zk.set_data(self.root, b'kept').mzxid
        for words, code, text in (
                (['5m'], 2, 'neither a zxid'), ([f'{zxid}..{zxid - 1}'], 2, 'rising range'),
                ([f'{zxid}..'], 2, 'neither'), ([f'0..{zxid}'], 1, 'the history begins at'),
                ([f'{zxid}..{zxid + 10 ** 6}'], 4, 'does not exist'),
                ([zxid, '/elsewhere'], 4, 'no change of /elsewhere'),
                ([zxid, '--by', 'nobody'], 4, 'no change')):
            with self.subTest(words):
                self.assertIn(text, self.tool('undo', *words, '--yes', code=code).err)
        self.assertEqual(self.value(''), b'kept')
        run_tool('--servers', '127.0.0.1:1', '--request-timeout', 1, 'undo', zxid, code=3)

    def test_a_write_while_the_question_is_open_is_a_conflict(self):
        zxid = self.zk.set_data(self.root, b'bad').mzxid
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        errors = self.folder / 'errors'
        with open(errors, 'wb') as err, subprocess.Popen(
                [topoctl_binary(), *PATIENT, '--servers', self.server.address, 'undo', hex(zxid)],
                stdin=theirs, stdout=subprocess.DEVNULL, stderr=err) as tool:
            os.close(theirs)
            self.addCleanup(tool.kill)
            await_that(lambda: '[y/N]' in errors.read_text(), errors.read_text)
            self.zk.set_data(self.root, b'theirs')
            os.write(ours, b'y\n')
            self.assertEqual(tool.wait(DEADLINE), 6)
        self.assertEqual(self.value(''), b'theirs')

    def test_json_output_shows_the_plan_before_the_question_and_stays_json(self):
        queue = self.root + '/queue'
        self.zk.create(queue)
        for _ in range(3):
            self.zk.delete(self.zk.create(queue + '/job-', flags=Flags.SEQUENTIAL))
        last = self.zk.create(queue + '/job-', flags=Flags.SEQUENTIAL)
        self.zk.multi(records.delete(last), records.delete(queue))
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        errors = self.folder / 'json-errors'
        with open(errors, 'wb') as err, subprocess.Popen(
                [topoctl_binary(), *PATIENT, '--servers', self.server.address, '-o', 'json', 'undo',
                 self.last_zxid(queue)], stdin=theirs, stdout=subprocess.PIPE, stderr=err) as tool:
            os.close(theirs)
            self.addCleanup(tool.kill)
            await_that(lambda: '[y/N]' in errors.read_text(), errors.read_text)
            shown = errors.read_text()
            os.write(ours, b'y\n')
            writes = json.loads(tool.communicate(timeout=DEADLINE)[0])['writes']
        steps = [('create', queue), ('create', last), ('count', queue)]
        self.assertEqual(re.findall(r'^(\w+) +(/\S+)$', shown, re.MULTILINE), steps)
        self.assertEqual([(one['step'], one['path']) for one in writes if one['done']], steps)
