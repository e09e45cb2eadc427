/* Every ordered pair of jobs on one replica's files, on three simulated
 * brokers. The first job is paused while it has the files, and the second is
 * started. It must begin meanwhile, or wait as the table says and begin
 * afterwards. The process then forks: one copy runs to the end, and the other
 * into a crash. FILE_JOBS_SEED=N varies the timing. */
#include <sys/wait.h>
#include <unistd.h>

#include "base/env/restore/file_restore.h"
#include "jepsen/support/random.h"
#include "partition/storage/relocate.h"
#include "partition/tier/tier_leader.h"
#include "raft/recovery/catchup.h"
#include "tests/sim/sim_bucket.h"
#include "tests/unit/support/cluster_world.h"
#include "tests/unit/support/runner/test.h"

#define BIT(name) JOB_BIT(JOB_##name)

static struct node *victim;
static struct sim_bucket *bucket;

static void call_step(struct env *env, void *step)
{
    (void)env;
    (*(file_job_cb *)step)(victim->p);
}

static void on_victim(file_job_cb step)
{
    sim_node_call(victim->sim_node, 0, call_step, &step);
}

/* ---- damage -------------------------------------------------------------- */
/* The bases of the segments that the test has damaged. */
static int64_t damaged[4];
static size_t n_damaged;

static void note_damage(kafka_offset base)
{
    ck_assert_uint_lt(n_damaged, sizeof damaged / sizeof *damaged);
    damaged[n_damaged++] = base.v;
}

static bool corrupt(struct partition *p, size_t i, const char *suffix,
                    uint64_t at)
{
    char path[LIMIT_PATH];
    struct segment s = partition_segment_at(p, i);
    segment_file(path, p->dir, &s, suffix);
    if (!sim_disk_flip(victim->sim_node, path, at, 3)) {
        return false;
    }
    note_damage(s.base);
    corruption_note(p, (struct corrupt_segment){.segment = s});
    repair_found(p, s.base);
    return true;
}

/* Peers have the same bytes in the newest segments. */
static void start_repair(struct partition *p)
{
    size_t n = partition_segment_count(p);
    ck_assert(corrupt(p, n - 1, "log", 100) || corrupt(p, n - 2, "log", 100));
}

static size_t last_compacted(const struct partition *p)
{
    size_t i = partition_segment_count(p) - 1;
    while (i > 0 && (partition_segment_at(p, i).compaction == 0 ||
                     partition_segment_at(p, i).bytes == 0)) {
        i--;
    }
    return i;
}

/* No peer has the index of a compacted segment. */
static void start_rebuild(struct partition *p)
{
    corrupt(p, last_compacted(p), "side", 20);
}

static void start_refetch(struct partition *p)
{
    size_t i = last_compacted(p);
    corrupt(p, i, "side", side_offset(1) + 20);
    corrupt(p, i, "log", 100);
}

static char deleted[LIMIT_PATH], obstacle[LIMIT_PATH];
static bool restore_fails;

static void start_restore(struct partition *p)
{
    kafka_offset base = flush_state(&p->flush)->base;
    segment_path(deleted, p->dir, base.v, "log");
    segment_path(obstacle, p->dir, base.v, "log.tmp");
    ck_assert(env_file_unlink(p->env, deleted) == ERR_OK);
    ck_assert(!restore_fails || env_dir_make(p->env, obstacle) == ERR_OK);
    if (files_holders(&p->files, JOB_RECEIVE) > 0) {
        note_damage(base); /* the transfer closes the file before the restore */
    }
    env_timer_start(&p->shard->watch.timer, 0);
}

static void remove_obstacle(struct partition *p)
{
    ck_assert(env_dir_remove(p->env, obstacle) == ERR_OK);
    restore_fails = false;
}

static bool is_restored(struct partition *p)
{
    return p->shard->watch.checks == NULL && p->shard->watch.restores == NULL &&
           !env_path_is_missing(p->env, deleted);
}

/* ---- compaction, retention and uploads ----------------------------------- */
static void call_wake_tier(struct env *env, void *p)
{
    (void)env;
    tier_leader_wake(p);
}

