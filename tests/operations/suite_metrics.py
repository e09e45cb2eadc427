"""Each metric beside another witness: what a client counted, what Kafka's protocol says,
the files, the kernel. A metric that nothing here or in suite_monitoring.py compares fails
the suite. Brokers of its own."""

import contextlib
import glob
import http.client
import json
import os
import resource
import shutil
import signal
import tempfile
import time

import delayed_end
import messages
from harness import Failed, comes_to, expect, free_ports, http_get, run, until
from members import TOLERATE_STALLS, Members
from suite_monitoring import Monitoring
from suite_wire import batch

MIB = 1 << 20
NODES = (1, 2, 3)
SHARDS = 2
BOUNDS = {  # of a shard
    "request.memory.bytes": 150 * MIB,
    "log.buffer.bytes": 60 * MIB,
    "read.memory.bytes": 70 * MIB,
    "wal.bytes.max": 256 * MIB,
}
BY_MONITORING = {
    "flotilla_request_seconds", "flotilla_request_errors_total", "flotilla_client_bytes_total",
    "flotilla_connections", "flotilla_connections_opened_total", "flotilla_client_faults_total",
    "flotilla_group_lag_seconds",
}  # fmt: skip
BY_UNFIT_BROKER = {"flotilla_broker_unfit", "flotilla_demoted_brokers"}  # test_unfit_broker.py
BY_STUCK_CLIENTS = {"flotilla_stuck_connections"}  # test_stuck_clients.py
BY_RESTART_CHECK = {"flotilla_restart_blocked"}  # test_restart_check.py
BY_CONNECTION_LIMITS = {  # test_connection_limits.py
    "flotilla_connection_limit",
    "flotilla_connections_rejected_total",
}
BY_SCHEDULED_JOBS = {  # queues/test_scheduled_jobs.py
    "flotilla_share_invalid_delivery_times_total",
    "flotilla_share_limit_reached",
}
BY_EXPORTER = {  # monitoring/test_exporter.py
    "flotilla_under_min_isr_partitions", "flotilla_topic_largest_partition_bytes",
    "flotilla_group_commit_age_seconds", "flotilla_group_deleted_offsets",
    "flotilla_isr_changes_total",
}  # fmt: skip
BY_TIER = {  # tier/test_tier_reports.py
    "flotilla_tier_remote_bytes", "flotilla_tier_pending_bytes", "flotilla_tier_faulted_replicas",
    "flotilla_tier_upload_overdue_seconds", "flotilla_tier_store_up",
    "flotilla_tier_unreadable_replicas",
    "flotilla_tier_shared_generations", "flotilla_tier_requests_total",
    "flotilla_tier_request_failures_total", "flotilla_tier_transferred_bytes_total",
}  # fmt: skip
BY_REGISTRY = {  # registry/test_registry_topic.py
    "flotilla_registry_writable", "flotilla_registry_versions", "flotilla_registry_faulty_records",
    "flotilla_registry_writes_total", "flotilla_registry_failures_total",
    "flotilla_registry_rejected_batches_total",
}  # fmt: skip
BY_IO_CLASSES = {  # test_io_classes.py
    "flotilla_io_bytes_total", "flotilla_io_steps_total", "flotilla_io_wait_seconds_total",
    "flotilla_io_window_bytes",
}  # fmt: skip
TOPIC = "counted"  # of two partitions that broker 1 leads


def folder_with_free_space():
    """A broker recycles segments only while an eighth of its disk is free."""
    for folder in (tempfile.gettempdir(), "/dev/shm"):
        disk = shutil.disk_usage(folder)
        if disk.free > disk.total / 7:
            return folder
    raise Failed("the temporary folder and /dev/shm are too full for segments to be recycled")


