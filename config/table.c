/* The table of configuration keys. Names, types and defaults of Kafka's keys
 * are facts of its protocol (level 4.3); a key marked no_op is accepted and
 * ignored, and its description gives the reason after "No effect: ". Rows are
 * sorted by name. */
#include "config/table.h"

#include <stddef.h>
#include <stdint.h>

/* Kafka's usual "without limit": the largest long. */
#define LONG_MAX_TEXT "9223372036854775807"
#define SHARE_WAIT_MAX_MS INT64_C(315360000000) /* ten years */
#define STRATEGY(name) "io.confluent.kafka.serializers.subject." name "Strategy"
#define TOPIC_STRATEGY STRATEGY("TopicName")
#define STRATEGIES \
    TOPIC_STRATEGY "|" STRATEGY("RecordName") "|" STRATEGY("TopicRecordName")

/* min, max: INT64_MIN, INT64_MAX where the type alone says what is allowed. */
#define TOPIC(name, type, value, synonym, ignored, min, max, values, doc)  \
    {                                                                      \
        name, CONFIG_TOPIC, CONFIG_##type, value, synonym, ignored, false, \
            min, max, values, doc                                          \
    }
/* What is set for one group, and means nothing here; what is read. */
#define GROUP(name, type, value, synonym, min, max, values, doc)             \
    {                                                                        \
        name, CONFIG_GROUP, CONFIG_##type, value, synonym, true, false, min, \
            max, values, doc                                                 \
    }
#define GROUP_READ(name, type, value, synonym, min, max, doc)                 \
    {                                                                         \
        name, CONFIG_GROUP, CONFIG_##type, value, synonym, false, false, min, \
            max, NULL, doc                                                    \
    }
#define GROUP_CHOICE(name, value, values, doc)                        \
    {                                                                 \
        name, CONFIG_GROUP, CONFIG_STRING, value, NULL, false, false, \
            INT64_MIN, INT64_MAX, values, doc                         \
    }
/* A quota of clients. */
#define CLIENT(name, type, doc)                                          \
    {                                                                    \
        name, CONFIG_CLIENT, CONFIG_##type, NULL, NULL, false, false, 1, \
            INT64_MAX, NULL, doc                                         \
    }
/* What a user has proved to know, by SASL's mechanism (auth/scram.h). */
#define USER(name)                                                            \
    {                                                                         \
        name, CONFIG_USER, CONFIG_PASSWORD, NULL, NULL, false, false,         \
            INT64_MIN, INT64_MAX, NULL, "The user's credential for " name "." \
    }
/* A broker key that is read at start; one that can be changed while it runs. */
#define STATIC(name, type, value, min, max, values, doc)                   \
    {                                                                      \
        name, CONFIG_BROKER, CONFIG_##type, value, NULL, false, true, min, \
            max, values, doc                                               \
    }
#define DYNAMIC(name, type, value, min, max, values, doc)                   \
    {                                                                       \
        name, CONFIG_BROKER, CONFIG_##type, value, NULL, false, false, min, \
            max, values, doc                                                \
    }
/* A broker key that means nothing here. */
#define NO_OP(name, type, value, read_only, min, max, values, doc)             \
    {                                                                          \
        name, CONFIG_BROKER, CONFIG_##type, value, NULL, true, read_only, min, \
            max, values, doc                                                   \
    }

