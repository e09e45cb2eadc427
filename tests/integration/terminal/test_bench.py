"""`flotilla bench`: pre-encoded batches, --duration, and latency from the intended send time."""

import collections
import contextlib
import json
import signal
import subprocess
import time

import pytest
from command_line import tool
from harness import run, until
from members import Members


def stored(cluster, topic):
    """The number of records of each partition and size, read by kcat with checksums verified."""
    options = ["-e", "-m", "60", "-f", "%p %S\n", "-X", "check.crcs=true"]
    out = run(["kcat", "-C", "-b", cluster.bootstrap, "-t", topic, *options], timeout=120)
    return collections.Counter(tuple(map(int, line.split())) for line in out.splitlines())


@contextlib.contextmanager
def running(command):
    """Yields the process after its first progress report."""
    with subprocess.Popen(
        [*command, "-o", "json"], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        try:
            assert "records" in json.loads(process.stderr.readline())
            yield process
        finally:
            process.kill()


def result_of(process):
    out, errors = process.communicate(timeout=120)
    assert process.returncode == 0, errors
    return json.loads(out)


@pytest.fixture
def topic(cluster):
    name = f"bench-{time.monotonic_ns()}"
    cluster.call(f"topic create {name} -p 6 -r 3")
    return name


@pytest.mark.parametrize(
    "options",
    [
        "",
        "--connections 3 --in-flight 2 --max-request-size 1 --acks 1",
        "--batch-size 1000000",  # requests that do not fit the socket's buffer
    ],
)
def test_pre_encoded_writes_the_requested_records(cluster, topic, options):
    result = cluster.ask(f"bench produce {topic} --pre-encoded -n 6001 -s 2000 {options}")
    assert (result["records"], result["failed"]) == (6001, 0)
    until(lambda: stored(cluster, topic).total() == 6001, lambda: repr(stored(cluster, topic)))
    assert set(stored(cluster, topic)) == {(partition, 2000) for partition in range(6)}


def test_rate_spreads_the_batches_evenly(cluster, topic):
    result = cluster.ask(f"bench produce {topic} --pre-encoded -n 65 -s 10 --batch-size 100 -r 200")
    assert result["seconds"] >= 0.3
    assert stored(cluster, topic) == {(p, 10): 15 if p == 0 else 10 for p in range(6)}


@pytest.mark.parametrize("mode", ["", "--pre-encoded"])
def test_duration_ends_the_run(cluster, topic, mode):
    result = cluster.ask(f"bench produce {topic} --duration 1 -r 160 {mode}")
    assert result["seconds"] >= 1
    assert 0 < result["records"] <= 160


@pytest.mark.parametrize(
    "one_at_a_time",
    [
        "-X queue.buffering.max.messages=1 -X linger.ms=0",
        "--pre-encoded --batch-size 1 --in-flight 1 --max-request-size 1",
    ],
)
def test_latency_includes_the_backlog(cluster, topic, one_at_a_time):
    """All records are due at once, so the last has waited for the whole run."""
    result = cluster.ask(f"bench produce {topic} -n 60 -r 100000000 {one_at_a_time}")
    run_ms = result["seconds"] * 1000
    assert run_ms / 2 < result["p99_9_ms"] < run_ms + 1
    assert result["p50_ms"] < result["p99_9_ms"] <= result["max_ms"] < run_ms + 1


def test_end_to_end_latency_includes_a_stall_of_the_client(cluster, topic):
    with running(cluster.command(f"bench latency {topic} -n 400 -r 100")) as process:
        process.send_signal(signal.SIGSTOP)
        time.sleep(2)  # the stall, in which up to half of the records become due
        process.send_signal(signal.SIGCONT)
        result = result_of(process)
    assert result["acknowledged"]["p95_ms"] > 1500
    assert result["consumed"]["p95_ms"] > 1500


@pytest.mark.parametrize(
    ("options", "status", "message"),
    [
        ("--in-flight 2", 2, "--in-flight requires --pre-encoded"),
        ("--pre-encoded --acks 0", 2, "requires --acks 1 or --acks all"),
        ("--pre-encoded --connections 0", 2, "--connections"),
        ("--pre-encoded --batch-size 2000000", 1, "MSG_SIZE_TOO_LARGE"),
    ],
)
def test_errors(cluster, topic, options, status, message):
    done = tool(cluster, f"bench produce {topic} {options}")
    assert (done.returncode, done.stdout) == (status, "")
    assert message in done.stderr


def test_pre_encoded_follows_a_drain(start_cluster):
    brokers = start_cluster()
    brokers.call("topic create moving -p 1 -r 3")
    with running(brokers.command("bench produce moving --pre-encoded -r 320")) as process:
        brokers.call(f"node drain {brokers.partitions('moving')[0]['leader']}")
        brokers.call("consume moving -o end -n 160", timeout=30)
        assert process.poll() is None


@pytest.mark.parametrize(
    "fault", [signal.SIGKILL, pytest.param(signal.SIGSTOP, marks=pytest.mark.slow)]
)
def test_pre_encoded_survives_a_broker(start_cluster, fault):
    """The fault hits the only bootstrap server. A retry may write a batch twice."""
    brokers = start_cluster()
    brokers.call("topic create moving -p 6 -r 3")
    line = f"bench produce moving --pre-encoded -n 2880 -r 960 -b 127.0.0.1:{brokers.port}"
    with running([brokers.binary, *line.split()]) as process:
        brokers.kill(1, fault)
        assert result_of(process)["records"] == 2880
    if fault == signal.SIGSTOP:
        brokers.end(1)
    counts = stored(brokers, "moving")
    assert all(counts[partition, 1024] >= 480 for partition in range(6)), counts


def test_pre_encoded_times_out_without_brokers(start_cluster):
    broker = start_cluster(1)
    broker.call("topic create lost -p 1 -r 1")
    with running(broker.command("bench produce lost --pre-encoded -r 160 --wait 5")) as process:
        broker.kill(1)
        assert process.wait(60) == 124
        assert "Connection refused" in process.stderr.read()


def test_pre_encoded_with_tls_and_sasl(build, port):
    broker = Members(build, 1, port)
    broker.more = ["--secure"]
    try:
        broker.start()
        common = f"secure -n 20000 --command-config {broker.data}/client.properties"
        broker.call(f"bench produce {common} --pre-encoded --batch-size 1000000 --in-flight 20")
        assert broker.ask(f"bench consume {common}")["records"] == 20000
    finally:
        broker.close(failed=True)
