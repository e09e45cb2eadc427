"""Runs the commands and programs of docs/applications.md while a broker is killed."""

import json
import re
import subprocess
import sys
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from harness import ROOT, comes_to, until
from members import TOLERATE_STALLS

DOCS = Path(ROOT) / "docs"
# The job "held" keeps its lock until the test has killed its leader.
JOB = """job=$(cat); echo "$job" >> attempts
case $job in
  held) until [ -e killed ]; do sleep 0.05; done ;;
  flaky*) mkdir "$job" 2> /dev/null && exit 1 ;;
  broken*) [ -e fixed ] || exit 1 ;;
  invalid*) exit 65 ;;
esac
echo "$job" >> finished"""


@pytest.fixture
def cluster(start_cluster):
    brokers = start_cluster(3, TOLERATE_STALLS, "group.initial.rebalance.delay.ms=0",
                            "offsets.topic.num.partitions=3",
                            "transaction.state.log.num.partitions=3")
    page = (DOCS / "applications.md").read_text().replace("\\\n", "")
    for command in re.findall("^flotilla (.*)", page, re.MULTILINE):
        brokers.call(command)
    return brokers


@pytest.fixture
def start(cluster, tmp_path, request):
    def start_program(name, *arguments, **options):
        command = [sys.executable, DOCS / "examples" / name, cluster.bootstrap, *arguments]
        process = subprocess.Popen(command, cwd=tmp_path, **options)
        request.addfinalizer(process.wait)
        request.addfinalizer(process.kill)
        return process
    return start_program


def produce(cluster, topic, values):
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
    for i, value in enumerate(values):
        producer.produce(topic, value, partition=i % 3)
    assert producer.flush(60) == 0


def stop(process):
    process.terminate()
    assert process.wait(90) == 0


def test_job_queue(cluster, start, tmp_path):
    def lines(name):
        (tmp_path / name).touch()
        return (tmp_path / name).read_text().split()

    def wait_for(finished, dead):
        comes_to(lambda: set(lines("finished")), lambda now: now == set(finished))
        comes_to(lambda: set(cluster.call("consume dlq.workers -e").decode().split()),
                 lambda now: now == set(dead))

    good = ["held", *(f"{kind}{i}" for kind in ("good", "flaky") for i in range(9))]
    produce(cluster, "jobs", good)
    worker = start("worker.py", "sh", "-c", JOB)
    until(lambda: "held" in lines("attempts"), lambda: "the first job did not start")
    cluster.end(cluster.partitions("jobs")[0]["leader"])
    (tmp_path / "killed").touch()
    produce(cluster, "jobs", ["broken", "invalid"])
    wait_for(good, ["broken", "invalid"])
    assert lines("attempts").count("broken") >= 3
    (tmp_path / "fixed").touch()
    cluster.call("group redrive workers --yes")
    wait_for([*good, "broken"], ["broken", "invalid"])
    stop(worker)


def test_exactly_once_processor(cluster, start, request):
    reader = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "reader",
                       "enable.auto.commit": False, "isolation.level": "read_committed"})
    request.addfinalizer(reader.close)
    reader.assign([TopicPartition("invoices", p, 0) for p in range(3)])
    invoices = []

    def order(first, end):
        produce(cluster, "orders",
                [json.dumps({"id": i, "quantity": i, "cents": 2}) for i in range(first, end)])

    def wait_for(n):
        def read():
            invoices.extend(json.loads(r.value()) for r in reader.consume(500, 0.01))
            return len({invoice["order"] for invoice in invoices}) >= n
        until(read, lambda: f"{len(invoices)} of {n} invoices", seconds=120, pause=0)

    leader = cluster.partitions("invoices")[0]["leader"]
    produce(cluster, "orders", ["not JSON"])
    order(0, 6000)
    processor = start("processor.py", "one")
    wait_for(1)
    processor.kill()
    processor = start("processor.py", "one")
    wait_for(3000)
    cluster.end(leader)
    order(6000, 6300)
    wait_for(6300)
    stop(processor)
    stored = [json.loads(line) for line in cluster.call("consume invoices -e").splitlines()]
    assert sorted((r["order"], r["cents"]) for r in stored) == [(i, 2 * i) for i in range(6300)]
    assert cluster.call("consume orders.invalid -e") == b"not JSON\n"


def test_the_processor_repeats_the_orders_of_an_aborted_transaction(cluster, start, tmp_path):
    """The invoices are written, but the invalid order is at first too large for its topic."""
    invalid, log = "[" * 200_000, tmp_path / "log"
    cluster.call("config set --topic orders.invalid max.message.bytes=1000")
    orders = [json.dumps({"id": i, "quantity": 1, "cents": 2}) for i in range(9)]
    produce(cluster, "orders", [*orders, invalid])
    with log.open("w") as file:
        processor = start("processor.py", "one", stderr=file)
    comes_to(log.read_text, lambda text: "Aborting" in text or processor.poll() is not None)
    assert processor.poll() is None, log.read_text()
    cluster.call("config set --topic orders.invalid max.message.bytes=1000000")
    comes_to(lambda: cluster.call("consume invoices orders.invalid -e").count(b"\n"),
             lambda n: n >= 10)
    stop(processor)
    invoices = cluster.call("consume invoices -e").splitlines()
    assert sorted(json.loads(line)["order"] for line in invoices) == list(range(9))
    assert cluster.call("consume orders.invalid -e").decode().split() == [invalid]


@pytest.mark.slow
def test_processors_join_replace_each_other_and_get_new_partitions(cluster, start):
    def order(first, end, partitions):
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
        for i in range(first, end):
            producer.produce("orders", json.dumps({"id": i, "quantity": 1, "cents": 2}),
                             partition=i % partitions)
        assert producer.flush(60) == 0

    def invoiced():
        lines = cluster.call("consume invoices -e").splitlines()
        return sorted(json.loads(line)["order"] for line in lines)

    order(0, 6000, 3)
    replaced = start("processor.py", "one")
    comes_to(invoiced, bool)
    cluster.call("topic add-partitions orders --by 3")
    order(6000, 9000, 6)
    processors = start("processor.py", "two"), start("processor.py", "one")
    comes_to(lambda: len(set(invoiced())), lambda n: n == 9000, seconds=180)
    replaced.kill()
    for processor in processors:
        processor.kill()
    assert invoiced() == list(range(9000))
