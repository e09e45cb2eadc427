"""`schema adopt` and `schema import` with the schemas and settings of Confluent's registry."""

import json
import os

import pytest
from harness import ROOT, comes_to
from registry_cluster import RegistryCluster, code, record, register
from registry_site import TOPIC
from release import release
from rest_cluster import ok
from schema_cli import columns
from test_registry_topic import join_registry_group

PARTLY = 5
ROW = 'syntax = "proto3"; package pg-west.rows; message Row { string a = 1; %s}'
EDITION = 'edition = "2023"; message Fresh {}'
OLD_AVRO = json.dumps({"type": "fixed", "name": "Key", "namespace": "ride-app", "size": 4})
BREAKING = '{"type": "record", "name": "Plain", "fields": []}'
REQUIRED = BREAKING.replace("[]", '[{"name": "a", "type": "int"}]')


def version(subject, schema_id, text, kind="AVRO"):
    key = {"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1}
    return key, {"id": schema_id, "schemaType": kind, "schema": text}


def config(scope, **settings):
    return {"keytype": "CONFIG", "subject": scope, "magic": 0}, settings


def test_a_dry_run_lists_the_differences_and_the_rest_works(new_site):
    old, new = new_site(), new_site()
    old.topic(TOPIC)
    old.write_foreign(
        version("edition", 1, EDITION, "PROTOBUF"),
        version("old", 2, OLD_AVRO),
        version("plain", 3, REQUIRED),
        version("rows", 4, ROW % "", "PROTOBUF"),
        version("tab\tbed", 5, record("Tab")),
        version(":.eu:plain", 1, REQUIRED),
        config(":.__GLOBAL:", compatibilityLevel="FULL"),
        config(":.eu:", compatibilityLevel="NONE"),
        config("rows", validateRules=True, defaultMetadata={"properties": {"team": "db"}}),
    )
    found = [("ignored-setting", "rows"), ("unparsable", "edition"), ("invalid-as-new", "old")]
    assert (
        columns(old.json("schema adopt --dry-run", PARTLY)["differences"], "kind", "subject")
        == found
    )
    leave = join_registry_group(old)
    assert "edition, version 1" in old.run("schema adopt --dry-run", 1).stdout
    leave()
    assert code(register(old.http, "other", record("Other"))) == 42205

    command = f"schema import --from {old.http.base_url}"
    listed = columns(new.json(f"{command} --dry-run", PARTLY)["differences"], "kind", "subject")
    assert {*found, ("not-copied", "tab\tbed")} <= set(listed)
    assert new.json("topic list") == []

    assert new.json(command, PARTLY)["copied"] == 5
    assert new.json(command, PARTLY)["copied"] == 0
    assert '"validateRules" is not supported' in old.run("schema adopt", PARTLY).stderr
    for site in old, new:
        assert ok(site.http.get("/schemas/ids/1"))["schema"] == EDITION
        assert code(register(site.http, "plain", BREAKING)) == 409
        ok(register(site.http, ":.eu:plain", BREAKING))
        added = ok(register(site.http, "rows", ROW % "string b = 2; ", schemaType="PROTOBUF"))
        assert added["id"] > 5 and added["metadata"] == {"properties": {"team": "db"}}

    # An adopted global level reaches a subject with other settings once it is set again.
    ok(old.http.put("/config/plain", json={"validateNewSchemas": False}))
    assert old.json("schema compatibility plain")["compatibility"] == "BACKWARD"
    old.run("schema compatibility :.__GLOBAL: --set FULL")
    assert code(register(old.http, "plain", BREAKING)) == 409


@pytest.mark.slow
def test_what_the_last_release_cannot_use_waits_for_finalization(build, flotilla, port):
    def codes(http):
        return [
            code(register(http, "rows", ROW % "", schemaType="PROTOBUF")),
            code(http.put("/config", json={"validateNewSchemas": False})),
            code(http.put("/config/:.__GLOBAL:", json={"compatibility": "FULL"})),
        ]

    with RegistryCluster(release(os.path.relpath(build, ROOT), "0.5.0"), 3, port) as mixed:

        def upgrade(node):
            mixed.end(node)
            mixed.restart(node)
            mixed.healthy()

        mixed.binary = str(flotilla)
        upgrade(1)
        upgraded, old = mixed.registry(1), mixed.registry(2)
        assert codes(upgraded) == [42205] * 3
        text = 'syntax = "proto3"; import "x.proto"; '
        text += "message M { bool a1 = 1 [(x) = 1]; bool a_1 = 2; }"
        rules = {"enableAt": "CLIENT"}
        added = ok(register(upgraded, "lax", text, schemaType="PROTOBUF", ruleSet=rules))
        assert (
            ok(old.post("/subjects/lax", json={"schema": text, "schemaType": "PROTOBUF"})) == added
        )
        upgrade(2)
        upgrade(3)
        mixed.call("cluster finalize --yes")
        comes_to(lambda: codes(upgraded), lambda found: found == [200] * 3)


@pytest.mark.slow
def test_reserved_fields_wait_for_finalization(build, flotilla, port):
    def turn(on):
        return code(cluster.registry(1).put("/config", json={"validateFields": on}))

    def restart_as(binary):
        cluster.binary = str(binary)
        cluster.end(1)
        cluster.restart(1)
        cluster.healthy()

    old = release(os.path.relpath(build, ROOT), "0.6.0")
    metadata = {"properties": {"confluent:reserved": "b"}}
    with RegistryCluster(old, 1, port) as cluster:
        ok(register(cluster.registry(1), "kept", record("Kept", "a"), metadata=metadata))
        restart_as(flotilla)
        assert (turn(True), turn(False)) == (42205, 200)
        restart_as(f"{old}/flotilla")
        ok(register(cluster.registry(1), "kept", record("Kept", "a", "b")))
        restart_as(flotilla)
        cluster.call("cluster finalize --yes")
        comes_to(lambda: turn(True), lambda status: status == 200)
        assert code(register(cluster.registry(1), "kept", record("Kept", "b", "c"))) == 409
