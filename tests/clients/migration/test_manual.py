"""Runs every command of migration.md as it is printed, on machines with the page's host names."""

import re
import subprocess
import unittest

from deployment.machines import CONNECT_WORKSTATION, HOSTS, SET_UP, Site
from external_programs import ETCD
from harness import keeper, network
from harness.awaiting import await_that
from harness.server import REPOSITORY, CurrentApache
from programs.driver import installed
from topoctl.tool import DEADLINE

PAGE = (REPOSITORY / 'conf/docs/migration.md').read_text()
PROMETHEUS = REPOSITORY / 'conf/prometheus'
OLD, NEW = ('a1', 'a2', 'a3'), ('b1', 'b2', 'b3')
# The operator works on topo1.
ALIASES = {'a1': 'old1', 'a2': 'old2', 'a3': 'old3', 'b1': 'topo1 old-etcd mon', 'b2': 'topo2',
           'b3': 'topo3'}
CONFIG = """dataDir=/var/lib/{product}
clientPort=2181
tickTime=2000
initLimit=60
syncLimit=30
admin.enableServer=false
server.1={host}1:2888:3888
server.2={host}2:2888:3888
server.3={host}3:2888:3888
"""
TOPOD_CONFIG = (CONFIG.format(product='topod', host='topo')
                + 'peerAuth=none\nmetricsProvider.httpPort=7000\nmaxTxnOps=50000\n')


def commands_of_page():
    found = {line for block in re.findall(r'```sh\n(.*?)```', PAGE, re.DOTALL)
             for line in block.splitlines()}
    found |= set(re.findall(r'`((?:topoctl|etcdctl|kill|curl|promtool) [^`]+)`', PAGE))
    # These only name a command.
    return found - {'topoctl restore', 'topoctl mirror'}


