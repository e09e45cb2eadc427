/* A topic's settings as its partitions use them here. */
#include <stdlib.h>
#include <string.h>

#include "broker/limits.h"
#include "broker/memory.h"
#include "metadata/image/config_effective.h"
#include "metadata/image/topic_history.h"
#include "metadata/tier/tier_state.h"
#include "base/assert.h"
#include "base/limits.h"
#include "broker/broker_impl.h"

static const char *effective(struct broker_shard *s,
                             const struct image_topic *topic, const char *name)
{
    int source = 0;
    const struct config_key *key = config_key_find(CONFIG_TOPIC, name);
    ASSERT(key != NULL);
    return config_topic_effective(s->image, topic,
                                  broker_current_config(s->broker),
                                  broker_node(s->broker), key, &source);
}

static bool is_set(struct broker_shard *s, const struct image_topic *topic,
                   const char *name)
{
    const char *v = effective(s, topic, name);
    return v != NULL && v[0] != '\0';
}

static int64_t effective_int(struct broker_shard *s,
                             const struct image_topic *topic, const char *name)
{
    const char *v = effective(s, topic, name);
    return v == NULL ? -1 : strtoll(v, NULL, 10);
}

static double effective_double(struct broker_shard *s,
                               const struct image_topic *topic,
                               const char *name)
{
    const char *v = effective(s, topic, name);
    return v == NULL ? 0 : strtod(v, NULL);
}

static int32_t effective_i32(struct broker_shard *s,
                             const struct image_topic *topic, const char *name)
{
    int64_t v = effective_int(s, topic, name);
    return v > INT32_MAX ? INT32_MAX : v < -1 ? -1 : (int32_t)v;
}

/* What batches are stored in, if the topic says more than "producer". */
static void set_codec(struct broker_shard *s, const struct image_topic *t,
                      struct partition_config *c)
{
    static const char *const levels[] = {
        [CODEC_GZIP] = "compression.gzip.level",
        [CODEC_LZ4] = "compression.lz4.level",
        [CODEC_ZSTD] = "compression.zstd.level",
    };
    const char *name = effective(s, t, "compression.type");
    if (name == NULL || t->internal) {
        return;
    }
    for (int codec = CODEC_NONE; codec <= CODEC_ZSTD; codec++) {
        if (strcmp(name, codec == CODEC_NONE ? "uncompressed"
                                             : compress_name(codec)) == 0) {
            c->packs = true;
            c->codec = (enum batch_codec)codec;
            if (levels[codec] != NULL) {
                c->codec_level = (int)effective_int(s, t, levels[codec]);
            }
        }
    }
}

/* More producer ids than a cluster issues before idle ones expire. */
#define FUTURE_PRODUCER_IDS ((int64_t)1 << 32)

/* After a promotion nothing is missing, so a producer that moves here keeps its
 * sequence, unless this cluster can issue the same id. */
static struct mirror_config mirror_config_of(const struct image *image,
                                             enum mirror_state state)
{
    struct mirror_config c = {.version = image_version(image).v,
                              .forget = PRODUCER_IDS_ALL};
    if (mirror_is_read_only(state)) {
        c.goal = MIRROR_GOAL_COPY;
    } else if (mirror_is_released(state)) {
        c.goal = MIRROR_GOAL_END;
    }
    if (state == MIRROR_PROMOTING || state == MIRROR_PROMOTED) {
        struct producer_ranges own = image_producer_ranges(image);
        c.forget = (struct producer_ids){
            own.low_end, own.high_start,
            image_next_producer_id(image) + FUTURE_PRODUCER_IDS};
    }
    return c;
}

static void set_tier(struct broker_shard *s, const struct image_topic *t,
                     struct partition_config *c)
{
    const struct tier_generation *generation = image_tier_generation(s->image);
    const struct identity *own = &s->broker->identity;
    c->tier = (struct tier_config){
        .enabled = t->tiered,
        .frozen =
            strcmp(effective(s, t, "remote.log.copy.disable"), "true") == 0,
        .version = t->tier_version,
        .local_retention_ms = effective_int(s, t, "local.retention.ms"),
        .local_retention_bytes = effective_int(s, t, "local.retention.bytes")};
    /* A fork starts on the metadata of its original. */
    if (generation != NULL &&
        (own->state != IDENTITY_FORMED ||
         uuid_equal(&generation->cluster, &own->cluster))) {
        c->tier.cluster = generation->cluster;
        c->tier.generation = generation->id;
    }
    ASSERT(!(c->cleanup_compact && t->tiered));
}

