/* A mirror on three brokers, filled with handmade batches. */
#include "partition/record/foreign_batch.h"
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wunused-function"
#include "tests/unit/support/cluster_world.h"
#pragma GCC diagnostic pop
#include "partition/limits.h"
#include "partition/share/share_window.h"
#include "tests/unit/support/foreign_records.h"
#include "tests/unit/support/runner/test.h"

static struct buffer source; /* the records of the next copy */
static unsigned level;

#define ADD(...) foreign_add(&source, (struct foreign){__VA_ARGS__})
#define COPY(...) copy((struct partition_copy){__VA_ARGS__})

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

static void wait_for(bool *flag)
{
    ck_assert(sim_run_while_not(sim, is_set, flag, 60 * SIM_S));
}

static void call_configure(struct env *env, void *arg)
{
    struct node *n = arg;
    (void)env;
    raft_host_set_level(n->host, level);
    partition_configure(n->p, &config);
}

static void configure_all(void)
{
    for (int i = 0; i < N; i++) {
        if (nodes[i].p != NULL) {
            sim_node_call(nodes[i].sim_node, 0, call_configure, &nodes[i]);
        }
    }
}

static void set_goal(enum mirror_goal goal)
{
    config.mirror.goal = goal;
    config.mirror.version++;
    configure_all();
}

static void end_mirror(void)
{
    set_goal(MIRROR_GOAL_END);
    sim_run_for(sim, SIM_S);
}

static bool has_leader(void *arg)
{
    (void)arg;
    return leader() != NULL;
}

static void setup(void)
{
    level = LEVEL_LINKS;
    world_begin(1);
    small_buffer = true;
    config.mirror.forget = PRODUCER_IDS_ALL;
    world_start();
    const struct node *before = leader();
    set_goal(MIRROR_GOAL_COPY);
    ck_assert(sim_run_while_not(sim, has_leader, NULL, 40 * SIM_MS));
    ck_assert(leader() == before); /* the same leader, in a higher term */
}

static void teardown(void)
{
    sim_free(sim);
}

static void restart_all(void)
{
    for (int i = 0; i < N; i++) {
        crash(&nodes[i], SIM_DROP_ALL);
        sim_node_restart(nodes[i].sim_node);
    }
    sim_run_for(sim, 10 * SIM_S);
    configure_all();
}

static void on_copied(struct partition_copy *c)
{
    ck_assert(!is_set(c->arg));
    *(bool *)c->arg = true;
}

static void call_copy(struct env *env, void *arg)
{
    (void)env;
    partition_copy(leader()->p, arg);
}

static enum copy_result copy(struct partition_copy c)
{
    bool done = false;
    c.records = source.data;
    c.size = source.size;
    c.until_committed = true;
    c.cb = on_copied;
    c.arg = &done;
    sim_node_call(leader()->sim_node, 0, call_copy, &c);
    wait_for(&done);
    ck_assert((c.result == COPY_OK) == (c.message == NULL));
    buffer_free(&source);
    return c.result;
}

static enum copy_result copy_next(void)
{
    return COPY(.from = partition_end(leader()->p));
}

static struct mirror_position position(void)
{
    return partition_mirror_position(leader()->p);
}

/* Produces the first record of producer 77. Returns its offset or -error. */
static int64_t produce_first(void)
{
    producer_begin(8);
    struct sent *s = producer.batches[producer.n++] = batch_new(1);
    s->node = leader();
    sim_node_call(s->node->sim_node, 0, call_produce, s);
    wait_for(&s->done);
    int64_t result = s->req.error == KAFKA_NONE ? s->req.base_offset.v
                                                : -(int64_t)s->req.error;
    producer_end();
    return result;
}

struct stored {
    struct partition_fetch req;
    struct batch_header header;
    uint64_t digest;
    int32_t n_aborted;
    bool done;
};

static void on_fetched(struct partition_fetch *req)
{
    struct stored *s = req->arg;
    ck_assert_int_gt(req->n_iov, 0);
    const uint8_t *batch = req->iov[0].iov_base;
    ck_assert(batch_is_whole(batch, req->iov[0].iov_len));
    ck_assert(batch_header_read(batch, BATCH_HEADER_SIZE, &s->header) ==
              ERR_OK);
    s->digest = dump_digest(batch, batch_size(&s->header));
    s->n_aborted = req->n_aborted;
    s->done = true;
    partition_fetch_release(req);
}

