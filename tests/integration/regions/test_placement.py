"""Placement on real brokers: zones that fail and return, and disks that fill up."""

import contextlib
import os
import shutil
import threading
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from command_line import tool
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic
from harness import comes_to, http_get, until
from members import TOLERATE_STALLS, Members
from small_disk import mount_small_disk

SMALL = "shards=1", "wal.file.bytes=4194304", "wal.bytes.max=16777216", "log.buffer.bytes=16777216"


class Zones(Members):
    """A broker for each letter of `racks`. All start together, and three are seeds."""

    ports_per_broker = 3

    def __init__(self, build: str, port: int, racks: str, *defines: str) -> None:
        self.racks = dict(enumerate(racks, 1))
        super().__init__(build, len(racks), port, [TOLERATE_STALLS, *SMALL, *defines], dev=False)

    def settings(self, node: int) -> dict[str, Any]:
        own = {"seeds": self.seeds([1, 2, 3]), "broker.rack": self.racks[node]}
        return {**super().settings(node), **own, "admin.listener": self.address(node, 2 * self.n)}

    def zone(self, rack: str) -> list[int]:
        return [node for node, its in self.racks.items() if its == rack]

    def layout(self) -> list[Any]:
        client = AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 0})
        topics = client.list_topics(timeout=60).topics.values()
        return [p for topic in topics for p in topic.partitions.values()]

    def survives(self) -> tuple[bool, bool]:
        report = self.ask("cluster health --until-healthy --wait 300")
        return report["survives_broker_loss"], report["survives_rack_loss"]

    def await_survival(self) -> None:
        comes_to(self.survives, (True, True).__eq__, seconds=300, pause=1)

    def start_zone(self, rack: str) -> None:
        for node in self.zone(rack):
            self.restart(node)
        self.wait_ready(*self.zone(rack), timeout=180)


class OnDisks(Zones):
    """One rack. Each of `disks` gives every broker one data directory."""

    def __init__(self, build: str, port: int, *disks: dict[int, Path]) -> None:
        self.disks = disks
        super().__init__(build, port, "a" * len(disks[0]))

    def settings(self, node: int) -> dict[str, Any]:
        directories = ",".join(f"{disk[node]}/data" for disk in self.disks)
        return {**super().settings(node), "log.dirs": directories}


class Load:
    """Writes numbered records to every partition, and keeps the acknowledged ones."""

    def __init__(self, cluster: Zones, topic: str, partitions: int) -> None:
        self.client = {"bootstrap.servers": cluster.bootstrap, "log_level": 0}
        self.topic, self.partitions = topic, partitions
        self.acknowledged: list[set[bytes]] = [set() for _ in range(partitions)]
        self.errors: list[str] = []
        self.sent = 0
        self.stopping = threading.Event()

    def delivered(self, error: Any, record: Any) -> None:
        if error is None:
            self.acknowledged[record.partition()].add(record.value())
        else:
            self.errors.append(str(error))

    def write(self) -> None:
        producer = Producer({**self.client, "enable.idempotence": True, "message.timeout.ms": 0})
        while not self.stopping.wait(0.2):
            self.sent += 1
            for p in range(self.partitions):
                value = b"%d" % self.sent
                producer.produce(self.topic, value, partition=p, on_delivery=self.delivered)
            producer.poll(0)
        producer.flush(120)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        thread = threading.Thread(target=self.write)
        thread.start()
        try:
            yield
        finally:
            self.stopping.set()
            thread.join()

    def await_every_partition(self) -> None:
        value = b"%d" % (self.sent + 2)
        until(
            lambda: all(value in values for values in self.acknowledged),
            lambda: f"{sum(value not in values for values in self.acknowledged)} partitions stall",
            seconds=120,
        )

    def check(self) -> None:
        assert self.errors == []
        missing = {(p, value) for p, values in enumerate(self.acknowledged) for value in values}
        consumer = Consumer({**self.client, "group.id": "check", "enable.auto.commit": False})
        consumer.assign([TopicPartition(self.topic, p, 0) for p in range(self.partitions)])

        def has_read_all() -> bool:
            missing.difference_update((r.partition(), r.value()) for r in consumer.consume(9999, 1))
            return not missing

        until(has_read_all, lambda: f"{len(missing)} records are missing", seconds=120)
        consumer.close()


