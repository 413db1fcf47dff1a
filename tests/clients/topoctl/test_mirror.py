"""topoctl mirror: one ensemble follows another one, whatever happens to both."""

import datetime
import itertools
import json
import os
import re
import signal
import subprocess
import time
import unittest

from harness import records
from harness.codes import Flags, Perms
from harness.server import Apache, Topod
from harness.wire import WireClient

from .mirror_load import Load, prepare
from .tool import DEADLINE, make_path, run_tool, topoctl_binary

CLOSED_ACL = (records.Acl(Perms.READ, 'world', 'anyone'),)


class Mirror:
    """`topoctl mirror` while it runs. As a context manager it is ended."""

    def __init__(self, source, target, *arguments, output='json'):
        words = [topoctl_binary(), '-o', output, 'mirror', '--every', '0.1', source.address,
                 target.address, *arguments]
        # The pipes have no buffer, because `communicate` skips what `readline` has read ahead.
        self.process = subprocess.Popen(list(map(str, words)), stdout=subprocess.PIPE,
                                        stderr=subprocess.PIPE, bufsize=0,
                                        env={'PATH': os.environ['PATH'], 'HOME': '/nonexistent'})
        self.reports = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.communicate()

    def await_report(self, holds):
        """The next one of which this is true."""
        deadline = time.monotonic() + DEADLINE
        while time.monotonic() < deadline:
            line = self.process.stdout.readline()
            if not line:
                raise AssertionError(f'it has ended: {self.process.communicate()[1].decode()}')
            self.reports.append(json.loads(line))
            if holds(self.reports[-1]):
                return self.reports[-1]
        raise AssertionError(f'no such report in time; the last one: {self.reports[-1]}')

    def await_complete(self):
        return self.await_report(lambda report: report.get('behindMs') is not None)

    def await_quiet(self):
        """Until all that was written before is there."""
        # It hears of that a little later than the writer.
        begin = time.time() + 0.2

        def is_quiet(report):
            if report.get('waiting') != 0 or report.get('behindMs') is None:
                return False
            # It may be an old one, which has waited for us.
            made = datetime.datetime.fromisoformat(report['time']).timestamp()
            return made - report['behindMs'] / 1000 > begin

        return self.await_report(is_quiet)

    def signal(self, number):
        self.process.send_signal(number)

    def end(self, code=0):
        """Its last line of standard output, and standard error."""
        out, err = map(bytes.decode, self.process.communicate(timeout=DEADLINE))
        if code is not None and self.process.returncode != code:
            raise AssertionError(f'ended with {self.process.returncode}, not {code}: {err}')
        self.reports += [json.loads(line) for line in out.splitlines()]
        return self.reports[-1] if self.reports else None, err


