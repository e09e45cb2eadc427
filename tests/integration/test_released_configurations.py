"""Settings that earlier releases ignored must not stop a broker that started with them."""

import ctypes.util
import os
import signal
import struct
import subprocess
import tempfile
from pathlib import Path

import pytest
from containers import ADMIN, INTERNAL, PEER
from harness import until
from stores import STORE_PASSWORD, Authority, client_file, openssl

KERBEROS = "com.sun.security.auth.module.Krb5LoginModule required"
OAUTH = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"
needs_kerberos = pytest.mark.skipif(
    not ctypes.util.find_library("gssapi_krb5"), reason="libgssapi_krb5 is not installed"
)


def start(containers, protocol, **variables):
    containers.start(
        1,
        KAFKA_LISTENERS=f"{protocol}://{containers.address(1)}",
        FLOTILLA_PEER_LISTENER=containers.address(1, PEER),
        **variables,
    )


def jaas_option(folder, entry):
    path = folder / "jaas.conf"
    path.write_text(f"KafkaServer {{ {entry}; }};")
    return {"KAFKA_OPTS": f"-Djava.security.auth.login.config={path}"}


def write_keytab(path):
    """One random AES-128 key of kafka/localhost@TEST."""
    names = b"".join(struct.pack(">H", len(n)) + n for n in (b"TEST", b"kafka", b"localhost"))
    entry = struct.pack(">H", 2) + names + struct.pack(">IIBHH", 1, 0, 1, 17, 16) + os.urandom(16)
    path.write_bytes(b"\5\2" + struct.pack(">i", len(entry)) + entry)
    return path


def kerberos_variables(folder):
    (folder / "krb5.conf").write_text("[libdefaults]\ndefault_realm = TEST\nrdns = false\n")
    return {
        "KAFKA_SASL_ENABLED_MECHANISMS": "GSSAPI",
        "KRB5_CONFIG": folder / "krb5.conf",
        "KRB5_KTNAME": write_keytab(folder / "system.keytab"),
    }


@needs_kerberos
@pytest.mark.parametrize("options", ['keyTab="{}/missing"', 'principal="other/localhost@TEST"'])
def test_a_jaas_file_with_an_unusable_keytab(containers, tmp_path, options):
    jaas = jaas_option(tmp_path, f"{KERBEROS} {options.format(tmp_path)}")
    start(containers, "SASL_PLAINTEXT", **kerberos_variables(tmp_path), **jaas)
    containers.wait_ready(1)

    assert "The system's keytab is used instead" in containers.log(1)


@needs_kerberos
def test_a_usable_keytab_of_a_jaas_file_is_used(containers, tmp_path):
    jaas = jaas_option(tmp_path, f'{KERBEROS} keyTab="{write_keytab(tmp_path / "own")}"')
    variables = {**kerberos_variables(tmp_path), "KRB5_KTNAME": tmp_path / "missing"}
    start(containers, "SASL_PLAINTEXT", **variables, **jaas)
    containers.wait_ready(1)


@needs_kerberos
def test_strict_config_only_warns_about_a_public_keytab_of_a_jaas_file(
    containers, flotilla, tmp_path, public_folder
):
    keytab = write_keytab(public_folder / "keytab")
    keytab.chmod(0o644)
    line = f'{KERBEROS} keyTab="{keytab}"'

    def check(**variables):
        variables |= kerberos_variables(tmp_path) | {
            "KAFKA_LOG_DIRS": tmp_path / "data",
            "KAFKA_LISTENERS": f"SASL_PLAINTEXT://{containers.address(1)}",
            "FLOTILLA_PEER_LISTENER": containers.address(1, PEER),
            "FLOTILLA_ADMIN_LISTENER": containers.address(1, ADMIN),
        }
        words = [flotilla, "server", "--check", "--strict-config"]
        return subprocess.run(words, env=variables, capture_output=True, text=True, check=False)

    assert check(KAFKA_GSSAPI_SASL_JAAS_CONFIG=f"{line};").returncode == 1
    done = check(**jaas_option(tmp_path, line))
    assert done.returncode == 0, done.stderr
    assert str(keytab) in done.stderr


