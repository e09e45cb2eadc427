"""Saved files outlive every operation that removes the directory they are in."""

import json
import signal
from pathlib import Path

from harness import comes_to, run, until
from launcher import Cluster
from members import TOLERATE_STALLS
from wire_client import WireClient

FAST = "settle.interval.ms=100", TOLERATE_STALLS
FILES = {"00000000000000000000.log.saved": "saved",
         "00000000000000000000.log.0000abcd.saved": "foreign"}


def replica_with_saved_files(cluster, topic, data):
    cluster.call(f"produce {topic}", stdin=b"a\n")
    pattern = f"partitions/{topic}-0.*/*.log"
    directory = comes_to(lambda: list(data.glob(pattern)), bool)[0].parent
    for name in FILES:
        (directory / name).write_text(name)
    return directory


def kept(cluster, data):
    """The reasons by file name, of files that still have their contents."""
    rows = json.loads(run([cluster.binary, "log", "kept", data, "-o", "json"]))
    return {Path(row["path"]).read_text(): row["reason"] for row in rows}


def await_removal(cluster, directory):
    """Checks that only the saved files remain."""
    until(lambda: not directory.exists(), cluster.logs)
    left = directory.parent.glob(directory.name + "*/*")
    assert {file.name for file in left} == set(FILES)


def test_moves_and_deletions(start_cluster):
    cluster = start_cluster(3, *FAST)
    data = Path(cluster.path(3, "data"))
    replicas = {}
    for topic in "moved", "deleted", "orphaned", "drained":
        cluster.call(f"topic create {topic} -p 1 -r 1")
        cluster.call(f"partition move {topic} --to 3 --wait 100")
        replicas[topic] = replica_with_saved_files(cluster, topic, data)

    (replicas["moved"] / "notes/more").mkdir(parents=True)
    cluster.call("partition move moved --to 1 --wait 100")
    await_removal(cluster, replicas["moved"])
    assert kept(cluster, data) == FILES
    until(lambda: f"are now in {replicas['moved']}.kept" in cluster.log(3), cluster.logs)

    cluster.call("topic delete deleted --now --yes")
    await_removal(cluster, replicas["deleted"])

    cluster.end(3, signal.SIGTERM)
    cluster.call("topic delete orphaned --now --yes")
    cluster.restart(3)
    cluster.wait_all()
    await_removal(cluster, replicas["orphaned"])

    cluster.call("node drain 3 --data --wait 100")
    for directory in replicas.values():
        await_removal(cluster, directory)


def test_a_move_between_directories_and_a_new_shard_count(build, port, tmp_path):
    first, second = tmp_path / "first", tmp_path / "second"
    settings = *FAST, f"log.dirs={first},{second}", "shards=1"
    with Cluster(build, 1, port, settings, dev=False) as cluster:
        cluster.call("topic create events -p 1")
        directory = replica_with_saved_files(cluster, "events", first)
        move = {"path": str(second), "topics": [{"name": "events", "partitions": [0]}]}
        WireClient(cluster).request("alter_replica_log_dirs", 2, dirs=[move])
        until(lambda: not directory.exists(), cluster.logs)
        assert (kept(cluster, first), kept(cluster, second)) == ({}, FILES)

        cluster.end(1, signal.SIGTERM)
        (first / "shard-0/wal-1.log.saved").write_text("wal")
        cluster.restart(1, "shards=2")
        cluster.wait_all()
        assert not (first / "shard-0").exists()
        assert kept(cluster, first) == {"wal": "replaced"}
        assert cluster.call("consume events -e") == b"a\n"
