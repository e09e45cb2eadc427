"""A rolling upgrade from 0.5.0 and its rollback, under an ordered queue and a schema registry."""

import json
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
from confluent_kafka import Producer
from harness import ROOT, comes_to
from registry_cluster import RegistryCluster, record, register
from release import release
from test_queue_chaos import (
    BROKER,
    GROUP,
    KEYS,
    Workers,
    await_finished,
    check_key_order,
    create_queue,
    dead_letters,
)
from wire_client import WireClient

FORMATS = {
    "AVRO": lambda n: record("Event", f"f{n}"),
    "PROTOBUF": lambda n: f'syntax = "proto3"; message Event {{ string f{n} = 1; }}',
    "JSON": lambda n: json.dumps({"title": f"f{n}", "type": "object"}),
}
LIMIT = 3000  # unfinished jobs


class Load:
    """Produces jobs, registers schemas, and writes records that the brokers validate."""

    def __init__(self, cluster):
        self.cluster, self.stop = cluster, threading.Event()
        settings = {"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True}
        self.producer = Producer(settings | {"reconnect.backoff.max.ms": 500})
        self.jobs, self.job_limit = 0, LIMIT
        self.schemas = {}  # the acknowledged id of each subject's only version
        self.errors, self.payments = [], 0

    def delivered(self, error, message):
        self.errors += [error] if error else []
        self.payments += message.topic() == "payments"

    def try_to_register(self, http, subject, kind, schema):
        """Returns the id, or None while the chosen broker is unavailable."""
        try:
            response = register(http, subject, schema, schemaType=kind)
        except httpx.TransportError:
            return None
        assert response.is_success or response.is_server_error, response.text
        return response.json()["id"] if response.is_success else None

    def register_schemas(self):
        with self.cluster.registry() as http:
            while not self.stop.wait(0.05):
                n = len(self.schemas)
                kind = list(FORMATS)[n % len(FORMATS)]
                if schema_id := self.try_to_register(http, f"s{n}", kind, FORMATS[kind](n)):
                    self.schemas[f"s{n}"] = schema_id

    def produce(self, schema_id):
        payment = b"\0" + schema_id.to_bytes(4, "big") + b"\0"
        while not self.stop.wait(0.02):
            for offset in range(self.jobs, min(self.jobs + 5, self.job_limit)):
                self.producer.produce(
                    "jobs", f"0:{offset}", str(offset % KEYS), on_delivery=self.delivered
                )
                self.jobs += 1
            self.producer.produce("payments", payment, on_delivery=self.delivered)
            self.producer.poll(0)
        assert self.producer.flush(300) == 0

    def await_progress(self, workers):
        schemas, payments = len(self.schemas), self.payments
        self.job_limit = self.jobs + LIMIT
        await_finished(WireClient(self.cluster), workers, self.jobs + KEYS)
        comes_to(lambda: len(self.schemas) > schemas + 3 and self.payments > payments, bool)


def check_schemas(cluster, schemas):
    assert len(set(schemas.values())) == len(schemas)
    for node in cluster.ports:
        with cluster.registry(node) as http:

            def stored(http=http):
                versions = http.get("/schemas", params={"subjectPrefix": "s", "limit": -1}).json()
                return {(v["subject"], v["version"]): v["id"] for v in versions}

            expected = {(subject, 1): schema_id for subject, schema_id in schemas.items()}
            comes_to(stored, lambda found, expected=expected: expected.items() <= found.items())


@pytest.mark.slow
def test_an_upgrade_and_a_rollback_keep_schemas_and_the_order_of_keys(build, port, tmp_path):
    workers = Workers(tmp_path)
    previous = release(os.path.relpath(build, ROOT), "0.5.0")
    with RegistryCluster(previous, 3, port, *BROKER) as cluster, ThreadPoolExecutor() as pool:
        old, new = cluster.binary, os.path.join(build, "flotilla")
        create_queue(cluster, 1, GROUP | {"share.ordering": "key"})
        cluster.call("topic create payments -p 3 -c confluent.value.schema.validation=true")
        with cluster.registry() as http:
            schema_id = register(http, "payments-value", record("Payment", "to")).json()["id"]
        load = Load(cluster)
        tasks = [pool.submit(load.register_schemas), pool.submit(load.produce, schema_id)]
        try:
            for in_java in True, False:
                workers.start(cluster, in_java)
            comes_to(workers.have_all_worked, bool, seconds=600)
            for binary in new, old, new:
                for node in cluster.ports:
                    cluster.end(node, signal.SIGTERM)
                    cluster.binaries[node] = binary
                    cluster.restart(node)
                    cluster.healthy()
                    load.await_progress(workers)
                check_schemas(cluster, dict(load.schemas))
            cluster.binary = new
            cluster.call("cluster finalize --yes")
            load.await_progress(workers)
            load.stop.set()
            for task in tasks:
                task.result()
            await_finished(WireClient(cluster), workers, load.jobs)
        finally:
            load.stop.set()
            workers.close()
        assert not load.errors
        check_schemas(cluster, load.schemas)
        check_key_order(workers.history(), dead_letters(cluster), load.jobs)
        assert len(cluster.call("consume payments --exit --json").splitlines()) == load.payments
        print(f"{load.jobs} jobs, {load.payments} validated records, {len(load.schemas)} schemas")
