import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.InvalidRecordException;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Race BOOTSTRAP TOPIC WRITERS: for each input line "HEADER OFFSET", all producers write the key
 * "account" with that header. Prints a line with each one's offset, "conflict", or another error.
 */
public class Race {
    public static void main(String[] args) throws InterruptedException {
        List<KafkaProducer<String, String>> producers = new ArrayList<>();
        for (int i = 0; i < Integer.parseInt(args[2]); i++) {
            producers.add(new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", args[0]),
                    new StringSerializer(), new StringSerializer()));
        }
        for (Scanner input = new Scanner(System.in); input.hasNext(); ) {
            String header = input.next(), offset = input.next();
            List<Future<RecordMetadata>> sends = new ArrayList<>();
            for (var producer : producers) {
                var record = new ProducerRecord<>(args[1], "account", "" + sends.size());
                record.headers().add(header, offset.getBytes());
                sends.add(producer.send(record));
            }
            List<String> outcomes = new ArrayList<>();
            for (var send : sends) {
                outcomes.add(outcome(send));
            }
            System.out.println(String.join(" ", outcomes));
        }
    }

    static String outcome(Future<RecordMetadata> send) throws InterruptedException {
        try {
            return "" + send.get().offset();
        } catch (ExecutionException e) {
            boolean conflict = e.getCause() instanceof InvalidRecordException
                    && e.getCause().getMessage().startsWith("Condition failed");
            return conflict ? "conflict" : e.getCause().getClass().getSimpleName();
        }
    }
}
