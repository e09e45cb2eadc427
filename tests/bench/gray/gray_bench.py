"""What clients see while the controller, one of three brokers, is half broken.

Each row has a new cluster on the chaos tests' networks and disks, with the disks in memory. A Java
and a librdkafka client produce and commit offsets at the same time. A newline on a client's input
makes it start a new producer and create a topic through each broker. It prints "KIND KEY SECONDS"
when an operation begins, and again when it has succeeded. A result of "over N" is an operation
that is still waiting or has failed; the logs in build/bench/gray say which.
"""

import argparse
import collections
import contextlib
import functools
import json
import math
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "harness"))
sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "jepsen"))

import gray_faults
from cluster import PEER_PORT, PORT, Cluster
from harness import ROOT, run, until
from kafka_peer import KafkaPeer
from preloaded_faults import Faults
from run import enter
from world import Network, address, command, in_namespace

HERE = Path(__file__).resolve().parent
PARTITIONS = 6
BASELINE_S, JOIN_AT_S, P50_FROM_S, P99_FROM_S = 5, 5, 15, 20
PERIOD_S = 10  # of repeated failures
SLOW_S = 0.1
DRAIN_S = 1  # operations that begin later than this before the end are not counted
COLUMNS = ("fault", "system", "client", "produce s", "commit s", "new producer s", "new topic s",
           "p50 before ms", "p50 ms", "p99 ms", "last slow record at s", "load")  # fmt: skip


@contextlib.contextmanager
def disk_slow(network, broker):
    broker.faults.set("fsync", "200")
    yield
    broker.faults.set("fsync", "0")


FAULTS = {
    "disk-hang": gray_faults.disk_hang,
    "disk-slow": disk_slow,
    "cut-link": gray_faults.cut_link,
    "isolated": gray_faults.isolated,
    "no-inbound": gray_faults.no_inbound,
    "large-packets": gray_faults.large_packets,
    "packet-loss": gray_faults.packet_loss,
    "pause-loop": functools.partial(gray_faults.pause_loop, period=PERIOD_S),
    "crash-loop": functools.partial(gray_faults.crash_loop, period=PERIOD_S),
}
KAFKA_FAULTS = list(FAULTS)[:3]


class Kafka(KafkaPeer):
    """Kafka on the machines of a chaos cluster."""

    def __init__(self, build, cluster):
        super().__init__(build, cluster.n)
        self.cluster = cluster

    def path(self, i):
        return self.cluster.brokers[i].config

    def properties(self, i):
        host = address(i + 1)
        voters = ",".join(f"{n}@{address(n)}:{PEER_PORT}" for n in range(1, self.n + 1))
        return super().properties(i) + (
            f"controller.quorum.voters={voters}\n"
            f"listeners=PLAINTEXT://{host}:{PORT},CONTROLLER://{host}:{PEER_PORT}\n"
            f"log.dirs={self.cluster.brokers[i].disk.path}/data\n"
            "min.insync.replicas=2\noffsets.topic.num.partitions=4\n"
        )

    def java(self, *args):
        (broker,) = (b for b in self.cluster.brokers if b.config == args[-1])
        env = ["setsid", "env", "-C", broker.home, "LD_PRELOAD=" + (self.cluster.preload or "")]
        return in_namespace(broker.number, env + super().java(*args))

    def controller(self):
        state = Path(self.cluster.brokers[0].disk.path, "data/__cluster_metadata-0/quorum-state")
        return json.loads(state.read_text())["leaderId"]

    def stop(self):
        for process in self.processes:
            process.kill()
        super().stop()


