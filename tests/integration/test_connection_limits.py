"""A broker reports each limit that turns a client away, and still serves the admin tool."""

import contextlib
import re
import resource
import signal
import socket
import ssl
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import messages
import pytest
from command_line import tool
from harness import capture, comes_to, http_get, run
from launcher import define_options
from wire_client import WireClient

ADMIN, TLS, HTTP = 20, 30, 31  # offsets from the test's port
KIB, MIB = 1 << 10, 1 << 20


@pytest.fixture
def held():
    with contextlib.ExitStack() as stack:
        yield stack


def start(start_cluster, port, *settings, wrapper=()):
    """A broker that runs with `settings`, under the command `wrapper`."""
    cluster = start_cluster(1)
    cluster.end(1, signal.SIGTERM)
    settings = f"admin.listener=127.0.0.1:{port + ADMIN}", *settings
    cluster.spawn(1, [*wrapper, *cluster.server_command(1), *define_options(settings)])
    cluster.wait_ready(1)
    return cluster


def by_limit(port, metric):
    page = http_get(f"127.0.0.1:{port + ADMIN}", "/metrics", 30)
    samples = re.findall(rf'^flotilla_{metric}{{limit="(.*)"}} (\d+)$', page, re.M)
    return {limit: int(value) for limit, value in samples if value != "0"}


def rejected(port):
    return by_limit(port, "connections_rejected_total")


def is_served(cluster, held):
    connection = held.enter_context(contextlib.closing(WireClient(cluster).connect()))
    try:
        connection.ask("api_versions", 0, {})
    except messages.Closed:
        return False
    return True


@pytest.mark.parametrize(
    ("limit", "settings", "wrapper"),
    [
        ("file-descriptors", ["shards=1"], ["prlimit", "--nofile=400"]),
        ("max.connections", ["max.connections=20"], []),
        ("listener.max.connections", ["listener.name.plaintext.max.connections=20"], []),
    ],
)
def test_the_admin_tool_gets_in(start_cluster, port, held, limit, settings, wrapper):
    cluster = start(start_cluster, port, *settings, wrapper=wrapper)
    most = by_limit(port, "connection_limit")[limit]
    served = sum(is_served(cluster, held) for _ in range(most + 50))
    assert most - 10 <= served <= most
    comes_to(lambda: rejected(port), {limit: most + 50 - served}.__eq__)

    health = tool(cluster, "cluster health")
    assert health.returncode == 0, health
    assert f"connections in the last five minutes, at these limits: {limit}." in health.stderr
    cluster.call("topic create orders -p 1")


def send_large_request(cluster, held):
    with contextlib.suppress(messages.Closed):
        WireClient(cluster).request("metadata", 1, topics=[{"name": "t" * 30}] * 100_000)


def connect_often(cluster, held):
    for _ in range(30):
        held.enter_context(socket.create_connection(("127.0.0.1", cluster.ports[1])))


@pytest.mark.parametrize(
    ("limit", "value", "exceed"),
    [
        ("max.connections.per.ip", 20, connect_often),
        ("max.connection.creation.rate", 2, connect_often),
        ("socket.request.max.bytes", 2 * MIB, send_large_request),
        ("request.decoded.max.bytes", MIB, send_large_request),
    ],
)
def test_a_limit_has_a_gauge_and_a_counter(start_cluster, port, held, limit, value, exceed):
    cluster = start(start_cluster, port, f"{limit}={value}")
    assert by_limit(port, "connection_limit")[limit] == value
    assert rejected(port) == {}
    exceed(cluster, held)
    comes_to(lambda: list(rejected(port)), [limit].__eq__)


def test_the_http_limit_is_counted(start_cluster, port, held):
    settings = f"http.listener=127.0.0.1:{port + HTTP}", "http.max.connections=1", "shards=1"
    start(start_cluster, port, *settings)

    def begin_request():
        connection = held.enter_context(socket.create_connection(("127.0.0.1", port + HTTP)))
        connection.sendall(b"GET / HTTP/1.1\r\n")
        return list(rejected(port))

    comes_to(begin_request, ["http.max.connections"].__eq__)