@unittest.skipUnless(network.available(), 'network namespaces need root')
class Manual(unittest.TestCase):

    def setUp(self):
        self.site = Site()
        self.addCleanup(self.site.close)
        self.unused = commands_of_page()
        hosts = '127.0.0.1 keeper1\n' + ''.join(
            f'{network.Network.address(HOSTS.index(host) + 1)} {names}\n'
            for host, names in ALIASES.items())
        for host in ALIASES:
            self.on(host, f"echo '{hosts}' >> /etc/hosts")
        self.on('b1', f'ln -s {installed(ETCD)}/bin/etcdctl /run/bin')

    def command(self, pattern):
        (found,) = [one for one in commands_of_page() if re.search(pattern, one)]
        self.unused.discard(found)
        return found

    def on(self, host, script, code=0):
        return self.site.run('ssh "$1" "$2"', host, f'set -eo pipefail\n{script}', code=code)

    def follow(self, pattern, code=0):
        return self.on('b1', self.command(pattern), code).out

    def await_success(self, host, script):
        await_that(lambda: self.on(host, script, None).code == 0,
                   lambda: script + self.on(host, 'tail /var/log/*', None).out, poll_s=0.1)

    def launch(self, host, name, command):
        self.on(host, f'{command} < /dev/null &> /var/log/{name} & echo $! > /run/{name}.pid')

    def stop(self, hosts, name):
        for host in hosts:
            self.on(host, f'systemctl stop {name}')

    def start_ensemble(self, hosts, name, command, config):
        for number, host in enumerate(hosts, 1):
            self.on(host, f"echo '{config}' > /run/zoo.cfg; mkdir -p /var/lib/{name}\n"
                          f'echo {number} > /var/lib/{name}/myid')
            self.launch(host, name, f'{command} /run/zoo.cfg')
        for host in hosts:
            self.await_success(host, 'topoctl ls /')

    def start_zookeeper(self):
        self.start_ensemble(OLD, 'zookeeper',
                            f"java -XX:TieredStopAtLevel=1 -cp '{CurrentApache.class_path}' "
                            'org.apache.zookeeper.server.quorum.QuorumPeerMain',
                            CONFIG.format(product='zookeeper', host='old'))

    def start_topod(self):
        self.start_ensemble(NEW, 'topod', 'topod --config', TOPOD_CONFIG)

    def carry(self, directory, source, target):
        self.site.run(f'ssh {source} tar -cSP {directory} | '
                      f'ssh {target} "rm -rf {directory}; tar -xP"')

    def await_value(self, servers, path, value):
        self.await_success('b1', f'[ "$(topoctl --servers {servers} get {path})" = {value} ]')

    def mirror(self, command, source, target, value):
        """Runs a mirror through a write, a comparison and its cut-over."""
        process = self.site.start('ssh', 'b1', f'echo $$; exec {command}', stdout=subprocess.PIPE)
        pid = process.stdout.readline().strip()
        self.assertTrue(any(' s behind' in line for line in process.stdout))
        self.on('b1', f'topoctl --servers {source} put /vitess/key {value}')
        self.on('b1', self.command('USR1').replace('PID', pid))
        self.assertIn('0 still do', next(line for line in process.stdout if 'compared' in line))
        self.on('b1', self.command('USR2').replace('PID', pid))
        self.assertEqual(process.wait(DEADLINE), 0)
        self.assertIn(' equals ', process.stdout.read())
        self.await_value(target, '/vitess/key', value)

    def test_every_command(self):
        self.zookeeper_offline()
        self.zookeeper_live()
        self.clickhouse_keeper()
        self.etcd()
        self.alerts()
        self.deployment()
        self.assertEqual(self.unused, set())

    def zookeeper_offline(self):
        self.start_zookeeper()
        self.on('a1', 'topoctl put /offline there')
        self.stop(OLD, 'zookeeper')
        newest = max(OLD, key=lambda host: int(
            re.search(r'zxid (0x\w+)', self.on(host, self.command('--check')).out)[1], 16))
        for number, host in enumerate(NEW, 1):
            self.carry('/var/lib/zookeeper', newest, host)
            self.on(host, self.command('--server-id').replace('id 1', f'id {number}'))
        self.start_topod()
        self.await_value('topo2', '/offline', 'there')
        self.on('b1', 'topoctl put /offline back')
        self.stop(NEW, 'topod')
        for old, new in zip(OLD, NEW):
            self.carry('/var/lib/topod', new, old)
            self.on(old, self.command('--to-zookeeper'))
            self.on(new, 'rm -r /var/lib/topod')
        self.start_zookeeper()
        self.await_value('old2', '/offline', 'back')

    def zookeeper_live(self):
        self.start_topod()
        self.on('a1', 'topoctl put /vitess/key first')
        self.mirror(self.command('mirror old1'), 'old1', 'topo1', 'there')
        self.mirror(self.command('--overwrite .* old1'), 'topo1', 'old1', 'back')
        self.on('b1', 'topoctl mirror --cut-over old1 topo1 /vitess\n'
                      'topoctl diff old1,old2/vitess topo1,topo2/vitess')
        self.assertIn('context', self.follow('help options'))
        self.on('b1', 'topoctl --servers topo1 save-context prod\n'
                      'topoctl --servers old1 save-context old')
        self.mirror(self.command('old: prod:'), 'old1', 'topo1', 'again')
        self.on('b1', 'rm -r .config; topoctl rm -r /vitess')
        self.stop(OLD, 'zookeeper')

    def clickhouse_keeper(self):
        """The embedded Keeper chooses its own port."""
        (self.site.folder / 'keeper.py').write_text(keeper.PROGRAM)
        self.launch('b1', 'keeper', ' '.join(keeper.python_with_chdb())
                    + f' {self.site.folder}/keeper.py /var/lib/keeper /run/port')
        self.await_success('b1', 'test -e /run/port')
        port = self.on('b1', 'cat /run/port').out.strip()
        there, back = (self.command(one).replace('9181', port) for one in ('9181 ', '9181$'))
        self.mirror(there, f'keeper1:{port}', 'topo1', 'there')
        self.mirror(back, 'topo1', f'keeper1:{port}', 'back')
        self.on('b1', 'topoctl rm -r /vitess')
        self.stop(['b1'], 'keeper')

    def start_etcd(self, host):
        self.launch(host, 'etcd', f'{ETCD}/bin/server --data-dir /var/lib/etcd --max-txn-ops=50000 '
                                  '--listen-client-urls http://0.0.0.0:2379 '
                                  '--advertise-client-urls http://old-etcd:2379')
        self.await_success(host, 'etcdctl put /vitess/key first')

    def hold_lock(self, endpoint):
        """Returns the lease."""
        etcdctl = f'etcdctl --endpoints={endpoint}'
        lease = self.on('b1', f'{etcdctl} lease grant 3600').out.split()[1]
        self.on('b1', f'{etcdctl} put --lease={lease} /vitess/locks/{lease} holder')
        return lease

    def etcd(self):
        self.start_etcd('b1')
        self.on('b1', 'etcdctl put /vitess2/key sibling')
        self.hold_lock('old-etcd:2379')
        self.launch('b1', 'mirror', self.command('mirror --endpoints=old'))
        self.on('b1', 'etcdctl put /vitess/gone soon')
        self.await_value('topo1', '/vitess/gone', 'soon')
        self.await_value('topo1', '/vitess/key', 'first')
        self.follow('get --prefix')
        self.assertIn('only-right  /locks', self.follow('topoctl diff', code=7))
        self.stop(['b1'], 'mirror')
        self.on('b1', 'etcdctl del /vitess/gone')
        self.follow('get --prefix')
        self.assertIn('only-right', self.follow('topoctl diff', code=7))
        self.follow('import --overwrite')
        self.follow('topoctl diff')

        self.on('b1', 'topoctl rm -r /vitess')
        self.follow('import vitess')
        self.follow('topoctl diff')

        self.on('b1', 'topoctl put /vitess/key back; etcdctl put /vitess/outdated x')
        lease = self.hold_lock('topo1:2181')
        self.follow('del --prefix')
        self.launch('b1', 'mirror', self.command('mirror --endpoints=topo'))
        self.await_success('b1', 'etcdctl get --prefix /vitess/locks | grep -x holder')
        self.follow('get --prefix')
        self.assertIn('only-left  /locks', self.follow('topoctl diff', code=7))
        self.on('b1', f'etcdctl --endpoints=topo1:2181 lease revoke {lease}')
        self.await_success('b1', f'{self.command("get --prefix")}\n{self.command("topoctl diff")}')
        self.on('b1', 'etcdctl get /vitess/key | grep -x back')

    def alerts(self):
        rules = (PROMETHEUS / 'topod_alerts.yml').read_text()
        for name in re.findall(r'`(Topod\w+)`', PAGE):
            self.assertIn(f'alert: {name}\n', rules)
        config = (PROMETHEUS / 'prometheus.yml').read_text().partition('  # Each `topoctl proxy')[0]
        (self.site.folder / 'topod_alerts.yml').write_text(rules)
        (self.site.folder / 'prometheus.yml').write_text(
            re.sub(r'zk(\d)\.example\.com', r'topo\1', config))
        self.launch('b1', 'prometheus', 'prometheus --storage.tsdb.path=/var/lib/prometheus '
                                        f'--config.file={self.site.folder}/prometheus.yml')
        self.await_success('b1', self.command('promtool') + """ | grep '"global"} => 3'""")
        self.assertIn('TopodNoLeader', self.follow('curl'))

    def deployment(self):
        """The flags for TLS and the commands for Vitess need one. vitess.test_migration runs the
        whole procedure with a real Vitess."""
        for host in ALIASES:
            self.site.install(host)
        self.site.run(SET_UP, '--create')
        self.site.run(CONNECT_WORKSTATION)
        self.on('g1', 'echo 127.0.0.1 old-etcd >> /etc/hosts; topoctl client app --out .')
        self.start_etcd('g1')
        flags = re.search('`(--dest-cacert.*?)`', PAGE)[1]
        command = self.command('mirror --endpoints=old').replace('topo1', 'g1')
        self.launch('g1', 'mirror', f'{command} {flags}')
        self.await_success('g1', 'topoctl get /vitess/key')
        self.assertIn('zone2', self.site.run(self.command('topoctl cells')).out)
        self.assertEqual(self.site.run(self.command('topoctl locks')).out, '')
        self.site.run(self.command('topoctl validate'))
