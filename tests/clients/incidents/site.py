"""Three machines that `topoctl init` and `join` have made an ensemble, and a fourth for clients.

Each machine has a network namespace of its own, and all network faults stay inside those.
"""

import contextlib
import os
import pathlib
import ssl
import subprocess
import tempfile
import threading
import types

from harness.awaiting import await_that
from harness.network import CLIENT_PORT, PEER_PORT, Network
from harness.wire import Closed, WireClient
from joining.machines import Machine
from topoctl.tool import OF_THE_MACHINE, run_tool

from .scene import name_of

DEADLINE_S = float(os.environ.get('INCIDENT_DEADLINE', '180'))
ASKED_EVERY_S = 2
# Doctor waits this long for a member that the network hides. A busy member is asked again.
REQUEST_TIMEOUT_S = 3


class Host(Machine):

    def __init__(self, folder, network, number):
        super().__init__(folder)
        self.number, self.host = number, network.address(number)
        self.within = ('ip', 'netns', 'exec', network.name(number))
        self.address = f'{self.host}:{CLIENT_PORT}'
        self.door = f'{self.host}:{PEER_PORT}'
        self.place = ('--dir', folder, '--address', self.host)

    def tool(self, *words, **named):
        return super().tool(*words, within=self.within, **named)

    def doctor(self, *words, code=None):
        return self.tool('--request-timeout', REQUEST_TIMEOUT_S, 'doctor', *words, code=code)

    def run(self, *words):
        subprocess.run([*self.within, *map(str, words)], check=True, timeout=60)

    def _spawn(self, words, **named):
        return super()._spawn([*self.within, *words], **named)

    def signal(self, number):
        for pid in self.pids():
            os.kill(pid, number)

    def await_exit(self):
        await_that(lambda: not self.pids(), 'the server has exited', poll_s=0.1)

    def run_server(self, *before):
        """Starts the server, and returns its exit status."""
        self.start(*before)
        return self._processes[-1].wait(DEADLINE_S)

    def start(self, *before):
        """`before`: a command that runs the server."""
        within, self.within = self.within, (*self.within, *before)
        super().start()
        self.within = within

    @contextlib.contextmanager
    def firewall(self, port):
        """Drops what other machines exchange with this port, on either side."""
        rules = [('ipproto', 'tcp', side, port, 'blackhole') for side in ('sport', 'dport')
                 if side == 'sport' or port == PEER_PORT]
        for rule in rules:
            self.run('ip', 'rule', 'add', *rule)
        yield
        for rule in rules:
            self.run('ip', 'rule', 'del', *rule)

    @contextlib.contextmanager
    def keeping(self, *names):
        """Puts these files back afterwards."""
        kept = {path: (path.read_bytes(), path.stat().st_mode)
                for path in (self.folder / name for name in names)}
        yield
        for path, (data, mode) in kept.items():
            path.write_bytes(data)
            path.chmod(mode)


class Site(contextlib.ExitStack):

    def __init__(self):
        super().__init__()
        self.folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix='site-')))
        self.network = Network(4)
        self.callback(self.network.close)
        self.hosts = [Host(self.folder / str(n), self.network, n) for n in (1, 2, 3, 4)]
        self.members, self.spare = self.hosts[:3], self.hosts[3]

    def __getitem__(self, number):
        return self.hosts[number - 1]

    def found(self):
        """Runs the commands as `init` prints them."""
        for host in self.hosts:
            self.callback(host.close)
            # Packets have the size that they would have on a wire.
            host.run('ip', 'link', 'set', 'dev', 'net', 'gso_max_segs', 1)
        first, *others = self.members
        said = run_tool('init', *first.place, within=first.within).out
        for host in others:
            host.join(said.splitlines()[-1].split()[2:], within=host.within)

    def roles(self):
        """The leader and the two followers."""
        rows = self[1].tool('status', '-o', 'json').json
        return [self[row['id']] for row in sorted(rows, key=lambda row: row['role'] != 'leader')]

    def switch_port(self, host, *settings):
        subprocess.run(['ip', '-n', self.network.name('hub'), 'link', 'set', 'dev',
                        f'member{host.number}', *map(str, settings)], check=True, timeout=60)

    # ---- clients -------------------------------------------------------------------------------

    def issue(self, name):
        """The directory with the files of a new client."""
        self[1].tool('client', name, '--out', self.folder / name)
        return self.folder / name

    def connect(self, member, name=None, ca=None):
        """A session from the fourth machine; without a name, in plain text."""
        def new_socket():
            made = self.network.new_socket(self.spare.number)
            if name is None:
                return made
            context = ssl.create_default_context(cafile=ca or self.folder / name / 'ca.pem')
            context.load_cert_chain(self.folder / name / f'{name}.pem')
            return context.wrap_socket(made, server_hostname=member.host)
        return WireClient(types.SimpleNamespace(host=member.host, port=CLIENT_PORT,
                                                new_socket=new_socket))

    @contextlib.contextmanager
    def retrying(self, attempt, pace_s=0.25):
        """Repeats it in the background, whatever becomes of its connection."""
        is_ended = threading.Event()

        def run():
            while not is_ended.wait(pace_s):
                with contextlib.suppress(OSError, Closed):
                    attempt()

        thread = threading.Thread(target=run)
        thread.start()
        try:
            yield
        finally:
            is_ended.set()
            thread.join()

    # ---- doctor --------------------------------------------------------------------------------

    def expect(self, host, *causes, asked=()):
        """Waits until doctor on this machine finds these causes and nothing else; its findings."""
        found = []

        def are_found():
            answer = host.doctor('-o', 'json', *asked)
            troubles = [one for one in answer.json if one['severity'] in ('problem', 'warning')]
            if answer.code not in (7 if troubles else 0, 3):
                raise AssertionError(f'exit code {answer.code}: {answer.out}{answer.err}')
            found[:] = sorted((one for one in troubles
                               if one['id'] not in OF_THE_MACHINE or name_of(one) in causes),
                              key=name_of)
            return list(map(name_of, found)) == sorted(causes)

        await_that(are_found, lambda: f'doctor on machine {host.number} finds {causes}:\n'
                   f'{host.doctor(*asked).out}', DEADLINE_S, ASKED_EVERY_S)
        for one in found:
            if not one['advice'] or '/operator' in one['where']:
                raise AssertionError(f'no advice, or no address: {one}')
        if causes and os.environ.get('FIGURES') == '1':
            print(f'machine {host.number}:\n{host.doctor("-q", *asked).out}')
        return found

    def finding(self, host, cause, asked=()):
        """Waits for this one among any others, also as a note."""
        def found():
            return [one for one in host.doctor('-o', 'json', *asked).json if name_of(one) == cause]
        return await_that(found, lambda: f'doctor finds {cause}:\n{host.doctor(*asked).out}',
                          DEADLINE_S, ASKED_EVERY_S)[0]
