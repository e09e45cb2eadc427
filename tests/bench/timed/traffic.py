"""The rows for typical applications: compressed JSON over TLS, and transactions."""

import multiprocessing
import time
import types
from concurrent.futures import ProcessPoolExecutor

from timed import machine, plan, reader


def with_cpu(cluster, load):
    before = machine.usage(cluster.pids())
    figures = load()
    return figures | {"cpu": (machine.usage(cluster.pids()).cpu - before.cpu) / figures["gb"]}


def compressed(runs, cluster, row, seconds):
    with runs.temporary_topic(cluster) as topic:
        written = with_cpu(cluster, lambda: runs.clients.java(cluster, topic, seconds, row.codec))
        read = with_cpu(cluster, lambda: runs.clients.java_backlog(cluster, topic))
    return written | {"read_mb": read["mb"], "read_cpu": read["cpu"]}


def read_partitions(address, topic, partitions):
    with reader.Reader(address, topic, partitions) as log:
        ends = log.offsets(reader.LATEST)
        start = time.monotonic()
        log.read_to(ends)
        return log.bytes, start, time.monotonic()


def backlog_over_tls(runs, cluster, row, size, age):
    """Has a process for each leader, because threads would wait for Python's global lock."""

    def read():
        address = types.SimpleNamespace(bootstrap=cluster.bootstrap, client=cluster.client)
        with reader.Reader(cluster, topic) as whole:
            led = list(whole.by_leader(whole.positions).values())
        with ProcessPoolExecutor(len(led), multiprocessing.get_context("fork")) as pool:
            tasks = [pool.submit(read_partitions, address, topic, some) for some in led]
            sizes, starts, ends = zip(*(task.result() for task in tasks), strict=True)
        return {"mb": sum(sizes) / (max(ends) - min(starts)) / 1e6, "gb": sum(sizes) / 1e9}

    with runs.temporary_topic(cluster) as topic:
        runs.clients.fill(cluster, topic, row.batch, size)
        time.sleep(age)
        read()  # fills the page cache
        return with_cpu(cluster, read)


def transactions(runs, cluster, seconds):
    with runs.temporary_topic(cluster) as topic:
        return runs.clients.transactions.request(
            f"{cluster.bootstrap} {topic} {plan.PROCESSORS} {plan.TRANSACTION_PARTITIONS}"
            f" {plan.RECORD_BYTES} {seconds}", seconds + reader.TIMEOUT_S)
