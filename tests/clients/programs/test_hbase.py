"""HBase with two masters and two region servers, on the local file system."""

from external_programs import HBASE
from harness.server import LOOPBACK, free_port

from . import case
from .java import JavaServer, java_driver, jars
from .monitored import silence

PACKAGE = 'org.apache.hadoop.hbase'
JVM_FLAGS = [f'--add-opens=java.base/{package}=ALL-UNNAMED'
             for package in ('java.nio', 'sun.nio.ch', 'java.lang', 'jdk.internal.misc')]
SETTINGS = {
    'hbase.cluster.distributed': 'true',
    'hbase.wal.provider': 'filesystem',
    'hbase.unsafe.stream.capability.enforce': 'false',
    'hbase.master.info.port': -1,
    'hbase.regionserver.info.port': -1,
    'hbase.master.hostname': LOOPBACK,
    'hbase.master.ipc.address': LOOPBACK,
    'hbase.unsafe.regionserver.hostname': LOOPBACK,
    'hbase.regionserver.ipc.address': LOOPBACK,
    'hbase.master.wait.on.regionservers.mintostart': 2,
}


class HBaseServer(JavaServer):

    name = 'hbase'

    def __init__(self, site, flags):
        super().__init__()
        self.port, self.site, self.flags = free_port(), site, flags

    def _prepare(self):
        # The last class path counts, and HBase reads its settings from there.
        flags = [*self.flags, f'-Dport={self.port}']
        return self.java(HBASE, flags, '-cp', f'{self.site.parent}:{jars(HBASE)}',
                         f'{PACKAGE}.{self.main_class}', 'start')


class Master(HBaseServer):
    main_class = 'master.HMaster'
    started = 'Adding backup master ZNode'


class RegionServer(HBaseServer):
    main_class = 'regionserver.HRegionServer'
    started = 'Serving as'


class Tests:

    def write_site(self):
        settings = SETTINGS | {
            'hbase.zookeeper.quorum': self.hosts,
            'hbase.rootdir': (self.folder / 'hbase').as_uri(),
            'hbase.master.port': '${port}',
            'hbase.regionserver.port': '${port}'}
        site = self.folder / 'hbase-site.xml'
        site.write_text('<configuration>{}</configuration>'.format(''.join(
            f'<property><name>{name}</name><value>{value}</value></property>'
            for name, value in settings.items())))
        return site

    @case.unpaused
    def test_a_rolling_restart_is_silent_and_the_standby_takes_over_after_a_failover(self):
        site, flags = self.write_site(), [*JVM_FLAGS, *self.java_flags]
        with silence(self) as restart_members:
            active, *_, standby = (self.start(kind(site, flags))
                                   for kind in (Master, RegionServer, RegionServer, Master))
            client = java_driver(self, 'HBaseDriver', HBASE, site,
                                 flags=[*flags, f'-Djava.io.tmpdir={self.folder}'])
            client.await_result(f'{active.port} 1 2', 'servers')
            client.ask('createTable', 'before')
            client.ask('put', 'before', 'one')
            restart_members()
            client.ask('createTable', 'between')
            self.assertEqual(client.ask('servers'), f'{active.port} 1 2')
        self.assertEqual(len(self.members[0].tool('ls', '/hbase/rs', '-o', 'json').json), 2)
        self.assertEqual(self.members[0].tool('locks', '/hbase', '-o', 'json').json, [])

        self.kill(self.leader())

        active.stop()
        client.await_result(f'{standby.port} 0 2', 'servers')
        client.ask('createTable', 'after')
        client.ask('put', 'after', 'two')
        for table, value in (('before', 'one'), ('after', 'two')):
            self.assertEqual(client.ask('get', table), value)

    def start(self, server):
        """The server is killed in the end, because a graceful stop waits for the others."""
        self.addCleanup(server.close)
        return server.start()


class Directly(Tests, case.Directly):
    pass


class BehindProxy(Tests, case.BehindProxy):
    pass


class Confined(Tests, case.Directly):
    client_options = ('--prefix', '/hbase')
