"""--at and --from on every reading command, backups in pipes, and the memory of a replay."""

import os
import threading

from harness import records
from harness.awaiting import await_that
from harness.codes import Flags
from harness.server import Topod
from harness.wire import WireClient

from .test_history import NO_GAPS, HistoryCase, await_base, history_files, write
from .tool import make_path, memory_limit, run_tool, write_topology

KEYSPACE = '/vitess/global/keyspaces/commerce'
COMMANDS = (
    ('get', f'{KEYSPACE}/Keyspace'), ('stat', KEYSPACE), ('stat', '/'), ('ls', '-l', KEYSPACE),
    ('ls', '-l'), ('tree', '-v', '/vitess'), ('acl', 'get', '-r', KEYSPACE), ('du', '/vitess'),
    ('find', '/vitess', '--name', 'Tablet'), ('cells',), ('keyspaces',), ('shards',), ('tablets',),
    ('--cell', 'zone1', 'tablets'), ('show', 'commerce'), ('validate',),
    ('--cell', 'zone1', 'ls', '/vitess/zone1/tablets'))


class EveryCommand(HistoryCase):

    def test_the_past_is_printed_as_it_was_printed_then(self):
        write_topology(self.server)
        make_path(self.zk, f'{KEYSPACE}/locks')
        self.zk.create(f'{KEYSPACE}/locks/', b'{"Action": "Reparent"}',
                       flags=Flags.EPHEMERAL_SEQUENTIAL)
        zxid = write(self.zk, '/tick', b'')
        then = {words: self.tool(*words, '-o', 'json', code=None) for words in COMMANDS}
        self.zk.delete(f'{KEYSPACE}/locks/0000000000')
        self.tool('rm', '-r', KEYSPACE)
        self.tool('rm', '-r', '/vitess/zone1/tablets')
        self.tool('get', f'{KEYSPACE}/Keyspace', code=4)
        backup = self.folder / 'then.topod'
        self.tool('backup', backup, '--at', zxid)
        nowhere = {'TOPOCTL_SERVERS': '127.0.0.1:1'}
        for past, env in ((('--at', hex(zxid)), {}), (('--from', backup), nowhere),
                          (('--at', zxid, '--data-dir', self.server.data_dir), {})):
            for words, said in then.items():
                with self.subTest(words=words, past=past):
                    again = self.tool(*words, *past, '-o', 'json', env=env, code=said.code)
                    self.assertEqual(again.json, said.json)
                    self.assertEqual(again.err.count('as of '), 1)
            self.assertIn('Reparent', self.tool('locks', *past, env=env).out)
        self.assertIn('present servers', self.tool('cells', '--check', '--at', zxid, code=2).err)
        self.tool('get', '/', '--from', backup, '--from', backup, code=2)


class Pipes(HistoryCase):

    def test_a_backup_is_written_to_and_read_from_pipes(self):
        zxid = write(self.zk, self.root + '/key', b'value')
        backup = self.tool('backup', '-', '--at', zxid, env={'TMPDIR': str(self.folder)}).stdout
        self.assertEqual(list(self.folder.iterdir()), [])
        self.zk.delete(self.root + '/key')
        self.assertIn('is intact', run_tool('restore', '--check', '-', stdin=backup).out)
        self.assertEqual(run_tool('get', self.root + '/key', '--from', '-', stdin=backup).out,
                         'value\n')
        self.assertIn(self.root + '/key', self.tool('import', '-', '/', '--dry-run', '--overwrite',
                                                    stdin=backup).out)
        self.tool('revert', self.root, '--from', '-', '--yes', stdin=backup)
        self.assertEqual(self.zk.get_data(self.root + '/key')[0], b'value')

        fifo = self.folder / 'fifo'
        os.mkfifo(fifo)
        writer = threading.Thread(target=self.tool, args=('backup', fifo, '--at', zxid))
        writer.start()
        run_tool('restore', fifo, '--data-dir', self.folder / 'restored')
        writer.join()
        with Topod(self.folder / 'restored') as server, WireClient(server) as client:
            self.assertEqual(client.get_data(self.root + '/key')[0], b'value')

        for stdin, code, text in ((backup[:-1], 1, 'standard input is corrupt'),
                                  (b'', 2, 'not a topod backup'), (b'{}', 2, 'not a topod backup')):
            said = run_tool('restore', '-', '--data-dir', self.folder / 'no', stdin=stdin,
                            code=code)
            self.assertIn(text, said.err)
        self.assertFalse((self.folder / 'no').exists())
        self.tool('backup', '-', '--cells', code=2)


class Memory(HistoryCase):
    config = HistoryCase.config | NO_GAPS

    def test_one_value_needs_one_tree_and_less_memory_is_refused(self):
        """The tree has 100 MiB, in values that lie in their rows and in values that do not."""
        if not memory_limit(1):
            self.skipTest('a sanitizer needs more memory')
        zxid = write(self.zk, self.root + '/key', b'old')
        for batch in range(250):
            size = (1_600, 4_000)[batch % 2]
            self.zk.multi(*(records.create(f'{self.root}/{batch}-{number}', bytes(size))
                            for number in range(150)))
        full = write(self.zk, '/tick', b'')
        self.zk.set_data(self.root + '/key', b'new')
        self.check(full)
        self.assertEqual(self.tool('get', self.root + '/key', '--at', zxid).out, 'old\n')
        # The same again, with the tree in a base.
        self.server.stop()
        for file in (self.server.data_dir / 'history').iterdir():
            file.unlink()
        self.server.start()
        await_base(self.server)
        await_that(lambda: len(history_files(self.server, 'base')) == 1, 'there is one base')
        client = self.client()
        full = write(client, self.root + '/key', b'old')
        client.set_data(self.root + '/key', b'new')
        self.check(full)

    def check(self, zxid):
        words = ('get', self.root + '/key', '--at', zxid)
        self.assertEqual(self.tool(*words, within=memory_limit(190)).out, 'old\n')
        for refused, limit in ((words, 100), (('history', '/tick'), 100),
                               (('du', '/', '--at', zxid), 190), (('undo', zxid), 190)):
            said = self.tool(*refused, within=memory_limit(limit), code=1)
            self.assertRegex(said.err, 'memory that are free here. Run the command on a '
                                       'workstation .* --admin')
