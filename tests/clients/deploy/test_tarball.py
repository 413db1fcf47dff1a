"""The portable tarball: what it needs of a host, and how it is installed, upgraded and removed."""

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
    'libc.so.6': GLIBC, 'libm.so.6': GLIBC, 'libpthread.so.0': GLIBC,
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
# No systemd runs there. The real systemctl enables the units, and this wrapper starts the server.
WITH_SYSTEMCTL = """
mkdir -p /run/systemd/system /run/bin
cat > /run/bin/systemctl <<'END'
#!/bin/sh -e
echo "$@" >> /run/asked
[ "${2:-}" = enable ] || exit 0
/bin/systemctl --quiet --root=/ enable "$4"
[ "$4" != topod ] || setpriv --reuid topod --regid topod --clear-groups \\
  $(sed -n 's/^ExecStart=//p' /usr/local/lib/systemd/system/topod.service) > /dev/null 2>&1 &
END
chmod +x /run/bin/systemctl
PATH=/run/bin:$PATH
"""
# Another version, which has a different topod and lacks one file.
NEWER = """
cp -a /tmp/admin /tmp/newer
(
  cd /tmp/newer
  echo >> bin/topod
  rm bin/topobench lib/topod/SHA256SUMS
  find * -type f -exec sha256sum {} + > ../sums
  mv ../sums lib/topod/SHA256SUMS
)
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

    def test_init_gives_a_service_and_a_nightly_backup_that_can_be_restored(self):
        self.assert_prints(WITH_SYSTEMCTL + """
            init bin/topoctl init
            cd /
            rm -r /tmp/admin
            ps -C topod -o user=
            ls /etc/systemd/system/*.target.wants | grep topod
            systemd-analyze verify --man=no topod.service topod-backup@topod.timer 2>&1 |
              grep topod || true
            topoctl put /kept 'by topod'
            # A local backup holds the last checkpoint.
            until topoctl backup /tmp/$((n = ${n:-0} + 1)).topod > /dev/null &&
              topoctl get /kept --from /tmp/$n.topod > /dev/null 2>&1; do [ $n -lt 1000 ]; done

            command install -d -o topod -g topod /var/lib/topod-backups /var/lib/topod-backups/topod
            sed -n 's/%I/topod/g; s/^ExecStart=//p' \\
                /usr/local/lib/systemd/system/topod-backup@.service |
              KEEP=14 setpriv --reuid topod --regid topod --clear-groups sh -e >&2
            init topoctl init --dir /tmp/restored --client-port 2182 --peer-port 2889 \\
              --from-backup /var/lib/topod-backups/topod/*Z.topod
            topoctl --topod-config /tmp/restored/topod.cfg get /kept
            """, 'topod', 'topod.service', 'topod-backup@topod.timer', '/kept created', 'by topod')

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

    def test_only_topod_install_upgrades_and_removal_keeps_the_data(self):
        script = WITH_SYSTEMCTL + NEWER + """
            init bin/topoctl init
            init /tmp/newer/bin/topoctl init --ensure || echo refused $?
            cmp bin/topod /usr/local/bin/topod
            rm /run/asked
            /tmp/newer/bin/topod-install
            cmp /tmp/newer/bin/topod /usr/local/bin/topod
            ls /usr/local/bin | xargs
            topod-install --remove
            cut -d' ' -f1,2 /run/asked
            find /usr/local ! -type d
            ls /etc/topod/topod.cfg /var/lib/topod/myid
            """
        errors = self.assert_prints(
            script, 'refused 1', 'topoctl topod topod-install topod-keep-backup',
            'daemon-reload', 'try-restart topod.service', 'stop topod.service', 'daemon-reload',
            '/etc/topod/topod.cfg', '/var/lib/topod/myid')
        self.assertIn('upgrade with /tmp/newer/bin/topod-install', errors)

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
