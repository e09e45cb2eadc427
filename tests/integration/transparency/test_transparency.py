"""What brokers do on their own is invisible to clients.

Flotilla and Apache Kafka get the same history of requests. Flotilla is then upgraded, erases,
compacts, changes leaders, moves, repairs and tiers. After each step, it must show what Kafka shows.
"""

import contextlib
import os
import signal
from operator import not_
from typing import NamedTuple

import pytest
from backup_cluster import bounds, read
from consumers import RunningConsumer
from folder_bucket import FolderBucket
from harness import comes_to, free_ports, run
from history import COMPACTED, TOPICS, History, value_of
from kafka_jars import jars
from kafka_peer import KafkaPeer
from upgraded_cluster import (
    CLIENTS,
    COMMON_SETTINGS,
    PATIENCE,
    TIERED,
    UpgradedCluster,
    check_records,
    visible,
    wait_for_lags,
)

NOT_EMPTY = [topic for topic in TOPICS if topic != "emptied"]


def upgrade(cluster, history):
    """Until finalization, only a marker could close a segment, and the brokers write none.

    Release 0.6.0 would, so it runs without erasure and without max.compaction.lag.ms."""
    history.create_topics()
    history.play_round()
    deleted = {value_of("recent", 0), value_of("table", 0)}
    comes_to(lambda: [n for n in cluster.ports if cluster.stored(n, deleted) != deleted], not_)
    cluster.upgrade("log.erase.interval.ms=1000")
    history.limit_compaction_lag()
    cluster.wait_until_erasure_needs_finalization()


def finalization(cluster, history):
    cluster.finalize()
    cluster.wait_until_gone(history.trimmed_values() | history.compacted_away())


def erasure(cluster, history):
    history.play_round()
    for _ in range(3):
        history.write_slowly()
        cluster.wait_until_gone(history.trimmed_values())


def leader_change(cluster, history):
    """The killed broker misses a round, and erases it after its restart."""
    killed = cluster.partitions("recent")[0]["leader"]
    cluster.end(killed)
    history.play_round()
    assert cluster.partitions("recent")[0]["leader"] != killed
    cluster.restart(killed)
    cluster.wait_in_sync()
    cluster.wait_until_gone(history.trimmed_values())


def compaction(cluster, history):
    """The last writes: every topic is idle from here on."""
    history.play_round()
    cluster.wait_until_gone(history.compacted_away() | history.trimmed_values())


def tiering(cluster, history):
    values = {value for _, value in history.log["tiered"]}
    assert cluster.stored(1, values)
    cluster.call(f"config set -t tiered {TIERED}")
    cluster.wait_until_gone(values)


def move(cluster, history):
    """Broker 3 loses its replicas, copies them again, and then serves them."""
    values = {value for log in history.log.values() for _, value in log if value}
    topics = " ".join(TOPICS)
    cluster.call(f"partition move {topics} --to 1,2")
    comes_to(lambda: cluster.stored(3, values), not_, PATIENCE)
    cluster.call(f"partition move {topics} --to 1,2,3")
    cluster.call(f"partition transfer-leader {topics} --to 3")
    assert {cluster.partitions(topic)[0]["leader"] for topic in TOPICS} == {3}


def repair(cluster, history):
    """A bit flips in a closed segment of broker 3. The scrub after its start finds that."""
    value = value_of("orders", history.start["orders"])
    comes_to(lambda: cluster.stored(3, [value]), bool)
    cluster.end(3, signal.SIGTERM)
    (segment,) = (file for file in cluster.segments(3, "orders") if value in file.read_bytes())
    segment.write_bytes(segment.read_bytes().replace(value, b"=" + value[1:]))
    cluster.restart(3)
    cluster.wait_ready(3)
    comes_to(lambda: cluster.metric(3, "flotilla_corruptions_repaired_total"), bool, PATIENCE)
    assert value in segment.read_bytes()
    cluster.healthy()
    cluster.call(f"partition transfer-leader {' '.join(TOPICS)} --to 3")


STEPS = [upgrade, finalization, erasure, leader_change, compaction, tiering, move, repair]


def view(cluster, history, topic):
    """What a client can learn of a topic, apart from how far it has been compacted."""
    (offsets,) = bounds(cluster, topic)
    records = [(offset, *record) for (_, offset), record in read(cluster, topic).items()]
    if topic not in COMPACTED:
        return {"start and end": offsets, "records": records}
    # Kafka does not compact its active segment, so it still has records that Flotilla has removed.
    latest = {record[1]: record for record in records}
    produced = dict(enumerate(history.log[topic]))
    return {
        "start and end": offsets,
        "table": {key: record for key, record in latest.items() if record[2] is not None},
        "last record": records[-1],
        "not produced": [record for record in records if record[1:3] != produced.get(record[0])],
    }


class Outcome(NamedTuple):
    flotilla: UpgradedCluster
    kafka: KafkaPeer
    history: History
    views: dict  # {step: (Flotilla's view of each topic, Kafka's)}


@pytest.fixture(scope="module")
def outcome(build, first_port, tmp_path_factory):
    """Both systems after all steps."""
    with contextlib.ExitStack() as stack:
        kafka = KafkaPeer(build, 1, free_ports(first_port + 600, 2), COMMON_SETTINGS)
        kafka.folder = os.path.dirname(jars())
        stack.callback(kafka.stop)
        kafka.start(600)
        bucket = stack.enter_context(FolderBucket(tmp_path_factory.mktemp("bucket")))
        settings = [*bucket.settings, "log.erase.interval.ms=0"]
        flotilla = stack.enter_context(UpgradedCluster(build, 3, first_port + 100, settings))
        history = stack.enter_context(contextlib.closing(History(flotilla, kafka)))
        views = {}
        for step in STEPS:
            step(flotilla, history)
            views[step] = [{t: view(c, history, t) for t in TOPICS} for c in (flotilla, kafka)]
        yield Outcome(flotilla, kafka, history, views)


@pytest.mark.parametrize("step", STEPS)
def test_offsets_and_records_equal_kafkas_after(outcome, step):
    flotilla, kafka = outcome.views[step]
    assert flotilla == kafka


@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.parametrize("system", ["flotilla", pytest.param("kafka", marks=pytest.mark.slow)])
def test_consumer_reads_to_the_end_and_has_no_lag(outcome, system, client):
    """On Kafka, this checks the test's own expectations."""
    cluster = getattr(outcome, system)
    with RunningConsumer(client, cluster.bootstrap, TOPICS) as running:
        wait_for_lags(cluster, running, dict.fromkeys(NOT_EMPTY, 0))
        check_records(running, {topic: visible(cluster, topic) for topic in NOT_EMPTY})


@pytest.mark.parametrize("topic", NOT_EMPTY)
def test_kcat_prints_the_last_record(outcome, topic):
    log = outcome.history.log[topic]
    options = ["-C", "-t", topic, "-o", "-1", "-e", "-q", "-f", "%o %s"]
    printed = run(["kcat", "-b", outcome.flotilla.bootstrap, *options], PATIENCE)
    assert printed == b"%d %s" % (len(log) - 1, log[-1][1] or b"")
