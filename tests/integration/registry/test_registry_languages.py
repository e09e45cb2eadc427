"""Confluent's serializers in three languages read each other's records, in all three formats and
with references, while schemas evolve and brokers are killed."""

import contextlib
import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from google.protobuf.descriptor_pb2 import FileDescriptorSet
from languages import Python, go, javascript
from message_paths import path_bytes, statement_paths
from protoc import as_base64, compile_files

FORMATS = ["AVRO", "PROTOBUF", "JSON"]
MONEY = {"currency": "EUR", "amount": 1.5}


def notes(version):
    """Each version of a schema adds one of these fields."""
    return [f"note{i}" for i in range(version)]


def avro_order(version):
    money = [{"name": "currency", "type": "string"}, {"name": "amount", "type": "double"}]
    fields = [
        {"name": "total", "type": "shop.Money", "doc": "With tax."},
        {"name": "tags", "type": {"type": "array", "items": "string"}},
        *({"name": name, "type": "string", "default": ""} for name in notes(version)),
    ]
    reference = {"type": "record", "name": "Money", "namespace": "shop", "fields": money}
    return {
        "schema": json.dumps({"type": "record", "name": "shop.Order", "fields": fields}),
        "reference": {"name": "shop.Money", "text": json.dumps(reference)},
    }


def json_order(version):
    def closed(properties):
        return json.dumps(
            {"type": "object", "properties": properties, "additionalProperties": False}
        )

    text = {"type": "string"}
    properties = {"total": {"$ref": "money.json"}, "tags": {"type": "array", "items": text}}
    reference = closed({"currency": text, "amount": {"type": "number"}})
    return {
        "schema": closed(properties | dict.fromkeys(notes(version), text)),
        "reference": {"name": "money.json", "text": reference},
    }


def protobuf_texts(version):
    """The JavaScript deserializer cannot read an import's own imports: it requests them as text,
    and decodes them as base64."""
    added = "".join(f"string {name} = {10 + i};" for i, name in enumerate(notes(version)))
    return {
        "common/money.proto": """syntax = "proto3"; package common;
            message Money { string currency = 1; double amount = 2; }""",
        "order.proto": f"""syntax = "proto3"; package shop;
            import "google/protobuf/timestamp.proto"; import public "common/money.proto";
            option go_package = "example.com/shop";
            message Cancellation {{ oneof why {{ string text = 1; int32 code = 2; }} bool b = 3; }}
            message Order {{
              common.Money total = 1; repeated string tags = 2; map<string, sint64> stock = 3;
              google.protobuf.Timestamp at = 4; optional int32 count = 5 [deprecated = true];
              {added}
            }}""",
    }


def order(kind, version, folder):
    """Returns the schema's part of a request, and a value."""
    value = {"total": MONEY, "tags": ["é", "b"], **dict.fromkeys(notes(version), "x")}
    if kind != "PROTOBUF":
        return (avro_order if kind == "AVRO" else json_order)(version), value
    files = compile_files(folder, protobuf_texts(version), "order.proto")
    descriptors = as_base64(FileDescriptorSet(file=files.values()))
    value |= {"stock": {"a": "-7"}, "at": "2030-01-31T12:00:00.500Z", "count": 0}
    return {"descriptors": descriptors, "message": "shop.Order"}, value


def request_for(cluster, kind, topic):
    return {"urls": cluster.url().split(","), "type": kind, "topic": topic}


def schema_id(payload):
    return int.from_bytes(payload[1:5])


@contextlib.contextmanager
def leader_killed(cluster):
    """Kills the leader of the schemas topic, and does not wait for a new one."""
    leader = cluster.partitions("_schemas")[0]["leader"]
    cluster.end(leader)
    try:
        yield
    finally:
        cluster.restart(leader)
        cluster.wait_ready(leader)
        cluster.healthy()


class Exchange:
    """One topic per format, which every language writes and reads."""

    def __init__(self, cluster, languages, prefix, folder):
        self.cluster, self.languages, self.folder = cluster, languages, folder
        self.topics = {kind: f"{prefix}-{kind.lower()}" for kind in FORMATS}
        self.written = {kind: [] for kind in FORMATS}
        for topic in self.topics.values():
            cluster.call(f"topic create {topic} --partitions 1")

    def write(self, version):
        """All languages register the same new version at once, and get the same id."""
        producer = Producer(
            {"bootstrap.servers": self.cluster.bootstrap, "enable.idempotence": "true"}
        )
        for kind, topic in self.topics.items():
            schema, value = order(kind, version, self.folder)
            request = request_for(self.cluster, kind, topic) | schema
            with ThreadPoolExecutor() as pool:
                writes = [pool.submit(one.write, request, value) for one in self.languages]
            payloads = [write.result() for write in writes]
            assert len({schema_id(payload) for payload in payloads}) == 1, kind
            for payload in payloads:
                producer.produce(topic, payload)
                self.written[kind].append((request, value))
        assert producer.flush(120) == 0

    def read_all(self):
        settings = {"bootstrap.servers": self.cluster.bootstrap, "group.id": "unused"}
        for kind, topic in self.topics.items():
            with contextlib.closing(Consumer(settings | {"enable.auto.commit": False})) as consumer:
                consumer.assign([TopicPartition(topic, 0, 0)])
                records = consumer.consume(len(self.written[kind]), 120)
            for record, (request, value) in zip(records, self.written[kind], strict=True):
                for language in self.languages:
                    assert language.read(request, record.value()) == value

    def check_our_decoder(self):
        for kind, topic in self.topics.items():
            lines = self.cluster.call(f"consume {topic} -e --decode").splitlines()
            assert [json.loads(line) for line in lines] == [
                value for _, value in self.written[kind]
            ]


