"""`backup restore --attach`: a lost cluster comes back without a download of its history."""

import base64
import struct
import uuid

import pytest
from backup_cluster import (
    RESTORE_RECORDS,
    TIMEOUT,
    Once,
    SteppedCluster,
    backup,
    bounds,
    commit,
    committed,
    producer,
    read,
    write,
)
from harness import comes_to, until
from s3_servers import MinIO
from tier_cluster import AUTHORIZER, EARLIEST_LOCAL, LAST_TIERED, LATEST, SETTINGS, value_of
from wire_client import WireClient

FAILED, REFUSED, MAX_TIMESTAMP = 1, 4, -3
TOPIC_AUTHORIZATION_FAILED, INVALID_REQUEST, POLICY_VIOLATION, INVALID_RECORD = 29, 42, 44, 87
TRANSACTIONS = [
    f"transaction.state.log.{key}=1" for key in ("num.partitions", "replication.factor", "min.isr")
]
QUICK_DELETION = ["tier.check.interval.ms=100", "tier.delete.delay.ms=0"]


def beside(tier_cluster, original, n, *settings):
    """An empty cluster on the store of the original."""
    cluster = tier_cluster(n, f"tier.url=file://{original.bucket}", *settings)
    cluster.bucket = original.bucket
    return cluster


def fill(cluster, numbers, partition=0):
    cluster.write("orders", numbers, partition)
    cluster.wait_remote("orders", cluster.offset("orders", LATEST, partition), partition)


def transact(client, count):
    client.begin_transaction()
    write(client, "orders", [(b"key", value_of(n)) for n in range(count)])


def restore_both_ways(cluster, folder, expected):
    backup(cluster, "restore", folder, "--attach")
    assert read(cluster, "orders") == expected
    backup(cluster, "restore", folder, "-t", "orders", "--as", "downloaded")
    assert read(cluster, "downloaded") == expected
    assert bounds(cluster, "orders") == bounds(cluster, "downloaded")
    times = sorted({record[2][1] for record in expected.values()})
    for time in (MAX_TIMESTAMP, 0, *(each + 1 for each in times)):
        assert cluster.offset("orders", time) == cluster.offset("downloaded", time), time


def test_both_restores_give_equal_records_also_from_an_attached_cluster(tier_cluster, tmp_path):
    first = tier_cluster(1, *TRANSACTIONS)
    first.create_tiered("orders", partitions=2)
    client, other = (producer(first, name, **{"batch.size": 16384}) for name in "ab")
    for end in (client.commit_transaction, client.abort_transaction) * 2:
        transact(client, 100)
        end(TIMEOUT)
    fill(first, range(1000))
    first.wait_page()
    first.call("topic trim orders -p 0 --before 7 --yes")
    # An open transaction stops the uploads in the middle of one that is then aborted.
    transact(client, 50)
    seam = first.offset("orders", LATEST)
    transact(other, 1)
    write(client, "orders", [(None, b"aborted")])
    client.abort_transaction(TIMEOUT)
    transact(client, 3)
    client.commit_transaction(TIMEOUT)
    transact(client, 1)  # waits for the previous marker
    until(lambda: first.offset("orders", LAST_TIERED) == seam - 1, first.logs)
    commit(first, "readers", "orders", 77)
    backup(first, "create", tmp_path / "first", "--tier")
    for each in (client, other):
        each.abort_transaction(TIMEOUT)
    expected = comes_to(lambda: read(first, "orders"), lambda records: len(records) == 1196)
    first.kill(1)

    second = beside(tier_cluster, first, 1, *TRANSACTIONS)
    restore_both_ways(second, tmp_path / "first", expected)
    assert committed(second, "readers", "orders").offset == 77
    # The new producer may get an id that an attached transaction has.
    client = producer(second, "a")
    for end in (client.commit_transaction, client.abort_transaction):
        transact(client, 20)
        end(TIMEOUT)
    # The abort marker is written later, and must not get the highest timestamp.
    second.wait_remote("orders", second.offset("downloaded", LATEST) + 2 * 21)
    fill(second, range(1000))
    later = read(second, "orders")
    assert (len(later), later | expected) == (len(expected) + 1020, later)
    second.call("topic delete downloaded --yes")
    backup(second, "create", tmp_path / "second", "--tier")
    second.kill(1)

    third = beside(tier_cluster, first, 1)
    restore_both_ways(third, tmp_path / "second", later)
    assert committed(third, "readers", "orders").offset == 77
    third.call("tier verify")


@pytest.fixture
def original(tier_cluster, tmp_path):
    """A cluster with 200 tiered records, and its snapshot in tmp_path."""
    cluster = tier_cluster(1)
    cluster.create_tiered("orders")
    fill(cluster, range(200))
    backup(cluster, "create", tmp_path, "--tier")
    return cluster


