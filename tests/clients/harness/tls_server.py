"""A topod that serves TLS alone, for tests whose clients speak none: VIA=tls in the environment.

They reach it through a `Forwarder`. It asks for no certificates, so that they are whom they would
be without TLS.
"""

import os
import ssl

from .proxy import TopodBehindProxy
from .server import LOOPBACK, Topod
from .tls_forwarder import Forwarder
from local_certificates import Authority


class TopodWithTls(Topod):
    """`port` is that of the forwarder; it stays the same when the server starts again."""

    def __init__(self, *arguments, **named):
        super().__init__(*arguments, **named)
        authority = Authority(self.folder / 'keys')
        self.config |= {'secureClientPortAddress': LOOPBACK, 'ssl.clientAuth': 'none',
                        'ssl.keyStore.location': authority.issue('server').both}
        context = ssl.create_default_context(cafile=str(authority.certificate))
        self._secure_port = None
        self._forwarder = Forwarder(context, None)

    def _prepare(self):
        self.port = self._secure_port
        return super()._prepare()

    def _write_config(self, keys):
        port = keys.pop('clientPort')
        return super()._write_config(keys | {'secureClientPort': port})

    def _serves(self):
        if not super()._serves():
            return False
        self._secure_port = self.port
        self._forwarder.address = (self.host, self._secure_port)
        self.port = self._forwarder.port
        return True

    @property
    def own_port(self):
        return self._secure_port

    def seen_port(self, port):
        return self._forwarder.ports[port]

    def close(self):
        super().close()
        self._forwarder.close()


def chosen_topod(**arguments):
    """A single server, with TLS or a proxy if the tests are to go through one."""
    kinds = {'tls': TopodWithTls, 'proxy': TopodBehindProxy}
    return kinds.get(os.environ.get('VIA'), Topod)(**arguments)