@pytest.fixture(scope="module")
def foreign():
    with javascript() as node, go() as golang:
        yield {"javascript": node, "go": golang}


def test_python_while_the_leader_is_killed(cluster, registry, tmp_path):
    exchange = Exchange(cluster, [Python()], "python", tmp_path)
    exchange.write(0)
    with leader_killed(cluster):
        exchange.write(1)
        exchange.read_all()
    exchange.check_our_decoder()

    # The text of a file is the version that the serializer registered as a descriptor.
    stored = registry.get("/subjects/python-protobuf-value/versions/2").json()
    text = {"schemaType": "PROTOBUF", "schema": protobuf_texts(1)["order.proto"]}
    found = registry.post(
        "/subjects/python-protobuf-value", json=text | {"references": stored["references"]}
    )
    assert found.json()["id"] == stored["id"]
    assert "map<string, sint64> stock = 3;" in stored["schema"]


@pytest.mark.slow
def test_three_languages_while_brokers_are_killed(cluster, registry, foreign, tmp_path):
    exchange = Exchange(cluster, [Python(), *foreign.values()], "languages", tmp_path)
    exchange.write(0)
    for version in range(1, 4):
        with leader_killed(cluster):
            exchange.write(version)
    with leader_killed(cluster):
        exchange.read_all()
    exchange.check_our_decoder()
    for topic in exchange.topics.values():
        assert registry.get(f"/subjects/{topic}-value/versions").json() == [1, 2, 3, 4]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["AVRO", "JSON"])
@pytest.mark.parametrize("writer", ["javascript", "go"])
def test_schemas_that_serializers_derive(cluster, foreign, writer, kind):
    request = request_for(cluster, kind, f"derived-{writer}-{kind}")
    value = {"text": "é", "tags": ["a"]}
    payload = foreign[writer].write(request, value)
    assert foreign[writer].write(request, value) == payload
    for reader in (Python(), *foreign.values()):
        assert reader.read(request, payload) == value


@pytest.mark.slow
@pytest.mark.parametrize("writer", ["python", "javascript", "go"])
def test_messages_nested_after_a_map(cluster, registry, foreign, tmp_path, writer):
    text = """syntax = "proto3"; package shop; message Event { map<string, string> labels = 1;
        message Created { string order = 1; } message Refunded { int32 cents = 1; } }"""
    files = compile_files(tmp_path, {"event.proto": text}, "event.proto")
    languages, topic = {"python": Python(), **foreign}, f"nested-{writer}"
    request = request_for(cluster, "PROTOBUF", topic)
    request["descriptors"] = as_base64(FileDescriptorSet(file=files.values()))
    cluster.call(f"topic create {topic} --partitions 1")
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    values = {"Event": {"labels": {"a": "b"}}, "Event.Created": {"order": "o"}}
    values["Event.Refunded"] = {"cents": 5}
    for name, value in values.items():
        typed = request | {"message": f"shop.{name}"}
        payload = languages[writer].write(typed, value)
        producer.produce(topic, payload)
        # Whatever the registry does, JavaScript disagrees with the other two.
        agreeing = ["javascript"] if writer == "javascript" else ["python", "go"]
        for reader in languages if name == "Event" else agreeing:
            assert languages[reader].read(typed, payload) == value, (name, reader)
        served = registry.get(f"/schemas/ids/{schema_id(payload)}").json()["schema"]
        if writer != "go":
            assert payload[5:].startswith(path_bytes(statement_paths(served)[name.split(".")[-1]]))
    assert producer.flush(120) == 0
    lines = cluster.call(f"consume {topic} -e --decode").splitlines()
    assert [json.loads(line) for line in lines] == list(values.values())


@pytest.mark.slow
@pytest.mark.parametrize("kind", FORMATS)
def test_franz_go(cluster, foreign, kind):
    texts = protobuf_texts(0)
    protobuf = {
        "schema": texts["order.proto"],
        "reference": {"name": "common/money.proto", "text": texts["common/money.proto"]},
    }
    schema = {"AVRO": avro_order(0), "JSON": json_order(0), "PROTOBUF": protobuf}[kind]
    assert foreign["go"].call("franz", request_for(cluster, kind, f"franz-{kind}") | schema) == {
        "found": True,
        "versions": [1],
        "users": 1,
        "compatible": False,
        "incompatible": 409,
        "level": "FULL",
        "read-only": 42205,
        "referenced": 42206,
        "deleted": [1],
        "gone": 40401,
    }