/* A topic is either tiered or compacted. */
static void set_tiered(bool tiered)
{
    config.cleanup_compact = !tiered;
    config.tier = (struct tier_config){.enabled = tiered,
                                       .version = config.tier.version + 1,
                                       .local_retention_ms = -1,
                                       .local_retention_bytes = -1,
                                       .generation = {{1}}};
    for (int i = 0; i < N; i++) {
        nodes[i].p->config.cleanup_compact = !tiered;
        nodes[i].p->config.tier = config.tier;
        sim_node_call(nodes[i].sim_node, 0, call_wake_tier, nodes[i].p);
    }
}

static void compact_soon(struct partition *p)
{
    p->config.compaction_off = false;
    retention_soon(p->shard);
}

static void start_compaction(struct partition *p)
{
    (void)p;
    if (config.tier.enabled) {
        set_tiered(false);
    }
    on_victim(compact_soon);
}

static void call_hand_over(struct env *env, void *arg)
{
    (void)env, (void)arg;
    (void)!group_transfer(leader()->p->group, victim->id);
}

static void start_upload(struct partition *p)
{
    (void)p;
    sim_node_call(leader()->sim_node, 0, call_hand_over, NULL);
    sim_run_for(sim, 100 * SIM_MS);
    set_tiered(true);
}

static bool is_uploading(struct partition *p)
{
    return p->shard->tier.uploads > 0;
}

static void start_cut(struct partition *p)
{
    recycle_found_excess(p);
    recycle_maintain(p);
}

static void start_sweep(struct partition *p)
{
    p->leftovers.sweep_at = flush_state(&p->flush)->index;
    leftovers_maintain(p);
}

static kafka_offset trimmed;

static void call_trim(struct env *env, void *arg)
{
    (void)env, (void)arg;
    (void)!control_propose_log_start(leader()->p, trimmed);
}

static void trim(kafka_offset offset)
{
    trimmed = offset;
    sim_node_call(leader()->sim_node, 0, call_trim, NULL);
}

/* The first segment that is not yet being removed. */
static size_t first_kept(const struct partition *p)
{
    size_t i = 0;
    while (i + 1 < partition_segment_count(p) &&
           partition_segment_at(p, i).end.v <= trimmed.v) {
        i++;
    }
    return i;
}

static void start_expiry(struct partition *p)
{
    p->shard->options.recycle_ms = p->recycling.busy_until_ms = 0;
    trim(partition_segment_at(p, first_kept(p)).end);
}

/* Only segments that were never compacted are recycled. */
static void start_recycling(struct partition *p)
{
    size_t i = last_compacted(p) + 1;
    p->config.retention_bytes = 1;
    p->shard->options.recycle_ms = 60000;
    p->recycling.busy_until_ms = env_now_ms(p->env) + 60000;
    trim(partition_segment_at(p, i).end);
}

static void start_drop_all(struct partition *p)
{
    (void)p;
    trim((kafka_offset){producer.value});
}

static bool has_no_segment(struct partition *p)
{
    return partition_segment_count(p) == 0;
}

/* ---- peers --------------------------------------------------------------- */
static bool reject_bytes(struct group_fetch *fetch, const uint8_t *bytes)
{
    (void)fetch, (void)bytes;
    return false; /* so that every peer is asked */
}

static void ignore_bytes(struct group_fetch *fetch, enum err status,
                         const uint8_t *bytes)
{
    (void)fetch, (void)status, (void)bytes;
}

static struct node *peer(int i)
{
    return &nodes[(victim->id + i) % N];
}

static void call_read(struct env *env, void *fetch)
{
    (void)env;
    ck_assert(group_fetch(peer(2)->p->group, fetch));
}

static void start_lease(struct partition *p)
{
    static struct group_fetch fetch;
    fetch = (struct group_fetch){
        .range = {(uint64_t)flush_state(&p->flush)->base.v * 4, 0, 100},
        .check = reject_bytes,
        .cb = ignore_bytes};
    sim_node_call(peer(2)->sim_node, 0, call_read, &fetch);
}

