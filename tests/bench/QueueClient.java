import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.tools.ProducerPerformance;
import org.apache.kafka.tools.ShareConsumerPerformance;

/** The clients of queue_bench.py in one JVM, which stays warm. Prints "done" after each input line. */
public final class QueueClient {
    private static final int WARM_CYCLES = 50;

    private static KafkaShareConsumer<byte[], byte[]> subscribe(String[] args) {
        var bytes = new ByteArrayDeserializer();
        var consumer = new KafkaShareConsumer<>(Map.<String, Object>of(
            "bootstrap.servers", args[0], "group.id", args[1], "max.poll.records", 1), bytes, bytes);
        consumer.subscribe(List.of(args[2]));
        for (int i = 0; i < WARM_CYCLES; i++) {
            cycle(consumer);
        }
        return consumer;
    }

    /** Milliseconds from poll() until the acknowledgement of a batch is confirmed. */
    private static double cycle(KafkaShareConsumer<byte[], byte[]> consumer) {
        long start = System.nanoTime();
        boolean confirmed = false;
        while (!confirmed) {
            confirmed = !consumer.poll(Duration.ofMillis(100)).isEmpty()
                && consumer.commitSync().containsValue(Optional.empty());
        }
        return (System.nanoTime() - start) / 1e6;
    }

    /** BOOTSTRAP GROUP TOPIC CYCLES: prints the median and the 99th percentile. */
    private static void latency(String[] args) {
        double[] ms = new double[Integer.parseInt(args[3])];
        try (var consumer = subscribe(args)) {
            Arrays.setAll(ms, i -> cycle(consumer));
        }
        Arrays.sort(ms);
        System.out.println(ms[ms.length / 2] + " " + ms[ms.length * 99 / 100]);
    }

    /** BOOTSTRAP GROUP TOPIC PID: kills the leader, and prints the longest cycle after that. */
    private static void failover(String[] args) {
        double longest = 0;
        try (var consumer = subscribe(args)) {
            ProcessHandle.of(Long.parseLong(args[3])).orElseThrow().destroyForcibly();
            for (int i = 0; i < WARM_CYCLES; i++) {
                longest = Math.max(longest, cycle(consumer));
            }
        }
        System.out.println(longest);
    }

    public static void main(String[] unused) throws Exception {
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null;) {
            String[] words = line.split(" ");
            String[] args = Arrays.copyOfRange(words, 1, words.length);
            switch (words[0]) {
                case "produce" -> ProducerPerformance.main(args);
                case "consume" -> ShareConsumerPerformance.main(args);
                case "latency" -> latency(args);
                case "failover" -> failover(args);
                default -> throw new IllegalArgumentException(line);
            }
            System.out.println("done");
        }
    }
}
