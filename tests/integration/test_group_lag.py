"""The group commands, also with a coordinator that does not compute the lag."""

import json
import os
import signal
from contextlib import closing

import pytest
from client_retries import commit_offsets
from confluent_kafka import Consumer, TopicPartition
from harness import ROOT, comes_to, http_get, run
from members import Members
from release import release


@pytest.mark.parametrize("version", [None, pytest.param("0.3", marks=pytest.mark.slow)])
def test_lag_and_state(build, flotilla, port, version):
    folder = release(os.path.relpath(build, ROOT), version) if version else build
    cluster = Members(
        folder,
        3,
        port,
        [
            "offsets.topic.num.partitions=1",
            "group.consumer.min.heartbeat.interval.ms=100",
            "group.consumer.heartbeat.interval.ms=100",
        ],
    )

    def ask(line):
        return json.loads(run([flotilla, *line.split(), "-o", "json", "-b", cluster.bootstrap]))

    def member():
        settings = {"group.id": "g", "group.protocol": "consumer", "enable.auto.commit": False}
        consumer = Consumer({"bootstrap.servers": cluster.bootstrap, **settings})
        consumer.subscribe(["a", "b"], on_revoke=lambda *_: None)
        return closing(consumer)

    try:
        cluster.start()
        for topic in "ab":
            cluster.call(f"topic create {topic} -p 2")
            cluster.call(f"produce {topic} -p 0", stdin=b"x\n" * 10)
        cluster.call("group reset-offsets g -t a --to 1 -y")
        cluster.call("topic trim a -p 0 --before 6 -y")
        assert ask("cluster health --until-healthy")["healthy"]
        with member() as first:
            comes_to(
                lambda: first.poll(0.1) or first.assignment(),
                lambda _: len(first.assignment()) == 4,
            )
            group = ask("group explain g --stuck 0")
            assert (group["lag"], group["unknown_partitions"]) == (4, 1)
            assert [row["state"] for row in group["offsets"]] == [
                "stuck",
                "read",
                "unknown",
                "read",
            ]
            with member():  # The first no longer polls, so it revokes nothing.
                comes_to(
                    lambda: ask("group list")[0]["state"], lambda state: state == "Reconciling"
                )
    finally:
        cluster.close(failed=True)


@pytest.mark.slow
def test_lag_and_health_during_an_upgrade(build, flotilla, port):
    old = release(os.path.relpath(build, ROOT), "0.3")
    settings = ["offsets.topic.num.partitions=3", f"http.listener=127.0.0.1:{port + 21}"]

    def rest(node, path):
        return json.loads(http_get(f"127.0.0.1:{port + 20 + node}", "/v1/" + path))

    with Members(old, 3, port, settings) as cluster:
        cluster.end(1, signal.SIGTERM)
        cluster.binary = flotilla
        cluster.restart(1)
        cluster.healthy()
        cluster.call("topic create t -p 4 -r 1")
        for partition in range(4):
            cluster.call(f"produce t -p {partition}", stdin=b"x\n" * 10)
        for group in "abc":  # one for each coordinator
            client = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group})
            with closing(client):
                commit_offsets(client, *(TopicPartition("t", p, 1) for p in range(3)))
            for node in cluster.ports:
                rows = rest(node, f"groups/{group}/offsets")["offsets"]
                assert [row["lag"] for row in rows] == [9, 9, 9]
        cluster.call("topic trim t --before 6 -y")
        groups = [cluster.ask(f"group explain {group}") for group in "abc"]
        assert [group["lag"] for group in groups] == [12, 12, 12]
        # Only the upgraded coordinator lists the partition without an offset.
        assert {group["unknown_partitions"] for group in groups} == {0, 1}
        comes_to(lambda: rest(1, "cluster/health")["problems"], [].__eq__)
        cluster.end(3)
        down = {"kind": "broker-down", "reason": "broker 3 is down"}
        comes_to(lambda: rest(1, "cluster/health")["problems"], lambda found: down in found)
