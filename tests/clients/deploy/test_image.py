"""The container image, run from its unpacked root, and the Containerfile that repeats it."""

import json
import os
import pathlib
import re
import subprocess
import tarfile
import tempfile
import unittest

from crashes.test_stack_trace import output_of
from harness.earlier import VERSION
from harness.server import REPOSITORY

from .test_package import build

CONTAINERFILE = (REPOSITORY / 'conf/kubernetes/Containerfile').read_text()

# What a container runtime does: a read-only root with a volume, and namespaces of its own.
CONTAINER = """
mount --bind -o ro "$1" "$1"
mount -t proc proc "$1/proc"
mount -t tmpfs tmpfs "$1/dev"
mknod -m 666 "$1/dev/null" c 1 3
mount -t tmpfs -o "mode=$(stat -c %a "$1/var/lib/topod")" tmpfs "$1/var/lib/topod"
ip link set lo up
/usr/bin/python3 -c "$5"
exec env -i "$3" "$(command -v chroot)" --userspec "$2" "$1" sh -euc "$4"
"""
# Without resolv.conf, glibc asks 127.0.0.1. This server gives that address for every name.
DNS = """
import os, socket
server = socket.socket(type=socket.SOCK_DGRAM)
server.bind(('127.0.0.1', 53))
if os.fork() == 0:
    while True:
        query, client = server.recvfrom(512)
        is_ipv4 = query[-3] == 1
        header = query[:2] + bytes([0x81, 0x80, 0, 1, 0, is_ipv4, 0, 0, 0, 0])
        record = bytes.fromhex('c00c 0001 0001 00000000 0004 7f000001')
        server.sendto(header + query[12:] + record * is_ipv4, client)
"""


def unpack(archive, folder):
    (folder / 'layout').mkdir()
    output_of('tar', '-C', folder / 'layout', '-xf', archive)
    output_of('umoci', 'raw', 'unpack', '--rootless', '--image', f'{folder}/layout:{VERSION}',
              folder / 'root')
    return folder / 'root'


class Image(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix='image-')))
        cls.archive = build(folder, '--image')
        cls.root = unpack(cls.archive, folder)
        with tarfile.open(cls.archive) as archive:
            def blob(described):
                return json.load(archive.extractfile(
                    'blobs/' + described['digest'].replace(':', '/')))
            manifest, = json.load(archive.extractfile('index.json'))['manifests']
            cls.config = blob(blob(manifest)['config'])['config']

    def run_as(self, user, script):
        unshare = ['unshare', '--mount', '--net', '--pid', '--fork', '--kill-child']
        if subprocess.run([*unshare, 'true'], check=False).returncode:
            self.skipTest('this needs root, and leave to mount folders')
        done = subprocess.run(
            [*unshare, 'sh', '-euc', CONTAINER, 'sh', self.root, user, *self.config['Env'], script,
             DNS],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.splitlines()

    def test_it_serves_and_keeps_backups_under_any_uid(self):
        command = ' '.join(self.config['Entrypoint'] + self.config['Cmd'])
        for user in self.config['User'], '54321:54321':
            with self.subTest(user):
                self.assertEqual(self.run_as(user, command + """ >&2 &
                    topoctl --servers topod.test:2181 --request-timeout 60 put /hello world
                    topoctl get /hello
                    cd /var/lib/topod
                    mkdir -p backups/2000-01-01T000000Z
                    topoctl backup --data-dir . backups/new.topod >&2
                    topod-keep-backup backups 1 >&2
                    ls backups | sed 's/.*Z//'
                    kill $!
                    wait $!
                    """), ['/hello created', 'world', '.topod'])

    def test_it_has_the_tools_of_the_manifests(self):
        self.run_as(self.config['User'], """
            for tool in awk cat date grep head ls mkdir mv rm sed seq sleep tail tar vi wget; do
              test -x /bin/$tool
            done
            """)
        self.assertTrue(list(self.root.glob('usr/lib/*/ossl-modules/legacy.so')))

    def test_it_is_small_and_names_the_source_of_its_parts(self):
        self.assertLess(self.archive.stat().st_size, 30e6)
        notices = self.root / 'usr/share/doc/topod/third-party'
        sources = {line.split('=')[0] for line in (notices / 'SOURCES').read_text().split()}
        self.assertLessEqual({'busybox', 'glibc', 'krb5', 'openssl', 'protobuf'}, sources)
        self.assertTrue((notices / 'libc6.copyright').exists())

    def test_it_can_be_built_again_with_the_same_bytes(self):
        with tempfile.TemporaryDirectory(prefix='image-') as folder:
            self.assertEqual(build(folder, '--image').read_bytes(), self.archive.read_bytes())

    def test_the_containerfile_has_the_same_settings(self):
        said = dict(re.findall(r'^([A-Z]+) (.*)', CONTAINERFILE.split('FROM scratch')[1], re.M))
        self.assertEqual(self.config, {
            'User': '10001:10001', 'Env': [said['ENV']], 'Volumes': {said['VOLUME']: {}},
            'ExposedPorts': {f'{port}/tcp': {} for port in said['EXPOSE'].split()},
            'Entrypoint': json.loads(said['ENTRYPOINT']), 'Cmd': json.loads(said['CMD']),
            'StopSignal': said['STOPSIGNAL']})
        self.assertEqual(said['USER'], self.config['User'])


class Containerfile(unittest.TestCase):
    """It cannot be built without a registry, but what it says of this tree can be compared."""

    def test_it_builds_from_what_it_copies_without_tests_and_without_werror(self):
        with tempfile.TemporaryDirectory(prefix='image-') as name:
            source, built = pathlib.Path(name) / 'source', pathlib.Path(name) / 'build'
            for paths in re.findall(r'^COPY (?!--from)(.+) \S+$', CONTAINERFILE, re.MULTILINE):
                for path in paths.split():
                    (source / path).parent.mkdir(parents=True, exist_ok=True)
                    subprocess.run(['cp', '-rT', REPOSITORY / path, source / path], check=True)
            # The container has no GoogleTest. A unity build would hide the names of the sources.
            subprocess.run(['meson', 'setup', '-Dauto_features=disabled', '-Dunity=off', built,
                            source], capture_output=True, check=True, timeout=300)
            inputs = output_of('ninja', '-C', built, '-t', 'inputs', 'all').split()
            self.assertNotIn('-Werror', (built / 'compile_commands.json').read_text())
        used = {os.path.relpath(os.path.join(built, path), source) for path in inputs}
        self.assertLessEqual({'server/main.cc', 'tools/ctl/main.cc', 'tools/bench/main.cc'}, used)
        self.assertEqual({path for path in used if path.startswith('tests/')}, set())
