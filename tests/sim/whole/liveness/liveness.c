/* One seed: start the cluster and the canaries, make a minority faulty, and
 * check the bounds while the faults last. */
#include "tests/sim/whole/liveness/liveness.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "broker/peers/fitness_text.h"
#include "broker/peers/peer_status.h"
#include "broker/shard/shard.h"
#include "broker/shard/shard_disks.h"
#include "metadata/image/image.h"
#include "tests/sim/whole/liveness/impl.h"

#define STEP_NS (50 * SIM_MS)
#define SETUP_NS (60 * SIM_S)
#define OPERATION_NS (5 * SIM_S)
/* How long the canaries are observed after the recovery time. */
#define STEADY_NS (12 * SIM_S)
/* Writes that take longer than SLOW_NS may fill SLOW_SHARE of that time. A seed
 * with load also counts the backlog consumers. It has laxer bounds, because a
 * fault that only requests reveal gets a second try after the backoff. */
#define SLOW_NS (100 * SIM_MS)
#define SLOW_SHARE 0.01
#define LOADED_SLOW_NS (700 * SIM_MS)
#define LOADED_SLOW_SHARE 0.06
/* With load, the oldest records have left the log buffer after this time. */
#define BACKLOG_NS (6 * SIM_S)
#define REQUEST_MS 30000
#define SILENT_REQUEST_MS 1000

static double seconds(uint64_t ns)
{
    return (double)ns / (double)SIM_S;
}

void trial_describe(struct trial *t, const char *format, ...)
{
    size_t n = strlen(t->description);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(t->description + n, sizeof t->description - n, format, arguments);
    va_end(arguments);
}

/* ---- setup --------------------------------------------------------------- */
static void draw_cluster(struct trial *t, const struct fault *f)
{
    struct plan *p = &t->world.plan;
    struct prng *rng = &t->world.prng;
    /* The log buffer gets a quarter of this. */
    int wal_bytes = (t->loaded ? 24 : 4) << 20;
    p->spread = t->loaded;
    p->n_brokers = prng_chance(rng, 3, 4) ? 3 : (int)prng_between(rng, 4, 5);
    if (f->saturates) { /* of six, most have no part in the load */
        p->n_brokers = prng_chance(rng, 1, 2) ? 3 : 6;
    }
    p->n_founders = p->n_first = p->n_brokers;
    p->n_shards = prng_chance(rng, 1, 5) ? 2 : 1;
    p->request_ms = REQUEST_MS;
    p->memory_max = (uint64_t)p->n_shards * ((t->loaded ? 60u : 52u) << 20);
    t->n_victims = p->n_brokers == 5 ? (int)prng_between(rng, 1, 2) : 1;
    t->replication = (int16_t)(2 * t->n_victims + 1);
    snprintf(p->properties, sizeof p->properties,
             "wal.file.bytes=1048576\nwal.bytes.max=%d\n"
             "log.buffer.bytes=%d\nread.cache.writes=%s\n"
             "offsets.topic.num.partitions=%d\n"
             "transaction.state.log.num.partitions=%d\n"
             "offsets.topic.replication.factor=%d\n"
             "transaction.state.log.replication.factor=%d\n",
             wal_bytes, wal_bytes, f->saturates ? "false" : "true",
             COORDINATORS, COORDINATORS, t->replication, t->replication);
    snprintf(t->description, sizeof t->description, "%d brokers of %u shards",
             p->n_brokers, p->n_shards);
}

static bool is_serving(struct trial *t)
{
    for (int i = 0; i < t->n_canaries; i++) {
        if (t->canaries[i].n_done == 0) {
            return false;
        }
    }
    return brokers_ready(&t->world);
}

static bool has_converged(struct trial *t)
{
    char why[256];
    return brokers_ready(&t->world) &&
           probe_converged(&t->world, why, sizeof why);
}

static void await(struct trial *t, bool (*condition)(struct trial *t),
                  const char *what)
{
    for (uint64_t ns = 0; !condition(t); ns += STEP_NS) {
        if (ns > SETUP_NS) {
            sim_fail(t->world.sim, "timed out waiting for %s", what);
        }
        sim_run_for(t->world.sim, STEP_NS);
    }
}

static void start(struct trial *t)
{
    struct world *w = &t->world;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        broker_add(w, i);
    }
    await(t, is_serving, "the brokers");
    canary_add(t, ROLE_CREATE, 0);
    await(t, is_serving, "the topic");
    for (int i = 0; i < PARTITIONS; i++) {
        canary_add(t, ROLE_PRODUCE, i);
        canary_add(t, ROLE_FETCH, i);
        if (t->loaded) {
            canary_add(t, ROLE_BACKLOG, i);
        }
    }
    for (int i = 0; i < COORDINATORS; i++) {
        canary_add(t, ROLE_COMMIT, i);
        canary_add(t, ROLE_TRANSACT, i);
    }
    for (int i = 0; i < w->plan.n_brokers; i++) {
        canary_add(t, ROLE_BOOTSTRAP, i);
    }
    await(t, is_serving, "the clients");
    sim_run_for(w->sim, prng_between(&w->prng, 4000, 6000) * SIM_MS +
                            (t->loaded ? BACKLOG_NS : 0));
}