static void start_receive(struct partition *p)
{
    (void)p;
    sim_net_cut_both(sim, victim->sim_node, peer(1)->sim_node);
    sim_net_cut_both(sim, victim->sim_node, peer(2)->sim_node);
    sim_run_for(sim, SIM_S);
    producer.size = 40000;
    ck_assert(produce_until(producer.n + 90, 60));
    producer.size = 5000;
    sim_net_heal_all(sim);
}

/* Some of the batches bypass the WAL. */
static void start_flush(struct partition *p)
{
    (void)p;
    ck_assert(produce_until(producer.n + 3, 60));
}

/* ---- a directory move, in the steps of broker/disk/relocations.c --------- */
#define MOVED_TO "topics/other"

static struct {
    struct relocation *files;
    struct env_work work;
    bool working, copied;
} move;

static void copy_run(struct env_work *work)
{
    (void)work;
    ck_assert(move.copied || relocation_begin(move.files) == ERR_OK);
    ck_assert(relocation_copy(move.files, UINT32_MAX) == ERR_OK);
}

static void copy_done(struct env_work *work)
{
    (void)work;
    move.working = false;
    move.copied = true;
}

static void copy_round(struct partition *p)
{
    relocation_hold(p);
    relocation_redo_rewritten(move.files, p);
    (void)relocation_plan(move.files, p);
    move.working = true;
    partition_work(p->env, &move.work, copy_run, copy_done, NULL);
}

static void start_move(struct partition *p)
{
    char path[LIMIT_PATH];
    ck_assert(env_dir_make(p->env, MOVED_TO) == ERR_OK);
    snprintf(path, sizeof path, MOVED_TO "%s", strrchr(p->dir, '/'));
    move.files = mem_zalloc(sizeof *move.files);
    move.files->env = p->env;
    move.files->from = mem_strdup(p->dir);
    move.files->to = mem_strdup(path);
    copy_round(p);
}

static bool has_copied(struct partition *p)
{
    (void)p;
    return move.copied;
}

static void on_closed(void *arg, struct partition *p)
{
    (void)arg;
    relocation_redo_rewritten(move.files, p);
    victim->p = NULL;
}

static void close_replica(struct partition *p)
{
    p->ops.closed = on_closed;
    if (p->group != NULL) {
        (void)!raft_host_shelve(victim->host, p->group);
    }
}

static void call_finish_move(struct env *env, void *arg)
{
    struct group_creation creation = {
        .id = *(struct partition_id *)arg,
        .directory = {{(uint8_t)(victim->id + 1)}},
        .self = (replica_id)victim->id + 1,
        .n_replicas = N};
    (void)env;
    for (int i = 0; i < N; i++) {
        creation.replicas[i] = (struct group_replica){(replica_id)i + 1, i};
    }
    ck_assert(relocation_finish(move.files) == ERR_OK);
    ck_assert(relocation_clean(move.files) == ERR_OK);
    relocation_free(move.files);
    move.files = NULL;
    ck_assert(partition_open(
                  victim->shard, &(struct partition_place){.dir = MOVED_TO},
                  &creation, "t-3", &config, &(struct partition_ops){0}, NULL,
                  &victim->p) == ERR_OK);
}

static void finish_move(void)
{
    struct partition_id id = victim->p->id;
    for (int i = 0; victim->p != NULL || !raft_host_may_open(victim->host, &id);
         i++) {
        ck_assert_int_lt(i, 3000);
        if (victim->p != NULL && !move.working) {
            on_victim(close_replica);
        }
        sim_run_for(sim, 10 * SIM_MS);
    }
    sim_node_call(victim->sim_node, 0, call_finish_move, &id);
}

/* ---- the jobs ------------------------------------------------------------ */
enum name {
    FLUSH,
    RECEIVE,
    LEASE,
    EXPIRY,
    RECYCLING,
    DROP_ALL,
    COMPACTION,
    SWITCH,
    REPAIR,
    REBUILD,
    REFETCH,
    CUT,
    SWEEP,
    RESTORE,
    UPLOAD,
    MOVE,
    JOBS
};

