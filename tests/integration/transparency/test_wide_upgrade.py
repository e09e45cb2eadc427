"""A cluster of 3,000 partitions is upgraded from release 0.6.0, rolled back, upgraded again and
finalized. Meanwhile a producer writes, two transactions stay open on thousands of partitions, and
a consumer of every client library reads. All of them have their access through a role."""

import contextlib
import itertools
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor

import pytest
from backup_cluster import TIMEOUT, bounds, producer, read
from consumers import COMMANDS, RunningConsumer
from harness import comes_to
from members import TOLERATE_FULL_DISK, TOLERATE_STALLS
from upgraded_cluster import COMMON_SETTINGS, PATIENCE, UpgradedCluster

pytestmark = pytest.mark.slow

PARTITIONS = 3000
RECORDS_PER_SECOND = 400
# kafka-go commits each record, and manages only a few per second on a busy machine.
LIVE_RECORDS_PER_SECOND = 2
SETTINGS = [
    *COMMON_SETTINGS,
    TOLERATE_STALLS,
    TOLERATE_FULL_DISK,
    "shards=2",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found=true",
    "transaction.max.timeout.ms=3600000",
    "log.erase.interval.ms=5000",
    "log.retention.check.interval.ms=5000",
]
# Release 0.6.0 gives its markers to these as records, so they read `marked` only after it.
SEE_OLD_MARKERS = {"kafka-go", "kafka-python-2.0.2"}
# These pass a lost connection on to the program, which exits and is started again. The value is
# the number of records that this can cost: kafka-go commits a record before it returns it.
EXIT_WHEN_A_BROKER_STOPS = {"sarama": 0, "kafka-go": 1}


class Writer:
    """A producer that remembers where its records were written."""

    def __init__(self, cluster, name, transactional=False):
        settings = {"transaction.timeout.ms": 3600000} if transactional else {}
        if name == "markers":
            # One batch per write(). A batch that is trimmed whole may need no marker.
            settings["linger.ms"] = 60000
        self.client = producer(cluster, name if transactional else None, **settings)
        self.values = (b"%s %d" % (name.encode(), n) for n in itertools.count())
        self.written = defaultdict(dict)  # {topic: {(partition, offset): value}}
        self.errors = []
        if transactional:
            self.client.begin_transaction()

    def close(self):
        self.client.purge()
        self.client.close()

    def delivered(self, error, m):
        if error:
            self.errors.append(error)
        else:
            self.written[m.topic()][m.partition(), m.offset()] = m.value()

    def send(self, topic, partitions):
        for partition in partitions:
            self.client.produce(topic, next(self.values), None, partition, self.delivered)
        self.client.poll(0)

    def write(self, topic, partitions):
        self.send(topic, partitions)
        assert self.client.flush(TIMEOUT) == 0
        assert not self.errors

    def send_until(self, stop):
        partitions = itertools.cycle(range(PARTITIONS))
        due = time.monotonic()
        while not stop.wait(20 / RECORDS_PER_SECOND):
            if time.monotonic() >= due:
                self.send("live", [0])
                due = time.monotonic() + 1 / LIVE_RECORDS_PER_SECOND
            self.send("wide", itertools.islice(partitions, 20))
        self.write("live", [0])


def create_topics_and_roles(cluster):
    for topic, partitions in {"wide": PARTITIONS, "live": 1, "marked": 1, "secret": 1}.items():
        cluster.call(f"topic create {topic} -p {partitions} --wait {PATIENCE}")
    cluster.call("role add applications User:ANONYMOUS --yes")
    cluster.call("role add guests User:ANONYMOUS --yes")
    for kind in "topic", "group":
        cluster.call(f"acl allow Role:applications all {kind}:*")
    cluster.call("acl deny Role:guests write topic:secret")


def store_markers(cluster, writer):
    """A trim inside the active segment makes release 0.6.0 close it with a marker."""
    writer.write("marked", [0] * 3)
    cluster.call("topic trim marked --before 1 --yes")
    del writer.written["marked"][0, 0]
    comes_to(lambda: bounds(cluster, "marked"), [(1, 4)].__eq__, PATIENCE)


