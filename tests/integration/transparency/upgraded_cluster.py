"""Brokers that start on release 0.6.0, and the consumers that the tests run against them."""

import contextlib
import os
import re
import signal
from pathlib import Path

import pytest
from backup_cluster import bounds, consumer, read
from client_retries import fetch_committed
from command_line import tool
from confluent_kafka import TopicPartition
from consumers import COMMANDS, NEED_NEW_GO
from harness import comes_to, http_get
from members import TOLERATE_FULL_DISK, TOLERATE_STALLS, Members
from release import release

PATIENCE = 180
CLIENTS = [
    pytest.param(name, marks=[pytest.mark.slow] if name in NEED_NEW_GO else []) for name in COMMANDS
]
# Kafka gets these too.
COMMON_SETTINGS = [
    "auto.create.topics.enable=false",
    "group.initial.rebalance.delay.ms=0",
    "offsets.topic.num.partitions=2",
]
SETTINGS = [
    *COMMON_SETTINGS,
    TOLERATE_STALLS,
    TOLERATE_FULL_DISK,
    "shards=2",
    "wal.file.bytes=1048576",
    "settle.interval.ms=100",
    "log.retention.check.interval.ms=100",
    "log.erase.interval.ms=1000",
    "log.segment.recycle.ms=1000",
    "tier.check.interval.ms=500",
    "tier.upload.interval.ms=200",
]
TIERED = "remote.storage.enable=true local.retention.ms=1"


class UpgradedCluster(Members):
    ports_per_broker = 3  # clients, peers, metrics

    def __init__(self, build, n, port, settings, base=SETTINGS):
        replicas = [f"{kind}.replication.factor={n}" for kind in ("default", "offsets.topic")]
        old = release(build, "0.6.0")
        super().__init__(old, n, port, [*base, *replicas, *settings], dev=False)
        self.old_binary, self.new_binary = self.binary, os.path.join(build, "flotilla")

    def settings(self, node):
        return super().settings(node) | {"admin.listener": self.address(node, 2 * self.n)}

    def upgrade(self, *settings):
        """A rolling upgrade, without finalization."""
        self.defines += settings
        self.restart_with(self.new_binary)

    def roll_back(self):
        self.restart_with(self.old_binary)

    def restart_with(self, binary):
        self.binary = binary
        for node in self.ports:
            self.end(node, signal.SIGTERM)
            self.configure(node)
            self.restart(node)
            self.wait_ready(node, timeout=PATIENCE)
            self.wait_in_sync()
        assert self.ask("cluster status")["level"] == 19

    def finalize(self):
        # A broker reports its feature levels a moment after it starts.
        comes_to(lambda: tool(self, "cluster finalize --yes"), lambda done: done.returncode == 0)
        comes_to(lambda: self.ask("cluster status")["level"], lambda level: level > 19)

    def wait_in_sync(self):
        """Unlike healthy(), this does not wait for overdue erasure."""
        self.wait_all(PATIENCE)
        comes_to(
            lambda: [p for t in self.ask("topic list") for p in self.partitions(t["topic"])],
            lambda partitions: all(len(p["in_sync"]) == self.n for p in partitions),
            PATIENCE,
        )

    def wait_until_erasure_needs_finalization(self):
        comes_to(
            lambda: tool(self, "cluster health").stderr,
            lambda warnings: "until the upgrade is finalized" in warnings,
        )

    def metric(self, node, name):
        page = http_get(self.address(node, 2 * self.n), "/metrics")
        return float(re.search(rf"^{name} (\S+)", page, re.MULTILINE)[1])

    def segments(self, node, topic):
        return sorted(Path(self.path(node, "data")).glob(f"partitions/{topic}-0.*/*.log"))

    def stored(self, node, texts):
        """Those of the texts, each in angle brackets, that any file of the broker contains."""
        found = set()
        for folder, _, names in os.walk(self.path(node, "data")):
            for path in (Path(folder, name) for name in names):
                with contextlib.suppress(FileNotFoundError):
                    data = path.read_bytes() if path.is_file() else b""
                    found.update(re.findall(rb"<[\w .-]+>", data))
        return found & set(texts)

    def wait_until_gone(self, texts):
        """Waits until no broker's files contain any of the texts."""
        assert texts
        comes_to(
            lambda: {node: found for node in self.ports if (found := self.stored(node, texts))},
            lambda remaining: not remaining,
            PATIENCE,
            pause=0.5,
        )


def visible(cluster, topic):
    """[(offset, key, value)], as librdkafka reads them."""
    return [(offset, *record[:2]) for (_, offset), record in read(cluster, topic).items()]


def check_records(running, expected):
    """Some consumers commit a record just before they print it."""
    total = sum(map(len, expected.values()))
    records = comes_to(running.records, lambda found: sum(map(len, found.values())) >= total)
    assert records == expected


def wait_for_lags(cluster, running, allowed):
    """Waits until the consumer's lag on each topic is at most allowed[topic], and returns it."""
    ends = {topic: bounds(cluster, topic)[0][1] for topic in allowed}
    with consumer(cluster, running.client) as observer:

        def lags():
            running.records()  # fails if the consumer has exited
            return {
                topic: end - max(0, fetch_committed(observer, TopicPartition(topic, 0)).offset)
                for topic, end in ends.items()
            }

        def are_allowed(lags):
            return all(0 <= lags[topic] <= allowed[topic] for topic in allowed)

        return comes_to(lags, are_allowed, PATIENCE, pause=0.3)
