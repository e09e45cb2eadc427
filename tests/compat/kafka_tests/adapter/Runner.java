package flotilla;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Timer;
import java.util.TimerTask;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.TestSource;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.LauncherDiscoveryRequest;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/** Runs JUnit for run.py. Each input line is a command, and each output line is an event in JSON.
 *
 * "list CLASS" returns the names of its tests that start brokers. "run CLASS METHOD..." reports the start and
 * the end of each method, the result of each variant, and then the end of the class. */
public final class Runner implements TestExecutionListener {
    private static final long LIMIT_MS = 1000 * Long.getLong("flotilla.limit");
    private static final PrintStream EVENTS = System.out;
    private static final ObjectMapper JSON = new ObjectMapper();
    private static final Timer TIMER = new Timer("time-limit", true);

    private final Thread testThread = Thread.currentThread();
    private TimerTask timeLimit;
    private long startedMs;
    private int depth; // 1 in a method, 2 in one of its variants

    public static void main(String[] unused) throws Exception {
        System.setOut(System.err);
        Launcher launcher = LauncherFactory.create();
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line = commands.readLine(); line != null; line = commands.readLine()) {
            List<String> words = List.of(line.split(" "));
            if (words.get(0).equals("list")) {
                emit(Map.of("methods", methods(launcher.discover(request(words.get(1), null)))));
            } else {
                launcher.execute(request(words.get(1), words.subList(2, words.size())), new Runner());
                Cluster.endAll();
                emit(Map.of("event", "class-end", "problems", Problems.take(), "dirty", hasClientThreads()));
            }
        }
        Runtime.getRuntime().halt(0);
    }

    private static LauncherDiscoveryRequest request(String className, List<String> methods) {
        PostDiscoveryFilter wanted = test -> FilterResult.includedIf(
            methods == null || method(test.getSource()).map(methods::contains).orElse(true));
        return LauncherDiscoveryRequestBuilder.request()
            .selectors(DiscoverySelectors.selectClass(className))
            .filters(wanted)
            .configurationParameter("junit.jupiter.execution.timeout.mode", "disabled")
            .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
            .build();
    }

    private static Optional<String> method(Optional<TestSource> source) {
        return source.filter(MethodSource.class::isInstance).map(s -> ((MethodSource) s).getMethodName());
    }

    private static List<String> methods(TestPlan plan) {
        List<MethodSource> tests = new ArrayList<>();
        for (TestIdentifier root : plan.getRoots()) {
            for (TestIdentifier test : plan.getDescendants(root)) {
                if (test.getSource().orElse(null) instanceof MethodSource source) {
                    tests.add(source);
                }
            }
        }
        // In a class that marks the tests that get a cluster, the others are unit tests.
        if (tests.stream().anyMatch(Runner::getsCluster)) {
            tests.removeIf(test -> !getsCluster(test));
        }
        return tests.stream().map(MethodSource::getMethodName).distinct().sorted().toList();
    }

    private static boolean getsCluster(MethodSource test) {
        return Arrays.stream(test.getJavaMethod().getAnnotations())
            .anyMatch(annotation -> annotation.annotationType().getSimpleName().startsWith("Cluster"));
    }

    private static String variant(TestIdentifier test, String method) {
        return test.getDisplayName().replace(method, "").replaceAll(" Type=Raft.*|^(\\(.*\\))?\\.?", "").trim();
    }

    /** Clients that a failed test left open would disturb the next class. */
    private static boolean hasClientThreads() {
        return Thread.getAllStackTraces().keySet().stream()
            .anyMatch(t -> t.getName().matches(".*(kafka-.*-thread|consumer_background|StreamThread).*"));
    }

    private static void emit(Map<String, Object> event) {
        EVENTS.println(JSON.valueToTree(event));
        EVENTS.flush();
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        Optional<String> method = method(test.getSource());
        if (method.isPresent() && ++depth == 1) {
            emit(Map.of("event", "method-start", "method", method.get()));
        }
        if (test.isTest()) {
            System.err.println("#### " + method.orElse("") + " " + test.getDisplayName());
            startedMs = System.currentTimeMillis();
            timeLimit = new TimerTask() {
                @Override
                public void run() {
                    Problems.add("time limit", testThread.getStackTrace());
                    testThread.interrupt();
                }
            };
            TIMER.schedule(timeLimit, LIMIT_MS);
        }
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        if (depth == 0) {
            method(test.getSource()).ifPresent(name -> emit(Map.of("event", "method-end", "method", name)));
        }
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        if (test.isTest()) {
            timeLimit.cancel();
            Thread.interrupted();
        }
        result.getThrowable().ifPresent(thrown -> {
            thrown.printStackTrace();
            Problems.add(thrown);
        });
        Optional<String> method = method(test.getSource());
        if (method.isEmpty()) {
            return; // a class: its problems are part of "class-end"
        }
        if (test.isTest() || result.getThrowable().isPresent()) {
            emit(Map.of("event", "variant", "name", variant(test, method.get()), "problems", Problems.take(),
                "seconds", (System.currentTimeMillis() - startedMs) / 1000.0));
        }
        if (--depth == 0) {
            emit(Map.of("event", "method-end", "method", method.get()));
        }
    }
}