#define BY_FLUSH (BIT(FLUSH) | BIT(FLUSH_WRITE))
static const struct job {
    const char *name;
    file_job_cb start;
    bool outside;       /* `start` does not run on the victim */
    file_job_set holds; /* while the job is paused */
    file_job_set needs; /* the rows that it passes until it begins */
    /* NULL: the job has begun when it acquires `holds`. */
    bool (*has_begun)(struct partition *p);
} jobs[JOBS] = {
    /* clang-format off */
    {"flush", start_flush, true, BIT(FLUSH), BIT(FLUSH), NULL},
    {"receive", start_receive, true, BIT(RECEIVE), BIT(RECEIVE), NULL},
    {"lease", start_lease, true, BIT(LEASE), BIT(LEASE), NULL},
    {"expiry", start_expiry, true, BIT(REMOVE), BY_FLUSH | BIT(EXPIRE), NULL},
    {"recycling", start_recycling, true, BIT(RECYCLE),
     BY_FLUSH | BIT(EXPIRE) | BIT(RECYCLE) | BIT(KEEP_SPARES), NULL},
    {"drop all", start_drop_all, true, BIT(FLUSH),
     BIT(FLUSH) | BIT(DROP_ALL), has_no_segment},
    {"compaction", start_compaction, true, BIT(COMPACTION),
     BIT(COMPACTION), NULL},
    {"switch", start_compaction, true, BIT(COMPACTION_SWITCH),
     BIT(COMPACTION) | BIT(COMPACTION_SWITCH), NULL},
    {"repair", start_repair, false, BIT(REPAIR), BIT(REPAIR), NULL},
    {"rebuild", start_rebuild, false, BIT(INDEX_REBUILD),
     BIT(REPAIR) | BIT(INDEX_REBUILD), NULL},
    {"refetch", start_refetch, false, BIT(REFETCH),
     BIT(REPAIR) | BIT(INDEX_REBUILD) | BIT(REFETCH), NULL},
    {"cut", start_cut, false, BIT(CUT), BIT(CUT), NULL},
    {"sweep", start_sweep, false, BIT(SWEEP), BIT(SWEEP), NULL},
    {"restore", start_restore, false, BIT(UNRESTORED), BIT(RESTORE), is_restored},
    {"upload", start_upload, true, 0, BIT(UPLOAD), is_uploading},
    {"move", start_move, false, BIT(MOVE), BIT(MOVE), has_copied},
    /* clang-format on */
};

enum outcome {
    APART,   /* the jobs did not meet */
    SKIPPED, /* the table barred the second job, and it never began */
    WAITED,
    OVERLAPPED,
};

/* Every other pair must overlap or wait. These pairs run too. */
static const struct exception {
    enum name first, second;
    enum outcome least;
} exceptions[] = {
    /* Only a leader uploads, and only a follower receives. */
    {UPLOAD, RECEIVE, APART},
    {RECEIVE, UPLOAD, APART},
    /* Turning compaction on, or deleting all records, ends the upload. */
    {UPLOAD, COMPACTION, APART},
    {UPLOAD, SWITCH, APART},
    {UPLOAD, DROP_ALL, APART},
    /* Nothing is left to upload. */
    {DROP_ALL, UPLOAD, APART},
    /* The compacted segments have expired before the recycled one. */
    {RECYCLING, REBUILD, APART},
    {RECYCLING, REFETCH, APART},
    /* Recycling does not wait: the segment is deleted instead. */
    {EXPIRY, RECYCLING, SKIPPED},
    {COMPACTION, RECYCLING, SKIPPED},
    {SWITCH, RECYCLING, SKIPPED},
    {REFETCH, RECYCLING, SKIPPED},
    {MOVE, RECYCLING, SKIPPED},
    /* The flush does not wait: it keeps the active segment. */
    {LEASE, DROP_ALL, SKIPPED},
    {COMPACTION, DROP_ALL, SKIPPED},
    {SWITCH, DROP_ALL, SKIPPED},
    {REFETCH, DROP_ALL, SKIPPED},
    /* The first job replaces or removes the files of the second. */
    {COMPACTION, REBUILD, SKIPPED},
    {SWITCH, REBUILD, SKIPPED},
    {REFETCH, REBUILD, SKIPPED},
    {DROP_ALL, RECYCLING, SKIPPED},
    {DROP_ALL, REBUILD, SKIPPED},
    {DROP_ALL, REFETCH, SKIPPED},
    {DROP_ALL, CUT, SKIPPED},
    {DROP_ALL, RESTORE, SKIPPED},
};

