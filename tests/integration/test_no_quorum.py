"""Changes without a quorum: they fail quickly, truthfully, and stay undone."""

import contextlib
import signal
import socket
import struct
import threading
from concurrent.futures import ThreadPoolExecutor

import messages
import pytest
from command_line import tool
from harness import comes_to

TIMED_OUT = 124
INCREMENTAL_ALTER_CONFIGS = 44
AUTHORIZER = (
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found=true",
)

METADATA_CHANGES = [
    "topic create new",
    "topic delete orders --yes",
    "topic add-partitions orders --by 1",
    "topic alter orders -c retention.ms=1000",
    "config set log.retention.ms=1000",
    "node drain 1",
    "node undrain 1",
    "partition move orders --to 3,2,1",
    "plan pause",
    "quota set --user alice producer_byte_rate=1000",
    "user create alice",
    "acl allow alice read topic:orders",
    "role add billing alice",
]
PARTITION_CHANGES = [
    "topic trim orders --before end --yes",
    "group reset-offsets billing --to beginning --topic orders --yes",
    "group delete billing --yes",
    "txn abort payments --yes",
]


def address(cluster, node):
    return "127.0.0.1:%d" % cluster.ports[node]


def lose_quorum(cluster):
    """Kills two brokers, among them the controller. Returns (survivor, killed)."""
    controller = cluster.ask("cluster status")["controller"]
    survivor = min({1, 2, 3} - {controller})
    killed = [controller, *({1, 2, 3} - {controller, survivor})]
    for node in reversed(killed):
        cluster.end(node)
    return survivor, killed


def regain_quorum(cluster, killed):
    for node in killed:
        cluster.restart(node)
    cluster.healthy()


def retention_changes(cluster):
    changes = [event["detail"] for event in cluster.ask("audit") if event["action"] == "set"]
    return [detail for detail in changes if "retention.ms" in detail]


def rejected_change(cluster):
    """Repeats the command if the remaining broker was too busy to answer within the wait."""
    return comes_to(
        lambda: tool(cluster, "topic alter orders -c retention.ms=1000 --wait 2"),
        lambda done: "Nothing was changed" in done.stderr,
    )


@pytest.mark.slow
def test_every_change_fails_before_the_default_wait_and_stays_undone(start_cluster):
    cluster = start_cluster(3, *AUTHORIZER)
    cluster.call("topic create orders -p 1 -r 3")
    cluster.call("group reset-offsets billing --to end --topic orders --yes")
    before = cluster.ask("audit")
    _, killed = lose_quorum(cluster)

    lines = METADATA_CHANGES + PARTITION_CHANGES
    with ThreadPoolExecutor(len(lines)) as pool:
        results = list(pool.map(lambda line: tool(cluster, line, "secret\n"), lines))
    for line, done in zip(lines, results, strict=True):
        assert done.returncode == TIMED_OUT, (line, done.stderr)
        assert "has no quorum" in done.stderr, (line, done.stderr)
        assert "No broker responds" not in done.stderr, line
        assert "within 30 s" not in done.stderr, line
        assert line in PARTITION_CHANGES or "Nothing was changed" in done.stderr, line

    regain_quorum(cluster, killed)
    assert [e for e in cluster.ask("audit") if e not in before and e["user"]] == []


def test_change_of_a_disconnected_client_is_dropped(start_cluster):
    cluster = start_cluster(3)
    cluster.call("topic create orders -p 1 -r 3")
    survivor, killed = lose_quorum(cluster)

    assert rejected_change(cluster).returncode == TIMED_OUT

    # Any other client that gives up: it sends the change and disconnects.
    c = messages.Connection("127.0.0.1", cluster.ports[survivor], messages.load())
    with contextlib.closing(c):
        config = {"name": "retention.ms", "config_operation": 0, "value": "2000"}
        resource = {"resource_type": 2, "resource_name": "orders", "configs": [config]}
        c.socket.settimeout(0.5)
        with pytest.raises(TimeoutError):
            c.ask("incremental_alter_configs", 1, {"resources": [resource]})

    regain_quorum(cluster, killed)
    cluster.call("topic alter orders -c retention.ms=86400000")
    assert retention_changes(cluster) == ["retention.ms=86400000"]
    for event in cluster.ask("audit"):
        assert "2 seconds" not in event["detail"] or "timed out" in event["detail"]


