"""One history of client requests without transactions, sent to several clusters alike."""

import time

from backup_cluster import TIMEOUT, producer
from client_retries import retrying
from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource
from confluent_kafka.admin import NewTopic as Topic

TRIMMED = ["orders", "recent", "slow", "emptied"]
COMPACTED = ["table", "ends-with-tombstone"]
TOPICS = [*TRIMMED, *COMPACTED, "tiered"]


def value_of(topic, offset):
    return b"<value %d of %s>" % (offset, topic.encode())


class History:
    """Each topic has one partition, and gets its offsets without gaps."""

    def __init__(self, *clusters):
        # Only flush() sends, so that each call of write() makes one batch.
        self.producers = [producer(cluster, **{"linger.ms": 60000}) for cluster in clusters]
        self.clusters = clusters
        self.log = {topic: [] for topic in TOPICS}  # (key, value), by offset
        self.start = dict.fromkeys(TOPICS, 0)
        self.rounds = 0

    def close(self):
        for client in self.producers:
            client.purge()
            client.close()

    def administer(self, request):
        """request(admin) returns the futures of an admin client's call."""
        for cluster in self.clusters:
            # A new client: librdkafka sends DeleteRecords to a cached leader, even a dead one.
            admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
            retrying(lambda a=admin: [future.result(TIMEOUT) for future in request(a).values()])

    def create_topics(self):
        compact = {"cleanup.policy": "compact", "delete.retention.ms": "100"}
        topics = [Topic(name, 1, config=compact if name in COMPACTED else {}) for name in TOPICS]
        self.administer(lambda admin: admin.create_topics(topics))

    def limit_compaction_lag(self):
        entry = ConfigEntry(
            "max.compaction.lag.ms", "1000", incremental_operation=AlterConfigOpType.SET
        )
        resources = [ConfigResource("topic", t, incremental_configs=[entry]) for t in COMPACTED]
        self.administer(lambda admin: admin.incremental_alter_configs(resources))

    def write(self, topic, keys, tombstones=()):
        """One batch: a value for each key, then the tombstones."""
        first = len(self.log[topic])
        records = [(key, value_of(topic, first + i)) for i, key in enumerate(keys)]
        records += [(key, None) for key in tombstones]
        self.log[topic] += records
        common = {"timestamp": int(time.time() * 1000), "headers": {"round": str(self.rounds)}}
        results = []

        def on_delivery(error, message):
            results.append(error or message.offset())

        for client in self.producers:
            results.clear()
            retrying(client.list_topics, topic, TIMEOUT)
            for key, value in records:
                client.produce(topic, value, key, 0, on_delivery, **common)
            assert client.flush(TIMEOUT) == 0
            assert results == list(range(first, len(self.log[topic]))), f"offsets in {topic}"

    def trim(self, topic, keep):
        """Deletes all records but the last `keep`."""
        self.start[topic] = len(self.log[topic]) - keep
        before = [TopicPartition(topic, 0, self.start[topic])]
        self.administer(lambda admin: admin.delete_records(before))

    def write_slowly(self):
        self.write("slow", [None])
        self.trim("slow", keep=1)

    def play_round(self):
        """Writes to every topic, and deletes some of its records."""
        self.rounds += 1
        for topic in "orders", "recent", "emptied", "tiered":
            for _ in range(3):
                self.write(topic, [b"key"] * 5)
        self.trim("orders", keep=8 * self.rounds)  # falls behind, into closed segments
        self.trim("recent", keep=3)  # inside the last batch
        self.trim("emptied", keep=0)
        self.trim("tiered", keep=14 * self.rounds)
        self.write("slow", [None])
        self.write_slowly()
        for topic in COMPACTED:
            deleted = b"<deleted key %d of %s>" % (self.rounds, topic.encode())
            self.write(topic, [b"a", b"b", deleted, b"only in round %d" % self.rounds])
            self.write(topic, [b"a"], tombstones=[deleted])
        self.write("table", [b"b"])

    def trimmed_values(self):
        return {value for t in TRIMMED for _, value in self.log[t][: self.start[t]]}

    def compacted_away(self):
        """The replaced values, and the deleted keys except that of a log's last record."""
        texts = set()
        for log in (self.log[topic] for topic in COMPACTED):
            latest = dict(log)
            texts |= {value for key, value in log if value != latest[key]}
            texts |= {key for key, value in log[:-1] if value is None}
        return texts
