"""`topoctl proxy` as a server for tests, and a topod behind one: VIA=proxy in the environment."""

import os
import re
import urllib.request

from .server import LOOPBACK, Server, Topod, free_ports, topod_binary


class Proxy(Server):
    """`options` are those of the command. `prefix` runs it, for example in a namespace."""

    name = 'proxy'

    def __init__(self, servers, *options, prefix=()):
        super().__init__()
        self.port, self.metrics_port = free_ports(2)
        self.servers, self.options, self.prefix = servers, options, prefix
        self._starts = 0

    def _prepare(self):
        self._starts += 1
        command = [*self.prefix, topod_binary().parents[1] / 'tools/ctl/topoctl', 'proxy',
                   '--servers', self.servers, '--listen', self.address,
                   '--metrics', f'{LOOPBACK}:{self.metrics_port}', *self.options]
        return list(map(str, command)), {**os.environ, 'XDG_CACHE_HOME': str(self.data_dir)}

    def _serves(self):
        return self.log_text().count('proxy: started') == self._starts

    def member(self, cell='global'):
        """The address of the member in use, or None."""
        chosen = re.findall(rf'using a member cell={cell} address=(\S+)', self.log_text())
        return chosen[-1] if chosen else None

    def metric(self, name, cell='global', **labels):
        with urllib.request.urlopen(f'http://{LOOPBACK}:{self.metrics_port}/metrics') as page:
            text = page.read().decode()
        pairs = ','.join(f'{key}="{value}"' for key, value in {'cell': cell, **labels}.items())
        series = f'{name}{{{pairs}}}' if cell else name
        found = re.search(rf'^topod_proxy_{series} (\S+)$', text, re.MULTILINE)
        return float(found[1]) if found else None


class TopodBehindProxy(Topod):
    """`port` is that of the proxy. The proxy stops with the server, so that clients see that."""

    def __init__(self, *arguments, **named):
        super().__init__(*arguments, **named)
        self._proxy = Proxy(None)
        self._own_port = None

    def _prepare(self):
        self.port = self._own_port
        return super()._prepare()

    def _serves(self):
        if not super()._serves():
            return False
        self._own_port, self._proxy.servers = self.port, self.address
        self.port = self._proxy.start().port
        return True

    @property
    def own_port(self):
        return self._own_port

    def _end(self, signal_number):
        self._proxy.stop()
        return super()._end(signal_number)

    def close(self):
        super().close()
        self._proxy.close()
