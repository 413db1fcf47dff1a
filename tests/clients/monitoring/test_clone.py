"""A cloned member shows in the metrics and the flight recorder of the members that refuse it."""

import os
import shutil
import unittest
import unittest.mock

from harness import burden
from harness.awaiting import await_that
from harness.ensemble import Ensemble, Member
from harness.server import LOOPBACK, free_ports

from .members import MonitoredMember, metrics
from .test_record import past


class CloneTest(unittest.TestCase):

    def test_a_clone_is_counted_and_named_but_a_restart_is_not(self):
        # An original that is paused for a second loses its connections to the clone.
        self.enterContext(unittest.mock.patch.dict(os.environ, {burden.MARK: ''}))
        ensemble = self.enterContext(Ensemble(3, make_member=MonitoredMember))
        original = ensemble.others(ensemble.leader())[0]
        others = ensemble.others(original)

        def refusals():
            return sum(metrics(one)['topod_duplicate_server_refusals_total'] for one in others)

        original.stop()
        port, peers, elections = free_ports(3)
        config = {key: value for key, value in original.config.items()
                  if not key.startswith(('metricsProvider.', 'admin.'))}
        config[f'server.{original.number}'] = f'{LOOPBACK}:{peers}:{elections};{LOOPBACK}:{port}'
        clone = Member(original.number, config)
        self.addCleanup(clone.close)
        clone.port = port
        shutil.copytree(original.data_dir, clone.data_dir, dirs_exist_ok=True)
        original.start()
        ensemble.await_all_serve()
        ensemble.await_links()
        self.assertEqual(refusals(), 0)

        clone.launch()
        await_that(refusals, 'the clone is refused')
        recorded = await_that(lambda: [failure for one in others for line in past(one)
                                       for failure in line.get('failures', [])], 'its record')
        self.assertEqual({(one['what'], one['who'], one['server']) for one in recorded},
                         {('clone', LOOPBACK, original.number)})
