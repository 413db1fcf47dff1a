"""Two Kafka brokers that keep their metadata in topod."""

from external_programs import KAFKA
from harness.server import free_port

from . import case
from .java import JavaServer, java_driver
from .monitored import silence


class Broker(JavaServer):

    name = 'kafka'
    started = 'Kafka startTimeMs'

    def __init__(self, number, hosts, flags):
        super().__init__()
        self.port, self.flags = free_port(), flags
        self.config = {'broker.id': number, 'listeners': f'PLAINTEXT://{self.address}',
                       'log.dirs': self.data_dir, 'zookeeper.connect': f'{hosts}/kafka',
                       'zookeeper.session.timeout.ms': 60_000, 'auto.create.topics.enable': 'false',
                       'log.cleaner.enable': 'false'}

    def _prepare(self):
        return self.java(KAFKA, self.flags, 'kafka.Kafka', self._write_config(self.config))


class Tests:

    def start_kafka(self):
        """Returns the brokers and a client, after the first message."""
        brokers = [self.enterContext(Broker(number, self.hosts, self.java_flags))
                   for number in range(2)]
        client = java_driver(self, 'KafkaDriver', KAFKA, ','.join(one.address for one in brokers))
        client.await_result(2, 'countBrokers')
        client.ask('createTopic', 'before', 2)
        client.ask('produce', 'before', 'one')
        return brokers, client

    @case.unpaused
    def test_a_rolling_restart_is_silent(self):
        with silence(self) as restart_members:
            _, client = self.start_kafka()
            restart_members()
            client.ask('createTopic', 'after', 2)
            self.assertEqual(client.ask('consume', 'before', 1), 'one')

    def test_topics_and_the_controller_change_after_the_leader_is_killed(self):
        brokers, client = self.start_kafka()

        self.kill(self.leader())

        client.ask('createTopic', 'after', 2)
        client.ask('produce', 'after', 'two')
        controller = int(client.ask('controller'))
        brokers[controller].stop()
        client.await_result(1 - controller, 'controller')
        for topic, value in (('before', 'one'), ('after', 'two')):
            client.ask('produce', topic, 'three')
            self.assertEqual(client.ask('consume', topic, 2), f'{value} three')


class Directly(Tests, case.Directly):
    pass


class BehindProxy(Tests, case.BehindProxy):
    pass


class Confined(Tests, case.Directly):
    client_options = ('--prefix', '/kafka')
