"""Five brokers, of which some stand still or are killed: each tells the same, and
the tool leaves nothing out in silence."""
import contextlib
import json
import os
import signal
import subprocess
import time

import messages
from harness import LEARNT_S, Lines, capture, comes_to, expect, run, until
from launcher import Cluster

PARTLY, TIMED_OUT = 5, 124
LEADER_NOT_AVAILABLE = 5
WAIT = 60
SOON_S = 15  # far less than WAIT, and than the session of a member
GROUPS = ["g%d" % i for i in range(12)]
# by topic its brokers; the first leads, 4 and 5 are killed
PLACES = {"two": "1,4", "three": "1,4,5", "four": "1,2,4,5", "kept": "1,2,4"}


class Outages:
    def __init__(self, report, build, port):
        self.report = report
        self.cluster = Cluster(build, 5, port, [
            "group.initial.rebalance.delay.ms=0", "auto.create.topics.enable=false",
            "offsets.topic.num.partitions=10", "transaction.state.log.num.partitions=10"])
        self.apis = messages.load()

    def all(self):
        self.report.suite("outages")
        check = self.report.check
        try:
            if check("start", self.start):
                check("a topic that is made anew is read from its beginning", self.anew)
                check("and so by a member, who commits that", self.anew_member)
                check("who ends before it has noticed says so", self.anew_counted)
                check("a member leaves at SIGHUP", self.leaves, signal.SIGHUP)
                check("a member leaves at the two signals of `timeout`", self.leaves,
                      signal.SIGTERM)
                check("a broker that stands still is passed over", self.frozen)
                check("groups are listed just after a broker has ended", self.just_after)
                check("a member that gives up leaves", self.gives_up)
                check("and ends well with records that it has not printed", self.uncommitted)
                check("no broker names a leader that has no majority", self.unled)
                check("lists say that they are partial", self.partial)
                check("force-recover --dry-run says what would come of it", self.foreseen)
                check("leaders are back with the majority", self.back)
                check("the tool sees a lost majority where no controller is left", self.minority)
        finally:
            self.cluster.close()

    def args(self, verb, node=None):
        at = "127.0.0.1:%d" % (self.cluster.port + node - 1) if node else self.cluster.bootstrap
        return [self.cluster.binary, *verb.split(), "-b", at]

    def call(self, verb, node=None, **more):
        return run(self.args(verb, node), **more)

    def rows(self, verb, node=None, status=0):
        return json.loads(self.call(verb + " -o json", node, status=status))

    def soon(self, verb, status=0):
        begun = time.monotonic()
        done = capture(self.args("%s --wait %d" % (verb, WAIT)), text=True, timeout=2 * WAIT)
        seconds = time.monotonic() - begun
        expect(done.returncode == status and seconds < SOON_S, "%.1f s: %r" % (seconds, done))
        return done

    def ask(self, node, *request):
        c = messages.Connection("127.0.0.1", self.cluster.port + node - 1, self.apis)
        with contextlib.closing(c):
            return c.ask(*request)

    def healthy(self):
        for node in range(1, self.cluster.n + 1):
            self.call("cluster health --until-healthy --wait 60", node, timeout=90)

    def start(self):
        self.cluster.start()
        for topic, nodes in PLACES.items():
            self.call("topic create %s -p 1" % topic)
            self.call("partition move %s --to %s --wait 60" % (topic, nodes))
        self.call("produce kept", stdin=b"a\n")
        for group in GROUPS:
            self.call("group reset-offsets %s --topic kept --to beginning --yes" % group)
        self.ask(1, "find_coordinator", 3, {"key": "t", "key_type": 1})
        for topic in ("__consumer_offsets/0", "__transaction_state/0"):
            comes_to(lambda t=topic: self.call("partition describe " + t, status=None), bool)
            self.call("partition move %s --to 1,4,5 --wait 60" % topic)
        self.healthy()

    # ---- consume

    @contextlib.contextmanager
    def reader(self, verb):
        with subprocess.Popen(self.args("consume " + verb), stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE) as child:
            try:
                yield child, Lines(child.stdout)
            finally:
                child.kill()

    def fill(self, topic, values):
        self.call("topic create %s -p 1" % topic)
        self.call("produce " + topic, stdin="".join(v + "\n" for v in values).encode())

    def make_anew(self, child, topic, values):
        """The reader finds it made and filled."""
        child.send_signal(signal.SIGSTOP)
        self.call("topic delete %s --yes" % topic)
        self.fill(topic, values)
        child.send_signal(signal.SIGCONT)

    def follows(self, topic, child, lines):
        """More records than the old one had, then fewer."""
        expect([lines.next(30), lines.next(30)] == ["x", "y"], "not the old records")
        for values in (["a", "b", "c", "d"], ["e"]):
            self.make_anew(child, topic, values)
            got = []
            while got[-len(values):] != values:
                got.append(lines.next(SOON_S))
                expect(got[-1] is not None, "%r, not %r" % (got, values))

    def anew(self):
        self.fill("anew", "xy")
        with self.reader("anew") as (child, lines):
            self.follows("anew", child, lines)
            expect("recreated" in Lines(child.stderr).next(SOON_S), "nothing was said")

    def anew_member(self):
        self.fill("shared", "xy")
        with self.reader("shared -g anew") as (child, lines):
            self.follows("shared", child, lines)
            comes_to(lambda: self.rows("group describe anew")["offsets"],
                     lambda rows: [r["committed"] for r in rows] == [1], SOON_S)

    def anew_counted(self):
        for end in ("count", "until"):
            self.fill(end, "xy")
            with self.reader("%s --%s 3" % (end, end)) as (child, lines):
                expect([lines.next(30), lines.next(30)] == ["x", "y"], "not the old records")
                self.make_anew(child, end, "abcd")
                told = lines.next(30), child.wait(30)
                expect(told == ("a", 0) or told[1] == 1, repr(told))
                expect(b"recreated" in child.stderr.read(), "nothing was said")

    def is_empty(self, group):
        comes_to(lambda: self.rows("group describe " + group)["members"], lambda m: not m, LEARNT_S)

    def leaves(self, signo):
        group = "leaves-%d" % signo
        with self.reader("kept -g " + group) as (child, lines):
            expect(lines.next(30) == "a", "nothing was read")
            begun = time.monotonic()
            child.send_signal(signo)
            until(lambda: child.poll() is not None or not is_pending(child.pid),
                  lambda: "the signal is not taken", pause=0)
            if time.monotonic() - begun < 0.1:  # a later one means: at once
                child.send_signal(signo)
            status = child.wait(30)
        self.is_empty(group)
        expect(status == (-signo if signo == signal.SIGHUP else 0), "status %d" % status)

    def gives_up(self):
        """With broker 4 gone."""
        self.call("consume two -g patience --wait 8", status=TIMED_OUT)
        self.is_empty("patience")

    # ---- brokers

    def frozen(self):
        pid = self.cluster.kill(1, signal.SIGSTOP)
        try:
            for verb in ("group list", "node list", "txn list", "config get", "quota get",
                         "topic list", "cluster status", "partition moves", "group describe g1"):
                self.soon(verb)
        finally:
            os.kill(pid, signal.SIGCONT)
            self.healthy()

    def listed(self, done):
        return {row["group"] for row in json.loads(done.stdout)} & set(GROUPS)

    def lead_at_first(self, topic):
        move = self.args("partition transfer-leader %s/0 --to 1" % topic)
        comes_to(lambda: subprocess.run(move, capture_output=True, check=False),
                 lambda done: done.returncode == 0)

    def just_after(self):
        for topic in PLACES:
            self.lead_at_first(topic)
        self.cluster.kill(4)
        expect(self.listed(self.soon("group list -o json")) == set(GROUPS), "some are missing")

    def leaders(self, node):
        told = self.ask(node, "metadata", 7, {"topics": [{"name": t} for t in PLACES]})
        return {t["name"]: (t["partitions"][0]["leader_id"] >= 0, t["partitions"][0]["error_code"])
                for t in told["topics"]}

    def uncommitted(self):
        """Broker 5 takes the majority of the group's offsets with it, not that of the topic."""
        with self.reader("kept -g late0 --wait 5") as (child, lines):
            expect(lines.next(30) == "a", "nothing was read")
            self.cluster.end(5)

            def is_over():
                self.call("produce kept", stdin=b"b\n")
                return child.poll() is not None
            until(is_over, lambda: "it goes on")
            expect(child.returncode == TIMED_OUT, repr((child.returncode, child.stderr.read())))

    def unled(self):
        wanted = dict.fromkeys(PLACES, (False, LEADER_NOT_AVAILABLE)) | {"kept": (True, 0)}
        comes_to(lambda: [self.leaders(n) for n in (1, 2, 3)], lambda told: told == [wanted] * 3,
                 LEARNT_S)
        comes_to(lambda: [self.rows("cluster health", n, 1)["reasons"] for n in (1, 2, 3)],
                 lambda told: told == [told[0]] * 3, SOON_S)

    def partial(self):
        for verb in ("txn list", "group list -o json"):
            done = self.soon(verb, PARTLY)
            expect("is incomplete" in done.stderr, done.stderr)
        missing = set(GROUPS) - self.listed(done)
        expect(missing and self.listed(done), done.stdout)
        self.soon("group delete %s --dry-run" % min(missing), TIMED_OUT)

    def foreseen(self):
        rows = comes_to(
            lambda: self.rows("partition force-recover kept three --dry-run"),
            lambda rows: [r["state"] for r in rows] == ["has a leader", "would be refused"], SOON_S)
        expect("node replace-disk 4" in rows[1]["why"], repr(rows))

    def back(self):
        self.cluster.restart(4)
        wanted = dict.fromkeys(PLACES, (True, 0))
        comes_to(lambda: self.leaders(1), lambda told: told == wanted)
        comes_to(lambda: [self.leaders(n) for n in (2, 3)], lambda told: told == [wanted] * 2,
                 LEARNT_S)
        expect(self.listed(self.soon("group list -o json")) == set(GROUPS), "some are missing")

    def minority(self):
        self.lead_at_first("kept")
        comes_to(lambda: self.rows("topic describe kept", 3)["partitions"][0]["leader"],
                 lambda leader: leader == 1)
        for node, pid in [(node, self.cluster.kill(node)) for node in (2, 4)]:
            self.cluster.wait_dead(node, pid)
        comes_to(lambda: self.rows("topic describe kept", 3)["partitions"][0]["leader"],
                 lambda leader: leader == -1, SOON_S)


def is_pending(pid):
    """A signal that is sent again meanwhile comes only once."""
    with open("/proc/%d/status" % pid, encoding="ascii") as f:
        return any(line.startswith("ShdPnd:") and int(line.split()[1], 16) for line in f)
