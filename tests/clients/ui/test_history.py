"""Finding and undoing a mistake in a browser, on a machine that is no member of the ensemble."""

import http.server
import json
import shlex
import subprocess
import threading
import urllib.parse

from deployment.test_guards import DeploymentCase
from harness.awaiting import await_that
from kazoo.security import make_acl, make_digest_acl
from topoctl.tool import DEADLINE, vitess_records

from .site import PageCase

KEYSPACES = '/vitess/global/keyspaces'
KEYSPACE = f'{KEYSPACES}/customer'
MARKUP = '<img src=x onerror=alert(1)>'
NEWEST = 'document.querySelector(".group")'
DELETES = '[...document.querySelectorAll(".group:has(.operation.delete)")]'
APPLY = 'document.querySelector("dialog .danger")'


class Neighbour(threading.Thread):
    """A client that keeps creating and updating znodes beside the keyspace."""

    def __init__(self, client):
        super().__init__(daemon=True)
        self.client = client
        self.count = 0
        self.failure = None
        self._stopping = threading.Event()
        client.create(f'{KEYSPACES}/busy', b'0')
        self.start()

    def run(self):
        try:
            while not self._stopping.is_set():
                self.client.delete(self.client.create(f'{KEYSPACES}/new-', sequence=True))
                self.client.set(f'{KEYSPACES}/busy', b'%d' % (self.count + 1))
                self.count += 1
                self._stopping.wait(0.05)
        except Exception as error:
            self.failure = error

    def await_write(self):
        seen = self.count
        await_that(lambda: self.count > seen + 1 or self.failure, 'the neighbour writes')
        if self.failure:
            raise self.failure

    def stop(self):
        self._stopping.set()
        self.join(DEADLINE)


class EmptyPage(http.server.BaseHTTPRequestHandler):

    def do_GET(self):
        self.send_response(200)
        self.send_header('Content-Type', 'text/html')
        self.end_headers()
        self.wfile.write(b'<!doctype html><body>another site</body>')

    def log_message(self, *_):
        pass


class HistoryCase(PageCase, DeploymentCase):

    def setUp(self):
        super().setUp()
        self.line = self.top.init('--deployment', 'prod')
        self.top.await_history()
        self.environment = self.workstation('alice', '--admin')
        self.vtctld = self.client('vtctld')
        for path, data in vitess_records().items():
            if path.startswith(KEYSPACES):
                self.vtctld.create(path, data, makepath=True)

    def cell(self, name):
        machine = super().cell(name)
        machine.await_history()
        return machine

    def workstation(self, name, *access):
        """The environment of a user who has a context and a certificate, but no member's files."""
        files = self.files(self.top, name, *access)
        environment = {'HOME': str(self.folder / f'home-{name}')}
        (self.folder / f'home-{name}').mkdir()
        self.as_client(self.top, files, 'save-context', 'work', env=environment)
        return environment

    def client(self, name, machine=None):
        return self.kazoo([machine or self.top], self.files(self.top, name), name)

    def click(self, page, title, within='document'):
        button = (f'[...{within}.querySelectorAll("button")]'
                  f'.find(one => one.textContent.startsWith({json.dumps(title)}))')
        page.await_that(f'{button} !== undefined && !{button}.disabled')
        page.ask(f'{button}.click()')

    def await_in(self, page, element, text):
        page.await_that(f'{element}.innerText.includes({json.dumps(text)})')

    def await_plan(self, page, text):
        self.await_in(page, 'document.querySelector("dialog")', text)

    def apply_plan(self, page):
        self.click(page, 'Apply the plan')
        page.await_that('!document.querySelector("dialog") && !!document.querySelector(".said")')

    def expect_status(self, page, status):
        """Chromium logs each refused request as an error."""
        others = [error for error in page.errors if f'status of {status}' not in error]
        self.assertNotEqual(others, page.errors)
        page.errors[:] = others

    def delete_keyspace(self, client):
        """One transaction is one entry of the timeline, however slow the machine is."""
        transaction = client.transaction()
        for path in sorted(self.tool('find', KEYSPACE).out.split(), reverse=True):
            transaction.delete(path)
        self.assertEqual(set(transaction.commit()), {True})

    def export(self):
        return [(one['path'], one.get('value'), one['acl'])
                for one in self.tool('export', KEYSPACE).json['znodes']]


