import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * For each input line "BOOTSTRAP GROUP PROTOCOL TOPIC,... COUNT": reads so many committed records
 * in that group, prints "TOPIC PARTITION OFFSET" of each, commits, and prints "done".
 */
public class GroupReader {
    public static void main(String[] args) {
        var in = new Scanner(System.in);
        var bytes = new ByteArrayDeserializer();
        while (in.hasNext()) {
            Map<String, Object> config = Map.of(
                "bootstrap.servers", in.next(), "group.id", in.next(), "group.protocol", in.next(),
                "isolation.level", "read_committed", "auto.offset.reset", "earliest",
                "enable.auto.commit", false, "max.poll.records", 1,
                "max.partition.fetch.bytes", 4096);
            try (var consumer = new KafkaConsumer<>(config, bytes, bytes)) {
                consumer.subscribe(List.of(in.next().split(",")));
                for (int left = in.nextInt(); left > 0; ) {
                    for (var r : consumer.poll(Duration.ofSeconds(1))) {
                        System.out.println(r.topic() + " " + r.partition() + " " + r.offset());
                        left--;
                    }
                }
                consumer.commitSync();
            }
            System.out.println("done");
        }
    }
}
