"""librdkafka reuses the sequence numbers of a batch that was waiting for its retry when the
transaction was aborted. The next transaction's records must not pass for that batch."""

import threading

import pytest
from confluent_kafka import KafkaError, KafkaException, Producer
from frame_relay import FrameRelay

PRODUCE, API_VERSIONS = 0, 18
# A request times out soon, and is not retried before the abort.
SETTINGS = {"socket.timeout.ms": 2000, "retry.backoff.ms": 5000, "retry.backoff.max.ms": 5000}


class FirstResponseLost:
    """Drops the response to the first Produce request."""

    def __init__(self):
        self.correlation_id, self.dropped = None, False
        self.reconnected = threading.Event()

    def passes(self, direction, frame):
        if direction == "requests":
            api = int.from_bytes(frame[:2], "big")
            if api == PRODUCE:
                self.correlation_id = frame[4:8]
            if self.dropped and api == API_VERSIONS:
                self.reconnected.set()
        elif not self.dropped and frame[:4] == self.correlation_id and b"orders" in frame:
            self.dropped = True
            return False
        return True


def new_producer(address, settings):
    producer = Producer({"bootstrap.servers": address, "transactional.id": "t", **settings})
    producer.init_transactions(60)
    return producer


def begin(producer, value):
    producer.begin_transaction()
    producer.produce("orders", value)


def test_a_batch_is_no_duplicate_of_an_aborted_one(start_cluster, port):
    relay, fault = f"127.0.0.1:{port + 20}", FirstResponseLost()
    with FrameRelay(port + 20, port, fault.passes):
        cluster = start_cluster(1, f"advertised.listeners=PLAINTEXT://{relay}")
        cluster.call("topic create orders -p 1")
        producer = new_producer(relay, SETTINGS)
        begin(producer, b"aborted")
        assert fault.reconnected.wait(60)
        producer.abort_transaction(60)

        begin(producer, b"rejected")
        with pytest.raises(KafkaException) as rejection:
            producer.commit_transaction(60)
        assert rejection.value.args[0].code() == KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER

        producer = new_producer(relay, {})
        begin(producer, b"committed")
        producer.commit_transaction(60)
        assert cluster.call("consume orders -n 1") == b"committed\n"
