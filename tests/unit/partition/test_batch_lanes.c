/* Short validations and recompressions overtake long ones. The tests decide
 * when each long job runs. */
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "tests/unit/support/partition_world.h"
#include "tests/unit/support/runner/test.h"

#define LARGE (LIMIT_SHORT_JOB_BYTES + 1000)
#define BACKLOG_MAX 100

static struct partition *heavy, *light;
static struct produced *backlog[BACKLOG_MAX];
static struct env_work *long_jobs[2 * BACKLOG_MAX];
static int n_backlog, n_submitted, n_released;

/* The linker sends every call of env_long_submit here. */
void real_submit(struct env *env,
                 struct env_work *work) __asm__("__real_env_long_submit");
void hold_submit(struct env *env,
                 struct env_work *work) __asm__("__wrap_env_long_submit");

void hold_submit(struct env *env, struct env_work *work)
{
    (void)env;
    ck_assert_int_lt(n_submitted, 2 * BACKLOG_MAX);
    long_jobs[n_submitted++] = work;
}

static void call_release(struct env *env, void *work)
{
    real_submit(env, work);
}

static void run_long_job(void)
{
    ck_assert_int_lt(n_released, n_submitted);
    sim_node_call(w.node, 0, call_release, long_jobs[n_released++]);
    run();
}

/* A fake host has only one Raft group. */
static void open_light(struct env *env, void *arg)
{
    struct raft_host_options raft = {.env = env, .dir = DATA "/other"};
    struct group_creation creation = {.id = {{{8}}, 0}, .self = 6};
    struct raft_host **host = &w.shard->options.host;
    static const struct partition_ops ops = {.closed = on_partition_closed};
    (void)arg;
    ck_assert_int_eq(raft_host_new(&raft, host), ERR_OK);
    ck_assert_int_eq(partition_open(w.shard, NULL, &creation, "light-0",
                                    &w.config, &ops, NULL, &light),
                     ERR_OK);
    fake_lead(*host, true);
}

static struct produced *send_zstd(struct partition *p, size_t size)
{
    struct produced *d = packed_new(CODEC_ZSTD, 1, 1000, size, -1, -1, -1);
    w.p = p;
    send(d);
    return d;
}

/* The light partition recompresses, and the heavy one gets `n` large batches.
 */
static void begin(int n, bool heavy_recompresses)
{
    world_begin(1);
    heavy = w.p;
    w.config.codec = CODEC_LZ4;
    w.config.codec_level = compress_level(CODEC_LZ4);
    w.config.packs = heavy_recompresses;
    partition_configure(heavy, &w.config);
    w.config.packs = true;
    sim_node_call(w.node, 0, open_light, NULL);
    run();
    n_submitted = n_released = 0;
    for (n_backlog = 0; n_backlog < n; n_backlog++) {
        backlog[n_backlog] = send_zstd(heavy, LARGE);
    }
    run();
}

static void expect_offset(struct produced *d, int64_t offset)
{
    ck_assert(d->done);
    ck_assert_int_eq(d->req.base_offset.v, offset);
    batch_free(d);
}

static void finish_backlog(void)
{
    while (n_released < n_submitted) {
        run_long_job();
    }
    for (int i = 0; i < n_backlog; i++) {
        expect_offset(backlog[i], i);
    }
    ck_assert_uint_eq(w.shard->validation.packed_bytes, 0);
}

TEST_CASE("batch_lanes", .timeout = 300);

/* The second size is too large for the shard's thread. */
TEST(test_lanes__a_short_job_waits_for_no_long_one, 0, 4)
{
    begin(_i / 2 ? BACKLOG_MAX : BACKLOG_MAX / 10, _i % 2);
    ck_assert_int_eq(n_submitted, LIMIT_PACKING);
    struct produced *small = send_zstd(light, 1000);
    struct produced *medium = send_zstd(light, LIMIT_SHORT_JOB_BYTES - 1000);
    run();
    expect_offset(small, 0);
    expect_offset(medium, 1);
    ck_assert_int_eq(n_submitted, LIMIT_PACKING);
    finish_backlog();
    world_end();
}

TEST(test_lanes__partitions_take_turns_with_long_jobs, 0, 2)
{
    begin(_i ? BACKLOG_MAX : BACKLOG_MAX / 10, true);
    struct produced *large = send_zstd(light, LARGE);
    run();
    while (!large->done) {
        run_long_job();
    }
    ck_assert_int_eq(n_released, LIMIT_PACKING + 2);
    expect_offset(large, 0);
    finish_backlog();
    world_end();
}

TEST(test_lanes__a_high_compression_level_makes_a_long_job)
{
    begin(0, false);
    w.config.codec_level++;
    partition_configure(light, &w.config);
    struct produced *d = send_zstd(light, 2 * LIMIT_SHORT_JOB_SLOW_BYTES);
    run();
    run_long_job();
    expect_offset(d, 0);
    world_end();
}

/* Otherwise it could take the memory that the earlier batches wait for. */
TEST(test_lanes__a_short_job_stays_behind_its_own_partition)
{
    begin(LIMIT_PACKING + 1, true);
    backlog[n_backlog++] = send_zstd(heavy, 1000);
    run();
    ck_assert_uint_eq(w.shard->validation.packed_bytes, 0);
    finish_backlog();
    world_end();
}

static void call_cancel(struct env *env, void *d)
{
    (void)env;
    ck_assert(!partition_produce_cancel(&((struct produced *)d)->req));
}

static void call_fail_waiting(struct env *env, void *arg)
{
    (void)env, (void)arg;
    partition_fail_waiting(light, KAFKA_NOT_LEADER_OR_FOLLOWER);
}

/* It is cancelled or loses its leader, while it is probed or in its lane. */
TEST(test_lanes__a_withdrawn_batch_waits_for_no_long_job, 0, 4)
{
    begin(LIMIT_PACKING + 1, true);
    struct produced *d = send_zstd(light, LARGE);
    if (_i / 2) {
        run();
    }
    ck_assert(d->req.probing == (_i / 2 == 0));
    sim_node_call(w.node, 0, _i % 2 ? call_cancel : call_fail_waiting, d);
    run();
    ck_assert_int_eq(d->req.error, _i % 2 ? KAFKA_REQUEST_TIMED_OUT
                                          : KAFKA_NOT_LEADER_OR_FOLLOWER);
    expect_offset(d, -1);
    finish_backlog();
    world_end();
}
