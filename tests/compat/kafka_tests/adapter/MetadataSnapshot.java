package flotilla;

import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.message.DescribeConfigsRequestData;
import org.apache.kafka.common.message.DescribeConfigsRequestData.DescribeConfigsResource;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.metadata.FeatureLevelRecord;
import org.apache.kafka.common.metadata.PartitionRecord;
import org.apache.kafka.common.metadata.RegisterBrokerRecord;
import org.apache.kafka.common.metadata.TopicRecord;
import org.apache.kafka.common.requests.DescribeConfigsRequest;
import org.apache.kafka.common.requests.DescribeConfigsResponse;
import org.apache.kafka.common.requests.DescribeConfigsResponse.ConfigSource;
import org.apache.kafka.image.MetadataDelta;
import org.apache.kafka.image.MetadataImage;
import org.apache.kafka.image.MetadataProvenance;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.common.KRaftVersion;
import org.apache.kafka.server.common.MetadataVersion;

/** Kafka's metadata cache, filled from one Metadata response of a Flotilla broker. */
final class MetadataSnapshot extends KRaftMetadataCache {
    private final Broker broker;

    MetadataSnapshot(Broker broker) {
        super(broker.id, () -> KRaftVersion.KRAFT_VERSION_0);
        this.broker = broker;
        MetadataResponseData metadata = broker.metadata();
        MetadataDelta delta = new MetadataDelta.Builder().setImage(MetadataImage.EMPTY).build();
        delta.replay(new FeatureLevelRecord()
            .setName(MetadataVersion.FEATURE_NAME)
            .setFeatureLevel(MetadataVersion.latestProduction().featureLevel()));
        for (Broker member : broker.cluster.brokers()) {
            var listed = metadata.brokers().find(member.id);
            if (listed != null) {
                delta.replay(registration(member).setRack(listed.rack()));
            }
        }
        for (var topic : metadata.topics()) {
            delta.replay(new TopicRecord().setName(topic.name()).setTopicId(topic.topicId()));
            for (var partition : topic.partitions()) {
                delta.replay(new PartitionRecord()
                    .setTopicId(topic.topicId())
                    .setPartitionId(partition.partitionIndex())
                    .setLeader(partition.leaderId())
                    .setLeaderEpoch(partition.leaderEpoch())
                    .setReplicas(partition.replicaNodes())
                    .setIsr(partition.isrNodes()));
            }
        }
        setImage(delta.apply(MetadataProvenance.EMPTY));
    }

    private static RegisterBrokerRecord registration(Broker member) {
        RegisterBrokerRecord record = new RegisterBrokerRecord().setBrokerId(member.id).setFenced(false);
        member.ports.forEach((listener, port) -> record.endPoints().add(
            new RegisterBrokerRecord.BrokerEndpoint().setName(listener).setHost("localhost").setPort(port)));
        return record;
    }

    /** The values that are set on the resource itself. */
    @Override
    public Properties config(ConfigResource resource) {
        ConfigSource own = switch (resource.type()) {
            case BROKER -> resource.isDefault()
                ? ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG
                : ConfigSource.DYNAMIC_BROKER_CONFIG;
            case GROUP -> ConfigSource.GROUP_CONFIG;
            default -> ConfigSource.TOPIC_CONFIG;
        };
        DescribeConfigsResource wanted = new DescribeConfigsResource()
            .setResourceType(resource.type().id())
            .setResourceName(resource.name())
            .setConfigurationKeys(null);
        DescribeConfigsResponse response = broker.send(
            new DescribeConfigsRequest.Builder(new DescribeConfigsRequestData().setResources(List.of(wanted))));
        Properties values = new Properties();
        for (var entry : response.data().results().get(0).configs()) {
            if (entry.value() != null && entry.configSource() == own.id()) {
                values.put(entry.name(), entry.value());
            }
        }
        return values;
    }
}
