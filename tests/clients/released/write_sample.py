#!/usr/bin/env python3
"""Writes the sample data of a commit: `write_sample.py COMMIT`, for each release and new format.

Into samples/COMMIT come the data directories of a single server and of three members, killed with
entries of the log behind the last checkpoint, a backup and an export of the single one, and what
that commit's own server answered about them; besides the sample configuration of then. Nothing is
written but by programs of that commit and clients of its servers.
"""

import argparse
import json
import lzma
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))

from etcd.serving import await_writes, etcdctl  # noqa: E402 (the path must be set first)
from harness import earlier, records  # noqa: E402
from harness.awaiting import await_that  # noqa: E402
from harness.codes import Flags, Perms  # noqa: E402
from harness.ensemble import Ensemble  # noqa: E402
from harness.records import Acl  # noqa: E402
from harness.server import Topod  # noqa: E402
from harness.wire import WireClient  # noqa: E402
from released.contents import (PASSWORD, UNHURRIED_CONFIG, all_znodes,  # noqa: E402
                               session_of)

SESSION_TIMEOUT_MS = 3_600_000
TEN_YEARS_MS = 10 * 365 * 86_400_000
# Takes many rows of the stored tree, no two of them equal.
LARGE = b'<a piece of a znode that is stored in several pieces, by 61>\n' * 2_000
# What is written lies in the log alone.
NO_CHECKPOINTS = {'checkpointIntervalMs': 86_400_000}
# From here on clients of etcd can write.
ETCD_LEVEL = 3


def write_kinds(client, root):
    """Everything that a znode can be."""
    client.create(root)
    client.create(f'{root}/text', b'first')
    client.set_data(f'{root}/text', b'second')
    client.create(f'{root}/empty', b'')
    client.create(f'{root}/null', None)
    client.create(f'{root}/bytes', bytes(range(256)))
    client.create(f'{root}/large', LARGE)
    for name in ('größe', '読む', 'with a space', 'x' * 250):
        client.create(f'{root}/{name}', name.encode())
    client.create(f'{root}/queue')
    for _ in range(7):
        client.create(f'{root}/queue/', b'element', flags=Flags.SEQUENTIAL)
    for number in (0, 1, 6):
        client.delete(f'{root}/queue/{number:010}')
    client.create_container(f'{root}/container')
    client.create(f'{root}/container/child')
    client.create_container(f'{root}/container-never-used', b'data')
    client.create_ttl(f'{root}/ttl', TEN_YEARS_MS, b'ten years')
    client.create_ttl(f'{root}/ttl-', TEN_YEARS_MS, flags=Flags.SEQUENTIAL_TTL)
    client.multi(records.create(f'{root}/multi'), records.create(f'{root}/multi/child'),
                 records.set_data(f'{root}/multi', b'changed'), records.check(f'{root}/text', 1))


def write_acls(client, root):
    client.create(f'{root}/acl')
    for name, acl in {
            'read-only': [Acl(Perms.READ, 'world', 'anyone')],
            'own': [Acl(Perms.ALL, 'auth', '')],
            'digest': [Acl(Perms.ALL, 'digest', 'vitess:M2YwMjUyZjY5NzQ1NGYyZTI5MzQ=')],
            'addresses': [Acl(Perms.READ | Perms.WRITE, 'ip', '10.1.0.0/16'),
                          Acl(Perms.READ, 'ip', '2001:db8::/32')],
            'several': [Acl(Perms.READ, 'world', 'anyone'), Acl(Perms.ALL, 'auth', '')]}.items():
        client.create(f'{root}/acl/{name}', name.encode(), acl)
    client.create(f'{root}/acl/changed')
    client.set_acl(f'{root}/acl/changed', [Acl(Perms.ALL, 'auth', '')])


def write_quota(client, root):
    client.create(f'{root}/quota')
    client.create(f'{root}/quota/before', b'12345')
    quota = '/zookeeper/quota'
    for component in f'{root}/quota'.strip('/').split('/'):
        quota += '/' + component
        client.create(quota)
    client.create(f'{quota}/zookeeper_limits', b'count=10,bytes=1000=;byteHardLimit=2000')
    client.create(f'{quota}/zookeeper_stats', b'count=0,bytes=0')
    client.create(f'{root}/quota/after', b'123')


