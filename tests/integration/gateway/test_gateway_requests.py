"""Requests and commands through gateway listeners, on one shared cluster."""

import json
import signal

import pytest
from command_line import tool
from gateway_cluster import GATEWAY_ID, GatewayCluster
from gateway_wire import (
    FOREVER_MS,
    PARTITIONS,
    Client,
    create,
    fetch_request,
    fetched,
    produce_request,
    produced,
)
from harness import comes_to, until
from messages import Closed
from suite_wire import batch
from wire_client import CONCURRENT_TRANSACTIONS, RETRIABLE

NOT_LEADER, TIMED_OUT, INVALID_REQUEST = 6, 7, 42
ALL_OK = dict.fromkeys(PARTITIONS, 0)


@pytest.fixture(scope="module")
def cluster(build, first_port):
    with GatewayCluster(build, first_port, ["shards=2"]) as started:
        yield started


def command(cluster, line, stdin=""):
    done = tool(cluster, f"{line} -b {cluster.gateway}", stdin)
    assert done.returncode == 0, done.stderr + done.stdout
    return done.stdout


def test_every_broker_shows_one_broker_at_the_gateway_address(cluster):
    create(cluster, "shown")
    for node in cluster.ports:
        client = Client(cluster, node)
        metadata = client.ask("metadata", 12, {"topics": [{"name": "shown"}]})
        (broker,) = metadata["brokers"]
        assert f"{broker['host']}:{broker['port']}" == cluster.gateway
        assert broker["node_id"] == metadata["controller_id"] == GATEWAY_ID
        for partition in metadata["topics"][0]["partitions"]:
            assert partition["leader_id"] == GATEWAY_ID
            assert sorted(partition["replica_nodes"]) == [1, 2, 3]
        (broker,) = client.ask("describe_cluster", 1, {})["brokers"]
        assert broker["broker_id"] == GATEWAY_ID
        hello = {"client_software_name": "a", "client_software_version": "1", "node_id": GATEWAY_ID}
        assert client.ask("api_versions", 5, hello)["error_code"] == 0


def test_a_new_topic_is_usable_at_once_through_another_broker(cluster):
    topic = {"name": "fresh", "num_partitions": 6, "replication_factor": 3}
    Client(cluster, 1).ask("create_topics", 7, {"topics": [topic], "timeout_ms": 30000})
    assert produced(Client(cluster, 2).produce("fresh", b"hello")) == ALL_OK
    response = Client(cluster, 3).fetch("fresh", session_epoch=0)
    assert response["session_id"] == 0
    assert [b"hello" in records for records in fetched(response).values()] == [True] * 6


def test_unknown_partitions_fail_alone(cluster):
    create(cluster, "partly")
    response = Client(cluster).produce("partly", partitions=[*PARTITIONS, 6, -1])
    assert produced(response) == {**ALL_OK, 6: 3, -1: 3}


def test_pipelined_batches_keep_their_order(cluster):
    create(cluster, "ordered")
    client = Client(cluster)
    for _ in range(300):
        client.send(
            "produce", 12, produce_request("ordered", dict.fromkeys(PARTITIONS, batch(b"x")))
        )
    for offset in range(300):
        assert produced(client.receive("produce", 12), "base_offset") == dict.fromkeys(
            PARTITIONS, offset
        )


def test_batches_without_acks_outlive_their_connection(cluster):
    create(cluster, "unacknowledged")
    client = Client(cluster)
    request = produce_request("unacknowledged", dict.fromkeys(PARTITIONS, batch(b"x")), acks=0)
    for _ in range(1000):
        client.send("produce", 12, request)
    client.close()
    comes_to(
        lambda: fetched(Client(cluster).fetch("unacknowledged"), "high_watermark"),
        lambda ends: ends == dict.fromkeys(PARTITIONS, 1000),
    )


