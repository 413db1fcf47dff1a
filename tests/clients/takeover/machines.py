"""Machines that run ZooKeeper from start and stop scripts, on loopback, and their operator."""

import contextlib
import logging
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import unittest

from kazoo.client import KazooClient
from kazoo.exceptions import ConnectionLoss
from kazoo.retry import KazooRetry

from harness.awaiting import await_that
from harness.server import LOOPBACK, Apache, CurrentApache, free_ports, topod_binary
from harness.wire import WireClient, four_letter
from topoctl.test_from_zookeeper import SUPER, SUPER_DIGEST
from topoctl.tool import DEADLINE, PATIENT, run_tool, topoctl_binary

DEBIANS, CURRENT = Apache.class_path, CurrentApache.class_path
MAIN = 'org.apache.zookeeper.server.quorum.QuorumPeerMain'
JVM = ('-Xmx512m', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1', '-Dzookeeper.preAllocSize=1024',
       f'-Dzookeeper.DigestAuthenticationProvider.superDigest={SUPER_DIGEST}',
       '-Dznode.container.checkIntervalMs=86400000')
SETTINGS = {'tickTime': 2000, 'initLimit': 60, 'syncLimit': 15, 'maxSessionTimeout': 600_000,
            'maxClientCnxns': 0, 'admin.enableServer': 'false'}
SESSION_TIMEOUT_S = 120
POLL_S = 0.05
# A standalone ZooKeeper may never answer a connection that arrives while it starts.
UNANSWERED_S = 4

logging.getLogger('kazoo').setLevel(logging.CRITICAL)


