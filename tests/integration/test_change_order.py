"""The changes of one connection take effect in the order of their requests."""

import os
import signal

import pytest
from wire_client import WireClient

TOPIC, BROKER, SET = 2, 4, 0


def resource(kind, name, key, value, **more):
    configs = [{"name": key, "value": value, **more}]
    return {"resource_type": kind, "resource_name": name, "configs": configs}


def retention(ms, **more):
    return resource(TOPIC, "t", "retention.ms", str(ms), **more)


STORE = resource(BROKER, "1", "listener.name.a.ssl.keystore.location", "/a", config_operation=SET)
# Requests that wait for something before they submit their change.
FIRST = {
    "controller": ("alter_configs", 1, {"resources": [retention(1000)]}),
    "store check": (
        "incremental_alter_configs",
        0,
        {"resources": [retention(1000, config_operation=SET), STORE]},
    ),
}


@pytest.mark.parametrize("waits_for", FIRST)
def test_a_config_change_is_not_overtaken(start_cluster, waits_for):
    cluster = start_cluster(1, "shards=1")
    cluster.call("topic create t")
    client = WireClient(cluster)
    connection = client.connect()
    second = (
        "incremental_alter_configs",
        0,
        {"resources": [retention(2000, config_operation=SET)]},
    )

    os.kill(cluster.pid(1), signal.SIGSTOP)  # so that both arrive at once
    try:
        connection.send(*FIRST[waits_for])
        connection.send(*second)
    finally:
        os.kill(cluster.pid(1), signal.SIGCONT)
    with connection.socket, connection.socket.makefile("rb") as stream:
        for _ in range(2):
            assert stream.read(int.from_bytes(stream.read(4), "big"))

    topic = {"resource_type": TOPIC, "resource_name": "t", "configuration_keys": ["retention.ms"]}
    (result,) = client.request("describe_configs", 4, resources=[topic])["results"]
    assert result["configs"][0]["value"] == "2000"
