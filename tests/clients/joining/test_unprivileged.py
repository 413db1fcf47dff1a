"""topoctl as the server's own user, in the layout of the package and in that of a pod."""

import os
import subprocess
import unittest

from harness.awaiting import await_that
from harness.server import topod_binary
from topoctl.tool import run_tool

from .machines import MachinesCase

USER = 23456  # it has no passwd entry
# Runs a program in namespaces of its own, as the user $1, with the directory $0 as /run.
ENTER = '''user=$1; program=$2; shift 2
mount --bind "$program" "$0/program"
mount --bind -o ro "$0/secrets" "$0/secrets"
mount --bind -o ro "$0/etc" /etc
mount --rbind "$0" /run
cd /
exec env -u HOME setpriv --reuid "$user" --regid "$user" --clear-groups /run/program "$@"'''
SETTINGS = '''dataDir=/run/data
secureClientPort=2181
authorityFile=/run/secrets/authority.pem
peerSecretFile=/run/secrets/peer.secret
peerSecretNextFile=/run/secrets/peer.next
'''


@unittest.skipIf(os.geteuid() != 0, 'needs to mount')
class Unprivileged(MachinesCase):

    def setUp(self):
        super().setUp()
        self.folder.chmod(0o755)
        (self.folder / 'program').touch()
        (self.folder / 'etc/topod').mkdir(parents=True)
        for name in ('data', 'topod', 'out'):
            (self.folder / name).mkdir(mode=0o700)
            os.chown(self.folder / name, USER, USER)
        secrets = self.folder / 'secrets'
        run_tool('init', '--secrets', secrets / '..data')
        for folder in (secrets, secrets / '..data'):
            folder.chmod(0o755)
        for path in (secrets / '..data').iterdir():
            os.chown(path, 0, USER)
            path.chmod(0o440)
            (secrets / path.name).symlink_to(f'..data/{path.name}')

    def within(self, user=USER):
        return ['unshare', '--mount', '--net', 'sh', '-ec', ENTER, self.folder, str(user)]

    def tool(self, *words, user=USER, **named):
        return run_tool(*words, within=self.within(user), **named)

    def start(self, config):
        server = subprocess.Popen([*self.within(), topod_binary(), '--config', config],
                                  stdin=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        await_that((self.folder / 'data/operator').exists, 'the server has its socket')

    def start_as_package(self):
        (self.folder / 'etc/topod/topod.cfg').write_text(SETTINGS)
        self.start('/etc/topod/topod.cfg')

    def start_as_pod(self):
        (self.folder / 'etc/topod/topod.cfg').write_text('secureClientPort=TEMPLATE\n')
        (self.folder / 'topod/topod.cfg').write_text(SETTINGS)
        os.chown(self.folder / 'topod/topod.cfg', USER, USER)
        self.start('/run/topod/topod.cfg')

    def manage_clients(self):
        self.tool('client', 'vitess', '--out', '/run/out')
        self.assertIn('PRIVATE KEY', (self.folder / 'out/vitess.pem').read_text())
        self.tool('cells', 'adopt', 'shop', '--yes')
        self.tool('client', 'vitess', '--revoke')
        self.tool('cells', 'sync')
        self.assertIn('revoked', self.tool('client').out)

    def test_the_user_of_a_packaged_server_manages_clients(self):
        self.start_as_package()
        self.manage_clients()

    def test_the_user_of_a_pod_manages_clients(self):
        self.start_as_pod()
        self.manage_clients()

    def test_other_users_and_changes_of_the_service_need_root(self):
        self.start_as_package()
        refused = self.tool('client', 'vitess', user=USER + 1, code=5)
        self.assertIn('as root, or as the user of the server', refused.err)
        self.assertIn('run this as root', self.tool('leave', '--yes', code=5).err)
        self.assertIn('run this as root', self.tool('init', code=5).err)

    def test_rekey_refuses_read_only_secrets(self):
        self.start_as_pod()
        self.assertIn('nothing was changed: /run/secrets/peer.secret cannot be replaced: it is on '
                      'a read-only mount', self.tool('rekey', code=5).err)
