import java.io.FileReader;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes a record and reads it back as each of several users:
 * Login BOOTSTRAP TOPIC FILE... prints "FILE MILLISECONDS", or what went wrong. */
public class Login {
    public static void main(String[] args) {
        for (int i = 2; i < args.length; i++) {
            long begun = System.nanoTime();
            String how;
            try {
                roundTrip(args[0], args[1], args[i]);
                how = String.valueOf((System.nanoTime() - begun) / 1_000_000);
            } catch (Exception e) {
                how = e.toString().replace('\n', ' ');
            }
            System.out.println(args[i] + " " + how);
        }
    }

    static void roundTrip(String bootstrap, String topic, String file)
            throws Exception {
        var config = new Properties();
        try (var in = new FileReader(file)) {
            config.load(in);
        }
        config.put("bootstrap.servers", bootstrap);
        config.put("delivery.timeout.ms", "60000");
        config.put("request.timeout.ms", "30000");
        long offset;
        TopicPartition partition;
        try (var producer = new KafkaProducer<>(config, new StringSerializer(),
                 new StringSerializer())) {
            var at = producer.send(new ProducerRecord<>(topic, file)).get();
            partition = new TopicPartition(at.topic(), at.partition());
            offset = at.offset();
        }
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(),
                 new StringDeserializer())) {
            consumer.assign(List.of(partition));
            consumer.seek(partition, offset);
            for (var record : consumer.poll(Duration.ofSeconds(60))) {
                if (record.offset() == offset && record.value().equals(file)) {
                    return;
                }
            }
            throw new IllegalStateException("the record does not come");
        }
    }
}
