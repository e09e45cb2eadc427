"""Tiered topics on disks that are smaller than their logs."""

import os

import pytest
from harness import until
from small_disk import mount_small_disk
from tier_cluster import EARLIEST, EARLIEST_LOCAL, LAST_TIERED, TierCluster, value_of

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

    with OneSmallDisk(build, 3, port) as started:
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
