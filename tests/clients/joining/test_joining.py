"""An ensemble by one line on each machine; replacing, leaving, and what can happen in between."""

import pathlib
import shutil
import signal
import socket

from harness.awaiting import await_log, await_that
from harness.server import LOOPBACK
from topoctl.tool import DEADLINE, run_tool

from .machines import Counter, MachinesCase

ALL_VOTE = {1: True, 2: True, 3: True}


class Joining(MachinesCase):

    def test_an_election_port_that_is_a_members_client_port_is_named(self):
        first, second = self.machine(), self.machine()
        taken = second.peer_port + 1000
        first.place = tuple(taken if word == first.port else word for word in first.place)
        self.assertIn(f':{taken} is there twice', second.join(first.init(), code=1).err)

    def test_three_commands_make_three_voters_while_a_client_writes(self):
        first, second, third = self.machine(), self.machine(), self.machine()
        line = first.init('--cell', 'zone1')
        counter = Counter(self.kazoo([first], self.files(first, 'app'), 'app'))
        self.assertRegex(second.join(line, '--cell', 'zone2').out,
                         r'^Server 2 caught up in [\d.]+ s and serves at '
                         rf'{second.address}\.\n'
                         r'Joined as an observer: with two voters, either failure would stop '
                         r'writes\. It becomes a voter when the next server joins\.\n$')
        self.assertEqual(first.members(), {1: True, 2: False})
        self.assertIn('Servers 1, 2, 3 vote: any 1 of them may fail.',
                      third.join(line, '--cell', 'zone3').out)
        count = counter.finish()
        self.assertEqual([(one['cell'], one['secureClients'])
                          for one in third.tool('member', 'list', '-o', 'json').json],
                         [('zone1', first.address), ('zone2', second.address),
                          ('zone3', third.address)])
        self.assertEqual([one['answers'] for one in second.tool('status', '-o', 'json').json],
                         [True] * 3)
        self.assertNotIn('"id": "file.', first.tool('doctor', '-o', 'json', code=None).out)
        first.kill()
        third.tool('put', '/after', 'the first')
        self.assertEqual(third.tool('get', '/count').out.strip(), count)

    def test_a_token_is_used_as_often_as_it_says_also_by_all_at_once(self):
        first = self.machine()
        line = first.init()
        joins = [self.machine().begin_join(line) for _ in range(3)]
        ends = sorted((join.wait(DEADLINE), join.stderr.read()) for join in joins)
        self.assertEqual([code for code, _ in ends], [0, 0, 5], ends)
        self.assertEqual(ends[2][1], f'topoctl: {first.door}: this token was used by 127.0.0.1, '
                                     '127.0.0.1. To get a new one, run topoctl invite on a '
                                     'member\n')
        self.assertEqual(first.members(), ALL_VOTE)

    def test_a_lost_server_is_replaced_and_another_one_leaves(self):
        first, second, third = self.three()
        first.kill()
        fourth = self.machine()
        self.assertIn('Servers 2, 3, 4 vote', fourth.join(second.invite('--replace', 1)).out)
        self.assertIn('with 3 voters one may fail, with 1 none. Use --yes to proceed',
                      third.tool('leave', code=2).err)
        self.assertRegex(third.tool('leave', '--yes').out,
                         '^Server 3 has left and is stopped. Its secrets are deleted; its data is '
                         f'in {third.data_dir}.\nServer [24] is an observer until another '
                         'server joins')
        self.assertEqual(third.pids(), [])
        self.assertEqual({path.name for path in third.folder.iterdir()},
                         {'data', 'topod.cfg.left', 'topod.log'})
        self.assertIn(fourth.members(), ({2: True, 4: False}, {2: False, 4: True}))
        self.assertIn('holds data: move it away', third.join(second.invite(), code=6).err)
        shutil.rmtree(third.data_dir)
        self.assertIn('Servers 2, 4, 5 vote', third.join(fourth.invite()).out)

    def test_no_start_begins_an_empty_tree_whichever_disks_are_lost(self):
        machines = self.three()
        machines[0].tool('put', '/owner', 'shop')
        for lost in machines[:2]:
            for machine in machines:
                machine.kill()
            shutil.rmtree(lost.data_dir)
            lost.start()
            await_log(lost, 'waiting for members with data: beginsEmpty=false')
            lost.tool('--request-timeout', 1, 'ls', '/', code=3)
            for machine in machines:
                if machine is not lost:
                    machine.start()
            lost.await_serving()
            self.assertEqual(lost.tool('get', '/owner').out.strip(), 'shop')
            # It votes again before the next disk goes.
            await_that(lambda: any('zk_synced_followers\t2' in machine.tool('four', 'mntr').out
                                   for machine in machines), 'it votes')
            lost.tool('put', '/owner', 'shop')

    def test_a_join_that_is_killed_goes_on_when_it_is_typed_again(self):
        first = self.machine()
        first.init()
        for number, sign in enumerate(['joining', 'topod.cfg', 'data/operator']):
            with self.subTest(sign):
                newcomer = self.machine()
                line = first.invite(2)
                join = newcomer.begin_join(line)
                await_that(lambda: (newcomer.folder / sign).exists() or join.poll() is not None,
                           sign)
                join.kill()
                join.wait()
                is_written = newcomer.config.exists()
                if (newcomer.folder / 'joining').exists() or not is_written:
                    newcomer.join([] if is_written else line)
                self.assertEqual(len(first.members()), number + 2)
        self.assertEqual(list(first.members().values()), [True, True, True, False])

    def test_a_join_outlives_the_leader(self):
        machines = self.three()
        roles = machines[0].tool('status', '-o', 'json').json
        leader = machines[[one['role'] for one in roles].index('leader')]
        other = machines[machines.index(leader) - 1]
        newcomer = self.machine()
        join = newcomer.begin_join(other.invite())
        await_that(newcomer.config.exists, 'it is let in')
        leader.kill()
        self.assertEqual(join.wait(DEADLINE), 0, join.stderr.read())
        self.assertEqual(other.members(), ALL_VOTE | {4: False})

    def test_a_container_joins_once_and_serves_at_each_start(self):
        first, second = self.machine(), self.machine()
        line = first.init()
        for start in range(2):
            container = second.begin_join(line, '--run')
            await_that(lambda: second.pids() == [container.pid], 'it has become the server')
            second.await_serving()
            await_that(lambda: not (second.folder / 'joining').exists(), 'it is a member')
            self.assertEqual(second.members(), {1: True, 2: False}, start)
            container.send_signal(signal.SIGTERM)
            self.assertEqual(container.wait(DEADLINE), 0)
        self.assertEqual(first.tool('invite', '--list', '-o', 'json').json[0]['machines'], 1)

    def test_a_newcomer_has_the_settings_of_its_ensemble(self):
        first, second = self.machine(), self.machine()
        line = first.init('--names', 'cell.example')
        with first.config.open('a') as file:
            file.write('maxClientCnxns = 77\nclientPortAddress=192.0.2.1\n')
        second.join(line[:1], '--number', 9, stdin=line[1].encode() + b'\n')
        said = second.tool('four', 'conf').out
        self.assertIn('maxClientCnxns=77\n', said)
        self.assertIn('serverId=9\n', said)
        self.assertNotRegex(second.config.read_text(), '192.0.2.1|cell.example|machine1')

    def test_a_server_that_was_set_up_by_hand_is_told_what_it_lacks(self):
        first, second = self.machine(), self.machine()
        first.folder.mkdir()
        written = (f'dataDir={first.data_dir}\nclientPort={first.port}\n'
                   f'server.1={first.door}:{first.peer_port + 1}\n')
        first.config.write_text(written)
        first.start()
        run_tool('--servers', first.address, 'put', '/owner', 'shop')
        self.assertIn(f'lacks:\npeerSecretFile={first.folder}/peer.secret\nsslQuorum=true\n'
                      'beginsEmpty=false\n', first.tool('invite', code=2).err)
        self.assertEqual(first.config.read_text(), written)
        self.assertIn('Restart the server', first.tool('invite', '--yes', code=1).err)
        first.kill()
        first.start()
        first.await_serving()
        first.await_peer_port()
        second.join(first.invite())
        self.assertEqual(run_tool('--servers', second.address, 'get', '/owner').out.strip(), 'shop')

    def test_no_token_and_no_key_is_seen_by_others(self):
        first, second = self.machine(), self.machine()
        line = first.init()
        # It waits for an answer that does not come.
        silent = self.enterContext(socket.create_server((LOOPBACK, 0)))
        join = self.machine().begin_join([f'{LOOPBACK}:{silent.getsockname()[1]}', line[1]])
        self.enterContext(silent.accept()[0])
        self.assertIn(b'*' * 44,
                      pathlib.Path(f'/proc/{join.pid}/cmdline').read_bytes().split(b'\0'))
        second.join(line)
        await_log(first, 'accepted a join request from=127.0.0.1 server=2')
        first.tool('backup', '--data-dir', first.data_dir, self.folder / 'backup')
        seen = b''.join(path.read_bytes() for path in (
            first.folder / 'topod.log', second.folder / 'topod.log', first.config, second.config,
            *(path for path in (self.folder / 'backup').rglob('*') if path.is_file())))
        seen += first.tool('four', 'conf').stdout
        seen += first.tool('get', '/zookeeper/invitations').stdout
        for secret in (line[1][12:], (first.folder / 'peer.secret').read_text().strip(),
                       (first.folder / 'authority.pem').read_text().splitlines()[2]):
            self.assertNotIn(secret.encode(), seen)
        for machine in (first, second):
            for name in ('peer.secret', 'peer.next', 'authority.pem', 'topod.cfg', 'data',
                         'data/operator'):
                self.assertEqual((machine.folder / name).stat().st_mode & 0o077, 0, name)
