import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;

/**
 * The rehearsal's Java clients, with default settings. They report as those of clients.py do.
 *
 * Clients BOOTSTRAP AUTHORITY_FILE
 */
public class Clients {
    static final int PARTITIONS = 6;
    static final Properties settings = new Properties();

    interface Step {
        void run(long number) throws Exception;
    }

    static void report(String kind, long began, Exception error) {
        System.out.println("java-" + kind + " " + began + " " + (System.currentTimeMillis() - began)
            + (error == null ? "" : " " + error.getClass().getSimpleName()));
    }

    static void repeat(String kind, int pauseMs, Step step) {
        new Thread(() -> {
            for (long number = 0; ; number++) {
                long began = System.currentTimeMillis();
                try {
                    Thread.sleep(pauseMs);
                    step.run(number);
                } catch (Exception error) {
                    report(kind, began, error);
                }
            }
        }).start();
    }

    static Properties with(Map<String, String> more) {
        Properties all = new Properties();
        all.putAll(settings);
        all.putAll(more);
        return all;
    }

    static void produce() {
        var producer = new KafkaProducer<String, String>(settings);
        repeat("produce", 20, number -> {
            long began = System.currentTimeMillis();
            producer.send(new ProducerRecord<>("java", (int) (number % PARTITIONS), null, "v"),
                (metadata, error) -> report("produce", began, error));
        });
    }

    static void consume() {
        var consumer = new KafkaConsumer<String, String>(with(Map.of("group.id", "java",
            "enable.auto.commit", "false", "auto.offset.reset", "earliest")));
        consumer.subscribe(List.of("java"));
        repeat("commit", 50, number -> {
            var records = consumer.poll(Duration.ofMillis(100));
            records.forEach(record -> report("consume", record.timestamp(), null));
            if (!records.isEmpty()) {
                long began = System.currentTimeMillis();
                consumer.commitSync();
                report("commit", began, null);
            }
        });
    }

    static void transact() {
        var producer = new KafkaProducer<String, String>(with(Map.of("transactional.id", "java")));
        producer.initTransactions();
        repeat("transact", 200, number -> {
            long began = System.currentTimeMillis();
            producer.beginTransaction();
            for (long i = number; i < number + 2; i++) {
                producer.send(new ProducerRecord<>("payments", (int) (i % PARTITIONS), null, "v"));
            }
            producer.commitTransaction();
            report("transact", began, null);
        });
    }

    public static void main(String[] args) {
        String text = "org.apache.kafka.common.serialization.String";
        settings.putAll(Map.of("bootstrap.servers", args[0], "security.protocol", "SSL",
            "ssl.truststore.type", "PEM", "ssl.truststore.location", args[1],
            "key.serializer", text + "Serializer", "value.serializer", text + "Serializer",
            "key.deserializer", text + "Deserializer", "value.deserializer", text + "Deserializer"));
        produce();
        consume();
        transact();
    }
}
