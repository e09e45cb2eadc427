import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLongArray;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Metric;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * The producer and the worker of schedule_bench.py. Prints "done" after each input line. An early
 * job, a missing job or an exception ends the process.
 */
public final class ScheduleClient {
    private static final int JOBS_MAX = 4_000_000;
    private static final int JOB_BYTES = 1000;
    private static final long PATIENCE_MS = 120_000;
    /** By job, in milliseconds since 1970. Zero: immediate; not delivered yet. */
    private static final AtomicLongArray DUE = new AtomicLongArray(JOBS_MAX);
    private static final AtomicLongArray ARRIVED = new AtomicLongArray(JOBS_MAX);
    private static final Random RANDOM = new Random(1);
    private static KafkaProducer<byte[], byte[]> producer;
    private static Metric received;
    private static int jobs;

    private static void work(KafkaShareConsumer<byte[], byte[]> consumer) {
        consumer.subscribe(List.of("jobs"));
        while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                int job = ByteBuffer.wrap(record.value()).getInt();
                long now = System.currentTimeMillis();
                if (now < DUE.get(job)) {
                    throw new IllegalStateException("early: " + record);
                }
                ARRIVED.compareAndSet(job, 0, now);
            }
        }
    }

    private static void connect(String bootstrap, String batchBytes) {
        producer = new KafkaProducer<>(
            Map.<String, Object>of("bootstrap.servers", bootstrap, "batch.size", batchBytes),
            new ByteArraySerializer(), new ByteArraySerializer());
        var consumer = new KafkaShareConsumer<>(
            Map.<String, Object>of("bootstrap.servers", bootstrap, "group.id", "workers"),
            new ByteArrayDeserializer(), new ByteArrayDeserializer());
        while (received == null) { // the network thread registers it
            received = consumer.metrics().values().stream()
                .filter(m -> m.metricName().name().equals("incoming-byte-total")
                    && !m.metricName().tags().containsKey("node-id")).findAny().orElse(null);
        }
        new Thread(() -> work(consumer)).start();
    }

    private static void send(long due) {
        var record = new ProducerRecord<byte[], byte[]>(
            "jobs", ByteBuffer.allocate(JOB_BYTES).putInt(jobs).array());
        if (due > 0) {
            record.headers().add("deliver-at", Long.toString(due).getBytes());
        }
        DUE.set(jobs++, due);
        producer.send(record);
    }

    private static long await(int job) {
        long deadline = System.currentTimeMillis() + PATIENCE_MS;
        while (ARRIVED.get(job) == 0) {
            if (System.currentTimeMillis() > deadline) {
                throw new IllegalStateException("job " + job + " is missing");
            }
            LockSupport.parkNanos(50_000);
        }
        return ARRIVED.get(job);
    }

    /** Due at random times within the span; immediate if that is zero. */
    private static void produce(int n, long spanMs) {
        for (int i = 0; i < n; i++) {
            send(spanMs == 0 ? 0 : System.currentTimeMillis() + RANDOM.nextLong(spanMs));
        }
        immediate();
    }

    private static double immediate() {
        long start = System.nanoTime();
        send(0);
        producer.flush();
        await(jobs - 1);
        return (System.nanoTime() - start) / 1e6;
    }

    private static String percentiles(double[] ms) {
        Arrays.sort(ms);
        return String.format("%d | %.1f | %.1f | %.1f", ms.length, ms[ms.length / 2],
            ms[ms.length * 99 / 100], ms[ms.length - 1]);
    }

    /** Kills the process unless it is 0, and reports the jobs that become due in the next `ms`. */
    private static void watch(long ms, long pid) throws InterruptedException {
        long start = System.currentTimeMillis();
        double before = (double) received.metricValue();
        if (pid != 0) {
            ProcessHandle.of(pid).orElseThrow().destroyForcibly();
        }
        Thread.sleep(ms);
        double bytes = (double) received.metricValue() - before;
        IntStream.range(0, jobs).filter(i -> DUE.get(i) < start + ms).forEach(ScheduleClient::await);
        double[] late = IntStream.range(0, jobs)
            .filter(i -> DUE.get(i) >= start && DUE.get(i) < start + ms)
            .mapToDouble(i -> ARRIVED.get(i) - DUE.get(i)).toArray();
        System.out.printf("%s | %.2f%n", percentiles(late), bytes / late.length / JOB_BYTES);
    }

    public static void main(String[] unused) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        var input = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = input.readLine()) != null;) {
            String[] w = line.split(" ");
            switch (w[0]) {
                case "connect" -> connect(w[1], w[2]);
                case "produce" -> produce(Integer.parseInt(w[1]), Long.parseLong(w[2]));
                case "immediate" -> System.out.println(percentiles(IntStream
                    .range(0, Integer.parseInt(w[1])).mapToDouble(i -> immediate()).toArray()) + " |");
                case "watch" -> watch(Long.parseLong(w[1]), Long.parseLong(w[2]));
                default -> throw new IllegalArgumentException(line);
            }
            System.out.println("done");
        }
    }
}
