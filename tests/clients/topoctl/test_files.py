"""How topoctl treats the files that a user names."""

import gzip
import json
import os
import pathlib
import tempfile

from .tool import ToolCase, make_path, memory_limit


class Exports(ToolCase):

    def setUp(self):
        super().setUp()
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.file = self.folder / 'app.json'
        self.file.write_text('old')
        self.addCleanup(os.umask, os.umask(0o022))
        make_path(self.client(), '/app', b'secret')

    def test_a_replaced_file_keeps_its_mode_and_owner(self):
        if os.geteuid() == 0:
            os.chown(self.file, 1234, 5678)
        for mode in (0o600, 0o666, 0o440):
            self.file.chmod(mode)
            old = self.file.stat()
            self.tool('export', '/app', self.file)
            new = self.file.stat()
            self.assertEqual((new.st_mode, new.st_uid, new.st_gid),
                             (old.st_mode, old.st_uid, old.st_gid))
            self.assertIn('secret', self.file.read_text())

    def test_a_new_file_follows_the_umask_and_leaves_other_files_alone(self):
        other = self.file.rename(self.folder / 'app.json.new')
        self.tool('export', '/app', self.file)
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o644)
        self.assertEqual(other.read_text(), 'old')
        self.assertCountEqual(self.folder.iterdir(), [self.file, other])

    def test_a_file_may_have_the_longest_name(self):
        file = self.folder / ('x' * 255)
        self.tool('export', '/app', file)
        self.assertIn('secret', file.read_text())

    def test_a_failed_write_changes_nothing(self):
        limited = ('env', '--ignore-signal=XFSZ', 'prlimit', '--fsize=100')
        said = self.tool('export', '/app', self.file, within=limited, code=1)
        self.assertIn(f'{self.file} cannot be written: File too large', said.err)
        self.assertEqual(self.file.read_text(), 'old')
        self.assertEqual(list(self.folder.iterdir()), [self.file])

    def test_links_and_pipes_are_written_in_place(self):
        link = self.folder / 'link'
        link.symlink_to(self.file)
        self.file.chmod(0o600)
        self.tool('export', '/app', link)
        self.assertTrue(link.is_symlink())
        self.assertIn('secret', self.file.read_text())
        self.assertEqual(self.file.stat().st_mode & 0o777, 0o600)
        self.assertEqual(self.tool('export', '/app', '/dev/stdout').json['root'], '/app')
        self.assertEqual(json.loads(self.tool('export', '/app', '/dev/fd/2').err)['root'], '/app')


class LargeFiles(ToolCase):

    def setUp(self):
        super().setUp()
        self.file = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / 'large'

    def test_the_wrong_kind_is_refused_without_being_read(self):
        file, limited = self.file, memory_limit(256)
        for start in (b'', b'{"level": "info"}\n', gzip.compress(b'another archive')):
            file.write_bytes(start)
            os.truncate(file, 2 << 30)
            for command in (('restore', '--check', file), ('get', '/', '--from', file),
                            ('restore', file, '--data-dir', file.parent / 'data'),
                            ('import', file, '/a'), ('diff', f'file:{file}', '/'),
                            ('doctor', '--record', file), ('top', '--record', file),
                            ('ls', '/', '--auth-file', file), ('ls', '/', '--tls-ca', file)):
                with self.subTest(start=start, command=command):
                    self.assertIn(str(file), self.tool(*command, within=limited, code=2).err)
        said = self.tool('put', '/a', '--file', file, within=limited, code=2)
        self.assertIn('too large for a znode', said.err)

    def test_an_export_is_read_as_an_editor_saves_it(self):
        for name in 'abc':
            make_path(self.client(), f'/large/{name}', b'x' * 500_000)
        text = json.dumps(self.tool('export', '/large', '-').json, indent=8, sort_keys=True)
        for encoding in ('utf-8', 'utf-8-sig', 'utf-16'):
            self.file.write_text(text, encoding)
            self.tool('diff', f'file:{self.file}', '/large')
