#include "broker/clock/cluster_time.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/env/env_clock.h"

#define NO_TIME INT64_MIN

/* A majority of the clocks shows `earliest` or later, and a majority shows
 * `latest` or earlier. So the true time is in this range, unless a majority of
 * the clocks is wrong. */
struct time_range {
    int64_t earliest, latest;
};

static int ascending(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static int64_t earlier(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static int64_t later(int64_t a, int64_t b)
{
    return a < b ? b : a;
}

static int majority_of(const struct clock_readings *r)
{
    return r->n_voters / 2 + 1;
}

/* Returns false if no majority has reported. */
static bool supported_range(const struct clock_readings *r,
                            struct time_range *out)
{
    int64_t sorted[LIMIT_BROKERS];
    int majority = majority_of(r);
    if (r->n < majority) {
        return false;
    }
    memcpy(sorted, r->origins, (size_t)r->n * sizeof *sorted);
    qsort(sorted, (size_t)r->n, sizeof *sorted, ascending);
    *out = (struct time_range){sorted[r->n - majority], sorted[majority - 1]};
    ASSERT(out->earliest <= out->latest);
    return true;
}

static int64_t nearest_in(struct time_range range, int64_t time)
{
    return time < range.earliest ? range.earliest
           : time > range.latest ? range.latest
                                 : time;
}

static void set_result(struct cluster_time *t, int64_t a, int64_t b)
{
    t->expiry = earlier(a, b);
    t->wall = later(a, b);
}

struct cluster_time cluster_time_start(int64_t own, const int64_t *recorded,
                                       uint64_t now_ms)
{
    struct cluster_time t = {.trusted = {TRUST_NONE, own}, .judged_ms = now_ms};
    if (recorded != NULL) {
        t.trusted = (struct trusted_time){TRUST_RECORDED, *recorded};
    }
    set_result(&t, t.trusted.origin, own);
    return t;
}

/* Trusts `supported` at once if it continues the trusted time, and otherwise
 * after the pause. */
static void follow(struct cluster_time *t, int64_t supported, uint64_t pause_ms,
                   uint64_t now_ms)
{
    if (!t->has_jumped || !clocks_agree(supported, t->jump_to)) {
        t->jump_ms = now_ms;
    }
    t->jump_to = supported;
    t->has_jumped = !clocks_agree(supported, t->trusted.origin) &&
                    now_ms - t->jump_ms < pause_ms;
    if (!t->has_jumped) {
        t->trusted.origin = supported;
    }
    set_result(t, t->trusted.origin, supported);
}

static void judge_own(struct cluster_time *t, bool disagrees, uint64_t now_ms)
{
    uint64_t delay = disagrees ? CLOCK_WRONG_AFTER_MS : CLOCK_RIGHT_AFTER_MS;
    if (disagrees == t->is_own_wrong || now_ms - t->judged_ms >= delay) {
        t->is_own_wrong = disagrees;
        t->judged_ms = now_ms;
    }
}

/* ---- before a majority has confirmed the time ---------------------------- */
static struct trusted_time trusted_by(const struct cluster_time *t,
                                      const struct clock_readings *r, int i)
{
    return i == 0 ? t->trusted : r->trusted[i];
}

/* The latest time of at least this kind that `n_brokers` brokers trust to have
 * passed, or NO_TIME. */
static int64_t passed_time(const struct cluster_time *t,
                           const struct clock_readings *r, enum trust_kind kind,
                           int n_brokers)
{
    int64_t sorted[LIMIT_BROKERS];
    int n = 0;
    for (int i = 0; i < r->n; i++) {
        if (trusted_by(t, r, i).kind >= kind) {
            sorted[n++] = trusted_by(t, r, i).origin;
        }
    }
    qsort(sorted, (size_t)n, sizeof *sorted, ascending);
    return n >= n_brokers ? sorted[n - n_brokers] : NO_TIME;
}

/* The earliest clock that is not behind `passed`, or NO_TIME. */
static int64_t earliest_since(const struct clock_readings *r, int64_t passed)
{
    int64_t found = NO_TIME;
    for (int i = 0; i < r->n; i++) {
        if (r->origins[i] + CLOCK_TOLERANCE_MS >= passed &&
            (found == NO_TIME || r->origins[i] < found)) {
            found = r->origins[i];
        }
    }
    return found;
}

/* The clock for timestamps, or NO_TIME if no trusted time decides it. */
static int64_t likeliest_clock(const struct cluster_time *t,
                               const struct clock_readings *r)
{
    int64_t passed = passed_time(t, r, TRUST_RECORDED, 1);
    return passed == NO_TIME ? NO_TIME : earliest_since(r, passed);
}

/* Without a majority, the expiry time never rises. Timestamps use the latest
 * time if nothing decides, because an early one would delete too soon. */
static void estimate_in_minority(struct cluster_time *t,
                                 const struct clock_readings *r)
{
    int64_t latest = t->trusted.origin, likeliest = likeliest_clock(t, r);
    for (int i = 0; i < r->n; i++) {
        struct trusted_time trusted = trusted_by(t, r, i);
        latest = later(latest, r->origins[i]);
        t->expiry =
            earlier(t->expiry, trusted.kind == TRUST_NONE
                                   ? r->origins[i]
                                   : later(r->origins[i], trusted.origin));
    }
    if (r->n > 1) {
        t->wall = likeliest != NO_TIME ? likeliest : latest;
        t->is_guess = likeliest == NO_TIME && !clocks_agree(latest, t->expiry);
    } else if (!t->has_read_peer) {
        /* A broker that waits only flushes the records of its previous run,
         * so the time of that run will do. It does not compact. */
        t->wall = r->awaits_peers ? t->trusted.origin : latest;
        t->is_guess = t->trusted.kind == TRUST_NONE ||
                      !clocks_agree(latest, t->trusted.origin);
    }
    t->expiry = earlier(t->expiry, t->wall);
}

/* A majority has reported, but its clocks disagree. For timestamps, one
 * broker's record is enough to rule out an early clock. For expiry, that takes
 * the records of a majority, or a time that a majority has confirmed. Returns
 * whether both have led to the same clock. */
static bool estimate_in_range(struct cluster_time *t,
                              const struct clock_readings *r,
                              struct time_range range, uint64_t pause_ms,
                              uint64_t now_ms)
{
    int64_t likeliest = likeliest_clock(t, r);
    if (likeliest == NO_TIME) {
        set_result(t, range.earliest, range.latest);
        t->is_guess = true;
        return false;
    }
    int64_t passed = later(passed_time(t, r, TRUST_RECORDED, majority_of(r)),
                           passed_time(t, r, TRUST_CONFIRMED, 1));
    int64_t wall = nearest_in(range, likeliest);
    if (!clocks_agree(wall, nearest_in(range, earliest_since(r, passed)))) {
        set_result(t, nearest_in(range, passed), wall);
        return false;
    }
    t->trusted.origin = nearest_in(range, passed);
    follow(t, wall, pause_ms, now_ms);
    return true;
}

/* A starting broker joins the pause of a peer that still trusts an earlier
 * time. It would otherwise delete what that peer keeps. */
static int64_t time_of_pause(const struct clock_readings *r, int64_t agreed)
{
    int64_t time = agreed;
    for (int i = 1; i < r->n; i++) {
        if (r->trusted[i].kind == TRUST_CONFIRMED) {
            time = earlier(time, r->trusted[i].origin);
        }
    }
    return clocks_agree(time, agreed) ? agreed : time;
}

/* Whether the difference from the previous run's time is downtime, and not a
 * jump. Peers that agree prove that. A single broker can only guess. */
static bool explains_downtime(const struct cluster_time *t,
                              const struct clock_readings *r)
{
    int64_t downtime = r->origins[0] - t->trusted.origin;
    return r->n_voters > 1 || (downtime >= 0 && downtime <= CLOCK_DOWNTIME_MS);
}

/* Returns whether a majority supports the time that `t` now follows. */
static bool estimate(struct cluster_time *t, const struct clock_readings *r,
                     struct time_range range, uint64_t pause_ms,
                     uint64_t now_ms)
{
    t->is_guess = false;
    if (!clocks_agree(range.earliest, range.latest)) {
        return estimate_in_range(t, r, range, pause_ms, now_ms);
    }
    if (explains_downtime(t, r)) {
        t->trusted.origin = time_of_pause(r, nearest_in(range, r->origins[0]));
    }
    follow(t, nearest_in(range, t->trusted.origin), pause_ms, now_ms);
    return true;
}

void cluster_time_step(struct cluster_time *t, const struct clock_readings *r,
                       uint64_t pause_ms, uint64_t now_ms)
{
    ASSERT(r->n >= 1 && r->n <= r->n_voters && r->n <= LIMIT_BROKERS);
    int64_t own = r->origins[0];
    struct time_range range = {0};
    bool has_majority = supported_range(r, &range);
    if (t->trusted.kind == TRUST_CONFIRMED) {
        if (has_majority) {
            follow(t, nearest_in(range, t->trusted.origin), pause_ms, now_ms);
        }
    } else if (!has_majority) {
        estimate_in_minority(t, r);
    } else if (estimate(t, r, range, pause_ms, now_ms) && !t->has_jumped) {
        t->trusted.kind = TRUST_CONFIRMED;
    }
    t->has_read_peer = t->has_read_peer || r->n > 1;
    judge_own(t, has_majority && !clocks_agree(own, nearest_in(range, own)),
              now_ms);
    ASSERT(t->expiry <= t->wall);
}
