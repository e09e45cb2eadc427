"""Backups in an object store."""

import os
import time

import pytest
from backup_cluster import FETCH, Once, backup, commit, committed, producer, read, start, write
from folder_bucket import URL
from harness import comes_to, until
from s3_servers import SERVERS, s3_error


def restore(cluster, name, *words, status=0):
    return backup(cluster, "restore", URL, "-t", "orders", "--as", name, *words, status=status)


def test_every_subcommand_works_although_each_first_response_is_lost(cluster, bucket):
    seen = set()

    def lose_first(request):
        if request.requestline in seen or "/locks/" in request.path:
            return None
        seen.add(request.requestline)
        bucket.serve(request)
        return s3_error(503, "SlowDown")

    bucket.fault = lose_first
    first = backup(cluster, "create", URL)
    old_files = bucket.files()
    write(producer(cluster), "orders", [(None, b"second")], partition=1)
    second = backup(cluster, "create", URL)
    assert second["copied_bytes"] == second["bytes"] - first["bytes"]
    backup(cluster, "create", URL, "--full")
    backup(cluster, "prune", URL, "--keep", 1, "--yes")
    assert not old_files & bucket.files()
    assert not list(bucket.folder.glob("locks/*"))

    bucket.deny("PUT|DELETE")
    assert [row["snapshot"] for row in backup(cluster, "list", URL)] == [3]
    assert backup(cluster, "verify", URL) == backup(cluster, "verify", bucket.folder)
    restore(cluster, "copy")
    assert read(cluster, "copy") == read(cluster, "orders")


@pytest.mark.parametrize("failing", ["log", "manifest"])
def test_failed_upload_keeps_the_previous_snapshot_and_its_group_offsets(cluster, bucket, failing):
    commit(cluster, failing, "orders", 2)
    backup(cluster, "create", URL)
    commit(cluster, failing, "orders", 4)
    bucket.deny(rf"PUT .*\.{failing} ")
    assert "No snapshot was confirmed" in backup(cluster, "create", URL, status=1)
    assert restore(cluster, "old")["snapshot"] == 1
    assert committed(cluster, failing, "old").offset == 2

    bucket.deny("nothing")
    backup(cluster, "create", URL)
    restore(cluster, "new")
    assert committed(cluster, failing, "new").offset == 4


def test_a_command_whose_lock_was_taken_over_adds_no_snapshot(cluster, bucket):
    backup(cluster, "create", URL)
    write(producer(cluster), "orders", [(None, b"second")])

    def take_over():
        (lock,) = bucket.folder.glob("locks/*")
        os.utime(lock, (0, time.time() + 3600))
        assert "Another `flotilla backup`" in backup(cluster, "create", URL, status=4)
        os.utime(lock, (0, time.time() - 65))
        backup(cluster, "prune", URL, "--keep", 1, "--yes")

    assert "has expired" in cluster.stepped(Once(FETCH, take_over), "create", URL, status=1)
    assert [row["snapshot"] for row in backup(cluster, "verify", URL)] == [1]


@pytest.mark.parametrize("response", [None, s3_error(501, "NotImplemented")])
def test_a_store_without_conditional_puts_needs_a_setting(cluster, bucket, response):
    def drop_condition(request):
        conditional = "If-None-Match" in request.headers
        del request.headers["If-None-Match"]
        return conditional and response

    bucket.fault = drop_condition
    assert "--store conditional.put=false" in backup(cluster, "create", URL, status=4)
    assert not bucket.files()
    assert not list(bucket.folder.glob("locks/*"))
    assert "true or false" in backup(cluster, "create", URL, "--store=conditional.put=0", status=2)
    for _ in range(2):
        backup(cluster, "create", URL, "--store=conditional.put=false")
    backup(cluster, "prune", URL, "--keep", 1, "--yes")
    assert [row["snapshot"] for row in backup(cluster, "verify", URL)] == [2]


@pytest.mark.usefixtures("bucket")
def test_a_mistyped_setting_does_not_show_its_secret(cluster):
    for text in "tier.s3.secret.access.key:hunter2", "tier.s3.secret.access.key hunter2==":
        assert "hunter2" not in backup(cluster, "list", URL, "--store", text, status=2)


@pytest.mark.slow
def test_corrupt_objects_and_wrong_locations_are_named(cluster, bucket):
    assert "has no complete snapshot" in backup(cluster, "list", URL, status=3)
    assert "no setting region" in backup(cluster, "list", URL, "--store", "region=x", status=2)
    assert "no tiered storage" in backup(cluster, "create", URL, "--tier", status=1)
    backup(cluster, "create", URL)
    assert "is not a backup" in backup(cluster, "create", URL + "/data", status=4)
    (path,) = [path for path in bucket.files() if b"first" in path.read_bytes()]
    intact = path.read_bytes()
    for data in (intact[:-1], intact + b"x", intact.replace(b"first", b"First")):
        path.write_bytes(data)
        assert f"{path.name} (orders/0" in backup(cluster, "verify", URL, status=1)
    assert "it is corrupt" in restore(cluster, "copy", status=1)


@pytest.mark.slow
def test_more_data_than_the_buffers_hold_is_downloaded_once(cluster, bucket):
    cluster.call("topic create large -p 6 -r 1")
    client = producer(cluster)
    for partition in range(6):
        write(client, "large", [(None, os.urandom(500_000)) for _ in range(70)], partition)
    size = backup(cluster, "create", URL)["bytes"]
    downloads = []

    def count(request):
        response = bucket.serve(request)
        downloads.append(len(response[2]))
        return response

    bucket.fault = count
    backup(cluster, "restore", URL, "-t", "large", "--as", "copy")
    assert read(cluster, "copy") == read(cluster, "large")
    assert sum(downloads) < 1.9 * size


@pytest.mark.slow
def test_a_schedule_continues_after_a_failure_and_reports_its_snapshots(cluster, bucket):
    faults = [s3_error(403, "AccessDenied")]
    bucket.fault = lambda request: "2.manifest" in request.path and faults and faults.pop()
    process = start(cluster, "create", URL, "--every", "1s")
    try:
        until(lambda: any(bucket.folder.glob("snapshots/*3.manifest")), lambda: "no snapshot", 120)
    finally:
        process.terminate()
    assert "No snapshot was confirmed" in process.communicate()[1]
    assert process.returncode == 0
    first, second, *_ = [f"snapshot={row['id']}" for row in backup(cluster, "verify", URL)]
    comes_to(
        lambda: [e["detail"] for e in cluster.ask("audit") if e["action"] == "backup-done"],
        lambda details: {first, second} <= set(details),
    )


@pytest.mark.slow
@pytest.mark.parametrize("kind", SERVERS)
@pytest.mark.usefixtures("bucket")
def test_real_servers(cluster, port, kind):
    write(producer(cluster), "orders", [(None, os.urandom(500_000)) for _ in range(40)])
    with SERVERS[kind](port) as server:
        store = [f"--store={setting}" for setting in server.settings]
        backup(cluster, "create", URL, *store)
        backup(cluster, "create", URL, "--full", *store)
        backup(cluster, "prune", URL, "--keep", 1, "--yes", *store)
        assert [row["snapshot"] for row in backup(cluster, "verify", URL, *store)] == [2]
        restore(cluster, "copy", *store)
    assert read(cluster, "copy") == read(cluster, "orders")
