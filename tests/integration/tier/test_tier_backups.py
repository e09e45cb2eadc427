"""Backups of tiered topics: full copies, and snapshots that refer to the tiered objects."""

import os

import pytest
from backup_cluster import TIMEOUT, backup, bounds, commit, committed, producer, read, start, write
from command_line import tool
from folder_bucket import FolderBucket
from harness import until
from members import TOLERATE_STALLS, Members
from s3_servers import MockServer, s3_error
from suite_wire import crc32c
from tier_cluster import LAST_TIERED, LATEST, value_of

ONE_BROKER = [
    "transaction.state.log.num.partitions=1",
    "transaction.state.log.replication.factor=1",
    "transaction.state.log.min.isr=1",
]


def fill(cluster, numbers):
    cluster.write("orders", numbers)
    cluster.wait_remote("orders", cluster.offset("orders", LATEST))


def first_object(cluster):
    objects = [path for path in cluster.objects() if path.suffix == ".log"]
    return min(objects, key=lambda path: int(path.name.split("-")[0]))


def object_at(cluster, offset):
    """The one object that has this offset."""
    objects = [path for path in cluster.objects() if path.suffix == ".log"]
    (path,) = (p for p in objects if offset in range(*map(int, p.name.split("-")[:2])))
    return path


def flip_bit(path):
    data = bytearray(path.read_bytes())
    data[100] ^= 1
    path.write_bytes(data)


def prune(cluster, folder, keep, *words, status=0):
    return backup(cluster, "prune", folder, "--keep", keep, "--yes", *words, status=status)


def restore(cluster, folder, name, *words, status=0):
    return backup(cluster, "restore", folder, "-t", "orders", "--as", name, *words, status=status)


def test_both_kinds_restore_the_committed_records_without_a_store(
    tier_cluster, build, port, tmp_path
):
    source = tier_cluster(1, *ONE_BROKER)
    source.create_tiered("orders", partitions=2)
    client = producer(source, "payments", **{"batch.size": 16384})
    for end in (client.abort_transaction, client.commit_transaction) * 2:
        client.begin_transaction()
        write(client, "orders", [(None, value_of(n)) for n in range(150)])
        end(TIMEOUT)
    fill(source, range(2500))
    source.wait_page()
    # An open transaction stops the uploads, so the records after it are only on the broker.
    client.begin_transaction()
    write(client, "orders", [(None, b"open")])
    source.write("orders", range(10))
    commit(source, "readers", "orders", 77)
    snapshots = f"file://{source.bucket}/snapshots"
    (source.bucket / "snapshots").mkdir()
    small = backup(source, "create", snapshots, "--tier")
    full = backup(source, "create", tmp_path / "full")
    assert small["copied_bytes"] < 20_000 < 2_800_000 < full["copied_bytes"] < small["tiered_bytes"]
    expected_bounds = [(0, source.offset("orders", LATEST)), (0, 0)]
    client.abort_transaction(TIMEOUT)
    fill(source, range(1))
    expected = {at: r for at, r in read(source, "orders").items() if at[1] < expected_bounds[0][1]}
    assert len(expected) == 2810
    source.kill(1)

    settings = [
        TOLERATE_STALLS,
        "offsets.topic.num.partitions=1",
        "offsets.topic.replication.factor=1",
    ]
    with Members(build, 1, port + 50, settings) as target:
        for name, folder in ("small", snapshots), ("full", tmp_path / "full"):
            backup(target, "verify", folder)
            restore(target, folder, name)
            assert read(target, name) == expected
            assert bounds(target, name) == expected_bounds
            assert committed(target, "readers", name).offset == 77


@pytest.mark.slow
def test_the_kinds_alternate_in_one_backup_and_restored_topics_are_tiered(tier_cluster, tmp_path):
    cluster = tier_cluster(3)
    cluster.create_tiered("orders")
    expected = []
    for options in ([], ["--tier"], ["--tier"], []):
        fill(cluster, range(100))
        cluster.write("orders", range(5))
        assert (backup(cluster, "create", tmp_path, *options)["tiered_bytes"] > 0) == bool(options)
        expected.append(read(cluster, "orders"))
    versions = [path.read_bytes()[9] for path in sorted(tmp_path.glob("snapshots/*"))]
    assert versions == [1, 2, 2, 1]
    for number, records in enumerate(expected, 1):
        restore(cluster, tmp_path, f"copy{number}", "--snapshot", number)
        cluster.wait_remote(f"copy{number}", len(records))
        assert read(cluster, f"copy{number}") == records


