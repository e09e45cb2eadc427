"""Conditional append with foreign clients, and with links, restores, compaction and upgrades."""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from confluent_kafka import KafkaException, Producer
from harness import ROOT, Lines, comes_to, http_get
from jvm import LARGE, java
from link_clusters import PATIENCE, Link, Site
from release import release
from suite_programs import PROGRAMS, go_program

DOCS = Path(ROOT, "docs")
END, UNCHANGED = "flotilla-if-end", "flotilla-if-unchanged"
CONFLICT = ["INVALID_RECORD"]
RACERS = {
    "librdkafka": lambda: [sys.executable, Path(PROGRAMS, "python", "race.py")],
    "java": lambda: java(Path(PROGRAMS, "java", "Race.java"), options=LARGE),
    "franz-go": lambda: go_program("franz", "./race"),
}


@pytest.fixture
def site(build, port):
    with Site(build, 3, port) as brokers:
        yield brokers


@pytest.fixture
def start(request):
    def start_program(*command):
        process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0
        )
        request.addfinalizer(process.communicate)
        request.addfinalizer(process.kill)
        return process

    return start_program


def record(key, offset, header=UNCHANGED, value="value"):
    return {"key": key, "value": value, "partition": 0, "headers": {header: str(offset)}}


def kill_leader(site, topic):
    leader = max(site.partitions(topic), key=lambda partition: partition["end"])["leader"]
    site.end(leader)
    return leader


@pytest.mark.parametrize(
    "client", ["librdkafka", "java", pytest.param("franz-go", marks=pytest.mark.slow)]
)
def test_one_of_fifty_writers_wins(site, start, client):
    """The same producers race in every round, so each has had conflicts before it wins."""
    site.topic("race", options="-p 3 -c append.conditions=required")
    racers = start(*RACERS[client](), site.bootstrap, "race", "50")
    lines, winners = Lines(racers.stdout), []

    def race(header, offset):
        racers.stdin.write(f"{header} {offset}\n".encode())
        return lines.next(PATIENCE).split()

    for offset in range(8):
        if offset == 4:
            kill_leader(site, "race")
        outcomes = race(END if offset % 2 else UNCHANGED, offset)
        assert sorted(outcomes) == [str(offset), *["conflict"] * 49]
        winners.append(str(outcomes.index(str(offset))))
    (malformed,) = set(race(END, "eight"))
    assert re.match("INVALID_REQUEST|InvalidRequestException", malformed)
    assert site.call("consume race -e").decode().split() == winners


def test_a_pipelined_producer_loses_and_duplicates_nothing(site):
    site.topic("mixed", options="-p 1 -c append.conditions=optional")
    producer = site.client(Producer, enable_idempotence=True, batch_num_messages=3, linger_ms=0)
    written, failed = [], []

    def on_delivery(error, message):
        if error:
            failed.append(error.name())
        else:
            written.append((message.offset(), message.value()))

    for i in range(600):
        headers = {END: "1000000"} if i % 50 == 25 else {}
        producer.produce("mixed", str(i), headers=headers, on_delivery=on_delivery)
    assert producer.flush(PATIENCE) == 0
    assert written == [(r[0], r[2]) for r in site.read("mixed")]
    assert 12 <= len(failed) <= 36 and len(written) + len(failed) == 600
    assert set(failed) <= {"INVALID_RECORD", "_INVALID_DIFFERENT_RECORD"}
    assert not [value for _, value in written if int(value) % 50 == 25]


def test_the_account_is_never_overdrawn(site, start):
    page, program = (DOCS / "conditional-append.md").read_text(), DOCS / "examples/account.py"
    loop = re.search("```python\n(.*?)```", page, re.DOTALL)[1]
    assert " ".join(loop.split()) in " ".join(program.read_text().split())
    site.call(re.search("^flotilla (topic create accounts.*)", page, re.MULTILINE)[1])

    def pay(payments):
        process = start(sys.executable, program, site.bootstrap, "alice")
        process.stdin.write("".join(f"{name} {cents}\n" for name, cents in payments).encode())
        return Lines(process.stdout)

    assert pay([("salary", 1000)]).next(PATIENCE).strip() == "salary booked"
    # A transaction that is rejected still leaves its marker in each partition.
    stray = site.client(Producer, transactional_id="stray")
    stray.init_transactions(PATIENCE)
    stray.begin_transaction()
    for partition in range(3):
        stray.produce("accounts", "", partition=partition)
    with contextlib.suppress(KafkaException):
        stray.flush(PATIENCE)
    stray.abort_transaction(PATIENCE)
    comes_to(lambda: sum(p["end"] for p in site.partitions("accounts")), lambda total: total == 4)
    # The last two writers send the same payments.
    writers = [pay((f"{name}{i}", -10) for i in range(50)) for name in "abcdd"]
    results = [writers[0].next(PATIENCE).split()]
    kill_leader(site, "accounts")
    for number, lines in enumerate(writers):
        results += [lines.next(PATIENCE).split() for _ in range(50 - (number == 0))]
    stored = [json.loads(line) for line in site.call("consume accounts -e").splitlines()]
    assert [payment["cents"] for payment in stored] == [1000, *[-10] * 100]
    booked = {name for name, result in results if result == "booked"}
    assert sorted(payment["id"] for payment in stored[1:]) == sorted(booked)
    assert not booked & {name for name, result in results if result == "declined"}

    site.call("config set --topic accounts append.conditions=off")
    comes_to(lambda: subprocess.run([sys.executable, program, site.bootstrap, "alice"], input="",
                                    capture_output=True, text=True, check=False).stderr,
             lambda text: "needs append.conditions=required" in text)  # fmt: skip


