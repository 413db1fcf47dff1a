"""A driver is a program that holds a client, and uses it as the test tells it to.

It reads one command per line, whose words are separated by tabs. It answers each with a line
"ok RESULT" or "failed REASON", and logs to standard error.
"""

import contextlib
import pathlib
import select
import signal
import subprocess
import tempfile

from external_programs import is_installed
from harness.awaiting import DEADLINE_S, await_that

DRIVERS = pathlib.Path(__file__).parent / 'drivers'


def installed(home):
    if not is_installed(home):
        raise AssertionError(f'{home} is missing. Run tools/setup programs.')
    return home


class Driver:

    def __init__(self, case, command):
        self._log = case.enterContext(tempfile.TemporaryFile('a+', errors='replace'))
        self._process = case.enterContext(subprocess.Popen(
            command, cwd=case.folder, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=self._log))
        case.addCleanup(self._process.kill)

    def ask(self, *words):
        """Returns the result of a command that must succeed."""
        outcome, _, result = self._exchange(words).partition(' ')
        if outcome != 'ok':
            raise AssertionError(self._complaint(words, f'failed: {result}'))
        return result

    @contextlib.contextmanager
    def paused(self):
        self._process.send_signal(signal.SIGSTOP)
        yield
        self._process.send_signal(signal.SIGCONT)

    def await_result(self, expected, *words):
        """Repeats a command, which may fail meanwhile, until it has this result."""
        answer = None

        def has_result():
            nonlocal answer
            answer = self._exchange(words)
            return answer == f'ok {expected}'
        await_that(has_result, lambda: self._complaint(words, f'gives {answer}, not {expected}'),
                   poll_s=0.05)

    def _exchange(self, words):
        if self._process.poll() is None:
            print(*words, sep='\t', file=self._process.stdin, flush=True)
        if not select.select([self._process.stdout], [], [], DEADLINE_S)[0]:
            raise AssertionError(self._complaint(words, f'got no answer within {DEADLINE_S} s'))
        if line := self._process.stdout.readline():
            return line.removesuffix('\n')
        raise AssertionError(self._complaint(words, 'got no answer, because the driver has ended'))

    def _complaint(self, words, what):
        self._log.seek(0)
        return f'{words} {what}. The end of the log:\n{self._log.read()[-4000:]}'
