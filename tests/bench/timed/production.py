"""The rows for production conditions: a slow volume, many partitions, and TLS with a quota."""

import contextlib
import dataclasses
import os
import time

import harness
import loads
from timed import machine, plan, traffic, volumes

COMMIT_BYTES, COMMITS_PER_S = 64 << 10, 40
HALF_LOAD_WARM_UP_S = 3  # a broker first has to notice that bandwidth is scarce
QUOTA = "producer_byte_rate"
QUOTA_BYTES_PER_S = 10**10


def prepare(stack, cluster, row, build):
    """Changes a cluster that has not started. It must stop before the ExitStack ends."""
    if row.tls:
        cluster.use_tls()
    if row.volumes:
        bandwidth, iops = (plan.VOLUME_BYTES_PER_S, plan.VOLUME_IOPS) if row.capped else (0, 0)
        for folder in cluster.data_folders():
            os.makedirs(os.path.dirname(folder), exist_ok=True)
            os.symlink(stack.enter_context(volumes.volume(build, bandwidth, iops=iops)), folder)


@contextlib.contextmanager
def quota(runs, cluster):
    def change(*arguments):
        harness.run([runs.driver.flotilla, "quota", "set", *arguments, "--client-id", "<default>",
                     "-b", cluster.bootstrap, *loads.logs_in(cluster)])

    change(f"{QUOTA}={QUOTA_BYTES_PER_S}")
    yield
    change("--unset", QUOTA)


def on_volume(runs, cluster, row, seconds):
    device_ms = volumes.write_latency_ms(os.path.realpath(cluster.data_folders()[0]))
    rate = COMMITS_PER_S * COMMIT_BYTES // plan.RECORD_BYTES
    single = dataclasses.replace(row, batch=COMMIT_BYTES, rate=rate)
    with runs.temporary_topic(cluster, (*plan.RETAINED, *row.topic_config)) as topic:
        commits = runs.clients.produce(cluster, topic, single, max(1, seconds // 2))
        return runs.clients.produce(cluster, topic, row, seconds) | {
            "device_ms": device_ms, "commit_p50": commits["p50"]}


def half_loaded(runs, cluster, row, seconds):
    """The device counts include the flush to segments that follows the run."""
    if cluster.wire == "baseline":
        runs.clients.baseline(cluster, row, 1)  # fills its files
        with volumes.counting(cluster) as counts:
            figures = runs.clients.baseline(cluster, row, seconds)
    else:
        # A growing topic would need new memory, which slows a virtual machine's volumes.
        topic = runs.full_topic(cluster)
        runs.clients.produce(cluster, topic, row, HALF_LOAD_WARM_UP_S)
        with volumes.counting(cluster) as counts:
            figures = runs.clients.produce(cluster, topic, row, seconds)
            time.sleep(cluster.flush_delay)
    return figures | {"written": counts["bytes"] / figures["gb"] / 1e9,
                      "writes": counts["writes"] / seconds}


def with_tls(runs, cluster, row, seconds):
    def measure():
        with runs.temporary_topic(cluster, plan.RETAINED) as topic:
            machine.wait_until_idle()
            return traffic.with_cpu(
                cluster, lambda: runs.clients.produce(cluster, topic, row, seconds))

    unlimited = measure()
    with quota(runs, cluster):
        limited = measure()
    return limited | {"quota_share": 100 * limited["mb"] / unlimited["mb"]}


def with_many_partitions(runs, cluster, row, seconds):
    topic = runs.wide_topic(cluster)
    with runs.clients.tailing(cluster, topic) as wait_for:
        start, before = time.monotonic(), machine.usage(cluster.pids())
        highest = runs.clients.produce(cluster, topic, row, seconds)
        wait_for(highest["records"])
        delivered_mb = highest["gb"] * 1000 / (time.monotonic() - start)
        cpu = (machine.usage(cluster.pids()).cpu - before.cpu) / highest["gb"]
        rate = max(1, int(highest["mb"] * 1e6 / plan.RECORD_BYTES / 2))
        half = runs.clients.produce(cluster, topic, dataclasses.replace(row, rate=rate),
                                    2 * seconds)
        wait_for(highest["records"] + half["records"])
    return {"mb": highest["mb"], "delivered_mb": delivered_mb, "cpu": cpu, "half_mb": half["mb"],
            "half_p99": half["p99"], "half_max": half["max"] / 1000,
            "rss": machine.usage(cluster.pids()).resident / 1e6}
