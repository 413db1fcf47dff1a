"""The proxy with ensembles that topoctl has set up: cells, new members, new certificates."""

import concurrent.futures
import shutil
import types

from deployment.test_guards import DeploymentCase
from harness.awaiting import await_log, await_that
from harness.codes import Flags
from harness.proxy import Proxy
from harness.server import LOOPBACK, Topod, free_port
from harness.wire import Closed, RawConnection, WireClient, connect_request
from proxy.callers import PROTOCOLS, Caller


class ProxyInDeployment(DeploymentCase):

    def start_proxy(self, *options, port=None):
        self.keys = self.files(self.top, 'vitess')
        proxy = Proxy(self.top.address, '--tls-ca', self.keys / 'ca.pem',
                      '--tls-cert', self.keys / 'vitess.pem', *options)
        proxy.port = port or proxy.port
        return self.enterContext(proxy)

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
        WireClient(proxy).close()  # as a vttablet that starts reads the global topology first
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
            await_log(proxy, 'the member serves prod/zone2, not prod/zone1')
            self.assertFalse(waiting.has_unread())
        self.assertIsNone(proxy.member('zone1'))

    def test_a_port_is_not_given_to_another_cell_under_its_clients(self):
        self.top.init('--deployment', 'prod')
        _, front = self.proxied_cell('zone1')
        self.proxied_cell('zone2')
        proxy = self.start_proxy()
        WireClient(proxy).close()
        with WireClient(front) as old:
            self.top.tool('cell', 'update', 'zone1', '--proxy-port', free_port())
            self.top.tool('cell', 'update', 'zone2', '--proxy-port', front.port)
            await_log(proxy, 'clients of cell zone1 still use the port')
            self.assertEqual(old.get_data('/name')[0], b'zone1')
            self.assertRaises(ConnectionRefusedError, WireClient, front)
        await_that(lambda: proxy.metric('listening', 'zone2') == 2, 'the port is open again')
        self.assertEqual(self.name_at(front), 'zone2')

    def test_a_wrong_root_is_reported_until_the_cell_is_deleted(self):
        self.top.init('--deployment', 'prod')
        self.proxied_cell('zone1')
        proxy = self.start_proxy('--root', '/vitess/other')
        await_log(proxy, 'but /vitess/other/cells/zone1/CellInfo does not exist')
        await_that(lambda: proxy.metric('listening', 'zone1') == 0, 'the metric shows the cell')
        self.top.tool('cell', 'delete', 'zone1')
        await_that(lambda: proxy.metric('listening', 'zone1') is None, 'no alert remains')

    def test_a_root_outside_the_prefix_of_the_certificate_is_reported(self):
        self.top.init('--deployment', 'prod')
        self.proxied_cell('zone1')
        keys = self.files(self.top, 'billing', '--prefix', '/billing')
        with Proxy(self.top.address, '--tls-ca', keys / 'ca.pem',
                   '--tls-cert', keys / 'billing.pem') as proxy, WireClient(proxy) as client:
            client.create('/billing')
            await_log(proxy, 'check --root and the prefix of the certificate')

    def test_the_global_ensemble_does_not_answer_at_the_port_of_a_cell(self):
        self.top.init('--deployment', 'prod')
        _, front = self.proxied_cell('zone1')
        proxy = self.start_proxy(port=front.port)
        self.assertRaises((Closed, ConnectionError), WireClient, front)
        await_log(proxy, '--listen has the same port')
        await_that(lambda: proxy.metric('listening') == proxy.metric('listening', 'zone1') == 0,
                   'the metrics show both ensembles')
        front.port = free_port()
        self.top.tool('cell', 'update', 'zone1', '--proxy-port', front.port)
        await_that(lambda: proxy.metric('listening'), 'the port is open again')
        self.assertEqual(self.name_at(front), 'zone1')
        WireClient(proxy).close()

    def test_a_rotation_finishes_without_a_restart_a_failed_write_or_a_lost_lock(self):
        self.top.init('--deployment', 'prod')
        proxy = self.start_proxy()
        callers = [self.enterContext(Caller(protocol, proxy.address, protocol))
                   for protocol in PROTOCOLS]
        self.top.tool('rekey')
        self.top.tool('client', 'vitess', '--out', self.keys)

        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            finish = pool.submit(
                await_that, lambda: self.top.tool('rekey', '--finish', code=None).code == 0,
                'no connection has the old certificate')
            while not finish.done():
                self.assertEqual([one.write() for one in callers], [True, True], proxy.log_text())
            finish.result()
        self.assertEqual([(one.write(), one.is_warned()) for one in callers], [(True, False)] * 2)
        self.assertEqual(proxy.metric('sessions_disconnected_total'), 0)

    def test_a_new_global_ensemble_of_the_same_name_is_not_used(self):
        self.top.init('--deployment', 'prod')
        proxy = self.start_proxy()
        WireClient(proxy).close()
        self.top.kill()
        authority = shutil.copy(self.top.folder / 'authority.pem', self.folder)
        shutil.rmtree(self.top.folder)
        self.top.init('--deployment', 'prod', '--authority', authority)
        await_log(proxy, 'the member serves another ensemble than prod/global')
        self.assertEqual(proxy.metric('searching'), 1)

    def test_an_ensemble_outside_a_deployment_may_be_replaced_once_it_is_gone(self):
        with Topod() as server, Proxy(server.address) as proxy:
            WireClient(proxy).close()
            server.kill()
            shutil.rmtree(server.data_dir)
            server.start()
            await_log(proxy, 'the member serves another ensemble')
            await_log(proxy, 'the known ensemble is gone')
            WireClient(proxy).close()

    def test_unusable_certificates_are_reported(self):
        self.top.init()
        revoked = self.files(self.top, 'revoked') / 'revoked.pem'
        self.top.tool('client', 'revoked', '--revoke')
        self.await_refused(self.top, revoked.parent)
        proxy = self.start_proxy()
        client = self.enterContext(WireClient(proxy))
        (self.keys / 'vitess.pem').write_text('junk')
        await_log(proxy, 'keeping the old certificates')
        WireClient(proxy).close()
        shutil.copy(revoked, self.keys / 'vitess.pem')
        await_log(proxy, 'it has been revoked')
        await_log(proxy, 'the new certificate is refused; trying the previous one')
        WireClient(proxy).close()
        client.ping()
        self.assertEqual(proxy.metric('sessions_resumed_total'), 0)

    def test_cells_that_share_an_ensemble_follow_its_new_id(self):
        self.top.init('--deployment', 'prod')
        machine, front = self.proxied_cell('zone1')
        self.top.tool('cell', 'add', 'more', '--cell-servers', machine.address,
                      '--cell-root', '/more', '--proxy-port', front.port)
        machine.tool('cells', 'adopt', 'prod', '--undo', '--yes')
        machine.tool('cells', 'adopt', 'prod', '--as', 'zone1', '--yes')
        self.top.tool('cells', 'adopt', 'prod', '--yes')
        WireClient(self.start_proxy()).close()
        self.assertEqual(self.name_at(front), 'zone1')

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
