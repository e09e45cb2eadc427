"""Every command works with exactly the permissions in the manual, and fails without any one."""

import os
import re
import shlex
import shutil
import signal
from dataclasses import dataclass

from harness import ROOT, capture, comes_to, until
from manual import REPOSITORY
from members import TOLERATE_FULL_DISK, TOLERATE_STALLS, Members
from release import release
from wire_client import WireClient

PAGE = REPOSITORY / "docs/reference/permissions.md"
# These use no cluster.
WITHOUT_ROW = (
    *("backup list", "backup prune", "backup verify", "cluster force-recover"),
    *("cluster fork", "chaos", "completion", "debug", "dev", "generate", "log", "man", "profile"),
    "server",
)
OPERATIONS = "read write create delete alter describe cluster-action describe-configs alter-configs"
TOPIC, GROUP, CLUSTER, TRANSACTIONAL_ID = 2, 3, 4, 5
ANY, ALLOW, LITERAL = 1, 3, 3
LOGIN = (
    "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN "
    "-X sasl.username=ann -X sasl.password=pw"
)
# A denied attempt keeps what the missing operation includes, so only that operation is tested.
INCLUDED = dict.fromkeys(["read", "write", "delete", "alter"], "describe")
INCLUDED["alter-configs"] = "describe-configs"
DENIAL = "permission|[Aa]uthoriz|AUTHORIZATION|acl allow|requires `describe|[Tt]his user needs"
SMALL = [
    *("shards=1", "default.replication.factor=1", "group.initial.rebalance.delay.ms=0"),
    *("offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1"),
    *("transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1"),
    *(TOLERATE_STALLS, TOLERATE_FULL_DISK),
]
DEAD_LETTERS = "errors.deadletterqueue"


def documented():
    """{command: [(operation, resource)]}, in the manual's words."""
    found = {}
    for commands, text in re.findall(r"^\| (`.*?) \| (.*?) \|", PAGE.read_text(), re.MULTILINE):
        clauses = [clause.split(" on ") for clause in text.split("; ") if text != "None"]
        needed = [(op, on) for words, on in clauses for op in re.findall("`(.*?)`", words)]
        found |= dict.fromkeys(re.findall("`(.*?)`", commands), needed)
    return found


@dataclass
class Case:
    """A command of the manual. It works if it exits with 0 and prints `shows`."""

    command: str
    arguments: str = ""
    shows: str = ""
    before: tuple = ()  # the administrator's commands, or functions of the site
    topic: str = "t"
    group: str = "g"

    def resource(self, words):
        if literal := re.fullmatch("the (topic|group) `(.*)`", words):
            kind = TOPIC if literal[1] == "topic" else GROUP
            return kind, literal[2].replace("GROUP", self.group)
        return {
            "the cluster": (CLUSTER, "kafka-cluster"),
            "the topic": (TOPIC, self.topic),
            "the dead-letter topic": (TOPIC, "dlq.t"),
            "all topics": (TOPIC, "*"),
            "the group": (GROUP, self.group),
            "all groups": (GROUP, "*"),
            "the transactional id": (TRANSACTIONAL_ID, "payments"),
        }[words]