static void call_fetch_one(struct env *env, void *arg)
{
    (void)env;
    if (partition_fetch(leader()->p, arg)) {
        on_fetched(arg);
    }
}

/* The batch that a read_committed consumer gets at `offset`. */
static struct stored stored_at(int64_t offset)
{
    struct stored s = {.req = {.offset = {offset},
                               .max_bytes = 1,
                               .at_least_one = true,
                               .isolation = 1,
                               .current_leader_epoch = -1,
                               .last_fetched_epoch = -1,
                               .cb = on_fetched,
                               .arg = &s}};
    sim_node_call(leader()->sim_node, 0, call_fetch_one, &s.req);
    wait_for(&s.done);
    s.req.arg = NULL;
    return s;
}

static void check_epoch_end(int32_t epoch, int32_t found, int64_t end)
{
    int32_t got;
    kafka_offset got_end;
    partition_offset_for_epoch(leader()->p, -1, epoch, &got, &got_end);
    ck_assert_int_eq(got, found);
    ck_assert_int_eq(got_end.v, end);
}

TEST_CASE("mirror", .timeout = 300, .setup = setup, .teardown = teardown);

/* ---- copying ------------------------------------------------------------- */

TEST(test_mirror__keeps_offsets_and_bytes_across_gaps)
{
    const int64_t far = (int64_t)5 << 31;
    ADD(.offset = 10, .n = 2, .span = 7, .epoch = 3, .codec = CODEC_ZSTD);
    uint64_t digest = dump_digest(source.data, source.size);
    ADD(.offset = far, .n = 1, .epoch = 3);
    ADD(.offset = far + 1, .n = 1, .epoch = 3);
    source.size--;
    ck_assert_int_eq(copy_next(), COPY_OK);
    for (int round = 0; round < 2; round++) {
        ck_assert_int_eq(position().end.v, far + 1);
        ck_assert_uint_eq(stored_at(16).digest, digest);
        ck_assert_int_eq(stored_at(17).header.record_count, 0);
        ck_assert_int_eq(stored_at(far).header.base_offset.v, far);
        sim_run_for(sim, SIM_S);
        restart_all();
    }
}

TEST(test_mirror__skips_repeats_and_rejects_stale_responses)
{
    for (int round = 0; round < 2; round++) {
        ADD(.n = 3);
        ck_assert_int_eq(COPY(.fill_to = {5}), COPY_OK);
    }
    ADD(.offset = 6, .n = 1);
    ck_assert_int_eq(COPY(.from = {6}), COPY_STALE);
    ck_assert_int_eq(position().end.v, 5);
    ck_assert_int_eq(position().last_epoch, -1);
}

TEST(test_mirror__bad_batches_are_errors)
{
    ADD(.n = 3, .epoch = 5);
    ADD(.offset = 3, .n = 1, .epoch = 5);
    source.data[source.size - 1] ^= 1;
    ck_assert_int_eq(copy_next(), COPY_CORRUPT);
    ADD(.offset = 2, .n = 3, .epoch = 5);
    ck_assert_int_eq(copy_next(), COPY_DIVERGED);
    ADD(.offset = 3, .n = 1, .epoch = 4);
    ck_assert_int_eq(copy_next(), COPY_DIVERGED);
    ADD(.offset = 3, .n = 1, .epoch = INT32_MAX);
    ck_assert_int_eq(copy_next(), COPY_INVALID);
    ADD(.offset = INT64_MAX, .n = 2, .epoch = 5);
    ck_assert_int_eq(copy_next(), COPY_INVALID);
    ADD(.offset = FOREIGN_OFFSET_MAX, .n = 1, .epoch = 5);
    ck_assert_int_eq(copy_next(), COPY_INVALID);
    ADD(.offset = 3, .n = 1, .epoch = 5, .value_size = 3 << 20);
    ck_assert_int_eq(copy_next(), COPY_TOO_LARGE);
    ck_assert_int_eq(COPY(.log_start = {INT64_MAX}), COPY_INVALID);
    ck_assert_int_eq(position().end.v, 3);
    ck_assert_int_eq(partition_log_start(leader()->p).v, 0);
}

