// The requests of a rebalancer such as Cruise Control, by Java's AdminClient: it looks
// at brokers and disks, sets throttles and reads them back, moves a partition, elects
// its leader, and takes the throttles away while a default for all brokers exists.
//   java Rebalance.java BOOTSTRAP      (brokers 1 to 4)
import java.util.*;
import java.util.concurrent.Callable;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.ElectionNotNeededException;

public class Rebalance {
    static final TopicPartition PARTITION = new TopicPartition("rebalanced", 0);
    static final List<Integer> BROKERS = List.of(1, 2, 3, 4), TARGET = List.of(4, 3, 2);
    static Admin admin;

    static void expect(boolean holds, Object seen) {
        if (!holds) throw new AssertionError(seen);
    }

    static void until(String what, Callable<Boolean> holds) throws Exception {
        for (int i = 0; !holds.call(); i++) {
            expect(i < 600, what);
            Thread.sleep(100);
        }
    }

    // Sets the key, or deletes it (null); gives what is told of it afterwards.
    static ConfigEntry set(ConfigResource of, String key, String value) throws Exception {
        var op = new AlterConfigOp(new ConfigEntry(key, value),
            value == null ? AlterConfigOp.OpType.DELETE : AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(of, List.of(op))).all().get();
        ConfigEntry told = admin.describeConfigs(List.of(of)).all().get().get(of).get(key);
        expect(value == null || value.equals(told.value()), told);
        return told;
    }

    static ConfigResource broker(Object id) {
        return new ConfigResource(ConfigResource.Type.BROKER, id.toString());
    }

    static void throttle(String side) throws Exception {
        for (int id : BROKERS) set(broker(id), side + ".replication.throttled.rate", "9000000");
        set(new ConfigResource(ConfigResource.Type.TOPIC, PARTITION.topic()),
            side + ".replication.throttled.replicas", "0:1,0:2,0:3,0:4");
    }

    // A rebalancer waits until a key that it deleted has no value, or an inherited one.
    static void unthrottle(String side, boolean inherits) throws Exception {
        String key = side + ".replication.throttled.rate";
        if (inherits) set(broker(""), key, "8000000");
        for (int id : BROKERS) {
            ConfigEntry told = set(broker(id), key, null);
            expect(inherits
                ? told.source() == ConfigEntry.ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG
                : told == null || told.value() == null, told);
        }
        set(broker(""), key, null);
        ConfigEntry told = set(new ConfigResource(ConfigResource.Type.TOPIC, PARTITION.topic()),
            side + ".replication.throttled.replicas", null);
        expect(told.value().isEmpty(), told);
    }

    static TopicPartitionInfo partition() throws Exception {
        return admin.describeTopics(List.of(PARTITION.topic())).allTopicNames().get()
            .get(PARTITION.topic()).partitions().get(0);
    }

    static void move() throws Exception {
        admin.alterPartitionReassignments(
            Map.of(PARTITION, Optional.of(new NewPartitionReassignment(TARGET)))).all().get();
        until("it moves", () -> admin.listPartitionReassignments().reassignments().get().isEmpty());
        Optional<Throwable> error = admin.electLeaders(ElectionType.PREFERRED, Set.of(PARTITION))
            .partitions().get().get(PARTITION);
        expect(error.isEmpty() || error.get() instanceof ElectionNotNeededException, error);
        until("other replicas", () -> {
            TopicPartitionInfo p = partition();
            return p.replicas().stream().map(Node::id).toList().equals(TARGET)
                && p.isr().size() == 3 && p.leader() != null && p.leader().id() == 4;
        });
        var replica = new TopicPartitionReplica(PARTITION.topic(), 0, 4);
        String dir = admin.describeReplicaLogDirs(List.of(replica)).all().get().get(replica)
            .getCurrentReplicaLogDir();
        admin.alterReplicaLogDirs(Map.of(replica, dir)).all().get();
    }

    public static void main(String[] args) throws Exception {
        admin = Admin.create(Map.of("bootstrap.servers", args[0]));
        admin.createTopics(List.of(new NewTopic(PARTITION.topic(), Map.of(0, List.of(1, 2)))))
            .all().get();
        expect(admin.describeCluster().nodes().get().size() == BROKERS.size(), "brokers");
        for (var dirs : admin.describeLogDirs(BROKERS).allDescriptions().get().values()) {
            expect(dirs.values().iterator().next().totalBytes().getAsLong() > 0, dirs);
        }
        throttle("leader");
        throttle("follower");
        move();
        unthrottle("leader", true);
        unthrottle("follower", false);
        admin.close();
    }
}
