"""Certificates for servers and clients on this machine, made with openssl: keys on P-256, signed by
a CA of their own. For trying things out and for tests; the keys are protected by file modes alone.
"""

import dataclasses
import pathlib
import ssl
import subprocess
from collections.abc import Iterator

LOCAL_NAMES = ('DNS:localhost', 'IP:127.0.0.1', 'IP:::1')


@dataclasses.dataclass(frozen=True)
class Certificate:
    """The files of one certificate."""

    certificate: pathlib.Path  # PEM
    key: pathlib.Path  # PEM
    both: pathlib.Path  # key, certificate and CA in one file, as servers of ZooKeeper take it
    store: pathlib.Path  # the same in PKCS12
    password: str  # of the store


class Authority:
    """A CA in a folder of its own; `certificate` is what others are told to trust."""

    def __init__(self, folder: pathlib.Path, name: str = 'local CA') -> None:
        self.folder = folder
        folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        self.certificate = folder / 'ca.pem'
        self._key = folder / 'ca.key'
        if self.certificate.exists():
            return
        _make_key(self._key)
        _openssl('req', '-x509', '-new', '-key', self._key, '-subj', f'/CN={name}', '-days', '3650',
                 '-addext', 'keyUsage=critical,keyCertSign,cRLSign', '-out', self.certificate)

    def issue(self, name: str, subject: str = '', names: tuple[str, ...] = LOCAL_NAMES,
              days: int = 365, usage: str = 'serverAuth,clientAuth',
              password: str = 'changeit') -> Certificate:
        """Files called `name`. `subject` as openssl takes it, /O=Shop/CN=vtctld (else the name as
        CN); with 0 `days` it has expired.
        """
        key, request = self.folder / f'{name}.key', self.folder / f'{name}.csr'
        made, extensions = self.folder / f'{name}.pem', self.folder / f'{name}.ext'
        both, store = self.folder / f'{name}.both.pem', self.folder / f'{name}.p12'
        _make_key(key)
        _openssl('req', '-new', '-utf8', '-key', key, '-subj', subject or f'/CN={name}',
                 '-out', request)
        lines = [f'extendedKeyUsage={usage}'] if usage else []
        if names:
            lines.append(f'subjectAltName={",".join(names)}')
        extensions.write_text('\n'.join(lines) + '\n')
        _openssl('x509', '-req', '-in', request, '-CA', self.certificate, '-CAkey', self._key,
                 '-CAcreateserial', '-days', days, '-extfile', extensions, '-out', made)
        both.touch(mode=0o600)
        both.write_text(key.read_text() + made.read_text() + self.certificate.read_text())
        _openssl('pkcs12', '-export', '-in', both, '-out', store, '-passout', f'pass:{password}')
        request.unlink()
        extensions.unlink()
        return Certificate(made, key, both, store, password)


class EnsembleKeys:
    """What members of local ensembles and who speaks with them need for TLS, in one folder. Made
    when it is first asked for.
    """

    def __init__(self, folder: pathlib.Path) -> None:
        self.ca = folder / 'ca.pem'
        self.certificate = folder / 'operator.pem'
        self.key = folder / 'operator.key'
        self._members = folder / 'members.both.pem'
        if not self._members.exists():
            authority = Authority(folder)
            authority.issue('operator')
            authority.issue('members')

    def settings(self) -> Iterator[str]:
        """Lines for every zoo.cfg: nobody is let in without a certificate of this CA."""
        for family in ('ssl', 'ssl.quorum'):
            yield f'{family}.keyStore.location={self._members}'
            yield f'{family}.trustStore.location={self.ca}'
        yield 'ssl.clientAuth=need'
        yield 'sslQuorum=true'

    def topoctl(self) -> dict[str, str]:
        """Its options without their dashes, which are also keys of its configuration file."""
        return {'tls-ca': str(self.ca), 'tls-cert': str(self.certificate),
                'tls-key': str(self.key)}

    def context(self) -> ssl.SSLContext:
        """For Python's own connections to a member."""
        context = ssl.create_default_context(cafile=str(self.ca))
        context.load_cert_chain(self.certificate, self.key)
        return context


def _make_key(path: pathlib.Path) -> None:
    path.touch(mode=0o600)
    _openssl('genpkey', '-algorithm', 'EC', '-pkeyopt', 'ec_paramgen_curve:P-256', '-out', path)


def _openssl(*arguments: object) -> None:
    done = subprocess.run(['openssl', *map(str, arguments)], stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f'openssl {arguments[0]} failed: {done.stderr.strip()}')
