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
import kafka.api.SaslPlainSslEndToEndAuthorizationTest;
import kafka.api.SaslPlainSslEndToEndAuthorizationTest.Credentials$;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import scala.jdk.javaapi.CollectionConverters;

/** Translates the configuration that a test gives a Kafka broker. Most keys stay as they are. */
final class Settings {
    static final String ADAPTER_LISTENER = "ADAPTER";
    static final String ADAPTER_USER = "adapter";

    /** Kafka's traffic between servers. Flotilla has peer.listener for that. */
    private static final String DROPPED = "controller\\.quorum\\..*|controller\\.listener\\.names|metadata\\.log\\.dir"
        + "|log\\.dir|broker\\.id|inter\\.broker\\.listener\\.name|security\\.inter\\.broker\\.protocol"
        + "|sasl\\.mechanism\\.(inter|controller).*|sasl\\.client\\.callback\\.handler\\.class";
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
        translatePasswordCheck();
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
        KafkaPrincipalBuilder ofBroker = takePrincipalBuilder("", null);
        for (String listener : values.get("listeners").split(",")) {
            String name = listener.split(":")[0].trim();
            int requestedPort = Integer.parseInt(listener.replaceAll(".*:", ""));
            if (ofControllers.contains(name)) {
                continue;
            }
            if (requestedPort != 0) {
                broker.ports.put(name, requestedPort);
            }
            KafkaPrincipalBuilder principals = takePrincipalBuilder(prefix(name), ofBroker);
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
        if (broker.needsLogin()) {
            addLoginListener(ADAPTER_LISTENER, broker.port(ADAPTER_LISTENER), ADAPTER_USER);
        } else {
            addListener(ADAPTER_LISTENER, broker.port(ADAPTER_LISTENER), "PLAINTEXT");
        }
        values.put("listeners", join(listeners));
        values.put("advertised.listeners", join(advertised));
        values.put("listener.security.protocol.map", join(protocols));
    }

    /** One test checks PLAIN passwords with a Java class. The listener gets the same users in its JAAS configuration. */
    private void translatePasswordCheck() {
        String prefix = prefix("SASL_SSL") + "plain.sasl.";
        String handler = values.getOrDefault(prefix + "server.callback.handler.class", "");
        if (handler.startsWith(SaslPlainSslEndToEndAuthorizationTest.class.getName())) {
            values.remove(prefix + "server.callback.handler.class");
            values.put(prefix + "jaas.config", plainUsers(CollectionConverters.asJava(Credentials$.MODULE$.allUsers())));
        }
    }

    private static String plainUsers(Map<String, String> passwords) {
        return passwords.entrySet().stream()
            .map(user -> " user_" + user.getKey() + "=\"" + user.getValue() + "\"")
            .collect(Collectors.joining("", PlainLoginModule.class.getName() + " required", ";"));
    }

    private String protocol(String listener) {
        for (String entry : values.getOrDefault("listener.security.protocol.map", "").split(",")) {
            if (entry.trim().startsWith(listener + ":")) {
                return entry.split(":")[1].trim();
            }
        }
        return listener;
    }

    /** Removes and returns the test's own principal builder, or returns the fallback if it has none. */
    private KafkaPrincipalBuilder takePrincipalBuilder(String prefix, KafkaPrincipalBuilder fallback)
        throws ReflectiveOperationException {
        String key = prefix + "principal.builder.class";
        if (!values.getOrDefault(key, "").contains("Test")) {
            return fallback;
        }
        var constructor = Class.forName(values.remove(key)).getDeclaredConstructor();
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
        values.put(prefix(name) + "sasl.enabled.mechanisms", "PLAIN");
        values.put(prefix(name) + "connections.max.reauth.ms", "0"); // a Connection logs in only once
        values.put(prefix(name) + "plain.sasl.jaas.config", plainUsers(Map.of(user, Connection.PASSWORD)));
    }

    private static String prefix(String listener) {
        return "listener.name." + listener.toLowerCase() + ".";
    }
}
