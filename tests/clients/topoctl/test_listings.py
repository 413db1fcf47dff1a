"""topoctl sessions and watches, and top on a narrow terminal."""

import os
import pty
import select
import subprocess
import termios

from harness import records
from harness.codes import Flags
from harness.ensemble import Ensemble
from harness.server import Topod
from harness.wire import WireClient, four_letter
from joining.machines import MachinesCase

from .test_locks import Terminal
from .test_top import asking, await_top
from .tool import DEADLINE, ToolCase, run_tool, topoctl_binary


class Listings(ToolCase):

    def test_sessions_and_watches_of_all_members(self):
        with Ensemble(3, config=self.config) as ensemble:
            ensemble.await_all_serve()
            leader = ensemble.leader()
            places = {}
            for member in ensemble.members:
                client = self.enterContext(WireClient(member, timeout_ms=60_000))
                session = hex(client.session_id & (2 ** 64 - 1))
                places[session] = member.address
                for path in ('/shared', f'/own/{session}', '/owner'):
                    client.exchange(records.exists(path, True))

            def listed(*words, code=0):
                return run_tool('--servers', leader.address, *words, code=code)

            sessions = listed('sessions', '-o', 'json').json
            self.assertEqual({one['session']: one['server'] for one in sessions}, places)
            self.assertEqual({one['timeoutMs'] for one in sessions}, {60_000})
            rows = listed('sessions', '127.0.0.1', '-o', 'text').out.splitlines()
            self.assertCountEqual([row.split('\t')[0] for row in rows], places)
            self.assertIn('no session is connected from', listed('sessions', '192.0.2.1').err)

            self.assertEqual(len(listed('watches').out.splitlines()), 1 + 9)
            self.assertCountEqual(
                listed('watches', '/own', '-o', 'json').json,
                [{'path': f'/own/{one["session"]}'} | {key: one[key]
                                                       for key in ('session', 'client', 'server')}
                 for one in sessions])
            own = listed('watches', '--session', session, '-o', 'json').json
            self.assertEqual([one['path'] for one in own], [f'/own/{session}', '/owner', '/shared'])
            listed('watches', '--session', 'x', code=2)

            lost = ensemble.others(leader)[0]
            lost.kill()
            for command in (['sessions'], ['watches', '/shared']):
                partial = listed(*command, '-o', 'json', code=3)
                self.assertEqual(len(partial.json), 2)
                self.assertIn(f'({lost.address}) was skipped', partial.err)

    def test_a_terminal_shows_logins_and_groups_and_a_pipe_does_not(self):
        with Topod(config=self.config) as server, WireClient(server, timeout_ms=60_000) as client:
            client.auth('digest', b'billing:secret')
            for path, name in ('/jobs', 'lock-'), ('/web', 'member_'):
                client.create(path)
                client.create(f'{path}/{name}', flags=Flags.EPHEMERAL_SEQUENTIAL)
            words = '--servers', server.address
            listed = {one['session']: one['login']
                      for one in run_tool(*words, 'sessions', '-o', 'json').json}
            self.assertEqual(listed, {hex(client.session_id & (2 ** 64 - 1)): 'digest:billing'})
            self.assertEqual([(one['kind'], one['holders'][0]['login'])
                              for one in run_tool(*words, 'locks', '/', '-o', 'json').json],
                             [('queue', 'digest:billing')] * 2)
            for command, rows in (['sessions'], 1), (['locks', '/'], 2):
                self.assertNotRegex(run_tool(*words, *command).out, 'billing|group')
                shown = Terminal('env', 'NO_COLOR=1', topoctl_binary(), *words, *command)
                self.addCleanup(shown.close)
                shown.await_text(' digest:billing ', rows)
            self.assertRegex(shown.text, r'queue +/jobs +holds.*\ngroup +/web +member')
            self.assertNotIn('billing', four_letter(server, 'cons'))

    def test_an_open_cons_does_not_tell_logins_to_a_stranger(self):
        with Topod(config={'4lw.commands.whitelist': 'cons', 'enforce.auth.enabled': 'true',
                           'enforce.auth.schemes': 'digest'}) as server, \
                WireClient(server) as client:
            client.auth('digest', b'billing:secret')
            listed = four_letter(server, 'cons logins\n')
            self.assertIn('sid=', listed)
            self.assertNotIn('billing', listed)

    def test_watches_names_the_setting_that_it_needs(self):
        with Topod(config={'4lw.commands.whitelist': 'cons'}) as server:
            self.assertIn('wchc is disabled. Add it to 4lw.commands.whitelist',
                          run_tool('--servers', server.address, 'watches', code=1).err)

    def test_top_drops_columns_on_a_narrow_terminal(self):
        def lines(width, *words):
            ours, its = pty.openpty()
            self.addCleanup(os.close, ours)
            self.addCleanup(os.close, its)
            termios.tcsetwinsize(its, (40, width))
            subprocess.run([topoctl_binary(), '--servers', self.server.address, 'top', '--rounds',
                            '1', *words], stdout=its, env={'HOME': '/nonexistent'}, check=True,
                           timeout=DEADLINE)
            os.write(its, b'END')
            shown = b''
            while not shown.endswith(b'END'):
                self.assertTrue(select.select([ours], [], [], DEADLINE)[0], shown)
                shown += os.read(ours, 65536)
            return shown.decode().splitlines()

        with asking(self.server, user=b'vtgate-zone1.example'):
            await_top(self.server.address, lambda top: 'vtgate' in top['clients'][0]['who'])
            wide, narrow, by_locks = lines(200), lines(80), lines(80, '--sort', 'locks')
        self.assertGreater(max(map(len, wide)), 80)
        self.assertLessEqual(max(map(len, narrow + by_locks)), 80, narrow)
        self.assertEqual(['LOCKS' in ''.join(one) for one in (wide, narrow, by_locks)],
                         [True, False, True])
        self.assertIn('digest:vtgate-zone1.example', ''.join(narrow))


class ListingsAfterInit(MachinesCase):

    def test_the_operator_and_a_client_see_the_clients_of_other_members(self):
        first, _, third = self.three()
        files = self.files(first, 'app')
        client = self.kazoo([third], files, 'app')
        client.exists('/watched', watch=lambda event: None)
        expected = (hex(client.client_id[0] & (2 ** 64 - 1)), third.address)
        for tool in (first.tool, lambda *words: self.as_client(first, files, *words)):
            self.assertIn(expected, [(one['session'], one['server'])
                                     for one in tool('sessions', '-o', 'json').json])
            self.assertRegex(''.join(one['login'] for one in tool('sessions', '-o', 'json').json),
                             'x509:.*app')
            watches = tool('watches', '/watched', '-o', 'json').json
            self.assertEqual([(one['session'], one['server']) for one in watches], [expected])
