#include "tests/unit/support/link/linked_broker.h"

#include <stdio.h>

#include "base/assert.h"
#include "broker/config_validate.h"
#include "net/front.h"

#define SETTINGS_MAX 16

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

static void await(struct linked_broker *w, bool *flag, const char *what)
{
    if (!sim_run_while_not(w->sim, is_set, flag, 60 * SIM_S)) {
        sim_fail(w->sim, "timed out waiting for %s", what);
    }
}

/* ---- the broker ---------------------------------------------------------- */
static void on_ready(void *arg, struct broker *broker)
{
    (void)broker;
    ((struct linked_broker *)arg)->ready = true;
}

static void on_failed(void *arg, const char *sentence)
{
    sim_fail(((struct linked_broker *)arg)->sim, "%s", sentence);
}

static void on_stopped(void *arg)
{
    ((struct linked_broker *)arg)->stopped = true;
}

static void boot(struct env *env, void *arg)
{
    static const char text[] =
        "node.id=1\nlisteners=PLAINTEXT://b:9092\npeer.listener=b:9093\n"
        "log.dirs=/data\nshards=1\nwal.bytes.max=16777216\n"
        "wal.file.bytes=4194304\n";
    struct linked_broker *w = arg;
    struct broker_config *config = broker_config_new();
    char why[512];
    if (broker_config_parse(config, text, sizeof text - 1, "test", NULL, why,
                            sizeof why) != ERR_OK ||
        broker_config_validate(config, NULL, why, sizeof why) != ERR_OK) {
        on_failed(w, why);
    }
    struct broker_options options = {.front = &net_front,
                                     .config = config,
                                     .n_shards = 1,
                                     .envs = {env},
                                     .ready = on_ready,
                                     .failed = on_failed,
                                     .stopped = on_stopped,
                                     .arg = w};
    w->broker = broker_start(&options);
}

void linked_start(struct linked_broker *w, uint64_t seed)
{
    *w = (struct linked_broker){.sim = sim_new(seed)};
    scripted_source_start(&w->source, w->sim);
    w->node = sim_node_add(w->sim, "b", 1);
    sim_node_start(w->node, boot, w);
    await(w, &w->ready, "the start");
}

void linked_restart(struct linked_broker *w, enum sim_crash how)
{
    sim_node_crash(w->node, how);
    w->ready = false;
    sim_node_restart(w->node);
    await(w, &w->ready, "the restart");
}

static void call_stop(struct env *env, void *broker)
{
    (void)env;
    broker_stop(broker);
}

static void call_free(struct env *env, void *broker)
{
    (void)env;
    broker_free(broker);
}

void linked_finish(struct linked_broker *w)
{
    sim_node_call(w->node, 0, call_stop, w->broker);
    await(w, &w->stopped, "the stop");
    sim_node_call(w->node, 0, call_free, w->broker);
    sim_free(w->sim);
}

/* ---- metadata ------------------------------------------------------------ */
struct edit {
    struct linked_broker *w;
    struct link_change link;
    /* If this topic has a name, the edit creates it and does not change the
     * link. */
    struct metadata_new_topic topic;
    struct metadata_call call;
    bool done;
};

static void on_edited(struct metadata_call *call)
{
    struct edit *e = call->arg;
    if (call->error != KAFKA_NONE) {
        sim_fail(e->w->sim, "metadata error %d: %s", call->error,
                 call->sentence);
    }
    e->done = true;
}

static void call_edit(struct env *env, void *arg)
{
    struct edit *e = arg;
    struct metadata *m = broker_metadata(e->w->broker);
    (void)env;
    e->call = (struct metadata_call){.cb = on_edited, .arg = e};
    if (e->topic.name != NULL) {
        metadata_create_topics(m, &e->topic, 1, false, 20000, &e->call);
    } else {
        metadata_change_link(m, &e->link, false, 20000, &e->call);
    }
}

static void run_edit(struct edit e, const char *settings)
{
    struct image_config configs[SETTINGS_MAX];
    char *text = mem_strdup(settings), *rest = text;
    int n = 0;
    for (; rest != NULL && rest[0] != '\0'; n++) {
        ASSERT(n < SETTINGS_MAX);
        configs[n].name = strsep(&rest, "=");
        configs[n].value = strsep(&rest, " ");
    }
    e.topic.configs = e.link.configs = configs;
    e.topic.n_configs = e.link.n_configs = n;
    sim_node_call(e.w->node, 0, call_edit, &e);
    await(e.w, &e.done, "a metadata change");
    mem_free(text);
}

void linked_change(struct linked_broker *w, enum link_action action,
                   const char *settings)
{
    run_edit((struct edit){w, .link = {.action = action, .name = "l"}},
             settings);
}

void linked_pause_topic(struct linked_broker *w)
{
    char *topic = "t";
    run_edit((struct edit){w, .link = {.action = LINK_PAUSE,
                                       .name = "l",
                                       .topics = &topic,
                                       .n_topics = 1}},
             "");
}

void linked_mirror(struct linked_broker *w, const char *link_settings,
                   const char *topic_settings)
{
    const struct image *image = broker_shard(w->broker, 0)->image;
    char settings[512];
    /* Nothing listens on the first address. */
    snprintf(settings, sizeof settings,
             "bootstrap.servers=source:9000,source:9001 %s", link_settings);
    linked_change(w, LINK_CREATE, settings);
    struct image_mirror mirror = {.state = MIRROR_ACTIVE,
                                  .link = image_link(image, "l")->id};
    if (!w->source.old) {
        mirror.source_topic = w->source.topic_id;
    }
    run_edit((struct edit){w, .link = {.action = LINK_PIN,
                                       .id = mirror.link,
                                       .source_cluster = "scripted"}},
             "");
    run_edit((struct edit){w, .topic = {.name = "t",
                                        .n_partitions = SCRIPT_PARTITIONS,
                                        .replication_factor = 1,
                                        .mirror = mirror}},
             topic_settings);
    w->topic = image_topic(image, "t", 1)->id;
}

struct partition *linked_partition(const struct linked_broker *w,
                                   int32_t partition)
{
    return shard_find_partition(broker_shard(w->broker, 0),
                                &(struct partition_id){w->topic, partition});
}

struct fetcher_status linked_status(const struct linked_broker *w,
                                    int32_t partition)
{
    struct fetcher_status status = {.reason = ""};
    (void)fetcher_status(broker_shard(w->broker, 0),
                         &(struct partition_id){w->topic, partition}, &status);
    return status;
}
