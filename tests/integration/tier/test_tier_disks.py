"""Tiered topics on disks that are smaller than their logs."""

import os
import threading

import pytest
from backup_cluster import producer
from harness import until
from s3_servers import MinIO, Proxy, s3_error
from small_disk import mount_small_disk
from tier_cluster import EARLIEST, EARLIEST_LOCAL, LAST_TIERED, LATEST, TierCluster, value_of

KEEP_LOCAL = "local.retention.ms=-2", "segment.bytes=1073741824"


@pytest.fixture
def small_disk(tmp_path):
    """The disk of broker 1, with 100 MiB."""
    with mount_small_disk(tmp_path / "1", 100) as disk:
        yield disk


def cluster_with(small_disk, build, port, *settings):
    class OneSmallDisk(TierCluster):
        def settings(self, node):
            return super().settings(node) | {"log.dirs": small_disk.parent / str(node)}

    return OneSmallDisk(build, 3, port, settings)


@pytest.fixture
def cluster(small_disk, build, port):
    with cluster_with(small_disk, build, port) as started:
        yield started


@pytest.mark.slow
def test_a_log_outgrows_its_disk_without_local_retention(small_disk, tier_cluster):
    cluster = tier_cluster(1, f"log.dirs={small_disk}", "tier.object.bytes=2097152")
    cluster.create_tiered("t", *KEEP_LOCAL)
    for first in range(0, 200_000, 20_000):
        cluster.write("t", range(first, first + 20_000))
    assert cluster.read("t") == {number: value_of(number) for number in range(200_000)}


@pytest.mark.slow
def test_a_tight_disk_of_a_follower_frees_tiered_records(small_disk, cluster):
    cluster.create_tiered("t", *KEEP_LOCAL, partitions=3)
    for partition in range(3):
        cluster.write("t", range(100), partition)
    until(lambda: all(cluster.offset("t", LAST_TIERED, p) == 99 for p in range(3)), cluster.logs)
    assert [cluster.offset("t", EARLIEST_LOCAL, p) for p in range(3)] == [0, 0, 0]

    space = os.statvfs(small_disk)
    (small_disk / "filler").write_bytes(bytes(space.f_bavail * space.f_frsize - 16 * 2**20))
    for partition in range(3):
        cluster.wait_remote("t", 100, partition)
        assert cluster.offset("t", EARLIEST, partition) == 0
    until(lambda: not list(small_disk.glob("partitions/t-*/*.log")), cluster.logs)
    assert cluster.read("t") == {number: value_of(number) for number in range(100)}


@pytest.mark.slow
def test_the_last_megabyte_suffices_to_free_tiered_records(tmp_path, tier_cluster):
    """Other files have taken the rest of the disk, including the broker's released reserve."""
    with mount_small_disk(tmp_path / "1", 400) as disk:
        cluster = tier_cluster(1, f"log.dirs={disk}", "shards=1", "wal.file.bytes=4194304")
        cluster.create_tiered("t", *KEEP_LOCAL)
        cluster.write("t", range(10_000))  # so that the WAL has made its files
        until(lambda: cluster.offset("t", LAST_TIERED) == 9999, cluster.logs)
        cluster.end(1)
        assert list(disk.glob("partitions/t-*/*.log"))
        (disk / "kept-space").unlink(missing_ok=True)
        space = os.statvfs(disk)
        (disk / "filler").write_bytes(bytes(space.f_bavail * space.f_frsize - 2**20))
        cluster.restart(1)
        try:
            until(lambda: not list(disk.glob("partitions/t-*/*.log")), cluster.logs, 30)
        finally:
            cluster.end(1)


@pytest.mark.slow
def test_writes_resume_after_an_outage_has_filled_a_follower_of_the_majority(cluster):
    cluster.create_tiered("t", *KEEP_LOCAL)
    cluster.call("node drain 1")
    cluster.write("t", range(100))
    until(lambda: cluster.offset("t", LAST_TIERED) == 99, cluster.logs)
    away = cluster.bucket.rename(cluster.bucket.with_name("away"))
    cluster.end(3)
    client = producer(cluster, **{"message.timeout.ms": 0})
    for _ in range(1200):
        client.produce("t", bytes(100_000))
    cluster.wait_log(1, "the disk is full")
    while client.poll(2):
        pass
    away.rename(cluster.bucket)
    left = client.flush(120)
    client.purge()
    assert left == 0
    assert cluster.offset("t", LATEST) == 1300


@pytest.mark.slow
def test_a_follower_that_an_outage_has_filled_catches_up_under_writes(build, port, tmp_path):
    """Uploads take longer than flushes, so the leader's log always has local records."""
    with (
        mount_small_disk(tmp_path / "1", 400) as disk,
        MinIO(port + 20) as server,
        Proxy(server, delay=0.3) as store,
        cluster_with(disk, build, port, *store.settings, "tier.object.bytes=67108864") as cluster,
    ):
        cluster.create_tiered("t", *KEEP_LOCAL)
        cluster.call("node drain 1")
        store.fault = lambda _: s3_error(503, "SlowDown")
        client = producer(cluster, **{"message.timeout.ms": 0})

        def send(count):
            for _ in range(count):
                client.produce("t", bytes(100_000))
            assert client.flush(120) == 0

        def is_in_sync():
            return 1 in cluster.partitions("t")[0]["in_sync"]

        def write_steadily():
            while not stop.wait(0.02):
                client.produce("t", bytes(20_000))

        for _ in range(58):  # the last of the leader's segments gets about 40 MB
            send(100)
        until(lambda: not is_in_sync(), cluster.logs)
        stop = threading.Event()
        writer = threading.Thread(target=write_steadily)
        writer.start()
        try:
            store.fault = lambda _: None
            until(is_in_sync, cluster.logs, 90, 1)
        finally:
            stop.set()
            writer.join()
        cluster.end(3)
        send(100)
