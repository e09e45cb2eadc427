"""Replication factor 2 tolerates no failure, and every way to get it says so."""

import json

from command_line import tool
from members import TOLERATE_STALLS

WARNING = "two replicas tolerate no failure"


def warns(cluster, line):
    done = tool(cluster, line)
    assert done.returncode == 0, done.stderr
    return WARNING in done.stderr


def test_every_way_to_two_replicas_warns_and_succeeds(start_cluster):
    cluster = start_cluster(3, "default.replication.factor=2", TOLERATE_STALLS)
    with open(cluster.path(1, "broker.log")) as log:
        assert "default.replication.factor is 2" in log.read()

    assert not warns(cluster, "topic create safe -p 1 -r 3")
    cluster.healthy()
    assert not warns(cluster, "cluster health")
    assert not warns(cluster, "node drain 3 --dry-run")
    assert warns(cluster, "partition move safe --factor 2 --dry-run")
    assert warns(cluster, "partition move safe --to 1,2 --dry-run")
    assert not warns(cluster, "partition move safe --to 3,2,1 --dry-run")

    assert warns(cluster, "topic create fragile -p 3")
    cluster.healthy()
    assert warns(cluster, "cluster health")
    health = json.loads(tool(cluster, "cluster health -o json").stdout)
    assert health["healthy"]
    assert "fragile/0 and 2 more partitions" in health["warnings"][0]
    assert warns(cluster, "node drain 3")

    cluster.call("topic delete fragile --yes")
    cluster.end(1)
    cluster.wait_state(1, "down")
    assert "leaves safe/0 without a majority" in tool(cluster, "node drain 2 --dry-run").stderr
