/* A segment leaves the log after a reader has taken its view, and before the
 * reader's worker opens the files. Nothing is corrupt, and the reader delays
 * no removal. */
#include "base/env/stored_file.h"
#include "jepsen/support/random.h"
#include "raft/recovery/catchup.h"
#include "tests/unit/support/cluster_world.h"
#include "tests/unit/support/runner/test.h"

#define HELD_MAX 8

static struct node *victim;
static struct segment viewed;

static void call_step(struct env *env, void *step)
{
    (void)env;
    (*(file_job_cb *)step)(victim->p);
}

static void on_victim(file_job_cb step)
{
    sim_node_call(victim->sim_node, 0, call_step, &step);
}

/* ---- holding a reader's work back ---------------------------------------- */
static bool (*holds)(const struct partition *p); /* NULL: nothing is held */
static struct held_work {
    struct env_work *work;
    enum env_pool pool;
    const char *disk; /* NULL: it is not a client's read */
} held[HELD_MAX];
static size_t n_held;

static bool hold(const struct env *env, struct held_work work)
{
    if (holds == NULL || env != victim->p->env || !holds(victim->p)) {
        return false;
    }
    ck_assert_uint_lt(n_held, HELD_MAX);
    held[n_held++] = work;
    return true;
}

/* The linker sends every call of these two functions here. */
void real_submit(struct env *env, enum env_pool pool,
                 struct env_work *work) __asm__("__real_env_work_submit");
void holding_submit(struct env *env, enum env_pool pool,
                    struct env_work *work) __asm__("__wrap_env_work_submit");
void real_read(struct env *env, const char *disk,
               struct env_work *work) __asm__("__real_env_disk_read_submit");
void holding_read(struct env *env, const char *disk,
                  struct env_work *work) __asm__("__wrap_env_disk_read_submit");

void holding_submit(struct env *env, enum env_pool pool, struct env_work *work)
{
    if (!hold(env, (struct held_work){.work = work, .pool = pool})) {
        real_submit(env, pool, work);
    }
}

void holding_read(struct env *env, const char *disk, struct env_work *work)
{
    if (!hold(env, (struct held_work){.work = work, .disk = disk})) {
        real_read(env, disk, work);
    }
}

static bool is_holding(void *arg)
{
    (void)arg;
    return n_held > 0;
}

static void start_held(file_job_cb start,
                       bool (*when)(const struct partition *p))
{
    holds = when;
    on_victim(start);
    ck_assert(sim_run_while_not(sim, is_holding, NULL, 20 * SIM_S));
    holds = NULL;
}

static void submit_held(struct partition *p)
{
    for (size_t i = 0; i < n_held; i++) {
        if (held[i].disk != NULL) {
            env_disk_read_submit(p->env, held[i].disk, held[i].work);
        } else {
            env_work_submit(p->env, held[i].pool, held[i].work);
        }
    }
    n_held = 0;
}

/* ---- the readers, all of the first segment ------------------------------- */
static bool answered;

static void start_scrub(struct partition *p)
{
    p->repair.scrub_due_ms = 0;
    p->repair.scrub_next.v = 0;
}

static void start_repair(struct partition *p)
{
    repair_found(p, viewed.base);
}

static void start_compaction(struct partition *p)
{
    p->config.compaction_off = false;
    retention_soon(p->shard);
}

/* Its records are deleted, or it gets them. */
static void on_fetched(struct partition_fetch *req)
{
    answered = true;
    if (req->error == KAFKA_NONE) {
        ck_assert_int_gt(req->bytes, 0);
    } else if (victim->p->disk_reads.n_overdue == 0 && victim == leader()) {
        ck_assert_int_eq(req->error, KAFKA_OFFSET_OUT_OF_RANGE);
        ck_assert_int_gt(partition_log_start(victim->p).v, req->offset.v);
    }
    partition_fetch_release(req);
}

static void start_fetch(struct partition *p)
{
    static struct partition_fetch req;
    req = (struct partition_fetch){.offset = viewed.base,
                                   .max_bytes = 100000,
                                   .at_least_one = true,
                                   .current_leader_epoch = -1,
                                   .last_fetched_epoch = -1,
                                   .from_follower_ok = true,
                                   .cb = on_fetched};
    ck_assert(!partition_fetch(p, &req));
}

