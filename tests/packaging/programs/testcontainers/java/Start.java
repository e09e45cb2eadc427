import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts the image given by a class of Testcontainers' Kafka module for Java,
 * writes a record and reads it: Start IMAGE TEXT apache|confluent prints the
 * seconds until it had started, and the record. */
public class Start {
    public static void main(String[] args) throws Exception {
        var image = DockerImageName.parse(args[0]);
        if (args[2].equals("apache")) {
            var broker = new KafkaContainer(
                image.asCompatibleSubstituteFor("apache/kafka"));
            tell(broker, broker::getBootstrapServers, args[1]);
        } else {
            var broker = new ConfluentKafkaContainer(
                image.asCompatibleSubstituteFor("confluentinc/cp-kafka"));
            tell(broker, broker::getBootstrapServers, args[1]);
        }
    }

    static void tell(GenericContainer<?> broker, Supplier<String> address,
            String text) throws Exception {
        long begun = System.nanoTime();
        try (broker) {
            broker.start();
            double seconds = (System.nanoTime() - begun) / 1e9;
            System.out.printf("%.1f %s%n", seconds, echo(address.get(), text));
        }
    }

    static String echo(String address, String text) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", address);
        int partition;
        try (var producer = new KafkaProducer<>(config, new StringSerializer(),
                 new StringSerializer())) {
            partition = producer.send(new ProducerRecord<>("greetings", text))
                .get().partition();
        }
        try (var consumer = new KafkaConsumer<>(config,
                 new StringDeserializer(), new StringDeserializer())) {
            var all = List.of(new TopicPartition("greetings", partition));
            consumer.assign(all);
            consumer.seekToBeginning(all);
            var records = consumer.poll(Duration.ofSeconds(30));
            return records.iterator().next().value();
        }
    }
}
