"""A Protobuf record names its message by position, so registering must move no message."""

import json
import os
import random
import struct

import pytest
from harness import ROOT, capture
from message_paths import descriptor_paths, generate, path_bytes, statement_paths, with_entries
from protoc import MAIN, as_base64, compile_files, from_base64
from registry_cluster import RegistryCluster, register
from release import release
from rest_cluster import b64, create, ok, produce, read_all

PYTHON = {"Confluent-Client-Version": "python/2.13.0"}
JAVASCRIPT = {"Confluent-Client-Version": "javascript/1.10.1"}
GO = {"User-Agent": "Go-http-client/1.1"}

MAP = "map<string, string> labels = 1;"
NESTED = """message Created { string order = 1; }
    message Refunded { string refund = 1; int32 cents = 2; }"""


def event(*members):
    return f'syntax = "proto3"; package shop; message Event {{ {" ".join(members)} }}'


# 0.5.0 stored this text for the file, for its descriptor, and for the text that Java sends.
EVENT = event(MAP, NESTED)


def post(registry, path, text, headers=None, **query):
    body = {"schemaType": "PROTOBUF", "schema": text}
    return ok(registry.post(path, json=body, headers=headers, params=query))


def compiled(folder, text):
    return compile_files(folder, {MAIN: text})[MAIN]


def audit(cluster, words):
    return json.loads(cluster.call(f"schema audit {words} -o json"))


@pytest.fixture(scope="module")
def http(cluster):
    with cluster.client() as client:
        yield client


@pytest.mark.parametrize(
    "seeds",
    [range(15), pytest.param(range(15, 300), marks=pytest.mark.slow)],
    ids=["quick", "full"],
)
def test_every_message_keeps_its_path(registry, tmp_path, seeds):
    """The forms of a file share a subject, so none may get the id of a form that differs."""

    def check(text, statements, headers=None, **query):
        subject = f"/subjects/paths-{seed}-{bool(query)}"
        id_ = post(registry, f"{subject}/versions", text, headers, **query)["id"]
        path, why = f"/schemas/ids/{id_}", f"seed {seed}, {headers}, {query}: {text}"
        served = ok(registry.get(path))["schema"]
        if statements is not None:
            assert statement_paths(served) == statements, why
        serialized = from_base64(ok(registry.get(path, params={"format": "serialized"}))["schema"])
        for_go = compiled(tmp_path, ok(registry.get(path, headers=GO))["schema"])
        assert descriptor_paths(serialized.message_type) == paths, why
        assert descriptor_paths(for_go.message_type) == paths, why
        assert post(registry, subject, text, headers, **query)["id"] == id_, why

    ambiguous = 0
    for seed in seeds:
        rng = random.Random(seed)
        text = generate(rng)
        file = compiled(tmp_path, text)
        paths = descriptor_paths(file.message_type)
        without_entries = descriptor_paths(file.message_type, skip_entries=True)
        ambiguous += paths != without_entries
        # No text counts a group for Java, and still has the group.
        plain = "group" not in text
        forms = [
            (text, statement_paths(text), None, {}),
            (text, statement_paths(text), None, {"normalize": "true"}),
            (as_base64(file), paths if plain else None, PYTHON, {}),
            (as_base64(file), paths if plain else None, PYTHON, {"normalize": "true"}),
            (as_base64(file), without_entries if plain else None, JAVASCRIPT, {}),
        ]
        if file.syntax == "proto3":
            forms.append((with_entries(file), paths, None, {}))
            forms.append((with_entries(file), without_entries, None, {"normalize": "true"}))
        for sent, statements, headers, query in rng.sample(forms, len(forms)):
            check(sent, statements, headers, **query)
    assert ambiguous > len(seeds) / 3


def test_a_subject_that_normalizes_keeps_the_paths(registry, tmp_path):
    ok(registry.put("/config/normalizing", json={"normalize": True}))
    sent = with_entries(compiled(tmp_path, EVENT))
    stored = post(registry, "/subjects/normalizing/versions", sent)["schema"]
    assert statement_paths(stored) == statement_paths(sent)


def test_a_file_is_found_in_the_order_that_confluent_stores(registry):
    """Confluent's registry prints the fields before the nested messages."""
    first = post(registry, "/subjects/fields-first/versions", EVENT)
    for query in {}, {"normalize": "true"}:
        for path in "/subjects/fields-first", "/subjects/fields-first/versions":
            assert post(registry, path, event(NESTED, MAP), **query)["id"] == first["id"]
    other = event(MAP, "message Refunded { string refund = 1; int32 cents = 2; }", NESTED[:38])
    body = {"schemaType": "PROTOBUF", "schema": other}
    assert registry.post("/subjects/fields-first", json=body).status_code == 404


def test_a_serializer_corrects_an_ambiguous_version_once(registry, tmp_path):
    descriptor = as_base64(compiled(tmp_path, EVENT))
    old = post(registry, "/subjects/corrected/versions", EVENT)
    assert post(registry, "/subjects/corrected", descriptor)["id"] == old["id"]
    new = post(registry, "/subjects/corrected/versions", descriptor)
    assert (new["version"], statement_paths(new["schema"])["Created"]) == (2, (0, 1))
    for path in "/subjects/corrected", "/subjects/corrected/versions":
        assert post(registry, path, descriptor)["id"] == new["id"]
        assert post(registry, path, EVENT)["id"] == old["id"]
    assert ok(registry.get(f"/schemas/ids/{old['id']}"))["schema"] == old["schema"]
    assert ok(registry.get("/subjects/corrected/versions")) == [1, 2]


