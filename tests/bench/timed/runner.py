"""Starts and warms up the systems, and lets them take turns within each row.

A failed run is reported, and the others continue.
"""

import collections
import contextlib
import dataclasses
import itertools
import re
import time
import traceback
import urllib.request

import harness
import loads
import systems
from timed import machine, plan, production
from timed.runs import Runs

WARM_UP_RUN_S = 4
KAFKA_START_S = 300
SLOW_REQUESTS = re.compile(r'^flotilla_slow_requests_total\{.*cause="([^"]*)".*\} (\S+)', re.M)


def slow_requests(cluster):
    """The sum over the running Flotilla brokers, by cause."""
    counts = collections.Counter()
    if isinstance(cluster, systems.Flotilla):
        for node in filter(cluster.pid, cluster.ports):
            url = f"http://{cluster.properties(node)['admin.listener']}/metrics"
            with urllib.request.urlopen(url, timeout=30) as response:
                for cause, count in SLOW_REQUESTS.findall(response.read().decode()):
                    counts[cause] += int(float(count))
    return counts


@contextlib.contextmanager
def compiling(cluster):
    """Yields figures that will have the CPU seconds which running JVMs spent on compiling."""
    pids, figures = cluster.pids() if isinstance(cluster, systems.Kafka) else [], {}
    before = machine.compiler_seconds(pids)
    yield figures
    if pids:
        figures["jit_s"] = machine.compiler_seconds(pids) - before


def placement(name, row):
    """The cluster and the row of a system. On a slow volume, both Kafkas share one cluster."""
    if row.own_cluster and name == "kafka-sync":
        return "kafka", dataclasses.replace(row, topic_config=("flush.messages=1",))
    return name, row


class Runner:
    def __init__(self, options, results):
        self.options, self.results = options, results
        self.runs = Runs(options)
        self.failures = []
        self.begun = time.monotonic()
        version = harness.run([self.runs.driver.flotilla, "--version"]).decode()
        self.setup = {
            "machine": machine.description(), "commit": version.split()[-1],
            "seconds": options.seconds, "latency_seconds": plan.latency_seconds(options.seconds),
            "lags": plan.group_lags(options.seconds), "warm_up": options.warm_up,
            "backlog": options.backlog, "cap": options.cap, "kafka": loads.KAFKA_VERSION}

    def log(self, text, figures=None):
        minutes, seconds = divmod(int(time.monotonic() - self.begun), 60)
        print(f"{minutes:2}:{seconds:02} {text}",
              *(f"{key}={value:.4g}" for key, value in (figures or {}).items()), flush=True)

    @contextlib.contextmanager
    def attempt(self, what):
        try:
            yield
        except Exception as error:
            self.failures.append(f"{what}: {type(error).__name__}: {error}")
            self.log("FAILED " + self.failures[-1])
            traceback.print_exc()

    def cluster(self, stack, name, row):
        cluster = systems.ALL[name](self.options)
        conditions = stack.enter_context(contextlib.ExitStack())
        stack.callback(cluster.stop)
        if row.own_cluster:
            production.prepare(conditions, cluster, row, self.options.build)
        return cluster

    def warm_up(self, cluster, rows):
        """Kafka repeats the loads while its JVM compiles. The others only allocate their files."""
        deadline = time.monotonic() + self.options.warm_up
        for row in itertools.cycle(rows) if isinstance(cluster, systems.Kafka) else rows:
            if time.monotonic() >= deadline:
                break
            with compiling(cluster) as jit:
                figures = self.runs.warm_up(cluster, row, WARM_UP_RUN_S)
            self.log(f"warm-up of {cluster.name}, {row.name}:", figures | jit)
        self.runs.finish_warm_up(cluster)

    def run_row(self, row, clusters):
        names = row.systems_among(self.options.systems)
        rounds = row.rounds or self.options.rounds
        for i in range(rounds):
            for name in reversed(names) if i % 2 else names:
                what, figures = f"{row.name} on {name}, round {i + 1}", {}
                with self.attempt(what), contextlib.ExitStack() as stack:
                    host, own_row = placement(name, row)
                    harness.expect(row.new_cluster or host in clusters, "the cluster did not start")
                    cluster = self.cluster(stack, name, row) if row.new_cluster else clusters[host]
                    machine.wait_until_idle()
                    before = slow_requests(cluster)
                    with compiling(cluster) as jit:
                        figures = getattr(self.runs, row.kind)(cluster, own_row)
                    figures |= jit
                    self.log(what + ":", figures)
                    if slow := slow_requests(cluster) - before:
                        self.log("  flotilla_slow_requests_total rose:", slow)
                        figures["slow_requests"] = slow
                self.results.add(row.name, name, self.setup | {"rounds": rounds}, figures)

    def run_on_warm_clusters(self, rows):
        with contextlib.ExitStack() as stack:
            stack.callback(self.runs.clients.close)
            clusters = {}
            hosted = collections.defaultdict(list)
            for name, row in ((n, r) for r in rows for n in r.systems_among(self.options.systems)):
                host, own_row = placement(name, row)
                hosted[host].append(own_row)
            for name, own_rows in hosted.items():
                with self.attempt(f"start and warm-up of {name}"):
                    cluster = self.cluster(stack, name, own_rows[0])
                    cluster.start()
                    if isinstance(cluster, systems.Kafka):
                        cluster.wait(KAFKA_START_S)
                    clusters[name] = cluster
                    self.warm_up(cluster, own_rows)
            for row in rows:
                self.run_row(row, clusters)

    def run(self):
        """Returns a description of each failure."""
        rows = [row for row in plan.ROWS.values() if row.name in self.options.rows]
        self.run_on_warm_clusters([r for r in rows if not (r.new_cluster or r.own_cluster)])
        self.run_on_warm_clusters([row for row in rows if row.tls])
        for row in rows:
            if row.new_cluster:
                self.run_row(row, {})
            elif row.one_at_a_time:
                for name in row.systems_among(self.options.systems):
                    self.run_on_warm_clusters([dataclasses.replace(row, systems=(name,))])
            elif row.own_cluster and not row.tls:
                self.run_on_warm_clusters([row])
        self.log("finished")
        return self.failures
