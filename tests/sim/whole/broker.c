/* The brokers of the world: started as tools/server/server.c starts one, ended
 * in every way a process ends. */
#include "broker/broker.h"
#include "broker/config_validate.h"
#include "jepsen/support/random.h"
#include "net/front.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "metadata/member/quorum_recovery.h"
#include "tests/sim/whole/impl.h"
#include "tests/sim/whole/tier/tier.h"

static void on_ready(void *arg, struct broker *broker)
{
    struct whole_broker *b = arg;
    (void)broker;
    b->ready = b->joined = true;
    sim_note(b->world->sim, "ready");
}

/* The process would end with this sentence. */
static void on_failed(void *arg, const char *sentence)
{
    struct whole_broker *b = arg;
    bool removed =
        drainer_has(b->world, b->at) && strstr(sentence, "was removed") != NULL;
    const char *advice = strstr(sentence, "Set shards=");
    unsigned advised =
        advice == NULL ? 0
                       : (unsigned)strtoul(strchr(advice, '=') + 1, NULL, 10);
    /* After a crash, fewer shards may lack space for the unflushed entries. */
    bool overflows =
        advised > b->n_shards && strstr(sentence, "no space") != NULL;
    if (overflows || (advised > 0 && nemesis_rots(b->world, b->at) &&
                      strstr(sentence, "corrupt") != NULL)) {
        b->n_shards = advised;
    } else if (!b->may_fail && !removed && !copies_excuse(b, sentence) &&
               !corruption_excuses(b)) {
        sim_fail(b->world->sim, "b%d cannot run: %s", b->at, sentence);
    }
    sim_note(b->world->sim, "cannot run: %s", sentence);
    b->ready = false;
    b->broker = NULL;
    sim_node_crash(b->node, SIM_KILL);
    broker_restart_later(b, 2 * SIM_S);
}

static void on_stopped(void *arg)
{
    struct whole_broker *b = arg;
    sim_note(b->world->sim, "stopped");
    b->ready = false;
    b->broker = NULL;
    sim_node_crash(b->node, SIM_KILL);
    broker_restart_later(b, prng_between(&b->world->prng, 10, 5000) * SIM_MS);
}

struct broker_config *broker_config_on(struct whole_broker *b, const char *host)
{
    struct broker_config *config = broker_config_new();
    char text[4096], why[512] = "", seeds[256] = "", gateway[256] = "";
    for (int i = 0; i < b->world->plan.n_founders; i++) {
        size_t n = strlen(seeds);
        snprintf(seeds + n, sizeof seeds - n, "%sb%d:9093", i == 0 ? "" : ",",
                 i);
    }
    if (b->world->plan.gateway) {
        snprintf(gateway, sizeof gateway,
                 ",GATEWAY://%s:9094\ngateway.listeners=GATEWAY\n"
                 "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,GATEWAY:"
                 "PLAINTEXT",
                 host);
    }
    snprintf(text, sizeof text,
             "node.id=%d\nlisteners=PLAINTEXT://%s:9092%s\n"
             "peer.listener=%s:9093\nlog.dirs=%s\nseeds=%s\n%s",
             b->at + 1, host, gateway, host,
             b->world->plan.spread ? "/data," SECOND_DISK : "/data", seeds,
             b->world->plan.properties);
    struct config_problem_fn warn = {.warn = NULL};
    if (broker_config_parse(config, text, strlen(text), "simulator", &warn, why,
                            sizeof why) != ERR_OK ||
        broker_config_validate(config, NULL, why, sizeof why) != ERR_OK) {
        sim_fail(b->world->sim, "configuration: %s", why);
    }
    return config;
}

static void boot(struct env *env, void *arg)
{
    struct whole_broker *b = arg;
    struct broker_options options = {
        .front = &net_front,
        .n_shards = b->n_shards,
        .small_limits = {b->world->plan.compaction_bytes,
                         b->world->plan.no_small_transactions},
        .store = tier_world_store(b->world),
        .ready = on_ready,
        .failed = on_failed,
        .stopped = on_stopped,
        .arg = b,
    };
    if (b->goes_alone) {
        if (env_file_write_whole(env, "/data/" QUORUM_RECOVERY_FILE, "0\n",
                                 2) != ERR_OK) {
            /* A disk fault has just begun. The operator tries again. */
            broker_crash(b, SIM_KILL);
            broker_restart_later(b, 2 * SIM_S);
            return;
        }
        b->goes_alone = false;
    }
    b->ready = b->stopping = false;
    b->start_ns = sim_now_ns(b->world->sim);
    options.config = broker_config_on(b, sim_node_name(b->node));
    for (unsigned i = 0; i < options.n_shards; i++) {
        options.envs[i] = sim_env(b->node, i);
    }
    b->broker = broker_start(&options);
}

