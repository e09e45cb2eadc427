#!/usr/bin/env python3
"""A rehearsal of production: an operator maintains a cluster while its clients keep working.

Three brokers have eight shards, 2 GiB of memory, TLS and capped disks, on which producers use
half the bandwidth. No client may see an error or a wrong record. Without --short, no request may
wait over two seconds and no broker may be demoted; that needs an idle machine. The volumes and
memory limits need root.

With --wide, the cluster has one busy topic and thousands of quiet partitions and groups, on volumes
with few IOPS. The clients keep their default reconnect delay, which is reported separately.
"""

import argparse
import collections
import contextlib
import os
import re
import shutil
import signal
import statistics
import subprocess
import sys
import threading
import time
from datetime import UTC, datetime
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[1] / name)
                for name in ("harness", "protocol", "fault", "compat", "bench", "tiers")]
from clusters import DEVICES, Flotilla, Kafka, Machines  # noqa: E402
from harness import Failed, Report, die_with_parent, expect, run, until  # noqa: E402
from jvm import java  # noqa: E402
from members import TOLERATE_STALLS  # noqa: E402
from parts import SKIPPED  # noqa: E402
from timed import machine, volumes  # noqa: E402

MB = 1_000_000
WAIT_LIMIT_MS = 2000
START_LIMIT_S = 10
QUIET_SHARE = 0.6
KINDS = {"produce", "consume", "commit", "transact", "light-connect",
         "java-produce", "java-consume", "java-commit", "java-transact"}
WIDE_KINDS = {"trickle", "group-commit"}
# An idempotent librdkafka producer sends one request for each partition, and five at a time to a
# broker. One producer for all quiet topics would wait for its own queue.
TOPICS_PER_PRODUCER = 100
# By default, librdkafka waits up to 10 s to reconnect to a restarted broker. Java waits 1 s.
QUICK_RECONNECTS = ["reconnect.backoff.max.ms=1000", "log_level=0"]
LOGGED_RECONNECTS = ["debug=broker"]
LOG_LINE = re.compile(r"%\d\|([\d.]+)\|\w+\|.*?\[thrd:(\S+)\]: (.*)")


class Size(NamedTuple):
    disk: int  # bytes per second and broker, for reads and writes together
    load: int  # bytes per second; in small batches, each is written three times
    connections: int
    seconds: int  # of undisturbed load, and of a broker's downtime
    history_mb: int
    warm_up_seconds: int = 0
    timed: bool = True  # waits and demotions are judged
    quiet_topics: int = 0  # with three partitions and two groups each
    iops: int = 0  # no limit


