"""The history of a `topoctl ui` that stays open while things happen to its server. No browser."""

import contextlib
import http.cookiejar
import json
import os
import re
import select
import shutil
import signal
import socket
import socketserver
import threading
import unittest
import urllib.error
import urllib.request

from etcd.serving import await_writes
from harness import records
from harness.administered import AdministeredTopod
from harness.awaiting import await_that
from harness.server import LOOPBACK
from harness.wire import WireClient
from topoctl.test_history import await_base, history_files
from topoctl.tool import DEADLINE

from .site import Site


class StallingRelay(socketserver.ThreadingTCPServer):
    """Drops what a server sends on a connection after the first 200 kB."""

    daemon_threads = True

    def __init__(self, port):
        super().__init__((LOOPBACK, 0), None)
        self.port, self.has_stalled = port, threading.Event()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def finish_request(self, client, _):
        with contextlib.suppress(OSError), \
                socket.create_connection((LOOPBACK, self.port)) as server:
            sources, received = [client, server], 0
            while data := (source := select.select(sources, [], [])[0][0]).recv(1 << 16):
                (server if source is client else client).sendall(data)
                received += len(data) if source is server else 0
                if received > 200_000:
                    sources = [client]
                    self.has_stalled.set()


class OpenPage(unittest.TestCase):

    def setUp(self):
        self.server = self.enterContext(AdministeredTopod())
        await_base(self.server)
        await_writes([self.server])

    def open(self, *options):
        self.site = Site(*map(str, options), env={})
        self.addCleanup(self.site.close)
        self.browser = urllib.request.build_opener(
            urllib.request.HTTPCookieProcessor(http.cookiejar.CookieJar()))
        self.browser.open(self.site.address).close()

    def timeline(self, since=3600):
        """Waits while the page has no session."""
        def answer():
            try:
                url = f'{self.site.base}/api/history?ensemble=global&path=/key&since={since}'
                with self.browser.open(url) as response:
                    return json.load(response)
            except urllib.error.HTTPError as error:
                with error:
                    self.assertEqual(error.code, 503, error.read())
        return await_that(answer, 'the page has a session')

    def values(self, **named):
        return [group['changes'][0]['lines'][-1] for group in self.timeline(**named)['groups']]

    def put(self, *values):
        with WireClient(self.server) as client:
            for value in values:
                if client.exchange(records.create('/key', value.encode())).err:
                    client.set_data('/key', value.encode())

    def downloaded(self, count):
        """The bytes of the last download, which has this number."""
        def sizes():
            return re.findall(r'sent the history .*bytes=(\d+)', self.server.log_text())
        await_that(lambda: len(sizes()) >= count, sizes)
        self.assertEqual(len(sizes()), count)
        return int(sizes()[-1])

    def test_further_questions_fetch_only_new_entries_also_across_a_gap(self):
        self.put('one')
        with WireClient(self.server) as client:
            client.create('/filler', os.urandom(500_000))
        self.server.restart()
        await_that(lambda: sum(log.stat().st_size for log in history_files(self.server, 'log'))
                   > 500_000, 'the entries are archived')
        self.server.stop()
        kept = self.server.folder / 'kept'
        shutil.move(self.server.data_dir / 'history', kept)
        self.server.config['historyDays'] = 0
        self.server.start()
        self.put('lost')
        self.server.stop()
        del self.server.config['historyDays']
        self.server.start()
        await_base(self.server)
        shutil.copytree(kept, self.server.data_dir / 'history', dirs_exist_ok=True)
        self.put('two')
        self.open(*self.server.remote())
        first = self.timeline()
        self.assertGreater(self.downloaded(1), 500_000)
        self.put('three')
        self.assertEqual(self.values(), ['+three', '+two', '+one'])
        self.assertLess(self.downloaded(2), 10_000)
        self.assertRegex(first['gaps'][0], 'the history has a gap')
        self.assertEqual(self.timeline()['gaps'], first['gaps'])
        self.assertEqual(self.values(since=0), ['+three', '+two', '+one'])

    def test_a_signal_ends_the_command_during_a_download(self):
        with WireClient(self.server) as client:
            client.delete(client.create('/filler', os.urandom(500_000)))
        relay = self.enterContext(StallingRelay(self.server.secure_port))
        self.addCleanup(relay.shutdown)
        self.open(*self.server.remote(relay.server_address[1]), '--request-timeout', 10 * DEADLINE)

        def ask():
            with contextlib.suppress(OSError):
                self.timeline()
        threading.Thread(target=ask, daemon=True).start()
        self.assertTrue(relay.has_stalled.wait(DEADLINE))
        self.assertEqual(self.site.close(), 128 + signal.SIGTERM)

    def test_a_reverted_disk_does_not_leave_its_old_future_on_the_page(self):
        for options in (('--servers', self.server.address), self.server.remote()):
            with self.subTest(options):
                self.put('common')
                self.server.stop()
                copy = self.server.folder / 'copy'
                shutil.copytree(self.server.data_dir, copy)
                self.server.start()
                self.open(*options)
                self.put('a1', 'a2')
                self.assertEqual(self.values()[:3], ['+a2', '+a1', '+common'])
                self.server.stop()
                shutil.rmtree(self.server.data_dir)
                copy.rename(self.server.data_dir)
                self.server.start()
                self.put(*(f'b{number}' for number in range(30)))
                self.assertEqual(self.values()[:31],
                                 [*(f'+b{number}' for number in range(29, -1, -1)), '+common'])
                self.site.close()
