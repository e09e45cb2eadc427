"""Brokers get a second data directory, and Kafka's tools show and move what is in
which; one that goes away costs its replicas, and not the broker."""
import contextlib
import json
import os
import signal
import tempfile

import messages
from harness import LEARNT_S, Failed, comes_to, expect, run, until
from launcher import Cluster
from suite_clients import Java

TOPIC = "spread"
PARTITIONS = 12
ANY = "any"


class Disks:
    def __init__(self, report, build, port):
        self.report = report
        self.cluster = Cluster(build, 3, port)
        self.flotilla = self.cluster.binary
        self.java = Java(report, self.cluster, 3, 0)
        self.lines = 0

    def all(self):
        self.report.suite("disks")
        check = self.report.check
        try:
            if check("fetch Kafka's tools", self.java.fetch) and check("start", self.start):
                check("each broker gets a second directory", self.add)
                check("replicas are spread over them", self.spread)
                check("Kafka's tool moves a replica to the other one", self.move)
                check("who has one cordoned of two gets replicas", self.cordon)
                check("one that goes away costs its replicas", self.lose)
                check("it is told that it may not be mounted", self.unmounted)
                check("all is there when it is back", self.back)
                check("every line is there", self.read)
        finally:
            self.cluster.close(self.report.failed())

    def start(self):
        self.cluster.start()

    def dirs(self, node):
        return [self.cluster.path(node, name) for name in ("data", "disk2")]

    def again(self, node):
        """The broker is stopped and started with both directories."""
        self.cluster.end(node, signal.SIGTERM)
        self.cluster.restart(node, "log.dirs=" + ",".join(self.dirs(node)))
        self.cluster.wait_all()

    def restart(self, node):
        self.again(node)
        self.healthy()

    def healthy(self):
        self.cluster.call("cluster health --until-healthy --wait 60", timeout=90)

    def add(self):
        for node in (1, 2, 3):
            self.restart(node)

    def write(self):
        text = b"".join(b"%d\n" % (self.lines + i) for i in range(1000))
        run(["kcat", "-P", "-b", self.cluster.bootstrap, "-t", TOPIC, "-X", "acks=all",
             "-X", "enable.idempotence=true", "-X", "sticky.partitioning.linger.ms=0"], stdin=text)
        self.lines += 1000

    def told(self, node):
        """What Kafka's tool says of a broker: by directory its error, the replicas
        there, and those on their way."""
        out = self.java.tool("LogDirsCommand", "--bootstrap-server", self.cluster.bootstrap,
                             "--describe", "--broker-list", str(node), "--topic-list",
                             TOPIC).decode()
        answer = json.loads([x for x in out.split("\n") if x.startswith("{")][0])
        dirs = answer["brokers"][0]["logDirs"]
        return {d["logDir"]: (d["error"],
                              [p["partition"] for p in d["partitions"] if not p["isFuture"]],
                              [p["partition"] for p in d["partitions"] if p["isFuture"]])
                for d in dirs}

    def spread(self):
        self.cluster.call(f"topic create {TOPIC} -p {PARTITIONS} -r 3")
        self.write()
        for node in (1, 2, 3):
            told = self.told(node)
            expect(sorted(told) == sorted(self.dirs(node)), told)
            expect([len(told[d][1]) for d in told] == [PARTITIONS / 2] * 2, told)

    def move(self):
        data, disk2 = self.dirs(1)
        name = self.told(1)[data][1][0]
        partition = int(name.rsplit("-", 1)[1])
        with tempfile.NamedTemporaryFile("w", suffix=".json") as f:
            json.dump({"version": 1, "partitions": [
                {"topic": TOPIC, "partition": partition, "replicas": [1, 2, 3],
                 "log_dirs": [disk2, ANY, ANY]}]}, f)
            f.flush()
            args = ("reassign.ReassignPartitionsCommand", "--bootstrap-server",
                    self.cluster.bootstrap, "--reassignment-json-file", f.name)
            out = self.java.tool(*args, "--execute").decode()
            expect("Successfully started moving log directory" in out, out)
            seen = []
            until(lambda: seen.append(self.java.tool(*args, "--verify").decode()) or
                  "Reassignment of replica %s-1 completed successfully" % name in seen[-1],
                  lambda: seen[-1])
        told = self.told(1)
        expect(name in told[disk2][1] and name not in told[data][1], told)
        self.write()

    def cordon(self):
        """Whichever broker is asked, a path that this one has not is refused."""
        for node in (1, 2):
            with contextlib.closing(messages.Connection(
                    "127.0.0.1", self.cluster.port + node - 1, messages.load())) as c:
                told = c.ask("incremental_alter_configs", 1, {"resources": [{
                    "resource_type": 4, "resource_name": "1", "configs": [{
                        "name": "cordoned.log.dirs", "config_operation": 0,
                        "value": "/nope"}]}]})["responses"][0]
            expect(told["error_code"] == 42 and "/nope" in told["error_message"], told)
        run([self.flotilla, "config", "set", "--node", "1",
             "cordoned.log.dirs=" + self.dirs(1)[1], "-b", self.cluster.bootstrap])
        rows = json.loads(run([self.flotilla, "node", "list", "-o", "json", "-b",
                               self.cluster.bootstrap]))
        expect(not any(row["cordoned"] for row in rows), rows)

    def lose(self):
        # A clean stop flushes the WAL. A replica that is only in the WAL would be recreated.
        self.restart(1)
        disk2 = self.dirs(1)[1]
        os.rename(disk2, disk2 + ".away")
        until(lambda: self.told(1)[disk2][0] is not None, lambda: self.told(1))
        self.write()
        expect(self.cluster.pid(1) > 0, "the broker ended")
        self.named_offline()

    def named_offline(self):
        line = "not healthy: broker 1 has an offline log directory: %s\n" % self.dirs(1)[1]
        comes_to(lambda: run([self.flotilla, "cluster", "health", "-b", self.cluster.bootstrap],
                             status=None).decode(), lambda out: line in out, LEARNT_S)

    def unmounted(self):
        os.mkdir(self.dirs(1)[1])
        self.again(1)
        expect("is its disk mounted?" in self.cluster.logs(100000), "nothing in the log")
        expect("`flotilla partition move`" in self.cluster.logs(100000), "no advice in the log")
        expect(os.listdir(self.dirs(1)[1]) == [], "something was written there")
        self.named_offline()
        self.write()

    def back(self):
        disk2 = self.dirs(1)[1]
        os.rmdir(disk2)
        os.rename(disk2 + ".away", disk2)
        self.restart(1)
        told = self.told(1)
        expect(sum(len(told[d][1]) for d in told) == PARTITIONS, told)

    def read(self):
        out = run(["kcat", "-C", "-b", self.cluster.bootstrap, "-t", TOPIC, "-e", "-q"])
        got = sorted(int(x) for x in out.split())
        if got != list(range(self.lines)):
            raise Failed("%d lines instead of %d" % (len(got), self.lines))
