/* A limit in bytes per second that any number of shards share.
 *
 * A user charges the bytes of each step and gets a ticket. It takes its next
 * step when that ticket is paid. Tickets are paid in order, so users take
 * turns, one user alone gets the whole rate, and a new rate applies at once.
 * The first ticket is 0. Callable from any shard. */
#ifndef BASE_ENV_SCHEDULER_RATE_LIMIT_H
#define BASE_ENV_SCHEDULER_RATE_LIMIT_H

#include <stdbool.h>
#include <stdint.h>

struct rate_limit;

/* At a rate of 0, no ticket is paid. An unused limit saves the bytes of
 * `saved_ms`, so that users that poll that often still get the whole rate. */
struct rate_limit *rate_limit_new(uint64_t bytes_per_s, uint32_t saved_ms);
void rate_limit_free(struct rate_limit *limit); /* accepts NULL */
void rate_limit_set(struct rate_limit *limit, uint64_t now_ms,
                    uint64_t bytes_per_s);
uint64_t rate_limit_rate(struct rate_limit *limit);
uint64_t rate_limit_charge(struct rate_limit *limit, uint64_t now_ms,
                           uint64_t bytes);
bool rate_limit_is_paid(struct rate_limit *limit, uint64_t now_ms,
                        uint64_t ticket);

#endif
