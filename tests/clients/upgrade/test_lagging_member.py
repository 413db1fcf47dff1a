"""A leader move beside a lagging member, in an ensemble with one member of version 0.2.0."""

import os

from ensemble.test_lag import BACKLOG_WRITES, DELAY_S, NARROW_BYTES_PER_S, WRITE_BYTES
from ensemble.test_maintenance import WITH_SUPERUSER, MaintenanceCase, as_superuser
from harness import earlier
from harness.awaiting import await_that
from harness.slow_links import SlowLinksEnsemble
from harness.wire import WireClient


class MixedEnsemble(MaintenanceCase):

    def move_beside_lag(self, older):
        _, programs = earlier.build_or_skip(earlier.RELEASES['0.2.0'])
        ensemble = SlowLinksEnsemble(DELAY_S, config=WITH_SUPERUSER)
        ensemble.members[older].binary = programs / earlier.TOPOD
        self.ensemble = self.enterContext(ensemble)
        leader, near, far = ensemble.members
        ensemble.await_links()
        self.tool('status', '--wait')
        as_superuser(leader, 'leader', 'move', leader.number)
        self.tool('status', '--wait')
        writer = self.start_writer(near)
        ensemble.narrow(far, NARROW_BYTES_PER_S)
        with WireClient(leader) as client:
            for number in range(BACKLOG_WRITES):
                client.create(f'/large{number}', os.urandom(WRITE_BYTES))
        self.tool('member', 'can-stop', near.number, code=7)

        as_superuser(leader, 'leader', 'move', near.number)
        self.await_writes(writer)
        await_that(lambda: f'learner_lag_{far.number}' in near.figures(),
                   'the lagging member follows the new leader')
        writer.finish()
        ensemble.narrow(far, None)
        self.tool('status', '--wait')
        with WireClient(far) as client:
            self.assertIn(f'large{BACKLOG_WRITES - 1}', client.get_children('/'))

    def test_the_former_leader_is_older(self):
        self.move_beside_lag(older=0)

    def test_the_successor_is_older(self):
        self.move_beside_lag(older=1)

    def test_the_lagging_member_is_older(self):
        self.move_beside_lag(older=2)