def test_the_originals_objects_are_neither_copied_nor_deleted(original, tier_cluster, tmp_path):
    borrowed = set(original.objects())
    target = beside(tier_cluster, original, 1, *QUICK_DELETION)
    backup(target, "restore", tmp_path, "--attach")
    assert target.offset("orders", EARLIEST_LOCAL) == 200
    assert set(target.objects()) == borrowed
    for deletion in ("trim orders --before 210", "delete orders"):
        fill(target, range(10))
        assert set(target.objects()) > borrowed
        target.call(f"topic {deletion} --yes")
        comes_to(target.objects, lambda paths: set(paths) == borrowed, 120)
    assert original.read("orders") == {n: value_of(n) for n in range(200)}


def test_the_generation_to_adopt_is_listed_before_any_sweep(original, tier_cluster, tmp_path):
    (own,) = original.ask("tier status")["generations"]
    target = beside(tier_cluster, original, 1, "tier.check.interval.ms=600000")
    backup(target, "restore", tmp_path, "--attach")
    assert own | {"state": "borrowed"} in target.ask("tier status")["generations"]


def test_a_restore_that_has_attached_resumes_only_with_attach(original, tier_cluster, tmp_path):
    """Without --attach, the operator expects a copy that does not need the original's objects."""
    commit(original, "readers", "orders", 77)
    backup(original, "create", tmp_path, "--tier")
    target = beside(tier_cluster, original, 1)
    (offsets,) = tmp_path.glob("data/*/*")  # they are restored after the records
    away = offsets.rename(tmp_path / "away")
    assert offsets.name in backup(target, "restore", tmp_path, "--attach", status=FAILED)
    away.rename(offsets)
    assert "began with --attach" in backup(target, "restore", tmp_path, status=FAILED)
    attached = min(path for path in original.objects() if path.suffix == ".log")
    away = attached.rename(attached.with_name("away"))
    assert "are missing" in backup(target, "restore", tmp_path, "--attach", status=REFUSED)
    away.rename(attached)
    backup(target, "restore", tmp_path, "--attach")
    assert read(target, "orders") == read(original, "orders")


def attach_request(cluster, generation, size=None):
    """Sends a list with one object that does not exist, and returns the error code."""
    wire, snapshot = WireClient(cluster), uuid.UUID(int=1)
    tiered = {"name": "remote.storage.enable", "value": "true"}
    topic = {"name": "mine", "partition_count": 1, "replication_factor": 1, "configs": [tiered]}
    created = comes_to(
        lambda: wire.request("restore_topics", 0, snapshot_id=snapshot, action=1, topics=[topic]),
        lambda response: [each["error_code"] for each in response["topics"]] == [0],
    )
    entries = struct.pack(">I?16x16s16x4xqq62x", 1, True, generation, 0, 10)[:size]
    partition = {"partition_index": 0, "records": b"", "attach": entries}
    topics = [{"topic_id": created["topics"][0]["topic_id"], "partitions": [partition]}]

    def send():
        response = wire.request("restore_records", 0, snapshot_id=snapshot, topics=topics)
        return response["topics"][0]["partitions"][0]["error_code"]

    retriable = (3, 5, 6, 100)
    return comes_to(send, lambda error: error not in retriable)


def test_attaching_needs_read_on_every_topic(original, tier_cluster, tmp_path):
    target = beside(tier_cluster, original, 1, *AUTHORIZER)
    words = "restore", tmp_path, "--attach", "-t", "orders", "--as", "copy"
    assert attach_request(target, b"g" * 16) == INVALID_RECORD

    def is_denied():
        comes_to(lambda: attach_request(target, b"g" * 16), TOPIC_AUTHORIZATION_FAILED.__eq__)
        return "Read on all topics" in backup(target, *words, status=FAILED)

    target.call("acl allow alice read topic:ord*")
    assert is_denied()
    target.call("acl allow ANONYMOUS all topic:*")
    comes_to(lambda: attach_request(target, b"g" * 16), INVALID_RECORD.__eq__)
    backup(target, *words, "--dry-run")
    target.call("acl deny ANONYMOUS read topic:orders")
    assert is_denied()
    assert [topic["topic"] for topic in target.ask("topic list")] == ["mine"]


def test_objects_that_are_owned_or_in_another_store_are_rejected(original, tier_cluster, tmp_path):
    words = "restore", tmp_path, "-t", "orders", "--as", "copy"
    assert "This cluster owns" in backup(original, *words, "--attach", status=REFUSED)
    assert len(original.ask("topic list")) == 1
    generation = base64.urlsafe_b64decode(original.objects()[0].parts[-4] + "==")
    assert attach_request(original, generation) == POLICY_VIOLATION
    assert attach_request(original, b"g" * 16, size=100) == INVALID_REQUEST

    elsewhere = tier_cluster(1)
    compacted = "--attach", "-c", "cleanup.policy=compact"
    assert "cannot be tiered" in backup(elsewhere, *words, *compacted, status=REFUSED)
    assert "set tier.url" in backup(elsewhere, *words, "--attach", status=FAILED)
    backup(elsewhere, *words)
    assert read(elsewhere, "copy") == read(original, "orders")


