/* Kafka's Java producers, which each run one transaction after the other. A
 * transaction writes to several partitions and commits a consumer offset, as an
 * exactly-once processor does. One JVM serves all runs, so that it is warm. Each
 * line of standard input starts a run, whose result is one line of JSON:
 *
 *     BOOTSTRAP TOPIC PRODUCERS PARTITIONS_PER_TRANSACTION SIZE SECONDS */
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Executors;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class Transactions {
    record Load(String bootstrap, String topic, int producers, int width, int size, int seconds) {}

    public static void main(String[] args) throws Exception {
        for (Scanner in = new Scanner(System.in); in.hasNext(); ) {
            run(new Load(in.next(), in.next(), in.nextInt(), in.nextInt(), in.nextInt(),
                    in.nextInt()));
        }
    }

    static void run(Load load) throws Exception {
        var ready = new CyclicBarrier(load.producers);
        var pool = Executors.newFixedThreadPool(load.producers);
        List<Double> ms = new ArrayList<>();
        try {
            for (var result : pool.invokeAll(IntStream.range(0, load.producers)
                    .<Callable<List<Double>>>mapToObj(i -> () -> transact(load, i, ready))
                    .toList())) {
                ms.addAll(result.get());
            }
        } finally {
            pool.shutdown();
        }
        ms.sort(null);
        int n = ms.size();
        System.out.println("{\"rate\": " + (double) n / load.seconds + ", \"p50\": "
                + ms.get(n / 2) + ", \"p99\": " + ms.get((int) (n * 0.99)) + "}");
    }

    /* Returns the duration of each commit, in milliseconds. */
    static List<Double> transact(Load load, int number, CyclicBarrier ready) throws Exception {
        String id = "processor-" + number;
        var bytes = new ByteArraySerializer();
        Map<String, Object> config = Map.of("bootstrap.servers", load.bootstrap,
                "transactional.id", id);
        List<Double> ms = new ArrayList<>();
        var group = groupMetadata(load, id);
        try (var producer = new KafkaProducer<>(config, bytes, bytes)) {
            producer.initTransactions();
            commit(producer, load, group, number); // connects to the brokers
            ready.await();
            long start = System.nanoTime();
            while (System.nanoTime() - start < load.seconds * 1e9) {
                ms.add(commit(producer, load, group, number + ms.size()));
            }
        }
        return ms;
    }

    static ConsumerGroupMetadata groupMetadata(Load load, String id) {
        var bytes = new ByteArrayDeserializer();
        Map<String, Object> config = Map.of("bootstrap.servers", load.bootstrap, "group.id", id);
        try (var consumer = new KafkaConsumer<>(config, bytes, bytes)) {
            return consumer.groupMetadata();
        }
    }

    static double commit(KafkaProducer<byte[], byte[]> producer, Load load,
            ConsumerGroupMetadata group, int turn) {
        int partitions = producer.partitionsFor(load.topic).size();
        producer.beginTransaction();
        for (int i = 0; i < load.width; i++) {
            producer.send(new ProducerRecord<>(load.topic, (turn + i) % partitions, null,
                    new byte[load.size]));
        }
        long start = System.nanoTime();
        producer.sendOffsetsToTransaction(
                Map.of(new TopicPartition(load.topic, 0), new OffsetAndMetadata(turn)), group);
        producer.commitTransaction();
        return (System.nanoTime() - start) / 1e6;
    }
}
