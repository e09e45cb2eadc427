#include "metadata/image/record.h"

#include "base/assert.h"
#include "base/codec/be.h"
#include "base/mem.h"
#include "metadata/limits.h"
#include "metadata/tier/tier_state.h"

bool topic_name_is_valid(const char *name, size_t size)
{
    if (size == 0 || size > TOPIC_NAME_MAX) {
        return false;
    }
    if (name[0] == '.' && (size == 1 || (size == 2 && name[1] == '.'))) {
        return false;
    }
    for (size_t i = 0; i < size; i++) {
        char c = name[i];
        bool fine = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
                    (c >= '0' && c <= '9') || c == '.' || c == '_' || c == '-';
        if (!fine) {
            return false;
        }
    }
    return true;
}

/* ---- writing ------------------------------------------------------------- */
/* A record that reading refuses would end every broker that applies it: so what
 * is asked of each there is asserted of it here, before it is in the log. */
void record_batch_begin(struct buffer *b)
{
    ASSERT(b->size == 0);
    codec_put_u8(b, RECORD_FORMAT);
}

void record_batch_add(struct buffer *b, const struct buffer *other)
{
    ASSERT(b->size > 0 && other->size > 0 && other->data[0] == RECORD_FORMAT);
    buffer_append(b, other->data + 1, other->size - 1);
}

/* Writes the type and room for the size; gives the place of the body. */
static size_t record_begin(struct buffer *b, enum record_type type)
{
    ASSERT(b->size > 0);
    codec_put_u8(b, (uint8_t)type);
    codec_put_u32(b, 0);
    return b->size;
}

static void record_end(struct buffer *b, size_t body)
{
    size_t size = b->size - body;
    ASSERT(size <= UINT32_MAX);
    put_u32(b->data + body - 4, (uint32_t)size);
}

void record_put_cluster(struct buffer *b, const struct uuid *cluster)
{
    size_t body = record_begin(b, RECORD_CLUSTER);
    codec_put_uuid(b, cluster);
    record_end(b, body);
}

void record_put_broker(struct buffer *b, const struct image_broker *broker)
{
    ASSERT(broker->host != NULL && broker->peer_address != NULL);
    ASSERT(broker->node >= 0 && broker->port >= 0 && broker->port <= 65535);
    size_t body = record_begin(b, RECORD_BROKER);
    codec_put_i32(b, broker->node);
    codec_put_uuid(b, &broker->directory);
    codec_put_text(b, broker->host);
    codec_put_i32(b, broker->port);
    codec_put_text(b, broker->peer_address);
    codec_put_text(b, broker->rack);
    codec_put_bool(b, broker->live);
    codec_put_u64(b, broker->epoch);
    record_end(b, body);
}

void record_put_broker_live(struct buffer *b, node_id node, uint64_t epoch,
                            bool live)
{
    size_t body = record_begin(b, RECORD_BROKER_LIVE);
    codec_put_i32(b, node);
    codec_put_u64(b, epoch);
    codec_put_bool(b, live);
    record_end(b, body);
}

void record_put_broker_listeners(struct buffer *b,
                                 const struct image_broker *broker)
{
    ASSERT(broker->listeners != NULL);
    size_t body = record_begin(b, RECORD_BROKER_LISTENERS);
    codec_put_i32(b, broker->node);
    codec_put_text(b, broker->listeners);
    record_end(b, body);
}

void record_put_broker_dirs(struct buffer *b, const struct image_broker *broker)
{
    size_t body = record_begin(b, RECORD_BROKER_DIRS);
    codec_put_i32(b, broker->node);
    codec_put_text(b, broker->dirs);
    record_end(b, body);
}

void record_put_broker_gone(struct buffer *b, node_id node, uint64_t epoch)
{
    size_t body = record_begin(b, RECORD_BROKER_GONE);
    codec_put_i32(b, node);
    codec_put_u64(b, epoch);
    record_end(b, body);
}

static void put_replicas(struct buffer *b, int n,
                         const struct group_replica *replicas)
{
    ASSERT(n >= 0 && n <= GROUP_REPLICAS_MAX);
    codec_put_u8(b, (uint8_t)n);
    for (int i = 0; i < n; i++) {
        ASSERT(replicas[i].id != 0);
        codec_put_u64(b, replicas[i].id);
        codec_put_i32(b, replicas[i].node);
    }
}

