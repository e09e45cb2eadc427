"""A cluster that the Helm chart has installed with deploy/helm/production.yaml, and its clients."""

import json
import socket
import ssl

from harness import comes_to, expect, run
from helm_rendering import CHART, NAMESPACE, PRODUCTION, fails, render
from kubernetes_node import ZONE, apply, get, kubectl
from kubernetes_test import Writer
from stores import Authority

WAIT_S = 600
TIMEOUT = f"--timeout={WAIT_S}s"
ADMIN_PASSWORD = 'a\\b $c="d" #e'
SHOP = ["-Xsecurity.protocol=SASL_SSL", "-Xssl.ca.location=/etc/flotilla/tls/ca.crt",
        "-Xsasl.mechanism=SCRAM-SHA-512", "-Xsasl.username=shop",
        "-Xsasl.password=secret", "--bootstrap-server=flotilla:9092"]  # fmt: skip
# An arbitrary user id, and a request that lets five brokers fit on one node.
POD_VALUES = "--set=podSecurityContext.runAsUser=1000680000,resources.requests.cpu=10m"
# The node has neither cert-manager nor the Prometheus Operator.
VALUES = (
    *PRODUCTION,
    "--set=tls.certManager.enabled=false",
    "--set=tls.secretName=flotilla-tls,tls.peerSecretName=flotilla-peer-tls",
    "--set=monitoring.serviceMonitor=false,monitoring.alerts=false",
    POD_VALUES,
    "--set=backup.keep=1,backup.schedule=0 0 29 2 *",
)
UPGRADE = ("upgrade", "--install", "flotilla", CHART, *VALUES)


def helm(*args):
    run(["helm", *args, "--wait", TIMEOUT], timeout=3 * WAIT_S)


def uninstall():
    """Helm's own --wait sometimes fails at once, because the StatefulSet is still terminating."""
    run(["helm", "uninstall", "flotilla", "--cascade=foreground", TIMEOUT], timeout=3 * WAIT_S)
    comes_to(lambda: get("statefulsets,services,configmaps,cronjobs")["items"],
             lambda left: not any("deletionTimestamp" in o["metadata"] for o in left),
             WAIT_S, 1)  # fmt: skip


def admin(*args):
    return kubectl("exec", "flotilla-0", "--", "flotilla-admin", *args, timeout=WAIT_S + 60)


def query(*args):
    return json.loads(admin(*args, "-o", "json"))


def client(*args):
    return ["kubectl", "exec", "-i", "client", "--", "flotilla", *args, *SHOP]


def broker_pods():
    return get("pods", "-l", "app.kubernetes.io/component=broker")["items"]


def pod_ids():
    return {pod["metadata"]["uid"] for pod in broker_pods()}


def expect_brokers(count):
    wanted = [(n + 1, "up", ZONE) for n in range(count)]
    comes_to(
        lambda: sorted((b["node"], b["state"], b["rack"]) for b in query("node", "list")),
        wanted.__eq__, WAIT_S, 2,
    )  # fmt: skip
    admin("cluster", "health", "--until-healthy", "--wait", str(WAIT_S))


class HelmSuite:
    """A suite runs on a node of its own. Its `steps` returns (name, function, *arguments)."""

    def __init__(self, node):
        self.node = node
        self.authority = self.writer = None

    @classmethod
    def fetch(cls, image):
        """Gets what the suite needs besides the image, while the network is still reachable."""

    def issue_certificates(self, days=90):
        """Fills the Secrets with the names that the chart would request from cert-manager."""
        objects = render(*PRODUCTION)
        for suffix in ("-tls", "-peer-tls"):
            spec = objects["Certificate" + suffix]["spec"]
            name = spec["secretName"]
            usages = [u.replace(" auth", "Auth") for u in spec["usages"] if " auth" in u]
            hosts = ",".join("DNS:" + host for host in spec["dnsNames"])
            self.authority.issue(name, hosts, ",".join(usages), days)
            files = {"tls.crt": name + ".crt", "tls.key": name + ".key", "ca.crt": "ca.crt"}
            data = {key: (self.node.files / file).read_text() for key, file in files.items()}
            apply("v1", "Secret", name, type="kubernetes.io/tls", stringData=data)

    def connect(self, pod, port):
        context = ssl.create_default_context(cafile=self.authority.pem)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # The test's CA has no key usage.
        plain = socket.create_connection((pod["status"]["podIP"], port), 60)
        host = f"{pod['metadata']['name']}.flotilla.{NAMESPACE}.svc.cluster.local"
        return context.wrap_socket(plain, server_hostname=host)

    def prepare(self):
        kubectl("label", "namespace", NAMESPACE, "pod-security.kubernetes.io/enforce=restricted")
        self.node.add_volumes(6)  # five brokers and the backups
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        apply("v1", "PersistentVolumeClaim", "flotilla-backups", spec=claim)
        apply("v1", "Secret", "flotilla-admin", stringData={"password": ADMIN_PASSWORD + "\n"})
        apply("v1", "Secret", "shop-password", stringData={"password": "secret"})
        self.authority = Authority(self.node.files)
        self.issue_certificates()
        kubectl("wait", "serviceaccount/default", "--for=create", TIMEOUT)
        fails(["kubectl", "run", "unrestricted", "--image=flotilla"], "violates PodSecurity")

    def install(self):
        helm(*UPGRADE)
        expect_brokers(3)
        expect("2592000000" in admin("config", "get", "--topic", "orders"), "no retention.ms")

    def load(self, *options):
        spec = render(*VALUES)["CronJob-backup"]["spec"]["jobTemplate"]["spec"]["template"]["spec"]
        spec["containers"][0].update(command=["sleep"], args=["86400"])
        apply("v1", "Pod", "client", spec=spec)
        kubectl("wait", "pod/client", "--for=condition=Ready", TIMEOUT)
        self.writer = Writer(client("produce", "orders", "--wait", str(WAIT_S), *options))
        self.writer.start()
        run(client("consume", "orders", "-n", "100"), WAIT_S, stdin=b"")
        fails(client("topic", "create", "other"), "TOPIC_AUTHORIZATION_FAILED")

    def nothing_lost(self):
        read = sorted(map(int, admin("consume", "orders", "-e", "-b", "localhost:9094").split()))
        text = f"{len(read)} records read, {self.writer.written} written"
        expect(read == list(range(self.writer.written)), text)
        return text

    def remove_cluster(self):
        """A released volume is not used again, so the next cluster needs three new ones."""
        uninstall()
        kubectl("delete", "pvc", "-l", "app.kubernetes.io/component=broker")
        self.node.add_volumes(3)
