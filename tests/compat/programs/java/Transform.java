/* A worker of "consume, transform, produce" with Kafka's own client, which has a
 * new epoch after each transaction. As programs/python/transform.py.
 *
 *     Transform BOOTSTRAP GROUP ID FROM TO CODEC */
import java.io.IOException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;

public class Transform {
    static final String BYTES = "org.apache.kafka.common.serialization.ByteArray";
    final String bootstrap, name, to, codec;
    final KafkaConsumer<byte[], byte[]> consumer;
    KafkaProducer<byte[], byte[]> producer;
    final Random random = new Random();
    int committed, aborted, errors;

    Transform(String[] args) {
        bootstrap = args[0];
        name = args[2];
        to = args[4];
        codec = args[5];
        Properties p = new Properties();
        p.put("bootstrap.servers", bootstrap);
        p.put("group.id", args[1]);
        p.put("enable.auto.commit", "false");
        p.put("auto.offset.reset", "earliest");
        p.put("isolation.level", "read_committed");
        p.put("session.timeout.ms", "10000");
        p.put("max.poll.records", "200");
        p.put("key.deserializer", BYTES + "Deserializer");
        p.put("value.deserializer", BYTES + "Deserializer");
        consumer = new KafkaConsumer<>(p);
        consumer.subscribe(List.of(args[3]));
        producer = newProducer();
    }

    KafkaProducer<byte[], byte[]> newProducer() {
        Properties p = new Properties();
        p.put("bootstrap.servers", bootstrap);
        p.put("transactional.id", name);
        p.put("transaction.timeout.ms", "10000");
        p.put("linger.ms", "5");
        p.put("compression.type", codec);
        p.put("key.serializer", BYTES + "Serializer");
        p.put("value.serializer", BYTES + "Serializer");
        KafkaProducer<byte[], byte[]> made = new KafkaProducer<>(p);
        made.initTransactions();
        return made;
    }

    void run() throws IOException {
        while (System.in.available() == 0) {
            ConsumerRecords<byte[], byte[]> records = consumer.poll(Duration.ofMillis(500));
            if (records.isEmpty()) {
                continue;
            }
            try {
                turn(records);
            } catch (KafkaException e) {
                recover(e);
            }
        }
        consumer.close();
        producer.close();
    }

    void turn(ConsumerRecords<byte[], byte[]> records) {
        Map<TopicPartition, OffsetAndMetadata> ends = new HashMap<>();
        producer.beginTransaction();
        for (ConsumerRecord<byte[], byte[]> r : records) {
            producer.send(new ProducerRecord<>(to, r.key(), r.value()));
            ends.put(new TopicPartition(r.topic(), r.partition()),
                     new OffsetAndMetadata(r.offset() + 1));
        }
        producer.sendOffsetsToTransaction(ends, consumer.groupMetadata());
        if (random.nextInt(5) == 0) {
            producer.abortTransaction();
            aborted++;
            rewind();
        } else {
            producer.commitTransaction();
            committed++;
        }
    }

    /* Aborts what can be aborted, else begins as a new producer. */
    void recover(KafkaException e) {
        errors++;
        System.err.println(name + ": " + e);
        try {
            producer.abortTransaction();
        } catch (KafkaException fatal) {
            producer.close(Duration.ZERO);
            producer = newProducer();
        }
        rewind();
    }

    void rewind() {
        Map<TopicPartition, OffsetAndMetadata> at = consumer.committed(consumer.assignment());
        for (TopicPartition p : consumer.assignment()) {
            if (at.get(p) == null) {
                consumer.seekToBeginning(List.of(p));
            } else {
                consumer.seek(p, at.get(p).offset());
            }
        }
    }

    public static void main(String[] args) throws IOException {
        Transform t = new Transform(args);
        t.run();
        System.out.println("{\"committed\": " + t.committed + ", \"aborted\": " + t.aborted
                           + ", \"errors\": " + t.errors + "}");
    }
}
