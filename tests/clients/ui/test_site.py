"""The page's doors, what it does with markup, many tablets, and changes with --write."""

import http.client
import json
import os
import pathlib
import re
import socketserver
import tempfile
import threading
import time
import urllib.parse

from harness.awaiting import await_that
from harness.codes import Flags
from harness.server import Topod
from harness.wire import WireClient
from topoctl.text import SHELL_NAMES, UNPRINTABLE, pasted
from topoctl.tool import ToolCase, make_path, write_topology

from .site import PROMISED_S, PageCase

TABLETS = 5_000
MARKUP = '<img src=x onerror=alert(1)>'
KEYSPACE = '/vitess/global/keyspaces/'
PROMISED_LARGE_S = 2 * PROMISED_S


def znode(path, value=None, kind=None):
    """As `topoctl import` takes it."""
    if value is None:
        return {'path': path, 'encoding': 'null', 'value': None}
    return {'path': path, 'encoding': 'record', 'type': kind, 'value': value}


def many_tablets(cell):
    """A keyspace whose shards have five tablets each, all in one cell."""
    yield znode('')
    yield znode('/tablets')
    for uid in range(TABLETS):
        alias = f'{cell}-{uid:010}'
        yield znode(f'/tablets/{alias}')
        yield znode(f'/tablets/{alias}/Tablet', {
            'alias': {'cell': cell, 'uid': uid}, 'hostname': f'db{uid}.{cell}.example',
            'keyspace': 'events', 'shard': f'{uid // 5:04x}-', 'type': 'REPLICA'}, 'Tablet')


