"""The life of one ensemble and its proxy under the shipped units, by the commands of the manual."""

import re
import time
import unittest

from deployment.machines import manual
from harness.awaiting import await_that
from topoctl.tool import OF_THE_MACHINE

from .site import INSTALL_PACKAGE, INSTALL_TARBALL, POLL_S, UNPACK_TARBALL, boot

MEMBERS = ('g1', 'g2', 'g3')
BACKUPS = '/var/lib/topod-backups'
# The timer finds that it has missed a night, and catches up without its random delay.
MISS_A_NIGHT = r"""
mkdir -p /etc/systemd/system/topod-backup@.timer.d
printf '[Timer]\nRandomizedDelaySec=0\n' > /etc/systemd/system/topod-backup@.timer.d/now.conf
touch --no-create --date '2 days ago' /var/lib/systemd/timers/stamp-topod-backup@*.timer
"""
# The server is slow to start: it waits until the timer has fired.
START_AFTER_THE_TIMER = """
mkdir /etc/systemd/system/topod.service.d
cat > /etc/systemd/system/topod.service.d/slow.conf <<'END'
[Service]
ExecStartPre=+sh -c 'until find /var/lib/systemd/timers/*topod* -mtime 0 | grep -q .; do :; done'
END
"""


class MachinesCase(unittest.TestCase):

    def boot(self, hosts):
        self.site = boot(self, hosts)
        self.on = self.site.on
        # It is noon on the machines, so no nightly backup starts by chance.
        for host in hosts:
            self.on(host, f'timedatectl set-timezone Etc/GMT{time.gmtime().tm_hour - 12:+}')

    def await_success(self, host, script):
        await_that(lambda: self.on(host, script, code=None).code == 0,
                   lambda: f'{script} on {host}:\n' + self.on(host, 'journalctl -u topod*').out,
                   poll_s=POLL_S)

    def show(self, host, unit, name):
        return self.on(host, f'systemctl show --value --property {name} {unit}').out.strip()

    def active_units(self, host):
        units = self.on(host, 'systemctl list-units --state active --output json topod*').json
        return {one['unit'] for one in units}


