"""`flotilla apply` and `flotilla export` against real brokers."""

import contextlib
import json
import os
import pty
import re
import signal
import subprocess

import pytest
from command_line import tool, wait_for_prompt
from gateway_cluster import GatewayCluster
from harness import until
from members import TOLERATE_STALLS, Members
from wire_client import WireClient

SECURE = [
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
]
PRUNE_ALL = "--prune topics,groups,quotas,acls,users,settings --all"
EVERYTHING = """
x-standard: &standard {partitions: 2, replication-factor: 3}
topics:
  - {<<: *standard, name: 007}
  - {<<: *standard, name: no, partitions: 1}
  - name: null
  - name: 1e3
    config: {cleanup.policy: [compact, delete], min.cleanable.dirty.ratio: .50, preallocate: False}
groups:
  - {name: "größe: #1", config: {share.delivery.count.limit: +3}}
quotas:
  - {user: <default>, client-id: "a,b=c", config: {request_percentage: 0.1}}
  - {ip: 10.0.0.7, config: {connection_creation_rate: 20}}
acls:
  - {user: alice, topic: shop.*, operations: [Read, DESCRIBE_CONFIGS, read]}
  - {user: "*", topic: "*", operations: write, permission: deny, host: 10.0.0.0/8}
  - {user: alice, cluster: true, operations: describe}
  - {principal: "Group:x", group: "a*", pattern: literal, operations: read}
users:
  - {name: alice, mechanisms: [SCRAM-SHA-512]}
"""
EXPORTED_TOPICS = """topics:
- name: "007"
  partitions: 2
  replication-factor: 3
- name: "1e3"
"""


def apply(cluster, text, options="", status=0):
    result = tool(cluster, f"apply -f - --wait 100 {options}", text)
    assert result.returncode == status, result.stdout + result.stderr
    return result.stdout if status == 0 else result.stdout + result.stderr


def export(cluster):
    result = tool(cluster, "export --wait 100")
    assert result.returncode == 0, result.stderr
    return result.stdout


def with_topics(n, replicas):
    more = "".join(
        f"  - {{name: t{i}, partitions: 1, replication-factor: {replicas}}}\n" for i in range(n)
    )
    return EVERYTHING.replace("topics:\n", "topics:\n" + more)


@pytest.fixture
def passwords(tmp_path):
    (tmp_path / "alice").write_text("wonderland\n")
    return f"--password-dir={tmp_path}"


def test_export_apply_export_gives_the_same_file(build, port, passwords):
    with Members(build, 3, port, SECURE) as source:
        empty = export(source)
        assert "Would apply 13 changes" in apply(source, EVERYTHING, f"{passwords} --dry-run")
        apply(source, EVERYTHING, "--check", status=1)
        assert export(source) == empty
        assert "wonderland" not in apply(source, EVERYTHING, passwords)
        for node in source.ports:
            assert "No changes" in apply(
                source, EVERYTHING, f"{passwords} {PRUNE_ALL} -b {source.address(node)}"
            )
        exported = export(source)
    assert exported.startswith(EXPORTED_TOPICS)
    assert exported.endswith("users:\n- name: alice\n  mechanisms: [SCRAM-SHA-512]\n")
    with Members(build, 3, port, SECURE) as target:
        assert "needs a password" in apply(target, exported, status=4)
        assert export(target) == empty
        apply(target, exported, passwords)
        assert export(target) == exported
        apply(target, EVERYTHING, f"--check {PRUNE_ALL}")
        apply(target, empty, f"{PRUNE_ALL} --yes")
        assert export(target) == empty


@contextlib.contextmanager
def paused_halfway(cluster, path, passwords):
    """Starts `apply`, and pauses it between its first batch and its last. A quota delays the
    command there. If it finishes all the same, the cluster is emptied for another try."""
    empty = export(cluster)
    command = [cluster.binary, "apply", "-f", path, passwords, "-b", cluster.bootstrap]
    command += ["--wait=60", "-Xclient.id=held"]
    for _ in range(10):
        apply(cluster, "quotas: [{client-id: held, config: {controller_mutation_rate: 0.01}}]")
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
            try:
                until(lambda: "name: t0\n" in export(cluster), cluster.logs, 300)
                process.send_signal(signal.SIGSTOP)
                apply(cluster, "quotas: []", "--prune quotas --prefix held")
                if "alice" not in export(cluster):
                    yield process
                    return
            finally:
                process.kill()
        apply(cluster, empty, f"{PRUNE_ALL} --yes")
    pytest.fail("the quota never delayed the command")


