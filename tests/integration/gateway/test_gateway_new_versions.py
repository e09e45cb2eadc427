"""A gateway does not offer request versions that it could forward to a broker without them."""

import os

import pytest
from gateway_cluster import GatewayCluster
from gateway_wire import Client
from harness import ROOT, comes_to
from release import release
from rosters import streams_description, streams_join, subtopology

pytestmark = pytest.mark.slow
UPDATE = "streams_group_topology_description_update"


class Upgrading(GatewayCluster):
    def __init__(self, build, port):
        super().__init__(build, port, balanced=False)
        old = os.path.join(ROOT, release(os.path.relpath(build, ROOT), "0.4.0"), "flotilla")
        self.binaries = dict.fromkeys(self.ports, old)

    def upgrade(self, node):
        del self.binaries[node]
        self.end(node)
        self.restart(node)
        self.wait_all()


def test_a_gateway_offers_the_new_versions_once_all_brokers_serve_them(build, port):
    def offered():
        apis = Client(cluster, 1).ask("api_versions", 0, {})["api_keys"]
        return {a["api_key"]: a["max_version"] for a in apis if a["api_key"] in (88, 89, 93)}

    def succeeds(api, version, request):
        comes_to(lambda: Client(cluster, 1).ask(api, version, request),
                 lambda response: response["error_code"] == 0)

    groups = [f"app-{i}" for i in range(6)]  # their coordinators are on all brokers
    with Upgrading(build, port) as cluster:
        cluster.call("topic create input")
        cluster.upgrade(1)
        assert offered() == {88: 0, 89: 0}
        succeeds("find_coordinator", 3, {"key": "app"})
        for group in groups:
            succeeds("streams_group_heartbeat", 0, streams_join(group, subtopology("input")))

        cluster.upgrade(2)
        cluster.upgrade(3)
        cluster.call("cluster finalize --yes")
        comes_to(offered, lambda versions: versions == {88: 1, 89: 1, 93: 0})
        for group in groups:
            succeeds("streams_group_heartbeat", 1, streams_join(group, subtopology("input")))
            succeeds(UPDATE, 0, streams_description(group))
