"""Each incident has an ensemble of its own. They mostly wait, so those that were asked for are all
played at once, as many as AT_ONCE says.

FIGURES=1 prints what was said and after how many seconds; nothing depends on those.
UPDATE_EXAMPLES=1 keeps their records as samples for the unit tests.
"""

import concurrent.futures
import contextlib
import errno
import glob
import os
import resource
import shutil
import signal
import unittest
import unittest.mock

from ensemble.test_full_disk import DATA, WRITES_MAX, Disk, can_mount
from harness import burden, network, records
from harness.awaiting import await_log, await_that
from harness.ensemble import Member
from harness.server import Apache, free_port
from harness.wire import Closed, WireClient
from local_certificates import Authority
from topoctl.tool import run_tool

from .scene import CULPRIT, WATCHFUL, Scene, host_at, name_of

AT_ONCE = int(os.environ.get('AT_ONCE', '6'))
FAKETIME = glob.glob('/usr/lib/*/faketime/libfaketimeMT.so.1')
CAN_CUT, CAN_MOUNT = network.available(), can_mount()

_asked = {}  # by name: the test
_played = {}  # by name: its future
_scenes = []


def play(test):
    with Scene(test.name) as scene:
        _scenes.append(scene)
        getattr(type(test), test.method).incident(test, scene)


def setUpModule():
    # A server that stands still is an incident, which doctor rightly tells: --burdened only takes
    # the processors here.
    unittest.enterModuleContext(unittest.mock.patch.dict(os.environ, {burden.MARK: ''}))
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    several = concurrent.futures.ThreadPoolExecutor(AT_ONCE)
    unittest.addModuleCleanup(several.shutdown, cancel_futures=True)
    _played.update({name: several.submit(play, test) for name, test in _asked.items()})


def tearDownModule():
    if os.environ.get('FIGURES') != '1':
        return

    def said(findings):
        return '; '.join(f'`{name_of(one)}`: {one["what"]}' + (
            f' (with {", ".join(sorted({effect["id"] for effect in one["with"]}))})'
            if one['with'] else '') for one in findings) or 'nothing'

    print('\n| incident | top | s | doctor | s | afterwards |\n|---|---|--:|---|--:|---|')
    for scene in sorted(_scenes, key=lambda one: one.name):
        shown, top_s = scene.told.get('top', ('', None))
        found, doctor_s = scene.told.get('doctor', ([], None))
        seconds = ['' if one is None else f'{one:.0f}' for one in (top_s, doctor_s)]
        print(f'| {scene.name.replace("_", " ")} | {shown} | {seconds[0]} | {said(found)} | '
              f'{seconds[1]} | {said(scene.told.get("afterwards", []))} |')


def incident(function):
    def test(self):
        _played[self.name].result()
    test.incident = function
    return test


class Incidents(unittest.TestCase):

    def __init__(self, method='runTest'):
        super().__init__(method)
        self.method, self.name = method, method.removeprefix('test_')
        test = getattr(type(self), method, None)
        is_skipped = any(getattr(one, '__unittest_skip__', False) for one in (self, test))
        if hasattr(test, 'incident') and not is_skipped:
            _asked[self.name] = self


class ClockMember(Member):
    """Its wall clock can be set while it runs."""

    def set_clock(self, ahead_s):
        draft = self.folder / 'clock.new'
        draft.write_text(f'{ahead_s:+}\n')
        draft.rename(self.folder / 'clock')

    def _prepare(self):
        if not (self.folder / 'clock').exists():
            self.set_clock(0)
        command, environment = super()._prepare()
        return command, environment | {
            'LD_PRELOAD': FAKETIME[0], 'FAKETIME_TIMESTAMP_FILE': str(self.folder / 'clock'),
            'FAKETIME_CACHE_DURATION': '1', 'FAKETIME_DONT_FAKE_MONOTONIC': '1',
            'NO_FAKE_STAT': '1', 'ASAN_OPTIONS': 'verify_asan_link_order=0'}


def is_culprit(client):
    return client['who'] == CULPRIT


def is_down(row):
    return row['role'] not in ('leader', 'follower')


def leak_watches(scene, member):
    scene.ignored.add('client.requests')  # on a quick machine it is a storm, too
    client = scene.client(CULPRIT, member)
    for first in range(0, 50_000, 1_000):
        for xid in client.send_all([records.exists(f'/gone/{n}', True)
                                    for n in range(first, first + 1_000)]):
            client.receive_reply(xid)
    scene.keep_alive([client])
    return client


