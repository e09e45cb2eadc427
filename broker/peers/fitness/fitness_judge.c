#include "broker/peers/fitness/fitness_judge.h"

#include "base/assert.h"
#include "broker/peers/fitness/fitness_links.h"

/* The delay before a broker is blamed for a broken link. When all links of a
 * broker fail, one failure is seen first, and the healthy end of that link
 * could be blamed until the next reports arrive. */
#define LINK_DOWN_DELAY_MS 500
#define HOLD_FIRST_MS 10000
#define HOLD_MAX_MS 320000
/* The back-off is reset after a broker has been fit for this long. */
#define HOLD_RESET_MS 600000
/* Trouble has moved with the leadership if it shows on another broker within
 * this time of a demotion. */
#define MOVED_WITHIN_MS 15000

const struct fitness_entry *fitness_entry_of(const struct fitness_cluster *c,
                                             int by, int about)
{
    static const struct fitness_entry nothing;
    const struct fitness_report *r = c->brokers[by].report;
    for (int i = 0; r != NULL && i < r->n; i++) {
        /* Start the search at index `about`, because brokers with the same
         * metadata list their entries in the same order. */
        const struct fitness_entry *e = &r->entries[(about + i) % r->n];
        if (e->node == c->brokers[about].node) {
            return e;
        }
    }
    return &nothing;
}

/* A dedicated controller is fast because it is nearly idle. */
uint64_t fitness_peers_of(const struct fitness_cluster *c, int x)
{
    uint64_t peers = 0;
    for (int i = 0; i < c->n; i++) {
        if (i != x && c->brokers[i].report != NULL &&
            (!c->brokers[i].controller_only || c->brokers[x].controller_only)) {
            peers |= broker_bit(i);
        }
    }
    return peers;
}

static void measure_report(const struct fitness_report *r, uint32_t *of)
{
    of[MEASURE_WAL_PENDING_MS] = r->disk.pending_ms;
    of[MEASURE_WAL_PEAK_MS] = r->disk.peak_ms;
    of[MEASURE_WAL_BEST_MS] = r->disk.best_ms;
    of[MEASURE_WAL_TYPICAL_MS] =
        r->disk.typical_ms != 0 ? r->disk.typical_ms : MEASURE_UNKNOWN;
    of[MEASURE_PEAK_MS] =
        r->waits.peak_ms > r->disk.peak_ms ? r->waits.peak_ms : r->disk.peak_ms;
    of[MEASURE_BROKER_PEAK_MS] = r->waits.broker_peak_ms;
    of[MEASURE_DISK_KIB] = r->load.disk_kib_per_s;
    of[MEASURE_DISK_WRITES] = r->load.disk_writes_per_s;
    of[MEASURE_ACKED_KIB] = r->waits.per_s[WRITE_KIB];
    of[MEASURE_ACKED_BATCHES] = r->waits.per_s[WRITE_BATCHES];
    of[MEASURE_WRITTEN_KIB] = r->load.written_kib_per_s;
    of[MEASURE_OVERLOADED] = r->load.is_overloaded;
    of[MEASURE_FUTILE] = r->load.demotion_is_futile;
}

void fitness_measure(const struct fitness_cluster *c,
                     struct fitness_measures *all)
{
    ASSERT(c->self >= 0 && c->self < c->n && c->n <= LIMIT_BROKERS);
    for (int x = 0; x < c->n; x++) {
        all[x] = (struct fitness_measures){0};
        if (c->brokers[x].report != NULL) {
            measure_report(c->brokers[x].report, all[x].of);
        }
        for (int i = 0; i < c->n; i++) {
            all[x].of[MEASURE_WITNESSES] += fitness_entry_of(c, i, x)->unstable;
        }
    }
    fitness_links_measure(c, all);
}

/* ---- finding faults ------------------------------------------------------ */
/* Only the broker itself can find these causes. */
static bool is_self_reported(enum fitness_cause cause)
{
    return cause == FITNESS_CLOCK || cause == FITNESS_DIRECTORY_SLOW ||
           cause == FITNESS_REQUESTS_SLOW;
}

