"""A running Kafka loses no message while its ZooKeeper becomes topod, and ZooKeeper again."""

import threading

from external_programs import KAFKA
from harness.awaiting import await_that
from programs.java import java_driver
from programs.test_kafka import Broker

from .machines import CURRENT, TakeoverCase


class UnderKafka(TakeoverCase):

    class_path = CURRENT

    def produce_during(self, switch):
        """Sends numbered messages before, during and after the switch."""
        is_done, errors = threading.Event(), []

        def produce():
            try:
                while not is_done.is_set():
                    self.client.ask('produce', 'steady', len(self.sent))
                    self.sent.append(str(len(self.sent)))
            except AssertionError as error:
                errors.append(error)

        def await_more():
            count = len(self.sent)
            await_that(lambda: errors or len(self.sent) > count + 2, 'Kafka takes messages')
        producer = threading.Thread(target=produce)
        producer.start()
        try:
            await_more()
            switch()
            await_more()
        finally:
            is_done.set()
            producer.join()
        self.assertEqual(errors, [])

    def test_brokers_keep_their_sessions_and_messages(self):
        machines = self.ensemble()
        hosts = ','.join(one.address for one in machines)
        brokers = [self.enterContext(Broker(number, hosts, [])) for number in range(2)]
        self.client = client = java_driver(self, 'KafkaDriver', KAFKA,
                                           ','.join(one.address for one in brokers))
        client.await_result(2, 'countBrokers')
        client.ask('createTopic', 'steady', 2)
        self.sent, kazoo = [], self.kazoo(machines)

        def registrations():
            await_that(lambda: kazoo.connected, 'kazoo has reconnected')
            return [kazoo.get(f'/kafka/{path}')
                    for path in ('controller', 'controller_epoch',
                                 'brokers/ids/0', 'brokers/ids/1')]
        before = registrations()
        self.prepare(machines)

        self.produce_during(lambda: self.switch(machines))
        self.assertEqual(registrations(), before)
        client.ask('createTopic', 'on-topod', 2)
        client.ask('produce', 'on-topod', 'one')

        self.produce_during(lambda: self.go_back(machines))
        self.assertEqual(registrations(), before)
        controller = int(client.ask('controller'))
        brokers[controller].stop()
        client.await_result(1 - controller, 'controller')
        self.assertEqual(client.ask('consume', 'on-topod', 1), 'one')
        self.assertEqual(client.ask('consume', 'steady', len(self.sent)).split(), self.sent)
