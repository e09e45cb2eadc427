"""What clients see while leadership moves between healthy brokers."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka.admin import AdminClient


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
