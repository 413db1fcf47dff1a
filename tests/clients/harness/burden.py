"""A machine that has no processor for the servers, now and then: for `run.py --burdened`.

Every few seconds some of the servers that this run has started stand still, while busy processes
take the cores that are idle. A leader that stalls alone for 400 ms is replaced, which most tests
do not expect. So either all servers stall for long, or some of them briefly.
BURDEN_SEED sets the seed of the choice, which is printed.
"""

import os
import pathlib
import random
import select
import signal
import subprocess
import sys
import time

STALL_S = 2
BRIEF_STALL_S = 0.2
FREE_S_MAX = 4
# Whatever a test starts has it in its environment: nobody else's servers are touched.
MARK = 'BURDENED_RUN'


class Burden:
    """Lasts as a context manager, or until this process ends in whatever way.

    It is a process of its own, which hears of our end by its input.
    """

    def __enter__(self):
        seed = os.environ.get('BURDEN_SEED', str(random.randrange(1 << 32)))
        print(f'BURDEN_SEED={seed}', flush=True)
        os.environ[MARK] = str(os.getpid())
        self.process = subprocess.Popen([sys.executable, __file__, os.environ[MARK], seed],
                                        stdin=subprocess.PIPE, start_new_session=True)
        return self

    def __exit__(self, *_):
        self.process.stdin.close()
        self.process.wait()


def servers(run):
    """The processes of topod that belong to this run."""
    found = []
    for folder in pathlib.Path('/proc').glob('[0-9]*'):
        try:
            if (os.path.basename(os.readlink(folder / 'exe')) == 'topod'
                    and f'{MARK}={run}'.encode() in (folder / 'environ').read_bytes().split(b'\0')):
                found.append(int(folder.name))
        except OSError:
            pass  # it has ended, or belongs to somebody else
    return sorted(found)


def send(pid, signal_number):
    try:
        os.kill(pid, signal_number)
    except ProcessLookupError:
        pass


def is_paused(pid):
    """A test that pauses a server leaves a file in its directory, or beside its configuration."""
    try:
        words = os.fsdecode(pathlib.Path(f'/proc/{pid}/cmdline').read_bytes()).split('\0')
    except OSError:
        return False
    folders = [os.path.dirname(word) for word in words if word.endswith('.cfg')]
    return any(os.path.exists(f'{folder}/paused') for folder in (f'/proc/{pid}/cwd', *folders))


def let_go(pid):
    """Either of us may change its mind meanwhile: what counts is what the test wants last."""
    send(pid, signal.SIGCONT)
    while is_paused(pid):
        send(pid, signal.SIGSTOP)
        if is_paused(pid):
            return
        send(pid, signal.SIGCONT)


def idle_cores():
    """Of this moment. Whoever has the others is burden enough, also another run such as this."""
    running = int(pathlib.Path('/proc/loadavg').read_text().split()[3].partition('/')[0])
    return max(0, os.cpu_count() - (running - 1))  # one of them asks


def take_a_core(seconds):
    """A process that does, and ends by itself."""
    until = time.monotonic() + seconds
    child = os.fork()
    if child == 0:
        while time.monotonic() < until:
            pass
        os._exit(0)
    return child


def main():
    run, chance = sys.argv[1], random.Random(int(sys.argv[2]))

    def is_over_within(seconds):
        """Whether the run ends before so much time has passed."""
        return bool(select.select([sys.stdin], [], [], seconds)[0])

    while not is_over_within(FREE_S_MAX * chance.random()):
        share, stall_s = chance.choice([(1, STALL_S), (0.5, BRIEF_STALL_S)])
        stalled = [pid for pid in servers(run) if not is_paused(pid) and chance.random() < share]
        idle = idle_cores()  # before the signals, each of which wakes somebody
        for pid in stalled:
            send(pid, signal.SIGSTOP)
        busy = [take_a_core(stall_s) for _ in range(idle)]
        is_over_within(stall_s)
        for pid in stalled:
            let_go(pid)
        for pid in busy:
            os.waitpid(pid, 0)


if __name__ == '__main__':
    main()
