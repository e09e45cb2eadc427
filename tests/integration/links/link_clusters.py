"""Flotilla clusters on both ends of a link, written and read with librdkafka."""

import json
import shlex
from contextlib import closing

from client_retries import commit_offsets, fetch_committed, retrying
from command_line import tool
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition
from harness import comes_to
from members import TOLERATE_STALLS, Members

PATIENCE = 120


class Site(Members):
    """One cluster, which runs inside a `with` block."""

    def __init__(self, build, n, port, *settings):
        defaults = [
            TOLERATE_STALLS,
            "admin.listener=",
            "http.listener=",
            "auto.create.topics.enable=false",
            "group.initial.rebalance.delay.ms=0",
            "offsets.topic.num.partitions=2",
            "transaction.state.log.num.partitions=1",
            f"offsets.topic.replication.factor={n}",
        ]
        super().__init__(build, n, port, [*defaults, *settings])

    def run(self, line, status=0):
        done = tool(self, line)
        assert done.returncode == status, done.stdout + done.stderr
        return done

    def json(self, line, status=0):
        return json.loads(self.run(f"{line} -o json", status).stdout)

    def client(self, kind, **settings):
        dotted = {key.replace("_", "."): value for key, value in settings.items()}
        return kind({"bootstrap.servers": self.bootstrap, "log_level": 0, **dotted})

    def consumer(self, group, **settings):
        return closing(
            self.client(
                Consumer, group_id=group, enable_auto_commit=False, fetch_wait_max_ms=50, **settings
            )
        )

    def topic(self, name, values=(), options="-p 1"):
        self.run(f"topic create {name} {options}")
        if values:
            self.write(name, values)

    def try_write(self, topic, records, producer=None):
        """Returns the errors. A record is a value for partition 0, or produce()'s arguments."""
        errors = []
        if producer is None:
            producer = self.client(Producer, enable_idempotence=True)
            retrying(producer.list_topics, topic, PATIENCE)
        for record in records:
            fields = record if isinstance(record, dict) else {"value": record, "partition": 0}
            producer.produce(topic, on_delivery=lambda error, _: errors.append(error), **fields)
        assert producer.flush(PATIENCE) == 0
        return [error.name() for error in errors if error]

    def write(self, topic, records, producer=None):
        assert self.try_write(topic, records, producer) == []

    def read(self, topic, partition=0):
        """The committed records, as (offset, key, value, timestamp, headers)."""
        records = []
        with self.consumer("unused", enable_partition_eof=True) as consumer:
            consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING)])
            while not (m := consumer.poll(PATIENCE)).error():
                records.append((m.offset(), m.key(), m.value(), m.timestamp(), m.headers()))
            assert m.error().code() == KafkaError._PARTITION_EOF, m.error()
        return records

    def values(self, topic):
        return [record[2] for record in self.read(topic)]

    def ranges(self, topic):
        return [(p["start"], p["end"]) for p in self.partitions(topic)]

    def commit(self, group, topic, offset):
        with self.consumer(group) as consumer:
            fetch_committed(consumer, TopicPartition(topic, 0))  # waits for the coordinator
            commit_offsets(consumer, TopicPartition(topic, 0, offset))

    def committed(self, group, topic):
        with self.consumer(group) as consumer:
            return fetch_committed(consumer, TopicPartition(topic, 0))

    def start_of_queue(self, group, topic):
        """A share group's start offset in partition 0, or None."""
        report = json.loads(tool(self, f"group describe {group} -o json").stdout or "{}")
        return next((r["start"] for r in report.get("offsets", []) if r["topic"] == topic), None)


class Link:
    """A link for the topics and groups whose names begin with its own."""

    def __init__(self, name, source, destination):
        self.name, self.source, self.destination = name, source, destination

    def create(self, options="", status=0):
        pattern = shlex.quote(f"{self.name}.*")
        if "--source-config" not in options:
            options += f" --from {self.source.bootstrap}"
        return self.run(
            f"create --topics {pattern} --groups {pattern} -c sync.interval.ms=300 {options}",
            status,
        )

    def run(self, line, status=0):
        subcommand, _, options = line.partition(" ")
        return self.destination.run(f"link {subcommand} {self.name} {options}", status)

    def json(self, line, status=0):
        return json.loads(self.run(f"{line} -o json", status).stdout)

    def wait(self, holds):
        return comes_to(lambda: self.json("status"), holds, PATIENCE, 0.25)

    def wait_topic(self, name, holds):
        def find(status):
            return [t for t in status["topics"] if t["topic"] == name and holds(t)]

        return find(self.wait(find))[0]

    def catch_up(self, topic):
        """Waits until the mirror has the source's start and end offsets."""
        ranges = comes_to(
            lambda: self.source.ranges(topic), lambda found: None not in sum(found, ())
        )
        return self.wait_topic(
            topic, lambda t: [(p["start"], p["end"]) for p in t["partitions"]] == ranges
        )

    def pause(self, topic, options=""):
        """Returns when the leaders of the topic have stopped fetching."""
        self.run(f"pause {options}")
        self.wait_topic(topic, lambda t: all(p["lag_ms"] for p in t["partitions"]))


def numbered(start, end):
    return [b"%d" % i for i in range(start, end)]
