"""Debian machines with systemd and sshd, and a workstation, in a network of their own.

The disks are in memory, so a power failure keeps even the writes that were not synced.
"""

import atexit
import functools
import os
import pathlib
import shlex
import shutil
import subprocess
import tempfile
import unittest

from deploy.test_package import build
from deployment.machines import ENVIRONMENT, Workstation
from harness.awaiting import await_that
from topoctl.tool import DEADLINE, topoctl_binary

from debian_roots import customized_root, output_of

MACHINES = pathlib.Path(__file__).with_name('machines')
# Ansible needs python3.
PROGRAMS = 'systemd-sysv dbus openssh-server procps python3'
# The libraries of the package are only in a local repository, so the tarball must do without them.
SET_UP_ROOT = """
apt-get update
apt-get upgrade -y
apt-get install -y --no-install-recommends apt-utils {programs}
apt-get clean
apt-get satisfy -y --no-install-recommends --download-only '{dependencies}' cron prometheus
mkdir /srv/mirror
cd /srv/mirror
mv /var/cache/apt/archives/*.deb .
apt-ftparchive packages . > Packages
rm /etc/apt/sources.list.d/* /etc/ssh/ssh_host_* /etc/systemd/system/timers.target.wants/*
echo 'deb [trusted=yes] file:/srv/mirror ./' > /etc/apt/sources.list
apt-get update
systemctl mask console-getty.service
"""
INSTALL_PACKAGE = 'apt install -y /srv/files/topod_*.deb'
UNPACK_TARBALL = 'mkdir unpacked; tar -C unpacked --strip-components=1 -xf /srv/files/*.tar.gz'
INSTALL_TARBALL = f'{UNPACK_TARBALL}; unpacked/bin/topod-install; rm -r unpacked'
POLL_S = 0.2


@functools.cache
def built_files():
    """Returns a directory with the package and the tarball of the build under test."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix='files-'))
    atexit.register(shutil.rmtree, folder)
    folder.chmod(0o755)
    build(folder)
    build(folder, '--tarball')
    return folder


def new_cgroup():
    """The cgroup is below that of this process, so every outer limit still applies."""
    own = pathlib.Path('/proc/self/cgroup').read_text().partition('0::')[2].strip()
    for line in pathlib.Path('/proc/self/mountinfo').read_text().splitlines():
        top, place = line.split()[3:5]
        if ' - cgroup2 ' in line and pathlib.Path(own).is_relative_to(top):
            try:
                cgroup = pathlib.Path(tempfile.mkdtemp(
                    prefix='topod-', dir=place / pathlib.Path(own).relative_to(top)))
            except OSError as error:
                raise unittest.SkipTest(f'no cgroup can be created: {error}') from error
            cgroup.chmod(0o755)
            return cgroup
    raise unittest.SkipTest('no cgroup can be created: cgroup2 is not mounted')


class BootedSite(Workstation):

    def __init__(self, hosts, files=None, programs=PROGRAMS, shared=()):
        """`hosts` has the script that installs topod on each machine. They stay off for now.

        Every machine can read the directories in `shared`.
        """
        super().__init__()
        if os.geteuid() != 0:
            raise unittest.SkipTest('systemd-nspawn needs root')
        # A machine that cannot run the test skips it before the downloads.
        new_cgroup().rmdir()
        self.shared = shared
        self.hosts, files = hosts, files or built_files()
        dependencies = output_of('dpkg-deb', '--field', max(files.glob('topod_*.deb')), 'Depends')
        root = customized_root('systemd', SET_UP_ROOT.format(
            programs=programs, dependencies=dependencies.strip()))
        self._cgroup = new_cgroup()
        # In its own session, the holder survives an interrupted test, and cleans up after it.
        self._holder = subprocess.Popen(
            [MACHINES, 'hold', self._cgroup, root, files, *hosts], env=ENVIRONMENT,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        assert self._holder.stdout.readline() == b'up\n', 'the workstation did not start'
        (self._pid,) = (self._cgroup / 'holder/cgroup.procs').read_text().split()
        self.run('ln -s "$1" /run/bin', topoctl_binary())

    def close(self):
        super().close()
        self._holder.communicate(timeout=DEADLINE)
        assert not self._cgroup.exists(), f'{self._cgroup} was not removed'

    def entrance(self):
        return ['sh', '-ec', 'echo 0 > "$0"; exec "$@"', f'{self._cgroup}/commands/cgroup.procs',
                'nsenter', '--target', self._pid, '--all', 'setpriv', '--pdeathsig', 'KILL']

    def on(self, host, script, code=0):
        """Runs a script as root of a machine."""
        return self.run(shlex.join(['ssh', host, f'set -eo pipefail\n{script}']), code=code)

    def power_off(self, *hosts):
        self.run('for host; do machines power_off $host; done', *hosts)

    def power_on(self, *hosts):
        """Returns when the machines accept logins. Their other units may still be starting."""
        self.run('for host; do machines power_on $host; done', *hosts)
        for host in hosts:
            await_that(lambda: self.on(host, 'test ! -e /run/nologin', code=None).code == 0,
                       lambda: f'{host} boots: {self.run(f"cat /run/site/{host}/console").out}',
                       poll_s=POLL_S)

    def install(self, *hosts):
        """Cuts the power of the machines, and installs them on empty disks."""
        self.power_off(*hosts)
        self.run('for host; do machines erase $host; done', *hosts)
        for path in self.shared:
            self.run('for host in "${@:2}"; do mount --mkdir -o bind,ro "$1" '
                     '"/run/site/$host/root$1"; done', path, *hosts)
        self.power_on(*hosts)
        for host in hosts:
            self.on(host, self.hosts[host])


def boot(case, hosts):
    site = BootedSite(hosts)
    case.addCleanup(site.close)
    site.install(*hosts)
    return site
