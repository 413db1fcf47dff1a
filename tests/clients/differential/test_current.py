"""The random requests and the transcripts, compared with the current release of ZooKeeper.

`tools/setup clients` installs it. SEEDS and OPS are those of test_differential.py.
"""

import unittest

from harness.server import CurrentApache
from transcripts import test_transcripts
from transcripts.place import Place

from .initialized import Initialized, InitializedBehindProxy
from .test_differential import compare


class RandomRequests(unittest.TestCase):

    def test_a_single_server(self):
        compare(self, ('current', 'topod'), '1..40')

    def test_an_ensemble_from_init(self):
        compare(self, ('current', 'initialized'), '41..44')

    def test_an_ensemble_from_init_behind_the_proxy(self):
        compare(self, ('current', 'proxy'), '45..48')


def is_played_on_current_apache(case):
    """A reason that begins with "3.8" concerns only Debian's release."""
    return case.reasons.get('apache', '3.8').startswith('3.8')


def transcripts_on(kind, is_played):
    """Returns a class with a test for each chosen case."""
    class Played(unittest.TestCase):

        @classmethod
        def setUpClass(cls):
            cls.place = cls.enterClassContext(Place(kind))

    return type(f'TranscriptsOn{kind.__name__}', (Played,), {
        test_transcripts.name_of(case): test_transcripts.test_of(case, kind.__name__)
        for case in test_transcripts.CASES if is_played(case)})


TranscriptsOnCurrentApache = transcripts_on(CurrentApache, is_played_on_current_apache)
TranscriptsOnInitialized, TranscriptsOnInitializedBehindProxy = (
    transcripts_on(kind, lambda case: 'topod' not in case.reasons)
    for kind in (Initialized, InitializedBehindProxy))
