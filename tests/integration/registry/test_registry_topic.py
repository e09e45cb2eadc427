"""The registry's topic: ownership, migration from other registries, backups and links."""

import contextlib
import itertools
import json
from concurrent.futures import ThreadPoolExecutor
from threading import Event

from confluent_kafka import Producer
from harness import comes_to
from link_clusters import Link
from registry_cluster import code, record, register
from registry_site import TOPIC
from suite_wire import batch
from wire_client import WireClient

INVALID_TOPIC, NOT_AUTHORIZED, POLICY_VIOLATION = 17, 29, 44
DROP_CORRUPT = 103  # an election type of Flotilla's own


def version(name, schema_id, key=None, **more):
    """A record of Confluent's registry, with other text than Flotilla would print."""
    text = json.dumps({"fields": [], "name": name, "type": "record"}, indent=1)
    value = {"subject": name, "version": 1, "id": schema_id, "schema": text, "deleted": False}
    return key or {"keytype": "SCHEMA", "subject": name, "version": 1, "magic": 1}, value | more


def karapace_key(name):
    return {"subject": name, "version": 1, "magic": 1, "keytype": "SCHEMA"}


def redpanda_key(name, seq):
    return {"keytype": "SCHEMA", "subject": name, "version": 1, "magic": 1, "seq": seq, "node": 0}


def join_registry_group(site):
    """Returns a function that leaves the group again."""
    wire, group = WireClient(site), {"group_id": "schema-registry"}
    wire.retrying(lambda: wire.request("find_coordinator", 3, key=group["group_id"]))
    fields = {"session_timeout_ms": 600000, "rebalance_timeout_ms": 600000, "protocol_type": "sr"}
    protocols = [{"name": "v0", "metadata": b"{}"}]
    joined = wire.retrying(
        lambda: wire.request("join_group", 3, member_id="", protocols=protocols, **group, **fields)
    )
    assert joined["error_code"] == 0
    return lambda: wire.request("leave_group", 1, member_id=joined["member_id"], **group)


def assert_protected(site):
    before, wire = site.ranges(TOPIC), WireClient(site)
    assert site.try_write(TOPIC, [{"key": b"k", "value": b"v"}]) == ["TOPIC_EXCEPTION"]
    forged = {"index": 0, "records": batch(b"v"), "condition": {"offset": before[0][1]}}
    for client_id in "__admin_client", "flotilla-schema-registry":
        with contextlib.closing(wire.connect(client_id)) as connection:
            data = [{"name": TOPIC, "partition_data": [forged]}]
            response = connection.ask("produce", 12, {"acks": -1, "topic_data": data})
        assert response["responses"][0]["partition_responses"][0]["error_code"] == INVALID_TOPIC
    topics = [{"name": TOPIC, "partitions": [{"partition_index": 0, "offset": 1}]}]
    trimmed = wire.request("delete_records", 2, topics=topics, timeout_ms=30000)
    assert trimmed["topics"][0]["partitions"][0]["error_code"] == POLICY_VIOLATION
    assert "flotilla schema release" in site.run(f"topic delete {TOPIC} --yes", 1).stderr
    producer = wire.init_producer("t")
    added = wire.request(
        "add_partitions_to_txn",
        3,
        v3_and_below_transactional_id="t",
        v3_and_below_producer_id=producer["producer_id"],
        v3_and_below_producer_epoch=producer["producer_epoch"],
        v3_and_below_topics=[{"name": TOPIC, "partitions": [0]}],
    )
    assert f"'partition_error_code': {NOT_AUTHORIZED}" in str(added)
    drop = [{"topic": TOPIC, "partitions": [0]}]
    dropped = wire.request("elect_leaders", 2, election_type=DROP_CORRUPT, topic_partitions=drop)
    assert "flotilla schema release" in str(dropped)
    assert TOPIC not in site.run("export").stdout
    assert site.ranges(TOPIC) == before


