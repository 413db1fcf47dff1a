"""Faults of a local deployment. Each is a context manager that repairs its fault at the end."""

import contextlib
import re
import signal

from harness.server import LOOPBACK
from local_processes import send_signal, start


def member_in_use(deployment, ensemble):
    """The member to which the proxy sends Vitess's requests."""
    port = re.findall(rf'using a member cell={ensemble} address={LOOPBACK}:(\d+)',
                      deployment.table['proxy'].log_text())[-1]
    return next(one for one in deployment.members(ensemble) if one.port == int(port))


@contextlib.contextmanager
def killed(*processes):
    for process in processes:
        process.end()
    try:
        yield
    finally:
        start(*processes)


@contextlib.contextmanager
def frozen(*processes):
    for process in processes:
        process.pause()
    try:
        yield
    finally:
        for process in processes:
            send_signal(process.pids(), signal.SIGCONT)


def cut_off(table, cell):
    """All processes of the cell go silent, and none of their connections is closed."""
    return frozen(*(process for process in table.named() if process.cell == cell))


def await_members(deployment, ensemble):
    deployment.topoctl('--servers', deployment.servers(ensemble), *deployment.credentials(),
                       'status', '--wait')


def restart_in_turn(deployment, ensemble):
    for member in deployment.members(ensemble):
        member.end(signal.SIGTERM)
        start(member)
        await_members(deployment, ensemble)
