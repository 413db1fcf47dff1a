"""ZooKeeper as it is really installed: standalone, with dynamic members, TLS, SASL and ports."""

import json
import pathlib
import subprocess
import tarfile
import urllib.request

from external_programs import ZOOKEEPER_HTTP
from harness.awaiting import await_that
from harness.server import LOOPBACK, free_ports
from harness.wire import WireClient, four_letter
from topoctl.tool import run_tool

from .machines import CURRENT, POLL_S, TakeoverCase, all_znodes


class Standalone(TakeoverCase):

    def test_kafkas_properties_go_to_topod_and_back(self):
        server = self.machine()
        server.config = server.home / 'zookeeper.properties'
        server.jvm += ['-Dkafka.logs.dir=logs', '-Djute.maxbuffer=0x200000']
        server.configure({'tickTime': None, 'initLimit': None, 'syncLimit': None, 'colour': 'red',
                          '4lw.commands.whitelist': 'ruok, wchc', 'autopurge.purgeInterval': 1})
        self.boot([server])
        writer = self.writer([server])
        writer.client.create('/large', bytes(1_500_000))
        self.assertIn('--stop-command', server.takeover('prepare', server.config, code=2).err)
        found = server.prepare('-o', 'json').json
        self.assertEqual(len(found['changes']), 2, found)
        self.assertRegex(found['changes'][0], 'whitelist also allows .*mntr')
        self.assertRegex(found['changes'][1], 'colour is left out')

        self.switch([server])
        self.assertEqual(four_letter(server, 'ruok'), 'imok')
        writer.await_more()
        writer.client.set('/large', bytes(1_600_000))
        self.go_back([server])
        writer.await_more()
        self.assertEqual(len(writer.client.get('/large')[0]), 1_600_000)
        self.assert_nothing_lost(writer)

    def test_a_takeover_by_the_first_version_is_handed_back(self):
        """The sample has a machine after `start`, with placeholders in its text files."""
        server = self.machine()
        server.configure({})
        with tarfile.open(pathlib.Path(__file__).with_name('sample.tar.xz')) as archive:
            archive.extractall(self.folder)
        for path in filter(pathlib.Path.is_file, server.topod.iterdir()):
            path.write_text(path.read_text().replace('PORT', str(server.port))
                            .replace('FOLDER', str(self.folder)))
        self.go_back([server])
        with WireClient(server) as client:
            self.assertEqual([client.get_data(path)[0] for path in ('/before', '/after')],
                             [b'by ZooKeeper', b'by topod'])

    def test_a_ttl_node_needs_extended_types(self):
        server = self.standalone()
        overrides = self.folder / 'overrides'
        overrides.write_text('extendedTypesEnabled=true\n')
        server.prepare('--settings', overrides)
        self.switch([server])
        with WireClient(server) as client:
            client.create_ttl('/lease', 3_600_000)
        self.assertRegex(server.takeover('back', '--yes', code=6).err, '/lease is a TTL node')
        self.assertEqual(server.product(), 'topod')
        server.configure({'extendedTypesEnabled': 'true'})
        self.go_back([server])
        self.assertIn('/lease', all_znodes(server))

    def test_a_confined_certificate_is_refused_until_finish(self):
        server = self.standalone()
        server.prepare()
        self.switch([server])
        run_tool('init', '--secrets', self.folder / 'ca')
        server.kill('topod')
        config = server.topod / 'topod.cfg'
        config.write_text(config.read_text().replace('clientPort', 'secureClientPort')
                          + f'authorityFile={self.folder}/ca/authority.pem\n')
        server.takeover('start')
        issue = 'client', 'billing', '--prefix', '/billing', '--out', self.folder / 'billing'
        self.assertIn('takeover finish', server.tool(*issue, code=6).err)
        server.takeover('finish')
        server.tool(*issue)
        self.assertRegex(server.takeover('back', code=2).err, "revocations.*topod's CA")

    def test_the_http_ports_of_the_tarball_stay_and_jmx_is_listed(self):
        admin, metrics, jmx = free_ports(3)
        server = self.machine()
        server.class_path = f'{CURRENT}:{ZOOKEEPER_HTTP}/lib/*'
        server.jvm += [f'-Dcom.sun.management.jmxremote.{option}' for option in (
            f'port={jmx}', f'host={LOOPBACK}', 'authenticate=false', 'ssl=false')]
        server.jvm += ['-Dzookeeper.admin.enableServer=true']  # That was the default before 3.10.
        server.configure({
            'admin.enableServer': None, 'admin.serverPort': admin,
            'metricsProvider.httpPort': metrics,
            'metricsProvider.className':
                'org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider'})
        self.boot([server])

        def check_ports():
            with urllib.request.urlopen(f'http://{LOOPBACK}:{admin}/commands/mntr') as answer:
                self.assertEqual(json.load(answer)['server_state'], 'standalone')
            with urllib.request.urlopen(f'http://{LOOPBACK}:{metrics}/metrics') as answer:
                self.assertIn(b'\nznode_count ', answer.read())
        await_that(lambda: 'Started AdminServer' in (server.home / 'log').read_text(), server.logs)
        check_ports()
        self.assertRegex(server.prepare().out, f'(?s)AdminServer stays on port {admin}.*'
                                               f'port {metrics} stays.*close: .*{jmx}')
        self.switch([server])
        check_ports()


