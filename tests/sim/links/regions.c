/* The brokers of both clusters, and the faults that hit them. */
#include <stdio.h>

#include "broker/config_validate.h"
#include "broker/shard/shard.h"
#include "net/front.h"
#include "partition/partition_impl.h"
#include "tests/sim/links/impl.h"

#define FAULT_MS_MAX 4000
/* A broker rejects writes until its disk has been well for a while. */
#define DISK_RECOVERY_NS (15 * SIM_S)

static uint64_t fault_end_ns(struct linked *w)
{
    return sim_now_ns(w->sim) + prng_between(w->rng, 10, FAULT_MS_MAX) * SIM_MS;
}

static void restart(void *arg)
{
    sim_node_restart(arg);
}

static void crash(struct site *s, enum sim_crash how)
{
    struct linked *w = s->region->world;
    if (s->broker != NULL) {
        s->broker = NULL;
        s->ready = false;
        sim_node_crash(s->node, how);
        sim_at(w->sim, fault_end_ns(w), restart, s->node);
    }
}

void region_crash(struct region *r)
{
    for (int i = 0; i < REGION_BROKERS; i++) {
        crash(&r->sites[i], SIM_RANDOM);
    }
}

static void on_ready(void *arg, struct broker *broker)
{
    (void)broker;
    ((struct site *)arg)->ready = true;
}

static void on_failed(void *arg, const char *sentence)
{
    const struct site *s = arg;
    sim_fail(s->region->world->sim, "cannot run: %s", sentence);
}

static void on_stopped(void *arg)
{
    crash(arg, SIM_KILL);
}

static struct broker_config *config_of(const struct site *s)
{
    const struct region *r = s->region;
    const char *host = sim_node_name(s->node);
    struct broker_config *config = broker_config_new();
    char text[1024], why[512] = "";
    snprintf(text, sizeof text,
             "node.id=%d\nlisteners=PLAINTEXT://%s:9092\n"
             "peer.listener=%s:9093\nseeds=%c0:9093,%c1:9093,%c2:9093\n"
             "settle.interval.ms=%d\nlog.dirs=/data\n"
             "wal.file.bytes=1048576\nwal.bytes.max=4194304\n"
             "wal.apart.bytes=8192\nlog.buffer.bytes=4194304\n"
             "log.retention.check.interval.ms=1000\n"
             "offsets.topic.num.partitions=1\n"
             "transaction.state.log.num.partitions=1\n"
             "transaction.max.timeout.ms=2147483647\n",
             (int)(s - r->sites) + 1, host, host, r->name, r->name, r->name,
             (int)r->settle_ms);
    if (broker_config_parse(config, text, strlen(text), "simulator", NULL, why,
                            sizeof why) != ERR_OK ||
        broker_config_validate(config, NULL, why, sizeof why) != ERR_OK) {
        sim_fail(r->world->sim, "configuration: %s", why);
    }
    return config;
}

static void boot(struct env *env, void *arg)
{
    struct site *s = arg;
    struct broker_options options = {.front = &net_front,
                                     .config = config_of(s),
                                     .n_shards = s->region->n_shards,
                                     .ready = on_ready,
                                     .failed = on_failed,
                                     .stopped = on_stopped,
                                     .arg = s};
    (void)env;
    for (unsigned i = 0; i < options.n_shards; i++) {
        options.envs[i] = sim_env(s->node, i);
    }
    s->broker = broker_start(&options);
}

const struct image *region_image(struct region *r)
{
    const struct image *newest = NULL;
    for (uint64_t since = sim_now_ns(r->world->sim);;
         keep_waiting(r->world, since, "a running broker")) {
        for (int i = 0; i < REGION_BROKERS; i++) {
            if (!r->sites[i].ready) {
                continue;
            }
            const struct image *image =
                broker_shard(r->sites[i].broker, 0)->image;
            if (newest == NULL ||
                image_version(image).v > image_version(newest).v) {
                newest = image;
            }
        }
        if (newest != NULL) {
            return newest;
        }
    }
}

void region_await_metadata(struct region *r)
{
    uint64_t since = sim_now_ns(r->world->sim);
    log_index newest = image_version(region_image(r));
    for (const struct site *s = r->sites; s < r->sites + REGION_BROKERS; s++) {
        while (!s->ready ||
               image_version(broker_shard(s->broker, 0)->image).v < newest.v) {
            keep_waiting(r->world, since, "a broker's metadata");
        }
    }
}

static bool has_stored_fault(const struct site *s,
                             const struct partition_id *id)
{
    for (unsigned i = 0; s->ready && i < s->region->n_shards; i++) {
        const struct partition *p =
            shard_find_partition(broker_shard(s->broker, i), id);
        if (p != NULL) {
            return mirror_committed(&p->mirror).health.fault !=
                   MIRROR_FAULT_NONE;
        }
    }
    return false;
}

