"""A worker of "consume, transform, produce" with Confluent's client: each turn is
one transaction, with the offsets of what was read. Every fifth is aborted and
done again. Ends when a line comes on its standard input.

    transform.py BOOTSTRAP GROUP ID FROM TO CODEC [PRODUCER_KEY=VALUE...]
"""
import json
import random
import select
import sys
from pathlib import Path

import confluent_kafka as ck

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "harness"))
from client_retries import fetch_committed  # noqa: E402

BATCH = 200


class Worker:
    def __init__(self, bootstrap, group, name, source, to, codec, *settings):
        self.settings = dict(setting.split("=") for setting in settings)
        self.bootstrap, self.name, self.to = bootstrap, name, to
        self.codec = codec
        self.committed = self.aborted = self.errors = 0
        self.consumer = ck.Consumer({
            "bootstrap.servers": bootstrap, "group.id": group,
            "enable.auto.commit": False, "auto.offset.reset": "earliest",
            "isolation.level": "read_committed", "session.timeout.ms": 10000})
        self.consumer.subscribe([source], on_assign=lambda consumer, assigned:
                                consumer.assign([self.start_of(p) for p in assigned]))
        self.producer = self.new_producer()

    def new_producer(self):
        producer = ck.Producer({
            "bootstrap.servers": self.bootstrap, "transactional.id": self.name,
            "transaction.timeout.ms": 10000, "linger.ms": 5,
            "compression.type": self.codec, **self.settings})
        producer.init_transactions(60)
        return producer

    def run(self):
        while not select.select([sys.stdin], [], [], 0)[0]:
            records = [r for r in self.consumer.consume(BATCH, 0.5)
                       if r.error() is None]
            if not records:
                continue
            try:
                self.turn(records)
            except ck.KafkaException as e:
                self.recover(e.args[0])
        self.consumer.close()

    def turn(self, records):
        self.producer.begin_transaction()
        ends = {}
        for r in records:
            self.producer.produce(self.to, key=r.key(), value=r.value())
            ends[r.topic(), r.partition()] = r.offset() + 1
        self.producer.send_offsets_to_transaction(
            [ck.TopicPartition(t, p, o) for (t, p), o in ends.items()],
            self.consumer.consumer_group_metadata(), 30)
        if random.random() < 0.2:
            self.producer.abort_transaction(60)
            self.aborted += 1
            self.rewind()
        else:
            self.producer.commit_transaction(60)
            self.committed += 1

    def recover(self, error):
        self.errors += 1
        sys.stderr.write("%s: %s\n" % (self.name, error))
        if error.retriable():
            self.producer.abort_transaction(60)
        elif error.txn_requires_abort():
            self.producer.abort_transaction(60)
        else:
            self.producer = self.new_producer()
        self.rewind()

    def start_of(self, partition):
        """Never a logical offset, such as the beginning. If librdkafka's query for
        one is left waiting for a killed broker, it repeats that query after the
        next seek, and then reads from the result instead."""
        start = fetch_committed(self.consumer, partition)
        start.offset = max(start.offset, 0)
        return start

    def rewind(self):
        """To what is committed: what was read since is read again."""
        for assigned in self.consumer.assignment():
            self.consumer.seek(self.start_of(assigned))


def main():
    worker = Worker(*sys.argv[1:])
    worker.run()
    print(json.dumps({"committed": worker.committed, "aborted": worker.aborted,
                      "errors": worker.errors}), flush=True)


if __name__ == "__main__":
    main()
