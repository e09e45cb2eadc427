"""Most brokers lose their disks: one that is left goes on alone, first with the
metadata, then with each partition, and the others come back empty."""
import json
import os
import shutil
import signal

from harness import expect, run, until
from launcher import Cluster

TOPIC = "kept"
USAGE, REFUSED, PARTLY = 2, 4, 5
LINES = 5000


class Recover:
    def __init__(self, report, build, port):
        self.report = report
        self.cluster = Cluster(build, 3, port, ["offsets.topic.replication.factor=3"])

    def all(self):
        self.report.suite("recover")
        check = self.report.check
        try:
            if check("start", self.start):
                check("two of three lose their disks", self.lose)
                check("the third goes on with the metadata", self.metadata)
                check("the others come back empty", self.replace)
                check("partitions go on from what is left", self.partitions)
                check("every line is there", self.read)
        finally:
            self.cluster.close(self.report.failed())

    def offline(self, *options, status=0):
        run([self.cluster.binary, "cluster", "force-recover", "--yes", "--config",
             self.cluster.path(3, "server.properties"), *options], status=status)

    def is_marked(self):
        return os.path.exists(self.cluster.path(3, "data/force-recover"))

    def states(self):
        return [n["state"] for n in self.cluster.ask("node list")]

    def start(self):
        self.cluster.start()
        self.cluster.call("topic create %s -p 6 -r 3" % TOPIC)
        self.cluster.call("topic create other -p 1 -r 3")
        self.cluster.call("topic create single -p 3 -r 1")
        lines = os.path.join(self.cluster.data, "lines")
        with open(lines, "w", encoding="utf-8") as f:
            f.writelines("%d\n" % i for i in range(LINES))
        self.cluster.call("produce %s -l %s" % (TOPIC, lines))
        self.cluster.call("cluster health --until-healthy --wait 60")
        self.offline("--stop-broker", status=REFUSED)  # there is a controller
        expect(not self.is_marked(), "a rejected recovery would happen at the next start")
        self.cluster.call("partition force-recover", status=USAGE)
        self.cluster.call("partition force-recover other --all", status=USAGE)

    def lose(self):
        """Stopped first, so that the third has all that was acknowledged."""
        for node in (1, 2):
            self.cluster.end(node, signal.SIGTERM)
        self.offline("--stop-broker", "--dry-run")  # before its session has expired
        self.cluster.end(3, signal.SIGTERM)
        for node in (1, 2):
            shutil.rmtree(self.cluster.path(node, "data"))
        for node in (1, 2, 3):
            self.cluster.restart(node)
        until(lambda: os.path.exists(self.cluster.path(3, "data/admin.socket")), lambda: "3")
        self.offline(status=REFUSED)  # it runs

    def metadata(self):
        pid = self.cluster.pid(3)
        self.offline("--stop-broker", "--dry-run")
        expect(not self.is_marked(), "a dry run began the recovery")
        self.offline("--stop-broker")
        self.cluster.wait_dead(3, pid)
        self.cluster.restart(3)
        self.cluster.call("cluster status --wait 60")
        until(lambda: self.states() == ["down", "down", "up"], lambda: repr(self.states()))
        until(lambda: not self.is_marked(), lambda: "it would go on alone again", 5)

    def replace(self):
        self.cluster.call("node replace-disk 1 --yes", status=REFUSED)
        for node in (1, 2):
            self.cluster.call("node replace-disk %d --yes --lose-data --wait 60" % node)
        until(lambda: self.states() == ["up"] * 3, lambda: repr(self.states()))

    def partitions(self):
        rows = self.cluster.ask("partition force-recover %s --yes --wait 60" % TOPIC)
        expect([r["state"] for r in rows] == ["recovered"] * 6, repr(rows))
        rows = json.loads(self.cluster.call("partition force-recover --all --yes --wait 60 -o json",
                                            status=PARTLY))
        expect(sorted((r["topic"], r["state"]) for r in rows) ==
               [("other", "recovered"), ("single", "refused"), ("single", "refused")], repr(rows))
        self.cluster.call("partition force-recover single --yes --wait 60", status=REFUSED)
        self.cluster.call("topic delete single --yes")
        self.cluster.call("cluster health --until-healthy --wait 60")
        rows = self.cluster.ask("partition force-recover %s --yes" % TOPIC)
        expect([r["state"] for r in rows] == ["has a leader"] * 6, repr(rows))
        expect(self.cluster.ask("partition force-recover --all") == [], "a partition is left")

    def read(self):
        lines = self.cluster.call("consume %s -e" % TOPIC).split()
        expect(sorted(map(int, lines)) == list(range(LINES)), "%d lines" % len(lines))


