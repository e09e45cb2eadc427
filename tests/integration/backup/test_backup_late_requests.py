"""A store may carry out a request after the client has repeated it, or has lost its lock."""

import copy
import os
import re
import signal
import time

import pytest
from backup_cluster import FETCH, HOLD_COMMITS, Once, backup, producer, write
from folder_bucket import URL
from s3_servers import s3_error

UNCONDITIONAL = "--store=conditional.put=false"
any_store = pytest.mark.parametrize("store", ["--store=conditional.put=true", UNCONDITIONAL])
PUT_DATA, DELETE_DATA = "PUT .*/data/", "DELETE .*/data/"
PUT_MANIFEST, PUT_CHECKPOINT = r"PUT .*/snapshots/\d", "PUT .*/checkpoint"
DENIED, TIMED_OUT = s3_error(403, "AccessDenied"), s3_error(504, "GatewayTimeout")


class Late:
    """Keeps the first attempt of each matching request in flight until arrive().

    The requests that match `denied` fail, which ends a command without a wait."""

    def __init__(self, bucket, pattern, denied="nothing"):
        self.bucket, self.pattern, self.denied, self.held = bucket, pattern, denied, {}
        bucket.fault = self.fault

    def fault(self, request):
        line = request.requestline
        if re.match(self.pattern, line) and line not in self.held:
            self.held[line] = copy.copy(request)
            return TIMED_OUT
        return re.match(self.denied, line) and DENIED

    def arrive(self):
        for request in self.held.values():
            self.bucket.serve(request)


@pytest.fixture(autouse=True)
def first_snapshot(cluster, bucket):
    backup(cluster, "create", URL)
    add_record(cluster)


def add_record(cluster):
    write(producer(cluster), "orders", [(None, b"more")])


def create(cluster, bucket, *words):
    bucket.deny("nothing")
    return backup(cluster, "create", URL, *words)


def fail_with_late(cluster, bucket, pattern, *words):
    late = Late(bucket, pattern, denied=pattern)
    backup(cluster, "create", URL, *words, status=1)
    assert late.held
    bucket.deny("nothing")
    return late


def prune(cluster):
    backup(cluster, "prune", URL, "--keep", 1, "--yes")


def expire_locks(bucket):
    for lock in bucket.folder.glob("locks/*"):
        os.utime(lock, (0, time.time() - 65))


def assert_newest(cluster, snapshot):
    assert backup(cluster, "verify", URL)[-1]["id"] == snapshot["id"]


def assert_no_garbage(cluster, bucket):
    prune(cluster)
    (snapshot,) = backup(cluster, "verify", URL)
    assert sum(path.stat().st_size for path in bucket.files()) == snapshot["bytes"]
    assert not list(bucket.folder.glob("claims/*"))


@pytest.mark.parametrize("sender", ["create", "prune"])
def test_a_late_delete_spares_the_files_of_the_next_run(cluster, bucket, sender):
    fail_with_late(cluster, bucket, PUT_MANIFEST)
    (bucket.folder / "snapshots/checkpoint").unlink(missing_ok=True)
    deletes = Late(bucket, DELETE_DATA, denied=PUT_DATA)
    if sender == "create":
        backup(cluster, "create", URL, status=1)
    else:
        prune(cluster)
    snapshot = create(cluster, bucket)
    deletes.arrive()
    assert_newest(cluster, snapshot)
    assert_no_garbage(cluster, bucket)


def test_a_late_manifest_finds_its_files(cluster, bucket):
    manifest = fail_with_late(cluster, bucket, PUT_MANIFEST)
    prune(cluster)
    manifest.arrive()
    assert [row["snapshot"] for row in backup(cluster, "verify", URL)] == [1, 2]


def test_a_late_checkpoint_revives_no_file_that_is_being_deleted(cluster, bucket):
    checkpoint = Late(bucket, PUT_CHECKPOINT, denied=PUT_CHECKPOINT)
    interrupt = Once(HOLD_COMMITS, lambda: cluster.process.send_signal(signal.SIGTERM))
    cluster.stepped(interrupt, "create", URL, status=1)
    assert checkpoint.held
    deletes = Late(bucket, DELETE_DATA, denied=f"{DELETE_DATA}|{PUT_DATA}")
    backup(cluster, "create", URL, status=1)
    checkpoint.arrive()
    snapshot = create(cluster, bucket)
    deletes.arrive()
    assert_newest(cluster, snapshot)


@any_store
def test_a_run_whose_manifest_stalls_beyond_its_lock_reports_no_success(cluster, bucket, store):
    snapshots = []

    def overtake(request):
        if re.match(PUT_MANIFEST, request.requestline):
            expire_locks(bucket)
            snapshots.extend(create(cluster, bucket, "--full", store) for _ in range(2))
            prune(cluster)

    bucket.fault = overtake
    messages = backup(cluster, "create", URL, store, "--store=tier.timeout.ms=600000", status=1)
    assert "has expired" in messages
    assert_no_garbage(cluster, bucket)
    assert_newest(cluster, snapshots[1])


def test_a_late_put_does_not_revive_an_expired_lock(cluster, bucket):
    locks = []

    def store_in_the_past(request):
        if re.match("PUT .*/locks/", request.requestline):
            locks.append(copy.copy(request))
        expire_locks(bucket)

    def take_over():
        bucket.deny("nothing")
        prune(cluster)
        bucket.serve(locks[-1])

    bucket.fault = store_in_the_past
    assert "has expired" in cluster.stepped(Once(FETCH, take_over), "create", URL, status=1)


@any_store
@pytest.mark.parametrize("pattern", [PUT_DATA, PUT_MANIFEST], ids=["data", "manifest"])
def test_a_late_put_replaces_nothing(cluster, bucket, pattern, store):
    puts = fail_with_late(cluster, bucket, pattern, store)
    add_record(cluster)
    snapshot = create(cluster, bucket, store)
    puts.arrive()
    assert_newest(cluster, snapshot)
    assert_no_garbage(cluster, bucket)


def test_prune_between_two_late_manifests_keeps_the_files_of_both(cluster, bucket):
    second = fail_with_late(cluster, bucket, PUT_MANIFEST, UNCONDITIONAL, "--full")
    third = fail_with_late(cluster, bucket, PUT_MANIFEST, UNCONDITIONAL)
    second.arrive()
    prune(cluster)
    third.arrive()
    assert [row["snapshot"] for row in backup(cluster, "verify", URL)] == [2, 3]
    assert_no_garbage(cluster, bucket)
