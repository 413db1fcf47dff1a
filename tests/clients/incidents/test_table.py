"""Doctor's table of causes, and what must agree with it: the sources, the manual, Alertmanager."""

import re
import unittest

import yaml

from harness.server import REPOSITORY

CTL, PROMETHEUS = REPOSITORY / 'tools/ctl', REPOSITORY / 'conf/prometheus'
DOCS = REPOSITORY / 'conf/docs'
KEY = r'"([a-z]+(?:\.[a-z_]+)?(?:/[a-z]+)?)"'
# What doctor calls that for which an alert fires. None: it does not know of it.
CAUSES = {
    'TopodDown': 'server.silent', 'TopodLoopStuck': 'server.paused', 'TopodRestarts': 'server.died',
    'TopodNotServing': 'server.waits', 'TopodNoLeader': 'quorum.lost',
    'TopodWriteOutage': 'quorum.lost',
    'TopodQuorumAtRisk': 'quorum.thin', 'TopodSlowDisk': 'disk.slow',
    'TopodNoDiskSpace': 'disk.full', 'TopodFollowerLags': 'server.lags',
    'TopodPeerUnlinked': 'link.lost', 'TopodLeaderChanges': 'leader.changed',
    'TopodDiverged': 'diverged', 'TopodCheckpointOld': None, 'TopodStoreNearlyFull': None,
    'TopodFilesRunOut': 'files.short', 'TopodCertificateEnds': 'certificate.ends',
    'TopodRevocationListEnds': 'revocations.end', 'TopodSessionsLost': 'sessions.left',
    'TopodMemoryFull': 'memory.full', 'TopodMemoryHigh': 'memory.high',
    'TopodLockWait': 'lock.wait', 'TopodLockTimeouts': 'lock.wait',
    'TopodLockAbandoned': 'lock.abandoned',
    'TopodDiskLow': 'disk.low', 'TopodDataDirectoryLost': 'data.removed',
    'TopodBackupOld': 'backup.old', 'TopodHistoryInterrupted': 'history.failed',
    'TopodRestartWouldFail': 'start.at_risk', 'TopodFileDiffers': None,
    'TopodDuplicateServer': 'server.cloned', 'TopodClientCertificateExpires': 'certificate.ends',
    'TopodCaExpires': 'certificate.ends', 'TopodHandshakesRefused': 'connections.refused/tls',
    'TopodRequestsDenied': 'requests.denied', 'TopodRequestsTooLarge': 'requests.too_large',
    'TopodForeignServer': 'ensemble.differs', 'TopodRevocationMissing': 'revocations.differ',
    'TopodProxyDown': 'proxy.down', 'TopodProxyNoMember': 'proxy.unserved',
    'TopodProxyCellNotServed': 'proxy.unserved', 'TopodProxySessionsDisconnected': None,
    'TopodProxyRefusesClients': None, 'TopodProxyCertificateExpires': 'certificate.ends/proxy'}


def table():
    """By key: the ids that it explains."""
    source = re.sub(r'"\s+"', '', (CTL / 'doctor/causes.cc').read_text())
    for name, text in re.findall(r'std::string_view (k\w+) =\s+(".*");', source):
        source = re.sub(rf'\b{name}(?=[,}}])', text, source)
    rows = re.findall(rf'\{{{KEY}, k[A-Z]\w+,((?:\s*"[^"]*",?)+)\}}', source)
    return {key: ''.join(re.findall(r'"([^"]*)"', texts)[2:]).split() for key, texts in rows}


def alerts_of(matchers):
    matcher, = matchers
    return re.fullmatch(r'alertname =~? (\S+)', matcher)[1].split('|')


class Table(unittest.TestCase):

    def test_doctor_says_all_that_is_in_it_and_nothing_else(self):
        sources = [path for path in CTL.rglob('*.cc') if path.name != 'causes.cc'
                   and re.search('doctor/(causes|finders).h', path.read_text())]
        text = ''.join(path.read_text() for path in sources)
        self.assertEqual(set(table()) - set(re.findall(KEY, text)), set())
        said = re.findall(rf'\b(?:add(?!_option|_flag)\w*|finding_of)\(\s*{KEY}', text)
        self.assertEqual(set(said) - set(table()), set())

    def test_the_runbook_of_each_alert_is_a_heading_of_the_installed_manual(self):
        page = 'conf/docs/troubleshooting.md'
        headings = re.findall(r'^#+ (.+)$', (REPOSITORY / page).read_text(), re.MULTILINE)
        alerts = yaml.safe_load((PROMETHEUS / 'topod_alerts.yml').read_text())['groups'][0]['rules']
        for rule in alerts:
            self.assertIn(rule['alert'], headings)
            self.assertEqual(rule['annotations']['runbook_url'],
                             f'file:///usr/share/doc/topod/{page}#{rule["alert"].lower()}')

    def test_the_manual_has_each_id(self):
        manual = (DOCS / 'topoctl.md').read_text()
        listed = set()
        for first, more in re.findall(r'`([a-z]+(?:\.[a-z_]+)?)`((?:, `\.[a-z_]+`)*)',
                                      manual.partition('| ids |')[2].partition('\n\n')[0]):
            listed |= {first} | {first.split('.')[0] + end for end in re.findall(r'\.\w+', more)}
        ids = {key.split('/')[0] for key in table()}
        self.assertEqual({one for one in listed if '.' in one or one in ids}, ids)

    def test_the_manual_has_a_runbook_for_each_alert(self):
        alerts = yaml.safe_load((PROMETHEUS / 'topod_alerts.yml').read_text())['groups'][0]['rules']
        runbooks = re.findall(r'^### (Topod\w+)$', (DOCS / 'troubleshooting.md').read_text(), re.M)
        self.assertCountEqual(runbooks, [rule['alert'] for rule in alerts])

    def test_an_alert_holds_back_what_its_cause_explains_but_a_ticket_no_page(self):
        alerts = yaml.safe_load((PROMETHEUS / 'topod_alerts.yml').read_text())['groups'][0]['rules']
        pages = {rule['alert']: rule['labels']['severity'] == 'page' for rule in alerts}
        self.assertEqual(set(pages), set(CAUSES))
        explains = table()
        wanted = {(source, target) for source in CAUSES for target in CAUSES
                  if source != target and CAUSES[source]
                  and CAUSES[target] in explains[CAUSES[source]] and pages[source] >= pages[target]}
        rules = yaml.safe_load((PROMETHEUS / 'topod_inhibit_rules.yml').read_text())
        self.assertEqual({(source, target) for rule in rules['inhibit_rules']
                          for source in alerts_of(rule['source_matchers'])
                          for target in alerts_of(rule['target_matchers'])}, wanted)
        self.assertTrue(all('ensemble' in rule['equal'] for rule in rules['inhibit_rules']))