class Ensemble(TakeoverCase):

    def test_a_server_that_calls_itself_a_wildcard_gets_the_host_that_the_others_know(self):
        machines = [self.machine(number) for number in (1, 2, 3)]
        for machine in machines:
            (machine.data_dir / 'myid').write_text(str(machine.number))
            machine.configure({f'server.{one.number}': one.line().replace(
                LOOPBACK, '0.0.0.0' if one is machine else LOOPBACK) for one in machines})
        self.boot(machines)
        writer = self.writer(machines)
        self.prepare(machines)
        self.switch(machines)
        members = machines[0].tool('member', 'list', '--lines').out
        for machine in machines:
            self.assertIn(f'server.{machine.number}={machine.line()}', members)
        self.go_back(machines)
        self.assert_nothing_lost(writer)

    def test_five_voters_and_an_observer_with_a_dynamic_configuration(self):
        # The sessions of server 100 have ids like those of topod's local sessions.
        machines = *voters, observer = [self.machine(number) for number in (1, 2, 3, 4, 100, 6)]
        lines = ''.join(f'server.{one.number}='
                        f'{one.line("observer" if one is observer else "participant")};{one.port}\n'
                        for one in machines)
        for machine in machines:
            (machine.data_dir / 'myid').write_text(str(machine.number))
            (machine.home / 'members').write_text(lines + 'group.1=1:2:3:4:100\nweight.1=2\n')
            machine.configure({'clientPort': None, 'dynamicConfigFile': 'members',
                               'reconfigEnabled': 'true', 'dataLogDir': 'logs'})
        self.boot(machines)
        writers = [self.writer([machine]) for machine in (voters[0], voters[4], observer)]
        self.prepare(machines)

        self.switch(machines)
        members = observer.tool('member', 'list', '--lines').out
        self.assertRegex(members, r'(?s)server.6=[^\n]*observer.*weight.1=2')
        for writer in writers:
            writer.await_more()
        self.go_back(machines)
        for writer in writers:
            writer.await_more()

        self.switch(voters)
        self.assertIn('this server joins them', observer.takeover('start').out)
        for writer in writers:
            self.assert_nothing_lost(writer)


class Secured(TakeoverCase):

    class_path = CURRENT

    def make_stores(self):
        """Returns the settings of Java's own key stores, for clients and for the quorum."""
        def keytool(*words):
            subprocess.run(['keytool', '-J-XX:TieredStopAtLevel=1', '-noprompt',
                            '-storetype', 'JKS', '-storepass', 'secret1', '-alias', 'zk', *words],
                           cwd=self.folder, check=True, capture_output=True)
        keytool('-genkeypair', '-keystore', 'keys.jks', '-keyalg', 'EC', '-keypass', 'secret1',
                '-dname', 'CN=zk', '-ext', f'san=ip:{LOOPBACK},dns:localhost')
        keytool('-exportcert', '-keystore', 'keys.jks', '-rfc', '-file', 'ca.pem')
        keytool('-importcert', '-keystore', 'trust.jks', '-file', 'ca.pem')
        return {f'{port}{store}.{key}': value for port in ('ssl.', 'ssl.quorum.')
                for store, name in (('keyStore', 'keys.jks'), ('trustStore', 'trust.jks'))
                for key, value in (('location', f'../{name}'), ('password', 'secret1'))}

    def test_tls_and_sasl_continue_without_a_peer_secret(self):
        jaas = self.folder / 'jaas.conf'
        jaas.write_text('Server { org.apache.zookeeper.server.auth.DigestLoginModule required\n'
                        '  user_app="app-secret"; };\n')
        jaas.chmod(0o644)
        login = self.folder / 'login'
        login.write_text('sasl:app:app-secret\n')
        login.chmod(0o600)
        settings = self.make_stores() | {
            'sslQuorum': 'true', 'clientPort': None, 'sessionRequireClientSASLAuth': 'true',
            'serverCnxnFactory': 'org.apache.zookeeper.server.NettyServerCnxnFactory',
            'ssl.clientAuth': 'want', 'fips-mode': 'false',
            'authProvider.1': 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider'}
        machines = [self.machine(number) for number in (1, 2, 3)]
        for machine in machines:
            (machine.data_dir / 'myid').write_text(str(machine.number))
            machine.jvm.append(f'-Djava.security.auth.login.config={jaas}')
            machine.configure(settings | {'secureClientPort': machine.port}
                              | {f'server.{one.number}': one.line() for one in machines})
            machine.start_zookeeper()

        def as_app(machine, *words, **named):
            return run_tool('--servers', machine.address, '--tls-ca', self.folder / 'ca.pem',
                            '--auth-file', login, *words, **named)
        for machine in machines:
            await_that(lambda: 'Mode: ' in as_app(machine, 'four', 'srvr', code=None).out,
                       machine.logs, poll_s=POLL_S)
        as_app(machines[0], 'put', '/private', 'one', '--acl', 'sasl:app:cdrwa')
        for machine in machines:
            said = machine.prepare()
            self.assertRegex(said.out, r'(?s)jaas.conf is copied.*keys.jks is copied')
            self.assertNotRegex(said.out + said.err, 'peer secret|secret1|app-secret')

        self.on_all(machines, 'start')
        self.assertIn('topod', as_app(machines[1], 'four', 'srvr').out)
        self.assertEqual(as_app(machines[1], 'get', '/private').out.strip(), 'one')
        as_app(machines[1], 'put', '/private', 'two')
        run_tool('--servers', machines[1].address, '--tls-ca', self.folder / 'ca.pem', 'ls', '/',
                 code=5)
        rows = machines[2].tool('status', '-o', 'json').json
        self.assertCountEqual([row['role'] for row in rows], ['leader', 'follower', 'follower'])

        self.on_all(machines, 'back')
        self.assertEqual(as_app(machines[2], 'get', '/private').out.strip(), 'two')
        self.assertNotIn('topod', as_app(machines[2], 'four', 'srvr').out)