static enum outcome least_outcome(enum name first, enum name second)
{
    for (size_t i = 0; i < sizeof exceptions / sizeof *exceptions; i++) {
        if (exceptions[i].first == first && exceptions[i].second == second) {
            return exceptions[i].least;
        }
    }
    return WAITED;
}

static void start(enum name job)
{
    if (jobs[job].outside) {
        jobs[job].start(victim->p);
    } else {
        on_victim(jobs[job].start);
    }
}

/* ---- pausing the first job ----------------------------------------------- */
static enum name first;
static bool pauses; /* the first job's next work */
static struct env_work *paused;
static enum env_pool paused_pool;

/* A job submits its work right after it acquires the files, but a refetch
 * first asks its peers. */
static bool belongs_to_first(const struct env_work *work)
{
    const struct partition *p = victim->p;
    return (p->files.held & jobs[first].holds) != 0 &&
           ((first != COMPACTION && first != SWITCH) ||
            work->arg == (void *)p->compaction.run) &&
           (first != REFETCH || work->arg == (void *)p->refetch.job) &&
           (first != DROP_ALL || partition_local_start(p).v == producer.value);
}

/* The linker sends every call of env_work_submit here. */
void real_submit(struct env *env, enum env_pool pool,
                 struct env_work *work) __asm__("__real_env_work_submit");
void pausing_submit(struct env *env, enum env_pool pool,
                    struct env_work *work) __asm__("__wrap_env_work_submit");

void pausing_submit(struct env *env, enum env_pool pool, struct env_work *work)
{
    if (pauses && env == victim->p->env && belongs_to_first(work)) {
        pauses = false;
        paused = work;
        paused_pool = pool;
    } else {
        real_submit(env, pool, work);
    }
}

static bool first_is_paused(void *arg)
{
    (void)arg;
    if (first == UPLOAD || first == MOVE) {
        return jobs[first].has_begun(victim->p);
    }
    return !pauses && (victim->p->files.held & jobs[first].holds) != 0;
}

/* A lease lasts by itself, and a move rests between two rounds. */
static void start_paused(void)
{
    pauses =
        first != LEASE && first != RESTORE && first != UPLOAD && first != MOVE;
    restore_fails = first == RESTORE;
    bucket->faults.latency_ms = first == UPLOAD ? 8000 : 50;
    start(first);
    ck_assert_msg(sim_run_while_not(sim, first_is_paused, NULL, 60 * SIM_S),
                  "%s does not begin", jobs[first].name);
}

static void resume_first(struct partition *p)
{
    bucket->faults.latency_ms = 50;
    if (paused != NULL) {
        env_work_submit(p->env, paused_pool, paused);
        paused = NULL;
    } else if (first == RESTORE) {
        remove_obstacle(p);
    } else if (first == MOVE) {
        copy_round(p);
    }
}

/* ---- the checks ---------------------------------------------------------- */
static bool is_idle(void *arg)
{
    const struct partition *p = victim->p;
    return all_equal(arg) && leader() != NULL &&
           (p->files.held & ~BIT(MOVE)) == 0 && p->files.queued == 0 &&
           !move.working && !is_uploading(victim->p) &&
           !partition_awaits_repair(p) && !repair_is_verifying(&p->repair);
}

static void await_idle(void)
{
    ck_assert(sim_run_while_not(sim, all_equal, NULL, 120 * SIM_S));
    sim_run_for(sim, SIM_S);
    ck_assert_msg(sim_run_while_not(sim, is_idle, NULL, 300 * SIM_S),
                  "the jobs do not end");
}

static void expect_own_damage(void *arg, const char *file, const char *sentence)
{
    const char *name = strrchr(file, '/');
    int64_t base = strtoll(name != NULL ? name + 1 : file, NULL, 10);
    bool expected = false;
    (void)arg;
    for (size_t i = 0; i < n_damaged; i++) {
        expected |= damaged[i] == base;
    }
    ck_assert_msg(expected, "%s: %s", file, sentence);
}

