"""digestUsersFile: who may log in by the scheme digest."""

import base64
import hashlib
import signal
import subprocess
import unittest

from harness.awaiting import await_log, await_that
from harness.codes import Err
from harness.server import ServerError, Topod
from harness.wire import RequestFailed, WireClient


def line_of(user, password):
    digest = hashlib.sha1(f'{user}:{password}'.encode()).digest()
    return f'{user}:{base64.b64encode(digest).decode()}\n'


class DigestUsers(unittest.TestCase):

    def setUp(self):
        self.server = Topod(config={'tickTime': 3000})
        self.addCleanup(self.server.close)
        self.users = self.server.folder / 'users'
        self.server.config['digestUsersFile'] = self.users

    def write(self, text, mode=0o600):
        """Puts another file in its place, as a whole: the server looks at it by itself, too."""
        made = self.users.with_suffix('.new')
        made.touch()
        made.chmod(mode)
        made.write_text(text)
        made.rename(self.users)

    def log_in(self, user, password):
        """The error code of an auth request."""
        with WireClient(self.server) as client:
            try:
                client.auth('digest', f'{user}:{password}'.encode())
                return Err.OK
            except RequestFailed as failed:
                return failed.err

    def test_only_users_of_the_file_are_believed_as_it_is_now(self):
        self.write('# tablets\n\n' + line_of('vitess', 'secret'))
        self.server.start()
        self.assertEqual(self.log_in('vitess', 'secret'), Err.OK)
        self.assertEqual(self.log_in('vitess', 'guess'), Err.AUTH_FAILED)
        self.assertEqual(self.log_in('eve', 'secret'), Err.AUTH_FAILED)
        self.write(line_of('eve', 'secret'))
        self.server.process.send_signal(signal.SIGHUP)
        await_that(lambda: self.log_in('eve', 'secret') == Err.OK, 'she may log in')
        self.assertEqual(self.log_in('vitess', 'secret'), Err.AUTH_FAILED)
        # What cannot be used changes nothing.
        self.write('vitess:secret\n')
        self.server.process.send_signal(signal.SIGHUP)
        await_log(self.server, 'line 1: the user name is not followed by a digestAlg hash')
        self.assertEqual(self.log_in('eve', 'secret'), Err.OK)

    def test_a_file_that_others_can_read_is_refused(self):
        self.write(line_of('vitess', 'secret'), mode=0o644)
        with self.assertRaisesRegex(ServerError, 'digestUsersFile.*chmod o='):
            self.server.start()
        config = self.server.folder / 'zoo.cfg'
        checked = subprocess.run([self.server.binary, '--config', config, '--check'],
                                 capture_output=True, text=True, timeout=60, check=False)
        self.assertNotEqual(checked.returncode, 0)
        self.assertRegex(checked.stderr, 'digestUsersFile.*chmod o=')
