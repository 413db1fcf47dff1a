"""tools/check: what it counts, and the stamps on which `tools/package --release` relies.

The check runs with the real Meson in a small project, whose tests do what each case says.
"""

import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from harness.server import REPOSITORY

PROJECT = """project('small')
add_test_setup('ordinary')
add_test_setup('full')
sh = find_program('sh')
test('tap', sh, args : ['-c', 'eval "$SOURCE"'], protocol : 'tap', suite : 'source',
  workdir : meson.project_source_root())
test('program', sh, args : ['-c', 'eval "$SOURCE"'], suite : 'unit')
test('plain', sh, args : ['-c', 'true'], suite : 'sim')
test('large', sh, args : ['-c', 'true'], suite : ['sim', 'full_size'])
"""
TWO_PASS = "printf '1..3\\nok 1 a\\nok 2 b\\nok 3 c # SKIP a sanitizer\\n'"
BROKEN_SUITE = """import sys, unittest
from harness import report
class Broken(unittest.TestCase):
    def runTest(self):
        return {}['equal']
report.run(Broken(), 'broken', tap=sys.stdout)
"""
GTEST_SKIPS = """echo '[ RUN      ] Port.Six
../port_test.cc:7: Skipped
no IPv6

[  SKIPPED ] Port.Six (0 ms)
[       OK ] Port.Four (1 ms)
[  SKIPPED ] 1 test, listed below:
[  SKIPPED ] Port.Six'"""


def git(clone, *words):
    subprocess.run(['git', '-c', 'user.name=test', '-c', 'user.email=test@example.invalid',
                    '-c', 'commit.gpgsign=false', *words],
                   cwd=clone, check=True, capture_output=True)


def commit(clone):
    git(clone, 'add', '-A')
    git(clone, 'commit', '-m', 'a change')


def check(clone, *words, source=TWO_PASS):
    return subprocess.run([sys.executable, 'tools/lib/check.py', *words], cwd=clone,
                          env={**os.environ, 'SOURCE': source}, capture_output=True, text=True)


class SmallProject(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.here = self.folder / 'here'
        (self.here / 'tools/lib').mkdir(parents=True)
        (self.here / 'tests/stages').mkdir(parents=True)
        (self.here / 'meson.build').write_text(PROJECT)
        for name in ('.gitignore', 'tools/lib/check.py', 'tools/build', 'tests/stages/stages.txt',
                     'tests/stages/expected_skips.txt'):
            shutil.copy(REPOSITORY / name, self.here / name)
        git(self.here, 'init')
        commit(self.here)

    def assert_ends(self, done, status, line):
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1]), (status, line),
                         done.stdout + done.stderr)


class Counting(SmallProject):
    def test_cases_are_counted_and_skipped_ones_are_not_passed(self):
        self.assert_ends(check(self.here, 'source', 'sim'), 0, '3 passed, 0 failed')

    def test_a_failed_case_fails_the_check(self):
        done = check(self.here, 'source', source="printf '1..2\\nok 1 a\\nnot ok 2 b\\n'")
        self.assert_ends(done, 1, '1 passed, 1 failed')

    def test_the_output_ends_with_the_failed_cases_and_their_causes(self):
        (self.here / 'broken.py').write_text(BROKEN_SUITE)
        done = check(self.here, 'source', source=f'PYTHONPATH={REPOSITORY}/tests/clients '
                                                 f'{sys.executable} broken.py')
        self.assert_ends(done, 1, '0 passed, 1 failed')
        self.assertEqual(done.stdout.splitlines()[-4:-2],
                         ['failed: not ok 1 __main__.Broken.runTest', "# KeyError: 'equal'"])

    def test_a_runner_that_dies_after_its_cases_fails_the_check(self):
        done = check(self.here, 'source', source=f'{TWO_PASS}; exit 9')
        self.assert_ends(done, 1, '2 passed, 1 failed')

    def test_a_stage_without_tests_fails_and_counts_no_earlier_run(self):
        check(self.here, 'source')
        self.assert_ends(check(self.here, 'wire'), 1, '0 passed, 1 failed')

    def test_a_resumed_run_counts_only_what_it_runs(self):
        self.assert_ends(check(self.here, '--full', 'source'), 0, '2 passed, 0 failed')
        self.assert_ends(check(self.here, '--full', 'source', 'sim'), 0, '2 passed, 0 failed')


