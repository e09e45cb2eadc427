"""An exactly-once processor: writes one invoice for each order.

Usage: processor.py BOOTSTRAP_SERVERS INSTANCE_NAME
"""

import json
import signal
import sys
import threading
from collections.abc import Callable

from confluent_kafka import Consumer, KafkaException, Message, Producer  # type: ignore

BATCH = 100  # orders per transaction


def process(order: bytes) -> tuple[str, bytes]:
    """Returns the topic and the value to write."""
    try:
        fields = json.loads(order)
        total = int(fields["quantity"]) * int(fields["cents"])
        return "invoices", json.dumps({"order": fields["id"], "cents": total}).encode()
    except (ValueError, KeyError, TypeError, OverflowError, RecursionError):
        return "orders.invalid", order


def retry(operation: Callable[[], object]) -> None:
    """A commit that timed out may have succeeded, so it is repeated and not aborted."""
    while True:
        try:
            operation()
            return
        except KafkaException as exception:
            if not exception.args[0].retriable():
                raise


def transact(consumer: Consumer, producer: Producer, orders: list[Message]) -> None:
    producer.begin_transaction()
    for order in orders:
        topic, value = process(order.value() or b"")
        producer.produce(topic, value, order.key())
    positions = consumer.position(consumer.assignment())
    group = consumer.consumer_group_metadata()
    retry(lambda: producer.send_offsets_to_transaction(positions, group))
    retry(producer.commit_transaction)


def consume(servers: str, name: str, producer: Producer, stop: threading.Event) -> None:
    """Starts at the committed offsets, and runs until it is stopped or a transaction fails."""
    orders: list[Message] = []
    consumer = Consumer({
        "bootstrap.servers": servers,
        "group.id": "billing",
        "group.instance.id": name,  # a restart takes over without waiting for a timeout
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
        "isolation.level": "read_committed",
    })
    # After a rebalance, the partitions' next owners read the unprocessed orders again.
    consumer.subscribe(["orders"], on_revoke=lambda *_: orders.clear())
    try:
        while not stop.is_set():
            order = consumer.poll(0.1)
            if order is not None and (error := order.error()):
                if error.fatal():
                    raise KafkaException(error)
                print(error, file=sys.stderr)
            elif order is not None:
                orders.append(order)
            if orders and (order is None or len(orders) >= BATCH):
                transact(consumer, producer, orders)
                orders.clear()
    finally:
        consumer.close()


def main(servers: str, name: str) -> None:
    stop = threading.Event()
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda *_: stop.set())
    producer = Producer({"bootstrap.servers": servers, "transactional.id": f"billing-{name}"})
    retry(producer.init_transactions)  # fences this name's earlier process
    while not stop.is_set():
        try:
            consume(servers, name, producer, stop)
        except KafkaException as exception:
            print(f"Aborting the transaction: {exception}", file=sys.stderr)
            retry(producer.abort_transaction)  # raises if the error was fatal


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2])
