"""Deleting, undeleting and purging topics, with librdkafka and the command line."""

import glob

import pytest
from client_retries import commit_offsets, fetch_committed
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from harness import free_ports, until
from members import TOLERATE_STALLS, Members

FAILED, USAGE, NOT_FOUND, PARTLY = 1, 2, 3, 5


@pytest.fixture(scope="module")
def cluster(build, first_port):
    settings = [
        "topic.delete.grace.ms=3600000",
        "group.initial.rebalance.delay.ms=0",
        TOLERATE_STALLS,
    ]
    with Members(build, 3, free_ports(first_port, 40), settings) as brokers:
        yield brokers


def deleted_ids(cluster, name):
    return [t["id"] for t in cluster.ask("topic list --deleted") if t["topic"] == name]


def consumer_of(cluster, protocol):
    return Consumer(
        {
            "bootstrap.servers": cluster.bootstrap,
            "group.id": protocol,
            "group.protocol": protocol,
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
        }
    )


def read_and_commit(cluster, protocol, topic, count):
    consumer = consumer_of(cluster, protocol)
    consumer.subscribe([topic])
    values = [record.value() for record in consumer.consume(count, 120)]
    commit_offsets(consumer)
    consumer.close()
    return values


def test_commands_choose_among_topics_of_one_name(cluster):
    for value in (b"first\n", b"second\n", b"third\n"):
        cluster.call("topic create reused")
        cluster.call("produce reused", stdin=value)
        cluster.call("topic delete reused --yes")
    first, second, third = deleted_ids(cluster, "reused")
    cluster.call("topic create reused")
    cluster.refused("topic undelete reused", FAILED, "--as")
    cluster.refused("topic undelete reused --as a/b", FAILED, "INVALID_TOPIC")
    cluster.refused("topic undelete reused --id 7", USAGE, "not a topic id")
    cluster.refused("topic undelete never", NOT_FOUND, "topic.delete.grace.ms")
    cluster.refused(f"topic delete reused --id {first} --yes", USAGE, "--now")
    cluster.call(f"topic delete reused --now --id {second} --yes")
    cluster.call("topic delete reused never --now --yes", status=PARTLY)
    cluster.call("topic delete reused --now --dry-run")
    assert cluster.ask("topic undelete reused --dry-run")["id"] == third
    assert deleted_ids(cluster, "reused") == [first, third]

    cluster.call(f"topic undelete reused --id {first} --as oldest")
    assert read_and_commit(cluster, "classic", "oldest", 1) == [b"first"]
    files = cluster.path(1, f"data/partitions/*.{third}.*")
    until(lambda: glob.glob(files), lambda: "the deleted topic has no files")
    cluster.call("topic delete reused --now --yes")
    until(lambda: not glob.glob(files), lambda: "the purged topic has files")
    actions = [e["action"] for e in cluster.ask("audit") if e["resource"] == "topic:reused"]
    assert actions[-4:] == ["purge", "delete", "undelete", "purge"]


def test_groups_and_a_transaction_continue_while_a_broker_is_killed(cluster):
    cluster.call("topic create orders --config retention.ms=123456789")
    cluster.call("produce orders", stdin=b"a\nb\nc\n")
    for protocol in ("classic", "consumer"):
        assert read_and_commit(cluster, protocol, "orders", 2) == [b"a", b"b"]
    leader = cluster.partitions("orders")[0]["leader"]
    producer = Producer(
        {
            "bootstrap.servers": cluster.bootstrap,
            "transactional.id": "open",
            "allow.auto.create.topics": False,
        }
    )
    producer.init_transactions(120)
    producer.begin_transaction()
    producer.produce("orders", b"d")
    assert producer.flush(120) == 0

    admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
    admin.delete_topics(["orders"])["orders"].result(120)
    assert "orders" not in admin.list_topics(timeout=120).topics
    cluster.end(leader)
    producer.commit_transaction(120)
    cluster.call("topic create orders")
    consumer = consumer_of(cluster, "classic")
    assert fetch_committed(consumer, TopicPartition("orders", 0)).offset < 0
    consumer.close()

    cluster.call("topic undelete orders --as saved")
    for protocol in ("classic", "consumer"):
        assert read_and_commit(cluster, protocol, "saved", 2) == [b"c", b"d"]
    assert b"123456789" in cluster.call("topic describe saved")
    cluster.restart(leader)
    cluster.healthy()


def test_a_deleted_topic_without_a_leader_is_no_health_problem(cluster):
    cluster.call("topic create unreplicated -p 3 -r 1")
    cluster.call("topic delete unreplicated --yes")
    cluster.end(3)
    cluster.wait_state(3, "down")
    assert b"unreplicated" not in cluster.call("cluster health -o json", status=None)
    cluster.restart(3)
    cluster.healthy()
