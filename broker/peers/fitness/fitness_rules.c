#include "broker/peers/fitness/fitness_rules.h"

#include "base/assert.h"
#include "broker/peers/fitness/fitness_report.h"

/* No load explains so long a wait without any progress. */
#define STUCK_MS 10000

/* A subject is busy if it reaches `floor`, and `percent` of the value of at
 * least half of its peers. */
struct load {
    enum fitness_measure measure;
    uint32_t floor, percent;
    bool needs_overload; /* of at least half of the peers */
};

/* A condition holds if the measure reaches the threshold, is OUTLIER_FACTOR
 * times what most peers have `against` it, and no load excuses it. */
struct condition {
    enum fitness_measure measure;
    uint32_t threshold;
    enum fitness_measure against; /* MEASURE_NONE: no comparison */
    const struct load *unless;    /* ends with MEASURE_NONE; may be NULL */
    bool only_prolongs;           /* it cannot begin a fault */
};

#define CONDITIONS_MAX 6

/* clang-format off */
/* A disk that is slower than its peers for the same work is faulty. One that
 * does clearly more work is busy. So is one that does half the work of saturated
 * peers, because a few percent of load then make a long queue. */
#define BUSY_DISK {MEASURE_DISK_KIB, BUSY_DISK_KIB, 125, false}, {MEASURE_WRITTEN_KIB, 256, 50, true}, \
                  {MEASURE_DISK_WRITES, BUSY_DISK_WRITES, 125, false}
#define KEEPS_UP  {MEASURE_ACKED_KIB, 1024, 50, false}, {MEASURE_ACKED_BATCHES, 1000, 50, false}
#define FUTILE    {MEASURE_FUTILE, 1, 0, false}

static const struct load disk_load[] = {BUSY_DISK, FUTILE, {0}};
static const struct load link_load[] = {KEEPS_UP, FUTILE, {0}};
static const struct load any_load[] = {BUSY_DISK, KEEPS_UP, {MEASURE_BUSY_FOLLOWERS, 2, 0, false}, FUTILE, {0}};
static const struct load directory_load[] = {{MEASURE_DIRECTORY_KIB, 8192, 0, false}, FUTILE, {0}};

/* A rule holds if any of its conditions does. A demoted broker gets no
 * requests, so background work prolongs its fault. */
