"""Text that clients may choose, and the two places where it could do harm: terminals and shells."""

import errno
import os
import pty
import re
import select
import subprocess
import tempfile
import tty

from .tool import DEADLINE, PATIENT, topoctl_binary

UNPRINTABLE = re.compile(
    '[\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\udc80-\udcff]')
# Each of these is a valid name of a znode.
SHELL_NAMES = ('old $(touch pasted)', '`touch pasted`', "it's; touch pasted #", 'a\\\'b"c\\', '*',
               'two  spaces', '!!', '~', '{a,b}', '--force', '-a b', 'grüße', '>pasted',
               "\u202e'$(touch pasted)\\", 'a\u2028b1')


def decoded(data):
    """Invalid UTF-8 becomes surrogates, which UNPRINTABLE matches."""
    return data.decode(errors='surrogateescape')


def pasted(command):
    """The words that bash passes on when the command is typed, which must have no other effect."""
    programs = ''.join(f'{name}() {{ printf "%s\\0" {name} "$@"; }}\n'
                       for name in ('topoctl', 'vtctldclient', 'reparent'))
    with tempfile.TemporaryDirectory() as directory:
        open(f'{directory}/for-patterns', 'w').close()
        shell = subprocess.run(
            ['bash', '--norc', '--noprofile', '--noediting', '-i'], cwd=directory,
            input=f'{programs}{command}\n'.encode(), capture_output=True, timeout=DEADLINE,
            env={'PATH': os.environ['PATH'], 'HISTFILE': ''}, start_new_session=True)
        if shell.returncode != 0 or os.listdir(directory) != ['for-patterns']:
            raise AssertionError(f'{command!r} left {os.listdir(directory)}: {shell.stderr}')
    return decoded(shell.stdout).split('\0')[:-1]


class OnTerminal:
    """topoctl with a pseudo-terminal as its standard input, output and error."""

    def __init__(self, server, *arguments):
        self.terminal, other_end = pty.openpty()
        tty.setraw(other_end)  # so that the kernel adds no carriage returns
        self.shown = b''
        servers = ['--servers', server.address] if server else []
        self.process = subprocess.Popen(
            [topoctl_binary(), *servers, *PATIENT, *arguments],
            stdin=other_end, stdout=other_end, stderr=other_end, env={'HOME': '/nonexistent'})
        os.close(other_end)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        os.close(self.terminal)

    def read(self, until=None):
        """Everything that was shown when this text has appeared, or when topoctl has exited."""
        while until is None or until.encode() not in self.shown:
            if not select.select([self.terminal], [], [], DEADLINE)[0]:
                raise AssertionError(f'topoctl printed nothing after {self.shown}')
            try:
                self.shown += os.read(self.terminal, 65536)
            except OSError as error:
                if error.errno != errno.EIO or until is not None:
                    raise AssertionError(f'{until!r} is not in {self.shown}') from error
                break
        return decoded(self.shown)
