/* The brokers: their configuration, restarts and replacements. */
#include <stdio.h>

#include "broker/config_validate.h"
#include "broker/shard/shard.h"
#include "http/front.h"
#include "metadata/placement/drain.h"
#include "net/api/api.h"
#include "schema/incremental_alter_configs.h"
#include "tests/sim/year/impl.h"

#define PATIENCE_NS (300 * SIM_S)
#define WEEK_MS (7 * DAY_MS)

ERROR_AT(incremental_alter_configs, responses[0].error_code)

/* Every default of a day or a week is in simulated days. Buffers are small,
 * so that they fill within weeks. Pings and ticks are rare, to save CPU. */
static struct broker_config *config_of(const struct site *s)
{
    const char *host = sim_node_name(s->node);
    struct broker_config *config = broker_config_new();
    char text[2048], why[512] = "";
    snprintf(text, sizeof text,
             "node.id=%d\nlisteners=PLAINTEXT://%s:9092\nhttp.listener=%s:80\n"
             "peer.listener=%s:9093\nseeds=b0:9093,b1:9093,b2:9093\n"
             "log.dirs=/data\nproducer.id.expiration.ms=%d\n"
             "log.cleaner.delete.retention.ms=%d\ntopic.delete.grace.ms=%d\n"
             "offsets.retention.check.interval.ms=%d\n"
             "transactional.id.expiration.ms=%d\nlog.retention.ms=%d\n"
             "log.roll.ms=%d\noffsets.retention.minutes=%d\n"
             "wal.file.bytes=1048576\nwal.bytes.max=4194304\n"
             "message.max.bytes=65536\n"
             "log.buffer.bytes=1048576\ngroup.initial.rebalance.delay.ms=0\n"
             "peer.ping.interval.ms=500\npeer.silence.ms=2000\n"
             "raft.tick.interval.ms=200\n"
             "offsets.topic.num.partitions=3\n"
             "transaction.state.log.num.partitions=3\n",
             s->id, host, host, host, DAY_MS, DAY_MS, DAY_MS, DAY_MS, WEEK_MS,
             WEEK_MS, WEEK_MS, (WEEK_MS + 59999) / 60000);
    if (broker_config_parse(config, text, strlen(text), "simulator", NULL, why,
                            sizeof why) != ERR_OK ||
        broker_config_validate(config, NULL, why, sizeof why) != ERR_OK) {
        sim_fail(s->year->sim, "configuration: %s", why);
    }
    return config;
}

static void on_ready(void *arg, struct broker *broker)
{
    (void)broker;
    ((struct site *)arg)->ready = true;
}

static void on_failed(void *arg, const char *sentence)
{
    const struct site *s = arg;
    sim_fail(s->year->sim, "cannot run: %s", sentence);
}

static void end_process(void *arg)
{
    struct site *s = arg;
    s->broker = NULL;
    s->ready = false;
    sim_node_crash(s->node, SIM_KILL);
}

static void boot(struct env *env, void *arg)
{
    static struct broker_front front;
    struct site *s = arg;
    struct broker_options options = {.front = &front,
                                     .config = config_of(s),
                                     .n_shards = SHARDS,
                                     .ready = on_ready,
                                     .failed = on_failed,
                                     .stopped = end_process,
                                     .arg = s};
    (void)env;
    front = http_front();
    for (unsigned i = 0; i < SHARDS; i++) {
        options.envs[i] = sim_env(s->node, i);
    }
    s->broker = broker_start(&options);
}

void cluster_wait(struct year *y, uint64_t since_ns, const char *what)
{
    uint64_t waited = sim_now_ns(y->sim) - since_ns;
    EXPECT(y, waited < PATIENCE_NS, "timed out waiting for %s", what);
    sim_run_for(y->sim, 5 * SIM_MS + waited / 8);
}

