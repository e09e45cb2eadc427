"""Deleted records and credentials leave a real broker's files (docs/erasure.md)."""

import os
import signal
from pathlib import Path

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from harness import comes_to
from late_erasure import hold_back_compaction
from launcher import Cluster

SETTINGS = [
    "shards=2",
    "wal.file.bytes=1048576",
    "log.erase.interval.ms=1000",
    "log.retention.check.interval.ms=100",
    "settle.interval.ms=50",
]


@pytest.fixture(scope="module")
def broker(build, first_port):
    with Cluster(build, 1, first_port, SETTINGS, dev=False) as cluster:
        yield cluster


def files_with(broker, text):
    found = []
    for folder, _, names in os.walk(broker.path(1, "data")):
        for path in (Path(folder, name) for name in names):
            try:
                if path.is_file() and text.encode() in path.read_bytes():
                    found.append(path.name)
            except FileNotFoundError:
                continue
    return found


def wait_until_erased(broker, text):
    comes_to(lambda: files_with(broker, text), lambda files: not files, pause=0.3)


def read_committed(broker, topic):
    """Returns the values, and the consumer's position after them."""
    settings = {"bootstrap.servers": broker.bootstrap, "group.id": "reader"}
    consumer = Consumer(settings | {"enable.partition.eof": True, "auto.offset.reset": "earliest"})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    values = []
    while not (message := consumer.poll(60)).error():
        values.append(message.value() and message.value().decode())
    position = consumer.position([TopicPartition(topic, 0)])[0].offset
    consumer.close()
    return values, position


def test_trim_inside_an_aborted_batch(broker):
    broker.call("topic create orders -p 1")
    producer = Producer(
        {"bootstrap.servers": broker.bootstrap, "transactional.id": "t", "linger.ms": 1000}
    )
    producer.init_transactions(60)
    for values, end in [
        (["trimmed-value", "aborted-value"], producer.abort_transaction),
        (["committed-value"], producer.commit_transaction),
    ]:
        producer.begin_transaction()
        for value in values:
            producer.produce("orders", value, partition=0)
        assert producer.flush(60) == 0
        end(60)
    assert files_with(broker, "trimmed-value")
    broker.call("topic trim orders -p 0 --before 1 --yes")
    wait_until_erased(broker, "trimmed-value")
    assert read_committed(broker, "orders") == (["committed-value"], 5)


def test_key_and_value_of_an_idle_compacted_topic(broker):
    broker.call(
        "topic create users -p 1 -c cleanup.policy=compact"
        " -c max.compaction.lag.ms=1000 -c delete.retention.ms=100"
    )
    producer = Producer({"bootstrap.servers": broker.bootstrap, "linger.ms": 1000})
    for key, value in [("stays", "kept"), ("private-key", "private-value"), ("private-key", None)]:
        producer.produce("users", value, key)
    assert producer.flush(60) == 0
    wait_until_erased(broker, "private-value")
    # The log's last record stays, so that every consumer reaches the end offset.
    assert read_committed(broker, "users") == (["kept", None], 3)
    producer.produce("users", "later", "other")
    assert producer.flush(60) == 0
    wait_until_erased(broker, "private-")
    assert read_committed(broker, "users") == (["kept", "later"], 4)


def test_health_warns_while_erasure_is_late(broker):
    def warnings():
        """`ask` requires the exit status 0."""
        return [text for text in broker.ask("cluster health")["warnings"] if "Erasure" in text]

    producer = hold_back_compaction(broker.bootstrap, broker.call)
    comes_to(warnings, lambda found: "deadline is 3 s, because an open transaction" in str(found))
    assert "held-0: erasure is late" in broker.log(1)
    producer.commit_transaction(60)
    wait_until_erased(broker, "superseded-value")
    comes_to(warnings, lambda found: not found)


def test_deleted_topic_after_a_change_of_the_shard_count(broker):
    broker.call("topic create gone -p 4")
    broker.call("produce gone", stdin=b"purged-value\n")
    broker.call("topic delete gone --now --yes")
    broker.end_all([1], signal.SIGKILL)
    broker.restart(1, "shards=3")
    broker.wait_ready(1)
    wait_until_erased(broker, "purged-value")


def test_deleted_secret(broker, tmp_path):
    source = tmp_path / "source.properties"
    source.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
        "sasl.username=reader\nsasl.password=link-secret\n"
    )
    broker.call(
        f"link create old --from {broker.bootstrap} --source-config {source} --topics x --no-wait"
    )
    comes_to(lambda: files_with(broker, "link-secret"), lambda files: "snapshot" in str(files))
    broker.call("link delete old --yes")
    wait_until_erased(broker, "link-secret")