class Site(Members):
    """The administrator uses the open listener, and the user `ann` the one with SASL."""

    ports_per_broker = 4

    def __init__(self, build, port, folder, source):
        self.build, self.folder = os.path.relpath(build, ROOT), folder
        self.names = {"source": source.bootstrap, "registry": source.registry}
        settings = [
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users=User:ANONYMOUS",
            "sasl.enabled.mechanisms=PLAIN",
            "plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "
            'required user_ann="pw";',
            f"tier.url=file://{folder}/bucket",
            "topic.delete.grace.ms=600000",
            "tier.check.interval.ms=1000",
            *SMALL,
        ]
        super().__init__(build, 4, port, settings, dev=False)

    def settings(self, node):
        return super().settings(node) | {
            "listeners": f"PLAINTEXT://{self.address(node)},SASL_PLAINTEXT://{self.secure(node)}",
            "schema.registry.listener": self.address(node, 3 * self.n),
            "http.listener": "",
            "seeds": self.seeds([1]),
        }

    def start(self):
        """Upgrades a broker of release 0.6.0, so that there is something to finalize."""
        self.binaries[1] = os.path.join(ROOT, release(self.build, "0.6.0"), "flotilla")
        self.configure(1)
        self.restart(1)
        self.wait_ready(1)
        self.end(1, signal.SIGTERM)
        del self.binaries[1]
        self.running = list(self.ports)
        return super().start()

    def secure(self, node):
        return self.address(node, 2 * self.n)

    def run(self, line):
        words = [self.binary, *shlex.split(line.format(**self.names))]
        return capture(words, input="secret-1\n", text=True, timeout=120, cwd=self.folder)

    def administer(self, line):
        done = self.run(line if " -b " in line else f"{line} -b {self.address(1)}")
        assert done.returncode == 0, (line, done.stderr)
        return done.stdout

    def grant(self, case, permissions):
        """Replaces the ACLs of `ann`, and waits until every broker has them."""
        acls = [
            {
                "resource_type": case.resource(resource)[0],
                "resource_name": case.resource(resource)[1],
                "resource_pattern_type": LITERAL,
                "principal": "User:ann",
                "host": "*",
                "operation": 3 + OPERATIONS.split().index(operation),
                "permission_type": ALLOW,
            }
            for operation, resource in permissions
        ]
        hers = dict.fromkeys(["resource_type_filter", "pattern_type_filter", "operation"], ANY)
        hers |= {"permission_type": ANY, "principal_filter": "User:ann"}
        hers |= {"resource_name_filter": None, "host_filter": None}
        WireClient(self).request("delete_acls", 3, filters=[hers])
        WireClient(self).request("create_acls", 3, creations=acls)
        wanted = {(a["resource_type"], a["resource_name"], a["operation"]) for a in acls}
        for node in self.running:
            until(lambda node=node: self.acls_on(node, hers) == wanted, self.logs, pause=0.005)

    def acls_on(self, node, which):
        found = WireClient(self, node).request("describe_acls", 3, **which)["resources"]
        return {
            (resource["resource_type"], resource["resource_name"], acl["operation"])
            for resource in found
            for acl in resource["acls"]
        }

    def attempt(self, case, permissions):
        """Whether the command works with these permissions, and the finished process."""
        self.grant(case, permissions)
        done = self.run(f"{case.command} {case.arguments} -b {self.secure(1)} {LOGIN} --wait 60")
        return done.returncode == 0 and case.shows in done.stdout, done

    def disagreements(self, case, needed):
        for step in case.before:
            self.administer(step) if isinstance(step, str) else step(self)
        # The denied attempts come first, while there is still something to change.
        for operation, resource in needed:
            fewer = [each for each in needed if each != (operation, resource)]
            fewer += [(INCLUDED[operation], resource)] if operation in INCLUDED else []
            works, done = self.attempt(case, fewer)
            without = f"without `{operation}` on {resource}"
            if works:
                yield f"`{case.command}` works {without}"
            elif done.returncode != 0 and not re.search(DENIAL, done.stdout + done.stderr):
                yield f"`{case.command}` fails {without}, but names no denial: {done}"
        works, done = self.attempt(case, needed)
        if not works:
            yield f"`{case.command}` fails with its documented permissions: {done}"


class Source(Members):
    """The source of the cluster links and of the imported schemas."""

    ports_per_broker = 3

    @property
    def registry(self):
        return f"http://{self.address(1, 2)}"

    def settings(self, node):
        own = {"schema.registry.listener": self.address(node, 2), "http.listener": ""}
        return super().settings(node) | own


def open_transaction(site):
    wire = WireClient(site)
    found = wire.retrying(lambda: wire.request("find_coordinator", 3, key="payments", key_type=1))
    wire = WireClient(site, found["node_id"])
    producer = wire.init_producer("payments")
    added = wire.request(
        "add_partitions_to_txn",
        3,
        v3_and_below_transactional_id="payments",
        v3_and_below_producer_id=producer["producer_id"],
        v3_and_below_producer_epoch=producer["producer_epoch"],
        v3_and_below_topics=[{"name": "t", "partitions": [0]}],
    )
    assert "'partition_error_code': 0" in str(added), added


def find_generation(site):
    def current():
        return [g for g in site.ask("tier status")["generations"] if g["state"] == "current"]

    site.names["generation"] = comes_to(current, bool)[0]["generation"]


