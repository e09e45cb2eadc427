"""Responses that clients depend on: producer identities, error codes and KIP-848 groups."""

import subprocess

import messages
import pytest
from harness import comes_to, free_ports
from members import Members
from wire_client import LOAD_IN_PROGRESS, RETRIABLE, WireClient

ILLEGAL_GENERATION, INVALID_REQUEST, TOPIC_DELETION_DISABLED, STALE_MEMBER_EPOCH = 22, 42, 73, 113
UNKNOWN_MEMBER_ID, UNSUPPORTED_VERSION, UNKNOWN_TOPIC_ID = 25, 35, 100
UNKNOWN_TOPIC_OR_PARTITION, INVALID_REGULAR_EXPRESSION = 3, 128
SMALL_INTERNAL_TOPICS = ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"]


@pytest.fixture(scope="module")
def cluster(build, first_port):
    cluster = Members(build, 1, free_ports(first_port + 100, 4), [
        *SMALL_INTERNAL_TOPICS,
        "offsets.topic.replication.factor=1",
        "delete.topic.enable=false",
        "group.consumer.assignors=com.example.Custom,range,uniform",
        "group.consumer.min.session.timeout.ms=2000",
        "group.consumer.max.session.timeout.ms=300000",
        "group.consumer.min.heartbeat.interval.ms=500",
    ])
    try:
        cluster.start()
        cluster.call("topic create left -p 3")
        cluster.call("topic create right -p 3")
        yield cluster
    finally:
        cluster.close(failed=True)


@pytest.fixture
def client(cluster):
    return WireClient(cluster)


def test_producers_that_send_zeros_never_share_an_identity(client):
    responses = [client.init_producer("twins", producer_id=0, producer_epoch=0) for _ in range(4)]
    assert [r["error_code"] for r in responses] == [0] * 4
    assert [r["producer_epoch"] for r in responses] == [0, 1, 2, 3]
    assert responses[0]["producer_id"] != 0  # 0/0 could not be told from "none"


def test_producer_that_sends_zeros_replaces_any_other(client):
    client.init_producer("mixed")
    response = client.init_producer("mixed", producer_id=0, producer_epoch=0)
    assert (response["error_code"], response["producer_epoch"]) == (0, 1)


def commit_error(client, api, version, **fields):
    def send():
        topics = [{"name": "left", "partitions": [{"partition_index": 0, "committed_offset": 1}]}]
        response = client.request(api, version, topics=topics, **fields)
        return response["topics"][0]["partitions"][0]["error_code"]
    return comes_to(send, lambda error: error not in RETRIABLE)


def test_stale_member_gets_an_error_that_its_request_version_defines(client):
    epoch = client.join("stale", "m", subscribed_topic_names=["left"])["member_epoch"]
    member = {"group_id": "stale", "member_id": "m", "generation_id_or_member_epoch": epoch + 1}
    producer = client.init_producer("stale")

    assert commit_error(client, "txn_offset_commit", 5, transactional_id="stale",
                        producer_id=producer["producer_id"],
                        producer_epoch=producer["producer_epoch"], **member) == ILLEGAL_GENERATION
    assert commit_error(client, "offset_commit", 9, **member) == STALE_MEMBER_EPOCH


def test_member_of_a_consumer_group_must_commit_with_version_9(client):
    epoch = client.join("versions", "m", subscribed_topic_names=["left"])["member_epoch"]
    member = {"group_id": "versions", "member_id": "m", "generation_id_or_member_epoch": epoch}
    assert commit_error(client, "offset_commit", 8, **member) == UNSUPPORTED_VERSION
    assert commit_error(client, "offset_commit", 9, **member) == 0


@pytest.mark.parametrize(("epoch", "error"), [(-1, 0), (0, 0), (2, UNKNOWN_MEMBER_ID)])
def test_offset_fetch_without_a_member_id(client, epoch, error):
    client.join("nameless", "m", subscribed_topic_names=["left"])
    group = {"group_id": "nameless", "member_id": "", "member_epoch": epoch, "topics": None}
    assert client.request("offset_fetch", 9, groups=[group])["groups"][0]["error_code"] == error


