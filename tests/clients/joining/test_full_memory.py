"""The operator's commands at a server whose memory, including the reserve, is full."""

from .machines import MachinesCase


class FullMemory(MachinesCase):

    def test_the_operator_manages_clients_acls_and_members(self):
        first = self.machine()
        first.init()
        flooder = self.kazoo([first], self.files(first, 'flooder'), 'flooder')
        for i in range(290):
            flooder.create(f'/junk/{i}', b'x' * 100_000, makepath=True)
        flooder.stop()
        # The last checkpoint is written, so that the restart replays little.
        self.as_client(first, self.files(first, 'nightly', '--backup'), 'backup',
                       self.folder / 'backup.topod')
        first.restart_with(f'maxMemoryBytes={64 << 20}')
        self.assertIn('memory', first.tool('put', '/more', 'x', code=None).err)
        first.tool('acl', 'set', '/junk', 'world:anyone:r', '--yes')
        first.tool('client', 'flooder', '--revoke')
        self.as_client(first, self.files(first, 'new'), 'ls', '/')
        first.tool('rekey')
        self.machine().join(first.invite())
        self.assertEqual(len(first.members()), 2)
