"""The proxy is never worse: each fault hits a direct client and a proxied one, of both protocols.

The tests compare the order of events, not times. The members and the clients have network
namespaces of their own, which needs root.
"""

import contextlib
import threading
import unittest

from ensemble.test_full_disk import DATA, WRITES_MAX, Disk
from harness import network, records
from harness.awaiting import await_that
from harness.ensemble import HASTY_CONFIG
from harness.network import Network, NetworkEnsemble
from harness.proxy import Proxy
from harness.wire import Closed, WireClient
from proxy.callers import PROTOCOLS, Caller

MEMBERS, CLIENTS = 3, 4  # the number of members, and the namespace of the clients


class Retrying(threading.Thread):
    """Writes until the client is served. The client of etcd takes the members in turn."""

    def __init__(self, caller):
        super().__init__(daemon=True)
        self.caller, self.is_served = caller, False

    def run(self):
        with contextlib.suppress(EOFError, OSError, ValueError):
            self.is_served = await_that(
                lambda: all(self.caller.write() for _ in range(MEMBERS)), 'the client is served')


@unittest.skipUnless(network.available(), 'network namespaces need root')
class Parity(unittest.TestCase):

    def start(self, config=None, protocols=PROTOCOLS, seconds=60, has_own_disk=False):
        self.ensemble = NetworkEnsemble(MEMBERS, config, lambda count: Network(count + 1))
        self.addCleanup(self.ensemble.close)
        self.network = self.ensemble.network
        if has_own_disk:
            self.disk = Disk(self.ensemble[1])
            self.addCleanup(self.disk.unmount)
            self.addCleanup(self.ensemble[1].kill)
        self.ensemble.start()
        self.inside = ('ip', 'netns', 'exec', self.network.name(CLIENTS))
        servers = self.ensemble[1].address if has_own_disk else self.ensemble.hosts
        self.proxy = self.enterContext(Proxy(servers, prefix=self.inside))
        self.proxied = self.callers(protocols, self.proxy.address, 'proxied', seconds)
        self.member = next(one for one in self.ensemble.members
                           if one.address == self.proxy.member())
        self.others = self.ensemble.others(self.member)
        self.hosts = ','.join(one.address for one in (self.member, *self.others))
        self.direct = self.callers(protocols, self.hosts, 'direct', seconds)

    def callers(self, protocols, addresses, name, seconds=60):
        return [self.enterContext(Caller(one, addresses, f'{name}-{one}', seconds, self.inside))
                for one in protocols]

    def cut_from_peers(self, *numbers):
        for number in numbers:
            self.network.cut_off(number, [other.number for other in self.others])

    def assert_served_no_later(self, is_noticed_at_once=False):
        """Only the write that meets the fault may fail once the direct client is served again.

        Unless a direct client notices the fault at once, the proxied one must be the first.
        """
        rivals = [Retrying(caller) for caller in self.direct]
        for rival in rivals:
            rival.start()
        for caller, rival in zip(self.proxied, rivals):
            def is_served():
                is_late = rival.is_served
                has_written = caller.write()
                self.assertTrue(has_written or not is_late, self.proxy.log_text())
                return has_written
            if not caller.write():
                await_that(is_served, self.proxy.log_text)
            if not is_noticed_at_once:
                self.assertFalse(rival.is_served, caller.name)
            self.assertFalse(caller.is_warned(), self.proxy.log_text())

    def test_the_member_is_killed(self):
        self.start()
        self.member.kill()
        self.assert_served_no_later(is_noticed_at_once=True)

    def test_the_member_stops(self):
        self.start()
        self.member.stop()
        self.assert_served_no_later(is_noticed_at_once=True)

    def test_the_member_freezes(self):
        self.start()
        self.member.pause()
        self.assert_served_no_later()

    def test_the_member_goes_silent(self):
        self.start()
        self.network.unplug(self.member.number)
        self.assert_served_no_later()

    def test_the_member_loses_its_peers(self):
        self.start()
        self.cut_from_peers(self.member.number)
        self.assert_served_no_later()

    def test_the_member_loses_its_peers_while_a_login_is_required(self):
        self.start({'enforce.auth.enabled': 'true', 'enforce.auth.schemes': 'digest'},
                   protocols=['zookeeper'])
        self.cut_from_peers(self.member.number)
        self.assert_served_no_later()

    def test_the_disk_of_the_member_is_full(self):
        self.start(has_own_disk=True)
        self.disk.fill()
        with WireClient(self.others[0]) as writer, WireClient(self.member) as own:
            for number in range(WRITES_MAX):
                writer.exchange(records.create(f'/large{number}', DATA))
                if own.exchange(records.set_data('/written', b'')).err:
                    break
            else:
                self.fail('the member still accepts writes')
        # A checkpoint may free some space again, which would serve the direct clients too.
        self.assert_served_no_later(is_noticed_at_once=True)
        await_that(lambda: self.proxy.member() != self.member.address, self.proxy.log_text)

    def test_the_member_is_at_its_connection_limit(self):
        self.start({'maxCnxns': 12})
        with self.assertRaises((Closed, ConnectionError)):
            for _ in range(13):
                self.enterContext(WireClient(self.member))
        late = [*self.callers(PROTOCOLS, self.hosts, 'late-direct'),
                *self.callers(PROTOCOLS, self.proxy.address, 'late-proxied')]
        for caller in (*late, *self.direct, *self.proxied):
            self.assertEqual((caller.write(), caller.is_warned()), (True, False), caller.name)

    def assert_warned_before_the_lock_is_free(self, callers):
        with WireClient(self.others[0]) as rival:
            for caller in callers:
                if caller.protocol == 'zookeeper':
                    await_that(lambda: not rival.get_children(f'/held/{caller.name}'),
                               'the lock is free')
                    self.assertTrue(caller.is_warned(), self.proxy.log_text())
                else:
                    # The client of etcd gives its lease up by its own clock.
                    await_that(caller.is_warned, f'{caller.name} has given up its lease')

    def test_the_clients_are_cut_off_with_the_member(self):
        self.start(HASTY_CONFIG, seconds=9)
        self.cut_from_peers(self.member.number, CLIENTS)
        self.assert_warned_before_the_lock_is_free(self.proxied + self.direct)

    def test_the_clients_are_cut_off_from_all_members(self):
        """A busy kazoo does not notice that in time if it is connected directly."""
        self.start(HASTY_CONFIG, seconds=9)
        self.network.unplug(CLIENTS)
        self.assert_warned_before_the_lock_is_free(self.proxied)