void region_await_stored_fault(struct region *r, const struct model_log *log)
{
    struct partition_id id = {r->topic_ids[log->topic], log->partition};
    uint64_t since = sim_now_ns(r->world->sim);
    while (!has_stored_fault(&r->sites[0], &id)) {
        keep_waiting(r->world, since, "a fault to be stored");
    }
}

/* ---- faults -------------------------------------------------------------- */
typedef void pair_fn(struct sim *sim, struct sim_node *a, struct sim_node *b);

static void each_peer(struct site *s, struct region *peers, pair_fn *fn)
{
    for (int i = 0; i < REGION_BROKERS; i++) {
        if (&peers->sites[i] != s) {
            fn(peers->world->sim, s->node, peers->sites[i].node);
            fn(peers->world->sim, peers->sites[i].node, s->node);
        }
    }
}

static struct region *other_region(const struct site *s)
{
    struct region *both = s->region->world->regions;
    return s->region == both ? both + 1 : both;
}

static void heal(void *arg)
{
    struct site *s = arg;
    each_peer(s, s->region, sim_net_heal);
    if (!s->region->world->separated) {
        each_peer(s, other_region(s), sim_net_heal);
    }
}

void regions_separate(struct linked *w, bool separated)
{
    w->separated = separated;
    for (int i = 0; i < REGION_BROKERS; i++) {
        each_peer(&w->regions[0].sites[i], &w->regions[1],
                  separated ? sim_net_cut : sim_net_heal);
    }
}

static void stop(struct env *env, void *arg)
{
    struct site *s = arg;
    (void)env;
    s->ready = false;
    broker_stop(s->broker);
}

static void strike(struct linked *w, struct site *s)
{
    uint64_t kind = prng_below(w->rng, 20);
    sim_note(w->sim, "fault %d on %s", (int)kind, sim_node_name(s->node));
    if (kind == 0) {
        region_crash(s->region);
    } else if (kind < 6) {
        crash(s, kind < 3 ? SIM_KILL : SIM_RANDOM);
    } else if (kind < 8) {
        sim_node_call(s->node, 0, stop, s);
    } else if (kind < 14) {
        each_peer(s, kind < 12 ? s->region : other_region(s), sim_net_cut);
        sim_at(w->sim, fault_end_ns(w), heal, s);
    } else if (kind < 16) {
        each_peer(s, other_region(s), sim_net_reset);
    } else if (kind < 18) {
        sim_node_pause(s->node, fault_end_ns(w));
    } else {
        uint64_t end_ns = fault_end_ns(w);
        sim_disk_stall(s->node, end_ns);
        s->storage_errors_until_ns = end_ns + DISK_RECOVERY_NS;
    }
}

static void next_fault(void *arg)
{
    struct linked *w = arg;
    struct region *r = &w->regions[prng_below(w->rng, 2)];
    struct site *s = &r->sites[prng_below(w->rng, REGION_BROKERS)];
    if (s->ready && !w->faults_paused) {
        w->tallies[TALLY_FAULTS]++;
        strike(w, s);
    }
    sim_at(w->sim,
           sim_now_ns(w->sim) + prng_below(w->rng, w->fault_gap_ms) * SIM_MS,
           next_fault, w);
}

static void set_delay(struct sim *sim, struct sim_node *a, struct sim_node *b)
{
    uint64_t ns = (1 + sim_seed(sim) % 5 * 10) * SIM_MS;
    sim_net_delay(sim, a, b, ns, ns + SIM_MS);
}

void regions_start(struct linked *w)
{
    for (struct region *r = w->regions; r < w->regions + 2; r++) {
        r->world = w;
        r->name = r == w->regions ? 'a' : 'b';
        r->n_shards = prng_chance(w->rng, 1, 4) ? 2 : 1;
        r->settle_ms = prng_between(w->rng, 100, 2000);
        for (int i = 0; i < REGION_BROKERS; i++) {
            const char name[] = {r->name, (char)('0' + i), '\0'};
            r->sites[i].region = r;
            r->sites[i].node = sim_node_add(w->sim, name, r->n_shards);
            sim_node_start(r->sites[i].node, boot, &r->sites[i]);
        }
    }
    for (int i = 0; i < REGION_BROKERS; i++) {
        each_peer(&w->regions[0].sites[i], &w->regions[1], set_delay);
    }
    w->client = sim_node_add(w->sim, "client", 1);
    sim_node_start(w->client, NULL, NULL);
    for (int i = 0; i < 2 * REGION_BROKERS; i++) {
        struct site *s = &w->regions[i % 2].sites[i / 2];
        s->connection = (struct sim_connection){.sim = w->sim,
                                                .client = w->client,
                                                .server = s->node,
                                                .port = 9092,
                                                .client_id = "simulator",
                                                .arena = &w->arena};
    }
    w->fault_gap_ms = prng_between(w->rng, 3000, 8000);
    sim_run_for(w->sim, 3 * SIM_S);
    next_fault(w);
}
