/* The transaction coordinator on one simulated partition: markers, waiting
 * requests, timeouts and failovers. A test that guards against another
 * project's bug is named after it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "coordinator/limits.h"
#include "coordinator/txn/transaction_record.h"
#include "jepsen/support/random.h"
#include "partition/partition_impl.h"
#include "tests/sim/sim_env.h"
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wunused-function"
#include "tests/unit/support/fake_group.h"
#include "tests/unit/support/runner/test.h"
#pragma GCC diagnostic pop

#define INDEX 3
#define MARKERS_MAX 500 /* in flight */
#define TIMEOUT_MS 20000
#define WIDE 4000 /* partitions of the topic "wide" */

static struct {
    struct sim *sim;
    struct sim_node *node;
    struct raft_host *host;
    struct partition_shard *shard;
    struct partition *p;
    struct transactions *ts;
    bool hold_markers;
    struct end_guard_origin by; /* the requests' connection */
    /* The markers in flight. */
    struct transaction_marker *markers[MARKERS_MAX];
    int n_markers;
    int n_commits, n_aborts; /* markers so far */
    struct env_deferred turn;
    bool is_wide; /* the topic "wide" is in use */
    int wide_markers[WIDE];
    uint64_t log_bytes;
    int n_additions;
    bool has_addition[WIDE]; /* by number: the key's last record has a value */
    int32_t segment_bytes, batch_bytes_max; /* 0: 1 MiB */
} w;

static void marked(enum kafka_error error)
{
    while (w.n_markers > 0) {
        transactions_marked(w.markers[--w.n_markers], error);
    }
}

static void marked_later(struct env_deferred *d)
{
    (void)d;
    marked(KAFKA_NONE);
}

static void on_mark(void *arg, struct transaction_marker *m)
{
    (void)arg;
    ck_assert_int_lt(w.n_markers, MARKERS_MAX);
    if (strcmp(m->topic, "wide") == 0) {
        w.wide_markers[m->partition]++;
    } else {
        ck_assert_int_eq(m->partition, (int32_t)strlen(m->topic));
    }
    w.markers[w.n_markers++] = m;
    w.n_commits += m->commits;
    w.n_aborts += !m->commits;
    if (!w.hold_markers) {
        env_defer(w.host->env, &w.turn);
    }
}

static void told_role(void *arg, struct partition *p,
                      const struct group_role *role)
{
    (void)arg;
    replicated_role_changed(transactions_log(w.ts), p, INDEX, role);
}

static void count_additions(const uint8_t *batch, uint32_t size)
{
    struct batch_records records;
    struct batch_record record;
    struct transaction_record r;
    struct arena a;
    arena_init(&a, 0);
    enum err status = batch_records_open(&records, batch, size, 1 << 24);
    while (status == ERR_OK && batch_records_next(&records, &record)) {
        if (transaction_record_read(&record, &a, &r) == ERR_OK &&
            r.addition > 0) {
            w.n_additions += !r.tombstone;
            w.has_addition[r.addition] = !r.tombstone;
        }
    }
    batch_records_close(&records);
    arena_free(&a);
}

static void told_appended(void *arg, struct partition *p, kafka_offset base,
                          const uint8_t *batch, uint32_t size)
{
    (void)arg, (void)p;
    w.log_bytes += size;
    if (w.is_wide) {
        count_additions(batch, size);
    }
    replicated_appended(transactions_log(w.ts), INDEX, base, batch, size);
}

static void told_applied(void *arg, struct partition *p, kafka_offset base)
{
    (void)arg, (void)p;
    replicated_applied(transactions_log(w.ts), INDEX, base);
}

static int64_t id_expiration_ms;

static void boot(struct env *env, void *arg)
{
    struct raft_host_options raft = {.env = env, .dir = "/data/raft"};
    struct partition_shard_options options = {.env = env,
                                              .dir = "/data/topics",
                                              .open_files_max = 8,
                                              .read_bytes_max = 1 << 20};
    struct group_creation creation = {.id = {{{7}}, INDEX}, .self = 5};
    struct partition_ops ops = {.role_changed = told_role,
                                .appended = told_appended,
                                .applied = told_applied};
    struct partition_config config = {
        .cleanup_compact = true,
        .retention_ms = -1,
        .retention_bytes = -1,
        .segment_bytes = w.segment_bytes > 0 ? w.segment_bytes : 1 << 20,
        .segment_ms = INT64_MAX,
        .max_message_bytes =
            w.batch_bytes_max > 0 ? w.batch_bytes_max : 1 << 20,
        .timestamp_before_max_ms = INT64_MAX,
        .timestamp_after_max_ms = INT64_MAX,
        .min_insync_replicas = 1,
        .producer_id_expiration_ms = 86400000,
    };
    struct transactions_options to = {.env = env,
                                      .mark = on_mark,
                                      .timeout_max_ms = 900000,
                                      .id_expiration_ms = id_expiration_ms};
    (void)arg;
    w.turn = (struct env_deferred){.cb = marked_later};
    w.n_markers = 0;
    ck_assert_int_eq(raft_host_new(&raft, &w.host), ERR_OK);
    options.host = w.host;
    w.ts = transactions_new(&to);
    w.shard = partition_shard_new(&options);
    ck_assert_int_eq(
        partition_open(w.shard, NULL, &creation, "__transaction_state-3",
                       &config, &ops, NULL, &w.p),
        ERR_OK);
    fake_lead(w.host, true);
}

static void run_ms(uint64_t ms)
{
    sim_run_for(w.sim, ms * SIM_MS);
}

static void world_begin(uint64_t seed)
{
    memset(&w, 0, sizeof w);
    fake_level = LEVEL_NEWEST;
    id_expiration_ms = 3600000;
    w.sim = sim_new(seed);
    w.node = sim_node_add(w.sim, "a", 1);
    sim_node_start(w.node, boot, NULL);
    run_ms(100);
}

static void call_stop(struct env *env, void *arg)
{
    (void)env, (void)arg;
    transactions_stop(w.ts);
}

