"""A suite fails for what a sanitizer finds, though none of its tests looks."""

import os
import pathlib
import subprocess
import sys
import tempfile
import unittest

RUN = pathlib.Path(__file__).resolve().parents[1] / 'run.py'
CARELESS_TEST = '''import subprocess, unittest
class Careless(unittest.TestCase):
    def test_it(self):
        subprocess.run('./program', capture_output=True)
'''


def run_suite_with(statements):
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, 'careless.py').write_text(CARELESS_TEST)
        subprocess.run(['c++', '-fsanitize=address,undefined', '-o', 'program', '-x', 'c++', '-'],
                       input=f'int main(int one, char**) {{ {statements} }}', text=True,
                       cwd=folder, check=True)
        return subprocess.run([sys.executable, RUN, 'careless'], cwd=folder, text=True,
                              env={**os.environ, 'PYTHONPATH': folder}, capture_output=True)


class Sanitizers(unittest.TestCase):
    def assert_found(self, statements, words):
        done = run_suite_with(statements)
        self.assertEqual((done.returncode, done.stdout),
                         (1, 'careless: 1 passed, 1 failed, 0 skipped\n'))
        self.assertIn(words, done.stderr)

    def test_nothing_is_found_in_a_sound_program(self):
        done = run_suite_with('return one;')
        self.assertEqual((done.returncode, done.stdout),
                         (0, 'careless: 1 passed, 0 failed, 0 skipped\n'))

    def test_undefined_behaviour(self):
        self.assert_found('volatile int sum = 2147483647 + one;', 'undefined-behavior')

    def test_a_leak(self):
        self.assert_found('for (int i = 0; i < 9; ++i) new int[one];', 'leaked')
