"""topoctl import, of what etcdctl prints; and the keys of etcd in other commands."""

import signal

from harness.server import Topod
from topoctl.test_mirror import Mirror
from topoctl.tool import run_tool

from .serving import EtcdCase, EtcdServer, etcdctl


class Import(EtcdCase):

    def run_command(self, *arguments):
        done = etcdctl(self.endpoints, *arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def tool(self, *arguments, **named):
        return run_tool('--servers', self.server.address, *arguments, **named)

    def test_import_takes_what_etcdctl_prints(self):
        files = {f'{self.root}/{name}': value for name, value in (
            ('a', 'one'), ('a/below', 'grüße\n\n'), ('a-b/c', ''), ('d/e/f', 'x' * 100_000))}
        with EtcdServer() as other:
            for key, value in files.items():
                etcdctl(other.address, 'put', key, value)
            lease = etcdctl(other.address, 'lease', 'grant', '60').stdout.split()[1]
            etcdctl(other.address, 'put', f'{self.root}/a/locks/1', 'x', f'--lease={lease}')
            everything = etcdctl(other.address, 'get', '--prefix', '', '-w', 'json').stdout
            part = etcdctl(other.address, 'get', '--prefix', f'{self.root}/a', '-w', 'json').stdout
        done = self.tool('import', '-', stdin=everything.encode())
        self.assertIn(f'{self.root}: 8 created', done.out + done.err)
        self.assertIn('1 ephemerals skipped', done.out + done.err)
        for key, value in files.items():
            self.assertEqual(self.run_command('get', key), f'{key}\n{value}\n')
        self.assertEqual(self.run_command('get', '--prefix', '--keys-only', self.root).split(),
                         sorted(files))
        # As PowerShell writes it into a file.
        self.tool('import', '-', '/copy', stdin=part.replace('\n', '\r\n').encode('utf-16'))
        self.assertEqual(self.run_command('get', '/copy/a/below'), '/copy/a/below\ngrüße\n\n\n')

    def test_the_prefix_may_be_shorter_than_the_path_that_all_keys_share(self):
        self.run_command('put', f'{self.root}/global/a', 'one')
        keys = self.run_command('get', '--prefix', f'{self.root}/', '-w', 'json').encode()
        self.tool('diff', '-', self.root, stdin=keys)
        self.run_command('put', f'{self.root}/stale', 'x')
        self.assertEqual(self.tool('diff', self.root, '-', '-o', 'text', stdin=keys, code=7).out,
                         'only-left\t/stale\n')
        self.tool('import', '--delete', '--prefix', '/other', '-', stdin=keys, code=2)
        self.tool('import', '--delete', '--prefix', self.root, '-', stdin=keys)
        self.tool('diff', '-', self.root, stdin=keys)

    def test_a_sibling_of_the_prefix_is_named(self):
        for key in 'zone1/a', 'zone10/a':
            self.run_command('put', f'{self.root}/{key}', 'x')
        prefix = f'{self.root}/zone1'
        keys = self.run_command('get', '--prefix', prefix, '-w', 'json').encode()
        for words in ('diff', '-', prefix), ('import', '--prefix', prefix, '-'):
            self.assertIn(f'the key {prefix}0/a, which is not below',
                          self.tool(*words, stdin=keys, code=2).err)

    def test_delete_removes_the_permanent_copies_of_keys_with_a_lease(self):
        lease = self.run_command('lease', 'grant', '600').split()[1]
        leased = [f'{self.root}/{name}' for name in ('alone/1', 'shared/1', 'alive/1')]
        self.run_command('put', f'{self.root}/shared/permanent', 'x')
        for key in leased:
            self.run_command('put', key, 'x', f'--lease={lease}')
        keys = self.run_command('get', '--prefix', f'{self.root}/', '-w', 'json').encode()
        for key in leased[:2]:
            self.run_command('put', key, 'x')
        self.tool('import', '--delete', '-', stdin=keys)
        self.assertEqual(self.run_command('get', '--prefix', '--keys-only', self.root).split(),
                         [leased[2], f'{self.root}/shared/permanent'])

    def test_import_takes_keys_that_are_no_paths(self):
        with EtcdServer() as other:
            etcdctl(other.address, 'put', 'imported//a', 'one')
            everything = etcdctl(other.address, 'get', '--prefix', '', '-w', 'json').stdout
        self.tool('import', '-', stdin=everything.encode())
        self.assertEqual(self.run_command('get', '--prefix', 'imported'), 'imported//a\none\n')

    def test_a_leased_key_with_others_below_it_comes_back_as_a_directory(self):
        lease = self.run_command('lease', 'grant', '600').split()[1]
        self.run_command('put', f'{self.root}/from/leased', 'x', f'--lease={lease}')
        self.run_command('put', f'{self.root}/from/leased/below', 'y')
        exported = self.tool('export', f'{self.root}/from', '-').out
        self.tool('import', '-', f'{self.root}/to', stdin=exported.encode())
        self.assertEqual(self.run_command('get', '--prefix', f'{self.root}/to'),
                         f'{self.root}/to/leased/below\ny\n')

    def test_a_mirror_brings_what_lies_below_a_leased_key(self):
        lease = self.run_command('lease', 'grant', '600').split()[1]

        def put(name, *more):
            self.run_command('put', f'{self.root}/{name}', name, *more)

        for name in 'before', 'later', 'alone':
            put(name, f'--lease={lease}')
        put('before/below')
        with Topod() as target, Mirror(self.server, target, self.root) as mirror:
            mirror.await_complete()
            put('later/below')
            mirror.await_quiet()
            mirror.signal(signal.SIGUSR2)
            ended, err = mirror.end()
            self.assertTrue(ended['equal'], err)
            self.assertEqual(
                etcdctl(target.address, 'get', '--prefix', '--print-value-only',
                        f'{self.root}/').stdout.split(),
                ['before/below', 'later/below'])

    def test_the_whole_tree_is_read_without_the_list_of_deletions(self):
        self.run_command('put', f'{self.root}/key', 'x')
        self.assertIn('deleted', self.tool('ls', '/zookeeper').out.split())
        for command in (('export', '/', '-'), ('tree', '/'), ('find', '/'), ('du', '/')):
            self.assertNotIn('deleted', self.tool(*command).err, command)
