"""HTTP has the authentication, ACLs, quotas and audit log of the Kafka listeners."""

import base64
import hashlib
import hmac
import json
import re
import ssl
import time

import httpx
import pytest
from harness import comes_to, free_ports
from messages import Connection
from rest_cluster import RestCluster, b64, create, error_event, follow, ok, produce, read_all
from stores import KEY_PASSWORD, STORE_PASSWORD, Authority
from suite_wire import batch
from tokens import Issuer
from wire_client import APIS, WireClient

UNKNOWN_GROUP = 69
AUTHORIZER = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
JAAS = "org.apache.kafka.common.security.plain.PlainLoginModule required"


def two_listeners(build, n, first_port, protocol, *settings):
    """The first listener is open, for the test's administration. HTTP must follow the second."""
    port = free_ports(first_port - first_port % 10 + 10, 80)
    listeners = (
        f"PLAINTEXT://127.0.0.1:{port // 10}{{n}},{protocol}://127.0.0.1:{port // 10 + 2}{{n}}"
    )
    return RestCluster(
        build,
        n,
        port + 1,
        f"listeners={listeners}",
        AUTHORIZER,
        "super.users=User:ANONYMOUS;User:root",
        *settings,
    )


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    ca = Authority(tmp_path_factory.mktemp("ca"))
    ca.settings = [
        f"ssl.keystore.location={ca.issue('broker')}",
        f"ssl.keystore.password={STORE_PASSWORD}",
        f"ssl.key.password={KEY_PASSWORD}",
        f"ssl.truststore.location={ca.pem}",
        "ssl.truststore.type=PEM",
    ]
    return ca


def trusting(authority):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(authority.pem)
    return context


@pytest.fixture(scope="module")
def issuer(authority):
    return Issuer(str(authority.folder))


@pytest.fixture(scope="module")
def cluster(build, first_port, authority, issuer):
    issuer.publish(keys := f"{authority.folder}/keys.json")
    with two_listeners(
        build,
        3,
        first_port,
        "SASL_SSL",
        *authority.settings,
        "peer.tls=required",
        "quota.window.num=2",
        "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512,OAUTHBEARER",
        "auto.create.topics.enable=false",
        f'plain.sasl.jaas.config={JAAS} user_root="r:t";',
        f"sasl.oauthbearer.jwks.endpoint.url=file://{keys}",
    ) as brokers:
        yield brokers


@pytest.fixture(scope="module")
def client(cluster, authority):
    return lambda **options: cluster.client(trusting(authority), **options)


@pytest.fixture(scope="module")
def root(client):
    return client(auth=("root", "r:t"))


@pytest.fixture(scope="module")
def set_password(cluster, client):
    """Waits for every broker, which has then also applied all earlier changes."""

    def set_(user, password="pw"):
        cluster.call(f"user create {user}", stdin=password.encode() + b"\n")
        for port in cluster.http_ports:
            with client(ports=[port], auth=(user, password)) as http:
                comes_to(lambda h=http: h.get("/topics"), lambda r: r.is_success)

    return set_


def logged_in(client, **credentials):
    http = client()
    response = http.post("/session", json=credentials)
    ok(response)
    assert response.headers["set-cookie"].endswith("; HttpOnly; SameSite=Strict; Secure")
    return http


def test_credentials_are_required(cluster, client, root, issuer, tmp_path):
    ok(root.get("/topics"))
    http = client()
    assert "Basic" in http.get("/topics").headers["www-authenticate"]
    from_script = http.get("/topics", headers={"sec-fetch-mode": "cors"})
    assert "Basic" not in from_script.headers["www-authenticate"]
    session = ok(http.get("/session"))
    assert (session["user"], session["login_methods"]) == (None, ["password", "token"])
    passwords = [b"root:r", b"root:", b":", b"ANONYMOUS:", b"other:r:t", b"root\0x:r:t"]
    tokens = ["x", issuer.token("root", seconds=-600), Issuer(str(tmp_path)).token("root")]
    for value in [
        "",
        "Basic",
        "Basic !",
        "Bearer",
        *(f"Basic {b64(p)}" for p in passwords),
        *(f"Bearer {token}" for token in tokens),
    ]:
        ok(http.get("/topics", headers={"authorization": value}), 401)
    ok(http.post("/session", json={"username": "root", "password": "x"}), 401)
    ok(http.post("/session", json={"token": issuer.token("root") + "\x01a=\r\nB: c"}), 401)
    with pytest.raises(httpx.TransportError):
        cluster.client().get("/topics")


