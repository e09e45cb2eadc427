"""Short-lived clients. Each method of Churn is the whole life of one, and leaves behind what
the brokers must clean up."""

import http.client
import json
import struct
import time
import uuid

import messages
from harness import Failed, expect
from suite_wire import batch, text

APIS = messages.load()
TOPIC = "churn"
PARTITIONS = 3
# Unknown topic, no leader, not the leader, coordinator loading, unavailable or moved,
# concurrent transactions, unknown topic id.
RETRIABLE = {3, 5, 6, 14, 15, 16, 51, 100}
GROUP, TRANSACTION = 0, 1
PATIENCE_S = 60


def first_error(value):
    """The first error code at any depth of a response, or 0."""
    if isinstance(value, dict):
        own = value.get("error_code") or value.get("partition_error_code")
        return own or first_error(list(value.values()))
    return next(filter(None, map(first_error, value)), 0) if isinstance(value, list) else 0


class Churn:
    """For one thread. `longest` is the time of its slowest request, including retries."""

    def __init__(self, ports, http_ports):
        self.ports, self.http_ports = ports, http_ports
        self.connections, self.leaders = {}, {}
        self.longest = 0.0

    def connect(self, node, client_id="churn"):
        return messages.Connection("127.0.0.1", self.ports[node], APIS, client_id)

    def ask(self, route, api, version, **request):
        """Sends the request to the broker that route() returns, until it succeeds."""
        begun = time.monotonic()
        while True:
            node = route()
            if node not in self.connections:
                self.connections[node] = self.connect(node)
            response = self.connections[node].ask(api, version, request)
            error, seconds = first_error(response), time.monotonic() - begun
            self.longest = max(self.longest, seconds)
            if not error:
                return response
            expect(error in RETRIABLE and seconds < PATIENCE_S, f"{api} failed: {response}")
            route(stale=True)
            time.sleep(0.02)

    @staticmethod
    def cached(find, cache, key):
        def route(stale=False):
            if stale or key not in cache:
                cache[key] = find()
            return cache[key]

        return route

    def any_broker(self, n):
        return lambda stale=False: n % len(self.ports) + 1

    def describe(self, topic):
        request = {"topics": [{"name": topic}], "allow_auto_topic_creation": False}
        return self.ask(self.any_broker(0), "metadata", 12, **request)["topics"][0]

    def leader(self, topic, partition):
        def find():
            return self.describe(topic)["partitions"][partition]["leader_id"]

        return self.cached(find, self.leaders if topic == TOPIC else {}, partition)

    def coordinator(self, key, kind=GROUP):
        def find():
            found = self.ask(self.any_broker(0), "find_coordinator", 2, key=key, key_type=kind)
            return found["node_id"]

        return self.cached(find, {}, key)

    def produce(self, topic, partition, records, transactional_id=None):
        data = [{"name": topic, "partition_data": [{"index": partition, "records": records}]}]
        self.ask(self.leader(topic, partition), "produce", 8, transactional_id=transactional_id,
                 acks=-1, timeout_ms=30000, topic_data=data)

    def commit(self, route, group, topic=TOPIC, **member):
        topics = [{"name": topic, "partitions": [{"partition_index": 0, "committed_offset": 1}]}]
        self.ask(route, "offset_commit", 9, group_id=group, topics=topics, **member)

    def producer(self, n):
        got = self.ask(self.any_broker(n), "init_producer_id", 1, transactional_id=None)
        self.produce(TOPIC, 0, batch(b"x", producer=(got["producer_id"], got["producer_epoch"], 0)))

    def transactional_id(self, n):
        name, partition = f"transaction-{n}", n % PARTITIONS
        route = self.coordinator(name, TRANSACTION)
        got = self.ask(route, "init_producer_id", 1, transactional_id=name,
                       transaction_timeout_ms=60000)
        producer, epoch = got["producer_id"], got["producer_epoch"]
        self.ask(route, "add_partitions_to_txn", 1, v3_and_below_transactional_id=name,
                 v3_and_below_producer_id=producer, v3_and_below_producer_epoch=epoch,
                 v3_and_below_topics=[{"name": TOPIC, "partitions": [partition]}])
        records = batch(b"x", attributes=0x10, producer=(producer, epoch, 0))
        self.produce(TOPIC, partition, records, name)
        self.ask(route, "end_txn", 1, transactional_id=name, producer_id=producer,
                 producer_epoch=epoch, committed=n % 4 != 0)

    def consumer_group(self, n):
        """Joins with either protocol and commits. The member's session is left to expire."""
        name = f"group-{n}"
        route = self.coordinator(name)
        if n % 2:
            member = str(uuid.uuid4())
            epoch = self.ask(route, "consumer_group_heartbeat", 1, group_id=name, member_id=member,
                             rebalance_timeout_ms=10000, subscribed_topic_names=[TOPIC],
                             topic_partitions=[])["member_epoch"]
        else:
            subscription = struct.pack(">hi", 0, 1) + text(TOPIC) + struct.pack(">i", -1)
            got = self.ask(route, "join_group", 3, group_id=name, session_timeout_ms=10000,
                           rebalance_timeout_ms=10000, protocol_type="consumer",
                           protocols=[{"name": "range", "metadata": subscription}])
            member, epoch = got["member_id"], got["generation_id"]
            self.ask(route, "sync_group", 2, group_id=name, generation_id=epoch, member_id=member,
                     assignments=[{"member_id": member}])
        self.commit(route, name, member_id=member, generation_id_or_member_epoch=epoch)

    def share_group(self, n):
        """Fetches without acknowledging. Share groups never expire, so it deletes its own."""
        member = {"group_id": f"queue-{n}", "member_id": str(uuid.uuid4())}
        route = self.coordinator(member["group_id"])
        got = self.ask(route, "share_group_heartbeat", 1, subscribed_topic_names=[TOPIC], **member)
        deadline = time.monotonic() + PATIENCE_S
        while not (got["assignment"] and got["assignment"]["topic_partitions"]):
            expect(time.monotonic() < deadline, f"{member} got no assignment")
            time.sleep(0.05)
            got = self.ask(route, "share_group_heartbeat", 1, member_epoch=got["member_epoch"],
                           **member)
        topic_id = got["assignment"]["topic_partitions"][0]["topic_id"]
        leader = self.leader(TOPIC, 0)
        self.ask(leader, "share_fetch", 1, max_wait_ms=50, min_bytes=1, max_records=10,
                 batch_size=10, topics=[{"topic_id": topic_id, "partitions": [{}]}], **member)
        self.connections.pop(leader()).close()
        self.ask(route, "share_group_heartbeat", 1, member_epoch=-1, **member)
        self.ask(route, "delete_groups", 1, groups_names=[member["group_id"]])

    def topic(self, n):
        name, route = f"topic-{n}", self.any_broker(n)
        self.ask(route, "create_topics", 4,
                 topics=[{"name": name, "num_partitions": 2, "replication_factor": 3}])
        self.produce(name, 0, batch(b"x"))
        self.commit(self.coordinator("topic-reader"), "topic-reader", name)
        self.ask(route, "delete_topics", 3, topic_names=[name], timeout_ms=30000)

    def connection(self, n):
        """Has a new client id, and abandons a fetch session."""
        leader = self.leader(TOPIC, 1)
        if old := self.connections.pop(leader(), None):
            old.close()
        self.connections[leader()] = self.connect(leader(), f"client-{n}")
        partition = {"partition": 1, "fetch_offset": self.ask(
            leader, "list_offsets", 1, replica_id=-1,
            topics=[{"name": TOPIC, "partitions": [{"partition_index": 1, "timestamp": -1}]}],
        )["topics"][0]["partitions"][0]["offset"], "partition_max_bytes": 1000}
        self.ask(leader, "fetch", 11, session_epoch=0,
                 topics=[{"topic": TOPIC, "partitions": [partition]}])

    def rest_consumer(self, n):
        """Subscribes and polls. Every second instance is abandoned instead of deleted."""
        port = self.http_ports[n % len(self.ports) + 1]
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_S)

        def call(method, path, body=None):
            begun = time.monotonic()
            connection.request(method, f"/consumers/rest-{n}{path}", body and json.dumps(body),
                               {"Content-Type": "application/vnd.kafka.v2+json"})
            response = connection.getresponse()
            content = response.read()
            self.longest = max(self.longest, time.monotonic() - begun)
            if response.status >= 300:
                raise Failed(f"{method} {path} returned {response.status}: {content!r}")

        call("POST", "", {"name": "one", "format": "binary"})
        call("POST", "/instances/one/subscription", {"topics": [TOPIC]})
        call("GET", "/instances/one/records?timeout=100&max_bytes=1000")
        if n % 2:
            call("DELETE", "/instances/one")
        connection.close()
