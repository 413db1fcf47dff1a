"""Every command of getting-started.md, and the runbooks that it names, under a real Vitess."""

import json
import re
import shlex
import unittest

from deployment import test_manual
from deployment.machines import manual
from harness.awaiting import await_that

from external_programs import MYSQL, VITESS, is_installed
from local_vitess import MYSQL_SETTINGS

from .site import INSTALL_PACKAGE, POLL_S, BootedSite

PAGE = 'getting-started.md'
HOSTS = (*(f'{letter}{number}' for letter in 'gabcv' for number in (1, 2, 3)), 'mon')
INSTALL_VITESS = f"""
useradd vitess
install -d -o vitess /vt
ln -s {VITESS}/bin/* {MYSQL}/bin/mysql* /usr/local/bin
echo {shlex.quote(MYSQL_SETTINGS)} | grep -v bind-address > /etc/small.cnf
systemctl set-environment VT_MYSQL_ROOT={MYSQL} EXTRA_MY_CNF=/etc/small.cnf
"""


@unittest.skipUnless(is_installed(VITESS) and is_installed(MYSQL), 'run tools/setup vitess')
class GettingStarted(test_manual.SiteCase):

    def new_site(self):
        site = BootedSite({host: INSTALL_VITESS if host[0] == 'v' else '' for host in HOSTS},
                          shared=(VITESS, MYSQL))
        self.addCleanup(site.close)
        site.install(*HOSTS)
        return site

    def follow(self, heading, *arguments, page=PAGE):
        """Runs the blocks of a section, and returns the output of the last one."""
        return [self.run_script(block, *arguments).out for block in manual(heading, page)][-1]

    def await_healthy(self):
        self.await_troubles(set())
        write = 'mysql -h 127.0.0.1 -P 15306 shop -e "update orders set id = id + 1"'
        await_that(lambda: self.site.on('v1', write, code=None).code == 0, 'Vitess takes a write',
                   poll_s=POLL_S)

    def test_from_nothing_to_vitess_on_three_cells(self):
        self.run_script('cp /run/site/files/topod_*.deb .')
        self.follow('1. Install the package')
        self.follow('2. Create the ensembles', '--create')
        self.assertEqual(self.follow('3. Connect your workstation').count(' leader '), 4)
        self.follow('4. Start the proxies')
        self.assertRegex(self.follow('5. Start Vitess'), r'(?s)\bid\n1\n.*zone1-0000000100')
        self.follow('6. Collect backups')
        self.assertEqual(len(self.site.on('mon', 'ls /var/backups/topod').out.split()), 4)
        self.follow('7. Monitor')
        await_that(lambda: self.healthy_targets() == 15, 'all targets are scraped', poll_s=POLL_S)
        self.rehearse()
        self.assertEqual(self.follow('Rolling restart', page='maintenance.md').count('caught up'),
                         12)
        self.await_healthy()
        self.reinstall('a2')
        self.site.on('a2', 'topoctl member restart', code=4)
        self.follow('Replacing a machine', page='maintenance.md')
        self.await_healthy()
        self.restore_a_cell_after_reparents()

    def restore_a_cell_after_reparents(self):
        for tablet in 'zone2-200', 'zone1-100':
            self.site.on('v1', 'vtctldclient --server localhost:15999 PlannedReparentShard shop/0 '
                               f'--wait-replicas-timeout=2m --new-primary {tablet}')
        self.reinstall('a1', 'a2', 'a3')
        self.run_script('scp "mon:/var/backups/topod/prod-zone1-*" restore.topod')
        self.follow('Restoring an ensemble', page='backup-restore.md')
        (finding,) = self.run_script('topoctl validate -o json', code=7).json
        self.run_script(finding['advice'])
        self.site.on('v1', 'systemctl restart vttablet')
        self.await_healthy()

    def healthy_targets(self):
        answer = self.run_script('curl -sf mon:9090/api/v1/query?query=up==1', code=None)
        return answer.code == 0 and len(json.loads(answer.out)['data']['result'])

    def rehearse(self):
        failure, mistake = manual('8. Rehearse', PAGE)
        self.assertRegex(self.run_script(f'set +e\n{failure}').out, 'a2:2181.*(down|stopped)')
        undo = re.findall('topoctl undo .*', self.run_script(f'exec 2>&1\n{mistake}').out)[-1]
        self.assertIn((None, 'topology.invalid'), self.troubles())
        self.run_script(f'{undo} --yes')
        self.await_healthy()

    def reinstall(self, *hosts):
        self.site.install(*hosts)
        for host in hosts:
            self.site.on(host, INSTALL_PACKAGE)
