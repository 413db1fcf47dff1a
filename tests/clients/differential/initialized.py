"""An ensemble from `topoctl init` in the place of one server, for clients that speak no TLS."""

import contextlib
import pathlib
import ssl
import tempfile

from harness.proxy import Proxy
from harness.server import LOOPBACK
from harness.tls_forwarder import Forwarder
from joining.machines import Machine

CLIENT = 'app'


class Initialized:
    """Three members. Clients reach the last one through a forwarder that has a certificate.

    `config` is added to what `init` writes.
    """

    host = LOOPBACK
    is_apache = False

    def __init__(self, config):
        self._settings = ''.join(f'{key}={value}\n' for key, value in config.items())
        self._stack = contextlib.ExitStack()
        self.machines = []
        self.port = None

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.close()

    @property
    def address(self):
        return f'{self.host}:{self.port}'

    def start(self):
        with contextlib.ExitStack() as stack:
            folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix='init-')))
            self.machines = [stack.enter_context(contextlib.closing(Machine(folder / name)))
                             for name in 'abc']
            first, *others = self.machines
            line = first.init()
            for machine in others:
                machine.join(line)
            first.tool('client', CLIENT, '--out', folder / CLIENT)
            for machine in self.machines:
                machine.config.write_text(machine.config.read_text() + self._settings)
            self._restart_members()
            self.port = self._open_entrance(stack, folder / CLIENT / 'ca.pem',
                                            folder / CLIENT / f'{CLIENT}.pem')
            self._stack = stack.pop_all()
        return self

    def _open_entrance(self, stack, authority, certificate):
        context = ssl.create_default_context(cafile=authority)
        context.load_cert_chain(certificate)
        forwarder = Forwarder(context, (LOOPBACK, self.machines[-1].port))
        return stack.enter_context(contextlib.closing(forwarder)).port

    def restart(self, graceful=True):
        """The members are always killed."""
        self._restart_members()

    def _restart_members(self):
        for machine in self.machines:
            machine.kill()
        for machine in self.machines:
            machine.start()
        for machine in self.machines:
            machine.await_serving()

    def close(self):
        self._stack.close()


class InitializedBehindProxy(Initialized):
    """Clients reach the ensemble through `topoctl proxy`."""

    def _open_entrance(self, stack, authority, certificate):
        self._proxy = Proxy(','.join(machine.address for machine in self.machines),
                            '--tls-ca', authority, '--tls-cert', certificate)
        return stack.enter_context(self._proxy).port

    def restart(self, graceful=True):
        """The proxy stops too, so that its clients lose their connections."""
        self._proxy.stop()
        super().restart(graceful)
        self._proxy.start()
