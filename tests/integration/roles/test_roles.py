"""Roles decide alike on every path, and on open connections."""

import base64
import json
import os
import re
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import confluent_kafka as ck
import pytest
from command_line import tool
from gateway_wire import Client, create, fetched
from harness import ROOT, comes_to
from jvm import java, run_java
from members import TOLERATE_STALLS, Members
from release import release
from roles_cluster import (
    ALL,
    AUTHORIZER,
    DENIED,
    DENY,
    DESCRIBE,
    GROUP,
    READ,
    REGISTRY,
    TOKENS,
    WRITE,
    RolesCluster,
    acl,
    matching,
    member,
)
from tokens import Issuer
from wire_client import WireClient

INVALID_REQUEST, UNSUPPORTED_VERSION, TOKEN_DENIED = 42, 35, 65


@pytest.fixture(scope="module")
def cluster(build, first_port):
    with RolesCluster(build, first_port) as started:
        for topic in "billing.eu", "billing.cards":
            create(started, topic)
        started.create_acls(
            acl("Role:billing", WRITE, "billing.*"),
            acl("Role:billing", READ, "billing.*"),
            acl("Role:billing", READ, "billing*", resource=GROUP),
            acl("Role:audit", READ, "billing.*"),
            acl("Role:contractors", ALL, "billing.cards", DENY),
            acl("User:denied", WRITE, "billing.eu", DENY),
            acl("Group:direct", ALL, "billing.*"),
            member("billing", "User:alice"),
            member("billing", "Group:/Finance/Ingénieurs, EU"),
            member("audit", "Group:audit"),
            member("contractors", "Group:external"),
            member("operators", "Group:sre"),
        )
        yield started


FINANCE = "/Finance/Ingénieurs, EU"
# The user, its groups, and what it may do with billing.eu and with billing.cards.
TABLE = [
    ("alice", [], "rw", "rw"),
    ("bob", [FINANCE], "rw", "rw"),
    ("bob", ["audit"], "r", "r"),
    ("alice", ["external"], "rw", ""),
    ("bob", [FINANCE, "external"], "rw", ""),
    ("denied", [FINANCE], "r", "rw"),
    ("bob", ["sre", "external"], "rw", "rw"),
    ("bob", ["alice", "billing", "Role:billing", "direct", FINANCE.lower()], "", ""),
    ("billing", [], "", ""),
    ("Role:billing", [], "", ""),
    (FINANCE, [], "", ""),
]


def letters(reads, writes):
    return "r" * reads + "w" * writes


def by_wire(client, topic):
    errors = set(fetched(client.fetch(topic), "error_code").values())
    assert errors == {DENIED} or DENIED not in errors
    return letters(0 in errors, client.writes(topic))


def allowed(response):
    assert response.status_code in (200, 403), response.text
    return response.is_success


def by_rest(http, topic):
    path = f"/v1/topics/{topic}/records"
    written = http.post(path, json={"records": [{"value": "x"}]})
    return letters(allowed(http.get(path)), allowed(written))


def by_console(http, topic):
    def may(operation):
        query = {"operation": operation, "resource_type": 2, "resource_name": topic}
        return http.get("/v1/permission", params=query).json()["allowed"]

    return letters(may(READ), may(WRITE))


def by_registry(http, topic):
    path = f"/subjects/{topic}-value/versions"
    written = http.post(path, json={"schema": '"string"'})
    return letters(allowed(http.get(path)), allowed(written))


@pytest.mark.parametrize(("user", "groups", "eu", "cards"), TABLE)
def test_every_path_gives_the_same_answer(cluster, user, groups, eu, cards):
    token = cluster.token(user, *groups)
    with cluster.http(token, node=2) as http, cluster.http(token, REGISTRY, 3) as registry:
        for topic, expected in ("billing.eu", eu), ("billing.cards", cards):
            answers = {
                "direct": by_wire(cluster.direct(token), topic),
                "gateway": by_wire(cluster.through_gateway(token), topic),
                "REST": by_rest(http, topic),
                "console": by_console(http, topic),
                "registry": by_registry(registry, topic),
            }
            assert answers == dict.fromkeys(answers, expected), topic


