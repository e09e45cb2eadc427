"""Promotion, failover and failback between two clusters of three brokers, with brokers killed."""

import itertools
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
from client_retries import commit_offsets
from confluent_kafka import Producer
from harness import comes_to
from link_clusters import PATIENCE, Link, Site, numbered
from wire_client import WireClient, wait_for_preferred_leaders

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
PARTITIONS = 3


@pytest.fixture
def east(build, first_port):
    with Site(build, 3, first_port + 640) as site:
        yield site


@pytest.fixture
def west(build, first_port):
    with Site(build, 3, first_port + 660) as site:
        yield site


@contextmanager
def load(site, topic):
    """Writes in all codecs during the block, and yields the acknowledged values."""
    written, stop = [], threading.Event()

    def write():
        producers = [
            site.client(Producer, enable_idempotence=True, compression_type=c) for c in CODECS
        ]
        for producer in itertools.cycle(producers):
            values = numbered(len(written), len(written) + 30)
            fields = {"key": b"k" * 50, "headers": {"h": b"v"}}
            site.write(
                topic,
                [{"value": v, "partition": int(v) % PARTITIONS, **fields} for v in values],
                producer,
            )
            written.extend(values)
            if stop.wait(0.05):
                return

    with ThreadPoolExecutor() as pool:
        writing = pool.submit(write)
        try:
            yield written
        finally:
            stop.set()
        writing.result()


def consume(site, name, count, **settings):
    """Reads and commits so many records of the topic, in the group of the same name."""
    values = []
    with site.consumer(name, **settings) as consumer:
        consumer.subscribe([name])
        while len(values) < count:
            message = consumer.poll(PATIENCE)
            assert message is not None, f"only {len(values)} of {count} records"
            assert not message.error(), message.error()
            values.append(message.value())
        commit_offsets(consumer)
    return values


def kill_leader(site, topic):
    node = comes_to(lambda: site.partitions(topic)[0]["leader"], lambda node: node in site.ports)
    site.end(node)
    return node


@pytest.mark.parametrize("protocol", ["classic", pytest.param("consumer", marks=pytest.mark.slow)])
def test_a_group_moves_without_skipping_or_repeating(east, west, protocol):
    def wait_for_copies():
        goal = len(written) // PARTITIONS + 10 * len(CODECS)
        link.wait_topic("orders", lambda t: all((p["end"] or 0) >= goal for p in t["partitions"]))

    east.topic("orders", options=f"-p {PARTITIONS} -r 3")
    link = Link("orders", east, west)
    with load(east, "orders") as written:
        link.create()
        wait_for_copies()
        seen = consume(east, "orders", 50, group_protocol=protocol, auto_offset_reset="earliest")
        for site in east, west:
            kill_leader(site, "orders")
            wait_for_copies()
    # These offsets are committed just before the promotion.
    seen += consume(
        east, "orders", len(written) - 70, group_protocol=protocol, auto_offset_reset="earliest"
    )
    link.run("promote --yes --wait 100")

    assert sum(row["records"] for row in link.json("verify")) == len(written)
    for partition in range(PARTITIONS):
        assert west.read("orders", partition) == east.read("orders", partition)
    total = len(written) + 10
    west.write("orders", numbered(len(written), total))
    seen += consume(west, "orders", 30, group_protocol=protocol, auto_offset_reset="error")
    assert sorted(seen, key=int) == numbered(0, total)


def test_failover_says_when_the_clamped_offsets_are_unknown(east, west):
    unknown = "how far group offsets are behind"
    east.topic("pay", numbered(0, 10))
    link = Link("pay", east, west)
    link.create()
    link.wait(lambda status: status["state"] == "active")
    comes_to(lambda: link.run("failover --dry-run").stdout, lambda text: unknown not in text)
    east.end_all(east.ports)
    west.end_all(west.ports)
    for node in west.ports:
        west.restart(node)
    west.healthy()
    link.wait(lambda status: status["state"] == "unavailable")
    assert unknown in link.run("failover --dry-run").stdout


