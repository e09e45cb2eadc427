"""A cluster with HTTP listeners, and a client that sends each request to a random broker."""

import base64
import contextlib
import random
import socket

import httpx
from harness import comes_to, free_ports
from httpx_sse import connect_sse
from members import TOLERATE_STALLS, Members


class Balancer(httpx.HTTPTransport):
    """Chooses a broker for each request whose URL has no port."""

    def __init__(self, ports, **options):
        super().__init__(**options)
        self.ports = ports

    def handle_request(self, request):
        if request.url.port is None:
            request.url = request.url.copy_with(port=random.choice(self.ports))
        return super().handle_request(request)


class RestCluster(Members):
    def __init__(self, build, n, first_port, *settings):
        port = free_ports(first_port, 40)
        self.http_ports = [port + 10 + i for i in range(n)]
        own = ["shards=2", "admin.listener=", f"http.listener=127.0.0.1:{port + 10}"]
        own += ["group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=3"]
        super().__init__(build, n, port, [*own, TOLERATE_STALLS, *settings])

    def client(self, tls=None, ports=None, **options):
        client = httpx.Client(
            base_url=f"{'https' if tls else 'http'}://127.0.0.1/v1",
            transport=Balancer(ports or self.http_ports, verify=tls or False),
            timeout=90,
            trust_env=False,
            **options,
        )
        client.ports = ports or self.http_ports
        return client

    def connect(self):
        return socket.create_connection(("127.0.0.1", self.http_ports[0]), timeout=60)


def ok(response, status=200):
    assert response.status_code == status, response.text
    return response.json() if response.content else None


def wait_for_topic(http, name, partitions):
    """Waits until every broker knows of added partitions."""
    for port in http.ports:
        url = http.base_url.copy_with(port=port).join(f"topics/{name}")
        comes_to(
            lambda url=url: http.get(url).json(), lambda t: t.get("partition_count") == partitions
        )


def create(http, name, partitions=1, **configs):
    """Creates a topic, and returns the path of its records."""
    body = {"name": name, "partition_count": partitions, "configs": configs}
    ok(http.post("/topics", json=body), 201)
    return f"/topics/{name}/records"


def produce(http, path, records, **query):
    return ok(http.post(path, json={"records": records}, params=query))["results"]


def read_all(http, path, **query):
    records = []
    for _ in range(1000):
        page = ok(http.get(path, params=query))
        records += page["records"]
        query["cursor"] = page["cursor"]
        if page["at_end"]:
            return records
    raise AssertionError(f"no end after {page}")


def values(records):
    return [record["value"] for record in records]


def b64(data):
    return base64.b64encode(data).decode()


@contextlib.contextmanager
def follow(http, path, **options):
    with connect_sse(http, "GET", path, **options) as source:
        source.response.raise_for_status()
        yield source.iter_sse()


def error_event(events):
    """The error that ends a stream, within six heartbeats."""
    for _, event in zip(range(6), events, strict=False):
        if event.event == "error":
            assert list(events) == []
            return event.json()["error"]
    raise AssertionError("the stream has no error")
