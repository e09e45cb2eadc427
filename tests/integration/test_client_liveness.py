"""No client's exactly-once pipeline hangs in a demotion, a drain or a rolling restart."""

import contextlib
import itertools
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from unittest import mock

import pytest
from confluent_kafka import OFFSET_BEGINNING, Consumer, Producer, TopicPartition
from harness import comes_to, die_with_parent
from jvm import java
from members import TOLERATE_STALLS, Members
from preloaded_faults import Faults
from suite_programs import go_program

PROGRAMS = Path(__file__).parents[1] / "compat/programs"
# The hang of librdkafka needs a group whose coordinator is affected, and is a race.
WORKERS = {"librdkafka": 6, "java": 1, "franz-go": 3, "sarama": 3}
NAMES = [f"{client}_{i}" for client, n in WORKERS.items() for i in range(n)]


def commands() -> dict[str, list[str]]:
    return {
        "librdkafka": [sys.executable, str(PROGRAMS / "python/transform.py")],
        "java": java(str(PROGRAMS / "java/Transform.java")),
        "franz-go": go_program("franz"),
        "sarama": go_program("sarama", "./transform"),
    }


class Pipelines:
    """Each worker copies the topic `in`, whose records are rising numbers, to its own topic."""

    def __init__(self, cluster: Members):
        servers = {"bootstrap.servers": cluster.bootstrap}
        self.producer = Producer(servers)
        self.consumer = Consumer({**servers, "group.id": "observer"})  # reads committed records
        self.consumer.assign([TopicPartition(name, 0, OFFSET_BEGINNING) for name in NAMES])
        self.sent, self.copied = 0, dict.fromkeys(NAMES, -1)
        self.stopping = threading.Event()

    def feed(self) -> None:
        for self.sent in itertools.count():
            self.producer.produce("in", b"%d" % self.sent)
            if self.stopping.wait(0.7):
                return

    def behind(self, number: int) -> list[str]:
        for record in self.consumer.consume(1000, 0.2):
            if record.error() is None:
                self.copied[str(record.topic())] = int(record.value() or b"")
        return [name for name, copied in self.copied.items() if copied < number]

    def continue_(self, seconds: int = 90) -> None:
        """Waits until every worker has committed records that are sent from now on."""
        number = self.sent + 3
        comes_to(lambda: self.behind(number), lambda names: not names, seconds)


@contextlib.contextmanager
def running(cluster: Members) -> Iterator[Pipelines]:
    programs = commands()
    for topic in ("in", *NAMES):
        cluster.call(f"topic create {topic} -p 1 -r 3")
    pipelines = Pipelines(cluster)
    with contextlib.ExitStack() as stack:
        stack.callback(pipelines.consumer.close)
        # A failure's traceback keeps the producer, which would create its topic in later tests.
        stack.callback(pipelines.producer.close)
        stack.callback(pipelines.producer.purge)
        for name in NAMES:
            arguments = [cluster.bootstrap, name, name, "in", name, "none"]
            worker = subprocess.Popen(
                programs[name.split("_")[0]] + arguments,
                stdin=subprocess.PIPE,
                preexec_fn=die_with_parent,
            )
            stack.enter_context(worker)
            stack.callback(worker.kill)
        feeder = threading.Thread(target=pipelines.feed)
        feeder.start()
        stack.callback(feeder.join)
        stack.callback(pipelines.stopping.set)
        pipelines.continue_(300)
        yield pipelines


@pytest.mark.slow
def test_transactions_continue(start_cluster: Callable[..., Members], tmp_path: Path) -> None:
    faults = Faults(tmp_path)
    cluster = start_cluster(
        3,
        TOLERATE_STALLS,
        "offsets.topic.num.partitions=6",
        "transaction.state.log.num.partitions=6",
    )
    cluster.end(3, signal.SIGTERM)
    with mock.patch.dict(os.environ, faults.environment):
        cluster.restart(3, "io.uring.enable=false")
    cluster.healthy()
    with running(cluster) as pipelines:
        for fsync in ("250", "hang"):
            comes_to(lambda: cluster.nodes()[3]["demoted"], lambda demoted: not demoted, 120)
            pipelines.continue_()
            faults.set("fsync", fsync)
            comes_to(lambda: cluster.nodes()[3]["demoted"], bool)
            pipelines.continue_()
            faults.set("fsync", "0")

        cluster.healthy()
        cluster.call("node drain 1")
        pipelines.continue_()
        cluster.call("node undrain 1")

        for node in (1, 2, 3):
            cluster.end(node, signal.SIGTERM)
            pipelines.continue_()
            cluster.restart(node)
            cluster.healthy()
        pipelines.continue_()