@pytest.mark.slow
def test_missing_objects_are_skipped_only_on_request(original, tier_cluster, tmp_path):
    original.kill(1)
    target = beside(tier_cluster, original, 1)
    objects = [path for path in original.objects() if path.suffix == ".log"]
    by_end = sorted((int(path.name.split("-")[1]), path) for path in objects)
    for end, path in (by_end[0], by_end[-1]):
        path.unlink()
        words = "restore", tmp_path, "--attach", "-t", "orders", "--as", f"from{end}"
        assert "are missing" in backup(target, *words, status=REFUSED)
        backup(target, *words, "--skip-missing")
        assert bounds(target, f"from{end}") == [(end, 200)]
        assert target.read(f"from{end}") == {n: value_of(n) for n in range(end, 200)}


@pytest.mark.slow
def test_a_cluster_comes_back_from_an_s3_bucket_alone(tier_cluster, port, monkeypatch):
    with MinIO(port + 90) as server:
        for name, value in server.environment.items():
            monkeypatch.setenv(name, value)
        lost, target = (tier_cluster(1, *server.settings) for _ in range(2))
        lost.create_tiered("orders")
        fill(lost, range(1500))
        expected = read(lost, "orders")
        backup(lost, "create", f"{server.url}/snapshots", "--tier")
        lost.kill(1)
        restore_both_ways(target, f"{server.url}/snapshots", expected)


@pytest.mark.slow
def test_a_restore_resumes_after_kills(tier_cluster, build, port, tmp_path):
    source = tier_cluster(1)
    source.create_tiered("orders", partitions=6)
    for partition in range(6):
        fill(source, range(150), partition)
    backup(source, "create", tmp_path, "--tier")
    expected = read(source, "orders")
    source.kill(1)
    words = "restore", tmp_path, "--attach", "-r", 3
    settings = [*SETTINGS, f"tier.url=file://{source.bucket}"]
    with SteppedCluster(build, port + 50, settings) as target:
        target.stepped(Once(RESTORE_RECORDS, lambda: target.process.kill(), 2), *words, status=-9)
        target.stepped(Once(RESTORE_RECORDS, lambda: target.kill(3)), *words)
        assert read(target, "orders") == expected
        target.restart(3)
        target.healthy()
        target.kill(1)
        assert read(target, "orders") == expected


@pytest.mark.slow
def test_a_promoted_mirror_comes_back_after_its_cluster_is_lost(tier_cluster):
    source, lost = tier_cluster(1, *TRANSACTIONS), tier_cluster(3, "log.local.retention.ms=1")
    source.call("topic create orders -p 1")
    client = producer(source, "a", **{"batch.size": 16384})
    for end in (client.abort_transaction, client.commit_transaction) * 2:
        transact(client, 150)
        end(TIMEOUT)
    mirrored = comes_to(lambda: read(source, "orders"), lambda records: len(records) == 300)
    commit(source, "readers", "orders", 200)
    options = f"--from {source.bootstrap} --topics orders --tiered -c sync.interval.ms=100"
    lost.call("link create l " + options)
    lost.wait_remote("orders", 600)
    lost.call("link promote l --yes")
    fill(lost, range(100))
    expected = read(lost, "orders")
    assert (len(expected), expected | mirrored) == (400, expected)
    (lost.bucket / "snapshots").mkdir()
    snapshots = f"file://{lost.bucket}/snapshots"
    backup(lost, "create", snapshots, "--tier")
    source.kill(1)
    lost.end_all(list(lost.ports))

    target = beside(tier_cluster, lost, 3)
    restore_both_ways(target, snapshots, expected)
    assert committed(target, "readers", "orders").offset == 200
    target.call("config set -g workers share.auto.offset.reset=earliest")
    delivered = target.call("consume orders --share -g workers -n 400").split()
    assert sorted(delivered) == sorted(record[1] for record in expected.values())


@pytest.mark.slow
def test_a_link_compares_restored_topics_that_end_with_a_gap(tier_cluster, tmp_path):
    lost = tier_cluster(1, *TRANSACTIONS)
    lost.create_tiered("orders")
    client = producer(lost, "a", **{"batch.size": 16384})
    for end in (client.commit_transaction, client.abort_transaction):
        transact(client, 100)
        end(TIMEOUT)
    lost.wait_remote("orders", 202)
    backup(lost, "create", tmp_path, "--tier")
    expected = read(lost, "orders")
    lost.kill(1)
    source, standby = beside(tier_cluster, lost, 1), tier_cluster(1, "log.local.retention.ms=1")
    restore_both_ways(source, tmp_path, expected)
    standby.call(f"link create l --from {source.bootstrap} --topics orders|downloaded --tiered")

    def catch_up(end):
        for topic in ("orders", "downloaded"):
            standby.wait_remote(topic, end)

    until(lambda: len(standby.ask("topic list")) == 2, standby.logs)
    catch_up(202)
    standby.kill(1)
    for topic in ("orders", "downloaded"):
        source.write(topic, range(1))
    standby.restart(1)
    catch_up(203)
    topics = standby.ask("link status l")["topics"]
    assert [topic["partitions"][0]["uncompared"] for topic in topics] == [False, False]
