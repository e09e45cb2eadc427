/* Requests whose reads do not return. Each request is freed as soon as it has
 * failed, so a later use of it shows under a sanitizer. */
#include "partition/partition_impl.h"
#include "tests/unit/support/partition_world.h"
#include "tests/unit/support/runner/test.h"

#define BATCHES 40
#define BATCH_BYTES 100000
#define MB (1 << 20)

static void begin(void)
{
    world_begin(1);
    for (int i = 0; i < BATCHES; i++) {
        produce_plain(1, 1000 + i, BATCH_BYTES);
    }
    settle_and_evict();
}

static void stall_for(uint64_t seconds)
{
    sim_disk_stall(w.node, sim_now_ns(w.sim) + seconds * SIM_S);
}

static bool is_unused(void *unused)
{
    (void)unused;
    return w.p->refs == 1;
}

/* Lets the reads return, and checks that they leave nothing behind. */
static void end(void)
{
    sim_disk_stall(w.node, 0);
    sim_run_for(w.sim, 5 * SIM_S);
    ck_assert(fetch_shard_is_idle(w.shard));
    ck_assert(is_unused(NULL) ||
              sim_run_while_not(w.sim, is_unused, NULL, SIM_S));
    ck_assert(!partition_shard_is_short(w.shard));
    world_end();
}

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

static void call_follow(struct env *env, void *arg)
{
    (void)env;
    fake_lead(arg, false);
}

static struct fetched *fetch_begin(int64_t offset, int8_t isolation)
{
    struct fetched *f = malloc(sizeof *f);
    *f = fetch_req(offset, MB / 4);
    f->req.isolation = isolation;
    f->req.from_follower_ok = true;
    sim_node_call(w.node, 0, call_fetch, f);
    return f;
}

static enum kafka_error fetch_end(struct fetched *f, uint64_t within_ms)
{
    ck_assert(f->done ||
              sim_run_while_not(w.sim, is_set, &f->done, within_ms * SIM_MS));
    enum kafka_error error = f->error;
    ck_assert((f->bytes > 0) == (error == KAFKA_NONE));
    free(f);
    return error;
}

TEST_CASE("hung_reads", .timeout = 60);

/* The fetches exceed the memory for reads, so some of them queue. */
TEST(test_hung__fetches_fail_when_leadership_leaves)
{
    struct fetched *all[BATCHES];
    begin();
    stall_for(100);
    for (int i = 0; i < BATCHES; i++) {
        all[i] = fetch_begin(i, 0);
    }
    ck_assert(!list_empty(&w.shard->fetch.reads));
    sim_run_for(w.sim, SIM_S);
    sim_node_call(w.node, 0, call_follow, w.host);
    sim_run_for(w.sim, 200 * SIM_MS);
    for (int i = 0; i < BATCHES; i++) {
        ck_assert_int_eq(fetch_end(all[i], 0), KAFKA_NOT_LEADER_OR_FOLLOWER);
    }
    ck_assert_uint_eq(fetch_read_bytes(&w.shard->fetch), 0);
    end();
}

TEST(test_hung__a_prompt_read_survives_a_change_of_leader)
{
    begin();
    struct fetched *f = fetch_begin(0, 0);
    sim_node_call(w.node, 0, call_follow, w.host);
    ck_assert_int_eq(fetch_end(f, 100), KAFKA_NONE);
    end();
}

/* On a leader, and on a follower. */
TEST(test_hung__fetches_fail_while_the_disk_stalls, 0, 2)
{
    enum kafka_error error =
        _i == 0 ? KAFKA_KAFKA_STORAGE_ERROR : KAFKA_NOT_LEADER_OR_FOLLOWER;
    begin();
    if (_i == 1) {
        sim_node_call(w.node, 0, call_follow, w.host);
    }
    stall_for(10);
    ck_assert_int_eq(fetch_end(fetch_begin(0, 0), 3200), error);
    uint64_t reads = sim_disk_ops(w.node, SIM_DISK_READ);
    ck_assert_int_eq(fetch_end(fetch_begin(1, 0), 0), error);
    sim_run_for(w.sim, 8 * SIM_S);
    ck_assert_uint_eq(sim_disk_ops(w.node, SIM_DISK_READ), reads);
    ck_assert_int_eq(fetch_end(fetch_begin(0, 0), 100), KAFKA_NONE);
    end();
}

