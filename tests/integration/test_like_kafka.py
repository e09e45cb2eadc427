"""Unusual requests that get the same response as from Kafka, and the limits of that."""

import contextlib
import os
import struct
from pathlib import Path

import pytest
from harness import comes_to, free_ports
from members import TOLERATE_STALLS, Members
from release import release
from suite_wire import batch
from wire_client import NOT_COORDINATOR, WireClient

NOT_LEADER_OR_FOLLOWER, INVALID_CONFIG, LOG_DIR_NOT_FOUND = 6, 40, 57
GROUP_ID_NOT_FOUND, FENCED_LEADER_EPOCH, INVALID_REQUEST = 69, 74, 42
UNKNOWN_TOPIC_OR_PARTITION = 3
BROKER, DYNAMIC_BROKER, DYNAMIC_DEFAULT = 4, 2, 3
THROTTLES = (
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
)


@pytest.fixture(scope="module")
def cluster(build, first_port):
    settings = ["offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1"]
    settings += ["group.initial.rebalance.delay.ms=0"]
    with Members(build, 1, free_ports(first_port + 100, 4), settings) as cluster:
        cluster.call("topic create t -p 1")
        yield cluster


@pytest.fixture
def client(cluster):
    return WireClient(cluster)


def alter(client, broker, settings, api="incremental_alter_configs"):
    """Sets the keys, and deletes those whose value is None."""
    configs = [{"name": key, "value": value} for key, value in settings.items()]
    if api == "incremental_alter_configs":
        configs = [c | {"config_operation": int(c["value"] is None)} for c in configs]
    resource = {"resource_type": BROKER, "resource_name": broker, "configs": configs}
    return client.request(api, 1, resources=[resource])["responses"][0]["error_code"]


def describe(client, broker, holds=bool, keys=None):
    """The broker's settings by name, once they meet the condition."""
    resource = {"resource_type": BROKER, "resource_name": broker, "configuration_keys": keys}

    def ask():
        [result] = client.request("describe_configs", 4, resources=[resource])["results"]
        return {config["name"]: config for config in result["configs"]}

    return comes_to(ask, holds)


@pytest.mark.parametrize("key", THROTTLES)
def test_throttle_is_listed_only_while_it_is_set(client, key):
    assert key not in describe(client, "1")
    assert describe(client, "1", keys=[key])[key]["value"] == str(2**63 - 1)
    assert alter(client, "1", {key: "1000"}) == 0
    assert describe(client, "1", lambda found: key in found)[key]["value"] == "1000"
    assert alter(client, "1", {key: None}) == 0
    describe(client, "1", lambda found: key not in found)


@pytest.mark.parametrize(("rate", "error"), [(2.0**63, 0), (2.0**63 + 2048, INVALID_REQUEST)])
def test_byte_rate_can_be_the_largest_long(cluster, client, rate, error):
    entity = [{"entity_type": "client-id", "entity_name": "unlimited"}]
    entry = {"entity": entity, "ops": [{"key": "producer_byte_rate", "value": rate}]}
    [result] = client.request("alter_client_quotas", 1, entries=[entry])["entries"]
    assert result["error_code"] == error
    if not error:
        [found] = comes_to(lambda: client.request("describe_client_quotas", 1)["entries"], bool)
        assert found["values"][0]["value"] == rate
        assert b"unlimited" in cluster.call("quota list")


def test_unknown_broker_key_is_stored_without_its_value(cluster, client):
    key, secret = "plugin.password", "correct-horse"
    for broker, source in (("", DYNAMIC_DEFAULT), ("1", DYNAMIC_BROKER)):
        assert alter(client, broker, {key: secret}) == 0
        found = describe(client, "1", lambda f, s=source: f.get(key, {}).get("config_source") == s)
        assert (found[key]["value"], found[key]["is_sensitive"]) == (None, True)
    assert key in describe(client, "")

    files = filter(Path.is_file, Path(cluster.path(1, "data")).rglob("*"))
    stored = b"".join(file.read_bytes() for file in files)
    assert key.encode() in stored
    assert secret.encode() not in stored

    assert alter(client, "", {key: None}) == 0
    assert alter(client, "1", {"plugin.other": "1"}, "alter_configs") == 0
    describe(client, "1", lambda found: key not in found and "plugin.other" in found)
    cluster.call("config set --node 1 --unset plugin.other")
    describe(client, "1", lambda found: "plugin.other" not in found)


def test_unknown_broker_keys_are_bounded(client):
    keys = [f"plugin.key{i}" for i in range(64)]
    assert alter(client, "", dict.fromkeys(keys, "1")) == 0
    assert alter(client, "", {"plugin.more": "1"}) == INVALID_CONFIG
    assert alter(client, "", {keys[0]: "2"}) == 0
    assert alter(client, "", dict.fromkeys(keys)) == 0


@pytest.mark.parametrize(
    "key",
    ["ssl.plugin", "sasl.plugin", "listener.name.a.plugin", "remote.log.a", "a b", "", "k" * 200],
)
def test_unknown_security_key_or_malformed_key_is_rejected(client, key):
    assert alter(client, "1", {key: "1"}) == INVALID_CONFIG


