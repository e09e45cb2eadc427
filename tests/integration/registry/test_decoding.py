"""`flotilla consume --decode`, `flotilla produce --subject` and `decode=true` in the REST API."""

import json
import os
import pty
import struct
import subprocess
import uuid

import pytest
from harness import capture, comes_to
from registry_cluster import RegistryCluster, register
from rest_cluster import b64, create, follow, ok, produce, read_all
from schema_registry import SECRET, Registry

MONEY = {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}
PRICE = json.dumps({"type": "record", "name": "Price", "fields": [{"name": "sum", "type": MONEY}]})
ORDER = json.dumps(
    {
        "type": "record",
        "name": "Order",
        "fields": [{"name": "id", "type": "long"}, {"name": "price", "type": ["null", "Price"]}],
    }
)
USES_PRICE = [{"name": "Price", "subject": "common/price", "version": 1}]
# A double cannot hold the id.
ORDER_JSON = '{"id":9007199254740993,"price":{"sum":2.50}}'
ORDER_BYTES = bytes.fromhex("8280808080808020 02 04 00fa")


def framed(schema_id, payload):
    return struct.pack(">bi", 0, schema_id) + payload


def binary(value, **members):
    return {"value": b64(value), "value_encoding": "base64", **members}


def flotilla(cluster, command, stdin="", status=0):
    done = capture(cluster.command(command), timeout=120, input=stdin.encode())
    assert done.returncode == status, done.stderr
    return done.stdout.decode(errors="replace"), done.stderr.decode()


def consume_json(cluster, topic, options="--decode"):
    out, _ = flotilla(cluster, f"consume {topic} -e --json {options}")
    return [json.loads(line) for line in out.splitlines()]


@pytest.fixture(scope="module")
def http(cluster):
    with cluster.client() as client:
        yield client


@pytest.fixture(scope="module")
def order(cluster):
    """The registered version of ORDER."""
    with cluster.registry() as registry:
        ok(register(registry, "common/price", PRICE))
        return ok(register(registry, "decoding-value", ORDER, references=USES_PRICE))


@pytest.mark.parametrize(
    ("kind", "text", "options", "value", "payload"),
    [
        ("AVRO", '"string"', "", '"hi"', b"\4hi"),
        ("JSON", '{"type":"object"}', "", '{"a":[1]}', b'{"a":[1]}'),
        (
            "PROTOBUF",
            'syntax = "proto3"; message A {} message B { string s = 1; }',
            "--message B",
            '{"s":"hi"}',
            b"\2\2\n\2hi",
        ),
    ],
    ids=["avro", "json", "protobuf"],
)
def test_each_format_is_encoded_and_decoded(
    cluster, registry, http, kind, text, options, value, payload
):
    topic = f"decode-{kind}"
    path = create(http, topic)
    schema = {"id": ok(register(registry, f"{topic}-value", text, schemaType=kind))["id"]}
    flotilla(cluster, f"produce {topic} --subject {topic}-value {options}", f"{value}\r\n\r\n")
    assert cluster.call(f"consume {topic} -e") == framed(schema["id"], payload) + b"\n"
    assert flotilla(cluster, f"consume {topic} -e --decode") == (value + "\n", "")
    [plain], [decoded] = read_all(http, path), read_all(http, path, decode="true")
    assert decoded == plain | {
        "value_schema": schema | {"type": kind} | ({"message": "B"} if options else {}),
        "value_decoded": json.loads(value),
    }
    body = {name: decoded[name] for name in ("value_schema", "value_decoded")}
    encoded = ok(http.post(f"/topics/{topic}/encode", json=body))
    assert encoded == binary(framed(schema["id"], payload))


def test_encode_rejects_what_does_not_fit(http, order):
    create(http, "encode-rejected")
    good = {"key_schema": {"guid": order["guid"]}, "key_decoded": json.loads(ORDER_JSON)}
    key = ok(http.post("/topics/encode-rejected/encode", json=good))["key"]
    assert key == b64(b"\1" + uuid.UUID(order["guid"]).bytes + ORDER_BYTES)
    for change, status, reason in [
        ({"key_decoded": {"id": "x"}}, 422, "Order.id"),
        ({"key_schema": {"id": 2**30}}, 422, "does not have this schema"),
        ({"key_schema": {}}, 400, "either an `id`"),
        ({"value_decoded": 1}, 400, "together"),
    ]:
        response = http.post("/topics/encode-rejected/encode", json=good | change)
        assert reason in ok(response, status)["message"]
    ok(http.post("/topics/encode-missing/encode", json=good), 404)