@pytest.fixture
def public_folder():
    """A folder that all users can enter, unlike tmp_path."""
    with tempfile.TemporaryDirectory(dir="/tmp") as name:
        os.chmod(name, 0o755)
        yield Path(name)


def oauth_variables(containers):
    return {
        "KAFKA_SASL_ENABLED_MECHANISMS": "OAUTHBEARER",
        "KAFKA_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL": f"https://{containers.address(1, INTERNAL)}/",
    }


@pytest.mark.skipif(not os.path.exists("/etc/ssl/certs/ca-certificates.crt"), reason="no CA bundle")
@pytest.mark.parametrize("content", [None, "not a store"])
def test_a_jaas_file_with_an_unusable_truststore(containers, tmp_path, content):
    store = tmp_path / "trust.jks"
    if content:
        store.write_text(content)
    options = f'ssl.truststore.location="{store}" ssl.truststore.password="hunter2"'
    jaas = jaas_option(tmp_path, f"{OAUTH} {options}")
    start(containers, "SASL_PLAINTEXT", **oauth_variables(containers), **jaas)
    containers.wait_ready(1)

    containers.processes[1].send_signal(signal.SIGHUP)  # a reload skips the same entry
    until(lambda: containers.log(1).count("CA certificates verify") == 2, lambda: "no reload")
    assert "restart" not in containers.log(1)
    assert "hunter2" not in containers.log(1)


def test_an_unusable_truststore_of_a_key_still_stops_the_start(containers, tmp_path):
    line = f'{OAUTH} ssl.truststore.location="{tmp_path}/missing";'
    variables = oauth_variables(containers)
    start(containers, "SASL_PLAINTEXT", KAFKA_OAUTHBEARER_SASL_JAAS_CONFIG=line, **variables)

    assert "missing cannot be read" in containers.failure(1)


def test_a_jaas_file_that_is_a_pipe(containers, tmp_path):
    os.mkfifo(tmp_path / "pipe")
    start(containers, "PLAINTEXT", KAFKA_OPTS=f"-Djava.security.auth.login.config={tmp_path}/pipe")
    containers.wait_ready(1)

    assert "not a regular file" in containers.log(1)


def test_odd_values_of_formerly_ignored_keys(containers):
    start(
        containers,
        "PLAINTEXT",
        KAFKA_SASL_MECHANISMS_INTER_BROKER_PROTOCOL="PLAIN",
        KAFKA_SASL_MECHNISM_CONTROLLER_PROTOCOL="PLAIN",
        KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL="none",
        KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM="none",
        KAFKA_LISTENER_NAME_X_SCRAM___SHA___256_SASL_JAAS_CONFIG="${file:/missing:a}",
        KAFKA_GROUP_CONSUMER_ASSIGNORS=",com.example.Assignor",
        KAFKA_GROUP_CONSUMER_MIN_SESSION_TIMEOUT_MS=2147483647,
        KAFKA_GROUP_CONSUMER_MAX_SESSION_TIMEOUT_MS=-1,
        KAFKA_GROUP_CONSUMER_MIN_HEARTBEAT_INTERVAL_MS=0,
        KAFKA_GROUP_CONSUMER_MAX_HEARTBEAT_INTERVAL_MS=-5,
        KAFKA_PROCESS_ROLES="controller",
        KAFKA_ZOOKEEPER_CONNECT="::",
    )
    containers.wait_ready(1)

    containers.call(1, "topic create t")


@pytest.mark.parametrize("password", ["", STORE_PASSWORD])
def test_bitnamis_certificate_password_is_used_only_if_needed(containers, tmp_path, password):
    ca = Authority(tmp_path)
    client = client_file(ca.issue("broker"), ca.pem)
    openssl(
        "pkcs12", "-export", "-in", tmp_path / "broker.crt", "-inkey", tmp_path / "broker.key",
        "-out", tmp_path / "broker.p12", "-passout", f"pass:{password}",
    )  # fmt: skip
    start(
        containers,
        "SSL",
        KAFKA_SSL_KEYSTORE_LOCATION=tmp_path / "broker.p12",
        KAFKA_CERTIFICATE_PASSWORD=STORE_PASSWORD,
    )
    containers.wait_ready(1)

    assert ("no TLS listener needs them" in containers.log(1)) == (not password)
    containers.call(1, "topic list", *client)
