"""Real clients of both protocols that act on command.

A *caller* takes the lock /held/NAME, prints `true`, and then answers each line of its input with
`true` or `false`. `write` makes one write. `warned` asks whether the library has ever told it that
its lock is in doubt.
"""

import atexit
import functools
import pathlib
import select
import subprocess
import sys

from go_client.build import GoProgram
from harness.awaiting import DEADLINE_S

HERE = pathlib.Path(__file__).parent
PROTOCOLS = ('zookeeper', 'etcd')


@functools.cache
def etcd_caller():
    program = GoProgram(HERE / 'caller')
    atexit.register(program.remove)
    return program.path


class Caller:
    """`prefix` runs the client, for example in a namespace. `seconds` is its session timeout."""

    def __init__(self, protocol, addresses, name, seconds=60, prefix=()):
        self.protocol, self.name = protocol, name
        program = ([etcd_caller()] if protocol == 'etcd'
                   else [sys.executable, HERE / 'kazoo_caller.py'])
        self._process = subprocess.Popen(
            [*prefix, *program, addresses, name, str(seconds)], bufsize=0,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)

    def __enter__(self):
        try:
            if not self._answer():
                raise AssertionError(f'{self.name} has not taken its lock')
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.kill()
        self._process.stdin.close()
        self._process.stdout.close()

    def kill(self):
        self._process.kill()
        self._process.wait()

    def _answer(self):
        if not select.select([self._process.stdout], [], [], DEADLINE_S)[0]:
            raise AssertionError(f'{self.name} does not answer')
        line = self._process.stdout.readline()
        if line not in (b'true\n', b'false\n'):
            raise EOFError(f'{self.name} has ended: {line!r}')
        return line == b'true\n'

    def write(self):
        self._process.stdin.write(b'write\n')
        return self._answer()

    def is_warned(self):
        self._process.stdin.write(b'warned\n')
        return self._answer()
