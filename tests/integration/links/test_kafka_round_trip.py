"""From one broker of Apache Kafka with a link, and back with the manual's MirrorMaker 2 file."""

import os
import re
import subprocess

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient
from flink_sink import Transaction
from harness import ROOT, comes_to, die_with_parent, free_ports
from jvm import java
from kafka_jars import jars
from kafka_peer import KafkaPeer
from link_clusters import Link, Site, numbered

pytestmark = pytest.mark.slow
PATIENCE = 600
INTERNAL_TOPICS = "checkpoints.topic heartbeats.topic offset-syncs.topic offset.storage"
INTERNAL_TOPICS += " status.storage config.storage"


class Kafka(KafkaPeer):
    client, consumer, read, values = Site.client, Site.consumer, Site.read, Site.values

    def __init__(self, build, port):
        settings = [
            "auto.create.topics.enable=false",
            "offsets.topic.num.partitions=1",
            "transaction.state.log.num.partitions=1",
            "transaction.state.log.min.isr=1",
            "share.coordinator.state.topic.num.partitions=1",
            "share.coordinator.state.topic.replication.factor=1",
            "share.coordinator.state.topic.min.isr=1",
            "log.retention.hours=720",
            "group.initial.rebalance.delay.ms=0",
        ]
        super().__init__(build, 1, port, settings)
        self.folder = os.path.dirname(jars())


@pytest.fixture(scope="module")
def kafka(build, first_port):
    peer = Kafka(build, first_port + 760)
    peer.start(PATIENCE)
    yield peer
    peer.stop()


@pytest.fixture(scope="module")
def site(build, first_port):
    with Site(build, 1, free_ports(first_port + 780, 4)) as started:
        yield started


def test_a_promotion_copies_commits_and_reports_the_rest(kafka, site):
    site.run(f"topic create sink -p 1 -b {kafka.bootstrap}")
    site.run(f"quota set producer_byte_rate=9000000 --user ann -b {kafka.bootstrap}")
    committed = [Transaction(kafka, f"v{v}", "sink", v).end(True) for v in (4, 5)]
    aborted = [Transaction(kafka, f"aborted-v{v}", "sink", v).end(False) for v in (4, 5)]
    link = Link("sink", kafka, site)
    link.create()
    report = link.json("promote --dry-run --wait 120")
    assert report["not_compared"] == []
    assert {d["fix"] for d in report["differences"]} == {
        "flotilla config set log.retention.ms=2592000000",
        "flotilla quota set producer_byte_rate=9000000 --user ann",
    }
    link.run("promote --yes --wait 100")
    assert [t.repeat(site, t.version) for t in committed] == [0, 0]
    assert [t.repeat(site, 5) for t in committed] == [0, 0]
    # The commit with version 5 bumped the epoch, which fences a client without KIP-890.
    assert committed[1].repeat(site, 4) == committed[1].repeat(kafka, 4) != 0
    for version in 4, 5:
        assert 0 not in [t.repeat(site, version) for t in aborted]


def manual_configuration(kafka, site):
    """The manual's file, adapted to the addresses and to clusters of one broker."""
    with open(os.path.join(ROOT, "docs", "migration.md")) as page:
        text = re.search(r"```properties\n(# mirror-back.properties.*?)```", page.read(), re.S)[1]
    text = text.replace("old:9092", kafka.bootstrap).replace("new:9092", site.bootstrap)
    lines = [f"{topic}.replication.factor=1" for topic in INTERNAL_TOPICS.split()]
    lines += ["replication.factor=1", "offset.storage.partitions=1", "status.storage.partitions=1"]
    return text + "\n".join([*lines, "plugin.discovery=service_load"])


def test_mirror_maker_copies_topics_with_settings_that_kafka_rejects(kafka, site, tmp_path):
    settings = {
        "dead": "errors.deadletterqueue.group.enable=true",
        "pinned": "leader.racks=east",
        "legacy": "message.downconversion.enable=false",
        "state": "retention.ms=123456789",
    }
    for topic, setting in settings.items():
        site.topic(topic, numbered(0, 10), f"-p 1 -c {setting}")
    path = tmp_path / "mirror-back.properties"
    path.write_text(manual_configuration(kafka, site))
    libraries = jars("connect-mirror", "connect-runtime")
    main = "org.apache.kafka.connect.mirror.MirrorMaker"
    command = java(main, path, libraries=libraries, options=kafka.machine)
    admin = kafka.client(AdminClient)
    with subprocess.Popen(command, preexec_fn=die_with_parent) as maker:
        try:
            comes_to(
                lambda: set(admin.list_topics(timeout=PATIENCE).topics),
                lambda topics: topics >= set(settings),
                PATIENCE,
                1,
            )
            for topic in settings:
                comes_to(lambda t=topic: kafka.values(t), numbered(0, 10).__eq__, PATIENCE, 1)
        finally:
            maker.kill()
    copied = site.json(f"config get --topic state -b {kafka.bootstrap}")
    assert {row["key"]: row["value"] for row in copied}["retention.ms"] == "123456789"


def test_commands_warn_of_a_change_in_kafka(kafka, site):
    """Kafka cannot preview a change, so the command collects the facts."""
    at = f"-b {kafka.bootstrap} --wait 100"
    site.run(f"topic create queue -p 1 {at}")
    producer = Producer({"bootstrap.servers": kafka.bootstrap})
    for _ in range(5):
        producer.produce("queue", "job")
    assert producer.flush(60) == 0
    site.run(f"config set --group workers share.auto.offset.reset=earliest {at}")
    site.run(f"consume queue --group workers --share --count 1 {at}")
    shorter = site.run(f"topic alter queue -c retention.ms=1000 --dry-run {at}").stderr
    assert "Records older than 1 second will be deleted" in shorter
    trim = f"topic trim queue --before end --dry-run {at}"
    text = comes_to(lambda: site.run(trim).stderr, lambda text: "up to 4 pending jobs" in text)
    assert "Not all share groups" not in text