static void put_partitions(struct buffer *b, int32_t n,
                           const struct image_partition *partitions,
                           bool members)
{
    ASSERT(n > 0 && n <= LIMIT_TOPIC_PARTITIONS);
    codec_put_u32(b, (uint32_t)n);
    for (int32_t i = 0; i < n; i++) {
        const struct image_partition *p = &partitions[i];
        ASSERT(p->n_replicas > 0 && p->leader >= -1 && p->leader_epoch >= 0);
        put_replicas(b, p->n_replicas, p->replicas);
        codec_put_i32(b, p->leader);
        codec_put_i32(b, p->leader_epoch);
        if (members) {
            codec_put_i32(b, p->members_term);
            codec_put_u64(b, p->members_index);
        }
    }
}

/* Every broker, older ones too, finds the value in its one spelling. */
static void put_config(struct buffer *b, enum config_scope scope,
                       const char *name, const char *value)
{
    char *spelled = config_spell(scope, name, value);
    codec_put_text(b, name);
    codec_put_text(b, spelled);
    mem_free(spelled);
}

static bool any_moved(const struct image_topic *topic)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        if (topic->partitions[i].members_index > 0) {
            return true;
        }
    }
    return false;
}

void record_put_topic(struct buffer *b, const struct image_topic *topic)
{
    ASSERT(topic_name_is_valid(topic->name, strlen(topic->name)));
    ASSERT(!uuid_is_zero(&topic->id));
    ASSERT(topic->n_configs <= LIMIT_TOPIC_CONFIGS);
    bool members = topic->history != NULL || any_moved(topic);
    size_t body =
        record_begin(b, topic->history != NULL ? RECORD_TOPIC_WITH_HISTORY
                        : members              ? RECORD_TOPIC_MEMBERS
                                               : RECORD_TOPIC);
    codec_put_uuid(b, &topic->id);
    codec_put_text(b, topic->name);
    codec_put_bool(b, topic->internal);
    put_partitions(b, topic->n_partitions, topic->partitions, members);
    codec_put_u32(b, (uint32_t)topic->n_configs);
    for (int i = 0; i < topic->n_configs; i++) {
        put_config(b, CONFIG_TOPIC, topic->configs[i].name,
                   topic->configs[i].value);
    }
    if (topic->history != NULL) {
        topic_history_put(b, topic->history);
    }
    record_end(b, body);
    if (topic->mirror.state != MIRROR_NONE) {
        record_put_mirror(b, &topic->id, &topic->mirror);
    }
    if (topic->tier_sources.n > 0) {
        const struct tier_record record = {.kind = TIER_RECORD_SOURCES,
                                           .u.lineage = tier_lineage_of(topic)};
        record_put_tier(b, &record);
    }
    if (topic->tier_version != 0) {
        const struct tier_record record = {
            .kind = TIER_RECORD_TOPIC,
            .u.topic = {topic->id, topic->tiered, topic->tier_version}};
        record_put_tier(b, &record);
    }
}

void record_put_topic_deleted(struct buffer *b, const struct uuid *id)
{
    size_t body = record_begin(b, RECORD_TOPIC_DELETED);
    codec_put_uuid(b, id);
    record_end(b, body);
}

void record_put_topic_history(struct buffer *b, const struct uuid *id,
                              const char *name,
                              const struct topic_history *history)
{
    ASSERT(topic_name_is_valid(name, strlen(name)));
    size_t body = record_begin(b, RECORD_TOPIC_HISTORY);
    codec_put_uuid(b, id);
    codec_put_text(b, name);
    topic_history_put(b, history);
    record_end(b, body);
}

void record_put_topic_renamed(struct buffer *b, const struct image_topic *topic,
                              const char *name, int64_t now_ms)
{
    const struct topic_history history = topic_history_next(topic, now_ms, 0);
    record_put_topic_history(b, &topic->id, name, &history);
}

void record_put_partitions(struct buffer *b, const struct uuid *id,
                           int32_t first, int32_t n,
                           const struct image_partition *partitions)
{
    ASSERT(first > 0);
    size_t body = record_begin(b, RECORD_PARTITIONS);
    codec_put_uuid(b, id);
    codec_put_i32(b, first);
    put_partitions(b, n, partitions, false);
    record_end(b, body);
}

