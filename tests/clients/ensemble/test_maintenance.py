"""Planned maintenance: moving the leader, asking whether a member can stop, and restarting all."""

import http.client
import json
import os
import shutil
import socket
import subprocess
import tempfile
import unittest

from etcd.serving import etcdctl
from harness import records
from harness.awaiting import DEADLINE_S, await_log, await_that
from harness.codes import Err, Flags, Perms
from harness.ensemble import Ensemble
from harness.server import Apache, Topod
from harness.wire import WireClient
from joining.machines import MachinesCase
from topoctl.tool import OF_THE_MACHINE, PATIENT, make_path, run_tool, topoctl_binary

from .changing import CONFIG_PATH, SUPER, SUPER_DIGEST
from .writer import WINDOW, Writer

EPOCH_SHIFT = 40
WITH_SUPERUSER = {'DigestAuthenticationProvider.superDigest': SUPER_DIGEST}


def epoch_at(member):
    with WireClient(member) as client:
        return client.create2('/epoch-', flags=Flags.SEQUENTIAL)[1].czxid >> EPOCH_SHIFT


def as_superuser(server, *words, code=0):
    return run_tool('--servers', server.address, '--auth-file', '-', *words,
                    stdin=f'digest:{SUPER}\n'.encode(), code=code)


class MaintenanceCase(unittest.TestCase):

    def begin(self, voters=3, observers=0, config=None):
        self.ensemble = self.enterContext(Ensemble(voters, observers, config))
        self.ensemble.await_links()
        self.tool('doctor', '--wait')
        return self.ensemble.leader()

    def tool(self, *words, code=0):
        return run_tool('--servers', self.ensemble.hosts, *words, code=code)

    def start_writer(self, member):
        writer = Writer(member, f'/writer-{member.number}')
        self.addCleanup(writer.close)
        writer.start()
        self.await_writes(writer)
        return writer

    @staticmethod
    def await_writes(writer):
        enough = writer.answered + 2 * WINDOW
        await_that(lambda: writer.failure or writer.answered >= enough, 'writes are answered')


