/* One partition over a group of one replica (fake_group.h) in the simulated
 * environment, with produce, fetch and look-ups as one call each. Included by
 * one test program at a time. */
#ifndef TESTS_UNIT_SUPPORT_PARTITION_WORLD_H
#define TESTS_UNIT_SUPPORT_PARTITION_WORLD_H

#include <check.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "partition/partition.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/support/fake_group.h"

#define DATA "/data"

struct world {
    struct sim *sim;
    struct sim_node *node;
    struct partition_config config;
    bool count_applied;
    int16_t attributes; /* for new batches, in addition to the codec */
    int n_keys;         /* records so far, each with a key of its own */
    /* Verifies each new transaction. NULL allows all. */
    void (*begins)(void *arg, struct partition *partition,
                   struct partition_begin *begin);
    /* The state of the running process, rebuilt at each restart. */
    struct raft_host *host;
    struct partition_shard *shard;
    struct partition *p;
    uint64_t n_appended, n_applied;
    int64_t last_appended, last_applied;
    int n_closed;
    enum err open_status;
};
static struct world w;

static inline void on_appended_batch(void *arg, struct partition *p,
                                     kafka_offset base, const uint8_t *batch,
                                     uint32_t size)
{
    struct batch_header h;
    (void)arg;
    (void)p;
    ck_assert(batch_is_whole(batch, size));
    ck_assert_int_eq(batch_header_read(batch, size, &h), ERR_OK);
    ck_assert_int_eq(h.base_offset.v, base.v);
    if (w.n_appended > 0) {
        ck_assert_int_eq(base.v, w.last_appended + 1);
    }
    w.last_appended = batch_last_offset(&h).v;
    w.n_appended++;
}

static inline void on_applied_batch(void *arg, struct partition *p,
                                    kafka_offset base)
{
    (void)arg;
    (void)p;
    ck_assert_int_gt(base.v, w.n_applied > 0 ? w.last_applied : -1);
    ck_assert_int_le(base.v, w.last_appended);
    w.last_applied = base.v;
    w.n_applied++;
}

static inline void on_partition_closed(void *arg, struct partition *p)
{
    (void)arg;
    (void)p;
    w.n_closed++;
    w.p = NULL;
}

static inline void boot(struct env *env, void *arg)
{
    struct raft_host_options raft = {.env = env, .dir = DATA "/raft"};
    struct partition_shard_options options = {.env = env,
                                              .dir = DATA "/topics",
                                              .open_files_max = 8,
                                              .read_bytes_max = 1 << 20};
    struct group_creation creation = {.id = {{{7}}, 3}, .self = 5};
    struct partition_ops ops = {
        .appended = w.count_applied ? on_appended_batch : NULL,
        .applied = w.count_applied ? on_applied_batch : NULL,
        .begins = w.begins,
        .closed = on_partition_closed};
    (void)arg;
    w.n_appended = w.n_applied = 0;
    w.p = NULL;
    ck_assert_int_eq(raft_host_new(&raft, &w.host), ERR_OK);
    options.host = w.host;
    w.shard = partition_shard_new(&options);
    w.open_status = partition_open(w.shard, NULL, &creation, "orders-3",
                                   &w.config, &ops, NULL, &w.p);
    if (w.open_status == ERR_OK) {
        fake_lead(w.host, true);
    }
}

static inline void world_begin_with(
    uint64_t seed, void (*begins)(void *arg, struct partition *partition,
                                  struct partition_begin *begin))
{
    memset(&w, 0, sizeof w);
    w.begins = begins;
    w.sim = sim_new(seed);
    w.node = sim_node_add(w.sim, "a", 1);
    w.config = (struct partition_config){
        .cleanup_delete = true,
        .retention_ms = -1,
        .retention_bytes = -1,
        .segment_bytes = 1 << 30,
        .segment_ms = INT64_MAX,
        .max_message_bytes = 1 << 20,
        .timestamp_before_max_ms = INT64_MAX,
        .timestamp_after_max_ms = INT64_MAX,
        .min_insync_replicas = 1,
        .producer_id_expiration_ms = 86400000,
    };
    sim_node_start(w.node, boot, NULL);
    sim_run_for(w.sim, 100 * SIM_MS);
    ck_assert_int_eq(w.open_status, ERR_OK);
}

static inline void world_begin(uint64_t seed)
{
    world_begin_with(seed, NULL);
}

static inline void world_end(void)
{
    sim_free(w.sim);
}

static inline void run(void)
{
    sim_run_for(w.sim, 100 * SIM_MS);
}

static inline void crash(enum sim_crash how)
{
    sim_node_crash(w.node, how);
    sim_node_restart(w.node);
    run();
    ck_assert_int_eq(w.open_status, ERR_OK);
}

