"""The row `quiet`: what thousands of partitions with a trickle of records cost a cloud volume."""

import contextlib
import shutil
import time
from pathlib import Path

import harness
from timed import machine, plan, reader, volumes

IN_SYNC_TIMEOUT_S = 900
POLL_S = 0.5  # a metadata response with all partitions takes CPU time from the brokers
# Every partition gets a record within this time.
TURN_S = 2 * plan.QUIET_PARTITIONS // plan.TRICKLE_RATE


def wait_for_isr(cluster, topic, replicas):
    """Waits until every partition has this many in-sync replicas."""
    host, port = cluster.bootstrap.split(",")[0].split(":")
    request = {"topics": [{"name": topic}], "allow_auto_topic_creation": False}
    with contextlib.closing(reader.Connection(host, port)) as connection:

        def sizes():
            (found,) = connection.ask("metadata", 4, request)["topics"]
            return {len(partition["isr_nodes"]) for partition in found["partitions"]}

        harness.until(lambda: sizes() == {replicas},
                      lambda: f"the partitions have {sizes()} in-sync replicas, not {replicas}",
                      IN_SYNC_TIMEOUT_S, pause=POLL_S)


def time_return(runs, cluster, topic, row, has_new_disk):
    """The last broker misses a record of each partition, and starts with an empty page cache."""
    folder = Path(cluster.data_folders()[-1]).resolve()
    cluster.stop_last()
    runs.clients.produce(cluster, topic, row, TURN_S)
    wait_for_isr(cluster, topic, cluster.n - 1)
    if has_new_disk:
        shutil.rmtree(folder)
        folder.mkdir()
    machine.evict(folder)
    start = time.monotonic()
    cluster.start_last(has_new_disk)
    wait_for_isr(cluster, topic, cluster.n)
    return time.monotonic() - start


def measure(runs, cluster, row, seconds):
    cluster.start()
    topic = runs.new_topic(cluster, partitions=plan.QUIET_PARTITIONS)
    runs.clients.produce(cluster, topic, row, seconds)  # creates the partitions' files
    with volumes.counting(cluster) as counts:
        runs.clients.produce(cluster, topic, row, seconds)
    return {"writes": counts["writes"] / seconds,
            "restart": time_return(runs, cluster, topic, row, has_new_disk=False),
            "replace": time_return(runs, cluster, topic, row, has_new_disk=True)}
