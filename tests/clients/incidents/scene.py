"""An ensemble with everyday clients, on which one incident is played, and what topoctl says of it.

A cause is written as its id and whom it names: 'server.died 3', 'client.left 127.0.2.1'.
"""

import contextlib
import json
import os
import pathlib
import shutil
import socket
import tempfile
import threading
import time
import types

from harness import records
from harness.awaiting import await_that
from harness.ensemble import Ensemble
from harness.network import NetworkEnsemble
from harness.server import REPOSITORY
from harness.slow_disk import SlowDiskMember
from harness.wire import Closed, WireClient
from topoctl.tool import OF_THE_MACHINE, run_tool

SAMPLES = REPOSITORY / 'tests/unit/ctl/doctor/samples'
CELLS = {'cell.1': 'a', 'cell.2': 'b', 'cell.3': 'c'}
# A silent link is closed after 6 s: longer than a busy machine is silent.
WATCHFUL = {'syncLimit': 12, 'failoverHoldMs': 2_000}
CULPRIT = '127.0.2.1'
# Some causes are told after three minutes.
DEADLINE_S = 420
ASKED_EVERY_S = 1
PACE_S = 0.2
MEMORY = pathlib.Path('/dev/shm')
MEMORY_NEEDED_BYTES = 8 << 30


def name_of(finding):
    whom = finding.get('client') or ','.join(map(str, sorted(finding['servers'])))
    return f'{finding["id"]} {whom}'.strip()


def host_at(address, member):
    """What WireClient takes for a server, to come from this address of the loopback."""
    def new_socket():
        made = socket.socket()
        made.bind((address, 0))
        return made
    return types.SimpleNamespace(host=member.host, port=member.port, new_socket=new_socket)


