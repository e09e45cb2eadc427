"""Installs, upgrades, scales, rolls back and reinstalls the Helm chart while a client writes."""

import base64
import glob
import http.client
import ssl

from harness import comes_to, expect, run
from helm_cluster import (
    ADMIN_PASSWORD,
    POD_VALUES,
    TIMEOUT,
    UPGRADE,
    WAIT_S,
    HelmSuite,
    admin,
    broker_pods,  # fmt: skip
    client,
    expect_brokers,
    helm,
    pod_ids,
    query,
    uninstall,
)
from helm_rendering import CHART, NAMESPACE, TEMPLATE, fails, render
from kubernetes_node import apply, kubectl
from s3_servers import MinIO


class Lifecycle(HelmSuite):
    def protected_ports(self):
        pod = broker_pods()[0]
        for password, status in ((ADMIN_PASSWORD, 200), ("wrong", 401)):
            console = http.client.HTTPConnection("flotilla-console", 8082)
            login = base64.b64encode(f"admin:{password}".encode()).decode()
            with self.connect(pod, 8082) as console.sock:
                console.request("GET", "/v1/topics", headers={"Authorization": "Basic " + login})
                response = console.getresponse()
                expect(response.status == status, response.read().decode())
        try:
            with self.connect(pod, 9093) as peer:
                outcome = peer.recv(1)
        except ssl.SSLError as error:
            outcome = error.reason
        expect(outcome == "TLSV13_ALERT_CERTIFICATE_REQUIRED", repr(outcome))

    def registry(self):
        schema = b'{"type": "record", "name": "Order", "fields": []}'
        options = ["orders-value", "-", "--registry=https://flotilla-registry:8081"]
        options.append("-Xbasic.auth.credentials.source=SASL_INHERIT")
        run(client("schema", "register", *options), WAIT_S, stdin=schema)
        expect("Order" in admin("schema", "show", "orders-value"), "the schema is missing")

    def renewal(self):
        self.issue_certificates()

        def certificate(pod, port):
            with self.connect(pod, port) as connection:
                return ssl.DER_cert_to_PEM_cert(connection.getpeercert(True))

        pods = broker_pods()
        new = {(self.node.files / f"flotilla-{n}.crt").read_text() for n in ("tls", "peer-tls")}
        ports = (9092, 9093, 9094, 8082)
        comes_to(lambda: {certificate(p, n) for p in pods for n in ports}, new.__eq__, WAIT_S, 2)
        restarts = [pod["status"]["containerStatuses"][0]["restartCount"] for pod in broker_pods()]
        expect(restarts == [0, 0, 0], repr(restarts))

    def scale_up(self, *command):
        before = pod_ids()
        helm(*command)
        expect_brokers(5)
        expect(before < pod_ids(), "scaling restarted a broker")

    def rejected_scale_down(self):
        admin("topic", "create", "wide", "-p", "1", "-r", "4")
        fails(["kubectl", "scale", "statefulset/flotilla", "--replicas=3"], "not been drained")
        fails(["helm", *UPGRADE, TIMEOUT], "flotilla-resize")
        log = kubectl("logs", "job/flotilla-resize")
        expect("keeps its 5 brokers" in log, log)
        expect_brokers(5)
        admin("topic", "delete", "wide", "--yes")

    def cancelled_scale_down(self):
        admin("cluster", "balance")
        admin("plan", "pause")
        before = pod_ids()
        fails(["helm", *UPGRADE, "--timeout=30s"], "flotilla-resize")
        comes_to(lambda: [b["drain"] for b in query("node", "list")],
                 lambda drains: drains.count("remove") == 2, WAIT_S, 2)  # fmt: skip
        helm(*UPGRADE, "--set=replicaCount=5")
        admin("plan", "resume")
        expect_brokers(5)
        expect(before == pod_ids(), "a pod was deleted")

    def scale_down(self):
        """Brokers 4 and 5 have the only copies of some records, and two of five votes."""
        admin("topic", "create", "single", "-p", "10", "-r", "1")
        fill = "for p in $(seq 0 9); do echo $p | flotilla-admin produce single -p $p; done"
        kubectl("exec", "flotilla-0", "--", "sh", "-ec", fill)
        partitions = query("topic", "describe", "single")["partitions"]
        expect({4, 5} <= {p["leader"] for p in partitions}, repr(partitions))
        comes_to(lambda: [b["voter"] for b in query("node", "list")], all, WAIT_S, 2)
        helm("rollback", "flotilla", "1")
        expect_brokers(3)
        records = sorted(map(int, admin("consume", "single", "-e").split()))
        expect(records == list(range(10)), repr(records))

    def rolling_update(self):
        before = pod_ids()
        helm(*UPGRADE, r"--set=config.log\.retention\.ms=987654321")
        expect_brokers(3)
        expect(not before & pod_ids(), "a broker was not restarted")
        expect("987654321" in admin("config", "get", "--node", "1"), "the setting is missing")

    def bad_update(self):
        before = pod_ids()
        run(["helm", *UPGRADE, "--no-hooks", r"--set=config.num\.partitions=many"], WAIT_S)
        comes_to(lambda: kubectl("logs", "flotilla-2", status=None),
                 lambda log: "num.partitions" in log and "many" in log, WAIT_S, 2)  # fmt: skip
        kubectl("wait", "pdb/flotilla", "--for=jsonpath={.status.currentHealthy}=2", TIMEOUT)
        eviction = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": "flotilla-0"},
        }
        path = f"/api/v1/namespaces/{NAMESPACE}/pods/flotilla-0/eviction"
        file = self.node.write("eviction.json", eviction)
        fails(["kubectl", "create", "--raw", path, "-f", file], "disruption budget")
        helm("rollback", "flotilla")
        expect_brokers(3)
        expect(len(before & pod_ids()) == 2, "the update reached a second broker")

    def backup(self):
        for job in ("backup-1", "backup-2"):
            kubectl("create", "job", job, "--from=cronjob/flotilla-backup")
            kubectl("wait", "job/" + job, "--for=condition=Complete", TIMEOUT)
        kubectl("exec", "client", "--", "flotilla", "backup", "verify", "/mnt/backup/flotilla")
        kept = kubectl("exec", "client", "--", "ls", "/mnt/backup/flotilla/snapshots")
        expect(len(kept.split()) == 1, kept)

    def reinstall(self):
        uninstall()
        expect(not broker_pods(), "a broker is still running")
        self.install()

    def defaults(self):
        self.remove_cluster()
        helm("install", "flotilla", CHART, POD_VALUES)
        admin("topic", "create", "earlier")

    def without_helm(self):
        """The last change is to the jobs' pods, as a new image would be."""
        self.remove_cluster()
        for topic, policy in (
            ("first", "IfNotPresent"),
            ("second", "IfNotPresent"),
            ("third", "Never"),
        ):
            values = f"--set=topics[0].name={topic},image.pullPolicy={policy}"
            kubectl("apply", "-f", "-", stdin=run([*TEMPLATE, POD_VALUES, values]))
            job = render(POD_VALUES, values)["Job-configure"]["metadata"]["name"]
            kubectl("wait", "job/" + job, "--for=condition=Complete", TIMEOUT)
            kubectl("rollout", "status", "statefulset/flotilla", TIMEOUT)
            admin("topic", "describe", topic)

    def rotated_secret(self):
        apply("v1", "Secret", "flotilla-admin", stringData={"password": "another"})
        fails(["helm", *UPGRADE, TIMEOUT], "flotilla-configure")
        log = kubectl("logs", "job/flotilla-configure")
        expect("reject the password in the admin Secret" in log, log)
        apply("v1", "Secret", "flotilla-admin", stringData={"password": ADMIN_PASSWORD})

    def secured_later(self):
        kubectl("exec", "-i", "flotilla-0", "--", "flotilla-admin", "user", "create", "admin",
                stdin=ADMIN_PASSWORD.encode() + b"\n")  # fmt: skip
        helm(*UPGRADE, r"--set=config.peer\.tls=accept,gateway.enabled=false")
        helm(*UPGRADE)
        expect_brokers(3)
        admin("topic", "describe", "earlier")
        self.protected_ports()

    def tiered(self):
        server = MinIO(9000)
        server.host = ""  # all addresses of the test's network namespace
        apply("v1", "Secret", "s3", stringData=server.environment)
        endpoint = f"http://{broker_pods()[0]['status']['hostIP']}:{server.port}"
        with server:
            helm(
                *UPGRADE,
                f"--set=tier.url={server.url},s3.endpoint={endpoint},s3.secretName=s3",
                f"--set=backup.claimName=,backup.url={server.url}-backups,backup.tier=true",
                r"--set=config.tier\.upload\.interval\.ms=1000",
            )
            settings = ("-c", "remote.storage.enable=true", "-c", "local.retention.ms=1")
            admin("topic", "create", "history", "-p", "1", *settings)
            kubectl("exec", "-i", "flotilla-0", "--", "flotilla-admin", "produce", "history",
                    stdin=b"old\n")  # fmt: skip
            objects = f"{server.data}/{server.bucket}/tier/**/*.log"
            comes_to(lambda: glob.glob(objects, recursive=True), bool, WAIT_S, 1)
            expect(admin("consume", "history", "-e").split() == ["old"], "the record is lost")
            kubectl("create", "job", "backup-3", "--from=cronjob/flotilla-backup")
            kubectl("wait", "job/backup-3", "--for=condition=Complete", TIMEOUT)
            kubectl("exec", "flotilla-0", "--", "flotilla", "backup", "verify",
                    server.url + "-backups")  # fmt: skip

    def steps(self):
        return (
            ("the namespace enforces restricted Pod Security", self.prepare),
            ("helm install forms a cluster with racks and topics", self.install),
            ("a declared user can do only what its ACLs allow", self.load),
            ("the console needs a password, and the peer port a certificate", self.protected_ports),
            ("a producer registers a schema through the registry's service", self.registry),
            ("renewed certificates apply without a restart", self.renewal),
            ("helm upgrade adds two brokers", self.scale_up, *UPGRADE, "--set=replicaCount=5"),
            ("an unsafe scale-down is rejected", self.rejected_scale_down),
            ("a scale-down that times out can be cancelled", self.cancelled_scale_down),
            ("helm rollback moves the data off two brokers", self.scale_down),
            ("removed brokers rejoin on their volumes", self.scale_up, "rollback", "flotilla", "2"),
            ("one upgrade removes two brokers and restarts the rest", self.rolling_update),
            ("a bad update stops one broker, blocks evictions and is rolled back", self.bad_update),
            ("the backup job adds and prunes snapshots", self.backup),
            ("every record was acknowledged", lambda: self.writer.finish()),
            ("a reinstall uses the kept volumes", self.reinstall),
            ("the gateway returns each record once", self.nothing_lost),
            ("a new cluster runs with the default values", self.defaults),
            ("two upgrades secure that cluster", self.secured_later),
            ("an upgrade adds tiered storage and backups to a bucket", self.tiered),
            ("the job explains a changed admin Secret", self.rotated_secret),
            ("each output of helm template can be applied", self.without_helm),
        )