FULL = Size(40 * MB, 6 * MB, 2000, 15, 120)
SHORT = Size(250 * MB, MB // 2, 50, 2, 6, timed=False)
WIDE = Size(125 * MB, 2 * MB, 50, 25, 120, quiet_topics=1000, iops=3000)
WIDE_SHORT = SHORT._replace(disk=125 * MB, quiet_topics=100, iops=3000)
# Kafka's handshakes would overload a small machine, and its JVMs compile for minutes.
KAFKA = FULL._replace(connections=50, warm_up_seconds=180)


class Operation(NamedTuple):
    kind: str
    began: float  # ms since 1970
    ms: float
    error: str
    client: int  # the process


class Clients:
    """Starts the clients, and collects their operations."""

    def __init__(self, cluster, size):
        where = ",".join(map(cluster.tls_address, (1, 2, 3))), cluster.authority.file
        amounts = [("produce", size.load), ("consume", 0), ("transact", 0),
                   ("connect", size.connections)]
        self.kinds, settings = KINDS, QUICK_RECONNECTS
        if size.quiet_topics:
            amounts += [("trickle", f"{first},{TOPICS_PER_PRODUCER}")
                        for first in range(0, size.quiet_topics, TOPICS_PER_PRODUCER)]
            amounts += [("groups", 2 * size.quiet_topics)]
            self.kinds, settings = KINDS | WIDE_KINDS, LOGGED_RECONNECTS
        commands = [[sys.executable, HERE / "clients.py", kind, *where, str(amount), *settings]
                    for kind, amount in amounts] + [java(HERE / "Clients.java", *where)]
        self.operations, self.latest, self.sent = [], {}, None
        self.reconnects = collections.defaultdict(list)  # {client: [(from, until), in ms]}
        # Linux may divide the processors between sessions first. In the session of all other
        # clients, the JVM would wait for them, and report that as the brokers' delay.
        self.processes = [subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                           stderr=subprocess.PIPE, text=True,
                                           start_new_session=command is commands[-1],
                                           preexec_fn=die_with_parent)
                          for command in commands]
        for process in self.processes:
            for collect in self.collect, self.collect_reconnects:
                threading.Thread(target=collect, args=[process], daemon=True).start()

    def collect_reconnects(self, process):
        """Notes the last delay that librdkafka chose before each connection that succeeded."""
        delays = {}
        for line in process.stderr:
            if not (logged := LOG_LINE.match(line)):
                if not line.startswith("%"):
                    sys.stderr.write(line)
                continue
            at, broker, text = float(logged[1]) * 1000, logged[2], logged[3]
            if delay := re.search(r"Delaying next reconnect by (\d+)ms", text):
                until_ms = at + int(delay[1])
                # It logs the same delay again whenever it wakes up.
                if broker not in delays or abs(delays[broker][1] - until_ms) > 50:
                    delays[broker] = at, until_ms
            elif text.endswith("-> UP") and broker in delays:
                self.reconnects[process.pid].append(delays.pop(broker))

    def reconnect_ms(self, operation):
        """The part of an operation that its client spent in delays that ended during it.

        A consumed record's time begins at its producer, so that one's delays count too.
        """
        ended, delays = operation.began + operation.ms, self.reconnects[operation.client]
        if operation.kind == "consume":
            delays = delays + self.reconnects[self.processes[0].pid]
        total, counted = 0, operation.began
        for since, until_ms in sorted(delays):
            if counted < until_ms <= ended:
                total, counted = total + until_ms - max(since, counted), until_ms
        return total

    def collect(self, process):
        for line in process.stdout:
            if match := re.fullmatch(r"(\S+) (\d+) (-?[\d.]+) ?(\S*)\n", line):
                operation = Operation(match[1], float(match[2]), float(match[3]), match[4],
                                      process.pid)
                self.operations.append(operation)
                self.latest[operation.kind, process.pid] = operation.began
            elif line.startswith("sent "):
                self.sent = int(line.split()[1])

    def wait_until_current(self):
        """Until each client has completed an operation that began after this call."""
        now = time.time() * 1000

        def behind():
            expect(all(p.poll() is None for p in self.processes), "a client has exited")
            latest = [(kind, began) for (kind, _), began in list(self.latest.items())]
            return sorted((self.kinds - {kind for kind, _ in latest}) |
                          {kind for kind, began in latest
                           if began < now and not kind.startswith("light-")})

        until(lambda: not behind(), lambda: f"these clients make no progress: {behind()}", 180)

    def longest_recent_ms(self):
        since = time.time() * 1000 - 3000
        return max(o.ms for o in self.operations if o.began + o.ms >= since)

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


class Disks:
    """Samples what each volume transfers per second."""

    def __init__(self, machines):
        self.machines, self.samples = machines, collections.defaultdict(list)
        self.over = threading.Event()
        self.thread = threading.Thread(target=self.sample)
        self.thread.start()

    def sample(self):
        before = {}
        while not self.over.wait(1):
            for node, folder in list(self.machines.folders.items()):
                # Replacing a disk removes the folder itself for a moment.
                now, total = time.time(), sum(volumes.transferred(folder.parent))
                then, earlier = before.get(node, (0, total))
                self.samples[node].append((now, (total - earlier) / (now - then)))
                before[node] = now, total

    def busiest(self, began, ended):
        """The median share of its bandwidth that the busiest volume used."""
        rates = [[rate for at, rate in samples if began + 1 <= at <= ended]
                 for samples in list(self.samples.values())]
        return max(map(statistics.median, filter(None, rates)), default=0) / self.machines.bandwidth

    def close(self):
        self.over.set()
        self.thread.join()


# ---- the operator's steps. Each may prepare, and then yields when its main work begins.
# It may yield a remark at its end.


def healthy(cluster):
    cluster.call("cluster health --until-healthy --wait 600")


def evict(cluster):
    for folder in cluster.machines.folders.values():
        machine.evict(folder, sync=False)


def undisturbed(_, size):
    yield
    time.sleep(size.seconds)  # the duration of the sample