void record_put_topic_config(struct buffer *b, const struct uuid *id,
                             const char *name, const char *value)
{
    size_t body = record_begin(b, RECORD_TOPIC_CONFIG);
    codec_put_uuid(b, id);
    put_config(b, CONFIG_TOPIC, name, value);
    record_end(b, body);
}

void record_put_broker_config(struct buffer *b, node_id node, const char *name,
                              const char *value)
{
    ASSERT(node >= -1);
    size_t body = record_begin(b, RECORD_BROKER_CONFIG);
    codec_put_i32(b, node);
    put_config(b, CONFIG_BROKER, name, value);
    record_end(b, body);
}

void record_put_config(struct buffer *b, enum config_scope scope,
                       const char *resource, const char *name,
                       const char *value)
{
    ASSERT(scope >= CONFIG_GROUP && resource != NULL);
    bool user = scope == CONFIG_USER;
    size_t body = record_begin(b, user ? RECORD_CREDENTIAL : RECORD_CONFIG);
    if (!user) {
        codec_put_u8(b, (uint8_t)scope);
    }
    codec_put_text(b, resource);
    put_config(b, scope, name, value);
    record_end(b, body);
}

void record_put_acl(struct buffer *b, const struct acl *acl, bool there)
{
    ASSERT(acl_is_whole(acl));
    size_t body = record_begin(b, RECORD_ACL);
    codec_put_bool(b, there);
    codec_put_u8(b, acl->resource);
    codec_put_u8(b, acl->pattern);
    codec_put_u8(b, acl->operation);
    codec_put_u8(b, acl->permission);
    codec_put_text(b, acl->name);
    codec_put_text(b, acl->principal);
    codec_put_text(b, acl->host);
    record_end(b, body);
}

void record_put_audit(struct buffer *b, uint64_t index, int64_t at_ms,
                      const struct audit_texts *texts)
{
    size_t body = record_begin(b, RECORD_AUDIT);
    codec_put_u64(b, index);
    codec_put_u64(b, (uint64_t)at_ms);
    codec_put_text(b, texts->user);
    codec_put_text(b, texts->address);
    codec_put_text(b, texts->action);
    codec_put_text(b, texts->resource);
    codec_put_text(b, texts->detail);
    record_end(b, body);
}

void record_put_token(struct buffer *b, const struct token *token)
{
    size_t body = record_begin(b, RECORD_TOKEN);
    token_put(b, token);
    record_end(b, body);
}

void record_put_token_gone(struct buffer *b, const char *id)
{
    size_t body = record_begin(b, RECORD_TOKEN_GONE);
    codec_put_text(b, id);
    record_end(b, body);
}

void record_put_leader(struct buffer *b, const struct uuid *topic,
                       int32_t partition, node_id leader, int32_t epoch)
{
    ASSERT(partition >= 0 && leader >= -1 && epoch >= 0);
    size_t body = record_begin(b, RECORD_LEADER);
    codec_put_uuid(b, topic);
    codec_put_i32(b, partition);
    codec_put_i32(b, leader);
    codec_put_i32(b, epoch);
    record_end(b, body);
}

void record_put_feature(struct buffer *b, const char *name, uint16_t version,
                        uint64_t epoch)
{
    size_t body = record_begin(b, RECORD_FEATURE);
    codec_put_text(b, name);
    codec_put_u16(b, version);
    codec_put_u64(b, epoch);
    record_end(b, body);
}

static void put_partition_id(struct buffer *b, const struct partition_id *id)
{
    codec_put_uuid(b, &id->topic);
    codec_put_i32(b, id->partition);
}

void record_put_move(struct buffer *b, const struct image_move *move)
{
    ASSERT(move->n_target > 0 && move->n_origin > 0);
    size_t body =
        record_begin(b, move->alone == 0 ? RECORD_MOVE : RECORD_ALONE);
    put_partition_id(b, &move->id);
    codec_put_u64(b, move->since);
    put_replicas(b, move->n_target, move->target);
    put_replicas(b, move->n_origin, move->origin);
    put_replicas(b, move->n_given, move->given);
    if (move->alone != 0) {
        codec_put_u64(b, move->alone);
        codec_put_i32(b, move->alone_term);
    }
    record_end(b, body);
}

