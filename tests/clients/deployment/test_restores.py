"""What a restored ensemble learns from its old data and from the rest of its deployment."""

import shutil

from harness.server import LOOPBACK
from topoctl.tool import run_tool

from .test_guards import REGISTRY, DeploymentCase


class Restores(DeploymentCase):

    def setUp(self):
        super().setUp()
        self.top.init('--deployment', 'prod')
        self.zone1 = self.cell('zone1')
        self.authority = shutil.copy(self.top.folder / 'authority.pem', self.folder)
        self.backup = self.back_up(self.top)
        self.zone2 = self.cell('zone2')
        self.top.tool('cells', 'update', 'zone2', '--proxy-port', 2192)
        self.before = self.cells()

    def back_up(self, machine):
        """A network backup has every write so far."""
        path = self.folder / f'{machine.port}.topod'
        self.as_client(machine, self.files(self.top, 'saver', '--backup'), 'backup', path)
        return path

    def cells(self):
        return (self.top.tool('get', REGISTRY).out,
                [(one['cell'], one['servers'], one['root'])
                 for one in self.top.tool('cells', '-o', 'json').json])

    def restore(self, machine, backup, keeps_old_data=False):
        machine.kill()
        machine.config.unlink()
        if keeps_old_data:
            machine.data_dir.rename(machine.folder / 'data.old')
        else:
            shutil.rmtree(machine.data_dir)
        # As on a new machine, there is no note of an earlier restore.
        return run_tool('init', '--address', LOOPBACK, *machine.place, '--from-backup', backup,
                        '--authority', self.authority, env={'XDG_CACHE_HOME': '/dev/null'})

    def test_an_older_cell_gives_back_the_newer_ones(self):
        notes = self.restore(self.top, self.backup).err
        self.assertIn('also consulted 1 other ensemble.', notes)
        self.assertIn('zone2 is newer than the backup', notes)
        self.assertEqual(self.cells(), self.before)
        self.top.tool('cells', 'delete', 'zone2')
        self.top.tool('cells', 'sync')
        self.assertNotIn('zone2', str(self.cells()))

    def test_a_cell_is_known_to_the_others_as_soon_as_it_exists(self):
        self.cell('zone3')
        cells = self.cells()
        self.restore(self.top, self.backup)
        self.assertEqual(self.cells(), cells)

    def test_the_old_data_gives_back_cells_and_revocations(self):
        files = self.files(self.top, 'billing')
        self.top.tool('client', 'billing', '--revoke')
        self.zone1.kill()
        self.assertIn(f'also consulted {self.top.folder}/data.old.',
                      self.restore(self.top, self.backup, keeps_old_data=True).err)
        self.assertEqual(self.cells(), self.before)
        self.as_client(self.top, files, 'ls', '/', code=5)

    def test_corrupt_old_data_is_reported(self):
        self.assertNotIn('cannot be read', self.restore(self.top, self.backup).err)
        self.top.kill()
        for database in self.top.data_dir.rglob('*.mdb'):
            database.write_bytes(b'corrupt' * 4096)
        self.assertRegex(self.restore(self.top, self.backup, keeps_old_data=True).err,
                         'data.old cannot be read.*fencing tokens')

    def test_a_cell_that_was_down_gives_them_back_later(self):
        self.top.tool('cells', 'sync')
        files = self.files(self.top, 'billing')
        self.zone1.kill()
        self.restore(self.top, self.backup)
        self.top.tool('--request-timeout', 3, 'client', 'billing', '--revoke')
        self.top.tool('--request-timeout', 3, 'cells', 'sync', code=7)
        self.assertNotIn('zone2', str(self.cells()))
        self.zone1.start()
        self.zone1.await_serving()
        self.top.tool('cells', 'sync')
        self.assertEqual(self.cells(), self.before)
        self.await_refused(self.zone2, files)

    def test_a_second_restore_on_new_machines_begins_in_a_higher_epoch(self):
        for machine, backup in (self.zone1, self.back_up(self.zone1)), (self.top, self.backup):
            epochs = []
            for _ in range(2):
                self.top.tool('cells', 'sync')
                self.restore(machine, backup)
                epochs.append(int(machine.tool('status', '-o', 'json').json[0]['zxid'], 16) >> 40)
            self.assertGreaterEqual(epochs[1], epochs[0] + 1000)
            self.assertEqual(self.cells(), self.before)