class LifeCycle:
    """The steps that the package and the tarball share."""

    def test_an_ensemble_and_its_proxy_from_installation_to_removal(self):
        self.boot(dict.fromkeys(MEMBERS, self.PREPARE) | {'app': self.INSTALL})
        self.init_and_join()
        self.start_the_proxy()
        self.back_up()
        self.restart_and_reload()
        self.upgrade()
        self.cut_the_power()
        self.restore()
        self.remove()

    def assert_healthy(self):
        self.on('g1', 'topoctl status --wait 120')
        self.assertEqual(self.through_proxy('get /kept').out, 'value\n')
        for host in self.site.hosts:
            self.assertEqual(self.on(host, 'systemctl --failed --output json').json, [], host)
            self.assertNotRegex(self.on(host, 'journalctl -u topod*').out,
                                'not permitted|Permission denied|Read-only file system')

    def init_and_join(self):
        self.on('g1', f'{self.TOPOCTL} init --in-cell zone1')
        for host in MEMBERS[1:]:
            self.site.run(f'ssh g1 topoctl invite | ssh {host} {self.TOPOCTL} join g1 '
                          '--in-cell zone1')
        for host in MEMBERS:
            self.on(host, 'rm -rf unpacked')
            self.assertEqual(self.active_units(host), {'topod.service', 'topod-backup@topod.timer'})
            self.assertEqual(self.on(host, 'ps -C topod -o user=').out, 'topod\n')
            self.on(host, r'grep -Px "Seccomp:\t2" /proc/$(pidof topod)/status')

    def through_proxy(self, command):
        return self.on('app', 'runuser -u vitess -- topoctl --servers 127.0.0.1:2180 '
                              f'--request-timeout 120 {command}')

    def start_the_proxy(self):
        self.on('app', 'useradd vitess')
        _, script = manual('4. Start the proxies', 'getting-started.md')
        self.site.run(script.replace('v1 v2 v3', 'app') + 'cp vitess/* .')
        self.through_proxy('put /kept value')
        self.on('app', 'runuser -u nobody -- topoctl --servers 127.0.0.1:2180 '
                       '--request-timeout 1 ls /', code=3)
        self.assertRegex(self.site.run('curl -sf app:7001/metrics').out,
                         r'\ntopod_proxy_refused_connections_total\S* [1-9]')
        self.await_success('app', 'topoctl doctor')
        self.await_success('app', 'grep -r g3:2181 /var/lib/topod-proxy')

    def last_backup(self, host):
        page = self.site.run('curl -sf --cacert ca.pem --cert vitess.pem https://$1:2181/metrics',
                             host)
        return float(re.search(r'\ntopod_last_backup_time_seconds (\S+)', page.out)[1])

    def await_recorded_backup(self, host):
        await_that(lambda: self.last_backup(host), f'{host} reports its backup', poll_s=POLL_S)

    def back_up(self):
        self.on('g1', 'systemctl start topod-backup@topod')
        self.await_recorded_backup('g1')
        self.on('g1', 'topoctl client backup --backup\ntopoctl --servers g2 --tls-ca ca.pem '
                      '--tls-cert backup.pem --request-timeout 120 backup network.topod')
        self.await_recorded_backup('g2')

        def troubles():
            found = self.on('g1', 'topoctl doctor -q -o json', code=None).json
            return [one for one in found if one['id'] not in OF_THE_MACHINE]
        await_that(lambda: not troubles(), troubles, poll_s=POLL_S)

    def restart_and_reload(self):
        self.on('g2', 'topoctl member restart')
        for heading in 'Changing a setting', "Rebuilding a member's data":
            self.on('g2', 'topoctl member can-stop --wait 120')
            self.on('g2', manual(heading, 'maintenance.md')[0])
        self.on('g2', 'systemctl kill --signal KILL topod')
        await_that(lambda: self.show('g2', 'topod', 'NRestarts') == '1', 'a restart', poll_s=POLL_S)
        self.assert_healthy()

    def upgrade(self):
        for host in MEMBERS:
            before = self.on(host, 'sha256sum /etc/topod/*').out, self.active_units(host)
            self.on(host, self.UPGRADE)
            self.on(host, 'cmp /proc/$(pidof topod)/exe $(find newer -path "*/bin/topod")\n'
                          'topoctl status --wait 120')
            self.assertEqual((self.on(host, 'sha256sum /etc/topod/*').out, self.active_units(host)),
                             before)
        proxy = self.show('app', 'topod-proxy', 'InvocationID')
        self.on('app', self.UPGRADE)
        self.assertEqual(self.show('app', 'topod-proxy', 'InvocationID'), proxy)
        self.assert_healthy()

    def cut_the_power(self):
        self.on('g3', MISS_A_NIGHT + START_AFTER_THE_TIMER)
        self.through_proxy('put /last write')
        self.site.power_off(*self.site.hosts)
        self.site.power_on('app', 'g1', 'g2')
        self.assertEqual(self.through_proxy('get /last').out, 'write\n')
        self.site.power_on('g3')
        self.await_success('g3', f'ls {BACKUPS}/topod/*Z.topod')
        self.await_recorded_backup('g3')
        self.assertLess(
            int(self.show('g3', 'topod', 'ActiveEnterTimestampMonotonic')),
            int(self.show('g3', 'topod-backup@topod', 'InactiveExitTimestampMonotonic')))
        self.assert_healthy()

    def restore(self):
        self.through_proxy('put /kept lost')
        self.site.run(f"ssh g3 'cat $(ls {BACKUPS}/topod/*Z.topod | tail -n 1)' > restore.topod\n"
                      'scp g3:/etc/topod/authority.pem .')
        for script in manual('Restoring an ensemble', 'backup-restore.md'):
            self.site.run(script.replace('a1', 'g3').replace('a2', 'g1').replace('a3', 'g2'))
        self.assert_healthy()

    def remove(self):
        self.on('g2', 'topoctl leave --yes')
        for host in 'g1', 'app':
            self.on(host, self.REMOVE)
        for host in 'g1', 'g2', 'app':
            self.assertEqual(self.active_units(host), set(), host)
        self.on('g1', f'ls /etc/topod/topod.cfg /var/lib/topod/wal {BACKUPS}/topod/*Z.topod')
        self.assertEqual(self.on('g1', 'find /usr ! -type d -path "*/topo[dcb]*"').out, '')


class Package(LifeCycle, MachinesCase):
    PREPARE = INSTALL = INSTALL_PACKAGE
    TOPOCTL = 'topoctl'
    # The newer version has another binary, and another sample configuration.
    UPGRADE = """
        dpkg-deb --raw-extract /srv/files/topod_*.deb newer
        echo >> newer/usr/bin/topod
        echo '# newer' | tee -a $(find newer -name topod.cfg)
        sed -i 's/^Version: .*/&+1/' newer/DEBIAN/control
        dpkg-deb -Znone --build newer
        apt install -y ./newer.deb"""
    REMOVE = 'apt remove -y topod'


class Tarball(LifeCycle, MachinesCase):
    # The user topod cannot read the unpacked files.
    PREPARE, INSTALL = UNPACK_TARBALL, INSTALL_TARBALL
    TOPOCTL = 'unpacked/bin/topoctl'
    # The newer version has another binary, and lacks one file.
    UPGRADE = f"""
        {UNPACK_TARBALL}
        mv unpacked newer
        cd newer
        echo >> bin/topod
        rm bin/topobench lib/topod/SHA256SUMS
        find * -type f -exec sha256sum {{}} + > ../sums
        mv ../sums lib/topod/SHA256SUMS
        bin/topoctl init --ensure 2> ../refusal && exit 1
        grep "upgrade with $PWD/bin/topod-install" ../refusal
        test -e /usr/local/bin/topobench
        bin/topod-install
        test ! -e /usr/local/bin/topobench"""
    REMOVE = 'topod-install --remove'


