"""Retries the calls for which librdkafka passes a retriable error on to the application.

A broker that was just named as leader or coordinator may not be ready yet, as in Kafka.
Producing, fetching and the calls of a transaction need no help: librdkafka retries them.
"""

import time

from confluent_kafka import KafkaError, KafkaException

TIMEOUT = 120
# KafkaError.retriable() is not set for these calls.
RETRIABLE = {
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError.NOT_COORDINATOR,
    KafkaError.LEADER_NOT_AVAILABLE,
    KafkaError.NOT_LEADER_FOR_PARTITION,
    KafkaError.OFFSET_NOT_AVAILABLE,
    KafkaError.REQUEST_TIMED_OUT,
    KafkaError.UNSTABLE_OFFSET_COMMIT,
    KafkaError._TRANSPORT,  # Kafka's NETWORK_EXCEPTION
    KafkaError._UNKNOWN_PARTITION,  # LEADER_NOT_AVAILABLE, in a query for offsets
    KafkaError._WAIT_COORD,  # Kafka's COORDINATOR_NOT_AVAILABLE
}


def retrying(call, *args):
    """Returns call(*args). Raises a retriable error after the timeout, and any other at once."""
    deadline = time.monotonic() + TIMEOUT
    while True:
        try:
            return call(*args)
        except KafkaException as error:
            if error.args[0].code() not in RETRIABLE or time.monotonic() > deadline:
                raise
        time.sleep(0.1)


def checked(partitions):
    """Raises the error of a single partition, which librdkafka only returns."""
    for partition in partitions:
        if partition.error:
            raise KafkaException(partition.error)
    return partitions


def commit_offsets(consumer, *offsets):
    """Commits these offsets or, if there are none, the consumer's positions."""
    options = {"offsets": list(offsets)} if offsets else {}
    retrying(lambda: checked(consumer.commit(asynchronous=False, **options)))


def fetch_committed(consumer, partition):
    return retrying(lambda: checked(consumer.committed([partition], TIMEOUT)))[0]


def fetch_watermarks(consumer, partition):
    def ask():
        try:
            return consumer.get_watermark_offsets(partition, TIMEOUT)
        except KafkaException:
            # librdkafka would otherwise keep its cached metadata, which may name no leader.
            consumer.list_topics(partition.topic, TIMEOUT)
            raise

    return retrying(ask)
