/* Counts and logs the requests that wait unusually long, by what they wait for.
 * A request counts once for each partition that delays it. Runs on the shard's
 * thread. */
#ifndef PARTITION_SLOW_REQUESTS_H
#define PARTITION_SLOW_REQUESTS_H

#include "partition/partition.h"
#include "raft/wait_cause.h"

#define SLOW_REQUEST_MS 1000

struct slow_requests {
    uint64_t counts[N_WAIT_CAUSES];
    uint64_t log_after_ms[N_WAIT_CAUSES];
};

const char *wait_cause_label(enum wait_cause cause);
/* Reports a request that has waited since `since_ms`, if that is long enough.
 * `api` is "Produce" or "Fetch". Returns whether the request was reported. */
bool slow_request_check(struct partition *p, const char *api,
                        enum wait_cause cause, uint64_t since_ms);

#endif
