"""Members change while producers write as fast as they can: what moves goes on, who
comes back costs the others little, and a broker that is down keeps nobody from moving
partitions."""
import json
import os
import subprocess
import tempfile
import threading
import time

from harness import expect, until
from launcher import Cluster
from suite_clients import Java

WRITERS = 2
LINES, WIDTH, FILLS = 4000, 1000, 50
SILENT = 6  # seconds that a call may take, beside everything else on the machine
LEAST = 1 << 20  # bytes a second of what moves, whatever the load
MOVE = {"version": 1, "partitions": [{"topic": "big", "partition": 0,
                                      "replicas": [3, 2, 1]}]}


class Writer(threading.Thread):
    """One call after the other, each of some megabytes with acks=all."""

    def __init__(self, suite, lines):
        super().__init__(daemon=True)
        self.suite, self.lines = suite, lines
        self.ended = threading.Event()
        self.calls, self.failed = [], 0  # (when it began, seconds)

    def run(self):
        while not self.ended.is_set():
            begun = time.monotonic()
            answer = subprocess.run(
                [self.suite.cluster.binary, "produce", "load", "-l", self.lines, "-b",
                 self.suite.cluster.bootstrap], stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL)
            self.calls.append((begun, time.monotonic() - begun))
            self.failed += answer.returncode != 0


class MovesUnderLoad:
    def __init__(self, report, build, port):
        self.report = report
        self.cluster = Cluster(build, 4, port, ["offsets.topic.replication.factor=3"])
        self.java = Java(report, self.cluster, 3, 0)
        self.writers = []

    def all(self):
        self.report.suite("moves under load")
        check = self.report.check
        try:
            if check("fetch Kafka's tools", self.java.fetch) and check("start", self.start):
                check("what moves goes on under load", self.drain)
                check("who comes back costs the others little", self.back)
                check("partitions move while a broker is down", self.down)
        finally:
            self.end()
            self.cluster.close(self.report.failed())

    def plans(self):
        return {p["plan"]: p for p in self.cluster.ask("plan list")}

    def start(self):
        self.cluster.start()
        self.cluster.call("topic create big -p 8 -r 3")
        self.cluster.call("topic create load -p 8 -r 3")
        lines = os.path.join(self.cluster.data, "lines")
        with open(lines, "wb") as f:
            for _ in range(LINES):
                f.write(os.urandom(WIDTH // 2).hex().encode() + b"\n")
        for _ in range(FILLS):
            self.cluster.call("produce big -l %s" % lines)
        self.cluster.call("cluster health --until-healthy --wait 60")
        self.writers = [Writer(self, lines) for _ in range(WRITERS)]
        for writer in self.writers:
            writer.start()

    def end(self):
        for writer in self.writers:
            writer.ended.set()
        for writer in self.writers:
            writer.join(60)

    def longest(self, since):
        """Of the calls of all writers; none may have failed."""
        expect(all(w.failed == 0 for w in self.writers), "a producer was refused")
        return max([s for w in self.writers for begun, s in w.calls if begun >= since] or [0])

    def drain(self):
        told = self.cluster.ask("topic describe big")["partitions"]
        there = sum(2 in p["replicas"] for p in told) * FILLS * LINES * WIDTH // len(told)
        begun = time.monotonic()
        self.cluster.call("node drain 2 --data --no-wait")
        until(lambda: "drain-2" not in self.plans(), lambda: repr(self.plans()), 150, 0.5)
        rate = there / (time.monotonic() - begun)
        expect(rate >= LEAST, "%d bytes a second" % rate)
        self.cluster.call("node undrain 2")
        return "%.0f MB/s, longest call %.1f s" % (rate / 1e6, self.longest(begun))

    def back(self):
        self.cluster.end(3)
        time.sleep(10)  # of load that it lacks
        begun = time.monotonic()
        self.cluster.restart(3)
        self.cluster.call("cluster health --until-healthy --wait 120")
        longest = self.longest(begun)
        expect(longest < SILENT, "a call took %.1f s" % longest)
        return "longest call %.1f s" % longest

    def down(self):
        """Kafka's tool asks each broker that has a replica of what it moves, and fails
        if one of them is down; ours asks none in particular, and takes those replicas
        off it."""
        self.cluster.end(4)
        self.cluster.call("plan limit 50MB")
        self.cluster.call("partition move big/0 --to 1,2,3 --wait 60")
        with tempfile.NamedTemporaryFile("w", suffix=".json") as f:
            json.dump(MOVE, f)
            f.flush()
            args = ("reassign.ReassignPartitionsCommand", "--bootstrap-server",
                    self.cluster.bootstrap, "--reassignment-json-file", f.name)
            out = self.java.tool(*args, "--execute", "--throttle", "50000000").decode()
            expect("Successfully started partition reassignment" in out, out)
            seen = []
            until(lambda: seen.append(self.java.tool(*args, "--verify").decode()) or
                  "Reassignment of partition big-0 is completed" in seen[-1],
                  lambda: seen[-1])
