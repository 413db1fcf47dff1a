"""What tools/compare tls measures: what TLS costs clients, side by side in one run.

One topod and one Apache ZooKeeper serve the same port with and without TLS; clients show
certificates on P-256. Each figure is taken in turn, in rounds; medians are printed. `arrival` is
how long it takes until many clients that come at the same moment, as after a restart, are served,
and what somebody else's reads wait meanwhile; also for clients that show no certificate.
"""

from __future__ import annotations

import concurrent.futures
import os
import pathlib
import re
import statistics
import subprocess
import tempfile
import time
from typing import Any

import compare_servers
import compare_warmup
import local_certificates
from harness.server import free_port

ARRIVING = 10_000
IDLE = 2_000
HERD_SECONDS = 1
# `openssl req` takes the extensions of a CA from the same file.
GROUP_CONFIG = '''openssl_conf = modules
modules::ssl_conf = ssl
ssl::system_default = policy
policy::Groups = {group}
req::x509_extensions = authority
authority::basicConstraints = critical,CA:TRUE
'''
Values = dict[str, float]


def add_secure_port(server: Any, certificate: local_certificates.Certificate, ca: pathlib.Path,
                    client_auth: str) -> int:
    """Configures a TLS port for a topod or ZooKeeper that has not started, and returns it."""
    port: int = free_port()
    server.config |= {
        'secureClientPort': port, 'secureClientPortAddress': server.host,
        'ssl.clientAuth': client_auth, 'ssl.keyStore.location': certificate.store,
        'ssl.keyStore.password': certificate.password, 'ssl.trustStore.location': ca}
    if server.is_apache:
        server.config |= {
            'serverCnxnFactory': 'org.apache.zookeeper.server.NettyServerCnxnFactory',
            'ssl.trustStore.type': 'PEM', 'ssl.keyStore.type': 'PKCS12',
            # Without this, it reads and decrypts its key store again for every connection.
            'ssl.authProvider': 'x509',
            # Its default, TLS 1.2, cannot use a P-256 certificate if only another group is allowed.
            'ssl.protocol': 'TLSv1.3', 'ssl.enabledProtocols': 'TLSv1.3',
            'ssl.ciphersuites': 'TLS_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384'}
    return port


def select_group(setting: Any, group: str) -> None:
    """Gives the benchmark's processes an openssl.cnf that allows only this key exchange group."""
    path = setting.directory / 'openssl.cnf'
    path.write_text(GROUP_CONFIG.format(group=group))
    os.environ['OPENSSL_CONF'] = str(path)


def key_exchange_group(setting: Any) -> str:
    """The group that an OpenSSL client and topod agree on under this host's openssl.cnf."""
    with tempfile.TemporaryDirectory() as folder:
        authority = local_certificates.Authority(pathlib.Path(folder))
        server = setting.server('topod')
        port = add_secure_port(server, authority.issue('server'), authority.certificate, 'none')
        with server:
            report = subprocess.run(
                ['openssl', 's_client', '-brief', '-connect', f'{server.host}:{port}'],
                stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False).stderr
    group = re.search(r'(?:Temp Key: (?:ECDH, )?|Negotiated TLS1.3 group: )(\w+)', report)
    if group is None:
        raise compare_servers.BenchmarkError(f'openssl s_client names no group:\n{report}')
    return group[1]