/* clang-format off */
const struct config_key config_topic_table[] = {
    TOPIC("append.conditions", STRING, "off", NULL, false, INT64_MIN,
        INT64_MAX, "off|optional|required",
        "Whether a record can, or must, have a header that makes its append "
        "conditional. With off, such headers are ignored."),
    TOPIC("cleanup.policy", LIST, "delete", "log.cleanup.policy", false,
        INT64_MIN, INT64_MAX, "compact|delete",
        "delete removes old segments by age and size; compact keeps the "
        "latest record of each key. Both can be set."),
    TOPIC("compression.gzip.level", INT, "-1", "compression.gzip.level", false,
        -1, 9, NULL, "Level used when the broker compresses with gzip."),
    TOPIC("compression.lz4.level", INT, "9", "compression.lz4.level", false, 1,
        17, NULL, "Level used when the broker compresses with lz4."),
    TOPIC("compression.type", STRING, "producer", "compression.type", false,
        INT64_MIN, INT64_MAX, "uncompressed|zstd|lz4|snappy|gzip|producer",
        "Codec in which batches are stored. producer keeps the producer's "
        "codec."),
    TOPIC("compression.zstd.level", INT, "3", "compression.zstd.level", false,
        -131072, 22, NULL, "Level used when the broker compresses with zstd."),
    TOPIC("confluent.key.schema.validation", BOOLEAN, "false", NULL, false,
        INT64_MIN, INT64_MAX, NULL,
        "Rejects records whose key has no schema id that is registered "
        "for this topic. Needs schema.registry.listener on every broker."),
    TOPIC("confluent.key.subject.name.strategy", STRING, TOPIC_STRATEGY, NULL,
        false, INT64_MIN, INT64_MAX, STRATEGIES,
        "How schema validation finds the subject of a key."),
    TOPIC("confluent.value.schema.validation", BOOLEAN, "false", NULL, false,
        INT64_MIN, INT64_MAX, NULL,
        "Rejects records whose value has no schema id that is registered "
        "for this topic. Needs schema.registry.listener on every broker."),
    TOPIC("confluent.value.subject.name.strategy", STRING, TOPIC_STRATEGY, NULL,
        false, INT64_MIN, INT64_MAX, STRATEGIES,
        "How schema validation finds the subject of a value."),
    TOPIC("delete.retention.ms", LONG, "86400000",
        "log.cleaner.delete.retention.ms", false, 0, INT64_MAX, NULL,
        "How long a tombstone stays readable in a compacted topic."),
    TOPIC("errors.deadletterqueue.group.enable", BOOLEAN, "false", NULL, false,
        INT64_MIN, INT64_MAX, NULL,
        "Whether share groups may write dead letters to this topic."),
    TOPIC("file.delete.delay.ms", LONG, "60000", "log.segment.delete.delay.ms",
        true, 0, INT64_MAX, NULL,
        "No effect: a deleted segment is removed without a fixed delay."),
    TOPIC("flush.messages", LONG, LONG_MAX_TEXT, "log.flush.interval.messages",
        true, 1, INT64_MAX, NULL,
        "No effect: a majority of the replicas always fsyncs a record "
        "before it is acknowledged with acks=all."),
    TOPIC("flush.ms", LONG, LONG_MAX_TEXT, "log.flush.interval.ms", true, 0,
        INT64_MAX, NULL,
        "No effect: a majority of the replicas always fsyncs a record "
        "before it is acknowledged with acks=all."),
    TOPIC("follower.replication.throttled.replicas", LIST, "", NULL, false,
        INT64_MIN, INT64_MAX, NULL,
        "If not empty, the brokers' throttled rates apply to all new "
        "replicas of the topic."),
    TOPIC("index.interval.bytes", INT, "4096", "log.index.interval.bytes",
        true, 0, INT32_MAX, NULL,
        "No effect: the segment index has an entry for every batch."),
    TOPIC("leader.racks", LIST, "", NULL, false, INT64_MIN, INT64_MAX, NULL,
        "Racks (broker.rack) that lead the topic's partitions, in order of "
        "preference. Empty spreads the leaders over all brokers."),
    TOPIC("leader.replication.throttled.replicas", LIST, "", NULL, false,
        INT64_MIN, INT64_MAX, NULL,
        "If not empty, the brokers' throttled rates apply to all new "
        "replicas of the topic."),
    TOPIC("local.retention.bytes", LONG, "-2", "log.local.retention.bytes",
        false, -2, INT64_MAX, NULL,
        "Size of a tiered partition's local log beyond which uploaded "
        "segments leave the disks; -2 for retention.bytes."),
    TOPIC("local.retention.ms", LONG, "-2", "log.local.retention.ms", false, -2,
        INT64_MAX, NULL,
        "Age at which a tiered topic's uploaded segments leave the disks; -2 "
        "for retention.ms."),
    TOPIC("max.compaction.lag.ms", LONG, LONG_MAX_TEXT,
        "log.cleaner.max.compaction.lag.ms", false, 1, INT64_MAX, NULL,
        "Longest time a record may stay uncompacted."),
    TOPIC("max.message.bytes", INT, "1048588", "message.max.bytes", false, 0,
        INT32_MAX, NULL,
        "Largest record batch that is accepted, in bytes after compression. A "
        "batch above 32 MiB is rejected whatever this says."),
    TOPIC("message.downconversion.enable", BOOLEAN, "true",
        "log.message.downconversion.enable", true, INT64_MIN, INT64_MAX, NULL,
        "No effect: Kafka 4 removed this key. Records are always stored and "
        "served in format v2."),
    TOPIC("message.format.version", STRING, "3.0-IV1",
        "log.message.format.version", true, INT64_MIN, INT64_MAX, NULL,
        "No effect: Kafka 4 removed this key. Records are always stored and "
        "served in format v2."),
    TOPIC("message.timestamp.after.max.ms", LONG, "3600000",
        "log.message.timestamp.after.max.ms", false, 0, INT64_MAX, NULL,
        "How far a record's timestamp may be ahead of the broker's clock."),
    TOPIC("message.timestamp.before.max.ms", LONG, LONG_MAX_TEXT,
        "log.message.timestamp.before.max.ms", false, 0, INT64_MAX, NULL,
        "How far a record's timestamp may be behind the broker's clock."),
    TOPIC("message.timestamp.difference.max.ms", LONG, LONG_MAX_TEXT,
        "log.message.timestamp.difference.max.ms", true, 0, INT64_MAX, NULL,
        "No effect: Kafka 4 removed this key. Use "
        "message.timestamp.before.max.ms and "
        "message.timestamp.after.max.ms."),
    TOPIC("message.timestamp.type", STRING, "CreateTime",
        "log.message.timestamp.type", false, INT64_MIN, INT64_MAX,
        "CreateTime|LogAppendTime",
        "Whether a record's timestamp comes from the producer or the leader."),
    TOPIC("min.cleanable.dirty.ratio", DOUBLE, "0.5",
        "log.cleaner.min.cleanable.ratio", false, 0, 1, NULL,
        "Share of uncompacted bytes at which compaction starts."),
    TOPIC("min.compaction.lag.ms", LONG, "0",
        "log.cleaner.min.compaction.lag.ms", false, 0, INT64_MAX, NULL,
        "Shortest time a record stays uncompacted."),
    TOPIC("min.insync.replicas", INT, "1", "min.insync.replicas", false, 1,
        INT32_MAX, NULL,
        "Writes with acks=all are rejected while fewer replicas are in sync. "
        "A value above the replication factor means all replicas. A commit "
        "always needs a majority."),
    TOPIC("preallocate", BOOLEAN, "false", "log.preallocate", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: segment files grow as records are written."),
    TOPIC("remote.log.copy.disable", BOOLEAN, "false", NULL, false, INT64_MIN,
        INT64_MAX, NULL,
        "Stops a tiered topic's uploads. Its remote records stay readable."),
    TOPIC("remote.log.delete.on.disable", BOOLEAN, "false", NULL, false,
        INT64_MIN, INT64_MAX, NULL,
        "Allows remote.storage.enable=false on a tiered topic, which deletes "
        "its remote records."),
    TOPIC("remote.storage.enable", BOOLEAN, "false", NULL, false, INT64_MIN,
        INT64_MAX, NULL,
        "Uploads the topic's records to the object store at tier.url. Not for "
        "compacted topics."),
    TOPIC("retention.bytes", LONG, "-1", "log.retention.bytes", false, -1,
        INT64_MAX, NULL,
        "Size of a partition beyond which old segments are deleted; -1 for "
        "no limit."),
    TOPIC("retention.ms", LONG, "604800000", "log.retention.ms", false, -1,
        INT64_MAX, NULL, "Age at which segments are deleted; -1 for no limit."),
    TOPIC("segment.bytes", INT, "1073741824", "log.segment.bytes", false, 14,
        INT32_MAX, NULL, 
        "Size at which a new segment begins. A partition's first segment can "
        "be smaller, down to 16 MiB, so that partitions do not roll together."),
    TOPIC("segment.index.bytes", INT, "10485760", "log.index.size.max.bytes",
        true, 4, INT32_MAX, NULL,
        "No effect: the segment index grows with its segment."),
    TOPIC("segment.jitter.ms", LONG, "0", "log.roll.jitter.ms", false, 0,
        INT64_MAX, NULL, "Maximum jitter applied to segment.ms."),
    TOPIC("segment.ms", LONG, "604800000", "log.roll.ms", false, 1, INT64_MAX,
        NULL, "Age at which a new segment begins."),
    TOPIC("unclean.leader.election.enable", BOOLEAN, "false",
        "unclean.leader.election.enable", true, INT64_MIN, INT64_MAX, NULL,
        "No effect: a replica that lacks acknowledged records is never "
        "elected automatically."),
};
const int config_topic_table_size =
    (int)(sizeof config_topic_table / sizeof config_topic_table[0]);

/* Broker keys narrow some of these ranges (metadata/controller/group_timeouts.h). */
const struct config_key config_group_table[] = {
    GROUP("consumer.assignment.interval.ms", INT, "1000",
        "group.consumer.assignment.interval.ms", 0, 15000, NULL,
        "No effect: the assignment is computed on the first heartbeat after "
        "a change."),
    GROUP_READ("consumer.heartbeat.interval.ms", INT, "5000",
        "group.consumer.heartbeat.interval.ms", 1, INT32_MAX,
        "Heartbeat interval of a consumer group's members. It must be between "
        "the brokers' group.consumer.min.heartbeat.interval.ms and "
        "group.consumer.max.heartbeat.interval.ms."),
    GROUP_READ("consumer.session.timeout.ms", INT, "45000",
        "group.consumer.session.timeout.ms", 1, INT32_MAX,
        "Session timeout of a consumer group's members. It must be between "
        "the brokers' group.consumer.min.session.timeout.ms and "
        "group.consumer.max.session.timeout.ms."),
    GROUP_READ("errors.deadletterqueue.copy.record.enable", BOOLEAN, "false",
        NULL, INT64_MIN, INT64_MAX,
        "Whether a dead letter has the original record's key and value."),
    GROUP_READ("errors.deadletterqueue.topic.name", STRING, "", NULL, INT64_MIN,
        INT64_MAX,
        "Topic for a share group's rejected and exhausted records. If empty, "
        "they are discarded."),
    GROUP_READ("share.assignment.interval.ms", INT, "1000",
        "group.share.assignment.interval.ms", 0, INT32_MAX,
        "Minimum interval between assignments of a share group with several "
        "members."),
    GROUP_CHOICE("share.auto.offset.reset", "latest",
        "latest|earliest|by_duration:*",
        "Where a share group begins to read. by_duration takes an ISO 8601 "
        "duration, such as PT1H."),
    GROUP_READ("share.delivery.count.limit", INT, "5",
        "group.share.delivery.count.limit", 2, 25,
        "Maximum delivery attempts for a record in a share group."),
    GROUP_READ("share.delivery.delay.ms", LONG, "0", NULL, 0,
        SHARE_WAIT_MAX_MS,
        "How long after its batch's timestamp a record is first delivered to "
        "a share group."),
    GROUP_READ("share.delivery.time.header", STRING, "", NULL, INT64_MIN,
        INT64_MAX,
        "Name of a record header with the record's earliest delivery time, "
        "such as milliseconds since 1970, or ISO 8601 with a time zone."),
    GROUP_READ("share.heartbeat.interval.ms", INT, "5000",
        "group.share.heartbeat.interval.ms", 1, INT32_MAX,
        "Heartbeat interval of a share group's members. It is shorter while a"
        " member waits for its assignment."),
    GROUP_CHOICE("share.isolation.level", "read_uncommitted",
        "read_committed|read_uncommitted",
        "Which transactional records a share group reads."),
    GROUP_CHOICE("share.ordering", "none", "none|key",
        "With key, a share group delivers a record only after the earlier "
        "records with its key in the partition are finished."),
    GROUP_READ("share.partition.max.record.locks", INT, "2000",
        "group.share.partition.max.record.locks", 100, 10000,
        "Maximum acquired records per partition in a share group."),
    GROUP_READ("share.record.lock.duration.ms", INT, "30000",
        "group.share.record.lock.duration.ms", 1000, 3600000,
        "How long a member of a share group holds the lock on a record."),
    GROUP_READ("share.renew.acknowledge.enable", BOOLEAN, "true", NULL,
        INT64_MIN, INT64_MAX,
        "Whether members of a share group may renew the lock on a record."),
    GROUP_READ("share.retry.backoff.max.ms", LONG, "900000", NULL, 0,
        SHARE_WAIT_MAX_MS,
        "Limit for the doubling of share.retry.backoff.ms."),
    GROUP_READ("share.retry.backoff.ms", LONG, "0", NULL, 0,
        SHARE_WAIT_MAX_MS,
        "Wait before the second delivery of a record in a share group. It "
        "doubles with each further attempt."),
    GROUP_READ("share.session.timeout.ms", INT, "45000",
        "group.share.session.timeout.ms", 1, INT32_MAX,
        "Session timeout of a share group's members."),
    GROUP_READ("streams.assignment.interval.ms", INT, "1000",
        "group.streams.assignment.interval.ms", 0, INT32_MAX,
        "Minimum interval between assignments of a streams group with several"
        " members."),
    GROUP_READ("streams.heartbeat.interval.ms", INT, "5000",
        "group.streams.heartbeat.interval.ms", 1, INT32_MAX,
        "Heartbeat interval of a streams group's members. It is shorter while"
        " a member waits for its assignment."),
    GROUP_READ("streams.initial.rebalance.delay.ms", INT, "3000",
        "group.streams.initial.rebalance.delay.ms", 0, INT32_MAX,
        "How long a new or empty streams group waits for more members."),
    GROUP_READ("streams.num.standby.replicas", INT, "0",
        "group.streams.num.standby.replicas", 0, INT32_MAX,
        "Standby replicas of each stateful task of a streams group."),
    GROUP_READ("streams.session.timeout.ms", INT, "45000",
        "group.streams.session.timeout.ms", 1, INT32_MAX,
        "Session timeout of a streams group's members."),
};
const int config_group_table_size =
    (int)(sizeof config_group_table / sizeof config_group_table[0]);

const struct config_key config_client_table[] = {
    CLIENT("connection_creation_rate", INT,
        "Connections per second that a broker accepts from one address."),
    CLIENT("consumer_byte_rate", LONG,
        "Bytes per second that a client may fetch from each broker."),
    CLIENT("controller_mutation_rate", DOUBLE,
        "Partitions per second that a client may create or delete."),
    CLIENT("producer_byte_rate", LONG,
        "Bytes per second that a client may produce to each broker."),
    CLIENT("request_percentage", DOUBLE,
        "Percentage of one thread's time that a client may use on each "
        "broker."),
};
const int config_client_table_size =
    (int)(sizeof config_client_table / sizeof config_client_table[0]);

const struct config_key config_user_table[] = {
    USER("SCRAM-SHA-256"),
    USER("SCRAM-SHA-512"),
    { CONFIG_SECRET, CONFIG_USER, CONFIG_PASSWORD, NULL, NULL, false, false,
        INT64_MIN, INT64_MAX, NULL,
        "Internal secret from which SCRAM salts are derived for users that do "
        "not exist." },
};
const int config_user_table_size =
    (int)(sizeof config_user_table / sizeof config_user_table[0]);

const struct config_key config_broker_table[] = {
    STATIC("admin.listener", STRING, "127.0.0.1:9644", INT64_MIN, INT64_MAX,
        NULL,
        "HOST:PORT for metrics and health checks over HTTP, without "
        "authentication. Empty disables it."),
    STATIC("advertised.listeners", LIST, NULL, INT64_MIN, INT64_MAX, NULL,
        "Addresses that clients should connect to, as NAME://HOST:PORT. "
        "Defaults to listeners."),
    STATIC("advertised.peer.listener", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "HOST:PORT that other brokers should connect to. Defaults to "
        "peer.listener, with the machine's name if that has no host."),
    STATIC("allow.everyone.if.no.acl.found", BOOLEAN, "false", INT64_MIN,
        INT64_MAX, NULL,
        "Allow everyone access to resources that have no ACL."),
    NO_OP("alter.config.policy.class.name", CLASS, NULL, true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: Java classes cannot be loaded, so this policy is not "
        "enforced. Use ACLs."),
    NO_OP("alter.log.dirs.replication.quota.window.num", INT, "11", true,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: copies between data directories are paced by "
        "replica.alter.log.dirs.io.max.bytes.per.second alone."),
    NO_OP("alter.log.dirs.replication.quota.window.size.seconds", INT, "1",
        true, INT64_MIN, INT32_MAX, NULL,
        "No effect: copies between data directories are paced by "
        "replica.alter.log.dirs.io.max.bytes.per.second alone."),
    STATIC("authorizer.class.name", STRING, "", INT64_MIN, INT64_MAX, NULL,
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer enables "
        "ACLs. If empty, every operation is allowed."),
    STATIC("auto.create.topics.enable", BOOLEAN, "true", INT64_MIN, INT64_MAX,
        NULL,
        "Create a topic automatically when a client requests metadata for a "
        "topic that does not exist."),
    NO_OP("auto.include.jmx.reporter", BOOLEAN, "true", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: there is no JMX or Java metric reporter. Prometheus "
        "metrics are served on admin.listener."),
    NO_OP("auto.leader.rebalance.enable", BOOLEAN, "true", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: leadership always returns to the preferred replica once "
        "it has caught up. Use `flotilla node drain` to keep leaders off a "
        "broker."),
    NO_OP("background.threads", INT, "10", false, INT64_MIN, INT32_MAX, NULL,
        "No effect: the key shards sets the number of threads."),
    STATIC("bootstrap.users.file", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "File with the initial users, one NAME=PASSWORD per line, the same "
        "on all seeds. Used only when the cluster forms."),
    DYNAMIC("broker.dead.after.ms", LONG, "900000", 1000, INT64_MAX, NULL,
        "How long a broker must be down before cluster.upkeep recreates its "
        "replicas elsewhere."),
    DYNAMIC("broker.disk.replace", STRING, "ask", INT64_MIN, INT64_MAX,
        "ask|once|auto",
        "Whether a broker with an empty data directory may rejoin. ask waits "
        "for `flotilla node replace-disk`, which sets once. auto allows it "
        "unless a partition needs the old disk for its majority."),
    DYNAMIC("broker.drain", STRING, "none", INT64_MIN, INT64_MAX,
        "none|leaders|replicas|remove",
        "What to move off one broker. remove also unregisters it. Set by "
        "`flotilla node drain` and `flotilla node remove`."),
    DYNAMIC("broker.drain.until.ms", LONG, "0", 0, INT64_MAX, NULL,
        "Unix time in milliseconds at which a broker's drain ends; 0 for "
        "never. Cleared when broker.drain is changed without it."),
    NO_OP("broker.heartbeat.interval.ms", INT, "2000", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: peer.ping.interval.ms and peer.silence.ms control how a "
        "failed broker is detected."),
    STATIC("broker.id", INT, NULL, 0, INT32_MAX, NULL, "Old name of node.id."),
    NO_OP("broker.id.generation.enable", BOOLEAN, "true", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: broker ids are never generated. Set node.id."),
    STATIC("broker.rack", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "Rack or zone of this broker; replicas are spread over racks."),
    NO_OP("broker.session.timeout.ms", INT, "9000", true, INT64_MIN, INT32_MAX,
        NULL,
        "No effect: peer.ping.interval.ms and peer.silence.ms control how a "
        "failed broker is detected."),
    NO_OP("client.quota.callback.class", CLASS, NULL, true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: Java classes cannot be loaded. Only the quotas by user, "
        "client id and IP address are enforced."),
    DYNAMIC("clock.jump.pause.ms", LONG, "600000", 0, INT64_MAX, NULL,
        "After the clocks of most brokers, or of the only one, have jumped, "
        "retention and expiry keep to the earlier time for this long."),
    DYNAMIC("cluster.balance", STRING, "none", INT64_MIN, INT64_MAX,
        "none|once",
        "once evens out replicas and leaders, and then resets itself. Set by "
        "`flotilla cluster balance`."),
    DYNAMIC("cluster.finalize.after.ms", LONG, "86400000", -1, INT64_MAX, NULL,
        "Time after the last broker's start at which an upgrade is finalized "
        "automatically, preventing a rollback; -1 to wait for `flotilla "
        "cluster finalize`."),
    DYNAMIC("cluster.upkeep", STRING, "none", INT64_MIN, INT64_MAX,
        "none|repair|auto",
        "Automatic moves. repair recreates the replicas of brokers that have "
        "been down for broker.dead.after.ms, and moves replicas out of a rack "
        "that has their majority. auto also gives new brokers their share, "
        "and relieves disks above disk.high.percent."),
    DYNAMIC("compression.gzip.level", INT, "-1", -1, 9, NULL,
        "Default of the topics' compression.gzip.level."),
    DYNAMIC("compression.lz4.level", INT, "9", 1, 17, NULL,
        "Default of the topics' compression.lz4.level."),
    DYNAMIC("compression.type", STRING, "producer", INT64_MIN, INT64_MAX,
        "uncompressed|zstd|lz4|snappy|gzip|producer",
        "Default of the topics' compression.type."),
    DYNAMIC("compression.zstd.level", INT, "3", -131072, 22, NULL,
        "Default of the topics' compression.zstd.level."),
    NO_OP("confluent.support.metrics.enable", BOOLEAN, "false", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: no usage data is ever sent."),
    NO_OP("connection.failed.authentication.delay.ms", INT, "100", true,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: the broker does not delay authentication failures. "
        "max.connection.creation.rate and the connection_creation_rate "
        "quota limit attempts."),
    STATIC("connections.max.idle.ms", LONG, "600000", -1, INT64_MAX, NULL,
        "A client connection without requests for this long is closed."),
    STATIC("connections.max.reauth.ms", LONG, "0", 0, INT64_MAX, NULL,
        "Time within which SASL clients must reauthenticate. With 0, only "
        "clients with tokens must, when the token expires."),
    STATIC("console.cluster.name", STRING, "", INT64_MIN, INT64_MAX, NULL,
        "A name, such as Production, that the console shows on every page."),
    STATIC("console.oidc.client.auth.method", STRING, "client_secret_basic",
        INT64_MIN, INT64_MAX, "client_secret_basic|client_secret_post",
        "How the broker sends console.oidc.client.secret to the identity "
        "provider."),
    STATIC("console.oidc.client.id", STRING, "",
        INT64_MIN, INT64_MAX, NULL,
        "The console's client id at the identity provider."),
    STATIC("console.oidc.client.secret", PASSWORD, NULL,
        INT64_MIN, INT64_MAX, NULL,
        "The console's client secret. Unset for a public client."),
    STATIC("console.oidc.groups.claim.name", STRING, "groups",
        INT64_MIN, INT64_MAX, NULL,
        "The claim with the person's groups, in the ID token or UserInfo: a "
        "name, or a path "
        "such as realm_access.roles. Empty reads no groups."),
    STATIC("console.oidc.issuer", STRING, "",
        INT64_MIN, INT64_MAX, NULL,
        "Issuer URL of the OpenID Connect provider for single sign-on to the "
        "console. Empty disables single sign-on."),
    STATIC("console.oidc.scopes", LIST, "profile",
        INT64_MIN, INT64_MAX, NULL,
        "The scopes that a console login requests besides openid."),
    STATIC("console.oidc.session.lifetime.ms", LONG, "3600000",
        1000, 86400000, NULL,
        "Time after which the console repeats the login at the identity "
        "provider, and so reads the person's groups again."),
    STATIC("console.oidc.ssl.truststore.location", STRING, "",
        INT64_MIN, INT64_MAX, NULL,
        "PEM, PKCS12 or JKS file that verifies the identity provider's "
        "certificate. Empty uses the system's certificates."),
    STATIC("console.oidc.ssl.truststore.password", PASSWORD, NULL,
        INT64_MIN, INT64_MAX, NULL,
        "Password of console.oidc.ssl.truststore.location, if it has one."),
    STATIC("console.oidc.user.claim.name", STRING, "sub",
        INT64_MIN, INT64_MAX, NULL,
        "The ID token's claim with the user name. People must not be able to "
        "change its value."),
    STATIC("console.oidc.user.prefix", STRING, "oidc:",
        INT64_MIN, INT64_MAX, NULL,
        "Prefix of the user names of single sign-on, which keeps them apart "
        "from the cluster's other users."),
    STATIC("console.schema.registry.basic.auth.user.info", PASSWORD, NULL,
        INT64_MIN, INT64_MAX, NULL, "USER:PASSWORD for the schema registry."),
    STATIC("console.schema.registry.ssl.truststore.location", STRING, "",
        INT64_MIN, INT64_MAX, NULL,
        "PEM file that verifies the schema registry's certificate. Empty "
        "uses the system's certificates."),
    STATIC("console.schema.registry.url", STRING, "", INT64_MIN, INT64_MAX,
        NULL,
        "External schema registry with which the console and the REST API "
        "decode records, as comma-separated URLs that are tried in order. "
        "Every user of http.listener can read its schemas."),
    STATIC("console.url", STRING, "",
        INT64_MIN, INT64_MAX, NULL,
        "The URL at which people open the console, with any path prefix of a "
        "proxy. Single sign-on needs it."),
    NO_OP("controlled.shutdown.enable", BOOLEAN, "true", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: a broker always hands over its leaderships when it is "
        "stopped."),
    NO_OP("controlled.shutdown.max.retries", INT, "3", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: a broker always hands over its leaderships when it is "
        "stopped."),
    NO_OP("controlled.shutdown.retry.backoff.ms", LONG, "5000", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: a broker always hands over its leaderships when it is "
        "stopped."),
    STATIC("controller.listener.names", LIST, NULL, INT64_MIN, INT64_MAX, NULL,
        "Kafka's controller listeners. They are not opened for clients, and "
        "the first is the default for peer.listener."),
    NO_OP("controller.quorum.append.linger.ms", INT, "25", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: writes are batched while the previous fsync runs, "
        "without a timer."),
    STATIC("controller.quorum.bootstrap.servers", LIST, "", INT64_MIN,
        INT64_MAX, NULL, "Used as seeds if seeds is not set."),
    NO_OP("controller.quorum.election.backoff.max.ms", INT, "1000", true,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: the metadata quorum uses the raft.* and peer.* "
        "timeouts, like every Raft group."),
    NO_OP("controller.quorum.election.timeout.ms", INT, "1000", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: the metadata quorum uses the raft.* and peer.* "
        "timeouts, like every Raft group."),
    NO_OP("controller.quorum.fetch.timeout.ms", INT, "2000", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: the metadata quorum uses the raft.* and peer.* "
        "timeouts, like every Raft group."),
    NO_OP("controller.quorum.request.timeout.ms", INT, "2000", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: the metadata quorum uses the raft.* and peer.* "
        "timeouts, like every Raft group."),
    NO_OP("controller.quorum.retry.backoff.ms", INT, "20", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: the metadata quorum uses the raft.* and peer.* "
        "timeouts, like every Raft group."),
    STATIC("controller.quorum.voters", LIST, "", INT64_MIN, INT64_MAX, NULL,
        "ID@HOST:PORT,... Used as seeds if seeds is not set, and for this "
        "broker's advertised peer address."),
    STATIC("controller.quota.window.num", INT, "11", 1, 1000, NULL,
        "Number of windows over which controller_mutation_rate is measured."),
    STATIC("controller.quota.window.size.seconds", INT, "1", 1, 3600, NULL,
        "Length of each window for controller_mutation_rate."),
    NO_OP("controller.socket.timeout.ms", INT, "30000", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: brokers use their own protocol with each other, with "
        "the peer.* and raft.* timeouts."),
    DYNAMIC("cordoned.log.dirs", LIST, "", INT64_MIN, INT64_MAX, NULL,
        "Data directories of one broker that get no new replicas, or * for "
        "all. Set it dynamically."),
    NO_OP("create.topic.policy.class.name", CLASS, NULL, true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: Java classes cannot be loaded, so this policy is not "
        "enforced. Use ACLs."),
    STATIC("default.replication.factor", INT, "1", 1, 9, NULL,
        "Replication factor of topics created without one. Use 3 or 5 to "
        "tolerate failures."),
    STATIC("delegation.token.expiry.time.ms", LONG, "86400000", 1, INT64_MAX,
        NULL,
        "Time after which a delegation token expires unless it is renewed."),
    STATIC("delegation.token.max.lifetime.ms", LONG, "604800000", 1, INT64_MAX,
        NULL, "How long a delegation token may be renewed."),
    STATIC("delegation.token.secret.key", PASSWORD, NULL, INT64_MIN, INT64_MAX,
        NULL,
        "Secret from which delegation tokens are derived, the same on all "
        "brokers. If unset, tokens are disabled."),
    NO_OP("delete.records.purgatory.purge.interval.requests", INT, "1", true,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: a waiting request is freed when it completes; there is "
        "no purgatory to purge."),
    STATIC("delete.topic.enable", BOOLEAN, "true", INT64_MIN, INT64_MAX, NULL,
        "Allow topics to be deleted."),
    DYNAMIC("disk.high.percent", INT, "85", 20, 100, NULL,
        "A broker whose disks are fuller than this comes last for new "
        "replicas. Balancing moves replicas off it until it is ten points "
        "below."),
    NO_OP("early.start.listeners", LIST, NULL, true, INT64_MIN, INT64_MAX,
        NULL,
        "No effect: brokers reach each other on peer.listener, so no client "
        "listener has to start early."),
    STATIC("errors.deadletterqueue.auto.create.topics.enable", BOOLEAN, "false",
        INT64_MIN, INT64_MAX, NULL,
        "Whether a missing dead-letter topic is created when it is first "
        "needed."),
    STATIC("errors.deadletterqueue.topic.name.prefix", STRING, "dlq.",
        INT64_MIN, INT64_MAX, NULL,
        "Required prefix of dead-letter topics; empty for any name."),
    STATIC("fetch.max.bytes", INT, "57671680", 1024, INT32_MAX, NULL,
        "Maximum size of a fetch response."),
    NO_OP("fetch.purgatory.purge.interval.requests", INT, "1000", true,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: a waiting request is freed when it completes; there is "
        "no purgatory to purge."),
    DYNAMIC("follower.replication.throttled.rate", LONG, LONG_MAX_TEXT, 0,
        INT64_MAX, NULL,
        "Bytes per second that new replicas on this broker may copy, in "
        "topics with throttled replicas."),
    STATIC("gateway.listeners", LIST, "", INT64_MIN, INT64_MAX, NULL,
        "Names of the listeners that present the whole cluster as one broker "
        "at one address. Any broker then serves every partition and group."),
    STATIC("gateway.proxy.sources", LIST, "", INT64_MIN, INT64_MAX, NULL,
        "IP addresses or CIDR networks of load balancers that send the PROXY "
        "protocol to gateway listeners. They are trusted to name their clients."),
    NO_OP("group.consumer.assignment.interval.ms", INT, "1000", false,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: a consumer group's assignment is computed at once."),
    STATIC("group.consumer.assignors", LIST, "uniform,range", INT64_MIN,
        INT64_MAX, NULL,
        "The first entry, uniform or range, assigns the partitions of a "
        "consumer group whose members set no group.remote.assignor. Use "
        "range to join co-partitioned topics. Members may always choose "
        "either."),
    STATIC("group.consumer.heartbeat.interval.ms", INT, "5000", 1, INT32_MAX,
        NULL,
        "Heartbeat interval of consumer group members (KIP-848). If unset, "
        "it adapts between 1 and 5 seconds."),
    STATIC("group.consumer.max.heartbeat.interval.ms", INT, "15000",
        INT64_MIN, INT32_MAX, NULL,
        "Largest consumer.heartbeat.interval.ms that can be set for a "
        "group."),
    STATIC("group.consumer.max.session.timeout.ms", INT, "60000",
        INT64_MIN, INT32_MAX, NULL,
        "Largest consumer.session.timeout.ms that can be set for a group."),
    STATIC("group.consumer.max.size", INT, "2147483647", INT64_MIN, INT32_MAX,
        NULL,
        "Maximum members of a consumer group (KIP-848); below 1 for no limit."),
    STATIC("group.consumer.migration.policy", STRING, "bidirectional",
        INT64_MIN, INT64_MAX, "disabled|upgrade|downgrade|bidirectional",
        "Whether a group with members may change from the classic to the "
        "consumer protocol (upgrade), back (downgrade), or both."),
    STATIC("group.consumer.min.heartbeat.interval.ms", INT, "5000",
        INT64_MIN, INT32_MAX, NULL,
        "Smallest consumer.heartbeat.interval.ms that can be set for a "
        "group."),
    STATIC("group.consumer.min.session.timeout.ms", INT, "45000",
        INT64_MIN, INT32_MAX, NULL,
        "Smallest consumer.session.timeout.ms that can be set for a group."),
    STATIC("group.consumer.session.timeout.ms", INT, "45000", 1, INT32_MAX, NULL,
        "Session timeout of consumer group members (KIP-848)."),
    NO_OP("group.coordinator.append.linger.ms", INT, "-1", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: writes are batched while the previous fsync runs, "
        "without a timer."),
    NO_OP("group.coordinator.cached.buffer.max.bytes", INT, "1048588", false,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: the broker sizes the coordinator's buffers."),
    NO_OP("group.coordinator.new.enable", BOOLEAN, "true", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: there is only one group coordinator implementation."),
    NO_OP("group.coordinator.rebalance.protocols", LIST, "classic,consumer",
        true,
        INT64_MIN, INT64_MAX, "classic|consumer|share|streams",
        "No effect: all protocols are enabled, and each client chooses "
        "its own."),
    NO_OP("group.coordinator.threads", INT, "4", true, INT64_MIN, INT32_MAX,
        NULL,
        "No effect: the key shards sets the number of threads."),
    STATIC("group.initial.rebalance.delay.ms", INT, "3000", 0, INT32_MAX, NULL,
        "How long a new group waits for more members before its first "
        "rebalance."),
    STATIC("group.max.session.timeout.ms", INT, "1800000", 0, INT32_MAX, NULL,
        "Longest session timeout that a classic group member may request."),
    STATIC("group.max.size", INT, "2147483647", 1, INT32_MAX, NULL,
        "Maximum members of a classic group."),
    STATIC("group.min.session.timeout.ms", INT, "6000", 0, INT32_MAX, NULL,
        "Shortest session timeout that a classic group member may request."),
    STATIC("group.share.assignment.interval.ms", INT, "1000",
        0, INT32_MAX, NULL,
        "Default of the groups' share.assignment.interval.ms."),
    STATIC("group.share.delivery.count.limit", INT, "5", 2, 25, NULL,
        "Default of the groups' share.delivery.count.limit."),
    STATIC("group.share.heartbeat.interval.ms", INT, "5000",
        1, INT32_MAX, NULL,
        "Default of the groups' share.heartbeat.interval.ms."),
    STATIC("group.share.max.assignment.interval.ms", INT, "15000",
        0, INT32_MAX, NULL,
        "Largest share.assignment.interval.ms that can be set for a group."),
    STATIC("group.share.max.delivery.count.limit", INT, "10", 2, 25, NULL,
        "Largest share.delivery.count.limit that can be set for a group."),
    STATIC("group.share.max.heartbeat.interval.ms", INT, "15000",
        1, INT32_MAX, NULL,
        "Largest share.heartbeat.interval.ms that can be set for a group."),
    STATIC("group.share.max.partition.max.record.locks", INT, "10000", 100,
        10000, NULL,
        "Largest share.partition.max.record.locks that can be set for a "
        "group."),
    STATIC("group.share.max.record.lock.duration.ms", INT, "60000", 1000,
        3600000, NULL,
        "Largest share.record.lock.duration.ms that can be set for a group."),
    STATIC("group.share.max.session.timeout.ms", INT, "60000",
        1, INT32_MAX, NULL,
        "Largest share.session.timeout.ms that can be set for a group."),
    STATIC("group.share.max.share.sessions", INT, "2000", 1, INT32_MAX, NULL,
        "Maximum share sessions on a broker. Each share consumer has one."),
    STATIC("group.share.max.size", INT, "200",
        1, 1000, NULL,
        "Maximum members of a share group."),
    STATIC("group.share.min.assignment.interval.ms", INT, "0",
        0, INT32_MAX, NULL,
        "Smallest share.assignment.interval.ms that can be set for a group."),
    STATIC("group.share.min.delivery.count.limit", INT, "2", 2, 25, NULL,
        "Smallest share.delivery.count.limit that can be set for a group."),
    STATIC("group.share.min.heartbeat.interval.ms", INT, "5000",
        1, INT32_MAX, NULL,
        "Smallest share.heartbeat.interval.ms that can be set for a group."),
    STATIC("group.share.min.partition.max.record.locks", INT, "100", 100, 10000,
        NULL,
        "Smallest share.partition.max.record.locks that can be set for a "
        "group."),
    STATIC("group.share.min.record.lock.duration.ms", INT, "15000", 1000,
        3600000, NULL,
        "Smallest share.record.lock.duration.ms that can be set for a group."),
    STATIC("group.share.min.session.timeout.ms", INT, "45000",
        1, INT32_MAX, NULL,
        "Smallest share.session.timeout.ms that can be set for a group."),
    STATIC("group.share.partition.max.record.locks", INT, "2000", 100, 10000,
        NULL,
        "Default of the groups' share.partition.max.record.locks."),
    STATIC("group.share.record.lock.duration.ms", INT, "30000", 1000, 3600000,
        NULL,
        "Default of the groups' share.record.lock.duration.ms."),
    STATIC("group.share.session.timeout.ms", INT, "45000",
        1, INT32_MAX, NULL,
        "Default of the groups' share.session.timeout.ms."),
    STATIC("group.streams.assignment.interval.ms", INT, "1000",
        0, INT32_MAX, NULL,
        "Default of the groups' streams.assignment.interval.ms."),
    STATIC("group.streams.heartbeat.interval.ms", INT, "5000",
        1, INT32_MAX, NULL,
        "Default of the groups' streams.heartbeat.interval.ms."),
    STATIC("group.streams.initial.rebalance.delay.ms", INT, "3000",
        0, INT32_MAX, NULL,
        "Default of the groups' streams.initial.rebalance.delay.ms."),
    STATIC("group.streams.max.assignment.interval.ms", INT, "15000",
        0, INT32_MAX, NULL,
        "Largest streams.assignment.interval.ms that can be set for a group."),
    STATIC("group.streams.max.heartbeat.interval.ms", INT, "15000",
        1, INT32_MAX, NULL,
        "Largest streams.heartbeat.interval.ms that can be set for a group."),
    STATIC("group.streams.max.session.timeout.ms", INT, "60000",
        1, INT32_MAX, NULL,
        "Largest streams.session.timeout.ms that can be set for a group."),
    STATIC("group.streams.max.size", INT, "2147483647",
        1, INT32_MAX, NULL,
        "Maximum members (stream threads) of a streams group. Values above "
        "2000 count as 2000."),
    STATIC("group.streams.max.standby.replicas", INT, "2",
        0, INT32_MAX, NULL,
        "Largest streams.num.standby.replicas that can be set for a group. At"
        " most 8 are assigned."),
    STATIC("group.streams.min.assignment.interval.ms", INT, "0",
        0, INT32_MAX, NULL,
        "Smallest streams.assignment.interval.ms that can be set for a group."),
    STATIC("group.streams.min.heartbeat.interval.ms", INT, "5000",
        1, INT32_MAX, NULL,
        "Smallest streams.heartbeat.interval.ms that can be set for a group."),
    STATIC("group.streams.min.session.timeout.ms", INT, "45000",
        1, INT32_MAX, NULL,
        "Smallest streams.session.timeout.ms that can be set for a group."),
    STATIC("group.streams.num.standby.replicas", INT, "0",
        0, INT32_MAX, NULL,
        "Default of the groups' streams.num.standby.replicas."),
    STATIC("group.streams.session.timeout.ms", INT, "45000",
        1, INT32_MAX, NULL,
        "Default of the groups' streams.session.timeout.ms."),
    STATIC("gssapi.sasl.jaas.config", PASSWORD, NULL, INT64_MIN, INT64_MAX,
        NULL,
        "The broker's Kerberos keytab, in JAAS syntax: "
        "com.sun.security.auth.module.Krb5LoginModule required "
        "keyTab=\"FILE\" principal=\"kafka/HOST@REALM\"; Defaults to the "
        "system keytab (KRB5_KTNAME)."),
    STATIC("gssapi.sasl.server.callback.handler.class", CLASS, NULL, INT64_MIN,
        INT64_MAX, NULL,
        "Java classes cannot be loaded. The broker does not start if this is "
        "set."),
    STATIC("http.allowed.hosts", LIST, "", INT64_MIN, INT64_MAX, NULL,
        "Host names that http.listener serves, besides IP addresses, localhost "
        "and those in advertised.listeners. * allows all."),
    STATIC("http.allowed.origins", LIST, "", INT64_MIN, INT64_MAX, NULL,
        "Other sites whose pages may call the REST API (CORS), as "
        "SCHEME://HOST[:PORT]."),
    STATIC("http.listener", STRING, "", INT64_MIN, INT64_MAX, NULL,
        "HOST:PORT for the REST API and the console. Empty disables them."),
    STATIC("http.listener.required", BOOLEAN, "true", INT64_MIN, INT64_MAX,
        NULL,
        "Whether the start fails if http.listener cannot be opened. If false, "
        "the broker only warns."),
    STATIC("http.max.connections", INT, "1024", 1, 65536, NULL,
        "Maximum connections to http.listener and schema.registry.listener together."),
    STATIC("http.request.max.bytes", INT, "4194304", 65536, 67108864, NULL,
        "Largest body of an HTTP produce request."),
    STATIC("http.security.listener", STRING, "", INT64_MIN, INT64_MAX, NULL,
        "Name of the listener whose TLS and authentication settings apply to "
        "http.listener. Empty selects the strictest one."),
    STATIC("http.session.secret", PASSWORD, NULL, INT64_MIN, INT64_MAX, NULL,
        "Random text that is part of the key of session cookies, the same on "
        "all brokers. With it, a copy of a data directory cannot sign "
        "sessions. Changing it ends all sessions."),
    NO_OP("initial.broker.registration.timeout.ms", INT, "60000", true,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: a starting broker waits for the metadata quorum without "
        "a time limit."),
    STATIC("inter.broker.listener.name", STRING, NULL, INT64_MIN, INT64_MAX,
        NULL,
        "The listener whose protocol, stores and credentials protect the "
        "connections between brokers, which use peer.listener."),
    NO_OP("inter.broker.protocol.version", STRING, NULL, true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: Kafka 4 removed this key. The feature level decides "
        "what brokers send each other (`flotilla cluster finalize`)."),
    STATIC("io.uring.enable", BOOLEAN, "true", INT64_MIN, INT64_MAX, NULL,
        "Use io_uring for parallel writes if the kernel allows it. Otherwise "
        "the broker uses threads."),
    DYNAMIC("leader.demotion.enable", BOOLEAN, "true", INT64_MIN, INT64_MAX,
        NULL,
        "Move leadership away from a broker with slow requests, a stalled or "
        "slow disk, failing links, repeated failures or a wrong clock. Use one "
        "value on all brokers."),
    NO_OP("leader.imbalance.check.interval.seconds", LONG, "300", true,
        INT64_MIN, INT64_MAX, NULL,
        "No effect: leadership always returns to the preferred replica once "
        "it has caught up. Use `flotilla node drain` to keep leaders off a "
        "broker."),
    NO_OP("leader.imbalance.per.broker.percentage", INT, "10", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: leadership always returns to the preferred replica once "
        "it has caught up. Use `flotilla node drain` to keep leaders off a "
        "broker."),
    DYNAMIC("leader.replication.throttled.rate", LONG, LONG_MAX_TEXT, 0,
        INT64_MAX, NULL,
        "Bytes per second that new replicas on other brokers may copy, in "
        "topics with throttled replicas. The lowest value among the brokers "
        "applies."),
    STATIC("listener.security.protocol.map", STRING,
        "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,"
        "SASL_PLAINTEXT:SASL_PLAINTEXT", INT64_MIN, INT64_MAX, NULL,
        "Protocol of each listener name: PLAINTEXT, SSL, SASL_PLAINTEXT or "
        "SASL_SSL."),
    STATIC("listeners", LIST, "PLAINTEXT://:9092", INT64_MIN, INT64_MAX, NULL,
        "Addresses to listen on for clients, NAME://HOST:PORT; an empty "
        "host is every interface."),
    STATIC("log.buffer.bytes", LONG, "268435456", 1048576, INT64_MAX, NULL,
        "Memory limit for recent records, per shard. One batch counts as at "
        "most a quarter of it."),
    NO_OP("log.cleaner.backoff.ms", LONG, "15000", false, INT64_MIN, INT64_MAX,
        NULL,
        "No effect: each shard compacts one partition at a time in the "
        "background."),
    DYNAMIC("log.cleaner.dedupe.buffer.size", LONG, "134217728", INT64_MIN,
        INT64_MAX, NULL,
        "Memory for the keys of all compactions on the broker; about 38 bytes "
        "per key. With more keys, a compaction reads the log several times. "
        "The default is lower on a broker with less than 4 GiB. A value below "
        "1 MiB counts as 1 MiB."),
    DYNAMIC("log.cleaner.delete.retention.ms", LONG, "86400000", 0, INT64_MAX,
        NULL, "Default of the topics' delete.retention.ms."),
    STATIC("log.cleaner.enable", BOOLEAN, "true", INT64_MIN, INT64_MAX, NULL,
        "Compact topics whose cleanup.policy says so."),
    NO_OP("log.cleaner.io.buffer.load.factor", DOUBLE, "0.9", false, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: each shard compacts one partition at a time in the "
        "background."),
    NO_OP("log.cleaner.io.buffer.size", INT, "524288", false, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: each shard compacts one partition at a time in the "
        "background."),
    NO_OP("log.cleaner.io.max.bytes.per.second", DOUBLE,
        "1.7976931348623157E308", false, INT64_MIN, INT64_MAX, NULL,
        "No effect: compaction uses the bandwidth that commits and consumers "
        "leave."),
    DYNAMIC("log.cleaner.max.compaction.lag.ms", LONG, LONG_MAX_TEXT, 1,
        INT64_MAX, NULL, "Default of the topics' max.compaction.lag.ms."),
    DYNAMIC("log.cleaner.min.cleanable.ratio", DOUBLE, "0.5", 0, 1, NULL,
        "Default of the topics' min.cleanable.dirty.ratio."),
    DYNAMIC("log.cleaner.min.compaction.lag.ms", LONG, "0", 0, INT64_MAX, NULL,
        "Default of the topics' min.compaction.lag.ms."),
    NO_OP("log.cleaner.threads", INT, "1", false, INT64_MIN, INT32_MAX, NULL,
        "No effect: each shard compacts one partition at a time in the "
        "background."),
    DYNAMIC("log.cleanup.policy", LIST, "delete", INT64_MIN, INT64_MAX,
        "compact|delete", "Default of the topics' cleanup.policy."),
    STATIC("log.dir", LIST, "flotilla-data/broker/data", INT64_MIN, INT64_MAX,
        NULL,
        "Directory of this broker's data; used when log.dirs is not set."),
    NO_OP("log.dir.failure.timeout.ms", LONG, "30000", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: Raft elects new leaders for the partitions of a failed "
        "data directory without the controller."),
    STATIC("log.dirs", LIST, NULL, INT64_MIN, INT64_MAX, NULL,
        "Data directories, one per disk. The first holds the write-ahead log "
        "and the metadata. Replicas are spread over all."),
    STATIC("log.erase.interval.ms", LONG, "300000", 0, 604800000, NULL,
        "How long a broker keeps leftover copies of records before it starts "
        "to erase them. A deleted record is gone within three times this "
        "interval. 0 disables erasure."),
    NO_OP("log.flush.interval.messages", LONG, LONG_MAX_TEXT, false, 1,
        INT64_MAX, NULL,
        "No effect: a majority of the replicas always fsyncs a record "
        "before it is acknowledged with acks=all."),
    NO_OP("log.flush.interval.ms", LONG, NULL, false, 0, INT64_MAX, NULL,
        "No effect: a majority of the replicas always fsyncs a record "
        "before it is acknowledged with acks=all."),
    NO_OP("log.flush.offset.checkpoint.interval.ms", INT, "60000", true,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: offsets are recovered from the Raft log, not from "
        "Kafka's checkpoint files."),
    NO_OP("log.flush.scheduler.interval.ms", LONG, LONG_MAX_TEXT, true,
        INT64_MIN, INT64_MAX, NULL,
        "No effect: a majority of the replicas always fsyncs a record "
        "before it is acknowledged with acks=all."),
    NO_OP("log.flush.start.offset.checkpoint.interval.ms", INT, "60000", true,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: offsets are recovered from the Raft log, not from "
        "Kafka's checkpoint files."),
    DYNAMIC("log.format", STRING, "text", INT64_MIN, INT64_MAX, "text|json",
        "Format of the broker's log messages."),
    NO_OP("log.index.interval.bytes", INT, "4096", false, 0, INT32_MAX, NULL,
        "No effect: the segment index has an entry for every batch."),
    NO_OP("log.index.size.max.bytes", INT, "10485760", false, 4, INT32_MAX,
        NULL,
        "No effect: the segment index grows with its segment."),
    DYNAMIC("log.level", STRING, "info", INT64_MIN, INT64_MAX,
        "debug|info|warn|error",
        "Lowest severity of log messages to write."),
    DYNAMIC("log.local.retention.bytes", LONG, "-2", -2, INT64_MAX, NULL,
        "Default of the topics' local.retention.bytes."),
    DYNAMIC("log.local.retention.ms", LONG, "-2", -2, INT64_MAX, NULL,
        "Default of the topics' local.retention.ms."),
    NO_OP("log.message.downconversion.enable", BOOLEAN, "true", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: Kafka 4 removed this key. Records are always stored and "
        "served in format v2."),
    NO_OP("log.message.format.version", STRING, NULL, true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: Kafka 4 removed this key. Records are always stored and "
        "served in format v2."),
    DYNAMIC("log.message.timestamp.after.max.ms", LONG, "3600000", 0, INT64_MAX,
        NULL, "Default of the topics' message.timestamp.after.max.ms."),
    DYNAMIC("log.message.timestamp.before.max.ms", LONG, LONG_MAX_TEXT, 0,
        INT64_MAX, NULL,
        "Default of the topics' message.timestamp.before.max.ms."),
    NO_OP("log.message.timestamp.difference.max.ms", LONG, NULL, true,
        INT64_MIN, INT64_MAX, NULL,
        "No effect: Kafka 4 removed this key. Use "
        "log.message.timestamp.before.max.ms and "
        "log.message.timestamp.after.max.ms."),
    DYNAMIC("log.message.timestamp.type", STRING, "CreateTime", INT64_MIN,
        INT64_MAX, "CreateTime|LogAppendTime",
        "Default of the topics' message.timestamp.type."),
    NO_OP("log.preallocate", BOOLEAN, "false", false, INT64_MIN, INT64_MAX,
        NULL,
        "No effect: segment files grow as records are written."),
    DYNAMIC("log.retention.bytes", LONG, "-1", -1, INT64_MAX, NULL,
        "Default of the topics' retention.bytes."),
    STATIC("log.retention.check.interval.ms", LONG, "300000", 1, INT64_MAX,
        NULL,
        "Interval between retention checks, capped at 5 seconds. Records that "
        "arrive older than retention.ms stay for the whole interval."),
    STATIC("log.retention.hours", INT, "168", -1, INT32_MAX, NULL,
        "Retention time in hours, unless log.retention.minutes or "
        "log.retention.ms is set."),
    STATIC("log.retention.minutes", INT, NULL, -1, INT32_MAX, NULL,
        "Retention time in minutes, unless log.retention.ms is set."),
    DYNAMIC("log.retention.ms", LONG, NULL, -1, INT64_MAX, NULL,
        "Default of the topics' retention.ms."),
    STATIC("log.roll.hours", INT, "168", 1, INT32_MAX, NULL,
        "Age in hours at which a new segment begins, unless log.roll.ms is "
        "set."),
    STATIC("log.roll.jitter.hours", INT, "0", 0, INT32_MAX, NULL,
        "Maximum jitter of log.roll.hours, unless log.roll.jitter.ms is set."),
    DYNAMIC("log.roll.jitter.ms", LONG, NULL, 0, INT64_MAX, NULL,
        "Default of the topics' segment.jitter.ms."),
    DYNAMIC("log.roll.ms", LONG, NULL, 1, INT64_MAX, NULL,
        "Default of the topics' segment.ms."),
    STATIC("log.scrub.interval.ms", LONG, "86400000", 0, INT64_MAX, NULL,
        "Time from the end of a replica's scrub until its next one. Each "
        "replica is also scrubbed after the broker starts."),
    STATIC("log.scrub.max.bytes.per.second", LONG, "4194304", 0, INT64_MAX,
        NULL,
        "Maximum rate at which the scrub rereads each device to find and "
        "repair corruption; 0 disables the scrub."),
    DYNAMIC("log.segment.bytes", INT, "1073741824", 14, INT32_MAX, NULL,
        "Default of the topics' segment.bytes."),
    NO_OP("log.segment.delete.delay.ms", LONG, "60000", false, 0, INT64_MAX,
        NULL,
        "No effect: a deleted segment is removed without a fixed delay."),
    STATIC("log.segment.recycle.min.bytes", LONG, "16777216", 0, INT64_MAX,
        NULL, "The files of smaller segments are not reused."),
    STATIC("log.segment.recycle.ms", LONG, "300000", 0, 86400000, NULL,
        "How long the file of a segment that retention has deleted is kept "
        "for reuse by a new segment. 0 removes such files at once."),
    DYNAMIC("max.connection.creation.rate", INT, "2147483647", INT64_MIN,
        INT32_MAX, NULL,
        "Maximum new client connections per second; others wait. Below 1 for "
        "no limit."),
    DYNAMIC("max.connections", INT, "2147483647", 0, INT32_MAX, NULL,
        "Maximum client connections; further ones are closed."),
    DYNAMIC("max.connections.per.ip", INT, "2147483647", 0, INT32_MAX, NULL,
        "Maximum client connections from one address; further ones are "
        "closed."),
    DYNAMIC("max.connections.per.ip.overrides", STRING, "", INT64_MIN,
        INT64_MAX, NULL,
        "Exceptions to max.connections.per.ip, as ADDRESS:NUMBER,..."),
    STATIC("max.incremental.fetch.session.cache.slots", INT, "1000", 0,
        INT32_MAX, NULL, "Maximum number of fetch sessions."),
    DYNAMIC("message.max.bytes", INT, "1048588", 0, INT32_MAX, NULL,
        "Default of the topics' max.message.bytes."),
    NO_OP("metadata.log.dir", STRING, NULL, true, INT64_MIN, INT64_MAX, NULL,
        "No effect: the metadata is always stored in the first directory of "
        "log.dirs."),
    NO_OP("metadata.log.max.record.bytes.between.snapshots", LONG, "20971520",
        true, INT64_MIN, INT64_MAX, NULL,
        "No effect: the metadata log is snapshotted and trimmed "
        "automatically."),
    NO_OP("metadata.log.max.snapshot.interval.ms", LONG, "3600000", true,
        INT64_MIN, INT64_MAX, NULL,
        "No effect: the metadata log is snapshotted and trimmed "
        "automatically."),
    NO_OP("metadata.log.segment.bytes", INT, "1073741824", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: the metadata log is snapshotted and trimmed "
        "automatically."),
    NO_OP("metadata.log.segment.ms", LONG, "604800000", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: the metadata log is snapshotted and trimmed "
        "automatically."),
    NO_OP("metadata.max.idle.interval.ms", INT, "500", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: an idle metadata log needs no filler records."),
    NO_OP("metadata.max.retention.bytes", LONG, "104857600", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: the metadata log is snapshotted and trimmed "
        "automatically."),
    NO_OP("metadata.max.retention.ms", LONG, "604800000", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: the metadata log is snapshotted and trimmed "
        "automatically."),
    DYNAMIC("metadata.voter", STRING, "auto", INT64_MIN, INT64_MAX,
        "auto|always|never",
        "Whether one broker votes in the metadata group. With auto the "
        "cluster decides; with always it votes unless drained or dead. Set "
        "it dynamically."),
    NO_OP("metric.reporters", LIST, "", false, INT64_MIN, INT64_MAX, NULL,
        "No effect: there is no JMX or Java metric reporter. Prometheus "
        "metrics are served on admin.listener."),
    NO_OP("metrics.num.samples", INT, "2", true, INT64_MIN, INT32_MAX, NULL,
        "No effect: there is no JMX or Java metric reporter. Prometheus "
        "metrics are served on admin.listener."),
    NO_OP("metrics.recording.level", STRING, "INFO", true, INT64_MIN, INT64_MAX,
        NULL,
        "No effect: there is no JMX or Java metric reporter. Prometheus "
        "metrics are served on admin.listener."),
    NO_OP("metrics.sample.window.ms", LONG, "30000", true, INT64_MIN, INT64_MAX,
        NULL,
        "No effect: there is no JMX or Java metric reporter. Prometheus "
        "metrics are served on admin.listener."),
    DYNAMIC("min.insync.replicas", INT, "1", 1, INT32_MAX, NULL,
        "Default of the topics' min.insync.replicas."),
    DYNAMIC("moves.bytes.per.second", LONG, "0", 0, INT64_MAX, NULL,
        "Rate at which each broker receives moving replicas. 0 adapts it to "
        "keep produce latency within twice its baseline."),
    DYNAMIC("moves.paused", BOOLEAN, "false", INT64_MIN, INT64_MAX, NULL,
        "Pause all replica moves. Set by `flotilla plan pause`."),
    STATIC("node.id", INT, "1", 0, INT32_MAX, NULL,
        "Id of this broker, unique in the cluster."),
    NO_OP("num.io.threads", INT, "8", false, 1, INT32_MAX, NULL,
        "No effect: the key shards sets the number of threads."),
    NO_OP("num.network.threads", INT, "3", false, 1, INT32_MAX, NULL,
        "No effect: the key shards sets the number of threads."),
    STATIC("num.partitions", INT, "1", 1, 10000, NULL,
        "Number of partitions of topics created without one."),
    NO_OP("num.recovery.threads.per.data.dir", INT, "2", false, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: the key shards sets the number of threads."),
    NO_OP("num.replica.alter.log.dirs.threads", INT, NULL, true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: copies between data directories are paced by "
        "replica.alter.log.dirs.io.max.bytes.per.second alone."),
    NO_OP("num.replica.fetchers", INT, "1", false, INT64_MIN, INT32_MAX, NULL,
        "No effect: followers do not fetch; the Raft leader sends them "
        "records."),
    STATIC("oauthbearer.sasl.jaas.config", PASSWORD, NULL, INT64_MIN, INT64_MAX,
        NULL,
        "JAAS options. ssl.truststore.location and ssl.truststore.password "
        "set the CAs that verify the JWKS endpoint. Defaults to the system's "
        "CAs."),
    STATIC("oauthbearer.sasl.server.callback.handler.class", CLASS, NULL,
        INT64_MIN, INT64_MAX, NULL,
        "Java classes cannot be loaded. The broker does not start with any "
        "class but Kafka's own."),
    STATIC("offset.metadata.max.bytes", INT, "4096", 0, INT32_MAX, NULL,
        "Maximum length, in characters, of the metadata of a committed "
        "offset."),
    NO_OP("offsets.commit.timeout.ms", INT, "5000", true, 1, INT32_MAX, NULL,
        "No effect: an offset commit waits until a majority has stored it "
        "or the coordinator loses its leadership."),
    NO_OP("offsets.load.buffer.size", INT, "5242880", true, 1, INT32_MAX, NULL,
        "No effect: a new coordinator reads its log in steps of 1 MiB."),
    STATIC("offsets.retention.check.interval.ms", LONG, "600000", 1, INT64_MAX,
        NULL, "Interval between checks for expired offsets."),
    STATIC("offsets.retention.minutes", INT, "10080", 1, INT32_MAX, NULL,
        "How long offsets of an empty group are kept."),
    NO_OP("offsets.topic.compression.codec", INT, "0", true, 0, 4, NULL,
        "No effect: a batch of __consumer_offsets is compressed only if it "
        "would otherwise exceed max.message.bytes."),
    STATIC("offsets.topic.num.partitions", INT, "50", 1, 10000, NULL,
        "Partitions of __consumer_offsets."),
    STATIC("offsets.topic.replication.factor", SHORT, "3", 1, 9, NULL,
        "Replicas of __consumer_offsets."),
    STATIC("offsets.topic.segment.bytes", INT, "104857600", 1, INT32_MAX, NULL,
        "Size of the segments of __consumer_offsets."),
    STATIC("open.files.max", INT, "1024", 16, 1000000, NULL,
        "Maximum open segment files, per shard."),
    NO_OP("password.encoder.secret", PASSWORD, NULL, true, INT64_MIN, INT64_MAX,
        NULL,
        "No effect: Kafka used it for secrets in ZooKeeper, and Kafka 4 "
        "removed it."),
    STATIC("peer.listener", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "HOST:PORT to listen on for other brokers; by default the host of "
        "the first listener, port 9093."),
    STATIC("peer.ping.interval.ms", INT, "100", 10, 60000, NULL,
        "How often brokers ping each other."),
    STATIC("peer.queue.bytes", LONG, "67108864", 1048576, INT64_MAX, NULL,
        "Maximum bytes queued for one peer. Messages beyond that are resent "
        "later."),
    STATIC("peer.silence.ms", INT, "600", 50, 600000, NULL,
        "Timeout after which a silent broker is considered down. A broker in "
        "another region gets up to 1400 ms more."),
    STATIC("peer.tls", STRING, "off", INT64_MIN, INT64_MAX,
        "off|accept|required",
        "Mutual TLS between brokers, configured by listener.name.peer.ssl.*. "
        "accept also allows plaintext, for a rolling migration. If unset, "
        "TLS on the inter-broker or controller listener turns it on."),
    STATIC("plain.sasl.jaas.config", PASSWORD, NULL, INT64_MIN, INT64_MAX, NULL,
        "PLAIN users, in addition to those of `flotilla user create`, in "
        "JAAS syntax: "
        "org.apache.kafka.common.security.plain.PlainLoginModule required "
        "user_NAME=\"PASSWORD\" ...;"),
    STATIC("plain.sasl.server.callback.handler.class", CLASS, NULL, INT64_MIN,
        INT64_MAX, NULL,
        "Java classes cannot be loaded. The broker does not start if this is "
        "set."),
    STATIC("principal.builder.class", CLASS, NULL, INT64_MIN, INT64_MAX, NULL,
        "Java classes cannot be loaded. The broker does not start with any "
        "class but Kafka's own."),
    STATIC("process.roles", LIST, "broker,controller", INT64_MIN, INT64_MAX,
        "broker|controller",
        "controller, with only a controller listener: the node votes on the "
        "metadata, gets no partitions and is not shown to clients. Any other "
        "node is a broker, and may vote if there are fewer than three controllers."),
    NO_OP("producer.id.expiration.check.interval.ms", INT, "600000", true,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: the broker decides when to check; "
        "producer.id.expiration.ms sets when a producer expires."),
    DYNAMIC("producer.id.expiration.ms", INT, "86400000", 1, INT32_MAX, NULL,
        "How long an idle producer's sequence numbers are remembered."),
    NO_OP("producer.purgatory.purge.interval.requests", INT, "1000", true,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: a waiting request is freed when it completes; there is "
        "no purgatory to purge."),
    NO_OP("queued.max.requests", INT, "500", true, 1, INT32_MAX, NULL,
        "No effect: request.memory.bytes limits queued requests, by size "
        "instead of by count."),
    STATIC("quota.window.num", INT, "11", 1, 1000, NULL,
        "Number of windows over which client quotas are measured."),
    STATIC("quota.window.size.seconds", INT, "1", 1, 3600, NULL,
        "Length of each quota window."),
    STATIC("raft.election.timeout.ms", INT, "2500", 100, 600000, NULL,
        "Time without contact with a leader after which an election starts. "
        "peer.silence.ms usually detects a failure sooner."),
    STATIC("raft.heartbeat.interval.ms", INT, "500", 10, 60000, NULL,
        "Interval between an idle leader's heartbeats."),
    STATIC("raft.rest.after.ms", INT, "3000", 0, 3600000, NULL,
        "Idle time after which a partition stops sending heartbeats; 0 for "
        "never."),
    STATIC("raft.tick.interval.ms", INT, "50", 5, 1000, NULL,
        "Resolution of the Raft timers."),
    STATIC("read.cache.replay.bytes", LONG, "1073741824", 0, INT64_MAX, NULL,
        "Bytes that reads of old records may add to the page cache at once, "
        "and again every five minutes. Unless set, at most an eighth of the "
        "memory."),
    STATIC("read.cache.writes", BOOLEAN, "true", INT64_MIN, INT64_MAX, NULL,
        "Keep new records in the page cache of the replicas that consumers "
        "read; on a busy disk, only for consumers that lag. Otherwise all "
        "segments are written with direct I/O."),
    STATIC("read.memory.bytes", LONG, "67108864", 1048576, INT64_MAX, NULL,
        "Memory for fetches from disk, per shard. Up to twice this can be in "
        "use."),
    DYNAMIC("replica.alter.log.dirs.io.max.bytes.per.second", LONG,
        LONG_MAX_TEXT, 0, INT64_MAX, NULL,
        "Rate at which a broker copies replicas between its data directories."),
    NO_OP("replica.fetch.backoff.ms", INT, "1000", true, INT64_MIN, INT32_MAX,
        NULL,
        "No effect: followers do not fetch; the Raft leader sends them "
        "records."),
    NO_OP("replica.fetch.max.bytes", INT, "1048576", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: followers do not fetch; the Raft leader sends them "
        "records."),
    NO_OP("replica.fetch.min.bytes", INT, "1", true, INT64_MIN, INT32_MAX,
        NULL,
        "No effect: followers do not fetch; the Raft leader sends them "
        "records."),
    NO_OP("replica.fetch.response.max.bytes", INT, "10485760", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: followers do not fetch; the Raft leader sends them "
        "records."),
    NO_OP("replica.fetch.wait.max.ms", INT, "500", true, INT64_MIN, INT32_MAX,
        NULL,
        "No effect: followers do not fetch; the Raft leader sends them "
        "records."),
    NO_OP("replica.high.watermark.checkpoint.interval.ms", LONG, "5000", true,
        INT64_MIN, INT64_MAX, NULL,
        "No effect: offsets are recovered from the Raft log, not from "
        "Kafka's checkpoint files."),
    STATIC("replica.lag.time.max.ms", LONG, "30000", INT64_MIN, INT64_MAX, NULL,
        "A follower leaves the ISR if it has not caught up with its leader "
        "for this long."),
    STATIC("replica.selector.class", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "org.apache.kafka.common.replica.RackAwareReplicaSelector lets "
        "consumers fetch from a follower in their rack."),
    NO_OP("replica.socket.receive.buffer.bytes", INT, "65536", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: the operating system sizes socket buffers."),
    NO_OP("replica.socket.timeout.ms", INT, "30000", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: brokers use their own protocol with each other, with "
        "the peer.* and raft.* timeouts."),
    NO_OP("replication.quota.window.num", INT, "11", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: replica moves are paced by the throttled rates and "
        "moves.bytes.per.second alone."),
    NO_OP("replication.quota.window.size.seconds", INT, "1", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: replica moves are paced by the throttled rates and "
        "moves.bytes.per.second alone."),
    STATIC("request.decoded.max.bytes", LONG, "0", 0, 67108864, NULL,
        "Memory limit for the decoded form of one request, without its "
        "records. 0 means half of request.memory.bytes, from 8 to 64 MiB."),
    STATIC("request.memory.bytes", LONG, "134217728", 1048576, INT64_MAX, NULL,
        "Memory limit for requests and responses, per shard. At the limit, "
        "the broker stops reading from connections."),
    NO_OP("request.timeout.ms", INT, "30000", true, INT64_MIN, INT32_MAX, NULL,
        "No effect: brokers use their own protocol with each other, with "
        "the peer.* and raft.* timeouts."),
    NO_OP("reserved.broker.max.id", INT, "1000", true, INT64_MIN, INT32_MAX,
        NULL,
        "No effect: broker ids are never generated. Set node.id."),
    STATIC("response.memory.bytes", LONG, "536870912", 8388608, INT64_MAX, NULL,
        "Memory limit for building a response that is too large for "
        "request.memory.bytes. The broker builds one at a time, and closes the "
        "connection of a request that needs more."),
    STATIC("sasl.enabled.mechanisms", LIST, "GSSAPI", INT64_MIN, INT64_MAX,
        NULL,
        "SASL mechanisms to offer: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, "
        "OAUTHBEARER, GSSAPI (Kerberos)."),
    NO_OP("sasl.kerberos.kinit.cmd", STRING, "/usr/bin/kinit", false, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: the broker only accepts Kerberos tickets, using its "
        "keytab, and has none to renew."),
    NO_OP("sasl.kerberos.min.time.before.relogin", LONG, "60000", false, 0,
        INT64_MAX, NULL,
        "No effect: the broker only accepts Kerberos tickets, using its "
        "keytab, and has none to renew."),
    STATIC("sasl.kerberos.principal.to.local.rules", LIST, "DEFAULT", INT64_MIN,
        INT64_MAX, NULL,
        "Rules that map Kerberos principals to users. DEFAULT takes the "
        "first component of principals in the default realm. For another "
        "realm, use a rule such as RULE:[1:$1@$0](.*@OTHER)s/@.*//"),
    STATIC("sasl.kerberos.service.name", STRING, NULL, INT64_MIN, INT64_MAX,
        NULL,
        "The brokers' Kerberos service name, if gssapi.sasl.jaas.config has "
        "no principal. Defaults to kafka."),
    NO_OP("sasl.kerberos.ticket.renew.jitter", DOUBLE, "0.05", false, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: the broker only accepts Kerberos tickets, using its "
        "keytab, and has none to renew."),
    NO_OP("sasl.kerberos.ticket.renew.window.factor", DOUBLE, "0.8", false,
        INT64_MIN, INT64_MAX, NULL,
        "No effect: the broker only accepts Kerberos tickets, using its "
        "keytab, and has none to renew."),
    STATIC("sasl.mechanism.controller.protocol", STRING, "GSSAPI", INT64_MIN,
        INT64_MAX, NULL,
        "The mechanism of a SASL controller listener; it must be set to PLAIN, "
        "SCRAM-SHA-256 or SCRAM-SHA-512."),
    STATIC("sasl.mechanism.inter.broker.protocol", STRING, "GSSAPI", INT64_MIN,
        INT64_MAX, NULL,
        "The mechanism of a SASL inter-broker listener; it must be set to "
        "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512."),
    STATIC("sasl.oauthbearer.clock.skew.seconds", INT, "30", 0, INT32_MAX, NULL,
        "Allowed clock difference between the broker and the token issuer."),
    STATIC("sasl.oauthbearer.expected.audience", LIST, NULL, INT64_MIN,
        INT64_MAX, NULL,
        "Accepted audiences (aud). If unset, a token must have no audience."),
    STATIC("sasl.oauthbearer.expected.issuer", STRING, NULL, INT64_MIN,
        INT64_MAX, NULL,
        "Required issuer (iss). If unset, any issuer is accepted."),
    STATIC("sasl.oauthbearer.groups.claim.name", STRING, NULL, INT64_MIN,
        INT64_MAX, NULL,
        "The claim with a token's groups, which can be members of roles. May "
        "be a path, such as realm_access.roles. If unset, tokens have no "
        "groups. Set it alike on all brokers."),
    STATIC("sasl.oauthbearer.jwks.endpoint.refresh.ms", LONG, "3600000", 1000,
        INT64_MAX, NULL,
        "Interval between JWKS requests. A file is checked every second."),
    NO_OP("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", LONG, "10000",
        true, 0, INT64_MAX, NULL,
        "No effect: the broker retries a failed JWKS request on its own "
        "schedule, and keeps the keys that it has."),
    NO_OP("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", LONG, "100", true,
        0, INT64_MAX, NULL,
        "No effect: the broker retries a failed JWKS request on its own "
        "schedule, and keeps the keys that it has."),
    STATIC("sasl.oauthbearer.jwks.endpoint.url", STRING, NULL, INT64_MIN,
        INT64_MAX, NULL,
        "URL of the token signing keys (JWKS): https://..., http://... (not "
        "secure), or file:///etc/flotilla/keys.json."),
    STATIC("sasl.oauthbearer.jwt.validator.class", CLASS,
        "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator",
        INT64_MIN, INT64_MAX, NULL,
        "Java classes cannot be loaded. The broker does not start with any "
        "class but Kafka's own."),
    STATIC("sasl.oauthbearer.scope.claim.name", STRING, "scope", INT64_MIN,
        INT64_MAX, NULL, "The claim with a token's scope."),
    STATIC("sasl.oauthbearer.sub.claim.name", STRING, "sub", INT64_MIN,
        INT64_MAX, NULL, "The claim with the user name."),
    STATIC("sasl.server.callback.handler.class", CLASS, NULL, INT64_MIN,
        INT64_MAX, NULL,
        "Java classes cannot be loaded. The broker does not start if this is "
        "set."),
    STATIC("schema.registry.listener", STRING, "", INT64_MIN, INT64_MAX, NULL,
        "HOST:PORT for the schema registry, to which the other http.* keys "
        "also apply. Empty disables the registry."),
    STATIC("schema.registry.max.bytes", LONG, "1073741824", 1048576, INT64_MAX,
        NULL,
        "Memory for schemas beyond which this broker rejects new ones. Stored "
        "schemas are always loaded. Unless set, at most a sixteenth of the "
        "memory."),
    STATIC("schema.registry.topic", STRING, "_schemas", INT64_MIN, INT64_MAX,
        NULL,
        "The topic in which the built-in or an external schema registry stores "
        "its schemas. Use the same value on all brokers."),
    STATIC("scram-sha-256.sasl.jaas.config", PASSWORD, NULL, INT64_MIN,
        INT64_MAX, NULL,
        "The username and password with which brokers authenticate to each "
        "other, if their mechanism is SCRAM-SHA-256."),
    STATIC("scram-sha-512.sasl.jaas.config", PASSWORD, NULL, INT64_MIN,
        INT64_MAX, NULL,
        "The username and password with which brokers authenticate to each "
        "other, if their mechanism is SCRAM-SHA-512."),
    STATIC("security.inter.broker.protocol", STRING, "PLAINTEXT", INT64_MIN,
        INT64_MAX, NULL,
        "The protocol between brokers, instead of inter.broker.listener.name."),
    NO_OP("security.providers", STRING, NULL, true, INT64_MIN, INT64_MAX, NULL,
        "No effect: Java security providers cannot be loaded."),
    STATIC("seeds", LIST, "", INT64_MIN, INT64_MAX, NULL,
        "Peer addresses (HOST:PORT) of all brokers that form the cluster, "
        "including this one, or of some members of the cluster to join. "
        "Defaults to controller.quorum.voters. Without seeds, a new broker "
        "forms a cluster of its own."),
    STATIC("settle.bytes", INT, "4194304", 4096, INT32_MAX, NULL,
        "Bytes of a partition in the write-ahead log that trigger a flush to "
        "its segment. Lowered when many partitions are active."),
    STATIC("settle.interval.ms", INT, "2000", 10, 600000, NULL,
        "Time after which records are flushed from the write-ahead log to "
        "their segment. With over 32 active partitions on a disk, it is "
        "multiplied by up to 60."),
    STATIC("shards", INT, "0", 0, 256, NULL,
        "Number of threads that serve partitions. 0 keeps the data "
        "directory's number, or uses half of the cores for a new directory. "
        "A change redistributes the write-ahead logs at the next start."),
    NO_OP("share.coordinator.cached.buffer.max.bytes", INT, "1048588", false,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: share groups store their state in the partitions."),
    NO_OP("socket.listen.backlog.size", INT, "50", true, 1, INT32_MAX, NULL,
        "No effect: the broker uses a fixed, large backlog, which "
        "net.core.somaxconn caps."),
    NO_OP("socket.receive.buffer.bytes", INT, "102400", true, -1, INT32_MAX,
        NULL,
        "No effect: the operating system sizes socket buffers."),
    STATIC("socket.request.max.bytes", INT, "104857600", 1, INT32_MAX, NULL,
        "Maximum size of a request."),
    NO_OP("socket.send.buffer.bytes", INT, "102400", true, -1, INT32_MAX, NULL,
        "No effect: the operating system sizes socket buffers."),
    NO_OP("ssl.allow.dn.changes", BOOLEAN, "false", true, INT64_MIN, INT64_MAX,
        NULL,
        "No effect: a renewed certificate may always have different names."),
    NO_OP("ssl.allow.san.changes", BOOLEAN, "false", true, INT64_MIN, INT64_MAX,
        NULL,
        "No effect: a renewed certificate may always have different names."),
    STATIC("ssl.cipher.suites", LIST, "", INT64_MIN, INT64_MAX, NULL,
        "Cipher suites, by IANA name. Empty selects secure defaults."),
    STATIC("ssl.client.auth", STRING, "none", INT64_MIN, INT64_MAX,
        "required|requested|none",
        "Whether clients must present a certificate that the truststore "
        "verifies. SASL_SSL listeners use only "
        "listener.name.NAME.ssl.client.auth."),
    STATIC("ssl.enabled.protocols", LIST, "TLSv1.2,TLSv1.3", INT64_MIN,
        INT64_MAX, "TLSv1.2|TLSv1.3", "Versions of TLS that clients may use."),
    STATIC("ssl.endpoint.identification.algorithm", STRING, "https", INT64_MIN,
        INT64_MAX, NULL,
        "Empty: brokers do not verify each other's host names. If peer.tls is "
        "set, they always do."),
    STATIC("ssl.engine.factory.class", CLASS, NULL, INT64_MIN, INT64_MAX, NULL,
        "Java classes cannot be loaded. The broker does not start if this is "
        "set."),
    STATIC("ssl.key.password", PASSWORD, NULL, INT64_MIN, INT64_MAX, NULL,
        "Password of the private key."),
    NO_OP("ssl.keymanager.algorithm", STRING, "SunX509", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: Java security providers cannot be loaded."),
    STATIC("ssl.keystore.certificate.chain", PASSWORD, NULL, INT64_MIN,
        INT64_MAX, NULL,
        "The certificate chain as PEM text, instead of a file."),
    STATIC("ssl.keystore.key", PASSWORD, NULL, INT64_MIN, INT64_MAX, NULL,
        "The private key as PEM text, instead of a file."),
    STATIC("ssl.keystore.location", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "File with the broker's certificate and private key, or a directory "
        "with tls.crt and tls.key. It is read again when it changes."),
    STATIC("ssl.keystore.password", PASSWORD, NULL, INT64_MIN, INT64_MAX, NULL,
        "Password of a JKS or PKCS12 keystore."),
    STATIC("ssl.keystore.type", STRING, "JKS", INT64_MIN, INT64_MAX, NULL,
        "PEM, PKCS12 or JKS. With JKS, the format is detected from the file."),
    STATIC("ssl.principal.mapping.rules", STRING, "DEFAULT", INT64_MIN,
        INT64_MAX, NULL,
        "Rules that map a certificate's subject to a user; the first match "
        "applies. A rule is RULE:PATTERN/REPLACEMENT/ with an optional L or "
        "U, or DEFAULT for the whole subject."),
    NO_OP("ssl.protocol", STRING, "TLSv1.3", true, INT64_MIN, INT64_MAX, NULL,
        "No effect: ssl.enabled.protocols selects the TLS versions."),
    NO_OP("ssl.provider", STRING, NULL, true, INT64_MIN, INT64_MAX, NULL,
        "No effect: Java security providers cannot be loaded."),
    NO_OP("ssl.secure.random.implementation", STRING, NULL, true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: Java security providers cannot be loaded."),
    STATIC("ssl.trustmanager.algorithm", STRING, "PKIX", INT64_MIN, INT64_MAX,
        NULL,
        "Only the truststore verifies certificates. The broker does not "
        "start with any algorithm but Java's own."),
    STATIC("ssl.truststore.certificates", PASSWORD, NULL, INT64_MIN, INT64_MAX,
        NULL,
        "Trusted CA certificates as PEM text, instead of a file."),
    STATIC("ssl.truststore.location", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "File with the trusted CA certificates, read again when it changes."),
    STATIC("ssl.truststore.password", PASSWORD, NULL, INT64_MIN, INT64_MAX,
        NULL, "Password of a JKS or PKCS12 truststore."),
    STATIC("ssl.truststore.type", STRING, "JKS", INT64_MIN, INT64_MAX, NULL,
        "As ssl.keystore.type."),
    STATIC("super.users", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "Users and roles that bypass ACLs, as in User:admin;Role:operators."),
    NO_OP("telemetry.max.bytes", INT, "1048576", true, INT64_MIN, INT32_MAX,
        NULL,
        "No effect: client telemetry (KIP-714) is not supported."),
    DYNAMIC("tier.adopt", STRING, "", INT64_MIN, INT64_MAX, NULL,
        "The generation of objects that the cluster is taking over. `flotilla "
        "tier adopt` sets it, and the controller clears it."),
    DYNAMIC("tier.adopt.discard", STRING, "", INT64_MIN, INT64_MAX, NULL,
        "An adopted generation whose objects are deleted if no partition uses "
        "them. `flotilla tier adopt --discard-unused` sets it."),
    STATIC("tier.cache.bytes", LONG, "67108864", 1048576, INT64_MAX, NULL,
        "Memory per shard for data that is read from the object store. Slow "
        "replays can use up to 64 times as much free disk space."),
    STATIC("tier.check.interval.ms", INT, "60000", 100, INT32_MAX, NULL,
        "How often the object store and the cluster's ownership of its "
        "objects are checked."),
    STATIC("tier.delete.delay.ms", LONG, "86400000", 0, 31536000000, NULL,
        "How long an object stays in the store after its records have "
        "expired or were deleted."),
    STATIC("tier.object.bytes", INT, "67108864", 1024, 268435456, NULL,
        "A tiered partition uploads an object when it has this many new "
        "bytes."),
    STATIC("tier.s3.access.key.id", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "Access key id for static credentials. If unset, AWS_ACCESS_KEY_ID "
        "is used."),
    STATIC("tier.s3.addressing", STRING, "auto", INT64_MIN, INT64_MAX,
        "auto|path|virtual",
        "Whether the bucket is named in the path or in the host name. `auto` "
        "uses the path if an endpoint is set."),
    STATIC("tier.s3.ca.file", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "PEM file with the CA certificates of the S3 endpoint. If unset, "
        "AWS_CA_BUNDLE or the system's certificates are used."),
    STATIC("tier.s3.credentials", STRING, "static", INT64_MIN, INT64_MAX,
        "static|file|web-identity|container|instance",
        "Source of the S3 credentials. Each source reads the standard AWS_* "
        "environment variables."),
    STATIC("tier.s3.endpoint", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "URL of an S3-compatible server. If unset, AWS_ENDPOINT_URL_S3, "
        "AWS_ENDPOINT_URL or Amazon S3 is used."),
    STATIC("tier.s3.region", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "Region of the bucket. If unset, AWS_REGION, AWS_DEFAULT_REGION or "
        "us-east-1 is used."),
    STATIC("tier.s3.secret.access.key", PASSWORD, NULL, INT64_MIN, INT64_MAX,
        NULL,
        "Secret key for static credentials. If unset, AWS_SECRET_ACCESS_KEY "
        "is used."),
    STATIC("tier.s3.sse", STRING, "none", INT64_MIN, INT64_MAX,
        "none|AES256|aws:kms|aws:kms:dsse",
        "The server-side encryption that each upload requests. With `none`, "
        "the bucket's default applies."),
    STATIC("tier.s3.sse.kms.key.id", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "Id or ARN of the KMS key for tier.s3.sse. If unset, the server "
        "chooses the key."),
    STATIC("tier.timeout.ms", INT, "30000", 10, INT32_MAX, NULL,
        "A request to the object store fails when it makes no progress for "
        "this long."),
    STATIC("tier.upload.interval.ms", INT, "900000", 10, INT32_MAX, NULL,
        "A tiered partition uploads a smaller object when its new records "
        "have waited this long."),
    STATIC("tier.url", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "Object store for tiered topics: s3://BUCKET/PREFIX, or "
        "file:///DIRECTORY on a file system that all brokers share."),
    DYNAMIC("topic.delete.grace.ms", LONG, "0", 0, 31536000000, NULL,
        "How long the data of a deleted topic is kept for `flotilla topic "
        "undelete`. It goes earlier if a disk runs low."),
    NO_OP("transaction.abort.timed.out.transaction.cleanup.interval.ms", INT,
        "10000", true, INT64_MIN, INT32_MAX, NULL,
        "No effect: a transaction is always aborted within a second of its "
        "timeout."),
    STATIC("transaction.max.timeout.ms", INT, "900000", 1, INT32_MAX, NULL,
        "Longest transaction timeout that a producer may request."),
    NO_OP("transaction.partition.verification.enable", BOOLEAN, "true", false,
        INT64_MIN, INT64_MAX, NULL,
        "No effect: the broker always verifies that a partition belongs to "
        "the transaction that writes to it."),
    NO_OP("transaction.remove.expired.transaction.cleanup.interval.ms", INT,
        "3600000", true, INT64_MIN, INT32_MAX, NULL,
        "No effect: expired transactional ids are removed within 10 minutes."),
    NO_OP("transaction.state.log.load.buffer.size", INT, "5242880", true,
        INT64_MIN, INT32_MAX, NULL,
        "No effect: a new coordinator reads its log in steps of 1 MiB."),
    NO_OP("transaction.state.log.min.isr", INT, "2", true, 1, INT32_MAX, NULL,
        "No effect: a majority of the replicas always stores each "
        "transaction state."),
    STATIC("transaction.state.log.num.partitions", INT, "50", 1, 10000, NULL,
        "Partitions of __transaction_state."),
    STATIC("transaction.state.log.replication.factor", SHORT, "3", 1, 9, NULL,
        "Replicas of __transaction_state."),
    STATIC("transaction.state.log.segment.bytes", INT, "104857600", 1,
        INT32_MAX, NULL, "Size of the segments of __transaction_state."),
    NO_OP("transaction.two.phase.commit.enable", BOOLEAN, "false", true,
        INT64_MIN, INT64_MAX, NULL,
        "No effect: two-phase commit (KIP-939) is not supported."),
    STATIC("transactional.id.expiration.ms", INT, "604800000", 1, INT32_MAX,
        NULL, "Time after which an unused transactional id expires."),
    NO_OP("unclean.leader.election.enable", BOOLEAN, "false", false, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: a replica that lacks acknowledged records is never "
        "elected automatically."),
    NO_OP("unstable.api.versions.enable", BOOLEAN, "false", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: there are no unstable API or feature versions to "
        "enable."),
    NO_OP("unstable.feature.versions.enable", BOOLEAN, "false", true, INT64_MIN,
        INT64_MAX, NULL,
        "No effect: there are no unstable API or feature versions to "
        "enable."),
    STATIC("wal.apart.adaptive", BOOLEAN, "true", INT64_MIN, INT64_MAX, NULL,
        "Bypass the write-ahead log only if the disk has a low latency or is "
        "short of bandwidth. If false, wal.apart.bytes alone decides."),
    STATIC("wal.apart.bytes", INT, "49152", 8192, INT32_MAX, NULL,
        "When a partition has at least this many bytes to write at once, they "
        "can bypass the write-ahead log and are written only to its segment. "
        "A third of it suffices while the disk is short of bandwidth."),
    STATIC("wal.bytes.max", LONG, "1073741824", 4194304, INT64_MAX, NULL,
        "Maximum total size of the write-ahead log, per shard."),
    STATIC("wal.file.bytes", LONG, "67108864", 1048576, INT64_MAX, NULL,
        "Size of one file of the write-ahead log."),
    STATIC("zookeeper.connect", STRING, NULL, INT64_MIN, INT64_MAX, NULL,
        "ZooKeeper is not used: brokers find each other through seeds. A "
        "broker "
        "with this key and no seeds warns that it is a cluster of its own."),
    NO_OP("zookeeper.connection.timeout.ms", INT, NULL, true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: ZooKeeper is not used. Brokers find each other through "
        "seeds."),
    NO_OP("zookeeper.session.timeout.ms", INT, "18000", true, INT64_MIN,
        INT32_MAX, NULL,
        "No effect: ZooKeeper is not used. Brokers find each other through "
        "seeds."),
};
/* clang-format on */
const int config_broker_table_size =
    (int)(sizeof config_broker_table / sizeof config_broker_table[0]);