def test_session_ends_with_its_password(cluster, client, root, set_password):
    path = create(root, "watched")
    cluster.call("acl allow anna read topic:watched")
    set_password("anna")
    http = logged_in(client, username="anna", password="pw")
    for port in cluster.http_ports:
        assert ok(client(ports=[port], cookies=http.cookies).get("/session"))["user"] == "anna"
    proof = base64.b64decode(http.cookies["flotilla_session"][2:])
    for changed in (proof.replace(b"anna", b"root"), b"\1" + proof[1:], proof[:-1]):
        ok(client(cookies={"flotilla_session": "p." + b64(changed)}).get("/topics"), 401)
    with follow(http, path) as events:
        next(events)
        set_password("anna", "new")
        produce(root, path, [{"value": "secret"}])
        assert error_event(events) == "UNAUTHORIZED"
    ok(http.get("/topics"), 401)
    for port in 2 * cluster.http_ports:  # both shards
        ok(client(ports=[port], auth=("anna", "pw")).get("/topics"), 401)
    ok(http.delete("/session"), 204)
    assert not http.cookies


def test_stream_ends_with_its_acl(cluster, client, root, issuer, set_password):
    path = create(root, "revoked")
    cluster.call("acl allow tom read topic:revoked")
    set_password("barrier", "1")
    with follow(logged_in(client, token=issuer.token("tom")), path) as events:
        next(events)
        cluster.call("acl deny tom read topic:revoked")
        produce(root, path, [{"value": "x"}])
        assert error_event(events) == "TOPIC_AUTHORIZATION_FAILED"


# For each user: the ACLs on the topic and the group of the same name, and what they allow.
ACL_CASES = {
    "nobody": ([], ""),
    "writer": (["allow write topic"], "describe produce"),
    "reader": (["allow read topic"], "describe consume"),
    "member": (["allow read topic", "allow read group"], "describe consume commit offsets"),
    "tuner": (["allow alter-configs topic"], "configs configure"),
    "owner": (
        ["allow all topic", "deny write topic", "deny delete topic"],
        "describe consume configs configure create grow",
    ),
    "remote": (["allow all topic --from 192.0.2.1"], ""),
    "local": (["allow write topic --from 127.0.0.1"], "describe produce"),
    "cleaner": (
        ["allow delete topic", "allow delete group"],
        "describe offsets delete delete-group",
    ),
}


def allowed_over_http(http, name, way):
    topic, group = f"/topics/{name}", f"/groups/{name}"
    responses = {
        "describe": http.get(topic),
        "produce": http.post(f"{topic}/records", json={"records": [{"value": 1}]}),
        "consume": http.get(f"{topic}/records"),
        "commit": http.post(
            f"{group}/offsets", json={"offsets": [{"topic": name, "partition": 0, "offset": 0}]}
        ),
        "offsets": http.get(f"{group}/offsets"),
        "configs": http.get(f"{topic}/configs"),
        "configure": http.patch(f"{topic}/configs", json={"configs": {"retention.ms": -1}}),
        "create": http.post("/topics", json={"name": f"{name}-new", "validate_only": True}),
        "grow": http.patch(topic, json={"partition_count": 2, "validate_only": True}),
        "delete": http.delete(f"{topic}-{way}"),
        "delete-group": http.delete(f"{group}-absent"),
    }
    assert http.get(f"{topic}/latest").status_code == responses["consume"].status_code
    for key, response in responses.items():
        assert response.status_code in ((403, 404) if key == "delete-group" else (200, 204, 403)), (
            key
        )
    return {key for key, response in responses.items() if response.status_code != 403}