static void world_end(void)
{
    sim_node_call(w.node, 0, call_stop, NULL);
    run_ms(10);
    sim_free(w.sim);
}

static void restart(void)
{
    sim_node_crash(w.node, SIM_KILL);
    sim_node_restart(w.node);
    run_ms(100);
}

/* ---- asking -------------------------------------------------------------- */
static int n_used_ids;

struct asked {
    struct transaction_request req;
    struct transaction_partition partitions[2];
    bool in_call;
    int done;
};

static void request_cb(struct transaction_request *req)
{
    struct asked *a = req->arg;
    ck_assert(!a->in_call);
    a->done++;
}

static void call_request(struct env *env, void *arg)
{
    struct asked *a = arg;
    (void)env;
    a->in_call = true;
    transactions_request(w.ts, &a->req);
    a->in_call = false;
}

static struct asked *request_of(struct wire_str id,
                                enum transaction_request_kind kind,
                                struct producer_identity producer, bool commits,
                                bool bumps)
{
    struct asked *a = calloc(1, sizeof *a);
    a->partitions[0] = (struct transaction_partition){WIRE_STR("aa"), 2};
    a->partitions[1] = (struct transaction_partition){WIRE_STR("b"), 1};
    a->req = (struct transaction_request){.kind = kind,
                                          .index = INDEX,
                                          .transactional_id = id,
                                          .producer = producer,
                                          .timeout_ms = TIMEOUT_MS,
                                          .spare_id = 70 + n_used_ids,
                                          .commits = commits,
                                          .bumps = bumps,
                                          .origin = w.by,
                                          .n_partitions = 2,
                                          .partitions = a->partitions,
                                          .cb = request_cb,
                                          .arg = a};
    sim_node_call(w.node, 0, call_request, a);
    run_ms(20);
    return a;
}

static struct asked *send_request(enum transaction_request_kind kind,
                                  struct producer_identity producer,
                                  bool commits, bool bumps)
{
    return request_of(WIRE_STR("pays"), kind, producer, commits, bumps);
}

static struct producer_identity told(struct asked *a, enum kafka_error error)
{
    struct producer_identity next = a->req.next;
    ck_assert_int_eq(a->done, 1);
    ck_assert_int_eq(a->req.error, error);
    free(a);
    return next;
}

static struct producer_identity begun(void)
{
    struct producer_identity none = {-1, -1};
    return told(send_request(TRANSACTION_BEGIN, none, false, false),
                KAFKA_NONE);
}

static void added(struct producer_identity me, bool bumps)
{
    told(send_request(TRANSACTION_ADD, me, false, bumps), KAFKA_NONE);
}

static enum transaction_phase phase;
static int n_partitions;

static void view(void *arg, const struct transaction_view *v)
{
    (void)arg;
    phase = v->state->phase;
    n_partitions = v->n_partitions;
}

static enum transaction_phase phase_now(void)
{
    ck_assert_int_eq(
        transactions_describe(w.ts, INDEX, WIRE_STR("pays"), view, NULL),
        KAFKA_NONE);
    return phase;
}

static void call_marked(struct env *env, void *arg)
{
    (void)env;
    marked(*(enum kafka_error *)arg);
}

static void write_markers(enum kafka_error error)
{
    sim_node_call(w.node, 0, call_marked, &error);
    run_ms(20);
}

static void call_release(struct env *env, void *arg)
{
    (void)env, (void)arg;
    fake_release(w.host);
}

TEST_CASE("all", .timeout = 60);

/* ---- tests --------------------------------------------------------------- */

static void count_id(void *count, const struct transaction_view *v)
{
    (void)v;
    ++*(int *)count;
}

static int count_ids(void)
{
    int count = 0;
    ck_assert_int_eq(transactions_each(w.ts, &(int32_t){0}, count_id, &count),
                     KAFKA_NONE);
    return count;
}

TEST(test_transactions__a_short_expiration_time_is_checked_as_often)
{
    world_begin(1);
    id_expiration_ms = 30000;
    restart();
    (void)begun();
    run_ms(29000);
    ck_assert_int_eq(count_ids(), 1);
    run_ms(11000);
    ck_assert_int_eq(count_ids(), 0);
    world_end();
}

TEST(test_transactions__one_after_the_other)
{
    world_begin(1);
    struct producer_identity me = begun();
    ck_assert_int_eq(me.id, 70);
    ck_assert_int_eq(me.epoch, 0);
    for (int i = 0; i < 4; i++) {
        bool commits = i % 2 == 0, bumps = i >= 2;
        added(me, bumps);
        ck_assert_int_eq(phase_now(), TRANSACTION_ONGOING);
        ck_assert_int_eq(n_partitions, 2);
        me =
            told(send_request(TRANSACTION_END, me, commits, bumps), KAFKA_NONE);
        ck_assert_int_eq(me.epoch, i < 2 ? 0 : i - 1);
        ck_assert_int_eq(phase_now(), commits ? TRANSACTION_COMPLETE_COMMIT
                                              : TRANSACTION_COMPLETE_ABORT);
    }
    ck_assert_int_eq(w.n_commits, 4);
    ck_assert_int_eq(w.n_aborts, 4);
    restart();
    ck_assert_int_eq(phase_now(), TRANSACTION_COMPLETE_ABORT);
    world_end();
}

/* No marker is sent before the decision is committed, because the decision
 * could still change. */
TEST(test_transactions__decided_before_marked)
{
    world_begin(2);
    struct producer_identity me = begun();
    added(me, false);
    w.host->hold_commit = true;
    struct asked *end = send_request(TRANSACTION_END, me, true, false);
    run_ms(1000);
    ck_assert_int_eq(end->done, 0);
    ck_assert_int_eq(w.n_commits, 0);
    sim_node_call(w.node, 0, call_release, NULL);
    run_ms(20);
    told(end, KAFKA_NONE);
    ck_assert_int_eq(w.n_commits, 2);
    world_end();
}

/* KAFKA-19999: the next coordinator writes the markers again, and retries those
 * that fail. */