void record_put_members(struct buffer *b, const struct partition_id *id,
                        const struct image_partition *partition)
{
    ASSERT(partition->members_index > 0 && partition->members_term >= 0);
    size_t body = record_begin(b, RECORD_MEMBERS);
    put_partition_id(b, id);
    codec_put_i32(b, partition->members_term);
    codec_put_u64(b, partition->members_index);
    put_replicas(b, partition->n_replicas, partition->replicas);
    record_end(b, body);
}

static void put_joined(struct buffer *b, enum record_type type,
                       const struct image_joined *joined)
{
    ASSERT(joined->node >= 0 && joined->replica != 0);
    size_t body = record_begin(b, type);
    codec_put_i32(b, joined->node);
    codec_put_uuid(b, &joined->directory);
    codec_put_u64(b, joined->replica);
    codec_put_text(b, joined->address);
    record_end(b, body);
}

void record_put_joined(struct buffer *b, const struct image_joined *joined)
{
    put_joined(b, RECORD_JOINED, joined);
}

void record_put_replaced(struct buffer *b, const struct image_joined *joined)
{
    put_joined(b, RECORD_REPLACED, joined);
}

void record_put_counters(struct buffer *b, uint64_t next_replica,
                         uint64_t next_producer)
{
    ASSERT(next_producer <= INT64_MAX);
    size_t body = record_begin(b, RECORD_COUNTERS);
    codec_put_u64(b, next_replica);
    codec_put_u64(b, next_producer);
    record_end(b, body);
}

void record_put_request(struct buffer *b, const struct uuid *id, uint64_t index,
                        const void *answer, uint32_t size)
{
    ASSERT(size <= LIMIT_METADATA_ANSWER);
    size_t body = record_begin(b, RECORD_REQUEST);
    codec_put_uuid(b, id);
    codec_put_u64(b, index);
    codec_put_blob(b, answer, size);
    record_end(b, body);
}

void record_put_link(struct buffer *b, const struct image_link *link)
{
    size_t body = record_begin(b, RECORD_LINK);
    image_link_put(b, link);
    record_end(b, body);
}

void record_put_link_gone(struct buffer *b, const struct uuid *id)
{
    size_t body = record_begin(b, RECORD_LINK_GONE);
    codec_put_uuid(b, id);
    record_end(b, body);
}

void record_put_mirror(struct buffer *b, const struct uuid *topic,
                       const struct image_mirror *mirror)
{
    size_t body = record_begin(b, RECORD_MIRROR);
    codec_put_uuid(b, topic);
    image_mirror_put(b, mirror);
    record_end(b, body);
}

void record_put_producer_ranges(struct buffer *b, struct producer_ranges ranges)
{
    size_t body = record_begin(b, RECORD_PRODUCER_RANGES);
    codec_put_u64(b, (uint64_t)ranges.low_end);
    codec_put_u64(b, (uint64_t)ranges.high_start);
    record_end(b, body);
}

void record_put_era_end(struct buffer *b, replica_id next)
{
    ASSERT(next > 0);
    size_t body = record_begin(b, RECORD_ERA_END);
    codec_put_u64(b, next);
    record_end(b, body);
}

void record_put_registry(struct buffer *b,
                         const struct registry_ownership *registry)
{
    size_t body = record_begin(b, RECORD_REGISTRY);
    codec_put_uuid(b, &registry->topic);
    codec_put_uuid(b, &registry->lineage);
    record_end(b, body);
}

void record_put_topic_uses(struct buffer *b, struct topic_uses uses,
                           const struct topic_use_bound *bounds, size_t n)
{
    ASSERT(n <= TOPIC_USES_MAX);
    size_t body = record_begin(b, RECORD_TOPIC_USES);
    codec_put_u64(b, (uint64_t)uses.since_ms);
    codec_put_u64(b, (uint64_t)uses.written_ms);
    codec_put_u32(b, (uint32_t)n);
    for (size_t i = 0; i < n; i++) {
        codec_put_uuid(b, &bounds[i].topic);
        codec_put_u64(b, (uint64_t)bounds[i].until_ms);
    }
    record_end(b, body);
}

void record_put_tier(struct buffer *b, const struct tier_record *record)
{
    size_t body = record_begin(b, RECORD_TIER);
    tier_record_put(b, record);
    record_end(b, body);
}

