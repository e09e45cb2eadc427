#!/usr/bin/env python3
"""Requests that name a great deal, and scrapes, of a broker with many partitions:
none may keep the loop of a shard, and with it everybody else, for longer than
a few milliseconds. The broker itself says when a turn took long; what counts is
the time it worked, as the machine may be busy. Ends with "N passed, M failed"."""
import argparse
import os
import re
import socket
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)),
                                "..", "harness"))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "protocol"))
import messages
from harness import Report, comes_to, expect, http_get, until
from launcher import Cluster
from suite_wire import batch

TOLD_EVERY = 1.2  # seconds: a broker logs stalls once a second
LED_MOST, OFFSETS_MOST = 20000, 100000  # that a scrape tells (monitoring/limits.h)
LONG = re.compile(r"event loop stalled.* shard=(\d+) ms=(\d+) "
                  r"work_ms=(\d+) turns=(\d+)")
TRANSACTION_CASES = ("add_partitions_to_txn: all", "txn_offset_commit: all", "end_txn: all")


class Turns:
    def __init__(self, args, report):
        self.args, self.report, self.rows = args, report, []
        self.apis = messages.load()
        self.read = 0  # of the broker's log
        self.cluster = Cluster(args.build, 1, args.port, defines=[
            "num.partitions=1", "shards=2", "auto.create.topics.enable=false",
            "offsets.topic.num.partitions=4"])
        self.admin = f"127.0.0.1:{self.cluster.port + 2}"  # follows the peer port
        self.cluster.defines.append(f"admin.listener={self.admin}")
        self.topics = [f"wide-{i}" for i in range(args.topics)]
        self.n = args.partitions // args.topics

    def told(self):
        """Returns the event loop stalls logged since the last call."""
        with open(self.cluster.path(1, "broker.log")) as log:
            log.seek(self.read)
            text = log.read()
            self.read = log.tell()
        return [tuple(map(int, m)) for m in LONG.findall(text)]

    def start(self):
        self.cluster.start()
        for name in self.topics:
            self.cluster.call(f"topic create {name} -p {self.n} -r 1", timeout=300)
        self.connection = messages.Connection(
            "127.0.0.1", self.cluster.port, self.apis)

    def ask(self, name, version, values):
        return self.connection.ask(name, version, values)

    def case(self, name, api, version, values, check=None):
        self.measure(name, lambda: self.ask(api, version, values), check)

    def measure(self, name, ask, check):
        if self.args.case not in name:
            return

        def measured():
            time.sleep(TOLD_EVERY)
            self.told()
            begun = time.monotonic()
            answer = ask()
            seconds = time.monotonic() - begun
            time.sleep(TOLD_EVERY)
            turns = self.told()
            longest = max(turns, key=lambda t: t[2], default=(0, 0, 0, 0))
            self.rows.append((name, seconds, longest[1], longest[2],
                              sum(t[3] for t in turns)))
            if check:
                check(answer)
            expect(longest[2] <= self.args.most,
                   f"a turn worked for {longest[2]} ms")
            return f"{seconds:.2f} s"
        self.report.check(name, measured)

    def per_partition(self, field, **values):
        """Every partition of every topic, each with these values."""
        return [{"name": t, "partitions": [dict(values, **{field: p})
                                           for p in range(self.n)]}
                for t in self.topics]

    def numbers(self, key="name", to="partition_indexes"):
        return [{key: t, to: list(range(self.n))} for t in self.topics]

    def of_all(self, topics, field, holds):
        """Checks that every partition has an error-free result that satisfies
        `holds`."""
        parts = [p for t in topics for p in t[field]]
        wrong = [p for p in parts if p["error_code"] != 0 or not holds(p)]
        expect(len(parts) == self.n * len(self.topics) and not wrong,
               f"{len(wrong)} of {len(parts)} are wrong: {wrong[:1]}")

    # ---- what may be asked ------------------------------------------------
    def metadata(self):
        n = self.args.names
        self.case("metadata: all", "metadata", 9, {"topics": None},
                  lambda a: expect(sum(len(t["partitions"])
                                       for t in a["topics"]) >=
                                   self.n * len(self.topics), "not all"))
        self.case("metadata: unknown names", "metadata", 9, {
            "topics": [{"name": f"unknown-{i}"} for i in range(n)],
            "allow_auto_topic_creation": False},
            lambda a: expect(len(a["topics"]) == n, "not all"))
        self.case("describe_topic_partitions: unknown names",
                  "describe_topic_partitions", 0, {
                      "topics": [{"name": f"unknown-{i}"}
                                 for i in range(n)],
                      "response_partition_limit": 2000},
                  lambda a: expect([t["name"] for t in a["topics"]] ==
                                   sorted(f"unknown-{i}" for i in range(n)),
                                   "topics are missing or out of order"))
        self.case("describe_configs: topics", "describe_configs", 4, {
            "resources": [{"resource_type": 2, "resource_name":
                           self.topics[i % len(self.topics)]}
                          for i in range(2000)], "include_synonyms": True})
        self.case("create_topics, checked only", "create_topics", 5, {
            "topics": [{"name": f"new-{i}", "num_partitions": 1,
                        "replication_factor": 1} for i in range(n)],
            "timeout_ms": 30000, "validate_only": True})
        self.case("delete_topics: unknown names", "delete_topics", 4, {
            "topic_names": [f"unknown-{i}" for i in range(n)],
            "timeout_ms": 30000})
        self.case("elect_leaders: all", "elect_leaders", 2, {
            "election_type": 0, "topic_partitions": None,
            "timeout_ms": 5000})
        self.case("list_config_resources", "list_config_resources", 1, {})

    def partitions(self):
        self.case("list_offsets: all", "list_offsets", 5, {
            "replica_id": -1,
            "topics": self.per_partition("partition_index", timestamp=-1)})
        self.case("offset_for_leader_epoch: all", "offset_for_leader_epoch",
                  4, {"replica_id": -1, "topics": [
                      {"topic": t["name"], "partitions": t["partitions"]}
                      for t in self.per_partition("partition",
                                                  leader_epoch=1)]})
        self.case("delete_records: all", "delete_records", 2, {
            "topics": self.per_partition("partition_index", offset=0),
            "timeout_ms": 30000})
        self.case("describe_producers: all", "describe_producers", 0, {
            "topics": self.numbers()})
        self.case("describe_log_dirs: all", "describe_log_dirs", 4, {
            "topics": None})
        records = batch(b"x" * 100)
        self.case("produce: all", "produce", 9, {
            "acks": -1, "timeout_ms": 30000, "topic_data": [
                {"name": t, "partition_data": [
                    {"index": p, "records": records}
                    for p in range(self.n)]} for t in self.topics]},
            lambda a: self.of_all(a["responses"], "partition_responses",
                                  lambda p: p["base_offset"] == 0))
        fetch = {
            "replica_id": -1, "max_wait_ms": 500, "min_bytes": 1,
            "max_bytes": 50 << 20, "session_id": 0, "session_epoch": 0,
            "topics": [{"topic": t, "partitions": [
                {"partition": p, "fetch_offset": 0,
                 "partition_max_bytes": 1 << 20}
                for p in range(self.n)]} for t in self.topics]}
        self.case("fetch: all, from the start", "fetch", 12, fetch,
                  lambda a: self.of_all(a["responses"], "partitions", lambda p: len(
                      p["records"]) == len(records) * p["high_watermark"]))
        for t in fetch["topics"]:
            for p in t["partitions"]:
                p["fetch_offset"] = 1
        self.case("fetch: all, at the end", "fetch", 12, fetch)

    def groups(self):
        n = self.args.names
        self.ask("find_coordinator", 4, {"key_type": 0, "coordinator_keys": ["g"]})
        until(lambda: self.commit_all("g"), lambda: "not committed")
        self.measure("offset_commit: all", lambda: self.commit_all("g"),
                     lambda done: expect(done, "not committed"))
        self.case("offset_fetch: all", "offset_fetch", 7, {
            "group_id": "g", "topics": None})
        self.case("offset_fetch: named", "offset_fetch", 7, {
            "group_id": "g", "topics": self.numbers()},
            lambda a: self.of_all(a["topics"], "partitions",
                                  lambda p: p["committed_offset"] == 0))
        self.case("offset_delete: all", "offset_delete", 0, {
            "group_id": "g", "topics": [
                {"name": t, "partitions": [{"partition_index": p}
                                           for p in range(self.n)]}
                for t in self.topics]}, self.none_left)
        names = [f"group-{i}" for i in range(n)]
        self.case("find_coordinator", "find_coordinator", 4, {
            "key_type": 0, "coordinator_keys": names})
        self.case("describe_groups: unknown names", "describe_groups", 5, {
            "groups": names})
        self.case("delete_groups: unknown names", "delete_groups", 2, {
            "groups_names": names})

    def transactions(self):
        """One transaction over every partition, with an offset for each."""
        if not any(self.args.case in name for name in TRANSACTION_CASES):
            return
        self.ask("find_coordinator", 4, {"key_type": 0, "coordinator_keys": ["t"]})
        self.ask("find_coordinator", 4, {"key_type": 1, "coordinator_keys": ["t"]})

        def retrying(api, version, values):
            return comes_to(lambda: self.ask(api, version, values),
                            lambda a: a["error_code"] == 0)

        def step(name, ask, check):
            if self.args.case in name:
                self.measure(name, ask, check)
            else:
                ask()

        def end():
            retrying("end_txn", 3, dict(who, committed=True))
            # The next transaction begins when all markers are written.
            retrying("add_offsets_to_txn", 3, dict(who, group_id="t"))
            return self.ask("offset_fetch", 7, {
                "group_id": "t", "require_stable": True,
                "topics": [{"name": self.topics[-1], "partition_indexes": [self.n - 1]}]})
        producer = retrying("init_producer_id", 4, {
            "transactional_id": "t", "transaction_timeout_ms": 600000})
        who = {"transactional_id": "t", "producer_id": producer["producer_id"],
               "producer_epoch": producer["producer_epoch"]}
        retrying("add_offsets_to_txn", 3, dict(who, group_id="t"))
        add, commit, finish = TRANSACTION_CASES
        step(add, lambda: self.ask("add_partitions_to_txn", 3, {
            **{"v3_and_below_" + key: value for key, value in who.items()},
            "v3_and_below_topics": self.numbers(to="partitions")}),
            lambda a: expect(all(p["partition_error_code"] == 0
                                 for t in a["results_by_topic_v3_and_below"]
                                 for p in t["results_by_partition"]), "not added"))
        step(commit, lambda: self.ask("txn_offset_commit", 3, dict(
            who, group_id="t", member_id="", topics=self.per_partition(
                "partition_index", committed_offset=7, committed_metadata=""))),
            lambda a: self.of_all(a["topics"], "partitions", lambda p: True))
        step(finish, end, lambda a: expect(
            a["topics"][0]["partitions"][0]["committed_offset"] == 7, "not committed"))

    def none_left(self, answer):
        self.of_all(answer["topics"], "partitions", lambda p: True)
        left = self.ask("offset_fetch", 7, {"group_id": "g", "topics": None})
        expect(not left["topics"], "offsets are left")

    def in_order(self):
        """A small request does not pass a large one before it, nor is it lost
        when its client closes without waiting."""
        topic, last = self.topics[-1], self.n - 1

        def produce(value, partitions):
            records = batch(value)
            return {"acks": 0, "timeout_ms": 30000, "topic_data": [
                {"name": topic, "partition_data": [
                    {"index": p, "records": records} for p in partitions]}]}

        def commit(offset, partitions):
            return {"group_id": "order", "member_id": "", "topics": [
                {"name": topic, "partitions": [
                    {"partition_index": p, "committed_offset": offset}
                    for p in partitions]}]}

        def records():
            return self.ask("fetch", 12, {
                "replica_id": -1, "max_bytes": 1 << 20, "session_epoch": -1,
                "topics": [{"topic": topic, "partitions": [
                    {"partition": last, "partition_max_bytes": 1 << 20}]}]}
            )["responses"][0]["partitions"][0]["records"]

        def committed():
            return [p["committed_offset"] for p in self.ask("offset_fetch", 7, {
                "group_id": "order", "topics": [
                    {"name": topic, "partition_indexes": [last - 1, last]}]}
            )["topics"][0]["partitions"]]
        c = messages.Connection("127.0.0.1", self.cluster.port, self.apis)
        c.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        c.send("produce", 9, produce(b"first", range(self.n)))
        c.send("produce", 9, produce(b"second", [last]))
        c.close()
        got = comes_to(records, lambda r: b"first" in r and b"second" in r, 30)
        expect(got.index(b"first") < got.index(b"second"), "a record passed")
        self.ask("find_coordinator", 4, {"key_type": 0, "coordinator_keys": ["order"]})
        until(lambda: self.commit_all("order"), lambda: "not committed")
        c = messages.Connection("127.0.0.1", self.cluster.port, self.apis)
        c.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        c.send("offset_commit", 8, commit(1, range(self.n)))
        c.send("offset_commit", 8, commit(2, [last]))
        comes_to(committed, lambda offsets: offsets == [1, 2], 30)
        c.close()

    def page(self, path):
        return http_get(self.admin, path)

    def commit_all(self, group):
        answer = self.ask("offset_commit", 8, {
            "group_id": group, "member_id": "", "topics": self.per_partition(
                "partition_index", committed_offset=0, committed_metadata="")})
        return all(p["error_code"] == 0 for t in answer["topics"]
                   for p in t["partitions"])

    def scrapes(self):
        """Scrapes with the maximum number of exported offsets, all in one partition of
        __consumer_offsets: these names have the same Java hash."""
        if self.args.case not in "scrape":
            return
        groups = ["AaAaAa", "AaAaBB", "AaBBAa", "AaBBBB", "BBAaAa"]
        led = self.n * len(self.topics)
        self.ask("find_coordinator", 4, {"key_type": 0,
                                         "coordinator_keys": groups})
        for group in groups:
            until(lambda g=group: self.commit_all(g), lambda: "not committed")

        def each_once(page):
            for name, n in (("topic_partition_leader{", min(led, LED_MOST)),
                            ("consumergroup_lag{",
                             min(led * len(groups), OFFSETS_MOST))):
                series = [line.split()[0] for line in page.splitlines()
                          if line.startswith("kafka_" + name)]
                expect(len(set(series)) == len(series) >= n,
                       f"{len(series)} of {name}, {len(set(series))} differ")
        self.measure("scrape: /metrics", lambda: self.page("/metrics"), None)
        self.measure("scrape: /metrics/kafka_exporter",
                     lambda: self.page("/metrics/kafka_exporter"), each_once)

    def run(self):
        self.report.suite("turns")
        try:
            self.start()
            until(lambda: all(
                p["leader_id"] >= 0 for t in self.ask(
                    "metadata", 9, {"topics": None})["topics"]
                for p in t["partitions"]), lambda: "not all led", 120)
            self.metadata()
            self.partitions()
            self.groups()
            self.scrapes()
            self.transactions()  # its offsets would count against the scrape's limit
            if self.args.case in "order":
                self.report.check("order behind a large request", self.in_order)
        finally:
            self.cluster.close()

    def print_table(self):
        print(f"\n{'REQUEST':42} {'SECONDS':>8} {'LONGEST TURN':>12} "
              f"{'OF WORK':>8} {'LONG':>6}")
        for name, seconds, ms, work_ms, n in self.rows:
            print(f"{name:42} {seconds:8.2f} {ms:9} ms {work_ms:5} ms {n:6}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", default="build")
    parser.add_argument("--port", type=int, default=39292)
    parser.add_argument("--topics", type=int, default=4)
    parser.add_argument("--partitions", type=int, default=20000)
    parser.add_argument("--names", type=int, default=30000,
                        help="topics or groups named by a request")
    parser.add_argument("--most", type=int, default=25,
                        help="milliseconds that a turn may work")
    parser.add_argument("--case", default="", help="names that contain this")
    args = parser.parse_args()
    report = Report()
    turns = Turns(args, report)
    turns.run()
    turns.print_table()
    return report.finish()


if __name__ == "__main__":
    sys.exit(main())