static const struct rule {
    const char *name;
    enum demotion effect;
    struct condition conditions[CONDITIONS_MAX];
} rules[FITNESS_CAUSES] = {
    [FITNESS_OK] = {"ok", DEMOTION_NONE, {{0}}},
    [FITNESS_CLOCK] = {"clock", DEMOTION_TRANSFER, {
        {MEASURE_WRONG_CLOCK,        1,            MEASURE_NONE,           NULL,           false}}},
    /* A single witness's own network may be at fault. */
    [FITNESS_UNSTABLE] = {"unstable", DEMOTION_SPARED, {
        {MEASURE_WITNESSES,          2,            MEASURE_NONE,           NULL,           false}}},
    [FITNESS_DIRECTORY_SLOW] = {"directory-slow", DEMOTION_DIRECTORY, {
        {MEASURE_WAIT_MS,            SLOW_WAIT_MS, MEASURE_PEAK_MS,        directory_load, false},
        {MEASURE_STUCK_MS,           STUCK_MS,     MEASURE_PEAK_MS,        NULL,           false},
        {MEASURE_RECENT_MS,          SLOW_WAIT_MS, MEASURE_PEAK_MS,        NULL,           true}}},
    /* The peers' disks can explain almost any wait, but not a slow link. */
    [FITNESS_REQUESTS_SLOW] = {"requests-slow", DEMOTION_STEP_DOWN, {
        {MEASURE_WAIT_MS,            SLOW_WAIT_MS, MEASURE_PEAK_MS,        any_load,       false},
        {MEASURE_LINK_WAIT_MS,       SLOW_WAIT_MS, MEASURE_BROKER_PEAK_MS, link_load,      false},
        {MEASURE_WAL_BEST_MS,        SLOW_WAIT_MS, MEASURE_WAL_TYPICAL_MS, disk_load,      false},
        {MEASURE_STUCK_MS,           STUCK_MS,     MEASURE_PEAK_MS,        NULL,           false},
        {MEASURE_RECENT_MS,          SLOW_WAIT_MS, MEASURE_PEAK_MS,        NULL,           true},
        {MEASURE_RECENT_LINK_MS,     SLOW_WAIT_MS, MEASURE_BROKER_PEAK_MS, NULL,           true}}},
    [FITNESS_DISK_SLOW] = {"disk-slow", DEMOTION_STALE, {
        {MEASURE_WAL_BEST_MS,        50,           MEASURE_WAL_TYPICAL_MS, disk_load,      false}}},
    [FITNESS_LINK_DOWN] = {"link-down", DEMOTION_DEGRADED, {
        {MEASURE_BLAMED,             1,            MEASURE_NONE,           NULL,           false}}},
    [FITNESS_PACKET_LOSS] = {"packet-loss", DEMOTION_OUT_OF_SERVICE, {
        {MEASURE_LOSS,               6,            MEASURE_LEAST_LOSS,     NULL,           false},
        {MEASURE_BLAMED_LOSS,        FITNESS_SOME_LOSS, MEASURE_NONE,      NULL,           false}}},
    [FITNESS_ISOLATED] = {"isolated", DEMOTION_STEP_DOWN, {
        {MEASURE_UNREACHED_MAJORITY, 1,            MEASURE_NONE,           NULL,           false}}},
    [FITNESS_DISK_STALLED] = {"disk-stalled", DEMOTION_STEP_DOWN, {
        {MEASURE_WAL_PENDING_MS,     2000,         MEASURE_WAL_PEAK_MS,    NULL,           false},
        {MEASURE_WAL_PEAK_MS,        SLOW_WAIT_MS, MEASURE_WAL_PEAK_MS,    NULL,           true}}},
};
/* clang-format on */

static const struct rule *rule_of(enum fitness_cause cause)
{
    ASSERT(cause < FITNESS_CAUSES);
    return &rules[cause];
}

const char *fitness_cause_name(enum fitness_cause cause)
{
    return rule_of(cause)->name;
}

enum demotion fitness_rule_effect(enum fitness_cause cause)
{
    return rule_of(cause)->effect;
}

bool fitness_rule_depends_on_load(enum fitness_cause cause)
{
    return rule_of(cause)->conditions[0].unless != NULL;
}

/* Whether most of the peers that know this measure are within the bounds. */
static bool most_peers(const struct fitness_subject *s, enum fitness_measure m,
                       uint64_t low, uint64_t high)
{
    int n = 0, within = 0;
    for (uint64_t left = s->peers; left != 0; left &= left - 1) {
        uint32_t value = s->all[__builtin_ctzll(left)].of[m];
        if (value != MEASURE_UNKNOWN) {
            n++;
            within += value >= low && value <= high;
        }
    }
    return 2 * within > n;
}

static bool is_busy(const struct fitness_subject *s, const struct load *l)
{
    for (; l != NULL && l->measure != MEASURE_NONE; l++) {
        uint64_t own = s->own->of[l->measure];
        if (own >= l->floor &&
            !(l->needs_overload && most_peers(s, MEASURE_OVERLOADED, 0, 0)) &&
            (l->percent == 0 ||
             !most_peers(s, l->measure, own * 100 / l->percent + 1,
                         UINT32_MAX))) {
            return true;
        }
    }
    return false;
}

bool fitness_rule_holds(enum fitness_cause cause, bool known,
                        const struct fitness_subject *s)
{
    for (int i = 0; i < CONDITIONS_MAX; i++) {
        const struct condition *c = &rule_of(cause)->conditions[i];
        uint32_t own = s->own->of[c->measure];
        if (c->measure != MEASURE_NONE && own >= c->threshold &&
            (known || !c->only_prolongs) &&
            (c->against == MEASURE_NONE ||
             most_peers(s, c->against, 0, own / OUTLIER_FACTOR)) &&
            !is_busy(s, c->unless)) {
            return true;
        }
    }
    return false;
}