@pytest.mark.parametrize("victim", ["broker", pytest.param("command", marks=pytest.mark.slow)])
def test_the_round_trip_survives_a_kill(build, port, passwords, tmp_path, victim):
    path = tmp_path / "exported.yaml"
    with Members(build, 3, port, SECURE) as source:
        apply(source, with_topics(600, 3), passwords)
        path.write_text(export(source))
    with Members(build, 3, port, SECURE) as target:
        with paused_halfway(target, path, passwords) as process:
            if victim == "broker":
                target.end(1)
                process.send_signal(signal.SIGCONT)
                assert process.wait(600) == 0
        if victim == "command":
            assert "Applied" in apply(target, path.read_text(), passwords)
        assert export(target) == path.read_text()


@pytest.mark.slow
def test_5000_topics(start_cluster, passwords):
    cluster, text = start_cluster(3, *SECURE), with_topics(5000, 3)
    assert "Applied 5013 changes" in apply(cluster, text, passwords)
    apply(cluster, text, f"--check {PRUNE_ALL}")
    assert export(cluster).count("- name: t") == 5000


def test_files_as_people_save_them(start_cluster, tmp_path, passwords):
    cluster, path = start_cluster(3, *SECURE), tmp_path / "f.yaml"
    apply(cluster, EVERYTHING, passwords)
    text = f"---{EVERYTHING}---\n".replace("name: alice", "name: alice, password-file: alice")
    for encoding, newline in [("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-8", "\r")]:
        path.write_bytes(text.replace("\n", newline).encode(encoding))
        (tmp_path / "alice").write_bytes(f"wonderland{newline}".encode(encoding))
        cluster.call(f"apply -f {path} --check {PRUNE_ALL}")


def test_a_rejected_or_unconfirmed_change_stops_the_whole_file(start_cluster):
    defaults = "log.retention.ms=-1", "log.retention.bytes=5000000"
    cluster = start_cluster(3, *defaults, TOLERATE_STALLS)
    apply(cluster, "topics: [{name: a, partitions: 2, config: {retention.bytes: 9000000}}]")
    before = export(cluster)
    for change, options, message in [
        ("config: {retention.ms: 999999999999}", "", "--yes"),
        ("config: {retention.bytes: 8000000}", "", "--yes"),
        ("config: {cleanup.policy: compact}", "", "--yes"),
        ("config: {}", "--prune settings --all", "--yes"),
        ("replication-factor: 1", "", "--yes"),
        ("replication-factor: 5", "--yes", "Partition a/"),
        ("partitions: 1", "--yes", "cannot be removed"),
    ]:
        assert message in apply(
            cluster, f"topics: [{{name: new}}, {{name: a, {change}}}]", options, status=4
        )
    new = "topics: [{name: new}]\n"
    group = "groups: [{name: g, config: {errors.deadletterqueue.topic.name: wrong}}]"
    assert "input:2: group g" in apply(cluster, new + group, status=1)
    assert "no authorizer" in apply(
        cluster, new + "acls: [{user: a, topic: a, operations: all}]", status=4
    )
    assert export(cluster) == before
    result = json.loads(
        apply(cluster, "topics: [{name: a, config: {retention.bytes: -1}}]", "-o json")
    )
    assert result["applied"]
    assert result["changes"][0]["fields"] == [
        {"key": "retention.bytes", "from": "9000000", "to": "-1"}
    ]


def test_partitions_and_replication_factor_change_together(start_cluster):
    cluster = start_cluster(3, TOLERATE_STALLS)

    def wait_for_replicas(counts):
        until(
            lambda: (
                [len(p["replicas"]) for p in cluster.partitions("a")] == counts
                and not cluster.ask("plan list")
            ),
            lambda: str(cluster.partitions("a")),
        )

    for partitions, factor in [(1, 3), (2, 1), (3, 3)]:
        text = f"topics: [{{name: a, partitions: {partitions}, replication-factor: {factor}}}]"
        apply(cluster, text, "--yes")
        for node in cluster.ports:
            apply(cluster, text, f"--check -b {cluster.address(node)}")
        wait_for_replicas([factor] * partitions)
    cluster.call("partition move a/2 --factor 1")
    assert "up to 3 -> 3" in apply(cluster, text)
    wait_for_replicas([3, 3, 3])


