"""Writes an invoice for each order, and fails if an order gets none.

After an error, the worker restarts from its committed offset. The bug: it commits a batch of
orders before it processes them, so an error skips the rest of the batch. --fixed commits
afterwards. An order may then get its invoice twice, which is at-least-once processing.

Usage: flotilla chaos -- python3 invoices.py [--fixed] [--seconds N]
"""

import argparse
import os
import sys
import time
from contextlib import closing

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition  # type: ignore

CLIENT = {
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "reconnect.backoff.max.ms": 200,
    "log_level": 0,
}
CONSUMER = {**CLIENT, "enable.auto.commit": False, "auto.offset.reset": "earliest"}
ORDERS_PER_SECOND = 50
BATCH = 50


class Audit:
    """Reads the invoices, and ends the program if their numbers have a gap."""

    def __init__(self) -> None:
        self.consumer = Consumer({**CONSUMER, "group.id": "audit"})
        self.consumer.assign([TopicPartition("invoices", 0, 0)])
        self.highest = 0

    def poll(self) -> None:
        for record in self.consumer.consume(1000, timeout=1 / ORDERS_PER_SECOND):
            if not record.error() and (number := record.value()):
                if int(number) > self.highest + 1:
                    sys.exit(f"Order {self.highest + 1} never got an invoice.")
                self.highest = max(self.highest, int(number))


def write_invoice(producer: Producer, number: int) -> None:
    errors = []
    producer.produce("invoices", str(number), partition=0,
                     on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if errors[0]:
        raise KafkaException(errors[0])


def work(fixed: bool, end: float, audit: Audit) -> int:
    """Processes orders until the time is up, and returns the number of the last one."""
    producer = Producer({**CLIENT, "retries": 0})
    with closing(Consumer({**CONSUMER, "group.id": "invoicing"})) as consumer:
        consumer.assign([TopicPartition("orders", 0)])
        while True:
            orders = consumer.consume(BATCH, timeout=0.1)
            for order in orders:
                if order.error():  # librdkafka does not retry every failed offset fetch.
                    raise KafkaException(order.error())
            if orders and not fixed:
                consumer.commit(message=orders[-1], asynchronous=False)
            for order in orders:
                number = int(order.value() or 0)
                write_invoice(producer, number)
                audit.poll()
                if time.monotonic() >= end:
                    return number
            if orders and fixed:
                consumer.commit(message=orders[-1], asynchronous=False)


def main(fixed: bool, seconds: int) -> None:
    end = time.monotonic() + seconds
    shop = Producer({**CLIENT, "enable.idempotence": True})
    for number in range(1, 2 * ORDERS_PER_SECOND * (seconds + 60)):
        shop.produce("orders", str(number), partition=0)
    shop.produce("invoices", "0", partition=0)  # The first record creates the topic.
    shop.flush()
    audit = Audit()
    last = None
    while last is None:
        try:
            last = work(fixed, end, audit)
        except KafkaException as error:
            print(f"Restarting the worker after {error.args[0].name()}.", file=sys.stderr)
    while audit.highest < last:
        audit.poll()
    print(f"Each of {last} orders got an invoice.")


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--fixed", action="store_true")
    parser.add_argument("--seconds", type=int, default=25)
    main(**vars(parser.parse_args()))
