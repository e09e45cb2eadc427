"""The group commands, also with a coordinator that does not compute the lag."""

import json
import os
from contextlib import closing

import pytest
from confluent_kafka import Consumer
from harness import ROOT, comes_to, run
from members import Members
from release import release


@pytest.mark.parametrize("commit", [None, pytest.param("6236231f448b", marks=pytest.mark.slow)])
def test_lag_and_state(build, flotilla, port, commit):
    folder = release(os.path.relpath(build, ROOT), commit) if commit else build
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