static enum fitness_cause find_fault(const struct fitness_cluster *c,
                                     const struct fitness_measures *all, int x)
{
    struct fitness_subject s = {&all[x], all, fitness_peers_of(c, x)};
    const struct fitness_entry *e = fitness_entry_of(c, c->self, x);
    enum fitness_cause known = e->recovering ? FITNESS_OK : e->cause;
    for (enum fitness_cause cause = FITNESS_CAUSES - 1; cause > FITNESS_OK;
         cause--) {
        if (!is_self_reported(cause) &&
            fitness_rule_holds(cause, cause == known, &s)) {
            return cause;
        }
    }
    return FITNESS_OK;
}

static bool has_slow_disk(const struct fitness_cluster *c, int x)
{
    for (int i = 0; i < c->n; i++) {
        const struct fitness_entry *e = fitness_entry_of(c, i, x);
        if (e->cause == FITNESS_DISK_SLOW && !e->recovering) {
            return true;
        }
    }
    return false;
}

void fitness_find(const struct fitness_cluster *c, enum fitness_cause *out)
{
    struct fitness_measures all[LIMIT_BROKERS];
    uint64_t candidates = 0;
    int n_reports = 0;
    fitness_measure(c, all);
    for (int x = 0; x < c->n; x++) {
        n_reports += c->brokers[x].report != NULL;
        out[x] = find_fault(c, all, x);
        candidates |= out[x] < FITNESS_ISOLATED ? broker_bit(x) : 0;
    }
    /* Unless a majority has reported, a broken link is probably local. */
    uint64_t blamed =
        2 * n_reports > c->n ? fitness_links_blame(c, candidates) : 0;
    for (int x = 0; x < c->n; x++) {
        /* Another fault keeps its name, because it attracts the blame. */
        if ((blamed & broker_bit(x)) != 0 && out[x] == FITNESS_OK &&
            !has_slow_disk(c, x)) {
            all[x].of[MEASURE_BLAMED] = 1;
            all[x].of[MEASURE_BLAMED_LOSS] = all[x].of[MEASURE_LOSS];
            out[x] = find_fault(c, all, x);
        }
    }
}

void fitness_backoff_step(struct fitness_backoff *b, enum fitness_cause found,
                          uint64_t now_ms)
{
    if (found != FITNESS_LINK_DOWN || b->link_down_ms == 0) {
        b->link_down_ms = found == FITNESS_LINK_DOWN ? now_ms : 0;
    }
    if (found == FITNESS_LINK_DOWN && b->cause < FITNESS_LINK_DOWN &&
        now_ms - b->link_down_ms < LINK_DOWN_DELAY_MS) {
        found = FITNESS_OK;
    }
    b->recovering = found == FITNESS_OK && now_ms < b->until_ms;
    if (found == FITNESS_OK) {
        b->cause = b->recovering ? b->cause : FITNESS_OK;
        return;
    }
    if (b->hold_ms == 0 || now_ms >= b->until_ms + HOLD_RESET_MS) {
        b->hold_ms = HOLD_FIRST_MS;
    } else if (b->cause == FITNESS_OK && b->hold_ms < HOLD_MAX_MS) {
        b->hold_ms *= 2;
    }
    b->cause = found;
    b->until_ms = now_ms + b->hold_ms;
}

/* ---- verdicts ------------------------------------------------------------ */
/* Ranks a fault. An ongoing fault ranks above every fault that has ended. */
static int severity(enum fitness_cause cause, bool recovering)
{
    return (int)cause +
           (cause != FITNESS_OK && !recovering ? FITNESS_CAUSES : 0);
}

/* A verdict has the most severe cause and the strongest effect of all findings.
 */
static void add_finding(struct fitness *f, enum fitness_cause cause,
                        bool recovering)
{
    enum demotion effect = fitness_rule_effect(cause);
    /* The fault may only seem to have ended, for example after a restart. */
    if (recovering && effect > DEMOTION_SPARED) {
        effect = DEMOTION_SPARED;
    }
    f->effect = effect > f->effect ? effect : f->effect;
    if (severity(cause, recovering) > severity(f->cause, f->recovering)) {
        f->cause = cause;
        f->recovering = recovering;
    }
}