def test_migration_in_and_out(new_site):
    site = new_site()
    assert site.http.get("/subjects").json() == []
    assert site.json("topic list") == []
    site.topic(TOPIC)
    site.write_foreign(
        ({"keytype": "NOOP", "magic": 0}, None),
        version("Confluent", 7),
        version("Karapace", 8, karapace_key("Karapace")),
        version("Redpanda", 9, redpanda_key("Redpanda", 3)),
        version("LostRace", 9, redpanda_key("LostRace", 3)),
    )
    ids = {"Confluent": 7, "Karapace": 8, "Redpanda": 9}
    assert site.http.get("/subjects").json() == list(ids)
    assert {name: site.add(name) for name in ids} == ids
    assert code(register(site.http, "New", record("New"))) == 42205
    assert site.ranges(TOPIC) == [(0, 5)]
    assert site.metrics()["writable"] == 0

    leave = join_registry_group(site)
    assert "group 'schema-registry' has members" in site.run("schema adopt", 1).stderr
    leave()
    assert site.json("schema adopt") == {"topic": TOPIC, "adopted": True}
    assert_protected(site)
    new = site.add("New")
    assert new > 100000
    site.run("schema adopt")
    assert site.add("Next") == new + 1
    assert {name: site.add(name) for name in ids} == ids
    metrics = site.metrics()
    assert (metrics["writable"], metrics["versions"], metrics["failures_total"]) == (1, 5, 0)
    assert metrics['writes_total{result="committed"}'] == 4  # two ids, and their schemas

    site.run("schema release --yes")
    site.write_foreign(version("Outside", new + 2))
    assert site.name_of(new + 2) == "Outside"
    assert code(register(site.http, "Last", record("Last"))) == 42205
    actions = [event["action"] for event in site.json("audit")]
    assert [a for a in actions if a.endswith("-schemas")] == ["adopt-schemas", "release-schemas"]

    site.run(f"topic delete {TOPIC} --yes")
    assert site.add("Fresh") > 100000
    assert site.name_of(7) is None


def test_faulty_records_and_compaction(new_site):
    site = new_site()
    settings = "-c segment.ms=1 -c min.cleanable.dirty.ratio=0 -c delete.retention.ms=0"
    site.topic(TOPIC, options=f"-p 1 {settings}")
    site.write_foreign(
        version("First", 1),
        version("Second", 1),
        version("Old", 2, karapace_key("Old") | {"magic": 0}),
        (version("Garbled", 3)[0], b'{"subject":'),
    )
    site.run("schema adopt")
    assert site.name_of(1) == "First"
    assert "unreadable" in register(site.http, "New", record("New")).json()["message"]
    metrics = site.metrics()
    assert metrics['faulty_records{fault="unreadable"}'] == 1
    assert metrics['faulty_records{fault="id_conflict"}'] == 1
    assert site.json("schema skip-unreadable --yes") == {"skipped": 1}

    highest = site.add("Highest")
    for name, query in itertools.product(["Old", "Highest"], ["", "?permanent=true"]):
        assert code(site.http.delete(f"/subjects/{name}{query}")) == 200
    levels = itertools.cycle(["FULL", "NONE"])

    def remaining_keys():
        site.http.put("/config/other", json={"compatibility": next(levels)})  # rolls a segment
        return b"".join(key for _, key, *_ in site.read(TOPIC))

    comes_to(remaining_keys, lambda keys: b'"Old"' not in keys and b'"Highest"' not in keys)
    site.run("quota set -c <default> consumer_byte_rate=1 producer_byte_rate=1")  # for clients
    site.end(1)
    site.restart(1)
    site.wait_all()
    assert site.http.get("/subjects?deleted=true").json() == ["First"]
    assert site.add("Old") == highest + 1