class Warnings(SmallProject):
    def are_errors_after(self, *words, **environment):
        subprocess.run(['tools/build', *words], cwd=self.here, capture_output=True, check=True,
                       env={name: value for name, value in os.environ.items() if name != 'WERROR'}
                       | environment)
        return self.are_errors()

    def are_errors(self):
        options = (self.here / 'build/release/meson-info/intro-buildoptions.json').read_text()
        return next(one['value'] for one in json.loads(options) if one['name'] == 'werror')

    def add_program(self, source):
        (self.here / 'main.cc').write_text(source)
        (self.here / 'meson.build').write_text(
            PROJECT.replace("'small'", "'small', 'cpp'") +
            "test('compiled', executable('main', 'main.cc'), suite : 'sim')\n")

    def test_the_check_compiles_nothing_again_after_a_users_build(self):
        self.add_program('int main() {}')
        self.assertTrue(self.are_errors_after(WERROR=''))
        done = check(self.here, 'sim')
        self.assert_ends(done, 0, '2 passed, 0 failed')
        self.assertNotIn('Compiling', done.stdout)

    def test_they_are_errors_in_the_check_but_not_for_a_user(self):
        self.add_program('int main() { int unused; }')
        self.assertFalse(self.are_errors_after(WERROR=''))
        self.assert_ends(check(self.here, 'sim'), 1, '0 passed, 1 failed')
        self.assertFalse(self.are_errors_after(WERROR='false'))

    def test_a_developer_builds_as_the_check_does(self):
        self.assertTrue(self.are_errors_after())


class Stamps(SmallProject):
    def left(self, clone):
        said = check(clone, '--left').stdout
        self.assertIn('left are:', said)
        return said.split()

    def elsewhere(self):
        """A clone that has been given the stamps after the stage source has passed."""
        self.assertEqual(check(self.here, '--full', 'source').returncode, 0)
        self.assertEqual(check(self.here, '--share').returncode, 0)
        git(self.folder, 'clone', 'here', 'there')
        there = self.folder / 'there'
        shutil.copytree(self.here / '.ci', there / '.ci')
        return there

    def test_a_clone_trusts_other_stamps_only_after_share(self):
        there = self.elsewhere()
        self.assertIn('source', self.left(there))
        check(there, '--share')
        self.assertNotIn('source', self.left(there))

    def test_stamps_of_another_tree_do_not_count(self):
        there = self.elsewhere()
        (there / 'main.cc').touch()
        self.assertEqual(check(there, '--share').returncode, 1)
        commit(there)
        check(there, '--share')
        self.assertIn('source', self.left(there))

    def test_a_corrupt_file_is_named(self):
        there = self.elsewhere()
        (there / '.ci/passed.json').write_text('["source')
        self.assertIn('.ci/passed.json counts as empty', check(there, '--share').stdout)
        self.assertIn('source', self.left(there))

    def test_a_stage_that_fails_gets_no_stamp(self):
        self.assertEqual(check(self.here, '--full', 'source', source='false').returncode, 1)
        self.assertIn('source', self.left(self.here))

    def test_a_skip_is_listed_and_only_an_expected_one_gets_a_stamp(self):
        for stage, source, line in (
                ('unit', GTEST_SKIPS, 'on this machine: Port.Six: no IPv6'),
                ('unit', 'echo no disk; exit 77', 'on this machine: .*program: no disk'),
                ('source', TWO_PASS.replace('a sanitizer', 'root'), 'on this machine: c: root'),
                ('source', TWO_PASS, 'by design: c: a sanitizer')):
            with self.subTest(line):
                done = check(self.here, '--full', stage, source=source)
                self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
                self.assertRegex(done.stdout, f'\nskipped {line}\n')
                self.assertEqual(done.stdout.count('\nskipped '), 1)
                self.assertEqual(stage in self.left(self.here), source != TWO_PASS)

    def test_a_stage_during_which_the_tree_changed_gets_no_stamp(self):
        done = check(self.here, '--full', 'source', source=f'touch main.cc; {TWO_PASS}')
        self.assertEqual(done.returncode, 0)
        (self.here / 'main.cc').unlink()
        self.assertIn('source', self.left(self.here))


class Declarations(unittest.TestCase):
    def test_a_plain_meson_build_runs_the_quick_tier(self):
        def meson(*words):
            return subprocess.run(['meson', *words], cwd=REPOSITORY, check=True,
                                  capture_output=True, text=True).stdout

        with tempfile.TemporaryDirectory() as build:
            meson('setup', build)
            by_default, quick = (meson('test', '-C', build, '--no-rebuild', '--list', *more)
                                 for more in ([], ['--suite=quick']))
        self.assertEqual(by_default, quick)
        self.assertIn('/ wire\n', quick)

    def test_the_nightly_workflow_runs_every_stage_of_full(self):
        jobs = json.loads(check(REPOSITORY, '--nightly-jobs').stdout)
        listed = [line.split()[0] for line in check(REPOSITORY, '--list').stdout.splitlines()
                  if 'by name' not in line and line != 'smoke']
        self.assertCountEqual(' '.join(jobs).split(), listed)