def test_a_move_in_progress_is_not_drift(start_cluster):
    cluster = start_cluster(3, TOLERATE_STALLS)
    text = "topics: [{name: a, partitions: %d, replication-factor: %d}]"
    apply(cluster, text % (2, 1))
    cluster.call("plan pause")
    for partitions, factor in [(2, 3), (3, 3), (4, 1)]:
        apply(cluster, text % (partitions, factor), "--yes")
        assert "No changes" in apply(cluster, text % (partitions, factor))
        assert f"replication-factor: {factor}" in export(cluster)
        if factor == 3:
            until(lambda: cluster.ask("plan list"), cluster.logs)


def test_dead_letters_keep_their_contents_until_confirmed(start_cluster):
    cluster = start_cluster(1)
    text = "groups: [{name: g, config: {errors.deadletterqueue.copy.record.enable: %s}}]"
    apply(cluster, text % "true")
    assert "--yes" in apply(cluster, text % "false", status=4)
    assert "--yes" in apply(cluster, "groups: []", "--prune groups --all", status=4)


def test_pruning_keeps_to_its_scope_and_prompts(start_cluster, tmp_path):
    cluster, path = start_cluster(1), tmp_path / "f.yaml"
    topics = [{"name": name} for name in ("shop.old", "other", "_schemas", "a.diverged-1")]
    topics += [{"name": f"shop.app-counts-{suffix}"} for suffix in ("changelog", "repartition")]
    topics.append({"name": "dlq.a", "config": {"errors.deadletterqueue.group.enable": True}})
    apply(cluster, json.dumps({"topics": topics}, indent="\t"))
    cluster.call("produce other", stdin=b"a\n")
    tool(cluster, "group describe any")  # creates the offsets topic
    assert "__consumer_offsets" not in export(cluster)
    path.write_text("topics: []")
    command = [cluster.binary, "apply", "-f", path, "-b", cluster.bootstrap, "--prune=topics"]
    for answer, status in [(b"n\n", 4), (b"y\n", 0)]:
        keyboard, terminal = pty.openpty()
        os.write(keyboard, answer)
        assert subprocess.call([*command, "--prefix=shop."], stdin=terminal, timeout=120) == status
        os.close(keyboard)
        os.close(terminal)
        assert ("shop.old" in export(cluster)) == (status != 0)
        assert export(cluster).count("shop.app-counts") == 2
    for scope, deleted in [("--all", ["other"]), ("--prefix _", ["_schemas"])]:
        result = json.loads(apply(cluster, "topics: []", f"--prune topics {scope} --yes -o json"))
        assert [change["name"] for change in result["changes"]] == deleted


def test_a_topic_that_can_be_undeleted_can_be_protected_from_recreation(start_cluster):
    cluster, text = start_cluster(1, "topic.delete.grace.ms=3600000"), "topics: [{name: a}]"
    apply(cluster, text)
    cluster.call("topic delete a --yes")
    apply(cluster, "topics: [{name: b}]")
    for options in "--protect-deleted", "--protect-deleted --confirm roles,acls":
        assert "flotilla topic undelete a" in apply(cluster, text, options, status=4)
    cluster.call("topic undelete a")
    assert "No changes" in apply(cluster, text)
    cluster.call("topic delete a --yes")
    assert "Applied 1" in apply(cluster, text, "--protect-deleted --confirm topics")
    cluster.call("topic delete a --yes")
    assert "Applied 1" in apply(cluster, text)
    cluster.call("topic delete b --now --yes")
    assert "Applied 1" in apply(cluster, "topics: [{name: b}]", "--protect-deleted")
    assert "Cannot confirm" in apply(cluster, text, "--confirm settings", status=2)


def test_mirrors_are_left_to_their_link(build, port):
    with Members(build, 1, port) as source, Members(build, 1, port + 10) as target:
        source.call("topic create orders -p 1")
        target.call(f"link create east --from {source.bootstrap} --topics orders")
        until(lambda: "orders" in tool(target, "topic list").stdout, target.logs)
        assert "orders" not in export(target)
        assert "No changes" in apply(target, "topics: []", "--prune topics --all --yes")
        assert "a mirror" in apply(target, "topics: [{name: orders, partitions: 2}]", status=4)


