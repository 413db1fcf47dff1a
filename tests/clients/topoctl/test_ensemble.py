"""topoctl: the servers themselves, and backups of them."""

import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import unittest

from harness import records
from harness.awaiting import DEADLINE_S, await_that
from harness.ensemble import READ_ONLY_CONFIG, Ensemble
from harness.server import LOOPBACK, REPOSITORY, Topod, free_port
from harness.slow_disk import slow_disk_variables
from harness.wire import WireClient, four_letter, server_zxid
from monitoring.members import get

from .test_locks import Terminal
from .tool import DEADLINE, ToolCase, doctors_findings, make_path, run_tool, topoctl_binary

READERS_MAX = 16  # of a stored tree, as topod opens it


class OneServer(ToolCase):

    def test_words_are_passed_on(self):
        self.assertEqual(self.tool('four', 'ruok').out, 'imok\n')
        self.assertIn('zk_znode_count\t', self.tool('four', 'mntr').out)
        self.assertEqual(self.tool('four', 'ruok', '-o', 'json').json,
                         {self.server.address: 'imok'})
        self.tool('four', 'nonsense', code=2)
        self.assertIn('is not a command that the server knows', self.tool('four', 'xxxx', code=1).err)
        self.tool('four', 'wchp')
        both = f'{self.server.address},127.0.0.1:{free_port()}'
        self.assertIn('imok', run_tool('--servers', both, 'four', 'ruok', code=3).out)

    def test_doctor_tells_of_a_quota_that_is_nearly_used_up(self):
        client = self.client()
        for name, limits in (('a', b'count=10,bytes=-1'), ('b', b'count=1000,bytes=-1')):
            make_path(client, f'/shop/{name}')
            make_path(client, f'/zookeeper/quota/shop/{name}/zookeeper_limits', limits)
            make_path(client, f'/zookeeper/quota/shop/{name}/zookeeper_stats', b'count=0,bytes=0')
        for number in range(8):
            self.assertNotIn('quota', self.tool('doctor', code=None).out)
            client.create(f'/shop/a/{number}')
        self.assertIn('/shop: 90 % of a quota', self.tool('doctor', code=7).out)

    def test_on_a_terminal_doctor_begins_with_its_verdict(self):
        with Topod(config=self.config) as server:
            server.restart()
            words = '--servers', server.address, 'doctor'
            shown = Terminal('env', 'NO_COLOR=1', topoctl_binary(), *words)
            self.addCleanup(shown.close)
            shown.await_text('there is only one server')
            self.assertRegex(shown.text, r'^(No problems or warnings were found|Found \d)')
            self.assertLess(shown.text.index('there is a leader'), shown.text.index('\nnote '))
            self.assertRegex(run_tool(*words, code=None).out, r'^(problem|warning|note) ')

    def test_doctor_refuses_what_is_no_time_and_no_record(self):
        for words in (['--at', 'noon'], ['--since', ''], ['--at', '03:00', '--since', '02:00'],
                      ['--between', '03:00'], ['--between', '-1h', '-2h'],
                      ['--at', '2999-01-01 00:00'], ['--record', __file__],
                      ['--record', '/nonexistent']):
            self.assertEqual(self.tool('doctor', *words, code=2).out, '', words)

    def test_status_and_doctor_of_one_server(self):
        status = self.tool('status', '-o', 'json').json[0]
        self.assertEqual((status['role'], status['lag'], status['answers']),
                         ('standalone', 0, True))
        self.assertRegex(self.tool('doctor', code=None).out, 'note.*only one server')
        nobody = f'127.0.0.1:{free_port()}'
        run_tool('--servers', nobody, '--request-timeout', '0.5', 'status', code=3)
        run_tool('--servers', nobody, '--request-timeout', '0.5', 'doctor', code=3)


