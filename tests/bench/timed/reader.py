"""A consumer that only looks at batch headers, so that the brokers limit its rate.

It uses Kafka's default fetch sizes. It joins no consumer group and commits no offsets.
"""

import collections
import contextlib
import re
import socket
import ssl
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import harness
import loads
import messages
from timed.plan import PARTITIONS

APIS = messages.load()
PARTITION_FETCH_BYTES = 1 << 20
TIMEOUT_S = 60
POLL_S = 0.05
EARLIEST, LATEST, EARLIEST_LOCAL = -2, -1, -4
# UNKNOWN_TOPIC_OR_PARTITION, LEADER_NOT_AVAILABLE, NOT_LEADER_OR_FOLLOWER, OFFSET_NOT_AVAILABLE
RETRIABLE = (3, 5, 6, 78)
# A partition of a Fetch v4 response without aborted transactions: index, error, record bytes.
PARTITION_HEADER = struct.Struct(">ih20xi")
BATCH_HEADER = struct.Struct(">qi11xi")  # base offset, length, last offset delta
BATCH_PREFIX_BYTES = 12  # not included in the length


class Connection(messages.Connection):
    def __init__(self, host, port, client_file=None):
        super().__init__(host, int(port), APIS, "bench")
        # A blocking socket receives a whole response in one system call.
        self.socket.settimeout(None)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO,
                               struct.pack("ll", TIMEOUT_S, 0))
        self.buffer = memoryview(b"")
        self.flags = 0 if client_file else socket.MSG_WAITALL
        if client_file:
            self.secure(host, Path(client_file).read_text())

    def secure(self, host, properties):
        authority = re.search(r"ssl.truststore.location=(.*)", properties)[1]
        self.socket.settimeout(TIMEOUT_S)
        self.socket = ssl.create_default_context(cafile=authority).wrap_socket(
            self.socket, server_hostname=host)
        if login := re.search(r'username="(.*)" password="(.*)"', properties):
            self.ask("sasl_handshake", 1, {"mechanism": "PLAIN"})
            token = "\0".join(["", *login.groups()]).encode()
            error = self.ask("sasl_authenticate", 1, {"auth_bytes": token})["error_code"]
            harness.expect(not error, f"the login failed with Kafka error {error}")

    def receive_into_buffer(self, size):
        at = 0
        while at < size:
            received = self.socket.recv_into(self.buffer[at:size], size - at, self.flags)
            harness.expect(received > 0, "a fetch response is incomplete")
            at += received

    def fetch(self, topic, offsets):
        """Yields each partition with its error code and a view of its records."""
        self.send("fetch", 4, {"max_wait_ms": 500, "min_bytes": 1, "topics": [{
            "topic": topic,
            "partitions": [{"partition": partition, "fetch_offset": offset,
                            "partition_max_bytes": PARTITION_FETCH_BYTES}
                           for partition, offset in offsets.items()]}]})
        size = int.from_bytes(self.read(4), "big")
        if size > len(self.buffer):
            self.buffer = memoryview(bytearray(size))
        self.receive_into_buffer(size)
        at = struct.calcsize(f">iiih{len(topic)}si")  # the fields before the first partition
        while at < size:
            partition, error, length = PARTITION_HEADER.unpack_from(self.buffer, at)
            start = at + PARTITION_HEADER.size
            at = start + max(length, 0)
            yield partition, error, self.buffer[start:at]


