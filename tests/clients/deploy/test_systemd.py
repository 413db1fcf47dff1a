"""The systemd units: systemd accepts them, and topod says what they wait for."""

import contextlib
import pathlib
import re
import shutil
import socket
import subprocess
import tempfile
import unittest

from deployment.machines import FILTERED
from harness.ensemble import Ensemble
from harness.proxy import Proxy
from harness.server import REPOSITORY, Topod, topod_binary
from harness.wire import WireClient
from topoctl.tool import run_tool, topoctl_binary

UNITS = REPOSITORY / 'conf' / 'systemd'
# Of 10: what `systemd-analyze security` calls OK.
EXPOSURE_MAX = 1.5
NOTIFICATION_DEADLINE_S = 60


@unittest.skipUnless(shutil.which('systemd-analyze'), 'there is no systemd-analyze here')
class Units(unittest.TestCase):

    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix='units-'))
        self.folder = pathlib.Path(folder)

    def copy(self, name, instance=''):
        """The unit with an ExecStart that exists; a template under the name of an instance."""
        text = (UNITS / name).read_text()
        self.assertEqual(text.count('\nExecStart=topod '), 1)
        copy = self.folder / name.replace('@', f'@{instance}')
        copy.write_text(text.replace('\nExecStart=topod ', f'\nExecStart={topod_binary()} '))
        return copy

    def analyze(self, *words):
        return subprocess.run(['systemd-analyze', *words], capture_output=True, text=True,
                              timeout=180, check=False)

    def test_systemd_finds_no_fault_in_them(self):
        for unit in (self.copy('topod.service'), self.copy('topod@.service', 'zone1')):
            done = self.analyze('verify', '--man=no', str(unit))
            self.assertEqual((done.returncode, done.stdout + done.stderr), (0, ''), unit.name)

    def test_the_sync_timer_is_valid_and_exposes_little(self):
        for kind in ('service', 'timer'):
            text = (UNITS / f'topod-sync@.{kind}').read_text()
            unit = self.folder / f'topod-sync@topod.{kind}'
            unit.write_text(text.replace('ExecStart=topoctl ', f'ExecStart={topoctl_binary()} '))
            done = self.analyze('verify', '--man=no', str(unit))
            self.assertEqual((done.returncode, done.stdout + done.stderr), (0, ''), unit.name)
        done = self.analyze('security', '--offline=true', '--no-pager', '--threshold=20',
                            str(unit.with_suffix('.service')))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_the_proxy_is_valid_and_exposes_little(self):
        unit = self.folder / 'topod-proxy.service'
        unit.write_text((UNITS / unit.name).read_text().replace(
            'ExecStart=topoctl ', f'ExecStart={topoctl_binary()} '))
        done = self.analyze('verify', '--man=no', str(unit))
        self.assertEqual((done.returncode, done.stdout + done.stderr), (0, ''))
        done = self.analyze('security', '--offline=true', '--no-pager', '--threshold=20', str(unit))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_a_fault_would_be_found(self):
        unit = self.copy('topod.service')
        unit.write_text(unit.read_text().replace('ProtectSystem=strict', 'ProtectSytem=strict'))
        self.assertIn('ProtectSytem', self.analyze('verify', '--man=no', str(unit)).stderr)

    def test_they_expose_little(self):
        done = self.analyze('security', '--offline=true', '--no-pager',
                            f'--threshold={int(EXPOSURE_MAX * 10)}',
                            str(self.copy('topod.service')))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)


