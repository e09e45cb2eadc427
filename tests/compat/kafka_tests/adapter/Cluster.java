package flotilla;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.function.Function;
import kafka.server.SharedServer;
import org.apache.kafka.common.message.DescribeUserScramCredentialsRequestData;
import org.apache.kafka.common.requests.DescribeUserScramCredentialsRequest;
import org.apache.kafka.common.requests.DescribeUserScramCredentialsResponse;
import org.apache.kafka.test.TestUtils;

/** The Flotilla brokers of one test cluster.
 *
 * A test's controllers get no process. The brokers vote, and inherit the controllers' settings. */
public final class Cluster {
    private static final Map<String, Cluster> BY_ID = new ConcurrentHashMap<>();

    /** The NAME=PASSWORD lines for bootstrap.users.file. */
    static volatile List<String> initialUsers = List.of();

    final Map<String, String> controllerSettings = new TreeMap<>();
    private final Map<Integer, Broker> brokers = new ConcurrentSkipListMap<>();

    public static Cluster of(SharedServer server) {
        return BY_ID.computeIfAbsent(server.metaPropsEnsemble().clusterId().get(), id -> new Cluster());
    }

    /** A test may create a new server object for the id of a stopped broker, with other settings. */
    public static Broker broker(SharedServer server) {
        Cluster cluster = of(server);
        Broker broker = cluster.brokers.computeIfAbsent(server.brokerConfig().nodeId(), id -> new Broker(cluster, id));
        broker.adopt(server.brokerConfig());
        return broker;
    }

    public void addController(SharedServer server) {
        controllerSettings.putAll(Settings.asText(server.controllerConfig()));
    }

    /** Takes the arguments of kafka-storage.sh format --add-scram. */
    public static void setInitialUsers(List<String> scramArguments) {
        initialUsers = scramArguments.stream()
            .map(argument -> argument.replaceAll(".*\\[name=(.*),password=(.*)]", "$1=$2"))
            .toList();
    }

    List<Broker> brokers() {
        return List.copyOf(brokers.values());
    }

    List<Broker> running() {
        return brokers().stream().filter(Broker::isRunning).toList();
    }

    public Broker anyBroker() {
        return running().stream().findFirst().orElseThrow(() -> new Internals("a controller without brokers"));
    }

    /** Launches the brokers whose start was deferred, and waits until all are ready. */
    void awaitReady() {
        brokers().forEach(Broker::launchIfDeferred);
        brokers().forEach(Broker::awaitReady);
    }

    public static void awaitEqualMetadata() throws InterruptedException {
        awaitEqual("topics", Cluster::topics);
    }

    static void awaitEqual(String what, Function<Broker, Object> view) throws InterruptedException {
        for (Cluster cluster : BY_ID.values()) {
            TestUtils.waitForCondition(
                () -> cluster.running().stream().map(view).distinct().count() <= 1,
                "The brokers list different " + what);
        }
    }

    private static Map<String, Integer> topics(Broker broker) {
        Map<String, Integer> partitionCounts = new TreeMap<>();
        broker.metadata().topics().forEach(topic -> partitionCounts.put(topic.name(), topic.partitions().size()));
        return partitionCounts;
    }

    public static void awaitScramUser(String user) throws InterruptedException {
        var request = new DescribeUserScramCredentialsRequest.Builder(new DescribeUserScramCredentialsRequestData());
        for (Cluster cluster : BY_ID.values()) {
            for (Broker broker : cluster.running()) {
                TestUtils.waitForCondition(
                    () -> broker.<DescribeUserScramCredentialsResponse>send(request).data().results().stream()
                        .anyMatch(result -> result.user().equals(user)),
                    "Broker " + broker.id + " does not list the user " + user);
            }
        }
    }

    /** Kills the brokers of a finished test, which is faster than stopping them one by one. */
    public static void end(String clusterId) throws IOException, InterruptedException {
        Cluster cluster = BY_ID.remove(clusterId);
        if (cluster != null) {
            for (Broker broker : cluster.brokers()) {
                broker.end();
            }
        }
    }

    public static void endAll() throws IOException, InterruptedException {
        for (String clusterId : new ArrayList<>(BY_ID.keySet())) {
            end(clusterId);
        }
        initialUsers = List.of();
    }
}
