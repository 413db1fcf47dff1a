"""The commands of the manual for a deployment, on nine machines."""

import json
import pathlib
import re
import subprocess
import sys
import unittest

from harness import network
from harness.awaiting import await_that
from harness.server import REPOSITORY
from topoctl.tool import DEADLINE, OF_THE_MACHINE

from .machines import CONNECT_WORKSTATION, ENSEMBLES, MEMBERS, SET_UP, Site, for_two_cells, manual

WRITER = pathlib.Path(__file__).with_name('writer.py')
ALERTS = REPOSITORY / 'conf/prometheus/topod_alerts.yml'
POLL_S = 0.2


@unittest.skipUnless(network.available(), 'network namespaces need root')
class SiteCase(unittest.TestCase):

    def new_site(self):
        site = Site()
        self.addCleanup(site.close)
        return site

    def setUp(self):
        self.site = self.new_site()
        self.run_script = self.site.run

    def troubles(self, prefix=''):
        """What `doctor --cells` finds, except what a busy test machine may cause."""
        found = self.run_script(f'{prefix} topoctl doctor --cells -q -o json', code=None).json
        return {(one.get('ensemble'), one['id']) for one in found
                if one['id'] not in OF_THE_MACHINE}

    def await_troubles(self, wanted, prefix=''):
        await_that(lambda: self.troubles(prefix) == wanted,
                   lambda: f'doctor finds {wanted}, not {self.troubles(prefix)}', poll_s=POLL_S)

    def issue(self, name, *options):
        self.run_script('ssh g1 topoctl client "$@" --out $1; scp -r g1:$1 .', name, *options)

    def refusals(self, name):
        """The errors of the members that answer no new connection with this client's files."""
        lines = self.run_script(
            'for host in "${@:2}"; do error=$(topoctl --servers $host --tls-ca $1/ca.pem '
            '--tls-cert $1/$1.pem four ruok 2>&1) || echo $host: $error; done', name, *MEMBERS).out
        return dict(line.split(':', 1) for line in lines.splitlines())

    def accepting(self, name):
        return set(MEMBERS) - set(self.refusals(name))

    def assert_all_accept(self, name, after=''):
        for host, error in self.refusals(name).items():
            log = self.run_script('ssh $1 tail -n 20 /var/log/topod', host, code=None).out
            self.fail(f'{after}\n{host} does not accept {name}:{error}\n{log}')