static void check_batch(void *arg, const struct dump_batch *b)
{
    if (!b->crc_ok || !b->side_ok) {
        expect_own_damage(arg, b->file, "a batch is corrupt");
    }
}

/* Reads the files behind the broker's back, so that nothing is repaired.
 * Returns whether damage that the test has done is still there. */
static bool check_files(void)
{
    static const struct dump_ops ops = {.batch = check_batch,
                                        .damage = expect_own_damage};
    struct dump_summary sum;
    ck_assert(partition_dump(victim->p->env, victim->p->dir, &ops, NULL,
                             &sum) == ERR_OK);
    return sum.damaged > 0;
}

/* Each key has its newest value, and no record is missing after the last
 * compacted segment. */
static void check_records(void)
{
    struct reading r;
    int64_t from = partition_log_start(leader()->p).v, newest[KEYS];
    memset(newest, 0xff, sizeof newest);
    for (int64_t v = from; v < producer.value; v++) {
        newest[key_of(v)] = is_tombstone(v) ? -1 : v;
    }
    read_all(victim, from, &r);
    ck_assert_mem_eq(r.newest, newest, sizeof newest);
    int64_t compacted = tier_compacted_end(victim->p).v;
    from = compacted > from ? compacted : from;
    read_all(victim, from, &r);
    ck_assert_int_eq(r.records, producer.value - from);
    ck_assert_int_eq(storage_errors, 0);
}

/* The broker has repaired nothing but the test's damage. */
static void check_counts(void)
{
    const struct shard_scrub *counts = &victim->shard->scrub;
    size_t most = n_damaged + (deleted[0] != '\0');
    ck_assert(most > 0 || counts->n_found == 0);
    ck_assert_uint_le(counts->n_repaired, most);
}

static void verify(struct partition *p)
{
    partition_salvage(p, SALVAGE_EXACT);
}

static void finish(void)
{
    ck_assert(produce_until(producer.n + 5, 60));
    await_idle();
    bool has_damage = check_files();
    if (move.files != NULL) {
        finish_move();
        await_idle();
        ck_assert_msg(!check_files() || has_damage, "the copy lacks a repair");
    }
    if (has_damage) { /* a repair had read the segment before the flip */
        on_victim(verify);
        await_idle();
        ck_assert(!check_files());
    }
    check_records();
    check_counts();
}

/* ---- one pair ------------------------------------------------------------ */
/* Only the victim has compacted, and has more to compact. */
static void begin(uint64_t seed)
{
    world_begin(seed);
    keyed = small_buffer = true;
    bypass_bytes = 8192;
    /* These read many files, and only a file that is open can be restored. */
    if (first == COMPACTION || first == SWITCH || first == REBUILD ||
        first == REFETCH) {
        open_files_max = 64;
    }
    bypass_level = LEVEL_RECOVERY;
    bucket = sim_bucket_new(sim);
    tier_options = (struct tier_options){.store = &bucket->store,
                                         .object_bytes = 200000,
                                         .upload_interval_ms = 1000,
                                         .cache_bytes = 1 << 20};
    config.cleanup_compact = config.compaction_off = true;
    config.min_cleanable_dirty_ratio = 0.01;
    config.delete_retention_ms = 4000;
    config.segment_bytes = 150000;
    producer_begin(5000);
    world_start();
    ck_assert(produce_until(100, 60));
    victim = &nodes[(leader()->id + 1) % N];
    victim->p->config.compaction_off = false;
    sim_run_for(sim, 6 * SIM_S);
    victim->p->config.compaction_off = true;
    ck_assert(produce_until(producer.n + 40, 60));
    sim_run_for(sim, SIM_S);
    sim_disk_mount(victim->sim_node, "topics");
    sim_disk_delay(
        victim->sim_node, true,
        SIM_DISK_READ | SIM_DISK_WRITE | SIM_DISK_SYNC | SIM_DISK_NAME,
        5 * SIM_MS);
}

static enum name second;
static file_job_set held_before;
static bool second_began;

