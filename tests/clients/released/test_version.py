"""The version is set in meson.build, and everything that names a release agrees with it."""

import os
import re
import subprocess
import unittest

import yaml

from deploy.test_kubernetes import BOTH
from harness.earlier import RELEASES, VERSION
from harness.server import REPOSITORY, topod_binary
from topoctl.tool import topoctl_binary

DOCS = REPOSITORY / 'conf/docs'
COMMIT = re.compile(r'\b(?=\d*[a-f])(?=[a-f]*\d)(?:[0-9a-f]{7,12}|[0-9a-f]{40})\b')


def release_table():
    return re.search(r'^\| release \|.*?\n\n', (DOCS / 'maintenance.md').read_text(),
                     re.MULTILINE | re.DOTALL)[0]


class Version(unittest.TestCase):

    def test_the_programs_print_it(self):
        for program in (topod_binary(), topoctl_binary()):
            printed = subprocess.check_output([program, '--version'], text=True)
            self.assertEqual(printed.split()[1].partition('-')[0], VERSION)

    def test_only_the_kustomizations_tag_the_image(self):
        for manifest in BOTH:
            self.assertEqual(manifest.kustomization['images'],
                             [{'name': 'topod', 'newTag': VERSION}], manifest.folder)
            for path in manifest.folder.iterdir():
                self.assertNotIn('image: topod:', path.read_text(), path)

    def test_the_workflow_refuses_another_tag(self):
        workflow = yaml.safe_load((REPOSITORY / '.github/workflows/packages.yml').read_text())
        script, = [step['run'] for step in workflow['jobs']['check']['steps']
                   if 'GITHUB_REF_NAME' in step.get('run', '')]
        for tag, status in {f'v{VERSION}': 0, VERSION: 0, 'v0.1.0': 1, f'v{VERSION}1': 1}.items():
            done = subprocess.run(['sh', '-ec', script], cwd=REPOSITORY, capture_output=True,
                                  env=os.environ | {'GITHUB_REF_NAME': tag}, check=False)
            self.assertEqual(done.returncode, status, tag)

    def test_the_manual_and_the_tests_know_the_same_releases(self):
        self.assertIn(f'| `{VERSION}` |', release_table())
        self.assertCountEqual(COMMIT.findall(release_table()), RELEASES.values(),
                              'see "Releasing" in tests/README.md')

    def test_only_the_table_of_releases_names_commits(self):
        self.assertRegex(release_table(), COMMIT)
        pages = [*DOCS.glob('*.md'), REPOSITORY / 'README.md',
                 REPOSITORY / 'tools/client/README.md']
        named = [f'{page.relative_to(REPOSITORY)}: {commit}' for page in pages
                 for commit in COMMIT.findall(page.read_text().replace(release_table(), ''))]
        self.assertEqual(named, [], 'name the release instead')