@pytest.mark.parametrize("options", ["", "--node 1", "-X client.id=mine"])
def test_config_set_rejects_an_unknown_broker_key(cluster, options):
    cluster.refused(f"config set log.retension.ms=1 {options}", 1, "Unknown broker config name")


@pytest.mark.parametrize(
    ("assignor", "user_data", "error"),
    [("custom", b"x", GROUP_ID_NOT_FOUND), ("custom", b"", 0), ("cooperative-sticky", b"x", 0)],
)
def test_group_stays_classic_if_its_assignor_passes_user_data(client, assignor, user_data, error):
    group = f"{assignor}-{len(user_data)}"
    subscription = struct.pack(">hih1si", 0, 1, 1, b"t", -1)
    assignment = struct.pack(">hih1siii", 0, 1, 1, b"t", 1, 0, len(user_data)) + user_data
    client.retrying(lambda: client.request("find_coordinator", 3, key=group))
    joined = client.retrying(
        lambda: client.request(
            "join_group", 3, group_id=group, session_timeout_ms=60000, rebalance_timeout_ms=60000,
            protocol_type="consumer", protocols=[{"name": assignor, "metadata": subscription}],
        )
    )  # fmt: skip
    member = joined["member_id"]
    synced = client.request(
        "sync_group", 2, group_id=group, generation_id=joined["generation_id"], member_id=member,
        assignments=[{"member_id": member, "assignment": assignment}],
    )  # fmt: skip
    assert synced["error_code"] == 0
    assert client.join(group, "new", subscribed_topic_names=["t"])["error_code"] == error


def test_broker_is_no_coordinator_before_the_internal_topics_exist(start_cluster):
    client = WireClient(start_cluster(1))
    assert client.request("heartbeat", 3, group_id="g")["error_code"] == NOT_COORDINATOR
    assert client.request("end_txn", 2, transactional_id="x")["error_code"] == NOT_COORDINATOR


def test_topic_with_the_reserved_name_is_restored(build, cluster, port, tmp_path):
    """Release 0.6.0 allowed that name."""
    with Members(release(build, "0.6.0"), 1, port) as old:
        old.call("topic create __cluster_metadata -p 1")
        old.call("produce __cluster_metadata", stdin=b"kept\n")
        old.call(f"backup create {tmp_path}/backup")
    cluster.call(f"backup restore {tmp_path}/backup --topic __cluster_metadata --yes")
    assert cluster.call("consume __cluster_metadata -e") == b"kept\n"


def test_relative_log_dir_is_found_by_its_absolute_path(build, port):
    cluster = Members(build, 1, port, dev=False)
    home = os.path.realpath(cluster.path(1, ""))
    try:
        cluster.configure(1, {"log.dirs": "data,./more"})
        cluster.spawn(1, cluster.server_command(1), cwd=home)
        cluster.wait_ready(1)
        cluster.call("topic create t -p 1")

        def move(path):
            dirs = [{"path": path, "topics": [{"name": "t", "partitions": [0]}]}]
            response = WireClient(cluster).request("alter_replica_log_dirs", 2, dirs=dirs)
            return response["results"][0]["partitions"][0]["error_code"]

        for path in ("./more", f"{home}/more", f"{home}/./more/"):
            assert move(path) == 0
        for path in ("/more", f"{home}more", f"{home}/other", home, ""):
            assert move(path) == LOG_DIR_NOT_FOUND
    finally:
        cluster.close(failed=True)


def test_alter_replica_log_dirs_has_one_result_for_each_topic(cluster, client):
    path = client.request("describe_log_dirs", 2, topics=None)["results"][0]["log_dir"]
    here = [{"name": "t", "partitions": [0]}, {"name": "tt", "partitions": [0]}]
    nowhere = [{"name": "t", "partitions": [1, 2]}, {"name": "", "partitions": []}]
    dirs = [{"path": path, "topics": here}, {"path": "/nowhere", "topics": nowhere}]
    results = client.request("alter_replica_log_dirs", 2, dirs=dirs)["results"]
    assert [
        (r["topic_name"], {p["partition_index"]: p["error_code"] for p in r["partitions"]})
        for r in results
    ] == [
        ("", {}),
        ("t", {0: 0, 1: LOG_DIR_NOT_FOUND, 2: LOG_DIR_NOT_FOUND}),
        ("tt", {0: UNKNOWN_TOPIC_OR_PARTITION}),
    ]


def test_follower_serves_a_consumer_that_names_the_leader_epoch(start_cluster):
    cluster = start_cluster(3, TOLERATE_STALLS)
    cluster.call("topic create t -p 1 -r 3")
    cluster.call("produce t", stdin=b"a\n")
    [state] = comes_to(
        lambda: WireClient(cluster).request("metadata", 9, topics=[{"name": "t"}])["topics"][0],
        lambda topic: topic["partitions"] and topic["partitions"][0]["leader_epoch"] > 0,
    )["partitions"]
    follower = WireClient(cluster, state["leader_id"] % 3 + 1)

    def fetch(version, epoch):
        wanted = {"partition": 0, "current_leader_epoch": epoch, "partition_max_bytes": 1000}
        topics = [{"topic": "t", "partitions": [wanted]}]
        response = follower.request("fetch", version, replica_id=-1, max_bytes=1000, topics=topics)
        return response["responses"][0]["partitions"][0]

    epoch = state["leader_epoch"]
    assert comes_to(lambda: fetch(11, epoch), lambda p: p["records"])["high_watermark"] == 1
    assert fetch(11, epoch - 1)["error_code"] == FENCED_LEADER_EPOCH
    assert fetch(11, -1)["error_code"] == NOT_LEADER_OR_FOLLOWER
    assert fetch(10, epoch)["error_code"] == NOT_LEADER_OR_FOLLOWER


