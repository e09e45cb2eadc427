/* Deleted records leave the files of every replica (storage/erasure/erasure.h).
 */
#include "tests/unit/support/cluster_world.h"
#include "tests/unit/support/disk_search.h"

#define ERASE_S 20
#define DEADLINE (3 * ERASE_S * SIM_S)
#define VALUE_BYTES 100
#define AHEAD_MS 1800000

static void begin(uint64_t seed)
{
    world_begin(seed);
    erase_ms = ERASE_S * 1000;
    small_buffer = true;
    bypass_bytes = 1 << 20; /* sets the feature level, and fills the values */
    producer_begin(VALUE_BYTES);
}

static void end(void)
{
    producer_end();
    sim_free(sim);
}

/* A file of the broker that holds the value produced at this offset, or "". */
static const char *holder(const struct node *n, int64_t offset)
{
    uint8_t value[VALUE_BYTES];
    int batch = producer.n - 1;
    while (producer.batches[batch]->value > offset) {
        batch--;
    }
    memset(value, 1 + batch % 255, sizeof value);
    put_i64(value, offset);
    return disk_search(n->sim_node, value, sizeof value);
}

static void trimmed(struct partition_delete_records *req)
{
    ck_assert_int_eq(req->error, KAFKA_NONE);
}

static void call_trim(struct env *env, void *arg)
{
    (void)env;
    partition_delete_records(leader()->p, arg);
}

static void trim(int64_t before)
{
    struct partition_delete_records req = {.before = {before}, .cb = trimmed};
    sim_node_call(leader()->sim_node, 0, call_trim, &req);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(req.low_watermark.v, before);
}

static void expect_erased_below(int64_t start)
{
    for (int i = 0; i < N; i++) {
        ck_assert_str_eq(holder(&nodes[i], 0), "");
        ck_assert_str_eq(holder(&nodes[i], start - 1), "");
        ck_assert_str_ne(holder(&nodes[i], start), "");
    }
}

static void expect_readable_from(int64_t start)
{
    static const struct dump_ops ops = {.batch = whole_batch};
    for (int i = 0; i < N; i++) {
        struct reading r;
        struct dump_summary sum;
        const struct partition *p = nodes[i].p;
        read_all(&nodes[i], start, &r);
        ck_assert_int_ge(r.records, producer.value - start);
        ck_assert_int_eq(partition_dump(p->env, p->dir, &ops, NULL, &sum),
                         ERR_OK);
        ck_assert_uint_eq(sum.damaged, 0);
    }
}

static void expect_no_more_writes(void)
{
    const int kinds = SIM_DISK_WRITE | SIM_DISK_NAME;
    uint64_t before[N];
    for (int i = 0; i < N; i++) {
        before[i] = sim_disk_ops(nodes[i].sim_node, kinds);
    }
    sim_run_for(sim, DEADLINE);
    for (int i = 0; i < N; i++) {
        ck_assert_uint_eq(sim_disk_ops(nodes[i].sim_node, kinds), before[i]);
    }
}

static void restart_running(void)
{
    for (int i = 0; i < N; i++) {
        if (sim_node_up(nodes[i].sim_node)) {
            crash(&nodes[i], SIM_DROP_ALL);
            sim_node_restart(nodes[i].sim_node);
        }
    }
    sim_run_for(sim, DEADLINE);
}

/* The log start is inside a batch. In the second round, that batch is in a
 * closed segment, which needs no marker. */
START_TEST(test_erasure__trimmed_idle_partition)
{
    begin(1);
    config.segment_bytes = _i == 0 ? 300000 : 5000;
    world_start();
    ck_assert(produce_until(30, 60));
    int64_t start = producer.batches[8]->value + 1;
    trim(start);
    ck_assert_str_ne(holder(&nodes[0], 0), "");
    sim_run_for(sim, DEADLINE);
    expect_erased_below(start);
    expect_no_more_writes();

    restart_running();
    ck_assert_int_eq(leader()->p->log.end.v, producer.value + (_i == 0));
    ck_assert_uint_eq(segments_closed(&leader()->p->segments)[0].generation, 1);
    expect_readable_from(start);
    end();
}
END_TEST

