"""How topoctl treats the files that a user names."""

import json
import os
import pathlib
import tempfile

from .tool import ToolCase, make_path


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
