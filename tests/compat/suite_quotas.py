"""Client quotas: set by Kafka's tool, kept by real clients."""
import json
import os
import socket
import time

from harness import expect, run, until, venv_python
from launcher import Cluster
from messages import Closed, Connection, load
from suite_clients import Java

HERE = os.path.dirname(os.path.abspath(__file__))
RATE = 1000000
# How long a client goes, and from when on it is measured. By Kafka's windows ten
# seconds' worth may pass at once, every eleven seconds: two such rounds are
# measured.
TIMES = {"produce": (38, 16), "consume": (38, 16)}
THROTTLING_QUOTA_EXCEEDED = 89


class Quotas:
    def __init__(self, report, build, port, full=True):
        self.report, self.build, self.full = report, build, full
        self.cluster = Cluster(build, 3, port, [
            "group.initial.rebalance.delay.ms=0",
            "controller.quota.window.num=2"])
        self.java = Java(report, self.cluster, 3, 0)
        self.python = None
        self.port = port

    def all(self):
        suite = self.report.suite("quotas")
        check = self.report.check
        if not check("start of three brokers", lambda: (
                self.cluster.start(), None)[1]):
            return
        try:
            check("fetch", self.java.fetch)
            check("install", self.install)
            check("ConfigCommand: clients", self.tool_clients)
            check("before: no client waits", self.unlimited)
            check("producer_byte_rate", self.produce)
            if self.full:
                check("ConfigCommand: users, refusals", self.tool_users)
                check("consumer_byte_rate", self.consume)
            check("request_percentage", self.requests)
            check("controller_mutation_rate", self.mutations)
            check("connection_creation_rate", self.addresses)
            check("limits of one listener", self.listener)
        finally:
            self.cluster.close(suite.failed)

    def install(self):
        self.python = venv_python(self.build, ["confluent-kafka"])
        run([self.cluster.binary, "topic", "create", "quota", "-p", "1", "-b",
             self.cluster.bootstrap])

    # ---- the tool ----------------------------------------------------------
    def config(self, *args, **more):
        return self.java.main("kafka.admin.ConfigCommand",
                              "--bootstrap-server", self.cluster.bootstrap,
                              *args, **more).decode()

    def set(self, what, *clients):
        self.config("--alter", "--add-config", what, *(
            clients or ("--entity-type", "clients", "--entity-default")))

    def tool_clients(self):
        clients = "--entity-type", "clients"
        one = clients + ("--entity-name", "c 1")
        self.set("producer_byte_rate=1000000,request_percentage=12.5", *one)
        self.set("consumer_byte_rate=2000000")
        out = self.config("--describe", *clients)
        expect("Quota configs for the default client-id are "
               "consumer_byte_rate=2000000.0" in out and
               "client-id 'c 1' are" in out and
               "request_percentage=12.5" in out and
               "producer_byte_rate=1000000.0" in out, out)
        self.config("--alter", "--delete-config", "producer_byte_rate", *one)
        out = self.config("--describe", *one)
        expect(out.strip().endswith("are request_percentage=12.5"), out)
        self.config("--alter", "--delete-config", "request_percentage", *one)
        self.config("--alter", "--delete-config", "consumer_byte_rate",
                    *clients, "--entity-default")
        out = self.config("--describe", *clients)
        expect(out.strip() == "", out)

    def tool_users(self):
        both = ("--entity-type", "users", "--entity-name", "u,=1",
                "--entity-type", "clients", "--entity-name", "c")
        self.set("controller_mutation_rate=2.5", *both)
        out = self.config("--describe", "--entity-type", "users",
                          "--entity-type", "clients")
        expect("user-principal 'u,=1', client-id 'c' are "
               "controller_mutation_rate=2.5" in out, out)
        out = self.config("--describe", "--entity-type", "users")
        expect("u,=1" not in out, out)
        self.config("--alter", "--delete-config", "controller_mutation_rate",
                    *both)
        for wrong in ("producer_byte_rate=0", "producer_byte_rate=1.5"):
            self.config("--alter", "--add-config", wrong, "--entity-type",
                        "clients", "--entity-name", "c", status=1)

    # ---- clients -----------------------------------------------------------
    def client(self, role, seconds, first):
        out = run([self.python, os.path.join(HERE, "programs",
                                             "quota_client.py"),
                   self.cluster.bootstrap, "quota", role, str(seconds),
                   str(first)], timeout=seconds + 60)
        return json.loads(out)

    def unlimited(self):
        told = self.client("produce", 6, 1)
        expect(told["rate"] > 3 * RATE and told["throttled"] == 0, repr(told))
        return "%.1f MB/s" % (told["rate"] / 1e6)

    def limited(self, role, key):
        what = "--entity-type", "clients", "--entity-name", "quota-" + role
        self.set("%s=%d" % (key, RATE), *what)
        told = self.client(role, *TIMES[role])
        self.config("--alter", "--delete-config", key, *what)
        expect(0.85 * RATE <= told["rate"] <= 1.15 * RATE, repr(told))
        expect(told["throttled"] > 0, repr(told))
        return "%.3f MB/s of %.3f, told to wait %d times" % (
            told["rate"] / 1e6, RATE / 1e6, told["throttled"])

    def produce(self):
        return self.limited("produce", "producer_byte_rate")

    def consume(self):
        # there must be enough to read
        while self.ends() < 35 * RATE / 10000:
            self.client("produce", 3, 0)
        return self.limited("consume", "consumer_byte_rate")

    def ends(self):
        out = self.java.tool("GetOffsetShell", "--bootstrap-server",
                             self.cluster.bootstrap, "--topic", "quota")
        return int(out.decode().strip().split(":")[2])

    def wire(self, client_id):
        host, port = self.cluster.bootstrap.split(",")[0].split(":")
        return Connection(host, int(port), load(), client_id)

    def requests(self):
        """A thousandth of a percent: anything is too much, and the connection
        is not read for as long as it was told."""
        self.set("request_percentage=0.00001")
        c = self.wire("busy")
        told = []
        begun = time.monotonic()
        for _ in range(4):
            told.append(c.ask("metadata", 12, {"topics": None})[
                "throttle_time_ms"])
        took = time.monotonic() - begun
        c.close()
        self.config("--alter", "--delete-config", "request_percentage",
                    "--entity-type", "clients", "--entity-default")
        expect(max(told) == 1000, repr(told))
        expect(took >= sum(told[:3]) / 1000 * 0.95, "%r, but %.2f s" % (
            told, took))
        c = self.wire("busy")
        expect(c.ask("metadata", 12, {"topics": None})["throttle_time_ms"]
               == 0, "throttled after the quota went")
        c.close()

    def create(self, c, version, name, n):
        told = c.ask("create_topics", version, {"topics": [{
            "name": name, "num_partitions": n, "replication_factor": 1,
            "assignments": [], "configs": []}], "timeout_ms": 20000})
        return told["topics"][0]["error_code"], told["throttle_time_ms"]

    def asks(self):
        """A new connection, and whether its request is answered."""
        port = int(self.cluster.bootstrap.split(",")[0].rsplit(":", 1)[1])
        with socket.create_connection(("127.0.0.1", port), timeout=30) as s:
            s.sendall(bytes.fromhex("0000000b" "0012" "0000" "00000007" "0001") + b"c")
            try:
                return len(s.recv(4)) > 0
            except ConnectionError:
                return False

    def addresses(self):
        """Kafka counts over ten seconds and more, so the first twenty pass two a second."""
        one = "--entity-type", "ips", "--entity-name", "127.0.0.1"
        key = "connection_creation_rate"
        self.config("--alter", "--add-config", key + "=2", *one)
        out = self.config("--describe", *one)
        expect("ip '127.0.0.1' are %s=2.0" % key in out, out)
        answered = 0
        while self.asks():
            answered += 1
            expect(answered <= 25, "%d are answered" % answered)
        expect(answered >= 5, "only %d are answered" % answered)
        flotilla = [self.cluster.binary, "quota", "set", "--wait", "60", "-b"]
        run([*flotilla, self.cluster.bootstrap, "--ip", "127.0.0.1", "-u", key], timeout=90)
        until(self.asks, lambda: "the limit is gone, and counts")
        for _ in range(50):
            expect(self.asks(), "the limit is gone, and counts")
        return "%d at once" % answered

    def listener(self):
        """On a broker of its own. At two a second, the fourth waits a second."""
        key = "listener.name.plaintext.max.connection"
        one = Cluster(self.build, 1, self.port + 20, [
            key + "s=4", key + ".creation.rate=2"],
            dev=False)  # `flotilla dev` would hold one of the connections
        held = []

        def answered():
            port = int(one.bootstrap.rsplit(":", 1)[1])
            held.append(Connection("127.0.0.1", port, load()))
            try:
                return bool(held[-1].ask("api_versions", 0, {}))
            except Closed:
                return False

        try:
            one.start()
            begun = time.monotonic()
            expect(all(answered() for _ in range(4)), "fewer than four")
            took = time.monotonic() - begun
            expect(took > 0.99, "four within %.2f s" % took)
            expect(not answered(), "a fifth is let in")
            held[0].close()
            until(answered, lambda: "one that left still counts")
        finally:
            for c in held:
                c.close()
            one.close()

    def mutations(self):
        self.set("controller_mutation_rate=1")
        c = self.wire("maker")
        first = self.create(c, 7, "quota-1", 8)  # two are saved up
        second = self.create(c, 7, "quota-2", 1)
        expect(first == (0, 0), repr(first))
        expect(second[0] == THROTTLING_QUOTA_EXCEEDED and
               1000 <= second[1] <= 6000, repr(second))
        old = self.create(c, 5, "quota-3", 1)  # after having waited
        expect(old[0] == 0, repr(old))
        c.close()
        self.config("--alter", "--delete-config", "controller_mutation_rate",
                    "--entity-type", "clients", "--entity-default")
