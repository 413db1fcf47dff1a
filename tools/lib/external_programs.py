"""Installs the programs that Debian lacks, or has only in old versions. `tools/setup` runs it.

Each installation is a directory in a cache outside the clone. The name of the directory depends on
the pinned versions, so that clones with different versions can share the cache.
"""
import contextlib
import fcntl
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys
import time
from collections.abc import Callable, Iterator

MODULES = pathlib.Path(__file__).resolve().parents[2] / 'tests/modules'
MYSQL_VERSION = '8.4.2'
ACTIONLINT_PACKAGES = ('actionlint=1.7.12', 'shellcheck=0.11.0')
# The oldest control plane is that of kubeVersion in the chart.
KUBERNETES_PACKAGES = {
    age: (f'kubernetes-server={version}', f'kubernetes-client={version}',
          f'kubernetes-helm={helm}', 'etcd=3.4.16')
    for age, version, helm in (('newest', '1.34.3', '4.2.0'), ('oldest', '1.29.4', '3.14.4'))}
COPY_JARS = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies'
# Omitting debug information shortens the build.
GO_FLAGS = ('-mod=readonly', '-buildvcs=false', '-gcflags=all=-dwarf=false', '-ldflags=-s -w')


class SetupError(Exception):
    """A failure whose message is meant for the user."""


def cache() -> pathlib.Path:
    """Vitess refuses to run as root, so root's cache is where other users can read it."""
    if chosen := os.environ.get('TOPOD_CACHE'):
        return pathlib.Path(chosen).resolve()
    if os.geteuid() == 0:
        return pathlib.Path('/var/cache/topod-tools')
    return pathlib.Path(os.environ.get('XDG_CACHE_HOME') or pathlib.Path.home() / '.cache',
                        'topod-tools')


def module_home(module: str, manifest: str = 'go.mod') -> pathlib.Path:
    digest = hashlib.sha256((MODULES / module / manifest).read_bytes()).hexdigest()
    return cache() / f'{module}-{digest[:12]}'


def conda_home(name: str, packages: tuple[str, ...]) -> pathlib.Path:
    return cache() / f'{name}-{hashlib.sha256(" ".join(packages).encode()).hexdigest()[:12]}'


# The programs of each of these are in its directory `bin`.
ACTIONLINT = conda_home('actionlint', ACTIONLINT_PACKAGES)
KUBERNETES = {age: conda_home('kubernetes', each) for age, each in KUBERNETES_PACKAGES.items()}
VITESS, ETCD, MYSQL = module_home('vitess'), module_home('etcd'), cache() / f'mysql-{MYSQL_VERSION}'
# The jars or Python packages of each of these are in its directory `lib`.
ZOOKEEPER, FLINK, HBASE, KAFKA, PULSAR = (
    module_home(module, 'pom.xml') for module in ('zookeeper', 'flink', 'hbase', 'kafka', 'pulsar'))
ZOOKEEPER_HTTP = module_home('zookeeper_http', 'pom.xml')
CHDB = module_home('chdb', 'requirements.txt')
# This virtual environment has the packages of the tests and linters.
PYTHON = module_home('python', 'requirements.txt')


@contextlib.contextmanager
def step(description: str) -> Iterator[None]:
    """Shows a step on standard error, and then its duration."""
    began = time.monotonic()
    print(f'{description} ...', end=' ', file=sys.stderr, flush=True)
    try:
        yield
    except BaseException as error:
        print('failed' if isinstance(error, Exception) else 'interrupted', file=sys.stderr)
        raise
    print(f'{time.monotonic() - began:.0f} s', file=sys.stderr, flush=True)


def run(command: list[str], directory: pathlib.Path, **variables: str) -> None:
    environment = {'HOME': str(pathlib.Path.home()), **os.environ, **variables}
    done = subprocess.run(command, cwd=directory, env=environment, text=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False)
    if done.returncode:
        raise SetupError(f'`{" ".join(command)}` failed. Fix the cause below and try again; '
                         f'finished steps are kept.\n{done.stdout[-3000:].rstrip()}')


def is_installed(home: pathlib.Path) -> bool:
    return (home / 'installed').exists()


def install_once(home: pathlib.Path, install: Callable[[], None]) -> None:
    """A concurrent installation is awaited, and an interrupted one starts again."""
    if is_installed(home):
        return
    home.parent.mkdir(parents=True, exist_ok=True)
    with open(f'{home}.lock', 'w', encoding='utf-8') as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not is_installed(home):
            shutil.rmtree(home, ignore_errors=True)
            install()
            (home / 'installed').touch()


