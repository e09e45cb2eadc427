"""Makes routine changes and mistakes with Helm, while clients write and read."""

import gzip
import io
import json
import os
import subprocess
import tarfile
import threading
import time
from pathlib import Path

from harness import ROOT, capture, comes_to, expect, run
from helm_cluster import (
    TIMEOUT,
    UPGRADE,
    VALUES,
    WAIT_S,
    HelmSuite,
    admin,
    broker_pods,
    client,
    expect_brokers,
    helm,
    pod_ids,
    query,
)
from helm_rendering import CHART
from kubernetes_node import SOCKET, image_build, kubectl
from release import RELEASES, release

PREVIOUS, (PREVIOUS_COMMIT, PREVIOUS_LEVEL) = list(RELEASES.items())[-1]
REUSE = ("upgrade", "flotilla", CHART, "--reuse-values")
# An update with a broker down stopped the cluster for 23 s or more.
PAUSE_S = 15


class Reader(threading.Thread):
    """Consumes the writer's records as they arrive, and measures the pauses between them."""

    def __init__(self):
        super().__init__(daemon=True)
        command = client("consume", "orders", "--wait", str(WAIT_S))
        self.consumer = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        self.records, self.longest_pause = [], 0.0

    def run(self):
        last = None
        for line in self.consumer.stdout:
            self.records.append(int(line))
            now = time.monotonic()
            self.longest_pause, last = max(self.longest_pause, now - (last or now)), now


def previous_files(*paths):
    archive = run(["git", "-C", ROOT, "archive", PREVIOUS_COMMIT, *paths])
    return dict(files_of(archive))


def files_of(archive):
    with tarfile.open(fileobj=io.BytesIO(archive)) as tar:
        return [(m.name, tar.extractfile(m).read()) for m in tar if m.isfile()]


def previous_image(image, binary):
    """The current image's libraries, with the previous release's binary and scripts."""
    (layer,) = (data for name, data in files_of(image) if name.endswith("layer.tar"))
    tree = image_build.Tree(0)
    with tarfile.open(fileobj=io.BytesIO(layer)) as tar:
        for m in tar:
            tree.entries["/" + m.name] = m, tar.extractfile(m).read() if m.isfile() else b""
    tree.file("/usr/bin/flotilla", binary, 0o755)
    for name, data in previous_files("deploy/image/root").items():
        tree.file(name.removeprefix("deploy/image/root"), data, 0o755)
    config = image_build.configuration(tree.tar(), os.uname().machine, PREVIOUS, 0)
    return image_build.archive(tree.tar(), config, ["flotilla:" + PREVIOUS], 0)


def revision():
    history = json.loads(run(["helm", "history", "flotilla", "-o", "json"]))
    return str(max(r["revision"] for r in history if r["status"] == "deployed"))


def helm_says(text, *args, status=0):
    """The hooks' reasons must be in Helm's own output."""
    done = capture(["helm", *args, TIMEOUT], 3 * WAIT_S, text=True)
    output = done.stdout + done.stderr
    expect(done.returncode == status and text in output, f"{args}: {done.returncode}: {output}")
    return output


def rejected(reason, *args):
    before = pod_ids()
    helm_says(reason, *args, status=1)
    expect(pod_ids() == before, "a broker was restarted")


def expect_release(version, level):
    expect_brokers(3)
    images = {pod["spec"]["containers"][0]["image"] for pod in broker_pods()}
    expect(images == {"flotilla:" + version}, repr(images))
    status = query("cluster", "status")
    expect(status["level"] == level, repr(status))


def break_broker(node):
    """The pod keeps failing until it is replaced, because this image has no broker."""
    kubectl("set", "image", f"pod/flotilla-{node - 1}", "flotilla=pause:test")
    kubectl("wait", f"pod/flotilla-{node - 1}", "--for=condition=Ready=false", TIMEOUT)
    comes_to(lambda: query("node", "list")[node - 1]["state"], "down".__eq__, WAIT_S, 2)


def may_read(user, topic):
    answer = kubectl("exec", "flotilla-0", "--", "flotilla-admin", "acl", "test", user, "read",
                     "topic:" + topic, status=None)  # fmt: skip
    expect(answer.startswith(("yes", "no")), answer)
    return answer.startswith("yes")