def await_lost(scene, member, seconds):
    """Until another one says that it has had no link with this one for so long."""
    other = scene.ensemble.others(member)[0]
    await_that(lambda: int(other.status().get(f'Lost {member.number}', '0').split()[0])
               > 1_000 * seconds, 'it has been lost for a while', poll_s=0.2)


class Quick(Incidents):

    @incident
    def test_nothing_happens(self, scene):
        scene.start(clients=300)
        scene.await_looks(3)
        scene.expect()
        scene.expect_afterwards()

    @incident
    def test_a_leader_is_killed(self, scene):
        leader, other, _ = scene.start()
        leader.kill()
        scene.expect_row(leader, is_down)
        found, = scene.expect(f'server.silent {leader.number}')
        self.assertLessEqual({'link.lost', 'quorum.thin', 'cell.at_risk'},
                             {one['id'] for one in found['with']})
        line, = [line for line in scene.tool('doctor', '-q', '-o', 'text', code=7).out.splitlines()
                 if 'is down or unreachable' in line]
        self.assertEqual(line.count('\t'), 3)
        self.assertIn('does not vote', found['impact'])
        self.assertRegex(scene.tool('doctor', '-q', code=7).out,
                         r'is down or unreachable: .*\n +Impact: .*does not vote\n'
                         r' +Next: .*systemctl status topod.*\n +Related: ')
        # Its own disk does not know that it is dead; with those of the others it is known.
        alone = run_tool('doctor', '--record', leader.data_dir, code=None).out
        self.assertIn('data ends here without a shutdown', alone)
        leader.start()
        scene.expect_afterwards(f'server.died {leader.number}')
        died, = scene.told['afterwards']
        self.assertEqual(bool(died['impact']), died['to'] is None, 'only while it lasts')
        self.assertIn('leader.changed', [one['id'] for one in died['with']])
        self.assertRegex(scene.tool('doctor').out, 'note .* crashed or was killed')
        self.assertNotIn('crashed or was killed', scene.tool('doctor', '--quiet').out)

    @incident
    def test_all_are_restarted_one_after_the_other(self, scene):
        for member in scene.start():
            member.restart()
            scene.expect()
        scene.expect_afterwards(notes=[f'server.stopped {number}' for number in (1, 2, 3)])

    @incident
    def test_a_follower_has_a_disk_of_400_ms(self, scene):
        _, slow, _ = scene.start()
        slow.slow_down(400)
        scene.expect(f'disk.slow {slow.number}')
        scene.expect_row(slow, lambda row: row['flushMs'] >= 400)
        scene.await_looks(1)
        slow.recover()
        scene.expect_afterwards(f'disk.slow {slow.number}')

    @incident
    def test_a_client_leaves_50000_watches(self, scene):
        _, member, _ = scene.start(clients=300)
        client = leak_watches(scene, member)
        scene.expect_top('watches', lambda one: is_culprit(one) and one['watches'] == 50_000)
        cause = f'client.watches {CULPRIT}'
        scene.expect(cause)
        scene.expect_afterwards(cause, still=[cause])
        client.close()
        scene.await_causes()


