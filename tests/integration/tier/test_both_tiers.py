"""librdkafka writes and reads a topic whose history is only in the object store."""

import pytest
from backup_cluster import TIMEOUT, backup, consumer, producer
from client_retries import retrying
from confluent_kafka import TopicPartition
from harness import comes_to
from tier_cluster import EARLIEST, EARLIEST_LOCAL, LAST_TIERED, value_of


def records(n):
    return {number: value_of(number) for number in range(n)}


def leader_of(cluster, topic):
    return comes_to(lambda: cluster.partitions(topic)[0]["leader"], lambda n: n in cluster.ports)


def test_a_client_writes_and_reads_while_the_leader_is_killed(tier_cluster):
    cluster = tier_cluster(3)
    local_tail = "local.retention.ms=-2", "local.retention.bytes=200000"
    cluster.create_tiered("events", "retention.ms=-1", *local_tail)
    writer, acknowledged = producer(cluster, **{"batch.size": 16384}), {}

    def delivered(error, message):
        assert error is None
        acknowledged[message.offset()] = message.value()

    def send(numbers):
        for n in numbers:
            writer.produce("events", value_of(n), timestamp=1000 + n, on_delivery=delivered)

    def receive(reader, numbers):
        for n in numbers:
            message = reader.poll(TIMEOUT)
            assert (message.error(), message.offset(), message.value()) == (None, n, value_of(n))

    send(range(1000))
    assert writer.flush(TIMEOUT) == 0
    cluster.wait_remote("events", 500)
    leader = leader_of(cluster, "events")

    # Without prefetching, the consumer is still in the remote records when the leader dies.
    small = {"queued.min.messages": 1, "fetch.queue.backoff.ms": 1, "max.partition.fetch.bytes": 1}
    with consumer(cluster, **small, **{"auto.offset.reset": "error"}) as reader:
        reader.assign([TopicPartition("events", 0, EARLIEST)])
        receive(reader, range(100))
        send(range(1000, 1500))
        cluster.end(leader)
        send(range(1500, 2000))
        assert writer.flush(TIMEOUT) == 0
        assert acknowledged == records(2000)
        cluster.wait_remote("events", 1600)
        receive(reader, range(100, 2000))
        (found,) = retrying(reader.offsets_for_times, [TopicPartition("events", 0, 1234)], TIMEOUT)
        assert found.offset == 234
    assert cluster.offset("events", EARLIEST) == 0
    assert cluster.offset("events", EARLIEST_LOCAL) < 2000
    comes_to(lambda: cluster.offset("events", LAST_TIERED), lambda offset: offset == 1999)

    cluster.restart(leader)
    cluster.healthy()
    assert cluster.read("events") == acknowledged
    assert cluster.ask("tier verify")["topics"][0]["intact_bytes"] > 2000 * 1024


@pytest.mark.slow
def test_a_link_tiers_its_mirrors(tier_cluster):
    source = tier_cluster(1)
    destination = tier_cluster(1, "log.local.retention.bytes=1", "log.local.retention.ms=9000000")
    source.create_tiered("events")
    source.call("topic create table -c cleanup.policy=compact")
    source.call("topic create changing")
    source.write("events", range(500))
    source.wait_remote("events", 300)
    options = f"--from {source.bootstrap} --topics .* --tiered -c sync.interval.ms=100"
    destination.call("link create l " + options)
    destination.wait_remote("events", 300)
    comes_to(lambda: destination.read("events"), lambda read: read == records(500))
    comes_to(lambda: destination.ask("topic list"), lambda topics: len(topics) == 3)
    assert [t["topic"] for t in destination.ask("tier status")["topics"]] == ["changing", "events"]

    def overrides():
        return {c["key"]: c["value"] for c in destination.ask("topic describe changing")["configs"]}

    # The new retention is shorter than the destination's local retention.
    source.call("topic alter changing -c cleanup.policy=compact -c retention.ms=8000000")
    comes_to(overrides, lambda values: values.get("retention.ms") == "8000000")
    assert "cleanup.policy" not in overrides()
    notice = b"a tiered mirror cannot be"
    comes_to(lambda: destination.call("link status l -o json", None), lambda out: notice in out)
    destination.call("link promote l --topic changing --yes --wait 2", 124)

    destination.call("link update l -c configs.exclude=cleanup.policy")
    destination.call("link promote l --yes")
    destination.write("events", range(500, 1000))
    destination.wait_remote("events", 700)
    assert destination.read("events") == records(1000)


@pytest.mark.slow
def test_a_restore_without_a_store_keeps_all_records_locally(tier_cluster, tmp_path):
    source, target = tier_cluster(1), tier_cluster(1, "tier.url=")
    source.create_tiered("events")
    source.write("events", range(500))
    source.wait_remote("events", 300)
    backup(source, "create", tmp_path)
    target.refused(f"backup restore {tmp_path} --yes", 0, "without remote.storage.enable")
    assert target.read("events") == records(500)
    assert target.ask("tier status")["topics"] == []
