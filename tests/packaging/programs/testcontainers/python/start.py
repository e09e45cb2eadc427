"""Starts the image given by the Kafka module of Testcontainers for Python, writes
a record and reads it: prints the seconds until it had started, and the record."""

import sys
import time

from kafka import KafkaConsumer, KafkaProducer
from testcontainers.community.kafka import KafkaContainer


def echo(server, text):
    producer = KafkaProducer(bootstrap_servers=server)
    producer.send("greetings", text.encode()).get(timeout=30)
    producer.close()
    consumer = KafkaConsumer("greetings", bootstrap_servers=server, auto_offset_reset="earliest")
    record = next(consumer)
    consumer.close()
    return record.value.decode()


def main():
    image, text, *mode = sys.argv[1:]
    container = KafkaContainer(image)
    if mode == ["kraft"]:
        container.with_kraft()
    begun = time.monotonic()
    with container as broker:
        seconds = time.monotonic() - begun
        print("%.1f %s" % (seconds, echo(broker.get_bootstrap_server(), text)))


if __name__ == "__main__":
    main()
