"""`topic clients` lists each client once, and `topic list --unused` is never wrong."""

import json
import re
import shutil
import signal
import struct
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from client_retries import commit_offsets
from command_line import tool
from confluent_kafka import Consumer, Producer, TopicPartition
from gateway_cluster import GatewayCluster
from harness import comes_to
from jvm import run_java
from members import Members
from messages import Encoder
from release import release
from wire_client import APIS, WireClient

Row = dict[str, Any]
Start = Callable[..., Members]
PARTLY = 5


def clients(cluster: Members, topic: str) -> list[Row]:
    return list(cluster.ask(f"topic clients {topic}")["clients"])


def names(cluster: Members, topic: str) -> list[tuple[str, str]]:
    return [(row["role"], row["client_id"]) for row in clients(cluster, topic)]


def write(servers: str, topic: str, partitions: int = 1, **settings: object) -> None:
    dotted = {key.replace("_", "."): value for key, value in settings.items()}
    producer = Producer({"bootstrap.servers": servers, "log_level": 0, **dotted})
    for partition in range(partitions):
        producer.produce(topic, b"x", partition=partition)
    assert producer.flush(60) == 0


def usage(cluster: Members, node: int = 1) -> Row:
    return WireClient(cluster, node).request("describe_topic_usage", 0, timeout_ms=20000)


def idle_ms(cluster: Members, topic: str) -> int:
    return next((t["idle_ms"] for t in usage(cluster)["topics"] if t["name"] == topic), 0)


def await_idle(cluster: Members, topic: str, ms: int) -> int:
    return int(comes_to(lambda: idle_ms(cluster, topic), lambda idle: idle >= ms))


def unused(cluster: Members, period: str) -> tuple[int, list[str]]:
    done = tool(cluster, f"topic list --unused {period} -o json")
    return done.returncode, [row["topic"] for row in json.loads(done.stdout)]


def restart(cluster: Members, node: int, signo: int = signal.SIGTERM) -> None:
    cluster.end(node, signo)
    start(cluster, node)


def start(cluster: Members, node: int) -> None:
    cluster.restart(node)
    cluster.wait_ready(node)


def assert_gap_since(cluster: Members, since: float) -> None:
    found = comes_to(lambda: usage(cluster), lambda r: r["topics_coverage"]["complete_ms"] > 0)
    limit = (time.monotonic() - since) * 1000
    assert found["topics_coverage"]["complete_ms"] <= limit
    assert all(topic["idle_ms"] <= limit for topic in found["topics"])


def assert_gap_is_filled(cluster: Members, since: float, used: str = "t") -> None:
    """The topic `never` was created at least 3 s before the gap, and `used` within this hour."""
    found = comes_to(lambda: usage(cluster), lambda r: r["topics_coverage"]["complete_ms"] > 0)
    idle = {topic["name"]: topic["idle_ms"] for topic in found["topics"]}
    assert idle[used] <= (time.monotonic() - since) * 1000 < idle["never"]


def fetch(topic: str, **fields: object) -> Row:
    partition = {"partition": 0, "partition_max_bytes": 1000}
    return {"max_bytes": 1000, "topics": [{"topic": topic, "partitions": [partition]}], **fields}


def test_unused_survives_a_restart_and_a_crash(build: str, port: int) -> None:
    with Members(build, 1, port, ("shards=2", "broker.rack=a"), dev=False) as cluster:
        for topic in "quiet", "busy", "never", "once":
            cluster.call(f"topic create {topic}")
        write(cluster.bootstrap, "quiet")
        for tool_id in "flotilla-link", "far":
            with closing(WireClient(cluster).connect(tool_id)) as connection:
                connection.ask("fetch", 12, fetch("quiet", rack_id="b"))
        notes = {row["role"]: row["notes"] for row in clients(cluster, "quiet")}
        far = ["reads from another rack"]
        assert notes == {"writes": ["not idempotent"], "reads": far, "link": far}

        before = await_idle(cluster, "quiet", 2000)
        used = time.monotonic()
        write(cluster.bootstrap, "busy")
        cluster.call("topic create young")
        restart(cluster, 1)
        assert idle_ms(cluster, "quiet") >= before
        for topic in "busy", "young":
            assert idle_ms(cluster, topic) <= (time.monotonic() - used) * 1000
        status, topics = unused(cluster, "2s")
        assert (status, "quiet" in topics) == (0, True)
        assert unused(cluster, "7d") == (PARTLY, [])

        await_idle(cluster, "never", 4000)
        used = time.monotonic()
        write(cluster.bootstrap, "once")
        cluster.call("topic create later")  # follows the use's record in the metadata log
        restart(cluster, 1, signal.SIGKILL)
        assert_gap_is_filled(cluster, used, "once")


