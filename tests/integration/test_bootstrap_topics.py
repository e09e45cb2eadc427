"""BOOTSTRAP_TOPICS, and the health check of the image."""

import os
from pathlib import Path

from containers import PEER, Containers
from harness import ROOT, capture, comes_to

HEALTH = os.path.join(ROOT, "deploy/image/root/usr/lib/flotilla/health")


def test_a_topic_that_needs_more_brokers_is_reported_and_blocks_no_other(
    containers: Containers, tmp_path: Path
) -> None:
    variables = {"BOOTSTRAP_TOPICS": "wide:1:2,orders:3", "TMPDIR": str(tmp_path)}

    def start(node: int, **more: str) -> None:
        containers.start(
            node,
            KAFKA_NODE_ID=node,
            KAFKA_LISTENERS=f"PLAINTEXT://{containers.address(node)}",
            KAFKA_ADVERTISED_LISTENERS=f"PLAINTEXT://{containers.address(node)}",
            FLOTILLA_PEER_LISTENER=containers.address(node, PEER),
            FLOTILLA_SEEDS=containers.address(1, PEER),
            **more,
        )
        containers.wait_ready(node)

    def health() -> tuple[int, str]:
        environment = {
            "PATH": os.path.dirname(containers.binary) + os.pathsep + os.environ["PATH"],
            "KAFKA_LOG_DIRS": containers.cluster.path(1, "data"),
            **variables,
        }
        done = capture([HEALTH], env=environment, text=True)
        return done.returncode, done.stdout

    start(1, **variables)
    comes_to(lambda: containers.call(1, "topic list"), lambda out: "orders" in out, 30)
    comes_to(lambda: containers.log(1), lambda log: "warning: topic wide:1:2 of" in log)
    status, reason = comes_to(health, lambda got: "orders" not in got[1])
    assert status == 1
    assert "wide:1:2" in reason
    assert "INVALID_REPLICATION_FACTOR" in reason

    start(2)
    comes_to(health, (0, "healthy\n").__eq__)
    assert "wide" in containers.call(1, "topic list")