/* Runs on the simulated node, so that a crash of the node frees what the
 * appends allocate. */
static inline void call_free_space(struct env *env, void *arg)
{
    (void)env;
    fake_give_room(arg);
}

static inline void call_settle(struct env *env, void *arg)
{
    (void)env;
    (void)fake_settle(arg);
}

static inline void settle(void)
{
    sim_node_call(w.node, 0, call_settle, w.host);
    run();
}

static inline void call_evict(struct env *env, void *arg)
{
    (void)env;
    fake_evict(arg, (log_index){UINT64_MAX});
}

static inline void settle_and_evict(void)
{
    settle();
    sim_node_call(w.node, 0, call_evict, w.host);
}

/* ---- produce ------------------------------------------------------------- */
struct produced {
    struct partition_produce req;
    struct batch_builder builder;
    bool in_call, done;
};

static inline void produced_cb(struct partition_produce *req)
{
    struct produced *d = req->arg;
    ck_assert(!d->in_call && !d->done);
    d->done = true;
}

/* A batch of n records with this timestamp, values "value-<i>" padded. */
static inline struct produced *packed_new(enum batch_codec codec, int n,
                                          int64_t timestamp, size_t value_size,
                                          int64_t pid, int16_t epoch,
                                          int32_t sequence)
{
    struct produced *d = calloc(1, sizeof *d);
    const uint8_t *bytes;
    size_t size;
    char *value = malloc(value_size);
    memset(value, 'v', value_size);
    batch_builder_init(&d->builder, codec);
    d->builder.producer_id = pid;
    d->builder.producer_epoch = epoch;
    d->builder.base_sequence = sequence;
    d->builder.attributes = w.attributes;
    for (int i = 0; i < n; i++) {
        w.n_keys++;
        batch_builder_add(&d->builder, timestamp + i, &w.n_keys,
                          sizeof w.n_keys, value, (int32_t)value_size, NULL, 0);
    }
    ck_assert_int_eq(batch_builder_finish(&d->builder, &bytes, &size), ERR_OK);
    free(value);
    d->req.batch = bytes;
    d->req.size = (uint32_t)size;
    d->req.acks = -1;
    d->req.api_version = 11;
    d->req.cb = produced_cb;
    d->req.arg = d;
    return d;
}

static inline struct produced *batch_new(int n, int64_t timestamp,
                                         size_t value_size, int64_t pid,
                                         int16_t epoch, int32_t sequence)
{
    return packed_new(CODEC_NONE, n, timestamp, value_size, pid, epoch,
                      sequence);
}

static inline void batch_free(struct produced *d)
{
    mem_free(d->req.verdict.bad_records);
    batch_builder_free(&d->builder);
    free(d);
}

static inline void call_produce(struct env *env, void *arg)
{
    struct produced *d = arg;
    (void)env;
    d->in_call = true;
    partition_produce(w.p, &d->req);
    d->in_call = false;
}

static inline void send(struct produced *d)
{
    d->done = false;
    sim_node_call(w.node, 0, call_produce, d);
}

/* Produces the batch, waits for the result, and returns the base offset. */
static inline int64_t produce(struct produced *d, enum kafka_error expected)
{
    send(d);
    run();
    ck_assert(d->done);
    ck_assert_int_eq(d->req.error, expected);
    int64_t base = d->req.base_offset.v;
    batch_free(d);
    return base;
}

static inline int64_t produce_plain(int n, int64_t timestamp, size_t value_size)
{
    return produce(batch_new(n, timestamp, value_size, -1, -1, -1), KAFKA_NONE);
}

static inline int64_t produce_as(int64_t pid, int16_t epoch, int32_t sequence,
                                 int n, enum kafka_error expected)
{
    return produce(batch_new(n, 1000, 20, pid, epoch, sequence), expected);
}

/* ---- fetch --------------------------------------------------------------- */
struct fetched {
    struct partition_fetch req;
    bool keeps, at_once, done;
    enum kafka_error error;
    int64_t first, last; /* offsets of the batches; -1 none */
    int n_batches;
    int32_t bytes;
    uint8_t *batches; /* a copy, which the caller frees */
    int32_t n_aborted;
    struct aborted_transaction aborted[64];
    int codec; /* the last batch's codec */
    int64_t max_timestamp;
};

