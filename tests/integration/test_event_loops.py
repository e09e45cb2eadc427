"""A hung disk blocks no event loop, and no client waits for an event loop that is stuck."""

import os
import socket
import struct
from pathlib import Path

import pytest
from harness import comes_to
from launcher import Cluster
from preloaded_faults import Faults

API_VERSIONS = struct.pack(">hh", 18, 0), b""
# DescribeLogDirs for all topics visits every shard.
DESCRIBE_LOG_DIRS = struct.pack(">hh", 35, 1), struct.pack(">i", -1)


@pytest.fixture
def faults(tmp_path):
    return Faults(tmp_path)


@pytest.fixture
def cluster(build, port, faults):
    cluster = Cluster(build, 1, port, ["shards=2", "topic.delete.grace.ms=0"], dev=False)
    cluster.defines.append(f"log.dirs={cluster.path(1, 'data')},{cluster.path(1, 'cold-disk')}")
    cluster.env = os.environ | faults.environment
    cluster.call_timeout = 60
    with cluster:
        yield cluster
        faults.set("cold-disk", "works")
        faults.set("loop", "works")


def send(connection, request, client_id=b"test"):
    body = request[0] + struct.pack(">ih", 1, len(client_id)) + client_id + request[1]
    connection.sendall(struct.pack(">i", len(body)) + body)


def gets_response(connection):
    """False if the broker disconnects. Raises if it does neither."""
    try:
        size = connection.recv(4, socket.MSG_WAITALL)
    except ConnectionResetError:
        return False
    left = int.from_bytes(size, "big")
    while left > 0:
        left -= len(connection.recv(left))
    return bool(size)


def is_served(connection, request=API_VERSIONS):
    send(connection, request)
    return gets_response(connection)


def connect(cluster):
    return socket.create_connection(("127.0.0.1", cluster.ports[1]), timeout=30)


def test_a_topic_is_created_while_a_second_disk_hangs(cluster, faults):
    cluster.call("topic create steady -p 1")
    cluster.call("produce steady", stdin=b"before\n")
    faults.set("cold-disk", "hang")

    cluster.call("topic create new -p 8")
    cluster.call("produce steady", stdin=b"during\n")
    assert cluster.call("consume steady --exit") == b"before\nduring\n"
    with connect(cluster) as connection:
        assert is_served(connection, DESCRIBE_LOG_DIRS)
    for partition in range(8):  # the WAL has these records until the disk returns
        cluster.call(f"produce new --partition {partition}", stdin=b"x\n")

    faults.set("cold-disk", "works")
    cluster.stop()
    assert len(os.listdir(cluster.path(1, "cold-disk/partitions"))) >= 3
    cluster.start()
    assert cluster.call("consume new --exit") == b"x\n" * 8


def test_a_topic_is_deleted_while_a_second_disk_hangs(cluster, faults):
    def flushed():
        logs = Path(cluster.path(1, "data/partitions")).glob("steady-*/*.log")
        return b"".join(log.read_bytes() for log in logs)

    cluster.call("topic create steady -p 1")
    cluster.call("topic create wide -p 200")  # more replicas on that disk than shared threads
    faults.set("cold-disk", "hang")
    cluster.call("topic delete wide --yes")
    cluster.call("produce steady", stdin=b"afterwards\n")
    comes_to(flushed, lambda data: b"afterwards" in data)


@pytest.mark.parametrize("shard", [0, 1])
def test_no_client_waits_for_a_stuck_shard(cluster, faults, shard):
    connections = [connect(cluster) for _ in range(6)]  # the shards take turns
    assert all(map(is_served, connections))
    (trigger, idle, _), (visitor, bystander, _) = connections[shard::2], connections[1 - shard :: 2]
    faults.set("loop", "hang")
    send(trigger, API_VERSIONS, b"stuck-loop")

    assert not gets_response(trigger)
    assert not gets_response(idle)
    assert not is_served(visitor, DESCRIBE_LOG_DIRS)
    assert is_served(bystander)
    for _ in range(2):  # shard 0 accepts the connections
        with connect(cluster) as connection:
            assert is_served(connection) == (shard != 0)
    assert f'does not recover" shard={shard}' in cluster.log(1)

    faults.set("loop", "works")
    comes_to(lambda: cluster.log(1), lambda log: "running again" in log)
    cluster.call("topic create after -p 2")
    for connection in connections:
        connection.close()
