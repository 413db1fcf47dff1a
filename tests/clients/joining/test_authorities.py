"""CAs that were made by openssl, and clocks that are wrong."""

import datetime
import glob
import os
import subprocess
import unittest
from unittest import mock

from harness.awaiting import await_log, await_that
from harness.server import LOOPBACK
from topoctl.tool import DEADLINE, run_tool

from .machines import MachinesCase

FAKETIME = glob.glob('/usr/lib/*/faketime/libfaketimeMT.so.1')
EC = ('ec', '-pkeyopt', 'ec_paramgen_curve:P-256')


def with_clock(**more):
    return {'LD_PRELOAD': FAKETIME[0], 'FAKETIME_DONT_FAKE_MONOTONIC': '1', 'NO_FAKE_STAT': '1',
            'ASAN_OPTIONS': 'verify_asan_link_order=0', **more}


class Authorities(MachinesCase):

    def authority(self, key=EC, *more, days=3650, subject='/CN=own', env=None):
        self._made += 1
        path = self.folder / f'authority{self._made}.pem'
        path.write_bytes(subprocess.run(
            ['openssl', 'req', '-x509', '-nodes', '-keyout', '-', '-subj', subject,
             '-days', str(days), '-newkey', *key, *more],
            env=os.environ | (env or {}), capture_output=True, check=True, timeout=DEADLINE).stdout)
        path.chmod(0o600)
        return path

    def await_access(self, machine, files):
        await_that(lambda: self.as_client(machine, files, 'ls', '/', code=None).code == 0,
                   'the client gets in')

    def test_each_kind_of_ca_signs_and_is_replaced(self):
        no_identifier = ('-addext', 'subjectKeyIdentifier=none',
                         '-addext', 'authorityKeyIdentifier=none')
        for authority in (self.authority(['ed25519']), self.authority(['ed448']),
                          self.authority(['rsa:2048']), self.authority(['rsa-pss']),
                          self.authority(EC, *no_identifier), self.authority(subject='/O=Shop')):
            with self.subTest(authority.name):
                machine = self.machine()
                machine.init('--authority', authority)
                old = self.files(machine, 'old')
                self.as_client(machine, old, 'ls', '/')
                machine.tool('rekey')
                self.await_access(machine, self.files(machine, 'new'))
                self.as_client(machine, old, 'ls', '/')
                machine.close()

    def test_a_client_is_valid_no_longer_than_its_ca(self):
        machine = self.machine()
        machine.init('--authority', self.authority(days=40))
        self.assertIn('expires with its CA',
                      machine.tool('client', 'app', '--out', self.folder).err)
        listed = machine.tool('client', '-o', 'json').json[0]['until']
        for name in ('app.pem', 'ca.pem'):
            end = subprocess.run(
                ['openssl', 'x509', '-noout', '-enddate', '-in', self.folder / name],
                capture_output=True, text=True, check=True, timeout=DEADLINE).stdout
            self.assertEqual(datetime.datetime.strptime(end, 'notAfter=%b %d %H:%M:%S %Y GMT\n'),
                             datetime.datetime.strptime(listed, '%Y-%m-%dT%H:%M:%SZ'))

    @unittest.skipUnless(FAKETIME, 'libfaketime is not installed')
    def test_a_ca_that_is_not_valid_now_is_named_and_rekey_replaces_it(self):
        for offset, error, logged in (('-20d', 'expired at', 'a certificate has expired'),
                                      ('+20d', 'not valid before', 'is not valid yet')):
            with self.subTest(offset):
                authority = self.authority(days=10, env=with_clock(FAKETIME=offset))
                machine = self.machine()
                self.assertIn(error, run_tool('init', '--address', LOOPBACK, *machine.place,
                                              '--authority', authority).err)
                await_log(machine, logged)
                self.assertIn(error, machine.tool('client', 'app', '--out', self.folder / 'none',
                                                  code=1).err)
                if offset == '-20d':
                    first = machine.tool('doctor', '-o', 'json', code=7).json[0]
                    self.assertEqual(first['what'], 'the CA has expired')
                    self.assertIn('topoctl rekey', first['advice'])
                machine.tool('rekey')
                self.await_access(machine, self.files(machine, 'app'))

    @unittest.skipUnless(FAKETIME, 'libfaketime is not installed')
    def test_the_certificate_of_the_server_is_valid_after_the_clock_is_corrected(self):
        machine = self.machine()
        machine.init()
        files = self.files(machine, 'app')
        machine.kill()
        clock, draft = self.folder / 'clock', self.folder / 'draft'
        clock.write_text('+30d\n')
        with mock.patch.dict(os.environ, with_clock(FAKETIME_TIMESTAMP_FILE=str(clock),
                                                    FAKETIME_CACHE_DURATION='1')):
            machine.start()
        machine.await_serving()
        self.assertIn('not valid yet', self.as_client(machine, files, 'ls', '/', code=5).err)
        draft.write_text('+0d\n')
        draft.rename(clock)
        self.await_access(machine, files)
