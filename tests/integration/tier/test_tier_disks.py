"""Tiered topics on disks that are smaller than their logs."""

import os

import pytest
from backup_cluster import producer
from harness import until
from small_disk import mount_small_disk
from tier_cluster import EARLIEST, EARLIEST_LOCAL, LAST_TIERED, LATEST, TierCluster, value_of

KEEP_LOCAL = "local.retention.ms=-2", "segment.bytes=1073741824"


@pytest.fixture
def small_disk(tmp_path):
    """The disk of broker 1, with 100 MiB."""
    with mount_small_disk(tmp_path / "1", 100) as disk:
        yield disk


@pytest.fixture
def cluster(small_disk, build, port):
    class OneSmallDisk(TierCluster):
        def settings(self, node):
            return super().settings(node) | {"log.dirs": small_disk.parent / str(node)}

    # A new WAL file of the default size would fill the rest of this disk at once.
    with OneSmallDisk(build, 3, port, ["wal.file.bytes=4194304"]) as started:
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
