"""Flotilla's private APIs: who sees them, and what the broker rejects."""

from collections.abc import Callable

from members import Members
from wire_client import APIS, WireClient

FIRST_PRIVATE_KEY = 10000
INVALID_REQUEST, POLICY_VIOLATION = 42, 44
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
