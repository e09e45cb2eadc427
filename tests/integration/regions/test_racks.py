"""Pinned leaders and follower fetching, with librdkafka, while a rack is lost."""

import json

from confluent_kafka import Consumer, Producer, TopicPartition
from harness import until

SELECTOR = "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector"


def await_leaders(cluster, node):
    def leaders():
        return {p["leader"] for p in cluster.partitions("pinned")}

    until(lambda: leaders() == {node}, lambda: f"{leaders()} lead, not {node}", pause=0.5)


def test_leaders_and_consumers_stay_in_their_racks(start_cluster):
    cluster = start_cluster(3, SELECTOR)
    for node in (1, 2, 3):
        cluster.end(node)
        cluster.restart(node, f"broker.rack=r{node}")
        cluster.healthy()
    cluster.call("topic create pinned -p 3")
    cluster.call("topic alter pinned --config leader.racks=r3,r2")
    await_leaders(cluster, 3)

    sources = []

    def note_source(text):
        topic = json.loads(text)["topics"].get("pinned", {"partitions": {}})
        sources.append(topic["partitions"].get("0", {}).get("broker"))

    client = {"bootstrap.servers": cluster.bootstrap}
    statistics = {"statistics.interval.ms": 100, "stats_cb": note_source}
    producer = Producer({**client, "enable.idempotence": True})
    consumer = Consumer({**client, **statistics, "group.id": "near", "client.rack": "r1"})
    consumer.assign([TopicPartition("pinned", 0, 0)])
    until(lambda: consumer.poll(0.1) is None and sources[-1:] == [1], lambda: repr(sources))
    values = [b"%d" % i for i in range(100)]
    for i, value in enumerate(values):
        producer.produce("pinned", value, partition=0)
        if i == 50:
            assert producer.flush(120) == 0
            cluster.end(3)
    assert producer.flush(120) == 0
    assert [record.value() for record in consumer.consume(100, 120)] == values
    consumer.close()
    await_leaders(cluster, 2)
    cluster.restart(3, "broker.rack=r3")
    await_leaders(cluster, 3)
