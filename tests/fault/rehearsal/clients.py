"""The rehearsal's librdkafka clients and light connections, each kind in a process of its own.

    clients.py KIND BOOTSTRAP AUTHORITY_FILE AMOUNT[,AMOUNT] [KEY=VALUE...]

For each operation they print its kind, its start and its duration in ms, and any error. An error
that only announces a new leader or coordinator is retried, and counts as waiting.
"""

import asyncio
import asyncio.sslproto
import contextlib
import functools
import itertools
import os
import random
import resource
import ssl
import struct
import sys
import threading
import time
from pathlib import Path

from confluent_kafka import (
    Consumer,
    ConsumerGroupTopicPartitions,
    KafkaError,
    KafkaException,
    Producer,
    TopicPartition,
)
from confluent_kafka.admin import AdminClient

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "harness"))
from client_retries import checked  # noqa: E402

PARTITIONS = 24  # of the topic `events`
RECORD_BYTES = 50_000
QUIET_PARTITIONS = 3  # of each quiet topic
TRICKLE_S = 15  # between two records of a quiet partition
COMMIT_S = 20  # between two commits of a quiet group
COMMITTERS = 8
UNSENT_S = 1
PING_S = 20
CONNECTS_PER_S = 50  # more would delay this process, which would count as waiting
LEADER_CHANGES = {
    KafkaError.NOT_COORDINATOR,
    KafkaError.COORDINATOR_LOAD_IN_PROGRESS,
    KafkaError.COORDINATOR_NOT_AVAILABLE,
    KafkaError._WAIT_COORD,
    KafkaError._TRANSPORT,
}


def report(kind, began, error=""):
    os.write(1, f"{kind} {began * 1000:.0f} {(time.time() - began) * 1000:.1f} {error}\n".encode())


