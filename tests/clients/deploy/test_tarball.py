"""The portable tarball: what it needs of a host, and how it is installed without systemd."""

import pathlib
import platform
import re
import tempfile
import unittest

from crashes.test_stack_trace import output_of

from .test_package import build, need_a_machine, run_on_a_machine

# What RHEL 9 has: each library, with the symbol versions that may be asked of it.
GLIBC = r'GLIBC_2\.([12]?\d|3[0-4])(\.\d+)?'
HOST = {
    'ld-linux-x86-64.so.2': GLIBC, 'ld-linux-aarch64.so.1': GLIBC,
    'libc.so.6': GLIBC, 'libm.so.6': GLIBC, 'libpthread.so.0': GLIBC, 'libdl.so.2': GLIBC,
    'libgcc_s.so.1': r'GCC_(\d|1[01])\.[.\d]+',
    'libssl.so.3': r'OPENSSL_3\.0\.0', 'libcrypto.so.3': r'OPENSSL_3\.0\.0',
    'libgssapi_krb5.so.2': 'gssapi_krb5_2_MIT', 'libkrb5.so.3': 'krb5_3_MIT',
}

# The tarball is unpacked with a strict umask, where the user topod cannot read it. The machine has
# none of the libraries that it brings, except zlib, which the machine's own tools need.
UNPACKED = """
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /usr/local
umask 077
mkdir /tmp/admin
cd /tmp/admin
tar --strip-components=1 --no-same-permissions -xf /tmp/*.tar.gz
for library in $(ls lib/topod | grep '^lib' | grep -v '^libz\\.'); do
  rm -f /usr/lib/*/"$library"*
done
PATH=/usr/local/bin:$PATH
init() { "$@" --address 127.0.0.1 > /dev/null; }
"""


class Tarball(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        folder = cls.enterClassContext(tempfile.TemporaryDirectory(prefix='tarball-'))
        cls.tarball = build(folder, '--tarball')
        cls.root = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix='root-')))
        output_of('tar', '-C', cls.root, '--strip-components=1', '-xf', cls.tarball)

    def assert_prints(self, script, *lines):
        need_a_machine(self, self.tarball)
        done = run_on_a_machine(self.tarball, UNPACKED + script)
        self.assertEqual((done.returncode, done.stdout.splitlines()), (0, list(lines)), done.stderr)
        return done.stderr

    def test_it_needs_only_glibc_2_34_openssl_3_and_kerberos(self):
        if platform.freedesktop_os_release().get('VERSION_ID') != '12':
            self.skipTest('only a build on Debian 12 runs with glibc 2.34')
        bundled = {path.name for path in self.root.glob('lib/topod/lib*')}
        binaries = [path for path in self.root.rglob('*')
                    if path.is_file() and path.read_bytes().startswith(b'\x7fELF')]
        self.assertEqual({path.name for path in binaries},
                         bundled | {'topod', 'topoctl', 'topobench'})
        for path in binaries:
            with self.subTest(path.name):
                headers = output_of('objdump', '--private-headers', path)
                needed = set(re.findall(r'NEEDED +(\S+)', headers))
                self.assertEqual(needed - bundled - set(HOST), set())
                references = re.findall(r'required from (\S+):\n((?: +0x.*\n)+)', headers)
                self.assertTrue(references)
                for library, lines in references:
                    for line in [] if library in bundled else lines.splitlines():
                        self.assertRegex(line.split()[-1], f'^({HOST[library]})$')

    def test_its_binaries_find_every_symbol_in_its_own_libraries(self):
        for name in 'topod', 'topoctl', 'topobench':
            loaded = output_of('sh', '-c', 'ldd -r "$0" 2>&1', self.root / 'bin' / name)
            self.assertNotRegex(loaded, 'undefined|not found|no version')
            for library, path in re.findall(r'(\S+) => (\S+)', loaded):
                if (self.root / 'lib/topod' / library).exists():
                    self.assertTrue(path.startswith(str(self.root)), path)

    def test_it_is_small_and_has_checksums_and_licence_notices(self):
        self.assertLess(self.tarball.stat().st_size, 12e6)
        check = 'cd "$0" && sha256sum --check --quiet "$1"'
        output_of('sh', '-c', check, self.tarball.parent, f'{self.tarball.name}.sha256')
        output_of('sh', '-c', check, self.root, 'lib/topod/SHA256SUMS')
        notices = ' '.join(path.name for path in self.root.glob('share/doc/topod/*/*.copyright'))
        names = [re.match(r'lib([a-z+]+)', path.name)[1]
                 for path in self.root.glob('lib/topod/lib*')]
        for name in names + ['asio', 'cli11', 'expected', 'nlohmann']:
            self.assertIn(name, notices)

    def test_it_can_be_built_again_with_the_same_bytes(self):
        with tempfile.TemporaryDirectory(prefix='tarball-') as folder:
            self.assertEqual(build(folder, '--tarball').read_bytes(), self.tarball.read_bytes())

    def test_init_works_without_systemd_and_a_second_run_changes_nothing(self):
        self.assert_prints("""
            rm /bin/systemd-sysusers
            init bin/topoctl init
            ps -C topod -o user=,args= | tr -s ' '
            touch /tmp/before
            init bin/topoctl init || echo refused $?
            init bin/topoctl init --ensure
            find /usr/local -cnewer /tmp/before
            find /usr/local -mindepth 1 ! -user root -o ! -perm -o=r
            """, 'topod /usr/local/bin/topod --config /etc/topod/topod.cfg', 'refused 6')

    def test_join_installs_it_too_but_a_server_in_a_directory_does_not(self):
        self.assert_prints("""
            join=$(bin/topoctl init --dir /tmp/first --address 127.0.0.1 | tail -n 1)
            ls /usr/local
            init bin/$join --client-port 2182 --peer-port 2889
            ps -C topod -o user= | sort
            """, 'root', 'topod')

    def test_it_may_be_unpacked_into_usr_local(self):
        self.assert_prints("""
            tar -C /usr/local --strip-components=1 -xf /tmp/*.tar.gz
            init topoctl init
            ps -C topod -o user=
            """, 'topod')

    def test_a_package_damage_or_a_full_disk_stops_the_installation(self):
        errors = self.assert_prints("""
            touch /usr/bin/topod
            init bin/topoctl init || echo refused $?
            rm /usr/bin/topod
            mv share/topod/topod.cfg /tmp
            init bin/topoctl init || echo refused $?
            mv /tmp/topod.cfg share/topod
            ls /usr/local
            mount -o remount,size=12m /usr/local
            init bin/topoctl init || echo refused $?
            mount -o remount,size=100m /usr/local
            init bin/topoctl init
            """, 'refused 1', 'refused 1', 'refused 1')
        for cause in 'a package provides /usr/bin/topod', 'is damaged', 'cannot copy to /usr/local':
            self.assertIn(cause, errors)
