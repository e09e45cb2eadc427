"""Brokers load their OAuth keys before they serve, from providers as those really are."""

import pytest
from containers import PEER
from harness import until
from provider import EgressProxy, Provider, login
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


def start(containers, url, truststore, **environment):
    containers.start(
        1,
        KAFKA_LISTENERS=f"SASL_PLAINTEXT://{containers.address(1)}",
        FLOTILLA_PEER_LISTENER=containers.address(1, PEER),
        KAFKA_SASL_ENABLED_MECHANISMS="OAUTHBEARER",
        KAFKA_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL=url,
        KAFKA_OAUTHBEARER_SASL_JAAS_CONFIG=f"{MODULE} {trusting(truststore)};",
        **environment,
    )


def try_login(containers, provider):
    return login(containers.address(1), provider.issuer.token("alice"))


def wait_for_keys(containers):
    containers.wait_ready(1)
    until(lambda: containers.http(1, "/readyz")[0] == 200, lambda: "not ready")


def test_a_silent_provider_delays_the_listeners_only_briefly(containers, provider, ca):
    provider.may_respond.clear()
    start(containers, provider.url + "/realm/keys", ca.pem)
    containers.wait_log(1, 'msg="registered with the controller"')

    assert try_login(containers, provider) in ("not listening", "disconnected")
    assert containers.http(1, "/readyz")[0] == 503

    containers.wait_ready(1)
    assert "cannot be fetched" not in containers.log(1).split("ready: ")[0]
    assert try_login(containers, provider) == "disconnected"

    provider.may_respond.set()
    wait_for_keys(containers)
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


def test_a_token_may_be_as_large_as_in_kafka(containers, provider, ca):
    start(containers, provider.url + "/realm/keys", ca.pem)
    wait_for_keys(containers)
    token = provider.issuer.token("alice", groups=[f"{i:036}" for i in range(9000)])

    assert 450_000 < len(token) < 512 << 10
    assert login(containers.address(1), token) == "accepted"


def test_media_type_redirects_and_padding(containers, provider, ca):
    provider.media_type = "application/jwk-set+json"
    provider.redirects = {"/a": provider.url + "/b", "/b": "/realm/c?x=/", "/realm/c?x=/": "keys"}
    key = provider.keys["keys"][0]
    key["n"] = key["n"].replace("-", "+").replace("_", "/") + "=="
    start(containers, provider.url + "/a", ca.pem)
    wait_for_keys(containers)

    assert try_login(containers, provider) == "accepted"


@pytest.mark.parametrize("behavior", ["tunnels", "denies", "hangs", "is down", "is exempted"])
def test_https_proxy(containers, provider, ca, behavior):
    """The proxy alone reaches the provider's address. If it fails, the broker connects directly."""
    with EgressProxy(behavior, provider.server_address) as proxy:
        url = "https://127.0.0.1:1" if behavior == "tunnels" else provider.url
        address = "127.0.0.1:1" if behavior == "is down" else proxy.address
        exempted = "127.0.0.1" if behavior == "is exempted" else ""
        start(containers, url + "/realm/keys", ca.pem, https_proxy=address, no_proxy=exempted)
        wait_for_keys(containers)

        assert try_login(containers, provider) == "accepted"
        assert bool(proxy.targets) == (not behavior.startswith("is "))


@pytest.mark.parametrize("problem", ["from HTTPS to HTTP", "too many redirects"])
def test_redirects_that_are_not_followed(containers, provider, plain_provider, ca, problem):
    target = plain_provider.url + "/realm/keys" if "HTTP" in problem else "/a"
    provider.redirects = {"/a": target}
    start(containers, provider.url + "/a", ca.pem)

    containers.wait_log(1, problem)
    assert not plain_provider.requested.is_set()


@pytest.mark.parametrize("wrong", ["host", "issuer"])
def test_an_impostor_gets_no_request(containers, provider, ca, tmp_path, wrong):
    url = provider.url.replace("127.0.0.1", "localhost") if wrong == "host" else provider.url
    trusted = ca if wrong == "host" else Authority(tmp_path, "other")
    # The system's certificates do not add to a configured truststore.
    start(containers, url + "/realm/keys", trusted.pem, SSL_CERT_FILE=str(ca.pem))

    containers.wait_log(1, "cannot be fetched")
    assert "certificate" in containers.log(1)
    assert not provider.requested.is_set()


def token_client(tmp_path, url, options=""):
    path = tmp_path / "client.properties"
    path.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
        f"sasl.oauthbearer.token.endpoint.url={url}/token\n"
        f'sasl.jaas.config={MODULE} clientId="a" clientSecret="b" {options};\n'
    )
    return ["--command-config", path]


def test_a_provider_without_tls_works_with_a_warning(containers, plain_provider, ca, tmp_path):
    start(containers, plain_provider.url + "/realm/keys", ca.pem)
    wait_for_keys(containers)

    assert "OAuth keys without TLS" in containers.log(1)
    done = containers.run(1, "topic list", *token_client(tmp_path, plain_provider.url))
    assert done.returncode == 0
    assert "unencrypted" in done.stderr


@pytest.mark.parametrize("kind", ["JKS", "PKCS12"])
def test_java_truststores_for_the_provider(containers, provider, ca, tmp_path, kind):
    store = ca.truststore(kind)
    start(containers, provider.url + "/realm/keys", store)
    wait_for_keys(containers)

    containers.call(1, "topic list", *token_client(tmp_path, provider.url, trusting(store)))
