/* Pseudo-random numbers: xoshiro256**, seeded by splitmix64. Not for secrets.
 */
#ifndef BASE_PRNG_H
#define BASE_PRNG_H

#include <stdbool.h>
#include <stdint.h>

struct prng {
    uint64_t s[4];
};

/* The same seed gives the same numbers everywhere. */
void prng_seed(struct prng *p, uint64_t seed);
uint64_t prng_next(struct prng *p);

#endif
