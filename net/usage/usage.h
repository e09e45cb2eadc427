/* What clients produce and fetch through one shard, in total and per client,
 * for DescribeStatistics. A client is a user, a client id and an IP address.
 * Counting a request costs one hash lookup.
 *
 * Invariants: there are at most LIMIT_USAGE_CLIENTS rows, and a new client
 * replaces the least recently active one. Counters never decrease, and row ids
 * are never reused. Runs on the shard's thread. */
#ifndef NET_USAGE_USAGE_H
#define NET_USAGE_USAGE_H

#include "base/codec/wire.h"
#include "base/histogram.h"

/* Clients whose usage one shard tracks. Their rows take under 1 MiB, and are
 * copied in a fraction of a millisecond. */
#define LIMIT_USAGE_CLIENTS 1000
/* Longer user names and client ids are truncated to this many bytes. */
#define LIMIT_USAGE_NAME 255

struct usage_client {
    struct wire_str user, client_id, host;
};

struct usage_traffic {
    int64_t bytes_in, records_in, bytes_out, records_out;
};

struct usage_totals {
    int64_t started_wall_ms;
    uint64_t started_ms;
    struct usage_traffic traffic;
    struct histogram produce_latency;
};

struct usage_row {
    int64_t id;
    struct usage_client client;
    struct usage_traffic traffic;
    int64_t requests;
    /* Total throttle time, including the rest of the current pause, which ends
     * at throttled_until_ms. */
    uint64_t throttled_ms;
    uint64_t throttled_until_ms;
    /* The quota that last throttled the client, or NULL. */
    const char *quota;
};

struct usage *usage_new(unsigned shard, int64_t wall_ms, uint64_t now_ms);
void usage_free(struct usage *usage);

/* Counts one Produce or Fetch request. */
void usage_add_request(struct usage *usage, struct usage_client client,
                       struct usage_traffic traffic);
void usage_add_produce_latency(struct usage *usage, uint64_t ns);
/* Records that `quota`, a static string, throttles the client for `ms` from
 * now. Pauses that overlap, on several connections, are counted once. */
void usage_add_throttle(struct usage *usage, struct usage_client client,
                        const char *quota, uint64_t now_ms, uint32_t ms);

const struct usage_totals *usage_totals(const struct usage *usage);
/* The row after `row`, or the first row if `row` is NULL; NULL at the end. Rows
 * are valid until the next usage_add call. */
const struct usage_row *usage_next_row(const struct usage *usage,
                                       const struct usage_row *row);
/* The time that the client has spent throttled up to now. */
uint64_t usage_throttled_ms(const struct usage_row *row, uint64_t now_ms);

#endif
