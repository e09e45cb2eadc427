"""Dead letters, redrive, backoff and delay for an unmodified client, while the leader is killed."""

import time

import pytest
from confluent_kafka import (
    AcknowledgeType,
    Consumer,
    KafkaException,
    Producer,
    ShareConsumer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource
from harness import until
from wire_client import WireClient

DLQ = "errors.deadletterqueue."


class Queue:
    """The topic "jobs" of one partition, and a member of the share group "workers"."""

    def __init__(self, cluster, settings):
        self.cluster = cluster
        self.config = {"bootstrap.servers": cluster.bootstrap}
        self.alive = {1, 2, 3}
        self.deliveries = []  # offset, delivery count, time
        self.confirmed = set()
        cluster.call("topic create jobs -p 1")
        entries = [ConfigEntry(key, str(value), incremental_operation=AlterConfigOpType.SET)
                   for key, value in {"share.auto.offset.reset": "earliest", **settings}.items()]
        admin = AdminClient(self.config)
        group = ConfigResource("group", "workers", incremental_configs=entries)
        admin.incremental_alter_configs([group])[group].result(60)
        self.consumer = ShareConsumer(
            {**self.config, "group.id": "workers", "share.acknowledgement.mode": "explicit"})
        self.consumer.subscribe(["jobs"])

    def produce(self, headers):
        producer = Producer({**self.config, "compression.type": "zstd", "enable.idempotence": True})
        for i, header in enumerate(headers):
            producer.produce("jobs", key=f"k{i}", value=f"v{i}", headers=header)
        assert producer.flush(60) == 0

    def request(self, api, **fields):
        return WireClient(self.cluster, min(self.alive)).request(
            api, 0, group_id="workers", **fields)

    def stats(self):
        return self.request("describe_share_state", topics=["jobs"])["topics"][0]["partitions"][0]

    def kill_leader(self):
        leader = self.cluster.partitions("jobs")[0]["leader"]
        self.alive.remove(leader)
        self.cluster.end(leader)

    def work(self, outcomes):
        """Handles one poll. Offsets without an outcome are accepted."""
        try:
            records = list(self.consumer.poll(0.1))
        except KafkaException as error:  # the lost connection
            assert not error.args[0].fatal()
            return
        for record in records:
            assert record.offset() not in self.confirmed
            self.deliveries.append((record.offset(), record.delivery_count(), time.time()))
            self.consumer.acknowledge(record, outcomes.get(record.offset(), AcknowledgeType.ACCEPT))
        if records and list(self.consumer.commit_sync().values()) == [None]:
            self.confirmed |= {record.offset() for record in records} - outcomes.keys()

    def work_until(self, outcomes, condition):
        def step():
            self.work(outcomes)
            return condition(self.stats())
        until(step, lambda: str(self.stats()), seconds=120, pause=0)

    def dead_letters(self):
        """By original offset, because a letter may be written twice."""
        reader = Consumer({**self.config, "group.id": "reader", "enable.partition.eof": True})
        reader.assign([TopicPartition("dlq.workers", 0, 0)])
        letters = {}
        while not (record := reader.poll(60)).error():
            headers = {key: value.decode() for key, value in record.headers()}
            letters[int(headers["__dlq.errors.offset"])] = (record.key(), record.value(), headers)
        reader.close()
        return letters


@pytest.fixture
def start_queue(start_cluster, request):
    def start(group_settings, *broker_settings):
        queue = Queue(start_cluster(3, *broker_settings), group_settings)
        request.addfinalizer(queue.consumer.close)
        return queue
    return start


@pytest.mark.parametrize("gateways", ["", "PLAINTEXT"])
def test_dead_letters_wait_for_their_topic_and_are_redriven(start_queue, gateways):
    queue = start_queue({DLQ + "topic.name": "dlq.workers", DLQ + "copy.record.enable": "true",
                         "share.delivery.count.limit": 3}, f"gateway.listeners={gateways}")
    outcomes = {10: AcknowledgeType.REJECT, 11: AcknowledgeType.RELEASE}
    queue.produce([None] * 5000)
    queue.work_until(outcomes, lambda s: (s["accepted"], s["archiving"]) == (4998, 2))

    queue.cluster.call("topic create dlq.workers -p 1")
    queue.kill_leader()
    queue.cluster.call(f"topic alter dlq.workers --config {DLQ}group.enable=true")
    queue.work_until(outcomes, lambda s: (s["lag"], s["dead_letters"]) == (0, 2))
    letters = queue.dead_letters()
    assert sorted(letters) == [10, 11]
    assert letters[11][2].pop("__dlq.errors.topic.id")
    assert letters[11][2].pop("__dlq.errors.checksum")
    assert letters[11] == (b"k11", b"v11", {
        "__dlq.errors.topic": "jobs", "__dlq.errors.partition": "0", "__dlq.errors.offset": "11",
        "__dlq.errors.group": "workers", "__dlq.errors.delivery.count": "3",
        "__dlq.errors.message": "The record reached the delivery count limit."})

    response = queue.request("redrive_share_group", topic="jobs",
                             ranges=[{"first_offset": 10, "last_offset": 11}])
    assert (response["error_code"], response["redriven"]) == (0, 2)
    queue.work_until({}, lambda s: s["accepted"] == 5000)


def test_backoff_doubles_across_a_failover(start_queue):
    queue = start_queue({"share.retry.backoff.ms": 1500, "share.delivery.count.limit": 3})
    outcomes = {0: AcknowledgeType.RELEASE}
    queue.produce([None])
    queue.work_until(outcomes, lambda s: s["redeliveries"] == 2)
    queue.kill_leader()
    queue.work_until(outcomes, lambda s: s["discarded"] == 1)
    times = {count: at for _, count, at in reversed(queue.deliveries)}
    assert sorted(times) == [1, 2, 3]
    assert times[2] - times[1] > 1.49
    assert times[3] - times[2] > 2.99


def test_delays_hold_across_a_failover(start_queue):
    queue = start_queue({"share.delivery.delay.ms": 1500, "share.delivery.time.header": "at"})
    queue.work_until({}, lambda s: s["start_offset"] == 0)
    now = time.time()
    queue.produce([{"at": str(int((now + 86400) * 1000))}, {"at": str(int((now + 5) * 1000))},
                   {"at": "not a number"}, None])
    queue.work_until({}, lambda s: s["accepted"] >= 2)
    queue.kill_leader()
    queue.work_until({}, lambda s: (s["accepted"], s["waiting"]) == (3, 1))
    waited = {offset: at - now for offset, _, at in reversed(queue.deliveries)}
    assert sorted(waited) == [1, 2, 3]
    assert waited[1] > 4.99
    assert min(waited.values()) > 1.49
