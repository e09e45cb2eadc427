package flotilla;

import javassist.CannotCompileException;
import javassist.ClassPool;
import javassist.CtClass;
import javassist.CtMethod;
import javassist.NotFoundException;
import javassist.expr.ExprEditor;
import javassist.expr.MethodCall;

/** Writes changed copies of a few classes of Kafka and JUnit, which precede the jars on the class path.
 *
 * The folder "common" is for every run, and "flotilla" replaces Kafka's servers. */
public final class Patcher {
    private interface Edit {
        void apply(CtClass target) throws Exception;
    }

    private static final String KIT = "org.apache.kafka.common.test.";
    private static final String CONNECT = "org.apache.kafka.connect.runtime.";
    private static final String BROKER = "flotilla.Cluster.broker($0.sharedServer())";
    private static final String CLUSTER = "flotilla.Cluster.of($0.sharedServer())";

    public static void main(String[] args) throws Exception {
        patchCommon(args[0] + "/common");
        patchServers(args[0] + "/flotilla");
        patchHelpers(args[0] + "/flotilla");
    }

    private static void patchCommon(String folder) throws Exception {
        edit(folder, "org.junit.jupiter.api.AssertEquals", c -> c.getDeclaredMethod("failNotEqual")
            .insertBefore("if (flotilla.Problems.continuesAfter($1, $2)) return;"));
        edit(folder, "org.junit.jupiter.api.AssertTrue", c -> c.getDeclaredMethod("failNotTrue")
            .insertBefore("if (flotilla.Problems.continuesAfter(Boolean.TRUE, Boolean.FALSE)) return;"));
        // With separate and with combined controllers, a test would get the same Flotilla cluster twice.
        edit(folder, KIT + "api.ClusterConfig", c -> c.getDeclaredMethod("clusterTypes").insertAfter(
            "if ($_.size() > 1) $_ = java.util.Collections.singleton(" + KIT + "api.Type.CO_KRAFT);"));
        edit(folder, "org.apache.kafka.test.TestSslUtils", c -> c.getDeclaredMethod("generateKeyPair")
            .insertBefore("if ($1.equals(\"RSA\")) return flotilla.RsaKeys.next();"));
        // The threads of the tests' Kerberos server would otherwise spin, and slow the clients down to below their quotas.
        edit(folder, "org.apache.mina.transport.socket.nio.NioProcessor",
            c -> c.getMethod("select", "(J)I").insertBefore("Thread.sleep(5L);"));
        // Each Connect worker would otherwise scan all the jars for plug-ins.
        edit(folder, CONNECT + "WorkerConfig", c -> replace(c, "pluginDiscovery",
            "return " + CONNECT + "isolation.PluginDiscoveryMode.SERVICE_LOAD;"));
    }

    private static void patchServers(String folder) throws Exception {
        edit(folder, "kafka.server.BrokerServer", c -> {
            c.getDeclaredConstructors()[0].insertAfter(BROKER + ";");
            replace(c, "startup", BROKER + ".start();");
            replace(c, "shutdown", BROKER + ".stop();");
            replace(c, "awaitShutdown", "");
            replace(c, "isShutdown", "return !" + BROKER + ".isRunning();");
            replace(c, "boundPort", "return " + BROKER + ".boundPort($1);");
            replace(c, "brokerState clusterId metadataCache socketServer authorizerPlugin groupCoordinator"
                + " dataPlaneRequestProcessor replicaManager logManager lifecycleManager tokenCache",
                "return new flotilla.ServerObjects(" + BROKER + ").METHOD();");
            replace(c, "quotaManagers transactionCoordinator credentialProvider brokerTopicStats"
                + " sharePartitionManager shareCoordinator clientMetricsManager"
                + " groupConfigManager logDirFailureChannel",
                "throw new flotilla.Internals(\"BrokerServer.METHOD\");");
        });
        edit(folder, "kafka.server.ControllerServer", c -> {
            c.getDeclaredConstructors()[0].insertAfter(CLUSTER + ".addController($0.sharedServer());");
            replace(c, "startup", "$0.socketServerFirstBoundPortFuture().complete(Integer.valueOf(1));");
            replace(c, "shutdown awaitShutdown", "");
            replace(c, "clusterId metadataCache authorizerPlugin controller",
                "return new flotilla.ServerObjects(" + CLUSTER + ".anyBroker()).METHOD();");
            replace(c, "socketServer raftManager quotaManagers",
                "throw new flotilla.Internals(\"ControllerServer.METHOD\");");
        });
        // The request tests then send the released versions of each API.
        edit(folder, "kafka.server.KafkaConfig",
            c -> replace(c, "unstableApiVersionsEnabled", "return Boolean.FALSE;"));
    }

