#!/usr/bin/env python3
"""A rehearsal of production: an operator maintains a cluster while its clients keep working.

Three brokers have eight shards, 2 GiB of memory, TLS and capped disks, on which producers use
half the bandwidth. No client may see an error or a wrong record. Without --short, no request may
wait over two seconds and no broker may be demoted; that needs an idle machine. The limits are
cgroups, so this needs root.
"""

import argparse
import collections
import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1] / name)
                for name in ("harness", "protocol", "fault", "compat", "bench/timed")]
from harness import Report, die_with_parent, expect, free_ports, run, until  # noqa: E402
from jvm import java  # noqa: E402
from machine import capped_disks, evict  # noqa: E402
from members import TOLERATE_STALLS, Members  # noqa: E402
from soak import memory_cgroup  # noqa: E402
from suite_security import Authority  # noqa: E402

MB = 1_000_000
WAIT_LIMIT_MS = 2000
KINDS = {"produce", "consume", "commit", "transact", "light-connect",
         "java-produce", "java-consume", "java-commit", "java-transact"}


class Size(NamedTuple):
    load: int  # bytes per second; each is written twice, and small writes fill whole blocks
    connections: int
    seconds: int  # of undisturbed load, and of a broker's downtime
    history_mb: int


DISK = 25 * MB  # per second and broker, for reads and for writes
FULL, SHORT = Size(4 * MB, 2000, 20, 300), Size(MB // 2, 100, 3, 12)


class Production(Members):
    """Commands use a plain listener, and all other clients TLS."""

    def __init__(self, args, stack, size):
        defines = ["shards=8", "log.cleaner.backoff.ms=1000", "log.retention.ms=60000",
                   "log.segment.bytes=16000000", "log.retention.check.interval.ms=1000"]
        defines += [TOLERATE_STALLS] if args.short else []
        super().__init__(args.build, 3, args.port, defines, dev=False)
        self.binary = os.path.abspath(args.binary) if args.binary else self.binary
        self.stack, self.size, self.cgroups = stack, size, {}
        self.authority = Authority(self.data)
        self.keystore = self.authority.sign("broker")
        self.tls_port = free_ports(self.next_port, 4)
        self.next_port = self.tls_port + 4

    def tls_address(self, node):
        return f"127.0.0.1:{self.tls_port + node - 1}"

    def settings(self, node):
        return super().settings(node) | {
            "listeners": f"PLAINTEXT://{self.address(node)},SSL://{self.tls_address(node)}",
            "ssl.keystore.type": "PEM", "ssl.keystore.location": self.keystore}

    def spawn(self, node, args, **options):
        def enter():
            die_with_parent()
            self.cgroups[node].write_text("0")

        if node not in self.cgroups:
            name = f"flotilla-rehearsal-{os.getpid()}-{node}"
            self.cgroups[node] = self.stack.enter_context(memory_cgroup(name, 2 << 30))
        process = super().spawn(node, args, preexec_fn=enter, **options)
        self.stack.enter_context(capped_disks([process.pid], DISK))
        return process

    def start_again(self, node):
        self.restart(node)
        self.wait_ready(node, timeout=300)
        self.healthy()

    def healthy(self):
        self.call("cluster health --until-healthy --wait 600")

    def evict(self):
        for node in filter(self.pid, self.ports):
            evict(self.path(node, "data"))


class Operation(NamedTuple):
    kind: str
    began: float  # ms since 1970
    ms: float
    error: str


class Clients:
    """Starts the clients, and collects their operations."""

    def __init__(self, cluster, python):
        where = ",".join(map(cluster.tls_address, cluster.ports)), cluster.authority.file
        amounts = {"produce": cluster.size.load, "consume": 0, "transact": 0,
                   "connect": cluster.size.connections}
        commands = [[python, HERE / "clients.py", kind, *where, str(amount)]
                    for kind, amount in amounts.items()] + [java(HERE / "Clients.java", *where)]
        self.operations, self.latest, self.sent = [], {}, None
        self.processes = [subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                           text=True, preexec_fn=die_with_parent)
                          for command in commands]
        for process in self.processes:
            threading.Thread(target=self.collect, args=[process], daemon=True).start()

    def collect(self, process):
        for line in process.stdout:
            if match := re.fullmatch(r"(\S+) (\d+) (-?[\d.]+) ?(\S*)\n", line):
                operation = Operation(match[1], float(match[2]), float(match[3]), match[4])
                self.operations.append(operation)
                self.latest[operation.kind] = operation.began
            elif line.startswith("sent "):
                self.sent = int(line.split()[1])

    def wait_until_current(self):
        """Until each client has completed an operation that began after this call."""
        now = time.time() * 1000

        def behind():
            expect(all(p.poll() is None for p in self.processes), "a client has exited")
            return sorted(kind for kind in KINDS if kind not in self.latest or
                          (self.latest[kind] < now and kind != "light-connect"))

        until(lambda: not behind(), lambda: f"these clients make no progress: {behind()}", 180)

    def check_all_read(self):
        def count(kind):
            return sum(o.kind == kind and not o.error for o in self.operations)

        self.processes[0].stdin.close()
        until(lambda: self.sent == count("produce") == count("consume"),
              lambda: f"{self.sent} sent, {count('produce')} acknowledged, {count('consume')} read",
              180)
        return f"{self.sent} records"

    def close(self):
        for process in self.processes:
            process.kill()
            process.wait()


