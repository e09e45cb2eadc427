/* Whole brokers in the simulator, one of which is restored from a snapshot. */
#include <stdio.h>

#include "broker/broker_impl.h"
#include "raft/group/group_impl.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"

#define BROKERS_MAX 4
#define SHARDS 2

static struct sim *sim;
static struct unit_broker units[BROKERS_MAX];
static struct unit_broker *const restored = &units[2];
static char properties[BROKERS_MAX][256];

static void await(bool (*condition)(void *unit), struct unit_broker *b)
{
    ck_assert(sim_run_while_not(sim, condition, b, 60 * SIM_S));
}

/* The first three brokers are the metadata voters. */
static void begin(uint64_t seed, int n)
{
    sim = sim_new(seed);
    for (int i = 0; i < n; i++) {
        char name[16];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(properties[i], sizeof properties[i],
                 "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
                 "peer.listener=b%d:9093\nlog.dirs=/data\nshards=%d\n"
                 "seeds=b0:9093,b1:9093,b2:9093\n",
                 i + 1, i, i, SHARDS);
        units[i] = (struct unit_broker){.properties = properties[i],
                                        .n_shards = SHARDS};
        if (i == 3) { /* the fourth broker joins once the cluster has formed */
            await(unit_broker_is_ready, &units[0]);
        }
        unit_broker_start(sim, name, &units[i]);
    }
    for (int i = 0; i < n; i++) {
        await(unit_broker_is_ready, &units[i]);
    }
    sim_run_for(sim, 3 * SIM_S);
}

static void kill_broker(struct unit_broker *b)
{
    sim_node_crash(b->node, SIM_KILL);
    b->broker = NULL;
    b->ready = false;
}

static bool has_opened_a_wal(void *unit)
{
    const struct broker *b = ((struct unit_broker *)unit)->broker;
    return b != NULL && b->n_up > 0;
}

static bool has_read_its_history(void *unit)
{
    const struct broker *b = ((struct unit_broker *)unit)->broker;
    return b != NULL && b->history != NULL;
}

static bool may_vote(void *unit)
{
    const struct broker *b = ((struct unit_broker *)unit)->broker;
    return b != NULL && b->start_check.passed;
}

static bool is_rolled_back(const struct unit_broker *b)
{
    return peer_history_current(b->broker)->rolled_back;
}

static bool has_caught_up(void *unit)
{
    return !is_rolled_back(unit);
}

static int marked_replicas(const struct unit_broker *b)
{
    int n = 0;
    for (unsigned k = 0; k < SHARDS; k++) {
        const struct raft_host *host = b->broker->shards[k]->host;
        for (uint32_t i = 0; i < host->n_groups; i++) {
            n += host->groups[i]->rollback != NULL;
        }
    }
    return n;
}

/* Kills the broker, and rolls its disk back to a snapshot taken a few seconds
 * earlier. */
static void roll_back(void)
{
    struct sim_disk_copy *snapshot = sim_disk_copy(restored->node);
    unit_broker_create(sim, &units[0], "later", 8);
    sim_run_for(sim, 3 * SIM_S);
    kill_broker(restored);
    sim_disk_restore(restored->node, snapshot);
    sim_disk_copy_free(snapshot);
}

TEST_CASE("rollback", .timeout = 300);

TEST(test_failed_starts__neither_hide_nor_feign_a_rollback, 0, 4)
{
    bool rolls_back = _i % 2 == 0;
    begin((uint64_t)_i, 3);
    if (rolls_back) {
        roll_back();
    } else { /* a run in which one shard writes nothing */
        kill_broker(restored);
        sim_node_restart(restored->node);
        sim_run_for(sim, 5 * SIM_S);
        kill_broker(restored);
    }
    for (int i = 0; i < 2; i++) {
        sim_node_restart(restored->node);
        await(_i < 2 ? has_opened_a_wal : has_read_its_history, restored);
        kill_broker(restored);
    }
    sim_node_restart(restored->node);
    await(may_vote, restored);
    ck_assert(is_rolled_back(restored) == rolls_back);
    sim_free(sim);
}

static void mark_metadata(struct env *env, void *unit)
{
    (void)env;
    rollback_mark(
        raft_host_find(((struct unit_broker *)unit)->broker->shards[0]->host,
                       &GROUP_METADATA));
}

/* The leader cannot know whether the other two brokers have elected a
 * successor. */
TEST(test_poll__is_not_decided_by_a_leader_alone)
{
    int leader = 0;
    begin(1, 3);
    while (
        !raft_host_find(units[leader].broker->shards[0]->host, &GROUP_METADATA)
             ->role.is_leader) {
        ck_assert_int_lt(++leader, 3);
    }
    struct unit_broker *marked = &units[(leader + 1) % 3];
    struct unit_broker *absent = &units[(leader + 2) % 3];
    kill_broker(absent);
    sim_node_call(marked->node, 0, mark_metadata, marked);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_int_eq(marked_replicas(marked), 1);
    sim_node_restart(absent->node);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_int_eq(marked_replicas(marked), 0);
    sim_free(sim);
}

TEST(test_run__is_announced_when_it_begins_to_vote, 1, 4)
{
    begin((uint64_t)_i, 3);
    kill_broker(restored);
    sim_node_restart(restored->node);
    await(may_vote, restored);
    sim_run_for(sim, 10 * SIM_MS);
    const struct broker *b = restored->broker;
    for (int i = 0; i < 2; i++) {
        struct run_mark mark =
            history_peer_mark(peer_history_current(units[i].broker),
                              b->identity.node, &b->identity.directory);
        ck_assert_uint_eq(mark.id,
                          transport_incarnation(b->shards[0]->transport));
    }
    sim_free(sim);
}

TEST(test_restart__marks_only_replicas_that_have_not_caught_up)
{
    begin(1, 4);
    unit_broker_create(sim, &units[0], "t", 8);
    sim_run_for(sim, 3 * SIM_S);
    roll_back();
    /* The partitions with a replica on this broker cannot finish their
     * polls. */
    kill_broker(&units[3]);
    sim_node_restart(restored->node);
    await(unit_broker_is_ready, restored);
    sim_run_for(sim, 10 * SIM_S);
    int behind = marked_replicas(restored);
    ck_assert_int_gt(behind, 0);

    kill_broker(&units[1]);
    kill_broker(restored);
    sim_node_restart(restored->node);
    /* The metadata group needs the restored broker's vote. */
    await(unit_broker_is_ready, restored);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_int_eq(marked_replicas(restored), behind);

    sim_node_restart(units[1].node);
    sim_node_restart(units[3].node);
    await(has_caught_up, restored);
    sim_free(sim);
}
