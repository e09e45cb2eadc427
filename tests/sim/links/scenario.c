/* One seed. In each round the standby mirrors the primary under load, and is
 * then promoted or failed over. The next round fails back. The last round has
 * an event from mishaps.c. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "tests/sim/links/impl.h"
#include "tests/sim/links/links.h"

#define ROUNDS 3
/* In a run of this many seeds, every counted event must occur at least once. */
#define COMPLETE_SEEDS 20

static void run_load(struct linked *w, uint64_t steps_max)
{
    for (uint64_t n = prng_below(w->rng, steps_max + 1); n > 0; n--) {
        sim_run_for(w->sim, prng_below(w->rng, 100) * SIM_MS);
        load_step(w);
    }
}

static void check_all(struct region *r)
{
    for (int i = 0; i < LOGS; i++) {
        if (r->world->logs[i].exists) {
            check_log(r, &r->world->logs[i]);
        }
    }
}

/* ---- mirroring ----------------------------------------------------------- */
static bool has_converged(struct linked *w, const struct model_log *log)
{
    struct bounds source = log_bounds(w->primary, log);
    struct bounds mirror = log_bounds(w->standby, log);
    return mirror.end == log->end && mirror.start >= source.start &&
           mirror.stable >= source.stable;
}

void await_convergence(struct linked *w)
{
    uint64_t since = sim_now_ns(w->sim);
    for (int i = 0; i < LOGS; i++) {
        while (w->logs[i].exists && !has_converged(w, &w->logs[i])) {
            link_await(w, "mirroring");
            keep_waiting(w, since, "a mirror to reach its source");
        }
    }
}

static void mirror_under_load(struct linked *w)
{
    run_load(w, 40);
    check_all(w->standby);
    if (prng_chance(w->rng, 1, 2)) {
        link_alter(w, LINK_PAUSE);
        run_load(w, 60);
        link_alter(w, LINK_RESUME);
        w->tallies[TALLY_PAUSES]++;
    }
    if (prng_chance(w->rng, 1, 2)) {
        await_convergence(w);
    }
    run_load(w, 40);
    check_all(w->primary);
}

/* Checks the old primary's topics after a failback. `before` has the logs that
 * it had as the primary. */
static void check_failback(struct linked *w, struct model_log *before)
{
    struct region *r = w->standby;
    const struct image *image = region_image(r);
    for (struct model_log *log = before; log < before + (ptrdiff_t)LOGS;
         log++) {
        if (log->exists) {
            const struct image_topic *t =
                image_topic_by_id(image, &r->topic_ids[log->topic]);
            EXPECT(w, t != NULL, "failback has deleted a topic");
            snprintf(log->renamed, sizeof log->renamed, "%s", t->name);
        }
    }
    for (int i = 0; i < LOGS; i++) {
        struct model_log *log = &before[i];
        w->already_read[i] = 0;
        if (log->exists &&
            strcmp(log->renamed, topic_name_of(log->topic)) == 0) {
            EXPECT(w, w->forks[i] == log->end, "a diverged log is a mirror");
            w->already_read[i] = log->group_offset;
            w->tallies[TALLY_IN_PLACE]++;
        } else if (log->exists) {
            EXPECT(w, log_bounds(r, log).end == log->end,
                   "a diverged log has lost its tail");
            check_log(r, log);
            w->tallies[TALLY_TAILS]++;
        }
    }
}

static void start_mirroring(struct linked *w, struct model_log *before)
{
    link_alter(w, LINK_CREATE);
    if (w->round == 0) {
        load_create_topic(w, COMPACTED_TOPIC, TOPIC_PARTITIONS);
    }
    run_load(w, 20);
    link_await(w, "mirroring");
    region_await_metadata(w->standby);
    check_failback(w, before);
    for (int i = 0; i < TOPICS; i++) {
        const char *name = topic_name_of(i);
        w->standby->topic_ids[i] =
            image_topic(region_image(w->standby), name, strlen(name))->id;
    }
    load_expect_rejection(w, &w->logs[0]);
}

/* ---- cutover ------------------------------------------------------------- */
static void promote(struct linked *w)
{
    if (prng_chance(w->rng, 1, 2)) {
        load_add_partition(w, 0);
        run_load(w, 10);
    }
    load_end_transactions(w);
    link_alter(w, LINK_PROMOTE);
    link_await(w, "promoted");
    for (int i = 0; i < LOGS; i++) {
        const struct model_log *log = &w->logs[i];
        if (!log->exists) {
            continue;
        }
        struct bounds b = log_bounds(w->standby, log);
        EXPECT(w,
               w->forks[i] == log->end && b.stable == log->end &&
                   b.end == log->end,
               "%s-%d was promoted at offset %" PRId64 " of %" PRId64,
               log_name(log), log->partition, w->forks[i], log->end);
        int64_t source = group_offset(w->primary, log);
        int64_t mirror = group_offset(w->standby, log);
        EXPECT(w,
               source < 0 || mirror == source ||
                   (source < mirror &&
                    (mirror <= log->start || mirror == w->already_read[i])),
               "%s-%d: the group's offset is %" PRId64 " instead of %" PRId64,
               log_name(log), log->partition, mirror, source);
    }
    w->tallies[TALLY_PROMOTIONS]++;
}

