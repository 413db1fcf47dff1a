"""topoctl is killed at each fsync of each direction, and the operator repeats the command."""

import itertools
import signal

from harness.awaiting import await_that
from topoctl.tool import DEADLINE

from .machines import POLL_S, UNANSWERED_S, TakeoverCase


class KilledAtEachStep(TakeoverCase):

    def setUp(self):
        super().setUp()
        self.server = self.standalone({'dataLogDir': 'logs'})
        self.load = self.writer([self.server])
        self.server.prepare()

    def is_killed_at(self, verb, step):
        command = self.server.begin(verb, within=[
            'strace', '-o', '/dev/null', '-e', 'trace=fsync',
            '-e', f'inject=fsync:signal=KILL:when={step}'])
        said = command.communicate(timeout=DEADLINE)[0]
        self.assertIn(command.returncode, (0, -signal.SIGKILL), said)
        return command.returncode != 0

    def reboot(self):
        """Starts both products, as a careless boot would. They must not both be able to serve."""
        server = self.server
        server.kill('java')
        server.kill('topod')
        server.start_zookeeper()
        await_that(lambda: server.product(UNANSWERED_S) or not server.pids('java'), server.logs,
                   poll_s=POLL_S)
        if server.pids('java'):
            self.assertFalse((server.topod / 'topod.cfg').exists())
            self.assertFalse((server.topod / 'data/identity').exists())
            self.load.await_more(lambda: f'ZooKeeper acknowledges writes: {server.logs()}')

    def run_steps(self, verb, inverse):
        for step in itertools.count(1):
            print(f'{verb} is killed at fsync {step}')
            was_killed = self.is_killed_at(verb, step)
            self.reboot()
            for command in verb, inverse:
                self.finished(self.server, self.server.begin(command))
                self.load.await_more()
            if not was_killed:
                break
        self.assertGreater(step, 10)
        self.assert_nothing_lost(self.load)


class Start(KilledAtEachStep):

    def test_it_is_completed_by_the_same_command(self):
        self.run_steps('start', 'back')


class Back(KilledAtEachStep):

    def test_it_is_completed_by_the_same_command(self):
        self.switch([self.server])
        self.run_steps('back', 'start')
