"""topoctl: locks and elections."""

import fcntl
import json
import os
import pty
import re
import select
import signal
import subprocess
import termios
import time

from harness import records
from harness.awaiting import await_that
from harness.codes import Flags, Perms
from harness.records import Acl

from .tool import DEADLINE, PATIENT, ToolCase, make_path, topoctl_binary

HOLD = 'echo $TOPOCTL_LOCK_TOKEN $TOPOCTL_LOCK_PATH; exec sleep 600'
# What Vitess gives to all that it takes for a file, places in queues included.
VITESS_ACL = [Acl(Perms.READ | Perms.WRITE | Perms.ADMIN, 'world', 'anyone')]


class Locks(ToolCase):

    def setUp(self):
        super().setUp()
        self.path = '/vitess/global/keyspaces/' + self.id().rsplit('.', 1)[-1]
        make_path(self.client(), self.path)

    def hold(self, *arguments, script=HOLD):
        """Starts a command under a lock; the process and the line that it has printed."""
        process = self.start(*arguments, '--', 'sh', '-c', script)
        return process, process.stdout.readline().split()

    def start(self, *arguments, under=()):
        process = subprocess.Popen(
            [*under, topoctl_binary(), '--servers', self.server.address, *PATIENT, *arguments],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(end, process)
        return process

    def locks(self):
        return {one['path']: one
                for one in json.loads(self.tool('locks', '/vitess', '-o', 'json').out)}

    def test_a_command_has_the_lock_and_its_token_while_it_runs(self):
        answer = self.tool('lock', self.path, '--', 'sh', '-c', 'echo $TOPOCTL_LOCK_TOKEN; exit 42',
                           code=42)
        self.assertGreater(int(answer.out), 0)
        self.assertEqual(self.locks(), {})
        self.tool('lock', self.path, '--', '/nonexistent', code=2)
        self.tool('lock', self.path, code=2)

    def test_a_lock_is_listed_and_excludes_others(self):
        process, (token, path) = self.hold('lock', self.path, '--reason', 'Reparent')
        lock = self.locks()[self.path]
        holder = lock['holders'][0]
        self.assertEqual((lock['kind'], holder['path'], holder['reason'], int(holder['token'], 16)),
                         ('lock', path, 'Reparent', int(token)))
        self.assertRegex(path, self.path + r'/locks/\d{10}')
        self.assertTrue(holder['client'].startswith('127.0.0.1:'))
        self.assertEqual(holder['server'], self.server.address)
        answer = self.tool('lock', self.path, '--timeout', '0.3', '--', 'true', code=6)
        self.assertIn('Reparent', answer.err)
        self.assertIn(' holds ', self.tool('locks', '/vitess').out)
        waiting = subprocess.Popen([topoctl_binary(), '--servers', self.server.address, 'lock',
                                    self.path, '--', 'echo', 'next'], stdout=subprocess.PIPE,
                                   stderr=subprocess.DEVNULL, text=True)
        self.addCleanup(end, waiting)
        await_that(lambda: len(self.locks()[self.path]['waiters']) == 1, 'it waits')
        process.send_signal(signal.SIGTERM)
        self.assertEqual(process.wait(DEADLINE), 128 + signal.SIGTERM)
        self.assertEqual(waiting.communicate(timeout=DEADLINE)[0], 'next\n')

    def test_a_lock_that_is_broken_stops_its_command(self):
        process, _ = self.hold('lock', self.path)
        self.assertIn('would break', self.tool('locks', 'break', '--dry-run', self.path).out)
        self.assertIn('broken', self.tool('locks', 'break', self.path).out)
        self.assertEqual(process.wait(DEADLINE), 8)
        self.assertIn('lost', process.stderr.read())
        self.tool('locks', 'break', self.path, code=4)

    def test_only_the_holder_that_a_dry_run_has_shown_loses_its_lock(self):
        first, _ = self.hold('lock', self.path)
        shown = self.tool('locks', 'break', '--dry-run', self.path).out
        token = re.search('--token (0x[0-9a-f]+) instead of --dry-run', shown)[1]
        end(first)
        second, _ = self.hold('lock', self.path)
        refused = self.tool('locks', 'break', '--token', token, self.path, code=6).err
        self.assertIn('nothing was broken', refused)
        token = self.tool('locks', 'break', '--dry-run', self.path, '-o', 'json').json['token']
        self.assertEqual(token, self.locks()[self.path]['holders'][0]['token'])
        self.tool('locks', 'break', '--token', token, self.path)
        self.assertEqual(second.wait(DEADLINE), 8)

    def test_the_token_selects_one_of_the_readers_that_hold_a_lock(self):
        first, second = (self.hold('lock', '--queue', '--shared', self.path)[0] for _ in range(2))
        tokens = [holder['token'] for holder in self.locks()[self.path]['holders']]
        self.tool('locks', 'break', '--token', tokens[1], self.path)
        self.assertEqual(second.wait(DEADLINE), 8)
        self.assertEqual([holder['token'] for holder in self.locks()[self.path]['holders']],
                         tokens[:1])
        self.assertIsNone(first.poll())

    def test_a_semaphore_is_one_lock_under_its_path_and_under_both_of_its_directories(self):
        client = self.client()
        for directory in ('leases', 'locks'):
            client.create(f'{self.path}/{directory}')
        granted, waiter, pending = (
            client.create(f'{self.path}/{name}', flags=Flags.EPHEMERAL_SEQUENTIAL)
            for name in ('leases/a-lease-', 'locks/b-lock-', 'leases/b-lease-'))
        for path in (waiter, pending):
            self.addCleanup(client.delete, path)
        for path in (self.path, self.path + '/locks', self.path + '/leases'):
            with self.subTest(path):
                lock, = self.tool('locks', path, '-o', 'json').json
                self.assertEqual(
                    (lock['path'], [one['path'] for one in lock['holders'] + lock['waiters']]),
                    (self.path, [granted, waiter]))
                plan = self.tool('locks', 'break', '--dry-run', path, '-o', 'json').json
                self.assertEqual(plan['path'], granted)
        self.assertEqual(self.tool('locks', 'break', self.path, '-o', 'json').json['path'], granted)

    def test_an_unrelated_znode_called_leases_does_not_affect_a_lock(self):
        client = self.client()
        unreadable = [Acl(Perms.ALL & ~Perms.READ, 'world', 'anyone')]
        client.create(self.path + '/locks')
        # Each child of the named path may be a contender, and must therefore be readable.
        for name, named in (('leases', self.path + '/locks'), ('leases/secret', self.path)):
            with self.subTest(unreadable=name):
                client.create(f'{self.path}/{name}', acl=unreadable)
                holder = client.create(self.path + '/locks/a-lock-',
                                       flags=Flags.EPHEMERAL_SEQUENTIAL)
                lock, = self.tool('locks', self.path + '/locks', '-o', 'json').json
                self.assertEqual(lock['holders'][0]['path'], holder)
                broken = self.tool('locks', 'break', named, '-o', 'json').json
                self.assertEqual(broken['path'], holder)
            client.delete(f'{self.path}/{name}')
            make_path(client, self.path + '/leases')

    def test_a_lost_lock_stops_all_that_was_started_under_it(self):
        process, _ = self.hold('lock', self.path,
                               script='echo x; (setsid sleep 600 &); (trap "" TERM; sleep 600) & '
                                      'sleep 600; echo after')
        self.tool('locks', 'break', self.path)
        # It ends when nobody is left who could write.
        self.assertEqual(process.communicate(timeout=DEADLINE)[0], '')
        self.assertEqual(process.returncode, 8)

    def test_what_outlives_its_command_is_left_alone(self):
        answer = self.tool('lock', self.path, '--', 'sh', '-c',
                           'sleep 600 >/dev/null 2>&1 & echo $!')
        self.assertEqual(self.locks(), {})
        os.kill(int(answer.out), signal.SIGKILL)  # which fails if it is gone

    def test_a_lock_is_held_until_nothing_is_left_of_a_command_that_was_killed(self):
        process, (pid,) = self.hold('lock', self.path, script='sleep 600 & echo $!; wait; echo after')
        process.send_signal(signal.SIGTERM)
        self.assertEqual(process.communicate(timeout=DEADLINE)[0], '')
        self.assertEqual(process.returncode, 128 + signal.SIGTERM)
        self.assertFalse(os.path.exists(f'/proc/{pid}'))

    def test_a_command_ends_if_topoctl_is_killed(self):
        process, (pid,) = self.hold('lock', self.path, script='echo $$; exec sleep 600')
        process.kill()
        self.assertEqual(process.communicate(timeout=DEADLINE)[0], '')  # when it has no writer
        self.assertFalse(os.path.exists(f'/proc/{pid}/exe'))
        self.tool('locks', 'break', self.path)

    def test_a_command_has_the_signals_that_topoctl_is_sent(self):
        process, _ = self.hold('lock', self.path, script='''
            trap 'echo told; exit 3' USR1; echo x; while sleep 0.1; do :; done''')
        process.send_signal(signal.SIGUSR1)
        self.assertEqual(process.communicate(timeout=DEADLINE)[0], 'told\n')
        self.assertEqual(process.returncode, 3)

    def test_what_a_mirror_is_told_by_signals_ends_nobody_else(self):
        holder, _ = self.hold('lock', self.path)
        waiting = self.start('lock', self.path, '--', 'true')
        self.assertIn('waiting behind', waiting.stderr.readline())
        watching = self.start('watch', '/')
        self.assertTrue(watching.stdout.readline())
        for process in (waiting, watching, holder):
            # Of those that wait, it takes the one with the lowest number first.
            for number in (signal.SIGUSR1, signal.SIGUSR2, signal.SIGTERM):
                process.send_signal(number)
            self.assertEqual(process.wait(DEADLINE), 128 + signal.SIGTERM)

    def test_a_command_has_no_connection_of_topoctls(self):
        answer = self.tool('lock', self.path, '--', 'ls', '-l', '/proc/self/fd')
        self.assertNotIn('socket:', answer.out)

    def test_a_script_reads_from_its_terminal_and_ends_with_it(self):
        lock = f'{topoctl_binary()} --servers {self.server.address} lock {self.path} -- sh -c'
        script = Terminal('bash', '-c', f"""
            {lock} 'echo ready; read line </dev/tty; echo "<$line>"' </dev/null | cat
            {lock} 'echo held; exec sleep 600' </dev/null
            {lock} 'echo after'""")
        self.addCleanup(script.close)
        script.await_text('ready')
        script.type('typed\n')
        script.await_text('<typed>')
        script.await_text('held')
        script.type('\x03')
        self.assertEqual(script.process.wait(DEADLINE), -signal.SIGINT)
        self.assertEqual(self.locks(), {})

    def test_on_a_terminal_a_command_is_typed_to_stopped_and_interrupted(self):
        shell = Terminal('env', 'PS1=next: ', 'bash', '--norc', '--noprofile', '--noediting', '-i')
        self.addCleanup(shell.close)
        shell.type(f'{topoctl_binary()} --servers {self.server.address} lock {self.path} -- '
                   """sh -c 'echo rea""dy; read line; echo "<$line>"; kill -TSTP 0; """
                   """while read line; do echo "<$line>"; done'\n""")
        shell.await_text('ready')
        shell.type('typed\n')
        shell.await_text('<typed>')
        # As ^Z does it; but there a shell that is still reading may take what is typed next.
        shell.await_text('Stopped')
        shell.await_text('next: ', count=2)
        shell.type('fg\n')
        shell.type('more\n')
        shell.await_text('<more>')
        shell.type('\x03')
        shell.await_text('next: ', count=3)
        shell.type('echo "code:$?"\n')
        shell.await_text('code:130')
        self.assertEqual(self.locks(), {})

    def test_a_free_lock_is_had_without_time_to_wait_and_a_held_one_is_not(self):
        for timeout in ('0', '0.001'):
            answer = self.tool('lock', '--queue', self.path + '/q', '--timeout', timeout, '--', 'echo',
                               'held')
            self.assertEqual(answer.out, 'held\n')
        self.hold('lock', self.path, '--reason', 'Reparent')
        answer = self.tool('lock', self.path, '--timeout', '0', '--', 'true', code=6)
        self.assertRegex(answer.err,
                         r'not obtained in time: 1 ahead in the queue.* of .*@.* \(Reparent\)\n$')
        self.assertEqual(len(self.locks()[self.path]['waiters']), 0)

    def test_a_signal_ends_who_waits_and_its_place_is_gone(self):
        self.hold('lock', self.path)
        self.hold('elect', 'post-held')
        for command, named in ((['lock', self.path], self.path),
                               (['elect', 'post-held'], '/vitess/global/elections/post-held')):
            for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
                waiting = self.start(*command, '--', 'true')
                self.assertIn('waiting behind', waiting.stderr.readline())
                began = time.monotonic()
                waiting.send_signal(number)
                self.assertEqual(waiting.wait(DEADLINE),
                                 -number if number == signal.SIGINT else 128 + number)
                self.assertLess(time.monotonic() - began, 30)
                self.assertEqual(self.locks()[named]['waiters'], [])

    def test_under_nohup_a_place_outlives_the_hangup(self):
        holder, _ = self.hold('lock', self.path)
        waiting = self.start('lock', self.path, '--', 'echo', 'next', under=['nohup'])
        self.assertIn('waiting behind', waiting.stderr.readline())
        waiting.send_signal(signal.SIGHUP)
        holder.send_signal(signal.SIGTERM)
        self.assertEqual(waiting.communicate(timeout=DEADLINE)[0], 'next\n')

    def test_a_signal_ends_who_watches_and_its_session(self):
        self.hold('elect', 'post-watched', '--id', 'x')
        for command in (['watch', self.path], ['elect', 'post-watched', '--watch']):
            before = self.sessions()
            watching = self.start(*command)
            self.assertTrue(watching.stdout.readline())
            # Others may end meanwhile: earlier tests have left some behind.
            its, = self.sessions() - before
            watching.send_signal(signal.SIGINT)
            self.assertEqual(watching.wait(DEADLINE), -signal.SIGINT)
            # It does not wait for a slow disk to confirm the end of its session. But that stands in
            # the log before a session that begins now.
            self.client()
            self.assertNotIn(its, self.sessions())

    def sessions(self):
        """The ids of all sessions that there are."""
        tracked = self.tool('four', 'dump').out.partition('ephemeral nodes dump:')[0]
        return set(re.findall(r'^\t(0x[0-9a-f]+)$', tracked, re.MULTILINE))

    def test_who_follows_an_election_that_it_may_not_read_is_told(self):
        client = self.client()
        client.auth('digest', b'op:secret')
        client.call(records.create('/closed-election', b'', (Acl(Perms.ALL, 'auth', ''),)))
        answer = self.tool('elect', '--watch', '--queue', '/closed-election', code=5)
        self.assertIn('permission denied', answer.err)
        self.tool('elect', '--watch', '--queue', 'relative', code=2)
        self.tool('elect', 'a//b', code=2)

    def test_who_waits_is_told_that_its_place_was_removed(self):
        self.hold('lock', self.path)
        waiting = self.start('lock', self.path, '--', 'true')
        self.assertIn('waiting behind', waiting.stderr.readline())
        place = self.locks()[self.path]['waiters'][0]['path']
        self.tool('rm', place)
        self.tool('locks', 'break', self.path)
        self.assertEqual(waiting.wait(DEADLINE), 6)
        self.assertIn('znode from the queue', waiting.stderr.read())

    def test_what_is_not_there_has_no_locks(self):
        self.assertIn('no such znode', self.tool('locks', '/nothing', code=4).err)

    def test_with_a_cell_its_root_stays_when_a_lock_is_released(self):
        self.tool('cell', 'add', 'pruned', '--cell-servers', self.server.address, '--cell-root',
                  '/cells/pruned')
        self.tool('--cell', 'pruned', 'lock', '/cells/pruned/a/b', '--', 'true')
        self.assertEqual(self.tool('ls', '/cells').out, 'pruned\n')
        self.assertEqual(self.tool('ls', '/cells/pruned').out, '')
        self.tool('cell', 'delete', 'pruned')

    def test_a_znode_with_data_outlives_its_lock(self):
        self.tool('put', f'{self.path}/owner', 'team-db')
        self.tool('lock', f'{self.path}/owner', '--', 'true')
        self.assertEqual(self.tool('get', f'{self.path}/owner').out, 'team-db\n')
        self.assertEqual(self.tool('ls', f'{self.path}/owner').out, '')

    def test_a_queue_may_be_named_and_shared(self):
        queue = self.path + '/queue'
        reader, _ = self.hold('lock', '--queue', '--shared', queue)
        self.hold('lock', '--queue', '--shared', queue)
        self.tool('lock', '--queue', queue, '--timeout', '0.3', '--', 'true', code=6)
        listed = self.locks()[queue]
        self.assertEqual((listed['kind'], len(listed['holders'])), ('queue', 2))

    def test_whoever_named_it_a_sequential_ephemeral_child_is_a_contender(self):
        client = self.client()
        make_path(client, self.path + '/locks')
        client.create(self.path + '/locks/strange-', b'\xff', flags=3)
        self.assertEqual(len(self.locks()[self.path]['holders']), 1)
        self.tool('lock', self.path, '--timeout', '0.3', '--', 'true', code=6)
        client.call(records.close_session())

    def test_the_lock_of_one_who_was_killed_lasts_until_it_is_broken(self):
        process, _ = self.hold('lock', self.path, script='echo x; exec sleep 60')
        os.kill(process.pid, signal.SIGKILL)
        process.wait()
        # Its session has not ended yet.
        self.tool('lock', self.path, '--timeout', '0.2', '--', 'true', code=6)
        self.tool('locks', 'break', self.path)
        self.tool('lock', self.path, '--timeout', '10', '--', 'true')

    def test_an_election_has_a_leader(self):
        self.tool('elect', 'post', code=4)
        process, _ = self.hold('elect', 'post', '--id', 'candidate:1')
        self.assertEqual(self.tool('elect', 'post').out, 'candidate:1\n')
        leader = self.tool('elect', 'post', '-o', 'json').json
        self.assertEqual(leader['leader'], 'candidate:1')
        listed = self.locks()['/vitess/global/elections/post']
        self.assertEqual((listed['kind'], listed['holders'][0]['holder']),
                         ('election', 'candidate:1'))
        process.send_signal(signal.SIGTERM)
        process.wait(DEADLINE)
        self.tool('elect', 'post', code=4)

    def test_a_candidate_looks_like_one_of_vitess(self):
        _, (_, path) = self.hold('elect', 'post-looked-at', '--id', 'host-1:15000')
        client = self.client()
        queue = '/vitess/global/elections/post-looked-at'
        self.assertRegex(path, rf'^{queue}/\d{{10}}$')
        data, stat = client.get_data(path)
        self.assertEqual((data, client.get_acl(path)[0]), (b'host-1:15000', VITESS_ACL))
        self.assertNotEqual(stat.ephemeral_owner, 0)
        # Vitess gives it empty data, which it reads as none. Without any it is no key for etcd.
        self.assertEqual((client.get_data(queue)[0], client.get_acl(queue)[0]),
                         (None, list(records.OPEN_ACL)))

    def test_candidates_of_vitess_and_topoctl_wait_for_each_other(self):
        client = self.client()
        queue = '/vitess/global/elections/post-shared'

        def leader_for_vitess():
            return client.get_data(f'{queue}/{min(client.get_children(queue))}')[0]

        first, _ = self.hold('elect', 'post-shared', '--id', 'host-1:15000')
        second = client.create(queue + '/', b'host-2:15000', VITESS_ACL, Flags.EPHEMERAL_SEQUENTIAL)
        self.assertEqual(leader_for_vitess(), b'host-1:15000')
        # It shows who is left in the queue when it leads.
        third = self.start('elect', 'post-shared', '--', topoctl_binary(), '--servers',
                           self.server.address, 'ls', queue)
        self.assertIn(f'waiting behind {second}, 2 ahead: host-2:15000', third.stderr.readline())
        end(first)
        self.assertEqual(leader_for_vitess(), b'host-2:15000')
        self.assertEqual(self.tool('elect', 'post-shared').out, 'host-2:15000\n')
        client.delete(second)
        self.assertEqual(third.communicate(timeout=DEADLINE)[0], '0000000002\n')

    def test_locks_of_the_whole_toposphere_are_listed(self):
        self.tool('cell', 'add', 'z', '--cell-servers', self.server.address, '--cell-root', '/z')
        self.tool('put', '/z/x', '')
        self.hold('lock', '/z/x')
        self.hold('lock', self.path)
        listed = self.tool('locks', '-o', 'json').json
        self.assertEqual([one['path'] for one in listed], [self.path, '/z/x'])
        self.tool('cell', 'delete', 'z')


class WithoutTopology(ToolCase):

    def test_locks_of_everything_are_listed(self):
        client = self.client()
        client.create('/queue', b'')
        client.create('/queue/lock-', b'me', flags=3)
        self.assertEqual([one['path'] for one in self.tool('locks', '-o', 'json').json], ['/queue'])
        self.tool('--root', '/elsewhere', 'locks', code=4)


class Terminal:
    """A program that has a terminal to itself, and what it has written there."""

    def __init__(self, *command):
        self.ours, theirs = pty.openpty()
        self.text = ''
        self.process = subprocess.Popen(
            command, stdin=theirs, stdout=theirs, stderr=theirs, start_new_session=True,
            preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
        os.close(theirs)

    def type(self, text):
        os.write(self.ours, text.encode())

    def await_text(self, wanted, count=1):
        deadline = time.monotonic() + DEADLINE
        while self.text.count(wanted) < count:
            if not select.select([self.ours], [], [], max(0, deadline - time.monotonic()))[0]:
                raise AssertionError(f'{wanted!r} did not come: {self.text}')
            self.text += os.read(self.ours, 4096).decode(errors='replace')

    def close(self):
        os.close(self.ours)
        self.process.kill()
        self.process.wait()


def end(process):
    if process.poll() is None:
        process.terminate()
    process.wait(DEADLINE)
    for pipe in (process.stdout, process.stderr):
        if pipe:
            pipe.close()
