"""Publishes numbered payments, and fails if one is stored twice.

The bug: the producer retries without idempotence. If the response to a write is lost, the
retry stores the payment again. --fixed enables idempotence.

Usage: flotilla chaos -- python3 payments.py [--fixed] [--seconds N]
"""

import argparse
import os
import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition  # type: ignore

CLIENT = {
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "reconnect.backoff.max.ms": 200,
    "log_level": 0,
}


def main(fixed: bool, seconds: float) -> None:
    producer = Producer({**CLIENT, "acks": "all", "enable.idempotence": fixed})
    end = time.monotonic() + seconds
    producer.produce("payments", "0", partition=0)
    producer.flush()  # The first record creates the topic.
    ledger = Consumer({**CLIENT, "group.id": "ledger", "enable.auto.commit": False})
    ledger.assign([TopicPartition("payments", 0, 0)])
    sent = 1
    booked: set[bytes] = set()
    while time.monotonic() < end or len(booked) < sent:
        if time.monotonic() < end:
            producer.produce("payments", str(sent), partition=0)
            producer.poll(0)
            sent += 1
        for record in ledger.consume(1000, timeout=0.02):
            if not record.error() and (payment := record.value()):
                if payment in booked:
                    sys.exit(f"Payment {int(payment)} was booked twice.")
                booked.add(payment)
    print(f"Each of {sent} payments was booked once.")


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--fixed", action="store_true")
    parser.add_argument("--seconds", type=float, default=25)
    main(**vars(parser.parse_args()))