class Metrics(Monitoring):
    def __init__(self, report, build, port):
        super().__init__(report, build, port)
        self.cluster.defines += ["shards=%d" % SHARDS, *("%s=%d" % b for b in BOUNDS.items())]
        self.cluster.defines.append("wal.apart.adaptive=false")  # on a disk of any speed
        self.http_port = free_ports(self.cluster.port + 20, len(NODES))
        self.cluster.defines.append("http.listener=127.0.0.1:%d" % self.http_port)
        self.compared = BY_MONITORING | BY_UNFIT_BROKER | BY_SCHEDULED_JOBS | BY_TIER
        self.compared |= BY_STUCK_CLIENTS | BY_CONNECTION_LIMITS | BY_RESTART_CHECK
        self.compared |= BY_EXPORTER | BY_REGISTRY | BY_IO_CLASSES

    def all(self):
        self.report.suite("metrics")
        check = self.report.check
        try:
            if check("start", self.start):
                check("records and bytes, from client to log and peers", self.traffic)
                check("the cluster, as Metadata tells it", self.topology)
                check("elections and terms", self.elections)
                check("memory and its bounds", self.memory)
                check("process, disk and files, as the kernel tells them", self.machine)
                check("quotas, as answers tell them", self.quotas)
                check("a broker is killed", self.killed)
                check("it is back, with a certificate", self.back)
                check("a topic's counters stay when a replica leaves", self.moved)
                check("a group", self.members)
                check("a share group", self.queue)
                check("the age of an open transaction", self.transaction)
                check("HTTP requests", self.rest)
                check("the time of the newest backup", self.backup)
                check("a cluster link", self.mirror)
                check("corruption, before and after its repair", self.corruption)
                check("segment reads and slow requests", self.reads_and_waits)
                check("recycled segments", self.recycling)
                check("the compaction backlog", self.compaction)
                check("a timestamp in the future", self.future_timestamp)
                check("the age of data that is due for erasure", self.erasure)
                check("conflicts of conditional append", self.conflicts)
                check("kept files", self.kept)
                check("failed logins and an offline directory", self.failures)
                check("no metric is left out", self.complete)
        finally:
            self.cluster.close()

    def agree(self, node, witness, since=None):
        """Waits until each series is, or has grown since then by, what `witness()` has for
        it: a value, or (least, most)."""
        wrong = {}

        def agreed():
            wrong.clear()
            told = self.metrics(node)
            for key, wanted in witness().items():
                series = key if isinstance(key, tuple) else (key,)
                self.compared.add(series[0].removesuffix("_count"))
                least, most = wanted if isinstance(wanted, tuple) else (wanted, wanted)
                value = told.get(series, float("nan")) - (since or {}).get(series, 0)
                if not least <= value <= most:
                    wrong[series] = "%r, not %r" % (value, wanted)
            return not wrong

        until(agreed, lambda: "broker %d: %r" % (node, wrong), 20, 0.2)

    def connect(self, client_id="metrics", node=1):
        return messages.Connection("127.0.0.1", self.cluster.port + node - 1, self.apis, client_id)

    def write(self, c, records, partition=0):
        """Gives the milliseconds that the client is to wait."""
        data = [{"name": TOPIC, "partition_data": [{"index": partition, "records": records}]}]
        answer = c.ask("produce", 9, {"acks": -1, "timeout_ms": 20000, "topic_data": data})
        expect(answer["responses"][0]["partition_responses"][0]["error_code"] == 0, repr(answer))
        return answer["throttle_time_ms"]

    def partitions(self, topic=None):
        answer = self.client.ask("metadata", 12, {"topics": topic and [{"name": topic}]})
        return [p for t in answer["topics"] for p in t["partitions"]]

    def controller(self):
        asked = [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]
        answer = self.client.ask("describe_quorum", 0, {"topics": asked})
        return answer["topics"][0]["partitions"][0]["leader_id"]

    def create(self, topic, *replicas):
        where = [{"partition_index": i, "broker_ids": r} for i, r in enumerate(replicas)]
        new = {"name": topic, "num_partitions": -1, "replication_factor": -1, "assignments": where}
        self.client.ask("create_topics", 7, {"topics": [new], "timeout_ms": 20000})
        until(
            lambda: [p["leader_id"] for p in self.partitions(topic)] == [r[0] for r in replicas],
            lambda: repr(self.partitions(topic)),
        )

    # ---- checks ---------------------------------------------------------------

    def start(self):
        begun = time.time()
        self.cluster.start()
        self.started = (begun, time.time())
        self.client = self.connect()
        self.create(TOPIC, [1, 2, 3], [1, 2, 3])
        survives = ("flotilla_cluster_survives_loss", "broker")
        self.agree(1, lambda: {survives: 1})
        self.create("only-on-3", [3], [3], [3])
        self.agree(1, lambda: {survives: 0})

    def traffic(self):
        before, begun = self.metrics(1), time.monotonic()
        n, records = 40, batch(b"x" * 50000)
        size = n * len(records)
        for i in range(n):
            self.write(self.client, records, i % 2)
        self.tool("consume", TOPIC, "-p", "0", "-e")
        grown = {
            ("flotilla_topic_records_total", TOPIC): n,
            ("flotilla_topic_bytes_total", TOPIC, "in"): size,
            ("flotilla_topic_bytes_total", TOPIC, "out"): size / 2,
            ("flotilla_topic_log_bytes", TOPIC): (size, 1.01 * size),
            ("flotilla_peer_bytes_total", "2", "out"): (size, 1.2 * size),
            ("flotilla_peer_bytes_total", "2", "in"): (1, 0.2 * size),
            # a leader's own write may be overtaken by those of both followers
            "flotilla_wal_flush_seconds_count": (n / 2, 2 * n),
            "flotilla_wal_flush_seconds_sum": (n * 1e-6, SHARDS * (time.monotonic() - begun)),
        }
        self.agree(1, lambda: grown, before)
        bypassed = ("flotilla_wal_bypassed_bytes_total",)

        def logged_or_bypassed():
            once = self.metrics(1)[bypassed] - before[bypassed]
            return {"flotilla_wal_written_bytes_total": (size - once, 1.3 * size - once)}

        self.agree(1, logged_or_bypassed, before)

        def write_again():
            """Batches bypass the WAL once their segment exists."""
            self.write(self.client, records)
            return {bypassed: (len(records) / 2, float("inf"))}

        self.agree(1, write_again, before)

    def topology(self, up=NODES):
        def witness(node):
            partitions, controls = self.partitions(), self.controller() == node
            led = [p for p in partitions if p["leader_id"] == node]
            return {
                "flotilla_ready": 1,
                "flotilla_registered": 1,
                "flotilla_clock_offset_seconds": 0,  # the brokers share one clock
                "flotilla_expiry_delay_seconds": 0,
                "flotilla_controller": controls,
                ("flotilla_brokers", "up"): len(up),
                ("flotilla_brokers", "down"): len(NODES) - len(up),
                "flotilla_replicas": 1 + sum(node in p["replica_nodes"] for p in partitions),
                "flotilla_leaders": len(led) + controls,
                "flotilla_leaderless_partitions": 0 if 3 in up else 3,
                "flotilla_under_replicated_partitions": 0 if 3 in up else len(led),
                **{("flotilla_peer_up", str(n)): n in up for n in NODES if n != node},
                **{("flotilla_peer_checksum_failures_total", str(n)): 0 for n in up if n != node},
                **{("flotilla_peer_lag_entries", str(n)): 0 for n in up if n != node},
                **{("flotilla_peer_round_trip_seconds", str(n)): (1e-6, 0.01)
                   for n in up if n != node},
            }  # fmt: skip

        for node in up:
            self.agree(node, lambda n=node: witness(n))

    def elections(self):
        """A leader's epoch is its term; a group is made in term 1."""
        before = {n: self.metrics(n) for n in (1, 2)}
        self.create("elected", [1, 2, 3], [1, 2, 3])
        terms = sum(p["leader_epoch"] - 1 for p in self.partitions("elected"))
        for node, won in ((1, 2), (2, 0)):
            grown = {"flotilla_elections_total": won, "flotilla_terms_total": terms}
            self.agree(node, grown.copy, before[node])
        return "%d terms" % terms

    def memory(self):
        bounds = {
            ("flotilla_memory_max_bytes", "requests"): SHARDS * BOUNDS["request.memory.bytes"],
            ("flotilla_memory_max_bytes", "log"): SHARDS * BOUNDS["log.buffer.bytes"],
            ("flotilla_memory_max_bytes", "reads"): SHARDS * 2 * BOUNDS["read.memory.bytes"],
            "flotilla_wal_max_bytes": SHARDS * BOUNDS["wal.bytes.max"],
        }
        self.agree(1, lambda: bounds)
        requests = ("flotilla_memory_bytes", "requests")
        c = self.connect()
        # a Produce that lacks its last byte
        c.socket.sendall((8 * MIB).to_bytes(4) + c.header(0, 7, False).ljust(8 * MIB - 1, b"\0"))
        self.agree(1, lambda: {requests: (8 * MIB, 9 * MIB)})
        c.close()
        self.agree(1, lambda: {requests: (0, MIB)})

    def machine(self):
        pid, data = self.cluster.pid(1), self.cluster.path(1, "data")

        def near(value, by):
            return value - by, value + by

        def witness():
            with open("/proc/%d/stat" % pid, encoding="ascii") as f:
                stat = f.read().rpartition(")")[2].split()
            seconds = (int(stat[11]) + int(stat[12])) / os.sysconf("SC_CLK_TCK")
            disk, wal = os.statvfs(data), glob.glob(data + "/**/wal-*.log", recursive=True)
            return {
                "process_cpu_seconds_total": near(seconds, 0.03),
                "process_resident_memory_bytes": near(int(stat[21]) * resource.getpagesize(), MIB),
                "process_open_fds": near(len(os.listdir("/proc/%d/fd" % pid)), 2),
                "process_max_fds": resource.prlimit(pid, resource.RLIMIT_NOFILE)[0],
                "process_start_time_seconds": self.started,
                "flotilla_disk_bytes": disk.f_blocks * disk.f_frsize,
                "flotilla_disk_available_bytes": near(disk.f_bavail * disk.f_frsize, 10 * MIB),
                "flotilla_disk_reserved_bytes": 0,
                "flotilla_disk_waiting_bytes": 0,
                "flotilla_disk_waiting_jobs": 0,
                "flotilla_wal_files": len(wal),
                "flotilla_wal_bytes": sum(map(os.path.getsize, wal)),
            }

        self.agree(1, witness)
        release = run([self.cluster.binary, "--version"]).decode()
        (info,) = (s for s in self.metrics(1) if s[0] == "flotilla_build_info")
        expect(all(label and label in release for label in info[1:]), repr((info, release)))
        self.agree(1, lambda: {info: 1})

    def quotas(self):
        self.tool("quota", "set", "producer_byte_rate=50000", "--client-id", "held")
        before, c, records = self.metrics(1), self.connect("held"), batch(b"x" * 20000)
        waits = [until(lambda: self.write(c, records), lambda: "not held", 20, 0) for _ in range(3)]
        c.close()
        grown = {
            "flotilla_throttled_total": len(waits),
            "flotilla_throttled_seconds_total": sum(waits) / 1000,
        }
        self.agree(1, lambda: grown, before)

    def killed(self):
        self.cluster.end(3)
        self.topology(up=(1, 2))
        before = self.metrics(1)
        for _ in range(100):
            self.write(self.client, batch(b"x"))
        # and what the metadata gets meanwhile
        self.agree(1, lambda: {("flotilla_peer_lag_entries", "3"): (100, 105)}, before)

    def back(self):
        pem, begun = self.cluster.path(3, "key.pem"), int(time.time())
        run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost",
             "-days", "1", "-keyout", pem, "-out", pem])  # fmt: skip
        expires = (begun + 86400, time.time() + 86400)
        at = "PLAINTEXT://127.0.0.1:%d,SSL://127.0.0.1:%d" % (self.cluster.port + 2, self.port + 3)
        self.cluster.restart(
            3, "listeners=" + at, "advertised.listeners=" + at, "ssl.keystore.location=" + pem
        )
        self.cluster.wait_all()
        self.agree(3, lambda: {("flotilla_certificate_expiry_timestamp_seconds", "SSL"): expires})
        self.topology()

    def moved(self):
        before = self.metrics(1)
        same = {s: 0 for s in before if s[0].endswith("_total") and TOPIC in s}
        self.tool("partition", "move", TOPIC + "/0", "--to", "2,3", "--wait", "60")
        self.agree(1, lambda: {"flotilla_replicas": -1, **same}, before)

    def members(self):
        self.tool("consume", TOPIC, "-g", "readers", "-o", "beginning", "-e")
        for _ in range(7):
            self.write(self.client, batch(b"x"), 1)
        node = self.client.ask("find_coordinator", 3, {"key": "readers"})["node_id"]
        told = {
            ("flotilla_group_members", "readers"): 0,
            ("flotilla_group_lag", "readers", TOPIC): 7,
            ("flotilla_group_partitions", "readers", TOPIC, "gone"): 1,
            ("flotilla_cluster_problem", "broker-down"): 0,
            "flotilla_group_offsets_left_out": 0,
        }
        self.agree(node, lambda: told)
        c = self.connect(node=node)
        c.ask("join_group", 3, {
            "group_id": "readers", "session_timeout_ms": 30000, "rebalance_timeout_ms": 30000,
            "protocol_type": "consumer", "protocols": [{"name": "range", "metadata": b""}],
        })  # fmt: skip
        self.agree(node, lambda: {("flotilla_group_members", "readers"): 1})
        c.close()

    def queue(self):
        def consume(count, ack):
            self.tool("consume", "jobs", "-g", "workers", "--share", "-n", str(count), "--ack", ack)

        def series(name, *detail):
            return ("flotilla_share_" + name, "workers", "jobs", *detail)

        dlq = "errors.deadletterqueue."
        self.tool("topic", "create", "jobs", "-p", "3")
        self.tool("config", "set", "-g", "workers", "share.auto.offset.reset=earliest",
                  "share.retry.backoff.ms=900000", dlq + "topic.name=dlq.jobs")  # fmt: skip
        self.tool("group", "reset-offsets", "workers", "--share", "-t", "jobs", "--to", "0", "-y")
        before = time.monotonic()
        for partition in "012":
            self.tool("produce", "jobs", "-p", partition, stdin=b"x\n" * 10)
        consume(11, "accept")
        consume(2, "release")
        consume(3, "reject")
        node = self.client.ask("find_coordinator", 3, {"key": "workers"})["node_id"]
        self.agree(node, lambda: {
            series("backlog"): 19,
            series("backlog_seconds"): (1, time.monotonic() - before),
            series("records", "available"): 14,
            series("records", "waiting"): 2,
            series("records", "archiving"): 3,
            series("finished_total", "accepted"): 11,
            series("redeliveries_total"): 2,
            "flotilla_share_partitions_left_out": 0,
        })  # fmt: skip
        self.tool("topic", "create", "dlq.jobs", "--config", dlq + "group.enable=true")
        self.agree(node, lambda: {series("finished_total", "dead_letter"): 3})

    @contextlib.contextmanager
    def open_transaction(self):
        """Yields a time before its first record."""
        name = delayed_end.NAME
        with contextlib.closing(delayed_end.Client(self.cluster)) as c:
            c.ask("find_coordinator", 3, {"key": name, "key_type": 1})
            me = {"transactional_id": name}
            given = c.ask("init_producer_id", 4, {**me, "transaction_timeout_ms": 600000})
            me.update(producer_id=given["producer_id"], producer_epoch=given["producer_epoch"])
            before = time.monotonic()
            c.write(me, 0)
            yield before
            c.ask("end_txn", 3, {**me, "committed": True})

    def transaction(self):
        series = ("flotilla_topic_open_transaction_seconds", delayed_end.NAME)
        self.create(delayed_end.NAME, [1, 2, 3])
        with self.open_transaction() as before:
            self.agree(1, lambda: {series: (1, time.monotonic() - before)})
        self.agree(1, lambda: {series: 0})

    def backup(self):
        name, begun = "flotilla_backup_timestamp_seconds", int(time.time())
        self.agree(1, lambda: {name: 0})
        self.tool("backup", "create", self.cluster.path(1, "backup"), "--wait", "120")
        self.agree(1, lambda: {name: (begun, time.time())})

    def rest(self):
        clients = [http.client.HTTPConnection("127.0.0.1", self.http_port) for _ in range(3)]
        for client, method in zip(clients, ("GET", "GET", "POST"), strict=True):
            client.request(method, "/v1/topics")
            client.getresponse().read()
        counted = {
            ("flotilla_http_responses_total", "200"): 2,
            ("flotilla_http_responses_total", "400"): 1,
            ("flotilla_http_request_seconds_count", "GET"): 2,
            ("flotilla_http_request_seconds_count", "POST"): 1,
            "flotilla_http_connections": 3,
        }
        self.agree(1, lambda: counted)
        for client in clients:
            client.close()
        self.agree(1, lambda: {"flotilla_http_connections": 0})

    def mirror(self):
        def series(name, label="mirrored"):
            return ("flotilla_link_" + name, "east", label)

        def agree(witness):
            led = comes_to(lambda: self.partitions("mirrored")[0], lambda p: p["leader_id"] > 0)
            self.agree(led["leader_id"], witness)

        before = time.monotonic()
        with self.link() as source:
            source.call("produce mirrored", stdin=b"x\n")
            self.tool("consume", "mirrored", "-n", "1")
            agree(lambda: {series("partitions", "mirroring"): 1, series("lag_seconds"): 0})
            controller = next(n for n in NODES if self.metrics(n)[("flotilla_controller",)])
            age = ("flotilla_link_sync_age_seconds", "east")
            self.agree(controller, lambda: {age: (1, time.monotonic() - before)})
            self.tool("link", "pause", "east")
            agree(lambda: {
                series("partitions", "paused"): 1,
                series("lag_seconds"): (1, time.monotonic() - before),
            })  # fmt: skip
            source.call("produce mirrored", stdin=b"x\n" * 7)
            source.call("topic trim mirrored --before end --yes")
            # The quota lets the link copy one of these batches every ten seconds.
            for _ in range(5):
                source.call("produce mirrored", stdin=os.urandom(400000).hex().encode())
            source.call("quota set --client-id slow consumer_byte_rate=100000")
            settings = "-c", "client.id=slow", "-c", "fetch.max.bytes=65536"
            self.tool("link", "update", "east", *settings)
            self.tool("link", "resume", "east")

            def missing():
                described = json.loads(self.tool("topic", "describe", "mirrored", "-o", "json"))
                return max(13 - described["partitions"][0]["end"], 1)

            agree(lambda: {series("skipped_offsets"): 7, series("lag_records"): missing()})
            source.call("quota set --client-id slow --unset consumer_byte_rate")
            source.call("topic delete mirrored --yes")
            self.tool("link", "update", "east", "--unset", "client.id")
            agree(lambda: {series("partitions", "faulted"): 1})

    def restart(self, node, *settings):
        self.cluster.end(node, signal.SIGTERM)
        self.cluster.restart(node, *settings)
        self.tool("cluster", "health", "--until-healthy", "--wait", "60")

    def segments(self, node, topic):
        return sorted(glob.glob(self.cluster.path(node, "data/partitions/%s-0.*/*.log" % topic)))

    def fill_segments(self, topic, replicas, *settings):
        """Returns the first replica's two closed segments."""
        self.create(topic, replicas)
        self.tool("config", "set", "-t", topic, "segment.bytes=%d" % MIB, *settings)
        for _ in range(3):
            self.tool("produce", topic, "-k", "key", stdin=os.urandom(400000).hex().encode())
        return comes_to(lambda: self.segments(replicas[0], topic), lambda s: len(s) == 3)[:2]

    def corruption(self):
        """The scrub finds both. The topic with one replica cannot be repaired."""

        def counts(found, repaired):
            return {
                ("flotilla_corruptions_found_total", "segment"): found,
                ("flotilla_corruptions_found_total", "wal"): 0,
                "flotilla_corruptions_repaired_total": repaired,
                "flotilla_corrupt_replicas": found - repaired,
            }

        paths = [self.fill_segments("copies-%d" % len(r), r)[0] for r in ([2, 1, 3], [2])]
        self.restart(2, "log.scrub.max.bytes.per.second=%d" % (100 * MIB),
                     "log.scrub.interval.ms=0")
        self.agree(2, lambda: counts(0, 0))
        for path in paths:
            with open(path, "r+b") as f:
                f.seek(5000)
                f.write(b"corrupt")
        self.agree(2, lambda: counts(2, 1))
        self.tool("topic", "delete", "copies-1", "--yes")
        self.agree(2, lambda: {"flotilla_corrupt_replicas": 0})

    def reads_and_waits(self):
        cache, device = (("flotilla_segment_read_bytes_total", s) for s in ("cache", "device"))
        self.fill_segments("backlog", [2, 1])
        self.restart(2, TOLERATE_STALLS)
        comes_to(lambda: self.partitions("backlog"), lambda p: p[0]["leader_id"] == 2)
        before = self.metrics(2)
        size = len(self.tool("consume", "backlog", "--exit"))
        self.agree(2, lambda: {cache: (size / 2, 2 * size), device: (0, size / 2)}, before)

        c = self.connect(node=2)
        data = [{"index": 0, "records": batch(b"late")}]
        topics = [{"name": "backlog", "partition_data": data}]
        self.cluster.kill(1, signal.SIGSTOP)
        try:
            c.ask("produce", 9, {"acks": -1, "timeout_ms": 1500, "topic_data": topics})
        finally:
            self.cluster.kill(1, signal.SIGCONT)
            c.close()
        self.agree(2, lambda: {("flotilla_slow_requests_total", "replication"): 1}, before)
        self.cluster.wait_log(2, "backlog-0: slow request")

    def recycling(self):
        """A segment is recycled if its file was that of an earlier segment."""
        name, admin = "flotilla_recycled_segments_total", "127.0.0.1:%d" % (self.port + 5)
        settings = ("log.segment.recycle.min.bytes=0", "log.retention.bytes=2000000",
                    "log.segment.bytes=%d" % MIB, "log.scrub.max.bytes.per.second=0",
                    "admin.listener=" + admin)  # fmt: skip
        build, inodes = os.path.dirname(self.cluster.binary), {}
        with contextlib.ExitStack() as stack:
            data = stack.enter_context(tempfile.TemporaryDirectory(dir=folder_with_free_space()))
            broker = stack.enter_context(Members(build, 1, self.port + 24, settings, data=data))
            broker.call("topic create reused -p 1")
            pattern = broker.path(1, "data/partitions/reused-0.*/%020d.log")

            def roll():
                broker.call("produce reused", stdin=os.urandom(400000).hex().encode())
                (path,) = comes_to(lambda: glob.glob(pattern % len(inodes)), bool)
                # While a file is open, the kernel gives its inode to no new file.
                inodes[path] = os.fstat(stack.enter_context(open(path, "rb")).fileno()).st_ino
                return len(inodes) - len(set(inodes.values()))

            expected = "\n%s %d\n" % (name, until(roll, lambda: "no file is reused", pause=1))
            comes_to(lambda: http_get(admin, "/metrics"), lambda page: expected in page)
        self.compared.add(name)

    def compaction(self):
        series = ("flotilla_topic_compaction_backlog_bytes", "table")
        self.restart(2, "log.cleaner.enable=false")
        closed = self.fill_segments("table", [2], "cleanup.policy=compact")
        self.agree(2, lambda: {series: sum(map(os.path.getsize, closed))})
        self.restart(2)
        self.agree(2, lambda: {series: 0})

    def future_timestamp(self):
        series, when = ("flotilla_topic_timestamp_ahead_seconds", "ahead"), int(time.time()) + 3000
        self.create("ahead", [2])
        self.tool("produce", "ahead", "--timestamp", str(when), stdin=b"x\n")
        self.agree(2, lambda: {series: (when - time.time() - 60, when - time.time() + 60)})
        self.tool("topic", "trim", "ahead", "--before", "end", "--yes")
        self.agree(2, lambda: {series: 0})

    def erasure(self):
        age, deadline = "flotilla_erasure_age_seconds", "flotilla_erasure_deadline_seconds"
        self.agree(2, lambda: {deadline: 900})
        self.restart(2, "log.erase.interval.ms=1000", "log.retention.check.interval.ms=100")
        with self.open_transaction():  # it holds back the compaction
            self.tool("config", "set", "-t", delayed_end.NAME, "cleanup.policy=compact",
                      "max.compaction.lag.ms=1")  # fmt: skip
            due = time.monotonic()
            comes_to(lambda: self.metrics(2)[(age,)], lambda seconds: seconds > 8)
            since = time.monotonic() - due
            self.agree(2, lambda: {deadline: 3, age: (since - 3, since + 3)})
        self.agree(2, lambda: {age: (0, 3)})
        self.restart(2)

    def conflicts(self):
        self.create("conditions", [2])
        self.tool("config", "set", "-t", "conditions", "append.conditions=optional")
        write = ("produce", "conditions", "--if-end", "0")
        self.tool(*write, stdin=b"x\n")
        self.agree(2, {"flotilla_append_conflicts_total": 0}.copy)
        self.tool(*write, stdin=b"y\n", status=6)
        self.agree(2, {"flotilla_append_conflicts_total": 1}.copy)

    def kept(self):
        path = self.cluster.path(2, "data/wal-topic-0.00000000.saved")
        with open(path, "wb") as file:
            file.write(bytes(123))
        self.restart(2)
        self.agree(2, {("flotilla_kept_files", "wal"): 1, ("flotilla_kept_bytes", "wal"): 123}.copy)

    def failures(self):
        second, secured = self.cluster.path(2, "second"), "127.0.0.1:%d" % (self.port + 4)
        at = "PLAINTEXT://127.0.0.1:%d,SASL_PLAINTEXT://%s" % (self.cluster.port + 1, secured)
        settings = ("listeners=" + at, "advertised.listeners=" + at, "http.listener=",
                    "sasl.enabled.mechanisms=PLAIN",
                    "log.dirs=%s,%s" % (self.cluster.path(2, "data"), second))  # fmt: skip
        self.restart(2, *settings)
        for _ in range(3):
            c = messages.Connection("127.0.0.1", self.port + 4, self.apis, "metrics")
            c.ask("sasl_handshake", 1, {"mechanism": "PLAIN"})
            c.ask("sasl_authenticate", 1, {"auth_bytes": b"\0alice\0wrong"})
            c.close()
        self.agree(2, {"flotilla_failed_logins_total": 3, "flotilla_offline_directories": 0}.copy)
        os.rename(second, second + ".gone")
        os.symlink(os.devnull, second)
        self.restart(2, *settings)
        self.agree(2, lambda: {"flotilla_offline_directories": 1})

    def complete(self):
        lines = [line for n in NODES for line in self.get(n, "/metrics")[1].splitlines()]
        names = {line.split()[2] for line in lines if line.startswith("# TYPE")}
        expect(names <= self.compared, "not compared: %r" % sorted(names - self.compared))
        return "%d metrics" % len(names)