TEST(test_mirror__replaces_control_batches_that_are_no_markers)
{
    const int16_t control = BATCH_CONTROL | BATCH_TRANSACTIONAL;
    ADD(.span = 1, .producer = 9, .attributes = control);
    ADD(.offset = 1, .n = 1, .attributes = BATCH_CONTROL);
    ADD(.offset = 2, .n = 1, .producer = 9, .attributes = BATCH_TRANSACTIONAL);
    ADD(.offset = 3, .span = 1, .producer = 9, .attributes = control);
    ck_assert_int_eq(copy_next(), COPY_DIVERGED);
    ck_assert_int_eq(position().end.v, 3);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(stored_at(0).header.attributes, 0);
    ck_assert_int_eq(stored_at(1).header.record_count, 0);
}

TEST(test_mirror__converts_old_formats_among_new_ones)
{
    legacy_add(&source, (struct legacy){.offset = 0, .n = 1});
    legacy_add(
        &source,
        (struct legacy){.offset = 4, .n = 3, .magic = 1, .codec = CODEC_GZIP});
    ADD(.offset = 20, .n = 1);
    ck_assert_int_eq(copy_next(), COPY_OK);
    ck_assert_int_eq(stored_at(0).header.record_count, 1);
    ck_assert_int_eq(stored_at(4).header.record_count, 3);
    ck_assert_int_eq(position().end.v, 21);
}

TEST(test_mirror__follows_the_log_start_and_not_retention)
{
    config.retention_ms = 1;
    configure_all();
    ADD(.offset = 100, .n = 5, .producer = 9,
        .attributes = BATCH_TRANSACTIONAL);
    ck_assert_int_eq(COPY(.from = {102}, .log_start = {102}), COPY_OK);
    sim_run_for(sim, 20 * SIM_S);
    ck_assert_int_eq(partition_log_start(leader()->p).v, 102);
    ck_assert_int_eq(position().skipped, 0);
    /* The marker is among the records that the source has deleted. */
    ck_assert_int_eq(COPY(.log_start = {200}), COPY_OK);
    ADD(.offset = 198, .n = 5, .codec = CODEC_LZ4);
    ck_assert_int_eq(copy_next(), COPY_OK);
    sim_run_for(sim, SIM_S);
    restart_all();
    ck_assert_int_eq(position().skipped, 95);
    ck_assert_int_eq(partition_last_stable(leader()->p).v, 203);
    ck_assert_int_eq(stored_at(200).header.record_count, 3);
}

TEST(test_mirror__producers_without_sequences_survive_a_restart)
{
    ADD(.n = 1, .producer = 9, .sequence = -1);
    /* This batch rolls the segment, which writes a producer snapshot. */
    ADD(.offset = 1, .n = 1, .value_size = 400000);
    ck_assert_int_eq(copy_next(), COPY_OK);
    sim_run_for(sim, SIM_S);
    restart_all();
    for (int i = 0; i < N; i++) {
        ck_assert(producers_known(nodes[i].p->producers, 9));
    }
}

static void call_add_producers(struct env *env, void *arg)
{
    const struct control_batch none = {CONTROL_NONE, -1};
    struct batch_header h = {.attributes = *(int16_t *)arg};
    (void)env;
    for (; h.producer_id < LIMIT_PRODUCERS; h.producer_id++) {
        producers_apply(leader()->p->producers, &h, &none, 0);
    }
}

TEST(test_mirror__producers_are_bounded, 0, 2)
{
    int16_t attributes = _i == 0 ? 0 : BATCH_TRANSACTIONAL;
    ck_assert_int_eq(copy_next(), COPY_OK);
    sim_node_call(leader()->sim_node, 0, call_add_producers, &attributes);
    ADD(.n = 1, .producer = LIMIT_PRODUCERS);
    ck_assert_int_eq(copy_next(), _i == 0 ? COPY_OK : COPY_INVALID);
    ck_assert_uint_le(producers_count(leader()->p->producers), LIMIT_PRODUCERS);
}

