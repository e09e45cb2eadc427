/* Checks a cursor's offset against the source's log: with OffsetForLeaderEpoch
 * under each new leader (KIP-320), and with ListOffsets when it is out of
 * range. Both carry the leader epoch, so they see the same log.
 *
 * A newly attached cursor also reads delete.retention.ms and cleanup.policy,
 * because after an outage the records arrive before the topic's settings are
 * synced. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <utlist.h>

#include "link/fetch/fetcher_impl.h"
#include "schema/apis.h"
#include "schema/describe_configs.h"
#include "schema/list_offsets.h"
#include "schema/offset_for_leader_epoch.h"

#define AS_CONSUMER (-1)
#define LATEST (-1)
#define EARLIEST (-2)
#define RESOURCE_TOPIC 2
#define RETENTION_KEY "delete.retention.ms"
#define POLICY_KEY "cleanup.policy"

/* ---- requests ------------------------------------------------------------ */
static int compare_cursors(const void *a, const void *b)
{
    const struct cursor *x = *(struct cursor *const *)a;
    const struct cursor *y = *(struct cursor *const *)b;
    int order = strcmp(x->topic, y->topic);
    return order != 0 ? order : x->id.partition - y->id.partition;
}

static bool starts_topic(struct cursor *const *sorted, size_t i)
{
    return i == 0 || strcmp(sorted[i]->topic, sorted[i - 1]->topic) != 0;
}

static void build_retention(struct kafka_call *call,
                            struct cursor *const *sorted, size_t n)
{
    struct arena *a = &call->arena;
    struct describe_configs_request *r = arena_zalloc(a, sizeof *r);
    struct wire_str *keys = arena_array(a, 2, sizeof *keys);
    keys[0] = WIRE_STR(RETENTION_KEY);
    keys[1] = WIRE_STR(POLICY_KEY);
    r->resources = arena_array(a, n, sizeof *r->resources);
    for (size_t i = 0; i < n; i++) {
        if (starts_topic(sorted, i)) {
            r->resources[r->n_resources++] =
                (struct describe_configs_request_resource){
                    .resource_type = RESOURCE_TOPIC,
                    .resource_name =
                        wire_str_of(arena_strdup(a, sorted[i]->topic)),
                    .configuration_keys = keys,
                    .n_configuration_keys = 2};
        }
    }
    call->api = API_DESCRIBE_CONFIGS;
    call->request = r;
}

static void build_epochs(struct kafka_call *call, struct cursor *const *sorted,
                         size_t n)
{
    struct arena *a = &call->arena;
    struct offset_for_leader_epoch_request *r = arena_zalloc(a, sizeof *r);
    struct offset_for_leader_epoch_request_partition *partitions =
        arena_array(a, n, sizeof *partitions);
    r->replica_id = AS_CONSUMER;
    r->topics = arena_array(a, n, sizeof *r->topics);
    for (size_t i = 0; i < n; i++) {
        const struct cursor *c = sorted[i];
        if (starts_topic(sorted, i)) {
            r->topics[r->n_topics].topic =
                wire_str_of(arena_strdup(a, c->topic));
            r->topics[r->n_topics++].partitions = &partitions[i];
        }
        r->topics[r->n_topics - 1].n_partitions++;
        partitions[i].partition = c->id.partition;
        partitions[i].current_leader_epoch = c->at.leader_epoch;
        partitions[i].leader_epoch = c->at.last_epoch;
    }
    call->api = API_OFFSET_FOR_LEADER_EPOCH;
    call->request = r;
}

