"""doctor reports why a running server does not serve."""

import unittest

from harness.awaiting import await_that
from harness.ensemble import Ensemble

from .tool import run_tool


class Waiting(unittest.TestCase):

    def await_finding(self, ensemble, words, **named):
        """The first finding, once it has these words."""
        seen = []

        def first():
            answer = run_tool('--servers', ensemble.hosts, 'doctor', '-o', 'json', code=None,
                              **named)
            seen[:] = answer.json
            return answer.code == 7 and words in seen[0]['what'] and seen[0]
        return await_that(first, lambda: f'doctor says "{words}": {seen}')

    def test_empty_members_that_may_not_begin_need_a_restore(self):
        for voters in (1, 3):
            ensemble = Ensemble(voters, config={'beginsEmpty': 'false'})
            self.addCleanup(ensemble.close)
            for member in ensemble.members:
                member.launch()
            found = self.await_finding(ensemble, 'no member has data')
            self.assertEqual(found['id'], 'data.lost')
            self.assertIn('backup-restore.md#restoring-an-ensemble', found['advice'])
        ensemble[3].kill()
        found = self.await_finding(ensemble, 'no running member has data')
        self.assertIn('start the other members', found['advice'])

    def test_a_member_with_the_data_of_another_ensemble_is_not_a_network_fault(self):
        ensemble = self.enterContext(Ensemble(3))
        backup = ensemble[3].folder / 'backup'
        ensemble[3].stop()
        run_tool('backup', '--data-dir', ensemble[3].data_dir, backup)
        ensemble[3].data_dir.rename(ensemble[3].folder / 'old')
        run_tool('restore', backup, '--data-dir', ensemble[3].data_dir, '--server-id', 3)
        ensemble[3].set_number(3)
        ensemble[3].launch()
        found = self.await_finding(ensemble, 'the data of different ensembles')
        self.assertIn(3, found['servers'])
        self.assertIn('rebuilding-a-members-data', found['advice'])

    def test_advice_in_a_pod_names_kubectl(self):
        ensemble = self.enterContext(Ensemble(3))
        ensemble[3].kill()
        found = self.await_finding(ensemble, 'down or unreachable',
                                   env={'KUBERNETES_SERVICE_HOST': '127.0.0.1'})
        self.assertIn('`kubectl describe pod POD` and `kubectl logs', found['advice'])
