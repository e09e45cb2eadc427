"""A librdkafka consumer at its default settings; see tests/compat/consumers.py.

consume_confluent.py BOOTSTRAP GROUP TOPIC...
"""

import sys

from confluent_kafka import Consumer

servers, group, *topics = sys.argv[1:]
consumer = Consumer(
    {"bootstrap.servers": servers, "group.id": group, "auto.offset.reset": "earliest"}
)
consumer.subscribe(topics)
while not (m := consumer.poll()).error():
    key, value = m.key() or b"", m.value() or b""
    print(m.topic(), m.offset(), key.hex(), value.hex(), sep=",", flush=True)
sys.exit(m.error())