@pytest.mark.parametrize("leader", [1, 2])
def test_a_long_poll_ends_when_one_leader_has_records(cluster, leader):
    topic = f"polled-{leader}"
    partition = create(cluster, topic).index(leader)
    consumer = Client(cluster)
    consumer.send("fetch", 12, fetch_request(topic, max_wait_ms=FOREVER_MS))
    Client(cluster, 3).produce(topic, partitions=[partition])
    records = fetched(consumer.receive("fetch", 12))
    assert {p: bool(data) for p, data in records.items()} == {p: p == partition for p in PARTITIONS}


def test_max_bytes_holds_across_leaders_and_none_starves(cluster):
    leaders = create(cluster, "limited")
    client, served = Client(cluster), set()
    client.produce("limited", b"x" * 1000)
    for _ in range(80):
        records = fetched(client.fetch("limited", max_bytes=1500))
        (partition,) = (p for p in records if records[p])
        served.add(leaders[partition])
    assert served == {1, 2, 3}


def test_groups_of_all_coordinators_in_one_request(cluster):
    create(cluster, "read")
    client, groups = Client(cluster), [f"g{i}" for i in range(6)]
    assert (
        comes_to(
            lambda: client.ask("find_coordinator", 3, {"key": "g0"}),
            lambda found: found["error_code"] == 0,
        )["node_id"]
        == GATEWAY_ID
    )
    for offset, group in enumerate(groups):
        commit = {
            "group_id": group,
            "topics": [{"name": "read", "partitions": [{"committed_offset": offset}]}],
        }
        comes_to(
            lambda commit=commit: client.ask("offset_commit", 8, commit),
            lambda response: response["topics"][0]["partitions"][0]["error_code"] == 0,
        )
    wanted = [{"group_id": group, "topics": None} for group in groups]
    found = client.ask("offset_fetch", 8, {"groups": wanted})["groups"]
    assert {
        g["topics"][0]["partitions"][0]["committed_offset"]: g["group_id"] for g in found
    } == dict(enumerate(groups))
    assert sorted(g["group_id"] for g in client.ask("list_groups", 4, {})["groups"]) == groups
    deleted = client.ask("delete_groups", 2, {"groups_names": groups})["results"]
    assert [g["error_code"] for g in deleted] == [0] * 6


def test_a_delayed_end_txn_does_not_end_the_next_transaction(cluster):
    create(cluster, "atomic")
    client = Client(cluster)
    abandoned = [Client(cluster, node) for node in cluster.ports]
    for old in abandoned:
        old.ask("find_coordinator", 3, {"key": "t", "key_type": 1})

    def retrying(api, **fields):
        return comes_to(
            lambda: client.ask(api, 3, {"transactional_id": "t", **fields}),
            lambda response: response["error_code"] not in RETRIABLE,
        )

    found = retrying("init_producer_id", transaction_timeout_ms=60000)
    producer = {key: found[key] for key in ("producer_id", "producer_epoch")}
    add = {
        f"v3_and_below_{key}": value
        for key, value in {
            **producer,
            "transactional_id": "t",
            "topics": [{"name": "atomic", "partitions": [0]}],
        }.items()
    }

    def begin():
        (topic,) = client.ask("add_partitions_to_txn", 3, add)["results_by_topic_v3_and_below"]
        return topic["results_by_partition"][0]["partition_error_code"] == 0

    until(begin, cluster.logs)
    assert retrying("end_txn", **producer)["error_code"] == 0
    until(begin, cluster.logs)
    end = {"transactional_id": "t", **producer}
    for old in abandoned:
        assert old.ask("end_txn", 3, end)["error_code"] == CONCURRENT_TRANSACTIONS
    assert retrying("end_txn", **producer)["error_code"] == 0


