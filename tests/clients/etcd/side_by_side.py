"""The same calls to topod and to etcd, with responses that can be compared."""

import contextlib
import http.client
import json
import unittest

from harness.server import Topod

from .serving import CurrentEtcd, JsonCall, await_writes, encoded, etcdctl
from .test_history import CONFIG

IDENTITIES = ('cluster_id', 'member_id', 'raft_term')


class Side:
    """One server. Each of its revisions is named for the step after which it was first seen."""

    def __init__(self, server):
        self.address = server.address
        self._names = {}
        self._steps = 0
        self.end_step()

    def end_step(self):
        self.revision = JsonCall(self.address, '/kv/range',
                                 key=encoded('/')).answer()['header']['revision']
        self._names.setdefault(self.revision, f'step {self._steps}')
        self._steps += 1

    def comparable(self, value, name=''):
        if isinstance(value, dict):
            return {key: self.comparable(inner, key) for key, inner in value.items()}
        if isinstance(value, list):
            return [self.comparable(inner) for inner in value]
        if name in IDENTITIES:
            return type(value).__name__
        return self._names.get(str(value), value) if name.endswith('revision') else value

    def send(self, method, path, body=None, lines=None):
        """Returns the status and the lines of the body; of an open stream, so many `lines`."""
        with contextlib.closing(http.client.HTTPConnection(self.address, timeout=180)) as link:
            # On a persistent connection, etcd drops the unread requests at its first response.
            link.request(method, path, body, {'Connection': 'close'} if lines else {})
            with link.getresponse() as response:
                texts = ([response.readline() for _ in range(lines)] if lines
                         else response.read().splitlines())
        self.end_step()
        return response.status, [text.decode() for text in texts]

    def call(self, path, request):
        """Returns the status and the response. An error loses the field that etcd 3.6 dropped."""
        status, (line,) = self.send('POST', f'/v3{path}', json.dumps(request))
        response = self.comparable(json.loads(line))
        if status != 200 and response.get('error') == response['message']:
            del response['error']
        return status, response

    def watch(self, requests, count):
        """Returns `count` responses. etcd keeps their order only for each watch id."""
        _, lines = self.send('POST', '/v3/watch', ''.join(map(json.dumps, requests)), count)
        return sorted((self.comparable(json.loads(line)['result']) for line in lines),
                      key=lambda response: int(response.get('watch_id', 0)))

    def run(self, *words):
        """Returns what etcdctl prints as JSON, or the last line of its error."""
        done = etcdctl(self.address, '--write-out=json', *words)
        self.end_step()
        if done.returncode:
            return done.stderr.splitlines()[-1]
        return [self.comparable(json.loads(line)) for line in done.stdout.splitlines()]


class SideBySide(unittest.TestCase):
    """The tests of a class share one topod and one etcd."""

    maxDiff = None

    @classmethod
    def setUpClass(cls):
        topod = cls.enterClassContext(Topod(config=CONFIG))
        await_writes([topod])
        cls.topod, cls.etcd = Side(topod), Side(cls.enterClassContext(CurrentEtcd()))

    def both(self, ask):
        """Returns the answer of topod and that of etcd."""
        return ask(self.topod), ask(self.etcd)

    def calls(self, path, **request):
        return self.both(lambda side: side.call(path, request))

    def assert_same(self, what, ask):
        with self.subTest(str(what)[:200]):
            self.assertEqual(*self.both(ask))

    def assert_same_call(self, path, **request):
        self.assert_same((path, request), lambda side: side.call(path, request))

    def assert_statuses(self, ours, theirs, path, **request):
        """Pins a difference: each side's HTTP status, and then the message of an error."""
        with self.subTest(str((path, request))[:200]):
            self.assertEqual([f'{status} {response.get("message", "")}'.strip()
                              for status, response in self.calls(path, **request)], [ours, theirs])