class Client:
    def __init__(self, name, words, cluster):
        self.name, self.path = name, Path(cluster.run_dir, name)
        cluster.insist("topic", "create", name, "-p", str(PARTITIONS), "-r", "3", "--if-not-exists")
        with open(self.path, "wb") as out, open(f"{self.path}.log", "wb") as log:
            words = ["setsid", *words, cluster.bootstrap(), name]  # its own share of the CPU
            self.process = subprocess.Popen(words, 0, stdin=subprocess.PIPE, stdout=out, stderr=log)

    def operations(self, kind, since=0.0, before=math.inf):
        """(key, beginning, duration) of each. The duration is infinite without a success."""
        times = collections.defaultdict(list)
        for words in map(str.split, self.path.read_text().split("\n")[:-1]):
            if words[:1] == [kind]:
                times[int(words[1])].append(float(words[2]))
        return [
            (key, t[0], t[1] - t[0] if t[1:] else math.inf)
            for key, t in times.items()
            if since <= t[0] < before
        ]

    def is_warm(self):
        return all(
            sum(took < SLOW_S for *_, took in self.operations(kind)) >= count
            for kind, count in (("produce", 120), ("commit", 32))
        )

    def figures(self, began, ended):
        def longest(kind):
            found = self.operations(kind, began - DRAIN_S, ended - DRAIN_S)
            _, at, took = max(found, key=lambda o: min(o[2], ended - o[1]))
            return f"{took:.1f}" if took < math.inf else f"over {ended - at:.0f}"

        def worst_p50(found):
            by_partition = ([o for o in found if o[0] % PARTITIONS == p] for p in range(PARTITIONS))
            return max(percentile_ms(part, 0.5) for part in by_partition)

        def records(since):
            return self.operations("produce", began + since, ended - DRAIN_S)

        return [
            *map(longest, ("produce", "commit", "join", "create")),
            f"{worst_p50(self.operations('produce', began - BASELINE_S, began)):.1f}",
            f"{worst_p50(records(P50_FROM_S)):.1f}",
            f"{percentile_ms(records(P99_FROM_S), 0.99):.0f}",
            f"{max((at - began for _, at, took in records(0) if took > SLOW_S), default=0):.1f}",
        ]


def percentile_ms(operations, share):
    durations = sorted(took for *_, took in operations) or [math.inf]
    return 1000 * durations[int(share * len(durations))]


def new_cluster(stack, folder, binary, fault):
    disks = folder / "disks"
    shutil.rmtree(folder, ignore_errors=True)
    disks.mkdir(parents=True)
    command("mount", "-t", "tmpfs", "tmpfs", disks)
    stack.callback(command, "umount", "-l", disks)
    cluster = Cluster(str(folder), str(disks), binary, 3, 1, 512)
    stack.callback(cluster.stop)
    if fault == "disk-slow":
        os.environ["FAULTS"] = "."  # each broker runs in its own directory
        for broker in cluster.brokers:
            broker.faults = Faults(Path(broker.home))
            cluster.preload = broker.faults.environment["LD_PRELOAD"]
            Path(broker.config).write_text(broker.properties() + "io.uring.enable=false\n")
    return cluster


def measure(stack, options, network, programs, system, fault):
    cluster = new_cluster(stack, options.out / f"{system}-{fault}", options.binary, fault)
    if system == "kafka":
        kafka = Kafka(options.build, cluster)
        stack.callback(kafka.stop)
        kafka.begin()
    else:
        cluster.start()
    clients = [Client(name, words, cluster) for name, words in programs.items()]
    for client in clients:
        stack.callback(client.process.kill)
        until(client.is_warm, lambda: f"a client is stuck; see {cluster.run_dir}", 180, 0.5)
    time.sleep(BASELINE_S)
    if system == "kafka":
        victim = kafka.controller()
    else:
        (victim,) = (node for node, row in cluster.nodes().items() if row["controller"])
    began = time.monotonic()
    with FAULTS[fault](network, cluster.brokers[victim - 1]):
        time.sleep(JOIN_AT_S)
        for client in clients:
            client.process.stdin.write(b"\n")
        time.sleep(options.seconds - JOIN_AT_S)
        ended = time.monotonic()
        for client in clients:
            load = f"{os.getloadavg()[0]:.1f}"
            print_row(fault, system, client.name, *client.figures(began, ended), load)
    if cluster.problems:
        sys.exit("\n".join(cluster.problems))


def print_row(*cells):
    print("|", " | ".join(cells), "|", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--binary", help="another flotilla binary, as an absolute path")
    parser.add_argument("--faults", nargs="+", choices=FAULTS, default=FAULTS)
    systems = ["flotilla", "kafka"]
    parser.add_argument("--systems", nargs="+", choices=systems, default=systems)
    parser.add_argument("--seconds", type=int, default=45, help="duration of each fault")
    options = parser.parse_args()
    enter()
    build = Path(ROOT, options.build)
    options.binary = options.binary or str(build / "flotilla")
    options.out = build / "bench/gray"
    classpath = f"{build}/kafka/jars/*:{options.out}"
    run(["javac", "-proc:none", "-cp", classpath, "-d", options.out, HERE / "Client.java"], 300)
    programs = {
        "java": ["java", *KafkaPeer.machine, "-cp", classpath, "Client"],
        "librdkafka": [sys.executable, HERE / "client.py"],
    }
    network = Network(3)
    print_row(*COLUMNS)
    print_row(*["---"] * len(COLUMNS))
    for system in options.systems:
        for fault in options.faults:
            if system == "flotilla" or fault in KAFKA_FAULTS:
                with contextlib.ExitStack() as stack:
                    measure(stack, options, network, programs, system, fault)


if __name__ == "__main__":
    main()
