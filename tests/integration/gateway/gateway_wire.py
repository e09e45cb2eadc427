"""Raw requests to the gateway listener of a chosen broker."""

import messages
from harness import comes_to
from suite_wire import batch
from wire_client import APIS

PARTITIONS = range(6)
FOREVER_MS = 600_000  # ten times the socket's timeout


def create(cluster, topic):
    """Creates a topic with leaders on every broker, and returns each partition's leader."""
    cluster.call(f"topic create {topic} -p {len(PARTITIONS)} -r 3")
    partitions = comes_to(
        lambda: cluster.partitions(topic),
        lambda found: all(p["leader"] == p["replicas"][0] for p in found),
    )
    leaders = [p["leader"] for p in partitions]
    assert set(leaders) == {1, 2, 3}, partitions
    return leaders


def produce_request(topic, batches, acks=-1):
    data = [{"index": index, "records": records} for index, records in batches.items()]
    return {
        "acks": acks,
        "timeout_ms": 30000,
        "topic_data": [{"name": topic, "partition_data": data}],
    }


def fetch_request(topic, offset=0, **fields):
    partitions = [
        {"partition": p, "fetch_offset": offset, "partition_max_bytes": 1 << 20} for p in PARTITIONS
    ]
    return {"min_bytes": 1, "topics": [{"topic": topic, "partitions": partitions}], **fields}


def produced(response, field="error_code"):
    (topic,) = response["responses"]
    return {p["index"]: p[field] for p in topic["partition_responses"]}


def fetched(response, field="records"):
    (topic,) = response["responses"]
    return {p["partition_index"]: p[field] for p in topic["partitions"]}


class Client(messages.Connection):
    def __init__(self, cluster, node=1, client_id="gateway-test"):
        super().__init__("127.0.0.1", cluster.gateway_ports[node], APIS, client_id)

    def produce(self, topic, value=b"x", partitions=PARTITIONS):
        batches = dict.fromkeys(partitions, batch(value))
        return self.ask("produce", 12, produce_request(topic, batches))

    def fetch(self, topic, **fields):
        return self.ask("fetch", 12, fetch_request(topic, **fields))

    def login(self, user):
        self.ask("sasl_handshake", 1, {"mechanism": "PLAIN"})
        secret = f"\0{user}\0{user}-secret".encode()
        assert self.ask("sasl_authenticate", 2, {"auth_bytes": secret})["error_code"] == 0
        return self
