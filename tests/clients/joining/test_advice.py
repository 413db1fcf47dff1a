"""What init, join, leave and client tell an operator to do next, tried as it is printed."""

import contextlib
import http.client
import pathlib
import shlex
import shutil
import ssl
import subprocess
import unittest

import yaml

from harness.server import LOOPBACK
from topoctl.text import OnTerminal, pasted
from topoctl.tool import DEADLINE, run_tool

from .machines import MachinesCase
from .test_clients import printed

DEBIAN_ZKCLI = pathlib.Path('/usr/share/zookeeper/bin/zkCli.sh')


class Advice(MachinesCase):

    def test_init_names_monitoring_and_backups_and_takes_the_requests_of_vitess(self):
        machine = self.machine()
        said = run_tool('init', '--address', LOOPBACK, *machine.place, '--names', 'cell.example')
        for text in (f'https://{machine.address}/metrics', 'topoctl client prometheus --read-only',
                     'No backups are scheduled', f'{machine.folder}/authority.pem'):
            self.assertIn(text, said.err)
        machine.tool('put', '/large', '-', stdin=b'x' * 1_500_000)
        flags = printed(machine.tool('client', 'vitess', '--out', self.folder, '-o', 'text').out)
        for plugin in ('Vitess', 'zk2'):
            self.assertIn(' --topo-global-root=/vitess/global ', flags[plugin])
        self.assertIn(f'-server-address=cell.example:{machine.port} ', flags['zk2'])

    def test_the_hint_of_client_leads_to_the_flags_of_each_program(self):
        machine = self.machine()
        machine.init()
        client = ('client', 'app', '--out', self.folder / 'my keys')
        piped = machine.tool(*client).out
        self.assertIn('scrape_configs', piped)
        self.assertEqual(piped, machine.tool(*client, '-o', 'text').out)
        with OnTerminal(None, '--topod-config', machine.config, *client) as terminal:
            _, _, programs, command = terminal.read().splitlines()
        for program in programs.removeprefix('For ').removesuffix(':').split(', '):
            flags = run_tool(*shlex.split(command.replace('PROGRAM', program))[1:]).out
            self.assertIn('my keys/app.pem', flags, program)

    def test_the_scrape_configuration_leads_to_the_metrics_of_every_member(self):
        first, second = self.machine(), self.machine()
        second.join(first.init())
        self.enterContext(contextlib.chdir(self.folder))
        client = ('client', 'prometheus', '--out', 'it\'s: "here"')
        first.tool(*client, '--read-only')
        text = first.tool(*client, '--flags', 'prometheus').out
        (job,) = yaml.safe_load(text)['scrape_configs']
        (group,) = job['static_configs']
        self.assertEqual(group, {'targets': [first.address, second.address],
                                 'labels': {'job': 'topod', 'ensemble': first.address}})
        files = job['tls_config']
        self.assertTrue(all(pathlib.Path(path).is_absolute() for path in files.values()))
        context = ssl.create_default_context(cafile=files['ca_file'])
        context.load_cert_chain(files['cert_file'], files['key_file'])
        for target in group['targets']:
            with contextlib.closing(http.client.HTTPSConnection(
                    target, context=context, timeout=DEADLINE)) as connection:
                connection.request('GET', '/metrics')
                self.assertIn(b'\ntopod_serving 1', connection.getresponse().read())
        if shutil.which('promtool'):
            pathlib.Path('prometheus.yml').write_text(text)
            subprocess.run(['promtool', 'check', 'config', 'prometheus.yml'], check=True,
                           capture_output=True, timeout=DEADLINE)

    @unittest.skipUnless(DEBIAN_ZKCLI.exists(), "Debian's package zookeeper is not installed")
    def test_the_line_for_zkcli_can_be_pasted(self):
        machine = self.machine()
        machine.init()
        machine.tool('put', '/owner', 'shop')
        self.enterContext(contextlib.chdir(self.folder))
        line = printed(machine.tool('client', 'alice', '--read-only', '-o', 'text').out)['zkCli']
        done = subprocess.run(['bash', '-c', line + ' get /owner'], capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, timeout=DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        # Another thread of zkCli prints the connection event, before or after the value.
        self.assertIn('shop', done.stdout.splitlines())

    def test_a_replacement_takes_the_cell_and_the_stale_record_is_found_and_updated(self):
        machines = first, second, third = [self.machine() for _ in range(3)]
        line = first.init('--in-cell', 'zone1')
        for machine in (second, third):
            machine.join(line, '--in-cell', 'zone1')
        files = self.files(first, 'admin')

        def admin(*words, **named):
            return self.as_client(second, files, *words, **named)

        def advice(code):
            return [(one['severity'], one['advice'].split('Vitess processes: ')[1])
                    for one in admin('validate', '-o', 'json', code=code).json]

        def update(*members):
            servers = ','.join(one.address for one in members)
            return f'topoctl cells update --cell-servers {servers} zone1'

        # Vitess's zk2 with TLS exits when one address becomes a list.
        admin('cell', 'add', 'zone1', '--cell-root', '/vitess/zone1', '--cell-servers',
              first.address)
        self.assertEqual(advice(0), [])
        second.address = f'localhost:{second.port}'
        self.assertIn('restart every Vitess process', admin(*pasted(update(first, second))[1:]).err)
        self.assertEqual(advice(0), [('note', update(*machines))])
        admin(*pasted(update(*machines))[1:])
        self.assertEqual(advice(0), [])

        fourth = self.machine()
        said = fourth.join(second.invite('--replace', 1)).err
        first.kill()
        self.assertEqual([one['cell'] for one in second.tool('member', 'list', '-o', 'json').json],
                         ['zone1'] * 3)
        self.assertIn('":observer" below is not this server\'s role', fourth.config.read_text())
        self.assertIn(f'{third.address},{fourth.address}\n', said)
        self.assertNotIn('cells update', said)
        self.assertEqual(advice(7), [('warning', update(second, third, fourth))])
        self.assertIn(f'not in its ensemble: {first.address};',
                      admin('cells', '--check', code=7).err)
        admin(*pasted(update(second, third, fourth))[1:])
        self.assertEqual(advice(0), [])
        admin('cells', '--check')
        said = third.tool('leave', '--yes').err
        self.assertIn(f':{second.port},{fourth.address}\n', said)
        self.assertNotIn('cells update', said)

    def test_a_join_at_the_client_port_is_told_so(self):
        for options in ((), ('--passwords',)):
            first = self.machine()
            _, token = first.init(*options)
            self.assertIn(f'{first.address} is a client port',
                          self.machine().join([first.address, token], code=2).err)