class Pair(unittest.TestCase):

    def test_the_two_units_differ_in_names_alone(self):
        def settings(name):
            text = (UNITS / name).read_text().replace(' \\\n ', '')
            return [line for line in text.splitlines() if line and not line.startswith('#')]
        instance = [line.replace('%i.cfg', 'topod.cfg').replace('/%i', '').replace(', %i', '')
                    .replace(' topod-disks.target', '') for line in settings('topod@.service')]
        self.assertEqual(instance, settings('topod.service'))

    def test_a_configuration_fault_is_not_tried_again(self):
        done = subprocess.run([topod_binary(), '--config', REPOSITORY / 'nowhere.cfg'],
                              capture_output=True, timeout=60, check=False)
        self.assertIn(f'\nRestartPreventExitStatus={done.returncode} ',
                      (UNITS / 'topod.service').read_text())

    def test_what_comes_later_than_topod_is_waited_for(self):
        self.assertIn('\nStartLimitIntervalSec=0\n', (UNITS / 'topod.service').read_text())

    def test_every_directory_of_the_sample_configuration_may_be_written_to(self):
        unit = (UNITS / 'topod.service').read_text()
        allowed = re.search(r'^StateDirectory=(.*)$', unit, re.MULTILINE).group(1).split()
        sample = (REPOSITORY / 'conf' / 'topod.cfg').read_text()
        wanted = re.findall(r'^#?data(?:Log)?Dir=/var/lib/(.*)$', sample, re.MULTILINE)
        self.assertEqual(allowed, wanted)


class FilteredTopod(Topod):

    def _prepare(self):
        command, environment = super()._prepare()
        return [FILTERED, UNITS / 'topod.service', *command], environment


class Filters(unittest.TestCase):
    """The programs under the system call filters of their units. test_manual covers the sync."""

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_every_filter_refuses_a_privileged_call(self):
        for unit in UNITS.glob('*.service'):
            done = subprocess.run([FILTERED, unit, 'chown', '--reference=.', '.'], cwd=self.folder,
                                  env={}, capture_output=True, text=True, timeout=60, check=False)
            self.assertIn('Operation not permitted', done.stderr, unit.name)

    def test_the_proxy_serves(self):
        with FilteredTopod() as server, Proxy(
                server.address, prefix=[FILTERED, UNITS / 'topod-proxy.service']) as proxy:
            run_tool('--servers', proxy.address, 'put', '/key', 'value')
            self.assertEqual(proxy.metric('listening'), 1)
            self.assertNotIn('not permitted', proxy.log_text() + server.log_text())


class Notifications(unittest.TestCase):
    """What Type=notify waits for."""

    def setUp(self):
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix='notify-'))
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.addCleanup(self.socket.close)
        self.path = f'{folder}/notify'
        self.socket.bind(self.path)
        self.socket.settimeout(NOTIFICATION_DEADLINE_S)

    def told(self):
        return self.socket.recv(4096).decode()

    def test_ready_is_told_when_clients_are_served_and_stopping_at_once(self):
        with Topod(environment={'NOTIFY_SOCKET': self.path}) as server:
            self.assertEqual(self.told(), 'READY=1')
            server.stop()
            self.assertEqual(self.told(), 'STOPPING=1')

    def test_ready_is_repeated_while_the_queue_is_full(self):
        def start_with_full_queue(server):
            with contextlib.suppress(BlockingIOError):
                for _ in range(100_000):
                    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as other:
                        other.sendto(b'other', socket.MSG_DONTWAIT, self.path)
            WireClient(self.enterContext(server)).close()
            self.assertEqual(set(iter(self.told, 'READY=1')), {'other'})
            return server
        server = start_with_full_queue(Topod(environment={'NOTIFY_SOCKET': self.path}))
        start_with_full_queue(Proxy(server.address, prefix=('env', f'NOTIFY_SOCKET={self.path}')))

    def test_a_member_is_ready_before_the_others_come_and_says_what_it_does(self):
        ensemble = Ensemble(3)
        self.addCleanup(ensemble.close)
        first = ensemble[1]
        first.environment = {'NOTIFY_SOCKET': self.path}
        first.launch()
        self.assertEqual(self.told(), 'READY=1')
        ensemble.start()
        heard = []
        while not heard or 'not serving' in heard[-1]:
            heard.append(self.told())
        self.assertIn(heard[-1], ('STATUS=leading', 'STATUS=following'))
