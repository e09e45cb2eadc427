"""The clusters of the backup tests."""

import pytest
from backup_cluster import SteppedCluster, producer, write
from folder_bucket import FolderBucket
from members import TOLERATE_STALLS, Members
from wire_client import wait_for_preferred_leaders

SETTINGS = [
    "log.retention.check.interval.ms=100",
    "auto.create.topics.enable=false",
    "shards=2",
    TOLERATE_STALLS,
]


@pytest.fixture(scope="module")
def shared_cluster(build, first_port):
    with SteppedCluster(build, first_port + 100, SETTINGS) as started:
        producer(started, "creates-the-coordinators")
        yield started


@pytest.fixture
def cluster(shared_cluster):
    """Three running brokers without topics."""
    yield shared_cluster
    for node in shared_cluster.ports:
        if not shared_cluster.pid(node):
            assert shared_cluster.started_by_hand[node].returncode == -9, shared_cluster.log(node)
            shared_cluster.restart(node)
            shared_cluster.healthy()
            wait_for_preferred_leaders(shared_cluster)
    if names := [topic["topic"] for topic in shared_cluster.ask("topic list")]:
        shared_cluster.call("topic delete --yes " + " ".join(names))


@pytest.fixture
def new_cluster(build, port):
    """new_cluster(n, "key=value", ...) starts an empty cluster."""
    clusters = []

    def start(n, *settings):
        offsets = [f"offsets.topic.replication.factor={n}", "offsets.topic.num.partitions=4"]
        clusters.append(Members(build, n, port + 10 * len(clusters), [*offsets, *settings]))
        clusters[-1].start()
        return clusters[-1]

    yield start
    for each in clusters:
        each.close(failed=True)


@pytest.fixture
def bucket(tmp_path, monkeypatch, cluster):
    cluster.call("topic create orders -p 2")
    write(producer(cluster), "orders", [(None, b"first")] * 5)
    with FolderBucket(tmp_path) as server:
        for name, value in server.environment.items():
            monkeypatch.setenv(name, value)
        yield server
