/* Makes OpenSSL's random bytes reproducible. They determine the lengths of keys
 * and signatures, and so where the simulated network splits the data. */
#ifndef TESTS_UNIT_SUPPORT_FIXED_RANDOM_H
#define TESTS_UNIT_SUPPORT_FIXED_RANDOM_H

/* From the first call on, OpenSSL's random bytes are the same in every run. Set
 * RANDOM_SEED=n in the environment for a different sequence. */
void fixed_random_use(void);

#endif
