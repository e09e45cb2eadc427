/* One or all of three brokers restart after kill -9. Checks how soon partitions
 * have leaders, and that no running leader is deposed. */
#include <stdio.h>

#include "broker/shard/shard.h"
#include "raft/host/stats.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"

#define BROKERS 3
#define PARTITIONS 150
/* How soon partitions must have leaders after all brokers start. In the
 * simulator only waiting takes time. */
#define SOON (500 * SIM_MS)

static struct sim *sim;
static struct unit_broker units[BROKERS];
static char properties[BROKERS][256];

static bool all_ready(void *arg)
{
    bool ready = true;
    (void)arg;
    for (int i = 0; i < BROKERS; i++) {
        ready = ready && units[i].ready;
    }
    return ready;
}

/* Counts the partitions that have a ready leader. */
static int n_led(void)
{
    int n = 0;
    for (int i = 0; i < BROKERS; i++) {
        const struct broker_shard *s =
            units[i].ready ? broker_shard(units[i].broker, 0) : NULL;
        const struct shard_partition *sp = s == NULL ? NULL : s->partitions;
        for (; sp != NULL; sp = sp->hh.next) {
            struct group_role role = partition_role(sp->partition);
            n += role.is_leader && role.ready;
        }
    }
    return n;
}

static bool all_led(void *arg)
{
    (void)arg;
    return n_led() >= PARTITIONS;
}

static void begin(uint64_t seed)
{
    sim = sim_new(seed);
    for (int i = 0; i < BROKERS; i++) {
        char name[8];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(properties[i], sizeof properties[i],
                 "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
                 "peer.listener=b%d:9093\nlog.dirs=/data\nshards=1\n"
                 "seeds=b0:9093,b1:9093,b2:9093\n",
                 i + 1, i, i);
        units[i] = (struct unit_broker){.properties = properties[i]};
        unit_broker_start(sim, name, &units[i]);
    }
    ck_assert(sim_run_while_not(sim, all_ready, NULL, 60 * SIM_S));
    unit_broker_create(sim, &units[0], "t", PARTITIONS);
    ck_assert(sim_run_while_not(sim, all_led, NULL, 20 * SIM_S));
    sim_run_for(sim, 5 * SIM_S);
}

static void kill_one(struct unit_broker *b)
{
    sim_node_crash(b->node, SIM_KILL);
    b->ready = false;
}

TEST_CASE("broker_start", .timeout = 300);

TEST(test_broker_start__all_come_back)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        begin(seed);
        for (int i = 0; i < BROKERS; i++) {
            kill_one(&units[i]);
        }
        for (int i = 0; i < BROKERS; i++) {
            sim_node_start(units[i].node, unit_broker_boot, &units[i]);
        }
        uint64_t begun = sim_now_ns(sim);
        ck_assert(sim_run_while_not(sim, all_led, NULL, 30 * SIM_S));
        ck_assert_uint_le(sim_now_ns(sim) - begun, SOON);
        sim_free(sim);
    }
}

/* Counts the elections won and the terms entered by the brokers that stayed
 * up. */
static uint64_t n_changes(void)
{
    struct raft_stats sum = {0};
    for (int i = 1; i < BROKERS; i++) {
        raft_host_stats(broker_shard(units[i].broker, 0)->host, &sum);
    }
    return sum.elections + sum.terms;
}

/* The returning broker deposes no leader. It gets its preferred partitions back
 * later. */
TEST(test_broker_start__one_comes_back)
{
    for (uint64_t seed = 1; seed <= 10; seed++) {
        begin(seed);
        kill_one(&units[0]);
        sim_run_for(sim, 10 * SIM_S);
        ck_assert_int_eq(n_led(), PARTITIONS);
        uint64_t before = n_changes();
        sim_node_start(units[0].node, unit_broker_boot, &units[0]);
        sim_run_for(sim, 2 * SIM_S);
        ck_assert(units[0].ready);
        ck_assert_uint_eq(n_changes(), before);
        ck_assert_int_eq(n_led(), PARTITIONS);
        sim_free(sim);
    }
}
