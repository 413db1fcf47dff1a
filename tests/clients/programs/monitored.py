"""Checks that healthy programs raise no alert of the shipped rules, and no warning of doctor."""

import contextlib
import json

from harness.awaiting import await_that
from harness.server import LOOPBACK
from monitoring.test_new_ensemble import POLL_S, PrometheusAsPrinted
from monitoring.test_prometheus import RULES
from topoctl.tool import OF_THE_MACHINE as FINDINGS_OF_THE_MACHINE

# A test machine that is busy or has a full disk raises these.
ALERTS_OF_THE_MACHINE = {'TopodSlowDisk', 'TopodDiskLow', 'TopodStarved', 'TopodSlowWrites',
                         'TopodWriteOutage', 'TopodProxyStalls', 'TopodRepeatedStalls'}
# The lock alerts fire only after minutes, but these gauges grow from the first moment.
LOCK_AGES = '{__name__=~"topod_lock_longest_(wait|hold)_seconds"}'


def scrape_configs(case):
    text = case.members[0].tool('client', 'prometheus', '--read-only', '--out', case.folder,
                                '-o', 'json').json['prometheus'] + '\n'
    if case.proxy:
        job = {'job_name': 'topod-proxy',
               'static_configs': [{'targets': [f'{LOOPBACK}:{case.proxy.metrics_port}']}]}
        text += f'  - {json.dumps(job)}\n'
    return text


def await_scrapes(case, prometheus):
    targets = len(case.members) + bool(case.proxy)
    await_that(lambda: len(prometheus.query('up == 1')) == targets,
               lambda: f'all targets are scraped: {prometheus.ask("targets")}', poll_s=POLL_S)
    now = await_that(lambda: prometheus.query('vector(time())'), 'Prometheus answers')[0][1]
    await_that(lambda: len(prometheus.query(f'timestamp(up) > {now} and up == 1')) == targets,
               'all targets are scraped again', poll_s=POLL_S)


def doctors_warnings(member):
    findings = member.tool('doctor', '-o', 'json', code=None).json
    return [one for one in findings if one['severity'] in ('problem', 'warning')
            and one['id'] not in FINDINGS_OF_THE_MACHINE]


@contextlib.contextmanager
def silence(case):
    """Prometheus monitors the ensemble of an EnsembleCase. Afterwards nothing may be reported.

    Yields a function that restarts each member in turn.
    """
    def restart_members():
        # Prometheus must see each counter before a restart resets it.
        for member in case.members:
            await_scrapes(case, prometheus)
            member.tool('member', 'restart')

    def alerts():
        return prometheus.alerts() - ALERTS_OF_THE_MACHINE

    with contextlib.closing(PrometheusAsPrinted(scrape_configs(case), RULES)) as prometheus:
        await_scrapes(case, prometheus)
        yield restart_members
        await_scrapes(case, prometheus)
        # An alert may be pending while a member restarts. One that counts events lasts for minutes.
        await_that(lambda: not alerts(), lambda: f'no alert is left: {prometheus.ask("alerts")}')
        ages = await_that(lambda: prometheus.query(LOCK_AGES), 'the lock metrics have samples')
        case.assertEqual([labels for labels, age in ages if age > 0], [])
    for member in case.members:
        case.assertEqual(doctors_warnings(member), [])
