/* Decides which time a broker trusts, from the clocks of all brokers. Pure.
 *
 * The cluster time is the time that a majority of the clocks supports. Without
 * a majority, the last trusted time continues with the monotonic clock. If the
 * supported time itself jumps, either time may be the right one. For the length
 * of a pause, timestamps then use the later time and expiry uses the earlier
 * time, so that nothing is deleted too soon.
 *
 * At startup, the clocks that are known may disagree. Time has not gone back,
 * so a clock that is behind a broker's last trusted time is wrong. The earliest
 * of the other clocks is used. It is exact if the wrong clock is ahead, and
 * otherwise behind by at most the downtime. If later readings show that it was
 * behind, that is a jump, and expiry pauses.
 *
 * All times here are origins (base/env/env_clock.h), except `now_ms`. */
#ifndef BROKER_CLOCK_CLUSTER_TIME_H
#define BROKER_CLOCK_CLUSTER_TIME_H

#include <stdbool.h>
#include <stdint.h>

#include "metadata/limits.h"

/* A single broker trusts its clock at startup, if that is at most this far
 * ahead of the time that the previous run recorded. */
#define CLOCK_DOWNTIME_MS 3600000
/* A broker's clock counts as wrong once it has disagreed with a majority for
 * the first duration, and until it has not for the second. */
#define CLOCK_WRONG_AFTER_MS 2000
#define CLOCK_RIGHT_AFTER_MS 10000

/* The values are part of RPC_CLOCK. */
enum trust_kind {
    TRUST_NONE = 0,
    TRUST_RECORDED = 1,  /* continues the previous run, without the downtime */
    TRUST_CONFIRMED = 2, /* a majority has supported it in this run */
};

/* The time that a broker trusts. The true time is not earlier. */
struct trusted_time {
    enum trust_kind kind;
    int64_t origin;
};

struct cluster_time {
    int64_t wall, expiry; /* the result; expiry <= wall */
    bool is_own_wrong;    /* this broker's clock disagrees with a majority */
    bool has_read_peer;   /* in this run */
    /* `wall` may be ahead: no other clock and no trusted time supports it. */
    bool is_guess;
    struct trusted_time trusted;
    /* The majority has supported `jump_to` instead of `trusted` since
     * `jump_ms`. */
    bool has_jumped;
    int64_t jump_to;
    uint64_t jump_ms;
    uint64_t judged_ms; /* when the readings last matched `is_own_wrong` */
};

struct clock_readings {
    int n_voters; /* the brokers that could report a clock, including this one
                   */
    int n;
    int64_t origins[LIMIT_BROKERS];             /* the first is this broker's */
    struct trusted_time trusted[LIMIT_BROKERS]; /* the first is not used */
    /* The broker has peers, and accepts no writes until it reaches them. */
    bool awaits_peers;
};

/* `recorded` is the last trusted time of the previous run, or NULL. */
struct cluster_time cluster_time_start(int64_t own, const int64_t *recorded,
                                       uint64_t now_ms);
void cluster_time_step(struct cluster_time *t, const struct clock_readings *r,
                       uint64_t pause_ms, uint64_t now_ms);

#endif
