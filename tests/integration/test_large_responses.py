"""Many large responses at once must not take much more memory than one."""

import os
import re
import signal
import struct
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from harness import comes_to
from wire_client import WireClient

CLIENTS, PARTITIONS = 12, 100
NUMBERS = list(range(PARTITIONS))
# Each response takes 10 to 30 MiB to build.
REQUESTS = {
    "metadata": (9, {"topics": [{"name": "wide"}] * 1000}),
    "describe_configs": (4, {"include_synonyms": True, "resources": [
        {"resource_type": 2, "resource_name": "wide", "configuration_keys": None}] * 1500}),
    "offset_fetch": (7, {"group_id": "g", "topics": [
        {"name": "wide", "partition_indexes": NUMBERS * 40}]}),
    "alter_configs": (2, {"validate_only": True, "resources": [
        {"resource_type": 2, "resource_name": f"t{i}", "configs": []} for i in range(5000)]}),
}
SMALLEST = ("request.memory.bytes=8388608", "response.memory.bytes=33554432",
            "socket.request.max.bytes=2097152", "log.buffer.bytes=4194304",
            "read.memory.bytes=2097152")


@pytest.fixture
def client(start_cluster):
    return prepare(start_cluster, "shards=1", "request.memory.bytes=8388608")


def prepare(start_cluster, *settings):
    cluster = start_cluster(1, *settings, "group.initial.rebalance.delay.ms=0", "http.listener=",
                            "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1")
    cluster.call(f"topic create wide -p {PARTITIONS}")
    client = WireClient(cluster)
    client.retrying(lambda: client.request("find_coordinator", 3, key="g", key_type=0))
    offsets = [{"partition_index": p, "committed_metadata": "x" * 4000} for p in NUMBERS]
    comes_to(lambda: client.request("offset_commit", 8, group_id="g", member_id="",
                                    topics=[{"name": "wide", "partitions": offsets}]),
             lambda response: response["topics"][0]["partitions"][0]["error_code"] == 0)
    return client


def peak_memory(client):
    process = Path(f"/proc/{client.cluster.pid(1)}")
    if re.search(r"lib[at]san", (process / "maps").read_text()):
        pytest.skip("a sanitizer keeps freed memory")
    return int(re.search(r"VmHWM:\s+(\d+)", (process / "status").read_text())[1]) << 10


def send(client, api):
    connection = client.connect()
    connection.send(api, *REQUESTS[api])
    return connection


def response_size(connection):
    with connection.socket, connection.socket.makefile("rb") as stream:
        size = struct.unpack(">i", stream.read(4))[0]
        assert len(stream.read(size)) == size
        return size


@pytest.mark.parametrize("api, shards", [*((api, 1) for api in REQUESTS), ("metadata", 6)])
def test_concurrent_large_responses_take_turns(start_cluster, api, shards):
    client = prepare(start_cluster, f"shards={shards}", "request.memory.bytes=1048576")
    Path(f"/proc/{client.cluster.pid(1)}/clear_refs").write_text("5")  # forgets the start's peak
    idle = peak_memory(client)
    size = response_size(send(client, api))
    one = peak_memory(client) - idle

    os.kill(client.cluster.pid(1), signal.SIGSTOP)  # so that they all arrive at once
    try:
        connections = [send(client, api) for _ in range(CLIENTS)]
    finally:
        os.kill(client.cluster.pid(1), signal.SIGCONT)
    with ThreadPoolExecutor(CLIENTS) as pool:
        assert list(pool.map(response_size, connections)) == [size] * CLIENTS

    assert peak_memory(client) - idle < 3 * one


def test_clients_that_leave_or_never_read_do_not_block_large_responses(client):
    size = response_size(send(client, "offset_fetch"))
    never_reads = send(client, "offset_fetch")
    for api in REQUESTS:
        send(client, api).close()
    assert response_size(send(client, "offset_fetch")) == size
    never_reads.close()


def logged_bound(client):
    return int(re.search(r"bytes_max=(\d+)", client.cluster.whole_log(1))[1])


@pytest.mark.parametrize("api, version, fields", [
    ("metadata", 9, {"topics": [{"name": "wide"}] * 20000}),
    ("offset_fetch", 7, {"group_id": "g", "topics": [
        {"name": "wide", "partition_indexes": NUMBERS * 600}]}),
])
def test_an_oversized_response_stays_within_the_logged_bound(start_cluster, api, version, fields):
    client = prepare(start_cluster, "shards=1", *SMALLEST)
    connection = client.connect()
    connection.send(api, version, fields)
    with connection.socket:
        closed = connection.socket.recv(1) == b""

    assert peak_memory(client) < logged_bound(client)
    assert closed
    comes_to(lambda: client.cluster.whole_log(1), lambda log: "exceed response.memory.bytes" in log)


def test_descriptions_of_one_large_group_stay_within_the_logged_bound(start_cluster):
    client = prepare(start_cluster, "shards=2", *SMALLEST)
    assignment = os.urandom(900_000)
    member = client.retrying(lambda: client.request(
        "join_group", 3, group_id="big", member_id="", session_timeout_ms=600000,
        rebalance_timeout_ms=60000, protocol_type="other",
        protocols=[{"name": "p", "metadata": b""}]))
    assert client.request(
        "sync_group", 3, group_id="big", member_id=member["member_id"],
        generation_id=member["generation_id"],
        assignments=[{"member_id": member["member_id"], "assignment": assignment}],
    )["error_code"] == 0
    (group,) = client.request("describe_groups", 5, groups=["big"])["groups"]
    assert [m["member_assignment"] for m in group["members"]] == [assignment]

    def read_all(connection):
        with connection.socket, connection.socket.makefile("rb") as stream:
            return [len(stream.read(struct.unpack(">i", stream.read(4))[0])) for _ in range(100)]

    connections = [client.connect() for _ in range(4)]
    os.kill(client.cluster.pid(1), signal.SIGSTOP)
    try:
        for connection in connections * 100:
            connection.send("describe_groups", 5, {"groups": ["big"]})
    finally:
        os.kill(client.cluster.pid(1), signal.SIGCONT)
    with ThreadPoolExecutor(len(connections)) as pool:
        assert min(map(min, pool.map(read_all, connections))) > len(assignment)
    assert peak_memory(client) < logged_bound(client)


def test_long_lists_are_complete_after_their_second_read(start_cluster):
    """The first read of a shard's state may copy only 32 KiB."""
    client = prepare(start_cluster, "shards=2", "transaction.state.log.replication.factor=1",
                     "transaction.state.log.num.partitions=2")
    names = sorted(f"{i}" + "x" * 20000 for i in range(6))
    for name in names:
        client.init_producer(name)
        client.join(name, "m" * 20000, subscribed_topic_names=["wide"], rack_id="r" * 20000)

    groups = client.request("list_groups", 4)["groups"]
    assert sorted(g["group_id"] for g in groups) == [*names, "g"]
    listed = client.request("list_transactions", 2, transactional_id_pattern="[0-4]x*",
                            duration_filter=-1)
    assert sorted(t["transactional_id"] for t in listed["transaction_states"]) == names[:5]
    (member,) = client.describe(names[0])["members"]
    assert (member["member_id"], member["rack_id"]) == ("m" * 20000, "r" * 20000)
    for topics in (None, [{"name": "wide", "partition_indexes": NUMBERS}]):
        (topic,) = client.request("offset_fetch", 7, group_id="g", topics=topics)["topics"]
        assert topic["name"] == "wide"
        assert [p["metadata"] for p in topic["partitions"]] == ["x" * 4000] * PARTITIONS
