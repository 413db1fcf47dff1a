"""Vitess's own test suite for topology servers, against three members."""

import subprocess
import tempfile
import unittest

from etcd.serving import await_writes
from external_programs import GO_FLAGS, run_go
from harness.ensemble import Ensemble
from harness.proxy import Proxy


class TopoSuite(unittest.TestCase):

    @classmethod
    def setUpClass(cls):
        cls.program = cls.enterClassContext(tempfile.TemporaryDirectory()) + '/suite'
        run_go('vitess', 'test', *GO_FLAGS, '-vet=all', '-c', '-o', cls.program)
        cls.ensemble = cls.enterClassContext(Ensemble(3))
        await_writes(cls.ensemble.members)
        cls.proxy = cls.enterClassContext(Proxy(cls.ensemble.hosts))

    def run_suite(self, plugin, servers):
        done = subprocess.run(
            [self.program, '-test.v', f'-plugin={plugin}', f'-servers={servers}',
             f'-root=/{self.id()}'],
            text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300, check=False)
        self.assertTrue(done.returncode == 0 and '--- PASS: TestTopoServer' in done.stdout,
                        done.stdout[-5000:])

    def test_etcd2(self):
        self.run_suite('etcd2', self.ensemble.hosts)

    def test_zk2(self):
        self.run_suite('zk2', self.ensemble.hosts)

    def test_etcd2_behind_the_proxy(self):
        self.run_suite('etcd2', self.proxy.address)

    def test_zk2_behind_the_proxy(self):
        self.run_suite('zk2', self.proxy.address)
