"""A kafka-python consumer at its default settings; see tests/compat/consumers.py.

consume.py BOOTSTRAP GROUP TOPIC...
"""

import contextlib
import importlib
import sys

# The copy of six in kafka-python 2.0.2 cannot provide this module from Python 3.12 on.
sys.modules["kafka.vendor.six.moves"] = importlib.import_module("six.moves")
kafka = importlib.import_module("kafka")

servers, group, *topics = sys.argv[1:]
consumer = kafka.KafkaConsumer(
    *topics, bootstrap_servers=servers.split(","), group_id=group, auto_offset_reset="earliest"
)
# Version 3 raises this if it asks a stopped broker for metadata while it looks for the coordinator.
retriable = (kafka.errors.KafkaConnectionError,) if kafka.__version__.startswith("3.") else ()
while True:
    with contextlib.suppress(*retriable):
        m = next(consumer)
        key, value = m.key or b"", m.value or b""
        print(m.topic, m.offset, key.hex(), value.hex(), sep=",", flush=True)
