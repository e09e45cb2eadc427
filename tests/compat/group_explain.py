"""`flotilla group explain` and lag in seconds, with groups of both protocols:
what is read, stuck, waits for a transaction, or is gone."""
import json
import subprocess

from harness import expect, run, until

# Reads its topic, commits the first records, then reads on without a commit.
READER = """
import sys, confluent_kafka as ck
bootstrap, group, protocol, topic, count = sys.argv[1:]
# A new coordinator starts the session again, and twice the default is longer than the test waits.
session = {"session.timeout.ms": 12000} if protocol == "classic" else {}
c = ck.Consumer({"bootstrap.servers": bootstrap, "group.id": group,
                 "group.protocol": protocol, "auto.offset.reset": "earliest",
                 "isolation.level": "read_committed",
                 "enable.auto.commit": False, **session})
c.subscribe([topic])
left = int(count)
while True:
    m = c.poll(0.1)
    if m is not None and m.error() is None:
        if left > 0:
            c.commit(m, asynchronous=False)
        left -= 1
        if left == 0:
            print("read", flush=True)
"""
WRITER = """
import sys, confluent_kafka as ck
p = ck.Producer({"bootstrap.servers": sys.argv[1],
                 "transactional.id": "explained-" + sys.argv[2]})
p.init_transactions(60)
p.begin_transaction()
p.produce(sys.argv[2], "open")
p.flush()
print("open", flush=True)
sys.stdin.readline()
p.commit_transaction(60)
"""


class Explain:
    def __init__(self, cluster, tool, python):
        self.cluster, self.tool, self.python = cluster, tool, python

    def child(self, program, *args):
        return subprocess.Popen(
            [self.python, "-c", program, self.cluster.bootstrap, *args],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL, text=True)

    def told(self, group, stuck="1"):
        return json.loads(self.tool("group", "explain", group, "--stuck", stuck,
                                    "-o", "json"))["offsets"][0]

    def becomes(self, group, state):
        seen = []
        until(lambda: seen.append(self.told(group)) or
              seen[-1]["state"] == state,
              lambda: "not %s, but %r" % (state, seen[-1]))
        return seen[-1]

    def all_states(self, protocol):
        group = topic = "explain-" + protocol
        self.tool("topic", "create", topic, "-p", "1", "-r", "3")
        self.tool("produce", topic, stdin=b"a\nb\n")
        reader = self.child(READER, group, protocol, topic, "2")
        writer = None
        try:
            expect(reader.stdout.readline() == "read\n", "nothing is read")
            row = self.becomes(group, "read")
            expect((row["lag"], row["seconds"]) == (0, 0), repr(row))
            for verb in ("reset-offsets --to end", "delete-offsets -t " + topic):
                run([self.cluster.tool, "group", *verb.split(), group, "--dry-run",
                     "-b", self.cluster.bootstrap], status=1)
            writer = self.child(WRITER, topic)
            expect(writer.stdout.readline() == "open\n", "nothing is open")
            row = self.becomes(group, "waits")
            expect("explained-" + topic in row["why"], repr(row))
            writer.communicate("\n", timeout=60)
            row = self.becomes(group, "stuck")
            expect(row["lag"] > 0 and row["seconds"] >= 1, repr(row))
            row = self.told(group, stuck="3600")
            expect(row["state"] == "current" and "s old" in row["why"], repr(row))
            reader.kill()
            self.becomes(group, "gone")
        finally:
            for child in (reader, writer):
                if child is not None:
                    child.kill()
                    child.wait()
        seen = json.loads(run([
            self.cluster.tool, "group", "describe", group, "-o", "json", "-b",
            self.cluster.bootstrap]))["offsets"][0]
        expect(seen["seconds"] >= 1, "lag in seconds: %r" % seen)