TEST(test_transactions__markers_survive_their_coordinator)
{
    world_begin(3);
    struct producer_identity me = begun();
    added(me, true);
    w.hold_markers = true;
    struct producer_identity next =
        told(send_request(TRANSACTION_END, me, true, true), KAFKA_NONE);
    ck_assert_int_eq(w.n_markers, 2);
    restart();
    ck_assert_int_eq(w.n_markers, 2);
    ck_assert_int_eq(phase_now(), TRANSACTION_PREPARE_COMMIT);
    write_markers(KAFKA_NOT_LEADER_OR_FOLLOWER);
    ck_assert_int_eq(phase_now(), TRANSACTION_PREPARE_COMMIT);
    run_ms(300);
    ck_assert_int_eq(w.n_markers, 2);
    /* KAFKA-18575: the next transaction begins as soon as the markers are
     * written. */
    struct asked *add = send_request(TRANSACTION_ADD, next, false, true);
    struct asked *again = send_request(TRANSACTION_END, me, true, true);
    ck_assert_int_eq(add->done, 0);
    ck_assert_int_eq(again->done, 0);
    write_markers(KAFKA_NONE);
    told(add, KAFKA_NONE);
    ck_assert_int_eq(again->done, 1);
    free(again);
    ck_assert_int_eq(phase_now(), TRANSACTION_ONGOING);
    ck_assert_int_eq(w.n_aborts, 0);
    world_end();
}

/* Waiting for the previous transaction's markers costs the next transaction no
 * extra fsync. */
TEST(test_transactions__next_one_stands_behind_the_end)
{
    world_begin(5);
    struct producer_identity me = begun();
    added(me, true);
    w.hold_markers = true;
    me = told(send_request(TRANSACTION_END, me, true, true), KAFKA_NONE);
    struct asked *add = send_request(TRANSACTION_ADD, me, false, true);
    w.host->hold_commit = true;
    write_markers(KAFKA_NONE);
    ck_assert_int_eq(phase_now(), TRANSACTION_ONGOING);
    ck_assert_int_eq(add->done, 0);
    sim_node_call(w.node, 0, call_release, NULL);
    run_ms(20);
    told(add, KAFKA_NONE);
    /* Ending the second transaction sends its own markers. */
    me = told(send_request(TRANSACTION_END, me, true, true), KAFKA_NONE);
    ck_assert_int_eq(w.n_markers, 2);
    /* A new producer that initializes meanwhile aborts the transaction that the
     * old producer is waiting to start. */
    add = send_request(TRANSACTION_ADD, me, false, true);
    struct asked *begin = send_request(
        TRANSACTION_BEGIN, (struct producer_identity){-1, -1}, false, true);
    w.host->hold_commit = true;
    write_markers(KAFKA_NONE);
    ck_assert_int_eq(phase_now(), TRANSACTION_PREPARE_ABORT);
    sim_node_call(w.node, 0, call_release, NULL);
    run_ms(20);
    told(add, KAFKA_NONE);
    write_markers(KAFKA_NONE);
    told(begin, KAFKA_NONE);
    ck_assert_int_eq(phase_now(), TRANSACTION_EMPTY);
    ck_assert_int_eq(w.n_aborts, 2);
    world_end();
}

/* librdkafka 3928: one InitProducerId is enough, even if the previous
 * producer's transaction must be aborted. */
TEST(test_transactions__begin_waits_for_the_end_librdkafka_3928)
{
    world_begin(4);
    struct producer_identity old = begun(), none = {-1, -1};
    added(old, false);
    w.hold_markers = true;
    struct asked *begin = send_request(TRANSACTION_BEGIN, none, false, false);
    ck_assert_int_eq(begin->done, 0);
    ck_assert_int_eq(w.n_aborts, 2);
    told(send_request(TRANSACTION_END, old, true, false),
         KAFKA_PRODUCER_FENCED);
    write_markers(KAFKA_NONE);
    struct producer_identity me = told(begin, KAFKA_NONE);
    ck_assert_int_eq(me.id, old.id);
    ck_assert_int_gt(me.epoch, old.epoch);
    told(send_request(TRANSACTION_ADD, old, false, false),
         KAFKA_PRODUCER_FENCED);
    added(me, false);
    /* InitProducerId times out if the markers are not written. */
    begin = send_request(TRANSACTION_BEGIN, none, false, false);
    run_ms(LIMIT_TRANSACTION_WAIT_MS + 200);
    told(begin, KAFKA_CONCURRENT_TRANSACTIONS);
    world_end();
}

/* KAFKA-9666: fencing while nothing commits uses one epoch, not one per
 * retry. */
TEST(test_transactions__fence_that_is_not_durable_yet_kafka_9666)
{
    struct asked *tries[10];
    const size_t n = sizeof tries / sizeof *tries;
    struct producer_identity none = {-1, -1};
    world_begin(6);
    struct producer_identity old = begun(), me;
    added(old, true);
    w.host->hold_commit = true;
    for (size_t i = 0; i < n; i++) {
        tries[i] = send_request(TRANSACTION_BEGIN, none, false, true);
        ck_assert_int_eq(tries[i]->done, 0);
    }
    run_ms(LIMIT_TRANSACTION_WAIT_MS);
    sim_node_call(w.node, 0, call_release, NULL);
    run_ms(200);
    for (size_t i = 0; i < n; i++) {
        told(tries[i], KAFKA_CONCURRENT_TRANSACTIONS);
    }
    me = begun();
    ck_assert_int_eq(me.id, old.id);
    /* One epoch fenced the old producer, and one went to the new producer. */
    ck_assert_int_eq(me.epoch, old.epoch + 2);
    world_end();
}

/* A client that lost its connection retries before its first request commits.
 * It must not fence itself. */