void record_put_topic_tiered(struct buffer *b, const struct uuid *id,
                             bool tiered)
{
    const struct tier_record record = {
        .kind = TIER_RECORD_TOPIC, .u.topic = {.id = *id, .tiered = tiered}};
    record_put_tier(b, &record);
}

void record_put_dump_begin(struct buffer *b)
{
    record_end(b, record_begin(b, RECORD_DUMP_BEGIN));
}

void record_put_dump_end(struct buffer *b)
{
    record_end(b, record_begin(b, RECORD_DUMP_END));
}

/* ---- reading ------------------------------------------------------------- */
enum err record_batch_open(struct reader *r, const uint8_t *batch, size_t size)
{
    *r = codec_reader(batch, size);
    return codec_get_u8(r) == RECORD_FORMAT && codec_ok(r) ? ERR_OK
                                                           : ERR_CORRUPT;
}

static void get_broker(struct reader *r, struct record *out)
{
    out->u.broker.node = codec_get_i32(r);
    out->u.broker.directory = codec_get_uuid(r);
    out->u.broker.host = codec_get_text(r);
    out->u.broker.port = codec_get_i32(r);
    out->u.broker.peer_address = codec_get_text(r);
    out->u.broker.rack = codec_get_text_or_null(r);
    out->u.broker.live = codec_get_bool(r);
    out->u.broker.epoch = codec_get_u64(r);
    if (out->u.broker.node < 0 || out->u.broker.port < 0 ||
        out->u.broker.port > 65535) {
        r->bad = true;
    }
}

/* Each broker and each id once; how many. */
static int get_replicas(struct reader *r, int least,
                        struct group_replica out[GROUP_REPLICAS_MAX])
{
    int n = codec_get_u8(r);
    if (n < least || n > GROUP_REPLICAS_MAX) {
        r->bad = true;
        return 0;
    }
    for (int i = 0; i < n; i++) {
        out[i].id = codec_get_u64(r);
        out[i].node = codec_get_i32(r);
        if (out[i].id == 0 || out[i].node < 0) {
            r->bad = true;
        }
        for (int k = 0; k < i; k++) {
            if (out[k].node == out[i].node || out[k].id == out[i].id) {
                r->bad = true;
            }
        }
    }
    return n;
}

static void get_partition(struct reader *r, struct image_partition *p,
                          bool members)
{
    memset(p, 0, sizeof *p);
    p->n_replicas = get_replicas(r, 1, p->replicas);
    p->leader = codec_get_i32(r);
    p->leader_epoch = codec_get_i32(r);
    if (members) {
        p->members_term = codec_get_i32(r);
        p->members_index = codec_get_u64(r);
    }
    if (p->leader < -1 || p->leader_epoch < 0 || p->members_term < 0) {
        r->bad = true;
    }
}

/* Least bytes of a partition: one replica, leader and epoch. */
#define PARTITION_BYTES_MIN 21

static void get_partitions(struct reader *r, struct record *out)
{
    uint32_t n =
        codec_get_count(r, PARTITION_BYTES_MIN, LIMIT_TOPIC_PARTITIONS);
    if (n == 0) {
        r->bad = true;
        return;
    }
    out->u.topic.partitions = mem_zalloc(n * sizeof *out->u.topic.partitions);
    out->u.topic.n_partitions = (int32_t)n;
    for (uint32_t i = 0; i < n && !r->bad; i++) {
        get_partition(r, &out->u.topic.partitions[i],
                      out->type == RECORD_TOPIC_MEMBERS ||
                          out->type == RECORD_TOPIC_WITH_HISTORY);
    }
}

static void get_configs(struct reader *r, struct record *out)
{
    uint32_t n = codec_get_count(r, 4, LIMIT_TOPIC_CONFIGS);
    if (n == 0) {
        return;
    }
    out->u.topic.configs = mem_zalloc(n * sizeof *out->u.topic.configs);
    out->u.topic.n_configs = (int)n;
    for (uint32_t i = 0; i < n && !r->bad; i++) {
        out->u.topic.configs[i].name = codec_get_text(r);
        out->u.topic.configs[i].value = codec_get_text(r);
    }
}

