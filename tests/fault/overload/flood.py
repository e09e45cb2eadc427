"""A librdkafka producer at its default settings. Those in Java and Go work the same way.

    flood.py BOOTSTRAP TOPIC

For each line "RECORD_BYTES RECORDS_PER_SECOND SECONDS" of its input it offers that load, as far as
its buffer allows. It then waits for all records, and prints how many have been acknowledged and how
many have failed since its start.
"""

import collections
import contextlib
import os
import sys
import time

from confluent_kafka import Producer

results = collections.Counter()


def delivered(error, _):
    results[error is None] += 1
    if error and results[False] == 1:
        print(error, file=sys.stderr)


producer = Producer({"bootstrap.servers": sys.argv[1], "on_delivery": delivered})
for line in sys.stdin:
    size, rate, seconds = map(int, line.split())
    value, began, sent = os.urandom(size), time.time(), 0
    while (elapsed := time.time() - began) < seconds:
        with contextlib.suppress(BufferError):
            while sent < elapsed * rate:
                producer.produce(sys.argv[2], value)
                sent += 1
        time.sleep(0.005)
        producer.poll(0)
    producer.flush()
    print(results[True], results[False], flush=True)
