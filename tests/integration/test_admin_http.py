"""The admin port serves the health checks of load balancers."""

import socket

from containers import ADMIN, PEER
from harness import until


def exchange(containers, request):
    """The response, read until the broker closes the connection."""
    host, port = containers.address(1, ADMIN).split(":")
    with socket.create_connection((host, int(port)), timeout=20) as connection:
        connection.sendall(request)
        return connection.makefile("rb").read().decode()


def start(containers, **variables):
    containers.start(
        1,
        KAFKA_NODE_ID=1,
        KAFKA_LISTENERS=f"PLAINTEXT://{containers.address(1)}",
        FLOTILLA_PEER_LISTENER=containers.address(1, PEER),
        **variables,
    )
    containers.wait_log(1, "address=" + containers.address(1, ADMIN))


def test_requests_of_load_balancers(containers):
    start(containers)
    until(lambda: containers.http(1, "/readyz")[0] == 200, lambda: "not ready")

    for target in (b"/", b"*", b"/readyz", b"/livez"):
        response = exchange(containers, b"OPTIONS %s HTTP/1.0\r\n\r\n" % target)
        assert response.startswith("HTTP/1.1 200")
        assert "Allow: GET, HEAD, OPTIONS" in response
    assert exchange(containers, b"\r\nGET /livez HTTP/1.0\r\n\r\n").startswith("HTTP/1.1 200")
    for fields in (b"Connection: TE, close", b"Connection: close\r\nConnection: keep-alive"):
        response = exchange(containers, b"GET /livez HTTP/1.1\r\n%s\r\n\r\n" % fields)
        assert "Connection: close" in response


def test_options_fails_while_the_broker_is_not_ready(containers):
    start(containers, FLOTILLA_SEEDS=",".join(containers.address(n, PEER) for n in (1, 2)))

    assert exchange(containers, b"OPTIONS / HTTP/1.0\r\n\r\n").startswith("HTTP/1.1 503")