def memory_limit(size):
    """A wrapper under which the broker detects this limit. The kernel does not enforce it."""
    script = f"""mount -t tmpfs tmpfs /sys/fs/cgroup && mkdir /sys/fs/cgroup/memory &&
        echo {size} | tee /sys/fs/cgroup/memory.max > /sys/fs/cgroup/memory/memory.limit_in_bytes &&
        exec "$@" """
    wrapper = ["unshare", "--mount", "sh", "-c", script, "sh"]
    if capture([*wrapper, "true"]).returncode != 0:
        pytest.skip("needs a mount namespace")
    return wrapper


def resident(cluster, field):
    status = Path(f"/proc/{cluster.pid(1)}/status").read_text()
    return int(re.search(rf"{field}:\s+(\d+)", status)[1]) * KIB


def tls_listener(port, pem):
    run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=localhost",
         "-keyout", pem, "-out", pem])  # fmt: skip
    listeners = f"PLAINTEXT://127.0.0.1:{port},SSL://127.0.0.1:{port + TLS}"
    return (
        f"listeners={listeners}",
        f"advertised.listeners={listeners}",
        f"ssl.keystore.location={pem}",
    )


def connect_tls(context, port):
    plain = socket.create_connection(("127.0.0.1", port + TLS), 120)
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return context.wrap_socket(plain, server_hostname="localhost")


def padded_request(size):
    return struct.pack(">ihhih", size, 18, 0, 1, 0).ljust(4 + size, b"\0")


def test_tls_clients_wait_for_buffers_and_for_request_memory(start_cluster, port, tmp_path):
    """The shard has 51 TLS input buffers, and request memory for 10 of these requests."""
    pem, request = tmp_path / "key.pem", padded_request(400 * KIB)
    settings = f"request.memory.bytes={4 * MIB}", "shards=1", *tls_listener(port, pem)
    start(start_cluster, port, *settings)
    context, n = ssl.create_default_context(cafile=pem), 120
    connected = threading.Barrier(n, timeout=120)

    def client(_):
        with connect_tls(context, port) as connection:
            connected.wait()
            for _ in range(2):
                connection.sendall(request)
                assert connection.recv(4096)[4:8] == struct.pack(">i", 1)

    with ThreadPoolExecutor(n) as pool:
        list(pool.map(client, range(n)))
    assert rejected(port) == {}


@pytest.mark.slow
def test_ten_thousand_tls_clients_in_2_gib(start_cluster, port, held, tmp_path):
    n, pem = 10_000, tmp_path / "key.pem"
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if hard < 2 * n:
        pytest.skip("needs 20,000 file descriptors")
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    settings = *tls_listener(port, pem), "shards=8", "http.listener="
    cluster = start(start_cluster, port, *settings, wrapper=memory_limit(2048 * MIB))
    log = Path(cluster.path(1, "broker.log")).read_text()
    assert "memory limit is too high" not in log
    each = int(re.findall(r"bytes_for_each_connection=(\d+)", log)[-1])
    limits = by_limit(port, "connection_limit")
    assert limits["memory"] > n
    context, before = ssl.create_default_context(cafile=pem), resident(cluster, "VmRSS")

    def exchange(clients, size):
        request = padded_request(size)
        for client in clients:
            client.sendall(request[: size // 2])
        for client in clients:
            client.sendall(request[size // 2 :])
        for client in clients:
            assert client.recv(4096)[4:8] == struct.pack(">i", 1)

    with ThreadPoolExecutor(16) as pool:
        connected = pool.map(connect_tls, [context] * n, [port] * n)
        clients = [held.enter_context(client) for client in connected]
    exchange(clients, 10)
    quiet = resident(cluster, "VmRSS") - before
    assert quiet <= n * each

    # Every client is in the middle of a request at once.
    exchange(clients, 30 * KIB)
    busy = resident(cluster, "VmHWM") - before
    print(f"quiet: {quiet // n} bytes each; busy: {busy // MIB} MiB")
    assert busy <= n * each + 8 * limits["request.memory.bytes"] * 7 // 4
    assert rejected(port) == {}
