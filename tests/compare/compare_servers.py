"""What tools/compare measures with: the two sides, their processes, and topobench.

The servers are those of the client tests' harness, with what a benchmark needs instead: Apache
ZooKeeper runs with the JVM's own defaults and every write synced. It and etcd are the releases that
`tools/setup clients` installs.
"""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Iterable

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / 'tests' / 'clients'))

from harness.ensemble import HASTY_CONFIG, Ensemble, MemberOfEnsemble  # noqa: E402
from harness.keeper import Keeper  # noqa: E402
from harness.server import Apache, ServerError, Topod, free_port  # noqa: E402,F401
from external_programs import ETCD, ZOOKEEPER, is_installed  # noqa: E402

BENCHMARK_SECONDS_MAX = 1200
PAUSE_SECONDS = 1
TOPOD_EPOCH_SHIFT = 40  # the position of the epoch in topod's zxids
QUIET_CORES_MAX = 0.3


class BenchmarkError(Exception):
    """topobench found errors, or did not end."""


def output_of(arguments: Iterable[object]) -> str:
    """Runs a load generator to its end."""
    command = [str(argument) for argument in arguments]
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=BENCHMARK_SECONDS_MAX, check=False)
    except subprocess.TimeoutExpired:
        raise BenchmarkError(f'did not end: {" ".join(command)}') from None
    if done.returncode != 0:
        raise BenchmarkError(f'{" ".join(command)}\n{done.stdout}{done.stderr}')
    return done.stdout


def installed(home: pathlib.Path) -> pathlib.Path:
    if not is_installed(home):
        raise BenchmarkError(f'{home} is missing: run tools/setup clients')
    return home


def etcd_program(name: str) -> str:
    return str(installed(ETCD) / 'bin' / name)


def zookeeper_command(*java_options: str) -> list[str]:
    """The command that takes a zoo.cfg."""
    return ['java', *java_options, '-Dzookeeper.jmx.log4j.disable=true',
            '-cp', f'{installed(ZOOKEEPER)}/lib/*',
            'org.apache.zookeeper.server.quorum.QuorumPeerMain']


def cpu_seconds(pids: Iterable[int]) -> float:
    """The precise CPU time of these processes, including their threads that have ended."""
    # This is the clock that clock_getcpuclockid(3) returns, which Python does not offer.
    return sum(time.clock_gettime(~pid << 3 | 2) for pid in pids)


class DurableApache(Apache):
    """Apache ZooKeeper as in production. `heap`: as in "2g", None = the default."""

    def __init__(self, heap=None, config=None):
        super().__init__(config=config)
        self.heap = heap

    def _prepare(self):
        self.port = self.port or free_port()
        path = self._write_config({
            'tickTime': 2000, 'dataDir': self.data_dir, 'clientPort': self.port,
            'clientPortAddress': self.host, 'maxClientCnxns': 0, 'autopurge.purgeInterval': 0,
            'admin.enableServer': 'false', '4lw.commands.whitelist': '*'} | self.config)
        heap = [f'-Xmx{self.heap}'] if self.heap else []
        return [*zookeeper_command(*heap), str(path)], dict(os.environ)


class ApacheMember(MemberOfEnsemble, DurableApache):
    """One Apache ZooKeeper of an ensemble."""


@contextlib.contextmanager
def running(sides, make):
    """What `make` gives for each side, started, by its name; ended in the end."""
    with contextlib.ExitStack() as stack:
        yield {side: stack.enter_context(make(side)) for side in sides}


class CpuShare(threading.Thread):
    """How many cores some processes use, from `after` seconds on for `seconds`."""

    def __init__(self, pids, after, seconds):
        super().__init__()
        self.pids = pids
        self.after = after
        self.seconds = seconds
        self.cores = 0

    def run(self):
        time.sleep(self.after)
        before, began = self.used_seconds(), time.monotonic()
        time.sleep(self.seconds)
        self.cores = (self.used_seconds() - before) / (time.monotonic() - began)

    def used_seconds(self):
        return cpu_seconds(self.pids)