static inline void fetched_check(struct fetched *f)
{
    struct partition_fetch *req = &f->req;
    f->done = true;
    f->error = req->error;
    f->first = f->last = -1;
    f->n_batches = 0;
    f->bytes = req->bytes;
    f->n_aborted = req->n_aborted;
    ck_assert_int_le(req->n_aborted, 64);
    if (req->n_aborted > 0) {
        memcpy(f->aborted, req->aborted,
               (size_t)req->n_aborted * sizeof *f->aborted);
    }
    if (f->keeps) {
        f->batches = malloc((size_t)req->bytes + 1);
    }
    int32_t bytes = 0;
    for (int i = 0; i < req->n_iov; i++) {
        const uint8_t *at = req->iov[i].iov_base;
        size_t left = req->iov[i].iov_len;
        if (f->keeps) {
            memcpy(f->batches + bytes, at, left);
        }
        while (left > 0) {
            struct batch_header h;
            ck_assert_int_eq(batch_header_read(at, left, &h), ERR_OK);
            ck_assert_uint_le(batch_size(&h), left);
            ck_assert(batch_is_whole(at, batch_size(&h)));
            if (f->n_batches > 0) {
                ck_assert_int_ge(h.base_offset.v, f->last + 1);
                ck_assert(w.config.cleanup_compact ||
                          h.base_offset.v == f->last + 1);
            } else {
                f->first = h.base_offset.v;
            }
            f->last = batch_last_offset(&h).v;
            f->n_batches++;
            f->codec = batch_codec(&h);
            f->max_timestamp = h.max_timestamp;
            bytes += (int32_t)batch_size(&h);
            at += batch_size(&h);
            left -= batch_size(&h);
        }
    }
    ck_assert_int_eq(bytes, req->bytes);
    ck_assert_int_lt(f->last,
                     w.p == NULL ? INT64_MAX : partition_high_watermark(w.p).v);
    partition_fetch_release(req);
    partition_fetch_release(req);
}

static inline void fetched_cb(struct partition_fetch *req)
{
    struct fetched *f = req->arg;
    ck_assert(!f->at_once);
    fetched_check(f);
}

static inline void call_fetch(struct env *env, void *arg)
{
    struct fetched *f = arg;
    (void)env;
    f->req.cb = fetched_cb;
    f->req.arg = f;
    if (partition_fetch(w.p, &f->req)) {
        f->at_once = true;
        fetched_check(f);
    }
}

static inline struct fetched fetch_req(int64_t offset, int32_t max)
{
    return (struct fetched){.req = {.offset = {offset},
                                    .max_bytes = max,
                                    .at_least_one = true,
                                    .current_leader_epoch = -1,
                                    .last_fetched_epoch = -1}};
}

/* Fetches with read_committed, and keeps a copy of the batches. */
static inline struct fetched fetch_committed(int64_t offset, int32_t max)
{
    struct fetched f = fetch_req(offset, max);
    f.req.isolation = 1;
    f.keeps = true;
    sim_node_call(w.node, 0, call_fetch, &f);
    run();
    ck_assert(f.done);
    return f;
}

static inline struct fetched fetch(int64_t offset, int32_t max)
{
    struct fetched f = fetch_req(offset, max);
    sim_node_call(w.node, 0, call_fetch, &f);
    run();
    ck_assert(f.done);
    return f;
}

/* Reads all batches from offset `from` on, and returns their number. */
static inline int read_all(int64_t from, int64_t end, int32_t max)
{
    int n = 0;
    while (from < end) {
        struct fetched f = fetch(from, max);
        ck_assert_int_eq(f.error, KAFKA_NONE);
        ck_assert_int_gt(f.n_batches, 0);
        ck_assert_int_le(f.first, from);
        ck_assert_int_ge(f.last, from);
        from = f.last + 1;
        n += f.n_batches;
    }
    ck_assert_int_eq(from, end);
    return n;
}

/* ---- list offsets -------------------------------------------------------- */
struct listed {
    struct partition_list_offset req;
    bool in_call, done;
};

static inline void listed_cb(struct partition_list_offset *req)
{
    struct listed *l = req->arg;
    ck_assert(!l->in_call && !l->done);
    l->done = true;
}

static inline void call_list(struct env *env, void *arg)
{
    struct listed *l = arg;
    (void)env;
    l->in_call = true;
    partition_list_offset(w.p, &l->req);
    l->in_call = false;
}

static inline struct partition_list_offset list_at(int64_t timestamp,
                                                   int16_t version)
{
    struct listed l = {.req = {.timestamp = timestamp,
                               .current_leader_epoch = -1,
                               .api_version = version,
                               .cb = listed_cb}};
    l.req.arg = &l;
    sim_node_call(w.node, 0, call_list, &l);
    run();
    ck_assert(l.done);
    return l.req;
}

static inline int64_t list_offset(int64_t timestamp)
{
    struct partition_list_offset req = list_at(timestamp, 11);
    ck_assert_int_eq(req.error, KAFKA_NONE);
    return req.offset.v;
}

#endif
