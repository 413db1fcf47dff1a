"""Pulsar's metadata store, with its back ends for ZooKeeper and etcd."""

import json

from external_programs import PULSAR
from harness.awaiting import await_that

from . import case
from .java import java_driver
from .monitored import silence


class Tests:

    def connect(self):
        store = self.start_store()

        # The store does not wait until its watch is open.
        def is_notified():
            store.ask('put', '/probe', 'x')
            return store.ask('hasNotifications') == 'true'
        await_that(is_notified, 'the store gets notifications')
        return store

    def assert_creates_and_updates(self, store, path):
        version = store.ask('putIf', path, 'created', -1)
        self.assertEqual((version, store.ask('nextNotification', path)), ('0', 'Created'))
        self.assertEqual(store.ask('putIf', path, 'updated', version), '1')
        self.assertEqual(store.ask('nextNotification', path), 'Modified')
        self.assertEqual(store.ask('get', path), 'updated')

    @case.unpaused
    def test_a_rolling_restart_is_silent(self):
        with silence(self) as restart_members:
            first, second = self.connect(), self.connect()
            self.assertLess(int(first.ask('nextProducerId')), int(second.ask('nextProducerId')))
            self.assertEqual(first.ask('tryLock', 'first'), 'true')
            restart_members()
            first.await_result('x', 'get', '/probe')
            second.await_result('false', 'tryLock', 'second')

    def test_locks_and_updates_go_on_when_the_leader_is_killed(self):
        first = self.connect()
        self.assert_creates_and_updates(first, '/topics/before')
        self.assertEqual(first.ask('tryLock', 'first'), 'true')

        self.kill(self.leader())

        first.await_result('updated', 'get', '/topics/before')
        self.assertEqual(first.ask('putIf', '/topics/before', 'again', 1), '2')
        # Pulsar's etcd client loses its watch with its server, also on etcd. A new one has a watch.
        second = self.connect()
        self.assert_creates_and_updates(second, '/topics/after')
        self.assertEqual(second.ask('tryLock', 'second'), 'false')
        first.ask('unlock')
        second.await_result('true', 'tryLock', 'second')


class ZooKeeperTests(Tests):

    def start_store(self):
        return java_driver(self, 'PulsarDriver', PULSAR, f'zk:{self.hosts}', flags=self.java_flags)


class EtcdTests(Tests):

    def start_store(self):
        """Pulsar takes the files of etcdctl's flags from a file of its own."""
        flags = dict(flag.split('=', 1) for flag in self.etcd_flags)
        if '--cert' not in flags:
            return java_driver(self, 'PulsarDriver', PULSAR, f'etcd:http://{flags["--endpoints"]}')
        settings = self.folder / 'etcd.yaml'
        settings.write_text(json.dumps({
            'useTls': True, 'tlsTrustCertsFilePath': flags['--cacert'],
            'tlsCertificateFilePath': flags['--cert'], 'tlsKeyFilePath': flags['--key']}))
        return java_driver(self, 'PulsarDriver', PULSAR, f'etcd:{flags["--endpoints"]}', settings)

    def test_a_key_is_created_after_a_key_below_it(self):
        store = self.connect()
        store.ask('put', '/tenant/namespace', 'below')
        self.assert_creates_and_updates(store, '/tenant')


class ZooKeeperDirectly(ZooKeeperTests, case.Directly):
    pass


class ZooKeeperBehindProxy(ZooKeeperTests, case.BehindProxy):
    pass


class EtcdDirectly(EtcdTests, case.Directly):
    pass


class EtcdBehindProxy(EtcdTests, case.BehindProxy):
    pass