def install_from_conda(name: str, home: pathlib.Path, *packages: str) -> None:
    def install() -> None:
        if not shutil.which('micromamba'):
            raise SetupError(
                f'{name} comes from conda-forge, but micromamba is not on the PATH. Install it '
                '(https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html)'
                ', and try again')
        with step(f'Installing {name} from conda-forge into {home}'):
            run(['micromamba', 'create', '--yes', '--quiet', '--root-prefix', f'{cache()}/conda',
                 '--prefix', str(home), '--override-channels', '--channel', 'conda-forge',
                 *packages], cache())
    install_once(home, install)


def run_go(module: str, *arguments: str) -> None:
    run(['go', *arguments], MODULES / module, CGO_ENABLED='0', GO111MODULE='on', GOWORK='off',
        GOGC='400')


def build_tools(name: str, module: str) -> None:
    """Builds each program of the `tool` block in the module's go.mod."""
    def install() -> None:
        print(f'{name} is built once, into {home}. That takes several minutes.', file=sys.stderr)
        with step(f'Downloading the Go modules of {name}'):
            run_go(module, 'mod', 'download')
        block = (MODULES / module / 'go.mod').read_text().partition('\ntool (')[2]
        packages = block.partition(')')[0].split()
        for number, package in enumerate(packages, 1):
            with step(f'Building {package} ({number} of {len(packages)})'):
                run_go(module, 'build', *GO_FLAGS, '-o', f'{home}/bin/', package)
    home = module_home(module)
    install_once(home, install)


def fetch_jars(name: str, module: str) -> None:
    """Copies the dependencies in the module's pom.xml, and theirs."""
    def install() -> None:
        with step(f'Fetching {name} with Maven into {home}'):
            run(['mvn', '--batch-mode', '--quiet', '--strict-checksums', COPY_JARS,
                 f'--file={MODULES / module}/pom.xml', f'-DoutputDirectory={home}/lib'], cache())
    home = module_home(module, 'pom.xml')
    install_once(home, install)


def fetch_python_packages(name: str, module: str) -> None:
    def install() -> None:
        with step(f'Fetching {name} with pip into {home}'):
            run([sys.executable, '-m', 'pip', 'install', '--require-hashes', '--no-deps',
                 f'--target={home}/lib', f'--requirement={MODULES / module}/requirements.txt'],
                cache())
    home = module_home(module, 'requirements.txt')
    install_once(home, install)


def create_python_environment() -> None:
    def install() -> None:
        with step(f'Fetching the Python packages of the tests with pip into {PYTHON}'):
            run([sys.executable, '-m', 'venv', str(PYTHON)], cache())
            run([f'{PYTHON}/bin/python3', '-m', 'pip', 'install', '--require-hashes', '--no-deps',
                 f'--requirement={MODULES}/python/requirements.txt'], cache())
    install_once(PYTHON, install)


def enter_python_environment() -> None:
    """Starts this program again in PYTHON, unless it already runs there."""
    if pathlib.Path(sys.prefix) == PYTHON:
        return
    if not is_installed(PYTHON):
        sys.exit(f'The Python packages of the tests are not in {PYTHON}. Run tools/setup tests.')
    python = f'{PYTHON}/bin/python3'
    os.execv(python, [python, *sys.orig_argv[1:]])


def main() -> int:
    os.umask(0o022)
    sets = set(sys.argv[1:])
    try:
        if sets & {'tests', 'clients', 'programs'}:
            create_python_environment()
        if 'workflows' in sets:
            install_from_conda('actionlint', ACTIONLINT, *ACTIONLINT_PACKAGES)
        if 'kubernetes' in sets:
            for age, packages in KUBERNETES_PACKAGES.items():
                install_from_conda(f'the {age} tested Kubernetes', KUBERNETES[age], *packages)
        if 'vitess' in sets:
            install_from_conda(f'MySQL {MYSQL_VERSION}', MYSQL, f'mysql-server={MYSQL_VERSION}',
                               f'mysql-client={MYSQL_VERSION}')
            build_tools('Vitess', 'vitess')
        if sets & {'clients', 'programs'}:
            fetch_jars('ZooKeeper and Curator', 'zookeeper')
            fetch_jars("ZooKeeper's HTTP servers", 'zookeeper_http')
        if 'programs' in sets:
            fetch_jars('Flink', 'flink')
            fetch_jars('HBase', 'hbase')
            fetch_jars('Kafka', 'kafka')
            fetch_jars("Pulsar's metadata store", 'pulsar')
            fetch_python_packages('ClickHouse', 'chdb')
        if sets & {'etcd', 'clients', 'programs'}:
            build_tools('etcd', 'etcd')
    except (SetupError, OSError) as error:
        print(f'tools/setup: {error}', file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == '__main__':
    sys.exit(main())