TEST(test_hung__a_fetch_that_waits_for_a_read_ahead_fails)
{
    int64_t offset = 0;
    begin();
    while (!fetch_is_reading_ahead(&w.p->read_ahead)) {
        struct fetched *f = fetch_begin(offset, 0);
        ck_assert(sim_run_while_not(w.sim, is_set, &f->done, SIM_S));
        offset = f->last + 1;
        ck_assert_int_lt(offset, BATCHES);
        free(f);
    }
    stall_for(100);
    ck_assert_int_eq(fetch_end(fetch_begin(offset, 0), 3200),
                     KAFKA_KAFKA_STORAGE_ERROR);
    end();
}

static void marker_done(struct partition_end *req)
{
    ck_assert_int_eq(req->error, KAFKA_NONE);
}

static void call_abort(struct env *env, void *arg)
{
    (void)env;
    partition_end_transaction(w.p, arg);
}

static bool has_batches(void *fetched)
{
    return ((struct fetched *)fetched)->req.pins != NULL;
}

TEST(test_hung__the_search_for_aborted_transactions_fails)
{
    struct partition_end abort = {
        .producer_id = 7, .control = {CONTROL_ABORT, 0}, .cb = marker_done};
    fake_level = LEVEL_TRANSACTIONS;
    world_begin(1);
    w.attributes = BATCH_TRANSACTIONAL;
    produce_as(7, 0, 0, 1, KAFKA_NONE);
    sim_node_call(w.node, 0, call_abort, &abort);
    run();
    settle_and_evict();
    struct fetched *f = fetch_begin(0, 1);
    ck_assert(sim_run_while_not(w.sim, has_batches, f, SIM_S));
    stall_for(100);
    ck_assert_int_eq(fetch_end(f, 3200), KAFKA_KAFKA_STORAGE_ERROR);
    end();
}

TEST(test_hung__a_search_by_time_fails)
{
    struct listed *l = malloc(sizeof *l);
    *l = (struct listed){.req = {.timestamp = 1010,
                                 .current_leader_epoch = -1,
                                 .cb = listed_cb,
                                 .arg = l}};
    begin();
    stall_for(100);
    sim_node_call(w.node, 0, call_list, l);
    ck_assert(sim_run_while_not(w.sim, is_set, &l->done, 3200 * SIM_MS));
    ck_assert_int_eq(l->req.error, KAFKA_KAFKA_STORAGE_ERROR);
    free(l);
    ck_assert_int_eq(list_at(1010, 11).error, KAFKA_KAFKA_STORAGE_ERROR);
    ck_assert_int_eq(list_offset(-1), BATCHES);
    end();
}

static void timestamp_done(struct partition_timestamp *req)
{
    ck_assert(!*(bool *)req->arg);
    *(bool *)req->arg = true;
}

static void call_timestamp(struct env *env, void *arg)
{
    (void)env;
    ck_assert(!partition_timestamp_at(w.p, arg));
}

TEST(test_hung__a_timestamp_stays_unknown)
{
    bool done = false;
    struct partition_timestamp *req = malloc(sizeof *req);
    *req = (struct partition_timestamp){.cb = timestamp_done, .arg = &done};
    begin();
    stall_for(100);
    sim_node_call(w.node, 0, call_timestamp, req);
    ck_assert(sim_run_while_not(w.sim, is_set, &done, 3200 * SIM_MS));
    ck_assert_int_eq(req->timestamp_ms, -1);
    free(req);
    end();
}

