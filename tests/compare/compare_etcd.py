"""`tools/compare etcd`: the memory that one server needs for many keys, beside etcd.

With --against, another topod is a third side. `tools/compare speed` measures the calls.
"""

from __future__ import annotations

import threading
from typing import Any, NamedTuple

import compare_servers
from compare_etcd_client import Connection, field, numbers_in
from compare_goals import print_header
from etcd.serving import CurrentEtcd, await_writes

FILLERS = 4
OPERATIONS_MAX = 100  # of one transaction; etcd takes 128
VALUE = b'x' * 100


class Keys(NamedTuple):
    title: str
    folder: bytes
    end: bytes

    def name(self, number: int) -> bytes:
        return b'%b/zone1-%010d%b' % (self.folder, number, self.end)


# As Vitess names them; and without a directory for each.
TABLET_KEYS = Keys('tablets', b'/vitess/zone1/tablets', b'/Tablet')
FLAT_KEYS = Keys('keys in one directory', b'/keys', b'')


def put(key: bytes) -> bytes:
    return field(1, key) + field(2, VALUE)


def prefix(folder: bytes) -> bytes:
    return field(1, folder + b'/') + field(2, folder + b'0')


def fill(server: Any, count: int, keys: Keys) -> None:
    def write(first: int) -> None:
        connection = Connection(server.address)
        for start in range(first, count, FILLERS * OPERATIONS_MAX):
            numbers = range(start, min(start + OPERATIONS_MAX, count))
            puts = (field(2, field(2, put(keys.name(number)))) for number in numbers)
            connection.call('KV/Txn', b''.join(puts))
        connection.close()

    threads = [threading.Thread(target=write, args=(i * OPERATIONS_MAX,)) for i in range(FILLERS)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    connection = Connection(server.address)
    counted = connection.call('KV/Range', prefix(keys.folder) + field(9, 1))
    connection.close()
    if numbers_in(counted)[4] != count:
        raise compare_servers.BenchmarkError(f'{server.name} has not taken all keys')


def new_servers(setting: Any) -> dict[str, Any]:
    config = {'maxClientCnxns': 0}
    servers = {'topod': compare_servers.Topod(binary=setting.topod, config=config),
               'etcd': CurrentEtcd()}
    if setting.against:
        servers['other'] = compare_servers.Topod(binary=setting.against, config=config)
    return servers


def prepare(server: Any, count: int, keys: Keys) -> None:
    if not isinstance(server, CurrentEtcd):
        await_writes([server])
    fill(server, count, keys)


def measure_memory(setting: Any, keys: Keys) -> None:
    """One after the other, and each in peace: what it has taken once it has come to rest."""
    memory = {}
    for side, server in new_servers(setting).items():
        with server:
            prepare(server, setting.znodes, keys)
            memory[side] = compare_servers.settled_resident_bytes(server)
    for kind, name in {'VmRSS': 'memory', 'RssAnon': 'without what the system can drop'}.items():
        ours, theirs, *others = (memory[side][kind] for side in memory)
        print(f'| {name} with {setting.znodes:,} {keys.title}, MB | {ours / 1e6:,.0f} '
              f'| {theirs / 1e6:,.0f} | {ours / theirs:.2f} |'
              + ''.join(f' {other / 1e6:,.0f} | {ours / other:.2f} |' for other in others))


def run(setting: Any, _rounds: int) -> None:
    compare_servers.installed(compare_servers.ETCD)
    print_header('', 'topod', 'etcd', 'ratio', *(['other topod', 'ratio'] * bool(setting.against)))
    for keys in TABLET_KEYS, FLAT_KEYS:
        measure_memory(setting, keys)
