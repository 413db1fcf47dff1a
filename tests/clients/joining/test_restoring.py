"""topoctl init --from-backup: an ensemble that topoctl init made is lost and restored."""

import shutil
import subprocess
import threading

from etcd.serving import ENVIRONMENT, PATIENCE
from harness.awaiting import await_that
from harness.server import Topod
from kazoo.exceptions import KazooException
from topoctl.tool import DEADLINE, run_tool

from .machines import MachinesCase


class Restoring(MachinesCase):

    def setUp(self):
        super().setUp()
        self.first = self.machine()
        self.first.init()
        self.app = self.files(self.first, 'app')
        self.as_client(self.first, self.app, 'put', '/kept', 'value')
        self.backup = self.folder / 'backup'
        self.old = self.folder / 'old'

    def back_up(self):
        self.first.kill()
        run_tool('backup', '--data-dir', self.first.data_dir, self.backup)
        self.first.start()
        self.first.await_serving()

    def lose(self):
        self.first.kill()
        self.first.folder.rename(self.old)

    def restore(self, *more, **named):
        return run_tool('init', '--address', '127.0.0.1', *self.first.place, '--from-backup',
                        self.backup, '--authority', self.old / 'authority.pem', *more, **named)

    def is_served(self, files):
        return self.as_client(self.first, files, 'get', '/kept', code=None).code == 0

    def test_a_polling_client_never_sees_an_empty_tree_and_others_join(self):
        client = self.kazoo([self.first], self.app, 'app')
        client.create('/lock', ephemeral=True)
        self.back_up()
        listings, stopping = [], threading.Event()

        def poll():
            while not stopping.wait(0.005):
                try:
                    listings.append(tuple(client.get_children('/')))
                except KazooException:
                    pass

        poller = threading.Thread(target=poll, daemon=True)
        poller.start()
        self.addCleanup(stopping.set)
        self.lose()
        said = self.restore()
        await_that(lambda: ('kept', 'zookeeper') in listings, 'the client has a new session')
        stopping.set()
        poller.join(DEADLINE)
        self.assertLessEqual(set(listings), {('kept', 'lock', 'zookeeper'), ('kept', 'zookeeper')})
        self.assertRegex(said.out, r'^Restored \d+ znodes as of \S+; \d+ sessions and leases exp')
        others = [self.machine(), self.machine()]
        for machine in others:
            machine.join(said.out.splitlines()[-1].split()[2:])
        self.assertEqual(list(self.first.members().values()), [True] * 3)
        self.assertEqual(self.as_client(others[1], self.app, 'get', '/kept').out.strip(), 'value')

    def test_a_damaged_backup_starts_nothing_and_the_command_can_be_repeated(self):
        self.back_up()
        self.lose()
        tree = self.backup / 'tree/data.mdb'
        intact = tree.read_bytes()
        tree.write_bytes(intact.replace(b'value', b'VALUE'))
        self.restore(code=1)
        self.assertEqual(self.first.pids(), [])
        self.assertFalse(self.first.config.exists())
        tree.write_bytes(intact)
        self.restore()
        self.assertTrue(self.is_served(self.app))

    def test_later_revocations_are_merged_or_the_command_warns(self):
        stolen = self.files(self.first, 'stolen')
        self.back_up()
        later = self.files(self.first, 'later')
        for name in ('stolen', 'later'):
            self.first.tool('client', name, '--revoke')
        self.lose()
        warned = run_tool('restore', self.backup, '--data-dir', self.folder / 'trial')
        self.assertIn('Authorized clients: app, stolen.', warned.err)
        merged = self.restore('--revocations-from', self.old / 'data')
        self.assertNotIn('revocations', merged.err)
        self.assertEqual([self.is_served(one) for one in (self.app, stolen, later)],
                         [True, False, False])

    def test_revocations_reach_a_backup_that_had_no_clients(self):
        self.first.kill()
        shutil.rmtree(self.first.folder)
        self.first.init()
        self.first.tool('put', '/kept', 'value')
        self.back_up()
        app, stolen = self.files(self.first, 'app'), self.files(self.first, 'stolen')
        self.first.tool('client', 'stolen', '--revoke')
        self.lose()
        self.restore('--revocations-from', self.old / 'data')
        self.assertEqual([self.is_served(app), self.is_served(stolen)], [True, False])
        self.as_client(self.first, app, 'rm', '/zookeeper/clients', code=5)

    def test_a_renewal_keeps_a_restriction_that_the_backup_lacks(self):
        self.files(self.first, 'demoted')
        self.back_up()
        reader = self.files(self.first, 'reader', '--read-only')
        self.first.tool('client', 'demoted', '--revoke')
        demoted = self.files(self.first, 'demoted', '--read-only')
        self.lose()
        self.restore()
        self.assertIn('first run topoctl client demoted --revoke',
                      self.first.tool('client', 'demoted', '--out', demoted, code=6).err)
        self.first.tool('client', 'demoted', '--revoke')
        for name, files in (('reader', reader), ('demoted', demoted)):
            self.first.tool('client', name, '--out', files)
            for renewed in (files, self.files(self.first, name)):
                self.as_client(self.first, renewed, 'put', '/kept', 'x', code=5)

    def test_a_name_needs_its_file_or_an_access_option_once_after_each_restore(self):
        for _ in range(2):
            self.back_up()
            self.lose()
            self.restore()
            for name in ('new', 'app'):
                self.assertIn('may have forgotten a restriction',
                              self.first.tool('client', name, '--out', self.folder, code=6).err)
                self.assertFalse((self.folder / f'{name}.pem').exists())
            self.first.tool('client', 'app', '--out', self.app)
            self.files(self.first, 'new', '--read-write')
            for name in ('new', 'app'):
                self.as_client(self.first, self.files(self.first, name), 'put', '/kept', 'x')
            shutil.rmtree(self.old)
            shutil.rmtree(self.backup)

    def test_a_revoked_file_does_not_vouch_for_write_access(self):
        self.back_up()
        self.lose()
        self.restore()
        self.first.tool('client', 'app', '--revoke')
        self.assertIn('may have forgotten a restriction',
                      self.first.tool('client', 'app', '--out', self.app, code=6).err)

    def test_a_renewal_keeps_a_prefix_that_the_backup_lacks(self):
        self.back_up()
        out = ('--out', self.files(self.first, 'billing', '--prefix', '/billing', '--read-only'))
        self.lose()
        self.restore()
        for options in ((), ('--ensure',), ('--read-write',), ('--prefix', '/other')):
            self.assertIn('is confined to /billing',
                          self.first.tool('client', 'billing', *out, *options, code=6).err)
        renew = ('client', 'billing', '--prefix', '/billing', '-o', 'json')
        self.first.tool(*renew, '--out', self.folder, code=6)
        self.assertEqual(self.first.tool(*renew, *out).json['access'], 'read-only')

    def test_revocations_of_an_older_source_are_refused(self):
        self.back_up()
        older = self.backup.rename(self.folder / 'older')
        self.back_up()
        refused = run_tool('restore', self.backup, '--data-dir', self.folder / 'trial',
                           '--revocations-from', older, code=2)
        self.assertIn('is older than the backup', refused.err)

    def test_a_retired_ca_stays_out_unless_it_is_asked_for(self):
        self.first.tool('rekey')
        renewed = self.files(self.first, 'renewed')
        self.back_up()
        self.lose()
        self.assertIn('--trust-old-ca', self.restore().err)
        self.assertEqual([self.is_served(renewed), self.is_served(self.app)], [True, False])
        self.first.kill()
        shutil.rmtree(self.first.folder)
        self.restore('--trust-old-ca')
        self.assertEqual([self.is_served(renewed), self.is_served(self.app)], [True, True])

    def test_a_restore_reopens_no_invitation(self):
        line = self.first.invite()
        self.back_up()
        self.first.tool('invite', '--cancel')
        self.first.kill()
        shutil.rmtree(self.first.data_dir)
        run_tool('restore', self.backup, '--data-dir', self.first.data_dir)
        self.first.start()
        self.first.await_serving()
        self.first.await_peer_port()
        self.assertIn('token has expired or was cancelled',
                      self.machine().join(line, code=None).err)

    def test_an_empty_tree_under_a_trusted_ca_is_warned_of(self):
        self.lose()
        said = run_tool('init', '--address', '127.0.0.1', *self.first.place,
                        '--authority', self.old / 'authority.pem')
        self.assertIn('will see an empty tree', said.err)

    def test_etcd_clients_write_at_once_after_a_backup_of_an_old_feature_level(self):
        self.lose()
        with Topod(config={'featureLevelMax': 1}) as released:
            released.stop()
            run_tool('backup', '--data-dir', released.data_dir, self.backup)
        self.restore()
        own = self.app / 'app.pem'
        put = subprocess.run(
            ['etcdctl', f'--endpoints={self.first.address}', f'--cacert={self.app / "ca.pem"}',
             f'--cert={own}', f'--key={own}', *PATIENCE, 'put', '/key', 'value'],
            env=ENVIRONMENT, capture_output=True, text=True, timeout=DEADLINE, check=False)
        self.assertEqual(put.stdout, 'OK\n', put.stderr)
