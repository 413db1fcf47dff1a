"""A Vitess on a current etcd, for the migration and for the benchmark."""

from etcd.serving import ENVIRONMENT, PATIENCE
from external_programs import ETCD
from harness.server import LOOPBACK, free_ports
from local_deployment import CELLS
from local_processes import Process, output_of, start
from local_vitess import Vitess, topology_flags

ETCDCTL = ETCD / 'bin/etcdctl'


def etcdctl(endpoints, *words):
    return output_of(ETCDCTL, f'--endpoints={endpoints}', *PATIENCE, *words, env=ENVIRONMENT)


def start_etcd(table, name):
    """Starts three members with etcd's default settings, and returns their addresses."""
    peers = {f'etcd-{name}-{number}': f'http://{LOOPBACK}:{port}'
             for number, port in enumerate(free_ports(3), 1)}
    members = []
    for (member, peer), port in zip(peers.items(), free_ports(3)):
        marker, url = f'--data-dir={table.directory}/{member}', f'http://{LOOPBACK}:{port}'
        members.append(table.add(Process(
            member, '', port,
            [f'{ETCD}/bin/server', marker, f'--name={member}', f'--listen-client-urls={url}',
             f'--advertise-client-urls={url}', f'--listen-peer-urls={peer}',
             f'--initial-advertise-peer-urls={peer}',
             '--initial-cluster=' + ','.join(map('='.join, peers.items()))],
            marker, f'{table.directory}/{member}.log')))
    start(*members)
    endpoints = ','.join(member.address for member in members)
    etcdctl(endpoints, 'endpoint', 'health')
    return endpoints


def start_vitess(table, endpoints):
    """`endpoints` has the addresses of the global topology and of each cell."""
    vitess = Vitess(table)
    vitess.start_vtctld(topology_flags('etcd2', endpoints['global']))
    for cell in CELLS:
        vitess.vtctl('AddCellInfo', f'--server-address={endpoints[cell]}',
                     f'--root=/vitess/{cell}', cell)
    vitess.create_shop()