@pytest.mark.parametrize("obstacle", ["newer", "read-only", "imported"])
def test_a_serializer_keeps_its_id_if_a_new_version_would_harm(registry, tmp_path, obstacle):
    subject = f"kept-{obstacle}"
    old = post(registry, f"/subjects/{subject}/versions", EVENT)
    if obstacle == "newer":
        post(registry, f"/subjects/{subject}/versions", event(MAP, NESTED, "bool added = 2;"))
    elif obstacle == "read-only":
        ok(registry.put(f"/mode/{subject}", json={"mode": "READONLY"}))
    else:
        reference = {"name": "event.proto", "subject": subject, "version": 1}
        text = 'syntax = "proto3"; import "event.proto"; message M { shop.Event e = 1; }'
        ok(register(registry, "importer", text, schemaType="PROTOBUF", references=[reference]))
    descriptor = as_base64(compiled(tmp_path, EVENT))
    assert post(registry, f"/subjects/{subject}/versions", descriptor)["id"] == old["id"]


def test_records_of_an_ambiguous_version(cluster, registry, http):
    path = create(http, "ambiguous")
    id_ = post(registry, "/subjects/ambiguous-value/versions", EVENT)["id"]
    refund = b"\n\2r1\x10\x63"
    records = [((0, 0), b"\n\2o1"), ((0, 1), refund), ((0, 2), refund), ((0, 1), b"\n\2o2")]
    values = [struct.pack(">bi", 0, id_) + path_bytes(at) + payload for at, payload in records]
    produce(http, path, [{"value": b64(value), "value_encoding": "base64"} for value in values])
    decoded = read_all(http, path, decode="true")
    refunded = {"refund": "r1", "cents": 99}
    expected = [{"order": "o1"}, refunded, refunded, {"order": "o2"}]
    assert [record["value_decoded"] for record in decoded] == expected
    assert decoded[1]["value_schema"]["message"] == "shop.Event.Refunded"
    assert ["warning" in record["value_schema"] for record in decoded] == [False] * 3 + [True]
    done = capture(cluster.command("consume ambiguous -e --decode"), timeout=120, text=True)
    assert [json.loads(line) for line in done.stdout.splitlines()] == expected
    [warning] = done.stderr.splitlines()
    assert "offset 3" in warning
    assert "shop.Event.Refunded" in warning


def test_audit_finds_and_fixes_a_subject(cluster, registry, http):
    create(http, "renumbered")
    post(registry, "/subjects/unaffected/versions", event(NESTED, MAP))
    old = post(registry, "/subjects/renumbered-value/versions", EVENT)
    row = {"subject": "renumbered-value", "version": 1, "id": old["id"], "latest": True}
    row["messages"] = ["Event.Created", "Event.Refunded"]
    assert row in audit(cluster, "")
    assert audit(cluster, "unaffected --fix") == []

    line = "produce renumbered --subject renumbered-value --message Event.Created"
    refused = capture(cluster.command(line), timeout=120, text=True, input='{"order":"o1"}')
    assert refused.returncode != 0
    assert "schema audit" in refused.stderr
    for _ in range(2):
        assert audit(cluster, "renumbered-value --fix") == [row | {"latest": False}]
    new = ok(registry.get("/subjects/renumbered-value/versions/latest"))
    assert new["version"] == 2
    cluster.call(line, stdin=b'{"order":"o1"}')
    at = path_bytes(statement_paths(new["schema"])["Created"])
    written = struct.pack(">bi", 0, new["id"]) + at + b"\n\2o1"
    assert cluster.call("consume renumbered -e") == written + b"\n"


@pytest.mark.slow
def test_registering_during_an_upgrade(build, flotilla, port, tmp_path):
    forms = [as_base64(compiled(tmp_path, EVENT)), with_entries(compiled(tmp_path, EVENT))]
    with RegistryCluster(release(os.path.relpath(build, ROOT), "0.5.0"), 3, port) as mixed:
        upgraded, old = mixed.registry(1), mixed.registry(2)
        path = "/subjects/events-value/versions"
        first = post(old, path, forms[0])
        assert statement_paths(first["schema"])["Created"] == (0, 0)
        mixed.binary = str(flotilla)
        mixed.end(1)
        mixed.restart(1)
        mixed.healthy()
        assert [row["id"] for row in audit(mixed, "")] == [first["id"]]
        assert post(upgraded, "/subjects/events-value", forms[0])["id"] == first["id"]
        second = post(upgraded, path, forms[0])
        for form in forms * 2:
            assert post(old, path, form)["id"] == first["id"]
            assert post(upgraded, path, form)["id"] == second["id"]
        for broker in old, upgraded:
            assert post(broker, path, EVENT)["id"] == first["id"]
            assert ok(broker.get(path)) == [1, 2]
            texts = [ok(broker.get(f"/schemas/ids/{v['id']}"))["schema"] for v in (first, second)]
            assert texts[0] == first["schema"]
            assert statement_paths(texts[1])["Created"] == (0, 1)