class UnderLoad(unittest.TestCase):
    """A thousand writes a second, while the servers of both sides are killed."""

    writes = int(os.environ.get('MIRROR_WRITES', '8000'))

    def check(self, source, target):
        prepare(source, f'/{source.name}')
        with Mirror(source, target, '--timeout', DEADLINE) as mirror:
            mirror.await_complete()
            load = Load(source, f'/{source.name}', self.writes)
            load.start()
            for part, server in ((1, target), (2, source), (3, target), (4, source)):
                load.await_writes(self.writes * part // 5)
                server.restart(graceful=False)
            load.await_writes(self.writes)
            load.join()
            mirror.signal(signal.SIGUSR2)
            ended, err = mirror.end()
        self.assertTrue(ended['equal'], err)
        run_tool('diff', '--names-only', f'{source.address}/', f'{target.address}/')
        self.check_queue(source, target)

    def check_queue(self, source, target):
        """Who goes on in the target gets no number that was in use."""
        names = []
        for server in (source, target):
            with WireClient(server) as client:
                names.append(client.create(f'/{source.name}/queue/job-', flags=Flags.SEQUENTIAL))
                client.delete(names[-1])
        self.assertLessEqual(names[0], names[1])

    def test_there_and_back_both_are_equal_at_the_cut_over(self):
        with Apache() as old, Topod() as new:
            self.check(old, new)
            self.check(new, old)


@unittest.skipUnless(os.environ.get('MIRROR_FIGURES'), 'it is a measurement')
class Figures(unittest.TestCase):

    def measure(self, source, target):
        prepare(source, '/load')
        with Mirror(source, target) as mirror:
            mirror.await_complete()
            load = Load(source, '/load', 20_000)
            load.start()
            while load.is_alive():
                mirror.await_complete()
        behind = sorted(report['behindMs'] for report in mirror.reports if report['behindMs'])
        print(f'{source.name} to {target.name}: {load.done / load.seconds:.0f} writes/s, '
              f'half of the time behind by less than {behind[len(behind) // 2]} ms, '
              f'95 % {behind[len(behind) * 95 // 100]} ms, at most {behind[-1]} ms')

    def test_how_far_it_is_behind(self):
        for kinds in ((Apache, Topod), (Topod, Apache)):
            with kinds[0]() as source, kinds[1]() as target:
                self.measure(source, target)


class Following(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.servers = Topod(), Topod()
        for server in cls.servers:
            cls.addClassCleanup(server.close)
            server.start()

    def setUp(self):
        self.source, self.target = self.servers
        self.root = '/' + self.id().rsplit('.', 1)[-1]
        self.old, self.new = (WireClient(server) for server in self.servers)
        self.addCleanup(self.old.close)
        self.addCleanup(self.new.close)
        make_path(self.old, f'{self.root}/a/b', b'one')

    def mirror(self, *arguments, **named):
        mirror = Mirror(self.source, self.target, self.root, *arguments, **named)
        self.addCleanup(mirror.__exit__)
        return mirror

    def await_equality(self):
        """Of what no event tells, too: that comes with the next look, and numbers come last."""
        self.assertEqual(self.differences('--ignore-acls'), [])
        deadline = time.monotonic() + DEADLINE
        while found := self.differences('--counts'):
            self.assertLess(time.monotonic(), deadline, found)

    def differences(self, *options):
        return run_tool('diff', *options, f'{self.source.address}{self.root}',
                        f'{self.target.address}{self.root}', '-o', 'json', code=None).json

    def test_every_kind_of_change_arrives(self):
        mirror = self.mirror('--look-every', '0.2')
        mirror.await_complete()
        self.old.set_data(f'{self.root}/a/b', b'two')
        self.old.set_acl(f'{self.root}/a/b', (*records.OPEN_ACL, *CLOSED_ACL))
        make_path(self.old, f'{self.root}/c/d/e', b'new')
        self.old.create(f'{self.root}/c/lock-', flags=Flags.EPHEMERAL_SEQUENTIAL)
        for _ in range(3):
            self.old.delete(self.old.create(f'{self.root}/c/job-', flags=Flags.SEQUENTIAL))
        mirror.await_quiet()
        self.await_equality()
        self.old.delete(f'{self.root}/c/d/e')
        self.old.delete(f'{self.root}/c/d')
        mirror.await_quiet()
        self.await_equality()
        mirror.signal(signal.SIGTERM)
        mirror.end(code=128 + signal.SIGTERM)

    def test_it_tells_how_it_alone_is_cut_over(self):
        other = self.mirror('--overwrite')
        self.assertEqual(other.await_complete()['pid'], other.process.pid)
        mirror = self.mirror('--overwrite', output='table')
        told = mirror.process.stderr.readline().decode()
        self.assertIn(f'`kill -USR1 {mirror.process.pid}` compares both sides', told)
        subprocess.run(re.search('`(kill -USR2 .*?)`', told)[1], shell=True, check=True)
        self.assertIn(b' equals ', mirror.process.communicate(timeout=DEADLINE)[0])
        other.await_complete()

    def test_polling_finds_the_same(self):
        mirror = self.mirror('--poll', '--look-every', '0.1')
        mirror.await_complete()
        self.old.set_data(f'{self.root}/a/b', b'two')
        make_path(self.old, f'{self.root}/c/d', b'new')
        self.old.delete(f'{self.root}/c/d')
        mirror.signal(signal.SIGUSR2)
        mirror.end()
        self.assertEqual(self.differences('--counts'), [])

    def test_what_is_there_already_is_not_overwritten_unasked(self):
        make_path(self.new, f'{self.root}/a', b'mine')
        make_path(self.new, f'{self.root}/extra', b'mine')
        _, err = self.mirror('--cut-over').end(code=6)
        self.assertIn('nothing was done', err)
        self.assertEqual(self.new.get_children(self.root), ['a', 'extra'])
        ended, err = self.mirror('--cut-over', '--overwrite').end()
        self.assertTrue(ended['equal'])
        self.assertIn(f'{self.root}/extra exists, but not in the source', err)
        self.assertEqual(self.differences(), [])

    def test_what_somebody_else_changes_meanwhile_is_left_and_said(self):
        mirror = self.mirror()
        mirror.await_complete()
        self.new.set_data(f'{self.root}/a/b', b'mine')
        self.old.set_data(f'{self.root}/a/b', b'two')
        self.old.set_data(f'{self.root}/a', b'three')
        mirror.await_report(lambda report: report.get('left') == 1)
        self.assertEqual(self.new.get_data(f'{self.root}/a/b')[0], b'mine')
        mirror.signal(signal.SIGUSR2)
        _, err = mirror.end(code=7)
        self.assertIn(f'{self.root}/a/b has different content (changed by another client)', err)
        self.assertEqual(self.new.get_data(f'{self.root}/a')[0], b'three')

    def test_a_comparison_finds_what_no_event_tells(self):
        mirror = self.mirror('--overwrite')
        mirror.await_complete()
        self.new.delete(f'{self.root}/a/b')
        self.new.create(f'{self.root}/a/extra')
        mirror.signal(signal.SIGUSR1)
        compared = mirror.await_report(lambda report: 'compared' in report)
        self.assertEqual((compared['differing'], compared['left']), (2, 0))
        mirror.await_quiet()
        self.assertEqual(self.new.get_children(f'{self.root}/a'), ['b'])

    def test_there_is_no_cut_over_while_the_source_is_written_to(self):
        deadline = time.monotonic() + DEADLINE
        has_paused = True
        while has_paused:
            mirror = self.mirror('--cut-over', '--overwrite', '--timeout', '1')
            times = [time.monotonic()]
            while mirror.process.poll() is None:
                self.assertLess(time.monotonic(), deadline)
                self.old.set_data(f'{self.root}/a/b', b'%d' % time.monotonic_ns())
                times.append(time.monotonic())
            times.append(time.monotonic())
            ended, err = mirror.end(code=None)
            # Who writes nothing for a second has stopped, as far as it can know.
            has_paused = any(after - before > 0.5 for before, after in itertools.pairwise(times))
        self.assertEqual(mirror.process.returncode, 7, ended)
        self.assertIn('not cut over: ', err)

    def test_a_source_that_has_lost_its_data_does_not_empty_the_target(self):
        with Topod() as source:
            with WireClient(source) as client:
                make_path(client, f'{self.root}/a/b', b'one')
            mirror = Mirror(source, self.target, self.root)
            self.addCleanup(mirror.__exit__)
            mirror.await_complete()
            source.kill()
            for path in source.data_dir.glob('*'):
                subprocess.run(['rm', '-r', path], check=True)
            source.start()
            _, err = mirror.end(code=None)
            self.assertIn('nothing was removed', err)
            self.assertNotEqual(mirror.process.returncode, 0)
        self.assertEqual(self.new.get_data(f'{self.root}/a/b')[0], b'one')

    def test_an_empty_source_does_not_empty_the_target_even_if_that_may_be_overwritten(self):
        with Topod() as empty:
            mirror = Mirror(empty, self.source, '--overwrite')
            self.addCleanup(mirror.__exit__)
            self.assertIn('nothing was removed', mirror.end(code=6)[1])
        self.assertEqual(self.old.get_data(f'{self.root}/a/b')[0], b'one')

    def test_bad_places_are_refused(self):
        for words, what in ((['./file', self.target.address], 'names no servers'),
                            ([self.source.address, self.source.address], 'the same servers'),
                            ([self.source.address, self.target.address, '/none'],
                             'there is no znode /none')):
            with self.subTest(words):
                self.assertIn(what, run_tool('mirror', *words, code=None).err)
