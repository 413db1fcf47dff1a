"""The leader's cell goes dark and returns, and clients in the healthy cells keep their locks.

kazoo, Curator, the Go client and etcd's client each hold a lock over TLS, and a second client of
the same library waits for it. The cell stays dark until a session that lived in it has expired, so
the holders outlast a whole session timeout.
"""

import pathlib
import signal
import subprocess
import threading
import unittest

from kazoo.client import KazooClient

import tls
from etcd import serving
from go_client.build import GoProgram
from harness import cells, records
from harness.awaiting import DEADLINE_S, await_that
from harness.codes import Err, Flags
from harness.network import NetworkEnsemble
from harness.wire import WireClient
from locks import takers
from tls.certificates import Certificates

SECURE_PORT = 2281
SESSION_S = 20
# syncLimit outlasts the test, so only the followers' suspicion can replace the silent leader.
CONFIG = {'syncLimit': 1_200, 'maxSessionTimeout': SESSION_S * 1000,
          'secureClientPort': SECURE_PORT}
LIBRARIES = ('kazoo', 'curator', 'go', 'etcd')


class LockCommand:
    """A program that prints the lock's path once it holds the lock, and releases it at SIGINT."""

    def __init__(self, command, path):
        self.held = threading.Event()
        self._process = subprocess.Popen([*map(str, command), path], stdout=subprocess.PIPE,
                                         text=True, env=serving.ENVIRONMENT)
        self._reader = threading.Thread(target=self._read, args=(path,))
        self._reader.start()

    def _read(self, path):
        for line in self._process.stdout:
            if line.startswith(path):
                self.held.set()

    def give(self):
        self._process.send_signal(signal.SIGINT)

    def close(self):
        self._process.kill()
        self._process.wait()
        self._reader.join()
        self._process.stdout.close()


@unittest.skipUnless(cells.available(), 'needs root, for network namespaces and /dev/net/tun')
class DarkCellTest(unittest.TestCase):

    def setUp(self):
        self.go_program = GoProgram(pathlib.Path(tls.__file__).parent / 'program')
        self.addCleanup(self.go_program.remove)
        self.certificates = Certificates()
        self.addCleanup(self.certificates.remove)
        names = tuple(f'IP:{cells.CellNetwork.address(number)}' for number in (1, 2, 3))
        keys = {'ssl.keyStore.location':
                self.certificates.authority.issue('members', names=names).both,
                'ssl.trustStore.location': self.certificates.ca}
        self.ensemble = NetworkEnsemble(3, CONFIG | keys, cells.CellNetwork)
        self.addCleanup(self.ensemble.close)
        self.network = self.ensemble.network
        self.ensemble.start()
        serving.await_writes(self.ensemble.members)

    def take(self, library, member):
        """Starts a client in the member's cell that waits for its library's lock and holds it."""
        path, address = f'/held/{library}', f'{member.host}:{SECURE_PORT}'
        ca, own = self.certificates.ca, self.certificates.client
        with self.network.inside(member.number):
            if library == 'kazoo':
                client = KazooClient(address, timeout=SESSION_S, use_ssl=True, ca=str(ca),
                                     certfile=str(own.certificate), keyfile=str(own.key))
                self.addCleanup(client.close)
                self.addCleanup(client.stop)
                client.start(DEADLINE_S)
                taker = takers.Kazoo(client.Lock(path))
            elif library == 'curator':
                program = takers.CuratorProgram(address, *(f'-Dzookeeper.{option}' for option in (
                    'client.secure=true', f'ssl.trustStore.location={ca}',
                    'clientCnxnSocket=org.apache.zookeeper.ClientCnxnSocketNetty',
                    f'ssl.keyStore.location={own.store}', f'ssl.keyStore.password={own.password}')))
                self.addCleanup(program.close)
                taker = program.take('mutex', path)
            elif library == 'go':
                taker = LockCommand([self.go_program.path, address, ca, own.certificate, own.key],
                                    path)
            else:
                taker = LockCommand(serving.command_line(
                    f'https://{address}', f'--cacert={ca}', f'--cert={own.certificate}',
                    f'--key={own.key}', 'lock', f'--ttl={SESSION_S}'), path)
        self.addCleanup(taker.close)
        return taker

    @staticmethod
    def queues(member):
        """The znodes of all holders and contenders, with their creation zxid and their owner."""
        found = {}
        with WireClient(member) as client:
            client.sync()
            for library in LIBRARIES:
                for name in client.get_children(f'/held/{library}'):
                    stat = client.stat(f'/held/{library}/{name}')
                    found[library, name] = stat.czxid, stat.ephemeral_owner
            client.close_session()
        return found

    def test_every_library_keeps_its_lock(self):
        leader = self.ensemble.leader()
        placed = self.network.place(leader.number)
        near, far = self.ensemble[placed['B'][0]], self.ensemble[placed['C'][0]]
        holders = {library: self.take(library, member)
                   for library, member in zip(LIBRARIES, (near, far, near, far))}
        for library, holder in holders.items():
            self.assertTrue(holder.held.wait(DEADLINE_S), f'{library} does not get its lock')
        contenders = {library: self.take(library, member)
                      for library, member in zip(LIBRARIES, (far, near, far, near))}
        await_that(lambda: len(self.queues(near)) == 2 * len(LIBRARIES), 'all contenders wait')
        before = self.queues(near)
        with WireClient(leader) as witness:
            witness.create('/witness', flags=Flags.EPHEMERAL)

        self.network.isolate(placed['A'])
        await_that(lambda: 'leader' in (near.mode(), far.mode()), 'a healthy cell has the leader')
        await_that(lambda: near.mode() and far.mode(), 'both healthy members serve')
        with WireClient(near) as client:
            await_that(lambda: client.exchange(records.exists('/witness')).err == Err.NO_NODE,
                       'the session in the dark cell expires', poll_s=0.1)
        self.assertEqual(self.queues(far), before)
        self.network.heal()
        await_that(lambda: leader.mode() == 'follower', 'the old leader follows')

        for member in self.ensemble.members:
            self.assertEqual(self.queues(member), before)
        for library in LIBRARIES:
            with self.subTest(library):
                self.assertFalse(contenders[library].held.is_set())
                holders[library].give()
                self.assertTrue(contenders[library].held.wait(DEADLINE_S))