def lose_disk_4(site):
    site.end(4, signal.SIGTERM)
    site.running.remove(4)
    site.wait_state(4, "down")
    shutil.rmtree(site.path(4, "data"))
    site.restart(4)
    site.wait_log(4, "flotilla node replace-disk 4")


def wait_for_broker_4(site):
    site.wait_state(4, "up")
    site.running.append(4)


def has_records(topic):
    return lambda site: comes_to(
        lambda: site.run(f"consume {topic} -o beginning -e -b {site.address(1)}").stdout, bool
    )


QUEUE = (
    f"topic create dlq.t --config {DEAD_LETTERS}.group.enable=true",
    f"config set --group q share.auto.offset.reset=earliest {DEAD_LETTERS}.topic.name=dlq.t",
)
CONDITIONAL = "topic create c -p 1 --config append.conditions=optional"
SOURCE_TOPICS = [f"topic create m{i} -b {{source}}" for i in (1, 2, 3)]
SOURCE_TOPICS += [f"produce m{i} -b {{source}}" for i in (1, 2, 3)]
SOURCE_SCHEMA = "schema register t-value t.proto -b {source}"
END_MIRRORS = [has_records("m3.diverged-1"), has_records("m3"), "link failover east --yes"]
LOSE_DATA = ["topic delete t dlq.t --now --yes", "group delete q --yes"]
TIER = ["topic alter t --config remote.storage.enable=true", find_generation]
UNBALANCE = ["topic create uneven -p 8", "partition move uneven --to 1"]
LOSE_MAJORITY = ["node drain 4 --data", "node undrain 4", "partition move t/0 --to 1,4"]
LOSE_MAJORITY += [lose_disk_4]

