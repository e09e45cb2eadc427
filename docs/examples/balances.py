"""A worker of an ordered share group: stores the newest balance of each account.

Create the topic with message.timestamp.type=LogAppendTime. Otherwise the producers' timestamps
must rise across a change of the partition count.

Usage: balances.py BOOTSTRAP_SERVERS DATABASE
"""

import sqlite3
import sys

from confluent_kafka import (  # type: ignore
    TIMESTAMP_LOG_APPEND_TIME,
    AcknowledgeType,
    KafkaException,
    Message,
    ShareConsumer,
)

# A record can arrive after a later one of its key: from a worker that has lost its lock, or by a
# redrive. Offsets show which is later, but only within a partition, and adding partitions moves
# keys. Timestamps decide then. The broker's timestamps also decide if a restore or a failover
# has made the partition use its offsets again.
STORE = """INSERT INTO balances VALUES (:account, :balance, :partition, :offset, :time)
           ON CONFLICT (account) DO UPDATE
           SET balance = :balance, last_partition = :partition, last_offset = :offset,
               last_time = :time
           WHERE CASE WHEN :partition = last_partition
                      THEN :offset > last_offset OR (:broker_time AND :time > last_time)
                      ELSE :time >= last_time END"""


def store(database: sqlite3.Connection, record: Message) -> None:
    kind, time = record.timestamp()
    with database:
        database.execute(STORE, {
            "account": record.key(),
            "balance": record.value(),
            "partition": record.partition(),
            "offset": record.offset(),
            "time": time,
            "broker_time": kind == TIMESTAMP_LOG_APPEND_TIME,
        })


def main(servers: str, path: str) -> None:
    database = sqlite3.connect(path, timeout=20)
    database.execute("CREATE TABLE IF NOT EXISTS balances (account TEXT PRIMARY KEY, balance TEXT,"
                     " last_partition INTEGER, last_offset INTEGER, last_time INTEGER)")
    consumer = ShareConsumer({
        "bootstrap.servers": servers,
        "group.id": "ledger",
        "share.acknowledgement.mode": "explicit",
    })
    consumer.subscribe(["balances"])
    while True:
        try:
            for record in consumer.poll(0.5):
                if record.error():
                    consumer.acknowledge(record, AcknowledgeType.RELEASE)
                    continue
                store(database, record)
                consumer.acknowledge(record, AcknowledgeType.ACCEPT)
            consumer.commit_sync()
        except KafkaException as exception:
            if exception.args[0].fatal():
                raise
            print(exception, file=sys.stderr)  # the client reconnects


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2])