class Setting:
    """The command line of tools/compare, and how to start what it names."""

    def __init__(self, arguments):
        self.seconds = arguments.seconds
        self.warmup = arguments.warmup
        self.znodes = arguments.znodes
        self.directory = arguments.directory.resolve()
        self.topobench = arguments.build.resolve() / 'tools' / 'bench' / 'topobench'
        self.topoctl = arguments.build.resolve() / 'tools' / 'ctl' / 'topoctl'
        self.topod = (arguments.topod or arguments.build / 'server' / 'topod').resolve()
        self.against = arguments.against.resolve() if arguments.against else None
        self.sides = (arguments.only,) if arguments.only else ('topod', 'baseline')
        needed = [] if arguments.table else [self.topobench]
        if not arguments.table and arguments.only != 'baseline':
            needed.append(self.topod)
        for program in needed:
            if not program.exists():
                raise BenchmarkError(f'{program} is missing: tools/build, or name another --build')
        # The harness asks Python for its folders.
        tempfile.tempdir = str(self.directory)

    def parameters(self):
        """What results depend on; those of other parameters are not comparable."""
        return {'seconds': self.seconds, 'warmup': self.warmup, 'znodes': self.znodes,
                'baseline': str(self.against or ZOOKEEPER.name)}

    def label(self, side):
        if side != 'baseline':
            return 'ClickHouse Keeper' if side == 'keeper' else side
        return str(self.against) if self.against else 'Apache ZooKeeper'

    def server(self, side, heap=None):
        """A server of that side, not yet started, with an empty data directory."""
        if side == 'topod':
            return Topod(binary=self.topod)
        if side == 'keeper':
            return Keeper()
        return Topod(binary=self.against) if self.against else DurableApache(heap)

    def ensemble(self, side, ticks):
        """Three servers of that side, not yet started, with empty data directories."""
        ticks = HASTY_CONFIG | ticks
        binary = self.topod if side == 'topod' else self.against
        if binary is None:
            return Ensemble(3, config=ticks, make_member=ApacheMember)
        return Ensemble(3, config=ticks, binary=binary)

    def command(self, *arguments):
        return [str(self.topobench), *map(str, arguments), '--json']

    def bench(self, *arguments):
        """Runs topobench to its end; returns its report."""
        return json.loads(output_of(self.command(*arguments)))

    def bench_server(self, server, *arguments):
        """The same against a server, with its processor time."""
        return self.bench(*arguments, '--servers', server.address, '--server-pid', server.pid)

    def bench_ensemble(self, ensemble, servers, *arguments):
        """The same against these servers of an ensemble, with the time of all that belong to it."""
        # Shorter than the run, so that it ends before: the load is even all the time.
        share = CpuShare([member.pid for member in ensemble.members],
                         self.warmup, 0.8 * self.seconds)
        share.start()
        addresses = ','.join(server.address for server in servers)
        try:
            report = self.bench(*arguments, '--servers', addresses)
        finally:
            share.join()
        report['server'] = {'cpu_share': share.cores,
                            'cpu_us_per_operation': share.cores * 1e6 / report['throughput']}
        return report


def busy_seconds():
    """Processor time that the whole machine has used, in seconds of one core."""
    fields = pathlib.Path('/proc/stat').read_text().split('\n', 1)[0].split()[1:9]
    user, nice, system, _idle, _waiting, *interrupts = map(int, fields)
    return (user + nice + system + sum(interrupts)) / os.sysconf('SC_CLK_TCK')


def pause():
    """A second of rest, so that what one server still writes is not counted against the other.
    Returns how many cores others kept busy meanwhile, and complains if it is too much."""
    before, began = busy_seconds(), time.monotonic()
    time.sleep(PAUSE_SECONDS)
    cores = (busy_seconds() - before) / (time.monotonic() - began)
    if cores > QUIET_CORES_MAX:
        print(f'warning: something else keeps {cores:.1f} cores busy; do not trust these figures',
              file=sys.stderr, flush=True)
    return round(cores, 2)


def resident_bytes(pid):
    """Memory of a process by kind: {"RssAnon": bytes, "RssFile": bytes, "VmRSS": bytes}."""
    memory = {}
    for line in pathlib.Path(f'/proc/{pid}/status').read_text().splitlines():
        key, _, value = line.partition(':')
        if key in ('VmRSS', 'RssAnon', 'RssFile'):
            memory[key] = int(value.split()[0]) * 1024
    return memory


def settled_resident_bytes(server, seconds=30):
    """The same once it has stopped changing, or after that time; garbage is collected before."""
    if server.is_apache and shutil.which('jcmd'):
        subprocess.run(['jcmd', str(server.pid), 'GC.run'], stdout=subprocess.DEVNULL, check=False)
    deadline = time.monotonic() + seconds
    memory = resident_bytes(server.pid)
    quiet = 0
    while quiet < 3 and time.monotonic() < deadline:
        time.sleep(1)
        latest = resident_bytes(server.pid)
        changed = abs(latest['VmRSS'] - memory['VmRSS']) > memory['VmRSS'] // 1000
        quiet = 0 if changed else quiet + 1
        memory = latest
    return memory


def drop_page_cache():
    """Makes the next start a cold one. False when this user may not."""
    os.sync()
    try:
        pathlib.Path('/proc/sys/vm/drop_caches').write_text('3')
    except OSError:
        return False
    return True
