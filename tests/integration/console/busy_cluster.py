"""A shop's workload, which gives every page of the console something to show."""

import json
import math
import os
import random
import threading
import time
from contextlib import contextmanager, suppress

from confluent_kafka import AcknowledgeType, Consumer, KafkaException, Producer

# name: partitions, records per tick
TOPICS = {
    "clickstream": (12, 90),
    "orders": (6, 30),
    "payments": (6, 20),
    "inventory.changes": (3, 12),
    "shipments": (3, 4),
    "emails": (3, 1),
}
# name: topic, protocol, whether it keeps up
GROUPS = {
    "analytics": ("clickstream", "consumer", True),
    "billing": ("orders", "classic", True),
    "fraud-detection": ("payments", "consumer", True),
    "search-indexer": ("inventory.changes", "classic", False),
}


def order():
    number = random.randrange(10**5, 10**6)
    items = [{"sku": f"SKU-{random.randrange(9999):04}", "quantity": random.randrange(1, 5)}]
    value = {
        "id": number,
        "status": random.choice(["placed", "paid", "shipped"]),
        "total": random.randrange(30000) / 100,
        "currency": "EUR",
        "items": items,
        "gift": False,
    }
    return {
        "key": f"order-{number}",
        "value": json.dumps(value),
        "headers": {"source": "checkout", "trace-id": os.urandom(8).hex()},
    }


def register_schemas(cluster):
    money = {"type": "record", "name": "Money", "fields": [{"name": "cents", "type": "long"}]}
    cluster.register("com.example.Money", money)
    references = [{"name": "Money", "subject": "com.example.Money", "version": 1}]
    fields = [{"name": name, "type": "string"} for name in ("id", "customer", "status")]
    for last in {"name": "gift", "type": "boolean"}, {"name": "total", "type": ["null", "Money"]}:
        record = {"type": "record", "name": "Order", "fields": [*fields, last]}
        last["default"] = False if last["type"] == "boolean" else None
        cluster.register("orders-value", record, references=references)
    payment = 'syntax = "proto3"; message Payment { string order = 1; int64 cents = 2; }'
    cluster.register("payments-value", payment, schemaType="PROTOBUF")
    cluster.register("emails-value", {"type": "object"}, schemaType="JSON")


def prepare(cluster):
    register_schemas(cluster)
    for name, (partitions, _) in TOPICS.items():
        cluster.topic(name, partitions=partitions)
    cluster.topic(
        "archive",
        [{"value": os.urandom(100_000), "partition": p % 3} for p in range(600)],
        3,
        replicas=1,
    )
    cluster.commit("search-indexer", "inventory.changes", 0, 0, 0)
    cluster.commit("nightly-report", "orders", *[0] * 6)
    cluster.join_streams("revenue", "payments")
    for user, topic in ("checkout", "orders"), ("billing", "payments"):
        cluster.add_user(user)
        cluster.call(f"acl allow {user} write topic:{topic}")
        cluster.call(f"acl allow {user} read group:{user}-*")
        cluster.call(f"acl deny {user} delete topic:*")
        cluster.call(f"quota set producer_byte_rate=10485760 --user {user}")
    cluster.call("role add billing checkout Group:Finance-Engineers --yes")
    cluster.call("acl allow Role:billing read topic:payments")
    cluster.call("config set moves.bytes.per.second=50000")
    cluster.call("partition move archive/0 --to 1,2,3 --no-wait")


def run(cluster, stop):
    producers = {name: cluster.client(Producer, client_id=f"{name}-service") for name in TOPICS}
    consumers = {}
    for name, (topic, protocol, keeps_up) in GROUPS.items():
        consumers[name] = cluster.client(
            Consumer,
            group_id=name,
            client_id=f"{name}-1",
            group_protocol=protocol,
            enable_auto_commit=keeps_up,
        )
        consumers[name].subscribe([topic])
    mailer = cluster.share_consumer("mailer", "emails")
    outcomes = [AcknowledgeType.ACCEPT] * 20 + [AcknowledgeType.RELEASE, AcknowledgeType.REJECT]
    orders = [order() for _ in range(2000)]
    while not stop.wait(0.2):
        demand = 2 + math.sin(time.time() / 9) / 2 + random.random()
        for name, (_, records) in TOPICS.items():
            for record in random.sample(orders, int(records * demand)):
                producers[name].produce(name, **record)
            producers[name].poll(0)
        for consumer in consumers.values():
            consumer.consume(10_000, 0)
        with suppress(KafkaException):  # a broker is killed
            for email in mailer.poll(0.01):
                mailer.acknowledge(email, random.choice(outcomes))
    mailer.close()
    for consumer in consumers.values():
        consumer.close()


@contextmanager
def busy(cluster):
    prepare(cluster)
    cluster.open_transaction("shipping-1", "shipments").commit_transaction(60)
    cluster.open_transaction("shipping-2", "shipments")
    stop = threading.Event()
    thread = threading.Thread(target=run, args=(cluster, stop))
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()
