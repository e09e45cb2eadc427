#!/usr/bin/env python3
"""Hangs one of a broker's two data directories under load by freezing a loopback file
system, so that writes block without an error. Partitions in the other directory must be
unaffected. The hung directory is eventually marked as failed. After it is thawed and
the broker restarts, all acknowledged records must be present. Needs root for the loop
device.

    tests/fault/hang.py [--build build] [--port 29092]
The last line is "N passed, M failed"."""
import argparse
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)),
                                "..", "harness"))
from harness import Report, expect, run, until  # noqa: E402
from launcher import Cluster  # noqa: E402

TOPIC = "held"
PARTITIONS = 8
LINE = 20000  # bytes
LINES = 200
HANG_S = 25  # shorter than the timeout that fails the directory
WAIT_S = 3  # for an answer, beside other work on the machine


class Disk:
    """A file system of its own that can be frozen."""

    def __init__(self, path):
        self.path, self.frozen = path, False
        self.image = tempfile.NamedTemporaryFile(prefix="flotilla-disk-")
        self.image.truncate(512 << 20)
        run(["mkfs.ext4", "-q", "-F", self.image.name])
        os.makedirs(path, exist_ok=True)
        run(["mount", "-o", "loop", self.image.name, path])

    def freeze(self, frozen):
        if frozen != self.frozen:
            run(["fsfreeze", "-f" if frozen else "-u", self.path])
            self.frozen = frozen

    def end(self):
        self.freeze(False)
        run(["umount", self.path])
        self.image.close()


class Writer(threading.Thread):
    """Writes to one partition, one call at a time, until stopped."""

    def __init__(self, cluster, partition):
        super().__init__(daemon=True)
        self.cluster, self.partition = cluster, partition
        self.ended = threading.Event()
        self.lines, self.longest, self.refused = 0, 0.0, 0

    def run(self):
        while not self.ended.is_set():
            text = b"".join(b"%0*d\n" % (LINE, self.lines + i) for i in range(LINES))
            begun = time.monotonic()
            answer = subprocess.run(
                ["kcat", "-P", "-b", self.cluster.bootstrap, "-t", TOPIC, "-p",
                 str(self.partition), "-X", "acks=all", "-X", "message.timeout.ms=60000"],
                input=text, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            self.longest = max(self.longest, time.monotonic() - begun)
            if answer.returncode != 0:
                self.refused += 1
                return
            self.lines += LINES


class Hang:
    def __init__(self, report, build, port):
        self.report = report
        self.cluster = Cluster(build, 1, port)
        self.disk = None
        self.writers = {}

    def all(self):
        self.report.suite("hang")
        check = self.report.check
        try:
            if check("a second directory on a disk of its own", self.start):
                check("others do not notice that it hangs", self.others)
                check("it is told and given up", self.given_up)
                check("all is there when it works again", self.back)
        finally:
            for writer in self.writers.values():
                writer.ended.set()
            if self.disk:
                self.disk.freeze(False)
            self.cluster.stop()
            if self.report.failed():
                print(self.cluster.logs(3000))
            if self.disk:
                self.disk.end()
            self.cluster.remove()

    def again(self):
        pid = self.cluster.pid(1)
        self.cluster.kill(1, signal.SIGTERM)
        self.cluster.wait_dead(1, pid)
        self.cluster.restart(1, "log.dirs=%s,%s/data" % (self.cluster.path(1, "data"),
                                                         self.disk.path))
        self.cluster.wait_all()

    def start(self):
        self.cluster.start()
        self.disk = Disk(self.cluster.path(1, "disk2"))
        self.again()
        run([self.cluster.binary, "topic", "create", TOPIC, "-p", str(PARTITIONS), "-r",
             "1", "-b", self.cluster.bootstrap])
        self.write(range(PARTITIONS))
        until(self.there, lambda: "nothing lies on the second disk")
        for partition in range(PARTITIONS):
            self.finish(partition)

    def write(self, partitions):
        for partition in partitions:
            before = self.writers.get(partition)
            self.writers[partition] = writer = Writer(self.cluster, partition)
            writer.lines = before.lines if before else 0
            writer.start()

    def finish(self, partition):
        writer = self.writers[partition]
        writer.ended.set()
        writer.join(90)
        expect(not writer.is_alive(), "partition %d waits" % partition)
        return writer

    def there(self):
        """Partitions whose files are on the second disk."""
        found = set()
        for _, names, _ in os.walk(os.path.join(self.disk.path, "data")):
            for name in names:
                match = re.match(r"%s-(\d+)\." % TOPIC, name)
                found |= {int(match.group(1))} if match else set()
        return found if len(found) == PARTITIONS // 2 else None

    def others(self):
        self.held = self.there()
        self.disk.freeze(True)
        self.write(range(PARTITIONS))
        time.sleep(HANG_S)
        for partition in set(range(PARTITIONS)) - self.held:
            writer = self.finish(partition)
            expect(writer.refused == 0 and writer.longest < WAIT_S and writer.lines > 0,
                   "partition %d: %d lines, waited %.1f s" % (
                       partition, writer.lines, writer.longest))
            print("partition %d: %d lines, longest wait %.1f s" % (
                partition, writer.lines, writer.longest))

    def given_up(self):
        until(lambda: "has failed: " in self.cluster.logs(100000),
              lambda: "it was not given up")
        expect("is not completing" in self.cluster.logs(100000), "it was not told")
        for partition in self.held:
            self.finish(partition)
        run(["kcat", "-P", "-b", self.cluster.bootstrap, "-t", TOPIC, "-p",
             str(min(set(range(PARTITIONS)) - self.held))], stdin=b"")

    def back(self):
        self.disk.freeze(False)
        self.again()
        for partition, writer in self.writers.items():
            out = run(["kcat", "-C", "-b", self.cluster.bootstrap, "-t", TOPIC, "-p",
                       str(partition), "-e", "-q"])
            got = {int(x[-12:]) for x in out.split()}
            expect(got >= set(range(writer.lines)), "partition %d: %d of %d lines" % (
                partition, len(got), writer.lines))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--build", default="build")
    parser.add_argument("--port", type=int, default=29092)
    args = parser.parse_args()
    report = Report()
    Hang(report, args.build, args.port).all()
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
