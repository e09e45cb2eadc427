/* What it costs to copy many small replicas, on whole brokers: fsyncs,
 * simulated time, descriptors and log lines, for N and 10 N partitions. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "broker/broker_impl.h"
#include "metadata/limits.h"
#include "metadata/placement/drain.h"
#include "partition/record/batch.h"
#include "raft/group/group_impl.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"

#define BROKERS_MAX 4
#define TARGET 2 /* the broker that returns, or loses its disk */

static const int32_t sizes[] = {60, 600};

static struct sim *sim;
static struct unit_broker units[BROKERS_MAX];
static char properties[BROKERS_MAX][512];
static int32_t n_partitions;
static int unacknowledged;
static struct {
    int transfers, lines, most_moves;
    uint64_t most_files;
} seen;

static void start_broker(int i, const char *settings)
{
    char name[8];
    snprintf(name, sizeof name, "b%d", i);
    snprintf(properties[i], sizeof properties[i],
             "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
             "peer.listener=b%d:9093\nlog.dirs=/data\n"
             "seeds=b0:9093,b1:9093,b2:9093\nwal.file.bytes=1048576\n"
             "broker.disk.replace=auto\nlog.scrub.max.bytes.per.second=0\n%s",
             i + 1, i, i, settings);
    units[i] = (struct unit_broker){.properties = properties[i]};
    unit_broker_start(sim, name, &units[i]);
}

static void await_ready(int i)
{
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_ready, &units[i], 60 * SIM_S));
}

static struct partition *replica(int at, int32_t partition)
{
    if (!units[at].ready) {
        return NULL;
    }
    struct broker_shard *s = broker_shard(units[at].broker, 0);
    const struct image_topic *t = image_topic(s->image, "t", 1);
    return t == NULL ? NULL
                     : shard_find_partition(
                           s, &(struct partition_id){t->id, partition});
}

static void on_each_replica(void (*call)(struct env *env, void *partition))
{
    for (int at = 0; at < BROKERS_MAX; at++) {
        for (int32_t i = 0; i < n_partitions; i++) {
            if (replica(at, i) != NULL) {
                sim_node_call(units[at].node, 0, call, replica(at, i));
            }
        }
    }
    sim_run_for(sim, 2 * SIM_S);
}

/* ---- one record for each partition --------------------------------------- */
struct write {
    struct partition_produce request;
    struct batch_builder builder;
};

static void on_produced(struct partition_produce *request)
{
    struct write *w = request->arg;
    ck_assert_int_eq(request->error, KAFKA_NONE);
    unacknowledged--;
    batch_builder_free(&w->builder);
    mem_free(w);
}

static void produce_if_leader(struct env *env, void *partition)
{
    static const uint8_t value[200];
    size_t size;
    if (!partition_role(partition).is_leader) {
        return;
    }
    struct write *w = mem_zalloc(sizeof *w);
    w->request = (struct partition_produce){
        .acks = -1, .api_version = 9, .cb = on_produced, .arg = w};
    batch_builder_init(&w->builder, CODEC_NONE);
    batch_builder_add(&w->builder, env_wall_ms(env), NULL, -1, value,
                      sizeof value, NULL, 0);
    ck_assert_int_eq(
        batch_builder_finish(&w->builder, &w->request.batch, &size), ERR_OK);
    w->request.size = (uint32_t)size;
    partition_produce(partition, &w->request);
}

static void flush(struct env *env, void *partition)
{
    (void)env;
    flush_for_wal(partition_group(partition));
}

static void evict(struct env *env, void *partition)
{
    struct group *g = partition_group(partition);
    (void)env;
    group_evict(g, g->settled);
}

/* Afterwards only a state transfer can supply these records. */
static void produce_and_evict(void)
{
    unacknowledged = n_partitions;
    on_each_replica(produce_if_leader);
    ck_assert_int_eq(unacknowledged, 0);
    on_each_replica(flush);
    on_each_replica(evict);
}

static void begin(int32_t n)
{
    sim = sim_new(1);
    sim_set_verbose(sim, getenv("SIM_VERBOSE") != NULL);
    memset(units, 0, sizeof units);
    memset(&seen, 0, sizeof seen);
    n_partitions = n;
    for (int i = 0; i < 3; i++) {
        start_broker(i, "cluster.upkeep=auto\n");
    }
    for (int i = 0; i < 3; i++) {
        await_ready(i);
    }
    sim_run_for(sim, 5 * SIM_S); /* waits for the feature level to rise */
    unit_broker_create(sim, &units[0], "t", n);
    sim_run_for(sim, 2 * SIM_S);
    produce_and_evict();
}

static void kill_target(void)
{
    sim_node_crash(units[TARGET].node, SIM_KILL);
    units[TARGET].ready = false;
    sim_run_for(sim, 15 * SIM_S);
}

/* ---- measuring ----------------------------------------------------------- */
static int n_moves(void)
{
    const struct image_move *const *moves;
    return image_moves(broker_shard(units[0].broker, 0)->image, &moves);
}

static void on_log(void *arg, struct sim_node *node, const char *line)
{
    if (node == arg && strstr(line, "state transfer") != NULL) {
        seen.lines++;
        seen.transfers += strstr(line, "caught up by") != NULL;
    }
}

static void on_event(void *arg, struct sim_node *node)
{
    uint64_t files = sim_disk_open_files(arg);
    (void)node;
    seen.most_files = files > seen.most_files ? files : seen.most_files;
    seen.most_moves = n_moves() > seen.most_moves ? n_moves() : seen.most_moves;
}

