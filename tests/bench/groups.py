"""Transaction and consumer group workloads."""
import json
import os
import sys
import time

import harness
import messages

HERE = os.path.dirname(os.path.abspath(__file__))
OFFSETS_TOPIC = "__consumer_offsets"
PARTITIONS = 100  # of the topic whose offsets a group has
MEMBERS = 10  # of a group
LIMIT_S = 120
COMMIT, FETCH = ("offset_commit", 8), ("offset_fetch", 7)


def java(driver, source, *args):
    """Runs a Java program from this folder and parses its last line as JSON."""
    out = harness.run(["java", "-Xmx1g", "-Xss256k", "-cp",
                       driver.jars + "/*", os.path.join(HERE, source)] +
                      [str(a) for a in args], timeout=1800)
    return json.loads(out.decode().strip().split("\n")[-1])


def commits(driver, cluster, topic, row):
    return java(driver, "Commits.java", cluster.bootstrap, topic, row.warm,
                row.records, row.size)


def members(driver, cluster, topic, row):
    """As many consumers as the row has records."""
    return json.loads(harness.run(
        [sys.executable, os.path.join(HERE, "leaving.py"), driver.options.build,
         cluster.bootstrap, topic, str(row.partitions), row.protocol,
         str(max(1, row.records // MEMBERS)), str(MEMBERS)], timeout=600))


def java_hash(text):
    n = 0
    for c in text.encode():
        n = (31 * n + c) & 0xffffffff
    return n & 0x7fffffff


class Takeover:
    """Kills a broker that coordinates groups with PARTITIONS offsets each, and measures
    the time until all offsets can be fetched again."""

    def __init__(self, cluster, topic, count):
        self.cluster, self.topic, self.count = cluster, topic, count
        self.apis = messages.load()
        self.open = {}

    def ask(self, address, name, version, values):
        """Returns the response, or None if the request fails."""
        try:
            if address not in self.open:
                host, port = address.rsplit(":", 1)
                self.open[address] = messages.Connection(host, int(port),
                                                         self.apis)
            return self.open[address].ask(name, version, values)
        except (OSError, messages.Closed, ValueError):
            self.open.pop(address, None)
            return None

    def addresses(self):
        return self.cluster.bootstrap.split(",")

    def coordinator(self, group):
        """Returns the coordinator's address, or None if there is none."""
        for address in self.addresses():
            told = self.ask(address, "find_coordinator", 3, {
                "key": group, "key_type": 0})
            if told and told["error_code"] == 0:
                return "%s:%d" % (told["host"], told["port"])
        return None

    def pick(self):
        """Groups of the partitions that one broker leads, by partition."""
        harness.until(lambda: self.coordinator("any"),
                      lambda: "no group has a coordinator", LIMIT_S)
        told = self.ask(self.addresses()[0], "metadata", 12, {
            "topics": [{"name": OFFSETS_TOPIC}]})
        partitions = told["topics"][0]["partitions"]
        self.victim = partitions[0]["leader_id"]
        led = {p["partition_index"] for p in partitions
               if p["leader_id"] == self.victim}
        self.groups, i = {}, 0
        while sum(map(len, self.groups.values())) < self.count:
            name = "group-%d" % i
            at = java_hash(name) % len(partitions)
            i += 1
            if at in led:
                self.groups.setdefault(at, []).append(name)

    def commit(self):
        rows = [{"partition_index": p, "committed_offset": p,
                 "committed_leader_epoch": -1, "committed_metadata": ""}
                for p in range(PARTITIONS)]
        for names in self.groups.values():
            address = self.coordinator(names[0])
            for name in names:
                told = self.ask(address, *COMMIT, {
                    "group_id": name, "generation_id_or_member_epoch": -1,
                    "member_id": "", "group_instance_id": None,
                    "topics": [{"name": self.topic, "partitions": rows}]})
                harness.expect(told is not None and not any(
                    p["error_code"] for p in told["topics"][0]["partitions"]),
                    "%s is not committed: %r" % (name, told))

    def told(self, group):
        address = self.coordinator(group)
        told = address and self.ask(address, *FETCH, {
            "group_id": group, "require_stable": False, "topics": [{
                "name": self.topic, "partition_indexes": [7]}]})
        return (told and told["error_code"] == 0 and
                told["topics"][0]["partitions"][0]["committed_offset"] == 7)

    def run(self):
        self.pick()
        self.commit()
        begun = time.monotonic()
        os.kill(self.cluster.pids()[self.victim - 1], 9)
        for names in self.groups.values():
            while not self.told(names[-1]):
                harness.expect(time.monotonic() - begun < LIMIT_S,
                               "%s has no coordinator" % names[-1])
                time.sleep(0.005)
        return {"takeover": time.monotonic() - begun}


def takeover(driver, cluster, topic, row):
    return Takeover(cluster, topic, row.records).run()
