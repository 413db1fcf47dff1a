"""The page shows a whole toposphere as topoctl does, and follows what happens to it."""

import contextlib
import json
import os
import pathlib
import shlex
import socket
import subprocess
import sys
import tempfile

from harness.ensemble import Ensemble
from harness.server import REPOSITORY, topod_binary
from topoctl.tool import DEADLINE, topoctl_binary

from .site import PROMISED_S, PageCase

SHARD = '/vitess/global/keyspaces/customer/shards/-80/Shard'
VIEWS = ('overview', 'shards', 'shards/customer', 'shards/customer/-80', 'locks', 'servers/zone1',
         'tree', f'tree/global{SHARD}')
PICTURE = REPOSITORY / 'tools/ctl/ui/overview.png'
PICTURE_BYTES_MAX = 150_000
WIDTHS = (400, 900, 1600)
MARKS = '[...document.querySelectorAll("a.tablet")].map(one => one.getAttribute("aria-label"))'


class Toposphere(PageCase):

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        folder = cls.enterClassContext(tempfile.TemporaryDirectory(prefix='toposphere-'))
        cls.folder = pathlib.Path(folder) / 'toposphere'
        cls.addClassCleanup(cls.local, 'toposphere', 'down')
        cls.local('toposphere', 'up', '--binary', topod_binary())
        cls.environment = {'TOPOCTL_CONFIG': str(cls.folder / 'topoctl.conf')}

    @classmethod
    def local(cls, program, *words, folder=''):
        done = subprocess.run([sys.executable, REPOSITORY / 'tools' / program,
                               '--dir', str(cls.folder / folder), *map(str, words)],
                              capture_output=True, text=True, timeout=DEADLINE)
        if done.returncode:
            raise AssertionError(f'{program} {words}: {done.stderr}')

    def told(self, *words, code=0):
        return self.tool(*words, '-o', 'json', code=code).json

    def await_calm(self, page):
        """All were asked, and there is no problem. On a busy machine there may be warnings."""
        page.await_that('document.querySelector(".passed") !== null'
                        ' && document.querySelector(".incident.problem") === null')

    def findings_missing_on(self, page):
        # What is over stands on the line of time of its servers.
        found = [one['what'] for one in self.told('doctor', code=None) if one['severity'] != 'note']
        # Also what is folded away, as all that is good is beside any warning.
        shown = page.ask('document.body.textContent')
        return [what for what in found
                if what.replace('`', '') not in shown
                and not what.startswith('a round trip to a quorum')]

    def await_one_problem(self, page):
        """A member that the machine holds up may be another one for a moment."""
        page.await_that('document.querySelectorAll(".incident.problem").length === 1')

    @contextlib.contextmanager
    def lock(self, path, reason):
        """Holds a lock of the topology meanwhile."""
        with subprocess.Popen([topoctl_binary(), 'lock', path, '--reason', reason, '--', 'sh', '-c',
                               'echo held; cat'], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True, env=self.environment) as holder:
            try:
                self.assertEqual(holder.stdout.readline(), 'held\n')
                yield
                holder.stdin.close()
                holder.wait(DEADLINE)
            finally:
                holder.kill()

    def test_shows_what_topoctl_says(self):
        page = self.page(self.site())
        self.await_calm(page)
        tablets = {f'{one["alias"]} {one["record"]["type"]}' for one in self.told('tablets')}
        self.assertEqual(set(page.ask(MARKS)), tablets)
        # What a busy machine does to the members comes and goes between the two looks.
        Ensemble.await_that(lambda: self.findings_missing_on(page) == [],
                            lambda: f'the page shows {self.findings_missing_on(page)}')
        self.assertIn(socket.gethostname(), page.ask('document.querySelector(".member").innerText'))
        self.assertNotIn('`', page.ask('document.body.textContent'))
        self.go(page, 'servers')
        page.await_text('Uptime')
        shown = page.text()
        for member in self.told('status') + self.told('--cell', 'zone1', 'status'):
            self.assertIn(member['address'], shown)
        with self.lock('/vitess/global/keyspaces/customer', 'Reshard'):
            self.go(page, 'locks')
            page.await_text('Reshard')
            held = next(one for one in self.told('locks') if one['holders'])
            page.await_text(held['holders'][0]['client'])
            self.assertIn(held['holders'][0]['session'], page.text())
            # A phone has no room for columns.
            page.look_as(400, 800, 'light')
            page.await_text(f'{held["holders"][0]["session"]} from {held["holders"][0]["client"]}')
            command = page.ask('document.querySelector(".by-hand code").textContent')
            self.assertIn(f'--token {held["holders"][0]["token"]}', command)
            shown = shlex.split(command)[1:]
            self.assertIn('broken', self.tool(*shown).out)
        page.await_text('No locks are held')
        self.go(page, f'tree/global{SHARD}')
        page.await_text('"is_primary_serving": true')

    def test_a_lock_is_broken_once_the_word_is_typed(self):
        page = self.page(self.site('--write'), 'locks')
        with self.lock('/vitess/global/keyspaces/commerce', 'Forgotten'):
            page.await_text('Forgotten')
            page.ask('document.querySelector("button.danger").click()')
            page.await_that('document.querySelector("dialog .danger").disabled')
            page.ask('''(() => {
                const word = document.querySelector("dialog input");
                word.value = "break";
                word.dispatchEvent(new Event("input"));
            })()''')
            page.await_that('!document.querySelector("dialog .danger").disabled')
            page.ask('document.querySelector("dialog .danger").click()')
            page.await_text('The lock on commerce was broken')
            page.await_text('No locks are held')
        self.assertEqual([one for one in self.told('locks') if one['holders']], [])

    def test_follows_a_primary_that_moves(self):
        page = self.page(self.site())
        page.await_text('zone1-110')
        record = json.loads(self.tool('get', SHARD).out)
        before = json.dumps(record).encode()
        record['primary_alias'] = {'cell': 'zone2', 'uid': 210}
        self.addCleanup(self.tool, 'put', SHARD, '--json', '--file', '-', stdin=before)
        self.tool('put', SHARD, '--json', '--file', '-', stdin=json.dumps(record).encode())
        page.await_text('zone2-210', PROMISED_S)
        # Its tablets do not say so yet, which is one incident and not two.
        page.await_text('customer/-80: its primary zone2-0000000210 reports its type as REPLICA')
        self.await_one_problem(page)

    def test_follows_a_member_and_a_cell_that_die(self):
        page = self.page(self.site())
        self.await_calm(page)
        self.addCleanup(self.local, 'toposphere', 'start', 'zone2')
        self.local('cell', 'kill', 3, folder='zone2')
        page.await_that('document.querySelectorAll(".member.silent").length === 1', PROMISED_S)
        page.await_text('server 3 of zone2')
        self.local('toposphere', 'kill', 'zone2')
        page.await_text('cell zone2: all 3 servers are unavailable')
        page.await_text('global topology: one more voter failure loses quorum')
        self.await_one_problem(page)
        # What was known of it stays.
        self.assertIn('zone2-0000000220 PRIMARY', page.ask(MARKS))
        self.local('toposphere', 'start', 'zone2')
        self.await_calm(page)

    def test_who_comes_late_learns_since_when_a_member_is_silent(self):
        self.addCleanup(self.local, 'toposphere', 'start', 'zone2')
        self.local('cell', 'kill', 3, folder='zone2')
        page = self.page(self.site(), 'servers/zone2')
        page.await_text('unreachable for')

    def test_the_picture_in_the_readme_can_be_taken(self):
        """With PICTURE=1 it takes the place of the one that is there."""
        page = self.page(self.site(), width=1200, height=820)
        self.await_calm(page)
        page.await_that('/\\d\\/s/.test(document.querySelector(".measure").innerText)')
        self.addCleanup(self.local, 'toposphere', 'start', 'zone2')
        self.local('cell', 'kill', 3, folder='zone2')
        page.await_text('server 3 of zone2')
        with (self.lock('/vitess/global/keyspaces/customer/shards/-80', 'planned reparent'),
              tempfile.NamedTemporaryFile(suffix='.png') as file):
            page.await_text('planned reparent')
            page.picture(file.name)
            picture = pathlib.Path(file.name).read_bytes()
        self.assertIn(str(PICTURE.relative_to(REPOSITORY)), (REPOSITORY / 'README.md').read_text())
        # How much there is to see, and so its size, is another thing on a busy machine.
        if os.environ.get('PICTURE') == '1':
            self.assertLess(len(picture), PICTURE_BYTES_MAX)
            PICTURE.write_bytes(picture)

    def test_every_view_fits_every_width_in_both_themes(self):
        site = self.site()
        page = self.page(site)
        self.await_calm(page)
        for theme in ('light', 'dark'):
            for width in WIDTHS:
                page.look_as(width, 900, theme)
                for view in VIEWS:
                    with self.subTest(view=view, width=width, theme=theme):
                        self.go(page, view)
                        page.await_that('document.querySelector("main") !== null')
                        self.assertLessEqual(
                            page.ask('document.documentElement.scrollWidth - innerWidth'), 0)
