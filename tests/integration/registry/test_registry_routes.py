"""Confluent's API. Each request goes to a random broker, so each test also checks that a write is
visible through all of them."""

import hashlib
import json
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import ROOT, comes_to
from registry_cluster import code, record, register
from rest_cluster import ok


def test_versions_and_ids(registry):
    first, second = record("Plain", "a"), record("Plain", "a", "b")
    one = ok(register(registry, "plain-value", json.dumps(json.loads(first), indent=2)))
    guid = str(uuid.UUID(bytes=hashlib.md5(first.encode()).digest()))
    stored = {"guid": guid, "schemaType": "AVRO", "schema": first}
    assert one == {"subject": "plain-value", "version": 1, "id": one["id"], **stored}
    two = ok(register(registry, "plain-value", second))
    assert ok(register(registry, "plain/copy", first))["id"] == one["id"]

    by_id = f"/schemas/ids/{one['id']}"
    expected = {
        "/": {},
        by_id: stored,
        by_id + "?fetchMaxId=True": {**stored, "maxId": two["id"]},
        by_id + "/schema": json.loads(first),
        by_id + "/subjects": ["plain-value", "plain/copy"],
        by_id + "/versions?offset=1&limit=-1": [{"subject": "plain/copy", "version": 1}],
        f"/schemas/guids/{guid}?format=serialized": stored,
        f"/schemas/guids/{guid}/ids": [{"context": ".", "id": one["id"]}],
        "/subjects?subjectPrefix=plain&limit=1": ["plain-value"],
        "/subjects/plain-value/versions": [1, 2],
        "/subjects/plain-value/versions/1": one,
        "/subjects/plain-value/versions/-1": two,
        "/subjects/plain%2Fcopy/versions/latest/schema": json.loads(first),
        "/schemas?subjectPrefix=plain-": [one, two],
        "/schemas?subjectPrefix=plain-&latestOnly=true": [two],
    }
    assert {path: ok(registry.get(path)) for path in expected} == expected
    found = registry.post("/subjects/plain-value?normalize=False", json={"schema": first})
    assert ok(found) == one
    assert found.headers["content-type"] == "application/vnd.schemaregistry.v1+json"
    assert "AVRO" in ok(registry.get("/schemas/types", headers={"accept": "text/html"}))
    assert ok(registry.get("/associations/resources/-/plain?resourceType=topic&limit=-1")) == []


def test_errors(registry):
    ok(register(registry, "errors-value", '"int"'))
    expected = {
        "/exporters": 404,
        "/schemas/ids/2000000000": 40403,
        "/schemas/guids/x": 40403,
        "/subjects/none/versions": 40401,
        "/subjects/errors-value/versions/2": 40402,
        "/subjects/errors-value/versions/0": 42202,
        "/subjects/errors-value/versions/1?format=pretty": 400,
        "/subjects/errors-value/versions/1?findTags=PII": 400,
        "/subjects?deleted=maybe": 400,
        "/config/errors-value": 40408,
        "/mode/errors-value": 40409,
    }
    assert {path: code(registry.get(path)) for path in expected} == expected
    assert code(registry.post("/subjects/errors-value", json={"schema": '"long"'})) == 40403
    assert code(registry.post("/subjects/none", json={"schema": '"long"'})) == 40401
    assert code(register(registry, "errors-value", "{")) == 42201
    assert code(register(registry, "errors-value", '"string"')) == 409
    assert code(register(registry, "errors-value", " " * 1_000_000)) == 42209
    assert code(registry.delete("/subjects/errors-value?dry_run=true")) == 400
    assert code(registry.patch("/config")) == 405
    assert code(registry.get("/", headers={"host": "schema-registry:8081"})) == 200
    assert code(registry.get("/", headers={"host": "example.org"})) == 421


