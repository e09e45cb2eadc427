"""One run of each kind of row on one cluster. A run returns its figures by name."""

import contextlib
import dataclasses
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import harness
import loads
import rows as counted
import systems
from timed import clients, machine, plan, production, quiet, reader, tiered, traffic

RETENTION_CHECK_S = 5  # in both Flotilla and the benchmark's Kafka
REPEATED_PASSES = 3  # of the reads whose starting state can be repeated
# The broker is killed after a third of this time. A pause counts only if its partition has
# acknowledged a record by then, which can take a new Kafka cluster several seconds.
FAILOVER_LOAD_S = 15


def has_replicas(cluster, topic):
    return any(name.startswith(topic + "-")
               for _, folders, _ in os.walk(cluster.dir, followlinks=True) for name in folders)


def finish_writes(cluster, topic):
    """Waits for the flush to segments and the next retention check, which belong to this run."""
    if cluster.wire == "nats":
        machine.wait_until_idle()
        return
    deadline = time.monotonic() + RETENTION_CHECK_S
    with reader.Reader(cluster, topic) as log:
        starts = log.offsets(reader.EARLIEST).items()
        if isinstance(cluster, systems.Flotilla):
            time.sleep(cluster.flush_delay)
        while time.monotonic() < deadline and starts & log.offsets(reader.EARLIEST).items():
            time.sleep(0.2)
    machine.wait_until_idle()


def read_passes(cluster, topic, name, groups=1, passes=1, cold=False):
    before = machine.usage(cluster.pids())
    done = []
    for _ in range(passes):
        if cold:
            machine.evict(cluster.dir)
        done.append(reader.read_topic(cluster, topic, groups))
    size, seconds = map(sum, zip(*done, strict=True))
    from_device = machine.usage(cluster.pids()).read - before.read
    return {f"{name}_mb": size / seconds / 1e6, f"{name}_device": 100 * from_device / size}


@contextlib.contextmanager
def following(cluster, topic, lags):
    """Runs a group at each lag. Yields a function that returns the bytes read by each group."""
    stop = threading.Event()
    with contextlib.ExitStack() as stack:
        groups = {name: reader.open_group(stack, cluster, topic) for name in lags}
        pool = stack.enter_context(ThreadPoolExecutor(sum(map(len, groups.values()))))
        stack.callback(stop.set)
        tasks = [pool.submit(member.follow, lags[name], stop)
                 for name in lags for member in groups[name]]
        yield lambda: {name: sum(member.bytes for member in groups[name]) for name in lags}
    for task in tasks:
        task.result()


