"""Nine machines and a workstation, each with its own network, host name, /etc and /var.

These machines serve the quick tier; the suite `booted` has the real systemd and sshd. Here, `ssh`
and `scp` enter a machine's namespaces. `systemctl` runs the server, and the sync every second, with
the command, user and system call filter of their units. This needs root.
"""

import json
import os
import pathlib
import re
import subprocess
import tempfile
import textwrap

from harness.network import Network
from harness.server import REPOSITORY, topod_binary
from topoctl.tool import DEADLINE, Answer, topoctl_binary

ENSEMBLES = {'global': ('g1', 'g2', 'g3'), 'zone1': ('a1', 'a2', 'a3'), 'zone2': ('b1', 'b2', 'b3')}
MEMBERS = sum(ENSEMBLES.values(), ())
WORKSTATION = 'desk'
HOSTS = (*MEMBERS, WORKSTATION)
FILTERED = REPOSITORY / 'tests/clients/deploy/filtered.py'
HOME = '/run/home'
ENVIRONMENT = {'PATH': '/run/bin:/usr/sbin:/usr/bin:/sbin:/bin', 'HOME': HOME, 'LC_ALL': 'C.UTF-8',
               **{key: value for key, value in os.environ.items() if key.endswith('SAN_OPTIONS')}}

# As the package leaves a machine. The shell stays as its first process until its input closes.
BOOT = r"""
hostname $1
for place in /run /var/lib /var/log; do mount -t tmpfs -o size=8g,mode=755 tmpfs $place; done
mkdir -p /run/bin /run/etc /run/work /run/systemd/system $HOME
mount -t overlay overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work /etc
cp $2/hosts /etc/hosts
cp -L $2/bin/* /run/bin
cp -rL $2/units /run/units
touch /run/bin/topod /run/bin/topoctl
mount --bind $3 /run/bin/topod
mount --bind $4 /run/bin/topoctl
rm -rf /etc/topod
mkdir /etc/topod
systemd-sysusers /run/units/topod.sysusers 2> /dev/null
echo up
read -r _
"""
SSH = r"""#!/bin/bash
read -r pid < SITE/$1.pid
shift
exec nsenter --target $pid --mount --uts --net --pid bash -c "cd; $*"
"""
SCP = r"""#!/bin/bash
set -o pipefail
ssh ${2%%:*} tar -c -C "$(dirname ${2#*:})" "$(basename ${2#*:})" | tar -x -C $3
"""
SYSTEMCTL = r"""#!/bin/bash
words=()
for word; do [[ $word == --* ]] || words+=("$word"); done
run() {
  exec setpriv --reuid topod --regid topod --clear-groups env -u HOME -C / \
    filtered.py /run/units/$1.service sh -c "$2"
}
command_of() { sed -n "s/^ExecStart=//p" /run/units/$1.service | sed s/%i/topod/; }
is_active() { [ -e /run/$1.pid ] && kill -0 $(< /run/$1.pid) 2> /dev/null; }
start() {
  is_active $1 && return
  case $1 in
    topod) run topod "exec $(command_of topod)" ;;
    topod-sync@topod.timer) run topod-sync@ "while sleep 1; do $(command_of topod-sync@); done" ;;
    *) exit ;;
  esac < /dev/null >> /var/log/$1 2>&1 &
  echo $! > /run/$1.pid
}
stop() { while is_active $1; do kill $(< /run/$1.pid); sleep 0.05; done; }
for unit in "${words[@]:1}"; do
  case ${words[0]} in
    enable | start) start $unit ;;
    stop) stop $unit ;;
    restart) stop $unit; start $unit ;;
    is-active) is_active $unit ;;
  esac
done
"""


def manual(heading, page='deployment.md'):
    """The shell blocks of a section."""
    text = (REPOSITORY / 'conf/docs' / page).read_text()
    section = re.split(r'^#+ ', text.split(f'# {heading}\n')[1], flags=re.MULTILINE)[0]
    return [textwrap.dedent(block)
            for block in re.findall(r'```sh\n(.*?) *```', section, re.DOTALL)]


def for_two_cells(script):
    """The manual's deployment has a third cell, which only the suite `booted` sets up."""
    return script.replace('cell zone3 c1 c2 c3\n', '').replace('a b c', 'a b').replace('b,c', 'b')


SET_UP = for_two_cells(manual('2. Create the ensembles', 'getting-started.md')[0])
CONNECT_WORKSTATION = manual('3. Connect your workstation', 'getting-started.md')[0]