def test_compatibility_and_configuration(registry):
    required = {"type": "record", "name": "Check", "fields": [{"name": "b", "type": "int"}]}
    body = {"schema": json.dumps(required)}
    path = "/compatibility/subjects/check-value/versions"
    assert ok(registry.post(path + "/latest", json=body)) == {"is_compatible": True}
    ok(register(registry, "check-value", record("Check", "a")))
    verdict = ok(registry.post(path + "?verbose=true", json=body))
    assert not verdict["is_compatible"]
    assert verdict["messages"][0].startswith("Check.b: ")
    assert "READER_FIELD_MISSING_DEFAULT_VALUE" in verdict["messages"][0]
    assert code(registry.post(path + "/2", json=body)) == 40402

    config = "/config/check-value"
    assert ok(registry.get(config + "?defaultToGlobal=true")) == {"compatibilityLevel": "BACKWARD"}
    assert code(registry.put(config, json={"validateRules": True})) == 42203
    assert ok(registry.put(config, json={"compatibility": "NONE"})) == {"compatibility": "NONE"}
    assert ok(registry.post(path + "/1", json=body)) == {"is_compatible": True}
    assert ok(registry.delete(config)) == {"compatibilityLevel": "NONE"}

    ok(registry.put("/config/nickname", json={"alias": "check-value"}))
    tagged = {"properties": {"team": "a b"}}
    second = ok(register(registry, "nickname", record("Check", "c"), metadata=tagged))
    assert (second["subject"], second["version"]) == ("check-value", 2)
    assert ok(registry.get("/subjects/nickname/metadata?key=team&value=a+b")) == second


def test_reserved_fields(registry):
    setting = {"validateFields": True}
    assert ok(registry.put("/config/reserved-value", json=setting)) == setting
    assert ok(registry.get("/config/reserved-value?defaultToGlobal=true"))["validateFields"]
    metadata = {"properties": {"confluent:reserved": "b"}}
    ok(register(registry, "reserved-value", record("Kept", "a"), metadata=metadata))
    path = "/compatibility/subjects/reserved-value/versions/latest?verbose=true"
    verdict = ok(registry.post(path, json={"schema": record("Kept", "a", "b")}))
    assert not verdict["is_compatible"]
    assert "FIELD_CONFLICTS_WITH_RESERVED_FIELD" in verdict["messages"][0]


def test_a_schema_without_extensions_keeps_its_message_paths(registry):
    text = """message M { repeated AEntry a = 1; extensions 9;
        message AEntry { option map_entry = true; optional bool key = 1; optional bool value = 2; }
        message After {} }"""
    added = ok(register(registry, "extended-value", text, schemaType="PROTOBUF"))
    path = f"/schemas/ids/{added['id']}?format=ignore_extensions"
    assert "extensions 9" in added["schema"] and "message AEntry" in added["schema"]
    shown = ok(registry.get(path))
    assert "extensions" not in shown["schema"] and "message AEntry" in shown["schema"]
    assert shown["guid"] == added["guid"]
    assert "map<" in ok(registry.get(path, headers={"User-Agent": "Go-http-client/1.1"}))["schema"]


def test_references_and_deletes(registry):
    ok(register(registry, "Part", record("Part", "a")))
    whole = json.dumps({"type": "array", "items": "Part"})
    references = [{"name": "Part", "subject": "Part", "version": 1}]
    user = ok(register(registry, "whole-value", whole, references=references))["id"]
    ok(register(registry, "whole-key", whole, references=references))
    resolved = ok(registry.get(f"/schemas/ids/{user}/schema?format=resolved"))
    assert resolved["items"] == json.loads(record("Part", "a"))
    assert ok(registry.get("/subjects/Part/versions/1/referencedby")) == [user]
    assert code(registry.delete("/subjects/Part")) == 42206

    assert ok(registry.delete("/subjects/whole-key")) == [1]
    assert ok(registry.get("/subjects?subjectPrefix=whole")) == ["whole-value"]
    assert ok(registry.get("/subjects?subjectPrefix=whole&deletedOnly=true")) == ["whole-key"]
    assert ok(registry.delete("/subjects/whole-value/versions/latest")) == 1
    assert ok(registry.get(f"/schemas/ids/{user}"))["references"] == references
    assert ok(registry.get(f"/schemas/ids/{user}/versions")) == []
    for subject in "whole-key", "whole-value":
        assert ok(registry.delete(f"/subjects/{subject}?permanent=true")) == [1]
    assert code(registry.get(f"/schemas/ids/{user}/subjects?deleted=true")) == 40403
    assert ok(register(registry, "whole-value", whole, references=references))["id"] > user


