"""Files of keys that change while the server runs."""

import signal

from .secure_case import SecureCase


class Changes(SecureCase):

    def shown_name(self):
        """The common name of the certificate that the server shows."""
        client = self.certificates.client
        context = self.context(client.certificate, client.key)
        with self.plain() as connection:
            with context.wrap_socket(connection, server_hostname='localhost') as secure:
                return dict(part[0] for part in secure.getpeercert()['subject'])['commonName']

    def replace(self, text):
        """Puts another file in the place of the server's keys, as a whole, and tells the server."""
        place = self.certificates.server.both
        made = place.with_suffix('.new')
        made.touch(mode=0o600)
        made.write_text(text)
        made.rename(place)
        self.server.process.send_signal(signal.SIGHUP)

    def test_new_keys_are_shown_and_broken_ones_are_not(self):
        self.assertEqual(self.shown_name(), 'server')
        renewed = self.certificates.authority.issue('renewed', days=6)
        self.replace(renewed.both.read_text())
        self.wait_for_log('loaded new TLS keys')
        self.wait_for_log('a certificate expires soon', 'port=client')
        self.assertEqual(self.shown_name(), 'renewed')
        self.replace('no key at all')
        self.wait_for_log('cannot load the new TLS keys; the old ones stay in use')
        self.assertEqual(self.shown_name(), 'renewed')