def pipelined(client, *requests):
    """Sends all requests before it reads a response."""
    with contextlib.closing(client.connect()) as connection:
        for request in requests:
            connection.send(*request)
        for api, version, _ in requests:
            yield connection.receive(api, version)


def end_request(topic):
    partitions = [{"partition_index": 0, "timestamp": -1}]
    return "list_offsets", 1, {"topics": [{"name": topic, "partitions": partitions}]}


def listed_end(response):
    return response["topics"][0]["partitions"][0]["offset"]


def test_end_offset_is_not_older_than_the_response_before_it(cluster, client):
    """Java's consumer would take it for the high watermark, and report a negative lag."""
    cluster.call("topic create polled -p 1")
    wanted = [{"topic": "polled", "partitions": [{"partition": 0, "partition_max_bytes": 1000}]}]
    fetch = {"replica_id": -1, "max_wait_ms": 50000, "min_bytes": 1, "topics": wanted}
    responses = pipelined(client, end_request("polled"), ("fetch", 4, fetch), end_request("polled"))
    assert listed_end(next(responses)) == 0
    cluster.call("produce polled", stdin=b"a\n")
    assert next(responses)["responses"][0]["partitions"][0]["high_watermark"] == 1
    assert listed_end(next(responses)) == 1


def test_reads_see_the_earlier_writes_of_their_connection(client):
    topic = {"name": "piped", "num_partitions": 1, "replication_factor": 1}
    _, described = pipelined(
        client,
        ("create_topics", 5, {"topics": [topic], "timeout_ms": 30000}),
        ("metadata", 9, {"topics": [{"name": "piped"}], "allow_auto_topic_creation": False}),
    )
    assert described["topics"][0]["error_code"] == 0
    data = [{"name": "piped", "partition_data": [{"index": 0, "records": batch(b"a")}]}]
    produce = ("produce", 3, {"acks": -1, "timeout_ms": 30000, "topic_data": data})
    responses = list(pipelined(client, *[produce, end_request("piped")] * 5))
    assert [listed_end(response) for response in responses[1::2]] == [1, 2, 3, 4, 5]


def error_codes(message):
    if isinstance(message, list):
        return {code for item in message for code in error_codes(item)}
    if not isinstance(message, dict):
        return set()
    own = {value for name, value in message.items() if name.endswith("error_code")}
    return own | error_codes(list(message.values()))


def test_an_abort_does_not_overtake_the_start_of_its_transaction(cluster, client):
    """librdkafka aborts without waiting for the response to AddPartitionsToTxn, which the
    coordinator holds until the previous transaction's markers are written."""
    cluster.call("topic create aborted -p 1")
    given = client.init_producer("aborter")
    me = {name: given[name] for name in ("producer_id", "producer_epoch")}
    me["transactional_id"] = "aborter"
    added = {**me, "topics": [{"name": "aborted", "partitions": [0]}]}
    add = ("add_partitions_to_txn", 3, {f"v3_and_below_{k}": v for k, v in added.items()})
    commit, abort = (("end_txn", 3, {**me, "committed": commits}) for commits in (True, False))
    (log,) = client.request("metadata", 12, topics=[{"name": "__transaction_state"}])["topics"]
    held = {"topic_id": log["topic_id"], "partitions": list(range(len(log["partitions"])))}
    hold = ("hold_commits", 0, {"hold_id": log["topic_id"], "duration_ms": 500, "topics": [held]})
    with contextlib.closing(client.connect()) as connection:
        assert error_codes(connection.ask(*add)) == {0}
        comes_to(lambda: error_codes(connection.ask(*hold)), lambda codes: codes == {0})
        assert error_codes(connection.ask(*commit)) == {0}
    assert error_codes(list(pipelined(client, add, abort))) == {0}


def test_records_that_arrive_too_old_can_still_be_read(cluster):
    """Applications replay old data, and tests of Kafka Streams use timestamps near 0."""

    def write_old_record(topic, options=""):
        cluster.call(f"topic create {topic} -p 1 {options}")
        cluster.call(f"produce {topic} --timestamp 10", stdin=b"old\n")

    write_old_record("replayed")
    # Retention has looked at every partition once it has emptied two later topics in turn.
    for topic in "brief", "briefer":
        write_old_record(topic, "-c retention.ms=1000")
        comes_to(lambda t=topic: cluster.partitions(t)[0]["start"], lambda start: start == 1, 60)
    assert cluster.call("consume replayed -e") == b"old\n"
