"""The steps of the workflows, except the actions, .ci/sources and `gh`, which need the network."""

import json
import os
import pathlib
import platform
import secrets
import shlex
import shutil
import subprocess
import tempfile
import unittest

import yaml

from deploy.test_package import BUILD
from harness import network
from harness.earlier import VERSION
from harness.server import REPOSITORY

from debian_roots import customized_root, output_of
from external_programs import ACTIONLINT, KUBERNETES, is_installed

from .container import ADDRESS, DEADLINE_S, check_out, run_in_container

WORKFLOWS = REPOSITORY / '.github/workflows'
TAG = {'GITHUB_REF_NAME': f'v{VERSION}', 'GITHUB_ACTOR': 'actor',
       'GITHUB_REPOSITORY': 'Owner/Topod', 'GITHUB_REPOSITORY_OWNER': 'Owner'}
# Helm 3 would use no TLS with a loopback address.
REGISTRY = f'{ADDRESS}:5000'
# A hosted runner has podman and Helm. The other packages make a registry with TLS and a password.
PUBLISHER = ('apt-get update; apt-get install -y --no-install-recommends '
             'podman docker-registry apache2-utils ca-certificates curl umoci')
START_REGISTRY = """
cp build/helm /usr/local/bin
mount --mkdir -t tmpfs tmpfs /var/lib/containers
export SSL_CERT_FILE=/tmp/certificate
openssl req -x509 -newkey rsa:2048 -noenc -keyout /tmp/key -out /tmp/certificate \\
  -subj /CN=registry -addext subjectAltName=IP:${REGISTRY%:*} 2> /dev/null
printenv GH_TOKEN | htpasswd -Bci /tmp/passwords actor
cat > /tmp/registry.yml <<END
version: 0.1
storage: {filesystem: {rootdirectory: /tmp/registry}}
auth: {htpasswd: {realm: test, path: /tmp/passwords}}
http: {addr: '$REGISTRY', tls: {certificate: /tmp/certificate, key: /tmp/key}}
END
docker-registry serve /tmp/registry.yml > /dev/null 2>&1 &
curl -so /dev/null --retry 180 --retry-delay 1 --retry-connrefused https://$REGISTRY/v2/
"""
# A relabelled copy takes the place of the image from the other runner.
OTHER_ARCHITECTURE = f"""
umoci config --image build/layout:{VERSION} --architecture riscv64
tar -C build/layout -cf build/packages/topod-linux-riscv64.oci.tar .
"""
FETCH = f"""
podman manifest inspect $REGISTRY/owner/topod:{VERSION} > build/index.json
helm template topo oci://$REGISTRY/owner/charts/topod --version {VERSION} > build/rendered.yaml
cd build/packages
sha256sum --check SHA256SUMS
"""
WITH_OVERLAY_AS_TMPDIR = """
mount -t tmpfs -o mode=755 tmpfs "$0"
cd "$0"
mkdir -m 1777 lower changes work tmp
mount -t overlay overlay -o lowerdir=lower,upperdir=changes,workdir=work tmp
TMPDIR=$0/tmp exec "$@"
"""


def commands(job):
    """The commands that every run of a job has."""
    steps = yaml.safe_load((WORKFLOWS / 'packages.yml').read_text())['jobs'][job]['steps']
    return [step['run'] for step in steps if 'run' in step and 'if' not in step]


def run(*command, **variables):
    done = subprocess.run(command, cwd=REPOSITORY, env=os.environ | variables, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=DEADLINE_S,
                          check=False)
    return done.returncode, done.stdout


class Scripts(unittest.TestCase):

    @unittest.skipUnless(is_installed(ACTIONLINT), 'run tools/setup workflows')
    def test_actionlint_and_shellcheck_find_nothing(self):
        path = f'{ACTIONLINT}/bin:{os.environ["PATH"]}'
        scripts = [one for one in (REPOSITORY / '.ci').iterdir() if not one.suffix]
        self.assertEqual(run('actionlint', *WORKFLOWS.iterdir(), PATH=path), (0, ''))
        self.assertEqual(run('shellcheck', *scripts, PATH=path), (0, ''))
        self.assertEqual([one for one in scripts if not os.access(one, os.X_OK)], [])

    def test_the_nightly_run_prints_its_seeds(self):
        code, said = run('.ci/nightly', 'source', '--list')
        self.assertEqual(code, 0, said)
        self.assertRegex(said, r'^SEED_OFFSET=\d{13}\n')


@unittest.skipUnless(network.available(), 'namespaces need root')
class Jobs(unittest.TestCase):

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix='job-')))

    def test_the_tests_that_mount_overlays_pass_with_tmp_on_overlayfs(self):
        """The jobs that run tests are privileged, but their /tmp cannot be an upper directory."""
        code, said = run(
            'unshare', '--mount', 'sh', '-euc', WITH_OVERLAY_AS_TMPDIR, self.folder,
            REPOSITORY / 'tests/clients/run.py', 'pods.test_lifecycle.Installation',
            'deploy.test_package.Package.test_it_is_installed_serves_and_goes_without_the_data',
            'booted.test_units.OneMachine.test_a_global_server_and_a_cell_share_it')
        self.assertEqual(code, 0, said)

    @unittest.skipUnless(all(map(is_installed, KUBERNETES.values())), 'run tools/setup kubernetes')
    def test_a_tag_is_packaged_and_published(self):
        debian = platform.freedesktop_os_release()['VERSION_ID']
        architecture = output_of('dpkg', '--print-architecture').strip()
        check_out(self.folder)
        self.package()
        names = {f'topod{kind}-debian{debian}-{architecture}.deb' for kind in ('', '-dbgsym')}
        if debian == '12':
            names |= {f'topod-linux-{architecture}.{kind}' for kind in ('tar.gz', 'oci.tar')}
        self.assertEqual(set(os.listdir(self.folder / 'build/packages')), names)
        for home in KUBERNETES.values() if debian == '12' else ():
            self.publish(home / 'bin/helm', architecture)

    def package(self):
        """The container configures a build, but packs the existing one."""
        install, *steps = commands('package')
        toolchain, setup = (f'bash -c {shlex.quote((REPOSITORY / name).read_text())} {name}'
                            for name in ('tools/toolchain', 'tools/setup'))
        root = customized_root('packager', f'{install}\n{toolchain}\n{setup} image')
        steps.remove('tools/toolchain')
        steps[steps.index('.ci/package')] += f' {shlex.quote(str(BUILD))}'
        said = run_in_container(root, self.folder, '\n'.join([*steps, 'meson setup /tmp/new']), TAG)
        self.assertNotRegex(said, 'topo[a-z2-7]{40}')

    def publish(self, helm, architecture):
        """This job runs on the runner itself, where podman may mount file systems."""
        build, token = self.folder / 'build', secrets.token_hex()
        shutil.copy(helm, build)
        steps = [one for one in commands('release') if not one.startswith('gh ')]
        said = run_in_container(
            customized_root('publisher', PUBLISHER), self.folder,
            '\n'.join([START_REGISTRY, OTHER_ARCHITECTURE, *steps, FETCH]),
            TAG | {'REGISTRY': REGISTRY, 'GH_TOKEN': token}, is_privileged=True)
        self.assertNotIn(token, said)
        images = json.loads((build / 'index.json').read_text())['manifests']
        self.assertEqual([one['platform']['architecture'] for one in images],
                         [architecture, 'riscv64'])
        self.assertIn(f'{REGISTRY}/owner/topod:{VERSION}', (build / 'rendered.yaml').read_text())
        self.assertIn(f'topod-{VERSION}.tgz: OK', said)
