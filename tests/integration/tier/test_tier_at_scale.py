"""Far more records than the brokers' disks hold, on real S3 servers. See `make tier-test`."""

import contextlib
import os
import random
import shutil
import signal
import statistics
import time
from pathlib import Path

import pytest
from backup_cluster import producer
from confluent_kafka import Consumer, KafkaError, TopicPartition
from harness import until
from members import TOLERATE_STALLS, Members
from s3_servers import SERVERS, MinIO
from small_disk import mount_small_disk
from tier_cluster import TierCluster

pytestmark = pytest.mark.slow

MIB = 1 << 20
HISTORY_MIB = int(os.environ.get("TIER_TEST_MIB", "1024"))
DISK_MIB = max(HISTORY_MIB // 10, 200)
RECORD_BYTES = 32 << 10
RECORDS = HISTORY_MIB * MIB // RECORD_BYTES
STEP = RECORDS // 20  # records between two faults
TOPIC, PARTITIONS = "history", 3
PATIENCE = 300
NOISE = random.Random(0).randbytes(MIB + RECORD_BYTES)


def value_of(number):
    start = number * 7919 % MIB
    return number.to_bytes(8, "big") + NOISE[start : start + RECORD_BYTES - 8]


class Writer:
    """An idempotent producer that retries without a limit, and remembers each acknowledgement."""

    def __init__(self, cluster):
        settings = {"message.timeout.ms": 0, "queue.buffering.max.kbytes": 16384, "linger.ms": 5}
        self.client = producer(cluster, **settings, **{"reconnect.backoff.max.ms": 500})
        self.sent = 0
        self.acknowledged = {}  # the numbers of the records, by partition and offset

    def _delivered(self, error, message):
        place = message.partition(), message.offset()
        assert not error
        assert place not in self.acknowledged
        self.acknowledged[place] = int(message.key())

    def _try_send(self):
        record = value_of(self.sent), str(self.sent), self.sent % PARTITIONS
        try:
            self.client.produce(TOPIC, *record, on_delivery=self._delivered)
        except BufferError:
            return self.client.poll(0.5) > 0
        self.sent += 1
        return True

    def send(self, count, give_up=lambda: False):
        """Returns while records are still in flight. Calls give_up() when they make no progress."""
        end, deadline = self.sent + count, time.monotonic() + PATIENCE
        while self.sent < end:
            if self._try_send():
                deadline = time.monotonic() + PATIENCE
            elif give_up():
                return
            assert time.monotonic() < deadline, f"the producer is stuck at record {self.sent}"

    def flush(self):
        assert self.client.flush(PATIENCE) == 0
        assert len(self.acknowledged) == self.sent


def read_back(cluster, acknowledged):
    """Requires exactly the acknowledged records, in order. Yields the count after each record."""
    settings = {
        "bootstrap.servers": cluster.bootstrap,
        "group.id": "unused",
        "enable.auto.commit": False,
        "enable.partition.eof": True,
        "auto.offset.reset": "error",
        "check.crcs": True,
        "fetch.queue.backoff.ms": 10,
        "reconnect.backoff.max.ms": 500,
        "log_level": 0,
    }
    positions, finished = [0] * PARTITIONS, set()
    with contextlib.closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition(TOPIC, index, 0) for index in range(PARTITIONS)])
        while len(finished) < PARTITIONS:
            message = consumer.poll(PATIENCE)
            assert message is not None, f"the consumer is stuck at {positions}"
            index = message.partition()
            if message.error():
                assert message.error().code() == KafkaError._PARTITION_EOF, message.error()
                finished.add(index)
                continue
            assert message.offset() == positions[index]
            assert message.value() == value_of(acknowledged[index, positions[index]])
            positions[index] += 1
            yield sum(positions)
    assert sum(positions) == len(acknowledged)


@contextlib.contextmanager
def small_cluster(build, port, store, folder, *more_settings):
    """Three brokers and the writer of a tiered topic. 1 GiB disks get the default object size."""

    class OnSmallDisks(Members):
        def settings(self, node):
            return super().settings(node) | {"log.dirs": folder / str(node) / "data"}

    settings = [
        *store.settings,
        TOLERATE_STALLS,
        "offsets.topic.num.partitions=1",
        "tier.check.interval.ms=2000",
        f"tier.object.bytes={min(DISK_MIB // 16, 64) * MIB}",
        *more_settings,
    ]
    with contextlib.ExitStack() as stack:
        for node in "123":
            stack.enter_context(mount_small_disk(folder / node, DISK_MIB))
        cluster = stack.enter_context(OnSmallDisks(build, 3, port, settings, dev=False))
        cluster.call(f"topic create {TOPIC} -p {PARTITIONS} -r 3 -c remote.storage.enable=true")
        writer = Writer(cluster)
        stack.callback(writer.client.purge)  # or its retries would reach the next test's cluster
        yield cluster, writer