class OneMachine(MachinesCase):

    def setUp(self):
        self.boot({'g1': INSTALL_PACKAGE})

    def test_a_global_server_and_a_cell_share_it(self):
        self.on('g1', """
            topoctl init --deployment prod --instance global --client-port 2182 --peer-port 2889 \\
              --no-backups
            topoctl --topod-config /etc/topod/global.cfg invite --new-cell us-east1 \\
              --cell-servers g1 | topoctl init --global g1:2889 --instance us-east1""")
        units = {'topod@global.service', 'topod-sync@global.timer', 'topod@us-east1.service',
                 r'topod-backup@topod-us\x2deast1.timer'}
        self.assertEqual(self.active_units('g1'), units)
        self.on('g1', MISS_A_NIGHT + 'systemctl start topod-sync@global')
        self.site.power_off('g1')
        self.site.power_on('g1')
        self.await_success('g1', f'ls {BACKUPS}/topod/us-east1/*Z.topod')
        self.on('g1', 'systemctl is-system-running --wait')
        self.assertEqual(self.active_units('g1'), units)

        pids = set(self.on('g1', 'pidof topod').out.split())
        self.on('g1', Package.UPGRADE)
        self.assertEqual(len(set(self.on('g1', 'pidof topod').out.split()) - pids), 2)
        self.on('g1', 'apt purge -y topod')
        self.assertEqual(self.active_units('g1'), set())
        self.assertEqual(self.on('g1', 'find /etc/systemd -type l -name "topod*"').out, '')

    def test_wait_limits_a_restart_that_systemd_does_not_finish(self):
        self.on('g1', """topoctl init
            mkdir /etc/systemd/system/topod.service.d
            printf '[Service]\\nExecStartPre=tail -f /dev/null\\n' \\
              > /etc/systemd/system/topod.service.d/slow.conf
            systemctl daemon-reload""")
        self.on('g1', 'topoctl member restart --force --wait 5s', code=7)
        self.assertEqual(self.show('g1', 'topod', 'ActiveState'), 'activating')

    def await_doctor(self, pattern, is_wanted=True):
        def report():
            return self.on('g1', 'topoctl doctor', code=None).out
        await_that(lambda: bool(re.search(pattern, report())) == is_wanted, report, poll_s=POLL_S)

    def test_doctor_reports_failed_backups_and_a_disabled_unit(self):
        self.on('g1', f'topoctl init; mount --mkdir -t tmpfs tmpfs {BACKUPS}')
        # The larger disk holds the backup, but not its trial restore.
        for size, why in ('4m', 'its unit ended'), ('4k', 'No space left'):
            self.on('g1', f'rm -rf {BACKUPS}/*; mount -o remount,size={size} {BACKUPS}')
            self.on('g1', 'systemctl start topod-backup@topod', code=1)
            self.await_doctor(f'warning.*backup failed.*{why}')
        self.on('g1', f'umount {BACKUPS}; systemctl start topod-backup@topod')
        self.await_doctor('backup failed', is_wanted=False)
        self.on('g1', 'systemctl disable topod')
        self.await_doctor('warning.*would not start after a reboot')

    def test_doctor_reads_a_json_log_from_the_journal(self):
        # Without the flight recorder's files, only the journal tells why the start fails.
        self.on('g1', """topoctl init
            systemctl stop topod
            echo logFormat=json >> /etc/topod/topod.cfg
            printf '[Socket]\\nListenStream=2181\\nService=systemd-tmpfiles-clean.service\\n' \\
              > /etc/systemd/system/squatter.socket
            mkdir /etc/systemd/system/topod.service.d
            printf '[Service]\\nRestart=no\\n' > /etc/systemd/system/topod.service.d/once.conf
            systemctl daemon-reload
            systemctl start squatter.socket""")
        self.on('g1', 'systemctl start topod', code=1)
        self.on('g1', 'rm /var/lib/topod/record*')
        self.await_success('g1', 'journalctl -o cat -u topod | grep "^{.*Address already in use"')
        self.await_doctor('problem[^{]*Address already in use')

    def test_a_server_waits_for_its_disk_and_starts_with_it(self):
        self.on('g1', 'topoctl init --instance us-east1 --client-port 2182 --peer-port 2889\n'
                      'systemctl enable --now topod')
        for disk in '/var/lib/topod', '/var/lib/topod-log':
            for unit, path in (('topod', disk), ('topod@us-east1', disk),
                               ('topod@us-east1', f'{disk}/us-east1')):
                # A mount whose source is a dangling link fails, like that of a missing disk.
                self.on('g1', f"""
                    systemctl stop topod topod@us-east1
                    mv {path} /srv/away
                    ln -sfn /srv/attached /srv/disk
                    echo '/srv/disk {path} none bind,nofail' > /etc/fstab
                    systemctl daemon-reload""")
                self.assertIn('dependency', self.on('g1', f'systemctl start {unit}', code=1).err)
                self.on('g1', f'mv /srv/away /srv/attached; mount {path}')
                self.await_success('g1', f'systemctl is-active {unit}')
                self.on('g1', f'systemctl stop topod topod@us-east1 {path}\n'
                              f'mv -T /srv/attached {path}')
