"""Only clients that request them see Flotilla's private APIs."""

from collections.abc import Callable

from members import Members
from wire_client import APIS, WireClient

FIRST_PRIVATE_KEY = 10000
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
