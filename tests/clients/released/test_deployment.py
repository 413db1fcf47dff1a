"""The identity, registry and client list of a deployment are still read.

deployment.topod is a backup of the global ensemble of `prod`, with the cell zone1 at
127.0.0.1:42181, the administrator alice and the revoked client billing.
"""

import pathlib

from joining.machines import MachinesCase

SAMPLE = pathlib.Path(__file__).with_name('deployment.topod')


class Deployment(MachinesCase):

    def test_a_restored_global_ensemble_knows_its_name_cells_and_clients(self):
        machine = self.machine()
        machine.init('--from-backup', SAMPLE, '--deployment', 'prod')
        self.assertIn('zk_cluster_name\tprod/global', machine.tool('four', 'mntr').out)
        self.assertIn('already exists, at 127.0.0.1:42181', machine.tool(
            'invite', '--new-cell', 'zone1', '--cell-servers', machine.address, code=6).err)
        self.assertEqual([(one['name'], one['access'], one['revoked'] != '')
                          for one in machine.tool('client', '-o', 'json').json],
                         [('alice', 'admin', False), ('billing', 'read-write', True)])
