"""etcdctl where topod has less than it asks for: space, leases, and history."""

import json

from harness import records

from .serving import EtcdCase, etcdctl


class Limits(EtcdCase):
    config = EtcdCase.config | {'enforceQuota': 'true'}

    def run_command(self, *arguments):
        done = etcdctl(self.endpoints, *arguments)
        self.assertEqual(done.returncode, 0, f'{arguments}: {done.stderr}')
        return done.stdout

    def assert_refused(self, text, *arguments, **named):
        done = etcdctl(self.endpoints, *arguments, **named)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        self.assertIn(text, done.stderr + done.stdout)

    def set_quota(self, limits):
        client = self.connect()
        path = '/zookeeper/quota'
        for component in self.root.strip('/').split('/'):
            path += '/' + component
            if client.exchange(records.exists(path)).err:
                client.create(path)
        client.create(f'{path}/zookeeper_limits', limits)

    def test_a_quota_refuses_what_takes_more_space(self):
        full = 'mvcc: database space exceeded'
        self.run_command('put', self.root, '12345')
        self.set_quota(b'count=-1,bytes=-1=;byteHardLimit=10;countHardLimit=2')
        self.run_command('put', f'{self.root}/a', '67890')
        self.assert_refused(full, 'put', f'{self.root}/a', '678901')
        self.assert_refused(full, 'put', f'{self.root}/b', '')
        self.assert_refused(full, 'txn', input=f'\nput {self.root} 1\nput {self.root}/b 2\n\n\n')
        self.assertEqual(self.run_command('get', '--prefix', '--print-value-only', self.root),
                         '12345\n67890\n')
        self.run_command('put', self.root, '1')
        self.assertEqual(self.run_command('del', f'{self.root}/a'), '1\n')
        self.run_command('put', f'{self.root}/b', '67890')

    def test_a_lease_that_nobody_has_is_not_found(self):
        gone = self.run_command('lease', 'grant', '60').split()[1]
        self.run_command('lease', 'revoke', gone)
        session = f'{self.connect().session_id:x}'  # another client's, and no lease
        for lease in gone, 'abcdef', session:
            unknown = 'requested lease not found'
            self.assert_refused(unknown, 'put', self.root, 'x', f'--lease={lease}')
            self.assert_refused(unknown, 'lease', 'revoke', lease)
            self.assertIn('already expired', self.run_command('lease', 'timetolive', lease))
            done = etcdctl(self.endpoints, 'lease', 'keep-alive', '--once', lease)
            self.assertIn(unknown, done.stdout + done.stderr)

    def test_an_old_revision_is_shown_and_a_future_one_refused(self):
        def revision():
            answer = json.loads(self.run_command('get', self.root, '-w', 'json'))
            return answer['header']['revision']
        self.run_command('put', self.root, 'old')
        first = revision()
        self.run_command('put', f'{self.root}/other', 'x')
        self.run_command('put', self.root, 'new')
        self.assertEqual(self.run_command('get', f'--rev={first}', '--prefix', self.root),
                         f'{self.root}\nold\n')
        self.assert_refused('mvcc: required revision is a future revision',
                            'get', f'--rev={revision() + 1_000_000}', self.root)
