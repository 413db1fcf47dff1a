"""topoctl quota, on topod and on Apache ZooKeeper."""

import unittest

from harness import records
from harness.codes import Err
from harness.server import Apache, Topod
from harness.wire import WireClient

from .tool import ToolCase, run_tool


class Quota(ToolCase):

    def limits(self, path):
        row, = self.tool('quota', 'list', path, '-o', 'json').json
        return [row[key] for key in ('znodeLimit', 'softZnodeLimit', 'byteLimit', 'softByteLimit')]

    def test_limits_are_set_changed_and_removed(self):
        self.tool('put', '/app/key', '12345')
        row, = self.tool('quota', 'set', '/app', '--bytes', '1.5MiB', '-o', 'json').json
        self.assertEqual((row['znodes'], row['bytes'], row['enforcedFor']), (2, 5, 'confined'))
        self.assertEqual(self.tool('get', '/zookeeper/quota/app/zookeeper_limits').out.strip(),
                         'count=-1,bytes=-1=;byteHardLimit=1572864;countHardLimit=-1')
        self.tool('quota', 'set', '/app', '--znodes', '10k', '--soft')
        self.assertEqual(self.limits('/app'), [None, 10_000, 1_572_864, None])
        self.assertEqual(self.tool('quota', 'set', '/app', '--bytes', 'none').err, '')
        self.assertEqual(self.limits('/app'), [None, 10_000, None, None])
        self.assertEqual(self.limits('/app/key'), [None, 10_000, None, None])
        self.assertIn('nested', self.tool('quota', 'set', '/app/key', '-n', '1', code=6).err)
        self.tool('quota', 'remove', '/app')
        self.tool('quota', 'set', '/app/key', '--znodes', '1')
        self.assertEqual(self.limits('/app'), [1, None, None, None])
        self.assertIn('nested', self.tool('quota', 'set', '/app', '-n', '1', code=6).err)
        self.tool('quota', 'rm', '/app/key')
        self.tool('ls', '/zookeeper/quota/app', code=4)
        self.tool('quota', 'remove', '/app', code=4)

    def test_mistakes_are_named(self):
        for words, advice in ((['/a'], '--znodes'), (['/a', '--bytes', '5 apples'], '500kB'),
                              (['/a', '--znodes', '5MB'], '100k'), (['/', '-n', '1'], 'cannot'),
                              (['/zookeeper/x', '-n', '1'], 'cannot'),
                              (['/a', '-n', 'none'], 'quota remove')):
            self.assertIn(advice, self.tool('quota', 'set', *words, code=2).err)

    def test_doctor_warns_of_a_hard_quota_that_is_exceeded(self):
        self.tool('quota', 'set', '/full', '--bytes', '10')
        self.addCleanup(self.tool, 'quota', 'remove', '/full')
        self.tool('put', '/full', 100 * 'x')
        found = self.tool('doctor', '-o', 'json', code=7).json
        finding, = (one for one in found if one['id'] == 'quota.unenforced')
        self.assertEqual(finding['severity'], 'warning')
        self.assertIn('enforceQuota=true', finding['advice'])


class Enforced(unittest.TestCase):

    def test_both_servers_refuse_what_exceeds_a_quota(self):
        for kind, enforced_for in (Topod, 'all'), (Apache, 'unknown'):
            config = {'enforceQuota': 'true', '4lw.commands.whitelist': '*'}
            with self.subTest(kind.name), kind(config=config) as server, \
                    WireClient(server) as client:
                client.create('/app')
                row, = run_tool('--servers', server.address, 'quota', 'set', '/app', '-n', '2',
                                '-o', 'json').json
                self.assertEqual((row['znodes'], row['enforcedFor']), (1, enforced_for))
                self.assertEqual([client.exchange(records.create(f'/app/{n}')).err for n in (1, 2)],
                                 [Err.OK, Err.QUOTA_EXCEEDED])
                run_tool('--servers', server.address, 'quota', 'remove', '/app')
                client.create('/app/2')
