"""What brokers compress, read by every language's own decoders.

A topic with compression.type=X gets records that were sent plain, in batches
larger than a block of any codec, and is compacted: the brokers have packed
everything twice. Its table (the newest value of each key) must come out the same
by Java, Go, Python, JavaScript and Rust, whose clients share no decoder with
ours or with each other."""
import hashlib
import json
import os
import random
import shutil
import subprocess

import suite_kafka_python
from fetch import once
from harness import expect, run, until
from jvm import java as java_command
from launcher import Cluster
from suite_programs import PROGRAMS, go_program, hash_of, node

CODECS = ("gzip", "snappy", "lz4", "zstd")
RECORDS = 12000
LARGE = 400  # records that are more than a block of lz4, 64 KiB
WORDS = ("offset", "leader", "segment", "replica", "epoch", "batch", "consumer",
         "group", "topic", "record", "\u00fcber", "\u65e5\u672c")


def java():
    return java_command(os.path.join(PROGRAMS, "java", "Read.java")), {}


def sarama():
    return go_program("sarama", "./read"), {}


def kafka_python():
    folder = once("kafka-python-" + suite_kafka_python.VERSION,
                  suite_kafka_python.fetch)
    return ([os.path.join(folder, "venv", "bin", "python"),
             os.path.join(PROGRAMS, "python", "read.py")],
            {"PYTHONPATH": os.path.join(folder, "src")})


def rskafka():
    source = os.path.join(PROGRAMS, "rskafka")
    data = b""
    for name in ("Cargo.toml", "Cargo.lock", os.path.join("src", "main.rs")):
        with open(os.path.join(source, name), "rb") as f:
            data += f.read()

    def make(folder):
        target = os.path.join(folder, "target")
        run(["cargo", "build", "--quiet", "--locked", "--release",
             "--manifest-path", os.path.join(source, "Cargo.toml"),
             "--target-dir", target], timeout=1200)
        shutil.copy(os.path.join(target, "release", "read"), folder)
        shutil.rmtree(target)
    return [os.path.join(once("rskafka-%08x" % hash_of(data), make),
                         "read")], {}


def javascript(client):
    return lambda: (node("read.mjs")() + [client], {})


def node_has_zstd():
    return subprocess.run(
        ["node", "-e", "process.exit(require('zlib').zstdDecompress ? 0 : 1)"]
    ).returncode == 0


READERS = (  # name, command, what it has no decoder for
    ("Java: Kafka 4.3.1", java, lambda: ()),
    ("Go: sarama 1.61.1", sarama, lambda: ()),
    ("Python: kafka-python " + suite_kafka_python.VERSION, kafka_python,
     lambda: ()),
    ("JavaScript: kafkajs 2.2.4", javascript("kafkajs"), lambda: ("lz4",)),
    ("JavaScript: @platformatic/kafka 1.35.0", javascript("platformatic"),
     lambda: () if node_has_zstd() else ("zstd",)),
    ("Rust: rskafka 0.6.0", rskafka, lambda: ()),
)


def make_records():
    """Text that compresses as text does; a tenth of it is replaced later."""
    r = random.Random(1)
    return [("key-%05d" % (i if i % 10 else i % 40),
             "%d %s" % (i, " ".join(r.choice(WORDS) for _ in range(30))))
            for i in range(RECORDS)]


def digest_of(records):
    table = dict(records)
    text = "".join("%s\t%s\n" % (k, table[k]) for k in sorted(table))
    return "%d %s" % (len(table), hashlib.sha256(text.encode()).hexdigest())


class Codecs:
    def __init__(self, report, build, port):
        self.report = report
        self.cluster = Cluster(build, 1, port, [
            "group.initial.rebalance.delay.ms=0"])
        self.records = make_records()

    def all(self):
        self.report.suite("what brokers compress")
        check = self.report.check
        try:
            if not check("start", lambda: (self.cluster.start(), None)[1]):
                return
            written = [c for c in CODECS if check(
                "%s: packed and compacted by the broker" % c, self.write, c)]
            for name, command, lacks in READERS:
                self.read_by(name, command, [c for c in written
                                             if c not in lacks()])
        finally:
            self.cluster.close(self.report.failed())

    def tool(self, *args, stdin=None):
        return run([self.cluster.binary, *args, "-b", self.cluster.bootstrap],
                   stdin=stdin)

    def write(self, codec):
        topic = "packed-" + codec
        settings = {"compression.type": codec, "cleanup.policy": "compact",
                    "segment.bytes": 200000, "min.cleanable.dirty.ratio": 0.01}
        self.tool("topic", "create", topic, "-p", "1", "-r", "1", *(
            word for k, v in settings.items()
            for word in ("-c", "%s=%s" % (k, v))))
        self.tool("produce", topic, "-K", ":", "-X", "linger.ms=200",
                  "-X", "batch.size=150000", stdin=(
            "".join("%s:%s\n" % r for r in self.records).encode()))
        until(lambda: self.rewritten(topic, codec),
              lambda: "no batch was compacted")
        return "%d records" % RECORDS

    def rewritten(self, topic, codec):
        """Large batches that lost records; all of them are packed as the topic
        says."""
        folder = os.path.join(self.cluster.data, "broker-1", "data",
                              "partitions")
        name = next((n for n in os.listdir(folder)
                     if n.startswith(topic + "-0.")), None)
        if name is None:
            return []  # nothing has settled yet
        out = run([self.cluster.binary, "log", "dump", "--json",
                   os.path.join(folder, name)], status=None)
        batches = [b for b in map(json.loads, out.splitlines()) if "codec" in b]
        for b in batches:
            expect(b["codec"] == codec, repr(b))
        return [b for b in batches if LARGE < b["records"] <
                b["last_offset"] + 1 - b["base_offset"]]

    def read_by(self, name, command, codecs):
        made = []
        if not self.report.check("%s: fetch" % name,
                                 lambda: made.append(command())):
            return
        args, env = made[0]
        want = digest_of(self.records)
        for codec in codecs:
            self.report.check("%s: %s" % (name, codec), self.read, args, env,
                              "packed-" + codec, want)

    def read(self, args, env, topic, want):
        out = run(args + [self.cluster.bootstrap, topic], timeout=120,
                  env=dict(os.environ, **env)).decode()
        judge(out, topic, want)
        return "%s records" % out.split()[1]


def judge(out, topic, want):
    told = out.split()
    expect(len(told) == 4 and told[0] == topic, "%.300r" % out)
    expect(" ".join(told[2:]) == want, "%s where %s was written" % (
        " ".join(told[2:]), want))
