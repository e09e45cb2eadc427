"""A producer that outlives a restore must not share its id with a new producer."""

import shutil

import pytest
from backup_cluster import backup, producer, read, write


@pytest.mark.parametrize("source", ["volume", "backup"])
def test_no_record_is_dropped_as_a_duplicate(new_cluster, tmp_path, source):
    cluster = new_cluster(1)
    data = cluster.path(1, "data")
    for topic in ("before", "after"):
        cluster.call(f"topic create {topic} -p 1")
    backup(cluster, "create", tmp_path / "backup")
    cluster.stop()
    shutil.copytree(data, tmp_path / "volume")
    cluster.start()
    survivor = producer(cluster)
    write(survivor, "before", [("key", "lost with the cluster")])

    cluster.stop()
    shutil.rmtree(data)
    if source == "volume":
        shutil.move(tmp_path / "volume", data)
    cluster.start()
    if source == "backup":
        backup(cluster, "restore", tmp_path / "backup")

    write(producer(cluster), "after", [("key", "new")])
    write(survivor, "after", [("key", "survivor")])
    assert [record[1] for record in read(cluster, "after").values()] == [b"new", b"survivor"]
