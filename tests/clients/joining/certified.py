"""A client that reaches a machine's client port with one certificate, by any protocol."""

import socket
import ssl

from etcd.transports import METHODS, OK, GrpcCall, JsonCall
from harness.server import LOOPBACK
from harness.wire import WireClient

GRPC, JSON = 'gRPC', 'JSON'


def transports_of(method):
    return [GRPC] * bool(METHODS[method].path) + [JSON] * bool(METHODS[method].route)


class Certified:
    """`certificate` is a file that also has the key, or None."""

    host = LOOPBACK

    def __init__(self, machine, ca, certificate):
        self.port = machine.port
        self.context, self._http2 = (ssl.create_default_context(cafile=ca) for _ in range(2))
        self._http2.set_alpn_protocols(['h2'])
        for context in (self.context, self._http2) if certificate else ():
            context.load_cert_chain(certificate)

    @classmethod
    def issued(cls, case, machine, name, *options):
        """Runs `topoctl client` for a `MachinesCase`."""
        files = case.files(machine, name, *options)
        return cls(machine, files / 'ca.pem', files / f'{name}.pem')

    def new_socket(self):
        return self.context.wrap_socket(socket.socket(), server_hostname=self.host)

    def session(self, **arguments):
        return WireClient(self, **arguments)

    def open(self, transport, method, *requests):
        if transport == GRPC:
            return GrpcCall(self.host, self.port, self._http2, method, *requests)
        return JsonCall(self.host, self.port, self.context, method, *requests)

    def call(self, method, **request):
        """Returns the response of a unary call, which must succeed."""
        with self.open(GRPC, method, request) as call:
            responses = list(call)
            assert call.code == OK, f'{method} failed: {call.text}'
            return responses[0]