def test_requests_about_the_broker_itself(cluster):
    client = Client(cluster, 2)
    dirs = client.ask("describe_log_dirs", 4, {"topics": None})["results"]
    assert [d["log_dir"] for d in dirs] == [f"{n}:{cluster.path(n, 'data')}" for n in (1, 2, 3)]
    resource = {"resource_type": 4, "resource_name": str(GATEWAY_ID)}
    wanted = {"resources": [{**resource, "configuration_keys": ["node.id"]}]}
    assert client.ask("describe_configs", 4, wanted)["results"][0]["configs"][0]["value"] == "2"
    change = {"resources": [{**resource, "configs": [{"name": "max.connections", "value": "9"}]}]}
    (result,) = client.ask("incremental_alter_configs", 1, change)["responses"]
    assert result["error_code"] == INVALID_REQUEST
    assert "gateway" in result["error_message"]


def test_a_quota_is_counted_once_by_the_entry_broker(cluster):
    remote = [create(cluster, "metered").index(2)]
    limits = [{"key": key, "value": 1000.0} for key in ("producer_byte_rate", "consumer_byte_rate")]
    entry = {"entity": [{"entity_type": "client-id", "entity_name": "metered"}], "ops": limits}
    Client(cluster).ask("alter_client_quotas", 1, {"entries": [entry]})
    assert (
        Client(cluster, 1, "metered").produce("metered", b"x" * 50000, remote)["throttle_time_ms"]
        > 0
    )
    assert Client(cluster, 2, "metered").produce("metered", b"x", remote)["throttle_time_ms"] == 0
    response = Client(cluster, 1, "metered").fetch("metered")
    assert response["throttle_time_ms"] > 0
    assert response["responses"] == []


def test_commands_see_the_real_brokers(cluster):
    leaders = create(cluster, "typed")
    command(cluster, "produce typed -p 4", "one\ntwo\n")
    assert command(cluster, "consume typed --group typists -n 2") == "one\ntwo\n"

    def both(line):
        return json.loads(command(cluster, line + " -o json")), cluster.ask(line)

    assert [p["leader"] for p in both("topic describe typed")[0]["partitions"]] == leaders
    assert [(n["node"], n["state"]) for n in both("node list")[0]] == [(n, "up") for n in (1, 2, 3)]
    for line, field in ("cluster status", "controller"), ("group describe typists", "coordinator"):
        through, direct = both(line)
        assert through[field] == direct[field]
    for line in "group list", "config get node.id -n 2", "config get node.id -n 3":
        through, direct = both(line)
        assert through == direct
    command(cluster, "txn list")
    command(cluster, "cluster health --until-healthy --wait 60")


def test_no_batch_overtakes_one_that_a_frozen_leader_holds(cluster):
    partition = create(cluster, "frozen").index(2)
    client = Client(cluster)
    producer = client.ask("init_producer_id", 4, {"transactional_id": None})["producer_id"]

    def send(sequence):
        batches = {partition: batch(b"x", producer=(producer, 0, sequence))}
        return client.ask("produce", 12, produce_request("frozen", batches))

    cluster.kill(2, signal.SIGSTOP)
    try:
        assert produced(send(0))[partition] in (TIMED_OUT, NOT_LEADER)
        until(lambda: produced(Client(cluster).produce("frozen"))[partition] == 0, cluster.logs)
        # The new leader does not know this producer, and would accept any sequence.
        assert produced(send(1))[partition] == NOT_LEADER
        assert [produced(send(sequence))[partition] for sequence in (0, 1)] == [0, 0]
    finally:
        cluster.kill(2, signal.SIGCONT)
    cluster.healthy()


def test_an_isolated_broker_sends_its_clients_away(cluster):
    client = Client(cluster)
    for node in 2, 3:
        cluster.kill(node, signal.SIGSTOP)
    try:
        with pytest.raises(Closed):
            comes_to(lambda: client.ask("metadata", 12, {}), lambda _: False)
    finally:
        for node in 2, 3:
            cluster.kill(node, signal.SIGCONT)
    cluster.healthy()
