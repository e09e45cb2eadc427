/* Kafka's Java producer with its defaults, for a given time. One JVM serves all
 * runs, so that it is warm. Each line of standard input starts a run, whose
 * result is one line of JSON:
 *
 *     BOOTSTRAP PROPERTIES_FILE CODEC TOPIC SIZE SECONDS MAX_RECORDS
 *
 * Values are JSON if they are compressed, and random bytes with the codec `none`. */
import java.io.FileReader;
import java.util.Arrays;
import java.util.Properties;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class TimedProducer {
    static final int DISTINCT_ORDERS = 2000; // more than a batch holds

    public static void main(String[] args) throws Exception {
        for (Scanner in = new Scanner(System.in); in.hasNext(); ) {
            var config = new Properties();
            String bootstrap = in.next();
            try (var reader = new FileReader(in.next())) {
                config.load(reader);
            }
            config.put("bootstrap.servers", bootstrap);
            config.put("compression.type", in.next());
            run(config, in.next(), in.nextInt(), in.nextInt(), in.nextInt());
        }
    }

    /* An order with as many items as fit, padded with spaces. */
    static byte[] order(Random random, int size) {
        String[] states = {"reserved", "packed", "shipped", "returned"};
        var json = new StringBuilder("{\"order\":\"%016x\",\"created\":%d,\"items\":[".formatted(
                random.nextLong(), 1_700_000_000_000L + random.nextInt(1_000_000)));
        for (String comma = ""; json.length() < size - 100; comma = ",") {
            json.append("%s{\"sku\":\"A-%05d\",\"quantity\":%d,\"cents\":%d,\"state\":\"%s\"}"
                    .formatted(comma, random.nextInt(100_000), 1 + random.nextInt(5),
                            random.nextInt(20_000), states[random.nextInt(states.length)]));
        }
        json.append("]}");
        return (json + " ".repeat(size - json.length())).getBytes();
    }

    static void run(Properties config, String topic, int size, int seconds, int maxRecords)
            throws Exception {
        var random = new Random();
        boolean compressed = !config.get("compression.type").equals("none");
        byte[][] values = new byte[compressed ? DISTINCT_ORDERS : 1][size];
        random.nextBytes(values[0]);
        if (compressed) {
            Arrays.setAll(values, i -> order(random, size));
        }
        float[] ms = new float[maxRecords];
        var failure = new AtomicReference<Exception>();
        var bytes = new ByteArraySerializer();
        try (var producer = new KafkaProducer<>(config, bytes, bytes)) {
            producer.send(new ProducerRecord<>(topic, values[0])).get(); // gets a producer id
            long start = System.nanoTime();
            int n = 0;
            while (n < maxRecords && System.nanoTime() - start < seconds * 1e9) {
                int number = n++;
                byte[] value = values[number % values.length];
                long sent = System.nanoTime();
                producer.send(new ProducerRecord<>(topic, value), (metadata, error) -> {
                    ms[number] = (System.nanoTime() - sent) / 1e6f;
                    failure.compareAndSet(null, error);
                });
            }
            producer.flush();
            double rate = n * 1e9 / (System.nanoTime() - start);
            if (failure.get() != null) {
                throw failure.get();
            }
            Arrays.sort(ms, 0, n);
            System.out.println("{\"records\": " + n + ", \"records_per_second\": " + rate
                    + ", \"p50_ms\": " + ms[n / 2] + ", \"p99_ms\": " + ms[(int) (n * 0.99)]
                    + ", \"p99_9_ms\": " + ms[(int) (n * 0.999)] + "}");
        }
    }
}
