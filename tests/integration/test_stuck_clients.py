"""Trouble between the clients and one broker is reported, and demotes no broker."""

import contextlib
import json
import signal
import socket
import socketserver
import struct
import threading
import urllib.request
from collections.abc import Callable

import pytest
from command_line import tool
from harness import comes_to
from members import TOLERATE_STALLS, Members

LARGE = 8000


class Path(socketserver.ThreadingTCPServer):
    """Relays to a broker. In the direction `drops`, a large frame blocks its connection."""

    allow_reuse_address = daemon_threads = True
    broker = 0
    drops = ""


class Relay(socketserver.BaseRequestHandler):
    server: Path

    def handle(self) -> None:
        with (
            contextlib.suppress(OSError),
            socket.create_connection(("127.0.0.1", self.server.broker)) as broker,
        ):
            back = (broker, self.request, "responses")
            threading.Thread(target=self.forward, args=back, daemon=True).start()
            self.forward(self.request, broker, "requests")
            broker.shutdown(socket.SHUT_RDWR)

    def forward(self, source: socket.socket, to: socket.socket, direction: str) -> None:
        blocked = False
        with contextlib.suppress(OSError):
            while len(head := source.recv(4, socket.MSG_WAITALL)) == 4:
                body = source.recv(int.from_bytes(head, "big"), socket.MSG_WAITALL)
                blocked |= len(body) > LARGE and direction == self.server.drops
                if not blocked:
                    to.sendall(head + body)


def test_health_finds_a_path_that_drops_large_packets(
    start_cluster: Callable[..., Members], port: int
) -> None:
    cluster = start_cluster(3, TOLERATE_STALLS)
    with Path(("127.0.0.1", port + 20), Relay) as path:
        path.broker = cluster.ports[3]
        threading.Thread(target=path.serve_forever, args=(0.05,), daemon=True).start()
        cluster.end(3, signal.SIGTERM)
        cluster.restart(3, f"advertised.listeners=PLAINTEXT://127.0.0.1:{port + 20}")
        cluster.healthy()
        for path.drops in ("requests", "responses"):
            done = tool(cluster, "cluster health -o json")
            (reason,) = json.loads(done.stdout)["reasons"]
            assert done.returncode == 1
            assert reason.startswith("broker 3 responds to small requests, but not to large ones")
        assert not any(row["demoted"] for row in cluster.nodes().values())
        path.shutdown()


@pytest.mark.slow
def test_a_metric_counts_stuck_connections(
    start_cluster: Callable[..., Members], port: int
) -> None:
    cluster = start_cluster(1, f"admin.listener=127.0.0.1:{port + 20}")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def metrics() -> list[str]:
        with opener.open(f"http://127.0.0.1:{port + 20}/metrics", timeout=30) as page:
            return str(page.read().decode()).splitlines()

    address = ("127.0.0.1", cluster.ports[1])
    with socket.create_connection(address), socket.create_connection(address) as stuck:
        stuck.sendall(struct.pack(">ihh", LARGE, 3, 1))
        comes_to(metrics, lambda lines: "flotilla_stuck_connections 1" in lines)
        stuck.close()
        comes_to(metrics, lambda lines: "flotilla_stuck_connections 0" in lines)
