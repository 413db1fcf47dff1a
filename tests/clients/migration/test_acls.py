"""A mirror fills parents whose ACLs forbid that, and sets those ACLs last."""

import signal
import threading

from harness import records
from harness.codes import Op, Perms
from harness.server import Apache, Topod
from topoctl.test_mirror import Mirror
from topoctl.tool import DEADLINE, make_path, run_tool

from .tools import MigrationCase, count_up, cut_over, opcode_of, set_counter


def world(perms):
    return [records.Acl(perms, 'world', 'anyone')]


class ProtectedParents(MigrationCase):

    def setUp(self):
        self.source = self.start(Topod())
        self.old = self.source.client
        make_path(self.old, '/app/a/b', b'one')
        count_up(self.old, '/app/a', 5)
        self.old.set_acl('/app/a', world(Perms.READ | Perms.WRITE))

    def assert_equal(self, target):
        run_tool('diff', '--counts', f'{self.source.address}/app', f'{target.address}/app')

    def mirror_before_counting(self, target, *arguments):
        """Returns a mirror whose counters do not rise until the returned event is set."""
        relay, has_begun, may_count = self.relay(target), threading.Event(), threading.Event()

        def edit_request(frame):
            if opcode_of(frame) == Op.SET_DATA and b'/./counter' in frame:
                has_begun.set()
                return frame if may_count.is_set() else None
            return frame
        relay.edit_request = edit_request
        mirror = self.enterContext(Mirror(self.source, relay, *arguments))
        self.assertTrue(has_begun.wait(DEADLINE))
        return mirror, may_count

    def test_the_first_copy_has_children_counters_and_acls(self):
        self.old.set_acl('/app', world(Perms.READ))
        for kind in Topod, Apache:
            for options in [], ['--poll', '--look-every', 1000]:
                with self.subTest(target=kind.name, options=options), kind() as server:
                    done = cut_over(self.source, server, '/app', *options)
                    self.assertNotIn('temporary', done.err)
                    self.assert_equal(server)

    def test_the_acl_is_set_without_a_cut_over_and_despite_updates(self):
        target = self.start(Topod())
        mirror, may_count = self.mirror_before_counting(target)
        self.old.set_data('/app/a', b'two')
        may_count.set()

        def has_acl(_):
            self.old.set_data('/app/a', b'three')
            return target.client.get_acl('/app/a')[0] == self.old.get_acl('/app/a')[0]
        mirror.await_report(has_acl)
        mirror.signal(signal.SIGUSR2)
        self.assertNotIn('another client', mirror.end()[1])
        self.assert_equal(target)

    def test_a_parent_that_is_closed_later_gets_its_children_first(self):
        target = self.start(Topod())
        mirror = self.mirror(self.source, target, '--poll', '--look-every', 1000)
        self.old.create('/app/late')
        count_up(self.old, '/app', 3)
        self.old.set_acl('/app', world(Perms.READ))
        mirror.signal(signal.SIGUSR2)
        mirror.end()
        self.assert_equal(target)

    def test_an_interrupted_mirror_names_its_temporary_acls(self):
        target = self.start(Topod())
        mirror, _ = self.mirror_before_counting(target)
        mirror.signal(signal.SIGTERM)
        self.assertIn('remains on 1 znode, for example /app/a',
                      mirror.end(code=128 + signal.SIGTERM)[1])
        cut_over(self.source, target, '--overwrite')
        self.assert_equal(target)

    def test_an_acl_that_cannot_be_replaced_is_a_difference(self):
        target = self.start(Topod())
        make_path(target.client, '/app/a/b', b'one')
        target.client.set_acl('/app/a', world(Perms.READ))
        done = cut_over(self.source, target, '--overwrite', code=7)
        self.assertIn('or as the superuser', done.err)
        self.assertNotIn('temporary', done.err)

    def test_a_read_only_leaf_may_be_replaced_in_one_transaction(self):
        def create(data):
            return records.create('/app/leaf', data, world(Perms.READ))
        self.old.multi(create(b'one'))
        for target in self.start(Topod()), self.start(Apache()):
            mirror = self.mirror(self.source, target, '/app')
            self.old.multi(records.delete('/app/leaf'), create(target.name.encode()))
            mirror.signal(signal.SIGUSR2)
            self.assertNotIn('denied', mirror.end()[1])
            self.assert_equal(target)

    def test_a_leaf_that_cannot_be_replaced_stays(self):
        self.old.set_acl('/app/a/b', world(Perms.READ | Perms.WRITE))
        target = self.start(Topod())
        make_path(target.client, '/app/a/b', b'old')
        count_up(target.client, '/app/a', 5)
        target.client.set_acl('/app/a/b', world(Perms.READ))
        target.client.set_acl('/app/a', world(Perms.READ | Perms.WRITE))
        done = cut_over(self.source, target, '--overwrite', code=7)
        self.assertRegex(done.err, 'not cut over: 1 difference, .*/app/a/b: permission denied')
        self.assertEqual(done.err.count('overwritten'), 1)
        self.assertEqual(target.client.get_data('/app/a/b')[0], b'old')

    def test_a_write_after_an_acl_has_opened_is_no_difference(self):
        self.old.set_acl('/app', world(Perms.READ | Perms.ADMIN))
        target = self.start(Topod())
        mirror = self.mirror(self.source, target, '--look-every', 1000)
        mirror.await_report(lambda _: len(target.client.get_acl('/app')[0]) == 1)
        self.old.set_acl('/app', records.OPEN_ACL)
        self.old.create('/app/new')
        mirror.await_report(lambda _: 'new' in target.client.get_children('/app'))
        self.old.set_data('/app', b'two')
        mirror.signal(signal.SIGUSR2)
        self.assertNotIn('denied', mirror.end()[1])
        self.assert_equal(target)

    def test_a_parent_may_be_opened_for_a_change_and_closed_again(self):
        closed = world(Perms.READ | Perms.ADMIN)
        self.old.create('/app/old')
        self.old.set_acl('/app', closed)
        target = self.start(Topod())
        mirror = self.mirror(self.source, target, '--look-every', 1000)
        mirror.await_report(lambda _: target.client.get_acl('/app')[0] == closed)
        mirror.signal(signal.SIGSTOP)
        self.old.set_acl('/app', records.OPEN_ACL)
        self.old.multi(records.create('/app/new'), records.delete('/app/old'))
        self.old.set_acl('/app', closed)
        mirror.signal(signal.SIGCONT)
        mirror.signal(signal.SIGUSR2)
        self.assertNotIn('denied', mirror.end()[1])
        self.assert_equal(target)

    def test_a_long_copy_tells_of_its_temporary_acls(self):
        self.old.create('/app/queue')
        set_counter(self.old, '/app/queue', 60_000)
        target = self.start(Topod(config={'featureLevelMax': 6}))
        done = run_tool('copy', f'{self.source.address}/app', f'{target.address}/app')
        self.assertIn('new parents have a temporary ACL', done.err)
        self.assert_equal(target)

    def test_with_credentials_a_temporary_acl_admits_nobody_else(self):
        target = self.start(Topod())
        credentials = self.source.folder / 'auth'
        credentials.write_text('digest:mover:secret\n')
        credentials.chmod(0o600)
        self.mirror_before_counting(target, '--auth-file', credentials)
        *copied, own = target.client.get_acl('/app/a')[0]
        self.assertEqual(copied, world(Perms.READ | Perms.WRITE))
        self.assertEqual((own.scheme, own.id.partition(':')[0]), ('digest', 'mover'))
