"""A topod with an open port for test clients, and a TLS port for an administrator's topoctl."""

from local_certificates import Authority

from .server import LOOPBACK, Topod, free_port


class AdministeredTopod(Topod):

    def __init__(self, *arguments, **named):
        super().__init__(*arguments, **named)
        self.authority = Authority(self.folder / 'keys')
        self.admin = self.authority.issue('admin')
        self.secure_port = free_port()
        self.config |= {'secureClientPort': self.secure_port, 'secureClientPortAddress': LOOPBACK,
                        'ssl.keyStore.location': self.authority.issue('server').both,
                        'ssl.trustStore.location': self.authority.certificate,
                        'X509AuthenticationProvider.superUser': 'CN=admin'}

    def remote(self, port=None):
        """The options with which topoctl reads the history over the network."""
        return ('--servers', f'{LOOPBACK}:{port or self.secure_port}',
                '--tls-ca', self.authority.certificate, '--tls-cert', self.admin.both)