def test_values_without_the_topics_schema_are_reported(cluster, registry, http):
    path = create(http, "decode-mixed")
    good = binary(framed(ok(register(registry, "decode-mixed-value", '"int"'))["id"], b"\2"))

    def warning(record):
        return http.post(path, json={"records": [record]}).headers.get("warning", "")

    def at_terminal(options):
        main, terminal = pty.openpty()
        command = cluster.command(f"produce decode-mixed {options}")
        subprocess.run(command, input=b"3\n", stderr=terminal, timeout=120, check=True)
        os.write(terminal, b"end")
        shown = b""
        while not shown.endswith(b"end"):
            shown += os.read(main, 4096)
        os.close(main)
        os.close(terminal)
        return shown.decode()

    assert warning(good) == warning({"value": None}) == ""
    comes_to(lambda: warning({"value": "2"}), lambda text: "no schema id" in text)
    comes_to(lambda: at_terminal(""), lambda text: "--subject decode-mixed-value" in text)
    assert "has a schema" not in at_terminal("--subject decode-mixed-value")
    _, errors = flotilla(cluster, "consume decode-mixed -e --decode")
    assert "offset 2 of decode-mixed partition 0 has no schema id" in errors
    assert "offset 1 " not in errors


def test_ids_are_read_from_prefixes_and_headers(cluster, http, order):
    guid = b"\1" + uuid.UUID(order["guid"]).bytes
    number = framed(order["id"], b"")

    def header(value):
        return [binary(value, key="__value_schema_id")]

    path = create(http, "decode-framing")
    records = [
        binary(number + ORDER_BYTES, key=b64(guid + ORDER_BYTES), key_encoding="base64"),
        binary(guid + ORDER_BYTES),
        binary(ORDER_BYTES, headers=header(number)),
        binary(ORDER_BYTES, headers=header(b"?") + header(guid)),
    ]
    produce(http, path, records)
    assert http.get(path, params={"decode": "true"}).text.count(ORDER_JSON) == 5
    out, _ = flotilla(cluster, "consume decode-framing --last 4 --decode -f %k%v")
    assert out == ORDER_JSON * 5
    printed = consume_json(cluster, "decode-framing")
    assert printed[0]["key_schema"] == {"guid": order["guid"], "type": "AVRO"}
    assert printed[2]["value_schema"] == {"id": order["id"], "type": "AVRO"}

    # A decoded copy needs its schemas again, and loses the headers with the former ids.
    create(http, "decode-copy")
    lines, _ = flotilla(cluster, "consume decode-framing -e --json --decode")
    copy = "produce decode-copy --json --subject decoding-value"
    assert "specify --key-subject" in flotilla(cluster, copy, lines, status=1)[1]
    flotilla(cluster, copy + " --key-subject decoding-value", lines)
    copied = consume_json(cluster, "decode-copy", "")
    expected = "base64:" + b64(number + ORDER_BYTES)
    assert [(r["value"], r["headers"]) for r in copied] == [(expected, [])] * 4
    assert [r["key"] for r in copied] == [expected, None, None, None]


def test_a_record_that_cannot_be_decoded_is_shown_with_the_reason(cluster, http, order):
    path = create(http, "decode-bad")
    values = [framed(order["id"], b"\2\6"), framed(2**30, b""), b"text", bytes(8)]
    produce(http, path, [*map(binary, values), {"value": None}])
    plain, decoded = read_all(http, path), read_all(http, path, decode="true")
    for records, before in [
        (decoded, plain),
        (consume_json(cluster, "decode-bad"), consume_json(cluster, "decode-bad", "")),
    ]:
        reasons = [record.pop("value_schema", {}).get("error") for record in records]
        assert records == before
        assert reasons[0] == "Cannot decode Order.price: a union's index is out of range."
        assert reasons[1] is not None
        assert reasons[2:] == [None] * 3
    out, errors = flotilla(cluster, "consume decode-bad -e --decode")
    assert out == flotilla(cluster, "consume decode-bad -e")[0]
    assert "offset 0 of decode-bad partition 0" in errors
    assert "Order.price" in errors


