"""Tiered storage in a chaos run: the store, its topics, and the final check."""

import json
import subprocess
import threading
from pathlib import Path
from typing import Any

from cluster import Cluster

SETTINGS = {
    "log.local.retention.ms": "500",
    "log.retention.check.interval.ms": "500",
    "log.roll.ms": "1000",
    "settle.interval.ms": "300",
    "tier.cache.bytes": "4194304",
    "tier.check.interval.ms": "500",
    "tier.delete.delay.ms": "1000",
    "tier.object.bytes": "32768",
    "tier.upload.interval.ms": "1000",
}


def create_store(cluster: Cluster) -> None:
    """Call this before the brokers start. Their power failures do not affect the store."""
    store = Path(cluster.run_dir, "store")
    store.mkdir()
    cluster.settings |= SETTINGS | {"tier.url": f"file://{store}"}
    for broker in cluster.brokers:
        broker.configure()


def query(cluster: Cluster, line: str) -> tuple[Any, str]:
    """Returns the command's result, or None and its output if it fails."""
    command = [cluster.binary, *line.split(), "-o", "json", "-b", cluster.bootstrap()]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return (None, done.stderr + done.stdout) if done.returncode else (json.loads(done.stdout), "")


def tier_new_topics(cluster: Cluster, stopping: threading.Event) -> None:
    """The clients create topics throughout the run, and no broker default can tier them."""
    tiered: set[str] = set()
    while not stopping.wait(1):
        rows, _ = query(cluster, "topic list --wait 2")
        for topic in sorted({row["topic"] for row in rows or []} - tiered):
            alter = f"topic alter {topic} -c remote.storage.enable=true --wait 2"
            if cluster.tool(*alter.split()) == 0:
                tiered.add(topic)


def check(cluster: Cluster) -> None:
    """Call this before the final read, to prove that the read depends on the store."""
    verified, error = query(cluster, "tier verify --wait 120")
    status, status_error = query(cluster, "tier status --wait 120")
    if not verified or not status:
        cluster.problem(f"the check of the tier failed: {(error or status_error)[:2000]}")
        return
    objects = sum(topic["intact_objects"] for topic in verified["topics"])
    remote = sum(p["local_start"] or 0 for topic in status["topics"] for p in topic["partitions"])
    cluster.remark(
        f"{len(status['topics'])} tiered topics have {objects} intact objects,"
        f" and {remote} offsets are only in the store"
    )
    if remote == 0:
        cluster.problem("no record has left the brokers' disks")
    if any(generation["state"] == "shared" for generation in status["generations"]):
        cluster.problem("the cluster reports a copy of itself, but there is none")