def test_previews_name_committers_and_keep_their_ids_on_one_line(start_cluster: Start) -> None:
    cluster = start_cluster(1, "offsets.topic.replication.factor=1")
    cluster.call("topic create t")
    cluster.call("user create ANONYMOUS", stdin=b"unused")
    assert "Clients may be missing" in tool(cluster, "topic delete t --dry-run").stderr
    settings = {"bootstrap.servers": cluster.bootstrap, "group.id": "g", "client.id": "one\ntwo"}
    with closing(Consumer(settings)) as consumer:
        commit_offsets(consumer, TopicPartition("t", 0, 0))
    assert names(cluster, "t") == [("reads", "one\ntwo")]
    for line, text in ("topic delete t", ""), ("apply -f - --prune users --all", "users: []"):
        assert "client: one\\x0atwo of" in tool(cluster, f"{line} --dry-run", text).stderr


@pytest.mark.slow
def test_gaps(build: str, port: int, tmp_path: Path) -> None:
    with Members(build, 3, port, ("topic.delete.grace.ms=3600000",), dev=False) as cluster:
        cluster.wait_all()
        cluster.call("topic create never")
        cluster.call("topic create t --replicas 3")
        write(cluster.bootstrap, "t")
        before = await_idle(cluster, "t", 3000)
        cluster.call(f"backup create {tmp_path / 'backup'}")
        assert ("backup", "flotilla-backup") in names(cluster, "t")
        for node in 1, 2, 3:
            restart(cluster, node)
        assert comes_to(lambda: idle_ms(cluster, "t"), bool) >= before

        cluster.end(3, signal.SIGTERM)
        assert unused(cluster, "1s") == (PARTLY, [])
        done = tool(cluster, "topic clients t")
        assert done.returncode == PARTLY
        assert "Broker 3 did not report" in done.stderr

        # The file of an earlier stop, and a corrupt one.
        (file,) = Path(cluster.path(3, "")).rglob("last-use")
        shutil.copy(file, tmp_path / "old")
        start(cluster, 3)
        for corrupt in False, True:
            await_idle(cluster, "t", 3000)
            since = time.monotonic()
            cluster.end(3, signal.SIGTERM)
            old = (tmp_path / "old").read_bytes()
            file.write_bytes(file.read_bytes()[:-5] + b"wrong" if corrupt else old)
            start(cluster, 3)
            assert_gap_is_filled(cluster, since)

        # A copy of the whole directory, which was taken while the broker was stopped.
        await_idle(cluster, "t", 3000)
        cluster.end(3, signal.SIGTERM)
        shutil.copytree(file.parent, tmp_path / "copy", ignore=shutil.ignore_patterns("*.socket"))
        start(cluster, 3)
        write(cluster.bootstrap, "t")
        await_idle(cluster, "t", 3000)
        since = time.monotonic()
        cluster.end(3, signal.SIGTERM)
        shutil.rmtree(file.parent)
        shutil.copytree(tmp_path / "copy", file.parent)
        start(cluster, 3)
        assert_gap_is_filled(cluster, since)

        await_idle(cluster, "t", 3000)
        cluster.call("topic delete t --yes")
        since = time.monotonic()
        cluster.call("topic undelete t")
        assert comes_to(lambda: idle_ms(cluster, "t"), bool) <= (time.monotonic() - since) * 1000

        since = time.monotonic()
        cluster.join(4)
        assert_gap_is_filled(cluster, since)
        await_idle(cluster, "t", 3000)
        cluster.end(4, signal.SIGTERM)
        del cluster.ports[4]
        since = time.monotonic()
        cluster.call("node remove 4 --yes --wait 100")
        comes_to(lambda: len(cluster.nodes()), lambda n: n == 3)
        assert_gap_is_filled(cluster, since)