static uint64_t compaction_bytes(const struct broker_shard *s)
{
    uint32_t small = s->broker->options.small_limits.compaction_bytes;
    if (small > 0) {
        return small;
    }
    return memory_compaction(config_broker_effective_int(
        s->image, broker_current_config(s->broker), broker_node(s->broker),
        "log.cleaner.dedupe.buffer.size"));
}

struct partition_config shard_topic_settings(struct broker_shard *s,
                                             const struct image_topic *t)
{
    const char *policy = effective(s, t, "cleanup.policy");
    const char *stamp = effective(s, t, "message.timestamp.type");
    const char *letters =
        effective(s, t, "errors.deadletterqueue.group.enable");
    const char *conditions = effective(s, t, "append.conditions");
    struct partition_config c = {
        .conditions = strcmp(conditions, "required") == 0 ? CONDITIONS_REQUIRED
                      : strcmp(conditions, "optional") == 0
                          ? CONDITIONS_OPTIONAL
                          : CONDITIONS_OFF,
        .cleanup_delete = policy != NULL && strstr(policy, "delete") != NULL,
        .cleanup_compact = policy != NULL && strstr(policy, "compact") != NULL,
        .retention_ms = effective_int(s, t, "retention.ms"),
        .retention_bytes = effective_int(s, t, "retention.bytes"),
        .segment_bytes = effective_i32(s, t, "segment.bytes"),
        .segment_ms = effective_int(s, t, "segment.ms"),
        .segment_jitter_ms = effective_int(s, t, "segment.jitter.ms"),
        .max_message_bytes = effective_i32(s, t, "max.message.bytes"),
        .timestamp_type = stamp != NULL && strcmp(stamp, "LogAppendTime") == 0
                              ? TIMESTAMP_APPEND
                              : TIMESTAMP_CREATE,
        .timestamp_before_max_ms =
            effective_int(s, t, "message.timestamp.before.max.ms"),
        .timestamp_after_max_ms =
            effective_int(s, t, "message.timestamp.after.max.ms"),
        .min_insync_replicas = effective_i32(s, t, "min.insync.replicas"),
        .producer_id_expiration_ms = config_broker_effective_int(
            s->image, broker_current_config(s->broker), broker_node(s->broker),
            "producer.id.expiration.ms"),
        .compaction_off =
            !broker_config_bool(s->broker->config, "log.cleaner.enable"),
        .compaction_bytes = compaction_bytes(s),
        .min_cleanable_dirty_ratio =
            effective_double(s, t, "min.cleanable.dirty.ratio"),
        .delete_retention_ms = effective_int(s, t, "delete.retention.ms"),
        .keeps_markers = !t->internal,
        .min_compaction_lag_ms = effective_int(s, t, "min.compaction.lag.ms"),
        .max_compaction_lag_ms = effective_int(s, t, "max.compaction.lag.ms"),
        .throttled = is_set(s, t, "leader.replication.throttled.replicas") ||
                     is_set(s, t, "follower.replication.throttled.replicas"),
        .takes_dead_letters = letters != NULL && strcmp(letters, "true") == 0,
        .deleted = topic_is_deleted(t),
        .mirror = mirror_config_of(s->image, t->mirror.state),
    };
    if ((strcmp(t->name, OFFSETS_TOPIC) == 0 ||
         strcmp(t->name, TRANSACTIONS_TOPIC) == 0) &&
        c.segment_bytes > LIMIT_OFFSETS_SEGMENT) {
        c.segment_bytes = LIMIT_OFFSETS_SEGMENT;
    }
    if (c.max_message_bytes > (int32_t)LIMIT_ENTRY_BYTES) {
        c.max_message_bytes = (int32_t)LIMIT_ENTRY_BYTES;
    }
    set_codec(s, t, &c);
    set_tier(s, t, &c);
    return c;
}
