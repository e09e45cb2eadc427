/* One seed: start the cluster and the canaries, make a minority faulty, and
 * check the bounds while the faults last. */
#include "tests/sim/whole/liveness/liveness.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "metadata/image/image.h"
#include "tests/sim/whole/liveness/impl.h"

#define STEP_NS (50 * SIM_MS)
#define SETUP_NS (60 * SIM_S)
#define OPERATION_NS (5 * SIM_S)
/* How long the canaries are observed after the recovery time. */
#define STEADY_NS (12 * SIM_S)
#define REQUEST_MS 30000
#define SILENT_REQUEST_MS 1000

static double seconds(uint64_t ns)
{
    return (double)ns / (double)SIM_S;
}

/* ---- setup --------------------------------------------------------------- */
static void draw_cluster(struct trial *t)
{
    struct plan *p = &t->world.plan;
    struct prng *rng = &t->world.prng;
    p->n_brokers = prng_chance(rng, 3, 4) ? 3 : (int)prng_between(rng, 4, 5);
    p->n_founders = p->n_first = p->n_brokers;
    p->n_shards = prng_chance(rng, 1, 5) ? 2 : 1;
    p->request_ms = REQUEST_MS;
    p->memory_max = (uint64_t)p->n_shards * (52 << 20);
    t->n_victims = p->n_brokers == 5 ? (int)prng_between(rng, 1, 2) : 1;
    t->replication = (int16_t)(2 * t->n_victims + 1);
    snprintf(p->properties, sizeof p->properties,
             "wal.file.bytes=1048576\nwal.bytes.max=4194304\n"
             "log.buffer.bytes=4194304\n"
             "offsets.topic.num.partitions=%d\n"
             "transaction.state.log.num.partitions=%d\n"
             "offsets.topic.replication.factor=%d\n"
             "transaction.state.log.replication.factor=%d\n",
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
    }
    for (int i = 0; i < COORDINATORS; i++) {
        canary_add(t, ROLE_COMMIT, i);
        canary_add(t, ROLE_TRANSACT, i);
    }
    for (int i = 0; i < w->plan.n_brokers; i++) {
        canary_add(t, ROLE_BOOTSTRAP, i);
    }
    await(t, is_serving, "the clients");
    sim_run_for(w->sim, prng_between(&w->prng, 4000, 6000) * SIM_MS);
}

/* ---- faults -------------------------------------------------------------- */
static void inject(struct trial *t, struct victim *v, const struct fault *f)
{
    struct sim *sim = t->world.sim;
    uint64_t recovered_ns = sim_now_ns(sim) + f->recovery_s * SIM_S;
    size_t n = strlen(t->description);
    snprintf(t->description + n, sizeof t->description - n, ", %s on b%d",
             f->name, v->broker->at);
    sim_note(sim, "fault: %s on b%d", f->name, v->broker->at);
    if (recovered_ns > t->recovered_ns) {
        t->recovered_ns = recovered_ns;
    }
    f->inject(v);
}

/* Picks a second fault, or NULL. The first victim gets `first`. The second
 * fault hits the other victim, or sometimes the same victim. */
static const struct fault *draw_second(struct trial *t,
                                       const struct fault *first)
{
    const struct fault *f;
    if (first->uniform ||
        (t->n_victims == 1 && prng_chance(&t->world.prng, 3, 4))) {
        return NULL;
    }
    do {
        f = &faults[prng_below(&t->world.prng, FAULTS)];
    } while (f->uniform);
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
    if ((c->role == ROLE_PRODUCE || c->role == ROLE_COMMIT) &&
        c->began_ns >= t->recovered_ns && ns > SLOW_NS) {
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

static uint64_t sum_of_terms(const struct world *w)
{
    const struct image_topic *topic =
        image_topic(probe_image(w), TOPIC, strlen(TOPIC));
    uint64_t sum = 0;
    for (int i = 0, leader; i < PARTITIONS; i++) {
        sum += probe_leader(w, &topic->id, i, &leader);
    }
    return sum;
}

/* Runs while the faults last. Leaves `why` alone if every bound is met. */
static void observe(struct trial *t, bool uniform, char *why, size_t size)
{
    struct sim *sim = t->world.sim;
    uint64_t began_ns = sim_now_ns(sim), terms = sum_of_terms(&t->world);
    const struct canary *late = NULL;
    while (late == NULL && sim_now_ns(sim) < t->recovered_ns + STEADY_NS) {
        sim_run_for(sim, STEP_NS);
        late = overdue(t);
    }
    for (int i = 0; i < t->n_canaries; i++) {
        trial_measure(t, &t->canaries[i]);
    }
    double slow =
        seconds(t->slow_ns) / seconds(STEADY_NS) / (PARTITIONS + COORDINATORS);
    if (late != NULL) {
        snprintf(why, size, "%s is stuck %.1f s after the fault: %s",
                 late->client.name, seconds(sim_now_ns(sim) - began_ns),
                 late->state);
    } else if (uniform && sum_of_terms(&t->world) != terms) {
        snprintf(why, size, "leadership moved between equal brokers");
    } else if (!uniform && slow > 0.01) {
        snprintf(why, size, "writes are still slow %.1f%% of the time",
                 100 * slow);
    }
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
    draw_cluster(t);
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
    start(t);
    inject(t, &t->victims[0], first);
    if (second != NULL) {
        inject(t, &t->victims[t->n_victims - 1], second);
    }
    observe(t, first->uniform, why, sizeof why);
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
