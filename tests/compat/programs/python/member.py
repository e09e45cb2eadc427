"""A member of a consumer group of the newer protocol, on Confluent's client:
commits what it reads, and prints it in the end, a value a line. Ends when a line
comes on its standard input.

    member.py BOOTSTRAP GROUP ID TOPIC-OR-^PATTERN ASSIGNOR
"""
import select
import sys

import confluent_kafka as ck


def main():
    bootstrap, group, name, topic, assignor = sys.argv[1:6]
    consumer = ck.Consumer({
        "bootstrap.servers": bootstrap, "group.id": group,
        "group.protocol": "consumer", "group.remote.assignor": assignor,
        "group.instance.id": name, "enable.auto.commit": False,
        "auto.offset.reset": "earliest",
        "topic.metadata.refresh.interval.ms": 2000})
    consumer.subscribe([topic])
    values, committed = [], 0
    while not select.select([sys.stdin], [], [], 0)[0]:
        records = [r for r in consumer.consume(200, 0.5) if r.error() is None]
        values += [r.value().decode() for r in records]
        if committed == len(values):
            continue
        try:
            consumer.commit(asynchronous=False)
        except ck.KafkaException as e:
            if e.args[0].code() != ck.KafkaError._NO_OFFSET:
                sys.stderr.write("%s: %s\n" % (name, e))
                continue
        committed = len(values)
    consumer.close()
    print("\n".join(values))


if __name__ == "__main__":
    main()
