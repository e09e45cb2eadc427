"""Kafka Connect distributed with a database: Debezium's connector reads a table of
PostgreSQL over JDBC, then its changes, exactly once; its JDBC sink writes them to
another table, the file sink to a file. The source's worker and a broker are killed
while rows are inserted."""
import os
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

from fetch import maven_jars, once
from harness import expect, run, until
from postgres import Postgres
from suite_connect import Frameworks

PLUGINS = ("debezium", "debezium-jdbc")  # in programs/
TOPIC = "shop.public.orders"
SNAPSHOT_ROWS = 2000
ROWS_AT_ONCE = 20
INSERT_EVERY_S = 0.25
SOURCE = {
    "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
    "database.hostname": "127.0.0.1",
    "database.user": "postgres",
    "database.dbname": "postgres",
    "plugin.name": "pgoutput",
    "topic.prefix": "shop",
    "table.include.list": "public.orders",
    "exactly.once.support": "required",
    "topic.creation.default.partitions": "3",
    "topic.creation.default.replication.factor": "3",
    # A record's value is its row's number.
    "transforms": "id",
    "transforms.id.type": "org.apache.kafka.connect.transforms.ExtractField$Value",
    "transforms.id.field.syntax.version": "V2",
    "transforms.id.field": "after.id",
}
SINK = {
    "connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector",
    "topics": TOPIC,
    "consumer.override.isolation.level": "read_committed",
}
JDBC_SINK = {
    "connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector",
    "topics": TOPIC,
    "consumer.override.isolation.level": "read_committed",
    "consumer.override.session.timeout.ms": "10000",
    "connection.username": "postgres",
    "connection.password": "unused",
    "collection.name.format": "copies",
    # After a kill it goes on from its last commit, and writes some rows again.
    "insert.mode": "upsert",
    "primary.key.mode": "record_value",
    "primary.key.fields": "id",
    "transforms": "row",
    "transforms.row.type": "org.apache.kafka.connect.transforms.HoistField$Value",
    "transforms.row.field": "id",
}


def plugin(name):
    pom = os.path.join(os.path.dirname(os.path.abspath(__file__)), "programs", name, "pom.xml")
    digest = run(["sha256sum", pom]).decode()[:8]
    return once(name + "-" + digest, lambda to: maven_jars(pom, to))


class Database(Frameworks):
    def __init__(self, report, build, port):
        super().__init__(report, build, port, "connect")
        self.rows = 0
        self.workers = {}  # by port

    def all(self):
        self.suite = self.report.suite("Kafka Connect 4.3.1, Debezium 3.6.1")
        if self.report.check("fetch", self.fetch):
            self.on_cluster(self.report.check, "each row of a table once, though a "
                            "worker and a broker are killed", self.table)
        if not self.suite.failed:
            shutil.rmtree(self.folder, ignore_errors=True)

    def fetch(self):
        super().fetch()
        self.plugins = ",".join(map(plugin, PLUGINS))
        self.database = Postgres(self.port + 18)

    def table(self):
        with self.database:
            self.database.sql("CREATE TABLE orders (id integer PRIMARY KEY)")
            self.insert(SNAPSHOT_ROWS)
            try:
                self.start_source()
                self.start_jdbc_sink()
                self.with_inserts(self.kill_worker_and_broker)
                self.each_once("topic", self.committed(self.rows, TOPIC))
                self.each_once("sink's table", self.copies(self.rows))
                self.each_once("sink's file", self.through_sink())
            finally:
                for worker in self.workers.values():
                    worker.kill()
                    worker.wait()
        return "%d rows, %d of them by the snapshot" % (self.rows, SNAPSHOT_ROWS)

    def insert(self, n):
        self.database.sql("INSERT INTO orders SELECT generate_series(%d, %d)" % (
            self.rows, self.rows + n - 1))
        self.rows += n

    def with_inserts(self, work):
        done = threading.Event()

        def inserts():
            while not done.wait(INSERT_EVERY_S):
                self.insert(ROWS_AT_ONCE)
        with ThreadPoolExecutor(1) as pool:
            inserting = pool.submit(inserts)
            try:
                work()
            finally:
                done.set()
            inserting.result()

    def start_source(self):
        for port in (self.port + 16, self.port + 17):
            self.workers[port] = self.distributed_worker(
                port, "plugin.path=%s\n" % self.plugins)
        config = {**SOURCE, "database.port": str(self.database.port)}
        self.rest(port, "/connectors", {"name": "once", "config": config})
        until(lambda: TOPIC in self.rest(port, "/connectors/once/topics")
              ["once"]["topics"],
              lambda: str(self.rest(port, "/connectors/once/status")), 180, 1)

    def start_jdbc_sink(self):
        self.database.sql("CREATE TABLE copies (id text PRIMARY KEY)")
        url = "jdbc:postgresql://127.0.0.1:%d/postgres" % self.database.port
        self.rest(min(self.workers), "/connectors", {
            "name": "copies", "config": {**JDBC_SINK, "connection.url": url}})
        self.copies(SNAPSHOT_ROWS)

    def copies(self, n):
        """What the JDBC sink has written, when that is n rows."""
        def rows():
            return self.database.sql("SELECT id FROM copies")
        until(lambda: len(rows()) >= n, lambda: "%d of %d rows are copied: %s" % (
            len(rows()), n, self.rest(min(self.workers),
                                      "/connectors/copies/status")), 180, 1)
        return rows()

    def kill_worker_and_broker(self):
        def new_rows_arrive():
            self.committed(self.rows + 5 * ROWS_AT_ONCE, TOPIC)
        new_rows_arrive()
        owner = self.workers.pop(self.owner(min(self.workers)))
        owner.kill()
        owner.wait()
        new_rows_arrive()
        self.cluster.end(2)
        new_rows_arrive()
        self.cluster.restart(2)

    def through_sink(self):
        path = os.path.join(self.folder, "orders")
        self.rest(min(self.workers), "/connectors",
                  {"name": "out", "config": {**SINK, "file": path}})
        until(lambda: self.lines(path) >= self.rows,
              lambda: "%d of %d lines" % (self.lines(path), self.rows), 180)
        with open(path) as f:
            return f.read().split()

    def each_once(self, where, got):
        expect(sorted(map(int, got)) == list(range(self.rows)),
               "the %s has %d rows, %d different, of %d" % (
                   where, len(got), len(set(got)), self.rows))
