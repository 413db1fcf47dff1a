"""Members are replaced one by one, from the released binary to today's and back, under load."""

import pathlib
import shutil
import subprocess
import unittest

from ensemble.changing import ChangingEnsemble
from harness import earlier
from harness.ensemble import Ensemble
from harness.server import topod_binary
from harness.wire import WireClient, four_letter

from .roving import RovingWriter

WRITERS = 6


class RollingUpgrade(unittest.TestCase):
    commit = earlier.RELEASED
    config = {}

    @classmethod
    def setUpClass(cls):
        source, programs = earlier.build_or_skip(cls.commit)
        cls.released = programs / earlier.TOPOD
        cls.released_topoctl = programs / earlier.TOPOCTL
        cls.highest_level = earlier.formats()['kFeatureLevel']
        cls.may_rise = cls.highest_level > earlier.formats(source)['kFeatureLevel']

    def setUp(self):
        self.ensemble = Ensemble(3, binary=self.released, config=self.config)
        self.addCleanup(self.ensemble.close)
        self.ensemble.start()
        self.writers = []
        for number in range(WRITERS):
            writer = RovingWriter(self.ensemble.members, f'/writer{number}', number % 3)
            self.addCleanup(writer.close)
            self.writers.append(writer)
            writer.start()

    def replace(self, member, binary):
        """Stops it as an operator does, and starts the other program on its data."""
        self.assertEqual(member.stop(), 0, member.log_text()[-2000:])
        member.binary = pathlib.Path(binary)
        member.start()
        for writer in self.writers:
            writer.await_progress()

    def digests(self, member):
        """By zxid, as the word hash tells them."""
        return dict(line.split(': ') for line in four_letter(member, 'hash').split('\n') if line)

    def check_nothing_is_lost(self):
        for writer in self.writers:
            writer.finish()
        for member in self.ensemble.members:
            with WireClient(member) as client:
                client.sync()
                for writer in self.writers:
                    writer.check(client)
                    self.assertEqual(client.stat(f'{writer.base}-lives').ephemeral_owner,
                                     writer.session['session_id'])
            self.assertEqual(member.figures()['digest_mismatches_count'], '0')
        first, *others = map(self.digests, self.ensemble.members)
        for other in others:
            common = first.keys() & other.keys()
            self.assertTrue(common)
            self.assertEqual({zxid: first[zxid] for zxid in common},
                             {zxid: other[zxid] for zxid in common})

    def test_nothing_is_lost_on_the_way_to_today_s_binary(self):
        for member in self.ensemble.members:
            self.replace(member, topod_binary())
        self.check_nothing_is_lost()

    def test_nothing_is_lost_on_the_way_back_while_nobody_has_allowed_a_higher_feature_level(self):
        for binary in (topod_binary(), self.released):
            for member in self.ensemble.members:
                self.replace(member, binary)
        self.check_nothing_is_lost()

    def test_the_way_back_is_refused_with_a_sentence_when_it_has_been_raised(self):
        if not self.may_rise:
            self.skipTest('today\'s binary has the feature level of the released one')
        for member in self.ensemble.members:
            member.config['featureLevelMax'] = self.highest_level
            self.replace(member, topod_binary())
        member = self.ensemble[1]
        self.ensemble.await_that(lambda: 'feature level raised' in member.log_text(),
                                 'the level is raised')
        member.stop()
        # Whoever goes back takes his old file, too: that program would refuse the level in this one.
        file = member.folder / 'zoo.cfg'
        file.write_text(file.read_text().replace(f'featureLevelMax={self.highest_level}\n', ''))
        done = subprocess.run([self.released, '--config', file], timeout=60,
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn('newer topod (feature level', done.stderr)

    def test_the_released_topoctl_works_with_today_s_servers(self):
        for member in self.ensemble.members:
            self.replace(member, topod_binary())
        for words in (['status'], ['doctor', '--quiet'], ['tree', '--depth', '1', '/'],
                      ['put', '/by-topoctl', 'data'], ['get', '/by-topoctl'], ['locks']):
            done = subprocess.run(
                [self.released_topoctl, '--servers', self.ensemble.hosts, *words], timeout=120,
                capture_output=True, text=True, check=False)
            self.assertIn(done.returncode, (0, 7) if words[0] == 'doctor' else (0,), done)


class RollingUpgradeFromTheSecondRelease(RollingUpgrade):
    commit = earlier.RELEASES['0.1.2']
    config = {'featureLevelMax': 3}


class RollingUpgradeFromTheThirdRelease(RollingUpgrade):
    commit = earlier.RELEASES['0.1.3']


class RollingUpgradeFromTheLastRelease(RollingUpgrade):
    commit = list(earlier.RELEASES.values())[-1]


class GrowthAfterUpgrade(unittest.TestCase):
    """Released servers were replaced under load, and have agreed on their members since."""

    def setUp(self):
        _, programs = earlier.build_or_skip()
        self.released = programs / earlier.TOPOD
        self.ensemble = ChangingEnsemble(3, binary=self.released)
        self.addCleanup(self.ensemble.close)
        self.ensemble.start()
        self.writer = RovingWriter(self.ensemble.members, '/writer')
        self.addCleanup(self.writer.close)
        self.writer.start()
        for member in list(self.ensemble.members):
            self.assertEqual(member.stop(), 0, member.log_text()[-2000:])
            member.binary = topod_binary()
            member.start()
            self.writer.await_progress()
        self.ensemble.await_first_configuration()

    def check_nothing_is_lost(self):
        self.writer.finish()
        for member in self.ensemble.members:
            with WireClient(member) as client:
                client.sync()
                self.assertEqual(len(client.get_children('/writer')), self.writer.acknowledged)

    def test_it_grows_to_five(self):
        newcomers = [self.ensemble.newcomer(number) for number in (4, 5)]
        for member in newcomers:
            member.launch()
        self.ensemble.change('add', *(member.line for member in newcomers))
        self.assertEqual(self.ensemble.voters(), [1, 2, 3, 4, 5])
        self.writer.await_progress()
        self.check_nothing_is_lost()

    def test_a_released_program_that_comes_late_is_refused_and_changes_nothing(self):
        """On a new machine, which takes the place of another."""
        member = self.ensemble[3]
        member.kill()
        for path in member.data_dir.iterdir():
            if path.name != 'myid':
                shutil.rmtree(path) if path.is_dir() else path.unlink()
        before = self.ensemble.lines()
        member.binary = self.released
        member.launch()
        for other in self.ensemble[1], self.ensemble[2]:
            self.ensemble.await_that(
                lambda log=other.log_text: 'server 3 knows feature level 1' in log(),
                'it is refused')
        self.writer.await_progress()
        self.assertIsNone(member.mode())
        self.assertEqual(self.ensemble.lines(), before)
        member.kill()
        member.binary = topod_binary()
        member.start()
        self.writer.await_progress()
        self.check_nothing_is_lost()
