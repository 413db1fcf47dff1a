"""No renewal, in any ensemble of a deployment, widens the rights of a certificate."""

from .test_guards import DeploymentCase

RESTRICTIONS = {'reader': ('--read-only',), 'nightly': ('--backup',),
                'billing': ('--read-only', '--prefix', '/billing')}


class Renewing(DeploymentCase):

    def setUp(self):
        super().setUp()
        self.top.init('--deployment', 'prod')
        self.zone1, self.zone2 = self.cell('zone1'), self.cell('zone2')

    def renewed_access(self, machine, name, *options):
        self._made += 1
        return machine.tool('client', name, '--out', self.folder / f'renewed{self._made}',
                            '-o', 'json', *options).json['access']

    def test_a_restriction_holds_wherever_it_was_issued_and_is_renewed(self):
        for issuer, renewer in ((self.top, self.zone1), (self.zone1, self.top),
                                (self.zone1, self.zone2)):
            for kind, (access, *prefix) in RESTRICTIONS.items():
                name = f'{kind}-{issuer.port}-{renewer.port}'
                files = self.files(issuer, name, access, *prefix)
                self.assertFalse(renewer.tool('client', name, '--out', files, '--ensure', *prefix,
                                              '-o', 'json').json['changed'])
                if prefix:
                    renewer.tool('client', name, '--out', self.folder, code=6)
                self.assertEqual(f'--{self.renewed_access(renewer, name, *prefix)}', access)

    def test_a_cell_issues_an_ordinary_certificate_and_widens_on_request(self):
        self.assertEqual(self.renewed_access(self.zone1, 'app'), 'read-write')
        files = self.files(self.top, 'reader', '--read-only')
        self.assertEqual(self.renewed_access(self.zone1, 'reader', '--read-write'), 'read-write')
        self.assertEqual(self.renewed_access(self.top, 'reader'), 'read-write')
        self.assertIn('add --read-write',
                      self.top.tool('client', 'reader', '--out', files, code=6).err)

    def test_a_cell_without_the_global_ensemble_needs_an_access_option(self):
        files = self.files(self.top, 'app')
        self.top.kill()
        self.zone1.tool('client', 'app', '--out', files, '--ensure')
        for name in ('app', 'reader'):
            self.assertIn('only the global ensemble knows',
                          self.zone1.tool('client', name, '--out', files, code=3).err)
        self.files(self.zone1, 'reader', '--read-only')
        self.top.start()
        self.top.await_serving()
        self.top.tool('cells', 'sync')
        self.assertEqual(self.renewed_access(self.zone2, 'reader'), 'read-only')

    def test_a_cell_without_the_global_ensemble_keeps_a_prefix(self):
        self.files(self.top, 'billing', '--prefix', '/billing')
        self.top.tool('cells', 'sync')
        self.top.kill()
        out = ('--out', self.folder)
        for access in ('--read-only', '--read-write'):
            self.assertIn('is confined to /billing',
                          self.zone1.tool('client', 'billing', access, *out, code=6).err)
        self.files(self.zone1, 'billing', '--read-write', '--prefix', '/billing')
        self.assertIn('If unknown was confined to a prefix',
                      self.zone1.tool('client', 'unknown', '--read-only', *out).err)

    def test_a_lifted_prefix_is_lifted_in_the_cells(self):
        self.files(self.top, 'billing', '--prefix', '/billing')
        self.top.tool('client', 'billing', '--revoke')
        self.files(self.top, 'billing', '--read-write')
        self.top.tool('cells', 'sync')
        self.assertEqual(self.renewed_access(self.zone1, 'billing'), 'read-write')

    def test_a_sync_tells_a_cell_the_global_addresses(self):
        self.zone1.tool('put', '/zookeeper/clients', '')
        self.assertIn('cells sync',
                      self.zone1.tool('client', 'app', '--out', self.folder, code=3).err)
        self.top.tool('cells', 'sync')
        self.assertEqual(self.renewed_access(self.zone1, 'app'), 'read-write')