static bool has_records(void)
{
    return partition_log_start(victim->p).v < producer.value;
}

static void on_listed(struct partition_list_offset *req)
{
    answered = true;
    ck_assert_int_eq(req->error, KAFKA_NONE);
    ck_assert(has_records() ? req->offset.v >= partition_log_start(victim->p).v
                            : req->offset.v == -1);
}

static void start_list_offset(struct partition *p)
{
    static struct partition_list_offset req;
    req = (struct partition_list_offset){.timestamp = 1,
                                         .current_leader_epoch = -1,
                                         .api_version = 7,
                                         .cb = on_listed};
    partition_list_offset(p, &req);
}

static void on_timestamp(struct partition_timestamp *req)
{
    answered = true;
    if (victim == leader()) { /* a transfer takes longer than a read may */
        ck_assert_int_eq(req->timestamp_ms, has_records() ? 1000 : -1);
    }
}

static void start_timestamp(struct partition *p)
{
    static struct partition_timestamp req;
    req =
        (struct partition_timestamp){.offset = viewed.base, .cb = on_timestamp};
    ck_assert(!partition_timestamp_at(p, &req));
}

/* Fetches, compaction and uploads treat a failed search as corruption. */
static void on_searched(struct aborted_search *search)
{
    answered = true;
    ck_assert_int_eq(search->status, ERR_OK);
}

static void start_aborted_search(struct partition *p)
{
    static struct aborted_search search;
    search = (struct aborted_search){.partition = p,
                                     .from = viewed.base,
                                     .upto = viewed.end,
                                     .cb = on_searched};
    ck_assert(!aborted_search(&search));
}

enum { SCRUB, REPAIR, COMPACTION, FETCH, LIST, TIMESTAMP, ABORTED, READERS };
static const file_job_cb readers[READERS] = {
    start_scrub,       start_repair,    start_compaction,    start_fetch,
    start_list_offset, start_timestamp, start_aborted_search};

/* ---- the ways to leave the log ------------------------------------------- */
static void call_trim(struct env *env, void *offset)
{
    (void)env;
    ck_assert(control_propose_log_start(leader()->p, *(kafka_offset *)offset) ==
              ERR_OK);
}

static void trim(kafka_offset offset)
{
    sim_node_call(leader()->sim_node, 0, call_trim, &offset);
}

static void trim_segment(void)
{
    trim(viewed.end);
}

static void trim_everything(void)
{
    trim((kafka_offset){producer.value});
}

static void compact(void)
{
    on_victim(start_compaction);
}

/* The others compact, so the victim keeps none of its own segments. */
static void transfer(void)
{
    for (int i = 0; i < N; i++) {
        if (&nodes[i] != victim) {
            sim_net_cut_both(sim, victim->sim_node, nodes[i].sim_node);
            nodes[i].p->config.compaction_off = false;
        }
    }
    producer.size = 40000;
    ck_assert(produce_until(producer.n + 90, 60));
    sim_run_for(sim, 10 * SIM_S);
    sim_net_heal_all(sim);
}

enum { TRIM, TRIM_ALL, SWITCH, TRANSFER, REMOVALS };
static void (*const removals[REMOVALS])(void) = {trim_segment, trim_everything,
                                                 compact, transfer};

/* ---- the checks ---------------------------------------------------------- */
static void note_file(void *found, const char *path, uint64_t size)
{
    char stem[LIMIT_PATH];
    (void)size;
    segment_file(stem, victim->p->dir, &viewed, "");
    size_t n = strlen(stem);
    *(bool *)found |=
        strncmp(path, stem, n) == 0 && strchr(path + n, '.') == NULL;
}

static bool files_are_gone(void *arg)
{
    bool found = false;
    (void)arg;
    sim_disk_list(victim->sim_node, note_file, &found);
    return !found;
}

static void await_removal(void)
{
    for (int i = 0; !files_are_gone(NULL); i++) {
        ck_assert_msg(i < 3000, "the segment's files are not removed");
        sim_run_for(sim, 10 * SIM_MS);
    }
}

