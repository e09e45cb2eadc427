/* Random choices for tests and the simulator. */
#ifndef JEPSEN_SUPPORT_RANDOM_H
#define JEPSEN_SUPPORT_RANDOM_H

#include "base/assert.h"
#include "base/prng.h"

/* Uniform in 0 .. bound-1; bound > 0. */
static inline uint64_t prng_below(struct prng *p, uint64_t bound)
{
    ASSERT(bound > 0);
    uint64_t reject = (0 - bound) % bound; /* 2^64 mod bound */
    for (;;) {
        uint64_t x = prng_next(p);
        if (x >= reject) {
            return x % bound;
        }
    }
}

/* Uniform in low .. high, inclusive. */
static inline uint64_t prng_between(struct prng *p, uint64_t low, uint64_t high)
{
    ASSERT(low <= high && high - low < UINT64_MAX);
    return low + prng_below(p, high - low + 1);
}

/* Returns true with probability parts / whole. */
static inline bool prng_chance(struct prng *p, uint64_t parts, uint64_t whole)
{
    return prng_below(p, whole) < parts;
}

#endif
