"""`tools/compare handshakes`: the server's CPU time for a new connection with mutual TLS.

topod runs beside release 0.1.4, or beside the topod in --against, with the CA and the client
certificate that topoctl makes. Each connection also opens and closes a session.
"""

from __future__ import annotations

import contextlib
import os
import pathlib
import statistics
import tempfile
from typing import Any

import compare_servers
import compare_tls
from compare_goals import print_header, print_row, verdict
from harness import earlier
from harness.server import LOOPBACK, Topod, free_port
from joining.machines import Machine

RELEASE = '0.1.4'
RATIO_MAX = 0.5
ROUNDS = 7
CONNECTIONS = 16


def make_keys(setting: Any, folder: pathlib.Path) -> dict[str, pathlib.Path]:
    """Creates authority.pem and ca.pem in the folder. Returns the file of each kind of client."""
    os.environ['TOPOCTL'] = str(setting.topoctl)
    with contextlib.closing(Machine(folder)) as machine:
        machine.init()
        machine.tool('client', 'fleet', '--out', folder)
    alone, with_ca = folder / 'fleet.pem', folder / 'with_ca.pem'
    with_ca.touch(mode=0o600)
    with_ca.write_text(alone.read_text() + (folder / 'ca.pem').read_text())
    # Go sends the first form. OpenSSL appends the CA unless its application disables that.
    return {'its certificate': alone, 'its certificate and the CA': with_ca}


def run(setting: Any, arguments: Any) -> None:
    baseline = setting.against or earlier.build(earlier.RELEASES[RELEASE])[1] / earlier.TOPOD
    binaries = {'topod': setting.topod, 'baseline': baseline}
    with tempfile.TemporaryDirectory() as directory:
        folder = pathlib.Path(directory)
        clients = make_keys(setting, folder / 'keys')

        def make(side: str) -> Topod:
            return Topod(binary=binaries[side], config={
                'authorityFile': folder / 'keys/authority.pem', 'secureClientPort': free_port(),
                'secureClientPortAddress': LOOPBACK})

        def cpu_us(server: Topod, client: pathlib.Path) -> float:
            return float(setting.bench(
                'sessions', '--servers', f'{server.host}:{server.config["secureClientPort"]}',
                '--tls-ca', folder / 'keys/ca.pem', '--tls-cert', client, '--tls-key', client,
                '--connections', CONNECTIONS, '--seconds', setting.seconds,
                '--warmup', setting.warmup, '--server-pid', server.pid
            )['server']['cpu_us_per_operation'])

        print(f'Key exchange: {compare_tls.key_exchange_group(setting)}\n')
        print_header('the client sends', 'topod, µs', f'{setting.against or RELEASE}, µs', 'ratio',
                     f'goal: {RATIO_MAX}')
        with compare_servers.running(binaries, make) as servers:
            for title, client in clients.items():
                compare_servers.pause()
                rounds = [[cpu_us(server, client) for server in servers.values()]
                          for _ in range(arguments.rounds or ROUNDS)]
                ratios = [own / other for own, other in rounds]
                ratio = statistics.median(ratios)
                print_row(title, *(f'{statistics.median(side):,.0f}' for side in zip(*rounds)),
                          f'{ratio:.2f} ({min(ratios):.2f}–{max(ratios):.2f})',
                          verdict(ratio <= RATIO_MAX))
