"""An additional disk is lost, and with it the only replica of a partition."""

import json
import shutil
import signal

import pytest
from command_line import tool
from harness import comes_to
from suite_wire import batch
from wire_client import WireClient

REFUSED = 4
NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR = 6, 56


@pytest.fixture
def cluster(start_cluster):
    """Topic `lost` was on the second disk, which is now empty."""
    cluster = start_cluster(1)
    cluster.call("topic create kept -p 1")
    disk = cluster.path(1, "disk2")

    def restart():
        cluster.restart(1, f"log.dirs={cluster.path(1, 'data')},{disk}")
        cluster.wait_all()

    cluster.call("produce kept", stdin=b"a\n")
    cluster.end(1)
    restart()
    cluster.call("topic create lost -p 1")
    cluster.call("produce lost", stdin=b"a\n")
    cluster.end(1, signal.SIGTERM)
    shutil.rmtree(disk)
    restart()
    comes_to(lambda: tool(cluster, "cluster health").stdout, lambda out: "lost/0" in out)
    return cluster


def test_force_recover_is_rejected_and_the_topic_can_be_recreated(cluster):
    done = tool(cluster, "partition force-recover lost --yes -o json")
    assert done.returncode == REFUSED
    assert [row["state"] for row in json.loads(done.stdout)] == ["refused"]

    cluster.call("topic delete lost --yes")
    cluster.call("topic create lost -p 1")
    cluster.call("produce lost", stdin=b"b\n")
    assert tool(cluster, "consume lost --exit").stdout == "b\n"
    assert tool(cluster, "consume kept --exit").stdout == "a\n"


def test_old_clients_get_a_storage_error_that_they_know(cluster):
    client = WireClient(cluster)

    def produce(version):
        topics = [{"name": "lost", "partition_data": [{"index": 0, "records": batch(b"x")}]}]
        response = client.request(
            "produce", version, transactional_id=None, acks=-1, timeout_ms=10000, topic_data=topics)
        return response["responses"][0]["partition_responses"][0]["error_code"]

    def fetch(version):
        partitions = [{"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1000}]
        response = client.request(
            "fetch", version, replica_id=-1, max_wait_ms=0, min_bytes=0, max_bytes=1000,
            topics=[{"topic": "lost", "partitions": partitions}])
        return response["responses"][0]["partitions"][0]["error_code"]

    assert (produce(3), produce(4)) == (NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR)
    assert (fetch(5), fetch(6)) == (NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR)