TEST(test_transactions__begin_is_repeated)
{
    world_begin(10);
    struct producer_identity old = begun(), me;
    w.host->hold_commit = true;
    struct asked *first = send_request(TRANSACTION_BEGIN, old, false, false);
    struct asked *again = send_request(TRANSACTION_BEGIN, old, false, false);
    ck_assert_int_eq(first->done, 0);
    ck_assert_int_eq(again->done, 0);
    sim_node_call(w.node, 0, call_release, NULL);
    run_ms(20);
    me = told(first, KAFKA_NONE);
    ck_assert_int_eq(me.epoch, old.epoch + 1);
    ck_assert_int_eq(told(again, KAFKA_NONE).epoch, me.epoch);
    /* The wait has a timeout. Another producer is fenced, but only once the new
     * epoch is committed. */
    w.host->hold_commit = true;
    first = send_request(TRANSACTION_BEGIN, me, false, false);
    again = send_request(TRANSACTION_BEGIN, me, false, false);
    struct asked *other = send_request(TRANSACTION_BEGIN, old, false, false);
    run_ms(LIMIT_TRANSACTION_WAIT_MS);
    sim_node_call(w.node, 0, call_release, NULL);
    run_ms(20);
    told(first, KAFKA_NONE);
    told(again, KAFKA_CONCURRENT_TRANSACTIONS);
    told(other, KAFKA_CONCURRENT_TRANSACTIONS);
    told(send_request(TRANSACTION_BEGIN, old, false, false),
         KAFKA_PRODUCER_FENCED);
    world_end();
}

TEST(test_transactions__aborted_when_time_is_up)
{
    world_begin(5);
    struct producer_identity me = begun();
    added(me, false);
    run_ms(TIMEOUT_MS - 1000);
    ck_assert_int_eq(phase_now(), TRANSACTION_ONGOING);
    run_ms(2000);
    ck_assert_int_eq(phase_now(), TRANSACTION_COMPLETE_ABORT);
    ck_assert_int_eq(w.n_aborts, 2);
    told(send_request(TRANSACTION_END, me, true, false), KAFKA_PRODUCER_FENCED);
    run_ms(3600000 + 700000); /* the id expires */
    ck_assert_int_eq(
        transactions_describe(w.ts, INDEX, WIRE_STR("pays"), view, NULL),
        KAFKA_TRANSACTIONAL_ID_NOT_FOUND);
    world_end();
}

TEST(test_transactions__commit_after_the_time_out_kafka_20785)
{
    world_begin(16);
    struct producer_identity me = begun();
    added(me, true);
    w.hold_markers = true;
    run_ms(TIMEOUT_MS + 1000);
    ck_assert_int_eq(phase_now(), TRANSACTION_PREPARE_ABORT);
    told(send_request(TRANSACTION_END, me, true, true), KAFKA_PRODUCER_FENCED);
    write_markers(KAFKA_NONE);
    ck_assert_int_eq(phase_now(), TRANSACTION_COMPLETE_ABORT);
    told(send_request(TRANSACTION_END, me, true, true), KAFKA_PRODUCER_FENCED);
    restart();
    told(send_request(TRANSACTION_END, me, true, true), KAFKA_PRODUCER_FENCED);
    world_end();
}

TEST(test_transactions__is_it_part_of_it)
{
    world_begin(6);
    struct producer_identity me = begun();
    told(send_request(TRANSACTION_VERIFY, me, false, false),
         KAFKA_INVALID_TXN_STATE);
    added(me, false);
    told(send_request(TRANSACTION_VERIFY, me, false, false), KAFKA_NONE);
    told(send_request(TRANSACTION_END, me, false, false), KAFKA_NONE);
    told(send_request(TRANSACTION_VERIFY, me, false, false),
         KAFKA_INVALID_TXN_STATE);
    world_end();
}

static void call_depose(struct env *env, void *arg)
{
    (void)env, (void)arg;
    fake_lead(w.host, false);
}

/* KAFKA-7519: no in-flight state is left behind. */
TEST(test_transactions__leadership_is_lost_kafka_7519)
{
    world_begin(7);
    struct producer_identity me = begun(), none = {-1, -1};
    added(me, false);
    w.hold_markers = true;
    told(send_request(TRANSACTION_END, me, true, false), KAFKA_NONE);
    struct asked *begin = send_request(TRANSACTION_BEGIN, none, false, false);
    sim_node_call(w.node, 0, call_depose, NULL);
    run_ms(20);
    told(begin, KAFKA_NOT_COORDINATOR);
    told(send_request(TRANSACTION_ADD, me, false, false),
         KAFKA_NOT_COORDINATOR);
    write_markers(KAFKA_NONE); /* the markers complete too late */
    world_end();
}

static void call_space(struct env *env, void *arg)
{
    (void)env, (void)arg;
    w.host->busy = false;
    fake_give_room(w.host);
}

/* The transaction completes once there is space, even though the log was full
 * and many requests were waiting. */
TEST(test_transactions__end_is_written_when_there_is_room)
{
    struct asked *others[LIMIT_TURN_WRITES + 1];
    struct producer_identity none = {-1, -1};
    world_begin(8);
    struct producer_identity me = begun();
    added(me, true);
    w.hold_markers = true;
    told(send_request(TRANSACTION_END, me, true, true), KAFKA_NONE);
    w.host->busy = true;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        others[i] = request_of(WIRE_STR("others"), TRANSACTION_BEGIN, none,
                               false, false);
        ck_assert_int_eq(others[i]->done, 0);
    }
    write_markers(KAFKA_NONE);
    ck_assert_int_eq(phase_now(), TRANSACTION_PREPARE_COMMIT);
    sim_node_call(w.node, 0, call_space, NULL);
    run_ms(500);
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        told(others[i], KAFKA_NONE);
    }
    ck_assert_int_eq(phase_now(), TRANSACTION_COMPLETE_COMMIT);
    world_end();
}

/* A direct write to the transaction state topic, as an administrator may
 * make. */
struct written {
    struct partition_produce req;
    struct batch_builder builder;
    bool done;
};

static void on_written(struct partition_produce *req)
{
    struct written *d = req->arg;
    ck_assert_int_eq(req->error, KAFKA_NONE);
    batch_builder_free(&d->builder);
    d->done = true;
}

static void call_write(struct env *env, void *arg)
{
    struct written *d = arg;
    (void)env;
    partition_produce(w.p, &d->req);
}

