"""Produce and Resend use the topic's schema, and records without one are marked."""

import json
import struct

import pytest
from console_cluster import ConsoleCluster
from playwright.sync_api import expect

EVENTS = """syntax = "proto3"; package shop;
    message Created { string order = 1; } message Refunded { string refund = 1; }"""
BIG = 2**53 + 1  # a double cannot hold it
BIG_BYTES = bytes.fromhex("8280808080808020")


@pytest.fixture(scope="module")
def cluster(build, first_port):
    """Unlike the shared cluster, it decodes with the built-in registry."""
    with ConsoleCluster(build, first_port + 500) as started:
        yield started


def payment(*optional):
    fields = [{"name": name, "type": "string", "default": ""} for name in optional]
    fields.insert(0, {"name": "cents", "type": "long"})
    return {"type": "record", "name": "Payment", "fields": fields}


def prefix(cluster, subject, schema, **fields):
    cluster.register(subject, schema, **fields)
    latest = cluster.http(f"/v1/registry/subjects/{subject}/versions/latest").body
    return struct.pack(">bi", 0, latest["id"])


def test_produce_encodes_json_and_asks_before_it_writes_text(console, cluster):
    cluster.topic("payments")
    key = prefix(cluster, "payments-key", '"string"')
    value = prefix(cluster, "payments-value", payment())
    console.open("topics/payments")
    console.click("Produce record")
    expect(console.dialog).to_contain_text("from payments-value, version 1")
    for text, error in ("fifty", "not JSON"), ('{"cents": "many"}', "Payment.cents"):
        console.fill({"Key": '"k"', "Value": text})
        console.dialog.locator("[type=submit]").click()
        expect(console.dialog.get_by_role("alert")).to_contain_text(error)
    console.fill({"Value": f'{{"cents": {BIG}}}'})
    console.dialog.locator("[type=submit]").click()
    expect(console.dialog).to_have_count(0)

    console.click("Produce record")
    console.fill({"Value": '{"cents":50}'})
    console.click("Text", console.dialog.get_by_role("group", name="Value format"))
    expect(console.dialog).to_contain_text("This topic has a schema.")
    expect(console.dialog.locator("[type=submit]")).to_be_disabled()
    console.field("Produce without the schema").check()
    console.confirm()
    written = [(r.key(), r.value()) for r in cluster.read("payments", 2)]
    assert written == [(key + b"\2k", value + BIG_BYTES), (None, b'{"cents":50}')]
    expect(console.rows).to_have_count(2)
    expect(console.rows.filter(has_text="No schema")).to_have_count(1)
    expect(console.rows.filter(has_text="No schema")).to_contain_text('{"cents":50}')

    # The marked record is repaired by resending it with the schema.
    console.click("Open record 0:1")
    expect(console.region("Value")).to_contain_text("No schema.")
    console.click("Resend")
    console.click("Schema", console.dialog.get_by_role("group", name="Value format"))
    console.confirm()
    assert cluster.read("payments", 3)[2].value() == value + b"\x64"


def test_produce_asks_while_the_registry_is_unavailable(console, cluster):
    cluster.topic("unknown")
    console.page.route("**/versions/latest", lambda route: route.fulfill(status=503, body="{}"))
    console.open("topics/unknown")
    console.click("Produce record")
    expect(console.dialog).to_contain_text("The topic's schema is unknown.")
    expect(console.dialog.locator("[type=submit]")).to_be_disabled()


def test_resend_keeps_bytes_only_where_their_schema_suits(console, cluster):
    old = prefix(cluster, "charges-value", payment("old"))
    prefix(cluster, "charges-value", payment("old", "new"))
    prefix(cluster, "retries-value", payment("old"))
    prefix(cluster, "retries-value", payment("old", "new"))
    other = prefix(cluster, "ledger-value", payment("note", "old"))
    header = [("__value_schema_id", old)]
    cluster.topic("charges", [{"value": b"\2\2a", "headers": header}])
    for topic in "retries", "ledger", "untyped":
        cluster.topic(topic)
    console.open("topics/charges?record=0:0")
    edited = json.dumps({"cents": 2, "old": "b"})
    for fields, topic, offset, expected in [
        ({}, "charges", 1, (b"\2\2a", header)),
        ({"Value": edited}, "charges", 2, (old + b"\4\2b", None)),
        ({}, "retries", 0, (b"\2\2a", header)),
        ({}, "untyped", 0, (b"\2\2a", header)),
        ({}, "ledger", 0, (other + b"\2\0\2a", None)),
    ]:
        console.click("Resend")
        console.fill({"Topic": topic, **fields})
        console.confirm()
        written = cluster.read(topic, offset + 1)[offset]
        assert (written.value(), written.headers()) == expected, topic


def test_resend_drops_conditions(console, cluster):
    headers = [("flotilla-if-end", b"0"), ("source", b"web"), ("flotilla-if-unchanged", b"0")]
    cluster.topic("decided", [{"value": b"v", "headers": headers}])
    console.open("topics/decided?record=0:0")
    console.click("Resend")
    console.confirm()
    assert cluster.read("decided", 2)[1].headers() == [("source", b"web")]


def test_resend_keeps_the_protobuf_message_of_a_subject_with_another_name(console, cluster):
    framed = prefix(cluster, "shop.Refunded", EVENTS, schemaType="PROTOBUF") + b"\2\2"
    cluster.topic("events", [framed + b"\n\1a"])
    console.open("topics/events?record=0:0")
    console.click("Resend")
    expect(console.field("Value message")).to_have_value("shop.Refunded")
    console.fill({"Value": '{"refund": "b"}'})
    console.confirm()
    console.click("Produce record")
    expect(console.dialog).to_contain_text("from a recent record")
    console.fill({"Value": '{"refund": "c"}'})
    console.confirm()
    values = [record.value() for record in cluster.read("events", 3)]
    assert values == [framed + b"\n\1" + text for text in (b"a", b"b", b"c")]