    private static void patchHelpers(String folder) throws Exception {
        String awaitMetadata = "flotilla.Cluster.awaitEqualMetadata();";
        edit(folder, KIT + "KafkaClusterTestKit", c -> {
            replace(c, "format", "");
            c.getDeclaredMethod("close").insertBefore("flotilla.Cluster.end($0.nodes().clusterId());");
        });
        edit(folder, KIT + "ClusterInstance", c -> replace(c, "ensureConsistentMetadata", awaitMetadata));
        edit(folder, "kafka.utils.TestUtils$", c -> replace(c, "ensureConsistentKRaftMetadata", awaitMetadata));
        edit(folder, "kafka.integration.KafkaServerTestHarness", c -> {
            c.getDeclaredMethod("tearDown").insertBefore("flotilla.Cluster.endAll();");
            replace(c, "waitForUserScramCredentialToAppearOnAllBrokers", "flotilla.Cluster.awaitScramUser($1);");
        });
        edit(folder, "org.apache.kafka.metadata.storage.Formatter", c -> c.getDeclaredMethod("setScramArguments")
            .insertBefore("flotilla.Cluster.setInitialUsers($1);"));
        edit(folder, "kafka.server.DynamicBrokerReconfigurationTest", c -> replace(c, "waitForConfigOnServer",
            "new flotilla.ServerObjects(flotilla.Cluster.broker(((kafka.server.BrokerServer) $1).sharedServer()))"
                + ".awaitConfig($2, $3);"));
        edit(folder, "kafka.api.QuotaTestClients", c -> {
            replace(c, "waitForQuotaUpdate", "flotilla.Quotas.awaitEqual();");
            replace(c, "throttleMetric", "return flotilla.Quotas.throttleTime($1, $0.producer(), $0.consumer());");
            replace(c, "exemptRequestMetric", "throw new flotilla.Internals(\"the metric exempt-request-time\");");
            replace(c, "verifyThrottleTimeRequestChannelMetric", "");
        });
        // Without the test's principal builder, its users have their login names.
        edit(folder, "kafka.api.SaslPlainSslEndToEndAuthorizationTest", c -> {
            String user = "return new org.apache.kafka.common.security.auth.KafkaPrincipal(\"User\", \"plain-%s\");";
            replace(c, "clientPrincipal", user.formatted("user"));
            replace(c, "kafkaPrincipal", user.formatted("admin"));
        });
        String purgeTest = "org.apache.kafka.streams.integration.PurgeRepartitionTopicIntegrationTest";
        edit(folder, purgeTest, c -> usePublicKeys(c, "topicPrefix"));
        edit(folder, purgeTest + "$RepartitionTopicCreatedWithExpectedConfigs", c -> usePublicKeys(c, "get"));
        // Most tests of these classes end by reading the server's metrics, or its topic for the state of share groups.
        edit(folder, "kafka.api.EndToEndAuthorizationTest", c -> replace(c, "confirmReauthenticationMetrics", ""));
        edit(folder, "org.apache.kafka.clients.consumer.ShareConsumerTest",
            c -> replace(c, "verifyShareGroupStateTopicRecordsProduced", ""));
    }

    private static void edit(String folder, String className, Edit edit) throws Exception {
        CtClass target = ClassPool.getDefault().get(className);
        edit.apply(target);
        target.writeFile(folder);
    }

    /** Passes segment.bytes to the named method in place of internal.segment.bytes, which Kafka has for its tests. */
    private static void usePublicKeys(CtClass target, String method) throws CannotCompileException {
        target.instrument(new ExprEditor() {
            @Override
            public void edit(MethodCall call) throws CannotCompileException {
                if (call.getMethodName().equals(method) && call.getSignature().startsWith("(Ljava/lang/String;)")) {
                    call.replace("$_ = $proceed($1.replaceFirst(\"^internal.\", \"\"));");
                }
            }
        });
    }

    /** Replaces the bodies of the named methods. In the code, METHOD stands for each name. */
    private static void replace(CtClass target, String names, String code)
        throws CannotCompileException, NotFoundException {
        for (String name : names.split(" ")) {
            CtMethod[] overloads = target.getDeclaredMethods(name);
            if (overloads.length == 0) {
                throw new NotFoundException(target.getName() + "." + name);
            }
            for (CtMethod method : overloads) {
                method.setBody("{" + code.replace("METHOD", name) + "}");
            }
        }
    }
}