TEST(test_mirror__has_the_epochs_of_its_source_and_a_higher_term)
{
    ADD(.n = 2, .epoch = 0);
    ADD(.offset = 5, .n = 2, .epoch = 7000);
    ck_assert_int_eq(copy_next(), COPY_OK);
    sim_run_for(sim, SIM_S);
    restart_all();
    ADD(.offset = 7, .n = 1, .epoch = 7000);
    ck_assert_int_eq(copy_next(), COPY_OK);
    int32_t term = (int32_t)partition_role(leader()->p).term.v;
    ck_assert_int_gt(term, 7100);
    check_epoch_end(0, 0, 5);
    check_epoch_end(7000, 7000, 8);
    check_epoch_end(7001, 7000, 8);
    check_epoch_end(term + 1, -1, -1);
    end_mirror();
    ck_assert_int_eq(produce_first(), 8);
    check_epoch_end(7001, 7000, 8);
    check_epoch_end(term, term, 9);
}

/* ---- beginning and ending ------------------------------------------------ */
static void on_deleted(struct partition_delete_records *req)
{
    ck_assert_int_eq(req->error, KAFKA_POLICY_VIOLATION);
    ++*(int *)req->arg;
}

static void on_marked(struct partition_end *req)
{
    ck_assert_int_eq(req->error, KAFKA_POLICY_VIOLATION);
    ++*(int *)req->arg;
}

static void call_delete_and_mark(struct env *env, void *arg)
{
    static struct partition_delete_records deletion = {.cb = on_deleted};
    static struct partition_end marker = {.control = {CONTROL_ABORT, 0},
                                          .cb = on_marked};
    (void)env;
    deletion.arg = marker.arg = arg;
    partition_delete_records(leader()->p, &deletion);
    partition_end_transaction(leader()->p, &marker);
}

TEST(test_mirror__rejects_clients_also_before_it_begins)
{
    int rejected = 0;
    ck_assert_int_eq(position().phase, MIRROR_PHASE_NONE);
    ck_assert_int_eq(produce_first(), -KAFKA_POLICY_VIOLATION);
    sim_run_for(sim, SIM_S);
    /* Now only the log shows that this is a mirror. */
    set_goal(MIRROR_GOAL_NONE);
    sim_node_call(leader()->sim_node, 0, call_delete_and_mark, &rejected);
    ck_assert_int_eq(produce_first(), -KAFKA_POLICY_VIOLATION);
    sim_run_for(sim, SIM_S); /* DeleteRecords first confirms the leadership */
    ck_assert_int_eq(rejected, 2);
    set_goal(MIRROR_GOAL_END);
    ck_assert_int_eq(produce_first(), -KAFKA_NOT_LEADER_OR_FOLLOWER);
}

TEST(test_mirror__end_aborts_open_transactions)
{
    for (int i = 0; i < 300; i++) {
        ADD(.offset = i, .n = 1, .epoch = 4, .producer = 1 + i,
            .attributes = BATCH_TRANSACTIONAL);
    }
    ADD(.offset = 300, .epoch = 4, .producer = 1, .marker = CONTROL_COMMIT);
    ck_assert_int_eq(copy_next(), COPY_OK);
    ck_assert_uint_eq(position().open_transactions, 299);
    set_goal(MIRROR_GOAL_END);
    while (position().phase != MIRROR_PHASE_ENDING) {
        ck_assert(sim_step(sim));
    }
    crash(leader(), SIM_DROP_ALL);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_int_eq(position().phase, MIRROR_PHASE_ENDED);
    ck_assert_int_eq(position().fork.v, 301);
    ck_assert_int_eq(position().last_epoch, 4);
    check_epoch_end(4, 4, 301);
    ck_assert_int_eq(partition_last_stable(leader()->p).v, 600);
    ck_assert_int_eq(stored_at(0).n_aborted, 0);
    ck_assert_int_eq(stored_at(1).n_aborted, 1);
    ck_assert_int_eq(copy_next(), COPY_NOT_MIRROR);
}

/* After mirroring ends, a batch with a mirrored producer id and sequence is a
 * duplicate only if that id was kept (_i = 2). */
