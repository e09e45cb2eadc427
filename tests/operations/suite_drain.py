"""Brokers are drained, removed and let back while a foreign client writes: five
brokers of their own, kcat's idempotent producer, and every line read back once,
in order within its partition."""
import json
import os
import signal
import subprocess
import threading

from harness import LEARNT_S, capture, comes_to, die_with_parent, expect, run, until
from members import TOLERATE_FULL_DISK, TOLERATE_STALLS, Members

TOPIC = "orders"
REFUSED, NOT_FOUND, TIMED_OUT = 4, 3, 124


class Writer:
    """kcat, given numbered lines until it is told to stop."""

    def __init__(self, bootstrap):
        self.n = 0
        self.stopping = threading.Event()
        self.process = subprocess.Popen(
            ["kcat", "-P", "-b", bootstrap, "-t", TOPIC, "-X", "acks=all", "-X",
             "enable.idempotence=true", "-X", "linger.ms=20"],
            stdin=subprocess.PIPE, stderr=subprocess.PIPE, preexec_fn=die_with_parent)
        self.thread = threading.Thread(target=self.write, daemon=True)
        self.thread.start()

    def write(self):
        while not self.stopping.wait(0.005):
            self.process.stdin.write(b"%d\n" % self.n)
            self.process.stdin.flush()
            self.n += 1

    def stop(self):
        self.stopping.set()
        self.thread.join()
        _, err = self.process.communicate(timeout=60)
        expect(self.process.returncode == 0, "kcat: %r" % err)
        return self.n


