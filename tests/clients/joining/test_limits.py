"""Setup commands end with a clear error, and leave nothing half done."""

from harness.server import LOOPBACK
from topoctl.tool import run_tool

from .machines import MachinesCase

CLIENTS = '/zookeeper/clients'


class ClientList(MachinesCase):

    def setUp(self):
        super().setUp()
        self.server = self.machine()
        self.server.init()
        self.files(self.server, 'first')

    def fill(self, lines):
        self.server.tool('put', CLIENTS, '-f', '-', stdin='\n'.join([*lines, '']).encode())

    def test_a_long_one_forgets_only_unrestricted_names_that_expired(self):
        self.fill([*(f'client job{number} 100 200 0 - ca' for number in range(28_000)),
                   'client revoked 100 0 150 -', 'client reader 100 200 0 - ca',
                   'client reader/read-only 100 0 0 -', 'client valid 100 9999999999 0 - ca'])
        self.files(self.server, 'new')
        listed = [one['name'] for one in self.server.tool('client', '-o', 'json').json]
        self.assertCountEqual(listed, ['new', 'reader', 'revoked', 'valid'])

    def test_a_full_one_names_the_limit(self):
        self.fill(f'client job{number} 100 0 150 -' for number in range(2000))
        self.server.restart_with('jute.maxbuffer=20000')
        self.assertIn('jute.maxbuffer',
                      self.server.tool('client', 'new', '--out', self.folder, code=1).err)


class ClientAddress(MachinesCase):

    def test_a_foreign_one_is_refused_before_any_file_is_written(self):
        machine = self.machine()
        for foreign in '203.0.113.9', 'lo':
            refused = run_tool('init', '--address', LOOPBACK, *machine.place,
                               '--client-address', foreign, code=2)
            self.assertIn('is no address of this machine', refused.err)
            self.assertFalse(machine.config.exists())
        machine.init('--client-address', LOOPBACK)
