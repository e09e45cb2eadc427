"""Corrupt and missing files of a partition's last replicas."""

import json
import shutil
import signal
import subprocess
from pathlib import Path

import pytest
from command_line import tool
from confluent_kafka import Producer
from harness import comes_to, http_get, run
from links.link_clusters import PATIENCE, Site

REFUSED = 4
SMALL_SEGMENTS = "-p 1 -c segment.bytes=20000"
VALUES = [b"value-%03d-" % i + b"x" * 2000 for i in range(35)]
FIRST_SLOT, SLOT = 28672, 104


class Brokers(Site):
    def __init__(self, build, n, port, *settings):
        super().__init__(build, n, port, f"admin.listener=127.0.0.1:{port + 20}",
                         "log.retention.check.interval.ms=200", "settle.interval.ms=100",
                         "log.scrub.max.bytes.per.second=0", *settings)
        self.admin_port = port + 20

    def filled(self, topic):
        """Four segments, with one record in each batch."""
        self.topic(topic, options=SMALL_SEGMENTS)
        producer = self.client(Producer, enable_idempotence=True, batch_num_messages=1)
        producer.list_topics(topic, PATIENCE)
        self.write(topic, VALUES, producer)
        for node in self.ports:
            comes_to(lambda node=node: self.stored(node, topic), lambda n: n == len(VALUES))

    def files(self, node, topic, pattern):
        return sorted(Path(self.path(node, "data")).glob(f"partitions/{topic}-0.*/{pattern}"))

    def stored(self, node, topic, pattern="*.log"):
        return sum(f.read_bytes().count(b"value-") for f in self.files(node, topic, pattern))

    def corrupt_record(self, node, topic, offset):
        for file in self.files(node, topic, "*.log"):
            if (at := file.read_bytes().find(VALUES[offset])) >= 0:
                flip(file, at + 20)

    def corrupt_wal(self, node, offset):
        """Returns the directory of the shard that has the record."""
        (file,) = (f for f in Path(self.path(node, "data")).glob("shard-*/wal-*.log")
                   if VALUES[offset] in f.read_bytes())
        flip(file, file.read_bytes().index(VALUES[offset]) + 20)
        return file.parent

    def verify(self, node, topic):
        directory = self.files(node, topic, "*.log")[0].parent
        return subprocess.run([self.binary, "log", "verify", directory], capture_output=True,
                              text=True, check=False)

    def kept(self, node, *directories):
        """The rows of `log kept`."""
        paths = [self.path(node, name) for name in ("data", *directories)]
        return json.loads(run([self.binary, "log", "kept", *paths, "-o", "json"]))

    def shut_down(self):
        for node in self.ports:
            self.end(node, signal.SIGTERM)

    def start_up(self, *settings):
        for node in self.ports:
            self.restart(node, *settings)
        self.wait_all()

    def data_files(self, node, *patterns):
        found = [f for pattern in patterns for f in Path(self.path(node, "data")).glob(pattern)]
        assert found, patterns
        return found

    def force_metadata_on_3(self):
        run([self.binary, "cluster", "force-recover", "--yes", "--config",
             self.path(3, "server.properties")])

    def start_without_disks_1_and_2(self):
        for node in 1, 2:
            shutil.rmtree(self.path(node, "data"))
        self.force_metadata_on_3()
        for node in 3, 1, 2:
            self.restart(node)
        for node in 1, 2:
            line = f"node replace-disk {node} --lose-data --yes --wait 60"
            comes_to(lambda line=line: tool(self, line), lambda done: done.returncode == 0)

    def recover(self, topic, options="", status=0):
        return self.json(f"partition force-recover {topic} --yes --wait 90 {options}", status)[0]

    def is_reported(self, topic, reason):
        def names_it(done):
            return done.returncode == 1 and any(
                reason in line and f"{topic}/0" in line for line in done.stdout.splitlines())

        comes_to(lambda: tool(self, "cluster health"), names_it)

    def metric_becomes(self, name, value):
        def scrape():
            page = http_get(f"127.0.0.1:{self.admin_port}", "/metrics")
            return [line for line in page.splitlines() if name in line]

        comes_to(scrape, lambda lines: f"{name} {value}" in lines)


