#!/usr/bin/env python3
"""Measures the cost of moving partitions. One topic moves to another broker at full
speed. The time is compared with a synced `cp` of the same files on the same disk, and
with the estimate reported halfway. The topic then moves back, throttled and under load.
Finally, the latency of a paced acks=all producer is measured in steady state, and while
a broker is drained and returns under the automatic throttle. Prints a table of targets
and results.

  tests/bench/moves.py [--mb 5000] [--seconds 60] [--rate 2000] [--build build]
                       [--port 29092] [--parts copy,latency]"""
import argparse
import json
import os
import shutil
import subprocess
import sys
import threading
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, HERE)
sys.path.insert(0, os.path.join(HERE, "..", "harness"))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "protocol"))
from confluent import ck, need_confluent  # noqa: E402
from launcher import Cluster  # noqa: E402
from scale import Table  # noqa: E402

BROKERS = 5
FROM, TO = 1, 5
COPY_AIM, TOLD_AIM, LATENCY_AIM, LIMIT_AIM = 70, 25, 2, 15
RECORD = 10000  # bytes
FIRST = 2  # seconds that a producer needs to get going


class Paced(threading.Thread):
    """Produces at a fixed rate and records the latency of each record."""

    def __init__(self, bootstrap, topic, rate):
        super().__init__(daemon=True)
        self.topic, self.rate = topic, rate
        self.ended = threading.Event()
        self.begun = time.monotonic()
        self.seen, self.failed = [], 0  # (when, seconds)
        self.producer = ck.Producer({"bootstrap.servers": bootstrap, "acks": "all",
                                     "enable.idempotence": True, "linger.ms": 0,
                                     "log_level": 0})

    def told(self, sent):
        def on_delivery(error, _):
            now = time.monotonic()
            self.failed += error is not None
            self.seen.append((sent, now - sent))
        return on_delivery

    def run(self):
        sent = 0
        while not self.ended.is_set():
            due = int((time.monotonic() - self.begun) * self.rate)
            for _ in range(sent, due):
                self.producer.produce(self.topic, b"x" * 1000,
                                      on_delivery=self.told(time.monotonic()))
            sent = due
            self.producer.poll(0.001)
        self.producer.flush(30)

    def p99_ms(self, since, until):
        took = sorted(s for when, s in self.seen if since <= when < until)
        return 1000 * took[len(took) * 99 // 100] if took else 0.0


class Moves:
    def __init__(self, options):
        self.options = options
        self.table = Table()
        self.cluster = Cluster(options.build, BROKERS, options.port)

    def call(self, verb, timeout=3600):
        return self.cluster.call(verb, timeout=timeout)

    def plans(self):
        return json.loads(self.call("plan list -o json"))

    def fill(self, topic, mb):
        """Random bytes, in whole files of lines."""
        lines = os.path.join(self.cluster.data, "lines")
        with open(lines, "wb") as f:
            for _ in range(100_000_000 // RECORD):
                f.write(os.urandom(RECORD // 2 - 1).hex().encode() + b"\n")
        for _ in range(max(1, mb // 100)):
            self.call("produce %s -l %s" % (topic, lines))
        os.unlink(lines)

    def files(self):
        """The topic's files on the broker that has them now."""
        top = self.cluster.path(TO, "data")
        return [os.path.join(folder, name) for folder, names, _ in os.walk(top)
                for name in names if name.startswith("moved-")]

    def moved(self, to):
        """Moves the topic and waits. Returns the duration and the progress reports."""
        begun, told, done = time.monotonic(), [], threading.Event()

        def watch():
            """Runs in a thread, because a poll takes a second and would skew the
            time."""
            while not done.wait(0.05):
                told.extend((time.monotonic() - begun, row["bytes"], row["seconds"])
                            for row in self.plans() if row["plan"] == "moves")
        watcher = threading.Thread(target=watch, daemon=True)
        watcher.start()
        self.call("partition move moved --to %d --wait 3600" % to)
        took = time.monotonic() - begun
        done.set()
        watcher.join()
        return took, told

    def copied(self):
        """Returns the duration of a synced cp of the same files, and their size."""
        target = os.path.join(self.cluster.data, "copy")
        os.mkdir(target)
        os.sync()
        begun = time.monotonic()
        subprocess.run(["cp", "-r", *self.files(), target], check=True)
        subprocess.run(["sync", "-f", target], check=True)
        took = time.monotonic() - begun
        size = sum(os.path.getsize(os.path.join(folder, name))
                   for folder, _, names in os.walk(target) for name in names)
        shutil.rmtree(target)
        return took, size

    def copy(self):
        self.call("topic create moved -p 8 -r 1")
        self.call("partition move moved --to %d --wait 60" % FROM)
        self.fill("moved", self.options.mb)
        self.call("plan limit 10GB")
        os.sync()
        took, told = self.moved(TO)
        plain, size = self.copied()
        percent = 100 * plain / took
        self.table.add("%d MB moved, of the speed of a synced cp" % (size // 10**6),
                       "%.0f %% (%.0f MB/s)" % (percent, size / took / 10**6),
                       ">= %d %%" % COPY_AIM, percent >= COPY_AIM)
        self.time_left(size, took, told)
        self.limited(size)
        self.call("topic delete moved --yes")
        self.call("plan limit auto")

    def time_left(self, size, took, told):
        half = [t for t in told if t[2] and t[0] < took]
        if half:
            at, _, seconds = min(half, key=lambda t: abs(t[1] - size / 2))
            off = 100 * abs(seconds - (took - at)) / (took - at)
            self.table.add("time left, told at half way", "%.0f s, it was %.1f s" % (
                seconds, took - at), "within %d %%" % TOLD_AIM, off <= TOLD_AIM)
        else:
            self.table.add("time left, told at half way", "it was over before")

    def limited(self, size):
        """Moves the topic back under load, throttled so that it takes --seconds."""
        limit = size // self.options.seconds
        self.call("plan limit %d" % limit)
        self.call("topic create beside -p 12 -r 3")
        paced = Paced(self.cluster.bootstrap, "beside", self.options.rate)
        paced.start()
        took, told = self.moved(FROM)
        paced.ended.set()
        paced.join(60)
        percent = 100 * size / took / limit
        self.table.add("moved back under load, of a limit of %.0f MB/s" % (limit / 10**6),
                       "%.0f %%" % percent, "100 +- %d %%" % LIMIT_AIM,
                       abs(percent - 100) <= LIMIT_AIM and paced.failed == 0)
        self.time_left(size, took, told)
        self.call("topic delete beside --yes")

    def latency(self):
        self.call("topic create paced -p 12 -r 3")
        self.call("topic create laden -p 12 -r 3")
        self.fill("laden", self.options.mb // 10)
        paced = Paced(self.cluster.bootstrap, "paced", self.options.rate)
        paced.start()
        time.sleep(FIRST)
        begun = time.monotonic()
        time.sleep(self.options.seconds)
        changes = time.monotonic()
        n = 0
        while time.monotonic() < changes + self.options.seconds:
            node = 2 + n % (BROKERS - 1)
            self.call("node drain %d --data --wait 600" % node)
            self.call("node undrain %d" % node)
            self.call("cluster balance --wait 600")
            n += 1
        end = time.monotonic()
        paced.ended.set()
        paced.join(60)
        calm, busy = paced.p99_ms(begun, changes), paced.p99_ms(changes, end)
        self.table.add("p99 of producing while nothing changes", "%.1f ms" % calm)
        self.table.add("the same while %d brokers are drained in turn" % n,
                       "%.1f ms, %d failed" % (busy, paced.failed),
                       "< %d times that" % LATENCY_AIM,
                       busy < LATENCY_AIM * calm and paced.failed == 0)

    def all(self):
        try:
            self.cluster.start()
            for part in self.options.parts.split(","):
                {"copy": self.copy, "latency": self.latency}[part]()
            self.table.print()
        finally:
            self.cluster.close()
        return self.table.missed()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--build", default="build")
    parser.add_argument("--port", type=int, default=29092)
    parser.add_argument("--mb", type=int, default=5000)
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("--rate", type=int, default=2000)
    parser.add_argument("--parts", default="copy,latency")
    options = parser.parse_args()
    need_confluent(options.build)
    return 1 if Moves(options).all() else 0


if __name__ == "__main__":
    sys.exit(main())