class RecoverFrom:
    """Three of five lose their disks. Of what five had, two replicas are left, one
    of which was away while the second half was written."""

    def __init__(self, report, build, port):
        self.report = report
        self.cluster = Cluster(build, 5, port, ["offsets.topic.replication.factor=5"])

    def all(self):
        self.report.suite("recover-from")
        check = self.report.check
        try:
            if check("start", self.start):
                check("three of five lose their disks", self.lose)
                check("the metadata goes on", self.metadata)
                check("partitions wait for each lost disk", self.declare)
                check("what is left is told", self.tell)
                check("the one that has more goes on", self.partitions)
        finally:
            self.cluster.close(self.report.failed())

    def produce(self, first, behind):
        lines = os.path.join(self.cluster.data, "lines")
        with open(lines, "w", encoding="utf-8") as f:
            f.writelines("%d\n" % i for i in range(first, behind))
        for topic in ("five", "three"):
            self.cluster.call("produce %s -l %s" % (topic, lines))

    def stop(self, node):
        self.cluster.end(node, signal.SIGTERM)

    def start(self):
        self.cluster.start()
        self.cluster.call("topic create five -p 1 -r 5")
        self.cluster.call("topic create three -p 1 -r 3")
        self.cluster.call("partition move three --to 1,2,4 --wait 60")
        self.produce(0, LINES)
        self.cluster.call("cluster health --until-healthy --wait 60")

    def lose(self):
        self.stop(5)
        self.produce(LINES, 2 * LINES)
        for node in (1, 2, 3, 4):
            self.stop(node)
        for node in (1, 2, 3):
            shutil.rmtree(self.cluster.path(node, "data"))

    def metadata(self):
        run([self.cluster.binary, "cluster", "force-recover", "--yes", "--config",
             self.cluster.path(4, "server.properties")])
        for node in (4, 5, 1, 2, 3):
            self.cluster.restart(node)
        self.cluster.call("cluster status --wait 60")
        # it does not take long to see who is there, and who was
        until(lambda: self.states() == ["down"] * 3 + ["up"] * 2, lambda: repr(self.states()))

    def states(self):
        return [n["state"] for n in self.cluster.ask("node list")]

    def declare(self):
        """Whose disk nobody has declared lost may come back."""
        for node in (1, 2, 3):
            why = self.cluster.call("partition force-recover five --yes -o json", status=REFUSED)
            expect("node replace-disk" in json.loads(why)[0]["why"], why)
            self.cluster.call("node replace-disk %d --yes --lose-data --wait 60" % node)

    def tell(self):
        rows = self.cluster.ask("partition force-recover five three --dry-run")
        five, three = rows
        expect([left["node"] for left in five["left"]] == [4, 5], repr(rows))
        expect([left["end"] for left in five["left"]] == [2 * LINES, LINES], repr(rows))
        expect((five["goes_on"], five["lost_from"]) == (4, 2 * LINES), repr(rows))
        expect([left["node"] for left in three["left"]] == [4], repr(rows))
        expect(five["lost_since"] is not None, repr(rows))

    def partitions(self):
        rows = self.cluster.ask("partition force-recover five three --yes --wait 60")
        expect([r["state"] for r in rows] == ["recovered"] * 2, repr(rows))
        self.cluster.call("cluster health --until-healthy --wait 60")
        for topic in ("five", "three"):
            lines = self.cluster.call("consume %s -e" % topic).split()
            expect(sorted(map(int, lines)) == list(range(2 * LINES)), "%d lines" % len(lines))