static bool has_copied(void *n)
{
    return seen.transfers >= *(int *)n && n_moves() == 0;
}

static bool has_begun(void *arg)
{
    (void)arg;
    return seen.transfers > 0 || n_moves() > 0;
}

struct cost {
    int ms, fsyncs;
};

/* From the first transfer or move until the broker has received `n`. */
static struct cost copy_to(int at, int n)
{
    struct sim_node *node = units[at].node;
    sim_on_log(sim, on_log, node);
    sim_on_event(sim, on_event, node);
    ck_assert(sim_run_while_not(sim, has_begun, NULL, 60 * SIM_S));
    uint64_t ns = sim_now_ns(sim), fsyncs = sim_disk_ops(node, SIM_DISK_SYNC);
    ck_assert(sim_run_while_not(sim, has_copied, &n, 600 * SIM_S));
    struct cost cost = {(int)((sim_now_ns(sim) - ns) / SIM_MS),
                        (int)(sim_disk_ops(node, SIM_DISK_SYNC) - fsyncs)};
    ck_assert_int_le(seen.lines, seen.transfers + 4);
    ck_assert_uint_le(seen.most_files, 800);
    ck_assert_int_le(seen.most_moves, LIMIT_SMALL_MOVES);
    return cost;
}

static void expect_records(int at, int64_t n)
{
    for (int32_t i = 0; i < n_partitions; i++) {
        ck_assert_int_eq(partition_high_watermark(replica(at, i)).v, n);
    }
}

TEST_CASE("many_transfers", .timeout = 600);

/* ---- the cases ----------------------------------------------------------- */

TEST(test_many_transfers__a_return_costs_no_fsync_per_partition, 0, 2)
{
    int n = sizes[_i];
    begin(n);
    kill_target();
    produce_and_evict();
    sim_node_restart(units[TARGET].node);
    struct cost cost = copy_to(TARGET, n);
    ck_assert_int_lt(cost.fsyncs, 100 + n / 10);
    ck_assert_int_lt(cost.ms, 750 + n / 2);
    await_ready(TARGET);
    expect_records(TARGET, 2);
    sim_free(sim);
}

/* The count includes the WAL's writes, and one fsync for each directory,
 * because the simulated disk cannot create several at once. */
static void expect_fast_moves(struct cost cost, int n)
{
    ck_assert_int_lt(cost.fsyncs, 250 + 2 * n);
    ck_assert_int_lt(cost.ms, 3000 + 5 * n);
}

TEST(test_many_transfers__a_replaced_disk_fills_at_once, 0, 2)
{
    int n = sizes[_i];
    begin(n);
    kill_target();
    sim_disk_wipe(units[TARGET].node);
    sim_node_restart(units[TARGET].node);
    expect_fast_moves(copy_to(TARGET, n), n);
    await_ready(TARGET);
    expect_records(TARGET, 1);
    sim_free(sim);
}

/* The automatic balance gives it a quarter of all replicas. */
TEST(test_many_transfers__an_added_broker_fills_at_once, 0, 2)
{
    int n = sizes[_i] * 3 / 4;
    begin(sizes[_i]);
    start_broker(3, "cluster.upkeep=auto\n");
    expect_fast_moves(copy_to(3, n), n);
    sim_free(sim);
}

static void on_drained(struct metadata_call *call)
{
    ck_assert_int_eq(call->error, KAFKA_NONE);
}

static void request_drain(struct env *env, void *arg)
{
    static struct metadata_call call;
    char key[32], value[] = "replicas";
    const struct image_config config = {strcpy(key, DRAIN_KEY), value};
    const struct metadata_config_change change = {
        .node = TARGET + 1, .n_configs = 1, .configs = &config};
    (void)env, (void)arg;
    call = (struct metadata_call){.cb = on_drained};
    metadata_alter_configs(broker_metadata(units[0].broker), &change, 1, false,
                           20000, &call);
}

TEST(test_many_transfers__a_drained_broker_empties_at_once, 0, 2)
{
    int n = sizes[_i];
    begin(n);
    sim_node_call(units[0].node, 0, request_drain, NULL);
    sim_run_for(sim, 5 * SIM_S);
    start_broker(3, "cluster.upkeep=auto\n");
    expect_fast_moves(copy_to(3, n), n);
    await_ready(3);
    expect_records(3, 1);
    sim_free(sim);
}

/* Keeps the copy rate as low as busy producers would, and uses it as another
 * shard with a large replica would. */
static bool has_copied_beside_a_large_replica(void *n)
{
    static uint64_t ticket;
    const struct broker *b = units[TARGET].broker;
    uint64_t now = env_now_ms(b->env);
    rate_limit_set(b->move_limits.all, now, 4 << 20);
    if (rate_limit_is_paid(b->move_limits.all, now, ticket)) {
        ticket = rate_limit_charge(b->move_limits.all, now, CATCHUP_RANGE_MAX);
    }
    return has_copied(n);
}

TEST(test_many_transfers__small_ones_get_their_share_of_the_rate)
{
    int n = 300;
    begin(n);
    kill_target();
    sim_disk_wipe(units[TARGET].node);
    sim_node_restart(units[TARGET].node);
    sim_on_log(sim, on_log, units[TARGET].node);
    await_ready(TARGET);
    ck_assert(sim_run_while_not(sim, has_copied_beside_a_large_replica, &n,
                                10 * SIM_S));
    expect_records(TARGET, 1);
    sim_free(sim);
}
