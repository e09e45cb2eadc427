"""Runs the timed rows. All systems stay up, and take turns within each row.

A run starts on an idle machine. A failed run is reported, and the others continue.
"""

import contextlib
import dataclasses
import itertools
import os
import subprocess
import time

import harness
import rows as workloads
import systems
from timed import clients, machine

ERRORS = (harness.Failed, OSError, subprocess.TimeoutExpired)
MANY_PARTITIONS = 100  # such a topic is slow to create, so the rounds share it
SHARED_BYTES_MAX = 1_000_000_000  # in addition to its warm-up
WARM_UP_RUN_S = 4
FLOTILLA_WARM_UP_PASSES = 3  # filling new write-ahead log files would count as bytes written


def has_replicas(cluster, topic):
    return any(name.startswith(topic + "-")
               for _, folders, _ in os.walk(cluster.dir) for name in folders)


def finish_writes(cluster):
    if isinstance(cluster, systems.Flotilla):
        time.sleep(cluster.flush_delay)
        machine.wait_until_idle()


@dataclasses.dataclass
class Topic:
    name: str
    produced: int = 0


class Runner:
    def __init__(self, bench, usage):
        self.bench, self.usage = bench, usage
        self.options, self.driver = bench.options, bench.driver
        self.clients = clients.Clients(bench.driver)
        self.topics = {}  # by cluster

    @contextlib.contextmanager
    def attempt(self, what, cluster):
        try:
            yield
        except ERRORS as error:
            self.bench.failures.append(f"{what} on {cluster.name}: {error}")
            print("FAILED " + self.bench.failures[-1], flush=True)

    def topic(self, cluster, row):
        if cluster not in self.topics:
            name = self.driver.make_topic(cluster, row.partitions, row.topic_config)
            self.topics[cluster] = Topic(name)
            self.clients.prime(cluster, name, row)
            if row.partitions > MANY_PARTITIONS and self.options.warm_up:
                # The first load creates the segment files.
                self.clients.run(cluster, name, row, WARM_UP_RUN_S)
                finish_writes(cluster)
        return self.topics[cluster]

    def delete_topic(self, cluster):
        if topic := self.topics.pop(cluster, None):
            with self.attempt("deleting " + topic.name, cluster):
                self.driver.delete_topic(cluster, topic.name)
                harness.until(lambda: not has_replicas(cluster, topic.name),
                              lambda: "its files are still there", pause=0.05)

    def warm_up(self, cluster, rows):
        """Allocates the logs, and lets the JVMs of Kafka and of the client compile."""
        if cluster.wire == "baseline":
            self.clients.baseline(cluster, workloads.PRE_ENCODED, 1)
            return
        loads = [workloads.PRE_ENCODED, *(row for row in rows if "java" in row.clients)]
        if isinstance(cluster, systems.Kafka):
            loads += [row for row in rows if row.kind == "latency"][-1:]
            loads = itertools.cycle(loads)
        else:
            loads *= FLOTILLA_WARM_UP_PASSES
        for row in itertools.islice(loads, self.options.warm_up // WARM_UP_RUN_S):
            with self.attempt("warm-up", cluster):
                seen = self.clients.run(cluster, self.topic(cluster, row).name, row, WARM_UP_RUN_S)
                print(f"warm-up of {cluster.name}, {row.name}: {seen['records']} records, "
                      f"p99 {seen['p99']:.1f} ms", flush=True)
            self.delete_topic(cluster)

    def load_brokers(self, cluster, topic, row):
        seconds = self.options.sustain if row.kind == "sustained" else self.options.seconds
        cpu, written, _ = self.usage(cluster.pids())
        figures = self.clients.run(cluster, topic.name, row, seconds)
        produced = figures["records"] * row.size
        topic.produced += produced
        if row.sweep:
            return figures
        _, _, resident = self.usage(cluster.pids())
        finish_writes(cluster)
        after = self.usage(cluster.pids())
        return figures | {"cpu": (after[0] - cpu) / produced * 1e9,
                          "written": (after[1] - written) / produced, "rss": resident / 1e6}

    def measure(self, cluster, row):
        topic = self.topic(cluster, row) if cluster.wire == "kafka" else None
        machine.wait_until_idle()
        before = machine.device()
        figures = (self.load_brokers(cluster, topic, row) if topic
                   else self.clients.baseline(cluster, row, self.options.seconds))
        after = machine.device()
        if figures["rate"]:
            figures["mb"] = figures["rate"] * row.size / 1e6
        if before and not row.sweep:
            for key in ("writes", "flushes"):
                figures[key] = (after[key] - before[key]) / (figures["records"] * row.size / 1e6)
        self.bench.note(row, cluster, row.clients[0] if topic else "own", figures)
        return figures

    def run_row(self, clusters, row):
        """Returns the clusters that fell behind the offered rate of a sweep."""
        rounds = self.options.sweep_rounds if row.sweep else row.rounds or self.options.rounds
        kept_up = set()
        for i in range(rounds):
            for cluster in reversed(clusters) if i % 2 else clusters:
                keep = False
                with self.attempt(row.name, cluster):
                    if (self.measure(cluster, row)["rate"] or 0) >= 0.9 * row.rate:
                        kept_up.add(cluster)
                    keep = (row.partitions > MANY_PARTITIONS
                            and self.topics[cluster].produced < SHARED_BYTES_MAX)
                if not keep:
                    self.delete_topic(cluster)
        for cluster in clusters:
            self.delete_topic(cluster)
        return set(clusters) - kept_up if row.sweep else set()

    def run(self, names, rows):
        with contextlib.ExitStack() as running:
            running.callback(self.clients.close)
            clusters = []
            for name in names:
                if any(name in row.systems for row in rows):
                    clusters.append(systems.ALL[name](self.options))
                    running.callback(clusters[-1].stop)
                    clusters[-1].start()
                    self.warm_up(clusters[-1], rows)
            if self.options.start_when:
                print(f"ready; waiting for the file {self.options.start_when}", flush=True)
                while not os.path.exists(self.options.start_when):
                    time.sleep(0.1)
            saturated = set()
            for row in rows:
                saturated |= self.run_row([c for c in clusters if c.name in row.systems
                                           and not (row.sweep and c in saturated)], row)