@pytest.mark.slow
def test_twelve_brokers_survive_each_zone_after_a_repair(build: str, port: int) -> None:
    with Zones(build, port, "abc" * 4, "cluster.upkeep=repair") as cluster:
        cluster.call("topic create load -p 24 -r 3")
        cluster.await_survival()
        load = Load(cluster, "load", 24)
        with load.running():
            load.await_every_partition()
            cluster.end_all(cluster.zone("a"))
            load.await_every_partition()
            cluster.call("config set broker.dead.after.ms=10000")
            comes_to(
                lambda: {cluster.racks[node] for p in cluster.layout() for node in p.replicas},
                {"b", "c"}.__eq__,
                seconds=300,
                pause=1,
            )
            cluster.call("config set broker.dead.after.ms=900000")
            assert "can stop 24 partitions" in tool(cluster, "cluster health").stderr
            cluster.start_zone("a")
            for rack in "bc":
                cluster.await_survival()
                cluster.end_all(cluster.zone(rack))
                load.await_every_partition()
                cluster.call(f"topic create without-{rack} -p 3 -r 3 --wait 120")
                cluster.start_zone(rack)
            cluster.await_survival()
        load.check()


@pytest.mark.slow
def test_no_broker_inherits_most_of_anothers_leaders(build: str, port: int) -> None:
    with Zones(build, port, "abc" * 4) as cluster:
        client = AdminClient({"bootstrap.servers": cluster.bootstrap})
        topics = [NewTopic(f"t{i}", 6, 3) for i in range(60)]
        for created in client.create_topics(topics, operation_timeout=120).values():
            created.result()

        def led_by_preferred() -> bool:
            return all(p.leader == p.replicas[0] for p in cluster.layout())

        until(led_by_preferred, lambda: "leaders are not the preferred ones", seconds=180, pause=1)
        cluster.end(5)
        heirs = comes_to(
            lambda: Counter(p.leader for p in cluster.layout() if p.replicas[0] == 5),
            lambda got: not {5, -1} & set(got),
            pause=1,
        )
        print("heirs:", heirs)
        assert 2 * max(heirs.values()) <= heirs.total() == 30


def test_health_and_dry_runs_warn_before_a_loss_would_hurt(build: str, port: int) -> None:
    with Zones(build, port, "abcaa") as cluster:
        cluster.call("topic create orders -p 2 -r 3")
        cluster.await_survival()
        assert sorted(cluster.racks[node] for node in cluster.voters()) == ["a", "b", "c"]
        for command in "node remove 3", "node drain 3 --data", "node replace 3 --with 5":
            done = tool(cluster, command + " --dry-run")
            assert done.returncode == 0
            assert "2 partitions will no longer survive the loss of a rack" in done.stderr
        assert "Warning" not in tool(cluster, "node remove 4 --dry-run").stderr

        done = tool(cluster, "partition move orders --to 1,4,2")
        assert done.returncode == 0
        assert "2 partitions will no longer survive the loss of a rack" in done.stderr
        comes_to(cluster.survives, (True, False).__eq__)
        done = tool(cluster, "cluster health")
        assert done.returncode == 0
        assert "any one broker: yes; of any one rack: no" in done.stdout
        assert "orders/0, orders/1. Run `flotilla cluster balance`" in done.stderr
        metrics = http_get(cluster.address(1, 2 * cluster.n), "/metrics")
        assert 'flotilla_cluster_survives_loss{of="rack"} 0' in str(metrics)
        cluster.call("config set cluster.upkeep=repair")
        cluster.await_survival()
        assert "reassigns a partition" in cluster.whole_log()


@pytest.mark.slow
def test_health_warns_of_internal_topics_that_did_not_grow(build: str, port: int) -> None:
    with Members(build, 1, port, SMALL, dev=False) as cluster:
        cluster.call("topic create orders -p 1")
        consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "g"})
        consumer.committed([TopicPartition("orders", 0)], 60)
        consumer.close()
        cluster.call("topic delete orders --yes")
        cluster.configure(1, {"seeds": cluster.seeds([1])})
        cluster.join(2)
        cluster.join(3)
        command = "partition move __consumer_offsets --factor 3"
        assert command in tool(cluster, "cluster health --until-healthy --wait 120").stderr
        cluster.call(command)
        comes_to(lambda: tool(cluster, "cluster health").stdout, lambda out: "broker: yes" in out)