static void get_topic(struct reader *r, struct record *out)
{
    out->u.topic.id = codec_get_uuid(r);
    out->u.topic.name = codec_get_text(r);
    out->u.topic.internal = codec_get_bool(r);
    if (r->bad || uuid_is_zero(&out->u.topic.id) ||
        !topic_name_is_valid(out->u.topic.name.s, out->u.topic.name.size)) {
        r->bad = true;
        return;
    }
    get_partitions(r, out);
    get_configs(r, out);
}

static void get_topic_history(struct reader *r, struct record *out)
{
    struct record_topic *t = &out->u.topic;
    if (out->type == RECORD_TOPIC_WITH_HISTORY) {
        get_topic(r, out);
    } else {
        t->id = codec_get_uuid(r);
        t->name = codec_get_text(r);
        r->bad = r->bad || !topic_name_is_valid(t->name.s, t->name.size);
    }
    t->history = topic_history_get(r);
}

static void get_leader(struct reader *r, struct record *out)
{
    out->u.leader.topic = codec_get_uuid(r);
    out->u.leader.partition = codec_get_i32(r);
    out->u.leader.leader = codec_get_i32(r);
    out->u.leader.epoch = codec_get_i32(r);
    if (out->u.leader.partition < 0 || out->u.leader.leader < -1 ||
        out->u.leader.epoch < 0) {
        r->bad = true;
    }
}

static struct partition_id get_partition_id(struct reader *r)
{
    struct partition_id id = {.topic = codec_get_uuid(r)};
    id.partition = codec_get_i32(r);
    r->bad = r->bad || id.partition < 0;
    return id;
}

static void get_members(struct reader *r, struct record *out)
{
    out->u.members.id = get_partition_id(r);
    out->u.members.term = codec_get_i32(r);
    out->u.members.index = codec_get_u64(r);
    out->u.members.n = get_replicas(r, 1, out->u.members.replicas);
    r->bad = r->bad || out->u.members.term < 0 || out->u.members.index == 0;
}

static void get_config(struct reader *r, struct record *out)
{
    bool user = out->type == RECORD_CREDENTIAL;
    uint8_t scope = user ? CONFIG_USER : codec_get_u8(r);
    out->u.config.scope = (enum config_scope)scope;
    out->u.config.resource = codec_get_text(r);
    out->u.config.name = codec_get_text(r);
    out->u.config.value = codec_get_text_or_null(r);
    if (!user && scope != CONFIG_GROUP && scope != CONFIG_CLIENT) {
        r->bad = true;
    }
}

static void get_acl(struct reader *r, struct record *out)
{
    out->u.acl.there = codec_get_bool(r);
    out->u.acl.resource = codec_get_u8(r);
    out->u.acl.pattern = codec_get_u8(r);
    out->u.acl.operation = codec_get_u8(r);
    out->u.acl.permission = codec_get_u8(r);
    out->u.acl.name = codec_get_text(r);
    out->u.acl.principal = codec_get_text(r);
    out->u.acl.host = codec_get_text(r);
    const struct acl kind = {.resource = out->u.acl.resource,
                             .pattern = out->u.acl.pattern,
                             .operation = out->u.acl.operation,
                             .permission = out->u.acl.permission};
    r->bad = r->bad || !acl_is_whole(&kind);
}

static void get_audit(struct reader *r, struct record *out)
{
    out->u.audit.index = codec_get_u64(r);
    out->u.audit.at_ms = (int64_t)codec_get_u64(r);
    out->u.audit.user = codec_get_text_or_null(r);
    out->u.audit.address = codec_get_text_or_null(r);
    out->u.audit.action = codec_get_text(r);
    out->u.audit.resource = codec_get_text(r);
    out->u.audit.detail = codec_get_text(r);
}

static void get_link_record(struct reader *r, struct record *out)
{
    if (out->type == RECORD_LINK) {
        image_link_get(r, &out->u.link);
    } else if (out->type == RECORD_LINK_GONE) {
        out->u.link.id = codec_get_uuid(r);
    } else if (out->type == RECORD_MIRROR) {
        out->u.mirror.topic = codec_get_uuid(r);
        out->u.mirror.mirror = image_mirror_get(r);
    } else {
        out->u.producers.low_end = (int64_t)codec_get_u64(r);
        out->u.producers.high_start = (int64_t)codec_get_u64(r);
    }
}

/* Times are limited, so that adding a period cannot overflow. */
static int64_t get_use_time(struct reader *r)
{
    uint64_t ms = codec_get_u64(r);
    r->bad = r->bad || ms > INT64_MAX / 2;
    return (int64_t)ms;
}