def restart_after_downtime(cluster, size):
    cluster.stop_broker(3)
    time.sleep(size.seconds)  # the downtime
    evict(cluster)
    cluster.start_broker(3)
    yield
    healthy(cluster)


def rolling_restart(cluster, _):
    yield
    for node in 1, 2, 3:
        cluster.stop_broker(node)
        cluster.start_broker(node)
        healthy(cluster)


def start_after_a_kill(cluster, size):
    write_history(cluster, size, "history")
    cluster.end(3)
    evict(cluster)
    yield
    began = time.time()
    cluster.start_broker(3)
    seconds = time.time() - began
    healthy(cluster)
    expect(not size.timed or seconds <= START_LIMIT_S, f"the start took {seconds:.0f} s")
    yield f"ready after {seconds:.1f} s"


def move(cluster, _):
    evict(cluster)
    yield
    cluster.call("partition move archive --to 3")


def replay(cluster, size):
    evict(cluster)
    yield
    sizes = run(["kcat", "-C", "-q", "-e", "-t", "archive", "-f", "%S\n", "-b", cluster.bootstrap],
                timeout=600)
    expect(sum(map(int, sizes.split())) == size.history_mb * MB, "records are missing")


def compaction(cluster, _):
    evict(cluster)
    yield
    cluster.call("topic alter history -c cleanup.policy=compact")
    until(lambda: cluster.compacted_replicas() == 9,
          lambda: f"{cluster.compacted_replicas()} of 9 replicas are compacted", 600, 0.5)


def replace_disk(cluster, _):
    cluster.stop_broker(2)
    shutil.rmtree(cluster.machines.folder(2))
    cluster.restart(2)
    cluster.wait_log(2, "replace-disk")
    yield
    cluster.call("node replace-disk 2 --yes")
    cluster.wait_ready(2, timeout=300)
    healthy(cluster)


def add_broker(cluster, _):
    cluster.join(4)
    yield
    cluster.call("cluster balance --yes")


def drain_broker(cluster, _):
    yield
    cluster.call("node drain 1 --data --yes")


COMMON_STEPS = [undisturbed, restart_after_downtime, move, replay, compaction]
STEPS = [*COMMON_STEPS, rolling_restart, replace_disk, add_broker, drain_broker]
WIDE_STEPS = [undisturbed, restart_after_downtime, start_after_a_kill, rolling_restart,
              replace_disk, add_broker, drain_broker]