TEST(test_mirror__colliding_producer_id_loses_nothing_redpanda_31659, 0, 3)
{
    const struct producer_ids forget[] = {
        PRODUCER_IDS_ALL, {78, 1000, 2000}, {77, 1000, 2000}};
    ADD(.n = 1, .producer = 77);
    ck_assert_int_eq(copy_next(), COPY_OK);
    config.mirror.forget = forget[_i];
    end_mirror();
    restart_all();
    ck_assert_int_eq(produce_first(), _i == 2 ? 0 : 1);
}

TEST(test_mirror__only_newer_metadata_begins_it_again)
{
    struct mirror_config stale = config.mirror;
    end_mirror();
    config.mirror = stale;
    restart_all();
    ck_assert_int_eq(produce_first(), 0);
    int32_t epoch = stored_at(0).header.leader_epoch;
    config.mirror.version = 10;
    set_goal(MIRROR_GOAL_COPY);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(position().last_epoch, epoch);
    ADD(.offset = 1, .n = 1, .epoch = epoch + 1);
    ck_assert_int_eq(copy_next(), COPY_OK);
    check_epoch_end(epoch + 1, epoch + 1, 2);
}

static void check_all_copying(int64_t end, int32_t epoch)
{
    sim_run_for(sim, 30 * SIM_S);
    for (int i = 0; i < N; i++) {
        struct mirror_position at = partition_mirror_position(nodes[i].p);
        ck_assert_int_eq(at.phase, MIRROR_PHASE_COPYING);
        ck_assert_int_eq(at.end.v, end);
        ck_assert_int_eq(at.last_epoch, epoch);
        ck_assert_int_eq(partition_epoch_at(nodes[i].p, at.end), epoch);
    }
}

TEST(test_mirror__truncation_undoes_the_fork)
{
    ck_assert_int_eq(copy_next(), COPY_OK);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert(leader() == &nodes[0]);
    crash(&nodes[1], SIM_DROP_ALL);
    crash(&nodes[2], SIM_DROP_ALL);
    struct mirror_config before = config.mirror;
    end_mirror();
    ck_assert(!mirror_is_copying(&nodes[0].p->mirror));
    crash(&nodes[0], SIM_DROP_ALL);
    config.mirror = before;
    sim_node_restart(nodes[1].sim_node);
    sim_node_restart(nodes[2].sim_node);
    sim_run_for(sim, 10 * SIM_S);
    ADD(.n = 2, .epoch = 6);
    ck_assert_int_eq(copy_next(), COPY_OK);
    sim_node_restart(nodes[0].sim_node);
    check_all_copying(2, 6);
}

TEST(test_mirror__state_transfer_carries_it)
{
    crash(&nodes[2], SIM_DROP_ALL);
    sim_run_for(sim, SIM_S);
    for (int i = 0; i < 100; i++) {
        ADD(.offset = i, .n = 1, .epoch = i / 10, .value_size = 100000);
    }
    ck_assert_int_eq(copy_next(), COPY_OK);
    sim_run_for(sim, SIM_S);
    ck_assert_int_gt(ring_at(&leader()->p->log.ring, 0)->base_offset.v, 0);
    sim_node_restart(nodes[2].sim_node);
    check_all_copying(100, 9);
}

TEST(test_mirror__compaction_keeps_markers_for_delete_retention)
{
    config.cleanup_compact = config.keeps_markers = true;
    config.delete_retention_ms = 100000;
    configure_all();
    ADD(.n = 1, .producer = 9, .attributes = BATCH_TRANSACTIONAL);
    ADD(.offset = 1, .producer = 9, .marker = CONTROL_ABORT);
    ADD(.offset = 5, .n = 1);
    ADD(.offset = 6, .n = 1, .value_size = 400000);
    ck_assert_int_eq(copy_next(), COPY_OK);
    sim_run_for(sim, 60 * SIM_S);
    restart_all();
    ck_assert_int_eq(stored_at(1).header.attributes, BATCH_CONTROL |
                                                         BATCH_TRANSACTIONAL |
                                                         BATCH_DELETE_HORIZON);
    ck_assert_int_eq(stored_at(1).n_aborted, 0);
    sim_run_for(sim, 60 * SIM_S);
    ck_assert_int_eq(stored_at(1).header.base_offset.v, 5);
}