@pytest.mark.parametrize("principal", ["User:carol", "Group:temporary"])
def test_membership_changes_act_on_open_connections(cluster, principal):
    token = cluster.token("carol", "temporary")
    clients = [cluster.direct(token), cluster.through_gateway(token)]
    assert not any(client.writes("billing.cards") for client in clients)
    cluster.create_acls(member("billing", principal))
    assert all(client.writes("billing.cards") for client in clients)
    cluster.create_acls(member("contractors", principal))
    assert not any(client.writes("billing.cards") for client in clients)
    cluster.remove_member("contractors", principal)
    assert all(client.writes("billing.cards") for client in clients)
    cluster.remove_member("billing", principal)
    assert not any(client.writes("billing.cards") for client in clients)


def test_previews_name_the_clients_of_a_group(cluster):
    def affected(line):
        done = tool(cluster, f"{line} --dry-run --wait 100")
        assert done.returncode == 0, done.stderr
        assert "groups of some clients" not in done.stderr
        return set(re.findall(r"Affected client: .* of user (pre-\w+)", done.stderr))

    cluster.create_acls(member("billing", "Group:pre"), member("billing", "Group:also"))
    assert cluster.direct(cluster.token("pre-one", "pre", "new")).writes("billing.cards")
    assert cluster.through_gateway(cluster.token("pre-two", "pre", "also")).writes("billing.cards")

    with cluster.http(cluster.token("pre-one", "audit")) as http:  # another client of that user
        assert allowed(http.get("/v1/topics/billing.eu/records"))

    assert affected("role remove billing Group:pre") == {"pre-one"}
    assert affected("role remove billing Group:also") == set()
    assert affected("role add contractors Group:new") == {"pre-one"}
    for line in "role delete billing", "acl deny Role:billing write topic:billing.cards":
        assert affected(line) == {"pre-one", "pre-two"}


def test_reauthentication_replaces_the_groups_on_every_broker(cluster):
    client = cluster.through_gateway(cluster.token("bob", FINANCE))
    assert client.writes("billing.cards")
    assert client.authenticate(cluster.issuer.token("bob"))["error_code"] == 0
    assert not client.writes("billing.cards")
    client = cluster.through_gateway(cluster.token("alice"))
    assert client.writes("billing.cards")
    assert client.authenticate(cluster.token("alice", "external"))["error_code"] == 0
    assert not client.writes("billing.cards")


def test_a_token_whose_groups_were_left_out_is_rejected(cluster):
    token = cluster.issuer.token("alice", _claim_names={"groups": "src1"})
    assert b"invalid_token" in cluster.direct(token).response["auth_bytes"]
    with cluster.http(token) as http:
        assert http.get("/v1/topics").status_code == 401
    log = comes_to(lambda: cluster.log(1), lambda log: "left the groups out" in log)
    assert token.split(".")[2] not in log


def test_a_pattern_matches_the_topics_that_the_roles_allow(cluster):
    wire = WireClient(cluster)
    wire.retrying(lambda: wire.request("find_coordinator", 3, key="billing-app"))
    client = cluster.through_gateway(cluster.token("dave", FINANCE))
    beat = {"group_id": "billing-app", "member_id": "m", "member_epoch": 0,
            "rebalance_timeout_ms": 60000, "topic_partitions": [],
            "subscribed_topic_regex": "billing.*"}  # fmt: skip

    def assigned_topics():
        response = wire.retrying(lambda: client.ask("consumer_group_heartbeat", 1, beat))
        assert response["error_code"] == 0
        return len((response["assignment"] or {}).get("topic_partitions", []))

    comes_to(assigned_topics, lambda n: n == 2)
    cluster.create_acls(member("contractors", "User:dave"))
    comes_to(assigned_topics, lambda n: n == 1)


