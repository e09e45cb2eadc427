/* Reloading a running broker's configuration. */
#include <string.h>

#include "broker/broker_impl.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"

#define SHARDS 3
#define PROPERTIES                                                    \
    "node.id=1\nlisteners=PLAINTEXT://b:9092\npeer.listener=b:9093\n" \
    "log.dirs=/data\n"

static struct sim *sim;
static struct unit_broker unit;
static int n_told; /* change notifications */

static void on_configured(void *arg, struct broker *broker)
{
    ck_assert_ptr_eq(arg, &unit);
    ck_assert_ptr_eq(broker, unit.broker);
    n_told++;
}

static struct broker_config *parsed(const char *properties)
{
    char why[256] = "";
    struct broker_config *c = broker_config_new();
    ck_assert_int_eq(broker_config_parse(c, properties, strlen(properties),
                                         "test", NULL, why, sizeof why),
                     ERR_OK);
    return c;
}

static void call_reconfigure(struct env *env, void *properties)
{
    struct broker_config *fresh = parsed(properties);
    struct broker_config *next =
        broker_config_copy(broker_current_config(unit.broker));
    (void)env;
    broker_config_take(next, fresh, NULL, NULL);
    broker_config_free(fresh);
    broker_reconfigure(unit.broker, next);
}

static void reconfigure(const char *properties)
{
    sim_node_call(unit.node, 0, call_reconfigure,
                  (void *)(uintptr_t)properties);
}

static bool is_done(void *arg)
{
    (void)arg;
    return unit.broker->reconfiguring == NULL;
}

struct creation {
    struct metadata_call call;
    bool done;
};

static void on_created(struct metadata_call *call)
{
    ck_assert_int_eq(call->results[0].error, KAFKA_NONE);
    ((struct creation *)call->arg)->done = true;
}

static void call_create(struct env *env, void *arg)
{
    static const struct metadata_new_topic topic = {
        .name = "t", .n_partitions = 2 * SHARDS, .replication_factor = 1};
    struct creation *c = arg;
    (void)env;
    c->call = (struct metadata_call){.cb = on_created, .arg = c};
    metadata_create_topics(broker_metadata(unit.broker), &topic, 1, false,
                           10000, &c->call);
}

static bool is_created(void *arg)
{
    return ((struct creation *)arg)->done;
}

static void begin(void)
{
    static struct creation creation;
    sim = sim_new(1);
    unit = (struct unit_broker){.properties = PROPERTIES,
                                .n_shards = SHARDS,
                                .configured = on_configured};
    unit_broker_start(sim, "b", &unit);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &unit, 20 * SIM_S));
    sim_node_call(unit.node, 0, call_create, &creation);
    ck_assert(sim_run_while_not(sim, is_created, &creation, 20 * SIM_S));
}

/* Checks the topic's retention on every shard. */
static void expect_retention(int64_t ms)
{
    for (unsigned i = 0; i < SHARDS; i++) {
        struct broker_shard *s = broker_shard(unit.broker, i);
        struct partition_config c =
            shard_topic_settings(s, image_topic(s->image, "t", 1));
        ck_assert_int_eq(c.retention_ms, ms);
    }
}

TEST_CASE("reconfigure", .timeout = 60);

TEST(test_reconfigure__reaches_every_shard)
{
    begin();
    expect_retention(604800000);
    n_told = 0;
    reconfigure(PROPERTIES "log.retention.hours=2\nnum.partitions=7\n");
    ck_assert(sim_run_while_not(sim, is_done, NULL, SIM_S));
    sim_run_for(sim, SIM_S);
    ck_assert(is_done(NULL));
    expect_retention(7200000);
    ck_assert_int_eq(n_told, 1);
    /* settings that need a restart keep their values */
    ck_assert_int_eq(
        broker_config_int(broker_current_config(unit.broker), "num.partitions"),
        1);
    sim_free(sim);
}

/* Several reloads in a row, also back to the default. The last one wins. */
TEST(test_reconfigure__many_at_once)
{
    begin();
    reconfigure(PROPERTIES "log.retention.ms=1000\n");
    reconfigure(PROPERTIES "log.retention.ms=2000\n");
    reconfigure(PROPERTIES "log.retention.ms=3000\n");
    sim_run_for(sim, SIM_S);
    ck_assert(is_done(NULL));
    expect_retention(3000);
    reconfigure(PROPERTIES);
    sim_run_for(sim, SIM_S);
    expect_retention(604800000);
    sim_free(sim);
}

/* SIGHUP may come at any time. */
TEST(test_reconfigure__while_it_starts_and_stops)
{
    for (uint64_t us = 0; us < 40000; us += 500) {
        sim = sim_new(1);
        unit =
            (struct unit_broker){.properties = PROPERTIES, .n_shards = SHARDS};
        unit_broker_start(sim, "b", &unit);
        sim_run_for(sim, us * (SIM_S / 1000000));
        reconfigure(PROPERTIES "log.retention.ms=1000\n");
        ck_assert(
            sim_run_while_not(sim, unit_broker_is_ready, &unit, 20 * SIM_S));
        ck_assert_str_eq(broker_setting(unit.broker, "log.retention.ms"),
                         "1000");
        unit_broker_stop(&unit);
        sim_run_for(sim, us * (SIM_S / 1000000));
        reconfigure(PROPERTIES "log.retention.ms=2000\n");
        ck_assert(
            sim_run_while_not(sim, unit_broker_is_stopped, &unit, 60 * SIM_S));
        broker_free(unit.broker);
        sim_free(sim);
    }
}