def test_missing_or_corrupt_objects_are_never_skipped_silently(tier_cluster, tmp_path):
    cluster = tier_cluster(1)
    cluster.create_tiered("orders")
    fill(cluster, range(200))
    folder, moved = tmp_path / "backup", tmp_path / "moved"
    backup(cluster, "create", folder)
    backup(cluster, "create", folder, "--tier")
    for source in cluster.objects():
        copy = moved / source.relative_to(cluster.bucket)
        copy.parent.mkdir(parents=True, exist_ok=True)
        copy.write_bytes(source.read_bytes())
    store = "--store", f"tier.url=file://{moved}"
    path = moved / first_object(cluster).relative_to(cluster.bucket)
    end = int(path.name.split("-")[1])

    path.write_bytes(path.read_bytes().replace(value_of(0), value_of(1)))
    named = f"{path.name} (orders/0, offsets 0 to {end - 1}): it is corrupt"
    assert named in backup(cluster, "verify", folder, *store, status=1)
    assert named in backup(cluster, "prune", folder, "--keep", 1, "--yes", *store, status=1)
    assert named in restore(cluster, folder, "resumed", *store, status=1)
    restore(cluster, folder, "resumed")
    assert read(cluster, "resumed") == read(cluster, "orders")

    path.unlink()
    named = f"orders/0: the offsets 0 to {end - 1} are missing"
    assert named in backup(cluster, "verify", folder, *store, status=1)
    assert named in backup(cluster, "prune", folder, "--keep", 1, "--yes", *store, status=1)
    assert len(backup(cluster, "list", folder)) == 2
    assert named in restore(cluster, folder, "rest", *store, status=4)
    restore(cluster, folder, "rest", "--skip-missing", *store)
    assert cluster.read("rest") == {n: value_of(n) for n in range(end, 200)}
    assert bounds(cluster, "rest") == [(end, 200)]
    backup(cluster, "prune", folder, "--keep", 1, "--yes")
    assert len(backup(cluster, "list", folder)) == 1


def snapshot_with_a_tail(cluster, folder, numbers):
    """Takes a --tier snapshot that copies these records, and lets the broker upload them."""
    client = producer(cluster, "blocker")
    client.begin_transaction()
    write(client, "orders", [(None, b"stops the uploads")])
    cluster.write("orders", numbers)
    backup(cluster, "create", folder, "--tier")
    client.abort_transaction(TIMEOUT)
    fill(cluster, range(200))


def test_prune_reads_only_the_objects_that_replace_copied_records(tier_cluster, tmp_path):
    cluster = tier_cluster(1, *ONE_BROKER)
    cluster.create_tiered("orders")
    fill(cluster, range(200))
    snapshot_with_a_tail(cluster, tmp_path, range(10))
    fill(cluster, range(1500))
    cluster.wait_page()
    for _ in range(2):
        backup(cluster, "create", tmp_path, "--tier")
    cluster.kill(1)
    replacement = object_at(cluster, 205)
    flip_bit(replacement)
    for keep in (1, 2):
        assert replacement.name in prune(cluster, tmp_path, keep, status=1)
    assert len(backup(cluster, "list", tmp_path)) == 3

    # No snapshot has another copy of these objects, so prune does not read them.
    flip_bit(replacement)
    for offset in (0, 1800):
        flip_bit(object_at(cluster, offset))
    for keep in (2, 1):
        prune(cluster, tmp_path, keep)
        assert len(backup(cluster, "list", tmp_path)) == keep


