"""What is to move is told as plans, which are paused, limited and taken back; and
what a dead broker had is made anew, where that is wanted."""
import glob
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time

from harness import LEARNT_S, capture, comes_to, expect, free_ports, run, until
from launcher import Cluster
from members import TOLERATE_FULL_DISK, TOLERATE_STALLS

NOT_FOUND, USAGE, TIMED_OUT = 3, 2, 124
LINES, WIDTH = 30000, 1000
CROWD_BYTES = 150000


class Plans:
    def __init__(self, report, build, port):
        self.report, self.build = report, build
        self.cluster = Cluster(build, 4, port, ["offsets.topic.replication.factor=3",
                                                TOLERATE_STALLS, TOLERATE_FULL_DISK])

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

    def plans(self):
        return {p["plan"]: p for p in self.cluster.ask("plan list")}

    def replicas(self, node):
        rows = self.cluster.ask("node list")
        return next(r["replicas"] for r in rows if r["node"] == node)

    def start(self):
        self.cluster.start()
        self.cluster.call("topic create big -p 8 -r 3")
        lines = os.path.join(self.cluster.data, "lines")
        with open(lines, "wb") as f:
            for i in range(LINES):
                f.write(b"%08d" % i + os.urandom(WIDTH // 2).hex().encode() + b"\n")
        self.cluster.call("produce big -l %s" % lines)
        self.cluster.call("cluster health --until-healthy --wait 60")
        expect(self.plans() == {}, repr(self.plans()))

    def seconds_told(self, verb):
        told = capture(self.cluster.command(verb + " --dry-run"), text=True).stderr
        found = re.search(r"about (\d+):(\d\d) at", told)
        expect(found, told)
        return int(found[1]) * 60 + int(found[2])

    def dry_run(self):
        """Brokers receive side by side: who gets most decides."""
        rows = self.cluster.ask("node drain 2 --data --dry-run")
        most = max(sum(r["left"] for r in rows if node in r["to"] and node not in r["from"])
                   for node in (1, 3, 4))
        self.cluster.call("plan limit 100KB")
        seconds = self.seconds_told("node drain 2 --data")
        expect(abs(seconds - most / 100000) <= 2, "%d s for %d bytes" % (seconds, most))
        self.cluster.call("plan limit auto")
        expect(self.seconds_told("partition move big --off 2") <= 2, "not at the first rate")

    def two_replicas(self):
        done = capture(self.cluster.command("topic create pair -r 2 --dry-run"))
        expect(done.returncode == 0 and b"tolerate no failure" in done.stderr, repr(done))

    def pause(self):
        self.cluster.call("plan pause --dry-run")
        self.cluster.call("plan pause")
        self.cluster.call("node drain 2 --data --no-wait")
        plan = comes_to(self.plans, lambda plans: "drain-2" in plans, LEARNT_S)["drain-2"]
        expect((plan["state"], plan["moving"], plan["rate"]) == ("paused", 0, 0), repr(plan))
        expect(plan["bytes"] >= plan["partitions"] * LINES * WIDTH // 16, repr(plan))

    def pause_young(self):
        self.cluster.call("topic create young -p 1 -r 1")
        self.cluster.call("produce young -l " + __file__)
        (had,) = self.cluster.ask("topic describe young")["partitions"][0]["replicas"]
        other = 4 if had == 3 else 3
        self.cluster.call("partition move young --to %d --wait 10" % other, TIMED_OUT)
        self.cluster.call("topic delete young --yes")

    def limit(self):
        self.cluster.call("plan limit 5xx", USAGE)
        self.cluster.call("plan limit 300KB")
        self.cluster.call("plan resume")
        seen = []

        def is_told():
            seen.append(self.plans()["drain-2"])
            return seen[-1]["rate"] > 0 and (seen[-1]["seconds"] or 0) > 0

        until(is_told, lambda: repr(seen[-1]))
        plan = seen[-1]
        self.cluster.call("plan limit 10KB")  # something is left to be taken back
        self.cluster.call("cluster health")  # who is on its way is not missed
        # three brokers receive, each has some ranges at once to begin with
        expect(plan["rate"] < 12000000, repr(plan))
        rows = self.cluster.ask("plan show drain-2")["rows"]
        expect(0 < len(rows) <= plan["partitions"] and rows[0]["topic"] == "big", repr(rows))

    def cancel(self):
        self.cluster.call("plan cancel drain-3", NOT_FOUND)
        self.cluster.call("plan cancel drain-2 --dry-run")
        expect("drain-2" in self.plans(), repr(self.plans()))
        back = self.cluster.ask("plan cancel drain-2")
        self.cluster.call("plan limit auto")
        until(lambda: self.plans() == {}, lambda: repr(self.plans()))
        comes_to(lambda: self.cluster.ask("topic describe big")["partitions"],
                 lambda told: all(sorted(told[row["partition"]]["replicas"]) == sorted(row["from"])
                                  for row in back), LEARNT_S)

    def cordon(self):
        own = self.cluster.path(3, "data")
        self.cluster.call("config set --node 3 cordoned.log.dirs=%s,/nope" % own, status=1)
        self.cluster.call("config set --node 3 cordoned.log.dirs=" + own)
        self.cluster.call("plan pause")
        for verb in ("node drain 3 --data --no-wait", "plan cancel drain-3",
                     "node remove 3 --yes --no-wait", "node drain 3 --leaders --no-wait",
                     "node undrain 3"):
            self.cluster.call(verb)
            told = self.cluster.ask("config get --node 3 cordoned.log.dirs")
            expect(told[0]["value"] == own, "%s: %r" % (verb, told))
        self.cluster.call("config set --node 3 cordoned.log.dirs=")
        self.cluster.call("plan resume")

    def crowd(self):
        """More moves than a broker takes transfers; then it falls behind in another topic."""
        c, lines = self.cluster, os.path.join(self.cluster.data, "lines")
        self.cluster.call("topic create many -p 70 -r 1")
        self.cluster.call("topic create behind -p 1 -r 3")
        self.cluster.call("partition move many --to 1 --wait 60")
        self.cluster.call("partition move behind --to 1,2,3 --wait 60")
        large = os.path.join(self.cluster.data, "large")  # more small transfers would fit
        with open(large, "w", encoding="ascii") as file:
            file.write("x" * CROWD_BYTES + "\n")
        for partition in range(70):
            self.cluster.call(f"produce many -p {partition} -l {large}")
        comes_to(self.flushed_crowd, lambda count: count == 70)  # a stop may leave some in the WAL
        c.end(1, signal.SIGTERM)  # so that they are in files only
        c.restart(1)
        self.cluster.call("cluster health --until-healthy --wait 60")
        self.cluster.call("plan limit 1KB")
        self.cluster.call("partition move many --to 3 --no-wait")
        comes_to(lambda: self.transfers(3), lambda running: len(running) >= 48)
        c.kill(3, signal.SIGSTOP)
        try:
            for _ in range(2):
                run([c.binary, "produce", "behind", "-l", lines, "-b", f"127.0.0.1:{c.port}"])
        finally:
            c.kill(3, signal.SIGCONT)
        self.cluster.call("cluster health --until-healthy --wait 40")
        self.cluster.call("topic delete many --yes")
        self.cluster.call("topic delete behind --yes")
        self.cluster.call("plan limit auto")

    def flushed_crowd(self):
        """The partitions of `many` whose record is in a segment."""
        segments = glob.glob(self.cluster.path(1, "data/partitions/many-*/*.log"))
        return sum(os.path.getsize(path) >= CROWD_BYTES for path in segments)

    def transfers(self, node):
        """Those in progress. A small one logs its cancellation, but not its start."""
        events = re.findall(r'"state transfer (started|completed|cancelled)" (topic=\S+ \S+)',
                            self.cluster.whole_log(node))
        last = {replica: event for event, replica in events}
        return [replica for replica, event in last.items() if event == "started"]

    def repair(self):
        self.cluster.call("config set broker.dead.after.ms=4000 cluster.upkeep=repair")
        died = time.monotonic()
        self.cluster.end(4)
        until(lambda: self.replicas(4) == 0, lambda: repr(self.plans()))
        expect(time.monotonic() - died >= 4, "it was not dead yet")

    def even(self):
        self.cluster.restart(4)
        self.cluster.call("config set cluster.upkeep=auto")
        until(lambda: self.replicas(4) >= 6, lambda: repr(self.plans()), 90)
        until(lambda: self.plans() == {}, lambda: repr(self.plans()))
        self.cluster.call("cluster health --until-healthy --wait 60")

    def read(self):
        lines = self.cluster.call("consume big -e").split()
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
            self.cluster.call("topic create large -p 1 -r 1")
            self.cluster.call("partition move large --to 1 --wait 60")
            for _ in range(4):
                self.cluster.call("produce large -l " + os.path.join(first.data, "lines"))
            self.cluster.call("partition move large --to 2 --no-wait")
            until(lambda: "broker 2 does not have enough free disk space" in
              (self.plans()["moves"]["waits"] or ""),
                  lambda: repr(self.plans()))
        finally:
            self.cluster.stop()
            self.cluster = first
            subprocess.run(["umount", small])
            shutil.rmtree(top, ignore_errors=True)
        return None