class Workstation:
    """The machine from which an operator works."""

    def __init__(self):
        self._programs = []

    def close(self):
        for program in self._programs:
            program.kill()
            program.communicate()

    def entrance(self):
        """The command that runs its arguments on the workstation."""
        raise NotImplementedError

    def _on_workstation(self, script, *arguments):
        return [*self.entrance(), 'bash', '-c', f'cd\n{script}', 'bash', *map(str, arguments)]

    def run(self, script, *arguments, code=0):
        """Runs a script on the workstation, and checks the exit code unless `code` is None."""
        answer = Answer(subprocess.run(
            self._on_workstation(f'set -eo pipefail\n{script}', *arguments), env=ENVIRONMENT,
            stdin=subprocess.DEVNULL, capture_output=True, timeout=DEADLINE, check=False))
        if code is not None and answer.code != code:
            raise AssertionError(f'{script}\nexited with {answer.code}, not {code}:\n'
                                 f'{answer.out[-3000:]}{answer.err[-3000:]}')
        return answer

    def start(self, *words, **named):
        """Starts a program on the workstation."""
        self._programs.append(subprocess.Popen(
            self._on_workstation('exec "$@"', *words), env=ENVIRONMENT, text=True, **named))
        return self._programs[-1]

    def state(self):
        """Each machine's files and process, and each ensemble's znodes with their versions."""
        files = self.run('for host; do ssh $host "pgrep -x topod; '
                         'stat -c %n:%i:%y /etc/topod/*"; done', *MEMBERS).out
        # The timer of `cells sync` writes the copy of the registry at any time.
        return files, [self.run(f"ssh {first} 'for path in $(topoctl find / | "
                                r'grep -vx "/zookeeper/config\(/registry-copy\)\?"); do '
                                "topoctl stat $path -o json; done'").out
                       for first, *_ in ENSEMBLES.values()]

    def prometheus(self, route):
        """Nothing while it starts."""
        answer = self.run('curl -sf "http://127.0.0.1:9090/api/v1/$1"', route, code=None)
        return json.loads(answer.out)['data'] if answer.code == 0 else {}


class Site(Workstation):

    def __init__(self):
        super().__init__()
        self._directory = tempfile.TemporaryDirectory(prefix='site-')
        self.folder = pathlib.Path(self._directory.name)
        self.network = Network(len(HOSTS))
        self._machines = {}
        (self.folder / 'hosts').write_text('127.0.0.1 localhost\n' + ''.join(
            f'{Network.address(number)} {host}\n' for number, host in enumerate(HOSTS, 1)))
        (self.folder / 'units').symlink_to(REPOSITORY / 'conf/systemd')
        (self.folder / 'bin').mkdir()
        (self.folder / 'bin' / FILTERED.name).symlink_to(FILTERED)
        for name, text in {'ssh': SSH, 'scp': SCP, 'systemctl': SYSTEMCTL}.items():
            (self.folder / 'bin' / name).write_text(text.replace('SITE', str(self.folder)))
            (self.folder / 'bin' / name).chmod(0o755)
        for host in HOSTS:
            self.install(host)

    def install(self, host):
        """Cuts the power of the machine, and boots it with empty disks."""
        self._power_off(host)
        # The workstation must see the processes of the others, to enter their namespaces.
        own_pids = [] if host == WORKSTATION else ['--pid', '--mount-proc']
        machine = subprocess.Popen(
            ['nsenter', f'--net=/var/run/netns/{self.network.name(HOSTS.index(host) + 1)}',
             'unshare', '--mount', '--uts', '--fork', '--kill-child', *own_pids, 'bash', '-ec',
             BOOT, 'bash', host, self.folder, topod_binary(),
             topoctl_binary()], stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=ENVIRONMENT)
        self._machines[host] = machine
        assert machine.stdout.readline() == b'up\n', f'{host} did not boot'
        first = pathlib.Path(f'/proc/{machine.pid}/task/{machine.pid}/children').read_text()
        (self.folder / f'{host}.pid').write_text(f'{first}\n')

    def _power_off(self, host):
        if machine := self._machines.pop(host, None):
            machine.communicate(timeout=DEADLINE)

    def close(self):
        super().close()
        for host in list(self._machines):
            self._power_off(host)
        self.network.close()
        self._directory.cleanup()

    def entrance(self):
        pid = (self.folder / f'{WORKSTATION}.pid').read_text().strip()
        return ['nsenter', '--target', pid, '--mount', '--uts', '--net']
