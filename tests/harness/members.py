"""A cluster whose brokers join and leave, and what the tests of that ask it."""

import json
import os
import signal
import subprocess

import crashes
from harness import Cluster, expect, free_ports, run, until

# A busy machine must not look like a dead broker. A kill closes connections at once.
TOLERATE_STALLS = "peer.silence.ms=10000"


class Members(Cluster):
    def __init__(self, build, n, port, defines=()):
        super().__init__(build, n, port, ["offsets.topic.replication.factor=3", *defines])
        self.ports = {i + 1: self.port + i for i in range(n)}
        self.next_port = self.port + 2 * n

    @property
    def bootstrap(self):
        return ",".join("127.0.0.1:%d" % port for port in self.ports.values())

    def command(self, verb):
        return [self.binary, *verb.split(), "-b", self.bootstrap]

    def call(self, verb, status=0, timeout=900, stdin=None):
        return run(self.command(verb), status=status, timeout=timeout, stdin=stdin)

    def ask(self, verb):
        return json.loads(self.call(verb + " -o json"))

    def refused(self, verb, status, text):
        done = subprocess.run(self.command(verb), capture_output=True, timeout=120)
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
            lambda: self.log(node),
            pause=0.3,
        )

    def partitions(self, topic):
        return self.ask("topic describe " + topic)["partitions"]

    def replicas(self, topic):
        return [p["replicas"] for p in self.partitions(topic)]

    def healthy(self):
        self.call("cluster health --until-healthy --wait 120")

    def log(self, node):
        with open(self.path(node, "broker.log"), encoding="utf-8") as log:
            return log.read()[-3000:]

    def properties(self, node, name="server.properties"):
        with open(self.path(node, name), encoding="utf-8") as f:
            return dict(line.strip().split("=", 1) for line in f if "=" in line)

    def fill(self, topic, mb):
        """Random bytes, spread evenly over the partitions."""
        n = len(self.partitions(topic))
        lines = b"".join(os.urandom(4999).hex().encode() + b"\n" for _ in range(mb * 100 // n))
        for partition in range(n):
            self.call("produce %s -p %d" % (topic, partition), stdin=lines)

    def join(self, node, *defines):
        """A new broker, with the first ones as its seeds."""
        port = free_ports(self.next_port, 2)
        self.next_port = port + 2
        os.mkdir(self.path(node, ""))
        with open(self.path(node, "server.properties"), "w", encoding="utf-8") as f:
            f.writelines(
                line + "\n"
                for line in (
                    *self.defines,
                    "node.id=%d" % node,
                    "listeners=PLAINTEXT://127.0.0.1:%d" % port,
                    "peer.listener=127.0.0.1:%d" % (port + 1),
                    "admin.listener=",
                    "log.dirs=" + self.path(node, "data"),
                    "seeds=" + self.properties(1)["seeds"],
                    *defines,
                )
            )
        self.restart(node)
        self.wait_state(node, "up")
        self.ports[node] = port

    def end(self, node, signo=signal.SIGKILL):
        self.wait_dead(node, self.kill(node, signo))

    def close(self, failed):
        self.stop()
        if failed:
            print(self.logs())
        self.remove()
        crashed = crashes.take()
        expect(not crashed, crashed)