# Each case may rely on those before it.
CASES = [
    Case("cluster finalize", "--yes"),
    Case("topic create", "t"),
    Case("topic list", "-o json", '"t"'),
    Case("topic describe", "t"),
    Case("topic alter", "t --config max.message.bytes=2000000"),
    Case("produce", "t"),
    Case("produce --if-end", "0 c", before=[CONDITIONAL], topic="c"),
    Case("consume --latest", "c -k absent --json", '"position":1', topic="c"),
    Case("consume", "t -o beginning -n 1", "secret", ["topic delete c --now --yes"]),
    Case("consume --group", "g t -o beginning -n 1", "secret"),
    Case("consume --share", "--group q t -n 1 --ack reject", "secret", QUEUE, group="q"),
    Case("group redrive", "q --yes", before=[has_records("dlq.t")], group="q"),
    Case("topic clients", "t"),
    Case("bench produce", "t --records 2"),
    Case("bench consume", "t --records 2"),
    Case("bench latency", "t --records 2"),
    Case("group list", "-o json", '"g"'),
    Case("group describe", "g -o json", '"t"'),
    Case("group explain", "g -o json", '"t"'),
    Case("group reset-offsets", "g --topic t --to end --yes"),
    Case("config get --topic", "t"),
    Case("config get --group", "g"),
    Case("config get"),
    Case("config set --topic", "t max.message.bytes=3000000"),
    Case("config set --group", "g consumer.session.timeout.ms=50000"),
    Case("config set", "message.max.bytes=2000000"),
    Case("quota set", "--user bob producer_byte_rate=1000000"),
    Case("quota get"),
    Case("export", "", "3000000"),
    Case("apply", "-f t.yaml --yes"),
    Case("apply --check", "-f t.yaml"),
    Case("user create", "bob"),
    Case("user list"),
    Case("acl allow", "bob read topic:t"),
    Case("acl deny", "bob write topic:t"),
    Case("acl list"),
    Case("acl test", "bob read topic:t"),
    Case("acl remove", "bob read topic:t"),
    Case("role add", "staff User:bob User:eve --yes"),
    Case("role list"),
    Case("role describe", "staff"),
    Case("role remove", "staff User:eve --yes"),
    Case("audit"),
    Case("txn list", "", "payments", [open_transaction]),
    Case("txn describe", "payments"),
    Case("backup create", "backup"),
    Case("txn abort", "payments --yes"),
    Case("group delete-offsets", "g --topic t --yes"),
    Case("group delete", "g --yes", before=["group reset-offsets g --topic t --to end --yes"]),
    Case("topic trim", "t --before end --yes"),
    Case("topic add-partitions", "t --by 1"),
    Case("topic delete", "t --yes"),
    Case("topic undelete", "t --yes"),
    Case("role delete", "staff --yes"),
    Case("user delete", "bob --yes"),
    Case("backup restore", "backup --yes", before=LOSE_DATA),
    Case("schema import", "--from {registry} --yes", before=[SOURCE_SCHEMA]),
    Case("schema register", "t-key t.proto"),
    Case("schema list", "", "t-key"),
    Case("schema show", "t-key"),
    Case("schema check", "t-key t.proto"),
    Case("schema audit", "t-key"),
    Case("schema compatibility", "t-key --set FULL"),
    Case("schema delete", "t-key --yes"),
    Case("schema mode", "--set READWRITE"),
    Case("schema skip-unreadable", "--yes"),
    Case("schema release", "--yes"),
    Case("schema adopt", "--yes"),
    Case("link create", "east --from {source} --topics m. --yes", before=SOURCE_TOPICS),
    Case("link update", "east --groups x --yes", before=[has_records(f"m{i}") for i in (1, 2, 3)]),
    Case("link list"),
    Case("link status", "east"),
    Case("link verify", "east --topic m1", topic="m1"),
    Case("link pause", "east --yes"),
    Case("link resume", "east --yes"),
    Case("link rebuild", "east --topic m3 --yes"),
    Case("link promote", "east --topic m1 --yes", topic="m1"),
    Case("link failover", "east --topic m2 --yes", topic="m2"),
    Case("link delete", "east --yes", before=END_MIRRORS),
    Case("tier status", "t", before=TIER),
    Case("tier verify", "t"),
    Case("tier free", "t --yes"),
    Case("tier adopt", "{generation} --discard-unused --yes"),
    Case("cluster status"),
    Case("cluster health", "--until-healthy"),
    Case("node list"),
    Case("top", "--by broker --count 1 --interval 1"),
    Case("partition describe", "t/0"),
    Case("partition explain", "t/0 --interval 1"),
    Case("partition move", "t/0 --to 1,2 --yes", before=["partition move t/0 --to 1 --yes"]),
    Case("partition transfer-leader", "t/0 --to 2 --yes"),
    Case("plan limit", "100MB --yes"),
    Case("cluster balance", "--yes", before=UNBALANCE),
    Case("plan pause", "--yes", before=["partition move uneven/0 --to 2 --yes"]),
    Case("plan list", "", "drain-2", ["node drain 2 --data --yes --no-wait"]),
    Case("plan show", "drain-2"),
    Case("partition moves"),
    Case("plan cancel", "drain-2 --yes", before=["partition move uneven/0 --to 1 --no-wait"]),
    Case("plan resume", "--yes"),
    Case("node drain", "2 --data --yes"),
    Case("node undrain", "2 --yes"),
    Case("node replace-disk", "4 --yes --lose-data", before=LOSE_MAJORITY),
    Case("partition force-recover", "t/0 --yes", before=[wait_for_broker_4]),
    Case("node replace", "3 --with 2 --yes --no-wait", before=["partition move uneven/0 --to 3"]),
    Case("node remove", "2 --yes --no-wait"),
]


def test_every_command_has_a_row_and_a_case():
    source = (REPOSITORY / "tools/main.c").read_text()
    commands = set(re.findall(r'^    \{"([a-z -]+)", "', source, re.MULTILINE))
    needing = {c for c in commands if c not in WITHOUT_ROW and c.split()[0] not in WITHOUT_ROW}
    assert {command.split(" --")[0] for command in documented()} == needing
    assert {case.command for case in CASES} == set(documented())


def test_commands_need_exactly_their_documented_permissions(build, port, tmp_path):
    (tmp_path / "t.proto").write_text('syntax = "proto3";\nmessage T { string id = 1; }\n')
    (tmp_path / "t.yaml").write_text("topics: [{name: t, config: {max.message.bytes: 4000000}}]\n")
    (tmp_path / "bucket").mkdir()
    with (
        Source(build, 1, port, SMALL, dev=False) as source,
        Site(build, port + 10, tmp_path, source) as site,
    ):
        permissions = documented()
        for case in CASES:
            # Later cases rely on this one, so the test ends at the first that disagrees.
            assert list(site.disagreements(case, permissions[case.command])) == []
