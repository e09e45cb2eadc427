"""Follows the manual for Kubernetes while a producer writes and a consumer group reads."""

import json
import pty
import re
import subprocess
import threading
import time

from harness import capture, comes_to, expect, run, until
from helm_cluster import (
    TIMEOUT,
    UPGRADE,
    WAIT_S,
    HelmSuite,
    admin,
    client,
    expect_brokers,
    helm,
    pod_ids,
    query,
)
from helm_rendering import NAMESPACE, PRODUCTION, TEMPLATE, fails, render
from kubernetes_node import DNS_CACHE_S, SERVICE_SUBNET, SOCKET, kubectl
from manual import REPOSITORY, blocks

PAGES = (REPOSITORY / "docs/kubernetes.md", REPOSITORY / "docs/kubernetes-recovery.md")
# Each pair has a name in the manual, and the name on the test's node.
MANUAL_REGISTRY, REGISTRY = "registry.example.com", "docker.io/library"
MANUAL_PREFIX, SERVICE_PREFIX = "10.96.0.", SERVICE_SUBNET.removesuffix("0/22")
GROUP = "shop-reader"
# The manual recommends this for librdkafka. It is the default of Java's clients.
CONNECT_TIMEOUT = "-Xsocket.connection.setup.timeout.ms=10000"


class GroupReader(threading.Thread):
    """A group member that reads the numbers of a Writer. It exits if a commit fails, and is
    restarted like any application. So it may get a record again, but each must have one offset,
    and the order in which it was written."""

    def __init__(self):
        super().__init__(daemon=True)
        self.records, self.numbers = set(), set()
        self.pid, self.over = None, False

    def run(self):
        options = ("-g", GROUP, "-f", r"%p %o %v\n", f"--wait={WAIT_S}", CONNECT_TIMEOUT)
        command = client("consume", "orders", *options)
        at = command.index("flotilla")
        command[at:at] = ["sh", "-c", 'echo $$; exec "$@"', "sh"]
        while not self.over:
            with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as p:
                self.pid = int(p.stdout.readline())
                for line in p.stdout:
                    record = tuple(map(int, line.split()))
                    self.records.add(record)
                    self.numbers.add(record[2])

    def await_records(self, count):
        wanted = set(range(count))
        until(lambda: wanted <= self.numbers,
              lambda: f"{len(wanted - self.numbers)} records were not read", WAIT_S)  # fmt: skip

    def finish(self, count):
        self.await_records(count)
        self.over = True
        kubectl("exec", "client", "--", "kill", str(self.pid))
        self.join(WAIT_S)
        expect(len(self.records) == count, f"{len(self.records)} records read, {count} written")
        expect(len({r[:2] for r in self.records}) == count, "an offset was used twice")
        by_offset = sorted(self.records)
        expect(by_offset == sorted(by_offset, key=lambda r: (r[0], r[2])), "records were reordered")


def rendering():
    addresses = "--set=brokerAddresses={10.96.0.20,10.96.0.21,10.96.0.22}"
    fails([*TEMPLATE, addresses, "--set=replicaCount=4"], "an address for each")
    objects = render(*PRODUCTION, addresses)
    wanted = objects["ServiceMonitor-addresses"]["spec"]["selector"]["matchLabels"].items()
    labels = {name: o["metadata"].get("labels", {}) for name, o in objects.items()}
    scraped = [name for name in labels if wanted <= labels[name].items()]
    expect(scraped == ["Service-0", "Service-1", "Service-2"], repr(scraped))
    expect(objects["CronJob-restore"]["spec"]["suspend"], "the restore job has a schedule")
    bucket = render("--set=backup.url=s3://backups,s3.secretName=s3")["CronJob-restore"]
    expect("AWS_SECRET_ACCESS_KEY" in repr(bucket), "the restore job cannot reach the bucket")


def resolve(prefix):
    name = f"{prefix}flotilla.{NAMESPACE}.svc.cluster.local"
    answer = kubectl("exec", "client", "--", "nslookup", "-type=a", name, status=None)
    return sorted(re.findall(r"Address: ([0-9.]+)\n", answer))


def commands_in(text):
    return re.findall(r"`(flotilla [^`]+)`", text)