def used_percent(disk: Path) -> float:
    usage = shutil.disk_usage(disk)
    return 100 - 100 * usage.free / usage.total


def fill_to(disk: Path, percent: float) -> None:
    """Fills in small steps, because the broker may be allocating its own files."""
    with (disk / "filler").open("ab") as filler:
        while used_percent(disk) < percent:
            try:
                os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size, 1 << 16)
            except OSError:
                if used_percent(disk) < percent:
                    raise


@pytest.mark.slow
def test_placement_avoids_and_relieves_a_full_broker(build: str, port: int, tmp_path: Path) -> None:
    with contextlib.ExitStack() as stack:
        disk = {
            n: stack.enter_context(mount_small_disk(tmp_path / str(n), 400)) for n in range(1, 6)
        }
        cluster = stack.enter_context(OnDisks(build, port, disk))

        def holders(topic: str) -> Counter[int]:
            return Counter(node for replicas in cluster.replicas(topic) for node in replicas)

        cluster.call("topic create old -p 10 -r 3")
        cluster.fill("old", 120)
        cluster.healthy()
        fill_to(disk[5], 88)
        comes_to(lambda: cluster.ask("cluster balance --dry-run"), bool)
        cluster.call("cluster balance")
        comes_to(lambda: used_percent(disk[5]), lambda percent: percent <= 75)
        assert holders("old")[5] > 0
        assert cluster.ask("cluster balance") == []

        fill_to(disk[5], 99)
        comes_to(lambda: tool(cluster, "cluster health").stdout, lambda out: "disk is full" in out)

        def new_topic_on_full_broker() -> bool:
            """The controller's reports are up to a second old."""
            name = "new-" + os.urandom(4).hex()
            cluster.call(f"topic create {name} -p 5 -r 3")
            found = 5 in holders(name)
            cluster.call(f"topic delete {name} --yes")
            return found

        until(
            lambda: not new_topic_on_full_broker(),
            lambda: "new topics use the full broker",
            seconds=30,
        )
        before = holders("old")[5]
        cluster.end(4)
        cluster.call("config set cluster.upkeep=repair broker.dead.after.ms=5000")
        after = comes_to(lambda: holders("old"), lambda got: 4 not in got, seconds=180, pause=1)
        assert after[5] == before


@pytest.mark.slow
def test_a_full_directory_stops_only_its_partitions(build: str, port: int, tmp_path: Path) -> None:
    with contextlib.ExitStack() as stack:
        disk = {n: stack.enter_context(mount_small_disk(tmp_path / str(n), 100)) for n in (1, 2, 3)}
        (tmp_path / "first").mkdir()
        first = {
            n: stack.enter_context(mount_small_disk(tmp_path / f"first/{n}", 1500)) for n in disk
        }
        cluster = stack.enter_context(OnDisks(build, port, first, disk))
        # No broker is full, and none is empty enough to take replicas from a full one.
        for path in first.values():
            fill_to(path, 81)
        cluster.call("topic create one -p 1 -r 3")
        cluster.call("topic create two -p 1 -r 3")
        cluster.healthy()
        producer = Producer({"bootstrap.servers": cluster.bootstrap, "message.timeout.ms": 3000})

        def accepts(topic: str) -> bool:
            errors: list[Any] = []
            producer.produce(topic, b"x", on_delivery=lambda error, _: errors.append(error))
            producer.flush()
            return errors[0] is None

        leader = cluster.partitions("two")[0]["leader"]
        fill_to(disk[leader], 99)
        comes_to(
            lambda: cluster.partitions("two")[0]["leader"], lambda now: now not in (leader, -1)
        )
        until(lambda: accepts("two"), lambda: "a majority has space, but writes fail")
        assert f"free in {disk[leader]}/data" in tool(cluster, "cluster health").stdout
        cluster.call("cluster balance --yes")
        assert f"{disk[leader]}/data of broker" in tool(cluster, "cluster balance").stderr
        for node in {1, 2, 3} - {leader}:
            fill_to(disk[node], 99)
        comes_to(lambda: tool(cluster, "cluster health").stdout.count("is full"), (3).__eq__)
        until(lambda: not accepts("two"), lambda: "full disks accept writes")
        until(lambda: accepts("one"), lambda: "the first disks reject writes")
        cluster.call("topic create three -p 2 -r 3")
        assert not list(tmp_path.glob("*/data/partitions/three-*"))
