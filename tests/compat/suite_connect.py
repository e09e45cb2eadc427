"""Kafka Connect standalone with the file source and the file sink, and
distributed with an exactly-once source; Kafka Streams' own smoke test, at least
once and exactly once. All of Kafka 4.3.1."""
import json
import os
import shutil
import signal
import subprocess
import tempfile
import time
import urllib.error
import urllib.request

from harness import Failed, expect, run, tail
from jvm import LARGE
from jvm import java as java_command
from kafka_jars import jars
from kept import Kept
from launcher import Cluster

LINES = 5000
STREAMS_S = 900  # only ends a driver that hangs
STALL_S = 180
KILL_EVERY = 3000  # of the 20,000 records that the smoke test echoes
DOWN_S = 5
SMOKE_DRIVER = os.path.join(os.path.dirname(__file__), "programs", "SmokeDriver.java")
CONNECT = """bootstrap.servers=%(b)s
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
offset.storage.file.filename=%(dir)s/offsets
offset.flush.interval.ms=500
plugin.discovery=service_load
listeners=http://127.0.0.1:%(port)d
"""
SOURCE = """name=lines-in
connector.class=org.apache.kafka.connect.file.FileStreamSourceConnector
tasks.max=1
file=%(dir)s/in
topic=connect-lines
"""
SINK = """name=lines-out
connector.class=org.apache.kafka.connect.file.FileStreamSinkConnector
tasks.max=1
file=%(dir)s/out
topics=connect-lines
"""
# Two workers that share connectors, whose source writes in transactions.
DISTRIBUTED = """bootstrap.servers=%(b)s
group.id=connect
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
config.storage.topic=connect-configs
offset.storage.topic=connect-offsets
offset.storage.partitions=5
status.storage.topic=connect-status
exactly.once.source.support=enabled
scheduled.rebalance.max.delay.ms=0
session.timeout.ms=6000
heartbeat.interval.ms=1000
plugin.discovery=service_load
listeners=http://127.0.0.1:%(port)d
"""
TOPICS = ("data echo max min min-suppressed min-raw dif sum sws-raw "
          "sws-suppressed cnt avg tagg fk").split()
STREAMS = """bootstrap.servers=%s
state.dir=%s
processing.guarantee=%s
group.protocol=%s
num.stream.threads=3
%s"""
# In a streams group, the broker has these settings.
CLASSIC = """session.timeout.ms=10000
acceptable.recovery.lag=9223372036854775807
"""


def java(folder, *args):
    return java_command(*args, libraries=folder, options=LARGE)


