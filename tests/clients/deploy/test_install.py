"""`meson install`: everything arrives where users and the manual look for it."""

import pathlib
import re
import subprocess
import tempfile
import unittest

from harness.server import REPOSITORY, topod_binary

BUILD = topod_binary().parents[1]


# A program that uses the client library.
PROGRAM = """
#include <cstdio>
#include "tools/client/lock.h"

int main() {
  auto client = topod::client::Client::connect({.servers = ""});
  if (client) topod::client::Lock::acquire(**client, {.path = "/a"}).value()->release({});
  std::puts(client.error().text().c_str());
}
"""


class Install(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory(prefix='install-'))
        subprocess.run(['meson', 'install', '-C', BUILD, '--no-rebuild', '--destdir', folder],
                       capture_output=True, check=True, timeout=300)
        (program,) = pathlib.Path(folder).rglob('bin/topod')
        cls.prefix = program.parents[1]
        cls.arrived = {str(path.relative_to(cls.prefix)) for path in cls.prefix.rglob('*')
                       if path.is_file()}

    def output(self, *command):
        return subprocess.run(command, check=True, capture_output=True, text=True,
                              timeout=120).stdout

    def test_programs_samples_and_units_arrive(self):
        conf = REPOSITORY / 'conf'
        samples = {f'share/topod/{path.relative_to(conf)}'
                   for folder in ('cells', 'grafana', 'haproxy', 'kubernetes', 'prometheus', 'systemd')
                   for path in (conf / folder).rglob('*') if path.is_file()}
        self.assertLessEqual(samples | {
            'bin/topod', 'bin/topoctl', 'bin/topobench', 'share/topod/topod.cfg',
            'lib/sysusers.d/topod.conf', 'lib/systemd/system/topod.service',
            'lib/systemd/system/topod@.service', 'lib/systemd/system/topod-backup@.service',
            'lib/systemd/system/topod-backup@.timer', 'bin/topod-keep-backup'}, self.arrived)

    def test_the_drop_ins_of_mounts_have_the_names_that_systemd_reads(self):
        self.assertEqual({path for path in self.arrived if '.mount.d/' in path},
                         {f'lib/systemd/system/{mounts}.mount.d/topod-disks.conf'
                          for mounts in ('var-lib-topod-', r'var-lib-topod\x2dlog-')})

    def test_both_programs_name_their_release_and_commit(self):
        version = self.output(self.prefix / 'bin/topod', '--version').split()[1]
        self.assertRegex(version, r'^\d+\.\d+\.\d+-[0-9a-f]{8,}$')
        self.assertEqual(self.output(self.prefix / 'bin/topoctl', '--version'),
                         f'topoctl {version}\n')

    def test_the_operators_manual_arrives_and_each_of_its_links_leads_somewhere(self):
        pages = {page.name for page in (REPOSITORY / 'conf/docs').glob('*.md')}
        self.assertIn('README.md', pages)
        self.assertLessEqual({f'share/doc/topod/conf/docs/{page}' for page in pages}, self.arrived)
        rules, manual = REPOSITORY / 'tools/lib/manual_rules.py', self.prefix / 'share/doc/topod'
        done = subprocess.run([rules, manual], capture_output=True, text=True, timeout=60,
                              check=False)
        self.assertEqual((done.returncode, done.stdout), (0, ''), done.stderr)

    def test_each_program_has_a_man_page_with_all_its_options(self):
        for name, section in (('topod', 8), ('topoctl', 1), ('topobench', 1)):
            told = self.output(self.prefix / 'bin' / name,
                               *(['help', 'options'] if name == 'topoctl' else ['--help']))
            page = (self.prefix / f'share/man/man{section}/{name}.{section}').read_text()
            options = re.findall(r'^  (-\S+)', told, re.MULTILINE)
            self.assertLessEqual({'-h,--help'}, set(options))
            self.assertLessEqual(set(options), set(page.replace('\\-', '-').split()))

    def test_the_shell_completes_topoctl(self):
        script = self.prefix / 'share/bash-completion/completions/topoctl'
        self.assertIn('-F _topoctl topoctl',
                      self.output('bash', '-c', f'source {script}; complete -p topoctl'))

    def test_programs_elsewhere_can_use_the_client_library(self):
        (description,) = self.prefix.rglob('topod-client.pc')
        flags = self.output('pkg-config', f'--define-variable=prefix={self.prefix}', '--cflags',
                            '--libs', description).split()
        source, program = self.prefix / 'program.cc', self.prefix / 'program'
        source.write_text(PROGRAM)
        self.output('g++', '-std=c++20', source, *flags, '-o', program)
        self.assertIn('server', self.output(program))
