/* Recycled segment files, on three simulated brokers. RECYCLE_SEEDS=N runs more
 * seeds of the random faults. */
#include "base/env/disk_space.h"
#include "jepsen/support/random.h"
#include "raft/group/group_impl.h"
#include "tests/unit/support/cluster_world.h"
#include "tests/unit/support/runner/test.h"

#define KEEP_S 60

static uint64_t recycled(const struct node *n)
{
    return n->shard->recycled_segments;
}

/* Writes about two segments, and waits for the next retention check. */
static void write_and_retain(void)
{
    for (int i = 0; i < 6; i++) {
        ck_assert(produce_until(producer.n + 10, 60));
        sim_run_for(sim, SIM_S);
    }
}

struct files {
    struct partition *p;
    int spares;
    uint64_t excess; /* whole blocks beyond the batches of all segments */
};

static void count_file(void *arg, const char *name)
{
    struct files *f = arg;
    struct segment s = {0};
    char suffix[SEGMENT_SUFFIX_MAX], path[LIMIT_PATH];
    struct env_file *file;
    uint64_t size;
    if (!segment_name_parse(name, &s.base.v, &s.generation, suffix)) {
        return;
    }
    f->spares += strcmp(suffix, SEGMENT_SPARE) == 0;
    if (strcmp(suffix, "log") == 0 && segments_have_file(f->p, &s)) {
        segment_file(path, f->p->dir, &s, "log");
        ck_assert(env_file_open(f->p->env, path, ENV_FILE_READ, &file) ==
                  ERR_OK);
        ck_assert(env_file_size(file, &size) == ERR_OK);
        env_file_close(file);
        s = partition_segment_at(f->p, partition_segment_find(f->p, s.base));
        f->excess += (size - s.bytes) / ENV_BLOCK_SIZE;
    }
}

static struct files files_of(const struct node *n)
{
    struct files f = {.p = n->p};
    ck_assert(env_dir_list(n->p->env, n->p->dir, count_file, &f) == ERR_OK);
    return f;
}

/* Ends when the leader has a spare, and old bytes in its active segment. */
static void begin(uint64_t seed, uint32_t bypass)
{
    world_begin(seed);
    small_buffer = true;
    bypass_bytes = bypass;
    scrub = 100000;
    recycle_ms = KEEP_S * 1000;
    config.retention_bytes = 700000;
    producer_begin(5000);
    world_start();
    for (int i = 0; i < 5 || files_of(leader()).spares == 0 ||
                    files_of(leader()).excess < 10;
         i++) {
        ck_assert_int_lt(i, 40);
        write_and_retain();
    }
    ck_assert_uint_gt(recycled(leader()), 0);
}

static bool is_open(void *node)
{
    return ((struct node *)node)->p != NULL;
}

/* Repair would hide a loss from clients, so this checks the replica's log. */
static void restart(struct node *n)
{
    sim_node_restart(n->sim_node);
    ck_assert(sim_run_while_not(sim, is_open, n, 10 * SIM_S));
    ck_assert(proof_log_is_intact(&n->p->group->proof));
}

static void end(void)
{
    static const struct dump_ops ops = {.batch = whole_batch};
    ck_assert(produce_until(producer.n + 1, 60));
    sim_run_for(sim, 20 * SIM_S);
    check_replicas();
    for (int i = 0; i < N; i++) {
        struct dump_summary sum;
        struct partition *p = nodes[i].p;
        ck_assert(partition_dump(p->env, p->dir, &ops, NULL, &sum) == ERR_OK);
        ck_assert_uint_eq(sum.damaged, 0);
    }
    ck_assert_int_eq(storage_errors, 0);
    producer_end();
    sim_free(sim);
}

/* ---- giving up old bytes ------------------------------------------------- */
static void call_track_space(struct env *env, void *arg)
{
    struct node *n = arg;
    n->shard->options.space = disk_space_new(env, "topics", 1);
    recycle_maintain(n->p);
}

