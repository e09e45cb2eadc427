"""Causes outages of real brokers, and records their metrics in outages/ (see recordings.py).

No tier runs this file. It needs root and libfaketime, and rewrites the recordings:

    build/venv/bin/python -m pytest tests/integration/monitoring/record_outages.py [-k NAME]
"""

import asyncio
import contextlib
import glob
import math
import os
import re
import resource
import shutil
import signal
import socket
import subprocess
import threading
import time
from pathlib import Path

import pytest
import recordings
from alert_rules import shipped_rules
from folder_bucket import FolderBucket
from harness import capture, comes_to, http_get, run
from late_erasure import hold_back_compaction
from link_clusters import Link, Site, numbered
from members import Members
from preloaded_faults import Faults
from s3_servers import s3_error
from small_disk import mount_small_disk
from tier_cluster import TierCluster
from wire_client import WireClient, wait_for_preferred_leaders

MIB = 1 << 20
ADMIN = 20  # a broker's admin port follows its client port by this much
GAP_SECONDS = 4  # between the two scrapes of an outage


class Recorder(contextlib.ExitStack):
    def __init__(self, build, port, name):
        super().__init__()
        self.build, self.port, self.name = build, port, name

    def start(self, n, *settings, kind=Members):
        settings = f"admin.listener=127.0.0.1:{self.port + ADMIN}", *settings
        self.cluster = self.enter_context(kind(self.build, n, self.port, settings, dev=True))
        self.cluster.healthy()
        return self.cluster

    def background(self, line):
        process = subprocess.Popen(self.cluster.command(line), stdout=subprocess.DEVNULL)
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def scrape(self):
        found = {}
        for node in self.cluster.ports:
            with contextlib.suppress(OSError):
                page = http_get(self.cluster.address(node, ADMIN), "/metrics", 30)
                for name, labels, value in re.findall(r"^(\w+)(?:\{(.*)\})? (\S+)$", page, re.M):
                    labels = ",".join(filter(None, [f'instance="{node}"', labels]))
                    found[f"{name}{{{labels}}}"] = float(value)
        return found

    def wait(self, *patterns, action=lambda: None):
        """Returns a scrape that has a match for each pattern."""

        scrape = {}

        def missing():
            nonlocal scrape
            action()
            scrape = self.scrape()
            page = "".join(f"{series} {value:g}\n" for series, value in scrape.items())
            return [pattern for pattern in patterns if not re.search(pattern, page)]

        comes_to(missing, [].__eq__, seconds=40, pause=0.2)
        return scrape

    def healthy(self, *patterns):
        self.before = self.wait(*patterns)

    def outage(self, alerts, *patterns, action=lambda: None, minutes=75):
        """`action` keeps the outage going. `minutes` is the length of the replay."""
        first, begun = self.wait(*patterns, action=action), time.time()
        while time.time() < begun + GAP_SECONDS:
            last = self.wait(*patterns, action=action)
            time.sleep(0.2)
        alerts, rules = ["Flotilla" + a for a in alerts.split()], shipped_rules(self.cluster.binary)
        header = {"alerts": alerts, "minutes": minutes, "time": int(time.time())}
        header["seconds"] = round(time.time() - begun, 1)
        used = "".join(rules[alert] for alert in alerts or rules)
        recordings.save(self.name, header, [self.before, first, last], used)


def nonzero(series):
    return series + r"[^ ]* [1-9]"


@pytest.fixture
def r(build, port, request):
    with Recorder(build, port, request.node.name.removeprefix("test_")) as recorder:
        yield recorder


def restart(cluster, node, *settings, **environment):
    cluster.end(node, signal.SIGTERM)
    cluster.env = os.environ | environment
    cluster.restart(node, *settings)
    cluster.wait_ready(node)


# ---- brokers


def test_healthy(r):
    cluster = r.start(1, "offsets.topic.replication.factor=1")
    cluster.call("topic create t -p 1")
    cluster.call("group reset-offsets q --share -t t --to end -y")
    for line in "consume t -g g -o beginning", "consume t -g q --share":
        r.background(line)
    cluster.call("produce t", stdin=b"x\n")
    r.healthy(r"group_lag{.* 0", nonzero("share_finished_total"))
    r.outage("")