/* ---- faults -------------------------------------------------------------- */
static void inject(struct trial *t, struct victim *v, const struct fault *f)
{
    struct sim *sim = t->world.sim;
    trial_describe(t, ", %s on b%d", f->name, v->broker->at);
    sim_note(sim, "fault: %s on b%d", f->name, v->broker->at);
    if (!f->harmless) {
        t->suspects |= f->loaded && !f->two_ends ? 1u << v->broker->at : ~0u;
    }
    f->inject(v);
    uint64_t recovered_ns = sim_now_ns(sim) + f->recovery_s * SIM_S;
    if (recovered_ns > t->recovered_ns) {
        t->recovered_ns = recovered_ns;
    }
}

/* Picks a second fault, or NULL. The first victim gets `first`. The second
 * fault hits the other victim, or sometimes the same victim. */
static const struct fault *draw_second(struct trial *t,
                                       const struct fault *first)
{
    const struct fault *f;
    if (first->harmless || first->loaded ||
        (t->n_victims == 1 && prng_chance(&t->world.prng, 3, 4))) {
        return NULL;
    }
    do {
        f = &faults[prng_below(&t->world.prng, FAULTS)];
    } while (f->harmless || f->loaded);
    return f;
}

static void choose_victims(struct trial *t)
{
    struct world *w = &t->world;
    int first = broker_any(w, &w->prng);
    for (int i = 0; i < t->n_victims; i++) {
        t->victims[i] =
            (struct victim){t, &w->brokers[(first + i) % w->plan.n_brokers]};
    }
}

/* ---- checks -------------------------------------------------------------- */
void trial_measure(struct trial *t, const struct canary *c)
{
    uint64_t now = sim_now_ns(t->world.sim), ns = now - c->began_ns;
    if (c->began_ns == 0 || t->recovered_ns == 0 || t->healed) {
        return;
    }
    t->pause_ns = ns > t->pause_ns ? ns : t->pause_ns;
    if ((c->role == ROLE_PRODUCE || c->role == ROLE_COMMIT ||
         c->role == ROLE_BACKLOG) &&
        c->began_ns >= t->recovered_ns &&
        ns > (t->loaded ? LOADED_SLOW_NS : SLOW_NS)) {
        sim_note(t->world.sim, "slow: %.3f s", seconds(ns));
        t->slow_ns += ns;
    }
}

/* Once the recovery time is over, returns a canary whose operation has taken
 * longer than OPERATION_NS. Otherwise NULL. */
static const struct canary *overdue(const struct trial *t)
{
    uint64_t now = sim_now_ns(t->world.sim);
    for (int i = 0; i < t->n_canaries && now > t->recovered_ns; i++) {
        const struct canary *c = &t->canaries[i];
        if (c->began_ns != 0 && now - c->began_ns > OPERATION_NS) {
            return c;
        }
    }
    return NULL;
}

/* Whether a broker that has no fault is reported as faulty. */
static bool blames_the_innocent(const struct trial *t, char *why, size_t size)
{
    const struct world *w = &t->world;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        if ((t->suspects >> i & 1) != 0) {
            continue;
        }
        struct fitness f = peer_status_fitness(
            broker_shard(w->brokers[i].broker, 0)->peer_status, i + 1);
        if (fitness_is_faulty(f)) {
            snprintf(why, size, "b%d has no fault, but is unfit: %s", i,
                     fitness_cause_name(f.cause));
            return true;
        }
    }
    return false;
}

static bool is_in_second_directory(const struct victim *v,
                                   const struct partition_id *id)
{
    struct broker_shard *s = broker_shard(v->broker->broker, 0);
    return shard_replica_dir(shard_owner(s, id), id) == 1;
}

/* The sum of the terms of the partitions whose leaders must stay. */
static uint64_t stable_terms(const struct trial *t, const struct fault *f)
{
    const struct image_topic *topic =
        image_topic(probe_image(&t->world), TOPIC, strlen(TOPIC));
    /* After a fault has moved, the previous victim gets its leaders back. */
    bool confined = f->confined && __builtin_popcount(t->suspects) == 1;
    uint64_t sum = 0;
    for (int i = 0, leader; i < PARTITIONS; i++) {
        struct partition_id id = {.topic = topic->id, .partition = i};
        if ((f->harmless && !f->restarts) ||
            (confined && !is_in_second_directory(&t->victims[0], &id))) {
            sum += probe_leader(&t->world, &topic->id, i, &leader);
        }
    }
    return sum;
}