START_TEST(test_erasure__producers_make_the_marker_unnecessary)
{
    begin(2);
    world_start();
    ck_assert(produce_until(30, 60));
    trim(20);
    for (int i = 1; i <= 3 * ERASE_S; i++) {
        producer.later_ms += 1000;
        ck_assert(produce_until(30 + i, 60));
        sim_run_for(sim, SIM_S);
    }
    expect_erased_below(20);
    ck_assert_int_eq(leader()->p->log.end.v, producer.value);
    check_replicas();
    end();
}
END_TEST

START_TEST(test_erasure__broker_that_was_down)
{
    begin(3);
    world_start();
    ck_assert(produce_until(30, 60));
    sim_run_for(sim, SIM_S);
    struct node *down = &nodes[(leader()->id + 1) % N];
    crash(down, SIM_KILL);
    trim(20);
    sim_run_for(sim, DEADLINE);
    if (_i == 1) { /* then it needs a state transfer */
        restart_running();
    }
    ck_assert_str_ne(holder(down, 0), "");
    sim_node_restart(down->sim_node);
    sim_run_for(sim, DEADLINE);
    expect_erased_below(20);
    expect_readable_from(20);
    end();
}
END_TEST

static void start_compacted(int64_t ahead_ms)
{
    keyed = config.cleanup_compact = true;
    config.cleanup_delete = false;
    config.min_cleanable_dirty_ratio = 1;
    config.delete_retention_ms = 1000;
    config.max_compaction_lag_ms = 30000;
    world_start();
    producer.later_ms = env_wall_ms(nodes[0].p->env) + ahead_ms;
}

START_TEST(test_erasure__max_compaction_lag_of_idle_partition)
{
    begin(4);
    start_compacted(_i * AHEAD_MS);
    ck_assert(produce_until(100, 60));
    int64_t deleted = key_of(63) - KEYS_OFTEN;
    sim_run_for(sim, 25 * SIM_S);
    ck_assert_int_eq(check_tables(), producer.value);
    ck_assert_str_ne(holder(&nodes[0], deleted), "");
    sim_run_for(sim, 5 * SIM_S + DEADLINE);
    for (int i = 0; i < N; i++) {
        ck_assert_str_eq(holder(&nodes[i], deleted), "");
        ck_assert_str_ne(holder(&nodes[i], KEYS_ONCE - 1), "");
    }
    expect_no_more_writes();
    restart_running();
    ck_assert_int_eq(leader()->p->log.end.v, producer.value + 1);
    end();
}
END_TEST

/* No later batch is old enough to close the segment, and the partition always
 * has batches to flush. */
START_TEST(test_erasure__max_compaction_lag_after_a_future_timestamp)
{
    begin(5);
    config.segment_bytes = 100 << 20;
    start_compacted(AHEAD_MS);
    ck_assert(produce_until(100, 60));
    producer.later_ms -= AHEAD_MS;
    uint64_t until_ns = sim_now_ns(sim) + 40 * SIM_S;
    while (leader()->p->log.end.v == producer.value) { /* until the marker */
        ck_assert_uint_lt(sim_now_ns(sim), until_ns);
        ck_assert(produce_until(producer.n + 1, 60));
        sim_run_for(sim, 5 * SIM_MS);
    }
    sim_run_for(sim, 15 * SIM_S);
    ck_assert_int_gt(segments_compacted(&leader()->p->segments).v, 0);
    end();
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("erasure");
    TCase *tcase = tcase_create("erasure");
    tcase_set_timeout(tcase, 120);
    tcase_add_loop_test(tcase, test_erasure__trimmed_idle_partition, 0, 2);
    tcase_add_test(tcase, test_erasure__producers_make_the_marker_unnecessary);
    tcase_add_loop_test(tcase, test_erasure__broker_that_was_down, 0, 2);
    tcase_add_loop_test(
        tcase, test_erasure__max_compaction_lag_of_idle_partition, 0, 2);
    tcase_add_test(tcase,
                   test_erasure__max_compaction_lag_after_a_future_timestamp);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