static void watch_second(void *arg, struct sim_node *node)
{
    (void)arg, (void)node;
    const struct job *job = &jobs[second];
    file_job_set held = victim->p->files.held;
    second_began |= job->has_begun != NULL
                        ? job->has_begun(victim->p)
                        : (held & ~held_before & job->holds) != 0;
    held_before = held;
}

static bool has_second_begun(void *arg)
{
    watch_second(arg, NULL);
    return second_began;
}

/* New records would give a log whose records are all deleted a new segment. */
static bool await_second(int rounds, uint64_t round_ns)
{
    for (int i = 0; i < rounds; i++) {
        if (sim_run_while_not(sim, has_second_begun, NULL, round_ns)) {
            break;
        }
        if (second == UPLOAD && leader() != NULL && leader() != victim) {
            /* The preferred leader takes the partition back. */
            sim_node_call(leader()->sim_node, 0, call_hand_over, NULL);
            sim_run_for(sim, 100 * SIM_MS);
        }
        if (second != DROP_ALL) {
            ck_assert(produce_until(producer.n + 2, 60));
        }
    }
    return has_second_begun(NULL);
}

static bool table_bars_second(void)
{
    bool bars = false;
    for (enum file_job job = 0; job < N_FILE_JOBS; job++) {
        bars |= (jobs[second].needs & JOB_BIT(job)) != 0 &&
                file_conflicts(job, victim->p->files.held) != 0;
    }
    return bars;
}

/* Returns with the first job resumed, just after the second has begun. */
static enum outcome meet(void)
{
    held_before = victim->p->files.held;
    sim_on_event(sim, watch_second, NULL);
    start(second);
    bool began = await_second(6, 500 * SIM_MS);
    bool met = first_is_paused(NULL) && (began || table_bars_second());
    on_victim(resume_first);
    enum outcome outcome = began                         ? OVERLAPPED
                           : await_second(20, 3 * SIM_S) ? WAITED
                                                         : SKIPPED;
    sim_on_event(sim, NULL, NULL);
    return met ? outcome : APART;
}

static void crash_victim(void)
{
    static const enum sim_crash how[] = {SIM_KILL, SIM_DROP_ALL, SIM_RANDOM,
                                         SIM_TORN};
    struct prng *prng = sim_prng(sim);
    sim_run_for(sim, prng_below(prng, 40 * SIM_MS));
    check_counts();
    if (deleted[0] != '\0') { /* the crash may come before the restore */
        note_damage(
            (kafka_offset){strtoll(strrchr(deleted, '/') + 1, NULL, 10)});
    }
    crash(victim, how[prng_below(prng, 4)]);
    move.files = NULL; /* the original stays valid */
    move.working = false;
    sim_node_restart(victim->sim_node);
}

/* Runs `run` in a copy of the process, and returns whether it passed. */
static bool passes(void (*run)(void), const char *what)
{
    int status = 0;
    fflush(NULL);
    pid_t child = fork();
    ck_assert_int_ge(child, 0);
    if (child == 0) {
        run();
        _exit(0); /* freeing would copy every page */
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    if (status != 0) {
        fprintf(stderr, "failed: %s, then %s%s\n", jobs[first].name,
                jobs[second].name, what);
    }
    return status == 0;
}

static void run_into_crash(void)
{
    crash_victim();
    finish();
}

static void run_pair(void)
{
    enum outcome outcome = meet();
    ck_assert_int_ge(outcome, least_outcome(first, second));
    bool survives_crash = passes(run_into_crash, ", with a crash");
    finish();
    ck_assert(survives_crash);
}

TEST_CASE("file_jobs", .timeout = 600);

TEST(test_file_jobs__every_pair, 0, JOBS)
{
    const char *seed = getenv("FILE_JOBS_SEED");
    int n_failed = 0;
    first = (enum name)_i;
    begin((seed != NULL ? strtoull(seed, NULL, 10) * JOBS : 0) + first);
    start_paused();
    for (second = 0; second < JOBS; second++) {
        n_failed += second != first && !passes(run_pair, "");
    }
    ck_assert_int_eq(n_failed, 0);
    on_victim(resume_first);
    finish();
    producer_end();
    sim_free(sim);
    sim_bucket_free(bucket);
}