class Servers(Incidents):

    @incident
    def test_a_follower_is_killed(self, scene):
        leader, dead, other = scene.start()
        dead.kill()
        scene.expect_row(dead, is_down)
        cause = f'server.silent {dead.number}'
        scene.expect(cause)
        await_lost(scene, dead, 2)
        scene.expect_afterwards(cause, still=[cause])
        disks = [word for one in (leader, dead, other) for word in ('--record', one.data_dir)]
        await_that(lambda: [name_of(one) for one in scene.troubles(
            run_tool('doctor', *disks, '-o', 'json', code=None))] == [cause], 'the disks tell it',
            poll_s=1)

    @incident
    def test_a_leader_is_stopped(self, scene):
        leader, _, _ = scene.start()
        leader.stop()
        scene.expect_row(leader, is_down)
        scene.expect(f'server.silent {leader.number}')
        self.assertIn('was stopped and has not been restarted',
                      run_tool('doctor', '--record', leader.data_dir, code=7).out)
        await_lost(scene, leader, 2)
        leader.start()
        scene.expect_afterwards(notes=[f'server.stopped {leader.number}'])

    @incident
    def test_two_are_killed(self, scene):
        leader, dead, left = scene.start()
        dead.kill()
        leader.kill()
        scene.expect_row(left, is_down)
        scene.expect('quorum.unseen')
        await_lost(scene, leader, 5)
        scene.ensemble.start()
        scene.expect_afterwards(f'server.died {leader.number}', f'server.died {dead.number}',
                                'quorum.lost')

    @incident
    def test_a_leader_is_frozen(self, scene):
        leader, _, _ = scene.start(config=WATCHFUL)
        leader.pause()
        scene.expect(f'server.silent {leader.number}')
        scene.expect_row(leader, is_down)
        leader.resume()
        # Any other may have been held up by this machine.
        found = await_that(lambda: [
            one for one in scene.tool('doctor', '--since', '-5m', '-o', 'json').json
            if name_of(one) == f'server.paused {leader.number}'], 'it is told', poll_s=1)
        self.assertIn('leader.changed', [one['id'] for one in found[-1]['with']])
        scene.expect_afterwards()
        scene.told['afterwards'] = found

    @incident
    def test_a_follower_loses_its_disk(self, scene):
        _, member, _ = scene.start()
        member.kill()
        scene.expect(f'server.silent {member.number}')
        await_lost(scene, member, 2)
        shutil.rmtree(member.data_dir)
        member.data_dir.mkdir()
        member.set_number(member.number)
        member.start()
        scene.expect_afterwards(notes=[f'server.restarted {member.number}'])
        self.assertEqual(member.figures()['votes'], '1')

    @incident
    def test_a_member_has_another_secret(self, scene):
        ensemble = scene.make()
        for member in ensemble.members:
            member.config['peerSecretFile'] = secret = member.folder / 'secret'
            secret.touch(mode=0o600)
            secret.write_text('the secret of them all')
        _, odd, _ = scene.start()
        odd.stop()
        odd.config['peerSecretFile'].write_text('that of another ensemble')
        odd.launch()

        def refusal():
            found = scene.troubles(scene.tool('doctor', '-o', 'json'))
            return [one['id'] for one in found] == ['members.refuse'] and found

        found = await_that(refusal, lambda: scene.tool('doctor').out, poll_s=1)
        self.assertIn(odd.number, found[0]['servers'])
        self.assertEqual(found[0]['severity'], 'problem')
        scene.note_found(found)

    @incident
    def test_a_certificate_has_expired(self, scene):
        member = scene.make()[2]
        authority = Authority(scene.folder / 'keys')
        keys = authority.issue('server').both
        member.config |= {'secureClientPort': free_port(), 'ssl.keyStore.location': keys,
                          'ssl.trustStore.location': authority.certificate}
        scene.start()
        member.stop()
        authority.issue('server', days=0)
        member.start()
        scene.expect('certificate.ended 2')
        authority.issue('server')
        member.process.send_signal(signal.SIGHUP)
        scene.expect_afterwards('certificate.ended 2', notes=['keys.renewed 2', 'server.stopped 2'])

    @unittest.skipUnless(FAKETIME, 'libfaketime is not installed')
    @incident
    def test_a_clock_jumps_95_s(self, scene):
        _, member, _ = scene.start(make_member=ClockMember)
        member.set_clock(95)
        scene.expect(f'clocks.apart {member.number}')
        await_log(member, 'the clock has jumped')
        member.set_clock(0)
        scene.expect_afterwards(f'clock.jumped {member.number}')

    @unittest.skipUnless(FAKETIME, 'libfaketime is not installed')
    @incident
    def test_a_leader_whose_clock_is_95_s_behind_is_killed(self, scene):
        scene.ignored.add('clocks.apart')
        scene.make(make_member=ClockMember)
        for member in scene.ensemble.members:
            member.set_clock(-95 * (member.number - 1))
        leader, _, _ = scene.start()
        leader.kill()
        scene.expect(f'server.silent {leader.number}')
        await_lost(scene, leader, 2)
        leader.start()
        scene.expect_afterwards(f'server.died {leader.number}')

    @incident
    def test_a_follower_without_a_record_is_killed(self, scene):
        _, dead, _ = scene.start(config={'4lw.commands.whitelist': 'srvr, mntr, conf, cons'})
        dead.kill()
        scene.expect_row(dead, is_down)
        scene.expect(f'server.silent {dead.number}')
        self.assertIn('past is disabled. Add it to', scene.tool('record', code=1).err)
        self.assertIn('no recorded data for that time', scene.tool('doctor', '--at', '-1m').out)
        self.assertNotIn('nothing was wrong', scene.tool('doctor', '--at', '-1m').out)

    @unittest.skipUnless(shutil.which('java'), 'there is no Java')
    @incident
    def test_zookeeper_is_asked(self, scene):
        server = scene.enter_context(Apache())
        found = run_tool('--servers', server.address, 'doctor', '--since', '-1h', '-o', 'json',
                         code=None).json
        self.assertLessEqual({'server.alone', 'record.short', 'good.leader'},
                             {one['id'] for one in found})
        scene.note_found([one for one in found if one['severity'] != 'good'])
        refused = run_tool('--servers', server.address, 'record', code=1)
        self.assertIn('has no flight recorder', refused.err)


