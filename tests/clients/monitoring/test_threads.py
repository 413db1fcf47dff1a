"""Every thread of the server has a name, as `top -H` shows it."""

import contextlib
import pathlib
import tempfile
import unittest

from harness.awaiting import await_that
from harness.ensemble import Ensemble
from harness.server import LOOPBACK, free_ports
from local_certificates import Authority

EXPECTED = {'archiver', 'audit', 'config-reloader', 'housekeeper', 'http', 'http-handler',
            'key-reloader', 'recorder', 'resolver', 'snapshot-recv', 'snapshot-send',
            'store', 'tls-handshake', 'wal-reader', 'wal-writer'}


def thread_names(pid):
    names = {}
    for task in pathlib.Path(f'/proc/{pid}/task').iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # It has just exited.
            names[int(task.name)] = (task / 'comm').read_text().strip()
    return names


class ThreadsTest(unittest.TestCase):

    def test_only_the_main_thread_is_called_topod(self):
        authority = Authority(pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / 'ca')
        ensemble = Ensemble(3)
        self.addCleanup(ensemble.close)
        for member in ensemble.members:  # Host names make the members use their resolver.
            member.config |= {key: value.replace(LOOPBACK, 'localhost', 1)
                              for key, value in member.config.items() if key.startswith('server.')}
        server = ensemble.members[0]
        secure_port, status_port = free_ports(2)
        server.config |= {'secureClientPort': secure_port, 'secureClientPortAddress': LOOPBACK,
                          'ssl.keyStore.location': authority.issue('server').both,
                          'ssl.clientAuth': 'none',
                          'admin.serverPort': status_port, 'audit.enable': 'true'}
        ensemble.start()
        pid = server.process.pid
        # The thread sanitizer starts one unnamed thread of its own.
        unnamed = 2 if b'__tsan_init' in pathlib.Path(f'/proc/{pid}/exe').read_bytes() else 1

        def all_named():
            names = list(thread_names(pid).values())
            return EXPECTED.issubset(names) and names.count('topod') == unnamed

        await_that(all_named, lambda: f'every thread has a name: {thread_names(pid)}')
        self.assertEqual(thread_names(pid)[pid], 'topod')
        self.assertEqual(server.stop(), 0)
