"""Debian's ZooKeeper under systemd is replaced as the manual says, and through power failures."""

import json
import pathlib
import subprocess
import sys
import unittest

from deployment.machines import manual
from harness.awaiting import await_that
from topoctl.tool import DEADLINE, OF_THE_MACHINE

from .site import POLL_S, PROGRAMS, BootedSite

PAGE = 'replacing-zookeeper.md'
HOSTS = ('zk1', 'zk2', 'zk3')
WRITER = pathlib.Path(__file__).with_name('takeover_writer.py')
# The unit `broker` requires ZooKeeper's, as Kafka's does. The JAAS file is ZooKeeper's alone.
CONFIGURE = r"""
systemctl stop zookeeper
cd /etc/zookeeper/conf
hostname | tr -d zk > myid
printf '%s\n' tickTime=2000 initLimit=30 syncLimit=10 maxSessionTimeout=600000 clientPort=2181 \
  dataDir=/var/lib/zookeeper server.1=zk1:2888:3888 server.2=zk2:2888:3888 \
  server.3=zk3:2888:3888 > zoo.cfg
echo 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_app="x"; };' |
  install -m 600 -o zookeeper /dev/stdin jaas.conf
login=-Djava.security.auth.login.config=/etc/zookeeper/conf/jaas.conf
echo "JAVA_OPTS='-Xmx256m -XX:TieredStopAtLevel=1 $login'" >> /etc/default/zookeeper
printf '%s\n' '[Unit]' Requires=zookeeper.service After=zookeeper.service '[Service]' \
  'ExecStart=tail -f /dev/null' '[Install]' WantedBy=multi-user.target \
  > /etc/systemd/system/broker.service
systemctl enable --now broker
"""
# topoctl is killed at its first use of each of these paths, and the power is cut.
FENCE = '/var/lib/zookeeper/version-2/log.7fffffffffffffff'
START_STEPS = (f'{FENCE}.new', '/var/lib/zookeeper/version-2/currentEpoch',
               '/var/lib/topod/restored.new', '/var/lib/topod/tree.1/data.mdb',
               '/etc/systemd/system')
BACK_STEPS = ('/var/lib/zookeeper/version-2/from-topod.new/acceptedEpoch.new',
              '/etc/topod/topod.cfg.returned', '/var/lib/topod/returned-1',
              '/var/lib/zookeeper/version-2/before-topod.new',
              '/var/lib/zookeeper/version-2/from-topod.ready/currentEpoch', f'{FENCE}.new')


