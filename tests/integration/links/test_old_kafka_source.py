"""Kafka 2.3 as a source: it has no topic ids, old message formats, and stricter fetch quotas."""

import glob
import os
import subprocess
import time
from contextlib import closing

import messages
import pytest
from confluent_kafka import Producer
from harness import comes_to, die_with_parent, run
from kafka_jars import jars
from kafka_peer import KafkaPeer
from link_clusters import Link, Site, numbered
from wire_client import APIS

pytestmark = pytest.mark.slow
HOUR_MS = 3_600_000


class OldKafka(KafkaPeer):
    client, write, try_write = Site.client, Site.write, Site.try_write

    def __init__(self, build, port):
        super().__init__(build, 1, port)
        self.zookeeper = f"127.0.0.1:{self.port + 1}"

    def java(self, *args):
        """The ZooKeeper of Kafka 2.3 does not run on Java 17, so a later one comes first."""
        zookeeper = glob.glob(jars("kafka_2.12", version="2.4.1") + "/zookeeper*.jar")
        classes = os.pathsep.join([*zookeeper, jars("kafka_2.12", version="2.3.1") + "/*"])
        options = "-Dzookeeper.jmx.log4j.disable=true", "-Dzookeeper.admin.enableServer=false"
        return ["java", *self.machine, *options, "-cp", classes, *args]

    def start(self, timeout=300):
        files = {
            "kafka.Kafka": [
                f"listeners=PLAINTEXT://{self.bootstrap}",
                f"log.dirs={self.dir}/data",
                f"zookeeper.connect={self.zookeeper}",
                "zookeeper.connection.timeout.ms=120000",
                "zookeeper.session.timeout.ms=60000",
                "authorizer.class.name=kafka.security.auth.SimpleAclAuthorizer",
                "allow.everyone.if.no.acl.found=true",
                "auto.create.topics.enable=false",
                "offsets.topic.replication.factor=1",
                "offsets.topic.num.partitions=1",
                "log.cleaner.enable=false",
            ],
            "org.apache.zookeeper.server.ZooKeeperServerMain": [
                f"dataDir={self.dir}/zookeeper",
                "clientPortAddress=127.0.0.1",
                f"clientPort={self.port + 1}",
            ],
        }
        for i, (main, lines) in enumerate(files.items()):
            with open(self.path(i), "w") as file:
                file.write("\n".join(lines))
            with open(self.path(i) + ".log", "wb") as log:
                command = self.java(main, self.path(i))
                self.processes.append(
                    subprocess.Popen(command, stdout=log, stderr=log, preexec_fn=die_with_parent)
                )
        self.wait(timeout)
        comes_to(lambda: self.request("metadata", 7, topics=[]), lambda r: r["brokers"], timeout)

    def stop(self):
        for process in self.processes:
            process.kill()
        super().stop()

    def request(self, api, version, **fields):
        with closing(messages.Connection("127.0.0.1", self.port, APIS)) as connection:
            return connection.ask(api, version, fields)

    def topic(self, name, **settings):
        configs = [{"name": k.replace("_", "."), "value": str(v)} for k, v in settings.items()]
        topic = {"name": name, "num_partitions": 1, "replication_factor": 1, "configs": configs}
        # The name of a deleted topic is taken until the controller has removed it.
        comes_to(
            lambda: self.request("create_topics", 3, topics=[topic], timeout_ms=60000),
            lambda response: response["topics"][0]["error_code"] == 0,
        )

    def tool(self, name, line):
        run(self.java(f"kafka.admin.{name}", *line.split()), timeout=300)


@pytest.fixture(scope="module")
def kafka(build, first_port):
    source = OldKafka(build, first_port + 640)
    try:
        source.start()
        yield source
    finally:
        source.stop()


@pytest.fixture
def site(build, first_port):
    with Site(build, 1, first_port + 660) as destination:
        yield destination


def reaches(link, end):
    link.wait_topic(link.name, lambda t: [p["end"] for p in t["partitions"]] == [end])


def test_quota_below_the_fetch_size(kafka, site):
    kafka.topic("quota")
    kafka.write("quota", [bytes(100_000)] * 70)
    kafka.tool(
        "ConfigCommand",
        f"--zookeeper {kafka.zookeeper} --alter --entity-type clients --entity-name limited"
        " --add-config consumer_byte_rate=500000",
    )
    link = Link("quota", kafka, site)
    link.create("-c client.id=limited -c max.partition.fetch.bytes=8388608")
    reaches(link, 70)


def test_denial_is_not_a_deletion(kafka, site):
    kafka.topic("denied")
    kafka.write("denied", numbered(0, 3))
    link = Link("denied", kafka, site)
    link.create()
    reaches(link, 3)
    acl = f"--bootstrap-server {kafka.bootstrap} --deny-principal User:* --topic denied --force"
    kafka.tool("AclCommand", f"--add {acl}")
    status = link.wait(lambda status: "topic:denied" in str(status["notices"]))
    assert "TOPIC_AUTHORIZATION_FAILED" in str(status["notices"])
    kafka.tool("AclCommand", f"--remove {acl}")
    kafka.write("denied", numbered(3, 5))
    reaches(link, 5)

    kafka.request("delete_topics", 3, topic_names=["denied"], timeout_ms=60000)
    link.wait(lambda status: "was deleted" in str(status["notices"]))
    kafka.topic("denied")
    link.wait(lambda status: "recreated" in str(status["notices"]))


@pytest.mark.parametrize(
    ("version", "clock"),
    [("0.9.0", "CreateTime"), ("0.10.2", "CreateTime"), ("0.10.2", "LogAppendTime")],
)
def test_verify_accepts_converted_messages(kafka, site, version, clock):
    link = Link(f"{clock}-{version}", kafka, site)
    kafka.topic(link.name, message_format_version=version, message_timestamp_type=clock)
    for codec in "none", "gzip", "snappy", "lz4":
        producer = kafka.client(Producer, compression_type=codec, linger_ms=100)
        kafka.write(link.name, [b"a" * 500, b"", None], producer)
    link.create()
    reaches(link, 12)
    assert link.json("verify")[0]["records"] == 12


def test_timestamp_limits_are_translated(kafka, site):
    kafka.topic("time")
    kafka.topic("time-limited", message_timestamp_difference_max_ms=3 * HOUR_MS)
    link = Link("time", kafka, site)
    link.create()
    link.run("promote --yes")
    for topic in "time", "time-limited":
        for hours in -4, 2, 4:
            record = [{"value": b"x", "timestamp": int(time.time() * 1000) + hours * HOUR_MS}]
            assert site.try_write(topic, record) == kafka.try_write(topic, record)


def test_a_group_that_consumes_a_pattern_finds_new_topics(kafka, flotilla):
    kafka.topic("day-1")
    kafka.write("day-1", [b"1"])
    command = ["timeout", "-sKILL", "90", flotilla, "consume", "^day-", "-g", "days", "-n", "2"]
    with subprocess.Popen([*command, "-b", kafka.bootstrap], stdout=subprocess.PIPE) as reader:
        assert reader.stdout.readline() == b"1\n"
        kafka.topic("day-2")
        kafka.write("day-2", [b"2"])
        assert reader.stdout.readline() == b"2\n"
    assert reader.returncode == 0