def test_prune_protects_a_deleted_topic_until_its_objects_are_gone(tier_cluster, tmp_path):
    cluster = tier_cluster(1, *ONE_BROKER)
    cluster.create_tiered("orders")
    snapshot_with_a_tail(cluster, tmp_path, range(10))
    backup(cluster, "create", tmp_path, "--tier")
    cluster.call("topic delete orders --yes")
    backup(cluster, "create", tmp_path, "--tier")
    path = object_at(cluster, 5)
    flip_bit(path)
    assert path.name in prune(cluster, tmp_path, 2, status=1)
    path.unlink()
    prune(cluster, tmp_path, 2)


def test_prune_reads_an_object_that_was_uploaded_again(tier_cluster, tmp_path):
    cluster = tier_cluster(1)
    cluster.create_tiered("orders", "local.retention.ms=-2")

    def is_uploaded():
        return cluster.offset("orders", LAST_TIERED) == 19

    cluster.write("orders", range(20))
    until(is_uploaded, cluster.logs)
    backup(cluster, "create", tmp_path, "--tier")
    lost = first_object(cluster)
    data = lost.read_bytes()
    lost.unlink()
    tool(cluster, "tier verify")
    until(lambda: any(int(p.name.split("-")[0]) == 0 for p in cluster.objects()), cluster.logs)
    until(is_uploaded, cluster.logs)
    backup(cluster, "create", tmp_path, "--tier")
    cluster.kill(1)
    replacement = object_at(cluster, 0)
    lost.write_bytes(data)
    flip_bit(replacement)
    assert replacement.name in prune(cluster, tmp_path, 1, status=1)
    flip_bit(replacement)
    prune(cluster, tmp_path, 1)


@pytest.mark.parametrize("options", [[], ["--tier"]])
def test_prune_deletes_a_corrupt_manifest_without_an_error(tier_cluster, tmp_path, options):
    cluster = tier_cluster(1)
    cluster.create_tiered("orders")
    fill(cluster, range(200))
    for _ in range(2):
        backup(cluster, "create", tmp_path, *options)
    oldest = min(tmp_path.glob("snapshots/*"))
    flip_bit(oldest)
    process = start(cluster, "prune", tmp_path, "--keep", 1, "--yes")
    _, messages = process.communicate(timeout=TIMEOUT)
    assert (process.returncode, messages, oldest.exists()) == (0, "", False)


@pytest.fixture
def stopped(tier_cluster, tmp_path):
    """A cluster with a snapshot whose restore stops at the corrupt object of offset 299."""
    cluster = tier_cluster(1)
    cluster.create_tiered("orders")
    fill(cluster, range(300))
    backup(cluster, "create", tmp_path, "--tier")
    flip_bit(object_at(cluster, 299))
    return cluster


@pytest.mark.parametrize("options", [[], ["--skip-missing"]])
def test_a_resumed_restore_keeps_records_whose_objects_have_expired(stopped, tmp_path, options):
    first, last = object_at(stopped, 0), object_at(stopped, 299)  # before the copy adds its own
    assert "it is corrupt" in restore(stopped, tmp_path, "copy", *options, status=1)
    flip_bit(last)
    first.unlink()
    restore(stopped, tmp_path, "copy", *options)
    assert stopped.read("copy") == {n: value_of(n) for n in range(300)}


def test_a_download_that_is_resumed_with_attach_keeps_its_records(stopped, tier_cluster, tmp_path):
    first, last = object_at(stopped, 0), object_at(stopped, 299)  # before the copy adds its own
    stopped.kill(1)
    target = tier_cluster(1, f"tier.url=file://{stopped.bucket}")
    assert "it is corrupt" in restore(target, tmp_path, "copy", status=1)
    flip_bit(last)
    first.unlink()
    restore(target, tmp_path, "copy", "--attach", "--skip-missing")
    assert bounds(target, "copy") == [(0, 300)]
    assert target.read("copy") == {n: value_of(n) for n in range(300)}


