"""The stage previous_release accepts exactly the listed failures."""

import unittest
import xml.etree.ElementTree as xml

from harness.earlier import RELEASES

from .previous_tests import ACCEPTED, parse_accepted, verdicts


class AcceptedFailures(unittest.TestCase):

    def test_each_names_a_release_and_a_valid_reason(self):
        for release, _ in parse_accepted(ACCEPTED.read_text()):
            self.assertIn(release, RELEASES)
        with self.assertRaises(ValueError):
            parse_accepted('0.3.0 a.b\n  the upgrade notes mention it')

    def test_an_unlisted_failure_and_an_outdated_entry_fail(self):
        results = xml.fromstring("""<testsuite>
            <testcase classname="a" name="passes"/>
            <testcase classname="a" name="listed (x=1)"><failure/></testcase>
            <testcase classname="a" name="breaks"><error/></testcase>
            <testcase classname="a" name="outdated"/></testsuite>""")
        lines = verdicts(results, {'a.listed': 'prose: x', 'a.outdated': 'prose: x'})
        self.assertEqual([line.split()[0] for line in lines], ['ok', 'ok', 'not', 'not'])
        self.assertIn('not ok', verdicts(xml.Element('testsuite'), {})[0])
