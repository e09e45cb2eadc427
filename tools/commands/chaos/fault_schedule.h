/* The sequence of faults, a pure function of the seed and the enabled kinds. */
#ifndef TOOLS_COMMANDS_CHAOS_FAULT_SCHEDULE_H
#define TOOLS_COMMANDS_CHAOS_FAULT_SCHEDULE_H

#include "base/prng.h"

#define CHAOS_BROKERS 3

enum fault_kind {
    FAULT_KILL,
    FAULT_PAUSE,
    FAULT_ROLLING_RESTART,
    FAULT_LEADER,
    FAULT_COORDINATOR,
    FAULT_SLOW,
    FAULT_RESET,
    FAULT_LOST_RESPONSE
};
#define FAULT_KINDS (FAULT_LOST_RESPONSE + 1)

struct fault {
    enum fault_kind kind;
    int calm_ms; /* the time without faults before this one */
    int duration_ms;
    int broker;   /* the index of the broker to kill, pause or restart first */
    int delay_ms; /* the latency that FAULT_SLOW adds in each direction */
};

struct fault_schedule {
    struct prng prng;
    unsigned n_faults;
    unsigned enabled; /* one bit for each kind */
    unsigned pending; /* the kinds that have not yet occurred in this round */
};

const char *fault_name(enum fault_kind kind);
/* `kinds` is "all", "none" or comma-separated names. Returns false if it is
 * invalid. */
bool fault_schedule_init(struct fault_schedule *s, uint64_t seed,
                         const char *kinds);
/* Each round has every enabled kind, so that a short run meets them all. Every
 * fourth fault is a lost response, which other tests rarely cause. */
struct fault fault_schedule_next(struct fault_schedule *s);

#endif
