"""Each request goes to a random broker while the brokers are killed in turn."""

import contextlib
import itertools
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
from confluent_kafka import Consumer, TopicPartition
from harness import comes_to
from rest_cluster import RestCluster, create, follow, ok, produce
from wire_client import wait_for_preferred_leaders

PARTITIONS = 6


def rows(records):
    return [(r["partition"], r["offset"], r["value"]) for r in records]


class Workload:
    def __init__(self, cluster):
        self.cluster = cluster
        self.path = create(cluster.client(), "load", PARTITIONS)
        self.acknowledged, self.rejected, self.paged, self.streamed = [], [], [], []
        self.stop_writing, self.stop_reading = threading.Event(), threading.Event()

    def write(self, name):
        http, numbers = self.cluster.client(), itertools.count()
        while not self.stop_writing.is_set():
            sent = [f"{name}{next(numbers)}" for _ in range(8)]
            with contextlib.suppress(httpx.TransportError):
                response = http.post(
                    self.path, json={"records": [{"key": v, "value": v} for v in sent]}
                )
                assert response.status_code in (200, 503), response.text
                results = response.json().get("results", [{"error": ""}] * len(sent))
                for value, result in zip(sent, results, strict=True):
                    if response.is_success or "offset" in result:
                        self.acknowledged.append((result["partition"], result["offset"], value))
                    elif result["error"] != "REQUEST_TIMED_OUT":
                        self.rejected.append(value)

    def is_reading(self, seen):
        return not self.stop_reading.is_set() and sum(r[2] == "end" for r in seen) < PARTITIONS

    def page(self):
        http, query = self.cluster.client(), {"limit": 77, "wait_ms": 500}
        while self.is_reading(self.paged):
            with contextlib.suppress(httpx.TransportError):
                response = http.get(self.path, params=query)
                if response.status_code != 503:
                    self.paged += rows(ok(response)["records"])
                    query["cursor"] = response.json()["cursor"]

    def stream(self):
        http, headers = self.cluster.client(), {}
        while self.is_reading(self.streamed):
            with (
                contextlib.suppress(httpx.HTTPError),
                follow(http, self.path, headers=headers) as events,
            ):
                for event in events:
                    if event.event == "error":
                        break
                    self.streamed += rows(event.json()["records"])
                    headers["Last-Event-ID"] = event.id
                    if not self.is_reading(self.streamed):
                        return

    def wait_for_progress(self, tasks):
        lists = (self.acknowledged, self.paged, self.streamed)
        for seen, goal in [(seen, len(seen) + 300) for seen in lists]:
            comes_to(
                lambda: [t.result() for t in tasks if t.done()],
                lambda _, seen=seen, goal=goal: len(seen) >= goal,
                120,
            )


def kafka_log(cluster, count):
    consumer = Consumer(
        {"bootstrap.servers": cluster.bootstrap, "group.id": "check", "enable.auto.commit": False}
    )
    consumer.assign([TopicPartition("load", p, 0) for p in range(PARTITIONS)])
    log = [(m.partition(), m.offset(), m.value().decode()) for m in consumer.consume(count, 120)]
    consumer.close()
    return sorted(log)


@pytest.mark.parametrize(
    "signals",
    [
        [signal.SIGKILL] * 3,
        pytest.param([signal.SIGKILL, signal.SIGTERM] * 6, marks=pytest.mark.slow),
    ],
    ids=["short", "long"],
)
def test_no_loss_gap_or_duplicate(build, first_port, signals):
    with RestCluster(build, 3, first_port) as cluster, ThreadPoolExecutor(6) as pool:
        load = Workload(cluster)
        writers = [pool.submit(load.write, name) for name in "abcd"]
        readers = [pool.submit(load.page), pool.submit(load.stream)]
        try:
            for node, signo in zip(itertools.cycle([1, 2, 3]), signals):
                load.wait_for_progress(writers + readers)
                cluster.end(node, signo)
                load.wait_for_progress(writers + readers)
                cluster.restart(node)
                cluster.wait_all()
            load.stop_writing.set()
            for task in writers:
                task.result()
            wait_for_preferred_leaders(cluster)  # the last request must not fail
            ends = [{"value": "end", "partition": p} for p in range(PARTITIONS)]
            count = sum(r["offset"] + 1 for r in produce(cluster.client(), load.path, ends))
            for task in readers:
                task.result(120)
        finally:
            load.stop_writing.set()
            load.stop_reading.set()
        log = kafka_log(cluster, count)
    print(f"{len(load.acknowledged)} of {len(log)} records were acknowledged")
    written = [value for _, _, value in log if value != "end"]
    assert set(load.acknowledged) <= set(log)
    assert len(set(written)) == len(written)
    assert not set(load.rejected) & set(written)
    for seen in (load.paged, load.streamed):
        assert sorted(seen, key=lambda row: row[0]) == log  # a stable sort keeps their order
