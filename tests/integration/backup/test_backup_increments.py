"""Repeated backups across retention, compaction and deleted topics; single-topic restores."""

import pytest
from backup_cluster import (
    FETCH,
    HOLD_COMMITS,
    TIMEOUT,
    Once,
    backup,
    bounds,
    commit,
    committed,
    consumer,
    producer,
    read,
    table,
    write,
)
from command_line import tool
from harness import comes_to
from wire_client import heartbeat

COMPACTED = (
    "-c cleanup.policy=compact -c segment.ms=50 -c delete.retention.ms=0"
    " -c min.cleanable.dirty.ratio=0"
)


def numbered(n):
    return [(str(i), "x" * 1000) for i in range(n)]


def restored(cluster, folder, topic, snapshot):
    name = f"{topic}-{snapshot}"
    backup(cluster, "restore", folder, "--snapshot", snapshot, "--topic", topic, "--as", name)
    return name


def test_increments_follow_retention_and_new_partitions(cluster, tmp_path):
    cluster.call("topic create events -p 1 -r 3")
    write(producer(cluster), "events", numbered(200))
    first = backup(cluster, "create", tmp_path)
    original = read(cluster, "events")
    assert backup(cluster, "create", tmp_path)["copied_bytes"] == 0

    cluster.call("topic add-partitions events --to 3")
    write(producer(cluster), "events", numbered(10), 1)
    cluster.call("topic trim events -p 0 --before 77 --yes")
    assert backup(cluster, "create", tmp_path)["copied_bytes"] < first["copied_bytes"] / 10
    trimmed = read(cluster, "events")

    write(producer(cluster), "events", numbered(100))
    overtake = Once(FETCH, lambda: cluster.call("topic trim events -p 0 --before 300 --yes"))
    cluster.stepped(overtake, "create", tmp_path)

    assert read(cluster, restored(cluster, tmp_path, "events", 1)) == original
    assert read(cluster, restored(cluster, tmp_path, "events", 3)) == trimmed
    assert bounds(cluster, "events-3") == [(77, 200), (0, 10), (0, 0)]

    backup(cluster, "prune", tmp_path, "--keep", 1, status=4)
    backup(cluster, "prune", tmp_path, "--keep", 1, "--dry-run")
    assert len(backup(cluster, "verify", tmp_path)) == 4
    backup(cluster, "prune", tmp_path, "--keep", 1, "--yes")
    (last,) = backup(cluster, "verify", tmp_path)
    assert sum(file.stat().st_size for file in tmp_path.glob("data/*/*")) == last["bytes"]
    assert bounds(cluster, restored(cluster, tmp_path, "events", 4)) == bounds(cluster, "events")


def test_a_topic_that_is_deleted_and_created_again(cluster, tmp_path):
    cluster.call("topic create orders -p 1 -r 3")
    write(producer(cluster), "orders", [("old", "1")] * 5)
    commit(cluster, "billing", "orders", 3)
    old = read(cluster, "orders")
    backup(cluster, "create", tmp_path)
    cluster.stepped(Once(FETCH, lambda: cluster.call("topic delete orders -y")), "create", tmp_path)
    assert "--snapshot 1" in backup(cluster, "restore", tmp_path, "-t", "orders", status=3)

    cluster.call("topic create orders -p 1 -r 3")
    write(producer(cluster), "orders", [("new", "2")] * 8)
    backup(cluster, "create", tmp_path)
    assert "already exists" in backup(cluster, "restore", tmp_path, "--snapshot", 1, status=4)
    assert read(cluster, restored(cluster, tmp_path, "orders", 3)) == read(cluster, "orders")
    assert committed(cluster, "billing", "orders-3").offset < 0
    assert read(cluster, restored(cluster, tmp_path, "orders", 1)) == old
    position = committed(cluster, "billing", "orders-1")
    assert (position.offset, position.metadata) == (3, "note")

    # Repeating a finished restore rewinds nothing.
    commit(cluster, "billing", "orders-1", 5)
    restored(cluster, tmp_path, "orders", 1)
    assert committed(cluster, "billing", "orders-1").offset == 5


