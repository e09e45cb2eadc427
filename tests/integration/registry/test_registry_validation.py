"""Topics that reject unregistered schema ids, with Confluent's Python client and with REST."""

import httpx
import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    SchemaRegistryClient,
    header_schema_id_serializer,
    record_subject_name_strategy,
    topic_record_subject_name_strategy,
)
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from gateway_cluster import GatewayCluster
from google.protobuf.wrappers_pb2 import UInt32Value
from harness import capture
from registry_cluster import record, register
from rest_cluster import b64, ok, read_all, wait_for_topic

VALIDATED = "--config confluent.value.schema.validation=true"
STRATEGY = "confluent.value.subject.name.strategy=io.confluent.kafka.serializers.subject."
UNKNOWN = b"\0\x7f\xff\xff\xff"


def serialize(url, topic, field, **settings):
    """Registers a new version. Returns a value of it, and its headers."""
    client = SchemaRegistryClient({"url": url, "retries.wait.ms": 20})
    context = SerializationContext(topic, MessageField.VALUE, [])
    serializer = AvroSerializer(client, record("test.Checked", field), conf=settings)
    return serializer({field: field}, context), context.headers


def send(producer, topic, value, headers=None, partition=0):
    """Returns the error of one record, or None."""
    errors = []
    producer.produce(
        topic, value, None, partition, lambda error, _: errors.append(error), headers=headers
    )
    producer.flush(120)
    (error,) = errors
    return error and error.code()


def read(cluster, topic, partition, n):
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": topic})
    consumer.assign([TopicPartition(topic, partition, 0)])
    values = [message.value() for message in consumer.consume(n, 120)]
    consumer.close()
    return values


def create(cluster, topic, partitions, options=""):
    cluster.call(f"topic create {topic} -p {partitions} -r 3 {VALIDATED} {options}")
    with cluster.client() as http:
        wait_for_topic(http, topic, partitions)


def test_new_schemas_pass_while_the_leader_is_killed(cluster):
    create(cluster, "checked", 3)
    producer = Producer({"bootstrap.servers": cluster.bootstrap, "enable.idempotence": True})
    values = []

    def write(node):
        value, _ = serialize(cluster.url(node), "checked", f"f{len(values)}")
        values.append(value)
        for partition in range(3):
            assert send(producer, "checked", value, partition=partition) is None

    for node in cluster.ports:
        write(node)
    leader = cluster.partitions("_schemas")[0]["leader"]
    cluster.end(leader)
    try:
        for node in cluster.ports.keys() - {leader}:
            write(node)
        assert send(producer, "checked", UNKNOWN) == KafkaError.INVALID_RECORD
    finally:
        cluster.restart(leader)
        cluster.wait_ready(leader)
    write(leader)
    for partition in range(3):
        assert read(cluster, "checked", partition, len(values)) == values
    cluster.healthy()


def test_transactions_with_compression_and_ids_in_headers(cluster):
    create(cluster, "named", 1, f"--config {STRATEGY}TopicRecordNameStrategy")
    settings = {"schema.id.serializer": header_schema_id_serializer}
    misplaced = serialize(cluster.url(), "named", "a", **settings)
    settings["subject.name.strategy"] = topic_record_subject_name_strategy
    right = serialize(cluster.url(), "named", "b" * 500, **settings)
    producer = Producer(
        {"bootstrap.servers": cluster.bootstrap, "transactional.id": "n", "compression.type": "lz4"}
    )
    producer.init_transactions(120)
    producer.begin_transaction()
    assert [send(producer, "named", *right), send(producer, "named", None)] == [None, None]
    producer.commit_transaction(120)
    producer.begin_transaction()
    assert send(producer, "named", *misplaced) == KafkaError.INVALID_RECORD
    producer.abort_transaction(120)
    assert read(cluster, "named", 0, 2) == [right[0], None]


def test_protobuf_has_its_message_path_in_the_header(cluster):
    create(cluster, "timed", 1, f"--config {STRATEGY}RecordNameStrategy")
    settings = {
        "schema.id.serializer": header_schema_id_serializer,
        "subject.name.strategy": record_subject_name_strategy,
    }
    producer = Producer({"bootstrap.servers": cluster.bootstrap})
    client = SchemaRegistryClient({"url": cluster.url()})
    for message in UInt32Value(value=7), UInt32Value():
        context = SerializationContext("timed", MessageField.VALUE, [])
        value = ProtobufSerializer(UInt32Value, client, settings)(message, context)
        assert send(producer, "timed", value, context.headers) is None
    assert cluster.call("consume timed -e --decode") == b"7\n0\n"
    with cluster.client() as http:
        records = read_all(http, "/topics/timed/records", decode="true")
    assert [r["value_decoded"] for r in records] == [7, 0]


def test_produce_names_the_validation(cluster):
    create(cluster, "typed", 1)
    error = capture(cluster.command("produce typed"), input=b"plain\n").stderr.decode()
    assert "validates schemas" in error and "requires a key" not in error


def test_rest_names_the_wrong_record(cluster):
    create(cluster, "posted", 1)
    value, _ = serialize(cluster.url(), "posted", "a")
    records = [{"value": b64(v), "value_encoding": "base64"} for v in (value, UNKNOWN)]
    with cluster.client() as http:
        response = http.post("/topics/posted/records", json={"records": records})
    body = ok(response, 400)
    first, wrong = body["results"]
    assert (first["offset"], wrong["error"]) == (0, "INVALID_RECORD")
    assert "2147483647" in body["message"]
    assert "'posted-value'" in body["message"]


class GatewayWithRegistry(GatewayCluster):
    ports_per_broker = 5

    def settings(self, node):
        return super().settings(node) | {"schema.registry.listener": self.address(node, 12)}


@pytest.mark.slow
def test_through_a_gateway(build, port):
    with GatewayWithRegistry(build, port, balanced=False) as cluster:
        cluster.call(f"topic create t -p 3 -r 3 {VALIDATED}")
        with httpx.Client(base_url=f"http://{cluster.address(2, 12)}", trust_env=False) as http:
            value = b"\0" + ok(register(http, "t-value", '"null"'))["id"].to_bytes(4, "big")
        producer = Producer({"bootstrap.servers": cluster.gateway})
        for partition in range(3):
            assert send(producer, "t", value, partition=partition) is None
            assert send(producer, "t", UNKNOWN, partition=partition) == KafkaError.INVALID_RECORD
