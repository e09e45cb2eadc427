"""BOOTSTRAP_TOPICS, and the health check of the image."""

import os
from pathlib import Path

from containers import PEER, Containers
from harness import ROOT, capture, comes_to

HEALTH = os.path.join(ROOT, "deploy/image/root/usr/lib/flotilla/health")


def check_health(containers: Containers, variables: dict[str, str]) -> tuple[int, str]:
    environment = {
        "PATH": os.path.dirname(containers.binary) + os.pathsep + os.environ["PATH"],
        "KAFKA_LOG_DIRS": containers.cluster.path(1, "data"),
        **variables,
    }
    done = capture([HEALTH], env=environment, text=True)
    return done.returncode, done.stdout


def start_alone(containers: Containers, protocol: str, variables: dict[str, str]) -> None:
    containers.start(
        1,
        KAFKA_ADVERTISED_LISTENERS=f"{protocol}://{containers.address(1)}",
        FLOTILLA_PEER_LISTENER=containers.address(1, PEER),
        **variables,
    )
    comes_to(lambda: check_health(containers, {}), (0, "healthy\n").__eq__)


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
        return check_health(containers, variables)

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


def test_a_secured_listener_needs_properties_but_blocks_no_restart(
    containers: Containers, tmp_path: Path
) -> None:
    (tmp_path / "users").write_text("admin=a-long-password\n")
    properties = tmp_path / "admin.properties"
    properties.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
        "sasl.username=admin\nsasl.password=a-long-password\n"
    )
    variables = {
        "TMPDIR": str(tmp_path),
        "FLOTILLA_SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512",
        "FLOTILLA_BOOTSTRAP_USERS_FILE": str(tmp_path / "users"),
    }
    start_alone(containers, "SASL_PLAINTEXT", variables)
    containers.stop(1)

    variables["BOOTSTRAP_TOPICS"] = "orders"
    start_alone(containers, "SASL_PLAINTEXT", variables)
    assert check_health(containers, variables) == (0, "healthy\n")
    comes_to(lambda: containers.log(1), lambda log: "set BOOTSTRAP_TOPICS_COMMAND_CONFIG" in log)
    assert "port mapping" in containers.log(1)
    containers.stop(1)

    variables["BOOTSTRAP_TOPICS_COMMAND_CONFIG"] = str(properties)
    start_alone(containers, "SASL_PLAINTEXT", variables)
    listing = f"topic list --command-config {properties}"
    comes_to(lambda: containers.call(1, listing), lambda out: "orders" in out)


def test_a_deleted_topic_can_be_undeleted_after_a_restart(
    containers: Containers, tmp_path: Path
) -> None:
    variables = {
        "TMPDIR": str(tmp_path),
        "BOOTSTRAP_TOPICS": "orders,order",
        "FLOTILLA_TOPIC_DELETE_GRACE_MS": "3600000",
    }
    start_alone(containers, "PLAINTEXT", variables)
    comes_to(lambda: check_health(containers, variables), (0, "healthy\n").__eq__)
    port = containers.address(1).rpartition(":")[2]
    assert f"-p {port}:{port}." in containers.log(1)
    containers.call(1, "topic delete orders --yes")
    containers.call(1, "topic delete order --now --yes")
    containers.stop(1)

    start_alone(containers, "PLAINTEXT", variables)
    comes_to(lambda: containers.call(1, "topic list").split(), lambda words: "order" in words)
    containers.call(1, "topic undelete orders")
