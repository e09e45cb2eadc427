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
}


@pytest.fixture
def client(start_cluster):
    cluster = start_cluster(1, "shards=1", "request.memory.bytes=8388608",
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


@pytest.mark.parametrize("api", REQUESTS)
def test_concurrent_large_responses_take_turns(client, api):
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
