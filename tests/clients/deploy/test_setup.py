"""tools/setup on a distribution without apt."""

import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

from harness.server import REPOSITORY


class WithoutApt(unittest.TestCase):

    def setUp(self):
        self.path = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix='path-')))
        for name in 'bash', 'c++', 'meson', 'ninja', 'pkg-config', 'cmake', 'protoc':
            (self.path / name).symlink_to(shutil.which(name))
        (self.path / 'python3').symlink_to(sys.executable)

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

    def test_it_refuses_the_older_compiler_and_python_of_debian(self):
        for name, need in ('python3', 'Python 3.15'), ('c++', 'GCC 16'):
            (self.path / name).unlink()
            (self.path / name).symlink_to(f'/usr/bin/{name}')
            status, said = self.setup()
            self.assertEqual(status, 1)
            self.assertRegex(said, rf'{need} or later is needed, but \S+ has version \d')

    def test_the_tests_need_debian(self):
        status, said = self.setup('tests')
        self.assertEqual(status, 1)
        self.assertIn('Use Debian', said)
