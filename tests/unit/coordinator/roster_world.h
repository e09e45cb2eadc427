/* coordinator_world.h with topics, for share groups and streams groups. A
 * topic's id is the first letter of its name. */
#ifndef TESTS_UNIT_COORDINATOR_ROSTER_WORLD_H
#define TESTS_UNIT_COORDINATOR_ROSTER_WORLD_H

#include <stdio.h>

#include "coordinator/limits.h"
#include "coordinator/roster/roster.h"
#include "jepsen/support/random.h"
#include "metadata/image/record.h"
#include "tests/unit/support/coordinator_world.h"

#define ROSTER_SESSION_MS 100000
#define ROSTER_HEARTBEAT_MS 5000
#define ROSTER_SIZE_MAX 6

static struct image *image;
static struct arena outputs; /* holds responses until a restart */

static inline void image_change(struct buffer *b)
{
    log_index next = {image_version(image).v + 1};
    ck_assert_int_eq(image_apply(image, next, b->data, b->size, NULL, NULL),
                     ERR_OK);
    buffer_free(b);
}

static inline struct uuid topic_id(const char *name)
{
    return (struct uuid){{(uint8_t)name[0]}};
}

/* Creates the topic if it is missing. */
static inline void add_partitions(const char *name, int32_t n)
{
    static uint64_t replica;
    struct buffer b = {0};
    struct image_partition *more = calloc((size_t)n, sizeof *more);
    struct image_topic topic = {.id = topic_id(name),
                                .name = strdup(name),
                                .n_partitions = n,
                                .partitions = more};
    const struct image_topic *old = image_topic_by_id(image, &topic.id);
    for (int i = 0; i < n; i++) {
        more[i] = (struct image_partition){
            .n_replicas = 1, .replicas = {{++replica, 1}}, .leader = -1};
    }
    record_batch_begin(&b);
    if (old == NULL) {
        record_put_topic(&b, &topic);
    } else {
        record_put_partitions(&b, &topic.id, old->n_partitions, n, more);
    }
    image_change(&b);
    free(topic.name);
    free(more);
}

static inline void delete_topic(const char *name)
{
    struct buffer b = {0};
    struct uuid id = topic_id(name);
    record_batch_begin(&b);
    record_put_topic_deleted(&b, &id);
    image_change(&b);
}

static inline void configure_group(const char *key, const char *value)
{
    struct buffer b = {0};
    record_batch_begin(&b);
    record_put_config(&b, CONFIG_GROUP, "g", key, value);
    image_change(&b);
}

static inline void roster_world_begin(
    uint64_t seed, void (*share_call)(void *arg, struct share_call *call))
{
    segment_bytes = 3000;
    world_begin(seed, 0);
    w.options.image = image = image_new();
    w.options.share = w.options.streams =
        (struct roster_settings){.session_ms = ROSTER_SESSION_MS,
                                 .heartbeat_ms = ROSTER_HEARTBEAT_MS,
                                 .size_max = ROSTER_SIZE_MAX};
    w.options.share_call = share_call;
    w.options.offsets_retention_ms = INT64_C(10) * ROSTER_SESSION_MS;
    w.options.offsets_check_ms = ROSTER_SESSION_MS;
    restart(SIM_KILL);
    arena_init(&outputs, 0);
}

static inline void roster_world_end(void)
{
    arena_free(&outputs);
    world_end();
    image_free(image);
}

static inline void request_completed(struct roster_request *req)
{
    ck_assert_ptr_null(req->arg);
    req->arg = req;
}

/* Returns a request for group "g", whose `arg` is set on completion. */
static inline struct roster_request request_new(void)
{
    return (struct roster_request){.index = INDEX,
                                   .group_id = txt("g"),
                                   .arena = &outputs,
                                   .cb = request_completed};
}

static inline enum kafka_error request_run(void (*call)(struct env *env,
                                                        void *arg),
                                           struct roster_request *req)
{
    sim_node_call(w.node, 0, call, req);
    run_ms(50);
    ck_assert_ptr_nonnull(req->arg);
    return req->error;
}

static inline void note_listed(void *arg,
                               const struct coordinator_group_view *v)
{
    if (wire_str_is(v->group_id, "g")) {
        snprintf(arg, NAME_MAX_BYTES, "%.*s %.*s", (int)v->type.n, v->type.p,
                 (int)v->state.n, v->state.p);
    }
}

/* The type and state of group "g", or "". */
static inline const char *listed(void)
{
    static char text[NAME_MAX_BYTES];
    text[0] = '\0';
    ck_assert_int_eq(coordinator_list(w.c, &(int32_t){0}, note_listed, text),
                     KAFKA_NONE);
    return text;
}

static inline void fail_over(void)
{
    lose_leadership();
    gain_leadership();
    run_ms(300);
}

/* Rolls the segments, waits until even the tombstones are compacted, and loads
 * the result after a power failure. */
static inline void compact_and_restart(void)
{
    for (int i = 0; i < 200; i++) {
        ck_assert_int_eq(outcome(commit("filler", "", -1, "t", 0, i)),
                         KAFKA_NONE);
    }
    settle_and_evict();
    int64_t size = partition_size_bytes(w.p);
    run_ms(20000);
    ck_assert_int_lt(partition_size_bytes(w.p), size / 2);
    arena_free(&outputs);
    restart(SIM_DROP_ALL);
}

#endif
