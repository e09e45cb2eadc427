"""Draining brokers and undeleting topics."""

import json

import pytest
from console_cluster import ConsoleCluster
from harness import comes_to
from playwright.sync_api import expect


@pytest.fixture(scope="module")
def cluster(build, first_port):
    with ConsoleCluster(build, first_port + 300, "topic.delete.grace.ms=3600000") as started:
        yield started


def expect_broker(cluster, node, **fields):
    comes_to(
        lambda: json.loads(cluster.call("node list -o json"))[node - 1],
        lambda row: row.items() >= fields.items(),
    )


@pytest.mark.slow
def test_drain_replicas(console, cluster):
    cluster.topic("single", ["kept"], partitions=3, replicas=1)
    console.open("brokers/3")
    console.click("Drain")
    expect(console.dialog).to_contain_text("offline while this broker is stopped: single/")
    console.field("Move").select_option("replicas")
    console.confirm()
    console.shows("This broker is drained.")
    expect_broker(cluster, 3, drain="replicas", replicas=0)
    cluster.end(3)
    try:
        console.shows("The cluster cannot reach this broker")
        console.click("Undrain")
        console.confirm()
    finally:
        cluster.restart(3)
    cluster.call("topic delete single --yes")
    cluster.healthy()
    expect_broker(cluster, 3, drain=None)


def test_drain_leadership(console, cluster):
    cluster.topic("spread", partitions=6)
    console.open("brokers/2")
    console.click("Drain")
    console.field("Move").select_option("replicas")
    expect(console.dialog).to_contain_text("every other eligible broker already has a replica")
    expect(console.button("Drain", console.dialog)).to_be_disabled()
    console.field("Move").select_option("leaders")
    console.field("Duration").select_option("1 hour")
    console.confirm()
    console.shows("This broker is drained. It leads 0 partitions")
    expect_broker(cluster, 2, drain="leaders", leads=0)
    console.click("Undrain")
    console.confirm()
    expect_broker(cluster, 2, drain=None)


def test_undelete_under_another_name(console, cluster):
    cluster.topic("invoices", ["paid"])
    cluster.call("topic delete invoices --yes")
    cluster.topic("invoices")
    console.open("topics")
    console.click("Deleted")
    console.click("Undelete", console.row("invoices"))
    assert "TOPIC_ALREADY_EXISTS" in console.submit()
    console.fill({"Name": "invoices-old"})
    console.confirm()
    expect(console.row("paid")).to_be_visible()