static void build_offsets(struct kafka_call *call, struct cursor *const *sorted,
                          size_t n)
{
    struct arena *a = &call->arena;
    struct list_offsets_request *r = arena_zalloc(a, sizeof *r);
    struct list_offsets_request_partition *partitions =
        arena_array(a, n, sizeof *partitions);
    r->replica_id = AS_CONSUMER;
    r->topics = arena_array(a, n, sizeof *r->topics);
    for (size_t i = 0; i < n; i++) {
        const struct cursor *c = sorted[i];
        if (starts_topic(sorted, i)) {
            r->topics[r->n_topics].name =
                wire_str_of(arena_strdup(a, c->topic));
            r->topics[r->n_topics++].partitions = &partitions[i];
        }
        r->topics[r->n_topics - 1].n_partitions++;
        partitions[i].partition_index = c->id.partition;
        partitions[i].current_leader_epoch = c->at.leader_epoch;
        partitions[i].timestamp =
            c->at.step == STEP_FIND_START ? EARLIEST : LATEST;
    }
    call->api = API_LIST_OFFSETS;
    call->max_version = 7; /* later versions only add tiered storage */
    call->request = r;
}

void position_build(struct feed *feed, struct exchange *x)
{
    struct cursor *sorted[LIMIT_LOOKUP_PARTITIONS];
    size_t n = 0;
    for (struct cursor *c = feed->cursors;
         c != NULL && n < LIMIT_LOOKUP_PARTITIONS; c = c->at.next) {
        if (c->at.step == x->step) {
            c->at.requested = true;
            sorted[n++] = c;
        }
    }
    qsort(sorted, n, sizeof(struct cursor *), compare_cursors);
    x->n_cursors = (int32_t)n;
    if (x->step == STEP_RETENTION) {
        build_retention(&x->call, sorted, n);
    } else if (x->step == STEP_VALIDATE) {
        build_epochs(&x->call, sorted, n);
    } else {
        build_offsets(&x->call, sorted, n);
    }
}

/* ---- responses ----------------------------------------------------------- */
/* Returns delete.retention.ms, or -1 if the result lacks a valid value. */
static int64_t retention_of(const struct describe_configs_response_result *r)
{
    for (int32_t i = 0; i < r->n_configs; i++) {
        struct wire_str value = r->configs[i].value;
        if (wire_str_is(r->configs[i].name, RETENTION_KEY) && value.n > 0) {
            char text[24], *end;
            snprintf(text, sizeof text, "%.*s", value.n, value.p);
            int64_t ms = strtoll(text, &end, 10);
            return *end == '\0' ? ms : -1;
        }
    }
    return -1;
}

static bool may_compact(const struct describe_configs_response_result *r)
{
    for (int32_t i = 0; i < r->n_configs; i++) {
        if (wire_str_is(r->configs[i].name, POLICY_KEY)) {
            return !wire_str_is(r->configs[i].value, "delete");
        }
    }
    return true;
}

static void apply_cleanup(struct feed *feed, struct cursor *c,
                          struct source_cleanup cleanup)
{
    if (feed_claim(feed, c) != NULL) {
        bool has_epochs = c->at.last_epoch >= 0 && c->at.leader_epoch >= 0;
        health_apply_cleanup(c, feed->exchange, cleanup);
        c->at.step =
            has_epochs && !c->at.responded ? STEP_VALIDATE : STEP_FETCH;
    }
}

static void apply_retention(struct feed *feed,
                            const struct describe_configs_response_result *r)
{
    const struct upstream *u = feed->upstream;
    struct wire_str name = r->resource_name;
    struct source_cleanup cleanup = {retention_of(r), may_compact(r)};
    const struct image_topic *topic =
        name.n > 0 ? image_topic(u->shard->image, name.p, (size_t)name.n)
                   : NULL;
    for (int32_t i = 0; topic != NULL && i < topic->n_partitions; i++) {
        apply_cleanup(feed, upstream_find(u, name, i), cleanup);
    }
}

/* If the source's settings could not be read, the local setting applies, and
 * the link's sync reports the error. */
static void apply_retentions(struct feed *feed,
                             const struct describe_configs_response *r)
{
    struct cursor *c, *next;
    for (int32_t i = 0; i < r->n_results && i < feed->exchange->n_cursors;
         i++) {
        apply_retention(feed, &r->results[i]);
    }
    DL_FOREACH_SAFE2(feed->cursors, c, next, at.next)
    {
        apply_cleanup(feed, c, (struct source_cleanup){-1, true});
    }
}