def produce(settings, bytes_per_second):
    """Numbered records at a steady rate. At the end of stdin, prints how many were sent."""
    producer = Producer(settings | {"enable.idempotence": True})
    producer.list_topics("events", 60)
    noise, begun = os.urandom(RECORD_BYTES), time.time()
    stop = threading.Thread(target=sys.stdin.read, daemon=True)
    stop.start()
    sent = 0
    while stop.is_alive():
        def delivered(error, _, began=time.time()):  # noqa: B008
            report("produce", began, error.name() if error else "")

        producer.produce("events", b"%12d" % (sent // PARTITIONS) + noise,
                         partition=sent % PARTITIONS, on_delivery=delivered)
        sent += 1
        while (left := begun + sent * RECORD_BYTES / bytes_per_second - time.time()) > 0:
            producer.poll(left)
    producer.flush()
    print("sent", sent, flush=True)


def trickle(settings, first_topic, topics):
    """A small record for each quiet partition in turn. Its offset must be its number."""
    producer = Producer(settings | {"enable.idempotence": True})
    partitions = list(itertools.product(range(first_topic, first_topic + topics),
                                        range(QUIET_PARTITIONS)))
    begun = time.time()
    for sent in itertools.count():
        number, at = divmod(sent, len(partitions))

        def delivered(error, message, began=time.time(), number=number):  # noqa: B008
            wrong = "" if message.offset() in (number, None) else "MISSING_OR_REPEATED_RECORD"
            report("trickle", began, error.name() if error else wrong)

        topic, partition = partitions[at]
        producer.produce(f"quiet-{topic}", bytes(200), partition=partition, on_delivery=delivered)
        while (left := begun + sent * TRICKLE_S / len(partitions) - time.time()) > 0:
            producer.poll(max(left, 0.01))


def commit(kind, call):
    began = time.time()
    while True:
        try:
            checked(call())
            return report(kind, began)
        except KafkaException as error:
            if error.args[0].code() not in LEADER_CHANGES:
                return report(kind, began, error.args[0].name())
        time.sleep(0.1)


def groups(settings, count):
    """Each quiet group commits an offset now and then."""
    admin = AdminClient(settings)

    def commit_for(group, offset, attempts):
        # After NOT_COORDINATOR, librdkafka's admin client keeps its cached coordinator for 15 s.
        client = AdminClient(settings) if next(attempts) else admin
        request = ConsumerGroupTopicPartitions(group, [TopicPartition("quiet-0", 0, offset)])
        # After a coordinator has moved, librdkafka may not send the request until some other
        # connection changes. It is then repeated, and all attempts count as waiting.
        while True:
            result = client.alter_consumer_group_offsets([request])[group]
            with contextlib.suppress(TimeoutError):
                return result.result(UNSENT_S).topic_partitions

    def run(first):
        for offset in itertools.count():
            for group in range(first, count, COMMITTERS):
                commit("group-commit",
                       functools.partial(commit_for, f"quiet-{group}", offset, itertools.count()))
                time.sleep(COMMIT_S * COMMITTERS / count)

    for first in range(COMMITTERS):
        threading.Thread(target=run, args=[first], daemon=True).start()
    sys.stdin.read()


def consume(settings, _):
    """Checks that each record comes once and in order."""
    consumer = Consumer(settings | {"group.id": "events", "auto.offset.reset": "earliest",
                                    "enable.auto.commit": False})
    consumer.subscribe(["events"])
    due = [0] * PARTITIONS
    while True:
        messages = consumer.consume(1000, 0.1)
        for m in messages:
            if m.error():
                report("consume", time.time(), m.error().name())
                continue
            number = int(m.value()[:12])
            wrong = "" if number == due[m.partition()] else "MISSING_OR_REPEATED_RECORD"
            report("consume", m.timestamp()[1] / 1000, wrong)
            due[m.partition()] = number + 1
        if messages:
            commit("commit", lambda: consumer.commit(asynchronous=False))


def transact(settings, _):
    producer = Producer(settings | {"transactional.id": "librdkafka"})
    producer.init_transactions()
    producer.list_topics("payments", 60)
    for number in itertools.count():
        began = time.time()
        try:
            producer.begin_transaction()
            for partition in number, number + 1:
                producer.produce("payments", b"v", partition=partition % 6)
            producer.commit_transaction()
            report("transact", began)
        except KafkaException as error:
            report("transact", began, error.args[0].name())
            producer.abort_transaction()
        time.sleep(0.2)


async def light_connection(context, address, backoff_s):
    """Sends ApiVersions now and then. When its broker stops, it reconnects with a backoff."""
    request = struct.pack(">ihhih", 10, 18, 0, 1, -1)
    host, port = address.split(":")
    while True:
        await asyncio.sleep(random.uniform(0, backoff_s))
        began, kind = time.time(), "light-connect"
        with contextlib.suppress(OSError, asyncio.IncompleteReadError):
            reader, writer = await asyncio.open_connection(host, port, ssl=context)
            with contextlib.closing(writer):
                while not reader.at_eof():
                    writer.write(request)
                    await reader.readexactly(int.from_bytes(await reader.readexactly(4), "big"))
                    report(kind, began)
                    with contextlib.suppress(TimeoutError):
                        await asyncio.wait_for(reader.read(1), PING_S)
                    began, kind = time.time(), "light-request"


def connect(settings, count):
    async def run():
        context = ssl.create_default_context(cafile=settings["ssl.ca.location"])
        context.set_ecdh_curve("prime256v1")  # some systems prefer one that is ten times slower
        addresses = settings["bootstrap.servers"].split(",")
        await asyncio.gather(*(light_connection(context, addresses[i % len(addresses)],
                                                count / CONNECTS_PER_S)
                               for i in range(count)))

    asyncio.sslproto.SSLProtocol.max_size = 4096  # by default, 256 KiB for each connection
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    asyncio.run(run())


if __name__ == "__main__":
    kind, bootstrap, authority, amount, *more = sys.argv[1:]
    common = {"bootstrap.servers": bootstrap, "security.protocol": "SSL",
              "ssl.ca.location": authority} | dict(setting.split("=") for setting in more)
    clients = produce, consume, transact, connect, trickle, groups
    {f.__name__: f for f in clients}[kind](common, *map(int, amount.split(",")))
