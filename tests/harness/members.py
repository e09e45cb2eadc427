"""`flotilla` commands against a test cluster, and brokers that join it."""

import os

from harness import capture, expect, free_ports, until
from launcher import Cluster

# A busy machine must not look like a dead broker. A kill closes connections at once.
TOLERATE_STALLS = "peer.silence.ms=10000"
# By default, balancing skips a broker that reports a disk more than 75% full. Brokers that share
# a test machine's disk can report both sides of that mark.
TOLERATE_FULL_DISK = "disk.high.percent=100"


class Members(Cluster):
    call_timeout = 900

    def __init__(self, build, n, port, defines=(), **options):
        defines = ["offsets.topic.replication.factor=3", *defines]
        super().__init__(build, n, port, defines, **options)

    def refused(self, verb, status, text):
        done = capture(self.command(verb), timeout=120)
        expect(
            done.returncode == status and text in done.stderr.decode(),
            "%s: %d, %r" % (verb, done.returncode, done.stderr),
        )

    def nodes(self):
        return {n["node"]: n for n in self.ask("node list")}

    def voters(self):
        return [node for node, n in self.nodes().items() if n["voter"]]

    def wait_voters(self, nodes):
        until(lambda: self.voters() == nodes, lambda: "%r vote" % self.voters(), pause=0.3)

    def wait_state(self, node, state):
        until(
            lambda: self.nodes().get(node, {}).get("state") == state,
            self.logs,
            pause=0.3,
        )

    def partitions(self, topic):
        return self.ask("topic describe " + topic)["partitions"]

    def replicas(self, topic):
        return [p["replicas"] for p in self.partitions(topic)]

    def healthy(self):
        self.call("cluster health --until-healthy --wait 120")

    def fill(self, topic, mb):
        """Random bytes, spread evenly over the partitions."""
        n = len(self.partitions(topic))
        lines = b"".join(os.urandom(4999).hex().encode() + b"\n" for _ in range(mb * 100 // n))
        for partition in range(n):
            self.call("produce %s -p %d" % (topic, partition), stdin=lines)

    def join(self, node, *defines):
        """A new broker, with the first ones as its seeds."""
        self.ports[node] = free_ports(self.next_port, 2)
        self.next_port = self.ports[node] + 2
        own = {"peer.listener": self.address(node, 1), "seeds": self.properties(1)["seeds"]}
        self.configure(node, self.settings(node) | own | dict(d.split("=", 1) for d in defines))
        self.restart(node)
        self.wait_ready(node)
        self.wait_state(node, "up")
