"""How commands retry, tested with the proxy that intercepts the requests of backups."""

import json
import socket
import subprocess
import threading

import pytest
from backup_cluster import TIMEOUT, Once, commit, producer, read, read_frame, write

pytestmark = pytest.mark.slow

PRODUCE, EXPLAIN_GROUP = 0, 10000


def run(cluster, hook, line, text=""):
    cluster.hook = hook
    command = [cluster.binary, *line.split(), "-b", cluster.gateway]
    done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=TIMEOUT)
    cluster.hook = None
    assert done.returncode == 0, done.stderr
    assert not cluster.errors
    return done.stdout


def test_a_silent_coordinator_leaves_time_for_the_fallback(cluster):
    cluster.call("topic create data -p 1 -r 3")
    write(producer(cluster), "data", [("key", "value")] * 5)
    commit(cluster, "readers", "data", 2)
    finished = threading.Event()

    def hold_this_request():
        cluster.turn.release()
        finished.wait(TIMEOUT)
        cluster.turn.acquire()

    hook = Once(EXPLAIN_GROUP, hold_this_request)
    try:
        assert json.loads(run(cluster, hook, "group describe readers -o json"))["lag"] == 3
    finally:
        finished.set()
    assert hook.fired


def test_timestamp_zero_is_written_once_after_a_lost_response(cluster):
    cluster.call("topic create data -p 1 -r 3 -c retention.ms=-1")

    def deliver_and_kill(api, request):
        if api == PRODUCE and b"second" in request and cluster.pid(1):
            with socket.create_connection(("127.0.0.1", cluster.gateway_ports[1])) as broker:
                broker.sendall(request)
                with broker.makefile("rb") as responses:
                    read_frame(responses)
            cluster.end(1)

    values = ["first", "second", "third"]
    lines = "\n".join(json.dumps({"value": value, "timestamp": 0}) for value in values)
    run(cluster, deliver_and_kill, "produce data -p 0 --json --keep-timestamps --wait 120", lines)
    assert not cluster.pid(1)
    assert [record[1].decode() for record in read(cluster, "data").values()] == values