class Members(unittest.TestCase):

    def setUp(self):
        self.ensemble = Ensemble(3, config={
            'cell.1': 'a', 'cell.2': 'b', 'cell.3': 'b', '4lw.commands.whitelist': '*',
            'maxSessionTimeout': 60000})
        self.addCleanup(self.ensemble.close)
        self.ensemble.start()
        self.ensemble.await_all_serve()
        self.ensemble.await_that(self.nobody_lags, 'all have what the leader has')
        self.server = self.ensemble[1]

    def nobody_lags(self):
        leader = self.ensemble.leader()
        figures = leader.figures()
        return all(figures.get(f'learner_lag_{other.number}') == '0'
                   for other in self.ensemble.others(leader))

    def test_status_shows_every_member(self):
        def status():
            return run_tool('--servers', self.ensemble.hosts, 'status', '-o', 'json').json
        # A new ensemble still writes down who its members are.
        self.ensemble.await_that(lambda: all(one['lag'] == 0 for one in status()), 'nobody lags')
        members = status()
        self.assertEqual([one['id'] for one in members], [1, 2, 3])
        self.assertEqual([one['cell'] for one in members], ['a', 'b', 'b'])
        self.assertEqual(sorted(one['role'] for one in members),
                         ['follower', 'follower', 'leader'])
        self.assertTrue(all(one['diskFreeBytes'] > 0 for one in members))

    def test_doctor_knows_what_a_cell_may_cost(self):
        found = doctors_findings(self.ensemble.hosts, code=7)
        problems = [one for one in found if one['severity'] == 'problem']
        self.assertEqual([(one['where'], one['what']) for one in problems],
                         [('cell b', 'losing this cell loses quorum: it holds 2 of 3 voters')])
        self.assertIn('any one of the 3 voters may fail now', str(found))
        self.assertIn('clocks agree', str(found))

    def test_a_member_that_is_down_is_found(self):
        self.ensemble[2].kill()
        # It may have led: until another one does, nobody serves.
        self.ensemble.leader()
        self.ensemble.await_all_serve()
        status = run_tool('--servers', self.ensemble.hosts, 'status', '-o', 'json', code=7).json
        self.assertEqual([one['answers'] for one in status], [True, False, True])
        found = run_tool('--servers', self.ensemble.hosts, 'doctor', '-o', 'text', code=7).out
        self.assertIn('is down or unreachable', found)
        self.assertIn('one more voter failure loses quorum', found)
        self.assertNotIn('survives the loss', found)
        self.assertIn('cell b\t', found)

    def test_members_without_a_quorum_run_but_do_not_serve(self):
        self.ensemble[2].kill()
        self.ensemble[3].kill()
        left = self.ensemble[1]

        def status_without_role():
            status = run_tool('--servers', left.address, 'status', '-o', 'json', code=7).json
            return status if status[0]['role'] == '' else None

        status = await_that(status_without_role, 'it does not serve')
        self.assertEqual((status[0]['answers'], status[0]['runs']), (False, True))
        self.assertIn('not serving', run_tool('--servers', left.address, 'status', code=7).out)
        found = run_tool('--servers', left.address, 'doctor', code=7).out
        self.assertIn('no quorum is visible from here: 1 of 3 members are running', found)
        self.assertNotIn('recover', found)

        def refusal():
            """Of a server that has had a processor within that second."""
            said = run_tool('--servers', left.address, '--request-timeout', '1', 'put', '/x', 'y',
                            code=3).err
            return None if 'the server does not answer' in said else said

        refused = await_that(refusal, 'it answers')
        self.assertIn(f'{left.address} is running but has no leader', refused)
        self.assertIn('Run `topoctl doctor`', refused)


class Samples(unittest.TestCase):
    """An ensemble as conf/cells/zone1.cfg describes it."""

    def test_doctor_finds_nothing_wrong_with_a_local_topology(self):
        text = (REPOSITORY / 'conf' / 'cells' / 'zone1.cfg').read_text()
        said = dict(re.findall(r'^((?:cell|tickTime|jute)\S*?)=(.*)$', text, re.MULTILINE))
        self.assertEqual(said['cell.3'], 'zone1')
        ensemble = Ensemble(3, config=said)
        self.addCleanup(ensemble.close)
        ensemble.start()
        ensemble.await_all_serve()

        def is_well():
            """Once all are linked and have agreed on who they are."""
            return all(one['severity'] == 'good' for one in doctors_findings(ensemble.hosts))

        ensemble.await_that(is_well, 'doctor finds nothing wrong')


