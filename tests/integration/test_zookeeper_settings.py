"""A broker whose settings expect a cluster, but name no seeds, says that it is alone."""

import pytest
from containers import PEER


def start(containers, **variables):
    containers.start(
        1,
        KAFKA_CFG_BROKER_ID=1,
        KAFKA_CFG_LISTENERS=f"PLAINTEXT://{containers.address(1)}",
        FLOTILLA_PEER_LISTENER=containers.address(1, PEER),
        **variables,
    )
    containers.wait_ready(1)


@pytest.mark.parametrize(
    ("variable", "value", "key"),
    [
        ("KAFKA_CFG_ZOOKEEPER_CONNECT", "127.0.0.1:2181", "zookeeper.connect"),
        ("KAFKA_PROCESS_ROLES", "broker", "process.roles"),
    ],
)
def test_start_and_health_warn_and_name_seeds(containers, variable, value, key):
    start(containers, **{variable: value})

    warnings = [line for line in containers.log(1).splitlines() if "level=warn" in line]
    assert [line for line in warnings if key in line and "`seeds`" in line]
    health = containers.run(1, "cluster health")
    assert health.returncode == 0
    assert key in health.stderr
    assert "`seeds`" in health.stderr


@pytest.mark.parametrize("variable", ["FLOTILLA_SEEDS", "KAFKA_CONTROLLER_QUORUM_VOTERS"])
def test_no_warning_with_seeds(containers, variable):
    prefix = "1@" if "VOTERS" in variable else ""
    seeds = {variable: prefix + containers.address(1, PEER)}
    start(containers, KAFKA_CFG_ZOOKEEPER_CONNECT="127.0.0.1:2181", **seeds)

    assert "`seeds`" not in containers.log(1)
    assert containers.run(1, "cluster health").stderr == ""
