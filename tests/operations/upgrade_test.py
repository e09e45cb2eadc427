#!/usr/bin/env python3
"""A rolling upgrade from an earlier release under load, and the way back.

Three brokers of that release serve idempotent producers with acks=all and a
group of consumers. One after the other they are stopped and started with
today's binary, then with the old one again, and forward once more; between two
of them `flotilla cluster health` is waited for. At last all brokers of the old
release are killed at once, and today's open what they left: every record that
was acknowledged, and what the old release wrote of every other kind. Then the
cluster is finalized: the old release must refuse the data in words that say why.

    tests/operations/upgrade_test.py [--short] [--from VERSION|COMMIT]
Without --from, the test runs once for each release.
The last line is "N passed, M failed"."""
import argparse
import json
import os
import re
import signal
import struct
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "harness"))

from confluent import need_confluent
from harness import LEARNT_S, ROOT, Report, comes_to, expect, run, until
from kill_test import CLIENT, KillTest, now
from release import LEVELS, OLD, RELEASES, commit_of, release

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
KEPT_LINES = 2000
HEALTHY_S = 60
REFUSED = 4  # exit status of what is unsafe
# In lz4's frame: its blocks stand alone. Kafka's client reads no others.
LZ4, INDEPENDENT = 3, 0x20
# Brokers go in quick succession here.
CLIENT["reconnect.backoff.max.ms"] = 500


def newest_level():
    """The highest feature level of this tree."""
    with open(os.path.join(ROOT, "base", "feature_level.h")) as f:
        levels = re.search(r"enum level \{(.*)LEVEL_END\n", f.read(), re.S)[1]
    return len(re.findall(r"^    LEVEL_\w+,", levels, re.M)) - 1


NEWEST_LEVEL = newest_level()


def linked_frames(folder):
    """How many batches of a partition's segments have lz4 frames that not every
    client reads; None: files were exchanged meanwhile."""
    n = 0
    for name in os.listdir(folder):
        if not name.endswith(".log"):
            continue
        try:
            with open(os.path.join(folder, name), "rb") as f:
                data = f.read()
        except FileNotFoundError:
            return None
        at = 0
        while at + 66 < len(data):
            length, = struct.unpack_from(">i", data, at + 8)
            attributes, = struct.unpack_from(">h", data, at + 21)
            if length <= 0:
                break  # zeros up to the end of a block
            n += attributes & 7 == LZ4 and not data[at + 65] & INDEPENDENT
            at += 12 + length
    return n


def as_told(now, was):
    """`now` with those fields alone that an earlier release tells."""
    if isinstance(was, dict) and isinstance(now, dict):
        return {k: as_told(now.get(k), v) for k, v in was.items()}
    if isinstance(was, list) and isinstance(now, list) and len(now) == len(was):
        return [as_told(n, w) for n, w in zip(now, was, strict=True)]
    return now


