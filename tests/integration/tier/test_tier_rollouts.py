"""A broker that restarts without access to the tiered records stops a rolling restart."""

import pytest
from command_line import tool
from harness import capture, comes_to, until


def readiness(cluster, node):
    command = f"cluster health --local --ready -D log.dirs={cluster.path(node, 'data')}"
    done = capture([cluster.tool, *command.split()])
    return "ready" if done.returncode == 0 else (done.stdout + done.stderr).decode()


def restart(cluster, node, text, *settings):
    cluster.kill(node)
    cluster.restart(node, *settings)
    comes_to(lambda: readiness(cluster, node), lambda got: text in got if text else got == "ready")


@pytest.fixture
def cluster(tier_cluster):
    started = tier_cluster(3)
    started.create_tiered("t")
    started.write("t", range(100))
    started.wait_remote("t", 50)
    return started


def test_a_broker_without_the_store_is_not_ready_and_does_not_lead(cluster, tmp_path):
    node = cluster.partitions("t")[0]["replicas"][0]
    restart(cluster, node, "without tier.url", "tier.url=")
    restart(cluster, node, "lacks this cluster's tiered", f"tier.url=file://{tmp_path}")
    restart(cluster, node, "but this broker cannot", f"tier.url=file://{tmp_path}/missing")
    until(lambda: node in cluster.partitions("t")[0]["in_sync"], cluster.logs)
    assert tool(cluster, "cluster health --until-healthy --wait 2").returncode == 124
    until(lambda: cluster.partitions("t")[0]["leader"] != node, cluster.logs)
    assert len(cluster.read("t")) == 100
    restart(cluster, node, None)
    until(lambda: cluster.partitions("t")[0]["leader"] == node, cluster.logs)


@pytest.mark.slow
def test_an_outage_or_loss_of_the_store_makes_no_running_broker_unready(cluster):
    def await_warnings(text):
        comes_to(
            lambda: cluster.ask("tier status")["warnings"],
            lambda warnings: sum(text in warning for warning in warnings) >= 3,
        )

    cluster.bucket.rename(cluster.bucket.with_name("away"))
    restart(cluster, 3, None)
    await_warnings("does not exist")
    cluster.healthy()
    cluster.bucket.mkdir()
    await_warnings("lacks this cluster's marker")
    cluster.healthy()

    restart(cluster, 3, "flotilla tier adopt")
    (generation,) = cluster.ask("tier status")["generations"]
    cluster.call(f"tier adopt --yes {generation['generation']}")
    cluster.healthy()
