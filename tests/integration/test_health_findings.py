"""What `cluster health` and the describe commands say about a cluster in trouble."""

import glob
import json
import signal
import threading

import pytest
from command_line import tool
from containers import INTERNAL, PEER
from frame_relay import FrameRelay
from harness import comes_to

DESCRIBE_CLUSTER = 60


def health(cluster, *nodes):
    at = ",".join("127.0.0.1:%d" % cluster.ports[node] for node in nodes)
    done = tool(cluster, "cluster health -o json -b " + at)
    return done.returncode, json.loads(done.stdout)


def test_a_broker_that_advertises_another_brokers_address_is_unhealthy(start_cluster):
    cluster = start_cluster(3)
    cluster.end(3, signal.SIGTERM)
    cluster.restart(3, "advertised.listeners=PLAINTEXT://127.0.0.1:%d" % cluster.ports[1])
    reason = (
        "broker 3 advertises 127.0.0.1:%d, but broker 1 responds at that address: "
        "check advertised.listeners" % cluster.ports[1]
    )
    status, _ = comes_to(lambda: health(cluster, 2), lambda got: got[1]["reasons"] == [reason])
    assert status == 1
    assert "advertised.listeners" in health(cluster, 2)[1]["next_steps"][0]
    cluster.call("topic create orders -p 3 -r 1")
    done = tool(cluster, "topic trim orders --before end --yes --wait 1")
    assert "Broker 3 advertises 127.0.0.1:%d, but broker 1" % cluster.ports[1] in done.stderr


def test_a_broker_that_starts_during_the_check_is_not_left_out(start_cluster, port):
    """It has no replicas, is down in Metadata, and is up in the DescribeCluster that follows."""
    cluster = start_cluster(3)
    cluster.end(3, signal.SIGTERM)
    comes_to(lambda: health(cluster, 1)[1]["reasons"], lambda found: found == ["broker 3 is down"])
    started = threading.Lock()

    def start_broker_3(direction, frame):
        describes = direction == "requests" and int.from_bytes(frame[:2], "big") == DESCRIBE_CLUSTER
        if describes and started.acquire(blocking=False):
            cluster.restart(3)
            comes_to(lambda: health(cluster, 1)[0], lambda status: status == 0)
        return True

    with FrameRelay(port + 20, cluster.ports[1], start_broker_3):
        done = tool(cluster, f"cluster health -o json -b 127.0.0.1:{port + 20}")
    assert started.locked()
    assert [row["node"] for row in json.loads(done.stdout)["brokers"]] == [1, 2, 3]


def test_clock_skew_is_a_warning(start_cluster, monkeypatch):
    libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    if not libraries:
        pytest.skip("needs libfaketime")
    cluster = start_cluster(3)
    comes_to(lambda: health(cluster, 1)[1], lambda report: report["warnings"] == [])

    cluster.end(3, signal.SIGTERM)
    with monkeypatch.context() as environment:
        environment.setenv("LD_PRELOAD", libraries[0])
        environment.setenv("FAKETIME", "+1h")
        environment.setenv("FAKETIME_DONT_FAKE_MONOTONIC", "1")
        cluster.restart(3)

    def only_the_clock(report):
        """A broker that is still starting causes a warning too."""
        clocks = ["clock" in text for text in report["warnings"]]
        return report["healthy"] and clocks == [True, True]

    status, report = comes_to(lambda: health(cluster, 1), lambda got: only_the_clock(got[1]))
    assert status == 0
    demotion, warning = sorted(report["warnings"])
    assert demotion.startswith("Broker 3 is unfit to lead (clock)")
    assert warning.startswith("The clock of broker 3 is ")
    assert abs(int(warning.split()[6]) - 3600) < 10


def test_no_replica_is_in_sync_without_a_leader(start_cluster):
    cluster = start_cluster(3)
    cluster.call("topic create orders -p 3 -r 3")
    cluster.end(2)
    cluster.end(3)

    def states():
        return {(r["node"], r["state"]) for r in cluster.ask("partition describe orders")}

    comes_to(states, lambda got: got == {(1, "no leader"), (2, "down"), (3, "down")})
    described = comes_to(
        lambda: tool(cluster, "topic describe orders --wait 3 -o json"),
        lambda done: done.returncode == 0,
    )
    partitions = json.loads(described.stdout)["partitions"]
    assert [(p["leader"], p["in_sync"]) for p in partitions] == [(-1, [])] * 3


def test_until_healthy_waits_for_a_broker_that_is_not_ready(containers):
    """Its replicas are in sync, but its OAuth provider is down."""
    containers.start(
        1,
        KAFKA_LISTENERS=f"PLAINTEXT://{containers.address(1)},"
        f"SASL_PLAINTEXT://{containers.address(1, INTERNAL)}",
        FLOTILLA_PEER_LISTENER=containers.address(1, PEER),
        FLOTILLA_SHARDS=2,
        KAFKA_SASL_ENABLED_MECHANISMS="OAUTHBEARER",
        KAFKA_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL=f"http://{containers.address(2)}/keys",
    )
    containers.wait_ready(1)
    assert containers.http(1, "/readyz")[0] == 503
    finding = "Broker 1 is not ready"

    done = containers.run(1, "cluster health --until-healthy --wait 4")
    assert done.returncode == 124
    assert finding in done.stdout
    assert "no OAuth keys" in done.stdout

    done = containers.run(1, "cluster health")
    assert done.returncode == 0
    assert finding in done.stderr
