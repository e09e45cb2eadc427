package flotilla;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.requests.AbstractRequest;
import org.apache.kafka.common.requests.MetadataRequest;
import org.apache.kafka.common.requests.MetadataResponse;

/** The `flotilla server` process that replaces one of a test's brokers. */
public final class Broker {
    private static final int READY_SECONDS = 20;
    private static final int STOP_SECONDS = 30;
    private static final String JAAS_FILE = "java.security.auth.login.config";
    private static final String KERBEROS_FILE = "java.security.krb5.conf";
    private static final String STARTS_FIRST_BROKERS = "createBrokers|\\$anonfun\\$setUp\\$\\d+";
    private static final AtomicInteger PORTS_USED = new AtomicInteger();

    final Cluster cluster;
    final int id;
    final int peerPort = unusedPort();
    final Map<String, Integer> ports = new ConcurrentHashMap<>(); // by listener name
    volatile KafkaConfig config;

    private final List<LoginRelay> relays = new ArrayList<>();
    private final Object sending = new Object();
    private volatile Process process;
    private volatile boolean deferred;
    private volatile CompletableFuture<Boolean> ready;
    private Connection connection;
    private Path folder;

    Broker(Cluster cluster, int id) {
        this.cluster = cluster;
        this.id = id;
    }

    /** The JVM has a network namespace of its own, so every port below the ephemeral ones is free. */
    private static int unusedPort() {
        return 10000 + PORTS_USED.getAndIncrement() % 20000;
    }

    int port(String listener) {
        return ports.computeIfAbsent(listener, name -> unusedPort());
    }

    void adopt(KafkaConfig latest) {
        if (!isRunning()) {
            config = latest;
        }
    }

    public int boundPort(ListenerName listener) {
        cluster.awaitReady();
        return port(listener.value());
    }

    public boolean isRunning() {
        return process != null || deferred;
    }

    /** Kafka's Scala harness creates and starts its first brokers one by one, but each needs all the
     * seeds. They are launched together when the test first uses one. */
    public void start() {
        deferred = process == null;
        boolean amongFirst = StackWalker.getInstance()
            .walk(frames -> frames.anyMatch(frame -> frame.getMethodName().matches(STARTS_FIRST_BROKERS)));
        if (!amongFirst) {
            launchIfDeferred();
            awaitReady();
        }
    }

    synchronized void launchIfDeferred() {
        if (!deferred) {
            return;
        }
        try {
            process = launch();
            ready = watchForReady(process);
        } catch (IOException | ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        } finally {
            deferred = false;
        }
    }

    private Process launch() throws IOException, ReflectiveOperationException {
        if (folder == null) {
            folder = Files.createTempDirectory("flotilla-" + id + "-");
        }
        Settings settings = new Settings(this);
        relays.addAll(settings.relays);
        Properties properties = new Properties();
        properties.putAll(settings.values);
        if (!Cluster.initialUsers.isEmpty()) {
            Path users = Files.write(folder.resolve("users"), Cluster.initialUsers);
            properties.put("bootstrap.users.file", users.toString());
        }
        Path file = folder.resolve("server.properties");
        try (Writer writer = Files.newBufferedWriter(file)) {
            properties.store(writer, null);
        }
        swapMetaProperties("kafka", "flotilla");
        ProcessBuilder builder =
            new ProcessBuilder(System.getProperty("flotilla.binary"), "server", "--config", file.toString())
                .redirectError(ProcessBuilder.Redirect.appendTo(folder.resolve("log").toFile()));
        if (System.getProperty(JAAS_FILE) != null) {
            builder.environment().put("KAFKA_OPTS", "-D" + JAAS_FILE + "=" + System.getProperty(JAAS_FILE));
        }
        if (System.getProperty(KERBEROS_FILE) != null) {
            builder.environment().put("KRB5_CONFIG", System.getProperty(KERBEROS_FILE));
            builder.environment().put("KRB5RCACHEDIR", folder.toString());
        }
        return builder.start();
    }

    /** Completes with false if the process exits before it is ready. */
    private static CompletableFuture<Boolean> watchForReady(Process process) {
        return CompletableFuture.supplyAsync(
            () -> process.inputReader().lines().anyMatch(line -> line.contains("ready")),
            task -> new Thread(task, "flotilla-ready").start());
    }

