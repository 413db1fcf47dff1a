"""The commands of deployment.md and the Ansible playbook, under the shipped units."""

import re
import shutil
import unittest

from deployment import test_manual
from deployment.machines import CONNECT_WORKSTATION, ENSEMBLES, HOME, MEMBERS, manual
from harness.awaiting import await_that
from harness.server import REPOSITORY

from .site import INSTALL_PACKAGE, INSTALL_TARBALL, POLL_S, boot


class BootedCase(test_manual.SiteCase):
    hosts = MEMBERS

    def new_site(self):
        """The third machine of each ensemble has the tarball, and the others have the package."""
        return boot(self, {host: INSTALL_TARBALL if host.endswith('3') else INSTALL_PACKAGE
                           for host in self.hosts})


class Manual(BootedCase, test_manual.Manual):
    pass


class Replacement(BootedCase):
    hosts = ('a1', 'a2', 'a3', 'b1')

    def test_it_waits_until_the_old_machine_has_stopped(self):
        self.run_script("""ssh a1 topoctl init
            for host in a2 a3; do ssh a1 topoctl invite | ssh $host topoctl join a1; done""")
        # The name is given to another machine, while the old one still runs.
        self.run_script("""for host in a1 a3 b1; do
            ssh $host "sed -i '/ a2/d; s/ b1/ b1 a2/' /etc/hosts"; done""")
        self.assertIn('old server 2 is still connected', self.run_script(
            'ssh a1 topoctl invite --replace 2 | ssh b1 topoctl join a1 --wait 1', code=6).err)
        self.site.install('a2')
        self.assertIn('Servers 1, 2, 3 vote', self.run_script('ssh b1 topoctl join').out)


class Adoption(BootedCase):

    def test_ensembles_that_were_set_up_separately_are_adopted(self):
        self.run_script("""
            members() { for m in $2 $3; do ssh $1 topoctl invite | ssh $m topoctl join $1; done; }
            ssh g1 topoctl init; members g1 g2 g3
            for cell in 'zone1 a1 a2 a3' 'zone2 b1 b2 b3'; do
              set -- $cell
              ssh g1 cat /etc/topod/authority.pem | ssh $2 topoctl init --authority -
              members $2 $3 $4
              ssh g1 topoctl cell add $1 --cell-servers $2,$3,$4 --cell-root /vitess/$1
            done""")
        self.issue('billing')
        self.assertIn('NOT in zone1, zone2',
                      self.run_script('ssh g1 topoctl client billing --revoke').out)
        self.assertEqual(self.accepting('billing') - set(ENSEMBLES['global']),
                         {*ENSEMBLES['zone1'], *ENSEMBLES['zone2']})
        self.run_script(manual('Adopting existing ensembles')[0])
        await_that(lambda: not self.accepting('billing'), 'the cells refuse it', poll_s=POLL_S)
        self.run_script('for host in g1 g2 g3; do '
                        'ssh $host systemctl is-active topod-sync@topod.timer; done')
        self.run_script(CONNECT_WORKSTATION)
        self.await_troubles(set())

        # A context on a member leaves the commands of the runbooks working there.
        self.run_script("""ssh g1 'set -e; topoctl client viewer --read-only --save-context
            topoctl backup here.topod; topoctl member can-stop --wait 60; topoctl leader move
            topoctl history /vitess'""")
        self.run_script("ssh g2 sed -i /g2/d /etc/hosts")
        self.assertIn('g2 does not resolve',
                      self.run_script('ssh g2 topoctl member can-stop', code=None).err)


@unittest.skipUnless(shutil.which('ansible-playbook'), "Debian's ansible-core is not installed")
class AnsibleCase(BootedCase):

    def play(self, *options, code=0):
        """The output, and the number of changes on each machine."""
        said = self.run_script(
            'ANSIBLE_PIPELINING=1 ANSIBLE_HOME=$HOME/.ansible ansible-playbook -i $1/inventory.ini '
            '$1/deployment.yml -e ansible_python_interpreter=/usr/bin/python3 "${@:2}" -v | cat',
            REPOSITORY / 'conf/ansible', *options, code=code).out
        self.assertNotRegex(said, r'topo[a-z2-7]{40}')
        return said, {host: int(count)
                      for host, count in re.findall(r'^(\w+) +: ok=\d+ +changed=(\d+)', said, re.M)}


class Ansible(AnsibleCase):

    def test_the_second_run_of_the_playbook_changes_nothing(self):
        self.run_script(r"printf '[topod_cells]\ng2\n' > both.ini")
        said, changes = self.play('-i', 'both.ini', '-e', 'topod_create=true', code=2)
        self.assertIn('in both topod_global and topod_cells: g2.', said)
        self.assertEqual(set(changes.values()), {0})

        _, changes = self.play('-e', 'topod_create=true')
        self.assertEqual(changes, dict.fromkeys(MEMBERS, 2) | {'g1': 1})
        self.await_troubles(set(), prefix='ssh g1')
        before = self.site.state()
        self.assertEqual(self.play()[1], dict.fromkeys(MEMBERS, 0))
        self.assertEqual(self.site.state(), before)
        self.site.install('g2')
        self.assertIn('--replace if this machine was reinstalled', self.play(code=2)[0])


class AnsibleUpgrade(AnsibleCase):
    hosts = ENSEMBLES['global']

    def new_site(self):
        return boot(self, dict.fromkeys(self.hosts, ''))

    def test_each_member_restarts_once_with_the_new_package(self):
        def install(package, *more):
            return self.play('--limit', 'topod_global', '-e', f'topod_package={HOME}/{package}',
                             *more)

        self.run_script("""cp /run/site/files/topod_*.deb older.deb
            dpkg-deb --raw-extract older.deb newer
            echo >> newer/usr/bin/topod
            sed -i 's/^Version: .*/&+1/' newer/DEBIAN/control
            dpkg-deb -Znone --build newer""")
        install('older.deb', '-e', 'topod_create=true')
        self.assertEqual(install('newer.deb')[1], dict.fromkeys(self.hosts, 3))
        self.assertEqual(install('newer.deb')[1], dict.fromkeys(self.hosts, 0))
        for host in self.hosts:
            self.run_script("ssh $1 'cmp /proc/$(pidof topod)/exe' < newer/usr/bin/topod", host)