static void write_state(const struct transaction_state *state)
{
    struct written d = {.req = {.acks = -1, .api_version = 9, .own = true}};
    const struct transaction_record r = {.id = WIRE_STR("pays"),
                                         .state = *state};
    size_t size;
    batch_builder_init(&d.builder, CODEC_NONE);
    transaction_record_add(&d.builder, 1, &r);
    ck_assert_int_eq(batch_builder_finish(&d.builder, &d.req.batch, &size),
                     ERR_OK);
    d.req.size = (uint32_t)size;
    d.req.cb = on_written;
    d.req.arg = &d;
    sim_node_call(w.node, 0, call_write, &d);
    run_ms(20);
    ck_assert(d.done);
}

TEST(test_transactions__somebody_else_writes)
{
    world_begin(9);
    struct producer_identity me = begun();
    struct transaction_state state = {.phase = TRANSACTION_COMPLETE_COMMIT,
                                      .producer = me,
                                      .before = {-1, -1},
                                      .next_producer_id = -1,
                                      .timeout_ms = TIMEOUT_MS,
                                      .started_ms = -1};
    added(me, false);
    w.hold_markers = true;
    told(send_request(TRANSACTION_END, me, true, false), KAFKA_NONE);
    write_state(&state);
    write_markers(KAFKA_NONE);
    ck_assert_int_eq(phase_now(), TRANSACTION_COMPLETE_COMMIT);
    added(me, false);
    told(send_request(TRANSACTION_END, me, true, false), KAFKA_NONE);
    write_markers(KAFKA_NONE);
    ck_assert_int_eq(phase_now(), TRANSACTION_COMPLETE_COMMIT);
    /* A state record with an epoch that is never issued is ignored. */
    state.phase = TRANSACTION_ONGOING;
    state.producer.epoch = INT16_MAX;
    write_state(&state);
    run_ms(2 * TIMEOUT_MS);
    ck_assert_int_eq(phase_now(), TRANSACTION_COMPLETE_COMMIT);
    world_end();
}

/* KAFKA-18660: when the epochs run out, the response has the client's next
 * producer id. */
TEST(test_transactions__end_of_epochs_names_the_next_producer_kafka_18660)
{
    world_begin(11);
    struct producer_identity me = {7, TRANSACTION_EPOCH_LAST};
    const struct transaction_state state = {
        .phase = TRANSACTION_COMPLETE_COMMIT,
        .producer = me,
        .before = {-1, -1},
        .next_producer_id = -1,
        .bumps = true,
        .timeout_ms = TIMEOUT_MS,
        .started_ms = -1};
    write_state(&state);
    added(me, true);
    me = told(send_request(TRANSACTION_END, me, true, true), KAFKA_NONE);
    ck_assert_int_eq(me.id, 70);
    ck_assert_int_eq(me.epoch, 0);
    added(me, true);
    told(send_request(TRANSACTION_END, me, true, true), KAFKA_NONE);
    world_end();
}

static void call_lead(struct env *env, void *arg)
{
    (void)env, (void)arg;
    fake_lead(w.host, true);
}

static void lead_again(void)
{
    sim_node_call(w.node, 0, call_depose, NULL);
    run_ms(20);
    sim_node_call(w.node, 0, call_lead, NULL);
    run_ms(100);
}

/* Results of an earlier term's markers do not count in this term. */
TEST(test_transactions__late_markers_count_for_nobody_kafka_16352)
{
    world_begin(12);
    struct producer_identity me = begun();
    added(me, true);
    w.hold_markers = true;
    me = told(send_request(TRANSACTION_END, me, true, true), KAFKA_NONE);
    struct transaction_marker *late[2] = {w.markers[0], w.markers[1]};
    w.n_markers = 0;
    lead_again();
    write_markers(KAFKA_NONE);
    added(me, true);
    told(send_request(TRANSACTION_END, me, false, true), KAFKA_NONE);
    struct transaction_marker *own[2] = {w.markers[0], w.markers[1]};
    memcpy(w.markers, late, sizeof late);
    write_markers(KAFKA_NONE);
    ck_assert_int_eq(phase_now(), TRANSACTION_PREPARE_ABORT);
    memcpy(w.markers, own, sizeof own);
    w.n_markers = 2;
    write_markers(KAFKA_NONE);
    ck_assert_int_eq(phase_now(), TRANSACTION_COMPLETE_ABORT);
    world_end();
}

TEST(test_transactions__verified_while_it_is_added_kafka_14904)
{
    world_begin(13);
    struct producer_identity me = begun();
    w.host->hold_commit = true;
    struct asked *add = send_request(TRANSACTION_ADD, me, false, false);
    struct asked *verify = send_request(TRANSACTION_VERIFY, me, false, false);
    ck_assert_int_eq(verify->done, 0);
    sim_node_call(w.node, 0, call_release, NULL);
    run_ms(20);
    told(add, KAFKA_NONE);
    told(verify, KAFKA_NONE);
    world_end();
}

TEST(test_transactions__expires_while_leaders_move_redpanda_8566)
{
    world_begin(14);
    added(begun(), false);
    w.hold_markers = true;
    run_ms(TIMEOUT_MS + 1000);
    write_markers(KAFKA_NOT_LEADER_OR_FOLLOWER);
    restart();
    write_markers(KAFKA_NOT_LEADER_OR_FOLLOWER);
    run_ms(300);
    ck_assert_int_eq(phase_now(), TRANSACTION_PREPARE_ABORT);
    write_markers(KAFKA_NONE);
    ck_assert_int_eq(phase_now(), TRANSACTION_COMPLETE_ABORT);
    ck_assert_int_eq(w.n_commits, 0);
    world_end();
}

TEST(test_transactions__expires_though_begun_by_a_clock_ahead)
{
    world_begin(15);
    write_state(&(struct transaction_state){
        .phase = TRANSACTION_ONGOING,
        .producer = {7, 0},
        .before = {-1, -1},
        .next_producer_id = -1,
        .timeout_ms = TIMEOUT_MS,
        .started_ms = env_wall_ms(w.host->env) + 86400000});
    run_ms(TIMEOUT_MS - 1000);
    ck_assert_int_eq(phase_now(), TRANSACTION_ONGOING);
    run_ms(2000);
    ck_assert_int_eq(phase_now(), TRANSACTION_COMPLETE_ABORT);
    world_end();
}