def test_a_delegation_token_has_only_the_roles_that_name_its_owner(cluster):
    def delegate(user, *groups):
        request = {"renewers": [], "max_lifetime_ms": -1}
        return cluster.direct(cluster.token(user, *groups)).ask(
            "create_delegation_token", 2, request
        )

    def topics_seen_with(token):
        admin = ck.Producer({
            "bootstrap.servers": cluster.address(1, TOKENS),
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "SCRAM-SHA-256",
            "sasl.username": token["token_id"],
            "sasl.password": base64.b64encode(token["hmac"]).decode(),
        })  # fmt: skip
        return sorted(admin.list_topics(timeout=60).topics)

    assert topics_seen_with(delegate("alice", "sre")) == ["billing.cards", "billing.eu"]
    assert topics_seen_with(delegate("bob", FINANCE)) == []
    # Such a token would escape the deny ACL of the group's role.
    assert delegate("alice", "external")["error_code"] == TOKEN_DENIED


def test_requests_before_version_3_do_not_touch_memberships(cluster):
    assert cluster.listed(principal="User:alice") == [("Role:billing", "User:alice")]
    assert cluster.listed(version=2, principal="User:alice") == []
    deleted = WireClient(cluster).request("delete_acls", 2, filters=[matching("User:alice")])
    assert deleted["filter_results"][0]["matching_acls"] == []


def test_only_an_administrator_adds_members(cluster):
    request = {"creations": [member("operators", "User:alice")]}
    response = cluster.direct(cluster.token("alice")).ask("create_acls", 3, request)
    assert response["results"][0]["error_code"] == 31
    request = {"creations": [member("billing", "Role:audit")]}
    response = cluster.through_gateway(cluster.token("bob", "sre")).ask("create_acls", 3, request)
    assert response["results"][0]["error_code"] == INVALID_REQUEST


def test_no_valid_token_is_rejected_when_the_provider_changes_its_key(cluster):
    connected = cluster.direct(cluster.token("alice"), 1)
    cluster.issuer = Issuer(cluster.data, "next", key_id="two")
    token = cluster.token("alice")
    leaving = Client(cluster, 3)
    leaving.ask("sasl_handshake", 1, {"mechanism": "OAUTHBEARER"})
    message = f"n,,\1auth=Bearer {token}\1\1".encode()
    leaving.send("sasl_authenticate", 2, {"auth_bytes": message})
    leaving.close()
    cluster.issuer.publish(f"{cluster.data}/keys.json")
    with ThreadPoolExecutor() as pool, cluster.http(token, node=2) as http:
        listed = pool.submit(http.get, "/v1/topics")
        assert connected.authenticate(token)["auth_bytes"] == b""
        assert listed.result().status_code == 200
    assert connected.writes("billing.eu")
    assert cluster.through_gateway(token, 3).writes("billing.eu")


# ---- upgrades


@pytest.mark.slow
def test_stored_acls_do_not_begin_to_match_at_an_upgrade(build, port):
    settings = [AUTHORIZER, TOLERATE_STALLS, "shards=1", "allow.everyone.if.no.acl.found=true"]
    cluster = Members(build, 3, port, settings, dev=False)
    old = os.path.join(ROOT, release(os.path.relpath(build, ROOT), "0.5.0"), "flotilla")
    cluster.binaries = dict.fromkeys(cluster.ports, old)
    everyone = member("readers", "User:ANONYMOUS")

    def create_acl(creation):
        response = WireClient(cluster).request("create_acls", 3, creations=[creation])
        return response["results"][0]["error_code"]

    def sees_topic():
        topics = [WireClient(cluster, n).request("metadata", 9, topics=None) for n in cluster.ports]
        return [any(t["name"] == "secret" for t in r["topics"]) for r in topics]

    with cluster:
        cluster.wait_all()
        cluster.call("topic create secret")
        assert create_acl(acl("Role:readers", DESCRIBE, "secret")) == create_acl(everyone) == 0
        for node in cluster.ports:
            cluster.end(node, signal.SIGTERM)
            del cluster.binaries[node]
            cluster.restart(node)
            cluster.wait_ready(node)
        cluster.wait_all()
        assert not any(sees_topic())
        assert create_acl(member("readers", "User:bob")) == UNSUPPORTED_VERSION
        done = comes_to(
            lambda: subprocess.run(cluster.command("cluster finalize --yes"), capture_output=True),
            lambda done: b"User:ANONYMOUS on the user Role:readers" in done.stderr,
        )
        assert done.returncode != 0
        WireClient(cluster).request("delete_acls", 3, filters=[matching("User:ANONYMOUS")])
        cluster.call("cluster finalize --yes")
        assert not any(sees_topic())
        assert create_acl(everyone) == 0
        comes_to(sees_topic, all)


