"""--wait is kept: what the tool does when brokers do not answer."""
import contextlib
import json
import socket
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import messages
from delayed_end import NAME, Client
from harness import LEARNT_S, capture, comes_to, expect, run, until
from launcher import Cluster

WAIT = 3
# beyond --wait, on a machine that does other things
GRACE = 4

# what a broker alone cannot answer
MAJORITY = """topic create new
topic delete orders --yes
topic add-partitions orders --by 1
config set -t orders retention.ms=50000
produce orders
consume orders -e
consume orders -n 10
consume orders -g other -e
topic trim orders --before 1 --yes
group describe billing
group reset-offsets billing --to beginning --topic orders --yes
group delete billing --yes
bench produce orders -n 300000
bench consume orders
bench latency orders"""


class Waits:
    def __init__(self, report, build, port):
        self.report = report
        self.build = build
        self.cluster = Cluster(build, 3, port,
                               ["group.initial.rebalance.delay.ms=0",
                                "auto.create.topics.enable=false"])
        self.flotilla = self.cluster.binary

    def all(self):
        self.report.suite("waits")
        check = self.report.check
        check("nobody there, nobody answering: told by --wait", self.nobody)
        check("an address that is none", self.no_address)
        try:
            if check("start", self.start):
                check("a topic that there is not, and that nobody makes",
                      self.no_topic)
                check("an open transaction that ends reading is told of", self.held_back)
                check("what has a leader is trimmed, whatever has none",
                      self.trims)
                check("what is below min.insync.replicas is told of", self.min_isr)
                check("no majority: every verb ends by --wait, and says so",
                      self.minority)
                check("no majority: the dead are not listed as up", self.dead_majority)
                check("no majority: nor are they in sync, or lead", self.dead_replicas)
        finally:
            self.cluster.close()
        check("a setting that lets nobody in any more is read back", self.shut_out)

    def start(self):
        self.cluster.start()
        at = ["-b", self.cluster.bootstrap]
        run([self.flotilla, "topic", "create", "orders", "-p", "3"] + at)
        run([self.flotilla, "produce", "orders"] + at, stdin=b"a\nb\n")
        for name, wanted in (("strict", 3), ("lax", 2)):
            run([self.flotilla, "topic", "create", name, "-p", "2", "-c",
                 "min.insync.replicas=%d" % wanted] + at)
        run([self.flotilla, "consume", "orders", "-g", "billing", "-e"] + at)

    def ends(self, verb, address, status, *words):
        """It ends in time, with this status and one sentence that has the
        words (others may have told that it goes on)."""
        begun = time.monotonic()
        done = capture([self.flotilla] + verb.split() + ["-b", address, "--wait", str(WAIT)],
                       input=b"x\n")
        seconds = time.monotonic() - begun
        text = done.stderr.decode()
        expect(done.returncode == status, "%s: status %d: %s" % (
            verb, done.returncode, text))
        expect(seconds < WAIT + GRACE, "%s: %.1f s" % (verb, seconds))
        last = text.strip().split("\n")[-1]
        for word in words:
            expect(word in last, "%s: no %r in %s" % (verb, word, last))

    def each(self, calls):
        with ThreadPoolExecutor(4) as pool:
            for result in [pool.submit(self.ends, *c) for c in calls]:
                result.result()

    def nobody(self):
        verbs = ("topic list", "config get -a", "produce orders",
                 "consume orders -e", "cluster health", "cluster balance",
                 "node list", "partition moves", "txn list", "txn abort a --yes")
        with socket.socket() as mute:
            mute.bind(("127.0.0.1", 0))
            mute.listen(1024)  # room for all that the verbs try
            silent = "127.0.0.1:%d" % mute.getsockname()[1]
            self.each([(v, silent, 1, "No broker responds", "sent no response")
                       for v in verbs] +
                      [(v, "127.0.0.1:1", 1, "Connection refused",
                        "Check that the broker is running.") for v in verbs])

    def no_address(self):
        for address in ("localhost:99999", "localhost:9092,other:x", ":9092"):
            done = capture([self.flotilla, "topic", "list", "-b", address])
            expect(done.returncode == 2 and b"Invalid broker address" in
                   done.stderr, done.stderr)

    def no_topic(self):
        self.each([(v + " nosuch", self.cluster.bootstrap, 3, "Topic nosuch does not exist")
                   for v in ("produce", "consume", "bench produce", "bench consume",
                             "bench latency", "topic describe")])

    def held_back(self):
        def consume(*more):
            done = capture([self.flotilla, "consume", NAME, *more] + at, text=True)
            expect(done.returncode == 0, "%r: %s" % (more, done.stderr))
            return done.stdout.split(), done.stderr

        def stops(records, offset, *more):
            out, err = consume(*more)
            expect(out == records and "open transaction" in err and "read_uncommitted" in err
                   and "offset %d in partition 0 of %s" % (offset, NAME) in err,
                   repr((more, out, err)))
        at = ["-b", self.cluster.bootstrap]
        run([self.flotilla, "topic", "create", NAME, "-p", "1"] + at)
        with contextlib.closing(Client(self.cluster)) as c:
            c.ask("find_coordinator", 3, {"key": NAME, "key_type": 1})
            told = c.ask("init_producer_id", 4, {"transactional_id": NAME,
                                                 "transaction_timeout_ms": 600000})
            me = {"transactional_id": NAME, "producer_id": told["producer_id"],
                  "producer_epoch": told["producer_epoch"]}
            c.write(me, 0)
            stops([], 0, "-e")
            c.ask("end_txn", 3, dict(me, committed=True))
            c.write(me, 1)  # behind the marker
            run([self.flotilla, "produce", NAME] + at, stdin=b"behind\n")
            for more in (["-e"], ["-u", "end"], ["-e", "-u", "9"], ["-e", "-g", "held"]):
                stops(["0"], 2, *more)
            for more in (["-e", "-n", "1"], ["-e", "-u", "2"]):
                expect(consume(*more) == (["0"], ""), repr(more))
            everything = (["0", "1", "behind"], "")
            expect(consume("-e", "-X", "isolation.level=read_uncommitted") == everything,
                   "the advice is wrong")
            self.ends_are(4, at)
            stops(["0"], 2, "-e", "-o", "-1")
            stops([], 2, "-e", "-o", "3", "-p", "0")
            self.waits_behind(at)
            c.ask("end_txn", 3, dict(me, committed=True))
            comes_to(lambda: consume("-e"), lambda got: got == everything)
            for sequence in (2, 3, 4):
                c.write(me, sequence)
                c.ask("end_txn", 3, dict(me, committed=False))
        for more, last in ((["-o", "-1", "-e"], ["behind"]), (["-o", "-1", "-n", "1"], ["behind"]),
                           (["-o", "-2", "-e"], ["1", "behind"]), (["-u", "-1"], ["0", "1"]),
                           (["-o", "-4", "-e"], everything[0])):
            got = consume(*more)[0]
            expect(got == last, "the last records: %r" % ((more, got),))
        with contextlib.closing(Client(self.cluster)) as c:
            c.write(me, 5)
            run([self.flotilla, "bench", "latency", NAME, "-n", "5", "--wait", "10"] + at)
            c.ask("end_txn", 3, dict(me, committed=False))

    def waits_behind(self, at):
        """Who begins behind an open transaction has no broker to blame."""
        run([self.flotilla, "group", "reset-offsets", "held", "--to", "end", "-y"] + at)
        done = subprocess.run([self.flotilla, "consume", NAME, "-g", "held", "--idle", "1",
                               "--wait", "10"] + at, capture_output=True, text=True, timeout=60)
        expect("No new record arrived" in done.stderr, done.stderr)

    def ends_are(self, end, at):
        """For whoever does not read, an open transaction is no end."""
        def told(line):
            return json.loads(run([self.flotilla, *line.split(), "-o", "json"] + at))
        ends = [told("topic describe " + NAME)["partitions"][0]["end"],
                told("topic trim --before end --dry-run " + NAME)[0]["start"],
                told("group reset-offsets held --to end --dry-run")[0]["after"],
                told("group reset-offsets held --shift-by 9 --dry-run")[0]["after"]]
        expect(ends == [end] * 4, repr(ends))

    def trims(self):
        at = ["-b", self.cluster.bootstrap]
        run([self.flotilla, "topic", "create", "alone", "-p", "3", "-r", "1"] + at)
        for p in "012":
            run([self.flotilla, "produce", "alone", "-p", p] + at, stdin=b"a\nb\n")
        self.cluster.end(3)
        out = run([self.flotilla, "topic", "trim", "alone", "--before", "end", "--yes",
                   "-o", "json", "--wait", str(WAIT)] + at, status=5)
        rows = json.loads(out)
        expect([(r["before"], r["start"]) for r in rows] == [(0, 2)] * 2, repr(rows))

    def min_isr(self):
        """With broker 3 gone."""
        at = ["-b", self.cluster.bootstrap]
        told = {}

        def seen():
            told.update(json.loads(run([self.flotilla, "cluster", "health", "-o", "json"] + at,
                                       status=None)))
            return told["under_min_isr"] == 2
        until(seen, lambda: repr(told))
        expect("2 partitions below min.insync.replicas, so acks=all writes are rejected: "
               "strict/0, strict/1" in told["reasons"], repr(told))
        comes_to(lambda: run([self.flotilla, "cluster", "status"] + at),
                 lambda out: b", 2 below min.insync.replicas\n" in out, LEARNT_S)

    def minority(self):
        self.cluster.end(2)
        one = "127.0.0.1:%d" % self.cluster.port
        self.each([(v, one, 124, "within %d s" % WAIT, "a broker responds at",
                    "cluster health") for v in MAJORITY.split("\n")])
        self.ends("config get -n 2", one, 1, "No response from broker 2")

    def dead_majority(self):
        """Nobody is left to declare the last of them down."""
        def states(*verb):
            told = json.loads(run([self.flotilla, *verb, "-o", "json",
                                   "-b", self.cluster.bootstrap]))
            rows = told if isinstance(told, list) else told["brokers"]
            return sorted(row["state"] for row in rows)
        for verb in ("node", "list"), ("cluster", "status"):
            until(lambda verb=verb: states(*verb) == ["down", "down", "up"],
                  lambda verb=verb: repr((verb, states(*verb))))

    def dead_replicas(self):
        def ask(verb, status=0):
            return json.loads(run([self.flotilla, *verb.split(), "-o", "json", "--wait", "8",
                                   "-b", self.cluster.bootstrap], status=status))
        rows = ask("topic describe orders")["partitions"]
        expect(all(set(r["in_sync"]) <= {1} and r["leader"] in (1, -1) for r in rows), repr(rows))
        rows = [r for r in ask("topic list") if r["topic"] == "orders"]
        expect(rows[0]["under_replicated"] == 3, repr(rows))
        rows = ask("partition describe orders/0")
        expect({r["node"] for r in rows if r["state"] == "down"} == {2, 3}, repr(rows))
        for told in ask("cluster status"), ask("cluster health", 1):
            # but for the one partition that broker 1 has alone
            expect(told["under_replicated"] == told["partitions"] - 1, repr(told))
            expect(told["controller"] == -1, repr(told))
            expect([b["node"] for b in told["brokers"] if b["state"] == "up"] == [1], repr(told))

    def shut_out(self):
        """Others of this address have all connections that are allowed then."""
        one = Cluster(self.build, 1, self.cluster.port + 10)
        try:
            one.start()
            with contextlib.ExitStack() as held:
                for _ in range(3):
                    c = messages.Connection("127.0.0.1", one.port, messages.load())
                    held.callback(c.close)
                    c.ask("api_versions", 0, {})
                rows = json.loads(run([self.flotilla, "config", "set", "max.connections.per.ip=3",
                                       "-o", "json", "--wait", "10", "-b", one.bootstrap]))
            expect([r["after"] for r in rows] == ["3"], repr(rows))
            run([self.flotilla, "config", "set", "-u", "max.connections.per.ip",
                 "-b", one.bootstrap])
        finally:
            one.close()