def fill(site, topic, options=""):
    """Writes a at 0, b at 1, and a again at 2."""
    site.topic(topic, options=f"-p 1 -c append.conditions=required {options}")
    site.write(topic, [record("a", 0), record("b", 0), record("a", 1)])


def check_history(site, topic):
    assert site.try_write(topic, [record("a", 1)]) == CONFLICT
    assert site.try_write(topic, [record("b", 0)]) == CONFLICT
    assert site.try_write(topic, [b"no condition"]) == ["INVALID_REQUEST"]
    site.write(topic, [record("b", 2), record("a", 3), record("c", 0)])


def test_a_new_leader_checks_a_compacted_log(site):
    fill(site, "state", "-c cleanup.policy=compact -c delete.retention.ms=0 -c segment.ms=100 "
                        "-c min.cleanable.dirty.ratio=0")  # fmt: skip
    site.write("state", [record("gone", 0), record("gone", 4, value=None)])
    producer = site.client(Producer, enable_idempotence=True)
    end = 5

    def keys_after_a_write():
        nonlocal end
        site.write("state", [record("filler", end)], producer)
        end += 1
        return [r[1] for r in site.read("state") if r[1] != b"filler"]

    for _ in range(2):
        comes_to(keys_after_a_write, lambda keys: keys == [b"b", b"a"], PATIENCE, 0.3)
        leader = kill_leader(site, "state")
        site.restart(leader)
        site.wait_ready(leader)
    assert site.try_write("state", [record("gone", 4)]) == CONFLICT
    check_history(site, "state")


def test_failover_and_restore(build, port, tmp_path):
    metrics = f"127.0.0.1:{port + 39}"
    with (
        Site(build, 1, port) as east,
        Site(build, 1, port + 20, f"admin.listener={metrics}") as west,
    ):
        fill(east, "dr.state")
        east.topic("dr.grows", options="-p 1")
        link = Link("dr", east, west)
        link.create()
        link.catch_up("dr.state")
        east.run("topic add-partitions dr.grows --by 1")
        east.run("config set --topic dr.grows append.conditions=optional")
        comes_to(lambda: len(west.partitions("dr.grows")), lambda n: n == 2)
        east.run(f"backup create {tmp_path}/backup")
        link.pause("dr.state")
        east.write("dr.state", [record("lost", 3)])
        link.run("failover --yes")
        assert west.try_write("dr.state", [record("lost", 4)]) == CONFLICT
        check_history(west, "dr.state")
        assert "\nflotilla_append_conflicts_total 3\n" in http_get(metrics, "/metrics")

        east.run("topic delete dr.state --yes")
        east.run(f"backup restore {tmp_path}/backup --topic dr.state --yes")
        check_history(east, "dr.state")


def test_many_partitions_share_the_memory(build, port):
    """There is memory for the keys of ten partitions, so each write must read the log again."""
    metrics = f"127.0.0.1:{port + 39}"
    settings = "shards=1", "read.memory.bytes=1048576", f"admin.listener={metrics}"
    with Site(build, 1, port, *settings) as site:
        site.topic("wide", options="-p 100 -c append.conditions=required")
        producer = site.client(Producer, enable_idempotence=True, partitioner="murmur2_random")
        versions = dict.fromkeys((b"%d" % i for i in range(1000)), 0)
        errors = []

        def on_delivery(error, message):
            errors.append(error and error.name())
            versions[message.key()] = 0 if error else message.offset() + 1

        def write_all():
            errors.clear()
            for key, version in versions.items():
                producer.produce("wide", "", key, headers={UNCHANGED: str(version)},
                                 on_delivery=on_delivery)  # fmt: skip
            assert producer.flush(PATIENCE) == 0

        for _ in range(3):
            write_all()
            assert set(errors) == {None}
        used = re.search(
            r'flotilla_memory_bytes\{.*use="reads".*\} (\d+)', http_get(metrics, "/metrics")
        )
        assert 0 < int(used[1]) <= 1048576 // 4
        versions = {key: version - 1 for key, version in versions.items()}
        write_all()
        assert None not in errors and "INVALID_RECORD" in errors


def test_partitions_are_not_added(build, port, tmp_path):
    with Site(build, 1, port) as site:
        site.topic("fixed", options="-p 2 -c append.conditions=optional")
        done = subprocess.run(site.command("topic add-partitions fixed --by 1"),
                              capture_output=True, text=True, check=False)  # fmt: skip
        assert done.returncode != 0 and "append.conditions=off" in done.stderr
        done = subprocess.run(site.command("config set --topic fixed append.conditions=off"),
                              capture_output=True, text=True, check=True)  # fmt: skip
        assert "Conditions will be ignored" in done.stderr
        both = "topics: [{name: fixed, partitions: 3, config: {append.conditions: required}}]"
        (tmp_path / "both.yaml").write_text(both)
        site.refused(f"apply --yes -f {tmp_path}/both.yaml", 4, "separate runs")
        site.run("topic add-partitions fixed --by 1")
        assert len(site.partitions("fixed")) == 3


def test_the_setting_waits_for_the_upgrade(build, port):
    """A leader of release 0.6.0 would ignore the conditions."""
    site = Site(build, 1, port)
    site.uses_dev = False
    site.binaries[1] = os.path.join(
        ROOT, release(os.path.relpath(build, ROOT), "0.6.0"), "flotilla"
    )
    with site:
        site.topic("old", [{"key": "a", "value": "old", "partition": 0}])
        site.end(1, signal.SIGTERM)
        del site.binaries[1]
        site.restart(1)
        site.wait_ready(1)
        for command in "config set --topic old", "topic create new -c":
            site.refused(f"{command} append.conditions=optional", 1, "cluster finalize")
        site.run("cluster finalize --yes")
        site.run("config set --topic old append.conditions=optional")
        assert site.try_write("old", [record("a", 0)]) == CONFLICT