static struct fitness merge_findings(const struct fitness_cluster *c, int x)
{
    struct fitness f = {0};
    struct fitness_measures clock = {.of[MEASURE_WRONG_CLOCK] =
                                         c->brokers[x].has_wrong_clock};
    if (fitness_rule_holds(FITNESS_CLOCK, false,
                           &(struct fitness_subject){.own = &clock})) {
        add_finding(&f, FITNESS_CLOCK, false);
    }
    if (c->brokers[x].report != NULL) {
        const struct wait_report *w = &c->brokers[x].report->waits;
        f.waits_for = (uint8_t)w->waits_for;
        f.directories = w->directories;
        add_finding(&f, w->cause, w->recovering);
    }
    for (int i = 0; i < c->n; i++) {
        add_finding(&f, fitness_entry_of(c, i, x)->cause,
                    fitness_entry_of(c, i, x)->recovering);
    }
    return f;
}

/* A broker that cannot commit ranks above all that still serve. */
static int rank_of(struct fitness f)
{
    return severity(f.cause, f.recovering) +
           (f.effect == DEMOTION_STEP_DOWN ? 2 * FITNESS_CAUSES : 0);
}

/* Whether broker x is in the least fit minority of all nodes, and also of the
 * nodes with its role (broker or dedicated controller). The least fit node of a
 * role always counts as a minority of that role. */
static bool is_in_worst_minority(const struct fitness_cluster *c,
                                 const struct fitness *all, int x)
{
    int own = rank_of(all[x]);
    uint64_t worse = 0, alike = 0;
    for (int i = 0; i < c->n; i++) {
        int other = rank_of(all[i]);
        if (other > own ||
            (other == own && c->brokers[i].node > c->brokers[x].node)) {
            worse |= broker_bit(i);
        }
        if (c->brokers[i].controller_only == c->brokers[x].controller_only) {
            alike |= broker_bit(i);
        }
    }
    return __builtin_popcountll(worse) < (c->n - 1) / 2 &&
           ((worse & alike) == 0 || __builtin_popcountll(worse & alike) <
                                        (__builtin_popcountll(alike) - 1) / 2);
}

void fitness_decide(const struct fitness_cluster *c, bool may_demote,
                    struct fitness *out)
{
    uint64_t broken[LIMIT_BROKERS] = {0};
    uint64_t in_service = 0;
    int n_demoted = 0;
    fitness_links_broken(c, broken);
    for (int x = 0; x < c->n; x++) {
        out[x] = merge_findings(c, x);
    }
    for (int x = 0; x < c->n; x++) {
        struct fitness *f = &out[x];
        f->demoted = may_demote && f->cause != FITNESS_OK &&
                     is_in_worst_minority(c, out, x);
        f->out_of_service = f->demoted && f->effect >= DEMOTION_OUT_OF_SERVICE;
        n_demoted += f->demoted;
        /* Ignore a lossy broker's broken links, which keep changing, so that
         * they do not move the controller. */
        if (!f->out_of_service &&
            (broken[x] == 0 || fitness_links_loss(c, x) < FITNESS_SOME_LOSS)) {
            in_service |= broker_bit(x);
        }
    }
    ASSERT(2 * n_demoted < c->n);
    for (int x = 0; x < c->n; x++) {
        out[x].partly_connected = may_demote && (broken[x] & in_service) != 0;
    }
}

/* ---- demotions that only move the trouble -------------------------------- */
static bool may_be_overloaded(struct fitness f)
{
    return fitness_rule_depends_on_load(f.cause) && !f.recovering;
}

bool fitness_outcome_step(struct fitness_outcome *o,
                          const struct fitness *verdicts, int n, int self,
                          uint64_t now_ms)
{
    bool here = may_be_overloaded(verdicts[self]), elsewhere = false;
    for (int i = 0; i < n; i++) {
        elsewhere |= i != self && may_be_overloaded(verdicts[i]);
    }
    if (here && verdicts[self].demoted && !o->was_demoted && !elsewhere) {
        o->watch_until_ms = now_ms + MOVED_WITHIN_MS;
    }
    o->was_demoted = here && (verdicts[self].demoted || o->was_demoted);
    if (!here && elsewhere && now_ms < o->watch_until_ms) {
        o->futile_until_ms = now_ms + HOLD_RESET_MS;
    }
    return now_ms < o->futile_until_ms;
}