TEST(test_mirror__counts_what_an_empty_mirror_missed)
{
    ck_assert_int_eq(copy_next(), COPY_OK);
    ck_assert_int_eq(COPY(.log_start = {30}), COPY_OK);
    ck_assert_int_eq(position().skipped, 30);
}

TEST(test_mirror__failback_does_not_validate_deleted_records)
{
    ADD(.n = 2, .epoch = 3);
    ck_assert_int_eq(copy_next(), COPY_OK);
    ck_assert_int_eq(COPY(.log_start = {30}), COPY_OK);
    end_mirror();
    set_goal(MIRROR_GOAL_COPY);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(position().phase, MIRROR_PHASE_COPYING);
    ck_assert_int_eq(position().last_epoch, -1);
}

TEST(test_mirror__stops_at_a_gap_in_any_format)
{
    legacy_add(&source, (struct legacy){.offset = 0, .n = 1});
    ck_assert_int_eq(COPY(.gaps = COPY_GAPS_NONE), COPY_OK);
    legacy_add(&source, (struct legacy){.offset = 2, .n = 1});
    ck_assert_int_eq(COPY(.from = {1}, .gaps = COPY_GAPS_NONE), COPY_GAP);
    ADD(.offset = 2, .n = 1, .producer = 9, .attributes = BATCH_TRANSACTIONAL);
    ck_assert_int_eq(COPY(.from = {1}, .gaps = COPY_GAPS_STABLE), COPY_OK);
    ADD(.offset = 4, .n = 1);
    ck_assert_int_eq(COPY(.from = {3}, .gaps = COPY_GAPS_STABLE),
                     COPY_GAP_IN_TRANSACTION);
    ck_assert_int_eq(position().end.v, 3);
    /* The transaction stays open when all of its records are deleted. */
    ck_assert_int_eq(COPY(.from = {3}, .log_start = {3}), COPY_OK);
    ADD(.offset = 4, .n = 1);
    ck_assert_int_eq(COPY(.from = {3}, .gaps = COPY_GAPS_STABLE),
                     COPY_GAP_IN_TRANSACTION);
}

static void call_store_health(struct env *env, void *health)
{
    (void)env;
    partition_store_mirror_health(leader()->p, health);
}

TEST(test_mirror__health_waits_for_its_level_and_reaches_all_replicas)
{
    struct mirror_health health = {
        .fault = MIRROR_FAULT_MARKERS, .version = 7, .lacks_start = true};
    sim_run_for(sim, SIM_S);
    sim_node_call(leader()->sim_node, 0, call_store_health, &health);
    ck_assert(!leader()->p->mirror.appended.has_health);
    level = LEVEL_RECOVERY;
    configure_all();
    sim_node_call(leader()->sim_node, 0, call_store_health, &health);
    end_mirror();
    restart_all();
    for (int i = 0; i < N; i++) {
        health = partition_mirror_health(nodes[i].p);
        ck_assert(health.fault == MIRROR_FAULT_MARKERS && health.version == 7 &&
                  health.lacks_start);
    }
    set_goal(MIRROR_GOAL_COPY);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(partition_mirror_health(leader()->p).fault,
                     MIRROR_FAULT_NONE);
}

static void call_read_keys(struct env *env, void *window)
{
    const struct share_policy policy = {.orders_keys = true};
    (void)env;
    *(struct share_window **)window =
        share_window_read(leader()->p, 1, 1 << 20, &policy);
}

static void call_drop_window(struct env *env, void *window)
{
    (void)env;
    share_window_drop(window);
}

TEST(test_mirror__undecodable_records_have_unknown_keys)
{
    struct share_window *w;
    ADD(.offset = 0, .n = 3, .attributes = CODEC_LZ4); /* not compressed */
    ck_assert_int_eq(copy_next(), COPY_OK);
    sim_node_call(leader()->sim_node, 0, call_read_keys, &w);
    wait_for(&w->ready);
    const struct keyed_offset *k = (const void *)w->extent.keys.data;
    ck_assert_uint_eq(w->extent.keys.size, 2 * sizeof *k);
    ck_assert(k[0].offset == 1 && k[0].hash == KEY_UNKNOWN);
    ck_assert(k[1].offset == 2 && k[1].hash == KEY_UNKNOWN);
    sim_node_call(leader()->sim_node, 0, call_drop_window, &w);
}
