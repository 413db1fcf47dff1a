"""topoctl top: now, at a time, from a file, on a terminal, and of servers without a record."""

import contextlib
import os
import pty
import select
import subprocess
import termios
import threading
import time

from harness import records
from harness.awaiting import await_that
from harness.ensemble import Ensemble
from harness.server import Apache, Topod, free_port
from harness.wire import WireClient

from .tool import DEADLINE, ToolCase, run_tool, topoctl_binary, write_topology

REPORT = '127.0.0.1 digest:report'
WATCHER = '127.0.0.1 digest:\\x1b[2Jwatcher'


@contextlib.contextmanager
def asking(server, user=b'report', pace_s=0.005, watches=0):
    """A client that asks all the time."""
    stopping = threading.Event()
    with WireClient(server, timeout_ms=60_000) as client:
        client.auth('digest', user + b':secret')
        for number in range(watches):
            client.exchange(records.exists(f'/absent{number}', True))

        def ask():
            while not stopping.wait(pace_s):
                client.exchange(records.exists('/vitess/zone1/tablets/x'))
        thread = threading.Thread(target=ask)
        thread.start()
        try:
            yield client
        finally:
            stopping.set()
            thread.join()


def await_top(servers, holds, *words):
    last = []

    def answer():
        last[:] = [run_tool('--servers', servers, 'top', '--json', *words).json]
        return last[0]['clients'] and holds(last[0]) and last[0]
    return await_that(answer, lambda: f'top says {last}')


class Top(ToolCase):

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        write_topology(cls.server)
        cls.asker = cls.enterClassContext(asking(cls.server))
        cls.enterClassContext(asking(cls.server, b'\x1b[2Jwatcher', 1, watches=30))
        cls.seen = await_top(cls.server.address, lambda top: top['clients'][0]['who'] == REPORT
                             and top['servers'][0]['watches'] == 30 and top['paths'])

    def test_it_names_who_asks_most_what_and_where(self):
        first = self.seen['clients'][0]
        self.assertEqual((first['mostly'], first['session']),
                         ('exists', hex(self.asker.session_id)))
        self.assertEqual(self.seen['paths'][0]['path'], '/vitess/zone1/tablets')
        lines = self.tool('top', '--sort', 'watches').out.splitlines()
        self.assertRegex(lines[0], r'^1 of 1 serve +[\d:]+  last \d+ s, by watches$')
        self.assertRegex(lines[2], r'^1 +standalone ')
        self.assertTrue(lines[5].startswith(WATCHER), lines)
        self.assertEqual(self.tool('top', '-o', 'text').out.split('\t')[0], REPORT)
        self.assertEqual(len(self.tool('top', '--json', '--rounds', 2).out.splitlines()), 2)

    def test_a_minute_is_told_later_and_from_a_file(self):
        then = time.strftime('%Y-%m-%d %H:%M:%SZ', time.gmtime(self.seen['to'] // 1000 - 1))
        # Earlier in that minute others may have asked more.
        clients = self.tool('top', '--at', then, '--json').json['clients']
        self.assertIn(REPORT, [client['who'] for client in clients])
        self.assertIn('nothing is recorded for that time', self.tool('top', '--at=-3h', code=4).err)
        file = self.server.folder / 'saved'
        file.write_bytes(self.tool('record').stdout)
        for path in file, self.server.data_dir:
            self.assertIn(REPORT, run_tool('top', '--record', path).out)

    def test_an_address_shows_its_connections(self):
        listed = self.tool('top', REPORT, '-o', 'json').json
        self.assertIn(hex(self.asker.session_id), [one['session'] for one in listed])
        self.assertIn('no client is connected from 10.0.0.1', self.tool('top', '10.0.0.1').err)

    def test_cells_on_the_same_servers_count_once(self):
        told = self.tool('top', '--cells', '--json').json
        self.assertEqual([one['cell'] for one in told['servers']], ['global'])
        self.assertRegex(self.tool('top', '--cells').out, r'\nglobal +1 of 1 serve ')

    def test_what_makes_no_sense_is_refused(self):
        self.assertIn('cannot be sorted by age', self.tool('top', '--sort', 'age', code=2).err)
        self.assertIn('there is no server 7', self.tool('top', '--server', 7, code=4).err)
        self.tool('top', '--at', 'noon', code=2)
        run_tool('--servers', f'127.0.0.1:{free_port()}', 'top', code=3)

    def test_on_a_terminal_keys_sort_and_end_it(self):
        for last_key in b'q', b'\x03':
            ours, its = pty.openpty()
            self.addCleanup(os.close, ours)
            self.addCleanup(os.close, its)
            before = termios.tcgetattr(its)
            top = subprocess.Popen([topoctl_binary(), '--servers', self.server.address, 'top'],
                                   stdin=its, stdout=its, env={'HOME': '/nonexistent'})
            self.addCleanup(top.kill)

            def await_screen(text):
                shown = b''
                while text not in shown:
                    self.assertTrue(select.select([ours], [], [], DEADLINE)[0], shown)
                    shown += os.read(ours, 65536)
            await_screen(b'by requests')
            os.write(ours, b'w')
            await_screen(b'by watches')
            os.write(ours, last_key)
            self.assertEqual(top.wait(DEADLINE), 0)
            self.assertEqual(termios.tcgetattr(its), before)

    def test_members_are_added_up_and_one_that_is_silent_is_named(self):
        with Ensemble(3) as ensemble:
            ensemble.await_all_serve()
            leader = ensemble.leader()
            follower, lost = ensemble.others(leader)
            lost.kill()
            with asking(leader), asking(follower):
                told = await_top(leader.address, lambda top: top['clients'][0]['sessions'] == 2
                                 and top['clients'][0]['who'] == REPORT)
            self.assertCountEqual([one['role'] for one in told['servers']],
                                  ['leader', 'follower', 'silent'])
            self.assertIn('2 of 3 serve', run_tool('--servers', leader.address, 'top').out)

    def test_servers_without_a_record_tell_what_they_can(self):
        for server in Apache(), Topod(config={'4lw.commands.whitelist': 'mntr,cons,conf'}):
            with self.subTest(server.name), server, asking(server):
                told = await_top(server.address, lambda top: top['clients'][0]['mostly'] == 'EXIS')
                self.assertEqual(told['clients'][0]['who'], '127.0.0.1')
                self.assertTrue(told['servers'][0]['estimated'])
                self.assertGreater(told['servers'][0]['requestsPerSecond'], 0)
