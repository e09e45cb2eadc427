#include "coordinator/consumer/heartbeat_interval.h"

#include "coordinator/limits.h"

uint32_t heartbeat_interval_choose(uint32_t members, uint32_t least_ms,
                                   uint32_t most_ms)
{
    uint64_t seconds = ((uint64_t)members + LIMIT_BEATS_PER_SECOND - 1) /
                       LIMIT_BEATS_PER_SECOND;
    uint64_t fits_ms = seconds * 1000;
    if (fits_ms < least_ms) {
        fits_ms = least_ms;
    }
    return fits_ms < most_ms ? (uint32_t)fits_ms : most_ms;
}
