"""The writes of a connection that are applied are an unbroken prefix, as without the proxy."""

import contextlib
import itertools
import threading

from harness import records
from harness.awaiting import DEADLINE_S, await_that
from harness.codes import Flags
from harness.wire import Closed

from .test_sessions import CONNECTION_LOSS, ProxyCase


class LostWrite(ProxyCase):
    """The member closes the connection at an oversized write, which is therefore lost."""

    voters = 1
    config = {'jute.maxbuffer': 2000}

    def send_behind_lost_write(self, requests):
        self.client.send_all([records.set_data(self.lock, bytes(3000)), *requests])

    def assert_nothing_applied(self):
        client = self.connect(**self.client.credentials)
        self.assertCountEqual(client.get_children('/'), ['zookeeper', self.lock[1:]])

    def test_a_few_writes_behind_it_fail_and_the_client_stays(self):
        self.send_behind_lost_write([records.exists('/'), records.delete('/other'),
                                     records.create('/ready', flags=Flags.EPHEMERAL)])
        self.assertEqual([self.client.receive_reply().err for _ in range(4)],
                         [CONNECTION_LOSS, 0, CONNECTION_LOSS, CONNECTION_LOSS])
        self.client.set_data(self.lock, b'again')
        self.assert_nothing_applied()

    def test_a_long_pipeline_is_disconnected(self):
        with contextlib.suppress(ConnectionError):
            self.send_behind_lost_write([records.create(f'/{n}') for n in range(5000)])
        self.assert_closed(self.client)
        self.assert_nothing_applied()

    def test_the_release_of_a_lock_is_neither_applied_nor_dropped_silently(self):
        self.send_behind_lost_write([records.delete(self.lock)])
        self.assert_closed(self.client)
        self.assert_nothing_applied()


class Pipeline(threading.Thread):
    """Creates numbered znodes, with many requests in flight, until one of them fails."""

    def __init__(self, client):
        super().__init__(daemon=True)
        self.client, self.answered, self.failure, self.is_ending = client, 0, None, False
        client.create('/queue')
        self.start()

    def run(self):
        requests = (records.create(f'/queue/{number}') for number in itertools.count())
        try:
            self.client.send_all(list(itertools.islice(requests, 100)))
            while not self.is_ending:
                if error := self.client.receive_reply().err:
                    self.failure = error
                    return
                self.answered += 1
                self.client.send(next(requests))
        except (Closed, ConnectionError) as error:
            self.failure = error

    def await_progress(self):
        enough = self.answered + 300
        await_that(lambda: self.failure or self.answered > enough, 'further writes')

    def finish(self):
        self.await_progress()
        self.is_ending = True
        self.join(DEADLINE_S)


class MemberEnds(ProxyCase):

    def assert_prefix(self, end):
        pipeline = Pipeline(self.client)
        pipeline.await_progress()
        end()
        pipeline.finish()
        reader = self.connect(**self.client.credentials)
        applied = sorted(map(int, reader.get_children('/queue')))
        self.assertGreaterEqual(len(applied), pipeline.answered)
        self.assertEqual(applied[-1], len(applied) - 1, 'some writes in between are missing')

    def test_it_is_killed(self):
        self.assert_prefix(self.used().kill)

    def test_it_stops(self):
        self.assert_prefix(self.used().stop)