static void adopt_fork(struct linked *w, struct model_log *log, int64_t fork,
                       int64_t seen)
{
    struct bounds b = log_bounds(w->standby, log);
    int64_t offset = group_offset(w->standby, log);
    EXPECT(w, seen <= fork && fork <= log->end,
           "%s-%d forked at offset %" PRId64 " after %" PRId64 " was mirrored",
           log_name(log), log->partition, fork, seen);
    EXPECT(w, b.stable == b.end, "a transaction is open after a failover");
    EXPECT(w, offset <= fork,
           "%s-%d: the group's offset %" PRId64 " is beyond the fork",
           log_name(log), log->partition, offset);
    model_fail_over(w, log, fork, b.end);
    log->group_offset = offset > 0 ? offset : 0;
    w->tallies[TALLY_ABORTED] += (uint64_t)(b.end - fork);
}

/* Fails over to the standby. The old primary's clients continue for a while. */
static void fail_over(struct linked *w, struct model_log *before)
{
    int64_t seen[LOGS] = {0};
    regions_separate(w, prng_chance(w->rng, 2, 3));
    run_load(w, prng_below(w->rng, 2) * 20);
    for (int i = 0; i < LOGS; i++) {
        seen[i] =
            w->logs[i].exists ? log_bounds(w->standby, &w->logs[i]).end : 0;
    }
    link_alter(w, LINK_FAILOVER);
    run_load(w, prng_below(w->rng, 2) * 5);
    link_await(w, "failed-over");
    memcpy(before, w->logs, sizeof w->logs);
    for (int i = 0; i < LOGS; i++) {
        if (w->logs[i].exists) {
            adopt_fork(w, &w->logs[i], w->forks[i], seen[i]);
        }
    }
    regions_separate(w, false);
    w->tallies[TALLY_FAILOVERS]++;
}

static void run_round(struct linked *w, struct model_log *before)
{
    start_mirroring(w, before);
    mirror_under_load(w);
    load_find_coordinators(w->standby);
    if (prng_chance(w->rng, 1, 2)) {
        promote(w);
        memcpy(before, w->logs, sizeof w->logs);
    } else {
        fail_over(w, before);
    }
    struct region *old = w->primary;
    w->primary = w->standby;
    w->standby = old;
    w->round++;
    load_start_writers(w);
    run_load(w, 30);
    check_all(w->primary);
}

static void run_fault_round(struct linked *w, struct model_log *before)
{
    /* Delete some records, as if retention had run on the old primary. */
    load_trim(w->standby, &before[0]);
    w->tallies[TALLY_LATE_STARTS] += before[0].start > w->logs[0].start;
    start_mirroring(w, before);
    check_all(w->standby);
    if (prng_chance(w->rng, 1, 2)) {
        fault_expired_tombstone(w);
    } else {
        fault_restored_source(w);
    }
    promote(w);
    check_all(w->standby);
}

/* Returns the event hash. */
static uint64_t run_seed(uint64_t seed, uint64_t *tallies)
{
    struct linked *w = mem_zalloc(sizeof *w);
    struct model_log *before = mem_zalloc(sizeof w->logs);
    w->sim = sim_new(seed);
    w->rng = sim_prng(w->sim);
    w->tallies = tallies;
    w->primary = &w->regions[0];
    w->standby = &w->regions[1];
    sim_set_verbose(w->sim, getenv("SIM_VERBOSE") != NULL);
    regions_start(w);
    load_create_topic(w, 0, (int)prng_between(w->rng, 1, TOPIC_PARTITIONS));
    load_find_coordinators(w->primary);
    load_start_writers(w);
    run_load(w, 60);
    while (w->round < ROUNDS) {
        run_round(w, before);
    }
    run_fault_round(w, before);
    uint64_t hash = sim_hash(w->sim);
    tallies[TALLY_SECONDS] += (sim_now_ns(w->sim) - SIM_EPOCH_NS) / SIM_S;
    arena_free(&w->arena);
    sim_free(w->sim);
    mem_free(before);
    mem_free(w);
    return hash;
}

int links_run(uint64_t first_seed, uint64_t count)
{
    static const char *const names[TALLY_COUNT] = {
        [TALLY_SECONDS] = "simulated seconds",
        [TALLY_RECORDS] = "records",
        [TALLY_CHECKED] = "checked",
        [TALLY_TRANSACTIONS] = "transactions",
        [TALLY_FAULTS] = "faults",
        [TALLY_TRIMS] = "trims",
        [TALLY_PAUSES] = "pauses",
        [TALLY_COMPACTED] = "compacted",
        [TALLY_SKIPPED] = "skipped offsets",
        [TALLY_PROMOTIONS] = "promotions",
        [TALLY_FAILOVERS] = "failovers",
        [TALLY_ABORTED] = "aborted by failover",
        [TALLY_IN_PLACE] = "logs failed back in place",
        [TALLY_TAILS] = "logs set aside",
        [TALLY_EXPIRED] = "faults for expired tombstones",
        [TALLY_RESTORES] = "restored sources",
        [TALLY_LATE_STARTS] = "failbacks to a later start",
    };
    uint64_t tallies[TALLY_COUNT] = {0}, hash = 0;
    int status = 0;
    for (uint64_t i = 0; i < count; i++) {
        hash ^= run_seed(first_seed + i, tallies);
    }
    printf("%" PRIu64 " seeds, no violation", count);
    for (int i = 0; i < TALLY_COUNT; i++) {
        printf(", %" PRIu64 " %s", tallies[i], names[i]);
        if (tallies[i] == 0 && count >= COMPLETE_SEEDS) {
            fprintf(stderr, "the seeds had no %s\n", names[i]);
            status = 1;
        }
    }
    printf("\nhash %016" PRIx64 "\n", hash);
    return status;
}
