"""A forwarded request has its client's user and address, also behind a PROXY protocol balancer."""

import os
import signal
import socket
import struct

import pytest
from command_line import tool
from gateway_cluster import GatewayCluster
from gateway_wire import PARTITIONS, Client, create, fetched, produced
from harness import capture, comes_to
from members import TOLERATE_STALLS
from messages import Closed
from stores import KEY_PASSWORD, STORE_PASSWORD, Authority

DENIED = 29
OFFICE, ELSEWHERE = "192.0.2.7", "192.0.2.8"
BALANCER = "127.0.0.2"
SASL = [
    "sasl.enabled.mechanisms=PLAIN",
    "listener.name.gateway.plain.sasl.jaas.config="
    "org.apache.kafka.common.security.plain.PlainLoginModule required"
    ' user_writer="writer-secret" user_other="other-secret" user_admin="admin-secret";',
]
SETTINGS = [
    *SASL,
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    # A request that lost its principal on the way would be allowed.
    "super.users=User:ANONYMOUS;User:admin",
    f"gateway.proxy.sources={BALANCER}/31",
    "shards=2",
    TOLERATE_STALLS,
]


@pytest.fixture(scope="module")
def cluster(build, first_port):
    with GatewayCluster(build, first_port, SETTINGS, "SASL_PLAINTEXT") as started:
        create(started, "guarded")
        write = {
            "resource_type": 2,
            "resource_name": "guarded",
            "resource_pattern_type": 3,
            "principal": "User:writer",
            "host": OFFICE,
            "operation": 4,
            "permission_type": 3,
        }
        Client(started).login("admin").ask("create_acls", 3, {"creations": [write]})
        yield started


def version_1(host):
    return f"PROXY TCP4 {host} 192.0.2.1 40000 9094\r\n".encode()


def version_2(host):
    body = socket.inet_aton(host) + bytes(4) + struct.pack(">HH", 40000, 9094) + b"\4\0\1x"
    return b"\r\n\r\n\0\r\nQUIT\n\x21\x11" + struct.pack(">H", len(body)) + body


def proxied(cluster, header, source=BALANCER):
    client = Client(cluster)
    address = client.socket.getpeername()
    client.close()
    client.socket = socket.create_connection(address, 60, (source, 0))
    client.socket.sendall(header)
    return client


@pytest.mark.parametrize("header", [version_1, version_2])
@pytest.mark.parametrize(
    ("user", "host", "error"),
    [("writer", OFFICE, 0), ("writer", ELSEWHERE, DENIED), ("other", OFFICE, DENIED)],
)
def test_every_leader_applies_the_acls_of_the_client(cluster, header, user, host, error):
    for _ in range(2):  # three connections in each round, so both shards get a proxied one
        Client(cluster).login(user)
        client = proxied(cluster, header(host)).login(user)
        assert produced(client.produce("guarded")) == dict.fromkeys(PARTITIONS, error)
        assert fetched(client.fetch("guarded"), "error_code") == dict.fromkeys(PARTITIONS, DENIED)


@pytest.mark.parametrize(("header", "source"), [(b"", BALANCER), (version_1(OFFICE), "127.0.0.4")])
def test_exactly_the_trusted_sources_send_a_header(cluster, header, source):
    with pytest.raises(Closed):
        proxied(cluster, header, source).login("writer")


def test_a_health_check_that_resets_its_connection_is_not_logged(build, port, tmp_path):
    """As HAProxy's does. The broker is paused, so that the reset precedes the accept."""
    settings = [f"gateway.proxy.sources={BALANCER}", "shards=1", TOLERATE_STALLS,
                f"ssl.keystore.location={Authority(tmp_path).issue('broker')}",
                f"ssl.keystore.password={STORE_PASSWORD}", f"ssl.key.password={KEY_PASSWORD}"]
    with GatewayCluster(build, port, settings, "SSL", balanced=False) as brokers:
        address = ("127.0.0.1", brokers.gateway_ports[1])
        os.kill(brokers.pid(1), signal.SIGSTOP)
        os.waitid(os.P_PID, brokers.pid(1), os.WSTOPPED)
        for header in version_1, version_2:
            with socket.create_connection(address, 60, (BALANCER, 0)) as check:
                check.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                check.sendall(header(OFFICE))
        os.kill(brokers.pid(1), signal.SIGCONT)
        with socket.create_connection(address, 60, (BALANCER, 0)) as misconfigured:
            misconfigured.sendall(version_1(ELSEWHERE) + bytes(20))
            comes_to(lambda: brokers.log(1), lambda log: ELSEWHERE in log)
        assert brokers.log(1).count("connection rejected") == 1


def test_selecting_a_broker_grants_nothing(cluster):
    with pytest.raises(Closed):
        Client(cluster).ask("select_broker", 0, {"broker_id": 2})
    client = Client(cluster).login("other")
    assert client.ask("select_broker", 0, {"broker_id": 2})["error_code"] == 0
    assert produced(client.produce("guarded")) == dict.fromkeys(PARTITIONS, DENIED)


def test_commands_log_in_through_the_gateway(cluster):
    login = (
        f"-b {cluster.gateway} -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN"
        " -X sasl.username=admin -X sasl.password=admin-secret"
    )
    for line in (
        "config get node.id -n 3",
        "cluster status",
        f"acl test writer write topic:guarded --from {OFFICE}",
    ):
        done = tool(cluster, f"{line} {login}")
        assert done.returncode == 0, done.stderr


@pytest.mark.parametrize(
    ("setting", "message"),
    [
        ("gateway.listeners=OTHER", "not a client listener"),
        ("node.id=1000000000", "choose another"),
        ("gateway.proxy.sources=10.0.0.0/33", "addresses or networks"),
        ("peer.listener=:9093", "peer.tls=required"),
    ],
)
def test_invalid_settings_stop_the_start(cluster, setting, message):
    done = capture([cluster.binary, "server", "--config", cluster.path(1, "server.properties"),
                    "-D", setting], text=True)
    assert done.returncode != 0
    assert message in done.stderr
