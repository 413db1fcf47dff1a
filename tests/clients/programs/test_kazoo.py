"""A current kazoo."""

import json
import subprocess
import sys

from topoctl.tool import DEADLINE

from . import case
from .driver import DRIVERS


class Tests:

    def test_a_lock_a_watch_and_a_transaction(self):
        done = subprocess.run([sys.executable, DRIVERS / 'use_kazoo.py', self.kazoo_call],
                              text=True, capture_output=True, timeout=DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(json.loads(done.stdout), {
            'version': '2.11.0', 'holders': ['first'], 'is_taken_twice': False, 'event': 'CHANGED',
            'value': 'new', 'is_free_again': True})


class Directly(Tests, case.Directly):
    pass


class BehindProxy(Tests, case.BehindProxy):
    pass


class Confined(Tests, case.Directly):
    client_options = ('--prefix', '/app')


class ConfinedBehindProxy(Tests, case.BehindProxy):
    client_options = ('--prefix', '/app')