static void expect_no_files(void *arg, enum sim_disk_kind kind)
{
    ck_assert_msg(kind != SIM_DISK_NAME || files_are_gone(arg),
                  "a file of the removed segment was created");
}

static void expect_no_corruption(void *arg, struct sim_node *node,
                                 const char *line)
{
    (void)arg, (void)node;
    ck_assert_msg(strstr(line, "corrupt") == NULL, "%s", line);
}

static void stop_scrub(struct partition *p)
{
    p->repair.scrub_due_ms = UINT64_MAX;
}

static bool scrub_has_ended(void *arg)
{
    (void)arg;
    return !repair_is_running(&victim->p->repair);
}

/* The first segment is neither in memory nor among the open files. */
static void begin(bool on_leader, uint64_t segment_bytes)
{
    keyed = small_buffer = true;
    open_files_max = 1;
    bypass_bytes = 1 << 20; /* sets the feature level */
    config.cleanup_compact = config.compaction_off = true;
    config.min_cleanable_dirty_ratio = 0.01;
    config.segment_bytes = (int32_t)segment_bytes;
    producer_begin(20000);
    world_start();
    victim = &nodes[(leader()->id + !on_leader) % N];
    on_victim(stop_scrub);
    ck_assert(produce_until(200, 60));
    sim_run_for(sim, SIM_S);
    ck_assert(scrub_has_ended(NULL));
    viewed = partition_segment_at(victim->p, 0);
    sim_on_log(sim, expect_no_corruption, NULL);
}

static void end(void)
{
    ck_assert(files_are_gone(NULL));
    ck_assert_uint_eq(victim->shard->scrub.n_found, 0);
    ck_assert(!partition_awaits_repair(victim->p));
    ck_assert_uint_eq(victim->p->segments.views, 0);
    producer_end();
    sim_free(sim);
}

static bool has_view(const struct partition *p)
{
    return p->segments.views > 0;
}

TEST_CASE("removed_segments", .timeout = 120);

TEST(test_removed_segments__every_reader, 0, READERS *REMOVALS)
{
    int reader = _i / REMOVALS, removal = _i % REMOVALS;
    /* A shard runs one compaction, and a flush leaves it its inputs. Only a
     * leader lists offsets. */
    if ((reader == COMPACTION && (removal == SWITCH || removal == TRIM_ALL)) ||
        (reader == LIST && removal == TRANSFER)) {
        return;
    }
    world_begin((uint64_t)_i);
    scrub = 100 << 20;
    begin(removal != TRANSFER, 1000000);
    answered = reader < FETCH;
    start_held(readers[reader], has_view);
    removals[removal]();
    await_removal();
    sim_disk_on_op(victim->sim_node, expect_no_files, NULL);
    on_victim(stop_scrub);
    on_victim(submit_held);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert(answered);
    end();
}

/* ---- the scrub and repairs ----------------------------------------------- */
static bool scrub_pauses(void *arg)
{
    (void)arg;
    const struct partition *p = victim->p;
    return repair_is_running(&p->repair) && p->shard->scrub.limit != NULL;
}

/* Its open files would keep the segment's space for a quarter of an hour. */
TEST(test_removed_segments__a_slow_scrub_ends, 0, TRANSFER)
{
    world_begin(1);
    scrub = 1000;
    begin(true, 3000000);
    on_victim(start_scrub);
    ck_assert(sim_run_while_not(sim, scrub_pauses, NULL, 20 * SIM_S));
    removals[_i]();
    await_removal();
    ck_assert(sim_run_while_not(sim, scrub_has_ended, NULL, SIM_S));
    end();
}

/* ---- a peer's read, in the steps of raft/recovery/catchup_serve.c -------- */
static struct catchup_job request;

static void begin_request(struct partition *p)
{
    static uint8_t data[100];
    request = (struct catchup_job){
        .range = {(uint64_t)viewed.base.v * 4, 0, sizeof data}, .data = data};
    ck_assert(partition_catchup_ops.read_begin(p, &request) == ERR_OK);
}

static void end_request(struct partition *p)
{
    request.status = request.run(&request);
    partition_catchup_ops.read_end(p, &request);
    ck_assert(!repair_is_running(&p->repair));
}

