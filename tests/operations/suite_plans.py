"""What is to move is told as plans, which are paused, limited and taken back; and
what a dead broker had is made anew, where that is wanted."""
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time

from harness import LEARNT_S, comes_to, expect, free_ports, run, until
from launcher import Cluster

NOT_FOUND, USAGE, TIMED_OUT = 3, 2, 124
LINES, WIDTH = 30000, 1000


class Plans:
    def __init__(self, report, build, port):
        self.report, self.build = report, build
        self.cluster = Cluster(build, 4, port, ["offsets.topic.replication.factor=3"])

    def all(self):
        self.report.suite("plans")
        check = self.report.check
        try:
            if check("start", self.start):
                check("a dry run tells how long it would take", self.dry_run)
                check("two replicas are warned of", self.two_replicas)
                check("what is paused does not move", self.pause)
                check("nor what is all in memory", self.pause_young)
                check("as fast as it may, and how long that takes", self.limit)
                check("a plan is taken back", self.cancel)
                check("no drain touches what the operator has cordoned", self.cordon)
                check("moves that are held back keep no replica behind", self.crowd)
                check("what a dead broker had is made anew", self.repair)
                check("who comes back gets its share", self.even)
                check("every line is there", self.read)
                check("a move says that it waits for room", self.room)
        finally:
            self.cluster.close(self.report.failed())

    def call(self, verb, status=0):
        return run([self.cluster.binary, *verb.split(), "-b", self.cluster.bootstrap],
                   status=status, timeout=180)

    def plans(self):
        return {p["plan"]: p for p in json.loads(self.call("plan list -o json"))}

    def replicas(self, node):
        rows = json.loads(self.call("node list -o json"))
        return next(r["replicas"] for r in rows if r["node"] == node)

    def start(self):
        self.cluster.start()
        self.call("topic create big -p 8 -r 3")
        lines = os.path.join(self.cluster.data, "lines")
        with open(lines, "wb") as f:
            for i in range(LINES):
                f.write(b"%08d" % i + os.urandom(WIDTH // 2).hex().encode() + b"\n")
        self.call("produce big -l %s" % lines)
        self.call("cluster health --until-healthy --wait 60")
        expect(self.plans() == {}, repr(self.plans()))

    def seconds_told(self, verb):
        told = subprocess.run(
            [self.cluster.binary, *verb.split(), "--dry-run", "-b", self.cluster.bootstrap],
            capture_output=True, text=True, timeout=60).stderr
        found = re.search(r"about (\d+):(\d\d) at", told)
        expect(found, told)
        return int(found[1]) * 60 + int(found[2])

    def dry_run(self):
        """Brokers receive side by side: who gets most decides."""
        rows = json.loads(self.call("node drain 2 --data --dry-run -o json"))
        most = max(sum(r["left"] for r in rows if node in r["to"] and node not in r["from"])
                   for node in (1, 3, 4))
        self.call("plan limit 100KB")
        seconds = self.seconds_told("node drain 2 --data")
        expect(abs(seconds - most / 100000) <= 2, "%d s for %d bytes" % (seconds, most))
        self.call("plan limit auto")
        expect(self.seconds_told("partition move big --off 2") <= 2, "not at the first rate")

    def two_replicas(self):
        verb = "topic create pair -r 2 --dry-run -b " + self.cluster.bootstrap
        done = subprocess.run([self.cluster.binary, *verb.split()], capture_output=True)
        expect(done.returncode == 0 and b"tolerate no failure" in done.stderr, repr(done))

    def pause(self):
        self.call("plan pause --dry-run")
        self.call("plan pause")
        self.call("node drain 2 --data --no-wait")
        plan = self.plans()["drain-2"]
        expect((plan["state"], plan["moving"], plan["rate"]) == ("paused", 0, 0), repr(plan))
        expect(plan["bytes"] >= plan["partitions"] * LINES * WIDTH // 16, repr(plan))

    def pause_young(self):
        self.call("topic create young -p 1 -r 1")
        self.call("produce young -l " + __file__)
        (had,) = json.loads(self.call("topic describe young -o json"))["partitions"][0]["replicas"]
        self.call("partition move young --to %d --wait 3" % (4 if had == 3 else 3), TIMED_OUT)
        self.call("topic delete young --yes")

    def limit(self):
        self.call("plan limit 5xx", USAGE)
        self.call("plan limit 300KB")
        self.call("plan resume")
        seen = []

        def is_told():
            seen.append(self.plans()["drain-2"])
            return seen[-1]["rate"] > 0 and (seen[-1]["seconds"] or 0) > 0

        until(is_told, lambda: repr(seen[-1]))
        plan = seen[-1]
        self.call("plan limit 10KB")  # something is left to be taken back
        self.call("cluster health")  # who is on its way is not missed
        # three brokers receive, each has some ranges at once to begin with
        expect(plan["rate"] < 12000000, repr(plan))
        rows = json.loads(self.call("plan show drain-2 -o json"))["rows"]
        expect(0 < len(rows) <= plan["partitions"] and rows[0]["topic"] == "big", repr(rows))

    def cancel(self):
        self.call("plan cancel drain-3", NOT_FOUND)
        self.call("plan cancel drain-2 --dry-run")
        expect("drain-2" in self.plans(), repr(self.plans()))
        back = json.loads(self.call("plan cancel drain-2 -o json"))
        self.call("plan limit auto")
        until(lambda: self.plans() == {}, lambda: repr(self.plans()))
        comes_to(lambda: json.loads(self.call("topic describe big -o json"))["partitions"],
                 lambda told: all(sorted(told[row["partition"]]["replicas"]) == sorted(row["from"])
                                  for row in back), LEARNT_S)

    def cordon(self):
        own = self.cluster.path(3, "data")
        self.call("config set --node 3 cordoned.log.dirs=%s,/nope" % own, status=1)
        self.call("config set --node 3 cordoned.log.dirs=" + own)
        self.call("plan pause")
        for verb in ("node drain 3 --data --no-wait", "plan cancel drain-3",
                     "node remove 3 --yes --no-wait", "node drain 3 --leaders --no-wait",
                     "node undrain 3"):
            self.call(verb)
            told = json.loads(self.call("config get --node 3 cordoned.log.dirs -o json"))
            expect(told[0]["value"] == own, "%s: %r" % (verb, told))
        self.call("config set --node 3 cordoned.log.dirs=")
        self.call("plan resume")

    def crowd(self):
        """More moves than a broker takes transfers; then it falls behind in another topic."""
        c, lines = self.cluster, os.path.join(self.cluster.data, "lines")
        self.call("topic create many -p 70 -r 1")
        self.call("topic create behind -p 1 -r 3")
        self.call("partition move many --to 1 --wait 60")
        self.call("partition move behind --to 1,2,3 --wait 60")
        for partition in range(70):
            self.call(f"produce many -p {partition} -l {__file__}")
        c.end(1, signal.SIGTERM)  # so that they are in files only
        c.restart(1)
        self.call("cluster health --until-healthy --wait 60")
        self.call("plan limit 1KB")
        self.call("partition move many --to 3 --no-wait")
        until(lambda: self.transfers(3) >= 48, lambda: "%d transfers" % self.transfers(3))
        c.kill(3, signal.SIGSTOP)
        try:
            for _ in range(2):
                run([c.binary, "produce", "behind", "-l", lines, "-b", f"127.0.0.1:{c.port}"])
        finally:
            c.kill(3, signal.SIGCONT)
        self.call("cluster health --until-healthy --wait 40")
        self.call("topic delete many --yes")
        self.call("topic delete behind --yes")
        self.call("plan limit auto")

    def transfers(self, node):
        text = self.cluster.whole_log(node)
        started, completed, cancelled = (
            text.count('msg="state transfer %s"' % event)
            for event in ("started", "completed", "cancelled"))
        return started - completed - cancelled

    def repair(self):
        self.call("config set broker.dead.after.ms=4000 cluster.upkeep=repair")
        self.cluster.end(4)
        died = time.monotonic()
        until(lambda: self.replicas(4) == 0, lambda: repr(self.plans()))
        expect(time.monotonic() - died >= 4, "it was not dead yet")

    def even(self):
        self.cluster.restart(4)
        self.call("config set cluster.upkeep=auto")
        until(lambda: self.replicas(4) >= 6, lambda: repr(self.plans()), 90)
        until(lambda: self.plans() == {}, lambda: repr(self.plans()))
        self.call("cluster health --until-healthy --wait 60")

    def read(self):
        lines = self.call("consume big -e").split()
        expect(sorted(int(line[:8]) for line in lines) == list(range(LINES)),
               "%d lines" % len(lines))

    def room(self):
        """On two brokers of their own, of which the second has a small disk."""
        first, top = self.cluster, tempfile.mkdtemp(prefix="flotilla-room-")
        small = os.path.join(top, "broker-2")
        os.mkdir(small)
        mount = ["mount", "-t", "tmpfs", "-o", "size=100m", "none", small]
        if subprocess.run(mount, stderr=subprocess.DEVNULL).returncode != 0:
            shutil.rmtree(top)
            return "not tried: no tmpfs may be mounted here"
        self.cluster = Cluster(self.build, 2, free_ports(first.port + 20, 4), data=top)
        try:
            self.cluster.start()
            self.call("topic create large -p 1 -r 1")
            self.call("partition move large --to 1 --wait 60")
            for _ in range(4):
                self.call("produce large -l " + os.path.join(first.data, "lines"))
            self.call("partition move large --to 2 --no-wait")
            until(lambda: "broker 2 does not have enough free disk space" in
              (self.plans()["moves"]["waits"] or ""),
                  lambda: repr(self.plans()))
        finally:
            self.cluster.stop()
            self.cluster = first
            subprocess.run(["umount", small])
            shutil.rmtree(top, ignore_errors=True)
        return None
