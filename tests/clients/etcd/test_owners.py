"""What topoctl and the metrics show of the clients behind etcd's locks and watches."""

import json
import unittest

from harness.awaiting import await_that
from harness.server import LOOPBACK, Topod, free_port
from monitoring.members import metrics
from topoctl.tool import run_tool

from .serving import await_writes, encoded, etcdctl, start_etcdctl

LOCK = '/vitess/global/internal/named_locks/shop/move'
KEY = f'{LOCK}/locks/7587899999999999999'


class Owners(unittest.TestCase):

    def setUp(self):
        port = free_port()
        self.server = self.enterContext(Topod(config={
            'metricsProvider.httpPort': port, 'metricsProvider.httpHost': LOOPBACK,
            '4lw.commands.whitelist': 'mntr,conf,cons,wchc,past'}))
        self.server.metrics_port = port
        await_writes([self.server])

    def tool(self, *words, **named):
        return run_tool('--servers', self.server.address, *words, **named)

    def holder(self):
        return self.tool('locks', '-o', 'json').json[0]['holders'][0]

    def test_a_lease_shows_its_connection_and_its_end(self):
        holder = start_etcdctl(self, self.server.address, 'lock', '--ttl=86400', f'{LOCK}/locks')
        holder.stdout.readline()
        shown = self.holder()
        self.assertEqual((shown['state'], shown['lease']['ttlMs']), ('connected', 86_400_000))
        self.assertGreater(shown['lease']['expires'], shown['lease']['renewed'])
        holder.kill()
        await_that(lambda: self.holder()['state'] in ('disconnected', 'abandoned'),
                   'the holder is known to be gone')

    def test_a_copied_lock_is_reported_even_after_a_restart(self):
        etcdctl(self.server.address, 'put', KEY, 'vtctld', check=True)
        export = {'header': {'revision': 2}, 'count': 1,
                  'kvs': [{'key': encoded(KEY), 'value': encoded('vtctld'), 'lease': 7}]}
        differences = self.tool('diff', '--ignore-acls', 'file:-', KEY, code=7,
                                stdin=json.dumps(export).encode())
        self.assertIn('only-right', differences.out)
        self.server.restart()
        waiter = start_etcdctl(self, self.server.address, 'lock', f'{LOCK}/locks')
        await_that(lambda: self.tool('locks', '-o', 'json').json[0]['waiters'], 'a client waits')
        self.assertEqual((self.holder()['path'], self.holder()['state']), (KEY, 'permanent'))
        self.assertEqual(metrics(self.server)[f'topod_lock_abandoned{{path="{LOCK}/locks"}}'], 1)
        for command in 'validate', 'doctor':
            self.assertIn(f'locks break --token {self.holder()["token"]}',
                          self.tool(command, code=7).out)
        self.tool('locks', 'break', LOCK)
        self.assertIn(LOCK, waiter.stdout.readline())
        self.tool('validate')

    def test_only_a_live_lock_excuses_a_finding_of_validate(self):
        keyspace = '/vitess/global/keyspaces/shop'
        self.tool('put', '--json', f'{keyspace}/Keyspace', '{}')
        self.tool('put', '--json', f'{keyspace}/VSchema', '{"sharded": true, "tables": {"t": {}}}')
        holder = start_etcdctl(self, self.server.address, 'lock', '--ttl=600', f'{keyspace}/locks')
        holder.stdout.readline()
        self.assertIn('is locked', self.tool('validate').out)
        holder.kill()
        await_that(lambda: self.holder()['state'] == 'disconnected', 'the holder is gone')
        self.assertIn('no primary vindex', self.tool('validate', code=7).out)

    def test_watches_are_listed_and_counted(self):
        watchers = [start_etcdctl(self, self.server.address, 'watch', *words)
                    for words in (['/a/b'], ['--prefix', '/a/'])]
        await_that(lambda: metrics(self.server)['topod_watches'] == 2, 'both clients watch')
        self.assertEqual([one['path'] for one in self.tool('watches', '/a', '-o', 'json').json],
                         ['/a/*', '/a/b'])
        etcdctl(self.server.address, 'put', '/a/b', 'x', check=True)
        self.assertEqual([one.stdout.readline() for one in watchers], 2 * ['PUT\n'])
        self.assertEqual(metrics(self.server)['topod_watch_events_total'], 2)