TEST_CASE("recycle", .timeout = 300);

/* The disk runs low at once, and would not without the spare. */
TEST(test_recycle__spares_cause_no_purge)
{
    begin(1, 0);
    struct node *n = leader();
    sim_node_call(n->sim_node, 0, call_track_space, n);
    struct disk_space *space = n->shard->options.space;
    uint64_t low = disk_space_writable(space) - 2 * LIMIT_DISK_MARGIN_MAX;
    disk_space_take(space, 0, low + 1);
    ck_assert(disk_space_runs_low(space) && !disk_space_needs_purge(space));
    end();
}

enum reason { AGE, RESTART, LOW_DISK, DELETED, TRIMMED, PURGED, N_REASONS };

static void trimmed(struct partition_delete_records *req)
{
    ck_assert_int_eq(req->error, KAFKA_NONE);
}

static void call_cause(struct env *env, void *arg)
{
    static struct partition_delete_records trim = {.cb = trimmed};
    enum reason reason = *(enum reason *)arg;
    struct node *n = leader();
    struct partition_config changed = config;
    changed.deleted = reason == DELETED;
    changed.retention_bytes = reason == PURGED ? 1 : config.retention_bytes;
    partition_configure(n->p, &changed);
    if (reason == LOW_DISK) {
        sim_disk_capacity(n->sim_node, 64 << 20);
        n->shard->options.space = disk_space_new(env, "topics", 1);
    } else if (reason == TRIMMED) {
        trim.before.v = producer.batches[producer.n - 1]->value;
        partition_delete_records(n->p, &trim);
    }
}

TEST(test_recycle__old_bytes_are_given_up, 0, N_REASONS)
{
    enum reason reason = (enum reason)_i;
    begin(1, 0);
    struct node *n = leader();
    sim_node_call(n->sim_node, 0, call_cause, &reason);
    if (reason == RESTART) {
        crash(n, SIM_KILL);
        restart(n);
    }
    sim_run_for(sim, (reason == AGE ? KEEP_S + 15 : 15) * SIM_S);
    ck_assert_int_eq(files_of(n).spares, 0);
    ck_assert_uint_eq(files_of(n).excess, 0);
    end();
}

static void call_cut(struct env *env, void *node)
{
    (void)env;
    recycle_give_up(((struct node *)node)->p);
    recycle_maintain(((struct node *)node)->p);
}

/* ---- faults -------------------------------------------------------------- */
static int seed_count(void)
{
    const char *seeds = getenv("RECYCLE_SEEDS");
    return seeds != NULL ? (int)strtol(seeds, NULL, 10) : 12;
}

/* The cut comes while acknowledged batches are only in the segment, beyond its
 * flushed end. A long outage ends with a state transfer. */
TEST(test_recycle__random_faults, 0, seed_count())
{
    static const enum sim_crash how[] = {SIM_KILL, SIM_DROP_ALL, SIM_RANDOM,
                                         SIM_TORN};
    begin((uint64_t)_i + 2, 8192);
    struct prng *prng = sim_prng(sim);
    for (int round = 0; round < 6; round++) {
        struct node *n = &nodes[prng_below(prng, N)];
        sim_disk_short_files(n->sim_node, _i % 3 == 2 ? 9 : 0);
        ck_assert(
            produce_until(producer.n + 1 + (int)prng_below(prng, 40), 60));
        if (prng_chance(prng, 1, 2)) {
            sim_node_call(n->sim_node, 0, call_cut, n);
        }
        sim_run_for(sim, prng_below(prng, 60 * SIM_MS));
        ck_assert_uint_eq(n->shard->scrub.n_found, 0);
        crash(n, how[prng_below(prng, 4)]);
        sim_disk_short_files(n->sim_node, 0);
        if (round == 3) {
            ck_assert(produce_until(producer.n + 500, 60));
        }
        restart(n);
        write_and_retain();
        write_and_retain();
    }
    end();
}

