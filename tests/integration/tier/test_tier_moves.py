"""A history that is only in the store stays readable while its replicas move."""

from pathlib import Path

import pytest
from backup_cluster import backup
from harness import comes_to, until
from tier_cluster import LAST_TIERED, value_of
from wire_client import WireClient

RECORDS = {number: value_of(number) for number in range(300)}


def fill(cluster):
    cluster.create_tiered("events")
    cluster.write("events", RECORDS)
    cluster.wait_remote("events", len(RECORDS))


def test_history_survives_a_reassignment_and_an_undelete(tier_cluster):
    cluster = tier_cluster(3, "topic.delete.grace.ms=3600000")
    fill(cluster)
    cluster.call("partition move events --to 1")
    cluster.call("partition move events --to 2,3")
    cluster.kill(1)
    assert cluster.read("events") == RECORDS
    cluster.call("topic delete events --yes")
    cluster.call("topic undelete events --as back")
    assert cluster.read("back") == RECORDS


def test_a_replica_without_segments_stays_in_its_chosen_directory(tier_cluster, tmp_path):
    first, second = tmp_path / "first", tmp_path / "second"
    cluster = tier_cluster(1, f"log.dirs={first},{second}")
    fill(cluster)

    def directories():
        results = WireClient(cluster).request("describe_log_dirs", 2, topics=None)["results"]
        names = {Path(each["log_dir"]): [t["name"] for t in each["topics"]] for each in results}
        return [path for path in names if "events" in names[path]]

    move = {"path": str(second), "topics": [{"name": "events", "partitions": [0]}]}
    assert directories() == [first]
    until(lambda: not list(first.glob("partitions/events-*/*.log")), cluster.logs)
    WireClient(cluster).request("alter_replica_log_dirs", 2, dirs=[move])
    comes_to(directories, lambda paths: paths == [second])
    cluster.kill(1)
    cluster.restart(1)
    cluster.wait_all()
    assert cluster.read("events") == RECORDS
    assert directories() == [second]


@pytest.mark.slow
def test_an_idle_partition_is_restored_after_a_crash_that_follows_an_upload(tier_cluster, tmp_path):
    lost = tier_cluster(1)
    lost.create_tiered("events", "remote.storage.enable=false")
    lost.write("events", RECORDS)
    lost.call("config set -t events remote.storage.enable=true")
    until(lost.objects, lost.logs)
    lost.kill(1)
    lost.restart(1)
    until(lambda: lost.offset("events", LAST_TIERED) == len(RECORDS) - 1, lost.logs)
    backup(lost, "create", tmp_path, "--tier")
    lost.kill(1)
    target = tier_cluster(1, f"tier.url=file://{lost.bucket}")
    backup(target, "restore", tmp_path, "--attach")
    assert target.read("events") == RECORDS