def kafka_requests(name):
    resource = {"resource_type": 2, "resource_name": name}
    setting = {"name": "retention.ms", "value": "-1"}
    new = {"name": f"{name}-new", "num_partitions": -1, "replication_factor": -1}
    dry = {"validate_only": True, "timeout_ms": 30000}
    data = [{"name": name, "partition_data": [{"records": batch(b"1")}]}]
    return {
        "describe": ("metadata", 9, {"topics": [{"name": name}]}),
        "produce": ("produce", 9, {"acks": -1, "timeout_ms": 30000, "topic_data": data}),
        "consume": ("fetch", 12, {"topics": [{"topic": name, "partitions": [{}]}]}),
        "commit": (
            "offset_commit",
            8,
            {"group_id": name, "topics": [{"name": name, "partitions": [{}]}]},
        ),
        "offsets": ("offset_fetch", 7, {"group_id": name, "topics": None}),
        "configs": ("describe_configs", 4, {"resources": [resource]}),
        "configure": (
            "incremental_alter_configs",
            1,
            {"resources": [{**resource, "configs": [setting]}]},
        ),
        "create": ("create_topics", 7, {"topics": [new], **dry}),
        "grow": (
            "create_partitions",
            3,
            {"topics": [{"name": name, "count": 2, "assignments": None}], **dry},
        ),
        "delete": ("delete_topics", 5, {"topic_names": [f"{name}-kafka"], "timeout_ms": 30000}),
        "delete-group": ("delete_groups", 2, {"groups_names": [f"{name}-absent"]}),
    }


def allowed_over_kafka(cluster, authority, name):
    """Asks every broker, so that the leader and the coordinator are among them."""
    allowed = set()
    for port in cluster.ports.values():
        kafka = Connection("127.0.0.1", port + 20, APIS)
        kafka.socket = trusting(authority).wrap_socket(kafka.socket, server_hostname="127.0.0.1")
        kafka.ask("sasl_handshake", 1, {"mechanism": "PLAIN"})
        kafka.ask("sasl_authenticate", 1, {"auth_bytes": f"\0{name}\0pw".encode()})
        for key, request in kafka_requests(name).items():
            codes = re.findall(r"'error_code': (-?\d+)", str(kafka.ask(*request)))
            if set(map(int, codes)) <= {0, UNKNOWN_GROUP}:
                allowed.add(key)
        kafka.close()
    return allowed


def allowed_over_admin(http, name):
    """The routes that the console's pages use."""
    requests = {key: (api, body) for key, (api, _, body) in kafka_requests(name).items()}
    requests["offsets"] = "explain_group", {"group_id": name}
    requests["delete"] = (
        "delete_topics",
        {"topics": [{"name": f"{name}-admin"}], "timeout_ms": 30000},
    )
    records = {
        "produce": http.post(f"/topics/{name}/records", json={"records": [{"value": 1}]}),
        "consume": http.get(f"/topics/{name}/records"),
    }
    allowed = {key for key, response in records.items() if response.is_success}
    for key, (api, body) in requests.items():
        if key not in records:
            codes = re.findall(
                r"'error_code': (-?\d+)", str(ok(http.post(f"/admin/{api}", json=body)))
            )
            if set(map(int, codes)) <= {0, UNKNOWN_GROUP}:
                allowed.add(key)
    return allowed


@pytest.mark.parametrize("name", ACL_CASES)
def test_same_verdicts(cluster, client, root, issuer, authority, set_password, name):
    acls, expected = ACL_CASES[name]
    produce(root, create(root, name), [{"value": 1}])
    for way in ("basic", "bearer", "console", "admin", "kafka"):
        create(root, f"{name}-{way}")  # to be deleted
    for acl in acls:
        verdict, operation, kind, *more = acl.split()
        cluster.call(f"acl {verdict} {name} {operation} {kind}:{name}* {' '.join(more)}")
    set_password(name)
    bearer = {"authorization": f"Bearer {issuer.token(name)}"}
    verdicts = {
        "basic": allowed_over_http(client(auth=(name, "pw")), name, "basic"),
        "bearer": allowed_over_http(client(headers=bearer), name, "bearer"),
        "console": allowed_over_http(
            logged_in(client, username=name, password="pw"), name, "console"
        ),
        "admin": allowed_over_admin(logged_in(client, username=name, password="pw"), name),
        "kafka": allowed_over_kafka(cluster, authority, name),
    }
    assert verdicts == dict.fromkeys(verdicts, set(expected.split()))


def test_audit_names_the_user(cluster, client):
    create(logged_in(client, username="root", password="r:t"), "audited")
    (event,) = comes_to(
        lambda: [e for e in map(json.dumps, cluster.ask("audit")) if "audited" in e], bool
    )
    assert "root" in event
    assert "127.0.0.1" in event


