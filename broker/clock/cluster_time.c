#include "broker/clock/cluster_time.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/env/env_clock.h"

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

/* Returns false if no majority has reported. */
static bool supported_range(const struct clock_readings *r,
                            struct time_range *out)
{
    int64_t sorted[LIMIT_BROKERS];
    int majority = r->n_voters / 2 + 1;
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
    t->expiry = a < b ? a : b;
    t->wall = a < b ? b : a;
}

struct cluster_time cluster_time_start(int64_t own, const int64_t *recorded,
                                       uint64_t now_ms)
{
    struct cluster_time t = {.trusted = recorded != NULL ? *recorded : own,
                             .judged_ms = now_ms};
    set_result(&t, t.trusted, own);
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
    t->has_jumped =
        !clocks_agree(supported, t->trusted) && now_ms - t->jump_ms < pause_ms;
    if (!t->has_jumped) {
        t->trusted = supported;
    }
    set_result(t, t->trusted, supported);
}

static void judge_own(struct cluster_time *t, bool disagrees, uint64_t now_ms)
{
    uint64_t delay = disagrees ? CLOCK_WRONG_AFTER_MS : CLOCK_RIGHT_AFTER_MS;
    if (disagrees == t->is_own_wrong || now_ms - t->judged_ms >= delay) {
        t->is_own_wrong = disagrees;
        t->judged_ms = now_ms;
    }
}

/* Any of the known times may be the right one. The expiry time stays at the
 * earliest, also after the peer that showed it has disconnected. */
static void span_readings(struct cluster_time *t,
                          const struct clock_readings *r)
{
    t->wall = t->trusted;
    for (int i = 0; i < r->n; i++) {
        t->wall = r->origins[i] > t->wall ? r->origins[i] : t->wall;
        t->expiry = r->origins[i] < t->expiry ? r->origins[i] : t->expiry;
    }
}

/* Whether the difference from the previous run's time is downtime, and not a
 * jump. Peers that agree prove that. A single broker can only guess. */
static bool explains_downtime(const struct cluster_time *t,
                              const struct clock_readings *r)
{
    int64_t downtime = r->origins[0] - t->trusted;
    return r->n_voters > 1 || (downtime >= 0 && downtime <= CLOCK_DOWNTIME_MS);
}

void cluster_time_step(struct cluster_time *t, const struct clock_readings *r,
                       uint64_t pause_ms, uint64_t now_ms)
{
    ASSERT(r->n >= 1 && r->n <= r->n_voters && r->n <= LIMIT_BROKERS);
    int64_t own = r->origins[0];
    struct time_range range = {0};
    bool has_majority = supported_range(r, &range);
    bool agreed = has_majority && clocks_agree(range.earliest, range.latest);
    if (agreed && !t->is_confirmed && explains_downtime(t, r)) {
        t->trusted = nearest_in(range, own);
    }
    if (!agreed && !t->is_confirmed) {
        span_readings(t, r);
    } else if (has_majority) {
        follow(t, nearest_in(range, t->trusted), pause_ms, now_ms);
    }
    t->is_confirmed = t->is_confirmed || (agreed && !t->has_jumped);
    judge_own(t, has_majority && !clocks_agree(own, nearest_in(range, own)),
              now_ms);
    ASSERT(t->expiry <= t->wall);
}
