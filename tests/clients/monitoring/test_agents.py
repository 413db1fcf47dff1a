"""Agents such as zookeeper-exporter expect a number in every line of mntr but three."""

from harness.ensemble import Ensemble
from harness.wire import four_letter
from joining.machines import MachinesCase

TEXT_IN_ZOOKEEPER = {'zk_version', 'zk_server_state', 'zk_peer_state'}


def lines_of(text, separator='\t'):
    return dict(line.split(separator, 1) for line in text.splitlines() if separator in line)


class Agents(MachinesCase):

    def assert_numbers(self, text):
        lines = lines_of(text)
        self.assertEqual(len(lines), len(text.splitlines()))
        self.assertIn('zk_znode_count', lines)
        for key in lines.keys() - TEXT_IN_ZOOKEEPER:
            self.assertRegex(lines[key], r'^-?\d+(\.\d+)?$', key)

    def test_the_ensemble_id_is_a_number(self):
        with Ensemble(3) as ensemble:
            for member in ensemble.members:
                text = four_letter(member, 'mntr')
                self.assert_numbers(text)
                self.assertEqual(int(lines_of(text)['zk_ensemble_id']) % 2 ** 64,
                                 int(lines_of(four_letter(member, 'conf'), '=')['ensembleId'], 16))

    def test_only_an_operator_gets_the_names_of_a_deployment_in_mntr(self):
        machine = self.machine()
        machine.init('--deployment', 'prod')
        for name, access in ('app', '--read-write'), ('agent', '--read-only'):
            files = self.files(machine, name, access)
            self.assert_numbers(self.as_client(machine, files, 'four', 'mntr').out)
            conf = lines_of(self.as_client(machine, files, 'four', 'conf').out, '=')
            self.assertEqual(conf['clusterName'], 'prod/global')
        for name, access in ('alice', '--admin'), ('nightly', '--backup'):
            files = self.files(machine, name, access)
            mntr = lines_of(self.as_client(machine, files, 'four', 'mntr').out)
            self.assertEqual((mntr['zk_cluster_id'], mntr['zk_tls_ca']),
                             (conf['clusterId'], conf['tlsCa']))
