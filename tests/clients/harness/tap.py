"""The base of tests whose client is a program in another language that reports in TAP lines.

Such a program prints "ok <n> - <text>" or "not ok <n> - <text>" for each check and ends with
status 0 when all passed. With the lines "# stop the server" and "# start the server" it asks for
that. After "# go on?" it waits for a line on its standard input, which comes when all lines before
have been dealt with: so a failure is reported with the servers as they were. Each run of it is a
test, each line a subtest. Deadlines are in seconds.
"""

import queue
import re
import subprocess
import threading

from .cases import ServerCase

DEADLINE = 300
TAP_LINE = re.compile(r'(ok|not ok) \d+ - (.*)')


class TapCase(ServerCase):

    def run_program(self, *command, **named):
        """Runs the program, does what it asks for, and makes a subtest of each line it reports.

        `named` arguments go to subprocess.Popen."""
        process = subprocess.Popen(command, text=True, stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE, **named)
        self.addCleanup(process.stdin.close)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        checks = 0
        for line in self._lines_of(process):
            checks += self._take(line)
            if line == '# go on?':
                print(file=process.stdin, flush=True)
        self.assertGreater(checks, 0, 'the program checked nothing')
        self.assertEqual(process.wait(DEADLINE), 0)

    def _lines_of(self, process):
        """The lines of the process's output, until its end; fails when none comes for too long."""
        lines = queue.Queue()

        def read():
            for line in process.stdout:
                lines.put(line.rstrip('\n'))
            lines.put(None)

        threading.Thread(target=read, daemon=True).start()
        while True:
            try:
                line = lines.get(timeout=DEADLINE)
            except queue.Empty:
                self.fail(f'the program has said nothing for {DEADLINE} s')
            if line is None:
                return
            yield line

    def _take(self, line):
        """Acts on one line; returns how many checks it reports: 0 or 1."""
        if line == '# stop the server':
            self.server.stop()
        elif line == '# start the server':
            self.server.start()
        match = TAP_LINE.fullmatch(line)
        if not match:
            return 0
        with self.subTest(match.group(2)):
            self.assertTrue(match.group(1) == 'ok', match.group(2))
        return 1