class Frameworks:
    """Connect and Streams, on one cluster; `name` is the one that is run."""

    def __init__(self, report, build, port, name):
        self.report, self.build, self.port = report, build, port
        self.name = name
        self.kept = Kept(name)
        self.folder = tempfile.mkdtemp(prefix="flotilla-%s-" % name)

    def all(self):
        title = {"connect": "Kafka Connect 4.3.1",
                 "streams": "Kafka Streams 4.3.1 (smoke test)"}[self.name]
        self.suite = self.report.suite(title)
        if not self.report.check("fetch", self.fetch):
            return
        if self.name == "connect":
            self.on_cluster(self.report.check,
                            "a file through source, topic and sink; a "
                            "restart goes on", self.connect)
            self.on_cluster(self.report.check,
                            "exactly once, though a worker and a broker are "
                            "killed", self.distributed)
        else:
            self.on_cluster(self.streams, "at_least_once")
            self.on_cluster(self.streams, "exactly_once_v2")
            self.on_cluster(self.streams, "exactly_once_v2", "streams")
        if not self.suite.failed:
            shutil.rmtree(self.folder, ignore_errors=True)

    def on_cluster(self, part, *args):
        """Each part has a cluster of its own."""
        self.cluster = Cluster(self.build, 3, self.port, [
            "group.initial.rebalance.delay.ms=100",
            "group.streams.session.timeout.ms=15000"])
        failed = self.suite.failed
        try:
            if self.report.check("start of three brokers", lambda: (
                    self.cluster.start(), None)[1]):
                part(*args)
        finally:
            self.cluster.close(self.suite.failed > failed)

    def fetch(self):
        if self.name == "connect":
            self.jars = jars("connect-runtime", "connect-file", "connect-json")
        else:
            self.jars = jars("kafka-streams", "kafka-streams:test",
                             "kafka-clients:test", "kafka-server-common:test")

    def put(self, name, text):
        path = os.path.join(self.folder, name)
        with open(path, "w") as f:
            f.write(text)
        return path

    # ---- Connect -----------------------------------------------------------
    def connect(self):
        run([self.cluster.binary, "topic", "create", "connect-lines", "-p",
             "3", "-b", self.cluster.bootstrap])
        values = {"b": self.cluster.bootstrap, "dir": self.folder,
                  "port": self.port + 15}
        self.files = [self.put("connect.properties", CONNECT % values),
                      self.put("source.properties", SOURCE % values),
                      self.put("sink.properties", SINK % values)]
        lines = ["line %d" % i for i in range(LINES)]
        self.put("in", "".join(line + "\n" for line in lines[:LINES // 2]))
        self.worker(LINES // 2)
        with open(os.path.join(self.folder, "in"), "a") as f:
            f.write("".join(line + "\n" for line in lines[LINES // 2:]))
        self.worker(LINES)
        with open(os.path.join(self.folder, "out")) as f:
            got = f.read().split("\n")[:-1]
        expect(set(got) == set(lines), "%d lines, %d different" % (
            len(got), len(set(got))))
        expect(len(got) == LINES, "%d lines instead of %d" % (len(got), LINES))
        return "%d lines, each once" % LINES

    def worker(self, count):
        """A worker until the sink has `count` lines; ends it well."""
        out = os.path.join(self.folder, "out")
        with open(os.path.join(self.folder, "worker.log"), "ab") as log:
            child = subprocess.Popen(
                java(self.jars,
                     "org.apache.kafka.connect.cli.ConnectStandalone",
                     *self.files), stdout=log, stderr=log)
        try:
            end = time.monotonic() + 120
            while self.lines(out) < count:
                if time.monotonic() > end or child.poll() is not None:
                    with open(log.name, "rb") as f:
                        raise Failed("%d of %d lines; %s" % (
                            self.lines(out), count, tail(f.read(), 3000)))
                time.sleep(0.2)
            child.send_signal(signal.SIGTERM)
            child.wait(60)
        finally:
            child.kill()
            child.wait()

    @staticmethod
    def lines(path):
        try:
            with open(path, "rb") as f:
                return f.read().count(b"\n")
        except OSError:
            return 0

    # ---- Connect, exactly once ---------------------------------------------
    def distributed(self):
        """Each line once and in order, by two workers. The connector keeps the
        end of a file to itself until more is written: so there is more."""
        run([self.cluster.binary, "topic", "create", "connect-once", "-p",
             "1", "-r", "3", "-b", self.cluster.bootstrap])
        lines = ["line %d" % i for i in range(2 * LINES)]
        path = self.put("once", "".join(line + "\n" for line in lines))
        ports = [self.port + 16, self.port + 17]
        workers = {}
        self.restarted_task = False
        try:
            for port in ports:
                workers[port] = self.distributed_worker(port)
            self.rest(ports[0], "/connectors", {"name": "once", "config": {
                "connector.class":
                    "org.apache.kafka.connect.file.FileStreamSourceConnector",
                "tasks.max": "1", "file": path, "topic": "connect-once",
                "batch.size": "10", "exactly.once.support": "required"}})
            self.await_lines(workers, LINES // 10)
            owner = self.owner(ports[0])
            workers[owner].kill()
            workers.pop(owner).wait()
            at_kill = len(self.committed(0))
            expect(at_kill < LINES, "all was written before the kill")
            self.await_lines(workers, at_kill + LINES // 10)
            self.cluster.end(2)
            self.await_lines(workers, at_kill + LINES // 5)
            self.cluster.restart(2)
            got = self.await_lines(workers, LINES)
        finally:
            for worker in workers.values():
                worker.kill()
                worker.wait()
        expect(got == lines[:len(got)], "%d lines, %d different" % (
            len(got), len(set(got))))
        return "%d lines, a worker killed after %d" % (len(got), at_kill)

    def await_lines(self, workers, count):
        """The Java producer can send EndTxn before a transaction's first batch, if its sender
        thread is preempted. Kafka rejects that too, and the task fails. One restart is allowed."""
        try:
            return self.committed(count)
        except Failed as failure:
            port = next(iter(workers))
            status = str(self.rest(port, "/connectors/once/status"))
            raced = "InvalidTxnStateException" in status and not self.restarted_task
            expect(raced, f"{failure}; {status}")
        print(f"Restarting the task: {status}")
        self.restarted_task = True
        self.rest(port, "/connectors/once/restart?includeTasks=true", {})
        return self.committed(count)

    def distributed_worker(self, port, more=""):
        name = "connect-%d" % port
        props = self.put(name + ".properties", DISTRIBUTED % {
            "b": self.cluster.bootstrap, "port": port} + more)
        with open(os.path.join(self.folder, name + ".log"), "wb") as log:
            return subprocess.Popen(
                java(self.jars,
                     "org.apache.kafka.connect.cli.ConnectDistributed", props),
                stdout=log, stderr=log)

    def rest(self, port, path, body=None):
        """What a worker answers, once it does."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        request = urllib.request.Request(
            "http://127.0.0.1:%d%s" % (port, path),
            data=json.dumps(body).encode() if body is not None else None,
            headers={"Content-Type": "application/json"})
        end = time.monotonic() + 120
        while True:
            try:
                with opener.open(request, timeout=60) as answer:
                    return json.load(answer)
            except (urllib.error.URLError, OSError) as e:
                if time.monotonic() > end:
                    raise Failed("%s: %s" % (path, e)) from None
            time.sleep(0.5)

    def owner(self, port):
        """The port of the worker that has the connector's task."""
        tasks = self.rest(port, "/connectors/once/status")["tasks"]
        expect(len(tasks) == 1, "%d tasks" % len(tasks))
        return int(tasks[0]["worker_id"].rpartition(":")[2])

    def committed(self, count, topic="connect-once", field="%v", pause=0.2):
        """The lines of committed transactions, when there are `count`.
        Fails if their number does not grow for STALL_S."""
        seen, end = 0, time.monotonic() + STALL_S
        while True:
            got = run([self.cluster.binary, "consume", topic, "-e",
                       "-f", field + "\\n", "-X", "isolation.level=read_committed",
                       "-b", self.cluster.bootstrap]).decode().splitlines()
            if len(got) >= count:
                return got
            if len(got) > seen:
                seen, end = len(got), time.monotonic() + STALL_S
            expect(time.monotonic() < end, "%d of %d lines" % (
                len(got), count))
            time.sleep(pause)

    # ---- Streams -----------------------------------------------------------
    def streams(self, guarantee, protocol="classic"):
        """Exactly once, an instance and a broker are killed on the way."""
        for topic in TOPICS:
            run([self.cluster.binary, "topic", "create", topic, "-p", "5",
                 "-b", self.cluster.bootstrap])
        main = "org.apache.kafka.streams.tests.StreamsSmokeTest"
        name = guarantee if protocol == "classic" else guarantee + "_streams_group"
        props = [self.put("%s-%d.properties" % (name, i), STREAMS % (
            self.cluster.bootstrap, os.path.join(
                self.folder, "%s-%d" % (name, i)), guarantee, protocol,
            CLASSIC if protocol == "classic" else ""))
            for i in range(2)]
        workers = [self.instance(p, main) for p in props]
        begun = time.monotonic()
        driver_log = os.path.join(self.folder, name + ".log")
        drives = ((main, props[0], "run") if guarantee == "at_least_once" else
                  (SMOKE_DRIVER, self.cluster.bootstrap))
        with open(driver_log, "wb") as log:
            driver = subprocess.Popen(java(self.jars, *drives),
                                      stdout=log, stderr=log)
        note = ""
        try:
            if guarantee == "exactly_once_v2":
                self.report.check("an instance and a broker are killed on the way",
                                  self.kill_both, workers, props, main)
            driver.wait(STREAMS_S)
        except subprocess.TimeoutExpired:
            note = "no end after %d s: " % STREAMS_S
        finally:
            for p in workers + [driver]:
                p.kill()
                p.wait()
        with open(driver_log, encoding="utf-8", errors="replace") as f:
            out = f.read()
        words = out.split()
        for case, word in (("all_records_delivered", "ALL-RECORDS-DELIVERED"),
                           ("results_verified", "SUCCESS")):
            self.report.outcome(self.suite, self.kept,
                                "%s_%s" % (name, case),
                                "pass" if word in words else "fail",
                                "" if word in words else note + out[-3000:],
                                time.monotonic() - begun)
            begun = time.monotonic()  # both took that long together

    def instance(self, props, main):
        with open(props + ".log", "ab") as log:
            return subprocess.Popen(java(self.jars, main, props, "process"),
                                    stdout=log, stderr=log)

    def kill_both(self, workers, props, main):
        """While the driver writes, which takes it 90 s: each after more
        transactions have committed."""
        echoed = len(self.committed(KILL_EVERY, "echo", "%o", 2))
        workers[1].kill()
        workers[1].wait()
        workers[1] = self.instance(props[1], main)
        self.committed(echoed + KILL_EVERY, "echo", "%o", 2)
        self.cluster.end(2)
        time.sleep(DOWN_S)
        self.cluster.restart(2)
