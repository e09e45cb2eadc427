"""Trouble between the clients and one broker is reported, and demotes no broker."""

import json
import signal
import socket
import struct
import urllib.request
from collections.abc import Callable

import pytest
from command_line import tool
from frame_relay import FrameRelay
from harness import comes_to
from members import TOLERATE_STALLS, Members

LARGE = 8000


def test_health_finds_a_path_that_drops_large_packets(
    start_cluster: Callable[..., Members], port: int
) -> None:
    cluster = start_cluster(3, TOLERATE_STALLS)
    drops = ""

    def passes(direction: str, frame: bytes) -> bool:
        return len(frame) <= LARGE or direction != drops

    with FrameRelay(port + 20, cluster.ports[3], passes):
        cluster.end(3, signal.SIGTERM)
        cluster.restart(3, f"advertised.listeners=PLAINTEXT://127.0.0.1:{port + 20}")
        cluster.healthy()
        for direction in ("requests", "responses"):
            drops = direction
            done = tool(cluster, "cluster health -o json")
            (reason,) = json.loads(done.stdout)["reasons"]
            assert done.returncode == 1
            assert reason.startswith("broker 3 responds to small requests, but not to large ones")
        assert not any(row["demoted"] for row in cluster.nodes().values())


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
