"""What the cluster says of itself is true, and it heals by itself: replicas
that copy, a broker that is killed. Brokers of its own."""
import contextlib
import json
import os
import shutil
import subprocess
import tempfile
import time

import messages
from harness import LEARNT_S, Failed, comes_to, expect, free_ports, run, until
from launcher import Cluster
from suite_wire import batch

TOPIC = "state"
PARTITIONS = 6
# A session lasts 3 s; peers see that a process is gone at once.
SEEN_DOWN_S = 2.0
NOT_LEADER = 6
NOT_ENOUGH_REPLICAS = 19
STORAGE_ERROR = 56
DISK_MIB = 200


class State:
    def __init__(self, report, build, port):
        self.report = report
        self.cluster_build = build
        self.cluster = Cluster(build, 3, port)
        self.apis = messages.load()

    def all(self):
        self.report.suite("state")
        check = self.report.check
        try:
            if check("start", self.start):
                check("a killed broker is soon told of", self.killed)
                check("a replica that copies is not in sync", self.copies)
                check("a write that too few replicas can take is refused",
                      self.too_few)
                check("a broker that comes back elsewhere is found", self.moves)
                check("so are all that come back elsewhere at once",
                      self.all_move)
                self.cluster.close()
                check("full disks leave room for what makes room",
                      self.full_disks)
        finally:
            self.cluster.close(self.report.failed())

    def tool(self, *args, node=1, status=0, timeout=120):
        return run([self.cluster.binary, *args, "-b", "127.0.0.1:%d" % (
            self.cluster.port + node - 1)], timeout, status)

    def at(self, node, name, version, values):
        c = messages.Connection("127.0.0.1", self.cluster.port + node - 1,
                                self.apis)
        try:
            return c.ask(name, version, values)
        finally:
            c.close()

    def start(self):
        self.cluster.start()
        self.tool("topic", "create", TOPIC, "-p", str(PARTITIONS), "-r", "3")
        self.tool("cluster", "health", "--until-healthy", "--wait", str(LEARNT_S))

    def healthy(self):
        return json.loads(self.tool("cluster", "health", "-o", "json", status=None, timeout=60))

    def killed(self):
        pid = self.cluster.kill(3)
        begun = time.monotonic()
        wanted = ["broker 3 is down", "%d partitions with" % PARTITIONS]
        until(lambda: all(any(r.startswith(w) for r in self.healthy()["reasons"])
                          for w in wanted),
              lambda: repr(self.healthy()), 20, 0.05)
        seconds = time.monotonic() - begun
        self.cluster.wait_dead(3, pid)
        expect(seconds < SEEN_DOWN_S, "only after %.1f s" % seconds)
        return "after %.1f s" % seconds

    def in_sync(self, node):
        """Partitions of which that broker says that 3 has all."""
        topic = self.at(node, "describe_topic_partitions", 0,
                        {"topics": [{"name": TOPIC}]})["topics"][0]
        return {p["partition_index"] for p in topic["partitions"]
                if 3 in p["isr_nodes"]}

    def sizes(self, node):
        got = self.at(node, "describe_log_dirs", 4, {"topics": None})
        return {p["partition_index"]: p["partition_size"]
                for t in got["results"][0]["topics"] if t["name"] == TOPIC
                for p in t["partitions"]}

    def copies(self):
        """Broker 3 was away while much was written."""
        self.tool("bench", "produce", TOPIC, "-n", "200000", "-s", "1024")
        whole = self.sizes(1)
        expect(sum(whole.values()) > 100 << 20, "little was written")
        self.cluster.restart(3)
        early = 0
        end = time.monotonic() + 60
        done = set()
        while len(done) < PARTITIONS:
            expect(time.monotonic() < end, "only %r are in sync" % done)
            for node in (1, 2, 3):
                try:
                    done = self.in_sync(node)
                    has = self.sizes(3)
                except ConnectionRefusedError:
                    continue  # it is starting
                early += not done
                for p in done:
                    expect(has.get(p, 0) > 0.9 * whole[p],
                           "broker %d says that %s/%d is in sync, which has "
                           "%d of %d bytes" % (node, TOPIC, p, has.get(p, 0),
                                               whole[p]))
            time.sleep(0.02)
        expect(early > 0, "it was in sync from the beginning")
        self.tool("cluster", "health", "--until-healthy", "--wait", "30")

    def too_few(self):
        """min.insync.replicas of 3 while broker 3 is away, and of 5."""
        self.tool("topic", "create", "strict", "-r", "3", "-c",
                  "min.insync.replicas=3")
        self.tool("topic", "create", "odd", "-r", "1", "-c",
                  "min.insync.replicas=5")
        expect(self.produced("odd") == 0, "more than there are is not all")
        self.takes("strict")
        self.cluster.end(3)
        comes_to(lambda: [self.first_of(node, "strict") for node in (1, 2)],
                 lambda told: all(3 not in p["isr_nodes"] and
                                  p["leader_id"] in (1, 2) for p in told), 10)
        begun = time.monotonic()
        error = self.produced("strict")
        expect(error == NOT_ENOUGH_REPLICAS, "error %d" % error)
        expect(time.monotonic() - begun < 1, "told late")
        self.cluster.restart(3)
        self.takes("strict", 30)

    def first_of(self, node, topic):
        got = self.at(node, "describe_topic_partitions", 0,
                      {"topics": [{"name": topic}]})
        return got["topics"][0]["partitions"][0]

    def produced(self, topic):
        """The error of one record that all shall have, asked of its leader."""
        return comes_to(lambda: self.produced_once(topic),
                        lambda error: error != NOT_LEADER, 10)

    def produced_once(self, topic):
        leader = self.first_of(1, topic)["leader_id"]
        if leader < 0:
            return NOT_LEADER
        got = self.at(leader, "produce", 9, {
            "transactional_id": None, "acks": -1, "timeout_ms": 10000,
            "topic_data": [{"name": topic, "partition_data": [
                {"index": 0, "records": batch(b"x")}]}]})
        part = got["responses"][0]["partition_responses"][0]
        return part["error_code"]

    def takes(self, topic, seconds=10):
        until(lambda: self.produced(topic) == 0,
              lambda: "error %d" % self.produced(topic), seconds)

    def well(self):
        self.tool("cluster", "health", "--until-healthy", "--wait", "30")
        for topic in (TOPIC, "strict"):
            self.takes(topic)

    def moves(self):
        """The others have only its old address."""
        port = free_ports(self.cluster.port + 40, 1)
        self.cluster.end(3)
        time.sleep(2)  # by now it is dialled rarely
        self.cluster.restart(3, "peer.listener=127.0.0.1:%d" % port)
        self.well()

    def all_move(self):
        """Only the seeds have the new addresses."""
        port = free_ports(self.cluster.port + 60, 3)
        peers = ["127.0.0.1:%d" % (port + i) for i in range(3)]
        pids = [self.cluster.kill(node) for node in (1, 2, 3)]
        for node in (1, 2, 3):
            self.cluster.wait_dead(node, pids[node - 1])
        for node in (1, 2, 3):
            self.cluster.restart(node, "peer.listener=" + peers[node - 1],
                                 "seeds=" + ",".join(peers))
        self.well()

    def full_disks(self):
        """Written to until they take no more, then filled to the last byte by
        others; and all brokers are killed."""
        top = tempfile.mkdtemp(prefix="flotilla-disks-")
        disks = [os.path.join(top, "broker-%d" % node) for node in (1, 2, 3)]
        mounted = []
        try:
            for d in disks:
                os.mkdir(d)
                if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=%dm" %
                                   DISK_MIB, "none", d], check=False,
                                  stderr=subprocess.DEVNULL).returncode != 0:
                    return "not tried: no tmpfs may be mounted here"
                mounted.append(d)
            self.cluster = Cluster(self.cluster_build, 3,
                                   free_ports(self.cluster.port + 80, 6),
                                   data=top)
            self.cluster.start()
            return self.fill(disks)
        except Failed as e:  # the logs go with the disks
            raise Failed("%s\n%s" % (e, self.cluster.logs())) from e
        finally:
            self.cluster.stop()
            for d in mounted:
                subprocess.run(["umount", d], check=False)
            shutil.rmtree(top, ignore_errors=True)

    def full(self):
        return [r for r in self.healthy()["reasons"] if "disk is full" in r]

    def fill(self, disks):
        self.tool("topic", "create", TOPIC, "-p", "6", "-r", "3")
        self.tool("topic", "create", "strict", "-r", "3")
        self.tool("bench", "produce", TOPIC, "-n", "1000000", "-s", "1024",
                  "--wait", "3", status=None)
        until(self.full, lambda: repr(self.healthy()), 10)
        for d in disks:
            with open(os.path.join(d, "others"), "wb", 0) as f:
                with contextlib.suppress(OSError):
                    while f.write(bytes(1 << 16)):
                        pass
        until(lambda: len(self.full()) == 3, lambda: repr(self.healthy()), 10)
        expect(self.produced(TOPIC) == STORAGE_ERROR, "it takes records")
        pids = [self.cluster.kill(node) for node in (1, 2, 3)]
        for node in (1, 2, 3):
            self.cluster.wait_dead(node, pids[node - 1])
            self.cluster.restart(node)
        until(lambda: self.led_but_full(), lambda: repr(self.healthy()), 20)
        self.tool("topic", "trim", TOPIC, "--before", "end", "--yes")
        until(lambda: not self.full(), lambda: repr(self.healthy()), 20)
        self.takes("strict")
        self.tool("topic", "delete", TOPIC, "--yes")
        self.tool("cluster", "health", "--until-healthy", "--wait", "20")
        return None

    def led_but_full(self):
        """Nothing else is wrong, but for a replica that was behind and has no
        room for what it lacks."""
        try:
            return len(self.full()) == 3 and all(
                "disk is full" in r or "not in sync" in r
                for r in self.healthy()["reasons"])
        except (ValueError, KeyError):
            return False  # nobody answers yet
