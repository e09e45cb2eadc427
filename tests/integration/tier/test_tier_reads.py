"""librdkafka, the REST API and a cluster link read records that are only in the store."""

import json

import pytest
from backup_cluster import TIMEOUT, producer, read, write
from harness import free_ports, http_get, until
from tier_cluster import value_of


def restart(cluster):
    """Empties the log buffer and the cache, so that reads must use the store."""
    cluster.end(1)
    cluster.restart(1)
    cluster.wait_all()


def test_clients_read_committed_records_from_the_store(tier_cluster, port):
    rest = f"127.0.0.1:{free_ports(port + 90, 1)}"
    cluster = tier_cluster(1, f"http.listener={rest}", "transaction.state.log.num.partitions=1")
    cluster.create_tiered("events")
    client = producer(cluster, "writer", **{"batch.size": 16384})
    expected = {}
    for i in range(5):
        records = {offset: value_of(offset) for offset in range(101 * i, 101 * i + 100)}
        client.begin_transaction()
        write(client, "events", [(None, value) for value in records.values()])
        if i % 2:
            client.abort_transaction(TIMEOUT)
        else:
            client.commit_transaction(TIMEOUT)
            expected |= records
    cluster.wait_remote("events", 505)
    restart(cluster)
    assert cluster.read("events") == expected

    restart(cluster)
    cluster.wait_remote("events", 505)
    offsets, query, at_end = [], "timestamp=1", False
    while not at_end:
        page = json.loads(http_get(rest, f"/v1/topics/events/records?{query}"))
        offsets += [record["offset"] for record in page["records"]]
        query, at_end = f"cursor={page['cursor']}", page["at_end"]
    assert offsets == list(expected)


@pytest.mark.slow
def test_fifty_cold_partitions_advance_for_a_consumer_and_a_link(tier_cluster):
    source, target = tier_cluster(1, "tier.cache.bytes=1048576"), tier_cluster(1)
    source.create_tiered("events", partitions=50)
    client = producer(source, **{"batch.size": 16384})
    for partition in range(50):
        write(client, "events", [(None, value_of(i)) for i in range(150)], partition)
    for partition in range(50):
        source.wait_remote("events", 150, partition)
    restart(source)
    records = read(source, "events")
    assert len(records) == 50 * 150
    assert all(record[1] == value_of(offset) for (_, offset), record in records.items())

    target.call(f"link create east --from {source.bootstrap} --topics events")
    until(lambda: all(target.offset("events", -1, p) == 150 for p in range(50)), target.logs, 120)
    assert read(target, "events") == records