def test_passwords_and_lockouts(build, port, monkeypatch):
    users = "users: [{name: ops, password-env: OPS}]\n"
    acls = "acls: [{user: ops, cluster: true, operations: all}]\n"
    settings = [*SECURE, "sasl.enabled.mechanisms=SCRAM-SHA-256"]
    with GatewayCluster(build, port, settings, "SASL_PLAINTEXT", balanced=False) as cluster:
        login = (
            f"-b {cluster.gateway} -X security.protocol=SASL_PLAINTEXT"
            " -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=ops -X sasl.password="
        )

        def check_on_every_broker():
            for node in cluster.ports:
                apply(cluster, users + acls, f"--check -b {cluster.address(node)}")

        monkeypatch.setenv("OPS", "first")
        apply(cluster, users + acls)
        check_on_every_broker()
        deny = 'acls: [{user: "*", cluster: true, operations: alter, permission: deny}]'
        for text, prune in [("users: []", "users"), ("acls: []", "acls"), (deny, "settings")]:
            assert "lock you out" in apply(
                cluster, text, f"{login}first --prune {prune} --all --yes", status=4
            )
        monkeypatch.setenv("OPS", "second")
        apply(cluster, users, "--check", status=1)
        assert "your own password" in apply(cluster, users, f"{login}first", status=4)
        # The mechanism that the file omits must not keep the old password.
        apply(cluster, users.replace("}", ", mechanisms: SCRAM-SHA-512}"), f"{login}first --yes")
        check_on_every_broker()
        assert "Authentication" in apply(cluster, users, f"{login}first", status=1)
        assert "No changes" in apply(cluster, users, f"{login}second")


TEAMS = """
topics: [{name: shop.old}, {name: bank.a}, {name: bank.b}, {name: bank.c}]
groups: [{name: bank.g, config: {share.delivery.count.limit: 3}}]
quotas: [{user: bank, config: {producer_byte_rate: 1000}}]
users: [{name: shop, password-env: SECRET}, {name: ci, password-env: SECRET}]
acls:
  - {user: shop, topic: shop.*, operations: all}
  - {user: shop, group: shop.*, operations: all}
  - {user: shop, topic: bank.b, operations: describe}
  - {user: shop, topic: bank.c, operations: describe-configs}
  - {user: ci, topic: "*", operations: [describe, describe-configs]}
  - {user: ci, group: "*", operations: describe-configs}
  - {user: ci, cluster: true, operations: [describe, describe-configs]}
"""


def test_a_team_and_a_read_only_check_need_no_cluster_action(build, port, monkeypatch):
    settings = [*SECURE, "sasl.enabled.mechanisms=SCRAM-SHA-256", TOLERATE_STALLS]
    with (
        GatewayCluster(build, port, settings, "SASL_PLAINTEXT", balanced=False) as cluster,
        Members(build, 1, port + 14) as source,
    ):
        shop, ci = (
            f"-b {cluster.gateway} -X security.protocol=SASL_PLAINTEXT -X sasl.password=secret"
            f" -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username={user}"
            for user in ("shop", "ci")
        )
        source.call("topic create shop.mirror -p 1")
        cluster.call(f"link create east --from {source.bootstrap} --topics shop.mirror")
        until(lambda: "shop.mirror" in tool(cluster, "topic list").stdout, cluster.logs)
        monkeypatch.setenv("SECRET", "secret")
        apply(cluster, TEAMS)
        for node in cluster.ports:
            apply(cluster, TEAMS, f"--check -b {cluster.address(node)}")
        assert "--skip-passwords" in apply(cluster, TEAMS, f"{ci} --check", status=1)
        monkeypatch.delenv("SECRET")
        check = f"{ci} --check --skip-passwords {PRUNE_ALL}"
        apply(cluster, TEAMS, check)
        assert tool(cluster, f"export {ci}").stdout == export(cluster)
        users = WireClient(cluster).request("backup_catalog", 0, section=4, after="", describe=True)
        assert {c["value"] for user in users["entries"] for c in user["configs"]} == {""}

        own = "topics: [{name: shop.new}]\n"
        own += "groups: [{name: shop.g, config: {share.delivery.count.limit: 4}}]"
        assert "Applied 3" in apply(cluster, own, f"{shop} --prune topics,groups --all --yes")
        assert "No changes" in apply(cluster, own, shop)
        assert "by 3 changes" in apply(cluster, TEAMS, check, status=1)
        apply(cluster, "topics: [{name: shop.new, config: {retention.ms: 1}}]", shop, status=4)
        for text in (
            *(f"topics: [{{name: bank.{name}}}]" for name in "abcd"),
            "groups: [{name: bank.g}]",
            "quotas: [{user: bank}]",
            "users: [{name: ci}]",
        ):
            assert "user needs describe" in apply(cluster, text, f"{shop} --check", status=1)
        partial = tool(cluster, f"export {shop}")
        assert partial.returncode == 5
        assert re.findall("name: (.*)", partial.stdout) == ["shop.new", "shop.g"]
        assert re.findall(r"(?m)^\w+", partial.stdout) == ["topics", "groups"]


