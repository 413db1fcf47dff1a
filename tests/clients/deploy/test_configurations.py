"""The sample configurations: what they say is accepted, and says what a reader takes from it."""

import re
import unittest

from harness.server import REPOSITORY

from .check import check, members

CONF = REPOSITORY / 'conf'
CELLS = CONF / 'cells'


def keys(text):
    """The last value of each key that is not commented out."""
    return dict(re.findall(r'^([^#\s]\S*?)=(.*)$', text, re.MULTILINE))


class Samples(unittest.TestCase):

    def assert_accepted(self, done):
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn('configuration is valid', done.stdout)
        for complaint in (' is ignored', 'not a key', 'warn '):
            self.assertNotIn(complaint, done.stderr)

    def test_every_ensemble_is_accepted_on_each_of_its_machines(self):
        samples = {path.name: path.read_text() for path in sorted(CELLS.glob('*.cfg'))}
        manual = (CONF / 'docs/static-configuration.md').read_text()
        samples['manual'] = re.search(r'^```\n(dataDir=.*?)^```', manual, re.M | re.S)[1]
        for name, text in samples.items():
            self.assertEqual(members(text), [1, 2, 3], name)
            for number in members(text):
                with self.subTest(name, member=number):
                    self.assert_accepted(check(text, number, ['/etc/topod']))

    def test_a_machine_that_is_in_no_server_line_is_a_guest_or_refused(self):
        text = (CELLS / 'zone1.cfg').read_text()
        done = check(text, 4, ['/etc/topod'])
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn('starts as a non-member replica', done.stderr)
        done = check(f'{text}featureLevelMax=1\n', 4, ['/etc/topod'])
        self.assertEqual(done.returncode, 2)
        self.assertIn('server.4', done.stderr)

    def test_a_name_that_cannot_be_resolved_is_told(self):
        text = (CELLS / 'zone1.cfg').read_text().replace('example.com', 'invalid')
        done = check(text, 1, ['/etc/topod'], names_are_known=False)
        self.assertEqual(done.returncode, 2)
        self.assertIn('cannot resolve topo1.zone1.invalid', done.stderr)
        # Those of others may become known while this server runs.
        text = text.replace('server.1=topo1.zone1.invalid', 'server.1=127.0.0.1')
        done = check(text, 1, ['/etc/topod'], names_are_known=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn('cannot resolve topo2.zone1.invalid', done.stderr)

    def test_who_checks_is_told_all_whatever_the_server_is_to_log(self):
        done = check('clientPort=0\nlogLevel=error\nsnapCount=1000\n')
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn('snapCount: ignored', done.stderr)

    def test_the_global_topology_stands_in_three_cells_and_a_cell_in_one(self):
        for path in sorted(CELLS.glob('*.cfg')):
            said = keys(path.read_text())
            cells = {said[f'cell.{number}'] for number in members(path.read_text())}
            self.assertEqual(cells, {'zone1', 'zone2', 'zone3'} if path.stem == 'global'
                             else {path.stem})

    def test_ensembles_that_share_a_machine_share_nothing_else(self):
        samples = [keys(path.read_text()) for path in sorted(CELLS.glob('*.cfg'))]
        self.assertEqual(len(samples), 3)
        for key in ('dataDir', 'peerSecretFile'):
            self.assertEqual(len({said[key] for said in samples}), len(samples), key)
        addresses = []
        for said in samples:
            for number in (1, 2, 3):
                host, peer, election = said[f'server.{number}'].split(':')
                addresses += [(host, port) for port in (
                    said['clientPort'], peer, election, said['metricsProvider.httpPort'],
                    said['admin.serverPort'])]
        self.assertEqual(len(set(addresses)), len(addresses))

    def test_cells_differ_in_their_name_alone(self):
        one, two = ((CELLS / f'{name}.cfg').read_text() for name in ('zone1', 'zone2'))
        as_two = one.replace('zone1', 'zone2').replace('zone2.example.com:2182',
                                                       'zone1.example.com:2182')
        self.assertEqual(as_two, two)
