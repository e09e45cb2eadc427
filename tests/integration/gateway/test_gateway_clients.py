"""Foreign clients behind a balancer, while brokers are killed."""

import contextlib
import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import confluent_kafka
import pytest
from gateway_cluster import GatewayCluster
from gateway_wire import FOREVER_MS, Client, create, fetch_request, produced
from harness import comes_to, die_with_parent
from jvm import java
from messages import Closed
from suite_programs import CLIENTS, PROGRAMS

# For librdkafka (see docs/gateway.md); the Java worker ignores it.
NO_REBOOTSTRAP = "metadata.recovery.strategy=none"
WORKERS = {
    "java": lambda: java(f"{PROGRAMS}/java/Transform.java"),
    "librdkafka": lambda: [sys.executable, f"{PROGRAMS}/python/transform.py"],
}


@pytest.fixture
def cluster(build, port):
    with GatewayCluster(build, port) as started:
        yield started


@pytest.mark.slow
@pytest.mark.parametrize("client", WORKERS)
def test_exactly_once_while_each_broker_is_killed(cluster, client):
    create(cluster, "from")
    create(cluster, "to")
    written = []

    def write():
        values = range(len(written), len(written) + 3000)
        cluster.call(
            "produce from -X sticky.partitioning.linger.ms=0",
            stdin=b"".join(b"%d\n" % value for value in values),
        )
        written.extend(values)

    def copied(count):
        return comes_to(
            lambda: sorted(map(int, cluster.call("consume to -e").split())),
            lambda values: len(values) >= count,
            seconds=180,
            pause=0.5,
        )

    with subprocess.Popen(
        [*WORKERS[client](), cluster.gateway, "g", "worker", "from", "to", "lz4", NO_REBOOTSTRAP],
        stdin=subprocess.PIPE,
        preexec_fn=die_with_parent,
    ) as worker:
        try:
            write()
            copied(1)
            for node in cluster.ports:
                write()
                cluster.end(node)
                write()
                assert copied(len(written)) == written
                cluster.restart(node)
                cluster.healthy()
        finally:
            worker.kill()


@pytest.mark.slow
@pytest.mark.parametrize("client", ["sarama", "kafkajs"])
def test_the_checks_of_the_compatibility_suite(cluster, client):
    checks = []
    with subprocess.Popen(
        [*CLIENTS[client][1](), cluster.gateway, "3", "5000"],
        env={**os.environ, "SHOWN_BROKERS": "1"},
        stdout=subprocess.PIPE,
    ) as program:
        for event in (json.loads(line) for line in program.stdout if line.startswith(b"{")):
            if event.get("kill"):
                cluster.end(2)
            elif "name" in event:
                checks.append(event)
    assert [check for check in checks if not check["ok"]] == []
    assert (program.returncode, cluster.pid(2)) == (0, 0)
    assert len(checks) >= 7


def test_overloaded_brokers_lose_and_reorder_nothing(build, port):
    """The producers are not idempotent, so only the router keeps their order."""
    count, padding = 3000, b"x" * 4000
    settings = ["request.memory.bytes=1048576", "peer.silence.ms=10000", "shards=1"]
    with GatewayCluster(build, port, settings) as cluster:
        create(cluster, "flooded")

        def flood(partition):
            offsets = []
            producer = confluent_kafka.Producer(
                {
                    "bootstrap.servers": cluster.gateway,
                    "retries": 0,
                    "batch.size": 100_000,
                    "on_delivery": lambda error, record: offsets.append(error or record.offset()),
                }
            )
            for _ in range(count):
                producer.produce("flooded", padding, partition=partition)
            producer.flush(120)
            return offsets

        with ThreadPoolExecutor(6) as pool:
            for offsets in pool.map(flood, range(6)):
                assert offsets == list(range(count))
        read = subprocess.check_output(
            [cluster.binary, "consume", "flooded", "-e", "-f", ".", "-b", cluster.gateway],
            timeout=120,
        )
        assert len(read) == 6 * count


@pytest.mark.slow
def test_a_huge_long_poll_does_not_keep_other_clients_out(build, port):
    with GatewayCluster(build, port, ["request.memory.bytes=4194304", "shards=1"]) as cluster:
        remote = create(cluster, "idle").index(2)
        request = fetch_request("idle", max_wait_ms=FOREVER_MS)
        request["topics"][0]["partitions"] = [{"partition": remote}] * 50000
        hog = Client(cluster)
        hog.send("fetch", 12, request)
        # The poll holds memory on both the gateway and the leader, and either may evict it first.
        with contextlib.suppress(Closed):
            hog.receive("fetch", 12)
        assert "large pending requests hold memory" in cluster.whole_log(1, 2)
        assert produced(Client(cluster, 3).produce("idle", b"x" * 9000, [remote])) == {remote: 0}
