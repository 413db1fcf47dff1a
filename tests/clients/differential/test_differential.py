"""The differential test as a suite. SEEDS (default 1..40) and OPS (500) in the environment."""

import os
import unittest

from harness.cases import TESTS_APACHE

from .__main__ import parse_seeds, run_seeds


def compare(case, kinds, default_seeds):
    """Each seed that differs is a failed subtest. Returns the tolerances that were used."""
    seeds = [seed + int(os.environ.get('SEED_OFFSET', '0'))
             for seed in parse_seeds(os.environ.get('SEEDS', default_seeds))]
    print(f'seeds {seeds[0]}..{seeds[-1]}')
    differences, used = run_seeds(seeds, int(os.environ.get('OPS', '500')), kinds,
                                  say=lambda text: None)
    for seed, text in differences.items():
        with case.subTest(seed=seed):
            case.fail(text)
    return used


class Differential(unittest.TestCase):

    def test_no_unintended_difference(self):
        used = compare(self, ('apache', 'apache' if TESTS_APACHE else 'topod'), '1..40')
        if TESTS_APACHE:
            self.assertEqual(used, {}, 'a server needs no tolerance against itself')
