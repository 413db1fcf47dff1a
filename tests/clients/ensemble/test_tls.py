"""Links between members inside TLS: with the secret alone, with certificates, and the ways there, during
which clients notice a reconnect at most."""

import shutil
import signal
import unittest

from harness.ensemble import Ensemble
from harness.wire import WireClient
from local_certificates import Authority
from tls.certificates import Certificates
from upgrade.roving import RovingWriter

from .writer import WINDOW, Writer

SECRET, NEXT_SECRET = 'the secret of them all', 'the one after it'
# More than a segment of the log, so that its beginning is no longer kept.
BIG_WRITES, BIG_BYTES = 80, 900_000
FIRST_SEGMENT = '0000000000000001.seg'


class TlsTest(unittest.TestCase):

    def make_ensemble(self, config=None):
        """Each member has a folder of its own for what it is given; nobody runs yet."""
        self.ensemble = Ensemble(3, config=config)
        self.addCleanup(self.ensemble.close)
        return self.ensemble.members

    @staticmethod
    def put(member, name, text):
        """A file of this member, replaced as a whole; its path."""
        path, made = member.folder / name, member.folder / f'{name}.new'
        made.touch(mode=0o600)
        made.write_text(text)
        made.rename(path)
        return path

    def put_secrets(self, member, secret, next_secret):
        return {'peerSecretFile': self.put(member, 'secret', secret),
                'peerSecretNextFile': self.put(member, 'next', next_secret)}

    def reload(self, change_files, line):
        """All members look at their files; returns when each has said that line once more.

        They look by themselves, too, every ten seconds: maybe before they are asked, and then they
        find nothing new when they are.
        """
        before = {member: member.log_text().count(line) for member in self.ensemble.members}
        change_files()
        for member in self.ensemble.members:
            member.process.send_signal(signal.SIGHUP)
        self.ensemble.await_that(
            lambda: all(member.log_text().count(line) > before[member] for member in before),
            f'all say: {line}')

    def links(self, member, tls):
        """How many links it has told of."""
        return sum('peer: linked ' in line and f'tls={tls}' in line
                   for line in member.log_text().splitlines())

    def start_writer(self, member):
        writer = Writer(member, f'/w{member.number}')
        self.addCleanup(writer.close)
        writer.start()
        return writer

    def await_progress(self, writer):
        wanted = writer.answered + 4 * WINDOW
        self.ensemble.await_that(lambda: writer.failure or writer.answered >= wanted,
                                 'writes are answered')
        if writer.failure:
            raise writer.failure

    def test_the_secret_alone_and_a_snapshot_for_a_wiped_disk(self):
        members = self.make_ensemble({'sslQuorum': 'true', 'logRetainBytes': 0,
                                      'checkpointIntervalMs': 100})
        for member in members:
            member.config |= self.put_secrets(member, SECRET, '')
        self.ensemble.start()
        leader = self.ensemble.leader()
        away, other = self.ensemble.others(leader)
        for member in members:
            self.assertEqual(self.links(member, 'false'), 0)
            self.assertGreater(self.links(member, 'true'), 0)
        with WireClient(leader) as client:
            client.create('/big')
            for _ in range(BIG_WRITES):
                client.set_data('/big', bytes(BIG_BYTES))
        away.kill()
        shutil.rmtree(away.data_dir)
        away.data_dir.mkdir()
        away.set_number(away.number)
        # Not before: a member that has fallen behind gets the tree, too, and its clients must go.
        self.ensemble.await_that(lambda: other.mode() and other.zxid() == leader.zxid(),
                                 'the other one has all')
        writer = self.start_writer(other)
        # Else it would get the whole history instead of the tree.
        self.ensemble.await_that(
            lambda: writer.failure or not any((member.data_dir / 'wal' / FIRST_SEGMENT).exists()
                                              for member in (leader, other)),
            'the log has lost its beginning')
        away.start()
        self.await_progress(writer)
        writer.finish()
        self.assertTrue(any('sending a snapshot' in member.log_text()
                            for member in (leader, other)))
        self.ensemble.await_that(lambda: len({member.zxid() for member in members}) == 1,
                                 'all are at the same transaction')
        self.assertEqual(len({member.figures()['znode_count'] for member in members}), 1)

    def test_revocation_lists_of_an_authority_below_another(self):
        certificates = Certificates()
        self.addCleanup(certificates.remove)
        below = certificates.authority_below('below')
        keys = {'keyStore.location': below.issue('member').both,
                'trustStore.location': certificates.ca,
                'crl': 'true', 'crlFile': certificates.list_of(below)}
        self.make_ensemble({'sslQuorum': 'true'} | {f'ssl.quorum.{key}': value
                                                    for key, value in keys.items()})
        self.ensemble.start()
        with WireClient(self.ensemble.leader()) as client:
            client.create('/written')

    def test_certificates_and_another_authority_without_a_restart(self):
        members = self.make_ensemble({'sslQuorum': 'true'})
        old, new = (Authority(members[0].folder / name, name) for name in ('old', 'new'))

        def issue(authority):
            for member in members:
                made = authority.issue(f'server{member.number}')
                self.put(member, 'keys.pem', made.both.read_text())

        def trust(*authorities):
            for member in members:
                self.put(member, 'trusted.pem',
                         ''.join(each.certificate.read_text() for each in authorities))

        issue(old)
        trust(old)
        for member in members:
            member.config |= {'ssl.quorum.keyStore.location': member.folder / 'keys.pem',
                              'ssl.quorum.trustStore.location': member.folder / 'trusted.pem'}
        self.ensemble.start()
        writer = self.start_writer(self.ensemble.leader())
        for step in (lambda: trust(old, new), lambda: issue(new)):
            self.reload(step, 'loaded new TLS keys port=quorum')
            self.await_progress(writer)
        links = {member: self.links(member, 'true') for member in members}
        self.reload(lambda: trust(new), 'loaded new TLS keys port=quorum')
        self.ensemble.await_that(
            lambda: all(self.links(member, 'true') >= links[member] + 2 for member in members),
            'each link has been made anew')
        self.ensemble.await_all_serve()
        self.await_progress(writer)
        writer.finish()

    def test_from_plain_to_tls_and_to_a_new_secret_under_a_writer(self):
        members = self.make_ensemble()
        for member in members:
            member.config |= self.put_secrets(member, SECRET, '')
        self.ensemble.start()
        writer = RovingWriter(members, '/writer')
        self.addCleanup(writer.close)
        writer.start()
        for ssl_quorum, port_unification in (('false', 'true'), ('true', 'true'), ('true', 'false')):
            for member in members:
                self.assertEqual(member.stop(), 0, member.log_text()[-2000:])
                member.config |= {'sslQuorum': ssl_quorum, 'portUnification': port_unification}
                member.start()
                writer.await_progress()
        for secrets in ((SECRET, NEXT_SECRET), (NEXT_SECRET, SECRET), (NEXT_SECRET, '')):
            self.reload(lambda now=secrets: [self.put_secrets(each, *now) for each in members],
                        'new secrets are in force')
        # Every link is made with it.
        for member in members:
            member.restart()
            writer.await_progress()
        writer.finish()
        for member in members:
            self.assertNotIn('do not have the same secret', member.log_text())