def write_history(cluster, size, topic):
    count = size.history_mb * 100
    lines = b"".join(b"%d:%s\n" % (i // 2, os.urandom(5000).hex().encode()) for i in range(count))
    run(["kcat", "-P", "-K:", "-t", topic, "-b", cluster.bootstrap], 600, stdin=lines)


def prepare(cluster, size):
    for topic in "events -p 24", "java -p 6", "payments -p 6":
        cluster.call(f"topic create {topic} -r 3")
    cluster.call("topic create history -p 3 -r 3 -c retention.ms=-1"
                 f" -c segment.bytes={max(size.history_mb * MB // 30, 1 << 20)}")
    cluster.call("topic create archive -p 1 -r 1 -c retention.ms=-1")
    for address in cluster.bootstrap.split(","):  # Kafka's brokers learn of a topic later
        until(lambda a=address: b'"archive"' in run(["kcat", "-L", "-b", a]), lambda: "no archive")
    cluster.call("partition move archive --to 1")
    if size.quiet_topics:
        quiet = " ".join(f"quiet-{i}" for i in range(size.quiet_topics))
        cluster.call(f"topic create {quiet} -p 3 -r 3 -c retention.ms=604800000")
    for topic in "history", "archive":
        write_history(cluster, size, topic)
    healthy(cluster)
    os.sync()


def timeline(cluster, operations, longest):
    """The slow operations and the brokers' log lines, from shortly before the longest wait."""
    def stamp(ms):
        return datetime.fromtimestamp(ms / 1000, UTC).strftime("ts=%Y-%m-%dT%H:%M:%S.%f")[:-3]

    lines = [f"{stamp(o.began)}Z {o.kind} waited {o.ms:.0f} ms"
             for o in operations if o.ms > WAIT_LIMIT_MS / 2]
    lines += cluster.log_lines()
    first, last = stamp(longest.began - 2 * WAIT_LIMIT_MS), stamp(longest.began + longest.ms + 500)
    return sorted(line for line in lines if first <= line <= last)


def measure(step, cluster, size, clients, disks):
    """Returns the row of the report, and fails if a limit is missed."""
    clients.wait_until_current()
    began, demotions = time.time(), cluster.demotions()
    running = step(cluster, size)
    next(running)
    working = time.time()
    remark = next(running, None)
    ended = time.time()
    clients.wait_until_current()
    operations = [o for o in clients.operations if o.began + o.ms >= began * 1000]
    produced = sorted(o.ms for o in operations if o.kind == "produce" and o.began >= working * 1000)
    longest = max((o._replace(ms=o.ms - clients.reconnect_ms(o)) for o in operations),
                  key=lambda o: o.ms)
    reconnect_ms = max(map(clients.reconnect_ms, operations))
    errors = collections.Counter(f"{o.kind} {o.error}" for o in operations if o.error)
    demotions = cluster.demotions() - demotions
    row = (f"{ended - working:.0f} s; disk {disks.busiest(working, ended):.0%} busy;"
           f" produce p99 {produced[len(produced) * 99 // 100]:.0f} ms;"
           f" longest wait {longest.ms:.0f} ms ({longest.kind}); {len(demotions)} demotions;"
           f" errors: {dict(errors) or 'none'}")
    row += f"; longest reconnect delay {reconnect_ms:.0f} ms" if size.quiet_topics else ""
    row += f"; {remark}" if remark else ""
    expect(not errors, row)
    if size.timed and (longest.ms > WAIT_LIMIT_MS or demotions):
        print(*timeline(cluster, operations, longest), sep="\n")
        raise Failed("\n".join([row, *sorted(demotions)]))
    return row


def rehearse(report, cluster, size, steps):
    prepare(cluster, size)
    with (contextlib.closing(Clients(cluster, size)) as clients,
          contextlib.closing(Disks(cluster.machines)) as disks):
        until(lambda: sum(o.kind == "light-connect" for o in clients.operations)
              >= size.connections, lambda: "connections are missing", 180, 0.5)
        time.sleep(size.warm_up_seconds)
        until(lambda: disks.busiest(time.time() - 7, time.time()) < QUIET_SHARE,
              lambda: "the disks are still busy with the history", 180, 1)
        clients.wait_until_current()
        until(lambda: not size.timed or clients.longest_recent_ms() < 1000,
              lambda: "the brokers do not keep up with the load", 300, 1)  # a JVM starts slowly
        for step in steps:
            report.check(step.__name__.replace("_", " "), measure, step, cluster, size, clients,
                         disks)
        report.check("every record was read once and in order", clients.check_all_read)


def main():
    names = sorted({step.__name__ for step in STEPS + WIDE_STEPS})
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--binary", help="the brokers' program, instead of the build's")
    parser.add_argument("--port", type=int, default=27600)
    parser.add_argument("--short", action="store_true", help="little data, and no limit on time")
    parser.add_argument("--step", action="append", choices=names, help="run only these steps")
    shape = parser.add_mutually_exclusive_group()
    shape.add_argument("--wide", action="store_true", help="thousands of quiet partitions")
    shape.add_argument("--kafka", action="store_true", help="rehearse Kafka, for comparison")
    parser.add_argument("-D", "--define", action="append", default=[], metavar="KEY=VALUE",
                        help="a setting for the brokers")
    args = parser.parse_args()
    args.define += [TOLERATE_STALLS] if args.short and not args.kafka else []
    steps = [step for step in (COMMON_STEPS if args.kafka else WIDE_STEPS if args.wide else STEPS)
             if step.__name__ in (args.step or names)]
    if missing := [device for device in DEVICES if not os.access(device, os.W_OK)]:
        print(f"The volumes need {' and '.join(missing)}.")
        return SKIPPED
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # removes the volumes and cgroups
    report = Report()
    report.suite("rehearsal")
    with contextlib.ExitStack() as stack:
        system = Kafka if args.kafka else Flotilla
        size = SHORT if args.short else KAFKA if args.kafka else FULL
        if args.wide:
            size = WIDE_SHORT if args.short else WIDE
        with system(args, Machines(args.build, stack, size.disk, size.iops)) as cluster:
            rehearse(report, cluster, size, steps)
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
