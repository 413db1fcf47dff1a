"""Builds Go programs offline, from Debian's packages of Go sources."""

import json
import os
import pathlib
import subprocess
import tempfile

GO_SOURCES = '/usr/share/gocode'
# Our programs import what Debian 12 has. In Debian 13 it lies elsewhere.
MOVED = {'go.etcd.io/etcd/clientv3': 'go.etcd.io/etcd/client/v3',
         'go.etcd.io/etcd/contrib/recipes': 'go.etcd.io/etcd/client/v3/experimental/recipes',
         'go.etcd.io/etcd/mvcc/mvccpb': 'go.etcd.io/etcd/api/mvccpb',
         'go.etcd.io/etcd/etcdserver/api/v3election':
             'go.etcd.io/etcd/server/etcdserver/api/v3election',
         'go.etcd.io/etcd/etcdserver/etcdserverpb': 'go.etcd.io/etcd/api/etcdserverpb',
         'go.etcd.io/etcd/etcdserver/api/v3lock': 'go.etcd.io/etcd/server/etcdserver/api/v3lock',
         'go.etcd.io/etcd/etcdserver/api/v3rpc/rpctypes': 'go.etcd.io/etcd/api/v3rpc/rpctypes'}


def with_local_imports(text):
    for old, new in MOVED.items():
        if not pathlib.Path(GO_SOURCES, 'src', old).exists():
            text = text.replace(f'"{old}', f'"{new}')
    return text


def _overlay(folder, output):
    """The file that has Go read copies of the sources, whose imports are those of this machine."""
    copies = {}
    for source in pathlib.Path(folder).resolve().glob('*.go'):
        (output / source.name).write_text(with_local_imports(source.read_text()))
        copies[str(source)] = str(output / source.name)
    overlay = output / 'overlay.json'
    overlay.write_text(json.dumps({'Replace': copies}))
    return overlay


class GoProgram:
    """An executable in a temporary folder, made of the package in `folder`."""

    def __init__(self, folder):
        self._output = tempfile.TemporaryDirectory(prefix='go-')
        self.path = pathlib.Path(self._output.name) / 'program'
        environment = {**os.environ, 'GO111MODULE': 'off', 'GOFLAGS': '', 'GOPATH': GO_SOURCES}
        environment.setdefault('HOME', self._output.name)  # Go keeps its cache there
        overlay = _overlay(folder, self.path.parent)
        subprocess.run(['go', 'build', '-overlay', overlay, '-o', self.path, '.'], cwd=folder,
                       env=environment, check=True, timeout=900)

    def remove(self):
        self._output.cleanup()
