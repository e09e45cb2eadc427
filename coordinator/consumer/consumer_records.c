/* The records of consumer groups in __consumer_offsets, in Kafka's own formats.
 */
#include "coordinator/consumer/consumer.h"

#include <stdlib.h>

#include "base/assert.h"
#include "schema/consumer_offsets.h"

/* ---- writing ------------------------------------------------------------- */
/* Adds a record. Every key has a type, a group and optionally a member. A NULL
 * `value` writes a tombstone. */
static void put(struct batch_builder *b, int64_t now_ms, int16_t type,
                struct wire_str group, const struct wire_str *member,
                const struct codec_message *message, const void *value)
{
    ASSERT(group.n > 0 && (member == NULL || member->n > 0));
    struct wire_writer k, v;
    wire_writer_init(&k, 0);
    wire_write_i16(&k, type);
    if (member == NULL) {
        struct consumer_group_metadata_key key = {.group_id = group};
        consumer_group_metadata_key_encode(&k, &key, 0);
    } else {
        struct consumer_group_member_metadata_key key = {.group_id = group,
                                                         .member_id = *member};
        consumer_group_member_metadata_key_encode(&k, &key, 0);
    }
    if (value != NULL) {
        wire_writer_init(&v, 0);
        wire_write_i16(&v, 0);
        codec_encode(message, &v, value, 0);
    }
    records_add(b, now_ms, &k, value == NULL ? NULL : &v);
}

void consumer_put_group(struct batch_builder *b, int64_t now_ms,
                        struct wire_str group, int32_t epoch, int64_t hash)
{
    struct consumer_group_metadata_value v = {.epoch = epoch,
                                              .metadata_hash = hash};
    put(b, now_ms, CONSUMER_GROUP, group, NULL,
        &consumer_group_metadata_value_message, &v);
}

void consumer_put_target_epoch(struct batch_builder *b, int64_t now_ms,
                               struct wire_str group, int32_t epoch)
{
    struct consumer_group_target_assignment_metadata_value v = {
        .assignment_epoch = epoch, .assignment_timestamp = now_ms};
    put(b, now_ms, CONSUMER_TARGET_EPOCH, group, NULL,
        &consumer_group_target_assignment_metadata_value_message, &v);
}

static struct consumer_group_member_metadata_value_classic_member_metadata
classic_part(struct arena *a, const struct consumer_subscription *s)
{
    struct consumer_group_member_metadata_value_supported_protocol *protocols =
        arena_array(a, (size_t)s->n_protocols, sizeof *protocols);
    for (int i = 0; i < s->n_protocols; i++) {
        protocols[i].name = s->protocols[i].name;
        protocols[i].metadata = s->protocols[i].metadata;
    }
    return (
        struct consumer_group_member_metadata_value_classic_member_metadata){
        .session_timeout_ms = s->session_timeout_ms,
        .supported_protocols = protocols,
        .n_supported_protocols = s->n_protocols};
}

void consumer_put_subscription(struct batch_builder *b, int64_t now_ms,
                               struct wire_str group, struct wire_str member,
                               const struct consumer_subscription *s)
{
    struct consumer_group_member_metadata_value v;
    struct consumer_group_member_metadata_value_classic_member_metadata classic;
    struct arena a;
    arena_init(&a, 0);
    consumer_group_member_metadata_value_init(&v);
    v.instance_id = s->instance_id;
    v.rack_id = s->rack_id;
    v.client_id = s->client_id.n < 0 ? WIRE_STR("") : s->client_id;
    v.client_host = s->client_host.n < 0 ? WIRE_STR("") : s->client_host;
    v.subscribed_topic_names = (struct wire_str *)(uintptr_t)s->topics;
    v.n_subscribed_topic_names = s->n_topics;
    v.subscribed_topic_regex = s->regex;
    v.rebalance_timeout_ms = s->rebalance_timeout_ms;
    v.server_assignor = s->assignor;
    if (s->n_protocols > 0) {
        classic = classic_part(&a, s);
        v.classic_member_metadata = &classic;
    }
    put(b, now_ms, CONSUMER_SUBSCRIPTION, group, &member,
        &consumer_group_member_metadata_value_message, &v);
    arena_free(&a);
}

/* The number of consecutive entries from `at` that have the same topic. */
static int run_of(struct shares s, int at)
{
    int n = 1;
    ASSERT(at == 0 || share_compare(&s.list[at - 1], &s.list[at]) <= 0);
    while (at + n < s.n &&
           uuid_equal(&s.list[at].topic, &s.list[at + n].topic)) {
        n++;
    }
    return n;
}

