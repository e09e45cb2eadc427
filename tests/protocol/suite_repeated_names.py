"""Small requests that name one large thing again and again: each is answered or has its
connection closed, within bounded memory, and the broker goes on. So it does beside large
requests that wait."""

import contextlib
import threading

import messages
from bad_requests import first_code, wait
from harness import expect, run
from suite_service import READY, Service

PARTITIONS = 1000
GATHERED_MIB = 256  # half of response.memory.bytes
MEMORY = 4 << 20  # for requests, where they are to use it up
COORDINATOR_NOT_AVAILABLE, INVALID_TOPIC, INCONSISTENT_GROUP_PROTOCOL = 15, 17, 23
INVALID_REQUEST = 42
ONE = {"name": "t", "partition_indexes": [0]}

# API, version, values, and whether it is answered
CASES = (
    ("list_offsets", 5, {"topics": [{"name": "t", "partitions": []}] * 200000}, True),
    ("describe_transactions", 0, {"transactional_ids": ["x"] * 200000}, True),
    ("describe_transactions", 0, {"transactional_ids": ["large"] * 200000}, False),
    ("describe_producers", 0, {"topics": [ONE] * 50000}, True),
    ("metadata", 9, {"topics": [{"name": "t"}] * 10000}, False),
    (
        *("describe_configs", 4),
        {
            "resources": [{"resource_type": 4, "resource_name": "1", "configuration_keys": None}]
            * 20000
        },
        False,
    ),
    ("offset_fetch", 8, {"groups": [{"group_id": "g", "topics": None}] * 1000}, False),
    (
        *("offset_fetch", 7),
        {"group_id": "g", "topics": [{"name": "t", "partition_indexes": [0] * 200000}]},
        False,
    ),
    ("describe_groups", 5, {"groups": ["g"] * 300000}, True),
    ("describe_groups", 5, {"groups": ["large"] * 300000}, False),
)


def joining(protocols):
    values = {"group_id": "waits", "protocol_type": "other", "protocols": protocols}
    return dict(values, session_timeout_ms=600000, rebalance_timeout_ms=600000)


