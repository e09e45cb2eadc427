"""Brokers that share an object store and tier within a fraction of a second."""

import contextlib
import glob
import hashlib
from pathlib import Path

from backup_cluster import producer, read, write
from harness import until
from members import TOLERATE_STALLS, Members
from wire_client import WireClient

EARLIEST, LATEST, EARLIEST_LOCAL, LAST_TIERED, EARLIEST_PENDING = -2, -1, -4, -5, -6
SETTINGS = [
    "auto.create.topics.enable=false",
    "log.retention.check.interval.ms=100",
    "offsets.topic.num.partitions=2",
    "settle.interval.ms=100",
    "tier.check.interval.ms=500",
    "tier.object.bytes=65536",
    "tier.upload.interval.ms=200",
    TOLERATE_STALLS,
]
AUTHORIZER = [
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found=true",
]
TIERED = ["remote.storage.enable=true", "local.retention.ms=1", "segment.bytes=65536"]


def value_of(number):
    """1 KiB that differs for each number."""
    return hashlib.shake_128(b"%d" % number).hexdigest(512).encode()


class TierCluster(Members):
    """Unless the settings have a tier.url, the store is the directory `bucket`."""

    dev_store = True

    def __init__(self, build, n, port, settings=(), dev=False, **options):
        replicas = [
            f"{kind}.replication.factor={min(n, 3)}" for kind in ("default", "offsets.topic")
        ]
        super().__init__(build, n, port, [*SETTINGS, *replicas, *settings], dev=dev, **options)
        self.bucket = Path(self.data, "tier")
        if not dev:
            self.bucket.mkdir(exist_ok=True)

    def settings(self, node):
        return super().settings(node) | {"tier.url": f"file://{self.bucket}", "shards": 2}

    def create_tiered(self, topic, *settings, partitions=1):
        """A topic whose records leave the local disks as soon as they are uploaded."""
        merged = dict(each.split("=", 1) for each in (*TIERED, *settings))
        options = " ".join(f"-c {key}={value}" for key, value in merged.items())
        self.call(f"topic create {topic} -p {partitions} {options}")

    def write(self, topic, numbers, partition=0):
        """Writes value_of() each number with librdkafka, in batches of at most 16 KiB."""
        client = producer(self, **{"batch.size": 16384})
        write(client, topic, [(None, value_of(number)) for number in numbers], partition)

    def read(self, topic, partition=0):
        """{offset: value} of the committed records, read with librdkafka."""
        records = read(self, topic).items()
        return {offset: record[1] for (index, offset), record in records if index == partition}

    def ask_leader(self, api, version, topic, partition, **fields):
        """The result for one partition, from the first broker that returns no error."""
        topics = [{"name": topic, "partitions": [partition]}]
        results = []

        def succeeds():
            for node in filter(self.pid, self.ports):
                with contextlib.suppress(OSError):
                    response = WireClient(self, node).request(api, version, topics=topics, **fields)
                    results.append(response["topics"][0]["partitions"][0])
                    if results[-1]["error_code"] == 0:
                        return True
            return False

        until(succeeds, lambda: f"{api} failed: {results[-self.n :]}")
        return results[-1]

    def offset(self, topic, timestamp, partition=0):
        """The result of ListOffsets, for example for EARLIEST_LOCAL."""
        query = {"partition_index": partition, "current_leader_epoch": -1, "timestamp": timestamp}
        fields = {"replica_id": -1, "timeout_ms": 30000}
        return self.ask_leader("list_offsets", 11, topic, query, **fields)["offset"]

    def wait_remote(self, topic, end, partition=0):
        """Waits until the records before offset `end` are only in the store."""
        until(lambda: self.offset(topic, EARLIEST_LOCAL, partition) >= end, self.logs, 120)

    def objects(self):
        """The files of all partitions in the directory store."""
        # Path.glob fails if a broker removes an empty folder during the search.
        names = glob.glob("*/*/*/[0-9]*/[0-9]*", root_dir=self.bucket)
        return sorted(self.bucket / name for name in names)

    def wait_page(self):
        """Waits until a partition has stored a page of its list of objects."""
        until(lambda: any(path.suffix == ".page" for path in self.objects()), self.logs)
