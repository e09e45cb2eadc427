import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.RetriableException;

/**
 * A process of an application that reads by either protocol of groups until it is told to end
 * (SIGTERM), and tells what it does, a line each:
 *
 * <pre>
 *   has N, gives N, lost N   partitions: given to it, given up, taken from it
 *   read MS PARTITION OFFSET VALUE
 *   committed MS             all that it read since the last such line
 *   refused MS WHY           the same was not committed
 * </pre>
 *
 * Worker BOOTSTRAP GROUP TOPIC PROTOCOL [ASSIGNOR]
 */
public class Worker {
    static volatile boolean ends = false;

    static synchronized void tell(String line) {
        System.out.println(line);
    }

    static Properties properties(String[] args) {
        Properties p = new Properties();
        p.put("bootstrap.servers", args[0]);
        p.put("group.id", args[1]);
        p.put("group.protocol", args[3]);
        if (args[3].equals("classic")) {
            p.put("heartbeat.interval.ms", "1000");
            p.put("session.timeout.ms", "10000");
            p.put("partition.assignment.strategy", args[4]);
        }
        p.put("enable.auto.commit", "false");
        p.put("auto.offset.reset", "earliest");
        p.put("max.poll.records", "50");
        p.put("key.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
        p.put("value.deserializer", "org.apache.kafka.common.serialization.StringDeserializer");
        return p;
    }

    /** Handles a race in the KIP-848 consumer, which also occurs with Kafka (docs/compatibility.md). */
    static ConsumerRecords<String, String> poll(KafkaConsumer<String, String> consumer) {
        try {
            return consumer.poll(Duration.ofMillis(300));
        } catch (IllegalStateException e) {
            if (!String.valueOf(e.getMessage()).startsWith("Cannot set a new position")) {
                throw e;
            }
            var committed = consumer.committed(consumer.assignment());
            for (TopicPartition partition : consumer.assignment()) {
                var offset = committed.get(partition);
                consumer.seek(partition, offset == null ? 0 : offset.offset());
            }
            return ConsumerRecords.empty();
        }
    }

    static void work(KafkaConsumer<String, String> consumer) {
        var records = poll(consumer);
        long now = System.currentTimeMillis();
        for (ConsumerRecord<String, String> r : records) {
            tell("read " + now + " " + r.partition() + " " + r.offset() + " " + r.value());
        }
        if (records.isEmpty()) {
            return;
        }
        try {
            consumer.commitSync();
            tell("committed " + System.currentTimeMillis());
        } catch (CommitFailedException | RebalanceInProgressException | RetriableException e) {
            tell("refused " + System.currentTimeMillis() + " " + e.getClass().getSimpleName());
        }
    }

    public static void main(String[] args) {
        Thread main = Thread.currentThread();
        KafkaConsumer<String, String> consumer = new KafkaConsumer<>(properties(args));
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            ends = true;
            try {
                main.join();
            } catch (InterruptedException e) {
                tell("interrupted");
            }
        }));
        consumer.subscribe(List.of(args[2]), new ConsumerRebalanceListener() {
            @Override
            public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                tell("has " + partitions.size());
            }

            @Override
            public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
                tell("gives " + partitions.size());
            }

            @Override
            public void onPartitionsLost(Collection<TopicPartition> partitions) {
                tell("lost " + partitions.size());
            }
        });
        try (consumer) {
            while (!ends) {
                work(consumer);
            }
        } catch (RuntimeException e) { // the launcher does not show whose it is
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }
}