void broker_add(struct world *w, int at)
{
    struct whole_broker *b = &w->brokers[at];
    char name[8];
    b->world = w;
    b->at = at;
    snprintf(name, sizeof name, "b%d", at);
    b->n_shards = w->plan.n_shards;
    b->node = sim_node_add(w->sim, name, w->plan.n_shards);
    if (w->plan.spread) {
        sim_disk_mount(b->node, SECOND_DISK);
    }
    if (w->options.seed % 3 == 1) { /* 5, 25 or 125 MB/s */
        static const uint64_t mb[] = {5, 25, 125};
        sim_disk_bandwidth(b->node, mb[w->options.seed / 3 % 3] * 1000000);
    }
    if (w->options.seed % 4 == 3) {
        sim_disk_no_fs_sync(b->node);
    }
    b->held = at >= w->plan.n_first;
    if (!b->held) {
        sim_node_start(b->node, boot, b);
    }
}

int broker_any(const struct world *w, struct prng *rng)
{
    int at;
    do {
        at = (int)prng_below(rng, (uint64_t)w->plan.n_brokers);
    } while (w->brokers[at].held);
    return at;
}

/* ---- ends and starts ----------------------------------------------------- */
void broker_crash(struct whole_broker *b, enum sim_crash how)
{
    if (sim_node_up(b->node)) {
        b->ready = false;
        b->broker = NULL;
        sim_node_crash(b->node, how);
    }
}

void broker_restart_now(struct whole_broker *b)
{
    if (sim_node_up(b->node) || b->held) {
        return;
    }
    b->world->result.restarts += sim_node_starts(b->node) > 0;
    sim_disk_fail_nth(b->node, 15, 0);
    sim_disk_capacity(b->node, 0);
    sim_disk_short_files(b->node, 0);
    b->may_fail = sim_node_starts(b->node) + 1 == b->doubted;
    b->lacks_disk = b->second_fails ||
                    (b->lacks_disk && sim_now_ns(b->world->sim) < b->hangs_ns);
    b->started_without_disk |= b->lacks_disk;
    sim_node_set_shards(b->node, b->n_shards);
    sim_node_start(b->node, boot, b);
}

void broker_release(struct whole_broker *b)
{
    b->held = false;
    b->world->storm.struck_ns = sim_now_ns(b->world->sim);
    broker_restart_now(b);
}

static void restart_due(void *arg)
{
    broker_restart_now(arg);
}

void broker_restart_later(struct whole_broker *b, uint64_t ns)
{
    sim_at(b->world->sim, sim_now_ns(b->world->sim) + ns, restart_due, b);
}

static void do_stop(struct env *env, void *arg)
{
    struct whole_broker *b = arg;
    (void)env;
    broker_stop(b->broker);
}

bool broker_stop_cleanly(struct whole_broker *b)
{
    if (!sim_node_up(b->node) || !b->ready || b->stopping) {
        return false;
    }
    b->stopping = true;
    sim_node_call(b->node, 0, do_stop, b);
    return true;
}

/* Bytes of its disk were wrong: it may end itself rather than use them. */
static bool has_rotten(const struct whole_broker *b)
{
    const struct world *w = b->world;
    return nemesis_rots(w, b->at) &&
           w->result.rot + sim_disk_rotten(b->node) > 0;
}

/* env_fatal: right after a planted fault, and wrong otherwise. */
void broker_on_fatal(void *arg, struct sim_node *node, const char *line)
{
    struct world *w = arg;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        struct whole_broker *b = &w->brokers[i];
        if (b->node != node) {
            continue;
        }
        if (!b->may_fail && !has_rotten(b)) {
            sim_fail(w->sim, "b%d ended itself: %s", i, line);
        }
        b->ready = false;
        b->broker = NULL;
        broker_restart_later(b, prng_between(&w->prng, 10, 5000) * SIM_MS);
        return;
    }
    if (node == w->copies.clone_node && has_rotten(w->copies.original)) {
        return;
    }
    if (cluster_copy_has(node) && plan_loses_data(&w->plan)) {
        return;
    }
    sim_fail(w->sim, "a client ended itself: %s", line);
}

bool brokers_ready(void *world)
{
    struct world *w = world;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        const struct whole_broker *b = &w->brokers[i];
        if (!b->held && (!sim_node_up(b->node) || !b->ready)) {
            return false;
        }
    }
    return true;
}