static uint64_t used_blocks_end(const struct node *n, char path[LIMIT_PATH])
{
    const struct log_state *s = flush_state(&n->p->flush);
    segment_path(path, n->p->dir, s->base.v, "log");
    return (s->position + ENV_BLOCK_SIZE - 1) / ENV_BLOCK_SIZE * ENV_BLOCK_SIZE;
}

static void call_add_old_byte(struct env *env, void *node)
{
    char path[LIMIT_PATH], byte = 'x';
    struct env_file *file;
    uint64_t at = used_blocks_end(node, path);
    ck_assert(env_file_open(env, path, ENV_FILE_WRITE, &file) == ERR_OK);
    ck_assert(env_file_pwritev(file, &(struct iovec){&byte, 1}, 1, at, true) ==
              ERR_OK);
    env_file_close(file);
}

/* No flush follows on an idle partition. A restart finds even one old byte. */
TEST(test_recycle__a_cut_is_durable)
{
    char path[LIMIT_PATH];
    begin(1, 0);
    struct node *n = leader();
    sim_run_for(sim, (KEEP_S + 15) * SIM_S);
    int64_t size = (int64_t)used_blocks_end(n, path);
    ck_assert_int_eq(sim_disk_durable(n->sim_node, path, NULL), size);
    sim_node_call(n->sim_node, 0, call_add_old_byte, n);
    crash(n, SIM_DROP_ALL);
    restart(n);
    sim_run_for(sim, 15 * SIM_S);
    ck_assert_int_eq(sim_disk_durable(n->sim_node, path, NULL), size);
    end();
}

TEST(test_recycle__a_flush_follows_a_slow_cut)
{
    begin(1, 0);
    struct node *n = leader();
    ck_assert(produce_until(producer.n + 1, 60));
    sim_disk_stall(n->sim_node, sim_now_ns(sim) + SIM_S / 2);
    sim_node_call(n->sim_node, 0, call_cut, n);
    ck_assert(files_holders(&n->p->files, JOB_CUT) == 1);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(flush_state(&n->p->flush)->next.v, producer.value);
    end();
}

/* A worker that holds a view may read, repair or cut the segment's file. */
static void call_view(struct env *env, void *view)
{
    (void)env;
    partition_view_take(leader()->p, 0, view);
    ck_assert(segment_view_open(view, true) == ERR_OK);
}

TEST(test_recycle__spares_a_file_in_use)
{
    struct segment_view view = {0};
    uint64_t slot = 0;
    begin(1, 0);
    sim_node_call(leader()->sim_node, 0, call_view, &view);
    for (int i = 0; i < 8; i++) {
        write_and_retain();
    }
    ck_assert(!segments_have_file(leader()->p, &view.segment));
    ck_assert(segment_verify(&view, view.segment.bytes, &slot) == ERR_OK);
    end();
}

static void check_offset(void *base, const struct dump_batch *batch)
{
    ck_assert_int_ge(batch->header.base_offset.v, *(int64_t *)base);
}

/* Without its index, only the offsets distinguish the old batches of a file. */
TEST(test_recycle__a_lost_index_revives_nothing)
{
    static const struct dump_ops ops = {.batch = check_offset};
    struct dump_summary sum;
    char path[LIMIT_PATH];
    begin(1, 0);
    struct node *n = leader();
    int64_t oldest = partition_segment_at(n->p, 0).base.v;
    segment_path(path, n->p->dir, flush_state(&n->p->flush)->base.v, "side");
    ck_assert(env_file_unlink(n->p->env, path) == ERR_OK);
    (void)!partition_dump(n->p->env, n->p->dir, &ops, &oldest, &sum);
    crash(n, SIM_KEEP_ALL);
    sim_node_restart(n->sim_node);
    end();
}
