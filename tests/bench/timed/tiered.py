"""The rows that read one partition from tiered storage."""

import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import harness
import loads
import s3_servers
import systems
from timed import machine, plan, reader

TOPIC = ("remote.storage.enable=true", "local.retention.ms=1000", f"segment.bytes={64 << 20}")
FLOTILLA = ("tier.upload.interval.ms=2000",)
KAFKA = (
    "remote.log.storage.system.enable=true",
    "remote.log.storage.manager.class.name="
    "org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
    "remote.log.metadata.manager.listener.name=PLAINTEXT",
    "remote.log.manager.task.interval.ms=1000",
    "rlmm.config.remote.log.metadata.topic.num.partitions=1",
)
PASSES = 3
UPLOAD_S = 600


def start_with_directory(cluster):
    folder = os.path.join(cluster.dir, "bucket")
    os.mkdir(folder)
    if isinstance(cluster, systems.Kafka):
        cluster.folder += "-tier"
        loads.fetch_kafka(cluster.folder, "kafka_2.13", "kafka-storage:test")
        cluster.defines += [*KAFKA, f"rsm.config.dir={folder}"]
    else:
        cluster.defines += [*FLOTILLA, f"tier.url=file://{folder}"]
    cluster.start()


class History(reader.Reader):
    """A new partition with a backlog that is only in the store, and its reader."""

    def __init__(self, runs, cluster, row):
        topic = runs.driver.make_topic(cluster, 1, TOPIC)
        runs.clients.fill(cluster, topic, row.batch, runs.options.backlog * 1_000_000)
        super().__init__(cluster, topic, [0])
        self.ends = self.offsets(reader.LATEST)
        harness.until(lambda: self.offsets(reader.EARLIEST_LOCAL) == self.ends,
                      lambda: f"{topic} still has local records", UPLOAD_S)
        machine.wait_until_idle()

    def read_next(self):
        """Fetches once, and starts over at the end."""
        self.positions[0] %= self.ends[0]
        self.read_to({0: self.positions[0] + 1})

    def rate(self):
        """Bytes per second over whole passes."""
        start, self.bytes = time.monotonic(), 0
        for _ in range(PASSES):
            self.positions[0] = 0
            self.read_to(self.ends)
        return self.bytes / (time.monotonic() - start)

    def replay(self, rate, stop):
        """Reads at `rate` until the event `stop` is set, and returns the rate achieved."""
        start, self.bytes = time.monotonic(), 0
        while not stop.wait(start + self.bytes / rate - time.monotonic()):
            self.read_next()
        return self.bytes / (time.monotonic() - start)


def from_directory(runs, cluster, row):
    start_with_directory(cluster)
    tail = runs.new_topic(cluster)

    def tail_p99():
        seconds = plan.latency_seconds(runs.options.seconds)
        return runs.clients.latency(cluster, tail, plan.ROWS["latency"], seconds)["p99"]

    with History(runs, cluster, row) as history, ThreadPoolExecutor(1) as pool:
        tail_p99()  # the first run is slow on a new cluster
        warm_at = time.monotonic() + runs.options.warm_up / 2
        while True:
            quiet, rate = tail_p99(), history.rate()
            if not isinstance(cluster, systems.Kafka) or time.monotonic() >= warm_at:
                break
        stop = threading.Event()
        replay = pool.submit(history.replay, rate / 2, stop)
        try:
            busy = tail_p99()
        finally:
            stop.set()
        replayed = replay.result()
        quiet = min(quiet, tail_p99())
        return {"mb": rate / 1e6, "replay_mb": replayed / 1e6, "quiet_p99": quiet,
                "p99_factor": busy / quiet}


def from_s3(runs, cluster, row):
    port = harness.free_ports(runs.options.port + 100, 1)
    with s3_servers.MinIO(port) as server, s3_servers.Proxy(server) as proxy:
        cluster.defines += [*FLOTILLA, *proxy.settings]
        cluster.start()
        with History(runs, cluster, row) as history:
            proxy.delay = plan.S3_DELAY_MS / 1000
            start = time.monotonic()
            history.read_next()
            first = time.monotonic() - start
            history.read_to(history.ends)  # fills the page cache for both measurements
            delayed = history.rate()
            proxy.delay = 0
            rate = history.rate()
    return {"mb": rate / 1e6, "delayed_share": 100 * delayed / rate, "first_ms": first * 1000}