class Reader(contextlib.AbstractContextManager):
    """Reads some partitions from offset 0, with one request in flight."""

    def __init__(self, cluster, topic, partitions=range(PARTITIONS)):
        self.seed = tuple(cluster.bootstrap.split(",")[0].split(":"))
        self.client_file = loads.client_file(cluster)
        self.topic = topic
        self.positions = dict.fromkeys(partitions, 0)
        self.bytes = 0
        self.connections = {}
        self.find_leaders()

    def __exit__(self, *_):
        for connection in self.connections.values():
            connection.close()

    def connection(self, address):
        if address not in self.connections:
            self.connections[address] = Connection(*address, self.client_file)
        return self.connections[address]

    def find_leaders(self):
        def query():
            found = self.connection(self.seed).ask("metadata", 4, {
                "topics": [{"name": self.topic}], "allow_auto_topic_creation": False})
            brokers = {b["node_id"]: (b["host"], b["port"]) for b in found["brokers"]}
            return {p["partition_index"]: brokers[p["leader_id"]]
                    for p in found["topics"][0]["partitions"] if p["leader_id"] in brokers}

        self.leaders = harness.comes_to(query, lambda leaders: set(leaders) >= set(self.positions))

    def by_leader(self, partitions):
        led = collections.defaultdict(list)
        for partition in partitions:
            led[self.connection(self.leaders[partition])].append(partition)
        return led

    def recover(self, partition, error):
        harness.expect(error in RETRIABLE, f"{self.topic}-{partition}: Kafka error {error}")
        time.sleep(POLL_S)
        self.find_leaders()

    def offsets(self, timestamp):
        def query():
            found = {}
            for connection, partitions in self.by_leader(self.positions).items():
                wanted = [{"partition_index": p, "timestamp": timestamp,
                           "current_leader_epoch": -1} for p in partitions]
                response = connection.ask("list_offsets", 8, {
                    "replica_id": -1, "topics": [{"name": self.topic, "partitions": wanted}]})
                for p in response["topics"][0]["partitions"]:
                    if p["error_code"]:
                        self.recover(p["partition_index"], p["error_code"])
                    else:
                        found[p["partition_index"]] = p["offset"]
            return found

        return harness.comes_to(query, lambda found: len(found) == len(self.positions))

    def advance(self, partition, records):
        """Counts the whole batches. Kafka can cut off the last one."""
        at, size, position = 0, len(records), self.positions[partition]
        while at + BATCH_HEADER.size <= size:
            base, length, last_delta = BATCH_HEADER.unpack_from(records, at)
            if (end := at + BATCH_PREFIX_BYTES + length) > size:
                break
            if base != position:
                raise harness.Failed(f"{self.topic}-{partition}: got offset {base}, not {position}")
            at, position = end, base + last_delta + 1
        self.positions[partition] = position
        self.bytes += at

    def read_to(self, ends):
        progress_at = time.monotonic()
        while behind := [p for p, position in self.positions.items() if position < ends[p]]:
            harness.expect(time.monotonic() - progress_at < TIMEOUT_S, "fetches return no records")
            for connection, partitions in self.by_leader(behind).items():
                offsets = {p: self.positions[p] for p in partitions}
                for partition, error, records in connection.fetch(self.topic, offsets):
                    if error:
                        self.recover(partition, error)
                    elif records:
                        self.advance(partition, records)
                        progress_at = time.monotonic()

    def follow(self, lag, stop):
        """Reads up to the end offsets of `lag` seconds ago, until the event `stop` is set."""
        history = collections.deque()
        while not stop.wait(POLL_S):
            history.append((time.monotonic(), self.offsets(LATEST)))
            due = time.monotonic() - lag
            while history and history[0][0] <= due:
                self.read_to(history.popleft()[1])


def open_group(stack, cluster, topic):
    """Returns a reader for each leader. The ExitStack closes them."""
    with Reader(cluster, topic) as whole:
        return [stack.enter_context(Reader(cluster, topic, partitions))
                for partitions in whole.by_leader(whole.positions).values()]


def offsets(cluster, topic, timestamp):
    with Reader(cluster, topic) as reader:
        return reader.offsets(timestamp)


def read_topic(cluster, topic, groups):
    """Every group reads the whole topic at the same time. Returns the bytes and the seconds."""
    ends = offsets(cluster, topic, LATEST)
    with contextlib.ExitStack() as stack:
        readers = [reader for _ in range(groups) for reader in open_group(stack, cluster, topic)]
        start = time.monotonic()
        with ThreadPoolExecutor(len(readers)) as pool:
            list(pool.map(lambda reader: reader.read_to(ends), readers))
        return sum(reader.bytes for reader in readers), time.monotonic() - start