# ---- the operator's steps. Each may prepare, and then yields when its measured part begins.


def undisturbed(cluster):
    yield
    time.sleep(cluster.size.seconds)  # the duration of the sample


def restart_after_downtime(cluster):
    yield
    cluster.end(3, signal.SIGTERM)
    time.sleep(cluster.size.seconds)  # the downtime
    cluster.evict()
    cluster.start_again(3)


def rolling_restart(cluster):
    yield
    for node in 1, 2, 3:
        cluster.end(node, signal.SIGTERM)
        cluster.start_again(node)


def replay(cluster):
    cluster.evict()
    yield
    size = run(["kcat", "-C", "-q", "-e", "-t", "history", "-f", "%S\n", "-b", cluster.bootstrap],
               timeout=600)
    expect(sum(map(int, size.split())) > cluster.size.history_mb * MB * 0.9, "history is missing")


def compaction(cluster):
    def compacted():
        return len(re.findall(r"history-\d+: compacted up to", cluster.whole_log()))

    cluster.evict()
    yield
    cluster.call("topic alter history -c cleanup.policy=compact")
    until(lambda: compacted() >= 9, lambda: f"{compacted()} of 9 replicas are compacted", 600, 0.5)


def replace_disk(cluster):
    yield
    cluster.end(2, signal.SIGTERM)
    shutil.rmtree(cluster.path(2, "data"))
    cluster.restart(2)
    cluster.wait_log(2, "replace-disk")
    cluster.call("node replace-disk 2 --yes")
    cluster.wait_ready(2, timeout=300)
    cluster.healthy()


def add_broker(cluster):
    yield
    cluster.join(4)
    cluster.call("cluster balance --yes")


def drain_broker(cluster):
    yield
    cluster.call("node drain 1 --data --yes")


STEPS = [undisturbed, restart_after_downtime, rolling_restart, replay, compaction, replace_disk,
         add_broker, drain_broker]


def prepare(cluster):
    for topic in "events -p 24", "java -p 6", "payments -p 6":
        cluster.call(f"topic create {topic} -r 3")
    cluster.call("topic create history -p 3 -r 3 -c segment.bytes=1100000 -c retention.ms=-1")
    count = cluster.size.history_mb * 100
    lines = b"".join(b"%d:%s\n" % (i // 2, os.urandom(5000).hex().encode()) for i in range(count))
    run(["kcat", "-P", "-K:", "-t", "history", "-b", cluster.bootstrap], 600, stdin=lines)
    cluster.healthy()


def measure(step, cluster, clients, judge_times):
    """Returns the row of the report, and fails if a limit is missed."""
    running = step(cluster)
    next(running)
    began, demotions = time.time() * 1000, cluster.whole_log().count("demoted=yes")
    next(running, None)
    seconds = time.time() - began / 1000
    clients.wait_until_current()
    operations = [o for o in clients.operations if o.began + o.ms >= began]
    produced = sorted(o.ms for o in operations if o.kind == "produce")
    longest = max(operations, key=lambda o: o.ms)
    errors = collections.Counter(f"{o.kind} {o.error}" for o in operations if o.error)
    demotions = cluster.whole_log().count("demoted=yes") - demotions
    row = (f"{seconds:.0f} s; produce p99 {produced[len(produced) * 99 // 100]:.0f} ms; longest"
           f" wait {longest.ms:.0f} ms ({longest.kind}); {demotions} demotions;"
           f" errors: {dict(errors) or 'none'}")
    expect(not errors, row)
    expect(not judge_times or (longest.ms <= WAIT_LIMIT_MS and demotions == 0), row)
    return row


def main():
    names = [step.__name__ for step in STEPS]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--binary", help="the brokers' program, instead of the build's")
    parser.add_argument("--port", type=int, default=27600)
    parser.add_argument("--short", action="store_true", help="little data, and no limit on time")
    parser.add_argument("--step", action="append", choices=names, help="run only these steps")
    args = parser.parse_args()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # removes the data and the cgroups
    report = Report()
    report.suite("rehearsal")
    with contextlib.ExitStack() as stack:
        cluster = Production(args, stack, SHORT if args.short else FULL)
        with cluster:
            prepare(cluster)
            with contextlib.closing(Clients(cluster, sys.executable)) as clients:
                clients.wait_until_current()
                until(lambda: sum(o.kind == "light-connect" for o in clients.operations)
                      >= cluster.size.connections, lambda: "connections are missing", 180)
                clients.wait_until_current()
                for step in STEPS:
                    if step.__name__ in (args.step or names):
                        report.check(step.__name__.replace("_", " "), measure, step, cluster,
                                     clients, not args.short)
                report.check("every record was read once and in order", clients.check_all_read)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
