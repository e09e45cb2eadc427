"""Small requests that name one large thing again and again: each is answered or has its
connection closed, within bounded memory, and the broker goes on."""

import os

import messages
from bad_requests import first_code, wait
from harness import expect, run
from suite_service import READY, Service

PARTITIONS = 1000
GATHERED_MIB = 256  # LIMIT_REQUEST_GATHERED
ONE = {"name": "t", "partition_indexes": [0]}

# API, version, values, and whether it is answered
CASES = (
    ("list_offsets", 5, {"topics": [{"name": "t", "partitions": []}] * 200000}, True),
    ("describe_transactions", 0, {"transactional_ids": ["x"] * 200000}, False),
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
    ("describe_groups", 5, {"groups": ["g"] * 300000}, False),
)


class Repeats:
    def __init__(self, report, build, port):
        self.report = report
        self.service = Service(os.path.abspath(os.path.join(build, "flotilla")), port)
        self.apis = messages.load()

    def all(self):
        self.report.suite("repeats")
        with self.service:
            if self.report.check("a topic, offsets and a transactional id", self.prepare):
                for case in CASES:
                    self.report.check("%s %d" % case[:2], self.case, *case)

    def ask(self, name, version, values):
        c = messages.Connection("127.0.0.1", self.service.port, self.apis)
        try:
            return c.ask(name, version, values)
        finally:
            c.close()

    def done(self, name, version, values):
        wait(lambda: first_code(self.ask(name, version, values)) == 0)

    def prepare(self):
        s = self.service
        s.until(READY)
        at = "127.0.0.1:%d" % s.port
        run([s.flotilla, "topic", "create", "t", "-p", str(PARTITIONS), "-b", at])
        for kind in (0, 1):
            self.done("find_coordinator", 3, {"key": "x", "key_type": kind})
        self.done("init_producer_id", 2, {"transactional_id": "x", "transaction_timeout_ms": 60000})
        offsets = [
            {"partition_index": p, "committed_offset": 0, "committed_metadata": "m" * 4000}
            for p in range(PARTITIONS // 4)
        ]
        topics = [{"name": "t", "partitions": offsets}]
        self.done("offset_commit", 5, {"group_id": "g", "topics": topics})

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
