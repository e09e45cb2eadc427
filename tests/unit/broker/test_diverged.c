/* A disk loses fsynced writes, as a volatile cache does in a power failure.
 * Broker 1 has that disk, broker 2 is cut off meanwhile, and so only broker 0
 * keeps the acknowledged records. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/cluster_health.h"
#include "broker/shard/shard.h"
#include "partition/storage/dump.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/share_world.h"

#define KEEPER 0
#define FORGETFUL 1
#define CUT_OFF 2

static struct sim_disk_copy *durable_state;
static const char *failure;

static struct sim_node *node(int broker)
{
    return world.brokers[broker].node;
}

static void on_failed(struct unit_broker *b, const char *sentence)
{
    failure = strdup(sentence);
    b->ready = false;
    sim_node_crash(b->node, SIM_KILL);
}

static void isolate(int broker)
{
    sim_net_heal_all(world.sim);
    for (int i = 0; i < WORLD_BROKERS; i++) {
        if (i != broker) {
            sim_net_cut_both(world.sim, node(i), node(broker));
        }
    }
}

/* Offsets 0 to 9 are on all disks. */
static void begin(void)
{
    failure = NULL;
    world_begin();
    world.brokers[KEEPER].failed = on_failed;
    world_produce(0, 2, 5);
    isolate(CUT_OFF);
    world_run_ms(15000);
    durable_state = sim_disk_copy(node(FORGETFUL));
    world_produce(0, 4, 5);
}

static void end(void)
{
    sim_disk_copy_free(durable_state);
    free((void *)(uintptr_t)failure);
    world_end();
}

static void lose_the_cache(void)
{
    world_kill(FORGETFUL);
    sim_disk_restore(node(FORGETFUL), durable_state);
    isolate(KEEPER);
    world_restart(FORGETFUL);
    WORLD_AWAIT(world.brokers[FORGETFUL].ready);
    WORLD_AWAIT(world_leader("t", 0) != KEEPER);
}

/* ---- what is kept -------------------------------------------------------- */
struct search {
    const char *part;
    char dir[LIMIT_PATH];
};

static void note_dir(void *arg, const char *path, uint64_t size)
{
    struct search *s = arg;
    (void)size;
    if (strstr(path, s->part) != NULL) {
        snprintf(s->dir, sizeof s->dir, "%.*s",
                 (int)(strrchr(path, '/') - path), path);
    }
}

static const char *dir_with(const char *part)
{
    struct search s = {.part = part};
    sim_disk_list(node(KEEPER), note_dir, &s);
    return s.dir[0] == '\0' ? NULL : arena_strdup(&world.arena, s.dir);
}

static void check_batch(void *arg, const struct dump_batch *batch)
{
    (void)arg;
    ck_assert(batch->crc_ok && batch->side_ok);
}

static void expect_30_records(struct env *env, void *dir)
{
    struct dump_summary summary;
    ck_assert_int_eq(
        partition_dump(env, dir, &(struct dump_ops){.batch = check_batch}, NULL,
                       &summary),
        ERR_OK);
    ck_assert_uint_eq(summary.records, 30);
    ck_assert_uint_eq(summary.damaged, 0);
}

static void expect_kept(const char *part)
{
    WORLD_AWAIT(dir_with(part) != NULL);
    sim_node_call(node(KEEPER), 0, expect_30_records,
                  (void *)(uintptr_t)dir_with(part));
}

/* As another broker sees them, each followed by a space. */
static const char *problems(void)
{
    struct health_walk walk = {.health.arena = &world.arena};
    const char *all = "";
    while (shard_health_step(broker_shard(world.brokers[CUT_OFF].broker, 0),
                             &walk) > 0) {
    }
    for (const struct problem *p = walk.health.problems; p != NULL;
         p = p->next) {
        all = arena_printf(&world.arena, "%s%s ", all,
                           problem_kind_names[p->kind]);
    }
    return all;
}