class Undo(HistoryCase):

    def test_a_deleted_keyspace_is_attributed_and_comes_back_while_others_write(self):
        for _ in range(2):
            self.machine().join(self.line)
        before = self.export()
        page = self.page(self.site('--write'), 'shards/customer')
        page.await_that('document.title.endsWith("prod: Shards")')
        page.await_text('Durability')
        neighbour = Neighbour(self.client('vtorc'))
        self.addCleanup(neighbour.stop)
        self.client('cleanup-job').delete(KEYSPACE, recursive=True)

        page.await_text('The keyspace was not found')
        self.click(page, 'Show the history')
        self.await_in(page, NEWEST, 'x509:CN=cleanup-job')
        page.ask('document.querySelectorAll("[aria-expanded=false].expand")'
                 '.forEach(one => one.click())')
        page.await_text('-   "is_primary_serving": true')

        # The deletes are one entry, unless the machine has stalled for seconds between two of them.
        for entry in range(page.ask(f'{DELETES}.length')):
            page.await_that(f'{DELETES}.length > 0')
            self.click(page, 'Undo', f'{DELETES}[{entry}]')
            self.await_plan(page, KEYSPACE)
            neighbour.await_write()
            self.apply_plan(page)
        self.assertEqual(self.export(), before)
        page.await_text('Durability')
        self.await_in(page, NEWEST, 'x509:CN=alice')
        self.go(page, 'shards/customer/-80')
        page.await_text('Reparenting')
        self.click(page, 'Show the history')
        self.await_in(page, NEWEST, '+   "is_primary_serving": true')

        neighbour.await_write()
        neighbour.stop()
        self.assertEqual(self.tool('get', f'{KEYSPACES}/busy').out.strip(), str(neighbour.count))

    def test_a_conflict_names_the_later_author_and_can_be_skipped(self):
        for name in 'ab':
            self.vtctld.create(f'/app/{name}', b'good', makepath=True)
        script = self.client('script').transaction()
        for name in 'ab':
            script.set_data(f'/app/{name}', b'bad')
        script.commit()
        page = self.page(self.site('--write'), 'history/global/app')
        self.await_in(page, NEWEST, 'x509:CN=script')
        self.click(page, 'Undo', NEWEST)
        self.await_plan(page, '2 steps')
        self.await_plan(page, '+ good')

        self.client('bob').set('/app/b', b'repaired')
        self.click(page, 'Apply the plan')
        self.await_in(page, 'document.querySelector("dialog .conflicts")', 'x509:CN=bob')
        self.expect_status(page, 409)
        self.assertTrue(page.ask(f'{APPLY}.disabled'))
        self.assertEqual(self.vtctld.get('/app/a')[0], b'bad')

        page.ask('document.querySelector("dialog input").click()')
        self.apply_plan(page)
        self.assertEqual([self.vtctld.get(f'/app/{name}')[0] for name in 'ab'],
                         [b'good', b'repaired'])

    def test_a_znode_of_a_cell_has_its_acl_stat_and_history(self):
        client = self.client('vttablet', self.cell('zone1'))
        secret = make_digest_acl('carol', 'password', all=True)
        client.create('/note', b'first', acl=[make_acl('world', 'anyone', all=True), secret])
        stat = client.set('/note', b'second')
        page = self.page(self.site('--write'))
        page.await_that('document.querySelectorAll(".member").length === 2')
        self.go(page, 'tree/zone1/note')
        self.await_in(page, 'document.querySelector(".acl")', 'carol')
        self.assertRegex(page.text(), rf'mzxid\s+{stat.mzxid:#x}\n(?s:.*)aversion\s+0\n')
        self.assertFalse(page.ask(
            'performance.getEntriesByType("resource").some(one => one.name.includes("/api/hist"))'))

        self.click(page, 'Show the history')
        self.await_in(page, NEWEST, 'x509:CN=vttablet')
        self.await_in(page, NEWEST, '- first')
        self.assertNotIn(secret.id.id.split(':')[1], page.ask('document.body.textContent'))
        self.click(page, 'Undo', NEWEST)
        self.apply_plan(page)
        self.assertEqual(client.get('/note')[0], b'first')

    def test_the_path_box_takes_an_etcd_key(self):
        self.vtctld.create('/%%etcd/stolon/cluster', b'keeper', makepath=True)
        page = self.page(self.site(), 'history')
        self.await_in(page, NEWEST, '/vitess/global')
        page.ask('document.querySelector("input[name=path]").value = "stolon/cluster";'
                 'document.querySelector("form.tools").requestSubmit()')
        self.await_in(page, NEWEST, '+ keeper')
        self.assertIn('/%%etcd/stolon/cluster', page.ask(f'{NEWEST}.innerText'))

    def test_without_write_the_page_shows_a_command_that_works(self):
        before = self.export()
        self.client('cleanup-job', self.cell('zone1')).create('/vitess/zone1/stray', makepath=True)
        self.delete_keyspace(self.client('cleanup-job'))
        page = self.page(self.site(), width=400)
        page.await_that('document.querySelectorAll(".member").length === 2')
        for view, path in (('history', KEYSPACE), ('history/zone1', '/vitess/zone1/stray')):
            self.go(page, view)
            self.await_in(page, NEWEST, path)
            self.assertLessEqual(page.ask('document.querySelector(".view").scrollWidth'), 400)
            self.assertIsNone(page.ask('document.querySelector(".undo")'))
            command = shlex.split(page.ask(f'{NEWEST}.querySelector(".command code").innerText'))
            self.tool(*command[1:], '--yes')
        self.assertEqual(self.export(), before)
        self.tool('--cell', 'zone1', 'stat', '/vitess/zone1/stray', code=4)


