"""Kafka's tools move partitions and leaders, also while a broker is down; so does a
program that makes the requests of a rebalancer such as Cruise Control."""
import json
import os

from harness import expect, until
from members import Members
from suite_clients import HERE, Java


class Reassign:
    def __init__(self, report, build, port):
        self.report = report
        self.cluster = Members(build, 4, port)
        self.java = Java(report, self.cluster, 3, 0)

    def all(self):
        self.report.suite("reassign")
        check = self.report.check
        try:
            if check("fetch Kafka's tools", self.java.fetch) and check("start", self.start):
                check("a rebalancer's requests", self.rebalancer)
                check("--generate, --execute with a throttle, --cancel", self.cancel,
                      "--throttle", "50000")
                check("cordoned.log.dirs by kafka-configs.sh", self.cordon)
                check("kafka-leader-election.sh while a broker is down", self.elect)
                check("the same with a throttle while it is down", self.cancel_down)
                check("--execute and --verify take its replicas off it", self.finish)
        finally:
            self.cluster.close(self.report.failed())

    def tool(self, name, *args, status=0):
        return self.java.tool(name, "--bootstrap-server", self.cluster.bootstrap, *args,
                              status=status).decode()

    def file(self, content):
        path = os.path.join(self.cluster.data, "tool.json")
        with open(path, "w", encoding="utf-8") as f:
            json.dump(content, f)
        return path

    def reassign(self, text, *args):
        out = self.tool("reassign.ReassignPartitionsCommand", "--reassignment-json-file",
                        self.file(self.plan), *args)
        expect(text in out, out)
        return out

    def settled(self):
        c = self.cluster
        until(lambda: c.ask("partition moves") == [], lambda: c.call("partition moves"), 120, 0.3)

    def start(self):
        c = self.cluster
        c.start()
        c.call("topic create big -p 2 -r 3")
        c.call("partition move big --to 4,1,2 --wait 60")
        c.fill("big", 100)

    def rebalancer(self):
        self.java.main(os.path.join(HERE, "programs", "java", "Rebalance.java"),
                       self.cluster.bootstrap)

    def cancel(self, *throttle):
        before = self.cluster.replicas("big")
        out = self.tool("reassign.ReassignPartitionsCommand", "--generate", "--broker-list",
                        "1,2,3", "--topics-to-move-json-file",
                        self.file({"version": 1, "topics": [{"topic": "big"}]}))
        self.plan = json.loads(out.strip().splitlines()[-1])
        self.reassign("Successfully started", "--execute", *throttle)
        self.reassign("big-0 is still in progress", "--verify")
        self.reassign("Successfully cancelled", "--cancel")
        self.settled()
        expect(self.cluster.replicas("big") == before, repr(self.cluster.replicas("big")))

    def cordon(self):
        c = self.cluster
        args = ("kafka.admin.ConfigCommand", "--bootstrap-server", c.bootstrap, "--alter",
                "--entity-type", "brokers", "--entity-name", "3")
        self.java.main(*args, "--add-config", "cordoned.log.dirs=*")
        c.call("topic create new -p 4 -r 3")
        expect(not any(3 in r for r in c.replicas("new")), repr(c.replicas("new")))
        self.java.main(*args, "--delete-config", "cordoned.log.dirs")

    def elect(self):
        self.cluster.end(4)
        self.cluster.wait_state(4, "down")
        args = "LeaderElectionCommand", "--topic", "big", "--election-type", "preferred"
        out = self.tool(*args, "--partition", "0", status=None)
        expect("PreferredLeaderNotAvailable" in out, out)
        out = self.tool(*args, "--partition", "1")
        expect("already elected" in out, out)

    def cancel_down(self):
        """The tool sends the throttle to the broker that is down, too."""
        self.cancel("--throttle", "50000")

    def finish(self):
        self.reassign("Successfully started", "--execute", "--throttle", "100000000")
        self.settled()
        out = self.reassign("Clearing broker-level throttles", "--verify")
        expect(out.count("is completed") == 2, out)
        expect(len(self.cluster.call("consume big -e").split()) == 10000, "records are missing")