@contextlib.contextmanager
def killed(cluster, *nodes):
    cluster.end_all(nodes)
    yield
    for node in nodes:
        cluster.restart(node)
    cluster.wait_ready(*nodes, timeout=PATIENCE)


def has_full_disk(cluster):
    return b"disk is full" in cluster.call("cluster health", status=None)


def write_without_one_broker(cluster, writer):
    """Another broker with a full disk may have fallen behind, which leaves no majority."""
    end = time.monotonic() + 30
    writer.send(STEP, give_up=lambda: time.monotonic() > end and has_full_disk(cluster))


def fill_disks(cluster, writer):
    """Call this while the store is down. Returns the broker with the least free space."""

    def free_bytes(node):
        return shutil.disk_usage(cluster.properties(node)["log.dirs"]).free

    writer.send(RECORDS, give_up=lambda: has_full_disk(cluster))
    return min(cluster.ports, key=free_bytes)


def write_under_faults(cluster, store, writer):
    for node in cluster.ports:
        writer.send(STEP)
        with killed(cluster, node):
            write_without_one_broker(cluster, writer)
        cluster.healthy()
        writer.send(STEP)
        store.kill()
        if node == 2:  # a broker misses the end of the outage, and returns with a full disk
            with killed(cluster, fill_disks(cluster, writer)):
                store.start()
                write_without_one_broker(cluster, writer)
        else:
            with killed(cluster, *cluster.ports):
                store.start()
        cluster.healthy()
    writer.send(RECORDS - writer.sent)
    writer.flush()
    cluster.healthy()


@pytest.mark.parametrize("server", SERVERS)
def test_kills_of_brokers_and_the_store_lose_nothing(build, port, tmp_path, server):
    """The topic has no local retention, so only the lack of space removes local records."""
    with (
        SERVERS[server](port + 20) as store,
        small_cluster(build, port, store, tmp_path) as (cluster, writer),
    ):
        begun = time.monotonic()
        write_under_faults(cluster, store, writer)
        written = time.monotonic()
        for count in read_back(cluster, writer.acknowledged):
            if count == RECORDS // 3:
                store.kill()
                with killed(cluster, cluster.partitions(TOPIC)[0]["leader"]):
                    store.start()
        read = time.monotonic()
        (verified,) = cluster.ask(f"tier verify --wait {PATIENCE}")["topics"]
        assert verified["intact_bytes"] > (HISTORY_MIB - DISK_MIB) * MIB
        print(
            f"\n{server}: {writer.sent} records, {HISTORY_MIB} MiB, disks of {DISK_MIB} MiB,"
            f" {verified['intact_objects']} objects;"
            f" written in {written - begun:.0f} s, read in {read - written:.0f} s"
        )