class Drain:
    def __init__(self, report, build, port):
        self.report = report
        self.cluster = Members(build, 5, port, [TOLERATE_STALLS, TOLERATE_FULL_DISK])
        self.flotilla, self.refused = self.cluster.binary, self.cluster.refused
        self.nodes, self.replicas = self.cluster.nodes, self.cluster.replicas

    def all(self):
        self.report.suite("drain")
        check = self.report.check
        try:
            if check("start", self.start):
                check("a dry run changes nothing", self.dry_run)
                check("a broker loses its leaderships, and gets them back", self.leaders)
                check("leaderships that nobody can take are told", self.leaders_kept)
                check("a broker loses its replicas", self.drain)
                check("it is cordoned, and new topics are kept away", self.cordoned)
                check("one that runs is forgotten when it stops", self.remove_running)
                check("a dead one with an only copy is not removed", self.only_copy)
                check("a dead one is removed", self.remove_dead)
                check("it is told so, and may come back", self.back)
                check("a new broker joins", self.join)
                check("replicas and leaderships are made even", self.balance)
                check("a topic's leaders are spread over those it gets", self.spread)
                check("an empty disk in place of a lost one waits", self.wiped)
                check("a move says how much is left, and who keeps it waiting", self.moves)
                check("and gets new replicas when that is said", self.replaced)
                check("the old directory is refused", self.old_directory)
                check("every line is there once, in order", self.read)
        finally:
            self.cluster.close(self.report.failed())

    # ---- asking ----
    def call(self, verb, status=0, timeout=180, at=None):
        to = self.cluster.bootstrap if at is None else at
        return run([self.flotilla, *verb.split(), "-b", to], status=status, timeout=timeout)

    def replicas_become(self, topic, holds):
        """Verbs that wait watch one broker; `topic describe` asks any."""
        return comes_to(lambda: self.replicas(topic), holds, LEARNT_S)

    def nodes_become(self, holds):
        comes_to(self.nodes, holds, LEARNT_S)

    def health_becomes(self, reasons):
        status = 1 if reasons else 0
        comes_to(self.health, lambda told: told == (status, reasons), LEARNT_S)

    def health(self):
        done = capture(self.cluster.command("cluster health -o json"))
        return done.returncode, json.loads(done.stdout)["reasons"]

    def healthy(self):
        self.call("cluster health --until-healthy --wait 60")

    # ---- the story ----
    def start(self):
        self.cluster.start()
        self.call("topic create %s -p 12 -r 3" % TOPIC)
        self.writer = Writer(self.cluster.bootstrap)
        nodes = self.nodes()
        expect(sorted(nodes) == [1, 2, 3, 4, 5], repr(nodes))
        expect(all(n["state"] == "up" and n["bytes"] is not None for n in nodes.values()),
               repr(nodes))
        expect(sum(n["replicas"] for n in nodes.values()) >= 36, repr(nodes))

    def dry_run(self):
        before = self.replicas(TOPIC)
        rows = json.loads(self.call("node drain 2 --data --dry-run -o json"))
        expect(len(rows) == self.nodes()[2]["replicas"], repr(rows))
        expect(all(2 in r["from"] and 2 not in r["to"] for r in rows), repr(rows))
        expect(self.replicas(TOPIC) == before and self.nodes()[2]["state"] == "up",
               "something was changed")

    def leaders(self):
        held = self.nodes()[3]["replicas"]
        self.call("node drain 3 --wait 60")
        self.nodes_become(lambda nodes: (
            nodes[3]["leads"], nodes[3]["replicas"], nodes[3]["state"]) == (0, held, "drained"))
        self.healthy()
        self.call("node undrain 3")
        until(lambda: self.nodes()[3]["leads"] > 0, lambda: repr(self.nodes()[3]))
        self.refused("node drain 3 --for 10", 2, "a duration with a unit")
        told = json.loads(self.call("node drain 3 --for 15s --no-wait -o json"))
        expect(told[0]["drain"] == "leaders", repr(told))
        until(lambda: self.nodes()[3]["drain"] is None, lambda: repr(self.nodes()[3]))

    def leaders_kept(self):
        self.call("topic create kept -p 1 -r 1")
        node = self.replicas_become("kept", bool)[0][0]
        self.healthy()
        self.refused("node drain %d --leaders --wait 60" % node, 0,
                     "remains the leader of 1 of")
        self.call("node undrain %d" % node)
        self.call("topic delete kept --yes")

    def drain(self):
        told = json.loads(self.call("node drain 2 --data --wait 150 -o json"))
        expect(told[0]["replicas"] == 0 and told[0]["state"] == "drained", repr(told))
        held = self.replicas_become(TOPIC, lambda held: not any(2 in r for r in held))
        expect(all(len(set(r)) == 3 for r in held), "replicas are missing")
        self.healthy()

    def cordoned(self):
        expect(self.nodes()[2]["cordoned"], repr(self.nodes()[2]))
        self.call("topic create new -p 10 -r 3")
        expect(not any(2 in r for r in self.replicas("new")), repr(self.replicas("new")))
        self.refused("partition move new/0 --to 1,2,3", REFUSED, "cordoned")
        self.refused("topic create all -p 1 -r 5", 1, "not cordoned")

    def remove_running(self):
        self.refused("node remove 2 --yes --wait 10", TIMED_OUT, "Timed out waiting for broker 2")
        expect(self.nodes()[2]["drain"] == "remove", repr(self.nodes()[2]))
        watch = subprocess.Popen(
            [self.flotilla, "node", "remove", "2", "--yes", "--wait", "60", "-b",
             self.cluster.bootstrap], stderr=subprocess.PIPE)
        line = watch.stderr.readline().decode()
        expect("stop it" in line, line)
        self.cluster.end(2, signal.SIGTERM)
        _, err = watch.communicate(timeout=60)
        expect(watch.returncode == 0, "status %d, %r" % (watch.returncode, err))
        self.nodes_become(lambda nodes: 2 not in nodes)
        self.healthy()

    def only_copy(self):
        self.call("topic create one -p 4 -r 1")
        self.cluster.end(5)
        until(lambda: self.nodes()[5]["state"] == "down", lambda: repr(self.nodes()[5]))
        self.refused("node remove 5 --yes", REFUSED, "only replica")
        self.refused("node remove 5 --yes", REFUSED, "`flotilla topic delete one`")
        expect(self.nodes()[5]["drain"] is None, repr(self.nodes()[5]))
        self.call("topic delete one --yes")

    def remove_dead(self):
        self.call("node remove 5 --yes --wait 150")
        self.nodes_become(lambda nodes: sorted(nodes) == [1, 3, 4])
        self.replicas_become(TOPIC, lambda held: all(sorted(r) == [1, 3, 4] for r in held))
        self.healthy()

    def back(self):
        self.refused("node undrain 9", NOT_FOUND, "9")
        self.cluster.restart(5)
        status = self.cluster.started_by_hand[5].wait(60)
        expect(status == 1 and "node undrain 5" in self.cluster.log(5), "status %r" % status)
        self.call("node undrain 5")
        self.cluster.restart(5)
        until(lambda: self.nodes().get(5, {}).get("state") == "up", lambda: repr(self.nodes()))
        self.call("node drain 4 --data --wait 150")
        self.nodes_become(lambda nodes: nodes[5]["replicas"] > 0)

    def join(self):
        """With a single seed, and another id and directory than any before."""
        self.cluster.join(6, "seeds=" + self.cluster.seeds([1]))
        self.missed(6)
        self.call("topic create joined -p 5 -r 3")
        expect(any(6 in r for r in self.replicas("joined")), repr(self.replicas("joined")))

    def missed(self, node):
        """A broker without replicas is missed, too, unless it was drained."""
        self.healthy()
        self.cluster.end(node)
        until(lambda: self.nodes()[node]["state"] == "down", lambda: repr(self.nodes()))
        self.health_becomes(["broker %d is down" % node])
        self.call("node drain %d --data" % node)
        self.health_becomes([])
        self.call("node undrain %d" % node)
        self.cluster.restart(node)
        self.healthy()

    def balance(self):
        self.call("node undrain 4")
        rows = json.loads(self.call("cluster balance --dry-run -o json"))
        expect(rows and self.nodes()[4]["replicas"] == 0, repr(rows))
        self.call("cluster balance --wait 150")
        comes_to(lambda: json.loads(self.call("cluster balance --dry-run -o json")),
                 lambda moves: moves == [], LEARNT_S)

        def is_even(held):
            counts = [sum(n in r for r in held) for n in (1, 3, 4, 5, 6)]
            return max(counts) - min(counts) <= 1
        self.replicas_become(TOPIC, is_even)
        self.healthy()

    def wiped(self):
        self.refused("node replace-disk 3 --yes", REFUSED, "is running")
        self.refused("node replace-disk 3 --yes", REFUSED, "`flotilla partition move`")
        self.cluster.end(3)
        os.rename(self.cluster.path(3, "data"), self.cluster.path(3, "lost"))
        self.cluster.restart(3)
        self.cluster.wait_log(3, "flotilla node replace-disk 3")
        expect(self.cluster.started_by_hand[3].poll() is None, "it has ended")
        expect(self.nodes()[3]["state"] == "down", repr(self.nodes()[3]))

    def spread(self):
        self.call("partition move new --to 1,4,5 --wait 60")
        held = self.replicas_become("new", lambda held: all(sorted(r) == [1, 4, 5] for r in held))
        expect({r[0] for r in held} == {1, 4, 5}, repr(held))

    def moves(self):
        self.call("partition move new/0 --to 1,4,3 --no-wait")
        told = comes_to(lambda: json.loads(self.call("partition moves -o json")),
                        lambda rows: [(r["topic"], r["to"], r["waits"]) for r in rows] ==
                        [("new", [1, 4, 3], "broker 3 is down")], LEARNT_S)
        expect(told[0]["left"] == 0, repr(told))  # nothing was written there

    def in_sync(self, node):
        told = json.loads(self.call("topic describe %s -o json" % TOPIC))
        held = [p for p in told["partitions"] if node in p["replicas"]]
        return len(held), sum(node in p["in_sync"] for p in held)

    def replaced(self):
        before = self.replicas(TOPIC)
        held, synced = self.in_sync(3)
        expect(held > 0 and synced == 0, "%d of %d are in sync" % (synced, held))
        self.call("node replace-disk 3 --yes --wait 150")
        comes_to(lambda: self.in_sync(3), lambda told: told == (held, held), LEARNT_S)
        expect(self.replicas(TOPIC) == before, repr(self.replicas(TOPIC)))
        self.healthy()
        until(lambda: json.loads(self.call("partition moves -o json")) == [],
              lambda: self.call("partition moves"))
        self.replicas_become("new", lambda held: held[0] == [1, 4, 3])

    def old_directory(self):
        self.cluster.end(3)
        os.rename(self.cluster.path(3, "data"), self.cluster.path(3, "new"))
        os.rename(self.cluster.path(3, "lost"), self.cluster.path(3, "data"))
        self.cluster.restart(3)
        expect(self.cluster.started_by_hand[3].wait(60) == 1, self.cluster.log(3))
        expect("another data directory" in self.cluster.log(3), self.cluster.log(3))
        os.rename(self.cluster.path(3, "data"), self.cluster.path(3, "lost"))
        os.rename(self.cluster.path(3, "new"), self.cluster.path(3, "data"))
        self.cluster.restart(3)
        self.healthy()

    def read(self):
        n = self.writer.stop()
        out = run(["kcat", "-C", "-b", self.cluster.bootstrap, "-t", TOPIC, "-o", "beginning",
                   "-e", "-q", "-f", "%p %s\n"])
        lines = [tuple(map(int, line.split())) for line in out.splitlines()]
        for partition in {p for p, _ in lines}:
            numbers = [v for p, v in lines if p == partition]
            expect(numbers == sorted(numbers), "partition %d is out of order" % partition)
        expect(sorted(v for _, v in lines) == list(range(n)),
               "%d lines were written, %d read" % (n, len(lines)))
        return "%d lines" % n
