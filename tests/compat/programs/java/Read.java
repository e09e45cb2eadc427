import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** The newest value of each key of partition 0 of topics, read by Kafka's own
 * client: Read BOOTSTRAP TOPIC... prints "TOPIC RECORDS KEYS SHA-256". */
public class Read {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of(
            ConsumerConfig.BOOTSTRAP_SERVERS_CONFIG, args[0],
            ConsumerConfig.ENABLE_AUTO_COMMIT_CONFIG, false);
        try (var consumer = new KafkaConsumer<String, String>(config,
                 new StringDeserializer(), new StringDeserializer())) {
            for (int i = 1; i < args.length; i++) {
                System.out.println(read(consumer, args[i]));
            }
        }
    }

    static String read(KafkaConsumer<String, String> consumer, String topic)
            throws Exception {
        var partition = new TopicPartition(topic, 0);
        var all = List.of(partition);
        var table = new TreeMap<String, String>();
        int records = 0;
        consumer.assign(all);
        consumer.seekToBeginning(all);
        long end = consumer.endOffsets(all).get(partition);
        while (consumer.position(partition) < end) {
            for (ConsumerRecord<String, String> r :
                    consumer.poll(Duration.ofSeconds(1))) {
                table.put(r.key(), r.value());
                records++;
            }
        }
        var digest = MessageDigest.getInstance("SHA-256");
        for (var e : table.entrySet()) {
            digest.update((e.getKey() + "\t" + e.getValue() + "\n")
                .getBytes(StandardCharsets.UTF_8));
        }
        return topic + " " + records + " " + table.size() + " "
            + HexFormat.of().formatHex(digest.digest());
    }
}