def test_failover_from_a_dead_source_and_failback(east, west):
    east.topic("pay", numbered(0, 10))
    east.topic("pay-idle", numbered(0, 5))
    link = Link("pay", east, west)
    link.create()
    producer = east.client(Producer, transactional_id="open", transaction_timeout_ms=600000)
    producer.init_transactions()
    producer.begin_transaction()
    east.write("pay", [b"undecided"], producer)
    link.catch_up("pay")
    link.catch_up("pay-idle")
    east.commit("pay", "pay", 6)
    comes_to(lambda: west.committed("pay", "pay").offset, lambda offset: offset == 6)
    east.commit("pay-ahead", "pay", 13)
    link.wait(lambda status: status["clamped_offsets"])
    # The status also lists an offset whose commit has to be retried.
    comes_to(lambda: west.committed("pay-ahead", "pay").offset, lambda offset: offset >= 0)
    link.pause("pay")
    producer.commit_transaction()
    east.write("pay", [b"lost"])
    # The transaction marker is written after the commit has returned.
    comes_to(lambda: east.values("pay"), lambda values: b"lost" in values)
    for node in east.ports:
        east.end(node)
    link.run("resume")
    link.wait(lambda status: status["state"] == "unavailable")

    plan = link.json("failover --dry-run")["before"]
    (partition,) = plan["topics"][0]["partitions"]
    assert (partition["end"], partition["open_transactions"]) == (11, 1)
    assert [(c["group"], c["source_offset"]) for c in plan["clamped_offsets"]] == [
        ("pay-ahead", 13)
    ]
    dead = kill_leader(west, "pay")
    assert "2 topic(s) of link pay were failed over" in link.run("failover --yes").stdout
    assert 10 <= west.committed("pay-ahead", "pay").offset <= 11
    west.write("pay", numbered(10, 20))
    west.write("pay-idle", numbered(5, 10))
    assert west.values("pay") == numbered(0, 20)
    assert consume(west, "pay", 9, auto_offset_reset="error") == numbered(6, 15)
    link.run("delete --yes")

    west.restart(dead)
    for node in east.ports:
        east.restart(node)
    east.healthy()
    back = Link("pay", west, east)
    back.create("--failback --yes")
    back.catch_up("pay")
    back.catch_up("pay-idle")
    back.run("promote --yes")
    back.run("verify")
    assert {t["topic"] for t in east.json("topic list")} == {"pay", "pay-idle", "pay.diverged-1"}
    assert east.values("pay.diverged-1") == [*numbered(0, 10), b"undecided", b"lost"]
    east.write("pay", numbered(20, 22))
    wait_for_preferred_leaders(east)
    assert consume(east, "pay", 7, auto_offset_reset="error") == numbered(15, 22)
    assert east.values("pay-idle") == numbered(0, 10)


@pytest.mark.slow
def test_a_destroyed_source_is_rebuilt_at_the_same_address(build, east, west):
    east.topic("orders", options=f"-p {PARTITIONS} -r 3")
    link = Link("orders", east, west)
    link.create()
    with load(east, "orders"):
        link.wait_topic("orders", lambda t: all((p["end"] or 0) > 50 for p in t["partitions"]))
        mirrored = [west.read("orders", partition) for partition in range(PARTITIONS)]
    for node in east.ports:
        east.end(node)
    east.close(failed=False)

    with Site(build, 3, east.port) as rebuilt:
        link.wait(lambda status: "cluster id" in (status["error"] or ""))
        assert "The last sync failed" in link.run("promote --yes --wait 5", 124).stderr
        link.run("failover --yes")
        west.write("orders", [b"after"])
        back = Link("orders", west, rebuilt)
        back.create("--failback --yes")
        back.run("promote --yes")
        back.run("verify")
        for partition, records in enumerate(mirrored):
            assert rebuilt.read("orders", partition)[: len(records)] == records != []
        assert rebuilt.values("orders")[-1] == b"after"


@pytest.mark.slow
def test_trims_and_synced_epochs_survive_leader_changes(east, west):
    east.topic("moved", numbered(0, 10))
    consume(east, "moved", 8, auto_offset_reset="earliest")
    epoch = east.committed("moved", "moved").leader_epoch
    assert epoch is not None
    link = Link("moved", east, west)
    link.create()
    comes_to(lambda: west.committed("moved", "moved").offset, lambda offset: offset == 8)
    dead = kill_leader(west, "moved")
    east.run("topic trim moved --before 3 --yes")
    link.catch_up("moved")
    assert west.values("moved") == numbered(3, 10)

    link.run("pause")  # so that no further sync can restore the epoch
    west.restart(dead)
    west.healthy()
    wire = WireClient(west)
    west.end(wire.retrying(lambda: wire.request("find_coordinator", 3, key="moved"))["node_id"])
    committed = west.committed("moved", "moved")
    assert (committed.offset, committed.leader_epoch) == (8, epoch)