/* ---- delayed requests of producers that keep their epoch ----------------- */
static struct end_guard_origin connect_as(uint64_t number)
{
    w.by = (struct end_guard_origin){number, env_now_ms(w.host->env)};
    run_ms(5);
    return w.by;
}

/* Delays the EndTxn of a commit and of an abort, with and without a leader
 * change. */
TEST(test_transactions__delayed_end_jepsen_bufstream)
{
    world_begin(16);
    struct producer_identity me = begun();
    for (uint64_t i = 0; i < 4; i++) {
        bool commits = i % 2 == 0;
        struct end_guard_origin given_up = connect_as(3 * i);
        added(me, false);
        struct end_guard_origin retry = connect_as(3 * i + 1);
        told(send_request(TRANSACTION_END, me, commits, false), KAFKA_NONE);
        added(me, false);
        if (i >= 2) {
            lead_again();
            retry = connect_as(3 * i + 2);
        }
        w.by = given_up;
        told(send_request(TRANSACTION_END, me, commits, false),
             KAFKA_CONCURRENT_TRANSACTIONS);
        ck_assert_int_eq(phase_now(), TRANSACTION_ONGOING);
        w.by = retry;
        told(send_request(TRANSACTION_END, me, !commits, false), KAFKA_NONE);
        ck_assert_int_eq(phase_now(), commits ? TRANSACTION_COMPLETE_ABORT
                                              : TRANSACTION_COMPLETE_COMMIT);
    }
    world_end();
}

/* A client adds partitions on one connection and sends EndTxn on another. */
TEST(test_transactions__doubted_end_is_taken_when_repeated)
{
    world_begin(17);
    struct end_guard_origin adds = connect_as(1), ends = connect_as(2);
    struct producer_identity me = begun();
    for (int i = 0; i < 3; i++) {
        w.by = adds;
        added(me, false);
        w.by = ends;
        /* Except in an epoch's first transaction, EndTxn must be repeated. */
        if (i > 0) {
            told(send_request(TRANSACTION_END, me, true, false),
                 KAFKA_CONCURRENT_TRANSACTIONS);
        }
        told(send_request(TRANSACTION_END, me, true, false), KAFKA_NONE);
    }
    ck_assert_int_eq(w.n_commits, 6);
    world_end();
}

/* Completes all markers, but fails those for topics whose names begin with "a",
 * which come first. */
static void call_marked_but_first(struct env *env, void *arg)
{
    int *n_written = arg;
    (void)env;
    while (w.n_markers > 0) {
        struct transaction_marker *m = w.markers[--w.n_markers];
        bool fails = m->topic[0] == 'a';
        *n_written += !fails;
        transactions_marked(m, fails ? KAFKA_NOT_COORDINATOR : KAFKA_NONE);
    }
}

/* on_mark checks how many markers are in flight. */
TEST(test_transactions__many_markers_are_written_in_slices)
{
    enum { N = 4 * MARKERS_MAX };
    static struct transaction_partition partitions[N];
    static char names[N][8];
    int n_written = 0;
    world_begin(14);
    struct producer_identity me = begun();
    for (int i = 0; i < N; i++) {
        snprintf(names[i], sizeof names[i], "%c%04d", i < N / 2 ? 'a' : 'b', i);
        partitions[i] =
            (struct transaction_partition){wire_str_of(names[i]), 5};
    }
    struct asked *add = send_request(TRANSACTION_VERIFY, me, false, true);
    add->done = 0;
    add->req.kind = TRANSACTION_ADD;
    add->req.n_partitions = N;
    add->req.partitions = partitions;
    sim_node_call(w.node, 0, call_request, add);
    run_ms(20);
    told(add, KAFKA_NONE);
    w.hold_markers = true;
    told(send_request(TRANSACTION_END, me, true, true), KAFKA_NONE);
    write_markers(KAFKA_NOT_COORDINATOR);
    run_ms(200);
    sim_node_call(w.node, 0, call_marked_but_first, &n_written);
    run_ms(200);
    ck_assert_int_eq(n_written, N / 2);
    ck_assert_int_eq(phase_now(), TRANSACTION_PREPARE_COMMIT);
    write_markers(KAFKA_NONE);
    ck_assert_int_eq(phase_now(), TRANSACTION_COMPLETE_COMMIT);
    world_end();
}

/* ---- holding commits ----------------------------------------------------- */
static void hold_done(struct commit_hold *h)
{
    h->cb = NULL;
}

static void call_hold(struct env *env, void *arg)
{
    (void)env;
    transactions_hold(w.ts, arg);
}

static int holds_begun;

/* Returns the number of earlier commits that still lack markers. */
static int32_t hold(uint8_t id, uint32_t ms, enum kafka_error expected)
{
    struct commit_hold h = {
        .index = INDEX, .id = {{id}}, .duration_ms = ms, .cb = hold_done};
    sim_node_call(w.node, 0, call_hold, &h);
    run_ms(20);
    ck_assert(h.cb == NULL);
    ck_assert_int_eq(h.error, expected);
    holds_begun += h.began;
    return h.committing;
}

static void transact(struct producer_identity me, bool commits)
{
    added(me, false);
    told(send_request(TRANSACTION_END, me, commits, false), KAFKA_NONE);
}

TEST(test_transactions__hold_drains_old_commits_and_delays_new_ones)
{
    world_begin(1);
    struct producer_identity me = begun();
    w.hold_markers = true;
    transact(me, true);
    holds_begun = 0;
    ck_assert_int_eq(hold(1, 5000, KAFKA_NONE), 1);
    w.hold_markers = false;
    write_markers(KAFKA_NOT_LEADER_OR_FOLLOWER);
    run_ms(300);
    ck_assert_int_eq(hold(1, 5000, KAFKA_NONE), 0);
    w.n_commits = 0;
    transact(me, false);
    transact(me, true);
    run_ms(1000);
    ck_assert_int_eq(hold(1, 5000, KAFKA_NONE), 0);
    hold(2, 5000, KAFKA_CONCURRENT_TRANSACTIONS);
    hold(2, 0, KAFKA_REQUEST_TIMED_OUT);
    ck_assert_int_eq(w.n_aborts, 2);
    ck_assert_int_eq(w.n_commits, 0);
    hold(1, 0, KAFKA_NONE);
    ck_assert_int_eq(holds_begun, 1);
    ck_assert_int_eq(w.n_commits, 2);
    world_end();
}