void consumer_put_target(struct batch_builder *b, int64_t now_ms,
                         struct wire_str group, struct wire_str member,
                         struct shares target)
{
    struct arena a;
    struct consumer_group_target_assignment_member_value v = {0};
    arena_init(&a, 0);
    v.topic_partitions =
        arena_array(&a, (size_t)target.n, sizeof *v.topic_partitions);
    int32_t *numbers = arena_array(&a, (size_t)target.n, sizeof *numbers);
    for (int i = 0; i < target.n; i++) {
        numbers[i] = target.list[i].partition;
    }
    for (int i = 0; i < target.n; i += run_of(target, i)) {
        struct consumer_group_target_assignment_member_value_topic_partition
            *t = &v.topic_partitions[v.n_topic_partitions++];
        t->topic_id = target.list[i].topic;
        t->partitions = &numbers[i];
        t->n_partitions = run_of(target, i);
    }
    put(b, now_ms, CONSUMER_TARGET, group, &member,
        &consumer_group_target_assignment_member_value_message, &v);
    arena_free(&a);
}

typedef struct consumer_group_current_member_assignment_value_topic_partitions
    current_topic;

static current_topic *current_topics(struct arena *a, struct shares s, int *n)
{
    current_topic *out = arena_array(a, (size_t)s.n, sizeof *out);
    int32_t *numbers = arena_array(a, (size_t)s.n * 2, sizeof *numbers);
    int32_t *epochs = numbers + s.n;
    *n = 0;
    for (int i = 0; i < s.n; i++) {
        numbers[i] = s.list[i].partition;
        epochs[i] = s.list[i].epoch;
    }
    for (int i = 0; i < s.n; i += run_of(s, i)) {
        out[(*n)++] = (current_topic){.topic_id = s.list[i].topic,
                                      .partitions = &numbers[i],
                                      .n_partitions = run_of(s, i),
                                      .assignment_epochs = &epochs[i],
                                      .n_assignment_epochs = run_of(s, i)};
    }
    return out;
}

void consumer_put_current(struct batch_builder *b, int64_t now_ms,
                          struct wire_str group, struct wire_str member,
                          const struct consumer_current *c)
{
    struct arena a;
    struct consumer_group_current_member_assignment_value v = {
        .member_epoch = c->epoch,
        .previous_member_epoch = c->previous_epoch,
        .state = (int8_t)c->phase,
    };
    arena_init(&a, 0);
    v.assigned_partitions =
        current_topics(&a, c->assigned, &v.n_assigned_partitions);
    v.partitions_pending_revocation =
        current_topics(&a, c->revoking, &v.n_partitions_pending_revocation);
    put(b, now_ms, CONSUMER_CURRENT, group, &member,
        &consumer_group_current_member_assignment_value_message, &v);
    arena_free(&a);
}

void consumer_forget_member(struct batch_builder *b, int64_t now_ms,
                            struct wire_str group, struct wire_str member)
{
    put(b, now_ms, CONSUMER_CURRENT, group, &member, NULL, NULL);
    put(b, now_ms, CONSUMER_TARGET, group, &member, NULL, NULL);
    put(b, now_ms, CONSUMER_SUBSCRIPTION, group, &member, NULL, NULL);
}

void consumer_forget_group(struct batch_builder *b, int64_t now_ms,
                           struct wire_str group)
{
    put(b, now_ms, CONSUMER_TARGET_EPOCH, group, NULL, NULL, NULL);
    put(b, now_ms, CONSUMER_GROUP, group, NULL, NULL, NULL);
}

/* ---- reading ------------------------------------------------------------- */
static struct shares sorted(struct share *list, int n)
{
    if (n > 0) {
        qsort(list, (size_t)n, sizeof *list, share_compare);
    }
    return (struct shares){n, list};
}

static struct shares read_current(struct arena *a, const current_topic *t,
                                  int n_topics, int32_t epoch)
{
    int n = 0;
    for (int i = 0; i < n_topics; i++) {
        n += t[i].n_partitions;
    }
    struct share *list = arena_array(a, (size_t)n, sizeof *list);
    n = 0;
    for (int i = 0; i < n_topics; i++) {
        for (int k = 0; k < t[i].n_partitions; k++) {
            list[n++] = (struct share){
                .topic = t[i].topic_id,
                .partition = t[i].partitions[k],
                .epoch = k < t[i].n_assignment_epochs
                             ? t[i].assignment_epochs[k]
                             : epoch, /* older Kafka releases store no epochs */
            };
        }
    }
    return sorted(list, n);
}

static void fill_current(
    struct arena *a, struct consumer_record *out,
    const struct consumer_group_current_member_assignment_value *v)
{
    out->current = (struct consumer_current){
        .epoch = v->member_epoch,
        .previous_epoch = v->previous_member_epoch,
        .phase = v->state == CONSUMER_REVOKES || v->state == CONSUMER_WAITS
                     ? (enum consumer_phase)v->state
                     : CONSUMER_STABLE,
        .assigned = read_current(a, v->assigned_partitions,
                                 v->n_assigned_partitions, v->member_epoch),
        .revoking =
            read_current(a, v->partitions_pending_revocation,
                         v->n_partitions_pending_revocation, v->member_epoch),
    };
}

