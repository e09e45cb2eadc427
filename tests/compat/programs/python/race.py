"""Racing librdkafka producers; see java/Race.java."""

import sys

from confluent_kafka import KafkaError, Producer

servers, topic, writers = sys.argv[1:]
settings = {"bootstrap.servers": servers, "enable.idempotence": True,
            "partitioner": "murmur2_random"}
producers = [Producer(settings) for _ in range(int(writers))]
outcomes = {}


def on_delivery(error, record):
    conflict = error and error.code() == KafkaError.INVALID_RECORD
    outcomes[int(record.value())] = (
        "conflict" if conflict else error.name() if error else record.offset()
    )


for line in sys.stdin:
    header, offset = line.split()
    for i, producer in enumerate(producers):
        producer.produce(topic, str(i), "account", headers={header: offset},
                         on_delivery=on_delivery)
    for producer in producers:
        producer.flush()
    print(*(outcomes.pop(i) for i in range(len(producers))), flush=True)
