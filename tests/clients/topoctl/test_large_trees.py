"""Commands that walk a subtree need little memory however large it is, and print all of it."""

import json
import pathlib
import random
import tempfile
import unittest
import urllib.parse
import urllib.request

from harness import records
from harness.awaiting import await_that
from harness.codes import Perms
from harness.records import Acl
from ui.site import Site

from .tool import DEADLINE, ToolCase, make_path, topoctl_binary

# Holding this many znodes takes more than the limit, even without their data.
ZNODES, BATCH = 150_000, 1_000
LARGE_VALUES, LARGE_BYTES = 100, 1_000_000
LIMITED = ('prlimit', f'--data={64 * 2**20}')
PATIENT = ('--request-timeout', DEADLINE)


def create_all(client, paths, data=b''):
    for first in range(0, len(paths), BATCH):
        client.multi(*(records.create(path, data) for path in paths[first:first + BATCH]))


def depth_first(paths):
    return sorted(paths, key=lambda path: path.split('/'))


class LimitedMemory(ToolCase):

    def setUp(self):
        super().setUp()
        if any(name in topoctl_binary().read_bytes() for name in (b'__asan_init', b'__tsan_init')):
            raise unittest.SkipTest("a sanitizer's shadow memory exceeds the limit")
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)

    def limited(self, *arguments, **named):
        return self.tool(*PATIENT, *arguments, within=LIMITED, **named)

    def test_many_znodes(self):
        directories = [f'/many/d{i:04}' for i in range(ZNODES // 2 // 50)]
        paths = ['/many', '/many/flat', *directories,
                 *(f'/many/flat/{i:06}' for i in range(ZNODES // 2)),
                 *(f'{directory}/{i:02}' for directory in directories for i in range(50))]
        with self.client() as client:
            create_all(client, paths, b'x')
        paths = depth_first(paths)
        self.assertEqual(self.limited('du', '/many', '-d', 2, '--top', 2, '-o', 'json').json, [
            {'path': path, 'bytes': count, 'znodes': count, 'ephemerals': 0}
            for path, count in (('/many', len(paths)), ('/many/flat', ZNODES // 2 + 1))])
        self.assertEqual(self.limited('find', '/many').out.splitlines(), paths)
        self.assertEqual(self.limited('tree', '/many').out.count('└── '), len(directories) + 2)
        self.limited('export', '/many', self.folder / 'many.json')
        self.assertEqual([file.name for file in self.folder.iterdir()], ['many.json'])
        export = json.loads((self.folder / 'many.json').read_text())
        self.assertTrue(export['atOneZxid'])
        self.assertEqual(['/many' + znode['path'] for znode in export['znodes']], paths)
        self.assertEqual(self.limited('rm', '-r', '/many', '-o', 'json').json['znodes'], len(paths))
        self.tool('stat', '/many', code=4)

    def test_large_values(self):
        client = self.client()
        client.create('/large')
        values = {f'{i:03}': b'%03d' % i + b'x' * LARGE_BYTES for i in range(LARGE_VALUES)}
        for name, value in values.items():
            client.create(f'/large/{name}', value)
        self.assertEqual(self.limited('find', '/large', '--contains', '042x').out, '/large/042\n')
        self.limited('export', '--dir', '/large', self.folder / 'large')
        for name, value in values.items():
            self.assertTrue((self.folder / 'large/data' / name / '@data').read_bytes() == value)
        refused = self.limited('export', '/large', env={'TMPDIR': str(self.folder / 'missing')},
                               code=1)
        self.assertIn('cannot use a temporary file', refused.err)
        self.assertEqual(refused.out, '')


class Shapes(ToolCase):

    def test_a_random_tree_is_visited_once_and_in_order(self):
        seed = 1
        print(f'seed {seed}')
        choices = random.Random(seed)
        paths = ['/random']
        for number in range(6_000):
            parent = choices.choice(choices.choice([paths[:3], paths[-20:], paths]))
            paths.append(f'{parent}/{choices.choice(["a", "a-", "b"])}{number}')
        create_all(self.client(), paths)
        self.assertEqual(self.tool('tree', '/random', '-o', 'text').out.split(), depth_first(paths))

        def flattened(znode):
            return [znode['path'], *(path for one in znode['children'] for path in flattened(one))]

        printed = self.tool('tree', '/random', '-o', 'json')
        self.assertEqual(flattened(printed.json), depth_first(paths))
        self.assertEqual(printed.out, json.dumps(printed.json, indent=2) + '\n')

    def test_unreadable_siblings_do_not_hide_the_last_branch_and_prevent_a_removal(self):
        client = self.client()
        client.auth('digest', b'op:secret')
        make_path(client, '/partly/a/x')
        client.multi(*(records.create(f'/partly/b{i}', b'', (Acl(Perms.ALL, 'auth', ''),))
                       for i in range(2_500)))
        self.assertEqual(self.tool('tree', '/partly', code=5).out, '/partly\n└── a\n    └── x\n')
        self.tool('rm', '-r', '/partly', code=5)
        self.assertEqual(client.get_children('/partly/a'), ['x'])


class Page(ToolCase):

    def test_the_copy_is_bounded_and_the_rest_is_read_on_demand(self):
        client = self.client()
        make_path(client, '/vitess/global/keyspaces/shop/Keyspace')
        create_all(client, ['/app', *(f'/app/{i:06}' for i in range(100_001)), '/app/000000/below'])
        site = Site(env={'TOPOCTL_SERVERS': self.server.address})
        self.addCleanup(site.close)
        browser = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                              urllib.request.HTTPCookieProcessor())
        browser.open(site.address, timeout=DEADLINE).close()

        def ask(question, **query):
            with browser.open(f'{site.base}/api/{question}?{urllib.parse.urlencode(query)}',
                              timeout=DEADLINE) as answer:
                return json.load(answer)

        def children(path):
            return ask('children', ensemble='global', path=path)

        await_that(lambda: ask('search', words='shop/Keyspace')['count'], 'the topology is copied')
        self.assertEqual(ask('search', words='/app')['count'], 1)
        self.assertEqual(children('/app')['count'], 100_001)
        self.assertEqual(children('/app')['list'][0], {'name': '000000', 'children': 1})
        self.assertEqual(children('/app/000000')['list'], [{'name': 'below', 'children': 0}])
        client.create('/app/new')
        await_that(lambda: {'name': 'app', 'children': 100_002} in children('/')['list'],
                   'the number of children follows')
        self.assertEqual(ask('search', words='/app')['count'], 1)