class Manual(SiteCase):

    def test_a_deployment_is_set_up_and_operated_under_writers(self):
        self.set_up_twice()
        self.run_script(CONNECT_WORKSTATION)
        self.issue('vitess')
        self.start_writers('/before')
        self.check_and_back_up()
        self.aim_at_the_wrong_ensemble()
        self.start_prometheus()
        self.revoke_while_a_cell_is_down()
        self.reinstall()
        self.rotate_the_ca()
        self.stop_writers()

    def set_up_twice(self):
        script = SET_UP
        self.assertIn('add --create', self.run_script(script, code=4).err)
        self.run_script(script, '--create')
        self.run_script('ssh g1 topoctl status --cells --wait')
        before = self.site.state()
        self.assertIn('/vitess/global/cells/zone2/CellInfo', before[1][0])
        self.run_script(script, '--create')
        self.run_script(script)
        self.assertEqual(self.site.state(), before)
        secrets = self.run_script('for host; do ssh $host cat /etc/topod/peer.secret; done',
                                  *MEMBERS).out.split()
        self.assertEqual(len(set(secrets)), len(ENSEMBLES))

    def start_writers(self, directory):
        self.writers = {name: self.site.start(sys.executable, WRITER, ','.join(members), 'vitess',
                                              directory, stdin=subprocess.PIPE,
                                              stdout=subprocess.PIPE)
                        for name, members in ENSEMBLES.items()}
        self.await_writes()

    def await_writes(self):
        for writer in self.writers.values():
            print(file=writer.stdin, flush=True)
            self.assertEqual(writer.stdout.readline(), '\n')

    def stop_writers(self):
        self.await_writes()
        for name, writer in self.writers.items():
            result = json.loads(writer.communicate(timeout=DEADLINE)[0])
            self.assertEqual((result['missing'], result['sessions']), (0, 1), name)

    def check_and_back_up(self):
        self.await_troubles(set())
        doctor, status = 'topoctl doctor --cells', 'topoctl status --cells'
        self.assertRegex(self.run_script(doctor, code=None).out, r'(?m)^\w+ .*zone2: ')
        rows = self.run_script(f'{status} -o json').json
        self.assertEqual([(row['ensemble'], row['address']) for row in rows],
                         [(name, f'{host}:2181') for name in ENSEMBLES for host in ENSEMBLES[name]])
        self.run_script('topoctl backup --cells backups')
        for name in ENSEMBLES:
            self.assertIn(f' of prod/{name}, ', self.run_script(
                f'topoctl restore --check backups/prod-{name}-*.topod').out)
        self.run_script('topoctl --cell zone1 leader move; topoctl --cell zone2 backup one.topod')

    def aim_at_the_wrong_ensemble(self):
        both = 'prod/zone1.*prod/zone2'
        for command in ('undo /before --from backups/prod-zone1-* --delete --yes',
                        'import backups/prod-zone1-* / --overwrite --delete'):
            self.assertRegex(self.run_script(f'topoctl --cell zone2 {command}', code=6).err, both)
        # Any client can point a CellInfo at the servers of another cell.
        record = '/vitess/global/cells/zone2/CellInfo'
        rewrite = f'topoctl get {record} | sed "$1" | topoctl put {record} --json -f -'
        self.run_script(rewrite, r's/b\([123]\):/a\1:/g')
        refused = self.run_script('topoctl --cell zone2 backup wrong.topod', code=6)
        self.assertRegex(refused.err, both)
        self.run_script('test ! -e wrong.topod')
        self.assertIn((None, 'topology.invalid'), self.troubles())
        self.run_script(rewrite, r's/a\([123]\):/b\1:/g')

    def start_prometheus(self):
        printed = self.run_script(
            'client="ssh g1 topoctl client prometheus --out /etc/prometheus/topod"\n'
            '$client --read-only >&2; $client --flags prometheus').out
        configuration = ('global: {scrape_interval: 1s, evaluation_interval: 1s}\n'
                         'rule_files: [alerts.yml]\n' + printed)
        self.run_script('scp -r g1:/etc/prometheus/topod /etc/prometheus; '
                        'echo "$1" > prometheus.yml; echo "$2" > alerts.yml', configuration,
                        re.sub(r'for: \w+', 'for: 1s', ALERTS.read_text()))
        self.prometheus = self.site.start('prometheus', '--config.file=prometheus.yml',
                                          '--web.listen-address=127.0.0.1:9090',
                                          stderr=subprocess.DEVNULL)

        def scraped():
            series = self.site.prometheus('query?query=topod_cluster_info').get('result', [])
            return {(one['metric']['ensemble'], one['metric']['cluster_name'],
                     one['metric']['instance']) for one in series}
        wanted = {(f'prod/{name}', f'prod/{name}', f'{host}:2181')
                  for name in ENSEMBLES for host in ENSEMBLES[name]}
        await_that(lambda: scraped() == wanted, 'all members are scraped', poll_s=POLL_S)

        def backed_up():
            series = self.site.prometheus('query?query=topod_last_backup_time_seconds>0')['result']
            return {one['metric']['ensemble'] for one in series}
        await_that(lambda: len(backed_up()) == len(ENSEMBLES), 'the network backups are recorded',
                   poll_s=POLL_S)

    def await_alert(self, name, ensemble):
        def summaries():
            return [one['annotations']['summary']
                    for one in self.site.prometheus('alerts')['alerts']
                    if one['state'] == 'firing' and one['labels']['alertname'] == name
                    and one['labels']['ensemble'] == ensemble]
        self.assertIn(ensemble, await_that(summaries, f'{name} fires', poll_s=POLL_S)[0])

    def systemctl(self, ensemble, *words):
        self.run_script(f'for host; do ssh $host systemctl {" ".join(words)}; done',
                        *ENSEMBLES[ensemble])

    def revoke_while_a_cell_is_down(self):
        self.issue('billing')
        self.assert_all_accept('billing')
        self.systemctl('zone2', 'stop', 'topod')
        self.await_troubles({('zone2', 'cell.silent')})
        self.assertIn('zone2: b1:2181', self.run_script('topoctl status --cells', code=7).err)
        self.assertIn('zone2 was not backed up',
                      self.run_script('topoctl backup --cells partial', code=7).err)
        self.assertEqual(len(self.run_script('ls partial').out.split()), 2)
        self.assertIn('NOT in zone2', self.run_script(manual('Revoking a client')[0], code=7).out)
        self.assertEqual(self.accepting('billing'), set())
        self.await_alert('TopodNoMetrics', 'prod/zone2')

        # Without the timers the gap stays open, and is reported.
        self.systemctl('global', 'stop', 'topod-sync@topod.timer')
        await_that(lambda: not self.run_script(
            'for host in g1 g2 g3; do ssh $host pgrep -x topoctl || true; done').out,
            'the last sync ends', poll_s=POLL_S)
        self.systemctl('zone2', 'start', 'topod')
        self.await_troubles({('zone2', 'revocations.differ')})
        self.await_alert('TopodRevocationMissing', 'prod/zone2')
        self.run_script('ssh g3 systemctl start topod-sync@topod.timer')
        await_that(lambda: not self.accepting('billing'), 'zone2 catches up', poll_s=POLL_S)
        self.await_troubles(set())
        self.await_writes()

    def reinstall(self):
        records = ('topoctl stat /vitess/global/cells/zone1/CellInfo; '
                   'topoctl --cell zone1 member list --lines | grep -v ^version')
        before = self.run_script(records).out
        self.site.install('a2')
        self.assertIn('--replace', self.run_script(SET_UP, code=4).err)
        self.run_script(manual('Replacing a machine', 'maintenance.md')[0])
        self.run_script('topoctl --cell zone1 member can-stop 1 --wait 60')
        self.assertEqual(self.run_script(records).out, before)

        # The first server of a cell cannot create it again, except with the old, unguarded option.
        self.site.install('a1')
        self.assertIn('--replace', self.run_script(SET_UP, code=4).err)
        self.run_script("""for host in a2 a3; do ssh $host topoctl member can-stop 1 --wait 60; done
            ssh g1 cat /etc/topod/authority.pem |
            ssh a1 topoctl init --authority - --client-port 2181 --address a1""")
        self.await_troubles({('zone1', 'ensemble.differs')})
        self.await_alert('TopodForeignServer', 'prod/zone1')
        self.site.install('a1')
        self.run_script('ssh a2 topoctl invite --replace 1 | ssh a1 topoctl join a2')
        self.await_troubles(set())
        self.assert_all_accept('vitess')
        self.await_writes()

    def rotate_the_ca(self):
        new_ca, reissue, finish = map(for_two_cells, manual('Rotating the CA'))
        on_global, on_cells = new_ca.split('\n', 1)

        def step(script):
            self.run_script(script)
            self.assert_all_accept('vitess', script)
            self.await_writes()

        def stopped(command, code=2):
            return self.run_script(f'ssh {command}', code=code).err

        self.assertIn('a CA of its own would split it', stopped('a1 topoctl rekey', code=6))
        step(on_global)
        step(on_cells.replace('a b', 'a'))
        self.await_troubles({('zone2', 'ca.differs')})
        for command in ('client vitess', 'rekey --finish', 'rekey'):
            self.assertIn('zone2 does not have the new CA', stopped(f'g1 topoctl {command}'))
        self.assertIn('on a global member first', stopped('a1 topoctl rekey --finish'))
        step(on_cells.replace('a b', 'b'))
        self.assertIn('new CA: alice, prometheus, vitess', stopped('g1 topoctl rekey --finish'))

        self.run_script('mkdir old; cp vitess/ca.pem old; cp vitess/vitess.pem old/old.pem')
        step(reissue)
        self.issue('vitess', '--ensure')
        self.issue('prometheus', '--ensure')
        self.assert_all_accept('old')
        self.assertRegex(stopped('g1 topoctl rekey --finish'),
                         r'from an old CA: .*prometheus at [\d.]+ \(\d+ to server \d of zone2\)')
        self.prometheus.kill()
        self.stop_writers()
        self.start_writers('/after')
        await_that(lambda: 'locks out no known client' in self.run_script(
            'ssh g1 topoctl rekey --finish --dry-run').out, 'old connections close', poll_s=POLL_S)
        step(finish)
        self.assertEqual(self.accepting('old'), set())
        self.await_troubles(set())