class UpgradeTest(KillTest):
    def __init__(self, args, report):
        self.NAME = "upgrade from " + args.commit
        self.new = os.path.join(ROOT, args.build, "flotilla")
        today, args.build = args.build, release(args.build, args.commit)
        super().__init__(args)
        args.build = today
        self.old = self.cluster.binary
        self.cluster.tool = self.new
        self.kept = {}
        self.report = report
        self.old_level = LEVELS.get(args.commit)

    def tool(self, *args, binary=None, stdin=None):
        return run([binary or self.new] + list(args) +
                   ["-b", self.cluster.bootstrap], stdin=stdin)

    # ---- what the old release leaves beside the load ----------------------

    def topic(self, codec):
        return "kept-" + codec

    def write_kept(self):
        """A topic for each compression, with keys, headers and a setting of
        its own; a setting of all brokers; a group that has read half."""
        lines = b"".join(b"key-%d:value %d\n" % (i % 97, i)
                         for i in range(KEPT_LINES))
        for codec in CODECS:
            name = self.topic(codec)
            self.tool("topic", "create", name, "-p", "3", "-r", "3", "-c",
                      "retention.ms=86400001", binary=self.old)
            self.tool("produce", name, "-K", ":", "-H", "by=old", "-z", codec,
                      binary=self.old, stdin=lines)
        self.tool("config", "set", "log.retention.ms=86400002",
                  binary=self.old)
        self.tool("consume", self.topic("gzip"), "-g", "kept-readers", "-n",
                  str(KEPT_LINES // 2), binary=self.old)
        self.kept = self.read_kept(self.old)
        for codec in CODECS:
            read = self.kept[self.topic(codec)]
            expect(len(read) == KEPT_LINES, "%d records" % len(read))

    def compact_lz4(self):
        """The old release compacts batches that are larger than a block."""
        self.tool("topic", "create", "table", "-p", "1", "-r", "3",
                  "-c", "cleanup.policy=compact", "-c", "segment.bytes=300000",
                  "-c", "min.cleanable.dirty.ratio=0.01", binary=self.old)
        self.tool("produce", "table", "-K", ":", "-z", "lz4", "-X",
                  "linger.ms=200", "-X", "batch.size=250000", binary=self.old,
                  stdin=b"".join(b"key-%d:%s %d\n" % (
                      i if i % 10 else i % 40, b"value" * 10, i * 7919 ** 3)
                      for i in range(40000)))
        until(lambda: len(self.linked()) == 3 and all(self.linked()),
              lambda: "frames: %s" % self.linked())

    def linked(self):
        found = []
        for node in (1, 2, 3):
            folder = self.cluster.path(node, os.path.join("data", "partitions"))
            found += [linked_frames(os.path.join(folder, name))
                      for name in os.listdir(folder)
                      if name.startswith("table-0.")]
        return found

    def frames_are_good(self):
        """By then all brokers are today's."""
        until(lambda: self.linked() == [0, 0, 0],
              lambda: "frames: %s" % self.linked())

    def read_kept(self, binary):
        seen = {}
        for codec in CODECS:
            name = self.topic(codec)
            seen[name] = sorted(self.tool("consume", name, "-e", "--json",
                                          binary=binary).splitlines())
            seen[name, "settings"] = json.loads(self.tool(
                "config", "get", "-t", name, "-o", "json", binary=binary))
        seen["settings"] = json.loads(self.tool(
            "config", "get", "-o", "json", binary=binary))
        for key in seen:
            if "settings" in key:  # a release may reword the descriptions
                for row in seen[key]:
                    row.pop("documentation", None)
        group = json.loads(self.tool("group", "describe", "kept-readers",
                                     "-o", "json", binary=binary))
        for row in [group] + group["offsets"]:
            row.pop("seconds", None)  # the lag in seconds grows while nobody reads
        group.pop("coordinator", None)  # an election may choose any replica
        seen["group"] = group
        return seen

    def kept_is_there(self):
        seen = self.read_kept(self.new)
        for what, was in self.kept.items():
            now = as_told(seen[what], was)
            expect(now == was, "%r: %.300r where %.300r was" % (
                what, now, was))
        return "%d topics, settings, a group" % len(CODECS)

    # ---- from one release to the other -------------------------------------

    def healthy(self):
        self.tool("cluster", "health", "--until-healthy", "--wait",
                  str(HEALTHY_S))

    def errors(self):
        return [e for p in self.producers for e in p.errors]

    def roll(self, binary):
        self.cluster.binary = binary
        begun, before = now(), self.acked()
        for node in (1, 2, 3):
            self.cluster.end(node, signal.SIGTERM)
            self.cluster.restart(node)
            self.healthy()
            # Only broker 3 is new now, so the controller is probably an old one.
            if node == 2 and binary == self.old and 0 < self.old_level < NEWEST_LEVEL:
                self.level_is(self.old_level, "cannot be upgraded to feature level")
        errors = self.errors()
        expect(not errors, "%d producer errors: %s" % (len(errors),
                                                       errors[:3]))
        expect(self.acked() > before, "nothing was acknowledged")
        self.administer(binary)
        return "%d records acknowledged meanwhile, longest gap %.2f s" % (
            self.acked() - before, self.gap(begun, now())[0])

    def administer(self, binary):
        """Changes that the other release finds in the metadata's log."""
        self.n_made = getattr(self, "n_made", 0) + 1
        name = "made-%d" % self.n_made
        self.tool("topic", "create", name, "-p", "3", "-r", "3",
                  binary=binary)
        self.tool("config", "set", "-t", name, "retention.ms=3600000",
                  binary=binary)
        self.tool("produce", name, binary=binary, stdin=b"a\nb\n")
        self.tool("topic", "delete", name, "--yes", binary=binary)

    def forward(self):
        note = self.roll(self.new)
        if self.old_level == NEWEST_LEVEL:
            self.level_is(NEWEST_LEVEL)
        else:
            self.level_is(self.old_level,
                          "upgraded to feature level %d automatically in 2" % NEWEST_LEVEL,
                          "`flotilla cluster finalize`")
        return note

    def back(self):
        note = self.roll(self.old)
        self.level_is(self.old_level)
        return note

    # ---- the cluster's level -----------------------------------------------

    def level_is(self, level, *notes):
        """What `cluster status` tells, of how it goes on too. A broker tells
        which levels it supports a moment after it serves."""
        def ask():
            status = json.loads(self.tool("cluster", "status", "-o", "json"))
            return status["level"], status["level_note"] or ""
        comes_to(ask, lambda told: told[0] == level and
                 bool(told[1]) == bool(notes) and
                 all(n in told[1] for n in notes), LEARNT_S)

    def finalize(self):
        """Not while one of the old release is there; then under load."""
        self.swap(3, self.old)
        self.healthy()
        self.level_is(self.old_level, "older release" if self.old_level == 0 else
                      "supports levels 0 to %d" % self.old_level)
        run([self.new, "cluster", "finalize", "--yes", "-b",
             self.cluster.bootstrap], status=REFUSED)
        self.swap(3, self.new)
        self.healthy()
        self.level_is(self.old_level, "can be upgraded to feature level %d" % NEWEST_LEVEL)
        self.tool("cluster", "finalize", "--yes")
        self.level_is(NEWEST_LEVEL)
        self.administer(self.new)
        expect(not self.errors(), "producer errors: %s" % self.errors()[:3])

    def swap(self, node, binary):
        """Stopped, and started with another release."""
        self.cluster.binary = binary
        self.cluster.end(node, signal.SIGTERM)
        self.cluster.restart(node)

    def old_is_refused(self):
        """By the data itself: it does not need its peers to know."""
        self.swap(3, self.old)
        status = self.cluster.started_by_hand[3].wait(HEALTHY_S)
        said = self.cluster.log(3)
        expect(status == 1 and "written by a newer" in said and
               "nothing was changed" in said, "%r: %s" % (status, said[-1000:]))
        self.cluster.binary = self.new
        self.cluster.restart(3)
        self.healthy()
        return said.strip().splitlines()[-1]

    def killed_and_opened(self):
        self.cluster.binary = self.new
        note = self.all_at_once()
        self.healthy()
        return note

    def rounds(self):
        check = self.report.check
        steps = [("to today's release, broker by broker", self.forward),
                 ("back to the old one", self.back)]
        if not self.args.short:
            steps = 2 * steps
        for name, step in steps:
            if not check(name, step):
                return
        check("killed at once, and opened by today's", self.killed_and_opened)
        check("what else the old release wrote is whole", self.kept_is_there)
        if self.args.commit == OLD:
            check("lz4 frames that it compacted are read by every client",
                  self.frames_are_good)
        if self.old_level < NEWEST_LEVEL:
            if not check("finalized once all are of today's release", self.finalize):
                return
            check("the old release refuses the data", self.old_is_refused)
        check("replicas move, kill -9 of a leader meanwhile", self.moving)

    def begin(self):
        self.cluster.start()
        if self.old_level is None:  # a commit that is not a release
            status = json.loads(self.tool("cluster", "status", "-o", "json"))
            self.old_level = status["level"]
        self.write_kept()
        if self.args.commit == OLD:  # only release 1 writes such frames
            self.compact_lz4()
        self.load()


def main():
    p = argparse.ArgumentParser(description=__doc__)
    p.add_argument("--from", dest="commit")
    p.add_argument("--short", action="store_true",
                   help="there and back once")
    p.add_argument("--build", default="build")
    p.add_argument("--port", type=int, default=29292)
    p.add_argument("--rate", type=float, default=2000.0)
    p.add_argument("--data", help="keep the brokers' files there")
    p.add_argument("--patience", type=float, default=1.0)
    args = p.parse_args()
    args.no_rolling = True
    need_confluent(args.build)
    report = Report()  # each run prints the totals so far
    for commit in [args.commit] if args.commit else RELEASES:
        args.commit = commit_of(commit)
        status = UpgradeTest(args, report).all()
    return status


if __name__ == "__main__":
    sys.exit(main())
