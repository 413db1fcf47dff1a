"""The commands of the README's quick start, on free ports and in a temporary directory."""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

from harness.awaiting import DEADLINE_S, await_that
from harness.server import LOOPBACK, REPOSITORY, topod_binary
from topoctl.tool import OF_THE_MACHINE, run_tool


def commands_with(text):
    blocks = re.findall(r'```sh\n(.*?)```', (REPOSITORY / 'README.md').read_text(), re.DOTALL)
    block, = [block for block in blocks if text in block]
    return block


def warnings(**variables):
    found = run_tool('doctor', '--quiet', '-o', 'json', env=variables, code=None).json
    return [one for one in found if one['id'] not in OF_THE_MACHINE]


class QuickStart(unittest.TestCase):

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def output(self, *command, **variables):
        environment = {'PATH': os.environ['PATH'], 'HOME': str(self.folder), **variables}
        done = subprocess.run(command, cwd=self.folder, env=environment, capture_output=True,
                              text=True, timeout=DEADLINE_S, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def serve(self):
        """Runs tools/serve on the build under test, which must not be rebuilt while tests run."""
        tools, port = self.folder / 'tools', self.folder / 'port'
        tools.mkdir()
        shutil.copy(REPOSITORY / 'tools/serve', tools)
        for name in ('setup', 'build'):
            (tools / name).symlink_to('/bin/true')
        (self.folder / 'build').mkdir()
        (self.folder / 'build/release').symlink_to(topod_binary().parents[1])
        server = self.enterContext(subprocess.Popen(
            [tools / 'serve', '--client-address', LOOPBACK, '--client-port', '0',
             '--port-file', port]))
        self.addCleanup(server.kill)
        await_that(lambda: port.exists() or server.poll() is not None, 'the server starts')
        return f'{LOOPBACK}:{int(port.read_text())}'

    def test_one_server_with_topoctl_and_kazoo(self):
        address = self.serve()
        printed = self.output('sh', '-ec', commands_with('topoctl get'), TOPOCTL_SERVERS=address)
        self.assertEqual(printed.split()[-1], 'world')
        await_that(lambda: any((self.folder / 'data/history').glob('base-*[0-9]')), 'it has a base')
        undo = commands_with('topoctl undo').replace('topoctl undo "', 'topoctl undo --yes "')
        printed = self.output('sh', '-ec', commands_with('topoctl get').splitlines()[0] + '\n' +
                              undo + 'topoctl get /hello', TOPOCTL_SERVERS=address)
        self.assertRegex(printed, r'(?s)\+oops.*was undone.*\nworld\n$')
        script = commands_with('127.0.0.1:2181').replace('127.0.0.1:2181', address)
        with_kazoo = f'{sys.prefix}/bin:{os.environ["PATH"]}'
        self.assertEqual(self.output('sh', '-ec', script, PATH=with_kazoo), "b'from kazoo'\n")
        self.assertTrue((self.folder / 'data/identity').exists())
        self.assertEqual(warnings(TOPOCTL_SERVERS=address), [])

    def test_doctor_reports_the_killed_member_of_a_cell(self):
        def cell(*words):
            self.output(REPOSITORY / 'tools/ensemble', *words, '--dir', self.folder / 'cell')

        config = str(self.folder / 'cell/topoctl.conf')

        def topoctl(command, code=None):
            return run_tool(command, env={'TOPOCTL_CONFIG': config}, code=code).out

        self.addCleanup(cell, 'down')
        cell('up', '--binary', topod_binary())
        await_that(lambda: topoctl('status').count('follower') == 2, 'two members follow')
        await_that(lambda: not warnings(TOPOCTL_CONFIG=config), lambda: topoctl('doctor'))
        cell('kill', '3')
        # The report differs during an election.
        report = re.compile(r'server 3 .*is down.*one more voter failure loses quorum', re.DOTALL)
        await_that(lambda: report.search(topoctl('doctor', code=7)), lambda: topoctl('doctor'))
