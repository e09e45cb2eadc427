"""A paced load that can be checked afterwards: idempotent producers write numbered
records with acks=all, and a consumer group reads them. Each client is a process."""
import multiprocessing
import time

from confluent import ck
from harness import die_with_parent, until

TOPIC, PARTITIONS, PRODUCERS, CONSUMERS = "numbered", 12, 2, 2
VALUE = b"x" * 1000


def produce(load, who):
    """Returns (who, number, partition, offset, sent, answered) for each record. The
    offset is None if delivery failed."""
    producer = ck.Producer({"bootstrap.servers": load.bootstrap, "acks": "all", "linger.ms": 0,
                            "enable.idempotence": True, "log_level": 0})
    answers, sent, begun = [], 0, time.monotonic()

    def send(number, when):
        def answered(error, message):
            answers.append((who, number, message.partition(),
                            None if error else message.offset(), when, time.monotonic()))
        producer.produce(TOPIC, VALUE, b"%d %d" % (who, number), number % PARTITIONS,
                         on_delivery=answered)

    while not load.produced.is_set():
        while sent < (time.monotonic() - begun) * load.rate / PRODUCERS:
            send(sent, time.monotonic())
            sent += 1
        producer.poll(0.001)
    producer.flush()
    return answers


def consume(load, _):
    """Returns (who, number, partition, offset) for each record, in arrival order."""
    consumer = ck.Consumer({"bootstrap.servers": load.bootstrap, "group.id": "readers",
                            "auto.offset.reset": "earliest", "log_level": 0})
    consumer.subscribe([TOPIC])
    read = []
    while not load.consumed.is_set():
        for m in consumer.consume(1000, 0.1):
            if not m.error():
                read.append((*map(int, m.key().split()), m.partition(), m.offset()))
                load.reached[m.partition()] = m.offset() + 1
    consumer.close()
    return read


def faults(written, read):
    """How many records are (lost, duplicated, reordered). To read an offset again after
    a rebalance is no duplicate: the same record at two offsets is."""
    read = sorted(set(read), key=lambda r: r[2:])
    last, reordered = {}, 0
    for who, number, partition, _ in read:
        reordered += number < last.get((who, partition), -1)
        last[who, partition] = number
    return (len({w[:4] for w in written} - set(read)), len(read) - len({r[:2] for r in read}),
            reordered)


class Load:
    def __init__(self, cluster, rate):
        cluster.call("topic create %s -p %d -r 3" % (TOPIC, PARTITIONS))
        self.bootstrap, self.rate = cluster.bootstrap, rate
        self.context = multiprocessing.get_context("fork")
        self.produced, self.consumed = self.context.Event(), self.context.Event()
        self.reached = self.context.RawArray("q", PARTITIONS)
        self.producers = [self.client(produce, i) for i in range(PRODUCERS)]
        self.consumers = [self.client(consume, i) for i in range(CONSUMERS)]
        until(lambda: all(self.reached), lambda: "the group reads nothing")

    def client(self, work, who):
        ours, its = self.context.Pipe(False)

        def run():
            die_with_parent()
            its.send(work(self, who))
        self.context.Process(target=run, daemon=True).start()
        its.close()
        return ours

    def stop(self):
        self.produced.set()
        self.written = [r for p in self.producers for r in p.recv()]
        until(lambda: all(self.reached[w[2]] > w[3] for w in self.written if w[3] is not None),
              lambda: "the group has stopped at %r" % list(self.reached), 120, 0.5)
        self.consumed.set()
        self.read = [r for c in self.consumers for r in c.recv()]

    def stored(self):
        """What the partitions hold now."""
        consumer = ck.Consumer({"bootstrap.servers": self.bootstrap, "group.id": "check",
                                "enable.partition.eof": True, "log_level": 0})
        consumer.assign([ck.TopicPartition(TOPIC, p, 0) for p in range(PARTITIONS)])
        read, ended = [], set()
        while len(ended) < PARTITIONS and (m := consumer.poll(60)) is not None:
            if not m.error():
                read.append((*map(int, m.key().split()), m.partition(), m.offset()))
            elif m.error().code() == ck.KafkaError._PARTITION_EOF:
                ended.add(m.partition())
        consumer.close()
        return read

    def p99_ms(self, counts):
        took = sorted(answered - sent for *_, sent, answered in self.written if counts(sent))
        return 1000 * took[len(took) * 99 // 100]

    def silence(self, begin, end):
        """Returns the length and start of the longest gap between acknowledgements on
        one partition that overlaps the interval."""
        last, longest = {}, (0.0, begin)
        for _, _, partition, _, _, when in sorted(self.written, key=lambda w: w[5]):
            before = last.get(partition, when)
            if when >= begin and before <= end:
                longest = max(longest, (when - before, before))
            last[partition] = when
        return longest
