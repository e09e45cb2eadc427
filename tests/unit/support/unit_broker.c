#include "broker/config_validate.h"
#include "broker/shard/shard.h"
#include "net/front.h"
#include "tests/unit/support/unit_broker.h"

#include <check.h>
#include <string.h>

static void on_ready(void *arg, struct broker *broker)
{
    struct unit_broker *b = arg;
    (void)broker;
    b->ready = true;
}

static void on_failed(void *arg, const char *sentence)
{
    struct unit_broker *b = arg;
    ck_assert_uint_gt(strlen(sentence), 0);
    if (b->failed == NULL) {
        ck_abort_msg("%s", sentence);
    }
    b->failed(b, sentence);
}

static void on_stopped(void *arg)
{
    struct unit_broker *b = arg;
    b->stopped = true;
    if (b->ends) {
        sim_node_crash(b->node, SIM_KILL);
    }
}

void unit_broker_boot(struct env *env, void *arg)
{
    struct unit_broker *b = arg;
    char why[256] = "";
    struct broker_config *config = broker_config_new();
    struct broker_options options = {
        .front = b->front != NULL ? b->front : &net_front,
        .n_shards = b->n_shards == 0 ? 1 : b->n_shards,
        .config = config,
        .levels = b->levels,
        .store = b->store,
        .ready = on_ready,
        .failed = on_failed,
        .stopped = on_stopped,
        .configured = b->configured,
        .arg = b};
    (void)env;
    b->ready = b->stopped = false;
    ck_assert_int_eq(
        broker_config_parse(config, b->properties, strlen(b->properties),
                            "test", NULL, why, sizeof why),
        ERR_OK);
    ck_assert_int_eq(broker_config_validate(config, NULL, why, sizeof why),
                     ERR_OK);
    for (unsigned i = 0; i < options.n_shards; i++) {
        options.envs[i] = sim_env(b->node, i);
    }
    b->broker = broker_start(&options);
}

void unit_broker_start(struct sim *sim, const char *name, struct unit_broker *b)
{
    b->node = sim_node_add(sim, name, b->n_shards == 0 ? 1 : b->n_shards);
    sim_node_start(b->node, unit_broker_boot, b);
}

static void call_stop(struct env *env, void *arg)
{
    struct unit_broker *b = arg;
    (void)env;
    broker_stop(b->broker);
}

void unit_broker_stop(struct unit_broker *b)
{
    sim_node_call(b->node, 0, call_stop, b);
}

static void call_free(struct env *env, void *arg)
{
    struct unit_broker *b = arg;
    (void)env;
    broker_free(b->broker);
    b->broker = NULL;
}

void unit_broker_free(struct unit_broker *b)
{
    sim_node_call(b->node, 0, call_free, b);
}

/* ---- a topic ------------------------------------------------------------- */
struct creation {
    struct unit_broker *at;
    struct metadata_new_topic topic;
    struct metadata_call call;
    bool done;
};

static void on_created(struct metadata_call *call)
{
    struct creation *creation = call->arg;
    creation->done = true;
}

static bool is_created(void *arg)
{
    return ((struct creation *)arg)->done;
}

static void call_create(struct env *env, void *arg)
{
    struct creation *creation = arg;
    (void)env;
    creation->call = (struct metadata_call){.cb = on_created, .arg = creation};
    metadata_create_topics(broker_metadata(creation->at->broker),
                           &creation->topic, 1, false, 20000, &creation->call);
}

void unit_broker_create(struct sim *sim, struct unit_broker *at,
                        const char *topic, int32_t n_partitions)
{
    struct creation creation = {.at = at,
                                .topic = {.name = topic,
                                          .n_partitions = n_partitions,
                                          .replication_factor = 3}};
    sim_node_call(at->node, 0, call_create, &creation);
    ck_assert(sim_run_while_not(sim, is_created, &creation, 20 * SIM_S));
    ck_assert_int_eq(creation.call.error, KAFKA_NONE);
}

bool unit_broker_is_ready(void *arg)
{
    return ((struct unit_broker *)arg)->ready;
}

bool unit_broker_is_stopped(void *arg)
{
    return ((struct unit_broker *)arg)->stopped;
}
