"""Root file systems of this machine's Debian release, for tests that need a bare machine.

Each root is made once from the machine's own mirror, and kept in the cache of external_programs.
Making one needs root.
"""
import hashlib
import pathlib
import platform
import shlex
import shutil
import subprocess

from external_programs import SetupError, cache, install_once, run, step

# No mount and no process outlives such a command.
CONTAINED = ['unshare', '--mount', '--uts', '--pid', '--fork', '--kill-child', '--mount-proc']
PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
# The root uses this machine's name resolution, certificates and micromamba. No service starts.
CUSTOMIZE = """
cp -a "$1" root
cp /etc/hosts /etc/resolv.conf root/etc
mount -t proc proc root/proc
printf '#!/bin/sh\\nexit 101\\n' > root/usr/sbin/policy-rc.d
chmod +x root/usr/sbin/policy-rc.d
[ -z "$3" ] || cp "$3" root/usr/local/bin/micromamba
cp /etc/ssl/certs/ca-certificates.crt root/tmp
MAMBA_SSL_VERIFY=/tmp/ca-certificates.crt chroot root bash -euc "$2"
rm root/tmp/ca-certificates.crt
chroot root apt-get clean
rm root/usr/sbin/policy-rc.d
"""


def output_of(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def mirrors(release: str) -> dict[str, str]:
    """Returns the addresses of the release and of its updates, by suite."""
    lines = output_of('apt-get', 'indextargets', '--no-release-info', '--format',
                      '$(RELEASE) $(REPO_URI)', 'Component: main').splitlines()
    found = {suite: address for suite, address in map(str.split, reversed(lines))
             if suite in (release, f'{release}-updates', f'{release}-security')}
    if release not in found:
        raise SetupError(f'no Debian root can be made, because apt has no source for "{release} '
                         'main". Add one, and try again')
    return found


def environment() -> dict[str, str]:
    proxy = shlex.split(output_of('apt-config', 'shell', 'http_proxy', 'Acquire::http::Proxy'))
    return {'PATH': PATH, 'LC_ALL': 'C.UTF-8', 'TMPDIR': '/tmp',
            'DEBIAN_FRONTEND': 'noninteractive', **dict(word.split('=', 1) for word in proxy)}


def minimal_root() -> pathlib.Path:
    """Returns a root with the packages and the layout of Debian's container image."""
    def install() -> None:
        sources = mirrors(release)
        # Other users must not reach setuid programs that get no updates.
        home.mkdir(mode=0o700)
        with step(f'Installing a minimal Debian into {home}'):
            run([*CONTAINED, 'debootstrap', '--variant=minbase', release, 'root', sources[release]],
                home, **environment())
        (home / 'root/etc/dpkg/dpkg.cfg.d/unsafe-io').write_text('force-unsafe-io\n')
        (home / 'root/etc/apt/sources.list').unlink()
        (home / 'root/etc/apt/sources.list.d/debian.sources').write_text('\n'.join(
            f'Types: deb\nURIs: {address}\nSuites: {suite}\nComponents: main\n'
            for suite, address in sources.items()))
    release = platform.freedesktop_os_release()['VERSION_CODENAME']
    home = cache() / f'debian-{release}'
    install_once(home, install)
    return home / 'root'


def customized_root(name: str, script: str) -> pathlib.Path:
    """Returns a copy of the minimal root in which this bash script has run, with the network."""
    def install() -> None:
        home.mkdir(mode=0o700)
        with step(f'Installing Debian packages into {home}'):
            run([*CONTAINED, 'sh', '-euc', CUSTOMIZE, 'sh', str(base), script,
                 shutil.which('micromamba') or ''], home, **environment())
    base = minimal_root()
    home = cache() / f'{base.parent.name}-{name}-{hashlib.sha256(script.encode()).hexdigest()[:12]}'
    install_once(home, install)
    return home / 'root'
