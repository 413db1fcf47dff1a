"""Two Flink JobManagers with ZooKeeper high availability, and the default ensemble tracker."""

import contextlib
import http.client
import json

from external_programs import FLINK
from harness.awaiting import DEADLINE_S, await_that
from harness.server import free_port

from . import case
from .java import JavaServer
from .monitored import silence

SOCKET_FLAG = '-Dzookeeper.clientCnxnSocket='
# Flink has its own copy of ZooKeeper's classes, in this package.
SHADED = 'org.apache.flink.shaded.zookeeper3.'


class JobManager(JavaServer):

    name = 'flink'
    started = 'Rest endpoint listening at'

    def __init__(self, storage, hosts, flags):
        super().__init__()
        self.port = free_port()
        self.flags = [flag.replace(SOCKET_FLAG, SOCKET_FLAG + SHADED) for flag in flags]
        self.config = {'high-availability.type': 'zookeeper',
                       'high-availability.zookeeper.quorum': hosts,
                       'high-availability.storageDir': storage.as_uri(),
                       'jobmanager.rpc.address': self.host, 'jobmanager.bind-host': self.host,
                       'rest.address': self.host, 'rest.bind-address': self.host,
                       'rest.port': self.port}

    def _prepare(self):
        (self.folder / 'config.yaml').write_text(json.dumps(self.config))
        return self.java(FLINK, self.flags,
                         'org.apache.flink.runtime.entrypoint.StandaloneSessionClusterEntrypoint',
                         '--configDir', self.folder)

    def leads(self):
        """The overview needs the leading dispatcher and resource manager."""
        if not self.is_alive():
            raise AssertionError(self._complaint('has ended'))
        if f'{self.address} was granted leadership' not in self.log_text():
            return False
        with contextlib.closing(http.client.HTTPConnection(self.address,
                                                           timeout=DEADLINE_S)) as connection:
            connection.request('GET', '/overview')
            return connection.getresponse().status == 200


class Tests:

    def start_job_manager(self):
        return self.enterContext(JobManager(self.folder / 'flink', self.hosts, self.java_flags))

    @case.unpaused
    def test_a_rolling_restart_is_silent(self):
        with silence(self) as restart_members:
            first = self.start_job_manager()
            await_that(first.leads, 'the first JobManager leads')
            second = self.start_job_manager()
            restart_members()
            await_that(first.leads, 'the first JobManager still leads')
            self.assertFalse(second.leads())

    def test_the_standby_takes_over_after_the_leader_is_killed(self):
        first = self.start_job_manager()
        await_that(first.leads, 'the first JobManager leads')
        second = self.start_job_manager()

        self.kill(self.leader())

        await_that(first.leads, 'the first JobManager still leads')
        self.assertFalse(second.leads())
        first.stop()
        await_that(second.leads, 'the second JobManager leads')


class Directly(Tests, case.Directly):
    pass


class BehindProxy(Tests, case.BehindProxy):
    pass
