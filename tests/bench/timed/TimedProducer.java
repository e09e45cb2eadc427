/* Kafka's Java producer with its defaults, for a given time. One JVM serves all
 * runs, so that it is warm. Each line of standard input starts a run, whose
 * result is one line of JSON:
 *
 *     BOOTSTRAP TOPIC SIZE SECONDS MAX_RECORDS */
import java.util.Arrays;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class TimedProducer {
    public static void main(String[] args) throws Exception {
        for (Scanner in = new Scanner(System.in); in.hasNext(); ) {
            run(in.next(), in.next(), in.nextInt(), in.nextInt(), in.nextInt());
        }
    }

    static void run(String bootstrap, String topic, int size, int seconds, int maxRecords)
            throws Exception {
        byte[] value = new byte[size];
        new Random().nextBytes(value);
        float[] ms = new float[maxRecords];
        var failure = new AtomicReference<Exception>();
        var bytes = new ByteArraySerializer();
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap);
        try (var producer = new KafkaProducer<>(config, bytes, bytes)) {
            producer.send(new ProducerRecord<>(topic, value)).get(); // gets a producer id
            long start = System.nanoTime();
            int n = 0;
            while (n < maxRecords && System.nanoTime() - start < seconds * 1e9) {
                int number = n++;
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