def test_described_member_has_the_partitions_that_it_must_still_revoke(client):
    first = client.join("revokes", "a", subscribed_topic_names=["left"])
    assert first["member_epoch"] == 2
    client.join("revokes", "b", subscribed_topic_names=["left"])
    told = client.request("consumer_group_heartbeat", 1, group_id="revokes", member_id="a",
                          member_epoch=2, subscribed_topic_names=None, topic_partitions=None)
    assert len(told["assignment"]["topic_partitions"][0]["partitions"]) == 2

    member = client.describe("revokes")["members"][0]
    assert member["assignment"]["topic_partitions"][0]["partitions"] == [0, 1, 2]
    assert member["subscribed_topic_regex"] == ""


def test_zero_topic_id_is_unknown(client):
    client.join("zero", "m", subscribed_topic_names=["left"])
    topics = [{"partitions": [{"partition_index": 0}]}]
    committed = client.request("offset_commit", 10, group_id="zero-commit", topics=topics)
    assert committed["topics"][0]["partitions"][0]["error_code"] == UNKNOWN_TOPIC_ID

    group = {"group_id": "zero", "topics": [{"partition_indexes": [0]}]}
    [topic] = client.request("offset_fetch", 10, groups=[group])["groups"][0]["topics"]
    assert [p["error_code"] for p in topic["partitions"]] == [UNKNOWN_TOPIC_ID]


def test_replica_of_an_unknown_partition_cannot_change_its_directory(client):
    path = client.request("describe_log_dirs", 2, topics=None)["results"][0]["log_dir"]
    topics = [{"name": "left", "partitions": [0, 3]}, {"name": "none", "partitions": [0]}]
    response = client.request("alter_replica_log_dirs", 2, dirs=[{"path": path, "topics": topics}])
    errors = [p["error_code"] for topic in response["results"] for p in topic["partitions"]]
    assert errors == [0, UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_OR_PARTITION]


@pytest.mark.parametrize("key", [
    "group.consumer.assignment.interval.ms",
    "group.coordinator.cached.buffer.max.bytes",
    "share.coordinator.cached.buffer.max.bytes",
])
def test_kafkas_dynamic_coordinator_keys_can_be_set(client, key):
    resource = {"resource_type": 4, "configs": [{"name": key, "value": "2000"}]}
    response = client.request("incremental_alter_configs", 1, resources=[resource])
    assert response["responses"][0]["error_code"] == 0


def test_name_of_the_metadata_log_is_reserved(client):
    topic = {"name": "__cluster_metadata", "num_partitions": 1, "replication_factor": 1}
    response = client.request("create_topics", 7, topics=[topic], timeout_ms=10000)
    assert response["topics"][0]["error_code"] == INVALID_REQUEST


def test_duration_filter_lists_completed_transactions(client):
    def listed(duration_ms):
        response = client.request("list_transactions", 1, duration_filter=duration_ms)
        states = response["transaction_states"]
        return {t["transactional_id"]: t["transaction_state"] for t in states}

    started = client.init_producer("ends")
    producer = {key: started[key] for key in ("producer_id", "producer_epoch")}
    assert listed(3_600_000)["ends"] == "Empty"
    client.retrying(
        lambda: client.request("end_txn", 5, transactional_id="ends", committed=False, **producer)
    )
    comes_to(lambda: listed(1), lambda states: states.get("ends") == "CompleteAbort", seconds=20)
    assert "ends" not in listed(3_600_000)


@pytest.mark.parametrize(("version", "error"), [(2, INVALID_REQUEST), (3, TOPIC_DELETION_DISABLED)])
def test_disabled_topic_deletion(client, version, error):
    response = client.request("delete_topics", version, topic_names=["left"], timeout_ms=10000)
    assert response["responses"][0]["error_code"] == error


@pytest.mark.slow
def test_idempotent_producer_is_not_sent_to_a_coordinator_without_a_quorum(start_cluster):
    cluster = start_cluster(3)
    cluster.end(2)
    cluster.end(3)
    response = WireClient(cluster).request("init_producer_id", 4, transactional_id=None)
    assert response["error_code"] == LOAD_IN_PROGRESS


def test_first_supported_assignor_is_the_default(client):
    for member in ("a", "b"):
        client.join("joins", member, subscribed_topic_names=["left", "right"])
    group = client.describe("joins")
    assert group["assignor_name"] == "range"
    for member in group["members"]:
        left, right = member["target_assignment"]["topic_partitions"]
        assert left["partitions"] == right["partitions"]


