"""Machines whose servers topoctl sets up: each is a folder for `--dir`, with ports of its own."""

import logging
import os
import pathlib
import signal
import socket
import subprocess
import tempfile
import threading
import unittest

from harness.awaiting import await_that
from harness.processes import signal_and_await_exit
from harness.server import LOOPBACK, free_ports, topod_binary
from kazoo.client import KazooClient
from local_ports import free_peer_port
from topoctl.tool import DEADLINE, PATIENT, run_tool, topoctl_binary

logging.getLogger('kazoo').setLevel(logging.ERROR)  # its servers are killed on purpose


class Machine:

    def __init__(self, folder):
        self.folder = folder
        self.config = folder / 'topod.cfg'
        self.data_dir = folder / 'data'
        self.port, self.peer_port = free_ports(1)[0], free_peer_port()
        self.address = f'{LOOPBACK}:{self.port}'
        self.door = f'{LOOPBACK}:{self.peer_port}'
        self.place = ('--dir', folder, '--client-port', self.port, '--peer-port', self.peer_port)
        self._processes = []

    def init(self, *more):
        """The words of the line by which others join."""
        said = run_tool('init', '--address', LOOPBACK, *self.place, *more).out
        return said.splitlines()[-1].split()[2:]

    def join(self, line, *more, wait=DEADLINE, **named):
        return run_tool('join', *line, *self.place, '--wait', wait, *more, **named)

    def invite(self, *more):
        return self.tool('invite', *more).out.splitlines()[-1].split()[2:]

    def tool(self, *words, **named):
        """As its operator."""
        return run_tool('--topod-config', self.config, *words, **named)

    def begin(self, *words):
        """The same, while other things go on."""
        patience = () if PATIENT[0] in words else PATIENT
        return self._spawn([topoctl_binary(), *patience, '--topod-config', self.config, *words],
                           stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def begin_join(self, line, *more):
        return self._spawn([topoctl_binary(), *PATIENT, 'join', *line, *self.place,
                            '--wait', DEADLINE, *more],
                           stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def start(self):
        """As its service would."""
        with open(self.folder / 'topod.log', 'ab') as log:
            self._spawn([topod_binary(), '--config', self.config], stdout=log, stderr=log)

    def restart_with(self, *settings):
        """Adds these lines to its configuration."""
        self.kill()
        self.config.write_text('\n'.join([self.config.read_text(), *settings, '']))
        self.start()
        self.await_serving()

    def _spawn(self, words, **named):
        process = subprocess.Popen([str(word) for word in words], stdin=subprocess.DEVNULL,
                                   env=os.environ | {'HOME': '/nonexistent'}, **named)
        self._processes.append(process)
        return process

    def rekey_pids(self):
        """Of the processes that continue a rekey in the background."""
        return self.pids(b'--topod-config', b'rekey', b'--resume')

    def pids(self, option=b'--config', *more):
        """Of the servers with this machine's file: topoctl has let go of them."""
        found = []
        for process in pathlib.Path('/proc').glob('[0-9]*'):
            try:
                words = (process / 'cmdline').read_bytes().split(b'\0')
            except OSError:
                continue
            if words[1:3 + len(more)] == [option, bytes(self.config), *more]:
                found.append(int(process.name))
        return found

    def pause(self):
        (self.folder / 'paused').touch()  # This file keeps --burdened from resuming the server.
        os.kill(*self.pids(), signal.SIGSTOP)

    def resume(self):
        (self.folder / 'paused').unlink()
        os.kill(*self.pids(), signal.SIGCONT)

    def kill(self):
        for pid in self.rekey_pids() + self.pids():
            signal_and_await_exit(pid, signal.SIGKILL, DEADLINE)

    def close(self):
        for process in self._processes:
            process.kill()
        self.kill()
        for process in self._processes:
            process.communicate()

    def log_text(self):
        return (self.folder / 'topod.log').read_text(errors='replace')

    def members(self):
        """Whether each votes, by its number."""
        return {one['id']: one['votes'] for one in self.tool('member', 'list', '-o', 'json').json}

    def await_serving(self):
        await_that(lambda: self.tool('--request-timeout', 1, 'ls', '/', code=None).code == 0,
                   lambda: f'it serves: {self.log_text()[-3000:]}')

    def await_history(self):
        """The first base is written at idle priority, so a busy machine delays it."""
        await_that(lambda: self.tool('get', '/', '--at', '0s', code=None).code == 0,
                   'the member has a history')

    def await_peer_port(self):
        """A single server opens its peer port after it has begun to serve clients."""
        def is_open():
            with socket.socket() as probe:
                return probe.connect_ex((LOOPBACK, self.peer_port)) == 0
        await_that(is_open, 'the peer port is open')


class Counter(threading.Thread):
    """A client that counts up a znode all the time, and knows what was acknowledged."""

    def __init__(self, client):
        super().__init__(daemon=True)
        self.client = client
        self.count = 0
        self.failure = None
        self._stopping = threading.Event()
        client.create('/count', b'0')
        self.start()

    def run(self):
        try:
            while not self._stopping.wait(0.01):
                self.client.retry(self.client.set, '/count', b'%d' % (self.count + 1))
                self.count += 1
        except Exception as error:
            self.failure = error

    def finish(self):
        """The last value, after one more write."""
        seen = self.count
        await_that(lambda: self.count > seen or self.failure, 'one more write')
        self._stopping.set()
        self.join(DEADLINE)
        if self.failure:
            raise self.failure
        return str(self.count)


class MachinesCase(unittest.TestCase):

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix='join-')))
        self._made = 0

    def machine(self):
        self._made += 1
        machine = Machine(self.folder / f'machine{self._made}')
        self.addCleanup(machine.close)
        return machine

    def three(self, *more):
        machines = [self.machine() for _ in range(3)]
        line = machines[0].init(*more)
        for machine in machines[1:]:
            machine.join(line)
        return machines

    def files(self, machine, name, *more):
        """The folder with the files of a client that is let in now."""
        self._made += 1
        folder = self.folder / f'client{self._made}'
        machine.tool('client', name, '--out', folder, *more)
        return folder

    def as_client(self, machine, files, *words, **named):
        own = [path for path in files.iterdir() if path.name != 'ca.pem'][0]
        return run_tool('--servers', machine.address, '--tls-ca', files / 'ca.pem',
                        '--tls-cert' if own.suffix == '.pem' else '--auth-file', own, *words,
                        **named)

    def kazoo(self, machines, files, name):
        own = str(files / f'{name}.pem')
        client = KazooClient(','.join(machine.address for machine in machines), use_ssl=True,
                             ca=str(files / 'ca.pem'), certfile=own, keyfile=own, timeout=40,
                             command_retry={'max_tries': -1, 'max_delay': 0.2},
                             connection_retry={'max_tries': -1, 'max_delay': 0.2})
        self.addCleanup(client.close)
        self.addCleanup(client.stop)
        client.start(DEADLINE)
        return client
