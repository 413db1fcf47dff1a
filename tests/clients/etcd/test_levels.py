"""What etcd clients can do at feature level 4, and while an ensemble rises to level 5."""

import signal
import unittest

from harness.awaiting import await_log, await_that
from harness.cases import TESTS_APACHE
from harness.ensemble import Ensemble

from .serving import (EtcdCase, JsonCall, await_writes, encoded, etcdctl, keys_by_age,
                      start_etcdctl)

LEVEL_4 = {'featureLevelMax': 4, 'maxTxnOps': 1000}


def put_many(address, prefix, count):
    """Returns the answer to one transaction of `count` puts."""
    puts = [{'request_put': {'key': encoded(f'{prefix}/{number}')}} for number in range(count)]
    return JsonCall(address, '/kv/txn', success=puts).answer()


def campaign(address, name):
    return JsonCall(address, '/election/campaign', name=encoded(name)).answer()


class Level4(EtcdCase):
    config = LEVEL_4

    def test_a_campaign_is_refused_with_the_name_of_the_setting(self):
        self.assertIn('featureLevelMax=5', campaign(self.server.address, self.root)['message'])
        self.assertEqual(keys_by_age(self.server.address, self.root), [])

    def test_a_long_transaction_is_refused_with_the_name_of_the_setting(self):
        address = self.server.address
        self.assertIn('featureLevelMax=5', put_many(address, self.root, 129)['message'])
        self.assertEqual(keys_by_age(address, self.root), [])
        self.assertTrue(put_many(address, self.root, 128)['succeeded'])

    def test_a_hexadecimal_lock_is_listed_under_its_decimal_name(self):
        address = self.server.address
        JsonCall(address, '/lease/grant', ID=0x1a, TTL=600).answer()
        etcdctl(address, 'put', '--lease=1a', f'{self.root}/locks/1a', 'holder', check=True)
        self.assertEqual(keys_by_age(address, self.root), [f'{self.root}/locks/26'])
        self.assertEqual(etcdctl(address, 'del', f'{self.root}/locks/1a').stdout, '1\n')


@unittest.skipIf(TESTS_APACHE, 'ZooKeeper does not serve the etcd API')
class RollingRestart(unittest.TestCase):

    def setUp(self):
        self.ensemble = self.enterContext(Ensemble(3, config=LEVEL_4))
        await_writes(self.ensemble.members)

    def queue(self):
        return keys_by_age(self.ensemble.hosts, '/app/locks/')

    def join_queue(self):
        """The lease outlasts the test, so only an unlock lets the next process go on."""
        length = len(self.queue())
        process = start_etcdctl(self, self.ensemble.hosts, 'lock', '--ttl=600', '/app/locks')
        await_that(lambda: len(self.queue()) == length + 1, 'etcdctl joins the queue')
        return process

    def raise_level(self):
        for member in self.ensemble.members:
            self.assertIn('featureLevelMax=5', campaign(member.address, '/post')['message'])
            member.config['featureLevelMax'] = 5
            member.restart()
            self.ensemble.await_all_serve()
        for member in self.ensemble.members:
            await_log(member, ' level=5')

    def test_a_hexadecimal_lock_of_level_4_is_released_at_level_5(self):
        holder, early = self.join_queue(), self.join_queue()
        self.assertTrue(holder.stdout.readline().startswith('/app/locks/'))
        old_keys = self.queue()
        self.raise_level()
        self.assertEqual(self.queue(), old_keys)
        late = self.join_queue()
        keys = self.queue()

        for leaving, successor in (holder, early), (early, late):
            leaving.send_signal(signal.SIGINT)  # etcdctl deletes its hexadecimal key.
            self.assertEqual(leaving.wait(60), 0)
            keys.pop(0)
            self.assertEqual(self.queue(), keys)
            printed = successor.stdout.readline().strip()
            self.assertTrue(printed.startswith('/app/locks/'), printed)
        lease = int(JsonCall(self.ensemble[1].address, '/kv/range', key=encoded(keys[0]))
                    .answer()['kvs'][0]['lease'])
        self.assertEqual(keys, [f'/app/locks/{lease:x}'])

        self.assertIn('leader', campaign(self.ensemble[1].address, '/post'))
        self.assertTrue(put_many(self.ensemble[2].address, '/many', 1000)['succeeded'])
