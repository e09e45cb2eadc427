/* The counters of a shard's connections, for metrics. */
#ifndef NET_WIRE_STATS_H
#define NET_WIRE_STATS_H

#include "base/codec/codec.h"
#include "base/histogram.h"

/* Kafka's error codes run from -1 to 133 so far. Codes outside the table count
 * as unknown. */
#define STATS_ERRORS 160
#define STATS_ERROR_FIRST (-1)

struct api_stats {
    struct histogram seconds; /* time from full request to response */
    uint64_t n_errors;
    /* Counts, indexed by error code - STATS_ERROR_FIRST. */
    uint32_t errors[STATS_ERRORS];
};
struct net_stats {
    uint64_t connections, opened;
    uint64_t stuck; /* connections that deliver nothing, as of the last tick */
    uint64_t bytes_in, bytes_out;
    uint64_t memory, memory_max; /* bytes held by requests and responses */
    uint64_t throttled, throttled_ms;
    uint64_t failed_logins;
    uint64_t faults;          /* connections closed for client errors */
    struct api_stats *apis[]; /* indexed like codec_apis; NULL: never used */
};
struct net_stats *net_stats_new(void);
void net_stats_free(struct net_stats *numbers);
/* Adds the counters of `more` to `numbers`. */
void net_stats_sum(struct net_stats *numbers, const struct net_stats *more);

/* Returns NULL for an unknown API. */
struct api_stats *net_stats_of(struct net_stats *numbers, int16_t api_key);
/* Counts the error codes in a response. */
void api_stats_errors(struct api_stats *numbers,
                      const struct codec_message *message, const void *in,
                      int version);

#endif