/* Runs while the faults last. Leaves `why` alone if every bound is met. */
static void observe(struct trial *t, const struct fault *f, char *why,
                    size_t size)
{
    struct sim *sim = t->world.sim;
    uint64_t began_ns = sim_now_ns(sim), terms = stable_terms(t, f);
    const struct canary *late = NULL;
    int n_timed = (t->loaded ? 2 : 1) * PARTITIONS + COORDINATORS;
    while (late == NULL && sim_now_ns(sim) < t->recovered_ns + STEADY_NS) {
        sim_run_for(sim, STEP_NS);
        late = overdue(t);
        if (blames_the_innocent(t, why, size)) {
            return;
        }
    }
    for (int i = 0; i < t->n_canaries; i++) {
        trial_measure(t, &t->canaries[i]);
    }
    double slow = seconds(t->slow_ns) / seconds(STEADY_NS) / n_timed;
    if (late != NULL) {
        snprintf(why, size, "%s is stuck %.1f s after the fault: %s",
                 late->client.name, seconds(sim_now_ns(sim) - began_ns),
                 late->state);
    } else if (stable_terms(t, f) != terms) {
        snprintf(why, size, "a partition that had no fault changed its leader");
    } else if (!f->harmless && !f->saturates &&
               slow > (t->loaded || t->one_witness ? LOADED_SLOW_SHARE
                                                   : SLOW_SHARE)) {
        snprintf(why, size, "requests are still slow %.1f%% of the time",
                 100 * slow);
    }
}

/* Ends the fault, and a few seconds later gives the next broker one like it. */
static void move_fault(struct trial *t, const struct fault *f)
{
    struct world *w = &t->world;
    struct victim *v = &t->victims[0];
    sim_note(w->sim, "the fault ends");
    faults_end(t);
    sim_run_for(w->sim, prng_between(&w->prng, 3000, 6000) * SIM_MS);
    v->broker = &w->brokers[(v->broker->at + 1) % w->plan.n_brokers];
    t->slow_ns = 0;
    inject(t, v, f);
}

/* ---- seeds --------------------------------------------------------------- */
struct totals {
    uint64_t failed, operations, hash;
    /* The longest pause for each fault, over the seeds that have only that
     * fault. */
    uint64_t pause_ns[FAULTS];
};

static struct trial *trial_new(uint64_t seed)
{
    struct trial *t = calloc(1, sizeof *t);
    struct world *w = &t->world;
    w->sim = sim_new(seed);
    prng_seed(&w->prng, prng_next(sim_prng(w->sim)));
    t->loaded = faults[seed % FAULTS].loaded;
    draw_cluster(t, &faults[seed % FAULTS]);
    choose_victims(t);
    w->probe = probe_new(w);
    sim_set_verbose(w->sim, getenv("SIM_VERBOSE") != NULL);
    sim_on_event(w->sim, probe_event, w);
    return t;
}

static void trial_free(struct trial *t)
{
    probe_free(t->world.probe);
    sim_free(t->world.sim);
    for (int i = 0; i < t->n_canaries; i++) {
        client_drop(&t->canaries[i].client);
    }
    free(t);
}

static void run_seed(uint64_t seed, struct totals *totals)
{
    struct trial *t = trial_new(seed);
    const struct fault *first = &faults[seed % FAULTS];
    const struct fault *second = draw_second(t, first);
    char why[256] = "";
    if (first->silent || (second != NULL && second->silent)) {
        t->world.plan.request_ms = SILENT_REQUEST_MS;
    }
    t->one_witness = second != NULL && t->world.plan.n_brokers == 3 &&
                     (first->repeats || second->repeats) &&
                     (first->one_link || second->one_link);
    start(t);
    inject(t, &t->victims[0], first);
    if (second != NULL) {
        inject(t, &t->victims[t->n_victims - 1], second);
    }
    observe(t, first, why, sizeof why);
    if (why[0] == '\0' && first->moves && second == NULL &&
        prng_chance(&t->world.prng, 1, 2)) {
        move_fault(t, first);
        observe(t, first, why, sizeof why);
    }
    if (why[0] != '\0') {
        printf("seed %" PRIu64 " (%s): %s\n", seed, t->description, why);
        totals->failed++;
    } else {
        faults_heal(t);
        await(t, has_converged, "the replicas to converge");
    }
    if (second == NULL && t->pause_ns > totals->pause_ns[seed % FAULTS]) {
        totals->pause_ns[seed % FAULTS] = t->pause_ns;
    }
    for (int i = 0; i < t->n_canaries; i++) {
        totals->operations += (uint64_t)t->canaries[i].n_done;
    }
    totals->hash ^= sim_hash(t->world.sim);
    trial_free(t);
}

int liveness_run(uint64_t first_seed, uint64_t count)
{
    struct totals totals = {0};
    for (uint64_t i = 0; i < count; i++) {
        run_seed(first_seed + i, &totals);
        fflush(stdout);
    }
    for (int i = 0; i < FAULTS; i++) {
        if (totals.pause_ns[i] > 0) {
            printf("%-15s longest operation %.1f s\n", faults[i].name,
                   seconds(totals.pause_ns[i]));
        }
    }
    printf("%" PRIu64 " seeds, %" PRIu64 " operations, %" PRIu64
           " seeds missed a bound\nhash %016" PRIx64 "\n",
           count, totals.operations, totals.failed, totals.hash);
    return totals.failed > 0;
}
