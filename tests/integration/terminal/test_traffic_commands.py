"""Topic sizes, `top` and `partition explain`, with the traffic of a foreign client."""

import contextlib
import threading

import pytest
from command_line import tool
from confluent_kafka import Producer
from harness import comes_to


def producer(cluster, name):
    return Producer({"bootstrap.servers": cluster.bootstrap, "client.id": name})


@contextlib.contextmanager
def producing(cluster, name, topic):
    """Writes to partition 0 until the block ends."""
    client, stop = producer(cluster, name), threading.Event()

    def run():
        while not stop.is_set():
            if client.flush(0.1) == 0:
                client.produce(topic, b"x" * 100_000, partition=0)

    thread = threading.Thread(target=run)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def listed(cluster, topic):
    return next(row for row in cluster.ask("topic list") if row["topic"] == topic)


def causes(cluster, partition):
    [row] = cluster.ask(f"partition explain {partition} --interval 1")
    return [finding["cause"] for finding in row["findings"]]


@pytest.fixture(scope="module", autouse=True)
def orders(cluster):
    """660 records of 1,000 bytes from two clients, read once by a third."""
    cluster.call("topic create orders -p 6 -r 3")
    for name, n in ("small", 60), ("large", 600):
        client = producer(cluster, name)
        for i in range(n):
            client.produce("orders", b"x" * 1000, partition=i % 6)
        assert client.flush(60) == 0
    cluster.call("consume orders -e -X client.id=reader")


def test_sizes(cluster):
    row = comes_to(
        lambda: listed(cluster, "orders"),
        lambda row: row["bytes"] and row["disk_bytes"] == 3 * row["bytes"],
    )
    assert 660_000 < row["bytes"] < 720_000
    described = cluster.ask("topic describe orders")
    assert described["bytes"] == sum(p["bytes"] for p in described["partitions"]) == row["bytes"]
    for line in "topic list", "topic describe orders":
        assert "KiB" in tool(cluster, line + " -o wide").stdout
        assert "SIZE" not in tool(cluster, line).stdout


def test_totals_agree_between_clients_topics_and_brokers(cluster):
    clients = cluster.ask("top --total --sort in")
    assert [(c["client_id"], c["records_in"], c["records_out"]) for c in clients] == [
        ("large", 600, 0),
        ("small", 60, 0),
        ("reader", 0, 660),
    ]
    assert {(c["user"], c["host"]) for c in clients} == {("ANONYMOUS", "127.0.0.1")}
    size = listed(cluster, "orders")["bytes"]
    for view in "client", "topic", "broker":
        rows = cluster.ask(f"top --total --by {view}")
        assert [
            sum(row[key] for row in rows)
            for key in ("bytes_in", "bytes_out", "records_in", "records_out")
        ] == [size, size, 660, 660]
    assert [c["client_id"] for c in cluster.ask("top --total --sort out -l 1")] == ["reader"]
    assert "Nothing was produced" in tool(cluster, "top --by topic --interval 1").stdout


def test_a_throttled_client_is_found(cluster):
    cluster.call("topic create limited -p 1 -r 3")
    cluster.call("quota set --client greedy producer_byte_rate=50000")
    with producing(cluster, "greedy", "limited"):
        rows = comes_to(
            lambda: cluster.ask("top --sort throttled --interval 1"),
            lambda rows: rows and rows[0]["throttled_percent"] > 0,
        )
        assert (rows[0]["client_id"], rows[0]["quota"]) == ("greedy", "producer_byte_rate")
        comes_to(lambda: causes(cluster, "limited/0"), lambda found: "quota" in found)


def test_rejected_batches_are_explained(cluster):
    cluster.call("topic create narrow -p 1 -r 3 -c max.message.bytes=1000")
    with producing(cluster, "oversized", "narrow"):
        comes_to(
            lambda: tool(cluster, "partition explain narrow --interval 1").stdout,
            lambda text: "MESSAGE_TOO_LARGE" in text,
        )


def test_topics_beyond_one_step_are_counted(cluster):
    cluster.call("topic create many -p 1100 -r 1 --wait 120")
    cluster.call("produce many -p 1099", stdin=b"last\n")
    rows = {row["topic"]: row["records_in"] for row in cluster.ask("top --total --by topic")}
    assert (rows["many"], rows["orders"]) == (1, 660)
    cluster.call("topic delete many --yes")


def test_permissions(cluster):
    cluster.call("topic create secret -p 1")
    cluster.call("produce secret", stdin=b"x\n")
    cluster.call("acl allow other all topic:secret")
    assert "secret" not in [row["topic"] for row in cluster.ask("top --total --by topic")]
    cluster.call("acl allow ANONYMOUS alter cluster")  # implies Describe only
    cluster.refused("top --total", 1, "DescribeConfigs")
    assert len(cluster.ask("top --total --by broker")) == 3
    assert "no_leader" not in causes(cluster, "orders/0")
    cluster.call("acl allow ANONYMOUS all cluster")


@pytest.mark.parametrize(
    ("line", "status"),
    [("top --by host", 2), ("top --by topic --sort throttled", 2), ("partition explain none/0", 3)],
)
def test_invalid_arguments(cluster, line, status):
    assert tool(cluster, line).returncode == status


def test_with_a_killed_broker(cluster):
    size = listed(cluster, "orders")["bytes"]
    cluster.end(3)
    del cluster.ports[3]
    cluster.wait_state(3, "down")
    comes_to(lambda: causes(cluster, "orders/0"), lambda found: "replica_down" in found)
    assert sorted(row["node"] for row in cluster.ask("top --total --by broker")) == [1, 2]
    # The other partitions may still be electing their leaders.
    comes_to(
        lambda: listed(cluster, "orders"),
        lambda row: (row["bytes"], row["disk_bytes"]) == (size, 2 * size),
    )


def test_without_describe_on_the_cluster(cluster):
    cluster.call("acl deny ANONYMOUS describe cluster")
    assert listed(cluster, "orders")["bytes"] is None
    cluster.refused("top --total --by broker", 1, "CLUSTER_AUTHORIZATION_FAILED")
