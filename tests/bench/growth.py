#!/usr/bin/env python3
"""A cluster changes under idempotent producers and a consumer group.
grow: three brokers become five, then two of the first three leave; in each of these
phases a broker is killed while replicas move.
wipe: a broker's directory is deleted, and its disk replaced by command.
Prints one table: aim and seen."""
import argparse
import os
import shutil
import signal
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "harness"))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "protocol"))
from confluent import need_confluent  # noqa: E402
from harness import until  # noqa: E402
from members import Members  # noqa: E402
from numbered import TOPIC, Load, faults  # noqa: E402
from scale import Table  # noqa: E402

SILENCE_AIM, LATENCY_AIM = 1.5, 2
DOWN = 3  # seconds that a broker stays dead: longer than the silence that is allowed
TIMED_OUT = 124
SLOW_SECONDS = 30


class Story:
    def __init__(self, options, table):
        self.options, self.table = options, table
        self.cluster = Members(options.build, 3, options.port)
        self.phases = []  # (name, begun, killed, ended)

    def run(self, part):
        c, failed = self.cluster, True
        try:
            c.start()
            c.call("topic create ballast -p 12 -r 3")
            c.fill("ballast", self.options.mb)
            self.load = Load(c, self.options.rate)
            {"grow": self.grow, "wipe": self.wipe}[part]()
            failed = False
        finally:
            c.close(failed)

    def records(self, part):
        load = self.load
        load.stop()
        for name, read in (("read by the group", load.read), ("stored", load.stored())):
            found = faults(load.written, read)
            self.table.add("%s: %d records, %s" % (part, len(load.written), name),
                           "%d lost, %d duplicated, %d reordered" % found, "none", not any(found))

    # ---- three, five, three ----
    def kill_while_moving(self, node):
        c = self.cluster
        until(lambda: c.ask("partition moves"), lambda: "nothing moves")
        killed = time.monotonic()
        c.end(node)
        time.sleep(DOWN)
        c.restart(node)
        c.healthy()
        return killed

    def join(self):
        c, begun = self.cluster, time.monotonic()
        c.join(4)
        c.join(5)
        c.call("cluster balance --no-wait")
        killed = self.kill_while_moving(1)
        c.call("cluster balance --wait 600")
        until(lambda: c.ask("plan list") == [], lambda: c.call("plan list"), 600)
        c.wait_voters([1, 2, 3, 4, 5])
        self.phases.append(("4 and 5 join, 1 is killed", begun, killed, time.monotonic()))

    def leave(self, node, victim):
        c, begun = self.cluster, time.monotonic()
        c.call("node remove %d --yes --no-wait" % node)
        killed = self.kill_while_moving(victim)
        until(lambda: c.nodes()[node]["replicas"] == 0, lambda: c.call("plan list"), 600, 0.5)
        c.end(node, signal.SIGTERM)
        until(lambda: node not in c.nodes(), lambda: repr(c.nodes()), pause=0.5)
        self.phases.append(("%d leaves, %d is killed" % (node, victim), begun, killed,
                            time.monotonic()))

    def grow(self):
        c = self.cluster
        self.join()
        calm = time.monotonic()
        time.sleep(self.options.seconds)
        self.leave(1, victim=4)
        self.leave(2, victim=3)
        c.healthy()
        c.wait_voters([3, 4, 5])
        self.records("grow")
        held = [r for t in (TOPIC, "ballast", "__consumer_offsets") for r in c.replicas(t)]
        moved = sum(sorted(r) == [3, 4, 5] for r in held)
        self.table.add("partitions on brokers 3, 4 and 5, which vote",
                       "%d of %d" % (moved, len(held)), "all", moved == len(held))
        self.times(self.load.p99_ms(lambda t: calm <= t < calm + self.options.seconds))

    def times(self, calm):
        load, add = self.load, self.table.add
        for name, begun, killed, ended in self.phases:
            silence, since = load.silence(begun, ended)
            add("%s (%.0f s): longest silence of a partition" % (name, ended - begun),
                "%.2f s, from %+.1f s after the kill" % (silence, since - killed),
                "<= %.1f s" % SILENCE_AIM, silence <= SILENCE_AIM)
        add("p99 of producing, five brokers, no change", "%.1f ms" % calm)
        busy = load.p99_ms(lambda t: any(b <= t < e for _, b, _, e in self.phases))
        add("the same during the changes", "%.1f ms" % busy, "< %d times that" % LATENCY_AIM,
            busy < LATENCY_AIM * calm)
        add("the same without the %.1f s after each kill" % SILENCE_AIM, "%.1f ms" % load.p99_ms(
            lambda t: any(b <= t < e and not k <= t < k + SILENCE_AIM
                          for _, b, k, e in self.phases)))
        if busy >= LATENCY_AIM * calm:
            self.slow_seconds(LATENCY_AIM * calm / 1000)

    def slow_seconds(self, limit):
        """Prints when the records slower than `limit` were sent, for comparison with
        the logs."""
        slow, to_wall = {}, time.time() - time.monotonic()
        for _, _, partition, _, sent, answered in self.load.written:
            if answered - sent > limit:
                slow.setdefault(int(sent + to_wall), []).append((answered - sent, partition))
        for second in sorted(sorted(slow, key=lambda s: -len(slow[s]))[:SLOW_SECONDS]):
            print("%s: %d records of %d partitions, up to %.0f ms" % (
                time.strftime("%T", time.gmtime(second)), len(slow[second]),
                len({p for _, p in slow[second]}), 1000 * max(slow[second])[0]))

    # ---- an empty directory ----
    def wipe(self):
        """Checks that an erased broker does not vote: with broker 2 down, its vote
        would form a majority."""
        c = self.cluster
        c.end(3)
        shutil.rmtree(c.path(3, "data"))
        c.restart(3)
        until(lambda: "node replace-disk 3" in c.log(3), lambda: c.log(3))
        c.end(2)
        alone = time.monotonic()
        c.call("topic create never --wait 10", status=TIMED_OUT)
        back = time.monotonic()
        c.restart(2)
        c.wait_state(3, "down")
        until(lambda: c.call("node replace-disk 3 --dry-run -o json", None).strip() == b"[]",
              lambda: "the others have no majority", pause=0.5)
        c.call("node replace-disk 3 --yes --wait 600")
        c.healthy()
        c.wait_voters([1, 2, 3])
        synced = [len(p["in_sync"]) == 3 for t in (TOPIC, "ballast") for p in c.partitions(t)]
        c.call("partition transfer-leader %s --to 3" % TOPIC)  # its copy is read
        self.records("wipe")
        n = sum(alone < sent and answered < back for *_, sent, answered in self.load.written)
        self.table.add("acknowledged while only its vote could make a majority",
                       "%d in %.0f s" % (n, back - alone), "0", n == 0)
        self.table.add("partitions with all replicas in sync again",
                       "%d of %d" % (sum(synced), len(synced)), "all", all(synced))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--port", type=int, default=29092)
    parser.add_argument("--mb", type=int, default=500, help="stored before the load begins")
    parser.add_argument("--seconds", type=int, default=20, help="without a change")
    parser.add_argument("--rate", type=int, default=2000, help="records a second")
    parser.add_argument("--parts", default="grow,wipe")
    options = parser.parse_args()
    need_confluent(options.build)
    table = Table()
    for part in options.parts.split(","):
        Story(options, table).run(part)
    table.print()
    return 1 if table.missed() else 0


if __name__ == "__main__":
    sys.exit(main())
