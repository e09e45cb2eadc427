/* A limit on the bytes in a queue that keeps the wait in it near a target. */
#ifndef BASE_ENV_SCHEDULER_FLOW_LIMIT_H
#define BASE_ENV_SCHEDULER_FLOW_LIMIT_H

#include <stdint.h>

/* The next limit, after `bytes` in the queue took `ms` to leave it. It grows to
 * at most twice these bytes, because a short burst says little about the rate
 * that can be sustained. */
static inline uint64_t flow_limit_next(uint64_t limit, uint64_t bytes,
                                       uint64_t ms, uint64_t target_ms)
{
    uint64_t in_time = 2 * ms > target_ms ? bytes * target_ms / ms : 2 * bytes;
    return ms > target_ms || in_time > limit ? in_time : limit;
}

#endif
