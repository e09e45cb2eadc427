"""The console's files and JSON routes, without a browser."""

import gzip
import signal
import socket

import jsonschema
import pytest
from console_cluster import http
from harness import comes_to
from schema_registry import Registry
from stores import Authority


def test_files_are_public_small_and_under_a_strict_policy(cluster):
    size = 0
    for path in "/", "/assets/console.js", "/assets/console.css":
        plain = cluster.http(path, user=None)
        packed = cluster.http(path, user=None, Accept_Encoding="br, gzip")
        assert gzip.decompress(packed.body) == plain.body
        size += len(packed.body)
        policy = plain.getheader("Content-Security-Policy")
        assert "default-src 'none'; script-src 'self';" in policy
        assert "frame-ancestors 'none'" in policy
        assert "unsafe" not in policy
        assert plain.getheader("Cache-Control") == "no-cache"
        assert cluster.http(path, If_None_Match=plain.getheader("ETag")).status == 304
    assert size < 150_000
    assert cluster.http("/assets/nothing.js").status == 404


def test_every_route_needs_a_login_and_matches_its_description(cluster):
    bodies = {
        "describe_acls": {"resource_type_filter": 1, "operation": 1, "permission_type": 1},
        "add_member": {"role": "described", "member": "Group:g"},
    }
    paths = cluster.http("/v1/console/openapi.json").body["paths"]
    for path, method, operation in [(p, *pair) for p in paths for pair in paths[p].items()]:
        body = bodies.get(operation["operationId"], {}) if method == "post" else None
        example = path.format(id=1, subject="s", version=1, group="g")
        assert cluster.http(example, body, user=None).status == 401
        if "{" not in path:
            response = cluster.http(path, body)
            assert response.status == 200, (path, response.body)
            jsonschema.validate(
                response.body,
                operation["responses"]["200"]["content"]["application/json"]["schema"],
            )
    cluster.call("role delete described --yes")


@pytest.mark.parametrize(
    ("api", "body", "status", "message"),
    [
        ("produce", {}, 404, "no such admin API"),
        ("create_delegation_token", {}, 404, "no such admin API"),
        ("delete_topics", None, 405, "POST"),
        ("metadata", [], 400, "an object in the body"),
        ("metadata", {"topics": {}}, 400, "an array in topics"),
        ("metadata", {"topics": [None]}, 400, "an object in topics"),
        ("metadata", {"topics": [{"topic_id": "x"}]}, 400, "22 characters in topic_id"),
        ("metadata", {"topics": [{}] * 20_001}, 400, "more than 20000 elements"),
        ("delete_acls", {"filters": [{"principal": "User:a"}]}, 400, 'unknown field "principal"'),
        ("describe_acls", {"operation": 257}, 400, "8-bit integer in operation"),
        ("describe_acls", {}, 400, "missing or 0 (UNKNOWN)"),
        ("delete_acls?broker=2", {"filters": [{"operation": 1}]}, 400, "missing or 0 (UNKNOWN)"),
        ("create_acls", {"creations": [{"resource_type": 2}]}, 400, "missing or 0 (UNKNOWN)"),
        ("describe_audit", {"since_ms": 2**63}, 400, "64-bit integer in since_ms"),
        ("explain_group", {"group_id": None}, 400, "in group_id"),
        ("explain_group", {"group_id": "g" * 32768}, 400, "at most 32767 bytes"),
        ("describe_statistics?broker=-1", {}, 400, "broker"),
        ("describe_statistics?broker=99", {}, 503, "no response"),
    ],
)
def test_invalid_admin_requests(cluster, api, body, status, message):
    response = cluster.http(f"/v1/admin/{api}", body)
    assert response.status == status
    assert message in response.body["message"]


def test_a_named_broker_responds_and_authorizes_the_user(cluster):
    cluster.add_user("outsider")
    for node in cluster.ports:
        path = f"/v1/admin/describe_statistics?broker={node}"
        assert cluster.http(path, {}).body["node_id"] == node
        assert cluster.http(path, {}, "outsider").body["error"] == "CLUSTER_AUTHORIZATION_FAILED"


def test_registry_failures_and_unusual_subjects(cluster, registry):
    registry.documents |= {"/schemas/ids/901": {"other": 1}, "/schemas/ids/902": "/moved"}
    assert cluster.http("/v1/schemas/ids/900").status == 404
    assert cluster.http("/v1/schemas/ids/901").status == 502
    assert cluster.http("/v1/schemas/ids/902").status == 502
    assert registry.requests[-1] == ("/moved", False), "credentials followed a redirect"
    cluster.http("/v1/schemas/subjects/a%2Fb%3F%0D%0A/versions/1")
    assert registry.requests[-1] == ("/subjects/a%2Fb%3F%0D%0A/versions/1?deleted=true", True)
    for path in "ids/0", "ids/x", "subjects/%2E%2E/versions/1":
        assert cluster.http(f"/v1/schemas/{path}").status == 400


@pytest.mark.parametrize("trusted", [True, False])
def test_registry_over_tls_and_a_stop_during_a_lookup(start_cluster, port, tmp_path, trusted):
    Authority(tmp_path).issue("registry")
    address, path = f"127.0.0.1:{port + 30}", "/v1/schemas/ids/1"
    with Registry(tmp_path / "registry.crt", tmp_path / "registry.key") as registry:
        registry.documents["/schemas/ids/1"] = {"schema": '"long"'}
        truststore = tmp_path / "ca.crt" if trusted else ""
        single = start_cluster(
            1,
            f"http.listener={address}",
            f"console.schema.registry.ssl.truststore.location={truststore}",
            *registry.settings,
        )
        response = http(address, path)
        if not trusted:
            assert (response.status, registry.requests) == (502, [])
            return
        assert response.body == {"schema": '"long"'}
        registry.may_respond.clear()
        with socket.create_connection(("127.0.0.1", port + 30)) as waiting:
            waiting.sendall(f"GET {path} HTTP/1.1\r\nHost: {address}\r\n\r\n".encode())
            comes_to(lambda: len(registry.requests), lambda n: n == 2)
            single.end(1, signal.SIGTERM)
        assert "stopped" in single.log(1)[-3000:]


def test_registry_urls_are_tried_in_order(start_cluster, port):
    address = f"127.0.0.1:{port + 30}"
    with Registry() as registry, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        registry.documents["/schemas/ids/1"] = {"schema": '"long"'}
        url, credentials = registry.settings
        urls = url.replace("=", f"=http://127.0.0.1:{closed.getsockname()[1]}/, ")
        start_cluster(1, f"http.listener={address}", urls, credentials)
        assert http(address, "/v1/schemas/ids/1").body == {"schema": '"long"'}
