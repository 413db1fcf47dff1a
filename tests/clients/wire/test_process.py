"""The process itself: signals that are no order to stop, and streams that it was not given."""

import os
import re
import signal
import time
import unittest

from harness.awaiting import await_log
from harness.cases import ServerCase, differs_from_apache, differs_in_ensemble
from harness.server import LOOPBACK, Topod
from harness.wire import DEADLINE, Closed, WireClient, four_letter


@differs_from_apache('a JVM ends at a hangup')
@differs_in_ensemble('it has many processes')
class Hangup(ServerCase):

    def test_is_answered_with_a_line_of_the_log(self):
        client = self.connect()
        for count in (1, 2):
            os.kill(self.server.pid, signal.SIGHUP)
            give_up = time.monotonic() + DEADLINE
            while len(re.findall('config: configuration reloaded changed=nothing',
                                 self.server.log_text())) < count:
                self.assertLess(time.monotonic(), give_up, self.server.log_text()[-2000:])
                self.assert_alive(client)


@differs_from_apache('it reads its configuration at start only')
@differs_in_ensemble('it has many processes')
class ChangedConfiguration(unittest.TestCase):

    def setUp(self):
        self.server = Topod(config={'maxClientCnxns': 0, 'tickTime': 2000})
        self.addCleanup(self.server.close)
        self.server.start()
        self.path = self.server.folder / 'zoo.cfg'

    def read_again(self, old, new, answer):
        self.path.write_text(self.path.read_text().replace(old, new))
        before = len(self.server.log_text())
        os.kill(self.server.pid, signal.SIGHUP)
        await_log(self.server, lambda text: answer in text[before:])

    def test_limits_words_and_log_level_change_at_once(self):
        with WireClient(self.server):
            self.assertIn('not in the whitelist', four_letter(self.server, 'dump'))
            self.read_again('maxClientCnxns=0', 'maxClientCnxns=2\n4lw.commands.whitelist=*',
                            'changed="4lw.commands.whitelist, maxClientCnxns"')
            self.assertIn('Session Sets', four_letter(self.server, 'dump'))
            with WireClient(self.server):
                with self.assertRaises((Closed, OSError)):
                    WireClient(self.server)
        self.read_again('tickTime', 'logLevel=debug\ntickTime', 'changed=logLevel')

    def test_what_needs_a_restart_is_said(self):
        self.read_again('tickTime=2000', 'tickTime=3000',
                        'only after a restart keys=tickTime')

    def test_a_mistake_changes_nothing(self):
        self.read_again('maxClientCnxns=0', 'maxClientCnxns=one', 'nothing was changed')
        with WireClient(self.server) as client:
            client.ping()


class WithoutStandardError(Topod):
    """As a careless script starts it."""

    def _prepare(self):
        command, environment = super()._prepare()
        return ['sh', '-c', 'exec "$0" "$@" 2>&-', *command], environment


@differs_from_apache('a JVM does the same by itself')
@differs_in_ensemble('it starts its members itself')
class ClosedStreams(ServerCase):

    @classmethod
    def new_server(cls):
        return WithoutStandardError()

    def test_log_does_not_go_into_a_file_of_the_server(self):
        self.assertEqual(os.readlink(f'/proc/{self.server.pid}/fd/2'), os.devnull)
        self.assert_alive(self.connect())


class AtLocalhost(Topod):
    """It listens where the name leads on most machines: to ::1 first, then to 127.0.0.1."""

    def _prepare(self):
        hosts = self.folder / 'hosts'
        hosts.write_text('::1 localhost\n127.0.0.1 localhost\n')
        self.host = 'localhost'
        command, environment = super()._prepare()
        self.host = LOOPBACK
        mounted = 'mount --bind "$0" /etc/hosts && exec "$@"'
        return ['unshare', '--mount', 'sh', '-c', mounted, hosts, *command], environment


@unittest.skipIf(os.geteuid() != 0, 'needs to mount')
@differs_from_apache('it is what a JVM does')
@differs_in_ensemble('its members listen at numbers')
class NamedAddress(ServerCase):

    @classmethod
    def new_server(cls):
        return AtLocalhost()

    def test_localhost_is_where_clients_look_for_it(self):
        self.assert_alive(self.connect())
