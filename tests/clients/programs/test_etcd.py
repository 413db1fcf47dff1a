"""etcd's current Go client and etcdctl."""

import base64
import json
import select
import subprocess
import tempfile
import unittest

from etcd.serving import ENVIRONMENT, PATIENCE
from external_programs import ETCD, GO_FLAGS, run_go
from harness.awaiting import await_that
from topoctl.tool import DEADLINE

from . import case
from .driver import Driver, installed

AUTO_SYNC = '--auto-sync=100ms'
# Together they exceed the 60 MiB of a range response, and 64 MiB.
LARGE_KEYS, LARGE_SIZE = 270, 256 << 10

_program = None


def setUpModule():
    global _program
    _program = unittest.enterModuleContext(tempfile.TemporaryDirectory()) + '/driver'
    run_go('etcd', 'vet', *GO_FLAGS, './driver')
    run_go('etcd', 'build', *GO_FLAGS, '-o', _program, './driver')


class Tests:

    def connect(self, *more):
        """Later flags replace the printed ones."""
        return Driver(self, [_program, *self.etcd_flags, *more])

    def etcdctl(self, *words, endpoint=None):
        endpoints, *files = self.etcd_flags
        done = subprocess.run(
            [installed(ETCD) / 'bin/etcdctl', f'--endpoints={endpoint}' if endpoint else endpoints,
             *files, *PATIENCE, '--write-out=json', *words],
            env=ENVIRONMENT, capture_output=True, text=True, timeout=DEADLINE, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return json.loads(done.stdout)

    def test_a_key_above_another_starts_at_version_1(self):
        client = self.connect()
        client.ask('put', '/a/b', 'below')
        for _ in range(2):
            for version in (1, 2):
                client.ask('put', '/a', 'above')
                self.assertEqual(client.ask('get', '/a'), f'above, version {version}')
                self.assertEqual(self.etcdctl('get', '/a')['kvs'][0]['version'], version)
            client.ask('delete', '/a')

    def assert_is_one_revision(self, response):
        """The first and the last key are always written together."""
        first, *large, last = response['kvs']
        self.assertEqual([(base64.b64decode(one['key']), len(base64.b64decode(one['value'])))
                          for one in large],
                         [(b'/range/large%04d' % one, LARGE_SIZE) for one in range(LARGE_KEYS)])
        self.assertEqual(response['count'], LARGE_KEYS + 2)
        self.assertEqual(first['mod_revision'], last['mod_revision'])
        self.assertLessEqual(last['mod_revision'], response['header']['revision'])

    def test_a_streamed_range_shows_one_revision_and_does_not_block_its_client(self):
        client = self.connect()
        client.ask('fill', '/range/large', LARGE_KEYS, LARGE_SIZE)
        client.ask('keepWriting', '/range/a', '/range/z')
        self.assert_is_one_revision(self.etcdctl('get', '--prefix', '--stream', '/range/'))

        client.ask('keepWriting', '/range/a', '/range/z')
        client.ask('openStream', '/range/')
        client.ask('put', f'/range/large{LARGE_KEYS - 1:04}', 'changed')
        client.ask('delete', f'/range/large{LARGE_KEYS - 2:04}')
        client.ask('put', '/range/new', 'created')
        self.assertEqual(client.ask('get', '/range/new'), 'created, version 1')
        saved = self.folder / 'range.json'
        client.ask('finishStream', saved)
        self.assert_is_one_revision(json.loads(saved.read_text()))

    def test_more_streams_than_a_connection_may_leave_unread_wait_for_each_other(self):
        client = self.connect()
        client.ask('fill', '/range/', 4, LARGE_SIZE)
        self.assertEqual(client.ask('streamAtOnce', '/range/', 300), '')

    def test_a_paused_watcher_gets_every_event_or_an_error(self):
        writer = self.connect()
        # Both amounts exceed the history, and the second also the 32 MiB that are queued.
        for prefix, writes, outcome in (('/a/', 96, 'complete'), ('/b/', 240, 'compacted')):
            watcher = self.connect()
            watcher.ask('watchPrefix', prefix)
            with watcher.paused():
                for _ in range(writes):
                    writer.ask('fill', prefix, 1, LARGE_SIZE)
            self.assertEqual(watcher.ask('awaitVersion', writes), outcome)

    def restart_all(self, client):
        # After these ZooKeeper writes, each member's history restarts later than the watch began.
        self.await_writes()
        for member in self.members:
            self.restart_gracefully(member)
            client.await_result('', 'get', '/missing')

    def test_a_watch_from_before_the_first_write_survives_a_rolling_restart(self):
        # In an empty tree, the members could tell that no key has been deleted.
        self.members[0].tool('put', '/by-zookeeper', 'x')
        client = self.connect()
        client.ask('watchPrefix', '/app/')
        self.restart_all(client)
        client.ask('put', '/app/key', 'first')
        self.assertEqual(client.ask('nextEvent'), 'PUT /app/key=first')

    def test_an_idle_watch_with_prev_kv_survives_a_rolling_restart(self):
        client = self.connect()
        client.ask('put', '/key', 'first')
        client.ask('put', '/key', 'second')
        client.ask('watchWithPrevKV', '/key')
        self.restart_all(client)
        client.ask('put', '/key', 'third')
        event = client.ask('nextEvent')
        # The client resumes at the revision at which it opened the watch, so etcd repeats this too.
        if event == 'PUT /key=second, was first':
            event = client.ask('nextEvent')
        self.assertEqual(event, 'PUT /key=third, was second')

    def assert_survives_the_loss_of(self, member, client):
        client.ask('put', '/key', 'before')
        self.kill(member)
        client.await_result('', 'put', '/key', 'after')
        self.assertRegex(client.ask('get', '/key'), '^after,')


class Directly(Tests, case.Directly):

    def urls(self):
        return [f'https://{address}' for address in self.client_addresses()]

    def test_each_url_of_the_member_list_leads_to_its_member(self):
        listed = [(url, member['ID']) for member in self.etcdctl('member', 'list')['members']
                  for url in member['clientURLs']]
        self.assertCountEqual([url for url, _ in listed], self.urls())
        for url, member_id in listed:
            (answer,) = self.etcdctl('endpoint', 'status', endpoint=url)
            self.assertEqual(answer['Status']['header']['member_id'], member_id)

    def test_auto_sync_learns_every_member_from_one(self):
        given = self.leader()
        client = self.connect(AUTO_SYNC, f'--endpoints=https://{given.address}')
        client.await_result(','.join(self.urls()), 'endpoints')
        self.assert_survives_the_loss_of(given, client)


class BehindProxy(Tests, case.BehindProxy):

    def test_the_member_list_leads_only_to_the_proxy(self):
        self.assertEqual({url for member in self.etcdctl('member', 'list')['members']
                          for url in member.get('clientURLs', ())}, {f'http://{self.hosts}'})
        self.assertEqual({one['health'] for one in self.etcdctl('endpoint', 'health', '--cluster')},
                         {True})

    def test_auto_sync_stays_with_the_proxy(self):
        client = self.connect(AUTO_SYNC)
        # The client was given the address without a scheme, so a URL comes from the member list.
        await_that(lambda: client.ask('endpoints') != self.hosts, 'the client has synchronized')
        self.assertEqual(set(client.ask('endpoints').split(',')), {f'http://{self.hosts}'})
        self.assert_survives_the_loss_of(self.member_at(self.proxy.member()), client)


class ConfinedTests:

    client_options = ('--prefix', '/app')

    def command(self, *words):
        return [installed(ETCD) / 'bin/etcdctl', *self.etcd_flags, *PATIENCE, *words]

    def start_lock(self):
        process = self.enterContext(subprocess.Popen(
            self.command('lock', '/app/lock'), env=ENVIRONMENT, stdout=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    def etcdctl(self, *words):
        return subprocess.run(self.command(*words), env=ENVIRONMENT, capture_output=True, text=True,
                              timeout=DEADLINE, check=False)

    def await_queue(self, length):
        def queue():
            keys = self.etcdctl('get', '--prefix', '--keys-only', '--sort-by=CREATE', '/app/lock/')
            return len(keys.stdout.split()) == length and keys.stdout.split()
        return await_that(queue, f'the queue has {length} keys')

    def key_of(self, holder):
        self.assertTrue(select.select([holder.stdout], [], [], DEADLINE)[0], 'it gets no lock')
        return holder.stdout.readline().strip()

    def test_a_lock_inside_passes_to_its_waiter_and_one_outside_is_denied(self):
        first = self.start_lock()
        held = self.key_of(first)
        second = self.start_lock()
        queue = self.await_queue(2)
        self.assertEqual(queue[0], held)
        first.terminate()
        self.assertEqual(self.key_of(second), queue[1])
        self.assertIn('permission denied', self.etcdctl('lock', '/other', 'true').stderr)


class Confined(ConfinedTests, case.Directly):
    pass


class ConfinedBehindProxy(ConfinedTests, case.BehindProxy):
    pass
