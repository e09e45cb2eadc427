"""Whole clusters: permissions, audit, users, ACLs, quotas, settings, and Kafka's own clients."""

import pytest
from backup_cluster import TIMEOUT, backup, commit, committed, producer, read, write
from command_line import tool
from gateway_cluster import GatewayCluster
from harness import comes_to, run
from kafka_path import kafka_path
from wire_client import WireClient

SECURE = [
    "sasl.enabled.mechanisms=SCRAM-SHA-256",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:ANONYMOUS",
]
# As the manual lists them.
FOR_BACKUP = ["cluster-action cluster", "describe cluster", "read topic:*", "describe group:*"]
FOR_RESTORE = [
    *("alter cluster", "create topic:*", "write topic:*", "read topic:*", "read group:*"),
    *("alter-configs cluster", "alter-configs group:*"),
]


def login(cluster, user, password):
    return (
        f"-b {cluster.gateway} -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=SCRAM-SHA-256"
        f" -X sasl.username={user} -X sasl.password={password}"
    )


def run_with_least_permissions(cluster, verb, folder, password, permissions):
    cluster.call("user create operator", stdin=password.encode())
    line = f"backup {verb} {folder} --wait 100 {login(cluster, 'operator', password)}"
    for permission in permissions:
        denied = tool(cluster, line)
        assert denied.returncode != 0, permission
        assert "AUTHORIZATION_FAILED" in denied.stderr
        cluster.call(f"acl allow operator {permission}")
    allowed = tool(cluster, line)
    assert allowed.returncode == 0, allowed.stderr


def audited(cluster, action):
    events = comes_to(lambda: [e for e in cluster.ask("audit") if e["action"] == action], bool)
    return {event["user"].removeprefix("User:") for event in events}


@pytest.mark.slow
def test_a_secured_cluster_comes_back(build, port, tmp_path):
    settings = [*SECURE, "log.retention.ms=-1"]
    with GatewayCluster(build, port, settings, "SASL_PLAINTEXT", balanced=False) as source:
        source.call("topic create jobs -p 1 -r 3 -c segment.ms=1234567")
        source.call("produce jobs", stdin=b"a\nb\nc\n")
        source.call("user create alice", stdin=b"wonderland")
        source.call("acl allow alice read topic:jobs")
        source.call("acl deny alice write topic:jobs")
        source.call("quota set --user alice -c a,b=c producer_byte_rate=1000")
        source.call("config set -g workers share.auto.offset.reset=earliest")
        source.call("consume jobs --share -g workers -n 3")
        source.call("produce jobs", stdin=b"d\n")
        commit(source, "billing", "jobs", 2)
        run_with_least_permissions(source, "create", tmp_path, "old", FOR_BACKUP)
        assert audited(source, "backup") == {"operator"}
        acls = source.ask("acl list")
        same = {line: source.ask(line) for line in ("quota get", "config get -g workers")}

    with GatewayCluster(build, port, SECURE, "SASL_PLAINTEXT", balanced=False) as target:
        assert "another directory" in backup(target, "create", tmp_path, status=4)
        run_with_least_permissions(target, "restore", tmp_path, "new", FOR_RESTORE)
        assert audited(target, "restore") == {"operator"}
        restored_acls = target.ask("acl list")
        assert all(acl in restored_acls for acl in acls)
        assert {line: target.ask(line) for line in same} == same
        shown = target.call("config get -t jobs segment.ms retention.ms").split()
        assert {b"1234567", b"-1"} <= set(shown)
        assert committed(target, "billing", "jobs").offset == 2
        assert target.call("consume jobs --share -g workers -n 1") == b"d\n"
        for user, password in (("alice", "wonderland"), ("operator", "new")):
            records = tool(target, f"consume jobs -e {login(target, user, password)}")
            assert records.stdout == "a\nb\nc\nd\n", records.stderr


@pytest.mark.slow
def test_many_topics_and_old_records(new_cluster, tmp_path):
    source, target = new_cluster(1), new_cluster(1)
    assert backup(source, "create", tmp_path)["topics"] == 0
    assert backup(target, "restore", tmp_path)["topics"] == []
    names = [f"topic-{i:03}" for i in range(520)]  # more than one page of the catalog
    topics = [{"name": name, "num_partitions": 1, "replication_factor": 1} for name in names]
    WireClient(source).request("create_topics", 4, topics=topics, timeout_ms=60000)
    source.call(f"topic alter {names[-1]} -c retention.ms=-1")
    client = producer(source)
    client.produce(names[-1], "old", timestamp=1000)
    client.flush(TIMEOUT)
    backup(source, "create", tmp_path)
    backup(target, "restore", tmp_path, "-t", names[0], "--as", "__consumer_offsets", status=1)
    planned = tool(target, f"backup restore {tmp_path} -c retention.ms=5000 --dry-run")
    assert planned.stderr.count("older than its retention.ms") == 1
    assert [row["topic"] for row in backup(target, "restore", tmp_path)["topics"]] == names
    assert read(target, names[-1]) == read(source, names[-1]) != {}


@pytest.mark.slow
def test_a_java_group_continues_while_a_broker_is_down(cluster, new_cluster, tmp_path):
    cluster.call("topic create orders -p 1 -r 3")
    client = producer(cluster, "java")
    for n in range(30):
        client.begin_transaction()
        write(client, "orders", [("key", str(n))])
        (client.abort_transaction if n % 3 == 0 else client.commit_transaction)(TIMEOUT)

    def consume(on, count):
        options = f"--topic orders --group java --from-beginning --max-messages {count}"
        command = [f"{kafka_path()}/bin/kafka-console-consumer.sh", *options.split()]
        command += ["--isolation-level", "read_committed", "--bootstrap-server", on.bootstrap]
        return [int(line) for line in run(command, timeout=TIMEOUT).split() if line.isdigit()]

    seen = consume(cluster, 8)
    backup(cluster, "create", tmp_path)
    target = new_cluster(3)
    backup(target, "restore", tmp_path)
    target.end(target.partitions("orders")[0]["leader"])
    write(producer(target), "orders", [("key", "31")])
    assert seen + consume(target, 13) == [n for n in range(32) if n % 3]