class PlainLines(unittest.TestCase):
    """Server lines that do not say where clients connect."""

    def start(self, config=None, machines=False):
        """With `machines` each member has an address of its own, and all the same port."""
        ensemble = Ensemble(3, config={f'cell.{i}': f'c{i}' for i in (1, 2, 3)}
                            | (config or {}))
        self.addCleanup(ensemble.close)
        port = free_port()
        for member in ensemble.members:
            for number in (1, 2, 3):
                line = member.config[f'server.{number}'].partition(';')[0]
                if machines:
                    line = line.replace(LOOPBACK, f'127.0.0.{number}')
                member.config[f'server.{number}'] = line
            if machines:
                member.host, member.port = f'127.0.0.{member.number}', port
        ensemble.start()
        ensemble.await_all_serve()
        # Of one that cannot be asked only its links tell that it is not down.
        ensemble.await_links()
        return ensemble

    def problems(self, server):
        found = doctors_findings(server.address)
        self.assertIn('there is a leader', [one['what'] for one in found])
        return [one['what'] for one in found if one['severity'] == 'problem']

    def test_members_on_machines_of_their_own_are_found_through_one(self):
        ensemble = self.start(machines=True)
        for server in ensemble.members:
            status = run_tool('--servers', server.address, 'status', '-o', 'json').json
            self.assertEqual([one['address'] for one in status],
                             [member.address for member in ensemble.members])
            self.assertEqual(self.problems(server), [])

    def test_who_cannot_be_found_is_not_called_dead(self):
        ensemble = self.start({'advertisedClientAddress': f'{LOOPBACK}:{free_port()}'})
        for server in ensemble.members:
            shown = run_tool('--servers', server.address, 'status', code=7).out
            self.assertEqual((shown.count(' unknown'), shown.count(' down')), (2, 0), shown)
            self.assertEqual(self.problems(server), [])

    def test_can_stop_trusts_unknown_voters_on_request_but_never_a_dead_one(self):
        ensemble = self.start({'advertisedClientAddress': f'{LOOPBACK}:{free_port()}'})
        leader = ensemble.leader()
        can_stop = ('--servers', leader.address, 'member', 'can-stop', leader.number)
        run_tool(*can_stop, code=7)
        run_tool(*can_stop, '--trust-unknown', '--wait', DEADLINE_S)
        dead = ensemble.others(leader)[0]
        dead.kill()
        await_that(lambda: ' down' in run_tool('--servers', leader.address, 'status', code=7).out,
                   'the leader has lost the link')
        self.assertIn(f'server {dead.number} is unavailable',
                      run_tool(*can_stop, '--trust-unknown', code=7).out)


class WithoutQuorum(unittest.TestCase):

    def test_a_minority_that_serves_reads_can_be_read(self):
        ensemble = Ensemble(3, config=READ_ONLY_CONFIG)
        self.addCleanup(ensemble.close)
        ensemble.start()
        run_tool('--servers', ensemble[3].address, 'put', '/a', 'data')
        self.assertEqual(run_tool('--servers', ensemble[3].address, 'get', '/a').err, '')
        for member in ensemble.members[:2]:
            member.kill()
        ensemble.await_that(lambda: four_letter(ensemble[3], 'isro') == 'ro', 'read-only')
        for command in (['get', '/a'], ['tree', '/a'], ['export', '/a'], ['locks', '/']):
            answer = run_tool('--servers', ensemble.hosts, *command)
            self.assertIn('has no quorum and is read-only', answer.err)
        self.assertEqual(run_tool('--servers', ensemble.hosts, 'get', '/a').out, 'data\n')
        run_tool('--servers', ensemble.hosts, '--request-timeout', '1', 'put', '/a', 'x', code=3)

    def test_who_has_lost_a_majority_s_data_is_told_how_to_go_on(self):
        ensemble = Ensemble(3)
        self.addCleanup(ensemble.close)
        ensemble.start()
        ensemble[3].stop()  # so all that it has is on its disk
        for member in ensemble.members[:2]:
            member.kill()
            shutil.rmtree(member.data_dir)
            member.data_dir.mkdir()
            member.set_number(member.number)
        for member in ensemble.members:
            member.launch()
        ensemble.await_that(lambda: all(f'Peer {member.number % 3 + 1}' in member.status()
                                        for member in ensemble.members), 'all run')
        found = run_tool('--servers', ensemble.hosts, 'doctor', code=7).out
        self.assertIn('topoctl restore', found)