class Side:
    """A server with both ports, and how topobench speaks to them."""

    def __init__(self, setting: Any, name: str, server: Any,
                 certificate: local_certificates.Certificate, ca: pathlib.Path) -> None:
        self.setting, self.name, self.server = setting, name, server
        self.secure_port = add_secure_port(server, certificate, ca, 'want')
        self.authority = ['--tls-ca', ca]
        self.certificate = ['--tls-cert', certificate.certificate, '--tls-key', certificate.key]

    def bench(self, by_tls: bool, *arguments: object, with_certificate: bool = True) -> Any:
        address = f'{self.server.host}:{self.secure_port if by_tls else self.server.port}'
        tls = self.authority + (self.certificate if with_certificate else [])
        return self.setting.bench(*arguments, '--servers', address, '--server-pid',
                                  self.server.pid, *(tls if by_tls else []))

    def rates(self, by_tls: bool) -> Values:
        seconds = ['--seconds', self.setting.seconds, '--warmup', self.setting.warmup]
        alone = self.bench(by_tls, 'reads', '--connections', 1, '--window', 1, *seconds)
        many = self.bench(by_tls, 'reads', '--connections', 16, '--window', 16, *seconds)
        sessions = self.bench(by_tls, 'sessions', '--connections', 16, *seconds)
        return {'one read at a time, per second': alone['throughput'],
                'one read at a time, p50 in µs': alone['latency_us']['p50'],
                'reads, 16 connections x 16, per second': many['throughput'],
                'sessions opened and closed, 16 at once, per second': sessions['throughput']}

    def warm_up(self) -> None:
        compare_warmup.warm_up('ZooKeeper', [self.server.pid], lambda: {
            f'{workload}{", TLS" if by_tls else ""}':
                self.bench(by_tls, workload, '--seconds', 1, '--warmup', 0)['throughput']
            for workload in ('reads', 'sessions') for by_tls in (False, True)})

    def idle_bytes(self, by_tls: bool) -> Values:
        """Memory of a connection that only pings."""
        before = compare_servers.resident_bytes(self.server.pid)['VmRSS']
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            herd = pool.submit(self.bench, by_tls, 'idle', '--connections', IDLE, '--warmup', 0,
                               '--seconds', 10 * HERD_SECONDS)
            most = before
            while not herd.done():
                time.sleep(0.1)
                most = max(most, compare_servers.resident_bytes(self.server.pid)['VmRSS'])
            herd.result()
        return {'memory of an idle connection, KB': (most - before) / IDLE / 1000}

    def arrivals(self, by_tls: bool) -> Values:
        values = self.arrival(by_tls, True)
        if by_tls:
            values |= {f'{title}; without certificates': value
                       for title, value in self.arrival(True, False).items()}
        return values

    def arrival(self, by_tls: bool, with_certificate: bool) -> Values:
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            began = time.monotonic()
            herd = pool.submit(self.bench, by_tls, 'idle', '--connections', ARRIVING, '--warmup', 0,
                               '--seconds', HERD_SECONDS, with_certificate=with_certificate)
            others = self.bench(False, 'reads', '--connections', 4, '--window', 1, '--rate', 400,
                                '--warmup', 0, '--seconds', 5 * HERD_SECONDS, '--root', '/others')
            herd.result()
            seconds = time.monotonic() - began - HERD_SECONDS
        return {f'{ARRIVING} clients arrive, s': seconds,
                "others' reads meanwhile, p99 in ms": others['latency_us']['p99'] / 1000}


def measure(setting: Any, rounds: int, make: Any) -> dict[tuple[str, bool], list[Values]]:
    """By side and whether by TLS: the values of each round."""
    found: dict[tuple[str, bool], list[Values]] = {}
    with tempfile.TemporaryDirectory() as folder:
        authority = local_certificates.Authority(pathlib.Path(folder) / 'ca')
        certificate = authority.issue('server')
        for name in setting.sides:
            side = Side(setting, name, make(name), certificate, authority.certificate)
            with side.server:
                if side.server.is_apache:
                    side.warm_up()
                for _ in range(rounds):
                    for by_tls in (False, True):
                        compare_servers.pause()
                        values = side.rates(by_tls)
                        # ZooKeeper needs minutes to accept that many clients with a slow group.
                        if not side.server.is_apache:
                            values |= side.idle_bytes(by_tls) | side.arrivals(by_tls)
                        found.setdefault((name, by_tls), []).append(values)
    return found


def table(setting: Any, found: dict[tuple[str, bool], list[Values]]) -> str:
    def median(side: str, by_tls: bool, title: str) -> float | None:
        values = [each[title] for each in found.get((side, by_tls), []) if title in each]
        return statistics.median(values) if values else None

    heads = [f'{setting.label(side)}{", TLS" if by_tls else ""}' for side in setting.sides
             for by_tls in (False, True)]
    lines = ['| | ' + ' | '.join(heads) + ' |', '|---|' + '--:|' * len(heads)]
    for title in dict.fromkeys(title for rounds in found.values() for title in rounds[0]):
        cells = [median(side, by_tls, title) for side in setting.sides for by_tls in (False, True)]
        lines.append(f'| {title} | ' + ' | '.join(
            '' if cell is None else f'{cell:,.0f}' if cell >= 100 else f'{cell:.1f}'
            for cell in cells) + ' |')
    return '\n'.join(lines)


def run(setting: Any, rounds: int) -> None:
    print(f'Key exchange: {key_exchange_group(setting)}\n')
    print(table(setting, measure(setting, rounds, setting.server)))
