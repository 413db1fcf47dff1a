"""What the tests of etcd's clients have in common: topod as they see it, and etcd itself."""

import base64
import http.client
import json
import os
import subprocess
import threading
import unittest

from harness.cases import TESTS_APACHE, ServerCase
from harness.ensemble import Ensemble, chosen_way
from harness.server import Server, free_port
from external_programs import ETCD

# Keeps the settings of whoever runs the tests out of them.
ENVIRONMENT = {key: value for key, value in os.environ.items() if not key.startswith('ETCD')}
ENVIRONMENT['ETCDCTL_API'] = '3'
# A machine may stand still for longer than the 5 s that etcdctl gives a command. By the other one,
# which is 2 s, it also judges whether the first renewal of its lease comes in time.
PATIENCE = ('--command-timeout=60s', '--dial-timeout=60s')


def command_line(endpoints, *arguments):
    return ['etcdctl', f'--endpoints={endpoints}', *PATIENCE, *arguments]


def etcdctl(endpoints, *arguments, **named):
    """Runs one command; `named` arguments go to subprocess.run."""
    return subprocess.run(command_line(endpoints, *arguments), env=ENVIRONMENT, text=True,
                          capture_output=True, timeout=120, **named)


def start_etcdctl(case, endpoints, *arguments):
    """Starts a command that runs until it is told to end, or until the test `case` ends."""
    process = subprocess.Popen(command_line(endpoints, *arguments), env=ENVIRONMENT, text=True,
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    watchdog = threading.Timer(120, process.kill)
    watchdog.start()
    for end in (process.stdin.close, process.stdout.close, process.wait, process.kill,
                watchdog.cancel):
        case.addCleanup(end)
    return process


def encoded(text):
    return base64.b64encode(text.encode()).decode()


class JsonCall:
    """Sends one request to the JSON gateway on its own connection, with TLS if given a context."""

    def __init__(self, address, path, context=None, **request):
        self.connection = (http.client.HTTPSConnection(address, timeout=180, context=context)
                           if context else http.client.HTTPConnection(address, timeout=180))
        self.connection.request('POST', f'/v3{path}', json.dumps(request))

    def answer(self):
        """Waits for the response, or for the first one of a stream, and closes the connection."""
        try:
            with self.connection.getresponse() as response:
                return json.loads(response.readline())
        finally:
            self.connection.close()


class LeaseClient:
    """Uses leases through the JSON gateway, on one connection that stays open."""

    def __init__(self, address):
        self.connection = http.client.HTTPConnection(address, timeout=180)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.connection.close()

    def ask(self, path, **request):
        self.connection.request('POST', f'/v3/lease/{path}', json.dumps(request))
        return json.load(self.connection.getresponse())

    def grant(self):
        return self.ask('grant', TTL=600)['ID']

    def keep_alive(self, lease):
        self.ask('keepalive', ID=lease)

    def revoke(self, lease):
        self.ask('revoke', ID=lease)


def keys_by_age(address, prefix):
    """The keys with this prefix, oldest first."""
    done = etcdctl(address, 'get', '--prefix', '--keys-only', '--sort-by=CREATE', prefix,
                   check=True)
    return done.stdout.split()


def await_writes(members):
    """Until all of them know that etcd's clients may write."""
    Ensemble.await_that(lambda: all('feature level raised' in member.log_text()
                                    for member in members), 'the feature level is raised')


@unittest.skipIf(TESTS_APACHE, "ZooKeeper has no clients of etcd's")
class EtcdCase(ServerCase):
    config = {}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        await_writes(cls.server.ensemble.members if chosen_way() else [cls.server])
        # Of all members, if there are several: Vitess gives them all to its client.
        cls.endpoints = cls.server.ensemble.hosts if chosen_way() else cls.server.address


class EtcdServer(Server):
    """Debian's etcd: one member."""

    name = 'etcd'
    program = 'etcd'

    def _prepare(self):
        self.port = self.port or free_port()
        own, peers = f'http://{self.address}', f'http://{self.host}:{free_port()}'
        command = [self.program, '--name=one', f'--data-dir={self.data_dir}', '--logger=zap',
                   f'--listen-client-urls={own}', f'--advertise-client-urls={own}',
                   f'--listen-peer-urls={peers}', f'--initial-advertise-peer-urls={peers}',
                   f'--initial-cluster=one={peers}',
                   # A request may take twice as long and 5 s more: so long a disk may stand still.
                   '--election-timeout=5000']
        return command, ENVIRONMENT

    def _serves(self):
        return etcdctl(self.address, 'endpoint', 'health').returncode == 0


class CurrentEtcd(EtcdServer):
    """The current release of etcd, which `tools/setup clients` installs."""

    program = ETCD / 'bin/server'