def test_members_can_choose_another_assignor(client):
    client.join("chooses", "a", subscribed_topic_names=["left"], server_assignor="uniform")
    assert client.describe("chooses")["assignor_name"] == "uniform"


def test_unsupported_assignor_is_a_warning(cluster, flotilla):
    checked = subprocess.run(
        [flotilla, "server", "--check", "--config", cluster.path(1, "server.properties")],
        capture_output=True, text=True, check=False)
    assert "com.example.Custom, which is ignored" in checked.stdout + checked.stderr


def set_timeouts(client, group, **values):
    configs = [{"name": f"consumer.{name.replace('_', '.')}.ms", "value": str(ms),
                "config_operation": 0} for name, ms in values.items()]
    response = client.request("incremental_alter_configs", 1, resources=[
        {"resource_type": 32, "resource_name": group, "configs": configs}])
    result = response["responses"][0]
    return result["error_message"] if result["error_code"] else ""


@pytest.mark.parametrize(("values", "problem"), [
    ({"session_timeout": 300001}, "group.consumer.max.session.timeout.ms"),
    ({"session_timeout": 1999, "heartbeat_interval": 500}, "group.consumer.min.session.timeout.ms"),
    ({"heartbeat_interval": 499}, "group.consumer.min.heartbeat.interval.ms"),
    ({"heartbeat_interval": 15001}, "group.consumer.max.heartbeat.interval.ms"),
    ({"session_timeout": 5000}, "must be less than"),
])
def test_group_timeouts_outside_the_brokers_limits_are_rejected(client, values, problem):
    assert problem in set_timeouts(client, "rejected", **values)


def test_group_timeouts_within_the_brokers_limits_take_effect(client):
    assert set_timeouts(client, "patient", session_timeout=300000) == ""
    assert set_timeouts(client, "hasty", session_timeout=2000, heartbeat_interval=500) == ""
    joined = client.join("hasty", "m", subscribed_topic_names=["left"])
    assert joined["heartbeat_interval_ms"] == 500
    comes_to(lambda: client.describe("hasty"), lambda group: group["members"] == [], seconds=30)


def test_regex_matches_internal_topics(client):
    client.join("internal", "m", subscribed_topic_regex="__consumer.*")
    assignment = client.describe("internal")["members"][0]["target_assignment"]
    assert [t["topic_name"] for t in assignment["topic_partitions"]] == ["__consumer_offsets"]


@pytest.mark.parametrize(("regex", "problem"), [
    ("orders(?!-test)", "`orders(?!-test)` is not a valid regular expression: syntax error"),
    ("orders)", "unmatched ) at position 7"),
    ("((a{100}){100}){100}", "too large"),
])
def test_invalid_regex_is_explained(client, regex, problem):
    response = client.join("invalid", "m", subscribed_topic_regex=regex)
    assert response["error_code"] == INVALID_REGULAR_EXPRESSION
    assert problem in response["error_message"]


def test_administrator_removes_a_dynamic_member(client):
    for member in ("stays", "goes"):
        client.join("removal", member, subscribed_topic_names=["left"])
    response = client.request("leave_group", 5, group_id="removal", members=[
        {"member_id": member, "group_instance_id": None} for member in ("goes", "unknown")])
    assert [m["error_code"] for m in response["members"]] == [0, UNKNOWN_MEMBER_ID]
    assert [m["member_id"] for m in client.describe("removal")["members"]] == ["stays"]


def test_transactions_are_listed_by_pattern(client):
    for name in ("shop-1", "shop-k\u00f6ln", "workshop-1"):
        client.init_producer(name)

    def listed(pattern):
        response = client.request("list_transactions", 2, transactional_id_pattern=pattern)
        ids = sorted(t["transactional_id"] for t in response["transaction_states"])
        return response["error_code"], ids

    assert listed("shop-.*") == (0, ["shop-1", "shop-k\u00f6ln"])
    assert listed("shop") == (0, [])
    assert "workshop-1" in listed("")[1]
    assert listed("(shop") == (INVALID_REGULAR_EXPRESSION, [])


def test_unsupported_version_is_logged_with_client_and_range(cluster, client):
    connection = client.connect("ancient-app")
    with pytest.raises(messages.Closed):
        connection.ask_raw("produce", 2, b"")
    connection.close()
    comes_to(lambda: cluster.log(1), seconds=20, holds=lambda log: (
        "client_id=ancient-app api_key=0 api_version=2 api=produce supported_versions=3-" in log))