def test_broker_down(r):
    cluster = r.start(3)
    cluster.call("topic create strict -p 1 -r 3 -c min.insync.replicas=3")
    cluster.call("topic create single -p 3 -r 1")
    cluster.call("group reset-offsets q --share -t single --to end -y")
    r.background("bench produce strict -n 99999 --rate 20")
    r.healthy(nonzero("topic_records_total"))
    cluster.end(3)
    r.outage(
        "BrokerDown PartitionsWithoutLeader PartitionsUnderReplicated PartitionsUnderMinIsr "
        "ProduceFails LagMetricsIncomplete",
        *map(nonzero, ["under_min_isr", "leaderless", "share_partitions_left_out", "NOT_ENOUGH"]),
    )


def test_single_replica(r):
    cluster = r.start(3)
    r.healthy(nonzero('survives_loss.*"broker"'))
    cluster.call("topic create single -p 1 -r 1")
    r.outage("NotFaultTolerant", r'survives_loss\S*"broker"\S* 0')


def test_majority_down(r):
    cluster = r.start(3)
    r.healthy()
    cluster.end_all([1, 2])
    r.outage("BrokerCutOff NoController", r"registered\S* 0", r"flotilla_controller\S* 0")


def test_all_down(r):
    cluster = r.start(1)
    r.healthy()
    cluster.end(1)
    r.outage("NotWatched")


def test_flapping_follower(r):
    cluster = r.start(3)
    cluster.call("topic create t -p 1 -r 3")
    wait_for_preferred_leaders(cluster)
    (partition,) = cluster.partitions("t")
    follower = partition["replicas"][-1]
    cluster.call("produce t", stdin=b"x\n")
    r.healthy()

    def crash():
        r.wait(*(rf'under_replicated_partitions{{instance="{n}"}} 0' for n in cluster.ports))
        cluster.end(follower)
        cluster.restart(follower)
        cluster.wait_ready(follower)

    r.outage("IsrFlaps", nonzero("shrink"), action=crash)


def test_wrong_clock(r):
    cluster = r.start(3)
    r.healthy()
    (library,) = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    restart(cluster, 3, LD_PRELOAD=library, FAKETIME="+1h", FAKETIME_DONT_FAKE_MONOTONIC="1")
    r.outage("ClockWrong", nonzero("clock_offset_seconds"))


def test_corrupting_network(r):
    cluster = r.start(3)
    loop = asyncio.new_event_loop()

    async def copy(reader, writer):
        with contextlib.suppress(OSError), contextlib.closing(writer):
            while data := await reader.read(MIB):
                writer.write(data.replace(b"fragile", b"flipped"))

    async def relay(reader, writer):
        target = await asyncio.open_connection("127.0.0.1", cluster.ports[3] + 3)
        await asyncio.gather(copy(reader, target[1]), copy(target[0], writer))

    loop.run_until_complete(asyncio.start_server(relay, "127.0.0.1", r.port + 30))
    threading.Thread(target=loop.run_forever, daemon=True).start()
    restart(cluster, 3, f"advertised.peer.listener=127.0.0.1:{r.port + 30}")
    cluster.call("topic create t -p 1 -r 3")
    r.healthy()
    capture(cluster.command("produce t --wait 5"), input=b"fragile\n")
    r.outage("PeerChecksumFailures", nonzero("checksum_failures"))


def test_wrong_passwords(r):
    jaas = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_a="right";'
    cluster = r.start(1)
    listeners = f"PLAINTEXT://{cluster.address(1)},SASL_PLAINTEXT://127.0.0.1:{r.port + 30}"
    restart(cluster, 1, f"listeners={listeners}", f"advertised.listeners={listeners}",
            "sasl.enabled.mechanisms=PLAIN", f"plain.sasl.jaas.config={jaas}")  # fmt: skip
    r.healthy()
    line = f"topic list -b 127.0.0.1:{r.port + 30} -X security.protocol=SASL_PLAINTEXT"
    line += " -X sasl.mechanism=PLAIN -X sasl.username=a -X sasl.password=wrong"
    r.outage("LoginsFail", nonzero("failed_logins"),
             action=lambda: capture([cluster.binary, *line.split()]))  # fmt: skip


