"""The last release's topoctl, proxy and members work beside today's, in a deployment with TLS."""

import os
from unittest import mock

from harness import earlier
from harness.awaiting import await_log, await_that
from harness.proxy import Proxy
from harness.wire import WireClient
from joining.machines import Counter, MachinesCase
from topoctl.tool import run_tool

CONFIG = '/zookeeper/config'


def server_lines(data):
    return [line for line in data.decode().splitlines() if line.startswith('server.')]


class ReleasedTools(MachinesCase):
    release = '0.3.0'

    def setUp(self):
        super().setUp()
        _, self.programs = earlier.build_or_skip(earlier.RELEASES[self.release])
        self.machines = [self.machine() for _ in range(3)]
        with self.released():
            line = self.machines[0].init('--deployment', 'prod', '--in-cell', 'east')
            for machine, cell in zip(self.machines[1:], ('west', 'north')):
                machine.join(line, '--in-cell', cell)
            self.app = self.files(self.machines[0], 'app')

    def released(self):
        return mock.patch.dict(os.environ, TOPOD=str(self.programs / earlier.TOPOD),
                               TOPOCTL=str(self.programs / earlier.TOPOCTL))

    def upgrade(self, *machines):
        for machine in machines:
            machine.restart_with()
            machine.tool('status', '--wait', 120)

    def proxy(self):
        return self.enterContext(Proxy(self.machines[0].address, '--tls-ca', self.app / 'ca.pem',
                                       '--tls-cert', self.app / 'app.pem'))

    def seen_by_topoctl(self):
        """The same from every member, with the operator's credentials and an application's."""
        seen = []
        for machine in self.machines:
            machine.tool('status', '--wait', 120)
            self.as_client(machine, self.app, 'status', '--wait', 120)
            self.assertNotIn('it belongs to', machine.tool('doctor', code=None).out)
            seen += [machine.tool('member', 'list', '-o', 'json').json,
                     self.as_client(machine, self.app, 'member', 'list', '-o', 'json').json,
                     machine.tool('client', 'other', '--out', self.folder / 'other',
                                  '-o', 'json').json['servers']]
        return seen

    def test_both_versions_of_topoctl_see_the_same_during_an_upgrade(self):
        with self.released():
            before = self.seen_by_topoctl()
        for machine in self.machines:
            self.assertEqual(self.seen_by_topoctl(), before)
            self.upgrade(machine)
            with self.released():
                self.assertEqual(self.seen_by_topoctl(), before)
        self.assertEqual(self.seen_by_topoctl(), before)

    def test_member_restart_upgrades_released_members_while_a_client_writes(self):
        counter = Counter(self.kazoo(self.machines, self.app, 'app'))
        for upgraded, machine in enumerate(self.machines, 1):
            machine.tool('member', 'restart')
            versions = [one['version'] for one in machine.tool('status', '-o', 'json').json]
            self.assertEqual(sum(earlier.VERSION in one for one in versions), upgraded, versions)
        count = counter.finish()
        self.assertEqual(self.machines[0].tool('get', '/count').out.strip(), count)

    def test_an_older_member_joins_and_leaves_and_the_others_keep_their_lines(self):
        self.upgrade(*self.machines)
        first, newcomer = self.machines[0], self.machine()
        before = first.tool('member', 'list', '--lines').out
        with self.released():
            newcomer.join(first.invite())
            self.assertIn(f';;{newcomer.address}\n', first.tool('member', 'list', '--lines').out)
            newcomer.tool('leave', '--yes')
        self.assertEqual(first.tool('member', 'list', '--lines').out, before)

    def test_only_a_direct_client_is_given_the_tls_addresses(self):
        self.upgrade(*self.machines)
        with self.released():
            proxy = self.proxy()
        direct = self.kazoo(self.machines, self.files(self.machines[0], 'direct'), 'direct')
        self.assertEqual([line.partition(';')[2] for line in server_lines(direct.get(CONFIG)[0])],
                         [machine.address for machine in self.machines])
        with WireClient(proxy) as client:
            lines = server_lines(client.get_data(CONFIG)[0])
        self.assertEqual([line.count(';') for line in lines], [0, 0, 0])

    def test_the_released_proxy_follows_today_s_members(self):
        self.upgrade(*self.machines)
        with self.released():
            proxy = self.proxy()
        with WireClient(proxy) as client:
            client.create('/before')
            self.machines[0].kill()
            await_that(lambda: proxy.member() != self.machines[0].address, 'another member')
            client.get_data('/before')

    def test_today_s_topoctl_sees_the_cells_of_older_members_through_the_proxy(self):
        proxy = self.proxy()
        self.assertEqual(run_tool('--servers', proxy.address, 'member', 'list', '--lines').out,
                         self.machines[0].tool('member', 'list', '--lines').out)
        with WireClient(proxy) as client:
            self.assertEqual(client.get_data(CONFIG)[0].count(b'server.'), 3)

    def test_an_older_leader_keeps_what_the_published_text_omits(self):
        first, second, _ = self.machines
        self.upgrade(first)
        first.tool('leader', 'move', 2)
        before = second.tool('member', 'list', '--lines').out
        admin = self.kazoo([first], self.files(first, 'alice', '--admin'), 'alice')
        admin.reconfig(None, None, admin.get(CONFIG)[0].decode())
        self.assertEqual(second.tool('member', 'list', '--lines').out, before)


class ToolsBeforeClientAddresses(ReleasedTools):
    release = '0.2.0'
    # This release takes every list of members literally.
    test_an_older_leader_keeps_what_the_published_text_omits = None

    def test_today_s_proxy_repairs_the_lines_of_older_members_and_warns_of_the_etcd_list(self):
        proxy = self.proxy()
        with WireClient(proxy) as client:
            lines = server_lines(client.get_data(CONFIG)[0])
        self.assertEqual([line.count(';') for line in lines], [0, 0, 0])
        await_log(proxy, 'AutoSyncInterval')
