"""Errors and `cluster health` name the cause, and the command that helps."""

import json
import signal
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from command_line import tool
from harness import comes_to
from members import TOLERATE_STALLS, Members

Start = Callable[..., Members]


def steps(cluster: Members, node: int) -> str:
    done = tool(cluster, f"cluster health -o json -b {cluster.address(node)}")
    return "\n".join(json.loads(done.stdout)["next_steps"])


def test_an_unreachable_advertised_address_is_named(start_cluster: Start, port: int) -> None:
    cluster = start_cluster(1, "offsets.topic.replication.factor=1")
    cluster.call("topic create orders")
    assert steps(cluster, 1) == ""
    closed = f"127.0.0.1:{port + 30}"
    cluster.end(1, signal.SIGTERM)
    cluster.restart(1, f"advertised.listeners=PLAINTEXT://{closed}")
    comes_to(lambda: tool(cluster, "node list").stdout, lambda out: str(port + 30) in out)
    statuses = {
        "produce orders": 124,
        "consume orders --exit": 124,
        "group describe billing": 124,
        "group list": 5,
        "config get --node 1": 1,
        "tier status": 1,
    }
    with ThreadPoolExecutor(len(statuses)) as pool:
        results = pool.map(lambda line: tool(cluster, f"{line} --wait 2", "x\n"), statuses)
    for (line, status), done in zip(statuses.items(), results, strict=True):
        assert done.returncode == status, line
        assert done.stderr.count(f"Broker 1 advertises {closed}") == 1, done.stderr
        assert "advertised.listeners" in done.stderr
        assert "majority" not in done.stderr
    assert "advertised.listeners" in steps(cluster, 1)


def test_each_outage_has_a_next_step(start_cluster: Start) -> None:
    cluster = start_cluster(3, TOLERATE_STALLS)
    cluster.call("topic create orders -p 3 -r 3")
    cluster.call("topic create single -p 3 -r 1")
    survivor = f"-b {cluster.address(1)}"

    cluster.end(3, signal.SIGTERM)
    found = comes_to(lambda: steps(cluster, 1), lambda text: "node replace-disk 3`" in text)
    assert "`flotilla partition force-recover single --dry-run`" in found
    assert "--lose-data" in found
    assert "--until-healthy" in found
    assert "cluster force-recover" not in found

    cluster.end(2)
    found = comes_to(lambda: steps(cluster, 1), lambda text: "cluster force-recover" in text)
    assert "advertised.listeners" not in found
    with ThreadPoolExecutor() as pool:
        health, replace, produce = pool.map(
            lambda line: tool(cluster, f"{line} {survivor}", "x\n"),
            ["cluster health", "node replace-disk 2 --yes", "produce orders --wait 2"],
        )
    assert health.stdout.endswith(f"next step: {found}\n")
    assert replace.returncode == 4
    assert "`flotilla cluster force-recover`" in replace.stderr
    assert "Retry" not in replace.stderr
    assert produce.returncode == 124
    assert "advertised.listeners" not in produce.stderr