/* The peer would log ERR_CORRUPT as the reason why its transfer ended. */
TEST(test_removed_segments__a_peer_reads, 0, TRANSFER)
{
    world_begin(1);
    begin(true, 1000000);
    on_victim(begin_request);
    removals[_i]();
    await_removal();
    on_victim(end_request);
    ck_assert_int_eq(request.status, ERR_NOT_FOUND);
    sim_run_for(sim, 5 * SIM_S);
    end();
}

static void lose_file(struct partition *p)
{
    char path[LIMIT_PATH];
    segment_file(path, p->dir, &viewed, "log");
    ck_assert(env_file_unlink(p->env, path) == ERR_OK);
    start_repair(p);
}

static bool is_recreating(const struct partition *p)
{
    return files_holders(&p->files, JOB_RECREATE) > 0;
}

/* The file is really missing, and the trim comes just before its creation. */
TEST(test_removed_segments__a_recreated_file_goes_too)
{
    world_begin(1);
    begin(true, 1000000);
    sim_on_log(sim, NULL, NULL);
    start_held(lose_file, is_recreating);
    trim_segment();
    sim_run_for(sim, 2 * SIM_S);
    ck_assert(segments_have_file(victim->p, &viewed));
    on_victim(submit_held);
    sim_run_for(sim, 60 * SIM_S);
    ck_assert(files_are_gone(NULL) && !partition_awaits_repair(victim->p));
    producer_end();
    sim_free(sim);
}

/* A write that a power cut has torn is not a corrupt segment. */
static void expect_no_corrupt_segment(void *arg, struct sim_node *node,
                                      const char *line)
{
    if (strstr(line, " wal: ") == NULL) {
        expect_no_corruption(arg, node, line);
    }
}

static void slow_down(struct node *n, struct prng *prng)
{
    sim_disk_bandwidth(n->sim_node, prng_between(prng, 2, 20) << 20);
    sim_disk_latency(n->sim_node, prng_between(prng, 1, 5000) * SIM_US,
                     prng_between(prng, 1, 5000) * SIM_US,
                     prng_between(prng, 1, 20) * SIM_MS);
}

static void call_retain(struct env *env, void *arg)
{
    struct partition_shard *shard = ((struct node *)arg)->shard;
    (void)env;
    shard->options.retention_check_ms = 20;
    env_timer_start(&shard->retention.timer, 0);
}

/* Nothing is held back here. Segments are tiny, expire within moments, and are
 * recycled; the scrub is always due, and waits for a busy disk. */
TEST(test_removed_segments__power_cuts_beside_fast_retention, 0, 8)
{
    static const enum sim_crash cuts[] = {SIM_DROP_ALL, SIM_RANDOM, SIM_TORN};
    world_begin((uint64_t)_i);
    struct prng *prng = sim_prng(sim);
    small_buffer = true;
    scrub = 100 << 20;
    open_files_max = 4;
    recycle_ms = _i % 2 == 0 ? 0 : 5000;
    bypass_bytes = _i % 4 < 2 ? 8192 : 1 << 20;
    config.segment_bytes = 40000;
    config.retention_bytes = 100000;
    producer_begin(4000);
    world_start();
    sim_on_log(sim, expect_no_corrupt_segment, NULL);
    for (int round = 0; round < 8; round++) {
        for (int step = 0; step < 10; step++) {
            for (int i = 0; i < N; i++) {
                slow_down(&nodes[i], prng);
                sim_node_call(nodes[i].sim_node, 0, call_retain, &nodes[i]);
            }
            ck_assert(produce_until(producer.n + 20, 60));
        }
        bool all = prng_below(prng, 3) == 0;
        uint64_t one = prng_below(prng, N);
        for (uint64_t i = 0; i < N; i++) {
            if (all || i == one) {
                ck_assert_uint_eq(nodes[i].shard->scrub.n_found, 0);
                crash(&nodes[i], cuts[prng_below(prng, 3)]);
                sim_node_restart(nodes[i].sim_node);
            }
        }
        ck_assert(sim_run_while_not(sim, all_equal, NULL, 60 * SIM_S));
    }
    ck_assert_int_gt(partition_log_start(nodes[0].p).v, producer.value / 2);
    producer_end();
    sim_free(sim);
}
