"""Brokers that know each other by name keep working while the name server hangs."""

import os
import signal
from pathlib import Path
from unittest import mock

import pytest
from harness import comes_to
from preloaded_faults import Faults

NODES = (1, 2, 3)


@pytest.fixture
def faults(tmp_path):
    faults = Faults(tmp_path)
    faults.set("dns", "127.0.0.1")
    return faults


def restart(cluster, faults, *nodes):
    def named(node):
        return cluster.properties(node)["peer.listener"].replace("127.0.0.1", f"b{node}.test")

    for node in nodes:
        cluster.end(node, signal.SIGKILL)
    with mock.patch.dict(os.environ, faults.environment):
        for node in nodes:
            seeds = ",".join(map(named, NODES))
            cluster.restart(node, "peer.listener=" + named(node), "seeds=" + seeds)
    cluster.call("cluster health --until-healthy --wait 40")


@pytest.fixture
def cluster(start_cluster, faults):
    cluster = start_cluster(3)
    cluster.call("topic create t -p 3 -r 3")
    restart(cluster, faults, *NODES)  # registers the names
    restart(cluster, faults, *NODES)  # connects only by name
    return cluster


def test_brokers_restart_and_reconnect_while_the_name_server_hangs(cluster, faults):
    faults.set("dns", "hang")
    restart(cluster, faults, 3)
    restart(cluster, faults, *NODES)
    cluster.call("produce t", stdin=b"x\n")


def test_the_name_server_overrides_stored_addresses(cluster, faults):
    hosts = Path(cluster.path(3, "data/hosts"))
    hosts.write_bytes(b"\n \n\0\xff\nx y\n" + b"9" * 5000 + b"\n127.0.0.9 b1.test\n")
    restart(cluster, faults, 3)
    expected = [b"127.0.0.1 b%d.test" % node for node in NODES]
    comes_to(hosts.read_bytes, lambda text: sorted(text.splitlines()) == expected)
