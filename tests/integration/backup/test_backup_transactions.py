"""No snapshot has a part of a transaction."""

import collections
import contextlib
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from backup_cluster import (
    BACKUP_OFFSETS,
    TIMEOUT,
    Once,
    backup,
    bounds,
    committed,
    consumer,
    finish,
    producer,
    read,
    start,
    write,
)
from confluent_kafka import TopicPartition
from harness import comes_to

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]
PARTITIONS = 6
ABORT_EVERY = 4


class Writer:
    """Transaction n writes n to every partition of `ledger`, and commits n as a group offset."""

    def __init__(self, cluster, codec):
        self.name, self.acknowledged = codec, 0
        self.client = producer(cluster, codec, **{"compression.type": codec})
        self.client.list_topics("ledger", TIMEOUT)
        with consumer(cluster, codec) as member:
            self.group = member.consumer_group_metadata()

    def prepare(self, n):
        self.client.begin_transaction()
        for partition in range(PARTITIONS):
            self.client.produce("ledger", f"{n:<300}", self.name, partition, headers={"h": "v"})
        offsets = [TopicPartition("ledger", 0, n)]
        self.client.send_offsets_to_transaction(offsets, self.group, TIMEOUT)
        self.client.flush(TIMEOUT)

    def transact(self, n):
        self.prepare(n)
        if n % ABORT_EVERY == 0:
            self.client.abort_transaction(TIMEOUT)
        else:
            self.client.commit_transaction(TIMEOUT)
            self.acknowledged = n

    def run(self, stop):
        for n in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
            self.transact(n)


@contextlib.contextmanager
def load(cluster):
    writers, stop = [Writer(cluster, codec) for codec in CODECS], threading.Event()
    with ThreadPoolExecutor(len(writers)) as pool:
        runs = [pool.submit(writer.run, stop) for writer in writers]
        try:
            comes_to(lambda: all(w.acknowledged > ABORT_EVERY for w in writers), bool, TIMEOUT)
            yield writers
        finally:
            stop.set()
    for run in runs:
        run.result()


def check(source, target, topic, at_least):
    """Returns each writer's last transaction in the restored topic."""
    restored, last = read(target, topic), collections.Counter()
    for key, value, *_ in restored.values():
        last[key.decode()] = max(last[key.decode()], int(value))
    assert restored == {at: r for at, r in source.items() if int(r[1]) <= last[r[0].decode()]}
    for name, acknowledged in at_least.items():
        assert committed(target, name, topic).offset == last[name] >= acknowledged
    return last


def check_copy(cluster, folder, snapshot, at_least):
    name = f"copy-{snapshot}"
    backup(cluster, "restore", folder, "--snapshot", snapshot, "-t", "ledger", "--as", name)
    return check(read(cluster, "ledger"), cluster, name, at_least)


@pytest.fixture(autouse=True)
def ledger(cluster):
    cluster.call(f"topic create ledger -p {PARTITIONS} -r 3 -c min.insync.replicas=2")


def test_backup_under_load_restores_into_one_and_three_brokers(cluster, new_cluster, tmp_path):
    acknowledged = []
    with load(cluster) as writers:
        for _ in range(3):
            acknowledged.append({w.name: w.acknowledged for w in writers})
            backup(cluster, "create", tmp_path)
    assert [row["status"] for row in backup(cluster, "verify", tmp_path)] == ["verified"] * 3
    source = read(cluster, "ledger")
    for size in (1, 3):
        target = new_cluster(size)
        result = backup(target, "restore", tmp_path, "--snapshot", size)
        assert result["topics"][0]["replicas"] == size
        check(source, target, "ledger", acknowledged[size - 1])
        end = bounds(target, "ledger")[0][1]
        write(producer(target), "ledger", [("new", "record")])
        assert read(target, "ledger")[0, end][0] == b"new"


def test_an_open_transaction_is_left_out_and_hides_nothing(cluster, tmp_path):
    slow, fast = Writer(cluster, "none"), Writer(cluster, "lz4")
    slow.transact(1)
    slow.prepare(2)
    for n in range(1, 6):
        fast.transact(n)
    backup(cluster, "create", tmp_path)
    slow.client.commit_transaction(TIMEOUT)
    backup(cluster, "create", tmp_path)
    assert check_copy(cluster, tmp_path, 1, {"none": 1, "lz4": 5})["none"] == 1
    check_copy(cluster, tmp_path, 2, {"none": 2, "lz4": 5})


@pytest.mark.parametrize("fault", ["none", "hold expires", "broker killed", "command killed"])
def test_a_commit_in_the_middle_of_the_cut(cluster, tmp_path, fault):
    writer = Writer(cluster, "none")
    writer.transact(1)
    writer.prepare(2)

    def wait_for_markers():
        comes_to(lambda: len(read(cluster, "ledger")) == 2 * PARTITIONS, bool, TIMEOUT)

    def act():
        writer.client.commit_transaction(TIMEOUT)
        if fault == "hold expires":
            wait_for_markers()
        elif fault == "broker killed":
            cluster.end(cluster.ask("txn describe none")["coordinator"])
        elif fault == "command killed":
            cluster.process.kill()
        else:
            read(cluster, "ledger")

    # Three requests have read the ends of __consumer_offsets, and one some of the topic's.
    hook = Once(BACKUP_OFFSETS, act, 5, lambda _: cluster.stage == "hold")
    result = cluster.stepped(hook, "create", tmp_path, status=-9 * (fault == "command killed"))
    wait_for_markers()
    if fault == "command killed":
        backup(cluster, "create", tmp_path)
    elif fault != "none":
        assert result["attempts"] > 1
    check_copy(cluster, tmp_path, 1, {"none": 1})


@pytest.mark.slow
def test_many_backups_under_load_while_brokers_are_killed(cluster, tmp_path):
    acknowledged = []
    with load(cluster) as writers:
        for turn in range(12):
            acknowledged.append({w.name: w.acknowledged for w in writers})
            command = start(cluster, "create", tmp_path)
            victim = turn // 4 + 1 if turn % 4 == 1 else None
            if victim:
                cluster.end(victim)
            finish(command)
            if victim:
                cluster.restart(victim)
                cluster.healthy()
    for snapshot, at_least in enumerate(acknowledged, 1):
        check_copy(cluster, tmp_path, snapshot, at_least)