    /** A broker that restarts without a majority is not ready until others start, so a timeout is no error. */
    void awaitReady() {
        CompletableFuture<Boolean> pending = ready;
        if (pending == null) {
            return;
        }
        try {
            if (pending.get(READY_SECONDS, TimeUnit.SECONDS)) {
                return;
            }
            process = null;
            List<String> errors = log().stream().filter(line -> !line.matches(".*level=(info|warn).*")).toList();
            throw new IllegalStateException("Flotilla did not start: " + String.join(" ", errors));
        } catch (TimeoutException e) {
            System.err.println("broker " + id + " is not ready after " + READY_SECONDS + " s");
        } catch (ExecutionException | InterruptedException e) {
            throw new IllegalStateException(e);
        } finally {
            ready = null;
        }
    }

    /** Both products have a file meta.properties in each data directory, and each rejects the other's. */
    private void swapMetaProperties(String leaving, String coming) throws IOException {
        for (String directory : config.logDirs()) {
            Path file = Path.of(directory, "meta.properties");
            String aside = folder + "/" + directory.replace('/', '_') + ".";
            Files.deleteIfExists(Path.of(directory, "bootstrap.checkpoint"));
            if (Files.exists(file)) {
                Files.move(file, Path.of(aside + leaving), StandardCopyOption.REPLACE_EXISTING);
            }
            if (Files.exists(Path.of(aside + coming)) && Files.isDirectory(Path.of(directory))) {
                Files.move(Path.of(aside + coming), file);
            }
        }
    }

    public void stop() throws IOException, InterruptedException {
        if (!isRunning()) {
            return;
        }
        cluster.awaitReady();
        Process stopping = process;
        if (stopping != null && stopping.isAlive()) {
            stopping.toHandle().destroy();
            if (!stopping.waitFor(STOP_SECONDS, TimeUnit.SECONDS)) {
                Problems.add("broker " + id + " did not stop within " + STOP_SECONDS + " s");
            }
        }
        kill();
    }

    private synchronized void kill() throws IOException, InterruptedException {
        deferred = false;
        ready = null;
        if (process != null) {
            if (!process.isAlive() && process.exitValue() != 0) {
                Problems.add("broker " + id + " crashed with status " + process.exitValue());
            }
            Thread.interrupted(); // the time limit may have passed
            process.destroyForcibly().waitFor();
            process = null;
            swapMetaProperties("flotilla", "kafka");
        }
        for (LoginRelay relay : relays) {
            relay.close();
        }
        relays.clear();
        connection = null;
    }

    /** Kills the process, and copies its warnings and errors to the log of the run. */
    void end() throws IOException, InterruptedException {
        boolean verbose = Boolean.getBoolean("flotilla.verbose");
        log().stream()
            .filter(line -> verbose || !line.matches(".*(level=info|component=config).*"))
            .forEach(line -> System.err.println("broker " + id + ": " + line));
        kill();
    }

    private List<String> log() {
        try {
            return folder == null ? List.of() : new String(Files.readAllBytes(folder.resolve("log"))).lines().toList();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Sends a request to the adapter's own listener. Another broker responds for a stopped one. */
    <T> T send(AbstractRequest.Builder<?> request) {
        cluster.awaitReady();
        if (!isRunning()) {
            return cluster.anyBroker().send(request);
        }
        synchronized (sending) {
            try {
                if (connection == null) {
                    String user = needsLogin() ? Settings.ADAPTER_USER : null;
                    connection = new Connection(port(Settings.ADAPTER_LISTENER), user);
                }
                return connection.send(request);
            } catch (IOException e) {
                connection = null;
                throw new UncheckedIOException(e);
            }
        }
    }

    /** Whether the adapter logs in. Requests about delegation tokens need that, too. */
    boolean needsLogin() {
        return hasAuthorizer() || config.originals().containsKey("delegation.token.secret.key");
    }

    boolean hasAuthorizer() {
        String key = "authorizer.class.name";
        Object name = config.originals().get(key);
        return !(name != null ? name.toString() : cluster.controllerSettings.getOrDefault(key, "")).isEmpty();
    }

    MetadataResponseData metadata() {
        return this.<MetadataResponse>send(MetadataRequest.Builder.allTopics()).data();
    }
}