class Scene(contextlib.ExitStack):
    """Ends all that it has started. `told` is what goes into the table of FIGURES=1."""

    def __init__(self, name):
        super().__init__()
        self.name = name
        self.ensemble = None
        self.told = {}
        self.began = time.monotonic()
        # Unless they are expected. On a busy machine an election may take the 3 s from which doctor
        # tells it; that it tells no quick one, the kept samples show.
        self.ignored = {*OF_THE_MACHINE, 'quorum.lost'}
        self.expected = set()
        self.place = None  # the member on whose machine topoctl runs, where they have machines

    def make(self, config=None, make_member=SlowDiskMember, networked=False):
        """Nobody runs yet. Their data lie in memory if there is room, so no disk is slow."""
        config = CELLS | (config or {})
        self.ensemble = (NetworkEnsemble(3, config) if networked else
                         Ensemble(3, config=config, make_member=make_member))
        has_room = MEMORY.is_dir() and shutil.disk_usage(MEMORY).free > MEMORY_NEEDED_BYTES
        self.folder = pathlib.Path(self.enter_context(
            tempfile.TemporaryDirectory(prefix='incident-', dir=MEMORY if has_room else None)))
        self.callback(self.ensemble.close)
        for member in self.ensemble.members:
            member.data_dir = self.folder / str(member.number)
            member.data_dir.mkdir()
            member.set_number(member.number)
        self.place = self.ensemble[1] if networked else None
        return self.ensemble

    def start(self, clients=30, **arguments):
        """Returns the leader and the two followers, when doctor is content."""
        ensemble = (self.ensemble or self.make(**arguments)).start()
        ensemble.await_links()
        with WireClient(ensemble.leader()) as client:
            client.create('/everyday')
            client.close_session()
        self.add_everyday_clients(clients)
        self.await_causes()
        self.begin()
        leader = ensemble.leader()
        return leader, *ensemble.others(leader)

    # ---- clients -------------------------------------------------------------------------------

    def client(self, address, member):
        return self.enter_context(WireClient(member if self.place else host_at(address, member)))

    def repeat(self, step, pace_s=PACE_S):
        """In a thread of its own, until the scene ends or the event that is returned is set."""
        is_ended = threading.Event()

        def run():
            while not is_ended.wait(pace_s):
                step()

        thread = threading.Thread(target=run)
        thread.start()
        self.callback(thread.join)
        self.callback(is_ended.set)
        return is_ended

    def add_everyday_clients(self, count):
        """Each has an address of its own and reads; one in turn writes. They never wait for an
        answer, and go to the next member when theirs is gone.
        """
        members = self.ensemble.members
        addresses = [f'127.0.{10 + n // 200}.{1 + n % 200}' for n in range(count)]
        clients = [self.client(address, members[n % 3]) for n, address in enumerate(addresses)]
        turns = iter(range(1 << 62))

        def move(n):
            with contextlib.suppress(OSError, Closed):
                member = next(one for one in self.ensemble.alive if one.mode())
                old, clients[n] = clients[n], WireClient(
                    member if self.place else host_at(addresses[n], member),
                    **clients[n].credentials)
                old.close()

        def step():
            turn = next(turns)
            for n in range(turn % 5, count, 5):
                try:
                    writes = n == turn % min(count, 15)
                    clients[n].send(records.set_data('/everyday', b'x') if writes else
                                    records.get_data('/everyday'))
                    clients[n].socket.setblocking(False)
                    if not clients[n].socket.recv(1 << 16):
                        raise Closed
                except BlockingIOError:
                    pass
                except (OSError, Closed):
                    with contextlib.suppress(StopIteration):
                        move(n)

        self.callback(lambda: [client.close() for client in clients])
        self.repeat(step)

    def keep_alive(self, clients):
        def ping():
            for client in clients:
                with contextlib.suppress(OSError):
                    client.send(records.ping())

        self.repeat(ping, pace_s=10)

    # ---- topoctl -------------------------------------------------------------------------------

    def tool(self, *words, code=None):
        within = ('ip', 'netns', 'exec', self.place.network.name(self.place.number)) \
            if self.place else ()
        return run_tool('--servers', self.ensemble.hosts, '--request-timeout', 8, *words,
                        code=code, within=within)

    def troubles(self, answer):
        found = [one for one in answer.json if one['severity'] in ('problem', 'warning')]
        if answer.code != (7 if found else 0) and answer.code != 3:
            raise AssertionError(f'exit code {answer.code} with {answer.out}{answer.err}')
        return [one for one in found
                if one['id'] not in self.ignored or name_of(one) in self.expected]

    def await_causes(self, *causes, asked=()):
        """Until doctor finds these wrong, and nothing else. Returns its findings."""
        last = []
        # By the deadline, the incident may lie before the time that is asked for.
        seen = {}

        def are_found():
            answer = self.tool('doctor', '-o', 'json', *asked)
            last[:] = self.troubles(answer)
            seen.setdefault(', '.join(name_of(one) for one in answer.json
                                      if one['severity'] != 'good'), time.strftime('%T'))
            return sorted(map(name_of, last)) == sorted(causes)

        await_that(are_found,
                   lambda: f'doctor finds {causes}, but {seen}:\n{self.tool("doctor", *asked).out}',
                   float(os.environ.get('INCIDENT_DEADLINE', DEADLINE_S)), ASKED_EVERY_S)
        return last

    def expect(self, *causes):
        """The incident has begun: doctor is to find these."""
        self.expected |= set(causes)
        found = self.await_causes(*causes)
        self.note_found(found)
        return found

    def begin(self):
        self.began = time.monotonic()

    def note_found(self, found):
        self.told.setdefault('doctor', (found, time.monotonic() - self.began))

    def expect_top(self, column, holds):
        """Until `holds` is true of the first client by this column."""
        def first():
            clients = self.tool('top', '--sort', column, '-o', 'json').json['clients']
            return clients and holds(clients[0]) and clients[0]

        client = await_that(first, f'top has the first by {column}', poll_s=ASKED_EVERY_S)
        key = column if column in client else f'{column}PerSecond'
        self.told['top'] = (f'{client["who"]}: {key} {client[key]}', time.monotonic() - self.began)

    def expect_row(self, member, holds):
        """The same of a server's row."""
        def row():
            rows = self.tool('top', '-o', 'json').json['servers']
            return next((one for one in rows if one['address'] == member.address and holds(one)),
                        None)

        found = await_that(row, f'top shows it of {member.number}', poll_s=ASKED_EVERY_S)
        shown = ', '.join(f'{key} {found[key]}' for key in ('id', 'role', 'flushMs')
                          if key in found)
        self.told['top'] = (shown, time.monotonic() - self.began)

    def await_looks(self, count):
        """Until each member has looked at its clients so many more times."""
        def looks():
            lines = self.tool('record', '--since', '-1s').out.splitlines()
            return [json.loads(line)['t'] for line in lines if '"look":true' in line]

        for _ in range(count):
            before = set(looks())
            await_that(lambda seen=before: not seen & set(looks()), 'they look again',
                       poll_s=ASKED_EVERY_S)

    def expect_afterwards(self, *causes, notes=(), still=()):
        """It has been mended, but for what is `still` so: a script goes on. Who asks for that time
        is told of `causes`, as is who gets the record. Notes name what somebody did.
        """
        self.expected |= set(causes)
        self.await_causes(*still)
        found = self.await_causes(*causes, asked=('--at', '-1m'))
        file = self.folder / 'sent'
        file.write_text(self.tool('record', code=0).out)
        answer = run_tool('doctor', '--record', file, '-o', 'json', code=None)
        noted = [one for one in answer.json
                 if one['severity'] == 'note' and one['id'] not in self.ignored
                 and not one['id'].startswith('record.')]
        if (sorted(map(name_of, self.troubles(answer))), sorted(map(name_of, noted))) != (
                sorted(causes), sorted(notes)):
            raise AssertionError(f'not {causes} with notes {notes}:\n'
                                 f'{run_tool("doctor", "--record", file, code=None).out}')
        self.told['afterwards'] = found + noted
        if os.environ.get('UPDATE_EXAMPLES') == '1':
            told = [name_of(one) for one in answer.json
                    if one['severity'] != 'good' and not one['id'].startswith('record.')]
            (SAMPLES / self.name).write_text(
                json.dumps({'causes': sorted(told)}) + '\n' +
                shortened(file.read_text().replace(str(self.folder), 'DATA')))


def shortened(record):
    """Without what doctor does not judge by, and without the folders of this machine."""
    unread = ('paths slowest largest bytesIn bytesOut zxid file dataDir part version turnMs treeMs '
              'replayed uncommitted replayMs tornTail openFilesMax peer tls dialedBy').split()
    lines = []
    for line in map(json.loads, record.splitlines()):
        if 'text' in line and 'event' not in line:
            continue
        if 'clients' in line:
            line['clients'] = [one for n, one in enumerate(line['clients'])
                               if n == 0 or one['who'] == CULPRIT]
        lines.append({key: value for key, value in line.items() if key not in unread})
    return ''.join(json.dumps(line, separators=(',', ':')) + '\n' for line in lines)