def grow_history(cluster, writer, records):
    """Leaves that many records in the store, and a local tail of a fixed size."""
    cluster.call(f"topic alter {TOPIC} -c local.retention.ms=1")
    writer.send(records - writer.sent)
    writer.flush()

    def partitions():
        return cluster.ask(f"tier status {TOPIC}")["topics"][0]["partitions"]

    until(lambda: sum(p["local_start"] for p in partitions()) == records, partitions, PATIENCE)
    cluster.call(f"topic alter {TOPIC} -c local.retention.ms=-2")
    writer.send(RECORDS // 50)
    writer.flush()


def replace_disk(cluster, node):
    """Returns the seconds from a start with an empty disk until the cluster is healthy."""
    cluster.healthy()
    cluster.end(node)
    shutil.rmtree(cluster.properties(node)["log.dirs"])
    begun = time.monotonic()
    cluster.restart(node)
    cluster.call(f"node replace-disk {node} --yes --wait {PATIENCE}")
    cluster.healthy()
    return time.monotonic() - begun


def warm_up(cluster):
    """The WAL of a new broker starts small. A follower drops a large batch while its WAL grows,
    and gets it again after a heartbeat interval, which is about as long as a whole restore."""
    cluster.call(f"topic create warm-up -p {PARTITIONS} -r 3")
    client = producer(cluster)
    for number in range(32 * MIB // RECORD_BYTES):
        client.produce("warm-up", value_of(number), partition=number % PARTITIONS)
    assert client.flush(PATIENCE) == 0


def restore(build, port, store, snapshots):
    """Returns the seconds in which a new cluster attaches the newest snapshot."""
    with Members(build, 3, port, [*store.settings, TOLERATE_STALLS], dev=False) as target:
        warm_up(target)
        target.healthy()
        begun = time.monotonic()
        target.call(f"backup restore {snapshots} --attach {store_options(store)}")
        return time.monotonic() - begun


def store_options(store):
    return " ".join(f"--store {setting}" for setting in store.settings)


@pytest.mark.benchmark
def test_replacing_a_broker_and_restoring_take_no_longer_with_more_history(build, port, tmp_path):
    upload_last_object = "tier.upload.interval.ms=20000"
    with (
        MinIO(port + 20) as store,
        small_cluster(build, port, store, tmp_path, upload_last_object) as (cluster, writer),
    ):
        small, large = HISTORY_MIB // 10, HISTORY_MIB
        replaced, restored = {}, {small: [], large: []}
        for mib in small, large:
            grow_history(cluster, writer, mib * MIB // RECORD_BYTES)
            cluster.call(f"backup create {tmp_path}/snapshots-{mib} --tier")
            replaced[mib] = [round(replace_disk(cluster, node), 2) for node in cluster.ports]
        # In turns, because the speed of the disk changes after it has taken gigabytes.
        for mib in [small, large] * 9:
            seconds = restore(build, port + 40, store, tmp_path / f"snapshots-{mib}")
            restored[mib].append(round(seconds, 2))
        print(f"\nSeconds by MiB of history: replaced in {replaced}, restored in {restored}")
        # Every disk has been replaced, so the list of objects has survived only in transfers.
        assert max(read_back(cluster, writer.acknowledged)) == writer.sent
        for times in replaced, restored:
            assert statistics.median(times[large]) <= 1.5 * statistics.median(times[small])


@contextlib.contextmanager
def broker_with_objects(build, port, bucket, count):
    """A stopped broker that has tiered the same 100,000 batches in about that many objects."""
    batches, partitions = 100_000, 10
    settings = [f"tier.url=file://{bucket}", f"tier.object.bytes={batches // count * 1024}"]
    # The first sweep follows the start by one check interval, which is a minute by default.
    settings += ["tier.check.interval.ms=2000", "tier.upload.interval.ms=5000"]
    with TierCluster(build, 1, port, settings) as cluster:
        cluster.create_tiered(TOPIC, partitions=partitions)
        client = producer(cluster, **{"batch.num.messages": 1})
        for number in range(batches):
            client.produce(TOPIC, NOISE[:1024], partition=number % partitions)
        assert client.flush(PATIENCE) == 0

        def status():
            return cluster.ask(f"tier status {TOPIC}")["topics"][0]["partitions"]

        until(lambda: sum(p["local_start"] for p in status()) == batches, status, 3 * PATIENCE, 2)
        assert sum(p["objects"] for p in status()) >= count
        cluster.end(1, signal.SIGTERM)
        yield cluster


def measure_start(cluster):
    """The seconds until the oldest record was read, and the peak memory in MB after a sweep."""
    begun = time.monotonic()
    cluster.restart(1)
    until(lambda: "ready: " in cluster.log(1), cluster.logs, pause=0.002)
    cluster.call(f"consume {TOPIC} -p 0 -n 1")
    seconds = time.monotonic() - begun
    time.sleep(5)  # the period over which memory is observed; it includes the first sweep
    status = Path(f"/proc/{cluster.pid(1)}/status").read_text()
    cluster.end(1, signal.SIGTERM)
    return seconds, int(status.split("VmHWM:")[1].split()[0]) / 1000


@pytest.mark.benchmark
def test_start_time_and_memory_do_not_grow_with_the_objects(build, port, tmp_path):
    with (
        mount_small_disk(tmp_path / "bucket", 2048) as bucket,
        broker_with_objects(build, port, bucket, 1000) as few,
        broker_with_objects(build, port + 10, bucket, 100_000) as many,
    ):
        rounds = [measure_start(few) + measure_start(many) for _ in range(7)]
    few_s, few_mb, many_s, many_mb = map(statistics.median, zip(*rounds, strict=True))
    print(f"\n1,000 objects: {few_s:.3f} s, {few_mb:.1f} MB;", end=" ")
    print(f"100,000 objects: {many_s:.3f} s, {many_mb:.1f} MB")
    assert many_s <= 1.5 * few_s
    assert many_mb <= 1.5 * few_mb
