import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** A Java producer at its default settings; see flood.py. */
public class Flood {
    public static void main(String[] args) throws InterruptedException {
        var producer = new KafkaProducer<byte[], byte[]>(Map.of("bootstrap.servers", args[0]),
            new ByteArraySerializer(), new ByteArraySerializer());
        AtomicLong acknowledged = new AtomicLong(), failed = new AtomicLong();
        for (var in = new Scanner(System.in); in.hasNextInt(); ) {
            byte[] value = new byte[in.nextInt()];
            int rate = in.nextInt(), seconds = in.nextInt();
            long began = System.currentTimeMillis();
            new Random().nextBytes(value);
            for (long sent = 0; System.currentTimeMillis() < began + seconds * 1000L; sent++) {
                long early = began + sent * 1000 / rate - System.currentTimeMillis();
                if (early > 0) {
                    Thread.sleep(early);
                }
                producer.send(new ProducerRecord<>(args[1], value), (metadata, error) -> {
                    if (error == null) {
                        acknowledged.incrementAndGet();
                    } else if (failed.incrementAndGet() == 1) {
                        System.err.println(error);
                    }
                });
            }
            producer.flush();
            System.out.println(acknowledged + " " + failed);
        }
    }
}
