"""Flotilla's private APIs: who sees them, and what the broker rejects."""

from collections.abc import Callable
from typing import Any

from members import Members
from wire_client import APIS, WireClient

FIRST_PRIVATE_KEY = 10000
UNKNOWN_PARTITION, INVALID_REQUEST, POLICY_VIOLATION = 3, 42, 44
SOFTWARE = {"client_software_name": "test", "client_software_version": "1"}


def test_api_versions_lists_private_apis_only_on_request(
    start_cluster: Callable[..., Members],
) -> None:
    wire = WireClient(start_cluster(1))
    plain = wire.request("api_versions", 3, **SOFTWARE)
    assert not plain.get("private_apis")
    assert all(api["api_key"] < FIRST_PRIVATE_KEY for api in plain["api_keys"])

    full = wire.request("api_versions", 3, include_private_apis=True, **SOFTWARE)
    assert full["api_keys"] == plain["api_keys"]
    assert {api["api_key"] for api in full["private_apis"]} == {
        api.key for api in APIS.values() if api.key >= FIRST_PRIVATE_KEY
    }


def test_the_broker_guards_a_disk_that_partitions_need(
    start_cluster: Callable[..., Members],
) -> None:
    cluster = start_cluster(1)
    wire = WireClient(cluster)
    cluster.call("topic create single -p 2")
    rejected = wire.request("replace_disk", 0, broker_id=1)
    assert rejected["error_code"] == POLICY_VIOLATION
    assert "partitions would be left without a leader" in rejected["error_message"]
    for validate_only in True, False:
        assert b"once" not in cluster.call("config get --node 1")
        fields = {"accept_data_loss": True, "validate_only": validate_only}
        assert wire.request("replace_disk", 0, broker_id=1, **fields)["error_code"] == 0
    assert b"once" in cluster.call("config get --node 1")


def test_invalid_requests_are_rejected(start_cluster: Callable[..., Members]) -> None:
    wire = WireClient(start_cluster(1))
    cases: list[tuple[str, dict[str, object]]] = [
        ("drain_broker", {"broker_id": 1, "mode": "everything"}),
        ("drain_broker", {"broker_id": -1, "mode": "none"}),
        ("drain_broker", {"broker_id": 1, "mode": "leaders", "until_ms": -1}),
        ("drain_broker", {"broker_id": 9, "mode": "leaders"}),
        ("replace_disk", {"broker_id": -1}),
        ("adopt_tier", {"generation": "x"}),
        ("salvage_replicas", {"mode": 4}),
        ("describe_broker_impact", {"sizes": [{"bytes": -1}]}),
        ("describe_broker_impact", {"sizes": [{"bytes": 2**60}] * 2}),
        ("describe_broker_impact", {"disks": [{"free_bytes": -(2**63)}]}),
    ]
    for api, fields in cases:
        assert wire.request(api, 0, **fields)["error_code"] == INVALID_REQUEST, (api, fields)


def test_the_old_forms_agree_with_the_named_messages(start_cluster: Callable[..., Members]) -> None:
    cluster = start_cluster(1)
    wire = WireClient(cluster)
    cluster.call("topic create t -p 1")
    cluster.call("produce t", stdin=b"a\nb\n")

    def quorum(name: str) -> list[dict[str, Any]]:
        topic = {"topic_name": name, "partitions": [{}, {"partition_index": 1}]}
        (found,) = wire.request("describe_quorum", 2, topics=[topic])["topics"]
        assert found["topic_name"] == name
        return found["partitions"]

    (old,), broker = quorum("/"), wire.request("describe_broker", 0)
    assert old["current_voters"][0]["replica_id"] == broker["node_id"] == 1
    assert 0 < old["current_voters"][0]["last_fetch_timestamp"] <= broker["wall_clock_ms"]

    topics = [{"name": "t", "partitions": [0, 1]}]
    replica, unknown = wire.request("describe_replicas", 0, topics=topics)["topics"][0][
        "partitions"
    ]
    old, old_unknown = quorum("/t")
    assert old_unknown["error_code"] == unknown["error_code"] == UNKNOWN_PARTITION
    assert old["current_voters"][0]["log_end_offset"] == replica["log_end_offset"] == 2
    assert old["current_voters"][0]["last_caught_up_timestamp"] == replica["last_timestamp_ms"] > 0
    assert old["observers"][0]["replica_id"] == replica["condition"] == 0

    salvage = {"election_type": 100, "topic_partitions": [{"topic": "t", "partitions": [0, 1]}]}
    (result,) = wire.request("elect_leaders", 2, **salvage)["replica_election_results"]
    assert [p["error_code"] for p in result["partition_result"]] == [0, UNKNOWN_PARTITION]

    impact = wire.request("describe_broker_impact", 0, broker_id=1)
    for drain, obstacles in ("leaders", "leader_obstacles"), ("replicas", "replica_obstacles"):
        old = wire.request(
            "describe_cluster", 2, include_health=True, drain=drain, drain_broker_id=1
        )
        assert old["drain_obstacles"] == impact[obstacles] != []
