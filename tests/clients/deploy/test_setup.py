"""tools/setup on a distribution without apt."""

import pathlib
import shutil
import subprocess
import tempfile
import unittest

from harness.server import REPOSITORY


class WithoutApt(unittest.TestCase):

    def setUp(self):
        self.path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix='path-')))
        for name in 'bash', 'c++', 'meson', 'ninja', 'pkg-config', 'cmake', 'protoc':
            (self.path / name).symlink_to(shutil.which(name, path='/usr/bin'))

    def setup(self, *words, **environment):
        done = subprocess.run([REPOSITORY / 'tools/setup', *words], capture_output=True, text=True,
                              env={'PATH': str(self.path), **environment}, timeout=120, check=False)
        return done.returncode, done.stderr

    def test_the_build_goes_on_if_everything_is_there(self):
        self.assertEqual(self.setup(), (0, ''))

    def test_headers_are_enough_without_pkg_config_files(self):
        self.assertEqual(self.setup(PKG_CONFIG_LIBDIR=str(self.path)), (0, ''))

    def test_it_lists_what_is_missing(self):
        (self.path / 'protoc').unlink()
        status, said = self.setup(CXX='c++ -nostdinc')
        self.assertEqual(status, 1)
        self.assertIn('the program protoc', said)
        self.assertIn('standalone Asio (asio.hpp)', said)
        self.assertNotIn('OpenSSL', said)

    def test_the_tests_need_debian(self):
        status, said = self.setup('tests')
        self.assertEqual(status, 1)
        self.assertIn('Use Debian', said)
