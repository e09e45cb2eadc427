#!/usr/bin/env python3
"""Three brokers, each limited to 512 MiB, under churn and a steady verified load.

Memory and descriptors must level off, no request may take over two seconds, and no record may
be lost. The limit is a cgroup, so this needs root.
"""

import argparse
import contextlib
import itertools
import os
import re
import signal
import statistics
import sys
import threading
import time
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / name) for name in ("harness", "protocol")]
from churn import PARTITIONS, TOPIC, Churn  # noqa: E402
from confluent import ck, need_confluent  # noqa: E402
from harness import Report, die_with_parent, expect, until  # noqa: E402
from launcher import Cluster  # noqa: E402

MIB = 1 << 20
MEMORY_LIMIT = 512 * MIB
REQUEST_LIMIT_S = 2
# New clients per second: ten times what we take as usual for a busy cluster of three brokers.
RATES = {"producer": 100, "transactional_id": 30, "consumer_group": 10, "share_group": 1,
         "topic": 1, "connection": 50, "rest_consumer": 2}
THREADS_PER_KIND = 4
RECORDS_PER_SECOND = 500  # of the steady load, 1 KiB each
# The slowest expiry is that of REST consumers, which is fixed at five minutes. Their groups and
# the tombstones follow.
PLATEAU_S = 480
# The audit log grows until it has 5,000 events, which would take the whole run at one topic a
# second. So more topics come and go before the plateau.
EARLY_TOPICS, EARLY_TOPICS_PER_SECOND = 2500, 7
SETTINGS = [
    "producer.id.expiration.ms=30000", "transactional.id.expiration.ms=30000",
    "offsets.retention.minutes=1", "offsets.retention.check.interval.ms=10000",
    "log.retention.ms=120000", "log.roll.ms=30000", "log.cleaner.delete.retention.ms=30000",
    "topic.delete.grace.ms=10000", "group.initial.rebalance.delay.ms=0",
    "auto.create.topics.enable=false",
]


@contextlib.contextmanager
def memory_cgroup(name, size=MEMORY_LIMIT):
    """Yields the file to which a process writes 0 to come under the limit."""
    root = Path("/sys/fs/cgroup")
    if own := re.search(r"^\d+:memory:/(.*)", Path("/proc/self/cgroup").read_text(), re.M):
        group, limit = root / "memory" / own[1] / name, "memory.limit_in_bytes"
    else:  # in cgroup v2, a group with processes cannot limit its children
        group, limit = root / name, "memory.max"
    group.mkdir()
    try:
        (group / limit).write_text(str(size))
        yield group / "cgroup.procs"
    finally:
        group.rmdir()


class LimitedCluster(Cluster):
    ports_per_broker = 3

    def __init__(self, binary, port, cgroups):
        super().__init__("", 3, port, SETTINGS, dev=False)
        self.binary = self.tool = os.path.abspath(binary)
        self.cgroups = cgroups
        self.http_ports = {node: port + 2 * self.n for node, port in self.ports.items()}

    def settings(self, node):
        return super().settings(node) | {"http.listener": self.address(node, 2 * self.n)}

    def spawn(self, node, args, **options):
        def enter():
            die_with_parent()
            self.cgroups[node - 1].write_text("0")

        return super().spawn(node, args, preexec_fn=enter, **options)

    def sample(self, node):
        """The broker's anonymous memory in MiB, and its descriptors."""
        expect(self.pid(node), f"broker {node} has exited; it may have exceeded its memory limit")
        process = Path(f"/proc/{self.pid(node)}")
        memory = int(re.search(r"RssAnon:\s+(\d+)", (process / "status").read_text())[1]) / 1024
        return memory, len(os.listdir(process / "fd"))


class Load:
    """Calls step(n) at a fixed rate. The first exception ends the soak."""

    def __init__(self, name, rate, steps, stop):
        self.name, self.rate, self.stop = name, rate, stop
        self.numbers, self.done, self.error = itertools.count(1), [0] * len(steps), None
        self.begun = time.monotonic()
        self.threads = [threading.Thread(target=self.run, args=s) for s in enumerate(steps)]
        for thread in self.threads:
            thread.start()

    def run(self, index, step):
        try:
            for n in self.numbers:
                if self.stop.wait(self.begun + n / self.rate - time.monotonic()):
                    return
                step(n)
                self.done[index] += 1
        except Exception as error:
            self.error = f"{self.name}: {error!r}"
            self.stop.set()


class Steady:
    """Writes numbered records, and reads each of them once and in order."""

    BURST = 25

    def __init__(self, cluster):
        common = {"bootstrap.servers": cluster.bootstrap}
        self.producer = ck.Producer(common | {"enable.idempotence": True})
        self.consumer = ck.Consumer(
            common | {"group.id": "steady", "auto.offset.reset": "earliest"})
        self.consumer.subscribe(["steady"])
        self.sent = self.acknowledged = 0
        self.read = [0] * PARTITIONS
        self.longest = 0.0

    def delivered(self, error, message):
        expect(error is None, f"a record was not acknowledged: {error}")
        self.acknowledged += 1
        self.longest = max(self.longest, message.latency())

    def step(self, _):
        for _ in range(self.BURST):
            number, partition = divmod(self.sent, PARTITIONS)
            self.producer.produce("steady", b"%1024d" % number, partition=partition,
                                  on_delivery=self.delivered)
            self.sent += 1
        self.is_complete()

    def is_complete(self):
        self.producer.poll(0)
        for message in self.consumer.consume(10000, 0):
            expect(message.error() is None, f"the consumer failed: {message.error()}")
            due = self.read[message.partition()]
            expect(message.value() == b"%1024d" % due, f"record {due} is missing or changed")
            self.read[message.partition()] += 1
        return self.sent == self.acknowledged == sum(self.read)

    def finish(self):
        until(self.is_complete, lambda: f"{self.sent} records were sent, {self.acknowledged} "
              f"acknowledged and {sum(self.read)} read")


