"""Makes a broker miss its erasure deadline."""

from confluent_kafka import Producer


def hold_back_compaction(bootstrap, call):
    """Creates the topic `held` with a value that is soon due for compaction, but belongs to an open
    transaction. `call` runs a subcommand. Returns the producer of that transaction."""
    call("topic create held -p 1 -c cleanup.policy=compact -c max.compaction.lag.ms=1000")
    producer = Producer(
        {
            "bootstrap.servers": bootstrap,
            "transactional.id": "held",
            "transaction.timeout.ms": 600_000,
        }
    )
    producer.init_transactions(60)
    producer.begin_transaction()
    for value in ("superseded-value", "newest-value"):
        producer.produce("held", value, "key")
    assert producer.flush(60) == 0
    return producer
