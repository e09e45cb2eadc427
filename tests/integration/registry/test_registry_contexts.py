"""A client without a context finds its subject in another context, where ids mean other schemas."""

import json
import struct
import uuid

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import MessageField, SerializationContext
from registry_cluster import code, record, register
from rest_cluster import b64, create, ok, produce, read_all


def uses(name):
    return json.dumps({"type": "record", "name": name, "fields": [{"name": "in", "type": "Part"}]})


@pytest.fixture(scope="module")
def http(cluster):
    with cluster.client() as client:
        yield client


@pytest.fixture(scope="module")
def clash(cluster):
    """The versions of three subjects in three contexts, with one id and different references."""
    with cluster.registry() as registry:

        def add(context, subject, field, id_=None):
            ids = ({"id": id_ + 1}, {"id": id_}) if id_ else ({}, {})
            part = f"{context}{field}-part"
            ok(register(registry, part, record("Part", field), **ids[0]))
            references = [{"name": "Part", "subject": f"{field}-part", "version": 1}]
            text = uses(field.title())
            return ok(register(registry, context + subject, text, references=references, **ids[1]))

        home = add("", "home-value", "cents")
        for context in ":.eu:", ":.us:":
            ok(registry.put(f"/mode/{context}", json={"mode": "IMPORT"}))
        eu = add(":.eu:", "abroad-value", "item", home["id"])
        return home, eu, add(":.us:", "overseas-value", "shelf", home["id"])


def value(version):
    return struct.pack(">bi", 0, version["id"]) + b"\2x"


def binary(data):
    return {"value": b64(data), "value_encoding": "base64"}


def test_an_id_is_found_by_its_subject(registry, clash):
    home, eu, us = clash
    path = f"/schemas/ids/{home['id']}"
    ok(registry.put("/config/nickname", json={"alias": ":.eu:abroad-value"}))
    for subject, version in [
        ("home-value", home),
        ("abroad-value", eu),
        ("overseas-value", us),
        ("nickname", eu),
        ("unknown-value", home),
        ("", home),
        (":.us:abroad-value", us),
    ]:
        query = {"subject": subject}
        assert ok(registry.get(path, params=query))["schema"] == version["schema"], subject
        assert ok(registry.get(f"{path}/subjects", params=query)) == [version["subject"]]
    assert ok(registry.get(path, params={"subject": "abroad-value"}))["subject"] == eu["subject"]


def test_versions_and_schemas_are_found_in_other_contexts(registry, clash):
    eu = clash[1]
    body = {key: eu[key] for key in ("schema", "references")}
    assert ok(registry.get("/subjects/abroad-value/versions/latest")) == eu
    assert ok(registry.post("/subjects/abroad-value", json=body)) == eu
    assert code(registry.get("/subjects/abroad-value/versions/2")) == 40401
    assert code(registry.post("/subjects/abroad-value", json={"schema": '"int"'})) == 40401
    assert code(registry.get("/subjects/:.us:abroad-value/versions/1")) == 40401


def test_records_are_decoded_and_encoded_in_their_topics_context(cluster, http, clash):
    client = SchemaRegistryClient({"url": cluster.url()})
    expected = {"home": "cents", "abroad": "item", "overseas": "shelf"}
    for (topic, field), version in zip(expected.items(), clash, strict=True):
        path, content = create(http, topic), {"in": {field: "x"}}
        cluster.call(f"produce {topic} --subject {topic}-value", stdin=json.dumps(content).encode())
        assert json.loads(cluster.call(f"consume {topic} -e --decode")) == content
        [read] = read_all(http, path, decode="true")
        assert (read["value"], read["value_decoded"]) == (b64(value(version)), content)
        body = {key: read[key] for key in ("value_schema", "value_decoded")}
        assert ok(http.post(f"/topics/{topic}/encode", json=body)) == binary(value(version))
    context = SerializationContext("abroad", MessageField.VALUE)
    assert AvroDeserializer(client)(value(clash[1]), context) == {"in": {"item": "x"}}


def test_validation_accepts_the_ids_that_consumers_resolve(cluster, registry, http):
    ok(registry.put("/mode/:.asia:", json={"mode": "IMPORT"}))
    version = ok(register(registry, ":.asia:strict-value", '"string"', id=900))
    ok(register(registry, ":.asia:other-value", '"bytes"', id=901))
    path = create(http, "strict", **{"confluent.value.schema.validation": "true"})
    by_guid = b"\1" + uuid.UUID(version["guid"]).bytes + b"\2x"
    produce(http, path, [binary(value(version)), binary(by_guid)])
    response = http.post(path, json={"records": [binary(value({"id": 901}))]})
    assert response.json()["error"] == "INVALID_RECORD"


def test_register_does_not_take_another_contexts_version_for_its_own(cluster, registry, tmp_path):
    ok(register(registry, ":.draft:twin-value", '"long"'))
    (tmp_path / "twin.avsc").write_text('"long"')
    cluster.call(f"schema register twin-value {tmp_path}/twin.avsc")
    assert ok(registry.get("/subjects/twin-value/versions")) == [1]
