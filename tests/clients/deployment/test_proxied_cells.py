"""Cells whose record names a proxy on Vitess's machines. No proxy runs, as on a workstation."""

import re
import urllib.error
import urllib.parse
import urllib.request

from harness.awaiting import await_that
from harness.server import LOOPBACK, Topod, free_port
from topoctl.text import pasted
from topoctl.tool import DEADLINE, run_tool

from .test_guards import REGISTRY, DeploymentCase


class ProxiedCase(DeploymentCase):

    def setUp(self):
        super().setUp()
        self.top.init('--deployment', 'prod')
        self.port = free_port()
        self.proxy = f'127.0.0.1:{self.port}'

    def record(self, cell='zone1'):
        (found,) = [one for one in self.top.tool('cells', '-o', 'json').json if one['cell'] == cell]
        return found['servers'], found['version']

    def registered(self, cell='zone1'):
        lines = map(str.split, self.top.tool('get', REGISTRY).out.splitlines())
        return {words[1]: words[4].split(',') for words in lines if words}.get(cell)

    def update(self, *more, cell='zone1', **named):
        return self.top.tool('cell', 'update', cell, *more, **named)


class Records(ProxiedCase):

    def setUp(self):
        super().setUp()
        self.zone1 = self.cell('zone1')

    def add(self, cell, *more, **named):
        return self.top.tool('cell', 'add', cell, '--cell-root', f'/vitess/{cell}', *more, **named)

    def test_only_a_change_of_the_record_asks_for_a_restart(self):
        self.assertIn('restart every Vitess process', self.update('--proxy-port', self.port).err)
        again = self.update('--proxy-port', self.port, '-o', 'json')
        self.assertEqual((again.json['done'], again.json['changed'], again.err),
                         ('updated', False, ''))
        self.update('--proxy-port', self.port, '--version', 0, code=6)
        renamed = f'localhost:{self.zone1.port}'
        moved = self.update('--proxy-port', self.port, '--cell-servers', renamed, '-o', 'json')
        self.assertEqual((moved.json['done'], moved.err), ('updated', ''))
        self.assertEqual((self.record(), self.registered()), ((self.proxy, 1), [renamed]))
        self.update('--cell-root', '/vitess/other')
        self.assertEqual((self.record(), self.registered()), ((self.proxy, 2), [renamed]))

    def test_the_proxy_is_not_dropped_by_mistake(self):
        self.update('--proxy-port', self.port)
        self.assertIn(f'add --proxy-port {self.port}',
                      self.update('--cell-servers', self.zone1.address, code=6).err)
        self.update('--cell-servers', self.zone1.address, '--force')
        self.assertEqual(self.record(), (self.zone1.address, 2))

    def test_a_port_belongs_to_one_ensemble(self):
        self.cell('zone2')
        self.update('--proxy-port', 2180, code=2)
        self.update('--proxy-port', self.zone1.port, code=6)
        self.update('--proxy-port', self.port)
        self.assertIn('cell zone1 uses port',
                      self.update('--proxy-port', self.port, cell='zone2', code=6).err)
        self.add('local', '--proxy-port', self.port, '--cell-servers', self.top.address, code=6)
        self.assertIsNone(self.registered('local'))
        self.add('twin', '--proxy-port', self.port, '--cell-servers', self.zone1.address)
        self.assertEqual(self.record('twin'), (self.proxy, 0))

    def test_a_new_record_needs_a_registered_cell(self):
        self.add('twin', code=2)
        self.assertIn('also give --cell-servers',
                      self.add('twin', '--proxy-port', self.port, code=2).err)
        options = ('--proxy-port', self.port, '--cell-servers', self.zone1.address)
        self.as_client(self.top, self.files(self.top, 'app'), 'cell', 'add', 'twin', *options,
                       '--cell-root', '/twin', code=5)
        outsider = self.machine()
        outsider.init('--authority', self.top.folder / 'authority.pem')
        self.add('twin', *options[:-1], outsider.address, code=6)
        self.assertIn('needs the registry', outsider.tool('cell', 'add', 'twin', *options,
                                                          '--cell-root', '/twin', code=2).err)
        self.top.tool('ls', '/vitess/global/cells/twin', code=4)
        for is_changed in (True, False):
            self.assertEqual(self.add('twin', *options, '--ensure', '-o', 'json').json['changed'],
                             is_changed)
        self.add('twin', *options[:-1], f'localhost:{self.zone1.port}', code=6)
        self.assertEqual(self.registered('twin'), [self.zone1.address])
        self.top.tool('rm', '-r', '/vitess/global/cells/twin')
        self.add('twin', '--proxy-port', self.port)
        self.assertEqual(self.record('twin'), (self.proxy, 0))

    def test_topoctl_reaches_the_cell_without_the_proxy(self):
        tablet = '/vitess/zone1/tablets/zone1-0000000001/Tablet'
        self.top.tool('cell', 'update', 'zone1', '--proxy-port', self.port)
        for address in (self.proxy, f'localhost:{self.port}'):
            self.top.tool('put', '--json', '/vitess/global/cells/zone1/CellInfo',
                          f'{{"server_address": "{address}", "root": "/vitess/zone1"}}')
            for command in (('validate',), ('cells', '--check'), ('locks',), ('status', '--cells'),
                            ('cells', 'sync'), ('cells', 'adopt', 'prod'),
                            ('backup', '--cells', self.folder / address),
                            ('--cell', 'zone1', 'backup', self.folder / f'{address}.topod')):
                self.top.tool(*command)
            found = self.top.tool('doctor', '--cells', '-o', 'json', code=None).json
            self.assertEqual([one for one in found if one['severity'] == 'problem'
                              or one['id'] == 'topology.invalid'], [])
            self.assertEqual(self.invite_cell('zone1', self.zone1, '--ensure').out, '')
            self.top.tool('--cell', 'zone1', 'put', '--json', tablet, '{}')
            self.assertEqual(len(self.top.tool('tablets', '-o', 'json').json), 1)
            self.top.tool('diff', 'zone1:', 'zone1:')
            self.zone1.tool('rm', '-r', '/vitess/zone1/tablets')
            self.assertEqual((self.record()[0], self.registered()), (address, [self.zone1.address]))

    def test_the_web_ui_reaches_the_cell_without_the_proxy(self):
        self.update('--proxy-port', self.port)
        self.zone1.tool('put', '/owner', 'the first zone')
        entrance = re.search(r'http://\S+', self.top.begin('ui').stdout.readline())[0]
        browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(),
                                              urllib.request.ProxyHandler({}))
        browser.open(entrance, timeout=DEADLINE).close()

        def owner():
            url = urllib.parse.urljoin(entrance, '/api/node?ensemble=zone1&path=/owner')
            try:
                with browser.open(url, timeout=DEADLINE) as answer:
                    return answer.read()
            except urllib.error.HTTPError as error:
                error.close()
                return None
        self.assertIn(b'the first zone', await_that(owner, 'the page reads the cell'))

    def test_the_advice_for_an_unreadable_cell_keeps_the_record(self):
        self.update('--proxy-port', self.port, '--cell-servers', f'{LOOPBACK}:{free_port()}',
                    '--force', '--request-timeout', 10)
        (finding,) = self.top.tool('validate', '-o', 'json', '--request-timeout', 10, code=7).json
        command = re.search('topoctl .*', finding['advice'])[0]
        self.top.tool(*pasted(command.replace('HOST:PORT,...', self.zone1.address))[1:])
        self.assertEqual(self.top.tool('validate', '-o', 'json').json, [])
        self.assertEqual(self.record(), (self.proxy, 1))

    def test_a_migrated_topology_names_the_old_servers_until_the_cell_is_updated(self):
        old = self.enterContext(Topod())
        run_tool('--servers', old.address, 'cell', 'add', 'zone1', '--cell-root', '/vitess/zone1',
                 '--cell-servers', f'{old.address},localhost:{old.port}')
        exported = run_tool('--servers', old.address, 'export', '/vitess/global').stdout
        self.top.tool('import', '--overwrite', '-', stdin=exported)
        self.assertIn(old.address, self.record()[0])
        self.update('--proxy-port', self.port)
        self.assertEqual((self.record()[0], self.registered()), (self.proxy, [self.zone1.address]))
        self.top.tool('validate')