class Guards(HistoryCase):

    def client_named(self, subject):
        """`topoctl client` refuses such a name, so openssl signs it with the ensemble's CA."""
        files = self.files(self.top, 'odd')
        authority = self.top.folder / 'authority.pem'
        made = subprocess.run(
            ['openssl', 'req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256',
             '-noenc', '-keyout', '-', '-subj', f'/CN={subject}', '-CA', authority,
             '-CAkey', authority, '-addext', 'basicConstraints=CA:FALSE'],
            capture_output=True, check=True, timeout=DEADLINE)
        (files / 'odd.pem').write_bytes(made.stdout)
        return self.kazoo([self.top], files, 'odd')

    def test_markup_in_names_values_and_certificates_stays_text(self):
        path, value = f'/{MARKUP}', f'<script>alert(2)</script>{MARKUP}'
        self.vtctld.create(path, b'plain')
        self.vtctld.set(path, value.encode())
        self.client_named(MARKUP).set(path, b'later')
        page = self.page(self.site('--write'), f'history/global{urllib.parse.quote(path)}')
        self.await_in(page, NEWEST, f'- {value}')
        self.await_in(page, NEWEST, path)
        author = page.ask(f'{NEWEST}.querySelector(".author").innerText')
        self.assertIn(MARKUP, author.replace('\\', ''))
        self.click(page, 'Undo', NEWEST)
        self.await_plan(page, f'+ {value}')
        self.assertEqual(page.ask('document.querySelectorAll("img, body script").length'), 0)
        self.click(page, 'Close')
        page.await_that('!document.querySelector("dialog")')
        self.click(page, 'Undo', 'document.querySelectorAll(".group")[1]')
        self.await_in(page, 'document.querySelector("dialog .conflicts")', 'onerror')
        self.assertEqual(page.ask('document.querySelectorAll("img, body script").length'), 0)

    def test_the_plan_lists_the_step_that_restores_the_count_of_a_queue(self):
        queue = f'{KEYSPACES}/queue'
        self.vtctld.create(queue)
        for _ in range(3):
            self.vtctld.delete(self.vtctld.create(f'{queue}/job-', sequence=True))
        transaction = self.client('cleaner').transaction()
        transaction.delete(self.vtctld.create(f'{queue}/job-', sequence=True))
        transaction.delete(queue)
        transaction.commit()
        page = self.page(self.site('--write'), f'history/global{queue}')
        self.await_in(page, NEWEST, 'cleaner')
        self.click(page, 'Undo', NEWEST)
        self.await_plan(page, '3 steps')
        self.assertEqual(
            page.ask('[...document.querySelectorAll("dialog .steps b")].map(b => b.textContent)'),
            ['create', 'create', 'count'])

    def post(self, page, request):
        return page.ask(f'''fetch("/api/undo", {{method: "POST", body: {json.dumps(request)}}})
            .then(async answer => [answer.status, await answer.text()])''')

    def other_site(self):
        """Its host is that of the UI, so the browser sends the UI's cookie along."""
        server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), EmptyPage)
        self.addCleanup(server.server_close)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        page = self.browser.page()
        self.addCleanup(page.close)
        page.open(f'http://127.0.0.1:{server.server_port}/')
        page.await_text('another site')
        return page

    def test_only_the_page_itself_can_undo_and_only_with_write(self):
        self.delete_keyspace(self.vtctld)
        site = self.site('--write')
        page = self.page(site, f'history/global{KEYSPACE}')
        self.await_in(page, NEWEST, 'delete')
        group = page.ask(f'''fetch("/api/history?ensemble=global&path={KEYSPACE}&recursive=1"
            + "&since=0").then(answer => answer.json())''')['groups'][0]
        fields = {'ensemble': 'global', 'path': KEYSPACE, 'recursive': True,
                  **{name: group[name] for name in ('first', 'last', 'author')}}
        fields['token'] = json.loads(self.post(page, json.dumps(fields))[1])['token']
        request, url = json.dumps(fields), f'{site.base}/api/undo'

        other = self.other_site()
        other.ask(f'''fetch("{url}", {{method: "POST", mode: "no-cors", credentials: "include",
                                      body: {json.dumps(request)}}}).then(() => 0, () => 0)''')
        other.ask(f'''new Promise(done => Object.assign(new Image(), {{
            onload: () => done(), onerror: () => done(),
            src: "{url}?{urllib.parse.urlencode(fields)}"}}))''')
        # A plain-text form sends NAME=VALUE, which is the request if it is split at an "=".
        name, value = request.split('=', 1)
        other.ask(f'''{{
            const form = Object.assign(document.createElement("form"),
                                       {{action: "{url}", method: "post", enctype: "text/plain"}});
            form.append(Object.assign(document.createElement("input"),
                                      {json.dumps({'name': name, 'value': value})}));
            document.body.append(form);
            form.submit();
        }}''')
        other.await_text('cross-origin requests are not allowed')
        self.assertIsNone(self.vtctld.exists(KEYSPACE))

        read_only = self.page(self.site())
        self.assertEqual(self.post(read_only, request)[0], 405)
        self.expect_status(read_only, 405)
        self.assertIsNone(self.vtctld.exists(KEYSPACE))

        self.assertEqual(self.post(page, request)[0], 200)
        self.assertIsNotNone(self.vtctld.exists(KEYSPACE))

    def test_a_certificate_without_admin_gets_no_history(self):
        page = self.page(self.site('--write', environment=self.workstation('bob')), 'history')
        self.await_in(page, 'document.querySelector(".timeline [role=alert]")', '--admin')
        self.expect_status(page, 403)
        self.assertIsNone(page.ask(NEWEST))
        self.assertNotIn('`', page.text())
