"""The proxy with ensembles that topoctl has set up: cells, new members, new certificates."""

import shutil
import types

from deployment.test_guards import DeploymentCase
from harness.awaiting import await_log, await_that
from harness.codes import Flags
from harness.proxy import Proxy
from harness.server import LOOPBACK, free_port
from harness.wire import RawConnection, WireClient, connect_request


class ProxyInDeployment(DeploymentCase):

    def start_proxy(self):
        self.keys = self.files(self.top, 'vitess')
        return self.enterContext(Proxy(self.top.address, '--tls-ca', self.keys / 'ca.pem',
                                       '--tls-cert', self.keys / 'vitess.pem'))

    def proxied_cell(self, name):
        machine = self.cell(name)
        machine.tool('put', '/name', name)
        front = types.SimpleNamespace(host=LOOPBACK, port=free_port())
        self.top.tool('cell', 'update', name, '--proxy-port', front.port)
        return machine, front

    def name_at(self, front):
        with WireClient(front) as client:
            return client.get_data('/name')[0].decode()

    def await_cached(self, proxy, text):
        await_that(lambda: any(text in path.read_text()
                               for path in proxy.data_dir.glob('topoctl/proxy-' + '?' * 16)),
                   f'{text} is cached')

    def test_cells_come_from_the_registry_and_from_the_cache_while_global_is_down(self):
        self.top.init('--deployment', 'prod')
        _, first = self.proxied_cell('zone1')
        proxy = self.start_proxy()
        WireClient(proxy).close()
        self.assertEqual(self.name_at(first), 'zone1')
        _, second = self.proxied_cell('zone2')
        await_that(lambda: proxy.metric('listening', 'zone2'), 'a new cell is served')
        self.assertEqual(self.name_at(second), 'zone2')
        self.await_cached(proxy, 'zone2')
        self.top.kill()
        proxy.restart()
        self.assertEqual((self.name_at(first), self.name_at(second)), ('zone1', 'zone2'))

    def test_another_cell_at_the_same_address_is_not_used(self):
        self.top.init('--deployment', 'prod')
        lost, front = self.proxied_cell('zone1')
        proxy = self.start_proxy()
        await_that(lambda: proxy.metric('listening', 'zone1'), 'the cell is served')
        lost.kill()
        self.cell('zone2').restart_with(f'etcdPort={lost.port}')
        with RawConnection(front) as waiting:
            waiting.send_frame(connect_request())
            await_log(proxy, 'it serves prod/zone2, not prod/zone1')
            self.assertFalse(waiting.has_unread())
        self.assertIsNone(proxy.member('zone1'))

    def test_a_session_outlives_every_server_that_the_proxy_was_given(self):
        line = self.top.init()
        proxy = self.start_proxy()
        client = self.enterContext(WireClient(proxy))
        lock = client.create('/lock', flags=Flags.EPHEMERAL)
        others = [self.machine(), self.machine()]
        for machine in others:
            machine.join(line)
            client.ping()
        self.await_cached(proxy, others[1].address)
        self.top.kill()
        self.assertEqual(client.stat(lock).ephemeral_owner, client.session_id)
        proxy.restart()
        with WireClient(proxy) as later:
            self.assertEqual(later.stat(lock).ephemeral_owner, client.session_id)

    def test_a_session_outlives_the_certificate_with_which_it_began(self):
        self.top.init()
        proxy = self.start_proxy()
        client = self.enterContext(WireClient(proxy))
        lock = client.create('/lock', flags=Flags.EPHEMERAL)
        self.top.tool('client', 'vitess', '--revoke')
        await_log(proxy, 'it has been revoked')
        shutil.copy(self.files(self.top, 'renewed') / 'renewed.pem', self.keys / 'vitess.pem')
        self.assertEqual(client.stat(lock).ephemeral_owner, client.session_id)