def test_import_into_a_context(cluster, registry):
    assert ok(registry.put("/mode/:.old:", json={"mode": "IMPORT"})) == {"mode": "IMPORT"}
    assert ok(registry.get("/contexts/.old/mode")) == {"mode": "IMPORT"}
    assert ok(registry.get("/mode")) == {"mode": "READWRITE"}
    ok(register(registry, ":.old:moved-value", '"float"', id=1, version=4))
    ok(registry.delete("/contexts/old/mode"))
    path = "/contexts/.old/subjects/moved-value/versions"
    added = registry.post(path, json={"schema": '"double"'})
    assert (ok(added)["id"], ok(added)["version"]) == (2, 5)
    assert ok(registry.get("/schemas/ids/1?subject=:.old:"))["schema"] == '"float"'
    assert ok(registry.get("/contexts/.old/subjects")) == [":.old:moved-value"]
    assert ok(registry.get("/subjects?subjectPrefix=:*:moved")) == [":.old:moved-value"]
    assert ok(registry.get("/subjects?subjectPrefix=moved")) == []
    assert {".", ".old"} <= set(ok(registry.get("/contexts")))
    with cluster.client() as rest:
        assert ok(rest.get("/registry/contexts/.old/schemas/ids/2"))["schema"] == '"double"'
        assert code(rest.get("/registry/associations")) == 404


def test_contexts_are_filtered_and_deleted(registry):
    for name in "lab-a", "lab-b":
        ok(register(registry, f":.{name}:s", '"int"'))
    assert ok(registry.get("/contexts?contextPrefix=.lab-")) == [".lab-a", ".lab-b"]
    assert ok(registry.get("/contexts?contextPrefix=.lab-&offset=1")) == [".lab-b"]
    assert ok(registry.get("/contexts?limit=1")) == ["."]
    for query in "", "?permanent=true":
        assert code(registry.delete("/contexts/:.lab-a:")) == 42211
        ok(registry.delete(f"/subjects/:.lab-a:s{query}"))
    assert code(registry.delete("/contexts/.lab-a")) == 204


def test_server_metadata(cluster, registry):
    with cluster.client() as rest:
        [described] = rest.get(rest.base_url.join("/v3/clusters")).json()["data"]
    clusters = ok(registry.get("/v1/metadata/id"))["scope"]["clusters"]
    assert clusters["kafka-cluster"] == described["cluster_id"]
    release = Path(ROOT, "VERSION").read_text().strip()
    assert ok(registry.get("/v1/metadata/version"))["version"] == release


def test_only_a_browser_needs_a_content_type(registry):
    def post(**headers):
        body = json.dumps({"schema": '"int"'})
        return code(registry.post("/subjects/untyped/versions", content=body, headers=headers))

    assert post(**{"sec-fetch-site": "same-origin"}) == 415
    assert post(**{"content-type": "text/plain"}) == 415
    assert post(origin="http://pages.invalid") == 403
    assert post() == 200


def test_a_long_list_is_sent_in_pieces(registry):
    for i in range(3):
        schema = {"type": "fixed", "name": "Long", "size": 1, "doc": str(i) * 50_000}
        ok(register(registry, f"long-{i}", json.dumps(schema)))
    response = registry.get("/schemas?subjectPrefix=long-")
    assert [version["subject"] for version in ok(response)] == ["long-0", "long-1", "long-2"]
    assert response.headers["transfer-encoding"] == "chunked"


def test_concurrent_writes_get_distinct_ids(cluster):
    def post(i):
        with cluster.registry(i % 3 + 1) as http:
            return ok(register(http, "race-value", record("Race", f"f{i % 12}")))

    with ThreadPoolExecutor(6) as pool:
        results = {(v["schema"], v["id"], v["version"]) for v in pool.map(post, range(24))}
    assert [len(set(column)) for column in zip(*results, strict=True)] == [12, 12, 12]
    assert len(results) == 12


def test_writes_are_audited(cluster, registry):
    schema_id = ok(register(registry, "audited-value", record("Audited")))["id"]
    ok(register(registry, "audited-value", record("Audited")))
    ok(registry.delete("/subjects/audited-value"))

    def events():
        own = [e for e in cluster.ask("audit") if e["resource"] == "subject:audited-value"]
        return sorted((e["action"], e["detail"]) for e in own if e["action"] != "warning")

    expected = [("delete-subject", "soft [1]"), ("register-schema", f"version=1 id={schema_id}")]
    comes_to(events, lambda found: found == expected)


def test_a_check_inherits_metadata_as_a_registration_does(registry):
    settings = {"compatibility": "BACKWARD_TRANSITIVE", "compatibilityGroup": "major"}
    ok(registry.put("/config/grouped", json=settings))
    for major, schema in ("1", '"string"'), ("2", '"int"'):
        ok(register(registry, "grouped", schema, metadata={"properties": {"major": major}}))
    body = {"schema": '"long"'}
    assert ok(registry.post("/compatibility/subjects/grouped/versions", json=body))["is_compatible"]
    assert code(register(registry, "grouped", '"long"', propagateSchemaTags=True)) == 42201
    ok(register(registry, "grouped", '"long"', propagateSchemaTags=False))
