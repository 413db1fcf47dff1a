"""ZooKeeper's current Java client, its parsers of the configuration, and zkCli."""

import os
import re
import subprocess

from external_programs import ZOOKEEPER
from topoctl.tool import DEADLINE

from . import case
from .java import jars, java_driver


class ConfigurationTests:

    def connect(self, hosts=None):
        return java_driver(self, 'ZooKeeperDriver', ZOOKEEPER, hosts or self.hosts,
                           flags=self.java_flags)

    def expected_config(self):
        return ' '.join([str(len(self.members)), *self.client_addresses()])

    def test_zookeeper_parses_the_configuration(self):
        self.assertEqual(self.connect().ask('config'), self.expected_config())


class Tests(ConfigurationTests):

    def test_operations_watches_and_multi(self):
        client = self.connect()
        self.assertEqual(client.ask('version'), '3.10.0')
        for command in ('checkOperations', 'checkWatches', 'checkMulti'):
            with self.subTest(command):
                client.ask(command)

    def test_zkcli_lists_the_client_addresses(self):
        # Debian's script puts JVMFLAGS last, so this class path replaces that of its own version.
        for name, flags in (('Debian', ''), ('current', f'-cp {jars(ZOOKEEPER)}:')):
            with self.subTest(name):
                done = subprocess.run(['bash', '-c', f'{self.zkcli_line} config -c'], text=True,
                                      env=os.environ | {'JVMFLAGS': flags}, capture_output=True,
                                      stdin=subprocess.DEVNULL, timeout=DEADLINE, check=False)
                self.assertEqual(done.returncode, 0, done.stderr[-4000:])
                self.assertNotIn('ConfigException', done.stderr)
                self.assertEqual('version=3.10.0' in done.stderr, name == 'current')
                (listed,) = re.findall(r'^[0-9a-f]+ (\S*)$', done.stdout, re.MULTILINE)
                self.assertEqual(sorted(re.findall('[^,]+', listed)), self.client_addresses())


class InCellsTests(ConfigurationTests):
    """Only an admin certificate may reconfigure, and only a deployment honours one."""

    init_options = ('--deployment', 'test')
    client_options = ('--admin',)
    cells = ('zone1', 'zone2', 'zone3')

    def test_zookeeper_parses_the_reply_of_reconfig(self):
        # The member that serves the client stays, so that the reply arrives.
        hosts, serving = self.one_way_in()
        staying = (serving, self.leader())
        leaving = next(member for member in self.members if member not in staying)
        reply = self.connect(hosts).ask('removeMember', self.status()[leaving.address]['id'])
        self.members.remove(leaving)
        self.assertEqual(reply, self.expected_config())


class Directly(Tests, case.Directly):
    pass


class BehindProxy(Tests, case.BehindProxy):
    pass


class InCellsDirectly(InCellsTests, case.Directly):

    def one_way_in(self):
        return self.members[0].address, self.members[0]


class InCellsBehindProxy(InCellsTests, case.BehindProxy):

    def one_way_in(self):
        return self.hosts, self.member_at(self.proxy.member())
