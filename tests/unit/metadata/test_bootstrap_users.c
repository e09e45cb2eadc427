/* The users of bootstrap.users.file exist before a cluster accepts clients,
 * wherever its first start was interrupted. */
#include <string.h>

#include "broker/shard/shard.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"

static struct sim *sim;
static struct unit_broker unit;

static void call_write(struct env *env, void *text)
{
    ck_assert_int_eq(env_file_write_whole(env, "/users", text, strlen(text)),
                     ERR_OK);
}

static void begin(uint64_t seed)
{
    char users[] = "admin=sesame\n";
    sim = sim_new(seed);
    unit = (struct unit_broker){
        .properties =
            "node.id=1\nlisteners=PLAINTEXT://b:9092\npeer.listener=b:9093\n"
            "log.dirs=/data\nbootstrap.users.file=/users\n",
        .node = sim_node_add(sim, "b", 1)};
    sim_node_start(unit.node, NULL, NULL);
    sim_run_for(sim, SIM_MS);
    sim_node_call(unit.node, 0, call_write, users);
    sim_node_crash(unit.node, SIM_KILL);
    sim_node_start(unit.node, unit_broker_boot, &unit);
}

static void lose_power(void)
{
    sim_node_crash(unit.node, SIM_DROP_ALL);
    unit.ready = false;
    sim_node_restart(unit.node);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &unit, 20 * SIM_S));
}

static bool has(const char *user, const char *key)
{
    return image_resource_config(broker_shard(unit.broker, 0)->image,
                                 CONFIG_USER, user, key) != NULL;
}

TEST_CASE("bootstrap_users", .timeout = 120);

TEST(test_power_is_lost_at_every_step, 1, 11)
{
    bool was_ready = false;
    for (int steps = 1; !was_ready; steps++) {
        begin((uint64_t)_i);
        for (int i = 0; i < steps; i++) {
            ck_assert(sim_step(sim));
        }
        was_ready = unit.ready;
        lose_power();
        ck_assert_msg(has("admin", "SCRAM-SHA-256"), "after %d steps", steps);
        ck_assert(has("admin", "SCRAM-SHA-512") && has("", CONFIG_SECRET));
        sim_free(sim);
    }
}

TEST(test_the_file_counts_once)
{
    char others[] = "eve=apple\n", broken[] = "eve\n";
    begin(1);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &unit, 5 * SIM_S));
    sim_node_call(unit.node, 0, call_write, others);
    lose_power();
    sim_run_for(sim, SIM_S);
    sim_node_call(unit.node, 0, call_write, broken);
    lose_power();
    ck_assert(has("admin", "SCRAM-SHA-256") && !has("eve", "SCRAM-SHA-256"));
    sim_free(sim);
}