class LeaderMove(MaintenanceCase):

    def freeze(self, follower, leader):
        """Returns when it has been silent for a second, so that the leader has noticed."""
        follower.pause()

        def ask():
            answer = self.tool('--request-timeout', 1, 'member', 'can-stop', leader.number,
                               code=None)
            # On a busy machine, the other members can miss that short timeout too.
            return answer.code != 3 and answer
        answer = await_that(ask, 'a member answers')
        self.assertEqual(answer.code, 7, answer.err)
        self.assertIn('must not be stopped', answer.out)

    def test_each_member_takes_over_in_one_election_and_no_client_notices(self):
        leader = self.begin(config=WITH_SUPERUSER)
        writers = [self.start_writer(member) for member in self.ensemble.members]
        for through in self.ensemble.members:
            successor = self.ensemble[leader.number % 3 + 1]
            epoch = epoch_at(leader)
            moved = as_superuser(through, 'leader', 'move', successor.number, '-o', 'json').json
            self.assertEqual(moved, {'leader': successor.number, 'previous': leader.number})
            self.assertEqual(successor.mode(), 'leader')
            self.assertEqual(epoch_at(successor), epoch + 1)
            await_log(leader, 'leadership was transferred')
            found = self.tool('doctor', '--wait', '-q', '-o', 'json', code=None).json
            self.assertEqual([one for one in found if one['id'] not in OF_THE_MACHINE], [])
            leader = successor
        self.assertIn(f'server {leader.number} is already the leader',
                      as_superuser(leader, 'leader', 'move', leader.number).out)
        said = as_superuser(leader, 'leader', 'move').out
        self.assertIsNot(self.ensemble.leader(), leader)
        self.assertIn(f'server {self.ensemble.leader().number} is now the leader', said)
        for writer in writers:
            self.await_writes(writer)
            writer.finish()

    def test_refusals_leave_the_leader_in_place_and_are_audited(self):
        leader = self.begin(3, 1, WITH_SUPERUSER | {'audit.enable': 'true',
                                                    'auditFile': 'audit.log'})
        down, frozen, observer = self.ensemble.others(leader)
        epoch = epoch_at(leader)
        denied = run_tool('--servers', leader.address, 'leader', 'move', code=5)
        self.assertIn('requires the superuser', denied.err)
        await_that(lambda: 'ip=127.0.0.1\toperation=moveLeader\tresult=failure'
                   in (leader.folder / 'audit.log').read_text(), 'the denial is audited')
        for number in observer.number, 9:
            refused = as_superuser(leader, 'leader', 'move', number, code=1)
            self.assertIn(f'server {number} is not a voting member', refused.err)
        self.freeze(frozen, leader)
        as_superuser(down, 'leader', 'move', frozen.number, code=1)
        frozen.resume()
        self.tool('doctor', '--wait')
        down.stop()
        as_superuser(leader, 'leader', 'move', down.number, code=1)
        self.assertEqual((leader.mode(), epoch_at(leader)), ('leader', epoch))
        with WireClient(leader) as client:
            client.auth('digest', SUPER.encode())
            for text in 'leader:', 'leader:-1', 'leader:2x', 'leader:99999999999':
                reply = client.exchange(records.reconfig(members=text, config_id=-2))
                self.assertEqual(reply.err, Err.BAD_VERSION, text)

    def test_a_standalone_server_has_no_successor(self):
        with Topod(config=WITH_SUPERUSER) as server:
            self.assertIn('standalone', as_superuser(server, 'leader', 'move', code=1).err)
            self.assertIn('standalone', as_superuser(server, 'member', 'can-stop', code=7).out)
            as_superuser(server, 'doctor', '--wait')

    @unittest.skipUnless(shutil.which('java'), 'there is no Java')
    def test_zookeeper_refuses_clearly(self):
        with Apache(config=WITH_SUPERUSER | {'reconfigEnabled': 'true'}) as server:
            self.assertIn('cannot move the leader, because it is Apache ZooKeeper or an older',
                          as_superuser(server, 'leader', 'move', 2, code=1).err)

    @unittest.skipUnless(shutil.which('etcdctl'), 'there is no etcdctl')
    def test_clients_of_etcd_move_it_if_they_may_change_the_members(self):
        leader = self.begin(3, 1, WITH_SUPERUSER)
        successor, follower, observer = self.ensemble.others(leader)

        def post(member, target):
            connection = http.client.HTTPConnection(member.host, member.port, timeout=DEADLINE_S)
            self.addCleanup(connection.close)
            connection.request('POST', '/v3/maintenance/transfer-leadership',
                               json.dumps({'targetID': target}))
            answer = connection.getresponse()
            return answer.status, json.load(answer).get('message')

        self.assertEqual(post(leader, successor.number), (403, 'etcdserver: permission denied'))
        with WireClient(leader) as client:
            client.auth('digest', SUPER.encode())
            client.set_acl(CONFIG_PATH, [records.Acl(Perms.ALL, 'ip', '127.0.0.1')])
        with WireClient(follower) as client:
            client.sync()
        self.assertEqual(post(follower, successor.number), (400, 'etcdserver: not leader'))
        for target in observer.number, 9, (1 << 32) + successor.number:
            self.assertEqual(post(leader, target), (400, 'etcdserver: bad leader transferee'))
        self.assertEqual(post(leader, leader.number), (200, None))
        moved = etcdctl(self.ensemble.hosts, 'move-leader', f'{successor.number:x}')
        self.assertEqual(moved.returncode, 0, moved.stderr)
        self.assertEqual(successor.mode(), 'leader')
        self.tool('doctor', '--wait')
        self.assertEqual(post(successor, leader.number), (200, None))
        self.assertEqual(leader.mode(), 'leader')
        self.tool('doctor', '--wait')
        # A follower that freezes before it has acknowledged doctor's session is refused as lagging.
        self.ensemble.await_that(lambda: leader.figures()[f'learner_lag_{follower.number}'] == '0',
                                 'the follower has acknowledged every entry')
        self.freeze(follower, leader)
        self.assertEqual(post(leader, follower.number),
                         (503, 'etcdserver: request timed out, leader transfer took too long'))
        self.assertEqual(leader.mode(), 'leader')


class OnTheOperatorSocket(MachinesCase):

    def test_no_credentials_and_no_id_are_needed(self):
        machines = self.three()
        machines[0].tool('doctor', '--wait')
        for number, machine in enumerate(machines, 1):
            self.assertEqual(machine.tool('member', 'can-stop', '-o', 'json').json,
                             {'servers': [number], 'canStop': True})
        moved = machines[1].tool('leader', 'move', 3, code=None)
        self.assertEqual(moved.code, 0, moved.err + ''.join(one.log_text() for one in machines))
        self.assertEqual([one['role'] for one in machines[2].tool(
            'status', '-o', 'json', code=None).json][2], 'leader')