@pytest.mark.slow
def test_an_older_release_is_a_gap(build: str, port: int) -> None:
    with Members(release(build, "0.5.0"), 3, port, dev=False) as cluster:
        cluster.wait_all()
        cluster.call("topic create t --replicas 3")
        old, cluster.binary = cluster.binary, str(Path(build, "flotilla").resolve())
        assert "0.6.0 or later" in tool(cluster, "topic list --unused 1s").stderr
        restart(cluster, 1)
        assert usage(cluster)["silent_brokers"] == [2, 3]
        for node in 2, 3:
            restart(cluster, node)
        await_idle(cluster, "t", 3000)

        cluster.binaries[3] = old
        restart(cluster, 3)
        assert (usage(cluster)["silent_brokers"], idle_ms(cluster, "t")) == ([3], 0)
        del cluster.binaries[3]
        since = time.monotonic()
        restart(cluster, 3)
        assert_gap_since(cluster, since)


@pytest.mark.slow
def test_java_and_gateway_clients_through_a_leader_change(build: str, port: int) -> None:
    with GatewayCluster(build, port, balanced=False) as cluster:
        for topic in "direct", "routed":
            cluster.call(f"topic create {topic} --partitions 3 --replicas 3")
        for _ in range(2):
            run_java(
                "org.apache.kafka.tools.VerifiableProducer",
                *("--bootstrap-server", cluster.bootstrap, "--topic", "direct"),
                *("--max-messages", 5),
            )
            write(cluster.gateway, "routed", 3, client_id="outside", enable_idempotence=True)
            for topic in "direct", "routed":
                for row in cluster.partitions(topic):
                    other = row["leader"] % 3 + 1
                    cluster.call(
                        f"partition transfer-leader {topic}/{row['partition']} --to {other}"
                    )
        (java,) = clients(cluster, "direct")
        assert java["library"].startswith("apache-kafka-java 4.")
        assert java["records"] == 10
        (routed,) = clients(cluster, "routed")
        assert (routed["client_id"], routed["records"], routed["notes"]) == ("outside", 6, [])
        assert routed["library"].startswith("confluent-kafka-python")
        totals = {row["topic"]: row["bytes_in"] for row in cluster.ask("top --by topic --total")}
        assert (totals["direct"], totals["routed"]) == (java["bytes"], routed["bytes"])


@pytest.mark.slow
def test_idle_consumers_stay_listed(start_cluster: Start) -> None:
    cluster = start_cluster(1)
    cluster.call("topic create t")
    settings = {"bootstrap.servers": cluster.bootstrap, "group.id": "unused", "client.id": "manual"}
    with closing(Consumer(settings)) as consumer, closing(WireClient(cluster).connect()) as wire:
        consumer.assign([TopicPartition("t", 0, 0)])
        waits = {"max_wait_ms": 200, "min_bytes": 1}
        session = wire.ask("fetch", 12, fetch("t", session_epoch=0, **waits))["session_id"]
        epoch, end = 0, time.monotonic() + 16
        while time.monotonic() < end:
            epoch += 1
            request = {"session_id": session, "session_epoch": epoch, "max_bytes": 1000, **waits}
            assert wire.ask("fetch", 12, request)["error_code"] == 0
        rows = clients(cluster, "t")
    assert [row["client_id"] for row in rows] == ["manual", "wire-client"]
    assert all(row["idle_ms"] < 13000 for row in rows)


@pytest.mark.slow
def test_memory_is_flat_after_200000_client_ids(start_cluster: Start) -> None:
    cluster = start_cluster(1)
    cluster.call("topic create t")
    write(cluster.bootstrap, "t", client_id="once")
    body = Encoder(APIS["fetch"].request, 4).encode(fetch("t") | {"max_bytes": 0})

    def flood(ids: range) -> int:
        with closing(WireClient(cluster).connect()) as wire:
            for first in ids[::100]:
                heads = [
                    struct.pack(">hhih", 1, 4, i, 9) + b"%9d" % i for i in range(first, first + 100)
                ]
                size = struct.pack(">i", len(heads[0] + body))
                wire.socket.sendall(b"".join(size + head + body for head in heads))
                for _ in heads:
                    wire.read(struct.unpack(">i", wire.read(4))[0])
        status = Path(f"/proc/{cluster.pid(1)}/status").read_text()
        return int(re.findall(r"RssAnon:\s+(\d+) kB", status)[0])

    early = flood(range(20000))
    assert flood(range(20000, 200000)) - early < 5000
    listed = names(cluster, "t")
    assert {("writes", "once"), ("reads", "*")} <= set(listed)
    assert len(listed) == 1002
