"""Brokers load their OAuth keys before they serve, from providers as those really are."""

import pytest
from containers import PEER
from harness import until
from provider import Provider, login
from stores import STORE_PASSWORD, Authority

MODULE = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required"


@pytest.fixture
def ca(tmp_path):
    return Authority(tmp_path)


@pytest.fixture
def provider(tmp_path, ca):
    server = Provider(tmp_path, ca)
    yield server
    server.may_respond.set()
    server.shutdown()


@pytest.fixture
def plain_provider(tmp_path):
    server = Provider(tmp_path, None)
    yield server
    server.shutdown()


def trusting(store):
    return f'ssl.truststore.location="{store}" ssl.truststore.password="{STORE_PASSWORD}"'


def start(containers, url, truststore):
    containers.start(
        1,
        KAFKA_LISTENERS=f"SASL_PLAINTEXT://{containers.address(1)}",
        FLOTILLA_PEER_LISTENER=containers.address(1, PEER),
        KAFKA_SASL_ENABLED_MECHANISMS="OAUTHBEARER",
        KAFKA_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL=url,
        KAFKA_OAUTHBEARER_SASL_JAAS_CONFIG=f"{MODULE} {trusting(truststore)};",
    )


def try_login(containers, provider):
    return login(containers.address(1), provider.issuer.token("alice"))


def test_the_listener_opens_only_with_the_keys(containers, provider, ca):
    provider.may_respond.clear()
    start(containers, provider.url + "/realm/keys", ca.pem)
    containers.wait_log(1, "registered node=")

    assert try_login(containers, provider) in ("not listening", "disconnected")
    assert containers.http(1, "/readyz")[0] == 503

    provider.may_respond.set()
    containers.wait_ready(1)
    until(lambda: containers.http(1, "/readyz")[0] == 200, lambda: "not ready")
    assert try_login(containers, provider) == "accepted"


def test_without_keys_the_broker_is_not_ready_and_rejects_no_token(containers, provider, ca):
    provider.available = False
    start(containers, provider.url + "/realm/keys", ca.pem)
    containers.wait_ready(1)

    until(lambda: "oauth-keys failed" in containers.http(1, "/readyz")[1], lambda: "ready", 20)
    assert try_login(containers, provider) == "disconnected"

    provider.available = True
    until(lambda: containers.http(1, "/readyz")[0] == 200, lambda: "not ready")
    assert try_login(containers, provider) == "accepted"
    assert login(containers.address(1), "a.b.c") == "rejected"