class Runs:
    def __init__(self, options):
        self.options = options
        self.driver = loads.Driver(options)
        self.clients = clients.Clients(self.driver)
        self.full_topics, self.wide_topics = {}, {}  # by cluster

    def new_topic(self, cluster, config=(), partitions=plan.PARTITIONS):
        """Writes one record to each partition, so that all are ready for the run."""
        topic = self.driver.make_topic(cluster, partitions, config)
        self.clients.fill(cluster, topic, 1, partitions * plan.RECORD_BYTES)
        return topic

    @contextlib.contextmanager
    def temporary_topic(self, cluster, config=()):
        topic = self.new_topic(cluster, config)
        try:
            yield topic
        finally:
            self.driver.delete_topic(cluster, topic)
        harness.until(lambda: not has_replicas(cluster, topic),
                      lambda: f"the files of the deleted topic {topic} still exist", pause=0.05)

    def full_topic(self, cluster):
        """The topic of all produce runs. Retention has deleted a segment of every partition."""
        if cluster not in self.full_topics and cluster.wire == "nats":
            # A stream keeps as much as a partition does on average.
            limit = plan.RETENTION_BYTES + plan.SEGMENT_BYTES // 2
            self.full_topics[cluster] = self.driver.make_topic(cluster, plan.PARTITIONS,
                                                               (f"-max-bytes={limit}",))
        if cluster not in self.full_topics:
            topic = self.new_topic(cluster, plan.RETAINED)
            size = plan.PARTITIONS * (plan.SEGMENT_BYTES + 2 * plan.RETENTION_BYTES)
            self.clients.fill(cluster, topic, 256 << 10, size)
            harness.until(lambda: all(reader.offsets(cluster, topic, reader.EARLIEST).values()),
                          lambda: f"retention does not delete from every partition of {topic}")
            self.full_topics[cluster] = topic
        return self.full_topics[cluster]

    def wide_topic(self, cluster):
        if cluster not in self.wide_topics:
            self.wide_topics[cluster] = self.new_topic(cluster, partitions=plan.MANY_PARTITIONS)
        return self.wide_topics[cluster]

    def warm_up(self, cluster, row, seconds):
        if row.own_cluster or row.kind == "transactions":
            return getattr(self, row.kind)(cluster, row, seconds // 2)
        if cluster.wire == "baseline":
            return self.clients.baseline(cluster, row, 1)
        if row.kind == "produce" or cluster.wire == "nats":
            return self.clients.produce(cluster, self.full_topic(cluster), row, seconds)
        with self.temporary_topic(cluster) as topic:
            if row.kind == "latency":
                return self.clients.latency(cluster, topic, row, seconds)
            self.clients.fill(cluster, topic, row.batch, self.options.backlog * 1_000_000 // 4)
            return read_passes(cluster, topic, "eight", groups=8, passes=2)

    def finish_warm_up(self, cluster):
        if cluster in self.full_topics:
            finish_writes(cluster, self.full_topics[cluster])

    def produce(self, cluster, row):
        if cluster.wire == "baseline":
            return self.clients.baseline(cluster, row, self.options.seconds)
        topic = self.full_topic(cluster)
        before, disk = machine.usage(cluster.pids()), machine.device()
        figures = self.clients.produce(cluster, topic, row, self.options.seconds)
        figures["rss"] = machine.usage(cluster.pids()).resident / 1e6
        finish_writes(cluster, topic)
        after, gb = machine.usage(cluster.pids()), figures["gb"]
        if disk:
            for key in ("writes", "flushes"):
                figures[key + "/MB"] = (machine.device()[key] - disk[key]) / gb / 1e3
        return figures | {"cpu": (after.cpu - before.cpu) / gb,
                          "written": (after.written - before.written) / gb / 1e9}

    def latency(self, cluster, row, seconds=0):
        seconds = self.production_seconds(seconds)
        if cluster.wire == "baseline":
            return clients.as_acknowledged(self.clients.baseline(cluster, row, seconds))
        if cluster.wire == "nats":
            streams = self.full_topic(cluster)
            return clients.as_acknowledged(self.clients.nats(cluster, streams, row, seconds))
        with self.temporary_topic(cluster) as topic:
            return self.clients.latency(cluster, topic, row, seconds)

    def read(self, cluster, row):
        with self.temporary_topic(cluster) as topic:
            self.clients.fill(cluster, topic, row.batch, self.options.backlog * 1_000_000)
            time.sleep(plan.BACKLOG_AGE_S)
            return (read_passes(cluster, topic, "recent")
                    | read_passes(cluster, topic, "again", passes=REPEATED_PASSES)
                    | read_passes(cluster, topic, "eight", groups=8)
                    | read_passes(cluster, topic, "cold", passes=REPEATED_PASSES, cold=True))

    def mixed(self, cluster, row):
        seconds, cap = self.options.seconds, self.options.cap * 1_000_000
        row = dataclasses.replace(row, rate=cap // 2 // plan.RECORD_BYTES)
        retained_s = 2 * seconds  # a third more than the longest lag
        cluster.start()
        topic = self.new_topic(cluster, plan.retention(retained_s * cap // 2 // plan.PARTITIONS))
        with (machine.capped_disks(cluster.pids(), cap),
              following(cluster, topic, plan.group_lags(seconds)) as progress):
            # The measurement starts when all groups are reading and the topic is full.
            self.clients.produce(cluster, topic, row, retained_s + RETENTION_CHECK_S)
            start, before, earlier = time.monotonic(), machine.usage(cluster.pids()), progress()
            figures = self.clients.produce(cluster, topic, row, seconds)
            elapsed, after = time.monotonic() - start, machine.usage(cluster.pids())
            consumed = {name: size - earlier[name] for name, size in progress().items()}
        read, written = after.read - before.read, after.written - before.written
        return figures | {f"{name}_mb": size / elapsed / 1e6 for name, size in consumed.items()} | {
            "device": 100 * read / sum(consumed.values()),
            "disk_mb": (read + written) / cluster.n / elapsed / 1e6}

    def tier(self, cluster, row):
        return tiered.from_directory(self, cluster, row)

    def tier_s3(self, cluster, row):
        return tiered.from_s3(self, cluster, row)

    def production_seconds(self, seconds):
        return seconds or plan.latency_seconds(self.options.seconds)

    def volume(self, cluster, row, seconds=0):
        return production.on_volume(self, cluster, row, self.production_seconds(seconds))

    def half_loaded(self, cluster, row, seconds=0):
        return production.half_loaded(self, cluster, row, seconds or self.options.seconds)

    def quiet(self, cluster, row):
        return quiet.measure(self, cluster, row, 3 * self.options.seconds)

    def partitions(self, cluster, row, seconds=0):
        return production.with_many_partitions(self, cluster, row, self.production_seconds(seconds))

    def tls(self, cluster, row, seconds=0):
        return production.with_tls(self, cluster, row, self.production_seconds(seconds))

    def compressed(self, cluster, row, seconds=0):
        return traffic.compressed(self, cluster, row, self.production_seconds(seconds))

    def tls_read(self, cluster, row, warm_up_seconds=0):
        size = self.options.backlog * 1_000_000 // (16 if warm_up_seconds else 2)
        return traffic.backlog_over_tls(self, cluster, row, size,
                                        0 if warm_up_seconds else plan.BACKLOG_AGE_S)

    def transactions(self, cluster, _, seconds=0):
        return traffic.transactions(self, cluster, self.production_seconds(seconds))

    def failover(self, cluster, row):
        """Times the start of a new cluster, and then kills one of its brokers under load."""
        begun = time.monotonic()
        cluster.start()
        begun = getattr(cluster, "formatted", begun)  # Kafka's format step does not count
        self.driver.produce_rdkafka(cluster, self.driver.make_topic(cluster, 1),
                                    counted.Row("first", "produce", records=1))
        start = time.monotonic() - begun
        load = counted.Row("kill", "produce", records=row.rate * FAILOVER_LOAD_S, rate=row.rate)
        gap_ms = self.driver.kill_one(cluster, self.new_topic(cluster), load)["gap"]
        return {"start": start, "pause": gap_ms / 1000}