def flip(file, at=None):
    data = bytearray(file.read_bytes())
    data[len(data) // 2 if at is None else at] ^= 1
    file.write_bytes(data)


def without(*offsets):
    return [value for offset, value in enumerate(VALUES) if offset not in offsets]


def test_the_only_replica_rebuilds_derived_files(build, port):
    faults = {
        "snapshot": lambda t: flip(c.files(1, t, "*.producers")[-1]),
        "trimmed": lambda t: flip(c.files(1, t, "*.producers")[-1]),
        "no-snapshot": lambda t: c.files(1, t, "*.producers")[-1].unlink(),
        "last-slot": lambda t: flip(c.files(1, t, "*.side")[-1], 9 - SLOT),
        "list": lambda t: flip(c.files(1, t, "segments")[0]),
        "header": lambda t: flip(c.files(1, t, "*.side")[-1], 9),
        "active-slot": lambda t: flip(c.files(1, t, "*.side")[-1], FIRST_SLOT + SLOT + 9),
        "closed-slot": lambda t: flip(c.files(1, t, "*.side")[1], FIRST_SLOT + SLOT + 9),
        "first-index": lambda t: c.files(1, t, "*.side")[0].unlink(),
        "all-indexes": lambda t: [f.unlink() for name in ("*.side", "segments")
                                  for f in c.files(1, t, name)],
    }
    with Brokers(build, 1, port) as c:
        for topic in faults:
            c.filled(topic)
        c.run("topic trim trimmed --before 20 --yes")
        c.shut_down()
        # Without the checkpoint, a bad slot is detected only if another flush followed.
        index = c.files(1, "active-slot", "*.side")[-1]
        size = index.stat().st_size
        c.start_up()
        c.run("topic trim active-slot --before 1 --yes")
        comes_to(lambda: index.stat().st_size, lambda now: now > size)
        c.shut_down()
        exact = {f: f.read_bytes() for f in c.files(1, "snapshot", "*.producers")}
        for topic, fault in faults.items():
            assert c.verify(1, topic).returncode == 0, topic
            fault(topic)
            assert c.verify(1, topic).returncode == 1, topic
        for topic, status in ("active-slot", 1), ("last-slot", 0):
            apart = shutil.copytree(c.files(1, topic, "*")[0].parent, c.path(1, topic))
            run([c.binary, "log", "verify", apart], status=status)
        c.start_up()
        for topic in faults:
            start = {"trimmed": 20, "active-slot": 1}.get(topic, 0)
            assert c.values(topic) == VALUES[start:], topic
            c.write(topic, [b"more"])
        c.healthy()
        assert all(file.read_bytes() == data for file, data in exact.items())
        c.shut_down()
        for topic in faults:
            assert c.verify(1, topic).stderr == "", topic


def test_transactions_keep_their_outcome(build, port):
    with Brokers(build, 1, port) as c:
        topics = "index", "marker"
        producer = c.client(Producer, transactional_id="id", batch_num_messages=1)
        for topic in topics:
            c.topic(topic, options=SMALL_SEGMENTS)
            producer.list_topics(topic, PATIENCE)
        producer.init_transactions(PATIENCE)
        for first, last, commits in (0, 4, True), (4, 21, False), (21, 35, True):
            producer.begin_transaction()
            for topic in topics:
                c.write(topic, VALUES[first:last], producer)
            (producer.commit_transaction if commits else producer.abort_transaction)(PATIENCE)
        committed = without(*range(4, 21))
        for topic in topics:
            comes_to(lambda topic=topic: c.values(topic), lambda values: values == committed)
        c.shut_down()
        for file in c.files(1, "index", "*.side"):
            file.unlink()
        file = c.files(1, "marker", "*.log")[2]
        flip(file, file.read_bytes().index(VALUES[20]) + len(VALUES[20]) + 40)
        c.start_up()
        for topic in topics:
            assert c.values(topic) == committed, topic


@pytest.mark.slow
def test_a_compacted_log_is_rebuilt(build, port):
    with Brokers(build, 1, port) as c:
        c.topic("t", options=SMALL_SEGMENTS + " -c cleanup.policy=compact")
        producer = c.client(Producer, batch_num_messages=1)
        c.write("t", [{"key": str(i if i % 3 == 0 else 1), "value": value}
                      for i, value in enumerate(VALUES)], producer)
        comes_to(c.whole_log, lambda log: "compacted up to" in log)
        table = {record[1]: record for record in c.read("t")}
        c.shut_down()
        for file in c.files(1, "t", "*.side"):
            file.unlink()
        c.start_up()
        assert {record[1]: record for record in c.read("t")} == table


@pytest.mark.parametrize("topic_is", ["deleted", "hidden"])
def test_the_command_and_the_broker_agree_on_corruption(build, port, topic_is):
    def both_report(corrupt):
        c.metric_becomes('flotilla_cluster_problem{kind="corrupt"}', int(corrupt))
        output = c.run("cluster health", status=int(corrupt)).stdout
        assert ("broker 1 has corrupt data" in output) == corrupt
        return output

    with Brokers(build, 1, port, "topic.delete.grace.ms=600000",
                 "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                 "allow.everyone.if.no.acl.found=true") as c:
        c.filled("t")
        c.shut_down()
        c.corrupt_record(1, "t", 8)
        c.start_up()
        assert c.recover("t", "--dry-run")["state"] == "corrupt"
        assert "t/0" in both_report(True)
        if topic_is == "hidden":
            c.run("acl allow other read topic:t")
            comes_to(lambda: both_report(True), lambda output: "t/0" not in output)
        else:
            c.run("topic delete t --yes")
            both_report(False)
            c.shut_down()
            c.start_up()
            both_report(False)
            c.run("topic undelete t")
            both_report(True)


def test_only_the_corrupt_batches_are_dropped_and_only_on_request(build, port):
    with Brokers(build, 1, port) as c:
        c.filled("t")
        c.shut_down()
        for offset in 8, 29:  # the last of a closed segment; one in the active segment
            c.corrupt_record(1, "t", offset)
        c.start_up()
        assert c.recover("t", "--drop-corrupt --dry-run")["state"] == "corrupt"
        why = c.recover("t", status=REFUSED)["why"]
        assert "2 corrupt batches within offsets 8 to 29" in why and "--drop-corrupt" in why
        c.shut_down()
        c.start_up()
        c.is_reported("t", "corrupt data")
        c.metric_becomes("flotilla_corrupt_replicas", 1)

        row = c.recover("t", "--drop-corrupt")
        assert row["state"] == "recovered" and "2 corrupt batches" in row["dropped"]
        c.healthy()
        c.metric_becomes("flotilla_corrupt_replicas", 0)
        c.write("t", [b"more"])
        c.end(1)
        c.start_up()
        assert c.values("t") == [*without(8, 29), b"more"]
        assert c.verify(1, "t").returncode == 0


def test_share_group_state_is_given_up_only_on_request(build, port):
    def take(count):
        return c.run(f"consume t --group g --share --count {count}").stdout.encode().split()

    with Brokers(build, 1, port) as c:
        c.topic("t", VALUES[:5], SMALL_SEGMENTS)
        c.run("config set --group g share.auto.offset.reset=earliest")
        assert take(5) == VALUES[:5]
        producer = c.client(Producer, batch_num_messages=1)
        c.write("t", VALUES[5:25], producer)
        assert take(17) == VALUES[5:22]
        c.write("t", VALUES[25:], producer)
        comes_to(lambda: c.stored(1, "t"), lambda n: n == len(VALUES))
        first = c.files(1, "t", "*.log")[0]
        c.run("topic trim t --before 20 --yes")
        comes_to(first.exists, lambda exists: not exists)  # else the state can be rebuilt
        c.shut_down()
        flip(c.files(1, "t", "*.producers")[-1])
        c.start_up()
        c.is_reported("t", "without a leader")
        assert c.recover("t", status=REFUSED)["state"] == "corrupt"
        assert c.recover("t", "--drop-corrupt")["state"] == "recovered"
        assert c.values("t") == VALUES[20:]
        assert take(13) == VALUES[22:]


def test_the_wal_survives_the_loss_of_the_shards_file(build, port):
    with Brokers(build, 1, port, "shards=2") as c:
        c.topic("t", VALUES)
        c.shut_down()
        c.start_up("shards=3")
        c.shut_down()
        Path(c.path(1, "data/shards")).unlink()
        c.start_up("shards=3")
        assert c.values("t") == VALUES


@pytest.mark.parametrize("originals", ["shard-*/checkpoint-0*", "metadata-*.snapshot"])
def test_a_single_broker_starts_from_the_copy(build, port, originals):
    with Brokers(build, 1, port) as c:
        c.filled("t")
        for pattern, fault in (originals, flip), ("**/*copy", flip), (originals, Path.unlink):
            c.shut_down()
            for file in c.data_files(1, pattern):
                fault(file)
            c.start_up()
            assert c.values("t") == VALUES
        c.healthy()


@pytest.mark.slow
def test_a_survivor_without_metadata_refuses_and_keeps_its_log(build, port):
    with Brokers(build, 3, port) as c:
        c.filled("t")
        c.shut_down()
        for file in c.data_files(3, "metadata-*"):
            flip(file)
        c.force_metadata_on_3()
        c.restart(3)
        assert c.started_by_hand[3].wait(PATIENCE) > 0
        assert "forced recovery cancelled: the metadata snapshot" in c.whole_log()

        # Only the copies of the snapshot and of the checkpoints are intact now.
        for file in c.data_files(3, "metadata-*.copy", "shard-*/checkpoint-0*"):
            flip(file)
        c.start_without_disks_1_and_2()
        assert c.recover("t")["state"] == "recovered"
        c.healthy()
        assert c.values("t") == VALUES


def test_of_two_copies_of_a_replica_neither_is_deleted(build, port):
    with Brokers(build, 1, port) as c:
        directories = f"log.dirs={c.path(1, 'data')},{c.path(1, 'disk2')}"
        c.filled("t")
        c.shut_down()
        c.start_up(directories)
        c.shut_down()
        replica = c.files(1, "t", "*")[0].parent
        shutil.copytree(replica, Path(c.path(1, "disk2/partitions")) / replica.name)
        c.start_up(directories)
        assert c.values("t") == VALUES
        assert len(list(Path(c.path(1, "")).glob("*/partitions/t-0.*.saved/*.log"))) == 4
        (row,) = c.kept(1, "disk2")
        sizes = [f.stat().st_size for f in Path(row["path"]).iterdir()]
        assert (row["reason"], row["files"], row["bytes"]) == ("duplicate", len(sizes), sum(sizes))


def test_a_corrupt_survivor_becomes_the_leader(build, port):
    with Brokers(build, 3, port) as c:
        for topic in "snapshot", "indexes", "batch":
            c.filled(topic)
        c.shut_down()
        flip(c.files(3, "snapshot", "*.producers")[-1])
        for file in c.files(3, "indexes", "*.side"):
            file.unlink()
        c.corrupt_record(3, "batch", 12)
        c.start_without_disks_1_and_2()
        done = tool(c, "partition force-recover snapshot indexes batch --yes --wait 90 -o json")
        states = {row["topic"]: row["state"] for row in json.loads(done.stdout)}
        assert states == {"snapshot": "recovered", "indexes": "recovered", "batch": "corrupt"}
        assert done.returncode != 0
        row = c.recover("batch", "--drop-corrupt")
        assert row["dropped"] == "1 corrupt batch at offsets 12 to 12"
        c.healthy()
        c.end(3, signal.SIGTERM)
        assert c.values("snapshot") == c.values("indexes") == VALUES
        assert c.values("batch") == without(12)


@pytest.mark.slow
def test_a_survivor_without_its_checkpoint_keeps_its_segments(build, port):
    with Brokers(build, 3, port) as c:
        c.filled("t")
        c.shut_down()
        for file in Path(c.path(3, "data")).glob("shard-*/checkpoint-*"):
            file.write_bytes(bytes(file.stat().st_size))
        c.start_without_disks_1_and_2()
        assert c.recover("t")["state"] == "recovered"
        c.healthy()
        assert c.values("t") == VALUES
        assert c.stored(3, "t", "*.log.saved") == len(VALUES)
        saved = [row["path"] for row in c.kept(3) if row["reason"] == "saved"]
        assert saved == [str(f) for f in c.files(3, "t", "*.saved")]


@pytest.mark.slow
def test_records_after_a_lost_checkpoint_are_named_and_saved(build, port):
    with Brokers(build, 3, port) as c:
        c.topic("t", VALUES[:5], SMALL_SEGMENTS)
        comes_to(lambda: c.stored(3, "t"), lambda n: n == 5)
        c.shut_down()
        older = {f: f.read_bytes() for name in ("shard-*/checkpoint-*", "metadata-*.snapshot")
                 for f in Path(c.path(3, "data")).glob(name)}
        c.start_up()
        c.write("t", VALUES[5:], c.client(Producer, enable_idempotence=True, batch_num_messages=1))
        comes_to(lambda: c.stored(3, "t"), lambda n: n == len(VALUES))
        c.shut_down()
        shard = c.corrupt_wal(3, 7)
        for file in shard.glob("checkpoint-*"):
            flip(file)
        for file, data in older.items():
            if file.parent in (shard, shard.parent):
                file.write_bytes(data)
        c.start_without_disks_1_and_2()
        assert "offsets 7 to 34" in c.recover("t", status=REFUSED)["why"]
        assert "offsets 7 to 34" in c.recover("t", "--dry-run")["why"]
        assert "offsets 7 to 34" in c.recover("t", "--drop-corrupt")["dropped"]
        c.healthy()
        c.write("t", [b"more"])
        assert c.values("t") == [*VALUES[:7], b"more"]
        saved = b"".join(f.read_bytes() for f in c.files(3, "t", "*.log.saved"))
        assert [i for i in range(7, len(VALUES)) if VALUES[i] not in saved] == []


def test_the_only_replica_gives_up_a_corrupt_wal_only_on_request(build, port):
    with Brokers(build, 1, port) as c:
        c.topic("t", VALUES[:5])
        c.shut_down()
        c.start_up("settle.interval.ms=600000")
        c.write("t", VALUES[5:], c.client(Producer, enable_idempotence=True, batch_num_messages=1))
        c.topic("other", [b"intact"])
        c.end(1)
        c.corrupt_wal(1, 20)
        c.start_up("settle.interval.ms=600000")  # the recovery itself must write a checkpoint
        c.is_reported("t", "without a leader")
        assert "even intact ones" in c.recover("t", status=REFUSED)["why"]
        assert "part of the WAL" in c.recover("t", "--drop-corrupt")["dropped"]
        (saved,) = c.data_files(1, "wal-*.saved")
        (row,) = (row for row in c.kept(1) if row["reason"] == "wal")
        assert (row["path"], row["bytes"]) == (str(saved), saved.stat().st_size)
        assert row["advice"].encode() in run([c.binary, "log", "kept", c.path(1, "data")])
        run([c.binary, "log", "kept", c.path(1, "data/partitions")], status=3)
        segment = shutil.copy(saved, c.path(1, f"{0:020}.log"))
        dump = run([c.binary, "log", "dump", "--json", segment], status=1)
        batches = [json.loads(line) for line in dump.splitlines() if b"base_offset" in line]
        assert [b["base_offset"] for b in batches if b["crc_ok"]] == list(range(21, 35))
        c.write("t", [b"more"])
        c.end(1)
        c.start_up()
        c.healthy()
        assert c.values("t") == [*VALUES[:20], b"more"]
        assert c.values("other") == [b"intact"]


def test_a_partition_whose_replicas_all_lost_files_is_offline(build, port):
    with Brokers(build, 3, port) as c:
        for topic in "all", "most":
            c.filled(topic)
        c.shut_down()
        for node in c.ports:
            shutil.rmtree(c.files(node, "all", "*")[0].parent)
            for file in c.files(node, "most", "*.log")[3 if node == 2 else 2:]:
                file.unlink()
        c.start_up()
        c.is_reported("all", "without a leader")
        c.metric_becomes("flotilla_leaderless_partitions", 2)
        comes_to(lambda: json.loads(tool(c, "topic describe all -o json").stdout)["partitions"][0],
                 lambda p: p["leader"] in (-1, None) and not p["in_sync"])
        assert c.recover("most", status=REFUSED)["state"] == "corrupt"
        assert [c.stored(node, "most") for node in c.ports] == [18, 27, 18]

        c.run("partition force-recover all most --drop-corrupt --yes --wait 90")
        c.healthy()
        for topic, left in ("all", []), ("most", VALUES[:27]):
            c.write(topic, [b"more"])
            assert c.values(topic) == [*left, b"more"]
            assert c.read(topic)[-1][0] == len(VALUES)
        assert c.stored(1, "most", "*.log.saved") == 18