def test_quorum_is_checked_for_a_user_who_may_not_describe_the_cluster(start_cluster):
    cluster = start_cluster(3, *AUTHORIZER)
    cluster.call("acl allow admin all cluster")
    cluster.call("topic create orders -p 1 -r 3")
    cluster.end(2)
    cluster.end(3)
    assert rejected_change(cluster).returncode == TIMED_OUT


def read_frame(sock):
    head = sock.recv(4, socket.MSG_WAITALL)
    if len(head) < 4:
        return b""
    return head + sock.recv(struct.unpack(">i", head)[0], socket.MSG_WAITALL)


def relay(client, port, is_lost, lost_api, on_request):
    """Forwards requests, but disconnects instead of returning a change's response."""
    with client, contextlib.suppress(OSError):
        with socket.create_connection(("127.0.0.1", port)) as broker:
            while request := read_frame(client):
                on_request(request)
                broker.sendall(request)
                response = read_frame(broker)
                api = struct.unpack_from(">h", request, 4)[0]
                if api == lost_api and is_lost():
                    return
                client.sendall(response)


@contextlib.contextmanager
def lossy_proxy(
    port, is_lost=lambda: True, lost_api=INCREMENTAL_ALTER_CONFIGS, on_request=lambda _: None
):
    def serve():
        with contextlib.suppress(OSError):
            while True:
                args = (server.accept()[0], port, is_lost, lost_api, on_request)
                threading.Thread(target=relay, args=args, daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as server:
        threading.Thread(target=serve, daemon=True).start()
        yield "127.0.0.1:%d" % server.getsockname()[1]
        server.shutdown(socket.SHUT_RDWR)


def test_change_with_a_lost_response_is_unknown_and_made_once(start_cluster):
    cluster = start_cluster(1, "offsets.topic.replication.factor=1")
    cluster.call("topic create orders -p 1")
    with lossy_proxy(cluster.ports[1]) as proxy:
        done = tool(cluster, "topic alter orders -c retention.ms=1000 --wait 10 -b " + proxy)
    assert done.returncode == TIMED_OUT
    assert "outcome is unknown" in done.stderr
    assert retention_changes(cluster) == ["retention.ms=1000"]


def test_resent_change_warns_that_the_first_attempt_may_still_apply(start_cluster):
    cluster = start_cluster(1, "offsets.topic.replication.factor=1")
    cluster.call("topic create orders -p 1")
    losses = iter([True])
    with lossy_proxy(cluster.ports[1], lambda: next(losses, False)) as proxy:
        done = tool(cluster, "topic alter orders -c retention.ms=1000 --wait 60 -b " + proxy)
    assert done.returncode == 0
    assert "outcome of the first attempt is unknown" in done.stderr
    assert retention_changes(cluster) == ["retention.ms=1000"]


@pytest.mark.slow
def test_change_goes_around_a_hung_controller(start_cluster):
    cluster = start_cluster(3)
    cluster.call("topic create orders -p 1 -r 3")
    controller = cluster.ask("cluster status")["controller"]
    first = address(cluster, controller) + "," + cluster.bootstrap
    cluster.kill(controller, signal.SIGSTOP)
    try:
        done = tool(cluster, "topic alter orders -c retention.ms=1000 -b " + first)
    finally:
        cluster.kill(controller, signal.SIGCONT)
    assert done.returncode == 0, done.stderr
    cluster.healthy()
    assert retention_changes(cluster) == ["retention.ms=1000"]
