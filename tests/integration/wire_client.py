"""Sends single Kafka requests, including those that no client library would send."""

from collections.abc import Callable
from typing import Any

import messages
from harness import comes_to
from members import Members

APIS = messages.load()
Message = dict[str, Any]

LOAD_IN_PROGRESS, NOT_AVAILABLE, NOT_COORDINATOR, CONCURRENT_TRANSACTIONS = 14, 15, 16, 51
RETRIABLE = (LOAD_IN_PROGRESS, NOT_AVAILABLE, NOT_COORDINATOR, CONCURRENT_TRANSACTIONS)


class WireClient:
    """Talks to one broker, on a new connection for each request."""

    def __init__(self, cluster: Members, node: int = 1) -> None:
        self.cluster = cluster
        self.port = cluster.ports[node]

    def connect(self, client_id: str = "wire-client") -> messages.Connection:
        return messages.Connection("127.0.0.1", self.port, APIS, client_id)

    def request(self, api: str, version: int, **fields: object) -> Message:
        connection = self.connect()
        try:
            return connection.ask(api, version, fields)
        finally:
            connection.close()

    def retrying(self, send: Callable[[], Message]) -> Message:
        """Repeats a request until the coordinator is ready for it."""
        return comes_to(send, lambda response: response["error_code"] not in RETRIABLE)

    def init_producer(self, name: str, **fields: object) -> Message:
        self.retrying(lambda: self.request("find_coordinator", 3, key=name, key_type=1))
        return self.retrying(
            lambda: self.request(
                "init_producer_id", 4, transactional_id=name, transaction_timeout_ms=60000, **fields
            )
        )

    def join(self, group: str, member: str, **fields: object) -> Message:
        """Joins a KIP-848 consumer group."""
        self.retrying(lambda: self.request("find_coordinator", 3, key=group, key_type=0))
        return self.retrying(
            lambda: self.request(
                "consumer_group_heartbeat",
                1,
                group_id=group,
                member_id=member,
                member_epoch=0,
                rebalance_timeout_ms=60000,
                topic_partitions=[],
                **fields,
            )
        )

    def describe(self, group: str) -> Message:
        return self.request("consumer_group_describe", 0, group_ids=[group])["groups"][0]


def heartbeat(cluster, kind, request):
    """Sends the heartbeat of a share or streams group to its coordinator."""
    wire = WireClient(cluster)

    def send():
        found = wire.retrying(lambda: wire.request("find_coordinator", 3, key=request["group_id"]))
        coordinator = WireClient(cluster, found["node_id"])
        return coordinator.request(f"{kind}_group_heartbeat", int(kind == "share"), **request)

    return wire.retrying(send)


def wait_for_preferred_leaders(cluster):
    """Waits until restarted brokers lead their partitions again, including internal ones."""

    def displaced():
        return [
            (node, topic["name"], partition)
            for node in cluster.ports
            for topic in WireClient(cluster, node).request("metadata", 9, topics=None)["topics"]
            for partition in topic["partitions"]
            if partition["leader_id"] != partition["replica_nodes"][0]
        ]

    comes_to(displaced, lambda partitions: not partitions, 120, 0.25)
