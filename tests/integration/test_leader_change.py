"""What clients see while leadership moves between brokers."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import messages
import pytest
from confluent_kafka.admin import AdminClient
from harness import comes_to


def test_librdkafka_is_told_a_coordinator_within_its_three_attempts(start_cluster):
    """After a third error, send_offsets_to_transaction would block without a time limit."""
    cluster = start_cluster(3, "offsets.topic.num.partitions=1")
    schemas = messages.load()

    def connect(node):
        connection = messages.Connection("127.0.0.1", cluster.ports[node], schemas)
        software = {"client_software_name": "librdkafka", "client_software_version": "2.16.0"}
        connection.ask("api_versions", 3, software)
        return contextlib.closing(connection)

    def coordinator(connection):
        return connection.ask("find_coordinator", 2, {"key": "workers"})["node_id"]

    with connect(1) as connection:
        comes_to(lambda: coordinator(connection), lambda node: node > 0)
        cluster.healthy()
        first = coordinator(connection)
    with connect(first % 3 + 1) as connection, ThreadPoolExecutor() as pool:
        killed = pool.submit(cluster.end, first)
        errors = 0
        while (node := coordinator(connection)) in (first, -1):
            errors += node == -1
            assert errors < 3
        killed.result()


@pytest.mark.slow
def test_metadata_names_a_leader_during_transfers(start_cluster):
    cluster = start_cluster(3)
    cluster.call("topic create orders -p 6 -r 3")
    cluster.call("cluster health --until-healthy --wait 120")
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})

    def leaders_during_transfer(node):
        leaders = set()
        with ThreadPoolExecutor() as pool:
            command = f"partition transfer-leader orders --to {node} --wait 120"
            transfer = pool.submit(cluster.call, command)
            while not transfer.done():
                partitions = admin.list_topics("orders", 60).topics["orders"].partitions
                leaders |= {partition.leader for partition in partitions.values()}
            transfer.result()
        return leaders

    seen = [leaders_during_transfer(node) for node in [1, 2, 3] * 3]
    assert set().union(*seen) >= {1, 2, 3}
    # A broker waits only a second for the new leader, which a stalled machine can exceed.
    assert sum(-1 in leaders for leaders in seen) < len(seen) / 2, seen
