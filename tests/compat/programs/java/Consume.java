import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Kafka's own consumer at its default settings; see tests/compat/consumers.py.
 * Consume BOOTSTRAP GROUP TOPIC... */
public class Consume {
    public static void main(String[] args) {
        Map<String, Object> config = Map.of(
            "bootstrap.servers", args[0], "group.id", args[1], "auto.offset.reset", "earliest");
        var bytes = new ByteArrayDeserializer();
        var consumer = new KafkaConsumer<>(config, bytes, bytes);
        consumer.subscribe(List.of(args).subList(2, args.length));
        while (true) {
            for (var r : consumer.poll(Duration.ofSeconds(1))) {
                System.out.println(
                    r.topic() + "," + r.offset() + "," + hex(r.key()) + "," + hex(r.value()));
            }
        }
    }

    static String hex(byte[] data) {
        return data == null ? "" : HexFormat.of().formatHex(data);
    }
}
