"""A cluster with raw clients. librdkafka would spend most of a sequence connecting."""

import signal
import struct
import time
from dataclasses import dataclass, field

import messages
from harness import comes_to
from lifecycle_model import VARIED, Record, View
from link_clusters import Site
from suite_wire import crc32c, varint
from tier_cluster import EARLIEST, EARLIEST_LOCAL
from wire_client import APIS, WireClient

PATIENCE = 60
POLL = 0.05
SCHEMAS_TOPIC = "app-schemas"
SETTINGS = [
    f"schema.registry.topic={SCHEMAS_TOPIC}",
    "shards=1",
    "wal.file.bytes=1048576",
    "wal.bytes.max=8388608",
    "settle.interval.ms=50",
    "log.erase.interval.ms=0",  # until lifecycle_erasure
    "log.retention.check.interval.ms=100",
    "offsets.topic.num.partitions=1",
    "topic.delete.grace.ms=3600000",
]
TIER_SETTINGS = [
    "log.local.retention.ms=1",
    "tier.check.interval.ms=500",
    "tier.upload.interval.ms=100",
]
OUT_OF_ORDER_SEQUENCE = 45
TRANSACTIONAL, CONTROL = 0x10, 0x20
ABORT_MARKER = bytes(4)
TOPIC_RESOURCE, TOPIC_OVERRIDE = 2, 1


class Unavailable(Exception):
    """No broker served a request."""


@dataclass
class Producer:
    name: str | None  # its transactional id
    id: int
    epoch: int
    sequences: dict[tuple[str, int], int] = field(default_factory=dict)

    def identity(self):
        return {"transactional_id": self.name, "producer_id": self.id, "producer_epoch": self.epoch}

    def set_epoch(self, epoch):
        self.epoch, self.sequences = epoch, {}


def encode_batch(producer, sequence, pairs):
    def sized(data):
        return varint(-1) if data is None else varint(len(data)) + data

    now, count = int(time.time() * 1000), len(pairs)
    body = struct.pack(">hiqq", TRANSACTIONAL if producer.name else 0, count - 1, now, now)
    body += struct.pack(">qhii", producer.id, producer.epoch, sequence, count)
    for i, (key, value) in enumerate(pairs):
        body += sized(b"\0\0" + varint(i) + sized(key) + sized(value) + b"\0")
    return struct.pack(">qiibI", 0, len(body) + 9, 0, 2, crc32c(body)) + body


class BatchReader(messages.Decoder):
    def __init__(self, data):
        super().__init__(APIS["fetch"].response, 0, data)

    def varint(self):
        n = self.uvarint()
        return n >> 1 ^ -(n & 1)

    def sized(self):
        size = self.varint()
        return None if size < 0 else self.take(size)

    def record(self, base_offset):
        end = self.varint() + self.at
        self.take(1)  # attributes
        self.varint()  # timestamp
        record = Record(base_offset + self.varint(), self.sized(), self.sized())
        self.at = end
        return record

    def committed(self, aborted):
        """Yields the end offset and the committed records of each batch."""
        waiting = sorted((a["first_offset"], a["producer_id"]) for a in aborted)
        aborting = set()
        while self.at < len(self.data):
            base, flags, delta, producer, count = struct.unpack(">q13xhi16xq6xi", self.take(61))
            records = [self.record(base) for _ in range(count)]
            while waiting and waiting[0][0] <= base + delta:
                aborting.add(waiting.pop(0)[1])
            if flags & CONTROL and records and records[0].key == ABORT_MARKER:
                aborting.discard(producer)
            hidden = flags & CONTROL or (flags & TRANSACTIONAL and producer in aborting)
            yield base + delta + 1, [] if hidden else records


def first_result(response):
    """The part of a response that is about its only partition, or that has an error."""
    for name in ("responses", "topics", "partitions", "partition_responses", "results"):
        if response.get(name) and not response.get("error_code"):
            response = response[name][0]
    return response


