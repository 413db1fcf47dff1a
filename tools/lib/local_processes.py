"""Named background processes that outlive the program that starts them.

The table of processes is stored in a directory, so that a later command can stop and restart them.
"""
import contextlib
import dataclasses
import json
import os
import pathlib
import pwd
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterable
from typing import Any

from local_cell import CellError, has_ended, kernel_says
from local_ports import LOOPBACK

DEADLINE_S = 300
POLL_S = 0.05


def wait_until(holds: Callable[[], object], failure: str, poll_s: float = POLL_S) -> None:
    give_up = time.monotonic() + DEADLINE_S
    while not holds():
        if time.monotonic() > give_up:
            raise CellError(f'gave up after {DEADLINE_S} s: {failure}')
        time.sleep(poll_s)


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        probe.settimeout(1)
        return probe.connect_ex((LOOPBACK, port)) == 0


def as_user(name: str) -> dict[str, Any]:
    """Returns the arguments of Popen that switch to this user. An empty name switches nothing."""
    if not name:
        return {}
    return {'user': name, 'group': pwd.getpwnam(name).pw_gid, 'extra_groups': []}


def output_of(*command: object, **options: Any) -> str:
    words = [str(word) for word in command]
    try:
        done = subprocess.run(words, capture_output=True, text=True, check=False,
                              timeout=DEADLINE_S, input=options.pop('input', ''), **options)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise CellError(f'cannot run {words[0]}: {error}') from error
    if done.returncode:
        raise CellError(f'`{" ".join(words)}` exited with {done.returncode}:\n'
                        f'{(done.stdout + done.stderr)[-3000:].rstrip()}')
    return str(done.stdout)


def find_pids(marker: str) -> list[int]:
    """Returns the processes whose arguments, each between two NUL characters, contain `marker`."""
    found = []
    for name in filter(str.isdigit, os.listdir('/proc')):
        with contextlib.suppress(OSError), open(f'/proc/{name}/cmdline', 'rb') as arguments:
            if os.fsencode(marker) in arguments.read():
                found.append(int(name))
    return found


def send_signal(pids: Iterable[int], number: int) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def end_processes(marker: str, number: int = signal.SIGKILL) -> None:
    """The search is repeated, because mysqld_safe may have restarted its server meanwhile."""
    while pids := find_pids(marker):
        send_signal(pids, number)
        send_signal(pids, signal.SIGCONT)
        wait_until(lambda: all(map(has_ended, pids)), f'the processes {pids} do not exit')


@dataclasses.dataclass
class Process:
    name: str
    cell: str  # empty if the process survives the loss of every cell
    port: int
    command: list[str]
    # Arguments that identify the process, by a path that no other process has. A stored pid would
    # not do, because topoctl and Vitess start some of the processes themselves.
    marker: str
    log: str
    environment: dict[str, str] = dataclasses.field(default_factory=dict)
    user: str = ''

    @property
    def address(self) -> str:
        return f'{LOOPBACK}:{self.port}'

    def pids(self) -> list[int]:
        return find_pids(f'\0{self.marker}\0')

    def state(self) -> str:
        states = [state for fields in map(kernel_says, self.pids()) for state in fields[:1]]
        return 'paused' if 'T' in states else 'running' if states else 'down'

    def launch(self) -> None:
        """Starts the process if it is down, and resumes it if it is paused."""
        if pids := self.pids():
            send_signal(pids, signal.SIGCONT)
            return
        with open(self.log, 'ab') as log:
            child = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                     cwd='/', env=os.environ | self.environment,
                                     start_new_session=True, **as_user(self.user))
        threading.Thread(target=child.wait, daemon=True).start()
        wait_until(lambda: child.returncode is not None or self.pids(),
                   f'{self.name} does not start')

    def log_text(self) -> str:
        return pathlib.Path(self.log).read_text(errors='replace')

    def is_up(self) -> bool:
        if not self.pids():
            raise CellError(f'{self.name} has exited. The end of {self.log}:\n'
                            f'{self.log_text()[-2000:].rstrip()}')
        return is_listening(self.port)

    def pause(self) -> None:
        send_signal(self.pids(), signal.SIGSTOP)

    def end(self, number: int = signal.SIGKILL) -> None:
        end_processes(f'\0{self.marker}\0', number)


def start(*processes: Process) -> None:
    """Starts the processes together, and waits until each listens."""
    for process in processes:
        process.launch()
    for process in processes:
        wait_until(process.is_up, f'{process.name} does not listen; see {process.log}')


class ProcessTable:
    """The processes of one directory, in the order in which they were added."""

    def __init__(self, directory: pathlib.Path):
        self.directory = directory
        self.path = directory / 'processes.json'
        stored = json.loads(self.path.read_text()) if self.path.exists() else []
        self._processes = {fields['name']: Process(**fields) for fields in stored}

    def __getitem__(self, name: str) -> Process:
        return self._processes[name]

    def named(self, *prefixes: str) -> list[Process]:
        """Without a prefix, this returns all processes."""
        return [one for one in self._processes.values() if one.name.startswith(prefixes or '')]

    def add(self, process: Process) -> Process:
        self._processes[process.name] = process
        self.save()
        return process

    def remove(self, name: str) -> None:
        self._processes.pop(name).end()
        self.save()

    def save(self) -> None:
        draft = self.path.with_suffix('.new')
        draft.write_text(json.dumps([dataclasses.asdict(one) for one in self.named()], indent=1))
        draft.replace(self.path)
