"""The applications that move from Kafka to Flotilla in test_kafka_migration.py."""

import struct
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path

import messages
from confluent_kafka import (
    OFFSET_BEGINNING,
    Consumer,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)
from harness import Lines, comes_to, die_with_parent, until
from wire_client import APIS

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
PARTITIONS = 2
PATIENCE = 300  # seconds


class Writers:
    """A producer per codec for `events`, and transactions over `ledger` and compacted topics."""

    def __init__(self, bootstrap):
        common = {"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 50,
                  "log_level": 2}
        self.plain = [Producer({**common, "compression.type": codec}) for codec in CODECS]
        self.transactional = Producer({**common, "transactional.id": "ledger",
                                       "transaction.timeout.ms": PATIENCE * 1000})
        self.transactional.init_transactions(PATIENCE)
        self.bootstrap = bootstrap
        self.rounds = 0
        self.acknowledged = set()  # values in `events`, and committed ones in `ledger`

    def values(self, writer):
        return [f"{self.bootstrap} {writer} {self.rounds} {i}".encode() * 3 for i in range(6)]

    def write_round(self, compacted=("state",)):
        def delivered(error, message):
            assert error is None
            self.acknowledged.add(message.value())

        for codec, producer in zip(CODECS, self.plain, strict=True):
            for i, value in enumerate(self.values(codec)):
                producer.produce("events", value, partition=i % PARTITIONS,
                                 headers={"codec": codec}, on_delivery=delivered)
        try:
            self.write_transaction(compacted)
        except KafkaException as e:
            if not e.args[0].txn_requires_abort():
                raise
            self.transactional.abort_transaction(PATIENCE)
        assert not any(producer.flush(PATIENCE) for producer in self.plain)
        self.rounds += 1

    def write_transaction(self, compacted):
        producer = self.transactional
        producer.begin_transaction()
        for i, value in enumerate(self.values("ledger")):
            producer.produce("ledger", value, partition=i % PARTITIONS)
            key = f"once-{self.rounds}" if i == 2 else str((self.rounds + i) % 7)
            for topic in compacted:
                producer.produce(topic, None if i == 5 else value, key, partition=i % PARTITIONS)
        producer.flush(PATIENCE)
        if self.rounds % 3 == 1:
            producer.abort_transaction(PATIENCE)
        else:
            producer.commit_transaction(PATIENCE)
            self.acknowledged.update(self.values("ledger"))

    @contextmanager
    def running(self):
        """Writes in the background, and yields a function that waits for more rounds."""
        stop = threading.Event()

        def write():
            while not stop.wait(0.2):
                self.write_round()

        def progress(rounds=5):
            goal = self.rounds + rounds
            until(lambda: self.rounds >= goal or writing.done() and writing.result(),
                  lambda: "the producers are stuck", PATIENCE)

        with ThreadPoolExecutor(1) as pool:
            writing = pool.submit(write)
            try:
                yield progress
            finally:
                stop.set()
            writing.result()


def new_consumer(bootstrap, group, more=()):
    return closing(Consumer({
        "bootstrap.servers": bootstrap, "group.id": group, "enable.auto.commit": False,
        "auto.offset.reset": "earliest", "check.crcs": True, "fetch.wait.max.ms": 50,
        "log_level": 2, **dict(more)}))


def committed_records(bootstrap, topic):
    """{(topic, partition, offset): (key, value, timestamp, headers)}"""
    records, ended = {}, set()
    with new_consumer(bootstrap, "unused", {"enable.partition.eof": True}) as consumer:
        consumer.assign([TopicPartition(topic, p, OFFSET_BEGINNING) for p in range(PARTITIONS)])
        while len(ended) < PARTITIONS:
            m = consumer.poll(PATIENCE)
            assert m is not None, f"{topic} has no end"
            if m.error():
                assert m.error().code() == KafkaError._PARTITION_EOF, m.error()
                ended.add(m.partition())
            else:
                records[topic, m.partition(), m.offset()] = (
                    m.key(), m.value(), m.timestamp(), m.headers())
    return records


def raw_batches(cluster, topic, partition):
    """A partition's batches as its leader returns them. All three brokers must be running."""
    def fetch(offset):
        for port in range(cluster.port, cluster.port + 3):
            with closing(messages.Connection("127.0.0.1", port, APIS)) as connection:
                response = connection.ask("fetch", 10, {"topics": [{"topic": topic, "partitions": [
                    {"partition": partition, "fetch_offset": offset,
                     "partition_max_bytes": 1 << 24}]}]})["responses"][0]["partitions"][0]
            if response["error_code"] == 0:
                return response
        return None

    batches, offset = [], 0
    while data := comes_to(lambda at=offset: fetch(at), bool, PATIENCE)["records"]:
        while data:
            base, length, delta = struct.unpack_from(">qi11xi", data)
            batches.append(data[:12 + length])
            data, offset = data[12 + length:], base + delta + 1
    return batches


class Groups:
    """Java and librdkafka consumer groups, and the positions of all that each has read."""

    TOPICS = ["events", "ledger"]

    def __init__(self, kafka):
        self.java = subprocess.Popen(
            kafka.java(Path(__file__).with_name("GroupReader.java")), bufsize=0,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        self.lines = Lines(self.java.stdout)
        self.read = {f"{client}-{protocol}": [] for client in ("java", "librdkafka")
                     for protocol in ("classic", "consumer")}

    def close(self):
        self.java.kill()
        self.java.wait()

    def read_up_to(self, bootstrap, total):
        for group, positions in self.read.items():
            client, protocol = group.split("-")
            read = self.read_java if client == "java" else self.read_librdkafka
            positions += read(bootstrap, group, protocol, total - len(positions))

    def read_java(self, bootstrap, group, protocol, count):
        topics = ",".join(self.TOPICS)
        self.java.stdin.write(f"{bootstrap} {group} {protocol} {topics} {count}\n".encode())
        while (line := self.lines.next(PATIENCE)) != "done":
            assert line is not None, f"{group} is missing records"
            topic, partition, offset = line.split()
            yield topic, int(partition), int(offset)

    def read_librdkafka(self, bootstrap, group, protocol, count):
        more = {"group.protocol": protocol, "max.partition.fetch.bytes": 4096}
        with new_consumer(bootstrap, group, more) as consumer:
            consumer.subscribe(self.TOPICS)
            for _ in range(count):
                m = consumer.poll(PATIENCE)
                assert m is not None and not m.error(), f"{group}: {m and m.error()}"
                yield m.topic(), m.partition(), m.offset()
            assert not any(p.error for p in consumer.commit(asynchronous=False))
