"""Well-formed requests with odd contents, in every version of every routed API."""

import random
import signal
import uuid

import declarations
import pytest
from gateway_cluster import GatewayCluster
from gateway_wire import Client, create
from harness import comes_to
from messages import NUMBERS, inside
from suite_wire import batch
from wire_client import APIS

ROUTED = sorted(a.name for a in declarations.load() if a.routes[0].owner in declarations.ROUTED)
# An API that is not advertised has -1 here, and only version 0.
VERSIONS = [
    (api, max(v, 0)) for api in ROUTED for v in range(APIS[api].offer[0], APIS[api].offer[1] + 1)
]


@pytest.fixture(scope="module")
def cluster(build, first_port):
    with GatewayCluster(build, first_port, balanced=False) as started:
        create(started, "t")
        for kind in 0, 1:
            request = {"key": "t", "key_type": kind}
            comes_to(
                lambda request=request: Client(started).ask("find_coordinator", 3, request),
                lambda found: found["error_code"] == 0,
            )
        yield started


def random_requests(cluster, rounds):
    rng = random.Random(rounds)
    (topic,) = Client(cluster).ask("metadata", 12, {"topics": [{"name": "t"}]})["topics"]
    choices = {
        **dict.fromkeys(NUMBERS, range(-1, 7)),
        "u16": [0],
        "bool": [False, True],
        "string": ["t", "t", "t", "", "a", "b", "c", "x" * 300],
        "uuid": [topic["topic_id"], topic["topic_id"], uuid.UUID(int=0)],
        "bytes": [b"", b"x"],
        "records": [b"", b"x", batch(b"x"), batch(b"x", producer=(7, 0, 3))],
    }

    def value(message, version, field, element=False):
        if field.name == "acks":
            return -1  # 0 has no response
        if not element and inside(field.nullable, version) and rng.random() < 0.3:
            return None
        if field.array and not element:
            return [value(message, version, field, True) for _ in range(rng.randrange(4))]
        if field.base in message.structs:
            return {f.name: value(message, version, f) for f in message.structs[field.base].fields}
        return rng.choice(choices[field.base])

    for api, version in VERSIONS * rounds:
        message = APIS[api].request
        if version >= 3 or api != "produce":  # older ones are advertised, but not served
            yield api, version, {f.name: value(message, version, f) for f in message.body.fields}


def test_every_request_gets_a_response(cluster):
    client = Client(cluster)
    for request in random_requests(cluster, 10):
        client.ask(*request)


def test_every_request_gets_a_response_when_its_owner_is_lost(cluster):
    requests = [(Client(cluster), *request) for request in random_requests(cluster, 3)]
    cluster.kill(2, signal.SIGSTOP)
    try:
        for client, *request in requests:
            client.send(*request)
        for client, api, version, _ in requests:
            client.receive(api, version)
            client.close()
    finally:
        cluster.kill(2, signal.SIGCONT)