static void fill_target(
    struct arena *a, struct consumer_record *out,
    const struct consumer_group_target_assignment_member_value *v)
{
    int n = 0;
    for (int i = 0; i < v->n_topic_partitions; i++) {
        n += v->topic_partitions[i].n_partitions;
    }
    struct share *list = arena_array(a, (size_t)n, sizeof *list);
    n = 0;
    for (int i = 0; i < v->n_topic_partitions; i++) {
        for (int k = 0; k < v->topic_partitions[i].n_partitions; k++) {
            list[n++] = (struct share){
                .topic = v->topic_partitions[i].topic_id,
                .partition = v->topic_partitions[i].partitions[k]};
        }
    }
    out->target = sorted(list, n);
}

static void fill_classic(
    struct arena *a, struct consumer_subscription *out,
    const struct consumer_group_member_metadata_value_classic_member_metadata
        *v)
{
    struct coordinator_protocol *protocols =
        arena_array(a, (size_t)v->n_supported_protocols, sizeof *protocols);
    for (int i = 0; i < v->n_supported_protocols; i++) {
        protocols[i].name = v->supported_protocols[i].name;
        protocols[i].metadata = v->supported_protocols[i].metadata;
    }
    out->session_timeout_ms =
        v->session_timeout_ms < 0 ? 0 : v->session_timeout_ms;
    out->n_protocols = v->n_supported_protocols;
    out->protocols = protocols;
}

static void fill_subscription(
    struct arena *a, struct consumer_record *out,
    const struct consumer_group_member_metadata_value *v)
{
    out->subscription = (struct consumer_subscription){
        .instance_id = v->instance_id,
        .rack_id = v->rack_id,
        .client_id = v->client_id,
        .client_host = v->client_host,
        .regex = v->subscribed_topic_regex,
        .assignor = v->server_assignor,
        .rebalance_timeout_ms = v->rebalance_timeout_ms,
        .n_topics = v->n_subscribed_topic_names,
        .topics = v->subscribed_topic_names,
    };
    if (v->classic_member_metadata != NULL) {
        fill_classic(a, &out->subscription, v->classic_member_metadata);
    }
}

static void read_value(struct wire_reader *r, struct arena *a,
                       struct consumer_record *out)
{
    union {
        struct consumer_group_metadata_value group;
        struct consumer_group_target_assignment_metadata_value target_epoch;
        struct consumer_group_member_metadata_value subscription;
        struct consumer_group_target_assignment_member_value target;
        struct consumer_group_current_member_assignment_value current;
    } v;
    switch (out->kind) {
        case CONSUMER_GROUP:
            consumer_group_metadata_value_decode(r, 0, a, &v.group);
            out->epoch = v.group.epoch;
            out->hash = v.group.metadata_hash;
            break;
        case CONSUMER_TARGET_EPOCH:
            consumer_group_target_assignment_metadata_value_decode(
                r, 0, a, &v.target_epoch);
            out->epoch = v.target_epoch.assignment_epoch;
            break;
        case CONSUMER_SUBSCRIPTION:
            consumer_group_member_metadata_value_decode(r, 0, a,
                                                        &v.subscription);
            if (r->err == ERR_OK) {
                fill_subscription(a, out, &v.subscription);
            }
            break;
        case CONSUMER_TARGET:
            consumer_group_target_assignment_member_value_decode(r, 0, a,
                                                                 &v.target);
            if (r->err == ERR_OK) {
                fill_target(a, out, &v.target);
            }
            break;
        case CONSUMER_CURRENT:
            consumer_group_current_member_assignment_value_decode(r, 0, a,
                                                                  &v.current);
            if (r->err == ERR_OK) {
                fill_current(a, out, &v.current);
            }
            break;
    }
}

enum err consumer_record_read(const struct batch_record *record,
                              struct arena *a, struct consumer_record *out)
{
    struct wire_reader r;
    if (record->key == NULL) {
        return ERR_NOT_FOUND;
    }
    wire_reader_init(&r, record->key, (size_t)record->key_size);
    int16_t type = wire_read_i16(&r);
    if (r.err != ERR_OK || type < CONSUMER_GROUP || type > CONSUMER_CURRENT ||
        type == CONSUMER_GROUP_PARTITION_METADATA_KEY_TYPE) {
        return ERR_NOT_FOUND;
    }
    *out = (struct consumer_record){.tombstone = record->value == NULL};
    out->kind = (enum consumer_kind)type;
    if (type == CONSUMER_GROUP || type == CONSUMER_TARGET_EPOCH) {
        struct consumer_group_metadata_key key;
        consumer_group_metadata_key_decode(&r, 0, a, &key);
        out->group = key.group_id;
    } else {
        struct consumer_group_member_metadata_key key;
        consumer_group_member_metadata_key_decode(&r, 0, a, &key);
        out->group = key.group_id;
        out->member = key.member_id;
    }
    if (r.err == ERR_OK && !out->tombstone) {
        wire_reader_init(&r, record->value, (size_t)record->value_size);
        if (wire_read_i16(&r) < 0) {
            return ERR_CORRUPT;
        }
        read_value(&r, a, out);
    }
    return r.err == ERR_OK ? ERR_OK : ERR_CORRUPT;
}
