"""etcdctl: its commands of every day, and what it says to those that topod refuses."""

import base64
import json
import select
import subprocess
import tempfile

from harness.awaiting import await_that
from harness.ensemble import Ensemble

from .serving import ENVIRONMENT, EtcdCase, EtcdServer, command_line, etcdctl, start_etcdctl


class Etcdctl(EtcdCase):

    def run_command(self, *arguments, **named):
        """The command's output; it must succeed."""
        done = etcdctl(self.endpoints, *arguments, **named)
        self.assertEqual(done.returncode, 0, f'{arguments}: {done.stderr}')
        return done.stdout

    def start_command(self, *arguments):
        return start_etcdctl(self, self.endpoints, *arguments)

    def assert_refused(self, text, *arguments):
        done = etcdctl(self.endpoints, *arguments)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(text, done.stderr + done.stdout)

    def test_put_get_and_del(self):
        for name in 'a', 'b/c':
            answer = self.run_command('put', f'{self.root}/{name}', f'value of {name}')
            self.assertEqual(answer, 'OK\n')
        self.assertEqual(self.run_command('get', f'{self.root}/a'), f'{self.root}/a\nvalue of a\n')
        self.assertEqual(self.run_command('get', '--prefix', '--keys-only', self.root).split(),
                         [f'{self.root}/a', f'{self.root}/b/c'])
        self.assertEqual(self.run_command('del', '--prefix', self.root), '2\n')
        self.assertEqual(self.run_command('get', '--prefix', self.root), '')

    def test_txn(self):
        self.run_command('put', self.root, 'old')
        request = (f'value("{self.root}") = "old"\n\n'
                   f'put {self.root} new\nget {self.root}\n\nget {self.root}\n\n')
        self.assertEqual(self.run_command('txn', input=request),
                         f'SUCCESS\n\nOK\n\n{self.root}\nnew\n')
        self.assertEqual(self.run_command('txn', input=request), f'FAILURE\n\n{self.root}\nnew\n')

    def test_watch(self):
        self.run_command('put', self.root, 'first')
        file, = json.loads(self.run_command('get', self.root, '-w', 'json'))['kvs']
        revision = file['mod_revision']
        watch = self.start_command('watch', self.root, f'--rev={revision}')
        self.run_command('put', self.root, 'second')
        self.run_command('del', self.root)
        lines = [watch.stdout.readline().strip() for _ in range(8)]
        self.assertEqual(lines, ['PUT', self.root, 'first', 'PUT', self.root, 'second',
                                 'DELETE', self.root])

    def test_watch_tells_what_was_there_before(self):
        watch = self.start_command('watch', '--prefix', '--prev-kv', self.root, '-w', 'json')
        seen = []
        # The watch has begun when it hears of something.
        while not seen:
            self.run_command('put', f'{self.root}/begun', 'x')
            if select.select([watch.stdout], [], [], 0.2)[0]:
                seen.append(watch.stdout.readline())
        self.run_command('txn', input=f'\nput {self.root}/b one\nput {self.root}/a one\n\n\n')
        self.run_command('put', f'{self.root}/a', 'two')
        self.run_command('del', '--prefix', self.root)
        events = []
        while len(events) < 5 or events[-1][0] != 'begun':
            for event in json.loads(watch.stdout.readline())['Events']:
                name, value, before = (
                    base64.b64decode(event.get(part, {}).get(field, '')).decode()
                    for part, field in (('kv', 'key'), ('kv', 'value'), ('prev_kv', 'value')))
                if name.endswith('begun') and value:
                    continue
                events.append((name.rsplit('/', 1)[1], value, before))
        self.assertEqual(events, [('b', 'one', ''), ('a', 'one', ''), ('a', 'two', 'one'),
                                  ('a', '', 'two'), ('b', '', 'one'), ('begun', '', 'x')])

    def test_lease(self):
        lease = self.run_command('lease', 'grant', '60').split()[1]
        self.run_command('put', self.root, 'x', f'--lease={lease}')
        self.assertIn(f'attached keys([{self.root}])',
                      self.run_command('lease', 'timetolive', '--keys', lease))
        self.assertIn(lease, self.run_command('lease', 'list'))
        self.assertIn('keepalived with TTL(',
                      self.run_command('lease', 'keep-alive', '--once', lease))
        self.assertEqual(self.run_command('lease', 'revoke', lease), f'lease {lease} revoked\n')
        self.assertEqual(self.run_command('get', self.root), '')
        self.assert_refused('requested lease not found', 'lease', 'revoke', lease)

    def test_lock(self):
        """One waits until the other is told to end."""
        holder = self.start_command('lock', '--ttl=60', self.root)
        held = holder.stdout.readline().strip()
        self.assertTrue(held.startswith(f'{self.root}/'), held)
        waiter = self.start_command('lock', '--ttl=60', self.root, 'echo', 'mine')
        queue = ('get', '--prefix', '--keys-only', self.root)
        Ensemble.await_that(lambda: len(self.run_command(*queue).split()) == 2, 'one waits')
        holder.terminate()
        self.assertEqual(waiter.stdout.readline(), 'mine\n')

    def test_elect(self):
        leader = self.start_command('elect', self.root, 'me')
        self.assertTrue(leader.stdout.readline().startswith(f'{self.root}/'))
        self.assertEqual(leader.stdout.readline(), 'me\n')

    def test_members(self):
        members = json.loads(self.run_command('member', 'list', '-w', 'json'))['members']
        self.assertEqual(len(members), len(self.endpoints.split(',')))
        self.assertTrue(all(member['name'] for member in members), members)
        ports = [url.rsplit(':', 1)[1] for member in members for url in member['clientURLs']]
        self.assertEqual(sorted(ports), sorted(one.rsplit(':', 1)[1]
                                               for one in self.endpoints.split(',')))

    def test_endpoints(self):
        status = json.loads(self.run_command('endpoint', 'status', '-w', 'json'))
        self.assertEqual(len(status), len(self.endpoints.split(',')))
        self.assertEqual(len({member['Status']['leader'] for member in status}), 1)
        # Newer versions of etcdctl divide by it.
        self.assertTrue(all(member['Status']['dbSize'] > 0 for member in status))
        self.assertEqual(etcdctl(self.endpoints, 'endpoint', 'health').returncode, 0)
        # Then etcdctl names no proper host in its requests.
        url = f'http://{self.endpoints.split(",")[0]}'
        self.assertEqual(etcdctl(url, 'endpoint', 'status').returncode, 0)

    def mirror(self, source, *arguments):
        """Goes on until the test ends."""
        mirror = subprocess.Popen(command_line(source, 'make-mirror', *arguments), env=ENVIRONMENT,
                                  stdout=subprocess.DEVNULL)
        self.addCleanup(mirror.wait)
        self.addCleanup(mirror.kill)

    def test_a_mirror_brings_in_what_another_etcd_holds(self):
        with EtcdServer() as other:
            etcdctl(other.address, 'put', f'{self.root}/before', 'one')
            self.mirror(other.address, self.endpoints.split(',')[0])
            self.await_keys(f'{self.root}/before')
            etcdctl(other.address, 'put', f'{self.root}/while', 'two')
            self.await_keys(f'{self.root}/before', f'{self.root}/while')

    def test_a_mirror_takes_everything_back_to_an_etcd(self):
        with EtcdServer() as other:
            self.run_command('put', f'{self.root}/before', 'one')
            self.mirror(self.endpoints, '--prefix', self.root, other.address)
            self.await_keys(f'{self.root}/before', endpoint=other.address)
            self.run_command('put', f'{self.root}/while', 'two')
            self.run_command('del', f'{self.root}/before')
            self.await_keys(f'{self.root}/while', endpoint=other.address)

    def await_keys(self, *keys, endpoint=None):
        def there():
            done = etcdctl(endpoint or self.endpoints, 'get', '--prefix', '--keys-only', self.root)
            return done.stdout.split() == [*keys]
        await_that(there, f'the keys are {keys}')

    def test_what_is_refused_names_what_there_is_instead(self):
        with tempfile.TemporaryDirectory(prefix='etcd-') as folder:
            self.endpoints = self.endpoints.split(',')[0]  # it takes no more
            self.assert_refused('NAME --backup', 'snapshot', 'save', f'{folder}/snapshot')
        self.assert_refused('authentication is not enabled', 'user', 'get', 'root')

    def test_any_bytes_are_a_key(self):
        for key in ('stolon/cluster', '/a//b', '/a/', '.', 'größe'):
            with self.subTest(key):
                self.run_command('put', key, key)
                self.assertEqual(self.run_command('get', key), f'{key}\n{key}\n')
                self.run_command('del', key)

    def test_what_happens_by_itself_can_be_asked_for(self):
        """Programs that tidy up go on, and those that look for roles find none."""
        for words in (('compact', '1'), ('defrag',), ('alarm', 'disarm'), ('auth', 'disable'),
                      ('user', 'list'), ('role', 'list')):
            with self.subTest(words):
                self.run_command(*words)