static void get_uses(struct reader *r, struct record_uses *out)
{
    out->uses.since_ms = get_use_time(r);
    out->uses.written_ms = get_use_time(r);
    out->n = codec_get_count(r, sizeof(struct uuid) + 8, TOPIC_USES_MAX);
    out->bounds = mem_zalloc((out->n + 1) * sizeof *out->bounds);
    for (uint32_t i = 0; i < out->n; i++) {
        out->bounds[i].topic = codec_get_uuid(r);
        out->bounds[i].until_ms = get_use_time(r);
    }
}

static void get_body(struct reader *r, struct record *out)
{
    switch (out->type) {
        case RECORD_CLUSTER:
            out->u.cluster = codec_get_uuid(r);
            break;
        case RECORD_BROKER:
            get_broker(r, out);
            break;
        case RECORD_BROKER_LIVE:
            out->u.broker.node = codec_get_i32(r);
            out->u.broker.epoch = codec_get_u64(r);
            out->u.broker.live = codec_get_bool(r);
            break;
        case RECORD_BROKER_LISTENERS:
        case RECORD_BROKER_DIRS:
            out->u.listeners.node = codec_get_i32(r);
            out->u.listeners.listeners = codec_get_text(r);
            break;
        case RECORD_BROKER_GONE:
            out->u.broker.node = codec_get_i32(r);
            out->u.broker.epoch = codec_get_u64(r);
            break;
        case RECORD_TOPIC:
        case RECORD_TOPIC_MEMBERS:
            get_topic(r, out);
            break;
        case RECORD_TOPIC_HISTORY:
        case RECORD_TOPIC_WITH_HISTORY:
            get_topic_history(r, out);
            break;
        case RECORD_TOPIC_DELETED:
            out->u.topic.id = codec_get_uuid(r);
            break;
        case RECORD_PARTITIONS:
            out->u.topic.id = codec_get_uuid(r);
            out->u.topic.first = codec_get_i32(r);
            r->bad = r->bad || out->u.topic.first < 0;
            get_partitions(r, out);
            break;
        case RECORD_TOPIC_CONFIG:
            out->u.config.topic = codec_get_uuid(r);
            out->u.config.name = codec_get_text(r);
            out->u.config.value = codec_get_text_or_null(r);
            break;
        case RECORD_BROKER_CONFIG:
            out->u.config.node = codec_get_i32(r);
            r->bad = r->bad || out->u.config.node < -1;
            out->u.config.name = codec_get_text(r);
            out->u.config.value = codec_get_text_or_null(r);
            break;
        case RECORD_CONFIG:
        case RECORD_CREDENTIAL:
            get_config(r, out);
            break;
        case RECORD_ACL:
            get_acl(r, out);
            break;
        case RECORD_AUDIT:
            get_audit(r, out);
            break;
        case RECORD_TOKEN:
            token_get(r, &out->u.token);
            break;
        case RECORD_TOKEN_GONE:
            out->u.token.id = text_copy(codec_get_text(r));
            break;
        case RECORD_LEADER:
            get_leader(r, out);
            break;
        case RECORD_COUNTERS:
            out->u.counters.next_replica = codec_get_u64(r);
            out->u.counters.next_producer = codec_get_u64(r);
            r->bad = r->bad || out->u.counters.next_producer > INT64_MAX;
            break;
        case RECORD_REQUEST:
            out->u.request.id = codec_get_uuid(r);
            out->u.request.index = codec_get_u64(r);
            out->u.request.answer = codec_get_blob(r, &out->u.request.size);
            r->bad = r->bad || out->u.request.size > LIMIT_METADATA_ANSWER;
            break;
        case RECORD_FEATURE:
            out->u.feature.name = codec_get_text(r);
            out->u.feature.version = codec_get_u16(r);
            out->u.feature.epoch = codec_get_u64(r);
            break;
        case RECORD_MOVE:
        case RECORD_ALONE:
            out->u.move.id = get_partition_id(r);
            out->u.move.since = codec_get_u64(r);
            out->u.move.n_target = get_replicas(r, 1, out->u.move.target);
            out->u.move.n_origin = get_replicas(r, 1, out->u.move.origin);
            out->u.move.n_given = get_replicas(r, 0, out->u.move.given);
            if (out->type == RECORD_ALONE) {
                out->u.move.alone = codec_get_u64(r);
                out->u.move.alone_term = codec_get_i32(r);
                r->bad = r->bad || out->u.move.alone == 0;
            }
            break;
        case RECORD_MEMBERS:
            get_members(r, out);
            break;
        case RECORD_JOINED:
        case RECORD_REPLACED:
            out->u.joined.node = codec_get_i32(r);
            out->u.joined.directory = codec_get_uuid(r);
            out->u.joined.replica = codec_get_u64(r);
            out->u.joined.address = codec_get_text(r);
            r->bad =
                r->bad || out->u.joined.node < 0 || out->u.joined.replica == 0;
            break;
        case RECORD_LINK:
        case RECORD_LINK_GONE:
        case RECORD_MIRROR:
        case RECORD_PRODUCER_RANGES:
            get_link_record(r, out);
            break;
        case RECORD_REGISTRY:
            out->u.registry.topic = codec_get_uuid(r);
            out->u.registry.lineage = codec_get_uuid(r);
            break;
        case RECORD_TOPIC_USES:
            get_uses(r, &out->u.uses);
            break;
        case RECORD_ERA_END:
            out->u.era_end = codec_get_u64(r);
            break;
        case RECORD_TIER:
            out->u.tier = tier_record_get(r);
            break;
        case RECORD_DUMP_BEGIN:
        case RECORD_DUMP_END:
            break;
        default:
            r->bad = true;
            break;
    }
}