# ---- client libraries


def librdkafka_settings(cluster, token):
    expiry = json.loads(base64.urlsafe_b64decode(token.split(".")[1] + "=="))["exp"]
    return {
        "bootstrap.servers": cluster.token_bootstrap,
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "OAUTHBEARER",
        "oauth_cb": lambda _: (token, expiry),
    }


def java_settings(cluster, token, folder, monkeypatch):
    (folder / "token").write_text(token)
    oauth = "org.apache.kafka.common.security.oauthbearer."
    (folder / "client.properties").write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
        f"sasl.oauthbearer.token.endpoint.url=file://{folder}/token\n"
        f"sasl.login.callback.handler.class={oauth}OAuthBearerLoginCallbackHandler\n"
        f"sasl.jaas.config={oauth}OAuthBearerLoginModule required;\n"
    )
    option = "-Dorg.apache.kafka.sasl.oauthbearer.allowed.{}=file://{}/token"
    monkeypatch.setenv(
        "JDK_JAVA_OPTIONS", " ".join(option.format(kind, folder) for kind in ("urls", "files"))
    )
    file = folder / "client.properties"
    return ["--bootstrap-server", cluster.token_bootstrap, "--command-config", file]


@pytest.mark.slow
def test_clients_get_access_from_groups_while_a_broker_is_killed(
    build, port, tmp_path, monkeypatch
):
    with RolesCluster(build, port) as cluster:
        create(cluster, "orders")
        cluster.create_acls(
            acl("Role:shop", WRITE, "orders"),
            acl("Role:shop", READ, "orders"),
            acl("Role:shop", READ, "shop-*", resource=GROUP),
            member("shop", "Group:web"),
        )
        token = cluster.token("app", "web")
        options = java_settings(cluster, token, tmp_path, monkeypatch)
        producer = ck.Producer(librdkafka_settings(cluster, token) | {"enable.idempotence": True})
        errors = []

        def produce(value):
            producer.produce("orders", value, on_delivery=lambda error, _: errors.append(error))
            producer.poll(0)

        command = java("org.apache.kafka.tools.VerifiableProducer", *options, "--topic", "orders",
                       "--max-messages", 600, "--throughput", 200, "--acks", -1)  # fmt: skip
        acknowledged = set()
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as jvm:
            for event in map(json.loads, jvm.stdout):
                assert "Authoriz" not in event.get("exception", ""), event
                if event["name"] == "producer_send_success":
                    acknowledged |= {event["value"], "c" + event["value"]}
                    produce("c" + event["value"])
                    if len(acknowledged) == 400:
                        cluster.end(2)
        assert producer.flush(60) == 0
        assert not any(errors)
        assert len(acknowledged) > 800

        settings = {"group.id": "shop-c", "group.protocol": "consumer",
                    "auto.offset.reset": "earliest"}  # fmt: skip
        consumer = ck.Consumer(librdkafka_settings(cluster, token) | settings)
        consumer.subscribe(["^ord.*"])
        read = set()

        def poll():
            read.update(m.value().decode() for m in consumer.consume(2000, 0.5) if not m.error())
            return read

        comes_to(poll, acknowledged.issubset)
        consumer.close()
        done = run_java("org.apache.kafka.tools.consumer.ConsoleConsumer", *options,
                        "--topic", "orders", "--group", "shop-java", "--from-beginning",
                        "--max-messages", len(acknowledged), "--timeout-ms", 60000)  # fmt: skip
        assert len(done.stdout.split()) == len(acknowledged)

        del cluster.ports[2]
        cluster.remove_member("shop", "Group:web")
        errors.clear()
        produce("late")
        assert producer.flush(60) == 0
        assert errors[0].code() == ck.KafkaError.TOPIC_AUTHORIZATION_FAILED