def await_next_step(pod, beginning):
    """Waits until a next step of `cluster health` has such a command, and returns the command."""

    def find(health):
        commands = commands_in("".join(re.findall(r"next step: .*", health)))
        return [command for command in commands if command.startswith(beginning)]

    health = ("exec", pod, "--", "flotilla", "cluster", "health")
    return find(comes_to(lambda: kubectl(*health, status=None), find, WAIT_S, 1))[0]


def type_in(pod, command):
    """Runs a command on a terminal in the pod, and answers its prompt with yes."""
    keyboard, terminal = pty.openpty()
    with open(keyboard, "wb", 0) as keys, open(terminal, "rb", 0) as stdin:
        keys.write(b"y\n")
        shell = ["kubectl", "exec", "-it", pod, "--", "sh", "-c", command]
        done = capture(shell, WAIT_S, stdin=stdin)
    expect(done.returncode == 0, f"{command}: {done.stdout} {done.stderr}")


def recover_metadata(pod):
    """For a broker that has started without a controller. False if another has a newer copy."""

    def await_text(pattern, *command):
        def output():
            done = capture(["kubectl", *command], WAIT_S, text=True)
            return done.stdout + done.stderr

        return comes_to(output, lambda text: re.search(pattern, text), WAIT_S, 1)

    recover = "flotilla cluster force-recover"
    await_text(recover, "exec", pod, "--", "flotilla", "cluster", "health", "--wait=1")
    kubectl("exec", pod, "--", *recover.split(), "--stop-broker", "--yes")
    return "newer copy" not in await_text("newer copy|is now the controller", "logs", pod)


