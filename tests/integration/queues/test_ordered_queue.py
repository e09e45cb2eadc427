"""share.ordering=key on the command line, and the manual's worker."""

import json
import sqlite3
import subprocess
import sys
import time
from contextlib import closing

import pytest
from confluent_kafka import Producer
from harness import ROOT, comes_to, die_with_parent

DLQ = "errors.deadletterqueue."


def tool(cluster, words):
    return subprocess.run([cluster.binary, *words.split(), "-b", cluster.bootstrap],
                          capture_output=True, text=True, timeout=120, check=False)


def produce(cluster, records, **options):
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True,
                         "compression.type": "zstd"})
    for key, value in records:
        producer.produce("balances", key=key, value=value, **options)
    assert producer.flush(120) == 0


def await_state(cluster, group, **expected):
    def state():
        return json.loads(cluster.call(f"group explain {group} -o json"))["offsets"][0]
    return comes_to(state, lambda row: expected.items() <= row.items(), seconds=120)


def run_the_manuals_worker(cluster, database):
    """Returns the stored balances, once the group has no lag."""
    def lag():
        rows = json.loads(cluster.call("group explain ledger -o json"))["offsets"]
        return [row["lag"] for row in rows]

    finished = [0] * len(cluster.partitions("balances"))
    worker = subprocess.Popen(
        [sys.executable, f"{ROOT}/docs/examples/balances.py", cluster.bootstrap, database],
        preexec_fn=die_with_parent)
    try:
        comes_to(lag, lambda now: now == finished, seconds=120)
    finally:
        worker.kill()
        worker.wait()
    with closing(sqlite3.connect(database)) as stored:
        return dict(stored.execute("SELECT account, balance FROM balances"))


def check_the_manuals_worker(cluster, database):
    assert run_the_manuals_worker(cluster, database) == {b"ann": b"4", b"bob": b"2"}
    await_state(cluster, "ledger", lag=0, accepted=6)


def check_the_blocking_record_is_named(cluster):
    produce(cluster, [("ann", "5"), ("ann", "6"), ("ann", "7")])
    cluster.call("config set --group ledger share.retry.backoff.ms=600000")
    cluster.call("consume balances --group ledger --share --count 1 --ack release")
    await_state(cluster, "ledger", waiting=1, available=0, blocked=2, blocking_offset=6,
                blocked_behind=2)
    text = cluster.call("group explain ledger").decode()
    assert "In balances/0, offset 6 blocks the most records with its key: 2" in text


def check_pending_jobs_are_shown(cluster):
    due = int(time.time()) + 3600
    cluster.call("config set --group later share.delivery.time.header=at")
    cluster.call("group reset-offsets later --share -t balances --to end -y")
    produce(cluster, [("eve", "1"), ("eve", "2")], headers={"at": str(due)})
    await_state(cluster, "later", scheduled=2, next_due_ms=due * 1000, blocking_offset=None)
    text = cluster.call("group describe later").decode()
    assert "Pending scheduled jobs: 2" in text
    assert time.strftime("due at %Y-%m-%dT%H:%M:%SZ", time.gmtime(due)) in text


def check_warnings(cluster, file):
    rejected = tool(cluster, "config set --group later share.ordering=key")
    assert rejected.returncode != 0 and "would block its key" in rejected.stderr
    assert "keeps the order of keys" in tool(cluster, "group redrive ledger --dry-run").stderr
    file.write_text("topics: [{name: balances, partitions: 2}]\n")
    assert "share group ledger can get" in tool(cluster, f"apply -f {file} --dry-run").stdout
    added = tool(cluster, "topic add-partitions balances --by 1 -o json")
    assert "share group ledger can get" in added.stderr
    assert [risk["kind"] for risk in json.loads(added.stdout)["risks"]] == ["order"]


def test_an_ordered_queue(start_cluster, tmp_path):
    cluster = start_cluster(1)
    cluster.call("topic create balances -p 1")
    cluster.call(f"topic create dlq.ledger -p 1 --config {DLQ}group.enable=true")
    cluster.call(f"config set --group ledger share.ordering=key {DLQ}topic.name=dlq.ledger")
    cluster.call("group reset-offsets ledger --share -t balances --to beginning -y")
    produce(cluster, [*(("ann", n) for n in "1234"), *(("bob", n) for n in "12")])
    check_the_manuals_worker(cluster, tmp_path / "balances.db")
    check_the_blocking_record_is_named(cluster)
    check_pending_jobs_are_shown(cluster)
    check_warnings(cluster, tmp_path / "topics.yaml")


@pytest.mark.parametrize("stamps", ["CreateTime", "LogAppendTime"])
def test_the_manuals_worker_after_new_partitions_and_a_redrive(start_cluster, tmp_path, stamps):
    # A killed worker keeps its partitions until its session expires.
    sessions = [f"group.share.{bound}{key}" for bound in ("", "min.")
                for key in ("heartbeat.interval.ms=200", "session.timeout.ms=2000")]
    cluster, database = start_cluster(1, *sessions), tmp_path / "balances.db"
    create = f"topic create balances -p 1 --config message.timestamp.type={stamps}"
    accounts = [b"account-%d" % i for i in range(20)]

    def update(*balances):
        produce(cluster, [(account, balance) for balance in balances for account in accounts])

    def expect(balance):
        assert run_the_manuals_worker(cluster, database) == dict.fromkeys(accounts, balance)

    cluster.call(create)
    cluster.call(f"topic create dlq.ledger -p 1 --config {DLQ}group.enable=true")
    cluster.call(f"config set --group ledger share.ordering=key {DLQ}topic.name=dlq.ledger "
                 "share.auto.offset.reset=earliest")
    cluster.call("group reset-offsets ledger --share -t balances --to beginning -y")
    update(b"1", b"2")
    expect(b"2")
    update(b"rejected")
    cluster.call("consume balances --group ledger --share --count 20 --ack reject")
    await_state(cluster, "ledger", lag=0)
    cluster.call("topic add-partitions balances --by 3")
    update(b"3")
    expect(b"3")
    cluster.call("group redrive ledger --yes")
    assert any(row["lag"] for row in
               json.loads(cluster.call("group explain ledger -o json"))["offsets"])
    expect(b"3")
    if stamps == "LogAppendTime":  # offsets are used again, as after a restore
        cluster.call("topic delete balances --now --yes")
        cluster.call(create)
        update(b"4")
        expect(b"4")