def test_no_memory(r):
    cluster = r.start(1, "shards=1", f"request.memory.bytes={32 * MIB}")
    r.healthy()

    def stall_clients():
        """They stop before the end of a request. The broker would evict any beyond 7/8."""
        used = r.scrape()['flotilla_memory_bytes{instance="1",use="requests"}']
        for _ in range(math.ceil((0.86 * 32 * MIB - used) / (MIB // 2))):
            c = r.enter_context(contextlib.closing(WireClient(cluster).connect()))
            c.socket.sendall((MIB // 4).to_bytes(4) + c.header(0, 7, False).ljust(MIB // 4 - 1))

    r.outage("MemoryUsedUp", r'"requests"} 2\.(8[6-9]|9)\d*e\+07', action=stall_clients)


def test_no_descriptors(r):
    cluster = r.start(1)
    r.healthy()
    n = len(os.listdir(f"/proc/{cluster.pid(1)}/fd")) + 40
    for _ in range(38):
        r.enter_context(socket.create_connection(("127.0.0.1", cluster.port)))
    resource.prlimit(cluster.pid(1), resource.RLIMIT_NOFILE, (n + 2, n + 2))
    r.outage("FilesUsedUp", rf"max_fds\S* {n + 2}\n")


def test_no_connections(r):
    cluster = r.start(1)
    r.healthy()
    cluster.call("config set max.connections=0")

    def connect():
        with contextlib.suppress(Exception):
            WireClient(cluster).request("api_versions", 0)

    r.outage("ConnectionsRejected", nonzero('"max.connections"'), action=connect)


def test_forgotten_renewals(r, tmp_path):
    cluster, pem = r.start(1), tmp_path / "key.pem"
    run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost",
         "-days", "15", "-keyout", pem, "-out", pem])  # fmt: skip
    listeners = f"PLAINTEXT://{cluster.address(1)},SSL://127.0.0.1:{r.port + 30}"
    restart(cluster, 1, f"listeners={listeners}", f"advertised.listeners={listeners}",
            f"ssl.keystore.location={pem}")  # fmt: skip
    cluster.call("topic create t -p 1")
    cluster.call(f"backup create {tmp_path}/backup")
    r.healthy(nonzero("backup_timestamp"))
    r.outage("CertificateExpires BackupOld", minutes=27 * 60)


def test_broken_configuration(r):
    cluster = r.start(1)
    r.healthy("restart_blocked")
    with open(cluster.path(1, "server.properties"), "a", encoding="utf-8") as file:
        file.write("num.partitions=many\n")
    r.outage("RestartBlocked", nonzero("restart_blocked"))


# ---- disks


def test_full_disk(r, tmp_path):
    disk = r.enter_context(mount_small_disk(tmp_path / "disk", 100))
    r.start(1, f"log.dirs={disk}/data", "shards=1", f"wal.file.bytes={4 * MIB}")
    r.healthy()

    def fill():
        with contextlib.suppress(OSError), (disk / "filler").open("ab") as filler:
            filler.write(bytes(max(0, shutil.disk_usage(disk).free - MIB)))

    r.outage("DiskFull", nonzero('"disk-full"'), action=fill)


def test_slow_disk(r, tmp_path):
    cluster, faults = r.start(1), Faults(tmp_path)
    restart(cluster, 1, "io.uring.enable=false", **faults.environment)
    cluster.call("topic create t -p 1")
    r.healthy()
    faults.set("fsync", "1200")
    r.callback(faults.set, "fsync", "0")
    r.outage("DiskSlow", action=lambda: cluster.call("produce t", stdin=b"x\n"))


def test_hung_disk(r, tmp_path):
    cluster, faults = r.start(3), Faults(tmp_path)
    restart(cluster, 3, "io.uring.enable=false", **faults.environment)
    cluster.call("topic create t -p 3 -r 3")
    r.background("bench produce t -n 99999 --rate 20")
    r.healthy(nonzero("topic_records_total"))
    faults.set("fsync", "hang")
    r.callback(faults.set, "fsync", "0")
    r.outage("BrokerUnfit", nonzero("broker_unfit"))


def test_lost_directory(r, tmp_path):
    cluster = r.start(1)
    both = f"log.dirs={cluster.path(1, 'data')},{tmp_path}/b"
    restart(cluster, 1, both)
    cluster.call("topic create t -p 8")
    cluster.fill("t", 1)
    comes_to(lambda: list(tmp_path.glob("b/partitions/t-*/*.log")), bool)
    r.healthy()
    cluster.end(1, signal.SIGTERM)
    shutil.rmtree(tmp_path / "b")
    cluster.restart(1, both)
    r.outage("DirectoryOffline", nonzero("offline_directories"))


def test_corrupt_segment(r):
    scrub = f"log.scrub.max.bytes.per.second={100 * MIB}", "log.scrub.interval.ms=0"
    cluster = r.start(1, "settle.interval.ms=100", *scrub)
    cluster.call("topic create t -p 1 -c segment.bytes=1048576")
    cluster.fill("t", 4)
    data = Path(cluster.path(1, "data"))
    segments = comes_to(lambda: sorted(data.glob("partitions/t-0.*/*.log")), lambda s: len(s) > 2)
    r.healthy()
    cluster.end(1, signal.SIGTERM)
    with segments[0].open("r+b") as file:
        file.seek(5000)
        file.write(b"corrupt")
    cluster.restart(1)
    r.outage("CorruptionFound CorruptionNotRepaired", nonzero("corrupt_replicas"))


def test_no_compaction(r):
    cluster = r.start(1, "log.cleaner.enable=false")
    cluster.call(f"topic create t -p 1 -c cleanup.policy=compact -c segment.bytes={64 * MIB}")
    r.healthy()
    for _ in range(12):
        cluster.call("produce t -k key", stdin=(b"x" * 500_000 + b"\n") * 200)
    r.outage("CompactionBehind", r"compaction_backlog_bytes\S* 1\.[1-9]\d*e\+09")


def test_late_erasure(r):
    cluster = r.start(1, "log.erase.interval.ms=1000", "log.retention.check.interval.ms=100")
    r.healthy("erasure_deadline_seconds")
    producer = hold_back_compaction(cluster.bootstrap, cluster.call)
    r.outage("ErasureLate", r"erasure_age_seconds\S* [5-9]|erasure_age_seconds\S* [1-9]\d")
    producer.abort_transaction(60)


def test_future_timestamp(r):
    cluster = r.start(1, "settle.interval.ms=100")
    cluster.call(f"topic create t -p 1 -c message.timestamp.after.max.ms={10**12}")
    r.healthy("timestamp_ahead_seconds")
    cluster.call(f"produce t --timestamp {int(time.time()) + 30 * 86_400}", stdin=b"x\n")
    r.outage("FutureTimestamp", nonzero("timestamp_ahead_seconds"))


# ---- groups


def test_failing_consumers(r):
    cluster = r.start(1, "offsets.topic.replication.factor=1")
    cluster.call("topic create t -p 1")
    cluster.call("produce t", stdin=b"x\n")
    for group in "dead", "stuck":
        cluster.call(f"group reset-offsets {group} -t t --to end -y")
    dead, stuck = r.background("consume t -g dead"), r.background("consume t -g stuck")
    r.healthy(nonzero('members.*"dead"'), nonzero('members.*"stuck"'))
    dead.terminate()
    dead.wait()
    stuck.send_signal(signal.SIGSTOP)
    cluster.call("produce t", stdin=b"x\n" * 10)
    cluster.call("topic trim t --before 5 --yes")
    r.outage("GroupLags GroupStopped GroupRecordsLost", nonzero("deleted_offsets"))


def test_failing_workers(r):
    cluster = r.start(1, "offsets.topic.replication.factor=1")
    cluster.call("topic create t -p 1")
    cluster.call("config set -g rejects errors.deadletterqueue.topic.name=dlq.missing")
    for group in "dead", "stuck", "rejects", "delayed":
        cluster.call(f"group reset-offsets {group} --share -t t --to end -y")
    stuck = r.background("consume t -g stuck --share")
    r.healthy(nonzero('members.*"stuck"'))
    stuck.send_signal(signal.SIGSTOP)
    cluster.call(f"config set -g delayed share.delivery.delay.ms={30 * 86_400_000}")
    for _ in range(3):  # more than the stopped worker's last fetch takes
        cluster.call("produce t", stdin=b"x\n" * 1000)
    cluster.call("topic trim t --before 5 --yes")
    cluster.call("consume t -g rejects --share -n 1 --ack reject")
    r.outage(
        "ShareGroupLags ShareGroupStopped ShareRecordsLost ShareGroupAtLimit DeadLettersBlocked",
        *map(nonzero, ["archiving", "expired", 'limit="retention_ms"']),
    )


# ---- tiered storage


def start_tiered(r, *settings):
    cluster = r.start(1, *settings, kind=TierCluster)
    cluster.create_tiered("t")
    cluster.write("t", range(200))
    cluster.wait_remote("t", 200)
    r.healthy()
    return cluster


def test_store_down(r, tmp_path):
    bucket = r.enter_context(FolderBucket(tmp_path))
    cluster = start_tiered(r, *bucket.settings)
    bucket.fault = lambda _: s3_error(503, "SlowDown")
    cluster.write("t", range(200, 300))
    r.outage("TierStoreDown TierUploadsStalled", r"store_up\S* 0", nonzero("upload_overdue"))


def test_bad_objects(r, tmp_path):
    bucket = r.enter_context(FolderBucket(tmp_path))
    cluster = start_tiered(r, *bucket.settings)
    archived = next(tmp_path.glob("tier/*/*/*/0/*.log"))
    known = set(tmp_path.rglob("*.log"))
    cluster.create_tiered("u")
    cluster.write("u", range(200))
    cluster.wait_remote("u", 200)
    (set(tmp_path.rglob("*.log")) - known).pop().unlink()
    error = s3_error(403, "InvalidObjectState")
    bucket.fault = lambda request: request.path.endswith(archived.name) and error
    cluster.call("tier verify", status=1)
    r.outage("TierObjectLost TierObjectUnreadable", nonzero("tier_faulted"), nonzero("unreadable"))


def test_rolled_back_disk(r, tmp_path):
    cluster = start_tiered(r, f"tier.url=file://{tmp_path}")
    data, copy = cluster.path(1, "data"), cluster.path(1, "copy")
    cluster.end(1, signal.SIGTERM)
    shutil.copytree(data, copy, ignore=shutil.ignore_patterns("admin.socket"))
    cluster.restart(1)
    cluster.write("t", range(200, 400))
    cluster.wait_remote("t", 400)
    cluster.end(1, signal.SIGTERM)
    shutil.rmtree(data)
    os.rename(copy, data)
    cluster.restart(1)
    r.outage("TierShared", nonzero("shared_generations"))


# ---- links


@pytest.fixture
def link(r):
    source = r.enter_context(Site(r.build, 1, r.port + 10))
    destination = r.start(1, kind=lambda build, n, port, more, dev: Site(build, n, port, *more))
    link = Link("east", source, destination)
    source.topic("east", numbered(0, 3))
    link.create()
    link.catch_up("east")
    r.healthy(nonzero('"mirroring"'), "link_lag_seconds", "sync_age_seconds")
    return link


def test_source_down(r, link):
    link.source.end(1)
    r.outage("LinkLags LinkNotSyncing", nonzero("link_lag_seconds"))


def test_source_deletes(r, link):
    link.pause("east")
    link.source.write("east", numbered(3, 10))
    link.source.run("topic trim east --before end --yes")
    link.run("resume")
    r.wait(nonzero("skipped_offsets"))
    link.source.run("topic delete east --yes")
    r.outage("LinkSkippedRecords LinkFaulted", nonzero('"faulted"'))


# ---- the schema registry


def test_unreadable_schema(r):
    cluster = r.start(1, "schema.registry.listener=127.0.0.1:0")
    cluster.call("topic create _schemas -p 1")
    r.healthy("registry_faulty_records")
    cluster.call("produce _schemas", stdin=b"no schema\n")
    r.outage("SchemasFaulty", nonzero('"unreadable"'))