class Recovery(HelmSuite):
    reader = None

    def follow(self, section):
        """Runs the `sh` blocks of a section, and returns their output."""
        manual = (block for page in PAGES for block in blocks(page))
        found = [b.code for b in manual if b.section == section and b.language == "sh"]
        expect(found, f"the manual has no commands in {section}")
        code = "".join(found).replace(MANUAL_PREFIX, SERVICE_PREFIX)
        shell = ["env", "-C", str(self.node.files), "bash", "-euo", "pipefail", "-c", code]
        return run(shell, 2 * WAIT_S, stdin=b"").decode()

    def clients_continue(self):
        self.reader.await_records(self.writer.written + 1)

    def start_clients(self):
        """Also gives the manual's commands the chart and the values that they name."""
        (self.node.files / "deploy").symlink_to(REPOSITORY / "deploy")
        values = run(["helm", "get", "values", "flotilla", "--output=yaml"])
        self.node.write("values.yaml", values.decode())
        self.load(CONNECT_TIMEOUT)
        self.reader = GroupReader()
        self.reader.start()
        schema = b'{"type": "record", "name": "Order", "fields": []}'
        kubectl("exec", "-i", "flotilla-0", "--", "flotilla", "schema", "register", "orders-value",
                "-", stdin=schema)  # fmt: skip
        self.clients_continue()

    def own_options(self):
        in_pod = ["kubectl", "exec", "flotilla-0", "--"]
        run([*in_pod, "flotilla", "user", "list"])
        as_shop = [option for option in client() if option.startswith("-X")]
        fails([*in_pod, "flotilla", "topic", "create", "other", *as_shop], "AUTHORIZATION_FAILED")
        elsewhere = ("env", "FLOTILLA_BOOTSTRAP_SERVER=flotilla:9092")
        fails([*in_pod, *elsewhere, "flotilla", "user", "list", "--wait=1"], "was not used")
        recover = ("flotilla", "cluster", "force-recover", "--stop-broker", "--yes")
        fails([*in_pod, *recover], "was not stopped")
        expect("PROFILE" not in kubectl("logs", "flotilla-0"), "the broker reads the variable")

    def notes(self):
        notes = run(["helm", "get", "notes", "flotilla"]).decode()
        commands = re.findall(r"(?m)^ +(kubectl .* exec .*)", notes)
        expect(commands, notes)
        for command in commands:
            run(["sh", "-c", command], WAIT_S)
        self.follow("Recovery on Kubernetes")

    def expiring_certificate(self):
        def await_warning(expected):
            def matches(health):
                warning = r"Brokers 1, 2, 3: .*flotilla-peer-tls.* expires in 2 days"
                return bool(re.search(warning, "".join(health["warnings"]))) == expected

            comes_to(lambda: query("cluster", "health", "--until-healthy"), matches, WAIT_S, 2)

        self.issue_certificates(days=2)
        await_warning(True)
        self.issue_certificates()
        await_warning(False)
        self.clients_continue()

    def scaling(self):
        self.follow("Scaling")
        expect_brokers(3)
        self.clients_continue()

    def restart_all(self, limit_s=WAIT_S):
        """Measures from the deletion until new records are read again."""
        before, started = pod_ids(), time.monotonic()
        kubectl("delete", "pods", "-l", "app.kubernetes.io/component=broker")
        self.clients_continue()
        seconds = time.monotonic() - started
        expect_brokers(3)
        expect(not before & pod_ids(), "a pod was not deleted")
        text = f"the clients waited for {seconds:.0f} s"
        expect(seconds < limit_s, text)
        return text

    def fixed_addresses(self):
        before = pod_ids()
        self.follow("Restarting all brokers")
        expect(before == pod_ids(), "a broker was restarted")
        others = ",".join(f"{SERVICE_PREFIX}{n}" for n in (30, 31, 32))
        upgrade = ["helm", "upgrade", "flotilla", str(REPOSITORY / "deploy/helm/flotilla")]
        fails([*upgrade, "--reuse-values", f"--set=brokerAddresses={{{others}}}"], "cannot change")
        addresses = [f"{SERVICE_PREFIX}{n}" for n in (20, 21, 22)]
        wanted = [addresses, *([address] for address in addresses)]
        names = ("", "flotilla-0.", "flotilla-1.", "flotilla-2.")
        comes_to(lambda: [resolve(name) for name in names], wanted.__eq__, WAIT_S, 2)
        return self.restart_all(DNS_CACHE_S)

    def lose_volume(self, ordinal):
        self.node.add_volumes(1)
        kubectl("delete", "pvc", f"data-flotilla-{ordinal}", "--wait=false")
        kubectl("delete", "pod", f"flotilla-{ordinal}")

    def one_volume(self):
        self.node.add_volumes(1)
        self.follow("One lost volume")
        expect_brokers(3)
        self.clients_continue()

    def printed_steps(self):
        self.lose_volume(2)
        replace = "flotilla node replace-disk 3"
        comes_to(lambda: commands_in(kubectl("logs", "flotilla-2", status=None)),
                 lambda commands: replace in commands, WAIT_S, 1)  # fmt: skip
        type_in("flotilla-2", await_next_step("flotilla-2", replace))
        expect_brokers(3)
        self.clients_continue()

    def lose_majority(self, first, second):
        """The survivor has every acknowledged record, because it was needed for the majority."""
        self.lose_volume(first)
        self.clients_continue()
        self.lose_volume(second)

    def printed_steps_without_majority(self):
        self.lose_majority(1, 2)
        recover = await_next_step("flotilla-0", "flotilla cluster force-recover")
        fails(["kubectl", "exec", "flotilla-0", "--", *recover.split(), "--yes"], "--stop-broker")
        for beginning in (
            recover,
            "flotilla node replace-disk 2 --lose-data",
            "flotilla node replace-disk 3 --lose-data",
            "flotilla partition force-recover",
        ):
            type_in("flotilla-0", await_next_step("flotilla-0", beginning))
        expect_brokers(3)
        self.clients_continue()

    def two_volumes(self):
        self.lose_majority(0, 1)
        await_next_step("flotilla-2", "flotilla cluster force-recover")
        output = self.follow("Two lost volumes")
        for topic in ("orders", "__consumer_offsets", "_schemas"):
            expect(re.search(rf"(?m)^{topic} .* recovered", output), output)
        expect_brokers(3)
        self.clients_continue()
        kubectl("exec", "flotilla-2", "--", "test", "!", "-e", "/var/lib/kafka/data/force-recover")

    def finish_clients(self):
        self.writer.finish()
        self.reader.finish(self.writer.written)
        return self.nothing_lost()

    def restore_topic(self):
        kubectl("create", "job", "backup", "--from=cronjob/flotilla-backup")
        kubectl("wait", "job/backup", "--for=condition=Complete", TIMEOUT)
        self.follow("Restoring one topic")
        read = sorted(map(int, admin("consume", "orders-before", "-e").split()))
        expect(read == list(range(self.writer.written)), f"{len(read)} records were restored")

    def restore_cluster(self):
        def snapshots():
            command = ("flotilla", "backup", "list", "/mnt/backup/flotilla", "-o", "json")
            return json.loads(kubectl("exec", "client", "--", *command))

        original, backup = query("cluster", "status")["cluster"], snapshots()
        self.remove_cluster()
        self.follow("Restoring a cluster")
        expect_brokers(3)
        expect(query("cluster", "status")["cluster"] != original, "the cluster is not new")
        expect("Order" in admin("schema", "show", "orders-value"), "the schema is missing")
        text = self.nothing_lost()
        run(client("produce", "orders"), WAIT_S, stdin=b"next\n")
        unread = run(client("consume", "orders", "-g", GROUP, "-e"), WAIT_S, stdin=b"")
        expect(unread == b"next\n", f"the group read {len(unread.split())} records")
        kubectl("create", "job", "backup-2", "--from=cronjob/flotilla-backup")
        kubectl("wait", "job/backup-2", "--for=condition=Complete", TIMEOUT)
        expect(snapshots() == backup, "the new cluster changed the old backup")
        return text

    def first_three_volumes(self):
        """The three empty brokers must not form a new cluster."""
        self.remove_cluster()
        self.node.add_volumes(5)
        helm(*UPGRADE, "--set=replicaCount=5", "--set-json=topics=[]")
        expect_brokers(5)
        original = query("cluster", "status")["cluster"]
        admin("topic", "create", "five", "-p", "1", "-r", "5")
        kubectl("exec", "-i", "flotilla-0", "--", "flotilla", "produce", "five", stdin=b"kept\n")
        expect_brokers(5)
        kubectl("delete", "pvc", *(f"data-flotilla-{n}" for n in range(3)), "--wait=false")
        kubectl("delete", "pods", "-l", "app.kubernetes.io/component=broker")
        comes_to(lambda: kubectl("logs", "flotilla-0", status=None),
                 lambda log: "but no controller responds" in log, WAIT_S, 1)  # fmt: skip
        survivor = next(pod for pod in ("flotilla-4", "flotilla-3") if recover_metadata(pod))
        for beginning in (
            *(f"flotilla node replace-disk {node}" for node in (1, 2, 3)),
            "flotilla partition force-recover",
        ):
            type_in(survivor, await_next_step(survivor, beginning))
        expect_brokers(5)
        expect(query("cluster", "status")["cluster"] == original, "the cluster is a new one")
        expect(admin("consume", "five", "-e") == "kept\n", "the record is lost")

    def first_install(self):
        self.remove_cluster()
        version = (REPOSITORY / "VERSION").read_text().strip()
        names = (f"{registry}/flotilla:{version}" for registry in (REGISTRY, MANUAL_REGISTRY))
        run(["ctr", "-a", SOCKET, "-n", "k8s.io", "images", "tag", *names])
        self.follow("Kubernetes")

    def steps(self):
        return (
            ("the chart renders fixed addresses and the restore job", rendering),
            ("the namespace enforces restricted Pod Security", self.prepare),
            ("helm install forms a cluster", self.install),
            ("a producer writes and a group reads", self.start_clients),
            ("flotilla is the administrator unless it has options of its own", self.own_options),
            ("the commands in the release's notes work", self.notes),
            ("an expiring certificate is reported until it is renewed", self.expiring_certificate),
            ("all pods are deleted at once", self.restart_all),
            ("the manual's commands add and remove brokers", self.scaling),
            ("one lost volume is replaced", self.one_volume),
            ("the cluster recovers from two lost volumes", self.two_volumes),
            ("all pods are deleted at once, with brokerAddresses", self.fixed_addresses),
            ("the next step for one lost volume works as typed", self.printed_steps),
            ("the next steps for two work as typed", self.printed_steps_without_majority),
            ("every record was acknowledged and read, in order", self.finish_clients),
            ("one topic is restored beside its original", self.restore_topic),
            ("a new release is restored from the backup", self.restore_cluster),
            ("five brokers recover from the loss of the first three", self.first_three_volumes),
            ("the manual's first commands install the defaults", self.first_install),
        )
