"""topoctl client --prefix: how a confined certificate is issued, listed and renewed."""

from harness.awaiting import await_that
from harness.server import free_ports

from .machines import MachinesCase

PREFIX = ('--prefix', '/billing')


class Prefixes(MachinesCase):

    def setUp(self):
        super().setUp()
        self.server = self.machine()
        self.line = self.server.init('--passwords')

    def issue(self, *options, out='files', **named):
        return self.server.tool('client', 'billing', '--out', self.folder / out, *options, **named)

    def listed(self):
        (client,) = self.server.tool('client', '-o', 'json').json
        return client['access'], client['prefix']

    def test_the_certificate_the_list_and_the_hints_have_the_prefix(self):
        issued = self.issue(*PREFIX, '--read-only')
        self.assertIn('--topo-global-root=/billing/global', self.issue('--flags', 'vitess').out)
        self.assertNotIn('prometheus', issued.out)
        self.assertIn('billing is confined to /billing.', issued.err)
        self.assertIn('read-only /billing', self.server.tool('client').out)
        self.as_client(self.server, self.folder / 'files', 'backup', self.folder / 'all', code=5)
        self.assertFalse(self.issue(*PREFIX, '--ensure', '-o', 'json').json['changed'])
        self.issue(*PREFIX, out='other')
        self.assertEqual(self.listed(), ('read-only', '/billing'))
        self.issue(*PREFIX, '--read-write')
        self.assertEqual(self.listed(), ('read-write', '/billing'))

    def test_a_prefix_is_one_top_level_name(self):
        for prefix in ('', '/', 'billing', '/a/b', '/zookeeper', '/%%etcd', '/' + 'x' * 65):
            self.issue('--prefix', prefix, code=2)
        for other in ('--admin', '--backup', '--password'):
            self.issue(*PREFIX, other, code=2)
        self.assertEqual(self.server.tool('client', '-o', 'json').json, [])

    def test_only_a_revocation_and_an_option_change_the_prefix(self):
        self.issue(*PREFIX)
        (self.folder / 'contexts').touch()
        implicit = ((), ('--read-only',), ('--password',),
                    ('--save-context', '--config', self.folder / 'contexts'))
        for out in ('files', 'empty'):
            for options in (*implicit, ('--ensure',), ('--read-write',), ('--prefix', '/other'),
                            ('--password', '--read-write')):
                self.assertIn('is confined to /billing', self.issue(*options, out=out, code=6).err)
        self.server.tool('rekey')
        self.server.tool('rekey', '--finish')
        self.server.tool('client', 'billing', '--revoke')
        for options in implicit:
            self.issue(*options, out='empty', code=6)
        self.issue('--prefix', '/other')
        self.assertEqual(self.listed(), ('read-write', '/other'))
        self.server.tool('client', 'billing', '--revoke')
        self.issue('--read-write')
        self.assertEqual(self.listed(), ('read-write', ''))
        self.assertIn('would stay valid', self.issue(*PREFIX, code=6).err)
        self.server.tool('client', 'billing', '--revoke', *PREFIX, code=2)

    def test_ports_that_need_no_certificate_are_named(self):
        metrics, open_metrics, plain = free_ports(3)
        other = self.machine()
        other.join(self.line)
        self.server.restart_with(f'metricsProvider.httpPort={metrics}')
        self.assertNotIn('HTTP port', self.issue(*PREFIX).err, 'it shows no paths without a login')
        lone = self.machine()
        lone.init()
        lone.restart_with(f'metricsProvider.httpPort={open_metrics}')
        self.assertIn(f'HTTP port {open_metrics} needs no certificate',
                      lone.tool('client', 'billing', '--out', self.folder / 'lone', *PREFIX).err)
        other.restart_with(f'clientPort={plain}')
        self.assertIn('has a plain-text port',
                      other.tool('client', 'billing', '--out', self.folder, *PREFIX, code=6).err)
        await_that(lambda: 'has a plain-text port' in self.issue(*PREFIX, code=None).err,
                   'the other member has published its port')