class Replacing(ProxiedCase):

    def refreshed(self):
        return self.top.tool('cells', 'sync', '-o', 'json').json['refreshed']

    def test_the_registry_follows_the_members_and_the_record_stays(self):
        first, second, third, fourth = (self.machine() for _ in range(4))
        planned = [f'localhost:{second.port}', first.address, third.address]
        invite = ('invite', '--new-cell', 'zone1', '--cell-servers', ','.join(planned), '--ensure')
        self.create_cell(first, self.top.tool(*invite).stdout)
        self.update('--proxy-port', self.port)
        for machine in (second, third):
            self.assertEqual((self.refreshed(), self.registered()), ([], planned))
            machine.join(first.invite())
        self.assertEqual(self.refreshed(), [])

        fourth.join(second.invite('--replace', 1))
        first.kill()
        members = self.top.tool('--cell', 'zone1', 'status', '--wait', '-o', 'json').json
        self.assertEqual([one['id'] for one in members], [2, 3, 4])
        findings = self.top.tool('doctor', '--cells', '-q', code=None).out
        self.assertNotIn(first.address, findings)
        self.assertEqual(self.top.tool('validate', '-o', 'json').json, [])
        self.assertEqual([self.refreshed(), self.refreshed()], [['zone1'], []])
        self.assertEqual(self.registered(), [planned[0], third.address, fourth.address])
        self.assertEqual(self.record(), (self.proxy, 1))
        self.assertEqual(self.top.tool(*invite).out, '')
