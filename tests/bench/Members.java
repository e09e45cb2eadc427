/* Consumers in groups that share a topic. When all is settled, one of a group
 * leaves, then one of the next: how long until the others have its partitions.
 * They leave at random times: members that came together beat together, and
 * would have just been heard, or be about to be. Only those whose time is taken
 * poll often: a thousand that do leave two cores no time for anything else.
 *
 *     Members BOOTSTRAP TOPIC PARTITIONS PROTOCOL GROUPS MEMBERS LEAVING */
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Properties;
import java.util.Random;
import org.apache.kafka.clients.consumer.KafkaConsumer;

public class Members {
    static final long LIMIT_MS = 600000;
    static final int POLL_MS = 50, IDLE_POLL_MS = 2000, IDLE_FETCH_MS = 10000;
    static final int BEAT_MS = 5000; /* the longest interval at defaults */

    static class Member extends Thread {
        final KafkaConsumer<byte[], byte[]> consumer;
        volatile int has;
        volatile boolean leaves, timed;

        Member(Properties p, String topic) {
            consumer = new KafkaConsumer<>(p);
            consumer.subscribe(List.of(topic));
            setDaemon(true);
            start();
        }

        @Override
        public void run() {
            while (!leaves) {
                consumer.poll(Duration.ofMillis(timed ? POLL_MS : IDLE_POLL_MS));
                has = consumer.assignment().size();
            }
            consumer.close();
            has = 0;
        }
    }

    static int sum(List<Member> group) {
        return group.stream().mapToInt(m -> m.has).sum();
    }

    /* Until these have all partitions, and each its share of them. */
    static void settle(List<Member> group, int partitions) throws InterruptedException {
        long end = System.currentTimeMillis() + LIMIT_MS;
        int share = partitions / group.size();
        while (sum(group) != partitions || group.stream().anyMatch(m -> m.has < share)) {
            if (System.currentTimeMillis() > end) {
                throw new IllegalStateException("a group does not settle");
            }
            Thread.sleep(1);
        }
    }

    public static void main(String[] args) throws InterruptedException {
        int partitions = Integer.parseInt(args[2]), groups = Integer.parseInt(args[4]);
        int members = Integer.parseInt(args[5]), leaving = Integer.parseInt(args[6]);
        String deserializer = "org.apache.kafka.common.serialization.ByteArrayDeserializer";
        List<List<Member>> all = new ArrayList<>();
        for (int g = 0; g < groups; g++) {
            Properties p = new Properties();
            p.put("bootstrap.servers", args[0]);
            p.put("group.id", args[1] + "-" + args[3] + "-" + g);
            p.put("group.protocol", args[3]);
            p.put("key.deserializer", deserializer);
            p.put("value.deserializer", deserializer);
            p.put("enable.metrics.push", "false");
            p.put("metric.reporters", "");
            if (g >= leaving) {
                p.put("fetch.max.wait.ms", "" + IDLE_FETCH_MS);
            }
            List<Member> group = new ArrayList<>();
            for (int m = 0; m < members; m++) {
                group.add(new Member(p, args[1]));
            }
            all.add(group);
        }
        for (List<Member> group : all) {
            settle(group, partitions);
        }
        double[] took = new double[leaving];
        Random random = new Random(1);
        for (int i = 0; i < leaving; i++) {
            List<Member> group = all.get(i % groups);
            group.forEach(m -> m.timed = true);
            Member one = group.remove(0);
            Thread.sleep(IDLE_POLL_MS + random.nextInt(BEAT_MS));
            long begun = System.nanoTime();
            one.leaves = true;
            one.join();
            settle(group, partitions);
            took[i] = (System.nanoTime() - begun) / 1e6;
            group.forEach(m -> m.timed = false);
        }
        Arrays.sort(took);
        System.out.printf("{\"settled\": %.0f}%n", took[leaving / 2]);
        System.exit(0);
    }
}
