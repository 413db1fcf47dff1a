"""An ensemble from `topoctl init`, and the two ways in which a client reaches it."""

import os
import re
import shlex
import signal
from unittest import mock

from harness import burden
from harness.awaiting import await_that
from harness.processes import signal_and_await_exit
from harness.proxy import Proxy
from joining.certified import Certified
from joining.machines import MachinesCase
from joining.test_clients import printed
from monitoring.test_access import fetch
from topoctl.tool import DEADLINE

DENIALS = re.compile(r'^topod_denied_requests_total\S* (\S+)$', re.MULTILINE)


def unpaused(test):
    """`--burdened` does not pause this test's servers, because a pause rightly raises alerts."""
    test.is_unpaused = True
    return test


class EnsembleCase(MachinesCase):
    """A subclass sets `hosts`, `java_flags`, `etcd_flags`, `kazoo_call` and `zkcli_line`."""

    init_options = ()
    client_options = ()
    cells = (None, None, None)
    proxy = None

    def setUp(self):
        super().setUp()
        if hasattr(getattr(self, self._testMethodName), 'is_unpaused'):
            self.enterContext(mock.patch.dict(os.environ, {burden.MARK: ''}))
        self.members = [self.machine() for _ in self.cells]
        places = [('--in-cell', cell) if cell else () for cell in self.cells]
        line = self.members[0].init(*self.init_options, *places[0])
        for member, place in zip(self.members[1:], places[1:]):
            member.join(line, *place)
        self.printed = printed(self.members[0].tool(
            'client', 'app', '-o', 'text', '--out', self.folder, *self.client_options).out)
        option, self.servers, *self.tls_options = shlex.split(self.printed['topoctl'])
        self.assertEqual(option, '--servers')
        self.assertCountEqual(self.servers.split(','), self.addresses())

    def add_member(self):
        machine = self.machine()
        machine.join(self.members[0].invite())
        self.members.append(machine)

    def addresses(self):
        return [member.address for member in self.members]

    def member_at(self, address):
        return self.members[self.addresses().index(address)]

    def status(self):
        """The rows of `topoctl status` by address. It reports a dead member in its exit code."""
        rows = self.members[0].tool('status', '-o', 'json', code=None).json
        return {row['address']: row for row in rows}

    def denials(self):
        """The requests that all members have denied."""
        reader = Certified.issued(self, self.members[0], 'metrics', '--read-only')
        pages = (fetch(member.port, '/metrics', reader.context)[1] for member in self.members)
        counts = [float(count) for page in pages for count in DENIALS.findall(page)]
        self.assertTrue(counts, 'the metric is missing')
        return sum(counts)

    def leader(self):
        def leading():
            return [address for address, row in self.status().items() if row['role'] == 'leader']
        return self.member_at(await_that(leading, 'a member leads')[0])

    def kill(self, member):
        """Returns when each of the others takes writes again."""
        member.kill()
        self.members.remove(member)
        self.await_writes()

    def await_writes(self):
        for member in self.members:
            await_that(lambda: member.tool('put', '/writable', 'yes', code=None).code == 0,
                       member.log_text)

    def restart_gracefully(self, member):
        (pid,) = member.pids()
        self.assertTrue(signal_and_await_exit(pid, signal.SIGTERM, DEADLINE), 'it ignores SIGTERM')
        member.start()
        member.await_serving()


class Directly(EnsembleCase):
    """Clients use TLS, with what `topoctl client` has printed."""

    def setUp(self):
        super().setUp()
        self.hosts = self.servers
        self.java_flags = shlex.split(self.printed['Java'])
        self.etcd_flags = shlex.split(self.printed['etcdctl'])
        self.kazoo_call = self.printed['kazoo']
        self.zkcli_line = self.printed['zkCli']

    def client_addresses(self):
        """The addresses that a client may learn from the ensemble."""
        return sorted(self.addresses())


class BehindProxy(EnsembleCase):
    """The proxy has the printed flags, and clients have only its address."""

    def setUp(self):
        super().setUp()
        self.proxy = self.enterContext(Proxy(self.servers, *self.tls_options))
        await_that(self.proxy.member, 'the proxy has chosen a member')
        self.hosts = self.proxy.address
        self.java_flags = []
        self.etcd_flags = [f'--endpoints={self.hosts}']
        self.kazoo_call = f'KazooClient({self.hosts!r})'
        _, script, option, _ = shlex.split(self.printed['zkCli'])
        self.zkcli_line = shlex.join([script, option, self.hosts])

    def client_addresses(self):
        """There are none, because a client without a certificate could not use them."""
        return []
