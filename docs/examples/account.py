"""An account that is never overdrawn, however many copies of this program run.

Usage: account.py BOOTSTRAP_SERVERS ACCOUNT < PAYMENTS

Each line is a payment's unique id and its amount in cents, which is negative for a withdrawal.
"""

import json
import sys
from collections.abc import Callable
from typing import Any

from confluent_kafka import (  # type: ignore
    Consumer,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
    murmur2,
)
from confluent_kafka.admin import AdminClient, ConfigResource  # type: ignore

TOPIC = "accounts"
CONFLICT = KafkaError.INVALID_RECORD
OUTCOME_UNKNOWN = KafkaError._MSG_TIMED_OUT
PERMANENT = (KafkaError.UNKNOWN_TOPIC_OR_PART, KafkaError.TOPIC_AUTHORIZATION_FAILED)


def retry(request: Callable[[], Any]) -> Any:
    """The client does not repeat its queries when a broker fails."""
    while True:
        try:
            return request()
        except KafkaException as exception:
            if exception.args[0].code() in PERMANENT:
                raise
            print(exception, file=sys.stderr)


class Account:
    def __init__(self, servers: str, name: str) -> None:
        self.key = name.encode()
        self.balance = 0
        self.booked: set[str] = set()
        self.position = 0  # the partition has been read up to here
        client = {"bootstrap.servers": servers}
        self.producer = Producer(client | {"enable.idempotence": True, "linger.ms": 0})
        self.consumer = Consumer(client | {
            "group.id": "unused",
            "enable.auto.commit": False,
            "auto.offset.reset": "error",
            "enable.partition.eof": True,
            "fetch.wait.max.ms": 20,  # the request for the end offset waits behind a fetch
        })
        partitions = retry(lambda: self.consumer.list_topics(TOPIC, 5)).topics[TOPIC].partitions
        self.partition = murmur2(self.key, len(partitions))
        self.consumer.assign([TopicPartition(TOPIC, self.partition, 0)])

    def end_offset(self) -> int:
        partition = TopicPartition(TOPIC, self.partition)
        return int(retry(lambda: self.consumer.get_watermark_offsets(partition, timeout=2))[1])

    def read(self) -> None:
        """Applies the payments that have been booked so far."""
        end = self.end_offset()
        while self.position < end:
            record = self.consumer.poll()
            if record.error() and record.error().code() == KafkaError._PARTITION_EOF:
                self.position = record.offset()  # passes the marker of an aborted transaction
                continue
            if record.error():
                raise KafkaException(record.error())
            if record.key() == self.key:
                payment = json.loads(record.value())
                self.balance += payment["cents"]
                self.booked.add(payment["id"])
            self.position = record.offset() + 1

    def try_to_book(self, payment_id: str, cents: int) -> None:
        """Writes the payment, unless the account has changed since it was read."""
        errors: list[KafkaError | None] = []
        self.producer.produce(
            TOPIC, json.dumps({"id": payment_id, "cents": cents}), self.key, self.partition,
            headers={"flotilla-if-unchanged": str(self.position)},
            on_delivery=lambda error, _: errors.append(error),
        )
        self.producer.flush()
        if errors[0] and errors[0].code() not in (CONFLICT, OUTCOME_UNKNOWN):
            raise KafkaException(errors[0])

    def pay(self, payment_id: str, cents: int) -> str:
        """The log decides, so a conflict, a timeout and a restart all need the same steps."""
        while True:
            self.read()
            if payment_id in self.booked:
                return "booked"
            if self.balance + cents < 0:
                return "declined"
            self.try_to_book(payment_id, cents)


def topic_settings(servers: str) -> Any:
    admin = AdminClient({"bootstrap.servers": servers})
    topic = ConfigResource("topic", TOPIC)
    return admin.describe_configs([topic], request_timeout=5)[topic].result()


def require_conditions(servers: str) -> None:
    """A topic without the setting would ignore the header."""
    setting = retry(lambda: topic_settings(servers)).get("append.conditions")
    if setting is None or setting.value != "required":
        sys.exit(f"The topic {TOPIC} needs append.conditions=required.")


def main(servers: str, name: str) -> None:
    require_conditions(servers)
    account = Account(servers, name)
    for line in filter(str.strip, sys.stdin):
        payment_id, cents = line.split()
        print(payment_id, account.pay(payment_id, int(cents)), flush=True)
    account.consumer.close()


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2])