unsigned record_level(enum record_type type)
{
    return type >= RECORD_ERA_END       ? LEVEL_REPLICA_ERAS
           : type >= RECORD_TOPIC_USES  ? LEVEL_TOPIC_USES
           : type >= RECORD_REGISTRY    ? LEVEL_SCHEMAS
           : type >= RECORD_TIER        ? LEVEL_RECOVERY
           : type >= RECORD_LINK        ? LEVEL_LINKS
           : type >= RECORD_BROKER_DIRS ? LEVEL_DIRECTORIES
           : type >= RECORD_AUDIT       ? LEVEL_AUDIT
           : type >= RECORD_ACL         ? LEVEL_ACLS
           : type >= RECORD_REPLACED    ? LEVEL_DISKS
           : type >= RECORD_CREDENTIAL  ? LEVEL_SECURITY
           : type >= RECORD_MOVE        ? LEVEL_MEMBERS
           : type >= RECORD_FEATURE     ? LEVEL_FEATURES
                                        : LEVEL_NONE;
}

enum err record_next(struct reader *r, struct record *out)
{
    memset(out, 0, sizeof *out);
    uint8_t type = codec_get_u8(r);
    uint32_t size = codec_get_u32(r);
    const uint8_t *body = codec_take(r, size);
    if (body == NULL) {
        return ERR_CORRUPT;
    }
    if (type > RECORD_ERA_END) {
        r->bad = true;
        return ERR_UNSUPPORTED;
    }
    out->type = (enum record_type)type;
    struct reader in = codec_reader(body, size);
    get_body(&in, out);
    if (!codec_done(&in)) {
        record_free(out);
        r->bad = true;
        return ERR_CORRUPT;
    }
    return ERR_OK;
}

void record_free(struct record *record)
{
    if (record->type == RECORD_TOPIC_USES) {
        mem_free(record->u.uses.bounds);
        record->u.uses.bounds = NULL;
    }
    if (record->type == RECORD_TOPIC || record->type == RECORD_TOPIC_MEMBERS ||
        record->type == RECORD_PARTITIONS ||
        record->type == RECORD_TOPIC_HISTORY ||
        record->type == RECORD_TOPIC_WITH_HISTORY) {
        mem_free(record->u.topic.history);
        record->u.topic.history = NULL;
        mem_free(record->u.topic.partitions);
        mem_free(record->u.topic.configs);
        record->u.topic.partitions = NULL;
        record->u.topic.configs = NULL;
    } else if (record->type == RECORD_TOKEN ||
               record->type == RECORD_TOKEN_GONE) {
        token_clear(&record->u.token);
    } else if (record->type == RECORD_LINK) {
        image_link_clear(&record->u.link);
    } else if (record->type == RECORD_TIER) {
        mem_free(record->u.tier);
        record->u.tier = NULL;
    }
}