@pytest.mark.parametrize("kind", ["producer", "consumer"])
def test_quota_delays_responses(cluster, client, root, set_password, kind):
    """A quota allows a burst of at most 2 seconds. Each test moves 4 seconds' worth."""
    path = create(root, kind)
    records = [{"value": "x" * 10000}]
    cluster.call(f"acl allow {kind} all topic:{kind}")
    cluster.call(f"quota set {kind}_byte_rate=10000 --user {kind}")
    set_password(kind)
    http = client(ports=cluster.http_ports[:1], auth=(kind, "pw"))
    begun = time.monotonic()
    for _ in range(4):
        produce(http, path, records)
    assert len(read_all(http, path)) == 4
    assert time.monotonic() - begun > 1


def test_client_certificates(build, first_port, authority, tmp_path):
    def holding(ca, name):
        ca.issue(name)
        context = trusting(authority)
        context.load_cert_chain(ca.folder / f"{name}.crt", ca.folder / f"{name}.key")
        return context

    with two_listeners(
        build,
        1,
        first_port,
        "SSL",
        *authority.settings,
        "ssl.client.auth=required",
        "ssl.principal.mapping.rules=RULE:^CN=([a-z]+)$/$1/",
    ) as brokers:
        path = create(brokers.client(holding(authority, "root")), "orders")
        http = brokers.client(holding(authority, "carol"))
        assert ok(http.get("/session"))["user"] == "carol"
        ok(http.get(path), 403)
        stranger, unmapped = holding(Authority(tmp_path), "root"), holding(authority, "123")
        for context in (trusting(authority), stranger, unmapped):
            with pytest.raises(httpx.TransportError):
                brokers.client(context).get("/topics")


def test_only_enabled_mechanisms_count(build, first_port):
    with two_listeners(
        build,
        1,
        first_port,
        "SASL_PLAINTEXT",
        "sasl.enabled.mechanisms=SCRAM-SHA-512",
        f'plain.sasl.jaas.config={JAAS} user_root="pw";',
    ) as brokers:
        http = brokers.client()
        # Without stored users, all that a cookie's key could be derived from is public.
        key = base64.urlsafe_b64decode(
            WireClient(brokers).request("metadata", 9)["cluster_id"] + "=="
        )
        claim = (2**62).to_bytes(8, "big") + b"\0\4root"
        for data in (b"root\0", b"cookie", claim):
            key = hmac.digest(key, data, "sha256")
        ok(http.get("/topics", headers={"cookie": f"flotilla_session=p.{b64(claim + key)}"}), 401)
        users = [
            {
                "name": f"u{bits}",
                "mechanism": bits // 256,
                "iterations": 4096,
                "salt": b"salt",
                "salted_password": hashlib.pbkdf2_hmac(f"sha{bits}", b"pw", b"salt", 4096),
            }
            for bits in (256, 512)
        ]
        WireClient(brokers).request("alter_user_scram_credentials", 0, upsertions=users)
        comes_to(lambda: http.get("/topics", auth=("u512", "pw")), lambda r: r.is_success)
        for user in ("u256", "root"):
            ok(http.get("/topics", auth=(user, "pw")), 401)


def test_cookie_cannot_be_derived_from_the_password(build, first_port):
    """A cluster without SCRAM users has no secret until the first login."""
    jaas = f'plain.sasl.jaas.config={JAAS} user_root="pw";'
    with two_listeners(
        build, 1, first_port, "SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN", jaas
    ) as brokers:
        basic, http = brokers.client(auth=("root", "pw")), brokers.client()
        with follow(basic, path := create(basic, "orders")) as events:
            ok(http.post("/session", json={"username": "root", "password": "pw"}))
            produce(http, path, [{"value": "the new secret ends no stream"}])
            assert any(event.json()["records"] for event in events)
        proof = base64.b64decode(http.cookies["flotilla_session"][2:])
        cluster_id = WireClient(brokers).request("metadata", 9)["cluster_id"]
        guess = base64.urlsafe_b64decode(cluster_id + "==")
        for data in (hashlib.sha256(b"pw").digest() + b"root\0", b"cookie", proof[:-32]):
            guess = hmac.digest(guess, data, "sha256")
        assert guess != proof[-32:]


def test_unknown_security_listener_keeps_the_port_closed(build, first_port):
    with RestCluster(build, 1, first_port, "http.security.listener=TYPO") as brokers:
        with pytest.raises(ConnectionRefusedError):
            brokers.connect()
        assert "The REST API is disabled" in brokers.logs(100000)
