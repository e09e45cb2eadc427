import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidRecordStateException;
import org.apache.kafka.common.errors.TransactionAbortableException;
import org.apache.kafka.common.errors.UnknownMemberIdException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Runs all roles of clients.py with Kafka's own clients. Any unexpected exception ends it. */
public final class Clients {
    private static final Duration POLL = Duration.ofMillis(200);

    private static Map<String, Object> settings(String... pairs) {
        Map<String, Object> all = new HashMap<>(Map.of(
            "bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS"),
            "key.serializer", StringSerializer.class,
            "value.serializer", StringSerializer.class,
            "key.deserializer", StringDeserializer.class,
            "value.deserializer", StringDeserializer.class));
        for (int i = 0; i < pairs.length; i += 2) {
            all.put(pairs[i], pairs[i + 1]);
        }
        return all;
    }

    private static void say(String event) {
        System.err.print(Thread.currentThread().getName() + " " + event + "\n");
    }

    private static void report(String event, Collection<TopicPartition> partitions) {
        if (!partitions.isEmpty()) {
            say(event);
        }
    }

    private static void member(String... pairs) {
        Map<String, Object> settings = settings(pairs);
        settings.put("group.id", Thread.currentThread().getName());
        var consumer = new KafkaConsumer<String, String>(settings);
        consumer.subscribe(List.of("events"), new ConsumerRebalanceListener() {
            @Override
            public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
                report("assigned", partitions);
            }

            @Override
            public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
                report("revoked", partitions);
            }

            @Override
            public void onPartitionsLost(Collection<TopicPartition> partitions) {
                report("lost", partitions);
            }
        });
        while (true) {
            try {
                consumer.poll(POLL);
            } catch (UnknownMemberIdException e) {
                // A KIP-848 member was removed before it had fetched its committed offsets.
                if (!"consumer".equals(settings.get("group.protocol"))) {
                    throw e;
                }
            }
        }
    }

    private static void transact() {
        var producer = new KafkaProducer<String, String>(settings("transactional.id", "ledger"));
        var reader = new KafkaConsumer<String, String>(
            settings("isolation.level", "read_committed", "auto.offset.reset", "earliest"));
        producer.initTransactions();
        reader.assign(List.of(new TopicPartition("ledger", 0)));
        boolean aborted = false;
        for (int number = 0;; number++) {
            producer.beginTransaction();
            producer.send(new ProducerRecord<>("ledger", 0, null, "" + number));
            try {
                producer.commitTransaction();
            } catch (TransactionAbortableException e) {
                producer.abortTransaction();
                aborted = true;
                continue;
            }
            ConsumerRecords<String, String> records;
            do {
                records = reader.poll(POLL);
            } while (records.isEmpty());
            if (!records.iterator().next().value().equals("" + number)) {
                throw new IllegalStateException("an aborted transaction is visible");
            }
            if (aborted) {
                say("recovered");
            }
            aborted = false;
            reader.poll(POLL);
        }
    }

    private static void work() {
        var producer = new KafkaProducer<String, String>(settings("linger.ms", "200"));
        var consumer = new KafkaShareConsumer<String, String>(settings("group.id", "workers"));
        consumer.setAcknowledgementCommitCallback((offsets, exception) -> {
            if (exception instanceof InvalidRecordStateException) {
                say("expired");
            }
        });
        consumer.subscribe(List.of("jobs"));
        while (true) {
            producer.send(new ProducerRecord<>("jobs", 0, null, "job"));
            for (var job : consumer.poll(POLL)) {
                if (job.deliveryCount().orElseThrow() > 1) {
                    say("redelivered");
                }
            }
        }
    }

    public static void main(String[] args) {
        String sticky = CooperativeStickyAssignor.class.getName();
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        new Thread(() -> member(), "classic").start();
        new Thread(() -> member("partition.assignment.strategy", sticky), "cooperative").start();
        new Thread(() -> member("group.protocol", "consumer"), "consumer").start();
        new Thread(Clients::transact, "transaction").start();
        new Thread(Clients::work, "share").start();
    }
}
