"""Brokers and commands read JKS and PKCS12 stores."""

import subprocess

import pytest
from containers import PEER
from stores import KEY_PASSWORD, STORE_PASSWORD, Authority, client_file, openssl, store_variables


def start(containers, keystore, truststore, **variables):
    containers.start(
        1,
        KAFKA_LISTENERS=f"SSL://{containers.address(1)}",
        FLOTILLA_PEER_LISTENER=containers.address(1, PEER),
        KAFKA_SSL_CLIENT_AUTH="required",
        **{**store_variables(keystore, truststore), **variables},
    )


@pytest.mark.parametrize("kind", ["JKS", "PKCS12"])
def test_mutual_tls(containers, tmp_path, kind):
    ca = Authority(tmp_path)
    start(containers, ca.issue("broker"), ca.truststore(kind))
    containers.wait_ready(1)
    client = client_file(ca.issue("app"), ca.truststore(kind), f"ssl.truststore.type={kind}")

    assert "healthy" in containers.call(1, "cluster health", *client)

    stranger = Authority(tmp_path, "other")
    client = client_file(ca.issue("app"), stranger.truststore(kind))
    assert containers.run(1, "topic list --wait 2", *client).returncode != 0


@pytest.mark.parametrize(
    "key", ["ssl.keystore.password", "ssl.key.password", "ssl.truststore.password"]
)
def test_a_wrong_password_is_named(containers, tmp_path, key):
    ca = Authority(tmp_path)
    stores = ca.issue("broker"), ca.truststore()
    start(containers, *stores, **{"KAFKA_" + key.upper().replace(".", "_"): "wrong"})

    assert f"check {key}" in containers.failure(1)
    done = containers.run(1, "topic list", *client_file(*stores, f"{key}=wrong"))
    assert done.returncode == 2
    assert f"check {key}" in done.stderr


@pytest.mark.slow
def test_stores_that_keytool_wrote(containers, tmp_path):
    def keytool(*words):
        subprocess.run(["keytool", "-noprompt", *map(str, words)], check=True, capture_output=True)

    ca = Authority(tmp_path)
    ca.issue("broker")
    p12, store = tmp_path / "broker.p12", tmp_path / "keytool.jks"
    openssl(
        "pkcs12", "-export", "-in", tmp_path / "broker.crt", "-inkey", tmp_path / "broker.key",
        "-name", "broker", "-passout", f"pass:{STORE_PASSWORD}", "-out", p12,
    )  # fmt: skip
    keytool(
        "-importcert", "-file", ca.pem, "-alias", "root", "-keystore", store,
        "-storetype", "JKS", "-storepass", STORE_PASSWORD,
    )  # fmt: skip
    keytool(
        "-importkeystore", "-srckeystore", p12, "-srcstorepass", STORE_PASSWORD,
        "-srcalias", "broker", "-destkeystore", store, "-deststoretype", "JKS",
        "-deststorepass", STORE_PASSWORD, "-destkeypass", KEY_PASSWORD,
    )  # fmt: skip
    start(containers, store, store)  # one file as keystore and truststore
    containers.wait_ready(1)

    assert "healthy" in containers.call(1, "cluster health", *client_file(store, store))