TEST(test_transactions__hold_that_ended_early_cannot_be_released, 0, 2)
{
    world_begin(1);
    struct producer_identity me = begun();
    hold(1, 1000, KAFKA_NONE);
    transact(me, true);
    run_ms(600);
    hold(1, 1000, KAFKA_NONE);
    ck_assert_int_eq(w.n_commits, 0);
    if (_i == 0) {
        run_ms(600);
        hold(1, 1000, KAFKA_REQUEST_TIMED_OUT);
    } else {
        restart();
    }
    ck_assert_int_eq(w.n_commits, 2);
    hold(1, 0, KAFKA_REQUEST_TIMED_OUT);
    world_end();
}

/* A restart may follow a restore from backup, so a producer may already hold
 * the next epoch. */
TEST(test_transactions__epochs_after_a_restart_are_unpredictable)
{
    world_begin(1);
    struct producer_identity first = begun(), me = first;
    int n_consecutive = 0;
    n_used_ids = 1;
    for (int i = 0; i < 100; i++) {
        struct producer_identity old = me;
        restart();
        me = begun();
        ck_assert(me.id == old.id ? me.epoch > old.epoch : me.epoch == 0);
        if (me.id != old.id) {
            break;
        }
        n_consecutive += me.epoch == old.epoch + 1;
        told(send_request(TRANSACTION_ADD, old, false, false),
             KAFKA_PRODUCER_FENCED);
        me.epoch++;
        ck_assert_int_eq(begun().epoch, me.epoch);
    }
    ck_assert_int_eq(n_consecutive, 0);
    ck_assert_int_ne(me.id, first.id);
    n_used_ids = 0;
    world_end();
}

#define UNUSED_IDS 5000

static void call_begin_many(struct env *env, void *arg)
{
    struct asked *all = arg;
    static char names[UNUSED_IDS][8];
    for (int i = 0; i < UNUSED_IDS; i++) {
        snprintf(names[i], sizeof names[i], "%d", i);
        all[i].req = (struct transaction_request){
            .kind = TRANSACTION_BEGIN,
            .index = INDEX,
            .transactional_id = wire_str_of(names[i]),
            .producer = {-1, -1},
            .timeout_ms = TIMEOUT_MS,
            .spare_id = 1000 + i,
            .cb = request_cb,
            .arg = &all[i]};
        call_request(env, &all[i]);
    }
}

TEST(test_transactions__any_number_of_unused_ids_expires_in_one_check)
{
    struct asked *all = calloc(UNUSED_IDS, sizeof *all);
    world_begin(1);
    (void)begun();
    sim_node_call(w.node, 0, call_begin_many, all);
    run_ms(3500 * 1000);
    ck_assert_int_eq(count_ids(), UNUSED_IDS + 1);
    (void)begun();
    run_ms(710 * 1000);
    ck_assert_int_eq(count_ids(), 1);
    restart();
    run_ms(1000);
    ck_assert_int_eq(count_ids(), 1);
    ck_assert_int_eq(phase_now(), TRANSACTION_EMPTY);
    world_end();
    free(all);
}

/* ---- wide transactions --------------------------------------------------- */
struct additions {
    struct asked *each;
    int n;
};

static void call_additions(struct env *env, void *arg)
{
    const struct additions *all = arg;
    for (int i = 0; i < all->n; i++) {
        call_request(env, &all->each[i]);
    }
}

static bool are_done(void *arg)
{
    const struct additions *all = arg;
    return all->each[all->n - 1].done > 0;
}

/* The i-th partition that a wide transaction uses; not in ascending order. */
static int32_t wide_partition(int i)
{
    return i * 1237 % WIDE;
}

static void prepare_addition(struct asked *a, struct producer_identity me,
                             int i)
{
    w.is_wide = true;
    a->partitions[0] =
        (struct transaction_partition){WIRE_STR("wide"), wide_partition(i)};
    a->req = (struct transaction_request){.kind = TRANSACTION_ADD,
                                          .index = INDEX,
                                          .transactional_id = WIRE_STR("pays"),
                                          .producer = me,
                                          .bumps = true,
                                          .n_partitions = 1,
                                          .partitions = a->partitions,
                                          .cb = request_cb,
                                          .arg = a};
}

/* Adds `n` partitions in one event loop iteration, with a request for each, as
 * their leaders do. */
static enum kafka_error add_wide(struct producer_identity me, int from, int n)
{
    struct additions all = {calloc((size_t)n, sizeof *all.each), n};
    for (int i = 0; i < n; i++) {
        prepare_addition(&all.each[i], me, from + i);
    }
    sim_node_call(w.node, 0, call_additions, &all);
    ck_assert(sim_run_while_not(w.sim, are_done, &all, 10 * SIM_S));
    enum kafka_error error = all.each[0].req.error;
    for (int i = 0; i < n; i++) {
        ck_assert(all.each[i].done == 1 && all.each[i].req.error == error);
    }
    free(all.each);
    return error;
}

static void add_slowly(struct producer_identity me, int from, int n)
{
    for (int i = from; i < from + n; i++) {
        ck_assert_int_eq(add_wide(me, i, 1), KAFKA_NONE);
    }
}

/* Checks that exactly these partitions have got a marker since the last
 * check. */
static void expect_markers(int from, int n)
{
    for (int i = 0; i < WIDE; i++) {
        ck_assert_int_eq(w.wide_markers[wide_partition(i)],
                         i >= from && i < from + n);
        ck_assert(!w.has_addition[i]);
    }
    memset(w.wide_markers, 0, sizeof w.wide_markers);
}