class Disks(Incidents):

    def slow(self, scene, member, delay_ms):
        member.slow_down(delay_ms)
        scene.expect_row(member, lambda row: row.get('flushMs', 0) >= delay_ms)
        scene.expect(f'disk.slow {member.number}')
        scene.await_looks(2)
        member.recover()
        scene.expect_afterwards(f'disk.slow {member.number}')

    @incident
    def test_a_leader_has_a_disk_of_400_ms(self, scene):
        self.slow(scene, scene.start()[0], 400)

    @incident
    def test_a_leader_has_a_disk_of_3_s(self, scene):
        self.slow(scene, scene.start(config={'syncLimit': 4})[0], 3_000)

    @incident
    def test_a_follower_has_a_disk_of_3_s(self, scene):
        self.slow(scene, scene.start()[1], 3_000)

    @incident
    def test_a_disk_fails(self, scene):
        _, member, _ = scene.start()
        member.fail(errno.EIO, '.seg')
        await_that(lambda: not member.is_alive(), 'it ends')
        scene.expect(f'server.silent {member.number}')
        self.assertIn('exited with a fatal error', run_tool('doctor', '--record', member.data_dir,
                                                            code=7).out)
        member.kill()
        member.recover()
        member.start()
        scene.expect_afterwards(f'server.died {member.number}')

    @unittest.skipUnless(CAN_MOUNT, 'file systems cannot be mounted here')
    @incident
    def test_a_disk_is_full(self, scene):
        member = scene.make()[1]
        disk = Disk(member)
        scene.callback(disk.unmount)
        scene.callback(member.kill)
        scene.start()
        disk.fill()
        client = scene.client(CULPRIT, scene.ensemble[2])
        for number in range(WRITES_MAX):
            if 'the disk is full' in member.log_text():
                break
            client.create(f'/large{number}', DATA)
        client.close_session()
        scene.begin()
        found, = scene.expect('disk.full 1')
        self.assertIn('quorum.thin', [one['id'] for one in found['with']])
        self.assertNotIn('may fail now', scene.tool('doctor').out)
        disk.free()
        scene.expect_afterwards('disk.full 1')

    @incident
    def test_one_is_killed_while_another_has_a_slow_disk(self, scene):
        _, dead, slow = scene.start()
        dead.kill()
        slow.slow_down(400)
        scene.expect(f'server.silent {dead.number}', f'disk.slow {slow.number}')
        scene.await_looks(2)
        slow.recover()
        dead.start()
        scene.expect_afterwards(f'server.died {dead.number}', f'disk.slow {slow.number}')


@unittest.skipUnless(CAN_CUT, 'network namespaces cannot be made here')
class Networks(Incidents):

    def cut_off(self, scene, member):
        others = scene.ensemble.others(member)
        member.network.cut_off(member.number, [one.number for one in others])
        scene.place = member
        scene.expect('quorum.unseen')
        self.assertNotRegex(scene.tool('doctor', code=7).out, 'recover|topoctl restore|empty')
        scene.place = others[0]
        scene.expect(f'server.silent {member.number}')
        await_lost(scene, member, 8)
        member.network.heal()
        scene.expect_afterwards(f'server.cut_off {member.number}')

    @incident
    def test_a_follower_is_cut_off(self, scene):
        self.cut_off(scene, scene.start(config=WATCHFUL, networked=True)[1])

    @incident
    def test_a_leader_is_cut_off(self, scene):
        self.cut_off(scene, scene.start(config=WATCHFUL, networked=True)[0])

    @incident
    def test_the_link_between_the_followers_is_cut(self, scene):
        scene.place, one, other = scene.start(config=WATCHFUL, networked=True)
        one.network.cut_off(one.number, [other.number])
        cause = f'link.lost {one.number},{other.number}'
        scene.expect(cause)
        await_that(lambda: int(one.status().get(f'Lost {other.number}', '0').split()[0]) > 2_000,
                   'it has been lost for a while', poll_s=0.2)
        one.network.heal()
        scene.expect_afterwards(cause)