def test_a_resumed_restore_reports_the_records_that_an_earlier_run_skipped(stopped, tmp_path):
    path = object_at(stopped, 0)
    data, end = path.read_bytes(), int(path.name.split("-")[1])
    last = object_at(stopped, 299)
    path.unlink()
    assert "it is corrupt" in restore(stopped, tmp_path, "copy", "--skip-missing", status=1)
    flip_bit(last)
    path.write_bytes(data)
    named = f"skipped the offsets 0 to {end - 1} of copy/0"
    assert named in restore(stopped, tmp_path, "copy", status=4)
    result = restore(stopped, tmp_path, "copy", "--skip-missing")
    assert result["topics"][0]["records"] == 300 - end
    assert stopped.read("copy") == {n: value_of(n) for n in range(end, 300)}


def test_the_tier_may_have_another_region_or_server_than_the_snapshots(tier_cluster, tmp_path):
    def require_region(request):
        if "/eu-west-1/" not in request.headers["Authorization"]:
            return s3_error(400, "AuthorizationHeaderMalformed", "<Region>eu-west-1</Region>")
        return None

    with FolderBucket(tmp_path) as bucket:
        bucket.fault = require_region
        cluster = tier_cluster(1, *bucket.settings, "tier.s3.region=eu-west-1")
        cluster.create_tiered("orders")
        fill(cluster, range(100))
        folder = tmp_path / "backup"
        backup(cluster, "create", folder, "--tier")
        elsewhere = [f"--store={each}" for each in bucket.settings[1:]]
        elsewhere.append("--store=tier.s3.region=eu-north-1")
        backup(cluster, "verify", folder, *elsewhere)
        restore(cluster, folder, "copy", *elsewhere)
        assert read(cluster, "copy") == read(cluster, "orders")

        with MockServer(lambda _: s3_error(404, "NoSuchBucket")) as other:
            elsewhere.append(f"--store=tier.s3.endpoint={other.endpoint}")
            assert "--tier-store" in backup(cluster, "verify", folder, *elsewhere, status=1)
            elsewhere.append(f"--tier-store=tier.s3.endpoint={bucket.endpoint}")
            backup(cluster, "verify", folder, *elsewhere)


def forget_endpoint(manifest, endpoint):
    """Removes the manifest's only tagged field."""
    field = bytes([1, 2, len(endpoint) + 1, len(endpoint) + 1]) + endpoint.encode()
    data = manifest.read_bytes()[:-4]
    assert data.endswith(field)
    data = data.removesuffix(field) + b"\0"
    manifest.write_bytes(data + crc32c(data).to_bytes(4, "big"))


def test_a_snapshot_of_another_server_needs_its_endpoint(tier_cluster, tmp_path, monkeypatch):
    # Without credentials, the commands cannot send a request to any server.
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    with FolderBucket(tmp_path) as bucket:
        cluster = tier_cluster(1, *bucket.settings)
        cluster.create_tiered("orders")
        cluster.call("topic create plain")
        folder = tmp_path / "backup"
        backup(cluster, "create", tmp_path / "empty", "--tier")
        fill(cluster, range(10))
        backup(cluster, "create", folder, "--tier")
        backup(cluster, "verify", tmp_path / "empty")
        backup(cluster, "restore", folder, "-t", "plain", "--as", "needs-no-store")
        advice = f"not in Amazon S3. Add --tier-store tier.s3.endpoint={bucket.endpoint}"
        assert advice in backup(cluster, "verify", folder, status=1)
        assert advice in restore(cluster, folder, "copy", status=1)

    # Release 0.4.0 recorded no endpoint. This proxy gets all requests, and forwards none.
    forget_endpoint(*folder.glob("snapshots/*.manifest"), bucket.endpoint)
    hosts = []

    def deny(request):
        hosts.append(request.path)
        return 403, {}, b""

    with MockServer(deny) as proxy:
        for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
            monkeypatch.delenv(name)
        monkeypatch.setenv("https_proxy", proxy.endpoint)
        monkeypatch.setenv("AWS_REGION", "us-east-1")
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", "minioadmin")
        message = backup(cluster, "verify", folder, "--wait", 1, status=1)
        assert not hosts and "Add --tier-store tier.s3.endpoint=URL" in message
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", "AKIATEST")
        assert "Amazon S3 is assumed" in backup(cluster, "verify", folder, "--wait", 1, status=1)
        assert set(hosts) == {"flotilla.s3.us-east-1.amazonaws.com:443"}