static struct producer_identity commit_wide(struct producer_identity me,
                                            int from, int n)
{
    me = told(send_request(TRANSACTION_END, me, true, true), KAFKA_NONE);
    ck_assert_int_eq(phase_now(), TRANSACTION_COMPLETE_COMMIT);
    expect_markers(from, n);
    return me;
}

/* A new coordinator's producer, whose transactions may last long. */
static struct producer_identity begun_patiently(void)
{
    struct asked *a = send_request(TRANSACTION_VERIFY, transaction_new.producer,
                                   false, false);
    a->done = 0;
    a->req.kind = TRANSACTION_BEGIN;
    a->req.timeout_ms = 900000;
    sim_node_call(w.node, 0, call_request, a);
    run_ms(20);
    return told(a, KAFKA_NONE);
}

/* The first list and the list at the end take 4 bytes per partition each. */
TEST(test_transactions__simultaneous_additions_share_a_record, 0, 2)
{
    world_begin(1);
    fake_level = _i == 0 ? LEVEL_TXN_ADDITIONS - 1 : LEVEL_NEWEST;
    struct producer_identity me = begun();
    ck_assert_int_eq(add_wide(me, 0, 1000), KAFKA_NONE);
    struct producer_identity next = commit_wide(me, 0, 1000);
    ck_assert_uint_lt(w.log_bytes, 9000);
    ck_assert_int_eq(add_wide(me, 0, 10), KAFKA_PRODUCER_FENCED);
    /* These wait for the markers of the transaction before them. */
    ck_assert_int_eq(add_wide(next, 0, 1), KAFKA_NONE);
    w.hold_markers = true;
    next = told(send_request(TRANSACTION_END, next, true, true), KAFKA_NONE);
    ck_assert_int_eq(add_wide(next, 1, 10), KAFKA_CONCURRENT_TRANSACTIONS);
    world_end();
}

TEST(test_transactions__an_outdated_epoch_shares_no_result)
{
    static struct asked each[6];
    struct additions all = {each, 6};
    world_begin(1);
    struct producer_identity old = begun(), me = begun();
    for (int i = 0; i < all.n; i++) {
        prepare_addition(&each[i], i % 2 == 0 ? me : old,
                         i % 2 == 0 ? i / 2 : 100 + i);
    }
    sim_node_call(w.node, 0, call_additions, &all);
    run_ms(20);
    for (int i = 0; i < all.n; i++) {
        ck_assert_int_eq(each[i].done, 1);
        ck_assert_int_eq(each[i].req.error,
                         i % 2 == 0 ? KAFKA_NONE : KAFKA_PRODUCER_FENCED);
    }
    commit_wide(me, 0, 3);
    world_end();
}

TEST(test_transactions__slow_additions_cost_linear_bytes)
{
    world_begin(1);
    struct producer_identity me = begun_patiently();
    for (int n = WIDE / 10; n <= WIDE; n *= 10) {
        uint64_t bytes = w.log_bytes,
                 allocations = sim_node_allocations(w.node);
        add_slowly(me, 0, n);
        me = commit_wide(me, 0, n);
        ck_assert_uint_lt((w.log_bytes - bytes) / (uint64_t)n, 220);
        ck_assert_uint_lt(
            (sim_node_allocations(w.node) - allocations) / (uint64_t)n, 80);
    }
    world_end();
}

TEST(test_transactions__no_additions_if_small_or_not_finalized, 0, 2)
{
    int n = _i == 0 ? 50 : 300;
    world_begin(1);
    fake_level = _i == 0 ? LEVEL_NEWEST : LEVEL_TXN_ADDITIONS - 1;
    struct producer_identity me = begun();
    add_slowly(me, 0, n);
    commit_wide(me, 0, n);
    ck_assert_int_eq(w.n_additions, 0);
    world_end();
}

static void call_flush(struct env *env, void *arg)
{
    (void)env, (void)arg;
    (void)fake_settle(w.host);
}

/* Each transaction uses other partitions, and ends by a commit, a timeout or a
 * new producer. */
TEST(test_transactions__additions_survive_compaction_and_restarts, 0, 3)
{
    world_begin(20 + (uint64_t)_i);
    w.segment_bytes = 2500;
    restart();
    struct prng *prng = sim_prng(w.sim);
    for (int round = 0, from = 0; round < 3; round++) {
        struct producer_identity me = begun_patiently();
        int n = 100;
        ck_assert_int_eq(add_wide(me, from, n), KAFKA_NONE);
        for (int step = 0; step < 4; step++) {
            int more = 1 + (int)prng_below(prng, 20);
            add_slowly(me, from + n, more);
            n += more;
            if (step == 0 || prng_chance(prng, 1, 2)) {
                sim_node_call(w.node, 0, call_flush, NULL);
                run_ms(6000);
            }
            sim_node_crash(w.node, SIM_DROP_ALL);
            sim_node_restart(w.node);
            run_ms(500);
            ck_assert_int_eq(phase_now(), TRANSACTION_ONGOING);
            ck_assert_int_eq(n_partitions, n);
        }
        if ((round + _i) % 3 == 0) {
            commit_wide(me, from, n);
        } else if ((round + _i) % 3 == 1) {
            run_ms(900000);
            expect_markers(from, n);
        } else {
            begun();
            expect_markers(from, n);
        }
        from += n;
    }
    ck_assert_int_gt(w.n_additions, 50);
    ck_assert_int_gt(segments_compacted(&w.p->segments).v, 50);
    world_end();
}

/* Small additions must not build up a list that is too large to write. */
TEST(test_transactions__the_widest_transaction_can_end, 0, 2)
{
    int n = 0;
    world_begin(1);
    *(_i == 0 ? &w.batch_bytes_max : &w.segment_bytes) = 1500;
    restart();
    struct producer_identity me = begun();
    while (add_wide(me, n, 20) == KAFKA_NONE) {
        n += 20;
        ck_assert_int_lt(n, WIDE);
    }
    ck_assert_int_gt(w.n_additions, 0);
    commit_wide(me, 0, n);
    world_end();
}
