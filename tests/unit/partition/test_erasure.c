/* Deleted records leave the files of every replica (storage/erasure/erasure.h).
 */
#include "jepsen/support/random.h"
#include "raft/recovery/catchup.h"
#include "tests/unit/support/cluster_world.h"
#include "tests/unit/support/disk_search.h"
#include "tests/unit/support/runner/test.h"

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
    bypass_level = LEVEL_ROLL_ENTRIES;
    producer_begin(VALUE_BYTES);
}

static void start_with_preferred_leader(void)
{
    world_start();
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_ptr_eq(leader(), &nodes[0]);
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

static void trim(int64_t before)
{
    trim_within(before, SIM_S);
}

static struct erasure_status status_of(const struct node *n)
{
    return erasure_status_read(&n->erasure);
}

static void expect_erased_below(int64_t start)
{
    for (int i = 0; i < N; i++) {
        ck_assert_int_eq(nodes[i].p->log.end.v, producer.value);
        ck_assert_uint_le(status_of(&nodes[i]).age_ms, DEADLINE / SIM_MS);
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

TEST_CASE("erasure", .timeout = 120);

/* The log start is inside a batch. In the second round, that batch is in a
 * closed segment, which needs no roll entry. */
TEST(test_erasure__trimmed_idle_partition, 0, 2)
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
    ck_assert_uint_eq(status_of(&nodes[0]).age_ms, 0);
    ck_assert_int_eq(leader()->p->roll.last.v > 0, _i == 0);

    restart_running();
    ck_assert_int_eq(leader()->p->log.end.v, producer.value);
    ck_assert_uint_eq(segments_closed(&leader()->p->segments)[0].generation, 1);
    expect_readable_from(start);
    end();
}

TEST(test_erasure__busy_partition_before_finalization)
{
    begin(2);
    bypass_level = LEVEL_ROLL_ENTRIES - 1;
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

TEST(test_erasure__broker_that_was_down, 0, 2)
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

TEST(test_erasure__max_compaction_lag_of_idle_partition, 0, 2)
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
    ck_assert_int_eq(leader()->p->log.end.v, producer.value);
    end();
}

/* No later batch is old enough to close the segment, and the partition always
 * has batches to flush. */
TEST(test_erasure__max_compaction_lag_after_a_future_timestamp)
{
    begin(5);
    config.segment_bytes = 100 << 20;
    start_compacted(AHEAD_MS);
    ck_assert(produce_until(100, 60));
    producer.later_ms -= AHEAD_MS;
    uint64_t until_ns = sim_now_ns(sim) + 40 * SIM_S;
    while (leader()->p->roll.last.v == 0) {
        ck_assert_uint_lt(sim_now_ns(sim), until_ns);
        ck_assert(produce_until(producer.n + 1, 60));
        sim_run_for(sim, 5 * SIM_MS);
    }
    sim_run_for(sim, 15 * SIM_S);
    ck_assert_int_gt(segments_compacted(&leader()->p->segments).v, 0);
    end();
}

static void finalize(void)
{
    bypass_level = LEVEL_ROLL_ENTRIES;
    for (int i = 0; i < N; i++) {
        raft_host_set_level(nodes[i].host, bypass_level);
    }
}

static void expect_late_until_finalized(void)
{
    for (int i = 0; i < N; i++) {
        struct erasure_status status = status_of(&nodes[i]);
        ck_assert_int_eq(nodes[i].p->log.end.v, producer.value);
        ck_assert_uint_gt(status.age_ms, DEADLINE / SIM_MS);
        ck_assert_int_eq(status.wait, ERASURE_WAITS_FOR_LEVEL);
        ck_assert(status.needs_level);
    }
    finalize();
    sim_run_for(sim, DEADLINE);
    for (int i = 0; i < N; i++) {
        ck_assert_uint_eq(status_of(&nodes[i]).age_ms, 0);
        ck_assert(!status_of(&nodes[i]).needs_level);
    }
}

TEST(test_erasure__idle_partition_waits_for_finalization)
{
    begin(6);
    bypass_level = LEVEL_ROLL_ENTRIES - 1;
    world_start();
    ck_assert(produce_until(30, 60));
    trim(20);
    sim_run_for(sim, DEADLINE + 11 * SIM_S);
    expect_late_until_finalized();
    expect_erased_below(20);
    end();
}

/* The log start is where the leader's active segment begins, so only the
 * followers have something to erase. In the second round, every broker has
 * forgotten the trim. */
TEST(test_erasure__followers_with_other_segments, 0, 2)
{
    begin(7);
    start_with_preferred_leader();
    struct node *first = leader();
    first->p->config.segment_bytes = 5000;
    ck_assert(produce_until(30, 60));
    sim_run_for(sim, SIM_S);
    int64_t start = flush_state(&first->p->flush)->base.v;
    ck_assert_int_gt(start, 0);
    trim(start);
    for (int i = 0; i < N && _i == 1; i++) {
        crash(&nodes[i], SIM_DROP_ALL);
        sim_node_restart(nodes[i].sim_node);
    }
    sim_run_for(sim, DEADLINE);
    ck_assert_ptr_eq(leader(), first);
    expect_erased_below(start);
    expect_no_more_writes();
    expect_readable_from(start);
    end();
}

/* Finds the last of several empty entries in a row. Corrupts its slot, or else
 * turns it into a gap for two. */
static void damage_empty_entry(struct sim_node *node, const char *path,
                               bool makes_gap)
{
    void *file;
    int64_t size = sim_disk_durable(node, path, &file);
    struct side_entry e = {0};
    uint8_t slot[SIDE_SLOT];
    uint64_t at = 0;
    for (int i = 0, in_a_row = 0; i < 100; i++) {
        uint64_t position = SIDE_SLOTS_AT + (uint64_t)i * SIDE_SLOT;
        struct side_entry one;
        ck_assert_int_lt((int64_t)position, size);
        ck_assert_int_eq(side_entry_read((uint8_t *)file + position, &one),
                         ERR_OK);
        in_a_row = one.type == ENTRY_NOOP ? in_a_row + 1 : 0;
        if (in_a_row >= 2) {
            e = one;
            at = position;
        }
    }
    ck_assert_int_gt(e.base_offset.v, 0);
    e.gone = 2;
    side_entry_write(&e, slot);
    slot[0] ^= !makes_gap;
    for (unsigned bit = 0; bit < 8 * SIDE_SLOT; bit++) {
        if ((slot[bit / 8] ^ ((uint8_t *)file)[at + bit / 8]) >> bit % 8 & 1) {
            ck_assert(sim_disk_flip(node, path, at + bit / 8, bit % 8));
        }
    }
    mem_free(file);
}

/* The peers have rewritten their segments, with one gap for these entries. In
 * the second round, an earlier repair has copied that gap. */
TEST(test_erasure__index_repaired_from_a_rewritten_segment, 0, 2)
{
    char path[LIMIT_PATH];
    struct node *late = &nodes[N - 1];
    begin(1);
    config.segment_bytes = 300000;
    start_with_preferred_leader();
    ck_assert(produce_until(30, 60));
    restart_running(); /* each election appends an empty entry */
    restart_running();
    ck_assert(produce_until(150, 60));
    int64_t start = producer.batches[8]->value + 1;
    sim_run_for(sim, DEADLINE);
    segment_path(path, late->p->dir, 0, "side");
    trim(start);
    crash(late, SIM_KILL);
    sim_run_for(sim, DEADLINE);
    ck_assert_str_eq(holder(&nodes[0], 0), "");
    sim_node_restart(late->sim_node);
    sim_run_for(sim, SIM_S); /* the start would copy the whole replica */
    damage_empty_entry(late->sim_node, path, _i == 1);
    sim_run_for(sim, DEADLINE);
    expect_erased_below(start);
    expect_readable_from(start);
    end();
}

TEST(test_erasure__restarts_do_not_postpone_the_rewrite)
{
    begin(8);
    world_start();
    ck_assert(produce_until(30, 60));
    trim(20);
    for (int round = 0; round < 4; round++) {
        for (int i = 0; i < N; i++) {
            crash(&nodes[i], SIM_KILL);
            sim_node_restart(nodes[i].sim_node);
        }
        sim_run_for(sim, DEADLINE / 4);
    }
    for (int i = 0; i < N; i++) { /* the WAL is erased at its own pace */
        ck_assert_ptr_null(strstr(holder(&nodes[i], 19), "topics/"));
        ck_assert_int_eq(nodes[i].p->erasure.erased.v, 20);
    }
    end();
}

static bool reject_bytes(struct group_fetch *fetch, const uint8_t *bytes)
{
    (void)fetch, (void)bytes;
    return false;
}

static void ignore_bytes(struct group_fetch *fetch, enum err status,
                         const uint8_t *bytes)
{
    (void)fetch, (void)status, (void)bytes;
}

static void call_read_from_peers(struct env *env, void *fetch)
{
    (void)env;
    ck_assert(group_fetch(leader()->p->group, fetch));
}

/* The followers' flushes cannot drop the segments, because a peer reads them.
 */
TEST(test_erasure__all_records_while_a_peer_reads)
{
    struct group_fetch fetch = {
        .range = {0, 0, 100}, .check = reject_bytes, .cb = ignore_bytes};
    begin(9);
    start_with_preferred_leader();
    ck_assert(produce_until(30, 60));
    sim_run_for(sim, SIM_S);
    sim_node_call(leader()->sim_node, 0, call_read_from_peers, &fetch);
    sim_run_for(sim, SIM_S);
    trim(producer.value);
    ck_assert_uint_eq(partition_segment_count(leader()->p), 0);
    ck_assert_uint_eq(partition_segment_count(nodes[(leader()->id + 1) % N].p),
                      1);
    sim_run_for(sim, DEADLINE);
    for (int i = 0; i < N; i++) {
        ck_assert_str_eq(holder(&nodes[i], 0), "");
    }
    ck_assert(produce_until(40, 60));
    check_replicas();
    end();
}

static bool has_received_segments(void *node)
{
    const struct partition *p = ((struct node *)node)->p;
    return p != NULL && partition_received_bytes(p) > 3 * config.segment_bytes;
}

/* The leader dies during the transfer. Its successor still has the entries in
 * memory, and the follower cuts them into other segments. */
TEST(test_erasure__files_of_a_cancelled_transfer)
{
    begin(10);
    producer.size = 20000;
    start_with_preferred_leader();
    ck_assert(produce_until(3, 60));
    sim_run_for(sim, SIM_S);
    struct node *old = leader(), *behind = &nodes[(old->id + 1) % N];
    struct node *successor = &nodes[(old->id + 2) % N];
    crash(behind, SIM_KILL);
    ck_assert(produce_until(40, 60));
    sim_run_for(sim, SIM_S);
    crash(old, SIM_KILL); /* it forgets its flushed entries */
    sim_node_restart(old->sim_node);
    sim_run_for(sim, 8 * SIM_S);
    ck_assert_ptr_eq(leader(), old);
    sim_net_throttle(sim, old->sim_node, behind->sim_node, 1000000);
    sim_node_restart(behind->sim_node);
    ck_assert(sim_run_while_not(sim, has_received_segments, behind, DEADLINE));
    behind->p->config.segment_bytes = 100 << 20;
    crash(old, SIM_KILL);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_ptr_eq(leader(), successor);
    ck_assert_uint_eq(partition_segment_count(behind->p), 1);

    int64_t start = producer.batches[38]->value;
    trim(start);
    sim_run_for(sim, DEADLINE);
    for (int i = 0; i < 38; i++) {
        ck_assert_str_eq(holder(behind, producer.batches[i]->value), "");
    }
    crash(behind, SIM_DROP_ALL);
    sim_node_restart(behind->sim_node);
    sim_node_restart(old->sim_node);
    sim_run_for(sim, DEADLINE);
    expect_erased_below(start);
    expect_readable_from(start);
    end();
}

TEST(test_erasure__max_compaction_lag_waits_for_finalization)
{
    begin(11);
    bypass_level = LEVEL_ROLL_ENTRIES - 1;
    start_compacted(0);
    ck_assert(produce_until(100, 60));
    sim_run_for(sim, 41 * SIM_S + DEADLINE);
    expect_late_until_finalized();
    ck_assert_int_lt(check_tables(), producer.value);
    end();
}

/* The last batch has other tombstones too in some rounds. */
TEST(test_erasure__last_record_stays_until_another_follows, 0, 6)
{
    struct reading r;
    begin(12);
    start_compacted(0);
    for (int n = 40, found = 0; found <= _i; n++) {
        ck_assert(produce_until(n, 60));
        found += is_tombstone(producer.value - 1);
    }
    int64_t tombstone = producer.value - 1;
    sim_run_for(sim, 30 * SIM_S + 3 * DEADLINE);
    ck_assert_int_eq(segments_compacted(&leader()->p->segments).v,
                     producer.value);
    read_all(leader(), tombstone, &r);
    ck_assert(r.has_first);
    ck_assert_uint_eq(partition_compaction_backlog(leader()->p), 0);
    ck_assert_int_eq(segments_closed(&leader()->p->segments)[0].horizon, 0);

    ck_assert(produce_until(producer.n + 1, 60));
    sim_run_for(sim, 30 * SIM_S + 3 * DEADLINE);
    read_all(leader(), tombstone, &r);
    ck_assert(!r.has_first);
    check_tables();
    end();
}

/* ---- roll entries at random ---------------------------------------------- */
static void call_roll(struct env *env, void *arg)
{
    (void)env, (void)arg;
    (void)!control_propose_roll(leader()->p);
}

static void call_move_start(struct env *env, void *offset)
{
    (void)env;
    (void)!control_propose_log_start(leader()->p, *(kafka_offset *)offset);
}

static log_index first_index(const struct partition *p, size_t i)
{
    struct segment_view v = {
        .env = p->env, .dir = p->dir, .segment = partition_segment_at(p, i)};
    struct side_head head;
    ck_assert_int_eq(segment_view_open(&v, false), ERR_OK);
    ck_assert_int_eq(segment_read_head(&v, &head), ERR_OK);
    segment_view_close(&v);
    return head.first;
}

/* Segments of one name begin with the same entry, on any replica and at any
 * time. */
static void check_names(uint64_t *firsts)
{
    for (int n = 0; n < N; n++) {
        const struct partition *p = nodes[n].p;
        if (p == NULL || files_in_use(&p->files, ~(unsigned)FILES_SEND)) {
            continue;
        }
        for (size_t i = 0; i < partition_segment_count(p); i++) {
            uint64_t *first = &firsts[partition_segment_at(p, i).base.v];
            *first = *first != 0 ? *first : first_index(p, i).v;
            ck_assert_uint_eq(first_index(p, i).v, *first);
        }
    }
}

static void random_step(struct prng *prng)
{
    struct node *l = leader(), *n = &nodes[prng_below(prng, N)];
    uint64_t choice = prng_below(prng, 12);
    if (l == NULL || choice < 4) {
        ck_assert(produce_until(producer.n + 1 + (int)prng_below(prng, 4), 60));
    } else if (choice < 7) {
        sim_node_call(l->sim_node, 0, call_roll, NULL);
    } else if (choice < 9) {
        kafka_offset start = {producer.value - (int64_t)prng_below(prng, 4)};
        sim_node_call(l->sim_node, 0, call_move_start, &start);
    } else if (choice < 11) {
        sim_run_for(sim, prng_below(prng, 400) * SIM_MS);
    } else if (nodes[0].p != NULL && nodes[1].p != NULL && nodes[2].p != NULL) {
        crash(n, prng_below(prng, 2) == 0 ? SIM_KILL : SIM_DROP_ALL);
    }
    if (n->p == NULL && prng_below(prng, 5) == 0 && !sim_node_up(n->sim_node)) {
        sim_node_restart(n->sim_node);
    }
}

/* Replicas flush at different times, cut their segments at different sizes,
 * bypass the WAL in odd rounds, and catch up by transfers. */
TEST(test_roll__segments_of_one_name_are_alike, 0, 12)
{
    enum { STEPS = 300 };
    static uint64_t firsts[STEPS * 4 * 3 + 1];
    struct prng prng;
    prng_seed(&prng, (uint64_t)_i);
    memset(firsts, 0, sizeof firsts);
    begin(100 + (uint64_t)_i);
    bypass_bytes = _i % 2 == 1 ? 8192 : bypass_bytes;
    producer.size = 10000;
    world_start();
    for (int step = 0; step < STEPS; step++) {
        for (int i = 0; i < N; i++) {
            if (nodes[i].p != NULL) {
                nodes[i].p->config.segment_bytes = 70000 * (i + 1);
            }
        }
        random_step(&prng);
        check_names(firsts);
    }
    for (int i = 0; i < N; i++) {
        if (!sim_node_up(nodes[i].sim_node)) {
            sim_node_restart(nodes[i].sim_node);
        }
    }
    ck_assert(produce_until(producer.n + 3, 60));
    sim_run_for(sim, 2 * DEADLINE);
    check_names(firsts);
    expect_erased_below(leader()->p->log.start.v);
    expect_readable_from(leader()->p->log.start.v);
    for (int i = 0; i < N; i++) {
        ck_assert_uint_eq(nodes[i].shard->scrub.n_found, 0);
    }
    end();
}

TEST(test_erasure__short_interval)
{
    begin(13);
    erase_ms = 2000;
    start_with_preferred_leader();
    ck_assert(produce_until(30, 60));
    trim(20); /* takes a second */
    sim_run_for(sim, 3 * erase_ms * SIM_MS - SIM_S);
    expect_erased_below(20);
    end();
}
