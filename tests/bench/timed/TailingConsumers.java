/* Kafka's Java consumers with their defaults, which divide a topic's partitions
 * and read from its end. One JVM serves all runs, so that it is warm. Each line
 * of standard input is a command, and gets one line of JSON in response:
 *
 *     start BOOTSTRAP TOPIC PARTITIONS CONSUMERS
 *     await RECORDS     waits until they have read this many since the start
 *     stop */
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

public class TailingConsumers {
    static final List<Thread> threads = new ArrayList<>();
    static final AtomicLong records = new AtomicLong();
    static volatile boolean running;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        for (Scanner in = new Scanner(System.in); in.hasNext(); ) {
            switch (in.next()) {
                case "start" -> start(in.next(), in.next(), in.nextInt(), in.nextInt());
                case "await" -> await(in.nextLong());
                default -> stop();
            }
            System.out.println("{\"records\": " + records + "}");
        }
        stop();
    }

    static void start(String bootstrap, String topic, int partitions, int consumers)
            throws InterruptedException {
        var ready = new CountDownLatch(consumers);
        records.set(0);
        running = true;
        for (int i = 0; i < consumers; i++) {
            var own = new ArrayList<TopicPartition>();
            for (int p = i * partitions / consumers; p < (i + 1) * partitions / consumers; p++) {
                own.add(new TopicPartition(topic, p));
            }
            threads.add(new Thread(() -> consume(bootstrap, own, ready)));
            threads.get(i).start();
        }
        ready.await();
    }

    static void consume(String bootstrap, List<TopicPartition> own, CountDownLatch ready) {
        var bytes = new ByteArrayDeserializer();
        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap);
        try (var consumer = new KafkaConsumer<>(config, bytes, bytes)) {
            consumer.assign(own);
            consumer.endOffsets(own).forEach(consumer::seek);
            ready.countDown();
            while (running) {
                records.addAndGet(consumer.poll(Duration.ofMillis(100)).count());
            }
        }
    }

    static void await(long count) throws InterruptedException {
        while (records.get() < count) {
            Thread.sleep(5);
        }
    }

    static void stop() throws InterruptedException {
        running = false;
        for (Thread thread : threads) {
            thread.join();
        }
        threads.clear();
    }
}
