"""The alerts, and what must agree with them: the manual and Alertmanager's rules."""

import re
import unittest

import yaml

from harness.server import REPOSITORY

PROMETHEUS = REPOSITORY / 'conf/prometheus'
DOCS = REPOSITORY / 'conf/docs'


class Table(unittest.TestCase):

    def test_the_runbook_of_each_alert_is_a_heading_of_the_installed_manual(self):
        page = 'conf/docs/troubleshooting.md'
        headings = re.findall(r'^#+ (.+)$', (REPOSITORY / page).read_text(), re.MULTILINE)
        alerts = yaml.safe_load((PROMETHEUS / 'topod_alerts.yml').read_text())['groups'][0]['rules']
        for rule in alerts:
            self.assertIn(rule['alert'], headings)
            self.assertEqual(rule['annotations']['runbook_url'],
                             f'file:///usr/share/doc/topod/{page}#{rule["alert"].lower()}')

    def test_the_manual_has_a_runbook_for_each_alert(self):
        alerts = yaml.safe_load((PROMETHEUS / 'topod_alerts.yml').read_text())['groups'][0]['rules']
        runbooks = re.findall(r'^### (Topod\w+)$', (DOCS / 'troubleshooting.md').read_text(), re.M)
        self.assertCountEqual(runbooks, [rule['alert'] for rule in alerts])

    def test_an_alert_inhibits_only_those_of_its_ensemble(self):
        rules = yaml.safe_load((PROMETHEUS / 'topod_inhibit_rules.yml').read_text())
        self.assertTrue(all('ensemble' in rule['equal'] for rule in rules['inhibit_rules']))
