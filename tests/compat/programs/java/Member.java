import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.errors.RetriableException;

/**
 * The same as python/member.py with Kafka's own client: a pattern is the broker's
 * to resolve.
 */
public class Member {
    public static void main(String[] args) throws IOException {
        Properties p = new Properties();
        p.put("bootstrap.servers", args[0]);
        p.put("group.id", args[1]);
        p.put("group.protocol", "consumer");
        p.put("group.remote.assignor", args[4]);
        p.put("enable.auto.commit", "false");
        p.put("auto.offset.reset", "earliest");
        p.put("key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
        p.put("value.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
        List<String> values = new ArrayList<>();
        try (KafkaConsumer<String, String> consumer = new KafkaConsumer<>(p)) {
            if (args[3].startsWith("^")) {
                consumer.subscribe(new SubscriptionPattern(args[3]));
            } else {
                consumer.subscribe(List.of(args[3]));
            }
            while (System.in.available() == 0) {
                ConsumerRecords<String, String> records = consumer.poll(Duration.ofMillis(500));
                for (ConsumerRecord<String, String> r : records) {
                    values.add(r.value());
                }
                try {
                    consumer.commitSync();
                } catch (CommitFailedException | RetriableException e) {
                    System.err.println(args[2] + ": " + e);
                }
            }
        }
        System.out.println(String.join("\n", values));
    }
}
