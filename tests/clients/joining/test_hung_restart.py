"""topoctl member restart of a server that ignores SIGTERM. The test takes over a minute."""

import signal
import subprocess
import sys

from topoctl.tool import DEADLINE

from .machines import MachinesCase

STOP_SECONDS = 60

# A tracer keeps the main thread stopped, even after SIGCONT. It prints the fatal signal.
TRACER = '''
import ctypes, os, sys
SEIZE, INTERRUPT, ALL_CHILDREN = 0x4206, 0x4207, 0x40000000
pid = int(sys.argv[1])
if any(ctypes.CDLL(None).ptrace(request, pid, None, None) for request in (SEIZE, INTERRUPT)):
    sys.exit()
while os.WIFSTOPPED(status := os.waitpid(pid, ALL_CHILDREN)[1]):
    print('stopped', flush=True)
print(os.WTERMSIG(status))
'''


class HungRestart(MachinesCase):

    def test_the_server_is_killed_and_starts_again(self):
        *_, third = self.three()
        pid, = third.pids()
        tracer = self.enterContext(subprocess.Popen([sys.executable, '-c', TRACER, str(pid)],
                                                    stdout=subprocess.PIPE, text=True))
        self.addCleanup(tracer.kill)
        if not tracer.stdout.readline():
            self.skipTest('this user may not trace the server')
        # The wait for the server to catch up begins only after the stop.
        restart = third.begin('--request-timeout', 1, 'member', 'restart', '--wait', STOP_SECONDS)
        out, err = restart.communicate(timeout=STOP_SECONDS + DEADLINE)
        self.assertEqual(restart.returncode, 0, err)
        self.assertIn('has caught up', out)
        self.assertEqual(tracer.stdout.read().split()[-1], str(signal.SIGKILL.value))
        self.assertNotIn(third.pids(), ([], [pid]))