static void apply_epoch(
    struct cursor *c,
    const struct offset_for_leader_epoch_response_partition *r)
{
    if (r->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
        cursor_retry(c,
                     "The source denied OffsetForLeaderEpoch "
                     "(CLUSTER_AUTHORIZATION_FAILED). Before Kafka 2.3, the "
                     "link's user needs ClusterAction on the cluster.");
    } else if (r->error_code != KAFKA_NONE) {
        cursor_retry_error(c, r->error_code);
    } else if (r->end_offset < 0 || r->leader_epoch < 0) {
        c->notice =
            "The source has no history of leader epochs, so a truncation of "
            "its log may go unnoticed.";
        c->at.last_epoch = -1;
        c->at.step = STEP_FETCH;
    } else if (r->end_offset < c->at.offset ||
               r->leader_epoch < c->at.last_epoch) {
        cursor_fault(c, MIRROR_FAULT_TRUNCATED, r->end_offset, NULL);
    } else {
        c->at.step = STEP_FETCH;
    }
}

static void skip_to(struct cursor *c, int64_t start)
{
    if (c->at.offset > 0) {
        char reason[LIMIT_FAILURE_REASON];
        snprintf(reason, sizeof reason,
                 "The source deleted offsets %" PRId64 " to %" PRId64
                 " before they were copied.",
                 c->at.offset, start - 1);
        cursor_warn(c, "a mirror skips records", reason);
    }
    c->at.offset = c->at.log_start = start;
    c->at.last_epoch = -1;
    c->at.responded = false;
    c->at.anchor = (struct anchor){0};
    c->at.step = STEP_FETCH;
}

static void apply_offset(struct cursor *c,
                         const struct list_offsets_response_partition *r)
{
    if (r->error_code != KAFKA_NONE) {
        cursor_retry_error(c, r->error_code);
    } else if (c->at.step == STEP_FIND_START && r->offset > c->at.offset) {
        skip_to(c, r->offset);
    } else if (c->at.step == STEP_FIND_START &&
               anchor_is_pending(&c->at.anchor) &&
               r->offset > c->at.anchor.probe) {
        anchor_skip_to(&c->at.anchor, r->offset);
        c->at.step = STEP_FETCH;
    } else if (c->at.step == STEP_FIND_START) {
        c->at.step = STEP_FIND_END;
    } else if (r->offset >= 0 && r->offset < c->at.offset) {
        cursor_fault(c, MIRROR_FAULT_TRUNCATED, r->offset, NULL);
    } else {
        cursor_retry_error(c, KAFKA_OFFSET_OUT_OF_RANGE);
    }
}

static void apply_epochs(struct feed *feed,
                         const struct offset_for_leader_epoch_response_topic *t)
{
    for (int32_t i = 0; i < t->n_partitions; i++) {
        struct cursor *c =
            upstream_find(feed->upstream, t->topic, t->partitions[i].partition);
        if (feed_claim(feed, c) != NULL) {
            apply_epoch(c, &t->partitions[i]);
        }
    }
}

static void apply_offsets(struct feed *feed,
                          const struct list_offsets_response_topic *t)
{
    for (int32_t i = 0; i < t->n_partitions; i++) {
        struct cursor *c = upstream_find(feed->upstream, t->name,
                                         t->partitions[i].partition_index);
        if (feed_claim(feed, c) != NULL) {
            apply_offset(c, &t->partitions[i]);
        }
    }
}

void position_apply(struct feed *feed, const struct exchange *x)
{
    if (x->step == STEP_RETENTION) {
        apply_retentions(feed, x->call.response);
    } else if (x->step == STEP_VALIDATE) {
        const struct offset_for_leader_epoch_response *r = x->call.response;
        for (int32_t i = 0; i < r->n_topics; i++) {
            apply_epochs(feed, &r->topics[i]);
        }
    } else {
        const struct list_offsets_response *r = x->call.response;
        for (int32_t i = 0; i < r->n_topics; i++) {
            apply_offsets(feed, &r->topics[i]);
        }
    }
}