TEST(test_hung__a_retry_succeeds_on_a_disk_that_is_only_slow)
{
    begin();
    stall_for(5);
    ck_assert_int_eq(fetch_end(fetch_begin(0, 0), 3200),
                     KAFKA_KAFKA_STORAGE_ERROR);
    sim_run_for(w.sim, 3 * SIM_S);
    for (int i = 0; i < 10; i++) {
        stall_for(5);
        ck_assert_int_eq(fetch_end(fetch_begin(0, 0), 6000), KAFKA_NONE);
    }
    sim_run_for(w.sim, 31 * SIM_S); /* the extension ends */
    stall_for(100);
    ck_assert_int_eq(fetch_end(fetch_begin(0, 0), 3200),
                     KAFKA_KAFKA_STORAGE_ERROR);
    end();
}

TEST(test_hung__a_pause_of_the_process_is_no_stall)
{
    begin();
    stall_for(11);
    struct fetched *f = fetch_begin(0, 0);
    sim_node_pause(w.node, sim_now_ns(w.sim) + 10 * SIM_S);
    ck_assert_int_eq(fetch_end(f, 12000), KAFKA_NONE);
    end();
}

/* With and without prompt reads between the two. */
TEST(test_hung__a_second_hang_is_found_promptly, 0, 2)
{
    begin();
    stall_for(15);
    ck_assert_int_eq(fetch_end(fetch_begin(0, 0), 3200),
                     KAFKA_KAFKA_STORAGE_ERROR);
    sim_run_for(w.sim, 16 * SIM_S);
    if (_i == 1) {
        ck_assert_int_eq(fetch_end(fetch_begin(0, 0), 100), KAFKA_NONE);
    }
    stall_for(100);
    ck_assert_int_eq(fetch_end(fetch_begin(0, 0), _i == 1 ? 3200 : 6200),
                     KAFKA_KAFKA_STORAGE_ERROR);
    end();
}

/* The read that hangs is a fetch's, or that of a search by time. */
TEST(test_hung__one_read_does_not_stop_other_segments, 0, 2)
{
    world_begin(1);
    w.config.segment_bytes = MB;
    partition_configure(w.p, &w.config);
    for (int i = 0; i < BATCHES; i++) {
        produce_plain(1, 1000 + i, BATCH_BYTES);
        settle_and_evict();
    }
    ck_assert_uint_gt(partition_segment_count(w.p), 2);
    sim_disk_delay(w.node, false, SIM_DISK_READ, UINT64_MAX);
    if (_i == 0) {
        ck_assert_int_eq(fetch_end(fetch_begin(0, 0), 3200),
                         KAFKA_KAFKA_STORAGE_ERROR);
    } else {
        struct listed l = {.req = {.timestamp = 1005,
                                   .current_leader_epoch = -1,
                                   .cb = listed_cb,
                                   .arg = &l}};
        sim_node_call(w.node, 0, call_list, &l);
        ck_assert(sim_run_while_not(w.sim, is_set, &l.done, 3200 * SIM_MS));
        ck_assert_int_eq(l.req.error, KAFKA_KAFKA_STORAGE_ERROR);
    }
    sim_disk_delay(w.node, false, SIM_DISK_READ, 1); /* for later reads */
    for (int i = 0; i < 10; i++) {
        ck_assert_int_eq(fetch_end(fetch_begin(25, 0), 100), KAFKA_NONE);
        if (_i == 0) {
            ck_assert_int_eq(fetch_end(fetch_begin(1, 0), 0),
                             KAFKA_KAFKA_STORAGE_ERROR);
        }
        sim_run_for(w.sim, SIM_S);
    }
    ck_assert_uint_eq(w.p->disk_reads.n_overdue, 1);
    sim_disk_delay(w.node, false, 0, 0);
    end();
}
