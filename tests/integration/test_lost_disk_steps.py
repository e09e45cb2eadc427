"""An operator who runs the commands in the steps of `cluster health` recovers from lost disks."""

import json
import re
import shutil
import signal
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from command_line import tool
from harness import capture, comes_to
from members import TOLERATE_STALLS, Members

EMPTY = "is down: it has started with an empty data directory, and waits to rejoin"
RECORDS = [str(i) for i in range(20)]


@pytest.fixture
def cluster(build: str, port: int) -> Iterator[Members]:
    settings = [TOLERATE_STALLS, "shards=1", "offsets.topic.num.partitions=2"]
    with Members(build, 3, port, [*settings, "group.initial.rebalance.delay.ms=0"], dev=False) as c:
        c.call("topic create orders -p 3 -r 3")
        c.call("produce orders", stdin="\n".join(RECORDS).encode())
        c.call("consume orders --group billing --exit")
        c.healthy()
        yield c


def lose_disks(cluster: Members, *nodes: int) -> None:
    cluster.end_all(nodes)
    for node in nodes:
        shutil.rmtree(cluster.path(node, "data"))
        cluster.restart(node)


def next_commands(cluster: Members, *empty: int) -> list[list[str]]:
    """The commands of each step, once health names exactly these brokers as empty."""

    def names_them(report: dict[str, list[str]]) -> bool:
        brokers = [reason for reason in report["reasons"] if reason.startswith("broker")]
        return brokers == [f"broker {node} {EMPTY}" for node in empty]

    report = comes_to(
        lambda: json.loads(tool(cluster, f"cluster health -o json -b {cluster.address(3)}").stdout),
        names_them,
        seconds=20,
    )
    assert not any("Start " in step for step in report["next_steps"])
    return [re.findall("`flotilla (.*?)`", step) for step in report["next_steps"]]


def follow(cluster: Members, expected: list[str], *empty: int) -> None:
    """Checks that the steps are these commands, and runs them."""
    assert next_commands(cluster, *empty) == [[command] for command in expected]
    for command in expected:
        done = tool(cluster, f"{command} --yes")
        assert done.returncode == 0, done.stdout + done.stderr


def check_recovered(cluster: Members) -> None:
    cluster.healthy()
    assert sorted(tool(cluster, "consume orders --exit").stdout.split(), key=int) == RECORDS


def test_one_lost_disk(cluster: Members) -> None:
    lose_disks(cluster, 1)
    comes_to(lambda: next_commands(cluster, 1), lambda steps: steps != [["cluster force-recover"]])
    cluster.end(1, signal.SIGTERM)
    config = cluster.path(1, "server.properties")
    done = capture([cluster.binary, "cluster", "force-recover", "--yes", "--config", config])
    assert done.returncode == 4 and "no metadata to recover" in str(done.stderr), done
    marker = Path(cluster.path(1, "data"), "force-recover")
    marker.write_text("0\n")  # as the command of release 0.6.0 did
    cluster.restart(1)
    follow(cluster, ["node replace-disk 1"], 1)
    assert not marker.exists()
    check_recovered(cluster)


def test_a_broker_that_starts_without_a_majority(cluster: Members) -> None:
    cluster.end_all([1, 2, 3])
    cluster.restart(3)
    health = [cluster.binary, "cluster", "health", "--wait", "1", "-b", cluster.address(3)]
    health += ["--config", cluster.path(3, "server.properties")]
    done = comes_to(lambda: capture(health, text=True), lambda done: "force-recover" in done.stderr)
    assert done.returncode == 1 and "No broker responds" in done.stderr


@pytest.mark.slow
def test_two_lost_disks(cluster: Members) -> None:
    cluster.call("topic create single -p 1 -r 1")
    cluster.call("partition move single --to 1")
    cluster.healthy()
    lose_disks(cluster, 1, 2)
    assert next_commands(cluster, 1, 2) == [["cluster force-recover"]]
    cluster.end(3, signal.SIGTERM)
    config = cluster.path(3, "server.properties")
    done = capture([cluster.binary, "cluster", "force-recover", "--yes", "--config", config])
    assert done.returncode == 0, done.stderr
    cluster.restart(3)
    cluster.wait_ready(3)

    follow(cluster, [f"node replace-disk {node} --lose-data" for node in (1, 2)], 1, 2)
    follow(cluster, ["partition force-recover __consumer_offsets orders", "topic delete single"])
    check_recovered(cluster)


def test_replace_disk_waits_for_the_new_directory(build: str, port: int) -> None:
    """Until its old session expires, a broker that starts again is listed as up."""
    with Members(build, 3, port, [TOLERATE_STALLS, "shards=1"], dev=False) as cluster:
        cluster.wait_voters([1, 2, 3])
        cluster.end(3)
        shutil.rmtree(cluster.path(3, "data"))
        cluster.wait_state(3, "down")
        with ThreadPoolExecutor() as pool:
            replaced = pool.submit(cluster.call, "node replace-disk 3 --yes --wait 120")
            cluster.wait_log(1, "broker.disk.replace=once")
            cluster.restart(3)
            replaced.result()
        assert "joining the cluster" in cluster.log(3)
