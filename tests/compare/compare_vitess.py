"""`tools/compare vitess`: what a real Vitess sees when a member of each ensemble is lost.

A planned reparent starts right after the fault, while a client inserts about ten rows a second. The
lost member is the leader, and is in use: topod's leadership is first moved to the proxy's member,
and etcd's client uses all members.
"""

import contextlib
import json
import pathlib
import statistics
import subprocess
import tempfile
import time

from compare_goals import print_header, print_row
from harness.server import REPOSITORY
from local_cell import CellError
from local_deployment import PLACEMENT, Deployment
from local_processes import ProcessTable, wait_until
from local_vitess import Vitess, alias_of
from toposphere_vitess import create, remove
from vitess import faults
from vitess.on_etcd import etcdctl, start_etcd, start_vitess
from vitess.writer import Writer

FAULTS = {'none': lambda *_: contextlib.nullcontext(), 'killed': faults.killed,
          'frozen': faults.frozen}
# vtgate does not buffer a failover within 20 s of the last one.
REST_SECONDS = 21


class OnTopod:

    def __init__(self, table, topod, plugin):
        create(table, topod, plugin)
        self.deployment = Deployment(table)

    def leader_in_use(self, name):
        faults.await_members(self.deployment, name)
        member = faults.member_in_use(self.deployment, name)
        if self.deployment.role(member) != 'leader':
            self.deployment.on_member(member.name, 'leader', 'move', member.name[-1])
        return member

    def is_unlocked(self):
        return not json.loads(self.deployment.topoctl('locks', '-o', 'json'))


class OnEtcd:

    def __init__(self, table):
        self.table = table
        self.endpoints = {name: start_etcd(table, name) for name in PLACEMENT}
        start_vitess(table, self.endpoints)

    def leader_in_use(self, name):
        members = json.loads(etcdctl(self.endpoints[name], 'endpoint', 'status', '-w', 'json'))
        address, = [one['Endpoint'] for one in members
                    if one['Status']['leader'] == one['Status']['header']['member_id']]
        return next(one for one in self.table.named('etcd') if one.address == address)

    def is_unlocked(self):
        return '/locks/' not in etcdctl(self.endpoints['global'], 'get', '--prefix', '--keys-only',
                                        '/vitess')


def measure(system, vitess, writer, fault):
    """Returns the duration of the reparent, whether it succeeded, and the failed inserts."""
    time.sleep(REST_SECONDS)
    wait_until(system.is_unlocked, 'a lock remains', poll_s=1)
    successor = 101 if vitess.primary('shop/0') == 100 else 100
    victims = [system.leader_in_use(name) for name in PLACEMENT]
    writer.await_inserts()
    errors, succeeded = len(writer.errors), True
    with fault(*victims):
        began = time.monotonic()
        try:
            vitess.vtctl('PlannedReparentShard', '--new-primary', alias_of(successor), 'shop/0')
        except CellError:
            succeeded = False
        seconds = time.monotonic() - began
    writer.await_inserts()
    return seconds, succeeded, len(writer.errors) - errors


def run(setting, rounds):
    subprocess.run([REPOSITORY / 'tools/setup', 'tests', 'vitess', 'etcd'], check=True)
    print_header('topology', 'fault', 'median time of a reparent', 'range', 'failed reparents',
                 'failed inserts', 'lost rows')
    for title, start in {'topod, `etcd2`': lambda table: OnTopod(table, setting.topod, 'etcd2'),
                         'topod, `zk2`': lambda table: OnTopod(table, setting.topod, 'zk2'),
                         'etcd 3.7': OnEtcd}.items():
        table = ProcessTable(pathlib.Path(tempfile.mkdtemp(prefix='vitess-')))
        try:
            system = start(table)
            with Writer(table['vtgate'].port) as writer:
                for name, fault in FAULTS.items():
                    seconds, succeeded, errors = zip(*(
                        measure(system, Vitess(table), writer, fault) for _ in range(rounds)))
                    print_row(title, name, f'{statistics.median(seconds):.1f} s',
                              f'{min(seconds):.1f} to {max(seconds):.1f} s',
                              f'{succeeded.count(False)} of {rounds}', str(sum(errors)),
                              str(len(writer.lost_rows())))
        finally:
            remove(table)