def check_level(report, samples, seconds):
    """Compares the medians of the first and the last third of the plateau."""
    plateau = [row for at, row in samples if at >= min(PLATEAU_S, seconds / 2)]
    third = max(len(plateau) // 3, 1)
    print(f"\n{'':24}{'start':>8}{'early':>8}{'late':>8}{'peak':>8}")
    grown = []
    for node in range(3):
        for i, (what, slack) in enumerate((("memory, MiB", 2), ("descriptors", 100))):
            values = [row[node][i] for _, row in samples]
            early, late = (statistics.median(row[node][i] for row in part)
                           for part in (plateau[:third], plateau[-third:]))
            name = f"broker {node + 1} {what}"
            print(f"{name:24}{values[0]:8.0f}{early:8.0f}{late:8.0f}{max(values):8.0f}")
            grown += [name] if late > early * 1.05 + slack else []
    print()
    if seconds >= PLATEAU_S * 1.5:
        report.result("soak", "memory and descriptors are flat", not grown, "; ".join(grown))
    else:
        print(f"Growth is not judged in a run of less than {PLATEAU_S * 1.5:.0f} s.")


def soak(report, cluster, seconds):
    for topic in (TOPIC, "steady"):
        cluster.call(f"topic create {topic} -p {PARTITIONS} -r 3")
    first = Churn(cluster.ports, cluster.http_ports)
    for kind in RATES:  # creates the internal topics before requests are timed
        getattr(first, kind)(0)
    steady, stop = Steady(cluster), threading.Event()
    steady.step(0)
    steady.finish()
    steady.longest = 0.0
    clients = {kind: [Churn(cluster.ports, cluster.http_ports) for _ in range(THREADS_PER_KIND)]
               for kind in RATES}
    loads = [Load(kind, RATES[kind], [getattr(c, kind) for c in clients[kind]], stop)
             for kind in RATES]
    loads.append(Load("steady", RECORDS_PER_SECOND / Steady.BURST, [steady.step], stop))
    clients["steady"] = [steady]
    early = [Churn(cluster.ports, cluster.http_ports) for _ in range(THREADS_PER_KIND)]
    steps = [lambda n, c=c: n <= EARLY_TOPICS and c.topic(-n) for c in early]
    loads.append(Load("early topic", EARLY_TOPICS_PER_SECOND, steps, stop))
    begun, samples = time.monotonic(), []
    try:
        while not samples or (samples[-1][0] < seconds and not stop.wait(1)):
            samples.append((time.monotonic() - begun, [cluster.sample(n) for n in cluster.ports]))
            if len(samples) % 60 == 0:
                print(f"{samples[-1][0]:5.0f} s:", "; ".join(
                    f"{memory:.1f} MiB, {files} descriptors" for memory, files in samples[-1][1]
                ), flush=True)
    finally:
        stop.set()
        for load in loads:
            for thread in load.threads:
                thread.join()
    errors = [load.error for load in loads if load.error]
    expect(not errors, "\n".join(errors))
    loads.pop()  # the early topics

    print(f"\n{'':24}{'count':>8}{'per s':>8}{'longest request, s':>20}")
    slow, behind = [], []
    for load in loads:
        count, longest = sum(load.done), max(c.longest for c in clients[load.name])
        print(f"{load.name:24}{count:8}{count / seconds:8.1f}{longest:20.2f}")
        slow += [load.name] if longest > REQUEST_LIMIT_S else []
        behind += [load.name] if count < 0.9 * load.rate * seconds else []
    check_level(report, samples, seconds)
    report.result("soak", "the clients kept their rates", not behind, ", ".join(behind))
    report.result("soak", f"no request took over {REQUEST_LIMIT_S} s", not slow, ", ".join(slow))
    report.check(f"all {steady.sent} records were read once and in order", steady.finish)
    steady.consumer.close()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", default="build/flotilla")
    parser.add_argument("--build", default="build", help="where the Python client is installed")
    parser.add_argument("--time", type=int, default=1800, help="seconds of churn")
    parser.add_argument("--port", type=int, default=27400)
    args = parser.parse_args()
    need_confluent(args.build)
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # removes the data and the cgroups
    report = Report()
    report.suite("soak")
    with contextlib.ExitStack() as stack:
        cgroups = [stack.enter_context(memory_cgroup(f"flotilla-soak-{os.getpid()}-{node}"))
                   for node in range(3)]
        cluster = stack.enter_context(LimitedCluster(args.binary, args.port, cgroups))
        soak(report, cluster, args.time)
        for line in re.findall(r".*event loop stalled.*", cluster.whole_log())[-5:]:
            print(line)
    used = os.times()
    print(f"CPU: clients {used.user + used.system:.0f} s, "
          f"brokers {used.children_user + used.children_system:.0f} s")
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