def test_a_group_with_members_is_reported_and_left_alone(cluster, tmp_path):
    for topic in ("lost", "other"):
        cluster.call(f"topic create {topic} -p 1 -r 3")
    write(producer(cluster), "lost", numbered(5))
    commit(cluster, "busy", "lost", 3)
    backup(cluster, "create", tmp_path)
    cluster.call("topic delete lost --yes")
    backup(cluster, "restore", tmp_path, status=4)
    backup(cluster, "restore", tmp_path, "-t", "lost", "--dry-run")
    assert len(cluster.ask("topic list")) == 1
    with consumer(cluster, "busy") as member:
        member.subscribe(["other"])
        assert member.poll(TIMEOUT) is not None
        for _ in range(2):
            assert "0=3" in backup(cluster, "restore", tmp_path, "-t", "lost", status=5)
    assert len(read(cluster, "lost")) == 5
    assert backup(cluster, "restore", tmp_path, "-t", "lost")["groups"] == 1
    assert committed(cluster, "busy", "lost").offset == 3


def test_a_repeated_restore_adds_the_offsets_of_a_share_group(cluster, tmp_path):
    def move_to(offset):
        cluster.call(f"group reset-offsets workers --share -t jobs --to {offset} --yes")

    cluster.call("topic create jobs -p 1 -r 3")
    write(producer(cluster), "jobs", numbered(5))
    move_to(3)
    backup(cluster, "create", tmp_path)
    cluster.call("topic delete jobs --yes")
    member = {"group_id": "workers", "member_id": "a" * 22}
    heartbeat(cluster, "share", member | {"subscribed_topic_names": ["other"]})
    for _ in range(2):
        assert "0=3" in backup(cluster, "restore", tmp_path, status=5)
    heartbeat(cluster, "share", member | {"member_epoch": -1})
    assert backup(cluster, "restore", tmp_path)["groups"] == 1
    assert tool(cluster, f"backup restore {tmp_path}").stderr == ""
    move_to(4)
    for _ in range(2):
        assert "keeps its own offsets" in tool(cluster, f"backup restore {tmp_path}").stderr


def compact_away(cluster, client, unwanted):
    def is_gone():
        write(client, "state", [("filler", "x")])
        return unwanted not in [record[:2] for record in read(cluster, "state").values()]

    comes_to(is_gone, bool, TIMEOUT, 0.3)


@pytest.mark.slow
@pytest.mark.parametrize("policy_at_backups", ["compact", "delete"])
def test_a_tombstone_that_no_backup_saw(cluster, tmp_path, policy_at_backups):
    def back_up():
        cluster.call(f"topic alter state -c cleanup.policy={policy_at_backups}")
        backup(cluster, "create", tmp_path)
        cluster.call("topic alter state -c cleanup.policy=compact")

    cluster.call(f"topic create state -p 1 -r 3 {COMPACTED}")
    client = producer(cluster)
    write(client, "state", [("deleted", "1")])
    write(client, "state", [("kept", "1")])
    back_up()
    write(client, "state", [("deleted", None)])
    compact_away(cluster, client, (b"deleted", None))
    back_up()
    assert b"deleted" in table(cluster, restored(cluster, tmp_path, "state", 1))
    assert table(cluster, restored(cluster, tmp_path, "state", 2)) == table(cluster, "state")


@pytest.mark.slow
def test_compaction_between_the_cut_and_its_copy(cluster, tmp_path):
    cluster.call(f"topic create state -p 1 -r 3 {COMPACTED}")
    client = producer(cluster)

    def replace():
        write(client, "state", [("key", "after")])
        compact_away(cluster, client, (b"key", b"before"))

    hooks = [
        Once(HOLD_COMMITS, lambda: write(client, "state", [("key", "before")])),
        Once(FETCH, replace, when=lambda _: cluster.stage == "cut"),
    ]
    cluster.stepped(lambda *request: [hook(*request) for hook in hooks], "create", tmp_path)
    assert table(cluster, restored(cluster, tmp_path, "state", 1))[b"key"] == b"after"
