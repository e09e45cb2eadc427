/* What a shard's connections count, for who watches the broker. */
#ifndef NET_WIRE_STATS_H
#define NET_WIRE_STATS_H

#include "base/codec/codec.h"
#include "base/histogram.h"

/* Kafka's codes are -1 to 133 as yet; what is beyond counts as unknown. */
#define NUMBERS_ERRORS 160
#define NUMBERS_ERROR_FIRST (-1)

struct api_numbers {
    struct histogram seconds; /* from the whole request to its answer */
    uint64_t n_errors;
    uint32_t errors[NUMBERS_ERRORS]; /* by code, from the first on */
};
struct net_numbers {
    uint64_t connections, opened;
    uint64_t bytes_in, bytes_out;
    uint64_t memory, memory_max; /* of requests and their answers */
    uint64_t throttled, throttled_ms;
    uint64_t faults;            /* connections closed for what clients did */
    struct api_numbers *apis[]; /* as codec_apis; NULL: never asked for */
};
struct net_numbers *net_numbers_new(void);
void net_numbers_free(struct net_numbers *numbers);
/* Adds what `more` has. */
void net_numbers_sum(struct net_numbers *numbers,
                     const struct net_numbers *more);

/* NULL: there is no such API. */
struct api_numbers *net_numbers_of(struct net_numbers *numbers,
                                   int16_t api_key);
/* The error codes in an answer. */
void api_numbers_errors(struct api_numbers *numbers,
                        const struct codec_message *message, const void *in,
                        int version);

#endif