class Stopping(MaintenanceCase):

    def test_a_leader_that_is_stopped_causes_exactly_one_election(self):
        self.begin()
        for _ in range(3):
            leader = self.ensemble.leader()
            follower = self.ensemble.others(leader)[0]
            epoch = epoch_at(leader)
            self.assertEqual(leader.stop(), 0)
            self.assertEqual(epoch_at(follower), epoch + 1)
            leader.start()
            self.tool('doctor', '--wait')
            self.ensemble.await_links()
            self.assertEqual(epoch_at(leader), epoch + 1)

    def test_the_vitess_locks_of_a_members_clients_are_named(self):
        leader = self.begin()
        first, second = self.ensemble.others(leader)
        shard = '/vitess/global/keyspaces/shop/shards/0'
        holder, waiter = (self.enterContext(WireClient(member)) for member in (first, second))
        for directory in (f'{shard}/locks', '/vitess/global/elections/vtctld'):
            make_path(holder, directory)
            for client in (holder, waiter):
                client.create2(f'{directory}/', flags=Flags.EPHEMERAL | Flags.SEQUENTIAL)

        def ask(member):
            return self.tool('member', 'can-stop', member.number, '--wait', DEADLINE_S,
                             '-o', 'json')
        answer = ask(first)
        self.assertEqual([lock['path'] for lock in answer.json['locks']], [shard])
        self.assertIn(f'holds the lock of {shard}.', answer.err)
        self.assertNotIn('locks', ask(second).json)

    def test_ask_stop_and_wait(self):
        leader = self.begin(3, 1)
        first, second, observer = self.ensemble.others(leader)
        self.assertIn(f'server {first.number} can be stopped',
                      run_tool('--servers', first.address, 'member', 'can-stop').out)
        self.tool('member', 'can-stop', first.number, second.number, code=7)
        self.tool('member', 'can-stop', 9, code=4)
        self.assertIn('give the id', self.tool('member', 'can-stop', code=2).err)
        first.stop()
        self.assertIn(f'server {first.number} is unavailable',
                      self.tool('member', 'can-stop', second.number, code=7).out)
        self.tool('member', 'can-stop', first.number, observer.number)
        self.assertIn(f'not all members have rejoined: server {first.number} is unavailable',
                      self.tool('doctor', '--wait', 0, code=7).err)
        waiting = [subprocess.Popen([topoctl_binary(), *PATIENT, '--servers', leader.address,
                                     *words, '--wait', str(DEADLINE_S)], stdout=subprocess.DEVNULL,
                                    env={'PATH': os.environ['PATH']})
                   for words in (['doctor'], ['member', 'can-stop', str(second.number)])]
        for process in waiting:
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
        first.launch()
        for process in waiting:
            self.assertEqual(process.wait(DEADLINE_S), 0)
            self.assertEqual((first.mode(), first.figures()['votes']), ('follower', '1'))

    def test_a_member_that_dies_while_another_is_awaited_does_not_count(self):
        leader = self.begin()
        dying = self.ensemble.others(leader)[0]
        silent = self.enterContext(socket.create_server((leader.host, 0)))
        silent.settimeout(DEADLINE_S)
        servers = f'{self.ensemble.hosts},{leader.host}:{silent.getsockname()[1]}'
        asking = self.enterContext(subprocess.Popen(
            [topoctl_binary(), *PATIENT, '--servers', servers, 'member', 'can-stop',
             str(leader.number)], stdout=subprocess.PIPE, text=True))
        self.addCleanup(asking.kill)
        with silent, silent.accept()[0]:
            self.tool('member', 'can-stop', leader.number, '--wait', DEADLINE_S)
            dying.kill()
        self.assertIn(f'server {dying.number} is unavailable', asking.stdout.read())
        self.assertEqual(asking.wait(), 7)

    def test_status_shows_the_round_trips(self):
        self.begin()
        await_that(lambda: [sorted(one.get('roundTripsMs', {})) for one in self.tool(
            'status', '-o', 'json').json] == [['2', '3'], ['1', '3'], ['1', '2']],
            'each member has measured both others', poll_s=0.2)
        self.assertRegex(self.tool('status').out,
                         r'\nRound trips between members: 1-2 \S+ ms, 1-3 \S+ ms, 2-3 \S+ ms\n')


class ServiceManager(MaintenanceCase):
    """What `systemctl start` waits for."""

    def launch_until_ready(self, member):
        """Returns the notifications before READY=1."""
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix='notify-'))
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
            manager.bind(f'{folder}/socket')
            manager.settimeout(DEADLINE_S)
            member.environment = {'NOTIFY_SOCKET': f'{folder}/socket'}
            member.launch()
            return list(iter(lambda: manager.recv(4096).decode(), 'READY=1'))

    def test_a_loop_of_restarts_never_loses_the_quorum(self):
        self.begin(3, 1)
        *voters, observer = self.ensemble.members
        writer = self.start_writer(observer)
        epoch = epoch_at(observer)
        stopped_leaders = 0
        for member in voters * 2:
            # A quorum is there without this member, and the writer needs no other one to return.
            for other in voters:
                self.assertEqual(other.figures().get('votes'), '1', other.number)
            stopped_leaders += self.ensemble.leader() is member
            self.assertEqual(member.stop(), 0)
            self.await_writes(writer)
            before_ready = self.launch_until_ready(member)
            self.assertIn(member.mode(), ('follower', 'leader'))
            self.assertTrue(before_ready[0].startswith('EXTEND_TIMEOUT_USEC='), before_ready)
        writer.finish()
        self.assertEqual(epoch_at(observer), epoch + stopped_leaders)

    def test_a_stopped_ensemble_can_be_started_one_member_at_a_time(self):
        self.begin()
        first, second, _ = self.ensemble.members
        for member in self.ensemble.members:
            member.kill()
        first.config['initLimit'] = 6
        self.launch_until_ready(first)
        self.assertIsNone(first.mode())
        await_log(first, 'no leader was found: reporting the start as complete')
        self.launch_until_ready(second)
        self.assertIn(second.mode(), ('follower', 'leader'))
