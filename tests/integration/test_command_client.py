"""How commands connect, and what they report after a lost response."""

import contextlib
import socket
import ssl
import subprocess
from pathlib import Path

import pytest
from command_line import tool
from confluent_kafka import Producer
from harness import free_ports
from members import Members
from stores import openssl
from test_no_quorum import TIMED_OUT, lossy_proxy

CREATE_TOPICS, DELETE_TOPICS, CREATE_PARTITIONS, ALTER_SCRAM_CREDENTIALS = 19, 20, 37, 51
INIT_PRODUCER_ID = 22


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


def test_txn_abort_after_a_lost_response(build, first_port):
    port, meanwhile, producers = free_ports(first_port + 740, 4), [], []

    def is_lost():
        if not meanwhile:
            return False
        meanwhile.pop()()
        return True

    def begin():
        producer = Producer({"bootstrap.servers": proxy, "transactional.id": "x"})
        producer.init_transactions(60)
        producer.begin_transaction()
        producer.list_topics("t", 60)
        producer.produce("t", b"v")
        assert producer.flush(60) == 0
        producers.append(producer)

    with (
        lossy_proxy(port, is_lost, INIT_PRODUCER_ID) as proxy,
        Members(build, 1, port, [f"advertised.listeners=PLAINTEXT://{proxy}"]) as cluster,
    ):
        cluster.call("topic create t -p 1")
        begin()
        meanwhile.append(lambda: None)
        assert tool(cluster, "txn abort x -y").returncode == 0
        assert not meanwhile and cluster.ask("txn list --open") == []

        begin()
        meanwhile.append(begin)
        assert tool(cluster, "txn abort x -y").returncode == TIMED_OUT
        producers[-1].commit_transaction(60)


def test_address_properties(start_cluster):
    cluster = start_cluster(1)
    cluster.call("topic create t -p 1")

    def lists(family, wait):
        line = f"topic list --wait {wait} -X metadata.broker.list=localhost:{cluster.ports[1]}"
        line += f" -X broker.address.family={family}"
        return subprocess.run([cluster.binary, *line.split()], check=False).returncode == 0

    assert lists("v4", 60)
    assert not lists("v6", 1)


def self_signed(folder, name):
    """The path of a file with the certificate and its key."""
    path = folder / name
    options = f"req -x509 -newkey ed25519 -nodes -subj /CN={name}".split()
    openssl(*options, "-out", str(path), "-keyout", f"{path}.key")
    path.write_text(path.read_text() + Path(f"{path}.key").read_text())
    return path


def sends_a_request(build, context, host, properties):
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(60)
        line = [f"{build}/flotilla", "topic", "list", "-b", f"{host}:{server.getsockname()[1]}"]
        for text in "security.protocol=SSL", *properties:
            line += ["-X", text]
        with subprocess.Popen(line) as command, contextlib.suppress(ssl.SSLError, ConnectionError):
            try:
                with context.wrap_socket(server.accept()[0], server_side=True) as connection:
                    return bool(connection.recv(1))
            finally:
                command.kill()
    return False


@pytest.mark.parametrize(
    ("host", "properties", "accepted"),
    [
        ("localhost", ["ssl.ca.location=CA"], True),
        ("localhost", [], False),
        ("localhost", ["ssl.ca.pem=OTHER"], False),
        ("localhost", ["ssl.ca.pem=OTHER", "ssl.ca.location=CA"], True),
        ("127.0.0.1", ["ssl.ca.location=CA"], False),
        ("127.0.0.1", ["ssl.ca.location=CA", "ssl.endpoint.identification.algorithm=none"], True),
        ("127.0.0.1", ["enable.ssl.certificate.verification=false"], True),
        ("localhost", ["ssl.ca.location=CA", "ssl.sigalgs.list=RSA-PSS+SHA256"], False),
        ("localhost", ["ssl.ca.location=CA", "ssl.crl.location=CA"], False),
    ],
)
def test_tls_properties_with_only_a_common_name(build, tmp_path, host, properties, accepted):
    own, other = self_signed(tmp_path, "localhost"), self_signed(tmp_path, "other").read_text()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(own)
    other = other.partition("-----BEGIN PRIVATE")[0]
    properties = [p.replace("=CA", f"={own}").replace("=OTHER", f"={other}") for p in properties]
    assert sends_a_request(build, context, host, properties) == accepted


ENGINE = """
#include <openssl/engine.h>
#include <openssl/pem.h>
static int load(ENGINE *e, SSL *ssl, STACK_OF(X509_NAME) *names, X509 **crt, EVP_PKEY **key,
                STACK_OF(X509) **chain, UI_METHOD *ui, void *arg)
{
    FILE *f = fopen(PEM, "r");
    *crt = PEM_read_X509(f, NULL, NULL, NULL);
    *key = PEM_read_PrivateKey(f, NULL, NULL, NULL);
    return fclose(f) == 0;
}
static int setup(ENGINE *e, const char *id)
{
    return ENGINE_set_id(e, "test") && ENGINE_set_name(e, "test") &&
           ENGINE_set_load_ssl_client_cert_function(e, load);
}
IMPLEMENT_DYNAMIC_BIND_FN(setup)
IMPLEMENT_DYNAMIC_CHECK_FN()
"""


def test_client_certificate_from_an_engine(build, tmp_path):
    pem, engine = self_signed(tmp_path, "localhost"), tmp_path / "engine.so"
    line = f'cc -w -shared -fPIC -DPEM="{pem}" -o {engine} -x c - -lcrypto'
    subprocess.run(line.split(), input=ENGINE, text=True, check=True)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=pem)
    context.load_cert_chain(pem)
    context.verify_mode = ssl.CERT_REQUIRED
    trust = f"ssl.ca.location={pem}"
    assert not sends_a_request(build, context, "localhost", [trust])
    assert sends_a_request(build, context, "localhost", [trust, f"ssl.engine.location={engine}"])
