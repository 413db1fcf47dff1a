"""Every case of every transcript in three places: in the core, on topod and on Apache ZooKeeper.

SERVER in the environment chooses one of them, VIA topod.
"""

import os
import pathlib
import unittest

from .language import parse
from .place import Place
from .player import StepFailed

# Failures show what differed, without the lines here that found it.
__unittest = True

CASES = [case for path in sorted(pathlib.Path(__file__).parent.glob('*.txt'))
         for case in parse(path)]
PLACES = ([os.environ['SERVER']] if 'SERVER' in os.environ
          else ['topod'] if os.environ.get('VIA') else ['core', 'topod', 'apache'])


class Played(unittest.TestCase):
    """The tests of one place."""

    @classmethod
    def setUpClass(cls):
        cls.place = Place(cls.__name__)
        cls.addClassCleanup(cls.place.close)


def name_of(case):
    return f'test {case.place.partition(".")[0]}: {case.title}'


def test_of(case, place):
    def test(self):
        if place in case.reasons:
            self.skipTest(case.reasons[place])
        try:
            differences = [
                f'{step.place}: on {place}: {step.request}\n'
                f'    expected  {" | ".join(step.expected)}\n    told      {" | ".join(told)}'
                for step, told in self.place.differences(case)]
        except StepFailed as error:
            raise self.failureException(f'on {place}: {error}') from None
        if differences:
            self.fail('\n'.join(['', *differences]))
    return test


for name in PLACES:
    globals()[name] = type(name, (Played,), {name_of(case): test_of(case, name) for case in CASES})