def test_a_restore_resolves_every_id_and_reuses_none(new_site, tmp_path):
    site, restored, stop, names = new_site(), new_site(), Event(), {}
    site.topic("orders")
    producer = site.client(Producer, linger_ms=0)

    def add_schema_and_record():
        name = f"S{len(names)}"
        schema_id = site.add(name)
        names[schema_id] = name
        site.write("orders", [b"%d" % schema_id], producer)

    def application():
        while not stop.is_set():
            add_schema_and_record()

    add_schema_and_record()
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(application)
        try:
            site.run(f"backup create {tmp_path}")
        finally:
            stop.set()
        running.result()
    add_schema_and_record()
    restored.add("TooEarly")
    restored.run(f"backup restore {tmp_path}", 4)
    assert [topic["topic"] for topic in restored.json("topic list")] == [TOPIC]
    restored.run("schema release --yes")
    restored.run(f"topic delete {TOPIC} --yes")
    assert "schema adopt" in restored.run(f"backup restore {tmp_path}").stderr
    for value in restored.values("orders"):
        assert restored.name_of(int(value)) == names[int(value)]
    assert "schema adopt" in register(restored.http, "New", record("New")).json()["message"]
    restored.run("schema adopt")
    assert restored.add("New") > max(names)


def test_a_failover_and_failback_reuse_no_id(new_site):
    east, west = new_site(), new_site()
    copied = east.add("Copied")
    link = Link("dr", east, west)
    assert f"{TOPIC}: Not mirrored: the link leaves out the schemas" in link.create().stdout
    link.run("update --topics .*")
    link.catch_up(TOPIC)
    assert west.name_of(copied) == "Copied"
    assert "is a mirror" in register(west.http, "New", record("New")).json()["message"]
    assert "is a mirror" in west.run("schema adopt", 1).stderr
    link.pause(TOPIC)
    lost = east.add("Lost")
    assert "schema adopt" in link.run("failover --yes").stderr
    west.run("schema adopt")
    new = west.add("New")
    assert new > lost
    assert west.name_of(lost) is None

    back = Link("back", west, east)
    created = back.run(f"create --from {west.bootstrap} --topics .* --failback --yes")
    assert "flotilla schema release" in created.stdout
    assert east.name_of(lost) == "Lost"
    east.run("schema release --yes")
    back.run("update -c sync.interval.ms=300")
    back.catch_up(TOPIC)
    assert east.name_of(new) == "New"
    back.run("promote --yes")
    east.run("schema adopt")
    assert east.add("Newest") > new
    assert [east.name_of(each) for each in (copied, lost)] == ["Copied", None]


def test_a_restore_keeps_validation_and_the_records_before_it(new_site, tmp_path):
    site, restored = new_site(), new_site()
    site.topic("orders")
    site.write("orders", [b"no id"])
    valid = b"\0" + register(site.http, "orders-value", '"null"').json()["id"].to_bytes(4, "big")
    site.run("topic alter orders --config confluent.value.schema.validation=true")
    site.run(f"backup create {tmp_path}")
    restored.run(f"backup restore {tmp_path}")
    restored.write("orders", [valid])
    assert len(restored.try_write("orders", [b"no id"])) == 1
    assert restored.values("orders") == [b"no id", valid]
    assert restored.metrics()['rejected_batches_total{reason="invalid"}'] == 1


def test_a_full_registry_rejects_new_schemas_and_loads_the_stored_ones(new_site):
    site = new_site()

    def add_large(name):
        return register(site.http, name, json.dumps({"type": "int", name: "x" * 600_000}))

    ids = {name: add_large(name).json()["id"] for name in "abcd"}
    site.end(1)
    site.restart(1, "schema.registry.max.bytes=1048576")
    site.wait_all()
    for name, schema_id in ids.items():
        assert name in json.loads(site.http.get(f"/schemas/ids/{schema_id}").json()["schema"])
    assert add_large("d").json()["id"] == ids["d"]
    rejected = add_large("e")
    assert code(rejected) == 42209
    assert "schema.registry.max.bytes" in rejected.json()["message"]
    for name in "abc":
        assert code(site.http.delete(f"/subjects/{name}")) == 200
        assert code(site.http.delete(f"/subjects/{name}?permanent=true")) == 200
    assert code(add_large("e")) == 200
