package flotilla;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.Stream;
import kafka.log.LogManager;
import kafka.network.SocketServer;
import kafka.server.KafkaApis;
import kafka.server.ReplicaManager;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.DescribeDelegationTokenRequest;
import org.apache.kafka.common.requests.DescribeDelegationTokenResponse;
import org.apache.kafka.common.security.token.delegation.DelegationToken;
import org.apache.kafka.common.security.token.delegation.TokenInformation;
import org.apache.kafka.common.security.token.delegation.internals.DelegationTokenCache;
import org.apache.kafka.common.utils.Utils;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.controller.ResultOrError;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.server.BrokerLifecycleManager;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.storage.internals.log.LogCleaner;
import org.apache.kafka.test.TestUtils;
import scala.Option;

/** The objects that tests get from Kafka's servers, mostly to wait for a change. They send requests to Flotilla. */
public final class ServerObjects {
    private final Broker broker;

    public ServerObjects(Broker broker) {
        this.broker = broker;
    }

    public BrokerState brokerState() {
        return broker.isRunning() ? BrokerState.RUNNING : BrokerState.NOT_RUNNING;
    }

    public String clusterId() {
        return broker.metadata().clusterId();
    }

    public KRaftMetadataCache metadataCache() {
        return new MetadataSnapshot(broker);
    }

    public SocketServer socketServer() {
        return Stub.of(SocketServer.class,
            (name, args) -> name.equals("boundPort") ? broker.boundPort((ListenerName) args[0]) : null);
    }

    public BrokerLifecycleManager lifecycleManager() {
        broker.cluster.awaitReady();
        return Stub.of(BrokerLifecycleManager.class,
            (name, args) -> name.equals("initialUnfenceFuture") ? CompletableFuture.completedFuture(null) : null);
    }

    public KafkaApis dataPlaneRequestProcessor() {
        return Stub.of(KafkaApis.class, (name, args) -> switch (name) {
            case "metadataCache" -> metadataCache();
            case "authorizerPlugin" -> authorizerPlugin();
            case "brokerId" -> broker.id;
            case "clusterId" -> clusterId();
            case "isConsumerGroupProtocolEnabled" -> true;
            default -> null;
        });
    }

    public Option<Plugin<Authorizer>> authorizerPlugin() {
        return broker.hasAuthorizer()
            ? Option.apply(Plugin.wrapInstance(new Acls(broker).asAuthorizer(), null, "authorizer"))
            : Option.empty();
    }

    public DelegationTokenCache tokenCache() {
        return Stub.of(DelegationTokenCache.class, (name, args) -> name.equals("tokens") ? tokens() : null);
    }

    private List<TokenInformation> tokens() {
        DescribeDelegationTokenResponse response = broker.send(new DescribeDelegationTokenRequest.Builder(null));
        return response.tokens().stream().map(DelegationToken::tokenInfo).toList();
    }

    /** Waits until the broker has a dynamic value, of its own or for all brokers. */
    public void awaitConfig(String key, String value) throws InterruptedException {
        TestUtils.waitForCondition(
            () -> Stream.of("" + broker.id, "")
                .map(name -> metadataCache().config(new ConfigResource(ConfigResource.Type.BROKER, name)))
                .anyMatch(values -> value.equals(values.get(key))),
            "Broker " + broker.id + " does not have " + key + "=" + value);
    }

    public GroupCoordinator groupCoordinator() {
        Properties topicConfig = new Properties();
        topicConfig.put("cleanup.policy", "compact");
        topicConfig.put("compression.type", "producer");
        topicConfig.put("segment.bytes", "" + broker.config.getInt("offsets.topic.segment.bytes"));
        return Stub.of(GroupCoordinator.class, (name, args) -> switch (name) {
            case "groupMetadataTopicConfigs" -> topicConfig;
            case "partitionFor" -> Utils.abs(args[0].hashCode()) % broker.config.getInt("offsets.topic.num.partitions");
            default -> null;
        });
    }

    public Controller controller() {
        return Stub.of(Controller.class, (name, args) -> switch (name) {
            case "isActive" -> true;
            case "waitForReadyBrokers" -> CompletableFuture.completedFuture(null);
            case "findAllTopicIds" -> topicIds(id -> id);
            case "findTopicIds" -> topicIds(ResultOrError::of);
            default -> null;
        });
    }

    private <T> CompletableFuture<Map<String, T>> topicIds(Function<Uuid, T> wrap) {
        Map<String, T> ids = new HashMap<>();
        broker.metadata().topics().forEach(topic -> ids.put(topic.name(), wrap.apply(topic.topicId())));
        return CompletableFuture.completedFuture(ids);
    }

    public LogManager logManager() {
        return Stub.of(LogManager.class, (name, args) -> switch (name) {
            case "getLog" -> replica(args).asLog();
            case "liveLogDirs" -> scala.collection.immutable.Nil$.MODULE$;
            case "cleaner" -> Stub.of(LogCleaner.class, (method, arguments) ->
                method.equals("awaitCleaned") ? replica(arguments).awaitCompacted((Long) arguments[1]) : null);
            default -> null;
        });
    }

    public ReplicaManager replicaManager() {
        return Stub.of(ReplicaManager.class, (name, args) -> switch (name) {
            case "logManager" -> logManager();
            case "getLog", "localLog" -> replica(args).asLog();
            case "localLogOrException" -> replica(args).asLog().get();
            case "onlinePartition" -> replica(args).asPartition();
            default -> null;
        });
    }

    private Replica replica(Object[] args) {
        return new Replica(broker, (TopicPartition) args[0]);
    }
}
