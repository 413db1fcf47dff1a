import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Kafka's clients, for topics with one partition. The argument has the brokers. */
final class KafkaDriver extends Driver {
    private final Admin admin;
    private final KafkaProducer<String, String> producer;
    private final KafkaConsumer<String, String> consumer;

    private KafkaDriver(String brokers) {
        Map<String, Object> settings = Map.of("bootstrap.servers", brokers);
        admin = Admin.create(settings);
        producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        consumer =
                new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
    }

    public static void main(String[] arguments) throws Exception {
        new KafkaDriver(arguments[0]).serve();
    }

    int countBrokers() throws Exception {
        return admin.describeCluster().nodes().get().size();
    }

    int controller() throws Exception {
        return admin.describeCluster().controller().get().id();
    }

    void createTopic(String topic, String replicas) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, 1, Short.parseShort(replicas)))).all().get();
    }

    void produce(String topic, String value) throws Exception {
        producer.send(new ProducerRecord<>(topic, value)).get();
    }

    /** Returns the values from the start of the topic, once there are that many. */
    String consume(String topic, String count) {
        List<TopicPartition> partitions = List.of(new TopicPartition(topic, 0));
        consumer.assign(partitions);
        consumer.seekToBeginning(partitions);
        List<String> values = new ArrayList<>();
        while (values.size() < Integer.parseInt(count)) {
            consumer.poll(Duration.ofMinutes(1)).forEach(record -> values.add(record.value()));
        }
        return String.join(" ", values);
    }
}
