import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.KeyQueryMetadata;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.InvalidStateStoreException;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.Stores;

/** Counts the values of topic "words". Arguments are settings, as KEY=VALUE. It keeps printing
 * for the word "tea": the active host, the number of standbys, and the local count. */
public class CountWords {
    public static void main(String[] args) throws InterruptedException {
        Properties settings = new Properties();
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        for (String arg : args) {
            String[] pair = arg.split("=", 2);
            settings.put(pair[0], pair[1]);
        }
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("words")
            .groupBy((key, word) -> word)
            .count(Materialized.as(Stores.inMemoryKeyValueStore("counts")));
        KafkaStreams streams = new KafkaStreams(builder.build(), settings);
        streams.start();
        while (true) {
            Thread.sleep(200);
            try {
                report(streams);
            } catch (InvalidStateStoreException rebalancing) {
                System.out.println("rebalancing");
            }
        }
    }

    private static void report(KafkaStreams streams) {
        Object count = streams.store(StoreQueryParameters
            .fromNameAndType("counts", QueryableStoreTypes.keyValueStore())
            .enableStaleStores()).get("tea");
        KeyQueryMetadata where = count == null ? null
            : streams.queryMetadataForKey("counts", "tea", Serdes.String().serializer());
        if (where != null) {
            System.out.println(
                where.activeHost().host() + " " + where.standbyHosts().size() + " " + count);
        }
    }
}