class LifecycleSite(Site):
    def __init__(self, name, build, n, port, store, defaults):
        tier = [f"tier.url=file://{store}", *TIER_SETTINGS] if store else []
        in_file = [f"{VARIED[key][0]}={value}" for key, value in defaults.items()]
        super().__init__(build, n, port, *SETTINGS, *tier, *in_file)
        self.registry_port = self.port + 2 * n  # of the first broker; there are no admin ports
        self.defines.append(f"schema.registry.listener=127.0.0.1:{self.registry_port}")
        self.file_defaults, self.dynamic_defaults = defaults, {}  # by topic key
        self.name = name
        self.running = set()
        self.connections = {}

    def default(self, key):
        return (self.file_defaults | self.dynamic_defaults)[key]

    # ---- processes

    def start_all(self):
        """Starts the brokers that are down."""
        if not self.running:
            self.start(PATIENCE)
        elif stopped := self.ports.keys() - self.running:
            for node in stopped:
                self.restart(node)
            self.wait_all(PATIENCE)
        self.running = set(self.ports)

    def stop_brokers(self, nodes=None, how=signal.SIGKILL):
        nodes = list(nodes or self.running)
        self.end_all(nodes, how)
        for node in nodes:
            self.running.remove(node)
            self.disconnect(node)
        if not self.running:
            self.stop()

    # ---- requests

    def disconnect(self, node):
        if node in self.connections:
            self.connections.pop(node).close()

    def try_request(self, api, version, fields, nodes=None, accepted=()):
        """Tries each broker, since only the leader or the coordinator serves the request."""
        errors = {}
        for node in nodes or self.running:
            try:
                if node not in self.connections:
                    self.connections[node] = WireClient(self, node).connect()
                result = first_result(self.connections[node].ask(api, version, fields))
            except (OSError, messages.Closed) as error:
                self.disconnect(node)
                result = {"error_code": error}
            if result["error_code"] in (0, *accepted):
                return result
            errors[node] = result["error_code"]
        raise Unavailable(f"{api} on {self.name}: errors by broker {errors} for {fields}")

    def request(self, api, version, accepted=(), **fields):
        return patiently(self.try_request, api, version, fields, None, accepted)

    def find_coordinator(self, key, key_type=0):
        self.request("find_coordinator", 3, key=key, key_type=key_type)

    def new_producer(self, name=None):
        """This also aborts an open transaction of that name."""
        if name:
            self.find_coordinator(name, 1)
        result = self.request(
            "init_producer_id", 4, transactional_id=name, transaction_timeout_ms=900_000
        )
        return Producer(name, result["producer_id"], result["producer_epoch"])

    def produce(self, producer, topic, index, pairs):
        """Returns the offset of the first record."""
        sequence = producer.sequences.get((topic, index), 0)
        data = {"index": index, "records": encode_batch(producer, sequence, pairs)}
        result = self.request(
            "produce",
            12,
            accepted=[OUT_OF_ORDER_SEQUENCE] if sequence and not producer.name else [],
            transactional_id=producer.name,
            acks=-1,
            timeout_ms=30_000,
            topic_data=[{"name": topic, "partition_data": [data]}],
        )
        if result["error_code"]:  # the log was rolled back; clients recover as in KIP-360
            producer.set_epoch(producer.epoch + 1)
            return self.produce(producer, topic, index, pairs)
        producer.sequences[topic, index] = sequence + len(pairs)
        return result["base_offset"]

    def end_transaction(self, producer, commit):
        result = self.request("end_txn", 5, committed=commit, **producer.identity())
        producer.set_epoch(result["producer_epoch"])

    def commit_offset(self, group, topic, index, offset, producer=None):
        partitions = [{"partition_index": index, "committed_offset": offset}]
        fields = {"group_id": group, "topics": [{"name": topic, "partitions": partitions}]}
        if producer:
            self.request("txn_offset_commit", 5, **fields, **producer.identity())
        else:
            self.request("offset_commit", 8, **fields)

    # ---- observations, which may raise Unavailable

    def group_offset(self, group, topic, index):
        fields = {"group_id": group, "topics": [{"name": topic, "partition_indexes": [index]}]}
        return self.try_request("offset_fetch", 5, fields)["committed_offset"]

    def describe_topic(self, topic, keys, nodes=None):
        resource = {"resource_type": TOPIC_RESOURCE, "resource_name": topic}
        fields = {"resources": [resource | {"configuration_keys": list(keys)}]}
        return self.try_request("describe_configs", 1, fields, nodes)["configs"]

    def topic_settings(self, node, topic, keys):
        return {c["name"]: c["value"] for c in self.describe_topic(topic, keys, [node])}

    def inherited_keys(self, topic):
        configs = self.describe_topic(topic, VARIED)
        return {c["name"] for c in configs if c["config_source"] != TOPIC_OVERRIDE}

    def start_offset(self, topic, index, local=False):
        query = {"partition_index": index, "timestamp": EARLIEST_LOCAL if local else EARLIEST}
        fields = {"replica_id": -1, "topics": [{"name": topic, "partitions": [query]}]}
        return self.try_request("list_offsets", 8, fields)["offset"]

    def view(self, topic, index):
        start = position = self.start_offset(topic, index)
        records = []
        while True:
            wanted = {"partition": index, "fetch_offset": position, "partition_max_bytes": 1 << 20}
            fields = {"isolation_level": 1, "topics": [{"topic": topic, "partitions": [wanted]}]}
            result = self.try_request("fetch", 4, fields)
            reader = BatchReader(result["records"] or b"")
            for end, batch in reader.committed(result["aborted_transactions"] or []):
                records += [record for record in batch if record.offset >= position]
                position = max(position, end)
            if position >= result["last_stable_offset"]:
                return View(start, result["last_stable_offset"], result["high_watermark"], records)
            if position == wanted["fetch_offset"]:
                raise Unavailable(f"{topic}/{index} on {self.name} returns nothing at {position}")


def patiently(function, *args):
    """Repeats the call while it raises Unavailable."""

    def attempt():
        try:
            return function(*args)
        except Unavailable as error:
            return error

    return comes_to(attempt, lambda result: not isinstance(result, Unavailable), PATIENCE, POLL)
