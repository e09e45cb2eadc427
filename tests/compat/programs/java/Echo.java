import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Echo BOOTSTRAP TOPIC TEXT writes the text to each partition, and prints what
 * it reads where that was acknowledged. */
public class Echo {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0]);
        try (var producer = new KafkaProducer<String, String>(config,
                 new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<String, String>(config,
                 new StringDeserializer(), new StringDeserializer())) {
            for (var info : producer.partitionsFor(args[1])) {
                var partition = new TopicPartition(args[1], info.partition());
                long offset = producer.send(new ProducerRecord<>(
                    args[1], info.partition(), null, args[2])).get().offset();
                consumer.assign(List.of(partition));
                consumer.seek(partition, offset);
                var read = consumer.poll(Duration.ofSeconds(30));
                System.out.println(read.iterator().next().value());
            }
        }
    }
}