static void await_ready(const struct site *s)
{
    for (uint64_t since = sim_now_ns(s->year->sim); !s->ready;) {
        cluster_wait(s->year, since, "a broker to start");
    }
}

void cluster_start(struct year *y)
{
    y->client = sim_node_add(y->sim, "client", 1);
    sim_node_start(y->client, NULL, NULL);
    for (int i = 0; i < BROKERS; i++) {
        struct site *s = &y->sites[i];
        s->year = y;
        s->id = i + 1;
        s->node =
            sim_node_add(y->sim, (char[]){'b', (char)('0' + i), '\0'}, SHARDS);
        s->kafka = s->http = (struct sim_connection){.sim = y->sim,
                                                     .client = y->client,
                                                     .server = s->node,
                                                     .client_id = y->client_id,
                                                     .arena = &y->arena};
        s->kafka.port = 9092;
        s->http.port = 80;
        if (i != REPLACED) {
            sim_node_start(s->node, boot, s);
        }
    }
    for (int i = 0; i < REPLACED; i++) {
        await_ready(&y->sites[i]);
    }
}

const void *cluster_call(struct year *y, struct call call)
{
    const char *name = codec_api_find(call.api)->name;
    for (uint64_t since = sim_now_ns(y->sim);; cluster_wait(y, since, name)) {
        for (int i = 0; i < BROKERS; i++) {
            const void *response =
                sim_connection_call(&y->sites[y->next_site].kafka, &call);
            if (response != NULL) {
                int16_t error = call.error_of(response);
                if (error == KAFKA_NONE || error == call.allowed) {
                    return response;
                }
                EXPECT(y, call_is_retriable(error), "%s failed: %s", name,
                       kafka_error_name(error));
            }
            y->next_site = (y->next_site + 1) % BROKERS;
        }
    }
}

const struct image *cluster_image(const struct year *y)
{
    return broker_shard(y->sites[0].broker, 0)->image;
}

static void call_stop(struct env *env, void *arg)
{
    (void)env;
    broker_stop(((struct site *)arg)->broker);
}

static void stop(struct site *s)
{
    sim_connection_close(&s->kafka);
    sim_node_call(s->node, 0, call_stop, s);
    for (uint64_t since = sim_now_ns(s->year->sim); sim_node_up(s->node);) {
        cluster_wait(s->year, since, "a broker to stop");
    }
}

int64_t cluster_restart_broker(struct year *y)
{
    struct site *s = &y->sites[RESTARTING];
    stop(s);
    uint64_t before = sim_disk_bytes_read(s->node);
    sim_node_restart(s->node);
    await_ready(s);
    return (int64_t)(sim_disk_bytes_read(s->node) - before);
}

void cluster_add_broker(struct year *y)
{
    struct site *s = &y->sites[REPLACED];
    s->id++;
    sim_disk_wipe(s->node);
    sim_node_start(s->node, boot, s);
    await_ready(s);
}

void cluster_remove_broker(struct year *y)
{
    struct site *s = &y->sites[REPLACED];
    char id[16];
    snprintf(id, sizeof id, "%d", s->id);
    struct incremental_alter_configs_request_config config = {
        .name = wire_str_of(DRAIN_KEY),
        .value = wire_str_of(drain_name(DRAIN_REMOVE))};
    struct incremental_alter_configs_request_resource broker = {
        .resource_type = API_RESOURCE_BROKER,
        .resource_name = wire_str_of(id),
        .configs = &config,
        .n_configs = 1};
    struct incremental_alter_configs_request q = {.resources = &broker,
                                                  .n_resources = 1};
    cluster_call(y, (struct call){API_INCREMENTAL_ALTER_CONFIGS, 1, &q,
                                  incremental_alter_configs_error, KAFKA_NONE});
    stop(s);
    for (uint64_t since = sim_now_ns(y->sim);
         image_broker(cluster_image(y), s->id) != NULL;) {
        cluster_wait(y, since, "a broker's removal");
    }
}