class Repeats:
    def __init__(self, report, build, port):
        self.report = report
        self.build, self.port = build, port
        self.service = Service(self.build, port)
        self.apis = messages.load()

    def all(self):
        self.report.suite("repeats")
        with self.service:
            if self.report.check("a topic, offsets and a transactional id", self.prepare):
                for case in CASES:
                    self.report.check("%s %d" % case[:2], self.case, *case)
                self.report.check("a member leaves again and again", self.leaves)
                self.report.check("offsets of a group with a long name", self.long_name)
                self.report.check("a member with thousands of protocols", self.protocols)
        more = {"request_memory_bytes": MEMORY, "group_initial_rebalance_delay_ms": 0}
        self.service = Service(self.build, self.port, **more)
        with self.service:
            if self.report.check("the offsets' topic is internal, whoever makes it", self.internal):
                self.report.check("large fetches that wait", self.fetches_wait)
                self.report.check("large joins that wait", self.joins_wait)

    def connect(self):
        return contextlib.closing(messages.Connection("127.0.0.1", self.service.port, self.apis))

    def ask(self, name, version, values):
        with self.connect() as c:
            return c.ask(name, version, values)

    def done(self, name, version, values):
        wait(lambda: first_code(self.ask(name, version, values)) == 0)

    def prepare(self):
        s = self.service
        s.until(READY)
        at = "127.0.0.1:%d" % s.port
        run([s.binary, "topic", "create", "t", "-p", str(PARTITIONS), "-b", at])
        for kind in (0, 1):
            self.done("find_coordinator", 3, {"key": "x", "key_type": kind})
        self.done("init_producer_id", 2, {"transactional_id": "x", "transaction_timeout_ms": 60000})
        offsets = [
            {"partition_index": p, "committed_offset": 0, "committed_metadata": "m" * 4000}
            for p in range(PARTITIONS // 4)
        ]
        topics = [{"name": "t", "partitions": offsets}]
        self.done("offset_commit", 5, {"group_id": "g", "topics": topics})
        self.prepare_large()

    def prepare_large(self):
        """A transaction and a group, both named "large"."""
        who = {"transactional_id": "large"}
        given = self.ask("init_producer_id", 2, dict(who, transaction_timeout_ms=600000))
        who.update({key: given[key] for key in ("producer_id", "producer_epoch")})
        topics = [{"name": "t", "partitions": list(range(PARTITIONS))}]
        self.done("add_partitions_to_txn", 4, {"transactions": [dict(who, topics=topics)]})
        member = joining([{"name": "p", "metadata": b""}])
        self.done("join_group", 3, dict(member, group_id="large", protocol_type="p" * 30000))

    def mib(self, field):
        with open("/proc/%d/status" % self.service.process.pid) as f:
            return int(f.read().split(field + ":")[1].split()[0]) >> 10

    def case(self, name, version, values, is_answered):
        with open("/proc/%d/clear_refs" % self.service.process.pid, "w") as f:
            f.write("5")  # VmHWM begins anew
        before = self.mib("VmRSS")
        try:
            self.ask(name, version, values)
            expect(is_answered, "it is answered")
        except messages.Closed:
            expect(not is_answered, "the connection is closed")
        self.done("api_versions", 0, {})
        more = self.mib("VmHWM") - before
        expect(more < (100 if is_answered else GATHERED_MIB + 100), "%d MiB more" % more)
        return "%d MiB more" % more

    def leaves(self):
        member = {"group_id": "m", "member_id": "x" * 30000, "instance_id": "a"}
        beat = dict(member, rebalance_timeout_ms=60000, subscribed_topic_names=["t"])
        self.done("consumer_group_heartbeat", 1, dict(beat, topic_partitions=[]))
        members = [{"member_id": "", "group_instance_id": "a"}] * 10000
        return self.case("leave_group", 4, {"group_id": "m", "members": members}, True)

    def long_name(self):
        group, many = "n" * 32000, [{"partition_index": 0}] * 20000
        ask = {"group_id": group, "topics": [{"name": "t", "partition_indexes": [0] * 20000}]}
        code = self.ask("offset_fetch", 7, ask)["error_code"]
        expect(code == INVALID_REQUEST, "error %d" % code)
        who = {"transactional_id": "y", "transaction_timeout_ms": 60000}
        self.done("init_producer_id", 2, who)
        given = self.ask("init_producer_id", 2, who)
        who = {key: given[key] for key in ("producer_id", "producer_epoch")}
        who.update(transactional_id="y", group_id=group)
        self.done("add_offsets_to_txn", 2, who)
        commit = dict(who, topics=[{"name": "t", "partitions": many}])
        self.case("offset_commit", 5, {"group_id": group, "topics": commit["topics"]}, True)
        return self.case("txn_offset_commit", 2, commit, True)

    def protocols(self):
        many = [{"name": "p%d" % i, "metadata": b""} for i in range(10000)]
        code = self.ask("join_group", 3, joining(many))["error_code"]
        expect(code == INCONSISTENT_GROUP_PROTOCOL, "error %d" % code)

    def internal(self):
        s = self.service
        s.until(READY)
        for name in ("__consumer_offsets", "t"):
            topic = {"name": name, "num_partitions": 1, "replication_factor": 1}
            self.done("create_topics", 5, {"topics": [topic], "timeout_ms": 30000})
        trim = {"name": "__consumer_offsets", "partitions": [{"partition_index": 0, "offset": -1}]}
        code = first_code(self.ask("delete_records", 1, {"topics": [trim], "timeout_ms": 30000}))
        expect(code == INVALID_TOPIC, "error %d" % code)

    def beside(self, name, version, values, n):
        """While n such requests wait, a small and a large one are answered; their answers."""
        codes = []

        def asks(c):
            with contextlib.suppress(messages.Closed, OSError):
                codes.append(c.ask(name, version, values)["error_code"])
            ended.set()

        ended = threading.Event()
        with contextlib.ExitStack() as opened:
            for _ in range(n):
                c = opened.enter_context(self.connect())
                threading.Thread(target=asks, args=(c,), daemon=True).start()
            expect(ended.wait(30), "all of them wait")
            self.done("api_versions", 0, {})
            self.ask("describe_groups", 0, {"groups": ["g" * 30000] * 20})
        return set(codes)

    def fetches_wait(self):
        fetch = {"replica_id": -1, "max_wait_ms": 600000, "min_bytes": 1, "max_bytes": 1000}
        fetch["topics"] = [{"topic": "t", "partitions": [{"partition_max_bytes": 1000}]}]
        fetch["forgotten_topics_data"] = [{"topic": "f" * 30000, "partitions": []}] * 20
        self.beside("fetch", 11, dict(fetch, session_epoch=-1), 10)

    def joins_wait(self):
        self.done("join_group", 3, joining([{"name": "p", "metadata": b""}]))
        large = joining([{"name": "p", "metadata": bytes(600000)}])
        codes = self.beside("join_group", 3, large, 10)
        expect(codes == {COORDINATOR_NOT_AVAILABLE}, repr(codes))