def test_produce_rejects_what_does_not_fit(cluster, http, order):
    create(http, "decode-rejected")
    command = "produce decode-rejected --subject decoding-value"
    _, errors = flotilla(cluster, command, ORDER_JSON + '\n{"id":"x"}\n' + ORDER_JSON, status=5)
    assert "Line 2" in errors
    assert "Order.id" in errors
    assert len(consume_json(cluster, "decode-rejected")) == 1
    flotilla(cluster, command + " --schema-version 2", status=3)
    flotilla(cluster, command + " --message Order", status=2)
    flotilla(cluster, "produce decode-rejected --message Order", status=2)


def test_pages_stay_bounded_and_lose_no_record(registry, http):
    """Each record of 9 bytes is 1 MB of JSON, and each has another schema."""
    path = create(http, "decode-large", partitions=2)
    for i in range(20):
        nulls = json.dumps({"type": "array", "items": "null", "number": i})
        schema_id = ok(register(registry, "decode-large-value", nulls))["id"]
        count = bytes.fromhex("80b51800" if i % 2 else "0200")
        produce(http, path, [binary(framed(schema_id, count), partition=i % 4 // 2)])
    assert len(http.get(path, params={"decode": "true"}).content) < 6 << 20
    records = read_all(http, path, decode="true")
    assert sorted((r["partition"], r["offset"], len(r["value_decoded"])) for r in records) == [
        (partition, offset, 200000 if offset % 2 else 1)
        for partition in range(2)
        for offset in range(10)
    ]


def test_a_stream_decodes_schemas_that_are_newer_than_itself(registry, http):
    path = create(http, "decode-stream")
    with follow(http, path, params={"decode": "true"}) as events:
        next(events)
        text = '{"type":"int","stream":1}'
        schema_id = ok(register(registry, "decode-stream-value", text))["id"]
        produce(http, path, [binary(framed(schema_id, b"\2"))])
        [record] = next(records for event in events if (records := event.json()["records"]))
    assert record["value_decoded"] == 1


def test_an_external_registry(build, first_port):
    with (
        Registry() as external,
        RegistryCluster(build, 1, first_port, *external.settings, "shards=1") as broker,
        broker.client() as http,
    ):
        reference = "/subjects/common%2Fprice/versions/1?deleted=true"
        escape = [{"name": "a", "subject": "../config", "version": 1}]
        external.documents = {
            "/schemas/ids/1": {"schema": ORDER, "references": USES_PRICE},
            reference: {"schema": PRICE},
            "/schemas/ids/2": {"schema": ORDER, "references": escape},
            "/schemas/ids/3": {"not": "a schema"},
            "/schemas/ids/4": {"schema": "{"},
        }
        url = f"--registry http://{SECRET}@127.0.0.1:{external.server_address[1]}"
        path = create(http, "orders")
        produce(http, path, [binary(framed(i, ORDER_BYTES)) for i in (1, 2, 3, 4, 5, 1, 5)])
        reasons = {1: "invalid subject", 2: "not a schema", 3: "Invalid JSON", 4: "", 6: ""}
        for read in (
            lambda: read_all(http, path, decode="true"),
            lambda: consume_json(broker, "orders", url),
        ):
            external.requests.clear()
            records = read()
            assert all(json.loads(ORDER_JSON) in records[i].values() for i in (0, 5))
            for i, reason in reasons.items():
                assert reason in records[i]["value_schema"]["error"]
            expected = [reference, *(f"/schemas/ids/{i}" for i in range(1, 6))]
            assert sorted(external.requests) == sorted((one, True) for one in expected)

        # Binary keys cause few lookups, and do not keep a value from its schema.
        path = create(http, "binary-keys")
        keys = [{"key": b64(framed(i, b"")), "key_encoding": "base64"} for i in range(100, 400)]
        external.documents["/schemas/ids/6"] = {"schema": '"null"'}
        produce(http, path, [key | {"value": None} for key in keys] + [binary(framed(6, b""))])
        external.requests.clear()
        assert "value_decoded" in read_all(http, path, decode="true")[-1]
        assert len(external.requests) < 200

        # The broker keeps the schemas while the registry is down.
        external.shutdown()
        external.server_close()
        records = read_all(http, "/topics/orders/records", decode="true")
        assert "value_decoded" in records[0]
        assert "Cannot read from the schema registry" in records[4]["value_schema"]["error"]
