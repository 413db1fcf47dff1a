"""Four real clients behind a proxy, which reaches three members over TLS. This needs root.

Each *holder* takes a lock below /held, watches /watched, and writes below /written without a pause.
It prints `seen VALUE` for its watch, and `call SECONDS true|false` for each call. At any disconnect
it prints `lost WHY` and ends, as Vitess's zk2 would give up its session.
"""

import contextlib
import pathlib
import subprocess
import sys
import tempfile
import threading
import time

from go_client.build import GoProgram
from harness.awaiting import await_that
from harness.network import Network, NetworkEnsemble
from harness.proxy import Proxy
from harness.wire import WireClient
from local_certificates import Authority
from locks import java

HERE = pathlib.Path(__file__).parent
MEMBERS, SECURE_PORT = 3, 2281
NAMES = ('go', 'etcd', 'curator', 'kazoo')


class Holder:

    def __init__(self, name, command):
        self.name, self.seen, self.lost = name, None, None
        self.calls = self.failed_calls = 0
        self.longest_call = self.longest_gap = 0.0
        self._seen_at = None
        self._process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True,
                                         stderr=subprocess.DEVNULL)
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self):
        for line in self._process.stdout:
            kind, _, rest = line.strip().partition(' ')
            if kind == 'seen':
                now = time.monotonic()
                self.longest_gap = max(self.longest_gap, now - (self._seen_at or now))
                self.seen, self._seen_at = int(rest), now
            elif kind == 'call':
                seconds, has_succeeded = rest.split()
                self.longest_call = max(self.longest_call, float(seconds))
                self.calls += has_succeeded == 'true'
                self.failed_calls += has_succeeded != 'true'
            elif kind == 'lost':
                self.lost = rest
        self.lost = self.lost or 'the program has ended'

    def reset(self):
        self.failed_calls, self.longest_call, self.longest_gap = 0, 0.0, 0.0
        self._seen_at = time.monotonic()

    def close(self):
        self._process.kill()
        self._process.wait()
        self._reader.join()
        self._process.stdout.close()


class Scene(contextlib.ExitStack):
    """The holders and the proxy share the fourth network namespace."""

    def start(self, config=None):
        authority = Authority(pathlib.Path(self.enter_context(tempfile.TemporaryDirectory())))
        hosts = [Network.address(number) for number in range(1, MEMBERS + 1)]
        keys = authority.issue('member', names=tuple(f'IP:{host}' for host in hosts))
        secure = {'secureClientPort': SECURE_PORT, 'ssl.keyStore.location': keys.both,
                  'ssl.trustStore.location': authority.certificate, 'ssl.clientAuth': 'need'}
        self.ensemble = self.enter_context(
            NetworkEnsemble(MEMBERS, secure | (config or {}), lambda count: Network(count + 1)))
        inside = ('ip', 'netns', 'exec', self.ensemble.network.name(MEMBERS + 1))
        # The proxy is given one member, and must learn the others.
        self.proxy = self.enter_context(Proxy(
            f'{hosts[0]}:{SECURE_PORT}', '--tls-ca', authority.certificate,
            '--tls-cert', authority.issue('vitess').both, prefix=inside))
        with WireClient(self.ensemble[1]) as client:
            for path in ('/held', '/written', *(f'/written/{name}' for name in NAMES)):
                client.create(path)
            client.create('/watched', b'0')
            client.close_session()
        self.value = 0
        program = GoProgram(HERE / 'holder')
        self.callback(program.remove)
        commands = ([program.path, 'zk'], [program.path, 'etcd'], java.command('Holder'),
                    [sys.executable, HERE / 'kazoo_holder.py'])
        self.holders = [Holder(name, [*inside, *command, self.proxy.address])
                        for name, command in zip(NAMES, commands)]
        for holder in self.holders:
            self.callback(holder.close)
        self.await_progress()
        return self

    def used_member(self):
        return self.ensemble[int(self.proxy.member().split(':')[0].split('.')[-1])]

    def change_watched(self, member):
        with WireClient(member) as client:
            self.value += 1
            client.set_data('/watched', b'%d' % self.value)
            client.close_session()

    def await_progress(self):
        """Until each holder has seen the current value and made further calls, or is lost."""
        value = self.value
        for holder in self.holders:
            enough = holder.calls + 5
            await_that(lambda: holder.lost or (holder.calls >= enough and holder.seen is not None
                                               and holder.seen >= value),
                       lambda: f'{holder.name} goes on: {self.proxy.log_text()[-2000:]}')

    def locks(self, member):
        """The paths of the held locks, which differ if one was lost and taken again."""
        with WireClient(member) as client:
            client.sync()
            paths = [f'/held/{name}/{child}' for name in sorted(client.get_children('/held'))
                     for child in client.get_children(f'/held/{name}')]
            client.close_session()
        return paths

    @contextlib.contextmanager
    def failure(self, kind, member):
        begin, end = {
            'silent': (lambda: self.ensemble.network.unplug(member.number),
                       lambda: self.ensemble.network.plug(member.number)),
            'frozen': (member.pause, member.resume),
            'killed': (member.kill, member.start),
            'stopped': (member.stop, member.start),
        }[kind]
        begin()
        yield
        end()
        self.ensemble.await_all_serve()
        self.ensemble.await_links()