static void expect_rejoined(int64_t end_offset)
{
    WORLD_AWAIT(strcmp(problems(), "diverged ") == 0);
    WORLD_AWAIT(world_replica(KEEPER, "t", 0) != NULL &&
                partition_high_watermark(world_replica(KEEPER, "t", 0)).v ==
                    end_offset);
    expect_kept("/data/diverged/t-0.");
}

static void remove_folder(struct env *env, void *arg)
{
    (void)arg;
    ck_assert_int_eq(env_dir_remove(env, "/data/diverged"), ERR_OK);
}

TEST_CASE("diverged", .timeout = 900, .setup = begin, .teardown = end);

/* The new log is shorter than the lost one, longer, or so long that the leader
 * offers a state transfer. With bit 2, the keeper has restarted. */
TEST(test_diverged__the_records_are_set_aside, 0, 8)
{
    int n_batches = (int[]){0, 1, 10, 200}[_i & 3];
    lose_the_cache();
    world.value_bytes = (_i & 3) == 3 ? 30000 : 10;
    world_produce(0, n_batches, 5);
    world_run_ms(5000);
    if (_i & 4) {
        world_kill(KEEPER);
        world_restart(KEEPER);
    }
    sim_net_heal_all(world.sim);
    expect_rejoined(10 + 5 * n_batches);

    world_kill(KEEPER);
    world_restart(KEEPER);
    WORLD_AWAIT(world.brokers[KEEPER].ready);
    expect_rejoined(10 + 5 * n_batches);
    ck_assert_ptr_null(failure);
    sim_node_call(node(KEEPER), 0, remove_folder, NULL);
    WORLD_AWAIT(problems()[0] == '\0');
}

TEST(test_diverged__lost_metadata_costs_a_restart_and_no_records)
{
    world_create("lost", 1);
    lose_the_cache();
    world_produce(0, 1, 5);
    sim_net_heal_all(world.sim);
    WORLD_AWAIT(failure != NULL);
    ck_assert_msg(strstr(failure, "volatile") != NULL &&
                      strstr(failure, "force") == NULL &&
                      strstr(failure, "empty") == NULL,
                  "%s", failure);
    world_restart(KEEPER);
    expect_rejoined(15);
    ck_assert_ptr_nonnull(dir_with("/data/diverged/metadata."));
}

/* The power fails at each step of setting the replica aside. */
TEST(test_diverged__a_crash_loses_nothing, 0, 4)
{
    lose_the_cache();
    world_produce(0, 10, 5);
    world_run_ms(5000);
    sim_net_heal_all(world.sim);
    for (int ms = 0; dir_with("/data/diverged/t-0.") == NULL; ms++) {
        ck_assert_int_lt(ms, 60000);
        world_run_ms(1);
    }
    world_run_ms((uint64_t[]){0, 30, 100, 1000}[_i]);
    world_kill(KEEPER);
    world_restart(KEEPER);
    expect_rejoined(60);
}

static bool armed;

static void fail_the_next_rename(void *arg, enum sim_disk_kind kind)
{
    (void)arg;
    if (kind == SIM_DISK_NAME && !armed &&
        dir_with("/data/diverged/t-0.") != NULL) {
        armed = true;
        sim_disk_fail_nth(node(KEEPER), SIM_DISK_NAME, 1);
    }
}

TEST(test_diverged__an_interrupted_move_loses_nothing, 0, 2)
{
    armed = false;
    lose_the_cache();
    world_produce(0, 10, 5);
    world_run_ms(5000);
    sim_disk_on_op(node(KEEPER), fail_the_next_rename, NULL);
    sim_net_heal_all(world.sim);
    for (int ms = 0; !armed; ms++) {
        ck_assert_int_lt(ms, 60000);
        world_run_ms(1);
    }
    sim_node_crash(node(KEEPER),
                   (enum sim_crash[]){SIM_KILL, SIM_DROP_ALL}[_i]);
    sim_disk_fail_nth(node(KEEPER), SIM_DISK_NAME, 0);
    sim_disk_on_op(node(KEEPER), NULL, NULL);
    world.brokers[KEEPER].ready = false;
    world_restart(KEEPER);
    expect_rejoined(60);
}