class Machine:
    """ZooKeeper's files are in `home`, and topod's in `topod`."""

    host = LOOPBACK

    def __init__(self, folder, number, class_path=DEBIANS, jvm=JVM):
        self.number, self.class_path, self.jvm = number, class_path, list(jvm)
        self.home, self.topod = folder / f'zk{number}', folder / f'topod{number}'
        self.config, self.data_dir = self.home / 'zoo.cfg', self.home / 'data'
        self.log_dir = self.data_dir
        self.port, self.quorum_port, self.election_port = free_ports(3)
        self.address = f'{LOOPBACK}:{self.port}'
        self.data_dir.mkdir(parents=True)
        self._processes, self._mark = [], f'-Dmachine={self.home}'

    def line(self, role='participant'):
        return f'{LOOPBACK}:{self.quorum_port}:{self.election_port}:{role}'

    def configure(self, settings):
        """A setting whose value is None is left out."""
        own = {'dataDir': 'data', 'clientPort': self.port}
        self.config.write_text(''.join(f'{key}={value}\n' for key, value in
                                       (SETTINGS | own | settings).items() if value is not None))
        if 'dataLogDir' in settings:
            self.log_dir = self.home / settings['dataLogDir']
        java = shlex.join(['java', self._mark, *self.jvm, '-cp', self.class_path, MAIN,
                           self.config.name])
        (self.home / 'start').write_text(f'cd {self.home}\n{java} >> log 2>&1 &\necho $! > pid\n')
        (self.home / 'stop').write_text(f'kill $(cat {self.home}/pid)\n')

    def pids(self, program):
        """The processes that run this program with a file of this machine."""
        found = []
        for process in pathlib.Path('/proc').glob('[0-9]*'):
            with contextlib.suppress(OSError):
                if self._runs(process, program):
                    found.append(int(process.name))
        return found

    def _runs(self, process, program):
        words = (process / 'cmdline').read_text(errors='replace').split('\0')
        if program != 'java':
            return os.path.basename(words[0]) == program and f'{self.topod}/topod.cfg' in words
        # A starting JVM leaves its directory for a moment. The start script may return before its
        # child has replaced the shell with java.
        return self._mark in words or (process / 'cwd').samefile(self.home) and (
            process.name == (self.home / 'pid').read_text().strip())

    def kill(self, program):
        for pid in self.pids(program):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        await_that(lambda: not self.pids(program), f'{program} has ended')

    def close(self):
        for process in self._processes:
            process.kill()
            process.communicate()
        self.kill('java')
        self.kill('topod')

    def start_zookeeper(self):
        subprocess.run(['sh', self.home / 'start'], check=True, stdin=subprocess.DEVNULL)

    def start_topod(self):
        with (self.topod / 'topod.log').open('a') as log:
            self._processes.append(subprocess.Popen(
                [topod_binary(), '--config', self.topod / 'topod.cfg'],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        return self._processes[-1]

    def status(self, deadline_s=DEADLINE):
        """The answer to srvr, which is empty if nothing listens."""
        try:
            return four_letter(self, 'srvr', deadline_s=deadline_s)
        except OSError:
            return ''

    def product(self, deadline_s=DEADLINE):
        """The product that serves on the client port, or None."""
        answer = self.status(deadline_s)
        return None if 'Mode: ' not in answer else 'topod' if 'topod' in answer else 'zookeeper'

    def await_product(self, product):
        await_that(lambda: self.product(UNANSWERED_S) == product,
                   lambda: f'{product} serves on machine {self.number}: {self.logs()}',
                   poll_s=POLL_S)

    def logs(self):
        paths = self.topod / 'takeover.log', self.topod / 'topod.log', self.home / 'log'
        return ''.join(f'\n{path}:\n{path.read_text(errors="replace")[-2500:]}'
                       for path in paths if path.exists())

    def takeover(self, verb, *words, **named):
        return run_tool('takeover', verb, '--dir', self.topod, *words, **named)

    def prepare(self, *words, **named):
        return self.takeover('prepare', self.config, '--stop-command', f'sh {self.home}/stop',
                             '--start-command', f'sh {self.home}/start', *words, **named)

    def begin(self, verb, *words, within=()):
        command = [*within, topoctl_binary(), *PATIENT, 'takeover', verb, '--dir', self.topod,
                   *words]
        self._processes.append(subprocess.Popen(
            list(map(str, command)), env=os.environ | {'HOME': '/nonexistent'}, text=True,
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT))
        return self._processes[-1]

    def tool(self, *words, **named):
        return run_tool('--topod-config', self.topod / 'topod.cfg', *words, **named)

    def zookeepers_files(self):
        return {path: path.read_bytes() for folder in (self.data_dir, self.log_dir)
                for path in folder.glob('version-2/*') if path.is_file()}


def all_znodes(machine, without=()):
    """The data, Stat and ACL of every znode, except those that the servers and topoctl write."""
    found = {}
    with WireClient(machine) as client:
        client.auth('digest', SUPER)
        client.sync()
        paths = ['/']
        while paths:
            path = paths.pop()
            if path in ('/zookeeper/config', *without) or path.startswith('/zookeeper/takeover-'):
                continue
            found[path] = client.get_data(path), client.get_acl(path)
            paths += [path.rstrip('/') + '/' + name for name in client.get_children(path)]
        client.close_session()
    del found['/zookeeper']
    return found


class Writer:
    """A kazoo client that creates sequential znodes below /load, one after the other."""

    def __init__(self, client, interval_s=0.005):
        self.client, self.session = client, client.client_id[0]
        self.acknowledged, self.times, self.error = [], [], None
        client.ensure_path('/load')
        self._interval_s, self._is_done = interval_s, threading.Event()
        self._thread = threading.Thread(target=self._write, daemon=True)
        self._thread.start()

    def _write(self):
        try:
            while not self._is_done.is_set():
                with contextlib.suppress(ConnectionLoss):
                    self.acknowledged.append(self.client.create_async(
                        '/load/n-', b'x', sequence=True, include_data=True).get(timeout=DEADLINE))
                    self.times.append(time.monotonic())
                self._is_done.wait(self._interval_s)
        except Exception as error:
            self.error = error

    def await_more(self, what='writes are acknowledged'):
        count = len(self.acknowledged) + 5
        await_that(lambda: self.error or len(self.acknowledged) >= count, what)
        assert self.error is None, repr(self.error)

    def stop(self):
        self._is_done.set()
        self._thread.join()


class TakeoverCase(unittest.TestCase):

    class_path = DEBIANS

    def setUp(self):
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix='takeover-'))
        if os.environ.get('KEEP') != '1':
            self.addCleanup(shutil.rmtree, self.folder)

    def machine(self, number=1):
        machine = Machine(self.folder, number, self.class_path)
        self.addCleanup(machine.close)
        return machine

    def standalone(self, settings=None):
        machine = self.machine()
        machine.configure(settings or {})
        self.boot([machine])
        return machine

    def ensemble(self, settings=None, numbers=(1, 2, 3)):
        machines = [self.machine(number) for number in numbers]
        lines = {f'server.{one.number}': one.line() for one in machines}
        for machine in machines:
            (machine.data_dir / 'myid').write_text(f'{machine.number}\n')
            machine.configure(lines | (settings or {}))
        self.boot(machines)
        return machines

    def boot(self, machines):
        for machine in machines:
            machine.start_zookeeper()
        for machine in machines:
            machine.await_product('zookeeper')

    def prepare(self, machines, *words):
        """Returns the output on the first machine."""
        first = machines[0].prepare(*words)
        for machine in machines[1:]:
            machine.prepare('--secret-file', '-', *words,
                            stdin=(machines[0].topod / 'peer.secret').read_bytes())
        return first

    def finished(self, machine, process, code=0):
        said = process.communicate(timeout=DEADLINE)[0]
        self.assertEqual(process.returncode, code, said + machine.logs())
        return said

    def on_all(self, machines, verb, *words, code=0):
        """Runs a command on all machines at once, and returns their outputs."""
        running = [machine.begin(verb, *words) for machine in machines]
        return [self.finished(*each, code) for each in zip(machines, running)]

    def switch(self, machines):
        self.on_all(machines, 'start')
        self.assertEqual({machine.product() for machine in machines}, {'topod'})

    def go_back(self, machines, *words):
        self.on_all(machines, 'back', *words)
        for machine in machines:
            machine.await_product('zookeeper')

    def kazoo(self, machines, timeout_s=SESSION_TIMEOUT_S, **named):
        # kazoo waits for an answer for the session timeout divided by the number of addresses.
        copies = max(1, timeout_s // UNANSWERED_S) if len(machines) == 1 else 1
        addresses = [one.address for one in machines] * copies
        client = KazooClient(','.join(addresses), timeout=timeout_s,
                             connection_retry=KazooRetry(max_tries=-1, backoff=1), **named)
        client.start(timeout=DEADLINE)
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        return client

    def writer(self, machines):
        writer = Writer(self.kazoo(machines))
        self.addCleanup(writer.stop)
        writer.await_more()
        return writer

    def assert_nothing_lost(self, writer):
        """The session is the same, and has every acknowledged znode, in the order of creation."""
        writer.await_more()
        writer.stop()
        self.assertEqual(writer.client.client_id[0], writer.session)
        paths, stats = zip(*writer.acknowledged)
        self.assertEqual(list(paths), sorted(set(paths)))
        zxids = [stat.czxid for stat in stats]
        self.assertEqual(zxids, sorted(set(zxids)))
        found = [writer.client.exists_async(path) for path in paths]
        self.assertEqual([one.get(timeout=DEADLINE) for one in found], list(stats))
