/* A shard's pool of idempotent producers. Requests reuse them, so that a
 * partition does not have to remember one producer id per HTTP request. Pure.
 *
 * Invariant: a producer has one user at a time, and returns to the pool only if
 * the outcome of each of its batches is known. Otherwise a later batch could
 * reuse a sequence number and be dropped as a duplicate. */
#ifndef HTTP_RECORDS_PRODUCERS_H
#define HTTP_RECORDS_PRODUCERS_H

#include "base/types.h"

struct rest_producer {
    int64_t id;
    int16_t epoch;
    /* private */
    struct producer_sequence *sequences;
    struct rest_producer *next;
};
struct rest_producer *rest_producer_new(int64_t id, int16_t epoch);
void rest_producer_free(struct rest_producer *p); /* accepts NULL */
/* The next sequence number; lives as long as the producer. */
int32_t *rest_producer_sequence(struct rest_producer *p,
                                const struct uuid *topic, int32_t partition);

struct rest_producers *rest_producers_new(void);
void rest_producers_free(struct rest_producers *pool);
/* Takes an idle producer from the pool, or returns NULL. */
struct rest_producer *rest_producers_take(struct rest_producers *pool);
/* Returns the producer to the pool, or frees the producer if the pool is
 * full. */
void rest_producers_put(struct rest_producers *pool, struct rest_producer *p);

#endif