def serves_etcd(server):
    source = server.binary.parents[3]
    return earlier.formats(source)['kFeatureLevel'] >= ETCD_LEVEL


def write_as_etcd(server, root):
    """Keys that end with a lease, among them a lock as Vitess takes it, and one that stays."""
    def run(*words):
        return etcdctl(server.address, *words, check=True).stdout
    run('put', f'{root}/etcd/key', 'by a client of etcd')
    run('put', f'{root}/etcd', 'a key that was a directory')
    lease = run('lease', 'grant', str(SESSION_TIMEOUT_MS // 1000)).split()[1]
    for key in ('leased', f'locks/{int(lease, 16)}', f'recipe/locks/{int(lease, 16):x}'):
        run('put', f'--lease={lease}', f'{root}/etcd/{key}', lease)


def write(server, root):
    """Fills `root`; returns the session that owns its ephemeral znodes, which lives on."""
    owner = WireClient(server, timeout_ms=SESSION_TIMEOUT_MS)
    owner.auth('digest', b'vitess:secret')
    write_kinds(owner, root)
    # A commit without counter paths refuses this.
    owner.exchange(records.set_data(f'{root}/queue/./counter', b'5000000000'))
    write_acls(owner, root)
    write_quota(owner, root)
    if serves_etcd(server):
        write_as_etcd(server, root)
    owner.create(f'{root}/ephemeral', b'here', flags=Flags.EPHEMERAL)
    owner.create(f'{root}/ephemeral-', b'', flags=Flags.EPHEMERAL_SEQUENTIAL)
    with WireClient(server) as gone:
        gone.create(f'{root}/ephemeral-of-a-closed-session', flags=Flags.EPHEMERAL)
        gone.close_session()
    session = session_of(owner)
    owner.close()
    return session


def change(server, root):
    """Makes the log differ from the stored tree under `root`."""
    with WireClient(server) as client:
        client.auth('digest', b'vitess:secret')
        client.set_data(f'{root}/text', b'third')
        client.set_data(f'{root}/large', LARGE[:-61])
        client.delete(f'{root}/bytes')
        client.delete(f'{root}/container/child')
        client.delete(f'{root}/quota/before')
        client.set_acl(f'{root}/acl/own', [Acl(Perms.READ, 'auth', '')])
        client.close_session()


def next_names(binary, data_dir, folder):
    """How a server on a copy of the data numbers its next sequential znodes."""
    copy = folder / 'copy'
    shutil.copytree(data_dir, copy)
    with Topod(data_dir=copy, config=dict(UNHURRIED_CONFIG), binary=binary) as server:
        replayed = int(re.search(r'\breplayed=(\d+)', server.log_text()).group(1))
        if replayed < 50:
            raise AssertionError(f'only {replayed} entries lie behind the checkpoint')
        with WireClient(server) as client:
            names = {f'{root}/queue/': client.create(f'{root}/queue/', flags=Flags.SEQUENTIAL)
                     for root in ('/stored', '/logged')}
    shutil.rmtree(copy)
    return names


def save(programs, server, folder):
    """A backup and an export, as an operator makes them."""
    credentials = folder / 'credentials'
    credentials.write_text(f'digest:super:{PASSWORD}\n')
    credentials.chmod(0o600)
    topoctl = [programs / earlier.TOPOCTL, '--servers', server.address, '--auth-file', credentials]
    subprocess.run([*topoctl, 'export', '/stored', folder / 'export.json'], check=True)
    server.kill()
    subprocess.run([*topoctl, 'backup', '--data-dir', server.data_dir, folder / 'backup'],
                   check=True)
    credentials.unlink()
    if (server.data_dir / 'history').exists():
        subprocess.run([topoctl[0], 'backup', '--data-dir', server.data_dir,
                        folder / 'backup.topod'], check=True)


def write_single(programs, folder):
    binary = programs / earlier.TOPOD
    with Topod(data_dir=folder / '1', config=dict(UNHURRIED_CONFIG), binary=binary) as server:
        if serves_etcd(server):
            await_writes([server])
        stored = write(server, '/stored')
        server.stop()
        server.config |= NO_CHECKPOINTS
        server.start()
        if (history := server.data_dir / 'history').exists():
            await_that(lambda: any(history.glob('log-*[0-9]')), 'the first writes are archived')
        change(server, '/stored')
        sessions = [stored, write(server, '/logged')]
        znodes = all_znodes(server)
        save(programs, server, folder)
    return {'znodes': znodes, 'sessions': sessions,
            'next': next_names(binary, folder / '1', folder)}


def write_ensemble(programs, folder):
    binary = programs / earlier.TOPOD
    # A new ensemble of 0.1.2 stays at level 1 unless it is told otherwise.
    level = earlier.formats(binary.parents[3])['kFeatureLevel']
    config = UNHURRIED_CONFIG | ({'featureLevelMax': level} if level >= ETCD_LEVEL else {})
    with Ensemble(3, config=config, binary=binary) as ensemble:
        if serves_etcd(ensemble[1]):
            await_writes(ensemble.members)
        stored = write(ensemble[1], '/stored')
        ensemble.leader().kill()
        with WireClient(ensemble.leader()) as client:
            client.create('/of-the-second-epoch')
        ensemble.start()
        # One that has lost its disk is admitted anew.
        blank = ensemble.others(ensemble.leader())[0]
        blank.stop()
        shutil.rmtree(blank.data_dir)
        blank.data_dir.mkdir()
        blank.set_number(blank.number)
        ensemble.start()
        for member in ensemble.members:
            member.stop()
            member.config |= NO_CHECKPOINTS
        ensemble.start()
        change(ensemble[2], '/stored')
        logged = write(ensemble[3], '/logged')
        # One more lags behind.
        ensemble.others(ensemble.leader())[0].kill()
        leader = ensemble.leader()
        with WireClient(leader) as client:
            client.create('/that-one-member-does-not-have')
        znodes = all_znodes(leader)
        for member in ensemble.members:
            member.kill()
            shutil.copytree(member.data_dir, folder / str(member.number))
    return {'znodes': znodes, 'sessions': [stored, logged], 'next': {}}


def pack(folder, archive):
    """Logs and trees are long and mostly zeros, which become holes."""
    with tempfile.TemporaryDirectory(prefix='sparse-') as sparse:
        subprocess.run(['cp', '--recursive', '--sparse=always', f'{folder}/.', sparse], check=True)
        tar = subprocess.run(['tar', '--create', '--sparse', '--sort=name', '--owner=0',
                              '--group=0', '--numeric-owner', '--directory', sparse, '.'],
                             check=True, stdout=subprocess.PIPE).stdout
    archive.write_bytes(lzma.compress(tar, preset=9 | lzma.PRESET_EXTREME))


def as_text(said):
    """JSON with a line for each znode, so that people and `git diff` can read it."""
    def in_lines(items):
        return '{\n' + ',\n'.join(items) + '\n}'

    def item(key, value):
        return f'{json.dumps(key, ensure_ascii=False)}: {json.dumps(value, ensure_ascii=False)}'
    znodes = in_lines(item(path, znode) for path, znode in said['znodes'].items())
    rest = [item(key, value) for key, value in said.items() if key != 'znodes']
    return in_lines([*rest, f'"znodes": {znodes}']) + '\n'


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument('commit', metavar='COMMIT')
    parser.add_argument('--built', metavar='DIR', type=pathlib.Path,
                        help='a source tree of that commit that is already built')
    options = parser.parse_args()
    commit = options.commit
    source = options.built or earlier.build(commit)[0]
    programs = source / 'build/release'
    sample = HERE / 'samples' / commit
    sample.mkdir(parents=True, exist_ok=True)
    shutil.copy(source / 'conf/topod.cfg', sample)
    (sample / 'formats.json').write_text(json.dumps(earlier.formats(source), indent=1) + '\n')
    for name, write_data in {'single': write_single, 'ensemble': write_ensemble}.items():
        with tempfile.TemporaryDirectory(prefix='sample-') as folder:
            said = write_data(programs, pathlib.Path(folder))
            pack(folder, sample / f'{name}.tar.xz')
        (sample / f'{name}.json').write_text(as_text(said))


if __name__ == '__main__':
    main()
