package flotilla;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;

/** Translates the configuration that a test gives a Kafka broker. Most keys stay as they are. */
final class Settings {
    static final String ADAPTER_LISTENER = "ADAPTER";
    static final String ADAPTER_USER = "adapter";

    /** Kafka's traffic between servers. Flotilla has peer.listener for that. */
    private static final String DROPPED = "controller\\.quorum\\..*|controller\\.listener\\.names|metadata\\.log\\.dir"
        + "|log\\.dir|broker\\.id|inter\\.broker\\.listener\\.name|security\\.inter\\.broker\\.protocol"
        + "|sasl\\.mechanism\\.(inter|controller).*";
    /** Small brokers that tolerate the stalls of a busy machine. */
    private static final Map<String, String> FIXED = Map.of(
        "process.roles", "broker,controller",
        "admin.listener", "",
        "shards", System.getProperty("flotilla.shards"),
        "wal.file.bytes", "4194304",
        "peer.silence.ms", "4000",
        "raft.election.timeout.ms", "5000");

    final Map<String, String> values;
    final List<LoginRelay> relays = new ArrayList<>();

    private final Broker broker;
    private final List<String> listeners = new ArrayList<>();
    private final List<String> advertised = new ArrayList<>();
    private final List<String> protocols = new ArrayList<>();

    Settings(Broker broker) throws IOException, ReflectiveOperationException {
        this.broker = broker;
        values = asText(broker.config);
        broker.cluster.controllerSettings.forEach((key, value) -> {
            if (!key.contains("listener")) {
                values.putIfAbsent(key, value);
            }
        });
        translateListeners();
        values.keySet().removeIf(key -> key.matches(DROPPED));
        values.putAll(FIXED);
        values.put("node.id", "" + broker.id);
        values.put("log.dirs", join(broker.config.logDirs().stream().map(d -> Path.of(d).toAbsolutePath()).toList()));
        values.put("peer.listener", "127.0.0.1:" + broker.peerPort);
        values.put("seeds", join(broker.cluster.brokers().stream().map(b -> "127.0.0.1:" + b.peerPort).toList()));
        if (broker.hasAuthorizer()) {
            values.merge("super.users", "User:" + ADAPTER_USER, (given, added) -> given + ";" + added);
        }
    }

    static Map<String, String> asText(KafkaConfig config) {
        Map<String, String> text = new TreeMap<>();
        config.originals().forEach((key, value) -> {
            if (value instanceof Password password) {
                text.put(key, password.value());
            } else if (value instanceof Class<?> type) {
                text.put(key, type.getName());
            } else if (value instanceof Collection<?> list) {
                text.put(key, join(list));
            } else if (value != null) {
                text.put(key, value.toString());
            }
        });
        return text;
    }

    private static String join(Collection<?> items) {
        return items.stream().map(String::valueOf).collect(Collectors.joining(","));
    }

    private void translateListeners() throws IOException, ReflectiveOperationException {
        List<String> ofControllers = List.of(values.get("controller.listener.names").split(","));
        KafkaPrincipalBuilder principals = takePrincipalBuilder();
        for (String listener : values.get("listeners").split(",")) {
            String name = listener.split(":")[0].trim();
            int requestedPort = Integer.parseInt(listener.replaceAll(".*:", ""));
            if (ofControllers.contains(name)) {
                continue;
            }
            if (requestedPort != 0) {
                broker.ports.put(name, requestedPort);
            }
            if (principals != null && protocol(name).equals("PLAINTEXT")) {
                var context = new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), name);
                String user = principals.build(context).getName();
                int behindRelay = broker.port(name + "-BEHIND-RELAY");
                relays.add(new LoginRelay(broker.port(name), behindRelay, user));
                addLoginListener(name, behindRelay, user);
            } else {
                addListener(name, broker.port(name), protocol(name));
            }
        }
        if (broker.hasAuthorizer()) {
            addLoginListener(ADAPTER_LISTENER, broker.port(ADAPTER_LISTENER), ADAPTER_USER);
        } else {
            addListener(ADAPTER_LISTENER, broker.port(ADAPTER_LISTENER), "PLAINTEXT");
        }
        values.put("listeners", join(listeners));
        values.put("advertised.listeners", join(advertised));
        values.put("listener.security.protocol.map", join(protocols));
    }

    private String protocol(String listener) {
        for (String entry : values.getOrDefault("listener.security.protocol.map", "").split(",")) {
            if (entry.trim().startsWith(listener + ":")) {
                return entry.split(":")[1].trim();
            }
        }
        return listener;
    }

    /** Removes and returns the test's own principal builder. Returns null if it has none. */
    private KafkaPrincipalBuilder takePrincipalBuilder() throws ReflectiveOperationException {
        if (!values.getOrDefault("principal.builder.class", "").contains("Test")) {
            return null;
        }
        var constructor = Class.forName(values.remove("principal.builder.class")).getDeclaredConstructor();
        constructor.setAccessible(true);
        return (KafkaPrincipalBuilder) constructor.newInstance();
    }

    private void addListener(String name, int port, String protocol) {
        listeners.add(name + "://127.0.0.1:" + port);
        advertised.add(name + "://localhost:" + broker.port(name));
        protocols.add(name + ":" + protocol);
    }

    private void addLoginListener(String name, int port, String user) {
        addListener(name, port, "SASL_PLAINTEXT");
        String prefix = "listener.name." + name.toLowerCase();
        values.put(prefix + ".sasl.enabled.mechanisms", "PLAIN");
        values.put(prefix + ".plain.sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule"
            + " required user_" + user + "=\"" + Connection.PASSWORD + "\";");
    }
}
