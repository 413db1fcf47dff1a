"""Members that serve metrics and the HTTP status, and a client of the latter."""

import http.client
import json
import time

from harness.server import LOOPBACK, START_DEADLINE, free_ports
from harness.slow_disk import SlowDiskMember

# What is said in the place of an answer if the server's loop has not answered for 0.9 s, or 3 s.
STATUS_WITHOUT_LOOP = 'the event loop is not responding\n'
METRICS_WITHOUT_LOOP = '\ntopod_loop_answered 0\n'


class MonitoredMember(SlowDiskMember):
    """A member with a port for Prometheus and one for the HTTP status."""

    def __init__(self, *arguments, **named):
        super().__init__(*arguments, **named)
        self.metrics_port, self.status_port = free_ports(2)
        self.config |= {'metricsProvider.httpPort': self.metrics_port,
                        'metricsProvider.httpHost': LOOPBACK,
                        'admin.serverPort': self.status_port}

    @property
    def metrics_address(self):
        return f'{LOOPBACK}:{self.metrics_port}'


def once_loop_answers(ask, is_without_loop):
    """What `ask` gets. It is called again if the machine has held up the server's loop."""
    give_up = time.monotonic() + START_DEADLINE
    while is_without_loop(answer := ask()) and time.monotonic() < give_up:
        pass  # each question has waited for long enough
    return answer


def get(port, path, method='GET'):
    """The status and the text of an answer, for which the server's loop was asked."""
    return once_loop_answers(
        lambda: ask_once(port, path, method),
        lambda answer: answer[1] == STATUS_WITHOUT_LOOP or METRICS_WITHOUT_LOOP in answer[1])


def ask_once(port, path, method):
    connection = http.client.HTTPConnection(LOOPBACK, port, timeout=60)
    try:
        connection.request(method, path)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    finally:
        connection.close()


def command(member, name):
    """What a command of the HTTP status tells, decoded."""
    status, text = get(member.status_port, f'/commands/{name}')
    if status != 200:
        raise AssertionError(f'{name}: {status}: {text}')
    return json.loads(text)


def metrics(member):
    """The metrics of a member: value by name and labels, as they stand in its text."""
    status, text = get(member.metrics_port, '/metrics')
    if status != 200:
        raise AssertionError(f'/metrics: {status}')
    lines = (line.rsplit(' ', 1) for line in text.splitlines() if not line.startswith('#'))
    return {name: float(value) for name, value in lines}
