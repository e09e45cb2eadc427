/* Kafka's Java consumer with its defaults, which reads a topic from its start.
 * One JVM serves all runs, so that it is warm. Each line of standard input
 * starts a run, whose result is one line of JSON:
 *
 *     BOOTSTRAP PROPERTIES_FILE TOPIC */
import java.io.FileReader;
import java.time.Duration;
import java.util.Properties;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

public class BacklogConsumer {
    public static void main(String[] args) throws Exception {
        for (Scanner in = new Scanner(System.in); in.hasNext(); ) {
            run(in.next(), in.next(), in.next());
        }
    }

    static void run(String bootstrap, String file, String topic) throws Exception {
        var config = new Properties();
        try (var reader = new FileReader(file)) {
            config.load(reader);
        }
        config.put("bootstrap.servers", bootstrap);
        var bytes = new ByteArrayDeserializer();
        try (var consumer = new KafkaConsumer<>(config, bytes, bytes)) {
            var partitions = consumer.partitionsFor(topic).stream()
                    .map(p -> new TopicPartition(topic, p.partition())).toList();
            long total = consumer.endOffsets(partitions).values().stream().reduce(0L, Long::sum);
            consumer.assign(partitions);
            partitions.forEach(p -> consumer.seek(p, 0));
            long start = System.nanoTime(), n = 0;
            while (n < total) {
                n += consumer.poll(Duration.ofSeconds(1)).count();
            }
            System.out.println("{\"records\": " + n + ", \"records_per_second\": "
                    + n * 1e9 / (System.nanoTime() - start) + "}");
        }
    }
}
