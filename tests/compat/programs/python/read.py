"""The newest value of each key of partition 0 of topics, read by kafka-python
with its own decoders: read.py BOOTSTRAP TOPIC... prints "TOPIC RECORDS KEYS
SHA-256"."""
import hashlib
import sys

from kafka import KafkaConsumer, TopicPartition


def read(consumer, topic):
    partition = TopicPartition(topic, 0)
    table, records = {}, 0
    consumer.assign([partition])
    consumer.seek_to_beginning(partition)
    end = consumer.end_offsets([partition])[partition]
    while consumer.position(partition) < end:
        for found in consumer.poll(timeout_ms=1000).values():
            for r in found:
                table[r.key] = r.value
                records += 1
    text = b"".join(b"%s\t%s\n" % (k, table[k]) for k in sorted(table))
    return "%s %d %d %s" % (topic, records, len(table),
                            hashlib.sha256(text).hexdigest())


def main():
    consumer = KafkaConsumer(bootstrap_servers=sys.argv[1].split(","),
                             enable_auto_commit=False)
    for topic in sys.argv[2:]:
        print(read(consumer, topic), flush=True)
    consumer.close()


if __name__ == "__main__":
    main()