class Site(PageCase, ToolCase):

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.environment = {'TOPOCTL_SERVERS': cls.server.address}
        write_topology(cls.server)

    def ask(self, site, path, method='GET', **headers):
        """Status and text, as a program gets them that is no browser."""
        host = site.base.removeprefix('http://')
        connection = http.client.HTTPConnection(host, timeout=60)
        self.addCleanup(connection.close)
        connection.putrequest(method, path, skip_host='Host' in headers)
        for name, value in headers.items():
            connection.putheader(name, value)
        connection.endheaders()
        answer = connection.getresponse()
        return answer.status, answer.read().decode(), dict(answer.getheaders())

    def test_only_who_has_the_secret_comes_in(self):
        site = self.site('--write')
        entrance = site.address.removeprefix(site.base)
        status, _, headers = self.ask(site, entrance)
        self.assertEqual(status, 200)
        cookie = headers['Set-Cookie'].split(';')[0]
        self.assertNotIn(entrance.rsplit('/', 1)[1], str(headers))
        status, text, headers = self.ask(site, '/', Cookie=cookie)
        self.assertEqual((status, '<!doctype html>' in text), (200, True))
        self.assertIn("default-src 'none'; script-src 'self'", headers['Content-Security-Policy'])
        node = '/api/node?ensemble=global&path=/'
        await_that(lambda: self.ask(site, node, Cookie=cookie)[0] != 503, 'its session is there')
        self.assertEqual(self.ask(site, node, Cookie=cookie)[0], 200)
        for path, refused in ((entrance[:-1], {}), ('/', {}), ('/app.js', {}), (node, {}),
                              ('/api/events', {}),
                              (node, {'Cookie': cookie, 'Host': 'topo.example'}),
                              (node, {'Cookie': cookie, 'Origin': 'http://topo.example'})):
            with self.subTest(path=path, headers=refused):
                self.assertEqual(self.ask(site, path, **refused)[0], 403)
        self.assertEqual(self.ask(site, '/api/write', 'POST', Cookie=cookie)[0], 403)
        self.assertEqual(self.ask(site, '/api/write', 'POST', Cookie=cookie, Origin=site.base)[0],
                         400)
        read_only = self.site()
        self.assertEqual(self.ask(read_only, '/api/write', 'POST')[0], 405)
        self.assertEqual(read_only.close(), 128 + 15)

    def test_open_gives_the_browser_a_file_that_others_cannot_read(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix='browser-'))
        told = pathlib.Path(folder) / 'told'
        program = pathlib.Path(folder) / 'xdg-open'
        program.write_text(f'#!/bin/sh\necho "$1" > {told}.new && mv {told}.new {told}\n')
        program.chmod(0o700)
        # Of all folders, browsers from a snap see only this one.
        environment = self.environment | {'PATH': f'{folder}:{os.environ["PATH"]}',
                                          'HOME': folder}
        site = self.site('--open', environment=environment)
        page = self.browser.page()
        self.addCleanup(page.close)
        await_that(told.exists, 'it is opened')
        file = pathlib.Path(told.read_text().strip())
        self.assertEqual(file.parent, pathlib.Path(folder))
        self.assertFalse(file.name.startswith('.'))
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        page.open(f'file://{file}')
        page.await_that('document.querySelector("main") !== null')
        await_that(lambda: not file.exists(), 'who has come in needs it no more')
        site.close()

    def test_a_long_command_stays_on_one_line(self):
        server = self.enterContext(Topod())
        page = self.page(self.site('--servers', ','.join(12 * [server.address])))
        page.await_text('standalone')
        server.kill()
        page.await_text('topoctl doctor --servers')
        self.assertLess(page.ask('document.querySelector(".incident .command").offsetHeight'), 40)

    def test_servers_that_hold_several_topologies_are_shown_once(self):
        page = self.page(self.site('--servers', ','.join(12 * [self.server.address])))
        page.await_text('same servers as global')
        self.assertEqual(page.ask('document.querySelectorAll(".member").length'), 1)
        self.go(page, 'servers/zone1')
        page.await_text('global, zone1')
        page.await_that('document.querySelector(".charts ~ .causes") !== null')
        self.assertEqual(page.ask('document.querySelectorAll(".servers tbody").length'), 1)

    def test_latencies_are_means_where_no_record_is_told(self):
        server = self.enterContext(Topod(config={'4lw.commands.whitelist': 'mntr,conf'}))
        page = self.page(self.site(environment={'TOPOCTL_SERVERS': server.address}), 'servers')
        page.await_text('mean, until a quorum')
        page.await_text('These servers provide no flight recorder data')

    def test_what_was_before_the_page_began_is_shown_with_its_clients(self):
        server = self.enterContext(Topod())
        with WireClient(server) as client:
            client.auth('digest', f'{MARKUP}:secret'.encode())
            for _ in range(100):
                client.exists('/')
        await_that(lambda: MARKUP in (server.data_dir / 'record').read_text(), 'it is recorded')
        server.restart(graceful=False)
        page = self.page(self.site(environment={'TOPOCTL_SERVERS': server.address}), 'servers')
        page.await_text('p99, until a quorum')
        page.await_text('crashed or was killed')
        began = json.loads((server.data_dir / 'record').read_text().splitlines()[0])['t']
        day = time.strftime('%Y-%m-%d', time.gmtime(began // 1000))
        page.ask(f'''{{ const day = document.querySelector("input[type=date]");
                       day.value = "{day}"; day.dispatchEvent(new Event("change")); }}''')
        page.await_text('23:59')
        page.ask(f'import("/past.js").then(past => past.choose_minute({began + 1}))')
        page.await_text(f'127.0.0.1 digest:{MARKUP}')
        self.assertIsNone(page.ask('document.querySelector(".clients img")'))
        page.ask('document.querySelector(".plot").dispatchEvent(new MouseEvent("click"))')
        page.await_that('!document.querySelector(".clients").textContent.includes("digest")')
        saved = page.ask('fetch(document.querySelector(".download").href).then(it => it.text())')
        file = server.folder / 'saved'
        file.write_text(saved)
        self.assertIn('server.died', self.tool('doctor', '--record', file, '--since=-1h',
                                               '-o', 'json', code=7).out)

    def test_search_finds_names_and_decoded_values(self):
        page = self.page(self.site())

        def found(words):
            answer = page.ask(f'fetch("/api/search?words={words}").then(one => one.json())')
            return [one['path'].rsplit('/', 2)[-2] for one in answer['list']
                    if one['path'].endswith('/Tablet')]

        page.await_that('fetch("/api/search?words=tablet").then(one => one.json())'
                        '.then(one => one.count > 0)')
        self.assertEqual(set(found('%22primary%22')), {'zone1-0000000200'})
        self.assertEqual(set(found('0000000200%20PRIMARY')), {'zone1-0000000200'})
        self.assertEqual(found('primary%20nonsense'), [])
        # As the page itself writes it.
        self.assertEqual(set(found('zone1-200')), {'zone1-0000000200'})
        self.go(page, 'shards?zone1-200')
        page.await_text('1 of ')
        page.ask('''(() => {
            const search = document.getElementById("search");
            search.value = "zone1-200";
            search.dispatchEvent(new Event("input"));
        })()''')
        page.await_that('document.querySelector("#hits").innerText.includes("tablet")')

    def test_where_nobody_answers_the_page_comes_and_says_so(self):
        class Closing(socketserver.BaseRequestHandler):
            """Ends each connection at once."""

        mute = socketserver.ThreadingTCPServer(('127.0.0.1', 0), Closing)
        self.addCleanup(mute.server_close)
        threading.Thread(target=mute.serve_forever, daemon=True).start()
        self.addCleanup(mute.shutdown)
        address = f'127.0.0.1:{mute.server_address[1]}'
        page = self.page(self.site(environment={'TOPOCTL_SERVERS': address}))
        page.await_text('the ensemble: the only server is unavailable')
        self.go(page, 'servers')
        page.await_text(address)

    def test_markup_stays_text(self):
        shards = f'{KEYSPACE}{MARKUP}/shards/0/Shard'
        self.tool('put', f'{KEYSPACE}{MARKUP}/Keyspace', '{"durability_policy": "none"}', '--json',
                  '--create')
        self.tool('put', shards, '{"is_primary_serving": true}', '--json', '--create')
        self.tool('put', '/text', f'<script>alert(2)</script>{MARKUP}', '--create')
        self.addCleanup(self.tool, 'rm', '-r', f'{KEYSPACE}{MARKUP}')
        page = self.page(self.site(), 'shards')
        page.await_text(f'{MARKUP}/0')
        self.go(page, 'tree/global/text')
        page.await_text('<script>alert(2)</script>')
        self.assertEqual(page.ask('document.querySelectorAll("img, body script").length'), 0)

    def test_commands_can_be_pasted_and_unprintable_text_is_escaped(self):
        paths = [KEYSPACE + name for name in SHELL_NAMES]
        for path in paths:
            make_path(self.client(), path, 'left\u202eright'.encode())
            self.addCleanup(self.tool, 'rm', path)
        page = self.page(self.site())
        for path in paths:
            self.go(page, f'tree/global{urllib.parse.quote(path)}')
            page.await_that('document.querySelector(".command code") !== null')
            await_that(lambda: pasted(page.ask('document.querySelector(".command code").innerText'))
                       == ['topoctl', 'get', path], f'the command names {path!r}')
            page.await_text(r'left\xe2\x80\xaeright')
            self.assertNotRegex(page.text(), UNPRINTABLE)

    def test_advice_can_be_pasted(self):
        path = KEYSPACE + 'two  spaces $(touch pasted) `touch pasted`'
        make_path(self.client(), path)
        self.addCleanup(self.tool, 'rm', path)
        page = self.page(self.site())
        page.await_text('topoctl rm -r')
        command = re.search('topoctl rm -r.*', page.text())[0]
        self.assertEqual(pasted(command), ['topoctl', 'rm', '-r', path])

    def test_an_abandoned_lock_is_reported_and_its_name_fits(self):
        self.tool('put', f'/vitess/global/internal/named_locks/shop/{"move" * 40}/locks/1', 'vtctld')
        self.addCleanup(self.tool, 'rm', '-r', '/vitess/global/internal')
        page = self.page(self.site(), width=1400)
        fits = 'document.documentElement.scrollWidth <= innerWidth'
        page.await_text('the key has no lease')
        self.assertTrue(page.ask(fits))
        self.assertTrue(page.ask('document.querySelector(".held table").offsetWidth < 700'))
        self.go(page, 'locks')
        page.await_text('permanent')
        self.assertTrue(page.ask(fits))

    def test_a_reshard_shows_which_shards_serve(self):
        for shard, serves in {'0': True, '-80': False}.items():
            self.tool('put', f'{KEYSPACE}split/shards/{shard}/Shard', '--json',
                      json.dumps({'is_primary_serving': serves}))
        self.addCleanup(self.tool, 'rm', '-r', f'{KEYSPACE}split')
        page = self.page(self.site())
        page.await_text('not serving')
        self.go(page, 'shards')
        served = '/vitess/zone1/keyspaces/split'
        self.tool('put', f'{served}/SrvKeyspace', '--json', json.dumps({'partitions': [
            {'served_type': kind, 'shard_references': [{'name': shard}]}
            for kind, shard in {'PRIMARY': '0', 'REPLICA': '-80'}.items()]}))
        self.addCleanup(self.tool, 'rm', '-r', served)
        page.await_text('reads only')
        page.await_text('writes only')
        self.assertRegex(self.tool('shards', 'split').out, r'-80 .* replica.*\n.* primary')

    def test_long_names_can_be_told_apart(self):
        names = [f'a_name_that_is_long_and_begins_like_the_other_{end}' for end in ('one', 'two')]
        for name in names:
            self.tool('put', f'{KEYSPACE}{name}/shards/0/Shard', '{}', '--json', '--create')
            self.addCleanup(self.tool, 'rm', '-r', f'{KEYSPACE}{name}')
        site = self.site()
        for width in (400, 1600):
            page = self.page(site, 'shards', width=width)
            page.await_text('one/0')
            for name in names:
                # All that stands behind the part that may be cut is within its cell.
                self.assertTrue(page.ask(f'''(() => {{
                    const link = document.querySelector('a[title="{name}/0"]');
                    const end = document.createRange();
                    end.setStartAfter(link.querySelector(".start"));
                    end.setEndAfter(link.lastChild);
                    const place = end.getBoundingClientRect();
                    return end.toString().endsWith("{name[-3:]}/0") && place.width > 0 &&
                        place.right <= link.getBoundingClientRect().right + 1;
                }})()'''), (name, width))

    def test_thousands_of_tablets_appear_at_once(self):
        document = {'format': 'topoctl export 1', 'root': '/vitess/large', 'zxid': '0x0',
                    'znodes': list(many_tablets('large'))}
        self.tool('import', '-', '/vitess/large', stdin=json.dumps(document).encode())
        self.tool('cell', 'add', 'large', '--cell-servers', self.server.address, '--cell-root',
                  '/vitess/large')
        self.addCleanup(self.tool, 'cell', 'delete', 'large', '--force')
        site = self.site()
        self.page(site, 'shards').await_text('5,0')  # it has read them
        page = self.browser.page()
        self.addCleanup(page.close)
        page.open(site.address)
        page.await_that('location.pathname === "/"')
        page.ask('location.hash = "#/shards"')
        page.await_text('5,0', PROMISED_LARGE_S)

    def test_a_record_is_changed_only_if_it_is_what_was_seen(self):
        path = f'{KEYSPACE}customer/Keyspace'
        page = self.page(self.site('--write'), 'shards')
        # Before topoctl has read them it may have no session, and nothing to show but an error.
        page.await_text('customer/')
        self.go(page, f'tree/global{path}')

        def click(text):
            button = ('[...document.querySelectorAll("button")]'
                      f'.find(one => one.textContent.startsWith({json.dumps(text)}))')
            page.await_that(f'{button} !== undefined && !{button}.disabled')
            page.ask(f'{button}.click()')

        def edit(value):
            click('Edit')
            page.await_that('document.querySelector("textarea") !== null')
            page.ask(f'''(() => {{
                const area = document.querySelector("textarea");
                area.value = {json.dumps(json.dumps(value))};
                area.dispatchEvent(new Event("input"));
            }})()''')
            click('Review the change')

        edit({'durability_policy': 'semi_sync'})
        click('Write version')
        page.await_text('was written')
        self.assertEqual(json.loads(self.tool('get', path).out),
                         {'durability_policy': 'semi_sync'})
        page.await_text('"semi_sync"')
        edit({'durability_policy': 'none'})
        self.tool('put', path, '{"durability_policy": "cross_cell"}', '--json')
        page.await_text('Another client wrote version')
        self.assertEqual(json.loads(self.tool('get', path).out),
                         {'durability_policy': 'cross_cell'})


class WithoutVitess(PageCase, ToolCase):

    def setUp(self):
        super().setUp()
        self.environment = {'TOPOCTL_SERVERS': self.server.address}

    def test_locks_clients_and_sessions_are_shown_and_nothing_of_vitess(self):
        page = self.page(self.site())
        page.await_text('No locks are held')
        with self.client() as client:
            client.auth('digest', b'accountant:secret')
            make_path(client, '/services')
            client.create('/services/web-', flags=Flags.EPHEMERAL_SEQUENTIAL)
            make_path(client, '/billing/nightly')
            client.create('/billing/nightly/0a1b__lock__', flags=Flags.EPHEMERAL_SEQUENTIAL)
            session = f'{client.session_id:#x}'
            page.await_text(f'/billing/nightly was locked by session {session}')
            page.await_that('document.querySelector(".held").innerText.includes("/billing")')
            self.assertNotIn('/services', page.ask('document.querySelector(".below").innerText'))

            def busiest():
                client.get_children('/billing/nightly')
                return page.ask('document.querySelector(".busiest").innerText')

            await_that(lambda: {'127.0.0.1', '/billing/nightly'} <= set(busiest().split()), busiest)
            for view in 'overview', 'locks', 'servers', 'tree', 'history', 'sessions':
                self.go(page, view)
                # topoctl's own search for a topology may be among the busiest paths.
                self.assertNotRegex(page.text().replace('/vitess/global', '').replace('/vitess', ''),
                                    '(?i)vitess|keyspace|shard|global|topology')
            page.await_text('/billing/nightly/0a1b__lock__')
            self.assertRegex(page.text(), fr'{session}\s+\S+\s+digest:accountant')
            self.go(page, 'locks')
            # The page shows the login in place of a missing name, and otherwise beside the name.
            page.await_that('document.querySelector("td.who")?.innerText'
                            '.startsWith("digest:accountant")')
            client.create('/billing/nightly/2c3d__lock__', b'worker-2',
                          flags=Flags.EPHEMERAL_SEQUENTIAL)
            page.await_text('logged in as digest:accountant')
            self.assertRegex(page.text(), r'worker-2\s*logged in as digest:accountant')

    def test_a_znode_is_created_once_and_inherits_the_acl(self):
        self.tool('put', '/app', '')
        self.tool('acl', 'set', '/app', 'world:anyone:crw')
        page = self.page(self.site('--write'), 'tree/global/app')

        def create():
            page.await_text('Create a child')
            page.ask('[...document.querySelectorAll("button")]'
                     '.find(one => one.textContent === "Create a child").click()')
            page.await_text('Create the znode')
            page.ask('''for (const field of document.querySelectorAll("dialog input, textarea")) {
                field.value = field.tagName.toLowerCase();
                field.dispatchEvent(new Event("input"));
            }''')
            page.ask('document.querySelector("dialog form").requestSubmit()')

        create()
        page.await_text('/app/input was created')
        self.assertEqual(self.tool('get', '/app/input').out.strip(), 'textarea')
        self.assertIn('world:anyone:crw', self.tool('acl', 'get', '/app/input').out)
        page.ask('location.hash = "#/tree/global/app"')
        page.await_that('document.querySelector("aside[aria-label=\'/app\']") !== null')
        create()
        page.await_text('already exists')
        page.errors[:] = [error for error in page.errors if 'status of 409' not in error]


class Layout(PageCase, ToolCase):

    def test_long_tablet_ids_stay_legible_and_columns_and_axes_have_labels(self):
        self.environment = {'TOPOCTL_SERVERS': self.server.address}
        write_topology(self.server)
        for uid in range(2469782763, 2469782766):
            self.tool('put', '--json', f'/vitess/zone1/tablets/zone1-{uid}/Tablet', json.dumps({
                'alias': {'cell': 'zone1', 'uid': uid}, 'keyspace': 'customer', 'shard': '-80',
                'type': 'REPLICA'}))
        page = self.page(self.site(), 'shards/customer/-80', width=1440)
        page.await_text('…765')
        self.assertTrue(page.ask('[...document.querySelectorAll("a.tablet")]'
                                 '.every(one => one.scrollWidth <= one.clientWidth)'))
        self.assertEqual(page.ask('document.querySelector(".head").innerText').split()[:3],
                         ['Shard', 'Primary', 'Since'])
        self.go(page, 'servers')
        page.await_that('!!document.querySelector(".plot .level")')
        self.assertEqual(page.ask('document.querySelector(".chart:has(.level)")'
                                  '.querySelectorAll(".level, .span span").length'), 8)
