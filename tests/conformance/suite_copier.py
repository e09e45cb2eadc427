"""Kafka's own TransactionalMessageCopier (4.3.1, of its system tests): four of
them consume, produce and commit in transactions, some aborted, while leaders,
coordinators and copiers are killed every few seconds. What is committed is the
input: each record once, each partition in order."""
import json
import os
import random
import subprocess
import tempfile
import time

from harness import Cluster, Failed, comes_to, expect, run, tail
from kafka_path import jars

WORKERS = 4
PARTITIONS = 6
SIZE = 400  # records in a transaction
TIMEOUT_S = 10  # of a transaction
PAUSE_S = 4  # from all being well again to the next kill
DOWN_S = 2
GROUP = "copiers"
MAIN = "org.apache.kafka.tools.TransactionalMessageCopier"


class Copier:
    def __init__(self, report, build, port, records):
        self.report, self.records = report, records
        self.cluster = Cluster(build, 3, port, [
            "group.initial.rebalance.delay.ms=100"])
        self.workers = [None] * WORKERS
        self.logs = []
        self.kills = {}
        self.written = 0
        self.random = random.Random(records)

    def all(self):
        suite = self.report.suite("TransactionalMessageCopier 4.3.1")
        check = self.report.check
        try:
            if check("fetch", self.fetch) and check(
                    "start of three brokers", lambda: self.cluster.start() and
                    None):
                check("%d records: committed output is the input, though "
                      "everybody is killed" % self.records, self.copied)
        finally:
            for worker in self.workers:
                self.end(worker)
            self.cluster.stop()
            if suite.failed:
                print(self.cluster.logs())
            self.cluster.remove()

    def fetch(self):
        self.jars = jars()

    def tool(self, *args, **more):
        return run([self.cluster.tool, *args, "-b", self.cluster.bootstrap],
                   **more)

    # ---- copiers -----------------------------------------------------------
    def begin(self, i):
        log = tempfile.TemporaryFile()
        self.logs.append(log)
        self.workers[i] = subprocess.Popen(
            ["java", "-Xmx192m", "-XX:+UseSerialGC",
             "-XX:TieredStopAtLevel=1", "-cp", os.path.join(self.jars, "*"),
             MAIN, "--broker-list", self.cluster.bootstrap, "--input-topic",
             "input", "--input-partition", "0", "--output-topic", "output",
             "--transactional-id", "copier-%d" % i, "--consumer-group", GROUP,
             "--transaction-size", str(SIZE), "--transaction-timeout",
             str(TIMEOUT_S * 1000), "--group-mode", "--use-group-metadata",
             "--enable-random-aborts"],
            stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=log)

    @staticmethod
    def end(worker):
        if worker is not None:
            worker.kill()
            worker.wait()

    def told(self):
        """The last words of copiers that had any."""
        out = []
        for log in self.logs:
            log.seek(0)
            out.append(tail(log.read(), 300))
        return "\n".join([text for text in out if text][-4:])

    def tend(self):
        """One that gave up, or had nothing to do, begins anew."""
        for i, worker in enumerate(self.workers):
            if worker is None or worker.poll() is not None:
                self.begin(i)

    # ---- kills -------------------------------------------------------------
    def asked(self, *args):
        """None: nobody says at the moment."""
        try:
            return json.loads(self.tool(*args, "-o", "json", "--wait", "5"))
        except (Failed, ValueError):
            return None

    def victim(self, what):
        """The broker that has this part now."""
        if what == "leader":
            told = self.asked("topic", "describe", "output")
            return told and told["partitions"][self.random.randrange(
                PARTITIONS)]["leader"]
        told = (self.asked("group", "describe", GROUP)
                if what == "group coordinator" else
                self.asked("txn", "describe", "copier-%d" %
                           self.random.randrange(WORKERS)))
        return told and told["coordinator"]

    def kill(self, what):
        if what == "copier":
            self.end(self.workers[self.random.randrange(WORKERS)])
        else:
            node = self.victim(what)
            if not node or node < 0:
                return
            pid = self.cluster.kill(node)
            self.cluster.wait_dead(node, pid)
            time.sleep(DOWN_S)
            self.cluster.restart(node)
            self.tool("cluster", "health", "--until-healthy", "--wait", "60",
                      timeout=90)
        self.kills[what] = self.kills.get(what, 0) + 1

    # ---- the check ---------------------------------------------------------
    def lag(self):
        """Records of the input that nobody has committed yet; None: unknown."""
        told = self.asked("group", "describe", GROUP)
        rows = told["offsets"] if told else []
        if len(rows) < PARTITIONS or any(r["lag"] is None for r in rows):
            return None
        return sum(r["lag"] for r in rows)

    def old(self):
        """Open for longer than they may be, though every broker is there."""
        told = self.asked("txn", "list", "--longer", str(TIMEOUT_S + 1))
        expect(not told, "open for more than %d s: %r" % (TIMEOUT_S + 1, told))

    def write(self, n):
        self.tool("produce", "input", timeout=300, stdin="".join(
            "record %d\n" % i for i in range(
                self.written, self.written + n)).encode())
        self.written += n

    def copied(self):
        for topic in ("input", "output"):
            self.tool("topic", "create", topic, "-p", str(PARTITIONS), "-r",
                      "3")
        self.write(self.records)
        begun = time.monotonic()
        end = begun + 300 + self.records / 400
        parts = ("leader", "copier", "transaction coordinator",
                 "group coordinator")
        at, next_kill, left = 0, begun + PAUSE_S, None
        while left != 0:
            self.tend()
            if time.monotonic() > next_kill:
                self.old()
                self.kill(parts[at % len(parts)])
                at, next_kill = at + 1, time.monotonic() + PAUSE_S
            left = self.lag()
            if left == 0 and len(self.kills) < len(parts):
                self.write(self.records)  # until everybody was killed once
                left = None
            expect(time.monotonic() < end, "%r of %d records are left; %s" % (
                left, self.written, self.told()))
            time.sleep(0.5)
        seconds = time.monotonic() - begun
        for worker in self.workers:
            self.end(worker)
        # the marker of the offsets may be written before those of the records
        comes_to(lambda: self.asked("txn", "list", "--open"),
                 lambda rows: rows == [])
        self.compare()
        return "%d records in %.0f s, killed: %s" % (
            self.written, seconds, ", ".join(
                "%s %d" % kill for kill in self.kills.items()))

    def read(self, topic, isolation):
        out = self.tool("consume", topic, "-e", "-f", "%p %v\\n", "-X",
                        "isolation.level=" + isolation, timeout=300)
        found = [[] for _ in range(PARTITIONS)]
        for line in out.decode().splitlines():
            partition, _, value = line.partition(" ")
            found[int(partition)].append(value)
        return found

    def compare(self):
        wanted, got = (self.read(t, "read_committed") for t in ("input",
                                                                "output"))
        expect(sum(map(len, wanted)) == self.written, "the input is not whole")
        for p in range(PARTITIONS):
            missing = set(wanted[p]) - set(got[p])
            expect(wanted[p] == got[p], "partition %d: %d records of %d, %d "
                   "are missing, %d came twice" % (
                       p, len(got[p]), len(wanted[p]), len(missing),
                       len(got[p]) - len(set(got[p]))))
        all_written = sum(map(len, self.read("output", "read_uncommitted")))
        expect(all_written > self.written, "nothing was aborted")
