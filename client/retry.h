/* Which errors are temporary, and how long to wait before the next attempt.
 * Links, commands and the REST API share these rules. Pure. */
#ifndef CLIENT_RETRY_H
#define CLIENT_RETRY_H

#include <stdbool.h>
#include <stdint.h>

/* Whether the same request may succeed later. The failed attempt may still have
 * taken effect. */
bool error_is_retriable(int16_t error);
/* The same for a topic that is known to exist: a broker that reports it as
 * unknown may have stale metadata. */
bool partition_error_is_retriable(int16_t error);
/* Whether the coordinator is moving, loading or busy. */
bool coordinator_error_passes(int16_t error);
/* Exponential backoff, which is `first_ms` for attempt 0. */
uint64_t retry_backoff_ms(uint32_t first_ms, uint32_t max_ms, unsigned attempt);

#endif
