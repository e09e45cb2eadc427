package flotilla;

import java.nio.ByteBuffer;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import kafka.cluster.Partition;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.IsolationLevel;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsPartition;
import org.apache.kafka.common.message.ListOffsetsRequestData.ListOffsetsTopic;
import org.apache.kafka.common.message.MetadataResponseData.MetadataResponsePartition;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.requests.IncrementalAlterConfigsRequest;
import org.apache.kafka.common.requests.IncrementalAlterConfigsResponse;
import org.apache.kafka.common.requests.ListOffsetsRequest;
import org.apache.kafka.common.requests.ListOffsetsResponse;
import org.apache.kafka.storage.internals.log.UnifiedLog;
import org.apache.kafka.test.TestUtils;
import scala.Option;

/** One broker's replica of a partition, as Kafka's Partition or UnifiedLog. The offsets are the leader's. */
record Replica(Broker broker, TopicPartition partition) {
    private static final short LAST_FETCH_BY_NAME = 12;
    private static final int FETCH_BYTES = 16 << 20;
    private static final long COMPACTION_WAIT_MS = 60_000;

    Option<Partition> asPartition() {
        MetadataResponsePartition state = state();
        if (state == null) {
            return Option.empty();
        }
        return Option.apply(Stub.of(Partition.class, (name, args) -> switch (name) {
            case "leaderLogIfLocal" -> state.leaderId() == broker.id ? asLog() : Option.empty();
            case "log" -> asLog();
            case "isLeader" -> state.leaderId() == broker.id;
            case "getLeaderEpoch" -> state.leaderEpoch();
            case "leaderIdIfLocal" -> state.leaderId() == broker.id ? Option.apply(broker.id) : Option.empty();
            case "leaderReplicaIdOpt" -> Option.apply(state.leaderId());
            default -> null;
        }));
    }

    Option<UnifiedLog> asLog() {
        if (state() == null) {
            return Option.empty();
        }
        return Option.apply(Stub.of(UnifiedLog.class, (name, args) -> switch (name) {
            case "logStartOffset" -> offset(ListOffsetsRequest.EARLIEST_TIMESTAMP);
            case "highWatermark", "logEndOffset" -> offset(ListOffsetsRequest.LATEST_TIMESTAMP);
            case "roll" -> roll();
            default -> null;
        }));
    }

    /** Returns null if the broker is stopped or has no such replica. */
    private MetadataResponsePartition state() {
        var topic = broker.isRunning() ? broker.metadata().topics().find(partition.topic()) : null;
        if (topic == null) {
            return null;
        }
        return topic.partitions().stream()
            .filter(p -> p.partitionIndex() == partition.partition() && p.replicaNodes().contains(broker.id))
            .findFirst()
            .orElse(null);
    }

    private Broker leader() {
        int leaderId = state().leaderId();
        return broker.cluster.running().stream().filter(b -> b.id == leaderId).findFirst().orElse(broker);
    }

    private long offset(long timestamp) {
        var wanted = new ListOffsetsPartition().setPartitionIndex(partition.partition()).setTimestamp(timestamp);
        ListOffsetsResponse response = leader().send(ListOffsetsRequest.Builder
            .forConsumer(false, IsolationLevel.READ_UNCOMMITTED)
            .setTargetTimes(List.of(new ListOffsetsTopic().setName(partition.topic()).setPartitions(List.of(wanted)))));
        return response.topics().get(0).partitions().get(0).offset();
    }

    /** No request rolls a segment, but a compaction deadline closes the active one. */
    private Object roll() {
        if (!partition.topic().startsWith("__")) {
            return null; // the deadline has no effect on a topic that is not compacted
        }
        alterCompactionLag(AlterConfigOp.OpType.SET);
        return Stub.VOID;
    }

    /** Waits until no key occurs twice below the offset, and then removes the deadline of roll(). */
    boolean awaitCompacted(long end) throws InterruptedException {
        TestUtils.waitForCondition(() -> hasUniqueKeys(end), COMPACTION_WAIT_MS, partition + " was not compacted");
        alterCompactionLag(AlterConfigOp.OpType.DELETE);
        return true;
    }

    private void alterCompactionLag(AlterConfigOp.OpType operation) {
        ConfigResource topic = new ConfigResource(ConfigResource.Type.TOPIC, partition.topic());
        AlterConfigOp change = new AlterConfigOp(new ConfigEntry("max.compaction.lag.ms", "1"), operation);
        IncrementalAlterConfigsResponse response = broker.send(
            new IncrementalAlterConfigsRequest.Builder(List.of(topic), Map.of(topic, List.of(change)), false));
        Errors.forCode(response.data().responses().get(0).errorCode()).maybeThrow();
    }

    private boolean hasUniqueKeys(long end) {
        Set<ByteBuffer> keys = new HashSet<>();
        for (long next = 0; next < end; ) {
            var wanted = new FetchRequest.PartitionData(Uuid.ZERO_UUID, next, 0, FETCH_BYTES, Optional.empty());
            FetchResponse response =
                leader().send(FetchRequest.Builder.forConsumer(LAST_FETCH_BY_NAME, 0, 0, Map.of(partition, wanted)));
            var fetched = response.data().responses().get(0).partitions().get(0);
            Errors.forCode(fetched.errorCode()).maybeThrow();
            long before = next;
            for (var batch : FetchResponse.recordsOrFail(fetched).batches()) {
                for (var record : batch) {
                    if (!batch.isControlBatch() && record.offset() < end && !keys.add(record.key())) {
                        return false;
                    }
                }
                next = batch.nextOffset();
            }
            if (next == before) {
                return false;
            }
        }
        return true;
    }
}
