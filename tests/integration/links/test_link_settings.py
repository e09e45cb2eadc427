"""Producers and queues behave after a cutover as they did on the source."""

import json
import os
import time

import pytest
from confluent_kafka import Producer
from harness import comes_to, run
from kafka_jars import jars
from kafka_peer import KafkaPeer
from link_clusters import PATIENCE, Link, Site
from wire_client import WireClient

DAY_MS = 86_400_000
GROUP, GROUP_OVERRIDE = 32, 8  # in DescribeConfigs
DLQ = "errors.deadletterqueue."


@pytest.fixture(scope="module")
def east(build, first_port):
    defaults = [
        f"log.message.timestamp.after.max.ms={2 * DAY_MS}",
        "compression.type=zstd",
        "group.share.delivery.count.limit=3",
        "group.share.max.record.lock.duration.ms=90000",
    ]
    with Site(build, 1, first_port + 640, *defaults) as site:
        yield site


@pytest.fixture(scope="module")
def west(build, first_port):
    with Site(build, 1, first_port + 660) as site:
        yield site


def overrides(site, group):
    resource = {"resource_type": GROUP, "resource_name": group, "configuration_keys": None}
    (result,) = WireClient(site).request("describe_configs", 4, resources=[resource])["results"]
    configs = result["configs"]
    return {c["name"]: c["value"] for c in configs if c["config_source"] == GROUP_OVERRIDE}


def tomorrow():
    return int(time.time() * 1000) + DAY_MS


def work(site, queue, count):
    done = site.run(f"consume {queue} --group {queue} --share --count {count} --idle 20")
    return sorted(done.stdout.split())


def test_source_defaults_for_timestamps_and_compression(east, west):
    forecast = [{"value": b"rain", "timestamp": tomorrow()}]
    east.topic("weather", forecast)
    link = Link("weather", east, west)
    link.create()
    link.catch_up("weather")
    link.run("promote --yes")
    west.write("weather", forecast)
    assert "zstd" in west.run("topic describe weather").stdout


def test_pending_jobs_and_dead_letters_can_be_moved(east, west):
    later = {"value": b"later", "headers": {"at": str(tomorrow())}}
    east.topic("bill", [{"value": b"failed"}, later, {"value": b"done"}])
    east.topic("dlq.bill", options=f"-p 1 --config {DLQ}group.enable=true")
    east.run(f"config set --group bill share.delivery.time.header=at {DLQ}topic.name=dlq.bill")
    reset = "group reset-offsets bill --share -t bill -p 0 --yes --to"
    consume = "consume bill --group bill --share --count"
    east.run(f"{reset} 0")
    east.run(f"{consume} 1 --ack reject")
    east.run(f"{consume} 1")

    def reaches(site, **fields):
        comes_to(lambda: json.loads(site.run("group describe bill -o json").stdout)["offsets"][0],
                 lambda row: fields.items() <= row.items())

    reaches(east, start=1, finished_ahead=1)
    link = Link("bill", east, west)
    link.create()
    link.run("update --topics bill|dlq.bill")
    link.catch_up("dlq.bill")
    link.run("promote --yes")
    west.run("group redrive bill --yes")
    assert sorted(west.run(f"{consume} 2").stdout.split()) == ["done", "failed"]
    reaches(west, lag=1, waiting=1)


def test_jobs_in_a_partition_added_to_an_idle_queue_are_kept(east, west):
    east.topic("grown", [b"done"])
    east.run("group reset-offsets grown --share -t grown --to 1 --yes")
    east.run("topic add-partitions grown --to 2")
    east.write("grown", [{"value": b"pending", "partition": 1}])
    link = Link("grown", east, west)
    link.create()
    link.catch_up("grown")
    link.run("promote --yes")
    assert work(west, "grown", 1) == ["pending"]


