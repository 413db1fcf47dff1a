"""A planned move of the proxy costs its clients neither a request nor a connection.

A member that stands still for a second has failed, so `--burdened` does not pause these.
"""

import os
import unittest
from unittest import mock

from harness import burden, cells
from harness.awaiting import await_log, await_that
from harness.ensemble import Ensemble
from harness.network import NetworkEnsemble
from harness.proxy import Proxy
from harness.wire import WireClient, four_letter

from .callers import Caller
from .test_order import Pipeline


class Moves(unittest.TestCase):

    def setUp(self):
        self.enterContext(mock.patch.dict(os.environ, {burden.MARK: ''}))

    def test_a_rolling_restart_under_a_pipeline(self):
        ensemble = self.enterContext(Ensemble(3))
        proxy = self.enterContext(Proxy(ensemble.hosts))
        pipeline = Pipeline(self.enterContext(WireClient(proxy)))
        for member in 2 * ensemble.members:
            ensemble.await_links()
            pipeline.await_progress()
            member.restart(graceful=True)
            ensemble.await_all_serve()
        pipeline.finish()
        self.assertIsNone(pipeline.failure, proxy.log_text())
        self.assertGreaterEqual(proxy.metric('sessions_resumed_total'), 2)

    def test_a_clean_stop_disconnects_a_persistent_watcher_without_an_alert(self):
        ensemble = self.enterContext(Ensemble(3))
        proxy = self.enterContext(Proxy(ensemble.hosts))
        watcher = self.enterContext(WireClient(proxy))
        watcher.add_watch('/', 1)
        next(member for member in ensemble.members if member.address == proxy.member()).stop()
        await_log(proxy, 'this session cannot move')
        with WireClient(proxy, **watcher.credentials) as resumed:
            self.assertEqual(resumed.session_id, watcher.session_id)
        self.assertEqual(proxy.metric('sessions_disconnected_total'), 0)

    @unittest.skipUnless(cells.available(), 'distant cells need root and a TUN device')
    def test_the_return_to_the_nearest_member(self):
        ensemble = self.enterContext(
            NetworkEnsemble(3, None, lambda count: cells.CellNetwork(count + 1)))
        # Host 4 runs the proxy and its clients, in the cell of member 1.
        ensemble.network.place(1)
        self.enterContext(ensemble.network.inside(4))
        near = ensemble[1]
        near.stop()
        proxy = self.enterContext(Proxy(ensemble[2].address))
        moving, pinned = (self.enterContext(WireClient(proxy)) for _ in range(2))
        pinned.add_watch('/pinned', 1)
        pipeline = Pipeline(moving)
        etcd = self.enterContext(Caller('etcd', proxy.address, 'etcd'))
        near.start()

        def has_returned():
            pinned.ping()
            self.assertTrue(etcd.write(), proxy.log_text())
            return f'{moving.session_id:x}' in four_letter(near, 'cons')
        await_that(has_returned, proxy.log_text)
        pipeline.finish()
        self.assertIsNone(pipeline.failure, proxy.log_text())
        self.assertTrue(has_returned())
        self.assertFalse(etcd.is_warned())
        # The client that stayed behind is still told of its member's failure.
        self.assertEqual(proxy.metric('sessions_disconnected_total'), 0)
        ensemble[2].pause()
        pinned.receive_until_closed()
