"""The verbs of `flotilla partition`, and --dry-run of every verb that changes brokers
or replicas."""
import contextlib
import json
import re
import signal
import subprocess

from harness import expect, free_ports, http_get, run, until
from members import Members
from suite_controller_failover import Between

USAGE, NOT_FOUND, REFUSED = 2, 3, 4
LIST_MOVES = 46
DRY = ("node drain 2 --data", "node drain 2 --leaders", "node undrain 2", "node remove 2",
       "partition move big --to 2,3,4", "partition move big --off 1",
       "partition move big --factor 4",
       "partition transfer-leader big", "partition force-recover big", "plan pause",
       "plan resume", "plan limit 1MB", "cluster balance")


class Partitions:
    def __init__(self, report, build, port):
        self.report = report
        self.cluster = Members(build, 4, port, ["admin.listener=127.0.0.1:%d" % (port + 10)])

    def all(self):
        self.report.suite("partitions")
        check = self.report.check
        try:
            if check("start", self.start):
                check("dry runs change nothing", self.dry)
                check("a dry run refuses what the cluster would", self.wrong)
                check("another replica leads", self.transfer)
                check("Ctrl-C stops watching, not the move", self.interrupt)
                check("a replica that joins raises no alarm", self.no_alarm)
                check("nor one whose move ends while health is asked", self.ends_meanwhile)
                check("off a broker, and to another replication factor", self.placed)
                check("leaderships return by the hundred", self.many)
                check("a move does not wait for a dead replica that stays", self.bystander)
        finally:
            self.cluster.close(self.report.failed())

    def start(self):
        c = self.cluster
        c.start()
        c.call("topic create big -p 4 -r 3")
        c.call("partition move big --to 1,2,3 --wait 60")
        c.fill("big", 80)
        c.healthy()
        c.wait_voters([1, 2, 3])

    def unchanged_by(self, verbs):
        c = self.cluster
        before = c.ask("audit"), c.replicas("big")
        for verb in verbs:
            expect(c.call(verb + " --dry-run"), verb + " says nothing")
            c.ask(verb + " --dry-run")
        expect((c.ask("audit"), c.replicas("big")) == before, repr(c.ask("audit")))

    def dry(self):
        self.unchanged_by(DRY)
        left = sum(row["left"] for row in self.cluster.ask("node drain 2 --data --dry-run"))
        expect(70e6 < left < 90e6, "%d bytes would be copied" % left)

    def wrong(self):
        for verb, status, text in (
                ("move big --to 1,2,9", REFUSED, "9"), ("move big --to 1,2,2", REFUSED, "2"),
                ("move big --factor 5", REFUSED, "too few"), ("move big --off 9", NOT_FOUND, "9"),
                ("move big --off 1 --to 2", USAGE, "--to"), ("move big --factor 0", USAGE, "0"),
                ("transfer-leader big/0 --to 4", REFUSED, "no replica"),
                ("move big --cancel", REFUSED, "Nothing to cancel"),
                ("transfer-leader big/9", NOT_FOUND, "9")):
            for dry in ("", " --dry-run"):
                self.cluster.refused("partition " + verb + dry, status, text)

    def states(self, key="state"):
        return {r["node"]: r[key] for r in self.cluster.ask("partition describe big/0")}

    def transfer(self):
        self.cluster.call("partition transfer-leader big/0 --to 3")
        expect(self.states()[3] == "leader", repr(self.states()))
        self.cluster.call("partition transfer-leader big/0")
        expect(self.states()[1] == "leader", repr(self.states()))
        expect(min(self.states("bytes").values()) > 15e6, repr(self.states("bytes")))

    def interrupt(self):
        c = self.cluster
        c.call("plan pause")
        watch = subprocess.Popen(c.command("partition move big/0 --off 2"), text=True,
                                 stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        line = watch.stderr.readline()
        watch.send_signal(signal.SIGINT)
        watch.communicate(timeout=30)
        expect("1 of 1 partitions left" in line and "paused" in line, line)
        moves = self.states("move")
        expect(moves == {1: None, 2: "leaving", 3: None, 4: "joining"}, repr(moves))
        c.refused("partition move big/0 --factor 2", REFUSED, "is already being moved")
        self.unchanged_by(["plan cancel moves", "partition move big/0 --cancel"])

    def no_alarm(self):
        c = self.cluster
        c.call("cluster health")
        for path in ("metrics", "metrics/kafka_exporter"):
            page = http_get(c.properties(1)["admin.listener"], "/" + path, 30)
            lines = re.findall(r"^\w*under_replicated.*", page, re.M)
            expect(lines and all(line.endswith(" 0") for line in lines), repr(lines))

    def ends_meanwhile(self):
        """Between Metadata and the list of moves, each time that these are read."""
        c = self.cluster
        c.call("partition move big/1 --off 2 --no-wait")
        ends = [("partition move big/1 --cancel --no-wait", 1), ("plan resume", 0)]

        def end_one(key):
            if key == LIST_MOVES and ends:
                verb, left = ends.pop(0)
                c.call(verb)
                until(lambda: len(c.ask("partition moves")) == left,
                      lambda: c.call("partition moves"))
        port = free_ports(c.port + 19, 1)
        with contextlib.closing(Between(port, c.port)) as between:
            between.before = end_one
            told = json.loads(run([c.binary, "cluster", "health", "-o", "json", "--wait", "120",
                                   "-b", "127.0.0.1:%d" % port], 150, status=None))
        expect(told["healthy"] and not ends, repr((told["reasons"], ends)))

    def placed(self):
        c = self.cluster
        c.call("plan resume")
        until(lambda: c.ask("partition moves") == [], lambda: c.call("partition moves"))
        c.call("partition move big --off 2 --wait 120")
        expect(all(sorted(r) == [1, 3, 4] for r in c.replicas("big")), repr(c.replicas("big")))
        for factor in (4, 1, 3):
            c.call("partition move big --factor %d --wait 120" % factor)
            expect({len(r) for r in c.replicas("big")} == {factor}, repr(c.replicas("big")))
        expect(len(c.call("consume big -e").split()) == 8000, "records are missing")

    def many(self):
        c = self.cluster
        c.call("topic create many -p 800 -r 3 --wait 120")
        c.call("node drain 2 --leaders --wait 60")
        c.call("node undrain 2")
        until(lambda: c.nodes()[2]["leads"] >= 200, lambda: repr(c.nodes()[2]), 20, 0.3)
        c.call("topic delete many --yes")

    def bystander(self):
        c = self.cluster
        c.call("partition move big/0 --to 1,2,3 --wait 120")
        c.end(3)
        c.wait_state(3, "down")
        c.call("partition move big/0 --to 4,2,3 --wait 120")
        expect(self.states()[3] == "down" and 1 not in self.states(), repr(self.states()))
        c.refused("partition transfer-leader big/0 --to 3", REFUSED, "is down")
        self.unchanged_by(["node replace-disk 3", "node remove 3"])