class Clients(Incidents):

    @incident
    def test_a_client_connects_and_leaves_60_times_a_second(self, scene):
        members = scene.start(clients=300)
        scene.repeat(lambda: [WireClient(host_at(CULPRIT, member), timeout_ms=4_000).close()
                              for member in members], pace_s=0.05)
        scene.expect_top('left', is_culprit)
        cause = f'client.left {CULPRIT}'
        found, = scene.expect(cause)
        self.assertIn('sessions.left', [one['id'] for one in found['with']])
        scene.expect_afterwards(cause, still=[cause])

    @incident
    def test_a_client_opens_3000_sessions(self, scene):
        members = scene.start(clients=300)
        leaked = []
        scene.keep_alive(leaked)
        for number in range(3_000):
            leaked.append(scene.client(CULPRIT, members[number % 3]))
        scene.expect_top('sessions', is_culprit)
        cause = f'client.sessions {CULPRIT}'
        scene.expect(cause)
        scene.expect_afterwards(cause, still=[cause])

    @incident
    def test_a_client_creates_10000_znodes(self, scene):
        client = scene.client(CULPRIT, scene.start(clients=300)[1])
        names = iter(range(1 << 62))

        def create():
            for xid in client.send_all([records.create(f'/n{next(names)}') for _ in range(100)]):
                client.receive_reply(xid)

        is_ended = scene.repeat(create)
        scene.expect_top('znodes', is_culprit)
        scene.expect(f'client.znodes {CULPRIT}')
        await_that(lambda: int(scene.ensemble[1].figures()['znode_count']) > 10_000, 'all are made',
                   poll_s=1)
        is_ended.set()
        scene.expect_afterwards(f'client.znodes {CULPRIT}')

    @incident
    def test_a_client_storms(self, scene):
        """Whether that keeps a loop busy depends on the machine: else it is a note."""
        client = scene.client(CULPRIT, scene.start(clients=300)[1])
        client.send(records.exists('/everyday'), xid=1)
        reply_bytes = 4 + len(client.receive_frame())
        request = records.exists('/everyday')
        frame = b''.join(n.to_bytes(4, 'big') for n in (8 + len(request.body), 1, request.op))
        storm = (frame + request.body) * 5_000

        def send():
            client.send_raw(storm)
            client.receive_exactly(5_000 * reply_bytes)

        is_ended = scene.repeat(send, pace_s=0)
        scene.expect_top('requests', is_culprit)
        scene.ignored.add('client.requests')
        scene.note_found(await_that(
            lambda: [one for one in scene.tool('doctor', '-o', 'json').json
                     if name_of(one) == f'client.requests {CULPRIT}'], 'it is told', poll_s=1))
        scene.await_looks(2)
        is_ended.set()
        scene.expect_afterwards()
        later = scene.tool('top', '--at', '-5s', '-o', 'json').json
        self.assertEqual(later['clients'][0]['who'], CULPRIT)

    @incident
    def test_a_client_is_over_its_limit_of_connections(self, scene):
        _, member, _ = scene.start(config={'maxClientCnxns': 20})
        held = [scene.client(CULPRIT, member) for _ in range(20)]
        scene.keep_alive(held)

        def knock():
            with contextlib.suppress(Closed, OSError):
                WireClient(host_at(CULPRIT, member)).close()

        is_ended = scene.repeat(knock)
        scene.expect_top('refused', is_culprit)
        scene.expect(f'connections.refused {CULPRIT}')
        is_ended.set()
        scene.expect_afterwards(f'connections.refused {CULPRIT}')

    @incident
    def test_300_clients_start_at_once(self, scene):
        members = scene.start()
        started = [scene.client(f'127.0.{3 + n // 200}.{1 + n % 200}', members[n % 3])
                   for n in range(300)]
        for n, client in enumerate(started):
            client.create(f'/tablet{n}')
            client.send_all([records.exists(f'/shard{shard}', True) for shard in range(30)])
        scene.keep_alive(started)
        scene.await_looks(3)
        scene.expect()
        scene.expect_afterwards()

    @incident
    def test_one_client_has_150_idle_sessions(self, scene):
        members = scene.start(clients=3)
        scene.keep_alive([scene.client(CULPRIT, members[n % 3]) for n in range(150)])
        scene.expect_top('sessions', lambda one: is_culprit(one) and one['sessions'] == 150)
        scene.expect()
        scene.expect_afterwards()

    @incident
    def test_a_client_leaves_watches_while_a_disk_is_slow(self, scene):
        _, member, slow = scene.start()
        slow.slow_down(400)
        leak_watches(scene, member)
        causes = (f'client.watches {CULPRIT}', f'disk.slow {slow.number}')
        scene.expect_top('watches', is_culprit)
        scene.expect(*causes)
        scene.await_looks(1)
        slow.recover()
        scene.expect_afterwards(*causes, still=causes[:1])
