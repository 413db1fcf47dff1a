"""`tools/compare vitess`: what a real Vitess sees when a member of each ensemble is lost.

A planned reparent starts right after the fault, while a client inserts about ten rows a second. The
lost member is the leader, and is in use: topod's leadership is first moved to the proxy's member,
and etcd's client uses all members.
"""

import contextlib
import json
import os
import pathlib
import signal
import statistics
import subprocess
import tempfile
import time

from compare_goals import number_text, print_header, print_row, verdict
from compare_peers import TOPOD, TOPOD_ETCD
from compare_speed import Generator
from harness.server import REPOSITORY
from local_cell import CellError
from local_deployment import PLACEMENT, Deployment
from local_processes import ProcessTable, send_signal, wait_until
from local_vitess import Vitess, alias_of
from toposphere_vitess import create, remove
from vitess import faults
from vitess.on_etcd import etcdctl, start_etcd, start_vitess
from vitess.writer import Writer

FAULTS = {'none': lambda *_: contextlib.nullcontext(), 'killed': faults.killed,
          'frozen': faults.frozen}
# vtgate does not buffer a failover within 20 s of the last one.
REST_SECONDS = 21
# The tenant's leaks reach its share of this cap within seconds.
TENANT_CAP_BYTES = 192 << 20
# Each has the protocol, the operation, the connections, and the requests in flight on each.
TENANT_LEAKS = ((TOPOD_ETCD, 'leak-watch', 30, 4), (TOPOD_ETCD, 'leak-lease', 3, 200))
TENANT_FLOOD = (TOPOD, 'write', 30, 500)
LEAK_SECONDS_MAX = 120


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


class Tenant:
    """A confined client of the global ensemble. It and that ensemble use only the given cores."""

    def __init__(self, deployment, command, cores):
        core_list = ','.join(map(str, cores))
        self.members = deployment.members('global')
        for member in self.members:
            with open(deployment.directory / member.name / 'topod.cfg', 'a') as config:
                config.write(f'\nmaxMemoryBytes={TENANT_CAP_BYTES}\n')
            send_signal(member.pids(), signal.SIGHUP)
            for pid in member.pids():
                subprocess.run(['taskset', '-a', '-c', '-p', core_list, str(pid)], check=True,
                               stdout=subprocess.DEVNULL)
        deployment.on_member('global-1', 'client', 'tenant', '--prefix', '/tenant',
                             '--out', deployment.keys)
        own = deployment.keys / 'tenant.pem'
        self.command = ['taskset', '-c', core_list, *command, f'-ca={deployment.keys}/ca.pem',
                        f'-certificate={own}', f'-key={own}']
        self.rates = []
        with self.generator(TOPOD) as generator:
            generator.ask('connect', connections=1)
            generator.ask('fill-tenant')

    def generator(self, product):
        return contextlib.closing(
            Generator(self.command, product, [member.address for member in self.members]))

    @contextlib.contextmanager
    def misbehaving(self, *_):
        """Leaks until the servers refuse that, and goes on trying beside a flood of writes."""
        with contextlib.ExitStack() as stack:
            def start(product, operation, connections, window):
                generator = stack.enter_context(self.generator(product))
                generator.ask('start-flood', operation=operation, connections=connections,
                              window=window)
                return generator

            for leak in [start(*one) for one in TENANT_LEAKS]:
                if not any(leak.ask('count-flood', seconds=1)['failures']
                           for _ in range(LEAK_SECONDS_MAX)):
                    raise CellError("the tenant's leak has reached no limit")
            flood = start(*TENANT_FLOOD)
            counted = flood.ask('count-flood', seconds=1)
            self.rates.append(counted['operations'] / counted['seconds'])
            yield


def run_beside_tenant(setting, rounds, command):
    """`command` starts the generator of `tools/compare neighbors`."""
    subprocess.run([REPOSITORY / 'tools/setup', 'tests', 'vitess'], check=True)
    print_header('a planned reparent', 'usually', 'beside the tenant', "the tenant's writes",
                 'failed reparents', 'failed inserts', 'goal')
    # Vitess gets cores of its own. Otherwise any busy process would slow MySQL as much as a flood.
    cores = sorted(os.sched_getaffinity(0))
    half = len(cores) // 2
    for plugin in 'etcd2', 'zk2':
        table = ProcessTable(pathlib.Path(tempfile.mkdtemp(prefix='vitess-')))
        try:
            os.sched_setaffinity(0, cores[:half] or cores)
            system = OnTopod(table, setting.topod, plugin)
            tenant = Tenant(system.deployment, command, cores[half:])
            with Writer(table['vtgate'].port) as writer:
                seconds, succeeded, errors = zip(*(
                    measure(system, Vitess(table), writer, fault)
                    for fault in rounds * (FAULTS['none'], tenant.misbehaving)))
            usual, beside = statistics.median(seconds[::2]), statistics.median(seconds[1::2])
            print_row(f'`{plugin}`', f'{usual:.1f} s', f'{beside:.1f} s',
                      f'{number_text(statistics.median(tenant.rates))}/s',
                      str(succeeded.count(False)), str(sum(errors)),
                      f'twice: {verdict(beside <= 2 * usual and all(succeeded))}')
        finally:
            os.sched_setaffinity(0, cores)
            remove(table)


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