def test_pending_jobs_survive_failover_and_failback(build, first_port, west):
    def starts_at(site, offset):
        comes_to(lambda: site.start_of_queue("post", "post"), lambda start: start == offset)

    later = {"value": b"later", "headers": {"at": str(tomorrow())}}
    with Site(build, 1, first_port + 650) as old:
        old.topic("post", [b"done", later, b"repeated"])
        old.run("config set --group post share.delivery.time.header=at")
        old.run("group reset-offsets post --share -t post --to 0 --yes")
        assert work(old, "post", 2) == ["done", "repeated"]
        link = Link("post", old, west)
        link.create()
        link.catch_up("post")
        starts_at(west, 1)
        comes_to(lambda: overrides(west, "post"), bool)
        (node,) = old.ports
        old.kill(node)
        link.run("failover --yes")
        assert work(west, "post", 1) == ["repeated"]

        # The start offsets are equal, but only the old primary has finished the last job.
        west.run("group reset-offsets post --share -t post --to 1 --yes")
        west.write("post", [b"new"])
        old.start()
        back = Link("post", west, old)
        back.create("--failback --yes")
        back.catch_up("post")
        back.run("promote --yes")
        assert "diverged" not in old.run("topic list").stdout
        assert work(old, "post", 2) == ["new", "repeated"]
        starts_at(old, 1)


def test_queue_keeps_its_settings(east, west):
    east.topic("jobs", [b"done"])
    east.topic("dlq.jobs", options=f"-p 1 --config {DLQ}group.enable=true")
    east.run(
        "config set --group jobs share.auto.offset.reset=earliest"
        " share.isolation.level=read_committed share.delivery.time.header=at"
        f" {DLQ}topic.name=dlq.jobs {DLQ}copy.record.enable=true"
    )
    east.run("consume jobs --group jobs --share --count 1")
    producer = east.client(Producer, transactional_id="jobs")
    producer.init_transactions(PATIENCE)
    producer.begin_transaction()
    east.write("jobs", [b"aborted"], producer)
    producer.abort_transaction(PATIENCE)
    east.write("jobs", [{"value": b"scheduled", "headers": {"at": str(tomorrow())}}])
    east.write("jobs", [b"due"])

    link = Link("jobs", east, west)
    link.create()
    link.wait(lambda status: "dead-letter topic dlq.jobs does not exist" in str(status))
    link.run("update --topics jobs|dlq.jobs")
    link.catch_up("dlq.jobs")
    link.run("promote --yes")
    delivered = west.run("consume jobs --group jobs --share --count 1 --ack reject").stdout
    assert delivered.split() == ["due"]
    comes_to(lambda: sorted(west.values("dlq.jobs")), lambda found: found == [b"due"])
    assert overrides(west, "jobs")["share.delivery.count.limit"] == "3"


def test_group_settings_follow_and_local_ones_stay(east, west):
    delay, backoff = "share.delivery.delay.ms", "share.retry.backoff.ms"
    lock, excluded = "share.record.lock.duration.ms", "share.retry.backoff.max.ms"

    def becomes(expected):
        comes_to(lambda: overrides(west, "mail"), lambda found: found == expected)

    east.topic("mail")
    east.run(f"config set --group mail {delay}=1 {lock}=90000 {excluded}=9")
    east.run(f"config set --group unselected {delay}=1")
    west.run(f"config set --group mail {delay}=2 {backoff}=7")
    link = Link("mail", east, west)
    link.create(f"-c configs.exclude={excluded}")
    becomes({delay: "1", backoff: "7"})
    link.wait(lambda s: "at most 60000" in str(s) and f"{backoff} is set only" in str(s))
    east.run(f"config set --group mail -u {delay} -u {lock} -u {excluded}")
    becomes({backoff: "7"})
    assert overrides(west, "unselected") == {}


@pytest.mark.slow
def test_group_settings_from_kafka(build, first_port, flotilla, west, request):
    single = [f"share.coordinator.state.topic.{key}=1" for key in ("replication.factor", "min.isr")]
    kafka = KafkaPeer(build, 1, first_port + 680, single)
    kafka.folder = os.path.dirname(jars())
    request.addfinalizer(kafka.stop)
    kafka.start(600)
    for line in (
        "topic create kafka",
        "config set -g kafka share.isolation.level=read_committed",
        "group reset-offsets kafka --share -t kafka --to 0 --yes",
    ):
        run([flotilla, *line.split(), "--wait", "120", "-b", kafka.bootstrap], timeout=300)
    link = Link("kafka", kafka, west)
    link.create()
    link.run("promote --yes --wait 120")
    assert overrides(west, "kafka") == {"share.isolation.level": "read_committed"}
    assert west.start_of_queue("kafka", "kafka") == 0