class Changes(HelmSuite):
    version = Path(ROOT, "VERSION").read_text().strip()
    image = binary = reader = None
    # Revisions to roll back to.
    old_chart = old_image = upgraded = None

    @classmethod
    def fetch(cls, image):
        cls.image = Path(image)
        cls.binary = Path(ROOT, release(os.path.dirname(image), PREVIOUS), "flotilla")

    def served(self, function, *args):
        """Runs a step, during which the clients must not pause for long."""
        self.reader.longest_pause = 0.0
        function(*args)
        written = self.writer.written
        comes_to(lambda: len(self.reader.records), lambda read: read > written, WAIT_S)
        text = f"the longest pause was {self.reader.longest_pause:.1f} s"
        expect(self.reader.longest_pause < PAUSE_S, text)
        return text

    def install_previous(self):
        image = previous_image(self.image.read_bytes(), self.binary.read_bytes())
        run(["ctr", "-a", SOCKET, "-n", "k8s.io", "images", "import", "-"], WAIT_S,
            stdin=gzip.decompress(image))  # fmt: skip
        for name, data in previous_files("deploy/helm/flotilla").items():
            self.node.write("previous/" + name, data.decode())
        helm("install", "flotilla", self.node.files / "previous/deploy/helm/flotilla", *VALUES)
        expect_release(PREVIOUS, PREVIOUS_LEVEL)
        self.old_chart = revision()
        self.load()
        self.reader = Reader()
        self.reader.start()

    def upgrade(self):
        helm(*REUSE)
        expect_release(self.version, PREVIOUS_LEVEL)
        self.upgraded = revision()

    def roll_back(self):
        helm("rollback", "flotilla", self.old_chart)
        expect_release(PREVIOUS, PREVIOUS_LEVEL)

    def upgrade_chart_first(self):
        helm(*UPGRADE, "--set=image.tag=" + PREVIOUS)
        expect_release(PREVIOUS, PREVIOUS_LEVEL)
        self.old_image = revision()
        helm(*UPGRADE)
        self.upgraded = revision()

    def finalized(self):
        admin("cluster", "finalize", "--yes")
        reason = f"supports only level {PREVIOUS_LEVEL}"
        rejected(reason, *UPGRADE, "--set=image.tag=" + PREVIOUS)
        rejected(reason, "rollback", "flotilla", self.old_image)
        helm("rollback", "flotilla", revision())

    def unchecked_rollback(self):
        """Helm runs the hooks of the old chart, which has no check."""
        before = pod_ids()
        run(["helm", "rollback", "flotilla", self.old_chart, TIMEOUT], 3 * WAIT_S)
        comes_to(lambda: kubectl("logs", "flotilla-2", status=None),
                 lambda log: "feature level" in log and "supports" in log, WAIT_S, 2)  # fmt: skip
        helm("rollback", "flotilla", self.upgraded)
        expect_release(self.version, query("cluster", "status")["newest_level"])
        expect(len(before & pod_ids()) == 2, "the rollback reached a second broker")

    def last_broker_down(self):
        break_broker(3)
        helm(*UPGRADE, "--set=podLabels.change=first")
        expect_brokers(3)

    def broker_down(self):
        break_broker(2)
        reason = "Broker 2 is down or out of sync"
        rejected(reason, "rollback", "flotilla", self.upgraded)
        helm_says("", "rollback", "flotilla", revision())
        rejected(reason, *UPGRADE, "--set=podLabels.change=second")
        before = pod_ids()
        helm_says("", *UPGRADE, "--set=podLabels.change=first,replicaCount=4")
        expect(before < pod_ids(), "scaling restarted a broker")
        kubectl("delete", "pod", "flotilla-1", TIMEOUT)
        expect_brokers(4)

    def scaled_by_hand(self):
        kubectl("scale", "statefulset/flotilla", "--replicas=5")
        expect_brokers(5)
        helm(*UPGRADE, "--set=podLabels.change=first")
        expect_brokers(3)

    def two_replicas(self):
        admin("topic", "create", "pair", "-p", "1", "-r", "2")
        rejected("would stop pair/0", *UPGRADE)
        before = pod_ids()
        helm_says("Continuing because of forceUpdate", *UPGRADE, "--set=forceUpdate=true", "--wait")
        expect_brokers(3)
        expect(not before & pod_ids(), "a broker was not restarted")
        admin("topic", "delete", "pair", "--yes")

    def strict_topic(self):
        admin("topic", "create", "strict", "-p", "1", "-c", "min.insync.replicas=3")
        expect(not query("cluster", "health")["survives_broker_loss"], "health ignores the topic")
        warning = "acks=all writes fail while a broker restarts: strict/0"
        helm_says(warning, *UPGRADE, "--set=podLabels.change=third", "--wait")
        admin("topic", "delete", "strict", "--yes")

    def failing_restart(self):
        def await_warning(expected):
            comes_to(lambda: "".join(query("cluster", "health", "--until-healthy")["warnings"]),
                     lambda text: ("could not rejoin" in text) == expected, WAIT_S, 2)  # fmt: skip

        broken = json.dumps({"stringData": {"tls.key": "not a key"}})
        kubectl("patch", "secret", "flotilla-peer-tls", "--patch", broken)
        await_warning(True)
        rejected("could not rejoin", *UPGRADE)
        self.issue_certificates()
        await_warning(False)
        helm(*UPGRADE)

    def declare(self, **values):
        """An upgrade with these values in place of the production example's."""
        return (*UPGRADE, "-f", self.node.write("values.json", values))

    def access(self):
        shop = [
            {"user": "shop", "topic": "orders", "operations": ["read", "write"]},
            {"role": "billing", "topic": "cards", "operations": ["read"]},
        ]
        users = [{"name": name, "secretName": "shop-password"} for name in ("shop", "temp")]
        orders = {"name": "orders", "config": {"retention.ms": 2592000000}}
        more = {
            "acls": [*shop, {"user": "temp", "topic": "orders", "operations": ["read"]}],
            "users": users,
            "quotas": [{"user": "temp", "config": {"producer_byte_rate": 1000}}],
            "topics": [{**orders, "config": {**orders["config"], "max.message.bytes": 99999}}],
        }
        helm(*self.declare(**more))
        helm(*self.declare(**more, roles=[{"name": "billing", "members": ["ann", "intern"]}]))
        expect(may_read("intern", "cards"), "the first members were not added")

        fewer = {"acls": shop, "roles": [{"name": "billing", "members": ["ann"]}]}
        helm_says("User:intern is not in the file", *self.declare(**fewer), status=1)
        output = helm_says("keeps what", *self.declare(**fewer, apply={"allowOtherMembers": True}))
        kept = "- member User:intern", "- acl allow User:temp", "- user temp", "- quota", "99999"
        expect(all(line in output for line in kept) and "matches" not in output, output)
        expect(may_read("intern", "cards") and may_read("temp", "orders"), "access was removed")

        prune = {"prune": ["acls", "roles", "users", "quotas", "settings"]}
        output = helm_says("Applied", *self.declare(**fewer, apply=prune))
        expect("keeps what" not in output, output)
        left = admin("export")
        expect(not any(word in left for word in ("intern", "temp", "99999")), left)
        expect(may_read("ann", "cards") and may_read("shop", "orders"), left)

    def deleted_topic(self):
        drafts = {"name": "drafts", "partitions": 1}
        admin("topic", "create", "drafts", "-p", "1")
        kubectl("exec", "-i", "flotilla-0", "--", "flotilla-admin", "produce", "drafts",
                stdin=b"kept\n")  # fmt: skip
        admin("topic", "delete", "drafts", "--yes")
        output = helm_says("topic undelete drafts", *self.declare(topics=[drafts]), status=1)
        expect("apply.confirm" in output and "--yes" not in output, output)
        admin("topic", "undelete", "drafts")
        expect(admin("consume", "drafts", "-e").split() == ["kept"], "the record is lost")
        admin("topic", "delete", "drafts", "--yes")
        helm(*self.declare(topics=[drafts], apply={"confirm": ["topics"]}))
        expect(admin("consume", "drafts", "-e") == "", "the topic was not recreated")

    def each_record_once(self):
        self.writer.finish()
        comes_to(lambda: len(self.reader.records), lambda n: n >= self.writer.written, WAIT_S)
        self.reader.consumer.kill()
        expect(sorted(self.reader.records) == list(range(self.writer.written)), "records differ")
        return self.nothing_lost()

    def super_role(self):
        self.remove_cluster()
        roles = [{"name": "operators", "members": ["ann"]}]
        helm(*self.declare(config={"super.users": "Role:operators"}, roles=roles))
        expect(may_read("ann", "anything"), "the member is no super user")

    def strict_default(self):
        admin("config", "set", "min.insync.replicas=3")
        warning = "acks=all writes fail while a broker restarts:"
        helm_says(warning, *REUSE, "--set=podLabels.change=fourth")

    def steps(self):
        # The old revisions must stay in Helm's history.
        os.environ["HELM_MAX_HISTORY"] = "0"
        served = (
            ("an upgrade reuses that release's values", self.upgrade),
            ("helm rollback returns to that release", self.roll_back),
            ("the new chart runs the old image, and then the new one", self.upgrade_chart_first),
            ("after finalizing, the old image is rejected", self.finalized),
            ("a rollback to the old chart stops only one broker", self.unchecked_rollback),
            ("an update repairs the last broker", self.last_broker_down),
            ("with another broker down, only restarts are rejected", self.broker_down),
            ("an upgrade undoes kubectl scale", self.scaled_by_hand),
            ("two replicas need forceUpdate", self.two_replicas),
            ("min.insync.replicas=3 causes a warning", self.strict_topic),
            ("a broker that could not rejoin is not restarted", self.failing_restart),
            ("removed access is reported, or pruned", self.access),
            ("a deleted topic is not recreated unless that is confirmed", self.deleted_topic),
        )
        return (
            ("the namespace enforces restricted Pod Security", self.prepare),
            (f"release {PREVIOUS} is installed with its own chart", self.install_previous),
            *((name, self.served, step) for name, step in served),
            ("the consumer got each record once", self.each_record_once),
            ("a first install adds a member to a role of super users", self.super_role),
            ("a default of min.insync.replicas=3 causes the warning too", self.strict_default),
        )
