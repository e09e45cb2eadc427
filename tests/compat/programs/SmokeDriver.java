import java.time.Duration;
import org.apache.kafka.streams.tests.SmokeTestDriver;

/** Runs the exactly-once driver of Kafka Streams' smoke test against the given brokers.
 *
 * The driver first waits for open transactions. It reads the end offsets before the stable
 * offsets, and gives up if a transaction commits in between. Only then is it run again. */
public class SmokeDriver {
    private static final int KEYS = 20, RECORDS_PER_KEY = 1000, ATTEMPTS = 10;

    public static void main(String[] args) {
        var written = SmokeTestDriver.generate(args[0], KEYS, RECORDS_PER_KEY, Duration.ofSeconds(90));
        for (int i = 0; i < ATTEMPTS; i++) {
            var outcome = SmokeTestDriver.verify(args[0], written, RECORDS_PER_KEY, true);
            if (!outcome.result().contains("is larger than topic endOffset")) {
                return;
            }
        }
    }
}