class Backups(ToolCase):

    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix='topoctl-'))
        self.addCleanup(subprocess.run, ['rm', '-rf', self.folder])

    def test_doctor_misses_backups_that_were_made_every_night(self):
        def is_missed():
            return 'backup.old' in [one['id'] for one in
                                    self.tool('doctor', '-o', 'json', code=None).json]

        noted = self.server.data_dir / 'backup-times'
        noted.write_text(','.join(str(int(time.time()) - days * 86_400) for days in (3, 4, 5)))
        # The server reads the file once a second.
        await_that(is_missed, 'the backup is missed')
        self.tool('backup', '--data-dir', self.server.data_dir, self.folder / 'tonight')
        await_that(lambda: not is_missed(), 'the new backup is seen')
        self.assertEqual(len(noted.read_text().split(',')), 3)

    def test_a_backup_under_write_load_restores_to_exactly_the_state_of_its_zxid(self):
        writers = [Writer(self.server, number) for number in range(3)]
        for writer in writers:
            writer.start()
        self.addCleanup(lambda: [writer.end() for writer in writers])
        manifests = []
        begun = server_zxid(self.server)
        deadline = time.monotonic() + DEADLINE
        while len(manifests) < 2:
            self.assertLess(time.monotonic(), deadline)
            backup = self.folder / f'backup{time.monotonic_ns()}'
            manifest = self.tool('backup', '--data-dir', self.server.data_dir, backup,
                                 '-o', 'json').json
            # A checkpoint may be a second old; each of these is to be another one.
            if int(manifest['zxid'], 16) > begun:
                manifests.append((backup, manifest))
                begun = int(manifest['zxid'], 16)
        for writer in writers:
            writer.end()
        for backup, manifest in manifests:
            self.check_restored(backup, int(manifest['zxid'], 16), writers)

    def check_restored(self, backup, zxid, writers):
        data = self.folder / f'{backup.name}-restored'
        self.tool('restore', backup, '--data-dir', data)
        with Topod(data_dir=data) as restored, WireClient(restored) as client:
            self.assertGreaterEqual(server_zxid(restored), zxid)
            checked = 0
            for writer in writers:
                expected = {}
                for path, value, stat in writer.written:
                    if stat.mzxid <= zxid:
                        expected[path] = (value, stat.mzxid, stat.version)
                for path in writer.paths:
                    value, stat = client.get_data(path)
                    self.assertLessEqual(stat.mzxid, zxid)
                    if path in expected:
                        self.assertEqual((value, stat.mzxid, stat.version), expected[path])
                        checked += 1
            self.assertGreater(checked, 0)
            run_tool('diff', f'file:{backup}', '/', env={'TOPOCTL_SERVERS': restored.address})
            # It goes on from there.
            self.assertGreater(client.set_data(writers[0].paths[0], b'on').mzxid, zxid)

    def test_acls_and_kinds_come_back(self):
        client = self.client()
        client.auth('digest', b'u:p')
        client.create('/closed', b'secret', (records.Acl(31, 'auth', ''),))
        client.create_ttl('/ttl', 10**9, b'')
        client.set_data('/closed', b'secret2')
        backup = self.folder / 'b'
        deadline = time.monotonic() + DEADLINE
        while True:
            self.tool('backup', '--data-dir', self.server.data_dir, backup)
            zxid = int(self.tool('restore', '--check', backup, '-o', 'json').json['zxid'], 16)
            if zxid >= client.last_zxid:
                break
            self.assertLess(time.monotonic(), deadline, 'no checkpoint has the last write')
            subprocess.run(['rm', '-rf', backup], check=True)
        data = self.folder / 'restored'
        self.tool('restore', backup, '--data-dir', data)
        with Topod(data_dir=data) as restored, WireClient(restored) as reader:
            self.assertEqual(reader.exchange(records.get_data('/closed')).err, -102)
            reader.auth('digest', b'u:p')
            value, stat = reader.get_data('/closed')
            self.assertEqual((value, stat.version), (b'secret2', 1))

    def test_import_keeps_containers_and_their_time_to_live(self):
        client = self.client()
        client.create_container('/box', b'')
        client.create('/box/x', b'')
        client.create_ttl('/box/brief', 200, b'')
        zxid = server_zxid(self.server)
        backup = self.folder / 'b'
        deadline = time.monotonic() + DEADLINE
        while int(self.tool('backup', '--data-dir', self.server.data_dir, backup,
                            '-o', 'json').json['zxid'], 16) < zxid:
            self.assertLess(time.monotonic(), deadline, 'no checkpoint has the last write')
            subprocess.run(['rm', '-rf', backup], check=True)
        with Topod(config={'znode.container.checkIntervalMs': 100}) as other:
            run_tool('--servers', other.address, 'import', backup, '/')
            with WireClient(other) as reader:
                await_that(lambda: reader.get_children('/box') == ['x'], 'the TTL node goes')
                reader.call(records.delete('/box/x'))
                await_that(lambda: 'box' not in reader.get_children('/'), 'the container goes')

    def test_what_is_damaged_or_no_backup_is_refused(self):
        backup = self.folder / 'b'
        self.tool('backup', '--data-dir', self.server.data_dir, backup)
        self.tool('backup', '--data-dir', self.server.data_dir, backup, code=6)
        self.tool('backup', '--data-dir', self.folder / 'nothing', self.folder / 'x', code=4)
        self.tool('backup', '--data-dir', self.server.data_dir, '', code=2)
        self.tool('restore', backup, code=2)
        self.tool('restore', backup, '--data-dir', self.server.data_dir, code=6)
        self.tool('restore', self.folder, '--check', code=4)
        tree = backup / 'tree' / 'data.mdb'
        content = bytearray(tree.read_bytes())
        content[len(content) // 2] ^= 1
        tree.write_bytes(content)
        self.tool('restore', '--check', backup, code=1)
        self.tool('restore', backup, '--data-dir', self.folder / 'new', code=1)
        self.assertFalse((self.folder / 'new').exists())
        self.tool('import', self.folder, '/', code=4)

    def flushed_by(self, *arguments):
        """What was made durable, in this order; names within the test's folder."""
        flushed = self.folder / 'flushed'
        flushed.unlink(missing_ok=True)
        self.tool(*arguments, env=slow_disk_variables('') | {'FLUSHED': str(flushed)})
        names = re.sub(r'\.topod-\d+\.new$', '.new', flushed.read_text(), flags=re.MULTILINE)
        return [os.path.relpath(line, self.folder) for line in names.splitlines()
                if pathlib.Path(line).is_relative_to(self.folder)]

    def test_what_is_announced_as_written_outlasts_a_crash_of_the_machine(self):
        make_path(self.client(), '/kept/well', b'x')
        out = self.folder / 'new' / 'b'
        backup = self.flushed_by('backup', '--data-dir', self.server.data_dir, out)
        self.assertIn('new/b.new/tree/data.mdb', backup)
        self.assertEqual(backup[:2], ['.', 'new'], 'the folders that it had to make')
        self.assertEqual(backup[-3:], ['new/b.new/manifest.json.new', 'new/b.new', 'new'])
        restored = self.flushed_by('restore', out, '--data-dir', self.folder / 'data')
        self.assertEqual(restored[:3], ['.', 'data/myid.new', 'data'])
        self.assertIn('data/restored.new/data.mdb', restored)
        self.assertEqual(restored[-1], 'data')
        exported = self.flushed_by('export', '/kept', self.folder / 'e.json')
        self.assertEqual(exported, ['e.json.new', '.'])
        exported = self.flushed_by('export', '/kept', '--dir', self.folder / 'e')
        self.assertEqual(exported, ['e', 'e/export.json.new', 'e'])

    def test_a_folder_may_be_named_with_a_slash(self):
        self.tool('backup', '--data-dir', self.server.data_dir, f'{self.folder}/b/')
        self.tool('restore', '--check', self.folder / 'b')

    def test_what_is_no_rest_of_a_backup_is_left_alone(self):
        other = self.folder / 'b.new' / 'other'
        other.parent.mkdir()
        other.write_text('kept')
        said = self.tool('backup', '--data-dir', self.server.data_dir, self.folder / 'b', code=6)
        self.assertIn('b.new is in the way', said.err)
        self.assertEqual(other.read_text(), 'kept')

    def test_a_backup_that_is_killed_holds_nothing_up(self):
        badness = self.folder / 'badness'
        badness.write_text(f'{DEADLINE * 1000}\n')
        process = self.start_backup(self.server, self.folder / 'b', badness)
        await_that((self.folder / 'b.new').exists, 'it begins')
        process.kill()
        process.wait()
        client = self.client()
        make_path(client, '/after', b'x')
        self.tool('backup', '--data-dir', self.server.data_dir, self.folder / 'b')

    def start_backup(self, server, out, badness):
        process = subprocess.Popen(
            [topoctl_binary(), 'backup', '--data-dir', server.data_dir, out],
            env=os.environ | slow_disk_variables(badness), start_new_session=True)

        def end():
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

        self.addCleanup(end)
        return process

    @staticmethod
    def write_much(server):
        """More than what is on its way to the disk."""
        with WireClient(server) as client:
            for number in range(6):
                client.create(f'/{number}', bytes(10**6))

    def await_copying(self, out):
        copy = out.with_suffix('.new') / 'tree' / 'data.mdb'
        await_that(lambda: copy.exists() and copy.stat().st_size, 'nothing is copied')

    def test_backups_whose_disk_hangs_hold_up_nobody_else(self):
        port = free_port()

        def is_checkpoint_at(zxid):
            return int(json.loads(get(port, '/commands/last_snapshot')[1])['zxid'], 16) >= zxid

        def check_that_checkpoints_go_on(path):
            with WireClient(server) as client:
                client.create(path)
                await_that(lambda: is_checkpoint_at(client.last_zxid), 'no checkpoint')

        with Topod(config={'admin.serverPort': port}) as server:
            self.write_much(server)
            check_that_checkpoints_go_on('/before')
            badness = self.folder / 'badness'
            badness.write_text(f'{DEADLINE * 1000}\n')  # once: no backup may find it half written
            outs = [self.folder / f'hanging{number}' for number in range(READERS_MAX)]
            for out in outs:
                self.start_backup(server, out, badness)
            for out in outs:
                self.await_copying(out)
            check_that_checkpoints_go_on('/meanwhile')
            server.restart()
            check_that_checkpoints_go_on('/restarted')

    def test_a_backup_whose_disk_hangs_can_be_interrupted(self):
        with Topod() as server:
            self.write_much(server)
            badness = self.folder / 'badness'
            badness.write_text(f'{DEADLINE * 1000}\n')
            backup = self.start_backup(server, self.folder / 'b', badness)
            # Long before it gives up by itself.
            self.await_copying(self.folder / 'b')
            backup.send_signal(signal.SIGINT)
            self.assertEqual(backup.wait(DEADLINE), -signal.SIGINT)


class Writer(threading.Thread):
    """Writes as fast as it can and remembers what each write became."""

    WINDOW = 200

    def __init__(self, server, number):
        super().__init__(daemon=True)
        self.client = WireClient(server)
        self.paths = [f'/load{number}/{i}' for i in range(40)]
        self.written = []
        self._ended = threading.Event()
        make_path(self.client, f'/load{number}')
        for path in self.paths:
            make_path(self.client, path, b'start')

    def run(self):
        count = 0
        while not self._ended.is_set():
            batch = []
            for _ in range(self.WINDOW):
                count += 1
                batch.append((self.paths[count * 7 % len(self.paths)], str(count).encode()))
            xids = self.client.send_all([records.set_data(path, value) for path, value in batch])
            for xid, (path, value) in zip(xids, batch):
                reply = self.client.receive_reply(xid)
                stat = records.decode_body(records.set_data('/', b'').op, reply.body)
                self.written.append((path, value, stat))

    def end(self):
        self._ended.set()
        if self.is_alive():
            self.join(DEADLINE)
        self.client.close()
