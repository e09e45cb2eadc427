"""How commands connect, and what they report after a lost response."""

import socket
import ssl
import subprocess

import pytest
from command_line import tool
from stores import openssl
from test_no_quorum import TIMED_OUT, lossy_proxy

CREATE_TOPICS, DELETE_TOPICS, CREATE_PARTITIONS, ALTER_SCRAM_CREDENTIALS = 19, 20, 37, 51


def test_results_after_a_lost_response(start_cluster):
    cluster = start_cluster(1, "offsets.topic.replication.factor=1")

    def lose_first(api, line, meanwhile=None):
        responses = []

        def is_lost():
            responses.append(api)
            if meanwhile and len(responses) == 1:
                cluster.call(meanwhile)
            return len(responses) == 1

        with lossy_proxy(cluster.ports[1], is_lost, api) as proxy:
            return tool(cluster, f"{line} -b {proxy}", "secret\n").returncode, len(responses)

    def partitions():
        return len(cluster.ask("topic describe t")["partitions"])

    assert lose_first(CREATE_TOPICS, "topic create t -p 1") == (0, 2)
    assert lose_first(CREATE_TOPICS, "topic create t -p 1") == (1, 2)
    assert lose_first(CREATE_PARTITIONS, "topic add-partitions t --by 1") == (0, 2)
    assert lose_first(CREATE_PARTITIONS, "topic add-partitions t --to 2") == (1, 2)
    assert partitions() == 2
    assert lose_first(DELETE_TOPICS, "topic delete t -y", "topic create t -p 3") == (0, 2)
    assert partitions() == 3
    assert lose_first(DELETE_TOPICS, "topic delete absent -y") == (TIMED_OUT, 1)
    assert lose_first(ALTER_SCRAM_CREDENTIALS, "user create alice") == (TIMED_OUT, 1)


@pytest.mark.parametrize(
    ("host", "properties", "accepted"),
    [
        ("localhost", ["ssl.ca.location=CA"], True),
        ("localhost", [], False),
        ("127.0.0.1", ["ssl.ca.location=CA"], False),
        ("127.0.0.1", ["ssl.ca.location=CA", "ssl.endpoint.identification.algorithm=none"], True),
        ("127.0.0.1", ["enable.ssl.certificate.verification=false"], True),
        ("localhost", ["ssl.ca.location=CA", "ssl.sigalgs.list=RSA-PSS+SHA256"], False),
        ("localhost", ["ssl.ca.location=CA", "ssl.crl.location=CA"], False),
    ],
)
def test_tls_properties_with_only_a_common_name(build, tmp_path, host, properties, accepted):
    crt, key = str(tmp_path / "crt"), str(tmp_path / "key")
    options = "req -x509 -newkey ed25519 -nodes -subj /CN=localhost".split()
    openssl(*options, "-out", crt, "-keyout", key)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(crt, key)
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(60)
        line = [f"{build}/flotilla", "topic", "list", "-b", f"{host}:{server.getsockname()[1]}"]
        for text in "security.protocol=SSL", *properties:
            line += ["-X", text.replace("=CA", f"={crt}")]
        with subprocess.Popen(line) as command:
            try:
                with context.wrap_socket(server.accept()[0], server_side=True) as connection:
                    assert bool(connection.recv(1)) == accepted
            except (ssl.SSLError, ConnectionError):
                assert not accepted
            finally:
                command.kill()
