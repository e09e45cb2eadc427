"""kafka-console-share-consumer.sh and kafka-share-groups.sh, while the coordinator is killed."""

import subprocess

import pytest
from harness import Lines, comes_to, die_with_parent, run
from kafka_path import kafka_path
from wire_client import WireClient


@pytest.mark.slow
def test_consume_describe_reset_and_delete(start_cluster, request):
    cluster = start_cluster(3)

    def command(script, arguments):
        return [f"{kafka_path()}/bin/{script}.sh", "--bootstrap-server", cluster.bootstrap,
                *arguments.split()]

    def tool(arguments):
        return run(command("kafka-share-groups", f"--timeout 120000 {arguments}"),
                   timeout=180).decode()

    def start_and_lag():
        rows = tool("--describe --group workers").splitlines()
        return [row.split()[-2:] for row in rows if " jobs " in row]

    cluster.call("topic create jobs -p 1")
    cluster.call("produce jobs", stdin=b"skipped\n")
    tool("--reset-offsets --group workers --topic jobs --to-latest --execute")
    cluster.call("produce jobs", stdin=b"first\n")
    consumer = subprocess.Popen(
        command("kafka-console-share-consumer", "--group workers --topic jobs"),
        stdout=subprocess.PIPE, preexec_fn=die_with_parent)
    request.addfinalizer(consumer.kill)
    lines = Lines(consumer.stdout)
    assert lines.next(180).strip() == "first"
    comes_to(start_and_lag, lambda rows: rows == [["2", "0"]], seconds=180)

    cluster.end(WireClient(cluster).request("find_coordinator", 3, key="workers")["node_id"])
    cluster.call("produce jobs", stdin=b"second\n")
    assert lines.next(180).strip() == "second"
    assert "jobs:0" in tool("--describe --group workers --members")
    consumer.terminate()
    consumer.wait(120)
    comes_to(lambda: tool("--list --state").split(),
             lambda words: words[-2:] == ["workers", "Empty"], seconds=180)

    tool("--reset-offsets --group workers --all-topics --to-earliest --execute")
    assert start_and_lag() == [["0", "3"]]
    assert "Successful" in tool("--delete-offsets --group workers --topic jobs")
    assert "successful" in tool("--delete --group workers")
