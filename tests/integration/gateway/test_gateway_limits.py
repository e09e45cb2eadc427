"""Gateway listeners at the limits of fetch sizes, memory and quotas."""

import pytest
from gateway_cluster import GatewayCluster
from gateway_wire import FOREVER_MS, PARTITIONS, Client, create, fetched, produce_request, produced
from harness import comes_to
from members import TOLERATE_STALLS
from messages import Closed
from suite_wire import batch

MIB = 1 << 20


@pytest.fixture(scope="module")
def cluster(build, first_port):
    settings = [
        "shards=1",
        f"request.memory.bytes={128 * MIB}",
        f"response.memory.bytes={8 * MIB}",
        TOLERATE_STALLS,
    ]
    with GatewayCluster(build, first_port, settings, balanced=False) as started:
        yield started


@pytest.fixture(scope="module")
def backlog(cluster):
    """A topic with 1 MB in each partition."""
    create(cluster, "backlog")
    client = Client(cluster)
    request = produce_request("backlog", dict.fromkeys(PARTITIONS, batch(b"x" * 100_000)))
    for _ in range(10):
        assert set(produced(client.ask("produce", 12, request)).values()) == {0}
    return "backlog"


def test_min_bytes_above_one_leaders_share_does_not_delay_a_backlog(cluster, backlog):
    limits = {"min_bytes": MIB, "max_bytes": 2 * MIB, "max_wait_ms": FOREVER_MS}
    records = fetched(Client(cluster).fetch(backlog, **limits))
    assert MIB <= sum(map(len, records.values())) <= 2 * MIB


def test_fetched_records_do_not_count_against_response_memory(cluster, backlog):
    records = fetched(Client(cluster).fetch(backlog))
    assert sum(map(len, records.values())) > 5 * MIB


def test_selecting_a_broker_does_not_evade_a_share_consumers_quota(cluster):
    partition = create(cluster, "queue").index(2)
    admin, consumer = Client(cluster), Client(cluster, 1, "metered")
    entry = {
        "entity": [{"entity_type": "client-id", "entity_name": "metered"}],
        "ops": [{"key": "consumer_byte_rate", "value": 1000.0}],
    }
    admin.ask("alter_client_quotas", 1, {"entries": [entry]})
    admin.ask("find_coordinator", 3, {"key": "workers"})
    (topic,) = admin.ask("metadata", 12, {"topics": [{"name": "queue"}]})["topics"]
    member = {"group_id": "workers", "member_id": "A" * 21 + "w"}
    join = {**member, "subscribed_topic_names": ["queue"]}
    topics = [{"topic_id": topic["topic_id"], "partitions": [{"partition_index": partition}]}]
    request = {**member, "topics": topics, "max_records": 1, "batch_size": 1}
    assert consumer.ask("select_broker", 0, {"broker_id": 2})["error_code"] == 0

    def consume():
        admin.ask("share_group_heartbeat", 1, join)
        admin.produce("queue", b"x" * 50_000, [partition])
        return consumer.ask("share_fetch", 1, request)

    def has_records(response):
        return any(p["records"] for t in response["responses"] for p in t["partitions"])

    assert comes_to(consume, has_records)["throttle_time_ms"] > 0


def test_failed_batches_are_limited_across_connections(cluster):
    def fail_batches(count):
        client = Client(cluster)
        batches = dict.fromkeys(range(count), batch(b"", producer=(7, 0, 0)))
        client.ask("produce", 12, produce_request("missing", batches))
        client.ask("api_versions", 0, {})
        return client

    clients = [fail_batches(10_000) for _ in range(10)]
    with pytest.raises(Closed):
        fail_batches(1000)
    fail_batches(10)
    for client in clients:
        client.close()
    fail_batches(10)  # the broker has now seen them close
    fail_batches(1000)