def check_reads(running, expected):
    """Waits until the consumer has these records, for as long as it gets more of them.
    A rebalance may repeat some."""

    def are_explained(records):
        exits = running.starts - 1
        return len(records) <= exits * EXIT_WHEN_A_BROKER_STOPS.get(running.client, 0)

    for topic, written in expected.items():
        wanted = {(offset, None, value) for (_, offset), value in written.copy().items()}

        def missing(topic=topic, wanted=wanted):
            if (status := running.process.poll()) is not None:
                assert running.client in EXIT_WHEN_A_BROKER_STOPS, (running.client, status)
                running.start()
            return wanted - set(running.printed().get(topic, ()))

        progressed, fewest = time.monotonic(), len(wanted)
        while not are_explained(left := missing()):
            if len(left) < fewest:
                progressed, fewest = time.monotonic(), len(left)
            assert time.monotonic() < progressed + PATIENCE, (running.client, sorted(left)[:10])
            time.sleep(0.5)


def check_only_produced(running, expected):
    for topic, records in running.printed().items():
        assert {((0, o), value) for o, _, value in records} <= set(expected[topic].items())


def test_upgrade_and_rollback_of_a_wide_cluster(build, first_port):
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(UpgradedCluster(build, 3, first_port + 300, [], SETTINGS))
        create_topics_and_roles(cluster)
        load, marking, committing, aborting = (
            stack.enter_context(contextlib.closing(Writer(cluster, name, "ing" in name)))
            for name in ("load", "markers", "committing", "aborting")
        )
        store_markers(cluster, marking)
        for transaction in committing, aborting:
            transaction.write("wide", range(PARTITIONS - 1000))
        consumers = {
            client: stack.enter_context(
                RunningConsumer(
                    client, cluster.bootstrap, ["live", "marked"][: 2 - (client in SEE_OLD_MARKERS)]
                )
            )
            for client in COMMANDS
        }
        stop = threading.Event()
        loading = stack.enter_context(ThreadPoolExecutor(1)).submit(load.send_until, stop)
        stack.callback(stop.set)

        def check_consumers():
            for client, running in consumers.items():
                marked = {} if client in SEE_OLD_MARKERS else marking.written
                check_reads(running, {"live": load.written["live"], **marked})

        comes_to(lambda: load.written["live"], bool, PATIENCE)
        check_consumers()
        steps = cluster.upgrade, cluster.roll_back, cluster.upgrade, cluster.finalize
        for first, step in zip(range(PARTITIONS - 1000, PARTITIONS, 250), steps, strict=True):
            before = len(load.written["live"])
            step()
            assert len(load.written["live"]) > before or step == cluster.finalize
            assert not load.errors
            for transaction in committing, aborting:
                transaction.write("wide", [0, *range(first, first + 250)])
            marking.write("marked", [0])
            cluster.refused("produce secret /etc/os-release", 1, "TOPIC_AUTHORIZATION_FAILED")
            check_consumers()

        stop.set()
        loading.result()
        check_consumers()
        for running in consumers.values():
            check_only_produced(running, load.written | marking.written)

        # Two writes came before the first record of the load, in these partitions.
        assert not [at for at in read(cluster, "wide") if at[0] < PARTITIONS - 1000]
        committing.client.commit_transaction(TIMEOUT)
        aborting.client.abort_transaction(TIMEOUT)
        expected = load.written["wide"] | committing.written["wide"]
        comes_to(
            lambda: (
                {at: r[1] for at, r in read(cluster, "wide").items()}.items() ^ expected.items()
            ),
            lambda differences: not differences,
            PATIENCE,
        )
        for client in SEE_OLD_MARKERS:
            with RunningConsumer(client, cluster.bootstrap, ["marked"], "later") as running:
                check_reads(running, marking.written)
                check_only_produced(running, marking.written)
