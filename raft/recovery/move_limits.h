/* The limits on the rate at which a broker copies its new replicas. All its
 * shards share them. The broker sets the rates, and catchup.c applies them. */
#ifndef RAFT_RECOVERY_MOVE_LIMITS_H
#define RAFT_RECOVERY_MOVE_LIMITS_H

#include <stdatomic.h>

#include "base/env/scheduler/rate_limit.h"

struct move_limits {
    struct rate_limit *all;
    struct rate_limit *throttled; /* also applies to throttled replicas */
    /* Unless `all` is strict, a replica whose log grows gets more, so that its
     * copy can catch up. */
    atomic_bool strict;
    atomic_bool reached; /* `all` has delayed a copy; the broker clears it */
};

#endif