class TakeoverCase(unittest.TestCase):

    def setUp(self):
        self.site = BootedSite(dict.fromkeys(HOSTS, CONFIGURE),
                               programs=f'{PROGRAMS} zookeeperd strace')
        self.addCleanup(self.site.close)
        self.site.install(*HOSTS)
        self.await_products('zookeeper')
        self.writer = self.site.start(sys.executable, WRITER, ','.join(HOSTS),
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.assert_nothing_lost()
        self.site.run('cp /run/site/files/topod_*.deb .')
        self.follow('1. Install the package')
        self.prepared = self.follow('2. Prepare')

    def follow(self, heading):
        """Runs the blocks of a section, and returns their output."""
        return ''.join(self.site.run(f'exec 2>&1\n{block}').out for block in manual(heading, PAGE))

    def products(self):
        answers = [self.site.run('topoctl --servers $1 four srvr', host, code=None).out
                   for host in HOSTS]
        return [None if 'Mode: ' not in one else 'topod' if 'topod' in one else 'zookeeper'
                for one in answers]

    def await_products(self, product):
        await_that(lambda: self.products() == [product] * len(HOSTS),
                   lambda: f'{product} serves, not {self.products()}: {self.logs()}', poll_s=POLL_S)

    def logs(self):
        script = 'hostname; tail /var/log/topod/takeover.log'
        return ''.join(self.site.on(host, script, code=None).out for host in HOSTS)

    def assert_nothing_lost(self):
        """The writer has its first session and every acknowledged write, and has written again."""
        print(file=self.writer.stdin, flush=True)
        self.assertEqual(self.writer.stdout.readline(), 'ok\n')

    def reboot(self, *hosts):
        self.site.power_off(*hosts)
        self.site.power_on(*hosts)
        for host in hosts:
            self.site.on(host, 'systemctl is-system-running --wait', code=None)


class Manual(TakeoverCase):

    def brokers(self):
        script = 'systemctl is-active broker; systemctl show -p MainPID broker'
        return [self.site.on(host, script).out for host in HOSTS]

    def test_every_command_of_the_page(self):
        self.assertIn('systemctl stop zookeeper.service', self.prepared)
        self.assertIn('jaas.conf is copied', self.prepared)
        brokers = self.brokers()
        self.assertEqual(self.follow('3. Switch').count("after ZooKeeper's stop"), 3, self.logs())
        self.assertEqual(self.brokers(), brokers)
        self.assert_nothing_lost()
        self.assertIn('znode_count', self.follow('4. Dashboards and alerts').split())
        self.site.on('zk1', 'systemctl is-enabled topod-backup@topod.timer')
        self.site.on('zk1', 'systemctl start topod-backup@topod')
        self.assertEqual(self.site.on('zk2', 'topoctl get /protected').out.strip(), 'secret')

        self.reboot(*HOSTS)
        self.await_products('topod')
        self.site.on('zk1', 'systemctl restart zookeeper; ! pgrep java')
        self.site.on('zk1', 'systemctl mask zookeeper')
        self.assertIn('unmask that unit', self.site.on('zk1', 'topoctl takeover back', code=6).err)
        self.site.on('zk1', 'systemctl unmask zookeeper')
        brokers = self.brokers()
        self.assertIn('ZooKeeper serves', self.follow('Going back'), self.logs())
        self.await_products('zookeeper')
        self.assertEqual(self.brokers(), brokers)
        self.assert_nothing_lost()
        self.reboot(*HOSTS)
        self.await_products('zookeeper')
        self.site.on('zk1', '! systemctl is-enabled topod topod-backup@topod.timer')

        self.follow('3. Switch')
        self.assertIn('is finished', self.follow('5. Finish'))
        accept_tls, close_plain_ports = manual('6. Turn on TLS', PAGE)
        self.site.run(accept_tls)
        self.assert_nothing_lost()
        # Doctor reports plain text on a TLS port, so the writer ends first and the probe is last.
        self.writer.communicate(timeout=DEADLINE)
        self.assertEqual(self.writer.returncode, 0)
        self.site.run(close_plain_ports)
        self.site.run('scp -r zk1:app .')
        self.site.run('topoctl --servers zk2 --tls-ca app/ca.pem --tls-cert app/app.pem ls /load')
        found = json.loads(self.site.on('zk3', 'topoctl doctor -q -o json', code=None).out)
        self.assertEqual([one for one in found if one['id'] not in OF_THE_MACHINE], [])
        self.assertEqual(self.products(), [None] * 3)


class PowerFailures(TakeoverCase):

    def begin(self, host, verb, within=''):
        return self.site.start('ssh', host, f'{within} topoctl takeover {verb}',
                               stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT)

    def cut_power_at(self, verb, path, hosts):
        """The command runs on all machines, and `hosts` lose power when it reaches the path."""
        print(f'{hosts} lose power in {verb}, at {path}')
        trace = f'strace -o /dev/null -P {path} -e trace=%file -e inject=%file:signal=KILL'
        running = {host: self.begin(host, verb, trace if host in hosts else '') for host in HOSTS}
        for host in hosts:
            said = running[host].stdout.read()
            self.assertIn(running[host].wait(), (137, 255), said)
        self.reboot(*hosts)
        for command in running.values():
            command.wait()
        for host in HOSTS:
            self.site.on(host, '! { pgrep java && pgrep -x topod; }')
        self.assertFalse({'topod', 'zookeeper'} <= set(self.products()))

    def on_all(self, verb, product):
        running = [self.begin(host, verb) for host in HOSTS]
        said = [command.stdout.read() for command in running]
        self.assertEqual([command.wait() for command in running], [0] * len(HOSTS), said)
        self.await_products(product)
        self.assert_nothing_lost()


class PowerFailsInStart(PowerFailures):

    def test_at_each_step_on_one_machine_or_on_all(self):
        for number, path in enumerate(START_STEPS):
            self.cut_power_at('start', path, HOSTS[:1] if number % 2 else HOSTS)
            self.on_all('start', 'topod')
            self.on_all('back', 'zookeeper')
        self.cut_power_at('start', START_STEPS[2], HOSTS)
        self.on_all('abort', 'zookeeper')


class PowerFailsInBack(PowerFailures):

    def test_at_each_step_on_one_machine_or_on_all(self):
        for number, path in enumerate(BACK_STEPS):
            self.on_all('start', 'topod')
            self.cut_power_at('back', path, HOSTS[:1] if number % 2 else HOSTS)
            self.on_all('back', 'zookeeper')