def test_changes_during_the_prompt_are_compared_and_confirmed_again(start_cluster, tmp_path):
    cluster, path = start_cluster(1), tmp_path / "f.yaml"
    cluster.call("topic create old")
    path.write_text("topics: [{name: new, partitions: 3}]")
    command = [cluster.binary, "apply", "-f", path, "-b", cluster.bootstrap, "--prune=topics"]
    keyboard, terminal = pty.openpty()
    with subprocess.Popen([*command, "--all"], stdin=terminal, stderr=subprocess.PIPE) as process:
        try:
            wait_for_prompt(process)
            cluster.call("topic create new -p 1")
            cluster.call("topic delete old --yes")
            cluster.call("topic create old")
            os.write(keyboard, b"y\n")
            wait_for_prompt(process)
            assert "name: old" in export(cluster)
            os.write(keyboard, b"y\n")
            assert process.wait(120) == 0
        finally:
            process.kill()
            os.close(keyboard)
            os.close(terminal)
    apply(cluster, path.read_text(), "--check --prune topics --all")


def test_several_files_are_one_and_drift_has_its_own_status(start_cluster, tmp_path):
    cluster = start_cluster(1)
    for name, folder in (
        ("a.yaml", "one"),
        ("b.YML", "one"),
        (".c.yaml", "one"),
        ("d.yaml", "two"),
    ):
        (tmp_path / folder).mkdir(exist_ok=True)
        topic = name.strip(".")[0]
        (tmp_path / folder / name).write_text(
            f"topics: [{{name: {topic}}}]\nusers: [{{name: {topic}, password-file: secret}}]"
        )
    for folder in ("one", "two"):
        (tmp_path / folder / "secret").write_text(folder)
    files = f"-f {tmp_path}/one -f {tmp_path}/two/d.yaml"
    apply(cluster, "", f"{files} --check --drift-status 6", status=6)
    assert "Applied 6 changes" in apply(cluster, "", files)
    prune = "--prune topics,users --all"
    assert ".c.yaml may declare" in apply(cluster, "", f"{files} --check {prune}", status=4)
    apply(cluster, "", f"{files} --check --drift-status 6 {prune} --exclude .c.yaml")
    assert re.findall(r"name: (\w)", export(cluster)) == list("abdabd")
    denied = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username=a"
    apply(cluster, "", f"{files} --check --drift-status 6 {denied} -X sasl.password=b", status=1)
    assert apply(cluster, "") == "No changes.\n"


def test_a_file_beyond_a_limit_of_the_cluster_changes_nothing(build, port):
    def entries(section, form, numbers):
        return section + ":\n" + "".join(f"- {{{form.format(i)}}}\n" for i in numbers)

    groups = "name: g{}, config: {{share.delivery.count.limit: 3}}"
    quotas = "user: u{}, config: {{producer_byte_rate: 1}}"
    acls = "user: u{}, topic: t, operations: read"
    with Members(build, 1, port, SECURE) as cluster:
        apply(cluster, entries("groups", groups, range(2)) + entries("acls", acls, range(2)))
        before = export(cluster)
        for section, form, limit in (("quotas", quotas, 20000), ("acls", acls, 50000)):
            text = "topics: [{name: a}]\n" + entries(section, form, range(2, limit + 1))
            for options in ("--dry-run", ""):
                assert f"can have at most {limit}" in apply(cluster, text, options, status=1)
            apply(cluster, text[: text.rindex("- {")], "--dry-run")
        assert export(cluster) == before
